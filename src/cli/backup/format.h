/*
 * The file of `bruit backup` (docs/internals/wire/backup.md): a head, one record for each value in the order of the
 * keys, and an end. Each part has a checksum that also covers all parts before it. Both directions hold one record.
 */
#ifndef BR_CLI_BACKUP_FORMAT_H
#define BR_CLI_BACKUP_FORMAT_H

#include "text/blob.h"
#include "text/value.h"

#include <bruit/kv.h>

#define BR_BACKUP_VERSION 1

/* One value. The concurrent values of a key follow each other, the winner last. */
struct br_backup_record {
    struct bruit_bytes key, value, owner;
    enum bruit_kv_lifetime lifetime;
    uint64_t flags;      /* Consul's */
    uint64_t expires_ms; /* with BRUIT_KV_EXPIRES: the wall time, in milliseconds after 1970 */
};

/* Begin with only `file` set. The caller closes the file, and releases `part`. */
struct br_backup_file {
    FILE *file;
    uint64_t taken_ms; /* the wall time at which the backup began */
    uint64_t values;   /* records so far */
    uint32_t checksum; /* of the last part */
    struct br_blob part;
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

/* Reads from the file's position, as if nothing was read before. Returns 0, or an error with a clause in `why`. */
int br_backup_read_head(struct br_backup_file *backup, char why[BR_WHY_MAX]);

/*
 * Reads the next record, which is borrowed until the next call. Returns 0; BRUIT_ENOENT at the end of a whole file; or
 * another error with a clause in `why`.
 */
int br_backup_read_record(struct br_backup_file *backup, struct br_backup_record *out, char why[BR_WHY_MAX]);

#endif
