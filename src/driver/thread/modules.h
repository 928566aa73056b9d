/*
 * The modules as a member in C, Python or Go has them: the agent's settings, the limits of struct
 * bruit_thread_options, and the sentences that tell a program which of those to raise. The Go module compiles this
 * file too, so it needs no libuv.
 */
#ifndef BR_DRIVER_THREAD_MODULES_H
#define BR_DRIVER_THREAD_MODULES_H

#include <bruit/gate.h>
#include <bruit/thread.h>

/* The size of each `why` in this folder. */
#define BR_THREAD_WHY_MAX BRUIT_KV_SAFE_TEXT_MAX

/* NULL, or a static sentence about the first limit that is out of its range. */
const char *br_thread_check_limits(const struct bruit_thread_options *options);

/* br_uv_fit_memory() for these options, which must have passed the check. */
void br_thread_fit_memory(struct bruit_config *config, const struct bruit_thread_options *options);

/* Configures those modules that a new engine has. The limits must have passed the check. */
void br_thread_configure_modules(struct bruit_engine *engine, const struct bruit_thread_options *options);

/* bruit_gate(), with a sentence in `why` after an error. It asks nobody to wait for a sync that may never end. */
int br_thread_gate(const struct bruit_engine *engine, enum bruit_read read, struct bruit_bytes name, uint32_t flags,
                   char *why);
/* bruit_counter_get() behind the gate, with a sentence in `why` after an error. */
int br_thread_read_counter(const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_counter *out,
                           bruit_time now, char *why);
/* Returns BRUIT_EREVOKED for a new service of a revoked member, which nobody would find; otherwise 0. */
int br_thread_check_service(struct bruit_engine *engine, const char *id);

/* Each takes the result of a request. If it can say more than bruit_strerror(), it writes a sentence to `why`. */
void br_thread_explain_write(const struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value,
                             int error, char *why);
void br_thread_explain_counter(const struct bruit_engine *engine, int error, char *why);
void br_thread_explain_publish(int error, char *why);
void br_thread_explain_event(const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_bytes payload,
                             int error, char *why);
void br_thread_explain_query(const struct bruit_engine *engine, int error, char *why);
void br_thread_explain_response(const struct bruit_engine *engine, uint64_t handle, struct bruit_bytes payload,
                                int error, char *why);

#endif
