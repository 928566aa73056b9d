/* Topics when a member stops, memory is short, or a neighbour cannot be reached (docs/spec/wire/topics.md). */
#include "module/topic/neighbours.h"

#include <stdio.h>

static void stop(void)
{
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    world_settle(w, 0);
}

static uint64_t remains(void)
{
    return bruit_stop_remains(engine, (char[8]){0}, 8);
}

static void test_a_stop_tells_the_parent_and_does_not_pose_as_an_heir(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    stop();
    world_run(w, 2 * MS);
    assert_int_equal(parent(), 0);
    assert_true(hear(2).hello.is_stopping);
    HELLO(2, .wants = true, .is_stopping = true);
    HELLO(2, .is_first = true, .wants = true, .is_stopping = true);
    struct heard heard = hear(2);
    assert_true(heard.hellos > 0 && !heard.hello.is_heir);
    HAVE(1, .offer = AT(5), .kept = 1, .lost_age = 8 * S);
    world_run(w, 2 * S);
    assert_true(parent() == 0 && stats().gaps == 0);
}

/* Otherwise it would never say that it is an heir, and the stop would report what it has. */
static void test_a_neighbour_that_was_greeted_just_before_a_stop_hears_of_it(void **state)
{
    (void)state;
    begin_without_sessions(1);
    assert_int_equal(bruit_topic_publish(engine, bruit_text("news"), bruit_text("x"), w->now), 0);
    world_settle(w, 0);
    world_run(w, 100 * MS);
    struct heard greeting = hear(1);
    assert_true(greeting.hellos > 0 && !greeting.hello.is_stopping);
    stop();
    HELLO(1, .is_first = true, .wants = true);
    world_run(w, 2 * MS);
    assert_true(hear(1).hello.is_stopping);
}

/* With names of this size, five counts fill a datagram. */
static bool warns_at_a_stop_with(unsigned feeds)
{
    char name[221];
    struct br_topic_frame frame;
    bool warns = false;
    begin(1);
    for (unsigned i = 0; i < feeds; i++) {
        (void)snprintf(name, sizeof name, "%0220u", i);
        assert_int_equal(bruit_topic_publish(engine, bruit_text(name), bruit_text("x"), w->now), 0);
    }
    stop();
    world_run(w, 50 * MS);
    for (struct bruit_bytes message; puppet_hear(w, 1, &message);)
        warns |= br_topic_frame_decode(&frame, message) && frame.type == BR_TOPIC_HAVE && frame.feed == 0 &&
                 frame.have.is_last;
    return warns;
}

static void test_a_stop_warns_only_if_its_counts_fill_more_than_16_datagrams(void **state)
{
    assert_false(warns_at_a_stop_with(16 * 5));
    end(state);
    assert_true(warns_at_a_stop_with(16 * 5 + 1));
}

static void test_a_neighbour_with_a_gap_in_the_place_of_a_message_does_not_have_it(void **state)
{
    (void)state;
    begin(1);
    publish(2000);
    publish(2000);
    HAVE(1, .offer = AT(2), .has_missed = true);
    stop();
    HELLO(1, .wants = true, .is_heir = true);
    assert_false(has_stopped());
    assert_int_equal(remains(), 2);
    send_piece(1, 2, 2000, 0);
    assert_true(has_stopped());
}

static void test_what_a_neighbour_had_before_its_session_ended_is_not_counted_as_lost(void **state)
{
    (void)state;
    begin(2);
    for (int i = 0; i < 3; i++)
        publish(2000);
    HAVE(1, .offer = AT(2), .kept = 2);
    HELLO(1, .is_full = true);
    stop();
    assert_int_equal(remains(), 1);
}

static void test_a_child_is_taken_to_have_what_was_sent_30_seconds_ago(void **state)
{
    (void)state;
    for (int is_settled = 0; is_settled <= 1; is_settled++) {
        if (is_settled)
            end(NULL);
        begin(1);
        publish(2000);
        world_run(w, 40 * S);
        ASK(1, BR_TOPIC_PUSH, 0);
        world_run_until(w, said_at + 30 * S - 1 + (bruit_time)is_settled);
        stop();
        assert_int_equal(remains(), !is_settled);
    }
}

