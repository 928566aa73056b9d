/* Ownership (<bruit/owner.h>) for RPC clients: docs/reference/rpc.md has the commands. */
#include "agent/features/list.h"

#include "agent/core/gate.h"

#include "codec/addr.h"

/* Maximum number of keys in a request. At 10,000 members they take about 10 ms of the loop
 * (docs/concepts/sharding.md). */
#define KEYS_MAX 256

struct owner_args {
    struct br_mp_list keys;
    uint32_t count;
};

static const struct br_mp_field fields[] = {
    BR_RPC_FIELD(owner_args, count, "Count", U32, 1),
    BR_RPC_FIELD(owner_args, keys, "Keys", LIST, 0),
};

/* Writes a live member's address, name and zone, and on request its share and weight. Returns 0 or an error. */
static int write_owner(struct br_blob *out, struct bruit_engine *engine, bruit_node node, bool with_share)
{
    struct bruit_member member = {.node = 0};
    struct bruit_owner_info info = {.share = 0};
    char text[BRUIT_ADDR_TEXT_MAX];
    (void)bruit_member_get(engine, node, &member);
    BR_ASSERT(member.node == node);
    int error = bruit_owner_get(engine, node, &info);
    struct bruit_addr addr = br_addr_unmapped(&member.addr);
    br_addr_format(&addr, text);
    br_pack_map(out, NULL, with_share ? 5 : 3);
    br_pack_string(out, "Addr", text);
    br_pack_text(out, "Name", member.name);
    if (with_share) {
        br_pack_float(out, "Share", info.share);
        br_pack_uint(out, "Weight", info.site.weight);
    }
    br_pack_text(out, "Zone", info.site.zone);
    return error;
}

/* `owner`: lists the owners of each key. */
static const char *execute_owner(struct br_request *request)
{
    struct bruit_engine *engine = request->agent->engine;
    struct owner_args *args = request->args;
    bruit_node owners[BRUIT_OWNERS_MAX];
    if (args->count == 0 || args->count > BRUIT_OWNERS_MAX || args->keys.count > KEYS_MAX)
        return "A key has 1 to 32 owners, and a request 256 keys at most";
    const char *unsynced = br_gate_command(request, BR_GATE_PATIENCE); /* or we would own every key */
    if (unsynced != NULL)
        return unsynced;
    br_pack_map(request->out, NULL, 2);
    br_pack_array(request->out, "Owners", args->keys.count);
    for (struct bruit_bytes key; br_rpc_next_text(&args->keys, &key);) {
        int found = bruit_owner_find(engine, key, owners, args->count);
        if (found < 0)
            return br_agent_strerror(found);
        br_pack_array(request->out, NULL, (size_t)found);
        for (int i = 0; i < found; i++)
            (void)write_owner(request->out, engine, owners[i], false); /* the module has just named it */
    }
    br_rpc_write_hex(request->out, "View", bruit_view_checksum(engine));
    return NULL;
}

/* `owner-shares`: lists the live members with the fraction of all keys that each owns. */
static const char *execute_owner_shares(struct br_request *request)
{
    struct bruit_engine *engine = request->agent->engine;
    struct bruit_member member;
    int error = 0;
    const char *unsynced = br_gate_command(request, BR_GATE_PATIENCE);
    if (unsynced != NULL)
        return unsynced;
    br_pack_map(request->out, NULL, 2);
    br_pack_array(request->out, "Members", bruit_member_alive_count(engine));
    for (bruit_node node = 0; error == 0 && (node = bruit_member_next(engine, node)) != 0;)
        if (bruit_member_get(engine, node, &member) == 0 &&
            (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT))
            error = write_owner(request->out, engine, node, true);
    br_rpc_write_hex(request->out, "View", bruit_view_checksum(engine));
    return error == 0 ? NULL : br_agent_strerror(error);
}

/* Has the module read each member's zone and weight from its tags. */
static int configure_ownership(struct br_agent *agent)
{
    return bruit_owner_configure(agent->engine, bruit_owner_site_of_tags, NULL);
}

static const struct br_rpc_command commands[] = {
    {"owner", execute_owner, BR_RPC_BODY(fields), .rule = {.right = BR_READ_ALL}},
    {"owner-shares", execute_owner_shares, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {0},
};

const struct br_feature br_feature_owner = {
    .module = &bruit_owner_module, .commands = commands, .open = configure_ownership};
