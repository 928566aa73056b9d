/* What Python asks of an engine. Each operation copies its results, because the engine runs on when it returns. */
#include "operations.h"

#include "base/check.h"
#include "base/pattern.h"
#include "codec/msgpack.h"

#include <stdlib.h>

/* ---- events and queries ---- */

static int send_event(struct br_py_context *c)
{
    int error = bruit_user_event(c->engine, c->call->name, c->call->value, c->call->number != 0, c->now);
    br_thread_explain_event(c->engine, c->call->name, c->call->value, error, c->why);
    return error;
}

static int count_held(struct br_py_context *c)
{
    br_pack_uint(c->out, NULL, bruit_event_held(c->engine));
    return 0;
}

/* Members ignore a query with an invalid filter, so the caller would only see that nobody responds. */
static bool is_valid_filter(struct br_py_context *c, struct bruit_bytes text)
{
    struct br_alloc alloc;
    struct br_pattern *pattern = NULL;
    br_alloc_init(&alloc, NULL, 0);
    int error = br_pattern_new(&pattern, &alloc, text);
    br_pattern_free(pattern);
    if (error != 0)
        (void)snprintf(c->why, sizeof c->why, "not a regular expression in RE2's syntax: %.*s",
                       BR_PRINT_BYTES(text)); /* may be cut */
    return error == 0;
}

static int start_query(struct br_py_context *c)
{
    const struct bruit_query_params *params = c->call->options;
    uint32_t request = 0;
    BR_ASSERT(params != NULL);
    for (size_t i = 0; i < params->tag_count; i++)
        if (!is_valid_filter(c, params->tags[i].expr))
            return BRUIT_EINVAL;
    int error = bruit_query_start(c->engine, params, &request, c->now);
    br_thread_explain_query(c->engine, error, c->why);
    br_pack_uint(c->out, NULL, request);
    return error;
}

static int stop_query(struct br_py_context *c)
{
    return bruit_query_stop(c->engine, (uint32_t)c->call->number, c->now);
}

static int respond_to_query(struct br_py_context *c)
{
    int error = bruit_query_respond(c->engine, c->call->number, c->call->value, c->now);
    br_thread_explain_response(c->engine, c->call->number, c->call->value, error, c->why);
    return error;
}

/* ---- replicated state ---- */

static int note_join_ended(struct br_py_context *c)
{
    bruit_kv_join_ended(c->engine, c->now);
    return 0;
}

static int expect_no_join(struct br_py_context *c)
{
    (void)bruit_kv_expect_join(c->engine, false, c->now); /* or there is no store */
    return 0;
}

static int add_note(struct br_py_context *c)
{
    int error = bruit_tls_add_note(c->engine, c->call->value, c->now);
    if (error != 0)
        (void)snprintf(c->why, sizeof c->why, "%s", br_member_trust_explain_note(error));
    return error;
}

static int ask_gate(struct br_py_context *c, enum bruit_read read, bool is_empty)
{
    return br_thread_gate(c->engine, read, c->call->name, is_empty ? BRUIT_READ_EMPTY : 0, c->why);
}

static int require_whole_state(struct br_py_context *c)
{
    return ask_gate(c, BRUIT_READ_KEY, true);
}

static int require_whole_prefix(struct br_py_context *c)
{
    struct bruit_kv_entry entry;
    return ask_gate(c, BRUIT_READ_KEYS, !bruit_kv_list(c->engine, c->call->name, bruit_text(""), &entry));
}

static int tell_completeness(struct br_py_context *c)
{
    br_pack_bool(c->out, NULL, bruit_kv_is_complete(c->engine));
    return 0;
}

static void pack_entry(struct br_blob *out, const struct bruit_kv_entry *entry)
{
    br_pack_array(out, NULL, 7);
    br_pack_text(out, NULL, entry->key);
    br_py_pack_bytes(out, entry->value);
    br_pack_uint(out, NULL, entry->version);
    if (entry->lifetime == BRUIT_KV_EXPIRES)
        br_pack_float(out, NULL, (double)entry->ttl / BRUIT_SECOND);
    else
        br_pack_nil(out, NULL);
    if (entry->lifetime == BRUIT_KV_OWNED)
        br_pack_text(out, NULL, entry->owner);
    else
        br_pack_nil(out, NULL);
    br_py_pack_bytes(out, entry->seen);
    br_pack_uint(out, NULL, entry->index);
}

static int read_key(struct br_py_context *c)
{
    struct bruit_kv_entry entry;
    uint32_t sibling = 0;
    for (; bruit_kv_get(c->engine, c->call->name, sibling, &entry) == 0; sibling++)
        pack_entry(c->out, &entry);
    return c->call->number != 0 ? ask_gate(c, BRUIT_READ_KEY, sibling == 0) : 0;
}

static int list_keys(struct br_py_context *c)
{
    struct bruit_kv_entry entry = {.key = c->call->value};
    while (c->out->size < BR_PY_PAGE_SIZE && bruit_kv_list(c->engine, c->call->name, entry.key, &entry))
        pack_entry(c->out, &entry);
    return 0;
}

