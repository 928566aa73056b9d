/*
 * Floods (docs/internals/decisions/0119-floods.md). Gossip sends each write several times, and carries some 250 a
 * second in the whole cluster. Above that, a writer queues its writes in its log (log.c), and sends them in batches to
 * its neighbours in a spanning tree. Each of them merges a batch, and queues it for its other neighbours.
 *
 * A *target* is a member to which we send. It is only a position in the log, and gets its next batch after the receipt
 * for the last one. So a slow target costs no memory and delays no other. If a target is late, we also send to its
 * neighbours, which would otherwise wait until it is declared failed. If we cannot link to it, they send to it for us.
 *
 * Writes are merged exactly like gossiped ones, and anti-entropy repairs what a flood misses. So no guarantee depends
 * on this file.
 *
 * Timers: the next round of batches; the end of the flood; the wait for a neighbour that has announced more.
 */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv/store/edit.h"

/* With three neighbours this makes 240 batches and receipts a second. A hop adds half of it to the delay. */
#define FLOOD_INTERVAL (25 * BRUIT_MILLISECOND)
/* A target is late after this time, plus twice that of its last receipt. */
#define FLOOD_PATIENCE (200 * BRUIT_MILLISECOND)
/* A target may have had no memory for its receipt. */
#define FLOOD_RESEND_TIME (10 * BRUIT_SECOND)
/* A member's traits may arrive without an event. */
#define FLOOD_CHOICE_TIME BRUIT_SECOND

/* Our neighbours, and those of three late members. */
#define FLOOD_TARGETS_MAX (BR_KV_TREE_DEGREE + 3 * (BR_KV_TREE_DEGREE - 1))
/* Positions of a few rounds. A late member may have confirmed these, and not passed them on. */
#define FLOOD_REWIND 24
#define FLOOD_ACTORS_MAX 65536
#define FLOOD_BATCH_MIN 16384

struct br_kv_target {
    bruit_node node;
    uint32_t batch_size;    /* bytes; 0 while its disk is behind */
    uint64_t position;      /* it has confirmed the log up to here */
    uint64_t awaited;       /* the position behind the batch that is under way; or 0 */
    bruit_time owed_since;  /* it has lacked writes, and confirmed none, since then; or BRUIT_NEVER */
    bruit_time answer_time; /* how long that took the last time */
    bool has_backlog;       /* the last batch was full */
    bool is_late;
};

void br_kv_flood_init(struct br_kv *kv)
{
    kv->flood = (struct br_kv_flood){.due_at = BRUIT_NEVER, .end_at = BRUIT_NEVER, .ahead_until = BRUIT_NEVER};
    br_table_init(&kv->flood.passed_by_actor, kv->alloc);
}

void br_kv_flood_fini(struct br_kv *kv)
{
    struct br_kv_flood *f = &kv->flood;
    br_alloc_free(kv->alloc, f->targets, f->targets == NULL ? 0 : FLOOD_TARGETS_MAX * sizeof *f->targets);
    br_alloc_free(kv->alloc, f->passed, f->passed_capacity * sizeof *f->passed);
    br_table_fini(&f->passed_by_actor);
}

static void plan_flood_round(struct br_kv *kv)
{
    if (kv->flood.targets != NULL)
        kv->flood.due_at = br_time_min(kv->flood.due_at, br_time_add(kv->flood.sent_at, FLOOD_INTERVAL));
}

/* ------------------------------------------------------------------ targets */

static struct br_kv_target *find_flood_target(struct br_kv_target *targets, uint32_t count, bruit_node node)
{
    for (uint32_t i = 0; i < count; i++)
        if (targets[i].node == node)
            return &targets[i];
    return NULL;
}

struct target_choice {
    struct br_kv_target items[FLOOD_TARGETS_MAX];
    uint32_t count;
};

/* A member that is a target already keeps its state. Any other begins at `position`. */
static void choose_target(struct br_kv *kv, struct target_choice *choice, bruit_node node, uint64_t position)
{
    const struct br_kv_target *known = find_flood_target(kv->flood.targets, kv->flood.target_count, node);
    struct br_kv_target fresh = {node, FLOOD_BATCH_MIN, position, .owed_since = BRUIT_NEVER};
    if (choice->count < FLOOD_TARGETS_MAX && find_flood_target(choice->items, choice->count, node) == NULL &&
        bruit_host_link_open(kv->host, node) == 0)
        choice->items[choice->count++] = known != NULL ? *known : fresh;
}

