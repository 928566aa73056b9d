/* Socket activation, notifications and the watchdog through `service run`; see systemd.h. */
#include "cli/service/systemd.h"

#include "agent/check/pid.h"
#include "cli/service/notes.h"
#include "text/blob.h"

#include <bruit/cipher.h>

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* The first socket of sd_listen_fds(3). */
#define FIRST_SOCKET 3

/* systemd takes no longer message, and Linux passes no more descriptors with one. */
#define MESSAGE_MAX 4096
#define DESCRIPTORS_MAX 253

static int number_in(const char *variable)
{
    const char *text = getenv(variable);
    return text == NULL ? 0 : br_pid_parse(text);
}

bool br_unit_is_main_process(void)
{
    return number_in("SYSTEMD_EXEC_PID") == getpid();
}

void br_unit_inherit(pid_t wrapper)
{
    static const char *const variables[] = {"LISTEN_PID", "WATCHDOG_PID", "SYSTEMD_EXEC_PID"};
    char self[16];
    (void)snprintf(self, sizeof self, "%d", (int)getpid());
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++)
        if (number_in(variables[i]) == wrapper)
            (void)setenv(variables[i], self, 1);
    (void)unsetenv("LISTEN_PIDFDID"); /* it is optional, and cannot mean this process */
}

/* Our own descriptors have FD_CLOEXEC, so a wrong count closes none of them. */
void br_unit_close_sockets(void)
{
    int count = number_in("LISTEN_PID") == getpid() ? number_in("LISTEN_FDS") : 0;
    for (int i = 0; i < count && fcntl(FIRST_SOCKET + i, F_GETFD) == 0; i++)
        (void)close(FIRST_SOCKET + i);
}

/* Ruby's servers know no abstract names, and those names do not reach into another network namespace. */
bool br_unit_needs_path(char *const *argv)
{
    static const char known[] = "(^|exec |ruby |sh -l?c |env ([^ ]+=[^ ]* )*)([^ ]*/)?(puma|pumactl|rails|sidekiq) "
                                "|(unshare|nsenter|firejail) ([-0-9][^ ]* )*(-[a-zA-Z]*n|--net[= ])"
                                "|ip netns exec | --unshare-(net|all) ";
    struct br_blob line = BR_BLOB_EMPTY;
    regex_t pattern;
    if (regcomp(&pattern, known, REG_EXTENDED | REG_NOSUB) != 0)
        return false;
    for (; *argv != NULL; argv++)
        br_blob_printf(&line, "%s ", *argv);
    const char *text = br_blob_string(&line);
    bool needs_path = regexec(&pattern, text, 0, NULL, 0) == 0 && strstr(text, " --share-net ") == NULL;
    regfree(&pattern);
    br_blob_release(&line);
    return needs_path;
}

#if defined(__linux__)

static struct {
    int file_fd, abstract_fd; /* each may be -1 */
    struct sockaddr_un manager;
    socklen_t manager_size;
    char name[sizeof(struct sockaddr_un) - sizeof(sa_family_t)]; /* the command's $NOTIFY_SOCKET */
    pid_t command, session;
    pthread_t thread;
    bool has_thread;
} relay = {.file_fd = -1, .abstract_fd = -1, .manager.sun_family = AF_UNIX};

/* Can a command that drops to another user reach the files of this folder? `folder` has no symbolic links. */
static bool is_open_to_all(char *folder)
{
    struct stat status;
    for (char *slash; (slash = strrchr(folder, '/')) != NULL; *slash = 0)
        if (stat(folder, &status) != 0 || (status.st_mode & S_IXOTH) == 0)
            return false;
    return true;
}

/* Returns a socket at relay.name, or -1. bind() neither replaces a file nor follows a link. */
static int open_socket(bool is_abstract)
{
    struct sockaddr_un own = {.sun_family = AF_UNIX};
    memcpy(own.sun_path, relay.name, sizeof own.sun_path);
    if (is_abstract)
        own.sun_path[0] = 0;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    mode_t mask = umask(0111); /* may_notify() judges the senders */
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)) != 0 ||
                    bind(fd, (struct sockaddr *)&own, (socklen_t)(sizeof own.sun_family + strlen(relay.name))) != 0)) {
        (void)close(fd);
        fd = -1;
    }
    (void)umask(mask);
    return fd;
}

static bool bind_in_folder(const char *folder, unsigned long long random, bool must_be_open)
{
    char real[PATH_MAX];
    if (folder == NULL || realpath(folder, real) == NULL)
        return false;
    int size = snprintf(relay.name, sizeof relay.name, "%s/bruit-notify-%016llx", real, random);
    if (size < (int)sizeof relay.name && (!must_be_open || is_open_to_all(real)))
        relay.file_fd = open_socket(false);
    return relay.file_fd >= 0;
}

/*
 * Only an abstract name reaches into a chroot. A server that knows no such names takes "@name" for a file in its
 * working directory, so the relay listens there too.
 */
