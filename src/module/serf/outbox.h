/*
 * The outbox: holds our own user events back while gossip is busy with the ones before them.
 *
 * Members refuse an event that is 512 behind the newest that they know, and gossip sends the newest first. So only a
 * *window* of our events may be in gossip at once. The others are *held*, in order and without a Lamport time.
 * That limit is part of Serf's protocol, so only the sender can avoid it. Refusing the others at once would give an
 * error to each program that sends a few hundred events in a loop.
 *
 * Timer: an event that gossip has not finished after BR_OUTBOX_PATIENCE leaves the window all the same, so that a flood
 * from a member without an outbox cannot hold ours for ever.
 */
#ifndef BR_MODULE_SERF_OUTBOX_H
#define BR_MODULE_SERF_OUTBOX_H

#include "base/buf.h"
#include "base/ring.h"
#include "codec/serf.h"

#include <bruit/module.h>

/* The window is only an eighth of the times and a thirty-second of the bytes that members remember, because many
 * members may send at once. */
#define BR_OUTBOX_WINDOW 64
#define BR_OUTBOX_WINDOW_BYTES 32768
#define BR_OUTBOX_PATIENCE (5 * BRUIT_SECOND)

/* What gossip sends in two seconds among 50 members, so that a leave can wait for it. */
#define BR_OUTBOX_HELD_MAX 1024
#define BR_OUTBOX_HELD_BYTES_MAX 262144

struct br_outbox {
    struct br_alloc *alloc;
    struct br_ring held;
    struct br_ring window;
    size_t held_bytes;
    size_t held_bytes_max;
    size_t window_bytes;
};

void br_outbox_init(struct br_outbox *outbox, struct br_alloc *alloc, size_t held_bytes_max);
void br_outbox_fini(struct br_outbox *outbox);

/* Copies an event, without its time, to the end: 0, BRUIT_EBUSY at a limit, or BRUIT_ENOMEM. */
int br_outbox_hold(struct br_outbox *outbox, const struct br_serf_event *event);
/* The first held event, valid until br_outbox_pop(). False: there is none. */
bool br_outbox_first(const struct br_outbox *outbox, struct br_serf_event *event);
void br_outbox_pop(struct br_outbox *outbox);

/* May an event with the time `ltime` enter gossip? */
bool br_outbox_is_open(const struct br_outbox *outbox, uint64_t ltime);
/* An event has entered gossip. Without memory it does not count towards the window. */
void br_outbox_sent(struct br_outbox *outbox, bruit_handle handle, uint64_t ltime, size_t size, bruit_time now);
/* Gossip has finished a broadcast, which may be anybody's. */
void br_outbox_done(struct br_outbox *outbox, bruit_handle handle);

/* The events in gossip whose time is below `ltime`. */
uint32_t br_outbox_count_below(const struct br_outbox *outbox, uint64_t ltime);

/* When the oldest event leaves the window at the latest. br_outbox_expire() with BRUIT_NEVER empties the window. */
bruit_time br_outbox_deadline(const struct br_outbox *outbox);
void br_outbox_expire(struct br_outbox *outbox, bruit_time now);

static inline uint32_t br_outbox_held(const struct br_outbox *outbox)
{
    return br_ring_count(&outbox->held);
}

#endif
