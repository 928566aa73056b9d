/*
 * The answering side of a comparison. It stores nothing about the member that asks: each question contains all that
 * is needed, and each answer is correct at the moment when it is sent.
 *
 *     question (id, name)              answer (same id, BR_KV_ANSWER, name, our life)
 *     DIGEST digest                    DIGEST digest                  if both are equal
 *                                      CONTEXT digest context         otherwise
 *     ARCHIVE path count...            ARCHIVE (branch or ranges)...  sync_archive.c
 *     BRANCHES path...                 LEAVES (branch or leaf)...     children of a branch, or its few keys
 *     WANT key or hash, dots...        KEYS key gone siblings...      as many as fit; BR_KV_LAST: these are all
 *
 * sync_budget, if set, limits the bytes a second for answers. Questions beyond it wait, up to a limit.
 *
 * Writes that are not yet durable are not shown (core.h). The context in the answer is that of our last durable
 * write. KEYS omits a key with a later write, and a leaf with a later delete is marked as incomplete. The hash of
 * such a key may be part of a path; it reveals nothing.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "module/kv/core.h"

/* We look again after this time at the questions that wait for our disk. */
#define DISK_WAIT (20 * BRUIT_MILLISECOND)

/* A stale store that is asked for its state compares with the asker after this time. Many members ask at once, and
 * one comparison does the check for all. */
#define CHECK_DELAY (100 * BRUIT_MILLISECOND)

struct br_kv_digest br_kv_own_digest(struct br_kv *kv, uint64_t salt)
{
    struct br_kv_store *s = &kv->store;
    return (struct br_kv_digest){.root = br_kv_store_root(s),
                                 .context = br_kv_context_digest(&s->context),
                                 .actors = br_kv_context_actors_digest(&s->context),
                                 .salt = salt,
                                 .key_count = s->live_keys};
}

static void send_answer(struct br_kv *kv, bruit_node to, const struct br_writer *w)
{
    BR_ASSERT(to != 0);
    if (w->failed)
        return; /* we have no memory, and the peer will ask again */
    br_kv_budget_take(&kv->budget, br_writer_size(w));
    /*
     * We let the answers to a whole window queue on the link. Otherwise the rest would take streams, each with a
     * slow start of its own.
     */
    if (br_writer_size(w) > bruit_host_message_room(kv->host) &&
        br_host_link_send_within(kv->host, to, br_writer_bytes(w), BR_KV_WINDOW_MAX) == 0)
        kv->bytes_out += br_writer_size(w);
    else
        (void)br_kv_send(kv, to, br_writer_bytes(w));
    /* A short answer did not need the large buffer. We free it now, because the next tick may be minutes away. */
    if (kv->scratch_size >= BR_KV_BULK_MAX && br_writer_size(w) <= BR_KV_CHUNK && kv->feeds.count == 0)
        br_kv_scratch_release(kv);
}

/* ------------------------------------------------------------------ digests and contexts */

/* Writes the context as of our last durable write. */
static void write_context(struct br_kv *kv, struct br_writer *w, bool has_names)
{
    struct br_kv_context *c = &kv->store.context;
    const struct br_kv_dot durable[2] = {{kv->store.actor, kv->waits.durable}, kv->waits.former};
    uint32_t own[2];
    uint64_t base[2];
    for (size_t i = 0; i < 2; i++) {
        bool may_wait = kv->disk.state == BR_KV_DISK_WORKING && durable[i].actor != 0;
        own[i] = may_wait ? br_kv_context_find(c, durable[i].actor) : BR_KV_ACTOR_NONE;
        base[i] = own[i] == BR_KV_ACTOR_NONE ? 0 : c->actors[own[i]].base;
        if (base[i] > durable[i].counter)
            c->actors[own[i]].base = durable[i].counter;
    }
    br_kv_context_encode(c, w, has_names);
    for (size_t i = 0; i < 2; i++)
        if (own[i] != BR_KV_ACTOR_NONE)
            c->actors[own[i]].base = base[i];
}

