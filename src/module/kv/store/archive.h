/*
 * The archive: writes that are known to be replaced or deleted, of actors that have no value left. It only grows, and
 * the union of two archives is an archive. Together with the context (context.h) it is all that a store has seen.
 *
 * It is a sorted set of ranges of dots, kept in their encoded form, usually nine bytes for an actor:
 *
 *     range   u64 place, number: twice the last counter, plus 1 if the first is not 1; if so, the first counter
 *
 * The *place* of an actor is a permutation of its ID, so that any IDs fill the buckets evenly. Ranges ascend by place
 * and counter, and those of one actor do not touch. So equal sets have equal bytes. A bucket has the places with the
 * same first three half bytes; it is the unit of memory and of records on disk. Paths (codec/kv.h) select places.
 */
#ifndef BR_MODULE_KV_STORE_ARCHIVE_H
#define BR_MODULE_KV_STORE_ARCHIVE_H

#include "base/alloc.h"
#include "module/kv/store/item.h"

#define BR_KV_BUCKETS 4096
/* A bucket fits into one answer. All together hold some 20 million actors. */
#define BR_KV_BUCKET_MAX 46080
#define BR_KV_RANGE_SIZE_MAX 28

struct br_kv_archive {
    struct br_alloc *alloc;
    struct br_kv_bucket *buckets; /* owned; NULL while the archive is empty */
    uint64_t sum;                 /* equal archives have equal sums */
    uint64_t count;               /* of ranges */
    uint32_t unsaved_count;       /* buckets that have changed since br_kv_archive_take_unsaved() */
    uint32_t unsaved_next;
};

struct br_kv_archive_sum {
    uint64_t sum;
    uint64_t count;
    size_t size; /* of the encoded ranges */
};

void br_kv_archive_init(struct br_kv_archive *a, struct br_alloc *alloc);
void br_kv_archive_fini(struct br_kv_archive *a);

/* Finds the range of an actor that has `counter`, or else its next one. Cost: a scan of one bucket. */
bool br_kv_archive_find(const struct br_kv_archive *a, uint64_t actor, uint64_t counter, struct br_kv_run *run);
bool br_kv_archive_covers(const struct br_kv_archive *a, uint64_t actor, struct br_kv_run run);
/* The counter up to which all writes of an actor are archived, or 0. */
uint64_t br_kv_archive_base(const struct br_kv_archive *a, uint64_t actor);

/* Cost: a scan of all buckets. */
uint64_t br_kv_archive_count_dots(const struct br_kv_archive *a);

/* These three return BR_KV_ACCEPTED, or why not. After a refusal a part may have been added. */
enum br_kv_refusal br_kv_archive_add(struct br_kv_archive *a, uint64_t actor, struct br_kv_run run);
/* Adds encoded ranges, which must all lie below `path`. If they are BR_KV_MALFORMED, nothing is added. */
enum br_kv_refusal br_kv_archive_merge(struct br_kv_archive *a, struct br_kv_path path, struct bruit_bytes ranges);
/* Adds all of `other`, and empties it. */
enum br_kv_refusal br_kv_archive_absorb(struct br_kv_archive *a, struct br_kv_archive *other);

struct br_kv_archive_sum br_kv_archive_sum(const struct br_kv_archive *a, struct br_kv_path path);
/* Writes the ranges below a path. */
void br_kv_archive_write(const struct br_kv_archive *a, struct br_kv_path path, struct br_writer *w);

/* For the disk. A bucket is unsaved from a change until it is taken. */
struct br_kv_path br_kv_bucket_path(uint32_t bucket);
bool br_kv_archive_is_unsaved(const struct br_kv_archive *a, uint64_t actor);
void br_kv_archive_set_unsaved(struct br_kv_archive *a, uint32_t bucket, bool is_unsaved);
/* Returns an unsaved bucket, which then counts as saved; or BR_KV_NONE. */
uint32_t br_kv_archive_take_unsaved(struct br_kv_archive *a);

#endif
