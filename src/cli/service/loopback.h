/*
 * Warns of a server that listens only on loopback, while its clients are sent to another address.
 *
 * The wrapper reads Linux's tables of sockets. A trial connection would show in the server's log, and behind NAT it
 * would fail for a healthy server. The agent cannot look for itself, because it may be in another network namespace.
 */
#ifndef BR_CLI_SERVICE_LOOPBACK_H
#define BR_CLI_SERVICE_LOOPBACK_H

#include "text/value.h"

struct br_loopback {
    uint16_t port;      /* of the service, or 0 */
    char address[256];  /* where it is registered */
    bruit_time look_at; /* BRUIT_NEVER once the server is known to listen elsewhere */
    bool is_found;
};

/* Call it once `port` is set, and again when the agent names the address. `address` is empty while it is unknown. */
void br_loopback_set_address(struct br_loopback *loopback, struct bruit_bytes address);

/* Looks if that is due, and tells the user. Returns whether `is_found` has changed. */
bool br_loopback_look(struct br_loopback *loopback, const char *id, bruit_time started_at);

#endif
