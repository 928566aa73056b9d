/* Sockets, their addresses and their errors; see sock.h. */
#include "driver/uv/sock.h"

#include "base/check.h"
#include "codec/addr.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <string.h>

static const uint8_t mapped_prefix[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

static bool is_ipv4(const struct bruit_addr *addr)
{
    return addr->size == 4 ||
           (addr->size == 16 && memcmp(addr->ip, mapped_prefix, sizeof mapped_prefix) == 0);
}

static socklen_t write_v4(union br_sockaddr *out, const struct bruit_addr *addr)
{
    out->v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(addr->port)};
    memcpy(&out->v4.sin_addr, addr->size == 4 ? addr->ip : addr->ip + 12, 4);
    return sizeof out->v4;
}

static socklen_t write_v6(union br_sockaddr *out, const struct bruit_addr *addr)
{
    BR_ASSERT(addr->size == 4 || addr->size == 16);
    out->v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(addr->port)};
    if (addr->size == 16) {
        memcpy(&out->v6.sin6_addr, addr->ip, 16);
        out->v6.sin6_scope_id = addr->scope;
    } else {
        memcpy(&out->v6.sin6_addr, mapped_prefix, 12);
        memcpy((uint8_t *)&out->v6.sin6_addr + 12, addr->ip, 4);
    }
    return sizeof out->v6;
}

socklen_t br_sockaddr_write(union br_sockaddr *out, const struct bruit_addr *addr, int family)
{
    BR_ASSERT(family == AF_UNSPEC || family == AF_INET || family == AF_INET6);
    if (addr->size != 4 && addr->size != 16)
        return 0;
    if (family == AF_UNSPEC)
        family = is_ipv4(addr) ? AF_INET : AF_INET6;
    if (family == AF_INET6)
        return write_v6(out, addr);
    return is_ipv4(addr) ? write_v4(out, addr) : 0;
}

bool br_sockaddr_read(struct bruit_addr *out, const union br_sockaddr *in)
{
    *out = (struct bruit_addr){0};
    if (in->any.sa_family == AF_INET) {
        out->size = 4;
        out->port = ntohs(in->v4.sin_port);
        memcpy(out->ip, &in->v4.sin_addr, 4);
        return true;
    }
    if (in->any.sa_family != AF_INET6)
        return false;
    const uint8_t *ip = (const uint8_t *)&in->v6.sin6_addr;
    bool mapped = memcmp(ip, mapped_prefix, sizeof mapped_prefix) == 0;
    out->size = mapped ? 4 : 16;
    out->port = ntohs(in->v6.sin6_port);
    out->scope = mapped ? 0 : in->v6.sin6_scope_id;
    memcpy(out->ip, mapped ? ip + 12 : ip, out->size);
    return true;
}

#ifdef SOCK_CLOEXEC
int br_socket_new(int family, int type)
{
    return socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

int br_socket_accept(int listener)
{
    return accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}
#else
/* macOS sets the flags in a second step, which cannot fail for a new descriptor. */
static int with_socket_flags(int fd)
{
    if (fd >= 0) {
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
        (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    }
    return fd;
}

int br_socket_new(int family, int type)
{
    return with_socket_flags(socket(family, type, 0));
}

int br_socket_accept(int listener)
{
    return with_socket_flags(accept(listener, NULL, NULL));
}
#endif

static int open_bound(const struct bruit_addr *addr, int type)
{
    const int on = 1, off = 0;
    union br_sockaddr local;
    socklen_t size = br_sockaddr_write(&local, addr, AF_UNSPEC);
    if (size == 0)
        return -EINVAL;
    int fd = br_socket_new(local.any.sa_family, type);
    if (fd < 0)
        return -errno;
    if ((type != SOCK_STREAM || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0) &&
        (is_ipv4(addr) || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) == 0) &&
        bind(fd, &local.any, size) == 0)
        return fd;
    int error = -errno;
    (void)close(fd);
    return error;
}

int br_socket_open(const struct bruit_addr *addr, int type)
{
    const struct bruit_addr both_families = {.size = 16, .port = addr->port};
    BR_ASSERT(type == SOCK_STREAM || type == SOCK_DGRAM);
    int fd = is_ipv4(addr) && br_addr_is_unspecified(addr) ? open_bound(&both_families, type) : -1;
    return fd >= 0 ? fd : open_bound(addr, type);
}

int br_socket_connect(const struct bruit_addr *addr, int type)
{
    union br_sockaddr remote;
    socklen_t size = br_sockaddr_write(&remote, addr, AF_UNSPEC);
    BR_ASSERT(size > 0);
    int fd = socket(remote.any.sa_family, type, 0);
    if (fd < 0)
        return -errno;
    if (fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 && fcntl(fd, F_SETFL, O_NONBLOCK) == 0 &&
        (connect(fd, &remote.any, size) == 0 || errno == EINPROGRESS))
        return fd;
    int error = -errno;
    (void)close(fd);
    return error;
}

static void keep_alive_every(int fd, int seconds)
{
    const int on = 1;
    /* A connection works without these options, so errors are ignored. */
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
#ifdef TCP_KEEPIDLE
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
#else
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPALIVE, &seconds, sizeof seconds); /* its name on macOS */
#endif
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
}

