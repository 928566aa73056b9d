/* The data directory. */
#ifndef BR_DRIVER_DISK_FOLDER_H
#define BR_DRIVER_DISK_FOLDER_H

#include "text/value.h"

/* Takes the path of the database, and the setting that names its directory. */
#define BR_STATE_UNWRITABLE \
    "%.300s cannot be written: give it and its directory to this user, or name another directory with %s"

/* Syncs a file or a directory. Returns 0, or -1 with errno. */
int br_folder_sync(const char *path);

/*
 * Makes the directory (mode 0700) if only the last part of its path is missing, and checks that we may write there.
 * Returns 0, or BRUIT_EIO with a sentence in `why` that names the setting `option`.
 */
int br_folder_prepare(const char *folder, const char *option, char why[BR_WHY_MAX]);

#endif
