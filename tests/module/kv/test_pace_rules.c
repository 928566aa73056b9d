/*
 * How much kv sends, to whom and how soon: gossip, bursts, holders, the choice of a peer, and the removal of owned
 * values (docs/spec/wire/kv.md and docs/spec/keys.md). A mistake here costs only traffic or time.
 */
#include "module/kv/puppets.h"

static void tell(struct br_kv_write write, uint64_t ack)
{
    begin_message(BR_KV_WRITE);
    br_kv_write_tell(&out, &(struct br_kv_tell){.ack = ack});
    br_kv_write_item(&out, &write, true);
    if (ack != 0)
        write_name(1);
    say(1);
}

static void offer(uint32_t node, struct br_kv_dot dot)
{
    begin_extension(node, OFFER);
    br_kv_write_dot(&out, dot);
    say(node);
}

/* ---- gossip and bursts ---- */

static void test_a_large_write_for_a_holder_is_announced_to_the_others(void **state)
{
    (void)state;
    begin(2);
    tell((struct br_kv_write){.key = bruit_text("key"), .dot = their_dot(1), .hlc = 1, .value = {filler, 5000}}, 9);
    world_run(w, S);
    (void)EXPECT(2, BR_KV_ANNOUNCE);
    tell((struct br_kv_write){.key = bruit_text("key"), .dot = their_dot(1), .hlc = 1, .value = {filler, 5000}}, 9);
    world_run(w, 3 * S);
    forget_heard();
    tell((struct br_kv_write){.key = bruit_text("key"), .dot = their_dot(1), .hlc = 1, .value = {filler, 5000}}, 9);
    world_run(w, S);
    EXPECT_NONE(2, BR_KV_ANNOUNCE); /* it is no news */
}

static void test_an_acknowledgement_of_a_stranger_is_counted(void **state)
{
    (void)state;
    begin(1);
    begin_message(BR_KV_ACK);
    br_kv_write_ack(&out, &(struct br_kv_ack){.ack = 1, .dot = their_dot(1)});
    br_write_short(&out, bruit_text("nobody"));
    say(1);
    assert_int_equal(kv_drops(w, 0, BRUIT_DROP_KV_STRANGER), 1);
}

static void test_six_bursts_are_pulled_at_once_and_never_our_own(void **state)
{
    (void)state;
    begin(1);
    kv_put(w, 0, "key", "value");
    offer(1, (struct br_kv_dot){stat_now().actor, 5});
    EXPECT_NONE(1, PULL);
    for (uint64_t actor = 1; actor <= 7; actor++) {
        offer(1, (struct br_kv_dot){actor, 9});
        assert_int_equal(count_of(1, PULL), actor <= 6);
    }
}

static void test_a_burst_ends_when_the_writer_has_rested_and_the_next_is_offered_at_once(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 33, 1);
    world_run(w, 100 * MS);
    kv_put_many(w, 0, 0, 1, 1); /* the bucket is not empty yet */
    world_run(w, 1800 * MS);
    struct br_kv_dot dot;
    br_kv_read_dot(&EXPECT(1, OFFER)->body, &dot);
    assert_int_equal(dot.counter, 34);
    kv_put_many(w, 0, 0, 33, 1);
    world_run(w, 90 * MS);
    br_kv_read_dot(&EXPECT(1, OFFER)->body, &dot);
    assert_int_equal(dot.counter, 67);
}

static void test_a_gap_in_a_burst_waits_for_its_batch_and_a_gap_in_a_batch_does_not(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    begin(2);
    offer(1, their_dot(9));
    tell_write(1, 9, 0);
    assert_int_equal(await(BR_KV_DIGEST, 2100 * MS), 0);
    begin_extension(1, BATCH);
    br_kv_write_position(&out, &(struct br_kv_position){their_dot(0), 9});
    write_theirs(2, 3, true);
    say(1);
    assert_int_equal(await(BR_KV_DIGEST, 2010 * MS), 1);
}

/* Answers a pull with one write of `size` bytes, or with none. The source has many more. */
static void answer_pull(uint64_t after, size_t size)
{
    forget_heard();
    begin_extension(1, BATCH);
    br_kv_write_position(&out, &(struct br_kv_position){their_dot(after), 1000});
    if (size > 0)
        write_theirs(after + 1, size, true);
    say(1);
}