enum write_kind { WRITE_PUT, WRITE_DELETE, WRITE_RESET };

static int write_key(struct br_py_context *c, enum write_kind kind)
{
    const struct br_py_call *call = c->call;
    struct bruit_kv_write how = {.struct_size = sizeof how};
    uint32_t number = 0, *request = NULL;
    if (call->options != NULL) {
        how = *(const struct bruit_kv_write *)call->options;
        how.policy = BRUIT_KV_SAFE;
        how.waited = (bruit_time)(call->real * BRUIT_SECOND);
        request = &number;
    }
    int error = call->number != 0 && bruit_kv_is_synced(c->engine) ? BRUIT_KV_AGAIN
                : kind == WRITE_RESET  ? bruit_counter_reset(c->engine, call->name, &how, request, c->now)
                : kind == WRITE_DELETE ? bruit_kv_delete(c->engine, call->name, &how, request, c->now)
                                       : bruit_kv_put(c->engine, call->name, call->value, &how, request, c->now);
    if (kind == WRITE_RESET)
        br_thread_explain_counter(c->engine, error, c->why);
    else
        br_thread_explain_write(c->engine, call->name, call->value, error, c->why);
    if (error == BRUIT_KV_AGAIN)
        br_pack_nil(c->out, NULL);
    else
        br_pack_uint(c->out, NULL, number);
    br_pack_bool(c->out, NULL, bruit_kv_is_synced(c->engine));
    return error == BRUIT_KV_AGAIN ? 0 : error;
}

static int put_key(struct br_py_context *c)
{
    return write_key(c, WRITE_PUT);
}

static int delete_key(struct br_py_context *c)
{
    return write_key(c, WRITE_DELETE);
}

static int reset_counter(struct br_py_context *c)
{
    return write_key(c, WRITE_RESET);
}

static int forget_write(struct br_py_context *c)
{
    BR_ASSERT(c->call->number <= UINT32_MAX);
    bruit_kv_forget(c->engine, (uint32_t)c->call->number);
    return 0;
}

static int list_changes(struct br_py_context *c)
{
    struct bruit_kv_change change = {.cursor = c->call->number};
    while (bruit_kv_next_change(c->engine, change.cursor, c->call->name, &change)) {
        if (change.is_gap)
            br_pack_nil(c->out, NULL);
        else
            br_pack_text(c->out, NULL, change.key);
    }
    br_pack_uint(c->out, NULL, change.cursor);
    return 0;
}

/* ---- aggregates ---- */

static int publish_number(struct br_py_context *c)
{
    return bruit_aggregate_publish_number(c->engine, c->call->name, c->call->real, c->now);
}

static int publish_text(struct br_py_context *c)
{
    return bruit_aggregate_publish_text(c->engine, c->call->name, c->call->value, c->now);
}

static int withdraw_value(struct br_py_context *c)
{
    return bruit_aggregate_withdraw(c->engine, c->call->name, c->now);
}

static int compute_aggregate(struct br_py_context *c)
{
    struct bruit_aggregate_answer answer;
    int error = bruit_aggregate_ask(c->engine, c->call->name, (enum bruit_aggregate_what)c->call->number, c->call->real,
                                    &answer, c->now);
    if (error != 0 && error != BRUIT_ENOENT)
        return error;
    int doubt = ask_gate(c, BRUIT_READ_AGGREGATE, error != 0 || answer.nodes == 0);
    if (error != 0 || doubt != 0)
        return doubt;
    br_pack_float(c->out, NULL, answer.value);
    br_pack_float(c->out, NULL, answer.error);
    br_pack_float(c->out, NULL, (double)answer.age / BRUIT_SECOND);
    br_pack_uint(c->out, NULL, answer.nodes);
    br_pack_bool(c->out, NULL, answer.is_exact);
    br_pack_uint(c->out, NULL, answer.members);
    return 0;
}

static int list_top(struct br_py_context *c)
{
    size_t count = (size_t)c->call->number;
    BR_ASSERT(count > 0);
    struct bruit_aggregate_item *items = calloc(count, sizeof *items);
    if (items == NULL)
        return BRUIT_ENOMEM;
    int error = bruit_aggregate_top(c->engine, c->call->name, items, &count, NULL, c->now);
    for (size_t i = 0; error == 0 && i < count; i++) {
        br_pack_array(c->out, NULL, 2);
        br_pack_text(c->out, NULL, items[i].is_text ? items[i].text : items[i].node);
        br_pack_float(c->out, NULL, items[i].is_text ? items[i].count : items[i].number);
    }
    free(items);
    return error == 0 || error == BRUIT_ENOENT ? ask_gate(c, BRUIT_READ_AGGREGATE, error != 0) : error;
}

/* ---- the table ---- */

