/*
 * Event handlers: scripts that the agent runs for events (docs/spec/wire/serf-agent.md section 5).
 *
 * In Serf, one script that hangs blocks all handlers, all RPC streams and the responses to queries. Here each handler
 * has a bounded queue of its own, and a limited number of handlers run in parallel. Only member events take turns
 * across all handlers, as in Serf. When idle, there is no process, timer or thread.
 */
#ifndef BR_AGENT_EVENTS_HANDLER_H
#define BR_AGENT_EVENTS_HANDLER_H

#include "agent/config/script.h"
#include "agent/events/process.h"

/* Maximum number of scripts that run at once. */
#define BR_HANDLERS_RUNNING_MAX 32

/* Limits of the queues: events of one handler, and bytes of all events. Member events may use twice as much. */
#define BR_HANDLER_WAITING_MAX 1024
#define BR_HANDLERS_BYTES_MAX ((size_t)16 << 20)

struct br_handlers_stats {
    uint32_t running; /* scripts, now */
    uint64_t waiting; /* queued events, now */
    uint64_t started;
    uint64_t failed;  /* did not start, or did not exit with 0 */
    uint64_t killed;  /* exceeded the timeout */
    uint64_t dropped; /* events, because a queue was full */
};

struct br_handlers {
    /* The caller sets these, and zeroes the rest. */
    uv_loop_t *loop;
    struct br_log *log;
    const char *prelude; /* shell commands that precede each script, or NULL */
    bruit_time timeout;  /* of one run; 0: none */
    /* Receives the output of a script that ran for a query, succeeded and printed something. */
    void (*respond)(void *context, uint64_t query, struct bruit_bytes name, struct bruit_bytes output);
    /* Receives the duration of each run, with br_script_name(); may be NULL. */
    void (*measure)(void *context, struct bruit_bytes name, uint64_t ns);
    void *context;

    struct br_handlers_stats stats;
    struct br_handler_queue *queues;
    uint64_t turns_given;        /* jobs for member events, since the start */
    uint64_t turns_ended;        /* those of them whose script has ended */
    size_t bytes;                /* of the queued and running events */
    uint32_t queries;            /* among them, which a script may still answer */
    bruit_time queries_deadline; /* the latest of these */
};

/*
 * Replaces the handlers with copies of `scripts`. Old handlers finish their queued events. A handler that stays keeps
 * its queue, and so the order of its events. Returns 0, or BRUIT_ENOMEM with nothing changed.
 */
int br_handlers_set(struct br_handlers *handlers, const struct br_scripts *scripts);

/* The configured handler after `script`, or the first for NULL; NULL after the last. */
const struct br_script *br_handlers_next(const struct br_handlers *handlers, const struct br_script *script);

/* Queues a copy of `event` for the handlers whose filter matches. `self` is this member. */
void br_handlers_deliver(struct br_handlers *handlers, const struct bruit_member *self, const struct br_event *event);

/* Drops the queued events, and gives running scripts a second to end. `handlers` must last until the loop ends. */
void br_handlers_close(struct br_handlers *handlers);

#endif