/* An empty batch says nothing about the line, however long it has taken. */
static void test_only_a_batch_with_writes_sets_the_size_and_the_timeout_of_the_next_pull(void **state)
{
    static const struct {
        bruit_time took;
        size_t size;
        uint64_t asks_for;
        bruit_time timeout;
    } steps[] = {{0, 9000, 32768, 150 * MS},         {100 * MS, 0, 32768, 150 * MS},
                 {280 * MS, 20000, 65536, 710 * MS}, {0, 0, 65536, 710 * MS},
                 {320 * MS, 40000, 65536, 790 * MS}, {580 * MS, 1, 65536, 1310 * MS},
                 {620 * MS, 1, 32768, 1390 * MS},    {1200 * MS, 1, 16384, 2150 * MS}};
    struct br_kv_position pull;
    for (size_t last = 0; last < sizeof steps / sizeof steps[0]; last++) {
        w->latency = 0;
        begin(1);
        offer(1, their_dot(1000));
        for (uint64_t i = 0, after = 0; i <= last; after += steps[i++].size > 0) {
            world_run(w, steps[i].took);
            answer_pull(after, steps[i].size);
            assert_int_equal(await(PULL, S), 1);
            br_kv_read_position(&heard[1][PULL].body, &pull);
            assert_int_equal(pull.extent, steps[i].asks_for);
        }
        assert_in_range(time_until(PULL, 3 * S), steps[last].timeout - 20 * MS, steps[last].timeout + 20 * MS);
        (void)tear_down(state);
        (void)set_up(state);
    }
}

static void test_the_memory_of_a_burst_is_given_back(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    kv_put_many(w, 0, 0, 1, 10);
    world_run(w, 20 * S);
    size_t before = w->nodes[0].memory.in_use;
    for (unsigned i = 0; i < 1000; i++)
        assert_int_equal(
            bruit_kv_put(engine, bruit_text(key_name(0)), br_bytes(filler, i == 0 ? 60000 : 500), NULL, NULL, w->now),
            0);
    world_settle(w, 0);
    world_run(w, 20 * S);
    const struct br_kv *kv = br_kv_of(engine);
    assert_true(kv->log.size == 0 && kv->feeds.count == 0 && kv->waits.ring.capacity <= 64);
    assert_in_range(w->nodes[0].memory.in_use, 0, before + 200000);
}

/* ---- holders ---- */

static void test_a_holder_that_is_late_is_no_longer_asked_first(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2};
    uint32_t request, first = 0;
    (void)state;
    begin(2);
    for (uint64_t counter = 1; counter <= 4; counter++) {
        forget_heard();
        assert_int_equal(kv_put_how(w, 0, "key", "value", &how, &request), 0);
        uint32_t asked = await(ASKED_WRITE, 5 * MS);
        assert_true(first == 0 || asked == first);
        first = 3 - asked;
        assert_int_equal(await(ASKED_WRITE, 200 * MS), first);
        begin_message(BR_KV_ACK);
        br_kv_write_ack(&out, &(struct br_kv_ack){request, {stat_now().actor, counter}, 0});
        write_name(first);
        say(first);
        assert_int_equal(kv_done(0, request)->error, 0);
    }
}

static void test_a_refused_write_takes_no_request(void **state)
{
    uint32_t request;
    (void)state;
    options.keys_max = 1;
    begin(0);
    kv_put(w, 0, "a", "value");
    assert_int_equal(kv_put_how(w, 0, "b", "value", NULL, &request), BRUIT_EFULL);
    assert_true(stat_now().requests == 0 && stat_now().writes == 1 && stat_now().sync == BRUIT_KV_ALONE);
}

static void test_changes_are_reported_once_until_they_are_read(void **state)
{
    struct bruit_kv_change change;
    (void)state;
    options.changes_max = 16;
    begin(1);
    assert_true(bruit_kv_next_change(engine, 0, bruit_text(""), &change) && change.is_gap);
    for (size_t round = 1; round <= 2; round++) {
        tell_write(1, round, 0);
        kv_put_many(w, 0, 0, (uint32_t)(14 + round), 1);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_KV_CHANGED, NULL, 0), round);
        assert_true(bruit_kv_next_change(engine, change.cursor, bruit_text(""), &change));
        assert_int_equal(change.is_gap, round == 2);
        while (bruit_kv_next_change(engine, change.cursor, bruit_text(""), &change))
            continue;
    }
}

/* ---- when stores are compared ---- */

static void test_a_digest_with_data_ends_the_long_interval_of_an_unused_store_once(void **state)
{
    (void)state;
    options.sync_interval = 10 * S;
    begin(1);
    assert_int_equal(await(BR_KV_DIGEST, 20 * S), 0);
    say_digest(1, 7, 0, (struct br_kv_digest){.context = 1});
    assert_in_range(time_until(BR_KV_DIGEST, 11 * S), 4990 * MS, 10010 * MS);
    answer_equal(1);
    assert_in_range(time_until(BR_KV_DIGEST, 13 * S), 7490 * MS, 12510 * MS);
}

