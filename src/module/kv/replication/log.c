/*
 * The log: the encoded writes of the last seconds, ours and those that have come in batches. Floods (flood.c) and
 * feeds (bursts.c) serve each peer from it at that peer's speed, so a slow one delays nobody. A peer that falls out of
 * the log sees a gap and repairs it with a comparison.
 */
#include "base/check.h"
#include "module/kv/replication/targets.h"

#define LOG_SIZE_MAX 8388608
/* Beyond this size, the log may use only the part of bytes_max that the store leaves free, so their peaks do not
 * add up. */
#define LOG_SIZE_OWN 3145728

#define SEGMENTS_MAX 4096
#define SEGMENT_SIZE 32768
#define SEGMENT_TIME (500 * BRUIT_MILLISECOND)

/* Half of the default changes_max, so that one batch does not cause a gap for watchers. */
#define BATCH_WRITES_MAX 2048

/*
 * For a feed: writes of one actor, by ascending counter. Each has a header, so that batches are cut without decoding.
 * For a flood: writes of any actors that have come from one member. They have no headers, and are sent together.
 */
struct segment {
    uint8_t *data; /* owned */
    size_t size;
    size_t capacity;
    struct br_kv_dot last; /* for a feed */
    bruit_node source;     /* for a flood; else 0 */
    uint32_t count;
    bruit_time opened_at;
};
#define HEADER_SIZE 12 /* u64 counter, u32 size */

void br_kv_log_init(struct br_kv *kv)
{
    br_ring_init(&kv->log.segments, kv->alloc, sizeof(struct segment), SEGMENTS_MAX);
    kv->log.first = 1;
}

static void drop_oldest(struct br_kv *kv)
{
    struct segment *oldest = br_ring_front(&kv->log.segments);
    BR_ASSERT(kv->log.size >= oldest->capacity);
    kv->log.size -= oldest->capacity;
    br_alloc_free(kv->alloc, oldest->data, oldest->capacity);
    (void)br_ring_pop(&kv->log.segments);
    kv->log.first++;
}

void br_kv_log_fini(struct br_kv *kv)
{
    while (br_ring_count(&kv->log.segments) > 0)
        drop_oldest(kv);
    br_ring_fini(&kv->log.segments);
}

bruit_time br_kv_log_deadline(const struct br_kv *kv)
{
    if (br_ring_count(&kv->log.segments) == 0)
        return BRUIT_NEVER;
    const struct segment *oldest = br_ring_front(&kv->log.segments);
    return br_time_add(oldest->opened_at, BR_KV_LOG_RETENTION);
}

void br_kv_log_expire(struct br_kv *kv)
{
    while (br_kv_log_deadline(kv) <= br_kv_now(kv))
        drop_oldest(kv);
}

/* ------------------------------------------------------------------ appending */

/* The log must not take the memory that the store needs. */
static bool is_log_full(const struct br_kv *kv)
{
    size_t size = kv->log.size;
    bool takes_room_of_store =
        size > LOG_SIZE_OWN && br_kv_store_live_bytes(&kv->store) + (size - LOG_SIZE_OWN) > kv->options.bytes_max;
    return size > LOG_SIZE_MAX || size > kv->options.bytes_max / 2 || takes_room_of_store ||
           br_ring_is_full(&kv->log.segments) || !br_alloc_has_room(kv->alloc, 4 * size);
}

static struct segment *segment_for(struct br_kv *kv, bruit_node source, struct br_kv_dot dot, size_t size)
{
    struct br_ring *segments = &kv->log.segments;
    uint32_t count = br_ring_count(segments);
    struct segment *segment = count == 0 ? NULL : br_ring_at(segments, count - 1);
    if (segment != NULL && segment->source == source && segment->last.actor == dot.actor &&
        (source != 0 ? kv->log.sent < br_kv_log_end(kv) : segment->last.counter < dot.counter) &&
        segment->size + size <= SEGMENT_SIZE && br_time_since(segment->opened_at, br_kv_now(kv)) < SEGMENT_TIME)
        return segment;
    while (br_ring_count(segments) > 0 && is_log_full(kv))
        drop_oldest(kv);
    segment = br_kv_next_peer(kv, 0) == 0 ? NULL : br_ring_push(segments);
    if (segment != NULL)
        *segment = (struct segment){.last.actor = dot.actor, .source = source, .opened_at = br_kv_now(kv)};
    return segment;
}

