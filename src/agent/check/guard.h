/*
 * The addresses to which a guarded check may not connect. Whoever registers an external check would otherwise reach
 * what only this host can: its local ports, and the metadata service of its cloud.
 */
#ifndef BR_AGENT_CHECK_GUARD_H
#define BR_AGENT_CHECK_GUARD_H

#include <bruit/types.h>

/* Returns NULL, or a static sentence about why the address is barred. It sends nothing. */
const char *br_guard_bars(const struct bruit_addr *addr, const struct bruit_addr *advertised);

#endif
