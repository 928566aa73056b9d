/* posix_spawn() on a loop; see spawn.h. */
#include "agent/events/spawn.h"

#include "base/check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/syscall.h>
#endif

#ifndef POSIX_SPAWN_SETSID
#define POSIX_SPAWN_SETSID POSIX_SPAWN_SETPGROUP /* FreeBSD has no such flag */
#endif

#ifndef __GLIBC__
extern char **environ;
#endif

/*
 * All programs share one handle for SIGCHLD, which exists while one runs. With a handle each, hundreds of exits at once
 * would overflow libuv's pipe for signals, and some would go unnoticed.
 */
struct exit_watch {
    uv_signal_t signal;
    struct br_list running;
};

static _Thread_local struct exit_watch *exit_watch;

/* ------------------------------------------------------------------ exits */

static void free_exit_watch(uv_handle_t *handle)
{
    free(BR_LIST_OF(handle, struct exit_watch, signal));
}

static void close_idle_exit_watch(void)
{
    if (!br_list_is_empty(&exit_watch->running))
        return;
    uv_close((uv_handle_t *)&exit_watch->signal, free_exit_watch);
    exit_watch = NULL;
}

void br_spawn_forget(struct br_spawned *spawned)
{
    if (spawned->on_exit == NULL)
        return;
    spawned->on_exit = NULL;
    br_list_remove(&spawned->link);
    close_idle_exit_watch();
}

static struct br_spawned *find_exited(int *status)
{
    BR_LIST_EACH(link, &exit_watch->running) {
        struct br_spawned *spawned = BR_LIST_OF(link, struct br_spawned, link);
        if (waitpid(spawned->pid, status, WNOHANG) == spawned->pid)
            return spawned;
    }
    return NULL;
}

/* One signal may stand for several exits. Each search begins anew, because `on_exit` may change the list. */
static void collect_exits(uv_signal_t *handle, int number)
{
    int status;
    (void)handle;
    BR_ASSERT(number == SIGCHLD);
    for (struct br_spawned *spawned; exit_watch != NULL && (spawned = find_exited(&status)) != NULL;) {
        void (*report)(struct br_spawned *, int, int) = spawned->on_exit;
        br_spawn_forget(spawned);
        report(spawned, WIFEXITED(status) ? WEXITSTATUS(status) : 0, WIFSIGNALED(status) ? WTERMSIG(status) : 0);
    }
}

static int open_exit_watch(uv_loop_t *loop)
{
    BR_ASSERT(exit_watch == NULL || exit_watch->signal.loop == loop);
    if (exit_watch != NULL)
        return 0;
    struct exit_watch *watch = calloc(1, sizeof *watch);
    int error = watch == NULL ? UV_ENOMEM : uv_signal_init(loop, &watch->signal);
    if (error != 0) {
        free(watch);
        return error;
    }
    br_list_init(&watch->running);
    exit_watch = watch;
    error = uv_signal_start(&watch->signal, collect_exits, SIGCHLD);
    if (error != 0)
        close_idle_exit_watch();
    return error;
}

bool br_spawn_is_awaited(pid_t pid)
{
    if (exit_watch == NULL)
        return false;
    BR_LIST_EACH(link, &exit_watch->running) {
        if (BR_LIST_OF(link, struct br_spawned, link)->pid == pid)
            return true;
    }
    return false;
}

/* ------------------------------------------------------------------ the start */

/* Libraries open descriptors that a program would inherit: libcurl 7.88 has a socket pair. */
static void close_descriptors_on_exec(void)
{
#ifdef SYS_close_range
    const unsigned close_range_cloexec = 4;
    if (syscall(SYS_close_range, STDERR_FILENO + 1, ~0u, close_range_cloexec) == 0)
        return;
#endif
    DIR *listing = opendir("/dev/fd");
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (fd > STDERR_FILENO)
            (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    }
    (void)closedir(listing);
}

/*
 * The functions below return 0 or an errno. A descriptor with a low number could be overwritten before its own turn,
 * so the program takes it from a copy, which the caller closes.
 */
static int add_descriptors(posix_spawn_file_actions_t *actions, const struct br_spawn_options *options, int *copies)
{
    int error = 0;
    for (int i = 0; i < options->descriptor_count && error == 0; i++) {
        int fd = options->descriptors[i];
        if (fd >= 0 && fd < options->descriptor_count &&
            (fd = copies[i] = fcntl(fd, F_DUPFD_CLOEXEC, options->descriptor_count)) < 0)
            return errno;
        error = fd < 0 ? posix_spawn_file_actions_addopen(actions, i, "/dev/null", O_RDONLY, 0)
                       : posix_spawn_file_actions_adddup2(actions, fd, i);
    }
    return error;
}

static int spawn_in_session(pid_t *pid, const struct br_spawn_options *options,
                            const posix_spawn_file_actions_t *actions)
{
    posix_spawnattr_t attributes;
    sigset_t none, all;
    int error = posix_spawnattr_init(&attributes);
    if (error != 0)
        return error;
    /* sigfillset() would leave out the two signals of glibc's threads, and the program would then ignore them. */
    memset(&all, 0xff, sizeof all);
    /* These cannot fail with valid arguments. */
    (void)sigdelset(&all, SIGKILL);
    (void)sigdelset(&all, SIGSTOP);
    (void)sigemptyset(&none);
    (void)posix_spawnattr_setsigdefault(&attributes, &all);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
    error = posix_spawn(pid, options->path, actions, &attributes, options->args,
                        options->env != NULL ? options->env : environ);
    (void)posix_spawnattr_destroy(&attributes);
    return error;
}

static int spawn_with_descriptors(pid_t *pid, const struct br_spawn_options *options)
{
    posix_spawn_file_actions_t actions;
    int copies[BR_SPAWN_DESCRIPTORS_MAX] = {0};
    int error = posix_spawn_file_actions_init(&actions);
    if (error != 0)
        return error;
    close_descriptors_on_exec();
    error = add_descriptors(&actions, options, copies);
    if (error == 0)
        error = spawn_in_session(pid, options, &actions);
    (void)posix_spawn_file_actions_destroy(&actions);
    for (size_t i = 0; i < BR_SPAWN_DESCRIPTORS_MAX; i++)
        if (copies[i] > 0)
            (void)close(copies[i]);
    return error;
}

int br_spawn(struct br_spawned *spawned, uv_loop_t *loop, const struct br_spawn_options *options)
{
    BR_ASSERT(spawned->on_exit == NULL);
    BR_ASSERT(options->descriptor_count > STDERR_FILENO && options->descriptor_count <= BR_SPAWN_DESCRIPTORS_MAX);
    int error = open_exit_watch(loop); /* first, or a quick exit would be missed */
    if (error != 0)
        return error;
    error = spawn_with_descriptors(&spawned->pid, options);
    if (error != 0) {
        close_idle_exit_watch();
        return uv_translate_sys_error(error);
    }
    spawned->on_exit = options->on_exit;
    br_list_push_back(&exit_watch->running, &spawned->link);
    return 0;
}
