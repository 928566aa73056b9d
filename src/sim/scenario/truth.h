/*
 * The truth of a run: who runs, who can reach whom, and what each node must therefore believe.
 *
 * The checks of what users read rest on it, so that they can judge during faults too. Where an engine is free to decide
 * either way, for example behind a link that loses half of its packets, the truth says "unsure".
 *
 * A node is *sound* while its process runs and nothing slows it down. Two nodes are *in touch* while both are sound and
 * no fault lies between them. A *side* is a set of running nodes that can reach each other somehow, also through
 * others.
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

/* The rule is that of docs/reference/verdicts.md, applied to the real network instead of to verdicts. */
enum br_standing {
    BR_STANDING_UNSURE,
    BR_STANDING_MAJORITY, /* it is in touch with more than half of all who may count for it */
    BR_STANDING_MINORITY, /* it can reach at most half of those who must count for it */
};

struct br_truth_node {
    bool is_sound;
    bool watches;
    bool has_run_unwatched; /* in any of its processes */
    bool has_proxy;
    bool has_ever_left, has_ever_announced;
    bool is_crash_alone; /* its watchers lived to see its last process end */
    bool is_refusal_in_time; /* br_truth_does_dial_end_in_time() held when that process ended */
    bool is_quiet_restart; /* it is between SIGTERM and a successor that comes in time, or is that successor */
    uint32_t side;         /* the first node of its side */
    enum br_standing standing;
    bruit_time standing_since;
    bruit_time sound_since;
    bruit_time cut_since;     /* in a minority: when it lost the first of those who must count */
    bruit_time said_cut_at;   /* when its last cut began by its own word; BRUIT_NEVER: a majority has followed that */
    bruit_time cut_lead;      /* what clocks have gained since it was last in the majority */
    bruit_time parted_since;  /* it would be in a minority even if all on its side woke; BRUIT_NEVER: it would not */
    bruit_time exposed_until; /* until then somebody may rightly say that it has failed */
    bruit_time exposed_from;  /* and after this time, if the present silence goes on; BRUIT_NEVER: there is none */
    bruit_time doubted_until; /* until then somebody may rightly suspect it */
    bruit_time whole_since;   /* nothing that could be a cut has kept it from a majority; BRUIT_NEVER: something does */
    bruit_time accused_at;    /* when a fault of another node, or of a path, last exposed it */
    bruit_time suspicion;     /* the shortest that anybody has had since it announced a restart */
    bruit_time slow_until;    /* until then it may be too slow to hear a refutation */
    bruit_time paused_since;  /* BRUIT_NEVER if it is not paused */
    bruit_time clock, clock_read_at;
    uint64_t refused_allocations; /* of its process, at the last update */
    bool does_clock_stand;
    struct bruit_addr addr; /* of its last process */
};

/* A time in which the subject is paused, or its path to the observer has a fault (silence.c). */
struct br_silence {
    bruit_time due;        /* after this time it may be taken for a failure; BRUIT_NEVER: there is no silence */
    bruit_time overdue_at; /* the last update that found it to be that long; BRUIT_NEVER: none has */
    bruit_time ended;      /* of the last one; BRUIT_NEVER: there was none */
    bruit_time since;      /* moved back by the length of those just before it */
};

