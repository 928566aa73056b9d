/*
 * The replay window: which datagrams have been accepted already.
 *
 * The nonce of a datagram chooses a bucket, and each bucket keeps the eight datagrams that were sent last. One that was
 * sent no later than all of these is refused, since it may have been here. So nothing is ever accepted twice, and a
 * full table only narrows the window. The table doubles when it would forget a datagram of the last 10 s.
 *
 * Nonces are random and not counters, because counters repeat in cloned machines.
 */
#ifndef BR_CODEC_TLS_REPLAY_H
#define BR_CODEC_TLS_REPLAY_H

#include "base/alloc.h"

/* A datagram is accepted if it was sent less than this before or after now. */
#define BR_REPLAY_WINDOW_MS 10000
#define BR_REPLAY_WAYS 8
/* 1 MiB. At 50,000 datagrams a second the window is still a second wide. */
#define BR_REPLAY_BUCKETS_MAX 8192

struct br_replay_bucket {
    uint64_t nonces[BR_REPLAY_WAYS]; /* 0: the place only keeps its time */
    int64_t sent_ms[BR_REPLAY_WAYS];
};

struct br_replay {
    struct br_alloc *alloc;
    struct br_replay_bucket *buckets;
    uint32_t count; /* a power of two */
};

/* What was sent before `start_ms` is refused: an earlier process may have accepted it. Returns 0, or BRUIT_ENOMEM. */
int br_replay_init(struct br_replay *replay, struct br_alloc *alloc, int64_t start_ms);
void br_replay_fini(struct br_replay *replay);

/*
 * Returns whether an authentic datagram is new, and remembers it. All times are on our own clock. The same datagram
 * must never come with a later `sent_ms` than before.
 */
bool br_replay_admit(struct br_replay *replay, const uint8_t nonce[12], int64_t sent_ms, int64_t now_ms);

#endif
