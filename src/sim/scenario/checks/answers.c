/*
 * Answers: no node says "there is none" about a service that is healthy and reachable. It may say "I do not know".
 *
 * A node *owes* a service once it has listed it as passing. A new process owes it from its first instant, if it has a
 * running node to join, and all nodes of the clusters that it may join owe it: any synced member may be its source.
 *
 * The debt ends with a fault, with the service's process, and with a verdict against that process, which the check
 * "accuracy" judges. A process that is not synced yet also owes nothing once another has ended or has started alone,
 * since that may have been its source.
 */
#include "base/time.h"
#include "engine/engine.h"
#include "sim/scenario/run.h"

#include <bruit/kv.h>
#include <bruit/service.h>

#include <stdlib.h>
#include <string.h>

struct debts {
    uint32_t capacity;
    bruit_time network_well_since;
    bool owes[]; /* by observer, then by subject */
};

static bool *debts_of(struct debts *debts, uint32_t observer)
{
    return &debts->owes[(size_t)observer * debts->capacity];
}

static int begin(struct br_run *run, void **state)
{
    if (!br_scenario_carries(run->scenario, &bruit_service_module))
        return 0;
    struct debts *debts = calloc(1, sizeof *debts + (size_t)run->capacity * run->capacity * sizeof(bool));
    if (debts == NULL)
        return BRUIT_ENOMEM;
    debts->capacity = run->capacity;
    *state = debts;
    return 0;
}

/* ------------------------------------------------------------------ debts end */

static void release_subject(struct debts *debts, uint32_t subject)
{
    for (uint32_t observer = 0; observer < debts->capacity; observer++)
        debts_of(debts, observer)[subject] = false;
}

static void release_observer(struct debts *debts, uint32_t observer)
{
    memset(debts_of(debts, observer), 0, debts->capacity * sizeof(bool));
}

static void release_unsynced(const struct br_run *run, struct debts *debts)
{
    for (uint32_t node = 0; node < run->count; node++) {
        const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
        if (engine != NULL && !bruit_service_is_synced(engine))
            release_observer(debts, node);
    }
}

/* Returns whether there is no fault now. */
static bool follow_faults(const struct br_run *run, struct debts *debts)
{
    bool is_calm = br_run_calm_since(run) != BRUIT_NEVER;
    if (!is_calm || debts->network_well_since != run->network_well_since)
        for (uint32_t node = 0; node < run->count; node++)
            release_observer(debts, node);
    debts->network_well_since = run->network_well_since;
    return is_calm && run->has_fair_network && !run->is_forgeable;
}

static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    if (state == NULL)
        return;
    release_subject(state, node);
    release_observer(state, node);
    release_unsynced(run, state);
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    (void)run, (void)node;
    if (state != NULL && told->about != BRUIT_SIM_NOBODY && told->changes & BRUIT_CHANGE_FAILED)
        release_subject(state, told->about);
}

/* ------------------------------------------------------------------ debts begin */

static bool takes_part(const struct br_run *run, uint32_t node)
{
    return br_run_is_member(run, node) && bruit_sim_engine(run->sim, node) != NULL &&
           !run->nodes[node].is_odd;
}

static bool will_contact(const struct br_run *run, uint32_t node, uint32_t other)
{
    const struct br_run_node *entry = &run->nodes[node];
    if (entry->join != BR_JOIN_ANY)
        return entry->join == BR_JOIN_WHOM && entry->target == other;
    return entry->seeds == NULL ||
           (run->limits.retry_interval > 0 && br_run_is_seed(run, entry->seeds, other));
}

/* Only a newcomer that watches takes suspects into its view. */
static bool is_handed_on(const struct br_run *run, uint32_t node, uint32_t other, uint32_t subject)
{
    int belief = (int)bruit_sim_belief(run->sim, other, subject);
    return belief == BRUIT_ALIVE ||
           (belief == BRUIT_SUSPECT && br_watch_is_on(&bruit_sim_engine(run->sim, node)->watch));
}

