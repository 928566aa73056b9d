/* Configuration files; see file.h. */
#include "agent/config/file.h"

#include "agent/config/why.h"
#include "base/check.h"
#include "text/blob.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* Maximum number of errors reported for one file. */
#define ERRORS_MAX 32

/* How long a pipe, such as a shell's <(command), may be silent. A reload must not wait for ever. */
#define PIPE_TIMEOUT_MS 1000

struct reader {
    const struct br_option *options;
    size_t count;
    void *target;
    struct br_values *owned;
    char *errors[ERRORS_MAX];
    size_t error_count;
    char advice[128];
    char duration_error[BR_WHY_MAX]; /* Serf reports only the first, and only if there is no other error */
    bool is_out_of_memory;
};

/* A value in the file, with the name that error messages give it: "protocol", "tags[role]". */
struct field {
    json_t *value;
    char name[128];
};

/* Go's messages are those of the C library without the capital letter. */
int br_file_error(const char *verb, const char *path, char why[BR_WHY_MAX])
{
    const char *text = strerror(errno);
    return br_why(why, errno == ENOENT ? BRUIT_ENOENT : BRUIT_EIO, "%s %.300s: %c%s", verb, path,
                  text[0] | 0x20, text + 1);
}

int br_file_read(const char *path, struct br_blob *out, char why[BR_WHY_MAX])
{
    struct pollfd file = {.fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), .events = POLLIN};
    int error = 0;
    BR_ASSERT(out->size == 0);
    if (file.fd < 0)
        return br_file_error("open", path, why);
    for (ssize_t size = 1; size != 0 && error == 0;) {
        uint8_t *place = br_blob_reserve(out, 4096);
        size = place == NULL ? -1 : read(file.fd, place, 4096);
        if (size >= 0)
            out->size += (size_t)size;
        else if (errno != EAGAIN || poll(&file, 1, PIPE_TIMEOUT_MS) != 1)
            error = br_file_error("read", path, why);
        if (out->size > BR_CONFIG_FILE_MAX)
            error = br_why(why, BRUIT_ETOOBIG, "read %.300s: it has more than %zu bytes", path,
                           BR_CONFIG_FILE_MAX);
    }
    (void)close(file.fd);
    return error;
}

/* ------------------------------------------------------------------ errors */

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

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
static bool expect_type(struct reader *reader, const struct field *field, bool is_right, const char *type)
{
    const json_t *value = field->value;
    char number[32];
    if (is_right)
        return true;
    BR_ASSERT(!json_is_null(value));
    (void)snprintf(number, sizeof number, "%.15g", json_number_value(value));
    const char *shown = json_is_number(value) ? number : go_names[json_typeof(value)].shown;
    add_error(reader, "'%s' expected type '%s', got unconvertible type '%s', value: '%.60s'", field->name,
              type, go_names[json_typeof(value)].type,
              json_is_string(value) ? json_string_value(value) : shown);
    return false;
}

static bool expect_object(struct reader *reader, const struct field *field)
{
    if (!json_is_object(field->value))
        add_error(reader, "'%s' expected a map, got '%s'", field->name, go_kind(field->value));
    return json_is_object(field->value);
}

/* Returns 0, or an error with all that the reader has collected in `why`. */
static int report_errors(struct reader *reader, char *why)
{
    if (reader->is_out_of_memory)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    if (reader->error_count == 0)
        return reader->duration_error[0] == 0 ? 0 : br_why(why, BRUIT_EINVAL, "%s", reader->duration_error);
    qsort(reader->errors, reader->error_count, sizeof reader->errors[0], compare_texts);
    int error = br_why(why, BRUIT_EINVAL, "%zu error(s) decoding:\n", reader->error_count);
    for (size_t i = 0; i < reader->error_count; i++)
        error = br_why(why, error, "%s\n* %s", why, reader->errors[i]);
    return br_why(why, error, "%s%s", why, reader->advice);
}

/* ------------------------------------------------------------------ values */

/* Returns a copy of the text, as "name=text" if there is a name; NULL after an error. */
static const char *read_text(struct reader *reader, const struct field *field, const char *name)
{
    char *copy;
    if (!expect_type(reader, field, json_is_string(field->value), "string"))
        return NULL;
    if (asprintf(&copy, "%s%s%s", name, name[0] == 0 ? "" : "=", json_string_value(field->value)) >= 0) {
        if (br_values_add(reader->owned, copy))
            return copy;
        free(copy);
    }
    reader->is_out_of_memory = true;
    return NULL;
}

static void read_item(struct reader *reader, const struct field *item, const char *name,
                      struct br_values *out)
{
    const char *text = json_is_null(item->value) ? NULL : read_text(reader, item, name);
    if (text != NULL && !br_values_add(out, text))
        reader->is_out_of_memory = true;
}

static void read_list(struct reader *reader, const struct field *list, struct br_values *out)
{
    if (!json_is_array(list->value))
        add_error(reader, "'%s': source data must be an array or slice, got %s", list->name,
                  go_kind(list->value));
    for (size_t i = 0; i < json_array_size(list->value); i++) {
        struct field item = {.value = json_array_get(list->value, i)};
        (void)snprintf(item.name, sizeof item.name, "%.80s[%zu]", list->name, i);
        read_item(reader, &item, "", out);
    }
}

/* An object becomes a list of name=value, as on the command line. So a name cannot contain '='. */
static void read_map(struct reader *reader, const struct field *map, struct br_values *out)
{
    const char *name;
    struct field item;
    json_object_foreach(map->value, name, item.value)
    {
        (void)snprintf(item.name, sizeof item.name, "%.40s[%.60s]", map->name, name);
        if (name[0] != 0 && strchr(name, '=') == NULL)
            read_item(reader, &item, name, out);
        else if (!json_is_null(item.value))
            add_error(reader, "'%s' is no name of a tag: it is empty, or has a '=' in it", item.name);
    }
}

