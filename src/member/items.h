/*
 * Items: keys and values that a member publishes about itself and that nobody else may change; Cassandra calls them
 * application state. The owner numbers its changes, so one number, the *version*, says which of them a peer has.
 *
 * A deleted key leaves a tombstone, which travels like any other change. Old tombstones are dropped. The *floor* is the
 * version up to which they may have been: a peer whose version is below it may still hold keys that were deleted since.
 * Such a peer is *reset*, that is, it drops what it has of this owner and takes all items anew.
 *
 * Owners are slots of the view. Memory is only used for members that have items.
 */
#ifndef BR_MEMBER_ITEMS_H
#define BR_MEMBER_ITEMS_H

#include "base/buf.h"
#include "base/table.h"
#include "codec/heartbeat.h"

/*
 * The most live keys of one member, and the most bytes of keys and values; as many tombstones may come on top. Others
 * may hold twice as much for a moment: they hear of the latest changes only, and perhaps of a new key before they hear
 * which one was deleted for it.
 */
#define BR_ITEMS_MAX 64
#define BR_ITEMS_BYTES_MAX 8192
/* The most bytes that all items of a member take in a message. */
#define BR_ITEMS_ENCODED_MAX (BR_ITEMS_BYTES_MAX + 2 * BR_ITEMS_MAX * (16 + BR_HEARTBEAT_KEY_MAX))

struct br_item {
    struct br_buf *data; /* key, then value */
    bruit_time until;    /* when it expires, or BRUIT_NEVER; of a tombstone: when the key was deleted */
    uint32_t version;
    uint8_t key_size;
    bool is_deleted;
};

struct br_items_owner {
    struct br_item *items; /* in ascending order of version; room for 2 * BR_ITEMS_MAX */
    uint32_t slot;
    uint32_t floor;
    uint32_t identity_version; /* the version at which the owner's identity last changed, as far as we know */
    uint32_t count;
    uint32_t live;
    uint32_t bytes; /* of the live ones */
};

struct br_items {
    struct br_alloc *alloc;
    struct br_table by_slot;
    struct br_items_owner *owners;
    uint32_t count;
    uint32_t capacity;
};

void br_items_init(struct br_items *items, struct br_alloc *alloc);
void br_items_fini(struct br_items *items);

/* What we hold of the member at `slot`; NULL: nothing. */
struct br_items_owner *br_items_find(const struct br_items *items, uint32_t slot);
/* The same, created when there is nothing yet; NULL without memory. */
struct br_items_owner *br_items_owner(struct br_items *items, uint32_t slot);
/* Deletes all that we hold of a member, tombstones and floor included. */
void br_items_forget(struct br_items *items, uint32_t slot);

/* Is this change within what an owner may have? */
bool br_items_may_change(const struct br_items_owner *owner, const struct br_heartbeat_item *change);
/*
 * Applies a change, whose version must be above all that the owner has. Returns 0; or BRUIT_ENOMEM, or BRUIT_EFULL
 * beyond what others may hold, and then nothing has changed.
 */
int br_items_put(struct br_items *items, struct br_items_owner *owner, const struct br_heartbeat_item *change,
                 bruit_time now);
/* The item with this key; NULL when there is none, or it is deleted or has expired. */
const struct br_item *br_items_get(const struct br_items_owner *owner, struct bruit_bytes key,
                                   bruit_time now);
/* Drops all items of an owner. */
void br_items_reset(struct br_items *items, struct br_items_owner *owner);
/* Raises the floor, if `floor` is above it, and drops the tombstones up to there. */
void br_items_raise_floor(struct br_items *items, struct br_items_owner *owner, uint32_t floor);

static inline struct bruit_bytes br_item_key(const struct br_item *item)
{
    return br_bytes(item->data->data, item->key_size);
}
static inline struct bruit_bytes br_item_value(const struct br_item *item)
{
    return br_bytes(item->data->data + item->key_size, item->data->size - item->key_size);
}
static inline bool br_item_is_live(const struct br_item *item, bruit_time now)
{
    return !item->is_deleted && item->until > now;
}

/*
 * Writes the items with a version above `above`, oldest first, as many as fit. Returns how many, and the version of the
 * last one in *last; *whole says whether there was room for all of them.
 */
uint8_t br_items_write(const struct br_items_owner *owner, uint32_t above, struct br_writer *w,
                       bruit_time now, uint32_t *last, bool *whole);

#endif
