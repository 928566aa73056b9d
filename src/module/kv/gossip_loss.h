/*
 * Repairs what gossip has lost in a partition that was too short to fail a member. The sign of one is *silence*:
 * no peer repeats our write, or a probe gets no answer. replication/gossip_loss.c has the rules.
 */
#ifndef BR_MODULE_KV_GOSSIP_LOSS_H
#define BR_MODULE_KV_GOSSIP_LOSS_H

#include "codec/kv.h"

#include <bruit/module.h>

struct br_kv;

struct br_kv_loss {
    struct br_kv_dot newest; /* the last write that we have published */
    uint64_t unheard;        /* bit i: no peer has shown the write i before it. The top bit stands for all older ones */
    uint64_t overdue;        /* the bits of `unheard` that were already set at the last check */
    bruit_node peer;         /* a peer that has not answered a probe; or 0 */
    uint32_t rounds;         /* of pings, since the last answer */
    bruit_time look_at;      /* BRUIT_NEVER: nothing is unheard, and no peer silent */
    bruit_time remind_at;    /* BRUIT_NEVER: our successor has had our digest since the last change */
};

void br_kv_loss_init(struct br_kv *kv);
/* We send a write of ours to the peers. */
void br_kv_loss_on_publish(struct br_kv *kv, struct br_kv_dot dot);
/* A peer has shown that it has this write of any actor, and with `has_earlier` those before it. */
void br_kv_loss_on_echo(struct br_kv *kv, struct br_kv_dot dot, bool has_earlier);
/* A new write of a peer has come. */
void br_kv_loss_on_news(struct br_kv *kv);
/* A local write or a peer's write has changed a key. */
void br_kv_loss_on_change(struct br_kv *kv);
void br_kv_loss_on_pong(struct br_kv *kv, bruit_node from);
/* For br_host_set_on_silence(). */
void br_kv_on_silence(void *self, bruit_node node);
bruit_time br_kv_loss_deadline(const struct br_kv *kv);
void br_kv_loss_tick(struct br_kv *kv);

#endif
