/*
 * SQLite's write-ahead log, state.db-wal: is it still there, and is there room to empty it?
 *
 * A commit appends pages to that file, and a checkpoint copies them to state.db. If state.db cannot grow by then, the
 * log can never be emptied. It fills the volume, and not even a delete can be written. So state.db gets its room before
 * each commit that enlarges it, and leaves a reserve on the volume, in which the log can hold any single record.
 *
 * Functions that return an int return a code of SQLite.
 */
#ifndef BR_DRIVER_DISK_WAL_H
#define BR_DRIVER_DISK_WAL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct br_sqlite;

struct br_wal {
    ino_t inode;       /* of the file that SQLite has open */
    off_t size;        /* after our last change */
    off_t size_min;    /* of state.db, which only a checkpoint shortens */
    int frames;        /* pages in it after the last commit */
    bool has_header;   /* it has the first page of the database, and SQLite will append to it */
    bool is_cut;       /* somebody else has shortened it, so neither file can be trusted */
    bool is_stuck;     /* the last checkpoint has failed, so further commits would only lengthen the log */
    bool can_allocate; /* the file system has once given room in advance */
    int file;          /* a descriptor of state.db with which to give it room, or -1 */
    int64_t page_size;
    uint64_t commit_size; /* of the pages that the last commit has written, roughly */
    uint64_t room;        /* by which state.db could still grow when it last did */
};

/* Whether a log with any content lies beside state.db. */
bool br_wal_exists(const struct br_sqlite *store);

/*
 * Whether the log is only a *receipt*: we have emptied it for room, when state.db had all commits up to `serial`.
 * An empty file would look like a log that somebody else has emptied.
 */
bool br_wal_read_receipt(const struct br_sqlite *store, uint64_t *serial);

/* Whether closing the database leaves both files as they are, instead of copying the log to state.db. */
int br_wal_keep_at_close(struct br_sqlite *store, bool keeps);

/* Takes over the checkpoints from SQLite. The database is in WAL mode. */
int br_wal_begin(struct br_sqlite *store);

/* Call it after the database is closed, because closing any descriptor of a file drops the process's locks on it. */
void br_wal_end(struct br_sqlite *store);

/* The bytes by which state.db may grow. */
uint64_t br_wal_measure_room(const struct br_sqlite *store);

/* Commits the open transaction. SQLITE_FULL if state.db may not grow by so much. The caller rolls back. */
int br_wal_commit(struct br_sqlite *store);

/* Copies the log to state.db. With `truncates`, it also gives the log's room back, and leaves a receipt. */
int br_wal_checkpoint(struct br_sqlite *store, bool truncates);

/*
 * Makes sure that all commits are in files that a start would find. A log that was removed is replaced. Returns
 * SQLITE_CORRUPT from the moment when `is_cut` is set.
 */
int br_wal_secure(struct br_sqlite *store);

#endif
