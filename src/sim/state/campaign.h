/*
 * The test campaign for replicated state: a cluster that writes under faults, and the checks.
 *
 *     history.c  every write, with what its writer had seen
 *     fault.c    the faults
 *     run.c      the cluster and its writes
 *     check.c    the checks
 *     lifetime.c when owned and expiring values may end
 *     counter.c  counters, in an epoch of their own
 *     world.c    keys, clocks and writers of a seed
 *     fork.c     machines that are rolled back while they run
 *     measure.c  speed and cost
 *
 * A seed is one run of some epochs. In each, nodes write, overwrite, delete and compare-and-set the same few keys,
 * while the network and the nodes fail. After each epoch the faults end, and when the stores have settled they are
 * compared with the history. The checks do not trust the stores: a write has seen what its writer was shown before
 * it.
 *
 * The campaign is no scenario (sim/scenario), because its faults react to the run: the holders of a write lose their
 * disks in the instant of its acknowledgement. It also has disks that fail or are restored, and more nodes than the
 * checks of a scenario can follow.
 */
#ifndef BR_SIM_STATE_CAMPAIGN_H
#define BR_SIM_STATE_CAMPAIGN_H

#include "base/rng.h"
#include "sim/scenario/swarm/swarm.h"

#include <bruit/kv.h>
#include <bruit/sim.h>

#define BR_STATE_NONE UINT32_MAX

/* Siblings that a key can have (<bruit/kv.h>). */
#define BR_STATE_SHOWN_MAX 64

/* ------------------------------------------------------------------ history (history.c) */

enum br_write_outcome {
    BR_WRITE_PENDING, /* nobody was told of its end: it may or may not have been */
    BR_WRITE_DONE,    /* acknowledged: on its writer's disk */
    BR_WRITE_FAILED,  /* the writer was told that its disk does not have it */
};

#define BR_HOLDERS_MAX 8

struct br_write {
    uint32_t key;
    uint32_t index; /* among the writes of its key */
    uint32_t node;
    uint32_t life; /* which of the node's */
    bruit_time time;
    bruit_time done; /* when it was acknowledged */
    uint64_t actor;
    uint64_t counter;
    uint64_t *seen;    /* bits by index: what the writer was shown, and this replaces */
    uint64_t *covered; /* the same, and what those had replaced, and so on */
    uint32_t words;
    uint32_t size; /* of the value */
    bool is_delete;
    bool is_owned;    /* dies with its writer */
    bruit_time ttl;   /* 0: for ever */
    bool is_buried;   /* replaced or deleted, and everybody who ran knew it */
    bool is_forked;   /* its machine was rolled back, so that its actor has given dots twice */
    bool has_twin;    /* another write has the same dot */
    uint64_t renamed; /* the actor of the dot that the stores have given it then, or 0 */
    uint8_t wanted;
    uint8_t held; /* as the writer was told */
    uint8_t holder_count;
    enum br_write_outcome outcome;
    uint32_t holders[BR_HOLDERS_MAX]; /* who really had it on their disks then, as far as there is room */
};

struct br_key_history {
    uint32_t *writes; /* numbers, in the order of time */
    uint32_t count;
    uint32_t capacity;
};

struct br_history {
    struct br_write *writes;
    uint32_t count;
    uint32_t capacity;
    struct br_key_history *keys;
    uint32_t key_count;
};

/* Memory that runs out ends the program with a sentence, here and in all of the campaign. */
void br_history_init(struct br_history *history, uint32_t keys);
void br_history_fini(struct br_history *history);

/* Adds a write that replaces `seen`; what is not given is zero. Returns its number. */
uint32_t br_history_add(struct br_history *history, uint32_t key, const uint32_t *seen, uint32_t seen_count);

/* Did `later`, when it was made, replace `earlier`, itself or by what it replaced? Of one key. */
bool br_history_covers(const struct br_history *history, uint32_t later, uint32_t earlier);
/* The same, itself. */
bool br_history_saw(const struct br_history *history, uint32_t later, uint32_t earlier);

/* Which write of the key has this name; deletes leave nothing else. BR_STATE_NONE: none. */
uint32_t br_history_named(const struct br_history *history, uint32_t key, uint64_t actor, uint64_t counter);

/* ------------------------------------------------------------------ what is peculiar (world.c) */

