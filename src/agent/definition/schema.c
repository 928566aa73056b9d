/* The keys of services and checks, and the types of their values; see schema.h. */
#include "agent/definition/schema.h"

#include "agent/definition/check_kinds.h"
#include "base/check.h"
#include "text/spelling.h"

#include <bruit/service.h>

#include <ctype.h>

/* Consul's limits for metadata. */
#define META_PAIRS_MAX 64
#define META_KEY_MAX 128
#define META_VALUE_MAX 512

/* Keeps sums of times far from an overflow. */
#define DURATION_MAX (UINT64_C(3650) * 24 * 3600 * BRUIT_SECOND)

#define WORD_MAX 48

enum value_type {
    TEXT,
    TEXTS,
    NUMBER,
    SIZE,
    PROCESS,
    PID_FILE,
    SWITCH,
    DURATION,
    HEALTH,
    META,
    HEADERS,
    ADDRESSES,
    ADDRESS,
    WEIGHTS,
    LOCALITY,
    CHECKS,
    IGNORED,
    UNSUPPORTED
};

#define TARGET_KEY(id, type, ...) " " #type

/* "a=b" is the key a, which is another name for b. */
static const struct {
    enum br_schema schema;
    enum value_type type;
    const char *keys;
} rows[] = {
    {BR_SCHEMA_SERVICE, TEXT, "id name address socket_path"},
    {BR_SCHEMA_SERVICE, PID_FILE, "pid_file"},
    {BR_SCHEMA_SERVICE, PROCESS, "pid"},
    {BR_SCHEMA_SERVICE, TEXTS, "tags"},
    {BR_SCHEMA_SERVICE, NUMBER, "port"},
    {BR_SCHEMA_SERVICE, SWITCH, "enable_tag_override"},
    {BR_SCHEMA_SERVICE, META, "meta"},
    {BR_SCHEMA_SERVICE, ADDRESSES, "tagged_addresses"},
    {BR_SCHEMA_SERVICE, WEIGHTS, "weights"},
    {BR_SCHEMA_SERVICE, LOCALITY, "locality"},
    {BR_SCHEMA_SERVICE, CHECKS, "check checks"},
    {BR_SCHEMA_SERVICE, IGNORED, "token"},
    {BR_SCHEMA_SERVICE, UNSUPPORTED, "kind proxy connect namespace partition ports"},
    {BR_SCHEMA_CHECK, TEXT, "id check_id=id name notes service_id" BR_CHECK_TARGETS(TARGET_KEY)},
    {BR_SCHEMA_CHECK, TEXT, "method body tls_server_name alias_service alias_node"},
    {BR_SCHEMA_CHECK, PROCESS, "pid"},
    {BR_SCHEMA_CHECK, PID_FILE, "pid_file"},
    {BR_SCHEMA_CHECK, TEXT, "pid_identity wrapper_token"},
    {BR_SCHEMA_CHECK, SWITCH, "wrapper"},
    {BR_SCHEMA_CHECK, TEXTS, "args script_args=args"},
    {BR_SCHEMA_CHECK, NUMBER, "success_before_passing failures_before_warning failures_before_critical"},
    {BR_SCHEMA_CHECK, SIZE, "output_max_size"},
    {BR_SCHEMA_CHECK, SWITCH, "tls_skip_verify disable_redirects grpc_use_tls tcp_use_tls"},
    {BR_SCHEMA_CHECK, DURATION, "interval timeout ttl deregister_critical_service_after"},
    {BR_SCHEMA_CHECK, HEALTH, "status"},
    {BR_SCHEMA_CHECK, HEADERS, "header"},
    {BR_SCHEMA_CHECK, IGNORED, "token shell h2ping_use_tls"},
    {BR_SCHEMA_CHECK, UNSUPPORTED, "script " BR_CHECK_LACKING_KEYS " namespace partition"},
    {BR_SCHEMA_REPORT, HEALTH, "status"},
    {BR_SCHEMA_WEIGHTS, NUMBER, "passing warning"},
    {BR_SCHEMA_ADDRESS, TEXT, "address"},
    {BR_SCHEMA_ADDRESS, NUMBER, "port"},
    {BR_SCHEMA_LOCALITY, TEXT, "region zone"},
};

