/*
 * Uplinks: the members on which we rely when we reach few of our peers, as a site of a hub does
 * (docs/internals/decisions/0152-uplinks.md).
 *
 * A peer is *bridged* if it answers only through a relay. Bridged peers raise a score, and peers that answer a probe
 * themselves lower it. When the score is high, the next member that relays an answer becomes our *uplink*, and another
 * such member its *spare*. Loss, dead hosts and partitions do not raise the score for long, so a full mesh has neither.
 *
 * br_pick() chooses both before any random member. The engine compares members with them in turn, and modules do the
 * same with their data.
 *
 * If all members can take part in a tree (detect/watch/tree.h), that tree chooses both instead, and the score only says
 * whether we still need it.
 */
#ifndef BR_MEMBER_UPLINK_H
#define BR_MEMBER_UPLINK_H

#include <bruit/engine.h>

#define BR_UPLINKS 2

struct br_core;
struct br_view;

/* A part of the view. All zeros: we have no uplink. */
struct br_uplinks {
    bruit_time compare_at;      /* 0 while we need no uplink */
    uint32_t slots[BR_UPLINKS]; /* the uplink and its spare, listed but perhaps not live; or 0 */
    uint32_t last_bridged;
    uint8_t score;
    uint8_t missed; /* answers that other relays have brought since the uplink's last one */
    uint8_t turn;   /* counts the comparisons */
    bool is_tree;   /* the uplink tree (detect/watch/tree.h) chooses `slots`, and relays do not */
};

/* The uplink, or its spare while the uplink is not live. 0: there is none. */
uint32_t br_uplink_of(const struct br_view *view);

/* This peer has answered through a relay before it has answered us. */
void br_uplink_note_bridged(struct br_view *view, uint32_t slot);
/* A peer has answered a probe itself: by datagram, or only over a stream. */
void br_uplink_note_direct(struct br_core *core, bool is_by_stream);

/* A quorum check has shown that we reach at most half of our peers. */
void br_uplink_note_sparse(struct br_view *view);

bool br_uplink_reaches_few(const struct br_view *view);
/* Do we choose uplinks among our relays? */
bool br_uplink_is_needed(const struct br_view *view);
void br_uplink_end(struct br_core *core);
/* This member has brought us another's answer. Does nothing unless we need an uplink, or for slot 0. */
void br_uplink_note_relay(struct br_core *core, uint32_t relay);
/* If this member is the uplink or its spare, it is so no longer. */
void br_uplink_drop(struct br_view *view, uint32_t slot);

/* The time between two comparisons. */
bruit_time br_uplink_interval(const struct br_core *core);
bruit_time br_uplink_deadline(const struct br_view *view);
/* The member with which a comparison is due, or 0. */
uint32_t br_uplink_tick(struct br_core *core);

#endif
