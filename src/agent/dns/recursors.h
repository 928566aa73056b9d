/*
 * Which recursor a query asks next. Those that answer come first, in the order of the settings.
 *
 * A recursor is silent once it has left three queries in a row without any response, the first of them for half a
 * second. It then comes last, until it responds to anything. To find that out, a few queries at a time still go to it
 * in its place, but wait only briefly.
 *
 * A recursor may be silent for one zone alone, and be the only one that knows other names. So a denial (no such name,
 * or no such record) stands only once the recursors before the one that gave it have been asked.
 */
#ifndef BR_AGENT_DNS_RECURSORS_H
#define BR_AGENT_DNS_RECURSORS_H

#include "agent/dns/exchange.h"
#include "agent/dns/zone.h"

#define BR_DNS_PROBES_MAX 4

/* A copy of a client's query, which waits for a silent recursor after the client has been answered. */
struct br_dns_probe {
    struct br_dns_recursor *recursor;
    struct br_dns_exchange *exchange; /* NULL: unused */
};

struct br_dns_recursor {
    struct bruit_addr addr;
    uint64_t unanswered_count, unanswered_since_ms; /* the queries since its last response */
    struct br_dns_probe probes[BR_DNS_PROBES_MAX];
};

/* Start with all zero. */
struct br_dns_recursors {
    struct br_dns_recursor items[BR_DNS_RECURSORS_MAX];
    size_t count;
};

/* What one query has tried. Start with all zero. */
struct br_dns_attempts {
    unsigned asked, probed; /* one bit for each recursor */
    size_t last_index;
    bool is_denied; /* only recursors that were skipped are left */
};

/* A recursor that keeps its place in the list keeps its state. With a count of 0, nothing is left to free. */
void br_dns_recursors_set(struct br_dns_recursors *recursors, const struct bruit_addr *addrs, size_t count);

/* Starts `options` with the next recursor. Returns NULL if none is left. */
struct br_dns_exchange *br_dns_recursors_ask(struct br_dns_recursors *recursors, uv_loop_t *loop,
                                             struct br_dns_attempts *attempts,
                                             const struct br_dns_exchange_options *options);

/* The recursor that was asked last has responded, with any rcode. */
void br_dns_recursors_note_response(struct br_dns_recursors *recursors, struct br_dns_attempts *attempts,
                                    bool is_denial);

bool br_dns_recursor_is_silent(const struct br_dns_recursor *recursor, uint64_t now_ms);

#endif
