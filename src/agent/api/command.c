/* RPC commands over HTTP; see command.h. */
#include "agent/api/command.h"

#include "agent/http/input.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

/* The functions that pack a field return NULL, or what its parameter must be. */
static const char *pack_repeated(struct br_blob *body, const struct br_http_request *request,
                                 const struct br_api_field *field)
{
    struct bruit_bytes key, value;
    size_t start = br_rpc_begin(body, field->key);
    for (const char *text = NULL; (text = br_http_next_param(request, field->param, text)) != NULL;) {
        if (field->type == BR_API_LIST) {
            br_pack_string(body, NULL, text);
        } else if (br_pair_split(text, &key, &value)) {
            br_pack_text(body, NULL, key);
            br_pack_text(body, NULL, value);
        } else {
            return "of the form key=value";
        }
    }
    (field->type == BR_API_LIST ? br_rpc_end_array : br_rpc_end_map)(body, start);
    return NULL;
}

static const char *pack_scalar(struct br_blob *body, const struct br_api_field *field, const char *text)
{
    char *end, why[BR_WHY_MAX];
    bruit_time duration;
    int64_t integer;
    switch (field->type) {
    case BR_API_FLAG:
        br_pack_bool(body, field->key, !br_word_is_one_of(text, "false|0"));
        return text[0] == 0 || br_word_is_one_of(text, "true|1|false|0") ? NULL : "true or false";
    case BR_API_COUNT:
        br_pack_uint(body, field->key, strtoull(text, &end, 10));
        return text[0] >= '0' && *end == 0 ? NULL : "a whole number, 0 or more";
    case BR_API_INTEGER:
        if (!br_integer_parse(text, &integer))
            return "a whole number of 64 bits";
        br_pack_int(body, field->key, integer);
        return NULL;
    case BR_API_NUMBER:
        br_pack_float(body, field->key, strtod(text, &end));
        return end != text && *end == 0 ? NULL : "a number";
    case BR_API_DURATION:
        if (br_duration_parse(&duration, text, why) != 0)
            return "a duration such as 5s";
        br_pack_uint(body, field->key, duration);
        return NULL;
    default: br_pack_string(body, field->key, text); return NULL;
    }
}

static const char *pack_field(struct br_blob *body, struct br_http_request *request, const struct br_api_field *field)
{
    BR_ASSERT(field->param == NULL ? request->route->takes_body : br_http_route_takes(request->route, field->param));
    if (field->type == BR_API_LIST || field->type == BR_API_PAIRS)
        return pack_repeated(body, request, field);
    if (field->type == BR_API_BODY) {
        br_rpc_write_bytes(body, field->key, request->body);
        return NULL;
    }
    const char *text =
        field->type == BR_API_NAME ? br_http_name(request, field->param) : br_http_param(request, field->param);
    if (text == NULL)
        text = field->fallback;
    return text == NULL ? "given, at the end of the path or in the query" : pack_scalar(body, field, text);
}

bool br_api_decode(struct br_request *request, const char *name, struct bruit_bytes body)
{
    const struct br_agent *agent = request->agent;
    for (size_t i = 0, groups = 0; i < agent->feature_count && request->command == NULL; i++) {
        request->state = agent->feature_states[i];
        request->group = groups;
        groups += agent->features[i]->commands != NULL;
        for (const struct br_rpc_command *each = agent->features[i]->commands; each != NULL && each->name != NULL;
             each++)
            if (strcmp(each->name, name) == 0)
                request->command = each;
    }
    const struct br_rpc_command *command = request->command;
    BR_ASSERT(command != NULL);
    request->args = request->args_storage;
    return body.size == 0 || command->fields == NULL ||
           br_mp_decode(body, command->fields, command->field_count, request->args) == 0;
}

/* Builds the command's body from the request. Returns false after it has answered with an error. */
static bool pack_body(struct br_blob *body, struct br_http_request *request, const struct br_api_command *command)
{
    for (const struct br_api_field *field = command->fields; field->key != NULL; field++) {
        const char *expected = pack_field(body, request, field);
        if (expected != NULL) {
            br_http_fail(request, 400, "The parameter '%s' must be %s", field->param, expected);
            return false;
        }
    }
    br_rpc_end_map(body, 0);
    if (body->failed)
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
    return request->status == 200;
}

bool br_api_execute(struct br_agent *agent, const char *name, struct bruit_bytes body, struct br_blob *answer,
                    char why[BR_WHY_MAX])
{
    struct br_request request = {.agent = agent, .out = answer};
    bool is_valid = br_api_decode(&request, name, body);
    BR_ASSERT(is_valid);
    const char *error = request.command->execute(&request);
    if (error == NULL && answer->failed)
        error = br_agent_strerror(BRUIT_ENOMEM);
    if (error != NULL)
        (void)snprintf(why, BR_WHY_MAX, "%s", error);
    return error == NULL;
}

