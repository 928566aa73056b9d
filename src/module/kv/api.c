/*
 * The functions of <bruit/kv.h>: reading, writing, iterating, watching.
 *
 * A write of ours is checked and memory is reserved. Then it goes into the store and to the disk. When it is durable
 * there (at once without a disk), it is sent to the others and reported to the program.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "codec/catalog/mark.h"
#include "codec/catalog/result.h"
#include "module/kv/core.h"
#include "module/kv_hidden.h"
#include "module/kv_observer.h"
#include "module/kv_version.h"

#include <bruit/tls.h>

#define DOT_SIZE 16
#define NOTIFY_AGAIN (100 * BRUIT_MILLISECOND)

/* ------------------------------------------------------------------ reading */

static bool is_shown(const struct br_kv *kv, const struct br_kv_sibling *sibling)
{
    return !sibling->is_delete && !sibling->is_expired && br_kv_sibling_expires(sibling) > br_kv_now(kv);
}

/*
 * The store holds as many siblings as any member may, because what one member drops is gone for all. A lower
 * options.siblings_max only limits what the program sees and adds.
 */
static uint32_t siblings_shown_max(const struct br_kv *kv)
{
    return kv->options.siblings_max;
}

/*
 * The version of the visible values. The store's own version includes expired values that are not removed yet, so a
 * comparison with "no value" would fail on a key that shows none.
 */
static uint64_t shown_version(const struct br_kv *kv, uint32_t key, uint32_t *count)
{
    const struct br_kv_store *s = &kv->store;
    uint64_t version = 0;
    *count = 0;
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE; i = br_kv_store_next(s, i)) {
        const struct br_kv_sibling *sibling = br_kv_store_sibling(s, i);
        if (!is_shown(kv, sibling))
            continue;
        version ^= br_kv_sibling_hash(br_kv_store_key(s, key)->hash, br_kv_store_dot(s, i), sibling->hlc);
        *count += *count < siblings_shown_max(kv);
    }
    return *count > 0 && version == 0 ? 1 : version;
}

/* The shown sibling of that rank, or BR_KV_NONE. */
static uint32_t shown_sibling(const struct br_kv *kv, uint32_t key, uint32_t rank)
{
    const struct br_kv_store *s = &kv->store;
    uint32_t i = rank < siblings_shown_max(kv) ? br_kv_store_first(s, key) : BR_KV_NONE;
    for (; i != BR_KV_NONE; i = br_kv_store_next(s, i))
        if (is_shown(kv, br_kv_store_sibling(s, i)) && rank-- == 0)
            break;
    return i;
}

/* The dots of all siblings, including hidden ones, so that a write with them replaces all that was read. */
static struct bruit_bytes seen_of(const struct br_kv *kv, uint32_t key)
{
    const struct br_kv_store *s = &kv->store;
    struct br_writer w;
    br_writer_init(&w, kv->seen, DOT_SIZE * BR_KV_SIBLINGS_MAX);
    uint32_t left = siblings_shown_max(kv);
    for (uint32_t i = br_kv_store_first(s, key); i != BR_KV_NONE && left > 0; i = br_kv_store_next(s, i)) {
        struct br_kv_dot dot = br_kv_store_dot(s, i);
        left -= is_shown(kv, br_kv_store_sibling(s, i));
        br_write_u64(&w, dot.actor);
        br_write_u64(&w, dot.counter);
    }
    return br_writer_bytes(&w);
}

static void fill_entry(const struct br_kv *kv, uint32_t key, uint32_t slot, uint32_t rank, struct bruit_kv_entry *out)
{
    BR_ASSERT(br_kv_store_sibling(&kv->store, slot)->key == key);
    const struct br_kv_store *s = &kv->store;
    const struct br_kv_sibling *sibling = br_kv_store_sibling(s, slot);
    struct br_kv_dot dot = br_kv_store_dot(s, slot);
    *out = (struct bruit_kv_entry){.key = br_kv_store_name(s, key),
                                   .value = br_kv_store_value(s, slot),
                                   .owner = br_kv_store_owner(s, slot),
                                   .seen = seen_of(kv, key),
                                   .stamp = sibling->hlc,
                                   .actor = dot.actor,
                                   .counter = dot.counter,
                                   .index = br_kv_store_index(s, slot),
                                   .sibling = rank,
                                   .is_durable = !br_kv_disk_is_failed(&kv->disk) && br_kv_is_exposed(kv, dot)};
    out->version = shown_version(kv, key, &out->sibling_count);
    out->lifetime = (enum bruit_kv_lifetime)sibling->life;
    if (sibling->life == BR_KV_EXPIRES)
        out->ttl = br_time_since(br_kv_now(kv), br_kv_sibling_expires(sibling));
}

