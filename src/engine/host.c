/*
 * The module host: calls the hooks and provides the services (<bruit/module.h>).
 *
 * Hooks run after a change is complete and a message is decoded. A service never calls the module that uses it before
 * it returns.
 */
#include "module/host.h"

#include "base/check.h"
#include "base/time.h"
#include "engine/document.h"
#include "engine/engine.h"
#include "member/pick.h"

/* ---- hooks ---- */

void br_engine_member_changed(struct bruit_engine *engine, uint32_t slot)
{
    if (!br_view_is_live(&engine->core.view, slot))
        br_links_forget(&engine->links, slot);
    br_watch_member_changed(&engine->watch, slot);
}

void br_hosts_changed(struct bruit_engine *engine, uint32_t slot, uint32_t changes)
{
    if (changes == 0)
        return;
    br_view_note(&engine->core.view, slot, changes);
    if (changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_UPDATED) && br_view_is_live(&engine->core.view, slot))
        br_seeds_member_joined(engine, slot);
    else if (changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT))
        br_seeds_member_gone(engine, slot, changes & BRUIT_CHANGE_FAILED);
    br_absent_review(engine, slot);
    br_hosts_told(engine, slot, changes);
}

void br_hosts_told(struct bruit_engine *engine, uint32_t slot, uint32_t changes)
{
    BR_ASSERT_SLOW(br_view_is_known(&engine->core.view, slot));
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].module->on_member != NULL)
            engine->hosts[i].module->on_member(engine->hosts[i].state, slot, changes);
}

void br_hosts_conflict(struct bruit_engine *engine, uint32_t slot, const struct bruit_addr *claimant)
{
    br_hosts_told(engine, slot, BRUIT_CHANGE_CONFLICT);
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].hooks.on_conflict != NULL)
            engine->hosts[i].hooks.on_conflict(engine->hosts[i].state, slot, claimant);
}

void br_hosts_user_message(struct bruit_engine *engine, struct bruit_bytes message,
                           const struct bruit_addr *from)
{
    uint8_t owner = message.size == 0 ? 0 : engine->message_owner[message.data[0]];
    engine->core.counters.user_in++;
    engine->core.counters.user_bytes_in += message.size;
    if (owner == 0) {
        for (size_t i = 0; i < engine->host_count; i++)
            if (engine->hosts[i].hooks.on_unclaimed != NULL &&
                engine->hosts[i].hooks.on_unclaimed(engine->hosts[i].state, message, from))
                return;
        br_core_drop(&engine->core, BRUIT_DROP_UNCLAIMED_MESSAGE);
        return;
    }
    const struct bruit_host *host = &engine->hosts[owner - 1];
    host->module->on_message(host->state, message, br_bytes(message.data + 1, message.size - 1), from);
}

/* Handles are never used twice, so each module simply looks whether it is one of its own. */
void br_hosts_wake(struct bruit_engine *engine, bool fresh)
{
    const struct br_broadcast *broadcast = &engine->broadcast;
    br_gossip_wake(&engine->gossip, br_broadcast_waits(broadcast),
                   fresh && br_broadcast_has_untold(broadcast), engine->core.now);
    if (engine->core.capabilities != 0)
        br_gossip_wake_peers(&engine->gossip, br_broadcast_peers(broadcast),
                             fresh && br_broadcast_untold_peers(broadcast) != 0, engine->core.now);
}

void br_hosts_tell_done(struct bruit_engine *engine, bruit_handle handle)
{
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].module->on_broadcast_done != NULL)
            engine->hosts[i].module->on_broadcast_done(engine->hosts[i].state, handle, BRUIT_OK);
}

void br_hosts_broadcast_done(struct bruit_engine *engine)
{
    bruit_handle handle;
    while ((handle = br_broadcast_next_done(&engine->broadcast)) != 0)
        br_hosts_tell_done(engine, handle);
}

