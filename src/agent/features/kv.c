/* Replicated state (<bruit/kv.h>) for RPC clients: docs/reference/rpc.md has the commands. */
#include "agent/features/list.h"

#include "agent/consul/flag_records.h"
#include "agent/consul/flags.h"
#include "agent/core/gate.h"
#include "agent/rpc/caller.h"
#include "agent/service/feature.h"
#include "agent/service/local.h"
#include "module/kv_hidden.h"
#include "module/kv_version.h"

#include <inttypes.h>
#include <stdio.h>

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

struct kv {
    struct br_calls
        writes; /* `id` is the module's request, `value` the key's version right after the write */
    struct br_calls watches; /* `filter` is the prefix, `value` the cursor, `id` an enum watch_warning */
    uv_timer_t wall_timer, room_timer;
    uint64_t prepared_ms; /* the loop's time when `full_member` was read */
    bruit_node full_member;
    /* A put with flags waits for two writes. Its call has the first id, and then the one that is still open. */
    struct write_pair {
        uint32_t value_id, flags_id;
    } pairs[BRUIT_KV_REQUESTS_MAX / 2];
    size_t pair_count;
};

struct read_args {
    struct bruit_bytes key, after, prefix;
    uint64_t cursor;
    uint32_t limit;
    bool all, values, warns, counts_returning, lists_hidden;
};

