/* Consul's routes for an agent's operator that are commands of bruit: join, force-leave, monitor and the keyring. */
#include "agent/consul/consul.h"

#include "agent/api/command.h"
#include "agent/syntax/json.h"
#include "text/reply.h"
#include "text/spelling.h"

#include <strings.h>
#include <time.h>

/* Calls a command with a body that the handler has built, and wipes that, because it may hold a key. */
static void call_with_body(struct br_http_request *request, const struct br_api_command *command, struct br_blob *body)
{
    if (body->failed)
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
    else
        br_api_call(request, command, br_blob_bytes(body));
    br_secret_release(body);
}

/* A success has no body. */
static void write_outcome(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    (void)body;
    if (error != NULL)
        br_http_fail(request, 500, "%s", error);
}

void br_consul_join(struct br_http_request *request)
{
    static const struct br_api_command command = {.name = "join", .write_answer = write_outcome};
    struct br_blob body = BR_BLOB_EMPTY;
    if (br_http_param(request, "wan") != NULL) {
        br_consul_refuse(request, BR_LACKS_FEDERATION);
    } else if (request->rest[0] == 0) {
        br_http_fail(request, 500, "Failed to resolve : put the address of a member at the end of the path");
    } else {
        br_pack_map(&body, NULL, 1);
        br_pack_strings(&body, "Existing", &request->rest, 1);
        call_with_body(request, &command, &body);
    }
}

void br_consul_force_leave(struct br_http_request *request)
{
    static const struct br_api_command command = {.name = "force-leave", .write_answer = write_outcome};
    struct br_blob body = BR_BLOB_EMPTY;
    struct bruit_status_member member;
    if (br_http_param(request, "wan") != NULL) {
        br_consul_refuse(request, BR_LACKS_FEDERATION);
        return;
    }
    if (bruit_status_find(request->agent->engine, br_bytes_string(request->rest), &member) != 0) {
        br_http_fail(request, 500, "agent: No node found with name '%s'", request->rest);
        return;
    }
    br_pack_map(&body, NULL, 2);
    br_pack_string(&body, "Node", request->rest);
    br_pack_bool(&body, "Prune", br_http_param(request, "prune") != NULL);
    call_with_body(request, &command, &body);
}

/* ------------------------------------------------------------------ monitor */

/* Returns `text` up to the first `stop`, and removes that with the stop. Without a stop it returns nothing. */
static struct bruit_bytes take_until(struct bruit_bytes *text, const char *stop)
{
    const uint8_t *start = text->data, *found = memmem(start, text->size, stop, strlen(stop));
    if (found == NULL)
        return br_bytes_text("");
    size_t size = (size_t)(found - start), removed = size + strlen(stop);
    *text = br_bytes(start + removed, text->size - removed);
    return br_bytes(start, size);
}

/* Splits "DATE TIME [LEVEL] module: message". The line is new, so its time is now. */
static void write_json_line(struct br_json *json, struct bruit_bytes line)
{
    char level[8] = "", time_text[24] = "";
    uint64_t now_ms = br_wall_ms();
    struct tm parts;
    (void)take_until(&line, "[");
    struct bruit_bytes upper = take_until(&line, "] "), module = take_until(&line, ": ");
    for (size_t i = 0; i < upper.size && i < sizeof level - 1; i++)
        level[i] = (char)(upper.data[i] | 0x20);
    if (gmtime_r(&(time_t){(time_t)(now_ms / 1000)}, &parts) != NULL)
        (void)strftime(time_text, sizeof time_text, "%Y-%m-%dT%H:%M:%S", &parts);
    br_json_object(json, NULL);
    br_json_string(json, "@level", strcmp(level, "err") == 0 ? "error" : level);
    br_json_text(json, "@message", line);
    br_json_text(json, "@module", module);
    br_json_printf(json, "@timestamp", "\"%s.%03u000Z\"", time_text, (unsigned)(now_ms % 1000));
    br_json_close(json);
}

static void send_log_record(struct br_http_request *request, struct bruit_bytes body)
{
    struct br_decoder decoder = {.lists = NULL};
    struct bruit_bytes line = br_reply_text((struct br_reply){.decoder = &decoder, .encoded = body}, "Log");
    struct br_json json = {.layout = BR_JSON_COMPACT};
    if (br_http_param(request, "logjson") != NULL) {
        write_json_line(&json, line);
        line = br_blob_bytes(&json.out);
    }
    br_http_send_text(request, line);
    br_http_send_text(request, br_bytes_text("\n"));
    br_blob_release(&json.out);
}

void br_consul_monitor(struct br_http_request *request)
{
    static const struct br_api_command command = {
        .name = "monitor", .error_status = 500, .records = BR_API_LINES, .write_record = send_log_record};
    struct br_blob body = BR_BLOB_EMPTY;
    const char *given = br_http_param(request, "loglevel");
    const char *level = given == NULL || given[0] == 0 ? "info" : strcasecmp(given, "error") == 0 ? "err" : given;
    if (br_level_parse(level, strlen(level)) < 0) {
        br_http_fail(request, 400, "Bad request: Unknown log level: %s", level);
        return;
    }
    br_pack_map(&body, NULL, 2);
    br_pack_string(&body, "LogLevel", level);
    br_pack_bool(&body, "OnlyNew", true);
    call_with_body(request, &command, &body);
    /* An idle agent logs nothing, and its client could not tell that from a stream that does not work. */
    BR_LOG(request->agent, DEBUG, "A client of HTTP follows the log at level %s", level);
}

