/* Creation of the store, functions that read it, and changes over time. merge.c has merging. */
#include "module/kv/store/map.h"

#include "base/check.h"
#include "base/siphash.h"
#include "base/time.h"
#include "module/kv/store/edit.h"
#include "module/kv/store/merge.h"

#include <bruit/error.h>

/* A shorter wait for a removal is only the random delay after a load, and is not worth an attribute. */
#define REPRIEVE_MIN (30 * BRUIT_SECOND)

/* Members must agree on it: a fixed key. */
static const uint8_t hash_key[] = "bruit kv keyhash";

struct br_kv_limits br_kv_limits_default(void)
{
    return (struct br_kv_limits){.keys_max = 1048576,
                                 .bytes_max = 64u << 20,
                                 .value_max = BR_KV_SMALL_VALUE_MAX,
                                 .siblings_max = BR_KV_SIBLINGS_MAX,
                                 .actors_max = 65536,
                                 .runs_max = 65536,
                                 .changes_max = 4096,
                                 .tombstone_ns = 30 * BRUIT_SECOND};
}

/* ---- life ---------------------------------------------------------------------------------------------- */

static void init_containers(struct br_kv_store *s)
{
    br_kv_context_init(&s->context, s->alloc, s->limits.actors_max, s->limits.runs_max,
                       br_load_u64(s->secret));
    br_kv_tree_init(&s->tree, s->alloc);
    br_kv_order_init(&s->shown, br_load_u64(s->secret + 8));
    br_kv_order_init(&s->absent, br_load_u64(s->secret + 8));
    br_table_init(&s->by_name, s->alloc);
    br_table_init(&s->by_dot, s->alloc);
    br_kv_slots_init(&s->keys, s->alloc, sizeof(struct br_kv_key));
    br_kv_slots_init(&s->siblings, s->alloc, sizeof(struct br_kv_sibling));
    br_heap_init(&s->alarms, s->alloc);
    br_heap_init(&s->tombstones, s->alloc);
    br_ring_init(&s->changes, s->alloc, sizeof(struct br_kv_change), s->limits.changes_max);
}

void br_kv_store_init(struct br_kv_store *s, struct br_alloc *alloc, const struct br_kv_limits *limits,
                      uint64_t actor, const uint64_t secret[2])
{
    BR_ASSERT(actor != 0);
    BR_ASSERT(limits->siblings_max > 0 && limits->siblings_max <= BR_KV_SIBLINGS_MAX);
    BR_ASSERT(limits->changes_max > 0 && limits->changes_max <= BR_KV_CHANGES_MAX);
    *s = (struct br_kv_store){.alloc = alloc, .limits = *limits, .actor = actor, .change_next = 1};
    br_store_u64(s->secret, secret[0]);
    br_store_u64(s->secret + 8, secret[1]);
    init_containers(s);
    s->context.own = actor;
}

void br_kv_store_fini(struct br_kv_store *s)
{
    for (uint32_t i = 0; i < s->siblings.used; i++) {
        struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, i);
        if (sibling->key == BR_KV_NONE)
            continue;
        br_kv_sibling_set_pending(s, i, NULL);
        br_kv_sibling_free_data(s, sibling);
    }
    for (uint32_t i = 0; i < s->keys.used; i++)
        if (br_kv_key_at(&s->keys, i)->name_size > 0)
            br_alloc_free(s->alloc, br_kv_key_long_name(br_kv_key_at(&s->keys, i)),
                          br_kv_key_at(&s->keys, i)->name_size);
    br_kv_context_fini(&s->context);
    br_kv_tree_fini(&s->tree);
    br_table_fini(&s->by_name);
    br_table_fini(&s->by_dot);
    br_kv_slots_fini(&s->keys);
    br_kv_slots_fini(&s->siblings);
    br_heap_fini(&s->alarms);
    br_heap_fini(&s->tombstones);
    br_ring_fini(&s->changes);
}

void br_kv_store_set_actor(struct br_kv_store *s, uint64_t actor)
{
    BR_ASSERT(actor != 0);
    s->counter = br_kv_context_last(&s->context, actor);
    s->actor = actor;
    s->context.own = actor;
    s->is_impersonated = false;
}

/* ---- reading ------------------------------------------------------------------------------------------- */

