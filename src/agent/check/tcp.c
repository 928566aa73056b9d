/* TCP checks: passing if any address of the host accepts a connection. The attempt is a dial. */
#include "agent/check/dial.h"

#include <unistd.h>

static int validate_tcp(const struct br_runner_config *config, char why[BR_WHY_MAX])
{
    char host[256];
    uint16_t port;
    return br_runner_parse_endpoint(br_bytes_string(config->target), host, &port, why);
}

static void fail_tcp(struct br_runner *runner, const char *step, const char *reason)
{
    br_runner_finish(runner, BR_RUNNER_CRITICAL, "dial tcp %s: %s: %s", runner->config.target, step, reason);
}

static void on_tcp_dialed(void *context, const struct br_dial_result *result)
{
    struct br_runner *runner = context;
    runner->attempt = NULL;
    if (result->fd >= 0) {
        (void)close(result->fd);
        br_runner_finish(runner, BR_RUNNER_PASSING, "TCP connect %s: Success", runner->config.target);
    } else if (runner->state == BR_RUNNER_RUNNING) {
        runner->is_answered = result->is_refused;
        fail_tcp(runner, result->is_lookup_failure ? "lookup" : "connect", result->reason);
    }
}

static bool begin_tcp(struct br_runner *runner)
{
    char host[256], why[BR_WHY_MAX];
    uint16_t port;
    if (br_runner_parse_endpoint(br_bytes_string(runner->config.target), host, &port, why) != 0) {
        fail_tcp(runner, "lookup", why); /* a port with a name has left /etc/services */
        return true;
    }
    runner->attempt = br_dial_start(runner, host, port, on_tcp_dialed, runner);
    return runner->attempt != NULL;
}

static void cancel_tcp(struct br_runner *runner)
{
    br_dial_cancel(runner->attempt);
    runner->attempt = NULL;
}

static void time_out_tcp(struct br_runner *runner, const char *timeout)
{
    bool is_resolving = br_dial_is_resolving(runner->attempt);
    br_runner_finish(runner, BR_RUNNER_CRITICAL, "dial tcp %s: %stimed out after %s", runner->config.target,
                     is_resolving ? "the name lookup " : "", timeout);
    if (!is_resolving)
        cancel_tcp(runner);
}

const struct br_runner_methods br_runner_tcp = {validate_tcp, begin_tcp, time_out_tcp, cancel_tcp};
