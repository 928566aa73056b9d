/* The records in the tables `state` and `log` of state.db (sqlite.h). Functions return a code of SQLite. */
#ifndef BR_DRIVER_DISK_TABLES_H
#define BR_DRIVER_DISK_TABLES_H

#include "driver/disk/sqlite.h"

/*
 * Passes every record to `fn`, unless that is NULL, and sets `error` to what it returned. A walk that reaches the end
 * compares the rows with the seal: SQLITE_CORRUPT if they differ. For a file without a seal it computes one.
 */
int br_tables_walk(struct br_sqlite *store, br_sqlite_record_fn fn, void *context, int *error);

/* Prepares for writes, and marks the file as open. Its seal was read or computed. */
int br_tables_begin(struct br_sqlite *store);

/* As br_sqlite_write(). */
int br_tables_write(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count);

/* Folds a short log, and marks the file as closed, as far as the disk allows. */
void br_tables_finish(struct br_sqlite *store);

/* Frees what br_tables_begin() has prepared, if anything. */
void br_tables_release(struct br_sqlite *store);

#endif
