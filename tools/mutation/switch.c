/*
 * The switch of the planted bugs. tools/mutate adds this file to its copy of the source, and to nothing else.
 *
 * BRUIT_BUG is the number of the one bug that is on. A run without it writes to the file BRUIT_BUGS_MET the number of
 * each bug that could have changed it.
 */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#define BUGS_MAX 65536

bool br_bug_is_on(long number);

bool br_bug_is_on(long number)
{
    static long on = -1;
    static bool was_met[BUGS_MAX];
    if (on < 0) {
        const char *given = getenv("BRUIT_BUG");
        on = given == NULL ? 0 : strtol(given, NULL, 10);
    }
    if (on == 0 && !was_met[number]) {
        const char *path = getenv("BRUIT_BUGS_MET");
        FILE *file = path == NULL ? NULL : fopen(path, "a");
        was_met[number] = true;
        if (file != NULL && (fprintf(file, "%ld\n", number) < 0 || fclose(file) != 0))
            abort();
    }
    return number == on;
}
