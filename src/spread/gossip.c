/*
 * Gossip: see gossip.h.
 */
#include "spread/gossip.h"

#include "base/check.h"
#include "base/num.h"
#include "base/time.h"
#include "member/large_cluster.h"
#include "member/process.h"
#include "member/traits.h"

#include <string.h>

#define RUMOURS_MIN 16
/* Watches that have ended and were not asked for yet. Each input ends a handful at most. */
#define DONE_MAX 65536

/* The suspicions of a lost zone come for a second or two. With the usual jitter, they cause 100 rounds in each. */
#define MASS_FAILURE_JITTER (100 * BRUIT_MILLISECOND)

void br_gossip_init(struct br_gossip *g, struct br_core *core, bruit_time now)
{
    const struct bruit_config *config = &core->config;
    *g = (struct br_gossip){
        .core = core,
        .next_round = BRUIT_NEVER,
        .used = 1,
        .eager = true,
    };
    g->successors.core = core;
    br_token_bucket_init(&g->eager_budget, BR_GOSSIP_EAGER_RATE, BR_GOSSIP_EAGER_BURST, now);
    br_token_bucket_init(&g->calm_joins, BR_GOSSIP_CALM_JOINS_RATE, BR_GOSSIP_CALM_JOINS, now);
    br_rng_init(&g->rng, config->seed, "gossip");
    br_queue_init(&g->queue, &core->alloc, config->seed);
    br_table_init(&g->by_name, &core->alloc);
    br_ring_init(&g->done, &core->alloc, sizeof(uint32_t), DONE_MAX);
    g->phase = br_time_add(now, br_rng_time_below(&g->rng, config->gossip_interval));
}

/* Gives back what a rumour holds in the roster. */
static void release_rumour(struct br_gossip *g, const struct br_rumour *rumour)
{
    struct br_roster *roster = g->core->roster;
    if (rumour->kind == BR_RUMOUR_FREE)
        return;
    g->join_count -= rumour->is_join;
    if (rumour->record != 0)
        br_roster_drop(roster, rumour->record);
    if (rumour->from != 0)
        br_roster_name_drop(roster, rumour->from);
    br_roster_name_drop(roster, rumour->name);
}

void br_gossip_fini(struct br_gossip *g)
{
    for (uint32_t i = 1; i < g->used; i++)
        release_rumour(g, &g->rumours[i]);
    br_alloc_free(&g->core->alloc, g->rumours, g->capacity * sizeof g->rumours[0]);
    g->rumours = NULL;
    g->capacity = g->used = 0;
    br_queue_fini(&g->queue);
    br_table_fini(&g->by_name);
    br_ring_fini(&g->done);
}

/* ---- the table of rumours ---- */

/*
 * Nobody outside can choose the numbers of names, so a multiplication is hash enough (by 2^64 divided by the golden
 * ratio: Knuth).
 */
static uint64_t rumour_hash(uint32_t name)
{
    return (uint64_t)name * UINT64_C(0x9e3779b97f4a7c15);
}

struct wanted_rumour {
    const struct br_gossip *gossip;
    uint32_t name;
};

static bool is_wanted_rumour(const void *context, uint32_t index)
{
    const struct wanted_rumour *wanted = context;
    return wanted->gossip->rumours[index].name == wanted->name;
}

static uint32_t find_rumour(const struct br_gossip *g, uint32_t name)
{
    struct wanted_rumour wanted = {g, name};
    uint32_t index = br_table_find(&g->by_name, rumour_hash(name), is_wanted_rumour, &wanted);
    return index == BR_TABLE_NONE ? 0 : index;
}