/* What is to be done at once is not late: taken as it is, a 0 would say that we were stalled since time began. */
static bruit_time deadline_of(const struct bruit_host *host)
{
    bruit_time deadline = host->module->deadline == NULL ? BRUIT_NEVER : host->module->deadline(host->state);
    return deadline == 0 ? host->engine->core.now : deadline;
}

bruit_time br_hosts_deadline(const struct bruit_engine *engine)
{
    bruit_time next = BRUIT_NEVER;
    for (size_t i = 0; i < engine->host_count; i++)
        next = br_time_min(next, deadline_of(&engine->hosts[i]));
    return next;
}

void br_hosts_tick(struct bruit_engine *engine)
{
    for (size_t i = 0; i < engine->host_count; i++)
        if (deadline_of(&engine->hosts[i]) <= engine->core.now && engine->hosts[i].module->on_time != NULL)
            engine->hosts[i].module->on_time(engine->hosts[i].state);
}

/* ---- questions ---- */

void br_host_carry(struct bruit_host *host, const struct br_carrier *carrier)
{
    host->engine->carrier = *carrier;
}

static bool claims(const struct bruit_module *module, struct bruit_bytes name)
{
    for (size_t i = 0; i < module->question_count; i++)
        if (br_bytes_equal(br_bytes_string(module->questions[i]), name))
            return true;
    return false;
}

bool br_host_question(struct bruit_host *host, const struct bruit_question *question)
{
    struct bruit_engine *engine = host->engine;
    for (size_t i = 0; i < engine->host_count; i++)
        if (claims(engine->hosts[i].module, question->name)) {
            engine->hosts[i].module->on_question(engine->hosts[i].state, question);
            return true;
        }
    return br_tls_answer(host, question);
}

void br_host_answered(struct bruit_host *host, uint32_t asker, const struct bruit_answer *answer)
{
    BR_ASSERT(asker < BR_MODULES_MAX);
    const struct bruit_host *home = &host->engine->hosts[asker];
    if (home->module->on_answer != NULL)
        home->module->on_answer(home->state, answer);
}

int bruit_host_ask(struct bruit_host *host, const char *name, struct bruit_bytes payload, bool until_all,
                   uint32_t *ask)
{
    const struct br_carrier *carrier = &host->engine->carrier;
    if (carrier->ask == NULL)
        return BRUIT_ENOENT;
    return carrier->ask(carrier->self, (uint32_t)(host - host->engine->hosts), name, payload, until_all, ask);
}

int bruit_host_answer(struct bruit_host *host, uint64_t question, struct bruit_bytes payload)
{
    const struct br_carrier *carrier = &host->engine->carrier;
    return carrier->answer == NULL ? BRUIT_ENOENT : carrier->answer(carrier->self, question, payload);
}

size_t bruit_host_answer_room(struct bruit_host *host, uint64_t question)
{
    const struct br_carrier *carrier = &host->engine->carrier;
    return carrier->answer_room == NULL ? 0 : carrier->answer_room(carrier->self, question);
}

int br_host_key(struct bruit_host *host, enum br_key_change change, struct bruit_bytes key)
{
    switch (change) {
    case BR_KEY_ADD: return bruit_key_add(host->engine, key);
    case BR_KEY_USE: return bruit_key_use(host->engine, key);
    case BR_KEY_REMOVE: return bruit_key_remove(host->engine, key);
    }
    return BRUIT_EINVAL;
}

/* ---- services ---- */

#define HOOKS_SIZE_0_7 (offsetof(struct bruit_hooks, on_uplink) + sizeof(void (*)(void)))

