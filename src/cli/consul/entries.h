/*
 * Reads the list of JSON that `consul kv import` and `consul catalog import` get, one entry at a time.
 *
 * An export may be larger than the memory, and a faulty script's has no end. So the entries are read in batches.
 * A whole batch is checked before its first entry is handed out, so a damaged file of ordinary size changes nothing.
 */
#ifndef BR_CLI_CONSUL_ENTRIES_H
#define BR_CLI_CONSUL_ENTRIES_H

#include "cli/consul/invocation.h"
#include "text/decode.h"

/* Returns false with a sentence in call->why. */
typedef bool br_entry_check_fn(struct br_invocation *call, const json_t *entry);

struct br_entries {
    size_t count;   /* how many have been read and checked */
    size_t number;  /* of the one that was handed out last, from 1 */
    bool has_ended; /* `count` is that of the whole list */
    bool failed;    /* the error has been printed */

    struct br_invocation *call;
    br_entry_check_fn *check;
    struct br_text_stream input;
    size_t line;
    struct br_blob batch; /* the texts of entries, each ended by a zero */
    size_t batch_at;
    json_t *entry;
};

/* Opens what the first word of the command stands for: the text itself, @FILE, or - for stdin. */
void br_entries_open(struct br_entries *entries, struct br_invocation *call, br_entry_check_fn *check);

/* Returns the next entry, which lives until the next call; or NULL at the end and after an error. */
json_t *br_entries_next(struct br_entries *entries);

/* Tells the user if the import has stopped before the end of its input. Returns whether it has not. */
bool br_entries_close(struct br_entries *entries);

#endif