const char *br_schema_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text == NULL ? "" : text;
}

uint16_t br_schema_number(const json_t *object, const char *key)
{
    return (uint16_t)json_integer_value(json_object_get(object, key));
}

bruit_time br_schema_duration(const json_t *object, const char *key)
{
    char why[BR_WHY_MAX];
    bruit_time duration = 0;
    int error = br_schema_has(object, key) ? br_duration_parse(&duration, br_schema_text(object, key), why) : 0;
    BR_ASSERT(error == 0);
    return duration;
}

bool br_schema_has(const json_t *object, const char *key)
{
    return json_object_get(object, key) != NULL;
}

/* ------------------------------------------------------------------ errors */

void br_schema_fail(struct br_schema_reader *reader, const char *format, ...)
{
    struct br_blob text = BR_BLOB_EMPTY;
    if (reader->error != 0)
        return;
    if (reader->path != NULL)
        br_blob_printf(&text, "line %d: ", reader->line);
    BR_SPELL_FORMAT(&text, format);
    for (size_t i = 0; i < text.size; i++) /* the sentence quotes the input, and must stay one line */
        text.data[i] = iscntrl(text.data[i]) ? ' ' : text.data[i];
    reader->error = br_why(reader->why, BRUIT_EINVAL, "%s", br_blob_string(&text));
    br_blob_release(&text);
}

static void fail_without_memory(struct br_schema_reader *reader)
{
    if (reader->error == 0)
        reader->error = br_why(reader->why, BRUIT_ENOMEM, "out of memory");
}

void br_schema_set(struct br_schema_reader *reader, json_t *object, const char *key, json_t *value)
{
    if (json_object_set_new_nocheck(object, key, value) != 0)
        fail_without_memory(reader);
}

static const char *decode_prefix(const struct br_schema_reader *reader)
{
    return reader->path == NULL ? "Request decode failed: " : "";
}

static bool expect_value(struct br_schema_reader *reader, bool is_right, const char *key, const char *advice)
{
    if (!is_right)
        br_schema_fail(reader, "%sfor '%.60s', write %s", decode_prefix(reader), key, advice);
    return is_right;
}

/* ------------------------------------------------------------------ values */

bool br_schema_is_text(const json_t *value)
{
    return json_is_string(value) && strlen(json_string_value(value)) == json_string_length(value);
}

static bool is_text_list(const json_t *value)
{
    size_t i = 0;
    while (br_schema_is_text(json_array_get(value, i)))
        i++;
    return json_is_array(value) && i == json_array_size(value) && i <= BRUIT_SERVICE_ITEMS_MAX;
}

/* Clients send the fields that they do not use as null or as the zero value of their type. */
static bool is_empty_value(const json_t *value)
{
    return !json_is_true(value) && json_number_value(value) == 0 &&
           json_string_length(value) + json_array_size(value) + json_object_size(value) == 0;
}

/* In a file, a list of one object stands for that object. Tools that convert HCL to JSON write each block so. */
static json_t *unwrap_object(json_t *value)
{
    return json_array_size(value) == 1 && json_is_object(json_array_get(value, 0)) ? json_array_get(value, 0) : value;
}

/* Whether an unsupported key asks for nothing. `sidecar_service {}` asks for a proxy although it is empty. */
static bool is_unused_feature(json_t *value)
{
    const char *key;
    json_t *member;
    json_object_foreach(value, key, member) {
        if (!is_empty_value(member) || (json_is_object(member) && strncasecmp(key, "sidecar", 7) == 0))
            return false;
    }
    return json_is_object(value) || strcmp(json_is_string(value) ? json_string_value(value) : "", "default") == 0;
}

static void fold_key(const char *key, char out[WORD_MAX]);

static const char *explain_unsupported(const char *key, char why[BR_WHY_MAX])
{
    char folded[WORD_MAX], kinds[BR_CHECK_LIST_MAX];
    fold_key(key, folded);
    if (br_word_is_one_of(folded, "kind|proxy|connect"))
        return "bruit has no service mesh";
    if (br_word_is_one_of(folded, "namespace|partition"))
        return "bruit has no namespaces or partitions";
    if (strcmp(folded, "ports") == 0)
        return "a service has one port: register it once for each";
    if (strcmp(folded, "script") == 0)
        return "as for Consul since 1.1, write \"args\": [\"sh\", \"-c\", \"COMMAND\"]";
    (void)br_why(why, BRUIT_EINVAL, "bruit's checks are %s", br_check_list_keys(kinds));
    return why;
}

