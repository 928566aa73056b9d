/*
 * The packets in transit, ordered by their time of arrival.
 *
 * It is a 4-ary heap of small items that point to the packets. Packets with equal times are ordered by `order`, which
 * consists of the number of the sender and its own counter. So the order does not depend on the distribution of nodes
 * over shards.
 */
#ifndef BR_SIM_WORLD_QUEUE_H
#define BR_SIM_WORLD_QUEUE_H

#include <bruit/types.h>

struct br_sim_packet;

struct br_sim_item {
    bruit_time time;
    uint64_t order;
    struct br_sim_packet *packet;
};

struct br_sim_queue {
    struct br_sim_item *items;
    size_t count;
    size_t capacity;
};

void br_sim_queue_fini(struct br_sim_queue *queue); /* the packets are the caller's */

/*
 * 0, or BRUIT_ENOMEM. The item's parts one by one: a struct that was just put together is slow to read as a
 * whole, and this is called for all that is ever sent.
 */
int br_sim_queue_push(struct br_sim_queue *queue, bruit_time time, uint64_t order,
                      struct br_sim_packet *packet);

/* The first one; needs a queue that is not empty. */
struct br_sim_packet *br_sim_queue_pop(struct br_sim_queue *queue);

static inline bruit_time br_sim_queue_time(const struct br_sim_queue *queue)
{
    return queue->count == 0 ? BRUIT_NEVER : queue->items[0].time;
}

#endif
