/* Looks for files, and writes to them. All functions block. */
#ifndef BR_AGENT_DISK_FILE_H
#define BR_AGENT_DISK_FILE_H

#include "base/bytes.h"

/* Whether there is certainly no such file. One that this user cannot look for may be there. Sets errno. */
bool br_file_is_absent(const char *path);

/* Writes all of it, or returns false with errno set. */
bool br_file_write(int fd, struct bruit_bytes bytes);

/* Replaces the content of the file. Without space for the new content, the old content stays. */
bool br_file_replace(int fd, struct bruit_bytes bytes);

/* Writes PATH.new and renames it, so a crash leaves the old or the new content. Returns false with errno set. */
bool br_file_commit(const char *path, struct bruit_bytes bytes, unsigned mode);

/* The same without waiting for the disk: the file outlives a crash of the process, but maybe not of the host. */
bool br_file_swap(const char *path, struct bruit_bytes bytes, unsigned mode);

#endif
