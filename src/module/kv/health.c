/*
 * The health of replication, for people and their tools; see health.h.
 *
 * A writer cannot see that a peer refuses its writes, so a full store broadcasts a notice as long as it is full.
 * Claims of peers expire, because the peer may have lost its disk or may lie.
 *
 * A store that has refused keys is incomplete until it has them. A peer that has taken its own keys from this store
 * proves nothing about that, so it takes one of these:
 *
 *     a finished comparison with a complete peer that brings the writes which we refused, or with one that we knew
 *         before, once those writes have had time to reach it
 *     finished comparisons with all peers, unless a member has failed meanwhile that may hold what we still lack
 *
 * The second way is for clusters in which every store has been full.
 */
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv/store/capacity.h"
#include "module/kv_hidden.h"

#include <bruit/status.h>

#define NOTICE_INTERVAL (10 * BRUIT_SECOND)
/* Gossip reaches 10,000 members in fewer hops. The limit keeps delayed copies from circulating for ever. */
#define NOTICE_HOPS 16
/* How long we believe a peer that it is full, or ahead of us. Longer than two intervals of notices, and than two
 * of comparisons. */
#define CLAIM_LIFETIME (25 * BRUIT_SECOND)
/* How long we wait for a complete peer to answer our pings, before we take all stores for full. */
#define SEARCH_TIME (2 * BRUIT_SECOND)
#define LOG_INTERVAL (60 * BRUIT_SECOND)
#define NEXT_PEER_DELAY (100 * BRUIT_MILLISECOND)
/* The log warns when the store is so many tenths full, and at each further tenth. It warns anew only after the
 * store has been more than a tenth below this. */
#define FILLING_TENTHS 8
#define FILLING(percent) "the store is at least " percent " % full: delete keys, or raise kv_memory on all members"

/* ------------------------------------------------------------------ limits */

enum bruit_kv_limit br_kv_limit_of(enum br_kv_refusal refusal)
{
    BR_ASSERT(refusal != BR_KV_ACCEPTED);
    switch (refusal) {
    case BR_KV_KEYS_FULL:
    case BR_KV_RUNS_FULL: return BRUIT_KV_LIMIT_KEYS;
    case BR_KV_ACTORS_FULL: return BRUIT_KV_LIMIT_WRITERS;
    case BR_KV_SIBLINGS_FULL:
    case BR_KV_PAST_FULL: return BRUIT_KV_LIMIT_SIBLINGS;
    default: return BRUIT_KV_LIMIT_MEMORY;
    }
}

static const char *explain_limit(enum bruit_kv_limit limit)
{
    switch (limit) {
    case BRUIT_KV_LIMIT_KEYS: return "it has too many keys; delete some";
    case BRUIT_KV_LIMIT_WRITERS: return "it knows too many writers; rewrite or delete the keys of those that are gone";
    case BRUIT_KV_LIMIT_SIBLINGS: return "a key has too many concurrent values; write it again";
    case BRUIT_KV_LIMIT_DISK: return "its disk is full, has failed or does not keep up";
    default: return "its memory limit is reached; raise it, or delete keys";
    }
}

static void broadcast_notice(struct br_kv *kv, struct bruit_bytes name, enum bruit_kv_limit limit, uint8_t hops)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + 2];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_extension(&w, BR_KV_FULL, name);
    br_write_u8(&w, (uint8_t)limit);
    br_write_u8(&w, hops);
    BR_ASSERT(!w.failed);
    (void)br_kv_broadcast(kv, br_writer_bytes(&w)); /* lost: the next notice follows */
}

static bool is_lacking(const struct br_kv *kv, struct br_kv_dot refused)
{
    return refused.actor != 0 && !br_kv_context_covers_all(&kv->store.context, refused);
}

static bool lacks_refused_write(const struct br_kv *kv)
{
    for (size_t i = 0; i < BR_KV_REFUSED_MAX; i++)
        if (is_lacking(kv, kv->health.refused[i]))
            return true;
    return false;
}

