/*
 * Carries the states of checks over a restart, in DATA-DIR/checks.state:
 *
 *     {"version": 1, "wall_ms": N, "uptime_ms": N,
 *      "elapsed_ms": only in patches (disk/patch.h), to be subtracted from "valid_ms" and "deregister_ms",
 *      "checks": {ID: {"service", "type", "status", "output", "streak", "valid_ms", "deregister_ms",
 *                      "reported_ms": the uptime at the last report to a TTL check,
 *                      "held": true while the record is still that of the life before}},
 *      "processes": {ID of a check: the identity of its process, "wrapped", or "" if none runs},
 *      "untied": {ID of a service: the identity of the process whose check has gone},
 *      "replaced": [{"service": its ID, "process": the identity of a former process that still runs}], newest first,
 *      "ended": {ID of a check with "pid": the identity of its process, which has ended},
 *      "pid_files": {ID of a check with a tie: the PID file that it followed, or ""},
 *      "writes": {ID of a check with "pid_file": "NUMBER@TIME" of the last write of that file},
 *      "commands": {ID of the check of a wrapper: the identity of its command, if the agent can see that},
 *      "connected": {ID of the check of a wrapper that will dial again: true},
 *      "starting": {ID of the check of a wrapper: ID of its service, which has not been published yet},
 *      "hold_ms": what is left of HOLD_TIME, only while a check is pending or a wrapper is awaited}
 *
 * The durations count from the save. A state is valid until its TTL expires, or until the next result is overdue. So a
 * restored check never passes for longer than it would have, and an outdated file does no harm. Our record in
 * replicated state is a second source: others have seen nothing that it lacks, so the worse of the two states counts,
 * unless the record was held.
 *
 * A check that runs, and has no valid state, is *pending*: the file is missing, or the restart took long. It runs
 * at once. Until its result, and for HOLD_TIME at most, the cluster keeps the record of the earlier life. The check
 * of a wrapper is pending too, until that has connected again, unless its command is known to have ended. A start
 * during that time does not renew it, or an agent that keeps crashing would keep a dead service passing. For the
 * same time a wrapper that was connected is *awaited*, also if its service was not published: no other gets its ID.
 */
#include "agent/service/state.h"

#include "agent/common/host.h"
#include "agent/disk/file.h"
#include "codec/service.h"
#include "text/json.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define FILE_NAME "checks.state"
#define FILE_VERSION 1

#define HOLD_TIME (2 * BRUIT_SECOND)

/* The pause between saves that only move deadlines. A crash loses at most this much of a TTL. */
#define RENEWAL_PAUSE BRUIT_SECOND

/* For each check, the pause between saves of new states. It keeps the printing below a tenth of the time. */
#define CHANGE_PAUSE (50 * BRUIT_MICROSECOND)

/* A service could not report while the agent was down, so it gets this time before it is deregistered. */
#define DEREGISTER_DELAY (10 * BRUIT_SECOND)

/* Bytes of all outputs. Escaped, and with the IDs, they stay below BR_JSON_FILE_MAX. */
#define OUTPUTS_SIZE_MAX ((size_t)256 << 10)

struct br_local_states {
    struct br_local *local;
    struct br_saver saver;
    struct br_patches patches;
    bruit_time rewritten_at; /* deadlines count from here, or each patch would repeat all checks */
    uv_timer_t timer;
    bruit_time saved_at, due_at; /* BRUIT_NEVER: the file is current; 0: due after the running save */
    bool is_failing;
    char path[];
};

/* ------------------------------------------------------------------ saving */

static void print_check_state(struct br_json *json, struct br_local_check *check, bruit_time origin)
{
    const struct bruit_check *view = br_local_check_view(check);
    struct bruit_bytes output = br_bytes_string(view->output);
    output.size = br_cut_size(output, OUTPUTS_SIZE_MAX / check->local->check_count);
    check->saved_until = check->valid_until;
    br_json_object(json, check->id);
    br_json_string(json, "service", check->service->view.id);
    br_json_string(json, "type", view->type);
    br_json_string(json, "status", bruit_health_text(view->health));
    br_json_text(json, "output", output);
    br_json_printf(json, "streak", "%d", (int)check->streak);
    br_json_uint(json, "valid_ms", br_time_since(origin, check->valid_until) / BRUIT_MILLISECOND);
    if (check->deregister_at != BRUIT_NEVER)
        br_json_uint(json, "deregister_ms", br_time_since(origin, check->deregister_at) / BRUIT_MILLISECOND);
    if (check->reported_at != 0 && br_local_is_held(check->local, check->service))
        br_json_bool(json, "held", true);
    if (check->reported_at != 0)
        br_json_uint(json, "reported_ms", check->reported_at / BRUIT_MILLISECOND);
    br_json_close(json);
}

