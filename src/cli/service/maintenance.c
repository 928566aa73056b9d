/*
 * bruit maintenance: takes a node or a service out of discovery.
 *
 * With the flags of `consul maint` it changes the maintenance that the asked agent keeps for itself. With -node or -tag
 * it sets or ends a mark, which all members store and apply (agent/maintenance).
 */
#include "agent/common/text.h"
#include "agent/core/gate.h"
#include "cli/command.h"
#include "text/word.h"

#include <time.h>

/* The longest duration stands for "no -for". 0 cannot, because a script may have computed it. */
#define NO_END ((bruit_time)INT64_MAX)

/* After -timeout the agent says what it has waited for. We wait this much longer for that answer. */
#define ANSWER_GRACE (2 * BRUIT_SECOND)

struct options {
    bool enable, disable, force;
    const char *reason, *service;
    struct br_values nodes, tags; /* lists, so that a second one is refused instead of replacing the first */
    bruit_time duration, timeout;
};

static const struct br_flag flags[] = {
    {"disable", BR_FLAG_SWITCH, offsetof(struct options, disable), NULL, NULL, "End the maintenance."},
    {"enable", BR_FLAG_SWITCH, offsetof(struct options, enable), NULL, NULL, "Begin the maintenance."},
    {"for", BR_FLAG_DURATION, offsetof(struct options, duration), "2h", "9223372036854775807ns",
     "End the mark after this time. Default: only -disable ends it."},
    {"force", BR_FLAG_SWITCH, offsetof(struct options, force), NULL, NULL,
     "Set the mark even if a service loses its last healthy instance."},
    {"node", BR_FLAG_LIST, offsetof(struct options, nodes), "name", NULL, "Mark this member or external node."},
    {"reason", BR_FLAG_TEXT, offsetof(struct options, reason), "text", NULL, "With -enable: a note for others."},
    {"service", BR_FLAG_TEXT, offsetof(struct options, service), "service-id", NULL,
     "The ID of a service of this agent, or of -node. Default: the whole node."},
    {"tag", BR_FLAG_LIST, offsetof(struct options, tags), "key=value", NULL,
     "Mark all members with this tag, also those that get it later."},
    {"timeout", BR_FLAG_DURATION, offsetof(struct options, timeout), "5s", "5s",
     "How long a mark waits for the agent's disk and a second member. Default: 5s."},
};

/* ------------------------------------------------------------------ the list */

static void list_local_maintenance(struct br_cli *cli, struct br_replies services)
{
    br_json_array(&cli->json, "maintenance");
    for (size_t i = 0; i < services.count; i++) {
        struct bruit_bytes id = br_reply_text(services.items[i], "ID");
        struct br_replies checks = br_reply_list(services.items[i], "Checks");
        for (size_t j = 0; j < checks.count; j++) {
            if (!br_reply_is(checks.items[j], "Type", "maintenance"))
                continue;
            br_blob_text(&cli->table.rows, id.size == 0 ? "node" : "service ");
            br_columns_add(&cli->table, id, "|");
            br_columns_add(&cli->table, br_reply_text(checks.items[j], "Notes"), "\n");
            br_json_object(&cli->json, NULL);
            br_json_text(&cli->json, "service_id", id);
            br_json_text(&cli->json, "reason", br_reply_text(checks.items[j], "Notes"));
            br_json_close(&cli->json);
        }
    }
    br_json_close(&cli->json);
}