/* With options.holds_large_values, the store has values that would not fit into the program's buffers. */
static bool fits_program(const struct br_kv *kv, uint32_t sibling)
{
    return br_kv_store_value(&kv->store, sibling).size <= kv->options.value_max;
}

static uint32_t find_shown_key(const struct br_kv *kv, struct bruit_bytes key)
{
    if (kv == NULL || br_kv_is_reserved(key) || br_kv_is_counter(key))
        return BR_KV_NONE;
    return br_kv_store_find(&kv->store, key);
}

uint32_t br_kv_slot_of(const struct bruit_engine *engine, struct bruit_bytes key)
{
    return find_shown_key(br_kv_of(engine), key);
}

uint64_t br_kv_count_writes(const struct bruit_engine *engine)
{
    const struct br_kv_context *context = &br_kv_of(engine)->store.context;
    uint64_t count = br_kv_archive_count_dots(&context->archive);
    for (uint32_t i = 0; i < context->actor_count; i++) {
        const struct br_kv_actor *actor = &context->actors[context->order[i]];
        if (actor->id != BR_KV_ATTRIBUTE_ACTOR) /* its counters count no writes, and neither does the mark of a fork */
            count += br_kv_actor_is_forked(actor) ? actor->base : br_kv_actor_last(actor);
    }
    return count;
}

uint64_t br_kv_shown_version(const struct bruit_engine *engine, struct bruit_bytes key)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint32_t slot = find_shown_key(kv, key), count;
    return slot == BR_KV_NONE ? 0 : shown_version(kv, slot, &count);
}

uint32_t br_kv_writer_of(const struct bruit_engine *engine, const struct bruit_kv_entry *entry)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint32_t key = find_shown_key(kv, entry->key);
    struct br_kv_dot dot = {entry->actor, entry->counter};
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(&kv->store, key, dot);
    if (at == BR_KV_NONE)
        return 0;
    const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(&kv->store, at));
    if (entry->owner.size > 0 && pending != NULL && br_kv_read_owner_life(pending->past, pending->count, dot).is_writer)
        return br_kv_hash_writer(entry->owner);
    return br_kv_store_writer(&kv->store, at);
}

uint32_t br_kv_next_writer(const struct bruit_engine *engine, uint32_t *position)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint32_t writer = 0;
    while (kv != NULL && writer == 0 && *position < kv->store.context.actor_count)
        writer = kv->store.context.actors[kv->store.context.order[(*position)++]].writer;
    return writer;
}

int bruit_kv_get(const struct bruit_engine *engine, struct bruit_bytes key, uint32_t sibling,
                 struct bruit_kv_entry *out)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint32_t slot = find_shown_key(kv, key);
    uint32_t at = slot == BR_KV_NONE ? BR_KV_NONE : shown_sibling(kv, slot, sibling);
    if (at == BR_KV_NONE)
        return BRUIT_ENOENT;
    if (!fits_program(kv, at))
        return BRUIT_ETOOBIG;
    fill_entry(kv, slot, at, sibling, out);
    return 0;
}

typedef uint32_t walk_fn(const struct br_kv_store *s, struct bruit_bytes after, bool or_equal);

/* The first key of programs that begins with `prefix` and is greater than `after`, or BR_KV_NONE. */
static uint32_t next_key_below(const struct br_kv_store *s, walk_fn *step, struct bruit_bytes prefix,
                               struct bruit_bytes after)
{
    bool from_start = br_bytes_compare(after, prefix) < 0;
    uint32_t key = step(s, from_start ? prefix : after, from_start);
    if (key != BR_KV_NONE && br_kv_is_counter(br_kv_store_name(s, key)))
        key = step(s, br_bytes_text(BR_KV_COUNTERS_END), true);
    if (key != BR_KV_NONE && br_kv_is_reserved(br_kv_store_name(s, key)))
        key = step(s, br_bytes_text(BR_KV_RESERVED_END), true);
    return key != BR_KV_NONE && br_bytes_has_prefix(br_kv_store_name(s, key), prefix) ? key : BR_KV_NONE;
}

