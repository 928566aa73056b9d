/*
 * Replicated key-value state as a module: its table, its options and its hooks. core.h lists the other files.
 *
 * Timers, which exist only when needed:
 *   compare      every sync_interval, with random variation, while there are peers; earlier after a new peer or a gap
 *   catch up     rounds of pings after a start, and the time to give up
 *   repeat       a question of a comparison without an answer
 *   serve        questions that wait for the budget
 *   requests     missing acknowledgements, and the timeout of a request
 *   safe writes  the next batch or round of second copies; the end of a writer's wait
 *   alarms       values that expire or have been hidden for long; tombstones to remove
 *   owned        the next walk over the owned values
 *   load         batches of a flood, pulls, offers, and the expiry of the log
 *   silence      pings after a sign of a short cut; a digest to our successor after the last change
 *   watchers     repeats the event of a change that has found no memory
 *   backlog      ends old broadcasts
 *   counters     the next batch of adds
 *   full         repeats the notice that we refuse writes
 */
#include "module/kv/core.h"

#include "base/bytes.h"
#include "base/check.h"
#include "module/kv_hidden.h"
#include "module/search.h"

/* Keeps the size of all runs within 32 bits. */
#define RUN_KEYS_MAX (1u << 25)

#define RING_ITEMS_KEPT 64
#define SCRATCH_KEPT 16384
/* The index of dots stays so long after stores last differed. */
#define INDEX_KEPT (20 * BRUIT_SECOND)

/* Gossip repeats the return of a member for about this long, so we cannot miss it in a shorter pause of this
 * process. */
#define STALL_MIN BRUIT_SECOND

struct br_kv *br_kv_of(const struct bruit_engine *engine)
{
    return bruit_engine_module(engine, &bruit_kv_module);
}

struct br_writer br_kv_scratch_writer(struct br_kv *kv, size_t size)
{
    struct br_writer w;
    BR_ASSERT(size > 0);
    uint8_t *bytes = kv->scratch;
    if (size > kv->scratch_size && (bytes = bruit_host_resize(kv->host, bytes, kv->scratch_size, size)) != NULL) {
        kv->scratch = bytes;
        kv->scratch_size = size;
    }
    br_writer_init(&w, bytes, bytes == NULL ? 0 : size);
    return w;
}

void br_kv_scratch_release(struct br_kv *kv)
{
    kv->scratch = bruit_host_resize(kv->host, kv->scratch, kv->scratch_size, 0);
    kv->scratch_size = 0;
}

void br_kv_start(struct br_kv *kv)
{
    if (BR_LIKELY(kv->is_started))
        return;
    kv->is_started = true;
    br_kv_ephemeral_start(kv);
    br_kv_upgrade_start(kv);
    br_kv_actors_archive(kv);
}

/* ------------------------------------------------------------------ hooks */

static void kv_on_member(void *self, bruit_node node, uint32_t changes)
{
    struct br_kv *kv = self;
    br_kv_ephemeral_on_members(kv);
    if (br_kv_is_cut_off(bruit_host_engine(kv->host))) /* the start of a minority is a change of our own member */
        br_kv_sync_note_absence(kv);
    if (node == br_kv_self(kv))
        return;
    if (changes & BRUIT_CHANGE_JOINED)
        br_kv_drop_unheard_broadcasts(kv);
    br_kv_catchup_on_member(kv, node, changes);
    if (changes & (BRUIT_CHANGE_SUSPECTED | BRUIT_CHANGE_FAILED) && br_host_has_module(kv->host, node))
        br_kv_ephemeral_on_separation(kv);
    br_kv_flood_on_members(kv);
    br_kv_sync_member(kv, node, changes);
    br_kv_health_on_member(kv, node, changes);
    br_kv_copies_review(kv);
    if (changes & BRUIT_CHANGE_JOINED)
        br_kv_flush_on_newcomer(kv);
}

static void kv_on_process(void *self, bruit_node node)
{
    br_kv_ephemeral_on_members(self);
    br_kv_flood_on_members(self);
    br_kv_flush_on_process(self, node);
    br_kv_copies_review(self);
}

