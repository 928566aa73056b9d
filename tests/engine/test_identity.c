/* What a member remembers across a restart, and what it does when a name or an address has changed hands. */
#include "engine/engine.h"
#include "module/search.h"
#include "module/partition/remembered.h"
#include "support/world.h"

#include <bruit/seeds.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static struct world *world_with_status(uint64_t seed)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    struct world *w = world_new(seed);
    w->config.modules = modules;
    w->config.module_count = 1;
    return w;
}

static enum bruit_status status_at(const struct world *w, uint32_t node, const char *name)
{
    struct bruit_status_member member;
    return bruit_status_find(w->nodes[node].engine, world_bytes(name), &member) == 0 ? member.status
                                                                                     : BRUIT_STATUS_NONE;
}

static void keep_members(struct world *w, uint32_t node)
{
    assert_int_equal(bruit_status_keep(w->nodes[node].engine, 1700000000 * S + w->now, w->now), 0);
}

static void restart_from_disk(struct world *w, uint32_t index)
{
    const struct world_node *node = &w->nodes[index];
    world_kill(w, index);
    assert_int_equal(world_start(w, index), 0);
    keep_members(w, index);
    for (size_t i = 0; i < node->record_count; i++) {
        const struct world_record *record = &node->records[i];
        struct bruit_bytes key = {record->bytes, record->key_size};
        struct bruit_bytes value = {record->bytes + record->key_size, record->value_size};
        assert_int_equal(bruit_status_load(node->engine, key, (struct bruit_bytes){value.data, 3}), BRUIT_EFORMAT);
        assert_int_equal(bruit_status_load(node->engine, key, value), 0);
    }
    world_settle(w, index);
}

/* Five members, of which n0 keeps the others on its disk. */
static struct world *cluster_with_memory(uint64_t seed)
{
    struct world *w = world_with_status(seed);
    w->has_disks = w->config.has_store = true;
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(world_start(w, world_add(w)), 0);
        if (i == 0)
            keep_members(w, 0);
        else
            assert_int_equal(world_join(w, i, 0), 0);
    }
    assert_true(world_wait_all_alive(w, 30 * S));
    world_run(w, S);
    return w;
}

/* n0 and n1 are cut off. The first answer after the restart of n0 must not make it forget the majority. */
static void test_a_restart_does_not_end_a_cut(void **state)
{
    (void)state;
    struct world *w = cluster_with_memory(1);
    world_partition(w, 2, true);
    world_run(w, 120 * S);
    assert_true(bruit_is_cut_off(w->nodes[0].engine));
    restart_from_disk(w, 0);
    world_run(w, 100 * BRUIT_MILLISECOND);
    assert_int_equal(world_traced(w, 0, "Re-joined to previously known node: n1"), 1);
    assert_int_equal(status_at(w, 0, "n4"), BRUIT_STATUS_FAILED);
    assert_true(bruit_is_cut_off(w->nodes[0].engine));
    world_free(w);
}

/* n1 starts on a copy of the disk of n0. For an hour, the address of n0 belongs to a cluster with another label. */
static void test_a_copied_disk_joins_its_original_without_waiting_for_it(void **state)
{
    (void)state;
    struct world *w = world_with_status(3);
    assert_int_equal(world_start(w, world_add(w)), 0);
    assert_int_equal(world_start(w, world_add(w)), 0);
    struct br_remembered former = {.name = world_bytes("n0"), .addr = w->nodes[0].addr, .fate = {.is_own = true}};
    assert_int_equal(br_remembered_add(w->nodes[1].engine, &former), 0);
    world_kill(w, 0);
    w->nodes[0].config.label = world_bytes("other");
    assert_int_equal(world_start(w, 0), 0);
    world_settle(w, 1);
    world_run(w, 3600 * S);
    assert_int_equal(br_search_obstacle(w->nodes[1].engine).until, 0);
    assert_int_equal(status_at(w, 1, "n0"), BRUIT_STATUS_NONE);
    assert_false(bruit_is_cut_off(w->nodes[1].engine));
    w->nodes[0].config.label = w->config.label;
    world_kill(w, 0);
    assert_int_equal(world_start(w, 0), 0);
    assert_true(world_wait_all_alive(w, 60 * S));
    world_free(w);
}

