/*
 * Floods (docs/internals/decisions/0119-floods.md). Gossip sends each write several times, and carries some 250 a
 * second in the whole cluster. Above that, a writer queues its writes in its log (log.c), and sends them in batches to
 * its neighbours in a spanning tree. Each of them merges a batch, and queues it for its other neighbours.
 *
 * A cluster with zones floods every write, and has a tree in each zone (0134-writes-by-zone.md). targets.c chooses to
 * whom we send, and batches.c sends.
 *
 * Writes are merged exactly like gossiped ones, and anti-entropy repairs what a flood misses. So no guarantee depends
 * on this file.
 *
 * Timers: the next round of batches; the end of the flood; the wait for a neighbour that has announced more.
 */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/replication/targets.h"
#include "module/kv/store/edit.h"

#define FLOOD_ACTORS_MAX 65536

void br_kv_flood_init(struct br_kv *kv)
{
    kv->flood = (struct br_kv_flood){.due_at = BRUIT_NEVER, .end_at = BRUIT_NEVER, .ahead_until = BRUIT_NEVER};
    br_table_init(&kv->flood.passed_by_actor, kv->alloc);
}

void br_kv_flood_fini(struct br_kv *kv)
{
    struct br_kv_flood *f = &kv->flood;
    for (uint32_t i = 0; i < f->target_count; i++)
        br_kv_target_fini(kv, &f->targets[i]);
    br_alloc_free(kv->alloc, f->targets, f->targets == NULL ? 0 : BR_KV_TARGETS_MAX * sizeof *f->targets);
    br_alloc_free(kv->alloc, f->passed, f->passed_capacity * sizeof *f->passed);
    br_table_fini(&f->passed_by_actor);
}

void br_kv_flood_plan_round(struct br_kv *kv)
{
    if (kv->flood.targets != NULL)
        kv->flood.due_at = br_time_min(kv->flood.due_at, br_time_add(kv->flood.sent_at, BR_KV_FLOOD_INTERVAL));
}

bool br_kv_flood_is_loaded(const struct br_kv *kv)
{
    const struct br_kv_pace *shared = &kv->paces.shared;
    return shared->is_burst && shared->busy_until > br_kv_now(kv);
}

void br_kv_flood_on_members(struct br_kv *kv)
{
    kv->flood.choose_at = 0;
    br_kv_flood_plan_round(kv);
}

bool br_kv_can_flood(struct br_kv *kv)
{
    br_kv_targets_choose(kv);
    return kv->flood.is_possible && !kv->is_leaving;
}

bool br_kv_floods_by_zone(struct br_kv *kv)
{
    return br_kv_can_flood(kv) && kv->flood.contact_count > 0;
}

bool br_kv_flood_on_link(struct br_kv *kv, bruit_node node)
{
    struct br_kv_target *target = br_kv_target_find(kv, node);
    if (target == NULL)
        return false;
    for (uint32_t i = 0; i < target->flight_count; i++)
        if (target->flights[i].datagrams == 0) /* an earlier link may have lost this batch */
            br_kv_target_rewind(target, target->position);
    kv->flood.due_at = br_kv_now(kv);
    return true;
}

/* ------------------------------------------------------------------ queueing */

struct passed_actor {
    const struct br_kv_dot *passed;
    uint64_t actor;
};

static bool is_passed_actor(const void *context, uint32_t index)
{
    const struct passed_actor *wanted = context;
    return wanted->passed[index].actor == wanted->actor;
}

static uint64_t hash_of_flood_actor(const struct br_kv *kv, uint64_t actor)
{
    return br_kv_table_hash(&kv->store, br_bytes((const uint8_t *)&actor, sizeof actor));
}

static struct br_kv_dot *find_passed(const struct br_kv *kv, uint64_t actor)
{
    struct passed_actor wanted = {kv->flood.passed, actor};
    uint32_t at = br_table_find(&kv->flood.passed_by_actor, hash_of_flood_actor(kv, actor), is_passed_actor, &wanted);
    return at == BR_TABLE_NONE ? NULL : &kv->flood.passed[at];
}

bool br_kv_flood_has_actor(const struct br_kv *kv, uint64_t actor)
{
    return find_passed(kv, actor) != NULL;
}