static void test_a_stop_that_makes_no_progress_takes_one_more_child_after_1500_ms(void **state)
{
    (void)state;
    begin(2);
    publish(2000);
    ASK(1, BR_TOPIC_PUSH, 0);
    stop();
    world_run(w, S);
    forget_heard();
    ASK(2, BR_TOPIC_PUSH, 0);
    assert_true(hear(2).have.declines);
    world_run(w, 800 * MS);
    struct heard heard = hear(2);
    assert_true(heard.haves > 0 && !heard.have.declines);
    ASK(2, BR_TOPIC_PUSH, 0);
    assert_int_equal(hear(2).pieces, 1);
}

static void test_a_last_holder_that_stays_silent_for_30_seconds_is_gone(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HELLO(1, .wants = true, .is_stopping = true);
    HAVE(1, .offer = AT(3), .kept = 3, .is_last = true);
    world_run(w, 40 * S); /* in its session it may take any time */
    HELLO(1, .is_full = true, .is_stopping = true);
    world_run(w, 30 * S);
    assert_true(is_all_read());
    world_run(w, 700 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
}

static void test_a_neighbour_that_cannot_be_reached_is_not_waited_for(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    world_kill(w, 2);
    world_run(w, 2 * S);
    HAVE(1, .offer = AT(4), .kept = 1);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
}

static void test_a_gap_goes_up_to_the_floor_of_the_parent_that_has_outrun_us(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(2, .offer = AT(9), .kept = 6, .lost_age = 8 * S);
    HAVE(1, .offer = AT(9), .kept = 2, .lost_age = 8 * S);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 6);
    assert_int_equal(parent(), 1);
}

static void test_an_announcement_of_a_newer_message_shows_that_the_feed_is_not_idle(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    HAVE(1, .offer = AT(1), .kept = 1);
    assert_true(first_feed().idle > S);
    HAVE(1, .offer = AT(2), .kept = 2);
    assert_true(first_feed().idle <= 5 * MS);
}

static void test_our_feed_is_forgotten_while_its_topic_lives_on(void **state)
{
    (void)state;
    begin(1);
    publish(10);
    uint64_t ours = feed;
    world_run(w, 3000 * S);
    feed = THEIRS;
    send_piece(1, 1, 10, 0);
    world_run(w, 700 * S);
    assert_int_equal(stats().feeds, 1);
    assert_int_equal(bruit_topic_subscribe(engine, &reader, bruit_text(""), 0, w->now), 0);
    publish(10);
    struct bruit_topic_message message = next_read();
    assert_true(message.feed != ours && message.number == 1 && stats().feeds == 2);
}

static void fail_allocation(uint64_t allocation)
{
    w->nodes[0].memory.fail_at = w->nodes[0].memory.count + allocation;
}

static void test_a_child_gets_each_message_once_whichever_allocation_fails(void **state)
{
    (void)state;
    begin(1);
    publish(10);
    ASK(1, BR_TOPIC_PUSH, AT(1));
    forget_heard();
    for (uint64_t failing = 1; failing <= 2; failing++) { /* of the message, and of its frame */
        fail_allocation(failing);
        int status = bruit_topic_publish(engine, bruit_text(topic), (struct bruit_bytes){payload, 3000}, w->now);
        w->nodes[0].memory.fail_at = 0;
        world_settle(w, 0);
        world_run(w, 105 * MS);
        assert_int_equal(hear(1).pieces, status == 0);
    }
}

static void test_a_new_feed_is_taken_or_reported_whichever_allocation_fails(void **state)
{
    (void)state;
    char name[2] = "a";
    for (uint64_t failing = 1; failing <= 16; failing++, name[0]++) {
        if (failing > 1)
            end(NULL);
        begin(1);
        publisher = topic = name;
        fail_allocation(failing);
        send_piece(1, 1, 10, 0);
        w->nodes[0].memory.fail_at = 0;
        world_run(w, 1100 * MS);
        struct heard heard = hear(1);
        if (stats().received + stats().gaps == 0) { /* then it asks again */
            assert_true(heard.ask.mode == BR_TOPIC_PUSH || heard.ask.mode == BR_TOPIC_NEXT);
            send_piece(1, 1, 10, 0);
        }
        assert_int_equal(stats().received + stats().gaps, 1);
        assert_true(stats().topics == stats().feeds);
    }
}

