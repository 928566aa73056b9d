/* The archive; see archive.h. */
#include "module/kv/store/archive.h"

#include "base/check.h"
#include "base/rng.h"

#define BUCKET_DEPTH 3
#define BUCKET_SHIFT 52

struct br_kv_bucket {
    uint8_t *ranges; /* owned */
    uint64_t sum;
    uint16_t size;
    uint16_t count;
    bool is_unsaved;
};
_Static_assert(BR_KV_BUCKET_MAX <= UINT16_MAX, "the size of a bucket fits its field");

struct seq_range {
    uint64_t place;
    struct br_kv_run run;
};

static uint64_t hash_range(const struct seq_range *range)
{
    return br_mix64(br_mix64(br_mix64(range->place) + range->run.from) + range->run.to);
}

/* False at the end, and if the range is malformed. */
static bool read_range(struct br_reader *r, struct seq_range *range)
{
    if (br_reader_left(r) == 0)
        return false;
    range->place = br_read_u64(r);
    uint64_t tag = br_kv_read_number(r, 2 * BR_KV_COUNTER_MAX + 1);
    range->run.to = tag >> 1;
    range->run.from = tag & 1 ? br_kv_read_number(r, range->run.to) : 1;
    if (range->place == 0 || range->run.to == 0 || range->run.from < 1 + (tag & 1))
        br_reader_fail(r);
    return !r->failed;
}

static void write_seq_range(struct br_writer *w, const struct seq_range *range)
{
    br_write_u64(w, range->place);
    br_kv_write_number(w, 2 * range->run.to + (range->run.from > 1));
    if (range->run.from > 1)
        br_kv_write_number(w, range->run.from);
}

static struct br_reader read_bucket(const struct br_kv_archive *a, uint32_t index)
{
    BR_ASSERT(index < BR_KV_BUCKETS);
    struct br_reader r;
    br_reader_init(&r,
                   a->buckets == NULL ? br_bytes(NULL, 0) : br_bytes(a->buckets[index].ranges, a->buckets[index].size));
    return r;
}

static uint32_t bucket_of(uint64_t place)
{
    return (uint32_t)(place >> BUCKET_SHIFT);
}

uint64_t br_kv_archive_count_dots(const struct br_kv_archive *a)
{
    uint64_t count = 0;
    struct seq_range range;
    for (uint32_t i = 0; a->buckets != NULL && i < BR_KV_BUCKETS; i++)
        for (struct br_reader r = read_bucket(a, i); read_range(&r, &range);)
            count += range.run.to - range.run.from + 1;
    return count;
}

void br_kv_archive_init(struct br_kv_archive *a, struct br_alloc *alloc)
{
    *a = (struct br_kv_archive){.alloc = alloc};
}

void br_kv_archive_fini(struct br_kv_archive *a)
{
    for (uint32_t i = 0; a->buckets != NULL && i < BR_KV_BUCKETS; i++)
        br_alloc_free(a->alloc, a->buckets[i].ranges, a->buckets[i].size);
    br_alloc_free(a->alloc, a->buckets, BR_KV_BUCKETS * sizeof *a->buckets);
    br_kv_archive_init(a, a->alloc);
}

/* ------------------------------------------------------------------ reading */

bool br_kv_archive_find(const struct br_kv_archive *a, uint64_t actor, uint64_t counter, struct br_kv_run *run)
{
    uint64_t place = br_mix64(actor);
    struct br_reader r = read_bucket(a, bucket_of(place));
    for (struct seq_range range; read_range(&r, &range) && range.place <= place;)
        if (range.place == place && range.run.to >= counter) {
            *run = range.run;
            return true;
        }
    return false;
}

bool br_kv_archive_covers(const struct br_kv_archive *a, uint64_t actor, struct br_kv_run run)
{
    struct br_kv_run found;
    return br_kv_archive_find(a, actor, run.to, &found) && found.from <= run.from;
}

uint64_t br_kv_archive_base(const struct br_kv_archive *a, uint64_t actor)
{
    struct br_kv_run first;
    return br_kv_archive_find(a, actor, 1, &first) && first.from == 1 ? first.to : 0;
}

static uint32_t count_buckets(const struct br_kv_archive *a, struct br_kv_path path)
{
    if (a->buckets == NULL)
        return 0;
    return path.depth >= BUCKET_DEPTH ? 1 : (uint32_t)BR_KV_BUCKETS >> 4 * path.depth;
}

