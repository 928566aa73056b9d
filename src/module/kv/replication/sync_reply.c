/*
 * Handles the answers of a peer during a comparison (sync.c asks the questions). Leaves and branches show where to
 * look further and which keys differ. Keys are merged, and data that the peer lacks is sent to it.
 *
 * If the peer does not show a key that we have, it lacks the writes that its context does not cover. About the
 * others it is asked: only the peer can tell whether it has deleted them, or holds other writes under those dots
 * (actor_forks.c).
 */
#include "base/check.h"
#include "module/kv/core.h"

/*
 * We queue at most so many paths and keys, so that a peer cannot fill our memory. The answers of an honest peer to
 * a whole window of questions bring fewer.
 */
#define PATHS_WAIT_MAX 262144
#define WANTED_MAX 262144

/*
 * We stop pushing after so many bytes, and the peer fetches the rest in its turn. Pushes have no back-pressure, so
 * many members with the same keys could swamp the peer.
 */
#define PUSHED_MAX (BR_KV_CHUNK / 2)

/* ------------------------------------------------------------------ what they lack */

void br_kv_push_flush(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    if (sync->push_size == 0)
        return;
    br_kv_budget_take(&kv->budget, sync->push_size);
    (void)br_kv_send(kv, sync->node, br_bytes(sync->push, sync->push_size)); /* lost: found by the next comparison */
    sync->pushed += sync->push_size;
    sync->push_size = 0;
}

static bool grow_push(struct br_kv *kv, size_t size)
{
    struct br_kv_sync *sync = &kv->sync;
    if (size <= sync->push_capacity)
        return true;
    uint8_t *more = bruit_host_resize(kv->host, sync->push, sync->push_capacity, size);
    if (more == NULL)
        return false;
    sync->push = more;
    sync->push_capacity = size;
    return true;
}

static void push_delta(struct br_kv *kv, const struct br_kv_key_delta *delta)
{
    BR_ASSERT(kv->sync.node != 0);
    struct br_kv_sync *sync = &kv->sync;
    struct br_writer w;
    if (sync->pushed >= PUSHED_MAX || br_kv_upgrade_hides_from(kv, sync->peer_flags))
        return;
    size_t size = br_kv_key_delta_size(kv, delta);
    if (size > BR_KV_CHUNK) /* we push no large key, because the peer may be fetching it already */
        return;
    /* The peer may be fetching the same keys, and must fetch the rest anyway. A newcomer's keys are nowhere else. */
    if (sync->push_size + size > BR_KV_UNASKED_MAX && !br_kv_catchup_is_active(kv) &&
        br_host_line_time(kv->host, sync->node, BR_LINE_OUT) != 0) {
        sync->push_size = 0;
        sync->pushed = PUSHED_MAX;
        return;
    }
    if (sync->push_size > 0 && sync->push_size + size > BR_KV_CHUNK)
        br_kv_push_flush(kv);
    size_t most = sync->push_size + size + BR_KV_BEGIN_MAX;
    if (!grow_push(kv, most < BR_KV_CHUNK ? BR_KV_CHUNK : most))
        return; /* without memory, the peer gets the key by the next comparison */
    br_writer_init(&w, sync->push, sync->push_capacity);
    if (sync->push_size == 0)
        br_kv_begin_session(kv, &w, BR_KV_KEYS, 0, br_kv_is_stale(kv) ? BR_KV_PUSH | BR_KV_STALE : BR_KV_PUSH);
    else
        (void)br_write_space(&w, sync->push_size);
    br_kv_write_key_delta(kv, &w, delta);
    BR_ASSERT(!w.failed);
    sync->push_size = br_writer_size(&w);
}

/* The peer does not send the archived ranges that we have too, so `theirs` may lack a dot that the peer covers. We
 * can hold a value with such a dot if it arrived while we were joining those ranges. */
static bool is_archived_dot(const struct br_kv *kv, struct br_kv_dot dot)
{
    return br_kv_archive_covers(&kv->store.context.archive, dot.actor, (struct br_kv_run){dot.counter, dot.counter});
}

static bool was_received(const struct br_kv_state *received, struct br_kv_dot dot)
{
    for (uint32_t i = 0; received != NULL && i < received->write_count; i++)
        if (br_kv_dot_equal(received->writes[i].dot, dot))
            return true;
    return false;
}

