/* Gives definitions their defaults and checks that their keys fit together; see set.h. */
#include "agent/definition/set.h"

#include "base/check.h"

#include <strings.h>

/* Room for the longest ID of a service with a prefix such as "_service_maintenance:". */
#define CHECK_ID_MAX 512

/* Below PATH_MAX on every system. */
#define PID_FILE_MAX 1000

/* Above what an agent may have, so that the refusal of a huge list is quick. */
#define LIST_MAX 8192

const struct br_check_kind *br_check_definition_kind(const json_t *check)
{
    for (const struct br_check_kind *kind = br_check_kinds; kind->type != NULL; kind++)
        if (br_schema_has(check, kind->key))
            return kind;
    return NULL;
}

const char *br_check_definition_type(const json_t *check)
{
    const struct br_check_kind *kind = br_check_definition_kind(check);
    return kind == NULL ? "maintenance" : kind->type;
}

enum bruit_health br_check_definition_health(const json_t *check)
{
    const char *status = br_schema_text(check, "status");
    return strcmp(status, "passing") == 0   ? BRUIT_HEALTH_PASSING
           : strcmp(status, "warning") == 0 ? BRUIT_HEALTH_WARNING
                                            : BRUIT_HEALTH_CRITICAL;
}

static const char *find_process_mistake(const json_t *check)
{
    const char *path = br_schema_text(check, "pid_file");
    if (br_schema_has(check, "pid") + br_schema_has(check, "pid_file") + br_schema_has(check, "wrapper") > 1)
        return "give only one of pid and pid_file";
    if (path[0] != 0 && (path[0] != '/' || path[strlen(path) - 1] == '/' || strlen(path) > PID_FILE_MAX))
        return "pid_file is the absolute path of a file, such as /run/web.pid";
    if (strstr(path, "\xef\xbf\xbd") != NULL) /* U+FFFD: JSON has replaced a byte, so the file would never be found */
        return "the path of the PID file is not UTF-8: rename it, or name a symbolic link to it";
    return NULL;
}

static const char *advise_kinds(char why[BR_WHY_MAX], const char *advice)
{
    char keys[BR_CHECK_LIST_MAX];
    (void)br_why(why, BRUIT_EINVAL, "%s %s", advice, br_check_list_keys(keys));
    return why;
}

/* Returns NULL for a valid check, or else a sentence, which may be in `why`. */
static const char *find_check_mistake(const json_t *check, char why[BR_WHY_MAX])
{
    const struct br_check_kind *kind = br_check_definition_kind(check);
    const char *id = br_schema_text(check, "id");
    if (br_schema_has(check, "interval") && br_schema_has(check, "ttl"))
        return "Interval and TTL cannot both be specified";
    if (kind == NULL)
        return advise_kinds(why, "TTL must be > 0 for TTL checks: give one of");
    for (const struct br_check_kind *other = kind; other->type != NULL; other++)
        if (br_schema_has(check, other->key) && strcmp(other->type, kind->type) != 0)
            return advise_kinds(why, "give only one of");
    if (kind->has_runner && !br_schema_has(check, "interval")) /* the list is in Consul's words */
        return "Interval must be > 0 for Script, HTTP, TCP or gRPC checks: add an interval such as \"10s\"";
    if (br_schema_number(check, "failures_before_warning") > br_schema_number(check, "failures_before_critical"))
        return "failures_before_warning must not exceed failures_before_critical";
    if (br_word_is_one_of(id, "serfHealth|_node_maintenance") || strncmp(id, "_service_maintenance:", 21) == 0)
        return "the agent uses this ID itself: choose another";
    return strlen(id) > CHECK_ID_MAX ? "an ID has at most 512 bytes" : find_process_mistake(check);
}

/* Takes over `value`. */
static void set_default(struct br_schema_reader *reader, json_t *object, const char *key, json_t *value)
{
    if (br_schema_has(object, key))
        json_decref(value);
    else
        br_schema_set(reader, object, key, value);
}

/* Refuses or reports a taken ID. In Consul the last definition wins, and two instances silently become one. */
static void keep_definition(json_t *set, struct br_schema_reader *reader, const char *group, json_t *definition)
{
    const char *id = br_schema_text(definition, "id");
    const json_t *other = json_object_get(json_object_get(set, group), id);
    bool is_taken = other != NULL && !json_equal(other, definition);
    if (is_taken && reader->may_replace)
        reader->replaced_line = reader->line;
    else if (is_taken)
        br_schema_fail(reader, "another %.*s has the ID \"%.100s\": give each service and check its own \"id\"",
                       (int)strlen(group) - 1, group, id);
    if (reader->error == 0)
        br_schema_set(reader, json_object_get(set, group), id, json_incref(definition));
}

