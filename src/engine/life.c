/* Carries out what member/process.h decides about a member's process, and tells the modules. */
#include "base/check.h"
#include "engine/engine.h"
#include "module/host.h"

void br_life_tell_modules(struct bruit_engine *engine, uint32_t slot)
{
    br_absent_review(engine, slot);
    br_claimant_review(engine, slot);
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].hooks.on_process != NULL)
            engine->hosts[i].hooks.on_process(engine->hosts[i].state, slot);
}

void br_life_end(struct bruit_engine *engine, uint32_t slot)
{
    int status = br_claim_verdict(engine, slot, BRUIT_CAUSE_RESTARTED, BR_TELL_NOTHING);
    BR_ASSERT(status == 0);
}

bool br_life_is_kept_by_link(struct bruit_engine *engine, uint32_t slot, struct br_life life)
{
    return !br_life_has_trait(life, BRUIT_TRAIT_LINKS) && !br_process_is_restarting(&engine->core, slot) &&
           (br_links_find_up(&engine->links, slot, BR_LINK_WATCH) != NULL ||
            br_links_find_up(&engine->links, slot, BR_LINK_DATA) != NULL);
}

void br_life_store(struct bruit_engine *engine, uint32_t slot, enum br_heard heard, struct br_life life)
{
    br_process_store(&engine->core, slot, heard, life, br_life_is_kept_by_link(engine, slot, life));
}

void br_life_on_link_lost(struct bruit_engine *engine, uint32_t slot)
{
    if (!br_process_rests_on_link(&engine->core, slot) || br_life_is_kept_by_link(engine, slot, (struct br_life){0}))
        return;
    br_watch_abandon_confirm(&engine->watch, slot); /* or the change below would pass for a refutation */
    engine->core.view.has_answered[slot] = false;
    br_life_store(engine, slot, BR_HEARD_ALIVE, (struct br_life){0});
    br_claim_forget_capabilities(engine, slot);
    br_engine_member_changed(engine, slot);
    br_life_meet(engine, slot);
    br_life_tell_modules(engine, slot);
}

/*
 * Only an alive proves a restart, so a member that names another life than we know is asked for a new one. Either
 * datagram may be lost, so we ask each time. A late word of an earlier process costs its successor only a refutation.
 * The same goes for the successor of an announced restart, which would not count until its alive came.
 */
static void ask_for_proof_of_life(struct bruit_engine *engine, uint32_t slot, struct br_life life)
{
    const struct br_core *core = &engine->core;
    if (!br_view_is_live(&core->view, slot) || !br_process_is_unproven(core, slot, life))
        return;
    struct bruit_addr addr = br_core_addr(core, slot);
    br_hearsay_ask_to_refute(engine, br_core_name(core, slot), &addr, core->view.incarnation[slot]);
}

void br_life_heard(struct bruit_engine *engine, uint32_t slot, enum br_heard heard, struct br_life life)
{
    BR_ASSERT(heard != BR_HEARD_ALIVE);
    BR_ASSERT(heard != BR_HEARD_VERDICT);
    if (heard == BR_HEARD_MEMBER)
        ask_for_proof_of_life(engine, slot, life);
    enum br_process_step step = br_process_step(&engine->core, slot, heard, life);
    if (step == BR_PROCESS_KEEP)
        return;
    if (step == BR_PROCESS_END)
        br_life_end(engine, slot);
    br_life_store(engine, slot, heard, life);
    if (step == BR_PROCESS_END)
        br_claim_revive(engine, slot);
    br_engine_member_changed(engine, slot);
    br_hosts_told(engine, slot, BRUIT_CHANGE_PEER);
    br_life_tell_modules(engine, slot);
}

void br_host_continue_life(struct bruit_host *host, uint32_t number)
{
    br_process_follow_restart(&host->engine->core, number);
}

void br_life_meet(struct bruit_engine *engine, uint32_t slot)
{
    bool rests_on_link = br_process_rests_on_link(&engine->core, slot);
    if (rests_on_link || br_process_is_unmet(&engine->core, slot))
        br_watch_ping(&engine->watch, slot);
    if (rests_on_link)
        br_links_check_member(&engine->links, slot); /* a link at rest would never find out that it is dead */
}

bool br_host_is_bruit(const struct bruit_host *host, bruit_node node)
{
    return br_process_is_bruit(&host->engine->core, node);
}

bool br_host_is_anybody_unmet(const struct bruit_host *host)
{
    for (bruit_node node = 0; (node = bruit_member_next(host->engine, node)) != 0;)
        if (br_process_is_unmet(&host->engine->core, node))
            return true;
    return false;
}

bool br_host_meet(struct bruit_host *host, bruit_node node)
{
    br_life_meet(host->engine, node);
    return !br_process_is_unmet(&host->engine->core, node);
}

/* The ack of a successor says nothing for the process that the view still holds. */
void br_life_answered(struct bruit_engine *engine, uint32_t slot, uint32_t life)
{
    bool *has_answered = &engine->core.view.has_answered[slot];
    br_ports_forget(engine, slot);
    if (*has_answered || br_process_is_another(br_process_number(&engine->core, slot), (struct br_life){.word = life}))
        return;
    *has_answered = true;
    br_life_tell_modules(engine, slot);
}

void br_life_reached(struct bruit_engine *engine, uint32_t slot)
{
    br_ports_forget(engine, slot);
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].on_reached != NULL)
            engine->hosts[i].on_reached(engine->hosts[i].state, slot);
}

