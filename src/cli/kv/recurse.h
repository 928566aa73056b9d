/* bruit kv delete -recurse. */
#ifndef BR_CLI_KV_RECURSE_H
#define BR_CLI_KV_RECURSE_H

#include "cli/kv/ack.h"

/* Deletes all keys that begin with `prefix`. `ack` and `timeout` apply to each delete. Returns the exit code. */
int br_cli_delete_prefix(struct br_cli *cli, struct bruit_bytes prefix, struct br_cli_ack ack, bruit_time timeout);

#endif
