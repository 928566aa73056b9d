/*
 * The plan of a merge: what becomes of each write that comes and of each sibling that is here, without changing the
 * store.
 *
 * The pending dots of a removed sibling, and the dots that a dead write replaces, pass to the write that replaced it.
 * If that one is not here, they pass to a write that is added, else to a sibling that stays; otherwise a removed one
 * remains as a tombstone.
 *
 * A key holds a limited number of siblings. If a peer's writes exceed it, the weakest siblings are dropped as if they
 * had been deleted. All members rank siblings alike, so they end with the same strongest ones. If the excess were
 * refused instead, each member would keep those that happened to reach it first.
 */
#include "base/check.h"
#include "module/kv/store/capacity.h"
#include "module/kv/store/edit.h"
#include "module/kv/store/merge.h"

#define NOBODY UINT32_MAX

static bool is_valid_write(const struct br_kv_write *write)
{
    bool is_owned = write->life == BR_KV_OWNED;
    return write->value.size <= BR_KV_VALUE_MAX && write->past_count <= BR_KV_PAST_MAX &&
           write->owner.size <= BRUIT_NAME_MAX && is_owned == (write->owner.size > 0) &&
           write->dot.actor != 0 && write->dot.counter != 0 && write->dot.counter <= BR_KV_COUNTER_MAX &&
           (!write->is_delete || (write->life == BR_KV_FOREVER && write->value.size == 0));
}

bool br_kv_past_names(const struct br_kv_past *past, struct br_kv_dot dot)
{
    if (past->dot.actor != dot.actor)
        return false;
    return past->is_prefix ? dot.counter <= past->dot.counter : dot.counter == past->dot.counter;
}

static bool any_names(const struct br_kv_past *past, uint32_t count, struct br_kv_dot dot)
{
    for (uint32_t i = 0; i < count; i++)
        if (br_kv_past_names(&past[i], dot))
            return true;
    return false;
}

uint32_t br_kv_merge_first(const struct br_kv_merge *m)
{
    return m->key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(m->s, m->key);
}

/* Does a sibling here, or another write of this merge, replace this write? */
static bool is_dead(const struct br_kv_merge *m, uint32_t index)
{
    struct br_kv_dot dot = m->writes[index].dot;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at)) {
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(m->s, at));
        if (pending != NULL && any_names(pending->past, pending->count, dot))
            return true;
    }
    for (uint32_t i = 0; i < m->count; i++)
        if (i != index && any_names(m->writes[i].past, m->writes[i].past_count, dot))
            return true;
    return false;
}

/* The place of a dot in the key's list, and its slot; or BR_KV_NONE. */
static uint32_t find_dot_place(const struct br_kv_merge *m, struct br_kv_dot dot, uint32_t *slot)
{
    uint32_t place = 0;
    for (*slot = br_kv_merge_first(m); *slot != BR_KV_NONE; *slot = br_kv_store_next(m->s, *slot), place++)
        if (br_kv_dot_equal(br_kv_store_dot(m->s, *slot), dot))
            return place;
    return BR_KV_NONE;
}

/*
 * Decides about a write whose dot we hold. If it comes as a tombstone, the peer has seen it replaced. Two values
 * with one dot come from a copied machine. The module gives both new dots first (module/kv/actor_forks.c); without
 * that, the later timestamp stays.
 */
static enum br_kv_fate fate_of_held(struct br_kv_merge *m, const struct br_kv_write *write, uint32_t place,
                                    uint32_t slot)
{
    const struct br_kv_sibling *held = br_kv_store_sibling(m->s, slot);
    if (m->origin != BR_KV_FROM_THEM || held->is_delete)
        return BR_KV_SKIP;
    if (!write->is_delete) {
        if (held->hlc == write->hlc)
            return BR_KV_SKIP;
        m->s->is_impersonated = m->s->is_impersonated || write->dot.actor == m->s->actor;
        if (write->hlc < held->hlc)
            return BR_KV_SKIP;
    }
    m->leaving |= UINT64_C(1) << place;
    return BR_KV_ADD;
}

static bool is_repeated(const struct br_kv_merge *m, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++)
        if (br_kv_dot_equal(m->writes[i].dot, m->writes[index].dot))
            return true;
    return false;
}

/* Is this a dot of our actor that we have not issued? */
static bool is_forged(struct br_kv_store *s, struct br_kv_dot dot)
{
    if (dot.actor != s->actor || dot.counter <= s->counter)
        return false;
    s->is_impersonated = true;
    return true;
}

