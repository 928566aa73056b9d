/* The dates of certificates; see expiry.h. */
#include "base/expiry.h"

#include "base/text.h"

#include <bruit/trace.h>

#define EXPIRY_MINUTE INT64_C(60)
#define EXPIRY_HOUR (60 * EXPIRY_MINUTE)
#define EXPIRY_DAY (24 * EXPIRY_HOUR)

void br_expiry_add(struct br_expiry *expiry, int64_t valid_from, int64_t expires)
{
    int64_t notice = expires > valid_from ? (expires - valid_from) / 4 : 0;
    int64_t due = expires - (notice < BR_EXPIRY_NOTICE_SECONDS_MAX ? notice : BR_EXPIRY_NOTICE_SECONDS_MAX);
    if (expires < expiry->expires)
        expiry->expires = expires;
    if (due < expiry->due) {
        expiry->due = due;
        expiry->due_expires = expires;
    }
}

uint64_t br_expiry_seconds_left(const struct br_expiry *expiry, int64_t now)
{
    return expiry->expires > now ? (uint64_t)(expiry->expires - now) : 0;
}

bruit_time br_expiry_notice(const struct br_expiry *expiry)
{
    return (bruit_time)(expiry->expires > expiry->due ? expiry->expires - expiry->due : 1) * BRUIT_SECOND;
}

static void write_time_left(struct br_text *text, int64_t left)
{
    int64_t unit = left >= 2 * EXPIRY_DAY ? EXPIRY_DAY : left >= 2 * EXPIRY_HOUR ? EXPIRY_HOUR : EXPIRY_MINUTE;
    br_text_i64(text, (left + unit - 1) / unit);
    br_text_string(text, unit == EXPIRY_DAY ? " days" : unit == EXPIRY_HOUR ? " hours" : " min");
}

static bool is_expiry_told(const struct br_expiry_log *log, const struct br_expiry *expiry, int64_t now)
{
    int64_t pause = (expiry->due_expires - expiry->due) / 4;
    bool has_expired = now >= expiry->expires;
    if (has_expired || pause > EXPIRY_DAY)
        pause = has_expired ? EXPIRY_HOUR : EXPIRY_DAY;
    return log->told_of == expiry->due_expires && (log->told_at >= expiry->expires) == has_expired &&
           now >= log->told_at && now - log->told_at < pause;
}

int br_expiry_tell(struct br_expiry_log *log, const struct br_expiry *expiry, int64_t now, const char *subject,
                   char line[BR_EXPIRY_LINE_MAX])
{
    struct br_text text;
    bool has_expired = now >= expiry->expires;
    if (!br_expiry_is_due(expiry, now) || is_expiry_told(log, expiry, now))
        return -1;
    *log = (struct br_expiry_log){.told_at = now, .told_of = expiry->due_expires};
    br_text_init(&text, line, BR_EXPIRY_LINE_MAX);
    br_text_string(&text, subject);
    br_text_string(&text, has_expired ? " has expired" : " expires within ");
    if (!has_expired)
        write_time_left(&text, expiry->due_expires - now);
    br_text_string(&text, ": renew the files");
    (void)br_text_end(&text); /* may be cut */
    return has_expired ? BRUIT_TRACE_ERROR : BRUIT_TRACE_WARN;
}
