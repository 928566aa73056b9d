/* Opens the store (<bruit/kv.h>), and lets RPC clients read and watch it. docs/reference/rpc.md has the commands. */
#include "agent/features/kv.h"

#include "agent/catalog/credentials.h"
#include "agent/catalog/external.h"
#include "agent/consul/flags.h"
#include "agent/core/gate.h"
#include "agent/core/place.h"
#include "driver/readers/interest.h"
#include "agent/service/feature.h"
#include "agent/service/local.h"
#include "agent/rpc/caller.h"
#include "driver/uv/kv_ack.h"
#include "module/kv_hidden.h"
#include "module/kv_observer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Limits of one page of a list. It takes a few milliseconds. */
#define PAGE_ENTRIES 4096
#define PAGE_BYTES (1u << 20)

/* Wall clocks drift and are set, and peers compare ours with theirs, so the module gets the time regularly. */
#define WALL_INTERVAL (60 * BRUIT_SECOND)

/* A refused write is no change and brings no event, so the room in the store is looked at while watches wait. */
#define ROOM_INTERVAL BRUIT_SECOND

/* -kv-memory also limits the number of keys, because small ones cost more than their bytes. */
#define BYTES_PER_KEY 64

enum watch_warning { WARNING_UNWANTED, WARNING_WANTED, WARNING_SENT };

struct key_reader {
    struct br_interest interest;
    struct br_call *watch;
    uint64_t cursor;
};

struct kv {
    struct br_calls watches; /* `filter` is the prefix, `value` a struct key_reader, `id` an enum watch_warning */
    struct br_interests interests;
    uv_timer_t wall_timer, room_timer;
};

struct read_args {
    struct bruit_bytes key, after, prefix;
    uint64_t cursor;
    uint32_t limit;
    bool all, values, warns, counts_returning, lists_hidden, allows_stale;
};

static const struct br_mp_field get_fields[] = {
    BR_RPC_FIELD(read_args, all, "All", FLAG, 0),
    BR_RPC_FIELD(read_args, key, "Key", BYTES, 1),
    BR_RPC_FIELD(read_args, allows_stale, "Stale", FLAG, BR_MP_NO_PLACE),
};
static const struct br_mp_field list_fields[] = {
    BR_RPC_FIELD(read_args, after, "After", BYTES, 0),
    BR_RPC_FIELD(read_args, limit, "Limit", U32, 1),
    BR_RPC_FIELD(read_args, prefix, "Prefix", BYTES, 2),
    BR_RPC_FIELD(read_args, values, "Values", FLAG, 3),
    BR_RPC_FIELD(read_args, counts_returning, "Returning", FLAG, BR_MP_NO_PLACE),
    BR_RPC_FIELD(read_args, lists_hidden, "Hidden", FLAG, BR_MP_NO_PLACE),
};
static const struct br_mp_field watch_fields[] = {
    BR_RPC_FIELD(read_args, cursor, "Cursor", U64, 0),
    BR_RPC_FIELD(read_args, prefix, "Prefix", BYTES, 1),
    BR_RPC_FIELD(read_args, warns, "Warn", FLAG, BR_MP_NO_PLACE),
};

const char *const br_kv_lifetime_words[] = {"", "expires", "owned", NULL};

/* In the order of enum bruit_kv_limit. */
static const char *const limits[] = {"", "memory", "keys", "writers", "siblings", "disk"};

static uint64_t read_wall_clock(void *context)
{
    (void)context;
    return br_wall_time();
}

/* ------------------------------------------------------------------ reading */

