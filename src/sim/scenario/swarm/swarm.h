/*
 * The swarm: random configurations and faults from seeds, with the checks that apply to all runs.
 *
 * A seed becomes the text of a scenario, and only this text is run. So a failing seed can be read, reduced (shrink.h)
 * and kept. The faults run, then `calm` ends them, and then the cluster must recover.
 */
#ifndef BR_SIM_SCENARIO_SWARM_H
#define BR_SIM_SCENARIO_SWARM_H

#include "sim/scenario/run.h"

#define BR_SWARM_TEXT_MAX 8192
#define BR_SWARM_JOBS_MAX 64
#define BR_SWARM_FAILURES_MAX 32
#define BR_FIGURES_MAX 32

/* Seeds below the first of these are mixed. From each on, all are about topics, agents, TLS, zones, hubs, or
 * graphs. */
#define BR_SWARM_TOPIC_SEEDS 1000000000
#define BR_SWARM_AGENT_SEEDS 2000000000
#define BR_SWARM_TLS_SEEDS UINT64_C(3000000000)
#define BR_SWARM_ZONE_SEEDS UINT64_C(5000000000)
#define BR_SWARM_HUB_SEEDS UINT64_C(6000000000)
#define BR_SWARM_GRAPH_SEEDS UINT64_C(7000000000)

/* The scenario of a seed, as text with a final zero. Returns its size. */
size_t br_swarm_text(uint64_t seed, char text[BR_SWARM_TEXT_MAX]);

/* The same for a story of <bruit/sim.h>. */
size_t br_swarm_story_text(const struct bruit_sim_story *story, uint64_t seed, bool watches, bool has_tls,
                           char text[BR_SWARM_TEXT_MAX]);

/* How the run of a text ended. Everything in it is a value: it crosses process borders. */
struct br_judgement {
    enum br_outcome outcome;
    bool is_cut;                      /* stopped before its end, with nothing found: it proves nothing */
    uint32_t line;                    /* of the statement that was violated, or 0 */
    char check[BR_SCENARIO_NAME_MAX]; /* or "" */
    char text[BR_FINDING_TEXT_MAX];
    bruit_time time;
    uint64_t events; /* engine events */
    uint64_t hash;
    struct br_coverage coverage;
    struct br_detection detection;
    uint64_t figures[BR_FIGURES_MAX]; /* of other judges, as they like */
};

/* Runs a text in this process, to the first finding. */
void br_swarm_judge(struct bruit_bytes text, struct br_judgement *verdict);
/* The same, but the findings of these checks (bits of enum br_check_id) do not count. */
void br_swarm_judge_without(struct bruit_bytes text, uint64_t checks, struct br_judgement *verdict);
/*
 * As br_swarm_judge(), in a process of its own, so that a crash is a verdict, too; so is not coming to an end in
 * `seconds` of CPU time. It goes on after a failed expectation, which must not hide a finding of correctness.
 */
void br_swarm_judge_apart(struct bruit_bytes text, unsigned seconds, struct br_judgement *verdict);

struct br_swarm_failure {
    uint64_t seed;
    struct br_judgement verdict;
};

struct br_swarm_options {
    uint64_t first;
    uint64_t count;
    uint32_t jobs;
    bruit_time most; /* real time; 0: any */
    bool in_pairs;   /* unless a run has failed, an early end comes after an even number of runs */
    bool keep_going; /* after the first failure */
    uint64_t without; /* see br_swarm_judge_without() */
    /* Another judge than br_swarm_judge() of br_swarm_text(); NULL: that one. And how long one run may take. */
    void (*judge)(void *context, uint64_t seed, struct br_judgement *verdict);
    void *context;
    unsigned seconds_max; /* of CPU time; 0: two minutes */
    bool (*is_stopped)(void);
    void (*on_progress)(double share, uint64_t done);
};

struct br_swarm_result {
    uint64_t done;
    uint64_t events;
    uint64_t figures[BR_FIGURES_MAX];                        /* sums */
    struct br_coverage coverage;
    uint64_t failed;                                         /* all of them, also those not listed */
    struct br_swarm_failure failures[BR_SWARM_FAILURES_MAX]; /* in the order of their seeds */
    uint32_t failure_count;
    enum br_outcome outcome; /* the worst of all: correctness, then a crash, a refusal, liveness */
    bool is_whole; /* all seeds were run */
    int killed_by; /* a signal from outside that has ended a worker, or 0. Its run is neither done nor failed */
};

/* 0, or BRUIT_ENOMEM when no process could be started. */
int br_swarm(const struct br_swarm_options *options, struct br_swarm_result *result);
/* The clock of `most`. */
bruit_time br_swarm_real_time(void);
/* For a judge whose runs are long: the time is up, or somebody said stop. What is cut then does not count. */
bool br_swarm_is_over(void);

#endif
