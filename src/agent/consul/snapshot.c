/*
 * /v1/snapshot: the agent runs its own program as `bruit backup` for GET, and as `bruit restore -prune` for PUT.
 *
 * So a snapshot follows the rules of those commands, and reaches the loop only as their small requests. A backup is
 * passed on as fast as its client reads. An upload is kept whole, because a restore checks all of it before it writes.
 */
#include "agent/consul/consul.h"

#include "agent/consul/feature.h"
#include "agent/consul/servers.h"
#include "agent/core/caveat.h"
#include "agent/events/spawn.h"
#include "agent/http/feature.h"
#include "agent/rpc/child.h"
#include "module/kv_hidden.h"

#include <bruit/tls.h>

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* Each is a process with four connections. Two restores at once would undo each other's writes. */
#define SNAPSHOT_SAVES_MAX 8
#define SNAPSHOT_RESTORES_MAX 1

/* What a backup has besides keys and values: the head of each record, and revocations with their undos. */
#define UPLOAD_RECORD_SIZE 32
#define UPLOAD_NOTES_SIZE ((uint64_t)2 * BRUIT_TLS_NOTES_SIZE_MAX)

/* Bytes at the end of the command's messages that are kept. */
#define SNAPSHOT_REPORT_MAX 32768

/* The sockets to the command. A restore writes nothing to CHANNEL_BACKUP. */
enum snapshot_channel { CHANNEL_BACKUP, CHANNEL_REPORT, CHANNEL_RPC, CHANNEL_COUNT };

/* It is freed when its request has ended and its handles are closed. */
struct snapshot_job {
    struct br_list link;
    struct br_agent *agent;
    struct br_http_request *request; /* NULL once it is answered, or its client has gone */
    bool is_restore, is_streaming, has_succeeded;
    bool only_reads; /* its client may not write, so the command gets no credentials */
    int upload_fd;   /* or -1 */
    uint64_t upload_size, upload_size_max;
    struct br_spawned process;
    uv_poll_t channels[CHANNEL_COUNT]; /* the `data` of each is this job while it is open, and otherwise NULL */
    unsigned handle_count;             /* the open channels, and the process while its exit is awaited */
    struct br_blob report;
};

/* ------------------------------------------------------------------ the end of a job */

static void free_snapshot_job(struct snapshot_job *job)
{
    BR_ASSERT(job->handle_count == 0);
    br_list_remove(&job->link);
    if (job->upload_fd >= 0)
        (void)close(job->upload_fd);
    br_blob_release(&job->report);
    free(job);
}

/* A command ends with its result or its error. */
static struct bruit_bytes last_report_line(const struct br_blob *report)
{
    size_t end = report->size - (report->size > 0 && report->data[report->size - 1] == '\n'), start = end;
    while (start > 0 && report->data[start - 1] != '\n')
        start--;
    return start == end ? br_bytes_text("The command gave no reason") : br_bytes(report->data + start, end - start);
}

static void answer_snapshot_request(struct snapshot_job *job)
{
    struct br_http_request *request = job->request;
    struct bruit_bytes result = last_report_line(&job->report);
    if (job->has_succeeded && job->is_restore)
        BR_LOG(job->agent, INFO, "Restored a snapshot");
    else if (!job->has_succeeded && (job->is_restore || request != NULL))
        BR_LOG(job->agent, WARN, "Failed to %s a snapshot: %.*s", job->is_restore ? "restore" : "save",
               BR_PRINT_BYTES(result));
    if (request == NULL)
        return;
    request->on_close = request->on_drained = NULL;
    if (!job->has_succeeded && job->is_streaming) {
        br_http_break_stream(request);
    } else if (!job->has_succeeded) {
        br_http_fail(request, 500, "%.*s", BR_PRINT_BYTES(result));
    } else if (job->is_restore) {
        request->content_type = BR_HTTP_TEXT;
        br_blob_add(&request->json.out, br_blob_bytes(&job->report));
    }
    br_http_finish(request);
}

static void release_snapshot_handle(struct snapshot_job *job)
{
    if (--job->handle_count > 0)
        return;
    answer_snapshot_request(job);
    free_snapshot_job(job);
}

