/* Keeps the secrets on the agent's command line from other users, to whom `ps` shows that line. */
#ifndef BR_AGENT_CONFIG_ARGUMENTS_H
#define BR_AGENT_CONFIG_ARGUMENTS_H

#include <sys/types.h>

/*
 * Returns a copy of the process's arguments, as one block for free(), and overwrites the secrets in the originals.
 * Returns NULL without memory.
 */
char **br_arguments_hide_secrets(int argc, char **argv);

/*
 * The path of a file that has the command line of an agent as /proc/PID/cmdline has it. For root and the agent's own
 * user, that file has the secrets too.
 */
#define BR_ARGUMENTS_PATH_MAX 64
void br_arguments_path_of(pid_t pid, char out[BR_ARGUMENTS_PATH_MAX]);

#endif