int br_socket_refuse_self(int fd)
{
    union br_sockaddr names[2];
    struct bruit_addr ours, theirs;
    if (getsockname(fd, &names[0].any, &(socklen_t){sizeof names[0]}) != 0 ||
        getpeername(fd, &names[1].any, &(socklen_t){sizeof names[1]}) != 0 ||
        !br_sockaddr_read(&ours, &names[0]) || !br_sockaddr_read(&theirs, &names[1]) ||
        !br_addr_equal(&ours, &theirs))
        return 0;
    /* After an orderly close, TIME-WAIT would keep the port from its server for a minute. */
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    return ECONNREFUSED;
}

struct bruit_addr br_socket_peer(int fd)
{
    union br_sockaddr name = {0};
    struct bruit_addr peer;
    bool is_known = getpeername(fd, &name.any, &(socklen_t){sizeof name}) == 0 && br_sockaddr_read(&peer, &name);
    return is_known ? peer : (struct bruit_addr){.size = 0};
}

void br_socket_keep_alive(int fd)
{
    keep_alive_every(fd, 15); /* Go's default */
}

void br_socket_watch_closely(int fd)
{
    const int probes = 4; /* a few lost packets must not end it */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
    keep_alive_every(fd, 1);
#ifdef TCP_USER_TIMEOUT
    const int timeout_ms = (1 + probes) * 1000; /* no probe is sent while data is unacknowledged */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
#endif
}

void br_socket_make_link(int fd, bool is_watched)
{
    const int probes = 1;
    if (is_watched) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
        keep_alive_every(fd, 1);
        return;
    }
    br_socket_keep_alive(fd);
#ifdef TCP_NOTSENT_LOWAT
    const int unsent_max = 131072; /* or a small message would wait behind megabytes */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max, sizeof unsent_max);
#endif
}

/* A host refuses a closed port with a reset. Linux queues the ICMP errors of a connect even without IP_RECVERR. */
bool br_socket_was_rejected(int fd)
{
#ifdef MSG_ERRQUEUE
    char byte;
    return recv(fd, &byte, 1, MSG_ERRQUEUE | MSG_DONTWAIT) >= 0;
#else
    (void)fd;
    return false;
#endif
}

int br_uv_error(int status)
{
    switch (status) {
    case 0: return 0;
    case -ECONNREFUSED: return BRUIT_EREFUSED;
    case -ENETUNREACH:
    case -EHOSTUNREACH:
    case -EADDRNOTAVAIL:
    case -EAFNOSUPPORT: return BRUIT_EUNREACHABLE;
    case -ECONNRESET:
    case -ECONNABORTED:
    case -EPIPE: return BRUIT_ERESET;
    case -ETIMEDOUT: return BRUIT_ETIMEOUT;
    case -EMSGSIZE: return BRUIT_ETOOBIG;
    case -ENOMEM: return BRUIT_ENOMEM;
    case -EADDRINUSE: return BRUIT_EEXIST;
    default: return BRUIT_EIO;
    }
}
