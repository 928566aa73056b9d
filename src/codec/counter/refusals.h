/* The sentences of bruit_counter_why(). docs/reference/limits.md has the same limits. */
#ifndef BR_CODEC_COUNTER_REFUSALS_H
#define BR_CODEC_COUNTER_REFUSALS_H

#define BR_COUNTER_BAD_NAME "the name of a counter must have 1 to 400 bytes, and no zero byte"
#define BR_COUNTER_BAD_TTL "a counter needs a TTL from 1 ms to 5 years"
#define BR_COUNTER_OVERFLOW "the count would leave the range of a signed 64-bit number"
#define BR_COUNTER_NO_ROOM                                                                                          \
    "no room for another counter: counters get a quarter of the store, while it is less than three quarters full. " \
    "Use fewer or shorter-lived ones, or raise kv_memory on all members"
#define BR_COUNTER_NO_WRITER                                                                                    \
    "no room for another run that counts: half of the store's writers are taken. Each run stays one until its " \
    "counters end, so use a shorter TTL, or count through an agent"
#define BR_COUNTER_TOO_MANY_ENTRIES                                                                                   \
    "more than 2500 runs have added to this counter, and a reset cannot name them all: count under another name, or " \
    "add the negative of its count"

#endif
