/*
 * The truth of a run: who runs, and who can reach whom. The checks compare the engines with it.
 *
 * A node is *sound* while its process runs and nothing slows it down. Two nodes are *in touch* while both are sound and
 * no fault lies between them. A *side* is a set of running nodes that can reach each other somehow, also through
 * others. Where an engine is free to decide either way, for example behind a link that loses half of its packets, the
 * truth says "unsure".
 *
 * The truth is exact for one fault at a time. It does not follow what overlapping faults may do to a member's beliefs:
 * a check then counts wrong seconds (check.h).
 *
 * The truth costs time in the square of the number of nodes for each simulated second. So a run with more than
 * BR_TRUTH_NODES_MAX nodes has none. There the checks "accuracy" and "answers" judge only between faults, and the
 * others that need it do not apply.
 */
#ifndef BR_SIM_SCENARIO_TRUTH_H
#define BR_SIM_SCENARIO_TRUTH_H

#include "sim/scenario/run.h"

#define BR_TRUTH_NODES_MAX 64

/* After this time in touch, a node knows another's process and has its links. */
#define BR_TRUTH_STEADY (5 * BRUIT_SECOND)

enum br_standing {
    BR_STANDING_UNSURE,
    BR_STANDING_MAJORITY, /* it is in touch with more than half of those who count for it */
    BR_STANDING_MINORITY, /* it can reach at most half of them */
};

struct br_truth_node {
    bool is_sound;
    bool watches;
    bool is_quiet_restart; /* its process has followed an announced restart in time */
    uint32_t side;         /* the first node of its side */
    enum br_standing standing;
    bruit_time standing_since;
    bruit_time sound_since;
    bruit_time paused_since;  /* BRUIT_NEVER if it is not paused */
    bruit_time slow_until;    /* until then it may be too slow to hear a refutation */
    bruit_time exposed_until; /* until then somebody may rightly say that it has failed */
    bruit_time exposed_from;  /* and after this time, if the present silence goes on; BRUIT_NEVER: there is none */
    bruit_time clock, clock_read_at;
    uint64_t refused_allocations; /* of its process, at the last update */
    bool does_clock_stand;
    struct bruit_addr addr; /* of its last process */
};

/* What is true between an observer and a subject. */
struct br_truth_pair {
    enum bruit_sim_path path; /* both directions together: blocked only if both are */
    bruit_time clear_since;   /* BRUIT_NEVER while the path is not clear */
    bruit_time broken_since;  /* BRUIT_NEVER while it is */
    bruit_time away_since;    /* the subject has been paused, or on another side; BRUIT_NEVER: it is not */
    bruit_time blind_until;   /* until then the observer may act on a fault of this path that nobody bridged */
    bool lists;               /* the observer takes the subject for alive or suspect */
    bool lists_old_address;   /* but at an address that the subject has left */
    bruit_time lists_since;   /* when either last changed */
    bool counts;              /* it has been listed, and the observer has not failed it from a majority since */
    /* The observer knows the subject's last process well. If that has ended, they were in touch meanwhile. */
    bool is_witness;
};

/* Something that is neither sound nor down, so that the checks demand nothing of it. */
struct br_doubt {
    bruit_time time; /* BRUIT_NEVER: there was none */
    uint32_t node;
    uint32_t peer; /* at the other end of the path; `node` again if it is about the node itself */
};

struct br_truth {
    struct br_doubt first_doubt;
    bool is_fair; /* the links are so good that a false verdict is a mistake, and not chance */
    /* The times of the contract hold: br_run_is_ordinary(), every process has watched, and none has a proxy. */
    bool is_timely;
    bool has_resets;   /* the scenario ends or refuses connections, which starts examinations at once */
    bruit_time window; /* the shortest that a process has had; BRUIT_NEVER: none has watched */
    bruit_time memory; /* how long a suspicion or a verdict can be on its way */
    struct br_truth_node *nodes;
    struct br_truth_pair *pairs;
};

/* Sets run->truth, or leaves it NULL for a large run. Returns 0 or BRUIT_ENOMEM. */
int br_truth_begin(struct br_run *run);
void br_truth_end(struct br_run *run);

/* What the runner tells. Each does nothing in a run without truth. */
void br_truth_update(struct br_run *run); /* after each action, and before each look */
/* Before each action. What time alone has made true since the last look, the action may end before the next. */
void br_truth_catch_up(struct br_run *run);
void br_truth_preloaded(struct br_run *run);
void br_truth_started(struct br_run *run, uint32_t node);
void br_truth_told(struct br_run *run, uint32_t node, uint32_t about, uint32_t changes);

