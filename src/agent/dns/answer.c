/* From a query to its reply; see answer.h. */
#include "agent/dns/answer.h"

#include "agent/dns/records.h"
#include "base/check.h"

/* Bytes of a reply by UDP: without EDNS (RFC 1035), to a public address (RFC 6891), and in any IPv4 datagram. */
#define PLAIN_UDP_MAX 512
#define PUBLIC_UDP_MAX 4096
#define UDP_MAX 65507

#define OPT_SIZE 11
#define OPT_DNSSEC_OK 0x8000u

/* The option of an extended error, and its code "Prohibited" (RFC 8914). */
#define OPTION_EXTENDED_ERROR 15
#define ERROR_PROHIBITED 18

/* What a query says besides its question. */
struct query {
    uint16_t id, flags;
    bool has_edns;
    uint16_t edns_size;
    uint32_t edns_flags; /* upper bits of the rcode | version | flags (2 bytes) */
};

/* Returns an error that is to be sent without a question, or BR_DNS_NOERROR. */
static enum br_dns_rcode read_query(struct bruit_bytes message, struct query *query, struct br_dns_question *question)
{
    struct br_dns_reader reader;
    struct br_dns_record record;
    if ((query->flags & BR_DNS_OPCODE) != 0)
        return BR_DNS_NOTIMP;
    if (message.size > BR_DNS_QUERY_MAX || br_dns_open(&reader, message) != 0 || reader.questions != 1 ||
        !br_dns_next_question(&reader, question))
        return BR_DNS_FORMERR;
    while (br_dns_next_record(&reader, &record)) {
        if (record.type != BR_DNS_OPT)
            continue;
        if (query->has_edns || record.name.size != 1)
            return BR_DNS_FORMERR;
        query->has_edns = true;
        query->edns_size = record.class;
        query->edns_flags = record.ttl;
    }
    return BR_DNS_NOERROR;
}

static size_t reply_size_max(enum br_dns_transport transport, const struct query *query)
{
    size_t ours = transport == BR_DNS_UDP_PUBLIC ? PUBLIC_UDP_MAX : UDP_MAX;
    if (transport == BR_DNS_TCP)
        return BR_DNS_MESSAGE_MAX;
    if (query->edns_size < PLAIN_UDP_MAX)
        return PLAIN_UDP_MAX;
    return query->edns_size < ours ? query->edns_size : ours;
}

static uint16_t reply_flags(const struct br_dns_request *request, const struct query *query, enum br_dns_rcode rcode)
{
    unsigned copied = query->flags & (BR_DNS_OPCODE | BR_DNS_RECURSION_DESIRED | BR_DNS_CHECKING_DISABLED);
    unsigned recursion = request->zone->recursor_count > 0 ? BR_DNS_RECURSION_AVAILABLE : 0;
    return (uint16_t)(BR_DNS_RESPONSE | copied | recursion | (rcode & BR_DNS_RCODE));
}

/* Writes header and question, and keeps room for the OPT record. */
static void begin_reply(struct br_dns_reply *reply, const struct query *query, uint8_t *out)
{
    const struct br_dns_request *request = reply->request;
    br_writer_init(&reply->w, out, reply_size_max(request->transport, query) - (query->has_edns ? OPT_SIZE : 0));
    br_dns_write_header(&reply->w, query->id, 0, 1);
    br_dns_write_question(&reply->w, &reply->question);
    memset(reply->counts, 0, sizeof reply->counts);
    if (request->transport != BR_DNS_TCP && !query->has_edns)
        reply->answer_limit = request->zone->udp_answer_limit;
}

static struct br_dns_result finish_reply(struct br_dns_reply *reply, const struct query *query, enum br_dns_rcode rcode,
                                         unsigned flags)
{
    struct br_writer *w = &reply->w;
    if (query->has_edns) {
        w->end += OPT_SIZE;
        br_write_u8(w, 0);
        br_write_u16(w, BR_DNS_OPT);
        br_write_u16(w, BR_DNS_QUERY_MAX);
        br_write_u32(w, (uint32_t)rcode >> 4 << 24 | (query->edns_flags & OPT_DNSSEC_OK));
        br_write_u16(w, 0);
        reply->counts[BR_DNS_ADDITIONAL]++;
    }
    br_write_u16_at(w, 2, (uint16_t)(flags | reply_flags(reply->request, query, rcode)));
    for (enum br_dns_section section = BR_DNS_ANSWER; section <= BR_DNS_ADDITIONAL; section++)
        br_dns_write_count(w, section, reply->counts[section]);
    BR_ASSERT(!w->failed);
    return (struct br_dns_result){BR_DNS_REPLY, br_writer_bytes(w)};
}

/* dig shows the text of an extended error. Only a client that has sent EDNS may get an option (RFC 6891, section 7). */
static struct br_dns_result refuse_client(struct br_dns_reply *reply, const struct query *query)
{
    struct br_writer *w = &reply->w;
    struct bruit_bytes text = br_bytes_string(reply->request->refusal);
    struct br_dns_result result = finish_reply(reply, query, BR_DNS_REFUSED, 0);
    if (!query->has_edns)
        return result;
    br_write_u16_at(w, br_writer_size(w) - 2, (uint16_t)(6 + text.size)); /* the size of the OPT record's data */
    br_write_u16(w, OPTION_EXTENDED_ERROR);
    br_write_u16(w, (uint16_t)(2 + text.size));
    br_write_u16(w, ERROR_PROHIBITED);
    br_write_bytes(w, text);
    BR_ASSERT(!w->failed); /* the longest question leaves 224 of 512 bytes */
    return (struct br_dns_result){BR_DNS_REPLY, br_writer_bytes(w)};
}

