/* The option -open-to: the public ranges that listeners without a secret serve too (<bruit/sources.h>). */
#ifndef BR_AGENT_CONFIG_OPEN_TO_H
#define BR_AGENT_CONFIG_OPEN_TO_H

#include "agent/config/options.h"

/* Appends the ranges of all flags and files, with commas between them. */
void br_options_join_open_to(const struct br_options *options, struct br_blob *out);

/* Refuses a text that is no range, also in the environment. Part of br_options_read(). */
int br_options_check_open_to(const struct br_options *options, char why[BR_WHY_MAX]);

/*
 * Returns the error of the start, if the options name a public address for gossip and no secret. The start asks the
 * driver instead, which also knows an address that the options leave open. br_options_check() must have succeeded.
 */
int br_options_check_advertised(const struct br_options *options, char why[BR_WHY_MAX]);

#endif
