/*
 * One run of a scenario: the simulation, the actions, the expectations and the findings.
 *
 * A record says for each node whether it has a simulated fault, and since when there is none at all. Only the checks
 * (check.h) read it. Runs use one shard, because they observe everything.
 */
#ifndef BR_SIM_SCENARIO_RUN_H
#define BR_SIM_SCENARIO_RUN_H

#include "sim/scenario/script.h"
#include "sim/scenario/check.h"

#include <bruit/env.h>
#include <bruit/seeds.h>
#include <bruit/stats.h>

#include <stdio.h>

#define BR_FINDINGS_MAX 20
#define BR_FINDING_TEXT_MAX 300

/* How a run ended, and the exit code of the program. */
enum br_outcome {
    BR_OUTCOME_GOOD = 0,
    BR_OUTCOME_WRONG = 1,   /* something happened that must not */
    BR_OUTCOME_STUCK = 2,   /* something did not happen that must */
    BR_OUTCOME_CRASH = 3,   /* the program died */
    BR_OUTCOME_REFUSED = 4, /* it did not run: a mistake in the scenario, or no memory */
};

struct br_finding {
    bruit_time time;
    enum br_outcome kind;
    uint32_t line;     /* of the scenario; 0: a check */
    const char *check; /* or NULL */
    char text[BR_FINDING_TEXT_MAX];
    uint64_t repeats;     /* at how many later times the same was found */
    bruit_time last_time; /* the last of them, or `time` */
};

#define BR_KEYRING_FILE_MAX 64 /* as many as bruit_key_add() takes */

#define BR_RUN_JUDGES_MAX 4

struct br_run_node {
    struct br_run *run;
    bruit_time started;          /* this life */
    bruit_time stopped;          /* BRUIT_NEVER while it runs */
    bruit_time synced_at;        /* when a process of it last said that its store is synced; 0: none has */
    bruit_time last_stopped;     /* when a process of it last ended; BRUIT_NEVER: none has */
    bruit_time well_since;       /* nothing is wrong with it since; BRUIT_NEVER while something is */
    bruit_time proxy_dead_until; /* 0: its proxy never died; BRUIT_NEVER: it is dead */
    uint32_t troubles;           /* how many things are wrong with it */
    uint64_t sized_troubles;     /* by verb: that kind of fault is among them (faults.c) */
    uint32_t unplugs;            /* how many statements have pulled its cable */
    uint32_t freezes;            /* and have frozen its machine */
    bool is_frozen;              /* one of those has hit its present process */
    bruit_time frozen_until;     /* the last of those that have ends then */
    uint32_t incarnation;        /* the highest it ever gave itself, in all lives */
    bruit_time forced_out;       /* when somebody last asked for its force-leave; 0: never */
    bruit_time withdrawn;        /* when its present process removed its service; 0: it has not */
    bruit_time wall_told;        /* by its own clock: when its process last read the wall clock */
    bruit_time clock_moves_at;   /* its clock was set back, and stands just before this reading; 0: it runs */
    bool is_retired;             /* a new host has replaced it, and it never starts again */
    bool has_left;               /* it said goodbye */
    bool has_announced;          /* it has announced a restart */
    bool has_low_memory_max;     /* below the default, in any of its processes */
    bool has_ended_in_order;     /* after one of these two it ended by itself, and was not killed */
    bool is_wiped;               /* its disk was lost while it ran */
    bool has_moved;              /* came back at another address */
    bool is_odd;                 /* a clone, or has had another's name or address, or was revoked: nothing is sure */
    bool is_only_copied;         /* it is odd only because it has a clone */
    bool is_banned;              /* a running node knows it to be revoked */
    bool is_silenced;            /* and its accusations must therefore harm nobody */
    enum br_join_how join;
    uint32_t target;                  /* BR_JOIN_WHOM: the first it was told to join */
    uint32_t asked[2];                /* whom its process has last tried to join, or BRUIT_SIM_NOBODY */
    const struct br_statement *seeds; /* the `seed` statement that applies to it, or NULL */
    bool lacks_seeds;                 /* its process was started `alone`, and has not been given them since */
    const struct br_statement *keep;  /* likewise `keep` and `judge` */
    const struct br_statement *judges[BR_RUN_JUDGES_MAX]; /* one for each prefix; they fill from the first */
    bruit_time verdicts_at; /* when its present process judges the messages that wait; BRUIT_NEVER: none waits */
    const struct br_statement *woken_from;  /* the last `suspend` that lay on it when it last started, or NULL */
    uint32_t cluster;                       /* an earlier node that it was told to belong with, or itself */
    bool is_contact;                        /* its address was given to somebody, for a join or as a seed */
    bruit_time retry_at;                    /* of the join of its present process; 0: none is due */
    bool is_asking, is_answered;            /* the last query of its process: was taken; by everybody */
    bool has_asked_others;                  /* that query awaits somebody else than the asker */
    uint32_t query;                         /* the request of that query */
    bool *awaited;                          /* owned, or NULL; by node: it owes an answer to that query */
    uint32_t write;                         /* the request of its last put with `ack` */
    bool is_acknowledged;                   /* that put, of its present process, has succeeded */
    uint64_t refused;                       /* events and queries that its engine did not take */
    uint64_t refused_read;                  /* the same, when an expectation last read it */
    bruit_time refused_at;                  /* when it then had risen */
    uint64_t ended_drops[BRUIT_DROP_COUNT]; /* by reason: what its ended processes have dropped */
    uint32_t ending_life;                   /* which life ends after its goodbye */
    bruit_time exit_at;                     /* and when */
    uint16_t restart_settings[BR_SCENARIO_KEYS_MAX]; /* by key: 1 + the index of a node setting, or 0 */
    struct br_keyring_file *keyring;                 /* owned; what `key` has left on its disk, or NULL */
};

