/* Reads a recording and runs its engine again; see record.h and parts.h. */
#include "sim/scenario/recording/parts.h"
#include "sim/scenario/topics.h"

#include "base/bytes.h"
#include "engine/shared.h"
#include "sim/scenario/script.h"
#include "sim/world/recording.h"

#include <bruit/cipher.h>
#include <bruit/event.h>
#include <bruit/kv.h>
#include <bruit/query.h>
#include <bruit/status.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Some minutes of a busy node; what is larger is not one of ours. */
#define FILE_SIZE_MAX ((size_t)1 << (sizeof(size_t) > 4 ? 32 : 30)) /* twice that still fits */
#define KEYS_MAX 64
#define TARGETS_MAX 64

enum pull_phase { PULL_DATAGRAMS, PULL_STREAMS, PULL_STORE, PULL_EVENTS };

/* How far the pull has come that is under way. All zero between two pulls. */
struct pull {
    enum pull_phase phase;
    uint32_t outputs;
    bool needs_another_turn;
};

struct replay {
    bool is_whole; /* the file ends with its checksum */
    bool lacks_cipher;
    struct br_reader reader;
    struct bruit_engine *engine;
    struct br_replay_result *result;
    struct bruit_cipher cipher;
    bool has_cipher;
    void (*on_trace)(void *context, const struct bruit_trace_record *record);
    void *context;
    uint64_t entropy_counter;
    bruit_time profile_suspicion; /* 0: the recording does not say */
    uint64_t generation;
    uint64_t wall_clock;
    struct pull pull;
    bool has_lives; /* the entry that is being read gives the life of each member */
    uint8_t buffer[65600];
    const char *mistake; /* what is wrong with the file; NULL: nothing yet */
};

/* ------------------------------------------------------------------ parts */

static struct bruit_bytes get_bytes(struct br_reader *r)
{
    return br_read_bytes(r, br_read_u32(r));
}

static struct bruit_addr get_addr(struct br_reader *r)
{
    struct bruit_addr addr = {.size = br_read_u8(r)};
    struct bruit_bytes ip = br_read_bytes(r, sizeof addr.ip);
    if (ip.size == sizeof addr.ip)
        memcpy(addr.ip, ip.data, sizeof addr.ip);
    addr.port = br_read_u16(r);
    if (addr.size != 0 && addr.size != 4 && addr.size != 16)
        br_reader_fail(r);
    return addr;
}

/* ------------------------------------------------------------------ the engine's surroundings */

static void trace(void *context, const struct bruit_trace_record *record)
{
    struct replay *p = context;
    p->result->hash = bruit_trace_hash(p->result->hash, record);
    p->result->records++;
    if (p->on_trace != NULL)
        p->on_trace(p->context, record);
}

static int entropy(void *context, uint8_t *out, size_t size)
{
    struct replay *p = context;
    br_sim_draw_entropy(&p->entropy_counter, out, size);
    return 0;
}

static bool take_event(struct replay *p, bruit_time now)
{
    struct bruit_event event;
    struct bruit_query query;
    if (!bruit_next_event(p->engine, &event))
        return false;
    /* The runner's program answers queries at once (ask.c). */
    if (event.type == BRUIT_EVENT_QUERY && bruit_query_read(&event, &query) == 0 && !query.is_internal)
        (void)bruit_query_respond(p->engine, query.handle, br_bytes(NULL, 0), now);
    return true;
}

/* Outputs go nowhere: the recording has what the network and the disk answered. */
static bool take_output(struct replay *p, bruit_time now)
{
    struct bruit_datagram datagram;
    struct bruit_stream_op stream_op;
    struct bruit_store_op store_op;
    switch (p->pull.phase) {
    case PULL_DATAGRAMS: return bruit_next_datagram(p->engine, p->buffer, sizeof p->buffer, &datagram, now);
    case PULL_STREAMS: return bruit_next_stream_op(p->engine, &stream_op);
    case PULL_STORE: return bruit_next_store_op(p->engine, &store_op);
    case PULL_EVENTS: return take_event(p, now);
    }
    return false;
}

