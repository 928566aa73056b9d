/*
 * The hybrid logical clock for key-value timestamps (Kulkarni, Demirbas, Madappa, Avva and Leone, 2014): nanoseconds
 * after 1970 if the program provides the time, otherwise a little more than the greatest timestamp seen.
 *
 * A timestamp only decides which of several concurrent siblings is the winner, so a wrong clock does no other harm.
 * Timestamps more than `ahead_max` beyond our wall time do not change our clock.
 */
#ifndef BR_MODULE_KV_STORE_CLOCK_H
#define BR_MODULE_KV_STORE_CLOCK_H

#include "base/time.h"

struct br_kv_clock {
    uint64_t last; /* no stamp of ours is at or below it */
    uint64_t wall; /* nanoseconds after 1970 at `told_at`; 0: nobody told us */
    bruit_time told_at;
    bruit_time ticked_at;
    bruit_time ahead_max;
};

/* The year 2262. Timestamps stop here, so that a forged one cannot make the clock wrap. */
#define BR_KV_STAMP_MAX ((uint64_t)1 << 63)

/* A prime, so that round times give all steps. */
#define BR_KV_STEP_MAX 4093

static inline void br_kv_clock_set(struct br_kv_clock *clock, uint64_t unix_ns, bruit_time now)
{
    clock->wall = unix_ns < BR_KV_STAMP_MAX ? unix_ns : BR_KV_STAMP_MAX - 1;
    clock->told_at = now;
}

/* The wall time, or 0 if it is unknown. */
static inline uint64_t br_kv_clock_wall(const struct br_kv_clock *clock, bruit_time now)
{
    if (clock->wall == 0)
        return 0;
    uint64_t wall = br_time_add(clock->wall, br_time_since(clock->told_at, now));
    return wall < BR_KV_STAMP_MAX ? wall : BR_KV_STAMP_MAX - 1;
}

/*
 * The stamp of a write of ours. The step depends on the time, so that two copies of a running machine do not give one
 * dot the same stamp. No comparison could tell such writes apart.
 */
static inline uint64_t br_kv_clock_tick(struct br_kv_clock *clock, bruit_time now)
{
    uint64_t wall = br_kv_clock_wall(clock, now);
    uint64_t step = 1 + (now == clock->ticked_at ? 0 : now % BR_KV_STEP_MAX);
    if (wall > clock->last)
        clock->last = wall;
    else
        clock->last = br_time_min(clock->last + step, BR_KV_STAMP_MAX);
    clock->ticked_at = now;
    return clock->last;
}

/* A stamp of somebody else. False: it is too far ahead, and our clock does not follow. */
static inline bool br_kv_clock_see(struct br_kv_clock *clock, uint64_t stamp, bruit_time now)
{
    uint64_t wall = br_kv_clock_wall(clock, now);
    if (stamp >= BR_KV_STAMP_MAX || (wall != 0 && stamp > br_time_add(wall, clock->ahead_max)))
        return false;
    if (stamp > clock->last)
        clock->last = stamp;
    return true;
}

#endif