/* Pushes the siblings that the peer lacks, and its dots that are gone here. `received` may be NULL. */
static void push_key(struct br_kv *kv, uint32_t key, struct bruit_bytes name, const struct br_kv_state *received,
                     const struct br_kv_dot *gone, uint32_t gone_count)
{
    const struct br_kv_store *s = &kv->store;
    struct br_kv_key_delta delta = {.key = key, .name = name, .gone = gone, .gone_count = gone_count};
    if (key != BR_KV_NONE && !br_kv_key_is_exposed(kv, key)) {
        kv->sync.is_incomplete = true;
        return;
    }
    uint32_t i = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(s, key);
    for (; i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        struct br_kv_dot dot = br_kv_store_dot(s, i);
        bool is_theirs = br_kv_context_covers(&kv->sync.theirs, dot) || was_received(received, dot);
        if (!is_theirs)
            delta.siblings[delta.sibling_count++] = i;
    }
    if (!br_kv_key_delta_suits(kv, &delta, kv->sync.node))
        delta.sibling_count = 0;
    if (delta.sibling_count > 0 || gone_count > 0)
        push_delta(kv, &delta);
}

/* ------------------------------------------------------------------ what is to be asked for */

/* Doubles a list, up to `most` items. On failure it returns NULL and marks the comparison incomplete. */
static void *grow_list(struct br_kv *kv, void *list, size_t size, uint32_t *capacity, uint32_t most)
{
    uint32_t wanted = *capacity == 0 ? 256 : 2 * *capacity;
    void *more = wanted > most ? NULL : bruit_host_resize(kv->host, list, *capacity * size, wanted * size);
    if (more == NULL)
        kv->sync.is_incomplete = true;
    else
        *capacity = wanted;
    return more;
}

void br_kv_sync_queue_path(struct br_kv *kv, struct br_kv_path path)
{
    struct br_kv_sync *sync = &kv->sync;
    if (sync->path_count == sync->path_capacity) {
        void *more = grow_list(kv, sync->paths, sizeof path, &sync->path_capacity, PATHS_WAIT_MAX);
        if (more == NULL)
            return;
        sync->paths = more;
    }
    sync->paths[sync->path_count++] = path;
}

void br_kv_sync_queue_key(struct br_kv *kv, struct br_kv_wanted wanted)
{
    struct br_kv_sync *sync = &kv->sync;
    if (sync->wanted_count > 0 && sync->wanted[sync->wanted_count - 1].hash == wanted.hash) {
        sync->wanted[sync->wanted_count - 1].by_hash |= wanted.by_hash;
        return;
    }
    if (sync->wanted_count == sync->wanted_capacity) {
        void *more = grow_list(kv, sync->wanted, sizeof *sync->wanted, &sync->wanted_capacity, WANTED_MAX);
        if (more == NULL)
            return;
        sync->wanted = more;
    }
    sync->wanted[sync->wanted_count++] = wanted;
}

bool br_kv_sync_has_arrived(const struct br_kv *kv, const struct br_kv_wanted *wanted)
{
    uint32_t key;
    struct br_kv_path path = {.prefix = wanted->hash, .depth = 16};
    return wanted->state != 0 && br_kv_store_below(&kv->store, path, &key, 1) == 1 &&
           br_kv_short(br_kv_store_version(&kv->store, key), kv->sync.salt) == wanted->state;
}

/* ------------------------------------------------------------------ branches and leaves */

static bool take_asked(struct br_kv_question *question, struct br_kv_path path)
{
    for (uint32_t i = question->count; i-- > 0;) {
        if (question->items[i].path.prefix != path.prefix || question->items[i].path.depth != path.depth)
            continue;
        question->items[i] = question->items[--question->count];
        return true;
    }
    return false;
}

/* For a path with too many of our keys for one list. */
static void queue_children(struct br_kv *kv, struct br_kv_path path)
{
    for (uint32_t i = 0; i < 16 && path.depth < 16; i++)
        if (br_kv_store_sum(&kv->store, br_kv_path_child(path, i)).count > 0)
            br_kv_sync_queue_path(kv, br_kv_path_child(path, i));
}

static void on_branch(struct br_kv *kv, const struct br_kv_branch *branch)
{
    for (uint32_t i = 0; i < 16; i++) {
        struct br_kv_path child = br_kv_path_child(branch->path, i);
        struct br_kv_sum ours = br_kv_store_sum(&kv->store, child);
        bool theirs = (branch->present >> i & 1) != 0;
        if (ours.count == 0 && !theirs)
            continue;
        if (!theirs || ours.count == 0 || br_kv_short(ours.sum, kv->sync.salt) != branch->hashes[i])
            br_kv_sync_queue_path(kv, child);
    }
}

