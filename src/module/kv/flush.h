/*
 * The store's part of a graceful shutdown: we flush our writes until a peer that stays has all that we have seen.
 * In identifiers, *handover* is that flush, and the *heir* is the receiving peer.
 */
#ifndef BR_MODULE_KV_FLUSH_H
#define BR_MODULE_KV_FLUSH_H

#include "codec/kv.h"
#include "module/kv/store/context.h"

#include <bruit/module.h>

struct br_kv;

struct br_kv_flush {
    /* At all times. */
    struct br_kv_dot written; /* the program's last write */
    uint64_t unconfirmed;     /* the program's writes since a peer last had all of them */
    bool has_many_actors;     /* those writes have several actors, so `written` does not stand for all */
    bool has_lasting_writes;  /* not all of those writes concern ephemeral keys */
    bool has_new_writes;      /* the program has written since the last flush began */
    bool is_owed;             /* that flush has begun with writes that no earlier one had delivered */
    uint64_t asked_counter;   /* our counter when the current comparison began */
    /*
     * The last time at which a peer may have lacked one of our writes: a key changed, a peer joined, or a peer
     * fetched keys. 0: never. Services do not count, because their members publish them again.
     */
    bruit_time unsettled_at;
    /*
     * Our last write that removed a service bound to this process; counter 0: none. There may be no next process
     * to repeat it. It is no part of `owed`, because members that all stop at once would otherwise each report
     * their own.
     */
    struct br_kv_dot removal;
    uint8_t *marks; /* owned; by node, the bits of enum handover_mark */
    uint32_t mark_capacity;

    /* During a stop, or a flush that the program has asked for. */
    bool is_restart; /* or another stop after which a next process may load our disk */
    bool is_done;
    bool owes_archive;      /* our archive was not empty when the stop began */
    uint64_t disk_test;     /* the operation that shows whether our disk still works, or 0 */
    struct br_kv_dot *owed; /* owned; the last write of each actor when the stop began */
    uint32_t owed_count;
    uint32_t first_id; /* our questions have the numbers from here on, up to `next_id` */
    uint32_t next_id;
    uint64_t missing; /* the fewest writes that a peer that stays has lacked; UINT64_MAX: none answered */
    uint64_t progress;
    bruit_node heir; /* the peer that fetches from us, or 0 */
    uint64_t heir_context;
    uint64_t heir_missing; /* the fewest writes that the receiving peer has lacked */
    uint64_t heir_keys;    /* its number of keys when it last took some of our writes */
    uint32_t heir_fetches; /* how often it has fetched since then */
    bruit_time heir_moved_at;
    bruit_time newcomer_until; /* see awaits_newcomer(); 0: no such wait has begun */
    bruit_time ask_at;
    bruit_time pause; /* between rounds of questions */
};

void br_kv_flush_fini(struct br_kv *kv);

/* The hooks on_stop, on_flush and hand_over. */
void br_kv_on_stop(void *self, enum bruit_stop_kind kind);
void br_kv_on_flush(void *self);
void br_kv_hand_over(void *self, struct bruit_handover *out);
/* Begins the present flush or stop again, because its receipts cover only the writes from before its start. */
void br_kv_flush_anew(struct br_kv *kv);

/* Counts a write of the program as one that no peer has confirmed, so that a flush or a stop waits for it. */
void br_kv_flush_on_write(struct br_kv *kv, bool is_ephemeral);
/* A comparison has shown the context of a peer. NULL: it equals ours at the start of the comparison. */
void br_kv_flush_on_context(struct br_kv *kv, const struct br_kv_context *theirs);
/* A write of a peer, or of ours, has changed this key. */
void br_kv_flush_on_change(struct br_kv *kv, struct bruit_bytes key);
/* A peer has confirmed this write of ours, which asked for `ack`. */
void br_kv_flush_on_ack(struct br_kv *kv, struct br_kv_dot dot);
/* A member has joined or restarted. It may lack any write, so for a while a stop must not assume that ours have
 * spread. */
void br_kv_flush_on_newcomer(struct br_kv *kv);
void br_kv_flush_on_process(struct br_kv *kv, bruit_node node);
/* A peer has asked for our context, and has told the digest of its own. */
void br_kv_flush_on_question(struct br_kv *kv, bool is_stopping, uint64_t context);
/* Takes an answer if it belongs to a question of the flush, and returns whether it did. `r` stands behind the
 * peer's life. */
bool br_kv_flush_take_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session,
                             bruit_node from, struct br_reader *r);
/* May this peer fetch values from us? During a flush the others wait, so that the receiving peer gets our
 * bandwidth. */
bool br_kv_flush_lets_fetch(struct br_kv *kv, bruit_node peer);

#endif