uint64_t br_kv_hash(struct bruit_bytes key)
{
    return br_siphash13(hash_key, key);
}

struct wanted {
    const struct br_kv_store *store;
    struct bruit_bytes name;
};

static bool is_wanted(const void *context, uint32_t index)
{
    const struct wanted *wanted = context;
    return br_bytes_equal(br_kv_store_name(wanted->store, index), wanted->name);
}

uint32_t br_kv_store_find(const struct br_kv_store *s, struct bruit_bytes key)
{
    struct wanted wanted = {.store = s, .name = key};
    if (s->last_merged < s->keys.used && key.size > 0 && is_wanted(&wanted, s->last_merged))
        return s->last_merged;
    return br_table_find(&s->by_name, br_kv_table_hash(s, key), is_wanted, &wanted);
}

const struct br_kv_key *br_kv_store_key(const struct br_kv_store *s, uint32_t key)
{
    return br_kv_key_at(&s->keys, key);
}

struct bruit_bytes br_kv_store_name(const struct br_kv_store *s, uint32_t key)
{
    return br_kv_key_name(br_kv_key_at(&s->keys, key));
}

bool br_kv_store_has(const struct br_kv_store *s, uint32_t key)
{
    return key != BR_KV_NONE && br_kv_key_at(&s->keys, key)->first != BR_KV_NONE;
}

/* Free slots have no siblings either. */
uint32_t br_kv_store_next_slot(const struct br_kv_store *s, uint32_t from)
{
    while (from < s->keys.used && !br_kv_store_has(s, from))
        from++;
    return from < s->keys.used ? from : BR_KV_NONE;
}

void br_kv_store_set_recorded(struct br_kv_store *s, uint32_t key, bool is_recorded)
{
    br_kv_key_at(&s->keys, key)->is_recorded = is_recorded;
}

uint32_t br_kv_store_first(const struct br_kv_store *s, uint32_t key)
{
    return br_kv_key_at(&s->keys, key)->first;
}

uint32_t br_kv_store_next(const struct br_kv_store *s, uint32_t sibling)
{
    return br_kv_sibling_at(&s->siblings, sibling)->next;
}

uint32_t br_kv_store_sibling_count(const struct br_kv_store *s, uint32_t key)
{
    uint32_t count = 0;
    for (uint32_t at = br_kv_store_first(s, key); at != BR_KV_NONE; at = br_kv_store_next(s, at))
        count++;
    return count;
}

uint32_t br_kv_store_live_count(const struct br_kv_store *s, uint32_t key)
{
    uint32_t count = 0;
    for (uint32_t at = br_kv_store_first(s, key); at != BR_KV_NONE; at = br_kv_store_next(s, at))
        count += !br_kv_store_sibling(s, at)->is_delete;
    return count;
}

const struct br_kv_sibling *br_kv_store_sibling(const struct br_kv_store *s, uint32_t sibling)
{
    return br_kv_sibling_at(&s->siblings, sibling);
}

void br_kv_store_set_outdated(struct br_kv_store *s, uint32_t key, bool is_outdated)
{
    for (uint32_t at = key == BR_KV_NONE ? key : br_kv_store_first(s, key); at != BR_KV_NONE;
         at = br_kv_store_next(s, at))
        br_kv_sibling_at(&s->siblings, at)->is_outdated = is_outdated;
}

struct br_kv_dot br_kv_store_dot(const struct br_kv_store *s, uint32_t sibling)
{
    const struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    return (struct br_kv_dot){.actor = s->context.actors[at->actor].id, .counter = at->counter};
}

struct bruit_bytes br_kv_store_value(const struct br_kv_store *s, uint32_t sibling)
{
    const struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    return br_bytes(br_kv_sibling_data(at), at->value_size);
}

struct bruit_bytes br_kv_store_owner(const struct br_kv_store *s, uint32_t sibling)
{
    const struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    return br_bytes(at->owner_size == 0 ? NULL : br_kv_sibling_data(at) + at->value_size, at->owner_size);
}

uint32_t br_kv_store_writer(const struct br_kv_store *s, uint32_t sibling)
{
    const struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    return at->has_writer ? s->context.actors[at->actor].writer : 0;
}