/* Pulls in the order of br_sim_settle(), until this pull has had so many outputs or there are no more. */
static void pull(struct replay *p, uint32_t outputs, bruit_time now)
{
    struct pull *pull = &p->pull;
    while (pull->outputs < outputs) {
        if (take_output(p, now)) {
            pull->outputs++;
            pull->needs_another_turn |= pull->phase == PULL_STREAMS || pull->phase == PULL_EVENTS;
        } else if (pull->phase != PULL_EVENTS) {
            pull->phase++;
        } else if (pull->needs_another_turn) {
            *pull = (struct pull){.outputs = pull->outputs};
        } else {
            *pull = (struct pull){0};
            return;
        }
    }
}

/* ------------------------------------------------------------------ beginnings */

static bool read_settings(struct replay *p, struct bruit_config *config, struct bruit_bytes text)
{
    struct br_scenario *scenario;
    struct br_scenario_error error;
    if (br_scenario_parse(&scenario, text, &error) != 0)
        return false;
    struct bruit_config parsed = scenario->config.engine;
    const char *name;
    char value[300];
    for (uint32_t i = 0; br_scenario_key(&parsed, i, &name, value, sizeof value); i++)
        if (strcmp(name, "label") != 0)
            br_scenario_key_copy(config, &parsed, i);
    br_scenario_free(scenario);
    (void)p;
    return true;
}

static void start(struct replay *p, bruit_time now)
{
    struct br_reader *r = &p->reader;
    const struct bruit_module *modules[16];
    struct bruit_bytes keys[KEYS_MAX];
    struct bruit_config config;
    bruit_config_lan(&config);
    if (p->profile_suspicion != 0)
        config.profile_suspicion = p->profile_suspicion;
    config.heartbeat.generation = p->generation;
    config.wall_clock = p->wall_clock;
    config.seed = br_read_u64(r);
    config.bind_port = br_read_u16(r);
    config.name = get_bytes(r);
    config.advertise = get_addr(r);
    config.meta = get_bytes(r);
    config.label = get_bytes(r);
    uint32_t bits = br_read_u32(r);
    for (size_t i = 0; i < br_scenario_module_count; i++)
        if (bits >> i & 1u)
            modules[config.module_count++] = br_scenario_modules[i].module;
    config.modules = modules;
    config.key_count = br_read_u8(r);
    config.keys = keys;
    for (size_t i = 0; i < config.key_count && i < KEYS_MAX; i++)
        keys[i] = get_bytes(r);
    struct bruit_bytes settings = get_bytes(r);
    if (r->failed || p->engine != NULL || config.key_count > KEYS_MAX ||
        !read_settings(p, &config, settings)) {
        p->mistake = "the beginning of a life cannot be read";
        return;
    }
    if (config.key_count > 0 && !p->has_cipher) {
        p->has_cipher = bruit_cipher_openssl(&p->cipher) == 0;
        if (!p->has_cipher) {
            p->mistake = bruit_cipher_openssl_hint();
            p->lacks_cipher = true;
            return;
        }
    }
    struct bruit_env env = {.struct_size = sizeof env,
                            .context = p,
                            .entropy = entropy,
                            .cipher = p->has_cipher ? &p->cipher : NULL,
                            .trace = trace,
                            .trace_level = BRUIT_TRACE_TRACE};
    p->result->lives++;
    if (bruit_engine_new(&p->engine, &config, &env, now) != 0)
        p->mistake = "the engine does not take its configuration";
}

static bool meet(struct replay *p, uint32_t *record, uint32_t *incarnation, uint8_t *capabilities,
                 uint32_t *life)
{
    struct br_reader *r = &p->reader;
    struct br_alive alive = {.incarnation = br_read_u32(r), .port = br_read_u16(r)};
    *capabilities = br_read_u8(r);
    alive.node = get_bytes(r);
    alive.addr = get_bytes(r);
    alive.meta = get_bytes(r);
    alive.vsn = get_bytes(r);
    *life = p->has_lives ? br_read_u32(r) : *capabilities != 0 ? BR_TRAIT_LINKS : 0;
    if (r->failed || !br_alive_is_sane(&alive) || alive.vsn.size != BR_VSN_SIZE ||
        alive.meta.size > BRUIT_META_MAX)
        return false;
    *record = br_roster_intern(p->engine->core.roster, &alive);
    *incarnation = alive.incarnation;
    return *record != 0;
}

