/*
 * The state of the local registry, for this folder and for the feature that owns it.
 *
 *     local.c    registrations and reloads: validates a set of definitions, and then applies it
 *     limits.c   whether such a set fits into the agent and into replicated state
 *     update.c   deregistrations, reports and maintenance
 *     entry.c    adds, removes and publishes services and checks
 *     health.c   results, thresholds, TTLs, and the one timer
 *     alias.c    checks that copy the state of a node or service
 *     process.c  checks that tie a service to its process
 *     wrapper.c  who owns the service of a wrapper
 *     scopes.c   which of them a token may change
 *     saved.c    the definitions of clients in -data-dir
 *     resume.c   the states of checks in -data-dir
 */
#ifndef BR_AGENT_SERVICE_STATE_H
#define BR_AGENT_SERVICE_STATE_H

#include "agent/catalog/catalog.h"
#include "agent/check/pid.h"
#include "agent/check/runner.h"
#include "agent/check/tie.h"
#include "agent/core/agent.h"
#include "agent/definition/set.h"
#include "agent/disk/patch.h"
#include "agent/service/local.h"

/* Bytes of a check's output that other members get. A service with three checks then still fits into a datagram. */
#define BR_LOCAL_GOSSIPED_OUTPUT_MAX 256

/* Above every threshold. */
#define BR_LOCAL_STREAK_MAX (UINT16_MAX + 1)

/* Replaced processes whose end is awaited. Each takes a descriptor; beyond this the oldest is forgotten. */
#define BR_LOCAL_PREDECESSORS_MAX 64

/* Characters of the token of a wrapper. */
#define BR_LOCAL_TOKEN_MAX 32

/* A reload replaces the definitions from files. Those of clients are saved. */
enum br_origin { BR_FROM_FILE, BR_FROM_CLIENT };

struct br_local_service {
    struct bruit_service view; /* borrows from `definition` and from the checks */
    json_t *definition;
    size_t size;               /* of the definition as text */
    struct br_blob saved_text; /* that text, once it has been saved */
    enum br_origin origin;
    void *lists;                              /* owned; of `view` */
    struct bruit_check *checks;               /* owned; of `view`, sorted by ID */
    bruit_time publish_at;                    /* BRUIT_NEVER: the cluster has all of it */
    uint8_t miss_count;                       /* attempts in a row after which the store lacked it; see entry.c */
    char untied_process[BR_PID_IDENTITY_MAX]; /* whom the results are about since its check has gone, or "" */
    bool has_untied_gap;                      /* that check had found no process */
    bool is_starting;                         /* a wrapper's new service is published only once it is healthy */
};

struct br_local_check {
    const char *id;
    struct br_local *local;
    struct br_local_service *service; /* has its state, in the item of `checks` with this ID */
    json_t *definition;
    size_t size;
    struct br_blob saved_text;
    enum br_origin origin;
    char *output;             /* owned, or NULL */
    bruit_time result_at;     /* its last result, by uv_hrtime(); 0: none since the agent started */
    struct br_runner *runner; /* or NULL */
    struct br_tie *tie;       /* or NULL */
    struct br_call *wrapper;  /* the client that reports on the process, or NULL */
    bool is_confirmed;        /* that client knows that its service is published and healthy */
    bool is_settled;          /* that client knows that its registration is saved, if there is a disk */
    uint64_t settles_at;      /* the version of the store that must be saved for that */
    bool has_met_wrapper;     /* such a client has connected since the agent started */
    bool is_awaited;          /* one may come back: after a restart during the hold, or with a new access token */
    int32_t streak;           /* results in a row: successes above 0, failures below; 0 before the first */
    bool is_alias;
    bool is_output_discarded;             /* by discard_check_output */
    bool is_pending;                      /* its first result after a restart decides what is published */
    bruit_time valid_until, saved_until;  /* of its state, here and in -data-dir; 0: it has none */
    bruit_time expires_at, deregister_at; /* or BRUIT_NEVER */
    bruit_time pause_margin;              /* what they have got on top of the pauses of the agent */
    bruit_time failed_at;                 /* the start of its last run that failed while it was critical, or 0 */
    bruit_time reported_at;               /* its last report, by uv_hrtime(); 0: none is known */
    char process[BR_PID_IDENTITY_MAX];    /* of a process check: whom the service's other results are about, or "" */
    bool lacks_process;                   /* it has looked for one, and found none */
    bruit_time started_at;                /* of that process, by uv_hrtime(), if a tie follows it */
    int process_number;                   /* of the last process that the agent could see, or 0 */
    char process_identity[BR_PID_IDENTITY_MAX]; /* likewise */
    char last_process[BR_PID_IDENTITY_MAX];     /* what its last tie has left for the next one to recall */
    char last_write[BR_TIE_WRITE_MAX];          /* likewise */
};

