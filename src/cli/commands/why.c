/*
 * bruit why: prints what an agent heard about a member: accusations, confirmations and refutations, with their
 * sources.
 *
 * Each agent reports only what it saw itself. Others may have seen something else.
 */
#include "cli/command.h"

#include "agent/log/recorder.h"

#include <inttypes.h>
#include <time.h>

struct options {
    struct br_agent_flags agent;
    const char *format;
};

static const struct br_flag flags[] = {
    BR_FORMAT_FLAG(struct options),
    BR_AGENT_FLAGS,
};
static const size_t flag_count = sizeof flags / sizeof flags[0];

static void help(struct br_blob *out)
{
    br_blob_text(out, "Usage: bruit why [options] [node]\n\n"
                      "  Shows why a member is alive, suspect, failed or left: what the agent heard\n"
                      "  about it, when, and from whom. Without a name it shows this for all members.\n"
                      "  Other agents may have heard something else; ask them with -rpc-addr. Needs a\n"
                      "  bruit agent.\n\n"
                      "Options:\n\n");
    br_flags_help(flags, flag_count, out);
}

/* ------------------------------------------------------------------ what the agent says */

struct answer {
    uint64_t forgotten;
    struct br_mp_list lines;
    struct bruit_bytes status;
};

static const struct br_mp_field answer_fields[] = {
    BR_MP_FIELD(struct answer, forgotten, "Forgotten", BR_MP_U64, 0, 0),
    BR_MP_FIELD(struct answer, lines, "Lines", BR_MP_LIST, 1, 0),
    BR_MP_FIELD(struct answer, status, "Status", BR_MP_TEXT, 2, 0),
};

struct line {
    struct bruit_bytes about, text;
    uint64_t time;
};

static const struct br_mp_field line_fields[] = {
    BR_MP_FIELD(struct line, about, "About", BR_MP_TEXT, 0, 0),
    BR_MP_FIELD(struct line, text, "Text", BR_MP_TEXT, 1, 0),
    BR_MP_FIELD(struct line, time, "Time", BR_MP_U64, 2, 0),
};

static bool read_answer(struct bruit_bytes object, struct answer *out)
{
    struct br_reader r;
    br_reader_init(&r, object);
    br_mp_read_struct(&r, answer_fields, sizeof answer_fields / sizeof answer_fields[0], out);
    return !r.failed;
}

static bool next_line(struct br_reader *r, struct line *out)
{
    br_mp_read_struct(r, line_fields, sizeof line_fields / sizeof line_fields[0], out);
    return !r->failed;
}

/* ------------------------------------------------------------------ printing */

static int say_no_answer(void)
{
    return br_error("Error asking why: the agent sent an invalid answer");
}

/* As in the agent's log, which people hold it against. */
static void write_time(struct br_blob *out, uint64_t ms)
{
    char text[32];
    time_t second = (time_t)(ms / 1000);
    struct tm local;
    if (localtime_r(&second, &local) == NULL || strftime(text, sizeof text, "%Y/%m/%d %H:%M:%S", &local) == 0)
        text[0] = 0;
    br_blob_printf(out, "%s.%03u  ", text, (unsigned)(ms % 1000));
}

static int say_text(const struct answer *answer, const char *node)
{
    struct br_blob out = BR_BLOB_EMPTY;
    struct br_reader r;
    struct line line;
    br_reader_init(&r, answer->lines.items);
    if (node != NULL && answer->status.size > 0)
        br_blob_printf(&out, "%s is %.*s.\n", node, (int)answer->status.size, answer->status.data);
    else if (node != NULL)
        br_blob_printf(&out, "%s is not a member any more.\n", node);
    for (uint32_t i = 0; i < answer->lines.count && next_line(&r, &line); i++) {
        write_time(&out, line.time);
        br_blob_printf(&out, "%.*s\n", (int)line.text.size, line.text.data);
    }
    if (answer->forgotten > 0)
        br_blob_printf(&out, "The agent keeps %u lines; %" PRIu64 " older ones are gone.\n",
                       (unsigned)BR_RECORDER_LINES, answer->forgotten);
    if (out.size > 0 && !r.failed) {
        out.size--; /* the last newline comes with it */
        br_say_buffer(&out);
    }
    br_blob_release(&out);
    return r.failed ? say_no_answer() : 0;
}

static void write_text(struct br_json *json, const char *name, struct bruit_bytes text)
{
    br_json_name(json, name);
    br_json_text(json, text);
}

static int say_json(const struct answer *answer, const char *node)
{
    struct br_json json = {.depth = 0};
    struct br_reader r;
    struct line line;
    br_reader_init(&r, answer->lines.items);
    br_json_open(&json, '{');
    if (node != NULL) {
        write_text(&json, "name", br_bytes_string(node));
        write_text(&json, "status", answer->status);
    }
    br_json_name(&json, "lines");
    br_json_open(&json, '[');
    for (uint32_t i = 0; i < answer->lines.count && next_line(&r, &line); i++) {
        br_json_item(&json);
        br_json_open(&json, '{');
        br_json_name(&json, "time_ms");
        br_json_number(&json, line.time);
        write_text(&json, "about", line.about);
        write_text(&json, "text", line.text);
        br_json_close(&json, '}');
    }
    br_json_close(&json, ']');
    br_json_name(&json, "forgotten");
    br_json_number(&json, answer->forgotten);
    br_json_close(&json, '}');
    if (!r.failed)
        br_say_json(&json);
    br_blob_release(&json.out);
    return r.failed ? say_no_answer() : 0;
}

/* ------------------------------------------------------------------ the command */

static int ask(struct br_session *session, const char *node)
{
    struct br_blob body = BR_BLOB_EMPTY;
    struct bruit_bytes object;
    struct answer answer;
    struct bruit_bytes name = br_bytes_string(node == NULL ? "" : node);
    struct br_writer w = br_blob_writer(&body, 16 + name.size);
    br_mp_write_map(&w, 1);
    br_mp_write_key(&w, "Name");
    br_mp_write_str8(&w, name);
    br_blob_written(&body, &w);
    int error = br_session_call_own(session, "why", br_blob_bytes(&body));
    br_blob_release(&body);
    if (error == 0)
        error = br_session_read(session, &object);
    if (error != 0)
        return br_error("Error asking why: %s", session->why);
    if (!read_answer(object, &answer))
        return say_no_answer();
    if (node != NULL && answer.status.size == 0 && answer.lines.count == 0)
        return br_error("The agent knows of no member \"%s\": `bruit members` lists them", node);
    return br_wants_json() ? say_json(&answer, node) : say_text(&answer, node);
}

static int run(int argc, char **argv)
{
    struct options options = {.format = NULL};
    struct br_session session;
    int rest;
    int code = br_parse_flags(&br_command_why, flags, flag_count, &options, argc, argv, &rest);
    if (code >= 0)
        return code;
    if (!br_check_format(options.format))
        return 1;
    if (argc - rest > 1)
        return br_misused(&br_command_why, "Too many command line arguments. Only one node may be named.");
    if (argc > rest && argv[rest][0] == 0)
        return br_misused(&br_command_why, "The node's name is empty. Without any word it tells of all.");
    if (!br_connect(&session, &options.agent))
        return 1;
    code = ask(&session, argc > rest ? argv[rest] : NULL);
    br_session_close(&session);
    return code;
}

const struct br_command br_command_why = {
    .name = "why",
    .synopsis = "Shows who reported a member as failed, and what it answered",
    .run = run,
    .help = help,
    .flags = flags,
    .flag_count = sizeof flags / sizeof flags[0],
    .words = "member",
    .has_data = true,
};
