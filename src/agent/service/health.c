/*
 * The health of the local checks; see state.h.
 *
 *     to          when
 *     any         the first result after a start; each report to a TTL check; each change of an alias' target
 *     passing     success_before_passing results in a row pass or warn, and the last one passes
 *     warning     the same, and the last one warns; or, from passing, failures_before_warning results in a row fail
 *     critical    failures_before_critical results in a row fail; a TTL expires; the check cannot run
 *     critical    the process that the service is tied to ends (process.c)
 *
 * A new state is published at once. A new output alone waits for check_update_interval, so chatty checks wake nobody.
 *
 * A pause of the agent says nothing about its services, so it moves their deadlines.
 */
#include "agent/service/state.h"

#include "agent/check/definition.h"

#include <stdlib.h>

#define TTL_EXPIRED "TTL expired"

/* While a check has a deadline, the timer fires this often. Only a timer that is late shows a pause. */
#define TICK BRUIT_SECOND

/* The margins of one deadline, in all. Without a bound it would never come where a CPU quota makes each timer late. */
#define MARGINS_MAX (3 * TICK)

/* A busy loop is this late without a pause. */
#define LATENESS_MAX (20 * BRUIT_MILLISECOND)

/* As in Consul, a check may lower the agent's limit, but not raise it. */
static size_t output_max_of(const struct br_local_check *check)
{
    size_t own = (size_t)json_integer_value(json_object_get(check->definition, "output_max_size"));
    size_t common = (size_t)check->local->agent->options.check_output_max_size;
    return own > 0 && own < common ? own : common;
}

/*
 * Returns whether the output has changed. Without memory the old one stays. The output of a process check is the
 * agent's own sentence, by which wrapper.c knows the state of the command. So it is neither discarded nor cut short.
 */
static bool replace_output(struct br_local_check *check, struct bruit_check *view, struct bruit_bytes output)
{
    bool was_discarded = check->is_output_discarded;
    check->is_output_discarded = check->local->agent->options.discard_check_output && !br_local_is_process(check);
    if (check->is_output_discarded)
        output.size = 0;
    else if (was_discarded) /* the operator has asked for outputs again, and should not wait for minutes */
        check->service->publish_at = 0;
    size_t size = br_cut_size(output, br_local_is_process(check) ? BR_RUNNER_OUTPUT_MAX : output_max_of(check));
    char *text = calloc(1, size + 1);
    if (text == NULL)
        return false;
    for (size_t i = 0; i < size; i++)
        text[i] = (char)(output.data[i] == 0 ? ' ' : output.data[i]);
    bool is_new = strcmp(text, view->output) != 0;
    free(check->output);
    view->output = check->output = text;
    return is_new;
}

/* When the timer must look at the check. A deregistration that is overdue waits for a result. */
static bruit_time next_look_at(const struct br_local_check *check, bruit_time now)
{
    bruit_time deadline =
        br_time_min(check->expires_at, check->deregister_at > now ? check->deregister_at : BRUIT_NEVER);
    return deadline == BRUIT_NEVER ? deadline : br_time_min(deadline, now + TICK);
}

void br_local_schedule_deregistration(struct br_local_check *check, enum bruit_health health)
{
    struct br_agent *agent = check->local->agent;
    bruit_time after = br_schema_duration(check->definition, "deregister_critical_service_after");
    br_local_forgive_pause(check->local);
    check->pause_margin = 0;
    check->deregister_at = BRUIT_NEVER;
    if (health == BRUIT_HEALTH_CRITICAL && after > 0 && check->service->view.id[0] != 0)
        check->deregister_at =
            br_time_add(br_agent_now(agent), br_time_max(after, agent->options.check_deregister_interval_min));
    br_local_wake(check->local, next_look_at(check, br_agent_now(agent)));
}

void br_local_delay_deregistration(struct br_local *local, const struct br_local_service *service)
{
    for (size_t i = 0; i < service->view.check_count; i++)
        br_local_schedule_deregistration(br_local_check(local, service->checks[i].id), service->checks[i].health);
}

