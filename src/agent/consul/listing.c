/*
 * Lists of keys; see listing.h.
 *
 * The store keeps no old values. So each step first reads again the keys that have changed behind the walk, and then
 * walks on. After each step the rows equal the store up to `walked`, and after the last step they equal all of it.
 */
#include "agent/consul/listing.h"

#include "agent/catalog/sorted.h"
#include "agent/consul/consul.h"
#include "agent/consul/flags.h"

/* The agent holds each answer in memory until its client has read it. */
#define LISTING_SIZE_MAX ((size_t)16 << 20)

/* A step takes about 0.1 ms. A value counts as one more copy for each COPY_SIZE bytes. */
#define COPIES_PER_STEP 64
#define COPY_SIZE 2048
#define WRITTEN_PER_STEP 8192

/* After a gap in the changes, the walk begins again with steps so much longer. At the latest one step does it all. */
#define RESTART_FACTOR 16

/* The flags may arrive after their value, so they raise its index. */
struct br_kv_row br_kv_row_of(const struct br_indexes *indexes, const struct bruit_engine *engine,
                              const struct bruit_kv_entry *entry)
{
    struct br_kv_row row = {entry->key, entry->value, 0, br_index_of_key(indexes, engine, entry->key)};
    struct bruit_bytes key = BR_KV_FLAGS_KEY(entry->key);
    struct bruit_kv_entry record;
    for (uint32_t sibling = 0; bruit_kv_get(engine, key, sibling, &record) == 0; sibling++) {
        uint64_t flags;
        if (!br_kv_flags_parse(record.value, entry->actor, entry->counter, &flags))
            continue;
        uint64_t index = br_index_of_key(indexes, engine, key);
        return (struct br_kv_row){row.key, row.value, flags, index > row.modify_index ? index : row.modify_index};
    }
    return row;
}

void br_kv_row_write(struct br_json *json, const struct br_kv_row *row)
{
    br_json_object(json, NULL);
    br_json_uint(json, "LockIndex", 0);
    br_json_text(json, "Key", row->key);
    br_json_uint(json, "Flags", row->flags);
    if (row->value.size == 0)
        br_json_printf(json, "Value", "null");
    else
        br_json_base64(json, "Value", row->value);
    br_json_uint(json, "CreateIndex", row->modify_index);
    br_json_uint(json, "ModifyIndex", row->modify_index);
    br_json_close(json);
}

/* ------------------------------------------------------------------ finding keys */

static struct bruit_bytes greatest_key_below(struct bruit_bytes prefix, uint8_t buffer[BRUIT_KV_KEY_MAX])
{
    BR_ASSERT(prefix.size <= BRUIT_KV_KEY_MAX);
    memset(buffer, 0xff, BRUIT_KV_KEY_MAX);
    memcpy(buffer, prefix.data, prefix.size);
    return br_bytes(buffer, BRUIT_KV_KEY_MAX);
}

static bool next_unreserved(const struct bruit_engine *engine, struct bruit_bytes prefix, struct bruit_bytes after,
                            struct bruit_kv_entry *out)
{
    uint8_t buffer[BRUIT_KV_KEY_MAX];
    if (!bruit_kv_list(engine, prefix, after, out))
        return false;
    return !br_kv_is_flags_key(out->key) ||
           bruit_kv_list(engine, prefix, greatest_key_below(br_bytes_text(BR_KV_FLAGS_PREFIX), buffer), out);
}

static bool next_readable(const struct br_http_request *request, struct bruit_bytes prefix, struct bruit_bytes after,
                          struct bruit_kv_entry *out)
{
    struct bruit_bytes filter = br_http_key_filter(request), scope;
    struct bruit_kv_entry entry;
    bool is_found = false;
    if (filter.size == 0)
        return next_unreserved(request->agent->engine, prefix, after, out);
    for (size_t at = 0; at < filter.size; at += scope.size + 1) {
        scope = br_bytes_string((const char *)filter.data + at);
        struct bruit_bytes narrower = br_bytes_has_prefix(scope, prefix) ? scope : prefix;
        if (br_bytes_has_prefix(narrower, scope) && next_unreserved(request->agent->engine, narrower, after, &entry) &&
            (!is_found || br_bytes_compare(entry.key, out->key) < 0)) {
            *out = entry;
            is_found = true;
        }
    }
    return is_found;
}

