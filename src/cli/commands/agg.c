/*
 * bruit agg: publishes named numbers and texts, and computes aggregates over all members (docs/concepts/aggregates.md).
 *
 * The first word selects the operation; flags may come before or after it. The agent answers from its own data.
 */
#include "cli/command.h"

#include <bruit/aggregate.h>

#include <math.h>
#include <stdlib.h>

struct options {
    int64_t count;
    bool is_text;
};

static const struct br_flag flags[] = {
    {"n", BR_FLAG_INT, offsetof(struct options, count), "count", "10",
     "The length of the top list, 1 to 1000. Default: 10."},
    {"text", BR_FLAG_SWITCH, offsetof(struct options, is_text), NULL, NULL,
     "Publish the value as text, even if it looks like a number."},
};

/* Starts a request with the name of the value, which is the first word, and room for more fields. */
static void begin_named_request(struct br_cli *cli, size_t more_fields)
{
    BR_ASSERT(cli->request.size == 0);
    br_pack_map(&cli->request, NULL, 1 + more_fields);
    br_pack_string(&cli->request, "Name", cli->word_count > 0 ? cli->words[0] : "");
}

/* Whether the whole word is a number. "nan" and "inf" count as numbers. */
static bool parse_number(const char *word, double *number)
{
    char *end;
    *number = strtod(word, &end);
    return end != word && *end == '\0';
}

/* ------------------------------------------------------------------ own values */

static int publish_value(struct br_cli *cli)
{
    const struct options *options = cli->options;
    const char *value = cli->words[1];
    double number = 0;
    bool is_number = !options->is_text && parse_number(value, &number);
    if (value[0] == '\0')
        return br_cli_error(cli, "Error publishing: a value has at least one byte");
    /* "nan" comes from a failed measurement. As a text it would silently drop out of the mean. */
    if (is_number && !isfinite(number))
        return br_cli_error(cli, "Error publishing: %s is not a finite number: -text publishes it as text", value);
    if (!is_number && strlen(value) > BRUIT_AGGREGATE_TEXT_MAX)
        return br_cli_error(cli, "Error publishing: a text has %d bytes at most", BRUIT_AGGREGATE_TEXT_MAX);
    begin_named_request(cli, 1);
    if (is_number)
        br_pack_float(&cli->request, "Number", number);
    else
        br_pack_string(&cli->request, "Text", value);
    br_json_string(&cli->json, "name", cli->words[0]);
    return br_cli_call(cli, "agg-publish", NULL) ? 0 : 1;
}

static int withdraw_value(struct br_cli *cli)
{
    begin_named_request(cli, 0);
    br_json_string(&cli->json, "name", cli->words[0]);
    return br_cli_call(cli, "agg-withdraw", NULL) ? 0 : 1;
}

/* ------------------------------------------------------------------ aggregates */

static void write_aggregate_json(struct br_json *json, struct br_reply reply)
{
    br_json_double(json, "value", br_reply_double(reply, "Value"));
    br_json_double(json, "error", br_reply_double(reply, "Error"));
    br_json_uint(json, "nodes", br_reply_uint(reply, "Nodes"));
    br_json_uint(json, "members", br_reply_uint(reply, "Members"));
    br_json_double(json, "age_seconds", br_clock_seconds(br_reply_uint(reply, "Age")));
    br_json_bool(json, "exact", br_reply_bool(reply, "Exact"));
}

/* Scripts parse the columns of a size or a list, so these get no further one. */
static void warn_if_partial(struct br_cli *cli, struct br_reply reply)
{
    if (!br_reply_bool(reply, "Partial"))
        return;
    br_json_bool(&cli->json, "partial", true);
    br_cli_warn(cli, "this answer is partial, because the agent is cut off from most members: ask another");
}

