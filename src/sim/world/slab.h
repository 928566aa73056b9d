/*
 * Memory for the small blocks of a shared roster, side by side in the order in which they are asked for.
 *
 * Each sync reads the identities of all members. From malloc(), each identity would lie next to the engine that was
 * started with it, on a page of its own, and would cost a miss of the cache and of the TLB.
 */
#ifndef BR_SIM_WORLD_SLAB_H
#define BR_SIM_WORLD_SLAB_H

#include <stddef.h>
#include <stdint.h>

#define BR_SIM_SLAB_STEP 16
/* An identity with the longest name and the most metadata fits. */
#define BR_SIM_SLAB_BLOCK_MAX 1024

struct br_sim_slab_link {
    struct br_sim_slab_link *next;
};

/* All zeros is an empty slab. */
struct br_sim_slab {
    struct br_sim_slab_link *chunks;
    struct br_sim_slab_link *free[BR_SIM_SLAB_BLOCK_MAX / BR_SIM_SLAB_STEP]; /* by size */
    uint8_t *unused;                                                         /* of the newest chunk */
    size_t unused_size;
};

/* Frees all blocks. */
void br_sim_slab_fini(struct br_sim_slab *slab);

/* A block of 1 to BR_SIM_SLAB_BLOCK_MAX bytes, aligned as by malloc(); NULL without memory. */
void *br_sim_slab_take(struct br_sim_slab *slab, size_t size);
/* `size` is what the block was taken with. */
void br_sim_slab_give(struct br_sim_slab *slab, void *block, size_t size);

#endif
