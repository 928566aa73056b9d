/* consul kv: get, put, delete, export and import. */
#include "cli/consul/invocation.h"

#include "agent/common/scope.h"
#include "agent/core/caveat.h"
#include "agent/dropin/watch_config.h"
#include "cli/clock.h"
#include "cli/consul/entries.h"
#include "cli/print.h"
#include "text/json.h"

#include <errno.h>
#include <inttypes.h>

/* From this size on, the rest of a value stays unread. The agent judges smaller values, which may come in base64. */
#define VALUE_FILE_LIMIT ((size_t)4 << 20)

#define MISSING_KEY "Error! Missing KEY argument"
#define QUERY_FAILED "Error querying Consul agent"

/* The first word without its leading slash, or "". */
static const char *key_argument(const struct br_invocation *call)
{
    return call->word_count == 0 ? "" : call->words[0] + (call->words[0][0] == '/');
}

/* Appends the decoded bytes. Returns false with a sentence in `why`. */
static bool decode_value(const char *text, struct br_blob *out, char *why)
{
    size_t size = strlen(text) + 1;
    uint8_t *place = br_blob_reserve(out, size);
    int error = place == NULL ? br_why(why, BRUIT_ENOMEM, "out of memory") : br_base64_decode(text, place, &size, why);
    out->size += error == 0 ? size : 0;
    return error == 0;
}

/* ------------------------------------------------------------------ reading */

static bool print_entry(struct br_invocation *call, const json_t *entry)
{
    char number[24];
    struct br_blob out = BR_BLOB_EMPTY;
    const char *key = br_schema_text(entry, "Key"), *session = br_schema_text(entry, "Session");
    if (call->detailed) {
        br_blob_printf(&out, "CreateIndex      %s\n", br_invocation_number(entry, "CreateIndex", number));
        br_blob_printf(&out, "Flags            %s\n", br_invocation_number(entry, "Flags", number));
        br_blob_printf(&out, "Key              %s\n", key);
        br_blob_printf(&out, "LockIndex        %s\n", br_invocation_number(entry, "LockIndex", number));
        br_blob_printf(&out, "ModifyIndex      %s\n", br_invocation_number(entry, "ModifyIndex", number));
        br_blob_printf(&out, "Session          %s\nValue            ", session[0] == 0 ? "-" : session);
    } else if (call->recurse) {
        br_blob_printf(&out, "%s:", key);
    }
    br_blob_text(&out, call->base64 ? br_schema_text(entry, "Value") : "");
    bool is_valid = call->base64 || decode_value(br_schema_text(entry, "Value"), &out, call->why);
    br_blob_text(&out, "\n");
    br_print_blob(&out, stdout);
    return is_valid;
}

int br_invoke_kv_get(struct br_invocation *call)
{
    const char *key = key_argument(call);
    if (key[0] == 0 && !call->recurse && !call->keys)
        return br_invocation_fail(MISSING_KEY);
    br_invocation_begin(call, "kv/", key);
    br_invocation_param(call, call->keys ? "keys" : "recurse", call->keys || call->recurse ? "true" : "");
    br_invocation_param(call, "separator", call->keys ? call->separator : "");
    call->allows_404 = true;
    if (!br_invocation_send(call, "GET", QUERY_FAILED))
        return 1;
    if (call->reply == NULL && !call->recurse && !call->keys)
        return br_invocation_fail("Error! No key exists at: %s", key);
    for (size_t i = 0; i < json_array_size(call->reply); i++) {
        const json_t *entry = json_array_get(call->reply, i);
        if (i > 0 && call->detailed && !call->keys)
            (void)puts("");
        if (json_is_string(entry))
            br_print("%s\n", json_string_value(entry));
        else if (!print_entry(call, entry))
            return br_invocation_fail(QUERY_FAILED ": %s", call->why);
    }
    return 0;
}

