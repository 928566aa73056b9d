/* Gives the stored records back to the modules of a new engine. */
#ifndef BR_DRIVER_DISK_LOAD_H
#define BR_DRIVER_DISK_LOAD_H

#include "driver/disk/sqlite.h"

struct br_disk_counts {
    size_t loaded;
    size_t unknown; /* records of other modules, which stay in the file */
};

/*
 * Loads all records, before the first input of the engine. Returns 0, or an error of br_sqlite_read(),
 * bruit_kv_load() or bruit_tls_load() with a sentence in `why`.
 */
int br_disk_load(struct br_sqlite *store, struct bruit_engine *engine, struct br_disk_counts *counts,
                 char why[BR_WHY_MAX]);

#endif
