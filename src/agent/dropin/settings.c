/* Checks the values of Consul's keys and flags, and merges them; see settings.h. */
#include "agent/dropin/settings.h"

#include "agent/config/cautions.h"
#include "agent/definition/set.h"
#include "agent/dropin/watch_config.h"
#include "base/check.h"
#include "text/spelling.h"

#include <ctype.h>
#include <stdlib.h>

/* A mistake in a generator may repeat in thousands of files. */
#define REFUSALS_SHOWN_MAX 30

/* ------------------------------------------------------------------ reading a set */

const struct br_consul_key *br_setting_row(const char *name)
{
    const struct br_consul_key *row = name[0] == '-' ? br_consul_flag_find(name + 1) : br_consul_key_find(name);
    BR_ASSERT(row != NULL);
    return row;
}

json_t *br_setting(const json_t *settings, const char *name)
{
    (void)br_setting_row(name); /* catches a misspelt name */
    return json_object_get(json_object_get(settings, name), "value");
}

const char *br_setting_text(const json_t *settings, const char *name)
{
    const char *text = json_string_value(br_setting(settings, name));
    return text == NULL ? "" : text;
}

int64_t br_setting_number(const json_t *settings, const char *name)
{
    return json_integer_value(br_setting(settings, name));
}

bruit_time br_setting_duration(const json_t *settings, const char *name)
{
    char why[BR_WHY_MAX];
    bruit_time duration = 0;
    const char *text = br_setting_text(settings, name);
    int error = text[0] == 0 ? 0 : br_duration_parse(&duration, text, why);
    BR_ASSERT(error == 0);
    return duration;
}

bool br_setting_is_on(const json_t *settings, const char *name)
{
    return json_is_true(br_setting(settings, name));
}

const char *br_setting_among(const json_t *settings, const char *names, char out[BR_CONSUL_NAME_MAX])
{
    while (br_consul_next_name(&names, out) && *names != 0) {
        const json_t *value = br_setting(settings, out);
        if (value != NULL && !(json_is_string(value) && json_string_length(value) == 0))
            break;
    }
    return out;
}

int br_setting_fail(const json_t *settings, const char *name, char why[BR_WHY_MAX], const char *format, ...)
{
    const json_t *setting = json_object_get(settings, name);
    const char *path = br_schema_text(setting, "path");
    struct br_blob text = BR_BLOB_EMPTY;
    if (br_schema_has(setting, "line"))
        br_blob_printf(&text, "'%s' in line %d of '%.300s'", name,
                       (int)json_integer_value(json_object_get(setting, "line")), path);
    else
        br_blob_text(&text, path[0] != 0 ? path : name);
    BR_SPELL_FORMAT(&text, format);
    (void)br_why(why, BRUIT_EINVAL, "%s", br_blob_string(&text));
    br_blob_release(&text);
    return BRUIT_EINVAL;
}

void br_setting_warn_no_effect(struct br_options *options, const char *name, const char *reason)
{
    char place[BR_WHY_MAX];
    (void)br_setting_fail(options->consul, name, place, "%s", "");
    br_options_note_no_effect(options, name, place, reason);
}

void br_settings_refuse(const struct br_settings_reader *reader, const char *sentence)
{
    struct br_refusals *refusals = reader->refusals;
    size_t size = strlen(refusals->text);
    if (refusals->count++ == 0 || size + strlen(sentence) + 6 < BR_WHY_MAX) {
        (void)snprintf(refusals->text + size, BR_WHY_MAX - size, "%s%s", size > 0 ? "\n    " : "", sentence);
    } else if (refusals->count <= REFUSALS_SHOWN_MAX) {
        BR_CONFIG_WARN(*reader->files,
                       refusals->count < REFUSALS_SHOWN_MAX ? "Error: %s" : "Error: %s (and more may follow)",
                       sentence);
    }
}

/* ------------------------------------------------------------------ values */

/* Templating tools quote numbers and switches, and flags are texts, so these may come as texts. */
static json_t *convert_number(const json_t *value)
{
    char *end = NULL;
    const char *text = json_string_value(value);
    double number = text != NULL ? strtod(text, &end) : json_number_value(value);
    bool is_number = text != NULL ? end != text && *end == 0 : json_is_number(value);
    return is_number && number > -0x1p53 && number < 0x1p53 && number == (double)(int64_t)number
               ? json_integer((int64_t)number)
               : NULL;
}