/* What is true between an observer and a subject. */
struct br_truth_pair {
    enum bruit_sim_path path; /* both directions together: blocked only if both are */
    bruit_time clear_since;   /* BRUIT_NEVER while the path is not clear */
    bruit_time lost_at;       /* when they were last in touch */
    bool was_in_touch;        /* ever */
    bruit_time away_since;    /* the subject has been paused, or on another side; BRUIT_NEVER: it is not */
    struct br_silence silence; /* between a node and itself: its pauses */
    bruit_time unbridged_until; /* until then the observer may act on a silence that no two members bridged */
    bool accuses_from_afar;   /* its side gossips against the subject, and has no way to it */
    bool accuses_on_waking;   /* it is paused, and may hold a suspicion or a verdict about the subject */
    bool lists;               /* the observer takes the subject for alive or suspect */
    bool lists_old_address;   /* but at an address that the subject has left */
    bruit_time lists_since;   /* when either last changed */
    bool must_count;          /* nothing has happened that would let the observer write the subject off */
    bool may_count;           /* nothing has happened that would force it to */
    bool holds_verdict;       /* the observer has failed the subject while it may have been in the majority */
    bool is_erased;           /* the observer has erased the subject from its list of members */
    bool may_miss_restart;    /* the subject has a new life, and the observer has not been a witness of it yet */
    bool was_linked;          /* a watch link between them stood when the subject's last process ended */
    bool was_beyond_watchers; /* a cut lay between the observer and all members with such a link at that moment */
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
    bool is_fair;     /* the links are so good that a false verdict is a mistake, and not chance */
    bool is_lossless; /* they lose nothing */
    bool has_resets;  /* the scenario ends or refuses connections, which starts examinations at once */
    bool do_all_watch, has_fast_watch; /* of all processes so far */
    bruit_time window; /* the shortest that a process has had; BRUIT_NEVER: none has watched */
    bruit_time window_max;
    bruit_time memory; /* how long a suspicion or a verdict can be on its way */
    struct br_truth_node *nodes;
    struct br_truth_pair *pairs;
};

/* Sets run->truth, or leaves it NULL for a large run. Returns 0 or BRUIT_ENOMEM. */
int br_truth_begin(struct br_run *run);
void br_truth_end(struct br_run *run);

/* The field `is_fair` as far as loss decides it, for a run of any size. */
bool br_truth_is_fair(const struct br_run *run);

/* Whether both run, and their settings make one refuse all messages of the other. For a run of any size. */
bool br_truth_are_parted_by_settings(const struct br_run *run, uint32_t a, uint32_t b);

/* How long a member that nobody helps may need to find all who have ended. For a run of any size. */
bruit_time br_run_lone_detection_max(const struct br_run *run);

/* Whether the node's store has stopped waiting for its seeds, and has a reason. For a run of any size. */
bool br_run_has_given_up(const struct br_run *run, uint32_t node);

/* What the runner tells. Each does nothing in a run without truth. */
void br_truth_update(struct br_run *run); /* after each action, and before each look */
/* Before each action. What time alone has made true since the last look, the action may end before the next. */
void br_truth_catch_up(struct br_run *run);
void br_truth_preloaded(struct br_run *run);
void br_truth_started(struct br_run *run, uint32_t node);
void br_truth_stopped(struct br_run *run, uint32_t node, const struct bruit_engine *engine);
void br_truth_clock_jumped(struct br_run *run, bruit_time ahead);
void br_truth_revoked(struct br_run *run);
void br_truth_recount(struct br_run *run, uint32_t node); /* it says that a cut has begun or ended */
void br_truth_forced_out(struct br_run *run, uint32_t node, uint32_t about); /* by a request to `node` */
void br_truth_told(struct br_run *run, uint32_t node, uint32_t about, uint32_t changes);
void br_truth_status(struct br_run *run, uint32_t node, uint32_t about, uint32_t change);

/* ------------------------------------------------------------------ for the files that keep the truth */

/* truth.c */
bool br_truth_is_forced_out(const struct br_run *run, uint32_t observer, uint32_t subject);
bool br_truth_is_machine_in_reach(const struct br_run *run, uint32_t observer, uint32_t subject);

bool br_truth_understand_each_other(const struct br_run *run, uint32_t a, uint32_t b);

/* checks/workable.c. For runs without a truth: updates run->misunderstood. */
void br_run_note_misunderstanding(struct br_run *run);

/* checks/silence.c. Follow the silences when the machines and paths are up to date. */
void br_truth_follow_silences(const struct br_run *run);
/* Sound, but for a pause that is too short to be reported. */
bool br_truth_is_awake(const struct br_run *run, uint32_t node);

