/*
 * Merging: memory for what was planned, and carrying it out.
 *
 * A write of our own, a write of another member, a whole key from another store, and a key from the disk are handled
 * in the same way: as some writes of one key, and possibly a list of deleted ones. First the merge is planned without
 * changing the store (plan.c). Then all memory is reserved. Then it is carried out and cannot fail.
 */
#include "base/check.h"
#include "module/kv/store/merge.h"
#include "module/kv/store/edit.h"

#include <bruit/error.h>

#include <string.h>

static enum br_kv_refusal reserve_merge(struct br_kv_merge *m);
static void release_reserved(struct br_kv_merge *m);
static void commit_merge(struct br_kv_merge *m, struct br_kv_merged *merged);

static int status_of(enum br_kv_refusal refusal)
{
    switch (refusal) {
    case BR_KV_ACCEPTED: return 0;
    case BR_KV_NO_MEMORY: return BRUIT_ENOMEM;
    case BR_KV_NOT_MINE:
    case BR_KV_MALFORMED: return BRUIT_EINVAL;
    default: return BRUIT_EFULL;
    }
}

static enum br_kv_refusal prepare_merge(struct br_kv_merge *m)
{
    enum br_kv_refusal refusal = br_kv_plan(m);
    if (refusal != BR_KV_ACCEPTED)
        return refusal;
    refusal = reserve_merge(m);
    if (refusal != BR_KV_ACCEPTED)
        release_reserved(m);
    return refusal;
}

int br_kv_merge_apply(struct br_kv_store *s, enum br_kv_origin origin, uint32_t key,
                      const struct br_kv_state *state, bool is_whole_key, bruit_time now,
                      struct br_kv_merged *merged)
{
    struct br_kv_merge m;
    m.s = s;
    m.origin = origin;
    m.now = now;
    m.name = state->key;
    m.key = key;
    m.writes = state->writes;
    m.count = state->write_count;
    m.state = is_whole_key ? state : NULL;
    m.is_tight = m.drops_weakest = false;
    *merged = (struct br_kv_merged){.key = BR_KV_NONE};
    enum br_kv_refusal refusal = prepare_merge(&m);
    if ((refusal == BR_KV_SIBLINGS_FULL || refusal == BR_KV_PAST_FULL) && origin == BR_KV_FROM_THEM) {
        m.drops_weakest = true;
        m.is_tight = state->joining != NULL;
        refusal = prepare_merge(&m);
    }
    if (refusal == BR_KV_ACCEPTED)
        commit_merge(&m, merged);
    else
        s->stats.refused[refusal]++;
    merged->refusal = refusal;
    return status_of(refusal);
}

/* ---- the memory ---------------------------------------------------------------------------------------- */

/* Drops the attributes for which a sibling has fields. `write` is NULL for a held one. Returns how many stay. */
static uint32_t drop_attributes_with_fields(struct br_kv_past *list, uint32_t count, const struct br_kv_write *write)
{
    struct br_kv_dot writer = {0};
    if (write != NULL)
        writer = br_kv_writer_attribute(br_kv_read_writer(write), write).dot;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++)
        if (!br_kv_is_attribute_of_copy(&list[i]) && !br_kv_dot_equal(list[i].dot, writer))
            list[kept++] = list[i];
    return kept;
}