/* A single write gets only the memory that it needs. */
static bool grow_segment(struct br_kv *kv, struct segment *segment, size_t size)
{
    if (segment->size + size <= segment->capacity)
        return true;
    size_t capacity = segment->size == 0 ? size : 4 * (segment->size + size);
    if (segment->size > 0 && capacity > SEGMENT_SIZE)
        capacity = SEGMENT_SIZE;
    uint8_t *data = br_alloc_resize(kv->alloc, segment->data, segment->capacity, capacity);
    if (data == NULL)
        return false;
    kv->log.size += capacity - segment->capacity;
    segment->data = data;
    segment->capacity = capacity;
    return true;
}

bool br_kv_log_append(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes item)
{
    struct br_writer w;
    size_t size = HEADER_SIZE + item.size;
    struct segment *segment = segment_for(kv, 0, dot, size);
    if (segment == NULL || !grow_segment(kv, segment, size))
        return false;
    br_writer_init(&w, segment->data + segment->size, segment->capacity - segment->size);
    br_write_u64(&w, dot.counter);
    br_write_u32(&w, (uint32_t)item.size);
    br_write_bytes(&w, item);
    BR_ASSERT(!w.failed);
    segment->size += size;
    segment->last = dot;
    return true;
}

bool br_kv_log_queue(struct br_kv *kv, bruit_node source, struct bruit_bytes item, size_t following)
{
    BR_ASSERT(source != 0);
    struct segment *segment = segment_for(kv, source, (struct br_kv_dot){0}, item.size);
    bool takes_all = segment != NULL && segment->size == 0 && item.size + following <= SEGMENT_SIZE;
    if (segment == NULL || !grow_segment(kv, segment, item.size + (takes_all ? following : 0)))
        return false;
    memcpy(segment->data + segment->size, item.data, item.size);
    segment->size += item.size;
    segment->count++;
    return true;
}

/* ------------------------------------------------------------------ answering pulls */

struct batch {
    bruit_node to;
    struct br_writer w;
    struct br_kv_dot last; /* the receiver has the writes up to this one, or they are in `w` */
    size_t size_wanted;    /* the last write may exceed it */
    uint32_t count;
};

static bool batch_needs(const struct batch *batch, const struct segment *segment)
{
    return segment->last.actor == batch->last.actor && segment->last.counter > batch->last.counter;
}

static void add_segment(const struct br_kv *kv, struct batch *batch, const struct segment *segment)
{
    struct br_reader r;
    br_reader_init(&r, br_bytes(segment->data, segment->size));
    while (br_reader_left(&r) > 0 && br_writer_size(&batch->w) < batch->size_wanted &&
           batch->count < BATCH_WRITES_MAX) {
        uint64_t counter = br_read_u64(&r);
        struct bruit_bytes item = br_read_bytes(&r, br_read_u32(&r));
        BR_ASSERT(!r.failed);
        if (counter <= batch->last.counter || !br_kv_item_suits(kv, item, batch->to))
            continue;
        br_write_bytes(&batch->w, item);
        batch->last.counter = counter;
        batch->count++;
    }
}

/*
 * Without budget we send an empty batch, and the peer pulls again. We do so too while questions are parked, or
 * batches would leave no budget for their answers.
 */
size_t br_kv_log_allowed_size(struct br_kv *kv, uint64_t wanted)
{
    uint64_t most = BR_KV_BULK_MAX;
    if (kv->budget.rate != 0)
        most = kv->server.parked_count == 0 && br_kv_budget_has(&kv->budget, br_kv_now(kv)) ? BR_KV_CHUNK : 0;
    return (size_t)(wanted < most ? wanted : most);
}

