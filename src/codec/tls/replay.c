/* The replay window; see replay.h. */
#include "codec/tls/replay.h"

#include "base/bytes.h"
#include "base/siphash.h"

#include <bruit/error.h>

/* 2 KiB, which last for the few datagrams a second of a member at rest. */
#define REPLAY_BUCKETS_MIN 16

int br_replay_init(struct br_replay *replay, struct br_alloc *alloc, int64_t start_ms)
{
    *replay = (struct br_replay){.alloc = alloc};
    replay->buckets = br_alloc_array(alloc, REPLAY_BUCKETS_MIN, sizeof *replay->buckets);
    if (replay->buckets == NULL)
        return BRUIT_ENOMEM;
    replay->count = REPLAY_BUCKETS_MIN;
    for (uint32_t i = 0; i < replay->count; i++)
        for (unsigned way = 0; way < BR_REPLAY_WAYS; way++)
            replay->buckets[i].sent_ms[way] = start_ms - 1;
    return 0;
}

void br_replay_fini(struct br_replay *replay)
{
    if (replay->buckets != NULL)
        br_alloc_free(replay->alloc, replay->buckets, replay->count * sizeof *replay->buckets);
    *replay = (struct br_replay){0};
}

static unsigned oldest_way(const struct br_replay_bucket *bucket)
{
    unsigned oldest = 0;
    for (unsigned way = 1; way < BR_REPLAY_WAYS; way++)
        if (bucket->sent_ms[way] < bucket->sent_ms[oldest] ||
            (bucket->sent_ms[way] == bucket->sent_ms[oldest] && bucket->nonces[way] == 0))
            oldest = way;
    return oldest;
}

/* Each bucket becomes two. The places that this frees keep its oldest time, so what it refused stays refused. */
static void double_replay(struct br_replay *replay)
{
    size_t size = replay->count * sizeof *replay->buckets;
    struct br_replay_bucket *buckets = br_alloc_resize(replay->alloc, replay->buckets, size, 2 * size);
    if (buckets == NULL)
        return;
    for (uint32_t i = 0; i < replay->count; i++) {
        struct br_replay_bucket *low = &buckets[i], *high = &buckets[i + replay->count];
        int64_t oldest_ms = low->sent_ms[oldest_way(low)];
        *high = *low;
        for (unsigned way = 0; way < BR_REPLAY_WAYS; way++) {
            struct br_replay_bucket *freed = low->nonces[way] & replay->count ? low : high;
            freed->nonces[way] = 0;
            freed->sent_ms[way] = oldest_ms;
        }
    }
    replay->buckets = buckets;
    replay->count *= 2;
}

bool br_replay_admit(struct br_replay *replay, const uint8_t nonce[12], int64_t sent_ms, int64_t now_ms)
{
    static const uint8_t no_key[16]; /* only members can choose the nonce of an authentic datagram */
    uint64_t name = br_siphash13(no_key, br_bytes(nonce, 12)) | UINT64_C(1) << 63;
    struct br_replay_bucket *bucket = &replay->buckets[name & (replay->count - 1)];
    unsigned way = oldest_way(bucket);
    if (sent_ms <= now_ms - BR_REPLAY_WINDOW_MS || sent_ms >= now_ms + BR_REPLAY_WINDOW_MS ||
        sent_ms <= bucket->sent_ms[way])
        return false;
    for (unsigned other = 0; other < BR_REPLAY_WAYS; other++)
        if (bucket->nonces[other] == name)
            return false;
    if (bucket->nonces[way] != 0 && bucket->sent_ms[way] > now_ms - BR_REPLAY_WINDOW_MS &&
        replay->count < BR_REPLAY_BUCKETS_MAX) {
        double_replay(replay);
        bucket = &replay->buckets[name & (replay->count - 1)];
        way = oldest_way(bucket);
    }
    bucket->nonces[way] = name;
    bucket->sent_ms[way] = sent_ms;
    return true;
}
