/*
 * Departure: a node that left gracefully is never reported as failed.
 *
 * A network can lose every word of a leave. So the rule binds each observer that received the leave intent, or took
 * over the goodbye, while it knew the node as a live member. It does not matter what else the observer hears, or in
 * which order. An intent counts only if it is the newest: the observer may know a later time from a former life.
 * The rule ends when the observer sees the node join again, because it cannot always tell old news from a restart.
 * It also ends when a later join intent takes the leave back: a node that still hands over refutes a force-leave.
 * An observer that knows only an earlier process of the node may report the end of that one.
 */
#include "sim/scenario/checks/hints/ends.h"

#include <bruit/status.h>

#include <stdlib.h>
#include <string.h>

struct departures {
    uint32_t *lives;  /* by node: that of its last process */
    bool has_heard[]; /* by observer and subject: the observer has heard of the leave */
};

static int begin(struct br_run *run, void **state)
{
    struct departures *departures = calloc(1, sizeof *departures + (size_t)run->capacity * run->capacity);
    *state = departures;
    if (departures == NULL || (departures->lives = calloc(run->capacity, sizeof *departures->lives)) == NULL)
        return BRUIT_ENOMEM;
    return 0;
}

static void end(void *state)
{
    if (state != NULL)
        free(((struct departures *)state)->lives);
}

static bool *has_heard(const struct br_run *run, void *state, uint32_t observer, uint32_t subject)
{
    return &((struct departures *)state)->has_heard[(size_t)observer * run->capacity + subject];
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    ((struct departures *)state)->lives[node] = life_in_view(run, node, node);
    for (uint32_t i = 0; i < run->capacity && bruit_sim_starts(run->sim, node) > 1; i++)
        *has_heard(run, state, node, i) = *has_heard(run, state, i, node) = false;
}

static bool knows_only_predecessor(const struct br_run *run, const struct departures *departures, uint32_t observer,
                                   uint32_t subject)
{
    uint32_t known = life_in_view(run, observer, subject), last = departures->lives[subject];
    return known != 0 && last != 0 && known != last;
}

static void note_leave(struct br_run *run, void *state, uint32_t node, struct bruit_bytes name)
{
    uint32_t about = bruit_sim_named(run->sim, name);
    if (about == BRUIT_SIM_NOBODY || !run->nodes[about].has_left || !br_run_has_module(run, node, &bruit_status_module))
        return;
    *has_heard(run, state, node, about) = true;
    br_run_applies(run, &br_check_departure);
}

/* The record comes before the observer acts on the intent. After a goodbye, no intent takes the leave back. */
static void note_join_intent(struct br_run *run, void *state, uint32_t node, const struct br_trace_join_intent *intent)
{
    uint32_t about = bruit_sim_named(run->sim, intent->name);
    struct bruit_status_member known;
    if (about != BRUIT_SIM_NOBODY && bruit_status_find(bruit_sim_engine(run->sim, node), intent->name, &known) == 0 &&
        known.status == BRUIT_STATUS_LEAVING && intent->ltime > known.status_time)
        *has_heard(run, state, node, about) = false;
}

static void on_trace(struct br_run *run, void *state, uint32_t node, const struct bruit_trace_record *record)
{
    if (record->id == br_trace_id_leave_intent) {
        const struct br_trace_leave_intent *intent = record->fields;
        struct bruit_status_member known;
        if (bruit_status_find(bruit_sim_engine(run->sim, node), intent->name, &known) == 0 &&
            intent->ltime >= known.status_time)
            note_leave(run, state, node, intent->name);
    } else if (record->id == br_trace_id_join_intent) {
        note_join_intent(run, state, node, record->fields);
    } else if (record->id == br_trace_id_declared) {
        const struct br_trace_declared *declared = record->fields;
        if (strcmp(declared->what, "gone") == 0)
            note_leave(run, state, node, declared->node);
    } else if (record->id == br_trace_id_member_join) {
        const struct br_trace_member_join *join = record->fields;
        uint32_t about = bruit_sim_named(run->sim, join->name);
        if (about != BRUIT_SIM_NOBODY)
            *has_heard(run, state, node, about) = false;
    } else if (record->id == br_trace_id_member_failed) {
        const struct br_trace_member_failed *failed = record->fields;
        uint32_t about = bruit_sim_named(run->sim, failed->name);
        if (about != BRUIT_SIM_NOBODY && *has_heard(run, state, node, about) && !run->nodes[about].is_odd &&
            !run->is_forgeable && !knows_only_predecessor(run, state, node, about))
            br_run_find_hint(run, &br_check_departure, BR_OUTCOME_WRONG,
                             "n%u reports that n%u failed, although it heard it leave", (unsigned)node,
                             (unsigned)about);
    }
}

const struct br_check br_check_departure = {
    .name = "departure",
    .sentence = "who left gracefully is never failed",
    .begin = begin,
    .end = end,
    .on_start = on_start,
    .on_trace = on_trace,
};