uint32_t br_kv_store_dots(const struct br_kv_store *s, struct bruit_bytes key,
                          struct br_kv_dot dots[BR_KV_SIBLINGS_MAX])
{
    uint32_t slot = br_kv_store_find(s, key), count = 0;
    for (uint32_t at = slot == BR_KV_NONE ? slot : br_kv_store_first(s, slot); at != BR_KV_NONE;
         at = br_kv_store_next(s, at))
        dots[count++] = br_kv_store_dot(s, at);
    return count;
}

uint32_t br_kv_store_find_dot(const struct br_kv_store *s, uint32_t key, struct br_kv_dot dot)
{
    uint32_t at = br_kv_store_first(s, key);
    while (at != BR_KV_NONE && !br_kv_dot_equal(br_kv_store_dot(s, at), dot))
        at = br_kv_store_next(s, at);
    return at;
}

/* The seconds by which the removal must wait for longer than the exported ttl, or 0. */
static uint64_t reprieve_of(const struct br_kv_sibling *sibling, bruit_time now)
{
    if (sibling->life != BR_KV_EXPIRES)
        return 0;
    bruit_time wait = br_time_since(br_time_max(now, br_kv_sibling_expires(sibling)), br_kv_sibling_removable(sibling));
    return wait < REPRIEVE_MIN ? 0 : wait / BRUIT_SECOND + 1;
}

void br_kv_store_export(const struct br_kv_store *s, uint32_t sibling, bruit_time now,
                        struct br_kv_write *write, struct br_kv_past *past)
{
    const struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    *write = (struct br_kv_write){.key = br_kv_store_name(s, at->key),
                                  .dot = br_kv_store_dot(s, sibling),
                                  .hlc = at->hlc,
                                  .is_delete = at->is_delete,
                                  .life = (enum br_kv_life)at->life,
                                  .owner = br_kv_store_owner(s, sibling),
                                  .value = br_kv_store_value(s, sibling),
                                  .past = past};
    if (write->life == BR_KV_EXPIRES) {
        uint64_t left = br_time_since(now, br_kv_sibling_expires(at)) / BRUIT_MILLISECOND;
        write->ttl_ms = left > 0 ? left : 1;
    }
    const struct br_kv_pending *pending = br_kv_sibling_pending(at);
    /* An observer credits a delete's writer only with the values that the delete names, so it always names them. */
    bool is_shared = pending == NULL || (br_kv_sibling_is_shared(s, sibling) && !(at->is_delete && at->has_writer));
    for (uint32_t i = 0; pending != NULL && i < pending->count; i++) {
        struct br_kv_past one = pending->past[i];
        if (!br_kv_past_is_settled(s, &one) || !is_shared || br_kv_is_attribute(&one))
            past[write->past_count++] = one;
    }
    if (at->has_writer && write->past_count < BR_KV_PAST_MAX)
        past[write->past_count++] = br_kv_writer_attribute(br_kv_store_writer(s, sibling), write);
    if (br_kv_sibling_absence(at) != 0 && write->past_count < BR_KV_PAST_MAX)
        past[write->past_count++] = br_kv_absence_attribute(br_kv_sibling_absence(at), write->dot);
    uint64_t reprieve = reprieve_of(at, now);
    if (reprieve > 0 && write->past_count < BR_KV_PAST_MAX)
        past[write->past_count++] = br_kv_reprieve_attribute(reprieve, write->dot);
}

uint64_t br_kv_store_version(const struct br_kv_store *s, uint32_t key)
{
    uint64_t hash = br_kv_store_key(s, key)->hash, sum = 0;
    for (uint32_t at = br_kv_store_first(s, key); at != BR_KV_NONE; at = br_kv_store_next(s, at))
        if (!br_kv_store_sibling(s, at)->is_delete)
            sum ^= br_kv_sibling_hash(hash, br_kv_store_dot(s, at), br_kv_store_sibling(s, at)->hlc);
    return sum;
}

/* 14 is what the table of names costs a key at most; heaps, ring and context are not counted to any key. */
size_t br_kv_store_key_size(const struct br_kv_store *s, uint32_t key)
{
    const struct br_kv_key *at = br_kv_key_at(&s->keys, key);
    size_t size = sizeof *at + at->name_size + 14;
    for (uint32_t i = at->first; i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        const struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, i);
        size += sizeof *sibling + sibling->value_size + sibling->owner_size;
        if (sibling->has_pending)
            size += br_kv_pending_size(br_kv_sibling_pending(sibling)->count);
    }
    return size;
}

