/* bruit topic subscribe: prints messages and gaps as they come. */
#include "cli/command.h"

#include "agent/common/text.h"

struct options {
    int64_t count;
    const char *cursor;
    bool has_age, is_exact, is_newest, is_raw, is_replay;
};

static const struct br_flag flags[] = {
    {"age", BR_FLAG_SWITCH, offsetof(struct options, has_age), NULL, NULL,
     "Print before each payload how many seconds ago it was published. -format=json always does."},
    {"count", BR_FLAG_INT, offsetof(struct options, count), "number", "0",
     "End after this many messages. Default: no end."},
    {"cursor", BR_FLAG_TEXT, offsetof(struct options, cursor), "number", NULL,
     "Begin after the message with this cursor, which -format=json shows."},
    {"exact", BR_FLAG_SWITCH, offsetof(struct options, is_exact), NULL, NULL,
     "Read only the topic with exactly this name, instead of all that begin with it."},
    {"newest", BR_FLAG_SWITCH, offsetof(struct options, is_newest), NULL, NULL,
     "Begin with the newest message of each topic, if the members still keep it."},
    {"raw", BR_FLAG_SWITCH, offsetof(struct options, is_raw), NULL, NULL,
     "Print only the payloads, byte for byte and without separators. Gaps go to standard error."},
    {"replay", BR_FLAG_SWITCH, offsetof(struct options, is_replay), NULL, NULL,
     "Begin with the oldest message that the agent keeps, instead of with the next one."},
};

static void write_json(struct br_json *json, struct br_reply record, bool is_gap)
{
    br_json_uint(json, "cursor", br_reply_uint(record, "Cursor"));
    br_json_bytes(json, "topic", br_reply_text(record, "Topic"));
    br_json_text(json, "publisher", br_reply_text(record, "Publisher"));
    br_json_text(json, "feed", br_reply_text(record, "Feed"));
    br_json_uint(json, "number", br_reply_uint(record, "Number"));
    if (is_gap) {
        br_json_text(json, "gap", br_reply_text(record, "Gap"));
        br_json_uint(json, "lost", br_reply_uint(record, "Lost"));
    } else {
        br_json_printf(json, "age", "%.3f", br_clock_seconds(br_reply_uint(record, "Age")));
        br_json_bytes(json, "payload", br_reply_text(record, "Payload"));
    }
}

static void write_origin(struct br_blob *out, struct br_reply record)
{
    br_quote_plain(out, br_reply_text(record, "Topic"));
    br_blob_text(out, "  ");
    br_quote_plain(out, br_reply_text(record, "Publisher"));
    br_blob_printf(out, "  %" PRIu64 "  ", br_reply_uint(record, "Number"));
}

static void write_gap(struct br_blob *out, struct br_reply record)
{
    static const char *const reasons[][2] = {
        {"overrun", "the agent dropped them before they were read, or has restarted"},
        {"expired", "no neighbour has them: their publisher stopped too soon, or the agent was cut off, down or slow"},
        {"refused", "the agent, or those on the way to it, had no room for their feed: raise -topic-feeds"},
        {"ignored", "a member's check was against them"},
        {"unknown", "members have forgotten their feed"},
    };
    uint64_t lost = br_reply_uint(record, "Lost");
    if (br_reply_text(record, "Topic").size > 0)
        write_origin(out, record);
    if (lost > 0)
        br_blob_printf(out, "gap: missed %" PRIu64 " message%s", lost, lost == 1 ? "" : "s");
    else
        br_blob_text(out, "gap: messages may be missing");
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++)
        if (br_reply_is(record, "Gap", reasons[i][0]))
            br_blob_printf(out, ": %s", reasons[i][1]);
}

