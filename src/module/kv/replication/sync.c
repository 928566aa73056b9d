/*
 * The asking side of a comparison: one question after another, and the end. schedule.c decides when it begins,
 * sync_reply.c handles the answers, and serve.c is the answering side.
 *
 *     state            event                                      next state
 *     IDLE             the planned time has come                  DIGEST
 *     DIGEST           the digests are equal                      IDLE
 *     DIGEST           the peer sends its context                 READY
 *     READY            the archives differ                        ARCHIVE
 *     READY            paths differ                               BRANCHES
 *     READY            keys differ                                WANT
 *     READY            nothing is left                            IDLE
 *     any question     the answer is handled                      READY
 *     any              no answer, a wrong one, or the time limit  IDLE
 *
 * READY lasts while the budget is used up, our disk is behind, values of the peer are still arriving, or only mirrors
 * have work left (parallel_fetch.c). The peer has one open question at a time, each with a new number. Answers to older
 * questions are ignored, and a question without an answer is repeated a few times.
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

/* The first repetition; each later one waits twice as long. Long enough for an answer that waits for a budget. */
#define REPEAT (2 * BRUIT_SECOND)
#define ATTEMPTS 4
/*
 * The time limit of a comparison, so that a peer with endless differences cannot keep us from the others. Merged keys
 * stay, and the next comparison continues.
 */
#define LONGEST (300 * BRUIT_SECOND)
/* If a new peer lacks more keys than this, we ask it to compare with us instead. */
#define NEWCOMER_KEYS 1024
#define BULK_WANTS_MAX 1536
/* Between two comparisons that each fetch a part of a large archive. */
#define ARCHIVE_PAUSE (200 * BRUIT_MILLISECOND)

static void finish_sync(struct br_kv *kv, bool is_complete, const char *outcome);
static void continue_sync(struct br_kv *kv);
static void release_sync(struct br_kv *kv);
static bool yield_to_newcomer(struct br_kv *kv, uint8_t flags);

static bool has_context(const struct br_kv_sync *sync)
{
    return sync->state != BR_KV_SYNC_IDLE && sync->state != BR_KV_SYNC_DIGEST;
}

void br_kv_sync_init(struct br_kv *kv)
{
    kv->sync.at = BRUIT_NEVER;
    kv->sync.id = (uint32_t)bruit_host_random(kv->host);
    kv->sync.result = BRUIT_KV_BEHIND;
}

/* ------------------------------------------------------------------ questions */

static void drop_question(struct br_kv *kv)
{
    br_buf_drop(kv->alloc, kv->sync.question);
    kv->sync.question = NULL;
    kv->sync.repeat_at = BRUIT_NEVER;
}

static void send_question(struct br_kv *kv)
{
    BR_ASSERT(kv->sync.attempts < ATTEMPTS);
    struct br_kv_sync *sync = &kv->sync;
    br_kv_budget_take(&kv->budget, sync->question->size);
    (void)br_kv_send(kv, sync->node, br_buf_bytes(sync->question)); /* lost: repeated */
    sync->repeat_at = br_time_add(br_kv_now(kv), REPEAT << sync->attempts);
    sync->attempts++;
}

static void ask_question(struct br_kv *kv, enum br_kv_sync_state state, const struct br_writer *w)
{
    BR_ASSERT(kv->sync.state == (state == BR_KV_SYNC_DIGEST ? BR_KV_SYNC_IDLE : BR_KV_SYNC_READY));
    struct br_kv_sync *sync = &kv->sync;
    drop_question(kv);
    sync->question = w->failed ? NULL : br_buf_new(kv->alloc, br_writer_bytes(w));
    if (sync->question == NULL) {
        finish_sync(kv, false, "no memory");
        return;
    }
    sync->state = state;
    sync->attempts = 0;
    sync->asked_at = br_kv_now(kv);
    send_question(kv);
}

static void begin_question(struct br_kv *kv, struct br_writer *w, enum br_kv_kind kind, size_t size,
                           uint8_t flags)
{
    *w = br_kv_scratch_writer(kv, size);
    if (++kv->sync.id == 0)
        kv->sync.id = 1;
    br_kv_begin_session(kv, w, kind, kv->sync.id, flags);
}