static bool is_equal_to(const struct br_kv *kv, const struct br_kv_digest *ours, const struct br_kv_digest *theirs,
                        struct br_kv_trailer trailer)
{
    return ours->root == theirs->root && ours->context == theirs->context &&
           trailer.archive == kv->store.context.archive.sum;
}

/* If we hide our state, we send only our digest. That ends the peer's comparison. */
static void answer_digest(struct br_kv *kv, bruit_node from, const struct br_kv_session *session, struct br_reader *r)
{
    const struct br_kv_context *context = &kv->store.context;
    struct br_kv_digest theirs;
    br_kv_read_digest(r, &theirs);
    struct br_kv_trailer trailer = br_kv_read_trailer(kv, from, r);
    if (r->failed)
        return;
    struct br_kv_digest ours = br_kv_own_digest(kv, theirs.salt);
    bool is_hidden = br_kv_upgrade_hides_from(kv, session->flags);
    bool is_short = is_hidden || is_equal_to(kv, &ours, &theirs, trailer);
    if (theirs.context != 0 || trailer.archive != 0)
        br_kv_sync_wake(kv);
    if (is_hidden && !(session->flags & BR_KV_NEW))
        br_kv_sync_soon(kv, from, CHECK_DELAY);
    if (!is_short)
        kv->sync.differed_at = br_kv_now(kv);
    uint8_t flags = BR_KV_ANSWER | BR_KV_LAST | br_kv_upgrade_flags(kv) | br_kv_catchup_flags(kv);
    if (session->flags & BR_KV_STOPPING && kv->is_leaving)
        flags &= (uint8_t)~BR_KV_LAST;
    br_kv_flush_on_question(kv, session->flags & BR_KV_STOPPING, theirs.context);
    size_t context_size = is_short ? 0 : br_kv_context_size_max(context);
    struct br_writer w = br_kv_scratch_writer(kv, BR_KV_BEGIN_MAX + BR_KV_DIGEST_MAX + context_size);
    br_kv_begin_session(kv, &w, is_short ? BR_KV_DIGEST : BR_KV_CONTEXT, (uint32_t)session->id, flags);
    br_kv_write_digest(&w, &ours);
    if (is_short) {
        br_kv_write_trailer(kv, &w);
    } else {
        br_kv_write_context_head(kv, &w, trailer, session->flags);
        write_context(kv, &w, ours.actors != theirs.actors);
    }
    send_answer(kv, from, &w);
}

static void answer_archive(struct br_kv *kv, bruit_node from, uint32_t id, bool is_bulk, struct br_reader *r)
{
    struct br_writer w = br_kv_scratch_writer(kv, is_bulk ? BR_KV_BULK_MAX : BR_KV_CHUNK);
    br_kv_begin_session(kv, &w, BR_KV_ARCHIVE, id, BR_KV_ANSWER);
    br_kv_archive_answer(kv, r, &w);
    send_answer(kv, from, &w);
}

/* ------------------------------------------------------------------ branches and leaves */

static void write_leaf(const struct br_kv *kv, struct br_writer *w, struct br_kv_path path, uint64_t salt)
{
    uint32_t keys[BR_KV_LEAVES_MAX]; /* many names may have one hash */
    uint32_t count = br_kv_store_below(&kv->store, path, keys, BR_KV_LEAVES_MAX);
    bool is_whole = count <= BR_KV_LEAVES_MAX && !br_kv_has_pending_delete(kv, path);
    count = count <= BR_KV_LEAVES_MAX ? count : 0;
    br_write_u8(w, is_whole ? BR_KV_IS_LEAF : BR_KV_IS_HALF_LEAF);
    br_kv_write_leaf_head(w, &(struct br_kv_leaf_head){.path = path, .key_count = count});
    for (uint32_t i = 0; i < count; i++) {
        const struct br_kv_key *key = br_kv_store_key(&kv->store, keys[i]);
        struct br_kv_leaf leaf = {.hash = key->hash,
                                  .state = br_kv_short(br_kv_store_version(&kv->store, keys[i]), salt)};
        br_kv_write_leaf(w, path, &leaf);
    }
}

