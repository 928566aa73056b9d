/*
 * Who asked for a change? Only the agent that took the request knows its token and client. The command `history-token`
 * asks that agent (docs/spec/wire/serf.md, section 8.4).
 */
#ifndef BR_AGENT_HISTORY_ASK_H
#define BR_AGENT_HISTORY_ASK_H

#include "agent/history/journal.h"

extern const struct br_feature br_feature_history_ask;

/* Makes the search for another member's question. Returns false if the payload is no question. */
bool br_history_read_question(struct bruit_bytes payload, struct br_history_query *query);

/* Writes the payload that answers it, from the result of that search. `self` is our name. */
void br_history_write_finding(const struct br_history_search *search, struct bruit_bytes self, struct br_blob *out);

/* Turns such a payload from `member` into the answer of the command. */
void br_history_read_finding(struct bruit_bytes payload, struct bruit_bytes member, struct br_blob *out);

#endif