static void note_refused_write(struct br_kv *kv, struct br_kv_dot dot)
{
    struct br_kv_dot *all = kv->health.refused, *place = NULL;
    for (size_t i = 0; i < BR_KV_REFUSED_MAX; i++)
        if (all[i].actor == dot.actor)
            place = &all[i];
    for (size_t i = 0; i < BR_KV_REFUSED_MAX && place == NULL; i++)
        if (!is_lacking(kv, all[i]))
            place = &all[i];
    if (place == NULL)
        kv->health.has_refused_more = true;
    else if (place->actor != dot.actor || place->counter < dot.counter)
        *place = dot;
}

/* The disk records the limit at which an earlier process refused keys. The operator may have raised it since, so
 * we report it only if the initial sync has given up. */
static enum bruit_kv_limit limit_of_store(const struct br_kv *kv)
{
    bool is_inherited = kv->health.limit == BRUIT_KV_LIMIT_NONE && br_kv_catchup_has_given_up(kv);
    return is_inherited ? (enum bruit_kv_limit)kv->disk.marked_limit : kv->health.limit;
}

/* The limits of the disk and of a key's siblings do not count: they only delay a peer's write. */
static bool is_limit_of_room(enum bruit_kv_limit limit)
{
    return limit == BRUIT_KV_LIMIT_MEMORY || limit == BRUIT_KV_LIMIT_KEYS || limit == BRUIT_KV_LIMIT_WRITERS;
}

bool br_kv_lacks_room(const struct br_kv *kv)
{
    return is_limit_of_room(limit_of_store(kv));
}

bool br_kv_is_too_small(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv != NULL && br_kv_lacks_room(kv);
}

bool br_kv_is_overfull(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return false;
    struct br_kv_usage extra = br_kv_store_extra(&kv->store);
    return kv->store.live_keys - extra.keys > kv->store.limits.keys_max ||
           br_kv_store_live_bytes(&kv->store) - extra.bytes > kv->store.limits.bytes_max;
}

static uint64_t used_percent(const struct br_kv_store *store)
{
    struct br_kv_usage extra = br_kv_store_extra(store);
    uint64_t by_bytes = 100 * (br_kv_store_live_bytes(store) - extra.bytes) / store->limits.bytes_max;
    uint64_t by_keys = 100 * (store->live_keys - extra.keys) / store->limits.keys_max;
    return by_bytes > by_keys ? by_bytes : by_keys;
}

void br_kv_health_warn_of_filling(struct br_kv *kv)
{
    uint64_t tenths = used_percent(&kv->store) / 10;
    if (tenths + 1 < FILLING_TENTHS)
        kv->health.warned_tenths = 0;
    if (tenths < FILLING_TENTHS || tenths <= kv->health.warned_tenths)
        return;
    kv->health.warned_tenths = tenths;
    bruit_host_trace(kv->host, BRUIT_TRACE_WARN, tenths == FILLING_TENTHS ? FILLING("80") : FILLING("90"));
}

static void wake_readers_of_services(struct br_kv *kv)
{
    if (kv->store.reserved.on_change != NULL)
        kv->store.reserved.on_change(kv->store.reserved.context, br_bytes(NULL, 0));
}

void br_kv_health_review_room(struct br_kv *kv)
{
    bool lacked_room = kv->health.lacks_room;
    kv->health.lacks_room = br_kv_lacks_room(kv);
    if (kv->health.lacks_room != lacked_room)
        wake_readers_of_services(kv);
}

/* A notice tells of only one peer, so we ask the others. br_kv_search_peer() leaves out the last compared one. */
static void ask_who_is_complete(struct br_kv *kv)
{
    if (kv->health.service_refused_at == 0)
        return;
    bruit_node first = kv->health.complete_peer != 0 ? kv->health.complete_peer : kv->sync.node;
    if (bruit_host_is_peer(kv->host, first))
        br_kv_ping(kv, first);
    if (kv->health.complete_peer == 0)
        br_kv_search_peer(kv);
}

