/*
 * Counters in the campaign: adds and resets under faults, and their checks.
 *
 * The adds of a counter are the powers of -2, each once. Every number is the sum of exactly one set of them. So a count
 * says which adds it includes, and an add that is lost or doubled cannot hide behind another.
 */
#include "module/kv_hidden.h"
#include "sim/state/campaign.h"

#define ADDS_MAX 60
#define RESETS_MAX 8
#define ADDERS 4 /* few, so that each entry is rewritten often */
#define COUNTERS_AT_ONCE 3
#define ODD_BITS UINT64_C(0xaaaaaaaaaaaaaaaa)

/* An add or a reset. */
struct deed {
    uint32_t node, life;
    uint32_t request;    /* 0: nobody waits for it, or it has finished */
    uint32_t held;       /* as the writer was told; 0: it was told nothing */
    bruit_time time;     /* of the call */
    uint64_t taken_back; /* by a reset: the adds that its node showed */
};

struct br_state_counter {
    struct deed deeds[ADDS_MAX + RESETS_MAX]; /* the resets follow the adds */
    uint32_t add_count, reset_count, tries;
    uint32_t adders[ADDERS];
};

static struct bruit_bytes counter_name(uint32_t number, char room[24])
{
    (void)snprintf(room, 24, "counter-%u", (unsigned)number);
    return bruit_text(room);
}

static uint64_t adds_in(int64_t count)
{
    return ((uint64_t)count + ODD_BITS) ^ ODD_BITS;
}

/* Returns a bit for each add that the node's count includes. Fails the run if that is an add which nobody has made. */
static uint64_t shown_adds(struct br_state *state, uint32_t node, uint32_t number)
{
    char room[24];
    struct bruit_counter counter = {0};
    int status = bruit_counter_get(bruit_sim_engine(state->sim, node), counter_name(number, room), &counter,
                                   bruit_sim_clock(state->sim, node));
    if (status != 0 || adds_in(counter.count) >> state->counters[number].add_count != 0)
        br_state_fail(state, "miscounted", "%s: n%u shows %lld, which is no sum of its adds", room, (unsigned)node,
                      (long long)counter.count);
    return adds_in(counter.count);
}

/* ------------------------------------------------------------------ deeds */

static struct deed begin_deed(struct br_state *state, uint32_t node, struct bruit_kv_write *how)
{
    *how = (struct bruit_kv_write){.struct_size = sizeof *how, .ack = 1 + br_state_below(state, 3)};
    return (struct deed){.node = node, .life = bruit_sim_starts(state->sim, node), .time = bruit_sim_now(state->sim)};
}

static bool may_act(const struct br_state *state, uint32_t node)
{
    return bruit_sim_condition(state->sim, node) == BRUIT_SIM_RUNNING && !state->nodes[node].is_crashing;
}

/* Most adds leave in a batch, as those of a library do. The others wait, as those of an agent do. */
static void add_to_counter(struct br_state *state, uint32_t node, uint32_t number)
{
    struct br_state_counter *c = &state->counters[number];
    struct bruit_engine *engine = bruit_sim_engine(state->sim, node);
    struct bruit_kv_write how;
    struct bruit_counter counter;
    struct deed add = begin_deed(state, node, &how);
    char room[24];
    int64_t amount = (c->add_count % 2 == 0 ? 1 : -1) * (INT64_C(1) << c->add_count);
    bruit_time now = bruit_sim_clock(state->sim, node);
    bool waits = br_state_chance(state, 25);
    int status =
        waits ? br_counter_add_awaited(engine, counter_name(number, room), amount, BRUIT_COUNTER_TTL_MAX, &how,
                                       &add.request, &counter, now)
              : bruit_counter_add(engine, counter_name(number, room), amount, BRUIT_COUNTER_TTL_MAX, &counter, now);
    br_state_log(state, "n%u adds a%u to %s%s: %s", (unsigned)node, (unsigned)c->add_count, room,
                 waits ? ", and waits" : "", bruit_error_name(status));
    if (status != 0 && status != BRUIT_EFULL)
        br_state_fail(state, "refused", "n%u was refused %s: %s", (unsigned)node, room, bruit_strerror(status));
    if (status == 0) {
        c->deeds[c->add_count++] = add;
        br_state_count(state, BR_STATE_ADDS, 1);
        if (shown_adds(state, node, number) != adds_in(counter.count) ||
            adds_in(counter.count) >> (c->add_count - 1) != 1)
            br_state_fail(state, "miscounted", "%s: n%u does not show its own add", room, (unsigned)node);
    }
    if (waits || (status == 0 && counter.starts_batch))
        bruit_sim_kick(state->sim, node);
}

static void reset_counter(struct br_state *state, uint32_t node, uint32_t number)
{
    struct br_state_counter *c = &state->counters[number];
    struct bruit_kv_write how;
    char room[24];
    if (!may_act(state, node) || c->reset_count == RESETS_MAX)
        return;
    struct deed reset = begin_deed(state, node, &how);
    reset.taken_back = shown_adds(state, node, number);
    int status = bruit_counter_reset(bruit_sim_engine(state->sim, node), counter_name(number, room), &how,
                                     &reset.request, bruit_sim_clock(state->sim, node));
    br_state_log(state, "n%u resets %s, and has seen %llx: %s", (unsigned)node, room,
                 (unsigned long long)reset.taken_back, bruit_error_name(status));
    if (status == 0)
        c->deeds[ADDS_MAX + c->reset_count++] = reset;
    br_state_count(state, BR_STATE_RESETS, status == 0);
    if (shown_adds(state, node, number) != (status == 0 ? 0 : reset.taken_back))
        br_state_fail(state, "miscounted", "%s: n%u shows a wrong count after its reset", room, (unsigned)node);
    bruit_sim_kick(state->sim, node);
}