int bruit_host_hooks(struct bruit_host *host, const struct bruit_hooks *given)
{
    struct bruit_engine *engine = host->engine;
    struct bruit_hooks hooks = {0};
    bool is_starting = engine->core.self == 0;
    if (!is_starting || given->struct_size < HOOKS_SIZE_0_7 || given->struct_size > sizeof hooks)
        return BRUIT_EINVAL;
    memcpy(&hooks, given, given->struct_size);
    bool has_channel = hooks.on_link_message != NULL;
    if (hooks.link_message_max > BRUIT_LINK_MESSAGE_MAX ||
        (host->hooks.on_link_message != NULL && !has_channel) ||
        (has_channel && strlen(host->module->name) > BR_LINK_CHANNEL_NAME_MAX))
        return BRUIT_EINVAL;
    host->hooks = hooks;
    if (has_channel) {
        br_links_add_channel(&engine->links, (unsigned)(host - engine->hosts), host->module->name,
                             hooks.link_message_max == 0 ? 65536 : (uint32_t)hooks.link_message_max,
                             hooks.link_resumes);
        br_reuse_add_channel(engine);
        br_life_take_links(engine);
    }
    return 0;
}

void bruit_host_trace(const struct bruit_host *host, int level, const char *text)
{
    const struct br_tracer *tracer = &host->engine->core.tracer;
    const char *name = host->module->name;
    if (level <= BRUIT_TRACE_ERROR)
        BR_TRACE(tracer, module_error, .name = name, .text = br_bytes_string(text));
    else if (level == BRUIT_TRACE_WARN)
        BR_TRACE(tracer, module_warning, .name = name, .text = br_bytes_string(text));
    else if (level == BRUIT_TRACE_INFO)
        BR_TRACE(tracer, module_info, .name = name, .text = br_bytes_string(text));
    else
        BR_TRACE(tracer, module_debug, .name = name, .text = br_bytes_string(text));
}

struct peer_choice {
    const struct bruit_host *host;
    bool (*fits)(void *self, bruit_node node);
};

static bool fits_choice(const void *context, uint32_t slot)
{
    const struct peer_choice *choice = context;
    const struct bruit_host *host = choice->host;
    const struct br_core *core = &host->engine->core;
    uint8_t capability = host->module->capability;
    return slot != core->self && core->view.state[slot] == BRUIT_ALIVE &&
           (core->view.capabilities[slot] & capability) == capability &&
           (choice->fits == NULL || choice->fits(host->state, slot));
}

size_t bruit_host_pick(struct bruit_host *host, bruit_node *out, size_t count,
                       bool (*fits)(void *self, bruit_node node))
{
    return br_pick(&host->engine->core.view, &host->rng, count < BR_PICK_MAX ? (uint32_t)count : BR_PICK_MAX,
                   fits_choice, &(struct peer_choice){host, fits}, out);
}

bruit_time bruit_host_now(const struct bruit_host *host)
{
    return host->engine->core.now;
}

uint64_t bruit_host_random(struct bruit_host *host)
{
    return br_rng_u64(&host->rng);
}

uint64_t bruit_host_random_below(struct bruit_host *host, uint64_t bound)
{
    return br_rng_time_below(&host->rng, bound);
}

void *bruit_host_resize(struct bruit_host *host, void *old, size_t old_size, size_t new_size)
{
    return br_alloc_resize(&host->engine->core.alloc, old, old_size, new_size);
}

const struct bruit_env *br_host_env(const struct bruit_host *host)
{
    return &host->engine->env;
}

struct br_alloc *br_host_alloc(struct bruit_host *host)
{
    return &host->engine->core.alloc;
}

void bruit_host_input(struct bruit_host *host, bruit_time now)
{
    br_engine_input(host->engine, now);
}

const struct br_tracer *br_host_tracer(const struct bruit_host *host)
{
    return &host->engine->core.tracer;
}

bool br_host_has_capabilities(const struct bruit_host *host)
{
    return host->engine->core.capabilities != 0;
}

void br_host_tell_modules(struct bruit_host *host, bruit_node node, uint32_t changes)
{
    for (size_t i = 0; i < host->engine->host_count; i++) {
        const struct bruit_host *other = &host->engine->hosts[i];
        if (other != host && other->module->on_member != NULL)
            other->module->on_member(other->state, node, changes);
    }
}

void bruit_host_drop(struct bruit_host *host, enum bruit_drop reason)
{
    if ((unsigned)reason < BRUIT_DROP_COUNT)
        br_core_drop(&host->engine->core, reason);
}

