/*
 * Runs health checks: HTTP(S), TCP, script and gRPC. A runner repeats one check and reports each result.
 *
 * Nothing here blocks the loop or uses libuv's thread pool, so a check that hangs, also in name resolution, delays
 * no other check, no disk write and no exit. Thresholds, TTL and alias checks are left to the caller.
 */
#ifndef BR_AGENT_CHECK_RUNNER_H
#define BR_AGENT_CHECK_RUNNER_H

#include "agent/definition/check_kinds.h"
#include "text/value.h"

#include <uv.h>

/* The default of `output_max`, as in Consul. */
#define BR_RUNNER_OUTPUT_MAX 4096

enum br_runner_status { BR_RUNNER_PASSING, BR_RUNNER_WARNING, BR_RUNNER_CRITICAL };

/* An optional text may be NULL or empty. A list is NULL, or ends with NULL. */
struct br_runner_config {
    enum br_runner_kind kind;
    bruit_time interval; /* above 0; from the start of one run to the next, but runs never overlap */
    bruit_time timeout;  /* 0: 10 s, or 30 s for a script. A pause of this process does not count */
    size_t output_max;   /* bytes of a result's output; 0: BR_RUNNER_OUTPUT_MAX */

    const char *target;      /* HTTP: a URL; TCP: "host:port"; gRPC: "host:port[/service]" */
    const char *const *args; /* script: the program, which is searched in PATH, and its arguments */

    const char *method;         /* HTTP, optional: GET by default */
    const char *const *headers; /* HTTP: lines such as "Name: value" */
    const char *body;           /* HTTP, optional */
    bool borrows_body;          /* the caller keeps `body` until br_runner_stop(), so a large one needs no copy */
    bool must_deliver_body;     /* a redirect that would lose `body`, by leaving its origin, is a failure */
    bool disable_redirects;     /* HTTP */

    bool use_tls;                /* gRPC, TCP */
    bool tls_skip_verify;        /* with TLS */
    const char *tls_server_name; /* with TLS, optional: the name for SNI and in the certificate */

    bool starts_late; /* the first run starts anywhere in the interval, however long that is */
    /*
     * For a check that a client has registered for another host. It does nothing that guard.h bars, follows no
     * redirect, and quotes no text of the answer. Each run waits for a slot (slots.h), and its timeout is 30 s at most.
     */
    bool is_guarded;
    uint64_t group;               /* with `is_guarded`: checks with the same number share their part of the slots */
    struct bruit_addr advertised; /* with `is_guarded`: the agent's address, which NAT may give its host */
};

/* What the runners of one loop share. */
struct br_runners;

struct br_runner;

/* Takes a result. `output` is borrowed and may hold any bytes. The function may stop any runner, also this one. */
typedef void br_runner_fn(void *context, enum br_runner_status status, struct bruit_bytes output);

/*
 * Returns NULL without memory. `shell_prelude`, which is borrowed until the close, has the shell commands that precede
 * each script, or is "". `seed` decides the place of each check in its interval.
 */
struct br_runners *br_runners_new(uv_loop_t *loop, const char *shell_prelude, uint64_t seed);

/* Has the next runs read the certificate authorities again. NULL is allowed. */
void br_runners_reload(struct br_runners *runners);

/* Stops the remaining runners. The memory is freed on a later turn of the loop. NULL is allowed. */
void br_runners_close(struct br_runners *runners);

/*
 * Tells whether the check can run on this machine, without running it. HTTP and gRPC checks load libcurl here.
 * Returns 0, or an error with a sentence in `why`.
 */
int br_runner_validate(const struct br_runner_config *config, char why[BR_WHY_MAX]);

/*
 * Validates and copies `config`. The first run starts at a random time within the interval and about a second.
 * Returns 0, or an error with a sentence in `why`; after br_runner_validate that can only be BRUIT_ENOMEM.
 */
int br_runner_start(struct br_runner **out, struct br_runners *runners, const struct br_runner_config *config,
                    br_runner_fn *on_result, void *context, char why[BR_WHY_MAX]);

/* The longest time from one result to the next. */
bruit_time br_runner_period(const struct br_runner *runner);

/* The time since the latest run began. */
bruit_time br_runner_age(const struct br_runner *runner);

/* Did the failure that is being reported come from the target, as a refusal or an error? A firewall's does not. */
bool br_runner_was_answered(const struct br_runner *runner);

/* Moves the next run forward, so that its result comes within `time`, or as soon as possible. */
void br_runner_report_within(struct br_runner *runner, bruit_time time);

/*
 * For a service that has just started: runs now, and again after an eighth of the time since then, until so many
 * `successes` come in a row. So the check follows the start closely, and soon returns to its interval.
 */
void br_runner_hurry(struct br_runner *runner, uint32_t successes);

/* Cancels the current run, kills its script, and frees the runner. No result follows. NULL is allowed. */
void br_runner_stop(struct br_runner *runner);

#endif
