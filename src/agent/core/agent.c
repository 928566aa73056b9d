/*
 * The state of the agent, its shutdown, and its services for features; see agent.h.
 *
 *     from                 to        when
 *     STARTING             RUNNING   -join has finished
 *     STARTING, RUNNING    LEAVING   a client or a signal asks for an orderly stop, or the agent cannot go on
 *     LEAVING              LEFT      the leave has had its time to spread
 *     any                  STOPPED   after the orderly stop, or at once after a second signal or a failed start
 */
#include "agent/core/agent.h"

#include "text/why.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* How long a stopped agent waits for -data-dir. A slow disk needs seconds for BRUIT_STORE_QUEUE_MAX. */
#define STORE_PATIENCE_MS 30000

#define TO(state) (1u << BR_AGENT_##state)

static const unsigned transitions[BR_AGENT_STOPPED + 1] = {
    [BR_AGENT_STARTING] = TO(RUNNING) | TO(LEAVING) | TO(STOPPED),
    [BR_AGENT_RUNNING] = TO(LEAVING) | TO(STOPPED),
    [BR_AGENT_LEAVING] = TO(LEFT) | TO(STOPPED),
    [BR_AGENT_LEFT] = TO(STOPPED),
};

void br_agent_set_state(struct br_agent *agent, enum br_agent_state state)
{
    BR_ASSERT((transitions[agent->state] & 1u << state) != 0);
    agent->state = state;
}

/* Closes a handle if it is a feature's. Signals stay caught until the driver has written its last data to the disk. */
static void close_feature_handle(uv_handle_t *handle, void *context)
{
    const struct br_agent *agent = context;
    if (handle->data != agent || uv_is_closing(handle) || (handle->type == UV_SIGNAL && agent->uv != NULL))
        return;
    int number = handle->type == UV_SIGNAL ? ((uv_signal_t *)handle)->signum : 0;
    uv_close(handle, NULL);
    /* Jobs and the log may still be writing. But libuv needs SIGCHLD for the handlers that still run. */
    if (number != 0 && number != SIGCHLD)
        (void)signal(number, SIG_IGN);
}

/* The driver has freed the engine: closes the last handles, so that the loop can end. */
static void on_driver_closed(void *context)
{
    struct br_agent *agent = context;
    BR_ASSERT(agent->state == BR_AGENT_STOPPED);
    agent->uv = NULL;
    agent->engine = NULL;
    BR_CALL_FEATURES(agent, driver_closed, agent);
    uv_walk(&agent->loop, close_feature_handle, agent);
}

_Noreturn void br_agent_abandon_disk(struct br_agent *agent)
{
    BR_ASSERT(agent->state == BR_AGENT_STOPPED);
    bool is_saved = agent->uv == NULL && agent->disk.vital_count == 0;
    br_log_note(&agent->log, "Exiting although a disk hangs: the latest %s may not be saved",
                is_saved ? "entries of the history" : "changes");
    br_log_fini(&agent->log);
    _exit(is_saved || agent->exit_code == BR_EXIT_UNSENT ? agent->exit_code : 1);
}

static void on_store_timeout(uv_timer_t *timer)
{
    br_agent_abandon_disk(timer->data);
}

void br_agent_give_up(struct br_agent *agent)
{
    if (agent->state >= BR_AGENT_LEAVING)
        return;
    BR_CALL_FEATURES(agent, give_up, agent);
    if (agent->state < BR_AGENT_LEAVING) /* no feature has begun an orderly stop */
        br_agent_stop(agent, 1);
}

void br_agent_stop(struct br_agent *agent, int exit_code)
{
    if (agent->state == BR_AGENT_STOPPED)
        return;
    if (agent->uv != NULL)
        BR_LOG(agent, INFO, "requesting serf shutdown");
    if (agent->uv != NULL && agent->state != BR_AGENT_LEFT)
        br_log(&agent->log, BRUIT_TRACE_WARN, "serf", "Shutdown without a Leave");
    br_agent_set_state(agent, BR_AGENT_STOPPED);
    agent->exit_code = exit_code;
    agent->stopped_at_ms = uv_now(&agent->loop);
    uv_stop(&agent->loop);
    BR_CALL_FEATURES(agent, stop, agent);
    if (agent->rpc != NULL)
        br_rpc_close(agent->rpc);
    agent->rpc = NULL;
    uv_walk(&agent->loop, close_feature_handle, agent);
    if (agent->uv != NULL) {
        uv_update_time(&agent->loop); /* a failed start may have taken long */
        (void)uv_timer_init(&agent->loop, &agent->store_timer);
        agent->store_timer.data = agent; /* so on_driver_closed closes it */
        (void)uv_timer_start(&agent->store_timer, on_store_timeout, STORE_PATIENCE_MS, 0);
        bruit_uv_close(agent->uv, on_driver_closed, agent);
        BR_LOG(agent, INFO, "shutdown complete");
    }
}

