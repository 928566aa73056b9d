/*
 * The running suspicions (suspicion.h).
 */
#include "detect/swim/suspicion.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/num.h"
#include "base/rng.h"
#include "base/siphash.h"
#include "base/time.h"

#include <bruit/error.h>

#define SUSPICIONS_MIN 8
#define REFUTATION_ROUNDS 5

/* k of the paper: how many others have to confirm a suspicion to shorten it to the minimum. */
static uint32_t expected_confirmations(const struct bruit_config *config, uint32_t members)
{
    uint32_t k = config->suspicion_mult < 2 ? 0 : config->suspicion_mult - 2;
    /* With fewer than k members besides us and the suspect it could never get there, so it starts at the minimum. */
    return members < (uint64_t)k + 2 ? 0 : k;
}

void br_suspicion_init(struct br_suspicion *s, struct br_core *core)
{
    *s = (struct br_suspicion){.core = core, .used = 1};
    uint32_t mult = core->config.suspicion_mult;
    s->stride = mult < 2 ? 1 : mult - 1; /* the first accuser and k others */
    br_heap_init(&s->deadlines, &core->alloc);
    struct br_rng rng;
    br_rng_init(&rng, core->config.seed, "suspicion");
    br_store_u64(s->key, br_rng_u64(&rng));
    br_store_u64(s->key + 8, br_rng_u64(&rng));
}

void br_suspicion_fini(struct br_suspicion *s)
{
    struct br_alloc *alloc = &s->core->alloc;
    br_alloc_free(alloc, s->entries, s->capacity * sizeof s->entries[0]);
    br_alloc_free(alloc, s->accusers, (size_t)s->capacity * s->stride * sizeof s->accusers[0]);
    br_heap_fini(&s->deadlines);
    s->entries = NULL;
    s->accusers = NULL;
    s->capacity = 0;
}

/* New arrays instead of resized ones: a failure halfway would leave two of different length. */
static int grow_suspicions(struct br_suspicion *s, uint32_t capacity)
{
    BR_ASSERT(capacity > s->capacity);
    struct br_alloc *alloc = &s->core->alloc;
    struct br_suspicion_entry *entries = br_alloc_array(alloc, capacity, sizeof entries[0]);
    uint64_t *accusers = br_alloc_array(alloc, capacity, s->stride * sizeof accusers[0]);
    if (entries == NULL || accusers == NULL) {
        br_alloc_free(alloc, entries, capacity * sizeof entries[0]);
        br_alloc_free(alloc, accusers, (size_t)capacity * s->stride * sizeof accusers[0]);
        return BRUIT_ENOMEM;
    }
    if (s->capacity != 0) {
        memcpy(entries, s->entries, s->capacity * sizeof entries[0]);
        memcpy(accusers, s->accusers, (size_t)s->capacity * s->stride * sizeof accusers[0]);
    }
    br_alloc_free(alloc, s->entries, s->capacity * sizeof entries[0]);
    br_alloc_free(alloc, s->accusers, (size_t)s->capacity * s->stride * sizeof accusers[0]);
    s->entries = entries;
    s->accusers = accusers;
    s->capacity = capacity;
    return 0;
}

int br_suspicion_reserve(struct br_suspicion *s)
{
    if (s->count + 1 < s->capacity) /* entry 0 is not used */
        return br_heap_reserve(&s->deadlines, s->capacity, s->capacity);
    uint64_t capacity = s->capacity < SUSPICIONS_MIN ? SUSPICIONS_MIN : (uint64_t)s->capacity * 2;
    if (capacity > UINT32_MAX || br_heap_reserve(&s->deadlines, (uint32_t)capacity, (uint32_t)capacity) != 0)
        return BRUIT_ENOMEM;
    return grow_suspicions(s, (uint32_t)capacity);
}

/* ---- start, confirm, end ---- */

static uint32_t take_suspicion(struct br_suspicion *s)
{
    uint32_t index = s->free;
    if (index != 0)
        s->free = s->entries[index].next_free;
    else
        index = s->used++;
    BR_ASSERT(index < s->capacity);
    s->count++;
    return index;
}

static uint64_t *accusers_of(const struct br_suspicion *s, uint32_t index)
{
    return &s->accusers[(size_t)index * s->stride];
}

/*
 * A window that the user has set promises how long a host may pause, so no suspicion may end sooner. A paused host may
 * be suspected at once, and gossip needs some rounds for its refutation. A default window is short enough anyway.
 * That holds whether or not we watch, or the suspect does: all take our verdict, and any host may pause.
 */
static bruit_time pause_allowed(const struct bruit_config *config, bruit_time interval)
{
    if (config->watch_window == 0)
        return 0;
    bruit_time refutation = br_time_mul(config->gossip_interval, REFUTATION_ROUNDS);
    return br_time_add(config->watch_window, br_time_add(interval, refutation));
}

void br_suspicion_start(struct br_suspicion *s, uint32_t slot, struct bruit_bytes accuser, bruit_time now)
{
    BR_ASSERT(br_view_is_known(&s->core->view, slot));
    struct br_view *view = &s->core->view;
    const struct bruit_config *config = &s->core->config;
    br_suspicion_cancel(s, slot);
    uint32_t index = take_suspicion(s);
    struct br_suspicion_entry *entry = &s->entries[index];
    *entry = (struct br_suspicion_entry){.start = now, .slot = slot};
    uint32_t members = view->count > s->members_min ? view->count : s->members_min;
    entry->k = expected_confirmations(config, members);
    /* An engine that does not probe hears of suspicions, too, and must give the suspect as much time as others do. */
    bruit_time interval = config->probe_interval > 0 ? config->probe_interval : BRUIT_SECOND;
    bruit_time shortest = br_num_suspicion_timeout(config->suspicion_mult, members, interval);
    entry->min = br_time_max(shortest, pause_allowed(config, interval));
    entry->max = br_time_max(entry->min, br_time_mul(shortest, config->suspicion_max_mult));
    accusers_of(s, index)[0] = br_siphash13(s->key, accuser);
    view->suspicion[slot] = index;
    br_heap_push(&s->deadlines, index, br_time_add(now, entry->k == 0 ? entry->min : entry->max));
}

