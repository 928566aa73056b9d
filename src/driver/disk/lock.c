/* The lock of state.db; see lock.h. */
#include "driver/disk/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

bool br_lock_is_held(const struct br_lock *lock)
{
    return lock->fd > STDERR_FILENO;
}

#ifdef F_OFD_SETLK

/* The bytes that SQLite locks: its file format, section 1.4, "The Lock-Byte Page". */
#define LOCK_BYTES(type) (&(struct flock){.l_type = (type), .l_whence = SEEK_SET, .l_start = 1 << 30, .l_len = 512})

/* A fork waits for this mutex, so that the child finds each descriptor of a lock in the list. */
static pthread_mutex_t held_locks_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct br_list held_locks = {&held_locks, &held_locks};

/* A default mutex cannot fail. */
static void enter_held_locks(void)
{
    (void)pthread_mutex_lock(&held_locks_mutex);
}

static void exit_held_locks(void)
{
    (void)pthread_mutex_unlock(&held_locks_mutex);
}

static void close_lock(struct br_lock *lock)
{
    br_list_remove(&lock->link);
    (void)close(lock->fd); /* nothing was written */
    lock->fd = 0;
}

/* A child's copy of the descriptor would keep the directory locked after its parent has crashed. */
static void close_locks_in_child(void)
{
    while (!br_list_is_empty(&held_locks))
        close_lock(BR_LIST_OF(held_locks.next, struct br_lock, link));
    exit_held_locks();
}

static void watch_forks(void)
{
    (void)pthread_atfork(enter_held_locks, exit_held_locks, close_locks_in_child); /* fails only without memory */
}

/* Asks about the folder, because closing the file would end SQLite's lock for another member of this process. */
static bool has_description_locks(const char *folder)
{
    int fd = open(folder, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_known = fcntl(fd, F_OFD_GETLK, LOCK_BYTES(F_RDLCK)) == 0 || errno != EINVAL;
    (void)close(fd);
    return is_known;
}

/* In the place of a closed stderr, the file would get the program's messages. */
static int open_above_stderr(const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || fd > STDERR_FILENO)
        return fd;
    int moved = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    (void)close(fd);
    return moved;
}

bool br_lock_try(struct br_lock *lock, const char *folder, const char *path)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    bool is_taken = false;
    if (!has_description_locks(folder))
        return true;
    (void)pthread_once(&once, watch_forks);
    enter_held_locks();
    lock->fd = open_above_stderr(path);
    if (lock->fd >= 0) {
        br_list_push_back(&held_locks, &lock->link);
        if (fcntl(lock->fd, F_OFD_SETLK, LOCK_BYTES(F_WRLCK)) != 0) {
            is_taken = errno == EAGAIN || errno == EACCES;
            close_lock(lock);
        }
    }
    exit_held_locks();
    return !is_taken;
}

void br_lock_release(struct br_lock *lock)
{
    if (!br_lock_is_held(lock))
        return;
    /* A child of vfork() or clone() has a copy of the descriptor until its exec, so closing is not enough. */
    (void)fcntl(lock->fd, F_OFD_SETLK, LOCK_BYTES(F_UNLCK));
    enter_held_locks();
    close_lock(lock);
    exit_held_locks();
}

#else

bool br_lock_try(struct br_lock *lock, const char *folder, const char *path)
{
    (void)lock;
    (void)folder;
    (void)path;
    return true;
}

void br_lock_release(struct br_lock *lock)
{
    (void)lock;
}

#endif
