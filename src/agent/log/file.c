/*
 * A log in a file; see file.h.
 *
 *     from       to        when
 *     OPEN       CLOSING   br_log_file_close
 *     CLOSING    CLOSED    the thread has written the last line
 */
#include "agent/log/file.h"

#include "base/check.h"
#include "text/blob.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#define CLOSE_TIMEOUT (5 * BRUIT_SECOND)

/* What the thread is to do next, in this order. */
struct batch {
    bool must_reopen;
    struct br_blob lines;
    uint64_t dropped; /* lines that found the queue full */
};

struct br_log_file {
    uv_thread_t thread;
    pthread_mutex_t lock; /* guards `state` and `queue` */
    uv_cond_t changed;
    enum { OPEN, CLOSING, CLOSED } state;
    struct batch queue;

    /* Only the thread uses the rest. */
    int fd;
    struct br_log_rotation rotation;
    uint64_t opened_at, size; /* by uv_hrtime(); bytes since then */
    uint64_t lost;            /* lines that are not reported yet */
    bool is_cut;              /* the file ends within a line */
    char path[];              /* empty: `fd` is the caller's */
};

/* Fails at once for a pipe without a reader. Writes to the descriptor block. */
static int open_log(struct br_log_file *file)
{
    struct br_blob name = BR_BLOB_EMPTY;
    bool rotates = file->rotation.age != 0;
    if (rotates)
        br_log_rotation_name(file->path, &name);
    int fd = open(rotates ? br_blob_string(&name) : file->path,
                  O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0640);
    br_blob_release(&name);
    file->opened_at = uv_hrtime();
    file->size = 0;
    if (fd >= 0)
        (void)fcntl(fd, F_SETFL, O_APPEND);
    if (fd >= 0 && rotates)
        br_log_rotation_prune(&file->rotation, file->path);
    return fd;
}

static bool is_rotation_due(const struct br_log_file *file)
{
    return file->rotation.age != 0 && (uv_hrtime() - file->opened_at >= file->rotation.age ||
                                       (file->rotation.bytes != 0 && file->size >= file->rotation.bytes));
}

/* Returns the number of lines that were not written completely. */
static uint64_t write_lines(struct br_log_file *file, struct bruit_bytes lines)
{
    uint64_t lost = 0;
    size_t done = 0;
    while (done < lines.size) {
        ssize_t size = write(file->fd, lines.data + done, lines.size - done);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            break;
        done += (size_t)size;
        file->size += (size_t)size;
        file->is_cut = lines.data[done - 1] != '\n';
    }
    for (; done < lines.size; done++)
        lost += lines.data[done] == '\n';
    return lost;
}

static void report_lost_lines(struct br_log_file *file)
{
    char line[128];
    if (file->lost == 0)
        return;
    (void)snprintf(line, sizeof line, "%s==> %llu lines were lost: the disk was full or too slow\n",
                   file->is_cut ? "\n" : "", (unsigned long long)file->lost);
    if (write_lines(file, br_bytes_string(line)) == 0)
        file->lost = 0;
}

static void write_batch(struct br_log_file *file, struct batch *batch)
{
    batch->must_reopen |= batch->lines.size > 0 && is_rotation_due(file);
    int fd = batch->must_reopen ? open_log(file) : -1;
    if (fd >= 0) {
        (void)close(file->fd);
        file->fd = fd;
    } else if (batch->must_reopen) {
        br_blob_printf(&batch->lines, "==> Failed to reopen %s, so the log continues here: %s\n", file->path,
                       strerror(errno));
    }
    report_lost_lines(file);
    file->lost += write_lines(file, br_blob_bytes(&batch->lines)) + batch->dropped;
    report_lost_lines(file);
    br_blob_release(&batch->lines);
}

static void run_writer(void *argument)
{
    struct br_log_file *file = argument;
    for (bool is_last = false; !is_last;) {
        uv_mutex_lock(&file->lock);
        while (file->state == OPEN && file->queue.lines.size == 0 && file->queue.dropped == 0)
            uv_cond_wait(&file->changed, &file->lock);
        struct batch batch = file->queue;
        file->queue = (struct batch){.dropped = 0};
        is_last = file->state == CLOSING;
        uv_mutex_unlock(&file->lock);
        write_batch(file, &batch);
    }
    if (file->path[0] != 0)
        (void)close(file->fd);
    uv_mutex_lock(&file->lock);
    file->state = CLOSED;
    uv_cond_signal(&file->changed);
    uv_mutex_unlock(&file->lock);
}

static int start_writer(struct br_log_file *file)
{
    int error = uv_cond_init(&file->changed);
    if (error != 0)
        return error;
    error = uv_thread_create(&file->thread, run_writer, file);
    if (error != 0)
        uv_cond_destroy(&file->changed);
    return error;
}

struct br_log_file *br_log_file_new(const char *path, int fd, struct br_log_rotation rotation)
{
    BR_ASSERT((path == NULL) == (fd >= 0));
    size_t size = path == NULL ? 1 : strlen(path) + 1;
    struct br_log_file *file = malloc(sizeof *file + size);
    if (file == NULL)
        return NULL;
    *file = (struct br_log_file){.lock = PTHREAD_MUTEX_INITIALIZER, .rotation = rotation};
    memcpy(file->path, path == NULL ? "" : path, size);
    file->fd = path == NULL ? fd : open_log(file);
    int error = file->fd < 0 ? errno : -start_writer(file);
    if (error == 0)
        return file;
    if (path != NULL && file->fd >= 0)
        (void)close(file->fd);
    free(file);
    errno = error;
    return NULL;
}

void br_log_file_add(struct br_log_file *file, const char *prefix, struct bruit_bytes text)
{
    struct br_blob *lines = &file->queue.lines;
    size_t size = strlen(prefix) + text.size + 1;
    uv_mutex_lock(&file->lock);
    BR_ASSERT(file->state == OPEN);
    if (lines->size + size <= BR_LOG_FILE_QUEUE_MAX && br_blob_reserve(lines, size) != NULL) {
        br_blob_text(lines, prefix);
        br_blob_add(lines, text);
        br_blob_text(lines, "\n");
    } else {
        file->queue.dropped++;
    }
    uv_mutex_unlock(&file->lock);
    uv_cond_signal(&file->changed);
}

void br_log_file_reopen(struct br_log_file *file)
{
    if (file == NULL || file->rotation.age != 0)
        return;
    BR_ASSERT(file->path[0] != 0);
    uv_mutex_lock(&file->lock);
    file->queue.must_reopen = true;
    uv_mutex_unlock(&file->lock);
}

void br_log_file_close(struct br_log_file *file)
{
    if (file == NULL)
        return;
    uv_mutex_lock(&file->lock);
    file->state = CLOSING;
    uv_cond_signal(&file->changed);
    while (file->state != CLOSED && uv_cond_timedwait(&file->changed, &file->lock, CLOSE_TIMEOUT) == 0)
        continue;
    bool is_closed = file->state == CLOSED;
    uv_mutex_unlock(&file->lock);
    if (!is_closed)
        return; /* the thread keeps its memory until the process ends */
    (void)uv_thread_join(&file->thread);
    uv_cond_destroy(&file->changed);
    uv_mutex_destroy(&file->lock);
    free(file);
}
