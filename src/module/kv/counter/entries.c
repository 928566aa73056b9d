/*
 * Counters (docs/spec/counters.md).
 *
 * An add changes our entry in memory, and a batch writes the changed entries as keys with a lifetime. Only we write an
 * entry, so its newest value is always the right one. A read sums our entry and those in the store. The sum is kept
 * until an entry changes or ends, so that a read costs one hash.
 *
 * Timer: the next batch.
 */
#include "base/check.h"
#include "codec/counter/record.h"
#include "codec/counter/refusals.h"
#include "codec/counter/wide_sum.h"
#include "module/kv/core.h"
#include "module/kv_hidden.h"

#include <bruit/tls.h>

/* The pause after a batch grows with its entries, so that a member writes about as much for 100 counters as for two. */
#define BATCH_PAUSE_MIN (10 * BRUIT_MILLISECOND)
#define BATCH_PAUSE_EACH (5 * BRUIT_MILLISECOND)
#define BATCH_PAUSE_MAX (500 * BRUIT_MILLISECOND)
/* From a run's start. A worker that begins to serve later must not hide its adds from the others. */
#define SYNC_WAIT (750 * BRUIT_MILLISECOND)
/* A reset record outlasts its entries by this and an eighth, or a member with a slow clock would count them again. */
#define RESET_MARGIN (10 * BRUIT_SECOND)
/* Each new counter looks at so many others, and frees those that have ended. So most of the known ones have not. */
#define SWEEP_STEPS 4
/* A sum stays so long for each so many entries, even if some change. Thousands of them would else take all our time. */
#define LARGE_ENTRIES 256
#define LARGE_PAUSE (4 * BRUIT_MILLISECOND)

/* A counter that this member has read or added to: our entry, and the sum of all entries. */
struct br_counter {
    struct br_set_head head;
    struct br_list unsent;       /* linked while the store lacks an add of ours */
    struct br_counter_entry own; /* we have none while tally.adds is 0 */
    bool is_stored;              /* the store has had `own`, so its end is set */
    struct br_wide_sum total;
    uint32_t entries;
    bruit_time last_end, slack;        /* of the entry that ends last; 0 without entries */
    bruit_time first_end, ended_at;    /* when an entry ends next, and when one did last */
    bruit_time summed_at, valid_until; /* of `total` and the ends */
};

/* The end of the counter as we see it, which a new entry takes; 0 without entries. */
static bruit_time end_of_counter(const struct br_counter *c)
{
    return c->entries > 0 && c->last_end - c->first_end <= c->slack ? c->first_end : c->last_end;
}

/* Puts our entry into the next batch, or takes it out. */
static void set_unsent(struct br_kv *kv, struct br_counter *c, bool is_unsent)
{
    struct br_kv_counters *all = &kv->counters;
    if (is_unsent != br_list_is_empty(&c->unsent))
        return;
    br_list_remove(&c->unsent);
    if (is_unsent)
        br_list_push_back(&all->unsent, &c->unsent);
    int by = c->is_stored ? 0 : is_unsent ? 1 : -1;
    BR_ASSERT(by >= 0 || all->unstored.keys > 0);
    all->unstored.keys += (uint64_t)by;
    all->unstored.bytes += (uint64_t)by * br_counter_entry_bytes(c->head.key);
}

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

/* ------------------------------------------------------------------ sums */

static void sum_entry(struct br_counter *c, const struct br_counter_entry *entry, struct br_counter_tally reset)
{
    if (entry->tally.adds > reset.adds) {                   /* a reset may arrive before the adds that it has seen */
        (void)br_wide_sum_add(&c->total, entry->tally.sum); /* a read shows the limit */
        br_wide_sum_subtract(&c->total, reset.sum);
    }
    c->entries++;
    c->first_end = br_time_min(c->first_end, entry->end);
    c->slack = entry->end > c->last_end ? entry->slack : c->slack;
    c->last_end = br_time_max(c->last_end, entry->end);
}

