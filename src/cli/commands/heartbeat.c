/*
 * bruit heartbeat: the heartbeats that an agent receives, and the state of members, in clusters with
 * -detector=heartbeat (docs/heartbeat.md).
 *
 * Without a subcommand it lists the heartbeats. Flags may come before or after the subcommand.
 */
#include "cli/command.h"

#include "cli/kv/entry.h"
#include "text/table.h"

#include <stdlib.h>

struct options {
    struct br_agent_flags agent;
    const char *format;
    bruit_time ttl;
};

static const struct br_flag flags[] = {
    BR_FORMAT_FLAG(struct options),
    BR_AGENT_FLAGS,
    {"ttl", BR_FLAG_DURATION, offsetof(struct options, ttl), "1h", NULL,
     "With set: remove the key after this time, in whole seconds."},
};
static const size_t flag_count = sizeof flags / sizeof flags[0];

static void help(struct br_blob *out)
{
    br_blob_text(out, "Usage: bruit heartbeat [options]\n"
                      "       bruit heartbeat state [options] [member]\n"
                      "       bruit heartbeat set [options] key value\n"
                      "       bruit heartbeat delete [options] key\n\n"
                      "  For clusters with -detector=heartbeat. Without a subcommand it shows for each\n"
                      "  member how long this agent has received no new heartbeat, after how long it\n"
                      "  declares the member failed, and how improbable the silence is (phi).\n\n"
                      "  set and delete change the state of this agent: keys that all members can read\n"
                      "  a few rounds later, until the agent ends. state shows them.\n\n"
                      "Options:\n\n");
    br_flags_help(flags, flag_count, out);
}

/* Sends a command; with `list` its answer is read, and the list of that name in it. 0, or 1 with the sentence said. */
static int call(struct br_session *session, const char *command, struct br_blob *body, const char *list,
                struct br_mp_list *out)
{
    struct bruit_bytes object, raw;
    int error = br_session_call_own(session, command, br_blob_bytes(body));
    br_blob_release(body);
    if (error == 0 && list != NULL)
        error = br_session_read(session, &object);
    if (error != 0)
        return br_error("Error asking for heartbeats: %s", session->why);
    if (list == NULL)
        return 0;
    if (!br_mp_find(object, br_bytes_string(list), &raw))
        return br_error("Error asking for heartbeats: the agent sent an invalid answer");
    *out = br_mp_list_of(raw);
    return 0;
}

/* ------------------------------------------------------------------ what the agent says */

/* A heartbeat, or a key of a member. */
struct entry {
    struct bruit_bytes name, status, key, value;
    uint64_t generation, heartbeat, limit, silence;
    uint32_t seconds, version;
    double phi;
};

static const struct br_mp_field fields[] = {
    BR_MP_FIELD(struct entry, generation, "Generation", BR_MP_U64, 0, 0),
    BR_MP_FIELD(struct entry, heartbeat, "Heartbeat", BR_MP_U64, 1, 0),
    BR_MP_FIELD(struct entry, key, "Key", BR_MP_BYTES, 2, 0),
    BR_MP_FIELD(struct entry, limit, "Limit", BR_MP_U64, 3, 0),
    BR_MP_FIELD(struct entry, name, "Name", BR_MP_TEXT, 4, 0),
    BR_MP_FIELD(struct entry, phi, "Phi", BR_MP_F64, 5, 0),
    BR_MP_FIELD(struct entry, seconds, "Seconds", BR_MP_U32, 6, 0),
    BR_MP_FIELD(struct entry, silence, "Silence", BR_MP_U64, 7, 0),
    BR_MP_FIELD(struct entry, status, "Status", BR_MP_TEXT, 8, 0),
    BR_MP_FIELD(struct entry, value, "Value", BR_MP_BYTES, 9, 0),
    BR_MP_FIELD(struct entry, version, "Version", BR_MP_U32, 10, 0),
};

static int by_name_and_key(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int order = br_bytes_compare(x->name, y->name);
    return order != 0 ? order : br_bytes_compare(x->key, y->key);
}