static void test_a_leave_forgets_all_members(void **state)
{
    (void)state;
    struct world *w = cluster_with_memory(2);
    assert_int_equal(w->nodes[0].record_count, 4);
    world_leave(w, 4, 5 * S);
    world_run(w, 10 * S);
    assert_int_equal(w->nodes[0].record_count, 3);
    world_leave(w, 0, 5 * S);
    world_run(w, 10 * S);
    assert_int_equal(w->nodes[0].record_count, 0);
    world_free(w);
}

static void test_the_leave_of_a_twin_does_not_remove_the_holder(void **state)
{
    (void)state;
    struct world *w = world_with_status(3);
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 30 * S));
    uint32_t twin = world_add(w);
    strcpy(w->nodes[twin].name, "n0");
    assert_int_equal(world_start(w, twin), 0);
    assert_int_equal(world_join(w, twin, 1), 0);
    world_run(w, 3 * S);
    world_leave(w, twin, 5 * S);
    world_run(w, 15 * S);
    assert_int_equal(world_events(w, twin, BRUIT_EVENT_LEAVE_DONE, NULL, 0), 1);
    for (uint32_t i = 1; i < 3; i++) {
        assert_int_equal(world_traced(w, i, "EventMemberLeave"), 0);
        assert_int_equal(status_at(w, i, "n0"), BRUIT_STATUS_ALIVE);
    }
    world_free(w);
}

/* A replacement starts while the old process still runs, which ends within the seconds of the vote. */
static void test_a_vote_for_a_holder_that_has_ended_costs_no_name(void **state)
{
    (void)state;
    struct world *w = world_new(4);
    bruit_config_standard_modules(&w->config);
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 30 * S));
    uint32_t twin = world_add(w);
    strcpy(w->nodes[twin].name, "n0");
    assert_int_equal(world_start(w, twin), 0);
    assert_int_equal(world_join(w, twin, 1), 0);
    world_run(w, S);
    assert_true(world_traced(w, twin, "Conflicting address for n0") > 0);
    world_kill(w, 0);
    world_run(w, 30 * S);
    assert_null(world_last_event(w, twin, BRUIT_EVENT_NAME_LOST));
    struct bruit_status_member member;
    assert_int_equal(bruit_status_find(w->nodes[2].engine, world_bytes("n0"), &member), 0);
    assert_int_equal(member.status, BRUIT_STATUS_ALIVE);
    assert_memory_equal(member.addr.ip, w->nodes[twin].addr.ip, 4);
    world_free(w);
}

/* n4 meets a twin of n0 behind a cut. The twin loses the vote and stops, and n4 must not await its return. */
static void test_the_loser_of_a_name_announces_no_restart(void **state)
{
    (void)state;
    struct world *w = world_new(5);
    bruit_config_standard_modules(&w->config);
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 5);
    assert_true(world_wait_all_alive(w, 30 * S));
    uint32_t twin = world_add(w);
    world_partition(w, 4, true);
    world_run(w, 60 * S);
    strcpy(w->nodes[twin].name, "n0");
    assert_int_equal(world_start(w, twin), 0);
    assert_int_equal(world_join(w, twin, 4), 0);
    world_run(w, 5 * S);
    world_partition(w, 4, false);
    for (bruit_time until = w->now + 120 * S; world_last_event(w, twin, BRUIT_EVENT_NAME_LOST) == NULL;) {
        assert_true(w->now < until);
        world_run(w, BRUIT_MILLISECOND);
    }
    assert_true(world_traced(w, twin, "Conflicting address for n0") > 0);
    assert_int_equal(bruit_announce_restart(w->nodes[twin].engine, w->now), 0);
    world_settle(w, twin);
    world_run(w, S / 2);
    const struct bruit_engine *observer = w->nodes[4].engine;
    assert_false(br_process_is_restarting(&observer->core, bruit_member_find(observer, world_bytes("n0"))));
    world_kill(w, twin);
    world_run(w, 60 * S);
    struct bruit_status_member member;
    assert_int_equal(bruit_status_find(observer, world_bytes("n0"), &member), 0);
    assert_int_equal(member.status, BRUIT_STATUS_ALIVE);
    assert_memory_equal(member.addr.ip, w->nodes[0].addr.ip, 4);
    world_free(w);
}

