/* bruit force-leave: marks a failed member as left in the whole cluster. */
#include "cli/command.h"

#include "cli/member.h"

#include <unistd.h>

struct options {
    bool prune;
};

static const struct br_flag flags[] = {
    {"prune", BR_FLAG_SWITCH, offsetof(struct options, prune), NULL, NULL,
     "Remove the member from the list, too."},
};

/* The agent accepts any name, so a command without effect would look like a success. */
static void warn_of_no_effect(struct br_cli *cli, const char *name)
{
    struct br_members members = {.count = 0};
    bool has_list = br_members_fetch(&cli->session, &members) == 0;
    if (has_list && br_members_find(&members, br_bytes_string(name), NULL) == NULL)
        br_cli_warn(cli, "the agent knows no member \"%s\": \"bruit members\" lists them.", name);
    else if (has_list && br_members_find(&members, br_bytes_string(name), "alive") != NULL)
        br_cli_warn(cli, "\"%s\" is alive, and will come back by itself: stop it or block it first.", name);
    br_members_release(&members);
}

/* Like Serf, it prints no text after success. */
static int force_member_to_leave(struct br_cli *cli)
{
    const struct options *options = cli->options;
    if (!br_cli_connect(cli))
        return 1;
    if (isatty(STDERR_FILENO))
        warn_of_no_effect(cli, cli->words[0]);
    br_pack_map(&cli->request, NULL, 2);
    br_pack_string(&cli->request, "Node", cli->words[0]);
    br_pack_bool(&cli->request, "Prune", options->prune);
    if (!br_cli_call(cli, "force-leave", NULL))
        return 1;
    br_json_string(&cli->json, "node", cli->words[0]);
    br_json_bool(&cli->json, "prune", options->prune);
    return 0;
}

const struct br_command br_command_force_leave = {
    .name = "force-leave",
    .synopsis = "Marks a failed member as left",
    .usage = "Usage: bruit force-leave [options] name\n\n"
             "  Marks a failed member as left, in the whole cluster, so that no member tries\n"
             "  to reach it again. A member that is still alive comes back by itself.\n",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 1, "A node name must be specified to force leave.",
              "A node name must be specified to force leave."},
    .completes = "member",
    .failure = "Error force leaving",
    .run = force_member_to_leave,
};
