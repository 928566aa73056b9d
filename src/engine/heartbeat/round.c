/*
 * Heartbeat gossip, our own part (docs/spec/heartbeats.md): we start, increment our heartbeat each round, declare
 * silent members dead, and leave. At the end stands the table of detect/detector.h.
 */
#include "base/check.h"
#include "base/time.h"
#include "engine/heartbeat/core.h"
#include "member/transition.h"

/*
 * The heartbeat of members that a simulation preloads: a day of one a second. So the numbers take as many bytes as in a
 * cluster that has been up for a while.
 */
#define PRELOAD_HEARTBEAT 86400

/* ---- start and end ---- */

void br_engine_heartbeat_init(struct bruit_engine *engine, bruit_time now)
{
    struct br_core *core = &engine->core;
    const struct bruit_heartbeat_config *config = &core->config.heartbeat;
    br_pulse_init(&core->pulse, &core->alloc);
    br_items_init(&core->items, &core->alloc);
    br_heartbeat_init(&engine->heartbeat, core);
    br_heartbeat_start(&engine->heartbeat, config->generation > 1, now);
    br_digest_init(&engine->digest, core, now);
    if (br_heartbeat_is_on(engine))
        core->incarnation = config->generation == 0 ? 1 : (uint32_t)config->generation;
}

void br_engine_heartbeat_fini(struct bruit_engine *engine)
{
    br_digest_fini(&engine->digest);
    br_heartbeat_fini(&engine->heartbeat);
    br_items_fini(&engine->core.items);
    br_pulse_fini(&engine->core.pulse);
}

/* Room for so many slots of the view: 0, or BRUIT_ENOMEM. */
static int reserve_round(struct bruit_engine *engine, uint32_t capacity)
{
    int status = br_pulse_reserve(&engine->core.pulse, capacity);
    if (status == 0)
        status = br_heartbeat_reserve(&engine->heartbeat, capacity);
    return status == 0 ? br_digest_reserve(&engine->digest, capacity) : status;
}

/* ---- beliefs ---- */

uint32_t br_heartbeat_add(struct bruit_engine *engine, uint32_t record, uint32_t generation,
                          uint32_t heartbeat)
{
    struct br_core *core = &engine->core;
    if (br_view_reserve(&core->view, record) != 0 || reserve_round(engine, core->view.capacity) != 0)
        return 0;
    uint32_t slot = br_claim_add(engine, record);
    BR_ASSERT(slot != 0); /* reserved */
    core->pulse.heartbeat[slot] = heartbeat;
    core->pulse.version[slot] = 0;
    br_view_believe(&core->view, slot, BRUIT_ALIVE, generation, core->now);
    br_digest_insert(&engine->digest, slot);
    br_heartbeat_begin(&engine->heartbeat, slot);
    return slot;
}

static int announce_heartbeat(struct bruit_engine *engine, const struct br_alive *identity)
{
    struct br_core *core = &engine->core;
    uint32_t changes = core->self == 0 ? BRUIT_CHANGE_JOINED : BRUIT_CHANGE_UPDATED;
    uint32_t record = br_roster_intern(core->roster, identity);
    if (record == 0)
        return BRUIT_ENOMEM;
    if (core->self != 0) {
        br_view_identify(&core->view, core->self, record);
    } else {
        core->self = br_heartbeat_add(engine, record, core->incarnation, 1);
        if (core->self == 0) {
            br_roster_drop(core->roster, record);
            return BRUIT_ENOMEM;
        }
    }
    core->pulse.version[core->self]++;
    engine->identity_version = core->pulse.version[core->self];
    br_digest_tell(&engine->digest, core->self);
    br_hosts_changed(engine, core->self, changes);
    return 0;
}

void br_heartbeat_become(struct bruit_engine *engine, uint32_t slot, enum bruit_state state)
{
    BR_ASSERT_SLOW(state != BRUIT_SUSPECT);
    struct br_core *core = &engine->core;
    enum bruit_state before = (enum bruit_state)core->view.state[slot];
    if (before == state)
        return;
    BR_ASSERT(br_transition_is_allowed(before, state));
    br_view_believe(&core->view, slot, state, core->view.incarnation[slot], core->now);
    if (state != BRUIT_DEAD) /* that is our own verdict, which others must not take over */
        br_digest_tell(&engine->digest, slot);
    br_engine_member_changed(engine, slot);
    br_hosts_changed(engine, slot, br_transition_change(before, state));
}

/* ---- rounds ---- */

static void convict_silent(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    for (uint32_t slot = 0; (slot = br_heartbeat_next_silent(&engine->heartbeat, slot)) != 0;) {
        BR_TRACE(&core->tracer, heart_silent, .node = br_core_name(core, slot),
                 .generation = core->view.incarnation[slot], .heartbeat = core->pulse.heartbeat[slot],
                 .silence = br_heartbeat_silence(&engine->heartbeat, slot));
        br_heartbeat_become(engine, slot, BRUIT_DEAD);
    }
}