/* Shows the aggregate that the subcommand names, such as the mean. Only a quantile has a second word. */
static int show_aggregate(struct br_cli *cli)
{
    struct br_reply reply;
    double q = 0;
    BR_ASSERT(cli->subcommand != NULL);
    if (cli->word_count == 2 && !(parse_number(cli->words[1], &q) && q >= 0 && q <= 1))
        return br_cli_error(cli, "Invalid quantile: write a number from 0 to 1, such as 0.99");
    begin_named_request(cli, 2);
    br_pack_string(&cli->request, "What", cli->subcommand);
    br_pack_float(&cli->request, "Argument", q);
    if (!br_cli_call(cli, "agg-ask", &reply))
        return 1;
    br_cli_line(cli, "%.15g  error=%.6g  nodes=%" PRIu64 "  members=%" PRIu64 "  age=%.1fs  %s",
                br_reply_double(reply, "Value"), br_reply_double(reply, "Error"), br_reply_uint(reply, "Nodes"),
                br_reply_uint(reply, "Members"), br_clock_seconds(br_reply_uint(reply, "Age")),
                br_reply_bool(reply, "Exact")     ? "exact"
                : br_reply_bool(reply, "Partial") ? "partial"
                                                  : "estimate");
    write_aggregate_json(&cli->json, reply);
    if (br_reply_bool(reply, "Partial"))
        br_json_bool(&cli->json, "partial", true);
    return 0;
}

/* Writes a text with its frequency, or a member with its number. */
static void write_top_item(struct br_cli *cli, struct br_reply item)
{
    bool is_text = br_reply_text(item, "Text").size > 0;
    struct bruit_bytes label = br_reply_text(item, is_text ? "Text" : "Node");
    double number = br_reply_double(item, is_text ? "Count" : "Number"), error = br_reply_double(item, "Error");
    if (error > 0)
        br_columns_add(&cli->table, label, "|%.15g|error=%.6g\n", number, error);
    else
        br_columns_add(&cli->table, label, "|%.15g\n", number);
    br_json_object(&cli->json, NULL);
    br_json_text(&cli->json, is_text ? "text" : "node", label);
    br_json_double(&cli->json, is_text ? "count" : "number", number);
    br_json_double(&cli->json, "error", error);
    br_json_close(&cli->json);
}

static int show_top_list(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    if (options->count < 1 || options->count > 1000)
        return br_cli_error(cli, "Invalid number of lines: write -n=1 to -n=1000");
    begin_named_request(cli, 1);
    br_pack_uint(&cli->request, "Count", (uint64_t)options->count);
    if (!br_cli_call(cli, "agg-top", &reply))
        return 1;
    struct br_replies top = br_reply_list(reply, "Items");
    write_aggregate_json(&cli->json, reply);
    warn_if_partial(cli, reply);
    br_json_array(&cli->json, "items");
    for (size_t i = 0; i < top.count; i++)
        write_top_item(cli, top.items[i]);
    return 0;
}

static void write_published_value(struct br_cli *cli, struct br_reply value)
{
    struct bruit_bytes node = br_reply_text(value, "Node"), name = br_reply_text(value, "Name");
    struct bruit_bytes text = br_reply_text(value, "Text");
    double number = br_reply_double(value, "Number");
    bool is_exact = br_reply_bool(value, "Exact");
    br_columns_add(&cli->table, node, "|");
    br_columns_add(&cli->table, name, "|");
    br_json_object(&cli->json, NULL);
    br_json_text(&cli->json, "node", node);
    br_json_text(&cli->json, "name", name);
    if (text.size > 0) {
        br_json_text(&cli->json, "text", text);
    } else {
        br_json_double(&cli->json, "number", number);
        br_blob_printf(&cli->table.rows, "%.15g", number);
    }
    br_columns_add(&cli->table, text, is_exact ? "\n" : "|estimate\n");
    br_json_bool(&cli->json, "exact", is_exact);
    br_json_close(&cli->json);
}

static int list_published_values(struct br_cli *cli)
{
    struct br_reply reply;
    begin_named_request(cli, 0);
    if (!br_cli_call(cli, "agg-list", &reply))
        return 1;
    struct br_replies values = br_replies_sort(br_reply_list(reply, "Values"), "Node", "Name");
    warn_if_partial(cli, reply);
    br_json_array(&cli->json, "values");
    for (size_t i = 0; i < values.count; i++)
        write_published_value(cli, values.items[i]);
    return 0;
}

/* ------------------------------------------------------------------ the cluster */

static int show_cluster_size(struct br_cli *cli)
{
    struct br_reply reply;
    if (!br_cli_call(cli, "agg-size", &reply))
        return 1;
    uint64_t members = br_reply_uint(reply, "Members"), peers = br_reply_uint(reply, "Peers");
    br_cli_line(cli, "%" PRIu64 "  peers=%" PRIu64, members, peers);
    br_json_uint(&cli->json, "members", members);
    br_json_uint(&cli->json, "peers", peers);
    warn_if_partial(cli, reply);
    return 0;
}

