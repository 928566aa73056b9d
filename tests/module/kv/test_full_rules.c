/* When a store that has had no room for a record of a service fails the reads of services (K25, K28). */
#include "module/kv/records.h"
#include "module/kv/reserved.h"
#include "module/kv_hidden.h"

#include <bruit/gate.h>

#define SERVICE BR_KV_RESERVED "s"

static bool do_reads_fail(void)
{
    return bruit_gate(engine, BRUIT_READ_SERVICES, bruit_text("web"), 0) == BRUIT_EFULL;
}

static void tell_value(const char *key, struct br_kv_dot dot)
{
    tell((struct br_kv_write){.key = bruit_text(key), .dot = dot, .hlc = 1, .value = bruit_text("value")});
}

/* n0 has room for one key, and has it. */
static void begin_full(uint32_t peers)
{
    options.keys_max = 1;
    begin(peers);
    tell_value("key", their_dot(1));
}

static void refuse_service(void)
{
    tell_value(SERVICE, their_dot(2));
    assert_true(do_reads_fail());
}

static void compare_equal(uint32_t node)
{
    forget_heard();
    say_digest(node, 0, BR_KV_TURN, (struct br_kv_digest){.root = 1, .context = 1});
    assert_int_equal(await(BR_KV_DIGEST, S), node);
    answer_equal(node);
}

static void say_full(uint32_t node)
{
    begin_extension(node, FULL);
    br_write_u8(&out, BRUIT_KV_LIMIT_MEMORY);
    br_write_u8(&out, 0);
    say(node);
}

enum { PASSED = 1, FAILED = 2 };

/* For `duration`, all peers but `complete` (0: all) are full. Returns what has happened to reads meanwhile. */
static unsigned play_peers(uint32_t complete, bruit_time duration)
{
    unsigned seen = 0;
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 50 * MS))
        for (uint32_t node = 1; node < w->count; node++) {
            if (w->nodes[node].engine == NULL)
                continue;
            if (node != complete)
                say_full(node);
            if (count_of(node, PING) > 0) {
                begin_session(node, BR_KV_LEAVES, 0, node == complete ? ANSWER : ANSWER | BR_KV_UNSYNCED);
                br_write_u32(&out, w->count);
                say(node);
            }
            seen |= do_reads_fail() ? FAILED : PASSED;
        }
    return seen;
}

/* ---- who is complete ---- */

static void test_a_full_peer_that_was_compared_last_does_not_hide_a_complete_one(void **state)
{
    (void)state;
    begin_full(3);
    compare_equal(2);
    refuse_service();
    assert_int_equal(play_peers(1, 30 * S), FAILED);
}

static void test_a_complete_peer_counts_although_we_have_never_compared_with_it(void **state)
{
    (void)state;
    begin_full(3);
    say_full(1);
    refuse_service();
    assert_int_equal(play_peers(3, 30 * S), FAILED);
}

static void test_reads_pass_soon_after_all_are_full_and_fail_again_when_a_peer_has_room(void **state)
{
    (void)state;
    begin_full(3);
    refuse_service();
    assert_int_equal(play_peers(2, 5 * S), FAILED);
    assert_int_equal(play_peers(0, 2500 * MS), FAILED | PASSED);
    assert_int_equal(play_peers(0, 30 * S), PASSED);
    (void)play_peers(3, 11 * S);
    assert_true(do_reads_fail());
}

static void test_the_failure_of_one_complete_peer_does_not_hide_another(void **state)
{
    (void)state;
    begin_full(3);
    say_full(1);
    compare_equal(2);
    refuse_service();
    world_kill(w, 2);
    assert_int_equal(play_peers(3, 30 * S), FAILED);
    assert_false(bruit_host_is_peer(br_kv_of(engine)->host, member_of(2)));
}

/* ---- what ends the lack ---- */

static void test_a_refusal_for_another_reason_does_not_end_the_lack_of_room(void **state)
{
    (void)state;
    begin_full(1);
    refuse_service();
    br_kv_health_refused(br_kv_of(engine), BRUIT_KV_LIMIT_DISK, NULL, 0);
    br_kv_health_refused(br_kv_of(engine), BRUIT_KV_LIMIT_SIBLINGS, NULL, 0);
    assert_true(do_reads_fail() && stat_now().limit == BRUIT_KV_LIMIT_KEYS);
}

/* The peer is as small as n0, and has not heard of the record yet. If it never does, the record has ended. */
static void test_an_equal_peer_ends_the_lack_only_when_the_record_has_had_time_to_reach_it(void **state)
{
    (void)state;
    begin_full(2);
    refuse_service();
    compare_equal(2);
    assert_true(do_reads_fail() && stat_now().is_incomplete);
    world_run(w, 25 * S);
    compare_equal(2);
    assert_false(do_reads_fail() || stat_now().is_incomplete);
}

/* n1 has seen the record and deleted it. The walk finds only a key for which n0 has no room. */
static void walk_with_refusals(uint32_t earlier_refusals)
{
    compare_until_leaves(BR_KV_IS_LEAF, 3);
    say(1);
    br_kv_of(engine)->sync.refused = earlier_refusals;
    begin_keys(ANSWER);
    write_their_key(3, 1);
    say(1);
    assert_true(stat_now().is_incomplete && br_kv_of(engine)->sync.state == BR_KV_SYNC_IDLE);
}

static void test_only_a_walk_that_has_skipped_no_key_shows_that_no_record_is_missing(void **state)
{
    (void)state;
    begin_full(1);
    refuse_service();
    walk_with_refusals(BR_KV_REFUSALS_MAX);
    assert_true(do_reads_fail());
    walk_with_refusals(0);
    assert_false(do_reads_fail());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_full_peer_that_was_compared_last_does_not_hide_a_complete_one),
        TEST(test_a_complete_peer_counts_although_we_have_never_compared_with_it),
        TEST(test_reads_pass_soon_after_all_are_full_and_fail_again_when_a_peer_has_room),
        TEST(test_the_failure_of_one_complete_peer_does_not_hide_another),
        TEST(test_a_refusal_for_another_reason_does_not_end_the_lack_of_room),
        TEST(test_an_equal_peer_ends_the_lack_only_when_the_record_has_had_time_to_reach_it),
        TEST(test_only_a_walk_that_has_skipped_no_key_shows_that_no_record_is_missing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
