/*
 * Catching up after a start, and when a store is *synced*: when an empty answer means that there is nothing.
 *
 * A store catches up from the moment at which it joins somebody, or expects to, until one of these:
 *
 *     it has compared with a peer that was not catching up itself; members of 0.1 and 0.2 never say that they are
 *     it has compared with every peer that answers, and all of them are catching up, and know of no better peer
 *     it has joined members of which none carries the module
 *     GIVE_UP has passed without progress, not counting the time for which its name was held at another address
 *
 * *Progress* is keys that arrive, the first answer of a peer, or a peer that is fetching from a synced one.
 *
 * It pings its seeds first, and a round later all other peers, a part in each round. It compares at once with the first
 * synced peer that answers, so dead members cost no time. A seed that stays silent is waited for as long as it lives:
 * the others may be newcomers like us.
 *
 * The program sees "not synced" only after bruit_kv_expect_join(). An agent that has served for a week must not stop
 * because somebody joins it to another one.
 */
#include "base/check.h"
#include "module/kv/core.h"

#define GIVE_UP (30 * BRUIT_SECOND)
#define ROUND (200 * BRUIT_MILLISECOND)
#define PINGS_A_ROUND 64
/* A peer counts as out of reach after so many pings. Gossip needs about that long to tell it that we exist. */
#define PINGS_MAX 5
/* A busy peer always has a key that waits for its disk, and a full store never completes a comparison. */
#define WALKS_MAX 3
/* After so many comparisons with new or stale peers, we assume that there are no others. */
#define MEETINGS 6

struct br_kv_contact {
    uint8_t pings;
    bool is_seed;
    bool has_answered;
    bool is_synced;
    bool has_source; /* it is catching up, and has found a synced peer */
    bool is_compared;
    bool has_failed;  /* a comparison with it has ended incomplete */
    bool is_outdated; /* it hides its state from us (module/kv/upgrade.c) */
};

/* NULL without memory: the peer is then ignored. */
static struct br_kv_contact *contact_of(struct br_kv *kv, bruit_node node)
{
    struct br_kv_catchup *c = &kv->catchup;
    if (node >= c->contact_count) {
        size_t count = 2 * (size_t)node, size = sizeof *c->contacts;
        struct br_kv_contact *more =
            br_alloc_resize(kv->alloc, c->contacts, c->contact_count * size, count * size);
        if (more == NULL)
            return NULL;
        memset(more + c->contact_count, 0, (count - c->contact_count) * size);
        c->contacts = more;
        c->contact_count = count;
    }
    return &c->contacts[node];
}

void br_kv_catchup_fini(struct br_kv *kv)
{
    struct br_kv_catchup *c = &kv->catchup;
    br_alloc_free(kv->alloc, c->contacts, c->contact_count * sizeof *c->contacts);
    c->contacts = NULL;
    c->contact_count = 0;
}

static void begin_catchup(struct br_kv *kv)
{
    struct br_kv_catchup *c = &kv->catchup;
    if (c->is_active || c->is_done || kv->options.sync_interval == 0)
        return;
    *c = (struct br_kv_catchup){.has_met_current = c->has_met_current,
                                .is_active = true,
                                .give_up_at = br_time_add(br_kv_now(kv), GIVE_UP),
                                .round_at = BRUIT_NEVER};
}

static void end_catchup(struct br_kv *kv)
{
    struct br_kv_catchup *c = &kv->catchup;
    br_kv_catchup_fini(kv);
    if (c->is_awaited) /* without memory the program finds it when it reads */
        (void)br_host_conclude(kv->host, &(struct bruit_event){.type = BRUIT_EVENT_KV_SYNCED});
    c->is_active = c->is_awaited = false;
}

static void complete_catchup(struct br_kv *kv)
{
    kv->catchup.is_done = true;
    end_catchup(kv);
}

/* ------------------------------------------------------------------ what we learn */

void br_kv_catchup_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    struct br_kv_catchup *c = &kv->catchup;
    if (c->is_done || !(changes & (BRUIT_CHANGE_PEER | BRUIT_CHANGE_JOINED)) ||
        !bruit_host_is_peer(kv->host, node))
        return;
    bool is_seed = br_host_is_join_target(kv->host, node);
    if (is_seed || kv->has_joined)
        begin_catchup(kv);
    struct br_kv_contact *contact = c->is_active ? contact_of(kv, node) : NULL;
    if (contact == NULL)
        return;
    *contact = (struct br_kv_contact){.is_seed = is_seed || contact->is_seed};
    c->seeds_go_first |= is_seed;
    if (is_seed || c->round_at == BRUIT_NEVER)
        c->round_at = br_kv_now(kv);
}