void br_kv_list_catalog_keys(struct bruit_engine *engine)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv != NULL)
        kv->lists_catalog = true;
}

/* A program that lists or watches its keys does not mean external services and marks, unless its prefix says so. */
static bool hides_catalog_keys(const struct br_kv *kv, struct bruit_bytes prefix)
{
    return !kv->lists_catalog && !br_bytes_has_prefix(prefix, br_bytes_text(BR_KV_CATALOG));
}

/* Returns the winner of the first key that shows below `prefix` and after `after`, and sets `key`; or BR_KV_NONE. */
static uint32_t next_shown_winner(const struct br_kv *kv, struct bruit_bytes prefix, struct bruit_bytes after,
                                  bool hides_catalog, uint32_t *key)
{
    const struct br_kv_store *s = &kv->store;
    while ((*key = next_key_below(s, br_kv_store_walk_shown, prefix, after)) != BR_KV_NONE) {
        uint32_t winner = shown_sibling(kv, *key, 0);
        after = br_kv_store_name(s, *key);
        if (winner != BR_KV_NONE && fits_program(kv, winner) && !(hides_catalog && br_kv_is_of_catalog(after)))
            return winner;
    }
    return BR_KV_NONE;
}

bool bruit_kv_list(const struct bruit_engine *engine, struct bruit_bytes prefix, struct bruit_bytes after,
                   struct bruit_kv_entry *out)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint32_t key,
        winner = kv == NULL ? BR_KV_NONE : next_shown_winner(kv, prefix, after, hides_catalog_keys(kv, prefix), &key);
    if (winner != BR_KV_NONE)
        fill_entry(kv, key, winner, 0, out);
    return winner != BR_KV_NONE;
}

struct bruit_bytes br_kv_next_shown(const struct br_kv *kv, struct bruit_bytes prefix, struct bruit_bytes after)
{
    uint32_t key;
    bool is_found = next_shown_winner(kv, prefix, after, false, &key) != BR_KV_NONE;
    return is_found ? br_kv_store_name(&kv->store, key) : br_bytes(NULL, 0);
}

struct bruit_bytes br_kv_shown_value(const struct br_kv *kv, struct bruit_bytes key)
{
    uint32_t slot = find_shown_key(kv, key), winner = slot == BR_KV_NONE ? BR_KV_NONE : shown_sibling(kv, slot, 0);
    return winner == BR_KV_NONE ? br_bytes(NULL, 0) : br_kv_store_value(&kv->store, winner);
}

/* Is this a hidden value of another owner that may become visible again? It will not if its owner now runs under
 * another run ID. */
static bool is_hidden_for_another(const struct br_kv *kv, uint32_t slot)
{
    const struct br_kv_sibling *value = br_kv_store_sibling(&kv->store, slot);
    return value->key != BR_KV_NONE && value->life == BR_KV_OWNED && value->is_expired &&
           !br_bytes_equal(br_kv_store_owner(&kv->store, slot), br_kv_own_name(kv)) &&
           !br_kv_ephemeral_is_outlived(kv, slot);
}

uint64_t br_kv_count_hidden(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint64_t count = 0;
    for (uint32_t i = 0; kv != NULL && kv->store.hidden.count > 0 && i < kv->store.siblings.used; i++)
        count += is_hidden_for_another(kv, i);
    return count;
}

uint64_t br_kv_count_reserved(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv == NULL ? 0 : kv->store.reserved.live_keys;
}

uint64_t br_kv_count_returning(const struct bruit_engine *engine, struct bruit_bytes prefix)
{
    const struct br_kv *kv = br_kv_of(engine);
    uint64_t count = 0;
    for (uint32_t i = 0; kv != NULL && kv->store.hidden.count > 0 && i < kv->store.siblings.used; i++) {
        if (!is_hidden_for_another(kv, i))
            continue;
        struct bruit_bytes key = br_kv_store_name(&kv->store, br_kv_store_sibling(&kv->store, i)->key);
        bruit_node owner = bruit_member_find(engine, br_kv_store_owner(&kv->store, i));
        struct bruit_member member;
        count += br_bytes_has_prefix(key, prefix) && bruit_member_get(engine, owner, &member) == 0 &&
                 (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT);
    }
    return count;
}