static void begin_search(struct br_kv *kv)
{
    kv->health.search_until = br_time_add(br_kv_now(kv), SEARCH_TIME);
    ask_who_is_complete(kv);
}

/* We keep the peer that we have. A newer one may be as small as we are, and complete only for a moment more. */
void br_kv_health_on_peer(struct br_kv *kv, bruit_node node, bool is_complete)
{
    if (is_complete && kv->health.complete_peer == 0)
        kv->health.complete_peer = node;
    if (!is_complete && kv->health.complete_peer == node) {
        kv->health.complete_peer = 0;
        begin_search(kv);
    }
}

void br_kv_health_on_refused_key(struct br_kv *kv, struct bruit_bytes key)
{
    br_kv_store_set_outdated(&kv->store, br_kv_store_find(&kv->store, key), true);
    if (!br_kv_is_service(key))
        return;
    bool is_first = kv->health.service_refused_at == 0;
    kv->health.service_refused_at = br_time_max(br_kv_now(kv), 1);
    if (is_first) {
        wake_readers_of_services(kv);
        begin_search(kv);
    }
}

/* Did the comparison begin so late that its peer has been offered each write that we had refused by `refused_at`? */
static bool has_had_time(const struct br_kv *kv, bruit_time refused_at)
{
    return br_time_since(refused_at, kv->sync.began_at) >= CLAIM_LIFETIME;
}

static bool has_peer_seen_refused(const struct br_kv *kv)
{
    bool has_seen = kv->sync.state == BR_KV_SYNC_WALK && !kv->health.has_refused_more;
    for (const struct br_kv_dot *dot = kv->health.refused; dot < kv->health.refused + BR_KV_REFUSED_MAX; dot++)
        has_seen = has_seen && (dot->actor == 0 || br_kv_context_covers(&kv->sync.theirs, *dot));
    return has_seen;
}

/*
 * A comparison with a complete peer offers us each record that we lack. If we have refused none, we have them all.
 * That does not follow if we have skipped keys, or if the refused record is still on its way to the peer.
 */
void br_kv_health_on_walked(struct br_kv *kv)
{
    struct br_kv_health *health = &kv->health;
    br_kv_health_on_peer(kv, kv->sync.node, !(kv->sync.peer_flags & BR_KV_UNSYNCED));
    if (kv->sync.peer_flags & BR_KV_UNSYNCED || kv->sync.refused >= BR_KV_REFUSALS_MAX)
        return;
    if (health->service_refused_at != 0 && health->service_refused_at < kv->sync.began_at &&
        (has_peer_seen_refused(kv) || has_had_time(kv, health->service_refused_at))) {
        health->service_refused_at = 0;
        wake_readers_of_services(kv);
    }
}

bool br_kv_is_outdated(const struct bruit_engine *engine, struct bruit_bytes key)
{
    const struct br_kv *kv = br_kv_of(engine);
    if (!br_kv_is_too_small(engine))
        return false;
    if (kv->health.limit == BRUIT_KV_LIMIT_NONE) /* an earlier process refused keys, and the disk does not say which */
        return true;
    uint32_t slot = br_kv_store_find(&kv->store, key);
    return br_kv_store_has(&kv->store, slot) &&
           br_kv_store_sibling(&kv->store, br_kv_store_first(&kv->store, slot))->is_outdated;
}

/* If all stores are full, an error would leave the clients with nobody to ask. A short list serves them better. */
bool br_kv_lacks_services(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    if (!br_kv_is_too_small(engine) || kv->health.service_refused_at == 0)
        return false;
    bool may_find_one = br_kv_now(kv) < kv->health.search_until || br_kv_health_full_peer(kv) == 0;
    return bruit_host_is_peer(kv->host, kv->health.complete_peer) || (br_kv_next_peer(kv, 0) != 0 && may_find_one);
}

static void set_reached_limit(struct br_kv *kv, enum bruit_kv_limit limit)
{
    kv->health.limit = limit;
    br_kv_health_review_room(kv);
}