enum br_state_keys {
    BR_STATE_KEYS_SHORT,
    BR_STATE_KEYS_MIXED,
    BR_STATE_KEYS_LONGEST,
    BR_STATE_KEYS_END,
};

struct br_state_world {
    enum br_state_keys keys;
    bool has_large_values; /* many have 64 KiB, and a few 512 */
    bool has_uptimes;      /* machines run since a second ago or for years, and are started anew */
    bool has_wrong_clocks; /* from the beginning, and others after a restart */
    bool has_bad_disks;    /* they fail again and again */
    bool has_isolation;    /* some are cut off from all before they are absent, and write, crash and write */
    bool has_many_writers; /* 10,000 members have written and are gone */
    bool
        has_churn; /* years pass between the epochs, idle writers are archived at once, thousands come and go */
    bool has_rollbacks; /* running machines are rolled back */
    bool has_watching;
};

/* ------------------------------------------------------------------ a run (run.c) */

/* What a run comes to, in br_judgement.figures. */
enum br_state_figure {
    BR_STATE_WRITES,
    BR_STATE_DELETES,
    BR_STATE_CONCURRENT, /* writes that did not see all that was there */
    BR_STATE_COMPARES,   /* compare-and-set that was refused, since it had to be */
    BR_STATE_ACKED,
    BR_STATE_HELD,     /* acknowledged by more than one */
    BR_STATE_SIBLINGS, /* keys with more than one value at the end of an epoch */
    BR_STATE_CRASHES,
    BR_STATE_LOST_DISKS,
    BR_STATE_BACKUPS, /* put back */
    BR_STATE_PARTITIONS,
    BR_STATE_OTHER_FAULTS,
    BR_STATE_ISOLATED, /* who went on writing while cut off from all, before an absence */
    BR_STATE_CLONES,   /* disks that were copied to another node */
    BR_STATE_ROLLBACKS,
    BR_STATE_TWINS,     /* pairs of writes with one dot that both had to survive */
    BR_STATE_KEPT,      /* writes with a twin that have survived */
    BR_STATE_UNNOTICED, /* writes with a twin that were lost before any of their holders knew of the fork */
    BR_STATE_EXCUSED,   /* writes that need not have survived, and did not */
    BR_STATE_QUIET_MS,  /* from the end of the faults to equal stores, all epochs together */
    BR_STATE_EPOCHS,
    BR_STATE_FLEETING, /* times a value was shown beside one that had replaced it */
    BR_STATE_HALF, /* values beside one that need not have survived and had replaced them, when all is quiet */
    BR_STATE_MORTAL, /* writes with a lifetime */
    BR_STATE_BURSTS,
    BR_STATE_ADDS,
    BR_STATE_OWED_ADDS, /* that had to count at the end */
    BR_STATE_LOST_ADDS,
    BR_STATE_RESETS,
    BR_STATE_FIGURES,
};

struct br_state_config {
    uint64_t seed;
    uint32_t nodes;
    uint32_t keys;
    uint32_t writes;          /* besides the first of each key */
    uint32_t counters;        /* 0: no epoch for them */
    uint32_t loss;            /* parts in a million */
    FILE *log;                /* or NULL: every write and fault as a line */
    bool (*is_stopped)(void); /* or NULL */
};

/* Runs one seed to its end or to the first thing that is wrong. */
void br_state_judge(const struct br_state_config *config, struct br_judgement *verdict);

struct br_state_request {
    uint32_t request;
    uint32_t write;
};

/* One node as the campaign knows it. */
struct br_state_node {
    uint64_t *shown; /* bits by write: its store shows it */
    uint64_t *gone;  /* has shown it in this life, and does not any more */
    uint64_t *guarded; /* has shown it in this life, and knew then that its actor is forked */
    size_t words;
    uint64_t cursor; /* of its changes */
    struct br_state_request *requests;
    uint32_t request_count;
    uint32_t request_capacity;
    uint64_t actor; /* of its last write; and that one's count */
    uint64_t counter;
    bruit_time disk_lost;    /* the last time; 0: never */
    int64_t wall_offset;     /* of its wall clock, in seconds */
    uint32_t isolation_rule; /* the rule that cuts it off from all */
    bool is_isolated;
    bruit_time down_since; /* BRUIT_NEVER: it runs */
    uint64_t backup_actor; /* its actor when its backup was made, and which of its lives that was */
    uint32_t backup_life;
    bool is_stale;    /* what it shows may be older than what was known when all were equal */
    bool is_failing;  /* its disk */
    bool is_absent;   /* does not come back before the epoch after this one */
    bool is_crashing; /* it crashes when the callback of its program returns */
    bool is_wiped;    /* its disk is lost, and it has not come back yet */
};