static void write_branch(const struct br_kv *kv, struct br_writer *w, struct br_kv_path path, uint64_t salt,
                         uint32_t leaf_keys)
{
    BR_ASSERT(path.depth <= 16);
    struct br_kv_branch branch = {.path = path, .key_count = br_kv_store_sum(&kv->store, path).count};
    if (branch.key_count <= leaf_keys || path.depth >= 16) {
        write_leaf(kv, w, path, salt);
        return;
    }
    for (uint32_t i = 0; i < 16; i++) {
        struct br_kv_sum sum = br_kv_store_sum(&kv->store, br_kv_path_child(path, i));
        if (sum.count == 0)
            continue;
        branch.present |= (uint16_t)(1u << i);
        branch.hashes[i] = br_kv_short(sum.sum, salt);
    }
    br_write_u8(w, BR_KV_IS_BRANCH);
    br_kv_write_branch(w, &branch);
}

/* Each question repeats the salt, because this side keeps no state. */
static void answer_branches(struct br_kv *kv, bruit_node from, uint32_t id, bool is_bulk, struct br_reader *r)
{
    uint32_t leaf_keys = is_bulk ? BR_KV_BULK_LEAF_KEYS : BR_KV_LEAF_KEYS;
    size_t paths = br_reader_left(r) > 8 ? BR_KV_PATHS_MAX : 0; /* a ping has only the salt */
    size_t size = BR_KV_BEGIN_MAX + BR_KV_VOUCHED_BYTES + paths * (80 + 14 * (size_t)leaf_keys);
    struct br_writer w = br_kv_scratch_writer(kv, size);
    if (id == 0 && paths == 0)
        br_kv_write_pong(kv, &w);
    else
        br_kv_begin_session(kv, &w, BR_KV_LEAVES, id, BR_KV_ANSWER | BR_KV_LAST | br_kv_catchup_flags(kv));
    uint64_t salt = br_read_u64(r);
    for (uint32_t i = 0; i < BR_KV_PATHS_MAX && br_reader_left(r) > 0; i++) {
        struct br_kv_path path;
        br_kv_read_path(r, &path);
        if (!r->failed)
            write_branch(kv, &w, path, salt, leaf_keys);
    }
    send_answer(kv, from, &w);
}

/* ------------------------------------------------------------------ keys */

bool br_kv_key_delta_suits(struct br_kv *kv, const struct br_kv_key_delta *delta, bruit_node peer)
{
    for (uint32_t i = 0; i < delta->sibling_count; i++) {
        if (br_kv_store_value(&kv->store, delta->siblings[i]).size <= BR_KV_SMALL_VALUE_MAX ||
            br_kv_holds_large_values(kv, peer))
            continue;
        br_kv_health_withheld(kv, peer);
        return false;
    }
    return true;
}

size_t br_kv_key_delta_size(const struct br_kv *kv, const struct br_kv_key_delta *delta)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    size_t size = 64 + delta->name.size + 20 * (size_t)delta->gone_count;
    for (uint32_t i = 0; i < delta->sibling_count; i++) {
        br_kv_store_export(&kv->store, delta->siblings[i], br_kv_now(kv), &write, past);
        size += br_kv_item_size_max(&write);
    }
    return size;
}

void br_kv_write_key_delta(const struct br_kv *kv, struct br_writer *w, const struct br_kv_key_delta *delta)
{
    BR_ASSERT(delta->name.size > 0);
    BR_ASSERT(delta->sibling_count <= BR_KV_SIBLINGS_MAX);
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    br_kv_write_key_head(w, &(struct br_kv_key_head){.key = delta->name,
                                                     .gone = delta->gone,
                                                     .gone_count = delta->gone_count,
                                                     .sibling_count = delta->sibling_count});
    for (uint32_t i = 0; i < delta->sibling_count; i++) {
        br_kv_store_export(&kv->store, delta->siblings[i], br_kv_now(kv), &write, past);
        br_kv_write_item(w, &write, false);
    }
}

