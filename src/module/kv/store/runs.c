/* The runs of one actor; see runs.h. The first block is never turned, so it may be shorter than the others. */
#include "module/kv/store/runs.h"

#include "base/check.h"

#define BLOCK BR_KV_RUN_BLOCK

static size_t size_for(uint32_t capacity)
{
    return capacity * sizeof(struct br_kv_run) + capacity / BLOCK * sizeof(uint32_t);
}

static uint32_t *turns_of(const struct br_kv_runs *runs)
{
    return (uint32_t *)(void *)(runs->items + runs->capacity);
}

struct br_kv_run *br_kv_runs_at(const struct br_kv_runs *runs, uint32_t index)
{
    BR_ASSERT(index < runs->count);
    uint32_t block = index / BLOCK, turn = block == 0 ? 0 : turns_of(runs)[block];
    return &runs->items[block * BLOCK + (index + turn) % BLOCK];
}

bool br_kv_runs_reserve(struct br_kv_runs *runs, struct br_alloc *alloc, uint32_t extra)
{
    uint32_t needed = runs->count + extra;
    if (needed <= runs->capacity)
        return true;
    struct br_kv_runs grown = {.count = runs->count,
                               .capacity = needed > 2 * runs->capacity ? needed : 2 * runs->capacity};
    if (grown.capacity > BLOCK)
        grown.capacity = (grown.capacity + BLOCK - 1) / BLOCK * BLOCK;
    grown.items = br_alloc_new(alloc, size_for(grown.capacity));
    if (grown.items == NULL)
        return false;
    for (uint32_t i = 0; i < runs->count; i++)
        grown.items[i] = *br_kv_runs_at(runs, i);
    br_kv_runs_fini(runs, alloc);
    *runs = grown;
    return true;
}

void br_kv_runs_fini(struct br_kv_runs *runs, struct br_alloc *alloc)
{
    br_alloc_free(alloc, runs->items, size_for(runs->capacity));
    *runs = (struct br_kv_runs){0};
}

void br_kv_runs_insert(struct br_kv_runs *runs, uint32_t index, struct br_kv_run run)
{
    BR_ASSERT(runs->count < runs->capacity);
    uint32_t hole = runs->count++;
    for (uint32_t block = hole / BLOCK; block > index / BLOCK; block--) {
        turns_of(runs)[block]--;
        hole = block * BLOCK - 1;
        *br_kv_runs_at(runs, hole + 1) = *br_kv_runs_at(runs, hole);
    }
    for (; hole > index; hole--)
        *br_kv_runs_at(runs, hole) = *br_kv_runs_at(runs, hole - 1);
    *br_kv_runs_at(runs, index) = run;
}

void br_kv_runs_remove(struct br_kv_runs *runs, uint32_t index)
{
    BR_ASSERT(index < runs->count);
    uint32_t next = index + 1;
    for (; next < runs->count && next % BLOCK != 0; next++)
        *br_kv_runs_at(runs, next - 1) = *br_kv_runs_at(runs, next);
    for (; next < runs->count; next += BLOCK) {
        *br_kv_runs_at(runs, next - 1) = *br_kv_runs_at(runs, next);
        turns_of(runs)[next / BLOCK]++;
    }
    runs->count--;
}
