/* Secrets among the arguments; see arguments.h. */
#include "agent/config/arguments.h"

#include "base/check.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* The flags of both agents. -hcl is hidden whole, because a header or URL of a check in it may be a secret too. */
static const char *const secret_flags[] = {"encrypt", "rpc-auth", "hcl"};

/* The name of a file in memory that has the command line as it was. */
#define ORIGINAL_NAME "bruit-arguments"

/* The value of a secret flag at `at`, or NULL. A flag counts even where the parser would ignore or refuse it. */
static char *find_secret_value(int argc, char **argv, int at)
{
    char *name = argv[at] + strspn(argv[at], "-");
    size_t size = strcspn(name, "=");
    for (size_t i = 0; name != argv[at] && i < sizeof secret_flags / sizeof secret_flags[0]; i++)
        if (size == strlen(secret_flags[i]) && memcmp(name, secret_flags[i], size) == 0)
            return name[size] == '=' ? name + size + 1 : at + 1 < argc ? argv[at + 1] : NULL;
    return NULL;
}

/*
 * `bruit reload -pid` logs in with the token of -rpc-auth. So the command line stays in an open file, which Linux shows
 * only to those who may read the memory of this process. After a failure here, that command still sends SIGHUP.
 */
static void keep_original_line(void)
{
#ifdef __linux__
    char piece[4096];
    int source = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
    if (source < 0)
        return;
    int target = memfd_create(ORIGINAL_NAME, MFD_CLOEXEC);
    for (ssize_t size; target >= 0 && (size = read(source, piece, sizeof piece)) != 0;) {
        if (size < 0 || write(target, piece, (size_t)size) != size) {
            (void)close(target);
            break;
        }
    }
    (void)close(source);
#endif
}

static char **copy_arguments(int argc, char **argv)
{
    size_t size = ((size_t)argc + 1) * sizeof *argv;
    for (int i = 0; i < argc; i++)
        size += strlen(argv[i]) + 1;
    char **copy = malloc(size);
    if (copy == NULL)
        return NULL;
    char *text = (char *)(copy + argc + 1);
    for (int i = 0; i < argc; text += size, i++) {
        size = strlen(argv[i]) + 1;
        copy[i] = memcpy(text, argv[i], size);
    }
    copy[argc] = NULL;
    return copy;
}

char **br_arguments_hide_secrets(int argc, char **argv)
{
    BR_ASSERT(argc >= 0);
    char **copy = copy_arguments(argc, argv);
    bool is_kept = false;
    for (int i = argc - 1; copy != NULL && i >= 0; i--) { /* backwards, or a hidden word could have been a flag */
        char *value = find_secret_value(argc, argv, i);
        if (value == NULL)
            continue;
        if (!is_kept)
            keep_original_line();
        is_kept = true;
        memset(value, '*', strlen(value));
    }
    return copy;
}

void br_arguments_path_of(pid_t pid, char out[BR_ARGUMENTS_PATH_MAX])
{
    static const char wanted[] = "/memfd:" ORIGINAL_NAME " (deleted)";
    char target[sizeof wanted];
    bool is_found = false;
    (void)snprintf(out, BR_ARGUMENTS_PATH_MAX, "/proc/%ld/fd", (long)pid);
    DIR *files = opendir(out);
    for (const struct dirent *entry; files != NULL && !is_found && (entry = readdir(files)) != NULL;) {
        (void)snprintf(out, BR_ARGUMENTS_PATH_MAX, "/proc/%ld/fd/%.20s", (long)pid, entry->d_name);
        is_found =
            readlink(out, target, sizeof target) == sizeof wanted - 1 && memcmp(target, wanted, sizeof wanted - 1) == 0;
    }
    if (files != NULL)
        (void)closedir(files);
    if (!is_found)
        (void)snprintf(out, BR_ARGUMENTS_PATH_MAX, "/proc/%ld/cmdline", (long)pid);
}
