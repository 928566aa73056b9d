/* bruit join: tells an agent to join a cluster through given addresses. */
#include "cli/command.h"

struct options {
    bool replay;
};

static const struct br_flag flags[] = {
    {"replay", BR_FLAG_SWITCH, offsetof(struct options, replay), NULL, NULL,
     "Receive the recent user events that other members still have."},
};

static int join_cluster(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    br_pack_map(&cli->request, NULL, 2);
    br_pack_strings(&cli->request, "Existing", (const char *const *)cli->words, (size_t)cli->word_count);
    br_pack_bool(&cli->request, "Replay", options->replay);
    if (!br_cli_call(cli, "join", &reply))
        return 1;
    uint64_t contacted = br_reply_uint(reply, "Num");
    br_cli_line(cli, "Successfully joined cluster by contacting %" PRIu64 " nodes.", contacted);
    br_json_uint(&cli->json, "contacted", contacted);
    return 0;
}

const struct br_command br_command_join = {
    .name = "join",
    .synopsis = "Tells an agent to join a cluster",
    .usage = "Usage: bruit join [options] address ...\n\n"
             "  Tells a running agent to join the cluster of the members at these addresses.\n"
             "  It succeeds if at least one of them answers. An address is host, host:port or\n"
             "  [v6]:port.\n",
    .example = "bruit join 10.0.0.2",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER,
    BR_COMMAND_FLAGS(flags),
    .arity = {.min = 1, .too_few = "At least one address to join must be specified."},
    .failure = "Error joining the cluster",
    .run = join_cluster,
};
