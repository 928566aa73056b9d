/*
 * Times as people type them behind -since and -until, in the local time zone unless they name another:
 *
 *     3h  90m  1d12h  2w  "3 hours ago"  now       so long ago
 *     03:00  3:00:15  midnight                     a time of day
 *     2027-01-05  2027/01/05  today  yesterday     a day, also with a time of day behind a blank or T
 *     2027-01-05T03:00:00.250Z  "03:00 +02:00"     with a zone
 */
#ifndef BR_CLI_HISTORY_TIMES_H
#define BR_CLI_HISTORY_TIMES_H

#include "text/value.h"

/* Milliseconds since 1970, with both ends included. 0 is an open end. */
struct br_period {
    uint64_t since_ms, until_ms;
};

/*
 * Either text may be NULL. `until` includes the whole day, minute or second that it names. A time of day is the latest
 * one that has come; but behind a `since` that is no duration, `until` is the first one after that. Returns false with
 * a sentence in `why` for a text that is no time, and for a period that begins in the future or ends before it begins.
 */
bool br_period_parse(struct br_period *out, const char *since, const char *until, uint64_t now_ms,
                     char why[BR_WHY_MAX]);

#endif
