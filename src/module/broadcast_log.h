/*
 * The last broadcasts of a module, so that a copy of one is recognised when it comes back from another member.
 */
#ifndef BR_MODULE_BROADCAST_LOG_H
#define BR_MODULE_BROADCAST_LOG_H

#include <bruit/module.h>

/* Copies come back within some tens of milliseconds. More broadcasts than this are under way only in a burst. */
#define BR_TOLD_MAX 16

struct br_told {
    struct {
        uint64_t ltime;
        uint64_t item; /* the module's number for it, unique among those with the same time */
        bruit_handle handle;
    } items[BR_TOLD_MAX];
    uint32_t next;
    uint32_t unsent; /* a bit for each item that came with a sync and was not broadcast */
};

static inline void br_told_add(struct br_told *told, uint64_t ltime, uint64_t item, bruit_handle handle)
{
    told->items[told->next].ltime = ltime;
    told->items[told->next].item = item;
    told->items[told->next].handle = handle;
    told->unsent &= ~(1u << told->next);
    told->next = (told->next + 1) % BR_TOLD_MAX;
}

static inline void br_told_add_unsent(struct br_told *told, uint64_t ltime, uint64_t item)
{
    uint32_t index = told->next;
    br_told_add(told, ltime, item, 0);
    told->unsent |= 1u << index;
}

/* True once for each of the last items of br_told_add_unsent(). */
static inline bool br_told_take_unsent(struct br_told *told, uint64_t ltime, uint64_t item)
{
    for (uint32_t i = 0; told->unsent >> i != 0; i++)
        if (told->unsent >> i & 1 && told->items[i].ltime == ltime && told->items[i].item == item) {
            told->unsent &= ~(1u << i);
            return true;
        }
    return false;
}

/* The handle, or 0. */
static inline bruit_handle br_told_find(const struct br_told *told, uint64_t ltime, uint64_t item)
{
    for (uint32_t i = 0; i < BR_TOLD_MAX; i++)
        if (told->items[i].ltime == ltime && told->items[i].item == item && told->items[i].handle != 0)
            return told->items[i].handle;
    return 0;
}

/* A copy came, so we need not send the broadcast as often. False: it is none of the last ones. */
static inline bool br_told_hear(const struct br_told *told, struct bruit_host *host, uint64_t ltime,
                                uint64_t item)
{
    bruit_handle handle = br_told_find(told, ltime, item);
    if (handle != 0)
        bruit_host_heard(host, handle);
    return handle != 0;
}

#endif
