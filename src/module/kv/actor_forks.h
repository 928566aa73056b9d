/* Finds actors that have given one dot to two writes, and keeps both writes. actor_forks.c explains the rules. */
#ifndef BR_MODULE_KV_ACTOR_FORKS_H
#define BR_MODULE_KV_ACTOR_FORKS_H

#include "module/kv/store/map.h"

struct br_kv;

/* The write with the highest counter that this process has received from an actor. Counter 0: none. */
struct br_kv_heard {
    struct br_kv_dot dot;
    uint64_t hlc;
};

bool br_kv_actor_is_forked(const struct br_kv_actor *actor);
bool br_kv_is_forked(const struct br_kv *kv, uint64_t actor);
/* Notes, counts and logs that an actor is forked. Returns 0, or BRUIT_EFULL if the context has no room. */
int br_kv_fork_mark(struct br_kv *kv, uint64_t actor);
/* Call this with the context of a peer, before its keys. Returns as br_kv_fork_mark(). */
int br_kv_fork_on_context(struct br_kv *kv, const struct br_kv_context *theirs);

bool br_kv_has_forked_value(const struct br_kv *kv, struct bruit_bytes key);
/*
 * Call this before our own write of such a key. It renames the values that `put` replaces, and changes their dots in
 * `replaces`, which is the list of `put`. The bytes of `put` must not be the store's.
 */
void br_kv_fork_on_put(struct br_kv *kv, const struct br_kv_put *put, struct br_kv_dot *replaces);

/* Call these before a merge. They return 0, or the error of the store; the merge must then be left out. */
int br_kv_fork_on_write(struct br_kv *kv, const struct br_kv_write *write);
int br_kv_fork_on_key(struct br_kv *kv, const struct br_kv_state *state);
/* Compares our own values at `key` with what the peer has heard of our actor. */
int br_kv_fork_on_heard(struct br_kv *kv, struct bruit_bytes key, const struct br_kv_heard *heard);
/* A write of a peer was new to us. */
void br_kv_fork_on_news(struct br_kv *kv, const struct br_kv_write *write);
struct br_kv_heard br_kv_fork_heard(const struct br_kv *kv, uint64_t actor);

/* As br_kv_store_gone(), but without dots that may name another write here than at the peer. */
uint32_t br_kv_find_gone(struct br_kv *kv, uint32_t key, const struct br_kv_dot *dots, uint32_t count,
                         struct br_kv_dot *gone);

#endif
