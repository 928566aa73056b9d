/* The open questions of a comparison; see module/kv/questions.h. sync.c decides what to ask next. */
#include "base/check.h"
#include "module/kv/core.h"

/*
 * We repeat a question after this time, and double the wait each time. With less, we would repeat questions that
 * only wait for the peer's budget.
 */
#define REPEAT (2 * BRUIT_SECOND)
#define ATTEMPTS 4
/*
 * After a peer's data has stopped arriving, we wait one more second, in steps of BR_KV_HOLD, before we repeat a
 * request. A slow connection seems idle between two large messages, and the second may be our answer. If we asked
 * again, the peer would send that answer twice, and the duplicate would delay the next answer.
 */
#define QUIET_HOLDS (BRUIT_SECOND / BR_KV_HOLD)
/* An answer that has only just begun does not count as slow yet. */
#define FIRST_HOLDS 6
/* We hold each repetition this much longer than a new question: the largest value takes as long at 128 kbit/s. */
#define ARRIVAL_TIME (35 * BRUIT_SECOND)
/*
 * A mirror has so long for an answer, plus round trips: more for the first, which needs a connection and a slow start.
 * Mirrors that share a slow network path with the peer miss this time, and so do not delay the peer for long.
 */
#define MIRROR_TIMEOUT BRUIT_SECOND
#define MIRROR_ROUND_TRIPS 2
#define MIRROR_FIRST_ROUND_TRIPS 8

/* A supplier gets one more open question for each so much of the round trip. */
#define ROUND_TRIP_STEP (10 * BRUIT_MILLISECOND)
/*
 * We assume at most the round trip of a satellite. A longer one comes from a queue, which a wider window would
 * lengthen further.
 */
#define ROUND_TRIP_MAX (700 * BRUIT_MILLISECOND)
/*
 * We keep at most so many questions open. A supplier with a budget would drop further ones, and without a link each
 * answer takes one of its few streams.
 */
#define OPEN_ON_LINK_MAX BR_KV_PARKED_MAX
#define OPEN_WITHOUT_LINK_MAX (BRUIT_PEER_STREAMS_MAX / 2)

#define BULK_WANTS_MAX 1536
/* About the bytes of a branch, and of one key in a leaf. */
#define BRANCH_BYTES 104
#define LEAF_KEY_BYTES 13

/* ------------------------------------------------------------------ the window */

bool br_kv_is_line_long(const struct br_kv *kv)
{
    return kv->sync.round_trip >= ROUND_TRIP_STEP;
}

static uint32_t open_max(const struct br_kv *kv, const struct br_kv_supplier *supplier)
{
    uint32_t count = kv->sync.is_in_archive ? 1 : 1 + (uint32_t)(kv->sync.round_trip / ROUND_TRIP_STEP);
    uint32_t most = bruit_host_link_is_up(kv->host, supplier->node) ? OPEN_ON_LINK_MAX : OPEN_WITHOUT_LINK_MAX;
    return count < most ? count : most;
}

static size_t from_chunk_to(uint64_t size, size_t most)
{
    return size < BR_KV_CHUNK ? BR_KV_CHUNK : size > most ? most : (size_t)size;
}

static size_t wanted_answer_size(const struct br_kv *kv, const struct br_kv_supplier *supplier)
{
    return from_chunk_to(supplier->window / open_max(kv, supplier), BR_KV_BULK_MAX);
}

bool br_kv_may_ask(const struct br_kv *kv, const struct br_kv_supplier *supplier)
{
    return supplier->node != 0 && supplier->open < open_max(kv, supplier) &&
           supplier->expected + wanted_answer_size(kv, supplier) / 2 <= supplier->window;
}

/*
 * We set the window to what the supplier delivers within `patience`. That includes two round trips, or our window
 * would grow more slowly than that of TCP in its slow start.
 */