void br_api_serve_command(struct br_http_request *request, const struct br_api_command *command)
{
    struct br_blob body = BR_BLOB_EMPTY;
    if (pack_body(&body, request, command))
        br_api_call(request, command, br_blob_bytes(&body));
    br_blob_release(&body);
}

/* A version has 64 bits, which JavaScript's numbers round. */
static void write_version(struct br_json *json, uint64_t version)
{
    br_json_uint(json, "Version", version);
    br_json_printf(json, "VersionText", "\"%" PRIu64 "\"", version);
}

/* NOLINTNEXTLINE(misc-no-recursion): as in br_api_write_json(). */
static void write_json_field(struct br_json *json, struct bruit_bytes field, struct br_reader *r)
{
    char name[32];
    if (br_mp_peek(r) == BR_MP_BINARY) { /* its key may get a suffix */
        BR_ASSERT(field.size < sizeof name);
        (void)snprintf(name, sizeof name, "%.*s", BR_PRINT_BYTES(field));
        br_api_write_json(json, name, r);
    } else if (br_mp_peek(r) == BR_MP_INTEGER && br_bytes_equal(field, br_bytes_text("Version"))) {
        write_version(json, br_mp_read_uint(r, UINT64_MAX));
    } else {
        br_json_key(json, field);
        br_api_write_json(json, NULL, r);
    }
}

void br_api_begin_conversion(struct br_api_conversion *conversion, struct br_json *json, struct bruit_bytes answer)
{
    *conversion = (struct br_api_conversion){.is_in_array = false};
    br_reader_init(&conversion->reader, answer);
    conversion->fields_left = br_mp_read_map(&conversion->reader);
    BR_ASSERT(!conversion->reader.failed);
    br_json_object(json, NULL);
}

bool br_api_convert_next(struct br_api_conversion *conversion, struct br_json *json)
{
    struct br_reader *r = &conversion->reader;
    if (conversion->items_left > 0) {
        conversion->items_left--;
        br_api_write_json(json, NULL, r);
        return false;
    }
    if (conversion->is_in_array)
        br_json_close(json);
    if (conversion->fields_left == 0)
        return true;
    conversion->fields_left--;
    struct bruit_bytes field = br_mp_read_bytes(r);
    conversion->is_in_array = br_mp_peek(r) == BR_MP_ARRAY;
    if (conversion->is_in_array) {
        conversion->items_left = br_mp_read_array(r);
        br_json_key(json, field);
        br_json_array(json, NULL);
    } else {
        write_json_field(json, field, r);
    }
    return false;
}

static void write_json_integer(struct br_json *json, const char *key, struct br_reader *r)
{
    uint8_t first = br_peek_u8(r); /* our answers have the signed forms only for negative numbers */
    if (first >= 0xd0)
        br_json_int(json, key, br_mp_read_int(r, INT64_MIN, INT64_MAX));
    else
        br_json_uint(json, key, br_mp_read_uint(r, UINT64_MAX));
}

/* NOLINTNEXTLINE(misc-no-recursion): the agent's own answers have at most four levels. */
void br_api_write_json(struct br_json *json, const char *key, struct br_reader *r)
{
    double number;
    switch (br_mp_peek(r)) {
    case BR_MP_MAP:
        br_json_object(json, key);
        for (uint32_t left = br_mp_read_map(r); left > 0; left--)
            write_json_field(json, br_mp_read_bytes(r), r);
        br_json_close(json);
        break;
    case BR_MP_ARRAY:
        br_json_array(json, key);
        for (uint32_t left = br_mp_read_array(r); left > 0; left--)
            br_api_write_json(json, NULL, r);
        br_json_close(json);
        break;
    case BR_MP_FLOAT:
        number = br_mp_read_float(r);
        if (isfinite(number))
            br_json_double(json, key, number);
        else
            br_json_printf(json, key, "null");
        break;
    case BR_MP_BOOL: br_json_bool(json, key, br_mp_read_bool(r)); break;
    case BR_MP_INTEGER: write_json_integer(json, key, r); break;
    case BR_MP_BINARY: br_json_bytes(json, key, br_mp_read_bytes(r)); break;
    default: br_json_text(json, key, br_mp_read_bytes(r)); break; /* nil is an empty payload */
    }
    BR_ASSERT(!r->failed);
}
