/* Opens a check's TCP connection: looks the host up, and races its addresses (RFC 8305). */
#ifndef BR_AGENT_CHECK_DIAL_H
#define BR_AGENT_CHECK_DIAL_H

#include "agent/check/kind.h"

struct br_dial;

struct br_dial_result {
    int fd; /* connected and non-blocking, now the callee's; or -1 */
    struct bruit_addr addr;
    bool is_lookup_failure;
    bool is_refused;    /* by a reset from one of the addresses, and not by ICMP, as from a firewall */
    const char *reason; /* of a failure */
};

/*
 * The dial is over and freed when this is called. A lookup may end between two runs; then the result is a failure that
 * nobody waits for.
 */
typedef void br_dial_fn(void *context, const struct br_dial_result *result);

/* Calls `done` on a later turn of the loop. Returns NULL without memory. */
struct br_dial *br_dial_start(struct br_runner *runner, const char *host, uint16_t port, br_dial_fn *done,
                              void *context);

/* A lookup cannot be cancelled, so a dial that is in one should be kept for the next run. NULL is allowed. */
bool br_dial_is_resolving(const struct br_dial *dial);

/* `done` is not called afterwards. NULL is allowed. */
void br_dial_cancel(struct br_dial *dial);

#endif
