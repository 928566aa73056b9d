/* The TCP connection to an agent; see dial.h. */
#include "cli/dial.h"

#include "agent/config/why.h"
#include "base/check.h"
#include "cli/clock.h"
#include "driver/uv/sock.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

/* A monitor only reads, so without probes it never notices a dead network. With Go's interval it does in a minute. */
#define KEEPALIVE_PROBES 3

static const char *connect_error_text(int error)
{
    switch (error) {
    case ECONNREFUSED: return "connect: connection refused";
    case EHOSTUNREACH: return "connect: no route to host";
    case ENETUNREACH: return "connect: network is unreachable";
    case EADDRNOTAVAIL: return "connect: cannot assign requested address";
    case ETIMEDOUT: return "i/o timeout";
    default: return strerror(error);
    }
}

/* Connects the socket, but waits only until `deadline`. Returns 0 or an errno. */
static int connect_until(int fd, const struct addrinfo *to, bruit_time deadline)
{
    int error = 0;
    socklen_t size = sizeof error;
    if (connect(fd, to->ai_addr, to->ai_addrlen) != 0) {
        struct pollfd ready = {.fd = fd, .events = POLLOUT};
        if (errno != EINPROGRESS)
            return errno;
        if (poll(&ready, 1, br_clock_poll_timeout(deadline)) != 1)
            return ETIMEDOUT;
        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
            return errno;
    }
    (void)fcntl(fd, F_SETFL, 0); /* blocking from now on */
    return error != 0 ? error : br_socket_refuse_self(fd);
}

/* The connection works without these options too, so errors are ignored. */
static void set_socket_options(int fd)
{
    struct timeval write_timeout = {.tv_sec = BR_DIAL_TIMEOUT / BRUIT_SECOND};
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &write_timeout, sizeof write_timeout);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    br_socket_keep_alive(fd);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){KEEPALIVE_PROBES}, sizeof(int));
}

/* Connects to one resolved address. If the user named no host, the error names only the port, as in Go. */
static int dial_address(const struct addrinfo *to, bool has_host, bruit_time deadline, char *why)
{
    char host[64] = "", port[16] = "?";
    int fd = br_socket_new(to->ai_family, SOCK_STREAM);
    int error =
        fd < 0 ? errno : connect_until(fd, to, br_time_min(deadline, br_clock_now() + BR_DIAL_TIMEOUT));
    if (error == 0) {
        set_socket_options(fd);
        return fd;
    }
    if (fd >= 0)
        (void)close(fd);
    (void)getnameinfo(to->ai_addr, to->ai_addrlen, host, has_host ? sizeof host : 0, port, sizeof port,
                      NI_NUMERICHOST | NI_NUMERICSERV);
    return br_why(why, BRUIT_EREFUSED,
                  strchr(host, ':') != NULL ? "dial tcp [%s]:%s: %s" : "dial tcp %s:%s: %s", host, port,
                  connect_error_text(error));
}

/* Splits "host:port" or "[v6]:port". Returns NULL, or what is wrong with the address. */
static const char *split_address(const char *address, char host[NI_MAXHOST], const char **port)
{
    const char *colon = strrchr(address, ':'), *end;
    if (colon == NULL)
        return "missing port in address";
    if (address[0] == '[') {
        end = strchr(++address, ']');
        if (end == NULL)
            return "missing ']' in address";
        if (end + 1 != colon)
            return end[1] == ':' ? "too many colons in address" : "missing port in address";
    } else {
        end = colon;
        if (memchr(address, ':', (size_t)(colon - address)) != NULL)
            return "too many colons in address";
    }
    *port = colon + 1;
    return snprintf(host, NI_MAXHOST, "%.*s", (int)(end - address), address) < NI_MAXHOST ? NULL
                                                                                          : "name too long";
}

static int resolve_address(const char *host, const char *port, struct addrinfo **out, char *why)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char *end;
    long long number = strtoll(port, &end, 10);
    if (*end == 0 && (number < 0 || number > UINT16_MAX))
        return br_why(why, BRUIT_EINVAL, "dial tcp: address %.200s: invalid port", port);
    int error = getaddrinfo(host[0] == 0 ? NULL : host, port[0] == 0 ? "0" : port, &hints, out);
    if (error == EAI_SERVICE)
        return br_why(why, BRUIT_ENOENT, "dial tcp: address tcp/%.200s: unknown port", port);
    return error == 0 ? 0 : br_why(why, BRUIT_ENOENT, "dial tcp: lookup %.900s: no such host", host);
}

int br_dial(const char *address, bruit_time deadline, char why[BR_WHY_MAX])
{
    struct addrinfo *list = NULL;
    char host[NI_MAXHOST];
    const char *port;
    BR_ASSERT(address != NULL);
    if (address[0] == 0)
        return br_why(why, BRUIT_EINVAL, "dial tcp: missing address");
    const char *mistake = split_address(address, host, &port);
    if (mistake != NULL)
        return br_why(why, BRUIT_EINVAL, "dial tcp: address %.200s: %s", address, mistake);
    int error = resolve_address(host, port, &list, why), fd = BRUIT_ENOENT;
    if (error != 0)
        return error;
    for (const struct addrinfo *to = list; to != NULL && fd < 0; to = to->ai_next)
        fd = dial_address(to, host[0] != 0, deadline, why);
    freeaddrinfo(list);
    return fd;
}
