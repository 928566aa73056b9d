/*
 * The core of the agent: an engine, an RPC server and a log on one loop, and the features that use them.
 *
 * The core knows no feature by name. Each feature is a table of hooks and RPC commands with a state of its own
 * (docs/internals/decisions/0010-agent-features.md). An idle agent has one thread, and a feature sets a timer only
 * while it has work pending.
 */
#ifndef BR_AGENT_CORE_AGENT_H
#define BR_AGENT_CORE_AGENT_H

#include "agent/config/options.h"
#include "agent/core/event.h"
#include "agent/core/writers.h"
#include "agent/disk/saver.h"
#include "agent/log/syslog.h"
#include "agent/rpc/server.h"
#include "base/check.h"

#include <bruit/bruit.h>
#include <bruit/uv.h>

#define BR_FEATURES_MAX 64

/* The settings from which the engine and its driver will be created. */
struct br_engine_setup {
    struct bruit_config config;
    struct bruit_env env;
    struct bruit_uv_options uv;
};

/* Every field is optional. The core calls each hook for all features in the order of their list. */
struct br_feature {
    size_t state_size; /* the core allocates this state, zeroed, and frees it after the loop has ended */
    const struct bruit_module *module;
    const struct br_rpc_command *commands;
    const struct br_http_route *routes; /* agent/http/request.h */

    /* These two return 0, or an error that ends the start. They may explain it in agent->why. */
    int (*prepare)(struct br_agent *agent, struct br_engine_setup *setup); /* before the engine exists */
    int (*open)(struct br_agent *agent);                                   /* before the engine runs */
    const char *error_prefix;                                              /* printed before that explanation */

    void (*start)(struct br_agent *agent); /* all features are open, and the RPC server listens */
    void (*engine_event)(struct br_agent *agent, const struct bruit_event *event);
    /* In place of engine_event() for the end of a write, of which a client can cause 200,000 a second. */
    void (*write_done)(struct br_agent *agent, const struct bruit_kv_done *done);
    void (*deliver)(struct br_agent *agent, const struct br_event *event); /* a cluster event, after coalescing */
    void (*reload)(struct br_agent *agent, struct br_options *fresh);      /* SIGHUP */
    void (*leave)(struct br_agent *agent);                                 /* a graceful leave has begun */
    void (*give_up)(struct br_agent *agent);                               /* begins the stop for br_agent_give_up() */

    /*
     * Called repeatedly at the end of an orderly stop. Returns whether a client has yet to read what the agent holds
     * for it. With `is_late`, it ends the streams of such clients with a gap.
     */
    bool (*flush_readers)(struct br_agent *agent, bool is_late);

    void (*driver_closed)(struct br_agent *agent); /* the last batch is stored; a job may still start */

    /* These two are also called after a failed start, when the state may be all zero and agent->engine NULL. */
    void (*stop)(struct br_agent *agent); /* the engine and the clients still exist */
    void (*fini)(struct br_agent *agent); /* the loop has ended */
};

/* agent.c has the table of transitions. */
enum br_agent_state {
    BR_AGENT_STARTING, /* until -join has finished */
    BR_AGENT_RUNNING,
    BR_AGENT_LEAVING, /* an orderly stop is under way, for a leave or for a restart */
    BR_AGENT_LEFT,    /* the leave has had its time to spread */
    BR_AGENT_STOPPED, /* handles are closing */
};

struct br_agent {
    enum br_agent_state state;
    int exit_code;
    int argc; /* a reload parses the command line again */
    char **argv;
    br_options_parse_fn *parse_options;
    char shell_prelude[64]; /* shell commands that give a child the settings which the agent inherited */
    struct br_options options;
    struct br_log log;
    struct br_syslog syslog;
    struct br_access access;
    uv_loop_t loop;
    struct br_disk disk;
    uv_timer_t store_timer; /* limits the wait for the last batches */
    uint64_t stopped_at_ms; /* by the loop's clock */
    struct bruit_uv *uv;    /* these three are NULL before they are created and after they are closed */
    struct bruit_engine *engine;
    struct br_rpc *rpc;
    struct br_writer_names writer_names;
    uint32_t disk_member_hint; /* for br_status_lists_disk() */
    uint64_t consul_index;     /* the last one that was given: agent/consul/indexes.h */
    const struct br_feature *const *features;
    size_t feature_count;
    void *feature_states[BR_FEATURES_MAX];
    char why[BR_WHY_MAX]; /* why the start failed; during a reload, its first failure */
};

