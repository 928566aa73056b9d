/*
 * The store's part of an orderly stop (docs/internals/wire/kv.md, "Stopping").
 *
 * We ask peers for their context, with the first question of a comparison. The stop is done when a peer that stays has
 * all writes that we had at its start. If the peer lacks some, it becomes the *heir*: we give it the turn to compare
 * with us, and ask again. So the writes travel as they always do, and a peer of release 0.3 can be the heir.
 *
 * The heir has our uplink to itself while it takes our writes. One that does not, for example because its store is
 * full, gives way to a peer that has not been the heir yet.
 *
 * We owe the writes of other actors too, however old: the only member that stays may be a newcomer. If none that stays
 * answers, we report our own unconfirmed writes, or that others may not have spread.
 *
 * If no peer stays but one is away for a restart, we report what no such peer has confirmed. It confirms by the digest
 * in the questions of its own stop. Its announcement proves nothing, because it may have been behind. One without a
 * disk returns empty, and counts only where all members stop: see stoppers.c.
 *
 * A peer without a disk takes the writes for stored on ours, and may stop last without a report. So if our disk has
 * failed, we go on to a peer that has one, or report them.
 *
 * We owe our archive too, and the heir's may hold writes that we list. So if the two differ, we also compare with the
 * heir. Archives merge by union, and are equal afterwards.
 */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/core.h"

/* Gossip usually brings the last writes within the first pauses. The pause doubles up to the second value. */
#define HANDOVER_PAUSE_MIN (10 * BRUIT_MILLISECOND)
#define HANDOVER_PAUSE_MAX (250 * BRUIT_MILLISECOND)
#define HANDOVER_ASKED_AT_ONCE 4
/* An heir that has neither fetched nor taken any of our writes for so long gives way. */
#define HANDOVER_HEIR_PATIENCE (3 * BRUIT_SECOND)
/* So many fetches count as work before one must show an effect. On a slow link a peer asks so often for one key. */
#define HANDOVER_FETCHES_MAX 4
/* Several of the rounds in which a newcomer looks for a source. A store that is full would never get complete. */
#define HANDOVER_NEWCOMER_TIME BRUIT_SECOND
/* How soon an heir passes on what it has fetched. Values that come by a comparison are not gossiped. */
#define HANDOVER_SPREAD_DELAY (500 * BRUIT_MILLISECOND)

enum handover_mark { HANDOVER_STOPS_TOO = 1, HANDOVER_WAS_HEIR = 2 };

void br_kv_handover_fini(struct br_kv *kv)
{
    struct br_kv_handover *h = &kv->handover;
    br_alloc_free(kv->alloc, h->owed, h->owed_count * sizeof *h->owed);
    br_alloc_free(kv->alloc, h->marks, h->mark_capacity);
    br_kv_stoppers_fini(kv);
}

/* ---- before a stop ---- */

void br_kv_handover_on_write(struct br_kv *kv)
{
    struct br_kv_handover *h = &kv->handover;
    h->has_many_actors = h->unconfirmed > 0 && (h->has_many_actors || h->written.actor != kv->store.actor);
    h->written = (struct br_kv_dot){.actor = kv->store.actor, .counter = kv->store.counter};
    h->unconfirmed++;
}

void br_kv_reserved_owe_removal(struct br_kv *kv)
{
    BR_ASSERT(kv->store.counter > 0);
    kv->handover.removal = (struct br_kv_dot){.actor = kv->store.actor, .counter = kv->store.counter};
}

/* The peers of a minority may all stop before the cut ends, so what they confirm has not spread. */
void br_kv_handover_on_context(struct br_kv *kv, const struct br_kv_context *theirs)
{
    struct br_kv_handover *h = &kv->handover;
    if (br_kv_is_in_minority(kv) || (theirs != NULL && h->has_many_actors))
        return;
    uint64_t held = theirs != NULL ? br_kv_context_base(theirs, h->written.actor) : h->asked_counter;
    uint64_t lacking = held < h->written.counter ? h->written.counter - held : 0;
    if (held > 0 && lacking < h->unconfirmed)
        h->unconfirmed = lacking;
}

static bool has_keys_of_programs(const struct br_kv *kv)
{
    return kv->store.live_keys > kv->store.reserved.live_keys;
}

