/*
 * Some members have just crashed, and events go on. Each is sent a few times by everybody who hears it, and what is
 * sent to the dead is lost: do the others hear all the same? Through gossip alone, without a sync that brings it later,
 * from the crash until the dead are forgotten: nobody knows of it, then they are suspect, then known to be dead.
 *
 * In some clusters every second member is of another make: it tells random members at its own grid of rounds, the dead
 * among them, and nobody else. What it alone was told may be lost with it.
 */
#include "engine/engine.h"
#include "sim/world/core.h"

#include <bruit/event.h>
#include <bruit/kv.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MS BRUIT_MILLISECOND
#define S BRUIT_SECOND
#define NODES_MAX 100u
#define EVENTS 400u /* a world; one every 100 ms, so that copies of one travel with the next */

struct trial {
    uint32_t nodes;
    uint32_t dead;
    bool is_mixed;
    uint32_t loss; /* in a million */
    uint32_t seeds;
    uint32_t missed_max; /* events in a million that somebody may miss */
    uint32_t heard[EVENTS];
};

static bool is_stranger(const struct trial *trial, uint32_t node)
{
    return trial->is_mixed && node % 2 == 0;
}

/* Whoever carries a module of ours is known to be of our make. */
static int configure(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_config *engine)
{
    static const struct bruit_module *const modules[] = {&bruit_event_module, &bruit_kv_module};
    (void)sim;
    engine->modules = modules;
    engine->module_count = is_stranger(context, node) ? 1 : 2;
    return 0;
}

/* Makes strangers of half of the engines before each round: no successors, nothing early, no memory of the last one. */
static void on_input(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_sim_input *input)
{
    struct bruit_engine *engine = bruit_sim_engine(sim, node);
    (void)input;
    if (engine == NULL || !is_stranger(context, node))
        return;
    /* The whole-structure check would find the false cache. */
    br_sim_node(sim, node)->shard->ticks_to_verify = engine->ticks_to_verify = SIZE_MAX;
    engine->gossip.eager = false;
    engine->gossip.told[0].count = 0;
    engine->gossip.successors.checksum = engine->core.view.checksum;
    memset(engine->gossip.successors.nearest, 0, sizeof engine->gossip.successors.nearest);
}

static void on_event(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event)
{
    struct trial *trial = context;
    struct bruit_user_event heard;
    uint32_t number;
    (void)sim;
    (void)node;
    if (event->type != BRUIT_EVENT_USER)
        return;
    assert_int_equal(bruit_event_read(event, &heard), 0);
    memcpy(&number, heard.payload.data, sizeof number);
    trial->heard[number]++;
}

static struct bruit_sim *begin(struct trial *trial, uint64_t seed)
{
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    char why[200] = "";
    bruit_sim_config_default(&config);
    config.nodes = trial->nodes;
    config.seed = seed;
    config.link.loss = trial->loss;
    config.engine.push_pull_interval = 0;
    config.engine.early_sync_budget = 0;
    config.configure = configure;
    config.on_input = on_input;
    config.on_event = on_event;
    config.context = trial;
    if (bruit_sim_new(&sim, &config, why, sizeof why) != 0)
        fail_msg("%s", why);
    assert_int_equal(bruit_sim_preload(sim), 0);
    return sim;
}

static void send_event(struct bruit_sim *sim, uint32_t node, uint32_t number)
{
    struct bruit_bytes name = {.data = (const uint8_t *)"e", .size = 1};
    struct bruit_bytes payload = {.data = (const uint8_t *)&number, .size = sizeof number};
    assert_int_equal(
        bruit_user_event(bruit_sim_engine(sim, node), name, payload, false, bruit_sim_clock(sim, node)), 0);
    bruit_sim_kick(sim, node);
}

/* How many of the events were missed by somebody. */
static uint32_t live(struct trial *trial, uint64_t seed)
{
    struct bruit_sim *sim = begin(trial, seed);
    uint32_t missed = 0;
    memset(trial->heard, 0, sizeof trial->heard);
    bruit_sim_run(sim, 2 * S + seed * 37 % 1000 * MS); /* wherever the crash finds the rounds of probes */
    for (uint32_t i = 0; i < trial->dead; i++)
        bruit_sim_kill(sim, (uint32_t)(seed + i * 7) % trial->nodes);
    for (uint32_t number = 0, node = 0; number < EVENTS; number++) {
        do
            node = (node + 1) % trial->nodes;
        while (bruit_sim_engine(sim, node) == NULL);
        send_event(sim, node, number);
        bruit_sim_run(sim, 50 * MS + (number * 31 + seed) % 100 * MS);
    }
    bruit_sim_run(sim, 2 * S);
    for (uint32_t number = 0; number < EVENTS; number++)
        missed += trial->heard[number] < trial->nodes - trial->dead;
    bruit_sim_free(sim);
    return missed;
}

static void play(struct trial trial)
{
    uint32_t missed = 0;
    for (uint64_t seed = 1; seed <= trial.seeds; seed++)
        missed += live(&trial, seed);
    printf("%u of %u dead, %s, %g %% loss: somebody missed %u of %u events\n", trial.dead, trial.nodes,
           trial.is_mixed ? "half of another make" : "all of our make", trial.loss / 1e4, missed,
           trial.seeds * EVENTS);
    assert_true((uint64_t)missed * 1000000 <= (uint64_t)trial.missed_max * trial.seeds * EVENTS);
}

/* Until somebody suspects the dead, copies still go to them. Among six, that costs some 30 events in a million. */
static void test_the_dead_cost_hardly_an_event(void **state)
{
    (void)state;
    play((struct trial){.nodes = 6, .dead = 1, .seeds = 40, .missed_max = 250});
    play((struct trial){.nodes = 10, .dead = 1, .seeds = 20, .missed_max = 250});
    play((struct trial){.nodes = 100, .dead = 10, .seeds = 3, .missed_max = 2500});
}

static void test_nor_do_they_with_loss(void **state)
{
    (void)state;
    play((struct trial){.nodes = 6, .dead = 1, .loss = 10000, .seeds = 40, .missed_max = 300});
    play((struct trial){.nodes = 10, .dead = 1, .loss = 10000, .seeds = 20, .missed_max = 300});
    play((struct trial){.nodes = 100, .dead = 10, .loss = 10000, .seeds = 3, .missed_max = 2500});
}

static void test_among_members_of_another_make_they_cost_few(void **state)
{
    (void)state;
    play((struct trial){.nodes = 6, .dead = 1, .is_mixed = true, .seeds = 40, .missed_max = 1500});
    play((struct trial){.nodes = 10, .dead = 1, .is_mixed = true, .seeds = 20, .missed_max = 1000});
    play((struct trial){.nodes = 50, .is_mixed = true, .seeds = 4, .missed_max = 1000});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_dead_cost_hardly_an_event),
        cmocka_unit_test(test_nor_do_they_with_loss),
        cmocka_unit_test(test_among_members_of_another_make_they_cost_few),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
