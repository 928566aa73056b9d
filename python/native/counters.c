/* The operations on counters. An add is br_py_add(), and a reset is among the writes of operations.c. */
#include "operations.h"

#include "module/kv_hidden.h"

static void pack_counter(struct br_blob *out, const struct bruit_counter *counter)
{
    br_pack_int(out, NULL, counter->count);
    br_pack_float(out, NULL, (double)counter->ttl / BRUIT_SECOND);
}

static int read_counter(struct br_py_context *c)
{
    struct bruit_counter counter = {0};
    int error = c->call->number != 0 ? br_thread_read_counter(c->engine, c->call->name, &counter, c->now, c->why)
                                     : bruit_counter_get(c->engine, c->call->name, &counter, c->now);
    pack_counter(c->out, &counter);
    return error;
}

static int list_counters(struct br_py_context *c)
{
    struct bruit_bytes name = c->call->value;
    struct bruit_counter counter;
    int error = 0;
    br_counter_send_new(c->engine, c->now);
    while (c->out->size < BR_PY_PAGE_SIZE &&
           (error = bruit_counter_next(c->engine, c->call->name, &name, &counter, c->now)) == 0) {
        br_pack_array(c->out, NULL, 2);
        br_pack_text(c->out, NULL, name);
        br_pack_int(c->out, NULL, counter.count);
    }
    if (error != 0 && error != BRUIT_ENOENT)
        return error;
    bool is_empty = name.size == 0;
    return br_thread_gate(c->engine, BRUIT_READ_KEYS, bruit_text(""), is_empty ? BRUIT_READ_EMPTY : 0, c->why);
}

static int reset_unsynced(struct br_py_context *c)
{
    int error = br_counter_reset_unsynced(c->engine, c->call->name, c->now);
    if (error != 0)
        br_thread_explain_counter(c->engine, error, c->why);
    return error;
}

const struct br_py_operation br_py_counter_operations[] = {
    {"get counter", read_counter, &bruit_kv_module, BR_PY_READ}, /* name, number: ask the gate -> count, seconds */
    /* name: prefix, value: the last name -> pairs of name and count */
    {"list counters", list_counters, &bruit_kv_module, BR_PY_QUICK},
    {"reset counter unsynced", reset_unsynced, &bruit_kv_module, BR_PY_QUICK}, /* name */
    {0},
};