struct br_local_store {
    struct br_saver saver;
    struct br_patches patches;
    struct br_local_waiter *waiters;
    uint64_t version, saving_version, saved_version; /* these count the changes by clients */
    uint64_t restored_version;                       /* up to this one, a failed save loses nothing */
    bruit_time due_at;                               /* the waiters give up, or a failed save is repeated */
    char path[];
};

struct br_local {
    struct br_agent *agent;
    const struct br_catalog *(*catalog)(struct br_agent *agent); /* for aliases */
    struct br_local_service **services;                          /* sorted by ID; the first is the node */
    struct br_local_check **checks;                              /* sorted by ID */
    size_t service_count, check_count, alias_count;
    size_t definitions_size;        /* the sum of their `size` */
    json_t *filed;                  /* owned; the set of definitions that the files had at the last reload */
    json_t *dismissed;              /* owned; {token of a dismissed wrapper: ID of its service}, oldest first */
    struct br_runners *runners;     /* NULL until a check needs them */
    struct br_local_store *store;   /* NULL without -data-dir */
    struct br_local_states *states; /* likewise */
    bruit_time hold_until;          /* when pending checks count as critical, or BRUIT_NEVER */
    struct br_local_predecessor *predecessors; /* owned; the newest first */
    uv_timer_t timer;
    bruit_time timer_at, aliases_at;
    bruit_time awake_by; /* if the timer has not fired by then, the agent was paused; or BRUIT_NEVER */
    bool is_refused;     /* the last attempt to publish failed, and that is logged */
};

/* ------------------------------------------------------------------ local.c */

/* Checks the definitions of the configuration files as a whole, as a change of `local`, which may be all zero. */
int br_local_validate_options(const struct br_local *local, const struct br_options *options, char why[BR_WHY_MAX]);

/* Starts with the definitions of the files and of -data-dir. `agent` and `catalog` are set, and the rest is zero. */
int br_local_open(struct br_local *local, char why[BR_WHY_MAX]);

/* `fresh` must have passed br_local_validate_options() in this turn of the loop. */
int br_local_reload(struct br_local *local, const struct br_options *fresh, char why[BR_WHY_MAX]);

/*
 * Makes the set `fresh` share each definition that the set `filed` has too, so that a reload knows it by its pointer.
 * Any thread may call it, because nobody changes a definition from a file. Both may be NULL.
 */
void br_local_share_unchanged(json_t *fresh, const json_t *filed);

/* Registers `body`: the value of the key "service" or "check", or with `key` NULL a whole definition file. */
int br_local_register(struct br_local *local, const char *key, struct bruit_bytes body, bool replaces_checks,
                      char why[BR_WHY_MAX]);

/* The same in steps: reads `body` into a new set, validates a client's set, and applies it without publishing. */
int br_local_read(json_t **set, const char *key, struct bruit_bytes body, char why[BR_WHY_MAX]);
int br_local_validate(struct br_local *local, json_t *set, bool replaces_checks, char why[BR_WHY_MAX]);
int br_local_apply(struct br_local *local, json_t *set, bool replaces_checks, char why[BR_WHY_MAX]);

/*
 * Judges a definition file as br_local_register() would in an agent with `options` and the definitions of the set
 * `known`, and adds it to that set. It starts nothing. The limits of all together are left to the second function.
 */
int br_local_rehearse(json_t *known, struct bruit_bytes body, const struct br_options *options, char why[BR_WHY_MAX]);
int br_local_rehearse_limits(const json_t *known, char why[BR_WHY_MAX]);

/* Stops the checks while the loop still runs; and frees all after it has ended. */
void br_local_stop(struct br_local *local);
void br_local_fini(struct br_local *local);

/* ------------------------------------------------------------------ update.c */

/* Begins the maintenance of an existing service, without publishing it. Returns false without memory. */
bool br_local_put_maintenance(struct br_local *local, const char *id, const char *reason);

/* ------------------------------------------------------------------ entry.c */

struct br_local_service *br_local_service(const struct br_local *local, const char *id);
struct br_local_check *br_local_check(const struct br_local *local, const char *id);
struct bruit_check *br_local_check_view(const struct br_local_check *check);