static int grow_rumours(struct br_gossip *g)
{
    uint64_t capacity = g->capacity < RUMOURS_MIN ? RUMOURS_MIN : (uint64_t)g->capacity * 2;
    if (capacity > UINT32_MAX || br_queue_reserve(&g->queue, (uint32_t)capacity - 1) != 0)
        return BRUIT_ENOMEM;
    struct br_rumour *rumours = br_alloc_resize(&g->core->alloc, g->rumours, g->capacity * sizeof rumours[0],
                                                (size_t)capacity * sizeof rumours[0]);
    if (rumours == NULL)
        return BRUIT_ENOMEM;
    g->rumours = rumours;
    g->capacity = (uint32_t)capacity;
    return 0;
}

int br_gossip_reserve(struct br_gossip *g)
{
    if (br_table_reserve(&g->by_name, 1) != 0)
        return BRUIT_ENOMEM;
    return br_queue_count(&g->queue) + 2 <= g->capacity ? 0 : grow_rumours(g);
}

static uint32_t take_rumour(struct br_gossip *g)
{
    uint32_t index = g->free;
    if (index != 0)
        g->free = g->rumours[index].name;
    else
        index = g->used++;
    BR_ASSERT(index < g->capacity);
    return index;
}

/* The rumour has been told often enough, or was replaced. */
static void end_watch(struct br_gossip *g, const struct br_rumour *rumour)
{
    if (rumour->watch == 0)
        return;
    uint32_t *place = br_ring_push(&g->done);
    BR_ASSERT(place != NULL); /* reserved when the watch began */
    *place = rumour->watch;
    BR_ASSERT(g->watching > 0);
    g->watching--;
}

/* Frees an entry that is no longer in the queue. */
static void free_rumour(struct br_gossip *g, uint32_t index)
{
    BR_ASSERT_SLOW(!br_queue_has(&g->queue, index));
    BR_ASSERT_SLOW(g->rumours[index].kind != BR_RUMOUR_FREE);
    struct br_rumour *rumour = &g->rumours[index];
    if (index == g->refutation)
        g->refutation = 0;
    else
        br_table_remove(&g->by_name, rumour_hash(rumour->name), index);
    end_watch(g, rumour);
    release_rumour(g, rumour);
    *rumour = (struct br_rumour){.name = g->free};
    g->free = index;
}

void br_gossip_forget(struct br_gossip *g)
{
    for (uint32_t index; (index = br_queue_drop_worst(&g->queue)) != 0;)
        free_rumour(g, index);
    g->target_count = g->target_next = 0;
    if (!g->modules_wait)
        g->next_round = BRUIT_NEVER;
}

void br_gossip_drop(struct br_gossip *g, uint32_t name)
{
    uint32_t index = find_rumour(g, name);
    if (index != 0 && br_queue_remove(&g->queue, index))
        free_rumour(g, index);
}

uint32_t br_gossip_watch(struct br_gossip *g, uint32_t name)
{
    uint32_t index = find_rumour(g, name);
    if (index == 0)
        return 0;
    struct br_rumour *rumour = &g->rumours[index];
    if (rumour->watch != 0)
        return rumour->watch;
    if (br_ring_reserve(&g->done, g->watching + 1) != 0)
        return 0;
    g->watching++;
    if (++g->watch == 0)
        g->watch = 1;
    rumour->watch = g->watch;
    return rumour->watch;
}

uint32_t br_gossip_next_done(struct br_gossip *g)
{
    const uint32_t *first = br_ring_front(&g->done);
    uint32_t watch = first == NULL ? 0 : *first;
    br_ring_pop(&g->done);
    return watch;
}

/* ---- when ---- */

static bool others_wait(const struct br_gossip *g)
{
    return br_queue_count(&g->queue) != 0 || g->modules_wait;
}

static bool has_rumours(const struct br_gossip *g)
{
    return others_wait(g) || g->peers_wait != 0;
}

void br_gossip_slow_down(struct br_gossip *g, bruit_time now)
{
    g->slow_until = br_time_add(now, BR_GOSSIP_SLOW_FOR);
}

