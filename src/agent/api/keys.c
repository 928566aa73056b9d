/* Folders and edits of keys; see keys.h. */
#include "agent/api/keys.h"

#include "agent/catalog/external.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "module/kv_version.h"
#include "text/reply.h"

#define FOLDER_ROWS 100
#define PREVIEW_SIZE 120 /* about one line of a table */

/* The web page gives a request up after 15 s, and should hear of a stuck disk before that. */
#define DISK_TIMEOUT (5 * BRUIT_SECOND)

static const char *param_or_empty(const struct br_http_request *request, const char *name)
{
    const char *text = br_http_param(request, name);
    return text == NULL ? "" : text;
}

/* ------------------------------------------------------------------ folders */

/* The folder below `prefix` in which `key` lies, with its slash; empty if there is none. */
static struct bruit_bytes folder_of(struct bruit_bytes key, struct bruit_bytes prefix)
{
    const uint8_t *slash = key.size > prefix.size ? memchr(key.data + prefix.size, '/', key.size - prefix.size) : NULL;
    return br_bytes(key.data, slash == NULL ? 0 : (size_t)(slash - key.data) + 1);
}

/* Moves `entry` to the first key of the next row. It leaves a folder by the greatest key that the folder can have. */
static bool find_next_row(const struct bruit_engine *engine, struct bruit_bytes prefix, struct bruit_kv_entry *entry)
{
    uint8_t greatest[BRUIT_KV_KEY_MAX];
    struct bruit_bytes folder = folder_of(entry->key, prefix);
    BR_ASSERT(folder.size <= sizeof greatest);
    if (folder.size == 0)
        return bruit_kv_list(engine, prefix, entry->key, entry);
    memset(greatest, 0xff, sizeof greatest);
    memcpy(greatest, folder.data, folder.size);
    return bruit_kv_list(engine, prefix, br_bytes(greatest, sizeof greatest), entry);
}

/* A cut within a character would make a text look binary. */
static struct bruit_bytes preview_of(struct bruit_bytes value)
{
    size_t size = value.size < PREVIEW_SIZE ? value.size : PREVIEW_SIZE;
    while (size < value.size && size < PREVIEW_SIZE + 3 && (value.data[size] & 0xc0) == 0x80)
        size++;
    return br_bytes(value.data, size);
}

static void write_row(struct br_json *json, struct bruit_bytes folder, const struct bruit_kv_entry *entry)
{
    if (br_bytes_equal(folder, br_bytes_text(BR_RESERVED_KEY_PREFIX)))
        return;
    br_json_object(json, NULL);
    br_json_bytes(json, "Key", folder.size > 0 ? folder : entry->key);
    br_json_bool(json, "Folder", folder.size > 0);
    if (folder.size == 0) {
        br_json_uint(json, "Count", entry->sibling_count);
        br_json_uint(json, "Size", entry->value.size);
        br_json_uint(json, "Stamp", entry->stamp);
        /* The record of an external check may have credentials. */
        br_json_bytes(json, "Preview", br_is_external_key(entry->key) ? br_bytes_text("") : preview_of(entry->value));
    }
    br_json_close(json);
}

void br_api_serve_folder(struct br_http_request *request)
{
    const struct bruit_engine *engine = request->agent->engine;
    struct bruit_bytes prefix = br_bytes_string(param_or_empty(request, "prefix"));
    uint8_t after[BRUIT_KV_KEY_MAX];
    size_t after_size = sizeof after, count = 0;
    char why[BR_WHY_MAX];
    if (br_base64_decode(param_or_empty(request, "page"), after, &after_size, why) != 0) {
        br_http_fail(request, 400, "The parameter 'page' must be the Next of an earlier answer, URL-encoded");
        return;
    }
    if (br_doubt_of_read(engine, BR_ANSWER_KEYS, &prefix) != BR_DOUBT_NONE && !br_gate_http(request))
        return;
    struct bruit_kv_entry entry = {.key = br_bytes(after, after_size)};
    br_json_object(&request->json, NULL);
    br_json_array(&request->json, "Entries");
    for (; count < FOLDER_ROWS && find_next_row(engine, prefix, &entry); count++)
        write_row(&request->json, folder_of(entry.key, prefix), &entry);
    br_json_close(&request->json);
    struct bruit_bytes folder = folder_of(entry.key, prefix); /* a key within it may be beyond the token's scopes */
    struct bruit_bytes last = folder.size > 0 ? folder : entry.key;
    if (count == FOLDER_ROWS && find_next_row(engine, prefix, &entry))
        br_json_base64(&request->json, "Next", last); /* no URL can hold a key with a zero byte */
    const char *doubt = br_gate_why_missing(request->agent, BR_GATE_MAY_LACK_KEYS);
    if (doubt != NULL)
        br_json_string(&request->json, "Warning", doubt);
}

