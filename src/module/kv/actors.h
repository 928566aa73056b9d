/* Our actor ID, and the archiving of actors without values. actors.c explains the rules. */
#ifndef BR_MODULE_KV_ACTORS_H
#define BR_MODULE_KV_ACTORS_H

#include <bruit/kv.h>

struct br_kv;

struct br_kv_actors {
    bool is_drawn;      /* this process has drawn an actor ID for its writes */
    bool is_outdated;   /* the machine may have been copied or rolled back since then */
    bool has_leftovers; /* archived actors are still listed, because their buckets wait for the disk */
    uint32_t look_at;   /* we look for idle actors when the context lists more than this */
    uint32_t jumps;     /* how often a jump of the time has outdated the actor */

    bruit_kv_wall_clock_fn wall_clock; /* or NULL */
    void *wall_context;
};

void br_kv_actor_on_stall(struct br_kv *kv, bruit_time gap);
/* Sets the wall clock, and looks for a jump. */
void br_kv_actor_on_wall_time(struct br_kv *kv, uint64_t unix_ns, bruit_time now);
/* The timestamp for a write of ours. */
uint64_t br_kv_actor_stamp(struct br_kv *kv);

/* A random actor ID, never 0. */
uint64_t br_kv_actor_draw(struct br_kv *kv);
/* Takes a new actor ID if others have seen writes under ours that we have not made. */
void br_kv_actor_renew_if_impersonated(struct br_kv *kv);
/* Call this before each write. Returns false if there is no safe actor ID yet; the write must then be refused. */
bool br_kv_actor_prepare_write(struct br_kv *kv);

/* Moves idle actors to the archive if there are many, and saves the archive. O(listed actors). */
void br_kv_actors_archive(struct br_kv *kv);
/* Has the list grown so much that br_kv_actors_archive() should run? */
bool br_kv_actors_have_grown(const struct br_kv *kv);

#endif