uint32_t br_gossip_slowness(const struct br_gossip *g, bruit_time now)
{
    uint32_t slowness = g->core->view.count / BR_GOSSIP_SLOW_MEMBERS;
    if (now >= g->slow_until || slowness == 0)
        return 1;
    return slowness < BR_GOSSIP_SLOWNESS_MAX ? slowness : BR_GOSSIP_SLOWNESS_MAX;
}

/* The next time on the grid, which a storm widens unless `is_urgent`. */
static bruit_time next_on_grid(const struct br_gossip *g, bool is_urgent, bruit_time now)
{
    uint32_t slowness = is_urgent ? 1 : br_gossip_slowness(g, now);
    bruit_time interval = br_time_mul(g->core->config.gossip_interval, slowness);
    BR_ASSERT_SLOW(interval > 0);
    if (now < g->phase)
        return g->phase;
    return br_time_add(g->phase, br_time_mul(interval, (now - g->phase) / interval + 1));
}

static bool can_be_eager(struct br_gossip *g, bruit_time now)
{
    br_token_bucket_fill(&g->eager_budget, now);
    return g->eager && g->eager_budget.level > 0;
}

/*
 * There is something to tell: makes sure that a round comes, and within `jitter` if it is new. `was_waiting`: there was
 * something to tell before.
 */
static void want_round(struct br_gossip *g, bool was_waiting, bool fresh, bruit_time jitter, bruit_time now)
{
    if (g->core->config.gossip_interval == 0)
        return;
    g->has_news |= fresh;
    if (!was_waiting) {
        g->next_round = BRUIT_NEVER; /* what it says is out of date */
        g->next_eager = false;
        g->told[0].count = g->told[1].count = 0;
    }
    g->next_round = br_time_min(g->next_round, next_on_grid(g, fresh, now));
    if (!fresh || g->next_round <= br_time_add(now, jitter) || !can_be_eager(g, now))
        return;
    g->next_round = br_time_add(now, br_rng_time_below(&g->rng, jitter));
    g->next_eager = true;
}

void br_gossip_wake(struct br_gossip *g, bool wait, bool fresh, bruit_time now)
{
    bool was_waiting = has_rumours(g);
    bool is_new = wait && (fresh || !g->modules_wait);
    g->modules_wait = wait;
    if (is_new)
        want_round(g, was_waiting, fresh, BR_GOSSIP_JITTER_MODULES, now);
}

void br_gossip_wake_peers(struct br_gossip *g, uint8_t peers, bool fresh, bruit_time now)
{
    bool was_waiting = has_rumours(g);
    bool is_new = peers != 0 && (fresh || (peers & ~g->peers_wait) != 0);
    g->peers_wait = peers;
    if (is_new)
        want_round(g, was_waiting, fresh, BR_GOSSIP_JITTER_MODULES, now);
}

void br_gossip_hurry(struct br_gossip *g, bruit_time now)
{
    const struct bruit_config *config = &g->core->config;
    if (!g->eager || g->next_round == BRUIT_NEVER)
        return;
    bruit_time pause = BRUIT_SECOND * config->gossip_nodes * config->packet_size_max / BR_GOSSIP_BURST_RATE;
    g->next_round = br_time_min(g->next_round, br_time_add(now, br_time_max(pause, BRUIT_MILLISECOND)));
    g->has_news = true; /* each packet holds other messages, so the successors get every one */
}

bruit_time br_gossip_deadline(const struct br_gossip *g)
{
    return has_rumours(g) ? g->next_round : BRUIT_NEVER;
}

/* ---- news ---- */

/*
 * Queues `news`, which has its holds in the roster already, and counts as `sent` so many times. It replaces an older
 * rumour about the same member.
 */
