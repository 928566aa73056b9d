/* Our writes that the program waits for: until they are durable here, and until k members hold them. */
#ifndef BR_MODULE_KV_REQUEST_H
#define BR_MODULE_KV_REQUEST_H

#include "base/buf.h"
#include "codec/kv.h"

#include <bruit/kv.h>

struct br_kv;

#define BR_KV_RESPONDERS_MAX 16
/*
 * The requests that wait for a second copy, beside the BRUIT_KV_REQUESTS_MAX others. With fewer, a fast writer would
 * stand still for each round trip. The sum is a power of two, as is the size of the table.
 */
#define BR_KV_COPY_REQUESTS_MAX (7 * BRUIT_KV_REQUESTS_MAX)

struct br_kv_responders {
    bruit_node nodes[BR_KV_RESPONDERS_MAX]; /* peers that confirmed their last write; 0: a free place */
    bruit_time answer_time;                 /* smoothed time until a confirmation */
};

struct br_kv_requests {
    struct br_kv_request *slots; /* owned */
    uint32_t capacity;
    uint32_t count;
    uint32_t copy_count; /* of those, the ones that wait for a second copy */
    uint32_t last;       /* counts requests, to make their numbers unique */
    bruit_time due_at;   /* no request has a timer before this */
    /* Writes with `ack_zones` use the second. With one for both, plain writes would wait for far members. */
    struct br_kv_responders responders[2];
};

void br_kv_requests_fini(struct br_kv *kv);
void br_kv_requests_tick(struct br_kv *kv);
void br_kv_requests_verify(const struct br_kv *kv);

/*
 * Returns the number of a new request, or 0 at the limit or without memory. `timeout` 0: options.ack_timeout for the
 * peers, and none for our disk. The functions below ignore unknown numbers.
 */
uint32_t br_kv_request_new(struct br_kv *kv, uint32_t wanted, uint32_t zones_wanted, bruit_time timeout);
/* The same for a request that br_kv_request_copied() ends, after br_kv_request_durable(). */
uint32_t br_kv_request_new_for_copy(struct br_kv *kv, bruit_time timeout);
void br_kv_request_copied(struct br_kv *kv, uint32_t number, bool has_peer);
/* Ends a request without an event. */
void br_kv_request_drop(struct br_kv *kv, uint32_t number);
/* The result of our disk. The request holds `item` while it asks others. */
void br_kv_request_durable(struct br_kv *kv, uint32_t number, struct br_kv_dot dot, struct br_buf *item, int error);
/* The answer of a peer. `status` 0: it holds the write. */
void br_kv_request_acked(struct br_kv *kv, uint64_t ack, struct br_kv_dot dot, bruit_node node, uint8_t status);

/* ---- replication/safe_write.c: whether a write with a policy may be made, and who must hold it ---- */

/* The writers that have been told BRUIT_KV_AGAIN, and have not had BRUIT_EVENT_KV_AGAIN since. */
struct br_kv_writers {
    bruit_time wake_at; /* the first of them gives up then; BRUIT_NEVER: there are none */
    bool awaits_sync, awaits_room, awaits_room_for_copy;
};

/* The rows of K39, of which the first that fits decides. */
enum br_kv_safe_standing {
    BR_KV_SAFE_UNSYNCED,
    BR_KV_SAFE_WITH_PEER,
    BR_KV_SAFE_CUT_OFF,
    BR_KV_SAFE_GUEST,
    BR_KV_SAFE_ALONE,
};
enum br_kv_safe_standing br_kv_safe_standing(const struct br_kv *kv);
/* Would a plain write fail if all other live stores had gone? Never with options.ack 1. */
bool br_kv_safe_fails_alone(const struct br_kv *kv);
/* Is this a program without a disk that has joined others? It counts on them to keep its writes. */
bool br_kv_safe_is_guest(const struct br_kv *kv);
/* The result of a delete with BRUIT_KV_SAFE that finds no value: BRUIT_ENOENT, BRUIT_KV_AGAIN or BRUIT_ETIMEOUT. */
int br_kv_safe_miss_key(struct br_kv *kv, struct bruit_bytes key, const struct bruit_kv_write *how);

/* What a write waits for once it is made. */
struct br_kv_awaited {
    uint32_t ack;
    bruit_time timeout; /* as `ack_timeout` */
    bool needs_copy;    /* by copies.c, in place of `ack` */
};

/*
 * These are the two steps of the rule, for a write with a policy. Between them the caller looks at the key. Both return
 * 0, BRUIT_KV_AGAIN or the error of the write.
 */
int br_kv_safe_await_sync(struct br_kv *kv, const struct bruit_kv_write *how, bool is_ephemeral);
int br_kv_safe_admit(struct br_kv *kv, const struct bruit_kv_write *how, bool is_ephemeral, struct br_kv_awaited *out);

bruit_time br_kv_safe_deadline(const struct br_kv *kv);
void br_kv_safe_tick(struct br_kv *kv);

#endif
