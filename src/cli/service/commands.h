/* The commands of service discovery (docs/concepts/services.md). They use RPC, so the agent needs no -http-addr. */
#ifndef BR_CLI_SERVICE_COMMANDS_H
#define BR_CLI_SERVICE_COMMANDS_H

#include "cli/command.h"

/* Writes the fields of a check of an RPC reply into the open JSON object. */
void br_cli_write_check(struct br_cli *cli, struct br_reply check);

/* What a check has to say in a table: the start of its output, or else of its notes. */
struct bruit_bytes br_cli_check_summary(struct br_reply check);

#endif
