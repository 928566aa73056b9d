/*
 * With whom a store compares while it catches up.
 *
 * It compares at once with the first synced peer that answers a ping (contacts.c), so dead members cost no time. A
 * source that does not begin to answer makes way for the next, which gets twice the time: the links may just be slow.
 * A source in another zone makes way for one in ours, if there is much to fetch.
 */
#include "base/check.h"
#include "module/kv/initial_sync/contacts.h"
#include "module/search.h"

/* After the first answer of any peer, we wait at least this long before we give up. Even if the peer is as empty
 * as we are, a comparison with it may found the cluster. */
#define FIRST_COMPARISON (10 * BRUIT_SECOND)
/* A source then has 6.4 s for its first answer. With more, few sources could be tried within BR_KV_GIVE_UP. */
#define DOUBLINGS_MAX 5
/*
 * We delay a copy from another zone so long. A member of our zone answers only after gossip has told it of us, and
 * we would fetch across the line what we can get nearby.
 */
#define NEAR_WAIT (2 * BRUIT_SECOND)
#define NEAR_PINGS 8
/* A member of our zone that answers pings, but delivers no keys, must not interrupt the far copy for ever. */
#define NEAR_SWITCHES_MAX 3

/*
 * May this member hold keys that we lack? A complete peer always may. If our store is empty or has found a source,
 * so may each member that we have not compared with. Otherwise the whole cluster may be restarting from its disks,
 * and must not wait for members that stay down.
 */
static bool may_have_keys_for_us(const struct br_kv *kv, bruit_node node)
{
    const struct br_kv_catchup *c = kv->catchup;
    struct br_kv_contact contact = br_kv_contact_peek(kv, node);
    bool may_have_store =
        br_host_has_module(kv->host, node) || (br_kv_takes_census(kv) && br_host_is_hearsay(kv->host, node));
    bool lacks_keys = c->is_ignorant || c->source != 0;
    return contact.is_synced || (lacks_keys && may_have_store && !contact.is_compared);
}

void br_kv_catchup_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    struct br_kv_catchup *c = kv->catchup;
    if (changes & BRUIT_CHANGE_FAILED && br_kv_catchup_is_active(kv) && may_have_keys_for_us(kv, node)) {
        br_kv_doubt_note_lost(kv, node);
        c->has_lost_store |= br_host_is_bruit(kv->host, node);
    }
    if (br_kv_catchup_is_awaited(kv) && c->round_at == BRUIT_NEVER && changes & BRUIT_CHANGE_JOINED) {
        c->round_at = br_kv_now(kv);        /* the next round asks the new member whether it has a store */
        if (c->give_up_at <= br_kv_now(kv)) /* we were held back, and would give up before its answer */
            br_kv_catchup_on_progress(kv);
    }
    if (br_kv_catchup_is_done(kv) || !(changes & (BRUIT_CHANGE_PEER | BRUIT_CHANGE_JOINED)) ||
        !bruit_host_is_peer(kv->host, node))
        return;
    bool is_seed = br_host_is_join_target(kv->host, node);
    if (is_seed || kv->has_joined)
        br_kv_catchup_begin(kv);
    struct br_kv_contact *contact = br_kv_catchup_is_active(kv) ? br_kv_contact_of(kv, node) : NULL;
    if (contact == NULL)
        return;
    *contact = (struct br_kv_contact){.is_seed = is_seed || contact->is_seed};
    c->seeds_go_first |= is_seed;
    if (is_seed || c->round_at == BRUIT_NEVER || br_host_seed_met_at(kv->host) == br_kv_now(kv))
        c->round_at = br_kv_now(kv);
}

void br_kv_catchup_on_joined(struct br_kv *kv, uint32_t contacted)
{
    if (contacted == 0 || !br_kv_knows_others(kv))
        return;
    kv->has_joined = true;
    if (br_kv_next_peer(kv, 0) != 0)
        br_kv_catchup_begin(kv);
    if (br_kv_catchup_is_active(kv) && (kv->catchup->round_at == BRUIT_NEVER || br_kv_next_peer(kv, 0) == 0))
        kv->catchup->round_at = br_kv_now(kv);
}

/* Without a tag `zone` of our own we keep any source, because we cannot tell which peers are near. */
static bool wants_near_source(const struct br_kv *kv)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    return br_kv_catchup_is_active(kv) && kv->sync.state == BR_KV_SYNC_WALK && br_kv_lacks_much(kv) &&
           !(kv->sync.peer_flags & BR_KV_UNSYNCED) && kv->catchup->near_switches < NEAR_SWITCHES_MAX &&
           bruit_member_zone(engine, br_kv_self(kv)).size > 0 && !br_kv_share_zone(kv, br_kv_self(kv), kv->sync.node);
}