/* Writes a member that has another view than the majority, or that did not answer. */
static void write_other_view(struct br_cli *cli, struct br_reply other)
{
    struct bruit_bytes node = br_reply_text(other, "Node"), view = br_reply_text(other, "View");
    uint64_t alive = br_reply_uint(other, "Alive");
    br_columns_add(&cli->table, node, view.size > 0 ? "|" : "|no answer\n");
    br_json_object(&cli->json, NULL);
    br_json_text(&cli->json, "node", node);
    if (view.size > 0) {
        br_columns_add(&cli->table, view, "|alive=%" PRIu64 "\n", alive);
        br_json_text(&cli->json, "view", view);
    } else {
        br_json_printf(&cli->json, "view", "null");
    }
    br_json_uint(&cli->json, "alive", alive);
    br_json_close(&cli->json);
}

/* Compares the checksums of all agents' member lists. Returns 0 only if all agree. */
static int compare_views(struct br_cli *cli)
{
    static const struct {
        const char *field, *label;
    } counts[] = {{"Agreeing", "agreeing"}, {"Answered", "answered"}, {"Asked", "asked"}, {"Different", "views"}};
    struct br_reply reply;
    if (!br_cli_call(cli, "agg-checksum", &reply))
        return 1;
    br_columns_add(&cli->table, br_reply_text(reply, "View"), "|");
    br_json_text(&cli->json, "view", br_reply_text(reply, "View"));
    for (size_t i = 0, last = sizeof counts / sizeof counts[0] - 1; i <= last; i++) {
        uint64_t count = br_reply_uint(reply, counts[i].field);
        br_blob_printf(&cli->table.rows, "%s=%" PRIu64 "%c", counts[i].label, count, i < last ? '|' : '\n');
        br_json_uint(&cli->json, counts[i].label, count);
    }
    struct br_replies others = br_reply_list(reply, "Others");
    br_json_array(&cli->json, "others");
    for (size_t i = 0; i < others.count; i++)
        write_other_view(cli, others.items[i]);
    return br_reply_uint(reply, "Agreeing") == br_reply_uint(reply, "Asked") ? 0 : 1;
}

static int refuse_missing_subcommand(struct br_cli *cli)
{
    return br_cli_usage_error(cli, "A subcommand must be specified, such as publish or mean.");
}

static const struct br_subcommand subcommands[] = {
    {"checksum", 0, 0, compare_views},     {"count", 1, 1, show_aggregate},    {"distinct", 1, 1, show_aggregate},
    {"list", 0, 1, list_published_values}, {"max", 1, 1, show_aggregate},      {"mean", 1, 1, show_aggregate},
    {"min", 1, 1, show_aggregate},         {"publish", 2, 2, publish_value},   {"quantile", 2, 2, show_aggregate},
    {"size", 0, 0, show_cluster_size},     {"sum", 1, 1, show_aggregate},      {"top", 1, 1, show_top_list},
    {"variance", 1, 1, show_aggregate},    {"withdraw", 1, 1, withdraw_value}, {.name = NULL},
};

const struct br_command br_command_agg = {
    .name = "agg",
    .synopsis = "Publishes values and computes aggregates over all members",
    .usage = "Usage: bruit agg publish [options] name value\n"
             "       bruit agg withdraw [options] name\n"
             "       bruit agg count|sum|mean|min|max|variance|distinct [options] name\n"
             "       bruit agg quantile [options] name q\n"
             "       bruit agg top [options] name\n"
             "       bruit agg list [options] [name]\n"
             "       bruit agg size|checksum [options]\n\n"
             "  Publishes named numbers and texts, and computes aggregates over those of all\n"
             "  members. With an answer come its possible error, the number of members in it\n"
             "  (nodes), the number that could be in it (members), and its age.\n\n"
             "  Every agent publishes its \"load\" by itself, and \"tag:NAME\" stands for a tag of\n"
             "  all members.\n\n"
             "  A quantile q is from 0 to 1; 0.5 is the median. The top list has the members\n"
             "  with the largest numbers, or the most frequent texts. \"size\" counts the\n"
             "  members. \"checksum\" asks all bruit agents whether they see the same members;\n"
             "  the exit code is 0 only if they do. \"distinct\" counts the different values.\n"
             "  Options may stand before or behind the subcommand.\n",
    .example = "bruit agg mean load",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .completes = "checksum|count|distinct|list|max|mean|min|publish|quantile|size|sum|top|variance|withdraw",
    .failure = "Error asking for aggregates",
    .subcommands = subcommands,
    .run = refuse_missing_subcommand,
};
