/* The private state of the initial sync, and what its files share. module/kv/initial_sync.h has what others call. */
#ifndef BR_MODULE_KV_INITIAL_SYNC_STATE_H
#define BR_MODULE_KV_INITIAL_SYNC_STATE_H

#include "module/kv/core.h"
#include "module/kv/initial_sync/withheld_keys.h"

/* A store gives up waiting for its initial sync, and serves, after this time without progress. */
#define BR_KV_GIVE_UP (30 * BRUIT_SECOND)
/* Between two rounds of pings. */
#define BR_KV_ROUND (200 * BRUIT_MILLISECOND)
/* After so many comparisons with new or stale peers, we assume that there are no others. */
#define BR_KV_NEW_MEETINGS_MAX 6

enum br_kv_phase {
    BR_KV_PHASE_IDLE,          /* the store serves, and a join would make it catch up */
    BR_KV_PHASE_BACKGROUND,    /* the store catches up and serves, because no join was expected */
    BR_KV_PHASE_AWAITED,       /* the store catches up, and the program waits */
    BR_KV_PHASE_GAVE_UP,       /* the store serves although it is incomplete, and still catches up */
    BR_KV_PHASE_AWAITED_AGAIN, /* the store had given up, and the program waits for a new join */
    BR_KV_PHASE_COMPLETE,      /* the store has had all keys of its cluster, and never catches up again */
};

/* The engine's search for the members that our disk remembers (module/search.h). */
enum br_kv_search {
    BR_KV_SEARCH_NONE,       /* we have known no members */
    BR_KV_SEARCH_ASKING,     /* the engine asks them */
    BR_KV_SEARCH_UNANSWERED, /* it has asked each of them once without an answer, and goes on */
    BR_KV_SEARCH_OVER,       /* we have known members, and expect no answer from them */
};

struct br_kv_catchup {
    enum br_kv_phase phase; /* set only by br_kv_phase_enter() */
    bruit_time begun_at;
    bruit_time give_up_at;
    bool has_waited;     /* the program has waited for the store, and that has ended */
    bool was_incomplete; /* the disk was marked as incomplete, and we have not been complete since */
    bool is_ignorant;    /* the store was empty at the beginning, and config.start_empty is not set */

    /* The search for members. */
    bool is_expected; /* the program still has seeds to ask */
    enum br_kv_search search;

    /* The rounds of pings. */
    struct br_kv_contact *contacts; /* owned; by node */
    uint32_t contact_count;
    bruit_time round_at;
    bruit_node cursor; /* the next round begins with this peer; 0: with the first */
    bool seeds_go_first;
    bool has_any_answer;   /* a peer has answered a ping of this store */
    bool has_met_newcomer; /* a peer has answered that it is not synced */

    /* The comparisons. */
    bruit_node source;         /* the synced peer that we have found, or 0 */
    uint32_t doublings;        /* of a source's time for its first answer; one for each that missed it */
    uint32_t near_switches;    /* from a source in another zone to one in ours */
    bool wants_next;           /* a comparison has ended: look for the next peer at once */
    bool has_required_list;    /* we have required the member list of a source */
    uint32_t members_required; /* how many members that source listed then */
    uint32_t new_meetings;     /* those with new or stale peers; BR_KV_NEW_MEETINGS_MAX after any other */
    uint32_t walks;            /* those that reached their end, but had to leave keys out */
    struct br_kv_withheld withheld;
    bruit_time withheld_until; /* we wait no longer for those keys; 0: the next such comparison sets it */

    /* The missing stores. */
    struct br_buf **lost; /* owned; the names of members that failed before we had their keys */
    uint32_t lost_count, lost_capacity;
    bool has_lost_unnamed; /* there was no memory for one of those names */
    bool has_lost_store;   /* one of those members runs bruit */

    /* The obstacles. */
    bool needs_server;     /* see br_kv_await_server() */
    bruit_node held_peer;  /* the last peer that said BR_KV_HELD_BACK */
    bruit_time held_until; /* until when that peer holds our store back too */
    bruit_node acceptor;   /* a peer that we have compared with, and that says BR_KV_ACCEPTS; or 0 */
    bruit_time warn_at;    /* the earliest time for the next warning of an obstacle */
};

/* ---- phase.c ---- */

/* Asserts that `next` may follow the present phase, or equals it. */
void br_kv_phase_enter(struct br_kv *kv, enum br_kv_phase next);

/* ---- catchup.c ---- */

/* Does nothing if the store is catching up, or has done so. */
void br_kv_catchup_begin(struct br_kv *kv);
bool br_kv_knows_others(const struct br_kv *kv);
bool br_kv_takes_census(const struct br_kv *kv);
bool br_kv_has_source(const struct br_kv *kv);

/* ---- disk_marks.c ---- */

void br_kv_unmark_if_complete(struct br_kv *kv);
bool br_kv_should_be_marked_last(const struct br_kv *kv);
void br_kv_review_last_mark(struct br_kv *kv);

/* ---- obstacle.c ---- */

/* The time between rounds of pings while a store is held back. That may last for hours, so it is longer than
 * usual. */
#define BR_KV_HELD_ROUND BRUIT_SECOND

/* Until when the store is held back, or was; 0 if obstacles do not concern it. */
bruit_time br_kv_obstacle_until(const struct br_kv *kv);
/* Is the store held back, if we disregard peers that say BR_KV_ACCEPTS? */
bool br_kv_obstacle_stands(const struct br_kv *kv);
/* Does a seed answer our joins, while its store is out of reach? We must not give up early then. */
bool br_kv_obstacle_is_at_seed(const struct br_kv *kv);
/* Do we tell our peers BR_KV_HELD_BACK? */
bool br_kv_obstacle_holds_peers(const struct br_kv *kv);
/* BR_KV_ACCEPTS or 0. */
uint8_t br_kv_obstacle_acceptance(const struct br_kv *kv);
/* These two take what a peer has said in the answer to a ping. */
void br_kv_obstacle_note_peer(struct br_kv *kv, bruit_node from, bool is_held);
void br_kv_obstacle_note_acceptance(struct br_kv *kv, bruit_node from, bool accepts);
/* From when the program is told that the store is held back; BRUIT_NEVER if it is not. */
bruit_time br_kv_obstacle_told_from(const struct br_kv *kv);
bruit_time br_kv_obstacle_next_warning(const struct br_kv *kv);
/* Logs the reason, if that is due. */
void br_kv_obstacle_warn(struct br_kv *kv);

/* ---- doubt.c ---- */

/* The member has failed before we had its keys. */
void br_kv_doubt_note_lost(struct br_kv *kv, bruit_node node);
void br_kv_doubt_fini(struct br_kv *kv);
/* Does the disk say that the store is complete, and that all other members have left? */
bool br_kv_is_last_member(const struct br_kv *kv);
/* Is the store empty, or is there no proof that its disk was ever complete? */
bool br_kv_is_newcomer(const struct br_kv *kv);
/* Must this store heed signs of a missing store, its own or those of peers, before it calls itself complete? */
bool br_kv_can_doubt(const struct br_kv *kv);
/* Our own signs of a missing store: 0, BR_KV_IN_DOUBT, or that with BR_KV_LOST_SOURCE. */
uint8_t br_kv_doubt_flags(const struct br_kv *kv);
/* A peer has sent these flags. Does the store that it misses keep ours incomplete too? */
bool br_kv_shares_doubt(const struct br_kv *kv, uint8_t flags);

#endif
