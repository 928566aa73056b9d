/*
 * What the files of the status module share: its state, and what each of them does for the others.
 *
 *     module.c        what the engine finds out, timers, leaving; the module's table
 *     force_leave.c   force-leaves
 *     intent.c        join and leave intents: from messages, from push/pulls, and our own
 *     api.c           the functions of <bruit/status.h> that only read
 *     stale_leaves.c  brings back live members that are said to have left
 *     timeout_tag.c   the tag with which a member shortens its reconnect_timeout
 *     verify.c        the whole-structure check
 *
 * bruit's own rules for partitions and remembered members are in module/partition/; partition.h declares their hooks.
 *
 * In identifiers, the *roll* is the member table, and `goodbye` is the broadcast of our leave intent.
 */
#ifndef BR_MODULE_SERF_STATUS_CORE_H
#define BR_MODULE_SERF_STATUS_CORE_H

#include "base/time.h"
#include "codec/msgpack.h"
#include "codec/serf.h"
#include "module/host.h"
#include "module/serf/status/recent_intents.h"
#include "module/serf/lamport.h"
#include "module/serf/status/namelist.h"
#include "module/serf/status/member_table.h"
#include "module/serf/status/partition.h"

#include <bruit/status.h>

/* Force-leaves under way at once; a further one is refused. Nothing special about 16. */
#define BR_FORCE_LEAVES_MAX 16

/* Type byte, a map of four keys and the longest name: 1+1 + 6+9 + 5+5 + 5+3+255 + 6+1, rounded up. */
#define BR_STATUS_INTENT_SIZE_MAX 320

/* A force-leave whose intent is being gossiped. */
struct br_force_leave {
    bruit_handle handle;
    bruit_time deadline;
    uint32_t request; /* 0: free */
};

struct br_status {
    struct bruit_host *host;
    const struct br_tracer *tracer;
    struct bruit_status_options options;
    struct br_lamport clock;
    struct br_roll roll;
    struct br_reach reach;
    struct br_tally tally;
    struct br_rejoin *rejoin; /* owned; NULL unless remembered members are being joined */
    struct br_stored stored;
    struct br_intents intents;
    struct br_intents pruned; /* for tombstone_timeout; `time` is the member's last incarnation */
    struct br_namelist left;  /* the left list of the document that is being merged */
    struct br_force_leave removals[BR_FORCE_LEAVES_MAX];
    uint32_t request_last;
    uint32_t removal_count;
    uint32_t prune_count; /* entries whose prune_at is set */
    bruit_handle goodbye;
    bruit_time goodbye_deadline;
    bruit_time reap_at;
    bruit_time reconnect_at;
    bruit_time remind_at; /* stale_leaves.c */
    bool leaving;         /* the instance's state, not our member status (section 5.10) */
    bool is_behind;       /* there was no memory to add some member of the engine to the table */
    bool has_untold;      /* some entry may have changes that the program has not got as events */
    bool has_unannounced; /* what is remembered has changed since the last BRUIT_EVENT_STATUS_LISTED */
    bool is_newcomer;     /* we remember no member, and have had no sync with one yet */
};

/* The state of an engine's status module; NULL: it has none. */
static inline struct br_status *br_status_of(const struct bruit_engine *engine)
{
    return bruit_engine_module(engine, &bruit_status_module);
}

/* Is this entry of the member table our own? */
static inline bool br_status_is_self(const struct br_status *s, uint32_t entry)
{
    bruit_node node = s->roll.entries[entry].node;
    return node != 0 && node == bruit_member_self(s->roll.engine);
}

/* The longest that a leave takes: one broadcast for Serf's intent, and one for memberlist's leave message. */
static inline bruit_time br_status_leave_duration(const struct br_status *s)
{
    return br_time_mul(s->options.broadcast_timeout, 2);
}