static void print_processes(struct br_json *json, const struct br_local *local)
{
    br_json_object(json, "processes");
    for (size_t i = 0; i < local->check_count; i++)
        if (br_local_is_process(local->checks[i]))
            br_json_string(json, local->checks[i]->id, local->checks[i]->process);
    br_json_close(json);
    br_json_object(json, "untied");
    for (size_t i = 0; i < local->service_count; i++)
        if (local->services[i]->untied_process[0] != 0)
            br_json_string(json, local->services[i]->view.id, local->services[i]->untied_process);
    br_json_close(json);
    br_json_array(json, "replaced");
    br_local_print_predecessors(local, json);
    br_json_close(json);
    br_json_object(json, "pid_files");
    for (size_t i = 0; i < local->check_count; i++)
        if (local->checks[i]->tie != NULL)
            br_json_string(json, local->checks[i]->id, br_schema_text(local->checks[i]->definition, "pid_file"));
    br_json_close(json);
    br_json_object(json, "writes");
    for (size_t i = 0; i < local->check_count; i++)
        if (local->checks[i]->tie != NULL && br_tie_last_write(local->checks[i]->tie)[0] != 0)
            br_json_string(json, local->checks[i]->id, br_tie_last_write(local->checks[i]->tie));
    br_json_close(json);
    br_json_object(json, "ended");
    for (size_t i = 0; i < local->check_count; i++) {
        const struct br_local_check *check = local->checks[i];
        if (check->tie != NULL && check->process[0] == 0 && br_tie_fixed_identity(check->tie)[0] != 0)
            br_json_string(json, check->id, br_tie_fixed_identity(check->tie));
    }
    br_json_close(json);
    br_json_object(json, "commands");
    for (size_t i = 0; i < local->check_count; i++)
        if (br_local_is_wrapped(local->checks[i]) && local->checks[i]->process_identity[0] != 0)
            br_json_string(json, local->checks[i]->id, local->checks[i]->process_identity);
    br_json_close(json);
    br_json_object(json, "connected");
    for (size_t i = 0; i < local->check_count; i++)
        if (br_local_wrapper_would_return(local->checks[i]))
            br_json_bool(json, local->checks[i]->id, true);
    br_json_close(json);
    br_json_object(json, "starting");
    for (size_t i = 0; i < local->check_count; i++)
        if (local->checks[i]->service->is_starting && br_local_is_wrapped(local->checks[i]))
            br_json_string(json, local->checks[i]->id, local->checks[i]->service->view.id);
    br_json_close(json);
}

/* A power cut may lose the file. That costs less than a sync for each report. */
static int write_states(const char *path, struct bruit_bytes content, char why[BR_WHY_MAX])
{
    return br_file_swap(path, content, 0600) ? 0 : br_why_errno(why, "write", path);
}

static void save_states(struct br_local_states *states);

static void on_states_saved(void *context, const char *failure)
{
    struct br_local_states *states = context;
    if (failure != NULL && !states->is_failing)
        BR_LOG(states->local->agent, ERROR, "Cannot save the states of the checks: %s", failure);
    states->is_failing = failure != NULL;
    if (failure != NULL)
        br_patches_release(&states->patches);
    if (states->due_at == 0)
        save_states(states);
}

static struct br_blob print_states(struct br_local *local, bruit_time origin, bruit_time now)
{
    struct br_json json = {.layout = BR_JSON_COMPACT};
    bruit_time wall = br_wall_time(), uptime = uv_hrtime();
    br_json_object(&json, NULL);
    br_json_uint(&json, "version", FILE_VERSION);
    br_json_uint(&json, "wall_ms", wall / BRUIT_MILLISECOND);
    br_json_uint(&json, "uptime_ms", uptime / BRUIT_MILLISECOND);
    if (origin < now) /* rounded up, so that no check passes for longer */
        br_json_uint(&json, "elapsed_ms", (now - origin) / BRUIT_MILLISECOND + 1);
    if (local->hold_until != BRUIT_NEVER)
        br_json_uint(&json, "hold_ms", br_time_since(now, local->hold_until) / BRUIT_MILLISECOND);
    br_json_object(&json, "checks");
    for (size_t i = 0; i < local->check_count; i++)
        if (local->checks[i]->valid_until != 0 || br_local_is_process(local->checks[i]))
            print_check_state(&json, local->checks[i], origin);
    br_json_close(&json);
    print_processes(&json, local);
    br_json_close_all(&json);
    br_blob_text(&json.out, "\n");
    return json.out;
}

