/* Puts lasting faults on nodes, and sets them right; see faults.h. */
#include "sim/scenario/faults.h"

#include "base/check.h"
#include "base/time.h"
#include "sim/scenario/hosts.h"
#include "sim/world/process.h"

static void impose(struct br_run *run, const struct br_statement *s, uint32_t node)
{
    switch (s->verb) {
    case BR_ACT_CPU: bruit_sim_set_cpu(run->sim, node, s->time); break;
    case BR_ACT_STARVE: bruit_sim_starve(run->sim, node, s->time, s->stall); break;
    case BR_ACT_MEMORY: bruit_sim_fail_memory(run->sim, node, s->number); break;
    case BR_ACT_BANDWIDTH: bruit_sim_set_bandwidth(run->sim, node, s->size, s->size); break;
    case BR_ACT_CLOCK:
        if (s->sets_drift)
            bruit_sim_set_clock(run->sim, node, 0, s->drift);
        break;
    default: break;
    }
}

static bool is_lasting(const struct br_statement *s)
{
    switch (s->verb) {
    case BR_ACT_PAUSE:
    case BR_ACT_SUSPEND:
    case BR_ACT_FIREWALL:
    case BR_ACT_CPU:
    case BR_ACT_STARVE:
    case BR_ACT_MEMORY:
    case BR_ACT_BANDWIDTH: return true;
    case BR_ACT_CLOCK: return s->sets_drift;
    case BR_ACT_PROXY: return s->number == BRUIT_SIM_PROXY_DEAD;
    default: return false;
    }
}

/* The place of `node` among those on which the statement still lies; `st->next` if it is not there. */
static uint32_t place_of(const struct br_run_statement *st, uint32_t node)
{
    uint32_t place = st->undone;
    while (place < st->next && st->nodes[place] != node)
        place++;
    return place;
}

bool br_faults_lies_on(const struct br_run_statement *st, uint32_t node)
{
    return is_lasting(st->statement) && place_of(st, node) < st->next;
}

/* Takes `node` off the statement, without touching the world. False: it was not on it. */
static bool release(struct br_run_statement *st, uint32_t node)
{
    uint32_t place = place_of(st, node);
    if (place == st->next)
        return false;
    st->nodes[place] = st->nodes[st->undone];
    st->nodes[st->undone++] = node;
    return true;
}

const struct br_statement *br_run_fault_of(const struct br_run *run, enum br_verb verb, uint32_t node)
{
    const struct br_statement *latest = NULL;
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        const struct br_run_statement *st = &run->statements[i];
        const struct br_statement *s = &run->scenario->statements[i];
        if (s->verb == verb && br_faults_lies_on(st, node) && (latest == NULL || s->at >= latest->at))
            latest = s;
    }
    return latest;
}

void br_run_wake(struct br_run *run, uint32_t node)
{
    if (run->nodes[node].is_frozen || br_run_fault_of(run, BR_ACT_PAUSE, node) != NULL)
        return;
    bruit_sim_resume(run->sim, node);
    br_run_judge_process(run); /* it is an observer again, with what it believed before */
}

void br_faults_end_pauses(struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        if (run->scenario->statements[i].verb == BR_ACT_PAUSE && release(&run->statements[i], node))
            br_run_relief(run, node);
}

static bool begins_later(const struct br_statement *a, const struct br_statement *b)
{
    return a->at != b->at ? a->at > b->at : a->line > b->line;
}

/* A start wakes the host for good. The suspensions from before stay on their lists only for the checks. */
static bool keeps_asleep(const struct br_run_node *node, const struct br_statement *suspension)
{
    const struct br_statement *over = node->woken_from;
    if (suspension == NULL || over == NULL)
        return suspension != NULL;
    return begins_later(suspension, over);
}

/* These may have the size 0, and then replace a larger one. */
static bool has_size(const struct br_statement *s)
{
    return s->verb == BR_ACT_CPU || s->verb == BR_ACT_MEMORY || s->verb == BR_ACT_BANDWIDTH || s->sets_drift;
}

/* Of the faults with a size, only the one that applies is a trouble, and only if it is above 0. */
static void review_trouble(struct br_run *run, enum br_verb verb, uint32_t node)
{
    BR_ASSERT(verb < 64);
    const struct br_statement *fault = br_run_fault_of(run, verb, node);
    uint64_t *kinds = &run->nodes[node].sized_troubles;
    bool is = fault != NULL && !br_statement_is_void(fault);
    if (is == (*kinds >> verb & 1))
        return;
    *kinds ^= UINT64_C(1) << verb;
    if (is)
        br_run_trouble(run, node);
    else
        br_run_relief(run, node);
}

