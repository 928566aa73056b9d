/*
 * Replicated values last as long as docs/concepts/state.md says, and no longer.
 *
 * Keys: a value that a node has shown stays there, also across a restart with its disk. An expiring one may end when
 * its time is over. An owned one "ends 30 s after that member has failed or left, and as soon as the member starts
 * again", unless the restart was announced and kept its disk. A verdict of a minority is no failure.
 * Lifetimes: expiring and owned values do end then.
 * Handover: a value outlives the orderly stop of its writer, or the stop says that it could not hand it over.
 * The same holds for its last holder, whoever wrote it, and whatever that holder believes of the others.
 * Replication: it reaches all nodes that are in touch with one that holds it.
 * Synced: a new process that says it is synced has what all its possible sources had at its start.
 * Complete: see complete.c.
 *
 * One ledger serves all six, so `without keys` ends the other five too. It judges the keys that a scenario writes
 * once; `bruit sim state` judges overwrites and deletes.
 */
#include "base/bytes.h"
#include "base/time.h"
#include "sim/scenario/checks/values.h"

#include <bruit/kv.h>
#include <bruit/service.h>
#include <bruit/status.h>

#include <stdlib.h>

#define VALUES_MAX 64
/* owner_grace is 30 s from the verdict. The ledger notices a verdict up to a look late, and clocks drift. */
#define OWNER_GRACE_MIN (25 * BRUIT_SECOND)
#define OWNER_GRACE_MAX (40 * BRUIT_SECOND)
/* A member that "was suspended or stalled counts them from when it woke". It surely notices a pause this long. */
#define SLEEP_MIN (5 * BRUIT_SECOND)
/* If the first member in turn does not remove the value, any other does so within three periods of grace. */
#define LAST_RESORT (100 * BRUIT_SECOND)
/* Stores are compared every ten seconds, with a random peer. */
#define REPAIR_MAX (90 * BRUIT_SECOND)
/* A member keeps a value "if it has lost more members within 45 s of the owner than it still has". */
#define LOST_TOGETHER_MIN (40 * BRUIT_SECOND)
#define LOST_TOGETHER_MAX (50 * BRUIT_SECOND)
/* An owner that has announced a restart is dialled "every 30 s". */
#define REDIAL_MAX (45 * BRUIT_SECOND)
#define IN_FLIGHT (2 * BRUIT_SECOND)
/* A stop need not report what "came more than a minute before" it. The ledger's times are up to a look late. */
#define RECENT (55 * BRUIT_SECOND)

struct ledger {
    uint32_t count;
    bool has_wrong_clock, has_wrong_wall_clock, has_rejections;
    bool keeps_its_values[BR_TRUTH_NODES_MAX]; /* its last process ended with an announced restart */
    bool has_owned_up[BR_TRUTH_NODES_MAX];     /* its last stop said that something stayed behind */
    bool has_stopped[BR_TRUTH_NODES_MAX];      /* its stop is done, though the process may linger */
    bruit_time stop_began[BR_TRUTH_NODES_MAX]; /* or shortly before: when it was last seen not to stop */
    bruit_time crashed_at; /* when a process last ended without a stop, and so may have broken a promise */
    /* By observer and subject: since when the observer has taken the subject for gone and may have been right. */
    bruit_time *gone_since;
    struct value *values[VALUES_MAX];
};

/* ------------------------------------------------------------------ the ledger */

static int begin(struct br_run *run, void **state)
{
    if (run->truth == NULL || !br_scenario_carries(run->scenario, &bruit_kv_module) || run->is_forgeable)
        return 0;
    struct ledger *ledger = *state = calloc(1, sizeof *ledger);
    if (ledger == NULL ||
        (ledger->gone_since = calloc((size_t)run->capacity * run->capacity, sizeof(bruit_time))) == NULL)
        return BRUIT_ENOMEM;
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        ledger->has_wrong_clock |= run->scenario->statements[i].verb == BR_ACT_CLOCK;
        ledger->has_wrong_wall_clock |= run->scenario->statements[i].verb == BR_ACT_WALL;
        ledger->has_rejections |= run->scenario->statements[i].rule.refuse;
    }
    return 0;
}

