/* Members and events in MessagePack; see records.h. */
#include "records.h"

#include "base/check.h"
#include "base/text.h"
#include "codec/serf.h"

void br_py_pack_head(struct br_blob *out, const char *kind, size_t count)
{
    br_pack_array(out, NULL, 1 + count);
    br_pack_string(out, NULL, kind);
}

void br_py_begin_array(struct br_blob *out)
{
    static const uint8_t array32[BR_PY_ARRAY_HEAD] = {0xdd}; /* MessagePack's head with a count of four bytes */
    BR_ASSERT(out->size == 0);
    br_blob_add(out, br_bytes(array32, sizeof array32));
}

void br_py_end_array(struct br_blob *out, uint32_t count)
{
    if (!out->failed)
        br_store_u32(out->data + 1, count);
}

void br_py_pack_bytes(struct br_blob *out, struct bruit_bytes bytes)
{
    BR_ASSERT(bytes.data != NULL || bytes.size == 0);
    br_pack_bin(out, NULL, bytes.size == 0 ? bruit_text("") : bytes);
}

static void pack_tags(struct br_blob *out, struct bruit_bytes meta)
{
    struct br_serf_tags tags;
    struct br_serf_tag tag;
    size_t count = 0;
    for (br_serf_tags_open(&tags, meta); br_serf_tags_next(&tags, &tag);)
        count++;
    br_pack_map(out, NULL, count);
    for (br_serf_tags_open(&tags, meta); br_serf_tags_next(&tags, &tag);) {
        br_pack_text(out, NULL, tag.key);
        br_pack_text(out, NULL, tag.value);
    }
}

void br_py_pack_addr(struct br_blob *out, const struct bruit_addr *addr)
{
    char address[BRUIT_ADDR_TEXT_MAX];
    struct br_text text;
    br_text_init(&text, address, sizeof address);
    br_text_addr(&text, addr);
    (void)br_text_end(&text); /* every address fits */
    br_pack_string(out, NULL, address);
}

bool br_py_is_plain(const struct bruit_engine *engine)
{
    return bruit_engine_module(engine, &bruit_status_module) == NULL;
}

int br_py_find_member(const struct bruit_engine *engine, bruit_node node, struct bruit_status_member *out)
{
    static const enum bruit_status statuses[] = {[BRUIT_ALIVE] = BRUIT_STATUS_ALIVE,
                                                 [BRUIT_SUSPECT] = BRUIT_STATUS_ALIVE,
                                                 [BRUIT_DEAD] = BRUIT_STATUS_FAILED,
                                                 [BRUIT_LEFT] = BRUIT_STATUS_LEFT};
    struct bruit_member member;
    if (!br_py_is_plain(engine))
        return bruit_status_find(engine, bruit_member_name(engine, node), out);
    int error = bruit_member_get(engine, node, &member);
    if (error == 0)
        *out = (struct bruit_status_member){.name = member.name,
                                            .meta = member.meta,
                                            .addr = member.addr,
                                            .status = statuses[member.state],
                                            .cause = member.cause,
                                            .evidence = member.evidence};
    return error;
}

static void pack_evidence(struct br_blob *out, uint32_t evidence)
{
    br_pack_array(out, NULL, (size_t)__builtin_popcount(evidence));
    for (uint32_t bit = 1; bit != 0; bit <<= 1)
        if ((evidence & bit) != 0)
            br_pack_string(out, NULL, bruit_evidence_text(bit));
}

/* Only a live member has one: when a restart is reported as a failure, the engine holds the next life already. */
static uint32_t find_life(const struct bruit_engine *engine, const struct bruit_status_member *member)
{
    struct bruit_member current;
    bool is_live = member->status == BRUIT_STATUS_ALIVE &&
                   bruit_member_get(engine, bruit_member_find(engine, member->name), &current) == 0;
    return is_live ? current.life : 0;
}

