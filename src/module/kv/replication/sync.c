/*
 * The asking side of a comparison: what to ask next, and the end. schedule.c decides when it begins, questions.c asks,
 * sync_reply.c handles the answers, and serve.c is the answering side.
 *
 *     state            event                                      next state
 *     IDLE             the planned time has come                  DIGEST
 *     DIGEST           the digests are equal                      IDLE
 *     DIGEST           the peer sends its context                 WALK
 *     WALK             nothing is left, and no question is open   IDLE
 *     any              no answer, a wrong one, or the time limit  IDLE
 *
 * The walk covers the archive first, and then the paths and keys that differ. Several questions may be open, each about
 * other paths or keys, so the order of their answers does not matter. The walk pauses while the budget is used up, our
 * disk is behind, values of the peer are still arriving, or a newcomer looks for a source in its own zone.
 *
 * Why merging the contexts is correct: the peer sends its context at the beginning. Later, each of its keys is found
 * equal to ours or is merged. So everything in its context has been merged or replaced here. If something was missing
 * (a limit of ours, a write that is not durable at the peer, a lost message), the received data is kept, but the
 * contexts are not merged, and the next comparison continues. The same applies if the peer crashes in between: it has
 * lost the writes that were not on its disk, but its earlier context may contain them. So each answer identifies the
 * life of the peer.
 *
 * Data that the peer lacks is sent to it. At the end it is told that it is its turn. It then finds equal roots and
 * also merges the contexts.
 *
 * Cost: some 80 bytes on each level of a path that differs, and some 60 for each key plus its contents.
 * docs/concepts/keys.md has figures.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "module/kv/core.h"

/*
 * The time limit of a comparison, so that a peer with endless differences cannot keep us from the others. Merged keys
 * stay, and the next comparison continues.
 */
#define LONGEST (300 * BRUIT_SECOND)
/* If a new peer lacks more keys than this, we ask it to compare with us instead. */
#define NEWCOMER_KEYS 1024
/* On a long line we list so many keys ahead, or the mirrors would be idle while the next list is on its way. */
#define LISTED_AHEAD 8192
/* Between two comparisons that each fetch a part of a large archive. */
#define ARCHIVE_PAUSE (200 * BRUIT_MILLISECOND)

enum sync_ending {
    SYNC_FAILED,
    SYNC_WALKED, /* we have asked for all that differs, but have not got all of it */
    SYNC_COMPLETE,
};

static void finish_sync(struct br_kv *kv, enum sync_ending ending, const char *outcome);
static void continue_sync(struct br_kv *kv);
static bool yield_to_newcomer(struct br_kv *kv, uint8_t flags);

static bool has_context(const struct br_kv_sync *sync)
{
    return sync->state == BR_KV_SYNC_WALK;
}

void br_kv_sync_init(struct br_kv *kv)
{
    kv->sync.at = BRUIT_NEVER;
    kv->sync.id = (uint32_t)bruit_host_random(kv->host);
    kv->sync.result = BRUIT_KV_BEHIND;
}

/* ------------------------------------------------------------------ the beginning */

static void start_sync(struct br_kv *kv, bruit_node named)
{
    BR_ASSERT(kv->sync.state == BR_KV_SYNC_IDLE);
    BR_ASSERT(kv->sync.questions == NULL);
    struct br_kv_sync *sync = &kv->sync;
    br_kv_sync_choose_peer(kv, named);
    if (sync->node == 0)
        return; /* we plan a comparison again when a peer joins */
    br_kv_start(kv);
    sync->is_incomplete = false;
    sync->is_in_archive = sync->lacks_archive = false;
    sync->was_ignored = sync->has_brought_keys = false;
    sync->peer_flags = 0;
    sync->pushed = 0;
    sync->refused = 0;
    memset(sync->news, 0, sizeof sync->news);
    sync->salt = bruit_host_random(kv->host);
    sync->began_at = br_kv_now(kv);
    sync->end_at = br_time_add(br_kv_now(kv), LONGEST);
    sync->ours = br_kv_own_digest(kv, sync->salt);
    kv->handover.asked_counter = kv->store.counter;
    sync->our_archive = kv->store.context.archive.sum;
    sync->state = BR_KV_SYNC_DIGEST;
    sync->resume_at = BRUIT_NEVER;
    if (!br_kv_ask_digest(kv))
        finish_sync(kv, SYNC_FAILED, "no memory");
}