static void end(void *state)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    for (uint32_t i = 0; i < ledger->count; i++)
        free(ledger->values[i]);
    free(ledger->gone_since);
}

static void on_put(struct br_run *run, void *state, uint32_t node, uint32_t owner, const struct br_statement *put)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    for (uint32_t i = 0; i < ledger->count; i++)
        if (br_bytes_equal(key_of(ledger->values[i]), br_bytes(put->text, (size_t)put->size))) {
            ledger->values[i]->is_overwritten = true;
            return;
        }
    struct value *value = ledger->count < VALUES_MAX ? malloc(sizeof *value) : NULL;
    if (value == NULL)
        return;
    *value = (struct value){.put = put,
                            .writer = node,
                            .writer_starts = bruit_sim_starts(run->sim, node),
                            .owner = owner,
                            .written = br_run_now(run),
                            .owner_replaced = BRUIT_NEVER,
                            .writer_ended = BRUIT_NEVER};
    for (uint32_t i = 0; i < run->capacity; i++)
        value->copies[i].shown_since = BRUIT_NEVER;
    value->copies[node].is_owed = true;
    /* A writer that is not sure which process of the owner runs may have meant an earlier one. */
    value->may_end = lifetime_of(value) == BRUIT_KV_OWNED && owner != node &&
                     !(br_run_is_member(run, owner) && br_truth_pair(run, node, owner)->is_witness);
    ledger->values[ledger->count++] = value;
}

/* A stop may "say that it could not" hand over, but not to a member with which it was in touch without any fault. */
static bool could_be_heir(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                          uint32_t holder, uint32_t node)
{
    const struct br_truth_pair *pair = br_truth_pair(run, node, holder);
    if (ledger->has_owned_up[holder])
        return pair->is_witness &&
               br_time_max(pair->clear_since, run->nodes[holder].well_since) <= value->written;
    const struct br_truth_pair *back = br_truth_pair(run, holder, node);
    return pair->is_witness || (back->lists && !back->lists_old_address);
}

static bool is_shown_by(const struct br_run *run, const struct value *value, uint32_t node)
{
    struct bruit_kv_entry entry;
    return has_store(run, node) &&
           bruit_kv_get(bruit_sim_engine(run->sim, node), key_of(value), 0, &entry) == 0;
}

static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    struct ledger *ledger = state;
    const struct br_run_node *process = &run->nodes[node];
    if (ledger == NULL)
        return;
    if (!ledger->has_stopped[node])
        ledger->crashed_at = br_run_now(run);
    ledger->keeps_its_values[node] = process->has_announced && process->has_ended_in_order;
    for (uint32_t i = 0; i < ledger->count; i++) {
        struct value *value = ledger->values[i];
        bool is_handed_over = value->writer == node && value->writer_starts == bruit_sim_starts(run->sim, node) &&
                              process->has_ended_in_order;
        /* An heir that stops too has the same duty as the writer, and may say that it could not do it. */
        bool is_passed_on = value->writer_ended != BRUIT_NEVER && ledger->has_stopped[node] &&
                            ledger->has_owned_up[node] && value->copies[node].was_held_at_stop;
        if (is_handed_over)
            value->writer_ended = br_run_now(run);
        for (uint32_t other = 0; other < run->count; other++) {
            value->copies[other].is_owed_when_synced = false; /* the node may have been their source */
            if (is_passed_on && other != node)
                value->copies[other].could_be_heir &= could_be_heir(run, ledger, value, node, other);
            if (!is_handed_over || other == node)
                continue;
            value->copies[other].could_be_heir = could_be_heir(run, ledger, value, node, other);
            /* The heir may begin its own stop before the next look. */
            value->copies[other].is_owed |= is_shown_by(run, value, other);
        }
    }
}