void br_py_pack_member(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_status_member *member)
{
    /* Serf reads metadata without its marker as the tag `role`. In a plain cluster it is the program's own format. */
    bool has_tags = !br_py_is_plain(engine) || (member->meta.size > 0 && member->meta.data[0] == 0xff);
    br_pack_array(out, NULL, 8);
    br_pack_text(out, NULL, member->name);
    br_py_pack_addr(out, &member->addr);
    br_pack_string(out, NULL, bruit_status_text(member->status));
    if (has_tags)
        pack_tags(out, member->meta);
    else
        br_pack_map(out, NULL, 0);
    br_pack_string(out, NULL, bruit_cause_text(member->cause));
    pack_evidence(out, member->evidence);
    br_pack_uint(out, NULL, find_life(engine, member));
    br_py_pack_bytes(out, member->meta);
}

static void pack_change(struct br_blob *out, const struct bruit_engine *engine, uint32_t change,
                        const struct bruit_status_member *member)
{
    br_py_pack_head(out, "member", 2);
    br_pack_uint(out, NULL, change);
    br_py_pack_member(out, engine, member);
}

static void pack_status(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_event *event)
{
    struct bruit_status_member member;
    int error = bruit_status_event(event, &member);
    BR_ASSERT(error == 0);
    pack_change(out, engine, event->changes, &member);
}

/* The engine combines the changes since its last event. The member's present state tells their order. */
static void pack_plain_changes(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_event *event)
{
    struct bruit_status_member member;
    if (!br_py_is_plain(engine) || br_py_find_member(engine, event->node, &member) != 0)
        return;
    bool has_ended = (event->changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT)) != 0;
    bool has_left = (event->changes & BRUIT_CHANGE_LEFT) != 0, is_live = member.status == BRUIT_STATUS_ALIVE;
    uint32_t end = has_left ? BRUIT_MEMBER_LEAVE : BRUIT_MEMBER_FAILED;
    struct bruit_status_member began = member, ended = member;
    began.status = BRUIT_STATUS_ALIVE;
    ended.status = has_left ? BRUIT_STATUS_LEFT : BRUIT_STATUS_FAILED;
    if (has_ended && is_live)
        pack_change(out, engine, end, &ended);
    if ((event->changes & BRUIT_CHANGE_JOINED) != 0)
        pack_change(out, engine, BRUIT_MEMBER_JOIN, &began);
    else if ((event->changes & BRUIT_CHANGE_UPDATED) != 0)
        pack_change(out, engine, BRUIT_MEMBER_UPDATE, &began);
    if (has_ended && !is_live)
        pack_change(out, engine, end, &ended);
    if ((event->changes & BRUIT_CHANGE_FORGOTTEN) != 0)
        pack_change(out, engine, BRUIT_MEMBER_REAP, &member);
}

