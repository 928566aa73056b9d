/*
 * Lifetimes: expired values, values of members that are gone, and old tombstones.
 *
 * Each member hides an expired value at once, by its own clock, and tells its watchers. To remove it for good, it is
 * deleted like by a program. The delete names only this value, so a newer one remains. First the writer deletes it.
 * If it does not do so within a grace period, the first live peer in the rendezvous order of the key does, and after
 * another period any member. So a slow peer only causes a delay. Two deletes of the same value do no harm, but a
 * thousand would. So each member waits for a random time within a third period, and the first deletes make the others
 * unnecessary.
 *
 * Values that belong to a member are removed when that member has been dead, gone or forgotten for a grace period. They
 * show until then, and the first peer in the order may have failed too, or may hear of the failure late. So the next
 * ones follow in short turns, twice as many in each. Each of these values has an alarm. It is set when the owner
 * disappears, or when the value arrives while its owner is away. An unknown owner counts as forgotten only after we
 * have known other members for a grace period.
 *
 * A member removes nothing while no majority stands behind the owner's failure. After a time in a minority the grace
 * period begins again, because the owner may be the next to return. It also does after a stall, in which we may have
 * missed that return. So a member removes a value only if it could have heard of the owner for a whole grace period.
 *
 * lives.c decides which of our own values belong to an earlier life. We hide those at once, and remove them as soon as
 * the name is known to be ours.
 */
#include "base/array.h"
#include "base/check.h"
#include "base/bytes.h"
#include "base/siphash.h"
#include "module/kv/core.h"

#include <bruit/status.h>

/* Limits of one tick: alarms or tombstones handled, and siblings searched for an owner. */
#define BUDGET 256
#define WALK_BUDGET 4096
/* No hook tells us when a failure is no longer in doubt, so we ask this often. */
#define OWNER_REVIEW_EVERY BRUIT_SECOND
/* The same for our own name. The other members show the values of our earlier life until then. */
#define LEFTOVER_REVIEW_EVERY (100 * BRUIT_MILLISECOND)
/* So many peers have a short turn. By default a turn takes 1.5 s, in which a delete reaches the next ones. */
#define PEERS_IN_TURN 16
#define TURNS_PER_GRACE 20
/* Gossip repeats the return of a member for about this long, so a shorter stall does not hide it. */
#define STALL_MIN BRUIT_SECOND

struct br_kv_gone_owner {
    struct br_buf *name; /* held */
    bruit_time since;    /* the start of its grace period */
    uint32_t cursor;  /* the next sibling slot in which to look for its values; BR_KV_NONE: all have alarms */
    bool is_in_doubt; /* at the last review; its values then wait without an alarm */
};

/* ------------------------------------------------------------------ who removes it */

static uint64_t rendezvous_rank(struct bruit_bytes name, uint64_t hash)
{
    uint8_t key[16] = {0};
    br_store_u64(key, hash);
    return br_siphash24(key, name);
}

/* Rendezvous hashing (Thaler and Ravishankar, 1998): how many live peers come before us? Counts up to `limit`. */
static uint32_t count_peers_before(const struct br_kv *kv, uint64_t hash, uint32_t limit)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    uint64_t ours = rendezvous_rank(br_kv_own_name(kv), hash);
    uint32_t count = 0;
    for (bruit_node node = 0; count < limit && (node = br_kv_next_peer(kv, node)) != 0;)
        count += rendezvous_rank(bruit_member_name(engine, node), hash) > ours;
    return count;
}

/* When the member died or left. BRUIT_NEVER: it lives. 0: it is unknown. */
static bruit_time gone_since(const struct br_kv *kv, struct bruit_bytes name)
{
    struct bruit_member member;
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    bruit_node node = bruit_member_find(engine, name);
    if (node == 0 || bruit_member_get(engine, node, &member) != 0)
        return 0;
    return member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT ? BRUIT_NEVER : member.since;
}

static void set_alarm(struct br_kv *kv, uint32_t sibling, bruit_time time)
{
    /* Without memory another member removes the value. */
    (void)br_kv_store_set_alarm(&kv->store, sibling, time);
}

