/*
 * Combines member events before they are reported.
 *
 * Handlers and streams receive a hundred joins as one event with a hundred members (docs/wire/serf.md section 11).
 * Events are collected until 3 s after the first or 1 s after the latest. Only the latest event of each member
 * counts. It is omitted if the last reported event of this member was of the same kind, except for updates.
 *
 * Serf does not clear its table after a report, so a member whose latest event is an update is reported again each
 * time. This bug is not repeated here: see docs/protocol.md.
 *
 * There is no clock and no timer: the caller passes the time and calls again at the deadline.
 */
#ifndef BR_AGENT_EVENTS_COALESCE_H
#define BR_AGENT_EVENTS_COALESCE_H

#include "base/table.h"

#include <bruit/status.h>

/* Serf's agent has these two built in. */
#define BR_COALESCE_PERIOD (3 * BRUIT_SECOND)
#define BR_COALESCE_QUIET (1 * BRUIT_SECOND)

/* One event about several members; `change` is one of enum bruit_status_change. */
typedef void (*br_coalesce_fn)(void *context, enum bruit_status_change change,
                               const struct bruit_status_member *members, size_t count);

struct br_coalesce_entry;

struct br_coalescer {
    br_coalesce_fn tell;
    void *context;
    struct br_alloc alloc;
    struct br_table table; /* names to indices of `entries` */
    uint8_t hash_key[16];
    struct br_coalesce_entry **entries; /* one for each member told of and not reaped since */
    uint32_t count;
    uint32_t capacity;
    uint32_t pending;
    bruit_time deadline_quiet;
    bruit_time deadline_period;
};

void br_coalescer_init(struct br_coalescer *c, uint64_t seed, br_coalesce_fn tell, void *context);
/* Drops what was not told. */
void br_coalescer_fini(struct br_coalescer *c);

/* `member` is copied. Returns 0 or BRUIT_ENOMEM. */
int br_coalescer_add(struct br_coalescer *c, enum bruit_status_change change,
                     const struct bruit_status_member *member, bruit_time now);

/* When br_coalescer_flush is due; BRUIT_NEVER when nothing waits. */
bruit_time br_coalescer_deadline(const struct br_coalescer *c);

/* Tells everything that waits, one event for each kind. */
void br_coalescer_flush(struct br_coalescer *c);

#endif