static void save_states(struct br_local_states *states)
{
    struct br_local *local = states->local;
    bruit_time now = br_agent_now(local->agent);
    bool may_patch = states->patches.bytes_left > 0 && local->agent->state != BR_AGENT_STOPPED;
    if (may_patch && states->saver.job.state != BR_JOB_IDLE) { /* a patch needs that save to succeed */
        states->due_at = 0;
        return;
    }
    struct br_blob content = may_patch ? print_states(local, states->rewritten_at, now) : BR_BLOB_EMPTY;
    bool is_patch = may_patch && br_patches_next(&states->patches, &content);
    if (!is_patch) {
        br_blob_release(&content);
        content = print_states(local, now, now);
        br_patches_restart(&states->patches, &content);
        states->rewritten_at = now;
    }
    states->saved_at = now;
    states->due_at = BRUIT_NEVER;
    br_saver_save(&states->saver, (struct br_save){&local->agent->disk, states->path, content,
                                                   is_patch ? br_patch_append : write_states, on_states_saved, states});
}

static void on_states_timer(uv_timer_t *timer)
{
    save_states(BR_LIST_OF(timer, struct br_local_states, timer));
}

void br_local_note_state(struct br_local *local, bool is_urgent)
{
    struct br_local_states *states = local->states;
    if (states == NULL)
        return;
    bruit_time due_at = states->saved_at + (is_urgent ? CHANGE_PAUSE * local->check_count : RENEWAL_PAUSE);
    if (due_at >= states->due_at)
        return;
    states->due_at = due_at;
    br_agent_start_timer(local->agent, &states->timer, on_states_timer,
                         br_time_since(br_agent_now(local->agent), due_at));
}

void br_local_save_last_states(struct br_local *local)
{
    struct br_local_states *states = local->states;
    if (states != NULL && (local->check_count > 0 || states->due_at != BRUIT_NEVER || states->patches.count > 0))
        save_states(states);
}

void br_local_free_states(struct br_local_states *states)
{
    if (states != NULL)
        br_patches_release(&states->patches);
    free(states);
}

/* ------------------------------------------------------------------ pending checks */

static bool is_published_as_critical(const struct br_local *local, const struct br_local_service *service)
{
    const struct br_agent *agent = local->agent;
    const struct bruit_instance *old =
        bruit_service_find(agent->engine, br_bytes_string(agent->options.name), service->view.id);
    return old != NULL && br_checks_health(old->service->checks, old->service->check_count, BRUIT_HEALTH_PASSING) ==
                              BRUIT_HEALTH_CRITICAL;
}

/* No pending result could save a service that has failed another check, so that news does not wait. */
bool br_local_is_held(const struct br_local *local, const struct br_local_service *service)
{
    bool has_pending = false, has_failed = false;
    for (size_t i = 0; local->hold_until != BRUIT_NEVER && i < service->view.check_count; i++) {
        bool is_pending = br_local_check(local, service->checks[i].id)->is_pending;
        has_pending |= is_pending;
        has_failed |= !is_pending && service->checks[i].health == BRUIT_HEALTH_CRITICAL;
    }
    return has_pending && (!has_failed || is_published_as_critical(local, service));
}

void br_local_review_hold(struct br_local *local)
{
    bruit_time now = br_agent_now(local->agent);
    if (local->hold_until == BRUIT_NEVER)
        return;
    for (size_t i = 0; now < local->hold_until && i < local->check_count; i++)
        if (local->checks[i]->is_pending || local->checks[i]->is_awaited)
            return;
    for (size_t i = 0; i < local->check_count; i++)
        local->checks[i]->is_awaited = false;
    local->hold_until = BRUIT_NEVER;
    if (local->check_count > 0)
        br_local_note_state(local, true);
    (void)bruit_service_hold(local->agent->engine, 0, now); /* the agent has the module */
}

/* ------------------------------------------------------------------ restoring */

static bruit_time read_duration(const json_t *object, const char *key)
{
    double ms = json_number_value(json_object_get(object, key));
    return ms > 0 && ms < 1e13 ? (bruit_time)ms * BRUIT_MILLISECOND : 0;
}

/*
 * At least the time since the save. The wall clock may have been set back, and the uptime starts again at a boot, so
 * the greater result counts.
 */
