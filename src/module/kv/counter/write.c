/*
 * Our entries of counters, and resets (docs/spec/counters.md). An add changes our entry in memory, and a batch writes
 * the changed entries as keys with a lifetime. Only we write an entry, so its newest value is always the right one.
 *
 * Timer: the next batch.
 */
#include "module/counter_write.h"
#include "module/kv/counter/parts.h"

#include <bruit/tls.h>

/* The pause after a batch grows with its entries, so that a member writes about as much for 100 counters as for two. */
#define BATCH_PAUSE_MIN (10 * BRUIT_MILLISECOND)
#define BATCH_PAUSE_EACH (5 * BRUIT_MILLISECOND)
#define BATCH_PAUSE_MAX (500 * BRUIT_MILLISECOND)
/* A reset record outlasts its entries by this and an eighth, or a member with a slow clock would count them again. */
#define RESET_MARGIN (10 * BRUIT_SECOND)

/* ------------------------------------------------------------------ the share of counters */

static uint64_t entry_bytes(const struct br_counter *c)
{
    return BR_COUNTER_PREFIX_SIZE + c->head.key.size + 1 + BR_COUNTER_ID_SIZE + BR_COUNTER_ENTRY_SIZE;
}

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
    if (!is_within_share(used.keys, s->live_keys, more.keys + 1, s->limits.keys_max) ||
        !is_within_share(used.bytes, br_kv_store_live_bytes(s), more.bytes + entry_bytes(c), s->limits.bytes_max))
        return br_counter_refuse(kv, BRUIT_EFULL,
                                 "no room for another counter: counters get a quarter of the store, while it is less "
                                 "than three quarters full. Use fewer or shorter-lived ones, or raise kv_memory on all "
                                 "members");
    if (!may_become_writer(s))
        return br_counter_refuse(kv, BRUIT_EFULL,
                                 "no room for another run that counts: half of the store's writers are taken. Each run "
                                 "stays one until its counters end, so use a shorter TTL, or count through an agent");
    return 0;
}

/* ------------------------------------------------------------------ batches */

void br_counter_set_unsent(struct br_kv *kv, struct br_counter *c, bool is_unsent)
{
    struct br_kv_counters *all = &kv->counters;
    if (is_unsent != br_list_is_empty(&c->unsent))
        return;
    br_list_remove(&c->unsent);
    if (is_unsent)
        br_list_push_back(&all->unsent, &c->unsent);
    int by = c->is_stored ? 0 : is_unsent ? 1 : -1;
    all->unstored.keys += (uint64_t)by;
    all->unstored.bytes += (uint64_t)by * entry_bytes(c);
}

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
    uint8_t key[BR_KV_KEY_MAX], value[BR_COUNTER_ENTRY_SIZE];
    int status = put_until(kv, br_counter_key(key, c->head.key, entry->id), br_counter_write_entry(value, entry),
                           entry->end, how, request);
    if (status != 0)
        return status;
    br_counter_set_unsent(kv, c, false);
    c->is_stored = true;
    return 0;
}

/* The initial sync may bring the end that our new entries should take, so they wait for it a little. */
bruit_time br_kv_counters_deadline(const struct br_kv *kv)
{
    if (br_list_is_empty(&kv->counters.unsent) || kv->is_leaving)
        return BRUIT_NEVER;
    return kv->counters.batch_at + (br_kv_catchup_is_awaited(kv) ? BATCH_PAUSE_MAX / 2 : 0);
}

void br_kv_counters_send(struct br_kv *kv)
{
    struct br_kv_counters *all = &kv->counters;
    bruit_time pause = 0;
    all->refused = 0;
    if (br_list_is_empty(&all->unsent))
        return;
    BR_LIST_EACH_SAFE(link, &all->unsent) {
        struct br_counter *c = BR_LIST_OF(link, struct br_counter, unsent);
        br_counter_refresh(kv, c, br_kv_now(kv));
        all->refused += c->own.tally.adds > 0 && store_entry(kv, c, &c->own, NULL, NULL) != 0;
        pause += BATCH_PAUSE_EACH;
    }
    pause = all->refused > 0 ? BATCH_PAUSE_MAX : br_time_min(br_time_max(pause, BATCH_PAUSE_MIN), BATCH_PAUSE_MAX);
    all->batch_at = br_kv_now(kv) + pause;
}