static void kv_on_joined(void *self, uint32_t contacted, uint32_t flags)
{
    (void)flags;
    br_kv_catchup_on_joined(self, contacted);
}

static void kv_on_stall(void *self, bruit_time gap)
{
    br_kv_actor_on_stall(self, gap);
    br_kv_catchup_on_stall(self, gap);
    if (gap >= STALL_MIN && br_kv_next_peer(self, 0) != 0) {
        br_kv_ephemeral_on_separation(self);
        br_kv_sync_note_absence(self);
    }
    if (gap >= STALL_MIN)
        br_kv_ephemeral_on_stall(self, gap);
}

static void kv_on_restart(void *self)
{
    struct br_kv *kv = self;
    br_kv_start(kv);
    (void)br_kv_counters_send(kv); /* the next batch or the stop tries again */
    br_kv_ephemeral_on_restart(kv);
    bool may_lack_announcement = kv->disk.has_dropped_op || br_kv_disk_is_failed(&kv->disk);
    if (may_lack_announcement && bruit_is_stopping(bruit_host_engine(kv->host)))
        br_host_note_disk_failed(kv->host);
}

static void kv_on_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_kv *kv = self;
    br_kv_counters_send_owed(kv);
    if (kind == BRUIT_STOP_LEAVE)
        br_kv_ephemeral_on_leave(kv);
    br_kv_on_stop(kv, kind);
}

static void kv_on_flush(void *self)
{
    struct br_kv *kv = self;
    br_kv_counters_send_owed(kv);
    br_kv_on_flush(kv);
}

static void kv_hand_over(void *self, struct bruit_handover *out)
{
    struct br_kv *kv = self;
    if (kv->counters.owed > 0) {
        br_kv_counters_send_owed(kv);
        if (kv->counters.owed == 0)
            br_kv_flush_anew(kv);
    }
    br_kv_hand_over(kv, out);
    if (kv->counters.owed == 0)
        return;
    out->count += kv->counters.owed;
    out->what = "writes, including adds to counters that the store has not taken: it is full, or behind with its disk "
                "or its sync";
    out->fails_alone = true;
    out->is_waiting |= br_kv_counters_are_delayed(kv);
    out->progress += kv->disk.stored;
}

static void on_disk_news(struct br_kv *kv, struct br_kv_disk_news news)
{
    if (news.is_back) {
        kv->waits.durable = kv->store.counter;
        br_kv_upgrade_save(kv);
    }
    if (news.is_back || news.is_down)
        br_kv_ephemeral_save(kv);
    br_kv_waits_settle(kv, news.error);
    br_kv_copies_review(kv);
}

static void on_stored(void *self, uint64_t token, int status)
{
    struct br_kv *kv = self;
    if (kv->disk.state == BR_KV_DISK_NONE)
        return;
    on_disk_news(kv, br_kv_disk_stored(&kv->disk, token, status));
    bool has_unsaved = kv->store.context.archive.unsaved_count > 0 || kv->actors.has_leftovers;
    if (has_unsaved && kv->disk.state == BR_KV_DISK_WORKING && !br_kv_disk_is_busy(&kv->disk))
        br_kv_actors_archive(kv);
}

/* Returns 0 for a backlog, because the engine takes a deadline in the past for a stalled process. */
static bruit_time kv_deadline(const void *self)
{
    const struct br_kv *kv = self;
    if ((kv->is_loaded && !kv->is_started) || br_kv_actors_have_grown(kv))
        return 0;
    bruit_time next = br_time_min(br_kv_sync_deadline(kv), br_kv_serve_deadline(kv));
    next = br_time_min(next, br_time_min(kv->requests.due_at, br_kv_disk_deadline(&kv->disk)));
    next = br_time_min(next, br_time_min(br_kv_expiry_deadline(kv), kv->gossip.expire_at));
    next = br_time_min(next, br_time_min(kv->feeds.due_at, br_kv_log_deadline(kv)));
    next = br_time_min(next, br_time_min(br_kv_health_deadline(kv), br_kv_catchup_deadline(kv)));
    next = br_time_min(next, br_time_min(br_kv_ephemeral_deadline(kv), br_kv_loss_deadline(kv)));
    next = br_time_min(next, br_time_min(kv->notify_at, kv->disk.restart_due_at));
    next = br_time_min(next, br_time_min(kv->copies.due_at, br_kv_safe_deadline(kv)));
    next = br_time_min(next, br_time_min(br_kv_flood_deadline(kv), br_kv_counters_deadline(kv)));
    return next <= br_kv_now(kv) ? 0 : next;
}

