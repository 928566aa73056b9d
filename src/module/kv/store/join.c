/* Union and intersection of two contexts. Each is planned first, so that a failure changes nothing. */
#include "base/check.h"
#include "module/kv/store/context.h"

/* The new state of one actor, with its memory. */
struct plan {
    uint32_t ours; /* or BR_KV_ACTOR_NONE: a new one */
    bool is_wanted;
    uint64_t base;
    struct br_kv_runs runs;
};

/* The pieces of an actor in order, the base being the first when there is one. */
static bool next_piece(const struct br_kv_actor *actor, uint32_t *at, struct br_kv_run *piece)
{
    uint32_t has_base = actor->base > 0;
    if (*at >= actor->runs.count + has_base)
        return false;
    *piece = *at < has_base ? (struct br_kv_run){.from = 1, .to = actor->base}
                            : *br_kv_runs_at(&actor->runs, *at - has_base);
    ++*at;
    return true;
}

static void add_piece(struct plan *plan, struct br_kv_run piece)
{
    uint64_t *last =
        plan->runs.count > 0 ? &br_kv_runs_at(&plan->runs, plan->runs.count - 1)->to : &plan->base;
    if (piece.from <= *last + 1) {
        *last = piece.to > *last ? piece.to : *last;
        return;
    }
    br_kv_runs_insert(&plan->runs, plan->runs.count, piece);
}

static void unite_runs(struct plan *plan, const struct br_kv_actor *a, const struct br_kv_actor *b)
{
    uint32_t at_a = 0, at_b = 0;
    struct br_kv_run piece_a = {0},
                     piece_b = {0}; /* gcc at -O3 cannot see that they are set before they are used */
    bool has_a = next_piece(a, &at_a, &piece_a);
    bool has_b = next_piece(b, &at_b, &piece_b);
    while (has_a || has_b) {
        if (has_a && (!has_b || piece_a.from <= piece_b.from)) {
            add_piece(plan, piece_a);
            has_a = next_piece(a, &at_a, &piece_a);
        } else {
            add_piece(plan, piece_b);
            has_b = next_piece(b, &at_b, &piece_b);
        }
    }
}

static const struct br_kv_actor nobody;

static enum br_kv_refusal plan_actor(struct br_kv_context *c, const struct br_kv_actor *theirs,
                                     bool takes_retired, struct plan *plan)
{
    plan->ours = br_kv_context_find(c, theirs->id);
    bool is_new = br_kv_actor_last(theirs) > 0 && (takes_retired || !theirs->is_retired);
    plan->is_wanted = plan->ours != BR_KV_ACTOR_NONE || is_new;
    if (!plan->is_wanted)
        return BR_KV_ACCEPTED;
    const struct br_kv_actor *ours = plan->ours == BR_KV_ACTOR_NONE ? &nobody : &c->actors[plan->ours];
    if (!br_kv_runs_reserve(&plan->runs, c->alloc, ours->runs.count + theirs->runs.count))
        return BR_KV_NO_MEMORY;
    unite_runs(plan, ours, theirs);
    return BR_KV_ACCEPTED;
}

static enum br_kv_refusal plan_join(struct br_kv_context *c, const struct br_kv_context *other,
                                    uint64_t except, bool takes_retired, struct plan *plans)
{
    uint32_t new_actors = 0;
    uint64_t runs = c->run_count;
    for (uint32_t i = 0; i < other->actor_count; i++) {
        const struct br_kv_actor *theirs = &other->actors[other->order[i]];
        if (theirs->id == except)
            continue;
        enum br_kv_refusal refusal = plan_actor(c, theirs, takes_retired, &plans[i]);
        if (refusal != BR_KV_ACCEPTED)
            return refusal;
        if (!plans[i].is_wanted)
            continue;
        runs += plans[i].runs.count;
        if (plans[i].ours == BR_KV_ACTOR_NONE)
            new_actors++;
        else
            runs -= c->actors[plans[i].ours].runs.count;
    }
    return runs > c->runs_max ? BR_KV_RUNS_FULL : br_kv_context_reserve_actors(c, new_actors);
}