static void write_record(struct br_cli *cli, struct br_reply record, bool is_gap)
{
    const struct options *options = cli->options;
    if (cli->is_json) {
        write_json(&cli->json, record, is_gap);
    } else if (options->is_raw && is_gap) {
        struct br_blob line = BR_BLOB_EMPTY;
        write_gap(&line, record);
        br_cli_warn(cli, "%s", br_blob_string(&line));
        br_blob_release(&line);
    } else if (options->is_raw) {
        br_blob_add(&cli->text, br_reply_text(record, "Payload"));
    } else if (is_gap) {
        write_gap(&cli->text, record);
        br_blob_text(&cli->text, "\n");
    } else {
        write_origin(&cli->text, record);
        if (options->has_age)
            br_blob_printf(&cli->text, "%.3fs  ", br_clock_seconds(br_reply_uint(record, "Age")));
        br_quote(&cli->text, br_reply_text(record, "Payload"));
        br_blob_text(&cli->text, "\n");
    }
}

struct progress {
    uint64_t cursor;
    int64_t count;
    bruit_time start;
    bool is_resumed;
};

#define STREAM_ENDED (-1)

/*
 * Returns the exit code, or STREAM_ENDED. After a change of token it asks for a replay from the cursor, and skips the
 * messages from before the command unless the user has asked for those.
 */
static int print_stream(struct br_cli *cli, struct progress *progress)
{
    const struct options *options = cli->options;
    const char *name = cli->word_count > 0 ? cli->words[0] : "";
    bool skips_old = progress->is_resumed && !options->is_replay && !options->is_newest && options->cursor == NULL;
    struct br_reply record;
    uint64_t seq;
    br_pack_map(&cli->request, NULL, 5);
    br_pack_uint(&cli->request, "Cursor", progress->cursor);
    br_pack_bool(&cli->request, "Exact", options->is_exact);
    br_pack_bool(&cli->request, "Newest", options->is_newest && !progress->is_resumed);
    br_pack_string(&cli->request, "Prefix", name);
    br_pack_bool(&cli->request, "Replay", options->is_replay || progress->is_resumed);
    if (!br_cli_begin_stream(cli) || !br_cli_call(cli, "topic-subscribe", NULL))
        return 1;
    while (br_session_read_record(&cli->session, &seq, &record) == 0) {
        bool is_gap = br_reply_text(record, "Gap").size > 0;
        progress->cursor = br_reply_uint(record, "Cursor");
        if (options->is_exact && br_reply_text(record, "Topic").size > strlen(name))
            return br_cli_error(cli, "Error subscribing: " BR_SESSION_TOO_OLD);
        if (skips_old && br_reply_uint(record, "Age") > br_clock_now() - progress->start)
            continue;
        write_record(cli, record, is_gap);
        if (!br_cli_print_result(cli))
            return 1;
        if (!is_gap && ++progress->count == options->count)
            return 0;
    }
    return STREAM_ENDED;
}

static int print_messages(struct br_cli *cli)
{
    const struct options *options = cli->options;
    uint64_t cursor = 0;
    if (options->count < 0)
        return br_cli_error(cli, "-count cannot be negative");
    if (options->cursor != NULL && !br_number_parse(options->cursor, &cursor))
        return br_cli_error(cli, "Invalid cursor: write a number that -format=json has shown");
    if (options->is_raw && cli->is_json)
        return br_cli_error(cli, "-raw and -format=json exclude each other: choose one");
    if (options->is_raw && options->has_age)
        return br_cli_error(cli, "-raw and -age exclude each other: choose one");
    const char *ended = "The agent has ended the subscription, so later messages are missing. It may have exited.";
    struct progress progress = {.cursor = cursor, .start = br_clock_now()};
    int code;
    while ((code = print_stream(cli, &progress)) == STREAM_ENDED && br_cli_resume_stream(cli, ended))
        progress.is_resumed = true;
    return code != 0;
}

const struct br_command br_command_topic_subscribe = {
    .name = "topic subscribe",
    .synopsis = "Prints the messages of topics as they come",
    .usage = "Usage: bruit topic subscribe [options] [prefix]\n\n"
             "  Prints the messages of all topics that begin with the prefix, a line each:\n"
             "  topic, publisher, number and payload. If messages were missed, it reports a\n"
             "  gap in their place. Without -replay or -newest, it prints nothing that was\n"
             "  published before.\n",
    .example = "bruit topic subscribe -replay cache/",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS,
    BR_COMMAND_FLAGS(flags),
    .arity = {.max = 1, .too_many = "Too many command line arguments. Only a prefix may be specified."},
    .failure = "Error subscribing",
    .run = print_messages,
};
