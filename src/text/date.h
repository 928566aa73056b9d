/* Dates as text, in a format of strftime(). */
#ifndef BR_TEXT_DATE_H
#define BR_TEXT_DATE_H

#include <time.h>

#define BR_DATE_MAX 32

/* Seconds since 1970 as a C string, which lives until the end of the enclosing block. Empty beyond the calendar. */
#define BR_UTC_TEXT(format, seconds) br_date_text(format, gmtime_r, (time_t)(seconds), (char[BR_DATE_MAX]){0})
#define BR_LOCAL_TEXT(format, seconds) br_date_text(format, localtime_r, (time_t)(seconds), (char[BR_DATE_MAX]){0})

__attribute__((format(strftime, 1, 0))) static inline const char *br_date_text(
    const char *format, struct tm *(*split)(const time_t *, struct tm *), time_t seconds, char *out)
{
    struct tm parts;
    return split(&seconds, &parts) != NULL && strftime(out, BR_DATE_MAX, format, &parts) > 0 ? out : "";
}

#endif
