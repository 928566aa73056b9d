/* When a cut ends and a failure stops counting, and what outlasts the end of a member or our own restart. */
#include "module/partition/others.h"
#include "module/partition/lookup.h"

#include <stdio.h>

#define LIFE (7u << 8 | BR_TRAIT_LINKS)

static void say_life(const char *name, uint32_t incarnation, uint32_t life)
{
    struct br_alive alive = peer_other(peer, name, (uint8_t)(name[0] - 'a' + 1), incarnation);
    alive.life = life;
    peer_add_alive(peer, &alive);
    deliver();
}

static void say_goodbye(const char *name, uint32_t life)
{
    uint8_t bytes[64];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_dead_encode(&out, &(struct br_dead){1, bruit_text(name), bruit_text(name), 0, life});
    peer_raw(peer, br_writer_bytes(&out));
    deliver();
}

/* ---- the end of a cut ---- */

static void test_a_partition_ends_as_soon_as_a_majority_is_listed_as_alive(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    begin("abcd");
    say_failed("abcd", 1);
    say_alive("a", 2);
    assert_true(bruit_is_cut_off(engine));
    say_alive("b", 2);
    assert_false(bruit_is_cut_off(engine));
}

static void test_those_still_away_at_the_end_of_a_cut_count_for_two_more_seconds_and_a_tally(void **state)
{
    (void)state;
    w->config.probe_interval = 600 * MS;
    begin("abcx");
    say_crashed("c");
    say_failed("ab", 1);
    run_with("x", 5 * S);
    uint64_t connections = w->connections;
    say_alive("a", 2);
    assert_true(!bruit_is_cut_off(engine) && w->connections == connections + 1);
    run_with("ax", 2 * S);
    assert_true(is_in_doubt("b"));
    run_with("ax", 4 * S);
    assert_false(is_in_doubt("b"));
}

static void test_the_members_of_a_large_minority_share_the_calls_at_the_end_of_its_cut(void **state)
{
    char name[8];
    (void)state;
    begin("");
    for (uint8_t i = 1; i <= 80; i++) {
        (void)snprintf(name, sizeof name, "m%u", i);
        say_alive_at(name, i, 1);
    }
    for (uint8_t i = 1; i <= 41; i++) {
        (void)snprintf(name, sizeof name, "m%u", i);
        peer_dead(peer, name, 1, "accuser");
        deliver();
    }
    uint64_t connections = w->connections;
    assert_true(bruit_is_cut_off(engine));
    say_alive_at("m1", 1, 2);
    assert_in_range(w->connections - connections, 3, 14); /* about 8 */
}

static void test_a_member_that_leaves_keeps_its_last_judgement(void **state)
{
    (void)state;
    begin("ab");
    world_leave(w, 0, 20 * S);
    say_failed("ab", 1);
    assert_false(bruit_is_cut_off(engine));
}

/* ---- who counts ---- */

static void test_answers_that_were_too_few_settle_a_failure_when_the_silent_have_left(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    w->config.suspicion_mult = 30;
    begin("axyz");
    say_failed("a", 1);
    run_with("x", 31 * S);
    assert_true(is_in_doubt("a"));
    say_goodbye("y", 0);
    say_goodbye("z", 0);
    run_with("x", 15 * S);
    assert_true(!is_in_doubt("a") && total() == 2);
}

static void test_with_heartbeats_a_majority_settles_a_failure_by_outlasting_it(void **state)
{
    (void)state;
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    begin("");
    for (uint32_t node = 1; node <= 2; node++)
        assert_true(world_start(w, world_add(w)) == 0 && world_join(w, node, 0) == 0);
    world_run(w, 10 * S);
    world_kill(w, 2);
    assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 60 * S));
    world_run(w, 14 * S);
    assert_true(total() == 3 && !is_in_doubt("n2"));
    world_run(w, 17 * S);
    assert_int_equal(total(), 2);
    world_kill(w, 1);
    world_run(w, 80 * S);
    assert_true(total() == 2 && is_in_doubt("n1"));
}