/* What an heir has pending: what it replaces, and what it inherits. */
static enum br_kv_refusal make_pending(struct br_kv_merge *m, const struct br_kv_past *past, uint32_t count,
                                       uint32_t heir, struct br_kv_pending **pending)
{
    struct br_kv_past list[BR_KV_PAST_MAX];
    uint32_t listed = 0;
    bool fits = br_kv_plan_pending(m, list, &listed, past, count);
    for (uint32_t i = 0; i < m->past_count; i++)
        if (m->heirs[i] == heir)
            fits = fits && br_kv_plan_pending(m, list, &listed, &m->past[i], 1);
    if (!fits)
        return BR_KV_PAST_FULL;
    for (uint32_t i = 0; i < count; i++) {
        if (br_kv_is_attribute(&past[i])) /* without room, the write lacks the attribute */
            (void)br_kv_past_add(list, &listed, &past[i]);
    }
    if (!m->is_tight)
        br_kv_plan_settled(list, &listed, past, count);
    listed = drop_attributes_with_fields(list, listed, heir < BR_KV_HEIR_SIBLING ? &m->writes[heir] : NULL);
    if (listed == 0)
        return BR_KV_ACCEPTED;
    *pending = br_alloc_resize(m->s->alloc, NULL, 0, br_kv_pending_size(listed));
    if (*pending == NULL)
        return BR_KV_NO_MEMORY;
    (*pending)->count = listed;
    memcpy((*pending)->past, list, listed * sizeof *list);
    return BR_KV_ACCEPTED;
}

static enum br_kv_refusal make_write(struct br_kv_merge *m, uint32_t index)
{
    BR_ASSERT(m->fates[index] == BR_KV_ADD);
    const struct br_kv_write *write = &m->writes[index];
    size_t size = br_kv_data_size(write->value.size, write->owner.size, write->life);
    if (size > 0) {
        m->data[index] = br_kv_data_new(m->s, m->name, size);
        if (m->data[index] == NULL)
            return BR_KV_NO_MEMORY;
        if (write->value.size > 0)
            memcpy(m->data[index], write->value.data, write->value.size);
        if (write->owner.size > 0)
            memcpy(m->data[index] + write->value.size, write->owner.data, write->owner.size);
    }
    return make_pending(m, write->past, write->past_count, index, &m->pending[index]);
}

static enum br_kv_refusal make_heirs(struct br_kv_merge *m)
{
    enum br_kv_refusal refusal = BR_KV_ACCEPTED;
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE && refusal == BR_KV_ACCEPTED;
         at = br_kv_store_next(m->s, at), place++) {
        const struct br_kv_pending *old = br_kv_sibling_pending(br_kv_store_sibling(m->s, at));
        if ((m->inheriting >> place & 1) != 0)
            refusal = make_pending(m, old == NULL ? NULL : old->past, old == NULL ? 0 : old->count,
                                   BR_KV_HEIR_SIBLING + place, &m->heir_pending[place]);
    }
    return refusal;
}

static enum br_kv_refusal make_name(struct br_kv_merge *m)
{
    BR_ASSERT(m->key == BR_KV_NONE);
    struct br_kv_store *s = m->s;
    if (br_kv_key_reserve(s) != 0)
        return BR_KV_NO_MEMORY;
    if (m->name.size <= BR_KV_INLINE_NAME)
        return BR_KV_ACCEPTED;
    m->new_name = br_alloc_resize(s->alloc, NULL, 0, m->name.size);
    if (m->new_name == NULL)
        return BR_KV_NO_MEMORY;
    memcpy(m->new_name, m->name.data, m->name.size);
    return BR_KV_ACCEPTED;
}

/* Slots for the siblings, and places in the heaps for those that need one. */
static enum br_kv_refusal reserve_siblings(struct br_kv_merge *m)
{
    struct br_kv_store *s = m->s;
    uint32_t alarms = 0, tombstones = (uint32_t)__builtin_popcountll(m->leaving & m->inheriting);
    for (uint32_t i = 0; i < m->count; i++) {
        alarms += m->fates[i] == BR_KV_ADD && m->writes[i].life == BR_KV_EXPIRES;
        tombstones += m->fates[i] == BR_KV_ADD && m->writes[i].is_delete;
    }
    if (m->add_count > 0 && br_kv_slots_reserve(&s->siblings, m->add_count) != 0)
        return BR_KV_NO_MEMORY;
    uint32_t slots = br_kv_slots_end(&s->siblings);
    if (alarms > 0 && br_heap_reserve(&s->alarms, s->alarms.count + alarms, slots) != 0)
        return BR_KV_NO_MEMORY;
    if (tombstones > 0 && br_heap_reserve(&s->tombstones, s->tombstones.count + tombstones, slots) != 0)
        return BR_KV_NO_MEMORY;
    return BR_KV_ACCEPTED;
}

