/* The heartbeat detector; see silence.h. */
#include "detect/heartbeat/silence.h"

#include "base/array.h"
#include "base/check.h"
#include "base/time.h"

#include <string.h>

void br_heartbeat_init(struct br_heartbeat *hb, struct br_core *core)
{
    *hb = (struct br_heartbeat){.core = core};
    /* The rule's quantile is a large part of the start of an engine, and SWIM never reads it. */
    if (core->config.detector == BRUIT_DETECTOR_HEARTBEAT)
        br_accrual_rule_init(&hb->rule, &core->config.heartbeat);
    br_table_init(&hb->grave_by_id, &core->alloc);
}

void br_heartbeat_fini(struct br_heartbeat *hb)
{
    struct br_alloc *alloc = &hb->core->alloc;
    br_alloc_free(alloc, hb->pairs, hb->capacity * sizeof *hb->pairs);
    br_alloc_free(alloc, hb->graves, hb->grave_capacity * sizeof *hb->graves);
    br_table_fini(&hb->grave_by_id);
}

int br_heartbeat_reserve(struct br_heartbeat *hb, uint32_t capacity)
{
    struct br_alloc *alloc = &hb->core->alloc;
    if (capacity <= hb->capacity)
        return 0;
    struct br_accrual *pairs =
        br_alloc_resize(alloc, hb->pairs, hb->capacity * sizeof *pairs, capacity * sizeof *pairs);
    if (pairs == NULL)
        return BRUIT_ENOMEM;
    memset(pairs + hb->capacity, 0, (capacity - hb->capacity) * sizeof *pairs);
    hb->pairs = pairs;
    hb->capacity = capacity;
    return 0;
}

/* ---- time ---- */

/* A clock that stands still while we are stalled. */
static bruit_time awake(const struct br_heartbeat *hb)
{
    return br_time_since(hb->stalled, hb->core->now);
}

/* Stops at the largest number, after 136 years of one a second. */
static uint32_t advance_heartbeat(uint32_t heartbeat, uint64_t count)
{
    return count > UINT32_MAX - heartbeat ? UINT32_MAX : heartbeat + (uint32_t)count;
}

static void add_counters(struct br_heartbeat *hb, uint64_t count)
{
    uint32_t *own = &hb->core->pulse.heartbeat[hb->core->self];
    *own = advance_heartbeat(*own, count);
}

void br_heartbeat_increment(struct br_heartbeat *hb)
{
    add_counters(hb, 1);
}

void br_heartbeat_begin(struct br_heartbeat *hb, uint32_t slot)
{
    br_accrual_begin(&hb->pairs[slot], &hb->rule, awake(hb));
}

void br_heartbeat_arrived(struct br_heartbeat *hb, uint32_t slot)
{
    br_accrual_beat(&hb->pairs[slot], &hb->rule, awake(hb));
}

uint32_t br_heartbeat_next_silent(const struct br_heartbeat *hb, uint32_t slot)
{
    const struct br_view *view = &hb->core->view;
    bruit_time now = awake(hb);
    for (slot++; slot < view->used; slot++)
        if (view->state[slot] == BRUIT_ALIVE && slot != hb->core->self && br_view_is_listed(view, slot) &&
            br_accrual_is_over(&hb->pairs[slot], &hb->rule, now))
            return slot;
    return 0;
}

bruit_time br_heartbeat_silence(const struct br_heartbeat *hb, uint32_t slot)
{
    return br_time_since(hb->pairs[slot].last, awake(hb));
}

double br_heartbeat_phi(const struct br_heartbeat *hb, uint32_t slot)
{
    return br_accrual_phi(&hb->pairs[slot], &hb->rule, awake(hb));
}

void br_heartbeat_delay(struct br_heartbeat *hb, bruit_time gap)
{
    hb->stalled = br_time_add(hb->stalled, gap);
    add_counters(hb, gap / hb->core->config.heartbeat.interval);
}

/* ---- claims ---- */

static bool is_too_far(uint32_t claimed, uint32_t known, uint32_t step)
{
    return claimed > known && claimed - known > step;
}

enum br_heartbeat_relation br_heartbeat_relation(const struct br_heartbeat *hb, uint32_t slot,
                                                 const struct br_heartbeat_entry *claim)
{
    const struct br_core *core = hb->core;
    uint32_t generation = core->view.incarnation[slot];
    uint32_t heartbeat = core->pulse.heartbeat[slot];
    bool has_left = core->view.state[slot] == BRUIT_LEFT;
    if (claim->generation < generation)
        return BR_HEARTBEAT_OLDER;
    if (claim->generation > BR_HEARTBEAT_GENERATION_MAX ||
        is_too_far(claim->generation, generation, BR_HEARTBEAT_GENERATION_STEP))
        return BR_HEARTBEAT_FORGED;
    if (claim->generation > generation)
        return BR_HEARTBEAT_REBORN;
    if (is_too_far(claim->heartbeat, heartbeat, BR_HEARTBEAT_STEP))
        return BR_HEARTBEAT_FORGED;
    if (has_left)
        return claim->flags & BR_HEARTBEAT_LEFT ? BR_HEARTBEAT_SAME : BR_HEARTBEAT_OLDER;
    if (claim->flags & BR_HEARTBEAT_LEFT) /* a dead member does not become a left one */
        return core->view.state[slot] == BRUIT_ALIVE ? BR_HEARTBEAT_GONE : BR_HEARTBEAT_SAME;
    if (claim->heartbeat == heartbeat)
        return BR_HEARTBEAT_SAME;
    return claim->heartbeat > heartbeat ? BR_HEARTBEAT_NEWER : BR_HEARTBEAT_OLDER;
}