/* Sorted, to be freed; NULL when memory ran out or the answer is none. */
static struct entry *read_entries(const struct br_mp_list *list)
{
    struct entry *entries = calloc((size_t)list->count + 1, sizeof *entries);
    struct br_reader r;
    br_reader_init(&r, list->items);
    for (uint32_t i = 0; i < list->count && entries != NULL && !r.failed; i++)
        br_mp_read_struct(&r, fields, sizeof fields / sizeof fields[0], &entries[i]);
    if (entries == NULL || r.failed) {
        free(entries);
        return NULL;
    }
    qsort(entries, list->count, sizeof *entries, by_name_and_key);
    return entries;
}

static void name_text(struct br_json *json, const char *name, struct bruit_bytes text)
{
    br_json_name(json, name);
    br_json_text(json, text);
}

static void name_count(struct br_json *json, const char *name, uint64_t number)
{
    br_json_name(json, name);
    br_json_number(json, number);
}

static void name_seconds(struct br_json *json, const char *name, uint64_t time)
{
    br_json_name(json, name);
    br_json_real(json, (double)time / BRUIT_SECOND);
}

static void write_heart(struct br_json *json, const struct entry *heart)
{
    name_text(json, "name", heart->name);
    name_text(json, "status", heart->status);
    name_count(json, "generation", heart->generation);
    name_count(json, "heartbeat", heart->heartbeat);
    name_seconds(json, "silence_seconds", heart->silence);
    name_seconds(json, "limit_seconds", heart->limit);
    br_json_name(json, "phi");
    br_json_real(json, heart->phi);
}

static void add_heart(struct br_columns *columns, const struct entry *heart)
{
    br_columns_add_whole(columns, heart->name);
    br_blob_text(&columns->rows, "|");
    br_columns_add_whole(columns, heart->status);
    br_blob_printf(&columns->rows, "|generation=%llu|heartbeat=%llu|silence=%.1fs|limit=%.1fs|phi=%.1f",
                   (unsigned long long)heart->generation, (unsigned long long)heart->heartbeat,
                   (double)heart->silence / BRUIT_SECOND, (double)heart->limit / BRUIT_SECOND, heart->phi);
    br_columns_end_row(columns);
}

static void write_item(struct br_json *json, const struct entry *item)
{
    name_text(json, "name", item->name);
    br_json_bytes(json, "key", item->key);
    br_json_bytes(json, "value", item->value);
    name_count(json, "version", item->version);
    if (item->seconds > 0)
        name_count(json, "ttl_seconds", item->seconds);
}

static void add_item(struct br_columns *columns, const struct entry *item)
{
    struct br_blob text = BR_BLOB_EMPTY;
    br_columns_add_whole(columns, item->name);
    br_blob_text(&columns->rows, "|");
    br_kv_key_text(&text, item->key);
    br_columns_add_whole(columns, br_blob_bytes(&text));
    br_blob_release(&text);
    br_blob_text(&columns->rows, "|");
    br_kv_value_text(&text, item->value);
    br_columns_add_whole(columns, br_blob_bytes(&text));
    br_blob_release(&text);
    if (item->seconds > 0)
        br_blob_printf(&columns->rows, "|expires in %us", item->seconds);
    br_columns_end_row(columns);
}

static int say(const struct br_mp_list *list, const char *name,
               void (*write)(struct br_json *json, const struct entry *entry),
               void (*add)(struct br_columns *columns, const struct entry *entry))
{
    struct br_columns columns = {.rows = BR_BLOB_EMPTY};
    struct br_json json = {.depth = 0};
    struct br_blob text = BR_BLOB_EMPTY;
    struct entry *entries = read_entries(list);
    if (entries == NULL)
        return br_error("Error asking for heartbeats: the agent sent an invalid answer");
    br_json_open(&json, '{');
    br_json_name(&json, name);
    br_json_open(&json, '[');
    for (uint32_t i = 0; i < list->count; i++) {
        br_json_item(&json);
        br_json_open(&json, '{');
        write(&json, &entries[i]);
        br_json_close(&json, '}');
        add(&columns, &entries[i]);
    }
    br_json_close(&json, ']');
    br_json_close(&json, '}');
    br_columns_format(&columns, &text);
    if (br_wants_json())
        br_say_json(&json);
    else if (text.size > 0)
        br_say_buffer(&text);
    br_blob_release(&json.out);
    br_blob_release(&text);
    free(entries);
    return 0;
}

/* ------------------------------------------------------------------ the command */

