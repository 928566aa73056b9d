/*
 * What the files of the status module share: its state, and what each of them does for the others.
 *
 *     module.c  what the engine finds out, timers, leaving; the module's table
 *     removals.c  force-leaves
 *     intent.c  join and leave intents: from messages, from push/pulls, and our own
 *     api.c     the functions of <bruit/status.h> that only read
 *     reach.c   whether we are cut off
 *     tally.c   proves that a failure has left us with a majority
 *     failed_lists.c  tells newcomers and restarted processes who has failed
 *     unrefuted.c  brings back live members that are said to have left
 *     remember.c, rejoin.c, stored.c   what is remembered across a restart: module/remembered.h
 *     stop.c    who may still run when we stop
 *     verify.c  the whole-structure check
 */
#ifndef BR_MODULE_SERF_STATUS_CORE_H
#define BR_MODULE_SERF_STATUS_CORE_H

#include "base/time.h"
#include "codec/msgpack.h"
#include "codec/serf.h"
#include "member/reach.h"
#include "module/host.h"
#include "module/remembered.h"
#include "module/serf/status/recent_intents.h"
#include "module/serf/lamport.h"
#include "module/serf/status/namelist.h"
#include "module/serf/status/member_table.h"

#include <bruit/status.h>

/* Force-leaves under way at once; a further one is refused. Nothing special about 16. */
#define BR_STATUS_REMOVALS_MAX 16

/* Type byte, a map of four keys and the longest name: 1+1 + 6+9 + 5+5 + 5+3+255 + 6+1, rounded up. */
#define BR_STATUS_INTENT_SIZE_MAX 320

/* A force-leave that is being told. */
struct br_status_removal {
    bruit_handle handle;
    bruit_time deadline;
    uint32_t request; /* 0: free */
};

struct br_reach {
    bruit_time review_at;
    bruit_time since; /* when we last became a minority, or cut off */
    uint32_t minority_size; /* how many we reached when we last were a minority */
    bool is_minority; /* it also counts the members that are written off, and `is_cut_off` does not */
    bool is_cut_off;
    bool has_just_missed; /* see br_remembered_has_just_missed() */
    bool may_miss_live; /* some live member may not be reached: it is absent from a roll call, or restarts */
};

struct br_tally {
    bruit_time since;      /* it settles the failures up to this time, by the answers from then on */
    bruit_time sample_at;
    uint32_t asked;        /* pings so far */
    uint32_t answers_owed; /* before it is counted again; 0: there is no tally */
};

struct br_stored {
    bruit_time save_at;
    uint64_t wall_ms; /* the time since 1970 at `wall_at` */
    bruit_time wall_at;
    bool is_on; /* the program has called bruit_status_keep() */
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
    struct br_namelist left; /* the left list of the document that is being merged */
    struct br_status_removal removals[BR_STATUS_REMOVALS_MAX];
    uint32_t request_last;
    uint32_t removal_count;
    uint32_t prune_count; /* entries whose prune_at is set */
    bruit_handle goodbye;
    bruit_time goodbye_deadline;
    bruit_time reap_at;
    bruit_time reconnect_at;
    bruit_time remind_at; /* unrefuted.c */
    bool leaving;    /* the instance's state, not our member status (section 5.10) */
    bool is_behind;  /* somebody whom the engine knows found no room on the roll */
    bool has_untold; /* some entry may have untold changes */
    bool has_unannounced; /* what is remembered has changed since the last BRUIT_EVENT_STATUS_LISTED */
    bool is_newcomer; /* it remembers nobody, and has had no sync with another member yet */
};

/* The state of an engine's status module; NULL: it has none. */
static inline struct br_status *br_status_of(const struct bruit_engine *engine)
{
    return bruit_engine_module(engine, &bruit_status_module);
}

/* Is this entry of the roll about ourselves? */
static inline bool br_status_is_self(const struct br_status *s, uint32_t entry)
{
    bruit_node node = s->roll.entries[entry].node;
    return node != 0 && node == bruit_member_self(s->roll.engine);
}