static bool do_all_sources_owe(const struct br_run *run, const struct value *value, uint32_t node)
{
    bool has_source = false;
    for (uint32_t other = 0; other < run->count; other++) {
        const struct copy *copy = &value->copies[other];
        if (!br_run_may_be_source(run, node, other) || !has_store(run, other))
            continue;
        if (!(copy->is_owed || copy->is_owed_when_synced) || br_truth_touch_since(run, node, other) == BRUIT_NEVER)
            return false;
        has_source = true;
    }
    return has_source;
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    ledger->has_stopped[node] = false;
    ledger->stop_began[node] = br_run_now(run);
    bool has_disk = bruit_sim_disk_count(run->sim, node) > 0, has_contact = br_run_has_contact(run, node);
    bool waits = run->nodes[node].join != BR_JOIN_ALONE && br_run_has_module(run, node, &bruit_service_module);
    for (uint32_t i = 0; i < ledger->count; i++) {
        struct value *value = ledger->values[i];
        struct copy *copy = &value->copies[node];
        bool is_kept = has_disk && copy->is_owed && copy->is_durable;
        *copy = (struct copy){.shown_since = BRUIT_NEVER,
                              .is_owed = is_kept,
                              .is_durable = is_kept,
                              .is_awaited = has_disk ? copy->is_awaited : waits,
                              .is_refused = has_disk && copy->is_refused};
        for (uint32_t other = 0; other < run->count && !has_contact; other++)
            value->copies[other].is_owed_when_synced = false;
        copy->is_owed_when_synced = has_contact && do_all_sources_owe(run, value, node);
        /* "A wrong clock changes when an expiring value ends after a restart." */
        value->may_end |= lifetime_of(value) == BRUIT_KV_EXPIRES && has_disk && ledger->has_wrong_wall_clock;
        if (lifetime_of(value) != BRUIT_KV_OWNED || value->owner != node ||
            (has_disk && ledger->keeps_its_values[node] && run->nodes[node].well_since <= value->written))
            continue;
        if (!value->may_end && !(has_disk && ledger->keeps_its_values[node]))
            value->owner_replaced = br_run_now(run);
        value->may_end = true;
    }
}

/* Whether the member has failed or left some 30 s ago: really, or in the eyes of a node that may be in the majority. */
static bool is_owner_gone(const struct br_run *run, const struct ledger *ledger, uint32_t owner)
{
    if (run->nodes[owner].is_odd ||
        (!br_run_is_member(run, owner) && br_truth_has_lasted(run, run->nodes[owner].stopped, OWNER_GRACE_MIN)))
        return true;
    for (uint32_t i = 0; i < run->count; i++) {
        const struct br_truth_pair *pair = br_truth_pair(run, i, owner);
        bool has_come_true = !br_run_is_member(run, owner) && i != owner && has_store(run, i) && !pair->lists;
        bruit_time since =
            has_come_true ? pair->lists_since : ledger->gone_since[(size_t)i * run->capacity + owner];
        if (br_truth_has_lasted(run, since, ledger->has_wrong_clock ? 0 : OWNER_GRACE_MIN))
            return true;
    }
    return false;
}

/* Whether the observer has lost `other` within `span` of `owner`. */
static bool were_lost_together(const struct br_run *run, uint32_t observer, uint32_t owner, uint32_t other,
                               bruit_time span)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, other);
    bruit_time time = br_truth_pair(run, observer, owner)->lists_since;
    return other != observer && !pair->lists && br_time_since(pair->lists_since, time) <= span &&
           br_time_since(time, pair->lists_since) <= span;
}

/* Whether it has lost a process that runs on behind a cut, and that it has not seen crash. */
static bool runs_behind_cut(const struct br_run *run, uint32_t observer, uint32_t other)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, other);
    return br_run_is_member(run, other) && run->truth->nodes[other].side != run->truth->nodes[observer].side &&
           pair->lists_since > br_time_max(run->nodes[observer].started, run->nodes[other].started);
}

/* Whoever counts for the observer: more members run behind a cut than on its side, and it lost them with the owner. */
static bool is_outnumbered(const struct br_run *run, uint32_t observer, uint32_t owner)
{
    uint32_t kept = 0, lost = 0;
    bool has_silent = false;
    if (!runs_behind_cut(run, observer, owner))
        return false;
    for (uint32_t i = 0; i < run->count; i++) {
        bool is_lost =
            were_lost_together(run, observer, owner, i, LOST_TOGETHER_MIN) && runs_behind_cut(run, observer, i);
        kept += i == observer || br_truth_pair(run, observer, i)->lists;
        lost += is_lost;
        has_silent |= is_lost && bruit_sim_starts(run->sim, i) == 1;
    }
    return has_silent && lost > kept;
}

