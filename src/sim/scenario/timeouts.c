/* See timeouts.h. */
#include "sim/scenario/timeouts.h"

#include <bruit/service.h>
#include <bruit/status.h>

struct br_timeouts br_timeouts_default(void)
{
    struct bruit_status_options status;
    bruit_status_options_default(&status);
    return (struct br_timeouts){.cut_off = status.cut_off_timeout,
                                .reconnect = status.reconnect_timeout,
                                .tombstone = status.tombstone_timeout,
                                .service_grace = BRUIT_SERVICE_GRACE_DEFAULT};
}

void br_timeouts_apply(const struct br_timeouts *timeouts, struct bruit_engine *engine)
{
    struct bruit_status_options status;
    bruit_status_options_default(&status);
    status.cut_off_timeout = timeouts->cut_off;
    status.reconnect_timeout = timeouts->reconnect;
    status.tombstone_timeout = timeouts->tombstone;
    (void)bruit_status_configure(engine, &status); /* it fails only without the module */
    if (bruit_engine_module(engine, &bruit_service_module) != NULL)
        (void)bruit_service_set_grace(engine, timeouts->service_grace);
}