static bruit_time time_since_save(const json_t *root)
{
    /* Without a clock, no saved state is valid. */
    bruit_time wall = br_wall_time(), saved_wall = read_duration(root, "wall_ms");
    bruit_time uptime = uv_hrtime(), saved_uptime = read_duration(root, "uptime_ms");
    if (uptime >= saved_uptime)
        return br_time_max(br_time_since(saved_wall, wall), uptime - saved_uptime);
    return wall > saved_wall ? br_time_max(wall - saved_wall, uptime) : BRUIT_NEVER;
}

/*
 * At most the time since the save, for a decision that cannot be undone. The wall clock may be set ahead, and the
 * uptime may be that of another host, so the smaller result counts.
 */
static bruit_time proven_time_since_save(const json_t *root)
{
    bruit_time uptime = uv_hrtime(), saved_uptime = read_duration(root, "uptime_ms");
    return br_time_min(br_time_since(read_duration(root, "wall_ms"), br_wall_time()),
                       uptime >= saved_uptime ? uptime - saved_uptime : uptime);
}

static enum bruit_health read_health(const json_t *saved)
{
    enum bruit_health health = BRUIT_HEALTH_PASSING;
    while (health < BRUIT_HEALTH_CRITICAL && strcmp(br_schema_text(saved, "status"), bruit_health_text(health)) != 0)
        health++;
    return health;
}

static void restore_check_state(struct br_local_check *check, const json_t *saved, bruit_time age,
                                bruit_time proven_age, bruit_time elapsed)
{
    if (strcmp(br_schema_text(saved, "service"), check->service->view.id) != 0 ||
        strcmp(br_schema_text(saved, "type"), br_local_check_view(check)->type) != 0)
        return;
    bruit_time now = br_agent_now(check->local->agent);
    bruit_time left = br_time_since(age, br_time_since(elapsed, read_duration(saved, "valid_ms")));
    double number = json_number_value(json_object_get(saved, "streak"));
    int32_t streak = number >= -BR_LOCAL_STREAK_MAX && number <= BR_LOCAL_STREAK_MAX ? (int32_t)number : 0;
    enum bruit_health health = read_health(saved);
    const char *output = br_schema_text(saved, "output");
    if (check->runner != NULL && left >= HOLD_TIME) {
        br_local_resume_check(check, health, output);
        check->streak = streak;
        check->valid_until = check->expires_at = now + br_time_min(left, br_runner_period(check->runner));
        br_runner_report_within(check->runner, left);
    } else if (check->runner != NULL && health == BRUIT_HEALTH_CRITICAL) {
        br_local_resume_check(check, health, output); /* a failure does not go out of date */
        check->streak = streak;
    } else if (check->runner != NULL) {
        br_local_resume_check(check, BRUIT_HEALTH_CRITICAL, "");
    } else if (br_local_is_wrapped(check) && br_local_tells_end(health, output)) {
        br_local_resume_check(check, health, output);
    } else if (check->expires_at != BRUIT_NEVER) {
        bool has_expired = left == 0 && health != BRUIT_HEALTH_CRITICAL;
        struct br_blob expired = br_local_expired_output(output);
        br_local_resume_check(check, has_expired ? BRUIT_HEALTH_CRITICAL : health,
                              has_expired ? br_blob_string(&expired) : output);
        br_blob_release(&expired);
        check->valid_until = br_time_min(check->expires_at, now + left);
        check->expires_at = left == 0 ? BRUIT_NEVER : check->valid_until;
        if (age < uv_hrtime()) /* the host has not booted since */
            check->reported_at = read_duration(saved, "reported_ms");
    }
    if (json_object_get(saved, "deregister_ms") != NULL && check->deregister_at != BRUIT_NEVER) {
        bruit_time delay = br_time_since(proven_age, br_time_since(elapsed, read_duration(saved, "deregister_ms")));
        check->deregister_at = br_time_min(check->deregister_at, now + br_time_max(delay, DEREGISTER_DELAY));
    }
}

/* As at a reload, a process that was found in another way says nothing about this PID file. */
static bool has_new_pid_file(const struct br_local_check *check, const json_t *root)
{
    const char *path = br_schema_text(check->definition, "pid_file");
    const char *saved = json_string_value(json_object_get(json_object_get(root, "pid_files"), check->id));
    return path[0] != 0 && saved != NULL && strcmp(path, saved) != 0;
}

