/* Our actor ID, and the horizon after which actors are forgotten. actors.c explains the rules. */
#ifndef BR_MODULE_KV_ACTORS_H
#define BR_MODULE_KV_ACTORS_H

#include "module/kv/store/context.h"

struct br_kv;

/*
 * Comparisons that confirm that a loaded disk is no restored backup. One is not enough: a peer that was cut off since
 * the backup was made knows as little as the backup.
 */
#define BR_KV_CONFIRMATIONS 3

struct br_kv_actors {
    uint8_t confirmations_due; /* until we may write under the actor ID of the loaded disk */
    bruit_time started_at;
    uint64_t synced_counter;  /* another member has seen our writes up to this one */
    uint64_t synced_ms;       /* of the loaded record "a", or of our first one */
    struct br_kv_dot *former; /* owned; other actors whose unseen writes a reset keeps, and the last seen counter */
    uint32_t former_count;
    uint32_t former_capacity;

    uint32_t stale_meetings; /* while we are stale: comparisons in a row with stale or new peers */
    bruit_time first_met_at; /* the first of these */
    uint32_t stale_skips;    /* stale peers that we passed over before those */
    bruit_node current_peer; /* while we are stale: a peer that is neither stale nor new, or 0 */
    uint32_t new_meetings;   /* while we are new: comparisons in a row with stale or new peers, drawn at random */
    bool has_forgotten;      /* we have forgotten actors, or learnt from a peer that has */
    bruit_time collected_at; /* when we last looked for actors to retire; 0: never */
};

void br_kv_actors_fini(struct br_kv *kv);

/* A random actor ID, never 0. */
uint64_t br_kv_actor_draw(struct br_kv *kv);
/* Takes a new actor ID if others have seen writes under ours that we have not made. */
void br_kv_actor_renew_if_impersonated(struct br_kv *kv);
/*
 * Call this before each write. Takes a new actor ID if the disk may be a restored backup. Returns false if there is no
 * safe ID yet; the write must then be refused.
 */
bool br_kv_actor_prepare_write(struct br_kv *kv);
/* Must writes wait until comparisons have confirmed the loaded disk? */
bool br_kv_actor_awaits_confirmation(const struct br_kv *kv);
/* Call this before the actor ID changes. Remembers the old one while it has writes that nobody has seen. */
void br_kv_actor_end(struct br_kv *kv);
/* Adds an entry to `former`. Returns 0, or BRUIT_ENOMEM. */
int br_kv_actor_add_former(struct br_kv *kv, struct br_kv_dot seen);

/* Were we away for longer than the horizon, without a complete comparison since? */
bool br_kv_is_stale(const struct br_kv *kv);
/* Those of BR_KV_STALE, BR_KV_FORGOT and BR_KV_NEW that apply to us. */
uint8_t br_kv_horizon_flags(const struct br_kv *kv);
/*
 * Removes from the context of our stale store the actors that the peer does not know, so that dropping their values
 * does not count as a delete. Our own unseen writes stay. Returns false while a write of ours is not durable, and
 * without memory.
 */
bool br_kv_horizon_reset(struct br_kv *kv, const struct br_kv_context *theirs);
/* Call this before we confirm a peer's write. Returns false if a reset might drop it, so that we must refuse. */
bool br_kv_horizon_hold(struct br_kv *kv, struct br_kv_dot dot);
/* A comparison is complete. `theirs` NULL: the peer's context was equal to ours. */
void br_kv_horizon_synced(struct br_kv *kv, const struct br_kv_context *theirs);
/* Should we end this comparison, and look for a current peer first? `flags` are the peer's. */
bool br_kv_horizon_skip_peer(struct br_kv *kv, uint8_t flags);
/* A peer has asked for our digest. If it is current, our stale store compares with it next. */
void br_kv_horizon_on_question(struct br_kv *kv, bruit_node from, uint8_t flags);
/* Our stale store has met a stale or new one. */
void br_kv_horizon_met_stale(struct br_kv *kv);
/* Actors may be missing from our context from now on. */
void br_kv_horizon_mark_forgotten(struct br_kv *kv);

#endif