/* The longest that a leave takes: one broadcast for the intent, and one for the goodbye. */
static inline bruit_time br_status_leave_duration(const struct br_status *s)
{
    return br_time_mul(s->options.broadcast_timeout, 2);
}

/* ---- module.c ---- */

/* Starts the timers that have something to do now. */
void br_status_arm_timers(struct br_status *s);
/* Erases a member from the roll; one that is still leaving gets the time to be seen to leave (section 5.8). */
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

/* ---- removals.c ---- */

void br_removals_broadcast_done(struct br_status *s, bruit_handle handle);
/* Ends them all at the next tick. */
void br_removals_expire(struct br_status *s);
bruit_time br_removals_deadline(const struct br_status *s);
void br_removals_tick(struct br_status *s);

/* ---- reach.c ---- */

struct br_count {
    uint32_t reached; /* with ourselves */
    uint32_t total;
    uint32_t written_off; /* of `total` */
    uint32_t answered; /* the others among the reached that have answered the present tally */
};

enum br_standing br_reach_standing(const struct br_status *s, uint32_t entry);
struct br_count br_reach_count(const struct br_status *s);
/* Some member's status or evidence has changed. */
void br_reach_review_soon(struct br_status *s);
void br_reach_review(struct br_status *s);
void br_reach_member_failed(struct br_status *s, uint32_t entry);
void br_reach_member_listed(struct br_status *s, uint32_t entry);
/* The member has been out of reach for at least `age`. */
void br_reach_note_loss(struct br_status *s, uint32_t entry, bruit_time age);
/* For how long; 0 if it is not. */
bruit_time br_reach_loss_age(const struct br_status *s, uint32_t entry);
bool br_reach_is_written_off(const struct br_status *s, uint32_t entry);
/* For br_host_set_on_reached(). */
void br_reach_member_answered(void *self, bruit_node node);
/* Does this member stay on the roll beyond reconnect_timeout? */
bool br_reach_must_remember(const struct br_status *s, uint32_t entry);
/* This entry is about to be erased by a prune. Old news must not bring its member back. */
void br_reach_note_pruned(struct br_status *s, uint32_t entry);
extern const struct br_count_keeper br_reach_keeper;
/* For br_host_set_recall(). */
bool br_reach_recall(const void *self, struct bruit_bytes name, struct br_former *out);

/* ---- tally.c ---- */

/* Drops the answers so far, and counts those that come after `delay`. */
void br_tally_begin(struct br_status *s, bruit_time delay);
void br_tally_member_failed(struct br_status *s, uint32_t entry);
void br_tally_member_answered(struct br_status *s, uint32_t entry);
/*
 * At each reap, and when the remembered members are listed: settles old failures if the detector has no acks, and
 * begins a tally for remembered ones.
 */
void br_tally_review(struct br_status *s);
/* Call it after br_reach_review(). */
void br_tally_tick(struct br_status *s);

/* ---- remember.c ---- */

/* Puts a member that the engine does not know onto the roll as failed. Returns as bruit_status_remember(). */
int br_status_list_failed(struct br_status *s, const struct br_remembered *remembered);
/* When br_status_announce_listing() is due for copied members. One BRUIT_EVENT_STATUS_LISTED serves a whole sync. */
bruit_time br_status_listing_deadline(const struct br_status *s);
void br_status_announce_listing(struct br_status *s);
/* False if this entry is not worth remembering. */
bool br_status_describe_remembered(const struct br_status *s, uint32_t entry, struct br_remembered *out);

/* ---- failed_lists.c ---- */

/* The value of the key "Unreached", "Missing" or "Fates" in a sync, or nothing. 0 or BRUIT_ENOMEM. */
int br_failed_lists_write(const struct br_status *s, struct bruit_document *document, const char *key, bool join);
void br_failed_lists_merge(struct br_status *s, const struct bruit_document *document);

/* ---- unrefuted.c ---- */

