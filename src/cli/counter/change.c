/* bruit counter add and reset. Each is one write, for which the agent waits as for that of "bruit kv put". */
#include "agent/core/gate.h"
#include "cli/kv/ack.h"
#include "cli/kv/entry.h"

struct options {
    struct br_cli_ack ack;
    bruit_time ttl, timeout;
};

/* After -timeout the agent reports how many members hold the write. We wait this much longer for that report. */
#define REPLY_GRACE (2 * BRUIT_SECOND)

/* The last flag is only for an add. */
static const struct br_flag flags[] = {
    BR_CLI_ACK_FLAG,
    BR_CLI_ACK_ZONES_FLAG,
    BR_CLI_WRITE_TIMEOUT_FLAG,
    {"ttl", BR_FLAG_DURATION, offsetof(struct options, ttl), "1h", "0",
     "Required. A new counter ends after this time, 1ms to 5 years (43920h). One that exists keeps its end."},
};

/* Completes the request, and sends it. Returns false after it has printed an error. */
static bool change_counter(struct br_cli *cli, const char *command, struct br_reply *reply)
{
    const struct options *options = cli->options;
    br_cli_ack_pack(&cli->request, options->ack, false);
    br_pack_bin(&cli->request, "Name", br_bytes_string(cli->words[0]));
    br_pack_uint(&cli->request, "Timeout", br_time_max(options->timeout, 1)); /* 0 is the agent's default */
    cli->deadline = br_clock_now() + BR_GATE_PATIENCE + options->timeout + REPLY_GRACE;
    if (br_cli_ack_check(cli, options->ack) != 0 || !br_cli_connect(cli))
        return false;
    int error = br_session_request(&cli->session, command, &cli->request, reply);
    if (error == BRUIT_ETIMEOUT)
        return !br_cli_error(cli,
                             "%s: the agent did not answer within -timeout: its disk may hang. The counter may still "
                             "change: read it before you repeat this",
                             cli->failure);
    if (error != 0)
        return !br_cli_session_error(cli);
    struct bruit_bytes shortfall = br_reply_text(*reply, "Error"), warning = br_reply_text(*reply, "Warning");
    if (shortfall.size > 0)
        return !br_cli_error(cli, "The counter has changed, so do not repeat this, but %.*s",
                             BR_PRINT_BYTES(shortfall));
    br_json_bytes(&cli->json, "name", br_bytes_string(cli->words[0]));
    br_json_uint(&cli->json, "held", br_reply_uint(*reply, "Held"));
    if (warning.size > 0 && cli->is_json)
        br_json_text(&cli->json, "warning", warning);
    else if (warning.size > 0)
        br_cli_warn(cli, "%.*s", BR_PRINT_BYTES(warning));
    return true;
}

static int add_to_counter(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    int64_t amount = 1;
    if (cli->word_count > 1 && !br_integer_parse(cli->words[1], &amount))
        return br_cli_error(cli,
                            "Invalid amount \"%s\": write a whole number, such as 5 or -1, and options before the name",
                            cli->words[1]);
    if (options->ttl == 0)
        return br_cli_error(cli, "Every counter ends: say when with -ttl, as in -ttl=1h");
    br_pack_map(&cli->request, NULL, BR_CLI_ACK_FIELDS + 4);
    br_pack_int(&cli->request, "Amount", amount);
    br_pack_uint(&cli->request, "TTL", options->ttl);
    if (!change_counter(cli, "counter-add", &reply))
        return 1;
    br_cli_line(cli, "%" PRId64, br_reply_int(reply, "Count"));
    br_json_int(&cli->json, "count", br_reply_int(reply, "Count"));
    br_json_double(&cli->json, "ttl_seconds", (double)br_reply_uint(reply, "TTL") / BRUIT_SECOND);
    return 0;
}

static int reset_counter(struct br_cli *cli)
{
    struct br_reply reply;
    br_pack_map(&cli->request, NULL, BR_CLI_ACK_FIELDS + 2);
    if (!change_counter(cli, "counter-reset", &reply))
        return 1;
    bool exists = br_reply_uint(reply, "TTL") > 0;
    br_kv_quote_key(&cli->text, br_bytes_string(cli->words[0]));
    br_blob_text(&cli->text, exists ? " is reset\n" : " is no counter, so it counts 0 already\n");
    br_json_bool(&cli->json, "exists", exists);
    return 0;
}

const struct br_command br_command_counter_add = {
    .name = "counter add",
    .synopsis = "Adds to a counter, and prints its count",
    .usage = "Usage: bruit counter add -ttl=duration [options] name [amount]\n\n"
             "  Adds 1, or the amount, which may be negative. Adds at other members are not\n"
             "  lost, but the printed count may lack the newest of them. If you repeat an\n"
             "  add after a timeout, it may count twice.\n",
    .example = "bruit counter add -ttl=1h views/home",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 2, "A name must be specified.", "Too many command line arguments: give a name and an amount."},
    .failure = "Error adding to counter",
    .run = add_to_counter,
};

const struct br_command br_command_counter_reset = {
    .name = "counter reset",
    .synopsis = "Sets a counter back to 0",
    .usage = "Usage: bruit counter reset [options] name\n\n"
             "  Takes back the adds that the asked agent has seen. Adds that are made\n"
             "  elsewhere at the same time still count. The counter keeps its end.\n",
    .example = "bruit counter reset views/home",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_DATA,
    .flags = flags,
    .flag_count = sizeof flags / sizeof flags[0] - 1,
    .options_size = sizeof(struct options),
    .arity = {1, 1, "One name must be specified.", "One name must be specified."},
    .failure = "Error resetting counter",
    .run = reset_counter,
};