/* The part of a bucket that lies below a path deeper than buckets. */
static struct bruit_bytes cut_bucket(const struct br_kv_archive *a, struct br_kv_path path,
                                     struct br_kv_archive_sum *sum)
{
    struct br_reader r = read_bucket(a, bucket_of(path.prefix));
    const uint8_t *first = r.at;
    for (struct seq_range range; read_range(&r, &range);) {
        if (range.place < path.prefix) {
            first = r.at;
        } else if (br_kv_path_has(path, range.place)) {
            sum->sum ^= hash_range(&range);
            sum->count++;
            sum->size = (size_t)(r.at - first);
        }
    }
    return br_bytes(first, sum->size);
}

struct br_kv_archive_sum br_kv_archive_sum(const struct br_kv_archive *a, struct br_kv_path path)
{
    struct br_kv_archive_sum sum = {0};
    if (path.depth > BUCKET_DEPTH) {
        (void)cut_bucket(a, path, &sum);
        return sum;
    }
    for (uint32_t i = 0; i < count_buckets(a, path); i++) {
        const struct br_kv_bucket *bucket = &a->buckets[bucket_of(path.prefix) + i];
        sum.sum ^= bucket->sum;
        sum.count += bucket->count;
        sum.size += bucket->size;
    }
    return sum;
}

void br_kv_archive_write(const struct br_kv_archive *a, struct br_kv_path path, struct br_writer *w)
{
    if (path.depth > BUCKET_DEPTH) {
        br_write_bytes(w, cut_bucket(a, path, &(struct br_kv_archive_sum){0}));
        return;
    }
    for (uint32_t i = 0; i < count_buckets(a, path); i++) {
        const struct br_kv_bucket *bucket = &a->buckets[bucket_of(path.prefix) + i];
        br_write_bytes(w, br_bytes(bucket->ranges, bucket->size));
    }
}

/* ------------------------------------------------------------------ adding */

static bool is_range_before(const struct seq_range *a, const struct seq_range *b)
{
    return a->place != b->place ? a->place < b->place : a->run.from < b->run.from;
}

static bool ranges_touch(const struct seq_range *earlier, const struct seq_range *later)
{
    return earlier->place == later->place && later->run.from <= earlier->run.to + 1;
}

static void emit_range(struct br_writer *w, const struct seq_range *range, struct br_kv_bucket *out)
{
    if (range->place == 0)
        return;
    write_seq_range(w, range);
    out->sum ^= hash_range(range);
    out->count++;
}

/* Writes the union of two valid lists, and its sum and count to `out`. */
static void unite_ranges(struct br_reader *a, struct br_reader *b, struct br_writer *w, struct br_kv_bucket *out)
{
    struct seq_range next_a = {0}, next_b = {0}, open = {0};
    bool has_a = read_range(a, &next_a), has_b = read_range(b, &next_b);
    while (has_a || has_b) {
        bool takes_a = has_a && (!has_b || is_range_before(&next_a, &next_b));
        struct seq_range next = takes_a ? next_a : next_b;
        if (takes_a)
            has_a = read_range(a, &next_a);
        else
            has_b = read_range(b, &next_b);
        if (!ranges_touch(&open, &next)) {
            emit_range(w, &open, out);
            open = next;
        } else if (next.run.to > open.run.to) {
            open.run.to = next.run.to;
        }
    }
    emit_range(w, &open, out);
}

static void replace_bucket(struct br_kv_archive *a, uint32_t index, struct br_kv_bucket with)
{
    struct br_kv_bucket *bucket = &a->buckets[index];
    a->sum ^= bucket->sum ^ with.sum;
    a->count = a->count - bucket->count + with.count;
    br_alloc_free(a->alloc, bucket->ranges, bucket->size);
    with.is_unsaved = bucket->is_unsaved;
    *bucket = with;
    br_kv_archive_set_unsaved(a, index, true);
}

static enum br_kv_refusal merge_bucket(struct br_kv_archive *a, uint32_t index, struct bruit_bytes ranges)
{
    BR_ASSERT(ranges.size > 0);
    if (a->buckets == NULL)
        a->buckets = br_alloc_array(a->alloc, BR_KV_BUCKETS, sizeof *a->buckets);
    struct br_reader ours = read_bucket(a, index), theirs;
    size_t room = br_reader_left(&ours) + ranges.size;
    uint8_t *bytes = a->buckets == NULL ? NULL : br_alloc_resize(a->alloc, NULL, 0, room);
    if (bytes == NULL)
        return BR_KV_NO_MEMORY;
    struct br_kv_bucket united = {0};
    struct br_writer w;
    br_reader_init(&theirs, ranges);
    br_writer_init(&w, bytes, room);
    unite_ranges(&ours, &theirs, &w, &united);
    BR_ASSERT(!w.failed);
    size_t size = br_writer_size(&w);
    bool is_same = united.sum == a->buckets[index].sum;
    if (size <= BR_KV_BUCKET_MAX && !is_same)
        united.ranges = size == room ? bytes : br_alloc_resize(a->alloc, bytes, room, size);
    if (united.ranges == NULL) {
        br_alloc_free(a->alloc, bytes, room);
        return size > BR_KV_BUCKET_MAX ? BR_KV_ACTORS_FULL : is_same ? BR_KV_ACCEPTED : BR_KV_NO_MEMORY;
    }
    united.size = (uint16_t)size;
    replace_bucket(a, index, united);
    return BR_KV_ACCEPTED;
}

