/* The dates of certificates in `stats`, which are the same for members and for HTTPS. */
#ifndef BR_AGENT_CORE_EXPIRY_H
#define BR_AGENT_CORE_EXPIRY_H

#include "agent/core/agent.h"
#include "base/expiry.h"

#include <time.h>

/* "due_ends_in_seconds" is there only while a certificate is due for renewal, and has the time left of that one. */
static inline void br_rpc_write_expiry(struct br_blob *out, struct br_expiry expiry)
{
    int64_t now = time(NULL);
    if (br_expiry_is_due(&expiry, now))
        br_rpc_write_decimal(out, "due_ends_in_seconds",
                             expiry.due_expires > now ? (uint64_t)(expiry.due_expires - now) : 0);
    br_rpc_write_decimal(out, "expires_in_seconds", br_expiry_seconds_left(&expiry, now));
    br_pack_string(out, "renewal", br_expiry_is_due(&expiry, now) ? "due" : "not due");
}

#endif