static void refresh_counter(struct br_kv *kv, struct br_counter *c, bruit_time now)
{
    struct entry_walk walk;
    if (now < c->valid_until)
        return;
    c->ended_at = c->first_end <= now ? c->first_end : c->ended_at;
    if (!entry_counts(c, &c->own, now)) {
        set_unsent(kv, c, false);
        c->own = (struct br_counter_entry){0};
        c->is_stored = false;
    }
    c->total = (struct br_wide_sum){0};
    c->entries = 0;
    c->last_end = c->slack = 0;
    c->first_end = BRUIT_NEVER;
    for (begin_entry_walk(&kv->store, c, &walk); next_counted_entry(&kv->store, c, &walk, now);)
        if (c->own.tally.adds == 0 || memcmp(walk.entry.id, c->own.id, sizeof c->own.id) != 0)
            sum_entry(c, &walk.entry, find_reset(&kv->store, &walk, walk.entry.id));
    if (c->own.tally.adds > 0 && !c->is_stored && c->entries > 0) { /* such as after the initial sync */
        c->own.end = end_of_counter(c);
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
    if (c != NULL && (c->own.tally.adds == 0 || !br_bytes_equal(id, br_bytes(c->own.id, sizeof c->own.id))))
        c->valid_until = br_time_min(c->valid_until, c->summed_at + c->entries / LARGE_ENTRIES * LARGE_PAUSE);
}

static struct bruit_counter show_counter(const struct br_counter *c, bruit_time now)
{
    int64_t count = br_wide_sum_clamp(c->total);
    return (struct bruit_counter){.count = count, .ttl = br_time_since(now, end_of_counter(c)), .entries = c->entries};
}

/* ------------------------------------------------------------------ the known counters */

void br_kv_counters_init(struct br_kv *kv)
{
    br_set_init(&kv->counters.known, kv->alloc, br_load_u64(kv->store.secret));
    br_list_init(&kv->counters.unsent);
    kv->counters.sync_due_at = br_kv_now(kv) + SYNC_WAIT;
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
        set_unsent(kv, c, false);
        br_set_remove(&all->known, &c->head, sizeof *c);
    }
}

/* Notes the sentence for bruit_counter_why(). */
static int refuse_counter(struct br_kv *kv, int error, const char *why)
{
    kv->counters.why = why;
    return kv->counters.error = error;
}

/* Finds or makes the counter, with its sum up to date. It may free others. */
static int open_counter(struct br_kv *kv, struct bruit_bytes name, bruit_time now, struct br_counter **out)
{
    if (kv == NULL)
        return BRUIT_ENOENT;
    if (!br_counter_is_name(name))
        return refuse_counter(kv, BRUIT_EINVAL, BR_COUNTER_BAD_NAME);
    kv->counters.why = NULL;
    if ((*out = br_set_find(&kv->counters.known, name)) == NULL) {
        sweep_counters(kv, now);
        if ((*out = br_set_add(&kv->counters.known, name, sizeof **out)) == NULL)
            return BRUIT_ENOMEM;
        br_list_init(&(*out)->unsent);
    }
    refresh_counter(kv, *out, now);
    return 0;
}

/* ------------------------------------------------------------------ the program's reads */

int bruit_counter_get(const struct bruit_engine *engine, struct bruit_bytes name, struct bruit_counter *out,
                      bruit_time now)
{
    struct br_counter *c;
    int status = open_counter(br_kv_of(engine), name, now, &c);
    if (status == 0)
        *out = show_counter(c, now);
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

void br_kv_count_counters(const struct bruit_engine *engine, uint64_t *keys, uint64_t *bytes)
{
    *keys = br_kv_of(engine)->store.counters.usage.keys;
    *bytes = br_kv_of(engine)->store.counters.usage.bytes;
}

const char *bruit_counter_why(const struct bruit_engine *engine, int error)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv != NULL && error == kv->counters.error ? kv->counters.why : NULL;
}

