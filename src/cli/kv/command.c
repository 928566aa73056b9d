/* bruit kv: the group of commands for replicated state. */
#include "cli/command.h"

const struct br_command br_command_kv = {
    .name = "kv",
    .synopsis = "Reads and writes the replicated key-value store",
    .usage = "Usage: bruit kv <command> [options] [arguments]\n\n"
             "  Reads and writes the key-value store that all bruit agents of the cluster\n"
             "  have. Every agent can write without asking the others, and the write soon\n"
             "  reaches all of them. If two write a key at the same time, both values are kept\n"
             "  until somebody who has seen both writes it again.\n",
    .completes = "cas|delete|get|list|put|stat|watch",
};
