/* Reloading the configuration: what the features that ask for it need. */
#ifndef BR_AGENT_FEATURES_RELOAD_H
#define BR_AGENT_FEATURES_RELOAD_H

#include "agent/core/agent.h"
#include "agent/http/request.h"

#include <time.h>

/* The first member of the state of br_feature_signals, which also brings these commands and routes. */
struct br_reload {
    struct br_reload_attempt *attempt; /* or NULL */
    uint64_t started_count;            /* the `id` of a call is the attempt that it waits for */
    bool must_repeat;                  /* another reload was requested during the attempt */
    bool is_asked_for;                 /* a signal or a client waits for the next attempt */
    char failure[320];                 /* what the last reload has not applied, or empty */
    struct br_https_paths *https;      /* as the last readable configuration had them; NULL before a reload */
    struct br_calls calls;
};

extern const struct br_rpc_command br_reload_commands[];
extern const struct br_http_route br_reload_routes[];

/* A reload is automatic for a changed file, or to repeat one. It counts as asked for if any of its causes was. */
enum br_reload_cause { BR_RELOAD_ASKED, BR_RELOAD_AUTOMATIC };

/* Starts a reload, or has the running one repeated. The log gets the result. */
void br_reload_start(struct br_agent *agent, enum br_reload_cause cause);

/* For the hook `reload`: whether nobody has asked for this one. */
bool br_reload_is_automatic(const struct br_agent *agent);

void br_reload_fini(struct br_agent *agent);

/* How many reloads have begun. Only the latest can be under way. */
uint64_t br_reload_count(const struct br_agent *agent);

/* Writes the map "reload" of `stats`, while the last reload has failed in whole or in part. */
void br_reload_write_stats(const struct br_agent *agent, struct br_blob *out);

/* unapplied.c: writes the map "unapplied" of `stats`, while a file has changed since the agent read it. */
void br_unapplied_write_stats(const struct br_agent *agent, struct br_blob *out);

/*
 * keyring.c: makes the keys of the files this agent's keys, if the files have changed. `file` is NULL if they could not
 * be read, for the reason in `why`. Returns 0, or an error with a sentence in `why`.
 */
int br_keyring_reload(struct br_agent *agent, const struct br_keyring_file *file, char why[BR_WHY_MAX]);

/* After a failed reload, auto_reload_config also polls the new files: an edit in place leaves their folder as it is. */
void br_auto_reload_await_repair(struct br_agent *agent, const struct br_options *faulty);

/* Has auto_reload_config reload at this time of the wall clock, although no file changes. 0 withdraws that. */
void br_auto_reload_at(struct br_agent *agent, time_t due_at);

#endif