/* ------------------------------------------------------------------ checking a write */

/* We refuse to write for an owner whose run ID we have not learnt yet. The value would name no run ID, and the
 * owner might delete it as that of an earlier process. */
static bool knows_owner(struct br_kv *kv, struct bruit_bytes owner)
{
    bruit_node node = bruit_member_find(bruit_host_engine(kv->host), owner);
    return node != 0 && br_host_meet(kv->host, node);
}

static int check_how(struct br_kv *kv, const struct bruit_kv_write *how)
{
    if (how->struct_size != sizeof *how || how->seen.size % DOT_SIZE != 0 ||
        how->seen.size > (size_t)DOT_SIZE * BR_KV_SIBLINGS_MAX || how->ack > BRUIT_KV_ACK_MAX ||
        how->ack_zones > BRUIT_KV_ACK_MAX)
        return BRUIT_EINVAL;
    if ((unsigned)how->mode > BRUIT_KV_SEEN || (unsigned)how->lifetime > BRUIT_KV_OWNED ||
        how->policy > BRUIT_KV_SAFE_IN_SERIES)
        return BRUIT_EINVAL;
    if (how->lifetime == BRUIT_KV_EXPIRES && (how->ttl < BRUIT_MILLISECOND || how->ttl > BR_KV_TTL_MAX))
        return BRUIT_EINVAL;
    if (how->lifetime == BRUIT_KV_OWNED && how->owner.size > 0 && !knows_owner(kv, how->owner))
        return BRUIT_ENOENT;
    return 0;
}

/* ------------------------------------------------------------------ writing */

/* A hidden ephemeral value becomes visible again when its owner returns, so a delete must remove it too. */
static bool has_hidden_owned_value(const struct br_kv_store *s, uint32_t key)
{
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_first(s, key);
    while (at != BR_KV_NONE && br_kv_store_sibling(s, at)->life != BR_KV_OWNED)
        at = br_kv_store_next(s, at);
    return at != BR_KV_NONE;
}

static bool is_deletable(const struct br_kv *kv, uint32_t key)
{
    return key != BR_KV_NONE && (shown_sibling(kv, key, 0) != BR_KV_NONE || has_hidden_owned_value(&kv->store, key));
}

bool br_kv_is_deletable(const struct bruit_engine *engine, struct bruit_bytes key)
{
    const struct br_kv *kv = br_kv_of(engine);
    return is_deletable(kv, find_shown_key(kv, key));
}

struct bruit_bytes br_kv_next_deletable(const struct bruit_engine *engine, struct bruit_bytes prefix,
                                        struct bruit_bytes after)
{
    const struct br_kv *kv = br_kv_of(engine);
    for (uint32_t key;
         kv != NULL && (key = next_key_below(&kv->store, br_kv_store_walk, prefix, after)) != BR_KV_NONE;) {
        after = br_kv_store_name(&kv->store, key);
        if (is_deletable(kv, key))
            return after;
    }
    return br_bytes(NULL, 0);
}

static int compare_version(const struct br_kv *kv, struct bruit_bytes key, const struct bruit_kv_write *how,
                           bool is_delete)
{
    if (how->mode != BRUIT_KV_COMPARE && !is_delete)
        return 0;
    uint32_t slot = br_kv_store_find(&kv->store, key), count = 0;
    uint64_t version = slot == BR_KV_NONE ? 0 : shown_version(kv, slot, &count);
    if (how->mode == BRUIT_KV_COMPARE && br_kv_catchup_is_awaited(kv))
        return BRUIT_EBUSY;
    if (how->mode == BRUIT_KV_COMPARE && how->version != version)
        return BRUIT_ECHANGED;
    if (is_delete && how->mode != BRUIT_KV_SEEN && !is_deletable(kv, slot))
        return BRUIT_ENOENT;
    return 0;
}