/* Buffers would otherwise keep the size of the largest burst so far. */
static void release_burst_memory(struct br_kv *kv)
{
    if (kv->feeds.count > 0 || kv->flood.targets != NULL || kv->sync.state != BR_KV_SYNC_IDLE)
        return;
    br_ring_trim(&kv->waits.ring, RING_ITEMS_KEPT);
    if (kv->store.has_index && br_time_since(kv->sync.differed_at, br_kv_now(kv)) >= INDEX_KEPT)
        br_kv_store_drop_index(&kv->store);
    br_ring_trim(&kv->log.segments, RING_ITEMS_KEPT);
    if (kv->scratch_size > SCRATCH_KEPT)
        br_kv_scratch_release(kv);
}

static void kv_on_time(void *self)
{
    struct br_kv *kv = self;
    release_burst_memory(kv);
    if (kv->is_loaded)
        br_kv_start(kv);
    struct br_kv_disk_news news = br_kv_disk_tick(&kv->disk);
    if (news.is_down)
        on_disk_news(kv, news);
    if (kv->disk.restart_due_at <= br_kv_now(kv)) {
        kv->disk.restart_due_at = BRUIT_NEVER;
        br_kv_ephemeral_save(kv);
    }
    if (br_kv_actors_have_grown(kv))
        br_kv_actors_archive(kv);
    if (br_kv_counters_deadline(kv) <= br_kv_now(kv))
        (void)br_kv_counters_send(kv); /* the next batch tries again */
    br_kv_copies_tick(kv);
    if (kv->requests.due_at <= br_kv_now(kv))
        br_kv_requests_tick(kv);
    if (kv->notify_at <= br_kv_now(kv))
        br_kv_notify_watchers(kv);
    br_kv_ephemeral_tick(kv);
    br_kv_expiry_tick(kv);
    br_kv_serve_tick(kv);
    br_kv_catchup_tick(kv);
    br_kv_sync_tick(kv);
    br_kv_loss_tick(kv);
    br_kv_log_expire(kv);
    br_kv_expire_broadcasts(kv);
    br_kv_flood_tick(kv);
    br_kv_feeds_tick(kv);
    br_kv_health_review_room(kv);
    br_kv_health_warn_of_filling(kv);
    br_kv_health_tick(kv);
    br_kv_safe_tick(kv);
}

/* ------------------------------------------------------------------ options */

void bruit_kv_options_default(struct bruit_kv_options *options)
{
    struct br_kv_limits limits = br_kv_limits_default();
    *options = (struct bruit_kv_options){.struct_size = sizeof *options,
                                         .keys_max = limits.keys_max,
                                         .bytes_max = limits.bytes_max,
                                         .siblings_max = limits.siblings_max,
                                         .actors_max = limits.actors_max,
                                         .actors_kept = 1024,
                                         .sync_interval = 10 * BRUIT_SECOND,
                                         .horizon = 7 * 24 * 3600 * BRUIT_SECOND,
                                         .ttl_grace = 10 * BRUIT_SECOND,
                                         .owner_grace = 30 * BRUIT_SECOND,
                                         .ack_timeout = 5 * BRUIT_SECOND,
                                         .clock_ahead_max = 3600 * BRUIT_SECOND,
                                         .changes_max = limits.changes_max,
                                         .value_max = limits.value_max};
}