void br_local_set_health(struct br_local_check *check, enum bruit_health health, struct bruit_bytes output)
{
    struct br_agent *agent = check->local->agent;
    struct br_local_service *service = check->service;
    struct bruit_check *view = br_local_check_view(check);
    BR_ASSERT(health <= BRUIT_HEALTH_CRITICAL);
    check->result_at = uv_hrtime();
    if (replace_output(check, view, output))
        service->publish_at =
            br_time_min(service->publish_at, br_time_add(br_agent_now(agent), agent->options.check_update_interval));
    if (health != view->health) {
        br_log(&agent->log, health == BRUIT_HEALTH_PASSING ? BRUIT_TRACE_INFO : BRUIT_TRACE_WARN, "agent",
               "Check %s is now %s%s%s", BR_ESCAPED(br_bytes_string(check->id)), bruit_health_text(health),
               view->output[0] != 0 ? ": " : "", BR_ESCAPED(br_bytes_string(view->output)));
        view->health = health;
        service->publish_at = 0;
        br_local_schedule_deregistration(check, health);
        br_local_note_state(check->local, true);
    }
    br_local_wake(check->local, service->publish_at);
}

void br_local_set_discarding(struct br_local *local, bool discards)
{
    if (discards == local->agent->options.discard_check_output)
        return;
    local->agent->options.discard_check_output = discards;
    for (size_t i = 0; i < local->check_count; i++) {
        struct bruit_check *view = br_local_check_view(local->checks[i]);
        if (discards && replace_output(local->checks[i], view, br_bytes_string(view->output)))
            br_local_note_state(local, true);
        local->checks[i]->service->publish_at = 0;
    }
    br_local_review_aliases(local);
}

void br_local_resume_check(struct br_local_check *check, enum bruit_health health, const char *output)
{
    struct bruit_check *view = br_local_check_view(check);
    (void)replace_output(check, view, br_bytes_string(output)); /* nothing is published yet */
    check->reported_at = 0;
    if (health != view->health)
        br_local_schedule_deregistration(check, health);
    view->health = health;
}

/* ------------------------------------------------------------------ checks that run */

/* A result replaces the deadline of a restored state. Equal results are saved only now and then. */
static void prolong_state(struct br_local_check *check, bool is_news)
{
    bruit_time period = br_runner_period(check->runner);
    check->is_pending = false;
    check->expires_at = BRUIT_NEVER;
    check->valid_until = br_time_add(br_agent_now(check->local->agent), period);
    if (is_news || br_time_since(check->saved_until, check->valid_until) > period / 4)
        br_local_note_state(check->local, is_news);
}

static void note_failure(struct br_local_check *check)
{
    check->failed_at = br_time_since(br_runner_age(check->runner), br_agent_now(check->local->agent));
    br_local_wake(check->local, check->deregister_at);
}

static void on_runner_result(void *context, enum br_runner_status status, struct bruit_bytes output)
{
    struct br_local_check *check = context;
    int32_t step = status == BR_RUNNER_CRITICAL ? -1 : 1;
    int32_t warning_after = br_schema_number(check->definition, "failures_before_warning");
    bool is_critical = br_local_check_view(check)->health == BRUIT_HEALTH_CRITICAL;
    if (step < 0 && check->deregister_at != BRUIT_NEVER)
        note_failure(check);
    prolong_state(check, check->streak == 0 || (step < 0 && !is_critical));
    if (check->streak == 0) {
        check->streak = step * BR_LOCAL_STREAK_MAX;
        check->service->publish_at = 0; /* a check that never passes should say why at once */
    } else if (check->streak * step < 0) {
        check->streak = step;
    } else if (check->streak * step < BR_LOCAL_STREAK_MAX) {
        check->streak += step;
    }
    if (check->streak >= br_schema_number(check->definition, "success_before_passing"))
        br_local_set_health(check, status == BR_RUNNER_PASSING ? BRUIT_HEALTH_PASSING : BRUIT_HEALTH_WARNING, output);
    else if (-check->streak >= br_schema_number(check->definition, "failures_before_critical"))
        br_local_set_health(check, BRUIT_HEALTH_CRITICAL, output);
    else if (warning_after > 0 && -check->streak >= warning_after && !is_critical)
        br_local_set_health(check, BRUIT_HEALTH_WARNING, output);
}

