/*
 * What the log of a member with TLS says before something ends: a certificate, or the room for revocations. The agent
 * and the libraries share it. The Go module compiles it too, so it needs no libuv.
 */
#ifndef BR_DRIVER_UV_TLS_WARNINGS_H
#define BR_DRIVER_UV_TLS_WARNINGS_H

#include "base/expiry.h"

#include <bruit/tls.h>

/* What has been said. Zero at first. */
struct br_tls_warnings {
    struct br_expiry_log expiry;
    uint32_t notes_percent;
};

typedef void br_tls_log_fn(void *context, int level, const char *line);

/* Logs what is due now, in at most two lines. Call it every few seconds. `provider` is one of bruit_tls_openssl(). */
void br_tls_warnings_log(struct br_tls_warnings *said, const struct bruit_tls_provider *provider,
                         uint32_t notes_percent, br_tls_log_fn *log, void *context);

#endif
