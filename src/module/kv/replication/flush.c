/*
 * The store's part of a graceful shutdown (docs/spec/wire/kv.md#graceful-shutdown). In identifiers, *handover* is the
 * flush of our writes, and the *heir* is the receiving peer.
 *
 * We ask peers for their context, with the first question of a comparison. The stop is done when a peer that stays has
 * all writes that we had at its start. If the peer lacks some, it becomes the *heir*: we give it the turn to compare
 * with us, and ask again. So the writes travel as they always do.
 *
 * The heir has our uplink to itself while it takes our writes. One that does not, for example because its store is
 * full, gives way to a peer that has not been the heir yet.
 *
 * We owe the writes of other actors too, however old: the only member that stays may be a newcomer. If no member
 * stays, we log how many keys we hold. The stop then fails only if some member has failed without a leave message,
 * and some of our writes have reached no peer.
 *
 * We owe our archive too, and the heir's may hold writes that we list. So if the two differ, we also compare with the
 * heir. Archives merge by union, and are equal afterwards.
 *
 * bruit_flush() does the same, but only for a program that has written since its last flush. It also fails without a
 * receiving peer where a plain write would (safe_write.c).
 */
#include "base/array.h"
#include "base/check.h"
#include "codec/catalog/result.h"
#include "module/kv/replication/unseen.h"

#include <bruit/status.h>

/*
 * Our pause between two rounds of questions doubles from the first value to the second. It begins short, because
 * gossip usually brings our last writes to a peer at once.
 */
#define HANDOVER_PAUSE_MIN (10 * BRUIT_MILLISECOND)
#define HANDOVER_PAUSE_MAX (250 * BRUIT_MILLISECOND)
#define HANDOVER_ASKED_AT_ONCE 4
/* We look for another receiving peer if ours has neither fetched nor taken any of our writes for so long. */
#define HANDOVER_HEIR_PATIENCE (3 * BRUIT_SECOND)
/* So many fetches of the receiving peer count as progress although it lacks as many writes as before. On a slow
 * link a peer asks so often for one key. */
#define HANDOVER_FETCHES_MAX 4
/* How long we stay for a peer that has our writes but is still incomplete: several of the rounds in which it looks
 * for a source. There must be a limit, because a full store never becomes complete. */
#define HANDOVER_NEWCOMER_TIME BRUIT_SECOND
/* A peer that receives a flush compares with another member after this time, because fetched values are not
 * gossiped. */
#define HANDOVER_SPREAD_DELAY (500 * BRUIT_MILLISECOND)

enum handover_mark { HANDOVER_STOPS_TOO = 1, HANDOVER_WAS_HEIR = 2, HANDOVER_IS_AWAY = 4 };

void br_kv_flush_fini(struct br_kv *kv)
{
    struct br_kv_flush *h = &kv->handover;
    br_alloc_free(kv->alloc, h->owed, h->owed_count * sizeof *h->owed);
    br_alloc_free(kv->alloc, h->marks, h->mark_capacity);
}

/* ---- before a stop ---- */

void br_kv_flush_on_write(struct br_kv *kv, bool is_ephemeral)
{
    struct br_kv_flush *h = &kv->handover;
    h->has_lasting_writes = !is_ephemeral || (h->unconfirmed > 0 && h->has_lasting_writes);
    h->has_many_actors = h->unconfirmed > 0 && (h->has_many_actors || h->written.actor != kv->store.actor);
    h->written = (struct br_kv_dot){.actor = kv->store.actor, .counter = kv->store.counter};
    h->unconfirmed++;
    h->has_new_writes = true;
}

void br_kv_reserved_owe_removal(struct br_kv *kv)
{
    BR_ASSERT(kv->store.counter > 0);
    kv->handover.removal = (struct br_kv_dot){.actor = kv->store.actor, .counter = kv->store.counter};
}

/*
 * In a minority, a peer's confirmation does not count: all peers on our side may stop before the partition ends.
 * After cut_off_timeout our side counts as the cluster.
 */
