/* What the parts of a flood share: flood.c queues and receives, targets.c chooses the targets, batches.c sends. */
#ifndef BR_MODULE_KV_REPLICATION_TARGETS_H
#define BR_MODULE_KV_REPLICATION_TARGETS_H

#include "module/kv/core.h"

/* A batch without a receipt. */
struct br_kv_flight {
    uint64_t begin, end; /* positions in the log */
    bruit_time sent_at;  /* the first time */
    uint32_t size;
    uint32_t datagrams; /* how often the batch was sent as one; 0: it is on the link */
};

/* A member to which we send: a neighbour in our tree, our contact in another zone, or a stand-in for a late target. */
struct br_kv_target {
    bruit_node node;
    bruit_node spare;      /* of a contact: the member that gets the second copy; else 0 */
    bruit_node stands_for; /* of a stand-in: the late target; else 0 */
    bruit_node source;     /* the target gets only the writes from this member; 0: all */

    uint64_t position;            /* we have sent the log up to here */
    struct br_kv_flight *flights; /* owned; the oldest first */
    uint32_t flight_count, flight_capacity;
    uint32_t batch_size; /* bytes; 0 while the target's disk is behind */

    bruit_time round_trip;  /* the shortest answer time; 0: unknown */
    bruit_time answer_time; /* of the last batch */
    bruit_time allowance;   /* how long our batches queue for its stand-ins; the target may take as long */
    bruit_time owed_since;  /* the target has lacked writes, and confirmed none, since then; or BRUIT_NEVER */
    bruit_time slow_until;
    bool has_backlog; /* the window or the last batch was full */
    bool is_late;     /* silent or slow */
};

#define BR_KV_FLOOD_BATCH_MIN 16384

/* ---- flood.c ---- */

/*
 * We send a round of batches this often. With three neighbours that makes 240 batches and receipts a second, and
 * each hop delays a write by half of this time on average.
 */
#define BR_KV_FLOOD_INTERVAL (25 * BRUIT_MILLISECOND)

void br_kv_flood_plan_round(struct br_kv *kv);
/* Would gossip have no room for the present writes? */
bool br_kv_flood_is_loaded(const struct br_kv *kv);

/* ---- targets.c ---- */

/* Our neighbours, those of three late members, and two members of each other zone. */
#define BR_KV_TREE_TARGETS_MAX (BR_KV_TREE_DEGREE + 3 * (BR_KV_TREE_DEGREE - 1))
#define BR_KV_TARGETS_MAX (BR_KV_TREE_TARGETS_MAX + 2 * BR_KV_CONTACTS_MAX)

/* Returns NULL if `node` is no target. */
struct br_kv_target *br_kv_target_find(const struct br_kv *kv, bruit_node node);
/* Does nothing while the last choice holds. */
void br_kv_targets_choose(struct br_kv *kv);
void br_kv_targets_choose_detour(struct br_kv *kv);
void br_kv_target_fini(struct br_kv *kv, struct br_kv_target *target);

/* ---- batches.c ---- */

/* The target has confirmed the log up to this position. */
uint64_t br_kv_target_confirmed(const struct br_kv_target *target);
/* Gives up the batches under way. The next one begins with the first of them, or at `position` if that is earlier. */
void br_kv_target_rewind(struct br_kv_target *target, uint64_t position);
/* Is a receipt overdue by more than `grace`? */
bool br_kv_target_is_silent(const struct br_kv *kv, const struct br_kv_target *target, bruit_time grace);
/* Judges whether the target is late, and sends what its window allows. */
void br_kv_target_serve(struct br_kv *kv, struct br_kv_target *target);
/*
 * If we have no link to a late neighbour, names it to our idle neighbours in an empty batch. They would otherwise
 * hear of it only with our next write. And tells the targets behind thin lines that they must fetch.
 */
void br_kv_flood_report_stranded(struct br_kv *kv);
void br_kv_flood_send_receipt(struct br_kv *kv, bruit_node to, uint64_t end, bool is_on_link);

/* ---- log.c ---- */

/* The bytes that kv_rate leaves of `wanted` for one batch. */
size_t br_kv_log_allowed_size(struct br_kv *kv, uint64_t wanted);
/* Returns where the next batch for `to` ends. With `size_wanted` 0 it only skips what `to` does not need. */
uint64_t br_kv_log_measure(struct br_kv *kv, const struct br_kv_target *to, size_t size_wanted, size_t size_max,
                           size_t *size);
void br_kv_log_copy(const struct br_kv *kv, const struct br_kv_target *to, uint64_t position, uint64_t end,
                    struct br_writer *w);

#endif
