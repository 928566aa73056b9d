/*
 * -auto-reload-config: reloads when a file or folder changes, appears or disappears that the last reload has read or
 * tried to read. Nobody sends a signal when Kubernetes or a tool for certificates replaces such a file.
 */
#include "agent/features/list.h"

#include "agent/dropin/settings.h"
#include "agent/features/reload.h"

#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

/* Polling also sees a link that now leads elsewhere, which is how Kubernetes replaces files. */
#define POLL_INTERVAL_MS 1000

/* A certificate and its key change one after the other. */
#define AUTO_RELOAD_DELAY BRUIT_SECOND

struct polled_path {
    uv_fs_poll_t poll; /* first, so that its callbacks find the struct */
    struct br_agent *agent;
    struct polled_path *next;
    bool is_needed;
    bool is_missing;
    bool reads_any_name; /* if it is a folder: not only *.json and *.hcl are read */
    bool is_new;         /* it may have changed between `read_at` and the first poll */
    struct timespec read_at;
    char path[];
};

struct auto_reload {
    struct polled_path *paths;
    uv_timer_t reload_timer, new_paths_timer, clock_timer;
    time_t due_at; /* of a reload, by the wall clock; or 0 */
};

static struct auto_reload *auto_reload_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_auto_reload);
}

static void on_auto_reload_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    if (agent->state < BR_AGENT_LEAVING)
        br_reload_start(agent, BR_RELOAD_AUTOMATIC);
}

/* Further changes do not put the reload off, or a file that keeps changing would keep a removed token working. */
static void reload_soon(struct br_agent *agent)
{
    br_agent_ensure_timer(agent, &auto_reload_of(agent)->reload_timer, on_auto_reload_timer, AUTO_RELOAD_DELAY);
}

static struct polled_path *find_polled_path(const struct br_agent *agent, const char *path)
{
    struct polled_path *polled = auto_reload_of(agent)->paths;
    while (polled != NULL && strcmp(polled->path, path) != 0)
        polled = polled->next;
    return polled;
}

static bool is_new_config_file(const struct polled_path *folder, const char *name)
{
    char path[PATH_MAX];
    if (!br_has_suffix(name, ".json") && !br_has_suffix(name, ".hcl"))
        return false;
    (void)snprintf(path, sizeof path, "%s%s%s", folder->path, folder->path[strlen(folder->path) - 1] == '/' ? "" : "/",
                   name);
    const struct polled_path *file = find_polled_path(folder->agent, path);
    return (file == NULL || file->is_missing) && !br_is_folder(path);
}

/*
 * Whether a write to this path matters. A folder of configuration files may also hold the agent's data or log. The
 * files that were read have their own polls, so only a new one counts.
 */
static bool has_news(const struct polled_path *polled)
{
    DIR *folder = polled->reads_any_name ? NULL : opendir(polled->path);
    if (folder == NULL)
        return true;
    const struct dirent *entry;
    while ((entry = readdir(folder)) != NULL && !is_new_config_file(polled, entry->d_name))
        continue;
    bool has_new_file = entry != NULL;
    (void)closedir(folder);
    return has_new_file;
}

static bool has_new_rights(const uv_stat_t *before, const uv_stat_t *after)
{
    return before->st_mode != after->st_mode || before->st_uid != after->st_uid || before->st_gid != after->st_gid;
}

/* The first poll also reports a file that was already missing when it was tried. */
static void on_path_changed(uv_fs_poll_t *poll, int status, const uv_stat_t *before, const uv_stat_t *after)
{
    struct polled_path *polled = (struct polled_path *)poll;
    if (status != 0 ? !polled->is_missing : polled->is_missing || has_new_rights(before, after) || has_news(polled))
        reload_soon(polled->agent);
    polled->is_missing = status != 0;
}

static bool has_changed_since_read(struct polled_path *polled)
{
    uv_fs_t request;
    bool exists = uv_fs_stat(&polled->agent->loop, &request, polled->path, NULL) == 0;
    uv_timespec_t changed_at = request.statbuf.st_ctim;
    uv_fs_req_cleanup(&request);
    if (exists && polled->is_missing) {
        polled->is_missing = false;
        return true;
    }
    bool is_newer = changed_at.tv_sec == polled->read_at.tv_sec ? changed_at.tv_nsec > polled->read_at.tv_nsec
                                                                : changed_at.tv_sec > polled->read_at.tv_sec;
    return exists && is_newer && has_news(polled);
}

/* A poll compares only with its own first look, and a start can take seconds between reading a file and polling it. */
static void on_new_paths_timer(uv_timer_t *timer)
{
    for (struct polled_path *polled = auto_reload_of(timer->data)->paths; polled != NULL; polled = polled->next) {
        if (polled->is_new && has_changed_since_read(polled))
            reload_soon(polled->agent);
        polled->is_new = false;
    }
}

static bool is_path_within(const char *path, const char *folder)
{
    size_t size = folder == NULL ? 0 : strlen(folder);
    return size > 0 && strncmp(path, folder, size) == 0 && (path[size] == 0 || path[size] == '/');
}

