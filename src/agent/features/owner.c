/* Ownership (<bruit/owner.h>) for RPC clients: docs/reference/rpc.md has the commands. */
#include "agent/features/list.h"

#include "agent/core/gate.h"

#include "module/owner_filter.h"

/* Maximum number of keys in a request. At 10,000 members they take about 10 ms of the loop
 * (docs/concepts/sharding.md). */
#define KEYS_MAX 256
/* As for the filter of `members`. */
#define FILTER_TAGS_MAX 64

struct owner_args {
    struct br_mp_list keys, tags;
    uint32_t count;
    bool wants_shares;
};

static const struct br_mp_field fields[] = {
    BR_RPC_FIELD(owner_args, count, "Count", U32, 1),
    BR_RPC_FIELD(owner_args, keys, "Keys", LIST, 0),
    BR_RPC_FIELD(owner_args, wants_shares, "Shares", FLAG, BR_MP_NO_PLACE),
    BR_RPC_FIELD(owner_args, tags, "Tags", PAIRS, BR_MP_NO_PLACE),
};

/* bruit_owner_get() would also compute the share, for which it passes over all members while one is leaving. */
static struct bruit_owner_site read_site(const struct bruit_engine *engine, bruit_node node, struct bruit_member *out)
{
    struct bruit_owner_site site = {.weight = 1};
    int error = bruit_member_get(engine, node, out);
    BR_ASSERT(error == 0);
    bruit_owner_site_of_tags(NULL, out, &site);
    site.weight = site.weight < BRUIT_OWNER_WEIGHT_MAX ? site.weight : BRUIT_OWNER_WEIGHT_MAX;
    return site;
}

/* Writes a live member's address, name and zone, and its weight and share of `*total_weight` unless that is NULL. */
static void write_owner(struct br_blob *out, struct bruit_engine *engine, bruit_node node, const uint64_t *total_weight)
{
    struct bruit_member member;
    struct bruit_owner_site site = read_site(engine, node, &member);
    br_pack_map(out, NULL, total_weight != NULL ? 5 : 3);
    br_pack_string(out, "Addr", BR_ADDR_TEXT(member.addr));
    br_pack_text(out, "Name", member.name);
    if (total_weight != NULL) {
        br_pack_float(out, "Share", *total_weight == 0 ? 0 : site.weight / (double)*total_weight);
        br_pack_uint(out, "Weight", site.weight);
    }
    br_pack_text(out, "Zone", site.zone);
}

/* The next live member that the filter admits, or 0. */
static bruit_node next_candidate(const struct br_owner_filter *filter, bruit_node node)
{
    struct bruit_member member;
    while ((node = bruit_member_next(filter->engine, node)) != 0)
        if (bruit_member_get(filter->engine, node, &member) == 0 &&
            (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT) && br_owner_filter_admits(filter, node))
            break;
    return node;
}

/* Writes the field "Members". */
static void write_shares(struct br_request *request, const struct br_owner_filter *filter)
{
    struct bruit_engine *engine = request->agent->engine;
    struct bruit_member member;
    uint64_t total_weight = 0, staying_weight = 0;
    size_t count = 0;
    for (bruit_node node = 0; (node = next_candidate(filter, node)) != 0; count++) {
        uint32_t weight = read_site(engine, node, &member).weight;
        total_weight += weight;
        staying_weight += br_owner_is_leaving(engine, node) ? 0 : weight;
    }
    br_pack_array(request->out, "Members", count);
    for (bruit_node node = 0; (node = next_candidate(filter, node)) != 0;) {
        uint64_t whole = staying_weight == 0 ? total_weight : br_owner_is_leaving(engine, node) ? 0 : staying_weight;
        write_owner(request->out, engine, node, &whole);
    }
}

/* `owner`: lists the owners of each key. The answer says that we have applied the tags: commands demand that. */
static const char *execute_owner(struct br_request *request)
{
    struct bruit_engine *engine = request->agent->engine;
    struct owner_args *args = request->args;
    bruit_node owners[BRUIT_OWNERS_MAX];
    if (args->count == 0 || args->count > BRUIT_OWNERS_MAX || args->keys.count > KEYS_MAX)
        return "A key has 1 to 32 owners, and a request 256 keys at most";
    if (args->tags.count > FILTER_TAGS_MAX)
        return "A request has 64 tags at most";
    const char *unsynced = br_gate_read(request, BRUIT_READ_MEMBERS, BR_GATE_NO_NAME, 0);
    if (unsynced != NULL)
        return unsynced;
    struct bruit_owner_tag tags[FILTER_TAGS_MAX];
    struct br_owner_filter filter = {.engine = engine, .tags = tags};
    for (struct bruit_owner_tag tag; br_rpc_next_pair(&args->tags, &tag.key, &tag.value);)
        tags[filter.count++] = tag;
    br_pack_map(request->out, NULL, 2u + (filter.count > 0) + args->wants_shares);
    if (filter.count > 0)
        br_pack_bool(request->out, "Filtered", true);
    br_pack_array(request->out, "Owners", args->keys.count);
    for (struct bruit_bytes key; br_rpc_next_text(&args->keys, &key);) {
        int found = bruit_owner_find_among(engine, key, tags, filter.count, owners, args->count);
        if (found < 0)
            return br_agent_strerror(found);
        br_pack_array(request->out, NULL, (size_t)found);
        for (int i = 0; i < found; i++)
            write_owner(request->out, engine, owners[i], NULL);
    }
    br_rpc_write_hex(request->out, "View", br_owner_view_checksum(engine));
    if (args->wants_shares)
        write_shares(request, &filter);
    return NULL;
}

/* `owner-shares`: lists the live members with the fraction of all keys that each owns. */
static const char *execute_owner_shares(struct br_request *request)
{
    struct bruit_engine *engine = request->agent->engine;
    const char *unsynced = br_gate_read(request, BRUIT_READ_MEMBERS, BR_GATE_NO_NAME, 0);
    if (unsynced != NULL)
        return unsynced;
    br_pack_map(request->out, NULL, 2);
    write_shares(request, &(struct br_owner_filter){.engine = engine});
    br_rpc_write_hex(request->out, "View", br_owner_view_checksum(engine));
    return NULL;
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