/* What ends a fault, or tries something again. */
enum br_state_undo_kind {
    BR_UNDO_PARTITION,
    BR_UNDO_CRASH,
    BR_UNDO_LOST_DISK,
    BR_UNDO_PAUSE,
    BR_UNDO_DISK,
    BR_UNDO_BACKUP,
    BR_UNDO_JOIN,
    BR_UNDO_ISOLATION,
    BR_UNDO_BURST,
    BR_UNDO_LIMIT,
};

struct br_state_undo {
    bruit_time time;
    enum br_state_undo_kind kind;
    uint32_t node; /* or rule */
};

struct br_state {
    const struct br_state_config *config;
    struct br_state_world world;
    struct bruit_sim *sim;
    struct br_rng rng;
    struct br_history history;
    struct br_state_node *nodes;
    struct br_state_undo *undos;
    uint32_t undo_count;
    uint32_t undo_capacity;
    uint32_t rules;       /* active */
    bool is_calm;         /* no new faults */
    bool spares_nodes;    /* no fault ends a process */
    struct br_state_counter *counters; /* NULL before their epoch */
    bruit_time wipe_at;   /* no holders lose their disks before this */
    int64_t years_passed; /* on all wall clocks, between the epochs */
    bool has_wrong_walls; /* some wall clock has been wrong, or has jumped */
    bruit_time misled_start; /* the last start of a node since then */
    uint32_t *forked;     /* the numbers of the writes of forked actors */
    uint32_t forked_count;
    uint64_t visitors;    /* writers that have come and gone */
    struct br_judgement *verdict;
};

