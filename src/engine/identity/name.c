/*
 * Our name at another address; see identity.h.
 *
 * After a restart at a new address, the cluster holds our name for the old one until that has failed. The answers to
 * our syncs show this, and we repeat the sync until one shows the name as ours. Modules hear of a conflict only if the
 * member at the other address answers: a vote against a dead holder would be lost for nothing.
 *
 * memberlist also takes the two forms of an IPv4 address for two addresses. That holder never
 * fails, because we answer its pings. So we go on in the form that the cluster has for us.
 */
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "member/pick.h"

/* The pause between syncs is a quarter of the time waited, within these bounds. */
#define PAUSE_MIN BRUIT_SECOND
#define PAUSE_MAX (10 * BRUIT_SECOND)

/* A member that has joined since the holder failed never held the name, so one answer does not speak for all. */
#define FREE_ANSWERS 3

/* The view may list our predecessor at this address under its own name. A sync with that member reaches ourselves. */
static bool is_home(const struct br_core *core, const struct bruit_addr *addr)
{
    struct bruit_addr home = br_core_addr(core, core->self);
    return br_addr_equal(&home, addr);
}

static void stop_waiting(struct br_name_wait *wait)
{
    wait->since = wait->retry_at = BRUIT_NEVER;
    wait->is_logged = false;
}

static void arm_retry(struct br_name_wait *wait, bruit_time now)
{
    bruit_time pause = br_time_since(wait->since, now) / 4;
    wait->retry_at = br_time_add(now, br_time_max(PAUSE_MIN, br_time_min(pause, PAUSE_MAX)));
}

void br_name_init(struct bruit_engine *engine)
{
    stop_waiting(&engine->name_wait);
}

void br_name_note_entry(const struct bruit_engine *engine, struct br_own_entry *own, const struct br_entry *entry)
{
    const struct br_core *core = &engine->core;
    if (!br_bytes_equal(entry->alive.node, core->config.name))
        return;
    *own = (struct br_own_entry){.is_listed = true, .state = entry->state};
    own->is_restarting = br_process_is_last_word(0, br_alive_life(&entry->alive));
    const struct br_fragment *self = br_core_fragment(core, core->self);
    bool is_ours = entry->alive.port == self->port && br_bytes_equal(entry->alive.addr, br_fragment_addr(self));
    if (entry->alive.port != 0 && !is_ours)
        (void)br_addr_make(&own->holder, entry->alive.addr, entry->alive.port); /* else it has no holder */
}

bool br_name_lists_namesake(const struct bruit_engine *engine, const struct br_own_entry *own)
{
    struct bruit_addr holder = br_addr_unmapped(&own->holder);
    return holder.size != 0 && !is_home(&engine->core, &holder) && own->state <= BR_ENTRY_SUSPECT;
}

void br_host_set_is_sole_keeper(struct bruit_host *host, bool (*is_sole_keeper)(const void *self, bool has_dialled))
{
    host->is_sole_keeper = is_sole_keeper;
}

/* Any newcomer that the namesake has met would vote for it. A member that stops has no use for the name. */
bool br_name_admits(const struct bruit_engine *engine, const struct br_stream *stream)
{
    if (!br_name_lists_namesake(engine, &stream->own) || bruit_is_stopping(engine))
        return true;
    for (size_t i = 0; i < engine->host_count; i++) {
        const struct bruit_host *host = &engine->hosts[i];
        if (host->is_sole_keeper != NULL && host->is_sole_keeper(host->state, stream->purpose != BR_STREAM_THEIRS))
            return false;
    }
    return true;
}

static int announce_address(struct bruit_engine *engine, const struct bruit_addr *addr)
{
    struct br_core *core = &engine->core;
    struct br_alive self = br_fragment_alive(br_core_fragment(core, core->self), 0);
    self.addr = br_addr_ip(addr);
    self.port = addr->port;
    int status = br_claim_self(engine, &self);
    if (status == 0)
        core->config.advertise = *addr;
    return status;
}

void br_name_answered(struct bruit_engine *engine, const struct bruit_addr *peer, const struct br_own_entry *own)
{
    struct br_name_wait *wait = &engine->name_wait;
    const struct br_core *core = &engine->core;
    if (is_home(core, peer))
        return;
    struct bruit_addr holder = br_addr_unmapped(&own->holder);
    bool is_other_form = is_home(core, &holder);
    wait->has_live_holder = br_name_lists_namesake(engine, own);
    wait->has_holder_announced = own->is_restarting;
    /* A stop asks whom it can reach, and that may be the minority that has voted for us. */
    wait->is_lost &= wait->has_live_holder || bruit_is_stopping(engine);
    if (own->holder.size == 0 || own->state > BR_ENTRY_DEAD) {
        if (wait->is_logged)
            BR_TRACE(&core->tracer, name_free, .name = core->config.name);
        wait->is_logged = false;
        if (wait->since != BRUIT_NEVER && ++wait->free_answers >= FREE_ANSWERS) {
            stop_waiting(wait);
            wait->former = (struct bruit_addr){0};
        }
        return;
    }
    wait->free_answers = 0;
    if (!is_other_form && !br_addr_equal(&holder, &wait->former))
        wait->former = (struct bruit_addr){0};
    bool is_first = wait->since == BRUIT_NEVER;
    if (is_first) {
        wait->since = core->now;
        arm_retry(wait, core->now);
    }
    /* An answer is written before the request is merged, so a dead holder may have just lost the name to us. */
    if (is_first && own->state == BR_ENTRY_DEAD)
        return;
    if (is_other_form && engine->leave_stage == BR_LEAVE_NOT) {
        (void)announce_address(engine, &own->holder); /* without memory, the next answer shows it again */
    } else if (!is_other_form && !wait->is_logged) {
        BR_TRACE(&core->tracer, name_held, .name = core->config.name, .addr = own->holder);
        wait->is_logged = true;
    }
}

