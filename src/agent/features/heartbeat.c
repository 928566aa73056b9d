/*
 * Heartbeats for RPC clients (<bruit/agent/config/heartbeat.h>). These are the commands with their bodies and answers:
 *
 *     heartbeat          -> {Members: [{Generation, Heartbeat, Limit, Name, Phi: float, Silence, Status, Version},
 *                        ...]}; Limit and Silence are nanoseconds
 *     heartbeat-state    {Name: "" is all} -> {State: [{Key, Name, Seconds, Value, Version}, ...]}; Seconds is the
 *                        remaining time to live, 0 if there is none
 *     heartbeat-set      {Key, Seconds: 0 for no limit, Value} sets a key of this agent
 *     heartbeat-delete   {Key}
 *
 * An agent that runs SWIM answers with an error.
 */
#include "agent/agent.h"
#include "agent/rpc/feature.h"

#include <bruit/heartbeat.h>

#include <stdio.h>

#define NO_HEARTBEATS "This agent has SWIM, and no heartbeats: start all agents with -detector=heartbeat"

/* All keys of an entry, its numbers, and the headers of its texts. */
#define FIXED 128

static bool has_heartbeats(const struct bruit_engine *engine)
{
    return bruit_heartbeat_generation(engine) != 0;
}

static void write_text(struct br_writer *w, const char *key, struct bruit_bytes text)
{
    br_mp_write_key(w, key);
    br_mp_write_str8(w, text);
}

static void write_number(struct br_writer *w, const char *key, uint64_t number)
{
    br_mp_write_key(w, key);
    br_mp_write_uint(w, number);
}

/* ------------------------------------------------------------------ heartbeats */

static const char *status_of(const struct bruit_member *member)
{
    switch (member->state) {
    case BRUIT_DEAD: return "failed";
    case BRUIT_LEFT: return "left";
    default: return "alive";
    }
}

static void write_heart(struct br_blob *out, const struct bruit_member *member,
                        const struct bruit_heartbeat_info *info)
{
    struct br_writer w = br_blob_writer(out, FIXED + member->name.size);
    br_mp_write_map(&w, 8);
    write_number(&w, "Generation", info->generation);
    write_number(&w, "Heartbeat", info->heartbeat);
    write_number(&w, "Limit", info->limit);
    write_text(&w, "Name", member->name);
    br_mp_write_key(&w, "Phi");
    br_mp_write_float(&w, info->phi_milli / 1000.0);
    write_number(&w, "Silence", info->silence);
    write_text(&w, "Status", br_bytes_string(status_of(member)));
    write_number(&w, "Version", info->version);
    br_blob_written(out, &w);
}

static int tell_hearts(struct br_client *client, uint64_t seq, struct bruit_bytes body)
{
    const struct bruit_engine *engine = br_client_engine(client);
    struct br_blob out = BR_BLOB_EMPTY;
    (void)body; /* there is none */
    if (!has_heartbeats(engine)) {
        br_client_answer(client, seq, NO_HEARTBEATS);
        return 0;
    }
    br_rpc_write_header(&out, seq, "");
    br_rpc_write_map(&out, 1);
    br_rpc_write_text(&out, br_bytes_text("Members"));
    br_rpc_write_array(&out, bruit_member_count(engine));
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;) {
        struct bruit_member member = {.node = 0};
        struct bruit_heartbeat_info info = {.generation = 0};
        (void)bruit_member_get(engine, node, &member); /* the walk names members alone */
        (void)bruit_heartbeat_get(engine, node, &info);
        write_heart(&out, &member, &info);
    }
    br_client_send(client, &out, NULL);
    return 0;
}

/* ------------------------------------------------------------------ the state of members */

struct request {
    struct bruit_bytes key, name, value;
    uint32_t seconds;
};

static const struct br_mp_field fields[] = {
    BR_MP_FIELD(struct request, key, "Key", BR_MP_BYTES, 0, 0),
    BR_MP_FIELD(struct request, name, "Name", BR_MP_TEXT, 1, 0),
    BR_MP_FIELD(struct request, seconds, "Seconds", BR_MP_U32, 2, 0),
    BR_MP_FIELD(struct request, value, "Value", BR_MP_BYTES, 3, 0),
};