static bool has_dot(const struct br_kv_want *want, struct br_kv_dot dot)
{
    for (uint32_t i = 0; i < want->dot_count; i++)
        if (br_kv_dot_equal(want->dots[i], dot))
            return true;
    return false;
}

struct keys_answer {
    bruit_node to;
    struct br_writer w;
    uint32_t count;
    bool is_full;
    bool is_compared;  /* the question is part of a comparison */
    bool is_announced; /* include only the siblings that we announced recently */
};

/* A key is sent as a whole, so the largest one must fit into a message. */
#define SIBLING_MOST (BRUIT_NAME_MAX + 128 + 20 * BR_KV_PAST_MAX)
_Static_assert(BR_KV_BEGIN_MAX + BR_KV_KEY_MAX + 128 + (20 + SIBLING_MOST) * BR_KV_SIBLINGS_MAX + BR_KV_KEY_BYTES_MAX <=
                   BRUIT_STREAM_MESSAGE_MAX,
               "the largest key fits a message");

/*
 * The peer has found that a key differs, but has the same dots as we have. A forked actor may have given them to
 * other writes (actor_forks.c). So we send all siblings, or the key would differ for ever.
 */
static void add_twins(const struct br_kv *kv, struct br_kv_key_delta *delta, const struct br_kv_want *want)
{
    const struct br_kv_store *s = &kv->store;
    if (delta->key == BR_KV_NONE || br_kv_store_sibling_count(s, delta->key) != want->dot_count)
        return;
    for (uint32_t i = br_kv_store_first(s, delta->key); i != BR_KV_NONE; i = br_kv_store_next(s, i))
        delta->siblings[delta->sibling_count++] = i;
}

/* Adds the siblings that the peer lacks, and its dots that are gone here. The buffer grows for the first key. */
static void add_key(struct br_kv *kv, struct keys_answer *a, uint32_t key, struct bruit_bytes name,
                    const struct br_kv_want *want)
{
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    struct br_kv_key_delta delta = {.key = key, .name = name, .gone = gone};
    if (key != BR_KV_NONE && !br_kv_key_is_exposed(kv, key))
        return; /* BR_KV_LAST tells the peer that the key is not available now */
    delta.gone_count = br_kv_find_gone(kv, key, want->dots, want->dot_count, gone);
    for (uint32_t i = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(&kv->store, key); i != BR_KV_NONE;
         i = br_kv_store_next(&kv->store, i)) {
        struct br_kv_dot dot = br_kv_store_dot(&kv->store, i);
        if (br_kv_copies_carry_alone(kv, dot))
            return; /* the peer gets it from the holder */
        bool is_shown = !a->is_announced || br_told_find(&kv->gossip.sent, dot.counter, dot.actor) != 0;
        if (is_shown && !has_dot(want, dot))
            delta.siblings[delta.sibling_count++] = i;
    }
    if (a->is_compared && delta.sibling_count == 0 && delta.gone_count == 0)
        add_twins(kv, &delta, want);
    if (!br_kv_key_delta_suits(kv, &delta, a->to))
        /* We omit the whole key: given a part, the peer would join our context and take the rest for deleted. */
        return;
    size_t size = br_kv_key_delta_size(kv, &delta), used = br_writer_size(&a->w);
    if (size > br_writer_room(&a->w) && a->count > 0) {
        a->is_full = true;
        return;
    }
    if (size > br_writer_room(&a->w)) {
        a->w = br_kv_scratch_writer(kv, used + size);
        (void)br_write_space(&a->w, used); /* the scratch keeps its contents */
    }
    br_kv_write_key_delta(kv, &a->w, &delta);
    a->count++;
}

