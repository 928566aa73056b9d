/* The times of `bruit history`: the first line is -since, and the second -until. An accepted period is in order. */
#include "fuzz.h"

#include "cli/history/times.h"

#include <stdlib.h>

#define NOW_MS 1799215200000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char why[BR_WHY_MAX] = "";
    struct br_period period;
    char *since = strndup(size == 0 ? "" : (const char *)data, size);
    if (since == NULL)
        return 0;
    char *until = strchr(since, '\n');
    if (until != NULL)
        *until++ = 0;
    if (!br_period_parse(&period, since, until, NOW_MS, why)) {
        if (why[0] == 0)
            abort();
    } else if (period.since_ms == 0 || period.since_ms > NOW_MS ||
               (until != NULL && period.until_ms < period.since_ms)) {
        abort();
    }
    free(since);
    return 0;
}