static bool doubts_receipts(const struct br_kv *kv)
{
    return bruit_is_cut_off(bruit_host_engine(kv->host));
}

void br_kv_flush_on_context(struct br_kv *kv, const struct br_kv_context *theirs)
{
    struct br_kv_flush *h = &kv->handover;
    br_kv_copies_on_context(kv, theirs);
    if (doubts_receipts(kv) || (theirs != NULL && h->has_many_actors))
        return;
    uint64_t held = theirs != NULL ? br_kv_context_base(theirs, h->written.actor) : h->asked_counter;
    uint64_t lacking = held < h->written.counter ? h->written.counter - held : 0;
    if (held > 0 && lacking < h->unconfirmed)
        h->unconfirmed = lacking;
}

/* `unconfirmed` is only a count. We lower it for one of the newest writes, because an older one may have been
 * subtracted already. */
void br_kv_flush_on_ack(struct br_kv *kv, struct br_kv_dot dot)
{
    struct br_kv_flush *h = &kv->handover;
    if (dot.actor == h->written.actor && h->written.counter - dot.counter < h->unconfirmed && !doubts_receipts(kv))
        h->unconfirmed--;
}

static bool has_keys_of_programs(const struct br_kv *kv)
{
    return kv->store.live_keys > kv->store.reserved.live_keys;
}

static bool has_seen_writes(const struct br_kv *kv)
{
    return kv->store.context.actor_count > 0 || kv->store.context.archive.count > 0;
}

/* A store without keys may still hold deletes, which leave only a dot. The disk does not say whether a dot deleted
 * a key or a service, so all loaded dots count. */
static bool may_hold_writes_of_programs(const struct br_kv *kv)
{
    return has_keys_of_programs(kv) || kv->handover.unsettled_at != 0 || (kv->is_loaded && has_seen_writes(kv));
}

static void unsettle_store(struct br_kv *kv)
{
    kv->handover.unsettled_at = br_time_max(br_kv_now(kv), 1);
}

void br_kv_flush_on_change(struct br_kv *kv, struct bruit_bytes key)
{
    if (!br_kv_is_reserved(key) && !br_is_key_of_checkers(key))
        unsettle_store(kv);
}

void br_kv_flush_on_newcomer(struct br_kv *kv)
{
    if (may_hold_writes_of_programs(kv))
        unsettle_store(kv);
}

static void note_peer_digest(struct br_kv *kv, uint64_t context)
{
    if (context == br_kv_context_digest(&kv->store.context) && !doubts_receipts(kv))
        kv->handover.unconfirmed = 0;
}

void br_kv_flush_on_question(struct br_kv *kv, bool is_stopping, uint64_t context)
{
    note_peer_digest(kv, context);
    if (!is_stopping || kv->is_leaving)
        return;
    br_host_note_giver(kv->host);
    br_kv_sync_soon(kv, 0, HANDOVER_SPREAD_DELAY);
}

/* ---- what we owe ---- */

/* The disk does not say which of its writes other members have. Until a comparison is complete, we may have the
 * only copy. */
static bool may_disk_be_unspread(const struct br_kv *kv)
{
    return kv->is_loaded && kv->sync.equal_at == 0 && may_hold_writes_of_programs(kv);
}

/* Forgets an earlier flush. Our questions get new numbers, because its late answers show nothing about this one. */
static void begin_kv_flush(struct br_kv *kv)
{
    struct br_kv_flush *h = &kv->handover;
    const struct br_kv_context *context = &kv->store.context;
    for (uint32_t node = 0; node < h->mark_capacity; node++)
        h->marks[node] &= HANDOVER_IS_AWAY;
    h->owes_archive = context->archive.count > 0;
    h->is_done = false;
    h->missing = UINT64_MAX;
    h->heir = 0;
    h->disk_test = h->newcomer_until = h->ask_at = 0;
    if (h->next_id == 0) /* far from the numbers of comparisons, whose answers we must not take */
        h->next_id = kv->sync.id ^ UINT32_C(0x80000000);
    h->first_id = h->next_id;
    h->pause = HANDOVER_PAUSE_MIN;
    br_alloc_free(kv->alloc, h->owed, h->owed_count * sizeof *h->owed);
    h->owed = context->actor_count == 0 ? NULL : br_alloc_array(kv->alloc, context->actor_count, sizeof *h->owed);
    h->owed_count = h->owed == NULL ? 0 : context->actor_count;
    for (uint32_t i = 0; i < h->owed_count; i++) {
        const struct br_kv_actor *actor = &context->actors[context->order[i]];
        h->owed[i] = (struct br_kv_dot){.actor = actor->id, .counter = br_kv_actor_last(actor)};
    }
}