static bool is_other_live(const void *context, uint32_t slot)
{
    const struct br_core *core = context;
    struct bruit_addr addr = br_core_addr(core, slot);
    return br_view_is_live(&core->view, slot) && !is_home(core, &addr);
}

/* When several members move at once, each still lists the others where nobody answers. */
static bool is_other_running(const void *context, uint32_t slot)
{
    const struct br_core *core = context;
    return is_other_live(core, slot) && core->view.state[slot] == BRUIT_ALIVE && !br_process_is_restarting(core, slot);
}

static bool is_other_with_life(const void *context, uint32_t slot)
{
    return is_other_running(context, slot) && br_has_trait(context, slot, BRUIT_TRAIT_LINKS);
}

/* A Serf agent refuses a move until it has forgotten the holder. So after a refusal we ask one of our kind. */
static bool pick_member_to_ask(struct bruit_engine *engine, uint32_t *slot)
{
    struct br_core *core = &engine->core;
    return (engine->name_wait.free_answers == 0 &&
            br_pick(&core->view, &engine->rng, 1, is_other_with_life, core, slot) != 0) ||
           br_pick(&core->view, &engine->rng, 1, is_other_running, core, slot) != 0 ||
           br_pick(&core->view, &engine->rng, 1, is_other_live, core, slot) != 0;
}

void br_name_tick(struct bruit_engine *engine)
{
    struct br_name_wait *wait = &engine->name_wait;
    struct br_core *core = &engine->core;
    uint32_t slot;
    if (wait->retry_at > core->now)
        return;
    /* A hand-over needs the name too, because heirs answer to the address that they list. */
    if (engine->leave_stage > BR_LEAVE_HANDOVER || !pick_member_to_ask(engine, &slot)) {
        /* No answer will say that the name is free. A holder that has announced a restart has ended by now. */
        wait->has_live_holder &= !wait->has_holder_announced;
        stop_waiting(wait);
        return;
    }
    (void)br_stream_sync_with(engine, slot); /* without memory: there is a next time */
    arm_retry(wait, core->now);
}

static void set_address_gone(struct bruit_engine *engine, bool is_gone)
{
    if (is_gone == engine->core.is_address_gone)
        return;
    engine->core.is_address_gone = is_gone;
    br_hosts_told(engine, engine->core.self, BRUIT_CHANGE_EVIDENCE);
}

/* To the others this is a restart at a new address, so we wait for our name in the same way. */
int bruit_set_address(struct bruit_engine *engine, const struct bruit_addr *addr, bruit_time now)
{
    struct br_core *core = &engine->core;
    br_engine_input(engine, now);
    if ((addr->size != 4 && addr->size != 16) || addr->port == 0)
        return BRUIT_EINVAL;
    if (engine->leave_stage != BR_LEAVE_NOT)
        return BRUIT_ECLOSED;
    struct bruit_addr old = br_core_addr(core, core->self), plain = br_addr_unmapped(addr);
    if (is_home(core, &plain))
        return 0;
    int status = announce_address(engine, addr);
    if (status != 0)
        return status;
    BR_TRACE(&core->tracer, address_changed, .old = old, .addr = plain);
    engine->is_address_lost = false;
    engine->name_wait.since = engine->name_wait.retry_at = core->now;
    engine->name_wait.free_answers = 0;
    engine->name_wait.former = old;
    br_hosts_changed(engine, core->self, BRUIT_CHANGE_UPDATED);
    set_address_gone(engine, false);
    return 0;
}

void bruit_address_present(struct bruit_engine *engine, bool is_present, bruit_time now)
{
    const struct br_core *core = &engine->core;
    br_engine_input(engine, now);
    if (is_present && engine->core.is_address_gone) {
        BR_TRACE(&core->tracer, address_back, .addr = br_core_addr(core, core->self));
        /* We have refuted nothing meanwhile, and a sync shows us what there is to refute. */
        uint32_t slot;
        if (engine->leave_stage == BR_LEAVE_NOT &&
            br_pick(&core->view, &engine->rng, 1, is_other_live, core, &slot) != 0)
            (void)br_stream_sync_with(engine, slot); /* without memory, a later sync does it */
    }
    if (!is_present && !engine->core.is_address_gone)
        BR_TRACE(&core->tracer, address_gone, .addr = br_core_addr(core, core->self));
    set_address_gone(engine, !is_present);
}