/* Returns null for a zero duration. A number means nanoseconds, which only programs write. */
static json_t *read_duration_value(struct br_schema_reader *reader, const char *key, json_t *value)
{
    static const char advice[] = "a duration such as \"500ms\", \"10s\" or \"5m\"";
    char text[BR_WHY_MAX];
    bruit_time duration = 0;
    double number = json_number_value(value);
    if (reader->path == NULL && number > 0)
        duration = number < (double)DURATION_MAX ? (bruit_time)number : DURATION_MAX;
    else if (expect_value(reader, br_schema_is_text(value), key, advice) &&
             br_duration_parse(&duration, json_string_value(value), text) != 0)
        br_schema_fail(reader, "%s%s: for '%.60s', write %s", decode_prefix(reader), text, key, advice);
    br_duration_format(duration < DURATION_MAX ? duration : DURATION_MAX, text);
    return duration == 0 ? json_null() : json_string(text);
}

static json_t *read_value(struct br_schema_reader *reader, enum value_type type, const char *key, json_t *value);

/* Reads an object whose keys the user chooses. */
static json_t *read_map_value(struct br_schema_reader *reader, enum value_type type, const char *key, json_t *map)
{
    const char *name;
    json_t *value;
    if (!expect_value(reader, json_is_object(map) && json_object_size(map) <= META_PAIRS_MAX, key,
                      "one object with at most 64 keys"))
        return NULL;
    json_t *out = json_object();
    json_object_foreach(map, name, value) {
        reader->line = br_json_file_line(reader->file, map, name, 0);
        bool fits = name[0] != 0 && strlen(name) <= META_KEY_MAX && json_string_length(value) <= META_VALUE_MAX;
        if (expect_value(reader, fits, key, "keys of 1 to 128 bytes and values of at most 512") && !json_is_null(value))
            br_schema_set(reader, out, name,
                          read_value(reader, type, name, reader->path != NULL ? unwrap_object(value) : value));
    }
    return out;
}

static json_t *read_value(struct br_schema_reader *reader, enum value_type type, const char *key, json_t *value)
{
    double number = json_is_number(value) ? json_number_value(value) : -1;
    switch (type) {
    case HEALTH:
        if (br_schema_is_text(value) && !br_word_is_one_of(json_string_value(value), "passing|warning|critical"))
            br_schema_fail(reader, "Invalid check status: '%.60s': write passing, warning or critical",
                           json_string_value(value));
        return read_value(reader, TEXT, key, value);
    case PID_FILE: /* an unset variable of a template must not register a service without its tie */
        (void)expect_value(reader, json_string_length(value) > 0, key, "a path such as \"/run/web.pid\"");
        return read_value(reader, TEXT, key, value);
    case TEXT:
        (void)expect_value(reader, br_schema_is_text(value), key, "one text in double quotes, without zero bytes");
        break;
    case TEXTS:
        (void)expect_value(reader, is_text_list(value), key, "a list of at most 255 texts: [\"one\", \"two\"]");
        break;
    case SWITCH: (void)expect_value(reader, json_is_boolean(value), key, "true or false, without quotes"); break;
    case NUMBER:
        return expect_value(reader, number >= 0 && number <= UINT16_MAX && number == (int)number, key,
                            "a whole number from 0 to 65535, without quotes")
                   ? json_integer((int)number)
                   : NULL;
    case SIZE:
        return expect_value(reader, number >= 0 && number <= INT32_MAX && number == (int)number, key,
                            "a number of bytes, without quotes")
                   ? json_integer((int)number)
                   : NULL;
    case PROCESS:
        return expect_value(reader, number >= 1 && number <= INT32_MAX && number == (int)number, key,
                            "the number of a process, without quotes")
                   ? json_integer((int)number)
                   : NULL;
    case DURATION: return read_duration_value(reader, key, value);
    case META: return read_map_value(reader, TEXT, key, value);
    case HEADERS: return read_map_value(reader, TEXTS, key, value);
    case ADDRESSES: return read_map_value(reader, ADDRESS, key, value);
    case ADDRESS: return br_schema_read(reader, BR_SCHEMA_ADDRESS, value);
    case WEIGHTS: return br_schema_read(reader, BR_SCHEMA_WEIGHTS, value);
    case LOCALITY: return br_schema_read(reader, BR_SCHEMA_LOCALITY, value);
    case CHECKS:
        (void)expect_value(reader, json_is_object(value) || json_is_array(value), key, "an object, or a list of them");
        break;
    case UNSUPPORTED:
        if (!is_unused_feature(value))
            br_schema_fail(reader, "'%.60s' is not supported: %s", key,
                           explain_unsupported(key, (char[BR_WHY_MAX]){0}));
        return json_null();
    case IGNORED: return json_null();
    }
    return json_incref(value);
}