void br_agent_fini(struct br_agent *agent)
{
    BR_ASSERT(agent->rpc == NULL);
    BR_CALL_FEATURES(agent, fini, agent);
    for (size_t i = 0; i < agent->feature_count; i++)
        free(agent->feature_states[i]);
    br_writer_names_release(&agent->writer_names);
    br_tokens_release(&agent->access.tokens);
    br_client_sources_fini(&agent->access.sources);
    br_options_release(&agent->options);
    br_syslog_close(&agent->syslog);
    br_log_fini(&agent->log);
}

void *br_feature_state(const struct br_agent *agent, const struct br_feature *feature)
{
    size_t i = 0;
    while (i < agent->feature_count && agent->features[i] != feature)
        i++;
    BR_ASSERT(i < agent->feature_count);
    return agent->feature_states[i];
}

bruit_time br_agent_now(const struct br_agent *agent)
{
    BR_ASSERT(agent->uv != NULL);
    return bruit_uv_now(agent->uv);
}

void br_agent_set_wall_time(struct br_agent *agent, bruit_time now)
{
    bruit_time wall = br_wall_time();
    if (wall != 0)
        bruit_kv_wall_time(agent->engine, wall, now);
}

void br_agent_kick(struct br_agent *agent)
{
    if (agent->state != BR_AGENT_STOPPED)
        bruit_uv_kick(agent->uv);
}

struct bruit_member br_agent_self(const struct br_agent *agent)
{
    struct bruit_member self = {.node = 0};
    BR_ASSERT(agent->engine != NULL);
    (void)bruit_member_get(agent->engine, bruit_member_self(agent->engine), &self); /* always a member */
    return self;
}

void br_agent_start_timer(struct br_agent *agent, uv_timer_t *timer, uv_timer_cb callback, bruit_time delay)
{
    if (agent->state == BR_AGENT_STOPPED)
        return;
    if (timer->data == NULL)
        (void)uv_timer_init(&agent->loop, timer);
    timer->data = agent;
    /* libuv timers have millisecond resolution: round up. */
    (void)uv_timer_start(timer, callback, delay / BRUIT_MILLISECOND + (delay % BRUIT_MILLISECOND != 0), 0);
}

void br_agent_ensure_timer(struct br_agent *agent, uv_timer_t *timer, uv_timer_cb callback, bruit_time delay)
{
    if (timer->data == NULL || !uv_is_active((uv_handle_t *)timer))
        br_agent_start_timer(agent, timer, callback, delay);
}

int br_agent_watch_signal(struct br_agent *agent, uv_signal_t *handle, uv_signal_cb callback, int number)
{
    BR_ASSERT(handle->data == NULL);
    if (uv_signal_init(&agent->loop, handle) != 0)
        return BRUIT_EIO;
    handle->data = agent;
    return uv_signal_start(handle, callback, number) == 0 ? 0 : BRUIT_EIO;
}

void br_reload_fail(struct br_agent *agent, const char *format, ...)
{
    struct br_blob text = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&text, format);
    br_log_note(&agent->log, "%s", br_blob_string(&text));
    if (agent->why[0] == 0)
        (void)br_why(agent->why, BRUIT_EINVAL, "%s (the other settings were reloaded)", br_blob_string(&text));
    br_blob_release(&text);
}

const char *br_agent_strerror(int error)
{
    if (error == BRUIT_ECLOSED)
        return "this agent is stopping and takes nothing new: ask another agent, or wait for its restart";
    return error == BRUIT_ENOMEM ? "this agent is out of memory: allow it more (ulimit -v, its container)"
                                 : bruit_strerror(error);
}

int br_agent_check_write(const struct br_agent *agent, struct bruit_bytes key, struct bruit_bytes value,
                         char why[BR_WHY_MAX])
{
    static const char field_end[] = "_max is ";
    int error = bruit_kv_check(agent->engine, key, value, why, BR_WHY_MAX);
    const char *limit = error == BRUIT_EFULL ? strstr(why, field_end) : NULL;
    return limit == NULL ? error
                         : br_why(why, error, "the store is full at its limit of %s, or raise -kv-memory on all agents",
                                  limit + strlen(field_end));
}

void br_agent_print_note(void *agent, const char *note)
{
    br_log_note(&((struct br_agent *)agent)->log, "%s", note);
}
