/*
 * How a new write spreads. The files are in replication/:
 *
 *     publish.c         chooses the way of our write by the load
 *     gossip.c          single writes: broadcast, or announced and fetched; acknowledgements
 *     flood.c           under load, or with zones: batches of all writers along a spanning tree (flood.h)
 *     spanning_tree.c   the shape of that tree
 *     targets.c         to whom a flood sends
 *     batches.c         sends a flood to one target
 *     bursts.c          under load, with heartbeats: offers our bursts, and pulls those of others;
 *                       follows the offers of what a newcomer has brought
 *     copies.c          sends safe writes to one peer, which confirms them
 *     safe_write.c      decides which writes need that, and which must wait or fail (request.h)
 *     log.c             keeps the writes of the last seconds for floods and bursts
 */
#ifndef BR_MODULE_KV_PUBLISH_H
#define BR_MODULE_KV_PUBLISH_H

#include "base/buf.h"
#include "base/ring.h"
#include "module/broadcast_log.h"
#include "module/kv/replication.h"

/* ---- gossip.c ---- */

/* Fetches of large values that are remembered: about those of one second. */
#define BR_KV_FETCHES_MAX 64

struct br_kv_fetch {
    struct br_kv_dot dot;
    bruit_time at;
};

struct br_kv_gossip {
    struct br_told sent;
    struct br_kv_fetch fetches[BR_KV_FETCHES_MAX]; /* a ring */
    uint32_t fetch_next;
    bruit_handle newest;   /* our last broadcast */
    bruit_handle expiring; /* the broadcasts up to this one end at `expire_at` */
    bruit_time expire_at;
};

/* An item is an encoded write with its key. Its memory is reserved before the store changes, and filled after. */
struct br_buf *br_kv_item_space(struct br_kv *kv, const struct br_kv_put *put);
void br_kv_item_fill(struct br_buf *item, const struct br_kv_write *write);
struct bruit_bytes br_kv_item_bytes(const struct br_buf *item);

/* Does `peer` hold a value as large as this one? */
bool br_kv_item_suits(const struct br_kv *kv, struct bruit_bytes item, bruit_node peer);
/* Is its value above BR_KV_SMALL_VALUE_MAX? */
bool br_kv_item_is_huge(struct bruit_bytes item);
bool br_kv_fits_datagram(const struct br_kv *kv, struct bruit_bytes item);
/* Broadcasts our write, or announces it if it does not fit into a datagram. */
void br_kv_gossip_write(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item);
void br_kv_announce_write(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes key, size_t size);
/* Gossips the write of a peer that has sent it to us directly. `item` is its encoded form. */
void br_kv_forward_write(struct br_kv *kv, const struct br_kv_write *write, struct bruit_bytes item);
/* Sends a write to one peer, which acknowledges it with the number `ack`. */
int br_kv_send_write(struct br_kv *kv, bruit_node to, struct br_buf *item, uint64_t ack);
void br_kv_send_ack(struct br_kv *kv, const struct bruit_addr *to, uint64_t ack, struct br_kv_dot dot, uint8_t status);

void br_kv_on_write(struct br_kv *kv, struct br_reader *r, struct bruit_bytes message);
void br_kv_on_announce(struct br_kv *kv, struct br_reader *r);
void br_kv_on_ack(struct br_kv *kv, struct br_reader *r);

/* ---- log.c ---- */

/* Bytes of a batch, or of an answer with BR_KV_BULK. Merging them takes a few milliseconds. */
#define BR_KV_BULK_MAX 262144

/* A receiver asks for larger answers only while they arrive within this time, so slow links do not time out. */
#define BR_KV_QUICK (300 * BRUIT_MILLISECOND)

/*
 * The log keeps a write so long. Its ttl stands still meanwhile, so the value may expire this much later at a
 * receiver.
 */
#define BR_KV_LOG_RETENTION (4 * BRUIT_SECOND)

struct br_kv_log {
    struct br_ring segments; /* the oldest first */
    size_t size;             /* their memory */
    uint64_t first;          /* the *position* of the oldest one; positions count segments from 1 */
    uint64_t sent;           /* a flood has sent the segments before this position, so they take no more writes */
};

void br_kv_log_init(struct br_kv *kv);
void br_kv_log_fini(struct br_kv *kv);
void br_kv_log_verify(const struct br_kv *kv);
/* Copies an exposed write into the log. Returns false without memory or without a peer. */
bool br_kv_log_append(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes item);
/* The same for a flood. `source` has sent the write, or is ourselves. `following`: the bytes behind it in its batch. */
bool br_kv_log_queue(struct br_kv *kv, bruit_node source, struct bruit_bytes item, size_t following);
uint64_t br_kv_log_end(const struct br_kv *kv);
bruit_time br_kv_log_deadline(const struct br_kv *kv);
void br_kv_log_expire(struct br_kv *kv);
void br_kv_on_pull(struct br_kv *kv, bruit_node from, struct br_reader *r);

/* ---- publish.c ---- */