/* ------------------------------------------------------------------ edits */

static void write_edit_answer(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    struct br_decoder decoder = {.lists = NULL};
    struct br_reader r;
    BR_ASSERT(error == NULL);
    struct bruit_bytes shortfall = br_reply_text((struct br_reply){.decoder = &decoder, .encoded = body}, "Error");
    br_reader_init(&r, body);
    if (shortfall.size > 0)
        br_http_fail(request, 500, "The key has changed, but %.*s", BR_PRINT_BYTES(shortfall));
    else
        br_api_write_json(&request->json, NULL, &r);
}

/* Adds what the key's winning value has beside its bytes. Without memory, `body` fails. */
static void pack_kept_fields(struct br_blob *body, struct br_agent *agent, struct bruit_bytes key)
{
    struct br_blob question = BR_BLOB_EMPTY, answer = BR_BLOB_EMPTY;
    struct br_decoder decoder = {.lists = NULL};
    struct br_replies entries = {.count = 0};
    char why[BR_WHY_MAX];
    br_pack_map(&question, NULL, 1);
    br_rpc_write_bytes(&question, "Key", key);
    if (!question.failed && br_api_execute(agent, "kv-get", br_blob_bytes(&question), &answer, why))
        entries = br_reply_list((struct br_reply){.decoder = &decoder, .encoded = br_blob_bytes(&answer)}, "Entries");
    if (entries.count > 0) {
        struct br_reply winner = entries.items[0];
        br_pack_uint(body, "Flags", br_reply_uint(winner, "Flags"));
        br_pack_text(body, "Lifetime", br_reply_text(winner, "Lifetime"));
        br_rpc_write_bytes(body, "Owner", br_reply_text(winner, "Owner"));
        br_pack_uint(body, "TTL", br_reply_uint(winner, "TTL"));
    }
    body->failed |= entries.count == 0;
    br_decoder_release(&decoder);
    br_blob_release(&answer);
    br_blob_release(&question);
}

/* Reads ?version. Returns false after it has answered with an error. */
static bool admit_edit(struct br_http_request *request, struct bruit_bytes key, uint64_t *version)
{
    char why[BR_WHY_MAX];
    if (!br_number_parse(param_or_empty(request, "version"), version))
        br_http_fail(request, 400, "The parameter 'version' must be the Version that you read, or 0 for a new key");
    else if (key.size == 0 || key.size > BRUIT_KV_KEY_MAX)
        br_http_fail(request, 400, "A key has 1 to %d bytes", BRUIT_KV_KEY_MAX);
    else if (br_bytes_has_prefix(key, br_bytes_text(BR_RESERVED_KEY_PREFIX)))
        br_http_fail(request, 400, "Keys that begin with " BR_RESERVED_KEY_PREFIX " are reserved");
    else if (!br_agent_is_synced(request->agent))
        br_http_fail(request, 503, "Nothing was written: %s", br_gate_why_unsynced(request->agent, why));
    else if (br_kv_shown_version(request->agent->engine, key) != *version)
        br_http_fail(request, 409, "Nothing was written, because the key has another version: read it again");
    else if (request->method == BR_HTTP_DELETE && *version == 0)
        br_http_fail(request, 404, "There is no such key");
    else
        return true;
    return false;
}

void br_api_serve_edit(struct br_http_request *request)
{
    static const struct br_api_command put = {"kv-put", 500, .write_answer = write_edit_answer},
                                       removal = {"kv-delete", 500, .write_answer = write_edit_answer};
    struct bruit_bytes key = br_bytes_string(request->rest[0] != 0 ? request->rest : param_or_empty(request, "key"));
    struct br_blob body = BR_BLOB_EMPTY;
    bool is_put = request->method == BR_HTTP_PUT;
    uint64_t version;
    BR_ASSERT(is_put || request->method == BR_HTTP_DELETE);
    /* The engine counts the time that a value has left from its last input. An idle agent would prolong the value. */
    br_agent_set_wall_time(request->agent, br_agent_now(request->agent));
    if (!admit_edit(request, key, &version))
        return;
    br_rpc_write_bytes(&body, "Key", key);
    br_pack_string(&body, "Mode", "compare");
    br_pack_uint(&body, "Timeout", DISK_TIMEOUT);
    br_rpc_write_bytes(&body, "Value", request->body);
    br_pack_uint(&body, "Version", version);
    if (is_put && version != 0)
        pack_kept_fields(&body, request->agent, key);
    br_rpc_end_map(&body, 0);
    if (body.failed)
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
    else
        br_api_call(request, is_put ? &put : &removal, br_blob_bytes(&body));
    br_blob_release(&body);
}