void br_kv_on_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_kv *kv = self;
    struct br_kv_flush *h = &kv->handover;
    kv->is_leaving = true;
    h->is_restart = kind != BRUIT_STOP_LEAVE;
    if (!h->is_restart && may_disk_be_unspread(kv)) /* after a leave, no next start spreads the disk */
        unsettle_store(kv);
    begin_kv_flush(kv);
    h->is_done = !has_seen_writes(kv);
}

/* ---- asking ---- */

static bool has_handover_mark(const struct br_kv_flush *h, bruit_node node, enum handover_mark mark)
{
    return node < h->mark_capacity && (h->marks[node] & mark) != 0;
}

/* A new mark counts as progress of the stop, because it is a step in the search for a receiving peer. Returns
 * false without memory. */
static bool set_handover_mark(struct br_kv *kv, bruit_node node, enum handover_mark mark)
{
    struct br_kv_flush *h = &kv->handover;
    uint8_t *marks = br_array_reserve(kv->alloc, h->marks, &h->mark_capacity, node + 1, 1);
    if (marks == NULL)
        return false;
    h->marks = marks;
    h->progress += (marks[node] & mark) == 0;
    marks[node] |= (uint8_t)mark;
    return true;
}

/* After an announced restart, the peer's new process appears without a join event. It may have lost its keys, so
 * we treat it as a newcomer. */
void br_kv_flush_on_process(struct br_kv *kv, bruit_node node)
{
    if (br_host_is_restarting(kv->host, node)) {
        (void)set_handover_mark(kv, node, HANDOVER_IS_AWAY); /* without memory, a stop only logs our keys */
    } else if (has_handover_mark(&kv->handover, node, HANDOVER_IS_AWAY)) {
        kv->handover.marks[node] = 0;
        br_kv_flush_on_newcomer(kv);
    }
}

static bool may_inherit(void *self, bruit_node node)
{
    const struct br_kv *kv = self;
    return bruit_host_is_staying(kv->host, node) && !has_handover_mark(&kv->handover, node, HANDOVER_STOPS_TOO);
}

static bool is_outsider(void *self, bruit_node node)
{
    const struct br_kv *kv = self;
    return may_inherit(self, node) && !bruit_host_is_coworker(kv->host, node);
}

/*
 * A pool kills all its workers at once, right after their last flush. So a coworker's receipt only keeps the flush from
 * failing. We go on for a member outside the pool, for as long as the engine lets us.
 */
static bool awaits_outsider(struct br_kv *kv)
{
    bool has_coworker = false, has_outsider = false;
    if (kv->is_leaving)
        return false;
    for (bruit_node peer = 0; !(has_coworker && has_outsider) && (peer = br_kv_next_peer(kv, peer)) != 0;) {
        has_coworker |= bruit_host_is_coworker(kv->host, peer);
        has_outsider |= is_outsider(kv, peer);
    }
    return has_coworker && has_outsider;
}

/* The workers of a pool end together. So without a seed or another host, their receipts keep no write safe. */
static bool is_left_to_coworkers(struct br_kv *kv)
{
    bruit_node peer = br_kv_next_peer(kv, 0);
    if (peer == 0 || kv->is_leaving || kv->options.ack == 1 || !kv->handover.has_lasting_writes ||
        !br_kv_safe_is_guest(kv))
        return false;
    while (peer != 0 && (!is_outsider(kv, peer) && !br_kv_counts_as_disk(kv, peer)))
        peer = br_kv_next_peer(kv, peer);
    return peer == 0;
}

