/* The file that a backup is written to; see output.h. */
#include "cli/backup/output.h"

#include "base/check.h"
#include "cli/ending.h"
#include "driver/disk/folder.h"

#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The unfinished file, or "". It is static because a signal removes it. */
static char unfinished[PATH_MAX + 16];
static char final_path[PATH_MAX];

static void remove_unfinished(int signal_number)
{
    (void)unlink(unfinished);
    _exit(br_end_by_signal(signal_number)); /* NOLINT(bugprone-signal-handler): it makes only system calls */
}

bool br_backup_output_is_stdout(const char *name)
{
    struct stat file, out;
    return strcmp(name, "-") == 0 || (stat(name, &file) == 0 && fstat(STDOUT_FILENO, &out) == 0 &&
                                      file.st_dev == out.st_dev && file.st_ino == out.st_ino);
}

bool br_backup_output_is_other_file(const char *name)
{
    struct stat about;
    return strcmp(name, "-") != 0 && stat(name, &about) == 0 && S_ISREG(about.st_mode) && !br_backup_is_at(name);
}

/* Only the owner may read a new file, because values may be secret. */
FILE *br_backup_output_open(const char *name)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGXFSZ};
    struct stat about;
    if (strcmp(name, "-") == 0)
        return stdout;
    if (stat(name, &about) == 0 && !S_ISREG(about.st_mode))
        return fopen(name, "we");
    if (realpath(name, final_path) == NULL) {
        /* A link stays a link, also one to a volume that is not mounted. `errno` still says why it leads nowhere. */
        if (lstat(name, &about) == 0)
            return NULL;
        (void)snprintf(final_path, sizeof final_path, "%s", name);
    }
    (void)snprintf(unfinished, sizeof unfinished, "%s.XXXXXX", final_path);
    int fd = mkstemp(unfinished);
    if (fd < 0) {
        unfinished[0] = 0;
        return NULL;
    }
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        if (signal(signals[i], remove_unfinished) == SIG_IGN)
            (void)signal(signals[i], SIG_IGN);
    return fdopen(fd, "w+");
}

bool br_backup_output_is_direct(void)
{
    return unfinished[0] == 0;
}

bool br_backup_output_would_empty(const struct br_backup_file *backup)
{
    struct stat earlier;
    return backup->values == 0 && !br_backup_output_is_direct() && stat(final_path, &earlier) == 0 &&
           earlier.st_size > ftell(backup->file);
}

const char *br_backup_output_move_earlier(void)
{
    static char name[PATH_MAX + 16];
    BR_ASSERT(!br_backup_output_is_direct());
    (void)snprintf(name, sizeof name, "%s.kept-XXXXXX", final_path);
    int fd = mkstemp(name);
    if (fd < 0)
        return NULL;
    (void)close(fd);
    if (rename(final_path, name) == 0)
        return name;
    (void)unlink(name);
    return NULL;
}

bool br_backup_output_finish(FILE *file)
{
    if (br_backup_output_is_direct())
        return true;
    if (fsync(fileno(file)) != 0 || rename(unfinished, final_path) != 0)
        return false;
    unfinished[0] = 0;
    (void)br_folder_sync(dirname(final_path)); /* a folder that we may not read has the file all the same */
    return true;
}

void br_backup_output_close(FILE *file)
{
    if (file != NULL && file != stdout)
        (void)fclose(file); /* a whole backup was flushed */
    if (unfinished[0] != 0)
        (void)unlink(unfinished);
    unfinished[0] = 0;
}