static bool bind_relay(bool needs_path)
{
    const char *folders[] = {getenv("RUNTIME_DIRECTORY"), getenv("TMPDIR"), "/run", "/tmp", "/dev/shm",
                             getenv("XDG_RUNTIME_DIR")};
    unsigned long long random;
    if (bruit_entropy_os(NULL, (uint8_t *)&random, sizeof random) != 0)
        return false;
    for (int pass = 0; needs_path && pass < 2; pass++)
        for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
            if (bind_in_folder(folders[i], random, pass == 0))
                return true;
    (void)snprintf(relay.name, sizeof relay.name, "@bruit-notify-%016llx", random);
    relay.abstract_fd = open_socket(true);
    relay.file_fd = relay.abstract_fd < 0 ? -1 : open_socket(false);
    return relay.abstract_fd >= 0;
}

void br_unit_unlink_relay(void)
{
    if (relay.file_fd >= 0)
        (void)unlink(relay.name);
}

void br_unit_open_relay(bool needs_path)
{
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL || (path[0] != '/' && path[0] != '@') || strlen(path) >= sizeof relay.manager.sun_path)
        return;
    memcpy(relay.manager.sun_path, path, strlen(path) + 1);
    relay.manager.sun_path[0] = path[0] == '@' ? 0 : '/';
    relay.manager_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
    if (!bind_relay(needs_path) || setenv("NOTIFY_SOCKET", relay.name, 1) != 0)
        br_note("cannot relay to systemd (%s): set NotifyAccess=all in the unit", strerror(errno));
}

/* HAProxy and others name themselves as the main process when they are ready. Returns the remaining size. */
static size_t drop_main_pid(char *text, size_t size)
{
    size_t kept = 0;
    for (size_t at = 0, length; at < size; at += length) {
        const char *end = memchr(text + at, '\n', size - at);
        length = end == NULL ? size - at : (size_t)(end - text) + 1 - at;
        if (length >= 7 && memcmp(text + at, "MAINPID", 7) == 0)
            continue;
        memmove(text + kept, text + at, length);
        kept += length;
    }
    return kept;
}

/* Any user can write to the socket. Our own user could as well kill the command. */
static bool may_notify(const struct cmsghdr *credentials)
{
    struct ucred sender;
    memcpy(&sender, CMSG_DATA(credentials), sizeof sender);
    return sender.pid == relay.command || sender.uid == getuid() || getsid(sender.pid) == relay.session;
}

/* Linux puts the sender first, and then the descriptors of FDSTORE=1 or BARRIER=1. Returns false after shutdown(). */
static bool relay_message(int socket_fd)
{
    char text[MESSAGE_MAX];
    union {
        struct cmsghdr sender;
        char bytes[CMSG_SPACE(sizeof(struct ucred)) + CMSG_SPACE(DESCRIPTORS_MAX * sizeof(int))];
    } control = {.bytes = {0}};
    struct cmsghdr *files = (void *)(control.bytes + CMSG_SPACE(sizeof(struct ucred)));
    struct iovec part = {text, sizeof text};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    ssize_t size = recvmsg(socket_fd, &message, 0);
    if (size < 0 || control.sender.cmsg_type != SCM_CREDENTIALS)
        return size < 0 && errno == EINTR;
    part.iov_len = drop_main_pid(text, (size_t)size);
    message.msg_name = &relay.manager;
    message.msg_namelen = relay.manager_size;
    message.msg_control = files;
    message.msg_controllen = files->cmsg_len;
    if (part.iov_len > 0 && (message.msg_flags & MSG_TRUNC) == 0 && may_notify(&control.sender))
        (void)sendmsg(socket_fd, &message, MSG_NOSIGNAL); /* the command's own attempt would have failed too */
    for (size_t at = 0; CMSG_LEN(at) < files->cmsg_len; at += sizeof(int)) {
        int fd;
        memcpy(&fd, CMSG_DATA(files) + at, sizeof fd);
        (void)close(fd);
    }
    return true;
}

static void *relay_messages(void *unused)
{
    struct pollfd ready[] = {{.fd = relay.file_fd, .events = POLLIN}, {.fd = relay.abstract_fd, .events = POLLIN}};
    while (ready[0].fd >= 0 || ready[1].fd >= 0) {
        int count = poll(ready, 2, -1);
        for (int i = 0; count > 0 && i < 2; i++)
            if (ready[i].revents != 0 && !relay_message(ready[i].fd))
                ready[i].fd = -1;
    }
    return unused;
}

static void refuse_further_messages(void)
{
    (void)shutdown(relay.file_fd, SHUT_RD);
    (void)shutdown(relay.abstract_fd, SHUT_RD);
}

void br_unit_start_relay(pid_t command)
{
    relay.command = command;
    relay.session = getsid(command);
    if (relay.file_fd < 0 && relay.abstract_fd < 0)
        return;
    relay.has_thread = pthread_create(&relay.thread, NULL, relay_messages, NULL) == 0;
    if (relay.has_thread)
        return;
    br_note("cannot start the thread that relays to systemd: raise TasksMax in the unit");
    refuse_further_messages();
}

void br_unit_close_relay(void)
{
    struct timespec deadline = {0};
    (void)clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec++;
    br_unit_unlink_relay();
    refuse_further_messages();
    if (relay.has_thread)
        (void)pthread_timedjoin_np(relay.thread, NULL, &deadline);
}

#else

void br_unit_open_relay(bool needs_path) { (void)needs_path; }
void br_unit_start_relay(pid_t command) { (void)command; }
void br_unit_unlink_relay(void) {}
void br_unit_close_relay(void) {}

#endif