static enum br_kv_refusal reserve_change(struct br_kv_merge *m)
{
    struct br_ring *changes = &m->s->changes;
    if (m->origin == BR_KV_FROM_DISK || br_ring_is_full(changes))
        return BR_KV_ACCEPTED;
    return br_ring_reserve(changes, 1) == 0 ? BR_KV_ACCEPTED : BR_KV_NO_MEMORY;
}

static enum br_kv_refusal reserve_dots(struct br_kv_merge *m)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < m->count; i++)
        if (m->fates[i] != BR_KV_SKIP)
            dots[count++] = m->writes[i].dot;
    return br_kv_context_reserve(&m->s->context, dots, count);
}

/* The context comes last: it makes actors known, and nothing after it may fail. */
static enum br_kv_refusal reserve_merge(struct br_kv_merge *m)
{
    m->new_name = NULL;
    for (uint32_t i = 0; i < m->count; i++) {
        m->data[i] = NULL;
        m->pending[i] = NULL;
    }
    for (uint32_t place = 0; place < m->places; place++)
        m->heir_pending[place] = NULL;
    enum br_kv_refusal refusal = reserve_siblings(m);
    if (refusal == BR_KV_ACCEPTED && m->key == BR_KV_NONE && m->add_count > 0)
        refusal = make_name(m);
    for (uint32_t i = 0; i < m->count && refusal == BR_KV_ACCEPTED; i++)
        if (m->fates[i] == BR_KV_ADD)
            refusal = make_write(m, i);
    if (refusal == BR_KV_ACCEPTED)
        refusal = make_heirs(m);
    if (refusal == BR_KV_ACCEPTED)
        refusal = reserve_change(m);
    return refusal != BR_KV_ACCEPTED ? refusal : reserve_dots(m);
}

static void free_pending(struct br_kv_merge *m, struct br_kv_pending *pending)
{
    if (pending != NULL)
        br_alloc_free(m->s->alloc, pending, br_kv_pending_size(pending->count));
}

static void release_reserved(struct br_kv_merge *m)
{
    br_alloc_free(m->s->alloc, m->new_name, m->name.size);
    for (uint32_t i = 0; i < m->count; i++) {
        br_kv_data_free(m->s, m->name, m->data[i],
                        br_kv_data_size(m->writes[i].value.size, m->writes[i].owner.size, m->writes[i].life));
        free_pending(m, m->pending[i]);
    }
    for (uint32_t place = 0; place < m->places; place++)
        free_pending(m, m->heir_pending[place]);
}

/* ---- carrying out -------------------------------------------------------------------------------------- */

static void remove_leaving(struct br_kv_merge *m)
{
    BR_ASSERT(m->removed <= m->places);
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m), next; at != BR_KV_NONE; at = next, place++) {
        next = br_kv_store_next(m->s, at);
        bool is_going = (m->leaving >> place & 1) != 0;
        bool is_heir = (m->inheriting >> place & 1) != 0;
        if (is_going && is_heir)
            br_kv_sibling_to_tombstone(m->s, at, m->now);
        else if (is_going)
            br_kv_sibling_remove(m->s, at);
        if (is_heir)
            br_kv_sibling_set_pending(m->s, at, m->heir_pending[place]);
    }
}

/* Adds the dot of a write to the context, and the write to the key if the plan says so. */
static void commit_write(struct br_kv_merge *m, uint32_t index, struct br_kv_merged *merged)
{
    struct br_kv_store *s = m->s;
    const struct br_kv_write *write = &m->writes[index];
    if (m->fates[index] == BR_KV_SKIP)
        return;
    uint32_t actor = br_kv_context_add(&s->context, write->dot);
    merged->is_news = true;
    merged->has_gap = merged->has_gap || s->context.actors[actor].base < write->dot.counter;
    if (write->dot.actor == s->actor && write->dot.counter > s->counter)
        s->counter = write->dot.counter;
    if (m->fates[index] != BR_KV_ADD)
        return;
    (void)br_kv_sibling_add(s, m->key, write, actor, m->data[index], m->pending[index], m->now);
    merged->added += !write->is_delete;
}