/* How long a member may be silent depends on the number of members, and on how long gossip takes to mention all. */
static void measure_cluster(struct bruit_engine *engine)
{
    struct br_accrual_rule *rule = &engine->heartbeat.rule;
    br_accrual_rule_set_members(rule, engine->core.view.state_count[BRUIT_ALIVE]);
    br_accrual_rule_set_cycle(rule, br_digest_cycle(&engine->digest));
}

static void tick_heartbeat(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    if (!br_digest_tick(&engine->digest, core->now))
        return;
    if (!core->leaving)
        br_heartbeat_increment(&engine->heartbeat);
    measure_cluster(engine);
    convict_silent(engine);
    br_heartbeat_end_items(engine);
    if (core->view.state_count[BRUIT_DEAD] + core->view.state_count[BRUIT_LEFT] > 0)
        br_claim_reap(engine);
    if (engine->leave_stage == BR_LEAVE_MEMBER) /* the program waits until our goodbye has been told */
        br_digest_hurry(&engine->digest, br_time_add(core->now, core->config.heartbeat.interval / 4));
}

static void forget_heartbeat(struct bruit_engine *engine, uint32_t slot)
{
    BR_ASSERT(!br_view_is_live(&engine->core.view, slot));
    br_heartbeat_bury(&engine->heartbeat, slot);
    br_items_forget(&engine->core.items, slot);
    br_digest_remove(&engine->digest, slot);
}

static int leave_heartbeat(struct bruit_engine *engine)
{
    BR_ASSERT(engine->core.leaving);
    struct br_core *core = &engine->core;
    br_heartbeat_increment(&engine->heartbeat);
    br_heartbeat_become(engine, core->self, BRUIT_LEFT);
    br_digest_hurry(&engine->digest, core->now);
    return 0;
}

static void preload_heartbeat(struct bruit_engine *engine, uint32_t from)
{
    struct br_core *core = &engine->core;
    BR_ASSERT(core->view.used <= core->pulse.capacity);
    core->pulse.heartbeat[core->self] = PRELOAD_HEARTBEAT;
    br_digest_sort(&engine->digest);
    measure_cluster(engine);
    for (uint32_t slot = from; slot < core->view.used; slot++) {
        core->pulse.heartbeat[slot] = PRELOAD_HEARTBEAT;
        core->pulse.version[slot] = 1;
        br_heartbeat_begin(&engine->heartbeat, slot);
    }
    br_digest_forget_news(&engine->digest);
}

/* ---- the table ---- */

static bool is_foreign_to_heartbeat(uint8_t type)
{
    return type == BR_PUSHPULL || type == BR_PING;
}

static int take_heartbeat_message(struct bruit_engine *engine, enum br_message_type type,
                                  struct bruit_bytes body)
{
    if (type == BR_HEARTBEAT)
        return br_heartbeat_take(engine, body);
    br_engine_other_detector(engine, engine->packet_from, false);
    return 0;
}

static bruit_time heartbeat_deadline(const struct bruit_engine *engine)
{
    return br_digest_deadline(&engine->digest);
}

static bruit_time heartbeat_stall_threshold(const struct bruit_config *config)
{
    return config->heartbeat.interval / 2;
}

static void stall_heartbeat(struct bruit_engine *engine, bruit_time gap)
{
    br_awareness_apply(&engine->awareness, 1);
    br_heartbeat_delay(&engine->heartbeat, gap);
}

/* A ticket is the round in which the news counts as told. */
static br_ticket follow_rounds(struct bruit_engine *engine)
{
    return engine->digest.rounds + BR_DIGEST_TOLD + 1;
}

static br_ticket next_told_round(struct bruit_engine *engine)
{
    if (engine->meta_ticket != 0 && engine->meta_ticket <= engine->digest.rounds)
        return engine->meta_ticket;
    return engine->stop.ticket <= engine->digest.rounds ? engine->stop.ticket : 0;
}

const struct br_detector br_heartbeat_detector = {
    .name = "heartbeat",
    .is_foreign = is_foreign_to_heartbeat,
    .take = take_heartbeat_message,
    .deadline = heartbeat_deadline,
    .tick = tick_heartbeat,
    .stall_threshold = heartbeat_stall_threshold,
    .stall = stall_heartbeat,
    .announce = announce_heartbeat,
    .leave = leave_heartbeat,
    .follow = follow_rounds,
    .next_told = next_told_round,
    .write_state = br_heartbeat_state_write,
    .reserve = reserve_round,
    .preload = preload_heartbeat,
    .forget = forget_heartbeat,
};
