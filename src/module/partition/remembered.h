/*
 * Remembered members: what a member knew of the others before its restart.
 *
 * This folder decides what is worth remembering, joins these members again, and lists those that stay away as
 * failed. Only the place of storage differs: the libraries use the engine's store (bruit_status_keep()), the agent its
 * file in Serf's format, and the simulator the memory of a node. The last two use this header.
 */
#ifndef BR_MODULE_PARTITION_REMEMBERED_H
#define BR_MODULE_PARTITION_REMEMBERED_H

#include "base/bytes.h"

#include <bruit/status.h>

/* How a member has failed. Whether we are in a minority depends on this, so a restart must not lose it. */
struct br_fate {
    uint8_t cause;      /* enum bruit_cause; 0: it was not recorded */
    uint8_t evidence;   /* enum bruit_evidence */
    bool is_discounted; /* it did not count as out of reach */
    bool is_own;        /* the disk is, or was, this member's own. Under another name it is our *former self* */
};

/* Does the member count as out of reach? Then we remember it however long ago it failed, because a partition may
 * outlast reconnect_timeout. */
static inline bool br_fate_counts(struct br_fate fate)
{
    return fate.cause != 0 && !fate.is_discounted;
}

/* A longer zone is not remembered: cut short, it could be taken for another. */
#define BR_REMEMBERED_ZONE_MAX 128

struct br_remembered {
    struct bruit_bytes name;
    struct bruit_bytes zone; /* its tag zone; or empty */
    struct bruit_addr addr;
    /* If false, `age` and `fate` are zero, except that an announced restart or a leave intent sets
     * fate.is_discounted. */
    bool has_failed;
    bruit_time age; /* of the failure */
    /* In a minority, a member is out of reach before we list it as failed. This is how long it has been, for
     * cut_off_timeout; else 0. */
    bruit_time loss_age;
    struct br_fate fate;
    bool is_server;       /* it has the tag role=consul */
    uint32_t timeout_s;   /* its tag rc_tm; or 0 */
    uint64_t status_time; /* the Lamport time of its last join, which outdates older leaves and fates; or 0 */
};

/* ---- for the agent ---- */

/*
 * Is a member that we list as alive or failed known to have a disk? The search begins at *hint, which may start as 0,
 * and leaves it at the member found. So repeated calls are free while that member stays.
 */
bool br_status_lists_disk(const struct bruit_engine *engine, uint32_t *hint);

/* ---- before a restart; names and zones are valid until the next input ---- */

/* Iterates over all that is worth remembering: start with *position 0, stop at false. */
bool br_remembered_next(const struct bruit_engine *engine, size_t *position, struct br_remembered *out);
/* Finds one. Members of br_remembered_add() are found only after BRUIT_EVENT_STATUS_LISTED. */
bool br_remembered_find(const struct bruit_engine *engine, struct bruit_bytes name, struct br_remembered *out);
/* Without bruit_status_keep(): takes the next member that may have changed. Cost: none while nobody changes. */
bool br_remembered_next_changed(struct bruit_engine *engine, struct br_remembered *out);

/* ---- after a restart ---- */

/* An input that sets the flags of the joins, which are BRUIT_JOIN_IGNORE_OLD without it. 0, or BRUIT_ENOMEM. */
int br_remembered_begin(struct bruit_engine *engine, uint32_t join_flags, bruit_time now);
/*
 * Adds a member, which is copied. Call it after the kv module has loaded its records, and before the next tick. Returns
 * 0, BRUIT_ENOMEM, BRUIT_EBUSY after that tick, or BRUIT_ECHANGED if the member has our name or address, or is too
 * old or too many to keep.
 */
int br_remembered_add(struct bruit_engine *engine, const struct br_remembered *member);

/* ---- records; `wall_ms` is the present time since 1970 ---- */

#define BR_REMEMBERED_KEY_MAX (1 + BRUIT_NAME_MAX)
#define BR_REMEMBERED_VALUE_MAX (53 + BR_REMEMBERED_ZONE_MAX)

void br_remembered_write_key(struct br_writer *w, struct bruit_bytes name);
void br_remembered_write_value(struct br_writer *w, const struct br_remembered *member, uint64_t wall_ms);
/* False if the record is no member's, or damaged. The name points into `key`, and the zone into `value`. */
bool br_remembered_read(struct br_remembered *out, struct bruit_bytes key, struct bruit_bytes value, uint64_t wall_ms);

/* For the simulator's records of inputs, whose times count back from BR_REMEMBERED_NO_WALL. 0, or an error. */
#define BR_REMEMBERED_NO_WALL (UINT64_C(1) << 48)
int br_remembered_load(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value);

/* ---- while the member runs ---- */

/*
 * Finds the next member that may be running although we do not reach it, for less than cut_off_timeout so far. Unlike
 * the count of bruit_reach_get(), this includes a failure that a majority has settled. Start with *position 0.
 */
bool br_status_next_unreached(const struct bruit_engine *engine, uint32_t *position, struct bruit_status_member *out);

#endif