static bool choose_neighbours_of(struct br_kv *kv, struct target_choice *choice, bruit_node node, uint64_t position)
{
    bruit_node neighbours[BR_KV_TREE_DEGREE];
    bool has_memory = br_kv_tree_neighbours(kv, node, neighbours);
    for (size_t i = 0; i < BR_KV_TREE_DEGREE; i++)
        choose_target(kv, choice, neighbours[i], position);
    return has_memory;
}

/* A new neighbour gets the whole log, because the member between us may have ended before it passed that on. */
static void choose_targets(struct br_kv *kv)
{
    struct br_kv_flood *f = &kv->flood;
    struct target_choice choice = {.count = 0};
    if (br_kv_now(kv) < f->choose_at || kv->is_leaving) /* a member that leaves can open no link */
        return;
    f->choose_at = br_time_add(br_kv_now(kv), FLOOD_CHOICE_TIME);
    f->is_possible = br_kv_tree_spans_all(kv);
    if (f->targets == NULL || !choose_neighbours_of(kv, &choice, bruit_member_self(bruit_host_engine(kv->host)), 0))
        return;
    for (const struct br_kv_target *t = choice.items; t < choice.items + choice.count; t++)
        if (t->is_late)
            (void)choose_neighbours_of(kv, &choice, t->node,
                                       t->position > FLOOD_REWIND ? t->position - FLOOD_REWIND : 0);
    if (find_flood_target(choice.items, choice.count, f->stranded_by) == NULL) /* it could never take the name back */
        f->stranded = 0;
    choose_target(kv, &choice, f->stranded, 0);
    for (uint32_t i = 0; i < f->target_count; i++)
        if (find_flood_target(choice.items, choice.count, f->targets[i].node) == NULL)
            bruit_host_link_close(kv->host, f->targets[i].node);
    memcpy(f->targets, choice.items, sizeof choice.items);
    f->target_count = choice.count;
    plan_flood_round(kv);
}

void br_kv_flood_on_members(struct br_kv *kv)
{
    kv->flood.choose_at = 0;
    plan_flood_round(kv);
}

bool br_kv_can_flood(struct br_kv *kv)
{
    choose_targets(kv);
    return kv->flood.is_possible && !kv->is_leaving;
}

bool br_kv_flood_on_link(struct br_kv *kv, bruit_node node)
{
    struct br_kv_target *target = find_flood_target(kv->flood.targets, kv->flood.target_count, node);
    if (target == NULL)
        return false;
    target->awaited = 0; /* the batch may be lost */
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
    if (br_table_count(&f->passed_by_actor) == FLOOD_ACTORS_MAX) { /* a flood may last for months */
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
        f->targets = br_alloc_array(kv->alloc, FLOOD_TARGETS_MAX, sizeof *f->targets);
        f->choose_at = 0;
    }
    f->end_at = br_time_add(br_kv_now(kv), BR_KV_LOG_RETENTION);
    plan_flood_round(kv);
    return f->targets != NULL;
}

bool br_kv_flood_write(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes item)
{
    BR_ASSERT(br_kv_is_exposed(kv, dot));
    return keep_flooding(kv) && advance_passed(kv, dot) &&
           br_kv_log_queue(kv, bruit_member_self(bruit_host_engine(kv->host)), item, 0);
}

/* ------------------------------------------------------------------ sending */

/* The name of a late target to which we have no link, or nothing. */
static struct bruit_bytes name_of_stranded(const struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->flood.target_count; i++) {
        const struct br_kv_target *target = &kv->flood.targets[i];
        if (target->is_late && target->node != kv->flood.stranded && !bruit_host_link_is_up(kv->host, target->node))
            return bruit_member_name(bruit_host_engine(kv->host), target->node);
    }
    return br_bytes_text("");
}

static bool send_in_flood(struct br_kv *kv, bruit_node to, const struct br_writer *w)
{
    if (w->failed || bruit_host_link_send(kv->host, to, br_writer_bytes(w)) != 0)
        return false;
    kv->bytes_out += br_writer_size(w);
    return true;
}

