/* What waits until a record is durable: our writes, and our acknowledgements of the writes of others. */
#ifndef BR_MODULE_KV_DISK_WAITS_H
#define BR_MODULE_KV_DISK_WAITS_H

#include "base/buf.h"
#include "base/ring.h"
#include "codec/kv.h"

struct br_kv;

/* Half of them at most are acknowledgements for others; the rest is kept for our own writes. */
#define BR_KV_WAITS_MAX 65536

enum br_kv_wait_kind {
    BR_KV_WAIT_WRITE, /* our write: it is then sent to the others and reported to the program */
    BR_KV_WAIT_ACK,   /* a peer's write: it is then acknowledged */
};

struct br_kv_wait {
    enum br_kv_wait_kind kind;
    uint64_t token; /* the operation of the disk that it waits for */
    struct br_kv_dot dot;
    struct br_buf *item;  /* WRITE: held; the encoded write */
    uint32_t request;     /* WRITE; 0: none */
    bool is_delete;       /* WRITE */
    uint64_t hash;        /* WRITE: of the key, for a delete */
    uint64_t ack;         /* ACK: the peer's number for it */
    struct bruit_addr to; /* ACK */
};

struct br_kv_waits {
    struct br_ring ring; /* struct br_kv_wait, by token */
    uint32_t deletes;    /* our deletes among them */
    uint64_t durable;    /* the counter of our last write that waits no longer */

    /* The same for the actor before this one, until the operation `former_token` is durable. Actor 0: none waits. */
    struct br_kv_dot former;
    uint64_t former_token;
};

void br_kv_waits_init(struct br_kv *kv);
void br_kv_waits_fini(struct br_kv *kv);

/* Finishes the wait when all operations so far are durable, perhaps at once. Takes over wait->item. */
void br_kv_wait(struct br_kv *kv, const struct br_kv_wait *wait);
/* Finishes the waits that the disk has served; with an `error` of the disk, all. */
void br_kv_waits_settle(struct br_kv *kv, int error);

/* Call this just before our actor changes. Returns false while writes of both the present and the former actor
 * wait for the disk; the actor must then stay. */
bool br_kv_waits_end_actor(struct br_kv *kv);

/* May other members see this write? And all siblings of this key? */
bool br_kv_is_exposed(const struct br_kv *kv, struct br_kv_dot dot);
bool br_kv_key_is_exposed(const struct br_kv *kv, uint32_t key);
/* Have we deleted a key below the path, but not durably yet? May answer true in doubt. */
bool br_kv_has_pending_delete(const struct br_kv *kv, struct br_kv_path path);

#endif