static void on_snapshot_handle_closed(uv_handle_t *handle)
{
    struct snapshot_job *job = handle->data;
    handle->data = NULL;
    release_snapshot_handle(job);
}

static bool is_snapshot_handle_open(const void *handle)
{
    return uv_handle_get_data(handle) != NULL && !uv_is_closing(handle);
}

static void close_snapshot_handle(void *handle)
{
    int fd = -1;
    if (!is_snapshot_handle_open(handle))
        return;
    (void)uv_fileno(handle, &fd); /* it is open */
    uv_close(handle, on_snapshot_handle_closed);
    (void)close(fd);
}

/* The exit of the process is still awaited, or it would stay as a zombie. */
static void kill_snapshot_command(struct snapshot_job *job)
{
    if (job->process.on_exit != NULL)
        (void)kill(job->process.pid, SIGKILL);
    for (size_t i = 0; i < CHANNEL_COUNT; i++)
        close_snapshot_handle(&job->channels[i]);
}

/* A restore goes on without its client, because half of one is worse than all or none. */
static void on_snapshot_request_closed(struct br_http_request *request)
{
    struct snapshot_job *job = request->context;
    job->request = NULL;
    request->on_drained = NULL;
    br_http_break_stream(request);
    if (job->handle_count == 0)
        free_snapshot_job(job);
    else if (!job->is_restore)
        kill_snapshot_command(job);
}

void br_consul_stop_snapshots(struct br_consul *consul)
{
    BR_LIST_EACH_SAFE(link, &consul->snapshots) {
        struct snapshot_job *job = BR_LIST_OF(link, struct snapshot_job, link);
        br_blob_text(&job->report, "\nThe agent has stopped in the middle: try again");
        job->has_succeeded &= job->is_restore; /* the rest of a backup may be unread */
        kill_snapshot_command(job);
        if (job->process.on_exit == NULL)
            continue;
        br_spawn_forget(&job->process);
        release_snapshot_handle(job);
    }
}

/* ------------------------------------------------------------------ the command */

static void on_snapshot_channel(uv_poll_t *channel, int status, int events);

static void on_snapshot_drained(struct br_http_request *request)
{
    uv_poll_t *channel = &((struct snapshot_job *)request->context)->channels[CHANNEL_BACKUP];
    if (is_snapshot_handle_open(channel))
        (void)uv_poll_start(channel, UV_READABLE, on_snapshot_channel);
}

/* The command writes only after it has accepted this agent, so its refusals still get a status. */
static void begin_snapshot_stream(struct snapshot_job *job)
{
    struct br_http_request *request = job->request;
    uint64_t hidden = br_kv_count_hidden(job->agent->engine);
    job->is_streaming = true;
    br_http_stream_text(request, &((struct br_consul *)request->state)->snapshot_requests);
    request->content_type = "application/octet-stream";
    request->on_drained = on_snapshot_drained;
    br_consul_add_read_headers(request, br_consul_next_index(request->agent));
    br_http_add_header(request, "X-Bruit-Caveat", "%s",
                       br_caveat_word(br_caveat_of(job->agent->engine, br_agent_now(job->agent))));
    if (hidden > 0)
        br_http_add_header(request, "X-Bruit-Hidden", "%" PRIu64, hidden);
}

static void pass_backup_on(struct snapshot_job *job, struct bruit_bytes bytes)
{
    BR_ASSERT(job->request != NULL);
    if (br_list_is_empty(&job->request->link)) /* its connection is broken, and `on_close` follows */
        return;
    if (!job->is_streaming)
        begin_snapshot_stream(job);
    br_http_send_text(job->request, bytes);
    if (!br_http_is_writable(job->request))
        (void)uv_poll_stop(&job->channels[CHANNEL_BACKUP]);
    br_agent_kick(job->agent); /* for br_caveat_of() */
}

