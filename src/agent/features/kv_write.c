/*
 * The RPC commands `kv-put` and `kv-delete`, which answer when disk and members have confirmed the write, and
 * `kv-confirm`, which does so for a series of writes. The module says when a write must wait. We then postpone it.
 * Marks of maintenance and counters take the same way.
 */
#include "agent/features/kv.h"

#include "agent/consul/flag_records.h"
#include "agent/consul/flags.h"
#include "agent/core/gate.h"
#include "agent/core/place.h"
#include "agent/rpc/caller.h"
#include "agent/rpc/server.h"
#include "codec/kv.h"
#include "module/kv_hidden.h"
#include "module/kv_version.h"

#include <inttypes.h>
#include <stdio.h>

/* One client may have half of these. With more, its writes took longer among three agents on one host. */
#define PLAIN_WRITES_MAX 4096

#define WRITES_UNDER_WAY "too many writes are under way: try again later"

struct kv_writes {
    struct br_calls writes;       /* `id` is the module's request, `value` the key's version right after the write */
    struct br_calls plain_writes; /* the same for those without `Ack` and `Flags`, of which more may be under way */
    uint64_t prepared_ms;         /* the loop's time when `full_member` was read */
    bruit_node full_member;
    /* A put with flags waits for two writes. Its call has the first id, and then the one that is still open. */
    struct write_pair {
        uint32_t value_id, flags_id;
    } pairs[BRUIT_KV_REQUESTS_MAX / 2];
    size_t pair_count;
    bool has_postponed; /* a write waits for the module's event, or for the end of another write */
};

struct writing_client {
    bruit_time waits_since; /* when its next write was first postponed; 0: it was not */
};

struct write_args {
    struct bruit_bytes key, lifetime, mode, value;
    struct bruit_kv_write how;
    uint64_t flags;
    bool is_in_series;
    bool is_of_counter;           /* `key` is its name */
    const int64_t *amount;        /* NULL: a reset */
    struct bruit_counter counter; /* after the write */
};

/* What a write has left, for its answer. A call keeps it in its two values. */
struct written {
    uint64_t version_or_count;
    bruit_time ttl; /* of a counter; BRUIT_NEVER: it is a key */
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
    BR_RPC_FIELD(write_args, how.ack_zones, "AckZones", U32, BR_MP_NO_PLACE),
    BR_RPC_FIELD(write_args, is_in_series, "Series", FLAG, BR_MP_NO_PLACE),
};

static const struct br_mp_field confirm_fields[] = {BR_RPC_FIELD(write_args, how.ack_timeout, "Timeout", U64, 0)};

/* In the order of enum bruit_kv_mode. */
static const char *const modes[] = {"", "compare", "seen", NULL};

const char *br_request_explain_counter(struct br_request *request, int error)
{
    const char *why = bruit_counter_why(request->agent->engine, error);
    if (why == NULL || error == BRUIT_EFULL)
        return why;
    return br_request_error(request, "%s%s", br_rpc_error_text(BR_RPC_INVALID_COUNTER), why);
}