/* Passes the query to the recursors, and their response back. */
static struct br_dns_result forward_query(struct br_dns_reply *reply, const struct query *query)
{
    const struct br_dns_request *request = reply->request;
    uint8_t *out = reply->w.start;
    if (request->recursion == NULL) {
        memcpy(out, request->query.data, request->query.size);
        return (struct br_dns_result){BR_DNS_RECURSE, br_bytes(out, request->query.size)};
    }
    struct bruit_bytes response = *request->recursion;
    begin_reply(reply, query, out);
    if (response.size < BR_DNS_HEADER_SIZE)
        return finish_reply(reply, query, BR_DNS_SERVFAIL, 0);
    if (response.size > reply_size_max(request->transport, query))
        return finish_reply(reply, query, BR_DNS_NOERROR, BR_DNS_TRUNCATED);
    memcpy(out, response.data, response.size);
    br_store_u16(out, query->id);
    br_store_u16(out + 2, (uint16_t)((br_load_u16(out + 2) & ~BR_DNS_AUTHORITATIVE) | BR_DNS_RECURSION_AVAILABLE));
    return (struct br_dns_result){BR_DNS_REPLY, br_bytes(out, response.size)};
}

/* Stub resolvers do not follow a CNAME themselves, so the recursors are asked for its target. */
static struct br_dns_result query_foreign_name(struct br_dns_reply *reply)
{
    uint16_t type = reply->question.type == BR_DNS_AAAA ? BR_DNS_AAAA : BR_DNS_A;
    br_writer_rewind(&reply->w, 0);
    br_dns_write_header(&reply->w, 0, BR_DNS_RECURSION_DESIRED, 1);
    br_dns_write_question(&reply->w, &(struct br_dns_question){reply->foreign_name, type, BR_DNS_CLASS_INTERNET});
    return (struct br_dns_result){BR_DNS_RECURSE, br_writer_bytes(&reply->w)};
}

static struct br_dns_result answer_question(struct br_dns_reply *reply, const struct query *query)
{
    const struct br_dns_request *request = reply->request;
    const struct br_dns_question *question = &reply->question;
    bool has_recursors = request->zone->recursor_count > 0;
    struct br_dns_subject subject;
    if ((query->edns_flags >> 16 & 0xff) != 0)
        return finish_reply(reply, query, BR_DNS_BADVERS, 0);
    if (question->class != BR_DNS_CLASS_INTERNET && question->class != BR_DNS_CLASS_ANY)
        return finish_reply(reply, query, BR_DNS_REFUSED, 0);
    if (question->type == BR_DNS_AXFR || question->type == BR_DNS_IXFR)
        return finish_reply(reply, query, BR_DNS_NOTIMP, 0);
    br_dns_zone_classify(request->zone, &question->name, question->type, &subject);
    if (subject.kind == BR_DNS_OUTSIDE)
        return has_recursors ? forward_query(reply, query) : finish_reply(reply, query, BR_DNS_REFUSED, 0);

    enum br_dns_rcode rcode = br_dns_write_records(reply, &subject);
    if (has_recursors && subject.kind == BR_DNS_REVERSE && rcode == BR_DNS_NXDOMAIN)
        return forward_query(reply, query);
    if (has_recursors && reply->foreign_name.size > 0) {
        if (request->recursion == NULL)
            return query_foreign_name(reply);
        rcode = br_dns_write_foreign_addresses(reply, *request->recursion);
    }
    return finish_reply(reply, query, rcode, BR_DNS_AUTHORITATIVE | (reply->is_truncated ? BR_DNS_TRUNCATED : 0));
}

struct br_dns_result br_dns_answer(const struct br_dns_request *request, uint8_t out[BR_DNS_MESSAGE_MAX])
{
    struct br_dns_reply reply = {.request = request};
    struct bruit_bytes message = request->query;
    /* A reply to a response could start an endless exchange between two servers. */
    if (message.size < BR_DNS_HEADER_SIZE || (br_load_u16(message.data + 2) & BR_DNS_RESPONSE) != 0)
        return (struct br_dns_result){.action = BR_DNS_IGNORE};
    struct query query = {.id = br_load_u16(message.data), .flags = br_load_u16(message.data + 2)};
    enum br_dns_rcode error = read_query(message, &query, &reply.question);
    if (error != BR_DNS_NOERROR) {
        br_writer_init(&reply.w, out, BR_DNS_HEADER_SIZE);
        br_dns_write_header(&reply.w, query.id, reply_flags(request, &query, error), 0);
        return (struct br_dns_result){BR_DNS_REPLY, br_writer_bytes(&reply.w)};
    }
    begin_reply(&reply, &query, out);
    return request->refusal != NULL ? refuse_client(&reply, &query) : answer_question(&reply, &query);
}

/* Reads only the question, so that records which we do not understand pass. */
static bool read_only_question(struct bruit_bytes message, struct br_dns_question *out)
{
    struct br_dns_reader reader = {.message = message, .questions = 1};
    br_reader_init(&reader.in, message);
    (void)br_read_bytes(&reader.in, BR_DNS_HEADER_SIZE);
    return br_dns_next_question(&reader, out) && br_load_u16(message.data + 4) == 1;
}

bool br_dns_is_response_to(struct bruit_bytes response, struct bruit_bytes query)
{
    struct br_dns_question asked, answered;
    bool is_query = read_only_question(query, &asked);
    BR_ASSERT(is_query);
    return read_only_question(response, &answered) && br_load_u16(response.data) == br_load_u16(query.data) &&
           (br_load_u16(response.data + 2) & BR_DNS_RESPONSE) != 0 && answered.type == asked.type &&
           br_dns_name_equal(&answered.name, &asked.name);
}