static void read_seen(struct bruit_bytes seen, struct br_kv_dot *dots)
{
    BR_ASSERT(seen.size <= (size_t)DOT_SIZE * BR_KV_SIBLINGS_MAX);
    struct br_reader r;
    br_reader_init(&r, seen);
    for (size_t i = 0; i < seen.size / DOT_SIZE; i++) {
        dots[i].actor = br_read_u64(&r);
        dots[i].counter = br_read_u64(&r);
    }
}

static bool are_dots(const struct br_kv_dot *dots, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (dots[i].counter == 0 || dots[i].counter > BR_KV_COUNTER_MAX || dots[i].actor == BR_KV_ATTRIBUTE_ACTOR)
            return false;
    return true;
}

/* Would a write that replaces these dots leave the key with more values than before, and than the program allows? */
static bool adds_too_many(const struct br_kv *kv, const struct br_kv_put *put)
{
    uint32_t key = br_kv_store_find(&kv->store, put->key);
    if (key == BR_KV_NONE || br_kv_store_live_count(&kv->store, key) < siblings_shown_max(kv))
        return false;
    for (uint32_t i = 0; i < put->replaces_count; i++)
        if (br_kv_store_find_dot(&kv->store, key, put->replaces[i]) != BR_KV_NONE)
            return false;
    return true;
}

/*
 * The attribute of the writer takes 19 bytes in each message. A member's own ephemeral value names it anyway. Of the
 * agents' records, users ask only who has changed a mark or an external service.
 */
static bool needs_writer(const struct br_kv_put *put)
{
    if (br_bytes_has_prefix(put->key, br_bytes_text(BR_KV_OF_AGENTS)))
        return br_bytes_has_prefix(put->key, br_bytes_text(BR_KV_EXTERNAL)) ||
               br_bytes_has_prefix(put->key, br_bytes_text(BR_MARK_PREFIX));
    return !put->owner_life.is_writer;
}

static int write_key(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, bool is_delete,
                     const struct bruit_kv_write *how, struct br_kv_waiter waiter)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    read_seen(how->seen, dots);
    if (how->mode == BRUIT_KV_SEEN && !are_dots(dots, how->seen.size / DOT_SIZE))
        return BRUIT_EINVAL;
    struct br_kv_put put = {.key = key,
                            .value = value,
                            .is_delete = is_delete,
                            .hlc = br_kv_actor_stamp(kv),
                            .replaces_all = how->mode != BRUIT_KV_SEEN,
                            .replaces = dots};
    if (how->mode == BRUIT_KV_SEEN)
        put.replaces_count = (uint32_t)(how->seen.size / DOT_SIZE);
    if (!is_delete && !put.replaces_all && adds_too_many(kv, &put))
        return BRUIT_EFULL;
    if (!is_delete) {
        put.life = (enum br_kv_life)how->lifetime;
        put.ttl_ms = how->lifetime == BRUIT_KV_EXPIRES ? how->ttl / BRUIT_MILLISECOND : 0;
        if (how->lifetime == BRUIT_KV_OWNED) {
            put.owner = how->owner.size > 0 ? how->owner : br_kv_own_name(kv);
            put.owner_life = br_kv_life_of_owner(kv, put.owner);
        }
    }
    put.writer = needs_writer(&put) ? kv->writer : 0;
    return br_kv_put_awaited(kv, &put, waiter);
}

/* A delete counts as that of an ephemeral key if the key has values, and all of them have an owner. */
static bool is_ephemeral_write(const struct br_kv *kv, struct bruit_bytes key, bool is_delete,
                               const struct bruit_kv_write *how)
{
    const struct br_kv_store *s = &kv->store;
    if (!is_delete || s->owned_count == 0)
        return !is_delete && how->lifetime == BRUIT_KV_OWNED;
    uint32_t slot = br_kv_store_find(s, key);
    if (!has_hidden_owned_value(s, slot))
        return false;
    for (uint32_t i = br_kv_store_first(s, slot); i != BR_KV_NONE; i = br_kv_store_next(s, i))
        if (br_kv_store_sibling(s, i)->life != BR_KV_OWNED && is_shown(kv, br_kv_store_sibling(s, i)))
            return false;
    return true;
}