/* Whether a member has announced a restart, and was back behind a cut before the observer could be refused. */
static bool is_back_behind_cut(const struct br_run *run, const struct ledger *ledger, uint32_t observer,
                               uint32_t other)
{
    const struct br_truth_pair *pair = br_truth_pair(run, observer, other);
    bruit_time started = run->nodes[other].started;
    return br_run_is_member(run, other) && ledger->keeps_its_values[other] && !pair->is_witness &&
           run->truth->nodes[other].side != run->truth->nodes[observer].side &&
           pair->lists_since > run->nodes[observer].started &&
           br_time_since(pair->lists_since, started) <= OWNER_GRACE_MIN &&
           br_time_since(started, pair->lists_since) <= OWNER_GRACE_MIN;
}

/* Whether the observer would be no majority if those counted that have restarted behind a cut with the owner. */
static bool is_matched_by_restarts(const struct br_run *run, const struct ledger *ledger, uint32_t observer,
                                   uint32_t owner)
{
    uint32_t kept = 0, back = 0;
    if (!is_back_behind_cut(run, ledger, observer, owner))
        return false;
    for (uint32_t i = 0; i < run->count; i++) {
        kept += i == observer || br_truth_pair(run, observer, i)->lists;
        back += were_lost_together(run, observer, owner, i, LOST_TOGETHER_MIN) &&
                is_back_behind_cut(run, ledger, observer, i);
    }
    return back >= kept;
}

/* Whether the observer cannot rule out one of these. A refusal rules out that an owner has restarted. */
static bool may_be_outnumbered(const struct br_run *run, uint32_t observer, uint32_t owner)
{
    uint32_t kept = 0, silent = 0, announced = 0;
    for (uint32_t i = 0; i < run->count; i++) {
        kept += i == observer || (br_truth_pair(run, observer, i)->lists && br_run_is_member(run, i));
        if (bruit_sim_starts(run->sim, i) == 0 || !were_lost_together(run, observer, owner, i, LOST_TOGETHER_MAX))
            continue;
        silent += !br_truth_saw_end(run, observer, i);
        announced += br_truth_saw_end(run, observer, i) && run->nodes[i].has_announced;
    }
    bool is_refused = br_truth_has_lasted(run, br_truth_pair(run, observer, owner)->clear_since, REDIAL_MAX);
    return (silent > 0 && silent + announced > kept) ||
           (run->nodes[owner].has_announced && !is_refused && silent + announced >= kept);
}

static void follow_verdicts(const struct br_run *run, struct ledger *ledger)
{
    for (uint32_t observer = 0; observer < run->count; observer++)
        for (uint32_t subject = 0; subject < run->count; subject++) {
            const struct br_truth_pair *pair = br_truth_pair(run, observer, subject);
            bruit_time *since = &ledger->gone_since[(size_t)observer * run->capacity + subject];
            bool is_minority = run->truth->nodes[observer].standing == BR_STANDING_MINORITY;
            bool is_asleep = run->limits.stall_guard &&
                             br_truth_has_lasted(run, run->truth->nodes[observer].paused_since, SLEEP_MIN);
            bool is_gone = observer != subject && has_store(run, observer) && !pair->lists && !is_asleep &&
                           !(is_minority && pair->must_count) &&
                           (ledger->has_rejections || !(is_outnumbered(run, observer, subject) ||
                                                        is_matched_by_restarts(run, ledger, observer, subject)));
            *since = is_gone ? br_time_min(*since == 0 ? BRUIT_NEVER : *since, br_run_now(run)) : BRUIT_NEVER;
        }
}

static bool may_have_ended(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    switch (lifetime_of(value)) {
    case BRUIT_KV_PERMANENT: return false;
    case BRUIT_KV_OWNED: return is_owner_gone(run, ledger, value->owner);
    case BRUIT_KV_EXPIRES: break;
    }
    /* "Each member measures on its own clock." */
    return ledger->has_wrong_clock || br_run_now(run) + IN_FLIGHT >= value->written + value->put->time;
}

/* ------------------------------------------------------------------ values end */