struct br_keyring_file {
    size_t count;
    struct bruit_bytes keys[BR_KEYRING_FILE_MAX]; /* the first is in use; they point into `bytes` */
    uint8_t bytes[BR_KEYRING_FILE_MAX][BRUIT_KEY_MAX];
};

/* What `expect heard` notes in its subjects, which begin as 0. */
enum br_run_hearing { BR_RUN_HEARD_IN_TIME = 1, BR_RUN_HEARD_TOO_EARLY };

/* The others of one statement, and how far it has come. */
struct br_run_statement {
    struct br_run *run;
    const struct br_statement *statement;
    uint32_t *nodes; /* whose turn comes in this order; RULE: its first side */
    uint32_t count;
    uint32_t named, others; /* when it began: how many of these existed, and of those behind `join`, `by` and so on */
    uint32_t next;
    uint32_t undone; /* how many of them were set right again */
    uint32_t rule;   /* RULE: its number */
    uint32_t rounds; /* of what is done again and again */
    bool has_rule;
    bool covers_later_nodes; /* RULE: it would hit a node that is added */
    bool has_written;        /* put: an engine has taken it */
    uint8_t *observers;      /* by node; NULL: all */
    uint8_t *subjects;
    bruit_time held_since; /* expect; BRUIT_NEVER: it does not hold */
    bool has_begun;        /* expect: it was judged */
    bool is_over;
    bool has_effect;       /* it has hit or observed some node: effect.c */
    const char *hindrance; /* why it has had none, if the general reasons do not say; or NULL */
    bool is_seen;          /* expect: something has happened that meets it for good */
    bool was_unobserved;   /* expect: for a part of `stays` */
    const char *shortfall; /* why the action has failed for some of its nodes; or NULL */
    uint64_t counter;      /* expect drop: the sum of its observers, when it was last read; DROP: datagrams */
};

/* Follows a run in order to show it. Each function may be NULL, and none may change the world. */
struct br_run_observer {
    void *context;
    void (*on_life)(void *context, uint32_t node, bool is_running);
    void (*on_event)(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event);
    void (*on_trace)(void *context, uint32_t node, const struct bruit_trace_record *record);
    void (*on_packet)(void *context, const struct bruit_sim_packet *packet);
};

