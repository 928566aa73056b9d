/* bruit event: sends a user event to the whole cluster. */
#include "cli/command.h"

struct options {
    bool coalesce;
};

static const struct br_flag flags[] = {
    {"coalesce", BR_FLAG_SWITCH, offsetof(struct options, coalesce), NULL, NULL,
     "If several events of this name come within a short time, deliver only the last one. Serf does that by default."},
};

static int send_event(struct br_cli *cli)
{
    const struct options *options = cli->options;
    const char *name = cli->words[0];
    br_pack_map(&cli->request, NULL, 3);
    br_pack_bool(&cli->request, "Coalesce", options->coalesce);
    br_pack_string(&cli->request, "Name", name);
    br_pack_bin(&cli->request, "Payload", cli->word_count == 2 ? br_bytes_string(cli->words[1]) : br_bytes(NULL, 0));
    if (!br_cli_call(cli, "event", NULL))
        return 1;
    br_cli_line(cli, "Event '%s' dispatched! Coalescing enabled: %s", name, options->coalesce ? "true" : "false");
    br_json_string(&cli->json, "event", name);
    br_json_bool(&cli->json, "coalesce", options->coalesce);
    return 0;
}

const struct br_command br_command_event = {
    .name = "event",
    .synopsis = "Sends an event to the cluster",
    .usage = "Usage: bruit event [options] name [payload]\n\n"
             "  Sends an event to every member of the cluster.\n",
    .example = "bruit event deploy v2",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 2, "An event name must be specified.",
              "Too many command line arguments. Only a name and payload must be specified."},
    .failure = "Error sending event",
    .run = send_event,
};