/* checks/exposure.c. Update a node when the standings of all are up to date. */
void br_truth_update_exposure(const struct br_run *run, uint32_t node);
void br_truth_expose(const struct br_run *run, uint32_t node);
/* It has announced a restart, and its successor is not late yet. */
bool br_truth_is_in_quiet_restart(const struct br_run *run, uint32_t node);

/* ------------------------------------------------------------------ for checks, in a run of any size */

/* The field `is_fair` as far as the settings decide it. */
bool br_truth_is_fair(const struct br_run *run);
/* Whether both run, and their settings make one refuse all messages of the other. */
bool br_truth_are_parted_by_settings(const struct br_run *run, uint32_t a, uint32_t b);
/* They are not, and each has the key with which the other seals. */
bool br_truth_understand_each_other(const struct br_run *run, uint32_t a, uint32_t b);
/* The timers leave gossip the time and the repetitions to spread a refutation (checks/workable.c). */
bool br_truth_do_refutations_arrive(const struct br_run *run);
/* For runs without a truth: updates run->misunderstood (checks/workable.c). */
void br_run_note_misunderstanding(struct br_run *run);
/* How long a member that nobody helps may need to find all who have ended. */
bruit_time br_run_lone_detection_max(const struct br_run *run);
/* Whether the node's store has stopped waiting for its seeds, and has a reason. */
bool br_run_has_given_up(const struct br_run *run, uint32_t node);
/* Whether somebody may rightly say now that the node has failed. */
bool br_truth_is_exposed(const struct br_run *run, uint32_t node);
/* Whether the observer may say so all the same, because its own path to the subject has had a fault. */
bool br_truth_is_blind(const struct br_run *run, uint32_t observer, uint32_t subject);
/* On the links of the settings. */
bruit_time br_truth_round_trip_max(const struct br_run *run);
/* The same, or on the links of the last `network` line. */
bruit_time br_truth_round_trip_now(const struct br_run *run);
/* Whether the process of `node` has been refused any memory. */
bool br_truth_has_lacked_memory(const struct br_run *run, uint32_t node);

static inline bool br_truth_runs(const struct br_run *run, uint32_t node)
{
    return run->nodes[node].stopped == BRUIT_NEVER;
}

/* Whether `since` is at least `duration` ago; false for BRUIT_NEVER. */
static inline bool br_truth_has_lasted(const struct br_run *run, bruit_time since, bruit_time duration)
{
    bruit_time now = br_run_now(run);
    return since <= now && now - since >= duration;
}

static inline bool br_truth_is_sound(const struct br_run *run, uint32_t node)
{
    return run->truth != NULL ? run->truth->nodes[node].is_sound : !br_truth_is_exposed(run, node);
}

/* ------------------------------------------------------------------ for checks; the run must have a truth */

static inline struct br_truth_pair *br_truth_pair(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return &run->truth->pairs[(size_t)observer * run->capacity + subject];
}

/* Since when their present processes have been in touch, or BRUIT_NEVER. */
bruit_time br_truth_touch_since(const struct br_run *run, uint32_t a, uint32_t b);
/* The same, and the observer has listed the subject at its present address all that time. */
bruit_time br_truth_known_since(const struct br_run *run, uint32_t observer, uint32_t subject);
/* The same in both directions. */
bruit_time br_truth_met_since(const struct br_run *run, uint32_t a, uint32_t b);
/* Since when the observer has been in touch with everybody whom it lists, or BRUIT_NEVER. */
bruit_time br_truth_at_peace_since(const struct br_run *run, uint32_t observer);
/* Whether the subject's process has ended in a way that tells the observer so: a leave, SIGTERM, or a visible crash. */
bool br_truth_saw_end(const struct br_run *run, uint32_t observer, uint32_t subject);
/*
 * Whether the subject cannot answer the observer, neither directly nor through others, and may still run as far as the
 * observer can tell. If the subject ended before their path broke, the observer may have seen that end. It then no
 * longer counts the subject, and a later partition must not put it in the minority.
 */
bool br_truth_is_out_of_reach(const struct br_run *run, uint32_t observer, uint32_t subject);
/*
 * Since when the observer has had to take the subject for gone, or BRUIT_NEVER: its process has ended, or it has been
 * paused or on another side while the observer was in the majority.
 */
bruit_time br_truth_gone_since(const struct br_run *run, uint32_t observer, uint32_t subject);
/* Whether the node is in a minority, and for a shorter time than cut_off_timeout. */
bool br_truth_is_cut_off(const struct br_run *run, uint32_t node);
/* How long a suspicion lasts at least, among so many members. */
bruit_time br_truth_suspicion_min(const struct br_run *run, uint32_t members);
/* Whether an answer on the links of the settings may take the whole window, so that watching fails healthy members. */
bool br_truth_is_window_too_short(const struct br_run *run);
/* How long a member may need to hear from the others again. */
bruit_time br_truth_two_rounds(const struct br_run *run);

#endif