bool br_host_is_address_gone(const struct bruit_host *host)
{
    return host->engine->core.is_address_gone;
}

enum br_reception br_reception_of(const struct bruit_engine *engine)
{
    if (engine->core.is_address_gone)
        return BR_RECEPTION_ADDRESS_GONE;
    const struct br_name_wait *wait = &engine->name_wait;
    if (wait->since == BRUIT_NEVER && !br_name_is_anothers(engine))
        return BR_RECEPTION_NORMAL;
    if (wait->is_lost)
        return BR_RECEPTION_NAME_LOST;
    return wait->former.size != 0 ? BR_RECEPTION_MOVING : BR_RECEPTION_NAME_HELD;
}

/* Our own host reaches any address of ours, so its pings prove nothing. */
void br_name_note_ping(struct bruit_engine *engine, struct bruit_bytes target)
{
    struct br_address_evidence *evidence = &engine->address_evidence;
    if (evidence->was_pinged && evidence->accusations == 0)
        return;
    struct bruit_addr home = br_core_addr(&engine->core, engine->core.self);
    if (!br_bytes_equal(target, engine->core.config.name) || br_addr_same_host(engine->packet_from, &home))
        return;
    evidence->was_pinged = true;
    evidence->accusations = 0;
}

bool bruit_address_evidence(const struct bruit_engine *engine, struct bruit_addr *peer, struct bruit_addr *claimed)
{
    *peer = engine->address_evidence.peer;
    *claimed = engine->address_evidence.claimed;
    return engine->core.config.detector == BRUIT_DETECTOR_SWIM &&
           engine->address_evidence.accusations >= BR_ACCUSATIONS_UNREACHED;
}

void bruit_address_warn(struct bruit_engine *engine, struct bruit_bytes why)
{
    BR_TRACE(&engine->core.tracer, address_wrong, .why = why);
}

void bruit_address_lost(struct bruit_engine *engine, const struct bruit_addr *replacement, bruit_time now)
{
    const struct br_core *core = &engine->core;
    br_engine_input(engine, now);
    engine->is_address_lost = true;
    BR_TRACE(&core->tracer, address_lost, .old = br_core_addr(core, core->self), .addr = *replacement);
    /* Without memory, the trace has said it. */
    (void)br_event_conclude(engine, &(struct bruit_event){.type = BRUIT_EVENT_ADDRESS_LOST, .addr = *replacement});
}

bool br_host_is_name_held(const struct bruit_host *host)
{
    return host->engine->name_wait.since != BRUIT_NEVER;
}

bool br_host_has_live_namesake(const struct bruit_host *host)
{
    return host->engine->name_wait.has_live_holder;
}

bool br_host_has_lost_name(const struct bruit_host *host)
{
    return host->engine->name_wait.is_lost;
}

void br_host_note_vote_lost(struct bruit_host *host, const struct bruit_addr *rival)
{
    struct br_name_wait *wait = &host->engine->name_wait;
    if (host->engine->core.config.detector != BRUIT_DETECTOR_SWIM) {
        wait->is_lost = true;
        return;
    }
    br_name_claimed(host->engine, rival);
    wait->is_outvoted = wait->is_looking; /* without memory, the next claim begins another vote */
}

/* A sync shows each of the two the other's claim. Heartbeats repeat a claim by themselves. */
void br_host_recheck_rival(struct bruit_host *host, const struct bruit_addr *rival)
{
    struct bruit_engine *engine = host->engine;
    struct br_look look = {.expected = br_identity_of(engine->core.config.name, rival), .reason = BR_LOOK_RECONNECT};
    if (engine->core.config.detector == BRUIT_DETECTOR_SWIM && engine->leave_stage == BR_LEAVE_NOT)
        (void)br_stream_look(engine, rival, &look); /* without memory, a later sync does it */
}

bool br_name_is_anothers(const struct bruit_engine *engine)
{
    return engine->name_wait.has_live_holder || engine->name_wait.is_lost;
}

void br_name_claimed(struct bruit_engine *engine, const struct bruit_addr *rival)
{
    struct br_look look = {.expected = br_identity_of(engine->core.config.name, rival), .reason = BR_LOOK_RIVAL};
    if (!engine->name_wait.is_looking)
        engine->name_wait.is_looking = br_stream_look(engine, rival, &look) == 0;
}

void br_name_rival_seen(struct bruit_engine *engine, const struct bruit_addr *rival, bool lives)
{
    engine->name_wait.is_lost |= lives && engine->name_wait.is_outvoted;
    engine->name_wait.is_looking = engine->name_wait.is_outvoted = false;
    if (!lives || engine->core.leaving)
        return;
    BR_TRACE(&engine->core.tracer, conflict, .name = engine->core.config.name,
             .ours = br_core_addr(&engine->core, engine->core.self), .theirs = *rival);
    br_hosts_conflict(engine, engine->core.self, rival);
}