/* How well failures were detected (checks/hints/watching.c). */
struct br_detection {
    uint64_t wrong_verdicts; /* about nodes that a majority could reach all the time */
    uint64_t outages;        /* lasting ones, counted once for each observer */
    bruit_time unknown_for;  /* the sum of the times until their observers knew */
};

struct br_run {
    const struct br_scenario *scenario;
    struct br_run_observer observer;
    struct bruit_sim *sim;
    struct br_run_node *nodes;
    uint32_t count;    /* of nodes now */
    uint32_t capacity; /* clones included */
    struct br_run_statement *statements;
    uint32_t rules;                     /* active */
    uint32_t drops_waiting;             /* `drop` statements whose datagram has not been sent */
    struct bruit_sim_link link, across; /* as they are now */
    bool has_odd_network;               /* `network` has made them worse */
    bool had_odd_network;               /* at some time */
    bool had_faster_links;              /* `network` has lowered a latency at some time */
    bruit_time network_well_since;      /* BRUIT_NEVER while rules are active */
    bruit_time held_until; /* what a clog, a delay or a queue has held arrives by then, even if that fault has ended */
    bruit_time changed;    /* the last time a process was started, ended, or asked to leave */
    bruit_time acted;      /* the last time an action of any kind was carried out, or ended */
    bruit_time misunderstood;   /* without a truth: the last time that keys or settings parted two nodes, or 0 */
    bruit_time slow_verdict_at; /* when the last verdict of a slow `judge` is due; 0: never */
    bool has_news;              /* since the last moment that was judged, a belief or a process has changed */
    const struct br_statement *first_overwrite; /* the first `put` of a key that had been written, or NULL */
    bool has_events;                            /* some statement sends events or queries */
    bool is_forgeable;     /* bytes may be changed, or come from outside: anything may be claimed */
    bool has_short_window; /* without a truth: a round trip may take the whole window of some process that watched */
    bool has_fair_network; /* the links of the settings lose little, and there is no br_run_obstacle() */
    uint32_t addresses;    /* new ones given so far */
    struct bruit_config limits;  /* for checks: of times and budgets, the largest that any node has */
    struct bruit_config weakest; /* and of what lets the checks demand something, the least that any node has */
    bruit_time shortest_probe;   /* of those that probe */
    void *check_state[BR_CHECK_COUNT];
    uint64_t checks_on;       /* bits of enum br_check_id */
    uint64_t checks_muted;    /* they run, but what they find is dropped */
    uint64_t checks_applying; /* since the last look */
    uint64_t checks_wrong;    /* likewise: they have counted a wrong hint */
    struct {
        uint32_t count;     /* since the last calm: 0, 1, or more if they overlap (checks/calm.c) */
        uint32_t node;      /* whose host the last one hit, or BRUIT_SIM_NOBODY */
        bruit_time last_at; /* and when it began */
    } faults;
    struct br_coverage coverage;
    struct br_truth *truth; /* truth.h; NULL in large runs */
    struct br_run_tls *tls; /* tls/state.h; NULL without the setting `tls` */
    struct br_detection detection;
    struct br_finding findings[BR_FINDINGS_MAX];
    uint32_t finding_count;
    uint64_t finding_total;
    bool has_wrong;   /* a finding is of correctness, listed or not */
    bool has_refusal; /* a line has an error that only the run could find */
    struct bruit_cipher cipher;
    bool has_cipher;
    const struct bruit_module **modules;         /* what the world's configuration points to */
    const struct bruit_module *serf_modules[16]; /* of the member like Serf that is being started */
    uint8_t tags[16];                            /* of the node that is being started */
    bruit_time end;                              /* when it is over, as far as that is known */
    bool was_decided_early;                      /* `until decided` has ended it before its time */
    bool wants_stop;                             /* at the first finding */
    bool outlasts_liveness;                      /* but not at one that is only an expectation */
    bool is_stopping;
    struct br_recorder *recorder;      /* or NULL */
    FILE *trace;                       /* or NULL */
    void (*on_progress)(double share); /* or NULL */
};

