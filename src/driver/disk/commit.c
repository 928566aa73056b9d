/* Writes whole files; see commit.h. */
#include "driver/disk/commit.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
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