static bool has_seen_writes(const struct br_kv *kv)
{
    return kv->store.context.actor_count > 0 || kv->store.context.archive.count > 0;
}

/* A delete leaves only a dot. A disk does not say whether that was a key's or a service's, so all its dots count. */
static bool may_hold_writes_of_programs(const struct br_kv *kv)
{
    return has_keys_of_programs(kv) || kv->handover.unsettled_at != 0 || (kv->is_loaded && has_seen_writes(kv));
}

static void unsettle_store(struct br_kv *kv)
{
    kv->handover.unsettled_at = br_time_max(br_kv_now(kv), 1);
}

void br_kv_handover_on_change(struct br_kv *kv, struct bruit_bytes key)
{
    if (!br_kv_is_reserved(key))
        unsettle_store(kv);
}

void br_kv_handover_on_newcomer(struct br_kv *kv)
{
    if (may_hold_writes_of_programs(kv))
        unsettle_store(kv);
}

void br_kv_handover_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    if (changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_LEFT))
        br_kv_forget_stopper(kv, node);
    if (changes & BRUIT_CHANGE_JOINED)
        br_kv_handover_on_newcomer(kv);
}

void br_kv_handover_on_question(struct br_kv *kv, bruit_node peer, uint64_t context)
{
    bool has_all = context == br_kv_context_digest(&kv->store.context);
    struct br_kv_stopper *stopper = has_all ? br_kv_note_stopper(kv, peer) : NULL;
    if (stopper != NULL)
        stopper->had_all_at = br_kv_now(kv);
    if (has_all && !br_kv_is_in_minority(kv))
        kv->handover.unconfirmed = 0;
    if (!kv->is_leaving)
        br_kv_sync_soon(kv, 0, HANDOVER_SPREAD_DELAY);
}

/* ---- what we owe ---- */

/* A disk does not say which of its writes another member has. */
static bool may_disk_be_unspread(const struct br_kv *kv)
{
    return kv->is_loaded && kv->sync.equal_at == 0 && may_hold_writes_of_programs(kv);
}

void br_kv_on_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_kv *kv = self;
    struct br_kv_handover *h = &kv->handover;
    const struct br_kv_context *context = &kv->store.context;
    bool tries_seeds = kv->catchup.is_expected && !kv->catchup.is_done && !kv->has_joined;
    if (tries_seeds || kv->catchup.has_heard_doubt) /* we may have inherited what that peer owed its seeds */
        br_host_note_unreached(kv->host, 0);
    kv->is_leaving = h->is_on = true;
    h->began_at = br_kv_now(kv);
    h->is_restart = kind == BRUIT_STOP_RESTART;
    if (!h->is_restart && may_disk_be_unspread(kv)) /* after a leave, nobody reads it again */
        unsettle_store(kv);
    h->owes_archive = context->archive.count > 0;
    h->is_done = !has_seen_writes(kv);
    h->missing = h->missing_anywhere = UINT64_MAX;
    h->first_id = h->next_id = kv->sync.id ^ UINT32_C(0x80000000); /* far from those of comparisons */
    h->pause = HANDOVER_PAUSE_MIN;
    h->owed = context->actor_count == 0 ? NULL : br_alloc_array(kv->alloc, context->actor_count, sizeof *h->owed);
    h->owed_count = h->owed == NULL ? 0 : context->actor_count;
    for (uint32_t i = 0; i < h->owed_count; i++) {
        const struct br_kv_actor *actor = &context->actors[context->order[i]];
        h->owed[i] = (struct br_kv_dot){.actor = actor->id, .counter = br_kv_actor_last(actor)};
    }
}

/* The dots of an actor (or NULL) as ascending runs, of which its base is the first. That one may be empty. */
static bool get_dots(const struct br_kv_actor *actor, uint32_t index, struct br_kv_run *out)
{
    if (actor == NULL || index > actor->runs.count)
        return false;
    *out = index == 0 ? (struct br_kv_run){1, actor->base} : *br_kv_runs_at(&actor->runs, index - 1);
    return true;
}

static uint64_t count_shared_dots(struct br_kv_run a, struct br_kv_run b)
{
    uint64_t from = a.from > b.from ? a.from : b.from, to = a.to < b.to ? a.to : b.to;
    return from <= to ? to - from + 1 : 0;
}