static enum br_kv_refusal plan_write(struct br_kv_merge *m, uint32_t index)
{
    const struct br_kv_write *write = &m->writes[index];
    uint32_t slot, place = find_dot_place(m, write->dot, &slot);
    m->fates[index] = BR_KV_SKIP;
    m->is_held[index] = false;
    if (!is_valid_write(write))
        return BR_KV_MALFORMED;
    if (is_repeated(m, index))
        return BR_KV_ACCEPTED;
    if (place != BR_KV_NONE) {
        m->fates[index] = fate_of_held(m, write, place, slot);
        m->is_held[index] = m->origin == BR_KV_FROM_THEM && m->fates[index] == BR_KV_SKIP;
    } else if (m->origin != BR_KV_FROM_THEM) {
        m->fates[index] = BR_KV_ADD;
    } else if (!br_kv_context_covers(&m->s->context, write->dot)) {
        if (is_forged(m->s, write->dot))
            return BR_KV_NOT_MINE;
        for (uint32_t i = 0; i < write->past_count; i++)
            if (is_forged(m->s, write->past[i].dot))
                return BR_KV_NOT_MINE;
        m->fates[index] = is_dead(m, index) ? BR_KV_DEAD : BR_KV_ADD;
    }
    return BR_KV_ACCEPTED;
}

static bool is_dot_gone(const struct br_kv_merge *m, struct br_kv_dot dot)
{
    for (uint32_t i = 0; m->state != NULL && i < m->state->gone_count; i++)
        if (br_kv_dot_equal(m->state->gone[i], dot))
            return true;
    return false;
}

/* Does a write of this merge replace it, or do they not have it any more? */
static bool is_leaving(const struct br_kv_merge *m, struct br_kv_dot dot)
{
    for (uint32_t i = 0; i < m->count; i++)
        if ((m->fates[i] != BR_KV_SKIP || m->is_held[i]) &&
            any_names(m->writes[i].past, m->writes[i].past_count, dot))
            return true;
    if (m->state == NULL)
        return false;
    for (uint32_t i = 0; i < m->count; i++)
        if (br_kv_dot_equal(m->writes[i].dot, dot))
            return false;
    return is_dot_gone(m, dot) || (m->state->context != NULL && br_kv_context_covers(m->state->context, dot));
}

static void plan_leaving(struct br_kv_merge *m)
{
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), m->places++)
        if (is_leaving(m, br_kv_store_dot(m->s, at)))
            m->leaving |= UINT64_C(1) << m->places;
}

/* What a key would hold after the merge, and the weakest of it. */
struct holding {
    uint32_t count;
    size_t bytes;
    uint32_t weakest; /* numbered like an heir */
    bool is_delete;
    uint64_t hlc;
    struct br_kv_dot dot;
};

/* A tombstone is weaker than any value: nobody reads it, and an heir takes what it has pending. */
static void add_to_holding(struct holding *holding, uint32_t number, bool is_delete, uint64_t hlc,
                           struct br_kv_dot dot)
{
    bool is_weaker = is_delete != holding->is_delete
                         ? is_delete
                         : br_kv_write_compare(hlc, dot, holding->hlc, holding->dot) < 0;
    if (holding->count++ > 0 && !is_weaker)
        return;
    holding->weakest = number;
    holding->is_delete = is_delete;
    holding->hlc = hlc;
    holding->dot = dot;
}

static struct holding planned_holding(const struct br_kv_merge *m)
{
    struct holding holding = {0};
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->fates[i] != BR_KV_ADD)
            continue;
        add_to_holding(&holding, i, m->writes[i].is_delete, m->writes[i].hlc, m->writes[i].dot);
        holding.bytes += m->writes[i].value.size;
    }
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), place++) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(m->s, at);
        if ((m->leaving >> place & 1) != 0)
            continue;
        add_to_holding(&holding, BR_KV_HEIR_SIBLING + place, sibling->is_delete, sibling->hlc,
                       br_kv_store_dot(m->s, at));
        holding.bytes += sibling->value_size;
    }
    return holding;
}

