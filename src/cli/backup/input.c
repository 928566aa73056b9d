/* The file that a backup is restored from; see input.h. */
#include "cli/backup/input.h"

#include "agent/common/host.h"
#include "cli/backup/format.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* A disk comes first, because in a container the memory of a command counts against the agent's limit. */
static FILE *open_scratch_file(void)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/.bruit-restore-XXXXXX", br_getenv_or("TMPDIR", "/tmp"));
    int fd = mkstemp(path);
    if (fd >= 0)
        (void)unlink(path); /* we have just made it */
#ifdef __linux__
    else
        fd = memfd_create("backup", MFD_CLOEXEC);
#endif
    return fd < 0 ? NULL : fdopen(fd, "w+");
}

/* A pipe with something else than a backup may never end. Its first block is enough for the reader's error. */
static bool copy_pipe(FILE *source, FILE *target)
{
    char block[16384];
    size_t size = fread(block, 1, sizeof block, source);
    bool is_backup = br_backup_has_magic(br_bytes(block, size));
    while (size > 0 && fwrite(block, 1, size, target) == size && is_backup)
        size = fread(block, 1, sizeof block, source);
    return !ferror(source) && !ferror(target) && fflush(target) == 0;
}

FILE *br_backup_input_open(const char *name)
{
    FILE *file = strcmp(name, "-") == 0 ? stdin : fopen(name, "re");
    if (file == NULL || ftello(file) == 0)
        return file;
    FILE *copy = open_scratch_file();
    bool is_copied = copy != NULL && copy_pipe(file, copy);
    int cause = errno;
    (void)fclose(file); /* it was only read */
    if (!is_copied && copy != NULL)
        (void)fclose(copy);
    errno = cause;
    return is_copied ? copy : NULL;
}