static int put_rumour(struct br_gossip *g, const struct br_rumour *news, size_t size, bool refutes,
                      uint16_t sent, bruit_time now)
{
    BR_ASSERT_SLOW(size <= UINT16_MAX);
    BR_ASSERT_SLOW((news->kind == BR_RUMOUR_ALIVE) == (news->record != 0));
    bool was_waiting = has_rumours(g);
    uint32_t index = refutes ? g->refutation : find_rumour(g, news->name);
    if (index == 0) {
        if (br_gossip_reserve(g) != 0)
            return BRUIT_ENOMEM;
        index = take_rumour(g);
        if (refutes)
            g->refutation = index;
        else
            br_table_insert(&g->by_name, rumour_hash(news->name), index);
    } else {
        br_queue_remove(&g->queue, index);
        end_watch(g, &g->rumours[index]);
        release_rumour(g, &g->rumours[index]);
    }
    g->rumours[index] = *news;
    br_queue_insert_sent(&g->queue, index, (uint16_t)size, sent);
    bool is_one_of_many = news->kind == BR_RUMOUR_SUSPECT && br_is_mass_failure(g->core);
    want_round(g, was_waiting, sent == 0 || br_gossip_is_small(g->core),
               is_one_of_many ? MASS_FAILURE_JITTER : BR_GOSSIP_JITTER, now);
    g->has_news = true;
    return 0;
}

static int put_held(struct br_gossip *g, const struct br_rumour *news, size_t size, bool refutes,
                    uint16_t sent, bruit_time now)
{
    int status = put_rumour(g, news, size, refutes, sent, now);
    if (status != 0)
        release_rumour(g, news);
    return status;
}

static int put_alive(struct br_gossip *g, uint32_t record, uint32_t incarnation, bool refutes, uint16_t sent,
                     bruit_time now)
{
    struct br_roster *roster = g->core->roster;
    size_t size = br_fragment_alive_size(br_roster_fragment(roster, record), incarnation);
    if (g->core->capabilities != 0)
        size += BR_CAPABILITIES_SIZE; /* which write_rumour() may add */
    if (br_core_keeps_lives(g->core))
        size += BR_LIFE_SIZE + (g->core->more != 0 ? BR_MORE_SIZE : 0);
    if (size > UINT16_MAX)
        return BRUIT_ETOOBIG;
    struct br_rumour news = {
        .kind = BR_RUMOUR_ALIVE,
        .name = br_roster_name_of(roster, record),
        .record = record,
        .incarnation = incarnation,
    };
    br_roster_hold(roster, record);
    br_roster_name_hold(roster, news.name);
    return put_held(g, &news, size, refutes, sent, now);
}

int br_gossip_alive(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now)
{
    return put_alive(g, record, incarnation, false, 0, now);
}

static uint32_t transmit_limit(struct br_gossip *g)
{
    const struct br_core *core = g->core;
    if (g->limit == 0 || g->limit_members != core->view.count) {
        g->limit_members = core->view.count;
        g->limit = br_num_retransmit_limit(core->config.retransmit_mult, g->limit_members);
    }
    return g->limit;
}

/* The hand circles through the table and new rumours fill the places behind it, so it meets old joins first. */
static void drop_old_join(struct br_gossip *g)
{
    BR_ASSERT(g->join_count > 0);
    do
        g->join_hand = g->join_hand % (g->used - 1) + 1;
    while (!g->rumours[g->join_hand].is_join);
    g->saved_bytes += br_queue_unsent_bytes(&g->queue, g->join_hand, transmit_limit(g));
    br_queue_remove(&g->queue, g->join_hand);
    free_rumour(g, g->join_hand);
}

static int put_join(struct br_gossip *g, uint32_t record, uint32_t incarnation, uint16_t sent, bruit_time now)
{
    int status = put_alive(g, record, incarnation, false, sent, now);
    if (status != 0)
        return status;
    if (g->join_count == BR_GOSSIP_JOINS_MAX)
        drop_old_join(g);
    g->rumours[find_rumour(g, br_roster_name_of(g->core->roster, record))].is_join = true;
    g->join_count++;
    return 0;
}

int br_gossip_join(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now)
{
    return put_join(g, record, incarnation, 0, now);
}

