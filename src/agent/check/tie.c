/* Follows the process of a service; see tie.h. */
#include "agent/check/tie.h"

#include "agent/check/kind.h"
#include "agent/check/pid.h"
#include "agent/config/why.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef __APPLE__
#define st_mtim st_mtimespec
#endif

/* The kernel stamps files with a clock that lags by up to 10 ms. */
#define FILE_CLOCK_LAG (10 * BRUIT_MILLISECOND)

/* Only after a failure of the system, such as a lack of descriptors, does a tie look again by itself. */
#define RETRY_MS 1000

struct br_tie {
    uv_timer_t timer;
    br_tie_fn *on_result;
    void *context;
    int fixed_number;                   /* 0: the file says it */
    int number;                         /* of the running process, or 0 */
    int fd;                             /* its handle */
    uv_poll_t *poll;                    /* owned; watches `fd`; NULL if no process runs */
    char identity[BR_PID_IDENTITY_MAX]; /* of the last process that was believed */
    uv_fs_event_t *folder; /* owned, or NULL; the deepest folder of a PID file's path that exists */
    size_t name_offset;    /* in `path`, of the entry of that folder that leads to the file */
    char path[];
};

static void review_tie(struct br_tie *tie);

static void on_tie_timer(uv_timer_t *timer)
{
    review_tie(timer->data);
}

/* ------------------------------------------------------------------ the process */

static void release_process(struct br_tie *tie)
{
    if (tie->poll == NULL)
        return;
    br_runner_poll_free(tie->poll);
    (void)close(tie->fd);
    tie->poll = NULL;
    tie->number = 0;
}

static void on_process_ended(uv_poll_t *poll, int status, int events)
{
    struct br_tie *tie = poll->data;
    (void)status, (void)events;
    release_process(tie);
    review_tie(tie); /* the file may name a successor already */
}

/* The latest time at which the file can have been written. Some file systems store whole seconds. */
static bruit_time latest_write(const struct stat *file)
{
    return (bruit_time)file->st_mtim.tv_sec * BRUIT_SECOND + (bruit_time)file->st_mtim.tv_nsec +
           (file->st_mtim.tv_nsec == 0 ? BRUIT_SECOND : FILE_CLOCK_LAG);
}

/* Makes the process with this number ours, if it is believed. `written_at` is 0 if no file names it. */
static int adopt_process(struct br_tie *tie, int number, bruit_time written_at, char *why)
{
    struct br_pid pid;
    int error = br_pid_open(&pid, number, why);
    if (error != 0)
        return error;
    bool is_believed = strcmp(pid.identity, tie->identity) == 0 || pid.started_at <= written_at;
    uv_poll_t *poll = is_believed ? br_runner_poll_new(tie->timer.loop, pid.fd, tie) : NULL;
    if (poll == NULL) {
        (void)close(pid.fd);
        if (is_believed)
            return br_why(why, BRUIT_ENOMEM, "The agent has no memory to watch process %d", number);
        if (written_at == 0)
            return br_why(why, BRUIT_ENOENT, "Process %d has ended, and another has its number now", number);
        return br_why(why, BRUIT_ENOENT, "Process %d is not the service: it started after %.300s was written",
                      number, tie->path);
    }
    release_process(tie);
    tie->number = number;
    tie->fd = pid.fd;
    tie->poll = poll;
    memcpy(tie->identity, pid.identity, sizeof tie->identity);
    (void)uv_poll_start(poll, UV_READABLE, on_process_ended);
    return 0;
}

/* ------------------------------------------------------------------ the file */

/* The number is on the first line; PostgreSQL writes more. No other content is shown, since clients name the file. */
static int read_pid_file(const char *path, int *number, bruit_time *written_at, char *why)
{
    char text[32] = "";
    struct stat file;
    /* Opening a device or a pipe can block, or have effects. */
    if (stat(path, &file) == 0 && !S_ISREG(file.st_mode))
        return br_why(why, BRUIT_ENOENT, "%.300s is not a regular file", path);
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0)
        return br_why(why, errno == ENOENT || errno == ENOTDIR ? BRUIT_ENOENT : BRUIT_EIO,
                      "Cannot read %.300s: %s", path, strerror(errno));
    bool is_read = read(fd, text, sizeof text - 1) > 0 && fstat(fd, &file) == 0;
    (void)close(fd);
    text[strcspn(text, "\n")] = 0;
    *number = is_read ? br_pid_parse(text) : 0;
    *written_at = is_read ? latest_write(&file) : 0;
    return *number != 0 ? 0 : br_why(why, BRUIT_ENOENT, "%.300s holds no process number", path);
}

static void release_folder(struct br_tie *tie)
{
    if (tie->folder == NULL)
        return;
    tie->folder->data = tie->folder;
    uv_close((uv_handle_t *)tie->folder, br_runner_free_handle_data);
    tie->folder = NULL;
}