/* Starts the runner of `check`, or with NULL only validates it. Does nothing for the types that need no runner. */
static int prepare_runner(json_t *definition, struct br_local_check *check, char *why)
{
    const struct br_check_kind *kind = br_check_definition_kind(definition);
    if (kind == NULL || !kind->has_runner)
        return 0;
    struct br_runner_config config = {
        .interval = br_time_max(br_schema_duration(definition, "interval"), BR_CHECK_INTERVAL_MIN),
        .output_max = check == NULL ? 0 : output_max_of(check),
    };
    if (check == NULL)
        return br_runner_start_defined(NULL, NULL, definition, config, NULL, NULL, why);
    struct br_local *local = check->local;
    if (local->runners == NULL)
        local->runners = br_runners_new(&local->agent->loop, local->agent->shell_prelude, uv_hrtime());
    if (local->runners == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    return br_runner_start_defined(&check->runner, local->runners, definition, config, on_runner_result, check, why);
}

int br_local_validate_check(json_t *definition, enum br_origin origin, const struct br_options *options,
                            char why[BR_WHY_MAX])
{
    bool allows_scripts =
        options->enable_script_checks || (origin == BR_FROM_FILE && options->enable_local_script_checks);
    if (br_schema_has(definition, "args") && !allows_scripts)
        return br_why(why, BRUIT_EINVAL, "Scripts are disabled on this agent%s",
                      origin == BR_FROM_FILE ? ": start it with -enable-local-script-checks"
                                             : " for clients: put the check into a configuration file and use "
                                               "-enable-local-script-checks, or use -enable-script-checks");
    int error = prepare_runner(definition, NULL, why);
    return error == BRUIT_EINVAL ? br_why(why, error, "Invalid check: %s", why) : error == 0 ? 0 : BRUIT_EIO;
}

/* ------------------------------------------------------------------ starts and TTLs */

static void restart_ttl(struct br_local_check *check)
{
    bruit_time ttl = br_schema_duration(check->definition, "ttl");
    br_local_forgive_pause(check->local);
    check->pause_margin = 0;
    check->expires_at = ttl == 0 ? BRUIT_NEVER : br_agent_now(check->local->agent) + ttl;
    if (ttl != 0)
        br_local_note_state(check->local, check->valid_until == 0);
    check->valid_until = ttl == 0 ? 0 : check->expires_at;
    br_local_wake(check->local, next_look_at(check, br_agent_now(check->local->agent)));
}

void br_local_start_check(struct br_local_check *check)
{
    struct br_agent *agent = check->local->agent;
    char why[BR_WHY_MAX];
    br_runner_stop(check->runner);
    check->runner = NULL;
    check->streak = 0;
    if (check->wrapper == NULL || !br_local_is_wrapped(check))
        br_local_end_process(check);
    restart_ttl(check);
    br_local_schedule_deregistration(check, br_local_check_view(check)->health);
    br_local_review_aliases(check->local);
    if (br_local_is_process(check)) {
        br_local_start_process(check);
        return;
    }
    if (br_local_validate_check(check->definition, check->origin, &agent->options, why) == 0 &&
        prepare_runner(check->definition, check, why) == 0) {
        br_local_hurry_checks(check->local, check->service);
        return;
    }
    BR_LOG(agent, ERROR, "Check %s cannot run: %s", BR_ESCAPED(br_bytes_string(check->id)), why);
    br_local_set_health(check, BRUIT_HEALTH_CRITICAL, br_bytes_string(why));
}

void br_local_renew_check(struct br_local_check *check, enum bruit_health health, struct bruit_bytes output)
{
    BR_ASSERT(check->runner == NULL);
    check->reported_at = uv_hrtime();
    restart_ttl(check);
    br_local_set_health(check, health, output);
}

/* The words are Consul's. A check that is registered again may expire a second time without a report. */
struct br_blob br_local_expired_output(const char *last)
{
    struct br_blob text = BR_BLOB_EMPTY;
    if (strncmp(last, TTL_EXPIRED, strlen(TTL_EXPIRED)) != 0)
        br_blob_text(&text, last[0] == 0 ? TTL_EXPIRED : TTL_EXPIRED " (last output before timeout follows): ");
    br_blob_text(&text, last);
    return text;
}

/* ------------------------------------------------------------------ the timer */

static void expire_check(struct br_local_check *check)
{
    struct br_blob output = br_local_expired_output(br_local_check_view(check)->output);
    check->expires_at = BRUIT_NEVER;
    br_local_set_health(
        check, BRUIT_HEALTH_CRITICAL,
        br_bytes_string(check->runner == NULL ? br_blob_string(&output) : "No result since the restart of the agent"));
    br_blob_release(&output);
}

/* A deregistration cannot be undone, so a check that runs must fail once more after its time is over. */
static bool confirm_failure(struct br_local_check *check)
{
    if (check->runner == NULL || check->failed_at >= check->deregister_at)
        return true;
    if (check->streak <= 0) /* else it recovers, and its successes must come at its interval */
        br_runner_report_within(check->runner, 0);
    return false;
}

static void handle_due_checks(struct br_local *local, bruit_time now)
{
    bool are_aliases_due = local->aliases_at <= now;
    if (are_aliases_due)
        local->aliases_at = BRUIT_NEVER;
    for (size_t i = 0; i < local->check_count;) {
        struct br_local_check *check = local->checks[i++];
        if (check->is_alias && (are_aliases_due || check->deregister_at <= now)) {
            br_local_review_alias(check, local->catalog(local->agent));
            /* Publish at once, or two aliases of each other would swap their states for ever. */
            if (check->service->publish_at == 0)
                br_local_publish(local);
        }
        if (check->expires_at <= now && br_local_is_wrapped(check))
            br_local_give_up_wrapper(check);
        if (check->expires_at <= now)
            expire_check(check);
        if (check->deregister_at <= now && (check->wrapper != NULL || br_local_wrapper_keeps(local, check->service)))
            br_local_schedule_deregistration(check, BRUIT_HEALTH_CRITICAL);
        if (check->deregister_at <= now && confirm_failure(check)) {
            BR_LOG(local->agent, WARN, "Check %s was critical for longer than deregister_critical_service_after",
                   BR_ESCAPED(br_bytes_string(check->id)));
            size_t removed = check->service->view.check_count;
            br_local_drop_service(local, check->service);
            i = i > removed ? i - removed : 0;
        }
    }
}

static void on_local_timer(uv_timer_t *timer)
{
    struct br_local *local = BR_LIST_OF(timer, struct br_local, timer);
    bruit_time now = br_agent_now(local->agent);
    br_local_forgive_pause(local);
    local->awake_by = BRUIT_NEVER;
    local->timer_at = 0; /* ignores br_local_wake() until the next deadline is known */
    handle_due_checks(local, now);
    br_local_settle_wrappers(local);
    if (local->store != NULL && local->store->due_at <= now)
        br_local_on_store_due(local);
    br_local_publish(local);
    bruit_time next = br_time_min(local->aliases_at, local->store == NULL ? BRUIT_NEVER : local->store->due_at);
    next = br_time_min(next, local->hold_until);
    for (size_t i = 0; i < local->service_count; i++)
        next = br_time_min(next, local->services[i]->publish_at);
    for (size_t i = 0; i < local->check_count; i++)
        next = br_time_min(next, next_look_at(local->checks[i], now));
    BR_ASSERT(next > now);
    local->timer_at = BRUIT_NEVER;
    br_local_wake(local, next);
    br_agent_kick(local->agent);
}

/*
 * The pause may have begun up to a tick before the timer was due. That margin also lets the agent read the reports in
 * its sockets, which the loop does only after the timers.
 */
void br_local_forgive_pause(struct br_local *local)
{
    bruit_time now = br_agent_now(local->agent), lateness = br_time_since(local->awake_by, now);
    if (lateness <= LATENESS_MAX)
        return;
    local->awake_by = now;
    for (size_t i = 0; i < local->check_count; i++) {
        struct br_local_check *check = local->checks[i];
        bruit_time margin = br_time_min(br_time_min(lateness, TICK), MARGINS_MAX - check->pause_margin);
        check->pause_margin += margin;
        check->expires_at = br_time_add(check->expires_at, lateness + margin);
        check->deregister_at = br_time_add(check->deregister_at, lateness + margin);
    }
}

void br_local_wake(struct br_local *local, bruit_time time)
{
    if (time >= local->timer_at)
        return;
    local->timer_at = time;
    local->awake_by = br_time_min(local->awake_by, br_time_max(time, br_agent_now(local->agent)));
    br_agent_start_timer(local->agent, &local->timer, on_local_timer, br_time_since(br_agent_now(local->agent), time));
}