/* Since when the node has known that the owner has ended, and has had the right to act on it; or BRUIT_NEVER. */
static bruit_time knows_of_end_since(const struct br_run *run, uint32_t node, uint32_t owner)
{
    const struct br_truth_node *truth = &run->truth->nodes[node];
    const struct br_truth_pair *pair = br_truth_pair(run, node, owner);
    if (br_truth_runs(run, owner) || pair->lists)
        return BRUIT_NEVER;
    bool has_seen_crash = br_truth_saw_end(run, node, owner) && !run->nodes[owner].has_announced;
    bool is_sure = truth->standing == BR_STANDING_MAJORITY && !may_be_outnumbered(run, node, owner);
    bruit_time since = is_sure ? truth->standing_since : BRUIT_NEVER;
    return br_time_max(br_time_max(pair->lists_since, truth->sound_since), has_seen_crash ? 0 : since);
}

/*
 * The values of an owner that the node does not list at all end "only when its own store is complete and it has had
 * another member for 30 s, which it checks every 30 s".
 */
static bruit_time may_end_since(const struct br_run *run, const struct value *value, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_status_member owner;
    struct bruit_kv_stat stat;
    bruit_time company_since = BRUIT_NEVER;
    if (bruit_status_find(engine, bruit_sim_name(run->sim, value->owner), &owner) == 0)
        return 0;
    if (!bruit_kv_is_synced(engine) || bruit_kv_stat(engine, &stat) != 0 || stat.has_given_up)
        return BRUIT_NEVER;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && has_store(run, i))
            company_since = br_time_min(company_since, br_truth_known_since(run, node, i));
    return br_time_add(company_since, OWNER_GRACE_MIN);
}

/* NULL if the node may still show the value, otherwise why it must not. */
static const char *find_overstay(const struct br_run *run, const struct value *value, uint32_t node)
{
    bruit_time shown_since = br_time_max(value->copies[node].shown_since, run->truth->nodes[node].sound_since);
    bruit_time peace_since = br_time_max(shown_since, br_truth_at_peace_since(run, node));
    if (lifetime_of(value) == BRUIT_KV_EXPIRES)
        return br_truth_has_lasted(run, shown_since, value->put->time + IN_FLIGHT) ? "shows a value after its time"
                                                                                   : NULL;
    bruit_time known_since =
        br_time_max(br_time_max(shown_since, knows_of_end_since(run, node, value->owner)),
                    may_end_since(run, value, node));
    bruit_time grace = peace_since <= known_since ? OWNER_GRACE_MAX : LAST_RESORT + OWNER_GRACE_MAX;
    if (br_truth_has_lasted(run, known_since, grace) && br_truth_has_lasted(run, peace_since, OWNER_GRACE_MAX))
        return "shows a value long after its owner has ended";
    bruit_time met_since = node == value->owner ? 0 : br_truth_known_since(run, node, value->owner);
    if (has_store(run, value->owner) &&
        br_truth_has_lasted(run, br_time_max(value->owner_replaced, br_time_max(met_since, peace_since)), REPAIR_MAX))
        return "shows a value of an earlier life of its owner";
    return NULL;
}

/* ------------------------------------------------------------------ values arrive */

static bool is_shown_by_neighbour(const struct br_run *run, const struct value *value, uint32_t node)
{
    if (!br_truth_has_lasted(run, br_truth_at_peace_since(run, node), REPAIR_MAX))
        return false;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && has_store(run, i) && br_truth_pair(run, node, i)->lists &&
            br_truth_pair(run, i, node)->lists && br_truth_has_lasted(run, value->copies[i].shown_since, REPAIR_MAX))
            return true;
    return false;
}

/* Whether the node could have taken the value from its writer at any time. */
static bool was_ready_for(const struct br_run *run, const struct value *value, uint32_t node)
{
    return value->copies[node].could_be_heir && has_store(run, node) &&
           run->truth->nodes[node].sound_since <= value->written;
}

/* Unlike is_shown_by(), also for a node that stops. */
static bool is_held_by(const struct br_run *run, const struct value *value, uint32_t node)
{
    struct bruit_kv_entry entry;
    return br_run_has_module(run, node, &bruit_kv_module) &&
           bruit_kv_get(bruit_sim_engine(run->sim, node), key_of(value), 0, &entry) == 0;
}