/* The user's message for a refused write: the cause, and what to do. */
static const char *explain_refused_write(struct br_request *request, bool is_delete, int error)
{
    const struct write_args *args = request->args;
    uint64_t version = br_kv_shown_version(request->agent->engine, args->key);
    const char *of_counter = args->is_of_counter ? br_request_explain_counter(request, error) : NULL;
    BR_ASSERT(error != 0);
    if (of_counter != NULL)
        return of_counter;
    if (error == BRUIT_ECHANGED && version == 0)
        return "the key has no value: compare with version 0, or read it again";
    if (error == BRUIT_ECHANGED)
        return br_request_error(request, "%s%016" PRIx64 " by now: read it again",
                                br_rpc_error_text(BR_RPC_KEY_CHANGED), version);
    if (error == BRUIT_ENOENT && is_delete)
        return br_agent_explain_missing_key(request->agent);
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
    if (bruit_kv_safe_text(request->agent->engine, error, request->why, sizeof request->why))
        return request->why;
    char limit[BR_WHY_MAX];
    if (br_agent_check_write(request->agent, args->key, args->value, limit) == error)
        return br_request_error(request, "%s", limit);
    if (error == BRUIT_EINVAL && args->how.ack > BRUIT_KV_ACK_MAX)
        return br_request_error(request, "a write waits for %d members at most", BRUIT_KV_ACK_MAX);
    if (error == BRUIT_EINVAL && args->how.ack_zones > BRUIT_KV_ACK_MAX)
        return br_request_error(request, "a write waits for %d zones at most", BRUIT_KV_ACK_MAX);
    if (error == BRUIT_EINVAL)
        return "a value lives from 1ms to 10 years, or for ever";
    if (error == BRUIT_EFULL)
        return "the key has too many concurrent values, too many writes are under way, or this store is changing its "
               "actor: try again later";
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

static const char *explain_missing_zones(const struct bruit_engine *engine, uint32_t wanted)
{
    if (br_kv_count_zones(engine) < wanted)
        return "Too few zones have a live member: see \"bruit members\"; an agent counts only with -tag zone=NAME";
    return "A zone is cut off, slow or full, or its members with a disk are silent: see \"bruit doctor\"";
}

/* The answer to a finished write. It reports a shortfall in the body, because the write has happened nevertheless. */
static void write_result(struct br_blob *out, const struct bruit_engine *engine, const struct bruit_kv_done *done,
                         struct written written)
{
    char why[BR_WHY_MAX];
    why[0] = 0;
    if (done->error == BRUIT_ETIMEOUT && done->is_plain != 0)
        (void)bruit_kv_safe_text(engine, done->error, why, sizeof why);
    else if (done->error == BRUIT_ETIMEOUT && done->zones_held < done->zones_wanted)
        (void)snprintf(why, sizeof why,
                       "only %u of %u zones confirmed it in time: it is written here, and goes on spreading. %s",
                       done->zones_held, done->zones_wanted, explain_missing_zones(engine, done->zones_wanted));
    else if (done->error == BRUIT_ETIMEOUT)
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
    bool is_counter = written.ttl != BRUIT_NEVER;
    br_pack_map(out, NULL, 4u + is_counter + (done->full_member != 0) + (done->zones_wanted > 0));
    if (is_counter)
        br_pack_int(out, "Count", (int64_t)written.version_or_count);
    br_pack_string(out, "Error", why);
    br_pack_uint(out, "Held", done->held);
    br_pack_uint(out, is_counter ? "TTL" : "Version", is_counter ? written.ttl : written.version_or_count);
    br_pack_uint(out, "Wanted", done->wanted);
    if (done->zones_wanted > 0)
        br_pack_uint(out, "Zones", done->zones_held);
    if (done->full_member != 0) {
        (void)snprintf(why, sizeof why,
                       "the store of %.300s refuses writes and may lack this one: \"bruit kv stat\" says why",
                       BR_ESCAPED(bruit_member_name(engine, done->full_member)));
        br_pack_string(out, "Warning", why);
    }
}

/* The writes of one turn of the loop share the wall time and the look for a full member. */
static void prepare_writes(struct br_agent *agent, struct kv_writes *kv, bruit_time now)
{
    struct bruit_kv_stat stat;
    if (kv->prepared_ms == uv_now(&agent->loop))
        return;
    kv->prepared_ms = uv_now(&agent->loop);
    br_agent_set_wall_time(agent, now);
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
static struct write_pair take_pair(struct kv_writes *kv, uint32_t id)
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

static struct br_calls *calls_of_write(const struct br_request *request)
{
    const struct write_args *args = request->args;
    struct kv_writes *kv = request->state;
    return args->how.ack == 0 && args->how.ack_zones == 0 && args->flags == 0 ? &kv->plain_writes : &kv->writes;
}

/* `awaited` is the engine's ID of a write that needs confirmation, or 0. */
static void answer_or_await_write(struct br_request *request, uint32_t awaited)
{
    const struct write_args *args = request->args;
    struct bruit_engine *engine = request->agent->engine;
    struct kv_writes *kv = request->state;
    struct written written = args->is_of_counter
                                 ? (struct written){(uint64_t)args->counter.count, args->counter.ttl}
                                 : (struct written){br_kv_shown_version(engine, args->key), BRUIT_NEVER};
    if (awaited == 0) {
        struct bruit_kv_done done = {.wanted = 1, .held = 1, .full_member = kv->full_member};
        write_result(request->out, engine, &done, written);
        return;
    }
    struct br_call *call = br_call_open(request, calls_of_write(request), BR_CALL_CONCURRENT, awaited);
    if (call == NULL)
        return;
    call->value = written.version_or_count;
    call->second_value = written.ttl;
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

/* Checks the arguments, and completes `how`. Returns NULL or the error. */
static const char *check_write_args(struct br_request *request, bool has_flags)
{
    struct write_args *args = request->args;
    int mode = br_rpc_find_word(modes, args->mode), lifetime = br_rpc_find_word(br_kv_lifetime_words, args->lifetime);
    if (br_kv_is_live(args->key))
        return "only agents write below " BR_KV_LIVE ": \"bruit maintenance\" sets and ends marks";
    if ((lifetime == BRUIT_KV_OWNED || args->how.owner.size > 0) &&
        !br_token_allows_part(br_request_token(request), "an owner", request->why))
        return br_request_deny(request, &request->agent->access);
    if (has_flags && br_kv_is_of_catalog(BR_KV_FLAGS_KEY(args->key)))
        return "this key takes no flags, because only agents write where they would be kept: choose another key";
    if (has_flags && args->key.size > BRUIT_KV_KEY_MAX - BR_KV_FLAGS_PREFIX_SIZE)
        return br_request_error(request, "a key with flags has at most %zu bytes",
                                BRUIT_KV_KEY_MAX - BR_KV_FLAGS_PREFIX_SIZE);
    if (mode < 0)
        return "there is no such mode: it is empty, \"compare\" or \"seen\"";
    if (lifetime < 0)
        return "there is no such lifetime: it is empty, \"expires\" or \"owned\"";
    args->how.mode = (enum bruit_kv_mode)mode;
    args->how.lifetime = (enum bruit_kv_lifetime)lifetime;
    return NULL;
}

/* Postpones or refuses a write whose effect depends on values that this agent may lack. Returns NULL or the error. */
static const char *gate_write(struct br_request *request, bool is_delete)
{
    const struct write_args *args = request->args;
    bool compares = args->how.mode == BRUIT_KV_COMPARE;
    bool misses_key = (compares || is_delete) && br_kv_shown_version(request->agent->engine, args->key) == 0;
    bruit_time patience = args->how.ack_timeout != 0 ? args->how.ack_timeout : BR_GATE_PATIENCE;
    if (!is_delete && args->how.lifetime == BRUIT_KV_PERMANENT && !br_agent_takes_lasting_keys(request->agent)) {
        (void)br_gate_command(request, patience); /* the sync may show a member with a disk */
        return br_request_error(request, "nothing was written, because %s", br_agent_why_no_place(request->agent));
    }
    if ((compares || misses_key) && br_gate_command(request, patience) != NULL)
        return "nothing was written, because " BR_GATE_UNSYNCED;
    const char *doubt = compares && misses_key ? br_gate_why_missing(request->agent) : NULL;
    if (doubt != NULL)
        return br_request_error(request, "nothing was written, because %s", doubt);
    return NULL;
}

/* Returns false for a client that cannot wait, as over HTTP. */
static bool postpone_write(struct br_request *request)
{
    br_request_postpone(request, BRUIT_NEVER);
    ((struct kv_writes *)request->state)->has_postponed |= request->is_postponed;
    return request->is_postponed;
}

static int change_counter(struct bruit_engine *engine, struct write_args *args, uint32_t *id, bruit_time now)
{
    if (args->amount != NULL)
        return br_counter_add_awaited(engine, args->key, *args->amount, args->how.ttl, &args->how, id, &args->counter,
                                      now);
    int error = bruit_counter_reset(engine, args->key, &args->how, id, now);
    if (error == 0)
        (void)bruit_counter_get(engine, args->key, &args->counter, now); /* it is known now, so that needs no memory */
    return error;
}

static int change_store(struct br_request *request, bool is_delete, uint32_t *id, bruit_time now)
{
    struct write_args *args = request->args;
    if (args->is_of_counter)
        return change_counter(request->agent->engine, args, id, now);
    return is_delete ? bruit_kv_delete(request->agent->engine, args->key, &args->how, id, now)
                     : bruit_kv_put(request->agent->engine, args->key, args->value, &args->how, id, now);
}

/* Writes the value and its flags. If a disk or other members must confirm them, finish_write() answers later. */
static const char *apply_write(struct br_request *request, const struct writing_client *client, bool is_delete,
                               bool has_flags)
{
    struct bruit_engine *engine = request->agent->engine;
    struct write_args *args = request->args;
    struct kv_writes *kv = request->state;
    bruit_time now = br_agent_now(request->agent);
    uint32_t id = 0, flags_id = 0;
    prepare_writes(request->agent, kv, now);
    struct br_flag_records records;
    br_flag_records_find(engine, args->key, &records);
    args->how.struct_size = sizeof args->how;
    args->how.policy = args->is_in_series ? BRUIT_KV_SAFE_IN_SERIES : BRUIT_KV_SAFE;
    args->how.waited = client->waits_since == 0 ? 0 : br_time_since(client->waits_since, now);
    int error = change_store(request, is_delete, &id, now);
    if (error == BRUIT_KV_AGAIN && postpone_write(request))
        return WRITES_UNDER_WAY;
    if (error == BRUIT_KV_AGAIN) {
        args->how.waited = BRUIT_NEVER;
        error = change_store(request, is_delete, &id, now);
    }
    if (error != 0)
        return explain_refused_write(request, is_delete, error);
    if (is_delete && !br_kv_is_live(args->key))
        count_delete(request);
    if (!args->is_of_counter && (!has_flags || args->how.mode == BRUIT_KV_SEEN)) /* else a new record replaces them */
        br_flag_records_drop(engine, args->key, &records, now);
    if (has_flags)
        error = br_flag_records_put(engine, args->key, args->value, args->flags, &args->how, id == 0 ? NULL : &flags_id,
                                    now);
    if (error != 0) {
        bruit_kv_forget(engine, id);
        return explain_refused_flags(request, error);
    }
    if (flags_id != 0)
        kv->pairs[kv->pair_count++] = (struct write_pair){id, flags_id};
    answer_or_await_write(request, id);
    return NULL;
}

/* One client must leave room for the writes of others. Returns NULL, or the error of a write that may be postponed. */
static const char *await_write_room(struct br_request *request, bool has_flags)
{
    const struct kv_writes *kv = request->state;
    const struct br_calls *calls = calls_of_write(request);
    if (br_calls_have_room(calls, request->client, calls == &kv->writes ? BRUIT_KV_REQUESTS_MAX : PLAIN_WRITES_MAX) &&
        !(has_flags && kv->pair_count == BRUIT_KV_REQUESTS_MAX / 2))
        return NULL;
    (void)postpone_write(request);
    return WRITES_UNDER_WAY;
}

/* Makes the write, unless the caller has found a `refusal`, and notes since when a postponed one waits. */
static const char *attempt_write(struct br_request *request, const char *refusal, bool is_delete, bool has_flags)
{
    struct writing_client *client = br_client_feature_state(request->client, request->group, sizeof *client);
    if (client == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
    if (refusal == NULL && (refusal = await_write_room(request, has_flags)) != NULL)
        return refusal; /* the timeout of a write begins when its client may have another */
    if (refusal == NULL)
        refusal = apply_write(request, client, is_delete, has_flags);
    if (!request->is_postponed)
        client->waits_since = 0;
    else if (client->waits_since == 0)
        client->waits_since = br_agent_now(request->agent);
    return refusal;
}

static const char *execute_kv_write(struct br_request *request)
{
    const struct write_args *args = request->args;
    bool is_delete = strcmp(request->command->name, "kv-delete") == 0;
    bool has_flags = !is_delete && args->flags != 0;
    const char *refusal = check_write_args(request, has_flags);
    return attempt_write(request, refusal != NULL ? refusal : gate_write(request, is_delete), is_delete, has_flags);
}

/* The command of another feature has arguments and a state of its own. */
static const char *attempt_write_for(struct br_request *request, struct write_args *args, bool is_delete)
{
    void *own_args = request->args, *own_state = request->state;
    BR_ASSERT(request->command->cancel == br_agent_cancel_write);
    request->args = args;
    request->state = br_feature_state(request->agent, &br_feature_kv_writes);
    const char *refusal = attempt_write(request, NULL, is_delete, false);
    request->args = own_args;
    request->state = own_state;
    return refusal;
}

const char *br_request_write_live(struct br_request *request, struct bruit_bytes key, struct bruit_bytes value,
                                  bruit_time ttl, bruit_time timeout)
{
    struct write_args args = {.key = key, .value = value, .how = {.ttl = ttl, .ack_timeout = timeout}};
    BR_ASSERT(br_kv_is_live(key));
    args.how.lifetime = ttl == 0 ? BRUIT_KV_PERMANENT : BRUIT_KV_EXPIRES;
    return attempt_write_for(request, &args, value.size == 0);
}

const char *br_request_write_counter(struct br_request *request, struct bruit_bytes name, const int64_t *amount,
                                     const struct bruit_kv_write *how)
{
    struct write_args args = {.key = name, .how = *how, .is_of_counter = true, .amount = amount};
    if (how->ack > BRUIT_KV_ACK_MAX || how->ack_zones > BRUIT_KV_ACK_MAX)
        return br_request_error(request, "%sit waits for %d members or zones at most",
                                br_rpc_error_text(BR_RPC_INVALID_COUNTER), BRUIT_KV_ACK_MAX);
    return attempt_write_for(request, &args, false);
}

/* A series that runs again skips what its first run has changed. So we wait for all plain writes so far. */
static const char *execute_kv_confirm(struct br_request *request)
{
    const struct write_args *args = request->args;
    uint32_t id;
    if (await_write_room(request, false) != NULL)
        return WRITES_UNDER_WAY;
    int error =
        bruit_kv_end_series(request->agent->engine, 0, args->how.ack_timeout, &id, br_agent_now(request->agent));
    if (error == BRUIT_EFULL)
        (void)postpone_write(request);
    if (error != 0)
        return error == BRUIT_EFULL ? WRITES_UNDER_WAY : br_agent_strerror(error);
    answer_or_await_write(request, id);
    return NULL;
}

static void resume_writes(struct br_agent *agent, struct kv_writes *kv)
{
    if (kv->has_postponed)
        br_rpc_resume_postponed(agent->rpc);
    kv->has_postponed = false;
}

void br_agent_cancel_write(struct br_agent *agent, struct br_call *call)
{
    struct kv_writes *kv = br_feature_state(agent, &br_feature_kv_writes);
    struct write_pair pair = take_pair(kv, (uint32_t)call->id);
    if (pair.flags_id != 0)
        bruit_kv_forget(agent->engine, pair.flags_id);
    bruit_kv_forget(agent->engine, (uint32_t)call->id);
    resume_writes(agent, kv);
}

static void finish_write(struct bruit_engine *engine, struct kv_writes *kv, const struct bruit_kv_done *done)
{
    struct write_pair pair = take_pair(kv, done->request);
    struct br_call *call = br_calls_find(&kv->writes, NULL, pair.value_id);
    if (call == NULL)
        call = br_calls_find(&kv->plain_writes, NULL, pair.value_id);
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
    write_result(&body, engine, done, (struct written){call->value, call->second_value});
    br_call_finish(call, NULL, &body);
}

static void on_write_done(struct br_agent *agent, const struct bruit_kv_done *done)
{
    struct kv_writes *kv = br_feature_state(agent, &br_feature_kv_writes);
    finish_write(agent->engine, kv, done);
    resume_writes(agent, kv);
}

static void on_write_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_KV_AGAIN)
        resume_writes(agent, br_feature_state(agent, &br_feature_kv_writes));
}

static const struct br_rpc_command commands[] = {
    {"kv-confirm", execute_kv_confirm, BR_RPC_BODY(confirm_fields), .rule = {.right = BR_ANY_TOKEN},
     .cancel = br_agent_cancel_write},
    {"kv-delete", execute_kv_write, BR_RPC_BODY(write_fields), .rule = {BR_WRITE_KEY, "Key"},
     .cancel = br_agent_cancel_write, .is_batched = true},
    {"kv-put", execute_kv_write, BR_RPC_BODY(write_fields), .rule = {BR_WRITE_KEY, "Key"},
     .cancel = br_agent_cancel_write, .is_batched = true, .body_max = BRUIT_KV_LARGE_VALUE_MAX},
    {0},
};

const struct br_feature br_feature_kv_writes = {
    .state_size = sizeof(struct kv_writes),
    .commands = commands,
    .engine_event = on_write_event,
    .write_done = on_write_done,
};
