/*
 * The journal of an agent: what it saw, and what it was asked to change (docs/reference/journal.md).
 *
 * br_history_add() of entry.h writes to it. Features that use it come after br_feature_history in the list.
 */
#ifndef BR_AGENT_HISTORY_JOURNAL_H
#define BR_AGENT_HISTORY_JOURNAL_H

#include "agent/core/agent.h"
#include "agent/history/file.h"

extern const struct br_feature br_feature_history, br_feature_history_command, br_feature_history_members,
    br_feature_history_evidence;

/* The time of the last entry of the runs before this one, or 0. */
uint64_t br_history_last_ms(const struct br_agent *agent);

/* Calls `fn` for each entry of the kind `member` from earlier runs, oldest first. Only in `open`: it reads the disk. */
void br_history_recall_members(struct br_agent *agent, br_history_entry_fn *fn, void *context);

/* members.c: the detail of a member's entry that changes nothing. */
#define BR_HISTORY_RESTART "it has announced a restart"

/* members.c: takes the members that the engine will look for. Only before the journal's features are open. */
struct br_snapshot;
void br_history_recall_snapshot(struct br_agent *agent, const struct br_snapshot *file);

/* members.c: the first sync is over. Tells of the members of earlier runs that are gone, if that has not been done. */
void br_history_note_absent_members(struct br_agent *agent);

struct br_history_question {
    struct br_history_query query;
    bruit_time wait;     /* with `after`: for how long the answer may wait for a first entry */
    bool is_only_memory; /* the answer has only the newest entries of this run, and comes at once */
    void (*write_answer)(struct br_agent *agent, const struct br_history_search *search, struct br_blob *out);
};

/* Ends a command, which returns the result and has br_history_cancel() as its `cancel`. */
const char *br_history_ask(struct br_request *request, const struct br_history_question *question);
void br_history_cancel(struct br_agent *agent, struct br_call *call);

/*
 * The agent asks for itself, and may read everything. write_answer() is called now or later, and its `out` is thrown
 * away. It is not called if memory runs out, too many questions wait, or the agent stops.
 */
void br_history_ask_as_agent(struct br_agent *agent, const struct br_history_question *question);

/* Why the journal cannot use its disk at present, or "". */
const char *br_history_disk_error(const struct br_agent *agent);

#endif
