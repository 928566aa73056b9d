/* A set of objects that are found by a key, or by their place in a list. */
#ifndef BR_MODULE_SET_SET_H
#define BR_MODULE_SET_SET_H

#include "base/table.h"

/* The first field of such an object, which also holds the bytes of the key. */
struct br_set_head {
    struct bruit_bytes key;
    uint32_t place;
};

struct br_set {
    struct br_set_head **items; /* removing one moves the last into its place */
    uint32_t count;
    uint32_t capacity;
    struct br_table table;
    uint8_t secret[16]; /* for the hash, or a peer could choose keys that collide */
};

void br_set_init(struct br_set *set, struct br_alloc *alloc, uint64_t secret);
/* The set must be empty. */
void br_set_fini(struct br_set *set);

/* The object with this key, or NULL. */
void *br_set_find(const struct br_set *set, struct bruit_bytes key);
/* Allocates a zeroed object of `size` bytes with a copy of `key`, which may be empty. Adds it; NULL without memory. */
void *br_set_add(struct br_set *set, struct bruit_bytes key, size_t size);
/* Removes and frees an object of `size` bytes. */
void br_set_remove(struct br_set *set, struct br_set_head *item, size_t size);

#endif
