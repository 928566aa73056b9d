/* Opens the TCP connection to an agent. Errors have the words of Go's net.Dial, which users of Serf know. */
#ifndef BR_CLI_DIAL_H
#define BR_CLI_DIAL_H

#include "text/value.h"

/* Serf's command line allows this time for connecting and for each write. */
#define BR_DIAL_TIMEOUT (10 * BRUIT_SECOND)

/*
 * Connects to "host:port", trying each address of the host. Returns by `deadline`, also if a name server is silent:
 * with a blocking socket, or a negative error and `why`. BRUIT_EINVAL means that the address is malformed.
 */
int br_dial(const char *address, bruit_time deadline, char why[BR_WHY_MAX]);

#endif