/* Keeps the debts that all members of the contact's cluster have. */
static void narrow_debts(const struct br_run *run, struct debts *debts, uint32_t node, uint32_t contact)
{
    bool *owes = debts_of(debts, node);
    for (uint32_t other = 0; other < run->count; other++) {
        if (other == node || !br_run_is_member(run, other) ||
            br_run_cluster_of(run, other) != br_run_cluster_of(run, contact))
            continue;
        for (uint32_t subject = 0; subject < run->count; subject++)
            owes[subject] &= debts_of(debts, other)[subject] && is_handed_on(run, node, other, subject);
    }
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    struct debts *debts = state;
    bool has_contact = false;
    if (debts == NULL || !follow_faults(run, debts))
        return;
    for (uint32_t contact = 0; contact < run->count; contact++) {
        if (contact == node || !takes_part(run, contact) || !will_contact(run, node, contact))
            continue;
        if (!has_contact)
            memcpy(debts_of(debts, node), debts_of(debts, contact), debts->capacity * sizeof(bool));
        has_contact = true;
        narrow_debts(run, debts, node, contact);
    }
    if (!has_contact)
        release_unsynced(run, debts);
}

/* ------------------------------------------------------------------ asking */

/* A shortcut: bruit_service_count() reads all services, so it is asked only if this fails. */
static bool is_passing(struct bruit_engine *engine, const char *name)
{
    const struct bruit_instance *instance =
        bruit_service_find(engine, (struct bruit_bytes){(const uint8_t *)name, strlen(name)}, name);
    return instance != NULL && instance->health == BRUIT_HEALTH_PASSING && bruit_service_is_synced(engine);
}

static void ask(struct br_run *run, struct debts *debts, uint32_t observer, uint32_t subject)
{
    struct bruit_engine *engine = bruit_sim_engine(run->sim, observer);
    struct bruit_bytes bytes = bruit_sim_name(run->sim, subject);
    bool *owes = &debts_of(debts, observer)[subject];
    char name[BRUIT_NAME_MAX + 1];
    (void)snprintf(name, sizeof name, "%.*s", (int)bytes.size, (const char *)bytes.data);
    if (is_passing(engine, name)) {
        *owes = true;
        return;
    }
    int count = *owes ? bruit_service_count(engine, name, BRUIT_HEALTH_PASSING) : 1;
    /* A process at a new address has to wait until the cluster has failed and forgotten the old one. */
    bruit_time doubt_max = br_run_detection_max(run) + run->limits.gossip_to_the_dead;
    bool is_late = count == BRUIT_EBUSY && br_run_now(run) > br_time_add(br_run_still_since(run), doubt_max);
    if (count != 0 && !is_late)
        return;
    br_run_find(run, &br_check_answers,
                is_late ? "n%u still does not know the service of n%u, which runs and is reachable"
                        : "n%u answers that the service of n%u has no instance, but it runs and is reachable",
                (unsigned)observer, (unsigned)subject);
    *owes = false;
}

/* The records of an earlier process are listed for a while, and then replaced or deleted. */
static bool is_established(const struct br_run *run, uint32_t subject)
{
    return takes_part(run, subject) && br_run_now(run) >= run->nodes[subject].started + 10 * BRUIT_SECOND;
}

static void ask_node(struct br_run *run, struct debts *debts, uint32_t observer)
{
    for (uint32_t subject = 0; subject < run->count && takes_part(run, observer); subject++)
        if (is_established(run, subject))
            ask(run, debts, observer, subject);
}

/* A look each second would miss most wrong answers, which begin at the first sync and last milliseconds. */
static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    if (state != NULL && event->type == BRUIT_EVENT_KV_SYNCED && follow_faults(run, state))
        ask_node(run, state, node);
}

static void look(struct br_run *run, void *state)
{
    if (state == NULL || !follow_faults(run, state))
        return;
    for (uint32_t node = 0; node < run->count; node++)
        ask_node(run, state, node);
}

const struct br_check br_check_answers = {
    .name = "answers",
    .sentence = "a service that is healthy and reachable is never answered with an empty list",
    .begin = begin,
    .on_start = on_start,
    .on_stop = on_stop,
    .on_told = on_told,
    .on_event = on_event,
    .look = look,
};
