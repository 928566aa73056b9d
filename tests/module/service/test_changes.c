/*
 * Programs keep a copy of the passing services, and read again only what the engine reports as changed. Members crash,
 * restart, leave, pause and are cut off at random. Whenever the test looks, a copy equals what a fresh read gives.
 */
#include "module/service/core.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND
#define NODES 5
#define IDS 3
#define NAMES 3
#define STEPS 40

static const char *const ids[IDS] = {"", "plain", "tied"};
static struct world *w;
static struct br_rng rng;
static uint16_t copies[NODES][NODES][IDS]; /* ports, by reader and owner; 0: it does not pass */
static uint16_t ports[NODES][IDS];         /* as the running process has put them; 0: not */
static uint16_t port_count;
static const char *const names[NAMES] = {"web", "db", "cache"};
static uint64_t named_copies[NODES][NAMES]; /* hashes of the passing instances, by reader */

static uint32_t below(uint32_t bound)
{
    return (uint32_t)br_rng_below(&rng, bound);
}

static uint16_t look(uint32_t node, uint32_t owner, uint32_t id)
{
    const struct bruit_instance *i =
        bruit_service_find(w->nodes[node].engine, bruit_text(w->nodes[owner].name), ids[id]);
    return i != NULL && i->health == BRUIT_HEALTH_PASSING ? i->service->port : 0;
}

static bool lists_id(struct bruit_bytes list, const char *id)
{
    for (size_t at = 0; at < list.size; at += strlen((const char *)list.data + at) + 1)
        if (strcmp((const char *)list.data + at, id) == 0)
            return true;
    return list.size == 0;
}

static void read_again(uint32_t node, struct bruit_bytes member, struct bruit_bytes changed_ids)
{
    for (uint32_t owner = 0; owner < NODES; owner++)
        for (uint32_t id = 0; id < IDS; id++)
            if ((member.size == 0 || member.data[1] == '0' + owner) && lists_id(changed_ids, ids[id]))
                copies[node][owner][id] = look(node, owner, id);
}

static uint64_t hash_passing(uint32_t node, const char *name, bool by_index)
{
    struct bruit_engine *engine = w->nodes[node].engine;
    uint64_t hash = 0;
    for (const struct bruit_instance *i = NULL;
         (i = by_index ? bruit_service_next_named(engine, name, i) : bruit_service_next(engine, bruit_text(""), i));) {
        assert_true(!by_index || strcmp(i->service->name, name) == 0);
        if (strcmp(i->service->name, name) == 0 && i->health == BRUIT_HEALTH_PASSING)
            hash = br_mix64(hash + i->service->port);
    }
    return hash;
}

static void read_changed_names(uint32_t node)
{
    for (struct bruit_bytes name; bruit_service_next_changed_name(w->nodes[node].engine, &name);)
        for (uint32_t i = 0; i < NAMES; i++)
            if (name.size == 0 || br_bytes_equal(name, bruit_text(names[i])))
                named_copies[node][i] = hash_passing(node, names[i], true);
}

static void read_changes(uint32_t node)
{
    read_changed_names(node);
    for (struct bruit_bytes member; bruit_service_next_change(w->nodes[node].engine, &member);)
        read_again(node, member, bruit_service_changed_ids(w->nodes[node].engine));
}

static void hear(struct world *world, uint32_t node, const struct bruit_event *event)
{
    (void)world;
    if (event->type == BRUIT_EVENT_SERVICE_CHANGED)
        read_changes(node);
}

/* Never true, so that world_wait() asks after each step. */
static bool compare_copies(const struct world *world)
{
    uint32_t node = (uint32_t)(world->now / 7 % NODES); /* any one: asking all would take five times as long */
    for (uint32_t i = 0; i < NODES * IDS && world->nodes[node].engine != NULL; i++)
        if (look(node, i / IDS, i % IDS) != copies[node][i / IDS][i % IDS])
            fail_msg("seed %llu, %.3f s: n%u was not told that \"%s\" of n%u has changed",
                     (unsigned long long)world->seed, (double)world->now / 1e9, node, ids[i % IDS], i / IDS);
    uint32_t name = (uint32_t)(world->now / 11 % NAMES);
    if (world->nodes[node].engine != NULL && hash_passing(node, names[name], false) != named_copies[node][name])
        fail_msg("seed %llu, %.3f s: n%u has a wrong copy of \"%s\"", (unsigned long long)world->seed,
                 (double)world->now / 1e9, node, names[name]);
    return false;
}

static void pass(bruit_time duration)
{
    assert_false(world_wait(w, compare_copies, duration));
}

/* ---- what happens to a running member ---- */

