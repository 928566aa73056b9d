/* Members and events in MessagePack; see records.h. */
#include "records.h"

#include "base/check.h"
#include "base/text.h"

void br_py_pack_head(struct br_blob *out, const char *kind, size_t count)
{
    br_pack_array(out, NULL, 1 + count);
    br_pack_string(out, NULL, kind);
}

void br_py_pack_bytes(struct br_blob *out, struct bruit_bytes bytes)
{
    BR_ASSERT(bytes.data != NULL || bytes.size == 0);
    br_pack_bin(out, NULL, bytes.size == 0 ? bruit_text("") : bytes);
}

static void pack_tags(struct br_blob *out, struct bruit_bytes meta)
{
    struct bruit_bytes key, value;
    size_t count = 0;
    while (bruit_wire_tag(meta, count, &key, &value) == 0)
        count++;
    br_pack_map(out, NULL, count);
    for (size_t i = 0; bruit_wire_tag(meta, i, &key, &value) == 0; i++) {
        br_pack_text(out, NULL, key);
        br_pack_text(out, NULL, value);
    }
}

void br_py_pack_member(struct br_blob *out, const struct bruit_status_member *member)
{
    char address[BRUIT_ADDR_TEXT_MAX];
    struct br_text text;
    br_text_init(&text, address, sizeof address);
    br_text_addr(&text, &member->addr);
    (void)br_text_end(&text); /* every address fits */
    br_pack_array(out, NULL, 4);
    br_pack_text(out, NULL, member->name);
    br_pack_string(out, NULL, address);
    br_pack_string(out, NULL, bruit_status_text(member->status));
    pack_tags(out, member->meta);
}

static void pack_status(struct br_blob *out, const struct bruit_event *event)
{
    struct bruit_status_member member;
    int error = bruit_status_event(event, &member);
    BR_ASSERT(error == 0);
    br_py_pack_head(out, "member", 2);
    br_pack_uint(out, NULL, event->changes);
    br_py_pack_member(out, &member);
}

static void pack_user_event(struct br_blob *out, const struct bruit_event *event)
{
    struct bruit_user_event user;
    int error = bruit_event_read(event, &user);
    BR_ASSERT(error == 0);
    br_py_pack_head(out, "user", 3);
    br_pack_text(out, NULL, user.name);
    br_py_pack_bytes(out, user.payload);
    br_pack_uint(out, NULL, user.ltime);
}

static void pack_query(struct br_blob *out, const struct bruit_event *event)
{
    struct bruit_query query;
    int error = bruit_query_read(event, &query);
    BR_ASSERT(error == 0);
    if (query.is_internal)
        return;
    br_py_pack_head(out, "query", 4);
    br_pack_text(out, NULL, query.name);
    br_py_pack_bytes(out, query.payload);
    br_pack_text(out, NULL, query.source);
    br_pack_uint(out, NULL, query.handle);
}

static void pack_response(struct br_blob *out, const struct bruit_event *event)
{
    struct bruit_query_answer answer;
    int error = bruit_query_answer_read(event, &answer);
    BR_ASSERT(error == 0);
    br_py_pack_head(out, "response", 3);
    br_pack_uint(out, NULL, event->request);
    br_pack_text(out, NULL, answer.from);
    br_py_pack_bytes(out, answer.payload);
}

static void pack_written(struct br_blob *out, const struct bruit_event *event)
{
    struct bruit_kv_done done;
    int error = bruit_kv_done_read(event, &done);
    BR_ASSERT(error == 0);
    br_py_pack_head(out, "written", 3);
    br_pack_uint(out, NULL, done.request);
    br_pack_uint(out, NULL, (uint64_t)-done.error);
    br_pack_uint(out, NULL, done.held);
}

static void pack_done(struct br_blob *out, const char *kind, uint32_t request)
{
    br_py_pack_head(out, kind, 1);
    br_pack_uint(out, NULL, request);
}

void br_py_pack_event(struct br_blob *out, const struct bruit_event *event)
{
    switch (event->type) {
    case BRUIT_EVENT_STATUS: pack_status(out, event); break;
    case BRUIT_EVENT_USER: pack_user_event(out, event); break;
    case BRUIT_EVENT_QUERY: pack_query(out, event); break;
    case BRUIT_EVENT_QUERY_RESPONSE: pack_response(out, event); break;
    case BRUIT_EVENT_QUERY_DONE: pack_done(out, "asked", event->request); break;
    case BRUIT_EVENT_LEAVE_DONE: pack_done(out, "left", 0); break;
    case BRUIT_EVENT_KV_DONE: pack_written(out, event); break;
    case BRUIT_EVENT_KV_SYNCED:
    case BRUIT_EVENT_KV_CHANGED: br_py_pack_head(out, "changed", 0); break;
    case BRUIT_EVENT_NAME_LOST: br_py_pack_head(out, "name lost", 0); break;
    default: break;
    }
}