static bool is_sane(const struct bruit_kv_options *o)
{
    return o->struct_size == sizeof *o && o->keys_max > 0 && o->bytes_max > 0 && o->siblings_max >= 2 &&
           o->siblings_max <= BR_KV_SIBLINGS_MAX && o->actors_max > 0 && o->sync_budget <= (UINT64_C(1) << 40) &&
           o->horizon > 0 && o->ack <= 1 && o->ack_timeout > 0 && o->changes_max >= 16 &&
           o->changes_max <= BR_KV_CHANGES_MAX &&
           (o->value_max == BRUIT_KV_VALUE_MAX || o->value_max == BRUIT_KV_LARGE_VALUE_MAX);
}

/* A new member receives values out of order. Until its first comparison ends, its context may need a run of dots
 * for each. */
static uint32_t runs_for_keys(uint32_t keys_max)
{
    return br_kv_limits_default().runs_max + 2 * (keys_max < RUN_KEYS_MAX ? keys_max : RUN_KEYS_MAX);
}

static bool holds_large_values(const struct bruit_kv_options *options)
{
    return options->value_max > BRUIT_KV_VALUE_MAX || options->holds_large_values != 0;
}

static void open_store(struct br_kv *kv)
{
    struct br_kv_limits limits = br_kv_limits_default();
    uint64_t secret[2] = {bruit_host_random(kv->host), bruit_host_random(kv->host)};
    limits.keys_max = kv->options.keys_max;
    limits.bytes_max = kv->options.bytes_max;
    limits.value_max = holds_large_values(&kv->options) ? BRUIT_KV_LARGE_VALUE_MAX : BRUIT_KV_VALUE_MAX;
    limits.actors_max = kv->options.actors_max;
    limits.runs_max = runs_for_keys(limits.keys_max);
    limits.changes_max = kv->options.changes_max;
    br_kv_store_init(&kv->store, kv->alloc, &limits, br_kv_actor_draw(kv), secret);
    kv->store.own_name = bruit_host_config(kv->host)->name;
    kv->store.counters = (struct br_kv_counter_keys){.on_change = br_kv_counters_on_change, .context = kv};
    kv->writer = br_kv_hash_writer(kv->store.own_name);
    kv->life = (uint32_t)br_kv_actor_draw(kv);
    kv->change_base = ((bruit_host_random(kv->host) >> 41) + 1) << 40;
    kv->change_notified = br_kv_store_cursor(&kv->store);
    kv->clock.ahead_max = kv->options.clock_ahead_max;
    br_kv_budget_init(&kv->budget, kv->options.sync_budget, br_kv_now(kv));
}

int bruit_kv_configure(struct bruit_engine *engine, const struct bruit_kv_options *options)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    if (kv->is_started || kv->is_loaded)
        return BRUIT_EBUSY;
    if (!is_sane(options))
        return BRUIT_EINVAL;
    int status = br_host_set_trait(kv->host, BRUIT_TRAIT_LARGE_VALUES, holds_large_values(options));
    if (status != 0)
        return status;
    kv->options = *options;
    struct br_kv_reserved reserved = kv->store.reserved;
    struct br_kv_observer observer = kv->store.observer;
    br_kv_store_fini(&kv->store);
    open_store(kv);
    kv->store.reserved = reserved;
    kv->store.observer = observer;
    return 0;
}

int bruit_kv_set_limits(struct bruit_engine *engine, uint32_t keys_max, size_t bytes_max)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    if (keys_max == 0 || bytes_max == 0)
        return BRUIT_EINVAL;
    struct br_kv_limits *limits = &kv->store.limits;
    limits->keys_max = kv->options.keys_max = keys_max;
    limits->bytes_max = kv->options.bytes_max = bytes_max;
    if (limits->runs_max < runs_for_keys(keys_max))
        limits->runs_max = kv->store.context.runs_max = runs_for_keys(keys_max);
    return 0;
}

void bruit_kv_wall_time(struct bruit_engine *engine, uint64_t unix_ns, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return;
    bruit_host_input(kv->host, now);
    br_kv_actor_on_wall_time(kv, unix_ns, now);
}

int bruit_kv_set_wall_clock(struct bruit_engine *engine, bruit_kv_wall_clock_fn read, void *context)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    kv->actors.wall_clock = read;
    kv->actors.wall_context = context;
    return 0;
}

