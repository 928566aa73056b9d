/*
 * Where a guarded check may not connect, and what it may not send. Whoever registers an external check would otherwise
 * reach what only this host can, such as its local ports and the metadata service of its cloud, or command a server.
 */
#ifndef BR_AGENT_CHECK_GUARD_H
#define BR_AGENT_CHECK_GUARD_H

#include "agent/check/runner.h"

/* Returns NULL, or a static sentence about why the address is barred. It sends nothing. */
const char *br_guard_bars(const struct bruit_addr *addr, const struct bruit_addr *advertised);

/* The same for what the check would send. No text or list of `config` is NULL. */
const char *br_guard_bars_request(const struct br_runner_config *config);

#endif