static void put(uint32_t node, uint32_t id)
{
    struct bruit_service service = {.struct_size = sizeof service,
                                    .id = ids[id],
                                    .name = id == 0 ? NULL : names[below(NAMES)],
                                    .port = ports[node][id] = ++port_count,
                                    .flags = id == 2 ? BRUIT_SERVICE_TIED : 0};
    assert_int_equal(bruit_service_put(w->nodes[node].engine, &service, w->now), 0);
    world_settle(w, node);
}

static void change_service(uint32_t node)
{
    uint32_t id = below(IDS);
    if (below(3) != 0) {
        put(node, id);
        return;
    }
    assert_int_equal(bruit_service_remove(w->nodes[node].engine, ids[id], w->now),
                     ports[node][id] != 0 ? 0 : BRUIT_ENOENT);
    ports[node][id] = 0;
    world_settle(w, node);
}

static void crash(uint32_t node)
{
    world_kill(w, node);
}

static void stop(uint32_t node)
{
    enum bruit_stop_kind kind = below(3) == 0 ? BRUIT_STOP_LEAVE : BRUIT_STOP_RESTART;
    assert_int_equal(bruit_stop(w->nodes[node].engine, kind, S, S, w->now), 0);
    world_settle(w, node);
    pass(below(2000) * MS);
    world_kill(w, node);
}

static void fall_asleep(uint32_t node)
{
    world_pause(w, node);
    pass(below(12) * S);
    world_resume(w, node);
    world_settle(w, node);
}

static void cut_or_heal(uint32_t node)
{
    for (uint32_t border = 1; border < NODES; border++)
        world_partition(w, border, false);
    world_partition(w, node, below(3) != 0);
}

static void start(uint32_t node)
{
    assert_int_equal(world_start(w, node), 0);
    memset(ports[node], 0, sizeof ports[node]);
    read_changes(node);
    assert_int_equal(bruit_service_hold(w->nodes[node].engine, below(10) * S, w->now), 0);
    for (uint32_t id = 0; id < IDS; id++)
        if (below(3) != 0)
            put(node, id);
    assert_int_equal(world_join(w, node, (node + 1 + below(NODES - 1)) % NODES), 0);
}

/* ---- the day ---- */

static void begin_day(uint64_t seed)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    w = world_new(seed);
    br_rng_init(&rng, seed, "day");
    w->config.modules = modules;
    w->config.module_count = 3;
    w->config.watch = seed % 2 == 0 ? BRUIT_WATCH_OFF : BRUIT_WATCH_ON;
    w->trace_level = BRUIT_TRACE_WARN;
    w->hears = hear;
    world_cluster(w, NODES);
    memset(ports, 0, sizeof ports);
    for (uint32_t node = 0; node < NODES; node++) {
        read_changes(node);
        put(node, 1);
        put(node, 2);
    }
    pass(5 * S);
}

/* All members run and reach each other. So exactly the registered services pass, and no member is absent. */
static void check_evening(uint32_t node)
{
    const struct br_services *services = bruit_engine_module(w->nodes[node].engine, &bruit_service_module);
    assert_memory_equal(copies[node], ports, sizeof ports);
    assert_int_equal(services->absence_count, 0);
    assert_true(bruit_service_cut_since(w->nodes[node].engine) == BRUIT_NEVER);
}

static void live_a_day(uint64_t seed)
{
    static void (*const actions[])(uint32_t) = {change_service, change_service, crash, stop, fall_asleep, cut_or_heal};
    begin_day(seed);
    for (uint32_t step = 0; step < STEPS; step++) {
        uint32_t node = below(NODES);
        if (w->nodes[node].engine == NULL)
            start(node);
        else
            actions[below(sizeof actions / sizeof actions[0])](node);
        pass(below(3) == 0 ? below(12000) * MS : below(300) * MS);
    }
    cut_or_heal(0);
    for (uint32_t node = 0; node < NODES; node++)
        if (w->nodes[node].engine == NULL)
            start(node);
    for (uint32_t node = 1; node < NODES; node++)
        assert_int_equal(world_join(w, node, 0), 0);
    pass(60 * S);
    for (uint32_t node = 0; node < NODES; node++)
        check_evening(node);
    world_free(w);
}

static void test_a_program_that_follows_the_changes_misses_nothing(void **state)
{
    const char *runs = getenv("BRUIT_TEST_RUNS");
    uint64_t first = test_seed(), count = runs == NULL ? 10 : strtoull(runs, NULL, 10);
    (void)state;
    for (uint64_t seed = first; seed < first + count; seed++)
        live_a_day(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_program_that_follows_the_changes_misses_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