/* Writes an ENTRY. Without `with_value`, its Value is empty and only its Size remains. */
static void write_entry(struct br_blob *out, struct br_agent *agent, const struct br_caller *client,
                        const struct bruit_kv_entry *entry, bool with_value)
{
    const struct bruit_engine *engine = agent->engine;
    struct bruit_bytes writer = br_agent_writer_name(agent, br_kv_writer_of(engine, entry));
    struct br_blob public_value = BR_BLOB_EMPTY;
    BR_ASSERT(entry->lifetime <= BRUIT_KV_OWNED);
    bool is_hidden = with_value && br_is_external_key(entry->key) && !br_caller_writes_all(client) &&
                     br_credentials_hide_in_record(entry->value, &public_value);
    struct bruit_bytes value = is_hidden ? br_blob_bytes(&public_value) : entry->value;
    br_pack_map(out, NULL, 15 + (size_t)is_hidden + (writer.size > 0));
    if (is_hidden)
        br_pack_bool(out, BR_CREDENTIALS_HIDDEN, true);
    br_pack_uint(out, "Actor", entry->actor);
    br_pack_uint(out, "Count", entry->sibling_count);
    br_pack_uint(out, "Counter", entry->counter);
    br_pack_bool(out, "Durable", entry->is_durable);
    br_pack_uint(out, "Index", entry->index);
    br_rpc_write_bytes(out, "Key", entry->key);
    br_pack_string(out, "Lifetime", br_kv_lifetime_words[entry->lifetime]);
    br_rpc_write_bytes(out, "Owner", entry->owner);
    br_rpc_write_bytes(out, "Seen", entry->seen);
    br_pack_uint(out, "Size", value.size);
    br_pack_uint(out, "Stamp", entry->stamp);
    br_pack_uint(out, "TTL", entry->ttl);
    br_rpc_write_bytes(out, "Value", with_value ? value : br_bytes_text(""));
    br_pack_uint(out, "Version", entry->version);
    if (writer.size > 0)
        br_rpc_write_bytes(out, "WriterName", writer);
    br_pack_uint(out, "Flags", br_kv_flags_of(engine, entry)); /* last, because reading it ends `seen` */
    br_blob_release(&public_value);
}

/* Writes "Entries" with at most `max` values of a key, the winner first. Returns their number. */
static uint32_t write_key_entries(struct br_blob *out, struct br_agent *agent, const struct br_caller *client,
                                  struct bruit_bytes key, uint32_t max)
{
    struct bruit_kv_entry entry;
    uint32_t count = 0;
    size_t list = br_rpc_begin(out, "Entries");
    for (; count < max && bruit_kv_get(agent->engine, key, count, &entry) == 0; count++)
        write_entry(out, agent, client, &entry, true);
    br_rpc_end_counted_array(out, list, count);
    return count;
}

const char *br_agent_explain_missing_key(const struct br_agent *agent)
{
    const char *doubt = br_gate_why_missing(agent);
    return doubt != NULL ? doubt : br_rpc_error_text(BR_RPC_NO_SUCH_KEY);
}

/* `kv-get`: answers with the winning value of a key, or with all its concurrent values. */
static const char *execute_kv_get(struct br_request *request)
{
    const struct read_args *args = request->args;
    br_pack_map(request->out, NULL, 1);
    uint32_t count =
        write_key_entries(request->out, request->agent, request->client, args->key, args->all ? UINT32_MAX : 1);
    uint32_t flags = (count == 0 ? BRUIT_READ_EMPTY : 0) | (args->allows_stale ? BRUIT_READ_STALE : 0);
    const char *doubt = br_gate_read(request, BRUIT_READ_KEY, args->key, flags);
    return doubt != NULL || count > 0 ? doubt : br_rpc_error_text(BR_RPC_NO_SUCH_KEY);
}

/* The scope "key:*" covers the empty prefix, but must not reveal external services or marks of maintenance. */
static bool is_beyond_scopes(const struct br_caller *client, struct bruit_bytes key)
{
    return br_kv_is_of_catalog(key) && (client->token == NULL || !client->token->reads_all);
}

/* A list of a full store fails only at its end. Until then it must not show a value that a read would refuse. */
static bool is_left_out(const struct br_request *request, struct bruit_bytes key)
{
    const struct read_args *args = request->args;
    return is_beyond_scopes(request->client, key) ||
           (args->values > 0 && br_kv_is_outdated(request->agent->engine, key));
}