static void adjust_window(struct br_kv *kv, const struct br_kv_question *answered)
{
    struct br_kv_supplier *supplier = answered->supplier;
    bruit_time took = br_time_since(answered->asked_at, br_kv_now(kv));
    if (supplier->node == kv->sync.node)
        kv->sync.round_trip = br_time_min(kv->sync.round_trip, took);
    bruit_time patience = BR_KV_QUICK + 2 * kv->sync.round_trip;
    uint64_t delivered = supplier->received - answered->received_before;
    size_t window = from_chunk_to(delivered * patience / (took + 1), BR_KV_WINDOW_MAX);
    bool shows_bandwidth = delivered > BR_KV_CHUNK / 4;
    if (took >= patience || (shows_bandwidth && window > supplier->window))
        supplier->window = window;
}

/* ------------------------------------------------------------------ asking */

static bruit_time answer_due_at(const struct br_kv *kv, const struct br_kv_question *question)
{
    BR_ASSERT(question->attempts > 0);
    /* A large question and its answer may each need a stream, so we allow the time to open both. */
    bruit_time dialling = question->expected > BR_KV_CHUNK / 4 ? 2 * kv->sync.round_trip : 0;
    if (question->supplier->node == kv->sync.node)
        return br_time_add(br_kv_now(kv), dialling + (REPEAT << (question->attempts - 1)));
    bruit_time trips = question->supplier->received == 0 ? MIRROR_FIRST_ROUND_TRIPS : MIRROR_ROUND_TRIPS;
    return br_time_add(br_kv_now(kv), MIRROR_TIMEOUT + trips * kv->sync.round_trip);
}

static void send_question(struct br_kv *kv, struct br_kv_question *question)
{
    BR_ASSERT(question->attempts < ATTEMPTS);
    br_kv_budget_take(&kv->budget, question->message->size);
    (void)br_kv_send(kv, question->supplier->node, br_buf_bytes(question->message)); /* if this is lost, we repeat it */
    question->attempts++;
    question->holds_left = question->kind == BR_KV_WANT ? FIRST_HOLDS : 0;
    question->repeat_at = answer_due_at(kv, question);
}

static struct br_writer begin_question(struct br_kv *kv, enum br_kv_kind kind, size_t size, uint8_t flags)
{
    struct br_writer w = br_kv_scratch_writer(kv, size);
    if (++kv->sync.id == 0)
        kv->sync.id = 1;
    br_kv_begin_session(kv, &w, kind, kv->sync.id, flags);
    return w;
}

static bool ask_question(struct br_kv *kv, struct br_kv_supplier *supplier, enum br_kv_kind kind,
                         const struct br_writer *w, uint32_t count, size_t expected)
{
    struct br_kv_sync *sync = &kv->sync;
    struct br_buf *message = w->failed ? NULL : br_buf_new(kv->alloc, br_writer_bytes(w));
    struct br_kv_question *question =
        message == NULL ? NULL : br_alloc_new(kv->alloc, sizeof *question + count * sizeof *question->items);
    if (question == NULL) {
        br_buf_drop(kv->alloc, message);
        return false;
    }
    question->supplier = supplier;
    question->message = message;
    question->kind = kind;
    question->id = sync->id;
    question->asked_at = sync->asked_at = br_kv_now(kv);
    question->expected = expected;
    question->received_before = supplier->received;
    question->count = question->capacity = count;
    while (count-- > 0)
        if (kind == BR_KV_WANT)
            question->items[count].key = sync->wanted[--sync->wanted_count];
        else
            question->items[count].path = sync->paths[--sync->path_count];
    struct br_kv_question **end = &sync->questions;
    while (*end != NULL)
        end = &(*end)->next;
    *end = question;
    supplier->open++;
    supplier->expected += expected;
    send_question(kv, question);
    return true;
}

bool br_kv_ask_digest(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    sync->suppliers[0] = (struct br_kv_supplier){.node = sync->node, .window = BR_KV_CHUNK};
    sync->round_trip = ROUND_TRIP_MAX;
    sync->fetched_keys = sync->fetched_bytes = 0;
    struct br_writer w =
        begin_question(kv, BR_KV_DIGEST, BR_KV_BEGIN_MAX + BR_KV_DIGEST_MAX, br_kv_upgrade_flags(kv) | BR_KV_WHO);
    br_kv_write_digest(&w, &sync->ours);
    br_kv_write_trailer(kv, &w);
    return ask_question(kv, &sync->suppliers[0], BR_KV_DIGEST, &w, 0, 0);
}

