/* Folders of keys; see keys.h. */
#include "agent/api/keys.h"

#include "agent/catalog/external.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"
#include "module/kv_hidden.h"

#define FOLDER_ROWS 100
#define PREVIEW_SIZE 120 /* about one line of a table */

static const char *param_or_empty(const struct br_http_request *request, const char *name)
{
    const char *text = br_http_param(request, name);
    return text == NULL ? "" : text;
}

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
    if (!br_gate_http_read(request, BRUIT_READ_KEYS, prefix))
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
    const char *doubt = br_gate_why_missing(request->agent);
    if (doubt != NULL)
        br_json_string(&request->json, "Warning", doubt);
}
