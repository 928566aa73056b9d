/* The warnings of a member with TLS; see tls_warnings.h. */
#include "driver/uv/tls_warnings.h"

#include "cipher/expiry.h"
#include "codec/tls/note.h"

#include <bruit/trace.h>

#include <stdio.h>
#include <time.h>

/* The warning is repeated each time that the table has grown by this much. */
#define NOTES_STEP_PERCENT 5

void br_tls_warnings_log(struct br_tls_warnings *said, const struct bruit_tls_provider *provider,
                         uint32_t notes_percent, br_tls_log_fn *log, void *context)
{
    char line[BR_EXPIRY_LINE_MAX];
    const struct br_expiry expiry = br_ssl_own_expiry(provider);
    int level = br_expiry_tell(&said->expiry, &expiry, time(NULL), "our certificate, or one above it,", line);
    if (level >= 0)
        log(context, level, line);

    uint32_t told_steps = said->notes_percent / NOTES_STEP_PERCENT;
    said->notes_percent = notes_percent;
    if (notes_percent < BR_NOTES_WARNING_PERCENT || notes_percent / NOTES_STEP_PERCENT <= told_steps)
        return;
    (void)snprintf(line, sizeof line,
                   "the table of revocations is %u %% full; at 100 %% nobody can be revoked: move to a new authority",
                   (unsigned)notes_percent); /* fits */
    log(context, BRUIT_TRACE_WARN, line);
}
