/* Limits of control groups; see cgroup.h. */
#include "agent/config/cgroup.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Reads the first line of a file that begins with `prefix`, without its newline. */
static bool read_line_of(const char *path, const char *prefix, char line[PATH_MAX])
{
    FILE *file = fopen(path, "re");
    bool is_found = false;
    if (file == NULL)
        return false;
    while (!is_found && fgets(line, PATH_MAX, file) != NULL)
        is_found = strncmp(line, prefix, strlen(prefix)) == 0;
    (void)fclose(file);
    if (is_found)
        line[strcspn(line, "\n")] = 0;
    return is_found;
}

/* The lower of `limit` and the number in a file of the group. "max" and a missing file set no limit. */
static uint64_t lower_limit(uint64_t limit, const char *root, const char *group, const char *name)
{
    char line[PATH_MAX], path[2 * PATH_MAX];
    (void)snprintf(path, sizeof path, "%s%s/%s", root, group, name);
    uint64_t own = read_line_of(path, "", line) ? strtoull(line, NULL, 10) : 0;
    return own != 0 && (limit == 0 || own < limit) ? own : limit;
}

uint64_t br_cgroup_memory_limit(const char *root, const char *membership)
{
    char line[PATH_MAX];
    uint64_t limit = 0;
    if (!read_line_of(membership, "0::", line))
        line[3] = 0;
    for (char *group = line + 3, *slash;; *slash = 0) {
        limit = lower_limit(lower_limit(limit, root, group, "memory.max"), root, group, "memory.high");
        if ((slash = strrchr(group, '/')) == NULL)
            return limit;
    }
}
