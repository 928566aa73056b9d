/* Times as people type them; see times.h. */
#include "cli/history/times.h"

#include "text/date.h"

#include <stdio.h>
#include <strings.h>

#define DAY_MS 86400000
#define NO_ZONE INT32_MAX

/* A time as it was typed. */
struct moment {
    enum { AGO, TIME_OF_DAY, DATED } form;
    int64_t ago_ms;
    struct tm parts;   /* the date counts only if it was typed with digits */
    int days;          /* -1 for "yesterday" */
    int64_t length_ms; /* of the minute or second that it names; 0 for a whole day */
    int zone_seconds;  /* east of UTC, or NO_ZONE */
};

/* Each take_ function moves `*at` behind what it has read. */
static bool take_word(const char **at, const char *word)
{
    bool is_there = strncasecmp(*at, word, strlen(word)) == 0;
    *at += is_there ? strlen(word) : 0;
    return is_there;
}

static bool take_number(const char **at, size_t digits_min, size_t digits_max, int *out)
{
    size_t digits = 0;
    for (*out = 0; digits < digits_max && **at >= '0' && **at <= '9'; digits++)
        *out = *out * 10 + *(*at)++ - '0';
    return digits >= digits_min;
}

/* "3 hours ago", "10min": a number, and a unit's name or the start of it. */
static bool parse_ago_in_words(struct moment *out, const char *at)
{
    static const char *const units[] = {"seconds", "secs", "minutes", "mins", "hours", "days", "weeks"};
    static const int64_t seconds[] = {1, 1, 60, 60, 3600, 86400, 604800};
    int count;
    if (!take_number(&at, 1, 4, &count))
        return false;
    (void)take_word(&at, " ");
    size_t size = strcspn(at, " ");
    for (size_t i = 0; size > 0 && i < sizeof units / sizeof units[0]; i++) {
        if (strncasecmp(at, units[i], size) == 0 && (at[size] == 0 || strcmp(at + size, " ago") == 0)) {
            out->ago_ms = count * seconds[i] * 1000;
            return true;
        }
    }
    return false;
}

/* Go's durations know no days and weeks, which stand first here. */
static bool parse_ago(struct moment *out, const char *text)
{
    char rest[64], why[BR_WHY_MAX];
    bruit_time duration = 0;
    int count;
    text += *text == '-';
    const char *at = text;
    for (const char *next = at; take_number(&next, 1, 4, &count) && (*next == 'd' || *next == 'w'); at = ++next)
        out->ago_ms += (int64_t)count * (*next == 'w' ? 7 : 1) * DAY_MS;
    size_t size = strcspn(at, " ");
    if (size >= sizeof rest || (at[size] != 0 && strcmp(at + size, " ago") != 0) || (size == 0 && at == text))
        return false;
    (void)snprintf(rest, sizeof rest, "%.*s", (int)size, at);
    if (size > 0 && br_duration_parse(&duration, rest, why) != 0)
        return false;
    out->ago_ms += (int64_t)(duration / BRUIT_MILLISECOND);
    return true;
}

static bool take_date(const char **at, struct tm *parts)
{
    if (!take_number(at, 4, 4, &parts->tm_year) || !(take_word(at, "-") || take_word(at, "/")) ||
        !take_number(at, 1, 2, &parts->tm_mon) || !(take_word(at, "-") || take_word(at, "/")) ||
        !take_number(at, 1, 2, &parts->tm_mday))
        return false;
    parts->tm_year -= 1900;
    parts->tm_mon -= 1;
    struct tm normal = *parts; /* timegm() turns February 30 into a day of March */
    return timegm(&normal) >= 0 && normal.tm_mon == parts->tm_mon && normal.tm_mday == parts->tm_mday;
}

static bool take_time_of_day(const char **at, struct moment *out)
{
    struct tm *parts = &out->parts;
    out->length_ms = 60000;
    if (!take_number(at, 1, 2, &parts->tm_hour) || !take_word(at, ":") || !take_number(at, 2, 2, &parts->tm_min))
        return false;
    if (take_word(at, ":")) {
        out->length_ms = 1000;
        if (!take_number(at, 2, 2, &parts->tm_sec))
            return false;
        if (take_word(at, ".")) /* logs have fractions; the time stands for its whole second */
            *at += strspn(*at, "0123456789");
    }
    return parts->tm_hour < 24 && parts->tm_min < 60 && parts->tm_sec < 60;
}

static bool parse_zone(struct moment *out, const char *at)
{
    int hours, minutes = 0, sign = 1;
    (void)take_word(&at, " ");
    if (take_word(&at, "Z") || take_word(&at, "UTC")) {
        out->zone_seconds = 0;
    } else if (take_word(&at, "+") || (sign = -take_word(&at, "-")) != 0) {
        if (!take_number(&at, 2, 2, &hours) ||
            ((take_word(&at, ":") || *at != 0) && !take_number(&at, 2, 2, &minutes)) || hours > 23 || minutes > 59)
            return false;
        out->zone_seconds = sign * (hours * 3600 + minutes * 60);
    }
    return *at == 0;
}

