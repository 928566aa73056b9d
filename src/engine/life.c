/*
 * Lives: which process stands behind a member's name, and what it takes part in (codec/life.h).
 *
 * A process draws its number at the start. An alive with another number shows a restart, however quick it was: the
 * member fails and joins again. After an announced restart the successor continues the old number.
 *
 * Serf members and older releases drop the key when they pass an alive on. Then the view keeps the number without the
 * traits, until a complete copy or the member itself tells them again.
 */
#include "base/check.h"
#include "engine/engine.h"
#include "module/trait.h"

void br_life_begin(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    struct br_rng rng;
    if (core->config.watch == BRUIT_WATCH_OFF || !engine->detector->has_lives)
        return;
    br_rng_init(&rng, core->config.seed ^ core->now, "life"); /* a program may use one seed for every start */
    core->life = (1 + br_rng_below(&rng, BR_LIFE_NUMBER_MAX)) << 8 | BR_TRAIT_LINKS | BR_TRAIT_WATCH;
}

/*
 * Is `life` that of a process which has taken the member's place without an announcement? We may have met a successor
 * before it has heard of its predecessor. Then the old number reaches us after the new one.
 */
static bool is_replacement(const struct br_core *core, uint32_t slot, uint32_t life)
{
    uint32_t known = core->view.life[slot];
    return br_life_number(known) != 0 && br_life_number(life) != 0 &&
           br_life_number(known) != br_life_number(life) && !(known & BR_TRAIT_RESTARTING) &&
           !(life & (BR_TRAIT_RESTARTING | BR_TRAIT_CONTINUED));
}

void br_life_end_if_replaced(struct bruit_engine *engine, uint32_t slot, uint32_t life)
{
    const struct br_core *core = &engine->core;
    if (!br_core_watches(core) || !br_view_is_live(&core->view, slot) || !is_replacement(core, slot, life))
        return;
    int status = br_claim_verdict(engine, slot, BRUIT_CAUSE_RESTARTED, BR_TELL_NOTHING);
    BR_ASSERT(status == 0);
}

/* Serf relays an alive without the life. The old number would then make the member's new one look like a restart. */
void br_life_forget(struct bruit_engine *engine, uint32_t slot)
{
    struct br_view *view = &engine->core.view;
    if (slot != engine->core.self && br_life_number(view->life[slot]) != 0)
        br_view_set_life(view, slot, 0);
}

void br_life_replace(struct bruit_engine *engine, uint32_t slot, uint32_t life)
{
    struct br_core *core = &engine->core;
    if (core->life == 0 || slot == core->self)
        return;
    if (life & BR_TRAIT_LINKS)
        br_view_set_life(&core->view, slot, life);
    else if (br_links_find_up(&engine->links, slot, BR_LINK_WATCH) == NULL &&
             br_links_find_up(&engine->links, slot, BR_LINK_DATA) == NULL)
        br_view_set_life(&core->view, slot, core->view.life[slot] & (~BR_TRAITS | BR_TRAIT_RESTARTING));
}

static void learn_life(struct bruit_engine *engine, uint32_t slot, uint32_t life)
{
    br_life_replace(engine, slot, life);
    br_engine_member_changed(engine, slot);
    br_hosts_told(engine, slot, BRUIT_CHANGE_PEER);
}

bool br_life_tells_of_restart(const struct bruit_engine *engine, uint32_t slot, uint32_t life)
{
    uint32_t known = engine->core.life == 0 ? 0 : engine->core.view.life[slot];
    return br_life_number(known) != 0 &&
           (br_life_number(known) != br_life_number(life) || (life & ~known & BR_TRAIT_RESTARTING));
}

void br_life_from_rumour(struct bruit_engine *engine, uint32_t slot, uint32_t incarnation, uint32_t life)
{
    const struct br_view *view = &engine->core.view;
    if (engine->core.life == 0 || !(life & BR_TRAIT_LINKS) || view->state[slot] != BRUIT_ALIVE ||
        view->incarnation[slot] != incarnation)
        return;
    BR_ASSERT(slot != engine->core.self);
    br_life_end_if_replaced(engine, slot, life);
    br_life_replace(engine, slot, life);
    if (view->state[slot] == BRUIT_DEAD)
        br_claim_revive(engine, slot);
    learn_life(engine, slot, life);
}

void br_life_from_versions(struct bruit_engine *engine, uint32_t slot)
{
    struct br_core *core = &engine->core;
    uint32_t life = br_core_version(core, slot, BR_VSN_PMAX) >= BR_PROTOCOL_LINKS ? BR_TRAIT_LINKS : 0;
    if (core->life == 0 || slot == core->self || ((core->view.life[slot] ^ life) & BR_TRAIT_LINKS) == 0)
        return;
    br_view_set_life(&core->view, slot, life);
    br_hosts_told(engine, slot, BRUIT_CHANGE_PEER);
}

/* A ping may be a late one of an earlier process, so it proves no restart. */
void br_life_from_member(struct bruit_engine *engine, uint32_t slot, uint32_t life)
{
    const struct br_core *core = &engine->core;
    bool is_news = (core->view.life[slot] ^ life) & (BR_TRAIT_LINKS | BR_TRAIT_LARGE_VALUES);
    if (core->life != 0 && is_news && br_view_is_live(&core->view, slot) && !is_replacement(core, slot, life))
        learn_life(engine, slot, life);
}

bool br_life_meet_predecessor(struct bruit_engine *engine, uint32_t life)
{
    struct br_core *core = &engine->core;
    if (!br_core_watches(core) || br_life_number(life) == 0 || core->life & BR_TRAIT_RESTARTING)
        return false;
    if (!(life & BR_TRAIT_RESTARTING))
        return br_life_number(life) != br_life_number(core->life);
    core->life = (life & ~BR_TRAITS) | (core->life & BR_TRAITS) | BR_TRAIT_CONTINUED;
    return true;
}

int br_life_set_traits(struct bruit_engine *engine, uint32_t mask, uint32_t traits)
{
    struct br_core *core = &engine->core;
    struct br_alive self = br_fragment_alive(br_core_fragment(core, core->self), 0);
    BR_ASSERT((traits & ~mask) == 0);
    int status = br_claim_self(engine, &self);
    if (status == 0)
        core->life = (core->life & ~mask) | traits; /* the rumour reads it when it is sent */
    return status;
}

int br_host_set_trait(struct bruit_host *host, enum br_trait trait, bool is_set)
{
    struct br_core *core = &host->engine->core;
    if (!host->engine->detector->has_lives || ((core->life & trait) != 0) == is_set)
        return 0;
    if (bruit_member_alive_count(host->engine) > 1)
        return br_life_set_traits(host->engine, trait, is_set ? trait : 0);
    core->life ^= trait;
    return 0;
}

bool br_host_has_trait(const struct bruit_host *host, bruit_node node, enum br_trait trait)
{
    return (br_core_life(&host->engine->core, node) & trait) != 0;
}

int bruit_announce_restart(struct bruit_engine *engine, bruit_time now)
{
    br_engine_input(engine, now);
    if (engine->leave_stage != BR_LEAVE_NOT)
        return BRUIT_ECLOSED;
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].hooks.on_restart != NULL)
            engine->hosts[i].hooks.on_restart(engine->hosts[i].state);
    if (!(engine->core.life & BR_TRAIT_WATCH))
        return 0;
    int status = br_life_set_traits(engine, BR_TRAIT_WATCH | BR_TRAIT_RESTARTING, BR_TRAIT_RESTARTING);
    if (status == 0)
        br_watch_stop(&engine->watch, true);
    return status;
}