void br_kv_health_refused(struct br_kv *kv, enum bruit_kv_limit limit, const struct br_kv_write *writes, uint32_t count)
{
    BR_ASSERT(limit != BRUIT_KV_LIMIT_NONE);
    kv->health.has_refused_more |= count == 0;
    for (uint32_t i = 0; i < count; i++)
        note_refused_write(kv, writes[i].dot);
    if (kv->health.limit == BRUIT_KV_LIMIT_NONE)
        kv->health.refused_since = br_kv_now(kv);
    kv->health.refused_at = br_kv_now(kv);
    if (br_kv_lacks_room(kv) && !is_limit_of_room(limit)) /* a slow disk must not hide that keys are missing */
        limit = limit_of_store(kv);
    set_reached_limit(kv, limit);
    kv->health.compared_up_to = 0;
    if (br_kv_lacks_room(kv) && kv->disk.marked_limit == 0) {
        kv->disk.marked_limit = (uint8_t)limit;
        kv->disk.is_marked = false; /* so that the mark is written again, now with the limit */
    }
    br_kv_disk_mark_incomplete(&kv->disk);
    bruit_host_drop(kv->host, BRUIT_DROP_KV_FULL);
}

/* Members that failed shortly before the refusal count too, because a write may reach us after its writer has
 * failed. */
bool br_kv_health_has_lost_keys(const struct br_kv *kv)
{
    return (kv->health.has_refused_more || lacks_refused_write(kv)) &&
           br_kv_has_failed_member(kv, br_time_since(CLAIM_LIFETIME, kv->health.refused_since));
}

/* The peer with the lowest number above `compared_up_to`, or 0. */
static bruit_node first_uncompared_peer(const struct br_kv *kv)
{
    bruit_node first = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        if (node > kv->health.compared_up_to && (first == 0 || node < first))
            first = node;
    return first;
}

/* Counts the comparison with `node`, and plans the next one. Returns whether no peer is left. */
static bool count_compared_peer(struct br_kv *kv, bruit_node node)
{
    if (node == first_uncompared_peer(kv))
        kv->health.compared_up_to = node;
    bruit_node next = first_uncompared_peer(kv);
    if (next != 0)
        br_kv_sync_soon(kv, next, NEXT_PEER_DELAY);
    return next == 0;
}

static bool was_peer_before_refusal(const struct br_kv *kv, bruit_node node)
{
    struct bruit_member member;
    return bruit_member_get(bruit_host_engine(kv->host), node, &member) == 0 &&
           member.since <= kv->health.refused_since;
}

void br_kv_health_synced(struct br_kv *kv, bruit_node node, bool is_peer_complete)
{
    struct br_kv_health *health = &kv->health;
    BR_ASSERT(node != 0);
    if (node == health->keys_node)
        health->keys_until = 0;
    if (health->limit == BRUIT_KV_LIMIT_NONE)
        return;
    bool would_have_them = was_peer_before_refusal(kv, node) && has_had_time(kv, health->refused_at);
    bool is_proven = is_peer_complete && (!lacks_refused_write(kv) || would_have_them);
    if (!is_proven && (!count_compared_peer(kv, node) || br_kv_health_has_lost_keys(kv)))
        return;
    set_reached_limit(kv, BRUIT_KV_LIMIT_NONE);
    health->has_refused_more = false;
    health->service_refused_at = 0;
    memset(health->refused, 0, sizeof health->refused);
}

void br_kv_health_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    if (changes & (BRUIT_CHANGE_PEER | BRUIT_CHANGE_JOINED) && node <= kv->health.compared_up_to)
        kv->health.compared_up_to = node - 1;
    if (!bruit_host_is_peer(kv->host, node))
        br_kv_health_on_peer(kv, node, false);
}

/* A member whose disk has failed keeps the writes of others in memory, but confirms none of them. */
static enum bruit_kv_limit limit_to_report(const struct br_kv *kv)
{
    bool is_only_disk = kv->health.limit == BRUIT_KV_LIMIT_NONE && br_kv_disk_is_failed(&kv->disk);
    return is_only_disk ? BRUIT_KV_LIMIT_DISK : kv->health.limit;
}

