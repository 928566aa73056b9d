/*
 * The index of Consul's routes: one counter of this agent, for keys, lists and the catalogue (decision 0181).
 *
 * Clients pick the changed keys of a list by comparing each ModifyIndex with the last X-Consul-Index. So a change gets
 * a higher index than any that the agent has shown, in this run or an earlier one. The counter itself is
 * `consul_index` of the agent, because the catalogue takes its numbers from it too.
 */
#ifndef BR_AGENT_CONSUL_INDEXES_H
#define BR_AGENT_CONSUL_INDEXES_H

#include "agent/core/agent.h"

/* All zero before br_indexes_open(). */
struct br_indexes {
    uint64_t *by_slot; /* owned; the last change of each key, by br_kv_slot_of(). Lower values mean `key_floor` */
    size_t slot_count;
    uint64_t key_floor;  /* no key has a lower index */
    uint64_t newest_key; /* the last change of any key */
    uint64_t cursor;     /* of the store's changes */

    struct br_delete *deletes; /* owned; a ring of the newest ones, or NULL */
    uint64_t delete_count;     /* of all time */
    uint64_t forgotten_delete; /* the index of the newest one that has left the ring */

    uint64_t reserved; /* the data directory says that no earlier run has shown more */
    bool is_settled;   /* the floor has taken the cluster's state into account */
};

void br_indexes_open(struct br_indexes *indexes, struct br_agent *agent);
/* Call it once the agent has started, at each sync, and before an answer. It acts only at the first synced moment. */
void br_indexes_settle(struct br_indexes *indexes, struct br_agent *agent);
void br_indexes_fini(struct br_indexes *indexes);

/* Gives an index to each change of a key since the last call. Call it before any of the functions below. */
void br_indexes_follow(struct br_indexes *indexes, struct br_agent *agent);

/* Of a key that has a value. */
uint64_t br_index_of_key(const struct br_indexes *indexes, const struct bruit_engine *engine, struct bruit_bytes key);

/* The highest of `index` and the deletes below `prefix`. A delete that is forgotten counts for every prefix. */
uint64_t br_index_with_deletes(const struct br_indexes *indexes, struct bruit_bytes prefix, uint64_t index);

/* Call it before an index leaves the agent. About once in 30,000 changes it waits for the disk. */
void br_indexes_reserve(struct br_indexes *indexes, struct br_agent *agent);

#endif