static void test_a_member_that_announces_a_restart_counts_neither_now_nor_on_the_disk(void **state)
{
    struct br_remembered member = {0};
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.probe_interval = 10 * S;
    begin("b");
    say_life("a", 1, LIFE);
    say_failed("b", 1);
    assert_false(bruit_is_cut_off(engine));
    say_life("a", 2, LIFE | BR_TRAIT_RESTARTING);
    assert_true(total() == 2 && bruit_is_cut_off(engine));
    world_run(w, S);
    for (size_t i = 0; !br_bytes_equal(member.name, bruit_text("a")); i++) {
        assert_true(i < w->nodes[0].record_count);
        const struct world_record *r = &w->nodes[0].records[i];
        (void)br_remembered_read(&member, br_bytes(r->bytes, r->key_size),
                                 br_bytes(r->bytes + r->key_size, r->value_size), (WALL + w->now) / MS);
    }
    assert_true(!member.has_failed && member.fate.is_discounted);
}

/* ---- members that have ended ---- */

static void test_a_minority_doubts_neither_a_crash_nor_a_prune_until_it_has_forgotten_that(void **state)
{
    (void)state;
    options.tombstone_timeout = 100 * S;
    begin("abcd");
    say_crashed("c");
    say_failed("abd", 1);
    force_leave("d", true);
    world_run(w, 100 * S - 10 * MS);
    assert_true(is_in_doubt("a") && is_in_doubt("nobody") && !is_in_doubt("c") && !is_in_doubt("d"));
    world_run(w, 16 * S);
    assert_true(is_in_doubt("d"));
}

static void test_old_news_bring_back_no_member_that_was_pruned_or_has_crashed(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    begin("abc");
    say_failed("ab", 1);
    say_crashed("c");
    force_leave("a", true);
    world_run(w, 60 * S);
    force_leave("b", true);
    assert_int_equal(bruit_member_count(engine), 1);
    say_alive("abc", 1);
    assert_int_equal(bruit_member_alive_count(engine), 1);
    say_alive("abc", 2);
    assert_true(status_of("a") == BRUIT_STATUS_ALIVE && total() == 4);
}

static void test_a_failure_that_began_during_a_tally_needs_answers_of_its_own(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    begin("abxyz");
    say_failed("a", 1);
    say_failed("b", 1);
    while (total() == 6)
        run_with("xyz", 1);
    assert_true(!is_in_doubt("a") && is_in_doubt("b"));
    run_with("xyz", 6 * S);
    assert_false(is_in_doubt("b"));
}

static void test_a_goodbye_is_remembered_for_its_life_after_the_view_has_forgotten_the_member(void **state)
{
    struct bruit_member member;
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.probe_interval = S;
    begin("");
    say_life("a", 1, LIFE);
    say_life("b", 1, LIFE);
    assert_int_equal(bruit_member_get(engine, bruit_member_find(engine, bruit_text("a")), &member), 0);
    say_goodbye("a", LIFE);
    say_goodbye("b", 0);
    world_run(w, 60 * S);
    assert_int_equal(bruit_member_count(engine), 1);
    assert_true(br_status_has_said_goodbye(engine, bruit_text("a"), member.life));
    assert_false(br_status_has_said_goodbye(engine, bruit_text("a"), member.life + 256));
    assert_false(br_status_has_said_goodbye(engine, bruit_text("b"), member.life));
    assert_false(br_status_has_said_goodbye(engine, bruit_text("nobody"), member.life));
}

static void test_a_prune_of_a_member_that_leaves_outlasts_its_goodbye_but_not_its_return(void **state)
{
    (void)state;
    begin("ab");
    force_leave("a", true);
    force_leave("b", true);
    say_goodbye("a", 0);
    say_goodbye("b", 0);
    say_alive("b", 2);
    force_leave("b", false);
    world_run(w, 7 * S);
    assert_true(status_of("a") == BRUIT_STATUS_NONE && status_of("b") == BRUIT_STATUS_LEAVING);
}

