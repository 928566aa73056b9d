/*
 * Serf's table of members, with their Serf status. Identifiers call it the *roll*.
 *
 * The engine forgets a member half a minute after its death, but the roll keeps it for a day as failed or left
 * (docs/spec/wire/serf.md, 5.1 and 13). Name, metadata and address are read from the engine as long as it knows
 * the member, and copied to the roll when it forgets it.
 *
 * One table would not do: probing, gossip and several formulas depend on the number of the engine's members, so an
 * engine that kept the dead for a day would disagree with every Go peer.
 */
#ifndef BR_MODULE_SERF_STATUS_MEMBER_TABLE_H
#define BR_MODULE_SERF_STATUS_MEMBER_TABLE_H

#include "base/alloc.h"
#include "base/table.h"

#include <bruit/status.h>

/* The identity of a member that the engine has forgotten. */
struct br_roll_copy {
    struct bruit_addr addr;
    uint32_t incarnation; /* 0 for a member that we know only from before our restart */
    uint32_t life;
    uint16_t meta_size;
    uint8_t name_size;
    uint8_t versions[6];
    uint8_t cause; /* enum bruit_cause */
    uint8_t evidence;
    bool is_life_over : 1; /* a leave message has named the run ID `life` */
    bool has_disk : 1;     /* it had BRUIT_TRAIT_DISK; false if we have only heard of its failure */
    uint8_t bytes[];       /* name, then metadata */
};

/* A simulation holds one entry for each pair of nodes, so each byte counts. */
struct br_roll_entry {
    uint64_t status_time;      /* Lamport */
    bruit_time leave_time;     /* when it began to leave, left or failed; 0: it is alive */
    bruit_time counts_until;   /* cut_off_timeout after we lost it; 0: it is not lost (partition/minority.c) */
    bruit_time prune_at;       /* when a leaving member is to be erased; BRUIT_NEVER: not at all */
    struct br_roll_copy *copy; /* once the engine has forgotten the member; else NULL */
    bruit_node node;           /* 0 when the engine has forgotten it */
    uint8_t status;            /* enum bruit_status */
    bool is_time_synced : 1;   /* a sync set status_time, and the intent with this time may still arrive */
    bool is_unconfirmed : 1;   /* it has left, and neither an ack nor a join intent has shown it back */
    bool is_settled : 1;       /* its failure no longer counts (partition/tally.c) */
    bool has_announced : 1;    /* it has announced a restart, and is not back yet */
    bool has_answered : 1;     /* it has acked a ping in the present tally (partition/tally.c) */
    bool is_unsaved : 1;       /* these two are for partition/member_records.c */
    bool is_saved_discounted : 1;
    uint8_t untold;         /* enum bruit_status_change bits that found no room in the queue of events */
    uint8_t last_cause : 3; /* enum bruit_cause of its last failure, which may be told after its return */
    bool is_superseded : 1; /* status_time is that of a join, and no leave has come since */
    bool used : 1;
};

struct br_roll {
    struct br_alloc *alloc;
    const struct bruit_engine *engine;
    struct br_table by_name; /* entries with a copy; the others are found through the engine */
    struct br_roll_entry *entries;
    uint32_t *of_node; /* entry + 1, by bruit_node */
    uint32_t of_node_size;
    uint32_t used; /* entries ever used */
    uint32_t free_count;
    uint32_t capacity;
    uint32_t count[5]; /* by status */
    uint8_t key[16];
};

#define BR_ROLL_NONE UINT32_MAX

void br_roll_init(struct br_roll *roll, struct br_alloc *alloc, const struct bruit_engine *engine,
                  const uint8_t key[16]);
void br_roll_fini(struct br_roll *roll);

/* The entry with this name, or of this node; or BR_ROLL_NONE. */
uint32_t br_roll_find(const struct br_roll *roll, struct bruit_bytes name);
uint32_t br_roll_of_node(const struct br_roll *roll, bruit_node node);

/* Adds an entry without a status, for a node whose name is not on the roll yet; BR_ROLL_NONE without memory. */
uint32_t br_roll_add(struct br_roll *roll, bruit_node node);

/* The same for a member that the engine does not know. */
uint32_t br_roll_add_forgotten(struct br_roll *roll, const struct bruit_member *member);

/* The engine knows the member again, as `node`: frees the copy. 0, or BRUIT_ENOMEM, when nothing has changed. */
int br_roll_bind(struct br_roll *roll, uint32_t entry, bruit_node node);

/* The engine is about to forget the member: makes the copy. 0, or an error, when nothing has changed. */
int br_roll_unbind(struct br_roll *roll, uint32_t entry);

/* How many entries have a copy; and whether this one has. */
static inline uint32_t br_roll_kept(const struct br_roll *roll)
{
    return br_table_count(&roll->by_name);
}
static inline bool br_roll_is_kept(const struct br_roll *roll, uint32_t entry)
{
    return roll->entries[entry].copy != NULL;
}

/* Is the member listed as failed only because our disk or a peer says so? Such a member has no incarnation. */
static inline bool br_roll_is_only_heard_of(const struct br_roll_entry *entry)
{
    return entry->used && entry->status == BRUIT_STATUS_FAILED && entry->copy != NULL && entry->copy->incarnation == 0;
}

/* When the member left or failed; 0 if it has not. */
static inline bruit_time br_roll_gone_at(const struct br_roll_entry *entry)
{
    return entry->status >= BRUIT_STATUS_LEFT ? entry->leave_time : 0;
}

void br_roll_erase(struct br_roll *roll, uint32_t entry);

void br_roll_set_status(struct br_roll *roll, uint32_t entry, enum bruit_status status);

/* The name of an entry; lives until the roll or the engine changes. */
struct bruit_bytes br_roll_name(const struct br_roll *roll, uint32_t entry);

/* Everything about an entry; valid until the roll or the engine changes. */
void br_roll_describe(const struct br_roll *roll, uint32_t entry, struct bruit_status_member *out);

/* How many entries there are, with any status. */
uint32_t br_roll_count(const struct br_roll *roll);

#endif
