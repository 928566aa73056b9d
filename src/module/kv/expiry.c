/*
 * Lifetimes: expired values and old tombstones. The alarms of owned values go to ephemeral.c.
 *
 * Each member hides an expired value at once, by its own clock, and tells its watchers. To remove it for good, it is
 * deleted like by a program. The delete names only this value, so a newer one remains. First the writer deletes it.
 * If it does not do so within a grace period, the first live peer in the rendezvous order of the key does, and after
 * another period any member. So a slow peer only causes a delay. Two deletes of the same value do no harm, but a
 * thousand would. So each member waits for a random time within a third period, and the first deletes make the others
 * unnecessary.
 */
#include "base/check.h"
#include "base/bytes.h"
#include "base/siphash.h"
#include "module/kv/core.h"
#include "module/kv/store/index.h"

/* Alarms or tombstones handled in one tick. */
#define BUDGET 256

/* ------------------------------------------------------------------ who removes it */

static uint64_t rendezvous_rank(struct bruit_bytes name, uint64_t hash)
{
    uint8_t key[16] = {0};
    br_store_u64(key, hash);
    return br_siphash24(key, name);
}

/* Rendezvous hashing (Thaler and Ravishankar, 1998): does no live peer come before us? */
bool br_kv_expiry_is_first_in_turn(const struct br_kv *kv, uint32_t sibling)
{
    uint64_t hash = br_kv_store_key(&kv->store, br_kv_store_sibling(&kv->store, sibling)->key)->hash;
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    uint64_t ours = rendezvous_rank(br_kv_own_name(kv), hash);
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        if (rendezvous_rank(bruit_member_name(engine, node), hash) > ours)
            return false;
    return true;
}

static void set_alarm(struct br_kv *kv, uint32_t sibling, bruit_time time)
{
    /* Without memory another member removes the value. */
    (void)br_kv_store_set_alarm(&kv->store, sibling, time);
}

void br_kv_expiry_remove(struct br_kv *kv, uint32_t sibling)
{
    BR_ASSERT(!br_kv_store_sibling(&kv->store, sibling)->is_delete);
    uint8_t name[BR_KV_KEY_MAX]; /* the store may free its copy */
    struct bruit_bytes key = br_kv_store_name(&kv->store, br_kv_store_sibling(&kv->store, sibling)->key);
    struct br_kv_dot dot = br_kv_store_dot(&kv->store, sibling);
    memcpy(name, key.data, key.size);
    struct br_kv_put put = {.key = br_bytes(name, key.size),
                            .is_delete = true,
                            .hlc = br_kv_actor_stamp(kv),
                            .replaces = &dot,
                            .replaces_count = 1};
    if (kv->is_leaving || br_kv_put_local(kv, &put) != 0)
        set_alarm(kv, sibling, br_time_add(br_kv_now(kv), BRUIT_SECOND));
}

/* ------------------------------------------------------------------ alarms */

/* The delay after which any member removes a value: two to three grace periods. */
static bruit_time last_resort_delay(struct br_kv *kv, bruit_time grace)
{
    return 2 * grace + bruit_host_random_below(kv->host, grace + 1);
}

/* The value expired at `since`. Removes it if our turn has come, and otherwise sets the alarm for our turn. */
static void remove_in_turn(struct br_kv *kv, uint32_t sibling, bruit_time since, bool is_ours)
{
    bruit_time late = br_time_since(since, br_kv_now(kv)), grace = kv->options.ttl_grace;
    if (is_ours || late >= 2 * grace || (late >= grace && br_kv_expiry_is_first_in_turn(kv, sibling)))
        br_kv_expiry_remove(kv, sibling);
    else
        set_alarm(kv, sibling, br_time_add(since, late >= grace ? last_resort_delay(kv, grace) : grace));
}

/*
 * An expired value may raise the index of a stronger sibling, and nothing remembers that after its removal. So we
 * keep the value, hidden, until the clock alone gives the next write a higher index; otherwise the index of the
 * key could go back. Returns how long that takes, or 0.
 */
static bruit_time wait_for_index(struct br_kv *kv, uint32_t sibling)
{
    uint64_t upheld = br_kv_store_upheld_index(&kv->store, sibling);
    uint64_t present = upheld == 0 ? 0 : br_index_of_time(br_kv_actor_stamp(kv));
    return upheld > present ? br_time_mul(BR_INDEX_STEP, upheld - present) : 0;
}

