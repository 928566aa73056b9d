/*
 * The lock of state.db, which replaces SQLite's own.
 *
 * SQLite takes a POSIX record lock, which a process loses when it closes any descriptor of the file, as it does when
 * it archives its data directory. This lock belongs to one open file description instead. It covers SQLite's bytes,
 * and the two kinds conflict, so it also excludes the sqlite3 program.
 */
#ifndef BR_DRIVER_DISK_LOCK_H
#define BR_DRIVER_DISK_LOCK_H

#include "base/list.h"

/* All zero: not held. The child of a fork holds none of its parent's locks. */
struct br_lock {
    struct br_list link;
    int fd;
};

/*
 * Locks the file `path` in `folder`, and creates it if it is missing. Returns false if somebody else has a lock.
 * True does not mean that the lock is held: the system may lack such locks, or the file may not open.
 */
bool br_lock_try(struct br_lock *lock, const char *folder, const char *path);

bool br_lock_is_held(const struct br_lock *lock);

/* Does nothing if the lock is not held. */
void br_lock_release(struct br_lock *lock);

#endif