/* ------------------------------------------------------------------ keyring */

static void write_key_counts(struct br_http_request *request, struct br_reply tally)
{
    struct br_json *json = &request->json;
    struct br_replies keys = br_replies_sort(br_reply_pairs(tally, "Keys"), NULL, NULL);
    br_json_array(json, NULL);
    br_json_object(json, NULL);
    br_json_bool(json, "WAN", false);
    br_json_string(json, "Datacenter", request->agent->options.datacenter);
    br_json_string(json, "Segment", "");
    br_json_object(json, "Keys");
    for (size_t i = 0; i < keys.count; i++) {
        br_json_key(json, keys.items[i].key);
        br_json_uint(json, NULL, br_reply_uint(keys.items[i], NULL));
    }
    br_json_close(json);
    br_json_uint(json, "NumNodes", br_reply_uint(tally, "NumNodes"));
}

/* An error is followed by the messages of the members. */
static void write_key_outcome(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    struct br_decoder decoder = {.lists = NULL};
    struct br_reply tally = {.decoder = &decoder, .encoded = body};
    struct br_blob details = BR_BLOB_EMPTY;
    if (error != NULL && br_rpc_error_parse(br_bytes_string(error)) == BR_RPC_DENIED) {
        br_http_fail(request, 403, "%s", error);
    } else if (error != NULL) {
        struct br_replies messages = body.size == 0 ? (struct br_replies){NULL, 0} : br_reply_pairs(tally, "Messages");
        for (size_t i = 0; i < messages.count; i++) {
            struct bruit_bytes message = br_reply_text(messages.items[i], NULL);
            br_blob_printf(&details, "; %.*s: %.*s", BR_PRINT_BYTES(messages.items[i].key), BR_PRINT_BYTES(message));
        }
        br_http_fail(request, 500, "%s (LAN) error: %s%s", request->agent->options.datacenter, BR_SPELLED(error),
                     br_blob_string(&details));
    } else if (request->method == BR_HTTP_GET) {
        br_http_add_header(request, "Cache-Control", "no-store");
        write_key_counts(request, tally);
    }
    br_blob_release(&details);
    br_decoder_release(&decoder);
}

/* Copies the Key of the request's JSON into the command's body. Returns false after it has answered with an error. */
static bool pack_key(struct br_blob *body, struct br_http_request *request)
{
    struct br_json_file file = {.skips_lines = true};
    char why[BR_WHY_MAX] = "EOF";
    const char *name, *key = NULL;
    json_t *value;
    br_blob_add(&file.text, request->body);
    if (request->body.size > 0 && br_json_file_parse(&file, why) == 0) {
        (void)snprintf(why, sizeof why, "send {\"Key\": \"...\"}");
        json_object_foreach(file.root, name, value) {
            key = strcasecmp(name, "Key") == 0 ? json_string_value(value) : key;
        }
    }
    if (key == NULL) {
        br_http_fail(request, 400, "Bad request: Request decode failed: %s", why);
    } else {
        br_pack_map(body, NULL, 1);
        br_pack_string(body, "Key", key);
    }
    br_json_file_release(&file);
    return request->status == 200;
}

void br_consul_operate_keyring(struct br_http_request *request)
{
    static const struct br_api_command commands[] = {
        [BR_LIST_KEYS] = {.name = "list-keys", .write_answer = write_key_outcome},
        [BR_INSTALL_KEY] = {.name = "install-key", .write_answer = write_key_outcome},
        [BR_USE_KEY] = {.name = "use-key", .write_answer = write_key_outcome},
        [BR_REMOVE_KEY] = {.name = "remove-key", .write_answer = write_key_outcome},
    };
    struct br_blob body = BR_BLOB_EMPTY;
    const char *relays = br_http_param(request, "relay-factor");
    uint64_t relay_count = 0;
    bool is_list = request->route->variant == BR_LIST_KEYS, is_local;
    if (!br_consul_read_flag(request, "local-only", &is_local))
        return;
    /* The command judges the client's user. A health check has the agent's user, so it must not get that far. */
    if (!br_http_is_trusted(request))
        br_http_deny(request,
                     BR_KEYRING_DENIED "Send such a token. If the agent has no token file, ask it on loopback");
    else if (relays != NULL && relays[0] != 0 && (!br_number_parse(relays, &relay_count) || relay_count > 5))
        br_http_fail(request, 400, "Bad request: Invalid relay-factor: Relay factor must be in range: [0, 5]");
    else if (is_local && !is_list)
        br_http_fail(request, 400,
                     "Bad request: Invalid use of local-only: local-only can only be set for list requests");
    else if (is_list || pack_key(&body, request))
        call_with_body(request, &commands[request->route->variant], &body);
}
