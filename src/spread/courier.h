/*
 * The courier: carries over streams the messages of modules that datagrams cannot carry, because they are too long or
 * the receiver is silent (path.h; docs/internals/decisions/0040-paths.md).
 *
 * A *delivery* is one message for one address. It waits here until the engine has a stream for it, and is tried once.
 * The deliveries for one address form a *lane*. Lanes take turns, so a slow receiver delays only its own messages, and
 * the engine never looks behind the first delivery of a lane.
 *
 * A broadcast goes along the ring to every member up to the second one that has a courier too, and to two random
 * members. So Serf agents are served by the two before them, and one failure cuts off nobody.
 */
#ifndef BR_SPREAD_COURIER_H
#define BR_SPREAD_COURIER_H

#include "base/buf.h"
#include "base/table.h"
#include "spread/path.h"

/* A window of large events (module/serf/outbox.h) for each of 16,000 members that have no courier. */
#define BR_COURIER_DELIVERIES_MAX 65536
/* Of all waiting messages; each counts once, however many deliveries it has. */
#define BR_COURIER_BYTES_MAX (8u << 20)

struct br_delivery {
    struct br_buf *message;
    uint64_t handle;  /* of the broadcast, or 0 */
    bruit_time until; /* it is dropped if it has no stream by then */
    struct bruit_addr to;
    uint32_t slot; /* of a broadcast's receiver; 0: a direct message */
    uint32_t next; /* the place of the next one in its lane, or of the next free place; or BR_TABLE_NONE */
};

struct br_courier {
    struct br_core *core;
    struct br_rng rng;
    struct br_delivery *places; /* owned */
    uint32_t capacity, count;
    uint32_t free;        /* the first place of an ended delivery; BR_TABLE_NONE: those below `count` are all in use */
    struct br_ring lanes; /* uint32_t: the place of each lane's first delivery, in the order of their turns */
    struct br_table ends; /* by address: the place of each lane's last delivery */
    size_t bytes;
    bruit_time resend_at; /* when the engine sends more of the deliveries that datagrams can carry again */
};

void br_courier_init(struct br_courier *courier, struct br_core *core);
void br_courier_fini(struct br_courier *courier);

/* These copy the message. They return 0, BRUIT_EFULL or BRUIT_ENOMEM; after an error nothing is queued. */
int br_courier_send(struct br_courier *courier, const struct bruit_addr *to, struct bruit_bytes message,
                    bruit_time until);
/*
 * With a `capability`, only its peers count as members. With `only_silent`, datagrams serve the other members.
 * BRUIT_ENOENT: there is nobody to tell.
 */
int br_courier_broadcast(struct br_courier *courier, struct bruit_bytes message, uint8_t capability,
                         const struct br_path *only_silent, uint64_t handle);

/* The first delivery of the lane whose turn it is, or NULL. Valid until the courier changes. */
const struct br_delivery *br_courier_first(const struct br_courier *courier);
/* Are the message and its receiver still worth a stream? */
bool br_courier_is_wanted(const struct br_courier *courier, const struct br_delivery *delivery);
/* Gives the turn to the next lane. */
void br_courier_postpone(struct br_courier *courier);
/* Ends the first delivery and its lane's turn. Returns the handle of a broadcast that has no delivery left, or 0. */
uint64_t br_courier_pop(struct br_courier *courier);

#endif