/* An agent without pages, such as Consul's, replaces the bytes of a key that are no text by U+FFFD. */
static bool print_export_entry(const struct br_invocation *call, const json_t *entry, bool is_first)
{
    char number[24];
    const char *name = br_schema_text(entry, "Key");
    if (strlen(name) != json_string_length(json_object_get(entry, "Key")) ||
        (call->page[0] == 0 && strstr(name, "\xef\xbf\xbd") != NULL))
        return br_invocation_fail("Error! A key is no text, so an export cannot hold it: use \"bruit backup\"") == 0;
    struct br_json key = {.layout = BR_JSON_COMPACT};
    br_json_string(&key, NULL, name);
    br_print("%s\n\t{\n\t\t\"key\": %s,\n\t\t\"flags\": %s,\n\t\t\"value\": \"%s\"\n\t}", is_first ? "[" : ",",
             br_blob_string(&key.out), br_invocation_number(entry, "Flags", number), br_schema_text(entry, "Value"));
    br_blob_release(&key.out);
    return true;
}

/* Asks for the keys behind `last`. The first page waits for an agent that is catching up. */
static bool fetch_export_page(struct br_invocation *call, struct br_blob *last, enum br_caveat *caveat)
{
    for (bruit_time begun = br_clock_now();; br_clock_sleep(BR_CAVEAT_PAUSE)) {
        br_invocation_begin(call, "kv/", key_argument(call));
        br_invocation_param(call, "recurse", "true");
        br_blob_text(&call->target, "&bruit-after=");
        br_url_add_escaped(&call->target, br_blob_string(last));
        bool is_sound = br_invocation_send(call, "GET", QUERY_FAILED);
        *caveat = br_caveat_parse(br_bytes_string(call->caveat));
        if (!is_sound || last->size > 0 || !br_caveat_may_end(*caveat, br_clock_now() - begun))
            return is_sound;
    }
}

/* An export of all keys is easily taken for a copy of all data. */
static void warn_of_external_nodes(struct br_invocation *call)
{
    json_t *nodes = br_invocation_external_nodes(call);
    if (nodes == NULL || json_object_size(nodes) > 0)
        (void)br_invocation_fail("Warning: the export leaves out %s external nodes and their services: "
                                 "\"bruit consul catalog export\" prints them",
                                 nodes == NULL ? "any" : "the");
    json_decref(nodes);
}

/* After an error the list stays open, so that no import takes it for a whole one. */
int br_invoke_kv_export(struct br_invocation *call)
{
    struct br_blob last = BR_BLOB_EMPTY;
    enum br_caveat caveat, worst = BR_CAVEAT_NONE;
    uint64_t hidden = 0;
    bool is_sound = true;
    call->allows_404 = call->waits_at_429 = true;
    do {
        is_sound = fetch_export_page(call, &last, &caveat);
        worst = caveat > worst ? caveat : worst;
        hidden = call->hidden > hidden ? call->hidden : hidden;
        for (size_t i = 0; is_sound && i < json_array_size(call->reply); i++) {
            const json_t *entry = json_array_get(call->reply, i);
            is_sound = print_export_entry(call, entry, last.size == 0);
            last.size = 0;
            br_blob_text(&last, br_schema_text(entry, "Key"));
        }
    } while (is_sound && strcmp(call->page, "more") == 0);
    if (is_sound)
        (void)puts(last.size == 0 ? "[]" : "\n]");
    if (is_sound && worst != BR_CAVEAT_NONE)
        (void)br_invocation_fail("Warning: the agent %s, so the export may lack writes", br_caveat_clause(worst));
    if (is_sound && call->is_filtered)
        (void)br_invocation_fail("Warning: the export has only the keys within the scopes of its token");
    else if (is_sound && key_argument(call)[0] == 0)
        warn_of_external_nodes(call);
    if (is_sound && hidden > 0)
        (void)br_invocation_fail("Warning: the export lacks values that are hidden while their owner is away: %" PRIu64
                                 " in the whole store. Take another when the owner is back",
                                 hidden);
    br_blob_release(&last);
    return is_sound ? 0 : 1;
}

/* ------------------------------------------------------------------ writing */

/* Passes -cas, -acquire and -release on, so that the agent says why it refuses them. Returns false after an error. */
static bool add_conditions(struct br_invocation *call)
{
    if (call->cas && call->modify_index[0] == 0)
        return br_invocation_fail("Must specify -modify-index with -cas!") == 0;
    if ((call->acquire || call->release) && call->session[0] == 0)
        return br_invocation_fail("Error! Missing -session (required with -acquire and -release)") == 0;
    br_invocation_param(call, "cas", call->cas ? call->modify_index : "");
    br_invocation_param(call, "acquire", call->acquire ? call->session : "");
    br_invocation_param(call, "release", call->release ? call->session : "");
    return true;
}