void br_kv_catchup_on_joined(struct br_kv *kv, uint32_t contacted)
{
    if (contacted == 0 || bruit_member_alive_count(bruit_host_engine(kv->host)) <= 1)
        return;
    kv->has_joined = true;
    if (br_kv_next_peer(kv, 0) != 0)
        begin_catchup(kv);
    if (kv->catchup.is_active && kv->catchup.round_at == BRUIT_NEVER)
        kv->catchup.round_at = br_kv_now(kv);
}

/* A comparison that has not got an answer yet, or is with a peer that knows no more than we do, makes way. */
static bool may_interrupt(const struct br_kv *kv, bruit_node node)
{
    const struct br_kv_sync *sync = &kv->sync;
    if (sync->state == BR_KV_SYNC_IDLE)
        return true;
    if (sync->state == BR_KV_SYNC_DIGEST)
        return sync->node != node &&
               (sync->node != kv->catchup.source || br_time_since(sync->asked_at, br_kv_now(kv)) >= ROUND);
    return (sync->peer_flags & BR_KV_UNSYNCED) != 0;
}

void br_kv_catchup_on_progress(struct br_kv *kv)
{
    kv->catchup.give_up_at = br_time_add(br_kv_now(kv), GIVE_UP);
}

void br_kv_catchup_on_answer(struct br_kv *kv, bruit_node from, uint8_t flags)
{
    BR_ASSERT(kv->catchup.is_active);
    struct br_kv_contact *contact = contact_of(kv, from);
    if (contact == NULL)
        return;
    if (!contact->has_answered || (flags & BR_KV_HAS_SOURCE))
        br_kv_catchup_on_progress(kv);
    contact->has_answered = true;
    contact->is_synced = !(flags & BR_KV_UNSYNCED) && !contact->is_outdated;
    contact->has_source = !contact->is_synced && (flags & BR_KV_HAS_SOURCE);
    if (!contact->is_synced && kv->catchup.source == from) /* it has restarted */
        kv->catchup.source = 0;
    if (!contact->is_synced || !may_interrupt(kv, from))
        return;
    kv->catchup.source = from;
    br_kv_sync_with(kv, from);
}

void br_kv_catchup_on_compared(struct br_kv *kv, bool is_complete, bool is_walked)
{
    struct br_kv_catchup *c = &kv->catchup;
    bool is_source = !(kv->sync.peer_flags & BR_KV_UNSYNCED);
    if (is_complete && (!(kv->sync.peer_flags & (BR_KV_NEW | BR_KV_STALE)) || ++c->new_meetings >= MEETINGS))
        c->has_met_current = true;
    if (!c->is_active) {
        c->is_done |= is_complete && is_source;
        return;
    }
    /* A source that falls silent in the middle has used up GIVE_UP, and the other peers need time too. */
    struct br_kv_contact *failed = is_complete ? NULL : contact_of(kv, kv->sync.node);
    if (kv->sync.has_brought_keys || (failed != NULL && failed->is_synced && !failed->has_failed))
        br_kv_catchup_on_progress(kv);
    if (failed != NULL)
        failed->has_failed = true;
    if (br_host_awaits_members(
            kv->host)) /* records of unknown members are hidden; the next round compares again */
        return;
    c->walks += is_walked && !is_complete;
    if (!is_complete && !(is_walked && c->walks >= WALKS_MAX))
        return;
    struct br_kv_contact *contact = is_source ? NULL : contact_of(kv, kv->sync.node);
    if (contact != NULL)
        contact->has_answered = contact->is_compared = true;
    if (is_source)
        complete_catchup(kv);
    else
        c->wants_next = true;
}

void br_kv_catchup_on_hidden(struct br_kv *kv)
{
    struct br_kv_contact *contact = kv->catchup.is_active ? contact_of(kv, kv->sync.node) : NULL;
    if (contact != NULL)
        *contact = (struct br_kv_contact){.has_answered = true, .is_compared = true, .is_outdated = true};
    kv->catchup.source = 0;
}

uint8_t br_kv_catchup_flags(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = &kv->catchup;
    if (!c->is_active)
        return 0;
    return c->source != 0 && bruit_host_is_peer(kv->host, c->source) ? BR_KV_UNSYNCED | BR_KV_HAS_SOURCE
                                                                     : BR_KV_UNSYNCED;
}