/* ------------------------------------------------------------------ keys */

static void fold_key(const char *key, char out[WORD_MAX])
{
    size_t size = 0;
    for (; *key != 0 && size < WORD_MAX - 1; key++)
        if (*key != '_')
            out[size++] = (char)tolower((unsigned char)*key);
    out[size] = 0;
}

/* Finds the canonical key and the type of `typed`. Without a match it returns false, and `key` is the nearest or "". */
static bool find_key(enum br_schema schema, const char *typed, char key[WORD_MAX], enum value_type *type)
{
    char wanted[WORD_MAX], word[WORD_MAX], folded[WORD_MAX];
    fold_key(typed, wanted);
    unsigned best = br_word_reach(wanted);
    key[0] = 0;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        for (const char *at = rows[i].keys; rows[i].schema == schema && *at != 0; at += strspn(at, " ")) {
            size_t size = strcspn(at, " ");
            BR_ASSERT(size < WORD_MAX);
            (void)snprintf(word, sizeof word, "%.*s", (int)size, at);
            at += size;
            char *target = word;
            fold_key(strsep(&target, "="), folded);
            bool is_match = strcmp(wanted, folded) == 0;
            if (is_match || br_word_is_nearer(wanted, folded, &best))
                (void)snprintf(key, WORD_MAX, "%s", target != NULL ? target : word);
            *type = rows[i].type;
            if (is_match)
                return true;
        }
    }
    return false;
}

static void read_member(struct br_schema_reader *reader, enum br_schema schema, const char *typed, json_t *value,
                        json_t *out)
{
    char key[WORD_MAX];
    enum value_type type = IGNORED;
    if (!find_key(schema, typed, key, &type)) {
        if (!json_is_null(value)) /* a newer client may know more fields */
            br_schema_fail(reader, "%s \"%.60s\"%s%s%s",
                           reader->path == NULL ? "Request decode failed: json: unknown field" : "unknown key", typed,
                           key[0] == 0 ? "" : ": did you mean \"", key, key[0] == 0 ? "" : "\"?");
        return;
    }
    if (reader->path != NULL && type != CHECKS)
        value = unwrap_object(value);
    if (type == NUMBER || type == PROCESS || type == PID_FILE ? json_is_null(value) : is_empty_value(value))
        return;
    if (br_schema_has(out, key) && reader->path != NULL)
        br_schema_fail(reader, "'%s' is there twice, in two spellings", key);
    json_t *result = read_value(reader, type, typed, value);
    if (result != NULL && type != NUMBER && is_empty_value(result))
        json_decref(result);
    else
        br_schema_set(reader, out, key, result);
}

json_t *br_schema_read(struct br_schema_reader *reader, enum br_schema schema, json_t *object)
{
    static const char *const names[] = {"service", "check", "update", "weights", "tagged_addresses", "locality"};
    const char *typed;
    json_t *value;
    int line = reader->line;
    if (!expect_value(reader, json_is_object(object), names[schema], "an object in { and }"))
        return NULL;
    json_t *out = json_object();
    if (out == NULL)
        fail_without_memory(reader);
    json_object_foreach(object, typed, value) {
        reader->line = br_json_file_line(reader->file, object, typed, 0);
        if (reader->error == 0)
            read_member(reader, schema, typed, value, out);
    }
    reader->line = line;
    if (reader->error == 0)
        return out;
    json_decref(out);
    return NULL;
}