static void report_own_limit(struct br_kv *kv)
{
    struct br_kv_health *health = &kv->health;
    bruit_time now = br_kv_now(kv);
    health->notice_at = br_time_add(now, NOTICE_INTERVAL);
    broadcast_notice(kv, br_kv_own_name(kv), limit_to_report(kv), NOTICE_HOPS);
    ask_who_is_complete(kv);
    if (health->limit != BRUIT_KV_LIMIT_NONE) /* the refusal may have found no memory for the mark */
        br_kv_disk_mark_incomplete(&kv->disk);
    if (health->log_at > now || health->limit == BRUIT_KV_LIMIT_NONE)
        return; /* a failed disk is logged elsewhere */
    health->log_at = br_time_add(now, LOG_INTERVAL);
    BR_TRACE(kv->tracer, kv_full, .name = br_kv_own_name(kv), .why = explain_limit(health->limit));
}

bruit_node br_kv_health_full_peer(const struct br_kv *kv)
{
    const struct br_kv_health *health = &kv->health;
    bool is_current = health->full_node != 0 && br_time_since(health->full_at, br_kv_now(kv)) < CLAIM_LIFETIME;
    return is_current && bruit_host_is_peer(kv->host, health->full_node) ? health->full_node : 0;
}

void br_kv_health_withheld(struct br_kv *kv, bruit_node peer)
{
    if (br_kv_health_full_peer(kv) == 0)
        BR_TRACE(kv->tracer, kv_full, .name = bruit_member_name(bruit_host_engine(kv->host), peer),
                 .why = "it cannot hold values above 64 KiB; upgrade it, set its value_max, or delete them");
    kv->health.full_node = peer;
    kv->health.full_limit = BRUIT_KV_LIMIT_MEMORY;
    kv->health.full_at = br_kv_now(kv);
}

/* Forwards two notices in an interval at most, however many members are full. */
void br_kv_health_on_full(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_health *health = &kv->health;
    uint8_t limit = br_read_u8(r), hops = br_read_u8(r);
    if (limit == BRUIT_KV_LIMIT_NONE || limit > BRUIT_KV_LIMIT_DISK || hops > NOTICE_HOPS)
        br_reader_fail(r);
    if (!r->failed && limit != BRUIT_KV_LIMIT_DISK)
        br_kv_health_on_peer(kv, from, false);
    bool is_known = br_kv_health_full_peer(kv) != 0;
    if (r->failed || (is_known && br_time_since(health->full_at, br_kv_now(kv)) < NOTICE_INTERVAL / 2))
        return;
    struct bruit_bytes name = bruit_member_name(bruit_host_engine(kv->host), from);
    health->full_node = from;
    health->full_limit = (enum bruit_kv_limit)limit;
    health->full_at = br_kv_now(kv);
    if (!is_known)
        BR_TRACE(kv->tracer, kv_full, .name = name, .why = explain_limit(health->full_limit));
    if (hops > 0)
        broadcast_notice(kv, name, health->full_limit, (uint8_t)(hops - 1));
}

/* ------------------------------------------------------------------ being behind */

static uint64_t count_lacking(const struct br_kv *kv, struct br_kv_dot dot)
{
    uint64_t base = br_kv_context_base(&kv->store.context, dot.actor);
    return dot.counter > base ? dot.counter - base : 0;
}

static uint64_t count_expected(const struct br_kv *kv)
{
    return br_kv_now(kv) < kv->health.expected_until ? count_lacking(kv, kv->health.expected) : 0;
}

/* Keeps the write that is furthest ahead of us: it will probably arrive last. */
void br_kv_health_on_dot(struct br_kv *kv, struct br_kv_dot dot)
{
    if (count_lacking(kv, dot) <= count_expected(kv))
        return;
    kv->health.expected = dot;
    kv->health.expected_until = br_time_add(br_kv_now(kv), CLAIM_LIFETIME);
}

