/*
 * The store: the values that all members have published, as far as we know them, for exact aggregates.
 *
 * Each member owns its values and numbers its changes, as in Scuttlebutt reconciliation (van Renesse, Dumitriu, Gough
 * and Thomas 2008): one version says how much a peer has of an owner. We differ in two ways. An owner has 16 slots for
 * values, so that it cannot fill others' memory; and a name that is withdrawn leaves an empty slot, so that there are
 * no tombstones to collect. Above the version stands an *epoch*, which grows when the owner starts anew, or has to
 * correct forged records (tell.c).
 *
 * The store also knows which values are news that has to be told, and has a hash for each of BR_AGGREGATE_BUCKETS
 * buckets, by which stores are compared. It has no time and no network of its own.
 */
#ifndef BR_MODULE_AGGREGATE_STORE_H
#define BR_MODULE_AGGREGATE_STORE_H

#include "base/alloc.h"
#include "codec/aggregate.h"

/*
 * How far an epoch may grow at once. An epoch has a 32-bit number of the owner's start above 20 random bits, so an
 * honest step is below 2^52. The limit keeps a forged record from taking an owner to the last epoch, above which there
 * is none.
 */
#define BR_AGGREGATE_EPOCH_STEP (UINT64_C(1) << 53)

struct br_aggregate_slot {
    uint64_t version; /* 0: never used */
    bruit_time since; /* when we learnt it */
    double number;
    uint8_t *bytes; /* the name, then the text */
    uint8_t name_size;
    uint8_t text_size;
    uint8_t kind;
    uint8_t told; /* how often it was told, while it is news */
    bool is_news;
};

/* One owner. */
struct br_aggregate_owner {
    uint64_t key; /* of its place in the order: the same at every node */
    uint64_t epoch;
    uint64_t complete; /* we have everything up to this version */
    uint64_t newest;   /* the highest version we have seen: `complete`, unless something is missing */
    uint64_t hash;     /* what it adds to the store's, while it counts */
    uint64_t listed;   /* the last message whose list it was in (tell.c) */
    struct br_aggregate_slot *slots;
    bool is_counted;
    uint8_t slot_count;
    uint8_t name_size;
    uint8_t name[];
};

struct br_aggregate_news {
    bruit_node node;
    uint8_t slot;
};

/* The most values that wait to be told. Further ones spread by comparisons only. */
#define BR_AGGREGATE_NEWS_MAX 1024

struct br_aggregate_store {
    struct br_alloc *alloc;
    struct br_aggregate_owner **by_node; /* NULL: nothing known */
    uint32_t by_node_size;
    bruit_node *order; /* who counts, by key */
    uint32_t count;
    uint32_t order_capacity;
    struct br_aggregate_news *news;
    uint32_t news_count;
    uint64_t news_dropped;
    uint64_t hash; /* the sum of all that count */
    uint32_t buckets[BR_AGGREGATE_BUCKETS];
    uint32_t incomplete; /* owners that count and of whom something is missing here */
    uint32_t held;       /* values */
    size_t memory;
};

void br_aggregate_store_init(struct br_aggregate_store *s, struct br_alloc *alloc);
void br_aggregate_store_fini(struct br_aggregate_store *s);

/*
 * A hash of the owner's name, the same on all machines. Owners are sorted by it, and its top seven bits are the bucket.
 */
uint64_t br_aggregate_key(struct bruit_bytes name);

/* NULL: nothing known. */
struct br_aggregate_owner *br_aggregate_owner(const struct br_aggregate_store *s, bruit_node node);
struct bruit_bytes br_aggregate_owner_name(const struct br_aggregate_owner *owner);
struct bruit_bytes br_aggregate_slot_name(const struct br_aggregate_slot *slot);
struct bruit_bytes br_aggregate_slot_text(const struct br_aggregate_slot *slot);

/* A member is alive: its values count from now on, also those from before. 0 or BRUIT_ENOMEM. */
int br_aggregate_enter(struct br_aggregate_store *s, bruit_node node, struct bruit_bytes name);
/* A member is gone: its values are kept, but are no part of answers and hashes any more. */
void br_aggregate_leave(struct br_aggregate_store *s, bruit_node node);
/* Deletes what we know of a member. */
void br_aggregate_forget(struct br_aggregate_store *s, bruit_node node);

/* Can the owner have reached this epoch, as far as we know? */
bool br_aggregate_is_likely(const struct br_aggregate_owner *owner, uint64_t epoch);

/*
 * Takes over the new records of a group, whose owner must be known. Returns a bit for each slot that changed, or
 * BRUIT_ENOMEM: then a part of the records may have been taken over, and the owner counts as incomplete.
 */
int32_t br_aggregate_take(struct br_aggregate_store *s, bruit_node node,
                          const struct br_aggregate_group *group, bruit_time now);

/* Forgets all values of an owner and begins `epoch`, in which nothing is known. */
void br_aggregate_restart(struct br_aggregate_store *s, struct br_aggregate_owner *owner, uint64_t epoch);

/* Publishes a record of our own; fills in its version. 0 or BRUIT_ENOMEM. */
int br_aggregate_put(struct br_aggregate_store *s, bruit_node self, struct br_aggregate_record *record,
                     bruit_time now);
/*
 * Publishes all our values again in a new epoch. If there are none, an empty slot is published, so that others drop
 * what somebody made up. 0 or BRUIT_ENOMEM.
 */
int br_aggregate_renew(struct br_aggregate_store *s, bruit_node self, uint64_t epoch, bruit_time now);

/* ---- telling ---- */

/* These slots of a member are news that was told `told` times already. */
void br_aggregate_note_news(struct br_aggregate_store *s, bruit_node node, uint32_t slots, unsigned told);

/*
 * Writes news as groups until `w` is full, the least told first, and counts it as told once more. After `times` times a
 * value is no longer news. Returns how many records were written.
 */
uint32_t br_aggregate_tell(struct br_aggregate_store *s, struct br_writer *w, unsigned times);

/*
 * Writes what `owner` published after (epoch, complete) as one group, oldest first; nothing if there is nothing newer.
 * False: not all of it fits; the group says up to which version it is complete.
 */
bool br_aggregate_write_newer(const struct br_aggregate_owner *owner, struct br_writer *w, uint64_t epoch,
                              uint64_t complete);

/* ---- comparing ---- */

unsigned br_aggregate_bucket_of(const struct br_aggregate_owner *owner);
/* The first in the order whose bucket is `bucket` or above. */
uint32_t br_aggregate_bucket_start(const struct br_aggregate_store *s, unsigned bucket);

/* ---- reading ---- */

/* The slot in which `owner` publishes `name`; NULL: it does not. */
const struct br_aggregate_slot *br_aggregate_find(const struct br_aggregate_owner *owner,
                                                  struct bruit_bytes name);

#endif