/* ---- restarts ---- */

/* Returns the first error. */
static int load_members(void)
{
    for (size_t i = 0; i < w->nodes[0].record_count; i++) {
        const struct world_record *r = &w->nodes[0].records[i];
        struct bruit_bytes key = br_bytes(r->bytes, r->key_size);
        int status = r->is_of_kv ? 0 : bruit_status_load(engine, key, br_bytes(r->bytes + key.size, r->value_size));
        if (status != 0)
            return status;
    }
    return 0;
}

static size_t count_stored_members(void)
{
    size_t count = 0;
    world_settle(w, 0);
    world_run(w, S);
    for (size_t i = 0; i < w->nodes[0].record_count; i++)
        count += !w->nodes[0].records[i].is_of_kv;
    return count;
}

static void restart_after(bruit_time pause)
{
    world_run(w, S);
    world_kill(w, 0);
    world_run(w, pause);
    start();
}

static void test_a_start_deletes_the_records_of_members_that_are_too_old_or_have_left(void **state)
{
    (void)state;
    options.reconnect_timeout = 100 * S;
    begin("abc");
    say_crashed("c");
    restart_after(100 * S);
    assert_int_equal(load_members(), 0);
    assert_int_equal(count_stored_members(), 2);
    force_leave("b", false);
    world_run(w, 10 * S);
    assert_true(count_stored_members() == 1 && status_of("a") == BRUIT_STATUS_FAILED);
}

static void test_a_member_that_finds_no_memory_at_its_load_can_be_loaded_again(void **state)
{
    (void)state;
    begin("a");
    for (uint64_t nth = 1; nth <= 3; nth++) {
        restart_after(S);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
        assert_int_equal(load_members(), BRUIT_ENOMEM);
        if (nth == 3)
            assert_int_equal(load_members(), 0);
        assert_int_equal(count_stored_members(), 1);
    }
    world_run(w, 10 * S);
    assert_int_equal(status_of("a"), BRUIT_STATUS_FAILED);
}

static void test_a_member_that_leaves_calls_no_remembered_member_any_more(void **state)
{
    (void)state;
    begin("a");
    restart_after(S);
    assert_true(load_members() == 0 && count_stored_members() == 1);
    world_leave(w, 0, S);
    uint64_t connections = w->connections;
    world_run(w, 60 * S);
    assert_true(w->connections == connections && status_of("a") == BRUIT_STATUS_NONE);
}

static void test_remembered_members_are_called_in_rounds_until_we_have_company(void **state)
{
    (void)state;
    w->config.stream_timeout = S;
    begin("a");
    restart_after(S);
    assert_true(load_members() == 0 && count_stored_members() == 1);
    uint64_t connections = w->connections;
    world_run(w, 10 * S);
    assert_in_range(w->connections - connections, 2, 4);
    say_alive("bc", 1);
    world_run(w, 30 * S);
    connections = w->connections;
    world_run(w, 100 * S);
    assert_int_equal(w->connections, connections);
}

static void test_a_record_keeps_its_member_at_the_limits_of_its_fields(void **state)
{
    uint8_t name[BRUIT_NAME_MAX + 1] = {0}, key_bytes[BR_REMEMBERED_KEY_MAX + 1], value_bytes[BR_REMEMBERED_VALUE_MAX];
    struct br_writer key, value;
    (void)state;
    begin("");
    for (size_t size = 0; size <= sizeof name; size++)
        for (uint64_t wall_ms = 999; wall_ms <= 1001; wall_ms++) { /* a clock that began after the failure */
            struct br_remembered in = {.name = {name, size}, .addr = peer->addr, .has_failed = true, .age = S}, out;
            br_writer_init(&key, key_bytes, sizeof key_bytes);
            br_writer_init(&value, value_bytes, sizeof value_bytes);
            br_remembered_write_key(&key, in.name);
            br_remembered_write_value(&value, &in, wall_ms);
            bool is_read = br_remembered_read(&out, br_writer_bytes(&key), br_writer_bytes(&value), wall_ms);
            assert_int_equal(is_read, size >= 1 && size <= BRUIT_NAME_MAX);
            assert_true(!is_read || (out.name.size == size && out.has_failed && out.age <= S));
        }
}