/* checks/exposure.c. Update a node when the standings of all are up to date. */
void br_truth_update_exposure(const struct br_run *run, uint32_t node);
void br_truth_expose(const struct br_run *run, uint32_t node);
bool br_truth_do_refutations_arrive(const struct br_run *run);
bool br_truth_has_missed_refutation(const struct br_run *run, uint32_t accuser, uint32_t subject);
bool br_truth_has_alone_missed_refutation(const struct br_run *run, uint32_t observer, uint32_t subject);
bool br_truth_holds_false_crash(const struct br_run *run, uint32_t observer, uint32_t subject);
/* Of the last process of `node`, which has ended with an announcement. */
bool br_truth_has_announcement_reached(const struct br_run *run, uint32_t observer, uint32_t node);
bool br_truth_is_in_quiet_restart(const struct br_run *run, uint32_t node);

/* ------------------------------------------------------------------ for checks; the run must have a truth */

static inline struct br_truth_pair *br_truth_pair(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    return &run->truth->pairs[(size_t)observer * run->capacity + subject];
}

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

/* Since when their present processes have been in touch, or BRUIT_NEVER. */
bruit_time br_truth_touch_since(const struct br_run *run, uint32_t a, uint32_t b);
/* The same, and the observer has listed the subject at its present address all that time. */
bruit_time br_truth_known_since(const struct br_run *run, uint32_t observer, uint32_t subject);
/* Since when the observer has been in touch with everybody whom it lists, or BRUIT_NEVER. */
bruit_time br_truth_at_peace_since(const struct br_run *run, uint32_t observer);
/* Whether the subject's process has ended in a way that tells the observer so: a leave, SIGTERM, or a visible crash. */
bool br_truth_saw_end(const struct br_run *run, uint32_t observer, uint32_t subject);
/* Does a cut lie now between the observer and all who watched the subject's last process at its end? */
bool br_truth_is_beyond_watchers(const struct br_run *run, uint32_t observer, uint32_t subject);
/* The same, or the observer has lost it while it was in the majority. Otherwise others may know better. */
bool br_truth_is_sure_of_end(const struct br_run *run, uint32_t observer, uint32_t subject);
/*
 * Since when the observer has had to take the subject for gone, or BRUIT_NEVER: its process has ended, or it has been
 * paused or on another side while the observer was in the majority.
 */
bruit_time br_truth_gone_since(const struct br_run *run, uint32_t observer, uint32_t subject);
/* Whether the node is in a minority, and for a shorter time than cut_off_timeout. */
bool br_truth_is_cut_off(const struct br_run *run, uint32_t node);
/* The last word of the subject that the observer has is the announcement of a restart. */
bool br_truth_holds_announcement(const struct br_run *run, uint32_t observer, uint32_t subject);
/* The observer has taken the subject for gone for as long as such members stay listed. */
bool br_truth_is_past_retention(const struct br_run *run, uint32_t observer, uint32_t subject);
/* Whether a silence of the subject has been too long for the observer, now or less than `duration` ago. */
bool br_truth_was_silent(const struct br_run *run, uint32_t observer, uint32_t subject, bruit_time duration);
/* On the links of the settings. */
bruit_time br_truth_round_trip_max(const struct br_run *run);
/* The same, or on the links of the last `network` line. */
bruit_time br_truth_round_trip_now(const struct br_run *run);
/* Whether an examination now waits long enough on those links to see a connection accepted or refused. */
bool br_truth_does_dial_end_in_time(const struct br_run *run);
/* Whether an answer on those links may take the whole window, so that watching fails healthy members. */
bool br_truth_is_window_too_short(const struct br_run *run);
/* A run that begins joined has no datagram key yet. Do the five round trips that bring it outlast the window? */
bool br_truth_is_first_key_late(const struct br_run *run);
/* Whether the process of `node` has been refused any memory. */
bool br_truth_has_lacked_memory(const struct br_run *run, uint32_t node);
/* Whether the node has just had too little memory, so that its links and events may still wait for a repetition. */
bool br_truth_recovers_from_no_memory(const struct br_run *run, uint32_t node);
/* How long a member may need to hear from the others again. */
bruit_time br_truth_two_rounds(const struct br_run *run);
/* Whether somebody may rightly say now that the node has failed. */
bool br_truth_is_exposed(const struct br_run *run, uint32_t node);

#endif
