/*
 * Opens sockets, and converts their addresses and errors to bruit's. The Go package compiles this file without libuv.
 *
 * An IPv4 address has its mapped form in an IPv6 socket, and always 4 bytes in bruit, so that the engine sees one
 * form of each source.
 */
#ifndef BR_UV_SOCK_H
#define BR_UV_SOCK_H

#include <bruit/error.h>
#include <bruit/types.h>

#include <netinet/in.h>
#include <sys/socket.h>

union br_sockaddr {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/*
 * `addr` as a socket of `family` (AF_INET, AF_INET6, or AF_UNSPEC for the address's own) wants it. Returns
 * its size, or 0 when such a socket cannot express it.
 */
socklen_t br_sockaddr_write(union br_sockaddr *out, const struct bruit_addr *addr, int family);

/* False when it is no IP address. A mapped IPv4 address becomes 4 bytes. */
bool br_sockaddr_read(struct bruit_addr *out, const union br_sockaddr *in);

/*
 * Returns a non-blocking socket that is bound to `addr`, or a negative errno. As in Go, 0.0.0.0 includes IPv6 where the
 * host has it.
 */
int br_socket_open(const struct bruit_addr *addr, int type);

/* Returns a non-blocking socket that is connected or connecting to `addr`, or a negative errno. */
int br_socket_connect(const struct bruit_addr *addr, int type);

/*
 * The kernel may choose a dead local port as the source of a connection to that port, and TCP then lets it open.
 * Returns ECONNREFUSED for such a socket, which the caller closes, and 0 for any other.
 */
int br_socket_refuse_self(int fd);

/* socket() and accept() for non-blocking descriptors that children do not inherit. They return -1 and set errno. */
int br_socket_new(int family, int type);
int br_socket_accept(int listener);

/* The other end of a connection. Its size is 0 if that has no IP address, or has reset the connection. */
struct bruit_addr br_socket_peer(int fd);

/* Lets the kernel probe an idle connection and end it if the peer is gone. Accepted connections inherit this. */
void br_socket_keep_alive(int fd);
/* The same after 5 s of silence, for a connection that carries little. */
void br_socket_watch_closely(int fd);
/* Prepares the socket of a link: see `is_link` and `is_watched` of struct bruit_stream_op. */
void br_socket_make_link(int fd, bool is_watched);

/* Did the refusal of this connection come by ICMP, and so from a firewall? False where the kernel does not say. */
bool br_socket_was_rejected(int fd);

/* A negative errno, which on POSIX is also libuv's status, as one of ours. */
int br_uv_error(int status);

#endif