static void recall_process(struct br_local_check *check, const json_t *root)
{
    const char *identity = br_schema_text(json_object_get(root, "processes"), check->id);
    const char *write = br_schema_text(json_object_get(root, "writes"), check->id);
    if (identity[0] == 0)
        identity = br_schema_text(json_object_get(root, "ended"), check->id);
    if (check->tie != NULL && (identity[0] != 0 || write[0] != 0) && !has_new_pid_file(check, root) &&
        !br_schema_has(check->definition, "pid_identity"))
        br_tie_recall(check->tie, identity, write);
}

/* Returns the content of the file, or NULL. The caller frees it. */
static json_t *restore_saved_states(struct br_local *local, const char *path)
{
    struct br_json_file file = {.skips_lines = true};
    char why[BR_WHY_MAX];
    int error = br_read_raw_file(&file.text, path, why);
    bool has_dropped = false;
    if (error == 0)
        error = br_patches_apply(&file.text, &has_dropped, why);
    if (error == 0)
        error = br_json_file_parse(&file, why);
    if (error == 0 && (has_dropped || file.trailing_line != 0))
        BR_LOG(local->agent, WARN, "The last change in " FILE_NAME " is incomplete or damaged, and was dropped");
    if (error == 0 && json_number_value(json_object_get(file.root, "version")) != FILE_VERSION)
        error = br_why(why, BRUIT_EFORMAT, "it is not of version %d", FILE_VERSION);
    bruit_time age = time_since_save(file.root);
    json_t *saved = error == 0 ? json_incref(file.root) : NULL;
    for (size_t i = 0; error == 0 && i < local->check_count; i++)
        recall_process(local->checks[i], file.root);
    for (size_t i = 0; error == 0 && i < local->check_count; i++) {
        struct br_local_check *check = local->checks[i];
        restore_check_state(check, json_object_get(json_object_get(file.root, "checks"), check->id), age,
                            proven_time_since_save(file.root), read_duration(file.root, "elapsed_ms"));
        if (br_local_is_wrapped(check))
            check->service->is_starting = br_schema_has(json_object_get(file.root, "starting"), check->id);
    }
    if (error != 0 && error != BRUIT_ENOENT)
        BR_LOG(local->agent, WARN, "Ignoring %s, so the checks start anew: %s", path, why);
    br_json_file_release(&file);
    return saved;
}

static bool is_running(const char *identity)
{
    struct br_pid pid;
    long number = strtol(identity, NULL, 10); /* an identity begins with the number */
    if (number <= 0 || number > INT_MAX || br_pid_open(&pid, (int)number, (char[BR_WHY_MAX]){0}) != 0)
        return false;
    (void)close(pid.fd);
    return strcmp(pid.identity, identity) == 0;
}

static bool has_host_rebooted(const json_t *saved)
{
    bruit_time uptime = uv_hrtime();
    return saved != NULL && time_since_save(saved) >= uptime;
}

/* A hold would put the service of an ended command back into rotation at members that have missed its end. */
static void await_wrappers(struct br_local *local, const json_t *saved)
{
    bool has_rebooted = has_host_rebooted(saved);
    for (size_t i = 0; i < local->check_count; i++) {
        struct br_local_check *check = local->checks[i];
        const char *command = br_schema_text(json_object_get(saved, "commands"), check->id);
        bool was_connected = check->is_pending || br_schema_has(json_object_get(saved, "connected"), check->id);
        if (!br_local_is_wrapped(check) || !was_connected)
            continue;
        check->is_awaited = !has_rebooted && (command[0] == 0 || is_running(command));
        if (!check->is_awaited)
            br_local_report_process(check, false, "The command has ended while the agent was down");
    }
}

static void recall_untied(struct br_local_service *service, const char *identity)
{
    if (service != NULL)
        (void)snprintf(service->untied_process, sizeof service->untied_process, "%s", identity);
}

/* Returns the saved identity of this check's process. The file keeps a wrapper's command apart from other ties. */
static const char *former_process(const json_t *saved, const char *id)
{
    const json_t *commands = json_object_get(saved, "commands");
    return br_schema_text(br_schema_has(commands, id) ? commands : json_object_get(saved, "processes"), id);
}