uint32_t br_kv_store_walk_shown(const struct br_kv_store *s, struct bruit_bytes after, bool or_equal)
{
    return br_kv_order_after(&s->shown, &s->keys, after, or_equal);
}

uint32_t br_kv_store_walk(const struct br_kv_store *s, struct bruit_bytes after, bool or_equal)
{
    uint32_t shown = br_kv_store_walk_shown(s, after, or_equal);
    uint32_t absent = br_kv_order_after(&s->absent, &s->keys, after, or_equal);
    if (shown == BR_KV_NONE || absent == BR_KV_NONE)
        return shown == BR_KV_NONE ? absent : shown;
    return br_bytes_compare(br_kv_store_name(s, shown), br_kv_store_name(s, absent)) < 0 ? shown : absent;
}

uint32_t br_kv_store_walk_owned(const struct br_kv_store *s, uint32_t *cursor, struct bruit_bytes owner)
{
    while (s->owned_count > 0 && *cursor < s->siblings.used) {
        uint32_t at = (*cursor)++;
        const struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
        if (sibling->key != BR_KV_NONE && sibling->owner_size > 0 &&
            br_bytes_equal(br_kv_store_owner(s, at), owner))
            return at;
    }
    return BR_KV_NONE;
}

uint32_t br_kv_store_gone(const struct br_kv_store *s, uint32_t key, const struct br_kv_dot *dots,
                          uint32_t count, struct br_kv_dot *gone)
{
    BR_ASSERT(count <= BR_KV_SIBLINGS_MAX);
    uint32_t gone_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(s, key, dots[i]);
        bool is_live = at != BR_KV_NONE && !br_kv_store_sibling(s, at)->is_delete;
        if (!is_live && br_kv_context_covers(&s->context, dots[i]))
            gone[gone_count++] = dots[i];
    }
    return gone_count;
}

int br_kv_store_join(struct br_kv_store *s, struct br_kv_context *context)
{
    bool is_forged = br_kv_context_last(context, s->actor) > s->counter;
    s->is_impersonated = s->is_impersonated || is_forged;
    enum br_kv_refusal refusal = br_kv_archive_absorb(&s->context.archive, &context->archive);
    br_kv_context_review(&s->context);
    if (refusal == BR_KV_ACCEPTED)
        refusal = br_kv_context_join(&s->context, context, is_forged ? s->actor : 0);
    if (refusal == BR_KV_ACCEPTED)
        return 0;
    s->stats.refused[refusal]++;
    return refusal == BR_KV_NO_MEMORY ? BRUIT_ENOMEM : BRUIT_EFULL;
}

bool br_kv_store_cover_attributes(struct br_kv_store *s)
{
    const struct br_kv_dot first = {BR_KV_ATTRIBUTE_ACTOR, 1};
    const struct br_kv_dot last = {BR_KV_ATTRIBUTE_ACTOR, BR_KV_ATTRIBUTE_COUNTER_MAX};
    s->has_new_attributes = s->has_new_attributes && !br_kv_context_covers_all(&s->context, last);
    if (!s->has_new_attributes)
        return false;
    struct br_kv_context all;
    br_kv_context_init(&all, s->alloc, 2, 0, s->context.secret);
    if (br_kv_context_reserve(&all, &first, 1) == BR_KV_ACCEPTED) {
        uint32_t actor = br_kv_context_add(&all, first);
        all.actors[actor].base = last.counter;
        s->has_new_attributes = br_kv_context_join(&s->context, &all, 0) != BR_KV_ACCEPTED;
    }
    br_kv_context_fini(&all);
    return !s->has_new_attributes; /* after a refusal, the next call tries again */
}

/* ---- the hash tree ------------------------------------------------------------------------------------- */

uint64_t br_kv_store_root(const struct br_kv_store *s)
{
    return br_kv_tree_sum(&s->tree, (struct br_kv_path){0}).sum;
}

struct br_kv_sum br_kv_store_sum(const struct br_kv_store *s, struct br_kv_path path)
{
    if (path.depth <= s->tree.depth)
        return br_kv_tree_sum(&s->tree, path);
    struct br_kv_sum sum = {0};
    for (uint32_t at = br_kv_tree_leaf(&s->tree, path); at != BR_KV_NONE;) {
        const struct br_kv_key *key = br_kv_key_at(&s->keys, at);
        if (br_kv_path_has(path, key->hash) && br_kv_store_live_count(s, at) > 0) {
            sum.sum ^= br_kv_store_version(s, at);
            sum.count++;
        }
        at = key->leaf_next;
    }
    return sum;
}

