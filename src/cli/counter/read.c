/* bruit counter, the group of commands, and its commands get and list. */
#include "cli/command.h"

struct options {
    bool allows_stale;
};

static const struct br_flag flags[] = {
    {"stale", BR_FLAG_SWITCH, offsetof(struct options, allows_stale), NULL, NULL,
     "Answer even if the agent's store is too small, so that it may lack adds."},
};

static void write_counter_json(struct br_json *json, struct br_reply counter)
{
    br_json_bytes(json, "name", br_reply_text(counter, "Name"));
    br_json_int(json, "count", br_reply_int(counter, "Count"));
    br_json_double(json, "ttl_seconds", (double)br_reply_uint(counter, "TTL") / BRUIT_SECOND);
    br_json_uint(json, "entries", br_reply_uint(counter, "Entries"));
}

static int get_counter(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply counter;
    br_pack_map(&cli->request, NULL, 2);
    br_pack_bin(&cli->request, "Name", br_bytes_string(cli->words[0]));
    br_pack_bool(&cli->request, "Stale", options->allows_stale);
    if (!br_cli_call(cli, "counter-get", &counter))
        return 1;
    br_cli_line(cli, "%" PRId64, br_reply_int(counter, "Count"));
    write_counter_json(&cli->json, counter);
    return 0;
}

static void write_listed_counter(struct br_cli *cli, struct br_reply counter)
{
    char text[32];
    bruit_time seconds = (br_reply_uint(counter, "TTL") + BRUIT_SECOND - 1) / BRUIT_SECOND;
    if (cli->is_json) {
        br_json_object(&cli->json, NULL);
        write_counter_json(&cli->json, counter);
        br_json_close(&cli->json);
        return;
    }
    if (cli->table.rows.size == 0)
        br_blob_text(&cli->table.rows, "Name|Count|Ends in\n");
    br_columns_add(&cli->table, br_reply_text(counter, "Name"), "|%" PRId64 "|%s\n", br_reply_int(counter, "Count"),
                   br_duration_format(seconds * BRUIT_SECOND, text));
}

static int list_counters(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct bruit_bytes last = {0}; /* borrowed from the previous page until the next call */
    br_json_array(&cli->json, "counters");
    for (;;) {
        struct br_reply page;
        br_pack_map(&cli->request, NULL, 3);
        br_pack_bin(&cli->request, "After", last);
        br_pack_string(&cli->request, "Prefix", cli->word_count > 0 ? cli->words[0] : "");
        br_pack_bool(&cli->request, "Stale", options->allows_stale);
        if (!br_cli_call(cli, "counter-list", &page))
            return 1;
        struct br_replies counters = br_reply_list(page, "Counters");
        for (size_t i = 0; i < counters.count; i++) {
            last = br_reply_text(counters.items[i], "Name");
            write_listed_counter(cli, counters.items[i]);
        }
        if (counters.count == 0 || br_reply_bool(page, "Last"))
            return 0;
    }
}

const struct br_command br_command_counter = {
    .name = "counter",
    .synopsis = "Adds to replicated counters, and reads them",
    .usage = "Usage: bruit counter <command> [options] [arguments]\n\n"
             "  Every member can add to a counter without asking the others, and no add is\n"
             "  lost in a restart or a partition. A counter ends after the time to live of\n"
             "  its first add, and the next add begins it anew.\n",
    .completes = "add|get|list|reset",
};

const struct br_command br_command_counter_get = {
    .name = "counter get",
    .synopsis = "Prints the count of a counter",
    .usage = "Usage: bruit counter get [options] name\n\n"
             "  Prints the sum of the adds that the asked agent has seen. That is 0 for a\n"
             "  counter that has ended, or to which nobody has added.\n",
    .example = "bruit counter get views/home",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 1, "One name must be specified.", "One name must be specified."},
    .failure = "Error reading counter",
    .run = get_counter,
};

const struct br_command br_command_counter_list = {
    .name = "counter list",
    .synopsis = "Lists counters with their counts and ends",
    .usage = "Usage: bruit counter list [options] [prefix]\n\n"
             "  Prints all counters, or those whose names begin with a prefix, in order.\n",
    .example = "bruit counter list views/",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {.max = 1, .too_many = "Too many command line arguments. Only a prefix may be specified."},
    .failure = "Error listing counters",
    .run = list_counters,
};
