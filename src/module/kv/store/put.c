/*
 * A write of our own: what it replaces, and the checks before it is merged like any other.
 */
#include "module/kv/store/edit.h"
#include "module/kv/store/merge.h"

#include <bruit/error.h>

static bool is_replaced(const struct br_kv_put *put, struct br_kv_dot dot)
{
    if (put->replaces_all)
        return true;
    for (uint32_t i = 0; i < put->replaces_count; i++)
        if (br_kv_dot_equal(put->replaces[i], dot))
            return true;
    return false;
}

/* Only a write that replaces all siblings may name prefixes. Otherwise a prefix could include a sibling that stays. */
static bool replaces_all_siblings(const struct br_kv_store *s, uint32_t key, const struct br_kv_put *put)
{
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(s, key);
    while (at != BR_KV_NONE && is_replaced(put, br_kv_store_dot(s, at)))
        at = br_kv_store_next(s, at);
    return at == BR_KV_NONE;
}

/* What the write replaces, and what that had pending. */
static bool collect_past(const struct br_kv_store *s, uint32_t key, const struct br_kv_put *put,
                         struct br_kv_write *write, struct br_kv_past *list)
{
    bool fits = true;
    bool whole = replaces_all_siblings(s, key, put);
    for (uint32_t i = 0; i < put->replaces_count && !put->replaces_all; i++) {
        struct br_kv_dot dot = put->replaces[i];
        if (dot.actor == s->actor && dot.counter > s->counter)
            continue; /* we have not made that write, and it must not name a later one */
        bool is_prefix = whole && br_kv_context_covers_all(&s->context, dot);
        fits = fits && br_kv_past_add(list, &write->past_count, &(struct br_kv_past){dot, is_prefix});
    }
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(s, key);
    for (; at != BR_KV_NONE; at = br_kv_store_next(s, at)) {
        struct br_kv_dot dot = br_kv_store_dot(s, at);
        if (!is_replaced(put, dot))
            continue;
        bool is_prefix = whole && br_kv_context_covers_all(&s->context, dot);
        fits = fits && br_kv_past_add(list, &write->past_count, &(struct br_kv_past){dot, is_prefix});
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(s, at));
        for (uint32_t i = 0; pending != NULL && i < pending->count; i++)
            if (!br_kv_past_is_settled(s, &pending->past[i]))
                fits = fits && br_kv_past_add(list, &write->past_count, &pending->past[i]);
    }
    return fits;
}

/* Adds settled dots that others may not know to be replaced, as far as there is room. */
static void collect_settled_past(const struct br_kv_store *s, uint32_t key, const struct br_kv_put *put,
                                 struct br_kv_write *write, struct br_kv_past *list)
{
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(s, key);
    for (; at != BR_KV_NONE; at = br_kv_store_next(s, at)) {
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(s, at));
        if (pending == NULL || !is_replaced(put, br_kv_store_dot(s, at)) || br_kv_sibling_is_shared(s, at))
            continue;
        for (uint32_t i = 0; i < pending->count && write->past_count < BR_KV_SETTLED_MAX; i++)
            if (!br_kv_is_attribute(&pending->past[i]))
                (void)br_kv_past_add(list, &write->past_count, &pending->past[i]);
    }
}

static void add_attribute(struct br_kv_write *write, struct br_kv_past *list, struct br_kv_past attribute)
{
    /* Without room, the write lacks the attribute, as those on old disks do. */
    (void)br_kv_past_add(list, &write->past_count, &attribute);
}

static void collect_attributes(const struct br_kv_store *s, uint32_t key, const struct br_kv_put *put,
                               struct br_kv_write *write, struct br_kv_past *list)
{
    if (put->owner_life.number != 0 || put->owner_life.is_writer)
        add_attribute(write, list, br_kv_owner_life_attribute(put->owner_life, write->dot));
    uint64_t index = br_kv_store_choose_index(s, key, write);
    if (index != 0)
        add_attribute(write, list, br_kv_index_attribute(index, write->dot));
    if (put->writer != 0)
        add_attribute(write, list, br_kv_writer_attribute(put->writer, write));
}

static int check_put(const struct br_kv_store *s, const struct br_kv_put *put)
{
    if (put->value.size > s->limits.value_max)
        return BRUIT_ETOOBIG;
    bool is_owned = put->life == BR_KV_OWNED;
    bool is_timed = put->life == BR_KV_EXPIRES;
    bool is_good = put->key.size > 0 && put->key.size <= BR_KV_KEY_MAX && is_owned == (put->owner.size > 0) &&
                   put->owner.size <= BRUIT_NAME_MAX && is_timed == (put->ttl_ms > 0) &&
                   (!put->is_delete || (put->life == BR_KV_FOREVER && put->value.size == 0));
    return is_good ? 0 : BRUIT_EINVAL;
}

/* The caller's bytes may have belonged to the replaced sibling, so the write must point to the new copy. */
static void point_to_ours(const struct br_kv_store *s, uint32_t key, struct br_kv_write *write)
{
    if (key == BR_KV_NONE)
        return;
    write->key = br_kv_store_name(s, key); /* the key too may have pointed into the old value */
    uint32_t at = br_kv_store_find_dot(s, key, write->dot);
    if (at == BR_KV_NONE)
        return;
    write->value = br_kv_store_value(s, at);
    write->owner = br_kv_store_owner(s, at);
}

int br_kv_store_put(struct br_kv_store *s, const struct br_kv_put *put, bruit_time now,
                    struct br_kv_write *write, struct br_kv_past *past, struct br_kv_merged *merged)
{
    *merged = (struct br_kv_merged){.key = BR_KV_NONE};
    int status = check_put(s, put);
    if (status != 0)
        return status;
    uint32_t key = br_kv_store_find(s, put->key);
    bool has_live = key != BR_KV_NONE && br_kv_store_live_count(s, key) > 0;
    if (put->is_delete && !(put->replaces_all ? has_live : put->replaces_count > 0))
        return BRUIT_ENOENT;
    *write = (struct br_kv_write){.key = put->key,
                                  .dot = {s->actor, s->counter + 1},
                                  .hlc = put->hlc,
                                  .is_delete = put->is_delete,
                                  .life = put->life,
                                  .ttl_ms = put->ttl_ms,
                                  .owner = put->owner,
                                  .value = put->value,
                                  .past = past};
    if (!collect_past(s, key, put, write, past)) {
        merged->refusal = BR_KV_PAST_FULL;
        return BRUIT_EFULL;
    }
    collect_attributes(s, key, put, write, past);
    collect_settled_past(s, key, put, write, past);
    struct br_kv_state one = {.key = put->key, .writes = write, .write_count = 1};
    status = br_kv_merge_apply(s, BR_KV_FROM_US, key, &one, false, now, merged);
    if (status == 0)
        point_to_ours(s, merged->key, write);
    return status;
}
