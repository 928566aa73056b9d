/*
 * The C side of the package internal/engine: one engine, and a module that passes its hooks on to Go.
 *
 * Each member has a WebAssembly instance of its own, so the statics here are not shared. Go calls the engine's other
 * functions directly (CMakeLists.txt lists them). It knows the layout of only the three structs below.
 */
#include "glue.h"

#include "base/check.h"
#include "engine/counters.h"
#include "engine/veto.h"

#include <bruit/bruit.h>

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(sizeof(struct bruit_bytes) == 2 * sizeof(void *), "see memory.go");
_Static_assert(sizeof(struct bruit_addr) == 24 && offsetof(struct bruit_addr, port) == 20, "see memory.go");
_Static_assert(sizeof(struct bruit_cidr) == 18, "see engine.go");

#define UNUSED __attribute__((unused))

static struct bruit_engine *engine;
static struct bruit_host *host;

_Noreturn void br_check_failed(const char *file, int line, const char *expression)
{
    go_panic(file, line, expression);
}

_Noreturn void br_check_misuse(const char *sentence)
{
    go_panic(__FILE__, __LINE__, sentence);
}

/* The engine asks this of the status module, which is not linked. */
bool bruit_is_cut_off(UNUSED const struct bruit_engine *asker)
{
    return false;
}

/* ---- memory: that of WebAssembly never shrinks, but Go can give the pages of a free block back ---- */

/* As glibc's threshold for mmap(). A smaller block is not worth a system call and new page faults. */
#define LARGE_BLOCK (128u << 10)

void release(void *block)
{
    size_t size = malloc_usable_size(block);
    if (size >= LARGE_BLOCK)
        go_discard(block, size); /* first, because free() keeps its lists in the block */
    free(block);
}

/* realloc() would free a large block behind our back. */
static void *resize(UNUSED void *context, void *old, size_t old_size, size_t new_size)
{
    if (new_size > 0 && old_size < LARGE_BLOCK)
        return realloc(old, new_size);
    void *block = new_size > 0 ? malloc(new_size) : NULL;
    if (block != NULL)
        memcpy(block, old, old_size < new_size ? old_size : new_size);
    if (block != NULL || new_size == 0)
        release(old);
    return block;
}

/* ---- hooks: go_member() describes the members that the next call is about ---- */

static void describe(const struct bruit_member *m)
{
    go_member(m->name, &m->addr, m->meta, m->versions, m->state, m->cause == BRUIT_CAUSE_CRASHED, m->life);
}

static bool describe_node(bruit_node node)
{
    struct bruit_member member;
    bool is_known = bruit_member_get(bruit_host_engine(host), node, &member) == 0;
    if (is_known)
        describe(&member);
    return is_known;
}

static void on_member(UNUSED void *self, bruit_node node, uint32_t changes)
{
    if (changes < BRUIT_CHANGE_CONFLICT && describe_node(node))
        go_changed(changes & BRUIT_CHANGE_FORGOTTEN);
}

/* A quick restart may bring other versions, which on_member() does not report. */
static void on_process(void *self, bruit_node node)
{
    on_member(self, node, 0);
}

static void on_ack(UNUSED void *self, bruit_node node, bruit_time rtt, struct bruit_bytes payload)
{
    if (describe_node(node))
        go_acked(rtt, payload);
}

static void on_sync(UNUSED void *self, const struct bruit_sync *sync)
{
    for (size_t i = 0; i < sync->member_count; i++)
        describe(bruit_sync_member(sync, i));
    go_sync(sync->stream, sync->join, sync->wants_state);
}

static const char *describe_listed(UNUSED void *context, const struct bruit_member *member, UNUSED size_t index)
{
    describe(member);
    return NULL;
}

/* `lives` has a run ID for each member of the state, and the sender comes first. memberlist sends none. */
static void on_look(const struct br_stream *stream, const struct br_their_state *state)
{
    struct bruit_bytes lives = stream->pushpull.header.lives;
    (void)br_veto_state(&engine->core, &(struct bruit_env){.check_merge = describe_listed}, state); /* refuses none */
    go_looked(stream->number, lives.size < 4 ? 0 : br_life_number(br_load_u32(lives.data)));
}

static const char *check_member(UNUSED void *context, const struct bruit_member *member)
{
    describe(member);
    return go_admits() ? NULL : "the application has not accepted it";
}

static bool wants_stream_ping(UNUSED void *context, const struct bruit_member *member)
{
    return go_wants_stream_ping(member->name);
}

static void trace(UNUSED void *context, const struct bruit_trace_record *record)
{
    char text[1024];
    (void)bruit_trace_text(record, text, sizeof text); /* a longer line is cut */
    go_trace(record->level, bruit_trace_name(record), text);
}

static int init(UNUSED void *self, struct bruit_host *given)
{
    host = given;
    struct bruit_hooks hooks = {.struct_size = sizeof hooks,
                                .on_unclaimed = go_message,
                                .on_sync = on_sync,
                                .export_state = go_export_state,
                                .merge_state = go_merge_state,
                                .on_pong = go_pong,
                                .on_process = on_process};
    return bruit_host_hooks(host, &hooks);
}

/* ---- what Go calls ---- */

#define SET(field) c->field = (__typeof__(c->field))go_setting(#field)

static void take_settings(struct bruit_config *c)
{
    SET(bind_port), SET(protocol), SET(delegate_min), SET(delegate_max), SET(delegate_current);
    SET(seed), SET(wall_clock), SET(memory_max), SET(streams_max), SET(stream_timeout);
    SET(probe_interval), SET(probe_timeout), SET(indirect_checks), SET(stream_pings), SET(watch);
    SET(suspicion_mult), SET(suspicion_max_mult), SET(awareness_max), SET(dead_reclaim);
    SET(gossip_interval), SET(gossip_nodes), SET(retransmit_mult), SET(gossip_to_the_dead);
    SET(push_pull_interval), SET(packet_size_max), SET(compression);
    SET(label_skip_inbound), SET(verify_incoming), SET(verify_outgoing);
}