/* ------------------------------------------------------------------ the module */

static int kv_init(void *self, struct bruit_host *host)
{
    struct br_kv *kv = self;
    kv->host = host;
    kv->tracer = br_host_tracer(host);
    kv->alloc = br_host_alloc(host);
    kv->requests.due_at = kv->feeds.due_at = kv->gossip.expire_at = kv->notify_at = BRUIT_NEVER;
    kv->writers.wake_at = BRUIT_NEVER;
    br_kv_copies_init(kv);
    bruit_kv_options_default(&kv->options);
    br_kv_disk_init(&kv->disk, host, &kv->store, &kv->clock);
    br_kv_waits_init(kv);
    br_kv_ephemeral_init(kv);
    br_kv_sync_init(kv);
    br_kv_loss_init(kv);
    br_host_set_on_silence(host, br_kv_on_silence);
    br_host_set_on_force_leave(host, br_kv_ephemeral_on_force_leave);
    br_kv_flood_init(kv);
    br_kv_log_init(kv);
    open_store(kv);
    br_kv_counters_init(kv);
    kv->seen = bruit_host_resize(host, NULL, 0, 16 * BR_KV_SIBLINGS_MAX);
    struct bruit_hooks hooks = {.struct_size = sizeof hooks,
                                .on_restart = kv_on_restart,
                                .on_process = kv_on_process,
                                .on_stall = kv_on_stall,
                                .on_uplink = br_kv_sync_on_uplink,
                                .on_stop = kv_on_stop,
                                .on_flush = kv_on_flush,
                                .hand_over = kv_hand_over};
    br_kv_link_hooks(&hooks);
    int status = kv->seen == NULL ? BRUIT_ENOMEM : br_kv_catchup_init(kv);
    if (status == 0)
        status = bruit_host_hooks(host, &hooks);
    if (status == 0)
        status = br_host_set_trait(host, BRUIT_TRAIT_FILTERING, true);
    if (status == 0)
        status = br_host_set_trait(host, BRUIT_TRAIT_FLOODS, true);
    return status != 0 ? status : br_host_set_trait(host, BRUIT_TRAIT_DISK, bruit_host_config(host)->has_store);
}

static void kv_fini(void *self)
{
    struct br_kv *kv = self;
    BR_ASSERT_SLOW(br_kv_store_is_consistent(&kv->store));
    br_kv_requests_fini(kv);
    br_kv_copies_fini(kv);
    br_kv_serve_fini(kv);
    br_kv_flush_fini(kv);
    br_kv_sync_release(kv);
    br_alloc_free(kv->alloc, kv->sync.rest, kv->sync.rest_count * sizeof *kv->sync.rest);
    br_kv_catchup_fini(kv);
    br_kv_flood_fini(kv);
    br_kv_feeds_fini(kv);
    br_kv_log_fini(kv);
    br_kv_waits_fini(kv);
    br_kv_disk_fini(&kv->disk);
    br_kv_upgrade_fini(kv);
    br_kv_store_fini(&kv->store);
    br_kv_counters_fini(kv);
    (void)bruit_host_resize(kv->host, kv->scratch, kv->scratch_size, 0);
    (void)bruit_host_resize(kv->host, kv->seen, kv->seen == NULL ? 0 : 16 * BR_KV_SIBLINGS_MAX, 0);
}

static const uint8_t kv_message_types[] = {BR_KV_MESSAGE};

const struct bruit_module bruit_kv_module = {
    .struct_size = sizeof bruit_kv_module,
    .name = "kv",
    .state_size = sizeof(struct br_kv),
    .message_types = kv_message_types,
    .message_type_count = sizeof kv_message_types,
    .capability = 1,
    .init = kv_init,
    .fini = kv_fini,
    .on_member = kv_on_member,
    .on_message = br_kv_on_message,
    .deadline = kv_deadline,
    .on_time = kv_on_time,
    .on_joined = kv_on_joined,
    .on_stored = on_stored,
};