/* The violation, unless there was one already; the run ends at the next opportunity. */
void br_state_fail(struct br_state *state, const char *check, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static inline bool br_state_is_over(const struct br_state *state)
{
    return state->verdict->outcome != BR_OUTCOME_GOOD ||
           (state->config->is_stopped != NULL && state->config->is_stopped());
}
void br_state_log(const struct br_state *state, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void br_state_count(struct br_state *state, enum br_state_figure figure, uint64_t count);

uint32_t br_state_below(struct br_state *state, uint32_t bound);
/* Uniform in [least, most). */
bruit_time br_state_between(struct br_state *state, bruit_time least, bruit_time most);
bool br_state_chance(struct br_state *state, uint32_t percent);
void *br_state_room(void *old, size_t count, size_t size);

/* It may end by itself. */
static inline bool br_write_is_mortal(const struct br_write *write)
{
    return write->is_owned || write->ttl != 0;
}

/* The writes that a node shows for a key, the winner first. */
uint32_t br_state_shown(struct br_state *state, uint32_t node, uint32_t key,
                        uint32_t shown[BR_STATE_SHOWN_MAX]);

/* Tells a node its wall clock. */
void br_state_tell_wall(struct br_state *state, uint32_t node);
/* A node writes now, drawn like any other write. */
void br_state_write(struct br_state *state, uint32_t node);
/* Room in what is known of each node for one more write. */
void br_state_reserve_write(struct br_state *state);
/* One in fifty keys gets half of the writes. */
uint32_t br_state_draw_key(struct br_state *state);
/* One to four nodes write the key at the same moment. Returns how many. */
uint32_t br_state_write_some(struct br_state *state, uint32_t key);
/* A node that knows nobody joins somebody who runs. */
void br_state_join(struct br_state *state, uint32_t node);

void br_state_draw_world(struct br_state *state);
/* Tells a running node of `count` more writers, whose values are all deleted. */
void br_state_add_writers(struct br_state *state, uint32_t node, uint32_t count);
void br_state_log_world(const struct br_state *state);

/* The name of a key, and its number: BR_STATE_NONE when it is none of ours. */
#define BR_STATE_KEY_SIZE (BRUIT_KV_KEY_MAX + 1)
struct bruit_bytes br_state_key(const struct br_state *state, uint32_t key, char room[BR_STATE_KEY_SIZE]);
uint32_t br_state_key_number(struct bruit_bytes key);

/* How far a wall clock is off, in seconds. */
int64_t br_state_draw_offset(struct br_state *state);
/* All clocks, before anybody runs; and those of one who does not run and is about to start. */
void br_state_set_clocks(struct br_state *state);
void br_state_reboot(struct br_state *state, uint32_t node);

/* ------------------------------------------------------------------ faults (fault.c) */

/* One more, drawn. */
void br_state_fault(struct br_state *state);
void br_state_undo_later(struct br_state *state, bruit_time after, enum br_state_undo_kind kind,
                         uint32_t node);
bruit_time br_state_undo_time(const struct br_state *state);
/* The first of what is due. */
void br_state_undo_one(struct br_state *state);
/* Those who were absent come back, one by one. */
void br_state_recall(struct br_state *state);
/* All faults end; those who are absent stay so unless `all`. */
void br_state_calm(struct br_state *state, bool all);
/* A write was acknowledged by several: k - 1 of those who hold it lose their disks. */
void br_state_wipe_holders(struct br_state *state, uint32_t write);

/* ------------------------------------------------------------------ rollbacks (fork.c) */

/* A node has started from its backup. Makes it go on under the actor that it had then, as if it had never stopped. */
void br_state_roll_back(struct br_state *state, uint32_t node);
/* Finds out whether the newest write continues a fork, and whether it has a twin. */
void br_state_note_fork(struct br_state *state, uint32_t write);
/* Notes the writes that `node` shows and whose actor it knows to be forked. */
void br_state_guard_forked(struct br_state *state, uint32_t node);
/* A node has stopped showing a write. Fails if the node had to keep it. */
void br_state_check_guarded(struct br_state *state, uint32_t node, uint32_t write);
/* Checks that `node` shows both writes of each dot, where both must have survived. */
void br_state_check_twins(struct br_state *state, uint32_t node);

/* ------------------------------------------------------------------ lifetimes (lifetime.c) */

/* False also for a write without a lifetime. */
bool br_state_may_have_ended(const struct br_state *state, const struct br_write *write);
/* Does the store of this running node keep the write without showing it? */
bool br_state_hides(const struct br_state *state, uint32_t node, const struct br_write *write);
/* A node that owns a value which must last, or BR_STATE_NONE. */
uint32_t br_state_find_owner(const struct br_state *state);
/* An owner that still runs, and that some node does not list as live; or BR_STATE_NONE. */
uint32_t br_state_find_missed_owner(const struct br_state *state);
/* A node no longer shows this write. */
void br_state_check_end(struct br_state *state, uint32_t node, uint32_t number);

/* ------------------------------------------------------------------ counters (counter.c) */

void br_state_begin_counters(struct br_state *state);
/* A node adds to a counter, and some may reset it. False: all counters have had their adds. */
bool br_state_use_counter(struct br_state *state);
/* A request of a node has finished, which may be that of an add or a reset. */
void br_state_hear_of_counter(struct br_state *state, uint32_t node, const struct bruit_kv_done *done);
/* All nodes run, and all is quiet. */
void br_state_check_counters(struct br_state *state);

/* ------------------------------------------------------------------ what must hold (check.c) */

/* A node shows other values of a key than before. */
void br_state_check_change(struct br_state *state, uint32_t node, uint32_t key);
/* A node has come back with what was on its disk. */
void br_state_check_return(struct br_state *state, uint32_t node);
/* A write was acknowledged: notes who has it, and whether that are as many as were said. */
void br_state_check_done(struct br_state *state, uint32_t write);
/* Was the write acknowledged, and does a running node still have one of the disks that held it? */
bool br_state_is_held(const struct br_state *state, const struct br_write *write);
/* How many nodes have lost their disks at that time or later. */
uint32_t br_state_count_lost_since(const struct br_state *state, bruit_time time);
/* Has any write replaced it? */
bool br_state_is_replaced(const struct br_state *state, uint32_t write);
/* Whether all who run have equal stores, as they say themselves. */
bool br_state_is_equal(const struct br_state *state);
/* All is quiet: everything. */
void br_state_check_all(struct br_state *state);
/* Waited for in vain: why they are not equal. */
void br_state_explain_unequal(struct br_state *state);

#endif