static struct br_kv_dot *add_passed(struct br_kv *kv, uint64_t actor)
{
    struct br_kv_flood *f = &kv->flood;
    /* A flood may last for months, so we start anew before the table grows without bound. */
    if (br_table_count(&f->passed_by_actor) == FLOOD_ACTORS_MAX) {
        br_table_fini(&f->passed_by_actor);
        br_table_init(&f->passed_by_actor, kv->alloc);
    }
    uint32_t at = br_table_count(&f->passed_by_actor);
    struct br_kv_dot *passed = br_array_reserve(kv->alloc, f->passed, &f->passed_capacity, at + 1, sizeof *passed);
    f->passed = passed != NULL ? passed : f->passed;
    if (passed == NULL || br_table_reserve(&f->passed_by_actor, 1) != 0)
        return NULL;
    br_table_insert(&f->passed_by_actor, hash_of_flood_actor(kv, actor), at);
    passed[at] = (struct br_kv_dot){.actor = actor};
    return &passed[at];
}

/*
 * Is this write later than all that we have queued of its actor? The store cannot tell whether to pass a write on: it
 * may have got the write by anti-entropy, or have no room for it, and the members behind us still need it.
 */
static bool advance_passed(struct br_kv *kv, struct br_kv_dot dot)
{
    struct br_kv_dot *passed = find_passed(kv, dot.actor);
    if ((passed == NULL && (passed = add_passed(kv, dot.actor)) == NULL) || dot.counter <= passed->counter)
        return false;
    passed->counter = dot.counter;
    return true;
}

/* Begins the flood, or prolongs it. Returns false without memory. */
static bool keep_flooding(struct br_kv *kv)
{
    struct br_kv_flood *f = &kv->flood;
    if (f->targets == NULL) {
        f->targets = br_alloc_array(kv->alloc, BR_KV_TARGETS_MAX, sizeof *f->targets);
        f->choose_at = 0;
    }
    f->end_at = br_time_add(br_kv_now(kv), BR_KV_LOG_RETENTION);
    br_kv_flood_plan_round(kv);
    return f->targets != NULL;
}

/*
 * Without load we send at once, or a single write would be slower than by gossip. We close the segment, so that
 * later writes do not make it too large for a datagram.
 */
static void hurry_flood(struct br_kv *kv)
{
    if (br_kv_flood_is_loaded(kv) || kv->flood.targets == NULL)
        return;
    kv->flood.due_at = br_kv_now(kv);
    kv->log.sent = br_kv_log_end(kv);
}

bool br_kv_flood_write(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes item)
{
    BR_ASSERT(br_kv_is_exposed(kv, dot));
    if (!keep_flooding(kv) || !advance_passed(kv, dot) || !br_kv_log_queue(kv, br_kv_self(kv), item, 0))
        return false;
    if (kv->flood.contact_count > 0 && br_kv_fits_datagram(kv, item))
        hurry_flood(kv);
    return true;
}

/* ------------------------------------------------------------------ receiving */

static void merge_flooded_write(struct br_kv *kv, bruit_node from, uint64_t adopted, struct br_reader *r)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    struct br_kv_merged merged;
    struct bruit_bytes item = br_bytes(r->at, br_reader_left(r));
    br_kv_read_item(r, br_bytes(NULL, 0), &write, past);
    if (r->failed || br_kv_apply_write(kv, &write, &merged) == BRUIT_EINVAL || from == 0)
        return;
    item.size -= br_reader_left(r);
    if (merged.has_gap)
        br_kv_sync_gap(kv, from, write.dot);
    bool is_adopted = adopted != 0 && write.dot.actor == adopted;
    if (!advance_passed(kv, write.dot) && !merged.is_news && !is_adopted)
        return;
    bruit_node source = is_adopted ? br_kv_self(kv) : from;
    /*
     * We count only changes of the writer as load, or one fast writer would make all others flood, although gossip
     * is free for them.
     */
    if (write.dot.actor != kv->flood.last_actor)
        (void)br_kv_count_load(kv, item);
    kv->flood.last_actor = write.dot.actor;
    (void)br_kv_log_queue(kv, source, item, br_reader_left(r)); /* without memory, the members behind us see a gap */
}

