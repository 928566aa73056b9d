/* Addresses that a template computes from that of an interface, such as the gateway or name server of its subnet. */
#ifndef BR_AGENT_DROPIN_ARITHMETIC_H
#define BR_AGENT_DROPIN_ARITHMETIC_H

#include "agent/dropin/interfaces.h"

/*
 * The step `math`. Returns false for an unknown operation or an invalid value.
 *
 *     "address" "+1"   adds to the address
 *     "network" "+2"   counts from the subnet's first address, and wraps around within the subnet; "-1" is its last
 *     "mask" "16"      keeps this many bits
 */
bool br_interface_calculate(struct br_interface *interface, const char *operation, const char *value);

/* Gives "address", "host", "network", "first_usable" or "last_usable". Returns false for another name. */
bool br_interface_attribute(const struct br_interface *interface, const char *name, struct bruit_addr *out);

#endif