void br_kv_health_on_keys(struct br_kv *kv, bruit_node from, uint64_t count)
{
    if (count <= kv->store.live_keys)
        return;
    kv->health.expected_keys = count;
    kv->health.keys_node = from;
    kv->health.keys_until = br_time_add(br_kv_now(kv), CLAIM_LIFETIME);
}

static bool is_repairing(const struct br_kv *kv)
{
    return kv->sync.state != BR_KV_SYNC_IDLE && kv->sync.state != BR_KV_SYNC_DIGEST;
}

static bool awaits_batches(const struct br_kv *kv)
{
    return kv->flood.ahead != 0 || br_kv_feeds_are_behind(kv);
}

static bool is_behind(const struct br_kv *kv)
{
    bool lacks_keys = br_kv_now(kv) < kv->health.keys_until && kv->store.live_keys < kv->health.expected_keys;
    return lacks_keys || is_repairing(kv) || count_expected(kv) > 0 || awaits_batches(kv) ||
           br_kv_sync_has_meetings(kv) || br_kv_now(kv) < kv->sync.awaits_offers_until;
}

static bool is_compared_peer_ahead(const struct br_kv *kv)
{
    const struct br_kv_context *theirs = &kv->sync.theirs;
    for (uint32_t i = 0; is_repairing(kv) && i < theirs->slot_count; i++) {
        const struct br_kv_actor *actor = &theirs->actors[i];
        if (actor->is_used && actor->base > 0 && is_lacking(kv, (struct br_kv_dot){actor->id, actor->base}))
            return true;
    }
    return false;
}

/* While a peer is full, we do not require a complete comparison: those with that peer may never finish. */
bool br_kv_is_catching_up(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL || br_kv_next_peer(kv, 0) == 0)
        return false;
    bool has_meetings = br_kv_sync_has_meetings(kv) || br_kv_sync_first_of_rest(kv) != 0;
    bool is_compared = kv->sync.lacks_nothing && !has_meetings;
    if (has_meetings && kv->sync.failures == 0)
        return true;
    return (!is_compared && br_kv_health_full_peer(kv) == 0) || is_compared_peer_ahead(kv) || count_expected(kv) > 0 ||
           awaits_batches(kv);
}

bool br_kv_is_cut_off(const struct bruit_engine *engine)
{
    return br_kv_of(engine) != NULL && bruit_is_cut_off(engine);
}

/* ------------------------------------------------------------------ time and report */

bruit_time br_kv_health_deadline(const struct br_kv *kv)
{
    return br_time_min(limit_to_report(kv) == BRUIT_KV_LIMIT_NONE ? BRUIT_NEVER : kv->health.notice_at,
                       kv->health.clock_node == 0 ? BRUIT_NEVER : kv->health.clock_check_at);
}

void br_kv_health_tick(struct br_kv *kv)
{
    if (limit_to_report(kv) != BRUIT_KV_LIMIT_NONE && kv->health.notice_at <= br_kv_now(kv))
        report_own_limit(kv);
    if (kv->health.clock_node != 0 && kv->health.clock_check_at <= br_kv_now(kv))
        br_kv_check_clock_again(kv);
}

void br_kv_health_report(const struct br_kv *kv, struct bruit_kv_stat *out)
{
    const struct br_kv_health *health = &kv->health;
    out->limit = limit_of_store(kv);
    out->bytes_max = kv->store.limits.bytes_max;
    out->keys_max = kv->store.limits.keys_max;
    out->percent = used_percent(&kv->store);
    out->is_incomplete = out->limit != BRUIT_KV_LIMIT_NONE;
    out->full_member = br_kv_health_full_peer(kv);
    out->full_limit = out->full_member != 0 ? health->full_limit : BRUIT_KV_LIMIT_NONE;
    out->sync = out->is_incomplete || out->full_member != 0 || is_behind(kv) ? BRUIT_KV_BEHIND : kv->sync.result;
    out->clock_seconds = br_kv_peer_clock_error(kv);
    out->clock_member = out->clock_seconds != 0 ? health->clock_node : 0;
}
