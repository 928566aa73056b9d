/*
 * Requests of the program: join, new metadata, keys. Those that take time are answered by an event.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "module/host.h"

/* ---- join ---- */

static bool is_reachable(const struct bruit_addr *addr)
{
    return (addr->size == 4 || addr->size == 16) && addr->port != 0;
}

static int check_targets(const struct bruit_engine *engine, const struct bruit_join_target *targets,
                         size_t count)
{
    if (count == 0 || count > BR_JOIN_TARGETS_MAX)
        return BRUIT_EINVAL;
    for (size_t i = 0; i < count; i++)
        if (!is_reachable(&targets[i].addr) || targets[i].name.size > BRUIT_NAME_MAX)
            return BRUIT_EINVAL;
    return engine->leave_stage == BR_LEAVE_NOT ? 0 : BRUIT_ECLOSED;
}

static int contact(struct bruit_engine *engine, const struct bruit_join_target *target, uint32_t flags,
                   uint32_t request, uint32_t index)
{
    if (!(flags & BRUIT_JOIN_EXPECT_NAMES) || target->name.size == 0)
        return br_stream_join(engine, &target->addr, request, index);
    struct br_look look = {.expected = br_identity_of(target->name, &target->addr),
                           .request = request,
                           .index = index,
                           .reason = BR_LOOK_JOIN};
    return br_stream_look(engine, &target->addr, &look);
}

int bruit_join(struct bruit_engine *engine, const struct bruit_join_target *targets, size_t count,
               uint32_t flags, uint32_t *request, bruit_time now)
{
    br_engine_input(engine, now);
    int status = check_targets(engine, targets, count);
    if (status != 0)
        return status;
    *request = br_join_begin(&engine->join, targets, count, flags, &status);
    if (*request == 0)
        return status;
    for (uint32_t i = 0; i < count; i++) {
        status = contact(engine, &targets[i], flags, *request, i);
        if (status != 0)
            br_requests_joined(engine, *request, i, status, br_bytes(NULL, 0));
    }
    return 0;
}

bool br_host_is_join_target(const struct bruit_host *host, bruit_node node)
{
    struct bruit_addr addr = br_core_addr(&host->engine->core, node);
    for (size_t i = 0; i < BR_JOIN_PLACES; i++) {
        const struct br_join_request *request = &host->engine->join.requests[i];
        for (uint32_t j = 0; request->pending > 0 && j < request->count; j++)
            if (br_addr_equal(&request->results[j].addr, &addr))
                return true;
    }
    return false;
}

bool br_host_awaits_members(const struct bruit_host *host)
{
    return !host->engine->join.has_answer && br_search_is_asking(host->engine);
}

bool br_host_knows_only_rumours(const struct bruit_host *host)
{
    const struct bruit_engine *engine = host->engine;
    return engine->core.config.detector == BRUIT_DETECTOR_SWIM &&
           (!engine->join.has_list || engine->join.requires_list);
}

void br_host_set_awaits_state(struct bruit_host *host, bool awaits_state)
{
    host->engine->join.awaits_state = awaits_state;
}

bool br_host_awaits_state(const struct bruit_host *host)
{
    return host->engine->join.awaits_state;
}

void br_host_require_list(struct bruit_host *host, bool is_required)
{
    host->engine->join.requires_list = is_required;
}

/* A sync whose connection does not open takes stream_timeout, and is not waited for. */
#define LIST_ASK_INTERVAL (2 * BRUIT_SECOND)

void br_host_ask_for_list(struct bruit_host *host, bruit_node node)
{
    struct bruit_engine *engine = host->engine;
    const struct br_view *view = &engine->core.view;
    if (engine->core.now < engine->join.list_ask_at || !br_view_is_known(view, node) || !br_view_is_live(view, node))
        return;
    engine->join.list_ask_at = br_time_add(engine->core.now, LIST_ASK_INTERVAL);
    /* Without memory, the module asks again. */
    (void)br_stream_sync_for(engine, node, engine->join.requires_list ? BR_SYNC_LIST : BR_SYNC_ORDINARY);
}

static void tell_joined(struct bruit_engine *engine, const struct br_join_request *request)
{
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].module->on_joined != NULL)
            engine->hosts[i].module->on_joined(engine->hosts[i].state, request->contacted, request->flags);
}

