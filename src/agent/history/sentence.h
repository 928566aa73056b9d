/* An entry as a plain sentence, for `bruit history` and the page. */
#ifndef BR_AGENT_HISTORY_SENTENCE_H
#define BR_AGENT_HISTORY_SENTENCE_H

#include "agent/history/entry.h"

/* Appends the sentence, without the entry's time. */
void br_history_sentence(const struct br_history_entry *entry, struct br_blob *out);

#endif
