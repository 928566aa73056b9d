/* An entry of the journal as a plain sentence, for `bruit history` and the page. */
#ifndef BR_AGENT_HISTORY_SENTENCE_H
#define BR_AGENT_HISTORY_SENTENCE_H

#include "agent/history/entry.h"

/*
 * Appends one line of UTF-8 without control characters. It has no time of day, since only the reader knows its zone.
 * Text of users and checks stands in quotes, so that it cannot pass for the agent's own words.
 */
void br_history_sentence(const struct br_history_entry *entry, struct br_blob *out);

/* Appends " (token NAME, client ADDRESS)", as the sentence of a request ends. Either may be empty. */
void br_history_write_requester(struct br_blob *out, struct bruit_bytes token, struct bruit_bytes client);

/* Appends a name, in quotes unless it is one plain word. */
void br_history_write_name(struct br_blob *out, struct bruit_bytes name);

#endif
