/* Adding and removing keys and siblings; see edit.h. */
#include "module/kv/store/edit.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/siphash.h"
#include "base/time.h"

#include <bruit/error.h>

#include <string.h>

uint64_t br_kv_table_hash(const struct br_kv_store *s, struct bruit_bytes name)
{
    return br_siphash13(s->secret, name);
}

size_t br_kv_pending_size(uint32_t count)
{
    return sizeof(struct br_kv_pending) + count * sizeof(struct br_kv_past);
}

bool br_kv_past_is_settled(const struct br_kv_store *s, const struct br_kv_past *past)
{
    if (br_kv_is_attribute(past))
        return true;
    return past->is_prefix ? br_kv_context_covers_all(&s->context, past->dot)
                           : br_kv_context_covers(&s->context, past->dot);
}

bool br_kv_sibling_is_shared(const struct br_kv_store *s, uint32_t sibling)
{
    return br_kv_context_is_shared(&s->context, br_kv_store_dot(s, sibling));
}

/* ---- keys ---------------------------------------------------------------------------------------------- */

int br_kv_key_reserve(struct br_kv_store *s)
{
    uint32_t count = br_kv_slots_count(&s->keys) + 1;
    if (br_kv_slots_reserve(&s->keys, 1) != 0 || br_table_reserve(&s->by_name, 1) != 0)
        return BRUIT_ENOMEM;
    if (br_kv_tree_has_room(&s->tree, count))
        return 0;
    if (br_kv_tree_renew(&s->tree, count) != 0)
        return BRUIT_ENOMEM;
    for (uint32_t at = 0; at < s->keys.used; at++) {
        const struct br_kv_key *key = br_kv_key_at(&s->keys, at);
        if (key->name_size == 0)
            continue;
        br_kv_tree_link(&s->tree, &s->keys, at);
        br_kv_tree_change(&s->tree, key->hash, br_kv_store_version(s, at), br_kv_store_live_count(s, at) > 0);
    }
    return 0;
}

uint32_t br_kv_key_add(struct br_kv_store *s, struct bruit_bytes name, uint8_t *copy)
{
    BR_ASSERT(name.size <= BR_KV_KEY_MAX);
    BR_ASSERT((copy != NULL) == (name.size > BR_KV_INLINE_NAME));
    uint32_t at = br_kv_slots_take(&s->keys);
    struct br_kv_key *key = br_kv_key_at(&s->keys, at);
    key->hash = br_kv_hash(name);
    if (copy != NULL)
        memcpy(key->name, &copy, sizeof copy);
    else
        memcpy(key->name, name.data, name.size);
    key->name_size = name.size & 0x3ff;
    key->first = BR_KV_NONE;
    br_table_insert(&s->by_name, br_kv_table_hash(s, name), at);
    br_kv_tree_link(&s->tree, &s->keys, at);
    s->bytes += name.size;
    s->deleted_bytes += name.size;
    s->empty_keys++;
    return at;
}

bool br_kv_key_release(struct br_kv_store *s, uint32_t at)
{
    struct br_kv_key *key = br_kv_key_at(&s->keys, at);
    if (key->first != BR_KV_NONE || key->change_count > 0)
        return false;
    struct bruit_bytes name = br_kv_key_name(key);
    br_kv_tree_unlink(&s->tree, &s->keys, at);
    (void)br_table_remove(&s->by_name, br_kv_table_hash(s, name), at); /* it is in */
    s->bytes -= key->name_size;
    s->deleted_bytes -= key->name_size;
    s->empty_keys--;
    br_alloc_free(s->alloc, br_kv_key_long_name(key), key->name_size);
    key->name_size = 0;
    br_kv_slots_give(&s->keys, at);
    return true;
}

/* ---- what is shown ------------------------------------------------------------------------------------- */