/* Does a flush rely on the receipts of anti-entropy? Not after a stop nearby: its member may have given them. */
static bool is_confirmed_for_flush(const struct br_kv *kv)
{
    return !kv->is_leaving && kv->handover.unconfirmed == 0 && !bruit_host_owes_others(kv->host);
}

void br_kv_on_flush(void *self)
{
    struct br_kv *kv = self;
    struct br_kv_flush *h = &kv->handover;
    h->is_owed = h->has_new_writes || (h->is_owed && !h->is_done);
    h->has_new_writes = false;
    h->is_done = !h->is_owed || (is_confirmed_for_flush(kv) && !awaits_outsider(kv) && !is_left_to_coworkers(kv));
    if (!h->is_done)
        begin_kv_flush(kv);
    if (is_confirmed_for_flush(kv)) /* so this flush cannot fail */
        h->missing = 0;
}

void br_kv_flush_anew(struct br_kv *kv)
{
    if (kv->is_leaving)
        br_kv_on_stop(kv, kv->handover.is_restart ? BRUIT_STOP_RESTART : BRUIT_STOP_LEAVE);
    else
        br_kv_on_flush(kv);
}

static void ask_for_context(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_flush *h = &kv->handover;
    struct br_kv_digest ours = br_kv_own_digest(kv, 0);
    /* A wrong digest of our actors makes the peer send their IDs. Without those we could not read its context if our
     * own list changed before the answer came. */
    ours.actors ^= 1;
    h->next_id += h->next_id == 0;
    br_kv_send_digest(kv, peer, h->next_id++, BR_KV_STOPPING | br_kv_upgrade_flags(kv), ours);
}

static bool is_heir_at_work(const struct br_kv *kv)
{
    const struct br_kv_flush *h = &kv->handover;
    return h->heir != 0 && br_time_since(h->heir_moved_at, br_kv_now(kv)) < HANDOVER_HEIR_PATIENCE;
}

static void ask_round(struct br_kv *kv)
{
    struct br_kv_flush *h = &kv->handover;
    bruit_node peers[HANDOVER_ASKED_AT_ONCE], outsider = 0;
    if (h->heir != 0)
        ask_for_context(kv, h->heir);
    if (awaits_outsider(kv) && bruit_host_pick(kv->host, &outsider, 1, is_outsider) == 1 && outsider != h->heir)
        ask_for_context(kv, outsider);
    size_t count = bruit_host_pick(kv->host, peers, is_heir_at_work(kv) ? 1 : HANDOVER_ASKED_AT_ONCE, may_inherit);
    for (size_t i = 0; i < count; i++)
        if (peers[i] != h->heir && peers[i] != outsider)
            ask_for_context(kv, peers[i]);
    h->ask_at = br_time_add(br_kv_now(kv), h->pause);
    h->pause = br_time_min(2 * h->pause, HANDOVER_PAUSE_MAX);
}

/* The number of writes that the stop reports as not flushed. Only a peer's answer tells how many writes of other
 * members it lacks. Without an answer, we count all of them as one. */
static uint64_t count_unconfirmed(const struct br_kv_flush *h, bool owes_others, bruit_time spread_until)
{
    if (h->missing != UINT64_MAX)
        return h->missing;
    if (h->unconfirmed > 0)
        return h->unconfirmed;
    return (owes_others && h->unsettled_at > spread_until) || h->removal.counter > 0;
}

/* A member that has met nobody holds only its own writes and its disk. Without a disk, its deletes remove nothing
 * that another member has. */
static uint64_t count_lasting(const struct br_kv *kv)
{
    const struct br_kv_store *s = &kv->store;
    uint64_t values = s->live_siblings - s->reserved.live_siblings, writes = kv->handover.unconfirmed;
    uint64_t lasting = values > s->owned_count ? values - s->owned_count : 0;
    return kv->is_loaded || writes < lasting ? writes : lasting;
}