/* Calls a hook of every feature that has it. The remaining arguments are the hook's. */
#define BR_CALL_FEATURES(agent, hook, ...)                       \
    for (size_t each = 0; each < (agent)->feature_count; each++) \
        if ((agent)->features[each]->hook != NULL)               \
    (agent)->features[each]->hook(__VA_ARGS__)

/* Writes a log line of the component "agent". `level` is DEBUG, INFO, WARN or ERROR. */
#define BR_LOG(agent, level, ...) br_log(&(agent)->log, BRUIT_TRACE_##level, "agent", __VA_ARGS__)

/* Starts an agent whose options, log and loop are set up. `features` ends with NULL. A failure stops the agent. */
void br_agent_start(struct br_agent *agent, const struct br_feature *const *features);

/* The exit code if something stays behind: EX_UNAVAILABLE of <sysexits.h>. The systemd unit has it too. */
#define BR_EXIT_UNSENT 69

/* The agent cannot go on: it hands over, and exits with 1 if nothing stays behind. A stop under way just continues. */
void br_agent_give_up(struct br_agent *agent);

/* Closes everything and ends the loop. Only the first call counts. */
void br_agent_stop(struct br_agent *agent, int exit_code);

/* Ends the process of a stopped agent, because a thread that waits for a disk cannot be cancelled. */
_Noreturn void br_agent_abandon_disk(struct br_agent *agent);

/* Frees the features, the options and the log, after the loop has ended. */
void br_agent_fini(struct br_agent *agent);

/* Makes a transition of the table in agent.c. */
void br_agent_set_state(struct br_agent *agent, enum br_agent_state state);

/* The state of a feature, which must be in the agent's list. */
void *br_feature_state(const struct br_agent *agent, const struct br_feature *feature);

/* The member behind br_kv_writer_of() or a change's `writer`, until the next call. Empty if it is unknown. */
static inline struct bruit_bytes br_agent_writer_name(struct br_agent *agent, uint32_t writer)
{
    return br_writer_names_find(&agent->writer_names, agent->engine, writer);
}

/* The time for requests to the engine. */
bruit_time br_agent_now(const struct br_agent *agent);

/* Sends the engine's new output and dispatches its events. Call it after requests, except in RPC commands. */
void br_agent_kick(struct br_agent *agent);

/* This member as it is now. Name and metadata are valid until the engine's next input. */
struct bruit_member br_agent_self(const struct br_agent *agent);

/*
 * Starts or restarts a timer in a feature's state, which needs no other setup. Its `data` is the agent. The core
 * closes every handle with that `data`, so no timer fires after the stop.
 */
void br_agent_start_timer(struct br_agent *agent, uv_timer_t *timer, uv_timer_cb callback, bruit_time delay);

/* The same, but a timer that is already running keeps its deadline. */
void br_agent_ensure_timer(struct br_agent *agent, uv_timer_t *timer, uv_timer_cb callback, bruit_time delay);

/* Watches a signal with a handle that the core closes likewise. Returns 0 or BRUIT_EIO. */
int br_agent_watch_signal(struct br_agent *agent, uv_signal_t *handle, uv_signal_cb callback, int number);

/* Reads the token file of `options`, which must have one, on any thread. Returns 0, or an error with a sentence. */
int br_agent_read_tokens(struct br_tokens *tokens, const struct br_options *options, char why[BR_WHY_MAX]);

/* Warns if the agent's tokens have scopes that any RPC client can go around. */
void br_agent_warn_of_idle_scopes(struct br_agent *agent);

/* A `reload` hook reports that its feature keeps the old settings. The log and the clients get the sentence. */
void br_reload_fail(struct br_agent *agent, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Like bruit_strerror(), but with advice that an operator can follow: the agent has no memory_max. */
const char *br_agent_strerror(int error);

/* Like bruit_kv_check(), but a full store names the agent's flag instead of the library's fields. */
int br_agent_check_write(const struct br_agent *agent, struct bruit_bytes key, struct bruit_bytes value,
                         char why[BR_WHY_MAX]);

/* Prints a warning about the configuration; a br_options_note_fn. */
void br_agent_print_note(void *agent, const char *note);

/* Tells the store the time of day, by which it stamps writes and ends values that expire. */
void br_agent_set_wall_time(struct br_agent *agent, bruit_time now);

#endif
