/* addresses.http = "unix://PATH": the HTTP API on a Unix socket, whose clients count as those on loopback. */
#include "agent/dropin/feature.h"

#include "agent/dropin/settings.h"
#include "agent/http/feature.h"
#include "agent/http/server.h"
#include "driver/uv/listener.h"
#include "driver/uv/sock.h"

#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

struct http_socket {
    struct br_uv_listener listener;
    struct br_agent *agent;
};

static struct http_socket **socket_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_http_socket);
}

static void on_socket_client(void *owner, int fd)
{
    br_http_adopt(br_agent_http(((struct http_socket *)owner)->agent), fd);
}

/* Removes the socket of an agent that has crashed, and no other file. */
static void remove_dead_socket(const struct sockaddr_un *address)
{
    struct stat status;
    if (lstat(address->sun_path, &status) != 0 || !S_ISSOCK(status.st_mode))
        return;
    int fd = br_socket_new(AF_UNIX, SOCK_STREAM);
    if (fd >= 0 && connect(fd, (const struct sockaddr *)address, sizeof *address) != 0 &&
        errno == ECONNREFUSED)
        (void)unlink(address->sun_path);
    if (fd >= 0)
        (void)close(fd);
}

/* Reads a number of unix_sockets into `out`, which stays as it is without one. */
static int read_socket_number(struct br_agent *agent, const char *name, int base, long *out)
{
    char *end;
    const char *text = br_setting_text(agent->options.consul, name);
    const struct passwd *user = text[0] != 0 && strcmp(name, "unix_sockets.user") == 0 ? getpwnam(text) : NULL;
    if (user != NULL) { /* Consul takes a name too, but not for the group */
        *out = (long)user->pw_uid;
        return 0;
    }
    long number = strtol(text, &end, base);
    if (*end != 0 || number < 0)
        return br_setting_fail(agent->options.consul, name, agent->why, ": write %s",
                               base == 8 ? "an octal mode such as \"0660\""
                                         : "the numeric ID, which \"id\" prints");
    *out = text[0] == 0 ? *out : number;
    return 0;
}

/* The socket gets its rights before it listens. Returns it, or an error with a sentence in agent->why. */
static int listen_on_path(struct br_agent *agent, const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    long user = -1, group = -1, mode = -1;
    if (read_socket_number(agent, "unix_sockets.user", 10, &user) != 0 ||
        read_socket_number(agent, "unix_sockets.group", 10, &group) != 0 ||
        read_socket_number(agent, "unix_sockets.mode", 8, &mode) != 0)
        return BRUIT_EINVAL;
    if (path[0] == 0 || strlen(path) >= sizeof address.sun_path)
        return br_why(agent->why, BRUIT_EINVAL, "the path of a Unix socket has 1 to %zu bytes",
                      sizeof address.sun_path - 1);
    memcpy(address.sun_path, path, strlen(path));
    remove_dead_socket(&address);
    int fd = br_socket_new(AF_UNIX, SOCK_STREAM);
    if (fd >= 0 && bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
        chown(path, (uid_t)user, (gid_t)group) == 0 && (mode < 0 || chmod(path, (mode_t)mode) == 0) &&
        listen(fd, SOMAXCONN) == 0)
        return fd;
    int error = br_why_errno(agent->why, "listen unix", path);
    if (fd >= 0)
        (void)close(fd);
    return error;
}

static int open_http_socket(struct br_agent *agent)
{
    if (agent->options.http_socket == NULL)
        return 0;
    struct http_socket *opened = calloc(1, sizeof *opened);
    int fd = opened == NULL ? BRUIT_ENOMEM : listen_on_path(agent, agent->options.http_socket);
    int error = fd < 0 ? fd
                       : br_uv_error(br_uv_listener_start(&opened->listener, &agent->loop, fd,
                                                          on_socket_client, opened));
    if (error != 0) {
        free(opened);
        return error;
    }
    opened->agent = agent;
    *socket_of(agent) = opened;
    return 0;
}

static void announce_http_socket(struct br_agent *agent)
{
    if (*socket_of(agent) != NULL)
        br_log_detail(&agent->log, "%22s addr: 'unix://%s'", "HTTP", agent->options.http_socket);
}

static void free_http_socket(uv_handle_t *handle)
{
    free(handle->data);
}

static void close_http_socket(struct br_agent *agent)
{
    if (*socket_of(agent) == NULL)
        return;
    (void)unlink(agent->options.http_socket);
    br_uv_listener_close(&(*socket_of(agent))->listener, free_http_socket);
}

const struct br_feature br_feature_http_socket = {
    .state_size = sizeof(struct http_socket *),
    .open = open_http_socket,
    .error_prefix = "Error starting the HTTP server: ",
    .start = announce_http_socket,
    .stop = close_http_socket,
};