/* Handles a key that the peer does not show. */
static void on_missing(struct br_kv *kv, uint32_t key, bool is_half)
{
    if (is_half) {
        kv->sync.is_incomplete = true;
        br_kv_catchup_on_withheld(kv, br_kv_store_key(&kv->store, key)->hash);
        return;
    }
    const struct br_kv_store *s = &kv->store;
    bool is_covered = false;
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        struct br_kv_dot dot = br_kv_store_dot(s, i);
        if (!br_kv_store_sibling(s, i)->is_delete)
            is_covered |= br_kv_context_covers(&kv->sync.theirs, dot) || is_archived_dot(kv, dot);
    }
    if (is_covered)
        br_kv_sync_queue_key(kv, (struct br_kv_wanted){.hash = br_kv_store_key(s, key)->hash});
    else
        push_key(kv, key, br_kv_store_name(s, key), NULL, NULL, 0);
}

/* Both lists ascend by hash. What is equal in both needs nothing. */
static void on_leaves(struct br_kv *kv, struct br_kv_path path, const struct br_kv_leaf *leaves, uint32_t count,
                      bool is_half)
{
    BR_ASSERT(count <= BR_KV_LEAVES_MAX);
    const struct br_kv_store *s = &kv->store;
    uint32_t keys[BR_KV_LEAVES_MAX];
    uint32_t ours = br_kv_store_below(s, path, keys, BR_KV_LEAVES_MAX), at = 0;
    if (ours > BR_KV_LEAVES_MAX) {
        queue_children(kv, path);
        ours = 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        for (; at < ours && br_kv_store_key(s, keys[at])->hash < leaves[i].hash; at++)
            on_missing(kv, keys[at], is_half);
        bool is_alone = (i == 0 || leaves[i - 1].hash != leaves[i].hash) &&
                        (i + 1 == count || leaves[i + 1].hash != leaves[i].hash);
        bool is_known = at < ours && br_kv_store_key(s, keys[at])->hash == leaves[i].hash;
        if (!is_known && kv->sync.refused >= BR_KV_REFUSALS_MAX)
            kv->sync.is_incomplete = true;
        else if (!is_known || !is_alone ||
                 br_kv_short(br_kv_store_version(s, keys[at]), kv->sync.salt) != leaves[i].state)
            br_kv_sync_queue_key(kv, (struct br_kv_wanted){.hash = leaves[i].hash,
                                                           .state = !is_known && is_alone ? leaves[i].state : 0,
                                                           .by_hash = !is_known || !is_alone});
        while (at < ours && br_kv_store_key(s, keys[at])->hash == leaves[i].hash && is_alone)
            at++;
    }
    for (; at < ours; at++)
        if (count == 0 || br_kv_store_key(s, keys[at])->hash != leaves[count - 1].hash)
            on_missing(kv, keys[at], is_half);
}

static bool read_leaves(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question, bool is_half)
{
    struct br_kv_leaf leaves[BR_KV_LEAVES_MAX];
    struct br_kv_leaf_head head;
    br_kv_read_leaf_head(r, &head);
    for (uint32_t i = 0; i < head.key_count && !r->failed; i++) {
        br_kv_read_leaf(r, head.path, &leaves[i]);
        if (i > 0 && leaves[i].hash < leaves[i - 1].hash)
            br_reader_fail(r);
    }
    if (r->failed || !take_asked(question, head.path))
        return false;
    on_leaves(kv, head.path, leaves, head.key_count, is_half);
    return true;
}

static bool read_branch(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question)
{
    struct br_kv_branch branch;
    br_kv_read_branch(r, &branch);
    if (r->failed || !take_asked(question, branch.path))
        return false;
    on_branch(kv, &branch);
    return true;
}

static bool read_path(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question)
{
    switch (br_read_u8(r)) {
    case BR_KV_IS_BRANCH: return read_branch(kv, r, question);
    case BR_KV_IS_LEAF: return read_leaves(kv, r, question, false);
    case BR_KV_IS_HALF_LEAF: return read_leaves(kv, r, question, true);
    default: return false;
    }
}

bool br_kv_sync_read_paths(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question)
{
    BR_ASSERT(question->kind == BR_KV_BRANCHES);
    while (br_reader_left(r) > 0)
        if (!read_path(kv, r, question)) {
            bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
            return false;
        }
    return true;
}

