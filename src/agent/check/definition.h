/* Makes a runner from the canonical definition of a check (agent/definition/schema.h). */
#ifndef BR_AGENT_CHECK_DEFINITION_H
#define BR_AGENT_CHECK_DEFINITION_H

#include "agent/check/runner.h"
#include "agent/definition/set.h"

#define BR_CHECK_INTERVAL_MIN BRUIT_SECOND

/*
 * As br_runner_start(), or with `out` NULL as br_runner_validate(). The definition gives the kind, the target, the
 * request and the timeout, and `config` the rest.
 */
int br_runner_start_defined(struct br_runner **out, struct br_runners *runners, json_t *definition,
                            struct br_runner_config config, br_runner_fn *on_result, void *context,
                            char why[BR_WHY_MAX]);

#endif
