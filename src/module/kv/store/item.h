/* The data that the store of replicated state keeps for each key and sibling, and the names of its errors. */
#ifndef BR_MODULE_KV_STORE_ITEM_H
#define BR_MODULE_KV_STORE_ITEM_H

#include "codec/kv.h"

#define BR_KV_NONE UINT32_MAX

/* Why something was refused. Also the index into br_kv_stats.refused. */
enum br_kv_refusal {
    BR_KV_ACCEPTED,
    BR_KV_NO_MEMORY,
    BR_KV_KEYS_FULL,
    BR_KV_BYTES_FULL,
    BR_KV_SIBLINGS_FULL, /* in number, or above BR_KV_KEY_BYTES_MAX */
    BR_KV_ACTORS_FULL,
    BR_KV_RUNS_FULL,
    BR_KV_VALUE_TOO_LARGE,
    BR_KV_PAST_FULL, /* more is pending than BR_KV_PAST_MAX */
    BR_KV_NOT_MINE,  /* a dot of our own actor that we have not given: see is_impersonated */
    BR_KV_MALFORMED, /* sizes out of bounds, a lifetime without what it needs */
    BR_KV_REFUSAL_END
};

/*
 * The writes that a sibling replaces: all that the context does not cover yet, and some covered ones that others may
 * not know to be replaced (br_kv_sibling_is_shared()). So are the attributes (codec/kv.h) without a field.
 */
struct br_kv_pending {
    uint8_t *data; /* the sibling's, which has room for one pointer only */
    uint32_t count;
    struct br_kv_past past[];
};

/* One sibling as the store holds it. Read only. */
struct br_kv_sibling {
    uint32_t actor : 29;      /* number in the context */
    uint32_t has_writer : 1;  /* its write has the attribute of the writer, which its actor keeps */
    uint32_t is_expired : 1;  /* it is hidden, and that is among the changes: br_kv_store_expire() */
    uint32_t is_outdated : 1; /* the store has had no room for a later write of its key */
    uint32_t key;             /* BR_KV_NONE: a free slot */
    uint32_t next;            /* the next sibling: a weaker one */
    uint32_t value_size : 20;
    uint32_t is_delete : 1;
    uint32_t life : 2; /* enum br_kv_life */
    uint32_t owner_size : 8;
    uint32_t has_pending : 1;
    uint64_t counter;
    uint64_t hlc;
    void *block; /* a struct br_kv_pending if it has one, otherwise its data; use the functions below */
};

/* The data of a sibling is its value, followed by its owner, its absence and its crash timeout, or by its times of
 * expiry and removal. */
static inline size_t br_kv_data_size(size_t value_size, size_t owner_size, unsigned life)
{
    size_t more = life == BR_KV_EXPIRES ? 2 * sizeof(bruit_time) : life == BR_KV_OWNED ? 2 * sizeof(uint32_t) : 0;
    return value_size + owner_size + more;
}

/* NULL: nothing is pending. */
static inline struct br_kv_pending *br_kv_sibling_pending(const struct br_kv_sibling *sibling)
{
    return sibling->has_pending ? sibling->block : NULL;
}

/* NULL: the data is empty. */
static inline uint8_t *br_kv_sibling_data(const struct br_kv_sibling *sibling)
{
    return sibling->has_pending ? br_kv_sibling_pending(sibling)->data : sibling->block;
}

/* BRUIT_NEVER without a ttl. */
static inline bruit_time br_kv_sibling_expires(const struct br_kv_sibling *sibling)
{
    return sibling->life == BR_KV_EXPIRES ? br_load_u64(br_kv_sibling_data(sibling) + sibling->value_size)
                                          : BRUIT_NEVER;
}

/* The earliest time at which a sibling with a ttl may be deleted for all members. */
static inline bruit_time br_kv_sibling_removable(const struct br_kv_sibling *sibling)
{
    return br_load_u64(br_kv_sibling_data(sibling) + sibling->value_size + sizeof(bruit_time));
}

/* The absence (codec/kv.h) of an owned sibling, and 0 for others. */
static inline uint32_t br_kv_sibling_absence(const struct br_kv_sibling *sibling)
{
    if (sibling->life != BR_KV_OWNED)
        return 0;
    return br_load_u32(br_kv_sibling_data(sibling) + sibling->value_size + sibling->owner_size) |
           (sibling->is_expired ? BR_KV_HIDDEN : 0);
}

/*
 * Where an owned sibling has a u32 with the seconds of its owner's tag rc_tm once that has crashed, and otherwise 0.
 * It reaches neither the disk nor a peer.
 */
static inline uint8_t *br_kv_sibling_crash_timeout(const struct br_kv_sibling *sibling)
{
    return br_kv_sibling_data(sibling) + sibling->value_size + sibling->owner_size + sizeof(uint32_t);
}

/* A name of up to so many bytes lies in its key, which saves an allocation and a cache miss in each comparison. */
#define BR_KV_INLINE_NAME 12

/* A key. Read only; walk its siblings, the winner first, with br_kv_store_first() and br_kv_store_next(). */
struct br_kv_key {
    uint64_t hash;                   /* br_kv_hash() */
    uint8_t name[BR_KV_INLINE_NAME]; /* or the pointer to a longer one: use br_kv_key_name() */
    uint32_t left, right;            /* by name (order.h) */
    uint32_t leaf_next;              /* of one leaf of the hash tree */
    uint32_t first;                  /* sibling */
    uint32_t change_count : 21;      /* in the ring, and one more during a merge */
    uint32_t name_size : 10;         /* 0: a free slot */
    uint32_t is_recorded : 1;        /* the disk may have a record of it (module/kv/disk.h) */
};

#define BR_KV_CHANGES_MAX 1048576
_Static_assert(BR_KV_VALUE_MAX < 1 << 20, "value_size holds the largest value");
_Static_assert(BR_KV_KEY_MAX < 1 << 10, "name_size holds the longest name");
_Static_assert(sizeof(struct br_kv_key) + sizeof(struct br_kv_sibling) <= 80, "every key pays for these two");

/* The allocated name of a key, or NULL if it is inline. */
static inline uint8_t *br_kv_key_long_name(const struct br_kv_key *key)
{
    uint8_t *name = NULL;
    if (key->name_size > BR_KV_INLINE_NAME)
        memcpy(&name, key->name, sizeof name);
    return name;
}

static inline struct bruit_bytes br_kv_key_name(const struct br_kv_key *key)
{
    return br_bytes(key->name_size > BR_KV_INLINE_NAME ? br_kv_key_long_name(key) : key->name, key->name_size);
}

#endif
