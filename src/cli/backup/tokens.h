/* The signed tokens of a backup, which follow its revocations in `notes`. Errors are as in revocations.h. */
#ifndef BR_CLI_BACKUP_TOKENS_H
#define BR_CLI_BACKUP_TOKENS_H

#include "cli/backup/source.h"

int br_backup_fetch_tokens(struct br_backup_source *source, struct br_blob *notes, uint64_t *count);

/* Gives the agent those that it can take, and reports the rest. The agent keeps the removals that it has. */
int br_backup_restore_tokens(struct br_backup_source *source, struct br_cli *cli, struct bruit_bytes notes,
                             bool is_dry_run);

#endif
