/* Sending a query through an agent; see query.h. */
#include "cli/query.h"

#include "base/check.h"
#include "text/pack.h"

/* Writes the node and tag filters. Serf's command line sends nil for filters that it never made, and so do we. */
static void pack_filters(struct br_blob *body, const struct br_cli_query *query)
{
    if (query->nodes.count == 0)
        br_pack_nil(body, "FilterNodes");
    else
        br_pack_strings(body, "FilterNodes", query->nodes.items, query->nodes.count);
    if (query->tags == NULL) {
        br_pack_nil(body, "FilterTags");
        return;
    }
    br_pack_map(body, "FilterTags", query->tags->count);
    for (size_t i = 0; i < query->tags->count; i++) {
        struct bruit_bytes key, value;
        bool is_pair = br_pair_split(query->tags->items[i], &key, &value);
        BR_ASSERT(is_pair);
        br_pack_text(body, NULL, key);
        br_pack_text(body, NULL, value);
    }
}

int br_cli_query_send(struct br_session *session, const struct br_cli_query *query)
{
    struct br_blob body = BR_BLOB_EMPTY;
    br_pack_map(&body, NULL, (size_t)7 + (query->until != NULL) + query->is_direct);
    if (query->is_direct)
        br_pack_bool(&body, "Direct", true);
    pack_filters(&body, query);
    br_pack_string(&body, "Name", query->name);
    br_pack_bin(&body, "Payload",
                query->payload == NULL || query->payload_size > 0 ? br_bytes(query->payload, query->payload_size)
                                                                  : br_bytes_string(query->payload));
    br_pack_uint(&body, "RelayFactor", query->relay_factor);
    br_pack_bool(&body, "RequestAck", query->wants_acks);
    br_pack_uint(&body, "Timeout", query->timeout);
    if (query->until != NULL)
        br_pack_string(&body, "Until", query->until);
    return br_session_request(session, "query", &body, NULL);
}

bool br_cli_query_next(struct br_session *session, struct br_cli_answer *out)
{
    struct br_reply record;
    uint64_t seq;
    do {
        if (br_session_read_record(session, &seq, &record) != 0)
            return false;
    } while (seq != session->seq);
    out->from = br_reply_text(record, "From");
    out->payload = br_reply_text(record, "Payload");
    out->is_ack = br_reply_is(record, "Type", "ack");
    return out->from.size > 0;
}