/* Writes the entry that follows `*key` in a list, and moves `*key` on. Returns false at the end. */
static bool write_next_entry(struct br_request *request, struct bruit_bytes *key)
{
    const struct read_args *args = request->args;
    const struct bruit_engine *engine = request->agent->engine;
    struct bruit_kv_entry entry;
    if (args->lists_hidden) {
        do
            *key = br_kv_next_deletable(engine, args->prefix, *key);
        while (is_beyond_scopes(request->client, *key));
        if (key->size == 0)
            return false;
        br_pack_map(request->out, NULL, 1);
        br_rpc_write_bytes(request->out, "Key", *key);
        return true;
    }
    do {
        if (!bruit_kv_list(engine, args->prefix, *key, &entry))
            return false;
        *key = entry.key;
    } while (is_left_out(request, *key));
    write_entry(request->out, request->agent, request->client, &entry, args->values);
    return true;
}

/*
 * `kv-list`: answers with one page of the keys that have a prefix. In a store that is too small, no page is the last,
 * and the one after its keys fails. So a client of any release gets all that we hold, and takes no list for whole.
 */
static const char *execute_kv_list(struct br_request *request)
{
    const struct read_args *args = request->args;
    struct bruit_bytes key = args->after;
    struct br_blob *out = request->out;
    size_t limit = args->limit == 0 || args->limit > PAGE_ENTRIES ? PAGE_ENTRIES : args->limit;
    bool is_last = false;
    bool may_lack_keys = bruit_gate(request->agent->engine, BRUIT_READ_KEYS, args->prefix, 0) != 0;
    const char *unsynced = br_gate_read(request, BRUIT_READ_KEYS, args->prefix, BRUIT_READ_STALE);
    if (unsynced != NULL)
        return unsynced;
    br_pack_map(out, NULL, 2 + (size_t)args->counts_returning);
    size_t list = br_rpc_begin(out, "Entries");
    size_t count = 0;
    for (; count < limit && out->size - list < PAGE_BYTES; count++) {
        is_last = !write_next_entry(request, &key);
        if (is_last)
            break;
    }
    br_rpc_end_counted_array(out, list, count);
    br_pack_bool(out, "Last", is_last && !may_lack_keys);
    if (args->counts_returning)
        br_pack_uint(out, "Returning", br_kv_count_returning(request->agent->engine, args->prefix));
    bool denies_keys = count == 0 && (may_lack_keys || args->after.size == 0);
    return denies_keys ? br_gate_read(request, BRUIT_READ_KEYS, args->prefix, BRUIT_READ_EMPTY) : NULL;
}

/* ------------------------------------------------------------------ watching */

static struct key_reader *key_reader_of(const struct br_call *watch)
{
    return (struct key_reader *)(uintptr_t)watch->value; /* NOLINT(performance-no-int-to-ptr) */
}

static void free_key_reader(struct br_agent *agent, struct br_call *watch)
{
    (void)agent;
    br_interest_remove(&key_reader_of(watch)->interest);
    free(key_reader_of(watch));
}

static void send_change(struct br_agent *agent, struct br_call *watch, const struct bruit_kv_change *change)
{
    struct br_blob record = BR_BLOB_EMPTY;
    br_pack_map(&record, NULL, 4);
    br_pack_uint(&record, "Cursor", change->cursor);
    br_pack_bool(&record, "Gap", change->is_gap);
    br_rpc_write_bytes(&record, "Key", change->key);
    (void)write_key_entries(&record, agent, watch->client, change->key, change->is_gap ? 0 : 1);
    br_call_send(watch, &record);
    br_blob_release(&record);
}

/* Sends the changes after a watch's cursor, as long as its client keeps up. The server resumes it later. */
static void send_watched_changes(struct br_agent *agent, struct br_call *watch)
{
    struct bruit_kv_change change;
    struct key_reader *reader = key_reader_of(watch);
    br_interest_activate(&reader->interest);
    while (br_call_is_writable(watch)) {
        bool has_change = bruit_kv_next_change(agent->engine, reader->cursor, br_blob_bytes(&watch->filter), &change);
        reader->cursor = change.cursor;
        if (!has_change) {
            br_interest_sleep(&reader->interest);
            return;
        }
        if (is_beyond_scopes(watch->client, change.key) ||
            (br_kv_is_of_catalog(change.key) && !br_kv_is_of_catalog(br_blob_bytes(&watch->filter))))
            continue;
        send_change(agent, watch, &change);
    }
}

