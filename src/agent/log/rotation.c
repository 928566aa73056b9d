/* The names of rotated log files; see rotation.h. */
#include "agent/common/host.h"
#include "agent/log/rotation.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

/* Nanoseconds since 1970 have this many digits until 2286, so the names sort by age. */
#define STAMP_DIGITS 19

struct log_name {
    int folder_size; /* with its final slash */
    const char *stem, *suffix;
    size_t stem_size;
};

static struct log_name split_log_path(const char *path)
{
    const char *slash = strrchr(path, '/'), *stem = slash == NULL ? path : slash + 1, *dot = strrchr(stem, '.');
    return (struct log_name){(int)(stem - path), stem, dot == NULL ? ".log" : dot,
                             dot == NULL ? strlen(stem) : (size_t)(dot - stem)};
}

void br_log_rotation_name(const char *path, struct br_blob *out)
{
    struct log_name name = split_log_path(path);
    br_blob_printf(out, "%.*s-%0*llu%s", name.folder_size + (int)name.stem_size, path, STAMP_DIGITS,
                   (unsigned long long)br_wall_time(), name.suffix);
}

static bool is_rotated_file(const struct log_name *name, const char *file)
{
    const char *stamp = file + name->stem_size + 1;
    return strncmp(file, name->stem, name->stem_size) == 0 && stamp[-1] == '-' &&
           strspn(stamp, "0123456789") == STAMP_DIGITS && strcmp(stamp + STAMP_DIGITS, name->suffix) == 0;
}

void br_log_rotation_prune(const struct br_log_rotation *rotation, const char *path)
{
    struct log_name name = split_log_path(path);
    struct br_blob file = BR_BLOB_EMPTY;
    struct dirent **entries = NULL;
    int64_t spared = rotation->kept < 0 ? 1 : rotation->kept + 1;
    br_blob_printf(&file, "%.*s.", name.folder_size, path);
    for (int i = rotation->kept == 0 ? 0 : scandir(br_blob_string(&file), &entries, NULL, alphasort); i > 0; i--) {
        file.size = 0;
        br_blob_printf(&file, "%.*s%s", name.folder_size, path, entries[i - 1]->d_name);
        if (is_rotated_file(&name, entries[i - 1]->d_name) && spared-- <= 0)
            (void)unlink(br_blob_string(&file));
        free(entries[i - 1]);
    }
    free(entries);
    br_blob_release(&file);
}