/* ------------------------------------------------------------------ the share of counters */

/* The last quarter stays free for keys, and for the entries that other members begin at the same time. */
static bool is_within_share(uint64_t of_counters, uint64_t of_all, uint64_t more, uint64_t limit)
{
    return of_counters + more <= limit / 4 && of_all + more <= limit - limit / 4;
}

/* Idle writers do not count: the store archives them when others need their places. */
static bool may_become_writer(const struct br_kv_store *s)
{
    uint32_t busy = 0;
    for (uint32_t i = 0; s->context.actor_count >= s->limits.actors_max / 2 && i < s->context.actor_count; i++) {
        const struct br_kv_actor *actor = &s->context.actors[s->context.order[i]];
        if (actor->id == s->actor && actor->sibling_count > 0)
            return true;
        busy += actor->sibling_count > 0;
    }
    return busy == 0 || busy < s->limits.actors_max / 2;
}

static int check_share(struct br_kv *kv, const struct br_counter *c)
{
    const struct br_kv_store *s = &kv->store;
    struct br_kv_usage used = s->counters.usage, more = kv->counters.unstored;
    size_t size = br_counter_entry_bytes(c->head.key);
    if (!is_within_share(used.keys, s->live_keys, more.keys + 1, s->limits.keys_max) ||
        !is_within_share(used.bytes, br_kv_store_live_bytes(s), more.bytes + size, s->limits.bytes_max))
        return refuse_counter(kv, BRUIT_EFULL, BR_COUNTER_NO_ROOM);
    if (!may_become_writer(s))
        return refuse_counter(kv, BRUIT_EFULL, BR_COUNTER_NO_WRITER);
    return 0;
}

/* ------------------------------------------------------------------ batches */

static int put_until(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, bruit_time end,
                     const struct bruit_kv_write *how, uint32_t *request)
{
    struct bruit_kv_write timed = how != NULL ? *how : (struct bruit_kv_write){.struct_size = sizeof timed};
    timed.mode = BRUIT_KV_REPLACE;
    timed.lifetime = BRUIT_KV_EXPIRES;
    timed.ttl = br_time_max(br_time_min(br_time_since(br_kv_now(kv), end), BR_KV_TTL_MAX), BRUIT_MILLISECOND);
    return br_kv_write_key(kv, key, value, false, &timed, request);
}

static int store_entry(struct br_kv *kv, struct br_counter *c, const struct br_counter_entry *entry,
                       const struct bruit_kv_write *how, uint32_t *request)
{
    BR_ASSERT(entry->tally.adds > 0);
    uint8_t key[BR_KV_KEY_MAX], value[BR_COUNTER_ENTRY_SIZE];
    int status = put_until(kv, br_counter_key(key, c->head.key, entry->id), br_counter_write_entry(value, entry),
                           entry->end, how, request);
    if (status != 0)
        return status;
    set_unsent(kv, c, false);
    c->is_stored = true;
    return 0;
}

/* The initial sync may bring the end that our new entries should take, so they wait for it a little. */
static bruit_time batch_held_until(const struct br_kv *kv)
{
    return br_kv_catchup_is_awaited(kv) ? kv->counters.sync_due_at : 0;
}

bruit_time br_kv_counters_deadline(const struct br_kv *kv)
{
    if (br_list_is_empty(&kv->counters.unsent) || kv->is_leaving)
        return BRUIT_NEVER;
    return br_time_max(kv->counters.batch_at, batch_held_until(kv));
}