/* Our reconnect_timeout for a member that asks for `seconds`. It cannot ask for more. */
static inline bruit_time br_status_shorten_timeout(const struct br_status *s, uint32_t seconds)
{
    return br_time_min(s->options.reconnect_timeout, seconds == 0 ? BRUIT_NEVER : seconds * BRUIT_SECOND);
}

/* ---- module.c ---- */

/* Starts the timers that have something to do now. */
void br_status_arm_timers(struct br_status *s);
/* Erases a member from the table. If it is still leaving, that waits until its leave has had time to spread
 * (section 5.8). */
void br_status_prune(struct br_status *s, uint32_t entry);
void br_status_cancel_prune(struct br_status *s, uint32_t entry);
/* Adds a live member of the engine to the table, or makes its entry alive, and reports the join. */
void br_status_add_member(struct br_status *s, bruit_node node);
/* Tries a state exchange with a failed member. */
void br_status_reconnect(struct br_status *s, uint32_t entry);
/* A member has left: tells program and log. `forced`: it had failed, and somebody removed it. */
void br_status_report_leave(struct br_status *s, uint32_t entry, bool forced);
/* Is no other member alive or leaving? */
bool br_status_knows_nobody(const struct br_status *s);

/* ---- force_leave.c ---- */

void br_force_leaves_broadcast_done(struct br_status *s, bruit_handle handle);
/* Ends the waits of all force-leaves at the next tick. */
void br_force_leaves_expire(struct br_status *s);
bruit_time br_force_leaves_deadline(const struct br_status *s);
void br_force_leaves_tick(struct br_status *s);

/* ---- stale_leaves.c ---- */

/* A member has joined after a leave intent with its name, which may be that of an earlier process. */
void br_stale_leave_member_joined(struct br_status *s, uint32_t entry);
/* A member has begun to leave. */
void br_stale_leave_review_later(struct br_status *s);
/* At `remind_at`. */
void br_stale_leave_review(struct br_status *s);
/* A member that is not in the table, for example after a prune, has acked a probe. */
void br_stale_leave_member_answered(struct br_status *s, bruit_node node);

/* ---- timeout_tag.c ---- */

#define BR_TIMEOUT_TAG br_bytes_text("rc_tm")

/* The timeout that this member asks for, rounded up. 0: none. */
uint32_t br_timeout_tag_seconds(const struct br_status *s, uint32_t entry);
/* Logs a warning if the entry is our own, and its tag is no duration. */
void br_timeout_tag_check(const struct br_status *s, uint32_t entry);

/* ---- verify.c ---- */

/* Asserts that all parts agree. Returns how many items it has visited. */
size_t br_status_verify(const struct br_status *s);

/* ---- intent.c ---- */

/* Writes a leave intent into `buffer` of BR_STATUS_INTENT_SIZE_MAX bytes. */
struct bruit_bytes br_status_encode_leave(uint8_t *buffer, struct br_serf_leave leave);
/* Broadcasts our own intent with a new time: a join, or a leave after bruit_leave(). */
void br_status_announce(struct br_status *s);
void br_status_set_leaving(struct br_status *s, uint32_t entry);
/* For br_host_set_on_revocation(): failed members whose names are revoked have left. The engine ends the live ones. */
void br_status_dismiss_revoked(void *self);
/*
 * Makes a leave intent about the member called `name`, and applies it to our own table. Returns the message to
 * broadcast, in `buffer` of BR_STATUS_INTENT_SIZE_MAX bytes.
 */
struct bruit_bytes br_status_make_leave(struct br_status *s, uint8_t *buffer, struct bruit_bytes name, bool prune);

/* The items or pairs under this key of a peer's document; none if the key is missing. */
struct br_mp_list br_status_list_of(const struct bruit_document *document, const char *key, bool is_map);

/* Hooks of the module. */
void br_status_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body,
                          const struct bruit_addr *from);
int br_status_export_section(void *self, struct bruit_document *document, const char *key, bool join);
void br_status_merge_sections(void *self, const struct bruit_document *document, bool join, bool active);

#endif