static void note_stranded(struct br_kv *kv, bruit_node from, bruit_node stranded)
{
    struct br_kv_flood *f = &kv->flood;
    if (stranded == f->stranded || (f->stranded != 0 && from != f->stranded_by))
        return;
    f->stranded = stranded;
    f->stranded_by = from;
    br_kv_flood_on_members(kv);
}

void br_kv_on_flood(struct br_kv *kv, bruit_node from, bool is_on_link, uint64_t adopted, struct br_reader *r)
{
    struct br_kv_flood *f = &kv->flood;
    uint64_t end = br_kv_read_number(r, UINT64_MAX);
    bool has_more = br_read_u8(r) != 0;
    bruit_node stranded = br_kv_peer(kv, br_read_short(r));
    while (from == 0 && !r->failed && br_reader_left(r) > 0)
        merge_flooded_write(kv, 0, 0, r);
    if (r->failed || from == 0)
        return;
    (void)keep_flooding(kv); /* without memory we only merge */
    note_stranded(kv, from, stranded);
    if (has_more || (from == f->ahead && end != 0)) {
        bruit_time latest = end == 0 ? f->ahead_until : BRUIT_NEVER; /* only a batch renews our patience */
        f->ahead = has_more ? from : 0;
        f->ahead_until = has_more ? br_time_min(br_time_add(br_kv_now(kv), BRUIT_SECOND), latest) : BRUIT_NEVER;
    }
    /* We pass a large batch on at once: waiting for the round would only delay it. */
    if (br_reader_left(r) >= BR_KV_BULK_MAX / 2)
        f->due_at = br_kv_now(kv);
    while (!r->failed && br_reader_left(r) > 0)
        merge_flooded_write(kv, from, adopted, r);
    br_kv_loss_on_news(kv);
    if (!is_on_link)
        hurry_flood(kv);
    if (end != 0)
        br_kv_flood_send_receipt(kv, from, end, is_on_link);
}

/* ------------------------------------------------------------------ time */

bruit_time br_kv_flood_deadline(const struct br_kv *kv)
{
    return br_time_min(kv->flood.due_at, br_time_min(kv->flood.end_at, kv->flood.ahead_until));
}

static void end_flood(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->flood.target_count; i++)
        bruit_host_link_close(kv->host, kv->flood.targets[i].node);
    br_kv_flood_fini(kv);
    br_kv_flood_init(kv);
}

void br_kv_flood_tick(struct br_kv *kv)
{
    struct br_kv_flood *f = &kv->flood;
    bruit_time now = br_kv_now(kv);
    /* The neighbour has announced more, and sent nothing. Its log may have dropped the writes, so we compare. */
    if (f->ahead_until <= now) {
        br_kv_sync_soon(kv, f->ahead, 0);
        f->ahead = 0;
        f->ahead_until = BRUIT_NEVER;
    }
    if (f->end_at <= now)
        end_flood(kv);
    if (f->due_at > now)
        return;
    f->sent_at = now;
    f->due_at = BRUIT_NEVER;
    br_kv_targets_choose(kv);
    br_kv_targets_choose_detour(kv);
    for (uint32_t i = 0; i < f->target_count; i++)
        br_kv_target_serve(kv, &f->targets[i]);
}

void br_kv_flood_verify(const struct br_kv *kv)
{
    const struct br_kv_flood *f = &kv->flood;
    BR_ASSERT(f->end_at != BRUIT_NEVER || (f->targets == NULL && f->passed == NULL));
    BR_ASSERT((f->ahead == 0) == (f->ahead_until == BRUIT_NEVER));
    for (uint32_t i = 0; i < f->target_count; i++) {
        const struct br_kv_target *target = &f->targets[i];
        BR_ASSERT(br_kv_target_find(kv, target->node) == target);
        BR_ASSERT(target->position <= br_kv_log_end(kv));
        BR_ASSERT(target->batch_size <= BR_KV_BULK_MAX);
        BR_ASSERT(br_kv_target_confirmed(target) <= target->position);
        BR_ASSERT(target->owed_since == BRUIT_NEVER || f->due_at != BRUIT_NEVER);
    }
}