/* The first cell has the flags that end the mark. */
static void list_mark(struct br_cli *cli, struct br_reply mark)
{
    static const char *const texts[][2] = {{"Node", "node"}, {"ID", "service_id"}, {"Service", "service"},
                                           {"Tag", "tag"},   {"Reason", "reason"}, {"By", "by"}};
    struct bruit_bytes tag = br_reply_text(mark, "Tag"), id = br_reply_text(mark, "ID");
    bruit_time left = br_reply_uint(mark, "TTL");
    time_t seconds = (time_t)(br_reply_uint(mark, "Time") / 1000);
    char stamp[40] = "";
    struct tm date;
    if (gmtime_r(&seconds, &date) != NULL)
        (void)strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%SZ", &date); /* fits */
    br_blob_text(&cli->table.rows, tag.size > 0 ? "-tag=" : "-node=");
    br_columns_add(&cli->table, tag.size > 0 ? tag : br_reply_text(mark, "Node"), "%s",
                   id.size > 0 ? " -service=" : "");
    br_columns_add(&cli->table, id, "|");
    br_columns_add(&cli->table, br_reply_text(mark, "Reason"), "|set by ");
    br_columns_add(&cli->table, br_reply_text(mark, "By"), " at %s", stamp);
    if (left > 0)
        br_blob_printf(&cli->table.rows, ", ends in %s",
                       BR_DURATION_TEXT(br_time_mul(BRUIT_SECOND, (left - 1) / BRUIT_SECOND + 1)));
    br_blob_text(&cli->table.rows, "\n");
    br_json_object(&cli->json, NULL);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        br_json_text(&cli->json, texts[i][1], br_reply_text(mark, texts[i][0]));
    br_json_string(&cli->json, "time", stamp);
    if (left > 0)
        br_json_double(&cli->json, "seconds_left", (double)left / (double)BRUIT_SECOND);
    br_json_close(&cli->json);
}

/* Asks `maintenance-list` with the body in `cli->request`. A failure is only a warning: the other results hold. */
static bool ask_for_marks(struct br_cli *cli, struct br_reply *reply)
{
    int error = br_session_request(&cli->session, "maintenance-list", &cli->request, reply);
    if (error != 0 && br_session_refusal(&cli->session, error) != BR_RPC_UNSUPPORTED)
        br_cli_warn(cli, "the marks of the cluster are unknown: %s", cli->session.why);
    return error == 0;
}

static void warn_of_lagging_members(struct br_cli *cli, struct br_reply reply)
{
    struct br_replies names = br_reply_list(reply, "Lagging");
    uint64_t count = br_reply_uint(reply, "LaggingCount");
    struct br_blob text = BR_BLOB_EMPTY;
    if (count == 0)
        return;
    br_json_array(&cli->json, "lagging");
    for (size_t i = 0; i < names.count; i++) {
        br_json_text(&cli->json, NULL, br_reply_text(names.items[i], NULL));
        br_blob_printf(&text, "%s%.*s", i == 0 ? "" : ", ", BR_PRINT_BYTES(br_reply_text(names.items[i], NULL)));
    }
    br_json_close(&cli->json);
    br_word_count_rest(&text, (size_t)count, names.count);
    br_cli_warn(cli,
                "these members do not apply marks yet, so their clients still get the instances: %s. Upgrade them, "
                "or also run \"bruit maintenance -enable\" on the host of the instances",
                br_blob_string(&text));
    br_blob_release(&text);
}

static int list_maintenance(struct br_cli *cli)
{
    struct br_reply reply;
    cli->failure = "Error listing maintenance";
    if (!br_cli_call(cli, "service-local", &reply))
        return 1;
    list_local_maintenance(cli, br_reply_list(reply, "Services"));
    br_pack_map(&cli->request, NULL, 0);
    struct br_replies marks = ask_for_marks(cli, &reply) ? br_reply_list(reply, "Marks") : (struct br_replies){0};
    if (marks.count > 0) {
        br_json_array(&cli->json, "marks");
        for (size_t i = 0; i < marks.count; i++)
            list_mark(cli, marks.items[i]);
        br_json_close(&cli->json);
        warn_of_lagging_members(cli, reply);
    }
    if (cli->table.rows.size == 0)
        br_cli_line(cli, "Nothing on this node is in maintenance");
    return 0;
}

/* ------------------------------------------------------------------ changes */

static const char *first_of(struct br_values values)
{
    return values.count == 0 ? "" : values.items[0];
}

/* Begins a request with what the flags name. Without -node and -tag that is the asked agent, or its service. */
static void pack_target(struct br_cli *cli, size_t more_fields)
{
    const struct options *options = cli->options;
    br_pack_map(&cli->request, NULL, 4 + more_fields);
    br_pack_string(&cli->request, "ID", options->service == NULL ? "" : options->service);
    br_pack_string(&cli->request, "Node", first_of(options->nodes));
    br_pack_bool(&cli->request, "Self", options->nodes.count + options->tags.count == 0);
    br_pack_string(&cli->request, "Tag", first_of(options->tags));
}