int br_gossip_join_once(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now)
{
    uint16_t sent = br_queue_all_but_a_round(transmit_limit(g), g->core->config.gossip_nodes);
    return put_join(g, record, incarnation, sent, now);
}

bool br_gossip_is_storm(struct br_gossip *g, bruit_time now)
{
    br_token_bucket_fill(&g->calm_joins, now);
    return g->calm_joins.level < 0;
}

bool br_gossip_count_join(struct br_gossip *g, bruit_time now)
{
    br_token_bucket_fill(&g->calm_joins, now);
    if (g->calm_joins.level > -2 * BR_GOSSIP_CALM_JOINS_RATE)
        br_token_bucket_take(&g->calm_joins, 1);
    return br_gossip_is_storm(g, now);
}

int br_gossip_refute(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now)
{
    return put_alive(g, record, incarnation, true, 0, now);
}

/* The size in MessagePack of a string of up to 65,535 bytes, and of a number. */
static size_t string_size(size_t size)
{
    return size < 32 ? 1 + size : 3 + size;
}

static size_t msgpack_uint_size(uint32_t number)
{
    return number < 128 ? 1 : number < 256 ? 2 : number < 65536 ? 3 : 5;
}

/* A suspect or dead message: type byte, map, and the keys From, Incarnation and Node with their values. */
static size_t accusation_size(size_t node_size, size_t from_size, uint32_t incarnation)
{
    return 2 + string_size(4) + string_size(from_size) + string_size(11) + msgpack_uint_size(incarnation) +
           string_size(4) + string_size(node_size);
}

static int put_accusation(struct br_gossip *g, enum br_rumour_kind kind, uint32_t name, uint32_t incarnation,
                          struct bruit_bytes from, bruit_time now)
{
    struct br_roster *roster = g->core->roster;
    if (from.size > BRUIT_NAME_MAX)
        return BRUIT_ETOOBIG;
    struct br_rumour news = {.kind = (uint8_t)kind, .name = name, .incarnation = incarnation};
    if (from.size != 0 && (news.from = br_roster_name_intern(roster, from)) == 0)
        return BRUIT_ENOMEM;
    br_roster_name_hold(roster, name);
    size_t size = accusation_size(br_roster_name_text(roster, name).size, from.size, incarnation);
    if (br_core_watches(g->core))
        size += BR_CAUSE_SIZE + (kind == BR_RUMOUR_DEAD ? (size_t)BR_LIFE_SIZE : 0);
    /* Members that watch pass verdicts on as lists, with receipts (detect/watch/failure_log.c). */
    bool is_in_lists = kind == BR_RUMOUR_DEAD && news.from != name && br_is_mass_failure(g->core) &&
                       br_all_have_trait(g->core, BRUIT_TRAIT_LINKS, 0);
    uint16_t sent = is_in_lists ? br_queue_all_but_a_round(transmit_limit(g), g->core->config.gossip_nodes) : 0;
    return put_held(g, &news, size, false, sent, now);
}

int br_gossip_suspect(struct br_gossip *g, uint32_t name, uint32_t incarnation, struct bruit_bytes from,
                      bruit_time now)
{
    return put_accusation(g, BR_RUMOUR_SUSPECT, name, incarnation, from, now);
}

int br_gossip_dead(struct br_gossip *g, uint32_t name, uint32_t incarnation, struct bruit_bytes from,
                   bruit_time now)
{
    return put_accusation(g, BR_RUMOUR_DEAD, name, incarnation, from, now);
}

/* ---- rounds ---- */

bool br_gossip_passes_over(struct br_gossip *g, uint32_t slot)
{
    BR_ASSERT_SLOW(br_view_is_known(&g->core->view, slot));
    return br_view_is_live(&g->core->view, slot) && br_process_is_restarting(g->core, slot) &&
           br_successors_first(&g->successors) != 0;
}