static void keep_check(json_t *set, struct br_schema_reader *reader, json_t *check)
{
    char place[400], why[BR_WHY_MAX];
    const char *mistake = find_check_mistake(check, why);
    if (mistake != NULL)
        br_schema_fail(reader, "Invalid check: %s", mistake);
    keep_definition(set, reader, "checks", check);
    if (reader->path == NULL)
        return;
    (void)snprintf(place, sizeof place, "line %d of '%.300s'", reader->line, reader->path);
    br_schema_set(reader, json_object_get(set, "places"), br_schema_text(check, "id"), json_string_nocheck(place));
    if (br_schema_has(check, "pid"))
        br_schema_set(reader, json_object_get(set, "sources"), br_schema_text(check, "id"),
                      json_string_nocheck(reader->path));
}

/* Returns one item of a list, and moves the reader to its line. An object counts as a list of one. */
static json_t *item_at(struct br_schema_reader *reader, json_t *value, size_t index, size_t max)
{
    if (reader->error != 0)
        return NULL;
    if (!json_is_array(value))
        return index == 0 ? value : NULL;
    if (json_array_size(value) > max) {
        br_schema_fail(reader, "A list of %zu definitions is too large: the limit is %zu", json_array_size(value), max);
        return NULL;
    }
    reader->line = br_json_file_line(reader->file, value, NULL, index);
    return json_array_get(value, index);
}

/* A check belongs to the service that it stands in. Consul starts with any service_id there, so none is refused. */
static void attach_check(json_t *set, struct br_schema_reader *reader, json_t *check, const char *service_id)
{
    char sentence[BR_WHY_MAX];
    const char *id = br_schema_text(check, "id"), *named = br_schema_text(check, "service_id");
    if (named[0] != 0 && strcmp(named, service_id) != 0) {
        (void)snprintf(sentence, sizeof sentence,
                       "Warning: the check '%.200s' counts for the service '%.200s', in which it stands, and not for "
                       "'%.200s': remove its service_id, or move it out of the service",
                       id, service_id, named);
        br_schema_set(reader, json_object_get(set, "warnings"), id, json_string_nocheck(sentence));
    }
    br_schema_set(reader, check, "service_id", json_string(service_id));
    keep_check(set, reader, check);
}

/* Counts the checks inside a service. Once their `total` is known, it also names them and adds them to the set. */
static size_t walk_service_checks(json_t *set, struct br_schema_reader *reader, json_t *source, const json_t *service,
                                  size_t total)
{
    const char *id = br_schema_text(service, "id");
    size_t count = 0;
    for (const char *const *key = (const char *const[]){"check", "checks", NULL}; *key != NULL; key++) {
        json_t *item;
        const char *typed;
        json_object_foreach(source, typed, item) {
            if (item == json_object_get(service, *key))
                reader->line = br_json_file_line(reader->file, source, typed, 0);
        }
        for (size_t i = 0; (item = item_at(reader, json_object_get(service, *key), i, BRUIT_SERVICE_ITEMS_MAX)) != NULL;
             i++) {
            json_t *check = json_is_null(item) ? NULL : br_schema_read(reader, BR_SCHEMA_CHECK, item);
            count += json_object_size(check) > 0;
            if (json_object_size(check) > 0 && total > 0) {
                set_default(reader, check, "id",
                            total == 1 ? json_sprintf("service:%s", id) : json_sprintf("service:%s:%zu", id, count));
                set_default(reader, check, "name", json_sprintf("Service '%s' check", br_schema_text(service, "name")));
                attach_check(set, reader, check, id);
            }
            json_decref(check);
        }
    }
    return count;
}

json_t *br_process_check_new(const json_t *service)
{
    const char *id = br_schema_text(service, "id");
    return json_pack("{sososs}", "id", json_sprintf("service:%s:process", id), "name",
                     json_sprintf("Service '%s' process", br_schema_text(service, "name")), "service_id", id);
}

/* Turns "pid" or "pid_file" of a service into a check. It does not count for the IDs of the other checks. */
static void add_process_check(json_t *set, struct br_schema_reader *reader, json_t *service)
{
    if (!br_schema_has(service, "pid") && !br_schema_has(service, "pid_file"))
        return;
    json_t *check = br_process_check_new(service);
    for (const char *const *key = (const char *const[]){"pid", "pid_file", NULL}; *key != NULL; key++) {
        if (br_schema_has(service, *key))
            br_schema_set(reader, check, *key, json_incref(json_object_get(service, *key)));
        (void)json_object_del(service, *key);
    }
    keep_check(set, reader, check);
    json_decref(check);
}