static const char *describe_held(const struct br_kv *kv)
{
    bool has_keys = has_keys_of_programs(kv);
    if (kv->disk.state == BR_KV_DISK_WORKING)
        return has_keys ? "keys, which its disk keeps" : "deletes, which its disk keeps";
    if (br_kv_disk_is_failed(&kv->disk))
        return has_keys ? "keys, which may end with it, because its disk has failed or was removed"
                        : "deletes, which may end with it, because its disk has failed or was removed";
    return has_keys ? "keys, which it has only in memory" : "deletes, which it has only in memory";
}

/* The number of keys that we hold; 1 if we hold only deletes. Deletes of services do not count, because they
 * matter to nobody once all members have ended. */
static uint64_t count_held(const struct br_kv *kv, bool has_unreached)
{
    if (has_keys_of_programs(kv))
        return kv->store.live_keys - kv->store.reserved.live_keys;
    return kv->handover.unsettled_at != 0 || (has_unreached && may_hold_writes_of_programs(kv));
}

static const char *describe_writes(const struct br_kv *kv)
{
    if (br_kv_disk_is_failed(&kv->disk))
        return "writes, which are not on this member's disk either, because that has failed or was removed";
    return kv->disk.state == BR_KV_DISK_WORKING ? "writes, which this member's disk keeps for its next start"
                                                : "writes";
}

static bool is_any_store_restarting(const struct br_kv *kv)
{
    bruit_node peer = 0;
    while ((peer = br_kv_next_peer(kv, peer)) != 0 && !br_host_is_restarting(kv->host, peer))
        continue;
    return peer != 0;
}

/* For a flush that finds no receiving peer: only we hold some writes of the program, and a plain write would fail. */
static bool holds_unsafe_writes(const struct br_kv *kv)
{
    const struct br_kv_flush *h = &kv->handover;
    return !kv->is_leaving && h->unconfirmed > 0 && h->has_lasting_writes &&
           (br_kv_safe_fails_alone(kv) || (kv->options.ack != 1 && is_any_store_restarting(kv)));
}

void br_kv_hand_over(void *self, struct bruit_handover *out)
{
    struct br_kv *kv = self;
    struct br_kv_flush *h = &kv->handover;
    bool has_disk = kv->disk.state == BR_KV_DISK_WORKING;
    bruit_node peer = 0;
    out->what = describe_writes(kv);
    out->is_waiting = kv->is_leaving && kv->requests.count > 0; /* their writers wait for an answer */
    out->progress = h->progress;
    if (h->is_restart && has_disk && br_kv_ephemeral_is_disk_behind(kv)) {
        out->is_waiting = true;
        out->progress += kv->disk.stored;
    }
    if (h->is_done)
        return;
    if (is_left_to_coworkers(kv)) {
        out->what = "writes that only programs on this host hold, since no seed and no other host can be reached";
        out->count = h->unconfirmed > 0 ? h->unconfirmed : 1;
        out->fails_alone = true;
        return;
    }
    if (!has_disk) /* a disk that seems to be back may fail again at its first real write */
        h->disk_test = 0;
    else if (h->disk_test == 0 && may_hold_writes_of_programs(kv)) /* test the disk before we report it */
        h->disk_test = br_kv_disk_test(&kv->disk);
    out->is_waiting |= has_disk && kv->disk.stored < h->disk_test;
    while ((peer = br_kv_next_peer(kv, peer)) != 0 && !may_inherit(kv, peer))
        continue;
    if (peer == 0)
        br_host_call_claimant(kv->host);
    else if (br_kv_now(kv) >= h->ask_at)
        ask_round(kv);
    out->is_waiting |= peer != 0;
    bool is_unjoined = kv->is_leaving && br_host_lacks_only_seeds(kv->host);
    if (is_unjoined)
        out->count = count_lasting(kv);
    else if (peer != 0 || out->has_unreached)
        out->count = count_unconfirmed(h, peer != 0 || bruit_host_owes_others(kv->host), out->spread_until);
    if (peer == 0 && holds_unsafe_writes(kv)) {
        out->count = out->count > 0 ? out->count : h->unconfirmed;
        out->fails_alone = true;
        out->is_waiting |= br_kv_catchup_is_awaited(kv); /* the sync may show that we are the first member */
    }
    bruit_host_note_held(kv->host, count_held(kv, out->has_unreached && !is_unjoined), describe_held(kv));
    if (has_disk && (h->is_restart || is_unjoined) && kv->counters.owed == 0) /* the disk lacks owed adds */
        br_host_note_kept(kv->host);
}

