/* bruit leave: makes an agent leave its cluster and exit. */
#include "cli/command.h"

static int leave_cluster(struct br_cli *cli)
{
    if (!br_cli_call(cli, "leave", NULL))
        return 1;
    br_cli_line(cli, "Graceful leave complete");
    br_json_bool(&cli->json, "left", true);
    return 0;
}

const struct br_command br_command_leave = {
    .name = "leave",
    .synopsis = "Makes an agent leave its cluster and stop",
    .usage = "Usage: bruit leave [options]\n\n"
             "  Makes a running agent leave its cluster gracefully and stop.\n",
    .example = "bruit leave",
    .traits = BR_COMMAND_RPC,
    .arity = {.too_many =
                  "Too many command line arguments: \"bruit leave\" ends the agent that it asks. Run it on that "
                  "member's host, or remove a failed member with \"bruit force-leave NAME\"."},
    .failure = "Error leaving",
    .run = leave_cluster,
};