struct br_run_options {
    bool stop_at_first;
    bool outlasts_liveness; /* with stop_at_first: a finding of liveness does not stop it */
    uint64_t checks_muted;
    uint64_t seed_shift;               /* other random numbers, but the same nodes in each share */
    uint64_t memory_max;               /* 0: what the machine has free */
    FILE *trace;                       /* or NULL: every record as a line */
    void (*on_progress)(double share); /* or NULL: once a second of virtual time */
    struct br_recorder *recorder;
    struct br_run_observer observer;
};

/*
 * Makes the world and all that is needed. On failure (BRUIT_ENOMEM, BRUIT_ETOOBIG, BRUIT_EINVAL) `why` says what
 * to do. The scenario is borrowed.
 */
int br_run_new(struct br_run **out, const struct br_scenario *scenario, const struct br_run_options *options, char *why,
               size_t why_size);
void br_run_free(struct br_run *run);

/* Runs to the end, to the first finding (stop_at_first), or until bruit_sim_interrupt(). False: interrupted. */
bool br_run_all(struct br_run *run);
/* That of the first finding, but correctness goes before liveness. */
enum br_outcome br_run_outcome(const struct br_run *run);

/*
 * Schedules the last statement, which the caller has added to the scenario within its statement_capacity at the start.
 * If no other action is due at its time, the run equals one that always had the statement. Returns 0 or BRUIT_ENOMEM.
 */
int br_run_schedule_last(struct br_run *run);

/* Makes a new engine gossip as in textbooks: with all others, just after each whole interval, and never early. */
void br_run_align_rounds(struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine);

/* ------------------------------------------------------------------ for checkers */

