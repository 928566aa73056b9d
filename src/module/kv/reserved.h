/*
 * The reserved keys, for the module that keeps its records in them (module/service). They are replicated like all
 * others, but programs never see them. Bytes that a function returns are valid until the store changes.
 */
#ifndef BR_MODULE_KV_RESERVED_H
#define BR_MODULE_KV_RESERVED_H

#include "codec/kv.h"

#include <bruit/kv.h>

struct br_kv;

/* NULL if the engine has no kv module. */
struct br_kv *br_kv_of(const struct bruit_engine *engine);

/*
 * A value of a key with br_kv_is_service() comes, goes or expires, also from the disk; with an empty `key`,
 * br_kv_lacks_room() has changed. The store is in mid-change, so the listener must not read or write.
 */
typedef void (*br_kv_reserved_fn)(void *context, struct bruit_bytes key);
/* Sets the one listener; NULL removes it. */
void br_kv_reserved_listen(struct br_kv *kv, br_kv_reserved_fn on_change, void *context);

/* Has the store refused keys of others that stay missing until a limit is raised, or keys are deleted? */
bool br_kv_lacks_room(const struct br_kv *kv);
/* Does any reserved key have a value? The listener may ask this. */
bool br_kv_reserved_exists(const struct br_kv *kv);
/* The first reserved key with a value that is greater than `after`, or equal with `or_equal`. Empty: there is none. */
struct bruit_bytes br_kv_reserved_next(const struct br_kv *kv, struct bruit_bytes after, bool or_equal);

struct br_kv_reserved_value {
    struct bruit_bytes bytes;
    uint64_t seal; /* the hash of the key XOR the actor that wrote it */
};

/* Reads one of the concurrent values of a key; `rank` 0 is the winner. Returns false if there is none. */
bool br_kv_reserved_get(const struct br_kv *kv, struct bruit_bytes key, uint32_t rank,
                        struct br_kv_reserved_value *out);
uint32_t br_kv_reserved_count_values(const struct br_kv *kv, struct bruit_bytes key);

/* As bruit_kv_get() and bruit_kv_list() for ordinary keys, but they leave the `seen` of a program's last read valid. */
struct bruit_bytes br_kv_shown_value(const struct br_kv *kv, struct bruit_bytes key); /* empty: none */
struct bruit_bytes br_kv_next_shown(const struct br_kv *kv, struct bruit_bytes prefix, struct bruit_bytes after);

/* Do the limits of the store allow one more key with a value of this size? */
bool br_kv_reserved_fits(const struct br_kv *kv, size_t size);
/* Sets the seal that our next write of `key` will have. Returns false while the store cannot write. */
bool br_kv_reserved_next_seal(struct br_kv *kv, struct bruit_bytes key, uint64_t *seal);
/* Replaces all values of a key; an empty `value` deletes them. Returns 0, or an error of bruit_kv_put(). */
int br_kv_reserved_write(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value);
/* Our last write has removed a service that was bound to this process. A graceful shutdown must flush that write
 * to a member that stays, or report that it could not. */
void br_kv_reserved_owe_removal(struct br_kv *kv);
/* When the last complete comparison began. We have every write that its peer had at that time. */
bruit_time br_kv_reserved_fresh_since(const struct br_kv *kv);
/* Would another member hear of a write now? */
bool br_kv_has_peer(const struct br_kv *kv);
/* Do we reach at most half of the members that count? Unlike bruit_is_cut_off(), this does not end after
 * cut_off_timeout. */
bool br_kv_is_in_minority(const struct br_kv *kv);

#endif