static void remove_sibling(struct br_kv *kv, uint32_t sibling)
{
    BR_ASSERT(!br_kv_store_sibling(&kv->store, sibling)->is_delete);
    uint8_t name[BR_KV_KEY_MAX]; /* the store may free its copy */
    struct bruit_bytes key = br_kv_store_name(&kv->store, br_kv_store_sibling(&kv->store, sibling)->key);
    struct br_kv_dot dot = br_kv_store_dot(&kv->store, sibling);
    memcpy(name, key.data, key.size);
    struct br_kv_put put = {.key = br_bytes(name, key.size),
                            .is_delete = true,
                            .hlc = br_kv_clock_tick(&kv->clock, br_kv_now(kv)),
                            .replaces = &dot,
                            .replaces_count = 1};
    if (kv->is_leaving || br_kv_put_local(kv, &put, 0) != 0)
        set_alarm(kv, sibling, br_time_add(br_kv_now(kv), BRUIT_SECOND));
}

/* ------------------------------------------------------------------ the list of owners that are gone */

static struct br_kv_gone_owner *find_gone_owner(const struct br_kv *kv, struct bruit_bytes name)
{
    for (uint32_t i = 0; i < kv->expiry.owner_count; i++)
        if (br_bytes_equal(br_buf_bytes(kv->expiry.owners[i].name), name))
            return &kv->expiry.owners[i];
    return NULL;
}

/* Lists an owner as in doubt until a review finds otherwise. NULL without memory. The members bound the list. */
static struct br_kv_gone_owner *doubt_owner(struct br_kv *kv, struct bruit_bytes name)
{
    struct br_kv_expiry *e = &kv->expiry;
    struct br_kv_gone_owner *owner = find_gone_owner(kv, name);
    if (owner == NULL) {
        void *owners =
            br_array_reserve(kv->alloc, e->owners, &e->owner_capacity, e->owner_count + 1, sizeof *owner);
        e->owners = owners != NULL ? owners : e->owners;
        struct br_buf *copy = owners != NULL ? br_buf_new(kv->alloc, name) : NULL;
        if (copy == NULL)
            return NULL;
        owner = &e->owners[e->owner_count++];
        *owner = (struct br_kv_gone_owner){.name = copy};
        e->review_at = 0;
    }
    owner->is_in_doubt = true;
    owner->cursor = BR_KV_NONE;
    return owner;
}

/* The grace period of such an owner begins when we return to a majority, which only a review notices. */
static bool follow_if_behind_cut(struct br_kv *kv, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    return br_kv_is_in_minority(kv) && bruit_status_is_out_of_reach(engine, name) &&
           doubt_owner(kv, name) != NULL;
}

static void drop_gone_owner(struct br_kv *kv, uint32_t index)
{
    struct br_kv_expiry *e = &kv->expiry;
    BR_ASSERT(index < e->owner_count);
    br_buf_drop(kv->alloc, e->owners[index].name);
    e->owners[index] = e->owners[--e->owner_count];
}

void br_kv_expiry_fini(struct br_kv *kv)
{
    while (kv->expiry.owner_count > 0)
        drop_gone_owner(kv, 0);
    br_alloc_free(kv->alloc, kv->expiry.owners, kv->expiry.owner_capacity * sizeof *kv->expiry.owners);
}

/* ------------------------------------------------------------------ alarms */

/* The delay after which any member removes a value: two to three grace periods. */
static bruit_time last_resort_delay(struct br_kv *kv, bruit_time grace)
{
    return 2 * grace + bruit_host_random_below(kv->host, grace + 1);
}

/* The value expired at `since`. Removes it if our turn has come, and otherwise sets the alarm for our turn. */
static void remove_in_turn(struct br_kv *kv, uint32_t sibling, bruit_time since, bool is_ours,
                           bruit_time grace)
{
    const struct br_kv_sibling *s = br_kv_store_sibling(&kv->store, sibling);
    bruit_time late = br_time_since(since, br_kv_now(kv));
    uint64_t hash = br_kv_store_key(&kv->store, s->key)->hash;
    if (is_ours || late >= 2 * grace || (late >= grace && count_peers_before(kv, hash, 1) == 0))
        remove_sibling(kv, sibling);
    else
        set_alarm(kv, sibling, br_time_add(since, late >= grace ? last_resort_delay(kv, grace) : grace));
}

