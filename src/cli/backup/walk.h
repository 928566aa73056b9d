/*
 * The state of a restore, and its walks.
 *
 * A walk reads the file and the store side by side, key by key. The first walk checks the whole file and counts.
 * The second one makes room: it deletes with -prune, and replaces the values that shrink. The third one writes the
 * rest. If writes of other members have arrived meanwhile, a last one compares again.
 */
#ifndef BR_CLI_BACKUP_WALK_H
#define BR_CLI_BACKUP_WALK_H

#include "cli/backup/writer.h"

#include "cli/backup/growth.h"
#include "cli/backup/revocations.h"
#include "cli/member.h"

#define SIBLINGS_MAX 64
/* Without -dry-run, the plan names so many keys of each kind. */
#define NAMES_MAX 10

struct options {
    const char *prefix;
    struct br_cli_ack ack;
    bool prune, dry_run, stale, keys_only, missing;
};

enum walk { WALK_PLAN, WALK_MAKE_ROOM, WALK_WRITE, WALK_VERIFY };
enum change { CHANGE_ADD, CHANGE_REPLACE, CHANGE_DELETE, CHANGE_NONE, CHANGE_COUNT };
extern const char *const br_restore_change_names[CHANGE_COUNT];

struct restoring {
    struct br_cli *cli;
    const struct options *options;
    struct bruit_bytes prefix;
    struct br_backup_source source; /* its `why` has every error */
    struct br_backup_writer writer;
    struct br_members members;

    struct br_backup_file backup;
    struct br_backup_revocations revocations;
    struct br_backup_record ahead; /* the first record that is not in `values`; without a key at the end */
    /* The values of the file's current key that are still alive. Their bytes are copies in `copies`. */
    struct br_backup_record values[SIBLINGS_MAX];
    struct br_blob copies[SIBLINGS_MAX];
    size_t count;
    struct br_blob orphan_key; /* of the last record that was left out for its owner */
    uint8_t names[SIBLINGS_MAX * BR_BACKUP_NAME_SIZE];

    uint64_t planned[CHANGE_COUNT], expired, orphaned;
    uint64_t kept; /* keys that differ from the backup, and stay because of -missing */
    struct br_backup_growth growth;
    bool can_make_room;
    bool has_met_key;    /* in the file, with any prefix */
    bool has_met_prefix; /* in a record of the file */
    bool is_blind;       /* the agent had a caveat when the plan was made */
    uint64_t deleted, written, differing;
    uint64_t returning; /* hidden values of alive owners, which the walks miss */
    bruit_time told_at;
};

/* Returns 0, or an error with its sentence in `source.why`. */
int br_restore_walk(struct restoring *r, enum walk walk);
/*
 * Does the restore write a key with this change? With -missing, only a new key. Otherwise also an equal key, if other
 * members must acknowledge it (-ack, -ack-zones), or if the agent may not have shown its current value (`is_blind`).
 */
bool br_restore_needs_write(const struct restoring *r, enum change change);
/* How many keys the plan writes. */
uint64_t br_restore_count_writes(const struct restoring *r);

#endif
