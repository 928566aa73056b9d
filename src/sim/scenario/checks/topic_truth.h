/* What the check "topics" knows to be true: every message that was published, and how far each reader has come. */
#ifndef BR_SIM_SCENARIO_CHECKS_TOPIC_TRUTH_H
#define BR_SIM_SCENARIO_CHECKS_TOPIC_TRUTH_H

#include "base/alloc.h"
#include "sim/scenario/topics.h"

/* A link may wait 19 s before it dials again, after an attempt of 15 s. */
#define BR_TRUTH_REPAIR_TIME (45 * BRUIT_SECOND)
/* For each hop of a path outside the rings: 16 s to ask all members, 2 s to wait for a neighbour, and a dial. */
#define BR_TRUTH_SEARCH_TIME (20 * BRUIT_SECOND)
/*
 * A member may get an old message or give it up at any time, as when its publisher returns. The others need time to
 * follow: each neighbour waits a second before it skips.
 */
#define BR_TRUTH_TRAVEL_TIME (5 * BRUIT_SECOND)

struct br_true_message {
    bruit_time time;
    uint64_t hash;
    uint32_t size;
    bool is_condemned; /* some program has given a verdict against it */
    bool is_spread;    /* it has reached another member that was not stopping */
};

/* One feed, and the present process of one node. */
struct br_true_progress {
    uint32_t passed;             /* the messages that it has read or missed */
    uint32_t passed_at[2];       /* the same at the last look, and at the one before */
    uint32_t passed_in_round[2]; /* the same in the last round of BR_TRUTH_TRAVEL_TIME, and in the one before */
    uint64_t heard;              /* the newest message that it has heard of */
    bruit_time heard_at;         /* the look that first saw that */
    bool is_overrun;             /* it has just read BRUIT_GAP_OVERRUN, and nothing of this feed since */
    bool was_live_at_stop;       /* the publisher listed it so when its stop was done */
    bool is_heir;                /* the publisher took it for a live member when its orderly stop ended */
};

struct br_true_feed {
    uint64_t id;
    uint32_t publisher;
    bool is_ended;          /* the process that published it */
    bool is_handed_over;    /* it ended by an orderly stop that reported no loss */
    uint32_t expired;       /* the messages up to this one had expired at the publisher by then */
    uint32_t vanished;      /* the messages up to this one were at a process that ended without handing them over */
    uint32_t lost_by_heirs; /* the same, of processes that ended after the publisher's stop had begun */
    bruit_time moved_at;    /* when any reader last passed one of its messages */
    struct br_true_message *messages;
    uint32_t count;
    uint32_t capacity;
    struct br_true_progress *at; /* by node */
};

/* See topic_paths.c. A set has one bit for each node. */
struct br_true_paths {
    uint64_t links;   /* the nodes with which it can link */
    uint64_t island;  /* those to which it has a path, and itself */
    uint32_t hops;    /* to the farthest of them */
    bruit_time since; /* since then its island is unchanged, and all in it list each other */
};

struct br_true_reader {
    struct br_true_paths paths;
    uint64_t cursor;
    bruit_time excused_at;            /* messages that were published before this time may be passed over */
    bruit_time read_at;               /* when it last read a message or a gap */
    bruit_time looked_at;             /* when it last read all that there was */
    struct bruit_topic_options least; /* the lowest limits that its process has had */
    bool has_owned_up;                /* its stop has logged messages, or has ended with an error */
    bool is_reported;
};

struct br_topic_truth {
    struct br_alloc alloc;
    struct br_true_feed *feeds;
    uint32_t count;
    uint32_t capacity;
    uint64_t bytes;             /* of all messages */
    bruit_time healthy_since;   /* all is calm, and all agree; BRUIT_NEVER: not so */
    bruit_time followed_at;     /* the last br_truth_follow_paths() */
    bool has_lacked_memory;     /* a process that has ended */
    bool has_left_feeds_behind; /* a stop, and more of them than it can tell the numbers of */
    uint32_t node_count;
    struct br_true_reader readers[];
};

/* What a kept message or gap costs beyond its payload, at most. */
#define BR_TRUTH_ENTRY_COST 128

/* Updates the paths of all readers. They lead only through the nodes in `able`. The run must have a truth. */
void br_truth_follow_paths(const struct br_run *run, struct br_topic_truth *truth, uint64_t able);

/* Whether the process of `node` has begun a stop, with more feeds than it can tell the numbers of. */
bool br_truth_stops_with_many_feeds(const struct br_run *run, const struct br_topic_truth *truth, uint32_t node);

/* For how long the clock of `node` has stood while its present process ran. */
bruit_time br_truth_unfelt_time(const struct br_run *run, uint32_t node);
/* By how much an age may be wrong, because "clocks gain or lose unnoticed". */
bruit_time br_truth_unnoticed_clock_error(const struct br_run *run);

/* Whether `node` may read this message, or a gap that begins with it, although it has had that message. */
bool br_truth_may_repeat(const struct br_run *run, const struct br_topic_truth *truth, uint32_t node,
                         const struct br_true_feed *feed, const struct bruit_topic_message *m);

/* What `node` lists of a feed; all zero if it does not. */
struct bruit_topic_feed br_truth_listed(const struct br_run *run, uint32_t node, uint64_t id);
/* The number of the newest message of a feed that `node` has heard of; 0 if it does not list the feed. */
uint64_t br_truth_heard_of(const struct br_run *run, uint32_t node, uint64_t id);

/*
 * Each returns NULL if the reason that the manual gives for this kind of gap is true at `node`, and otherwise the end
 * of a sentence that says why not. `bytes` is the size of all that the reader has read or missed in one go.
 */
const char *br_truth_judge_gap(const struct br_run *run, const struct br_topic_truth *truth, uint32_t node,
                               const struct br_true_feed *feed, const struct bruit_topic_message *gap);
const char *br_truth_judge_overrun(const struct br_run *run, const struct br_topic_truth *truth, uint32_t node,
                                   uint64_t bytes);
const char *br_truth_judge_unknown(const struct br_run *run, const struct br_topic_truth *truth);

#endif