const struct br_kv_order *br_kv_key_order(const struct br_kv_store *s, uint32_t key)
{
    const struct br_kv_order *order = NULL;
    for (uint32_t at = br_kv_key_at(&s->keys, key)->first; at != BR_KV_NONE;) {
        const struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
        if (!sibling->is_delete && !sibling->is_expired)
            return &s->shown;
        if (sibling->life == BR_KV_OWNED)
            order = &s->absent;
        at = sibling->next;
    }
    return order;
}

void br_kv_key_reorder(struct br_kv_store *s, uint32_t key, const struct br_kv_order *before)
{
    const struct br_kv_order *after = br_kv_key_order(s, key);
    if (before != after && before != NULL)
        br_kv_order_remove(before == &s->shown ? &s->shown : &s->absent, &s->keys, key);
    if (before != after && after != NULL)
        br_kv_order_insert(after == &s->shown ? &s->shown : &s->absent, &s->keys, key);
}

void br_kv_count_if_hidden(const struct br_kv_store *s, uint32_t sibling, int by, struct br_kv_hidden *hidden)
{
    const struct br_kv_sibling *value = br_kv_store_sibling(s, sibling);
    if (value->life != BR_KV_OWNED || !value->is_expired)
        return;
    uint64_t size = br_kv_store_name(s, value->key).size + value->value_size + value->owner_size;
    hidden->count += (uint32_t)by;
    hidden->own_count += br_bytes_equal(br_kv_store_owner(s, sibling), s->own_name) ? (uint32_t)by : 0;
    hidden->bytes += (uint64_t)by * size;
}

/* Counts a live sibling in (`by` 1) or out (-1). It is in the list of its key meanwhile. */
static void count_live(struct br_kv_store *s, const struct br_kv_sibling *sibling, uint32_t at, int by)
{
    BR_ASSERT(!sibling->is_delete);
    struct br_kv_key *key = br_kv_key_at(&s->keys, sibling->key);
    uint64_t hash = br_kv_sibling_hash(key->hash, br_kv_store_dot(s, at), sibling->hlc);
    int keys_by = br_kv_store_live_count(s, sibling->key) == 1 ? by : 0;
    br_kv_tree_change(&s->tree, key->hash, hash, keys_by);
    s->live_keys += (uint32_t)keys_by;
    s->deleted_bytes -= (uint64_t)keys_by * key->name_size;
    s->live_siblings += (uint32_t)by;
    s->owned_count += sibling->life == BR_KV_OWNED ? (uint32_t)by : 0;
    br_kv_count_if_hidden(s, at, by, &s->hidden);
    if (s->has_index)
        br_kv_index_change(s, at, by > 0);
    bool is_counter = br_kv_is_counter(br_kv_key_name(key));
    if (BR_LIKELY(!is_counter && !br_kv_is_service(br_kv_key_name(key))))
        return;
    uint32_t size = (uint32_t)(sibling->value_size + sibling->owner_size);
    struct br_kv_usage *usage = is_counter ? &s->counters.usage : &s->services;
    usage->keys += (uint64_t)keys_by;
    usage->bytes += (uint64_t)keys_by * key->name_size + (uint64_t)by * size;
    if (is_counter) {
        s->counters.live_siblings += (uint32_t)by;
        if (s->counters.on_change != NULL)
            s->counters.on_change(s->counters.context, br_kv_key_name(key));
        return;
    }
    if (br_kv_is_reserved(br_kv_key_name(key))) {
        s->reserved.live_keys += (uint32_t)keys_by;
        s->reserved.live_siblings += (uint32_t)by;
    }
    if (s->reserved.on_change != NULL)
        s->reserved.on_change(s->reserved.context, br_kv_key_name(key));
}

static void set_block(struct br_kv_sibling *sibling, uint8_t *data, struct br_kv_pending *pending)
{
    sibling->has_pending = pending != NULL;
    sibling->block = pending != NULL ? (void *)pending : data;
    if (pending != NULL)
        pending->data = data;
}

uint8_t *br_kv_data_new(struct br_kv_store *s, struct bruit_bytes key, size_t size)
{
    if (!br_kv_is_reserved(key))
        return br_alloc_resize(s->alloc, NULL, 0, size);
    struct br_buf *shared = br_buf_space(s->alloc, size);
    return shared == NULL ? NULL : shared->data;
}