static void know(struct replay *p)
{
    struct br_reader *r = &p->reader;
    uint32_t count = br_read_u32(r), met = 0;
    if (count > br_reader_left(r)) {
        p->mistake = "more members than bytes";
        return;
    }
    uint32_t *records = calloc((size_t)count + 1, sizeof *records);
    uint32_t *incarnations = calloc((size_t)count + 1, sizeof *incarnations);
    uint8_t *capabilities = calloc((size_t)count + 1, 1);
    uint32_t *lives = calloc((size_t)count + 1, sizeof *lives);
    bool ok = records != NULL && incarnations != NULL && capabilities != NULL && lives != NULL;
    while (ok && met < count && meet(p, &records[met], &incarnations[met], &capabilities[met], &lives[met]))
        met++;
    if (!ok || met < count || br_engine_preload(p->engine, records, incarnations, capabilities, count) != 0)
        p->mistake = "the members known from the beginning cannot be read";
    else
        br_engine_preload_lives(p->engine, records, lives, count);
    while (met > 0)
        br_roster_drop(p->engine->core.roster, records[--met]);
    free(records);
    free(incarnations);
    free(capabilities);
    free(lives);
    struct bruit_event event;
    while (bruit_next_event(p->engine, &event))
        ; /* as sim/world/preload.c: it has been so for long */
}

static void set_clocks(struct replay *p)
{
    uint64_t members = br_read_u64(&p->reader), events = br_read_u64(&p->reader);
    if (bruit_engine_module(p->engine, &bruit_status_module) != NULL && members > 0)
        bruit_status_witness(p->engine, members - 1);
    if (bruit_engine_module(p->engine, &bruit_event_module) != NULL && events > 0)
        bruit_event_witness(p->engine, events - 1);
}

/* ------------------------------------------------------------------ inputs */

static void join(struct replay *p, bruit_time now)
{
    struct br_reader *r = &p->reader;
    struct bruit_join_target targets[TARGETS_MAX];
    uint32_t flags = br_read_u32(r), count = br_read_u32(r), request;
    if (count > TARGETS_MAX) {
        br_reader_fail(r);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        targets[i].addr = get_addr(r);
        targets[i].name = get_bytes(r);
    }
    if (!r->failed)
        (void)bruit_join(p->engine, targets, count, flags, &request, now);
}

static void accept_stream(struct replay *p, bruit_time now)
{
    struct bruit_addr addr = get_addr(&p->reader);
    uint32_t expected = br_read_u32(&p->reader), stream = 0;
    if (p->reader.failed)
        return;
    if (bruit_stream_accepted(p->engine, &addr, &stream, now) != 0)
        stream = 0;
    if (stream != expected)
        p->mistake = "the engine gave a connection another number: it is not the engine that was recorded, or that "
                     "one lacked memory";
}

static void stored(struct replay *p, bruit_time now)
{
    uint64_t token = br_read_u64(&p->reader);
    int status = (int)(int32_t)br_read_u32(&p->reader);
    if (!p->reader.failed)
        (void)bruit_stored(p->engine, token, status, now);
}

static void fail_send(struct replay *p, bruit_time now)
{
    uint64_t token = br_read_u64(&p->reader);
    int error = (int)(int32_t)br_read_u32(&p->reader);
    if (!p->reader.failed)
        (void)bruit_send_failed(p->engine, token, error, now);
}

static void loaded(struct replay *p)
{
    struct bruit_bytes space = get_bytes(&p->reader), key = get_bytes(&p->reader),
                       value = get_bytes(&p->reader);
    if (!p->reader.failed && br_scenario_load(p->engine, space, key, value) != 0)
        p->mistake = "a module does not take what it had stored";
}