static void plan_dropping(struct br_kv_merge *m)
{
    BR_ASSERT(m->origin == BR_KV_FROM_THEM);
    for (struct holding holding = planned_holding(m);
         holding.count > m->s->limits.siblings_max || holding.bytes > BR_KV_KEY_BYTES_MAX;
         holding = planned_holding(m)) {
        if (holding.weakest < BR_KV_HEIR_SIBLING)
            m->fates[holding.weakest] = BR_KV_DEAD;
        else
            m->leaving |= UINT64_C(1) << (holding.weakest - BR_KV_HEIR_SIBLING);
    }
}

static void count_removed(struct br_kv_merge *m)
{
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), place++) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(m->s, at);
        if ((m->leaving >> place & 1) != 0 && !sibling->is_delete) {
            m->removed++;
            m->expired += sibling->is_expired;
        }
    }
}

static bool is_settled(const struct br_kv_merge *m, const struct br_kv_past *past)
{
    if (br_kv_past_is_settled(m->s, past))
        return true;
    if (!m->is_tight)
        return false;
    return past->is_prefix ? br_kv_context_covers_all(m->state->joining, past->dot)
                           : br_kv_context_covers(m->state->joining, past->dot);
}

static bool past_includes(const struct br_kv_past *past, const struct br_kv_past *other)
{
    return br_kv_past_names(past, other->dot) && past->is_prefix >= other->is_prefix;
}

bool br_kv_past_add(struct br_kv_past *list, uint32_t *count, const struct br_kv_past *past)
{
    BR_ASSERT(*count <= BR_KV_PAST_MAX);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < *count; i++)
        if (past_includes(&list[i], past))
            return true;
    for (uint32_t i = 0; i < *count; i++)
        if (!past_includes(past, &list[i]))
            list[kept++] = list[i];
    *count = kept;
    if (kept == BR_KV_PAST_MAX)
        return false;
    list[(*count)++] = *past;
    return true;
}

void br_kv_plan_settled(struct br_kv_past *list, uint32_t *count, const struct br_kv_past *past,
                        uint32_t past_count)
{
    for (uint32_t i = 0; i < past_count && *count < BR_KV_SETTLED_MAX; i++)
        (void)br_kv_past_add(list, count, &past[i]);
}

bool br_kv_plan_pending(const struct br_kv_merge *m, struct br_kv_past *list, uint32_t *count,
                        const struct br_kv_past *past, uint32_t past_count)
{
    bool fits = true;
    for (uint32_t i = 0; i < past_count && fits; i++)
        fits = is_settled(m, &past[i]) || br_kv_past_add(list, count, &past[i]);
    return fits;
}

static bool is_or_replaces(struct br_kv_dot own, const struct br_kv_past *past, uint32_t count,
                           struct br_kv_dot dot)
{
    return br_kv_dot_equal(own, dot) || any_names(past, count, dot);
}

/* The write that comes or the sibling that stays which is the dot's, or replaces it; or NOBODY. */
static uint32_t find_heir(const struct br_kv_merge *m, struct br_kv_dot dot)
{
    for (uint32_t i = 0; i < m->count; i++)
        if (m->fates[i] == BR_KV_ADD &&
            is_or_replaces(m->writes[i].dot, m->writes[i].past, m->writes[i].past_count, dot))
            return i;
    uint32_t heir = BR_KV_HEIR_SIBLING;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), heir++) {
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(m->s, at));
        if ((m->leaving >> (heir - BR_KV_HEIR_SIBLING) & 1) == 0 &&
            is_or_replaces(br_kv_store_dot(m->s, at), pending == NULL ? NULL : pending->past,
                           pending == NULL ? 0 : pending->count, dot))
            return heir;
    }
    return NOBODY;
}

/* The last resort: pending dots must be kept by some sibling. A leaving one stays for them as a tombstone. */
static uint32_t any_heir(const struct br_kv_merge *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        if (m->fates[i] == BR_KV_ADD)
            return i;
    for (uint32_t place = 0; place < m->places; place++)
        if ((m->leaving >> place & 1) == 0)
            return BR_KV_HEIR_SIBLING + place;
    return BR_KV_HEIR_SIBLING;
}

/*
 * Chooses the sibling that inherits the past of an absent write: the one that replaced it, perhaps indirectly. An
 * unrelated heir would pass this past on to writes that never saw it.
 */
static uint32_t heir_of(const struct br_kv_merge *m, struct br_kv_dot dot)
{
    uint32_t heir = find_heir(m, dot), i = 0;
    while (heir == NOBODY && i < m->count && !any_names(m->writes[i].past, m->writes[i].past_count, dot))
        i++;
    if (heir == NOBODY && i < m->count)
        heir = find_heir(m, m->writes[i].dot);
    return heir == NOBODY ? any_heir(m) : heir;
}

