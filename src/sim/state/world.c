/*
 * What kind of world a seed of the campaign is. Half of them are plain: short keys, small values, clocks that are right
 * until a fault sets them, machines that have run for some hours. Each of the others has some of what follows, unless
 * the cluster is large.
 *
 * Drawn from a stream of its own, so that a plain world is the same whatever others there may be.
 */
#include "module/kv/core.h"
#include "base/bytes.h"
#include "sim/state/campaign.h"

#include <string.h>

#define KEY_PREFIX "key-"
#define KEY_PREFIX_SIZE 4

#define DAY (86400 * BRUIT_SECOND)
#define YEAR INT64_C(31557600)

/* Larger clusters have plain worlds: few seeds of them are run, and long keys and values would not fit into memory. */
#define NODES_MAX 100

void br_state_draw_world(struct br_state *state)
{
    struct br_state_world *world = &state->world;
    struct br_rng rng;
    br_rng_init(&rng, state->config->seed, "world");
    *world = (struct br_state_world){0};
    if (br_rng_below(&rng, 2) == 0 || state->config->nodes > NODES_MAX)
        return;
    world->keys = (enum br_state_keys)br_rng_below(&rng, BR_STATE_KEYS_END);
    world->has_large_values = br_rng_below(&rng, 4) == 0;
    world->has_uptimes = br_rng_below(&rng, 2) == 0;
    world->has_wrong_clocks = br_rng_below(&rng, 2) == 0;
    world->has_bad_disks = br_rng_below(&rng, 3) == 0;
    world->has_isolation = br_rng_below(&rng, 2) == 0;
    if (br_rng_below(&rng, 2) == 0)
        world->has_churn = true;
    else
        world->has_many_writers = br_rng_below(&rng, 16) == 0;
    world->has_rollbacks = br_rng_below(&rng, 4) == 0;
    world->has_watching = br_rng_below(&rng, 2) == 0;
}

void br_state_add_writers(struct br_state *state, uint32_t node, uint32_t count)
{
    if (bruit_sim_condition(state->sim, node) != BRUIT_SIM_RUNNING)
        return;
    struct br_kv *kv = br_kv_of(bruit_sim_engine(state->sim, node));
    br_state_log(state, "%u writers come and go at n%u", (unsigned)count, (unsigned)node);
    br_kv_start(kv);
    for (uint32_t i = 0; i < count; i++) {
        struct br_kv_dot dot = {++state->visitors, 1};
        if (br_kv_context_reserve(&kv->store.context, &dot, 1) == BR_KV_ACCEPTED)
            (void)br_kv_context_add(&kv->store.context, dot);
    }
    bruit_sim_kick(state->sim, node);
}

void br_state_log_world(const struct br_state *state)
{
    static const char *const keys[] = {"short keys", "keys of all lengths", "keys of 512 bytes"};
    const struct br_state_world *world = &state->world;
    br_state_log(state, "a world of %s%s%s%s%s%s%s%s%s%s", keys[world->keys],
                 world->has_large_values ? ", large values" : "",
                 world->has_uptimes ? ", machines that were started at any time" : "",
                 world->has_wrong_clocks ? ", wrong clocks" : "", world->has_bad_disks ? ", bad disks" : "",
                 world->has_isolation ? ", isolated nodes" : "", world->has_churn ? ", years of churn" : "",
                 world->has_rollbacks ? ", rollbacks" : "", world->has_many_writers ? ", many writers" : "",
                 world->has_watching ? ", watching" : "");
}

/* ------------------------------------------------------------------ keys */

/* Long names differ in their last bytes alone: in front of the number stand as many zeros as it takes. */
struct bruit_bytes br_state_key(const struct br_state *state, uint32_t key, char room[BR_STATE_KEY_SIZE])
{
    static const uint32_t most = BRUIT_KV_KEY_MAX - KEY_PREFIX_SIZE;
    uint32_t digits = 1, least = state->world.keys == BR_STATE_KEYS_SHORT ? 1 : most;
    if (state->world.keys == BR_STATE_KEYS_MIXED)
        least = 1 + key * 89 % most;
    for (uint32_t rest = key / 10; rest > 0; rest /= 10)
        digits++;
    size_t size = KEY_PREFIX_SIZE + (digits > least ? digits : least);
    memcpy(room, KEY_PREFIX, sizeof KEY_PREFIX);
    memset(room + KEY_PREFIX_SIZE, '0', size - KEY_PREFIX_SIZE);
    for (size_t at = size; key > 0; key /= 10)
        room[--at] = (char)('0' + key % 10);
    return br_bytes(room, size);
}

uint32_t br_state_key_number(struct bruit_bytes key)
{
    uint32_t number = 0;
    if (key.size <= KEY_PREFIX_SIZE || memcmp(key.data, KEY_PREFIX, KEY_PREFIX_SIZE) != 0)
        return BR_STATE_NONE;
    for (size_t i = KEY_PREFIX_SIZE; i < key.size; i++) {
        if (key.data[i] < '0' || key.data[i] > '9' || number >= BR_STATE_NONE / 10)
            return BR_STATE_NONE;
        number = 10 * number + (uint32_t)(key.data[i] - '0');
    }
    return number;
}

/* ------------------------------------------------------------------ clocks */

int64_t br_state_draw_offset(struct br_state *state)
{
    static const int64_t offsets[] = {0, 3600, -3600, YEAR, -YEAR};
    return offsets[br_state_below(state, sizeof offsets / sizeof offsets[0])];
}

/* Since when a node's machine runs: its clock counts from there. */
static void set_uptime(struct br_state *state, uint32_t node, bruit_time uptime)
{
    bruit_sim_set_clock(state->sim, node, -INT64_MAX, 0);
    bruit_sim_set_clock(state->sim, node, (int64_t)uptime, 0);
}

void br_state_set_clocks(struct br_state *state)
{
    static const bruit_time uptimes[] = {BRUIT_SECOND, 3600 * BRUIT_SECOND, 8 * DAY, 31 * DAY, 4000 * DAY};
    for (uint32_t i = 0; i < state->config->nodes; i++) {
        if (state->world.has_uptimes)
            set_uptime(state, i, uptimes[br_state_below(state, sizeof uptimes / sizeof uptimes[0])]);
        if (state->world.has_wrong_clocks)
            state->nodes[i].wall_offset = br_state_draw_offset(state);
    }
}

void br_state_reboot(struct br_state *state, uint32_t node)
{
    if (state->world.has_uptimes && br_state_chance(state, 30)) {
        br_state_log(state, "the machine of n%u was started anew", (unsigned)node);
        set_uptime(state, node, br_state_between(state, BRUIT_SECOND, 60 * BRUIT_SECOND));
    }
    if (state->world.has_wrong_clocks && br_state_chance(state, 20)) {
        int64_t before = state->nodes[node].wall_offset;
        state->nodes[node].wall_offset = br_state_draw_offset(state);
        br_state_log(state, "the clock of n%u moves by %lld s", (unsigned)node,
                     (long long)(state->nodes[node].wall_offset - before));
    }
}