static void test_the_pause_after_failures_is_at_most_twelve_intervals(void **state)
{
    (void)state;
    options.sync_interval = S;
    begin(1);
    give_turn();
    for (unsigned failures = 1; failures <= 10; failures++) {
        say_digest(1, heard[1][BR_KV_DIGEST].session.id, ANSWER, (struct br_kv_digest){.root = 1});
        assert_in_range(time_until(BR_KV_DIGEST, 13 * S), failures < 4 ? 0 : 5990 * MS, 12010 * MS);
    }
}

static void test_a_gap_brings_a_comparison_within_two_seconds_unless_a_full_store_backs_off(void **state)
{
    for (int is_full = 0; is_full <= 1; is_full++)
        for (unsigned failures = 0; failures <= 7; failures += 7) {
            options.sync_interval = 1000 * S;
            options.keys_max = is_full ? 1 : 2;
            begin(1);
            tell_write(1, 1, 0);
            tell_write(1, 2, 0);
            for (unsigned i = 0; i < failures; i++) {
                if (i == 0)
                    give_turn();
                else
                    assert_int_equal(await(BR_KV_DIGEST, 100 * S), 1);
                say_digest(1, heard[1][BR_KV_DIGEST].session.id, ANSWER, (struct br_kv_digest){.root = 1});
            }
            assert_int_equal(br_kv_of(engine)->health.limit, is_full ? BRUIT_KV_LIMIT_KEYS : BRUIT_KV_LIMIT_NONE);
            forget_heard();
            tell((struct br_kv_write){.key = bruit_text(key_name(1)), .dot = their_dot(9), .hlc = 9}, 0);
            assert_int_equal(await(BR_KV_DIGEST, 980 * MS), 0);
            assert_int_equal(await(BR_KV_DIGEST, 1040 * MS), !(is_full && failures > 0));
            (void)tear_down(state);
            (void)set_up(state);
        }
}

static void test_after_a_silent_peer_comparisons_follow_each_other_quickly(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    begin(2);
    tell_write(1, 1, 0);
    give_turn();
    assert_int_equal(await(PING, 3 * S), 2);
    begin_session(2, BR_KV_LEAVES, 0, ANSWER);
    br_write_u32(&out, 1); /* the members that it lists */
    say(2);
    (void)EXPECT_ONE(2, BR_KV_DIGEST);
    answer_equal(2);
    forget_heard();
    assert_in_range(time_until(BR_KV_DIGEST, 2 * S), 490 * MS, 1010 * MS);
}

/* Sixteen real members, which have nothing left to compare. Two are an eighth of them. */
static void begin_with_a_crowd(bool is_in_use)
{
    options.sync_interval = 1000 * S;
    world_free(w);
    w = kv_cluster_with(3, 16, &options, false);
    engine = w->nodes[0].engine;
    if (is_in_use)
        kv_put(w, 0, "key", "value");
    world_run(w, 20 * S);
}

/* Only the module of n0 is told, so the time is exact and the cluster keeps its size. */
static uint64_t comparisons_after_a_failure(bruit_time duration)
{
    uint64_t before = stat_now().syncs;
    br_kv_sync_member(br_kv_of(engine), member_of(1), BRUIT_CHANGE_FAILED);
    world_settle(w, 0);
    world_run(w, duration);
    return stat_now().syncs - before;
}

static void test_comparisons_hurry_for_ten_seconds_when_more_than_an_eighth_fails_in_a_row(void **state)
{
    (void)state;
    begin_with_a_crowd(true);
    for (int row = 0; row < 2; row++) {
        assert_int_equal(comparisons_after_a_failure(10 * S), 0);
        assert_int_equal(comparisons_after_a_failure(10 * S), 0);
        assert_in_range(comparisons_after_a_failure(11100 * MS), 10, 21); /* every 0.5 to 1 s */
        uint64_t syncs = stat_now().syncs;
        world_run(w, 10 * S);
        assert_int_equal(stat_now().syncs, syncs);
    }
}

static void test_failures_more_than_ten_seconds_apart_do_not_add_up(void **state)
{
    (void)state;
    begin_with_a_crowd(true);
    for (int pair = 0; pair < 3; pair++) {
        assert_int_equal(comparisons_after_a_failure(S), 0);
        assert_int_equal(comparisons_after_a_failure(10 * S + 1), 0);
    }
}

