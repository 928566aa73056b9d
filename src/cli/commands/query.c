/*
 * bruit query: sends a query to the cluster and prints the answers as they arrive (docs/spec/wire/serf-agent.md
 * section 7.4).
 */
#include "cli/member.h"
#include "cli/query.h"
#include "cli/tags.h"

struct options {
    struct br_values nodes, tags;
    bruit_time timeout;
    bool no_ack;
    int64_t relay_factor;
    const char *until;
};

static const struct br_flag flags[] = {
    {"no-ack", BR_FLAG_SWITCH, offsetof(struct options, no_ack), NULL, NULL,
     "Do not ask members to acknowledge the query."},
    {"node", BR_FLAG_LIST, offsetof(struct options, nodes), "member", NULL, "Ask only this member; may be repeated."},
    {"relay-factor", BR_FLAG_INT, offsetof(struct options, relay_factor), "count", "0",
     "Send each answer also through this many other members, in case packets are lost."},
    {"tag", BR_FLAG_LIST, offsetof(struct options, tags), "key=regexp", NULL,
     "Ask only members whose tag matches; may be repeated."},
    {"timeout", BR_FLAG_SIGNED_DURATION, offsetof(struct options, timeout), "15s", NULL,
     "How long to wait for answers. Default: depends on the size of the cluster."},
    {"until", BR_FLAG_TEXT, offsetof(struct options, until), "timeout|acked|responded", "timeout",
     "End as soon as all alive members that were asked have acknowledged or responded. Default: "
     "timeout. Serf agents always wait for the timeout."},
};

/* Prints each answer when it arrives, and the totals at the end. */
static void print_answers(struct br_cli *cli, const struct br_cli_query *query)
{
    struct br_cli_answer answer;
    unsigned acks = 0, responses = 0;
    br_cli_line(cli, "Query '%s' dispatched", query->name);
    br_cli_print_progress(cli);
    while (br_cli_query_next(&cli->session, &answer)) {
        struct bruit_bytes payload = answer.is_ack ? br_bytes(NULL, 0) : answer.payload;
        acks += answer.is_ack;
        responses += !answer.is_ack;
        br_blob_text(&cli->text, answer.is_ack ? "Ack from '" : "Response from '");
        br_quote_plain(&cli->text, answer.from);
        br_blob_text(&cli->text, answer.is_ack ? "'" : "': ");
        br_blob_add(&cli->text, payload);
        br_blob_text(&cli->text, payload.size > 0 && payload.data[payload.size - 1] == '\n' ? "" : "\n");
        br_cli_print_progress(cli);
    }
    if (query->wants_acks)
        br_cli_line(cli, "Total Acks: %u", acks);
    br_cli_line(cli, "Total Responses: %u", responses);
}

/* Writes `count` packed pairs of member and payload, sorted by member as Go writes a map. */
static void write_responses_json(struct br_cli *cli, const struct br_blob *pairs, size_t count)
{
    struct br_blob map = BR_BLOB_EMPTY;
    br_pack_map(&map, NULL, count);
    br_blob_add(&map, br_blob_bytes(pairs));
    struct br_reply all = {.decoder = &cli->session.decoder, .encoded = br_blob_bytes(&map)};
    struct br_replies responses = br_replies_sort(br_reply_pairs(all, NULL), NULL, NULL);
    br_pairs_write_json(&cli->json, "Responses", responses);
    br_blob_release(&map);
}

/* Collects all answers into Serf's JSON object, in which no acknowledgements are null. */
static void collect_answers_json(struct br_cli *cli)
{
    struct br_blob responses = BR_BLOB_EMPTY;
    struct br_cli_answer answer;
    size_t ack_count = 0, response_count = 0;
    while (br_cli_query_next(&cli->session, &answer)) {
        if (answer.is_ack) {
            if (ack_count++ == 0)
                br_json_array(&cli->json, "Acks");
            br_json_text(&cli->json, NULL, answer.from);
        } else {
            br_pack_text(&responses, NULL, answer.from);
            br_pack_text(&responses, NULL, answer.payload);
            response_count++;
        }
    }
    if (ack_count == 0)
        br_json_printf(&cli->json, "Acks", "null");
    else
        br_json_close(&cli->json);
    write_responses_json(cli, &responses, response_count);
    br_blob_release(&responses);
}

/* The checks have Serf's order, so that the same mistake is reported first. */
static int send_query(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_tag_set tags;
    if (!br_cli_parse_tags(cli, &options->tags, &tags))
        return 1;
    if (options->relay_factor < 0 || options->relay_factor > UINT8_MAX)
        return br_cli_error(cli, "Relay factor must be between 0 and 255");
    if (!br_word_is_one_of(options->until, "timeout|acked|responded"))
        return br_cli_error(cli, "Invalid -until: %s. Use timeout, acked or responded.", options->until);
    if (strcmp(options->until, "acked") == 0 && options->no_ack)
        return br_cli_error(
            cli, "With -no-ack nobody acknowledges: use -until=responded, or leave one of the two flags away.");
    if (!br_cli_connect(cli))
        return 1;
    if (!br_word_is_one_of(cli->format, "text|json"))
        return br_cli_error(cli, "Invalid format: %s", cli->format);
    struct br_cli_query query = {
        .name = cli->words[0],
        .payload = cli->word_count == 2 ? cli->words[1] : NULL,
        .nodes = options->nodes,
        .tags = &options->tags,
        .wants_acks = !options->no_ack,
        .relay_factor = (uint8_t)options->relay_factor,
        .timeout = options->timeout,
        .until = strcmp(options->until, "timeout") == 0 ? NULL : options->until,
    };
    br_exit_at_signal(SIGINT, 1);
    if (br_cli_query_send(&cli->session, &query) != 0)
        return br_cli_session_error(cli);
    if (cli->is_json)
        collect_answers_json(cli);
    else
        print_answers(cli, &query);
    if (cli->session.state == BR_SESSION_BROKEN)
        br_cli_warn(cli, "the connection ended before the query did, so answers may be missing: %s", cli->session.why);
    return 0;
}

const struct br_command br_command_query = {
    .name = "query",
    .synopsis = "Sends a query to the cluster and shows the answers",
    .usage = "Usage: bruit query [options] name [payload]\n\n"
             "  Sends a query to the members of the cluster and shows their answers. JSON is\n"
             "  printed at the end.\n",
    .example = "bruit query -tag role=web -until=responded uptime",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_CHECKS_FORMAT,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 2, "A query name must be specified.",
              "Too many command line arguments. Only a name and payload must be specified."},
    .failure = "Error sending query",
    .run = send_query,
};
