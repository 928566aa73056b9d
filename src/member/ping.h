/*
 * Whose ack is this? Six parts of the engine send pings, and an ack carries only the sequence number.
 *
 *     probes             even, counted up from a random number    detect/swim/probe.h
 *     relayed pings      odd, counted up from a random number     detect/swim/answer.h
 *     watching           a random base, plus the target's slot    detect/watch/parts.h
 *     the census         BR_SEQ_CENSUS_FIRST, plus the slot       engine/search.h
 *     meter and modules  BR_SEQ_METER_FIRST, plus 16 bits each    engine/meter.h
 *     tests of the path  BR_SEQ_PATH_FIRST and above              spread/path.h
 *
 * The first two pass through all numbers, as memberlist's do, but wait only for a few at a time. So the engine offers
 * each ack to them first. The ranges of the others never meet, so an ack that is left goes only to its range's owner.
 */
#ifndef BR_MEMBER_PING_H
#define BR_MEMBER_PING_H

#include <stdint.h>

#define BR_SEQ_STRIDE 2u
#define BR_SEQ_WATCH_BASE_MAX 0x7fffffffu
/* Added for a ping that is sent after a sign of a crash. Its ack cannot be a late one from before the crash. */
#define BR_SEQ_WATCH_FRESH 0x40000000u
/* In these bits such a ping has the number of its confirmation (detect/watch/confirm.c). A late ack from an earlier
 * confirmation must not count either. */
#define BR_SEQ_WATCH_CONFIRM 0x0f000000u
/* Added for a ping through a relay. Its ack shows that the member lives, and not that we reach it. */
#define BR_SEQ_WATCH_RELAYED 0x10000000u
#define BR_SEQ_CENSUS_FIRST 0xe0000000u
#define BR_SEQ_METER_FIRST 0xe8000000u
#define BR_SEQ_MODULE_FIRST 0xe8010000u
/* A nack with this number tells a member that its pings arrive from another port than it advertises. */
#define BR_SEQ_PORT_CHANGED 0xefffffffu
#define BR_SEQ_PATH_FIRST 0xf0000000u
/* A greeting goes over a stream, and its result is offered to the prober, which must not take it for its own. */
#define BR_SEQ_GREETING 1u

_Static_assert(BR_SEQ_PATH_FIRST - BR_SEQ_WATCH_BASE_MAX > UINT32_C(1) << 30, "no slot reaches the path's range");
_Static_assert(BR_SEQ_CENSUS_FIRST - BR_SEQ_WATCH_FRESH - BR_SEQ_WATCH_RELAYED - BR_SEQ_WATCH_CONFIRM -
                       BR_SEQ_WATCH_BASE_MAX >
                   UINT32_C(1) << 24,
               "no slot reaches the range of the census");
_Static_assert(BR_SEQ_GREETING % BR_SEQ_STRIDE != 0, "no probe has the number of a greeting");

/* The first number of each part, from a random one. */
static inline uint32_t br_seq_first_probe(uint32_t random)
{
    return random & ~UINT32_C(1);
}

static inline uint32_t br_seq_first_relay(uint32_t random)
{
    return random | 1;
}

static inline uint32_t br_seq_watch_base(uint32_t random)
{
    return random >> 1 & BR_SEQ_WATCH_BASE_MAX;
}

#endif
