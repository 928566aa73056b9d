/*
 * Reads the table `log` of state.db in the order of keys, with bounded memory.
 *
 * A *slice* has the last operation on each key of a range. An ordinary log is one slice. For a longer log, a sample of
 * its keys gives the ranges, and each slice takes one pass over all rows. Functions return a code of SQLite.
 */
#ifndef BR_DRIVER_DISK_SLICES_H
#define BR_DRIVER_DISK_SLICES_H

#include "driver/disk/batch.h"

struct br_sqlite;

struct br_slices {
    struct br_batch merged; /* the current slice; borrows from `rows` and `later` */
    bool has_more;          /* the current slice is not the last, so the rows must stay */
    uint64_t total;         /* of all rows, for the seal */
    size_t op_count;        /* in all rows */
    size_t size;            /* of all rows */
    int row_count;          /* at the first slice; further slices leave out the rows that were appended since */

    struct br_sqlite *store;
    const struct bruit_store_op *later;
    size_t later_count;
    struct br_blob rows, samples;
    struct br_batch ends;  /* the last key of each slice but the last; borrows from `samples` */
    size_t index;          /* of the next slice */
    size_t weight;         /* the memory that the whole log would take */
    struct br_blob at_end; /* the latest operation on the slice's last key */
};

/*
 * Checks all rows, and reads the first slice. The `count` later operations join the last slice, whatever their keys.
 * The caller releases `log`, also after an error.
 */
int br_slices_first(struct br_slices *log, struct br_sqlite *store, const struct bruit_store_op *later, size_t count);
int br_slices_next(struct br_slices *log);
/* Frees the current slice. br_slices_next() may follow. */
void br_slices_pause(struct br_slices *log);
/* After an error: br_slices_next() then reads the slice that `index` named before. With 0, `has_more` is false. */
void br_slices_return_to(struct br_slices *log, size_t index);
void br_slices_release(struct br_slices *log);

#endif
