/* The shares of open files; see shares.h. */
#include "agent/files/shares.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

/* A flood of HTTP connections takes 256 for a moment. With 4,096 files, all connections still fit below the reserve. */
#define RESERVE_MAX 320

static rlim_t limit_of_files(void)
{
    struct rlimit files;
    return getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : RLIM_INFINITY;
}

size_t br_files_share(enum br_files_share share, size_t max)
{
    rlim_t count = limit_of_files() / (rlim_t)share;
    return count == 0 ? 1 : count < (rlim_t)max ? (size_t)count : max;
}

/* The kernel gives out the lowest free descriptor, so `fd` shows that all lower ones are in use. */
bool br_files_is_reserved(int fd)
{
    rlim_t limit = limit_of_files(), reserve = limit / 4 < RESERVE_MAX ? limit / 4 : RESERVE_MAX;
    return fd >= 0 && (rlim_t)fd >= limit - reserve;
}

int br_files_leave_reserve(int fd)
{
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    (void)close(fd);
    if (!br_files_is_reserved(copy))
        return copy;
    (void)close(copy);
    return -1;
}
