/*
 * Whether a restore can fit into the agent's store. Where the plan cannot know a size, it counts in favour of the
 * restore, so that none is refused which would succeed.
 */
#ifndef BR_CLI_BACKUP_GROWTH_H
#define BR_CLI_BACKUP_GROWTH_H

#include "cli/backup/source.h"

/* What the values of one key take of the store's two limits. Begin with zero. */
struct br_backup_usage {
    uint64_t bytes, keys;
    bool is_service; /* an external one */
    bool is_lasting; /* one of the values has neither TTL nor owner */
};

/* The sums over all keys that grow, and over all that shrink. Begin with zero. */
struct br_backup_growth {
    struct br_backup_usage added, freed;
    bool writes_lasting_key;
};

/* Adds one value. A full agent writes flags in their short form if the key has flags already. */
void br_backup_usage_add(struct br_backup_usage *usage, const struct br_backup_record *record, bool is_short);

void br_backup_growth_add(struct br_backup_growth *growth, struct br_backup_usage before, struct br_backup_usage after);

/* Returns 0, or BRUIT_EFULL or BRUIT_ENOSYS (no member has a disk) with a sentence in `source->why`. */
int br_backup_growth_check(const struct br_backup_growth *growth, struct br_backup_source *source);

#endif
