/*
 * Finds damage in a write-ahead log. SQLite takes the first bad checksum for the end of the log, and drops all later
 * commits without a word.
 */
#ifndef BR_DRIVER_DISK_FRAMES_H
#define BR_DRIVER_DISK_FRAMES_H

#include <stdbool.h>

/*
 * Whether the log beside this database has a bad header, a commit that SQLite will not read, zeros for a frame, or an
 * end that no write leaves. A last commit that a kill can have torn passes, and so does a log that was cut where a kill
 * can end it. Call it before SQLite writes to the log.
 */
bool br_frames_are_damaged(const char *database_path);

#endif
