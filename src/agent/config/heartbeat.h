/*
 * Reads the values of the flag -heartbeat, such as mode=push and nodes=3. The names are the fields of
 * struct bruit_heartbeat_config.
 */
#ifndef BR_AGENT_CONFIG_HEARTBEAT_H
#define BR_AGENT_CONFIG_HEARTBEAT_H

#include "text/flags.h"

#include <bruit/config.h>

/*
 * Applies one name=value to `out`. Returns 0, or BRUIT_EINVAL with a sentence in `why`.
 * bruit_config_check() checks the ranges.
 */
int br_heartbeat_read(const char *pair, struct bruit_heartbeat_config *out, char why[BR_WHY_MAX]);

#endif
