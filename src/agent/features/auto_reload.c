/* Consul's auto_reload_config: reloads when a file or directory of the configuration, or a certificate, changes. */
#include "agent/features/list.h"

#include "agent/dropin/settings.h"
#include "agent/features/reload.h"

#include <stdlib.h>

/* Polling also sees a link that now leads elsewhere, which is how Kubernetes replaces files. */
#define POLL_INTERVAL_MS 1000

/* A certificate and its key change one after the other. */
#define AUTO_RELOAD_DELAY BRUIT_SECOND

struct polled_path {
    uv_fs_poll_t poll; /* first, so that its callbacks find the struct */
    struct br_agent *agent;
    struct polled_path *next;
    char path[];
};

struct auto_reload {
    struct polled_path *paths;
    uv_timer_t *timer; /* NULL until a path is polled */
};

static void on_auto_reload_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    if (agent->state < BR_AGENT_LEAVING)
        br_reload_start(agent);
}

/* A missing file is no reason: its directory reports a removal. */
static void on_path_changed(uv_fs_poll_t *poll, int status, const uv_stat_t *before, const uv_stat_t *after)
{
    struct br_agent *agent = ((struct polled_path *)poll)->agent;
    const struct auto_reload *state = br_feature_state(agent, &br_feature_auto_reload);
    (void)before;
    (void)after;
    if (status == 0)
        br_agent_start_timer(agent, state->timer, on_auto_reload_timer, AUTO_RELOAD_DELAY);
}

static void free_polled_path(uv_handle_t *handle)
{
    free(handle);
}

static void stop_polling(struct br_agent *agent)
{
    struct auto_reload *state = br_feature_state(agent, &br_feature_auto_reload);
    for (; state->paths != NULL; state->paths = state->paths->next)
        uv_close((uv_handle_t *)&state->paths->poll, free_polled_path);
}

static bool poll_path(struct br_agent *agent, struct auto_reload *state, const char *path)
{
    for (const struct polled_path *known = state->paths; known != NULL; known = known->next)
        if (strcmp(known->path, path) == 0)
            return true;
    if (state->timer == NULL)
        state->timer = calloc(1, sizeof *state->timer);
    struct polled_path *polled = state->timer == NULL ? NULL : calloc(1, sizeof *polled + strlen(path) + 1);
    if (polled == NULL)
        return false;
    (void)uv_fs_poll_init(&agent->loop, &polled->poll);
    memcpy(polled->path, path, strlen(path));
    polled->agent = agent;
    polled->next = state->paths;
    state->paths = polled;
    return uv_fs_poll_start(&polled->poll, on_path_changed, path, POLL_INTERVAL_MS) == 0;
}

static void poll_files_of(struct br_agent *agent, const struct br_options *options)
{
    struct auto_reload *state = br_feature_state(agent, &br_feature_auto_reload);
    const json_t *paths = br_dropin_paths(options->consul);
    const char *certificates[] = {options->https_cert_file, options->https_key_file,
                                  options->https_client_ca_file};
    size_t count = json_array_size(paths);
    for (size_t i = 0; i < count + 3; i++) {
        const char *path = i < count ? json_string_value(json_array_get(paths, i)) : certificates[i - count];
        if (path != NULL && !poll_path(agent, state, path))
            BR_LOG(agent, WARN, "Cannot watch %s for changes: out of memory", path);
    }
}

static void restart_polling(struct br_agent *agent, struct br_options *options)
{
    stop_polling(agent);
    if (options->consul != NULL && br_setting_is_on(options->consul, "auto_reload_config"))
        poll_files_of(agent, options);
}

void br_auto_reload_await_repair(struct br_agent *agent, const struct br_options *faulty)
{
    const struct auto_reload *state = br_feature_state(agent, &br_feature_auto_reload);
    if (state->paths != NULL && faulty->consul != NULL)
        poll_files_of(agent, faulty);
}

static void start_polling(struct br_agent *agent)
{
    restart_polling(agent, &agent->options);
}

static void free_auto_reload(struct br_agent *agent)
{
    free(((struct auto_reload *)br_feature_state(agent, &br_feature_auto_reload))->timer);
}

const struct br_feature br_feature_auto_reload = {
    .state_size = sizeof(struct auto_reload),
    .start = start_polling,
    .reload = restart_polling,
    .stop = stop_polling,
    .fini = free_auto_reload,
};