void br_requests_joined(struct bruit_engine *engine, uint32_t number, uint32_t index, int error,
                        struct bruit_bytes text)
{
    /* The protocol has no answer for another label, and plain text cannot explain another key. */
    if (error == BRUIT_ERESET && text.size == 0)
        text = br_bytes_string("check that a member listens there, with the same label and encryption key");
    engine->join.has_answer |= error == 0 && br_view_live_count(&engine->core.view) > 1;
    struct br_join_request *request = br_join_result(&engine->join, number, index, error, text);
    if (request == NULL)
        return;
    tell_joined(engine, request);
    if (request->is_attempt) {
        uint32_t attempt = request->attempt;
        br_join_end(&engine->join, request);
        br_attempts_joined(engine, attempt, error);
        return;
    }
    if (number == engine->seeds.request) { /* the program has not asked for it */
        engine->seeds.request = 0;
        br_join_end(&engine->join, request);
        return;
    }
    struct bruit_event event = br_join_event(request);
    br_event_end(engine, &event);
}

/* ---- metadata ---- */

bool br_is_anybody_else_live(const struct br_core *core)
{
    return br_view_live_count(&core->view) > (br_view_is_live(&core->view, core->self) ? 1u : 0u);
}

static void end_meta(struct bruit_engine *engine)
{
    engine->meta_ticket = 0;
    br_event_end(engine, &(struct bruit_event){.type = BRUIT_EVENT_META_DONE});
}

int bruit_set_meta(struct bruit_engine *engine, struct bruit_bytes meta, bruit_time now)
{
    struct br_core *core = &engine->core;
    br_engine_input(engine, now);
    if (meta.size > BRUIT_META_MAX)
        return BRUIT_ETOOBIG;
    if (engine->leave_stage != BR_LEAVE_NOT)
        return BRUIT_ECLOSED;
    struct br_alive self = br_fragment_alive(br_core_fragment(core, core->self), 0);
    self.meta = meta;
    int status = br_claim_self(engine, &self);
    if (status != 0)
        return status;
    br_requests_progress(engine); /* the news of an earlier change was displaced: it is done */
    if (engine->meta_ticket != 0)
        end_meta(engine);
    if (br_is_anybody_else_live(core))
        engine->meta_ticket = engine->detector->follow(engine);
    if (engine->meta_ticket == 0) /* nobody to tell, or no memory to wait with */
        end_meta(engine);
    return 0;
}

void br_requests_progress(struct bruit_engine *engine)
{
    br_ticket ticket;
    if (engine->meta_ticket == 0 && engine->leave_stage == BR_LEAVE_NOT && engine->stop.deadline == BRUIT_NEVER &&
        br_ring_count(&engine->gossip.done) == 0)
        return; /* as for nearly every datagram */
    while ((ticket = engine->detector->next_told(engine)) != 0) {
        if (ticket == engine->meta_ticket)
            end_meta(engine);
        br_stop_told(engine, ticket);
    }
    /* The last who could be told are gone: the rumour waits for others to come, and the program need not. */
    if (engine->meta_ticket != 0 && !br_is_anybody_else_live(&engine->core))
        end_meta(engine);
    br_stop_progress(engine);
}

/* ---- keys ---- */

/* Keys change what fits into a packet. */
static int with_new_budget(struct bruit_engine *engine, int status)
{
    br_broadcast_set_room(&engine->broadcast,
                          br_packet_budget(&engine->wire, engine->core.config.packet_size_max));
    return status;
}

static bool can_seal(const struct bruit_engine *engine)
{
    return engine->keyring.cipher != NULL && engine->wire.entropy != NULL;
}

int bruit_key_add(struct bruit_engine *engine, struct bruit_bytes key)
{
    return with_new_budget(engine, can_seal(engine) ? br_keyring_add(&engine->keyring, key) : BRUIT_ENOSYS);
}

int bruit_key_use(struct bruit_engine *engine, struct bruit_bytes key)
{
    return br_keyring_use(&engine->keyring, key);
}

int bruit_key_remove(struct bruit_engine *engine, struct bruit_bytes key)
{
    return with_new_budget(engine, br_keyring_remove(&engine->keyring, key));
}

struct bruit_bytes bruit_key_get(const struct bruit_engine *engine, size_t index)
{
    return br_keyring_get(&engine->keyring, index);
}
