/*
 * Writes records to an agent. It sends many before it waits, so that they share the commits of a disk.
 *
 * Functions return 0, or an error with a sentence in `session.why`. Writes before an error remain.
 */
#ifndef BR_CLI_BACKUP_WRITER_H
#define BR_CLI_BACKUP_WRITER_H

#include "cli/backup/source.h"
#include "cli/kv/ack.h"

/* Half of what an agent lets one client have under way. */
#define BR_BACKUP_BATCH_MAX 256

struct br_backup_writer {
    struct br_session session;
    struct br_cli_ack ack;    /* who must hold each write */
    bool only_adds;           /* a put without `seen` has no effect if its key exists by then */
    uint64_t overtaken;       /* such puts */
    struct br_blob requests;  /* not sent yet */
    size_t count;             /* of these */
    char warning[BR_WHY_MAX]; /* the latest that the agent gave with a write; or empty */
};

/* Fails if the agent lists too few members or zones for `ack`. The sentence is in the `why` of the checked source. */
int br_backup_check_ack(struct br_backup_source *source, struct br_cli_ack ack);

/* `ttl` is for a value that expires. It replaces the values that `seen` names (BRUIT_KV_SEEN), or with NULL all. */
int br_backup_put(struct br_backup_writer *writer, const struct br_backup_record *record, bruit_time ttl,
                  const struct bruit_bytes *seen);

/* Deletes the values that `seen` names, or with NULL all. A key that does not exist is no error. */
int br_backup_delete(struct br_backup_writer *writer, struct bruit_bytes key, const struct bruit_bytes *seen);

/* Waits until the agent has confirmed all writes. */
int br_backup_flush(struct br_backup_writer *writer);
/* After the last flush: waits for the second member. The session may be closed afterwards. */
int br_backup_confirm(struct br_backup_writer *writer);

#endif