/* ------------------------------------------------------------------ keys */

static void forget_wanted(struct br_kv_question *question, uint64_t hash)
{
    for (uint32_t i = question->count; i-- > 0;)
        if (question->items[i].key.hash == hash) {
            question->count--;
            memmove(&question->items[i], &question->items[i + 1], (question->count - i) * sizeof *question->items);
            return;
        }
}

/* Merges a key of the peer. After an answer, pushes in return what the peer lacks of that key. */
static bool merge_item(struct br_kv *kv, const struct br_kv_state *state, bool is_answer, bool forward)
{
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX], dots[BR_KV_SIBLINGS_MAX];
    if (is_answer && br_kv_fork_on_heard(kv, state->key, &kv->sync.heard) != 0)
        return false;
    if (br_kv_apply_key(kv, state, forward) != 0)
        return false;
    if (!is_answer)
        return true;
    uint32_t key = br_kv_store_find(&kv->store, state->key), count = 0;
    for (uint32_t i = 0; i < state->write_count; i++)
        if (!state->writes[i].is_delete)
            dots[count++] = state->writes[i].dot;
    /* The dots that are gone here can be pushed even for a forked actor: we have just renamed its values, or had
     * deleted them under their new dots. */
    push_key(kv, key, state->key, state, gone, br_kv_store_gone(&kv->store, key, dots, count, gone));
    return true;
}

static bool read_siblings(struct br_reader *r, const struct br_kv_key_head *head, struct br_kv_write *writes,
                          struct br_kv_past *past)
{
    for (uint32_t i = 0; i < head->sibling_count && !r->failed; i++)
        br_kv_read_item(r, head->key, &writes[i], past + (size_t)i * BR_KV_PAST_MAX);
    return !r->failed;
}

bool br_kv_read_keys(struct br_kv *kv, struct br_reader *r,
                     void (*on_key)(struct br_kv *kv, struct br_kv_state *key, void *context), void *context)
{
    struct br_kv_write writes[BR_KV_SIBLINGS_MAX];
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    struct br_kv_key_head head;
    bool is_read = true;
    while (is_read && br_reader_left(r) > 0) {
        br_kv_read_key_head(r, &head, gone);
        size_t size = r->failed ? 0 : sizeof(struct br_kv_past) * BR_KV_PAST_MAX * head.sibling_count;
        struct br_kv_past *past = br_alloc_resize(kv->alloc, NULL, 0, size);
        is_read = !r->failed && (size == 0 || past != NULL) && read_siblings(r, &head, writes, past);
        if (is_read) {
            struct br_kv_state key = {.key = head.key,
                                      .writes = writes,
                                      .write_count = head.sibling_count,
                                      .gone = gone,
                                      .gone_count = head.gone_count};
            on_key(kv, &key, context);
        }
        br_alloc_free(kv->alloc, past, size);
    }
    if (r->failed) /* else we had no memory */
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
    return is_read;
}

struct keys_message {
    struct br_kv_question *question;
    bool forward;
};

/* A push must not delete values of our own actor. It comes without the peer's context, which would show whether
 * our actor is forked. Our next comparison gets that context, and the delete. */
static void keep_own_values(const struct br_kv *kv, struct br_kv_state *key, struct br_kv_dot *gone)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < key->gone_count; i++)
        if (key->gone[i].actor != kv->store.actor)
            gone[count++] = key->gone[i];
    key->gone = gone;
    key->gone_count = count;
}

static void on_peer_key(struct br_kv *kv, struct br_kv_state *key, void *context)
{
    const struct keys_message *message = context;
    bool is_answer = message->question != NULL;
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    if (!is_answer)
        keep_own_values(kv, key, gone);
    key->joining = is_answer ? &kv->sync.theirs : NULL;
    if (!merge_item(kv, key, is_answer, message->forward)) {
        kv->sync.is_incomplete = true;
        kv->sync.refused += kv->health.limit == BRUIT_KV_LIMIT_MEMORY || kv->health.limit == BRUIT_KV_LIMIT_KEYS;
    }
    if (is_answer)
        forget_wanted(message->question, br_kv_hash(key->key));
}

bool br_kv_sync_read_keys(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question, bool forward)
{
    BR_ASSERT(question == NULL || question->kind == BR_KV_WANT);
    return br_kv_read_keys(kv, r, on_peer_key, &(struct keys_message){question, forward});
}
