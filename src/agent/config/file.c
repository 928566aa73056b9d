/* Configuration files; see file.h. */
#include "agent/config/file.h"

#include "agent/common/text.h"
#include "agent/config/consul_keys.h"
#include "agent/config/ignored.h"
#include "agent/definition/set.h"
#include "agent/syntax/hcl.h"
#include "base/check.h"
#include "text/libc.h"
#include "text/spelling.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* Maximum number of errors reported for one file. */
#define ERRORS_MAX 32

struct reader {
    const struct br_option *options;
    size_t count;
    void *target;
    struct br_config_files *files;
    const char *path; /* a copy that lives as long as `files` */
    struct br_json_file file;
    char *errors[ERRORS_MAX];
    size_t error_count;
    char duration_error[BR_WHY_MAX]; /* Serf reports only the first, and only if there is no other error */
    bool is_out_of_memory, has_consul_key;
};

/* A value in the file, with the name that error messages give it: "protocol", "tags[role]". */
struct field {
    json_t *value;
    char name[128];
    int line;
    const struct br_option *option;
};

/* ------------------------------------------------------------------ errors */

__attribute__((format(printf, 2, 3))) static void add_error(struct reader *reader, const char *format, ...)
{
    va_list arguments;
    if (reader->error_count == ERRORS_MAX)
        return;
    va_start(arguments, format);
    if (vasprintf(&reader->errors[reader->error_count], format, arguments) < 0)
        reader->is_out_of_memory = true;
    else
        reader->error_count++;
    va_end(arguments);
}

/* How Go names and prints a JSON value. */
static const struct {
    char type[24], kind[8], shown[9];
} go_names[] = {
    [JSON_OBJECT] = {"map[string]interface {}", "map", "map[...]"},
    [JSON_ARRAY] = {"[]interface {}", "slice", "[...]"},
    [JSON_STRING] = {"string", "string", ""},
    [JSON_INTEGER] = {"float64", "float64", ""},
    [JSON_REAL] = {"float64", "float64", ""},
    [JSON_TRUE] = {"bool", "bool", "true"},
    [JSON_FALSE] = {"bool", "bool", "false"},
};

static const char *go_kind(const json_t *value)
{
    BR_ASSERT(!json_is_null(value));
    return go_names[json_typeof(value)].kind;
}

/* Returns `is_right`, and reports the field if that is false. */
static bool expect_type(struct reader *reader, const struct field *field, bool is_right, const char *type,
                        const char *advice)
{
    const json_t *value = field->value;
    char number[32];
    if (is_right)
        return true;
    BR_ASSERT(!json_is_null(value));
    (void)snprintf(number, sizeof number, "%.15g", json_number_value(value));
    const char *shown = json_is_number(value) ? number : go_names[json_typeof(value)].shown;
    add_error(reader, "'%s' expected type '%s', got unconvertible type '%s', value: '%.60s': line %d: write %s",
              field->name, type, go_names[json_typeof(value)].type,
              json_is_string(value) ? json_string_value(value) : shown, field->line, advice);
    return false;
}

static bool expect_object(struct reader *reader, const struct field *field)
{
    if (!json_is_object(field->value))
        add_error(reader, "'%s' expected a map, got '%s': line %d: write {\"name\": \"value\"}", field->name,
                  go_kind(field->value), field->line);
    return json_is_object(field->value);
}

/* Returns 0, or an error with all that the reader has collected in `why`. */
static int report_errors(struct reader *reader, char *why)
{
    if (reader->is_out_of_memory)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    if (reader->error_count == 0)
        return reader->duration_error[0] == 0 ? 0 : br_why(why, BRUIT_EINVAL, "%s", reader->duration_error);
    qsort(reader->errors, reader->error_count, sizeof reader->errors[0], br_compare_strings);
    int error = br_why(why, BRUIT_EINVAL, "%zu error(s) decoding:\n", reader->error_count);
    for (size_t i = 0; i < reader->error_count; i++)
        error = br_why(why, error, "%s\n* %s", why, reader->errors[i]);
    return error;
}

/* ------------------------------------------------------------------ values */

