/* Reads whole files; see file.h. */
#include "text/file.h"

#include "text/decode.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

/* How long a pipe, such as a shell's <(command), may be silent. A reload must not wait for ever. */
#define PIPE_TIMEOUT_MS 1000

#define READ_SIZE 4096

static int read_path(struct br_blob *out, const char *path, int flags, char *why)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | flags);
    if (fd < 0)
        return br_why_errno(why, "open", path);
    int error = br_read_descriptor(out, fd, BR_FILE_SIZE_MAX, path, why);
    (void)close(fd); /* only read */
    return error;
}

static int read_text(struct br_blob *out, const char *path, int flags, char *why)
{
    int error = read_path(out, path, flags, why);
    const char *problem = error == 0 ? br_text_decode(out) : NULL;
    return problem == NULL ? error : br_why(why, BRUIT_EINVAL, "read %.300s: %s", path, problem);
}

int br_read_text_file(struct br_blob *out, const char *path, char why[BR_WHY_MAX])
{
    return read_text(out, path, O_NONBLOCK, why);
}

int br_await_text_file(struct br_blob *out, const char *path, char why[BR_WHY_MAX])
{
    return read_text(out, path, 0, why);
}

int br_read_raw_file(struct br_blob *out, const char *path, char why[BR_WHY_MAX])
{
    return read_path(out, path, O_NONBLOCK, why);
}

int br_read_descriptor(struct br_blob *out, int fd, size_t size_max, const char *name, char why[BR_WHY_MAX])
{
    struct pollfd input = {.fd = fd, .events = POLLIN};
    while (out->size <= size_max) {
        uint8_t *place = br_blob_reserve(out, READ_SIZE);
        ssize_t size = place == NULL ? -1 : read(fd, place, READ_SIZE);
        if (size == 0)
            return 0;
        if (size > 0)
            out->size += (size_t)size;
        else if (place == NULL || (errno != EINTR && (errno != EAGAIN || poll(&input, 1, PIPE_TIMEOUT_MS) != 1)))
            return br_why_errno(why, "read", name);
    }
    return br_why(why, BRUIT_ETOOBIG, "read %.300s: it has more than %zu bytes", name, size_max);
}
