/*
 * bruit kv: replicated state. This is a group of commands ("kv get" and so on), each with its own flags. This file
 * handles the case that none of them is given.
 */
#include "cli/command.h"

#include <stdio.h>

static void help(struct br_blob *out)
{
    br_blob_text(out, "Usage: bruit kv <command> [options] [arguments]\n\n"
                      "  Reads and writes the key-value store that all bruit agents of the cluster\n"
                      "  have. Every agent can write without asking the others, and the write soon\n"
                      "  reaches all of them. If two write a key at the same time, both values are kept\n"
                      "  until somebody who has seen both writes it again.\n\n");
    br_group_help(&br_command_kv, out);
}

static int run(int argc, char **argv)
{
    return br_group_run(&br_command_kv, argc, argv);
}

const struct br_command br_command_kv = {
    .name = "kv",
    .synopsis = "Reads and writes the replicated key-value store",
    .run = run,
    .help = help,
    .words = "cas|delete|get|list|put|stat|watch",
};
