/* The addresses of -http-addr and -dns-addr: each holds one or several, with blanks between them. */
#ifndef BR_AGENT_CONFIG_LISTEN_H
#define BR_AGENT_CONFIG_LISTEN_H

#include "agent/config/options.h"

#define BR_LISTEN_ADDRS_MAX 8

struct br_listen_addrs {
    struct bruit_addr items[BR_LISTEN_ADDRS_MAX];
    size_t count;
};

/*
 * Resolves the addresses, and may block for a name. Without a host one is on loopback, and without a port it has
 * `port`. Of two that cannot both be bound, the later counts. Returns 0, or an error with a sentence in `why`.
 */
int br_options_listen_addrs(const struct br_options *options, const char *text, uint16_t port,
                            struct br_listen_addrs *out, char why[BR_WHY_MAX]);

#endif
