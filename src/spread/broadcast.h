/*
 * Broadcasts: messages of modules to all members. They travel in the room that rumours leave in a packet, and are sent
 * as often as rumours are (docs/spec/wire/memberlist.md 8.5; docs/spec/wire/serf.md, the three queues).
 *
 * There is a queue for each of three *orders* of urgency: what is in the first one goes into a packet before what is in
 * the second. Another queue for each capability holds what only members with that capability, the *peers*, may be told.
 *
 * The engine gives a message that is longer than a packet to the courier (courier.h). One that is too long only since
 * the first key was added is kept and never sent, as with memberlist: it counts as waiting, but causes no gossip round.
 */
#ifndef BR_SPREAD_BROADCAST_H
#define BR_SPREAD_BROADCAST_H

#include "base/buf.h"
#include "codec/packet.h"
#include "member/core.h"
#include "spread/queue.h"

#define BR_BROADCAST_ORDERS 3
/* And one for each capability of <bruit/module.h>. */
#define BR_BROADCAST_QUEUES (BR_BROADCAST_ORDERS + 8)
/*
 * The most messages in a queue: Serf's MaxQueueDepth. A further one pushes out the one that was sent most often, of
 * these the shortest, then the oldest, and the log says so. Serf cuts its queues down every 30 s; ours are never
 * longer.
 */
#define BR_BROADCAST_MAX 4096
/* So many queries or events are a *burst*, which lasts until their queues are empty. The grid carries fewer. */
#define BR_BROADCAST_BURST 16
/* What each message costs besides its bytes: its length in the compound, and the type byte of a user message. */
#define BR_BROADCAST_OVERHEAD (BR_PACKET_MESSAGE_OVERHEAD + 1)

struct br_broadcast_item {
    struct br_buf *message; /* NULL: free, or sent as often as it will be */
    uint64_t handle;
    uint32_t next; /* in the list of free items, or of those that are done */
};

struct br_broadcast_order {
    struct br_queue queue;
    struct br_broadcast_item *items; /* index 0 unused */
    uint32_t capacity;
    uint32_t used;
    uint32_t free;
    uint32_t done_first;
    uint32_t done_last;
    bruit_time complain_at; /* when the log may be told again that the queue is full */
};

struct br_broadcast {
    struct br_core *core;
    struct br_broadcast_order orders[BR_BROADCAST_QUEUES];
    uint64_t handle;     /* the last one that was given out */
    size_t room_whole;   /* the bytes that an empty packet has for messages */
    bool is_burst;
    bool stuck;          /* all that is waiting is longer than a packet */
    uint8_t stuck_peers; /* the same for the queues of these capabilities */
};

void br_broadcast_init(struct br_broadcast *b, struct br_core *core);
void br_broadcast_fini(struct br_broadcast *b);

/* Sets the budget of an empty packet, which changes with the keys. Until then it is unlimited. */
void br_broadcast_set_room(struct br_broadcast *b, size_t room);

/* The number of the queue for members with this capability (one bit). */
uint32_t br_broadcast_order_of(uint8_t capability);

/* Queues a copy: 0 with a handle that is never 0 nor used again; BRUIT_EINVAL (order), BRUIT_ENOMEM (also
 * when 65,535 wait or are done and were not asked for), or BRUIT_ETOOBIG (beyond 65,535 bytes). */
int br_broadcast_add(struct br_broadcast *b, struct bruit_bytes message, uint32_t order, uint64_t *handle);

/* The same in queue 0, for a message that goes to the targets of one round only, and waits for the grid. */
int br_broadcast_add_once(struct br_broadcast *b, struct bruit_bytes message);

/* A handle for a broadcast that travels in another way. */
uint64_t br_broadcast_new_handle(struct br_broadcast *b);

/* How many messages are waiting in one queue. */
uint32_t br_broadcast_count(const struct br_broadcast *b, uint32_t order);

/* Is there anything for everybody that fits into a packet, and so needs gossip rounds? */
bool br_broadcast_waits(const struct br_broadcast *b);
/* The capabilities for which there are both messages and peers. */
uint8_t br_broadcast_peers(const struct br_broadcast *b);
/* Is there a burst? See BR_BROADCAST_BURST. */
bool br_broadcast_is_burst(struct br_broadcast *b);
/* Is there a message for everybody that was never sent? And the capabilities for which there is one. */
bool br_broadcast_has_untold(const struct br_broadcast *b);
uint8_t br_broadcast_untold_peers(const struct br_broadcast *b);

/*
 * As br_gossip_fill(); each message becomes a user message (08 and its bytes). `capabilities` are those of the member
 * that gets the packet, and decide which messages for peers go in; with `peers_only` no others do.
 */
size_t br_broadcast_fill(struct br_broadcast *b, struct br_packet_builder *builder, size_t room,
                         uint8_t capabilities, bool peers_only);

/*
 * A copy of a message came back to us, so others tell it, too. It counts as one of our transmissions, but only after
 * the targets of two rounds have been told: by then our successor on the ring was told twice, and its successor once.
 */
void br_broadcast_heard(struct br_broadcast *b, uint64_t handle);

/* Ends the message with this handle, if it still waits. */
void br_broadcast_withdraw(struct br_broadcast *b, uint64_t handle);

/* Ends the messages of one queue that were added no later than the one with the handle `last`. */
void br_broadcast_cancel(struct br_broadcast *b, uint32_t order, uint64_t last);

/* The handle of the next broadcast that has been sent as often as it will be, or 0. */
uint64_t br_broadcast_next_done(struct br_broadcast *b);

/* Asserts that exactly the queued items have a message. Returns how many items it has visited. */
size_t br_broadcast_verify(const struct br_broadcast *b);

#endif
