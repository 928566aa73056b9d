/* The environment variables and the standard input of an event handler (docs/spec/wire/serf-agent.md section
 * 5). */
#ifndef BR_AGENT_EVENTS_SCRIPT_INPUT_H
#define BR_AGENT_EVENTS_SCRIPT_INPUT_H

#include "agent/core/event.h"
#include "text/blob.h"

#include <bruit/member.h>

struct br_script_input {
    struct br_blob variables; /* NAME=value, each ended by a zero */
    struct br_blob text;      /* for the standard input */
};

/* Describes `event`, which the member `self` has received, in Serf's format. The caller releases both blobs. */
struct br_script_input br_script_input_format(const struct br_event *event, const struct bruit_member *self);

/* The agent's environment with the input's variables on top. Free only the array. Returns NULL without memory. */
char **br_script_environment(const struct br_script_input *input);

#endif
