/* Connects watching (detect/watch/watch.h) to links, streams and claims. */
#include "base/time.h"
#include "engine/engine.h"
#include "engine/progress.h"
#include "member/large_cluster.h"
#include "module/host.h"

#define SEED_RELAYS_MAX 3

/*
 * A member that others found unreachable asks for a longer window for this long. With the default window that must end
 * within the 60 s after which the contract's times hold again.
 */
#define PATIENCE_TIME(c) (((c).watch == BRUIT_WATCH_ON && (c).watch_window == 0 ? 45 : 3600) * BRUIT_SECOND)

/* ---- acts ---- */

/* A suspicion that began during the cut starts anew, so that the member has time to refute it. */
static void tell_absence(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    for (uint32_t slot = 0; (slot = br_watch_next_absence(&engine->watch, slot)) != 0;) {
        if (core->view.state[slot] == BRUIT_SUSPECT && br_suspicion_reserve(&engine->suspicion) == 0)
            br_suspicion_start(&engine->suspicion, slot, br_core_name(core, core->self), core->now);
        /* Our whole side knows. Hundreds of these rumours would keep its gossip full, and cross a cut that heals. */
        if (core->view.state[slot] == BRUIT_SUSPECT && br_watch_is_absent(&engine->watch, slot) &&
            br_is_mass_failure(core))
            br_gossip_drop(&engine->gossip, br_roster_name_of(core->roster, core->view.record[slot]));
        br_hosts_told(engine, slot, BRUIT_CHANGE_EVIDENCE);
    }
}

static void fail_unreached(struct bruit_engine *engine)
{
    const struct br_view *view = &engine->core.view;
    for (uint32_t slot = 1; slot < view->used; slot++) {
        if (!br_view_is_listed(view, slot) || !br_view_is_live(view, slot) || !br_watch_is_absent(&engine->watch, slot))
            continue;
        bool is_stalled = br_cause_kind(view->cause[slot]) == BRUIT_CAUSE_STALLED;
        uint8_t cause =
            br_cause_make(is_stalled ? BRUIT_CAUSE_STALLED : BRUIT_CAUSE_UNREACHABLE, BRUIT_EVIDENCE_ABSENT);
        (void)br_claim_verdict(engine, slot, cause, BR_TELL_NOTHING); /* which cannot fail */
    }
}

/* Of many seeds we ask a few, from a random one on. */
static void ping_through_seeds(struct bruit_engine *engine, uint32_t slot, uint32_t seq)
{
    const struct br_search *search = &engine->search;
    uint32_t count = search->asked_count, first = count == 0 ? 0 : br_rng_below(&engine->watch.rng, count);
    for (uint32_t i = 0, asked = 0; i < count && asked < SEED_RELAYS_MAX; i++) {
        const struct br_asked_seed *seed = &search->asked[(first + i) % count];
        uint32_t relay = seed->state == BR_SEED_MET ? br_engine_member_at(engine, &seed->addr) : 0;
        if (relay == 0 || relay == slot || !br_view_is_live(&engine->core.view, relay))
            continue;
        br_watch_ping_through(&engine->watch, slot, relay, seq);
        asked++;
    }
}

/* What fails for want of memory is repeated at the next step. */
static void carry_out(struct bruit_engine *engine, const struct br_watch_act *act)
{
    const struct br_core *core = &engine->core;
    bool is_listed = br_view_is_listed(&core->view, act->slot);
    switch ((enum br_watch_act_kind)act->kind) {
    case BR_WATCH_DIAL:
        if (!is_listed || br_stream_examine(engine, act->slot, act->number, act->until) != 0)
            br_watch_dial_ended(&engine->watch, act->slot, act->number, BRUIT_ENOMEM, false);
        break;
    case BR_WATCH_SUSPECT:
    case BR_WATCH_OVERDUE:
        if (is_listed)
            (void)br_claim_suspect(engine, &(struct br_suspect){.incarnation = core->view.incarnation[act->slot],
                                                                .node = br_core_name(core, act->slot),
                                                                .from = br_core_name(core, core->self)});
        if (is_listed && act->kind == BR_WATCH_OVERDUE)
            br_suspicion_hasten(&engine->suspicion, act->slot, core->now);
        break;
    case BR_WATCH_TELL:
        if (is_listed && br_view_is_listed(&core->view, act->witness)) {
            struct bruit_addr to = br_core_addr(core, act->witness);
            br_hearsay_ask_to_refute(engine, br_core_name(core, act->slot), &to, core->view.incarnation[act->slot]);
        }
        break;
    case BR_WATCH_DECLARE:
        if (is_listed && br_view_is_live(&core->view, act->slot))
            (void)br_claim_verdict(engine, act->slot, act->cause, act->is_private ? BR_TELL_NOTHING : BR_TELL_DEAD);
        break;
    case BR_WATCH_MOVED:
        if (is_listed && br_view_is_live(&core->view, act->slot))
            br_life_end(engine, act->slot);
        break;
    case BR_WATCH_SYNC:
        if (is_listed)
            (void)br_stream_sync_with(engine, act->slot);
        break;
    case BR_WATCH_COMPARE:
        if (is_listed)
            br_engine_compare_members(engine, act->slot);
        break;
    case BR_WATCH_ASK_SEEDS:
        if (is_listed)
            ping_through_seeds(engine, act->slot, act->number);
        break;
    case BR_WATCH_ABSENCE: tell_absence(engine); break;
    case BR_WATCH_FAIL_ABSENT: fail_unreached(engine); break;
    }
}

