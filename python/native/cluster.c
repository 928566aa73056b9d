/* The operations on members: who is there, who owns a key, and how to leave. */
#include "operations.h"

#include "base/check.h"
#include "text/weight.h"

#include <bruit/wire.h>

static int pack_node(struct br_py_context *c, bruit_node node)
{
    struct bruit_status_member member;
    int error = br_py_find_member(c->engine, node, &member);
    if (error == 0)
        br_py_pack_member(c->out, c->engine, &member);
    return error;
}

static int list_members(struct br_py_context *c)
{
    struct bruit_status_member member;
    if (br_py_is_plain(c->engine)) {
        for (bruit_node node = 0; (node = bruit_member_next(c->engine, node)) != 0;)
            (void)pack_node(c, node); /* the engine has just named it */
        return 0;
    }
    for (size_t position = 0; bruit_status_next(c->engine, &position, &member);)
        br_py_pack_member(c->out, c->engine, &member);
    return 0;
}

static int find_self(struct br_py_context *c)
{
    return pack_node(c, bruit_member_self(c->engine));
}

static int count_live(struct br_py_context *c)
{
    br_pack_uint(c->out, NULL, bruit_member_alive_count(c->engine));
    return 0;
}

static int measure_reach(struct br_py_context *c)
{
    struct bruit_reach reach;
    bruit_reach_get(c->engine, &reach);
    br_pack_uint(c->out, NULL, reach.reached);
    br_pack_uint(c->out, NULL, reach.total);
    br_pack_bool(c->out, NULL, reach.is_cut_off);
    return 0;
}

static size_t count_watch_links(const struct bruit_engine *engine)
{
    struct bruit_link link;
    size_t count = 0;
    for (size_t i = 0; bruit_link_get(engine, i, &link); i++)
        count += link.is_watch && link.is_up;
    return count;
}

static int read_counters(struct br_py_context *c)
{
    struct bruit_stats stats;
    bruit_stats_get(c->engine, &stats);
    uint64_t dropped = 0;
    for (size_t i = 0; i < BRUIT_DROP_MAX; i++)
        dropped += stats.drops[i];
    br_pack_map(c->out, NULL, 11);
    br_pack_uint(c->out, "watch_links", count_watch_links(c->engine));
    br_pack_uint(c->out, "datagrams_in", stats.datagrams_in);
    br_pack_uint(c->out, "datagrams_out", stats.datagrams_out);
    br_pack_uint(c->out, "bytes_in", stats.bytes_in);
    br_pack_uint(c->out, "bytes_out", stats.bytes_out);
    br_pack_uint(c->out, "stream_bytes_in", stats.stream_bytes_in);
    br_pack_uint(c->out, "stream_bytes_out", stats.stream_bytes_out);
    br_pack_uint(c->out, "drops", dropped);
    br_pack_uint(c->out, "stalls", stats.stalls);
    br_pack_uint(c->out, "health", stats.health);
    br_pack_uint(c->out, "memory", stats.memory);
    return 0;
}

static int estimate_rtt(struct br_py_context *c)
{
    struct bruit_coordinate own, other;
    if (bruit_coord_get(c->engine, bruit_member_name(c->engine, bruit_member_self(c->engine)), &own) == 0 &&
        bruit_coord_get(c->engine, c->call->name, &other) == 0)
        br_pack_float(c->out, NULL, (double)bruit_coord_distance(&own, &other) / BRUIT_SECOND);
    return 0;
}

static int find_owners(struct br_py_context *c)
{
    bruit_node owners[BRUIT_OWNERS_MAX];
    BR_ASSERT(c->call->number <= BRUIT_OWNERS_MAX);
    struct bruit_owner_tag tags[BRUIT_META_MAX / 2], tag; /* a tag takes at least two bytes */
    size_t tag_count = 0;
    BR_ASSERT(c->call->value.size <= BRUIT_META_MAX);
    while (c->call->value.size > 0 && bruit_wire_tag(c->call->value, tag_count, &tag.key, &tag.value) == 0)
        tags[tag_count++] = tag;
    int count = bruit_owner_find_among(c->engine, c->call->name, tags, tag_count, owners, (size_t)c->call->number);
    if (count == BRUIT_EBUSY)
        (void)snprintf(c->why, sizeof c->why, "this member has not joined yet: call kv.wait_synced() first");
    for (int i = 0; i < count; i++)
        (void)pack_node(c, owners[i]); /* leaves out a member that was just pruned */
    return count < 0 ? count : 0;
}