static void judge_handover(struct br_run *run, struct value *value)
{
    uint32_t taker = BRUIT_SIM_NOBODY;
    if (!br_truth_has_lasted(run, value->writer_ended, IN_FLIGHT))
        return;
    for (uint32_t i = 0; i < run->count; i++)
        if (is_held_by(run, value, i) && !is_shown_by(run, value, i))
            return; /* an heir is still handing it over */
    value->writer_ended = BRUIT_NEVER;
    for (uint32_t i = 0; i < run->count; i++)
        taker = was_ready_for(run, value, i) ? i : taker;
    if (taker == BRUIT_SIM_NOBODY || value->may_end || !run->truth->is_lossless)
        return;
    br_run_applies(run, &br_check_handover);
    for (uint32_t i = 0; i < run->count; i++)
        if (value->copies[i].is_owed && (i != value->writer || br_truth_runs(run, i)))
            return;
    find(run, &br_check_handover, value, taker, "ran on, but nobody has what a member accepted before its stop");
}

/* ------------------------------------------------------------------ the last holder */

/* Whether another process has the value, or a disk that will be read again. */
static bool is_held_elsewhere(const struct br_run *run, const struct ledger *ledger, const struct value *value)
{
    for (uint32_t i = 0; i < run->count; i++) {
        bool is_back_soon = run->scenario->config.engine.has_store && !run->nodes[i].has_left;
        if (ledger->has_stopped[i] ? is_back_soon && value->copies[i].was_held_at_stop : is_held_by(run, value, i))
            return true;
    }
    return false;
}

/* Whether `other` has run throughout the stop of `node`, which knew of it and had no proof that it was gone. */
static bool has_stayed(const struct br_run *run, const struct ledger *ledger, const struct value *value,
                       uint32_t node, uint32_t other)
{
    const struct br_truth_pair *pair = br_truth_pair(run, node, other);
    const struct br_run_node *process = &run->nodes[other];
    struct bruit_status_member member;
    if (!has_store(run, other) || process->is_odd || process->has_moved || process->has_announced ||
        process->started > ledger->stop_began[node] ||
        bruit_status_find(bruit_sim_engine(run->sim, node), bruit_sim_name(run->sim, other), &member) != 0 ||
        (member.status != BRUIT_STATUS_ALIVE && member.status != BRUIT_STATUS_FAILED))
        return false;
    if (process->last_stopped == BRUIT_NEVER)
        return true;
    /* The node may have seen the end of an earlier process. A firewall that rejects then looks like a proof. */
    if (ledger->has_rejections)
        return false;
    return process->started < value->written || (!pair->lists && pair->lists_since < ledger->stop_began[node]);
}

static void judge_last_holder(struct br_run *run, const struct ledger *ledger, struct value *value, uint32_t node)
{
    value->copies[node].was_held_at_stop = is_held_by(run, value, node);
    if (!value->copies[node].was_held_at_stop)
        return;
    value->is_reported |= bruit_stop_remains(bruit_sim_engine(run->sim, node), NULL, 0) > 0;
    if (value->may_end || value->is_overwritten || value->is_reported || run->nodes[node].is_odd ||
        ledger->has_wrong_clock || br_run_now(run) > value->written + RECENT ||
        ledger->crashed_at >= ledger->stop_began[node] || is_held_elsewhere(run, ledger, value))
        return;
    for (uint32_t other = 0; other < run->count; other++)
        if (other != node && has_stayed(run, ledger, value, node, other)) {
            find(run, &br_check_handover, value, node, "was the last to hold a value, and has stopped in silence");
            return;
        }
}

static void on_stop_done(struct br_run *run, struct ledger *ledger, uint32_t node, int error)
{
    ledger->has_owned_up[node] = error != 0;
    ledger->has_stopped[node] = true;
    for (uint32_t i = 0; i < ledger->count; i++)
        judge_last_holder(run, ledger, ledger->values[i], node);
}

/* ------------------------------------------------------------------ looking */

