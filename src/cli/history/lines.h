/* The entries that `bruit history` has read: it keeps them, asks for their tokens, and writes them as text and JSON. */
#ifndef BR_CLI_HISTORY_LINES_H
#define BR_CLI_HISTORY_LINES_H

#include "base/token_bucket.h"
#include "cli/command.h"

#define BR_LINE_TIME(ms) BR_LOCAL_TEXT("%Y/%m/%d %H:%M:%S", (ms) / 1000)

struct br_line {
    uint64_t id, first_id; /* these differ for a sum that has grown */
    size_t folded;         /* so many deletes before this one have no line */
    struct br_blob entry;  /* as the agent has encoded it */
    struct br_blob answer; /* that of `history-token`; empty if nobody was asked */
};

/* Start with all zero. */
struct br_lines {
    struct br_blob items;          /* each a struct br_line */
    struct br_token_bucket budget; /* of questions for tokens */
    size_t unasked;                /* changes for which the budget had none left */
};

/* Copies an entry. Without memory, `items` has failed. */
void br_lines_add(struct br_lines *lines, struct br_reply entry);

/* Removes the earlier version of a sum, if the list has one. */
void br_lines_remove(struct br_lines *lines, uint64_t first_id);

/*
 * For a list of deletes: folds each burst into its last line, and keeps the newest `limit` lines. Returns whether it
 * has dropped older ones.
 */
bool br_lines_fold(struct br_lines *lines, struct br_cli *cli, size_t limit);

/* Sorts the lines by time. With `may_ask`, it asks the members that made the changes for tokens and clients. */
void br_lines_complete(struct br_lines *lines, struct br_cli *cli, bool may_ask);

/* Writes the lines into the result, or prints each at once in a stream. Empties the list. False: the output failed. */
bool br_lines_write(struct br_lines *lines, struct br_cli *cli, bool is_stream);

void br_lines_release(struct br_lines *lines);

#endif
