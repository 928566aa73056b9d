/*
 * The keys and values of counters (docs/spec/counters.md#format).
 *
 *     BR_KV_COUNTERS name 0        the reset record: for each entry its ID and tally, in the order of the IDs
 *     BR_KV_COUNTERS name 0 ID     an entry: a tally, and a u16 with the slack in milliseconds
 *
 * A tally is the u64 number of adds and their i64 sum. So all keys of a counter lie together, in the order of names.
 */
#ifndef BR_CODEC_COUNTER_RECORD_H
#define BR_CODEC_COUNTER_RECORD_H

#include "codec/kv.h"

#include <bruit/counter.h>

#define BR_COUNTER_PREFIX_SIZE (sizeof BR_KV_COUNTERS - 1)
#define BR_COUNTER_ID_SIZE 10
#define BR_COUNTER_ENTRY_SIZE 18
#define BR_COUNTER_RESET_ITEM_SIZE (BR_COUNTER_ID_SIZE + 16)
#define BR_COUNTER_SLACK_MAX (2 * BRUIT_SECOND)

_Static_assert(BR_COUNTER_PREFIX_SIZE + BRUIT_COUNTER_NAME_MAX + 1 + BR_COUNTER_ID_SIZE <= BR_KV_KEY_MAX, "a key fits");
_Static_assert(BRUIT_COUNTER_RESET_MAX <= BR_KV_SMALL_VALUE_MAX / BR_COUNTER_RESET_ITEM_SIZE, "a reset record fits");

struct br_counter_tally {
    uint64_t adds; /* orders the states of an entry, whose sum may also fall */
    int64_t sum;
};

struct br_counter_entry {
    uint8_t id[BR_COUNTER_ID_SIZE];
    struct br_counter_tally tally;
    bruit_time slack; /* it ends together with an entry that ends up to so much earlier */
    bruit_time end;   /* travels as the lifetime of the value */
};

static inline bool br_counter_is_name(struct bruit_bytes name)
{
    return name.size > 0 && name.size <= BRUIT_COUNTER_NAME_MAX && memchr(name.data, 0, name.size) == NULL;
}

/* What an entry takes of the store: its key and its value. */
static inline size_t br_counter_entry_bytes(struct bruit_bytes name)
{
    return BR_COUNTER_PREFIX_SIZE + name.size + 1 + BR_COUNTER_ID_SIZE + BR_COUNTER_ENTRY_SIZE;
}

/* Members of 0.7 list the keys, so an ID is printable: six bits in each byte. */
static inline void br_counter_make_id(uint8_t id[BR_COUNTER_ID_SIZE], uint64_t random)
{
    for (size_t i = 0; i < BR_COUNTER_ID_SIZE; i++)
        id[i] = (uint8_t)('0' + (random >> 6 * i & 63));
}

/* The key of an entry, or with `id` NULL that of the reset record. The keys of all entries begin with the latter. */
static inline struct bruit_bytes br_counter_key(uint8_t key[BR_KV_KEY_MAX], struct bruit_bytes name, const uint8_t *id)
{
    struct br_writer w;
    BR_ASSERT(name.size <= BRUIT_COUNTER_NAME_MAX);
    br_writer_init(&w, key, BR_KV_KEY_MAX);
    br_write_bytes(&w, br_bytes_text(BR_KV_COUNTERS));
    br_write_bytes(&w, name);
    br_write_u8(&w, 0);
    br_write_bytes(&w, br_bytes(id, id == NULL ? 0 : BR_COUNTER_ID_SIZE));
    return br_writer_bytes(&w);
}

/* The name in a key with br_kv_is_counter(), and in *id what follows it. Empty: the key is malformed. */
static inline struct bruit_bytes br_counter_split_key(struct bruit_bytes key, struct bruit_bytes *id)
{
    struct br_reader r;
    br_reader_init(&r, key);
    (void)br_read_bytes(&r, BR_COUNTER_PREFIX_SIZE);
    const uint8_t *zero = r.failed ? NULL : memchr(r.at, 0, br_reader_left(&r));
    struct bruit_bytes name = br_read_bytes(&r, zero == NULL ? 0 : (size_t)(zero - r.at));
    (void)br_read_u8(&r);
    *id = br_reader_rest(&r);
    return br_counter_is_name(name) ? name : br_bytes(NULL, 0);
}

static inline struct br_counter_tally br_counter_read_tally(struct br_reader *r)
{
    struct br_counter_tally tally = {.adds = br_read_u64(r)};
    uint64_t bits = br_read_u64(r);
    memcpy(&tally.sum, &bits, sizeof bits);
    return tally;
}

static inline void br_counter_write_tally(struct br_writer *w, struct br_counter_tally tally)
{
    br_write_u64(w, tally.adds);
    br_write_u64(w, (uint64_t)tally.sum);
}

/* Fills all but `end`. Returns false if the key or the value is no entry's. A later release may append to the value. */
static inline bool br_counter_read_entry(struct bruit_bytes key, struct bruit_bytes value, struct br_counter_entry *out)
{
    struct bruit_bytes id;
    struct br_reader r;
    if (br_counter_split_key(key, &id).size == 0 || id.size != BR_COUNTER_ID_SIZE)
        return false;
    memcpy(out->id, id.data, id.size);
    br_reader_init(&r, value);
    out->tally = br_counter_read_tally(&r);
    out->slack = br_read_u16(&r) * BRUIT_MILLISECOND;
    return !r.failed && out->slack <= BR_COUNTER_SLACK_MAX;
}

static inline struct bruit_bytes br_counter_write_entry(uint8_t value[BR_COUNTER_ENTRY_SIZE],
                                                        const struct br_counter_entry *entry)
{
    struct br_writer w;
    br_writer_init(&w, value, BR_COUNTER_ENTRY_SIZE);
    br_counter_write_tally(&w, entry->tally);
    br_write_u16(&w, (uint16_t)(entry->slack / BRUIT_MILLISECOND));
    return br_writer_bytes(&w);
}

static inline void br_counter_write_reset_item(struct br_writer *w, const uint8_t *id, struct br_counter_tally tally)
{
    br_write_bytes(w, br_bytes(id, BR_COUNTER_ID_SIZE));
    br_counter_write_tally(w, tally);
}

/* What a reset record says of an entry; zeros if it does not name it. */
static inline struct br_counter_tally br_counter_find_reset(struct bruit_bytes record, const uint8_t *id)
{
    for (size_t low = 0, high = record.size / BR_COUNTER_RESET_ITEM_SIZE; low < high;) {
        size_t middle = (low + high) / 2;
        struct br_reader r;
        br_reader_init(&r, record);
        (void)br_read_bytes(&r, middle * BR_COUNTER_RESET_ITEM_SIZE);
        int order = br_bytes_compare(br_read_bytes(&r, BR_COUNTER_ID_SIZE), br_bytes(id, BR_COUNTER_ID_SIZE));
        if (order == 0)
            return br_counter_read_tally(&r);
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return (struct br_counter_tally){0};
}

#endif