/* Returns false after an error. */
static bool read_value_data(char *word, struct br_blob *out)
{
    FILE *file = br_invocation_open_data(word);
    uint8_t *place = file == NULL ? NULL : br_blob_reserve(out, VALUE_FILE_LIMIT);
    out->size = place == NULL ? 0 : fread(place, 1, VALUE_FILE_LIMIT, file);
    const char *problem = file == NULL || ferror(file)    ? strerror(errno)
                          : place == NULL                 ? "out of memory"
                          : out->size == VALUE_FILE_LIMIT ? "it is too large: a value has at most 512 KiB"
                                                          : NULL;
    if (problem != NULL)
        (void)br_invocation_fail("Error! Failed to read file: %s: %s", word + (word[0] == '@'), problem);
    if (file != NULL && file != stdin)
        (void)fclose(file);
    return problem == NULL;
}

static bool read_value_argument(struct br_invocation *call)
{
    struct br_blob text = BR_BLOB_EMPTY;
    bool is_read = call->word_count < 2 || call->words[1][0] == 0 ||
                   read_value_data(call->words[1], call->base64 ? &text : &call->body);
    const char *problem = br_text_decode(&text);
    if (is_read && call->base64 && (problem != NULL || !decode_value(br_blob_string(&text), &call->body, call->why)))
        is_read =
            br_invocation_fail("Error! Cannot base 64 decode data: %s", problem != NULL ? problem : call->why) == 0;
    br_blob_release(&text);
    return is_read;
}

int br_invoke_kv_put(struct br_invocation *call)
{
    if (call->word_count == 0)
        return br_invocation_fail(MISSING_KEY);
    const char *key = call->words[0];
    if (key[0] == '/')
        return br_invocation_fail("Error! Failed writing data: Invalid key. Key must not begin with a '/': %s", key);
    br_invocation_begin(call, "kv/", key);
    br_invocation_param(call, "flags", call->flags);
    if (!add_conditions(call) || !read_value_argument(call) ||
        !br_invocation_send(call, "PUT", "Error! Failed writing data"))
        return 1;
    if (!json_is_true(call->reply))
        return br_invocation_fail("Error! Did not write to %s", key);
    br_print("Success! Data written to: %s\n", key);
    return 0;
}

int br_invoke_kv_delete(struct br_invocation *call)
{
    const char *key = key_argument(call);
    if (key[0] == 0 && !call->recurse)
        return br_invocation_fail(MISSING_KEY);
    if (call->word_count == 0 || call->words[0][0] == 0) /* most likely a variable that the script has not set */
        return br_invocation_fail(MISSING_KEY ": name a prefix, or write / to delete all keys");
    br_invocation_begin(call, "kv/", key);
    br_invocation_param(call, "recurse", call->recurse ? "true" : "");
    if (!add_conditions(call) ||
        !br_invocation_send(call, "DELETE", call->recurse ? "Error! Did not delete prefix %s" : "Error deleting key %s",
                            key))
        return 1;
    if (!json_is_true(call->reply))
        return br_invocation_fail("Error! Did not delete key %s", key);
    br_print(call->recurse ? "Success! Deleted keys with prefix: %s\n" : "Success! Deleted key: %s\n", key);
    return 0;
}

/* Go reads the fields in any case. */
static const char *import_field(const json_t *entry, const char *lower, const char *upper)
{
    return br_schema_has(entry, lower) ? lower : upper;
}

