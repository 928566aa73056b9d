/* Networks as settings name them: "10.0.0.0/8", or one address. */
#ifndef BR_AGENT_CONFIG_NETWORK_H
#define BR_AGENT_CONFIG_NETWORK_H

#include "codec/addr.h"

/* Returns 1 if the network has the address, and else 0; BRUIT_EINVAL if the text is no network. */
int br_network_has(struct bruit_bytes text, const struct bruit_addr *addr);

#endif
