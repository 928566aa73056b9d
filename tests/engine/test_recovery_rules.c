/*
 * Each allocation of a story fails in turn, in a new world. A call that reports the failure has changed nothing, and
 * work that the engine does by itself is repeated until it has the result of a run without any failure.
 */
#include "engine/recorder.h"
#include "engine/shared.h"
#include "module/search.h"

#include <bruit/heartbeat.h>
#include <bruit/seeds.h>

static uint64_t nth;

/* The story calls this where the allocations begin that it is about. */
static void begin_shortage(void)
{
    w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
}

static void end_shortage(void)
{
    w->nodes[0].memory.fail_at = 0;
}

static void fail_each_allocation(void (*story)(void))
{
    bool has_failed = true;
    for (nth = 1; has_failed; nth++) {
        story();
        has_failed = w->nodes[0].memory.has_failed;
        assert_true(has_failed || nth > 1); /* else the story has lost its subject */
        (void)tear_down(NULL);
        (void)set_up(NULL);
    }
    begin();
}

/* It has the recorder too, and `host` stays that of n0. */
static void start_n1(void)
{
    struct bruit_host *ours = host;
    assert_int_equal(world_start(w, world_add(w)), 0);
    host = ours;
}

static void expect_free_places_for_joins(void)
{
    for (size_t i = 0; i < BR_JOIN_PLACES; i++)
        assert_int_equal(engine->join.requests[i].number, 0);
}

/* ---- finding the cluster ---- */

static void join_a_kept_seed(void)
{
    begin();
    start_n1();
    assert_int_equal(bruit_seeds_set(engine, &(struct bruit_seed){w->nodes[1].addr, true}, 1, 0, w->now), 0);
    begin_shortage();
    world_settle(w, 0);
    assert_true(world_wait_state(w, 0, 1, BRUIT_ALIVE, 60 * S));
    end_shortage();
    pass(S);
    assert_false(br_search_is_asking(engine));
}

static void test_a_kept_seed_is_joined_in_a_later_round(void **state)
{
    (void)state;
    fail_each_allocation(join_a_kept_seed);
}

static unsigned attempts_ended;
static int attempt_error;

static void note_attempt(void *self, uint32_t number, int error)
{
    (void)self, (void)number;
    attempts_ended++;
    attempt_error = error;
}

static void attempt_a_join(void)
{
    begin();
    start_n1();
    attempts_ended = 0;
    begin_shortage();
    struct bruit_join_target target = {.addr = w->nodes[1].addr, .name = bruit_text("n1")};
    int status = br_host_attempt_join(host, &target, 0, note_attempt, 7);
    pass(0);
    pass(S);
    assert_int_equal(attempts_ended, status == 0);
    assert_true(status != 0 || attempt_error != 0 || world_state(w, 0, 1) == BRUIT_ALIVE);
    assert_true(w->nodes[0].memory.has_failed || attempt_error == 0);
    expect_free_places_for_joins();
}

static void test_an_attempt_to_join_ends_once_and_keeps_no_place(void **state)
{
    (void)state;
    fail_each_allocation(attempt_a_join);
}

static void take_a_census(void)
{
    begin();
    announce(1, 0);
    begin_shortage();
    br_host_census_round(host);
    end_shortage();
    assert_false(br_host_census_is_complete(host));
    br_host_census_round(host);
    world_settle(w, 0);
    peer_hear_at(peer, NULL);
    struct br_ping ping;
    assert_true(peer_heard_ping(peer, "m1", &ping));
    ack_as(1, (struct br_ack){.seq = ping.seq});
    assert_true(br_host_census_is_complete(host));
}

static void test_the_census_goes_on_with_its_next_round(void **state)
{
    (void)state;
    fail_each_allocation(take_a_census);
}

/* ---- members ---- */

