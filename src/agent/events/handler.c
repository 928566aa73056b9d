/* The queues of event handlers; see handler.h. */
#include "agent/events/handler.h"

#include "agent/common/text.h"
#include "base/check.h"
#include "base/list.h"
#include "text/libc.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LOG(handlers, level, ...) br_log((handlers)->log, BRUIT_TRACE_##level, "agent", __VA_ARGS__)

/* An event, formatted once for all handlers that want it. */
struct shared_event {
    uint32_t references;
    size_t size; /* as counted in handlers->bytes */
    const char *type;
    uint64_t query; /* the handle for a response; 0: not a query */
    struct br_blob query_name;
    struct br_script_input input;
};

struct job {
    struct br_list link;
    struct shared_event *event;
    uint64_t turn; /* among the jobs for member events, from 1; 0 for another event */
};

struct br_handler_queue {
    struct br_script script; /* points into `text`; first, for br_handlers_next() */
    struct br_handler_queue *next;
    struct br_handlers *handlers;
    struct br_blob text;
    bool is_configured; /* if not, it takes no new events and is freed when it is idle */
    bool is_claimed;    /* only within br_handlers_set() */
    struct br_list jobs;
    size_t job_count;
    size_t warned_count;          /* job_count at the last warning */
    struct shared_event *running; /* the event of `process`, or NULL */
    bool has_turn;                /* that is a member event */
    struct br_process process;
};

static void on_script_done(struct br_process *process);

/* Drops a reference to an event. The last one frees it. */
static void release_event(struct br_handlers *handlers, struct shared_event *event)
{
    BR_ASSERT(event->references > 0);
    if (--event->references > 0)
        return;
    BR_ASSERT(handlers->bytes >= event->size);
    handlers->bytes -= event->size;
    handlers->queries -= event->query != 0;
    br_blob_release(&event->query_name);
    br_blob_release(&event->input.variables);
    br_blob_release(&event->input.text);
    free(event);
}

/* Removes a job from its queue. The caller takes over the reference to its event. */
static struct shared_event *dequeue_event(struct br_handler_queue *queue, struct job *job)
{
    BR_ASSERT(queue->job_count > 0);
    br_list_remove(&job->link);
    struct shared_event *event = job->event;
    free(job);
    queue->handlers->stats.waiting--;
    if (--queue->job_count == 0)
        queue->warned_count = 0;
    return event;
}

/*
 * The oldest job that may start now, or NULL. A member event waits for all earlier ones, or the script for a leave
 * could undo what that for a later join did. User events and queries pass it meanwhile.
 */
static struct job *find_ready_job(const struct br_handlers *handlers, struct br_handler_queue *queue)
{
    if (queue->running != NULL || handlers->stats.running >= BR_HANDLERS_RUNNING_MAX)
        return NULL;
    BR_LIST_EACH_SAFE(link, &queue->jobs) {
        struct job *job = BR_LIST_OF(link, struct job, link);
        if (job->turn == 0 || job->turn == handlers->turns_ended + 1)
            return job;
    }
    return NULL;
}

/* Runs the handler's script for a job of its queue. */
static void start_script(struct br_handlers *handlers, struct br_handler_queue *queue, struct job *job)
{
    BR_ASSERT(queue->running == NULL);
    queue->has_turn = job->turn != 0;
    queue->running = dequeue_event(queue, job);
    queue->process = (struct br_process){.log = handlers->log, .on_done = on_script_done, .context = queue};
    queue->process.prelude = handlers->prelude;
    queue->process.command = queue->script.command;
    queue->process.timeout = handlers->timeout;
    handlers->stats.running++;
    handlers->stats.started++;
    br_process_start(&queue->process, handlers->loop, &queue->running->input);
}

/* Starts the scripts that may run now, and frees the idle queues of handlers that are no longer configured. */
static void schedule_queues(struct br_handlers *handlers)
{
    for (struct br_handler_queue **link = &handlers->queues, *queue; (queue = *link) != NULL;) {
        struct job *job = find_ready_job(handlers, queue);
        if (job != NULL)
            start_script(handlers, queue, job);
        if (queue->is_configured || queue->running != NULL || queue->job_count > 0) {
            link = &queue->next;
            continue;
        }
        *link = queue->next;
        br_blob_release(&queue->text);
        free(queue);
    }
}

/*
 * Claims the queue that `script` already has, or a new one. It goes to the end, because the handlers of a member event
 * run in the order of the configuration. Returns false without memory.
 */
