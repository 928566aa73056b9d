/* Compact copies of state.db: for a rollback, and to give unused room back to the volume. */
#ifndef BR_DRIVER_DISK_COPY_H
#define BR_DRIVER_DISK_COPY_H

struct br_sqlite;

/* Writes the whole database, with what its write-ahead log holds, to a new file. Returns a code of SQLite. */
int br_copy_write(struct br_sqlite *store, const char *path);

/*
 * Shortens state.db if most of it is unused, and a write-ahead log that has grown long. No record changes, even after
 * an error or a crash. A volume without room for the records twice more leaves state.db as it is.
 */
void br_copy_shrink(struct br_sqlite *store);

#endif