static void begin_flood_batch(const struct br_kv *kv, struct br_writer *w, uint64_t end, bool has_more,
                              struct bruit_bytes stranded)
{
    br_kv_begin_extension(w, BR_KV_FLOOD, br_kv_own_name(kv));
    br_kv_write_number(w, end);
    br_write_u8(w, has_more);
    br_kv_write_from(w, stranded);
}

/* A target whose disk is behind gets empty batches, so that its receipts tell when the disk has caught up. */
static void send_flood_batch(struct br_kv *kv, struct br_kv_target *target)
{
    size_t size;
    if (target->awaited != 0 || !bruit_host_link_is_up(kv->host, target->node) ||
        (kv->is_leaving && !br_kv_flush_lets_fetch(kv, target->node)))
        return;
    uint64_t end = br_kv_log_measure(kv, target->node, target->position, target->batch_size, &size);
    struct br_writer w = br_kv_scratch_writer(kv, 2 * BR_KV_BEGIN_MAX + size);
    target->has_backlog = size > 0 && end < br_kv_log_end(kv);
    bool has_more = end < br_kv_log_end(kv) || (kv->flood.ahead != 0 && kv->flood.ahead != target->node);
    begin_flood_batch(kv, &w, end, has_more, name_of_stranded(kv));
    br_kv_log_copy(kv, target->node, target->position, end, &w);
    if (!send_in_flood(kv, target->node, &w))
        return;
    target->awaited = end;
    br_kv_budget_take(&kv->budget, size);
}

/* A link takes several round trips. Meanwhile the target must not vouch for its store, as it would for a backup. */
static void announce_flood(struct br_kv *kv, bruit_node to)
{
    uint8_t bytes[BR_KV_BEGIN_MAX + 16];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    begin_flood_batch(kv, &w, 0, true, br_bytes_text(""));
    (void)br_kv_send(kv, to, br_writer_bytes(&w)); /* lost: the first batch tells */
}

static void serve_target(struct br_kv *kv, struct br_kv_target *target)
{
    bruit_time now = br_kv_now(kv);
    size_t size;
    br_kv_log_expire(kv); /* after a long pause of this process, it has writes that were replaced long ago */
    target->position = br_kv_log_measure(kv, target->node, target->position, 0, &size);
    bool is_owed = target->position < br_kv_log_end(kv);
    if (is_owed && target->owed_since == BRUIT_NEVER && !bruit_host_link_is_up(kv->host, target->node))
        announce_flood(kv, target->node);
    target->owed_since = is_owed ? br_time_min(target->owed_since, now) : BRUIT_NEVER;
    bruit_time waited = is_owed ? now - target->owed_since : 0;
    bool is_late = waited > FLOOD_PATIENCE + 2 * target->answer_time;
    if (is_late != target->is_late)
        br_kv_flood_on_members(kv);
    target->is_late = is_late;
    if (waited > FLOOD_RESEND_TIME) {
        target->awaited = 0;
        target->owed_since += FLOOD_RESEND_TIME / 2; /* it stays late */
    }
    if (!is_owed)
        return;
    send_flood_batch(kv, target);
    plan_flood_round(kv);
}

/* Batches grow only while they arrive quickly, so that a slow line does not look like a dead one. */
static uint32_t next_flood_batch_size(const struct br_kv_target *target)
{
    uint32_t size = target->batch_size;
    if (target->answer_time > BR_KV_QUICK)
        size /= 2;
    else if (target->has_backlog && size < BR_KV_BULK_MAX)
        size *= 2;
    return size < FLOOD_BATCH_MIN ? FLOOD_BATCH_MIN : size;
}

void br_kv_on_flood_receipt(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_target *target = find_flood_target(kv->flood.targets, kv->flood.target_count, from);
    uint64_t end = br_kv_read_number(r, UINT64_MAX);
    bool is_busy = br_read_u8(r) != 0;
    if (r->failed || target == NULL || end == 0 || end != target->awaited)
        return;
    target->awaited = 0;
    target->position = end > target->position ? end : target->position;
    if (is_busy) {
        target->batch_size = 0;
        return;
    }
    if (target->batch_size != 0) /* else it was busy, and we would wait longer each time before we go round it */
        target->answer_time = br_time_min(br_time_since(target->owed_since, br_kv_now(kv)), BRUIT_SECOND);
    target->owed_since = BRUIT_NEVER;
    target->batch_size = next_flood_batch_size(target);
    if (target->has_backlog)
        serve_target(kv, target);
}