static void judge_missing(struct br_run *run, struct value *value, uint32_t node)
{
    struct copy *copy = &value->copies[node];
    bool is_synced = bruit_kv_is_synced(bruit_sim_engine(run->sim, node));
    copy->shown_since = BRUIT_NEVER;
    if (value->may_end)
        return;
    if (copy->is_owed)
        find(run, &br_check_keys, value, node, "has lost a value");
    else if (copy->is_owed_when_synced && is_synced)
        find(run, &br_check_synced, value, node, "says that it is synced, and lacks a value that all others had");
    else if (is_shown_by_neighbour(run, value, node))
        find(run, &br_check_replication, value, node, "still lacks a value that a member in reach has");
    else
        return;
    value->may_end = true; /* one finding for one value */
}

static void judge_shown(struct br_run *run, struct value *value, uint32_t node, bool is_durable)
{
    struct copy *copy = &value->copies[node];
    copy->shown_since = br_time_min(copy->shown_since, br_run_now(run));
    copy->is_owed = true;
    copy->is_durable = is_durable && run->truth->nodes[node].is_sound;
    if (!value->may_end) {
        br_run_applies(run, &br_check_keys);
        br_run_applies(run, &br_check_replication);
    }
    if (lifetime_of(value) == BRUIT_KV_PERMANENT)
        return;
    br_run_applies(run, &br_check_lifetimes);
    const char *overstay = find_overstay(run, value, node);
    if (overstay != NULL) {
        find(run, &br_check_lifetimes, value, node, overstay);
        value->is_overwritten = true; /* one finding for one value */
    }
}

static void judge_copy(struct br_run *run, struct value *value, uint32_t node)
{
    struct copy *copy = &value->copies[node];
    struct bruit_kv_entry entry;
    if (!has_store(run, node) || run->nodes[node].is_odd || value->is_overwritten)
        return;
    /* The manual's exception is an agent whose "seeds stay silent". */
    copy->is_owed_when_synced &= br_run_calm_since(run) <= run->nodes[node].started;
    if (copy->is_owed_when_synced && !copy->is_owed && !value->may_end)
        br_run_applies(run, &br_check_synced);
    if (bruit_kv_get(bruit_sim_engine(run->sim, node), key_of(value), 0, &entry) == 0)
        judge_shown(run, value, node, entry.is_durable);
    else
        judge_missing(run, value, node);
}

static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    struct ledger *ledger = state;
    if (ledger != NULL && event->type == BRUIT_EVENT_LEAVE_DONE)
        on_stop_done(run, ledger, node, event->error);
    for (uint32_t i = 0; ledger != NULL && event->type == BRUIT_EVENT_KV_SYNCED && i < ledger->count; i++) {
        ledger->values[i]->may_end |= may_have_ended(run, ledger, ledger->values[i]);
        judge_copy(run, ledger->values[i], node);
    }
}

static void look(struct br_run *run, void *state)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    follow_verdicts(run, ledger);
    for (uint32_t node = 0; node < run->count; node++)
        if (br_truth_runs(run, node) && !bruit_is_stopping(bruit_sim_engine(run->sim, node)))
            ledger->stop_began[node] = br_run_now(run);
    for (uint32_t i = 0; i < ledger->count; i++) {
        struct value *value = ledger->values[i];
        value->may_end |= may_have_ended(run, ledger, value);
        for (uint32_t node = 0; node < run->count; node++)
            judge_copy(run, value, node);
        if (value->is_overwritten)
            continue;
        judge_handover(run, value);
        br_judge_completeness(run, value);
    }
}

const struct br_check br_check_keys = {
    .name = "keys",
    .sentence = "a value stays until it expires, or until its owner has failed, left or started again",
    .begin = begin,
    .end = end,
    .on_start = on_start,
    .on_stop = on_stop,
    .on_put = on_put,
    .on_event = on_event,
    .look = look,
};

const struct br_check br_check_lifetimes = {
    .name = "lifetimes",
    .sentence = "expiring and owned values end",
    .is_liveness = true,
};

const struct br_check br_check_handover = {
    .name = "handover",
    .sentence = "a value outlives the orderly stops of its writer and of its last holder",
};

const struct br_check br_check_replication = {
    .name = "replication",
    .sentence = "a value reaches all members",
    .is_liveness = true,
};

const struct br_check br_check_synced = {
    .name = "synced",
    .sentence = "a member that is synced has the keys of its cluster",
};