uint64_t br_kv_counters_send(struct br_kv *kv)
{
    struct br_kv_counters *all = &kv->counters;
    bruit_time pause = 0;
    uint64_t refused = 0;
    BR_LIST_EACH_SAFE(link, &all->unsent) {
        struct br_counter *c = BR_LIST_OF(link, struct br_counter, unsent);
        refresh_counter(kv, c, br_kv_now(kv));
        refused += c->own.tally.adds > 0 && store_entry(kv, c, &c->own, NULL, NULL) != 0;
        pause += BATCH_PAUSE_EACH;
    }
    pause = refused > 0 ? BATCH_PAUSE_MAX : br_time_min(br_time_max(pause, BATCH_PAUSE_MIN), BATCH_PAUSE_MAX);
    all->batch_at = br_kv_now(kv) + pause;
    return refused;
}

/* The sync gets at most half of the time of the flush or stop, because a peer must still confirm the batch. */
void br_kv_counters_send_owed(struct br_kv *kv)
{
    struct br_kv_counters *all = &kv->counters;
    bruit_time now = br_kv_now(kv);
    all->sync_due_at = br_time_min(all->sync_due_at, now + br_host_hand_over_time_left(kv->host) / 2);
    all->owed = all->unstored.keys > 0 && now < batch_held_until(kv) ? all->unstored.keys : br_kv_counters_send(kv);
}

bool br_kv_counters_are_delayed(const struct br_kv *kv)
{
    return br_kv_now(kv) < batch_held_until(kv) ||
           !br_kv_has_room(kv, br_bytes(NULL, 0), BR_KV_KEY_MAX + BR_COUNTER_ENTRY_SIZE);
}

void br_counter_send_new(struct bruit_engine *engine, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL || kv->counters.unstored.keys == 0 || br_kv_catchup_is_awaited(kv))
        return;
    bruit_host_input(kv->host, now);
    (void)br_kv_counters_send(kv); /* the next batch tries again */
}

/* ------------------------------------------------------------------ adds */

/* The store's root joins the ID, because each start of a program without entropy and a clock draws the same number. */
static struct br_counter_entry begin_entry(struct br_kv *kv, const struct br_counter *c, bruit_time ttl, bruit_time now)
{
    struct br_counter_entry entry = {.end = c->entries > 0 ? end_of_counter(c) : now + ttl,
                                     .slack = c->entries > 0 ? c->slack : br_time_min(ttl / 2, BR_COUNTER_SLACK_MAX)};
    br_counter_make_id(entry.id, br_kv_actor_draw(kv) ^ br_kv_store_root(&kv->store));
    return entry;
}

int br_counter_add_awaited(struct bruit_engine *engine, struct bruit_bytes name, int64_t amount, bruit_time ttl,
                           const struct bruit_kv_write *how, uint32_t *request, struct bruit_counter *out,
                           bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    struct br_counter *c;
    if (kv != NULL && how != NULL)
        bruit_host_input(kv->host, now);
    int status = open_counter(kv, name, now, &c);
    if (status != 0)
        return status;
    if (ttl < BRUIT_MILLISECOND || ttl > BRUIT_COUNTER_TTL_MAX)
        return refuse_counter(kv, BRUIT_EINVAL, BR_COUNTER_BAD_TTL);
    if (kv->is_leaving || bruit_tls_is_revoked(engine))
        return kv->is_leaving ? BRUIT_ECLOSED : BRUIT_EREVOKED;
    bool is_new = c->own.tally.adds == 0;
    if (is_new && (status = check_share(kv, c)) != 0)
        return status;
    struct br_counter_entry entry = is_new ? begin_entry(kv, c, ttl, now) : c->own;
    struct br_wide_sum total = c->total;
    entry.tally.adds++;
    if (__builtin_add_overflow(entry.tally.sum, amount, &entry.tally.sum) || !br_wide_sum_add(&total, amount))
        return refuse_counter(kv, BRUIT_ETOOBIG, BR_COUNTER_OVERFLOW);
    if (how != NULL && (status = store_entry(kv, c, &entry, how, request)) != 0)
        return status;
    bool starts_batch = how == NULL && br_list_is_empty(&kv->counters.unsent);
    if (starts_batch)
        kv->counters.batch_at = br_time_max(kv->counters.batch_at, now);
    set_unsent(kv, c, how == NULL);
    c->own = entry;
    c->total = total;
    c->valid_until = is_new ? 0 : c->valid_until;
    refresh_counter(kv, c, now);
    *out = show_counter(c, now);
    out->starts_batch = starts_batch;
    return 0;
}