struct round {
    struct br_gossip *gossip;
    const struct br_core *core;
    bruit_time now;
    uint8_t capabilities;     /* 0, or targets have some of these capabilities and are alive */
    bool has_rumours;         /* something is said of members */
    const uint32_t *excluded; /* slots that are not picked: chosen already, or told in the last round */
    uint32_t excluded_count;
};

/*
 * May this member be a target? Alive and suspect ones may, and also those that died a short time ago: such a member may
 * be alive after all, and should hear what is said of it. When only messages of modules are waiting the dead are left
 * out, since these messages are sent a few times only.
 */
static bool fits_gossip(const void *context, uint32_t slot)
{
    const struct round *round = context;
    const struct br_view *view = &round->core->view;
    if (slot == round->core->self || br_is_picked(round->excluded, round->excluded_count, slot) ||
        br_gossip_passes_over(round->gossip, slot))
        return false;
    if (round->capabilities != 0)
        return br_view_is_live(view, slot) && (view->capabilities[slot] & round->capabilities) != 0;
    if (view->state[slot] == BRUIT_DEAD)
        return round->has_rumours &&
               br_time_since(view->since[slot], round->now) <= round->core->config.gossip_to_the_dead;
    return br_view_is_live(view, slot);
}

/* Do we know any member that could be told? If not, no round is needed: news of the first one starts them again. */
static bool has_company(const struct br_core *core)
{
    const struct br_view *view = &core->view;
    uint32_t self = br_view_is_known(view, core->self) && view->state[core->self] != BRUIT_LEFT ? 1 : 0;
    return br_view_live_count(view) + view->state_count[BRUIT_DEAD] > self;
}

/*
 * Writes the successors that this round tells into `slots`, and returns how many. Those that the last round left out
 * come first, so that all are told by turns; the others are told again only when there is news. Once the nearest was
 * told, the next one is too: the nearest may have died without anybody knowing. One target of the round is left to
 * chance, unless some successors have nobody but us to tell them.
 */
static uint32_t choose_successors(struct br_gossip *g, uint32_t *slots, uint32_t fan_out)
{
    if (br_successors_first(&g->successors) == 0 || fan_out < 2)
        return 0;
    const uint32_t *nearest = g->round_peers ? br_successors_find_peers(&g->successors, g->peers_wait)
                                             : br_successors_find(&g->successors);
    const struct br_gossip_told *told = &g->told[g->round_peers];
    unsigned least = br_is_picked(told->slots, told->count, nearest[0]) ? BR_GOSSIP_SUCCESSORS : 1;
    unsigned ours = br_successors_count(g->core, nearest, least);
    uint32_t most = ours > BR_GOSSIP_SUCCESSORS ? fan_out : fan_out - 1;
    uint32_t count = 0;
    for (unsigned again = 0; again <= (g->has_news ? 1 : 0); again++)
        for (unsigned i = 0; i < ours && count < most; i++)
            if (br_is_picked(told->slots, told->count, nearest[i]) == (again == 1))
                slots[count++] = nearest[i];
    return count;
}

/*
 * Chooses the targets of a round: successors, then random members that were not told in the last round, so that the few
 * transmissions in a small cluster reach different members.
 */
static uint32_t choose_gossip_targets(struct br_gossip *g, uint32_t fan_out, bruit_time now)
{
    BR_ASSERT_SLOW(fan_out <= BR_PICK_MAX);
    const struct br_view *view = &g->core->view;
    uint32_t slots[2 * BR_PICK_MAX];
    uint32_t count = choose_successors(g, slots, fan_out);
    const struct br_gossip_told *told = &g->told[g->round_peers];
    memcpy(slots + count, told->slots, told->count * sizeof slots[0]);
    struct round round = {.gossip = g,
                          .core = g->core,
                          .now = now,
                          .capabilities = g->round_peers ? g->peers_wait : 0,
                          .has_rumours = br_queue_count(&g->queue) != 0,
                          .excluded = slots,
                          .excluded_count = count + told->count};
    memcpy(g->targets, slots, count * sizeof slots[0]);
    count += br_pick(view, &g->rng, fan_out - count, fits_gossip, &round, g->targets + count);
    if (count != 0)
        return count;
    round.excluded_count = 0; /* everybody was told: tell them again, in case something was lost */
    return br_pick(view, &g->rng, fan_out, fits_gossip, &round, g->targets);
}

