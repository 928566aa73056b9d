/* What Python asks of an engine. Each operation copies its results, because the engine runs on when it returns. */
#include "bridge.h"
#include "records.h"

#include "base/check.h"
#include "base/pattern.h"

#include <stdlib.h>

#define SENTENCE_SIZE 256
/* A listing pauses after this many bytes, so that a large store does not keep the member from its probes. */
#define PAGE_SIZE_MAX (256 * 1024)

struct context {
    const struct br_py_call *call;
    struct br_blob *out;
    struct bruit_engine *engine;
    bruit_time now;
    char why[SENTENCE_SIZE];
};

/* ---- members ---- */

static int list_members(struct context *c)
{
    struct bruit_status_member member;
    for (size_t position = 0; bruit_status_next(c->engine, &position, &member);)
        br_py_pack_member(c->out, &member);
    return 0;
}

static int pack_node(struct context *c, bruit_node node)
{
    struct bruit_status_member member;
    int error = bruit_status_find(c->engine, bruit_member_name(c->engine, node), &member);
    if (error == 0)
        br_py_pack_member(c->out, &member);
    return error;
}

static int find_self(struct context *c)
{
    return pack_node(c, bruit_member_self(c->engine));
}

static int count_live(struct context *c)
{
    br_pack_uint(c->out, NULL, bruit_member_alive_count(c->engine));
    return 0;
}

/* With `number`, a member that has company begins to wait for its state. */
static int check_synced(struct context *c)
{
    if (c->call->number != 0 && bruit_member_alive_count(c->engine) > 1)
        (void)bruit_kv_expect_join(c->engine, true, c->now); /* without the module it is synced */
    br_pack_bool(c->out, NULL, bruit_kv_is_synced(c->engine));
    return 0;
}

static int find_owners(struct context *c)
{
    bruit_node owners[BRUIT_OWNERS_MAX];
    BR_ASSERT(c->call->number <= BRUIT_OWNERS_MAX);
    int count = bruit_owner_find(c->engine, c->call->name, owners, (size_t)c->call->number);
    for (int i = 0; i < count; i++)
        (void)pack_node(c, owners[i]); /* leaves out a member that was just pruned */
    return count < 0 ? count : 0;
}

static int set_meta(struct context *c)
{
    return bruit_set_meta(c->engine, c->call->value, c->now);
}

static int start_leave(struct context *c)
{
    return bruit_leave(c->engine, c->call->number, c->now);
}

/* ---- events and queries ---- */

static int send_event(struct context *c)
{
    int error = bruit_user_event(c->engine, c->call->name, c->call->value, c->call->number != 0, c->now);
    if (error == BRUIT_ETOOBIG)
        (void)bruit_user_event_check(c->engine, c->call->name, c->call->value, c->why, sizeof c->why);
    return error;
}

static int count_held(struct context *c)
{
    br_pack_uint(c->out, NULL, bruit_event_held(c->engine));
    return 0;
}

/* Members ignore a query with an invalid filter, so the caller would only see that nobody responds. */
static bool is_valid_filter(struct context *c, struct bruit_bytes text)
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

static int start_query(struct context *c)
{
    const struct bruit_query_params *params = c->call->options;
    uint32_t request = 0;
    BR_ASSERT(params != NULL);
    for (size_t i = 0; i < params->tag_count; i++)
        if (!is_valid_filter(c, params->tags[i].expr))
            return BRUIT_EINVAL;
    int error = bruit_query_start(c->engine, params, &request, c->now);
    if (error != 0)
        bruit_query_start_text(c->engine, error, c->why, sizeof c->why);
    br_pack_uint(c->out, NULL, request);
    return error;
}

static int stop_query(struct context *c)
{
    return bruit_query_stop(c->engine, (uint32_t)c->call->number, c->now);
}

static int respond_to_query(struct context *c)
{
    int error = bruit_query_respond(c->engine, c->call->number, c->call->value, c->now);
    if (error != 0)
        bruit_query_respond_text(c->engine, c->call->number, c->call->value, error, c->why, sizeof c->why);
    return error;
}

/* ---- replicated state ---- */

static void pack_entry(struct br_blob *out, const struct bruit_kv_entry *entry)
{
    br_pack_array(out, NULL, 6);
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
}

static int read_key(struct context *c)
{
    struct bruit_kv_entry entry;
    for (uint32_t sibling = 0; bruit_kv_get(c->engine, c->call->name, sibling, &entry) == 0; sibling++)
        pack_entry(c->out, &entry);
    return 0;
}