static void test_a_literal_seed_is_joined_under_a_new_name_if_it_is_alone(void **state)
{
    (void)state;
    struct world *w = world_with_status(4);
    world_cluster(w, 2);
    assert_true(world_wait_all_alive(w, 30 * S));
    struct bruit_seed seed = {.addr = w->nodes[0].addr, .is_literal = true};
    assert_int_equal(bruit_seeds_set(w->nodes[1].engine, &seed, 1, 0, w->now), 0);
    world_leave(w, 0, 5 * S);
    world_run(w, 10 * S);
    world_kill(w, 0);
    strcpy(w->nodes[0].name, "n9");
    assert_int_equal(world_start(w, 0), 0);
    world_run(w, 35 * S);
    assert_int_equal(status_at(w, 1, "n9"), BRUIT_STATUS_ALIVE);
    world_free(w);
}

static void test_a_member_follows_its_address(void **state)
{
    (void)state;
    struct bruit_status_member member;
    struct world *w = world_with_status(5);
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 30 * S));
    w->nodes[2].addr = world_addr(9, 9, 7946);
    world_run(w, 2 * S);
    assert_int_equal(bruit_set_address(w->nodes[2].engine, &w->nodes[2].addr, w->now), 0);
    world_settle(w, 2);
    world_run(w, S);
    assert_int_equal(br_reception_of(w->nodes[2].engine), BR_RECEPTION_MOVING); /* and no rival is blamed */
    world_run(w, 40 * S);
    assert_int_equal(br_reception_of(w->nodes[2].engine), BR_RECEPTION_NORMAL);
    assert_int_equal(bruit_status_find(w->nodes[0].engine, world_bytes("n2"), &member), 0);
    assert_int_equal(member.status, BRUIT_STATUS_ALIVE);
    assert_memory_equal(member.addr.ip, w->nodes[2].addr.ip, 4);
    world_free(w);
}

/* The others wait for the old address to fail, and tell the successor of it meanwhile. Nothing is wrong. */
static void test_a_restart_at_a_new_address_logs_no_conflict(void **state)
{
    (void)state;
    struct world *w = world_new(5);
    bruit_config_standard_modules(&w->config);
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 4);
    assert_true(world_wait_all_alive(w, 30 * S));
    world_run(w, 10 * S);
    assert_int_equal(bruit_announce_restart(w->nodes[3].engine, w->now), 0);
    world_settle(w, 3);
    world_run(w, S);
    world_kill(w, 3);
    uint32_t successor = world_add(w);
    strcpy(w->nodes[successor].name, "n3");
    assert_int_equal(world_start(w, successor), 0);
    assert_int_equal(world_join(w, successor, 0), 0);
    world_run(w, 60 * S);
    assert_true(world_stats(w, 0).drops[BRUIT_DROP_NAME_CONFLICT] > 0);
    assert_int_equal(status_at(w, 0, "n3"), BRUIT_STATUS_ALIVE);
    for (uint32_t node = 0; node < w->count; node++)
        assert_int_equal(world_traced(w, node, "Conflicting address"), 0);
    world_free(w);
}