static void write_pair(struct br_writer *w, const char *key, const char *text)
{
    br_mp_write_key(w, key);
    br_mp_write_str8(w, br_bytes_string(text));
}

static int tell_hearts(struct br_session *session)
{
    struct br_blob nothing = BR_BLOB_EMPTY;
    struct br_mp_list list;
    int code = call(session, "heartbeat", &nothing, "Members", &list);
    return code != 0 ? code : say(&list, "members", write_heart, add_heart);
}

static int tell_state(struct br_session *session, const char *member)
{
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_mp_list list;
    struct br_writer w = br_blob_writer(&body, 64 + strlen(member));
    br_mp_write_map(&w, 1);
    write_pair(&w, "Name", member);
    br_blob_written(&body, &w);
    int code = call(session, "heartbeat-state", &body, "State", &list);
    return code != 0 ? code : say(&list, "state", write_item, add_item);
}

static int change(struct br_session *session, const char *command, const char *key, const char *value,
                  bruit_time ttl)
{
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_writer w = br_blob_writer(&body, 128 + strlen(key) + strlen(value));
    br_mp_write_map(&w, 3);
    write_pair(&w, "Key", key);
    br_mp_write_key(&w, "Seconds");
    br_mp_write_uint(&w, ttl / BRUIT_SECOND);
    write_pair(&w, "Value", value);
    br_blob_written(&body, &w);
    return call(session, command, &body, NULL, NULL);
}

static const struct subcommand {
    const char *name;
    int least, most; /* words behind it */
} subcommands[] = {{"delete", 1, 1}, {"set", 2, 2}, {"state", 0, 1}};

static const struct subcommand *find(const char *name)
{
    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0]; i++)
        if (strcmp(subcommands[i].name, name) == 0)
            return &subcommands[i];
    return NULL;
}

/* -1, or the exit code with the sentence said. */
static int check(const struct options *options, const struct subcommand *subcommand, int count)
{
    if (!br_check_format(options->format))
        return 1;
    if (subcommand == NULL)
        return -1;
    if (count < subcommand->least || count > subcommand->most)
        return br_misused(&br_command_heartbeat, count < subcommand->least
                                                     ? "Too few command line arguments."
                                                     : "Too many command line arguments.");
    if (options->ttl != 0 && (options->ttl < BRUIT_SECOND || options->ttl / BRUIT_SECOND > UINT32_MAX))
        return br_error("Invalid -ttl: write a second or more");
    return -1;
}

static int carry_out(struct br_session *session, const struct options *options,
                     const struct subcommand *subcommand, int count, char **words)
{
    if (subcommand == NULL)
        return tell_hearts(session);
    if (strcmp(subcommand->name, "state") == 0)
        return tell_state(session, count > 0 ? words[0] : "");
    if (strcmp(subcommand->name, "set") == 0)
        return change(session, "heartbeat-set", words[0], words[1], options->ttl);
    return change(session, "heartbeat-delete", words[0], "", 0);
}

/* Flags before the first word and behind it, then its own words. */
static int run(int argc, char **argv)
{
    struct options options = {.format = NULL};
    const struct subcommand *subcommand = NULL;
    struct br_session session;
    int rest;
    int code = br_parse_flags(&br_command_heartbeat, flags, flag_count, &options, argc, argv, &rest);
    if (code < 0 && rest < argc) {
        subcommand = find(argv[rest]);
        if (subcommand == NULL)
            return br_error(
                "There is no \"bruit heartbeat %s\": \"bruit heartbeat -help\" lists what there is",
                argv[rest]);
        br_take_word(&argc, &argv, rest);
        code = br_parse_flags(&br_command_heartbeat, flags, flag_count, &options, argc, argv, &rest);
    }
    if (code < 0)
        code = check(&options, subcommand, argc - rest);
    if (code >= 0)
        return code;
    if (!br_connect(&session, &options.agent))
        return 1;
    code = carry_out(&session, &options, subcommand, argc - rest, argv + rest);
    br_session_close(&session);
    return code;
}

const struct br_command br_command_heartbeat = {
    .name = "heartbeat",
    .synopsis = "Shows the heartbeats and the state of members",
    .run = run,
    .help = help,
    .flags = flags,
    .flag_count = sizeof flags / sizeof flags[0],
    .has_data = true,
    .words = "delete|set|state",
};