/* Is key a before key b in a list of leaves? */
static bool is_before(const struct br_kv_store *s, uint32_t a, uint32_t b)
{
    uint64_t hash_a = br_kv_key_at(&s->keys, a)->hash;
    uint64_t hash_b = br_kv_key_at(&s->keys, b)->hash;
    if (hash_a != hash_b)
        return hash_a < hash_b;
    return br_bytes_compare(br_kv_store_name(s, a), br_kv_store_name(s, b)) < 0;
}

/* From one leaf, behind the `count` that are there already. */
static uint32_t take_leaf(const struct br_kv_store *s, struct br_kv_path path, uint32_t *keys, uint32_t count)
{
    uint32_t first = count;
    for (uint32_t at = br_kv_tree_leaf(&s->tree, path); at != BR_KV_NONE;) {
        const struct br_kv_key *key = br_kv_key_at(&s->keys, at);
        if (br_kv_path_has(path, key->hash) && br_kv_store_live_count(s, at) > 0) {
            uint32_t place = count++;
            for (; place > first && is_before(s, at, keys[place - 1]); place--)
                keys[place] = keys[place - 1];
            keys[place] = at;
        }
        at = key->leaf_next;
    }
    return count;
}

/* Down to the leaves, past branches without keys; at most BR_KV_TREE_DEPTH_MAX deep. */
static uint32_t take_branch(const struct br_kv_store *s, struct br_kv_path path, uint32_t *keys,
                            uint32_t count)
{
    if (path.depth >= s->tree.depth)
        return take_leaf(s, path, keys, count);
    for (uint32_t i = 0; i < 16; i++) {
        struct br_kv_path child = br_kv_path_child(path, i);
        if (br_kv_tree_sum(&s->tree, child).count > 0)
            count = take_branch(s, child, keys, count);
    }
    return count;
}

uint32_t br_kv_store_below(const struct br_kv_store *s, struct br_kv_path path, uint32_t *keys,
                           uint32_t capacity)
{
    uint32_t count = br_kv_store_sum(s, path).count;
    return count == 0 || count > capacity ? count : take_branch(s, path, keys, 0);
}

/* ---- time ---------------------------------------------------------------------------------------------- */

int br_kv_store_set_alarm(struct br_kv_store *s, uint32_t sibling, bruit_time time)
{
    BR_ASSERT(sibling < s->siblings.used);
    if (time == BRUIT_NEVER) {
        (void)br_heap_remove(&s->alarms, sibling); /* it may be absent */
        return 0;
    }
    if (br_heap_reserve(&s->alarms, s->alarms.count + 1, br_kv_slots_end(&s->siblings)) != 0)
        return BRUIT_ENOMEM;
    br_heap_set(&s->alarms, sibling, time);
    return 0;
}

bool br_kv_store_has_alarm(const struct br_kv_store *s, uint32_t sibling)
{
    return br_heap_has(&s->alarms, sibling);
}

uint32_t br_kv_store_pop_alarm(struct br_kv_store *s, bruit_time now)
{
    uint32_t sibling;
    return br_heap_pop_due(&s->alarms, now, &sibling) ? sibling : BR_KV_NONE;
}

bruit_time br_kv_store_next_alarm(const struct br_kv_store *s)
{
    return br_heap_min_time(&s->alarms);
}

int br_kv_store_expire(struct br_kv_store *s, uint32_t sibling)
{
    struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    BR_ASSERT(at->life != BR_KV_FOREVER);
    if (at->is_expired)
        return 0;
    if (!br_ring_is_full(&s->changes) && br_ring_reserve(&s->changes, 1) != 0)
        return BRUIT_ENOMEM;
    if (s->observer.on_change != NULL && at->life == BR_KV_EXPIRES)
        br_kv_observe_expiry(s, sibling);
    const struct br_kv_order *order = br_kv_key_order(s, at->key);
    at->is_expired = true;
    br_kv_key_reorder(s, at->key, order);
    br_kv_count_if_hidden(s, sibling, 1, &s->hidden);
    s->has_new_attributes |= at->life == BR_KV_OWNED;
    br_kv_change_record(s, at->key, BR_KV_CHANGE_REMOVE, (struct br_kv_dot){0});
    if (s->reserved.on_change != NULL && br_kv_is_service(br_kv_store_name(s, at->key)))
        s->reserved.on_change(s->reserved.context, br_kv_store_name(s, at->key));
    return 0;
}

