/*
 * The checks that apply to every run, each in a file checks/NAME.c.
 *
 * A check watches the events, the trace and the messages of engines, examines all nodes once a second, and reports
 * violations. *Safety* (nothing wrong ever happens) is reported at once. *Liveness* (the right state is reached in
 * the end) is required only when there are no faults: the runner records which nodes have a fault and since when
 * there is none (`struct br_run_node`, br_run_calm_since).
 *
 * Checks know faults only from this record, and nothing else about the scenario.
 */
#ifndef BR_SIM_SCENARIO_CHECK_H
#define BR_SIM_SCENARIO_CHECK_H

#include "base/trace.h"

#include <bruit/engine.h>
#include <bruit/sim.h>

enum br_check_id {
    BR_CHECK_COMPLETENESS,
    BR_CHECK_ACCURACY,
    BR_CHECK_CONVERGENCE,
    BR_CHECK_INCARNATIONS,
    BR_CHECK_RESURRECTION,
    BR_CHECK_BOUNDS,
    BR_CHECK_BUDGET,
    BR_CHECK_EVIDENCE,
    BR_CHECK_DEPARTURE,
    BR_CHECK_ISOLATION,
    BR_CHECK_EVENTS,
    BR_CHECK_REUNION,
    BR_CHECK_SEPARATION,
    BR_CHECK_CRASHES,
    BR_CHECK_ANSWERS,
    BR_CHECK_TOPICS,
    BR_CHECK_COUNT,
};

struct br_run;

/* A change of a member that an engine told its program. */
struct br_told_change {
    uint32_t changes;
    uint32_t about; /* the node, or BRUIT_SIM_NOBODY: a name that no node has */
    struct bruit_member member;
};

struct br_check {
    const char *name;
    const char *sentence; /* what must hold */
    bool is_liveness;
    /* Makes `*state`; 0 or BRUIT_ENOMEM. NULL: nothing is needed. It is freed with free(), after `end`. */
    int (*begin)(struct br_run *run, void **state);
    void (*end)(void *state);
    /* Each may be NULL. The engine of `node` has just been made; it told its program; it wrote; it sent. */
    void (*on_start)(struct br_run *run, void *state, uint32_t node);
    void (*on_told)(struct br_run *run, void *state, uint32_t node, const struct br_told_change *told);
    /* A BRUIT_EVENT_STATUS about the node `about`; `change` is an enum bruit_status_change. */
    void (*on_status)(struct br_run *run, void *state, uint32_t node, uint32_t about, uint32_t change);
    void (*on_trace)(struct br_run *run, void *state, uint32_t node, const struct bruit_trace_record *record);
    void (*on_packet)(struct br_run *run, void *state, const struct bruit_sim_packet *packet);
    void (*on_event)(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event);
    void (*on_stop)(struct br_run *run, void *state, uint32_t node); /* its process is ending */
    void (*look)(struct br_run *run, void *state); /* once a second of true time */
};

extern const struct br_check *const br_checks[BR_CHECK_COUNT];

extern const struct br_check br_check_completeness;
extern const struct br_check br_check_accuracy;
extern const struct br_check br_check_convergence;
extern const struct br_check br_check_incarnations;
extern const struct br_check br_check_resurrection;
extern const struct br_check br_check_bounds;
extern const struct br_check br_check_budget;
extern const struct br_check br_check_evidence;
extern const struct br_check br_check_departure;
extern const struct br_check br_check_isolation;
extern const struct br_check br_check_events;
extern const struct br_check br_check_reunion;
extern const struct br_check br_check_separation;
extern const struct br_check br_check_crashes;
extern const struct br_check br_check_answers;
extern const struct br_check br_check_topics;

#endif
