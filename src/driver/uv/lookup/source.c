/* Files and commands that list seeds; see lookup.h. */
#include "driver/uv/lookup.h"

#include "text/decode.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* BRUIT_SEEDS_MAX lines of 64 bytes. */
#define LIST_SIZE_MAX ((size_t)256 << 10)
/* The tools of the clouds take a few seconds. */
#define PATIENCE (30 * BRUIT_SECOND)
/* How often a waiting thread checks whether its list was abandoned. */
#define POLL_MS 50

/* The program may reap all its children, and with them their exit status. So a shell around the command prints it. */
#define STATUS_MARK "\n#status "
#define WRAPPER "/bin/sh -c \"$0\"; printf '" STATUS_MARK "%d' $?"

#define SEPARATORS " \t\n,"

#if defined(__FreeBSD__)
extern char **environ __attribute__((weak)); /* the program defines it, so a shared library cannot link to it */
#elif !defined(__GLIBC__)
extern char **environ;
#endif

static void fail_source(struct br_uv_lookup *lookup, const char *prefix, const char *why)
{
    lookup->is_unanswered = true;
    br_uv_lookup_fail(lookup, BRUIT_ENOENT, prefix, br_bytes(NULL, 0), why);
}

static void fail_with_errno(struct br_uv_lookup *lookup, const char *prefix, int number)
{
    char why[128];
    fail_source(lookup, prefix, uv_strerror_r(uv_translate_sys_error(number), why, sizeof why));
}

static bool may_wait(struct br_uv_lookup *lookup, uint64_t deadline)
{
    if (!lookup->list->is_abandoned && uv_hrtime() < deadline)
        return true;
    fail_source(lookup, "", "it did not end within 30 s");
    return false;
}

/* Appends all that `fd` gives, or the lookup fails. */
static void read_list(struct br_uv_lookup *lookup, int fd, uint64_t deadline, struct br_blob *list)
{
    if (br_blob_reserve(list, LIST_SIZE_MAX + 1) == NULL)
        fail_source(lookup, "", "out of memory");
    while (lookup->error == 0 && may_wait(lookup, deadline)) {
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, POLL_MS) <= 0)
            continue;
        ssize_t got = read(fd, list->data + list->size, LIST_SIZE_MAX + 1 - list->size);
        if (got == 0)
            return;
        if (got < 0 && errno != EINTR && errno != EAGAIN)
            fail_with_errno(lookup, "cannot read it: ", errno);
        if (got > 0 && (list->size += (size_t)got) > LIST_SIZE_MAX)
            fail_source(lookup, "", "it has more than 256 KiB");
    }
}

static void look_up_words(struct br_uv_lookup *lookup, struct br_blob *text)
{
    const char *problem = br_text_decode(text);
    char *list = (char *)text->data;
    if (problem != NULL || strlen(list) != text->size) {
        fail_source(lookup, "", problem != NULL ? problem : "it has a zero byte: save it as UTF-8");
        return;
    }
    for (char *comment = strchr(list, '#'); comment != NULL; comment = strchr(comment, '#'))
        memset(comment, ' ', strcspn(comment, "\n"));
    char *rest = NULL;
    for (char *word = strtok_r(list, SEPARATORS, &rest); word != NULL && !lookup->list->is_abandoned;
         word = strtok_r(NULL, SEPARATORS, &rest))
        br_uv_lookup_word(lookup, word);
}

void br_uv_source_read_file(struct br_uv_lookup *lookup, const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO must not block the open */
    if (fd < 0) {
        int number = errno;
        fail_with_errno(lookup, "cannot open it: ", number);
        lookup->is_unanswered = number != ENOENT; /* a file that does not exist is like such a name */
        return;
    }
    struct br_blob list = BR_BLOB_EMPTY;
    read_list(lookup, fd, uv_hrtime() + PATIENCE, &list);
    (void)close(fd); /* only read from */
    if (lookup->error == 0)
        look_up_words(lookup, &list);
    br_blob_release(&list);
}

/* ------------------------------------------------------------------ commands */

/* A process group of its own, so that a timeout ends a whole pipeline; and none of our blocked or ignored signals. */
static int init_attributes(posix_spawnattr_t *attributes)
{
    sigset_t none, all;
    int error = posix_spawnattr_init(attributes);
    if (error != 0)
        return error;
    /* These cannot fail with valid arguments. */
    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    (void)posix_spawnattr_setsigmask(attributes, &none);
    (void)posix_spawnattr_setsigdefault(attributes, &all);
    (void)posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    return 0;
}

/* Returns 0 or an errno. The command keeps our standard error, where its complaints can be read. */
static int spawn_shell(pid_t *pid, const char *command, int output)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): posix_spawn() lacks the const, and writes nothing. */
    char *arguments[] = {(char[]){"sh"}, (char[]){"-c"}, (char[]){WRAPPER}, (char *)(uintptr_t)command, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    int error = init_attributes(&attributes);
    if (error != 0)
        return error;
    error = posix_spawn_file_actions_init(&actions);
    if (error == 0) {
        error = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
        if (error == 0)
            error = posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
        if (error == 0)
            error = posix_spawn(pid, "/bin/sh", &actions, &attributes, arguments, environ);
        (void)posix_spawn_file_actions_destroy(&actions);
    }
    (void)posix_spawnattr_destroy(&attributes);
    return error;
}

static void await_exit(struct br_uv_lookup *lookup, pid_t pid, uint64_t deadline)
{
    while (waitpid(pid, NULL, WNOHANG) == 0) {
        if (lookup->error != 0 || !may_wait(lookup, deadline))
            (void)kill(-pid, SIGKILL);
        uv_sleep(2);
    }
}

/* Takes the status off the end of the list. */
static void take_status(struct br_uv_lookup *lookup, struct br_blob *list)
{
    char why[64] = "was killed";
    long status = -1;
    const char *text = br_blob_string(list);
    while (list->size > 0 && status < 0)
        if (strncmp(text + --list->size, STATUS_MARK, strlen(STATUS_MARK)) == 0)
            status = strtol(text + list->size + strlen(STATUS_MARK), NULL, 10);
    if (status > 0)
        (void)snprintf(why, sizeof why, "exited with status %ld", status);
    if (status != 0)
        fail_source(lookup, "the command ", why);
}

void br_uv_source_run(struct br_uv_lookup *lookup, const char *command)
{
    uint64_t deadline = uv_hrtime() + PATIENCE;
    uv_file ends[2];
    pid_t pid = 0;
    int error = -uv_pipe(ends, 0, 0);
    if (error != 0) {
        fail_with_errno(lookup, "cannot run it: ", error);
        return;
    }
    error = spawn_shell(&pid, command, ends[1]);
    (void)close(ends[1]); /* never written to */
    if (error != 0) {
        fail_with_errno(lookup, "cannot run it: ", error);
        (void)close(ends[0]);
        return;
    }
    struct br_blob list = BR_BLOB_EMPTY;
    read_list(lookup, ends[0], deadline, &list);
    (void)close(ends[0]);
    await_exit(lookup, pid, deadline);
    if (lookup->error == 0)
        take_status(lookup, &list);
    if (lookup->error == 0)
        look_up_words(lookup, &list);
    br_blob_release(&list);
}