int br_kv_store_reveal(struct br_kv_store *s, uint32_t sibling)
{
    struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    BR_ASSERT(at->life == BR_KV_OWNED);
    if (!at->is_expired)
        return 0;
    if (!br_ring_is_full(&s->changes) && br_ring_reserve(&s->changes, 1) != 0)
        return BRUIT_ENOMEM;
    br_kv_count_if_hidden(s, sibling, -1, &s->hidden);
    const struct br_kv_order *order = br_kv_key_order(s, at->key);
    at->is_expired = false;
    br_kv_key_reorder(s, at->key, order);
    br_kv_change_record(s, at->key, BR_KV_CHANGE_WRITE, br_kv_store_dot(s, sibling));
    return 0;
}

void br_kv_store_note_absence(struct br_kv_store *s, uint32_t sibling, uint32_t absence)
{
    const struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    BR_ASSERT(at->life == BR_KV_OWNED);
    br_store_u32(br_kv_sibling_data(at) + at->value_size + at->owner_size, absence & ~BR_KV_HIDDEN);
    s->has_new_attributes |= absence != 0;
}

void br_kv_store_defer_removal(struct br_kv_store *s, uint32_t sibling, bruit_time time)
{
    const struct br_kv_sibling *at = br_kv_sibling_at(&s->siblings, sibling);
    BR_ASSERT(at->life == BR_KV_EXPIRES);
    br_store_u64(br_kv_sibling_data(at) + at->value_size + sizeof(bruit_time), time);
}

static bool is_waiting(const struct br_kv_store *s, const struct br_kv_pending *pending)
{
    for (uint32_t i = 0; pending != NULL && i < pending->count; i++)
        if (!br_kv_past_is_settled(s, &pending->past[i]))
            return true;
    return false;
}

/* At least a millisecond later: with no time at all for tombstones this would find the same one for ever. */
static bruit_time next_collection(const struct br_kv_store *s, bruit_time now)
{
    return br_time_add(now, br_time_max(s->limits.tombstone_ns, BRUIT_MILLISECOND));
}

bool br_kv_store_collect_oldest(struct br_kv_store *s, bruit_time now)
{
    BR_ASSERT(s->tombstone_count > 0);
    uint32_t at = br_heap_min(&s->tombstones);
    const struct br_kv_sibling *sibling = br_kv_sibling_at(&s->siblings, at);
    if (is_waiting(s, br_kv_sibling_pending(sibling))) {
        br_heap_set(&s->tombstones, at, next_collection(s, now));
        return false;
    }
    uint32_t key = sibling->key;
    br_kv_sibling_remove(s, at);
    (void)br_kv_key_release(s, key); /* unless there is more of it */
    return true;
}

uint32_t br_kv_store_collect(struct br_kv_store *s, bruit_time now, uint32_t budget)
{
    uint32_t collected = 0;
    for (; budget > 0 && s->tombstone_count > 0 && br_kv_store_next_collect(s) <= now; budget--)
        collected += br_kv_store_collect_oldest(s, now);
    return collected;
}

bruit_time br_kv_store_next_collect(const struct br_kv_store *s)
{
    return br_heap_min_time(&s->tombstones);
}

/* ---- changes ------------------------------------------------------------------------------------------- */

uint64_t br_kv_store_cursor(const struct br_kv_store *s)
{
    return s->change_next;
}

int br_kv_store_change(const struct br_kv_store *s, uint64_t *cursor, struct br_kv_change *change)
{
    uint64_t oldest = s->change_next - br_ring_count(&s->changes);
    if (*cursor >= s->change_next)
        return BRUIT_ENOENT;
    if (*cursor < oldest) {
        *cursor = oldest;
        return BRUIT_ERESET;
    }
    const struct br_kv_change *found = br_ring_at(&s->changes, (uint32_t)(*cursor - oldest));
    *change = *found;
    ++*cursor;
    return 0;
}
