/* Sorted arrays; see sorted.h. Pointers are copied as bytes, because their types differ from owner to owner. */
#include "agent/catalog/sorted.h"

#include "base/check.h"

#include <stdlib.h>
#include <string.h>

#define ITEM sizeof(void *)

void *br_sorted_find(const void *items, size_t count, br_sorted_order *order, const void *key, size_t *index)
{
    void *item, *found = NULL;
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        memcpy(&item, (const char *)items + middle * ITEM, ITEM);
        int sign = order(key, item);
        if (sign == 0)
            found = item;
        if (sign > 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (index != NULL)
        *index = low;
    return found;
}

/* An array grows by at most a quarter. Each instance is in three arrays, so doubling would cost it 10 bytes more. */
static size_t capacity_step(size_t count)
{
    size_t step = 1;
    while (8 * step <= count)
        step *= 2;
    return step;
}

bool br_sorted_insert(void *array, size_t *count, size_t index, void *item)
{
    char *items;
    BR_ASSERT(index <= *count);
    memcpy(&items, array, sizeof items);
    size_t step = capacity_step(*count);
    if (*count % step == 0) { /* the array may be full */
        items = realloc(items, (*count + step) * ITEM);
        if (items == NULL)
            return false;
        memcpy(array, &items, sizeof items);
    }
    memmove(items + (index + 1) * ITEM, items + index * ITEM, (*count - index) * ITEM);
    memcpy(items + index * ITEM, &item, ITEM);
    ++*count;
    return true;
}

void br_sorted_remove(void *items, size_t *count, size_t index)
{
    BR_ASSERT(index < *count);
    --*count;
    memmove((char *)items + index * ITEM, (char *)items + (index + 1) * ITEM, (*count - index) * ITEM);
}
