/*
 * bruit owner: prints the members that own a key, and the shares of all members (docs/concepts/sharding.md).
 *
 * The agent computes the answer; many keys need several requests. Agents with the same `view` in the JSON output give
 * the same answers.
 */
#include "cli/command.h"
#include "cli/tags.h"

#include <bruit/owner.h>

/* An agent accepts this many keys in one request. */
#define BATCH_MAX 256

struct options {
    int64_t count;
    struct br_values tags;
    bool share;
};

static const struct br_flag flags[] = {
    {"n", BR_FLAG_INT, offsetof(struct options, count), "count", "1",
     "The number of owners to show for each key, 1 to 32. Default: 1."},
    {"share", BR_FLAG_SWITCH, offsetof(struct options, share), NULL, NULL,
     "Show the share of all keys that each live member is the first owner of. Only these keys move when it "
     "leaves."},
    {"tag", BR_FLAG_LIST, offsetof(struct options, tags), "key=value", NULL,
     "Choose only among members whose tag has exactly this value; may be repeated, and then all must match."},
};

/* Writes a member's name, address and zone, and with `has_share` its share and weight. */
static void write_owner(struct br_cli *cli, struct br_reply owner, bool has_share)
{
    struct bruit_bytes name = br_reply_text(owner, "Name"), address = br_reply_text(owner, "Addr");
    struct bruit_bytes zone = br_reply_text(owner, "Zone");
    br_columns_add(&cli->table, name, "|");
    br_columns_add(&cli->table, address, "|");
    br_json_object(&cli->json, NULL);
    br_json_text(&cli->json, "name", name);
    br_json_text(&cli->json, "addr", address);
    br_json_text(&cli->json, "zone", zone);
    if (has_share) {
        double percent = 100 * br_reply_double(owner, "Share");
        uint64_t weight = br_reply_uint(owner, "Weight");
        br_blob_printf(&cli->table.rows, "%.3f %%|weight=%" PRIu64 "|", percent, weight);
        br_json_uint(&cli->json, "weight", weight);
        br_json_printf(&cli->json, "share_percent", "%.3f", percent);
    }
    br_json_close(&cli->json);
    br_blob_text(&cli->table.rows, "zone=");
    br_columns_add(&cli->table, zone, "\n");
}

/* Each key has its own view in JSON, because the view may change between two requests. */
static void write_key_owners(struct br_cli *cli, const char *key, struct br_replies owners, struct bruit_bytes view)
{
    br_json_object(&cli->json, NULL);
    br_json_string(&cli->json, "key", key);
    br_json_text(&cli->json, "view", view);
    br_json_array(&cli->json, "owners");
    for (size_t i = 0; i < owners.count; i++) {
        br_columns_add(&cli->table, br_bytes_string(key), "|");
        write_owner(cli, owners.items[i], false);
    }
    br_json_close(&cli->json);
    br_json_close(&cli->json);
}

/* Sends the command `owner`. Returns false after printing an error. */
static bool ask_for_owners(struct br_cli *cli, char **keys, size_t count, struct br_reply *reply)
{
    const struct options *options = cli->options;
    struct br_tag_set tags;
    if (!br_cli_parse_tags(cli, &options->tags, &tags))
        return false;
    br_pack_map(&cli->request, NULL, tags.count > 0 ? 4 : 2);
    br_pack_uint(&cli->request, "Count", (uint64_t)options->count);
    br_pack_strings(&cli->request, "Keys", (const char *const *)keys, count);
    if (tags.count > 0) {
        br_pack_bool(&cli->request, "Shares", options->share);
        br_cli_pack_tags(cli, &tags);
    }
    if (!br_cli_call(cli, "owner", reply))
        return false;
    if (tags.count == 0 || br_reply_bool(*reply, "Filtered"))
        return true;
    (void)br_cli_error(cli, "Error asking for owners: the agent is too old for -tag: upgrade it, or ask another");
    return false;
}

/* Looks up the owners of the keys in one request, and writes them. Returns false after printing an error. */
static bool look_up_batch(struct br_cli *cli, char **keys, size_t count)
{
    struct br_reply reply;
    BR_ASSERT(count > 0 && count <= BATCH_MAX);
    if (!ask_for_owners(cli, keys, count, &reply))
        return false;
    struct br_replies lists = br_reply_list(reply, "Owners");
    struct bruit_bytes view = br_reply_text(reply, "View");
    reply.decoder->is_invalid |= lists.count != count || view.size == 0;
    for (size_t i = 0; i < count && i < lists.count; i++)
        write_key_owners(cli, keys[i], br_reply_list(lists.items[i], NULL), view);
    return true;
}

static int show_shares(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    /* The command `owner-shares` has no body, so it cannot take tags. */
    if (options->tags.count > 0 ? !ask_for_owners(cli, NULL, 0, &reply) : !br_cli_call(cli, "owner-shares", &reply))
        return 1;
    struct br_replies members = br_replies_sort(br_reply_list(reply, "Members"), "Name", NULL);
    br_json_text(&cli->json, "view", br_reply_text(reply, "View"));
    br_json_array(&cli->json, "members");
    for (size_t i = 0; i < members.count; i++)
        write_owner(cli, members.items[i], true);
    return 0;
}

static int show_owners(struct br_cli *cli)
{
    const struct options *options = cli->options;
    size_t count = (size_t)cli->word_count;
    if (options->share && count > 0)
        return br_cli_usage_error(cli, "Too many command line arguments: -share takes no keys.");
    if (!options->share && count == 0)
        return br_cli_usage_error(cli, "At least one key must be specified, or -share.");
    if (options->count < 1 || options->count > BRUIT_OWNERS_MAX)
        return br_cli_error(cli, "Invalid number of owners: write -n=1 to -n=%d", BRUIT_OWNERS_MAX);
    if (options->share)
        return show_shares(cli);
    br_json_array(&cli->json, "keys");
    for (size_t i = 0; i < count; i += BATCH_MAX)
        if (!look_up_batch(cli, cli->words + i, count - i < BATCH_MAX ? count - i : BATCH_MAX))
            return 1;
    return 0;
}

const struct br_command br_command_owner = {
    .name = "owner",
    .synopsis = "Shows which members own a key, for sharding",
    .usage = "Usage: bruit owner [options] key...\n"
             "       bruit owner -share [options]\n\n"
             "  Shows which live members own a key. The tag \"weight\" of a member sets its\n"
             "  share of all keys: a whole number, by default 1; a member with 0 owns nothing.\n"
             "  The tag \"zone\" sets its zone: several owners of a key are in as many zones as\n"
             "  possible. Needs a bruit agent.\n",
    .example = "bruit owner -n=2 user:42",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    .arity = BR_ANY_WORDS,
    BR_COMMAND_FLAGS(flags),
    .failure = "Error asking for owners",
    .run = show_owners,
};
