/*
 * The revocations of a backup. Without them, a cluster that has lost all disks would admit a stolen host again.
 *
 * Functions return 0, or an error with a sentence in `source->why`. They use the connection `source->flags`.
 */
#ifndef BR_CLI_BACKUP_REVOCATIONS_H
#define BR_CLI_BACKUP_REVOCATIONS_H

#include "cli/backup/source.h"

struct br_backup_revocations {
    uint64_t count;              /* in the file */
    uint64_t missed;             /* that a restore has left out */
    char why_missed[BR_WHY_MAX]; /* of the last of those */
};

/* Adds the agent's revocations to `notes`, in the order in which a restore must give them. */
int br_backup_fetch_revocations(struct br_backup_source *source, struct br_blob *notes,
                                struct br_backup_revocations *out);

/* Counts `notes`, and checks that the agent can take them. */
int br_backup_plan_revocations(struct br_backup_source *source, struct bruit_bytes notes,
                               struct br_backup_revocations *out);

/* Gives the planned ones to the agent. One that it refuses is missed, and no error: its authority may be gone. */
int br_backup_restore_revocations(struct br_backup_source *source, struct bruit_bytes notes,
                                  struct br_backup_revocations *plan);

#endif