/* ------------------------------------------------------------------ receiving */

static void merge_flooded_write(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_past past[BR_KV_PAST_MAX];
    struct br_kv_write write;
    struct br_kv_merged merged;
    struct bruit_bytes item = br_bytes(r->at, br_reader_left(r));
    br_kv_read_item(r, br_bytes(NULL, 0), &write, past);
    if (r->failed || br_kv_apply_write(kv, &write, &merged) == BRUIT_EINVAL)
        return;
    item.size -= br_reader_left(r);
    if (merged.has_gap)
        br_kv_sync_gap(kv, from, write.dot);
    if (!advance_passed(kv, write.dot) && !merged.is_news)
        return;
    if (write.dot.actor != kv->flood.last_actor) /* one fast writer leaves gossip free for the others */
        (void)br_kv_count_load(kv, item);
    kv->flood.last_actor = write.dot.actor;
    (void)br_kv_log_queue(kv, from, item, br_reader_left(r)); /* without memory, the members behind us see a gap */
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

void br_kv_on_flood(struct br_kv *kv, bruit_node from, struct br_reader *r)
{
    struct br_kv_flood *f = &kv->flood;
    uint8_t receipt[BR_KV_BEGIN_MAX + 16];
    struct br_writer w;
    uint64_t end = br_kv_read_number(r, UINT64_MAX);
    bool has_more = br_read_u8(r) != 0;
    bruit_node stranded = br_kv_peer(kv, br_kv_read_from(r));
    if (r->failed)
        return;
    (void)keep_flooding(kv); /* without memory we only merge */
    note_stranded(kv, from, stranded);
    if (has_more || from == f->ahead) {
        f->ahead = has_more ? from : 0;
        f->ahead_until = has_more ? br_time_add(br_kv_now(kv), BRUIT_SECOND) : BRUIT_NEVER;
    }
    if (br_reader_left(r) >= BR_KV_BULK_MAX / 2) /* waiting for the round would fill no batch any further */
        f->due_at = br_kv_now(kv);
    while (!r->failed && br_reader_left(r) > 0)
        merge_flooded_write(kv, from, r);
    br_kv_loss_on_news(kv);
    br_writer_init(&w, receipt, sizeof receipt);
    br_kv_begin_extension(&w, BR_KV_FLOOD_RECEIPT, br_kv_own_name(kv));
    br_kv_write_number(&w, end);
    /* If kv_rate keeps us from passing the writes on, we must turn late, so that the sender goes round us. */
    br_write_u8(&w, br_kv_disk_is_busy(&kv->disk) || !br_kv_budget_has(&kv->budget, br_kv_now(kv)));
    (void)send_in_flood(kv, from, &w); /* lost: the batch comes again */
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
    if (f->ahead_until <= now) { /* the rest has fallen out of that neighbour's log */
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
    choose_targets(kv);
    for (uint32_t i = 0; i < f->target_count; i++)
        serve_target(kv, &f->targets[i]);
}

void br_kv_flood_verify(const struct br_kv *kv)
{
    const struct br_kv_flood *f = &kv->flood;
    BR_ASSERT(f->end_at != BRUIT_NEVER || (f->targets == NULL && f->passed == NULL));
    BR_ASSERT((f->ahead == 0) == (f->ahead_until == BRUIT_NEVER));
    for (uint32_t i = 0; i < f->target_count; i++) {
        const struct br_kv_target *target = &f->targets[i];
        BR_ASSERT(find_flood_target(f->targets, f->target_count, target->node) == target);
        BR_ASSERT(target->position <= br_kv_log_end(kv));
        BR_ASSERT(target->batch_size <= BR_KV_BULK_MAX);
        BR_ASSERT(target->owed_since == BRUIT_NEVER || f->due_at != BRUIT_NEVER);
    }
}
