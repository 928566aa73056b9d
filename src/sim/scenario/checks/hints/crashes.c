/*
 * Crashes: no process that runs is called crashed, whatever the network does.
 *
 * Each verdict "crashed" about a node needs a process of that node which has ended, and the accuser must not mean the
 * life that runs. One case cannot be told from a crash by any observer: the node's proxy has died, so its connections
 * are closed and refused, and a fault of the node, the accuser or the path between them holds up a ping. The same
 * goes for an accuser whose own proxy dies while a firewall rejects its traffic.
 */
#include "base/time.h"
#include "sim/scenario/checks/hints/ends.h"
#include "sim/scenario/checks/pairs.h"

#include <string.h>

#define EVIDENCE_LASTS (2 * BRUIT_SECOND)

static bool runs_as(const struct br_run *run, uint32_t node, uint32_t life)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_member self;
    if (engine == NULL || bruit_member_get(engine, bruit_member_self(engine), &self) != 0)
        return false;
    return self.life == life || bruit_sim_starts(run->sim, node) == 1;
}

static bool is_recent(const struct br_run *run, bruit_time until)
{
    return until > br_time_since(EVIDENCE_LASTS, br_run_now(run));
}

static bool may_lose_pings(const struct br_run *run, uint32_t accuser, uint32_t node)
{
    if (!run->has_fair_network || br_scenario_loss(run->scenario) > 0)
        return true;
    if (run->truth == NULL)
        return is_recent(run, run->network_well_since) || is_recent(run, run->misunderstood);
    return is_recent(run, br_truth_pair(run, accuser, node)->clear_since);
}

static bool looks_crashed(const struct br_run *run, uint32_t accuser, uint32_t node)
{
    bool has_bad_path = may_lose_pings(run, accuser, node);
    bool has_second_fault = has_bad_path || is_recent(run, run->nodes[node].well_since) ||
                            is_recent(run, run->nodes[accuser].well_since) || run->nodes[accuser].is_odd;
    return (is_recent(run, run->nodes[node].proxy_dead_until) && has_second_fault) ||
           (is_recent(run, run->nodes[accuser].proxy_dead_until) && has_bad_path && has_firewall(run));
}

/* For each accuser and node: did the node look crashed when their last link was closed? */
static int begin(struct br_run *run, void **state)
{
    *state = br_pairs_new(run, sizeof(bool));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

/* With a long window, or after a pause of the accuser, the verdict comes long after its evidence. */
static void note_close(const struct br_run *run, struct br_pairs *misled, uint32_t node,
                       const struct br_trace_evidence *fields)
{
    uint32_t about = bruit_sim_named(run->sim, fields->node);
    if (about == BRUIT_SIM_NOBODY || strcmp(fields->what, bruit_evidence_text(BRUIT_EVIDENCE_CLOSED)) != 0)
        return;
    bool is_misled = looks_crashed(run, node, about);
    bool *cell = is_misled ? br_pairs_make(misled, node, about) : br_pairs_find(misled, node, about);
    if (cell != NULL)
        *cell = is_misled;
}

static void on_trace(struct br_run *run, void *state, uint32_t node, const struct bruit_trace_record *record)
{
    const struct br_trace_cause *fields = record->fields;
    struct bruit_member member;
    if (record->id == br_trace_id_evidence)
        note_close(run, state, node, record->fields);
    if (record->id != br_trace_id_cause || strcmp(fields->cause, "crashed") != 0 || run->is_forgeable ||
        bruit_sim_named(run->sim, fields->from) != node)
        return;
    br_run_applies(run, &br_check_crashes);
    uint32_t about = bruit_sim_named(run->sim, fields->node);
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    if (about == BRUIT_SIM_NOBODY || run->nodes[about].is_odd ||
        bruit_member_get(engine, bruit_sim_find(run->sim, node, about), &member) != 0 ||
        !runs_as(run, about, member.life))
        return;
    const bool *was_misled = br_pairs_find(state, node, about);
    if ((was_misled == NULL || !*was_misled) && !looks_crashed(run, node, about))
        br_run_find_hint(run, &br_check_crashes, BR_OUTCOME_WRONG, "n%u has called n%u crashed, which runs",
                         (unsigned)node, (unsigned)about);
}

const struct br_check br_check_crashes = {
    .name = "crashes",
    .sentence = "no process that runs is called crashed",
    .begin = begin,
    .end = br_pairs_end,
    .on_trace = on_trace,
};