static void apply_plan(struct br_kv_context *c, const struct br_kv_actor *theirs, struct plan *plan,
                       bruit_time now)
{
    BR_ASSERT(plan->is_wanted);
    if (plan->ours == BR_KV_ACTOR_NONE)
        plan->ours = br_kv_context_add_actor(c, theirs->id);
    struct br_kv_actor *ours = &c->actors[plan->ours];
    uint64_t last = br_kv_actor_last(ours);
    c->run_count += plan->runs.count - ours->runs.count;
    br_kv_runs_fini(&ours->runs, c->alloc);
    ours->base = plan->base;
    if (plan->runs.count > 0) {
        ours->runs = plan->runs;
        plan->runs = (struct br_kv_runs){0};
    }
    if (br_kv_actor_last(ours) > last) {
        ours->changed = now;
        ours->is_retired = ours->is_retired && theirs->is_retired;
    }
    /* A peer that has missed later writes of the actor cannot retire it. */
    if (theirs->is_retired && br_kv_actor_last(theirs) >= last)
        (void)br_kv_context_retire(c, ours->id, now); /* unless it has siblings here */
}

static enum br_kv_refusal unite_contexts(struct br_kv_context *c, const struct br_kv_context *other,
                                         uint64_t except, bool takes_retired, bruit_time now)
{
    BR_ASSERT(c != other);
    if (other->actor_count == 0)
        return BR_KV_ACCEPTED;
    struct plan *plans = br_alloc_array(c->alloc, other->actor_count, sizeof *plans);
    if (plans == NULL)
        return BR_KV_NO_MEMORY;
    enum br_kv_refusal refusal = plan_join(c, other, except, takes_retired, plans);
    for (uint32_t i = 0; i < other->actor_count; i++) {
        if (refusal == BR_KV_ACCEPTED && plans[i].is_wanted)
            apply_plan(c, &other->actors[other->order[i]], &plans[i], now);
        br_kv_runs_fini(&plans[i].runs, c->alloc);
    }
    br_alloc_free(c->alloc, plans, other->actor_count * sizeof *plans);
    return refusal;
}

enum br_kv_refusal br_kv_context_join(struct br_kv_context *c, const struct br_kv_context *other,
                                      uint64_t except, bruit_time now)
{
    return unite_contexts(c, other, except, false, now);
}

enum br_kv_refusal br_kv_context_restore(struct br_kv_context *c, const struct br_kv_context *saved,
                                         bruit_time now)
{
    return unite_contexts(c, saved, 0, true, now);
}

bool br_kv_context_lacks_retired(const struct br_kv_context *c, const struct br_kv_context *other)
{
    for (uint32_t i = 0; i < other->actor_count; i++) {
        const struct br_kv_actor *theirs = &other->actors[other->order[i]];
        if (theirs->is_retired && br_kv_context_find(c, theirs->id) == BR_KV_ACTOR_NONE)
            return true;
    }
    return false;
}

/* Adds the dots from `first` to `last` that both actors cover. */
static void intersect_runs(struct plan *plan, const struct br_kv_actor *a, const struct br_kv_actor *b,
                           uint64_t first, uint64_t last)
{
    uint32_t at_a = 0, at_b = 0;
    struct br_kv_run piece_a = {0}, piece_b = {0};
    bool has_both = next_piece(a, &at_a, &piece_a) && next_piece(b, &at_b, &piece_b);
    while (has_both) {
        struct br_kv_run both = {.from = piece_a.from > piece_b.from ? piece_a.from : piece_b.from,
                                 .to = piece_a.to < piece_b.to ? piece_a.to : piece_b.to};
        both.from = both.from > first ? both.from : first;
        both.to = both.to < last ? both.to : last;
        if (both.from <= both.to)
            add_piece(plan, both);
        has_both = piece_a.to < piece_b.to ? next_piece(a, &at_a, &piece_a) : next_piece(b, &at_b, &piece_b);
    }
}

bool br_kv_context_unlearn(struct br_kv_context *c, uint32_t actor, uint64_t last,
                           const struct br_kv_context *other)
{
    BR_ASSERT(c->actors[actor].is_used);
    struct br_kv_actor *ours = &c->actors[actor];
    uint32_t found = br_kv_context_find(other, ours->id);
    const struct br_kv_actor *theirs = found == BR_KV_ACTOR_NONE ? &nobody : &other->actors[found];
    struct plan plan = {0};
    if (last == 0)
        return true;
    if (!br_kv_runs_reserve(&plan.runs, c->alloc, ours->runs.count + theirs->runs.count + 1))
        return false;
    intersect_runs(&plan, ours, theirs, 1, last);
    intersect_runs(&plan, ours, ours, last + 1, BR_KV_COUNTER_MAX);
    uint32_t run_count = c->run_count - ours->runs.count + plan.runs.count;
    if (run_count > c->runs_max) {
        br_kv_runs_fini(&plan.runs, c->alloc);
        return false;
    }
    br_kv_runs_fini(&ours->runs, c->alloc);
    c->run_count = run_count;
    ours->runs = plan.runs;
    ours->base = plan.base;
    ours->compared = ours->shared = ours->saved = 0;
    return true;
}
