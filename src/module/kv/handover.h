/* The store's part of an orderly stop: a peer that stays must have seen all writes that we have seen. */
#ifndef BR_MODULE_KV_HANDOVER_H
#define BR_MODULE_KV_HANDOVER_H

#include "codec/kv.h"
#include "module/kv/store/context.h"

#include <bruit/module.h>

struct br_kv;

struct br_kv_handover {
    /* At all times. */
    struct br_kv_dot written; /* the program's last write */
    uint64_t unconfirmed;     /* the program's writes since a peer last had all of them */
    bool has_many_actors;     /* among those writes, so `written` does not stand for all */
    uint64_t asked_counter;   /* our counter when the current comparison began */
    /*
     * The last time at which a peer may have lacked a write: it was new, or the peer was, or the peer fetched.
     * 0: never. Services do not count, because their members publish them again.
     */
    bruit_time unsettled_at;
    /*
     * The last removal of a tied service at the end of this process, which no successor may repeat; counter 0: none.
     * It is no part of `owed`, because members that all stop at once would otherwise each report their own.
     */
    struct br_kv_dot removal;
    uint8_t *marks; /* owned; by node, what we have learnt of that peer */
    uint32_t mark_capacity;

    /* During a stop. */
    bool is_on;
    bool is_restart;
    bool is_done;
    bool owes_archive;      /* it was not empty when the stop began */
    uint64_t disk_test;     /* the operation that shows whether our disk still works, or 0 */
    struct br_kv_dot *owed; /* owned; the last write of each actor when the stop began */
    uint32_t owed_count;
    uint32_t first_id; /* our questions have the numbers from here on, up to `next_id` */
    uint32_t next_id;
    uint64_t missing; /* the fewest writes that a peer that stays has lacked; UINT64_MAX: none answered */
    uint64_t progress;
    bruit_node heir; /* the peer that fetches from us, or 0 */
    uint64_t heir_context;
    uint64_t heir_missing; /* the fewest writes that it has lacked, */
    uint64_t heir_keys;    /* its keys when it last took some of ours, */
    uint32_t heir_fetches; /* and its fetches since then */
    bruit_time heir_moved_at;
    bruit_time newcomer_until; /* see awaits_newcomer(); 0: no such wait has begun */
    bruit_time ask_at;
    bruit_time pause; /* between rounds of questions */
};

void br_kv_handover_fini(struct br_kv *kv);

/* The hooks on_stop and hand_over. */
void br_kv_on_stop(void *self, enum bruit_stop_kind kind);
void br_kv_hand_over(void *self, struct bruit_handover *out);

/* The program has written. */
void br_kv_handover_on_write(struct br_kv *kv);
/* A comparison has shown the context of a peer. NULL: it equals ours at the start of the comparison. */
void br_kv_handover_on_context(struct br_kv *kv, const struct br_kv_context *theirs);
/* A write of a peer, or of ours, has changed this key. */
void br_kv_handover_on_change(struct br_kv *kv, struct bruit_bytes key);
/* A peer has confirmed this write of ours, which asked for `ack`. */
void br_kv_handover_on_ack(struct br_kv *kv, struct br_kv_dot dot);
/* A process has come that may lack any write, so none counts as spread for a while. */
void br_kv_handover_on_newcomer(struct br_kv *kv);
void br_kv_handover_on_process(struct br_kv *kv, bruit_node node);
/* A peer has asked for our context, and has told the digest of its own. */
void br_kv_handover_on_question(struct br_kv *kv, bool is_stopping, uint64_t context);
/* Takes an answer of a comparison if it is for the hand-over. `r` stands behind the peer's life. */
bool br_kv_handover_take_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session,
                                bruit_node from, struct br_reader *r);
/* May this peer fetch values from us? While the heir does, it has our uplink to itself. */
bool br_kv_handover_lets_fetch(struct br_kv *kv, bruit_node peer);

#endif
