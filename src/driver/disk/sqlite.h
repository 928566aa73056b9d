/*
 * The state on disk: an SQLite file with the table `state` (space, key, value, and a checksum of these), and the table
 * `log` of the batches since (batch.h). A batch is appended to the log, so it costs the same for scattered keys as for
 * ordered ones. The log is folded into `state` when it is large, and when the file is closed. Only a newcomer's long
 * log outlasts a close.
 *
 * That is format 2. Format 1 has no log; opening such a file migrates it, and leaves a copy as state.db.format-1. A
 * third table proves that all rows are from one moment (seal.h). A file that lacks it gets it when it is opened.
 *
 * A batch is one transaction, unless the volume is nearly full. The write-ahead log (wal.h) is synced at every commit
 * (synchronous=FULL). So when br_sqlite_write() has returned 0, the batch survives kill -9 and a power failure,
 * provided that the disk obeys fsync(). The file is locked while it is open (lock.h), which also avoids SQLite's shared
 * memory file.
 *
 * Reading returns exactly what was written, or an error. Missing records must not be ignored, because other members
 * would take them for deletes.
 *
 * The library is loaded when a store is opened, so other members do not need it. Only one thread at a time may use a
 * store.
 */
#ifndef BR_DRIVER_DISK_SQLITE_H
#define BR_DRIVER_DISK_SQLITE_H

#include "text/value.h"

#include <bruit/engine.h>

/* Ends the advice to move a file away. A damaged one cannot tell whether it has any. */
#define BR_REVOCATIONS_GO ". If members were revoked, repeat each revocation that `bruit revoke -list` then lacks"

struct br_sqlite;

/* How error messages name things. Both texts are static. */
struct br_sqlite_words {
    const char *option; /* the setting of the directory, such as "-data-dir" */
    const char *user;   /* what opens the store, such as "agent" */
};

/*
 * Opens `folder`/state.db; makes the file, and the folder (mode 0700) if only that last part of its path is missing.
 * Returns 0, or with one sentence in `why` that says what to do: BRUIT_ENOSYS without the library; BRUIT_EBUSY when
 * another member has it; BRUIT_EFORMAT when it is no store of ours, a newer one's, damaged, or beside the
 * write-ahead log of another time; BRUIT_EIO for the rest.
 */
int br_sqlite_open(struct br_sqlite **out, const char *folder, struct br_sqlite_words words, char why[BR_WHY_MAX]);
void br_sqlite_close(struct br_sqlite *store); /* NULL is fine */

/* The file, for sentences. */
const char *br_sqlite_path(const struct br_sqlite *store);

/* Whether the open file is still the one that a start would find. */
bool br_sqlite_is_in_place(const struct br_sqlite *store);

/*
 * Whether the file was left open, and its write-ahead log was gone at this start. The records are then those of an
 * earlier moment, and confirmed writes may be missing.
 */
bool br_sqlite_lacked_wal(const struct br_sqlite *store);

/* The same for a log that was there, and of which SQLite could not read all commits. */
bool br_sqlite_had_damaged_wal(const struct br_sqlite *store);

/* Whether nothing proved at this start that the file and its write-ahead log belong together (seal.h). */
bool br_sqlite_was_unproven(const struct br_sqlite *store);

/* One record, borrowed for the call. Not 0 ends the walk. */
typedef int (*br_sqlite_record_fn)(void *context, struct bruit_bytes space, struct bruit_bytes key,
                                   struct bruit_bytes value);

/*
 * Every record once. Returns 0, what `fn` returned, or an error of reading with a sentence in `why`. Some damage shows
 * only after the last record, so use none of them after an error.
 */
int br_sqlite_read(struct br_sqlite *store, br_sqlite_record_fn fn, void *context, char why[BR_WHY_MAX]);

/*
 * Returns 0 once the operations are durable; BRUIT_EFULL or BRUIT_EIO with a sentence in `why`. After an error or a
 * crash the file has all of them or none. On a volume that is nearly full it may have a prefix, or any of the deletes
 * with which they begin. Deletes succeed on a volume that the records have filled.
 */
int br_sqlite_write(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count, char why[BR_WHY_MAX]);

#endif