/* These add or replace an entry, and return false without memory. A check keeps its state; its service must exist. */
bool br_local_put_service(struct br_local *local, json_t *definition, enum br_origin origin);
bool br_local_put_check(struct br_local *local, json_t *definition, enum br_origin origin);

void br_local_drop_service(struct br_local *local, struct br_local_service *service);
void br_local_drop_check(struct br_local_check *check);

/* Passes the services that are due to the engine, and saves the changes of clients. */
void br_local_publish(struct br_local *local);

/* ------------------------------------------------------------------ health.c */

/* Whether the check can run on this machine and with these options. */
int br_local_validate_check(json_t *definition, enum br_origin origin, const struct br_options *options,
                            char why[BR_WHY_MAX]);

/* Starts a check by its new definition. One that cannot run is critical, and its output says why. */
void br_local_start_check(struct br_local_check *check);

/* Sets the state and the output of a check, and plans their publication. */
void br_local_set_health(struct br_local_check *check, enum bruit_health health, struct bruit_bytes output);

/* Applies a reloaded discard_check_output. A discarded output returns with the check's next result. */
void br_local_set_discarding(struct br_local *local, bool discards);

/* Takes the report of a TTL check. */
void br_local_renew_check(struct br_local_check *check, enum bruit_health health, struct bruit_bytes output);

/* The output of a TTL check that has expired after the output `last`. The caller releases it. */
struct br_blob br_local_expired_output(const char *last);

/* Lets the check's deregister_critical_service_after count from now if `health` is critical, and else stops it. */
void br_local_schedule_deregistration(struct br_local_check *check, enum bruit_health health);

/* Lets deregister_critical_service_after count from now, for each critical check of the service. */
void br_local_delay_deregistration(struct br_local *local, const struct br_local_service *service);

/* Gives a check the state that it had before a restart. */
void br_local_resume_check(struct br_local_check *check, enum bruit_health health, const char *output);

/* If the agent was paused, moves the deadlines of all checks. Call it before setting one, which must not move too. */
void br_local_forgive_pause(struct br_local *local);

/* Makes the timer fire at `time` at the latest. */
void br_local_wake(struct br_local *local, bruit_time time);

/* ------------------------------------------------------------------ alias.c */

/* Has the aliases look at the catalogue again. */
void br_local_review_aliases(struct br_local *local);

/* Gives an alias the state of its target, and puts off its deregistration while that is in doubt. */
void br_local_review_alias(struct br_local_check *check, const struct br_catalog *catalog);

/* ------------------------------------------------------------------ process.c */

bool br_local_is_process(const struct br_local_check *check);

/* Notes in each check with "pid" which process has that number now. Refuses a number that the agent cannot follow. */
int br_local_identify_processes(json_t *set, char why[BR_WHY_MAX]);

/* Begins and ends the watch of a process check. The second also releases a wrapper, and accepts any check. */
void br_local_start_process(struct br_local_check *check);
void br_local_end_process(struct br_local_check *check);

/* Notes the check's process, or 0 and "". The one before may still answer checks, so its end voids their results. */
void br_local_succeed_process(struct br_local_check *check, int number, const char *identity);

/* The same for the command of a wrapper, if the agent sees the process that the wrapper has seen. */
void br_local_meet_command(struct br_local_check *check, int number, const char *claimed);

/* The replaced processes that still run, as the items of an array. An end while the agent was down counts now. */
struct br_json;
void br_local_print_predecessors(const struct br_local *local, struct br_json *json);
void br_local_recall_predecessors(struct br_local *local, const json_t *saved);
void br_local_recall_predecessor(struct br_local *local, const char *service_id, const char *identity);

/* At the stop: ends the watch of replaced processes, and begins no other. */
void br_local_forget_predecessors(struct br_local *local);

/* After a restart: voids the restored results of the service unless `identity` is still the process of this check. */
void br_local_compare_process(struct br_local_check *check, const char *identity);

/* After a restart: the check's process from before still runs, so its end will matter if it is replaced. */
void br_local_recall_process(struct br_local_check *check, const char *identity);

/* The check has got a process, and had none. Voids the results of the service that do not count for it. */
void br_local_meet_process(struct br_local_check *check);

/* Voids the results of the service's checks, because it has another process now. Reports since its start stay. */
void br_local_void_results(struct br_local *local, const struct br_local_service *service, bruit_time started_at);

/* The check goes, and its process may serve on. The results stay until another process comes. Accepts any check. */
void br_local_untie(struct br_local_check *check);