/* The network of the test goes on answering its probes, as TCP does from the host's new address. */
static void test_a_member_is_cut_off_while_its_address_is_gone(void **state)
{
    (void)state;
    struct world *w = world_with_status(5);
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 30 * S));
    struct bruit_engine *engine = w->nodes[2].engine;
    for (int moves = 0; moves < 2; moves++) {
        bruit_address_present(engine, false, w->now);
        world_settle(w, 2);
        world_run(w, 20 * S);
        assert_true(bruit_is_cut_off(engine) && bruit_status_is_out_of_reach(engine, world_bytes("n0")));
        if (moves) {
            w->nodes[2].addr = world_addr(9, 9, 7946);
            assert_int_equal(bruit_set_address(engine, &w->nodes[2].addr, w->now), 0);
        } else {
            bruit_address_present(engine, true, w->now);
        }
        world_settle(w, 2);
        world_run(w, moves ? 60 * S : S);
        assert_false(bruit_is_cut_off(engine));
    }
    world_free(w);
}

static void test_a_member_without_its_address_does_not_blame_the_network(void **state)
{
    (void)state;
    for (int is_gone = 0; is_gone < 2; is_gone++) {
        struct world *w = world_new(5);
        bruit_config_standard_modules(&w->config);
        world_cluster(w, 3);
        assert_true(world_wait_all_alive(w, 30 * S));
        world_run(w, 10 * S);
        bruit_address_present(w->nodes[2].engine, !is_gone, w->now);
        world_settle(w, 2);
        w->loss = 1000;
        world_run(w, 20 * S);
        assert_int_equal(world_traced(w, 2, "network may be misconfigured") == 0, is_gone);
        assert_int_equal(world_traced(w, 2, "check the firewall") == 0, is_gone);
        world_free(w);
    }
}

static void test_a_member_without_its_address_announces_no_restart(void **state)
{
    (void)state;
    struct world *w = world_with_status(5);
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 30 * S));
    bruit_address_present(w->nodes[2].engine, false, w->now);
    world_settle(w, 2);
    world_partition(w, 2, true);
    world_run(w, 8 * S);
    assert_int_equal(status_at(w, 0, "n2"), BRUIT_STATUS_FAILED);
    world_partition(w, 2, false);
    assert_int_equal(bruit_announce_restart(w->nodes[2].engine, w->now), 0);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, S);
    assert_int_equal(status_at(w, 0, "n2"), BRUIT_STATUS_FAILED);
    world_free(w);
}

/* Its own connections still open, from another address of the host, so it hears that it has failed. */
static void test_a_member_stays_failed_until_its_address_is_back(void **state)
{
    (void)state;
    struct world *w = world_with_status(5);
    world_cluster(w, 3);
    assert_true(world_wait_all_alive(w, 30 * S));
    bruit_address_present(w->nodes[2].engine, false, w->now);
    world_settle(w, 2);
    world_partition(w, 2, true);
    world_run(w, 15 * S);
    world_partition(w, 2, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    world_run(w, 3 * S);
    assert_int_equal(status_at(w, 0, "n2"), BRUIT_STATUS_FAILED);
    bruit_address_present(w->nodes[2].engine, true, w->now);
    world_settle(w, 2);
    world_run(w, 2 * S);
    assert_int_equal(status_at(w, 0, "n2"), BRUIT_STATUS_ALIVE);
    world_free(w);
}

static int join_n1_as(struct world *w, const char *name)
{
    struct bruit_join_target target = {.addr = w->nodes[1].addr, .name = world_bytes(name)};
    uint32_t request;
    w->nodes[0].event_count = 0;
    assert_int_equal(bruit_join(w->nodes[0].engine, &target, 1, BRUIT_JOIN_EXPECT_NAMES, &request, w->now), 0);
    world_settle(w, 0);
    world_run(w, S);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_JOIN_DONE, NULL, 0), 1);
    return world_last_event(w, 0, BRUIT_EVENT_JOIN_DONE)->error;
}

