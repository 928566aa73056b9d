/* A set of objects with keys; see set.h. */
#include "module/set/set.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/siphash.h"

struct set_search {
    const struct br_set *set;
    struct bruit_bytes key;
};

void br_set_init(struct br_set *set, struct br_alloc *alloc, uint64_t secret)
{
    *set = (struct br_set){0};
    br_table_init(&set->table, alloc);
    br_store_u64(set->secret, secret);
}

void br_set_fini(struct br_set *set)
{
    BR_ASSERT(set->count == 0);
    br_alloc_free(set->table.alloc, (void *)set->items, set->capacity * sizeof(struct br_set_head *));
    br_table_fini(&set->table);
}

static bool has_sought_key(const void *context, uint32_t place)
{
    const struct set_search *search = context;
    return br_bytes_equal(search->set->items[place]->key, search->key);
}

void *br_set_find(const struct br_set *set, struct bruit_bytes key)
{
    uint32_t place =
        br_table_find(&set->table, br_siphash13(set->secret, key), has_sought_key, &(struct set_search){set, key});
    return place == BR_TABLE_NONE ? NULL : set->items[place];
}

void *br_set_add(struct br_set *set, struct bruit_bytes key, size_t size)
{
    struct br_alloc *alloc = set->table.alloc;
    BR_ASSERT(key.data != NULL);
    void *items =
        br_array_reserve(alloc, (void *)set->items, &set->capacity, set->count + 1, sizeof(struct br_set_head *));
    if (items == NULL)
        return NULL;
    set->items = (struct br_set_head **)items;
    struct br_set_head *item = br_table_reserve(&set->table, 1) == 0 ? br_alloc_new(alloc, size + key.size) : NULL;
    if (item == NULL)
        return NULL;
    item->key = br_bytes(memcpy((uint8_t *)item + size, key.data, key.size), key.size);
    item->place = set->count++;
    set->items[item->place] = item;
    br_table_insert(&set->table, br_siphash13(set->secret, key), item->place);
    return item;
}

void br_set_remove(struct br_set *set, struct br_set_head *item, size_t size)
{
    struct br_set_head *last = set->items[--set->count];
    bool is_found = br_table_remove(&set->table, br_siphash13(set->secret, item->key), item->place);
    if (last != item)
        is_found &= br_table_replace(&set->table, br_siphash13(set->secret, last->key), last->place, item->place);
    BR_ASSERT(is_found);
    last->place = item->place;
    set->items[item->place] = last;
    br_alloc_free(set->table.alloc, item, size + item->key.size);
}
