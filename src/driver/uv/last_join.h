/*
 * Looks up the seeds for the stop of a member that has not joined yet (bruit_seeds_expect()).
 *
 * Each seed gets a join of its own, so that a slow name does not hold back the others. During a stop a join only
 * resolves, and resolve.c offers its addresses to the engine.
 */
#ifndef BR_UV_LAST_JOIN_H
#define BR_UV_LAST_JOIN_H

#include "driver/uv/lookup.h"

struct br_uv_last_seed;

/* Records seeds for the stop to dial. `flags` as in bruit_uv_join_names(). Without memory, the stop lacks some. */
void br_uv_last_join_add(struct bruit_uv *uv, const char *const *names, size_t count, uint32_t flags);
/* Answers BRUIT_EVENT_SEEDS_DUE during a stop. False: the member has no seeds, or does not stop. */
bool br_uv_last_join_begin(struct bruit_uv *uv);
void br_uv_last_join_close(struct bruit_uv *uv);

#endif