const struct bruit_config *bruit_host_config(const struct bruit_host *host)
{
    return &host->engine->core.config;
}

uint32_t bruit_host_join_flags(const struct bruit_host *host)
{
    return br_join_flags(&host->engine->join);
}

const struct bruit_engine *bruit_host_engine(const struct bruit_host *host)
{
    return host->engine;
}

void br_host_doubt(struct bruit_host *host)
{
    struct bruit_engine *engine = host->engine;
    if (engine->core.now < engine->lossy_until || engine->is_repairing)
        br_sync_doubt(&engine->sync, br_successors_first(&engine->gossip.successors), engine->core.now);
}

void br_host_set_on_silence(struct bruit_host *host, void (*on_silence)(void *self, bruit_node node))
{
    host->on_silence = on_silence;
}

void br_host_tell_force_leave(struct bruit_host *host, struct bruit_bytes name)
{
    struct bruit_engine *engine = host->engine;
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].on_force_leave != NULL)
            engine->hosts[i].on_force_leave(engine->hosts[i].state, name);
}

void br_host_tell_dismissal(struct bruit_host *host, struct bruit_bytes name)
{
    const struct bruit_engine *engine = host->engine;
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].on_dismissal != NULL)
            engine->hosts[i].on_dismissal(engine->hosts[i].state, name);
}

void br_host_set_on_dismissal(struct bruit_host *host, void (*on_dismissal)(void *self, struct bruit_bytes name))
{
    host->on_dismissal = on_dismissal;
}

void br_host_set_on_force_leave(struct bruit_host *host, void (*on_force_leave)(void *self, struct bruit_bytes name))
{
    host->on_force_leave = on_force_leave;
}

bruit_node br_host_peer_successor(struct bruit_host *host)
{
    BR_ASSERT(host->module->capability != 0);
    return br_successors_find_peers(&host->engine->gossip.successors, host->module->capability)[0];
}

size_t bruit_host_message_room(const struct bruit_host *host)
{
    return br_carry_room(host->engine);
}

/* Nobody to tell, or what no packet could hold, would wait for ever. */
static bool may_tell_peers(const struct bruit_engine *engine, uint8_t capability, struct bruit_bytes message)
{
    unsigned bit = br_broadcast_order_of(capability) - BR_BROADCAST_ORDERS;
    return engine->core.view.peer_count[bit] > 1 &&
           message.size + BR_BROADCAST_OVERHEAD <= engine->broadcast.room_whole;
}

bruit_handle bruit_host_broadcast(struct bruit_host *host, struct bruit_bytes message, uint32_t order)
{
    struct bruit_engine *engine = host->engine;
    uint8_t capability = host->module->capability;
    uint64_t handle = 0;
    if (capability != 0 && !may_tell_peers(engine, capability, message))
        return 0;
    if (capability != 0)
        order = br_broadcast_order_of(capability);
    else if (order >= BR_BROADCAST_ORDERS) /* the queues behind are those of capabilities */
        order = BR_BROADCAST_ORDERS - 1;
    if (br_carry_broadcast(engine, message, order, capability, &handle) != 0) {
        br_core_drop(&engine->core, BRUIT_DROP_BROADCASTS_FULL);
        return 0;
    }
    br_hosts_wake(engine, true);
    if (order != 1 && capability == 0) /* queries are not part of a sync, and peers have syncs of their own */
        br_host_doubt(host);
    return handle;
}

void bruit_host_withdraw(struct bruit_host *host, bruit_handle handle)
{
    br_broadcast_withdraw(&host->engine->broadcast, handle);
    br_hosts_wake(host->engine, false);
}

void bruit_host_heard(struct bruit_host *host, bruit_handle handle)
{
    struct bruit_engine *engine = host->engine;
    if (engine->core.now < engine->lossy_until)
        return; /* the more the better */
    br_broadcast_heard(&engine->broadcast, handle);
    br_hosts_wake(engine, false);
}