static void test_a_join_that_expects_a_name_tells_a_stranger_nothing(void **state)
{
    (void)state;
    struct world *w = world_with_status(9);
    for (uint32_t i = 0; i < 2; i++)
        assert_int_equal(world_start(w, world_add(w)), 0);
    assert_int_equal(join_n1_as(w, "another"), BRUIT_EREFUSED);
    assert_int_equal(world_state(w, 0, 1), WORLD_UNKNOWN);
    assert_int_equal(world_state(w, 1, 0), WORLD_UNKNOWN);
    assert_int_equal(join_n1_as(w, "n1"), 0);
    assert_true(world_all_alive(w));
    world_free(w);
}

static struct bruit_addr in_form(struct bruit_addr plain, bool is_mapped)
{
    struct bruit_addr mapped = {.ip = {[10] = 0xff, [11] = 0xff}, .size = 16, .port = plain.port};
    memcpy(mapped.ip + 12, plain.ip, 4);
    return is_mapped ? mapped : plain;
}

/* n2 returns with -bind added or dropped, and new metadata. It goes on in the old form, on which Serf would insist. */
static void test_a_restart_with_the_other_form_of_its_address_is_no_conflict(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 4; round++) {
        bool was_mapped = round & 1;
        struct bruit_status_member member;
        struct world *w = world_with_status(10);
        for (uint32_t i = 0; i < 3; i++) {
            struct world_node *node = &w->nodes[world_add(w)];
            node->config.advertise = in_form(node->addr, was_mapped);
            assert_int_equal(world_start(w, i), 0);
            assert_int_equal(i == 0 ? 0 : world_join(w, i, 0), 0);
        }
        assert_true(world_wait_all_alive(w, 30 * S));
        assert_int_equal(round & 2 ? bruit_set_meta(w->nodes[2].engine, world_bytes("old"), w->now) : 0, 0);
        world_settle(w, 2);
        world_run(w, 5 * S);
        world_kill(w, 2);
        w->nodes[2].config.advertise = in_form(w->nodes[2].addr, !was_mapped);
        w->nodes[2].config.meta = world_bytes("new");
        assert_int_equal(world_start(w, 2), 0);
        assert_int_equal(world_join(w, 2, 0), 0);
        world_run(w, 2 * S);
        for (uint32_t i = 0; i < 3; i++) {
            assert_int_equal(world_events(w, i, BRUIT_EVENT_CONFLICT, NULL, 0), 0);
            assert_int_equal(bruit_status_find(w->nodes[i].engine, world_bytes("n2"), &member), 0);
            assert_int_equal(member.meta.size, 3);
            assert_memory_equal(member.meta.data, "new", 3);
            assert_int_equal(member.addr.size, was_mapped ? 16 : 4);
        }
        world_leave(w, 2, 5 * S);
        world_run(w, 10 * S);
        assert_int_equal(status_at(w, 1, "n2"), BRUIT_STATUS_LEFT);
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_restart_does_not_end_a_cut),
        cmocka_unit_test(test_a_copied_disk_joins_its_original_without_waiting_for_it),
        cmocka_unit_test(test_a_join_that_expects_a_name_tells_a_stranger_nothing),
        cmocka_unit_test(test_a_member_follows_its_address),
        cmocka_unit_test(test_a_restart_at_a_new_address_logs_no_conflict),
        cmocka_unit_test(test_a_member_is_cut_off_while_its_address_is_gone),
        cmocka_unit_test(test_a_member_stays_failed_until_its_address_is_back),
        cmocka_unit_test(test_a_member_without_its_address_announces_no_restart),
        cmocka_unit_test(test_a_member_without_its_address_does_not_blame_the_network),
        cmocka_unit_test(test_a_leave_forgets_all_members),
        cmocka_unit_test(test_the_leave_of_a_twin_does_not_remove_the_holder),
        cmocka_unit_test(test_a_vote_for_a_holder_that_has_ended_costs_no_name),
        cmocka_unit_test(test_the_loser_of_a_name_announces_no_restart),
        cmocka_unit_test(test_a_literal_seed_is_joined_under_a_new_name_if_it_is_alone),
        cmocka_unit_test(test_a_restart_with_the_other_form_of_its_address_is_no_conflict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
