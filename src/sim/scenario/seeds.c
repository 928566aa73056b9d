/*
 * Seeds in a scenario: what a driver does for <bruit/seeds.h>, with a name that lists the running nodes of a set. Also
 * the record of which nodes were told to be one cluster.
 */
#include "engine/engine.h"
#include "sim/scenario/record.h"
#include "sim/scenario/truth.h"
#include "sim/world/process.h"

#define LOOKUP_TIME BRUIT_MILLISECOND
#define ADDRESSES_MAX 64

/* ------------------------------------------------------------------ the ledger */

uint32_t br_run_cluster_of(const struct br_run *run, uint32_t node)
{
    while (run->nodes[node].cluster != node)
        node = run->nodes[node].cluster;
    return node;
}

void br_run_note_contact(struct br_run *run, uint32_t node, uint32_t contact)
{
    uint32_t a = br_run_cluster_of(run, node), b = br_run_cluster_of(run, contact);
    uint32_t first = a < b ? a : b;
    run->nodes[a].cluster = run->nodes[b].cluster = first;
    run->nodes[node].cluster = run->nodes[contact].cluster = first; /* keeps the paths short */
    run->nodes[contact].is_contact = true;
}

/* A join may still be on its way to the address. Whoever answers there was asked for. */
void br_run_note_takeover(struct br_run *run, uint32_t node, uint32_t loser)
{
    if (run->nodes[loser].is_contact)
        br_run_note_contact(run, loser, node);
}

static bool will_contact(const struct br_run *run, uint32_t node, uint32_t other)
{
    const struct br_run_node *entry = &run->nodes[node];
    if (other == node || !br_run_is_member(run, other))
        return false;
    if (entry->join != BR_JOIN_ANY)
        return entry->join == BR_JOIN_WHOM && entry->target == other;
    return entry->seeds == NULL || (run->limits.retry_interval > 0 && br_run_is_seed(run, entry->seeds, other));
}

bool br_run_has_anybody_to_join(const struct br_run *run, uint32_t node)
{
    const struct br_run_node *entry = &run->nodes[node];
    if (entry->join != BR_JOIN_ANY || entry->seeds == NULL)
        return entry->join != BR_JOIN_ALONE;
    for (uint32_t other = 0; other < run->count; other++)
        if (other != node && br_run_is_seed(run, entry->seeds, other))
            return true;
    return false;
}

bool br_run_has_contact(const struct br_run *run, uint32_t node)
{
    bool has_contact = false;
    for (uint32_t other = 0; other < run->count; other++) {
        if (!will_contact(run, node, other))
            continue;
        if (run->truth != NULL && br_truth_touch_since(run, node, other) == BRUIT_NEVER)
            return false; /* it may pick only those that it cannot reach */
        has_contact = true;
    }
    return has_contact;
}

bool br_run_may_be_source(const struct br_run *run, uint32_t node, uint32_t other)
{
    if (other == node || !br_run_is_member(run, other))
        return false;
    for (uint32_t contact = 0; contact < run->count; contact++)
        if (will_contact(run, node, contact) && br_run_cluster_of(run, contact) == br_run_cluster_of(run, other))
            return true;
    return false;
}

/* ------------------------------------------------------------------ lookups */

bool br_run_is_seed(const struct br_run *run, const struct br_statement *seeds, uint32_t node)
{
    return br_run_is_member(run, node) && bruit_sim_addr(run->sim, node).size != 0 &&
           br_scenario_has(run->scenario, &seeds->whom, run->scenario->config.seed, node);
}

static void end_lookup(struct bruit_sim *sim, void *context)
{
    struct br_run_node *entry = context;
    struct br_run *run = entry->run;
    uint32_t node = (uint32_t)(entry - run->nodes);
    struct bruit_seed found[ADDRESSES_MAX];
    uint32_t others[ADDRESSES_MAX];
    size_t count = 0, other_count = 0;
    if (!br_run_is_member(run, node) || entry->lacks_seeds) /* the lookup may be that of an earlier process */
        return;
    if (bruit_sim_condition(sim, node) == BRUIT_SIM_PAUSED) {
        (void)bruit_sim_at(sim, br_run_now(run) + BRUIT_SECOND, end_lookup, entry);
        return;
    }
    for (uint32_t i = 0; i < run->count && count < ADDRESSES_MAX; i++)
        if (br_run_is_seed(run, entry->seeds, i)) {
            found[count++] =
                (struct bruit_seed){.addr = entry->seeds->is_public ? br_sim_public_addr(i) : bruit_sim_addr(sim, i)};
            br_run_note_contact(run, node, i);
            if (i != node)
                others[other_count++] = i;
        }
    /* Such an engine keeps no seeds, so its program joins them once. */
    if (bruit_sim_engine(sim, node)->core.config.retry_interval == 0) {
        if (other_count > 0)
            (void)br_run_join(run, node, others, other_count);
        return;
    }
    bruit_time now = bruit_sim_clock(sim, node);
    if (run->recorder != NULL)
        br_recorder_seeds(run->recorder, sim, node, found, count);
    (void)bruit_seeds_set(bruit_sim_engine(sim, node), found, count, 0, now); /* or the next round */
    bruit_sim_kick(sim, node);
}

void br_run_look_up_seeds(struct br_run *run, uint32_t node)
{
    run->nodes[node].lacks_seeds = false;
    if (run->nodes[node].seeds != NULL)
        (void)bruit_sim_at(run->sim, br_run_now(run) + LOOKUP_TIME, end_lookup, &run->nodes[node]);
}
