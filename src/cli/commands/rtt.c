/* bruit rtt: estimates the round-trip time between two members from their coordinates
 * (docs/spec/wire/serf-agent.md). */
#include "cli/command.h"

#include <bruit/coord.h>

/* Asks the agent for a member's network coordinate. Returns 0, or prints the error and returns 1. */
static int fetch_coordinate(struct br_cli *cli, const char *name, struct bruit_coordinate *out)
{
    struct br_reply reply;
    br_pack_map(&cli->request, NULL, 1);
    br_pack_string(&cli->request, "Node", name);
    if (!br_cli_call(cli, "get-coordinate", &reply))
        return 1;
    struct br_reply coordinate = br_reply_field(reply, "Coord");
    struct br_replies vector = {.count = 0};
    if (br_reply_bool(reply, "Ok"))
        vector = br_reply_list(coordinate, "Vec");
    if (vector.count != BRUIT_COORD_DIMENSIONS)
        return br_cli_error(cli, "Could not find a coordinate for node \"%s\"", name);
    for (size_t i = 0; i < vector.count; i++)
        out->vec[i] = br_reply_double(vector.items[i], NULL);
    out->adjustment = br_reply_double(coordinate, "Adjustment");
    out->error = br_reply_double(coordinate, "Error");
    out->height = br_reply_double(coordinate, "Height");
    return 0;
}

static int estimate_rtt(struct br_cli *cli)
{
    struct bruit_coordinate a = {.error = 0}, b = a;
    char agent_name[1024];
    if (!br_cli_connect(cli)) /* Serf reports a missing agent before missing names */
        return 1;
    if (cli->word_count < 1 || cli->word_count > 2)
        return br_cli_usage_error(cli, "One or two node names must be specified");
    if (cli->word_count == 1) {
        struct br_reply stats;
        if (!br_cli_call(cli, "stats", &stats))
            return 1;
        struct bruit_bytes name = br_reply_text(br_reply_field(stats, "agent"), "name");
        (void)snprintf(agent_name, sizeof agent_name, "%.*s", BR_PRINT_BYTES(name));
    }
    const char *from = cli->words[0], *to = cli->word_count == 1 ? agent_name : cli->words[1];
    cli->failure = "Error getting coordinates";
    if (fetch_coordinate(cli, from, &a) != 0 || fetch_coordinate(cli, to, &b) != 0)
        return 1;
    double milliseconds = (double)bruit_coord_distance(&a, &b) / (double)BRUIT_MILLISECOND;
    br_cli_line(cli, "Estimated %s <-> %s rtt: %.3f ms", from, to, milliseconds);
    br_json_string(&cli->json, "from", from);
    br_json_string(&cli->json, "to", to);
    br_json_printf(&cli->json, "rtt_ms", "%.3f", milliseconds);
    return 0;
}

const struct br_command br_command_rtt = {
    .name = "rtt",
    .synopsis = "Estimates the round-trip time between two members",
    .usage = "Usage: bruit rtt [options] name [name]\n\n"
             "  Estimates the round-trip time between two members. With one name, the other\n"
             "  member is the asked agent.\n",
    .example = "bruit rtt web-1 web-2",
    .traits = BR_COMMAND_RPC,
    .arity = BR_ANY_WORDS,
    .completes = "member",
    .failure = "Error querying agent",
    .run = estimate_rtt,
};