static bool parse_moment(struct moment *out, const char *text)
{
    text = strcasecmp(text, "midnight") == 0 ? "0:00" : text;
    const char *at = text;
    *out = (struct moment){.form = AGO};
    if (strcasecmp(text, "now") == 0 || parse_ago_in_words(out, text) || parse_ago(out, text))
        return true;
    *out = (struct moment){.form = DATED, .zone_seconds = NO_ZONE, .days = -take_word(&at, "yesterday")};
    if (out->days == 0 && !take_word(&at, "today")) {
        if (strspn(text, "0123456789") < 4)
            out->form = TIME_OF_DAY;
        else if (!take_date(&at, &out->parts))
            return false;
    }
    if (out->form == DATED && !take_word(&at, " ") && !take_word(&at, "T"))
        return *at == 0;
    return take_time_of_day(&at, out) && parse_zone(out, at);
}

/* When the moment begins, moved by `days` of the calendar, which may have 23 or 25 hours. */
static int64_t start_of(const struct moment *moment, int64_t near_ms, int days)
{
    struct tm parts = moment->parts, near = {.tm_mday = 0};
    bool is_local = moment->zone_seconds == NO_ZONE;
    if (moment->form == AGO)
        return near_ms - moment->ago_ms;
    if (parts.tm_mday == 0) {
        time_t seconds = (time_t)(near_ms / 1000 + (is_local ? 0 : moment->zone_seconds));
        (void)(is_local ? localtime_r : gmtime_r)(&seconds, &near); /* the callers' years have four digits */
        parts.tm_year = near.tm_year;
        parts.tm_mon = near.tm_mon;
        parts.tm_mday = near.tm_mday;
    }
    parts.tm_mday += moment->days + days;
    parts.tm_isdst = -1;
    return ((int64_t)(is_local ? mktime(&parts) : timegm(&parts) - moment->zone_seconds)) * 1000;
}

/* Yesterday's if a time of day has not come yet today. */
static int64_t latest_start_of(const struct moment *moment, int64_t now_ms)
{
    return start_of(moment, now_ms, moment->form == TIME_OF_DAY && start_of(moment, now_ms, 0) > now_ms ? -1 : 0);
}

/* The last millisecond of the moment. `since_ms` is 0 unless a time of day shall be the first one after that. */
static int64_t end_of(const struct moment *moment, int64_t since_ms, int64_t now_ms)
{
    if (moment->form == AGO)
        return start_of(moment, now_ms, 0);
    if (moment->length_ms == 0)
        return start_of(moment, now_ms, 1) - 1;
    if (moment->form == DATED || since_ms == 0)
        return latest_start_of(moment, now_ms) + moment->length_ms - 1;
    bool is_next_day = start_of(moment, since_ms, 0) + moment->length_ms <= since_ms;
    return start_of(moment, since_ms, is_next_day) + moment->length_ms - 1;
}

static bool parse_flag(struct moment *out, const char *flag, const char *text, char why[BR_WHY_MAX])
{
    if (text == NULL || parse_moment(out, text))
        return true;
    (void)snprintf(why, BR_WHY_MAX,
                   "Invalid time \"%.100s\" for -%s: write how long ago (90m, 3h, 2d), a time of day (03:00), "
                   "a date (2027-01-31, yesterday), or both (\"2027-01-31 03:00\")",
                   text, flag);
    return false;
}

static uint64_t after_1970(int64_t ms)
{
    return ms < 1 ? 1 : (uint64_t)ms;
}

bool br_period_parse(struct br_period *out, const char *since, const char *until, uint64_t now_ms, char why[BR_WHY_MAX])
{
    struct moment first = {.form = AGO}, last = {.form = AGO};
    *out = (struct br_period){0, 0};
    tzset();
    if (!parse_flag(&first, "since", since, why) || !parse_flag(&last, "until", until, why))
        return false;
    if (since != NULL)
        out->since_ms = after_1970(latest_start_of(&first, (int64_t)now_ms));
    if (until != NULL)
        out->until_ms = after_1970(end_of(&last, first.form == AGO ? 0 : (int64_t)out->since_ms, (int64_t)now_ms));
    bool is_future = out->since_ms > now_ms;
    if (!is_future && (until == NULL || out->since_ms <= out->until_ms))
        return true;
    (void)snprintf(why, BR_WHY_MAX, "-since (%s) is later than %s (%s)",
                   BR_LOCAL_TEXT("%Y-%m-%d %H:%M:%S", out->since_ms / 1000), is_future ? "now" : "-until",
                   BR_LOCAL_TEXT("%Y-%m-%d %H:%M:%S", (is_future ? now_ms : out->until_ms) / 1000));
    return false;
}