static void add_service(json_t *set, struct br_schema_reader *reader, json_t *source)
{
    json_t *service = br_schema_read(reader, BR_SCHEMA_SERVICE, source);
    const json_t *weights = json_object_get(service, "weights");
    const char *name = br_schema_text(service, "name"), *address = br_schema_text(service, "address");
    if (name[0] == 0)
        br_schema_fail(reader, "Missing service name");
    set_default(reader, service, "id", json_string(name));
    if (strlen(name) > BRUIT_SERVICE_ID_MAX || strlen(br_schema_text(service, "id")) > BRUIT_SERVICE_ID_MAX)
        br_schema_fail(reader, "Invalid service: name and ID have at most %d bytes", BRUIT_SERVICE_ID_MAX);
    if (br_word_is_one_of(address, "0.0.0.0|::|[::]") || strlen(address) > 255)
        br_schema_fail(reader, "Invalid service address: nobody can reach %.60s; leave it out to use the node's",
                       address);
    if (br_schema_has(weights, "passing") && br_schema_number(weights, "passing") == 0)
        br_schema_fail(reader, "Invalid Weights: passing must be at least 1");
    int line = reader->line;
    if (reader->error == 0)
        (void)walk_service_checks(set, reader, source, service, walk_service_checks(set, reader, source, service, 0));
    (void)json_object_del(service, "check");
    (void)json_object_del(service, "checks");
    reader->line = line;
    add_process_check(set, reader, service);
    keep_definition(set, reader, "services", service);
    json_decref(service);
}

static void add_check(json_t *set, struct br_schema_reader *reader, json_t *source)
{
    json_t *check = br_schema_read(reader, BR_SCHEMA_CHECK, source);
    if (!br_schema_has(check, "name") && (reader->path == NULL || !br_schema_has(check, "id")))
        br_schema_fail(reader, "Missing check name");
    set_default(reader, check, "id", json_string(br_schema_text(check, "name")));
    set_default(reader, check, "name", json_string(br_schema_text(check, "id")));
    keep_check(set, reader, check);
    json_decref(check);
}

static const char *const file_keys[] = {"service", "services", "check", "checks"};

bool br_definitions_have_key(const char *key)
{
    size_t i = 0;
    while (i < 4 && strcasecmp(key, file_keys[i]) != 0)
        i++;
    return i < 4;
}

const char *br_definitions_nearest_key(const char *key)
{
    return br_word_nearest(key, file_keys, 4);
}

void br_definitions_add(json_t **set, struct br_schema_reader *reader, const char *key, json_t *value)
{
    json_t *item;
    BR_ASSERT(br_definitions_have_key(key));
    if (*set == NULL) /* without memory, adding fails */
        *set = json_pack("{s{}s{}s{}s{}s{}}", "services", "checks", "places", "sources", "warnings");
    for (size_t i = 0; (item = item_at(reader, value, i, LIST_MAX)) != NULL; i++)
        if (!json_is_null(item))
            (strncasecmp(key, "check", 5) == 0 ? add_check : add_service)(*set, reader, item);
}

void br_definitions_add_file(json_t **set, struct br_schema_reader *reader)
{
    const char *key;
    json_t *value;
    json_object_foreach(reader->file->root, key, value) {
        const char *nearest = br_definitions_nearest_key(key);
        reader->line = br_json_file_line(reader->file, reader->file->root, key, 0);
        if (br_definitions_have_key(key))
            br_definitions_add(set, reader, key, value);
        else if (nearest != NULL)
            br_schema_fail(reader, "unknown key \"%.60s\": did you mean \"%s\"?", key, nearest);
        else
            br_schema_fail(reader, "unknown key \"%.60s\": put definitions inside \"service\" or \"check\"", key);
    }
}

void br_definitions_warn(const json_t *set, void (*warn)(void *context, const char *sentence), void *context)
{
    const char *id;
    json_t *sentence;
    json_object_foreach(json_object_get(set, "warnings"), id, sentence) {
        warn(context, json_string_value(sentence));
    }
}

int br_definitions_parse_body(struct br_json_file *file, struct bruit_bytes body, char why[BR_WHY_MAX])
{
    *file = (struct br_json_file){.skips_lines = true};
    if (body.size > BR_DEFINITION_BODY_MAX)
        return br_why(why, BRUIT_EINVAL, "Request body too large: a definition has at most %d bytes",
                      BR_DEFINITION_BODY_MAX);
    br_blob_add(&file->text, body);
    int error = br_json_file_parse(file, why);
    if (error == 0 && !json_is_object(file->root))
        error = br_why(why, BRUIT_EINVAL, file->root == NULL ? "EOF" : "write an object in { and }");
    return error == 0 ? 0 : br_why(why, error, "Request decode failed: %s", why);
}

static int append_json_text(const char *text, size_t size, void *out)
{
    br_blob_add(out, br_bytes(text, size));
    return 0;
}

void br_definitions_print(struct br_blob *out, const json_t *value)
{
    if (json_dump_callback(value, append_json_text, out, JSON_COMPACT | JSON_ENCODE_ANY) != 0)
        out->failed = true;
}