static bool claim_queue(struct br_handlers *handlers, const struct br_script *script)
{
    struct br_handler_queue **link = &handlers->queues, *queue;
    struct br_blob text = BR_BLOB_EMPTY;
    br_blob_add(&text, script->event);
    br_blob_add(&text, script->name);
    br_blob_printf(&text, "=%s%c", script->command, 0);
    while ((queue = *link) != NULL &&
           (queue->is_claimed || !br_bytes_equal(br_blob_bytes(&queue->text), br_blob_bytes(&text))))
        link = &queue->next;
    if (queue == NULL && !text.failed && (queue = *link = calloc(1, sizeof *queue)) != NULL) {
        queue->handlers = handlers;
        queue->text = text;
        queue->script.event = br_bytes(text.data, script->event.size);
        queue->script.name = br_bytes(text.data + script->event.size, script->name.size);
        queue->script.command = (char *)text.data + script->event.size + script->name.size + 1;
        br_list_init(&queue->jobs);
    } else {
        br_blob_release(&text);
    }
    if (queue == NULL)
        return false;
    for (*link = queue->next; *link != NULL;)
        link = &(*link)->next;
    *link = queue;
    queue->next = NULL;
    queue->is_claimed = true;
    return true;
}

int br_handlers_set(struct br_handlers *handlers, const struct br_scripts *scripts)
{
    bool has_all = true;
    for (size_t i = 0; i < scripts->count && has_all; i++)
        has_all = claim_queue(handlers, &scripts->items[i]);
    for (struct br_handler_queue *queue = handlers->queues; queue != NULL; queue = queue->next) {
        if (has_all)
            queue->is_configured = queue->is_claimed;
        queue->is_claimed = false;
    }
    schedule_queues(handlers);
    return has_all ? 0 : BRUIT_ENOMEM;
}

const struct br_script *br_handlers_next(const struct br_handlers *handlers, const struct br_script *script)
{
    const struct br_handler_queue *queue =
        script == NULL ? handlers->queues : ((const struct br_handler_queue *)script)->next;
    while (queue != NULL && !queue->is_configured)
        queue = queue->next;
    return queue == NULL ? NULL : &queue->script;
}

void br_handlers_close(struct br_handlers *handlers)
{
    if (handlers->stats.waiting > 0)
        LOG(handlers, WARN, "%" PRIu64 " events that waited for handlers were dropped", handlers->stats.waiting);
    for (struct br_handler_queue *queue = handlers->queues; queue != NULL; queue = queue->next) {
        queue->is_configured = false;
        BR_LIST_EACH_SAFE(link, &queue->jobs)
            release_event(handlers, dequeue_event(queue, BR_LIST_OF(link, struct job, link)));
        if (queue->running != NULL)
            br_process_abandon(&queue->process);
    }
    BR_ASSERT(handlers->stats.waiting == 0);
    schedule_queues(handlers);
}

/* Formats an event for scripts, with one reference for the caller. Returns NULL without memory. */
static struct shared_event *share_event(struct br_handlers *handlers, const struct bruit_member *self,
                                        const struct br_event *event)
{
    struct shared_event *shared = malloc(sizeof *shared);
    if (shared == NULL)
        return NULL;
    *shared = (struct shared_event){.references = 1, .type = event->type};
    shared->input = br_script_input_format(event, self);
    if (event->query != NULL) {
        shared->query = event->query->handle;
        if (handlers->queries == 0 || event->query->deadline > handlers->queries_deadline)
            handlers->queries_deadline = event->query->deadline;
        handlers->queries += shared->query != 0;
        br_blob_add(&shared->query_name, event->name);
    }
    shared->size = sizeof *shared + shared->input.variables.capacity + shared->input.text.capacity;
    handlers->bytes += shared->size;
    if (!shared->input.variables.failed && !shared->input.text.failed)
        return shared;
    release_event(handlers, shared);
    return NULL;
}

/* Queues an event, or drops it if the queue is full. Backlog and drops are logged each time that they double. */
static void enqueue_event(struct br_handler_queue *queue, struct shared_event *event, bool is_member_event)
{
    struct br_handlers *handlers = queue->handlers;
    size_t factor = is_member_event ? 2 : 1; /* a flood of user events must not displace them */
    bool has_room =
        queue->job_count < factor * BR_HANDLER_WAITING_MAX && handlers->bytes <= factor * BR_HANDLERS_BYTES_MAX;
    struct job *job = has_room ? malloc(sizeof *job) : NULL;
    if (job == NULL) {
        uint64_t dropped = ++handlers->stats.dropped;
        if ((dropped & (dropped - 1)) == 0)
            LOG(handlers, ERROR, "too many events wait for script '%.*s': %" PRIu64 " events were dropped so far",
                BR_PRINT_BYTES(br_script_name(queue->script.command)), dropped);
        return;
    }
    job->event = event;
    job->turn = is_member_event ? ++handlers->turns_given : 0;
    event->references++;
    br_list_push_back(&queue->jobs, &job->link);
    handlers->stats.waiting++;
    if (++queue->job_count >= 16 && queue->job_count >= 2 * queue->warned_count) {
        queue->warned_count = queue->job_count;
        LOG(handlers, WARN, "%zu events wait for script '%.*s'", queue->job_count,
            BR_PRINT_BYTES(br_script_name(queue->script.command)));
    }
}