/* The owner has been gone since `since`. Sets the alarm for our turn to remove the value. */
static void set_owner_alarm(struct br_kv *kv, uint32_t sibling, bruit_time since)
{
    uint64_t hash = br_kv_store_key(&kv->store, br_kv_store_sibling(&kv->store, sibling)->key)->hash;
    bruit_time grace = kv->options.owner_grace, delay = grace;
    uint32_t place = count_peers_before(kv, hash, PEERS_IN_TURN);
    for (uint32_t rest = place; rest > 0; rest /= 2)
        delay = br_time_add(delay, grace / TURNS_PER_GRACE);
    set_alarm(kv, sibling, br_time_add(since, place < PEERS_IN_TURN ? delay : last_resort_delay(kv, grace)));
}

/* Is our store complete, and have we known a peer for a grace period? Otherwise an unknown owner may well be alive. */
static bool knows_cluster(const struct br_kv *kv)
{
    struct bruit_member member;
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    if (kv->catchup.is_active)
        return false;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        if (bruit_member_get(engine, node, &member) == 0 &&
            br_time_since(member.since, br_kv_now(kv)) >= kv->options.owner_grace)
            return true;
    return false;
}

/* This process may run on a copy of the disk of a member that lives. Only the holder of a name gets synced. */
static void remove_leftover(struct br_kv *kv, uint32_t sibling)
{
    if (kv->catchup.is_awaited || br_host_is_name_held(kv->host))
        set_alarm(kv, sibling, br_time_add(br_kv_now(kv), LEFTOVER_REVIEW_EVERY));
    else
        remove_sibling(kv, sibling);
}

/* Since when we would have heard of the owner's return. A cut does not put a crash or a leave in doubt. */
static bruit_time listening_since(const struct br_kv *kv, struct bruit_bytes owner)
{
    struct bruit_status_member member;
    bool has_ended = bruit_status_find(bruit_host_engine(kv->host), owner, &member) == 0 &&
                     (member.status == BRUIT_STATUS_LEFT || member.cause == BRUIT_CAUSE_CRASHED);
    return br_time_max(kv->expiry.awake_since, has_ended ? 0 : kv->expiry.reach_since);
}

/* The grace period starts again if the owner was back meanwhile, or may have been. */
static void on_owner_alarm(struct br_kv *kv, uint32_t sibling)
{
    BR_ASSERT(br_kv_store_sibling(&kv->store, sibling)->life == BR_KV_OWNED);
    struct bruit_bytes owner = br_kv_store_owner(&kv->store, sibling);
    bruit_time since = br_time_max(gone_since(kv, owner), listening_since(kv, owner)), now = br_kv_now(kv);
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_status_member former;
    bool is_unknown = bruit_member_find(engine, owner) == 0 && bruit_status_find(engine, owner, &former) != 0;
    bool is_ours = br_bytes_equal(owner, br_kv_own_name(kv)); /* then only an earlier life has an alarm */
    if (since == BRUIT_NEVER && !is_ours)
        return;
    const struct br_kv_gone_owner *listed = is_ours ? NULL : find_gone_owner(kv, owner);
    bool is_in_doubt =
        !is_ours && ((listed != NULL && listed->is_in_doubt) || bruit_status_is_in_doubt(engine, owner));
    if (is_in_doubt && doubt_owner(kv, owner) != NULL)
        return;
    if (is_ours)
        remove_leftover(kv, sibling);
    else if (is_in_doubt || (is_unknown && !knows_cluster(kv)))
        set_alarm(kv, sibling, br_time_add(now, br_time_max(kv->options.owner_grace, BRUIT_SECOND)));
    else if (br_time_since(since, now) < kv->options.owner_grace)
        set_owner_alarm(kv, sibling, since);
    else
        remove_sibling(kv, sibling);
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
    if (br_kv_sibling_removable(s) > now)
        set_alarm(kv, sibling, br_kv_sibling_removable(s));
    else
        remove_in_turn(kv, sibling, br_kv_sibling_expires(s), is_ours, kv->options.ttl_grace);
}

