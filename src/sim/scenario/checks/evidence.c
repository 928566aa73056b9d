/*
 * Evidence: the trace explains every verdict.
 *
 * If an engine reports that a member failed, its trace must contain `declared` at this moment (its own suspicion
 * ended, or another member said so). If the verdict was its own, it must also contain `suspicion_expired` (then or
 * before, because the message may come back to it) and `suspected`. And some engine must have recorded a failed probe
 * of this member, or that it has told a partner of the member's earlier end, which may have been a leave.
 * With heartbeats each engine decides alone, and `heart_silent` is the only evidence needed.
 * With watching, an own verdict rests on an examination, a roll call, or the new life of the member instead.
 */
#include "sim/scenario/checks/pairs.h"

#include "base/trace.h"

#include <stdlib.h>
#include <string.h>

/* What one engine wrote about one member; `declared`: when, plus 1. */
struct cell {
    bruit_time declared;
    bool by_itself;    /* `declared` names the engine itself */
    bool is_suspected; /* in any life */
    bool is_expired;
    bool is_examined;
};

struct evidence {
    struct br_pairs *cells;
    bool is_probed[]; /* by subject: a node has traced probe_failed, end_recalled or leave_doubted about it */
};

static int begin(struct br_run *run, void **state)
{
    struct evidence *evidence = calloc(1, sizeof *evidence + run->capacity);
    *state = evidence;
    if (evidence == NULL)
        return BRUIT_ENOMEM;
    evidence->cells = br_pairs_new(run, sizeof(struct cell));
    return evidence->cells == NULL ? BRUIT_ENOMEM : 0;
}

static void end(void *state)
{
    struct evidence *evidence = state;
    if (evidence == NULL)
        return;
    br_pairs_end(evidence->cells);
    free(evidence->cells);
}

static struct cell *cell_of(struct br_run *run, struct evidence *evidence, uint32_t node,
                            struct bruit_bytes name)
{
    uint32_t about = bruit_sim_named(run->sim, name);
    return about == BRUIT_SIM_NOBODY ? NULL : br_pairs_make(evidence->cells, node, about);
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    struct evidence *evidence = state;
    for (uint32_t x = 0; x < run->capacity; x++) {
        struct cell *cell = br_pairs_find(evidence->cells, node, x);
        if (cell != NULL)
            cell->declared = 0;
    }
}

static bool is_same(struct bruit_bytes a, struct bruit_bytes b)
{
    return a.size == b.size && memcmp(a.data, b.data, a.size) == 0;
}

static void note_probed(struct br_run *run, struct evidence *evidence, struct bruit_bytes name)
{
    uint32_t about = bruit_sim_named(run->sim, name);
    if (about != BRUIT_SIM_NOBODY)
        evidence->is_probed[about] = true;
}

static void note_examined(struct br_run *run, struct evidence *evidence, uint32_t node,
                          struct bruit_bytes name)
{
    struct cell *cell = cell_of(run, evidence, node, name);
    if (cell == NULL)
        return;
    cell->is_examined = true;
    evidence->is_probed[bruit_sim_named(run->sim, name)] = true;
}

static void on_trace(struct br_run *run, void *state, uint32_t node, const struct bruit_trace_record *record)
{
    struct evidence *evidence = state;
    bruit_time now = br_run_now(run);
    struct cell *cell;
    if (record->id == br_trace_id_heart_silent) {
        const struct br_trace_heart_silent *fields = record->fields;
        if ((cell = cell_of(run, evidence, node, fields->node)) == NULL)
            return;
        *cell = (struct cell){.declared = now + 1};
        evidence->is_probed[bruit_sim_named(run->sim, fields->node)] = true;
    } else if (record->id == br_trace_id_probe_failed) {
        const struct br_trace_probe_failed *fields = record->fields;
        note_probed(run, evidence, fields->node);
    } else if (record->id == br_trace_id_end_recalled) {
        const struct br_trace_end_recalled *fields = record->fields;
        note_probed(run, evidence, fields->node);
    } else if (record->id == br_trace_id_leave_doubted) {
        const struct br_trace_leave_doubted *fields = record->fields;
        note_probed(run, evidence, fields->node);
    } else if (record->id == br_trace_id_examining) {
        const struct br_trace_examining *fields = record->fields;
        note_examined(run, evidence, node, fields->node);
    } else if (record->id == br_trace_id_roll_call) {
        const struct br_trace_roll_call *fields = record->fields;
        for (uint32_t i = 0; i < run->count && 2 * fields->present <= fields->total; i++)
            note_examined(run, evidence, node, bruit_sim_name(run->sim, i));
    } else if (record->id == br_trace_id_cause) {
        const struct br_trace_cause *fields = record->fields;
        uint32_t about = bruit_sim_named(run->sim, fields->node);
        if (strcmp(fields->cause, "restarted") == 0 && about != BRUIT_SIM_NOBODY &&
            (bruit_sim_starts(run->sim, about) > 1 || run->nodes[about].is_odd))
            note_examined(run, evidence, node, fields->node);
    } else if (record->id == br_trace_id_suspected) {
        const struct br_trace_suspected *fields = record->fields;
        if ((cell = cell_of(run, evidence, node, fields->node)) != NULL)
            cell->is_suspected = true;
    } else if (record->id == br_trace_id_suspicion_expired) {
        const struct br_trace_suspicion_expired *fields = record->fields;
        if ((cell = cell_of(run, evidence, node, fields->node)) != NULL)
            cell->is_expired = true;
    } else if (record->id == br_trace_id_declared) {
        const struct br_trace_declared *fields = record->fields;
        if ((cell = cell_of(run, evidence, node, fields->node)) != NULL) {
            cell->declared = now + 1;
            cell->by_itself = is_same(fields->from, bruit_sim_name(run->sim, node));
        }
    }
}

static void on_told(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told)
{
    struct evidence *evidence = state;
    bruit_time now = br_run_now(run);
    if (!(told->changes & BRUIT_CHANGE_FAILED) || told->about == BRUIT_SIM_NOBODY || run->is_forgeable)
        return;
    const struct cell *cell = br_pairs_make(evidence->cells, node, told->about);
    if (cell == NULL)
        return;
    br_run_applies(run, &br_check_evidence);
    bool needs_suspicion = cell->by_itself && !cell->is_examined;
    const char *missing = cell->declared != now + 1                ? "who declared it"
                          : needs_suspicion && !cell->is_expired   ? "that its suspicion ended"
                          : needs_suspicion && !cell->is_suspected ? "that it was suspected"
                          : !evidence->is_probed[told->about]      ? "whose probe failed"
                                                                   : NULL;
    if (missing != NULL)
        br_run_find(run, &br_check_evidence, "n%u was told that n%u failed, and the trace does not say %s",
                    (unsigned)node, (unsigned)told->about, missing);
}

const struct br_check br_check_evidence = {
    .name = "evidence",
    .sentence = "the trace has evidence for each member that is declared failed",
    .begin = begin,
    .end = end,
    .on_start = on_start,
    .on_trace = on_trace,
    .on_told = on_told,
};
