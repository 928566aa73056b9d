/* Writes to open files; see file.h. */
#include "agent/disk/file.h"

#include "text/libc.h"

#include <errno.h>
#include <stdio.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

bool br_file_is_absent(const char *path)
{
    return access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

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
    /* Some file systems cannot allocate in advance, and only glibc emulates it there. */
    if (error == 0 || error == ENOTSUP || error == EINVAL)
        return br_file_write(fd, bytes) && ftruncate(fd, (off_t)bytes.size) == 0;
    if (ftruncate(fd, before.st_size) == 0) /* undoes a partial allocation */
        errno = error;
    return false;
}

/* A new name for a file is on disk only once its folder is: else a power cut brings the old content back. */
static bool sync_folder(const char *path)
{
    char folder[4096];
    const char *slash = strrchr(path, '/');
    (void)snprintf(folder, sizeof folder, "%.*s.", slash == NULL ? 0 : (int)(slash - path) + 1, path);
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_synced = fd >= 0 && (fsync(fd) == 0 || errno == EINVAL); /* EINVAL: it has no such thing */
    if (fd >= 0)
        (void)close(fd);
    return is_synced;
}

static bool write_and_rename(const char *path, struct bruit_bytes bytes, unsigned mode, bool syncs)
{
    char beside[4096];
    if (snprintf(beside, sizeof beside, "%s.new", path) >= (int)sizeof beside) {
        errno = ENAMETOOLONG;
        return false;
    }
    int fd = open(beside, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0)
        return false;
    bool is_written = br_file_write(fd, bytes) && (!syncs || fsync(fd) == 0);
    return close(fd) == 0 && is_written && rename(beside, path) == 0 && (!syncs || sync_folder(path));
}

bool br_file_commit(const char *path, struct bruit_bytes bytes, unsigned mode)
{
    return write_and_rename(path, bytes, mode, true);
}

bool br_file_swap(const char *path, struct bruit_bytes bytes, unsigned mode)
{
    return write_and_rename(path, bytes, mode, false);
}
