/* See slab.h. Blocks are cut from chunks; a free block waits in the list of its size. */
#include "sim/world/slab.h"

#include "base/check.h"

#include <stdlib.h>

#if defined(__has_include) && __has_include(<sanitizer/asan_interface.h>)
#include <sanitizer/asan_interface.h> /* its macros do nothing in other builds */
#else
#define ASAN_POISON_MEMORY_REGION(memory, size) ((void)0)
#define ASAN_UNPOISON_MEMORY_REGION(memory, size) ((void)0)
#endif

/* Some 600 members; below the size from which malloc() asks the system for each block. */
#define SLAB_CHUNK_SIZE 65536

void br_sim_slab_fini(struct br_sim_slab *slab)
{
    for (struct br_sim_slab_link *chunk; (chunk = slab->chunks) != NULL;) {
        slab->chunks = chunk->next;
        free(chunk);
    }
    *slab = (struct br_sim_slab){0};
}

static size_t slab_class(size_t size)
{
    BR_ASSERT(size >= 1 && size <= BR_SIM_SLAB_BLOCK_MAX);
    return (size - 1) / BR_SIM_SLAB_STEP;
}

static void *slab_cut(struct br_sim_slab *slab, size_t size)
{
    if (slab->unused_size < size) {
        struct br_sim_slab_link *chunk = malloc(SLAB_CHUNK_SIZE);
        if (chunk == NULL)
            return NULL;
        chunk->next = slab->chunks;
        slab->chunks = chunk;
        slab->unused = (uint8_t *)chunk + BR_SIM_SLAB_STEP;
        slab->unused_size = SLAB_CHUNK_SIZE - BR_SIM_SLAB_STEP;
        ASAN_POISON_MEMORY_REGION(slab->unused, slab->unused_size);
    }
    void *block = slab->unused;
    slab->unused += size;
    slab->unused_size -= size;
    return block;
}

void *br_sim_slab_take(struct br_sim_slab *slab, size_t size)
{
    size_t class = slab_class(size);
    struct br_sim_slab_link *block = slab->free[class];
    if (block != NULL) {
        ASAN_UNPOISON_MEMORY_REGION(block, sizeof *block);
        slab->free[class] = block->next;
        ASAN_POISON_MEMORY_REGION(block, sizeof *block);
    } else if ((block = slab_cut(slab, (class + 1) * BR_SIM_SLAB_STEP)) == NULL) {
        return NULL;
    }
    ASAN_UNPOISON_MEMORY_REGION(block, size);
    return block;
}

void br_sim_slab_give(struct br_sim_slab *slab, void *block, size_t size)
{
    size_t class = slab_class(size);
    struct br_sim_slab_link *link = block;
    ASAN_UNPOISON_MEMORY_REGION(link, sizeof *link);
    link->next = slab->free[class];
    slab->free[class] = link;
    ASAN_POISON_MEMORY_REGION(block, (class + 1) * BR_SIM_SLAB_STEP);
}
