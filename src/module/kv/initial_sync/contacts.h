/* What a store knows of each peer during its initial sync. Only the files of initial_sync/ use this. */
#ifndef BR_MODULE_KV_INITIAL_SYNC_CONTACTS_H
#define BR_MODULE_KV_INITIAL_SYNC_CONTACTS_H

#include "module/kv/initial_sync/state.h"

#define BR_KV_DOUBTS (BR_KV_IN_DOUBT | BR_KV_LOST_SOURCE | BR_KV_HELD_BACK)

struct br_kv_contact {
    uint32_t members; /* how many the peer lists. If we list fewer, an unknown member may have keys */
    bruit_node via;   /* the peer that has vouched for it, or 0 */
    uint8_t pings;
    bool is_seed;
    bool has_answered;
    bool is_synced;
    bool has_source; /* the peer is catching up, and has found a synced peer */
    uint8_t doubt;   /* those of BR_KV_DOUBTS that it has said */
    bool is_compared;
    bool has_failed;  /* a comparison with it has ended incomplete */
    bool is_outdated; /* the peer hides its state from us (module/kv/upgrade.c) */
};

/* Returns NULL without memory, and the caller then ignores the peer. */
struct br_kv_contact *br_kv_contact_of(struct br_kv *kv, bruit_node node);
/* All zero for a peer of which nothing is known. */
struct br_kv_contact br_kv_contact_peek(const struct br_kv *kv, bruit_node node);

/* Pings the seeds, and the next part of the others. Peers that have answered may be synced by now. */
void br_kv_contacts_ping_round(struct br_kv *kv);
/* The present comparison has brought the keys of its peer, which is no source. */
void br_kv_contacts_note_compared(struct br_kv *kv);
bool br_kv_contacts_has_compared_any(const struct br_kv *kv);
/* Have we compared with at least one peer, and with every other peer that we can reach? */
bool br_kv_contacts_are_compared(const struct br_kv *kv);
/* Compares with the next peer that has answered. Returns whether all are compared, and none misses a store that we
 * must wait for too. */
bool br_kv_contacts_compare_next(struct br_kv *kv);
/* Call it as a comparison ends. If its peer is a source that may know more members, we wait for its list. */
void br_kv_contacts_require_list(struct br_kv *kv, bool is_source);

#endif