/* ---- late news, and shortages ---- */

static void say_join(const char *name, uint64_t time)
{
    uint8_t bytes[64];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_write_u8(&out, BR_USER);
    br_serf_join_encode(&out, &(struct br_serf_join){.ltime = time, .node = bruit_text(name)});
    peer_raw(peer, br_writer_bytes(&out));
    deliver();
}

static void test_neither_a_late_join_nor_a_late_ack_brings_back_a_failed_member_that_was_pruned(void **state)
{
    struct br_ping ping;
    (void)state;
    w->config.probe_interval = S;
    begin("a");
    do {
        world_run(w, 10 * MS);
        peer_hear_at(peer, NULL);
    } while (!peer_heard_ping(peer, "a", &ping));
    struct bruit_status_member member;
    assert_int_equal(bruit_status_find(engine, bruit_text("a"), &member), 0);
    say_failed("a", 1);
    force_leave("a", true);
    peer->from = member.addr;
    peer_ack(peer, ping.seq);
    deliver();
    assert_int_equal(status_of("a"), BRUIT_STATUS_NONE);
    say_join("a", 100);
    assert_int_equal(status_of("a"), BRUIT_STATUS_NONE);
}

/* Its number in the view is higher than any before, so that all tables have to grow. */
static void test_a_forgotten_member_that_returns_is_alive_whichever_allocation_fails(void **state)
{
    for (uint64_t nth = 1, has_failed = true; has_failed; nth++) {
        if (nth > 1)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        w->config.probe_interval = S;
        w->config.suspicion_mult = 30;
        begin("a");
        say_failed("a", 1);
        world_run(w, 60 * S);
        assert_int_equal(bruit_member_count(engine), 1);
        say_alive("bcdefgh", 1);
        struct br_alive alive = peer_other(peer, "a", 1, 2);
        peer_add_alive(peer, &alive);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
        (void)peer_send(peer);
        w->nodes[0].memory.fail_at = 0;
        has_failed = w->nodes[0].memory.has_failed;
        say_alive("a", 2); /* gossip repeats it */
        world_run(w, options.reap_interval);
        assert_true(status_of("a") == BRUIT_STATUS_ALIVE && bruit_status_count(engine) == 9);
    }
}

/* An ack of a member that is not listed means otherwise that it was pruned, and has to refute that. */
static void test_a_member_that_found_no_memory_is_not_told_that_it_has_left(void **state)
{
    for (uint64_t nth = 1, has_failed = true; has_failed; nth++) {
        if (nth > 1)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        w->config.probe_interval = 100 * MS;
        w->config.probe_timeout = 50 * MS;
        begin("abcdefg");
        peer_alive(peer, 1);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
        (void)peer_send(peer);
        w->nodes[0].memory.fail_at = 0;
        has_failed = w->nodes[0].memory.has_failed;
        for (bruit_time end = w->now + 10 * S; w->now < end && status_of("p") == BRUIT_STATUS_NONE;) {
            struct br_ping ping;
            world_run(w, 20 * MS);
            peer_hear(peer);
            if (!peer_heard_ping(peer, "p", &ping))
                continue;
            peer_ack(peer, ping.seq);
            deliver();
            peer_hear(peer);
            assert_int_equal(peer_heard(peer, BR_USER), 0);
        }
    }
}