/* Copies a value with its origin. Returns the copy, or NULL without memory. */
static const char *keep_value(struct reader *reader, const struct field *field, struct bruit_bytes bytes)
{
    struct br_config_value *value = calloc(1, sizeof *value + bytes.size + 1);
    reader->is_out_of_memory |= value == NULL;
    if (value == NULL)
        return NULL;
    *value = (struct br_config_value){reader->files->values, field->option, reader->path, field->line, bytes.size};
    reader->files->values = value;
    return bytes.size == 0 ? value->bytes : memcpy(value->bytes, bytes.data, bytes.size);
}

/* A tag may be null, which means empty, and may contain zero bytes. All other texts are used as C strings. */
static bool is_tags(const struct field *field)
{
    return strcmp(field->option->key, "tags") == 0;
}

/* Returns a copy of the text, as "name=text" if there is a name; NULL after an error. */
static const char *read_text(struct reader *reader, const struct field *field, const char *name)
{
    struct br_blob pair = BR_BLOB_EMPTY;
    const char *text = json_is_null(field->value) ? "" : json_string_value(field->value);
    if (text == NULL) {
        (void)expect_type(reader, field, false, "string", "one value in double quotes");
        return NULL;
    }
    if (strlen(text) < json_string_length(field->value) && !is_tags(field))
        add_error(reader, "'%s' has a zero byte: line %d: remove the \\u0000", field->name, field->line);
    br_blob_printf(&pair, "%s%s", name, name[0] == 0 ? "" : "=");
    br_blob_add(&pair, br_bytes(text, json_string_length(field->value)));
    reader->is_out_of_memory |= pair.failed;
    text = keep_value(reader, field, br_blob_bytes(&pair));
    br_blob_release(&pair);
    return text;
}

static void read_item(struct reader *reader, const struct field *item, const char *name, struct br_values *out)
{
    const char *text = read_text(reader, item, name);
    if (text != NULL && !br_values_add(out, text))
        reader->is_out_of_memory = true;
}

static void read_list(struct reader *reader, const struct field *list, struct br_values *out)
{
    if (!json_is_array(list->value))
        add_error(reader, "'%s': source data must be an array or slice, got %s: line %d: write [\"one\", \"two\"]",
                  list->name, go_kind(list->value), list->line);
    for (size_t i = 0; i < json_array_size(list->value); i++) {
        struct field item = {.value = json_array_get(list->value, i), .option = list->option};
        item.line = br_json_file_line(&reader->file, list->value, NULL, i);
        (void)snprintf(item.name, sizeof item.name, "%.80s[%zu]", list->name, i);
        if (!json_is_null(item.value))
            read_item(reader, &item, "", out);
    }
}

/* An object becomes a list of name=value, as on the command line. So a name cannot contain '='. */
static void read_map(struct reader *reader, const struct field *map, struct br_values *out)
{
    const char *name;
    struct field item = {.option = map->option};
    json_object_foreach(map->value, name, item.value) {
        (void)snprintf(item.name, sizeof item.name, "%.40s[%.60s]", map->name, name);
        item.line = br_json_file_line(&reader->file, map->value, name, 0);
        if (json_is_null(item.value) && !is_tags(map))
            continue;
        if (name[0] != 0 && strchr(name, '=') == NULL)
            read_item(reader, &item, name, out);
        else if (!json_is_null(item.value))
            add_error(reader, "'%s' is no name of a tag: it is empty, or has a '=' in it: line %d", item.name,
                      item.line);
    }
}

static void read_duration(struct reader *reader, const struct field *field, bruit_time *out)
{
    static const char advice[] = "a duration such as \"500ms\", \"30s\", \"5m\" or \"24h\"";
    char *why = reader->duration_error;
    if (!expect_type(reader, field, json_is_string(field->value), "string", advice))
        return;
    const char *text = read_text(reader, field, "");
    if (text == NULL || text[0] == 0 || why[0] != 0)
        return;
    bool is_signed = field->option->flag.kind == BR_FLAG_SIGNED_DURATION;
    if ((is_signed ? br_duration_parse_signed : br_duration_parse)(out, text, why) != 0)
        (void)br_why(why, BRUIT_EINVAL, "%s: line %d: for '%s', write %s", why, field->line, field->name, advice);
}