static int list_keys(struct context *c)
{
    struct bruit_kv_entry entry = {.key = c->call->value};
    while (c->out->size < PAGE_SIZE_MAX && bruit_kv_list(c->engine, c->call->name, entry.key, &entry))
        pack_entry(c->out, &entry);
    return 0;
}

static int write_key(struct context *c, bool is_delete)
{
    const struct br_py_call *call = c->call;
    const struct bruit_kv_write *how = call->options;
    uint32_t number = 0, *request = how != NULL && how->ack > 1 ? &number : NULL;
    int error = is_delete ? bruit_kv_delete(c->engine, call->name, how, request, c->now)
                          : bruit_kv_put(c->engine, call->name, call->value, how, request, c->now);
    if (error != 0 && bruit_kv_check(c->engine, call->name, call->value, c->why, sizeof c->why) != error)
        c->why[0] = '\0';
    br_pack_uint(c->out, NULL, number);
    return error;
}

static int put_key(struct context *c)
{
    return write_key(c, false);
}

static int delete_key(struct context *c)
{
    return write_key(c, true);
}

static int forget_write(struct context *c)
{
    BR_ASSERT(c->call->number <= UINT32_MAX);
    bruit_kv_forget(c->engine, (uint32_t)c->call->number);
    return 0;
}

static int list_changes(struct context *c)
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

static int publish_number(struct context *c)
{
    return bruit_aggregate_publish_number(c->engine, c->call->name, c->call->real, c->now);
}

static int publish_text(struct context *c)
{
    return bruit_aggregate_publish_text(c->engine, c->call->name, c->call->value, c->now);
}

static int withdraw_value(struct context *c)
{
    return bruit_aggregate_withdraw(c->engine, c->call->name, c->now);
}

static int compute_aggregate(struct context *c)
{
    struct bruit_aggregate_answer answer;
    int error = bruit_aggregate_ask(c->engine, c->call->name, (enum bruit_aggregate_what)c->call->number,
                                    c->call->real, &answer, c->now);
    if (error != 0)
        return error == BRUIT_ENOENT ? 0 : error;
    br_pack_float(c->out, NULL, answer.value);
    br_pack_float(c->out, NULL, answer.error);
    br_pack_float(c->out, NULL, (double)answer.age / BRUIT_SECOND);
    br_pack_uint(c->out, NULL, answer.nodes);
    br_pack_bool(c->out, NULL, answer.is_exact);
    return 0;
}

static int list_top(struct context *c)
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
    return error == BRUIT_ENOENT ? 0 : error;
}

/* ---- the table ---- */

static const struct operation {
    const char *name;
    int (*execute)(struct context *context);
} operations[] = {
    {"send", send_event},               /* name, value, number: coalesce */
    {"held", count_held},               /* -> the number of our events that wait for gossip */
    {"get", read_key},                  /* name -> entries, the winner first */
    {"put", put_key},                   /* name, value, options: bruit_kv_write -> request */
    {"delete", delete_key},             /* name, options: bruit_kv_write -> request */
    {"forget write", forget_write},     /* number: request */
    {"list", list_keys},                /* name: prefix, value: the last key -> entries */
    {"changes", list_changes},          /* name: prefix, number: cursor -> keys or nil for a gap, cursor */
    {"members", list_members},          /* -> members */
    {"self", find_self},                /* -> member */
    {"count live", count_live},         /* -> number */
    {"synced", check_synced},           /* number: expects state -> bool */
    {"owners", find_owners},            /* name, number: count -> members */
    {"set meta", set_meta},             /* value */
    {"leave", start_leave},             /* number: timeout */
    {"query", start_query},             /* options: bruit_query_params -> request */
    {"stop query", stop_query},         /* number: request */
    {"respond", respond_to_query},      /* number: handle, value */
    {"publish number", publish_number}, /* name, real */
    {"publish text", publish_text},     /* name, value */
    {"withdraw", withdraw_value},       /* name */
    {"aggregate", compute_aggregate},   /* name, number: what, real -> the answer's fields, or nothing */
    {"top", list_top},                  /* name, number: count -> pairs */
    {NULL, NULL},
};

int br_py_execute(void *argument, struct bruit_engine *engine, bruit_time now)
{
    struct br_py_call *call = argument;
    struct context context = {.call = call, .out = &call->out, .engine = engine, .now = now};
    const struct operation *operation = operations;
    while (operation->name != NULL && strcmp(operation->name, call->operation) != 0)
        operation++;
    BR_ASSERT(operation->name != NULL);
    int error = operation->execute(&context);
    if (error == 0 && !call->out.failed)
        return 0;
    br_blob_release(&call->out);
    br_blob_text(&call->out, context.why);
    return error != 0 ? error : BRUIT_ENOMEM;
}