/* Takes the report of a wrapper. */
void br_local_report_process(struct br_local_check *check, bool runs, const char *output);

/* If the service is tied to a process that runs, its checks that do not pass run in a hurry. */
void br_local_hurry_checks(struct br_local *local, const struct br_local_service *service);

/* ------------------------------------------------------------------ wrapper.c */

/* Whether this is the process check of a wrapper, which may be away. */
bool br_local_is_wrapped(const struct br_local_check *check);

/* The connected wrapper of a service, or NULL. */
const struct br_caller *br_local_wrapper_of(struct br_local *local, const char *service_id);

struct br_local_claim {
    const char *token;
    bool returns;          /* an agent has accepted this token before, so the wrapper displaces nobody */
    bool resumes;          /* its process has been reported to run, so the results of its checks still hold */
    bruit_time started_at; /* of its command, by uv_hrtime(); BRUIT_NEVER before that */
    const char *command;   /* its identity, or "" */
};

/*
 * Finds the wrapper's check `out`, or applies a set with one service and adds that check. The caller sets `wrapper`,
 * and publishes.
 */
int br_local_wrap(struct br_local *local, json_t *set, const struct br_local_claim *claim, struct br_local_check **out,
                  char why[BR_WHY_MAX]);

/* Deregisters the service if it carries `token`. It is no error if nothing has the ID. */
int br_local_unwrap(struct br_local *local, const char *id, const char *token, char why[BR_WHY_MAX]);

/* Call it for each check of a service that somebody registers or deregisters. Its wrapper's return will be refused. */
void br_local_dismiss_wrapper(struct br_local_check *check);
void br_local_dismiss_token(struct br_local *local, const char *token, const char *service_id);

/* Tells a connected wrapper that its service is removed. It accepts any check. */
void br_local_release_wrapper(struct br_local_check *check);

/* The error for a request that would remove or replace only the check of a wrapper. */
int br_local_refuse_untying(const struct br_local_check *check, char why[BR_WHY_MAX]);

/* Would the check's wrapper dial our successor, if we stopped now? Not once it has reported its command's end. */
bool br_local_wrapper_would_return(const struct br_local_check *check);

/* The connection of the check's wrapper has ended. The service stays, and is critical: soon if `is_expelled`. */
void br_local_lose_wrapper(struct br_local_check *check, bool is_expelled);

/* Makes such a check critical, without publishing it. */
void br_local_give_up_wrapper(struct br_local_check *check);

/* Does this result of a wrapper's check say how the command or the wrapper has ended? Then it outlasts the wrapper. */
bool br_local_tells_end(enum bruit_health health, const char *output);

/* Before a publication: whether it must wait, which ends for good when the service is healthy. And after it. */
bool br_local_is_starting(struct br_local *local, struct br_local_service *service);
void br_local_confirm_to_wrapper(struct br_local *local, const struct br_local_service *service, bool is_missing);

/* Tells each wrapper once that no restart can bring back what had its ID before. */
void br_local_settle_wrappers(struct br_local *local);

/*
 * Whether the service of a wrapper stays however long it is critical: it has not been healthy since the wrapper
 * connected, or it is in a maintenance, which the next command must inherit.
 */
bool br_local_wrapper_keeps(struct br_local *local, const struct br_local_service *service);

/* ------------------------------------------------------------------ saved.c */

/* Adds the saved definitions that no file overrides. Blocks. */
int br_local_restore(struct br_local *local, char why[BR_WHY_MAX]);

/* Starts a save if one is needed and none is running. */
void br_local_save(struct br_local *local);
void br_local_on_store_due(struct br_local *local);

/* At the stop, when the clients are gone. If this save fails too, the log says so. */
void br_local_save_last_changes(struct br_local *local);

/* ------------------------------------------------------------------ resume.c */

/* Restores the states of all checks, before the first is published. Blocks. */
int br_local_resume(struct br_local *local, char why[BR_WHY_MAX]);

/* Plans a save of the states. Without `is_urgent`, only a deadline has moved. */
void br_local_note_state(struct br_local *local, bool is_urgent);
void br_local_save_last_states(struct br_local *local);
void br_local_free_states(struct br_local_states *states);

/* Whether a pending check keeps the service from being published. */
bool br_local_is_held(const struct br_local *local, const struct br_local_service *service);

/* Ends the hold if its time is over, or no check is pending. A publication must follow. */
void br_local_review_hold(struct br_local *local);

#endif