static bool is_inherited(const struct br_kv_merge *m, const struct br_kv_past *past)
{
    for (uint32_t i = 0; i < m->past_count; i++)
        if (br_kv_dot_equal(m->past[i].dot, past->dot) && m->past[i].is_prefix >= past->is_prefix)
            return true;
    return false;
}

/* Passes the unsettled past of the write `dot` to its heir. Returns false above BR_KV_PAST_MAX. */
static bool inherit(struct br_kv_merge *m, struct br_kv_dot dot, const struct br_kv_past *past,
                    uint32_t past_count)
{
    uint32_t before = m->past_count;
    for (uint32_t i = 0; i < past_count; i++) {
        if (is_inherited(m, &past[i]) || is_settled(m, &past[i]))
            continue;
        if (m->past_count == BR_KV_PAST_MAX)
            return false;
        m->past[m->past_count++] = past[i];
    }
    if (m->past_count == before)
        return true;
    uint32_t heir = heir_of(m, dot);
    for (uint32_t i = before; i < m->past_count; i++)
        m->heirs[i] = heir;
    if (heir >= BR_KV_HEIR_SIBLING)
        m->inheriting |= UINT64_C(1) << (heir - BR_KV_HEIR_SIBLING);
    return true;
}

static bool is_pending(const struct br_kv_merge *m, const struct br_kv_past *past)
{
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at)) {
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(m->s, at));
        for (uint32_t i = 0; pending != NULL && i < pending->count; i++)
            if (br_kv_dot_equal(pending->past[i].dot, past->dot) &&
                pending->past[i].is_prefix >= past->is_prefix)
                return true;
    }
    return false;
}

/* A write that we hold may come again with a longer past, if we got it from a comparison that did not complete. */
static bool plan_learning_more(struct br_kv_merge *m, const struct br_kv_write *write)
{
    bool fits = true;
    for (uint32_t i = 0; i < write->past_count; i++)
        if (!is_pending(m, &write->past[i]))
            fits = fits && inherit(m, write->dot, &write->past[i], 1);
    return fits;
}

static bool plan_inheritance(struct br_kv_merge *m)
{
    bool fits = true;
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), place++) {
        const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(m->s, at));
        if (pending != NULL && (m->leaving >> place & 1) != 0)
            fits = fits && inherit(m, br_kv_store_dot(m->s, at), pending->past, pending->count);
    }
    uint32_t before = m->past_count;
    for (uint32_t i = 0; i < m->count; i++)
        if (m->is_held[i])
            fits = fits && plan_learning_more(m, &m->writes[i]);
    m->has_more = m->past_count > before;
    for (uint32_t i = 0; i < m->count; i++)
        if (m->fates[i] == BR_KV_DEAD)
            fits = fits && inherit(m, m->writes[i].dot, m->writes[i].past, m->writes[i].past_count);
    return fits;
}

/* A tombstone that took nothing away here and waits for nothing is not worth a slot. */
static void plan_learning(struct br_kv_merge *m)
{
    for (uint32_t i = 0; i < m->count; i++) {
        const struct br_kv_write *write = &m->writes[i];
        if (m->fates[i] != BR_KV_ADD || !write->is_delete || m->past_count > 0)
            continue;
        bool is_waiting = false;
        for (uint32_t j = 0; j < write->past_count && !is_waiting; j++)
            is_waiting = !br_kv_past_is_settled(m->s, &write->past[j]);
        if (!is_waiting && (m->removed == 0 || m->s->limits.tombstone_ns == 0))
            m->fates[i] = BR_KV_LEARN;
    }
}

/* When a key has too many siblings, tombstones that wait for nothing go first. */
static enum br_kv_refusal plan_room(struct br_kv_merge *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        m->add_count += m->fates[i] == BR_KV_ADD;
    uint32_t count = m->add_count + m->places - (uint32_t)__builtin_popcountll(m->leaving);
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), place++) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(m->s, at);
        uint64_t bit = UINT64_C(1) << place;
        if (count > m->s->limits.siblings_max && sibling->is_delete && (m->leaving & bit) == 0 &&
            (m->inheriting & bit) == 0 && !sibling->has_pending) {
            m->leaving |= bit;
            count--;
        }
    }
    return m->add_count > 0 && count > m->s->limits.siblings_max ? BR_KV_SIBLINGS_FULL : BR_KV_ACCEPTED;
}

