/*
 * bruit monitor: prints the log and the events of an agent as they happen (docs/spec/wire/serf-agent.md section
 * 7.5).
 *
 * One connection carries a monitor and a stream of all events. Events are printed as in Serf,
 * in Go's notation for values, or as JSON with one object a line.
 */
#include "cli/command.h"

#include "cli/member.h"

struct options {
    const char *log_level;
};

static const struct br_flag flags[] = {
    {"log-level", BR_FLAG_TEXT, offsetof(struct options, log_level), "trace|debug|info|warn|err", "INFO",
     "The lowest level to show, in upper or lower case. Default: info."},
};

/* No agent nests values deeper. */
#define DEPTH_MAX 16

/* ------------------------------------------------------------------ Go's notation (%#v) */

static void write_go_value(struct br_blob *out, struct br_reply value, unsigned depth);

/* Go calls bytes []byte at the top level, and []uint8 inside another value. */
static void write_go_bytes(struct br_blob *out, struct bruit_bytes bytes, unsigned depth)
{
    br_blob_text(out, depth == 0 ? "[]byte{" : "[]uint8{");
    for (size_t i = 0; i < bytes.size; i++)
        br_blob_printf(out, "%s0x%x", i == 0 ? "" : ", ", bytes.data[i]);
    br_blob_text(out, "}");
}

/* Go prints unsigned integers in hexadecimal. It decodes only MessagePack's uint8 to uint64 as unsigned. */
static void write_go_integer(struct br_blob *out, struct bruit_bytes encoded)
{
    struct br_reader r;
    BR_ASSERT(encoded.size > 0);
    br_reader_init(&r, encoded);
    if (encoded.data[0] >= 0xcc && encoded.data[0] <= 0xcf)
        br_blob_printf(out, "0x%" PRIx64, br_mp_read_uint(&r, UINT64_MAX));
    else
        br_blob_printf(out, "%" PRId64, br_mp_read_int(&r, INT64_MIN, INT64_MAX));
}

/* Writes a list, or a map with sorted keys. */
static void write_go_container(struct br_blob *out, struct br_reply value, bool is_map, unsigned depth)
{
    struct br_replies list =
        is_map ? br_replies_sort(br_reply_pairs(value, NULL), NULL, NULL) : br_reply_list(value, NULL);
    br_blob_text(out, is_map ? "map[interface {}]interface {}{" : "[]interface {}{");
    for (size_t i = 0; i < list.count; i++) {
        br_blob_text(out, i == 0 ? "" : ", ");
        if (is_map) {
            br_quote(out, list.items[i].key);
            br_blob_text(out, ":");
        }
        write_go_value(out, list.items[i], depth + 1);
    }
    br_blob_text(out, "}");
}

static void write_go_value(struct br_blob *out, struct br_reply value, unsigned depth)
{
    if (depth > DEPTH_MAX) {
        br_blob_text(out, "...");
        return;
    }
    switch (br_reply_type(value, NULL)) {
    case BR_MP_BOOL: br_blob_text(out, br_reply_bool(value, NULL) ? "true" : "false"); break;
    case BR_MP_INTEGER: write_go_integer(out, value.encoded); break;
    case BR_MP_STRING: br_quote(out, br_reply_text(value, NULL)); break;
    case BR_MP_BINARY: write_go_bytes(out, br_reply_text(value, NULL), depth); break;
    case BR_MP_ARRAY: write_go_container(out, value, false, depth); break;
    case BR_MP_MAP: write_go_container(out, value, true, depth); break;
    default: br_blob_text(out, "<nil>"); break;
    }
}

/* ------------------------------------------------------------------ records */

static void write_event_text(struct br_blob *out, struct br_reply event)
{
    struct br_replies fields = br_reply_pairs(event, NULL);
    br_blob_text(out, "Event Info:\n");
    for (size_t i = 0; i < fields.count; i++) {
        br_blob_printf(out, "\t%.*s: ", BR_PRINT_BYTES(fields.items[i].key));
        write_go_value(out, fields.items[i], 0);
        br_blob_text(out, "\n");
    }
}

static void write_event_json(struct br_json *json, struct br_reply event)
{
    br_json_text(json, "event", br_reply_text(event, "Event"));
    if (br_reply_type(event, "Members") == BR_MP_ARRAY) {
        struct br_replies members = br_reply_list(event, "Members");
        br_json_array(json, "members");
        for (size_t i = 0; i < members.count; i++)
            br_member_write_json(json, members.items[i], br_bytes(NULL, 0));
        return;
    }
    br_json_text(json, "name", br_reply_text(event, "Name"));
    br_json_bytes(json, "payload", br_reply_text(event, "Payload"));
    if (br_reply_is(event, "Event", "query"))
        br_json_uint(json, "id", br_reply_uint(event, "ID"));
    else
        br_json_bool(json, "coalesce", br_reply_bool(event, "Coalesce"));
    br_json_uint(json, "ltime", br_reply_uint(event, "LTime"));
}

/* Prints a log line or an event. An invalid record is not printed, and fails the session's next read. */
static void print_record(void *context, struct br_reply record)
{
    struct br_cli *cli = context;
    if (br_reply_type(record, "Log") != BR_MP_INVALID) {
        struct bruit_bytes line = br_reply_text(record, "Log");
        br_cli_line(cli, "%.*s", BR_PRINT_BYTES(line));
        br_json_text(&cli->json, "log", line);
    } else if (cli->is_json) {
        write_event_json(&cli->json, record);
    } else {
        write_event_text(&cli->text, record);
    }
    if (!record.decoder->is_invalid)
        (void)br_cli_print_result(cli); /* the loop checks stdout */
}

/* Returns true at the end of the stream, and false after an error. */
static bool print_records(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_session *session = &cli->session;
    struct br_reply record;
    uint64_t seq;
    if (!br_cli_begin_stream(cli))
        return false;
    if (br_session_call_text(session, "stream", "Type", "*") != 0)
        return !br_cli_session_error(cli);
    session->on_record = print_record; /* events may arrive before the next reply */
    session->context = cli;
    cli->failure = "Error starting monitor";
    if (br_session_call_text(session, "monitor", "LogLevel", options->log_level) != 0)
        return !br_cli_session_error(cli);
    while (ferror(stdout) == 0 && br_session_read_record(session, &seq, &record) == 0)
        print_record(cli, record);
    return true;
}

static int monitor_agent(struct br_cli *cli)
{
    char ended[BR_WHY_MAX];
    (void)snprintf(ended, sizeof ended,
                   "%sRemote side ended the monitor! This usually means that the%sremote side has exited or crashed.",
                   cli->is_json ? "" : "\n", cli->is_json ? " " : "\n");
    while (print_records(cli) && br_cli_resume_stream(cli, ended))
        br_cli_warn(cli, "the token has changed: the latest lines come again, and events may be missing");
    return 1;
}

const struct br_command br_command_monitor = {
    .name = "monitor",
    .synopsis = "Shows an agent's log and events as they happen",
    .usage = "Usage: bruit monitor [options]\n\n"
             "  Shows the latest lines of a running agent's log, then every new line and event\n"
             "  until it is interrupted.\n",
    .example = "bruit monitor -log-level=debug",
    .traits = BR_COMMAND_RPC,
    BR_COMMAND_FLAGS(flags),
    .failure = "Error starting stream",
    .run = monitor_agent,
};