static bool read_request(struct bruit_bytes body, struct request *out)
{
    return br_mp_decode(body, fields, sizeof fields / sizeof fields[0], out) == 0;
}

static void write_item(struct br_blob *out, struct bruit_bytes name, const struct bruit_heartbeat_item *item)
{
    struct br_writer w = br_blob_writer(out, FIXED + name.size + item->key.size + item->value.size);
    br_mp_write_map(&w, 5);
    write_text(&w, "Key", item->key);
    write_text(&w, "Name", name);
    write_number(&w, "Seconds", item->ttl == BRUIT_NEVER ? 0 : (item->ttl + BRUIT_SECOND - 1) / BRUIT_SECOND);
    write_text(&w, "Value", item->value);
    write_number(&w, "Version", item->version);
    br_blob_written(out, &w);
}

/* Counted when `out` is NULL, written else. */
static size_t write_state(struct br_blob *out, const struct bruit_engine *engine, struct bruit_bytes name)
{
    struct bruit_heartbeat_item item;
    size_t count = 0;
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;) {
        if (name.size > 0 && !br_bytes_equal(bruit_member_name(engine, node), name))
            continue;
        for (uint32_t at = 0; bruit_heartbeat_next(engine, node, &at, &item); count++)
            if (out != NULL)
                write_item(out, bruit_member_name(engine, node), &item);
    }
    return count;
}

static int tell_state(struct br_client *client, uint64_t seq, struct bruit_bytes body)
{
    const struct bruit_engine *engine = br_client_engine(client);
    struct br_blob out = BR_BLOB_EMPTY;
    struct request request;
    if (!read_request(body, &request))
        return BRUIT_EFORMAT;
    if (!has_heartbeats(engine)) {
        br_client_answer(client, seq, NO_HEARTBEATS);
        return 0;
    }
    br_rpc_write_header(&out, seq, "");
    br_rpc_write_map(&out, 1);
    br_rpc_write_text(&out, br_bytes_text("State"));
    br_rpc_write_array(&out, write_state(NULL, engine, request.name));
    (void)write_state(&out, engine, request.name);
    br_client_send(client, &out, NULL);
    return 0;
}

static const char *sentence_of(int error)
{
    switch (error) {
    case 0: return "";
    case BRUIT_ENOSYS: return NO_HEARTBEATS;
    case BRUIT_EINVAL: return "A key has 1 to 64 bytes";
    case BRUIT_ETOOBIG: return "A value has 512 bytes at most: larger ones are for \"bruit kv put\"";
    case BRUIT_EFULL: return "A member has 64 keys and 8 KiB of them at most: delete some";
    case BRUIT_ENOENT: return "This agent has no such key";
    case BRUIT_ECLOSED: return "This agent is leaving";
    default: return bruit_strerror(error);
    }
}

static int change(struct br_client *client, uint64_t seq, struct bruit_bytes body, bool is_delete)
{
    struct bruit_engine *engine = br_client_engine(client);
    bruit_time now = br_client_now(client);
    struct request request;
    if (!read_request(body, &request))
        return BRUIT_EFORMAT;
    int error = is_delete ? bruit_heartbeat_delete(engine, request.key, now)
                          : bruit_heartbeat_set(engine, request.key, request.value, request.seconds, now);
    br_client_kick(client);
    br_client_answer(client, seq, sentence_of(error));
    return 0;
}

static int set(struct br_client *client, uint64_t seq, struct bruit_bytes body)
{
    return change(client, seq, body, false);
}

static int delete (struct br_client *client, uint64_t seq, struct bruit_bytes body)
{
    return change(client, seq, body, true);
}

static const struct br_feature_command feature_commands[] = {
    {"heartbeat", false, tell_hearts},
    {"heartbeat-delete", true, delete},
    {"heartbeat-set", true, set},
    {"heartbeat-state", true, tell_state},
};

const struct br_feature br_feature_heartbeat = {
    .name = "heartbeat",
    .commands = feature_commands,
    .command_count = sizeof feature_commands / sizeof feature_commands[0],
};