/* A size may be a plain number of bytes. check.c reads it as text, like one with a unit. */
static const char *read_text_option(struct reader *reader, const struct field *field)
{
    char digits[32];
    if (!json_is_number(field->value) || !br_word_is_one_of(field->option->key, "kv_memory|kv_rate|topic_memory"))
        return read_text(reader, field, "");
    (void)snprintf(digits, sizeof digits, "%.15g", json_number_value(field->value));
    return keep_value(reader, field, br_bytes_string(digits));
}

static void read_definitions(struct reader *reader, const struct field *field)
{
    char why[BR_WHY_MAX];
    struct br_schema_reader schema = {.file = &reader->file, .path = reader->path, .line = field->line, .why = why};
    br_definitions_add(&reader->files->definitions, &schema, field->option->key, field->value);
    if (schema.error != 0)
        add_error(reader, "'%s': %s", field->name, why);
}

static void read_option(struct reader *reader, const struct field *field)
{
    const struct br_option *option = field->option;
    void *member = (char *)reader->target + option->flag.offset;
    double number = json_number_value(field->value);
    bool is_int = json_is_number(field->value) && number >= -0x1p63 && number < 0x1p63;
    switch (option->flag.kind) {
    case BR_FLAG_TEXT: *(const char **)member = read_text_option(reader, field); break;
    case BR_FLAG_SIGNED_DURATION:
    case BR_FLAG_DURATION: read_duration(reader, field, member); break;
    case BR_FLAG_SWITCH:
        if (expect_type(reader, field, json_is_boolean(field->value), "bool", "true or false, without quotes"))
            *(bool *)member = json_is_true(field->value);
        (void)keep_value(reader, field, br_bytes(member, sizeof(bool)));
        break;
    case BR_FLAG_INT:
        if (expect_type(reader, field, is_int, "int", "a whole number, without quotes"))
            *(int64_t *)member = (int64_t)number;
        (void)keep_value(reader, field, br_bytes(member, sizeof(int64_t)));
        break;
    default:
        BR_ASSERT(option->flag.kind == BR_FLAG_LIST);
        if (!option->is_map)
            read_list(reader, field, member);
        else if (expect_object(reader, field))
            read_map(reader, field, member);
    }
}

/* ------------------------------------------------------------------ keys */

/* Returns the spelling of `key` in the object: the exact one, or else the first that differs only in case. */
static const char *spelling_of(json_t *object, const char *key)
{
    const char *name;
    json_t *value;
    if (json_object_get(object, key) != NULL)
        return key;
    json_object_foreach(object, name, value) {
        if (strcasecmp(name, key) == 0)
            return name;
    }
    return key;
}

/* Finds the first option whose key is `path` followed by `end`: 0 for the key itself, '.' for a key in that group. */
static const struct br_option *find_option(const struct reader *reader, const char *path, char end)
{
    for (size_t i = 0, size = strlen(path); i < reader->count; i++) {
        const char *key = reader->options[i].key;
        if (key != NULL && strncasecmp(key, path, size) == 0 && key[size] == end)
            return &reader->options[i];
    }
    return NULL;
}

