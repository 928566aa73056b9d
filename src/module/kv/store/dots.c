/*
 * Finds a live sibling by its dot alone. Only comparisons that meet a deleted value ask for that, so the index exists
 * from the first question until br_kv_store_drop_index(), and costs nothing otherwise.
 */
#include "base/check.h"
#include "module/kv/store/edit.h"

/* Bounds the cost of a search, whatever changes_max is. */
#define CHANGES_SEARCHED 4096

struct wanted_dot {
    const struct br_kv_store *store;
    uint32_t actor;
    uint64_t counter;
};

static uint64_t hash_dot(const struct br_kv_store *s, uint32_t actor, uint64_t counter)
{
    uint8_t bytes[12];
    br_store_u32(bytes, actor);
    br_store_u64(bytes + 4, counter);
    return br_kv_table_hash(s, br_bytes(bytes, sizeof bytes));
}

static bool is_wanted_dot(const void *context, uint32_t index)
{
    const struct wanted_dot *wanted = context;
    const struct br_kv_sibling *sibling = br_kv_store_sibling(wanted->store, index);
    return sibling->actor == wanted->actor && sibling->counter == wanted->counter;
}

void br_kv_store_drop_index(struct br_kv_store *s)
{
    br_table_fini(&s->by_dot);
    br_table_init(&s->by_dot, s->alloc);
    s->has_index = false;
}

void br_kv_index_change(struct br_kv_store *s, uint32_t at, bool is_added)
{
    BR_ASSERT(s->has_index);
    const struct br_kv_sibling *sibling = br_kv_store_sibling(s, at);
    uint64_t hash = hash_dot(s, sibling->actor, sibling->counter);
    if (!is_added)
        (void)br_table_remove(&s->by_dot, hash, at); /* it is in */
    else if (br_table_reserve(&s->by_dot, 1) == 0)
        br_table_insert(&s->by_dot, hash, at);
    else
        br_kv_store_drop_index(s);
}

static bool is_live_slot(const struct br_kv_store *s, uint32_t at)
{
    return br_kv_store_sibling(s, at)->key != BR_KV_NONE && !br_kv_store_sibling(s, at)->is_delete;
}

uint32_t br_kv_store_find_value(struct br_kv_store *s, struct br_kv_dot dot)
{
    struct wanted_dot wanted = {s, br_kv_context_find(&s->context, dot.actor), dot.counter};
    if (wanted.actor == BR_KV_ACTOR_NONE || s->context.actors[wanted.actor].sibling_count == 0)
        return BR_KV_NONE;
    if (!s->has_index && br_table_reserve(&s->by_dot, s->live_siblings) == 0) {
        s->has_index = true;
        for (uint32_t at = 0; at < s->siblings.used && s->has_index; at++)
            if (is_live_slot(s, at))
                br_kv_index_change(s, at, true);
    }
    if (s->has_index)
        return br_table_find(&s->by_dot, hash_dot(s, wanted.actor, dot.counter), is_wanted_dot, &wanted);
    for (uint32_t at = 0; at < s->siblings.used; at++) /* without memory */
        if (is_live_slot(s, at) && is_wanted_dot(&wanted, at))
            return at;
    return BR_KV_NONE;
}

bool br_kv_store_changed_other_key(const struct br_kv_store *s, uint32_t key, struct br_kv_dot dot)
{
    uint32_t count = br_ring_count(&s->changes);
    for (uint32_t i = count > CHANGES_SEARCHED ? count - CHANGES_SEARCHED : 0; i < count; i++) {
        const struct br_kv_change *change = br_ring_at(&s->changes, i);
        if (br_kv_dot_equal(change->dot, dot) && change->key != key)
            return true;
    }
    return false;
}
