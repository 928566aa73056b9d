/*
 * See hosts.h.
 *
 * A wrong wall clock is not recorded as a fault, and `calm` does not correct it. The manual promises that other members
 * lose nothing by it, so no check may take it as an excuse.
 */
#include "sim/scenario/hosts.h"

#include "base/check.h"
#include "engine/engine.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/record.h"

#include <bruit/kv.h>

#define WALL_INTERVAL (60 * BRUIT_SECOND) /* as in the agent */

/* ---- the language ---- */

void br_read_firewall(struct br_words *w, struct br_statement *s)
{
    static const char *const kinds[] = {"forgets", "for"}, *const options[] = {"resetting"};
    br_words_nodes(w, &s->who);
    if (br_words_accept(w, "forgets")) {
        s->verb = BR_ACT_FLUSH;
        s->resets = br_words_accept(w, "resetting");
        br_words_end(w, options, 1);
    } else if (br_words_peek(w, "for")) {
        br_read_end_for(w, s);
    } else {
        br_words_end(w, kinds, 2);
    }
}

void br_read_wall(struct br_words *w, struct br_statement *s)
{
    static const char *const sides[] = {"ahead", "behind"};
    br_words_nodes(w, &s->who);
    bool is_behind = br_words_choice(w, "ahead or behind", sides, 2) == 1;
    int64_t error = (int64_t)br_words_duration(w, sides[is_behind]);
    s->jump = is_behind ? -error : error;
    br_words_end(w, NULL, 0);
}

void br_read_renew(struct br_words *w, struct br_statement *s)
{
    const struct br_set_item *item = &s->who.items[0];
    if (s->who.count != 1 || item->kind != BR_SET_RANGE || item->first != item->last)
        br_words_fail(w, "each \"replace\" adds one node, so it names one, such as n3: write a line for each");
    s->verb = BR_ACT_RENEW;
    w->scenario->clones++;
}

/* ---- wall clocks ---- */

void br_run_tell_wall_time(struct br_run *run, uint32_t node)
{
    struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    BR_ASSERT(engine != NULL);
    if (bruit_engine_module(engine, &bruit_kv_module) == NULL)
        return;
    bruit_time now = bruit_sim_clock(run->sim, node);
    uint64_t wall = bruit_sim_wall_clock(run->sim, node);
    if (run->recorder != NULL)
        br_recorder_wall(run->recorder, node, wall, now);
    bruit_kv_wall_time(engine, wall, now);
    run->nodes[node].wall_told = now;
}

void br_run_read_wall_after_jump(struct br_run *run, uint32_t node)
{
    if (bruit_sim_condition(run->sim, node) != BRUIT_SIM_RUNNING ||
        !bruit_sim_engine(run->sim, node)->core.config.stall_guard)
        return;
    br_run_tell_wall_time(run, node);
    bruit_sim_kick(run->sim, node);
}

/* A real member reads the clock as it notices a stall. After a pause, that takes up to a second here. */
static void read_wall_clocks(struct bruit_sim *sim, void *context)
{
    struct br_run *run = context;
    for (uint32_t i = 0; i < run->count; i++) {
        if (bruit_sim_condition(sim, i) != BRUIT_SIM_RUNNING)
            continue;
        bool has_stalled = bruit_sim_engine(sim, i)->stalled_until > run->nodes[i].wall_told;
        if (!has_stalled && bruit_sim_clock(sim, i) < run->nodes[i].wall_told + WALL_INTERVAL)
            continue;
        br_run_tell_wall_time(run, i);
        bruit_sim_kick(sim, i);
    }
    if (bruit_sim_at(sim, br_run_now(run) + BRUIT_SECOND, read_wall_clocks, run) != 0)
        br_run_stop_for_memory(run);
}

int br_run_set_up_wall_clocks(struct br_run *run)
{
    const struct br_scenario *scenario = run->scenario;
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        const struct br_statement *s = &scenario->statements[i];
        for (uint32_t node = 0; node < run->count && s->verb == BR_ACT_WALL && s->at == 0; node++)
            if (br_scenario_has(scenario, &s->who, scenario->config.seed, node))
                bruit_sim_set_wall_clock(run->sim, node, s->jump);
    }
    if (!br_scenario_carries(scenario, &bruit_kv_module))
        return 0;
    return bruit_sim_at(run->sim, BRUIT_SECOND, read_wall_clocks, run);
}

/* ---- hosts ---- */

/* The old host is deleted, so its address falls silent. The new one has its zone, seeds and limits for topics. */
static void renew(struct br_run_statement *st, uint32_t old)
{
    struct br_run *run = st->run;
    struct bruit_addr nowhere = br_run_new_address(run);
    struct bruit_sim_node options;
    uint32_t heir;
    BR_ASSERT(run->count < run->capacity);
    bruit_sim_node_default(run->sim, &options);
    options.zone = bruit_sim_zone(run->sim, old);
    bruit_sim_kill(run->sim, old);
    if (bruit_sim_set_addr(run->sim, old, &nowhere) != 0 || bruit_sim_add(run->sim, &options, &heir) != 0) {
        br_run_stop_for_memory(run);
        return;
    }
    run->count = bruit_sim_count(run->sim);
    br_run_note_added_node(run);
    run->nodes[old].is_retired = true;
    run->nodes[heir].seeds = run->nodes[old].seeds;
    run->nodes[heir].keep = run->nodes[old].keep;
    memcpy(run->nodes[heir].judges, run->nodes[old].judges, sizeof run->nodes[heir].judges);
    br_run_start(st, heir);
}

void br_run_host_act(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    const struct br_statement *s = st->statement;
    switch (s->verb) {
    case BR_ACT_FIREWALL:
        br_run_trouble(run, node);
        bruit_sim_set_firewall(run->sim, node, true);
        break;
    case BR_ACT_FLUSH:
        br_run_shock(run, node);
        bruit_sim_forget_connections(run->sim, node, s->resets);
        break;
    case BR_ACT_SUSPEND:
        br_run_trouble(run, node);
        bruit_sim_suspend(run->sim, node, true);
        break;
    case BR_ACT_WALL: bruit_sim_set_wall_clock(run->sim, node, s->jump); break;
    default:
        BR_ASSERT(s->verb == BR_ACT_RENEW);
        renew(st, node);
        break;
    }
}
