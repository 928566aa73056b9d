/* Writes whole files. All functions block. */
#ifndef BR_DRIVER_DISK_COMMIT_H
#define BR_DRIVER_DISK_COMMIT_H

#include "base/bytes.h"

/* Writes all of it, or returns false with errno set. */
bool br_file_write(int fd, struct bruit_bytes bytes);

/* Writes PATH.new and renames it, so a crash leaves the old or the new content. Returns false with errno set. */
bool br_file_commit(const char *path, struct bruit_bytes bytes, unsigned mode);

/* The same without waiting for the disk: the file outlives a crash of the process, but maybe not of the host. */
bool br_file_swap(const char *path, struct bruit_bytes bytes, unsigned mode);

#endif
