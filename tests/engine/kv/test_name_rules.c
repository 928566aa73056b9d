/*
 * When a process knows that its name is its own (module/kv/lives.c). Until then it only hides the values of an earlier
 * life, because that life may still run at another address. It looks at such a value once a second.
 */
#include "engine/kv/puppets.h"

#define GRACE (30 * S)

static uint64_t leftovers;

/* Nothing but a question about a rival opens a connection. */
static void begin_quietly(void)
{
    w->config.push_pull_interval = 0;
    w->config.watch = BRUIT_WATCH_OFF;
    leftovers = 0;
    begin(1);
}

/* A value that an earlier life of n0 has written arrives at this very moment. */
static void receive_leftover(void)
{
    deliver_owned("n0", ++leftovers, (struct br_kv_owner_life){.is_writer = true});
    assert_int_equal(bruit_tick(engine, w->now), 0);
    world_settle(w, 0);
    assert_null(kv_get(w, 0, key_name(leftovers)));
}

static bool holds_leftover(void)
{
    return br_kv_of(engine)->store.owned_count > 0;
}

static void hear_of_rival(void)
{
    bruit_host_input(br_kv_of(engine)->host, w->now);
    br_host_note_rival(br_kv_of(engine)->host, NULL);
}

/* The name is free just after a look at the value, which was at the time that this returns. */
static bruit_time doubt_for(bruit_time duration)
{
    hold_name(true);
    receive_leftover();
    world_run(w, duration);
    hold_name(false);
    return w->now;
}

static void assert_deletes_at(bruit_time time)
{
    world_run_until(w, time - 1);
    assert_true(holds_leftover());
    world_run_until(w, time);
    assert_false(holds_leftover());
}

/* Returns the length of the stall, as the engine measures it. */
static bruit_time stall(bruit_time gap)
{
    bruit_time due = bruit_deadline(engine);
    world_pause(w, 0);
    world_run_until(w, due + gap);
    world_resume(w, 0);
    return gap;
}

static void assert_deletes_within_a_second_of(bruit_time time)
{
    world_run_until(w, time - 1);
    assert_true(holds_leftover());
    world_run(w, S + 1);
    assert_false(holds_leftover());
}

static void test_after_a_doubt_we_wait_as_long_as_it_has_lasted_but_at_most_a_grace(void **state)
{
    static const bruit_time doubts[] = {5 * S, 0, 2 * GRACE, 3 * S}; /* each counts from its own beginning */
    (void)state;
    begin_quietly();
    uint64_t connections = w->connections;
    for (size_t i = 0; i < sizeof doubts / sizeof doubts[0]; i++) {
        assert_deletes_at(doubt_for(doubts[i]) + br_time_min(doubts[i], GRACE) + S);
        world_run(w, S);
    }
    assert_int_equal(w->connections, connections);
}

static void test_a_doubt_that_returns_within_the_wait_counts_from_its_first_beginning(void **state)
{
    (void)state;
    begin_quietly();
    bruit_time first = doubt_for(5 * S) - 5 * S;
    world_run(w, 2 * S);
    hold_name(true);
    world_run(w, S);
    hold_name(false);
    assert_deletes_at(w->now + (w->now - first) + S);
}

static void test_after_a_rival_even_a_short_doubt_costs_a_whole_grace(void **state)
{
    (void)state;
    begin_quietly();
    hear_of_rival();
    world_run(w, 2 * GRACE);
    assert_deletes_at(doubt_for(2 * S) + GRACE + S);
}

static void test_we_ask_for_a_rival_every_five_seconds_until_it_has_been_silent_for_a_grace(void **state)
{
    (void)state;
    begin_quietly();
    uint64_t connections = w->connections;
    hear_of_rival();
    receive_leftover();
    world_run(w, 10 * S);
    hear_of_rival();
    assert_deletes_at(w->now + GRACE);
    world_run(w, 10 * S);
    receive_leftover();
    assert_false(holds_leftover());
    world_run(w, S);
    assert_int_equal(w->connections - connections, (10 * S + GRACE) / (5 * S)); /* none when it could change nothing */
}

static void test_a_stall_does_not_count_as_waiting(void **state)
{
    (void)state;
    begin_quietly();
    bruit_time sure = doubt_for(10 * S) + 10 * S;
    world_run(w, 2 * S);
    assert_deletes_within_a_second_of(sure + stall(3 * S));
    world_run(w, S);
    (void)stall(3 * S); /* without a rival it begins no wait */
    receive_leftover();
    assert_false(holds_leftover());
}

static void test_a_rival_gets_another_grace_after_a_stall_of_two_seconds(void **state)
{
    (void)state;
    begin_quietly();
    for (bruit_time gap = 2 * S - 1; gap <= 2 * S; gap++) {
        hear_of_rival();
        receive_leftover();
        bruit_time sure = w->now + GRACE;
        world_run(w, 10 * S);
        sure += stall(gap);
        assert_deletes_within_a_second_of(gap == 2 * S ? w->now + GRACE : sure);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_after_a_doubt_we_wait_as_long_as_it_has_lasted_but_at_most_a_grace),
        TEST(test_a_doubt_that_returns_within_the_wait_counts_from_its_first_beginning),
        TEST(test_after_a_rival_even_a_short_doubt_costs_a_whole_grace),
        TEST(test_we_ask_for_a_rival_every_five_seconds_until_it_has_been_silent_for_a_grace),
        TEST(test_a_stall_does_not_count_as_waiting),
        TEST(test_a_rival_gets_another_grace_after_a_stall_of_two_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
