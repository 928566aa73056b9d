/*
 * Finds damage in a write-ahead log. SQLite takes the first bad checksum for the end of the log, and drops all later
 * commits without a word.
 */
#ifndef BR_DRIVER_DISK_FRAMES_H
#define BR_DRIVER_DISK_FRAMES_H

#include <stdbool.h>

/*
 * Whether the log beside this database has a bad header, or a commit that SQLite will not read. A crash amid the last
 * commit can look the same, although that one was never confirmed. Call it before SQLite writes to the log.
 */
bool br_frames_are_damaged(const char *database_path);

#endif