/* Opens the request of a write, if the caller wants one and has something to wait for. Returns 0 or BRUIT_EFULL. */
static int open_waiter(struct br_kv *kv, const struct bruit_kv_write *how, struct br_kv_awaited awaited,
                       bool wants_request, struct br_kv_waiter *out)
{
    *out = (struct br_kv_waiter){.copy_time = awaited.needs_copy ? awaited.timeout : 0,
                                 .awaits_copy = awaited.needs_copy && how->policy == BRUIT_KV_SAFE && wants_request};
    bool has_wait = out->awaits_copy || awaited.ack > 1 || how->ack_zones > 0 || kv->disk.state != BR_KV_DISK_NONE;
    if (!wants_request || (how->policy != BRUIT_KV_AT_ONCE && !has_wait))
        return 0;
    out->request = out->awaits_copy ? br_kv_request_new_for_copy(kv, awaited.timeout)
                                    : br_kv_request_new(kv, awaited.ack, how->ack_zones, awaited.timeout);
    return out->request == 0 ? BRUIT_EFULL : 0;
}

int br_kv_write_key(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, bool is_delete,
                    const struct bruit_kv_write *how, uint32_t *request)
{
    static const struct bruit_kv_write plain = {.struct_size = sizeof plain};
    if (how == NULL)
        how = &plain;
    if (kv->is_leaving && !br_kv_is_counter(key)) /* a stop may still owe its batch of counters */
        return BRUIT_ECLOSED;
    if (bruit_tls_is_revoked(bruit_host_engine(kv->host)))
        return BRUIT_EREVOKED;
    int status = br_kv_is_reserved(key) ? BRUIT_EINVAL : check_how(kv, how);
    if (status == 0)
        status =
            is_delete && key.size > 0 && key.size <= BRUIT_KV_KEY_MAX ? 0 : br_kv_check_limits(kv, key, value, NULL, 0);
    if (status != 0)
        return status;
    bool is_ephemeral = is_ephemeral_write(kv, key, is_delete, how), is_owed = !br_is_key_of_checkers(key);
    struct br_kv_awaited awaited = {.ack = how->ack, .timeout = how->ack_timeout};
    struct br_kv_waiter waiter;
    if (how->policy != BRUIT_KV_AT_ONCE)
        status = br_kv_safe_await_sync(kv, how, is_ephemeral);
    if (status == 0)
        status = compare_version(kv, key, how, is_delete);
    if (status == BRUIT_ENOENT && how->policy == BRUIT_KV_SAFE)
        return br_kv_safe_miss_key(kv, key, how);
    if (status == 0 && how->policy != BRUIT_KV_AT_ONCE)
        status = br_kv_safe_admit(kv, how, is_ephemeral, &awaited);
    if (status == 0)
        status = open_waiter(kv, how, awaited, request != NULL, &waiter);
    if (status != 0)
        return status;
    if (request != NULL)
        *request = waiter.request;
    status = write_key(kv, key, value, is_delete, how, waiter);
    if (status != 0) {
        br_kv_request_drop(kv, waiter.request);
        return status;
    }
    kv->writes++;
    if (is_owed)
        br_kv_flush_on_write(kv, is_ephemeral);
    return 0;
}

static int write_local(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value, bool is_delete,
                       const struct bruit_kv_write *how, uint32_t *request, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return br_module_missing(engine, &bruit_kv_module);
    bruit_host_input(kv->host, now);
    return br_kv_is_counter(key) ? BRUIT_EINVAL : br_kv_write_key(kv, key, value, is_delete, how, request);
}

int bruit_kv_put(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value,
                 const struct bruit_kv_write *how, uint32_t *request, bruit_time now)
{
    return write_local(engine, key, value, false, how, request, now);
}

int bruit_kv_delete(struct bruit_engine *engine, struct bruit_bytes key, const struct bruit_kv_write *how,
                    uint32_t *request, bruit_time now)
{
    return write_local(engine, key, br_bytes(NULL, 0), true, how, request, now);
}

void bruit_kv_forget(struct bruit_engine *engine, uint32_t request)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv != NULL)
        br_kv_request_drop(kv, request);
}

