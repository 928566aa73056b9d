/* Writes the records that the catalogue has for a question (docs/spec/wire/consul-dns.md, "Records"). */
#ifndef BR_AGENT_DNS_RECORDS_H
#define BR_AGENT_DNS_RECORDS_H

#include "agent/dns/answer.h"

/* A reply that is being written. The caller sets the first group, and has written header and question. */
struct br_dns_reply {
    const struct br_dns_request *request;
    struct br_dns_question question;
    struct br_writer w;
    uint32_t answer_limit; /* 0: as many as fit */

    enum br_dns_section section;
    uint16_t counts[BR_DNS_ADDITIONAL + 1];
    bool is_truncated;    /* answers are missing */
    size_t domain_offset; /* in the labels of the question */
    uint32_t ttl_s;
    size_t visited_count; /* instances */
    /* The target of the last CNAME, if it is outside our domains and a recursor may know it; otherwise size 0. */
    struct br_dns_name foreign_name;
};

/* Writes all three sections for a subject that is not BR_DNS_OUTSIDE. */
enum br_dns_rcode br_dns_write_records(struct br_dns_reply *reply, const struct br_dns_subject *subject);

/* Adds the addresses of `foreign_name` from a recursor's response to the answers. Returns the rcode of the reply. */
enum br_dns_rcode br_dns_write_foreign_addresses(struct br_dns_reply *reply, struct bruit_bytes response);

#endif
