/*
 * The health of a service follows its process.
 *
 * Outage: once a node has failed a member that is gone (truth.h), and the grace is over, the service does not pass
 * there. A node that saw the process end does not let it pass for stale reads either. Nor does an instance
 * pass again that has ended while its member was away.
 * Renewal: a node that is in touch with a running member shows its service as passing within seconds.
 */
#include "base/num.h"
#include "base/time.h"
#include "sim/scenario/checks/hints/offers.h"

/* For the round trip that tells a node which process it is talking to, also if gossip has to bring that news. */
#define RENEWAL_MAX (5 * BRUIT_SECOND)

static bool is_judged(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return observer != subject && br_offers_are_read_by(run, observer) && run->truth->nodes[observer].is_sound &&
           !run->nodes[subject].is_odd && bruit_sim_starts(run->sim, subject) > 0;
}

/* ------------------------------------------------------------------ outage */

/* Only the service of an agent that has crashed or announced a restart may still run, and gets a grace. */
static bruit_time grace_of(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_run_node *process = &run->nodes[subject];
    const struct bruit_config *config = &run->limits;
    if (br_truth_runs(run, subject) || br_run_is_tied(run, subject) || !run->truth->nodes[subject].watches ||
        (!process->has_announced && br_truth_is_out_of_reach(run, observer, subject)))
        return 0;
    if (run->scenario->timeouts.service_grace != BRUIT_SERVICE_GRACE_DEFAULT)
        return run->scenario->timeouts.service_grace;
    return br_time_max(br_num_suspicion_timeout(config->suspicion_mult, run->count, config->probe_interval),
                       2 * config->watch_window);
}

static void judge_outage(struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    bruit_time since = br_time_max(pair->lists_since, run->truth->nodes[observer].sound_since);
    if (pair->lists || br_truth_gone_since(run, observer, subject) == BRUIT_NEVER ||
        !br_truth_has_lasted(run, since, grace_of(run, observer, subject)))
        return;
    br_run_applies(run, &br_check_outage);
    const struct bruit_instance *instance = br_offer_find(run, observer, subject);
    if (instance != NULL && instance->health == BRUIT_HEALTH_PASSING)
        br_run_find_hint(run, &br_check_outage, BR_OUTCOME_STUCK,
                         "at n%u the service of n%u passes, which is gone and is known to be", (unsigned)observer,
                         (unsigned)subject);
    else if (instance != NULL && instance->last_health == BRUIT_HEALTH_PASSING &&
             br_truth_saw_end(run, observer, subject))
        br_run_find_hint(run, &br_check_outage, BR_OUTCOME_WRONG,
                         "at n%u the service of n%u passes for stale reads, but its process has ended",
                         (unsigned)observer, (unsigned)subject);
}

static void judge_return(struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
    bruit_time ended = run->nodes[subject].withdrawn;
    if (ended == 0 || !pair->lists || pair->lists_since <= ended)
        return;
    br_run_applies(run, &br_check_outage);
    if (br_offer_passes(run, observer, subject))
        br_run_find_hint(run, &br_check_outage, BR_OUTCOME_WRONG,
                         "at n%u the service of n%u passes, which has ended while that member was away",
                         (unsigned)observer, (unsigned)subject);
}

static void look_at_outages(struct br_run *run, void *state)
{
    (void)state;
    for (uint32_t observer = 0; run->truth != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++)
            if (is_judged(run, observer, subject)) {
                judge_outage(run, observer, subject);
                judge_return(run, observer, subject);
            }
}

const struct br_check br_check_outage = {
    .name = "outage",
    .sentence = "the service of a member that is gone turns critical, and stays so if it has ended",
    .look = look_at_outages,
};

/* ------------------------------------------------------------------ renewal */

static void look_at_renewals(struct br_run *run, void *state)
{
    bruit_time limit = RENEWAL_MAX + 2 * run->limits.probe_interval + 10 * br_truth_round_trip_max(run);
    (void)state;
    for (uint32_t observer = 0; run->truth != NULL && observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++) {
            if (!is_judged(run, observer, subject) || !br_offers_are_read_by(run, subject) ||
                run->nodes[subject].withdrawn != 0 ||
                !br_truth_has_lasted(run, br_truth_met_since(run, observer, subject), limit))
                continue;
            br_run_applies(run, &br_check_renewal);
            if (!br_offer_passes(run, observer, subject))
                br_run_find_hint(run, &br_check_renewal, BR_OUTCOME_STUCK,
                                 "n%u has listed n%u for %.0f s, but its healthy service does not pass there",
                                 (unsigned)observer, (unsigned)subject, (double)limit / 1e9);
        }
}

const struct br_check br_check_renewal = {
    .name = "renewal",
    .sentence = "the service of a member that is back passes within seconds",
    .is_liveness = true,
    .look = look_at_renewals,
};
