/*
 * Flushes the user events in a graceful shutdown (docs/spec/wire/watch.md, "The key Stopping"). We search for a
 * member that stays and has all our events: the receiving peer, or *heir* in identifiers.
 *
 * Gossip has no receipts. But a sync carries all remembered events, and its answer has the event clock of the
 * other side, so we sync with one member after the other. A member that stops too says so in its syncs, under the
 * key "Stopping". All this works with both detectors, and with Serf agents as receivers.
 *
 * The clock alone proves too little: a member refuses events from before its restart, and those far behind its
 * clock. So the receiver must list all recent events that we hold. An event that every member refuses would not
 * spread if we stayed either.
 *
 * The program must learn if its event reaches nobody. So each of our own events is *unseen* until another member
 * shows that it holds it, by gossip or in a sync. One that leaves the window of remembered times unseen is *lost*,
 * because no member takes it any more. We sync when an unseen event is halfway through the window, so only a
 * partition can cause that.
 */
#ifndef BR_MODULE_SERF_HEIR_H
#define BR_MODULE_SERF_HEIR_H

#include "base/alloc.h"

#include <bruit/module.h>

/* Each try costs a whole sync. After so many members that stop too, we give up and report. */
#define BR_HEIR_PASSED_MAX 32

struct br_heir_search {
    uint64_t clock; /* the event clock that the receiver must show; 0 until the first sync */
    bruit_time ask_at;
    bruit_time pause;
    bruit_node passed[BR_HEIR_PASSED_MAX]; /* members that stop too, or refuse events */
    uint32_t passed_count;
    uint32_t refuser_count; /* of those, the members that stay */
    bruit_node lacker;   /* the last member whose answer lacked events of ours */
    uint32_t lack_count; /* how many of its answers in a row lacked some */
    bool is_lacker_next;
    bool is_found;
};

/* Our own events that no other member has been seen to hold. No two of them have the same Lamport time. */
struct br_unseen {
    bruit_time *sent_at;    /* by time modulo BR_RECALL_TIMES, 0: none. Owned; NULL before the first event */
    uint32_t count;         /* of the unseen events */
    uint64_t clock;         /* they are from the BR_RECALL_TIMES times before it */
    uint64_t checked;       /* our clock when we last looked whether one needs a sync */
    uint64_t lost;          /* those that have become too old for anybody to take */
    uint64_t lost_unlogged; /* of these, since the last sync */
    bruit_time lost_at;     /* the first sync after the last loss; until then we may have been in a partition */
};

/* Makes room for br_unseen_add(). Returns 0 or BRUIT_ENOMEM. */
int br_unseen_reserve(struct br_unseen *unseen, struct br_alloc *alloc);
void br_unseen_fini(struct br_unseen *unseen, struct br_alloc *alloc);

/* We have sent an event, and our clock is now `ltime` + 1. */
void br_unseen_add(struct br_unseen *unseen, struct bruit_host *host, uint64_t ltime);

/* Another member holds our event of this time, if we have one. */
void br_unseen_remove(struct br_unseen *unseen, uint64_t ltime);

/* Follows our event clock. Call it whenever that may have moved. */
void br_unseen_advance(struct br_unseen *unseen, struct bruit_host *host, uint64_t clock);

/* A sync has reached us. Logs the events that were lost since the last one. */
void br_unseen_on_sync(struct br_unseen *unseen, struct bruit_host *host);

/* Forgets the events that were sent or logged as lost until `spread_until`, and those with a time below `oldest`. */
void br_unseen_excuse(struct br_unseen *unseen, bruit_time spread_until, uint64_t oldest);

/* The value of the key "Stopping": our name, or nothing unless we stop. Returns 0 or BRUIT_ENOMEM. */
int br_heir_export(struct bruit_host *host, struct bruit_document *document);

/* Reads the document of any sync, whose event clock is `clock`. `lacks`: it does not list all events that we owe. */
void br_heir_merge(struct br_heir_search *search, struct bruit_host *host, const struct bruit_document *document,
                   uint64_t clock, bool lacks);

/* Is there a member that may stay, as far as we know? */
bool br_heir_is_possible(const struct br_heir_search *search, const struct bruit_host *host);

/* Begins the next sync when it is due. `clock` is our event clock. Returns false once the search is given up. */
bool br_heir_seek(struct br_heir_search *search, struct bruit_host *host, uint64_t clock);

#endif
