/*
 * Replicated counters. They are part of the module of <bruit/kv.h>. Since 0.8.
 *
 *     bruit_counter_add(engine, bruit_text("views"), 1, 3600 * BRUIT_SECOND, &counter, now)    on any member
 *     bruit_counter_get(engine, bruit_text("views"), &counter, now)                            on every member
 *
 * Each run of a member counts in an entry of its own, and a read sums the entries. So a restart, a partition or its end
 * neither loses an add nor doubles it. Members see each other's adds late, and each side of a partition counts alone.
 *
 * Every counter ends. The first add sets the end, and later adds keep it, whatever their `ttl`. The next add after the
 * end begins the counter anew, so a counter is the fixed window of a rate limit.
 *
 * Counters and keys have separate names. docs/spec/counters.md has the rules.
 */
#ifndef BRUIT_COUNTER_H
#define BRUIT_COUNTER_H

#include <bruit/kv.h>

#ifdef __cplusplus
extern "C" {
#endif

#define BRUIT_COUNTER_NAME_MAX 400                              /* bytes: at least 1, and none of them zero */
#define BRUIT_COUNTER_TTL_MAX (BRUIT_SECOND * 3600 * 24 * 1830) /* five years; at least 1 ms */
#define BRUIT_COUNTER_RESET_MAX 2500                            /* entries of a counter that a reset can take */

/* This struct does not grow. */
struct bruit_counter {
    int64_t count;    /* stops at INT64_MIN and INT64_MAX */
    bruit_time ttl;   /* the time until its end. 0: there is no such counter, and `count` is 0 */
    uint32_t entries; /* the runs that have added */
    /* Of an add: it has moved bruit_deadline(). After other adds, a driver has nothing to do. */
    bool starts_batch;
};

/*
 * Adds `amount`, which may be negative or 0, and fills `out` with the new count. It neither waits nor fails for the
 * initial sync or a partition. It is no input: it calls only the allocator, and has no output but the deadline.
 *
 * The adds leave in batches: at once after a quiet time, and then every 10 ms, or every 5 ms for each counter that has
 * changed, up to 500 ms. bruit_flush() and a stop include them. Returns 0, or
 *   BRUIT_EINVAL    the name or `ttl` is out of range
 *   BRUIT_ETOOBIG   the count would leave the range of int64_t
 *   BRUIT_EFULL     this run has no entry of the counter yet, and counters have used up their share. That is a quarter
 *                   of the store's limits, and nothing once the store is three quarters full. A run that has no
 *                   value in the store is also refused while half of options.actors_max have some
 *   BRUIT_ECLOSED   after bruit_stop() or bruit_leave()
 *   BRUIT_EREVOKED  no other member would get the add: see bruit_tls_standing()
 *   BRUIT_ENOENT    the engine has no kv module
 *   BRUIT_ENOMEM
 * Cost: that of bruit_counter_get().
 */
BRUIT_API int bruit_counter_add(struct bruit_engine *engine, struct bruit_bytes name, int64_t amount, bruit_time ttl,
                                struct bruit_counter *out, bruit_time now);

/*
 * Reads what this member knows, with its own unsent adds. Ask bruit_gate() with BRUIT_READ_KEYS and an empty name
 * whether that may be passed on. Returns 0, also if there is no such counter, or BRUIT_EINVAL for the name,
 * BRUIT_ENOENT without the kv module, or BRUIT_ENOMEM.
 *
 * Cost: one hash. The first read after another member's batch looks up each entry of the counter, and may allocate.
 */
BRUIT_API int bruit_counter_get(const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_counter *out,
                                bruit_time now);

/*
 * Reads the first counter, in byte order, whose name begins with `prefix` (empty: any) and is greater than *name
 * (empty: from the start), and sets *name. That is valid until the next input. A counter that this member has begun
 * shows with its first batch. Returns 0, BRUIT_ENOENT at the end, or BRUIT_ENOMEM.
 */
BRUIT_API int bruit_counter_next(const struct bruit_engine *engine, struct bruit_bytes prefix, struct bruit_bytes *name,
                                 struct bruit_counter *out, bruit_time now);

/*
 * Takes back the adds that this member has seen. All others still count, and the counter keeps its end.
 *
 * A reset is one write. Of `how` (may be NULL) it uses `ack`, `ack_zones`, `ack_timeout`, `policy` and `waited`, and
 * `request` is that of bruit_kv_put(). Without such a counter it writes nothing, and *request is 0. Returns the results
 * of bruit_kv_put(), and
 *   BRUIT_EBUSY    the store is not synced
 *   BRUIT_ETOOBIG  the counter has more than BRUIT_COUNTER_RESET_MAX entries
 */
BRUIT_API int bruit_counter_reset(struct bruit_engine *engine, struct bruit_bytes name,
                                  const struct bruit_kv_write *how, uint32_t *request, bruit_time now);

/*
 * A static sentence that says why the last of these calls has returned `error`, and what to do. NULL if there is no
 * more to say than for a write of a key: see bruit_kv_safe_text() and bruit_strerror().
 */
BRUIT_API const char *bruit_counter_why(const struct bruit_engine *engine, int error);

#ifdef __cplusplus
}
#endif

#endif