/* `other` is the fault of the same kind that still lies on `node`, or NULL. */
static void set_machine_right(struct br_run_statement *st, uint32_t node, const struct br_statement *other)
{
    struct br_run *run = st->run;
    switch (st->statement->verb) {
    case BR_ACT_PAUSE: br_run_wake(run, node); break;
    case BR_ACT_SUSPEND: bruit_sim_suspend(run->sim, node, keeps_asleep(&run->nodes[node], other)); break;
    case BR_ACT_FIREWALL:
        if (other == NULL)
            bruit_sim_set_firewall(run->sim, node, false);
        break;
    case BR_ACT_CPU: bruit_sim_set_cpu(run->sim, node, 0); break;
    case BR_ACT_STARVE: bruit_sim_starve(run->sim, node, 0, 0); break;
    case BR_ACT_CLOCK: bruit_sim_set_clock(run->sim, node, 0, 0); break;
    case BR_ACT_MEMORY: bruit_sim_fail_memory(run->sim, node, 0); break;
    case BR_ACT_BANDWIDTH:
        bruit_sim_set_bandwidth(run->sim, node, run->scenario->config.bandwidth_up,
                                run->scenario->config.bandwidth_down);
        run->held_until = br_time_max(run->held_until, br_sim_line_drained_at(run->sim, node));
        break;
    case BR_ACT_PROXY:
        if (other == NULL)
            br_run_set_proxy(run, node, BRUIT_SIM_PROXY_RUNS);
        break;
    default: break;
    }
    if (other != NULL)
        impose(run, other, node);
}

/* The statement no longer lies on `node`. Another one of its kind may, and then that one applies, again or still. */
static void undo(struct br_run_statement *st, uint32_t node)
{
    const struct br_statement *s = st->statement, *other = br_run_fault_of(st->run, s->verb, node);
    if (other == NULL || !begins_later(other, s))
        set_machine_right(st, node, other);
    if (other != NULL && bruit_sim_engine(st->run->sim, node) != NULL)
        br_run_note_faults_felt(st->run, node);
    if (has_size(s))
        review_trouble(st->run, s->verb, node);
    else if (s->verb != BR_ACT_PROXY)
        br_run_relief(st->run, node);
}

void br_faults_undo_all(struct br_run_statement *st)
{
    while (is_lasting(st->statement) && st->undone < st->next)
        undo(st, st->nodes[st->undone++]);
}

void br_faults_heal(struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        enum br_verb verb = run->scenario->statements[i].verb;
        if (verb == BR_ACT_FIREWALL || verb == BR_ACT_BANDWIDTH || verb == BR_ACT_PROXY)
            br_faults_undo_all(&run->statements[i]);
    }
    br_run_heal(run);
}

void br_faults_calm(struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        br_faults_undo_all(&run->statements[i]);
    br_run_heal(run);
}

void br_faults_resume(struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        struct br_run_statement *st = &run->statements[i];
        if ((st->statement->verb == BR_ACT_PAUSE || st->statement->verb == BR_ACT_SUSPEND) && release(st, node))
            undo(st, node);
    }
}

void br_faults_set_proxy(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    for (uint32_t i = 0; i < run->scenario->statement_count && !is_lasting(st->statement); i++)
        if (run->scenario->statements[i].verb == BR_ACT_PROXY && run->scenario->statements[i].length == 0)
            br_faults_spare(&run->statements[i], node);
    br_run_set_proxy(run, node, (enum bruit_sim_proxy)st->statement->number);
}

void br_faults_impair(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    const struct br_statement *s = st->statement;
    if (has_size(s)) {
        impose(run, br_run_fault_of(run, s->verb, node), node);
        review_trouble(run, s->verb, node);
        return;
    }
    if (br_statement_is_void(s)) /* it is no fault, and must excuse nothing */
        return;
    br_run_trouble(run, node);
    if (s->verb == BR_ACT_PAUSE) {
        bruit_sim_pause(run->sim, node);
        if (bruit_sim_engine(run->sim, node) == NULL)
            br_faults_end_pauses(run, node);
    } else if (s->verb == BR_ACT_CLOCK) {
        const struct br_statement *drifting = br_run_fault_of(run, BR_ACT_CLOCK, node);
        bruit_sim_set_clock(run->sim, node, s->jump, drifting == NULL ? 0 : drifting->drift);
        if (s->jump > 0)
            br_run_read_wall_after_jump(run, node);
        bool begins_to_stand = s->jump < 0 && run->nodes[node].clock_moves_at == 0;
        if (s->jump < 0)
            run->nodes[node].clock_moves_at = bruit_sim_clock(run->sim, node) + 1; /* br_run_follow_clocks() ends it */
        if (!begins_to_stand)
            br_run_relief(run, node); /* it is right again, but for what the jump has done */
    } else {
        impose(run, s, node);
    }
}

void br_run_follow_clocks(struct br_run *run)
{
    for (uint32_t node = 0; node < run->count; node++) {
        bruit_time *moves_at = &run->nodes[node].clock_moves_at;
        /* The clock may also be earlier now, if it was set again while no process ran. */
        if (*moves_at != 0 && bruit_sim_clock(run->sim, node) + 1 != *moves_at) {
            *moves_at = 0;
            br_run_relief(run, node);
        }
    }
}

void br_faults_spare(struct br_run_statement *st, uint32_t node)
{
    if (is_lasting(st->statement))
        (void)release(st, node);
}
