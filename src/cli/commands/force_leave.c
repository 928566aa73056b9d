/* bruit force-leave: marks failed members as left in the whole cluster. */
#include "cli/command.h"

#include "cli/member.h"

struct options {
    bool failed, prune, yes;
};

static const struct br_flag flags[] = {
    {"failed", BR_FLAG_SWITCH, offsetof(struct options, failed), NULL, NULL,
     "Take all members that the agent lists as failed, in place of names."},
    {"prune", BR_FLAG_SWITCH, offsetof(struct options, prune), NULL, NULL, "Remove the members from the list, too."},
    {"yes", BR_FLAG_SWITCH, offsetof(struct options, yes), NULL, NULL,
     "With -failed: go on although the agent has no majority. Give it only if you know that the failed members "
     "are gone, and not behind a partition."},
};

static bool request_force_leave(struct br_cli *cli, struct bruit_bytes name)
{
    const struct options *options = cli->options;
    br_pack_map(&cli->request, NULL, 2);
    br_pack_text(&cli->request, "Node", name);
    br_pack_bool(&cli->request, "Prune", options->prune);
    return br_cli_call(cli, "force-leave", NULL);
}

static bool force_out(struct br_cli *cli, struct bruit_bytes name)
{
    if (!request_force_leave(cli, name))
        return false;
    br_json_text(&cli->json, NULL, name);
    return true;
}

/* The agent accepts any name, so a command without effect would look like a success. */
static void warn_of_no_effect(const struct br_cli *cli, const struct br_members *members, const char *name)
{
    if (br_members_find(members, br_bytes_string(name), NULL) == NULL)
        br_cli_warn(cli, "the agent knows no member \"%s\": \"bruit members\" lists them.", name);
    else if (br_members_find(members, br_bytes_string(name), "alive") != NULL)
        br_cli_warn(cli,
                    "\"%s\" is alive, and will come back by itself: stop it or block it first. \"bruit maintenance "
                    "-enable -node=%s\" takes its services out of rotation.",
                    name, name);
}

/* Like Serf, it prints no text after success. */
static int force_out_named(struct br_cli *cli, const struct br_members *members)
{
    if (cli->word_count == 1)
        br_json_string(&cli->json, "node", cli->words[0]);
    br_json_array(&cli->json, "nodes");
    for (int i = 0; i < cli->word_count; i++) {
        warn_of_no_effect(cli, members, cli->words[i]);
        if (!force_out(cli, br_bytes_string(cli->words[i])))
            return 1;
    }
    return 0;
}

/*
 * Only the agent knows which failures still count. For Serf, which does not tell, all do. The question has a
 * connection of its own, because Serf closes that after an unknown command.
 */
static bool has_majority(const struct br_cli *cli, const struct br_members *members)
{
    struct br_session session;
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_reply reply;
    bool answer = br_members_count(members, "alive") > br_members_count(members, "failed");
    br_pack_map(&body, NULL, 1);
    br_pack_string(&body, "Name", "");
    if (br_login_open(&cli->login, &session, cli->rpc_addr, BRUIT_NEVER) == 0 &&
        br_session_request(&session, "why", &body, &reply) == 0 && br_reply_type(reply, "Majority") != BR_MP_INVALID)
        answer = br_reply_bool(reply, "Majority");
    br_session_close(&session);
    br_blob_release(&body);
    return answer;
}

static int ask_for_confirmation(struct br_cli *cli, const struct br_members *members)
{
    struct br_blob names = BR_BLOB_EMPTY;
    for (size_t i = 0; i < members->count; i++) {
        if (!br_member_is(&members->items[i], "failed"))
            continue;
        br_blob_text(&names, "\n  ");
        br_quote_plain(&names, members->items[i].name);
    }
    int code = br_cli_error(cli,
                            "This agent has no majority, so these members may still run behind a partition:%s\n"
                            "Their ephemeral keys will be deleted. Nothing has changed yet: if they "
                            "are gone for good, repeat the command with -yes.",
                            br_blob_string(&names));
    br_blob_release(&names);
    return code;
}

static int force_out_failed(struct br_cli *cli, const struct br_members *members)
{
    const struct options *options = cli->options;
    bool is_minority = br_members_count(members, "failed") > 0 && !has_majority(cli, members);
    if (br_members_count(members, "failed") == 0)
        br_cli_line(cli, "No member has failed.");
    else if (is_minority && !options->yes)
        return ask_for_confirmation(cli, members);
    br_json_array(&cli->json, "nodes");
    for (size_t i = 0; i < members->count; i++) {
        if (!br_member_is(&members->items[i], "failed"))
            continue;
        if (!force_out(cli, members->items[i].name))
            return 1;
        br_quote_plain(&cli->text, members->items[i].name);
        br_cli_line(cli, " has left.");
        br_cli_print_progress(cli);
    }
    /* A minority deletes no ephemeral keys, so the agent has kept those of the first members. */
    for (size_t i = 0; is_minority && i < members->count; i++)
        if (br_member_is(&members->items[i], "failed") && !request_force_leave(cli, members->items[i].name))
            return 1;
    return 0;
}

static int force_members_to_leave(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_members members = {.count = 0};
    if (!options->failed && cli->word_count == 0)
        return br_cli_usage_error(cli, "A node name must be specified to force leave.");
    if (options->failed && cli->word_count > 0)
        return br_cli_usage_error(cli, "Give either names or -failed.");
    if (!br_cli_connect(cli))
        return 1;
    int code = br_members_fetch(&cli->session, &members) != 0 ? br_cli_session_error(cli)
               : options->failed                              ? force_out_failed(cli, &members)
                                                              : force_out_named(cli, &members);
    br_members_release(&members);
    if (code != 0)
        return code;
    br_json_close(&cli->json);
    br_json_bool(&cli->json, "prune", options->prune);
    return 0;
}

const struct br_command br_command_force_leave = {
    .name = "force-leave",
    .synopsis = "Marks failed members as left",
    .usage = "Usage: bruit force-leave [options] name...\n"
             "       bruit force-leave [options] -failed\n\n"
             "  Marks failed members as left, in the whole cluster, so that no member tries\n"
             "  to reach them again. Their services are deleted, and so are their ephemeral\n"
             "  keys (kv put -owner) if the failure is 30 s old. A member that is still\n"
             "  alive comes back by itself. A name that is unknown or alive gets a warning\n"
             "  on stderr, and the exit code stays 0.\n",
    .example = "bruit force-leave web-3",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_LATE_FLAGS,
    .arity = BR_ANY_WORDS,
    BR_COMMAND_FLAGS(flags),
    .completes = "member",
    .failure = "Error force leaving",
    .run = force_members_to_leave,
};