/* Returns false at the end. */
static bool read_snapshot_output(struct snapshot_job *job, enum snapshot_channel channel, int fd)
{
    uint8_t block[65536];
    ssize_t size = read(fd, block, sizeof block);
    if (size <= 0)
        return size < 0 && (errno == EAGAIN || errno == EINTR);
    if (channel == CHANNEL_BACKUP)
        pass_backup_on(job, br_bytes(block, (size_t)size));
    else
        br_blob_add(&job->report, br_bytes(block, (size_t)size));
    if (job->report.size > SNAPSHOT_REPORT_MAX)
        br_blob_consume(&job->report, job->report.size - SNAPSHOT_REPORT_MAX);
    return true;
}

static void on_snapshot_channel(uv_poll_t *channel, int status, int events)
{
    struct snapshot_job *job = channel->data;
    enum snapshot_channel which = (enum snapshot_channel)(channel - job->channels);
    int fd = -1;
    (void)events;
    (void)uv_fileno((uv_handle_t *)channel, &fd); /* it is open */
    if (status != 0 || !(which == CHANNEL_RPC ? br_rpc_accept_child(job->agent->rpc, fd, job->only_reads)
                                              : read_snapshot_output(job, which, fd)))
        close_snapshot_handle(channel);
}

static void on_snapshot_exit(struct br_spawned *process, int status, int signal_number)
{
    struct snapshot_job *job = BR_LIST_OF(process, struct snapshot_job, process);
    job->has_succeeded = status == 0 && signal_number == 0;
    if (signal_number != 0)
        br_blob_printf(&job->report, "\nSignal %d has ended the command in the middle: try again", signal_number);
    release_snapshot_handle(job);
}

/* Returns the command's end, or libuv's error. */
static int open_snapshot_channel(struct snapshot_job *job, uv_poll_t *channel)
{
    int ends[2];
    int error = uv_socketpair(SOCK_STREAM, 0, ends, UV_NONBLOCK_PIPE, 0);
    if (error != 0)
        return error;
    if ((error = uv_poll_init(&job->agent->loop, channel, ends[0])) != 0) {
        (void)close(ends[0]);
        (void)close(ends[1]);
        return error;
    }
    channel->data = job;
    job->handle_count++;
    (void)uv_poll_start(channel, UV_READABLE, on_snapshot_channel);
    return ends[1];
}

/* Returns 0 or libuv's error. */
static int spawn_snapshot_command(struct snapshot_job *job, const int ends[CHANNEL_COUNT])
{
    char program[PATH_MAX] = "/proc/self/exe"; /* this release, also after an upgrade has replaced its file */
    char address[] = "-rpc-addr=" BR_RPC_PARENT_ADDRESS;
    char *stale = br_http_param(job->request, "stale") != NULL ? "-stale" : "-stale=false";
    char *backup[] = {"bruit", "backup", address, "-rpc-auth=", stale, "-", NULL};
    char *restore[] = {"bruit", "restore", address, "-rpc-auth=", stale, "-prune", "-prefix=", "-", NULL, NULL};
    if (br_http_param(job->request, "ack") != NULL) /* it is 1, and this command takes flags behind its file */
        restore[8] = "-ack=1";
    const struct br_spawn_options options = {
        .path = program,
        .args = job->is_restore ? restore : backup,
        .descriptors = {[STDIN_FILENO] = job->upload_fd,
                        [STDOUT_FILENO] = ends[job->is_restore ? CHANNEL_REPORT : CHANNEL_BACKUP],
                        [STDERR_FILENO] = ends[CHANNEL_REPORT],
                        [BR_RPC_PARENT_FD] = ends[CHANNEL_RPC]},
        .descriptor_count = BR_RPC_PARENT_FD + 1,
        .on_exit = on_snapshot_exit};
#ifndef __linux__
    (void)uv_exepath(program, &(size_t){sizeof program}); /* else the start fails */
#endif
    int error = br_spawn(&job->process, &job->agent->loop, &options);
    job->handle_count += error == 0;
    return error;
}

