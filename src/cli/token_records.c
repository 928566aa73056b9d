/* The records of signed tokens at an agent; see token_records.h. */
#include "cli/token_records.h"

#include "agent/invitation/line.h"
#include "text/pack.h"

#include <stdlib.h>

static bool is_same_token(const struct br_token_record *one, const struct br_token_record *other)
{
    return memcmp(one->hash, other->hash, BRUIT_TLS_MARK_SIZE) == 0;
}

static void keep_record(struct br_token_records *records, const struct br_token_record *record)
{
    for (; records->count > 0; records->count--) {
        const struct br_token_record *last = &records->items[records->count - 1];
        if (!is_same_token(last, record) || br_token_record_removes(last) == br_token_record_removes(record))
            break;
        if (br_token_record_removes(last))
            return;
    }
    records->items[records->count++] = *record;
}

int br_token_records_fetch(struct br_token_records *records, struct br_session *session)
{
    struct br_token_record record;
    struct br_reply reply;
    int error = br_session_request(session, "stats", NULL, &reply);
    if (error != 0 || !br_reply_is(br_reply_field(reply, "tls"), "signed_tokens", "true") ||
        (error = br_session_request(session, "token-records", NULL, &reply)) != 0)
        return error;
    br_blob_add(&records->reply, reply.encoded);
    reply.encoded = br_blob_bytes(&records->reply);
    records->authorities = br_reply_text(reply, "Authorities");
    struct br_replies list = br_reply_list(reply, "Records");
    if (records->reply.failed || (records->items = calloc(list.count + 1, sizeof record)) == NULL)
        return br_session_fail(session, BRUIT_ENOMEM, "out of memory");
    for (size_t i = 0; i < list.count; i++) {
        if (br_token_record_decode(&record, br_reply_text(list.items[i], NULL)) != 0)
            return br_session_fail(session, BRUIT_EFORMAT, "the agent has sent a damaged record of a token");
        keep_record(records, &record);
    }
    return 0;
}

void br_token_records_release(struct br_token_records *records)
{
    br_blob_release(&records->reply);
    free(records->items);
}

size_t br_token_records_end(const struct br_token_records *records, size_t first)
{
    size_t end = first + 1;
    while (end < records->count && is_same_token(&records->items[first], &records->items[end]))
        end++;
    return end;
}

bool br_token_batch_add(struct br_blob *batch, struct bruit_bytes record)
{
    br_items_add(batch, record);
    return batch->size + sizeof(uint32_t) + BR_ORDER_NOTE_SIZE_MAX > BR_TOKEN_BATCH_SIZE_MAX;
}

int br_token_batch_give(struct br_blob *batch, struct br_session *session, bool is_restored)
{
    struct br_blob body = {.failed = batch->failed};
    br_pack_map(&body, NULL, 2);
    br_pack_bin(&body, "Records", br_blob_bytes(batch));
    br_pack_bool(&body, "Restored", is_restored);
    br_blob_release(batch);
    return br_session_request(session, "token-give", &body, NULL);
}