/* Puts the entry's value into the body. Returns false with a sentence in call->why. */
static bool read_import_entry(struct br_invocation *call, const json_t *entry)
{
    char number[24];
    const json_t *value = json_object_get(entry, import_field(entry, "value", "Value"));
    const char *flags = br_invocation_number(entry, import_field(entry, "flags", "Flags"), number);
    call->body.size = 0;
    const json_t *key = json_object_get(entry, import_field(entry, "key", "Key"));
    if (json_string_length(key) == 0)
        return br_why(call->why, BRUIT_EINVAL, "it has no \"key\"") == 0;
    if (strlen(json_string_value(key)) != json_string_length(key))
        return br_why(call->why, BRUIT_EINVAL, "its \"key\" has a zero byte: rename it") == 0;
    if (!br_is_default_scope(br_schema_text(entry, import_field(entry, "namespace", "Namespace"))) ||
        !br_is_default_scope(br_schema_text(entry, import_field(entry, "partition", "Partition"))))
        return br_why(call->why, BRUIT_EINVAL, "bruit has no namespaces or partitions: remove that field") == 0;
    if (flags[strspn(flags, "0123456789")] != 0 ||
        json_is_real(json_object_get(entry, import_field(entry, "flags", "Flags"))))
        return br_why(call->why, BRUIT_EINVAL, "its \"flags\" are not written as a whole number") == 0;
    if (value != NULL && !json_is_null(value) && !json_is_string(value))
        return br_why(call->why, BRUIT_EINVAL, "its \"value\" is no text in base64") == 0;
    return !json_is_string(value) || decode_value(json_string_value(value), &call->body, call->why);
}

/*
 * The agent waits for a second member only at the end of the import, for which `began_at` says when it began. Before
 * that it is BRUIT_NEVER. We add a second, because this request may take longer to arrive than the first one did.
 */
static bool import_entry(struct br_invocation *call, const json_t *entry, bruit_time began_at)
{
    char number[24];
    struct br_blob key = BR_BLOB_EMPTY;
    size_t size = strlen(call->prefix);
    br_blob_printf(&key, "%s%s%s", call->prefix, size == 0 || call->prefix[size - 1] == '/' ? "" : "/",
                   br_schema_text(entry, import_field(entry, "key", "Key")));
    br_invocation_begin(call, "kv/", br_blob_string(&key));
    br_invocation_param(call, "flags", br_invocation_number(entry, import_field(entry, "flags", "Flags"), number));
    if (began_at != BRUIT_NEVER)
        (void)snprintf(number, sizeof number, "%" PRIu64, (br_clock_now() - began_at) / BRUIT_MILLISECOND + 1000);
    br_invocation_param(call, "bruit-series", began_at != BRUIT_NEVER ? number : "open");
    call->target.failed |= key.failed;
    /* The entry has been checked, so only memory can lack now. The request then fails, and says so. */
    call->body.failed |= !read_import_entry(call, entry);
    bool is_written = br_invocation_send(call, "PUT", "Error! Failed writing data for key %s", br_blob_string(&key));
    if (is_written)
        br_print("Imported: %s\n", br_blob_string(&key));
    br_blob_release(&key);
    return is_written;
}

#define UNCONFIRMED_IMPORT "The import is not confirmed, although its keys may take effect: run it again"

/*
 * A value that is too large does not hold up the others. `last_written` gets a reference to the last entry that the
 * agent took, unless that was the end of the list.
 */
static int import_entries(struct br_invocation *call, struct br_entries *entries, json_t **last_written)
{
    size_t failures = 0;
    bruit_time began_at = BRUIT_NEVER;
    for (json_t *entry; (entry = br_entries_next(entries)) != NULL;) {
        bool is_last = entries->has_ended && entries->number == entries->count;
        began_at = entries->number == 1 ? br_clock_now() : began_at;
        if (import_entry(call, entry, is_last ? began_at : BRUIT_NEVER)) {
            json_decref(*last_written);
            *last_written = is_last ? NULL : json_incref(entry);
            continue;
        }
        if (is_last && entries->number > 1 && call->http_status == 500)
            return br_invocation_fail(UNCONFIRMED_IMPORT);
        failures++;
        if (call->http_status != 400 && call->http_status != 413)
            return br_invocation_fail("%zu of %zu keys were not imported", failures + entries->count - entries->number,
                                      entries->count);
    }
    if (entries->failed)
        return 1;
    /* The last entry was refused, so another has to end the series. */
    if (*last_written != NULL && !import_entry(call, *last_written, began_at))
        return br_invocation_fail(UNCONFIRMED_IMPORT);
    return failures == 0 ? 0 : br_invocation_fail("%zu of %zu keys were not imported", failures, entries->count);
}

int br_invoke_kv_import(struct br_invocation *call)
{
    struct br_entries entries;
    json_t *last_written = NULL;
    call->waits_at_429 = true;
    br_entries_open(&entries, call, read_import_entry);
    int code = import_entries(call, &entries, &last_written);
    json_decref(last_written);
    return br_entries_close(&entries) ? code : 1;
}
