/*
 * The nodes and instances of a catalogue by their IP address, for reverse lookups. A node is listed as its own record,
 * whose ID is empty. An instance without an IP address of its own is not listed.
 */
#ifndef BR_AGENT_CATALOG_ADDRESSES_H
#define BR_AGENT_CATALOG_ADDRESSES_H

#include "agent/catalog/catalog.h"

/* Iterates over the holders of an address: nodes, then instances, both by name. `position` is 0 at first. */
const struct br_catalog_instance *br_addresses_next(const struct br_catalog *catalog, const struct bruit_addr *addr,
                                                    size_t *position);

/* The IP address of an instance, or else of its node. Size 0 for a host name. */
struct bruit_addr br_instance_ip(const struct br_catalog_instance *instance);

/* The address in the other family than `own`, from the tag lan_ipv4 or lan_ipv6. Size 0 if there is none. */
struct bruit_addr br_instance_second_ip(const struct br_catalog_instance *instance, const struct bruit_addr *own);

/* Counts an instance in (`by` 1) or out (-1) of the address counts of its service. It may count for both families. */
void br_addresses_count(const struct br_catalog_instance *instance, int by);

/* These two borrow the instance, and return false without memory. The node must then take `addr` as its address. */
bool br_addresses_add(struct br_catalog *catalog, struct br_catalog_instance *instance);
bool br_addresses_add_node(struct br_catalog *catalog, struct br_catalog_instance *own, const struct bruit_addr *addr);

/* Does nothing if the instance is not listed. */
void br_addresses_remove(struct br_catalog *catalog, const struct br_catalog_instance *instance);

/* All must have been removed. */
void br_addresses_fini(struct br_catalog *catalog);

#endif