void br_kv_sync_with(struct br_kv *kv, bruit_node node)
{
    BR_ASSERT(node != 0);
    bool was_ignored = br_kv_sync_is_unanswered(kv);
    br_kv_sync_release(kv);
    kv->sync.next = node;
    kv->sync.next_is_turn = false;
    start_sync(kv, node);
    kv->sync.was_ignored = was_ignored;
}

bool br_kv_sync_is_unanswered(const struct br_kv *kv)
{
    return kv->sync.state == BR_KV_SYNC_DIGEST && kv->sync.questions != NULL && kv->sync.questions->attempts > 1;
}

/* ------------------------------------------------------------------ answers: the digest */

/* Goes on to the keys. If the archives were compared first, we ask for the tree even if the roots were equal: the
 * peer's root is older than the ranges that it has sent since. */
static void begin_keys(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    bool is_root_old = sync->is_in_archive;
    sync->lacks_archive |= sync->path_count > 0;
    sync->is_in_archive = false;
    sync->path_count = 0;
    if (br_kv_fork_on_context(kv, &sync->theirs) != 0) {
        finish_sync(kv, SYNC_FAILED, "no memory");
        return;
    }
    if (!br_kv_upgrade_check(kv, sync->peer_flags, &sync->theirs)) {
        finish_sync(kv, SYNC_FAILED, "the check of our old disk must wait");
        return;
    }
    if (is_root_old || br_kv_store_root(&kv->store) != sync->digest.root)
        br_kv_sync_queue_path(kv, (struct br_kv_path){0});
    continue_sync(kv);
}

static void on_context(struct br_kv *kv, uint8_t flags, struct br_reader *r)
{
    BR_ASSERT(kv->sync.state == BR_KV_SYNC_DIGEST);
    struct br_kv_sync *sync = &kv->sync;
    struct br_kv_store *s = &kv->store;
    br_kv_read_digest(r, &sync->digest);
    br_kv_read_context_head(kv, r);
    uint64_t actors = br_kv_context_actors_digest(&s->context);
    sync->differed_at = br_kv_now(kv);
    br_kv_context_init(&sync->theirs, kv->alloc, s->limits.actors_max, s->limits.runs_max, bruit_host_random(kv->host));
    sync->state = BR_KV_SYNC_WALK;
    const struct br_kv_context *names = actors == sync->digest.actors ? &s->context : NULL;
    int status = r->failed ? BRUIT_EFORMAT : br_kv_context_decode(&sync->theirs, br_reader_rest(r), names);
    if (status != 0) {
        if (status == BRUIT_EFORMAT && actors == sync->ours.actors)
            bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
        if (status == BRUIT_EFULL && sync->digest.key_count <= s->limits.keys_max)
            br_kv_health_refused(kv, BRUIT_KV_LIMIT_WRITERS, NULL, 0);
        finish_sync(kv, SYNC_FAILED, "peer's context cannot be read");
        return;
    }
    br_kv_flush_on_context(kv, &sync->theirs);
    if (yield_to_newcomer(kv, flags))
        return;
    if (br_kv_sync_defer_meeting(kv)) {
        br_kv_sync_release(kv);
        br_kv_sync_plan_next(kv);
        return;
    }
    sync->peer_flags = flags;
    br_kv_sync_find_news(kv);
    if (sync->their_archive == 0 || sync->their_archive == s->context.archive.sum) {
        begin_keys(kv);
        return;
    }
    sync->is_in_archive = true;
    sync->archive_at = br_kv_now(kv);
    br_kv_sync_queue_path(kv, (struct br_kv_path){0});
    continue_sync(kv);
}

