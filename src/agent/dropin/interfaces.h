/* The addresses of this host's network interfaces, and the properties by which templates choose among them. */
#ifndef BR_AGENT_DROPIN_INTERFACES_H
#define BR_AGENT_DROPIN_INTERFACES_H

#include "codec/addr.h"
#include "text/why.h"

#include <net/if.h>

struct br_interface {
    char name[IF_NAMESIZE];
    struct bruit_addr addr;
    unsigned prefix; /* bits of the network */
    unsigned flags;  /* IFF_UP and its kin */
    bool is_default; /* the default route leads through it */
};

struct br_interfaces {
    struct br_interface *items; /* the owner frees it */
    size_t count;
};

/*
 * Reads the host's addresses, in the order of their interfaces. Returns 0, or an error with a sentence in `why`.
 *
 * As in Consul, the default route is the first that leads everywhere through a gateway.
 */
int br_interfaces_read(struct br_interfaces *out, char why[BR_WHY_MAX]);

/* Returns 1 or 0 for a flag such as "up" or "forwardable"; BRUIT_EINVAL for an unknown one. */
int br_interface_has_flag(const struct br_interface *interface, const char *flag);

/* Returns 1 or 0 for an RFC such as "1918"; BRUIT_EINVAL for one that is not known here. */
int br_interface_is_of_rfc(const struct br_interface *interface, const char *number);

#endif