void br_engine_watch_settle(struct bruit_engine *engine)
{
    struct br_watch_act act;
    while (br_watch_next_act(&engine->watch, &act))
        carry_out(engine, &act);
}

/* ---- inputs ---- */

int br_engine_watch_take(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_note note;
    struct br_dead verdict;
    struct br_reader r;
    int status = 0;
    if (br_note_decode(&note, body) != 0) {
        br_core_drop(&engine->core, BRUIT_DROP_MALFORMED);
        return 0;
    }
    br_reader_init(&r, br_watch_note(&engine->watch, &note) ? note.verdicts : br_bytes(NULL, 0));
    while (status == 0 && br_verdict_read(&r, &verdict))
        status = br_claim_dead(engine, &verdict);
    br_engine_watch_settle(engine);
    return status;
}

void br_engine_watch_link_down(struct bruit_engine *engine, const struct br_link_report *report)
{
    uint32_t slot = report->slot;
    switch (report->end) {
    case BR_LINK_END_ORDERLY:
    case BR_LINK_END_BYE: return;
    case BR_LINK_END_RESTART:
        br_process_expect_restart(&engine->core, slot);
        br_watch_member_changed(&engine->watch, slot);
        br_life_tell_modules(engine, slot);
        return;
    case BR_LINK_END_FIN: br_watch_link_closed(&engine->watch, slot); break;
    case BR_LINK_END_ERROR: br_watch_link_broken(&engine->watch, slot, report->age); break;
    }
    br_engine_watch_settle(engine);
}

void br_host_set_count_keeper(struct bruit_host *host, const struct br_count_keeper *keeper)
{
    host->engine->watch.keeper = keeper;
    host->engine->watch.keeper_state = host->state;
}

void br_host_review_cut(struct bruit_host *host)
{
    if (br_watch_is_on(&host->engine->watch))
        br_watch_review_cut(&host->engine->watch);
}

/* ---- patience ---- */

void br_engine_watch_refuted(struct bruit_engine *engine, uint8_t cause)
{
    struct br_core *core = &engine->core;
    if (br_cause_kind(cause) != BRUIT_CAUSE_UNREACHABLE || !br_watch_is_on(&engine->watch))
        return;
    unsigned patience = br_patience_of(core, core->self);
    bruit_time longer = br_watch_window_for(&engine->watch, patience + (patience < BR_PATIENCE_MAX));
    if (longer > br_watch_window_for(&engine->watch, patience)) {
        /* The refutation reads our life when it is sent. */
        br_process_set_own(core, br_life_with_patience(br_core_own_life(core), patience + 1));
        BR_TRACE(&core->tracer, patience, .window = longer);
    }
    engine->patient_until = br_time_add(core->now, PATIENCE_TIME(core->config));
}

void br_engine_watch_tick(struct bruit_engine *engine)
{
    const struct br_core *core = &engine->core;
    br_watch_tick(&engine->watch);
    br_engine_watch_settle(engine);
    /* Without memory, the next tick tries again. While our address is gone, the alive would undo a true verdict. */
    if (br_patience_of(core, core->self) > 0 && core->now >= engine->patient_until && !core->is_address_gone &&
        br_watch_is_on(&engine->watch))
        (void)br_life_announce(engine, br_life_with_patience(br_core_own_life(core), 0));
}

/* ---- for the agent ---- */

struct br_uplink_info br_engine_uplink_info(const struct bruit_engine *engine)
{
    const struct br_view *view = &engine->core.view;
    return (struct br_uplink_info){.uplink = view->uplinks.is_tree ? view->uplinks.slots[0] : br_uplink_of(view),
                                   .depth = engine->watch.tree.route.hops,
                                   .height = engine->watch.tree.route.height,
                                   .has_tree = view->uplinks.is_tree,
                                   .reaches_few = br_uplink_reaches_few(view)};
}

bool br_engine_is_indirect(const struct bruit_engine *engine, bruit_node node)
{
    const struct br_tree *tree = &engine->watch.tree;
    return node < tree->capacity && br_watch_takes_part(&engine->watch, node) && !tree->peers[node].is_neighbour &&
           engine->core.view.state[node] == BRUIT_ALIVE && !tree->route.lacks_majority;
}
