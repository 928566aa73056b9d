/* Runs the looks of trust.h for a member with its own thread. */
#ifndef BR_DRIVER_THREAD_TLS_H
#define BR_DRIVER_THREAD_TLS_H

#include "base/trace.h"
#include "driver/thread/trust.h"

#include <uv.h>

struct br_thread_tls {
    struct br_member_trust trust;
    struct br_tracer tracer;
    uv_timer_t timer;
    struct br_thread_reading *reading; /* NULL between two looks */
};

/* Before the first input of the engine. `settings` may be NULL. Returns as bruit_thread_tls_configure(). */
int br_thread_tls_open(struct bruit_thread *thread, const struct bruit_thread_tls *settings,
                       const struct bruit_config *config, const struct bruit_env *env,
                       char why[BRUIT_THREAD_TLS_WHY_MAX]);

/* These begin and end the looks. */
void br_thread_tls_start(struct bruit_thread *thread);
void br_thread_tls_close(struct bruit_thread *thread);

#endif