void br_host_set_on_reached(struct bruit_host *host, void (*on_reached)(void *self, bruit_node node))
{
    host->on_reached = on_reached;
}

void br_life_follow_version(struct bruit_engine *engine, uint32_t slot)
{
    if (br_process_follow_version(&engine->core, slot))
        br_hosts_told(engine, slot, BRUIT_CHANGE_PEER);
    br_life_tell_modules(engine, slot);
}

int br_life_announce(struct bruit_engine *engine, struct br_life life)
{
    struct br_core *core = &engine->core;
    struct br_alive self = br_fragment_alive(br_core_fragment(core, core->self), 0);
    uint8_t versions[BR_VSN_SIZE];
    memcpy(versions, self.vsn.data, sizeof versions);
    versions[BR_VSN_PMAX] = br_process_version_with(life, versions[BR_VSN_PMAX]);
    self.vsn = br_bytes(versions, sizeof versions);
    int status = br_claim_self(engine, &self);
    if (status == 0)
        br_process_set_own(core, life); /* The rumour reads it when it is sent. */
    return status;
}

void br_life_take_links(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    BR_ASSERT(core->self == 0);
    br_process_set_own(core, br_life_with_trait(br_core_own_life(core), BRUIT_TRAIT_LINKS, true));
}

int br_host_set_trait(struct bruit_host *host, enum bruit_trait trait, bool is_set)
{
    struct br_core *core = &host->engine->core;
    if (!host->engine->detector->has_lives || br_has_own_trait(core, trait) == is_set)
        return 0;
    struct br_life life = br_life_with_trait(br_core_own_life(core), trait, is_set);
    if (bruit_member_alive_count(host->engine) > 1)
        return br_life_announce(host->engine, life);
    br_process_set_own(core, life);
    return 0;
}

uint32_t br_host_life(const struct bruit_host *host, bruit_node node)
{
    const struct br_core *core = &host->engine->core;
    bool is_self = node == core->self; /* modules start before the view has our entry */
    return is_self || br_view_is_known(&core->view, node) ? br_process_number(core, node) : 0;
}

uint32_t br_host_goodbye_life(const struct bruit_host *host, bruit_node node)
{
    const struct br_core *core = &host->engine->core;
    return br_core_goodbye_life(core, node) != 0 ? br_process_number(core, node) : 0;
}

bool br_host_is_restarting(const struct bruit_host *host, bruit_node node)
{
    return br_process_is_restarting(&host->engine->core, node);
}

uint8_t br_host_cause(const struct bruit_host *host, bruit_node node)
{
    const struct br_view *view = &host->engine->core.view;
    uint8_t cause = view->cause[node];
    return view->state[node] == BRUIT_DEAD ? cause : br_cause_make(BRUIT_CAUSE_NONE, br_cause_evidence(cause));
}

bool br_host_awaits_answer(const struct bruit_host *host, bruit_node node)
{
    const struct br_core *core = &host->engine->core;
    return br_watch_is_on(&host->engine->watch) && br_view_is_known(&core->view, node) && node != core->self &&
           br_view_is_live(&core->view, node) && !core->view.has_answered[node];
}

void br_host_ask_for_answer(struct bruit_host *host, bruit_node node)
{
    if (br_host_awaits_answer(host, node))
        br_watch_ping(&host->engine->watch, node);
}

/* Heartbeats have no acks, but each member's identity names its modules reliably. */
bool br_host_lacks_module(const struct bruit_host *host, bruit_node node)
{
    const struct br_core *core = &host->engine->core;
    return br_view_is_known(&core->view, node) && node != core->self && br_view_is_live(&core->view, node) &&
           !bruit_host_is_peer(host, node) &&
           (core->view.has_answered[node] || core->config.detector == BRUIT_DETECTOR_HEARTBEAT);
}

bool bruit_member_has_trait(const struct bruit_engine *engine, bruit_node node, enum bruit_trait trait)
{
    return br_view_is_known(&engine->core.view, node) && br_has_trait(&engine->core, node, trait);
}

enum bruit_succession bruit_member_succession(const struct bruit_engine *engine, bruit_node node, uint32_t life)
{
    if (!br_view_is_known(&engine->core.view, node))
        return BRUIT_PROCESS_UNKNOWN;
    return br_process_succession(&engine->core, node, life);
}

int bruit_announce_restart(struct bruit_engine *engine, bruit_time now)
{
    br_engine_input(engine, now);
    return engine->leave_stage != BR_LEAVE_NOT ? BRUIT_ECLOSED : br_life_announce_restart(engine);
}

int br_life_announce_restart(struct bruit_engine *engine)
{
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].hooks.on_restart != NULL)
            engine->hosts[i].hooks.on_restart(engine->hosts[i].state);
    /*
     * The announcement is an alive, and the others would await a return at our address. For the loser of a name they
     * would meanwhile refuse the winner, and a member without its address they would list as alive again.
     */
    bool lacks_address = engine->is_address_lost || engine->core.is_address_gone;
    if (!br_has_own_trait(&engine->core, BRUIT_TRAIT_WATCHING) || engine->name_wait.is_lost || lacks_address)
        return 0;
    int status = br_life_announce(engine, br_process_restarting(&engine->core));
    if (status == 0)
        br_watch_stop(&engine->watch, true);
    return status;
}