static void add_want(struct br_kv *kv, struct keys_answer *a, const struct br_kv_want *want)
{
    const struct br_kv_store *s = &kv->store;
    uint32_t keys[BR_KV_LEAVES_MAX];
    if (want->key.size > 0) {
        add_key(kv, a, br_kv_store_find(s, want->key), want->key, want);
        return;
    }
    struct br_kv_path path = {.prefix = want->hash, .depth = 16};
    uint32_t count = br_kv_store_below(s, path, keys, BR_KV_LEAVES_MAX);
    for (uint32_t i = 0; i < count && count <= BR_KV_LEAVES_MAX && !a->is_full; i++)
        add_key(kv, a, keys[i], br_kv_store_name(s, keys[i]), want);
}

/*
 * Id 0 is a fetch after our announcement. A stale store then omits the older siblings: the others may have deleted
 * them and forgotten their actors.
 */
static void answer_want(struct br_kv *kv, bruit_node from, uint32_t id, bool is_bulk, struct br_reader *r)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    struct br_kv_want want;
    struct keys_answer a = {.to = from, .is_compared = id != 0, .is_announced = id == 0 && br_kv_is_stale(kv)};
    a.w = br_kv_scratch_writer(kv, is_bulk ? BR_KV_BULK_MAX : BR_KV_CHUNK);
    br_kv_begin_session(kv, &a.w, BR_KV_KEYS, id, BR_KV_ANSWER);
    size_t begin = br_writer_size(&a.w);
    bool is_last = false;
    while (!a.is_full && !a.w.failed && !(is_last = br_reader_left(r) == 0)) {
        br_kv_read_want(r, &want, dots);
        if (r->failed)
            break;
        add_want(kv, &a, &want);
    }
    if (is_last) { /* rewrite the flags in the header */
        struct br_writer head;
        br_writer_init(&head, a.w.start, begin);
        br_kv_begin_session(kv, &head, BR_KV_KEYS, id, BR_KV_ANSWER | BR_KV_LAST);
    }
    send_answer(kv, from, &a.w);
}

/* ------------------------------------------------------------------ questions */

static void take_turn(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_digest theirs;
    br_kv_read_digest(r, &theirs);
    struct br_kv_trailer trailer = br_kv_read_trailer(kv, from, r);
    if (r->failed)
        return;
    struct br_kv_digest ours = br_kv_own_digest(kv, theirs.salt);
    br_kv_health_on_keys(kv, from, theirs.key_count);
    if (!is_equal_to(kv, &ours, &theirs, trailer))
        br_kv_sync_turn(kv, from);
}

/* The header of `message` has been validated. */
static void answer_question(struct br_kv *kv, bruit_node from, struct bruit_bytes message)
{
    struct br_kv_session session;
    struct br_reader r;
    br_reader_init(&r, message);
    (void)br_read_u8(&r);
    enum br_kv_kind kind = br_kv_read_head(&r);
    br_kv_read_session(&r, &session);
    (void)br_read_short(&r);
    bool is_bulk = (session.flags & BR_KV_BULK) && kv->budget.rate == 0;
    switch (kind) {
    case BR_KV_DIGEST:
        if (session.flags & BR_KV_TURN)
            take_turn(kv, from, &r);
        else
            answer_digest(kv, from, &session, &r);
        break;
    case BR_KV_BRANCHES: answer_branches(kv, from, (uint32_t)session.id, is_bulk, &r); break;
    case BR_KV_ARCHIVE: answer_archive(kv, from, (uint32_t)session.id, is_bulk, &r); break;
    case BR_KV_WANT:
        if (br_kv_flush_lets_fetch(kv, from))
            answer_want(kv, from, (uint32_t)session.id, is_bulk, &r);
        break;
    default: r.failed = true;
    }
    if (r.failed)
        bruit_host_drop(kv->host, BRUIT_DROP_MALFORMED);
}

/* False while the first write of our actor waits for the disk: the context would reveal the actor. */
static bool has_durable_context(const struct br_kv *kv)
{
    const struct br_kv_waits *waits = &kv->waits;
    return kv->disk.state != BR_KV_DISK_WORKING ||
           ((waits->durable > 0 || kv->store.counter == 0) && (waits->former.counter > 0 || waits->former.actor == 0));
}