static void test_a_gap_that_finds_no_memory_is_reported_later(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    HELLO(1, .wants = true, .has_notice = true);
    world_run_until(w, said_at + 1010 * MS - 1);
    fail_allocation(1);
    world_run(w, 1);
    assert_true(is_all_read());
    world_run(w, S);
    assert_int_equal(next_read().gap, BRUIT_GAP_UNKNOWN);

    fail_allocation(1);
    HAVE(1, .offer = AT(4), .kept = 1, .lost_age = 8 * S);
    assert_true(is_all_read());
    world_run(w, 110 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
}

/* The next piece would not follow ours, so the parent has to begin again. */
static void test_a_piece_that_is_too_old_is_a_gap_or_is_asked_for_again_whichever_allocation_fails(void **state)
{
    for (uint64_t failing = 1; failing <= 3; failing++) {
        if (failing > 1)
            end(state);
        begin_with_a_parent(1);
        world_run(w, 30 * S);
        HELLO(1, .wants = true, .has_forgotten = true, .forgotten.feed = 5, .forgotten.head = 9,
              .forgotten.age = 10 * S);
        world_run(w, 2 * S);
        assert_int_equal(next_read().gap, BRUIT_GAP_UNKNOWN);
        forget_heard();
        fail_allocation(failing);
        PIECE(1, .number = 2, .age = 20 * S);
        w->nodes[0].memory.fail_at = 0;
        if (first_feed().head == 1) {
            assert_int_equal(parent(), 0);
            world_run(w, 1100 * MS);
            assert_asked(1, BR_TOPIC_PUSH, AT(1));
            PIECE(1, .number = 2, .age = 20 * S);
        }
        expect_gap(BRUIT_GAP_EXPIRED, 2, 1);
        assert_true(is_all_read());
    }
}

static void test_the_memory_of_a_burst_is_given_back_when_its_messages_expire(void **state)
{
    (void)state;
    begin(1);
    configure(S, 1 << 20);
    publish(0);
    world_run(w, 5 * S);
    size_t before = w->nodes[0].memory.in_use;
    for (int i = 0; i < 2000; i++)
        assert_int_equal(bruit_topic_publish(engine, bruit_text(topic), bruit_text(""), w->now), 0);
    world_run(w, 5 * S);
    assert_true(w->nodes[0].memory.in_use < before + 2000);
}

static void test_an_ignored_message_is_one_gap_without_bytes_whichever_allocation_fails(void **state)
{
    (void)state;
    begin(2);
    fail_allocation(1);
    assert_int_equal(bruit_topic_check(engine, bruit_text(topic), true, w->now), BRUIT_ENOMEM);
    send_piece(1, 1, 2000, 0);
    assert_int_equal(next_read().number, 1); /* so the failure has checked nothing */
    assert_int_equal(bruit_topic_check(engine, bruit_text(topic), true, w->now), 0);
    ASK(2, BR_TOPIC_PUSH, AT(1));
    for (uint64_t failing = 1; failing <= 3; failing++) {
        send_piece(1, 1 + failing, 2000, 0);
        forget_heard();
        fail_allocation(failing);
        judge(1 + failing, BRUIT_TOPIC_IGNORE);
        w->nodes[0].memory.fail_at = 0;
        world_run(w, 105 * MS);
        struct bruit_topic_message message = next_read();
        assert_true(message.gap == BRUIT_GAP_IGNORED && message.lost == 1 && message.payload.size == 0);
        struct heard heard = hear(2);
        if (stats().neighbours == 1) { /* the failure has ended the link */
            HELLO(2, .is_first = true, .wants = true);
            ASK(2, BR_TOPIC_PUSH, AT(failing));
            heard = hear(2);
        }
        assert_true(heard.pieces == 1 && heard.piece.is_ignored && is_all_read());
    }
}

static void test_an_ask_from_beyond_the_pieces_of_a_message_gets_all_of_it(void **state)
{
    (void)state;
    begin(1);
    publish(2 * BR_TOPIC_PIECE_SIZE);
    for (uint64_t from = 2; from <= 3; from++) {
        forget_heard();
        HELLO(1, .is_first = true, .wants = true);
        HAVE(1, .asks = true, .mode = BR_TOPIC_PUSH, .from = from);
        struct heard heard = hear(1);
        assert_true(heard.pieces == 2 && heard.first_piece.index == 0);
    }
}

static void test_a_stop_owes_nothing_of_a_feed_of_which_it_has_only_a_gap(void **state)
{
    (void)state;
    begin(1);
    world_run(w, 60 * S);
    HAVE(1, .offer = AT(4), .has_missed = true, .age = 50 * S, .lost_age = 50 * S);
    world_run(w, 2 * S);
    expect_gap(BRUIT_GAP_EXPIRED, 1, 4);
    world_run(w, 150 * S); /* in which the gap has spread */
    HELLO(1, .is_full = true);
    stop();
    world_run(w, S + 100 * MS); /* it would tell the gap to an heir */
    assert_true(remains() == 0 && has_stopped());
}

static void test_a_message_that_has_expired_during_our_stall_is_not_sent_after_it(void **state)
{
    (void)state;
    begin(1);
    publish(2000);
    w->now += 200 * S;
    world_run(w, S);
    assert_int_equal(stats().kept, 0);
}

static void test_a_stall_adds_no_age_to_a_message_that_is_passed_on(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    w->now += 20 * S;
    world_run(w, S / 10);
    forget_heard();
    ASK(2, BR_TOPIC_PUSH, 0);
    struct heard heard = hear(2);
    assert_int_equal(heard.pieces, 1);
    assert_in_range(heard.piece.age, S, 3 * S);
}

static void test_an_engine_without_the_module_says_so_in_each_call(void **state)
{
    struct bruit_topic_message message;
    struct bruit_topic_options options;
    struct bruit_bytes name = bruit_text("news");
    (void)state;
    w = world_new(3);
    world_cluster(w, 1);
    engine = w->nodes[0].engine;
    bruit_topic_options_default(&options);
    assert_int_equal(bruit_topic_configure(engine, &options), BRUIT_ENOENT);
    assert_int_equal(bruit_topic_publish(engine, name, name, w->now), BRUIT_ENOENT);
    assert_int_equal(bruit_topic_subscribe(engine, &reader, name, 0, w->now), BRUIT_ENOENT);
    assert_int_equal(bruit_topic_check(engine, name, true, w->now), BRUIT_ENOENT);
    assert_int_equal(bruit_topic_judge(engine, 1, BRUIT_TOPIC_ACCEPT, w->now), BRUIT_ENOENT);
    assert_int_equal(bruit_topic_stats_get(engine, &(struct bruit_topic_stats){0}), BRUIT_ENOENT);
    assert_true(is_all_read() && bruit_topic_newest(engine) == 0);
    assert_false(bruit_topic_next(engine, &(uint64_t){0}, name, &message));
    assert_false(bruit_topic_next_unchecked(engine, &message));
    assert_false(bruit_topic_feed_get(engine, 0, &(struct bruit_topic_feed){0}));
    assert_false(bruit_topic_get(engine, 0, &(struct bruit_topic_info){0}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_stop_tells_the_parent_and_does_not_pose_as_an_heir),
        TEST(test_a_neighbour_that_was_greeted_just_before_a_stop_hears_of_it),
        TEST(test_a_stop_warns_only_if_its_counts_fill_more_than_16_datagrams),
        TEST(test_a_neighbour_with_a_gap_in_the_place_of_a_message_does_not_have_it),
        TEST(test_what_a_neighbour_had_before_its_session_ended_is_not_counted_as_lost),
        TEST(test_a_child_is_taken_to_have_what_was_sent_30_seconds_ago),
        TEST(test_a_stop_that_makes_no_progress_takes_one_more_child_after_1500_ms),
        TEST(test_a_last_holder_that_stays_silent_for_30_seconds_is_gone),
        TEST(test_a_neighbour_that_cannot_be_reached_is_not_waited_for),
        TEST(test_a_gap_goes_up_to_the_floor_of_the_parent_that_has_outrun_us),
        TEST(test_an_announcement_of_a_newer_message_shows_that_the_feed_is_not_idle),
        TEST(test_our_feed_is_forgotten_while_its_topic_lives_on),
        TEST(test_a_child_gets_each_message_once_whichever_allocation_fails),
        TEST(test_a_new_feed_is_taken_or_reported_whichever_allocation_fails),
        TEST(test_a_gap_that_finds_no_memory_is_reported_later),
        TEST(test_a_piece_that_is_too_old_is_a_gap_or_is_asked_for_again_whichever_allocation_fails),
        TEST(test_the_memory_of_a_burst_is_given_back_when_its_messages_expire),
        TEST(test_an_ignored_message_is_one_gap_without_bytes_whichever_allocation_fails),
        TEST(test_an_ask_from_beyond_the_pieces_of_a_message_gets_all_of_it),
        TEST(test_a_stop_owes_nothing_of_a_feed_of_which_it_has_only_a_gap),
        TEST(test_a_message_that_has_expired_during_our_stall_is_not_sent_after_it),
        TEST(test_a_stall_adds_no_age_to_a_message_that_is_passed_on),
        TEST(test_an_engine_without_the_module_says_so_in_each_call),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
