/*
 * Sums the entries of a counter (docs/spec/counters.md). A sum is kept until an entry changes or ends, so that a read
 * costs one hash. We take our own entry from memory, because the store lacks the unsent adds.
 */
#include "module/kv/counter/parts.h"

/* Each new counter looks at so many others, and frees those that have ended. So most of the known ones have not. */
#define SWEEP_STEPS 4
/* A sum stays so long for each so many entries, even if some change. Thousands of them would else take all our time. */
#define LARGE_ENTRIES 256
#define LARGE_PAUSE (4 * BRUIT_MILLISECOND)

/* ------------------------------------------------------------------ entries */

/*
 * A lifetime travels as a duration, so each member sees the entries of one window end a little apart. We end them with
 * the first. Otherwise our next add would take the end of a late one, and the members would prolong its last moment in
 * turns, and never begin a new window.
 */
static bool entry_counts(const struct br_counter *c, const struct br_counter_entry *entry, bruit_time now)
{
    return entry->end > now && (c->ended_at == 0 || entry->end > c->ended_at + entry->slack);
}

struct entry_walk {
    struct bruit_bytes first, last; /* the key of the reset record, and that of the last entry */
    uint32_t reset;                 /* the slot of the former, or BR_KV_NONE */
    struct br_counter_entry entry;
    uint8_t key[BR_KV_KEY_MAX];
};

static void begin_entry_walk(const struct br_kv_store *s, const struct br_counter *c, struct entry_walk *walk)
{
    walk->first = walk->last = br_counter_key(walk->key, c->head.key, NULL);
    walk->reset = br_kv_store_find(s, walk->first);
}

/* Moves to the next stored entry that counts. A value without a lifetime is none, or its counter would never end. */
static bool next_counted_entry(const struct br_kv_store *s, const struct br_counter *c, struct entry_walk *walk,
                               bruit_time now)
{
    for (uint32_t key; (key = br_kv_store_walk_shown(s, walk->last, false)) != BR_KV_NONE;) {
        walk->last = br_kv_store_name(s, key);
        if (!br_bytes_has_prefix(walk->last, walk->first))
            break;
        for (uint32_t at = br_kv_store_first(s, key); at != BR_KV_NONE; at = br_kv_store_next(s, at)) {
            walk->entry.end = br_kv_sibling_expires(br_kv_store_sibling(s, at));
            if (br_time_since(now, walk->entry.end) <= 2 * BRUIT_COUNTER_TTL_MAX &&
                br_counter_read_entry(walk->last, br_kv_store_value(s, at), &walk->entry) &&
                entry_counts(c, &walk->entry, now))
                return true;
        }
    }
    return false;
}

/* Of concurrent resets, each entry follows the one that has seen most of it. So no clock decides. */
static struct br_counter_tally find_reset(const struct br_kv_store *s, const struct entry_walk *walk, const uint8_t *id)
{
    struct br_counter_tally latest = {0};
    uint32_t at = walk->reset == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(s, walk->reset);
    for (; at != BR_KV_NONE; at = br_kv_store_next(s, at)) {
        struct br_counter_tally tally = br_counter_find_reset(br_kv_store_value(s, at), id);
        latest = tally.adds > latest.adds ? tally : latest;
    }
    return latest;
}

void br_counter_write_reset(const struct br_kv *kv, const struct br_counter *c, bruit_time now, struct br_writer *w)
{
    struct entry_walk walk;
    for (begin_entry_walk(&kv->store, c, &walk); next_counted_entry(&kv->store, c, &walk, now);) {
        struct br_counter_tally earlier = find_reset(&kv->store, &walk, walk.entry.id);
        br_counter_write_reset_item(w, walk.entry.id,
                                    earlier.adds > walk.entry.tally.adds ? earlier : walk.entry.tally);
    }
}

/* ------------------------------------------------------------------ sums */

void br_counter_total_add(struct br_counter_total *total, int64_t amount)
{
    if (__builtin_add_overflow(total->low, amount, &total->low))
        total->wraps += amount > 0 ? 1 : -1;
}

static void sum_entry(struct br_counter *c, const struct br_counter_entry *entry, struct br_counter_tally reset)
{
    if (entry->tally.adds > reset.adds) { /* a reset may arrive before the adds that it has seen */
        br_counter_total_add(&c->total, entry->tally.sum);
        br_counter_total_add(&c->total, ~reset.sum); /* with the next line, subtracts even INT64_MIN */
        br_counter_total_add(&c->total, 1);
    }
    c->entries++;
    c->first_end = br_time_min(c->first_end, entry->end);
    c->slack = entry->end > c->last_end ? entry->slack : c->slack;
    c->last_end = br_time_max(c->last_end, entry->end);
}

void br_counter_refresh(struct br_kv *kv, struct br_counter *c, bruit_time now)
{
    struct entry_walk walk;
    if (now < c->valid_until)
        return;
    c->ended_at = c->first_end <= now ? c->first_end : c->ended_at;
    if (!entry_counts(c, &c->own, now)) {
        br_counter_set_unsent(kv, c, false);
        c->own = (struct br_counter_entry){0};
        c->is_stored = false;
    }
    c->total = (struct br_counter_total){0};
    c->entries = 0;
    c->last_end = c->slack = 0;
    c->first_end = BRUIT_NEVER;
    for (begin_entry_walk(&kv->store, c, &walk); next_counted_entry(&kv->store, c, &walk, now);)
        if (c->own.tally.adds == 0 || memcmp(walk.entry.id, c->own.id, sizeof c->own.id) != 0)
            sum_entry(c, &walk.entry, find_reset(&kv->store, &walk, walk.entry.id));
    if (c->own.tally.adds > 0 && !c->is_stored && c->entries > 0) { /* such as after the initial sync */
        c->own.end = br_counter_end(c);
        c->own.slack = c->slack;
    }
    if (c->own.tally.adds > 0)
        sum_entry(c, &c->own, find_reset(&kv->store, &walk, c->own.id));
    c->summed_at = now;
    c->valid_until = c->first_end;
}

