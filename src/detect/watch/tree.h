/*
 * The uplink tree: failure detection where the members' paths form no full mesh
 * (docs/internals/decisions/0186-uplink-tree.md).
 *
 * Probes and confirmations take silence for evidence, but a member is also silent for all who have no path to it. So
 * while any member reaches few of its peers, all members form a spanning tree along the paths that exist. A member's
 * parent is its uplink (member/uplink.h), with which it compares members, keys and topics.
 *
 * Once an *interval*, each member sends its uplink a *beacon*, which *vouches* for the sender and for the members
 * behind it. Only the root judges silence: it fails whom nobody vouches for.
 *
 *     tree.c      begins and ends the tree, chooses the uplink, and says when beacons are due
 *     beacon.c    writes and reads beacons
 *     vouching.c  the root's suspicions and declarations
 */
#ifndef BR_DETECT_WATCH_TREE_H
#define BR_DETECT_WATCH_TREE_H

#include "detect/watch/message.h"
#include "member/core.h"
#include "member/send.h"

struct br_watch;

/* What we know of another member. */
struct br_tree_peer {
    bruit_time vouched_at; /* its last word to its uplink, as far as that has reached us; or 0 */
    uint8_t depth;         /* its distance from the root at that time */
    bool is_neighbour;     /* it answers us directly */
    bool is_owed;          /* a beacon to it is due */
};

struct br_tree {
    struct br_tree_peer *peers; /* by slot; owned. NULL: there is no tree */
    uint32_t capacity;
    struct br_route route;
    struct br_route lost; /* the last route that we gave up. We take no copy of it, which would form a loop */
    bruit_time began_at;
    bruit_time until;       /* the end of the tree, which the root defers while any member needs the tree */
    bruit_time tick_at;     /* BRUIT_NEVER without a tree */
    bruit_time beat_at;     /* the next periodic beacon */
    bruit_time answered_at; /* the uplink's last answer. A new root counts the silence of all members from then */
    bruit_time stamped_at;  /* when the route last brought a new stamp */
    bruit_time needed_at;   /* when a member behind us last said that it needs the tree */
    bruit_time accepted_at; /* when we last accepted a connection; 0 if a member could not dial us since */
    uint64_t summed_view;   /* the checksum of the view for which `sum` holds */
    uint32_t sum;           /* of the live members and their states */
    uint32_t cursor;        /* a step sends few beacons to non-neighbours, and the next resumes at this slot */
    uint32_t dialled;       /* the last uplink that we have logged, and have compared members with in any case */
    uint32_t differing;     /* the last member behind us whose sum was not ours, or 0 */
    uint8_t uplink_flags;   /* enum br_beacon_flag, of the uplink's last beacon */
    bool has_failed_dial;   /* to the uplink, which our next beacon tells */
    bool uplink_differs;    /* the uplink has answered in this interval, with a sum that was not ours */
};

/* ---- tree.c ---- */

/* Can all live members take part in a tree? */
bool br_tree_is_possible(const struct br_watch *w);
/* We reach few of our peers. Does nothing unless a tree is possible. */
void br_tree_begin(struct br_watch *w);
void br_tree_fini(struct br_watch *w);
void br_tree_member_changed(struct br_watch *w, uint32_t slot);
/* Our probe of this member has ended, with its own answer or without any. */
void br_tree_probed(struct br_watch *w, uint32_t slot, bool has_answered);
/*
 * A connection to this member has not opened. If it is our uplink in a tree, we tell it so, and ask the spare for
 * what we have missed. Any other uplink or spare we give up.
 */
void br_tree_dial_failed(struct br_watch *w, uint32_t slot);
/*
 * Takes the route in the beacon of a live member. That may begin our tree, and make the sender a neighbour, the uplink
 * or its spare. From the uplink we copy the route. Returns false if we have no tree afterwards.
 */
bool br_tree_take_route(struct br_watch *w, uint32_t from, const struct br_beacon *beacon);
/* Makes a beacon to this member due at the next step. */
void br_tree_owe(struct br_watch *w, uint32_t slot);
bruit_time br_tree_tick(struct br_watch *w);

/* The uplink, or 0 at the root. */
uint32_t br_tree_uplink(const struct br_watch *w);
/* What we would stamp our route with now, as a root. It rises ten times a second, from a random number. */
uint32_t br_tree_own_stamp(const struct br_watch *w);
/* Do we, or a member behind us, reach few peers? */
bool br_tree_is_needed(const struct br_watch *w);
/* Have we accepted a connection since the tree began, or just before? A member that only dials out has not. */
bool br_tree_accepts_connections(const struct br_watch *w);

/* ---- beacon.c ---- */

void br_beacon_send(struct br_watch *w, uint32_t slot, bool is_answer);
void br_beacon_take(struct br_watch *w, uint32_t from, const struct br_note *note);
/* Completes `note`, and writes it in `room` bytes. If members behind us do not fit, it queues another beacon. */
void br_beacon_write(struct br_watch *w, const struct br_send *send, struct br_note *note, struct br_writer *writer,
                     size_t room);

/* ---- vouching.c ---- */

void br_tree_vouch(struct br_watch *w, uint32_t slot, bruit_time age, uint8_t depth);
/* For how long a member may go without being vouched for, until the root fails it. */
bruit_time br_tree_patience(const struct br_watch *w);
/* For how long the root suspects a member before it fails it: the time for a refutation to cross the tree. */
bruit_time br_tree_suspicion_time(const struct br_watch *w);
/* At the root: suspects and fails members, and updates the route's height and majority. Returns when to call again. */
bruit_time br_tree_judge(struct br_watch *w);

#endif