/* ------------------------------------------------------------------ rounds */

static bool is_settled_contact(const struct br_kv_contact *contact)
{
    if (contact->has_answered)
        return contact->is_compared && !contact->is_synced && !contact->has_source;
    return !contact->is_seed && contact->pings > PINGS_MAX;
}

/* Compares with the next peer that has answered. Returns whether all peers are compared or out of reach. */
static bool compare_with_next(struct br_kv *kv)
{
    bool is_settled = true, has_compared = false;
    bruit_node next = 0;
    uint64_t count = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        const struct br_kv_contact *contact = contact_of(kv, node);
        if (contact == NULL)
            continue;
        is_settled = is_settled && is_settled_contact(contact);
        has_compared = has_compared || contact->is_compared;
        if (contact->has_answered && !contact->is_compared && !contact->is_synced && !contact->has_source &&
            bruit_host_random_below(kv->host, ++count) == 0)
            next = node;
    }
    if (next != 0 && kv->sync.state == BR_KV_SYNC_IDLE)
        br_kv_sync_with(kv, next);
    return is_settled && has_compared;
}

/* Pings the seeds, and the next part of the others. Peers that have answered may be synced by now. */
static void ping_round(struct br_kv *kv)
{
    struct br_kv_catchup *c = &kv->catchup;
    uint32_t left = c->seeds_go_first ? 0 : PINGS_A_ROUND;
    bruit_node from = c->cursor;
    c->seeds_go_first = false;
    c->cursor = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        struct br_kv_contact *contact = contact_of(kv, node);
        from = from == node ? 0 : from;
        if (contact == NULL || (!contact->is_seed && from != 0))
            continue;
        if (!contact->is_seed && left == 0) {
            c->cursor = c->cursor == 0 ? node : c->cursor;
            continue;
        }
        left -= !contact->is_seed;
        if (contact->pings <= PINGS_MAX)
            contact->pings++;
        br_kv_ping(kv, node);
    }
}

static bool is_fetching(const struct br_kv *kv)
{
    return kv->sync.state != BR_KV_SYNC_IDLE && kv->sync.state != BR_KV_SYNC_DIGEST &&
           !(kv->sync.peer_flags & BR_KV_UNSYNCED);
}

bruit_time br_kv_catchup_deadline(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = &kv->catchup;
    if (!c->is_active || is_fetching(kv)) /* the comparison has time limits of its own */
        return BRUIT_NEVER;
    return c->wants_next ? 0 : br_time_min(c->round_at, c->give_up_at);
}

void br_kv_catchup_tick(struct br_kv *kv)
{
    struct br_kv_catchup *c = &kv->catchup;
    bruit_time now = br_kv_now(kv);
    if (br_kv_catchup_deadline(kv) > now)
        return;
    c->wants_next = false;
    if (br_host_is_name_held(kv->host)) /* the peers are not silent: their answers go to our former address */
        c->give_up_at = br_time_add(now, GIVE_UP);
    if (c->give_up_at <= now) {
        if (c->is_awaited)
            BR_TRACE(kv->tracer, kv_unsynced, .waited = GIVE_UP);
        kv->has_joined = false;
        end_catchup(kv);
    } else if (br_kv_next_peer(kv, 0) == 0) {
        c->round_at = BRUIT_NEVER;
        if (kv->has_joined && bruit_member_alive_count(bruit_host_engine(kv->host)) > 1)
            end_catchup(kv);
    } else if (compare_with_next(kv)) {
        complete_catchup(kv);
    } else if (c->round_at <= now) {
        c->round_at = br_time_add(now, ROUND);
        ping_round(kv);
    }
}

/* ------------------------------------------------------------------ the program */

int bruit_kv_expect_join(struct bruit_engine *engine, bool is_expected, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    bruit_host_input(kv->host, now);
    struct br_kv_catchup *c = &kv->catchup;
    bool has_peer = br_kv_next_peer(kv, 0) != 0;
    if (is_expected) {
        begin_catchup(kv);
        c->is_awaited = c->is_active;
        c->round_at = has_peer || kv->has_joined ? br_kv_now(kv) : c->round_at;
    } else if (c->is_active && !has_peer) {
        end_catchup(kv);
    }
    return 0;
}

bool bruit_kv_is_synced(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv == NULL || !kv->catchup.is_awaited;
}