/* ------------------------------------------------------------------ adds */

/* The store's root joins the ID, because each start of a program without entropy and a clock draws the same number. */
static struct br_counter_entry begin_entry(struct br_kv *kv, const struct br_counter *c, bruit_time ttl, bruit_time now)
{
    struct br_counter_entry entry = {.end = c->entries > 0 ? br_counter_end(c) : now + ttl,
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
    int status = br_counter_open(kv, name, now, &c);
    if (status != 0)
        return status;
    if (ttl < BRUIT_MILLISECOND || ttl > BRUIT_COUNTER_TTL_MAX)
        return br_counter_refuse(kv, BRUIT_EINVAL, "a counter needs a TTL from 1 ms to 5 years");
    if (kv->is_leaving || bruit_tls_is_revoked(engine))
        return kv->is_leaving ? BRUIT_ECLOSED : BRUIT_EREVOKED;
    bool is_new = c->own.tally.adds == 0;
    if (is_new && (status = check_share(kv, c)) != 0)
        return status;
    struct br_counter_entry entry = is_new ? begin_entry(kv, c, ttl, now) : c->own;
    struct br_counter_total total = c->total;
    entry.tally.adds++;
    br_counter_total_add(&total, amount);
    if (__builtin_add_overflow(entry.tally.sum, amount, &entry.tally.sum) || total.wraps * (amount > 0 ? 1 : -1) > 0)
        return br_counter_refuse(kv, BRUIT_ETOOBIG, "the count would leave the range of a signed 64-bit number");
    if (how != NULL && (status = store_entry(kv, c, &entry, how, request)) != 0)
        return status;
    bool starts_batch = how == NULL && br_list_is_empty(&kv->counters.unsent);
    if (starts_batch)
        kv->counters.batch_at = br_time_max(kv->counters.batch_at, now);
    br_counter_set_unsent(kv, c, how == NULL);
    c->own = entry;
    c->total = total;
    c->valid_until = is_new ? 0 : c->valid_until;
    br_counter_refresh(kv, c, now);
    *out = br_counter_show(c, now);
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
    uint8_t key[BR_KV_KEY_MAX];
    struct br_writer w;
    size_t size = (size_t)c->entries * BR_COUNTER_RESET_ITEM_SIZE;
    uint8_t *record = br_alloc_new(kv->alloc, size); /* the write uses the module's scratch */
    if (record == NULL)
        return BRUIT_ENOMEM;
    br_writer_init(&w, record, size);
    br_counter_write_reset(kv, c, br_kv_now(kv), &w);
    bruit_time end = c->last_end + br_time_since(br_kv_now(kv), c->last_end) / 8 + RESET_MARGIN;
    int status = put_until(kv, br_counter_key(key, c->head.key, NULL), br_writer_bytes(&w), end, how, request);
    br_alloc_free(kv->alloc, record, size);
    c->valid_until = 0;
    return status;
}

int bruit_counter_reset(struct bruit_engine *engine, struct bruit_bytes name, const struct bruit_kv_write *how,
                        uint32_t *request, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    struct br_counter *c;
    if (kv != NULL)
        bruit_host_input(kv->host, now);
    int status = br_counter_open(kv, name, now, &c);
    if (status != 0)
        return status;
    if (br_kv_catchup_is_awaited(kv)) { /* the reset would miss the entries that are to come */
        status = how != NULL && how->policy != BRUIT_KV_AT_ONCE ? br_kv_safe_await_sync(kv, how, false) : 0;
        return status != 0 ? status : BRUIT_EBUSY;
    }
    c->valid_until = 0;
    br_counter_refresh(kv, c, br_kv_now(kv));
    if (request != NULL)
        *request = 0;
    if (c->entries > BRUIT_COUNTER_RESET_MAX)
        return br_counter_refuse(kv, BRUIT_ETOOBIG,
                                 "more than 2500 runs have added to this counter, and a reset cannot name them all: "
                                 "count under another name, or add the negative of its count");
    if (c->own.tally.adds > 0) /* the record names what the store holds */
        status = store_entry(kv, c, &c->own, NULL, NULL);
    return status != 0 || c->entries == 0 ? status : store_reset(kv, c, how, request);
}