/* Finds the option that an unknown key was meant for. Users often write the name of the flag, which may differ. */
static const struct br_option *guess_option(const struct reader *reader, const char *group, const char *name)
{
    const struct br_option *nearest = NULL;
    char as_key[64] = "", as_flag[64] = "";
    (void)snprintf(as_key, sizeof as_key, "%.20s%s%.40s", group, group[0] == 0 ? "" : ".", name + strspn(name, "-"));
    for (size_t i = 0; as_key[i] != 0; i++) {
        as_key[i] = (char)(as_key[i] == '-' ? '_' : tolower((unsigned char)as_key[i]));
        as_flag[i] = (char)(as_key[i] == '_' || as_key[i] == '.' ? '-' : as_key[i]);
    }
    /* Consul's names, to which other keys of ours are nearer in spelling. */
    static const char *const consuls[][2] = {
        {"bind_addr", "bind"}, {"advertise_addr", "advertise"}, {"client_addr", "http_addr"}};
    for (size_t i = 0; i < sizeof consuls / sizeof consuls[0]; i++)
        if (strcmp(as_key, consuls[i][0]) == 0)
            return find_option(reader, consuls[i][1], 0);
    unsigned best = br_word_reach(name);
    for (const struct br_option *option = reader->options; option < reader->options + reader->count; option++) {
        if (option->key != NULL && br_word_is_nearer(as_key, option->key, &best))
            nearest = option;
        if (option->flag.name != NULL && br_word_is_nearer(as_flag, option->flag.name, &best))
            nearest = option;
    }
    return nearest;
}

static void advise_on_key(struct br_blob *out, const struct br_option *meant, const char *name)
{
    const char *dot = meant == NULL || meant->key == NULL ? NULL : strchr(meant->key, '.');
    if (meant == NULL)
        br_blob_printf(out, BR_SPELLED("'%.100s' is not among the keys in \"bruit agent -help\"."), name);
    else if (meant->key == NULL)
        br_blob_printf(out, "-%s exists only as a flag.", meant->flag.name);
    else if (strcasecmp(name, dot == NULL ? meant->key : dot + 1) == 0)
        br_blob_printf(out, "'%s' is there twice, in upper and lower case.", meant->key);
    else if (dot != NULL)
        br_blob_printf(out, "did you mean \"%.*s\": {\"%s\": ...}?", (int)(dot - meant->key), meant->key, dot + 1);
    else
        br_blob_printf(out, "did you mean '%s'?", meant->key);
}

static void report_unknown(struct reader *reader, const json_t *object, struct br_values *names, const char *group)
{
    struct br_blob list = BR_BLOB_EMPTY, advice = BR_BLOB_EMPTY;
    BR_ASSERT(names->count > 0);
    qsort(names->items, names->count, sizeof names->items[0], br_compare_strings);
    for (size_t i = 0; i < names->count && i < ERRORS_MAX; i++) {
        const char *name = names->items[i];
        br_blob_printf(&list, "%s%.100s", i == 0 ? "" : ", ", name);
        br_blob_printf(&advice, " line %d: ", br_json_file_line(&reader->file, object, name, 0));
        advise_on_key(&advice, guess_option(reader, group, name), name);
        char key[BR_CONSUL_NAME_MAX];
        (void)snprintf(key, sizeof key, "%s%s%s", group, group[0] == 0 ? "" : ".", name);
        reader->has_consul_key |= br_consul_has_key(key) && find_option(reader, key, 0) == NULL;
    }
    add_error(reader, "'%s' has invalid keys: %s:%s", group, br_blob_string(&list), br_blob_string(&advice));
    br_blob_release(&list);
    br_blob_release(&advice);
}

/* Reads the whole file (`group` is ""), or a group of keys such as "mdns". */
static void read_object(struct reader *reader, json_t *object, const char *group)
{
    struct br_values unknown = {.items = NULL};
    struct field field;
    const char *name;
    size_t prefix = (size_t)snprintf(field.name, sizeof field.name, "%.20s%s", group, group[0] == 0 ? "" : ".");
    BR_ASSERT(json_is_object(object));
    json_object_foreach(object, name, field.value) {
        (void)snprintf(field.name + prefix, sizeof field.name - prefix, "%.100s", name);
        const struct br_option *option = strchr(name, '.') == NULL ? find_option(reader, field.name, 0) : NULL;
        field.option = option;
        field.line = br_json_file_line(&reader->file, object, name, 0);
        if (option != NULL && strcmp(name, spelling_of(object, option->key + prefix)) == 0) {
            if (!json_is_null(field.value))
                (br_definitions_have_key(option->key) ? read_definitions : read_option)(reader, &field);
        } else if (find_option(reader, field.name, '.') != NULL) {
            if (!json_is_null(field.value) && expect_object(reader, &field))
                read_object(reader, field.value, field.name);
        } else if (!br_values_add(&unknown, name)) {
            reader->is_out_of_memory = true;
        }
    }
    if (unknown.count > 0)
        report_unknown(reader, object, &unknown, group);
    free(unknown.items);
}

