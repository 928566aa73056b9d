/* One instance with all kinds of fields, for the tests and the fuzz target of filters. */
#ifndef BR_TEST_CONSUL_SAMPLE_H
#define BR_TEST_CONSUL_SAMPLE_H

#include "agent/consul/schema.h"

static const struct bruit_check sample_checks[] = {
    {"serfHealth", "Serf Health Status", "", "", "", "", "", BRUIT_HEALTH_PASSING},
    {"service:web-1", "alive", "ttl", "", "", "", "said \"slow\"", BRUIT_HEALTH_WARNING},
};
static const char *const sample_tags[] = {"v1", "primary"};
static const struct bruit_service_pair sample_meta[] = {{"team", "shop"}, {"a.b", "c"}};
static const struct bruit_service_address sample_address = {"wan", "192.0.2.9", 80};
static const struct br_catalog_node sample_node = {
    .name = "beta", .address = "192.0.2.2", .checks = sample_checks, .check_count = 1};
static const struct bruit_service sample_service = {.id = "web-1",
                                                    .name = "web",
                                                    .address = "2001:db8::1",
                                                    .port = 8080,
                                                    .tags = sample_tags,
                                                    .tag_count = 2,
                                                    .meta = sample_meta,
                                                    .meta_count = 2,
                                                    .addresses = &sample_address,
                                                    .address_count = 1,
                                                    .checks = sample_checks + 1,
                                                    .check_count = 1};
static const struct br_catalog_instance sample_instance = {.node = &sample_node};
static const struct br_row sample_row = {.datacenter = "dc1",
                                         .node = &sample_node,
                                         .service = &sample_service,
                                         .instance = &sample_instance,
                                         .check = sample_checks};

#endif