/* How many dots up to `last` are in `ours` and not in `theirs`, which may be NULL. */
static uint64_t count_lacking_dots(const struct br_kv_actor *ours, const struct br_kv_actor *theirs,
                                   uint64_t last)
{
    struct br_kv_run run, other;
    uint64_t count = 0;
    for (uint32_t i = 0, next = 0; get_dots(ours, i, &run) && run.from <= last; i++) {
        run.to = run.to < last ? run.to : last;
        count += count_shared_dots(run, run);
        for (; get_dots(theirs, next, &other); next++) {
            count -= count_shared_dots(run, other);
            if (other.to > run.to) /* it may reach into our next run */
                break;
        }
    }
    return count;
}

static const struct br_kv_actor *find_actor_of_context(const struct br_kv_context *context, uint64_t id)
{
    uint32_t slot = br_kv_context_find(context, id);
    return slot == BR_KV_ACTOR_NONE ? NULL : &context->actors[slot];
}

/* What a peer has shown of its store. */
struct peer_context {
    struct br_kv_digest digest;
    struct br_kv_context listed;
    bool is_incomplete;
    bool lacks_removal;
    bool has_archive; /* releases before 0.3 forget an actor without values instead */
    uint64_t archive; /* the sum; 0: it is empty */
};

/* We see only the sum of the peer's archive. So we know what it has there only if that is our sum. */
static bool shares_archive(const struct br_kv *kv, const struct peer_context *theirs)
{
    return theirs->archive == kv->store.context.archive.sum;
}

/* The peer does not list the actor. It has archived it, or it has never heard of it and lacks its deletes. */
static bool has_archived(const struct br_kv *kv, const struct peer_context *theirs,
                         const struct br_kv_actor *ours)
{
    if (theirs->has_archive)
        return shares_archive(kv, theirs) && (ours == NULL || ours->is_archived);
    return ours == NULL || (ours->sibling_count == 0 && ours->id != kv->store.actor);
}

static uint64_t count_unseen_of(const struct br_kv *kv, const struct peer_context *theirs, struct br_kv_dot last)
{
    const struct br_kv_context *context = &kv->store.context;
    const struct br_kv_actor *ours = find_actor_of_context(context, last.actor),
                             *other = find_actor_of_context(&theirs->listed, last.actor);
    struct br_kv_actor archived = {.base = br_kv_context_base(context, last.actor)};
    if (last.actor == BR_KV_ATTRIBUTE_ACTOR || (other == NULL && has_archived(kv, theirs, ours)))
        return 0;
    return count_lacking_dots(ours != NULL ? ours : &archived, other, last.counter);
}

static uint64_t count_unseen(const struct br_kv *kv, const struct peer_context *theirs)
{
    const struct br_kv_handover *h = &kv->handover;
    uint64_t missing = h->owed == NULL ? count_unseen_of(kv, theirs, h->written) : 0; /* without memory */
    for (uint32_t i = 0; i < h->owed_count; i++)
        missing += count_unseen_of(kv, theirs, h->owed[i]);
    return missing > 0 ? missing : h->owes_archive && theirs->has_archive && !shares_archive(kv, theirs);
}

/* ---- asking ---- */

static bool has_handover_mark(const struct br_kv_handover *h, bruit_node node, enum handover_mark mark)
{
    return node < h->mark_capacity && (h->marks[node] & mark) != 0;
}

/* Each new mark is a step of the search, and counts as progress. Returns false without memory. */
static bool set_handover_mark(struct br_kv *kv, bruit_node node, enum handover_mark mark)
{
    struct br_kv_handover *h = &kv->handover;
    uint8_t *marks = br_array_reserve(kv->alloc, h->marks, &h->mark_capacity, node + 1, 1);
    if (marks == NULL)
        return false;
    h->marks = marks;
    h->progress += (marks[node] & mark) == 0;
    marks[node] |= (uint8_t)mark;
    return true;
}

static bool may_inherit(void *self, bruit_node node)
{
    const struct br_kv *kv = self;
    return bruit_host_is_staying(kv->host, node) && !has_handover_mark(&kv->handover, node, HANDOVER_STOPS_TOO) &&
           !(kv->handover.is_in_memory && br_kv_lacks_disk(kv, node));
}