/*
 * A quarter of the heartbeats that fit into the silence is enough: members may have longer intervals than ours, and
 * heartbeats arrive late.
 */
bool br_heartbeat_lives(const struct br_heartbeat *hb, uint32_t slot, uint32_t heartbeat)
{
    const struct br_core *core = hb->core;
    bruit_time rounds = br_heartbeat_silence(hb, slot) / core->config.heartbeat.interval;
    uint64_t beats = heartbeat - core->pulse.heartbeat[slot];
    return heartbeat > core->pulse.heartbeat[slot] && beats >= rounds / 4;
}

uint32_t br_heartbeat_expected(const struct br_heartbeat *hb, uint32_t heartbeat, bruit_time silence)
{
    return advance_heartbeat(heartbeat, silence / hb->core->config.heartbeat.interval);
}

uint32_t br_heartbeat_outbid(struct br_heartbeat *hb, uint32_t claimed)
{
    struct br_core *core = hb->core;
    uint32_t own = core->incarnation;
    uint32_t wanted = claimed > own ? claimed : own;
    bool is_too_soon =
        hb->outbid_at != 0 && br_time_since(hb->outbid_at, core->now) < core->config.heartbeat.interval;
    if (wanted >= BR_HEARTBEAT_GENERATION_MAX || is_too_soon)
        return 0;
    hb->outbid_at = core->now;
    return wanted - own >= BR_HEARTBEAT_GENERATION_STEP ? own + BR_HEARTBEAT_GENERATION_STEP : wanted + 1;
}

/* ---- two members of one name ---- */

void br_heartbeat_start(struct br_heartbeat *hb, bool has_counter, bruit_time now)
{
    hb->young_until = br_time_add(now, BR_HEARTBEAT_YOUTH);
    hb->contested_until = has_counter ? hb->young_until : 0;
}

void br_heartbeat_contest(struct br_heartbeat *hb)
{
    bruit_time moment = BR_HEARTBEAT_MOMENT * hb->core->config.heartbeat.interval;
    bruit_time until = br_time_add(hb->core->now, br_heartbeat_is_young(hb) ? BR_HEARTBEAT_YOUTH : moment);
    hb->contested_until = br_time_max(hb->contested_until, until);
}

bool br_heartbeat_is_contested(const struct br_heartbeat *hb)
{
    return hb->core->now < hb->contested_until;
}

bool br_heartbeat_is_young(const struct br_heartbeat *hb)
{
    return hb->core->now < hb->young_until;
}

/* ---- graves ---- */

struct wanted_heartbeat {
    const struct br_heartbeat *hb;
    uint64_t id;
};

static bool is_wanted_heartbeat(const void *context, uint32_t index)
{
    const struct wanted_heartbeat *query = context;
    return query->hb->graves[index].id == query->id;
}

static uint32_t find_grave(const struct br_heartbeat *hb, uint64_t id)
{
    struct wanted_heartbeat query = {hb, id};
    return br_table_find(&hb->grave_by_id, id, is_wanted_heartbeat, &query);
}

/* The index for a new grave: a free one, or the oldest grave's. BR_TABLE_NONE without memory. */
static uint32_t new_grave(struct br_heartbeat *hb)
{
    if (hb->grave_count == BR_GRAVES_MAX) {
        uint32_t oldest = hb->grave_next;
        hb->grave_next = (oldest + 1) % BR_GRAVES_MAX;
        br_table_remove(&hb->grave_by_id, hb->graves[oldest].id, oldest);
        return oldest;
    }
    struct br_grave *graves =
        br_array_reserve(&hb->core->alloc, hb->graves, &hb->grave_capacity, hb->grave_count + 1, sizeof *graves);
    if (graves == NULL)
        return BR_TABLE_NONE;
    hb->graves = graves;
    return hb->grave_count++;
}

void br_heartbeat_bury(struct br_heartbeat *hb, uint32_t slot)
{
    const struct br_core *core = hb->core;
    uint64_t id = br_heartbeat_id(br_core_name(core, slot));
    uint32_t index = find_grave(hb, id);
    if (index == BR_TABLE_NONE) {
        if (br_table_reserve(&hb->grave_by_id, 1) != 0 || (index = new_grave(hb)) == BR_TABLE_NONE)
            return;
        br_table_insert(&hb->grave_by_id, id, index);
    }
    hb->graves[index] = (struct br_grave){.id = id,
                                          .since = core->now,
                                          .generation = core->view.incarnation[slot],
                                          .heartbeat = core->pulse.heartbeat[slot]};
}

/*
 * Is the claim no sign of life? One of the generation that died has to have gone on, by about as many heartbeats as
 * there was time for, as with dead members that we still know: br_heartbeat_lives().
 */
static bool is_old(const struct br_heartbeat *hb, const struct br_grave *grave,
                   const struct br_heartbeat_entry *claim)
{
    bruit_time age = br_time_since(grave->since, hb->core->now);
    if (claim->generation != grave->generation || age > BR_GRAVE_TIME)
        return claim->generation < grave->generation && age <= BR_GRAVE_TIME;
    bruit_time rounds = age / hb->core->config.heartbeat.interval;
    return claim->heartbeat <= grave->heartbeat || claim->heartbeat - grave->heartbeat < rounds / 4;
}

const struct br_grave *br_heartbeat_grave(const struct br_heartbeat *hb,
                                          const struct br_heartbeat_entry *claim)
{
    uint32_t index = find_grave(hb, claim->id);
    return index != BR_TABLE_NONE && is_old(hb, &hb->graves[index], claim) ? &hb->graves[index] : NULL;
}