/* Measures whether writes come faster than gossip should carry them. */
struct br_kv_pace {
    bruit_time busy_until;
    bool is_burst;
};

struct br_kv_paces {
    struct br_kv_pace small, large; /* separate, so that a burst of large values does not delay small ones */
    struct br_kv_pace shared;       /* the small writes of all members */
    bool was_gossiped;              /* our last write; else it has gone into a flood or a feed */
};

/* Sends our exposed write to the others. */
void br_kv_publish(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item);
/* Counts a new write of any member. Returns whether gossip has no room for it. */
bool br_kv_count_load(struct br_kv *kv, struct bruit_bytes item);

/* ---- copies.c ---- */

/* The `ack` with which a copy goes to a peer that takes no batches. The numbers of requests are higher. */
#define BR_KV_COPY_ACK 1

struct br_kv_wait;
struct br_kv_context;

struct br_kv_copies {
    struct br_kv_copy *items; /* owned; in the order of the writes */
    uint32_t count, capacity;
    size_t bytes;      /* of their encoded writes */
    bool is_under_way; /* the holder has yet to confirm some of them */
    bruit_time due_at;
    struct br_kv_dot lost; /* the newest write whose copy is lost, */
    bruit_time lost_at;    /* and when it was made; 0: there is none */

    bruit_node holder; /* the peer that gets all copies, or 0 */
    bruit_time chosen_at;
    bruit_time answer_time; /* smoothed, from a write to its confirmation */
    bruit_time moved_at;    /* when the oldest copy was last confirmed, or sent to the holder */
    bruit_time round_at;    /* when we ask other peers too; BRUIT_NEVER: no copy waits for an answer */
    uint32_t round;
};

void br_kv_copies_init(struct br_kv *kv);
void br_kv_copies_fini(struct br_kv *kv);
void br_kv_copies_tick(struct br_kv *kv);
void br_kv_copies_verify(const struct br_kv *kv);

/* Should writers wait, because so much is unconfirmed? */
bool br_kv_copies_are_behind(const struct br_kv *kv);
/* Are copies on their way to a holder behind a thin line? Then the other peers should get them from there. */
bool br_kv_copies_fill_line(const struct br_kv *kv);
/* Is this write among them? */
bool br_kv_copies_carry_alone(const struct br_kv *kv, struct br_kv_dot dot);
/* Makes room for one call of the next two functions. Returns 0, BRUIT_EFULL or BRUIT_ENOMEM. */
int br_kv_copies_reserve(struct br_kv *kv);
/* Adds our newest write, and holds its item. `request` ends with the confirmation; 0: the write is one of a series. */
void br_kv_copies_add(struct br_kv *kv, const struct br_kv_wait *write, uint32_t request, bruit_time timeout);
/* `request` ends when all our writes so far are durable, and the plain ones since that time are confirmed. */
void br_kv_copies_add_end(struct br_kv *kv, bruit_time since, uint32_t request, bruit_time timeout);
/* May a plain delete of this key be on no second member yet? */
bool br_kv_copies_may_lack_delete(struct br_kv *kv, struct bruit_bytes key);
/* As br_kv_flush_on_context(). */
void br_kv_copies_on_context(struct br_kv *kv, const struct br_kv_context *theirs);
/* Our disk has answered, or a member has come or gone. */
void br_kv_copies_review(struct br_kv *kv);

/* The messages: a batch of a peer, the answer to one of ours, and the answer to a write with BR_KV_COPY_ACK. */
void br_kv_on_copies(struct br_kv *kv, bruit_node from, struct br_reader *r);
void br_kv_on_copies_held(struct br_kv *kv, bruit_node from, struct br_reader *r);
void br_kv_on_copy_held(struct br_kv *kv, bruit_node from, struct br_kv_dot dot);

/* ---- bursts.c ---- */

struct br_kv_feeds {
    struct br_kv_feed *items; /* owned; one for each actor with a current burst */
    uint32_t count;
    uint32_t capacity;
    bruit_time due_at; /* no feed has a timer before this */
};

void br_kv_feeds_fini(struct br_kv *kv);
void br_kv_feeds_tick(struct br_kv *kv);
void br_kv_feeds_verify(const struct br_kv *kv);
/* Offers our write, which is in the log. Returns false at the limit of feeds or without memory. */
bool br_kv_feed_write(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item);
/* Tells all peers that they can get the writes up to `dot` from us. */
void br_kv_broadcast_offer(struct br_kv *kv, struct br_kv_dot dot);
/* Are we pulling the writes of this actor? And does any feed know of writes that we lack? */
bool br_kv_is_following(const struct br_kv *kv, uint64_t actor);
bool br_kv_feeds_are_behind(const struct br_kv *kv);
/* The greatest counter of this actor that a peer has lately offered, or 0. */
uint64_t br_kv_feed_newest(const struct br_kv *kv, uint64_t actor);
void br_kv_on_offer(struct br_kv *kv, bruit_node from, struct br_reader *r);
void br_kv_on_batch(struct br_kv *kv, bruit_node from, struct br_reader *r);

#endif
