/* Recomputes what the store maintains incrementally, and compares. Debug builds and simulations call this. */
#include "module/kv/store/edit.h"

struct totals {
    uint64_t bytes, deleted_bytes, root;
    uint32_t keys, live_keys, empty_keys, live_siblings, tombstones, owned, changes;
    struct br_kv_usage services, counters;
    struct br_kv_hidden hidden;
};

/* Runs ascend, with at least one missing dot before each. */
static bool are_runs_sorted(const struct br_kv_actor *actor)
{
    uint64_t last = actor->base;
    for (uint32_t i = 0; i < actor->runs.count; i++) {
        struct br_kv_run run = *br_kv_runs_at(&actor->runs, i);
        if (run.from <= last + 1 || run.to < run.from)
            return false;
        last = run.to;
    }
    return true;
}

static bool is_context_consistent(const struct br_kv_context *c, uint32_t sibling_count)
{
    uint64_t previous = 0, runs = 0, siblings = 0, digest = 0;
    for (uint32_t i = 0; i < c->actor_count; i++) {
        const struct br_kv_actor *actor = &c->actors[c->order[i]];
        if (!actor->is_used || actor->id <= previous || br_kv_context_find(c, actor->id) != c->order[i] ||
            !are_runs_sorted(actor))
            return false;
        previous = actor->id;
        runs += actor->runs.count;
        siblings += actor->sibling_count;
        digest += actor->next_changed == 0 ? br_kv_actor_digest(actor) : 0;
    }
    return runs == c->run_count && siblings == sibling_count && digest == c->digest;
}

static bool wins_over(const struct br_kv_store *s, uint32_t a, uint32_t b)
{
    return br_kv_write_compare(br_kv_store_sibling(s, a)->hlc, br_kv_store_dot(s, a), br_kv_store_sibling(s, b)->hlc,
                               br_kv_store_dot(s, b)) > 0;
}

static bool is_key_consistent(const struct br_kv_store *s, uint32_t slot, struct totals *totals)
{
    const struct br_kv_key *key = br_kv_store_key(s, slot);
    struct bruit_bytes name = br_kv_store_name(s, slot);
    uint32_t count = 0, live = 0;
    uint64_t bytes_before = totals->bytes;
    for (uint32_t at = key->first; at != BR_KV_NONE; at = br_kv_store_next(s, at), count++) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, at);
        if (sibling->key != slot || (sibling->next != BR_KV_NONE && !wins_over(s, at, sibling->next)))
            return false;
        totals->bytes += sibling->value_size + sibling->owner_size;
        totals->owned += sibling->life == BR_KV_OWNED;
        br_kv_count_if_hidden(s, at, 1, &totals->hidden);
        live += !sibling->is_delete;
    }
    totals->bytes += name.size;
    if (live > 0 && (br_kv_is_service(name) || br_kv_is_counter(name))) {
        struct br_kv_usage *usage = br_kv_is_counter(name) ? &totals->counters : &totals->services;
        usage->keys++;
        usage->bytes += totals->bytes - bytes_before;
    }
    totals->deleted_bytes += live == 0 ? name.size : 0;
    totals->root ^= br_kv_store_version(s, slot);
    totals->keys++;
    totals->live_keys += live > 0;
    totals->empty_keys += count == 0;
    totals->live_siblings += live;
    totals->tombstones += count - live;
    totals->changes += key->change_count;
    const struct br_kv_order *order = br_kv_key_order(s, slot);
    return br_kv_store_find(s, name) == slot &&
           (br_kv_order_after(&s->shown, &s->keys, name, true) == slot) == (order == &s->shown) &&
           (br_kv_order_after(&s->absent, &s->keys, name, true) == slot) == (order == &s->absent);
}

bool br_kv_store_is_consistent(const struct br_kv_store *s)
{
    struct totals totals = {0};
    for (uint32_t slot = 0; slot < s->keys.used; slot++)
        if (br_kv_store_key(s, slot)->name_size > 0 && !is_key_consistent(s, slot, &totals))
            return false;
    struct br_kv_sum tree = br_kv_store_sum(s, (struct br_kv_path){0});
    uint32_t siblings = totals.live_siblings + totals.tombstones;
    return totals.root == tree.sum && totals.live_keys == tree.count && totals.live_keys == s->live_keys &&
           totals.bytes == s->bytes && totals.deleted_bytes == s->deleted_bytes &&
           totals.keys == br_kv_slots_count(&s->keys) && totals.empty_keys == s->empty_keys &&
           totals.live_siblings == s->live_siblings && totals.tombstones == s->tombstone_count &&
           totals.tombstones == s->tombstones.count && totals.owned == s->owned_count &&
           totals.hidden.count == s->hidden.count && totals.hidden.own_count == s->hidden.own_count &&
           totals.hidden.bytes == s->hidden.bytes && totals.services.keys == s->services.keys &&
           totals.services.bytes == s->services.bytes && totals.changes == br_ring_count(&s->changes) &&
           totals.counters.keys == s->counters.usage.keys && totals.counters.bytes == s->counters.usage.bytes &&
           siblings == br_kv_slots_count(&s->siblings) && is_context_consistent(&s->context, siblings);
}
