/* Writes to open files. Both functions block. */
#ifndef BR_AGENT_DISK_FILE_H
#define BR_AGENT_DISK_FILE_H

#include "base/bytes.h"

/* Writes all of it, or returns false with errno set. */
bool br_file_write(int fd, struct bruit_bytes bytes);

/* Replaces the content of the file. Without space for the new content, the old content stays. */
bool br_file_replace(int fd, struct bruit_bytes bytes);

#endif
