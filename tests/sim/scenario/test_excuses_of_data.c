/*
 * The checks of services, values, topics and TLS blame no engine that follows the manual in an unusual scenario.
 */
#include "sim/scenario/swarm/swarm.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define THREE "nodes 3\nlike agent\n"

static void expect_pass(const char *text)
{
    struct br_judgement verdict;
    br_swarm_judge((struct bruit_bytes){(const uint8_t *)text, strlen(text)}, &verdict);
    assert_string_equal(verdict.text, "");
    assert_int_equal(verdict.outcome, BR_OUTCOME_GOOD);
}

/* `bounds` looks in the very instant of the burst. */
static void test_writes_that_wait_for_the_disk_may_take_memory(void **state)
{
    static char text[32 * 1024] = THREE "for 6s\n";
    (void)state;
    for (unsigned i = 0; i < 1000; i++)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), "at 5s put n0 k%u v\n", i);
    expect_pass(text);
}

static void test_messages_may_be_handed_over_to_a_member_that_is_revoked(void **state)
{
    (void)state;
    expect_pass(THREE "tls require\nat 0s publish n2 t0 every 1s for 2s\nat 4s stop n2\nat 5s restart n2\n"
                      "at 0s partition n0 for 9s\nat 0s revoke n2 by n0\nat 6s leave n1\nsettle 45s\n");
}

static void test_a_force_leave_lets_the_count_since_the_verdict_stand(void **state)
{
    (void)state;
    expect_pass("nodes 5\nlike agent\nwatch off\nat 6s put n2 k v owned\nat 10s partition n0,n1\n"
                "at 25s force-leave n2 by n0\nfor 60s\n");
}

#define WAITING                                                                     \
    THREE "at 0s seed all with all\nat 5s put n0 colour red\nat 10s partition n0\n" \
          "at 12s restart n1,n2 without state\nfor 55s\n"

static void test_a_store_may_stop_waiting_for_a_seed(void **state)
{
    (void)state;
    expect_pass(WAITING "at 50s restart n1,n2 with start_empty yes\n");
    expect_pass(WAITING "at 50s clock n1,n2 forward 2d\n");
}

static void test_a_stop_measures_its_minute_on_its_own_clock(void **state)
{
    (void)state;
    expect_pass(THREE "at 10s partition n2\nat 10100ms put n0 k v\nat 10500ms clock n0,n1 forward 5m\n"
                      "at 21s leave n0\nat 35s leave n1\n");
}

static void test_a_member_without_the_status_module_deletes_after_a_day(void **state)
{
    (void)state;
    expect_pass("nodes 2\nmodules kv\nprobe_interval 1m\ngossip_interval 30s\nat 0s seed all with all\n"
                "at 5s put n1 k v owned\nat 12s partition n1 for 1450m\nfor 1460m\n");
}

static void test_a_value_that_gossip_brings_to_a_new_owner_may_stay(void **state)
{
    (void)state;
    expect_pass("nodes 2\nlike agent\nat 0s restart n0 with watch off\nat 70500ms put n1 k v owned by n0\n"
                "at 70500ms restart n0\nfor 165s\n");
}

/* With these timers the others need more than a minute to fail the old address. */
static void test_a_new_owner_removes_nothing_while_it_hears_of_its_old_address(void **state)
{
    (void)state;
    expect_pass("nodes 5\nmodules status kv\nprofile wan\nat 0s put n1 k v owned\nat 0s restart n0 after 1s\n"
                "at 1s restart n1 at new address\nfor 400s\nat 399s expect values k 0\n");
}

static void test_a_hidden_value_waits_until_its_moved_owner_has_removed_an_old_one(void **state)
{
    (void)state;
    expect_pass("like agent\nnodes 2\nat 0s put n0 o0 x owned\nat 86s restart n0 at new address\n"
                "at 106s put n0 w1 x owned\nat 111s stop n0\nat 147s restart n0 at new address\n"
                "at 178s put n1 k3 x\nfor 230s\nat 220s expect values w1 1\n");
}

static void test_the_reason_of_a_gap_goes_by_the_clock_of_a_member(void **state)
{
    (void)state;
    expect_pass("nodes 4\nlike agent\nat 5100ms publish n0 t\nat 5500ms clock n3 forward 20m\n");
    expect_pass(THREE "at 1s judge n1 t after 5s\nat 5s publish n0 t\nat 7s clock n1 forward 20m\n");
    expect_pass(THREE "at 1s keep n1 20s 1MB\nat 1s judge n1 t after 15s\nat 1s clock n1 drift 50%\n"
                      "at 5s publish n0 t\nfor 25s\n");
    expect_pass(THREE "at 1s clock n2 forward 2h\nat 5s publish n0 t\nat 10s partition n2 for 100s\n"
                      "at 12s publish n0 u\nat 20s clock n0,n1 forward 61m\nfor 115s\n");
}

static void test_a_machine_that_is_paused_with_its_clocks_may_miss_messages(void **state)
{
    (void)state;
    expect_pass(THREE "at 5s publish n0 t\nat 10s clock n2 back 200s\nat 10s freeze n2 for 200s\n"
                      "at 20s publish n0 u\nat 270s publish n0 u\n");
}

static void test_a_member_that_has_lost_its_place_in_a_feed_may_read_again(void **state)
{
    static char text[40000] = THREE "at 0s keep all 1m 8MB feeds 2000\nat 30s clock n2 forward 2h\n"
                                    "at 60s publish n0 t0\nat 60s publish n0 t1099\nfor 61s\n";
    (void)state;
    for (size_t i = 0, size = strlen(text); i < 1100; i++)
        size += (size_t)snprintf(text + size, sizeof text - size, "at %zums publish n0 t%zu\n", 5000 + 10 * i, i);
    expect_pass(text);
}

#define REVOKED THREE "tls require\nat 0s seed n2 with n0\nat 10s revoke n2 by n0\nat 60s unrevoke n2 by n0\nfor 380s\n"

static void test_a_member_that_cannot_ask_its_seeds_is_not_readmitted(void **state)
{
    (void)state;
    expect_pass(REVOKED "at 50s restart n2 without state alone\n");
    expect_pass(REVOKED "node n2 retry_interval 0\nat 50s restart n2 without state\n");
    expect_pass(REVOKED "at 50s restart n2 with label \"other\"\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_force_leave_lets_the_count_since_the_verdict_stand),
        cmocka_unit_test(test_messages_may_be_handed_over_to_a_member_that_is_revoked),
        cmocka_unit_test(test_writes_that_wait_for_the_disk_may_take_memory),
        cmocka_unit_test(test_a_store_may_stop_waiting_for_a_seed),
        cmocka_unit_test(test_a_stop_measures_its_minute_on_its_own_clock),
        cmocka_unit_test(test_a_member_without_the_status_module_deletes_after_a_day),
        cmocka_unit_test(test_a_value_that_gossip_brings_to_a_new_owner_may_stay),
        cmocka_unit_test(test_a_new_owner_removes_nothing_while_it_hears_of_its_old_address),
        cmocka_unit_test(test_a_hidden_value_waits_until_its_moved_owner_has_removed_an_old_one),
        cmocka_unit_test(test_the_reason_of_a_gap_goes_by_the_clock_of_a_member),
        cmocka_unit_test(test_a_machine_that_is_paused_with_its_clocks_may_miss_messages),
        cmocka_unit_test(test_a_member_that_has_lost_its_place_in_a_feed_may_read_again),
        cmocka_unit_test(test_a_member_that_cannot_ask_its_seeds_is_not_readmitted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