static void send_digest(struct br_kv *kv, bruit_node to, uint32_t id, uint8_t flags, bool wants_names)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + BR_KV_DIGEST_MAX];
    struct br_writer w;
    struct br_kv_digest ours = br_kv_own_digest(kv, 0);
    /* Our list of actors may change before the answer comes, which could then not be read without their names. */
    ours.actors ^= wants_names;
    br_writer_init(&w, bytes, sizeof bytes);
    br_kv_begin_session(kv, &w, BR_KV_DIGEST, id, flags);
    br_kv_write_digest(&w, &ours);
    br_kv_write_trailer(kv, &w);
    BR_ASSERT(!w.failed);
    (void)br_kv_send(kv, to, br_writer_bytes(&w)); /* lost: the next round repeats it */
}

static void ask_for_context(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_handover *h = &kv->handover;
    h->next_id += h->next_id == 0;
    send_digest(kv, peer, h->next_id++, BR_KV_STOPPING | br_kv_upgrade_flags(kv), true);
}

static bool is_heir_at_work(const struct br_kv *kv)
{
    const struct br_kv_handover *h = &kv->handover;
    return h->heir != 0 && br_time_since(h->heir_moved_at, br_kv_now(kv)) < HANDOVER_HEIR_PATIENCE;
}

static void ask_round(struct br_kv *kv)
{
    struct br_kv_handover *h = &kv->handover;
    bruit_node peers[HANDOVER_ASKED_AT_ONCE];
    if (h->heir != 0)
        ask_for_context(kv, h->heir);
    size_t count =
        bruit_host_pick(kv->host, peers, is_heir_at_work(kv) ? 1 : HANDOVER_ASKED_AT_ONCE, may_inherit);
    for (size_t i = 0; i < count; i++)
        if (peers[i] != h->heir)
            ask_for_context(kv, peers[i]);
    h->ask_at = br_time_add(br_kv_now(kv), h->pause);
    h->pause = br_time_min(2 * h->pause, HANDOVER_PAUSE_MAX);
}

/* Only the answer of a peer tells how many writes of others it lacks. Without one, they count as one. */
static uint64_t count_unconfirmed(const struct br_kv_handover *h, bruit_time spread_until)
{
    if (h->missing != UINT64_MAX)
        return h->missing;
    return h->unconfirmed > 0 ? h->unconfirmed : h->unsettled_at > spread_until || h->removal.counter > 0;
}

/* Do members return that we cannot hand over to, and none with a disk? Then our leave ends keys of any age. */
static bool do_keys_leave_with_us(const struct br_kv *kv, const struct bruit_handover *out)
{
    const struct br_kv_handover *h = &kv->handover;
    return !h->is_restart && out->away_since < h->began_at && has_keys_of_programs(kv) && !br_kv_is_disk_away(h);
}

static bool does_member_without_store_stay(const struct br_kv *kv)
{
    for (bruit_node node = 0; (node = bruit_member_next(bruit_host_engine(kv->host), node)) != 0;)
        if (bruit_host_is_staying(kv->host, node) && !bruit_host_is_peer(kv->host, node))
            return true;
    return false;
}

/* No peer stays. Our disk is as good as theirs, but after a leave it is lost to a cluster that goes on or returns. */
static uint64_t count_without_heirs(const struct br_kv *kv, bool has_disk, const struct bruit_handover *out)
{
    const struct br_kv_handover *h = &kv->handover;
    if (has_disk && (h->is_restart || (out->away_since == BRUIT_NEVER && !does_member_without_store_stay(kv))))
        return 0;
    uint64_t missing = h->missing_anywhere != UINT64_MAX ? h->missing_anywhere : h->unconfirmed;
    return missing > 0 ? missing : br_kv_may_absentees_lack_writes(h, out);
}

/*
 * We cannot tell which writes a failed disk still has, so they count as one. A peer that stops too does not help, even
 * if it has them all: it may have no disk, or one that is just as full, and rely on us.
 */
static void count_failed_disk(struct br_kv *kv, struct bruit_handover *out)
{
    BR_ASSERT(br_kv_disk_is_failed(&kv->disk));
    kv->handover.disk_test = 0; /* a disk that seems to be back may fail again at its first real write */
    out->what = kv->handover.is_in_memory
                    ? "writes, which others hold only in memory, while this member's disk has failed or was removed"
                    : "writes, which are not on this member's disk either, because that has failed or was removed";
    br_host_note_disk_failed(kv->host);
    if (out->count == 0)
        out->count = may_hold_writes_of_programs(kv);
}