static const struct br_py_operation operations[] = {
    {"send", send_event, &bruit_event_module, BR_PY_INPUT}, /* name, value, number: coalesce */
    {"held", count_held, &bruit_event_module, BR_PY_READ},  /* -> the number of our events that wait for gossip */

    {"query", start_query, &bruit_query_module, BR_PY_INPUT},        /* options: bruit_query_params -> request */
    {"stop query", stop_query, &bruit_query_module, BR_PY_INPUT},    /* number: request */
    {"respond", respond_to_query, &bruit_query_module, BR_PY_INPUT}, /* number: handle, value */

    /* name, number: a miss must be certain -> entries, the winner first */
    {"get", read_key, &bruit_kv_module, BR_PY_READ},
    /*
     * name, value, options: bruit_kv_write, real: seconds waited, number: only while the store is not synced
     * -> request or nil for BRUIT_KV_AGAIN, is synced.
     * Without options it is the engine's own write, for simulated members.
     */
    {"put", put_key, &bruit_kv_module, BR_PY_QUICK},
    {"reset counter", reset_counter, &bruit_kv_module, BR_PY_QUICK}, /* the same without a value */
    {"delete", delete_key, &bruit_kv_module, BR_PY_QUICK},           /* the same without a value */
    {"forget write", forget_write, &bruit_kv_module, BR_PY_INPUT},   /* number: request */
    {"list", list_keys, &bruit_kv_module, BR_PY_READ},               /* name: prefix, value: the last key -> entries */
    /* name: prefix, number: cursor -> keys or nil for a gap, cursor */
    {"changes", list_changes, &bruit_kv_module, BR_PY_READ},
    {"join ended", note_join_ended, NULL, BR_PY_INPUT},
    {"expect no join", expect_no_join, NULL, BR_PY_INPUT},
    {"require state", require_whole_state, NULL, BR_PY_READ},   /* fails while a key that we lack may exist */
    {"require prefix", require_whole_prefix, NULL, BR_PY_READ}, /* name: the same for a listing */
    {"is complete", tell_completeness, NULL, BR_PY_READ},
    {"add note", add_note, NULL, BR_PY_INPUT}, /* value */

    {"publish number", publish_number, &bruit_aggregate_module, BR_PY_QUICK}, /* name, real */
    {"publish text", publish_text, &bruit_aggregate_module, BR_PY_QUICK},     /* name, value */
    {"withdraw", withdraw_value, &bruit_aggregate_module, BR_PY_INPUT},       /* name */
    /* name, number: what, real -> the answer's fields, or nothing */
    {"aggregate", compute_aggregate, &bruit_aggregate_module, BR_PY_READ},
    {"top", list_top, &bruit_aggregate_module, BR_PY_READ}, /* name, number: count -> pairs */
    {0},
};

const struct br_py_operation *br_py_find_operation(const char *name)
{
    static const struct br_py_operation *const tables[] = {operations, br_py_counter_operations,
                                                           br_py_cluster_operations, br_py_message_operations,
                                                           br_py_service_operations};
    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++)
        for (const struct br_py_operation *operation = tables[i]; operation->name != NULL; operation++)
            if (operation->name[0] == name[0] && strcmp(operation->name, name) == 0)
                return operation;
    BR_ASSERT(false);
    return NULL;
}

/* Without its module a read would find nothing, which is not the same as "there is nothing". */
static int require_module(struct br_py_context *c, const struct bruit_module *module)
{
    if (module == NULL || bruit_engine_module(c->engine, module) != NULL)
        return 0;
    (void)snprintf(c->why, sizeof c->why, "this needs the module \"%s\", which a member %s memberlist=True lacks",
                   module->name, br_py_is_plain(c->engine) ? "with" : "without");
    return BRUIT_ENOSYS;
}

static uint32_t count_values(struct bruit_bytes packed)
{
    struct br_reader r;
    uint32_t count = 0;
    for (br_reader_init(&r, packed); br_reader_left(&r) > 0 && !r.failed; count++)
        br_mp_skip(&r);
    BR_ASSERT(!r.failed);
    return count;
}

int br_py_execute(void *argument, struct bruit_engine *engine, bruit_time now)
{
    const struct br_py_call *call = argument;
    struct br_blob *out = call->out;
    struct br_py_context context = {.call = call, .out = out, .engine = engine, .now = now};
    br_py_begin_array(out);
    int error = require_module(&context, call->operation->module);
    if (error == 0)
        error = call->operation->execute(&context);
    if (error == 0 && !out->failed) {
        br_py_end_array(out, count_values(br_bytes(out->data + BR_PY_ARRAY_HEAD, out->size - BR_PY_ARRAY_HEAD)));
        return 0;
    }
    br_blob_release(out);
    br_blob_text(out, context.why);
    return error != 0 ? error : BRUIT_ENOMEM;
}

int br_py_call_engine(struct bruit_engine *engine, bruit_time now, struct br_blob *out, const char *operation,
                      const char *name, size_t name_size, const char *value, size_t value_size, uint64_t number,
                      double real, const void *options)
{
    struct br_py_call call = {br_py_find_operation(operation),
                              out,
                              br_bytes(name, name_size),
                              br_bytes(value, value_size),
                              number,
                              real,
                              options};
    return br_py_execute(&call, engine, now);
}