static bool is_parked(const struct br_kv *kv, bruit_node from, const struct br_kv_session *session)
{
    for (uint32_t i = 0; i < kv->server.parked_count; i++)
        if (kv->server.parked[i].node == from && kv->server.parked[i].id == session->id)
            return true;
    return false;
}

static bool may_answer(struct br_kv *kv)
{
    return has_durable_context(kv) && br_kv_budget_has(&kv->budget, br_kv_now(kv));
}

/* Orders the questions round-robin by peer, so a peer that asks much delays and loses only its own. */
static uint32_t find_place(const struct br_kv *kv, bruit_node from, uint64_t *round)
{
    uint32_t place = kv->server.parked_count;
    *round = kv->server.parked_count == 0 ? 0 : kv->server.parked[0].round;
    for (uint32_t i = 0; i < kv->server.parked_count; i++)
        if (kv->server.parked[i].node == from)
            *round = kv->server.parked[i].round + 1;
    while (place > 0 && kv->server.parked[place - 1].round > *round)
        place--;
    return place;
}

static void unpark(struct br_kv *kv, uint32_t place)
{
    BR_ASSERT(place < kv->server.parked_count);
    br_buf_drop(kv->alloc, kv->server.parked[place].message);
    kv->server.parked_count--;
    memmove(kv->server.parked + place, kv->server.parked + place + 1,
            (kv->server.parked_count - place) * sizeof *kv->server.parked);
}

static void park_question(struct br_kv *kv, bruit_node from, uint64_t id, struct bruit_bytes message)
{
    uint64_t round;
    uint32_t place = find_place(kv, from, &round);
    struct br_buf *copy = NULL;
    if (place < BR_KV_PARKED_MAX && message.size <= BR_KV_CHUNK)
        copy = br_buf_new(kv->alloc, message);
    if (copy == NULL || kv->server.parked_count == BR_KV_PARKED_MAX)
        bruit_host_drop(kv->host, BRUIT_DROP_KV_BUSY); /* this question is dropped, or the last parked one */
    if (copy == NULL)
        return;
    if (kv->server.parked_count == BR_KV_PARKED_MAX)
        unpark(kv, BR_KV_PARKED_MAX - 1);
    memmove(kv->server.parked + place + 1, kv->server.parked + place,
            (kv->server.parked_count - place) * sizeof *kv->server.parked);
    kv->server.parked[place] = (struct br_kv_parked){.message = copy, .node = from, .id = id, .round = round};
    kv->server.parked_count++;
    kv->server.parked_at = br_kv_now(kv);
}

void br_kv_serve(struct br_kv *kv, bruit_node from, const struct br_kv_session *session, struct bruit_bytes message)
{
    BR_ASSERT(!(session->flags & (BR_KV_ANSWER | BR_KV_PUSH)));
    if (kv->server.parked_count == 0 && may_answer(kv))
        answer_question(kv, from, message);
    else if (session->id == 0 || !is_parked(kv, from, session)) /* else the peer repeats a parked question */
        park_question(kv, from, session->id, message);
}

void br_kv_serve_fini(struct br_kv *kv)
{
    while (kv->server.parked_count > 0)
        unpark(kv, 0);
}

bruit_time br_kv_serve_deadline(const struct br_kv *kv)
{
    if (kv->server.parked_count == 0)
        return BRUIT_NEVER;
    bruit_time when = br_kv_budget_when(&kv->budget);
    return has_durable_context(kv) ? when : br_time_max(when, br_time_add(kv->server.parked_at, DISK_WAIT));
}

void br_kv_serve_tick(struct br_kv *kv)
{
    while (kv->server.parked_count > 0 && may_answer(kv)) {
        bruit_node from = kv->server.parked[0].node;
        struct br_buf *message = br_buf_hold(kv->server.parked[0].message);
        unpark(kv, 0);
        answer_question(kv, from, br_buf_bytes(message));
        br_buf_drop(kv->alloc, message);
    }
    kv->server.parked_at = br_kv_now(kv);
}