static void on_digest(struct br_kv *kv, uint8_t flags, struct br_reader *r)
{
    struct br_kv_digest theirs;
    br_kv_read_digest(r, &theirs);
    struct br_kv_trailer trailer = br_kv_read_trailer(kv, kv->sync.node, r);
    if (r->failed) {
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
        finish_sync(kv, SYNC_FAILED, "an answer that cannot be read");
        return;
    }
    kv->sync.peer_flags = flags;
    kv->sync.is_in_use |= theirs.context != 0 || trailer.archive != 0;
    bool is_equal = kv->sync.ours.root == theirs.root && kv->sync.ours.context == theirs.context &&
                    trailer.archive == kv->sync.our_archive;
    if (!is_equal)
        br_kv_catchup_on_hidden(kv);
    else /* the peer has all our actors, so the check drops nothing */
        (void)br_kv_upgrade_check(kv, flags, &kv->store.context);
    if (is_equal)
        br_kv_flush_on_context(kv, NULL);
    finish_sync(kv, is_equal ? SYNC_COMPLETE : SYNC_FAILED, is_equal ? "equal" : "the peer's state is outdated");
}

static void on_archive(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question)
{
    if (!br_kv_archive_read_answer(kv, r, question))
        finish_sync(kv, SYNC_FAILED, "an answer that cannot be read");
    else if (kv->sync.path_count == 0 || br_kv_archive_is_late(kv))
        begin_keys(kv);
    else
        continue_sync(kv);
}

/* ------------------------------------------------------------------ answers: paths and keys */

static void on_paths(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question)
{
    if (!br_kv_sync_read_paths(kv, r, question)) {
        finish_sync(kv, SYNC_FAILED, "an answer that cannot be read");
        return;
    }
    kv->sync.is_incomplete |= question->count > 0; /* the peer has left some paths out */
    continue_sync(kv);
}

/* Unanswered keys are asked for again, unless the peer says that they are not available. */
static void settle_wanted(struct br_kv *kv, struct br_kv_question *question, bool is_last)
{
    while (is_last && question->count > 0) {
        kv->sync.is_incomplete = true;
        br_kv_catchup_on_withheld(kv, question->items[--question->count].key.hash);
    }
    br_kv_question_return_keys(kv, question);
}

static void on_keys(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question, bool is_last)
{
    uint64_t merged = kv->merged;
    kv->sync.fetched_bytes += br_reader_left(r);
    if (!br_kv_sync_read_keys(kv, r, question, false)) {
        finish_sync(kv, SYNC_FAILED, "an answer that cannot be read");
        return;
    }
    if (kv->merged != merged) {
        kv->sync.has_brought_keys = true;
        br_kv_catchup_on_progress(kv);
    }
    kv->sync.fetched_keys += question->capacity - question->count;
    settle_wanted(kv, question, is_last);
    continue_sync(kv);
}

static void on_mirror_answer(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question,
                             enum br_kv_kind kind)
{
    if (kind == BR_KV_KEYS)
        br_kv_mirrors_on_keys(kv, r, question);
    else
        br_kv_questions_dismiss(kv, question->supplier);
    br_kv_question_return_keys(kv, question);
    continue_sync(kv);
}

/* ------------------------------------------------------------------ going on */

void br_kv_sync_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session, bruit_node from,
                       struct br_reader *r)
{
    struct br_kv_sync *sync = &kv->sync;
    uint32_t life = session->flags & BR_KV_ANSWER ? br_read_u32(r) : 0;
    /* Only BR_KV_KEYS can be a push. In a pong, BR_KV_PUSH and BR_KV_STALE mean BR_KV_HELD_BACK and
     * BR_KV_IN_DOUBT. */
    if (kind == BR_KV_KEYS && (session->flags & BR_KV_PUSH) && br_kv_upgrade_ignores_push(kv, session->flags))
        return;
    if (kind == BR_KV_KEYS && ((session->flags & BR_KV_PUSH) || session->id == 0)) {
        (void)br_kv_sync_read_keys(kv, r, NULL, session->id == 0 && !(session->flags & BR_KV_PUSH));
        return;
    }
    if (br_kv_flush_take_answer(kv, kind, session, from, r))
        return;
    if (kind == BR_KV_LEAVES && session->id == 0) {
        br_kv_on_pong(kv, from, session->flags, r);
        return;
    }
    size_t size = br_reader_left(r);
    struct br_kv_question *question = br_kv_question_take(kv, from, session->id, size);
    if (question == NULL)
        return; /* we no longer wait for this answer */
    if (sync->state == BR_KV_SYNC_DIGEST)
        sync->life = life;
    if (from != sync->node)
        on_mirror_answer(kv, r, question, kind);
    else if (sync->life != life)
        finish_sync(kv, SYNC_FAILED, "peer restarted");
    else if (question->kind == BR_KV_DIGEST && kind == BR_KV_DIGEST)
        on_digest(kv, session->flags, r);
    else if (question->kind == BR_KV_DIGEST && kind == BR_KV_CONTEXT)
        on_context(kv, session->flags, r);
    else if (question->kind == BR_KV_ARCHIVE && kind == BR_KV_ARCHIVE)
        on_archive(kv, r, question);
    else if (question->kind == BR_KV_BRANCHES && kind == BR_KV_LEAVES)
        on_paths(kv, r, question);
    else if (question->kind == BR_KV_WANT && kind == BR_KV_KEYS)
        on_keys(kv, r, question, (session->flags & BR_KV_LAST) != 0);
    else
        finish_sync(kv, SYNC_FAILED, "an answer to something else");
    br_kv_question_free(kv, question);
    bool awaits_keys = sync->questions != NULL && sync->questions->kind == BR_KV_WANT;
    if (awaits_keys || sync->path_count + sync->wanted_count > 0)
        br_kv_expect_large(kv, from, size);
}

