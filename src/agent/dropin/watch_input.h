/* What the handler of a watch gets of the answers of the HTTP API. The agent and `consul watch` share it. */
#ifndef BR_AGENT_DROPIN_WATCH_INPUT_H
#define BR_AGENT_DROPIN_WATCH_INPUT_H

#include "agent/definition/schema.h"

/* All zero at first. */
struct br_watch_memory {
    uint64_t hash;       /* of the last answer */
    char last_event[40]; /* the ID of the newest event that the handler got */
};

/*
 * Takes an answer for a watch (watch_config.h); that of a missing key is empty. Returns whether it is news, and then
 * fills the empty `input` with a line of JSON.
 */
bool br_watch_take_answer(const json_t *watch, struct br_watch_memory *memory, struct bruit_bytes body,
                          struct br_blob *input);

#endif
