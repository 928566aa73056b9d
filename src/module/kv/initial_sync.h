/*
 * The initial sync: after a start, a store *catches up* with its cluster. A *source* is a complete peer that it
 * catches up from. Only the files of initial_sync/ see the state:
 *
 *     phase.c           the phases, and which may follow which
 *     catchup.c         when the store is synced, and when complete
 *     contacts.c        which peers the store asks
 *     sources.c         with which peer the store compares
 *     disk_marks.c      records on the disk that the store is incomplete
 *     obstacle.c        what holds an empty store back, and how the store says why
 *     doubt.c           signs of a store that we could not compare with
 *     withheld_keys.c   the keys that a source has left out of each comparison
 */
#ifndef BR_MODULE_KV_INITIAL_SYNC_H
#define BR_MODULE_KV_INITIAL_SYNC_H

#include <bruit/kv.h>

struct br_kv;
struct br_writer;

/* With one more name, the answer to a ping still fits into a datagram. */
#define BR_KV_VOUCHED_BYTES 768

/* Returns 0 or BRUIT_ENOMEM. */
int br_kv_catchup_init(struct br_kv *kv);
void br_kv_catchup_fini(struct br_kv *kv);
bruit_time br_kv_catchup_deadline(const struct br_kv *kv);
void br_kv_catchup_tick(struct br_kv *kv);
void br_kv_catchup_verify(const struct br_kv *kv);

/* ---- what the other parts tell ---- */

/* The disk that is being loaded has the mark of an incomplete store. */
void br_kv_catchup_on_marked_disk(struct br_kv *kv);
void br_kv_catchup_on_member(struct br_kv *kv, bruit_node node, uint32_t changes);
void br_kv_catchup_on_joined(struct br_kv *kv, uint32_t contacted);
/* Call this before a write. It marks the disk as incomplete if need be, or the next process would take the few
 * keys on it for the whole state of the cluster. */
void br_kv_catchup_mark_disk(struct br_kv *kv);
void br_kv_catchup_on_progress(struct br_kv *kv);
void br_kv_catchup_on_stall(struct br_kv *kv, bruit_time gap);
/* A peer has answered a ping. */
void br_kv_catchup_on_answer(struct br_kv *kv, bruit_node from, uint8_t flags, uint32_t members);
/* In that answer, `from` vouches for the peer `node`, which has said these flags. */
void br_kv_catchup_on_vouched(struct br_kv *kv, bruit_node from, bruit_node node, uint8_t doubt);
/* The current comparison ends. `is_walked`: it has asked for all that differs. */
void br_kv_catchup_on_compared(struct br_kv *kv, bool is_complete, bool is_walked);
/* The peer of the current comparison withholds the key with this hash. */
void br_kv_catchup_on_withheld(struct br_kv *kv, uint64_t hash);
/* The peer of the current comparison hides its state. */
void br_kv_catchup_on_hidden(struct br_kv *kv);

/* ---- what they ask ---- */

/* Does the store look for keys that it may lack? */
bool br_kv_catchup_is_active(const struct br_kv *kv);
/* Is the program told that the store is not synced? */
bool br_kv_catchup_is_awaited(const struct br_kv *kv);
/* Has the program been told that the store is synced, although the store is not complete? */
bool br_kv_catchup_has_given_up(const struct br_kv *kv);
/* Has this process finished its initial sync, for good? */
bool br_kv_catchup_is_done(const struct br_kv *kv);
/* Have we compared with a peer that was not new, or with many that were? */
bool br_kv_catchup_has_met_current(const struct br_kv *kv);
/* Those of BR_KV_UNSYNCED, BR_KV_HAS_SOURCE and BR_KV_HELD_BACK that apply to us. */
uint8_t br_kv_catchup_flags(const struct br_kv *kv);
/* The same, with the flags that only the answer to a ping has. */
uint8_t br_kv_catchup_pong_flags(const struct br_kv *kv);
/* Ends that answer with the peers for which we vouch. It adds no further one from BR_KV_VOUCHED_BYTES on. */
void br_kv_catchup_write_vouched(struct br_kv *kv, struct br_writer *w);
bool br_kv_catchup_is_store_empty(const struct br_kv *kv);
/* May the initial sync still bring keys? If an empty store has given up waiting, that is so only while it has a
 * source, or soon after a peer has joined. */
bool br_kv_catchup_may_learn_more(const struct br_kv *kv);
/* The comparison has much to fetch. If its peer is in another zone, this pings members of ours, and returns whether
 * the comparison should wait for their answers. */
bool br_kv_catchup_seek_near_source(struct br_kv *kv);

#endif