static void put_value(struct replay *p, enum br_record_type type, bruit_time now)
{
    struct br_reader *r = &p->reader;
    struct bruit_kv_write how = {.struct_size = sizeof how};
    struct bruit_bytes key = get_bytes(r), value = get_bytes(r);
    uint32_t request;
    if (type != BR_RECORD_PUT) {
        how.lifetime = (enum bruit_kv_lifetime)br_read_u8(r);
        how.ttl = br_read_u64(r);
        how.owner = get_bytes(r);
    }
    if (type == BR_RECORD_PUT_AWAITED) {
        how.ack = br_read_u8(r);
        how.ack_zones = br_read_u8(r);
    }
    if (!r->failed)
        (void)bruit_kv_put(p->engine, key, value, &how, how.ack > 0 ? &request : NULL, now);
}

static void input(struct replay *p, bruit_time now)
{
    struct br_reader *r = &p->reader;
    struct bruit_addr addr;
    struct bruit_bytes bytes;
    uint32_t stream;
    int error;
    p->result->inputs++;
    switch ((enum bruit_sim_input_type)br_read_u8(r)) {
    case BRUIT_SIM_IN_DATAGRAM:
        addr = get_addr(r);
        bytes = get_bytes(r);
        if (!r->failed)
            (void)bruit_recv_datagram(p->engine, &addr, bytes, now);
        return;
    case BRUIT_SIM_IN_TICK: (void)bruit_tick(p->engine, now); return;
    case BRUIT_SIM_IN_ACCEPTED: accept_stream(p, now); return;
    case BRUIT_SIM_IN_OPENED: (void)bruit_stream_opened(p->engine, br_read_u32(r), now); return;
    case BRUIT_SIM_IN_SENT: (void)bruit_stream_sent(p->engine, br_read_u32(r), now); return;
    case BRUIT_SIM_IN_BYTES:
        stream = br_read_u32(r);
        bytes = get_bytes(r);
        (void)bruit_recv_stream(p->engine, stream, bytes, now);
        return;
    case BRUIT_SIM_IN_CLOSED:
        stream = br_read_u32(r);
        error = (int)(int32_t)br_read_u32(r);
        (void)bruit_stream_closed(p->engine, stream, error, now);
        return;
    case BRUIT_SIM_IN_JOIN: join(p, now); return;
    case BRUIT_SIM_IN_LEAVE: (void)bruit_leave(p->engine, br_read_u64(r), now); return;
    case BRUIT_SIM_IN_ANNOUNCE: (void)bruit_announce_restart(p->engine, now); return;
    case BRUIT_SIM_IN_STOP: {
        enum bruit_stop_kind kind = (enum bruit_stop_kind)br_read_u32(r);
        (void)bruit_stop(p->engine, kind, BRUIT_STOP_LIMIT, br_read_u64(r), now);
        return;
    }
    case BRUIT_SIM_IN_PULLED: pull(p, UINT32_MAX, now); return;
    case BRUIT_SIM_IN_STORED: stored(p, now); return;
    case BRUIT_SIM_IN_UNSENT: fail_send(p, now); return;
    case BRUIT_SIM_IN_LOADED: loaded(p); return;
    }
    br_reader_fail(r);
}

/* The payload is zeros. */
static void send_event(struct replay *p, bruit_time now)
{
    struct bruit_bytes name = get_bytes(&p->reader);
    uint32_t size = br_read_u32(&p->reader);
    uint8_t *payload = size > (1u << 24) ? NULL : calloc(1, (size_t)size + 1);
    if (payload == NULL)
        br_reader_fail(&p->reader);
    if (!p->reader.failed)
        (void)bruit_user_event(p->engine, name, br_bytes(payload, size), false, now);
    free(payload);
}

static void request_topic(struct replay *p, bruit_time now)
{
    struct br_topic_request request = {.kind = (enum br_topic_request_kind)br_read_u8(&p->reader)};
    request.name = get_bytes(&p->reader);
    for (size_t i = 0; i < 3; i++)
        request.values[i] = br_read_u64(&p->reader);
    if (!p->reader.failed)
        (void)br_scenario_topic_request(p->engine, &request, now);
}