/* A process may have ended or been replaced while the agent was down, and a tie may have come or gone. */
static void compare_with_processes(struct br_local *local, const json_t *saved)
{
    const char *id;
    json_t *identity, *processes = json_object_get(saved, "processes");
    json_object_foreach(json_object_get(saved, "untied"), id, identity) {
        if (json_is_string(identity))
            recall_untied(br_local_service(local, id), json_string_value(identity));
    }
    json_object_foreach(processes, id, identity) {
        struct br_local_check *check = br_local_check(local, id);
        const json_t *state = json_object_get(json_object_get(saved, "checks"), id);
        struct br_local_service *service = br_local_service(local, br_schema_text(state, "service"));
        if (!json_is_string(identity))
            continue;
        if (check != NULL && br_local_is_process(check)) {
            br_local_compare_process(check, json_string_value(identity));
            continue;
        }
        if (service != NULL && is_running(former_process(saved, id)))
            br_local_recall_predecessor(local, service->view.id, former_process(saved, id));
        if (is_running(json_string_value(identity)))
            recall_untied(service, json_string_value(identity));
        else if (service != NULL)
            br_local_void_results(local, service, BRUIT_NEVER);
    }
    for (size_t i = 0; i < local->check_count; i++) {
        struct br_local_check *check = local->checks[i];
        const char *former = former_process(saved, check->id);
        if (check->process[0] != 0 && !br_schema_has(processes, check->id))
            br_local_meet_process(check);
        else if (br_local_is_process(check) && is_running(former))
            br_local_recall_process(check, former);
    }
}

static void compare_with_record(struct br_local_check *check, const struct bruit_check *published, bool was_held)
{
    const struct bruit_check *view = br_local_check_view(check);
    check->service->is_starting = false; /* it was published after the last save */
    if (br_local_is_process(check)) {    /* the kernel or the wrapper knows better than the record */
        check->is_pending = check->tie == NULL && published->health != BRUIT_HEALTH_CRITICAL;
    } else if (check->is_alias || (check->runner != NULL && check->valid_until == 0)) {
        check->is_pending = published->health != BRUIT_HEALTH_CRITICAL;
        if (check->is_alias || !check->is_pending)
            br_local_resume_check(check, published->health, published->output);
        if (check->runner != NULL)
            br_runner_report_within(check->runner, 0);
    } else if (published->health > view->health && !was_held) {
        br_local_resume_check(check, published->health, published->output);
        check->streak = 0;
    } else if (published->health == view->health && check->runner != NULL) {
        br_local_resume_check(check, published->health, published->output); /* a new output wakes watchers */
    }
}

static void compare_with_records(struct br_local *local, const json_t *saved)
{
    struct bruit_engine *engine = local->agent->engine;
    struct bruit_bytes self = br_bytes_string(local->agent->options.name);
    for (const struct bruit_instance *old = NULL; (old = bruit_service_next(engine, self, old)) != NULL;) {
        for (size_t i = 0; i < old->service->check_count; i++) {
            const struct bruit_check *published = &old->service->checks[i];
            struct br_local_check *check = br_local_check(local, published->id);
            const json_t *state = json_object_get(json_object_get(saved, "checks"), published->id);
            if (check != NULL && strcmp(check->service->view.id, old->service->id) == 0 &&
                strcmp(br_local_check_view(check)->type, published->type) == 0)
                compare_with_record(check, published, br_schema_has(state, "held"));
        }
    }
}

int br_local_resume(struct br_local *local, char why[BR_WHY_MAX])
{
    struct br_agent *agent = local->agent;
    size_t size = strlen(agent->options.data_dir) + sizeof "/" FILE_NAME;
    struct br_local_states *states = calloc(1, sizeof *states + size);
    BR_ASSERT(local->states == NULL);
    if (states == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    states->local = local;
    states->due_at = BRUIT_NEVER;
    (void)snprintf(states->path, size, "%s/" FILE_NAME, agent->options.data_dir);
    json_t *saved = restore_saved_states(local, states->path);
    compare_with_records(local, saved);
    compare_with_processes(local, saved);
    await_wrappers(local, saved);
    br_local_recall_predecessors(local, json_object_get(saved, "replaced"));
    /* After a reboot the services start too, and a held record would send clients to one that is not up yet. */
    bruit_time hold = has_host_rebooted(saved) ? 0 : HOLD_TIME;
    if (br_schema_has(saved, "hold_ms"))
        hold = br_time_min(hold, br_time_since(time_since_save(saved), read_duration(saved, "hold_ms")));
    json_decref(saved);
    local->states = states;
    if (local->check_count > 0 || local->predecessors != NULL)
        br_local_note_state(local, false);
    local->hold_until = br_agent_now(agent) + hold;
    br_local_wake(local, 0);
    return bruit_service_hold(agent->engine, hold + BRUIT_SECOND, br_agent_now(agent));
}