/* A member has joined after a leave intent of its name, which may be that of an earlier life. */
void br_unrefuted_member_joined(struct br_status *s, uint32_t entry);
/* A member has begun to leave. */
void br_unrefuted_review_later(struct br_status *s);
/* At `remind_at`. */
void br_unrefuted_review(struct br_status *s);
/* A member that is not on the roll has acked a probe. */
void br_unrefuted_member_answered(struct br_status *s, bruit_node node);

/* ---- rejoin.c ---- */

/* The state of another member has been merged. */
void br_rejoin_note_sync(struct br_status *s);
/* As br_remembered_add(), for a record of our own store, which never names ourselves. */
int br_rejoin_add(struct br_status *s, const struct br_remembered *member);
/* One of the remembered members, as long as they wait for their listing; false after the last. */
bool br_rejoin_describe_unlisted(const struct br_status *s, size_t index, struct br_remembered *out);
/* Lists the one with this name now, if there is one. Modules and the disk see a leave only on the roll. */
void br_rejoin_list_early(struct br_status *s, struct bruit_bytes name);
/* Takes a peer's word on how one of them has failed, unless we know a later join of it. */
void br_rejoin_take_fate(struct br_status *s, const struct br_remembered *word);
/* Iterates over those of them that count as out of reach unless they turn up. Start with 0. */
bool br_rejoin_next_presumed(const struct br_status *s, size_t *position, struct br_remembered *out);
bruit_time br_rejoin_deadline(const struct br_status *s);
void br_rejoin_tick(struct br_status *s);
void br_rejoin_fini(struct br_status *s);

/* ---- stored.c; all but br_stored_save() do nothing without bruit_status_keep() ---- */

/* The status, its time, the address or the cause of this entry may have changed. */
void br_stored_note(struct br_status *s, uint32_t entry);
/* Some failure may have stopped counting. */
void br_stored_review_soon(struct br_status *s);
/* For a member that is not on the roll. */
void br_stored_forget(struct br_status *s, struct bruit_bytes name);
/* We leave, so the next start must join nobody. Nothing is stored afterwards. */
void br_stored_forget_all(struct br_status *s);
void br_stored_save(struct br_status *s);

/* ---- stop.c ---- */

/* During a stop: tells it what this entry means for it. */
void br_status_tell_stop(struct br_status *s, uint32_t entry);
/* Hooks of the module. */
void br_status_on_process(void *self, bruit_node node);
void br_status_on_stop(void *self, enum bruit_stop_kind kind);

/* ---- verify.c ---- */

/* Asserts that all parts agree. Returns how many items it has visited. */
size_t br_status_verify(const struct br_status *s);

/* ---- intent.c ---- */

/* Writes a leave intent into `buffer` of BR_STATUS_INTENT_SIZE_MAX bytes. */
struct bruit_bytes br_status_encode_leave(uint8_t *buffer, struct br_serf_leave leave);
/* Broadcasts our own intent with a new time: a join, or a leave after bruit_leave(). */
void br_status_announce(struct br_status *s);
void br_status_set_leaving(struct br_status *s, uint32_t entry);
/* Does to the entry what a new leave intent would. */
void br_status_apply_leave(struct br_status *s, uint32_t entry, bool prune);
/* For br_host_set_on_revocation(): failed members whose names are revoked have left. The engine ends the live ones. */
void br_status_dismiss_revoked(void *self);
/*
 * Makes a leave intent about the member called `name`, and is the first to hear it. Returns the message to broadcast,
 * in `buffer` of BR_STATUS_INTENT_SIZE_MAX bytes.
 */
struct bruit_bytes br_status_make_leave(struct br_status *s, uint8_t *buffer, struct bruit_bytes name,
                                        bool prune);

/* The items or pairs under this key of a peer's document; none if the key is missing. */
struct br_mp_list br_status_list_of(const struct bruit_document *document, const char *key, bool is_map);

/* Hooks of the module. */
void br_status_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body,
                          const struct bruit_addr *from);
int br_status_export_section(void *self, struct bruit_document *document, const char *key, bool join);
void br_status_merge_sections(void *self, const struct bruit_document *document, bool join, bool active);

#endif