void br_kv_on_pull(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    const struct br_ring *segments = &kv->log.segments;
    struct br_kv_position pull;
    br_kv_read_position(r, &pull);
    if (r->failed)
        return;
    br_kv_loss_on_echo(kv, pull.after, true);
    /* After a long pause of this process, we would otherwise send writes that were replaced long ago. */
    br_kv_log_expire(kv);
    struct batch batch = {.to = from, .last = pull.after, .size_wanted = br_kv_log_allowed_size(kv, pull.extent)};
    struct br_kv_position answer = {.after = pull.after};
    size_t available = 0, largest = 0;
    for (uint32_t i = 0; i < br_ring_count(segments); i++) {
        const struct segment *segment = br_ring_at(segments, i);
        if (!batch_needs(&batch, segment))
            continue;
        available += segment->size;
        largest = segment->size > largest ? segment->size : largest;
        answer.extent = segment->last.counter;
    }
    size_t most = batch.size_wanted + largest;
    batch.w = br_kv_scratch_writer(kv, BR_KV_BEGIN_MAX + 32 + (available < most ? available : most));
    br_kv_begin_extension(&batch.w, BR_KV_BATCH, br_kv_own_name(kv));
    br_kv_write_position(&batch.w, &answer);
    for (uint32_t i = 0; i < br_ring_count(segments); i++)
        if (batch_needs(&batch, br_ring_at(segments, i)))
            add_segment(kv, &batch, br_ring_at(segments, i));
    if (!batch.w.failed && br_kv_send(kv, from, br_writer_bytes(&batch.w)) == 0 && batch.count > 0)
        br_kv_budget_take(&kv->budget, br_writer_size(&batch.w));
}

/* ------------------------------------------------------------------ batches of a flood */

uint64_t br_kv_log_end(const struct br_kv *kv)
{
    return kv->log.first + br_ring_count(&kv->log.segments);
}

/* The segment at this position if `to` needs it, else NULL. A huge value has a segment to itself. */
static const struct segment *queued_for(const struct br_kv *kv, const struct br_kv_target *to, uint64_t position)
{
    BR_ASSERT(position >= kv->log.first);
    const struct segment *segment = br_ring_at(&kv->log.segments, (uint32_t)(position - kv->log.first));
    bool is_needed = segment->source != 0 && segment->source != to->node && segment->size > 0 &&
                     (to->source == 0 || segment->source == to->source) &&
                     br_kv_item_suits(kv, br_bytes(segment->data, segment->size), to->node);
    return is_needed ? segment : NULL;
}

uint64_t br_kv_log_measure(struct br_kv *kv, const struct br_kv_target *to, size_t size_wanted, size_t size_max,
                           size_t *size)
{
    uint32_t count = 0;
    *size = 0;
    uint64_t position = to->position < kv->log.first ? kv->log.first : to->position;
    for (; position < br_kv_log_end(kv); position++) {
        const struct segment *segment = queued_for(kv, to, position);
        if (segment == NULL)
            continue;
        if (*size >= size_wanted || *size + segment->size > size_max ||
            (count > 0 && count + segment->count > BATCH_WRITES_MAX))
            break;
        *size += segment->size;
        count += segment->count;
    }
    kv->log.sent = position > kv->log.sent ? position : kv->log.sent;
    return position;
}

void br_kv_log_copy(const struct br_kv *kv, const struct br_kv_target *to, uint64_t position, uint64_t end,
                    struct br_writer *w)
{
    for (position = position < kv->log.first ? kv->log.first : position; position < end; position++) {
        const struct segment *segment = queued_for(kv, to, position);
        if (segment != NULL)
            br_write_bytes(w, br_bytes(segment->data, segment->size));
    }
}

void br_kv_log_verify(const struct br_kv *kv)
{
    size_t size = 0;
    for (uint32_t i = 0; i < br_ring_count(&kv->log.segments); i++) {
        const struct segment *segment = br_ring_at(&kv->log.segments, i);
        BR_ASSERT(segment->size <= segment->capacity);
        BR_ASSERT((segment->size == 0) == (segment->last.counter == 0 && segment->count == 0));
        BR_ASSERT(segment->capacity <= SEGMENT_SIZE || segment->capacity == segment->size);
        size += segment->capacity;
    }
    BR_ASSERT(size == kv->log.size);
}
