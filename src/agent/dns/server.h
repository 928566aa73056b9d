/* The DNS server: UDP and TCP on one port, on the agent's loop. An idle server has no timer. */
#ifndef BR_AGENT_DNS_SERVER_H
#define BR_AGENT_DNS_SERVER_H

#include "agent/access/sources.h"
#include "agent/dns/answer.h"
#include "agent/dns/recursors.h"

#include <uv.h>

struct br_dns_stats {
    uint64_t queries;
    uint64_t malformed;         /* queries that were ignored, or answered with FORMERR */
    uint64_t truncated;         /* replies */
    uint64_t failed_recursions; /* no recursor answered, or too many queries were waiting */
    uint64_t evicted_connections;
};

struct br_dns_server_options {
    uv_loop_t *loop;
    struct bruit_addr bind;
    const struct br_dns_zone *zone;     /* borrowed; it may change between turns of the loop */
    struct br_dns_recursors *recursors; /* borrowed; those of the zone */
    struct br_dns_stats *stats;         /* borrowed */
    struct br_client_sources *sources;  /* borrowed */
    const struct br_catalog *(*catalog)(void *context);
    bool (*is_ready)(void *context); /* while it is false, queries stay in the kernel, and each turn asks again */
    void *context;
};

struct br_dns_server;

/* Returns 0 or libuv's error. */
int br_dns_server_open(struct br_dns_server **out, const struct br_dns_server_options *options);

/* Answers the queries that wait for a synced catalogue, if they can be answered or have waited long enough. */
void br_dns_server_resume(struct br_dns_server *server);

/* The memory is freed on a later turn of the loop. NULL is allowed. */
void br_dns_server_close(struct br_dns_server *server);

#endif