json_t *br_setting_convert_switch(json_t *value)
{
    if (!br_schema_is_text(value))
        return json_is_boolean(value) ? value : NULL;
    if (br_word_is_one_of(json_string_value(value), "1|t|T|true|TRUE|True"))
        return json_true();
    return br_word_is_one_of(json_string_value(value), "0|f|F|false|FALSE|False") ? json_false() : NULL;
}

static json_t *convert_duration(json_t *value)
{
    char why[BR_WHY_MAX];
    bruit_time duration;
    bool is_valid = br_schema_is_text(value) && (json_string_length(value) == 0 ||
                                                 br_duration_parse(&duration, json_string_value(value), why) == 0);
    return is_valid ? json_incref(value) : NULL;
}

/* Adds a text or a list of texts to `list`. Empty texts come from unset variables, and name nothing. */
static bool extend_list(json_t *list, json_t *value)
{
    if (br_schema_is_text(value))
        return json_string_length(value) == 0 || json_array_append(list, value) == 0;
    for (size_t i = 0; i < json_array_size(value); i++)
        if (!json_is_string(json_array_get(value, i)) || !extend_list(list, json_array_get(value, i)))
            return false;
    return json_is_array(value);
}

/* Adds an object, or a list of them, which repeated blocks of HCL become. */
static bool extend_map(json_t *map, json_t *value)
{
    const char *name;
    json_t *item;
    for (size_t i = 0; i < json_array_size(value); i++)
        if (!json_is_object(json_array_get(value, i)) || !extend_map(map, json_array_get(value, i)))
            return false;
    json_object_foreach(value, name, item) {
        if (!br_schema_is_text(item) || name[0] == 0 || strchr(name, '=') != NULL ||
            json_object_set(map, name, item) != 0)
            return false;
    }
    return json_is_object(value) || json_is_array(value);
}

static json_t *join_with_old(json_t *old, json_t *value, bool is_map)
{
    json_t *joined = old != NULL ? json_incref(old) : is_map ? json_object() : json_array();
    if (joined != NULL && (is_map ? extend_map : extend_list)(joined, value))
        return joined;
    json_decref(joined);
    return NULL;
}

/* Returns the new value of a setting, or NULL if `value` has the wrong type. */
static json_t *convert_value(enum br_consul_type type, json_t *old, json_t *value)
{
    switch (type) {
    case BR_CONSUL_TEXT: return br_schema_is_text(value) ? json_incref(value) : NULL;
    case BR_CONSUL_NUMBER: return convert_number(value);
    case BR_CONSUL_SWITCH: return br_setting_convert_switch(value);
    case BR_CONSUL_DURATION: return convert_duration(value);
    case BR_CONSUL_LIST: return join_with_old(old, value, false);
    case BR_CONSUL_MAP: return join_with_old(old, value, true);
    case BR_CONSUL_BLOCKS:
    case BR_CONSUL_ANY: break;
    }
    return json_incref(value);
}

static const char *const type_advice[] = {
    [BR_CONSUL_TEXT] = "one text in double quotes",
    [BR_CONSUL_NUMBER] = "a whole number",
    [BR_CONSUL_SWITCH] = "true or false",
    [BR_CONSUL_DURATION] = "a duration such as \"500ms\", \"30s\" or \"24h\"",
    [BR_CONSUL_LIST] = "a list of texts: [\"one\", \"two\"]",
    [BR_CONSUL_MAP] = "names without '=', and a text in double quotes for each",
};

/* Takes over `value`. */
static int store_setting(struct br_settings_reader *reader, const char *name, json_t *value, int line)
{
    json_t *setting = json_pack("{so}", "value", value);
    bool failed = reader->path != NULL && json_object_set_new(setting, "path", json_string_nocheck(reader->path)) != 0;
    failed |= reader->file != NULL && json_object_set_new(setting, "line", json_integer(line)) != 0;
    failed |= json_object_set_new_nocheck(reader->settings, name, setting) != 0;
    return failed ? br_why(reader->why, BRUIT_ENOMEM, "out of memory") : 0;
}