static void start_query(struct replay *p, bruit_time now)
{
    struct bruit_query_params params = {.struct_size = sizeof params, .until = BRUIT_QUERY_UNTIL_RESPONDED};
    uint32_t request;
    params.name = get_bytes(&p->reader);
    params.timeout = br_read_u64(&p->reader);
    if (!p->reader.failed)
        (void)bruit_query_start(p->engine, &params, &request, now);
}

static void set_seeds(struct replay *p, bruit_time now)
{
    struct bruit_seed seeds[UINT8_MAX];
    size_t count = br_read_u8(&p->reader);
    for (size_t i = 0; i < count; i++)
        seeds[i] = (struct bruit_seed){.addr = get_addr(&p->reader)};
    if (!p->reader.failed)
        (void)bruit_seeds_set(p->engine, seeds, count, 0, now);
}

static void change_key(struct replay *p)
{
    uint8_t how = br_read_u8(&p->reader);
    struct bruit_bytes key = get_bytes(&p->reader);
    if (how == BR_SECRET_ADD)
        (void)bruit_key_add(p->engine, key);
    else if (how == BR_SECRET_USE)
        (void)bruit_key_use(p->engine, key);
    else
        (void)bruit_key_remove(p->engine, key);
}

/* ------------------------------------------------------------------ the whole */

static void stop(struct replay *p)
{
    if (br_read_u64(&p->reader) != bruit_view_checksum(p->engine))
        p->mistake = "at the end of a life the members are not those that were recorded";
    bruit_engine_free(p->engine);
    p->engine = NULL;
}

static void set_timeouts(struct replay *p)
{
    struct br_timeouts timeouts;
    timeouts.cut_off = br_read_u64(&p->reader);
    timeouts.reconnect = br_read_u64(&p->reader);
    timeouts.tombstone = br_read_u64(&p->reader);
    timeouts.service_grace = br_read_u64(&p->reader);
    br_timeouts_apply(&timeouts, p->engine);
}

static bool is_sealed_whole(struct bruit_bytes file)
{
    size_t size = file.size - sizeof(uint64_t);
    return file.size >= sizeof(uint64_t) &&
           br_load_u64(file.data + size) == br_record_checksum(BR_RECORD_CHECKSUM_BASIS, file.data, size);
}

static void end(struct replay *p, bool is_sealed)
{
    p->result->recorded_hash = br_read_u64(&p->reader);
    (void)br_read_u64(&p->reader);
    if (is_sealed)
        (void)br_read_u64(&p->reader);
    if (!p->reader.failed && ((is_sealed && !p->is_whole) || br_reader_left(&p->reader) > 0))
        p->mistake = "the file is damaged: it has changed since it was recorded";
    p->result->has_end = !p->reader.failed;
}