static void move(void)
{
    struct bruit_addr addr = address_of(9);
    struct bruit_member self;
    begin();
    announce(1, 0);
    begin_shortage();
    int status = bruit_set_address(engine, &addr, w->now);
    end_shortage();
    world_settle(w, 0);
    assert_int_equal(bruit_member_get(engine, bruit_member_self(engine), &self), 0);
    assert_int_equal(status, self.addr.ip[3] == 9 ? 0 : BRUIT_ENOMEM);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_MEMBER, "n0", BRUIT_CHANGE_UPDATED), status == 0);
    assert_int_equal(br_reception_of(engine), status == 0 ? BR_RECEPTION_MOVING : BR_RECEPTION_NORMAL);
}

static void test_a_new_address_is_taken_wholly_or_not_at_all(void **state)
{
    (void)state;
    fail_each_allocation(move);
}

/* A verdict needs memory only if the queue of rumours is full, which some number of members brings about. */
static void test_a_suspicion_whose_verdict_finds_no_memory_ends_later(void **state)
{
    for (unsigned count = 1;; count++) {
        w->config.probe_interval = S;
        w->config.gossip_interval = w->config.early_sync_budget = 0;
        begin();
        engine->probe.next_tick = BRUIT_NEVER;
        announce(1, 0);
        peer_suspect(peer, "m1", 1, "p");
        say();
        br_gossip_forget(&engine->gossip); /* else the verdict takes the place of the suspicion */
        for (unsigned number = 2; number <= count; number++)
            announce(number, 0);
        w->nodes[0].memory.fail_one_in = 1;
        world_run(w, 60 * S);
        w->nodes[0].memory.fail_one_in = 0;
        if (world_state_of(w, 0, "m1") == BRUIT_SUSPECT)
            break;
        assert_true(count < 100);
        (void)tear_down(state);
        (void)set_up(state);
    }
    world_run(w, 60 * S);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_MEMBER, "m1", BRUIT_CHANGE_FAILED), 1);
}

static void follow_up_a_partial_sync(void)
{
    static const uint8_t other_sums[BR_SUM_SIZE] = {1};
    w->config.early_sync_budget = 0;
    begin();
    announce(1, 0);
    begin_shortage();
    br_exchange_follow_up(engine, slot_of(1), br_bytes(other_sums, sizeof other_sums));
    end_shortage();
    world_settle(w, 0);
    assert_int_equal(w->connections, !w->nodes[0].memory.has_failed);
}

static void test_the_second_stream_of_a_partial_sync_is_left_out(void **state)
{
    (void)state;
    fail_each_allocation(follow_up_a_partial_sync);
}

#define PRELOADED 40

static void preload(void)
{
    uint32_t records[PRELOADED], incarnations[PRELOADED];
    const uint8_t capabilities[PRELOADED] = {0};
    begin();
    for (unsigned i = 0; i < PRELOADED; i++) {
        struct br_alive alive = peer_other(peer, name_of(i + 1), (uint8_t)(i + 1), 1);
        records[i] = br_roster_intern(engine->core.roster, &alive);
        incarnations[i] = 1;
    }
    begin_shortage();
    int status = br_engine_preload(engine, records, incarnations, capabilities, PRELOADED);
    end_shortage();
    assert_int_equal(bruit_member_count(engine), status == 0 ? 1 + PRELOADED : 1);
    assert_int_equal(br_engine_preload(engine, records, incarnations, capabilities, PRELOADED), 0);
    assert_int_equal(bruit_member_count(engine), 1 + PRELOADED);
    for (unsigned i = 0; i < PRELOADED; i++)
        br_roster_drop(engine->core.roster, records[i]);
}

static void preload_with_heartbeats(void)
{
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    preload();
}

static void test_a_simulation_preloads_all_members_or_none(void **state)
{
    (void)state;
    fail_each_allocation(preload);
    (void)tear_down(NULL);
    (void)set_up(NULL);
    fail_each_allocation(preload_with_heartbeats);
}

/* ---- heartbeats ---- */

static void begin_with_heartbeats(void)
{
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    w->config.heartbeat.rate = 1000000;
    w->config.module_count = 0;
    begin();
}

static int set_item(uint32_t node, const char *key, const char *value)
{
    return bruit_heartbeat_set(w->nodes[node].engine, bruit_text(key), bruit_text(value), 0, w->now);
}