/* ---- answers ---- */

/* Returns false if the answer does not show the peer's context. `theirs->listed` is valid only in here. */
static bool read_missing(struct br_kv *kv, enum br_kv_kind kind, bruit_node from, struct br_reader *r,
                         struct br_kv_peer_context *theirs, uint64_t *missing)
{
    struct br_kv_store *s = &kv->store;
    br_kv_read_digest(r, &theirs->digest);
    *missing = 0;
    if (kind == BR_KV_DIGEST) {
        struct br_kv_trailer trailer = br_kv_read_trailer(kv, from, r);
        theirs->archive = trailer.archive;
        if (!r->failed && !kv->is_leaving)
            note_peer_digest(kv, theirs->digest.context);
        return !r->failed && theirs->digest.context == br_kv_context_digest(&s->context) &&
               br_kv_shares_archive(kv, theirs);
    }
    theirs->archive = br_kv_read_archive_of_head(r);
    br_kv_context_init(&theirs->listed, kv->alloc, s->limits.actors_max, s->limits.runs_max,
                       bruit_host_random(kv->host));
    bool is_read = !r->failed && br_kv_context_decode(&theirs->listed, br_reader_rest(r), NULL) == 0;
    if (is_read)
        *missing = br_kv_count_unseen(kv, theirs);
    if (is_read && !kv->is_leaving) /* so that the next flush returns at once */
        br_kv_flush_on_context(kv, &theirs->listed);
    if (is_read && kv->handover.removal.counter > 0)
        theirs->lacks_removal = br_kv_count_unseen_of(kv, theirs, kv->handover.removal) > 0;
    br_kv_context_fini(&theirs->listed);
    return is_read;
}

static void pass_over_peer(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_flush *h = &kv->handover;
    if (!set_handover_mark(kv, peer, HANDOVER_STOPS_TOO)) /* without memory for the mark, we ask the peer again */
        return;
    h->ask_at = 0;
    if (h->heir == peer) {
        h->heir = 0;
        h->missing = UINT64_MAX;
    }
}

static void follow_heir(struct br_kv *kv, const struct br_kv_peer_context *theirs, uint64_t missing)
{
    struct br_kv_flush *h = &kv->handover;
    BR_ASSERT(h->heir != 0);
    bool is_compared = kv->sync.state != BR_KV_SYNC_IDLE && kv->sync.node == h->heir;
    if (theirs->archive != 0 && !br_kv_shares_archive(kv, theirs) && !is_compared)
        br_kv_sync_with(kv, h->heir);
    /*
     * The receiving peer may be fetching from other members that stop. We count changes of its context as
     * progress, so that our stop does not time out before our turn. That ends once it has fetched from us without
     * effect.
     */
    h->progress += theirs->digest.context != h->heir_context && h->heir_fetches < HANDOVER_FETCHES_MAX;
    h->heir_context = theirs->digest.context;
    /* The peer's context shows our deletes only at the end of its comparison. Until then, fewer keys are the sign
     * of progress. */
    if (missing >= h->heir_missing && theirs->digest.key_count >= h->heir_keys)
        return;
    h->heir_missing = missing < h->heir_missing ? missing : h->heir_missing;
    h->heir_keys = theirs->digest.key_count;
    h->heir_fetches = 0;
    h->heir_moved_at = br_kv_now(kv);
}