/* On a long line each pause for the disk costs a round trip more. So a store that does not serve yet may fill half
 * of the disk's queue, the answers under way included. A small key takes twice its bytes there. */
static bool is_disk_behind(const struct br_kv *kv)
{
    size_t bytes = kv->disk.bytes;
    for (uint32_t i = 0; i <= kv->sync.mirror_count; i++)
        bytes += 2 * kv->sync.suppliers[i].expected;
    return br_kv_disk_is_busy(&kv->disk) &&
           (!br_kv_is_line_long(kv) || !br_kv_catchup_is_awaited(kv) || bytes > BRUIT_STORE_QUEUE_MAX / 2);
}

static bool has_room_for_answers(struct br_kv *kv)
{
    return br_kv_budget_has(&kv->budget, br_kv_now(kv)) && !is_disk_behind(kv);
}

static bool may_ask_peer(const struct br_kv *kv)
{
    const struct br_kv_sync *sync = &kv->sync;
    return sync->path_count + sync->wanted_count > 0 && br_kv_may_ask(kv, &sync->suppliers[0]);
}

/* We ask for keys before further paths, or our list of wanted keys would grow with the peer's store. */
static bool ask_peer(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    if (sync->is_in_archive)
        return br_kv_ask_archive(kv);
    if (sync->path_count > 0 && sync->wanted_count < (br_kv_is_line_long(kv) ? LISTED_AHEAD : BR_KV_WANTS_MAX))
        return br_kv_ask_branches(kv);
    return br_kv_ask_keys(kv, &sync->suppliers[0], sync->wanted_count);
}

static bool is_walk_held(struct br_kv *kv)
{
    const struct br_kv_sync *sync = &kv->sync;
    if (sync->wanted_count > 0 && sync->suppliers[0].open == 0 && br_kv_holds_question(kv, sync->node, sync->asked_at))
        return true;
    return sync->path_count + sync->wanted_count > 0 && br_kv_lacks_much(kv) && br_kv_catchup_seek_near_source(kv);
}

/* Asks as many questions as the lines, the budget and the disk allow. */
static void continue_sync(struct br_kv *kv)
{
    BR_ASSERT(has_context(&kv->sync));
    struct br_kv_sync *sync = &kv->sync;
    sync->resume_at = br_kv_now(kv);
    if (!has_room_for_answers(kv))
        return;
    sync->resume_at = is_walk_held(kv) ? br_time_add(br_kv_now(kv), BR_KV_HOLD) : BRUIT_NEVER;
    if (sync->resume_at != BRUIT_NEVER)
        return;
    br_kv_mirrors_choose(kv);
    uint32_t share = sync->wanted_count / (sync->mirror_count + 1);
    while (has_room_for_answers(kv) && (br_kv_mirrors_ask(kv, share) || may_ask_peer(kv)))
        if (may_ask_peer(kv) && !ask_peer(kv)) {
            finish_sync(kv, SYNC_FAILED, "no memory");
            return;
        }
    if (sync->questions == NULL)
        finish_sync(kv, sync->is_incomplete ? SYNC_WALKED : SYNC_COMPLETE,
                    sync->is_incomplete ? "incomplete" : "repaired");
}

