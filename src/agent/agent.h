/*
 * `bruit agent`: one cluster member as a process, as a replacement for `serf agent`.
 *
 * This folder sets up the process. core/ runs the engine and the RPC server, and features/ has all that the agent does
 * with them.
 */
#ifndef BR_AGENT_AGENT_H
#define BR_AGENT_AGENT_H

#include "agent/config/options.h"

/* Runs an agent until it stops. `argv` holds the words after `bruit agent`. Returns the exit code. */
int br_agent_main(int argc, char **argv);

/* The same with Consul's flags and files, for the words after `consul agent`. */
int br_agent_consul_main(int argc, char **argv);

#endif