const char *start(struct bruit_bytes name, const struct bruit_addr *addr, struct bruit_bytes meta,
                  struct bruit_bytes label, const struct bruit_cidr *cidrs, size_t cidr_count, bruit_time now)
{
    static const struct bruit_cipher cipher = {sizeof cipher, NULL, go_key_new, go_key_free, go_seal, go_unseal};
    static const struct bruit_module module = {.struct_size = sizeof module,
                                               .name = "go",
                                               .init = init,
                                               .on_member = on_member,
                                               .ack_payload = go_ack_payload,
                                               .on_ack = on_ack};
    static const struct bruit_module *const modules[] = {&module};
    struct bruit_env env = {.struct_size = sizeof env,
                            .entropy = go_entropy,
                            .cipher = &cipher,
                            .trace = trace,
                            .trace_level = BRUIT_TRACE_DEBUG,
                            .check_member = check_member,
                            .wants_stream_ping = wants_stream_ping,
                            .resize = resize};
    struct bruit_config c;
    BR_ASSERT(engine == NULL);
    bruit_config_lan(&c);
    take_settings(&c);
    c.repeats_refutations = true;
    c.retry_interval = 0;    /* the application decides whom to join */
    c.early_sync_budget = 0; /* an early sync would bring the state that NotifyMerge has just refused */
    c.name = name, c.advertise = *addr, c.meta = meta, c.label = label;
    c.cidrs = cidrs, c.cidr_count = cidr_count, c.modules = modules, c.module_count = 1;
    int status = bruit_engine_new(&engine, &c, &env, now);
    if (status != 0)
        return bruit_config_check(&c) != NULL ? bruit_config_check(&c) : bruit_strerror(status);
    engine->wire.packet_inflate_max = (size_t)go_setting("packet_inflate_max");
    go_started(engine, host);
    return NULL;
}

const char *limit_sources(const char *variable)
{
    static char why[320];
    const struct bruit_sources sources = {.variable = variable, .is_own = go_is_own};
    return bruit_sources_limit(engine, &sources, why, sizeof why) == 0 ? NULL : why;
}

const char *refusal(const struct bruit_addr *addr)
{
    return bruit_sources_admit(engine, addr) ? NULL : bruit_drop_text(br_sources_reason(engine));
}

int64_t join(const struct bruit_addr *addr, bruit_time now)
{
    uint32_t request;
    int status = bruit_join(engine, &(struct bruit_join_target){.addr = *addr}, 1, 0, &request, now);
    return status != 0 ? status : (int64_t)request;
}

int look(const struct bruit_addr *addr, struct bruit_bytes name, bruit_time now)
{
    struct br_look what = {.expected = br_identity_of(name, addr), .reason = BR_LOOK_DRIVER, .on_answer = on_look};
    bruit_host_input(host, now);
    return br_stream_look(engine, addr, &what);
}

bruit_time pull(uint8_t *buffer, size_t capacity, bruit_time now)
{
    struct bruit_datagram d;
    struct bruit_stream_op op;
    struct bruit_event event;
    for (;;) {
        if (bruit_next_datagram(engine, buffer, capacity, &d, now))
            go_datagram(d.size, &d.to, d.name, d.token, d.wants_refusal);
        else if (bruit_next_stream_op(engine, &op))
            go_stream(op.type, op.stream, &op.to, op.bytes, op.is_watched);
        else if (!bruit_next_event(engine, &event))
            return bruit_deadline(engine);
        else if (event.type == BRUIT_EVENT_JOIN_DONE)
            go_joined(event.request, event.join.results->error, event.join.results->text);
        else if (event.type == BRUIT_EVENT_META_DONE || event.type == BRUIT_EVENT_STOP_DONE)
            go_spread(event.type == BRUIT_EVENT_STOP_DONE);
        else if (event.type == BRUIT_EVENT_CONFLICT && describe_node(event.node))
            go_conflict(&event.addr);
    }
}

int pack(const struct bruit_addr *to, struct bruit_bytes name, const struct bruit_bytes *messages, size_t count,
         uint8_t *buffer, size_t capacity, size_t *size)
{
    host->recipient = br_view_find_text(&engine->core.view, name);
    return bruit_host_pack(host, to, messages, count, buffer, capacity, size);
}

int frame(const struct bruit_addr *to, struct bruit_bytes message, bruit_time now)
{
    struct bruit_stream_op open, op;
    int status = bruit_host_deliver(host, to, message, 0);
    if (status != 0)
        return status;
    bool is_opening = bruit_next_stream_op(engine, &open) && open.type == BRUIT_STREAM_OPEN;
    BR_ASSERT(is_opening);
    status = bruit_stream_opened(engine, open.stream, now);
    while (status == 0 && bruit_next_stream_op(engine, &op)) {
        BR_ASSERT(op.stream == open.stream);
        go_frame(op.bytes);
        status = op.type == BRUIT_STREAM_SEND ? bruit_stream_sent(engine, op.stream, now) : BRUIT_ENOMEM;
    }
    return status != 0 ? status : bruit_stream_closed(engine, open.stream, 0, now);
}

void count(void)
{
    const struct br_counters *c = br_engine_counters(engine);
    struct bruit_stats stats;
    bruit_stats_get(engine, &stats);
    go_counts(stats.health, stats.rumours, c->alive, c->suspect, c->dead, c->degraded_probes, c->degraded_timeouts,
              c->local_state, c->remote_state);
}