static void replay_entry(struct replay *p)
{
    struct br_reader *r = &p->reader;
    enum br_record_type type = (enum br_record_type)br_read_u8(r);
    bruit_time now = br_read_u64(r);
    uint32_t request;
    if (type == BR_RECORD_START) {
        start(p, now);
    } else if (type == BR_RECORD_PRELUDE) {
        p->entropy_counter = br_read_u64(r);
        p->profile_suspicion = br_read_u64(r);
        p->generation = br_read_u64(r);
    } else if (type == BR_RECORD_BIRTH) {
        p->wall_clock = br_read_u64(r);
    } else if (type == BR_RECORD_END || type == BR_RECORD_SEALED_END) {
        end(p, type == BR_RECORD_SEALED_END);
    } else if (p->engine == NULL || now < p->engine->core.now * (type != BR_RECORD_STOP)) {
        p->mistake = "an input to no engine, or from the past";
    } else {
        struct bruit_bytes bytes;
        switch (type) {
        case BR_RECORD_KNOWN:
        case BR_RECORD_KNOWN_LIVES:
            p->has_lives = type == BR_RECORD_KNOWN_LIVES || br_core_watches(&p->engine->core);
            know(p);
            break;
        case BR_RECORD_PULLING: pull(p, br_read_u32(r), now); break;
        case BR_RECORD_TIMEOUTS: set_timeouts(p); break;
        case BR_RECORD_OLDER: break;
        case BR_RECORD_WALL: bruit_kv_wall_time(p->engine, br_read_u64(r), now); break;
        case BR_RECORD_CLOCKS: set_clocks(p); break;
        case BR_RECORD_INPUT: input(p, now); break;
        case BR_RECORD_META:
            bytes = get_bytes(r);
            (void)bruit_set_meta(p->engine, bytes, now);
            break;
        case BR_RECORD_KEY: change_key(p); break;
        case BR_RECORD_FORGET:
        case BR_RECORD_FORCE_LEAVE:
            bytes = get_bytes(r);
            (void)bruit_force_leave(p->engine, bytes, type == BR_RECORD_FORGET, &request, now);
            break;
        case BR_RECORD_PUT:
        case BR_RECORD_PUT_ENDING:
        case BR_RECORD_PUT_AWAITED: put_value(p, type, now); break;
        case BR_RECORD_SEEDS: set_seeds(p, now); break;
        case BR_RECORD_OFFER: br_scenario_offer(p->engine, br_read_u8(r), now); break;
        case BR_RECORD_TOPIC: request_topic(p, now); break;
        case BR_RECORD_EVENT: send_event(p, now); break;
        case BR_RECORD_QUERY: start_query(p, now); break;
        case BR_RECORD_STOP: stop(p); break;
        default: br_reader_fail(r); break;
        }
    }
    if (r->failed && p->mistake == NULL)
        p->mistake = "an entry is cut short, or of a kind that does not exist";
}

static uint8_t *load(const char *path, size_t *size, char *why, size_t why_size)
{
    FILE *file = fopen(path, "rb");
    uint8_t *data = NULL;
    size_t capacity = 1 << 16;
    *size = 0;
    while (file != NULL && capacity <= FILE_SIZE_MAX) {
        uint8_t *more = realloc(data, capacity);
        if (more == NULL)
            break;
        data = more;
        *size += fread(data + *size, 1, capacity - *size, file);
        if (*size < capacity)
            break;
        capacity *= 2;
    }
    bool is_bad = file == NULL || data == NULL || ferror(file) != 0 || capacity > FILE_SIZE_MAX;
    if (is_bad)
        (void)snprintf(why, why_size, "cannot read %s: %s", path,
                       file == NULL ? strerror(errno) : "too large, or no memory");
    if (file != NULL)
        (void)fclose(file);
    if (is_bad) {
        free(data);
        return NULL;
    }
    return data;
}

int br_replay(const char *path, void (*on_trace)(void *context, const struct bruit_trace_record *record),
              void *context, struct br_replay_result *result, char *why, size_t why_size)
{
    size_t size;
    *result = (struct br_replay_result){0};
    uint8_t *data = load(path, &size, why, why_size);
    struct replay *p = calloc(1, sizeof *p);
    int status = data == NULL ? BRUIT_EIO : p == NULL ? BRUIT_ENOMEM : 0;
    if (status == 0) {
        p->result = result;
        p->on_trace = on_trace;
        p->context = context;
        p->is_whole = is_sealed_whole(br_bytes(data, size));
        br_reader_init(&p->reader, br_bytes(data, size));
        struct bruit_bytes magic = br_read_bytes(&p->reader, BR_RECORD_MAGIC_SIZE);
        if (!br_bytes_equal(magic, br_bytes_text(BR_RECORD_MAGIC)))
            p->mistake =
                "it begins as no recording of this version does: make one with bruit sim run --record";
        while (p->mistake == NULL && !result->has_end && br_reader_left(&p->reader) > 0)
            replay_entry(p);
        if (p->mistake != NULL) {
            (void)snprintf(why, why_size, "%s, at byte %zu: %s", path, size - br_reader_left(&p->reader),
                           p->mistake);
            status = BRUIT_EFORMAT;
            result->has_diverged = p->is_whole && !p->lacks_cipher;
        }
        bruit_engine_free(p->engine);
        if (p->has_cipher)
            bruit_cipher_openssl_close(&p->cipher);
    }
    free(p);
    free(data);
    return status;
}