void br_handlers_deliver(struct br_handlers *handlers, const struct bruit_member *self, const struct br_event *event)
{
    struct shared_event *shared = NULL;
    for (struct br_handler_queue *queue = handlers->queues; queue != NULL; queue = queue->next) {
        if (!queue->is_configured || !br_script_wants(&queue->script, br_bytes_string(event->type), event->name))
            continue;
        if (shared == NULL && (shared = share_event(handlers, self, event)) == NULL)
            LOG(handlers, ERROR, "an event was lost: out of memory");
        else
            enqueue_event(queue, shared, event->members != NULL);
    }
    if (shared != NULL)
        release_event(handlers, shared);
    schedule_queues(handlers);
}

/* The last line of `text` that is not empty, without its line end. */
static struct bruit_bytes last_line(struct bruit_bytes text)
{
    while (text.size > 0 && text.data[text.size - 1] == '\n')
        text.size--;
    const uint8_t *end = text.size == 0 ? NULL : memrchr(text.data, '\n', text.size);
    return end == NULL ? text : br_bytes(end + 1, text.size - (size_t)(end + 1 - text.data));
}

/* Counts and logs a run that did not succeed, with the last line of its output, which usually has the cause. */
static void report_failure(struct br_handlers *handlers, const struct br_process *process)
{
    char reason[96], line[BR_LOG_SHOWN_MAX];
    const char *advice = process->exit_status == 126   ? " (not executable: try chmod +x)"
                         : process->exit_status == 127 ? " (not found: check the path and the #! line)"
                                                       : "";
    (void)br_log_shown(last_line(br_blob_bytes(&process->output)), line);
    if (process->error == UV_ETIMEDOUT)
        (void)snprintf(reason, sizeof reason, "it did not end within %s", BR_DURATION_TEXT(handlers->timeout));
    else if (process->error != 0)
        (void)uv_strerror_r(process->error, reason, sizeof reason);
    else if (process->signal != 0)
        (void)snprintf(reason, sizeof reason, "signal: %s", strsignal(process->signal));
    else
        (void)snprintf(reason, sizeof reason, "exit status %d%s", process->exit_status, advice);
    handlers->stats.killed += process->error == UV_ETIMEDOUT;
    handlers->stats.failed += process->error != UV_ETIMEDOUT;
    LOG(handlers, ERROR, "Error invoking script '%.*s': %s%s%s", BR_PRINT_BYTES(br_script_name(process->command)),
        reason, line[0] != 0 ? "; last output: " : "", line);
}

/* Logs the result of a run. The output of a successful run for a query is the response. */
static void report_result(struct br_handlers *handlers, struct br_process *process, const struct shared_event *event)
{
    struct bruit_bytes name = br_script_name(process->command);
    if (handlers->measure != NULL)
        handlers->measure(handlers->context, name, uv_hrtime() - process->started);
    if (process->output_total > BR_HANDLER_OUTPUT_MAX)
        LOG(handlers, WARN, "Script '%.*s' generated %" PRIu64 " bytes of output, truncated to %d",
            BR_PRINT_BYTES(name), process->output_total, BR_HANDLER_OUTPUT_MAX);
    LOG(handlers, DEBUG, "Event '%s' script output: %s", event->type, br_blob_string(&process->output));
    if (process->error != 0 || process->signal != 0 || process->exit_status != 0)
        report_failure(handlers, process);
    else if (event->query != 0 && process->output.size > 0)
        handlers->respond(handlers->context, event->query, br_blob_bytes(&event->query_name),
                          br_blob_bytes(&process->output));
}

/* Reports a finished run, and starts the next scripts. */
static void on_script_done(struct br_process *process)
{
    struct br_handler_queue *queue = process->context;
    struct br_handlers *handlers = queue->handlers;
    BR_ASSERT(queue->running != NULL);
    if (process->error != UV_ECANCELED)
        report_result(handlers, process, queue->running);
    br_blob_release(&process->output);
    release_event(handlers, queue->running);
    queue->running = NULL;
    handlers->turns_ended += queue->has_turn;
    handlers->stats.running--;
    schedule_queues(handlers);
}