/* Tells each watch that wants it, once for each time that the store runs out of room. */
static void warn_watches(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    struct kv *kv = br_feature_state(agent, &br_feature_kv);
    bool lacks_room = br_kv_is_too_small(agent->engine);
    for (struct br_call *watch = kv->watches.first; watch != NULL; watch = watch->next) {
        if (watch->id == WARNING_UNWANTED)
            continue;
        br_agent_start_timer(agent, timer, warn_watches, ROOM_INTERVAL);
        if (!lacks_room) {
            watch->id = WARNING_WANTED;
        } else if (watch->id == WARNING_WANTED && br_call_is_writable(watch)) {
            struct br_blob record = BR_BLOB_EMPTY;
            br_pack_map(&record, NULL, 1);
            br_pack_string(&record, "Warning", "this watch may miss writes, because " BR_GATE_NO_ROOM);
            br_call_send(watch, &record);
            br_blob_release(&record);
            watch->id = WARNING_SENT;
        }
    }
}

/* `kv-watch`: subscribes to the changes of the keys that have a prefix, from a cursor on. */
static const char *execute_kv_watch(struct br_request *request)
{
    const struct read_args *args = request->args;
    struct kv *kv = request->state;
    if (args->prefix.size > BRUIT_KV_KEY_MAX || br_calls_count(&kv->watches, request->client) >= BR_RPC_STREAMS_MAX)
        return "a prefix has 512 bytes at most, and a connection 64 watches";
    struct key_reader *reader = malloc(sizeof *reader);
    if (reader == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
    struct br_call *watch = br_call_open_filtered(request, &kv->watches, args->prefix);
    if (watch == NULL) {
        free(reader);
        return NULL;
    }
    *reader = (struct key_reader){
        .interest = {.name = br_blob_bytes(&watch->filter), .cursor = &reader->cursor, .is_prefix = true},
        .watch = watch,
        .cursor = args->cursor};
    watch->value = (uintptr_t)reader;
    watch->id = args->warns ? WARNING_WANTED : WARNING_UNWANTED;
    if (br_interests_add(&kv->interests, &reader->interest))
        send_watched_changes(request->agent, watch);
    else
        br_caller_reject(request->client, BR_REJECT_NO_MEMORY, NULL);
    if (args->warns)
        br_agent_ensure_timer(request->agent, &kv->room_timer, warn_watches, 0);
    return NULL;
}

/* ------------------------------------------------------------------ the feature */

/* Writes the entries of `kv-stat` that exist only while something is wrong. */
static void write_faults(struct br_blob *out, struct br_agent *agent, const struct bruit_kv_stat *stat)
{
    const struct bruit_engine *engine = agent->engine;
    char why[BRUIT_KV_WHY_MAX];
    const char *unpublished = br_local_first_unpublished(br_agent_local(agent));
    if (unpublished != NULL)
        br_pack_string(out, "unpublished", BR_ESCAPED(br_bytes_string(unpublished)));
    if (bruit_kv_is_held_back(engine, why, sizeof why))
        br_pack_string(out, "held_back", why);
    if (!br_agent_takes_lasting_keys(agent))
        br_pack_string(out, "lasting_keys", "refused");
    if (stat->limit != BRUIT_KV_LIMIT_NONE)
        br_pack_string(out, "limit", limits[stat->limit]);
    if (stat->full_member != 0) {
        br_pack_string(out, "full_member", BR_ESCAPED(bruit_member_name(engine, stat->full_member)));
        br_pack_string(out, "full_limit", limits[stat->full_limit]);
    }
    if (stat->clock_member != 0) {
        br_pack_string(out, "clock_member", BR_ESCAPED(bruit_member_name(engine, stat->clock_member)));
        br_pack_uint(out, "clock_seconds", (uint64_t)imaxabs(stat->clock_seconds));
        br_pack_string(out, "clock_direction", stat->clock_seconds > 0 ? "ahead" : "behind");
    }
}

/* What the store holds, and how much it may hold. */
static void write_usage(struct br_blob *out, struct bruit_engine *engine, const struct bruit_kv_stat *stat)
{
    br_pack_uint(out, "keys", stat->keys);
    br_pack_uint(out, "values", stat->values);
    uint64_t reserved = br_kv_count_reserved(engine);
    if (reserved > 0)
        br_pack_uint(out, "service_keys", reserved);
    uint64_t counter_keys, counter_bytes;
    br_kv_count_counters(engine, &counter_keys, &counter_bytes);
    if (counter_keys > 0) {
        br_pack_uint(out, "counter_keys", counter_keys);
        br_pack_uint(out, "counter_bytes", counter_bytes);
    }
    if (br_external_exists(engine))
        br_pack_string(out, "external", "yes");
    uint64_t hidden = br_kv_count_hidden(engine);
    if (hidden > 0)
        br_pack_uint(out, "hidden", hidden);
    struct br_kv_abandoned abandoned = br_kv_count_abandoned(engine);
    if (abandoned.count > 0) {
        br_pack_uint(out, "failed_keys", abandoned.count);
        br_pack_uint(out, "failed_bytes", abandoned.bytes);
        br_pack_string(out, "failed_owner", BR_ESCAPED(abandoned.owner));
    }
    br_pack_uint(out, "tombstones", stat->tombstones);
    br_pack_uint(out, "bytes", stat->bytes);
    br_pack_uint(out, "bytes_max", stat->bytes_max);
    br_pack_uint(out, "keys_max", stat->keys_max);
    uint64_t extra_keys, extra_bytes;
    br_kv_count_extra(engine, &extra_keys, &extra_bytes);
    if (extra_bytes > 0) {
        br_pack_uint(out, "extra_bytes", extra_bytes);
        br_pack_uint(out, "extra_keys", extra_keys);
    }
    br_pack_uint(out, "percent_used", stat->percent);
}

/* `kv-stat`: answers with the state and counters of the store. Numbers too large for most JSON readers are texts. */
static const char *execute_kv_stat(struct br_request *request)
{
    static const char *const syncs[] = {
        [BRUIT_KV_ALONE] = "alone", [BRUIT_KV_EQUAL] = "equal", [BRUIT_KV_BEHIND] = "behind"};
    struct br_blob *out = request->out;
    struct bruit_kv_stat stat;
    bruit_time now = br_agent_now(request->agent);
    bool has_disk = br_options_has_data(&request->agent->options);
    br_agent_set_wall_time(request->agent, now);
    int error = bruit_kv_stat(request->agent->engine, &stat);
    if (error != 0)
        return bruit_strerror(error);
    br_pack_string(out, "store", !has_disk ? "memory" : stat.is_failed ? "failed" : "disk");
    br_pack_uint(out, "peers", stat.peers);
    uint32_t zones = br_kv_count_zones(request->agent->engine);
    if (zones > 0)
        br_pack_uint(out, "zones", zones);
    br_pack_string(out, "sync", syncs[stat.sync]);
    if (stat.synced_at != 0 && stat.synced_at <= now)
        br_pack_uint(out, "synced_seconds_ago", (now - stat.synced_at) / BRUIT_SECOND);
    br_pack_string(out, "complete", stat.is_incomplete ? "no" : "yes");
    /* "complete" is only about room. These two stand beside it, or it would read as "has all keys". */
    if (!bruit_kv_is_synced(request->agent->engine))
        br_pack_string(out, "synced", "no");
    if (stat.has_given_up)
        br_pack_string(out, "seeds", "silent");
    br_rpc_write_hex(out, "root", stat.root);
    write_usage(out, request->agent->engine, &stat);
    br_pack_uint(out, "actors", stat.actors);
    br_rpc_write_hex(out, "actor", stat.actor);
    br_pack_uint(out, "counter", stat.counter);
    br_rpc_write_decimal(out, "change", stat.change);
    br_pack_uint(out, "requests", stat.requests);
    br_pack_uint(out, "writes", stat.writes);
    br_pack_uint(out, "merged", stat.merged);
    br_pack_uint(out, "syncs", stat.syncs);
    br_pack_uint(out, "resets", stat.resets);
    br_pack_uint(out, "archived", stat.archived);
    br_pack_uint(out, "forks", stat.forks);
    br_pack_uint(out, "clock_ahead", stat.clock_ahead);
    br_pack_uint(out, "bytes_out", stat.bytes_out);
    br_pack_uint(out, "bytes_in", stat.bytes_in);
    write_faults(out, request->agent, &stat);
    br_rpc_end_map(out, 0);
    return NULL;
}

/* Notes the names of possible writers, and feeds the watches after a change. */
static void on_kv_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct kv *kv = br_feature_state(agent, &br_feature_kv);
    struct bruit_status_member member;
    if (bruit_status_event(event, &member) == 0)
        br_writer_names_note(&agent->writer_names, agent->engine, member.name);
    if (event->type == BRUIT_EVENT_STATUS_LISTED)
        br_writer_names_note_listed(&agent->writer_names, agent->engine);
    if (event->type != BRUIT_EVENT_KV_CHANGED)
        return;
    br_interests_follow_keys(&kv->interests, agent->engine, br_bytes(NULL, 0));
    for (struct br_interest *interest; (interest = br_interests_next(&kv->interests)) != NULL;)
        send_watched_changes(agent, BR_LIST_OF(interest, struct key_reader, interest)->watch);
}

