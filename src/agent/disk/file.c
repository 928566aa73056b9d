/* Writes to open files; see file.h. */
#include "agent/disk/file.h"

#include "text/libc.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

bool br_file_is_absent(const char *path)
{
    return access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

bool br_file_can_create(const char *path)
{
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path); /* a longer path names no file */
    return access(dirname(copy), W_OK | X_OK) == 0;
}

/*
 * In place, as Serf writes its files, so that owner, mode and links stay. Space is allocated first: on a full disk the
 * old content must stay, because the agent does not start without it.
 */
bool br_file_replace(int fd, struct bruit_bytes bytes)
{
    struct stat before;
    if (fstat(fd, &before) != 0 || !S_ISREG(before.st_mode))
        return br_file_write(fd, bytes);
    int error = (off_t)bytes.size > before.st_size ? posix_fallocate(fd, 0, (off_t)bytes.size) : 0;
    /* Some file systems cannot allocate in advance, and only glibc emulates it there. */
    if (error == 0 || error == ENOTSUP || error == EINVAL)
        return br_file_write(fd, bytes) && ftruncate(fd, (off_t)bytes.size) == 0;
    if (ftruncate(fd, before.st_size) == 0) /* undoes a partial allocation */
        errno = error;
    return false;
}