int bruit_counter_add(struct bruit_engine *engine, struct bruit_bytes name, int64_t amount, bruit_time ttl,
                      struct bruit_counter *out, bruit_time now)
{
    return br_counter_add_awaited(engine, name, amount, ttl, NULL, NULL, out, now);
}

/* ------------------------------------------------------------------ resets */

static int store_reset(struct br_kv *kv, struct br_counter *c, const struct bruit_kv_write *how, uint32_t *request)
{
    BR_ASSERT(c->entries > 0);
    BR_ASSERT(c->entries <= BRUIT_COUNTER_RESET_MAX);
    struct entry_walk walk;
    struct br_writer w;
    size_t size = (size_t)c->entries * BR_COUNTER_RESET_ITEM_SIZE;
    uint8_t *record = br_alloc_new(kv->alloc, size); /* the write uses the module's scratch */
    br_writer_init(&w, record, record == NULL ? 0 : size);
    for (begin_entry_walk(&kv->store, c, &walk); next_counted_entry(&kv->store, c, &walk, br_kv_now(kv));) {
        struct br_counter_tally seen = walk.entry.tally, earlier = find_reset(&kv->store, &walk, walk.entry.id);
        br_counter_write_reset_item(&w, walk.entry.id, earlier.adds > seen.adds ? earlier : seen);
    }
    bruit_time end = c->last_end + br_time_since(br_kv_now(kv), c->last_end) / 8 + RESET_MARGIN;
    int status = record == NULL ? BRUIT_ENOMEM : put_until(kv, walk.first, br_writer_bytes(&w), end, how, request);
    br_alloc_free(kv->alloc, record, size);
    c->valid_until = 0;
    return status;
}

static int reset_counter_entries(struct bruit_engine *engine, struct bruit_bytes name, const struct bruit_kv_write *how,
                                 uint32_t *request, bool needs_sync, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    struct br_counter *c;
    if (kv != NULL)
        bruit_host_input(kv->host, now);
    int status = open_counter(kv, name, now, &c);
    if (status != 0 || kv->is_leaving)
        return status != 0 ? status : BRUIT_ECLOSED;
    if (needs_sync && br_kv_catchup_is_awaited(kv)) { /* the reset would miss the entries that are to come */
        status = how != NULL && how->policy != BRUIT_KV_AT_ONCE ? br_kv_safe_await_sync(kv, how, false) : 0;
        return status != 0 ? status : BRUIT_EBUSY;
    }
    c->valid_until = 0;
    refresh_counter(kv, c, br_kv_now(kv));
    if (request != NULL)
        *request = 0;
    if (c->entries > BRUIT_COUNTER_RESET_MAX)
        return refuse_counter(kv, BRUIT_ETOOBIG, BR_COUNTER_TOO_MANY_ENTRIES);
    if (c->own.tally.adds > 0) /* the record names what the store holds */
        status = store_entry(kv, c, &c->own, NULL, NULL);
    return status != 0 || c->entries == 0 ? status : store_reset(kv, c, how, request);
}

int bruit_counter_reset(struct bruit_engine *engine, struct bruit_bytes name, const struct bruit_kv_write *how,
                        uint32_t *request, bruit_time now)
{
    return reset_counter_entries(engine, name, how, request, true, now);
}

int br_counter_reset_unsynced(struct bruit_engine *engine, struct bruit_bytes name, bruit_time now)
{
    return reset_counter_entries(engine, name, NULL, NULL, false, now);
}