static void start_snapshot_command(struct snapshot_job *job)
{
    struct br_consul *consul = job->request->state;
    int ends[CHANNEL_COUNT], error = 0;
    for (size_t i = 0; i < CHANNEL_COUNT; i++)
        if ((ends[i] = open_snapshot_channel(job, &job->channels[i])) < 0)
            error = ends[i];
    if (error == 0)
        error = spawn_snapshot_command(job, ends);
    for (size_t i = 0; i < CHANNEL_COUNT; i++)
        if (ends[i] >= 0)
            (void)close(ends[i]);
    if (error != 0)
        br_blob_printf(&job->report, "The agent cannot start its own program: %s", uv_strerror(error));
    br_http_suspend(job->request, &consul->snapshot_requests, 0, NULL);
    if (job->handle_count > 0)
        return;
    answer_snapshot_request(job);
    free_snapshot_job(job);
}

/* ------------------------------------------------------------------ requests */

/* Returns the request's job, which the first call makes; or NULL with the answer written. */
static struct snapshot_job *snapshot_job_of(struct br_http_request *request)
{
    struct br_consul *consul = request->state;
    bool is_restore = request->method == BR_HTTP_PUT;
    unsigned count = 0, max = is_restore ? SNAPSHOT_RESTORES_MAX : SNAPSHOT_SAVES_MAX;
    if (request->context != NULL)
        return request->context;
    BR_LIST_EACH(link, &consul->snapshots) {
        count += BR_LIST_OF(link, struct snapshot_job, link)->is_restore == is_restore;
    }
    if (count >= max) {
        br_http_fail(request, 429, "This agent %s: try again later",
                     is_restore ? "is restoring another snapshot" : "is saving too many snapshots");
        return NULL;
    }
    struct snapshot_job *job = malloc(sizeof *job);
    if (job == NULL) {
        br_http_fail(request, 500, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return NULL;
    }
    *job =
        (struct snapshot_job){.agent = request->agent, .request = request, .is_restore = is_restore, .upload_fd = -1};
    br_list_push_back(&consul->snapshots, &job->link);
    request->context = job;
    request->on_close = on_snapshot_request_closed;
    return job;
}

/* The file is in memory, because a disk could block the loop, and a container may have no folder to write to. */
static int open_upload(void)
{
#ifdef __linux__
    return memfd_create("snapshot", MFD_CLOEXEC);
#else
    errno = ENOSYS;
    return -1;
#endif
}

bool br_consul_receive_snapshot(struct br_http_request *request, struct bruit_bytes piece)
{
    struct bruit_kv_stat stat = {.bytes_max = 0};
    struct snapshot_job *job = snapshot_job_of(request);
    if (job == NULL)
        return false;
    if (job->upload_fd < 0) {
        (void)bruit_kv_stat(request->agent->engine, &stat); /* the agent has the module */
        job->upload_size_max = stat.bytes_max + stat.keys_max * UPLOAD_RECORD_SIZE + UPLOAD_NOTES_SIZE;
        job->upload_fd = open_upload();
    }
    if (job->upload_size + piece.size > job->upload_size_max) {
        br_http_fail(request, 413, "The snapshot is larger than this agent's store: raise kv_memory on all agents");
        return false;
    }
    if (job->upload_fd < 0 ||
        pwrite(job->upload_fd, piece.data, piece.size, (off_t)job->upload_size) != (ssize_t)piece.size) {
        br_http_fail(request, 500, "The agent cannot hold the snapshot (%s): use \"bruit restore\"", strerror(errno));
        return false;
    }
    job->upload_size += piece.size;
    return true;
}

static bool admit_snapshot(struct br_http_request *request)
{
    uint32_t ack;
    if (!br_consul_check_scope(request) || !br_gate_http(request))
        return false;
    return request->method != BR_HTTP_PUT ||
           (br_consul_read_ack(request, &ack) && (ack == 1 || br_consul_require_majority(request)));
}

void br_consul_serve_snapshot(struct br_http_request *request)
{
    struct snapshot_job *job = admit_snapshot(request) ? snapshot_job_of(request) : NULL;
    if (job == NULL)
        return;
    if (job->is_restore)
        BR_LOG(request->agent, INFO, "Restoring a snapshot of %" PRIu64 " bytes for %s at %s", job->upload_size,
               br_http_token(request)->label, BR_ADDR_TEXT(br_http_peer(request)));
    job->only_reads = !br_http_token(request)->writes_all || !br_http_takes_writes(request);
    start_snapshot_command(job);
}
