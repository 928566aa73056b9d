/* The option -open-to: the public ranges that listeners without a secret serve too (<bruit/sources.h>). */
#ifndef BR_AGENT_CONFIG_OPEN_TO_H
#define BR_AGENT_CONFIG_OPEN_TO_H

#include "agent/config/options.h"
#include "driver/uv/resolve.h"

/* Appends the ranges of all flags and files, with commas between them. */
void br_options_join_open_to(const struct br_options *options, struct br_blob *out);

/* Refuses a text that is no range, also in the environment. Part of br_options_read(). */
int br_options_check_open_to(const struct br_options *options, char why[BR_WHY_MAX]);

/* The seeds that are IP addresses, which guide the choice of the advertised address. Returns their number. */
size_t br_options_literal_seeds(const struct br_options *options, struct bruit_addr out[BR_JOIN_ADDRESSES_MAX]);

/* Returns the error of the engine for an agent without a secret that advertises `addr`, or 0. */
int br_options_check_advertised(const struct br_options *options, const struct bruit_addr *addr, char why[BR_WHY_MAX]);

#endif
