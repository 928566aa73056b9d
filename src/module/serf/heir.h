/*
 * The search of a stopping member for an heir of its user events (docs/internals/wire/watch.md, "The key Stopping").
 *
 * Gossip has no receipts. But a sync carries all remembered events, and its answer has the event clock of the other
 * side, so we sync with one member after the other. A member that stops too says so in its syncs, under the key
 * "Stopping". All this works with both detectors, and Serf agents can be heirs.
 */
#ifndef BR_MODULE_SERF_HEIR_H
#define BR_MODULE_SERF_HEIR_H

#include <bruit/module.h>

/* Each try costs a whole sync. After so many members that stop too, we give up and report. */
#define BR_HEIR_PASSED_MAX 32

struct br_heir_search {
    uint64_t clock; /* that an heir must show; 0 until the first sync */
    bruit_time ask_at;
    bruit_time pause;
    bruit_node passed[BR_HEIR_PASSED_MAX]; /* members that stop too */
    uint32_t passed_count;
    bool is_found;
};

/* The value of the key "Stopping": our name, or nothing unless we stop. Returns 0 or BRUIT_ENOMEM. */
int br_heir_export(struct bruit_host *host, struct bruit_document *document);

/* Reads the document of any sync, whose event clock is `clock`. */
void br_heir_merge(struct br_heir_search *search, struct bruit_host *host, const struct bruit_document *document,
                   uint64_t clock);

/* Is there a member that may stay, as far as we know? */
bool br_heir_is_possible(const struct br_heir_search *search, const struct bruit_host *host);

/* Begins the next sync when it is due. `clock` is our event clock. Returns false once the search is given up. */
bool br_heir_seek(struct br_heir_search *search, struct bruit_host *host, uint64_t clock);

#endif