/* ------------------------------------------------------------------ the beginning */

static void start_sync(struct br_kv *kv)
{
    BR_ASSERT(kv->sync.state == BR_KV_SYNC_IDLE);
    BR_ASSERT(kv->sync.question == NULL);
    struct br_kv_sync *sync = &kv->sync;
    struct br_writer w;
    br_kv_sync_choose_peer(kv);
    sync->at = BRUIT_NEVER;
    if (sync->node == 0)
        return; /* planned again when there is somebody */
    br_kv_start(kv);
    sync->is_incomplete = false;
    sync->is_in_archive = sync->lacks_archive = false;
    sync->was_ignored = sync->has_brought_keys = false;
    sync->peer_flags = 0;
    sync->bulk = 0;
    sync->pushed = 0;
    sync->refused = 0;
    sync->salt = bruit_host_random(kv->host);
    sync->began_at = br_kv_now(kv);
    sync->end_at = br_time_add(br_kv_now(kv), LONGEST);
    sync->ours = br_kv_own_digest(kv, sync->salt);
    kv->handover.asked_counter = kv->store.counter;
    sync->our_archive = kv->store.context.archive.sum;
    begin_question(kv, &w, BR_KV_DIGEST, BR_KV_BEGIN_MAX + BR_KV_DIGEST_MAX,
                   br_kv_upgrade_flags(kv) | BR_KV_WHO);
    br_kv_write_digest(&w, &sync->ours);
    br_kv_write_trailer(kv, &w);
    ask_question(kv, BR_KV_SYNC_DIGEST, &w);
}

void br_kv_sync_with(struct br_kv *kv, bruit_node node)
{
    BR_ASSERT(node != 0);
    bool was_ignored = br_kv_sync_is_unanswered(kv);
    release_sync(kv);
    kv->sync.next = node;
    kv->sync.next_is_turn = false;
    start_sync(kv);
    kv->sync.was_ignored = was_ignored;
}

bool br_kv_sync_is_unanswered(const struct br_kv *kv)
{
    return kv->sync.state == BR_KV_SYNC_DIGEST && kv->sync.attempts > 1;
}

/* ------------------------------------------------------------------ asking for paths and keys */

static void ask_archive(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    struct br_writer w;
    begin_question(kv, &w, BR_KV_ARCHIVE, BR_KV_BEGIN_MAX + BR_KV_PATHS_MAX * 16, sync->bulk);
    for (sync->asked_count = 0; sync->path_count > 0 && sync->asked_count < BR_KV_PATHS_MAX;) {
        struct br_kv_path path = sync->paths[--sync->path_count];
        br_kv_archive_write_question(kv, &w, path);
        sync->asked[sync->asked_count++] = path;
    }
    ask_question(kv, BR_KV_SYNC_ARCHIVE, &w);
}

static void ask_branches(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    struct br_writer w;
    bool lacks_most = sync->ours.key_count < sync->digest.key_count / 2;
    begin_question(kv, &w, BR_KV_BRANCHES, BR_KV_BEGIN_MAX + 8 + BR_KV_PATHS_MAX * 16,
                   lacks_most ? sync->bulk : 0);
    br_write_u64(&w, sync->salt);
    sync->asked_count = 0;
    while (sync->path_count > 0 && sync->asked_count < BR_KV_PATHS_MAX) {
        struct br_kv_path path = sync->paths[--sync->path_count];
        br_kv_write_path(&w, path);
        sync->asked[sync->asked_count++] = path;
    }
    ask_question(kv, BR_KV_SYNC_BRANCHES, &w);
}

/* Asks for our keys of this hash by name, with the dots that we hold, and for unknown keys by hash. */
static void write_wants(struct br_kv *kv, struct br_writer *w, const struct br_kv_wanted *wanted)
{
    uint32_t keys[BR_KV_LEAVES_MAX];
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    struct br_kv_path path = {.prefix = wanted->hash, .depth = 16};
    uint32_t count = br_kv_store_below(&kv->store, path, keys, BR_KV_LEAVES_MAX);
    for (uint32_t i = 0; i < count && count <= BR_KV_LEAVES_MAX; i++) {
        struct bruit_bytes name = br_kv_store_name(&kv->store, keys[i]);
        uint32_t held = br_kv_store_dots(&kv->store, name, dots);
        br_kv_write_want(w, &(struct br_kv_want){.key = name, .dots = dots, .dot_count = held});
    }
    if (count == 0 || wanted->by_hash)
        br_kv_write_want(w, &(struct br_kv_want){.hash = wanted->hash});
}

