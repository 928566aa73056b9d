/* The phases of the initial sync (state.h), and which may follow which. catchup.c decides when. */
#include "base/check.h"
#include "module/kv/initial_sync/state.h"

#define TO(phase) (1u << BR_KV_PHASE_##phase)

/* A store that turns out to be the only one returns to IDLE, because a later join may still bring keys. AWAITED
 * returns to BACKGROUND only within bruit_kv_join_ended(), so the program never sees that wait. */
static const unsigned next_phases[] = {
    [BR_KV_PHASE_IDLE] = TO(BACKGROUND) | TO(COMPLETE),
    [BR_KV_PHASE_BACKGROUND] = TO(AWAITED) | TO(GAVE_UP) | TO(IDLE) | TO(COMPLETE),
    [BR_KV_PHASE_AWAITED] = TO(BACKGROUND) | TO(GAVE_UP) | TO(IDLE) | TO(COMPLETE),
    [BR_KV_PHASE_GAVE_UP] = TO(AWAITED_AGAIN) | TO(IDLE) | TO(COMPLETE),
    [BR_KV_PHASE_AWAITED_AGAIN] = TO(GAVE_UP) | TO(IDLE) | TO(COMPLETE),
    [BR_KV_PHASE_COMPLETE] = 0,
};

void br_kv_phase_enter(struct br_kv *kv, enum br_kv_phase next)
{
    struct br_kv_catchup *c = kv->catchup;
    BR_ASSERT(next == c->phase || (next_phases[c->phase] & 1u << next));
    c->phase = next;
    /* An empty store that has given up serves, but still lacks the state of its cluster. */
    br_host_set_awaits_state(kv->host, br_kv_catchup_is_awaited(kv) || (next == BR_KV_PHASE_GAVE_UP && c->is_ignorant));
}

bool br_kv_catchup_is_active(const struct br_kv *kv)
{
    return kv->catchup->phase != BR_KV_PHASE_IDLE && kv->catchup->phase != BR_KV_PHASE_COMPLETE;
}

bool br_kv_catchup_is_awaited(const struct br_kv *kv)
{
    return kv->catchup->phase == BR_KV_PHASE_AWAITED || kv->catchup->phase == BR_KV_PHASE_AWAITED_AGAIN;
}

bool br_kv_catchup_has_given_up(const struct br_kv *kv)
{
    return kv->catchup->phase == BR_KV_PHASE_GAVE_UP || kv->catchup->phase == BR_KV_PHASE_AWAITED_AGAIN;
}

bool br_kv_catchup_is_done(const struct br_kv *kv)
{
    return kv->catchup->phase == BR_KV_PHASE_COMPLETE;
}

void br_kv_catchup_verify(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    BR_ASSERT(br_kv_catchup_is_active(kv) || (c->contacts == NULL && c->lost == NULL));
    BR_ASSERT((c->contacts == NULL) == (c->contact_count == 0));
    BR_ASSERT(!br_kv_catchup_is_active(kv) || c->round_at != BRUIT_NEVER || br_kv_next_peer(kv, 0) == 0);
    BR_ASSERT(c->phase != BR_KV_PHASE_COMPLETE || !c->was_incomplete || kv->health.limit != BRUIT_KV_LIMIT_NONE);
}