static const struct br_mp_field get_fields[] = {
    BR_RPC_FIELD(read_args, all, "All", FLAG, 0),
    BR_RPC_FIELD(read_args, key, "Key", BYTES, 1),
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

struct write_args {
    struct bruit_bytes key, lifetime, mode, value;
    struct bruit_kv_write how;
    uint64_t flags;
};

static const struct br_mp_field write_fields[] = {
    BR_RPC_FIELD(write_args, how.ack, "Ack", U32, 0),
    BR_RPC_FIELD(write_args, key, "Key", BYTES, 1),
    BR_RPC_FIELD(write_args, lifetime, "Lifetime", BYTES, 2),
    BR_RPC_FIELD(write_args, mode, "Mode", BYTES, 3),
    BR_RPC_FIELD(write_args, how.owner, "Owner", BYTES, 4),
    BR_RPC_FIELD(write_args, how.seen, "Seen", BYTES, 5),
    BR_RPC_FIELD(write_args, how.ttl, "TTL", U64, 6),
    BR_RPC_FIELD(write_args, how.ack_timeout, "Timeout", U64, 7),
    BR_RPC_FIELD(write_args, value, "Value", BYTES, 8),
    BR_RPC_FIELD(write_args, how.version, "Version", U64, 9),
    BR_RPC_FIELD(write_args, flags, "Flags", U64, BR_MP_NO_PLACE),
};

/* In the order of enum bruit_kv_mode and of enum bruit_kv_lifetime. */
static const char *const modes[] = {"", "compare", "seen", NULL};
static const char *const lifetimes[] = {"", "expires", "owned", NULL};
/* In the order of enum bruit_kv_limit. */
static const char *const limits[] = {"", "memory", "keys", "writers", "siblings", "disk"};

static uint64_t read_wall_clock(void *context)
{
    (void)context;
    struct timespec wall;
    if (clock_gettime(CLOCK_REALTIME, &wall) != 0 || wall.tv_sec <= 0)
        return 0;
    return (uint64_t)wall.tv_sec * BRUIT_SECOND + (uint64_t)wall.tv_nsec;
}

/* Gives the module the wall time, with which it stamps writes. */
static void set_wall_time(struct br_agent *agent, bruit_time now)
{
    uint64_t unix_ns = read_wall_clock(NULL);
    if (unix_ns != 0)
        bruit_kv_wall_time(agent->engine, unix_ns, now);
}

/* ------------------------------------------------------------------ reading */

/* Writes an ENTRY. Without `with_value`, its Value is empty and only its Size remains. */
static void write_entry(struct br_blob *out, const struct bruit_engine *engine,
                        const struct bruit_kv_entry *entry, bool with_value)
{
    BR_ASSERT(entry->lifetime <= BRUIT_KV_OWNED);
    br_pack_map(out, NULL, 15);
    br_pack_uint(out, "Actor", entry->actor);
    br_pack_uint(out, "Count", entry->sibling_count);
    br_pack_uint(out, "Counter", entry->counter);
    br_pack_bool(out, "Durable", entry->is_durable);
    br_pack_uint(out, "Index", entry->index);
    br_rpc_write_bytes(out, "Key", entry->key);
    br_pack_string(out, "Lifetime", lifetimes[entry->lifetime]);
    br_rpc_write_bytes(out, "Owner", entry->owner);
    br_rpc_write_bytes(out, "Seen", entry->seen);
    br_pack_uint(out, "Size", entry->value.size);
    br_pack_uint(out, "Stamp", entry->stamp);
    br_pack_uint(out, "TTL", entry->ttl);
    br_rpc_write_bytes(out, "Value", with_value ? entry->value : br_bytes_text(""));
    br_pack_uint(out, "Version", entry->version);
    br_pack_uint(out, "Flags", br_kv_flags_of(engine, entry)); /* last, because reading it ends `seen` */
}

/* Writes "Entries" with at most `max` values of a key, the winner first. Returns their number. */
static uint32_t write_key_entries(struct br_blob *out, const struct bruit_engine *engine,
                                  struct bruit_bytes key, uint32_t max)
{
    struct bruit_kv_entry entry;
    uint32_t count = 0;
    size_t list = br_rpc_begin(out, "Entries");
    for (; count < max && bruit_kv_get(engine, key, count, &entry) == 0; count++)
        write_entry(out, engine, &entry, true);
    br_rpc_end_array(out, list);
    return count;
}

/* Why a key that this agent lacks may exist; NULL if it does not. */
static const char *doubt_of_absence(const struct br_agent *agent)
{
    return br_kv_is_too_small(agent->engine) ? BR_GATE_MAY_LACK_KEYS : br_gate_why_shut_out(agent);
}

static const char *explain_missing_key(const struct br_agent *agent)
{
    return doubt_of_absence(agent) != NULL ? doubt_of_absence(agent) : br_rpc_error_text(BR_RPC_NO_SUCH_KEY);
}

/* `kv-get`: answers with the winning value of a key, or with all its concurrent values. */
static const char *execute_kv_get(struct br_request *request)
{
    const struct read_args *args = request->args;
    br_pack_map(request->out, NULL, 1);
    if (bruit_kv_can_answer(request->agent->engine, args->key, false) &&
        write_key_entries(request->out, request->agent->engine, args->key, args->all ? UINT32_MAX : 1) > 0)
        return NULL;
    const char *unsynced = br_gate_command(request, BR_GATE_PATIENCE);
    return unsynced != NULL ? unsynced : explain_missing_key(request->agent);
}

/* Writes the entry that follows `*key` in a list, and moves `*key` on. Returns false at the end. */
static bool write_next_entry(struct br_request *request, struct bruit_bytes *key)
{
    const struct read_args *args = request->args;
    const struct bruit_engine *engine = request->agent->engine;
    struct bruit_kv_entry entry;
    if (args->lists_hidden) {
        *key = br_kv_next_deletable(engine, args->prefix, *key);
        if (key->size == 0)
            return false;
        br_pack_map(request->out, NULL, 1);
        br_rpc_write_bytes(request->out, "Key", *key);
        return true;
    }
    if (!bruit_kv_list(engine, args->prefix, *key, &entry))
        return false;
    write_entry(request->out, engine, &entry, args->values);
    *key = entry.key;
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
    bool is_last = false, may_lack_keys = br_kv_is_too_small(request->agent->engine);
    bool can_answer = bruit_kv_can_answer(request->agent->engine, args->prefix, true);
    const char *unsynced = can_answer ? NULL : br_gate_command(request, BR_GATE_PATIENCE);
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
    br_rpc_end_array(out, list);
    br_pack_bool(out, "Last", is_last && !may_lack_keys);
    if (args->counts_returning)
        br_pack_uint(out, "Returning", br_kv_count_returning(request->agent->engine, args->prefix));
    return count == 0 && (may_lack_keys || args->after.size == 0) ? doubt_of_absence(request->agent) : NULL;
}

/* ------------------------------------------------------------------ writing */

/* The user's message for a refused write: the cause, and what to do. */
static const char *explain_refused_write(struct br_request *request, bool is_delete, int error)
{
    const struct write_args *args = request->args;
    uint64_t version = br_kv_shown_version(request->agent->engine, args->key);
    BR_ASSERT(error != 0);
    if (error == BRUIT_ECHANGED && version == 0)
        return "the key has no value: compare with version 0, or read it again";
    if (error == BRUIT_ECHANGED)
        return br_request_error(request, "%s%016" PRIx64 " by now: read it again",
                                br_rpc_error_text(BR_RPC_KEY_CHANGED), version);
    if (error == BRUIT_ENOENT && is_delete)
        return explain_missing_key(request->agent);
    if (error == BRUIT_ENOENT && bruit_member_find(request->agent->engine, args->how.owner) != 0)
        return "the owner has not answered this agent, and only Serf agents have told of it: try again, or write at "
               "the owner";
    if (error == BRUIT_ENOENT)
        return "the owner is not a member that this agent knows: \"bruit members\" must list it as alive";
    if (error == BRUIT_ENOMEM)
        return "this agent is out of memory: allow it more (ulimit -v, its container), or set a lower -kv-memory";
    if (error == BRUIT_EREVOKED)
        return br_gate_why_shut_out(request->agent);
    if (error == BRUIT_ECLOSED)
        return "this agent is stopping and takes no more writes: ask another agent, or wait for its restart";
    char limit[BR_WHY_MAX];
    if (br_agent_check_write(request->agent, args->key, args->value, limit) == error)
        return br_request_error(request, "%s", limit);
    if (error == BRUIT_EINVAL && args->how.ack > BRUIT_KV_ACK_MAX)
        return br_request_error(request, "a write waits for %d members at most", BRUIT_KV_ACK_MAX);
    if (error == BRUIT_EINVAL)
        return "a value lives from 1ms to 10 years, or for ever";
    if (error == BRUIT_EFULL)
        return "the key has too many concurrent values, or this store is changing its actor: try again later";
    return bruit_strerror(error);
}

/* If enough members run, they may all hold the write, and the count would puzzle the reader. */
static const char *explain_uncounted(const struct bruit_engine *engine, uint32_t wanted)
{
    struct bruit_kv_stat stat;
    if (bruit_kv_stat(engine, &stat) != 0 || stat.peers + 1 < wanted)
        return "";
    return ". Live members with a disk must confirm first: \"bruit doctor\" shows one that is silent or has a bad disk";
}

/* The answer to a finished write. It reports a shortfall in the body, because the write has happened nevertheless. */
static void write_result(struct br_blob *out, const struct bruit_engine *engine,
                         const struct bruit_kv_done *done, uint64_t version)
{
    char why[BR_WHY_MAX];
    why[0] = 0;
    if (done->error == BRUIT_ETIMEOUT)
        (void)snprintf(why, sizeof why, "only %u of %u members confirmed it in time: it is written here, %s%s",
                       done->held, done->wanted,
                       done->full_member == 0 ? "and goes on spreading" : "but a member refuses writes",
                       explain_uncounted(engine, done->wanted));
    else if (done->error == BRUIT_EBUSY)
        (void)snprintf(
            why, sizeof why,
            "this agent's disk has not answered in time: the write spreads only when it does; check the disk");
    else if (done->error != 0)
        (void)snprintf(why, sizeof why,
                       "it is not on this agent's disk (%s): it spreads from memory, as does all that is "
                       "written here until the disk works again",
                       done->error == BRUIT_EFULL ? "which is full" : "which failed");
    br_pack_map(out, NULL, done->full_member == 0 ? 4 : 5);
    br_pack_string(out, "Error", why);
    br_pack_uint(out, "Held", done->held);
    br_pack_uint(out, "Version", version);
    br_pack_uint(out, "Wanted", done->wanted);
    if (done->full_member != 0) {
        (void)snprintf(
            why, sizeof why,
            "the store of %.300s refuses writes and may lack this one: \"bruit kv stat\" says why",
            BR_ESCAPED(bruit_member_name(engine, done->full_member)));
        br_pack_string(out, "Warning", why);
    }
}

/* The writes of one turn of the loop share the wall time and the look for a full member. */
static void prepare_writes(struct br_agent *agent, struct kv *kv, bruit_time now)
{
    struct bruit_kv_stat stat;
    if (kv->prepared_ms == uv_now(&agent->loop))
        return;
    kv->prepared_ms = uv_now(&agent->loop);
    set_wall_time(agent, now);
    kv->full_member = bruit_kv_stat(agent->engine, &stat) == 0 ? stat.full_member : 0;
}

static const char *explain_refused_flags(struct br_request *request, int error)
{
    const struct write_args *args = request->args;
    char text[BR_KV_FLAGS_TEXT_MAX], limit[BR_WHY_MAX];
    struct bruit_bytes record = br_kv_flags_record(0, 0, args->flags, false, text);
    if (br_agent_check_write(request->agent, BR_KV_FLAGS_KEY(args->key), record, limit) != error)
        (void)snprintf(limit, sizeof limit, "%s", error == BRUIT_ENOENT ? "it is hidden" : bruit_strerror(error));
    return br_request_error(request, "the value is written, but not its flags: %s", limit);
}

/* Takes the pair that has this write out of the list. Without one, `value_id` is `id` and `flags_id` is 0. */
static struct write_pair take_pair(struct kv *kv, uint32_t id)
{
    for (size_t i = 0; i < kv->pair_count; i++) {
        struct write_pair pair = kv->pairs[i];
        if (pair.value_id != id && pair.flags_id != id)
            continue;
        kv->pairs[i] = kv->pairs[--kv->pair_count];
        return pair;
    }
    return (struct write_pair){id, 0};
}

/* `awaited` is the engine's ID of a write that needs confirmation, or NULL. */
static void answer_or_await_write(struct br_request *request, const uint32_t *awaited)
{
    const struct write_args *args = request->args;
    struct bruit_engine *engine = request->agent->engine;
    struct kv *kv = request->state;
    if (awaited == NULL) {
        struct bruit_kv_done done = {.wanted = 1, .held = 1, .full_member = kv->full_member};
        write_result(request->out, engine, &done, br_kv_shown_version(engine, args->key));
        return;
    }
    struct br_call *call = br_call_open(request, &kv->writes, BR_CALL_CONCURRENT, *awaited);
    if (call != NULL)
        call->value = br_kv_shown_version(engine, args->key);
}

/*
 * RPC has no recursive delete: commands and scripts send one for each key. The server logs their number
 * when the connection ends. One that stays open is logged at 100 keys, at 1,000 and so on.
 */
static void count_delete(struct br_request *request)
{
    uint64_t count = ++request->client->deleted_keys;
    while (count > 100 && count % 10 == 0)
        count /= 10;
    if (count == 100)
        br_caller_log_deletes(request->client, &request->agent->log);
}

/* `kv-put` and `kv-delete`: write. If a disk or other members must confirm it, finish_write() answers later. */
static const char *execute_kv_write(struct br_request *request)
{
    struct bruit_engine *engine = request->agent->engine;
    struct write_args *args = request->args;
    struct kv *kv = request->state;
    bool is_delete = strcmp(request->command->name, "kv-delete") == 0;
    int mode = br_rpc_find_word(modes, args->mode), lifetime = br_rpc_find_word(lifetimes, args->lifetime);
    bruit_time now = br_agent_now(request->agent);
    bool has_flags = !is_delete && args->flags != 0;
    uint32_t id = 0, flags_id = 0;
    if ((lifetime == BRUIT_KV_OWNED || args->how.owner.size > 0) &&
        !br_token_allows_part(br_request_token(request), "an owner", request->why))
        return br_request_deny(request, &request->agent->access);
    if (has_flags && args->key.size > BRUIT_KV_KEY_MAX - BR_KV_FLAGS_PREFIX_SIZE)
        return br_request_error(request, "a key with flags has at most %zu bytes",
                                BRUIT_KV_KEY_MAX - BR_KV_FLAGS_PREFIX_SIZE);
    if (mode < 0)
        return "there is no such mode: it is empty, \"compare\" or \"seen\"";
    if (lifetime < 0)
        return "there is no such lifetime: it is empty, \"expires\" or \"owned\"";
    bool needs_state = mode == BRUIT_KV_COMPARE || (is_delete && br_kv_shown_version(engine, args->key) == 0);
    if (needs_state && br_gate_command(request, args->how.ack_timeout != 0 ? args->how.ack_timeout
                                                                           : BR_GATE_PATIENCE) != NULL)
        return "nothing was written, because " BR_GATE_UNSYNCED;
    if (mode == BRUIT_KV_COMPARE && br_kv_shown_version(engine, args->key) == 0 &&
        doubt_of_absence(request->agent) != NULL)
        return br_request_error(request, "nothing was written, because %s", doubt_of_absence(request->agent));
    /* A value that this one has not replaced would show again at its end. An agent that stays cut off still writes. */
    if (lifetime != BRUIT_KV_PERMANENT && mode == BRUIT_KV_REPLACE &&
        br_gate_command(request, BR_GATE_PATIENCE) != NULL && request->is_postponed)
        return BR_GATE_UNSYNCED;
    if (!br_calls_have_room(&kv->writes, request->client, BRUIT_KV_REQUESTS_MAX) ||
        (has_flags && kv->pair_count == BRUIT_KV_REQUESTS_MAX / 2))
        return br_request_error(request,
                                "too many writes are under way (%d for a client, %d in all): try again later",
                                BRUIT_KV_REQUESTS_MAX / 2, BRUIT_KV_REQUESTS_MAX);
    args->how.struct_size = sizeof args->how;
    args->how.mode = (enum bruit_kv_mode)mode;
    args->how.lifetime = (enum bruit_kv_lifetime)lifetime;
    prepare_writes(request->agent, kv, now);
    struct br_flag_records records;
    br_flag_records_find(engine, args->key, &records);
    uint32_t *awaited = args->how.ack > 1 || br_options_has_data(&request->agent->options) ? &id : NULL;
    int error = is_delete ? bruit_kv_delete(engine, args->key, &args->how, awaited, now)
                          : bruit_kv_put(engine, args->key, args->value, &args->how, awaited, now);
    if (error != 0)
        return explain_refused_write(request, is_delete, error);
    if (is_delete)
        count_delete(request);
    if (!has_flags || mode == BRUIT_KV_SEEN) /* otherwise the new record replaces them */
        br_flag_records_drop(engine, args->key, &records, now);
    if (has_flags)
        error = br_flag_records_put(engine, args->key, args->value, args->flags, &args->how,
                                    awaited == NULL ? NULL : &flags_id, now);
    if (error != 0) {
        if (awaited != NULL)
            bruit_kv_forget(engine, id);
        return explain_refused_flags(request, error);
    }
    if (flags_id != 0)
        kv->pairs[kv->pair_count++] = (struct write_pair){id, flags_id};
    answer_or_await_write(request, awaited);
    return NULL;
}

/* Frees the module's place for a write whose client has gone. The write itself stays. */
static void cancel_write(struct br_agent *agent, struct br_call *call)
{
    struct write_pair pair = take_pair(br_feature_state(agent, &br_feature_kv), (uint32_t)call->id);
    if (pair.flags_id != 0)
        bruit_kv_forget(agent->engine, pair.flags_id);
    bruit_kv_forget(agent->engine, (uint32_t)call->id);
}

static void finish_write(struct bruit_engine *engine, struct kv *kv, const struct bruit_kv_done *done)
{
    struct write_pair pair = take_pair(kv, done->request);
    struct br_call *call = br_calls_find(&kv->writes, NULL, pair.value_id);
    struct br_blob body = BR_BLOB_EMPTY;
    uint32_t open_id = done->request == pair.value_id ? pair.flags_id : pair.value_id;
    if (open_id != 0 && call != NULL && done->error == 0) {
        call->id = open_id;
        return;
    }
    if (open_id != 0)
        bruit_kv_forget(engine, open_id);
    if (call == NULL)
        return;
    write_result(&body, engine, done, call->value);
    br_call_finish(call, NULL, &body);
}

/* ------------------------------------------------------------------ watching */

/* Sends the changes after a watch's cursor, as long as its client keeps up. The server resumes it later. */
static void send_watched_changes(struct br_agent *agent, struct br_call *watch)
{
    struct bruit_kv_change change;
    while (br_call_is_writable(watch)) {
        struct br_blob record = BR_BLOB_EMPTY;
        bool has_change =
            bruit_kv_next_change(agent->engine, watch->value, br_blob_bytes(&watch->filter), &change);
        watch->value = change.cursor;
        if (!has_change)
            return;
        br_pack_map(&record, NULL, 4);
        br_pack_uint(&record, "Cursor", change.cursor);
        br_pack_bool(&record, "Gap", change.is_gap);
        br_rpc_write_bytes(&record, "Key", change.key);
        (void)write_key_entries(&record, agent->engine, change.key, change.is_gap ? 0 : 1);
        br_call_send(watch, &record);
        br_blob_release(&record);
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
    if (args->prefix.size > BRUIT_KV_KEY_MAX ||
        br_calls_count(&kv->watches, request->client) >= BR_RPC_STREAMS_MAX)
        return "a prefix has 512 bytes at most, and a connection 64 watches";
    struct br_call *watch = br_call_open_filtered(request, &kv->watches, args->prefix);
    if (watch != NULL) {
        watch->value = args->cursor;
        watch->id = args->warns ? WARNING_WANTED : WARNING_UNWANTED;
        send_watched_changes(request->agent, watch);
        if (args->warns)
            br_agent_ensure_timer(request->agent, &kv->room_timer, warn_watches, 0);
    }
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

/* `kv-stat`: answers with the state and counters of the store. Numbers too large for most JSON readers are texts. */
static const char *execute_kv_stat(struct br_request *request)
{
    static const char *const syncs[] = {
        [BRUIT_KV_ALONE] = "alone", [BRUIT_KV_EQUAL] = "equal", [BRUIT_KV_BEHIND] = "behind"};
    struct br_blob *out = request->out;
    struct bruit_kv_stat stat;
    bruit_time now = br_agent_now(request->agent);
    bool has_disk = br_options_has_data(&request->agent->options);
    set_wall_time(request->agent, now);
    int error = bruit_kv_stat(request->agent->engine, &stat);
    if (error != 0)
        return bruit_strerror(error);
    br_pack_string(out, "store", !has_disk ? "memory" : stat.is_failed ? "failed" : "disk");
    br_pack_uint(out, "peers", stat.peers);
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
    br_pack_uint(out, "keys", stat.keys);
    br_pack_uint(out, "values", stat.values);
    uint64_t hidden = br_kv_count_hidden(request->agent->engine);
    if (hidden > 0)
        br_pack_uint(out, "hidden", hidden);
    br_pack_uint(out, "tombstones", stat.tombstones);
    br_pack_uint(out, "bytes", stat.bytes);
    br_pack_uint(out, "bytes_max", stat.bytes_max);
    br_pack_uint(out, "keys_max", stat.keys_max);
    br_pack_uint(out, "percent_used", stat.percent);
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

/* Answers finished writes, and feeds the watches after a change. */
static void on_kv_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct kv *kv = br_feature_state(agent, &br_feature_kv);
    struct bruit_kv_done done;
    if (bruit_kv_done_read(event, &done) == 0)
        finish_write(agent->engine, kv, &done);
    if (event->type == BRUIT_EVENT_KV_CHANGED)
        for (struct br_call *watch = kv->watches.first; watch != NULL; watch = watch->next)
            send_watched_changes(agent, watch);
}

static void on_wall_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    set_wall_time(agent, br_agent_now(agent));
    br_agent_start_timer(agent, timer, on_wall_timer, WALL_INTERVAL);
}

/* Gives the module its limits, entropy for its actor ID, and the wall time. */
static int open_kv(struct br_agent *agent)
{
    struct bruit_kv_options options;
    uint64_t memory = agent->options.kv_memory_bytes;
    bruit_kv_options_default(&options);
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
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
    set_wall_time(agent, br_agent_now(agent));
    br_agent_start_timer(agent, &kv->wall_timer, on_wall_timer, WALL_INTERVAL);
    return error;
}

static const struct br_rpc_command commands[] = {
    {"kv-delete", execute_kv_write, BR_RPC_BODY(write_fields),
     .rule = {BR_WRITE_KEY, "Key"}, .cancel = cancel_write, .is_batched = true},
    {"kv-get", execute_kv_get, BR_RPC_BODY(get_fields), .rule = {BR_READ_KEY, "Key"}},
    {"kv-list", execute_kv_list, BR_RPC_BODY(list_fields), .rule = {BR_READ_KEY, "Prefix"}},
    {"kv-put", execute_kv_write, BR_RPC_BODY(write_fields),
     .rule = {BR_WRITE_KEY, "Key"}, .cancel = cancel_write, .is_batched = true,
     .body_max = BRUIT_KV_LARGE_VALUE_MAX},
    {"kv-stat", execute_kv_stat, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {"kv-watch", execute_kv_watch, BR_RPC_BODY(watch_fields),
     .rule = {BR_READ_KEY, "Prefix"}, .resume = send_watched_changes},
    {0},
};

const struct br_feature br_feature_kv = {
    .state_size = sizeof(struct kv),
    .module = &bruit_kv_module,
    .commands = commands,
    .open = open_kv,
    .engine_event = on_kv_event,
};