/* That holds for the folders of authorities, and for all with Consul's -config-format. */
static bool reads_any_name(const struct br_options *options, const char *path)
{
    return is_path_within(path, options->https_client_ca_file) || is_path_within(path, options->tls_ca_file) ||
           (options->consul != NULL && br_setting_text(options->consul, "-config-format")[0] != 0);
}

static void poll_path(struct br_agent *agent, const struct br_options *options, const char *path, bool exists)
{
    struct auto_reload *state = auto_reload_of(agent);
    if (path == NULL || path[0] == 0)
        return;
    struct polled_path *known = find_polled_path(agent, path);
    if (known != NULL) {
        known->is_needed = true;
        known->reads_any_name |= reads_any_name(options, path);
        return;
    }
    struct polled_path *polled = malloc(sizeof *polled + strlen(path) + 1);
    if (polled != NULL) {
        *polled = (struct polled_path){.agent = agent,
                                       .next = state->paths,
                                       .is_needed = true,
                                       .is_missing = !exists,
                                       .reads_any_name = reads_any_name(options, path),
                                       .is_new = true,
                                       .read_at = options->files.read_at};
        memcpy(polled->path, path, strlen(path) + 1);
        (void)uv_fs_poll_init(&agent->loop, &polled->poll);
        state->paths = polled;
        br_agent_start_timer(agent, &state->new_paths_timer, on_new_paths_timer, AUTO_RELOAD_DELAY);
    }
    if (polled == NULL || uv_fs_poll_start(&polled->poll, on_path_changed, path, POLL_INTERVAL_MS) != 0)
        BR_LOG(agent, WARN, "Cannot watch %s for changes: out of memory", path);
}

static void poll_files_of(struct br_agent *agent, const struct br_options *options)
{
    const char *path;
    json_t *exists;
    json_object_foreach(options->files.inputs, path, exists) {
        poll_path(agent, options, path, json_is_true(exists));
    }
    /* These two paths never change, and the start has needed the files. Only the agent writes Consul's keyring. */
    poll_path(agent, options, br_options_token_file(&agent->options), true);
    if (agent->options.consul == NULL)
        poll_path(agent, options, agent->options.keyring_file, true);
}

static void free_polled_path(uv_handle_t *handle)
{
    free(handle);
}

/* Polls the files of `options`, or with NULL none. A poll that stays goes on, so it sees a change during a reload. */
static void set_polled_files(struct br_agent *agent, const struct br_options *options)
{
    struct auto_reload *state = auto_reload_of(agent);
    for (struct polled_path *polled = state->paths; polled != NULL; polled = polled->next)
        polled->is_needed = false;
    if (options != NULL)
        poll_files_of(agent, options);
    for (struct polled_path **link = &state->paths, *polled; (polled = *link) != NULL;) {
        if (polled->is_needed) {
            link = &polled->next;
        } else {
            *link = polled->next;
            uv_close((uv_handle_t *)&polled->poll, free_polled_path);
        }
    }
}

static bool is_setting_given(const struct br_options *options)
{
    if (options->consul != NULL)
        return br_setting(options->consul, "auto_reload_config") != NULL;
    for (const struct br_config_value *value = options->files.values; value != NULL; value = value->next)
        if (value->option != NULL && value->option->flag.offset == offsetof(struct br_options, auto_reload_config))
            return true;
    return false;
}

/* The file with the setting may be away for a moment. Without polls, nobody would notice its return. */
static void follow_options(struct br_agent *agent, struct br_options *options)
{
    bool is_on =
        options->consul != NULL ? br_setting_is_on(options->consul, "auto_reload_config") : options->auto_reload_config;
    if (!is_on && auto_reload_of(agent)->paths != NULL) {
        is_on = br_reload_is_automatic(agent) && !is_setting_given(options);
        if (!is_on)
            BR_LOG(agent, WARN, "auto_reload_config is off now: changed files take effect only at a reload");
    }
    set_polled_files(agent, is_on ? options : NULL);
}

void br_auto_reload_await_repair(struct br_agent *agent, const struct br_options *faulty)
{
    if (auto_reload_of(agent)->paths != NULL)
        poll_files_of(agent, faulty);
}

/* The clock is read again and again, because it may be the one that is wrong, and be set right. */
static void on_clock_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    const struct auto_reload *state = auto_reload_of(agent);
    if (state->due_at == 0 || state->paths == NULL)
        return;
    if (time(NULL) < state->due_at)
        br_agent_start_timer(agent, timer, on_clock_timer, POLL_INTERVAL_MS * BRUIT_MILLISECOND);
    else
        on_auto_reload_timer(timer);
}

void br_auto_reload_at(struct br_agent *agent, time_t due_at)
{
    struct auto_reload *state = auto_reload_of(agent);
    state->due_at = due_at;
    if (due_at != 0)
        br_agent_start_timer(agent, &state->clock_timer, on_clock_timer, 0);
}

static void start_polling(struct br_agent *agent)
{
    follow_options(agent, &agent->options);
}

static void stop_polling(struct br_agent *agent)
{
    set_polled_files(agent, NULL);
}

const struct br_feature br_feature_auto_reload = {
    .state_size = sizeof(struct auto_reload),
    .start = start_polling,
    .reload = follow_options,
    .stop = stop_polling,
};