void br_kv_data_free(struct br_kv_store *s, struct bruit_bytes key, uint8_t *data, size_t size)
{
    if (data != NULL && br_kv_is_reserved(key))
        br_buf_drop(s->alloc, (void *)(data - offsetof(struct br_buf, data)));
    else
        br_alloc_free(s->alloc, data, size);
}

void br_kv_sibling_free_data(struct br_kv_store *s, struct br_kv_sibling *sibling)
{
    uint32_t size = (uint32_t)(sibling->value_size + sibling->owner_size);
    BR_ASSERT(s->bytes >= size);
    s->bytes -= size;
    br_kv_data_free(s, br_kv_store_name(s, sibling->key), br_kv_sibling_data(sibling),
                    br_kv_data_size(sibling->value_size, sibling->owner_size, sibling->life));
    set_block(sibling, NULL, br_kv_sibling_pending(sibling));
    sibling->life = BR_KV_FOREVER;
    sibling->value_size = 0;
    sibling->owner_size = 0;
}

/* ---- siblings ------------------------------------------------------------------------------------------ */

/* The winner first. */
static void link_sibling(struct br_kv_store *s, uint32_t at)
{
    struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
    struct br_kv_key *key = br_kv_key_at(&s->keys, sibling->key);
    struct br_kv_dot dot = br_kv_store_dot(s, at);
    uint32_t *link = &key->first;
    while (*link != BR_KV_NONE) {
        struct br_kv_sibling *other = br_kv_sibling_at(&s->siblings, *link);
        if (br_kv_write_compare(sibling->hlc, dot, other->hlc, br_kv_store_dot(s, *link)) > 0)
            break;
        link = &other->next;
    }
    sibling->next = *link;
    s->empty_keys -= key->first == BR_KV_NONE;
    *link = at;
}

/* All writes of an actor come from one member, so a sibling needs only a bit for its writer. */
static void keep_writer(struct br_kv_store *s, struct br_kv_sibling *sibling, uint32_t writer)
{
    struct br_kv_actor *actor = &s->context.actors[sibling->actor];
    if (actor->writer == 0)
        actor->writer = writer;
    sibling->has_writer = writer != 0 && writer == actor->writer;
}

uint32_t br_kv_sibling_add(struct br_kv_store *s, uint32_t key, const struct br_kv_write *write, uint32_t actor,
                           uint8_t *data, struct br_kv_pending *pending, bruit_time now)
{
    BR_ASSERT(s->context.actors[actor].id == write->dot.actor);
    uint32_t at = br_kv_slots_take(&s->siblings);
    struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
    sibling->actor = actor & 0x1fffffff; /* so many actors would take 50 GB */
    sibling->key = key;
    sibling->value_size = (uint32_t)write->value.size & 0xfffff;
    sibling->owner_size = (uint32_t)write->owner.size & 0xff;
    sibling->is_delete = write->is_delete;
    sibling->life = (uint32_t)write->life & 3;
    sibling->is_expired = (br_kv_read_absence(write) & BR_KV_HIDDEN) != 0;
    sibling->counter = write->dot.counter;
    sibling->hlc = write->hlc;
    set_block(sibling, data, pending);
    for (uint32_t i = 0; pending != NULL && i < pending->count; i++)
        s->has_new_attributes |= br_kv_is_attribute(&pending->past[i]);
    keep_writer(s, sibling, br_kv_read_writer(write));
    s->context.actors[actor].sibling_count++;
    s->bytes += write->value.size + write->owner.size;
    link_sibling(s, at);
    if (write->is_delete) {
        s->tombstone_count++;
        br_heap_push(&s->tombstones, at, br_time_add(now, s->limits.tombstone_ns));
    } else {
        count_live(s, sibling, at, 1);
    }
    if (write->life == BR_KV_OWNED) {
        br_kv_store_note_absence(s, at, br_kv_read_absence(write));
        br_store_u32(br_kv_sibling_crash_timeout(sibling), 0);
    }
    if (write->life == BR_KV_EXPIRES) {
        /* The formats have no ttl of 0, so a value whose time is over comes with 1 ms. It must not show again. */
        bruit_time expires = write->ttl_ms <= 1 ? now : br_time_add(now, br_time_mul(BRUIT_MILLISECOND, write->ttl_ms));
        br_store_u64(data + write->value.size, expires);
        uint32_t reprieve = br_kv_read_reprieve(write);
        s->has_new_attributes |= reprieve > 0;
        br_kv_store_defer_removal(s, at, br_time_add(expires, reprieve * BRUIT_SECOND));
        br_heap_push(&s->alarms, at, expires);
    }
    return at;
}

