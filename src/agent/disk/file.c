/* Writes to open files; see file.h. */
#include "agent/disk/file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

bool br_file_write(int fd, struct bruit_bytes bytes)
{
    while (bytes.size > 0) {
        ssize_t size = write(fd, bytes.data, bytes.size);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            return false;
        bytes = br_bytes(bytes.data + size, bytes.size - (size_t)size);
    }
    return true;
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
    if (error == 0)
        return br_file_write(fd, bytes) && ftruncate(fd, (off_t)bytes.size) == 0;
    if (ftruncate(fd, before.st_size) == 0) /* undoes a partial allocation */
        errno = error;
    return false;
}