/* The conditions of the check hold for some node now, so that it could find something. */
void br_run_applies(struct br_run *run, const struct br_check *check);
/* An invariant is broken, or convergence is overdue. The time is now. */
void br_run_find(struct br_run *run, const struct br_check *check, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Records a finding of this kind: BR_OUTCOME_WRONG or BR_OUTCOME_STUCK. The check's is_liveness does not count. */
void br_run_find_as(struct br_run *run, const struct br_check *check, enum br_outcome kind, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* The same for a hint or a time limit. Unless br_run_are_hints_strict(), it only counts this second as wrong. */
void br_run_find_hint(struct br_run *run, const struct br_check *check, enum br_outcome kind, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* checks/calm.c. An action is about to hit `node`, or the network with BRUIT_SIM_NOBODY. */
void br_run_count_fault(struct br_run *run, const struct br_statement *action, uint32_t node);
/* The engines have the default timers, and the links are fast and lose nothing. */
bool br_run_is_ordinary(const struct br_run *run);
/* There has been no fault, or one in a calm and ordinary cluster, or the faults are long over. */
bool br_run_are_hints_strict(const struct br_run *run);

/* Ends the run as refused: the machine has no more memory. */
void br_run_stop_for_memory(struct br_run *run);

/* Since when nothing is wrong with the network nor any node; BRUIT_NEVER: something is. */
bruit_time br_run_calm_since(const struct br_run *run);
/* The same, and nobody was started, stopped or asked to leave either. */
bruit_time br_run_still_since(const struct br_run *run);
/* How long after that the check "convergence" demands one view. */
bruit_time br_run_time_to_agree(const struct br_run *run);

/* Whether some node ends its streams before two round trips are over (checks/workable.c). */
bool br_run_do_streams_time_out(const struct br_run *run);
/* Why the settings let no cluster work, and why they let healthy nodes fail; or NULL (checks/workable.c). */
const char *br_run_obstacle(const struct br_run *run);
const char *br_run_flaw_of_timers(const struct br_run *run);

/* What an engine may hold that knows so many members and stores nothing (checks/bounds.c). */
uint64_t br_run_memory_at_rest(uint64_t members);
/* How long all rumours may need to end; BRUIT_NEVER: nothing carries them (checks/bounds.c). */
bruit_time br_run_rumour_life(const struct br_run *run);

/* Whether all who run believe exactly those here who run (sim/scenario/checks/convergence.c). */
bool br_run_agrees(const struct br_run *run);
/* Why that check has found nothing, although they do not and its time has come. */
const char *br_run_why_dissent_is_spared(const struct br_run *run);

/* A member that lacks a message of a topic which it is to get, or BRUIT_SIM_NOBODY (checks/topics.c). */
uint32_t br_run_unserved_reader(const struct br_run *run);

/* Whether this is the first look of `settle`, which lasts until all agree or a check finds. That is one test. */
bool br_run_begins_to_settle(const struct br_run *run);

/* True time. */
bruit_time br_run_now(const struct br_run *run);
/* Whether a node takes part: its engine runs, and it has neither said goodbye nor announced a restart. */
bool br_run_is_member(const struct br_run *run, uint32_t node);

/* Whether its engine runs and carries this module. */
bool br_run_has_module(const struct br_run *run, uint32_t node, const struct bruit_module *module);
/* Whether a new process of `node` was told to join at all. A list of seeds may name only itself. */
bool br_run_has_anybody_to_join(const struct br_run *run, uint32_t node);
/* Whether a new process of `node` was told to join a member that it is in touch with, as far as is known. */
bool br_run_has_contact(const struct br_run *run, uint32_t node);
/* Whether `other` is a member of a cluster that a new process of `node` may join. */
bool br_run_may_be_source(const struct br_run *run, uint32_t node, uint32_t other);

/* The highest incarnation that this node ever gave itself. */
uint32_t br_run_incarnation(struct br_run *run, uint32_t node);
/* An upper bound of how long a suspicion lasts in a cluster of this size, with one configuration for all. */
bruit_time br_run_suspicion_max(const struct br_run *run);
/* And of how long it takes until everybody has found out who is gone. */
bruit_time br_run_detection_max(const struct br_run *run);

/* ------------------------------------------------------------------ for the files of the runner */

/* The first node of a set that is not `but`; BRUIT_SIM_NOBODY when there is none. */
uint32_t br_run_first(const struct br_run *run, const struct br_node_set *set, uint32_t but);

/* The nodes of a set in ascending order, for the caller to free(); NULL without memory. */
uint32_t *br_run_nodes_of(const struct br_run *run, const struct br_node_set *set, uint32_t *count);
/* How many of such nodes exist now. Those that a later line adds come last. */
uint32_t br_run_count_existing(const struct br_run *run, const uint32_t *nodes, uint32_t count);
/* Whether the check with this enum br_check_id takes part in the run. */
bool br_run_is_checking(const struct br_run *run, size_t check);

/* listen.c */
/* Sets the functions by which the world tells the run what happens. */
void br_run_listen(struct br_run *run, struct bruit_sim_config *config);
/* These tell the truth and the checks. */
void br_run_note_acted(struct br_run *run);
void br_run_note_put(struct br_run *run, uint32_t node, uint32_t owner, const struct br_statement *put);

/* do.c */
int br_run_schedule(struct br_run *run);
void br_run_heard(struct br_run *run, uint32_t node, const struct bruit_event *event);
/* A fault of the node begins, or ends; or one is over as it happens, but has consequences. */
void br_run_trouble(struct br_run *run, uint32_t node);
void br_run_relief(struct br_run *run, uint32_t node);
void br_run_shock(struct br_run *run, uint32_t node);
int br_run_join(struct br_run *run, uint32_t node, const uint32_t *targets, size_t count); /* as bruit_sim_join() */
/* Starts a process without state, which joins as the statement says. */
void br_run_start(struct br_run_statement *st, uint32_t node);
/* An address that nobody ever had. */
struct bruit_addr br_run_new_address(struct br_run *run);
void br_run_note_start(struct br_run *run, uint32_t node);
void br_run_note_stop(struct br_run *run, uint32_t node);

/* faults.c; the rest is in faults.h */
/* Of the lasting faults with this verb that lie on the node now, the one that began last; or NULL. */
const struct br_statement *br_run_fault_of(const struct br_run *run, enum br_verb verb, uint32_t node);
/* A clock that was set back is a fault for as long as it stands. This ends the fault of those that run again. */
void br_run_follow_clocks(struct br_run *run);
/* Lets its process go on, unless a pause or a freeze still lies on it. */
void br_run_wake(struct br_run *run, uint32_t node);

/* network.c */
bool br_run_has_fair_links(const struct br_run *run); /* those of the settings */
void br_run_add_rule(struct br_run_statement *st);
void br_run_remove_rule(struct br_run_statement *st);
void br_run_heal(struct br_run *run); /* removes all rules, and restores the links */
/*
 * Call it once for each datagram that is sent: it counts the datagram for the `drop` statements that wait. Returns
 * whether one of them loses it, and then prints its contents to the trace, if there is one.
 */
bool br_run_drops(struct br_run *run, const struct bruit_sim_packet *packet);
void br_run_change_network(struct br_run_statement *st);
void br_run_set_proxy(struct br_run *run, uint32_t node, enum bruit_sim_proxy proxy);

/* seeds.c */
/* Passes the addresses of its seeds to the engine of `node` soon, if it has seeds. */
void br_run_look_up_seeds(struct br_run *run, uint32_t node);
/* Whether a lookup of these seeds lists `node` now. */
bool br_run_is_seed(const struct br_run *run, const struct br_statement *seeds, uint32_t node);
/* `node` was given the address of `contact`; `node` takes the address of `loser`. */
void br_run_note_contact(struct br_run *run, uint32_t node, uint32_t contact);
void br_run_note_takeover(struct br_run *run, uint32_t node, uint32_t loser);
/* The first of the nodes that were told to be one cluster with this one. */
uint32_t br_run_cluster_of(const struct br_run *run, uint32_t node);

/* services.c */
struct bruit_instance;
/* The name and the ID of the node's service. */
const char *br_offer_name(const struct br_run *run, uint32_t node, char name[BRUIT_NAME_MAX + 1]);
/* The subject's service as the observer has it, or NULL. Valid until the next read of that observer. */
const struct bruit_instance *br_offer_find(const struct br_run *run, uint32_t observer, uint32_t subject);
/* Tells the store of the new process of `node` whether it will join, and offers its service, if it has the modules. */
void br_run_offer(struct br_run *run, uint32_t node, bool will_join);
void br_run_withdraw(struct br_run *run, uint32_t node);
bool br_run_is_tied(const struct br_run *run, uint32_t node);

/* tls/files.c. All but br_run_tls_act() do nothing in a run without TLS. */
int br_run_tls_begin(struct br_run *run); /* 0, or BRUIT_ENOMEM; free() ends run->tls */
void br_run_tls_cloned(struct br_run *run, uint32_t node, uint32_t copy);
void br_run_tls_started(struct br_run *run, uint32_t node);
void br_run_tls_stopped(struct br_run *run, uint32_t node);
void br_run_tls_act(struct br_run_statement *st, uint32_t node);
/* Lets the processes read their new files that could not before. */
void br_run_tls_reload(struct br_run *run);

/* tls/touch.c */
/* Finds out who is banned, and whose certificate or mode is a fault. */
void br_run_tls_review(struct br_run *run);
/* What TLS leaves of a clear path between two nodes, as of the last review. */
enum bruit_sim_path br_run_tls_path(const struct br_run *run, uint32_t a, uint32_t b);

/* ask.c */
void br_run_ask(struct br_run_statement *st, uint32_t node);
void br_run_answered(struct br_run *run, uint32_t node, const struct bruit_event *event);

/* writes.c */
void br_run_put(struct br_run_statement *st, uint32_t node);
void br_run_put_done(struct br_run *run, uint32_t node, const struct bruit_event *event);

/* effect.c */
/* Whether it is a fault of a host with the size 0, which can at most take the place of another. */
bool br_statement_is_void(const struct br_statement *s);
/* Whether the statement is a request or an expectation, and no process with its module runs on `node`. */
bool br_run_lacks_module_for(const struct br_run_statement *st, uint32_t node);
/* Some statements are about other nodes than the observer: is there one? */
bool br_run_has_subject(const struct br_run_statement *st, uint32_t observer);
/* Whether the two are the same node, or one is a clone of the other, or both of a third. */
bool br_run_have_one_name(const struct br_run *run, uint32_t a, uint32_t b);
/* Note whether a statement has an effect: an action just before it reaches `node`, a rule when it begins. */
void br_run_note_act(struct br_run_statement *st, uint32_t node);
void br_run_note_rule(struct br_run_statement *st, const struct bruit_sim_rule *rule, bool covers_later_nodes);
/* An action begins: sets `named` and `others`. */
void br_run_count_named(struct br_run_statement *st);
/* A node is added, and so meets the rules that cover it. */
void br_run_note_added_node(struct br_run *run);
/* A process starts on `node`, or fails to, and so meets the faults of that machine. */
void br_run_note_faults_felt(struct br_run *run, uint32_t node);
/* The engine has refused a request, which br_run_note_act() took for an effect. `had_effect` is from before that. */
void br_run_note_refusal(struct br_run_statement *st, uint32_t node, bool had_effect);
/* Notes whether a prohibition has an observer, while it applies. */
void br_run_note_observers(struct br_run_statement *st);
/* The same for all lines, once the other actions of this moment are done: they may end the observers. */
void br_run_note_observers_after_moment(struct br_run *run);
/* Whether a node runs now that could disappoint the expectation or prohibition. */
bool br_run_has_witness(const struct br_run_statement *st);
/* After a whole run: why the statement proved nothing, or NULL. */
const char *br_run_warning(const struct br_run_statement *st);
/* Likewise why only a part of it was carried out or judged. */
const char *br_run_shortfall(const struct br_run_statement *st);

/* lists.c */
/* Whether `expect listed` or `expect service` is so now. If not, `why` says where. */
bool br_run_lists_hold(const struct br_run_statement *st, char *why, size_t why_size);
/* Has such a line held at the last moment, and does it at each node that has had an input since? No other differs. */
bool br_run_lists_still_hold(const struct br_run_statement *st);

/* judge.c */
void br_run_judge_told(struct br_run *run, uint32_t node, const struct br_told_change *told);
void br_run_judge_trace(struct br_run *run, uint32_t node, const struct bruit_trace_record *record);
/* Whether the line's `at` names the node, or the line has no `at`. */
bool br_run_is_observer(const struct br_run_statement *st, uint32_t node);
/* Looks at what is expected now; at the end of the run, nothing is left to hope for. */
void br_run_judge(struct br_run *run, bool is_end);
/* The same after one moment of the world, for what may have changed in it. */
void br_run_judge_moment(struct br_run *run);
/* A process has started or ended, or an action is done, which may end a state or a view that must stay. */
void br_run_judge_process(struct br_run *run);
/* Whether an expectation has begun and is not decided. */
bool br_run_has_pending(const struct br_run *run);
/* When br_run_judge() is due at the latest, which may be now; or BRUIT_NEVER. */
bruit_time br_run_next_judging(const struct br_run *run);
/* The first process that is leaving or stopping, or BRUIT_SIM_NOBODY. */
uint32_t br_run_first_departing(const struct br_run *run);
/* When the last action or timed prohibition is over. */
bruit_time br_run_undecided_until(const struct br_run *run);
/* Is each expectation met or failed? */
bool br_run_is_decided(const struct br_run *run);

void br_run_find_line(struct br_run *run, const struct br_statement *s, enum br_outcome kind, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#endif