static void tell_holds(struct br_cli *cli, struct br_reply reply)
{
    struct br_replies holds = br_reply_list(reply, "Holds");
    if (holds.count == 0)
        return;
    br_json_array(&cli->json, "holds");
    for (size_t i = 0; i < holds.count; i++) {
        char sentence[BR_SPELLED_MAX];
        (void)snprintf(sentence, sizeof sentence, "%.*s", BR_PRINT_BYTES(br_reply_text(holds.items[i], NULL)));
        br_cli_warn(cli, "still out: %s", BR_SPELLED(sentence));
        br_json_text(&cli->json, NULL, br_reply_text(holds.items[i], NULL));
    }
    br_json_close(&cli->json);
    if (br_reply_uint(reply, "HoldCount") > holds.count)
        br_cli_warn(cli, "still out: %" PRIu64 " more", br_reply_uint(reply, "HoldCount") - holds.count);
}

/* A change may not have the effect that its user expects. */
static void tell_remarks(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    br_cli_print_progress(cli);
    cli->session.deadline = br_clock_now() + BR_GATE_PATIENCE + ANSWER_GRACE;
    pack_target(cli, 0);
    if (ask_for_marks(cli, &reply))
        (options->enable ? warn_of_lagging_members : tell_holds)(cli, reply);
}

static int change_local_maintenance(struct br_cli *cli, const char *id)
{
    const struct options *options = cli->options;
    br_pack_map(&cli->request, NULL, 3);
    br_pack_bool(&cli->request, "Enable", options->enable);
    br_pack_string(&cli->request, "ID", id);
    br_pack_string(&cli->request, "Reason", options->reason == NULL ? "" : options->reason);
    if (!br_cli_call(cli, "maintenance", NULL)) {
        if (cli->session.refusal == BR_RPC_UNKNOWN_SERVICE && !cli->is_json)
            br_cli_warn(cli, "for a service of another host, add -node=NAME");
        return 1;
    }
    br_cli_line(cli, "%s%s is %sin maintenance", id[0] == 0 ? "This node" : "Service ", id,
                options->enable ? "" : "not ");
    br_json_string(&cli->json, "service_id", id);
    br_json_bool(&cli->json, "enabled", options->enable);
    if (options->disable)
        tell_remarks(cli);
    return 0;
}

static void tell_changed_mark(struct br_cli *cli, const char *id, bool was_missing)
{
    const struct options *options = cli->options;
    struct br_blob line = BR_BLOB_EMPTY;
    if (options->tags.count > 0)
        br_blob_printf(&line, "The tag %s", first_of(options->tags));
    else if (id[0] != 0)
        br_blob_printf(&line, "Service %s on %s", id, first_of(options->nodes));
    else
        br_blob_printf(&line, "Node %s", first_of(options->nodes));
    br_blob_text(&line, options->enable ? " is marked for maintenance"
                        : was_missing   ? " had no mark"
                                        : " is no longer marked for maintenance");
    if (options->duration != NO_END)
        br_blob_printf(&line, ", for %s", BR_DURATION_TEXT(options->duration));
    br_quote_plain(&cli->text, br_blob_bytes(&line));
    br_blob_text(&cli->text, "\n");
    br_blob_release(&line);
    br_json_string(&cli->json, "node", first_of(options->nodes));
    br_json_string(&cli->json, "service_id", id);
    br_json_string(&cli->json, "tag", first_of(options->tags));
    br_json_bool(&cli->json, "enabled", options->enable);
}

/* The store advises ack=1, for which this command has no flag. */
static int fail_with_advice(struct br_cli *cli, struct bruit_bytes error)
{
    char text[BR_WHY_MAX];
    (void)snprintf(text, sizeof text, "%.*s", BR_PRINT_BYTES(error));
    const char *advice = strstr(text, "With ack=1");
    if (advice == NULL)
        return br_cli_error(cli, "%s: %s", cli->failure, text);
    return br_cli_error(cli, "%s: %.*sAn agent with the setting kv_ack=1 needs no other member", cli->failure,
                        (int)(advice - text), text);
}