/* The pings go on during a far copy, because a member of our zone that began earlier may finish first. */
bool br_kv_catchup_seek_near_source(struct br_kv *kv)
{
    bruit_node drawn[NEAR_PINGS];
    bool is_round = kv->catchup->round_at <= br_kv_now(kv), may_be_synced = false;
    bool may_wait = br_time_since(kv->sync.began_at, br_kv_now(kv)) < NEAR_WAIT + 4 * kv->sync.round_trip;
    if (!(is_round || may_wait) || !wants_near_source(kv))
        return false;
    if (is_round)
        kv->catchup->round_at = br_time_add(br_kv_now(kv), BR_KV_ROUND);
    uint32_t count = br_kv_draw_from_zone(kv, br_kv_self(kv), drawn, NEAR_PINGS);
    for (uint32_t i = 0; i < count; i++) {
        struct br_kv_contact contact = br_kv_contact_peek(kv, drawn[i]);
        may_be_synced |= !contact.has_failed && (!contact.has_answered || contact.is_synced);
        if (is_round)
            br_kv_ping(kv, drawn[i]);
    }
    return may_be_synced && may_wait;
}

/* May we abandon the present comparison for one with the synced peer `node`? Yes if its peer is not synced, or has
 * not answered yet; but a source first gets some time for its answer. */
static bool may_interrupt(const struct br_kv *kv, bruit_node node)
{
    const struct br_kv_sync *sync = &kv->sync;
    bruit_time patience = BR_KV_ROUND << kv->catchup->doublings;
    if (sync->state == BR_KV_SYNC_IDLE)
        return true;
    if (sync->state == BR_KV_SYNC_DIGEST)
        return sync->node != node &&
               (sync->node != kv->catchup->source || br_time_since(sync->asked_at, br_kv_now(kv)) >= patience);
    return (sync->peer_flags & BR_KV_UNSYNCED) != 0;
}

void br_kv_catchup_on_answer(struct br_kv *kv, bruit_node from, uint8_t flags, uint32_t members)
{
    BR_ASSERT(br_kv_catchup_is_active(kv));
    struct br_kv_contact *contact = br_kv_contact_of(kv, from);
    if (contact == NULL)
        return;
    bool awaits_source = (flags & BR_KV_HAS_SOURCE) && !(flags & BR_KV_ACCEPTS);
    if ((!contact->has_answered && !(flags & BR_KV_UNSYNCED)) || (awaits_source && !br_kv_has_source(kv)))
        br_kv_catchup_on_progress(kv);
    if (!kv->catchup->has_any_answer)
        kv->catchup->give_up_at = br_time_max(kv->catchup->give_up_at, br_time_add(br_kv_now(kv), FIRST_COMPARISON));
    if (!contact->has_answered) /* the peer's answers may have gone to our former address so far */
        br_kv_sync_on_first_answer(kv, from);
    contact->has_answered = kv->catchup->has_any_answer = true;
    contact->members = members;
    contact->is_synced = !(flags & BR_KV_UNSYNCED) && !contact->is_outdated;
    kv->catchup->has_met_newcomer |= !contact->is_synced;
    contact->has_source = !contact->is_synced && (flags & BR_KV_HAS_SOURCE);
    contact->doubt = flags & BR_KV_DOUBTS;
    br_kv_obstacle_note_peer(kv, from, !contact->is_synced && (flags & BR_KV_HELD_BACK));
    if (br_kv_catchup_is_awaited(kv))
        br_kv_obstacle_note_acceptance(kv, from, contact->is_compared && (flags & BR_KV_ACCEPTS));
    if (!contact->is_synced && kv->catchup->source == from) /* our source has restarted */
        kv->catchup->source = 0;
    bool is_nearer = wants_near_source(kv) && br_kv_share_zone(kv, br_kv_self(kv), from) && !contact->has_failed;
    if (!contact->is_synced || !(is_nearer || may_interrupt(kv, from)))
        return;
    kv->catchup->near_switches += is_nearer;
    bool is_passed_over = kv->sync.state == BR_KV_SYNC_DIGEST && kv->sync.node == kv->catchup->source;
    if (is_passed_over && kv->catchup->doublings < DOUBLINGS_MAX)
        kv->catchup->doublings++;
    kv->catchup->source = from;
    br_kv_sync_with(kv, from);
}

void br_kv_catchup_on_hidden(struct br_kv *kv)
{
    struct br_kv_contact *contact = br_kv_catchup_is_active(kv) ? br_kv_contact_of(kv, kv->sync.node) : NULL;
    if (contact != NULL)
        *contact = (struct br_kv_contact){.has_answered = true, .is_compared = true, .is_outdated = true};
    kv->catchup->source = 0;
}