/*
 * Targets that were told in the last round come last in this one, so that a rumour with a single transmission left goes
 * to somebody else.
 */
static void put_told_last(struct br_gossip *g, const struct br_gossip_told *told)
{
    uint32_t slots[BR_PICK_MAX];
    uint32_t count = 0;
    for (unsigned again = 0; again <= 1; again++)
        for (uint32_t i = 0; i < g->target_count; i++)
            if (br_is_picked(told->slots, told->count, g->targets[i]) == (again == 1))
                slots[count++] = g->targets[i];
    BR_ASSERT_SLOW(count == g->target_count);
    memcpy(g->targets, slots, count * sizeof slots[0]);
}

/* Do all live members have the capabilities for which broadcasts wait? Then one round can tell both kinds of news. */
static bool are_all_peers(const struct br_gossip *g)
{
    const struct br_view *view = &g->core->view;
    for (unsigned bit = 0; bit < 8; bit++)
        if (g->peers_wait >> bit & 1 && view->peer_count[bit] < br_view_live_count(view))
            return false;
    return true;
}

/* Decides whether this round is for peers only. If both kinds of news are waiting, rounds alternate. */
static void choose_kind(struct br_gossip *g)
{
    g->round_peers = g->peers_wait != 0 && !are_all_peers(g) && (!others_wait(g) || g->next_peers);
    g->next_peers = !g->round_peers;
}

void br_gossip_tick(struct br_gossip *g, bruit_time now)
{
    if (now < br_gossip_deadline(g))
        return;
    const struct br_core *core = g->core;
    choose_kind(g);
    uint32_t fan_out = core->config.gossip_nodes < BR_PICK_MAX ? core->config.gossip_nodes : BR_PICK_MAX;
    g->target_count = choose_gossip_targets(g, fan_out, now);
    g->target_next = 0;
    put_told_last(g, &g->told[g->round_peers]);
    g->told[g->round_peers].count = 0;
    g->round_eager = g->next_eager;
    if (g->round_peers && others_wait(g))
        return; /* the round for all follows at once: it is still due */
    g->next_eager = g->has_news = false;
    bool is_urgent = br_gossip_count(g) > g->join_count || g->peers_wait != 0;
    g->next_round = has_company(core) ? next_on_grid(g, is_urgent, now) : BRUIT_NEVER;
}

bool br_gossip_next(struct br_gossip *g, struct br_send *send)
{
    const struct br_view *view = &g->core->view;
    while (g->target_next < g->target_count && has_rumours(g)) {
        uint32_t slot = g->targets[g->target_next++];
        if (!br_view_is_known(view, slot) || view->state[slot] == BRUIT_LEFT)
            continue;
        struct br_gossip_told *told = &g->told[g->round_peers];
        BR_ASSERT_SLOW(told->count < BR_PICK_MAX);
        BR_ASSERT_SLOW(slot != g->core->self);
        told->slots[told->count++] = slot;
        *send = (struct br_send){.kind = BR_SEND_GOSSIP, .to = br_core_addr(g->core, slot), .slot = slot};
        return true;
    }
    g->target_count = g->target_next = 0;
    return false;
}

void br_gossip_sent(struct br_gossip *g, size_t size, bruit_time now)
{
    if (!g->round_eager)
        return;
    br_token_bucket_fill(&g->eager_budget, now);
    br_token_bucket_take(&g->eager_budget, size);
}

/* ---- packets ---- */

struct gossip_filling {
    struct br_gossip *gossip;
    struct br_packet_builder *builder;
};