void br_host_cancel_broadcasts(struct bruit_host *host, bruit_handle last)
{
    BR_ASSERT(host->module->capability != 0);
    br_host_cancel_in_order(host, br_broadcast_order_of(host->module->capability), last);
}

void br_host_cancel_in_order(struct bruit_host *host, uint32_t order, bruit_handle last)
{
    br_broadcast_cancel(&host->engine->broadcast, order, last);
    br_hosts_wake(host->engine, false);
}

size_t bruit_host_queued(const struct bruit_host *host, uint32_t order)
{
    if (host->module->capability != 0)
        order = br_broadcast_order_of(host->module->capability);
    else if (order >= BR_BROADCAST_ORDERS)
        return 0;
    return br_broadcast_count(&host->engine->broadcast, order);
}

int bruit_host_send(struct bruit_host *host, const struct bruit_addr *to, struct bruit_bytes message)
{
    return br_carry_send(host->engine, to, message);
}

int br_host_send_datagram(struct bruit_host *host, const struct bruit_addr *to, struct bruit_bytes message)
{
    return br_carry_datagram(host->engine, to, message);
}

/* Notes whose the new stream is, so that a stop can wait for it. */
static int claim_stream(const struct bruit_host *host, int status)
{
    const struct br_streams *streams = &host->engine->streams;
    if (status == 0)
        streams->items[streams->count - 1]->origin = host;
    return status;
}

int bruit_host_send_stream(struct bruit_host *host, const struct bruit_addr *to, struct bruit_bytes message)
{
    if (message.size > BRUIT_STREAM_MESSAGE_MAX)
        return BRUIT_ETOOBIG;
    return claim_stream(host, br_stream_user(host->engine, to, message));
}

int bruit_host_deliver(struct bruit_host *host, const struct bruit_addr *to, struct bruit_bytes message,
                       uint64_t number)
{
    if (message.size > BRUIT_LINK_MESSAGE_MAX)
        return BRUIT_ETOOBIG;
    return claim_stream(host, br_stream_deliver(host->engine, to, message, host, number));
}

bool bruit_host_is_peer(const struct bruit_host *host, bruit_node node)
{
    const struct br_view *view = &host->engine->core.view;
    return br_view_is_listed(view, node) && br_view_is_live(view, node) &&
           (view->capabilities[node] & host->module->capability) != 0;
}

int bruit_host_store(struct bruit_host *host, struct bruit_bytes key, struct bruit_bytes value,
                     uint64_t *token)
{
    if (value.size > BRUIT_STORE_QUEUE_MAX)
        return BRUIT_EFULL;
    struct br_buf *copy = value.data == NULL ? NULL : br_buf_new(br_host_alloc(host), value);
    if (value.data != NULL && copy == NULL)
        return BRUIT_ENOMEM;
    int status = br_host_store_buf(host, key, copy, br_buf_bytes(copy).size, token);
    br_buf_drop(br_host_alloc(host), copy);
    return status;
}

int br_host_store_buf(struct bruit_host *host, struct bruit_bytes key, struct br_buf *value, size_t size,
                      uint64_t *token)
{
    return br_store_write(host->engine, (uint32_t)(host - host->engine->hosts), key, value, size, token);
}

int bruit_host_reconnect(struct bruit_host *host, const struct bruit_addr *addr)
{
    return br_stream_sync(host->engine, addr);
}

int br_host_reconnect(struct bruit_host *host, struct bruit_bytes name, const struct bruit_addr *addr)
{
    struct br_look look = {.expected = br_identity_of(name, addr), .reason = BR_LOOK_RECONNECT};
    return br_stream_look(host->engine, addr, &look);
}

int bruit_host_emit(struct bruit_host *host, const struct bruit_event *event)
{
    return br_event_push(host->engine, event);
}

int br_host_conclude(struct bruit_host *host, const struct bruit_event *event)
{
    return br_event_conclude(host->engine, event);
}

void bruit_host_leave_ready(struct bruit_host *host)
{
    host->delays_leave = false;
    br_leave_go_on(host->engine);
}
