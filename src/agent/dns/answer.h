/* From a query to its reply: validation, size limits, EDNS and recursion. This code uses neither sockets nor time. */
#ifndef BR_AGENT_DNS_ANSWER_H
#define BR_AGENT_DNS_ANSWER_H

#include "agent/catalog/catalog.h"
#include "agent/dns/zone.h"
#include "base/rng.h"

/* The largest query that we read. A real one has less than 600 bytes, even with padding. */
#define BR_DNS_QUERY_MAX 4096

enum br_dns_transport {
    BR_DNS_UDP,
    BR_DNS_UDP_PUBLIC, /* from a public address, which may be forged: replies are smaller */
    BR_DNS_TCP,
};

struct br_dns_request {
    const struct br_dns_zone *zone;
    const struct br_catalog *catalog;
    struct br_rng *rng;
    uint32_t now_s; /* since 1970 */
    enum br_dns_transport transport;
    struct bruit_bytes query;
    const char *refusal;                 /* NULL, or why each query of this client gets REFUSED */
    const struct bruit_bytes *recursion; /* NULL at first; then the recursor's response, or empty if all failed */
};

enum br_dns_action {
    BR_DNS_IGNORE,
    BR_DNS_REPLY, /* send the message to the client */
    /* Send the message to the recursors. Then repeat the request with `recursion`, and with `rng` as it was before. */
    BR_DNS_RECURSE,
};

struct br_dns_result {
    enum br_dns_action action;
    struct bruit_bytes message; /* in `out` */
};

struct br_dns_result br_dns_answer(const struct br_dns_request *request, uint8_t out[BR_DNS_MESSAGE_MAX]);

/* Whether `response` has the ID and the question of `query`, a message of BR_DNS_RECURSE. */
bool br_dns_is_response_to(struct bruit_bytes response, struct bruit_bytes query);

#endif