static void test_a_member_that_is_left_alone_is_not_cut_off_whichever_allocation_of_its_start_fails(void **state)
{
    (void)state;
    struct test_memory *memory = &w->nodes[world_add(w)].memory;
    peer = peer_new(w, 0, "p", 1);
    for (uint64_t nth = 1; nth == 1 || memory->has_failed; nth++) {
        memory->has_failed = false;
        memory->fail_at = memory->count + nth;
        int status = world_start(w, 0);
        memory->fail_at = 0;
        if (status != 0)
            continue;
        engine = w->nodes[0].engine;
        say_alive("a", 1);
        say_goodbye("a", 0);
        assert_false(bruit_is_cut_off(engine));
        world_run(w, options.reap_interval);
        assert_int_equal(status_of("n0"), BRUIT_STATUS_ALIVE);
        world_kill(w, 0);
    }
}

/* ---- members that come back ---- */

/* Old gossip can revive the life that has left. Another life has announced nothing. */
static void test_a_member_that_had_left_fails_later_only_in_another_life(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.probe_interval = S;
    begin("");
    say_life("a", 1, LIFE);
    say_life("b", 1, LIFE);
    say_goodbye("a", 0);
    say_goodbye("b", 0);
    world_run(w, 60 * S);
    say_life("a", 2, LIFE);
    say_life("b", 2, LIFE + 256);
    say_failed("ab", 2);
    assert_true(status_of("a") == BRUIT_STATUS_LEFT && status_of("b") == BRUIT_STATUS_FAILED);
}

static void test_a_member_is_remembered_only_with_a_name_and_an_address(void **state)
{
    static const uint8_t name[BRUIT_NAME_MAX + 1];
    (void)state;
    begin("a");
    for (size_t size = 0; size <= sizeof name; size += sizeof name)
        assert_int_equal(bruit_status_remember(engine, br_bytes(name, size), &peer->addr, S, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_status_remember(engine, bruit_text("x"), &(struct bruit_addr){0}, S, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_status_remember(engine, bruit_text("a"), &peer->addr, S, w->now), BRUIT_ECHANGED);
    assert_int_equal(bruit_status_count(engine), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_partition_ends_as_soon_as_a_majority_is_listed_as_alive),
        TEST(test_those_still_away_at_the_end_of_a_cut_count_for_two_more_seconds_and_a_tally),
        TEST(test_the_members_of_a_large_minority_share_the_calls_at_the_end_of_its_cut),
        TEST(test_a_member_that_leaves_keeps_its_last_judgement),
        TEST(test_answers_that_were_too_few_settle_a_failure_when_the_silent_have_left),
        TEST(test_with_heartbeats_a_majority_settles_a_failure_by_outlasting_it),
        TEST(test_a_member_that_announces_a_restart_counts_neither_now_nor_on_the_disk),
        TEST(test_a_minority_doubts_neither_a_crash_nor_a_prune_until_it_has_forgotten_that),
        TEST(test_old_news_bring_back_no_member_that_was_pruned_or_has_crashed),
        TEST(test_a_failure_that_began_during_a_tally_needs_answers_of_its_own),
        TEST(test_a_goodbye_is_remembered_for_its_life_after_the_view_has_forgotten_the_member),
        TEST(test_a_prune_of_a_member_that_leaves_outlasts_its_goodbye_but_not_its_return),
        TEST(test_a_start_deletes_the_records_of_members_that_are_too_old_or_have_left),
        TEST(test_a_member_that_finds_no_memory_at_its_load_can_be_loaded_again),
        TEST(test_a_member_that_leaves_calls_no_remembered_member_any_more),
        TEST(test_remembered_members_are_called_in_rounds_until_we_have_company),
        TEST(test_a_record_keeps_its_member_at_the_limits_of_its_fields),
        TEST(test_neither_a_late_join_nor_a_late_ack_brings_back_a_failed_member_that_was_pruned),
        TEST(test_a_forgotten_member_that_returns_is_alive_whichever_allocation_fails),
        TEST(test_a_member_that_found_no_memory_is_not_told_that_it_has_left),
        TEST(test_a_member_that_is_left_alone_is_not_cut_off_whichever_allocation_of_its_start_fails),
        TEST(test_a_member_that_had_left_fails_later_only_in_another_life),
        TEST(test_a_member_is_remembered_only_with_a_name_and_an_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
