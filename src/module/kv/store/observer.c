/*
 * Tells the observer of a store what a change does to a key. It hears of the change when nothing can fail any more, but
 * before the store carries it out. So the old and the new value both exist, and neither has to be copied.
 */
#include "module/kv/store/merge.h"

static bool counts_as_value(const struct br_kv_sibling *sibling)
{
    return !sibling->is_delete && !(sibling->life == BR_KV_EXPIRES && sibling->is_expired);
}

/* The strongest value of a key, or BR_KV_NONE. Bit i of `without` leaves out the sibling at place i. */
static uint32_t find_winner(const struct br_kv_store *s, uint32_t key, uint64_t without)
{
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(s, key);
    for (; at != BR_KV_NONE && ((without & 1) != 0 || !counts_as_value(br_kv_store_sibling(s, at))); without >>= 1)
        at = br_kv_store_next(s, at);
    return at;
}

static struct br_kv_winner describe_winner(const struct br_kv_store *s, uint32_t sibling)
{
    if (sibling == BR_KV_NONE)
        return (struct br_kv_winner){0};
    const struct br_kv_sibling *at = br_kv_store_sibling(s, sibling);
    return (struct br_kv_winner){
        .exists = true, .life = (enum br_kv_life)at->life, .value = br_kv_store_value(s, sibling), .stamp = at->hlc};
}

/* Does this write name a value that leaves? */
static bool removes_value(const struct br_kv_merge *m, const struct br_kv_write *write)
{
    uint32_t place = 0;
    for (uint32_t at = br_kv_merge_first(m); at != BR_KV_NONE; at = br_kv_store_next(m->s, at), place++) {
        if ((m->leaving >> place & 1) == 0 || !counts_as_value(br_kv_store_sibling(m->s, at)))
            continue;
        for (uint32_t i = 0; i < write->past_count; i++)
            if (br_kv_past_names(&write->past[i], br_kv_store_dot(m->s, at)))
                return true;
    }
    return false;
}

/* The write that the change is credited to: the strongest new value, else a delete that removes a value, else NULL. */
static const struct br_kv_write *find_deciding_write(const struct br_kv_merge *m)
{
    const struct br_kv_write *put = NULL, *delete = NULL;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct br_kv_write *write = &m->writes[i];
        if (write->is_delete && m->fates[i] != BR_KV_SKIP && removes_value(m, write))
            delete = write;
        if (!write->is_delete && m->fates[i] == BR_KV_ADD &&
            (put == NULL || br_kv_write_compare(write->hlc, write->dot, put->hlc, put->dot) > 0))
            put = write;
    }
    return put != NULL ? put : delete;
}

static enum br_kv_cause cause_of(const struct br_kv_merge *m)
{
    if (m->origin == BR_KV_FROM_US)
        return BR_KV_BY_OWN_WRITE;
    return m->state == NULL ? BR_KV_BY_WRITE : BR_KV_BY_COMPARISON;
}

void br_kv_observe_merge(const struct br_kv_merge *m)
{
    const struct br_kv_store *s = m->s;
    const struct br_kv_write *write = find_deciding_write(m);
    bool is_put = write != NULL && !write->is_delete;
    if (!is_put && find_winner(s, m->key, ~m->leaving) == BR_KV_NONE)
        return; /* no value comes, and none leaves */
    uint32_t staying = find_winner(s, m->key, m->leaving);
    struct br_kv_observed change = {.key = m->name,
                                    .before = describe_winner(s, find_winner(s, m->key, 0)),
                                    .after = describe_winner(s, staying),
                                    .cause = cause_of(m),
                                    .is_delete = !is_put,
                                    .writer = write == NULL ? 0 : br_kv_read_writer(write),
                                    .stamp = write == NULL ? 0 : write->hlc};
    if (is_put && (staying == BR_KV_NONE ||
                   br_kv_write_compare(write->hlc, write->dot, change.after.stamp, br_kv_store_dot(s, staying)) > 0))
        change.after =
            (struct br_kv_winner){.exists = true, .life = write->life, .value = write->value, .stamp = write->hlc};
    s->observer.on_change(s->observer.context, &change);
}

void br_kv_observe_expiry(const struct br_kv_store *s, uint32_t sibling)
{
    uint32_t key = br_kv_store_sibling(s, sibling)->key;
    uint64_t place = 1;
    for (uint32_t at = br_kv_store_first(s, key); at != sibling; at = br_kv_store_next(s, at))
        place <<= 1;
    struct br_kv_observed change = {.key = br_kv_store_name(s, key),
                                    .before = describe_winner(s, find_winner(s, key, 0)),
                                    .after = describe_winner(s, find_winner(s, key, place)),
                                    .cause = BR_KV_BY_EXPIRY,
                                    .is_delete = true};
    s->observer.on_change(s->observer.context, &change);
}