bool br_kv_ask_archive(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    uint8_t flags = sync->suppliers[0].window > BR_KV_CHUNK ? BR_KV_BULK : 0;
    struct br_writer w = begin_question(kv, BR_KV_ARCHIVE, BR_KV_BEGIN_MAX + BR_KV_PATHS_MAX * 16, flags);
    uint32_t count = 0;
    while (count < sync->path_count && count < BR_KV_PATHS_MAX)
        br_kv_archive_write_question(kv, &w, sync->paths[sync->path_count - ++count]);
    return ask_question(kv, &sync->suppliers[0], BR_KV_ARCHIVE, &w, count, 0);
}

/*
 * If we lack an eighth of the keys, we ask for long lists and save a level of the tree. Most short lists would
 * differ anyway, so the long ones cost no more bytes.
 */
bool br_kv_ask_branches(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    bool is_bulk = br_kv_lacks_much(kv) && sync->ours.key_count < sync->digest.key_count / 8 * 7;
    struct br_writer w =
        begin_question(kv, BR_KV_BRANCHES, BR_KV_BEGIN_MAX + 8 + BR_KV_PATHS_MAX * 16, is_bulk ? BR_KV_BULK : 0);
    size_t expected = 0, size = wanted_answer_size(kv, &sync->suppliers[0]);
    uint32_t count = 0;
    br_write_u64(&w, sync->salt);
    while (count < sync->path_count && count < BR_KV_PATHS_MAX && expected < size) {
        struct br_kv_path path = sync->paths[sync->path_count - ++count];
        uint64_t keys = path.depth < 16 ? sync->digest.key_count >> 4 * path.depth : 0;
        bool is_leaf = keys <= (is_bulk ? BR_KV_BULK_LEAF_KEYS : BR_KV_LEAF_KEYS);
        expected += is_leaf ? ((size_t)keys + 1) * LEAF_KEY_BYTES : BRANCH_BYTES;
        br_kv_write_path(&w, path);
    }
    return ask_question(kv, &sync->suppliers[0], BR_KV_BRANCHES, &w, count, expected);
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

/*
 * The supplier knows only two limits for its answer, BR_KV_CHUNK and BR_KV_BULK_MAX. To stay within our window, we
 * limit the number of keys, once an answer has shown how large a key is.
 */
bool br_kv_ask_keys(struct br_kv *kv, struct br_kv_supplier *supplier, uint32_t count_max)
{
    struct br_kv_sync *sync = &kv->sync;
    BR_ASSERT(count_max <= sync->wanted_count);
    size_t size = wanted_answer_size(kv, supplier);
    size_t key_size = sync->fetched_keys == 0 ? 0 : (size_t)(sync->fetched_bytes / sync->fetched_keys);
    bool is_bulk = key_size == 0 ? size == BR_KV_BULK_MAX : supplier->window > BR_KV_CHUNK;
    struct br_writer w = begin_question(kv, BR_KV_WANT, BR_KV_CHUNK, is_bulk ? BR_KV_BULK : 0);
    uint32_t count = 0, most = is_bulk ? BULK_WANTS_MAX : BR_KV_WANTS_MAX;
    while (!w.failed && count < count_max && count < most && count * key_size < size) {
        size_t before = br_writer_size(&w);
        struct br_kv_wanted *wanted = &sync->wanted[sync->wanted_count - 1 - count];
        if (br_kv_sync_has_arrived(kv, wanted)) {
            memmove(wanted, wanted + 1, count * sizeof *wanted);
            sync->wanted_count--;
            count_max--;
            continue;
        }
        if (supplier->node == sync->node)
            write_wants(kv, &w, wanted);
        else
            br_kv_write_want(&w, &(struct br_kv_want){.hash = wanted->hash});
        if (w.failed) {
            br_writer_rewind(&w, before);
            break;
        }
        count++;
    }
    if (count == 0)
        return count_max == 0;
    return ask_question(kv, supplier, BR_KV_WANT, &w, count, key_size == 0 ? size : count * key_size);
}

/* ------------------------------------------------------------------ the end of a question */

static struct br_kv_question *close_question(struct br_kv_question **place)
{
    struct br_kv_question *question = *place;
    *place = question->next;
    question->supplier->open--;
    question->supplier->expected -= question->expected;
    return question;
}

struct br_kv_question *br_kv_question_take(struct br_kv *kv, bruit_node from, uint64_t id, size_t size)
{
    struct br_kv_question **place = &kv->sync.questions;
    while (*place != NULL && ((*place)->id != id || (*place)->supplier->node != from))
        place = &(*place)->next;
    if (*place == NULL)
        return NULL;
    struct br_kv_question *question = close_question(place);
    question->supplier->received += size;
    adjust_window(kv, question);
    for (struct br_kv_question *later = *place; later != NULL; later = later->next)
        if (later->supplier == question->supplier) /* its answer has waited behind this one */
            later->repeat_at = answer_due_at(kv, later);
    return question;
}

void br_kv_question_return_keys(struct br_kv *kv, struct br_kv_question *question)
{
    BR_ASSERT(question->kind == BR_KV_WANT);
    for (uint32_t i = 0; i < question->count; i++)
        br_kv_sync_queue_key(kv, question->items[i].key);
    question->count = 0;
}

void br_kv_question_free(struct br_kv *kv, struct br_kv_question *question)
{
    br_buf_drop(kv->alloc, question->message);
    br_alloc_free(kv->alloc, question, sizeof *question + question->capacity * sizeof *question->items);
}

void br_kv_questions_dismiss(struct br_kv *kv, struct br_kv_supplier *mirror)
{
    BR_ASSERT(mirror->node != kv->sync.node);
    for (struct br_kv_question **place = &kv->sync.questions; *place != NULL;)
        if ((*place)->supplier == mirror) {
            br_kv_question_return_keys(kv, *place);
            br_kv_question_free(kv, close_question(place));
        } else {
            place = &(*place)->next;
        }
    mirror->node = 0;
    kv->sync.resume_at = br_kv_now(kv);
}

void br_kv_questions_release(struct br_kv *kv)
{
    while (kv->sync.questions != NULL)
        br_kv_question_free(kv, close_question(&kv->sync.questions));
    kv->sync.mirror_count = 0;
}

/* ------------------------------------------------------------------ time */

static struct br_kv_question *next_due_question(const struct br_kv *kv)
{
    struct br_kv_question *first = kv->sync.questions;
    for (struct br_kv_question *question = first; question != NULL; question = question->next)
        first = question->repeat_at < first->repeat_at ? question : first;
    return first;
}

bruit_time br_kv_questions_deadline(const struct br_kv *kv)
{
    return kv->sync.questions == NULL ? BRUIT_NEVER : next_due_question(kv)->repeat_at;
}

bool br_kv_questions_tick(struct br_kv *kv)
{
    for (struct br_kv_question *late; (late = next_due_question(kv)) != NULL && late->repeat_at <= br_kv_now(kv);) {
        if (late->supplier->node != kv->sync.node) {
            br_kv_questions_dismiss(kv, late->supplier);
        } else if (late->kind != BR_KV_DIGEST &&
                   br_kv_holds_question(kv, kv->sync.node, late->asked_at + late->attempts * ARRIVAL_TIME)) {
            late->holds_left = QUIET_HOLDS;
            late->repeat_at = br_time_add(br_kv_now(kv), BR_KV_HOLD);
        } else if (late->holds_left > 0) {
            late->holds_left--;
            late->repeat_at = br_time_add(br_kv_now(kv), BR_KV_HOLD);
        } else if (late->attempts >= ATTEMPTS) {
            return false;
        } else {
            if (bruit_host_uplink(kv->host) != 0) /* the peer may be unable to dial us with a large answer */
                br_kv_expect_large(kv, kv->sync.node, SIZE_MAX);
            send_question(kv, late);
            if (late->kind == BR_KV_DIGEST)
                br_kv_search_peer(kv);
        }
    }
    return true;
}