static void count_fates(struct br_kv_merge *m)
{
    for (uint32_t i = 0; i < m->count && m->origin == BR_KV_FROM_THEM; i++) {
        m->s->stats.known += m->fates[i] == BR_KV_SKIP;
        m->s->stats.dead += m->fates[i] == BR_KV_DEAD;
        m->s->stats.merged += m->fates[i] >= BR_KV_LEARN;
    }
}

static void note_change(struct br_kv_merge *m, const struct br_kv_merged *merged)
{
    struct br_kv_dot dot = {0};
    uint32_t shown = merged->added;
    for (uint32_t i = m->count; i-- > 0;) {
        if (m->fates[i] != BR_KV_SKIP)
            dot = m->writes[i].dot;
        shown -= m->fates[i] == BR_KV_ADD && (br_kv_read_absence(&m->writes[i]) & BR_KV_HIDDEN);
    }
    if (m->origin != BR_KV_FROM_DISK && (shown > 0 || m->removed > m->expired))
        br_kv_change_record(m->s, m->key, shown > 0 ? BR_KV_CHANGE_WRITE : BR_KV_CHANGE_REMOVE, dot);
}

/* Pins the key meanwhile: recording a change drops the oldest one, which might release the key. */
static void commit_merge(struct br_kv_merge *m, struct br_kv_merged *merged)
{
    BR_ASSERT(m->add_count <= m->count);
    struct br_kv_store *s = m->s;
    count_fates(m);
    if (s->observer.on_change != NULL && m->origin != BR_KV_FROM_DISK)
        br_kv_observe_merge(m);
    if (m->key == BR_KV_NONE && m->add_count > 0)
        m->key = br_kv_key_add(s, m->name, m->new_name);
    if (m->key == BR_KV_NONE) {
        for (uint32_t i = 0; i < m->count; i++)
            commit_write(m, i, merged);
        return;
    }
    s->last_merged = m->key;
    br_kv_key_at(&s->keys, m->key)->change_count++;
    const struct br_kv_order *order = br_kv_key_order(s, m->key);
    remove_leaving(m);
    merged->removed = m->removed;
    merged->is_news = m->removed > 0 && m->state != NULL;
    merged->is_more = m->removed > 0 || m->has_more;
    for (uint32_t i = 0; i < m->count; i++)
        commit_write(m, i, merged);
    br_kv_key_reorder(s, m->key, order);
    note_change(m, merged);
    br_kv_key_at(&s->keys, m->key)->change_count--;
    merged->key = br_kv_key_release(s, m->key) ? BR_KV_NONE : m->key;
}

/* ------------------------------------------------------------------ entry points */

int br_kv_store_merge(struct br_kv_store *s, const struct br_kv_write *write, bruit_time now,
                      struct br_kv_merged *merged)
{
    struct br_kv_state one = {.key = write->key, .writes = write, .write_count = 1};
    return br_kv_merge_apply(s, BR_KV_FROM_THEM, br_kv_store_find(s, one.key), &one, false, now, merged);
}

int br_kv_store_merge_key(struct br_kv_store *s, const struct br_kv_state *state, bruit_time now,
                          struct br_kv_merged *merged)
{
    return br_kv_merge_apply(s, BR_KV_FROM_THEM, br_kv_store_find(s, state->key), state, true, now, merged);
}

int br_kv_store_load(struct br_kv_store *s, struct bruit_bytes key, const struct br_kv_write *writes,
                     uint32_t count, bruit_time now)
{
    struct br_kv_merged merged;
    struct br_kv_state record = {.key = key, .writes = writes, .write_count = count};
    return br_kv_merge_apply(s, BR_KV_FROM_DISK, br_kv_store_find(s, key), &record, false, now, &merged);
}
