/*
 * The snapshot file: the known members and the clocks, for the next start of this agent (docs/spec/wire/serf.md
 * section 12).
 *
 * It is text in Serf's format, so either program can continue with the file of the other: `alive: NAME ADDR`,
 * `not-alive: NAME`, three clocks, `leave`. Lines are appended. The first is written at once, and later ones half a
 * second after it, with the next line or with br_snapshot_flush. The line of a member that is new, has returned or
 * has left never waits. When the file has become too large for its members, it is written again under another name and
 * renamed, or in place where it cannot be replaced.
 *
 * There are three differences from Serf. A failed member stays known through `#failed: UNIX-SECONDS NAME ADDR`, which
 * is a comment to Serf; `#fate: CAUSE EVIDENCE DISCOUNTED NAME` may follow it or `alive:`,
 * with the numbers of struct br_fate. So may `#joined: LAMPORT-TIME NAME`, `#timeout: SECONDS NAME` for rc_tm,
 * `#zone: SIZE ZONE NAME` for the tag zone, `#server: 1 NAME` for role=consul, and `#lost: UNIX-SECONDS NAME` for a
 * member that went out of reach before it failed; 0 takes each back.
 * DISCOUNTED is 4 for the member that writes the file, and for its former names.
 * An incomplete last line is removed before new lines are appended.
 * Names and zones with a line break are omitted, because the format cannot represent them.
 *
 * There is no timer here: the caller passes the time, and calls br_snapshot_flush when lines may be waiting.
 */
#ifndef BR_AGENT_DISK_SNAPSHOT_H
#define BR_AGENT_DISK_SNAPSHOT_H

#include "agent/disk/job.h"
#include "agent/disk/known.h"
#include "text/value.h"

#include <bruit/types.h>

/* Serf's numbers: how long lines may wait, and when the file is written anew. */
#define BR_SNAPSHOT_FLUSH (500 * BRUIT_MILLISECOND)
#define BR_SNAPSHOT_SIZE_MIN ((size_t)128 * 1024)
#define BR_SNAPSHOT_NODE_SIZE ((size_t)128 * 2)

/* A failing disk is not tried more often than this. */
#define BR_SNAPSHOT_RETRY (30 * BRUIT_SECOND)

struct br_snapshot;

struct br_snapshot_clocks {
    uint64_t member, event, query;
};

/*
 * Opens or creates the file and reads it. Borrows `path` and `log`. With `rejoin`, a leave in the file is ignored.
 * Returns 0, or an error with Serf's sentence in `why`.
 */
int br_snapshot_open(struct br_snapshot **out, const char *path, bool rejoin, struct br_log *log, char why[BR_WHY_MAX]);

/* From now on jobs write the file, and no function here waits for the disk. */
void br_snapshot_use_disk(struct br_snapshot *snapshot, struct br_disk *disk);

/* Writes the waiting lines, then syncs and closes the file. */
void br_snapshot_finish(struct br_snapshot *snapshot);

/* Finishes the file if it is still open, and frees the snapshot. No job may be running. NULL is fine. */
void br_snapshot_close(struct br_snapshot *snapshot);

/* What was restored and has been added since. A node's index is below the count; both live until the next call. */
struct br_snapshot_clocks br_snapshot_clocks(const struct br_snapshot *snapshot);
size_t br_snapshot_count(const struct br_snapshot *snapshot);
const struct br_known_member *br_snapshot_member(const struct br_snapshot *snapshot, size_t index);
struct bruit_bytes br_snapshot_name(const struct br_snapshot *snapshot, size_t index);

/* The time since such a failure, by the wall clock. */
bruit_time br_snapshot_age(uint64_t failed_at_s);

/* Forgets those that failed over `timeout` ago, unless br_fate_counts(). Their lines stay until the next rewrite. */
void br_snapshot_reap(struct br_snapshot *snapshot, bruit_time timeout);

/* What happens. After br_snapshot_leave only the member clock is kept. */
void br_snapshot_alive(struct br_snapshot *snapshot, struct bruit_bytes name, const struct bruit_addr *addr,
                       bruit_time now);
void br_snapshot_not_alive(struct br_snapshot *snapshot, struct bruit_bytes name, bruit_time now);
void br_snapshot_failed(struct br_snapshot *snapshot, struct bruit_bytes name, const struct bruit_addr *addr,
                        bruit_time now);
/* Adds a member that failed `age` ago, unless it is known. */
void br_snapshot_add_failed(struct br_snapshot *snapshot, struct bruit_bytes name, const struct bruit_addr *addr,
                            bruit_time age, bruit_time now);
/* Writes nothing unless the member is known, and has another time. `age` is the `loss_age` of struct br_remembered. */
void br_snapshot_set_loss(struct br_snapshot *snapshot, struct bruit_bytes name, bruit_time age, bruit_time now);
/* Writes nothing unless the member is known as failed, and has another fate. */
void br_snapshot_set_fate(struct br_snapshot *snapshot, struct bruit_bytes name, struct br_fate fate, bruit_time now);
/* Writes nothing unless the member is known, and has another time. */
void br_snapshot_set_status_time(struct br_snapshot *snapshot, struct bruit_bytes name, uint64_t time, bruit_time now);
void br_snapshot_set_timeout(struct br_snapshot *snapshot, struct bruit_bytes name, uint32_t seconds, bruit_time now);
void br_snapshot_set_server(struct br_snapshot *snapshot, struct bruit_bytes name, bool is_server, bruit_time now);
/* Writes nothing unless the member is known, and has another zone. */
void br_snapshot_set_zone(struct br_snapshot *snapshot, struct bruit_bytes name, struct bruit_bytes zone,
                          bruit_time now);
/* As br_snapshot_not_alive(), but writes nothing about an unknown member. */
void br_snapshot_forget(struct br_snapshot *snapshot, struct bruit_bytes name, bruit_time now);
void br_snapshot_member_clock(struct br_snapshot *snapshot, uint64_t time, bruit_time now);
void br_snapshot_event_clock(struct br_snapshot *snapshot, uint64_t time, bruit_time now);
void br_snapshot_query_clock(struct br_snapshot *snapshot, uint64_t time, bruit_time now);
void br_snapshot_leave(struct br_snapshot *snapshot, bruit_time now);

/* Returns the duration of the latest rewrite once, and after that 0. */
bruit_time br_snapshot_take_compaction_time(struct br_snapshot *snapshot);

/* Writes what waits. Returns whether something did. */
bool br_snapshot_flush(struct br_snapshot *snapshot, bruit_time now);

#endif