int bruit_kv_done_read(const struct bruit_event *event, struct bruit_kv_done *out)
{
    if (event->type != BRUIT_EVENT_KV_DONE || event->data.size != sizeof *out)
        return BRUIT_EINVAL;
    memcpy(out, event->data.data, sizeof *out);
    return 0;
}

/* ------------------------------------------------------------------ watching */

/* Emits one event until the program reads changes. The event is added even to a full queue, because there may be
 * no later change that would wake the program. */
void br_kv_notify_watchers(struct br_kv *kv)
{
    kv->notify_at = BRUIT_NEVER;
    if (kv->is_change_notified || br_kv_store_cursor(&kv->store) == kv->change_notified)
        return;
    if (br_host_conclude(kv->host, &(struct bruit_event){.type = BRUIT_EVENT_KV_CHANGED}) == 0)
        kv->is_change_notified = true;
    else
        kv->notify_at = br_time_add(br_kv_now(kv), NOTIFY_AGAIN);
}

void br_kv_observe(struct bruit_engine *engine, br_kv_observer_fn on_change, void *context)
{
    struct br_kv *kv = br_kv_of(engine);
    BR_ASSERT(on_change == NULL || kv->store.observer.on_change == NULL);
    kv->store.observer = (struct br_kv_observer){on_change, context};
}

bool bruit_kv_next_change(struct bruit_engine *engine, uint64_t cursor, struct bruit_bytes prefix,
                          struct bruit_kv_change *out)
{
    struct br_kv *kv = br_kv_of(engine);
    *out = (struct bruit_kv_change){.cursor = cursor};
    if (kv == NULL)
        return false;
    const struct br_kv_store *s = &kv->store;
    uint64_t newest = kv->change_base + br_kv_store_cursor(s), at = cursor - kv->change_base;
    struct br_kv_change change;
    int status = cursor < kv->change_base || cursor > newest ? BRUIT_ERESET : 0;
    kv->is_change_notified = false;
    kv->change_notified = br_kv_store_cursor(s);
    while (status == 0 && (status = br_kv_store_change(s, &at, &change)) == 0) {
        out->cursor = kv->change_base + at;
        out->key = br_kv_store_name(s, change.key);
        bool hides = br_kv_is_of_catalog(out->key) && (br_kv_is_counter(out->key) || hides_catalog_keys(kv, prefix));
        if (br_bytes_has_prefix(out->key, prefix) && !hides)
            return true;
    }
    out->key = br_bytes(NULL, 0);
    if (status != BRUIT_ERESET)
        return false;
    out->cursor = newest;
    out->is_gap = true;
    return true;
}

/* ------------------------------------------------------------------ statistics */

static uint64_t count_peers(const struct br_kv *kv)
{
    uint64_t count = 0;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        count++;
    return count;
}

int bruit_kv_stat(const struct bruit_engine *engine, struct bruit_kv_stat *out)
{
    const struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    const struct br_kv_store *s = &kv->store;
    *out = (struct bruit_kv_stat){.keys = s->live_keys - s->reserved.live_keys - s->counters.usage.keys,
                                  .values = s->live_siblings - s->reserved.live_siblings - s->counters.live_siblings,
                                  .tombstones = s->tombstone_count,
                                  .bytes = br_kv_store_live_bytes(s),
                                  .actors = s->context.actor_count,
                                  .root = br_kv_store_root(s),
                                  .actor = s->actor,
                                  .counter = s->counter,
                                  .change = kv->change_base + br_kv_store_cursor(s),
                                  .peers = count_peers(kv),
                                  .synced_at = kv->sync.equal_at,
                                  .is_failed = br_kv_disk_is_failed(&kv->disk),
                                  .writes = kv->writes,
                                  .merged = kv->merged,
                                  .syncs = kv->sync.count,
                                  .resets = kv->resets,
                                  .forks = kv->forks,
                                  .has_given_up = br_kv_catchup_has_given_up(kv),
                                  .archived = s->context.archive.count,
                                  .clock_ahead = kv->clock_ahead,
                                  .bytes_out = kv->bytes_out,
                                  .bytes_in = kv->bytes_in,
                                  .requests = kv->requests.count};
    br_kv_health_report(kv, out);
    if (out->peers == 0)
        out->sync = BRUIT_KV_ALONE;
    return 0;
}