/* The first alarm of a value with a ttl is its expiry. Watchers hear of it then, whenever the value is removed. */
static void on_ttl_alarm(struct br_kv *kv, uint32_t sibling)
{
    const struct br_kv_sibling *s = br_kv_store_sibling(&kv->store, sibling);
    bruit_time now = br_kv_now(kv);
    BR_ASSERT(br_kv_sibling_expires(s) <= now);
    if (br_kv_store_expire(&kv->store, sibling) != 0) {
        set_alarm(kv, sibling, br_time_add(now, BRUIT_SECOND));
        return;
    }
    br_kv_notify_watchers(kv);
    bool is_ours = br_kv_store_dot(&kv->store, sibling).actor == kv->store.actor;
    bruit_time removable = br_time_max(br_kv_sibling_removable(s), br_time_add(now, wait_for_index(kv, sibling)));
    if (removable > now)
        set_alarm(kv, sibling, removable);
    else
        remove_in_turn(kv, sibling, br_kv_sibling_expires(s), is_ours);
}

static void on_alarm(struct br_kv *kv, uint32_t sibling)
{
    BR_ASSERT(sibling != BR_KV_NONE);
    if (br_kv_store_sibling(&kv->store, sibling)->life == BR_KV_OWNED)
        br_kv_ephemeral_on_alarm(kv, sibling);
    else
        on_ttl_alarm(kv, sibling);
}

/* ------------------------------------------------------------------ time */

bruit_time br_kv_expiry_deadline(const struct br_kv *kv)
{
    return br_time_min(br_kv_store_next_alarm(&kv->store), br_kv_store_next_collect(&kv->store));
}

/* Collects the oldest tombstone, and rewrites the record of its key. False: it still waits for a write. */
static bool collect_tombstone(struct br_kv *kv)
{
    BR_ASSERT(kv->store.tombstone_count > 0);
    uint8_t name[BR_KV_KEY_MAX]; /* the store may free its copy */
    struct br_kv_before before;
    const struct br_kv_sibling *tombstone = br_kv_store_sibling(&kv->store, br_heap_min(&kv->store.tombstones));
    struct bruit_bytes key = br_kv_store_name(&kv->store, tombstone->key);
    memcpy(name, key.data, key.size);
    key.data = name;
    br_kv_disk_before_change(&kv->disk, key, &before);
    if (!br_kv_store_collect_oldest(&kv->store, br_kv_now(kv)))
        return false;
    br_kv_disk_after_change(&kv->disk, key, &before);
    return true;
}

static bool is_at_limit(const struct br_kv_store *s)
{
    return br_kv_store_key_count(s) >= s->limits.keys_max || s->bytes > s->limits.bytes_max;
}

/* A program that deletes a key in a full store expects room at once. Collecting early is safe, because the context
 * keeps the value deleted. Only a tombstone that still waits for the write which it deletes has to stay. */
void br_kv_expiry_make_room(struct br_kv *kv, struct bruit_bytes key)
{
    const struct br_kv_store *s = &kv->store;
    if (s->tombstone_count == 0 || !is_at_limit(s) || br_kv_store_has(s, br_kv_store_find(s, key)))
        return;
    for (uint32_t left = s->tombstone_count < BUDGET ? s->tombstone_count : BUDGET; left > 0 && is_at_limit(s); left--)
        (void)collect_tombstone(kv);
}

static void collect_tombstones(struct br_kv *kv)
{
    bruit_time now = br_kv_now(kv);
    if (kv->disk.state != BR_KV_DISK_WORKING && !br_kv_disk_is_failed(&kv->disk))
        (void)br_kv_store_collect(&kv->store, now, BUDGET);
    else
        for (uint32_t i = 0; i < BUDGET && br_kv_store_next_collect(&kv->store) <= now; i++)
            (void)collect_tombstone(kv);
}

void br_kv_expiry_tick(struct br_kv *kv)
{
    bruit_time now = br_kv_now(kv);
    for (uint32_t i = 0; i < BUDGET && br_kv_store_next_alarm(&kv->store) <= now; i++)
        on_alarm(kv, br_kv_store_pop_alarm(&kv->store, now));
    if (br_kv_store_next_collect(&kv->store) <= now)
        collect_tombstones(kv);
}
