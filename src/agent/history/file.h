/*
 * The file of the journal: history.db in the data directory, in SQLite (decision 0182).
 *
 * A row is a block of one share's records that fills one page. So SQLite does little work for each entry, a share's
 * size is its number of rows, and a question reads a full file in less time than indexes would take to keep.
 *
 * Each call opens and closes the file, so an agent at rest holds neither a descriptor nor a cache. The calls wait for
 * the disk and use nothing of the agent: make them in a job, or before the engine runs.
 */
#ifndef BR_AGENT_HISTORY_FILE_H
#define BR_AGENT_HISTORY_FILE_H

#include "agent/history/search.h"

/* What a job writes. */
struct br_history_batch {
    struct {
        uint64_t from_id;       /* the records replace all from this ID on; or BR_HISTORY_NO_ID */
        struct br_blob records; /* by rising IDs */
        struct br_history_loss loss;
    } shares[BR_HISTORY_SHARES];
    uint64_t since_ms; /* a new file has nothing before this time */
};

/* What a file knows of itself. All zero if there is none. */
struct br_history_summary {
    struct br_history_loss losses[BR_HISTORY_SHARES];
    uint64_t last_id, last_ms;
    bool has_damage; /* the call has passed over a damaged block, which counts as a loss of its share */
};

typedef void br_history_entry_fn(void *context, const struct br_history_entry *entry);

/*
 * Each returns false with a sentence in `why`. If SQLite finds the file damaged, they first replace it by one with the
 * blocks that can still be read. `summary` is valid only after a success.
 */
bool br_history_file_write(const char *folder, const struct br_history_batch *batch, struct br_history_summary *summary,
                           char why[BR_WHY_MAX]);

/* Without a `search`, it checks the structure of the whole file. After a failure the search is useless. */
bool br_history_file_search(const char *folder, struct br_history_search *search, struct br_history_summary *summary,
                            char why[BR_WHY_MAX]);

/* Calls `fn` for each entry of a share, oldest first. */
bool br_history_file_walk(const char *folder, size_t share, br_history_entry_fn *fn, void *context,
                          char why[BR_WHY_MAX]);

#endif