enum br_kv_refusal br_kv_archive_add(struct br_kv_archive *a, uint64_t actor, struct br_kv_run run)
{
    BR_ASSERT(actor != 0);
    BR_ASSERT(run.from > 0 && run.from <= run.to);
    uint8_t bytes[BR_KV_RANGE_SIZE_MAX];
    struct seq_range range = {br_mix64(actor), run};
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    write_seq_range(&w, &range);
    return merge_bucket(a, bucket_of(range.place), br_writer_bytes(&w));
}

static bool are_valid_ranges(struct br_kv_path path, struct bruit_bytes ranges)
{
    struct br_reader r;
    struct seq_range last = {0};
    br_reader_init(&r, ranges);
    for (struct seq_range range; read_range(&r, &range); last = range)
        if (!br_kv_path_has(path, range.place) || !is_range_before(&last, &range) || ranges_touch(&last, &range))
            return false;
    return !r.failed;
}

enum br_kv_refusal br_kv_archive_merge(struct br_kv_archive *a, struct br_kv_path path, struct bruit_bytes ranges)
{
    enum br_kv_refusal refusal = are_valid_ranges(path, ranges) ? BR_KV_ACCEPTED : BR_KV_MALFORMED;
    struct br_reader r;
    br_reader_init(&r, ranges);
    while (refusal == BR_KV_ACCEPTED && br_reader_left(&r) > 0) {
        const uint8_t *first = r.at;
        uint32_t index = bucket_of(br_load_u64(first));
        struct seq_range range;
        while (br_reader_left(&r) > 0 && bucket_of(br_load_u64(r.at)) == index)
            (void)read_range(&r, &range);
        refusal = merge_bucket(a, index, br_bytes(first, (size_t)(r.at - first)));
    }
    return refusal;
}

enum br_kv_refusal br_kv_archive_absorb(struct br_kv_archive *a, struct br_kv_archive *other)
{
    enum br_kv_refusal refusal = BR_KV_ACCEPTED;
    for (uint32_t i = 0; other->buckets != NULL && i < BR_KV_BUCKETS && refusal == BR_KV_ACCEPTED; i++) {
        struct br_kv_bucket *bucket = &other->buckets[i];
        if (bucket->size == 0)
            continue;
        if (a->buckets != NULL && a->buckets[i].size == 0) { /* a newcomer must not hold all of it twice */
            replace_bucket(a, i, *bucket);
            *bucket = (struct br_kv_bucket){0};
        } else {
            refusal = merge_bucket(a, i, br_bytes(bucket->ranges, bucket->size));
        }
    }
    br_kv_archive_fini(other);
    return refusal;
}

/* ------------------------------------------------------------------ the disk */

struct br_kv_path br_kv_bucket_path(uint32_t bucket)
{
    BR_ASSERT(bucket < BR_KV_BUCKETS);
    return (struct br_kv_path){.prefix = (uint64_t)bucket << BUCKET_SHIFT, .depth = BUCKET_DEPTH};
}

bool br_kv_archive_is_unsaved(const struct br_kv_archive *a, uint64_t actor)
{
    return a->buckets != NULL && a->buckets[bucket_of(br_mix64(actor))].is_unsaved;
}

void br_kv_archive_set_unsaved(struct br_kv_archive *a, uint32_t bucket, bool is_unsaved)
{
    BR_ASSERT(bucket < BR_KV_BUCKETS);
    if (a->buckets == NULL || a->buckets[bucket].size == 0 || a->buckets[bucket].is_unsaved == is_unsaved)
        return;
    a->buckets[bucket].is_unsaved = is_unsaved;
    a->unsaved_count = is_unsaved ? a->unsaved_count + 1 : a->unsaved_count - 1;
}

uint32_t br_kv_archive_take_unsaved(struct br_kv_archive *a)
{
    if (a->unsaved_count == 0)
        return BR_KV_NONE;
    while (!a->buckets[a->unsaved_next].is_unsaved)
        a->unsaved_next = (a->unsaved_next + 1) % BR_KV_BUCKETS;
    br_kv_archive_set_unsaved(a, a->unsaved_next, false);
    return a->unsaved_next;
}