void br_kv_sibling_set_pending(struct br_kv_store *s, uint32_t at, struct br_kv_pending *pending)
{
    struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
    struct br_kv_pending *old = br_kv_sibling_pending(sibling);
    set_block(sibling, br_kv_sibling_data(sibling), pending);
    if (old != NULL)
        br_alloc_free(s->alloc, old, br_kv_pending_size(old->count));
}

void br_kv_sibling_remove(struct br_kv_store *s, uint32_t at)
{
    BR_ASSERT(br_kv_sibling_at(&s->siblings, at)->key != BR_KV_NONE);
    struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
    struct br_kv_key *key = br_kv_key_at(&s->keys, sibling->key);
    uint32_t *link = &key->first;
    while (*link != at)
        link = &br_kv_sibling_at(&s->siblings, *link)->next;
    if (sibling->is_delete)
        s->tombstone_count--;
    else
        count_live(s, sibling, at, -1);
    *link = sibling->next;
    s->empty_keys += key->first == BR_KV_NONE;
    (void)br_heap_remove(&s->tombstones, at); /* it may be absent */
    (void)br_heap_remove(&s->alarms, at);
    br_kv_sibling_set_pending(s, at, NULL);
    br_kv_sibling_free_data(s, sibling);
    s->context.actors[sibling->actor].sibling_count--;
    sibling->key = BR_KV_NONE;
    br_kv_slots_give(&s->siblings, at);
}

void br_kv_sibling_to_tombstone(struct br_kv_store *s, uint32_t at, bruit_time now)
{
    struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
    if (sibling->is_delete)
        return;
    count_live(s, sibling, at, -1);
    (void)br_heap_remove(&s->alarms, at); /* it may be absent */
    br_kv_sibling_free_data(s, sibling);
    sibling->is_delete = true;
    sibling->has_writer = false; /* its writer has deleted nothing */
    s->tombstone_count++;
    br_heap_push(&s->tombstones, at, br_time_add(now, s->limits.tombstone_ns));
}

/* ---- changes ------------------------------------------------------------------------------------------- */

static void forget_oldest(struct br_kv_store *s)
{
    const struct br_kv_change *oldest = br_ring_front(&s->changes);
    uint32_t key = oldest->key;
    (void)br_ring_pop(&s->changes); /* there is one */
    br_kv_key_at(&s->keys, key)->change_count--;
    (void)br_kv_key_release(s, key); /* unless it is still needed */
}

void br_kv_change_record(struct br_kv_store *s, uint32_t key, enum br_kv_change_kind kind, struct br_kv_dot dot)
{
    struct bruit_bytes name = br_kv_store_name(s, key);
    if (br_kv_is_reserved(name) || (br_kv_is_counter(name) && !s->counters.uses_ring))
        return;
    if (br_ring_is_full(&s->changes))
        forget_oldest(s);
    struct br_kv_change *change = br_ring_push(&s->changes);
    BR_ASSERT(change != NULL);
    *change = (struct br_kv_change){.key = key, .kind = (uint8_t)kind, .dot = dot};
    br_kv_key_at(&s->keys, key)->change_count++;
    s->change_next++;
}