/* ------------------------------------------------------------------ the end */

void br_kv_sync_release(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    br_kv_questions_release(kv);
    if (has_context(sync))
        br_kv_context_fini(&sync->theirs);
    (void)bruit_host_resize(kv->host, sync->paths, sync->path_capacity * sizeof *sync->paths, 0);
    (void)bruit_host_resize(kv->host, sync->wanted, sync->wanted_capacity * sizeof *sync->wanted, 0);
    (void)bruit_host_resize(kv->host, sync->push, sync->push_capacity, 0);
    sync->paths = NULL;
    sync->wanted = NULL;
    sync->push = NULL;
    sync->path_count = sync->path_capacity = sync->wanted_count = sync->wanted_capacity = 0;
    sync->push_size = sync->push_capacity = 0;
    sync->state = BR_KV_SYNC_IDLE;
}

/* Asks the peer to compare with us, if it lacks keys or a part of our context. */
static void give_turn(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    struct br_kv_digest ours = br_kv_own_digest(kv, sync->salt);
    if (ours.root == sync->digest.root && ours.context == sync->digest.context &&
        sync->their_archive == kv->store.context.archive.sum)
        return;
    br_kv_send_digest(kv, sync->node, 0, BR_KV_TURN, ours);
}

/*
 * Several members compare with a newcomer at once. Each would walk its whole tree only to learn that the newcomer lacks
 * it. So we just ask the newcomer to compare with us; but again only if it has gained keys since, because it may be
 * unable to catch up.
 */
static bool yield_to_newcomer(struct br_kv *kv, uint8_t flags)
{
    struct br_kv_sync *sync = &kv->sync;
    bool is_stuck = sync->yielded_to == sync->node && sync->digest.key_count < sync->yielded_keys + NEWCOMER_KEYS;
    if (!(flags & BR_KV_NEW) || br_kv_catchup_is_active(kv) || sync->cause == BR_KV_SYNC_TURN || is_stuck ||
        sync->digest.key_count + NEWCOMER_KEYS > sync->ours.key_count)
        return false;
    sync->yielded_to = sync->node;
    sync->yielded_keys = sync->digest.key_count;
    give_turn(kv);
    br_kv_sync_end_meeting(kv); /* in its turn, the newcomer pushes what we lack */
    br_kv_sync_release(kv);
    br_kv_sync_soon(kv, 0, kv->options.sync_interval / 2);
    return true;
}

/* Returns false if our context has no room for the peer's. */
static bool join_contexts(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    BR_ASSERT(!sync->is_incomplete);
    BR_ASSERT(sync->path_count == 0);
    BR_ASSERT(sync->wanted_count == 0);
    BR_ASSERT(sync->questions == NULL);
    uint64_t before = br_kv_context_digest(&kv->store.context);
    int status = br_kv_store_join(&kv->store, &sync->theirs);
    if (status != 0)
        br_kv_health_refused(kv, status == BRUIT_EFULL ? BRUIT_KV_LIMIT_WRITERS : BRUIT_KV_LIMIT_MEMORY, NULL, 0);
    br_kv_actor_renew_if_impersonated(kv);
    if (br_kv_context_digest(&kv->store.context) != before)
        br_kv_disk_save_context(&kv->disk);
    return status == 0;
}

static void note_complete(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    if (!has_context(sync) || join_contexts(kv))
        br_kv_health_synced(kv, sync->node, !(sync->peer_flags & BR_KV_UNSYNCED));
    br_kv_upgrade_on_compared(kv, sync->peer_flags);
    br_kv_context_compared(&kv->store.context);
    sync->fresh_since = sync->began_at;
    sync->equal_at = br_kv_now(kv);
    if (sync->lacks_archive)
        br_kv_sync_soon(kv, sync->node, ARCHIVE_PAUSE);
}

/*
 * A write that waits for the disk of either side makes a comparison incomplete, so beside a busy writer few are
 * complete. The peer's context leaves such writes out, and tells whether we lack any other.
 */
