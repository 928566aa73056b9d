/*
 * Resolves a host name on a thread of its own. The thread shares no memory with the caller and answers through a
 * socket, so the caller can close that socket and exit at any time.
 */
#ifndef BR_AGENT_CHECK_LOOKUP_H
#define BR_AGENT_CHECK_LOOKUP_H

#include <bruit/types.h>

#define BR_LOOKUP_ADDRS_MAX 32

struct br_lookup_result {
    int error; /* 0, EAI_NONAME or EAI_AGAIN */
    unsigned count;
    struct bruit_addr addrs[BR_LOOKUP_ADDRS_MAX];
};

/* Returns a socket that will receive one struct br_lookup_result, or a negative errno. */
int br_lookup_start(const char *host);

#endif
