/* Partial syncs: see partial.h. */
#include "spread/partial.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "member/pick.h"
#include "member/traits.h"
#include "spread/gossip.h"

#include <string.h>

/* We add this to a suspect's incarnation. With a round number, two different sets of suspects could have one sum. */
#define SUSPECT_MARK UINT32_C(0x9e3779b9)

/* A sum takes 4 bytes and a member some 80. After calm joins views nearly always agree, so few sums are best. */
#define BUCKET_SMALL 4
#define BUCKET_LARGE 64

/* A member that has learnt so many from syncs is far behind, and does not wait for the joins to pause. */
#define BEHIND_MIN 64

/* In a small cluster, eager rounds bring the joins of a storm. A quarter of the delay is then three of them. */
#define EAGER_DELAY_DIVISOR 4

void br_partial_init(struct br_partial *partial, struct br_core *core, struct br_successors *successors)
{
    *partial =
        (struct br_partial){.core = core, .successors = successors, .due_at = BRUIT_NEVER, .latest = BRUIT_NEVER};
    br_rng_init(&partial->rng, core->config.seed, "partial");
}

/* ---- when ---- */

void br_partial_heard_join(struct br_partial *partial, enum br_join_kind kind, bool late)
{
    BR_ASSERT(kind != BR_JOIN_PLAIN);
    const struct br_core *core = partial->core;
    bruit_time delay = core->config.early_sync_delay;
    bool is_burst = kind == BR_JOIN_STORM || kind == BR_JOIN_CAUGHT_UP;
    bruit_time pause = is_burst && br_gossip_is_small(core) ? delay / EAGER_DELAY_DIVISOR : delay;
    bruit_time soon = br_time_add(core->now, pause + br_rng_time_below(&partial->rng, pause + 1));
    partial->late_joins += late;
    partial->owes_random |= late || kind == BR_JOIN_DROPPED;
    partial->expects_gaps |= late || kind != BR_JOIN_CALM;
    bool is_behind = kind == BR_JOIN_DROPPED || partial->late_joins >= BEHIND_MIN;
    bruit_time latest = is_behind ? soon : br_time_add(soon, br_time_mul(delay, BR_PARTIAL_PATIENCE));
    if (is_burst && !br_gossip_is_small(core)) /* the grid brings them, so a pause means more than one round */
        soon = br_time_add(soon, br_time_mul(core->config.gossip_interval, 2));
    partial->latest = br_time_min(partial->latest, latest);
    partial->due_at = br_time_max(br_time_min(soon, partial->latest), partial->rest_until);
}

static bool is_random_partner(const void *context, uint32_t slot)
{
    const struct br_core *core = context;
    return slot != core->self && core->view.state[slot] == BRUIT_ALIVE &&
           br_has_trait(core, slot, BRUIT_TRAIT_PARTIAL_SYNCS);
}

uint32_t br_sums_count(const struct br_view *view, bool expects_gaps)
{
    uint32_t bucket = expects_gaps ? BUCKET_SMALL : BUCKET_LARGE;
    uint32_t count = 1;
    while (count < BR_SUMS_MAX && count * bucket < br_view_live_count(view))
        count *= 2;
    return count;
}

uint32_t br_partial_tick(struct br_partial *partial, uint32_t *sum_count)
{
    const struct br_core *core = partial->core;
    uint32_t slot = 0;
    if (core->now < partial->due_at)
        return 0;
    *sum_count = br_sums_count(&core->view, partial->expects_gaps);
    if (partial->owes_random) {
        partial->owes_random = false;
        if (br_pick(&core->view, &partial->rng, 1, is_random_partner, core, &slot) == 1)
            return slot;
    }
    /* A Serf agent passes nothing on, so the one behind it is ours too. */
    slot = br_successors_find(partial->successors)[partial->serf_served];
    if (slot != 0 && !br_has_trait(core, slot, BRUIT_TRAIT_PARTIAL_SYNCS) &&
        partial->serf_served < BR_PARTIAL_SERF_MAX) {
        partial->serf_served++;
        return slot;
    }
    partial->serf_served = 0;
    /* The sums keep to the budget. The members that differ are news, which gossip would have carried more often. */
    uint64_t cost = 2 * (uint64_t)*sum_count * BR_SUM_SIZE;
    partial->rest_until = br_time_add(core->now, cost * BRUIT_SECOND / core->config.early_sync_budget);
    partial->due_at = partial->latest = BRUIT_NEVER;
    partial->late_joins = 0;
    partial->expects_gaps = false;
    return slot;
}

/* ---- sums ---- */

bool br_sums_are_valid(struct bruit_bytes sums)
{
    return sums.size >= BR_SUM_SIZE && sums.size <= BR_SUMS_MAX * BR_SUM_SIZE && (sums.size & (sums.size - 1)) == 0;
}

static uint64_t identity_of(const struct br_view *view, uint32_t slot)
{
    return view->roster->records[view->record[slot]].identity;
}

static size_t offset_of(const struct br_view *view, uint32_t slot, size_t count)
{
    return (size_t)(identity_of(view, slot) & (count - 1)) * BR_SUM_SIZE;
}

void br_sums_write(const struct br_view *view, uint8_t *sums, uint32_t count)
{
    BR_ASSERT(br_sums_are_valid(br_bytes(sums, (size_t)count * BR_SUM_SIZE)));
    memset(sums, 0, (size_t)count * BR_SUM_SIZE);
    for (uint32_t slot = 1; slot < view->used; slot++) {
        if (!br_view_is_listed(view, slot) || !br_view_is_live(view, slot))
            continue;
        /* Gossip does not cross an uplink tree, so there these syncs also carry the suspicions. */
        uint32_t mark = view->uplinks.is_tree && view->state[slot] == BRUIT_SUSPECT ? SUSPECT_MARK : 0;
        /* The factor is odd, so each incarnation of a member adds another number. */
        uint32_t term = ((uint32_t)(identity_of(view, slot) >> 32) | 1) * (view->incarnation[slot] + mark);
        uint8_t *sum = sums + offset_of(view, slot, count);
        br_store_u32(sum, br_load_u32(sum) + term);
    }
}

bool br_part_has(const struct br_part *part, const struct br_view *view, uint32_t slot)
{
    if (slot == part->addressee || part->theirs.size == 0)
        return slot == part->addressee;
    BR_ASSERT_SLOW(part->ours.size == part->theirs.size);
    size_t offset = offset_of(view, slot, part->ours.size / BR_SUM_SIZE);
    return memcmp(part->ours.data + offset, part->theirs.data + offset, BR_SUM_SIZE) != 0;
}