static int change_mark(struct br_cli *cli, const char *id)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    pack_target(cli, 4);
    br_pack_uint(&cli->request, "For", options->duration == NO_END ? 0 : options->duration);
    br_pack_bool(&cli->request, "Force", options->force);
    br_pack_string(&cli->request, "Reason", options->reason == NULL ? "" : options->reason);
    br_pack_uint(&cli->request, "Timeout", br_time_max(options->timeout, 1)); /* 0 is the agent's default */
    cli->deadline = br_clock_now() + BR_GATE_PATIENCE + options->timeout + ANSWER_GRACE;
    if (!br_cli_connect(cli))
        return 1;
    const char *command = options->enable ? "maintenance-set" : "maintenance-end";
    int error = br_session_request(&cli->session, command, &cli->request, &reply);
    if (br_session_refusal(&cli->session, error) == BR_RPC_UNSUPPORTED)
        return br_cli_error(cli, "%s: " BR_SESSION_TOO_OLD, cli->failure);
    if (error == BRUIT_ETIMEOUT)
        return br_cli_error(cli, "%s: the agent did not answer in time. The change may still take effect: repeat it",
                            cli->failure);
    if (error != 0)
        return br_cli_session_error(cli);
    if (br_reply_text(reply, "Error").size > 0)
        return fail_with_advice(cli, br_reply_text(reply, "Error"));
    if (br_reply_text(reply, "Warning").size > 0)
        br_cli_warn(cli, "%.*s", BR_PRINT_BYTES(br_reply_text(reply, "Warning")));
    tell_changed_mark(cli, id, br_reply_bool(reply, "Missing"));
    tell_remarks(cli);
    return 0;
}

static int change_maintenance(struct br_cli *cli)
{
    const struct options *options = cli->options;
    const char *id = options->service == NULL ? "" : options->service;
    size_t target_count = options->nodes.count + options->tags.count;
    bool shapes_mark = options->force || options->duration != NO_END;
    BR_ASSERT(cli->word_count == 0);
    if (!options->enable && !options->disable && options->reason == NULL && options->service == NULL &&
        target_count == 0 && !shapes_mark)
        return list_maintenance(cli);
    if (options->enable == options->disable)
        return br_cli_usage_error(cli, "Give either -enable or -disable.");
    if (options->service != NULL && id[0] == 0) /* an unset shell variable must not take the whole node out */
        return br_cli_error(cli, "-service is empty: name a service, or leave the flag out for the whole node");
    if (target_count > 1)
        return br_cli_error(cli, "Give one -node or one -tag: each mark needs a command of its own");
    if (target_count == 1 && first_of(options->nodes)[0] == 0 && first_of(options->tags)[0] == 0)
        return br_cli_error(cli, "-%s is empty: give it a value, or leave the flag out to mean this agent",
                            options->tags.count > 0 ? "tag" : "node");
    if (shapes_mark && target_count == 0)
        return br_cli_error(cli, "-for and -force are for marks: add -node=NAME, which may name this agent");
    if (options->duration != NO_END && (options->disable || options->duration == 0))
        return br_cli_error(cli, "-for needs -enable, and a time above 0");
    return target_count == 0 ? change_local_maintenance(cli, id) : change_mark(cli, id);
}

const struct br_command br_command_maintenance = {
    .name = "maintenance",
    .synopsis = "Takes a node or a service out of discovery",
    .usage = "Usage: bruit maintenance [options]\n\n"
             "  Makes a service of this agent, or all of them, critical until the maintenance\n"
             "  ends. It survives a restart if the agent has -data-dir.\n\n"
             "  With -node or -tag, any agent sets or ends a mark instead. Every member stores\n"
             "  and applies the mark, so it holds while that host hangs or restarts.\n\n"
             "  Without flags, lists this agent's maintenance and all marks.\n",
    .example = "bruit maintenance -enable -service=web -reason=deploy",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {.too_many = "Too many command line arguments: write -enable or -disable, and -node=NAME or -service=ID."},
    .failure = "Error changing maintenance",
    .run = change_maintenance,
};