static void delete_item(const char *key)
{
    assert_int_equal(bruit_heartbeat_delete(w->nodes[1].engine, bruit_text(key), w->now), 0);
}

/* The items of `owner` as `node` has them: "key=value ...". */
static const char *items_at(uint32_t node, const char *owner)
{
    static char text[100];
    struct bruit_heartbeat_item item;
    const struct bruit_engine *reader = w->nodes[node].engine;
    bruit_node slot = bruit_member_find(reader, bruit_text(owner));
    int size = 0;
    text[0] = 0;
    for (uint32_t at = 0; bruit_heartbeat_next(reader, slot, &at, &item);)
        size += snprintf(text + size, sizeof text - (size_t)size, "%.*s=%.*s ", (int)item.key.size,
                         (const char *)item.key.data, (int)item.value.size, (const char *)item.value.data);
    return text;
}

static void set_own_items(void)
{
    begin_with_heartbeats();
    begin_shortage();
    bool is_set = set_item(0, "a", "1") == 0;
    assert_string_equal(items_at(0, "n0"), is_set ? "a=1 " : "");
    assert_true(is_set || set_item(0, "a", "1") == 0);
    is_set = set_item(0, "a", "2") == 0;
    assert_string_equal(items_at(0, "n0"), is_set ? "a=2 " : "a=1 ");
}

static void test_an_own_item_is_set_or_stays_as_it_was(void **state)
{
    (void)state;
    fail_each_allocation(set_own_items);
}

static void meet_an_owner(void)
{
    assert_int_equal(set_item(1, "a", "1") | set_item(1, "b", "2") | set_item(1, "c", "3"), 0);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 5 * S);
}

static void learn_items(void)
{
    begin_with_heartbeats();
    start_n1();
    begin_shortage();
    meet_an_owner();
    if (world_state(w, 1, 0) != BRUIT_ALIVE) /* the join was refused */
        meet_an_owner();
    assert_string_equal(items_at(0, "n1"), "a=1 b=2 c=3 ");
    delete_item("b");
    assert_int_equal(set_item(1, "a", "4") | set_item(1, "d", "5"), 0);
    world_run(w, 5 * S);
    assert_string_equal(items_at(0, "n1"), "c=3 a=4 d=5 ");
}

static void test_the_items_of_another_member_all_arrive(void **state)
{
    (void)state;
    fail_each_allocation(learn_items);
}

/* The owner deletes so many items at once that it drops the tombstone of b before anybody has it. */
static void learn_items_anew(void)
{
    begin_with_heartbeats();
    start_n1();
    meet_an_owner();
    delete_item("b");
    for (unsigned i = 0; i < 2 * BR_ITEMS_MAX; i++) {
        assert_int_equal(set_item(1, name_of(i), ""), 0);
        delete_item(name_of(i));
    }
    assert_int_equal(set_item(1, "d", "4"), 0);
    begin_shortage();
    world_run(w, 10 * S);
    if (nth >= 5) /* the further allocations are for tombstones, which are all alike */
        nth += 20;
    assert_string_equal(items_at(0, "n1"), "a=1 c=3 d=4 ");
}

static void test_items_that_replace_all_known_ones_all_arrive(void **state)
{
    (void)state;
    fail_each_allocation(learn_items_anew);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_kept_seed_is_joined_in_a_later_round),
        TEST(test_an_attempt_to_join_ends_once_and_keeps_no_place),
        TEST(test_the_census_goes_on_with_its_next_round),
        TEST(test_a_new_address_is_taken_wholly_or_not_at_all),
        TEST(test_a_suspicion_whose_verdict_finds_no_memory_ends_later),
        TEST(test_the_second_stream_of_a_partial_sync_is_left_out),
        TEST(test_a_simulation_preloads_all_members_or_none),
        TEST(test_an_own_item_is_set_or_stays_as_it_was),
        TEST(test_the_items_of_another_member_all_arrive),
        TEST(test_items_that_replace_all_known_ones_all_arrive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
