/*
 * The file of `bruit backup` (docs/spec/wire/backup.md): a head, the revocations, one record for each value in the
 * order of the keys, and an end. Each part has a checksum that also covers all parts before it. Both directions hold
 * one record, and all revocations.
 */
#ifndef BR_CLI_BACKUP_FORMAT_H
#define BR_CLI_BACKUP_FORMAT_H

#include "text/blob.h"
#include "text/value.h"

#include <bruit/kv.h>

/* Format 2 adds revocations, and 3 signed tokens. A backup has the lowest that will do. */
#define BR_BACKUP_VERSION 3

/* The signed bytes of a revocation, of its undo, or of a token. */
struct br_backup_note {
    struct bruit_bytes bytes;
    bool bans_name; /* when the backup was taken */
};

/* `notes` is a list of them, which these two write and read. br_backup_next_note() returns false after the last. */
void br_backup_add_note(struct br_blob *notes, struct br_backup_note note);
bool br_backup_next_note(struct br_reader *notes, struct br_backup_note *out);

/* One value. The concurrent values of a key follow each other, the winner last. */
struct br_backup_record {
    struct bruit_bytes key, value, owner;
    enum bruit_kv_lifetime lifetime;
    uint64_t flags;      /* Consul's */
    uint64_t expires_ms; /* with BRUIT_KV_EXPIRES: the wall time, in milliseconds after 1970 */
};

/* Begin with only `file` set, and `notes` to write some. The caller closes the file, and releases both blobs. */
struct br_backup_file {
    FILE *file;
    uint64_t taken_ms; /* the wall time at which the backup began */
    uint64_t values;   /* records so far */
    uint32_t checksum; /* of the last part */
    struct br_blob part;
    struct br_blob notes;               /* they are written and read with the head */
    uint64_t size;                      /* reading: bytes so far */
    struct br_blob *copy;               /* reading: gets those bytes, unless it is NULL */
    uint8_t last_key[BRUIT_KV_KEY_MAX]; /* reading: the key of the last record, */
    size_t last_size;
    uint32_t last_count; /* and how many records had it */
};

/* These return false with errno set. */
bool br_backup_write_head(struct br_backup_file *backup, uint64_t taken_ms);
bool br_backup_write_record(struct br_backup_file *backup, const struct br_backup_record *record);
bool br_backup_write_end(struct br_backup_file *backup);

/* Is the file at `path` empty, or does it begin like a backup of any version, whole or not? */
bool br_backup_is_at(const char *path);

/* Whether a file that begins with these bytes claims to be a backup. */
bool br_backup_has_magic(struct bruit_bytes start);

/* Reads from the file's position, as if nothing was read before. Returns 0, or an error with a clause in `why`. */
int br_backup_read_head(struct br_backup_file *backup, char why[BR_WHY_MAX]);

/*
 * Reads the next record, which is borrowed until the next call. Returns 0; BRUIT_ENOENT at the end of a whole file; or
 * another error with a clause in `why`.
 */
int br_backup_read_record(struct br_backup_file *backup, struct br_backup_record *out, char why[BR_WHY_MAX]);

#endif
