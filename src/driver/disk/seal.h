/*
 * The seal of state.db proves that all its rows are from one moment.
 *
 * SQLite applies any write-ahead log that lies beside a database, also one from another time ("How To Corrupt An SQLite
 * Database File", 1.4). The result may be a sound database in which every row has its checksum, with a new context and
 * old keys. The keys that it lacks would be deleted on all members. So the table `seal` has one row with totals of the
 * checksums in `state` and in `log`, and every transaction updates it.
 *
 * Triggers keep the seal right for whoever edits the file by hand.
 * We turn them off and add the totals ourselves, which is faster.
 *
 * A file without a seal that lies beside a log is *unproven*. A crash before seals existed left just that, so it must
 * open. It loses its context instead, which is the one record that can make a missing key count as deleted.
 */
#ifndef BR_DRIVER_DISK_SEAL_H
#define BR_DRIVER_DISK_SEAL_H

#include <stdbool.h>
#include <stdint.h>

struct br_sqlite;

struct br_seal {
    uint64_t serial; /* grows with every change; 0 without a seal */
    uint64_t state_total, log_total;
    bool is_open; /* a member uses the file, so a write-ahead log belongs to it */
};

/* What a row with this checksum adds to a total. The constant makes the total count the rows too. */
static inline uint64_t br_seal_weight(int sum)
{
    return (uint64_t)(sum + (INT64_C(1) << 32));
}

/* These return a code of SQLite. */

/* Sets `seal` and `is_sealed` of the store. */
int br_seal_read(struct br_sqlite *store);

/* Both are for use inside a transaction. */
int br_seal_create(struct br_sqlite *store);
int br_seal_write(struct br_sqlite *store, const struct br_seal *seal);

/* The serial in state.db itself, without its write-ahead log; 0 if none can be read. The store is not open yet. */
uint64_t br_seal_serial_without_wal(struct br_sqlite *store);

#endif
