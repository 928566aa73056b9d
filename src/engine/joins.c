/*
 * What a member does with the join of a new member: how often gossip passes it on, and which sync repairs what gossip
 * misses (docs/internals/decisions/0042-forming.md).
 */
#include "engine/engine.h"
#include "member/traits.h"

/* Two seconds of gossip packets. A further join would arrive later than the partial sync that carries it. */
#define STORM_QUEUE_MAX 128

enum br_join_kind br_joins_classify(struct bruit_engine *engine, const struct br_alive *alive)
{
    const struct br_core *core = &engine->core;
    bool is_storm = br_gossip_count_join(&engine->gossip, core->now);
    if (core->config.early_sync_budget == 0 || !br_life_has_trait(br_alive_life(alive), BRUIT_TRAIT_PARTIAL_SYNCS) ||
        !br_all_have_trait(core, BRUIT_TRAIT_PARTIAL_SYNCS, BR_PARTIAL_SERF_MAX))
        return BR_JOIN_PLAIN;
    if (engine->is_catching_up)
        return BR_JOIN_CAUGHT_UP;
    if (core->view.count < BR_PARTIAL_MEMBERS_MIN)
        return BR_JOIN_PLAIN;
    if (!is_storm)
        return BR_JOIN_CALM;
    br_gossip_slow_down(&engine->gossip, core->now);
    return engine->gossip.join_count < STORM_QUEUE_MAX ? BR_JOIN_STORM : BR_JOIN_DROPPED;
}

int br_joins_gossip(struct bruit_engine *engine, enum br_join_kind kind, uint32_t record, uint32_t incarnation)
{
    switch (kind) {
    case BR_JOIN_PLAIN:
    case BR_JOIN_CALM: return br_gossip_join(&engine->gossip, record, incarnation, engine->core.now);
    case BR_JOIN_STORM: return br_gossip_join_once(&engine->gossip, record, incarnation, engine->core.now);
    case BR_JOIN_DROPPED:
    case BR_JOIN_CAUGHT_UP: break;
    }
    return 0;
}

void br_joins_repair(struct bruit_engine *engine, enum br_join_kind kind)
{
    engine->is_join_partial = kind != BR_JOIN_PLAIN;
    if (!engine->is_join_partial) {
        br_sync_heard_join(&engine->sync, engine->is_repairing, engine->core.now);
        return;
    }
    br_partial_heard_join(&engine->partial, kind, engine->is_repairing);
    br_sync_hand_over(&engine->sync);
}

void br_host_member_returned(struct bruit_host *host)
{
    struct bruit_engine *engine = host->engine;
    if (engine->is_join_partial)
        br_sync_heard_join(&engine->sync, engine->is_repairing, engine->core.now);
    br_sync_want_document(&engine->sync);
}

uint32_t br_host_slowness(const struct bruit_host *host)
{
    return br_gossip_slowness(&host->engine->gossip, host->engine->core.now);
}

void br_host_broadcast_join(struct bruit_host *host, struct bruit_bytes message)
{
    struct bruit_engine *engine = host->engine;
    const struct br_core *core = &engine->core;
    if (!br_gossip_is_storm(&engine->gossip, core->now) || core->view.count < BR_PARTIAL_MEMBERS_MIN ||
        core->config.early_sync_budget == 0 ||
        !br_all_have_trait(core, BRUIT_TRAIT_PARTIAL_SYNCS, BR_PARTIAL_SERF_MAX) ||
        message.size > br_carry_room(engine)) {
        (void)bruit_host_broadcast(host, message, 0);
        return;
    }
    if (br_broadcast_count(&engine->broadcast, 0) >= STORM_QUEUE_MAX ||
        br_broadcast_add_once(&engine->broadcast, message) != 0)
        return;
    br_hosts_wake(engine, false);
    engine->gossip.has_news = true;
}