static bool has_all_writes_of_peer(const struct br_kv *kv)
{
    BR_ASSERT(has_context(&kv->sync));
    const struct br_kv_context *ours = &kv->store.context, *theirs = &kv->sync.theirs;
    for (uint32_t i = 0; i < theirs->slot_count; i++) {
        const struct br_kv_actor *actor = &theirs->actors[i];
        if (actor->is_used && br_kv_context_last(theirs, actor->id) > br_kv_context_base(ours, actor->id))
            return false;
    }
    return kv->sync.their_archive == 0 || kv->sync.their_archive == ours->archive.sum;
}

/* A member that lacks an offered write compares with us, and offers it in turn (bursts.c). We cannot gossip what we
 * have fetched: deletes and replaced writes are only dots in the context. */
static void offer_news(struct br_kv *kv)
{
    for (const struct br_kv_dot *dot = kv->sync.news; dot < kv->sync.news + BR_KV_NEWS_MAX; dot++)
        if (!br_kv_context_covers_all(&kv->store.context, *dot)) /* we still lack it: compare again */
            br_kv_sync_gap(kv, 0, *dot);
        else if (dot->actor != 0 && br_kv_is_exposed(kv, *dot))
            br_kv_broadcast_offer(kv, *dot);
}

static void finish_sync(struct br_kv *kv, enum sync_ending ending, const char *outcome)
{
    struct br_kv_sync *sync = &kv->sync;
    bool is_complete = ending == SYNC_COMPLETE, is_walked = ending == SYNC_WALKED;
    if (!is_complete || has_context(sync)) /* equal stores are not worth a log line */
        BR_TRACE(kv->tracer, kv_compared, .name = bruit_member_name(bruit_host_engine(kv->host), sync->node),
                 .outcome = outcome);
    br_kv_push_flush(kv);
    if (is_complete)
        note_complete(kv);
    if (is_walked)
        sync->walked_actors = sync->digest.actors;
    bool has_all = is_complete || (is_walked && has_all_writes_of_peer(kv));
    sync->lacks_nothing = has_all && sync->began_at >= sync->met_at;
    if (has_all) {
        br_kv_sync_end_meeting(kv);
        br_kv_sync_count_uplink(kv);
    }
    offer_news(kv);
    br_kv_actors_archive(kv);
    if (has_context(sync) && sync->cause != BR_KV_SYNC_TURN && !br_kv_copies_fill_line(kv))
        give_turn(kv);
    br_kv_catchup_on_compared(kv, is_complete, is_walked);
    if (is_complete || is_walked) {
        br_kv_ephemeral_on_compared(kv);
        br_kv_health_on_walked(kv);
        br_kv_sync_review_absence(kv);
    }
    sync->count += is_complete;
    sync->is_in_use |= kv->store.context.actor_count > 0 || kv->store.context.archive.count > 0;
    sync->result = is_complete ? BRUIT_KV_EQUAL : BRUIT_KV_BEHIND;
    sync->failures = is_complete ? 0 : sync->failures + 1;
    br_kv_sync_release(kv);
    br_kv_sync_plan_next(kv);
}

/* ------------------------------------------------------------------ time */

bruit_time br_kv_sync_deadline(const struct br_kv *kv)
{
    const struct br_kv_sync *sync = &kv->sync;
    if (sync->state == BR_KV_SYNC_IDLE)
        return sync->at;
    bruit_time ready_at = is_disk_behind(kv) ? BRUIT_NEVER : br_kv_budget_when(&kv->budget);
    return br_time_min(br_time_min(sync->end_at, br_kv_questions_deadline(kv)), br_time_max(ready_at, sync->resume_at));
}

void br_kv_sync_tick(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    bruit_time now = br_kv_now(kv);
    if (sync->state == BR_KV_SYNC_IDLE) {
        if (sync->at <= now)
            start_sync(kv, br_kv_sync_planned_peer(kv));
    } else if (sync->end_at <= now || !bruit_host_is_peer(kv->host, sync->node)) {
        finish_sync(kv, SYNC_FAILED, "timed out, or peer is gone");
    } else if (!br_kv_questions_tick(kv)) {
        finish_sync(kv, SYNC_FAILED, "no answer");
    } else if (sync->resume_at <= now) {
        continue_sync(kv);
    }
}