/* A write to another file of the folder, such as a log, is no news. The removal of the folder itself is a rename. */
static void on_folder_changed(uv_fs_event_t *folder, const char *name, int events, int status)
{
    struct br_tie *tie = folder->data;
    const char *ours = tie->path + tie->name_offset;
    if (status != 0 || name == NULL || events & UV_RENAME || strncmp(name, ours, strcspn(ours, "/")) == 0)
        (void)uv_timer_start(&tie->timer, on_tie_timer, 0, 0); /* libuv is still walking its watches */
}

/*
 * Watches the folder of the PID file. systemd removes and makes that folder with the service, so while it is missing,
 * the nearest one above it is watched.
 */
static int watch_folder(struct br_tie *tie, char *why)
{
    char folder[PATH_MAX];
    struct stat next;
    int error = UV_ENOENT;
    release_folder(tie);
    tie->folder = malloc(sizeof *tie->folder);
    if (tie->folder == NULL)
        return br_why(why, BRUIT_ENOMEM, "The agent has no memory to watch %.300s", tie->path);
    (void)uv_fs_event_init(tie->timer.loop, tie->folder);
    tie->folder->data = tie;
    (void)snprintf(folder, sizeof folder, "%s", tie->path);
    bool has_climbed = false;
    for (char *slash;
         (error == UV_ENOENT || error == UV_ENOTDIR) && (slash = strrchr(folder, '/')) != NULL;) {
        has_climbed = strlen(folder) < strlen(tie->path);
        tie->name_offset = (size_t)(slash + 1 - folder);
        *slash = 0;
        error = uv_fs_event_start(tie->folder, on_folder_changed, slash == folder ? "/" : folder, 0);
    }
    if (error != 0)
        return br_why(why, BRUIT_EIO, "Cannot watch the folder of %.300s: %s", tie->path, uv_strerror(error));
    /* The missing folder may have been made before the watch began. */
    folder[tie->name_offset - 1] = '/';
    if (has_climbed && stat(folder, &next) == 0 && S_ISDIR(next.st_mode))
        (void)uv_timer_start(&tie->timer, on_tie_timer, 0, 0);
    return 0;
}

/* ------------------------------------------------------------------ the tie */

static int follow_pid_file(struct br_tie *tie, char *why)
{
    char unused[BR_WHY_MAX];
    int number = 0;
    bruit_time written_at = 0;
    int watch_error = watch_folder(tie, why);
    int error = read_pid_file(tie->path, &number, &written_at, watch_error == 0 ? why : unused);
    if (error == 0 && number != tie->number)
        error = adopt_process(tie, number, written_at, why);
    return watch_error != 0 ? watch_error : error;
}

static int follow_number(struct br_tie *tie, char *why)
{
    struct stat file;
    bool needs_file = tie->identity[0] == 0 && stat(tie->path, &file) == 0;
    return tie->poll != NULL
               ? 0
               : adopt_process(tie, tie->fixed_number, needs_file ? latest_write(&file) : 0, why);
}

/* A process that runs stays ours until it ends or the file names another, also if the file is empty or gone. */
static void review_tie(struct br_tie *tie)
{
    char output[BR_WHY_MAX];
    int error = tie->fixed_number == 0 ? follow_pid_file(tie, output) : follow_number(tie, output);
    if (error != 0 && error != BRUIT_ENOENT)
        (void)uv_timer_start(&tie->timer, on_tie_timer, RETRY_MS, 0);
    if (tie->poll != NULL)
        (void)snprintf(output, sizeof output, "Process %d runs", tie->number);
    tie->on_result(tie->context, tie->poll == NULL ? "" : tie->identity, output);
}

struct br_tie *br_tie_start(uv_loop_t *loop, const struct br_tie_config *config, br_tie_fn *on_result,
                            void *context)
{
    BR_ASSERT(config->number > 0 || config->path[0] == '/');
    size_t size = strlen(config->path) + 1;
    struct br_tie *tie = calloc(1, sizeof *tie + size);
    if (tie == NULL)
        return NULL;
    (void)uv_timer_init(loop, &tie->timer);
    tie->timer.data = tie;
    tie->on_result = on_result;
    tie->context = context;
    tie->fixed_number = config->number;
    memcpy(tie->path, config->path, size);
    br_tie_recall(tie, config->identity);
    return tie;
}

void br_tie_recall(struct br_tie *tie, const char *identity)
{
    if (tie->poll != NULL)
        return;
    (void)snprintf(tie->identity, sizeof tie->identity, "%s", identity);
    review_tie(tie);
}

void br_tie_stop(struct br_tie *tie)
{
    if (tie == NULL)
        return;
    release_process(tie);
    release_folder(tie);
    uv_close((uv_handle_t *)&tie->timer, br_runner_free_handle_data);
}