void br_kv_counters_on_change(void *context, struct bruit_bytes key)
{
    struct br_kv *kv = context;
    struct bruit_bytes id, name = br_counter_split_key(key, &id);
    struct br_counter *c = name.size == 0 ? NULL : br_set_find(&kv->counters.known, name);
    if (c != NULL && !br_bytes_equal(id, br_bytes(c->own.id, sizeof c->own.id)))
        c->valid_until = br_time_min(c->valid_until, c->summed_at + c->entries / LARGE_ENTRIES * LARGE_PAUSE);
}

struct bruit_counter br_counter_show(const struct br_counter *c, bruit_time now)
{
    int64_t limit = c->total.wraps > 0 ? INT64_MAX : INT64_MIN;
    int64_t count = c->total.wraps == 0 ? c->total.low : limit;
    return (struct bruit_counter){.count = count, .ttl = br_time_since(now, br_counter_end(c)), .entries = c->entries};
}

/* ------------------------------------------------------------------ the known counters */

void br_kv_counters_init(struct br_kv *kv)
{
    br_set_init(&kv->counters.known, kv->alloc, br_load_u64(kv->store.secret));
    br_list_init(&kv->counters.unsent);
}

void br_kv_counters_fini(struct br_kv *kv)
{
    struct br_set *known = &kv->counters.known;
    while (known->count > 0)
        br_set_remove(known, known->items[known->count - 1], sizeof(struct br_counter));
    br_set_fini(known);
}

static void sweep_counters(struct br_kv *kv, bruit_time now)
{
    struct br_kv_counters *all = &kv->counters;
    for (int i = 0; i < SWEEP_STEPS && all->known.count > 0; i++) {
        all->sweep_place = (all->sweep_place + 1) % all->known.count;
        struct br_counter *c = (void *)all->known.items[all->sweep_place];
        bruit_time end = br_time_max(c->last_end, c->ended_at);
        if (end != 0 && end + BR_COUNTER_SLACK_MAX > now)
            continue;
        br_counter_set_unsent(kv, c, false);
        br_set_remove(&all->known, &c->head, sizeof *c);
    }
}

int br_counter_refuse(struct br_kv *kv, int error, const char *why)
{
    kv->counters.why = why;
    return kv->counters.error = error;
}

int br_counter_open(struct br_kv *kv, struct bruit_bytes name, bruit_time now, struct br_counter **out)
{
    if (kv == NULL)
        return BRUIT_ENOENT;
    if (!br_counter_is_name(name))
        return br_counter_refuse(kv, BRUIT_EINVAL, "the name of a counter must have 1 to 400 bytes, and no zero byte");
    kv->counters.why = NULL;
    if ((*out = br_set_find(&kv->counters.known, name)) == NULL) {
        sweep_counters(kv, now);
        if ((*out = br_set_add(&kv->counters.known, name, sizeof **out)) == NULL)
            return BRUIT_ENOMEM;
        br_list_init(&(*out)->unsent);
    }
    br_counter_refresh(kv, *out, now);
    return 0;
}

/* ------------------------------------------------------------------ the program's reads */

int bruit_counter_get(const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_counter *out,
                      bruit_time now)
{
    struct br_counter *c;
    int status = br_counter_open(br_kv_of(engine), name, now, &c);
    if (status == 0)
        *out = br_counter_show(c, now);
    return status;
}

int bruit_counter_next(const struct bruit_engine *engine, struct bruit_bytes prefix, struct bruit_bytes *name,
                       struct bruit_counter *out, bruit_time now)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint8_t first[BR_KV_KEY_MAX];
    bool is_first = br_bytes_compare(*name, prefix) < 0;
    if (kv == NULL || prefix.size > BRUIT_COUNTER_NAME_MAX || name->size > BRUIT_COUNTER_NAME_MAX)
        return BRUIT_ENOENT;
    struct bruit_bytes key = br_counter_key(first, is_first ? prefix : *name, NULL), id;
    first[key.size - 1] = !is_first; /* a 1 in the place of the zero comes after all keys of that name */
    for (uint32_t at; (at = br_kv_store_walk_shown(&kv->store, key, false)) != BR_KV_NONE;) {
        key = br_kv_store_name(&kv->store, at);
        struct bruit_bytes found = br_counter_split_key(key, &id);
        if (!br_kv_is_counter(key) || (found.size > 0 && !br_bytes_has_prefix(found, prefix)))
            break;
        int status = bruit_counter_get(engine, found, out, now);
        if (status == BRUIT_EINVAL || (status == 0 && out->entries == 0))
            continue;
        *name = found;
        return status;
    }
    return BRUIT_ENOENT;
}

const char *bruit_counter_why(const struct bruit_engine *engine, int error)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv != NULL && error == kv->counters.error ? kv->counters.why : NULL;
}