/* Adds the accuser; false when it is no new one. */
static bool add_accuser(struct br_suspicion *s, uint32_t index, struct bruit_bytes accuser)
{
    uint64_t *accusers = accusers_of(s, index);
    uint64_t hash = br_siphash13(s->key, accuser);
    uint32_t count = s->entries[index].confirmations + 1;
    for (uint32_t i = 0; i < count; i++)
        if (accusers[i] == hash)
            return false;
    BR_ASSERT(count < s->stride);
    accusers[count] = hash;
    return true;
}

static void shorten_suspicion(struct br_suspicion *s, uint32_t index, bruit_time now)
{
    const struct br_suspicion_entry *entry = &s->entries[index];
    /* The answers to the last question are on their way, or the suspicion is as short as it gets. */
    if (entry->is_adjourned || entry->has_verdict || entry->k == 0)
        return;
    int64_t left = br_num_remaining_suspicion(entry->confirmations, entry->k,
                                              br_time_since(entry->start, now), entry->min, entry->max);
    br_heap_set(&s->deadlines, index, left <= 0 ? now : br_time_add(now, (bruit_time)left));
}

bool br_suspicion_confirm(struct br_suspicion *s, uint32_t slot, struct bruit_bytes accuser, bruit_time now)
{
    uint32_t index = s->core->view.suspicion[slot];
    if (index == 0)
        return false;
    struct br_suspicion_entry *entry = &s->entries[index];
    if (entry->confirmations >= entry->k || !add_accuser(s, index, accuser))
        return false;
    entry->confirmations++;
    shorten_suspicion(s, index, now);
    return true;
}

void br_suspicion_hasten(struct br_suspicion *s, uint32_t slot, bruit_time now)
{
    uint32_t index = s->core->view.suspicion[slot];
    if (index == 0)
        return;
    struct br_suspicion_entry *entry = &s->entries[index];
    entry->max = br_time_min(entry->max, br_time_add(br_time_since(entry->start, now), entry->min));
    shorten_suspicion(s, index, now);
}

bool br_suspicion_take_verdict(struct br_suspicion *s, uint32_t slot, uint8_t cause, bruit_time least)
{
    uint32_t index = s->core->view.suspicion[slot];
    BR_ASSERT(index != 0);
    struct br_suspicion_entry *entry = &s->entries[index];
    entry->has_verdict = true;
    if (cause != 0) /* Serf drops the cause from the copies that it passes on */
        entry->cause = cause;
    if (!entry->is_adjourned)
        br_heap_set(&s->deadlines, index, br_time_max(s->core->now, br_time_add(entry->start, least)));
    return br_time_since(entry->start, s->core->now) >= least;
}

void br_suspicion_cancel(struct br_suspicion *s, uint32_t slot)
{
    uint32_t index = s->core->view.suspicion[slot];
    if (index == 0)
        return;
    BR_ASSERT(s->count > 0);
    br_heap_remove(&s->deadlines, index);
    s->core->view.suspicion[slot] = 0;
    s->entries[index] = (struct br_suspicion_entry){.next_free = s->free};
    s->free = index;
    s->count--;
}

/* ---- time ---- */

bruit_time br_suspicion_deadline(const struct br_suspicion *s)
{
    return br_heap_min_time(&s->deadlines);
}

uint32_t br_suspicion_first_due(const struct br_suspicion *s, bruit_time now)
{
    return br_heap_min_time(&s->deadlines) > now ? 0 : s->entries[br_heap_min(&s->deadlines)].slot;
}

bool br_suspicion_adjourn(struct br_suspicion *s, uint32_t slot, bruit_time until)
{
    uint32_t index = s->core->view.suspicion[slot];
    BR_ASSERT(index != 0);
    if (s->entries[index].is_adjourned)
        return false;
    s->entries[index].is_adjourned = true;
    br_heap_set(&s->deadlines, index, until);
    return true;
}

void br_suspicion_postpone(struct br_suspicion *s, uint32_t slot, bruit_time until)
{
    BR_ASSERT(s->core->view.suspicion[slot] != 0);
    br_heap_set(&s->deadlines, s->core->view.suspicion[slot], until);
}

void br_suspicion_delay(struct br_suspicion *s, bruit_time gap)
{
    br_heap_delay(&s->deadlines, gap);
    for (uint32_t i = 1; i < s->used; i++)
        if (s->entries[i].slot != 0)
            s->entries[i].start = br_time_add(s->entries[i].start, gap);
}

void br_suspicion_verify(const struct br_suspicion *s)
{
    const struct br_view *view = &s->core->view;
    br_heap_verify(&s->deadlines);
    BR_ASSERT(s->deadlines.count == s->count);
    for (uint32_t at = 0; at < s->deadlines.count; at++) {
        uint32_t index = s->deadlines.items[at].id;
        const struct br_suspicion_entry *entry = &s->entries[index];
        BR_ASSERT(view->suspicion[entry->slot] == index);
        BR_ASSERT(view->state[entry->slot] == BRUIT_SUSPECT);
        BR_ASSERT(entry->confirmations <= entry->k);
    }
}