static int add_value(struct br_settings_reader *reader, const char *name, json_t *value, int line)
{
    enum br_consul_type type = br_setting_row(name)->type;
    json_t *converted = json_is_number(value) && strcmp(name, "kv_memory") == 0 /* a size needs no unit */
                            ? json_sprintf("%.15g", json_number_value(value))
                            : convert_value(type, br_setting(reader->settings, name), value);
    if (converted != NULL && strcmp(name, "check_output_max_size") == 0 &&
        (json_integer_value(converted) < 1 || json_integer_value(converted) > INT32_MAX)) {
        json_decref(converted);
        return br_why(reader->why, BRUIT_EINVAL, "for '%s', write 1 to %d, or set discard_check_output", name,
                      INT32_MAX);
    }
    if (converted != NULL)
        return store_setting(reader, name, converted, line);
    BR_ASSERT(type < BR_CONSUL_BLOCKS);
    if (reader->file == NULL)
        return br_why(reader->why, BRUIT_EINVAL, "invalid value \"%.100s\" for flag %s: write %s",
                      json_is_string(value) ? json_string_value(value) : "", reader->path, type_advice[type]);
    return br_why(reader->why, BRUIT_EINVAL, "line %d: for '%s', write %s", line, name, type_advice[type]);
}

/*
 * Release 0.7 did not look into these settings. An agent that ran with a mistake in one must still start after the
 * upgrade, so this turns the error into a warning. Returns the error that remains.
 */
static int forgive_mistake(const struct br_settings_reader *reader, const char *name, int error)
{
    char group[BR_CONSUL_NAME_MAX];
    (void)snprintf(group, sizeof group, "%.*s", (int)strcspn(name, "."), name);
    if (error != BRUIT_EINVAL ||
        !br_word_is_one_of(group, "limits|performance|default_query_time|max_query_time|check_output_max_size|"
                                  "discard_check_output"))
        return error;
    if (!reader->is_repeat)
        BR_CONFIG_WARN(*reader->files, "Warning: '%s' in '%.300s' has no effect: %s", name, reader->path, reader->why);
    reader->why[0] = 0;
    return 0;
}

/* ------------------------------------------------------------------ defaults and flags */

static int add_text(struct br_settings_reader *reader, const char *name, const char *text)
{
    size_t size = strcspn(text, ":");
    json_t *value = br_setting_row(name)->type == BR_CONSUL_MAP
                        ? json_pack("{s#s}", text, (int)size, text + size + (text[size] != 0))
                        : json_string_nocheck(text);
    if (value == NULL)
        return br_why(reader->why, BRUIT_EINVAL, "the value of %s is not UTF-8", reader->path);
    int error = add_value(reader, name, value, 0);
    json_decref(value);
    return error;
}

int br_settings_add_defaults(struct br_settings_reader *reader)
{
    const struct br_consul_key *row;
    int error = 0;
    BR_ASSERT(reader->path == NULL);
    for (size_t i = 0; error == 0 && (row = br_consul_key_at(i)) != NULL; i++)
        if (row->initial != NULL && row->answer != BR_CONSUL_MISSED)
            error = add_text(reader, row->keys, row->initial);
    return error;
}

int br_settings_add_flag(struct br_settings_reader *reader, const char *flag, const char *text)
{
    const struct br_consul_key *row = br_consul_flag_find(flag);
    struct br_settings_reader flags = {.settings = reader->settings, .files = reader->files, .why = reader->why};
    char path[BR_CONSUL_NAME_MAX], key[BR_CONSUL_NAME_MAX];
    BR_ASSERT(row != NULL);
    (void)snprintf(path, sizeof path, "-%s", flag);
    flags.path = path;
    const char *keys = row->keys;
    bool has_key = (row->answer == BR_CONSUL_SAME || row->answer == BR_CONSUL_OWN) && br_consul_next_name(&keys, key);
    const char *name = has_key ? key : path;
    return forgive_mistake(&flags, name, add_text(&flags, name, text));
}

/* ------------------------------------------------------------------ files */

void br_settings_warn(const struct br_settings_reader *reader, int line, const char *problem)
{
    if (line != 0 && !reader->is_repeat)
        BR_CONFIG_WARN(*reader->files, "Warning: line %d of '%.300s' %s", line, reader->path, problem);
}