static void seek_heir_with_disk(struct br_kv_handover *h)
{
    BR_ASSERT(h->is_in_memory);
    h->is_done = false;
    h->heir = 0;
    h->missing = UINT64_MAX;
    h->ask_at = 0;
}

/* Only a warning, because a report would fail each restart of a member whose cluster is not up yet. */
static void warn_of_unspread_disk(struct br_kv *kv)
{
    if (kv->handover.has_warned || !may_disk_be_unspread(kv))
        return;
    kv->handover.has_warned = true;
    bruit_host_trace(kv->host, BRUIT_TRACE_WARN,
                     "This member has not compared its keys with another since its start. Its disk may have writes "
                     "that no other member has: keep that disk");
}

void br_kv_hand_over(void *self, struct bruit_handover *out)
{
    struct br_kv *kv = self;
    struct br_kv_handover *h = &kv->handover;
    bool has_disk = kv->disk.state == BR_KV_DISK_WORKING;
    bruit_node peer = 0;
    out->what = has_disk ? "writes, which this member's disk keeps for its next start" : "writes";
    out->is_waiting = kv->requests.count > 0; /* their writers wait for an answer */
    out->progress = h->progress;
    if (h->is_restart && has_disk && kv->lives.has_unmarked) { /* the next process would keep those values */
        out->is_waiting = true;
        out->progress += kv->disk.stored;
    }
    if (h->is_done && !h->is_in_memory)
        return;
    if (has_disk && h->disk_test == 0 && may_hold_writes_of_programs(kv)) /* the report may rely on the disk */
        h->disk_test = br_kv_disk_test(&kv->disk);
    out->is_waiting |= has_disk && kv->disk.stored < h->disk_test;
    if (h->is_done && !br_kv_disk_is_failed(&kv->disk))
        return;
    if (h->is_done)
        seek_heir_with_disk(h);
    while ((peer = br_kv_next_peer(kv, peer)) != 0 && !may_inherit(kv, peer))
        continue;
    if (peer != 0 && br_kv_now(kv) >= h->ask_at)
        ask_round(kv);
    out->is_waiting |= peer != 0 || br_host_call_claimant(kv->host);
    if (peer == 0)
        br_kv_review_stoppers(kv);
    if (peer != 0 || out->has_unreached || br_host_awaits_members(kv->host))
        out->count = count_unconfirmed(h, out->spread_until);
    else
        out->count = count_without_heirs(kv, has_disk, out);
    if (peer == 0 && out->count == 0)
        out->count = do_keys_leave_with_us(kv, out);
    if (br_kv_disk_is_failed(&kv->disk))
        count_failed_disk(kv, out);
    if (peer == 0 && out->has_unreached && out->count == 0)
        warn_of_unspread_disk(kv);
}

/* ---- answers ---- */

/* Returns false if the answer does not show the peer's context. `theirs->listed` is valid only in here. */
static bool read_missing(struct br_kv *kv, enum br_kv_kind kind, bruit_node from, struct br_reader *r,
                         struct peer_context *theirs, uint64_t *missing)
{
    const struct br_kv_store *s = &kv->store;
    br_kv_read_digest(r, &theirs->digest);
    *missing = 0;
    if (kind == BR_KV_DIGEST) {
        struct br_kv_trailer trailer = br_kv_read_trailer(kv, from, r);
        theirs->archive = trailer.archive;
        return !r->failed && theirs->digest.context == br_kv_context_digest(&s->context) &&
               (!trailer.has_archive || shares_archive(kv, theirs));
    }
    theirs->has_archive = br_kv_read_archive_of_head(r, &theirs->archive);
    br_kv_context_init(&theirs->listed, kv->alloc, s->limits.actors_max, s->limits.runs_max,
                       bruit_host_random(kv->host));
    bool is_read = !r->failed && br_kv_context_decode(&theirs->listed, br_reader_rest(r), NULL) == 0;
    if (is_read)
        *missing = count_unseen(kv, theirs);
    if (is_read && kv->handover.removal.counter > 0)
        theirs->lacks_removal = count_unseen_of(kv, theirs, kv->handover.removal) > 0;
    br_kv_context_fini(&theirs->listed);
    return is_read;
}

