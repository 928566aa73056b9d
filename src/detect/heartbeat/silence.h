/*
 * The heartbeat detector: which members have been silent for too long (van Renesse, Minsky, Hayden: "A gossip-style
 * failure detection service", 1998).
 *
 * Each member increments its own heartbeat once a round, and gossip spreads the numbers (spread/digest.h). Above the
 * heartbeat stands the *generation*, which a member increments with each start. No clock is ever compared with
 * another's. This file holds the rules:
 *
 *   Which of two claims is newer?   The one of the greater generation; then a goodbye; then the greater heartbeat.
 *   What is refused as forged?      A generation or a heartbeat too far above the one we know.
 *   Who is dead?                    A live member that was silent for longer than accrual.h allows. That is our own
 *                                   verdict and is not passed on: nobody is dead because somebody else says so.
 *   Who is alive again?             A dead member whose heartbeat has gone on by at least a quarter of the beats for
 *                                   which its silence had time. With less, somebody may only have heard an old
 *                                   heartbeat later than we did.
 *   Who stays forgotten?            Members whose entry was deleted. Their last numbers are kept for a day as
 *                                   *graves*, so that old news does not bring them back.
 *   And if others know more of      Somebody tells of our former life, or lies: we take a generation above the one
 *   us than we do?                  that was claimed.
 *
 * The time in which we ourselves were stalled is nobody's silence, and our own heartbeat is raised for it.
 */
#ifndef BR_DETECT_HEARTBEAT_SILENCE_H
#define BR_DETECT_HEARTBEAT_SILENCE_H

#include "base/table.h"
#include "codec/heartbeat.h"
#include "detect/heartbeat/accrual.h"
#include "member/core.h"

/*
 * The largest generation that is believed, and how far a claim may be above the one we know. A member that crashes once
 * a second while it is cut off reaches the step after 18 hours, and the maximum after 68 years. Whoever wants to push a
 * member to the maximum needs 32,768 forged claims, each of which has to spread.
 */
#define BR_HEARTBEAT_GENERATION_MAX UINT32_C(0x80000000)
#define BR_HEARTBEAT_GENERATION_STEP 65536u
/* The same for heartbeats: 194 days of one a second. Nobody is cut off for so long and comes back in the same life. */
#define BR_HEARTBEAT_STEP (UINT32_C(1) << 24)

/* How many graves are kept, the newest ones, at 24 bytes each and a table entry. */
#define BR_GRAVES_MAX 4096
/* And for how long: longer than a machine is usually down before it comes back with its old view of the cluster. */
#define BR_GRAVE_TIME (UINT64_C(24) * 3600 * BRUIT_SECOND)

struct br_grave {
    uint64_t id;
    bruit_time since;
    uint32_t generation;
    uint32_t heartbeat;
};

struct br_heartbeat {
    struct br_core *core;
    struct br_accrual_rule rule;
    struct br_accrual *pairs; /* by slot: us and that member */
    uint32_t capacity;
    bruit_time stalled;     /* in all; the clock of `pairs` is late by this */
    bruit_time outbid_at;   /* when we last took a greater generation; 0: never */
    bruit_time young_until; /* see br_heartbeat_is_young() */
    bruit_time contested_until;
    struct br_grave *graves; /* a ring of BR_GRAVES_MAX once it is full */
    uint32_t grave_count;
    uint32_t grave_capacity;
    uint32_t grave_next;
    struct br_table grave_by_id;
};

/* How a claim compares with what we know of the member. */
enum br_heartbeat_relation {
    BR_HEARTBEAT_OLDER,
    BR_HEARTBEAT_SAME,
    BR_HEARTBEAT_NEWER,  /* a greater heartbeat of the same generation */
    BR_HEARTBEAT_GONE,   /* the member has left, which is new to us */
    BR_HEARTBEAT_REBORN, /* a greater generation */
    BR_HEARTBEAT_FORGED, /* too far above what we know */
};

void br_heartbeat_init(struct br_heartbeat *hb, struct br_core *core);
void br_heartbeat_fini(struct br_heartbeat *hb);
/* Room for the slots below `capacity`: 0, or BRUIT_ENOMEM. */
int br_heartbeat_reserve(struct br_heartbeat *hb, uint32_t capacity);

/* Increments our own heartbeat. */
void br_heartbeat_increment(struct br_heartbeat *hb);

/* A member is alive from now on; and a greater heartbeat of it has arrived. */
void br_heartbeat_begin(struct br_heartbeat *hb, uint32_t slot);
void br_heartbeat_arrived(struct br_heartbeat *hb, uint32_t slot);

/* The next member behind `slot` (0: the first) that has been silent for too long; 0 when there is none. */
uint32_t br_heartbeat_next_silent(const struct br_heartbeat *hb, uint32_t slot);
/* How long a member has been silent, without the time in which we were stalled. */
bruit_time br_heartbeat_silence(const struct br_heartbeat *hb, uint32_t slot);
double br_heartbeat_phi(const struct br_heartbeat *hb, uint32_t slot);

/* We were stalled for `gap`, which is nobody's silence. */
void br_heartbeat_delay(struct br_heartbeat *hb, bruit_time gap);

/* Compares a claim with what we know of the member at `slot`. */
enum br_heartbeat_relation br_heartbeat_relation(const struct br_heartbeat *hb, uint32_t slot,
                                                 const struct br_heartbeat_entry *claim);
/* Is this heartbeat of a dead member great enough to show that it lives? */
bool br_heartbeat_lives(const struct br_heartbeat *hb, uint32_t slot, uint32_t heartbeat);

/* The heartbeat of a member now, if it was `heartbeat` this long ago and grows as fast as ours. */
uint32_t br_heartbeat_expected(const struct br_heartbeat *hb, uint32_t heartbeat, bruit_time silence);

/*
 * Somebody claims to know more of us than we do, with `claimed` as our generation. Returns the generation that we have
 * to take to be believed; 0 when the claim is absurd, or when we took a new one less than an interval ago.
 */
uint32_t br_heartbeat_outbid(struct br_heartbeat *hb, uint32_t claimed);

/*
 * Two members of one name.
 *
 * A claim about us from another address may stem from our own former life. But when we have outbid it and hear a
 * greater one soon after, somebody else is alive with our name: the name is *contested*. A member that was started with
 * a counter of its starts knows that at once, since all its former lives have smaller generations.
 *
 * Of the two the *young* one gives way, that is, the one that was started less than BR_HEARTBEAT_YOUTH ago. For an
 * older one the name counts as contested for BR_HEARTBEAT_MOMENT intervals only: newcomers that give way, and are
 * started again and again by some supervisor, must not cost it the name.
 */
#define BR_HEARTBEAT_YOUTH (60 * BRUIT_SECOND)
#define BR_HEARTBEAT_MOMENT 3 /* intervals */
/* Our life begins; `has_counter`: with a generation that was counted up from the last one. */
void br_heartbeat_start(struct br_heartbeat *hb, bool has_counter, bruit_time now);
/* We have outbid a claim from another address. */
void br_heartbeat_contest(struct br_heartbeat *hb);
bool br_heartbeat_is_contested(const struct br_heartbeat *hb);
bool br_heartbeat_is_young(const struct br_heartbeat *hb);

/* The view is about to forget a member: keeps its numbers as a grave. Does nothing without memory. */
void br_heartbeat_bury(struct br_heartbeat *hb, uint32_t slot);
/* The grave of the member that an entry claims is alive, if the claim is no newer than the grave; else NULL. */
const struct br_grave *br_heartbeat_grave(const struct br_heartbeat *hb,
                                          const struct br_heartbeat_entry *claim);

#endif