void br_state_begin_counters(struct br_state *state)
{
    state->counters = br_state_room(NULL, state->config->counters, sizeof *state->counters);
    for (uint32_t i = 0; i < state->config->counters; i++) {
        state->counters[i] = (struct br_state_counter){0};
        for (uint32_t j = 0; j < ADDERS; j++)
            state->counters[i].adders[j] = br_state_below(state, state->config->nodes);
    }
}

bool br_state_use_counter(struct br_state *state)
{
    uint32_t first = 0, count = state->config->counters;
    while (first < count && state->counters[first].tries == ADDS_MAX)
        first++;
    if (first == count)
        return false;
    uint32_t number = first + br_state_below(state, COUNTERS_AT_ONCE);
    number = number < count && state->counters[number].tries < ADDS_MAX ? number : first;
    struct br_state_counter *c = &state->counters[number];
    uint32_t node = c->adders[br_state_below(state, ADDERS)];
    for (uint32_t i = 1 + br_state_below(state, 3); i > 0 && c->tries < ADDS_MAX; i--, c->tries++)
        if (may_act(state, node))
            add_to_counter(state, node, number);
    if (number % 2 == 1 && br_state_chance(state, 10)) {
        reset_counter(state, br_state_below(state, state->config->nodes), number);
        if (br_state_chance(state, 50))
            reset_counter(state, node, number); /* two at once */
    }
    return true;
}

void br_state_hear_of_counter(struct br_state *state, uint32_t node, const struct bruit_kv_done *done)
{
    for (uint32_t i = 0; state->counters != NULL && i < state->config->counters; i++)
        for (struct deed *deed = state->counters[i].deeds; deed < state->counters[i].deeds + ADDS_MAX + RESETS_MAX;
             deed++)
            if (deed->request == done->request && deed->node == node &&
                deed->life == bruit_sim_starts(state->sim, node)) {
                deed->held = done->held;
                deed->request = 0;
            }
}

/* ------------------------------------------------------------------ when all is quiet */

/* Its run has never crashed; or it was confirmed, and the disk of its writer or of another holder is left. */
static bool must_survive(const struct br_state *state, const struct deed *deed)
{
    return deed->life == bruit_sim_starts(state->sim, deed->node) ||
           (deed->held > 0 && state->nodes[deed->node].disk_lost < deed->time) ||
           br_state_count_lost_since(state, deed->time) < deed->held;
}

/* An entry holds all earlier adds of its run too. */
static uint64_t surviving_adds(const struct br_state *state, const struct br_state_counter *c)
{
    uint64_t adds = 0;
    for (uint32_t i = 0; i < c->add_count; i++)
        for (uint32_t j = 0; j <= i && must_survive(state, &c->deeds[i]); j++)
            if (c->deeds[j].node == c->deeds[i].node && c->deeds[j].life == c->deeds[i].life)
                adds |= UINT64_C(1) << j;
    return adds;
}

static void judge_counter(struct br_state *state, uint32_t number)
{
    const struct br_state_counter *c = &state->counters[number];
    const struct deed *resets = c->deeds + ADDS_MAX;
    uint64_t may_be_gone = 0, must_be_gone = 0, shown = shown_adds(state, 0, number);
    for (uint32_t i = 0; i < c->reset_count; i++) {
        bool is_latest = resets[i].time == resets[c->reset_count - 1].time;
        may_be_gone |= resets[i].taken_back;
        must_be_gone |= is_latest && must_survive(state, &resets[i]) ? resets[i].taken_back : 0;
    }
    uint64_t owed = surviving_adds(state, c) & ~may_be_gone;
    if ((owed & ~shown) != 0)
        br_state_fail(state, "miscounted", "counter-%u: a%d had to survive, and does not count", (unsigned)number,
                      __builtin_ctzll(owed & ~shown));
    if ((must_be_gone & shown) != 0)
        br_state_fail(state, "miscounted", "counter-%u: a%d counts, though the latest reset had seen it",
                      (unsigned)number, __builtin_ctzll(must_be_gone & shown));
    for (uint32_t node = 1; node < state->config->nodes; node++)
        if (shown_adds(state, node, number) != shown)
            br_state_fail(state, "unequal", "counter-%u: n0 and n%u show different counts", (unsigned)number,
                          (unsigned)node);
    br_state_count(state, BR_STATE_OWED_ADDS, (uint64_t)__builtin_popcountll(owed));
    br_state_count(state, BR_STATE_LOST_ADDS, c->add_count - (uint64_t)__builtin_popcountll(shown | may_be_gone));
}

void br_state_check_counters(struct br_state *state)
{
    for (uint32_t i = 0; i < state->config->counters && !br_state_is_over(state); i++)
        judge_counter(state, i);
}