static void pass_over_peer(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_handover *h = &kv->handover;
    if (!set_handover_mark(kv, peer, HANDOVER_STOPS_TOO)) /* we ask it again */
        return;
    h->ask_at = 0;
    if (h->heir == peer) {
        h->heir = 0;
        h->missing = UINT64_MAX;
    }
}

static void follow_heir(struct br_kv *kv, const struct peer_context *theirs, uint64_t missing)
{
    struct br_kv_handover *h = &kv->handover;
    BR_ASSERT(h->heir != 0);
    bool is_compared = kv->sync.state != BR_KV_SYNC_IDLE && kv->sync.node == h->heir;
    if (theirs->archive != 0 && !shares_archive(kv, theirs) && !is_compared)
        br_kv_sync_with(kv, h->heir);
    /*
     * An heir may be busy with other members that stop. Then its context changes, and the stop goes on for our turn.
     * One that has fetched in vain has had its turn.
     */
    h->progress += theirs->digest.context != h->heir_context && h->heir_fetches < HANDOVER_FETCHES_MAX;
    h->heir_context = theirs->digest.context;
    /* Our deletes reach its context only at the end of a comparison. Until then they show as fewer keys. */
    if (missing >= h->heir_missing && theirs->digest.key_count >= h->heir_keys)
        return;
    h->heir_missing = missing < h->heir_missing ? missing : h->heir_missing;
    h->heir_keys = theirs->digest.key_count;
    h->heir_fetches = 0;
    h->heir_moved_at = br_kv_now(kv);
}

/*
 * While no heir is at work, former ones get their turns too, because they may only have been slow. Members mostly share
 * their limits. So after an heir that has fetched in vain, an incomplete store gets its turn, but no more time.
 */
static void let_fetch(struct br_kv *kv, bruit_node peer, const struct peer_context *theirs, uint64_t missing)
{
    struct br_kv_handover *h = &kv->handover;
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
    send_digest(kv, peer, 0, BR_KV_TURN, false);
}

static bool is_only_disk_ours(const struct br_kv *kv, bruit_node peer)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    return bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_DISK) && br_kv_lacks_disk(kv, peer);
}

/* A newcomer that has all our writes knows that only by a comparison of its own, and we may be its last source. */
static bool awaits_newcomer(struct br_kv *kv, const struct peer_context *theirs)
{
    struct br_kv_handover *h = &kv->handover;
    if (!theirs->is_incomplete || br_kv_catchup_flags(kv) & BR_KV_UNSYNCED)
        return false;
    if (h->newcomer_until == 0)
        h->newcomer_until = br_time_add(br_kv_now(kv), HANDOVER_NEWCOMER_TIME);
    return br_kv_now(kv) < h->newcomer_until;
}

bool br_kv_handover_take_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session,
                                bruit_node from, struct br_reader *r)
{
    struct br_kv_handover *h = &kv->handover;
    struct peer_context theirs = {.is_incomplete = session->flags & BR_KV_UNSYNCED};
    uint64_t missing;
    if (!h->is_on || (kind != BR_KV_DIGEST && kind != BR_KV_CONTEXT) ||
        (uint32_t)session->id - h->first_id >= h->next_id - h->first_id)
        return false;
    if (h->is_done)
        return true;
    bool stays = session->flags & BR_KV_LAST && may_inherit(kv, from);
    if (!stays)
        pass_over_peer(kv, from);
    if (!read_missing(kv, kind, from, r, &theirs, &missing))
        return true;
    h->missing_anywhere = missing < h->missing_anywhere ? missing : h->missing_anywhere;
    if (!stays)
        return true;
    missing = missing > 0 ? missing : theirs.lacks_removal;
    h->progress += missing < h->missing;
    h->missing = missing < h->missing ? missing : h->missing;
    h->is_done = missing == 0 && !awaits_newcomer(kv, &theirs);
    if (h->is_done)
        h->is_in_memory = may_hold_writes_of_programs(kv) && is_only_disk_ours(kv, from);
    else
        let_fetch(kv, from, &theirs, missing);
    return true;
}

bool br_kv_handover_lets_fetch(struct br_kv *kv, bruit_node peer)
{
    struct br_kv_handover *h = &kv->handover;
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
