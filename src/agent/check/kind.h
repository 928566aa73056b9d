/* The interface between the schedule (runner.c) and the kinds of checks. */
#ifndef BR_AGENT_CHECK_KIND_H
#define BR_AGENT_CHECK_KIND_H

#include "agent/check/runner.h"
#include "base/check.h"
#include "base/list.h"
#include "base/rng.h"
#include "text/blob.h"

struct br_runners {
    uv_loop_t *loop;
    const char *shell_prelude;
    struct br_rng rng;
    struct br_list list;
    struct br_transfers *transfers; /* NULL until the first HTTP or gRPC run */
    struct br_list groups;          /* of slots.c */
    size_t slot_count;
};

/* runner.c has the table of transitions. */
enum br_runner_state {
    BR_RUNNER_WAITING,
    BR_RUNNER_QUEUED,
    BR_RUNNER_RUNNING,
    BR_RUNNER_FINISHED,
    BR_RUNNER_ABANDONED
};

struct br_runner {
    struct br_list link;
    struct br_runners *runners;
    struct br_runner_config config; /* owns its texts and lists; none is NULL */
    br_runner_fn *on_result;
    void *context;

    enum br_runner_state state;
    uv_timer_t timer;
    uint64_t started_at_ms, slice_at_ms;
    bruit_time time_left;                 /* of the timeout, when that slice began */
    unsigned late_slices;                 /* of this run */
    bruit_time turn_at;                   /* of the next regular run, on the loop's clock; 0 before the first result */
    uint64_t hurried_at_ms;               /* 0: no hurry */
    uint64_t successes, successes_wanted; /* in a row; so many end the hurry */
    enum br_runner_status status;
    bool is_answered; /* see br_runner_was_answered() */
    struct br_blob output;

    struct br_slot_group *group; /* NULL unless it has a slot or is queued */
    struct br_list queue_link;
    bool has_slot;
    bool is_resolving; /* its dial waits for a lookup */

    /*
     * The kind's state, or NULL. A name lookup cannot be cancelled, so an attempt that waits for one stays after the
     * timeout, and the next run continues it. Thus a dead name server costs each check one thread at most. A guarded
     * run lasts as long as its lookup, so that the thread counts against its slot.
     */
    void *attempt;
};

struct br_runner_methods {
    int (*validate)(const struct br_runner_config *config, char why[BR_WHY_MAX]);
    /* Sets `attempt`, or calls br_runner_finish. Returns false without memory. */
    bool (*begin)(struct br_runner *runner);
    /* Calls br_runner_finish with a sentence about the attempt. `timeout` is a text such as "10s". */
    void (*time_out)(struct br_runner *runner, const char *timeout);
    /* Gives up the attempt, which must not use the runner afterwards. */
    void (*cancel)(struct br_runner *runner);
};

#define BR_RUNNER_DECLARATION(id, type, ...) extern const struct br_runner_methods br_runner_##type;
BR_CHECK_RUNNERS(BR_RUNNER_DECLARATION)

/* For a TCP check with `use_tls`. */
extern const struct br_runner_methods br_runner_tls;

/* Ends the run. The result is reported on a later turn of the loop; until then the caller may append to `output`. */
void br_runner_finish(struct br_runner *runner, enum br_runner_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Parses "host:port"; an empty host is localhost. Returns 0, or BRUIT_EINVAL with a sentence in `why`. */
int br_runner_parse_endpoint(struct bruit_bytes text, char host[256], uint16_t *port, char why[BR_WHY_MAX]);

/* Returns a handle for `fd` on the heap, or NULL. The caller closes `fd` after it has freed the handle. */
uv_poll_t *br_runner_poll_new(uv_loop_t *loop, int fd, void *data);
void br_runner_poll_free(uv_poll_t *poll);

/* A uv_close_cb that frees the handle's `data`. */
void br_runner_free_handle_data(uv_handle_t *handle);

/* Has the next transfer read the certificate authorities again. NULL is allowed. */
void br_transfers_reload(struct br_transfers *transfers);

/* Closes what HTTP and gRPC checks share, after all runners have stopped. NULL is allowed. */
void br_transfers_close(struct br_transfers *transfers);

#endif