bool br_listing_next(const struct br_http_request *request, struct bruit_bytes after, struct bruit_kv_entry *out)
{
    return next_readable(request, br_bytes_string(request->rest), after, out);
}

/* Each key needs these parameters several times, so a step looks them up once. */
static void read_form(struct br_listing *listing, const struct br_http_request *request)
{
    const char *separator = br_http_param(request, "separator");
    separator = separator != NULL ? separator : br_http_param(request, "seperator"); /* Consul reads both */
    listing->form.is_keys_only = br_http_param(request, "keys") != NULL;
    listing->form.separator = br_bytes_string(separator != NULL && listing->form.is_keys_only ? separator : "");
    listing->form.prefix_size = strlen(request->rest);
}

/* With ?keys: the key up to the end of the first ?separator that follows the prefix. Empty if there is none. */
static struct bruit_bytes listed_folder(const struct br_listing *listing, struct bruit_bytes key)
{
    const uint8_t *separator = listing->form.separator.data;
    size_t start = listing->form.prefix_size, size = listing->form.separator.size;
    BR_ASSERT(start <= key.size);
    const uint8_t *found = size == 0 ? NULL : memmem(key.data + start, key.size - start, separator, size);
    return br_bytes(key.data, found == NULL ? 0 : (size_t)(found - key.data) + size);
}

static struct bruit_bytes listed_name(const struct br_listing *listing, struct bruit_bytes key)
{
    struct bruit_bytes folder = listed_folder(listing, key);
    return folder.size > 0 ? folder : key;
}

/* ------------------------------------------------------------------ copying */

static int order_kv_row(const void *key, const void *row)
{
    return br_bytes_compare(*(const struct bruit_bytes *)key, ((const struct br_kv_row *)row)->key);
}

/* A lower bound, so that a list which is too large fails before all of it is copied. */
static size_t json_size_min(const struct br_listing *listing, const struct br_kv_row *row)
{
    const char *frame = listing->form.is_keys_only
                            ? "'',"
                            : "{'LockIndex':0,'Key':'','Flags':0,'Value':'','CreateIndex':1,'ModifyIndex':1},";
    return strlen(frame) + row->key.size + row->value.size / 3 * 4;
}

static bool admit_listing_size(struct br_http_request *request, size_t size)
{
    if (size > LISTING_SIZE_MAX)
        br_http_fail(request, 400, "The answer would exceed %zu MiB: ask for a longer prefix", LISTING_SIZE_MAX >> 20);
    return size <= LISTING_SIZE_MAX;
}

/* Returns one block with the row and its bytes, or NULL. */
static struct br_kv_row *copy_kv_row(const struct br_listing *listing, const struct br_http_request *request,
                                     const struct bruit_kv_entry *entry)
{
    const struct br_indexes *indexes = &((const struct br_consul *)request->state)->indexes;
    const struct bruit_engine *engine = request->agent->engine;
    struct br_kv_row row = listing->form.is_keys_only
                               ? (struct br_kv_row){.key = listed_name(listing, entry->key),
                                                    .modify_index = br_index_of_key(indexes, engine, entry->key)}
                               : br_kv_row_of(indexes, engine, entry);
    struct br_kv_row *copy = malloc(sizeof row + row.key.size + row.value.size);
    if (copy == NULL)
        return NULL;
    uint8_t *bytes = (uint8_t *)(copy + 1);
    *copy = row;
    copy->key.data = memcpy(bytes, row.key.data, row.key.size);
    copy->value.data = row.value.size == 0 ? NULL : memcpy(bytes + row.key.size, row.value.data, row.value.size);
    return copy;
}

/* Makes the row of `name` show `entry`, or removes the row if `entry` is NULL. Without memory, the answer fails. */
static void set_kv_row(struct br_listing *listing, struct br_http_request *request, struct bruit_bytes name,
                       const struct bruit_kv_entry *entry)
{
    size_t index = listing->count;
    bool is_last = index == 0 || order_kv_row(&name, listing->rows[index - 1]) > 0;
    struct br_kv_row *old = is_last ? NULL : br_sorted_find(listing->rows, listing->count, order_kv_row, &name, &index);
    struct br_kv_row *row = entry == NULL ? NULL : copy_kv_row(listing, request, entry);
    if (old != NULL && row != NULL) {
        listing->rows[index] = row;
    } else if (old != NULL) {
        br_sorted_remove(listing->rows, &listing->count, index);
    } else if (row != NULL && !br_sorted_insert(&listing->rows, &listing->count, index, row)) {
        free(row);
        row = NULL;
    }
    if (row != NULL && row->modify_index > listing->index_max)
        listing->index_max = row->modify_index;
    request->json.out.failed |= entry != NULL && row == NULL;
    listing->size_min += row == NULL ? 0 : json_size_min(listing, row);
    listing->size_min -= old == NULL ? 0 : json_size_min(listing, old);
    free(old);
}

