/* The keys that a request to /v1/kv lists, and a copy of one moment of them that is made in steps (decision 0140). */
#ifndef BR_AGENT_CONSUL_LISTING_H
#define BR_AGENT_CONSUL_LISTING_H

#include "agent/consul/indexes.h"
#include "agent/http/request.h"

#include <bruit/kv.h>

/* What Consul's API shows of a key. */
struct br_kv_row {
    struct bruit_bytes key, value;
    uint64_t flags;
    uint64_t modify_index; /* of value and flags together */
};

/* The row borrows the bytes of `entry`. */
struct br_kv_row br_kv_row_of(const struct br_indexes *indexes, const struct bruit_engine *engine,
                              const struct bruit_kv_entry *entry);
void br_kv_row_write(struct br_json *json, const struct br_kv_row *row);

/* Reads the first key behind `after` that the request asks for and its token may read. Reserved keys are left out. */
bool br_listing_next(const struct br_http_request *request, struct bruit_bytes after, struct bruit_kv_entry *out);

/* From calloc(). Each step may get another request, but with the same parameters and the same key filter. */
struct br_listing {
    struct {
        struct bruit_bytes separator; /* borrowed from the request of a step that copies */
        size_t prefix_size;
        bool is_keys_only;
    } form;
    struct br_kv_row **rows; /* owned, sorted by key; the first `written_count` are freed */
    size_t count, written_count;
    size_t size_min, written_size; /* of the rows as compact JSON */
    uint64_t cursor;               /* the rows have all changes up to here */
    uint64_t index_max;            /* of all rows so far; a row that has gone has a delete above it */
    size_t copies_per_step;
    bool is_copied; /* the rows show the store as it was in the step that set this */
    size_t walked_size;
    uint8_t walked[BRUIT_KV_KEY_MAX]; /* the greatest key that the rows cover */
};

/* Copies some more keys. Returns false after it has answered with an error. */
bool br_listing_copy(struct br_listing *listing, struct br_http_request *request);

/* Once `is_copied`: appends some rows to the open array. Returns true after the last row or an error. */
bool br_listing_write(struct br_listing *listing, struct br_http_request *request);

void br_listing_free(void *listing);

#endif