static void pack_cut(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_event *event)
{
    struct bruit_reach reach;
    bruit_reach_get(engine, &reach);
    br_py_pack_head(out, "cut", 3);
    br_pack_bool(out, NULL, event->changes != 0);
    br_pack_uint(out, NULL, reach.reached);
    br_pack_uint(out, NULL, reach.total);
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

static void pack_written(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_event *event)
{
    char why[BRUIT_KV_SAFE_TEXT_MAX];
    struct bruit_kv_done done;
    int error = bruit_kv_done_read(event, &done);
    BR_ASSERT(error == 0);
    br_py_pack_head(out, "written", 5);
    br_pack_uint(out, NULL, done.request);
    br_pack_uint(out, NULL, (uint64_t)-done.error);
    br_pack_uint(out, NULL, done.held);
    br_pack_uint(out, NULL, done.zones_held);
    bool has_text =
        done.error == BRUIT_ETIMEOUT && done.is_plain != 0 && bruit_kv_safe_text(engine, done.error, why, sizeof why);
    br_pack_string(out, NULL, has_text ? why : "");
}

static void pack_done(struct br_blob *out, const char *kind, uint32_t request)
{
    br_py_pack_head(out, kind, 1);
    br_pack_uint(out, NULL, request);
}

static void pack_keys_answer(struct br_blob *out, const struct bruit_event *event)
{
    struct bruit_keys_answer answer;
    struct bruit_bytes key;
    int error = bruit_keys_answer_read(event, &answer);
    BR_ASSERT(error == 0);
    size_t count = 0;
    for (struct bruit_keys_answer rest = answer; bruit_keys_next(&rest, &key);)
        count++;
    br_py_pack_head(out, "keys answer", 3);
    br_pack_uint(out, NULL, event->request);
    br_pack_text(out, NULL, answer.from);
    br_pack_array(out, NULL, 3 + count);
    br_pack_bool(out, NULL, answer.is_good);
    br_pack_text(out, NULL, answer.message);
    br_pack_text(out, NULL, answer.primary);
    while (bruit_keys_next(&answer, &key))
        br_pack_text(out, NULL, key);
}

static void pack_result(struct br_blob *out, const char *kind, uint32_t request, uint64_t result)
{
    br_py_pack_head(out, kind, 2);
    br_pack_uint(out, NULL, request);
    br_pack_uint(out, NULL, result);
}

static void pack_stopped(struct br_blob *out, const struct bruit_engine *engine)
{
    char remains[400];
    (void)bruit_stop_remains(engine, remains, sizeof remains);
    br_py_pack_head(out, "left", 2);
    br_pack_uint(out, NULL, 0);
    br_pack_string(out, NULL, remains);
}

static void pack_flushed(struct br_blob *out, const struct bruit_event *event)
{
    br_py_pack_head(out, "flushed", 2);
    br_pack_uint(out, NULL, event->request);
    bool lacks_text = event->error != 0 && event->data.size == 0; /* without memory; an empty text means success */
    br_pack_text(out, NULL, lacks_text ? bruit_text("writes, events or messages") : event->data);
}

static void pack_direct_done(struct br_blob *out, const struct bruit_event *event)
{
    br_py_pack_head(out, "direct", 3);
    br_pack_uint(out, NULL, event->request);
    br_pack_uint(out, NULL, (uint64_t)-event->error);
    br_py_pack_bytes(out, event->data);
}

static void pack_remote_state(struct br_blob *out, const struct bruit_event *event)
{
    br_py_pack_head(out, "state", 2);
    br_py_pack_bytes(out, event->data);
    br_pack_bool(out, NULL, event->changes != 0);
}

/* Wakes the coroutines that wait for `subject`, which then pull from the engine. */
static void pack_signal(struct br_blob *out, const char *subject)
{
    br_py_pack_head(out, "signal", 1);
    br_pack_string(out, NULL, subject);
}

void br_py_pack_event(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_event *event)
{
    switch (event->type) {
    case BRUIT_EVENT_STATUS: pack_status(out, engine, event); break;
    case BRUIT_EVENT_MEMBER: pack_plain_changes(out, engine, event); break;
    case BRUIT_EVENT_CUT_OFF: pack_cut(out, engine, event); break;
    case BRUIT_EVENT_FORCE_LEAVE: pack_result(out, "forced", event->request, (uint64_t)-event->error); break;
    case BRUIT_EVENT_KEYS_ANSWER: pack_keys_answer(out, event); break;
    case BRUIT_EVENT_KEYS_DONE: pack_result(out, "keys", event->request, event->changes); break;
    case BRUIT_EVENT_DIRECT_DONE: pack_direct_done(out, event); break;
    case BRUIT_EVENT_DELEGATE_STATE: pack_remote_state(out, event); break;
    case BRUIT_EVENT_DIRECT: pack_signal(out, "inbox"); break;
    case BRUIT_EVENT_TOPIC_WRITABLE: pack_signal(out, "writable"); break;
    case BRUIT_EVENT_TOPIC_UNCHECKED: pack_signal(out, "unchecked"); break;
    case BRUIT_EVENT_USER: pack_user_event(out, event); break;
    case BRUIT_EVENT_QUERY: pack_query(out, event); break;
    case BRUIT_EVENT_QUERY_RESPONSE: pack_response(out, event); break;
    case BRUIT_EVENT_QUERY_DONE: pack_done(out, "asked", event->request); break;
    case BRUIT_EVENT_FLUSH_DONE: pack_flushed(out, event); break;
    case BRUIT_EVENT_STOP_DONE: pack_stopped(out, engine); break;
    case BRUIT_EVENT_KV_DONE: pack_written(out, engine, event); break;
    case BRUIT_EVENT_KV_AGAIN: br_py_pack_head(out, "write again", 0); break;
    case BRUIT_EVENT_KV_SYNCED: br_py_pack_head(out, "synced", 0); break;
    case BRUIT_EVENT_NAME_LOST: br_py_pack_head(out, "name lost", 0); break;
    default: break;
    }
}
