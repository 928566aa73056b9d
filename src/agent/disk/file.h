/* Looks for files, and writes to them. All functions block. */
#ifndef BR_AGENT_DISK_FILE_H
#define BR_AGENT_DISK_FILE_H

#include "driver/disk/commit.h"

/* Whether there is certainly no such file. One that this user cannot look for may be there. Sets errno. */
bool br_file_is_absent(const char *path);

/* Whether this user may create a file or folder at `path`, in a folder that exists. If not, it sets errno. */
bool br_file_can_create(const char *path);

/* Replaces the content of the file. Without space for the new content, the old content stays. */
bool br_file_replace(int fd, struct bruit_bytes bytes);

#endif