static void on_alarm(struct br_kv *kv, uint32_t sibling)
{
    BR_ASSERT(sibling != BR_KV_NONE);
    if (br_kv_store_sibling(&kv->store, sibling)->life == BR_KV_OWNED)
        on_owner_alarm(kv, sibling);
    else
        on_ttl_alarm(kv, sibling);
}

void br_kv_expiry_on_key(struct br_kv *kv, struct bruit_bytes key)
{
    const struct br_kv_store *s = &kv->store;
    uint32_t slot = s->owned_count == 0 ? BR_KV_NONE : br_kv_store_find(s, key);
    if (slot == BR_KV_NONE)
        return;
    for (uint32_t i = br_kv_store_first(s, slot); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        if (br_kv_store_sibling(s, i)->life != BR_KV_OWNED)
            continue;
        struct bruit_bytes owner = br_kv_store_owner(s, i);
        if (gone_since(kv, owner) != BRUIT_NEVER && !follow_if_behind_cut(kv, owner))
            set_owner_alarm(kv, i, br_kv_now(kv));
    }
}

void br_kv_expiry_end_own(struct br_kv *kv, uint32_t sibling)
{
    BR_ASSERT(br_bytes_equal(br_kv_store_owner(&kv->store, sibling), br_kv_own_name(kv)));
    set_alarm(kv, sibling, br_kv_now(kv));
    if (br_kv_store_expire(&kv->store, sibling) == 0) /* without memory it shows until it is removed */
        br_kv_notify_watchers(kv);
}

/* ------------------------------------------------------------------ owners that go */

static void begin_owner_walk(struct br_kv *kv, struct br_kv_gone_owner *owner)
{
    BR_ASSERT(!owner->is_in_doubt);
    /* If the grace is over already, the turns still begin now, so that not all members remove the values at once. */
    owner->since = br_time_max(owner->since, br_time_since(kv->options.owner_grace, br_kv_now(kv)));
    owner->cursor = 0;
    kv->expiry.has_walk = true;
}

/* A join may end a cut that we have not counted as one, and the owners behind it may be the next to return. */
static void renew_grace_of_uncounted(struct br_kv *kv)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    for (uint32_t i = 0; i < kv->expiry.owner_count; i++) {
        struct br_kv_gone_owner *owner = &kv->expiry.owners[i];
        if (owner->is_in_doubt && !bruit_status_is_out_of_reach(engine, br_buf_bytes(owner->name)))
            owner->since = br_kv_now(kv);
    }
}

void br_kv_expiry_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    if (changes & BRUIT_CHANGE_JOINED)
        renew_grace_of_uncounted(kv);
    if (kv->store.owned_count == 0 || !(changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT)))
        return;
    struct br_kv_gone_owner *owner = doubt_owner(kv, bruit_member_name(bruit_host_engine(kv->host), node));
    if (owner != NULL) /* without memory another member removes its values */
        owner->since = br_kv_now(kv);
}

void br_kv_expiry_on_stall(struct br_kv *kv, bruit_time gap)
{
    if (gap >= STALL_MIN)
        kv->expiry.awake_since = br_kv_now(kv);
}

/* After a restart, or as a newcomer, we list the lost members without having seen them fail. */
void br_kv_expiry_on_reach(struct br_kv *kv)
{
    struct bruit_status_member member;
    kv->expiry.reach_since = br_kv_now(kv);
    if (kv->store.owned_count == 0)
        return;
    for (size_t position = 0; bruit_status_next(bruit_host_engine(kv->host), &position, &member);)
        if (member.status == BRUIT_STATUS_FAILED)
            (void)follow_if_behind_cut(kv, member.name); /* without memory its alarms find the doubt */
}