/*
 * Only a member itself removes the values and records of its earlier lives, so it must get them even when it is full.
 * They may exceed the limits by a quarter, and so may a disk that was written meanwhile.
 */
static bool may_exceed_limits(const struct br_kv_merge *m)
{
    struct bruit_bytes self = m->s->own_name;
    if (m->origin == BR_KV_FROM_US || self.size == 0)
        return false;
    bool is_ours = m->origin == BR_KV_FROM_DISK || br_kv_is_record_of(m->name, self);
    for (uint32_t i = 0; i < m->count && !is_ours; i++)
        is_ours = m->fates[i] == BR_KV_ADD && br_bytes_equal(m->writes[i].owner, self);
    return is_ours;
}

/*
 * Tombstones that wait for a write stay until a comparison is complete. So they must leave room for the values that it
 * brings, or a store that is full of them would never complete one.
 */
static bool has_room_for_key(const struct br_kv_merge *m, bool adds_value, uint64_t keys_max)
{
    const struct br_kv_store *s = m->s;
    if (adds_value && s->live_keys >= keys_max && (m->places == 0 || br_kv_store_live_count(s, m->key) == 0))
        return false;
    return m->places > 0 || br_kv_store_key_count(s) < (adds_value ? 2 : 1) * keys_max;
}

static enum br_kv_refusal plan_bytes(struct br_kv_merge *m)
{
    const struct br_kv_store *s = m->s;
    uint64_t more = 0, less = 0;
    bool adds_value = false;
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->fates[i] != BR_KV_ADD)
            continue;
        more += m->writes[i].value.size + m->writes[i].owner.size;
        adds_value |= !m->writes[i].is_delete;
    }
    struct br_kv_usage capacity = may_exceed_limits(m) ? br_kv_store_ceiling(s) : br_kv_store_capacity(s, m->name);
    if (m->add_count > 0 && !has_room_for_key(m, adds_value, capacity.keys))
        return BR_KV_KEYS_FULL;
    if (m->places == 0 ? m->add_count > 0 : adds_value && br_kv_store_live_count(s, m->key) == 0)
        more += m->name.size;
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(s, at), place++) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, at);
        if ((m->leaving >> place & 1) != 0)
            less += sibling->value_size + sibling->owner_size;
    }
    bool fits = more <= less || br_kv_store_live_bytes(s) + (more - less) <= capacity.bytes;
    return fits ? BR_KV_ACCEPTED : BR_KV_BYTES_FULL;
}

static enum br_kv_refusal plan_value_sizes(const struct br_kv_merge *m)
{
    size_t total = 0;
    for (uint32_t i = 0; i < m->count; i++) {
        if (m->fates[i] == BR_KV_ADD && m->writes[i].value.size > m->s->limits.value_max)
            return BR_KV_VALUE_TOO_LARGE;
        total += m->fates[i] == BR_KV_ADD ? m->writes[i].value.size : 0;
    }
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), place++)
        total += (m->leaving >> place & 1) == 0 ? br_kv_store_sibling(m->s, at)->value_size : 0;
    return total > BR_KV_KEY_BYTES_MAX ? BR_KV_SIBLINGS_FULL : BR_KV_ACCEPTED;
}

enum br_kv_refusal br_kv_plan(struct br_kv_merge *m)
{
    m->leaving = m->inheriting = 0;
    m->places = m->removed = m->expired = m->add_count = m->past_count = 0;
    if (m->name.size == 0 || m->name.size > BR_KV_KEY_MAX || m->count > BR_KV_SIBLINGS_MAX)
        return BR_KV_MALFORMED;
    for (uint32_t i = 0; i < m->count; i++) {
        enum br_kv_refusal refusal = plan_write(m, i);
        if (refusal != BR_KV_ACCEPTED)
            return refusal;
    }
    plan_leaving(m);
    if (m->drops_weakest)
        plan_dropping(m);
    count_removed(m);
    if (!plan_inheritance(m))
        return BR_KV_PAST_FULL;
    plan_learning(m);
    enum br_kv_refusal refusal = plan_room(m);
    if (refusal == BR_KV_ACCEPTED)
        refusal = plan_value_sizes(m);
    return refusal != BR_KV_ACCEPTED ? refusal : plan_bytes(m);
}
