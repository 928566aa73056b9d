/*
 * RPC for a command of bruit that the agent has started. It works also where RPC has no port, and needs no token.
 *
 * The child inherits one end of a socket pair. For each connection it makes another pair, and sends one end of that to
 * the agent. No other process can do so. The agent must have checked the rights of the client for whom the child works.
 */
#ifndef BR_AGENT_RPC_CHILD_H
#define BR_AGENT_RPC_CHILD_H

#include "agent/access/tokens.h"

/* The descriptor that the child inherits, and the -rpc-addr that leads to it. */
#define BR_RPC_PARENT_FD 3
#define BR_RPC_PARENT_ADDRESS "(parent)"

struct br_rpc;

/* It may do everything, and no reload removes it. */
extern const struct br_token br_token_of_child;

/* In the child: returns a connection, or -1 with errno set. */
int br_rpc_dial_parent(void);

/*
 * In the agent, when its end `fd` is readable: serves the next connection. Returns false if no more can come. With
 * `only_reads`, the command works for a client that may not write, and gets no credentials.
 */
bool br_rpc_accept_child(struct br_rpc *rpc, int fd, bool only_reads);

#endif