static void ask_keys(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    struct br_writer w;
    begin_question(kv, &w, BR_KV_WANT, BR_KV_CHUNK, sync->bulk);
    uint32_t count = 0, most = sync->bulk != 0 ? BULK_WANTS_MAX : BR_KV_WANTS_MAX;
    for (uint32_t i = sync->wanted_count; i-- > 0 && count < most; count++) {
        size_t before = br_writer_size(&w);
        write_wants(kv, &w, &sync->wanted[i]);
        if (w.failed) {
            br_writer_rewind(&w, before);
            break;
        }
        sync->wanted[i].is_asked = true;
    }
    if (count == 0)
        finish_sync(kv, false, "a key that cannot be asked for");
    else
        ask_question(kv, BR_KV_SYNC_WANT, &w);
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
        finish_sync(kv, false, "no memory");
        return;
    }
    if (!br_kv_upgrade_check(kv, sync->peer_flags, &sync->theirs)) {
        finish_sync(kv, false, "the check of our old disk must wait");
        return;
    }
    br_kv_mirrors_choose(kv);
    if (is_root_old || br_kv_store_root(&kv->store) != sync->digest.root)
        br_kv_sync_queue_path(kv, (struct br_kv_path){0});
    continue_sync(kv);
}

static void on_context(struct br_kv *kv, uint8_t flags, struct br_reader *r)
{
    BR_ASSERT(kv->sync.state == BR_KV_SYNC_DIGEST);
    struct br_kv_sync *sync = &kv->sync;
    const struct br_kv_store *s = &kv->store;
    br_kv_read_digest(r, &sync->digest);
    br_kv_read_context_head(kv, r);
    uint64_t actors = br_kv_context_actors_digest(&s->context);
    sync->differed_at = br_kv_now(kv);
    br_kv_context_init(&sync->theirs, kv->alloc, s->limits.actors_max, s->limits.runs_max,
                       bruit_host_random(kv->host));
    sync->state = BR_KV_SYNC_READY;
    const struct br_kv_context *names = actors == sync->digest.actors ? &s->context : NULL;
    int status = r->failed ? BRUIT_EFORMAT : br_kv_context_decode(&sync->theirs, br_reader_rest(r), names);
    if (status != 0) {
        if (status == BRUIT_EFORMAT && actors == sync->ours.actors)
            bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
        if (status == BRUIT_EFULL && sync->digest.key_count <= s->limits.keys_max)
            br_kv_health_refused(kv, BRUIT_KV_LIMIT_WRITERS, NULL, 0);
        finish_sync(kv, false, "peer's context cannot be read");
        return;
    }
    br_kv_flush_on_context(kv, &sync->theirs);
    if (yield_to_newcomer(kv, flags))
        return;
    sync->peer_flags = flags;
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
        finish_sync(kv, false, "an answer that cannot be read");
        return;
    }
    kv->sync.peer_flags = flags;
    kv->sync.is_in_use |= theirs.context != 0 || trailer.archive != 0;
    bool is_equal = kv->sync.ours.root == theirs.root && kv->sync.ours.context == theirs.context &&
                    (!trailer.has_archive || trailer.archive == kv->sync.our_archive);
    if (!is_equal)
        br_kv_catchup_on_hidden(kv);
    else /* the peer has all our actors, so the check drops nothing */
        (void)br_kv_upgrade_check(kv, flags, &kv->store.context);
    if (is_equal)
        br_kv_flush_on_context(kv, NULL);
    finish_sync(kv, is_equal, is_equal ? "equal" : "the peer's state is outdated");
}