static void free_kv_rows(struct br_listing *listing)
{
    for (size_t i = listing->written_count; i < listing->count; i++)
        free(listing->rows[i]);
    free(listing->rows);
}

/* The first step comes here too, because the cursor 0 gives a gap. */
static void restart_walk(struct br_listing *listing)
{
    size_t copies = listing->copies_per_step == 0 ? COPIES_PER_STEP : listing->copies_per_step * RESTART_FACTOR;
    free_kv_rows(listing);
    *listing = (struct br_listing){.form = listing->form, .copies_per_step = copies};
}

/* Brings the rows up to date. Returns the number of changes that lie ahead of the walk. */
static size_t follow_key_changes(struct br_listing *listing, struct br_http_request *request)
{
    struct bruit_bytes none = br_bytes(NULL, 0);
    struct bruit_kv_change change = {.cursor = listing->cursor};
    struct bruit_kv_entry entry;
    size_t ahead_count = 0;
    while (bruit_kv_next_change(request->agent->engine, change.cursor, none, &change)) {
        struct bruit_bytes key = change.key;
        if (change.is_gap)
            restart_walk(listing);
        if (br_kv_is_flags_key(key))
            key = br_bytes(key.data + BR_KV_FLAGS_PREFIX_SIZE, key.size - BR_KV_FLAGS_PREFIX_SIZE);
        if (key.size == 0 || !br_bytes_has_prefix(key, br_bytes_string(request->rest)))
            continue;
        struct bruit_bytes name = listed_name(listing, key);
        if (br_bytes_compare(name, br_bytes(listing->walked, listing->walked_size)) > 0)
            ahead_count++;
        else if (next_readable(request, name, none, &entry) && br_bytes_equal(listed_name(listing, entry.key), name))
            set_kv_row(listing, request, name, &entry);
        else
            set_kv_row(listing, request, name, NULL);
    }
    listing->cursor = change.cursor;
    return ahead_count;
}

/* Moves the walk behind the key, or behind its whole folder. */
static void walk_past(struct br_listing *listing, struct bruit_bytes key)
{
    struct bruit_bytes folder = listed_folder(listing, key);
    memcpy(listing->walked, key.data, key.size);
    listing->walked_size = folder.size == 0 ? key.size : greatest_key_below(folder, listing->walked).size;
}

bool br_listing_copy(struct br_listing *listing, struct br_http_request *request)
{
    struct bruit_kv_entry entry;
    BR_ASSERT(!listing->is_copied);
    read_form(listing, request);
    /* Each change ahead lengthens the step, or a writer that appends keys could outrun the walk. */
    size_t ahead_count = follow_key_changes(listing, request);
    for (size_t copies = 0; copies < listing->copies_per_step + ahead_count && listing->size_min <= LISTING_SIZE_MAX;) {
        listing->is_copied = !br_listing_next(request, br_bytes(listing->walked, listing->walked_size), &entry);
        if (listing->is_copied)
            break;
        set_kv_row(listing, request, listed_name(listing, entry.key), &entry);
        walk_past(listing, entry.key);
        copies += 1 + entry.value.size / COPY_SIZE;
    }
    return !request->json.out.failed && admit_listing_size(request, listing->size_min);
}

/* ------------------------------------------------------------------ writing */

bool br_listing_write(struct br_listing *listing, struct br_http_request *request)
{
    struct br_json *json = &request->json;
    size_t start = json->out.size;
    BR_ASSERT(listing->is_copied);
    while (listing->written_count < listing->count && json->out.size - start < WRITTEN_PER_STEP) {
        struct br_kv_row *row = listing->rows[listing->written_count++];
        if (listing->form.is_keys_only)
            br_json_text(json, NULL, row->key);
        else
            br_kv_row_write(json, row);
        free(row);
    }
    listing->written_size += json->out.size - start;
    return !admit_listing_size(request, listing->written_size) || listing->written_count == listing->count;
}

void br_listing_free(void *listing)
{
    free_kv_rows(listing);
    free(listing);
}