static bool flush_watches(struct br_agent *agent, bool is_late)
{
    struct kv *kv = br_feature_state(agent, &br_feature_kv);
    struct bruit_kv_change change;
    for (struct br_call *watch = kv->watches.first, *next; is_late && watch != NULL; watch = next) {
        const struct key_reader *reader = key_reader_of(watch);
        next = watch->next;
        if (reader->interest.is_asleep ||
            !bruit_kv_next_change(agent->engine, reader->cursor, br_blob_bytes(&watch->filter), &change))
            continue;
        send_change(agent, watch, &(struct bruit_kv_change){.cursor = reader->cursor, .is_gap = true});
        br_call_cancel(watch);
    }
    return kv->interests.asleep_count < kv->watches.count;
}

static void on_wall_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    br_agent_set_wall_time(agent, br_agent_now(agent));
    br_agent_start_timer(agent, timer, on_wall_timer, WALL_INTERVAL);
}

/* Gives the module its limits, entropy for its actor ID, and the wall time. */
static int open_kv(struct br_agent *agent)
{
    struct bruit_kv_options options;
    uint64_t memory = agent->options.kv_memory_bytes;
    bruit_kv_options_default(&options);
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    options.ack = br_uv_kv_ack((uint64_t)agent->options.kv_ack);
    options.sync_budget = agent->options.kv_rate_bytes;
    if (memory != 0) {
        options.bytes_max = memory < SIZE_MAX ? (size_t)memory : SIZE_MAX;
        options.keys_max = (uint32_t)(options.bytes_max / BYTES_PER_KEY);
    }
    if (bruit_entropy_os(NULL, (uint8_t *)&options.entropy, sizeof options.entropy) != 0)
        options.entropy = uv_hrtime();
    int error = bruit_kv_configure(agent->engine, &options);
    if (error != 0)
        (void)snprintf(agent->why, BR_WHY_MAX, "replicated state: %s", bruit_strerror(error));
    struct kv *kv = br_feature_state(agent, &br_feature_kv);
    (void)bruit_kv_set_wall_clock(agent->engine, read_wall_clock, NULL); /* the agent has the module */
    br_agent_set_wall_time(agent, br_agent_now(agent));
    br_agent_start_timer(agent, &kv->wall_timer, on_wall_timer, WALL_INTERVAL);
    return error;
}

static const struct br_rpc_command commands[] = {
    {"kv-get", execute_kv_get, BR_RPC_BODY(get_fields), .rule = {BR_READ_KEY, "Key"}, .is_batched = true},
    {"kv-list", execute_kv_list, BR_RPC_BODY(list_fields), .rule = {BR_READ_KEY, "Prefix"}},
    {"kv-stat", execute_kv_stat, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {"kv-watch", execute_kv_watch, BR_RPC_BODY(watch_fields), .rule = {BR_READ_KEY, "Prefix"},
     .cancel = free_key_reader, .resume = send_watched_changes},
    {0},
};

const struct br_feature br_feature_kv = {
    .state_size = sizeof(struct kv),
    .module = &bruit_kv_module,
    .commands = commands,
    .open = open_kv,
    .engine_event = on_kv_event,
    .flush_readers = flush_watches,
};