static void read_duration(struct reader *reader, const struct field *field, bruit_time *out)
{
    const char *text = read_text(reader, field, "");
    if (text != NULL && text[0] != 0 && reader->duration_error[0] == 0)
        (void)br_duration_parse(out, text, reader->duration_error);
}

static void read_option(struct reader *reader, const struct br_option *option, const struct field *field)
{
    void *member = (char *)reader->target + option->flag.offset;
    double number = json_number_value(field->value);
    bool is_int = json_is_number(field->value) && number > INT32_MIN - 1.0 && number < INT32_MAX + 1.0;
    switch (option->flag.kind) {
    case BR_FLAG_TEXT: *(const char **)member = read_text(reader, field, ""); break;
    case BR_FLAG_DURATION: read_duration(reader, field, member); break;
    case BR_FLAG_SWITCH:
        if (expect_type(reader, field, json_is_boolean(field->value), "bool"))
            *(bool *)member = json_is_true(field->value);
        break;
    case BR_FLAG_INT:
        if (expect_type(reader, field, is_int, "int"))
            *(int64_t *)member = (int64_t)number;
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
    json_object_foreach(object, name, value)
    {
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

static void report_unknown(struct reader *reader, struct br_values *names, const char *group)
{
    struct br_blob text = BR_BLOB_EMPTY;
    char path[128];
    BR_ASSERT(names->count > 0);
    qsort(names->items, names->count, sizeof names->items[0], compare_texts);
    for (size_t i = 0; i < names->count; i++)
        br_blob_printf(&text, "%s%.100s", i == 0 ? "" : ", ", names->items[i]);
    add_error(reader, "'%s' has invalid keys: %s", group, br_blob_string(&text));
    br_blob_release(&text);
    (void)snprintf(path, sizeof path, "%.20s%s%.100s", group, group[0] == 0 ? "" : ".", names->items[0]);
    (void)snprintf(reader->advice, sizeof reader->advice,
                   ": most keys are called like the flags of \"bruit agent -help\", with _ for -");
    unsigned best = br_word_reach(path);
    for (size_t i = 0; i < reader->count; i++)
        if (reader->options[i].key != NULL && br_word_is_nearer(path, reader->options[i].key, &best))
            (void)snprintf(reader->advice, sizeof reader->advice, ": did you mean '%s'?",
                           reader->options[i].key);
}

/* Reads the whole file (`group` is ""), or a group of keys such as "mdns". */
static void read_object(struct reader *reader, json_t *object, const char *group)
{
    struct br_values unknown = {.items = NULL};
    struct field field;
    const char *name;
    size_t prefix =
        (size_t)snprintf(field.name, sizeof field.name, "%.20s%s", group, group[0] == 0 ? "" : ".");
    BR_ASSERT(json_is_object(object));
    json_object_foreach(object, name, field.value)
    {
        (void)snprintf(field.name + prefix, sizeof field.name - prefix, "%.100s", name);
        const struct br_option *option =
            strchr(name, '.') == NULL ? find_option(reader, field.name, 0) : NULL;
        if (option != NULL && strcmp(name, spelling_of(object, option->key + prefix)) == 0) {
            if (!json_is_null(field.value))
                read_option(reader, option, &field);
        } else if (find_option(reader, field.name, '.') != NULL) {
            if (!json_is_null(field.value) && expect_object(reader, &field))
                read_object(reader, field.value, name);
        } else if (!br_values_add(&unknown, name)) {
            reader->is_out_of_memory = true;
        }
    }
    if (unknown.count > 0)
        report_unknown(reader, &unknown, group);
    free(unknown.items);
}

static int read_root(struct reader *reader, json_t *root, char *why)
{
    if (json_is_null(root))
        return 0;
    if (!json_is_object(root))
        return br_why(why, BRUIT_EINVAL, "'' expected a map, got '%s'", go_kind(root));
    read_object(reader, root, "");
    int error = report_errors(reader, why);
    for (size_t i = 0; i < reader->error_count; i++)
        free(reader->errors[i]);
    return error;
}

static int decode_text(struct reader *reader, struct br_blob *text, char *why)
{
    json_error_t problem;
    if (strspn(br_blob_string(text), " \t\r\n") == text->size)
        return br_why(why, BRUIT_EINVAL, "EOF");
    json_t *root =
        json_loadb((char *)text->data, text->size, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, &problem);
    if (root == NULL)
        return br_why(why, BRUIT_EINVAL, "%s%s (line %d, column %d)",
                      json_error_code(&problem) == json_error_premature_end_of_input ? "unexpected EOF: "
                                                                                     : "",
                      problem.text, problem.line, problem.column);
    int error = read_root(reader, root, why);
    json_decref(root);
    return error;
}

int br_config_read(const struct br_option *options, size_t count, void *target, struct br_values *owned,
                   const char *path, char why[BR_WHY_MAX])
{
    struct reader reader = {.options = options, .count = count, .target = target, .owned = owned};
    struct br_blob text = BR_BLOB_EMPTY;
    int error = br_file_read(path, &text, why);
    const char *step = error != 0 ? "reading" : "decoding";
    if (error == 0)
        error = decode_text(&reader, &text, why);
    br_blob_release(&text);
    return error == 0 ? 0 : br_why(why, error, "Error %s '%.300s': %s", step, path, why);
}
