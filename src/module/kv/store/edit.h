/*
 * Adding and removing keys and siblings: the basic operations of map.h. Each keeps tables, hash tree,
 * heaps, counts and the context consistent. They cannot fail, because the memory is reserved before.
 */
#ifndef BR_MODULE_KV_STORE_EDIT_H
#define BR_MODULE_KV_STORE_EDIT_H

#include "module/kv/store/map.h"

/* The hash under which names are in the table. */
uint64_t br_kv_table_hash(const struct br_kv_store *s, struct bruit_bytes name);

/* Reserves room for one more key: 0, or BRUIT_ENOMEM. */
int br_kv_key_reserve(struct br_kv_store *s);

/* Adds a key without siblings. A name above BR_KV_INLINE_NAME needs a `copy`, which becomes the store's. */
uint32_t br_kv_key_add(struct br_kv_store *s, struct bruit_bytes name, uint8_t *copy);

/* Forgets a key that has no siblings and of which no change is remembered. True: it is gone. */
bool br_kv_key_release(struct br_kv_store *s, uint32_t key);

/*
 * The order that lists a key, or NULL. Whoever changes the values of a key asks before, and passes the answer to
 * br_kv_key_reorder() after the last change. So a write that replaces a value leaves the orders alone.
 */
const struct br_kv_order *br_kv_key_order(const struct br_kv_store *s, uint32_t key);
void br_kv_key_reorder(struct br_kv_store *s, uint32_t key, const struct br_kv_order *before);

/* Adds a sibling of an actor whose number is known; `data` and `pending` become the store's. Returns its slot. */
uint32_t br_kv_sibling_add(struct br_kv_store *s, uint32_t key, const struct br_kv_write *write, uint32_t actor,
                           uint8_t *data, struct br_kv_pending *pending, bruit_time now);

/* Counts a sibling in (`by` 1) or out (-1) of `hidden`, if it is an owned value that is hidden. */
void br_kv_count_if_hidden(const struct br_kv_store *s, uint32_t sibling, int by, struct br_kv_hidden *hidden);

/* Takes a sibling out; the key stays, even if it was the last one. */
void br_kv_sibling_remove(struct br_kv_store *s, uint32_t sibling);

/* Turns a sibling into a tombstone with the same dot, which keeps its pending dots. */
void br_kv_sibling_to_tombstone(struct br_kv_store *s, uint32_t sibling, bruit_time now);

/* The data of a sibling. That of a reserved key lies in a struct br_buf, which a reader can hold without a copy. */
uint8_t *br_kv_data_new(struct br_kv_store *s, struct bruit_bytes key, size_t size);
void br_kv_data_free(struct br_kv_store *s, struct bruit_bytes key, uint8_t *data, size_t size);

/* Frees the value of a sibling, with its owner or time of expiry. */
void br_kv_sibling_free_data(struct br_kv_store *s, struct br_kv_sibling *sibling);

/* Gives a sibling another list of what is pending (NULL: none), which becomes the store's. */
void br_kv_sibling_set_pending(struct br_kv_store *s, uint32_t sibling, struct br_kv_pending *pending);

/* Remembers a change, for which there is room or an older one to be forgotten. */
void br_kv_change_record(struct br_kv_store *s, uint32_t key, enum br_kv_change_kind kind, struct br_kv_dot dot);

/* Does the context cover this entry of a past? Then the entry need not stay pending. An attribute never is. */
bool br_kv_past_is_settled(const struct br_kv_store *s, const struct br_kv_past *past);

/*
 * Do others know what this sibling replaces? Until then its past is sent with it and with its successors, even if it
 * is settled here. Otherwise the loss of our disk could leave the old value beside the new one. BR_KV_SETTLED_MAX
 * limits these entries, so that a write of a busy key still fits into a datagram.
 */
bool br_kv_sibling_is_shared(const struct br_kv_store *s, uint32_t sibling);
#define BR_KV_SETTLED_MAX 32

/* Keeps the index of dots up to date: a live sibling has come, or is about to go. */
void br_kv_index_change(struct br_kv_store *s, uint32_t sibling, bool is_added);

size_t br_kv_pending_size(uint32_t count);

#endif