static void on_archive(struct br_kv *kv, struct br_reader *r)
{
    if (!br_kv_archive_read_answer(kv, r))
        finish_sync(kv, false, "an answer that cannot be read");
    else if (kv->sync.path_count == 0 || br_kv_archive_is_late(kv))
        begin_keys(kv);
    else
        continue_sync(kv);
}

/* ------------------------------------------------------------------ answers: paths and keys */

static void on_paths(struct br_kv *kv, struct br_reader *r)
{
    if (!br_kv_sync_read_paths(kv, r)) {
        finish_sync(kv, false, "an answer that cannot be read");
        return;
    }
    kv->sync.is_incomplete |= kv->sync.asked_count > 0; /* they left some out */
    continue_sync(kv);
}

/* Unanswered keys are asked for again, unless the peer says that they are not available. */
static void settle_wanted(struct br_kv *kv, bool is_last)
{
    struct br_kv_sync *sync = &kv->sync;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < sync->wanted_count; i++) {
        struct br_kv_wanted wanted = sync->wanted[i];
        if (is_last && wanted.is_asked) {
            sync->is_incomplete = true;
            br_kv_catchup_on_withheld(kv, wanted.hash);
            continue;
        }
        wanted.is_asked = false;
        sync->wanted[kept++] = wanted;
    }
    sync->wanted_count = kept;
}

static void on_keys(struct br_kv *kv, struct br_reader *r, bool is_last)
{
    uint64_t merged = kv->merged;
    if (!br_kv_sync_read_keys(kv, r, true, false)) {
        finish_sync(kv, false, "an answer that cannot be read");
        return;
    }
    if (kv->merged != merged) {
        kv->sync.has_brought_keys = true;
        br_kv_catchup_on_progress(kv);
    }
    settle_wanted(kv, is_last);
    continue_sync(kv);
}

/* ------------------------------------------------------------------ going on */

void br_kv_sync_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session,
                       bruit_node from, struct br_reader *r)
{
    struct br_kv_sync *sync = &kv->sync;
    uint32_t life = session->flags & BR_KV_ANSWER ? br_read_u32(r) : 0;
    /* Only BR_KV_KEYS can be a push. In a pong, BR_KV_PUSH and BR_KV_STALE mean BR_KV_HELD_BACK and
     * BR_KV_IN_DOUBT. */
    if (kind == BR_KV_KEYS && (session->flags & BR_KV_PUSH) && br_kv_upgrade_ignores_push(kv, session->flags))
        return;
    if (kind == BR_KV_KEYS && ((session->flags & BR_KV_PUSH) || session->id == 0)) {
        (void)br_kv_sync_read_keys(kv, r, false, session->id == 0 && !(session->flags & BR_KV_PUSH));
        return;
    }
    if (br_kv_flush_take_answer(kv, kind, session, from, r))
        return;
    if (kind == BR_KV_LEAVES && session->id == 0) {
        br_kv_on_pong(kv, from, session->flags, r);
        return;
    }
    if (kind == BR_KV_KEYS && br_kv_mirrors_on_keys(kv, from, session->id, r)) {
        if (sync->state == BR_KV_SYNC_READY)
            continue_sync(kv);
        return;
    }
    if (sync->question == NULL || session->id != sync->id || from != sync->node)
        return; /* old */
    drop_question(kv);
    size_t size = br_reader_left(r);
    bool is_quick = br_time_since(sync->asked_at, br_kv_now(kv)) < BR_KV_QUICK;
    if (!is_quick || size > BR_KV_CHUNK / 4) /* a short answer says nothing about the bandwidth */
        sync->bulk = is_quick ? BR_KV_BULK : 0;
    if (sync->state == BR_KV_SYNC_DIGEST)
        sync->life = life;
    if (sync->life != life)
        finish_sync(kv, false, "peer restarted");
    else if (sync->state == BR_KV_SYNC_DIGEST && kind == BR_KV_DIGEST)
        on_digest(kv, session->flags, r);
    else if (sync->state == BR_KV_SYNC_DIGEST && kind == BR_KV_CONTEXT)
        on_context(kv, session->flags, r);
    else if (sync->state == BR_KV_SYNC_ARCHIVE && kind == BR_KV_ARCHIVE)
        on_archive(kv, r);
    else if (sync->state == BR_KV_SYNC_BRANCHES && kind == BR_KV_LEAVES)
        on_paths(kv, r);
    else if (sync->state == BR_KV_SYNC_WANT && kind == BR_KV_KEYS)
        on_keys(kv, r, (session->flags & BR_KV_LAST) != 0);
    else
        finish_sync(kv, false, "an answer to something else");
    if (has_context(sync) && sync->path_count + sync->wanted_count > 0)
        br_kv_expect_large(kv, from, size);
}

