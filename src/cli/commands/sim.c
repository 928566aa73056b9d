/*
 * bruit sim: runs the program bruit-sim from the same directory, or from the PATH.
 *
 * The simulator is a separate program, so that agents do not contain it. All arguments are passed on, including
 * --help.
 */
#include "cli/command.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PROGRAM "bruit-sim"

/* `path` becomes the file of this name in the folder of this very program; false when that is not known. */
static bool beside_us(char *path, size_t size)
{
    ssize_t length = readlink("/proc/self/exe", path, size - 1);
    if (length <= 0)
        return false;
    path[length] = 0;
    char *slash = strrchr(path, '/');
    if (slash == NULL || (size_t)(slash + 1 - path) + sizeof PROGRAM > size)
        return false;
    memcpy(slash + 1, PROGRAM, sizeof PROGRAM);
    return true;
}

/*
 * Thousands of engines lie far apart: with pages of 2 MiB a quarter less time goes into finding them. Read by the GNU C
 * library's malloc; others pass over it.
 */
static void ask_for_huge_pages(void)
{
    (void)setenv("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1", 0); /* no memory: then without */
}

static int run(int argc, char **argv)
{
    char path[PATH_MAX];
    char **words = calloc((size_t)argc + 2, sizeof *words);
    if (words == NULL) {
        br_say("bruit sim: out of memory: free some.");
        return 1;
    }
    static char name[] = PROGRAM;
    words[0] = name;
    for (int i = 0; i < argc; i++)
        words[i + 1] = argv[i];
    ask_for_huge_pages();
    if (beside_us(path, sizeof path))
        (void)execv(path, words); /* returns only when it failed */
    (void)execvp(PROGRAM, words);
    br_say("bruit sim: " PROGRAM " could not be started (%s): install it beside bruit, or on the PATH.",
           strerror(errno));
    free(words);
    return 127;
}

static void help(struct br_blob *out)
{
    br_blob_text(out, "Usage: bruit sim COMMAND [FLAGS]\n\n"
                      "  Simulates clusters with the program " PROGRAM ". See \"bruit sim --help\".\n");
}

const struct br_command br_command_sim = {
    .name = "sim",
    .synopsis = "Simulates clusters",
    .run = run,
    .help = help,
    .words = "COMMAND",
};