static int refuse_unknown_key(struct br_settings_reader *reader, const char *key, int line)
{
    char name[BR_CONSUL_NAME_MAX], nearest[BR_CONSUL_NAME_MAX] = "";
    const struct br_consul_key *row;
    unsigned best = br_word_reach(key);
    size_t depth = 0;
    for (const char *at = key; *at != 0; at++)
        depth += *at == '.';
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        for (const char *names = row->keys; br_consul_next_name(&names, name);) {
            char *end = name; /* a group may be meant */
            for (size_t level = 0; level <= depth && *end != 0; level++)
                end += 1 + strcspn(end + 1, ".");
            *end = 0;
            if (br_word_is_nearer(key, name, &best))
                memcpy(nearest, name, sizeof nearest);
        }
    }
    if (nearest[0] != 0)
        return br_why(reader->why, BRUIT_EINVAL, "line %d: invalid config key %s: did you mean '%s'?", line, key,
                      nearest);
    return br_why(reader->why, BRUIT_EINVAL,
                  "line %d: invalid config key %s: Consul's agent has no such key; docs/reference/consul.md "
                  "lists all",
                  line, key);
}

static int add_blocks(struct br_settings_reader *reader, const char *name, json_t *value, int line)
{
    struct br_schema_reader schema = {
        .file = reader->file, .path = reader->path, .line = line, .why = reader->why, .may_replace = true};
    if (br_definitions_have_key(name)) {
        br_definitions_add(&reader->files->definitions, &schema, name, value);
        br_settings_warn(reader, schema.replaced_line,
                         "repeats the ID of a service or check: only the last counts. Give each its own \"id\"");
        return schema.error;
    }
    json_t *old = br_setting(reader->settings, name), *watches = old != NULL ? json_incref(old) : json_array();
    br_watches_add(watches, &schema, value);
    if (schema.error == 0)
        return store_setting(reader, name, watches, line);
    json_decref(watches);
    return schema.error;
}

static int add_group(struct br_settings_reader *reader, const char *group, json_t *object, int line);

static int add_member(struct br_settings_reader *reader, const char *name, json_t *value, int line)
{
    const struct br_consul_key *row = br_consul_key_find(name);
    if (row == NULL && !br_consul_key_is_group(name))
        return refuse_unknown_key(reader, name, line);
    if (json_is_null(value))
        return 0;
    if (row == NULL)
        return add_group(reader, name, value, line);
    if (reader->is_repeat && (row->type == BR_CONSUL_LIST || strcmp(name, "watches") == 0))
        return 0;
    bool is_block = row->type == BR_CONSUL_BLOCKS && row->answer == BR_CONSUL_SAME;
    return (is_block ? add_blocks : add_value)(reader, name, value, line);
}

/* Reads the whole file (`group` is ""), or an object such as "ports". A repeated block of HCL is a list of them. */
static int add_group(struct br_settings_reader *reader, const char *group, json_t *object, int line)
{
    char name[BR_CONSUL_NAME_MAX];
    const char *key;
    json_t *value;
    int error = 0;
    bool is_list = group[0] != 0 && json_is_array(object);
    if (!is_list && !json_is_object(object))
        return br_why(reader->why, BRUIT_EINVAL, "line %d: for %s%s%s, write an object in { and }", line,
                      group[0] == 0 ? "the file" : "'", group, group[0] == 0 ? "" : "'");
    for (size_t i = 0; error == 0 && i < json_array_size(object); i++) {
        value = json_array_get(object, i);
        error = add_group(reader, group, json_is_array(value) ? json_null() : value, line);
    }
    json_object_foreach(object, key, value) {
        (void)snprintf(name, sizeof name, "%s%s%s", group, group[0] == 0 ? "" : ".", key);
        for (char *at = name; *at != 0; at++)
            *at = isgraph((unsigned char)*at) && (at > name || *at != '-') ? (char)tolower(*at) : '?';
        if (error == 0)
            error = forgive_mistake(reader, name,
                                    add_member(reader, name, value, br_json_file_line(reader->file, object, key, 0)));
        if (error == BRUIT_EINVAL && reader->refusals != NULL) {
            (void)br_why(reader->why, error, BR_DROPIN_PARSE_ERROR, reader->path, reader->why);
            br_settings_refuse(reader, reader->why);
            error = 0;
        }
    }
    return error;
}

int br_settings_add_file(struct br_settings_reader *reader)
{
    BR_ASSERT(reader->file != NULL && reader->path != NULL);
    json_t *root = reader->file->root;
    return root == NULL || json_is_null(root) ? 0 : add_group(reader, "", root, 1);
}