static int set_meta(struct br_py_context *c)
{
    if (br_weight_is_valid_in(c->call->value))
        return bruit_set_meta(c->engine, c->call->value, c->now);
    (void)snprintf(c->why, sizeof c->why, BR_WEIGHT_INVALID);
    return BRUIT_EINVAL;
}

static int start_flush(struct br_py_context *c)
{
    uint32_t request = 0;
    int error = bruit_flush(c->engine, c->call->number, &request, c->now);
    br_pack_uint(c->out, NULL, request);
    br_pack_bool(c->out, NULL, bruit_is_flushing(c->engine));
    return error;
}

static int start_leave(struct br_py_context *c)
{
    return bruit_leave(c->engine, c->call->number, c->now);
}

static int stop_to_leave(struct br_py_context *c)
{
    return bruit_stop(c->engine, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT, c->call->number, c->now);
}

static int stop_to_restart(struct br_py_context *c)
{
    return bruit_stop(c->engine, BRUIT_STOP_RESTART, c->call->number, 0, c->now);
}

static int stop_to_fail(struct br_py_context *c)
{
    return bruit_stop(c->engine, BRUIT_STOP_FAIL, BRUIT_STOP_LIMIT, 0, c->now);
}

static int hurry_stop(struct br_py_context *c)
{
    bruit_stop_hurry(c->engine, c->now);
    return 0;
}

static int do_nothing(struct br_py_context *c)
{
    (void)c;
    return 0;
}

static int force_leave(struct br_py_context *c)
{
    uint32_t request = 0;
    int error = bruit_force_leave(c->engine, c->call->name, c->call->number != 0, &request, c->now);
    br_pack_uint(c->out, NULL, request);
    return error;
}

static int ask_keyring(struct br_py_context *c)
{
    uint32_t request = 0;
    int error = bruit_keys_ask(c->engine, (enum bruit_keys_command)c->call->number, c->call->value, &request, c->now);
    br_pack_uint(c->out, NULL, request);
    return error;
}

const struct br_py_operation br_py_cluster_operations[] = {
    {"members", list_members, NULL, BR_PY_READ},                /* -> members */
    {"self", find_self, NULL, BR_PY_READ},                      /* -> member */
    {"count live", count_live, NULL, BR_PY_READ},               /* -> number */
    {"reach", measure_reach, &bruit_status_module, BR_PY_READ}, /* -> the fields of struct bruit_reach */
    {"stats", read_counters, NULL, BR_PY_READ},                 /* -> a map */
    {"rtt", estimate_rtt, &bruit_coord_module, BR_PY_READ},     /* name -> seconds, or nothing */
    {"owners", find_owners, &bruit_owner_module, BR_PY_READ},   /* name, number: count -> members */
    {"set meta", set_meta, NULL, BR_PY_INPUT},                  /* value */
    {"flush", start_flush, NULL, BR_PY_INPUT},                  /* number: limit -> request, whether it still runs */
    {"leave", start_leave, NULL, BR_PY_INPUT},                  /* number: timeout */
    {"stop to leave", stop_to_leave, NULL, BR_PY_INPUT},        /* number: timeout of the goodbye */
    {"stop to restart", stop_to_restart, NULL, BR_PY_INPUT},    /* number: limit */
    {"stop to fail", stop_to_fail, NULL, BR_PY_INPUT},          /* nothing */
    {"nothing", do_nothing, NULL, BR_PY_INPUT},
    {"hurry stop", hurry_stop, NULL, BR_PY_INPUT},                   /* nothing */
    {"force leave", force_leave, &bruit_status_module, BR_PY_INPUT}, /* name, number: prune -> request */
    {"keyring", ask_keyring, &bruit_keys_module, BR_PY_INPUT},       /* number: command, value: key -> request */
    {0},
};