/* The capabilities to tell with an alive about this member. An engine without any does not know them. */
static uint8_t capabilities_of(const struct br_core *core, uint32_t name)
{
    return core->capabilities == 0 ? 0 : core->view.capabilities[br_view_find(&core->view, name)];
}

static void write_rumour(struct br_writer *w, const struct br_gossip *g, const struct br_rumour *rumour)
{
    const struct br_roster *roster = g->core->roster;
    struct bruit_bytes from =
        rumour->from == 0 ? br_bytes(NULL, 0) : br_roster_name_text(roster, rumour->from);
    uint32_t slot = br_view_find(&g->core->view, rumour->name);
    switch ((enum br_rumour_kind)rumour->kind) {
    case BR_RUMOUR_ALIVE:
        br_fragment_write_alive(w, br_roster_fragment(roster, rumour->record), rumour->incarnation,
                                capabilities_of(g->core, rumour->name), br_core_life(g->core, slot));
        break;
    case BR_RUMOUR_SUSPECT:
        br_suspect_encode(w, &(struct br_suspect){.incarnation = rumour->incarnation,
                                                  .node = br_roster_name_text(roster, rumour->name),
                                                  .from = from,
                                                  .cause = br_core_cause(g->core, slot)});
        break;
    case BR_RUMOUR_DEAD:
        br_dead_encode(w, &(struct br_dead){.incarnation = rumour->incarnation,
                                            .node = br_roster_name_text(roster, rumour->name),
                                            .from = from,
                                            .cause = br_core_cause(g->core, slot),
                                            .life = rumour->from == rumour->name
                                                        ? br_core_life_in_goodbye(g->core, slot)
                                                        : br_core_examined_life(g->core, slot)});
        break;
    case BR_RUMOUR_FREE: BR_ASSERT(false);
    }
}

static void add_rumour(void *context, uint32_t index)
{
    const struct gossip_filling *filling = context;
    const struct br_gossip *g = filling->gossip;
    struct br_writer leaf = br_packet_leaf(filling->builder);
    write_rumour(&leaf, g, &g->rumours[index]);
    /* If the buffer is smaller than the budget that the caller gave, this one transmission is lost. */
    (void)br_packet_leaf_end(filling->builder, &leaf);
}

size_t br_gossip_fill(struct br_gossip *g, struct br_packet_builder *builder, size_t room)
{
    BR_ASSERT_SLOW(builder->count <= BR_COMPOUND_PARTS_MAX);
    if (br_queue_count(&g->queue) == 0)
        return 0;
    struct gossip_filling filling = {g, builder};
    uint32_t count_max = (uint32_t)(BR_COMPOUND_PARTS_MAX - builder->count);
    size_t used = br_queue_take(&g->queue, BR_PACKET_MESSAGE_OVERHEAD, room, count_max, transmit_limit(g),
                                add_rumour, &filling);
    uint32_t index;
    while ((index = br_queue_next_done(&g->queue)) != 0)
        free_rumour(g, index);
    return used;
}

void br_gossip_verify(const struct br_gossip *g)
{
    uint32_t watching = 0, joins = 0;
    BR_ASSERT(br_queue_is_consistent(&g->queue));
    BR_ASSERT(br_table_count(&g->by_name) + (g->refutation != 0) == br_queue_count(&g->queue));
    for (uint32_t i = 1; i < g->used; i++) {
        const struct br_rumour *rumour = &g->rumours[i];
        BR_ASSERT(br_queue_has(&g->queue, i) == (rumour->kind != BR_RUMOUR_FREE));
        if (rumour->kind == BR_RUMOUR_FREE)
            continue;
        BR_ASSERT(i == g->refutation || find_rumour(g, rumour->name) == i);
        BR_ASSERT(g->core->roster->names[rumour->name].holders > 0);
        watching += rumour->watch != 0;
        joins += rumour->is_join;
    }
    BR_ASSERT(watching == g->watching);
    BR_ASSERT(joins == g->join_count);
}