static bool awaits_only_mirrors(const struct br_kv *kv)
{
    return kv->sync.wanted_count == 0 && kv->sync.path_count == 0 &&
           br_kv_mirrors_deadline(kv) != BRUIT_NEVER;
}

static bool hold_question(struct br_kv *kv)
{
    bool is_held = br_kv_holds_question(kv, kv->sync.node, kv->sync.asked_at);
    if (is_held)
        kv->sync.repeat_at = br_time_add(br_kv_now(kv), BR_KV_HOLD);
    return is_held;
}

/* Asks the next question if the budget and the disk allow it. Keys come first, to keep their list short. */
static void continue_sync(struct br_kv *kv)
{
    BR_ASSERT(has_context(&kv->sync));
    BR_ASSERT(kv->sync.question == NULL);
    struct br_kv_sync *sync = &kv->sync;
    sync->state = BR_KV_SYNC_READY;
    sync->repeat_at = BRUIT_NEVER;
    if (!br_kv_budget_has(&kv->budget, br_kv_now(kv)) || br_kv_disk_is_busy(&kv->disk) ||
        (sync->wanted_count > 0 && hold_question(kv)))
        return;
    br_kv_sync_drop_arrived_keys(kv);
    br_kv_mirrors_expire(kv);
    br_kv_mirrors_ask(kv);
    if (awaits_only_mirrors(kv))
        return;
    if (sync->asked == NULL)
        sync->asked = br_alloc_array(kv->alloc, BR_KV_PATHS_MAX, sizeof *sync->asked);
    if (sync->asked == NULL)
        finish_sync(kv, false, "no memory");
    else if (sync->is_in_archive && sync->path_count > 0)
        ask_archive(kv);
    else if (sync->wanted_count >= BR_KV_WANTS_MAX || (sync->wanted_count > 0 && sync->path_count == 0))
        ask_keys(kv);
    else if (sync->path_count > 0)
        ask_branches(kv);
    else
        finish_sync(kv, !sync->is_incomplete, sync->is_incomplete ? "incomplete" : "repaired");
}

/* ------------------------------------------------------------------ the end */

static void release_sync(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    drop_question(kv);
    br_kv_mirrors_release(kv);
    if (has_context(sync))
        br_kv_context_fini(&sync->theirs);
    (void)bruit_host_resize(kv->host, sync->paths, sync->path_capacity * sizeof *sync->paths, 0);
    (void)bruit_host_resize(kv->host, sync->wanted, sync->wanted_capacity * sizeof *sync->wanted, 0);
    (void)bruit_host_resize(kv->host, sync->push, sync->push_capacity, 0);
    br_alloc_free(kv->alloc, sync->asked, BR_KV_PATHS_MAX * sizeof *sync->asked);
    sync->paths = NULL;
    sync->wanted = NULL;
    sync->push = NULL;
    sync->asked = NULL;
    sync->path_count = sync->path_capacity = sync->wanted_count = sync->wanted_capacity = sync->asked_count =
        0;
    sync->push_size = sync->push_capacity = 0;
    sync->state = BR_KV_SYNC_IDLE;
}

void br_kv_sync_fini(struct br_kv *kv)
{
    release_sync(kv);
}

/* Asks the peer to compare with us, if it lacks keys or a part of our context. */
static void give_turn(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    struct br_kv_digest ours = br_kv_own_digest(kv, sync->salt);
    if (ours.root == sync->digest.root && ours.context == sync->digest.context &&
        (sync->their_archive == kv->store.context.archive.sum || !sync->has_archive))
        return;
    br_kv_send_turn(kv, sync->node);
}