/* Returns whether the owner stays on the list. */
static bool review_gone_owner(struct br_kv *kv, struct br_kv_gone_owner *owner)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_bytes name = br_buf_bytes(owner->name);
    bool was_in_doubt = owner->is_in_doubt;
    if (gone_since(kv, name) == BRUIT_NEVER)
        return false;
    owner->is_in_doubt = bruit_status_is_in_doubt(engine, name);
    /* In a majority the grace period runs on while we wait for the answers or the refusal that end the doubt. */
    if (owner->is_in_doubt && br_kv_is_in_minority(kv))
        owner->since = br_kv_now(kv);
    if (was_in_doubt && !owner->is_in_doubt)
        begin_owner_walk(kv, owner);
    return owner->is_in_doubt || owner->cursor != BR_KV_NONE;
}

static void review_gone_owners(struct br_kv *kv)
{
    kv->expiry.review_at = br_time_add(br_kv_now(kv), OWNER_REVIEW_EVERY);
    for (uint32_t i = kv->expiry.owner_count; i-- > 0;)
        if (kv->store.owned_count == 0 || !review_gone_owner(kv, &kv->expiry.owners[i]))
            drop_gone_owner(kv, i);
}

/* Sets the alarms of some values of one owner. */
static void walk_gone_owner(struct br_kv *kv)
{
    struct br_kv_expiry *e = &kv->expiry;
    uint32_t index = 0;
    while (index < e->owner_count && e->owners[index].cursor == BR_KV_NONE)
        index++;
    e->has_walk = index < e->owner_count;
    if (!e->has_walk)
        return;
    struct br_kv_gone_owner *owner = &e->owners[index];
    for (uint32_t i = 0; i < BUDGET && owner->cursor != BR_KV_NONE; i++) {
        uint32_t sibling =
            br_kv_store_walk_owned(&kv->store, &owner->cursor, br_buf_bytes(owner->name), WALK_BUDGET);
        if (sibling == BR_KV_NONE)
            return;
        set_owner_alarm(kv, sibling, owner->since);
    }
}

/* ------------------------------------------------------------------ time */

bruit_time br_kv_expiry_deadline(const struct br_kv *kv)
{
    bruit_time next = br_time_min(br_kv_store_next_alarm(&kv->store), br_kv_store_next_collect(&kv->store));
    if (kv->expiry.has_walk)
        return 0;
    return kv->expiry.owner_count > 0 ? br_time_min(next, kv->expiry.review_at) : next;
}

/* Collects the oldest tombstone, and rewrites the record of its key. False: it still waits for a write. */
static bool collect_tombstone(struct br_kv *kv)
{
    BR_ASSERT(kv->store.tombstone_count > 0);
    uint8_t name[BR_KV_KEY_MAX]; /* the store may free its copy */
    struct br_kv_before before;
    const struct br_kv_sibling *tombstone =
        br_kv_store_sibling(&kv->store, br_heap_min(&kv->store.tombstones));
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

/* A delete must make room at once. The context keeps a value deleted, so only a tombstone that waits has to stay. */
void br_kv_expiry_make_room(struct br_kv *kv, struct bruit_bytes key)
{
    const struct br_kv_store *s = &kv->store;
    if (s->tombstone_count == 0 || !is_at_limit(s) || br_kv_store_has(s, br_kv_store_find(s, key)))
        return;
    for (uint32_t left = s->tombstone_count < BUDGET ? s->tombstone_count : BUDGET;
         left > 0 && is_at_limit(s); left--)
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
    if (kv->expiry.owner_count > 0 && kv->expiry.review_at <= now)
        review_gone_owners(kv);
    if (kv->expiry.has_walk)
        walk_gone_owner(kv);
    for (uint32_t i = 0; i < BUDGET && br_kv_store_next_alarm(&kv->store) <= now; i++)
        on_alarm(kv, br_kv_store_pop_alarm(&kv->store, now));
    if (br_kv_store_next_collect(&kv->store) <= now)
        collect_tombstones(kv);
}