static int read_root(struct reader *reader, json_t *root, char *why)
{
    if (root == NULL)
        return br_why(why, BRUIT_EINVAL, "EOF: the file is empty; write {} for no settings");
    if (json_is_null(root))
        return 0;
    if (!json_is_object(root))
        return br_why(why, BRUIT_EINVAL, "'' expected a map, got '%s': write {\"key\": \"value\"}", go_kind(root));
    read_object(reader, root, "");
    int error = report_errors(reader, why);
    for (size_t i = 0; i < reader->error_count; i++)
        free(reader->errors[i]);
    return error;
}

static void warn_about_line(const struct reader *reader, int line, const char *problem)
{
    if (line != 0)
        BR_CONFIG_WARN(*reader->files, "Warning: line %d of '%.300s' %s", line, reader->path, problem);
}

void br_config_note_input(struct br_config_files *files, const char *path)
{
    if (files->inputs == NULL)
        files->inputs = json_object();
    /* Without memory, a change of this file waits for the next reload. */
    (void)json_object_set_new_nocheck(files->inputs, path, json_boolean(access(path, F_OK) == 0));
}

int br_config_read(const struct br_option *options, size_t count, void *target, struct br_config_files *files,
                   const char *path, char why[BR_WHY_MAX])
{
    struct reader reader = {.options = options, .count = count, .target = target, .files = files};
    reader.path = keep_value(&reader, &(struct field){.option = NULL}, br_bytes_string(path));
    if (reader.path == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    int error = br_json_file_read(&reader.file, path, why);
    const char *step = error != 0 ? "reading" : "decoding";
    if (error == 0)
        error = (br_has_suffix(path, ".hcl") ? br_hcl_file_parse : br_json_file_parse)(&reader.file, why);
    if (error == 0)
        error = read_root(&reader, reader.file.root, why);
    warn_about_line(&reader, reader.file.replaced_line, "has an invalid character: save the file as UTF-8");
    warn_about_line(&reader, reader.file.repeated_line, "repeats a key: only the last value counts");
    warn_about_line(&reader, reader.file.trailing_line, "has text after the closing bracket, which is ignored");
    br_ignored_note_rest(files, path, &reader.file);
    br_json_file_release(&reader.file);
    if (error != 0 && reader.has_consul_key) /* the advice must survive the cut of a long list */
        return br_why(why, error, "Error %s '%.300s': %.600s\nThe file has keys of Consul: " BR_CONSUL_POINTER ".",
                      step, path, why);
    return error == 0 ? 0 : br_why(why, error, "Error %s '%.300s': %s", step, path, why);
}

const struct br_config_value *br_config_origin(const struct br_config_files *files, const void *target,
                                               const void *what)
{
    for (const struct br_config_value *value = files->values; value != NULL; value = value->next) {
        const struct br_option *option = value->option;
        bool is_number =
            option != NULL && option->flag.kind == BR_FLAG_INT && what == (const char *)target + option->flag.offset;
        if (is_number ? memcmp(what, value->bytes, value->size) == 0 : what == value->bytes)
            return value;
    }
    return NULL;
}

void br_config_release(struct br_config_files *files)
{
    json_decref(files->definitions);
    json_decref(files->inputs);
    json_decref(files->ignored);
    files->definitions = files->inputs = files->ignored = NULL;
    for (struct br_config_value *value; (value = files->values) != NULL; free(value)) {
        files->values = value->next;
        explicit_bzero(value->bytes, value->size);
    }
}

void br_tell(void (*receiver)(void *context, const char *sentence), void *context, const char *format, ...)
{
    char sentence[BR_WHY_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof sentence, BR_SPELLED(format), arguments);
    va_end(arguments);
    receiver(context, sentence);
}

void br_ignore_warning(void *context, const char *sentence)
{
    (void)context;
    (void)sentence;
}
