/*
 * Takes over maintenance and registrations from Consul's data_dir, at the first start of bruit there.
 *
 * A later start must not do so, because it would bring back what clients have ended since. But the first start may
 * fail, as it does while Consul still holds the ports. So the first start creates the file `take-over` in our folder,
 * every start that finds this file takes over, and the file goes once the result is saved and the start has
 * succeeded. Consul may run on after a failed start, so the next one discards what that has taken.
 */
#ifndef BR_AGENT_DROPIN_TAKEOVER_H
#define BR_AGENT_DROPIN_TAKEOVER_H

#include "agent/core/agent.h"
#include "agent/service/local.h"

#include <jansson.h>

struct br_takeover {
    struct br_agent *agent;
    bool is_complete; /* all of Consul's files could be read */
    bool is_saved, has_started;
    bool is_first; /* no start had succeeded before this one */
    struct br_local_waiter waiter;
};

/* Call it when our folder exists, before the store opens. Returns 0, or an error with a sentence in agent->why. */
int br_takeover_plan(struct br_agent *agent);

/* Call it when the local registry is open, before the agent joins. What cannot be taken over gets a warning. */
void br_takeover_run(struct br_takeover *takeover, struct br_agent *agent);

/* Whether no start has succeeded in this data_dir yet. */
bool br_takeover_is_first(const struct br_agent *agent);

/* The start has failed after all. If it was the first, the next one is that again. `takeover` may be all zero. */
void br_takeover_revoke(struct br_takeover *takeover);

/* Call it when the start has succeeded. `takeover` may be all zero. */
void br_takeover_note_start(struct br_takeover *takeover);

/*
 * Goes through the take-over of `data_dir` by an agent with `options`, and changes nothing. `warn` hears of all that
 * would be left out, and `note` of what gives way to a file. `known` gets the definitions that the agent would have;
 * the caller frees them. Returns false if not all files could be read.
 */
bool br_takeover_rehearse(const struct br_options *options, const char *data_dir, br_options_note_fn warn,
                          br_options_note_fn note, void *context, json_t **known);

/* The same for one service, as Consul lists it, without its checks. Returns false with a sentence in `why`. */
bool br_takeover_accepts(const json_t *service, char why[BR_WHY_MAX]);

#endif