/*
 * All members compare with a newcomer at once. Each would walk its whole tree only to learn that the newcomer lacks
 * it. So we just ask the newcomer to compare with us; but only once, because it may be unable to catch up.
 */
static bool yield_to_newcomer(struct br_kv *kv, uint8_t flags)
{
    struct br_kv_sync *sync = &kv->sync;
    if (!(flags & BR_KV_NEW) || br_kv_catchup_is_active(kv) || sync->cause == BR_KV_SYNC_TURN ||
        sync->yielded_to == sync->node || sync->digest.key_count + NEWCOMER_KEYS > sync->ours.key_count)
        return false;
    sync->yielded_to = sync->node;
    give_turn(kv);
    br_kv_sync_end_meeting(kv); /* in its turn, it pushes what we lack */
    release_sync(kv);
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
    BR_ASSERT(br_kv_mirrors_deadline(kv) == BRUIT_NEVER);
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

static void finish_sync(struct br_kv *kv, bool is_complete, const char *outcome)
{
    struct br_kv_sync *sync = &kv->sync;
    if (!is_complete || has_context(sync)) /* equal stores are not worth a log line */
        BR_TRACE(kv->tracer, kv_compared, .name = bruit_member_name(bruit_host_engine(kv->host), sync->node),
                 .outcome = outcome);
    br_kv_push_flush(kv);
    if (is_complete)
        note_complete(kv);
    bool is_walked = sync->state == BR_KV_SYNC_READY && sync->is_incomplete && sync->path_count == 0 &&
                     sync->wanted_count == 0;
    bool has_all = is_complete || (is_walked && has_all_writes_of_peer(kv));
    sync->lacks_nothing = has_all && sync->began_at >= sync->met_at;
    if (has_all)
        br_kv_sync_end_meeting(kv);
    br_kv_actors_archive(kv);
    if (has_context(sync) && sync->cause != BR_KV_SYNC_TURN)
        give_turn(kv);
    br_kv_catchup_on_compared(kv, is_complete, is_walked);
    if (is_complete || is_walked)
        br_kv_ephemeral_on_compared(kv);
    sync->count += is_complete;
    sync->is_in_use |= kv->store.context.actor_count > 0 || kv->store.context.archive.count > 0;
    sync->result = is_complete ? BRUIT_KV_EQUAL : BRUIT_KV_BEHIND;
    sync->failures = is_complete ? 0 : sync->failures + 1;
    release_sync(kv);
    br_kv_sync_plan_next(kv);
}

/* ------------------------------------------------------------------ time */

bruit_time br_kv_sync_deadline(const struct br_kv *kv)
{
    const struct br_kv_sync *sync = &kv->sync;
    if (sync->state == BR_KV_SYNC_IDLE)
        return sync->at;
    if (sync->state != BR_KV_SYNC_READY)
        return br_time_min(sync->end_at, sync->repeat_at);
    bruit_time ready_at = br_kv_disk_is_busy(&kv->disk) ? BRUIT_NEVER : br_kv_budget_when(&kv->budget);
    if (sync->repeat_at != BRUIT_NEVER) /* the question is held */
        ready_at = br_time_max(ready_at, sync->repeat_at);
    if (awaits_only_mirrors(kv))
        ready_at = br_time_max(ready_at, br_kv_mirrors_deadline(kv));
    return br_time_min(sync->end_at, ready_at);
}

void br_kv_sync_tick(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    bruit_time now = br_kv_now(kv);
    if (sync->state == BR_KV_SYNC_IDLE) {
        if (sync->at <= now)
            start_sync(kv);
    } else if (sync->end_at <= now || !bruit_host_is_peer(kv->host, sync->node)) {
        finish_sync(kv, false, "timed out, or peer is gone");
    } else if (sync->state == BR_KV_SYNC_READY) {
        continue_sync(kv);
    } else if (sync->repeat_at > now || (sync->state == BR_KV_SYNC_WANT && hold_question(kv))) {
        return;
    } else if (sync->attempts >= ATTEMPTS) {
        finish_sync(kv, false, "no answer");
    } else {
        send_question(kv);
        if (sync->state == BR_KV_SYNC_DIGEST)
            br_kv_search_peer(kv);
    }
}