/*
 * Asks `peer` to fetch from us, unless another receiving peer is at work. A former one is asked again, because it
 * may only have been slow. If the present one has fetched without effect, it is probably full, and an incomplete
 * peer probably has the same limits. Such a peer may fetch, but does not prolong the stop.
 */
static void let_fetch(struct br_kv *kv, bruit_node peer, const struct br_kv_peer_context *theirs, uint64_t missing)
{
    struct br_kv_flush *h = &kv->handover;
    if (peer != h->heir && is_heir_at_work(kv))
        return;
    bool may_be_full = theirs->is_incomplete && h->heir != 0 && h->heir_fetches == HANDOVER_FETCHES_MAX;
    if (!may_be_full && !has_handover_mark(h, peer, HANDOVER_WAS_HEIR) &&
        set_handover_mark(kv, peer, HANDOVER_WAS_HEIR)) {
        h->heir = peer;
        h->heir_missing = UINT64_MAX;
    }
    if (peer == h->heir)
        follow_heir(kv, theirs, missing);
    br_kv_send_digest(kv, peer, 0, BR_KV_TURN, br_kv_own_digest(kv, 0));
}

/* A peer in its initial sync becomes complete only by a comparison of its own, even if it has all our writes. We
 * may be the last complete store, so we stay a moment for that comparison. */
static bool awaits_newcomer(struct br_kv *kv, const struct br_kv_peer_context *theirs)
{
    struct br_kv_flush *h = &kv->handover;
    if (!kv->is_leaving || !theirs->is_incomplete || br_kv_catchup_flags(kv) & BR_KV_UNSYNCED)
        return false;
    if (h->newcomer_until == 0)
        h->newcomer_until = br_time_add(br_kv_now(kv), HANDOVER_NEWCOMER_TIME);
    return br_kv_now(kv) < h->newcomer_until;
}

bool br_kv_flush_take_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session,
                             bruit_node from, struct br_reader *r)
{
    struct br_kv_flush *h = &kv->handover;
    struct br_kv_peer_context theirs = {.is_incomplete = session->flags & BR_KV_UNSYNCED};
    uint64_t missing;
    if ((kind != BR_KV_DIGEST && kind != BR_KV_CONTEXT) ||
        (uint32_t)session->id - h->first_id >= h->next_id - h->first_id)
        return false;
    if (h->is_done || (!kv->is_leaving && !bruit_is_flushing(bruit_host_engine(kv->host))))
        return true;
    bool stays = session->flags & BR_KV_LAST && may_inherit(kv, from);
    if (!stays)
        pass_over_peer(kv, from);
    if (!read_missing(kv, kind, from, r, &theirs, &missing) || !stays)
        return true;
    missing = missing > 0 ? missing : theirs.lacks_removal;
    bool is_wary = awaits_outsider(kv), is_coworker = is_wary && bruit_host_is_coworker(kv->host, from);
    if (is_confirmed_for_flush(kv) && (!is_wary || is_coworker))
        missing = 0;                           /* the peer lacks only writes of others, which bruit_flush() spares */
    if (is_wary && is_confirmed_for_flush(kv)) /* a coworker has confirmed meanwhile */
        h->missing = 0;
    h->progress += missing < h->missing;
    h->missing = missing < h->missing ? missing : h->missing;
    if (is_coworker && h->missing == 0) {
        h->heir = h->heir == from ? 0 : h->heir; /* so that an outsider may fetch */
        return true;
    }
    h->is_done = missing == 0 && !awaits_newcomer(kv, &theirs);
    if (!h->is_done)
        let_fetch(kv, from, &theirs, missing);
    return true;
}

bool br_kv_flush_lets_fetch(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_flush *h = &kv->handover;
    if (has_keys_of_programs(kv))
        unsettle_store(kv);
    if (h->is_done || peer != h->heir)
        return h->is_done || !is_heir_at_work(kv);
    if (h->heir_fetches < HANDOVER_FETCHES_MAX) {
        h->heir_fetches++;
        h->heir_moved_at = br_kv_now(kv);
        h->progress++;
    }
    return true;
}
