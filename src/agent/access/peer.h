/* Which user of this host is at the other end of a connection. */
#ifndef BR_AGENT_ACCESS_PEER_H
#define BR_AGENT_ACCESS_PEER_H

enum br_peer_user {
    BR_PEER_UNKNOWN, /* it is on another host or in another container, or has gone; or the system does not tell */
    BR_PEER_OTHER,
    BR_PEER_OWNER, /* root, or the user of this process: either can read the files of this process */
};

/* Asks the kernel about the peer of a connected TCP or Unix socket. That takes some system calls, and never waits. */
enum br_peer_user br_peer_user_of(int fd);

#endif
