/*
 * The values of three keys that only bruit has (docs/spec/wire/watch.md).
 *
 * "Life", in alives, pings, acks and syncs, describes a member's process. It is omitted if it is 0.
 *
 *     bits 31..8  the life's number; 0 without watching
 *     bits  7..0  traits
 *
 * "More" stands beside "Life", and has the traits for which that has no room. It is omitted if it is 0.
 *
 * Only member/ looks into either.
 *
 * "Cause", in suspect and dead messages, says why a member is accused.
 *
 *     bits  7..3  enum bruit_evidence; BRUIT_EVIDENCE_ABSENT is never sent
 *     bits  2..0  enum bruit_cause
 */
#ifndef BR_CODEC_LIFE_H
#define BR_CODEC_LIFE_H

#include <bruit/member.h>

enum br_trait {
    BR_TRAIT_LINKS = 1,         /* it accepts links; only a goodbye without proof has a "Life" without it */
    BR_TRAIT_WATCH = 2,         /* it is watched, and is a witness */
    BR_TRAIT_RESTARTING = 4,    /* it has announced a restart */
    BR_TRAIT_PATIENCE = 56,     /* three bits: how often its watchers double their window */
    BR_TRAIT_LARGE_VALUES = 64, /* its kv module holds values above 64 KiB */
    BR_TRAIT_CONTINUED = 128,   /* it follows an announced restart, with the same number if its disk had that */
};

/* The bits of "More". A member also keeps and passes on those of BR_MORE_KEPT that it does not know. */
#define BR_MORE_BRUIT 1u     /* every process with a "Life" sets it */
#define BR_MORE_FILTERING 2u /* its kv module hides the values of other lives, and its own name its life */
#define BR_MORE_FLOODS 4u    /* its kv module takes floods, and passes them on */
#define BR_MORE_ZONES 8u     /* it spreads data zone by zone */
#define BR_MORE_DIGESTS 16u  /* it repairs topics by anti-entropy */
#define BR_MORE_COPIES 32u   /* it confirms the writes of others in batches, and applies marks of maintenance */
#define BR_MORE_TREE 64u     /* it takes part in the uplink tree */
#define BR_MORE_DISK 128u    /* its kv module has a disk */
/* A member of 0.7 passes on only these. */
#define BR_MORE_OF_0_7 0x9fu
#define BR_MORE_KEPT 0x7fffu
/* Only in the view, which has it for each member: see br_process_rests_on_link(). */
#define BR_MORE_RESTS_ON_LINK 0x8000u

/* All that a message says of a process. */
struct br_life {
    uint32_t word; /* "Life" */
    uint32_t more; /* "More" */
};

/*
 * Serf drops "Life" when it passes an alive on, and heartbeats carry none, but both keep the versions. So a process
 * also names one of these as its highest protocol version, above memberlist's 5.
 */
#define BR_VERSION_BRUIT 7      /* it has a "Life" to tell. 6 is reserved */
#define BR_VERSION_RESTARTING 8 /* the same with SWIM, once it has announced its restart */

#define BR_TRAITS 255u
#define BR_PATIENCE_SHIFT 3
#define BR_LIFE_NUMBER_MAX 0xffffffu

/* What each key takes at most, with its value. */
#define BR_LIFE_SIZE 10
#define BR_MORE_SIZE 8u
#define BR_CAUSE_SIZE 7

static inline uint32_t br_life_number(uint32_t life)
{
    return life >> 8;
}

static inline uint8_t br_cause_make(enum bruit_cause cause, uint32_t evidence)
{
    return (uint8_t)(evidence << 3 | (uint32_t)cause);
}

static inline enum bruit_cause br_cause_kind(uint8_t cause)
{
    return (enum bruit_cause)(cause & 7);
}

static inline uint32_t br_cause_evidence(uint8_t cause)
{
    return cause >> 3;
}

/* Does this cause come from an examination? */
static inline bool br_cause_is_examined(uint8_t cause)
{
    return br_cause_kind(cause) == BRUIT_CAUSE_CRASHED || br_cause_kind(cause) == BRUIT_CAUSE_UNREACHABLE;
}

/* What may be sent or believed of `cause`; 0 if that is nothing. */
static inline uint8_t br_cause_on_wire(uint8_t cause)
{
    if (br_cause_is_examined(cause))
        return cause & 127;
    return br_cause_kind(cause) == BRUIT_CAUSE_STALLED ? BRUIT_CAUSE_STALLED : 0;
}

#endif
