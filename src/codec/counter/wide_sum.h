/* Adds int64_t terms exactly, even while the running sum is outside their range. The caller zeroes it first. */
#ifndef BR_CODEC_COUNTER_WIDE_SUM_H
#define BR_CODEC_COUNTER_WIDE_SUM_H

#include <stdbool.h>
#include <stdint.h>

struct br_wide_sum {
    int64_t low, wraps; /* the sum is `low` + `wraps` * 2^64 */
};

/* Returns false if the term has moved the sum to a place outside the range, away from zero. */
static inline bool br_wide_sum_add(struct br_wide_sum *sum, int64_t term)
{
    if (__builtin_add_overflow(sum->low, term, &sum->low))
        sum->wraps += term > 0 ? 1 : -1;
    return term == 0 || sum->wraps == 0 || (sum->wraps > 0) != (term > 0);
}

static inline void br_wide_sum_subtract(struct br_wide_sum *sum, int64_t term)
{
    if (__builtin_sub_overflow(sum->low, term, &sum->low))
        sum->wraps += term < 0 ? 1 : -1;
}

/* The sum, or the nearest int64_t. */
static inline int64_t br_wide_sum_clamp(struct br_wide_sum sum)
{
    return sum.wraps == 0 ? sum.low : sum.wraps > 0 ? INT64_MAX : INT64_MIN;
}

#endif