static void test_an_unused_store_does_not_hurry(void **state)
{
    (void)state;
    begin_with_a_crowd(false);
    for (int failure = 0; failure < 4; failure++)
        assert_int_equal(comparisons_after_a_failure(2 * S), 0);
}

/* ---- owned values ---- */

static void tell_owned(uint64_t counter, const char *owner, const struct br_kv_owner_life *life)
{
    struct br_kv_past attribute =
        life == NULL ? (struct br_kv_past){0} : br_kv_owner_life_attribute(*life, their_dot(counter));
    tell((struct br_kv_write){.key = bruit_text(key_name(counter)),
                              .dot = their_dot(counter),
                              .hlc = counter,
                              .life = BR_KV_OWNED,
                              .owner = bruit_text(owner),
                              .past = &attribute,
                              .past_count = life != NULL},
         0);
}

static void test_a_value_that_an_earlier_life_of_ours_wrote_ends_and_one_written_for_us_stays(void **state)
{
    (void)state;
    begin(1);
    tell_owned(1, "n0", NULL);
    tell_owned(2, "n0", &(struct br_kv_owner_life){.is_writer = true});
    tell_owned(3, "n1", &(struct br_kv_owner_life){.is_writer = true});
    assert_null(kv_get(w, 0, key_name(2)));
    world_run(w, 100 * MS);
    assert_true(stat_now().keys == 2 && stat_now().counter == 1);
}

static void test_a_removal_without_memory_is_repeated_after_a_second(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_EXPIRES, .ttl = S};
    (void)state;
    begin(0);
    assert_int_equal(kv_put_how(w, 0, "key", "value", &how, NULL), 0);
    w->nodes[0].memory.fail_one_in = 1;
    world_run(w, S + MS);
    w->nodes[0].memory.fail_one_in = 0;
    assert_int_equal(stat_now().counter, 1);
    world_run(w, S);
    assert_int_equal(stat_now().counter, 2);
}

static void test_each_owner_has_its_own_grace_period(void **state)
{
    (void)state;
    options.owner_grace = 10 * S;
    begin(3);
    for (uint32_t node = 1; node <= 3; node++)
        tell_owned(node, w->nodes[node].name, NULL);
    bruit_time left_at[4];
    for (uint32_t node = 2; node <= 3; node++) {
        world_leave(w, node, S);
        assert_true(world_wait_state(w, 0, node, BRUIT_LEFT, 5 * S));
        left_at[node] = w->now;
        world_run(w, 2 * S);
    }
    for (uint32_t node = 2; node <= 3; node++) {
        world_run_until(w, left_at[node] + 9900 * MS);
        assert_non_null(kv_get(w, 0, key_name(node)));
        world_run(w, 1200 * MS);
        assert_null(kv_get(w, 0, key_name(node)));
    }
    assert_non_null(kv_get(w, 0, key_name(1)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_large_write_for_a_holder_is_announced_to_the_others),
        TEST(test_an_acknowledgement_of_a_stranger_is_counted),
        TEST(test_six_bursts_are_pulled_at_once_and_never_our_own),
        TEST(test_a_burst_ends_when_the_writer_has_rested_and_the_next_is_offered_at_once),
        TEST(test_a_gap_in_a_burst_waits_for_its_batch_and_a_gap_in_a_batch_does_not),
        TEST(test_only_a_batch_with_writes_sets_the_size_and_the_timeout_of_the_next_pull),
        TEST(test_the_memory_of_a_burst_is_given_back),
        TEST(test_a_holder_that_is_late_is_no_longer_asked_first),
        TEST(test_a_refused_write_takes_no_request),
        TEST(test_changes_are_reported_once_until_they_are_read),
        TEST(test_a_digest_with_data_ends_the_long_interval_of_an_unused_store_once),
        TEST(test_the_pause_after_failures_is_at_most_twelve_intervals),
        TEST(test_a_gap_brings_a_comparison_within_two_seconds_unless_a_full_store_backs_off),
        TEST(test_after_a_silent_peer_comparisons_follow_each_other_quickly),
        TEST(test_comparisons_hurry_for_ten_seconds_when_more_than_an_eighth_fails_in_a_row),
        TEST(test_failures_more_than_ten_seconds_apart_do_not_add_up),
        TEST(test_an_unused_store_does_not_hurry),
        TEST(test_a_value_that_an_earlier_life_of_ours_wrote_ends_and_one_written_for_us_stays),
        TEST(test_a_removal_without_memory_is_repeated_after_a_second),
        TEST(test_each_owner_has_its_own_grace_period),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
