/*
 * The rules of docs/spec/wire/topics.md, one by one. n0 has the topic module, and the test plays its neighbours.
 * Among whole engines one rule often makes up for another, so that only the time or the traffic shows a broken one.
 */
#include "module/topic/parts.h"

#include "module/topic/neighbours.h"

/* ---- sessions ---- */

static void test_feeds_travel_only_in_a_session_that_one_side_wants(void **state)
{
    (void)state;
    begin_without_sessions(1);
    send_piece(1, 1, 10, 0);
    HELLO(1, .is_first = true);
    HELLO(1, .wants = true, .is_full = true);
    expect_silence(1);
    assert_int_equal(stats().feeds + stats().neighbours, 0);

    HELLO(1, .is_first = true, .wants = true);
    struct heard heard = hear(1);
    assert_int_equal(heard.hellos, 1);
    assert_true(heard.hello.is_first);
    assert_false(heard.hello.wants || heard.hello.is_full || heard.hello.is_stopping || heard.hello.is_heir);
    assert_false(heard.hello.has_forgotten || heard.hello.has_notice);
    assert_int_equal(stats().neighbours, 1);

    HELLO(1, .wants = true);
    expect_silence(1);
    HELLO(1, .is_first = true, .wants = true);
    heard = hear(1);
    assert_int_equal(heard.hellos, 1);
    assert_false(heard.hello.is_first); /* or the two would reset each other for ever */

    HELLO(1, .wants = false);
    send_piece(1, 1, 10, 0);
    expect_silence(1);
    assert_int_equal(stats().feeds + stats().neighbours, 0);
}

static void test_unknown_frames_are_skipped_and_malformed_ones_counted(void **state)
{
    (void)state;
    begin(1);
    puppet_say(w, 1, bruit_text("\x05 a frame of a later release"));
    assert_int_equal(world_drops(w, 0), 0);
    puppet_say(w, 1, bruit_text("\x02short"));
    assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_MALFORMED], 1);
    expect_silence(1);
    send_piece(1, 1, 10, 0);
    assert_int_equal(next_read().payload.size, 10);
}

static void test_a_neighbour_that_is_silent_or_full_is_greeted_every_five_seconds(void **state)
{
    (void)state;
    begin_without_sessions(1);
    publish(10);
    for (int round = 0; round < 3; round++) {
        struct heard heard = hear(1);
        assert_int_equal(heard.hellos, 1);
        assert_int_equal(heard.haves + heard.pieces, 0);
        assert_true(heard.hello.is_first && heard.hello.wants);
        assert_int_equal(stats().neighbours_due, 1);
        if (round == 1) {
            world_run(w, S);
            HELLO(1, .is_full = true);
        }
        world_run(w, 4900 * MS);
        expect_silence(1);
        world_run(w, 105 * MS);
    }
    HELLO(1, .is_first = true);
    assert_int_equal(hear(1).pieces, 1);
    assert_int_equal(stats().neighbours_due, 0);
    world_run(w, 20 * S);
    expect_silence(1);
}

static void test_a_member_takes_twelve_guests(void **state)
{
    (void)state;
    begin_without_sessions(13);
    for (uint32_t node = 1; node <= 13; node++) {
        HELLO(node, .is_first = true, .wants = true);
        struct heard heard = hear(node);
        assert_int_equal(heard.hellos, 1);
        assert_int_equal(heard.hello.is_full, node == 13);
    }
    assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_LINK_REFUSED], 1);
    HELLO(4, .wants = false);
    HELLO(13, .is_first = true, .wants = true);
    assert_false(hear(13).hello.is_full);
    assert_int_equal(stats().neighbours, 12);
}

static void test_a_guest_gives_way_once_it_has_caught_up_or_has_had_ten_seconds(void **state)
{
    (void)state;
    begin_without_sessions(13);
    struct br_topic *t = bruit_engine_module(engine, &bruit_topic_module);
    for (uint32_t node = 1; node <= 12; node++)
        HELLO(node, .is_first = true, .wants = true);
    for (uint32_t node = 1; node <= 13; node++) /* so no guest becomes our neighbour */
        br_topic_set_lacks(t, bruit_member_find(engine, bruit_text(w->nodes[node].name)), true);
    publish(2000);
    world_run(w, S);
    HELLO(13, .is_first = true, .wants = true);
    assert_true(hear(13).hello.is_full);

    ASK(7, BR_TOPIC_PUSH, AT(0));
    HELLO(13, .is_first = true, .wants = true);
    struct heard heard = hear(7);
    assert_true(heard.pieces == 1 && heard.hello.is_full && !hear(13).hello.is_full);

    world_run(w, 10 * S);
    HELLO(7, .is_first = true, .wants = true);
    assert_true(hear(1).hello.is_full && !hear(7).hello.is_full);
}

static void test_names_are_sent_once_in_a_session_and_again_after_a_what(void **state)
{
    (void)state;
    begin(1);
    say(1, (struct br_topic_frame){.type = BR_TOPIC_HAVE, .have = {.offer = AT(1)}});
    assert_int_equal(hear(1).whats, 1);
    say(1, (struct br_topic_frame){.type = BR_TOPIC_WHAT});
    expect_silence(1);
    assert_int_equal(stats().feeds, 0);

    publish(10);
    assert_int_equal(hear(1).named, 1);
    ASK(1, BR_TOPIC_PUSH, AT(1));
    publish(10);
    struct heard heard = hear(1);
    assert_true(heard.pieces == 1 && heard.named == 0);

    say(1, (struct br_topic_frame){.type = BR_TOPIC_WHAT});
    heard = hear(1);
    assert_true(heard.haves == 1 && heard.named == 1 && heard.have.asks);
    publish(10);
    assert_int_equal(hear(1).pieces, 0); /* it has forgotten that it was a child */

    HELLO(1, .is_first = true, .wants = true);
    heard = hear(1);
    assert_true(heard.haves == 1 && heard.named == 1);
    assert_int_equal(heard.have.offer, AT(3));
    assert_int_equal(heard.have.kept, 3);
    assert_false(heard.have.declines || heard.have.has_missed || heard.have.is_last);
}

static void test_a_notice_is_passed_on_and_reported_once(void **state)
{
    (void)state;
    begin(2);
    HELLO(1, .wants = true, .has_notice = true, .notice_age = 3600 * S); /* from before our start */
    assert_true(hear(2).hello.has_notice);
    world_run(w, 32 * S);
    forget_heard();
    assert_true(is_all_read());

    HELLO(1, .wants = true, .has_notice = true, .notice_age = 100 * MS);
    struct heard heard = hear(2);
    assert_true(heard.hello.has_notice && heard.hello.wants);
    assert_in_range(heard.hello.notice_age, 100 * MS, 110 * MS);
    world_run(w, 700 * MS);
    HELLO(1, .wants = true, .has_notice = true);
    expect_silence(2);
    assert_true(is_all_read());
    world_run(w, 300 * MS);
    assert_int_equal(next_read().gap, BRUIT_GAP_UNKNOWN);
    assert_true(is_all_read());

    world_run(w, 28 * S);
    expect_silence(2);
    world_run(w, 2 * S);
    heard = hear(2);
    assert_true(heard.hellos == 1 && !heard.hello.wants);
    assert_int_equal(stats().gaps, 1);
}

static void test_a_feed_is_forgotten_after_an_hour_and_not_taken_again(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    world_run(w, 3590 * S);
    assert_int_equal(stats().feeds, 1);
    assert_int_equal(stats().kept + stats().kept_bytes, 0);
    world_run(w, 75 * S);
    assert_int_equal(stats().feeds + stats().topics + stats().feeds_in_use, 0);
    struct heard heard = hear(1);
    assert_true(heard.hello.has_forgotten && !heard.hello.wants);
    assert_true(heard.hello.forgotten.feed == THEIRS && heard.hello.forgotten.head == 1);
    assert_in_range(heard.hello.forgotten.age, 3600 * S, 3666 * S);

    HAVE(1, .offer = AT(1), .kept = 1, .age = 3666 * S);
    world_run(w, 2 * S);
    assert_int_equal(stats().feeds + stats().gaps, 0);
    HAVE(1, .offer = AT(2), .kept = 1, .age = 3666 * S); /* we have missed its last message */
    world_run(w, 2 * S);
    assert_int_equal(stats().feeds, 0);
    assert_int_equal(next_read().gap, BRUIT_GAP_UNKNOWN);
}

static void test_a_feed_that_a_neighbour_has_forgotten_is_a_gap_unless_we_know_it(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    HELLO(1, .wants = true, .has_forgotten = true, .forgotten.feed = THEIRS, .forgotten.head = 1);
    HELLO(1, .wants = true, .has_forgotten = true, .forgotten.feed = 5, .forgotten.age = 600 * S);
    world_run(w, 3 * S);
    assert_true(is_all_read());
    HELLO(1, .wants = true, .has_forgotten = true, .forgotten.feed = THEIRS, .forgotten.head = 2);
    world_run(w, 3 * S);
    assert_int_equal(next_read().gap, BRUIT_GAP_UNKNOWN);
}

/* ---- asks ---- */

static void test_next_is_answered_at_once_and_only_once(void **state)
{
    (void)state;
    begin(1);
    publish(1024);
    struct heard heard = hear(1);
    assert_true(heard.pieces == 1 && heard.haves == 0);
    ASK(1, BR_TOPIC_NEXT, AT(1));
    expect_silence(1);
    publish(1025);
    heard = hear(1);
    assert_true(heard.pieces == 0 && heard.haves == 1 && heard.have.offer == AT(2));
    publish(10);
    expect_silence(1);
    ASK(1, BR_TOPIC_NEXT, AT(1)); /* two messages behind */
    heard = hear(1);
    assert_true(heard.pieces == 0 && heard.haves == 1 && heard.have.offer == AT(3));
    world_run(w, S);
    expect_silence(1);
}

static void test_a_quiet_neighbour_hears_within_250_ms_unless_it_is_as_far(void **state)
{
    (void)state;
    begin(2);
    publish(10);
    world_run(w, S);
    forget_heard();
    publish(10);
    publish(10);
    HAVE(2, .offer = AT(3));
    world_run(w, 200 * MS);
    expect_silence(1);
    world_run(w, 40 * MS);
    struct heard heard = hear(1);
    assert_true(heard.haves == 1 && heard.pieces == 0 && heard.asks == 0 && heard.have.offer == AT(3));
    assert_in_range(heard.have.age, 215 * MS, 250 * MS);
    world_run(w, 5 * S);
    expect_silence(1);
    expect_silence(2);
}

static void test_push_sends_all_behind_the_position_or_says_what_is_lost(void **state)
{
    (void)state;
    begin(2);
    configure(120 * S, 65536);
    publish(40000);
    ASK(1, BR_TOPIC_PUSH, 1);
    struct heard heard = hear(1);
    assert_true(heard.pieces == 2 && heard.first_piece.index == 1 && heard.piece.index == 2);
    assert_int_equal(stats().backlog_bytes, 0);
    world_run(w, 2 * S);
    publish(20000);
    assert_int_equal(stats().kept, 2);
    publish(20000);
    assert_int_equal(stats().kept, 2);
    assert_int_equal(hear(1).pieces, 4);
    assert_true(stats().since_shortage == BRUIT_NEVER);

    world_run(w, S);
    forget_heard();
    ASK(2, BR_TOPIC_PUSH, 0);
    heard = hear(2);
    assert_true(heard.haves == 1 && heard.have.offer == AT(3) && heard.have.kept == 2);
    assert_in_range(heard.have.lost_age, 3 * S, 3100 * MS);
    assert_true(heard.pieces == 4 && heard.first_piece.number == 2);
    assert_in_range(heard.first_piece.age, S, 1100 * MS);
    assert_in_range(stats().since_shortage, 0, 5 * MS);
    assert_int_equal(first_feed().children, 2);
    assert_int_equal(stats().bytes_in, bytes_said);
    assert_int_equal(stats().bytes_out, bytes_heard);
}

static void test_a_large_message_goes_to_two_children_and_one_more_every_700_ms(void **state)
{
    (void)state;
    begin_with_a_parent(5);
    for (uint32_t node = 2; node <= 5; node++)
        ASK(node, BR_TOPIC_PUSH, AT(1));
    forget_heard();
    send_piece(1, 2, 262144, 0);
    for (uint32_t node = 2; node <= 5; node++) {
        struct heard heard = hear(node);
        assert_int_equal(heard.pieces, node <= 3);
        assert_int_equal(heard.have.declines, node > 3);
    }
    world_run(w, 600 * MS);
    ASK(4, BR_TOPIC_PUSH, AT(1));
    struct heard heard = hear(4);
    assert_true(heard.pieces == 0 && heard.have.declines);
    world_run(w, 100 * MS);
    ASK(4, BR_TOPIC_PUSH, AT(1));
    ASK(5, BR_TOPIC_PUSH, AT(1));
    assert_int_equal(hear(4).pieces, 1);
    assert_true(hear(5).have.declines);

    for (uint32_t index = 1; index < br_topic_piece_count(262144); index++)
        send_piece(1, 2, 262144, index);
    heard = hear(5);
    assert_true(heard.have.offer == AT(2) && !heard.have.declines);
    ASK(5, BR_TOPIC_PUSH, AT(2));
    send_piece(1, 3, LARGE, 0); /* a run of large messages keeps its tree */
    assert_int_equal(hear(5).pieces, 1);
    assert_int_equal(first_feed().children, 4);
}

/* ---- parents ---- */

static void test_the_first_neighbour_that_is_ahead_becomes_the_parent(void **state)
{
    (void)state;
    begin(2);
    HAVE(2, .offer = AT(2), .kept = 2);
    assert_asked(2, BR_TOPIC_PUSH, 0);
    HAVE(1, .offer = AT(3), .kept = 3);
    assert_int_equal(hear(1).asks, 0);
    world_run(w, 100 * MS);
    assert_int_equal(bruit_tick(engine, w->now), 0); /* the lists show the time of the last input */
    assert_int_equal(first_feed().behind, 3);
    assert_in_range(first_feed().lag, 100 * MS, 110 * MS);

    send_piece(1, 2, 10, 0); /* not the next one */
    send_piece(1, 1, 10, 0); /* from any neighbour */
    send_piece(2, 1, 10, 0);
    send_piece(2, 2, 20000, 1);
    send_piece(2, 2, 20000, 0);
    send_piece(1, 2, 30000, 1); /* of another size */
    send_piece(2, 2, 20000, 1);
    send_piece(2, 3, 0, 0);
    assert_int_equal(next_read().payload.size, 10);
    assert_int_equal(next_read().payload.size, 20000);
    assert_int_equal(next_read().payload.size, 0);
    world_run(w, 5 * S);
    assert_int_equal(stats().duplicates, 4);
    assert_int_equal(stats().parent_changes + first_feed().behind + first_feed().lag, 0);
    assert_int_equal(parent(), 2);
}

static void test_a_silent_parent_is_left_after_250_ms_and_the_next_after_twice_that(void **state)
{
    (void)state;
    begin_with_a_parent(4);
    HAVE(2, .offer = AT(2), .kept = 2);
    HAVE(3, .offer = AT(3), .kept = 3);
    HAVE(4, .offer = AT(2), .kept = 2);
    world_run(w, 225 * MS);
    assert_int_equal(parent(), 1);
    world_run(w, 30 * MS);
    assert_asked(3, BR_TOPIC_PUSH, AT(1)); /* it is most ahead */
    assert_asked(1, BR_TOPIC_QUIET, AT(1));
    world_run(w, 470 * MS);
    assert_int_equal(parent(), 3);
    world_run(w, 50 * MS);
    assert_int_equal(parent(), 2);
    assert_int_equal(stats().parent_changes, 2);

    send_piece(2, 2, 10, 0); /* progress makes us impatient again */
    world_run(w, 100 * MS);
    HAVE(3, .offer = AT(3), .kept = 3);
    world_run(w, 170 * MS);
    assert_int_equal(parent(), 3);
}

static void test_a_slow_parent_is_left_after_600_ms(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(2, .offer = AT(20), .kept = 20);
    for (uint64_t number = 2; number < 7; number++) {
        world_run(w, 110 * MS);
        send_piece(1, number, 10, 0);
    }
    assert_int_equal(parent(), 1);
    world_run(w, 40 * MS);
    assert_asked(2, BR_TOPIC_PUSH, AT(6));
}

static void test_without_another_candidate_all_are_asked_again_after_a_second(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(1, .offer = AT(2), .kept = 2);
    world_run(w, 980 * MS);
    expect_silence(2);
    world_run(w, 40 * MS);
    assert_asked(1, BR_TOPIC_NEXT, AT(1));
    assert_asked(2, BR_TOPIC_NEXT, AT(1));
}

static void test_all_are_asked_when_the_parent_declines_forgets_or_goes(void **state)
{
    (void)state;
    begin_with_a_parent(3);
    ASK(3, BR_TOPIC_PUSH, AT(1));
    HAVE(2, .offer = AT(1), .declines = true); /* not the parent */
    expect_silence(3);
    HAVE(1, .offer = AT(2), .kept = 2, .declines = true);
    assert_asked(2, BR_TOPIC_NEXT, AT(1));
    assert_true(hear(3).have.declines);
    assert_int_equal(parent() + first_feed().children, 0);

    send_piece(1, 2, 10, 0);
    assert_asked(1, BR_TOPIC_PUSH, AT(2));
    forget_heard();
    say(1, (struct br_topic_frame){.type = BR_TOPIC_WHAT});
    assert_asked(2, BR_TOPIC_NEXT, AT(2));

    send_piece(1, 3, 10, 0);
    forget_heard();
    world_kill(w, 1);
    world_run(w, 5 * MS);
    assert_asked(2, BR_TOPIC_NEXT, AT(3));
    assert_int_equal(stats().neighbours, 2);
}

static void test_what_all_have_dropped_is_a_gap_up_to_the_oldest_that_one_keeps(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(1, .offer = AT(1), .declines = true);
    HAVE(1, .offer = AT(9), .kept = 2, .lost_age = 8 * S);
    HAVE(2, .offer = AT(9), .kept = 4, .lost_age = 8 * S);
    world_run(w, 970 * MS);
    assert_true(is_all_read());
    forget_heard();
    world_run(w, 50 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 4);
    struct heard heard = hear(2);
    assert_true(heard.ask.mode == BR_TOPIC_PUSH && heard.ask.from == AT(5));
    assert_true(heard.ask.has_missed && heard.ask.kept == 0);
    assert_in_range(heard.ask.lost_age, S, 10 * S);
    send_piece(2, 6, 10, 0);
    assert_int_equal(next_read().number, 6);
    assert_int_equal(stats().lost, 4);
}

static void test_a_gap_waits_five_seconds_for_a_neighbour_that_may_still_get_the_message(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(1, .offer = AT(4), .kept = 1);
    assert_asked(2, BR_TOPIC_NEXT, AT(1));
    world_run(w, 4900 * MS);
    assert_true(is_all_read());
    world_run(w, 200 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);

    HAVE(1, .offer = AT(8), .kept = 1); /* this parent outruns us again, and waiting would not help */
    expect_gap(BRUIT_GAP_EXPIRED, 4, 4);
}

static void test_half_a_message_that_nobody_completes_is_a_gap_after_keep_time(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    configure(10 * S, 1 << 20);
    send_piece(1, 2, 20000, 0);
    world_run(w, 9900 * MS);
    assert_true(is_all_read());
    world_run(w, 1200 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 1);
}

static void test_messages_from_before_the_start_are_no_gap(void **state)
{
    (void)state;
    begin(1);
    HAVE(1, .offer = AT(9), .kept = 2, .lost_age = 600 * S);
    assert_asked(1, BR_TOPIC_PUSH, AT(7));
    assert_true(is_all_read());
}

/* ---- verdicts ---- */

static void test_a_rejected_message_is_fetched_elsewhere_and_ignored_if_it_is_the_same(void **state)
{
    struct bruit_topic_message message;
    (void)state;
    begin_with_a_parent(4);
    ASK(4, BR_TOPIC_PUSH, AT(1));
    assert_int_equal(bruit_topic_check(engine, bruit_text("ne"), true, w->now), 0);
    send_piece(2, 2, 10, 0);
    send_piece(2, 3, 10, 0);
    expect_silence(4);
    assert_int_equal(stats().unchecked, 2);
    judge(2, BRUIT_TOPIC_REJECT);
    assert_asked(3, BR_TOPIC_NEXT, AT(1));
    send_piece(2, 2, 11, 0); /* not from that neighbour */
    assert_false(bruit_topic_next_unchecked(engine, &message));
    send_piece(3, 2, 12, 0);
    judge(2, BRUIT_TOPIC_ACCEPT);
    assert_int_equal(next_read().payload.size, 12);
    assert_int_equal(hear(4).piece.size, 12);

    send_piece(3, 3, 10, 0);
    judge(3, BRUIT_TOPIC_REJECT);
    send_piece(2, 3, 10, 0);
    expect_gap(BRUIT_GAP_IGNORED, 3, 1);
    assert_true(hear(4).piece.is_ignored);

    send_piece(1, 4, 10, 0); /* from the publisher itself */
    judge(4, BRUIT_TOPIC_REJECT);
    expect_gap(BRUIT_GAP_IGNORED, 4, 1);
    assert_int_equal(stats().rejected, 3);
}

static void test_the_only_source_of_a_rejected_message_gets_another_chance_after_five_seconds(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    assert_int_equal(bruit_topic_check(engine, bruit_text(""), true, w->now), 0);
    send_piece(2, 2, 10, 0);
    judge(2, BRUIT_TOPIC_REJECT);
    world_run(w, 4900 * MS);
    assert_int_equal(parent(), 0);
    forget_heard();
    world_run(w, 200 * MS);
    assert_asked(2, BR_TOPIC_PUSH, AT(1));
}

/* n1 has dropped message 2. n2 keeps it, and sends other bytes each time. */
static void test_a_skip_waits_for_one_more_copy_of_a_rejected_message(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    assert_int_equal(bruit_topic_check(engine, bruit_text(""), true, w->now), 0);
    send_piece(2, 2, 10, 0);
    judge(2, BRUIT_TOPIC_REJECT);
    HAVE(1, .offer = AT(2), .kept = 0);
    world_run(w, 5100 * MS);
    send_piece(2, 2, 11, 0);
    judge(2, BRUIT_TOPIC_REJECT);
    world_run(w, 5100 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 1);
}

static void test_messages_wait_for_a_verdict_only_while_they_fit_and_for_keep_time(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    configure(10 * S, 65536);
    assert_int_equal(bruit_topic_check(engine, bruit_text(""), true, w->now), 0);
    for (uint64_t number = 2; number <= 6; number++)
        send_piece(1, number, 16000, 0);
    assert_int_equal(stats().unchecked, 4);
    assert_asked(1, BR_TOPIC_QUIET, AT(5));
    world_run(w, 5 * S);
    expect_silence(1);
    judge(2, BRUIT_TOPIC_IGNORE);
    world_run(w, 120 * MS);
    assert_asked(1, BR_TOPIC_PUSH, AT(5));
    send_piece(1, 6, 16000, 0);
    world_run(w, 5 * S);
    for (uint64_t number = 2; number <= 5; number++)
        expect_gap(BRUIT_GAP_IGNORED, number, 1);
    assert_true(is_all_read());
    assert_int_equal(stats().ignored, 4);
    assert_int_equal(bruit_topic_check(engine, bruit_text(""), false, w->now), 0);
    assert_int_equal(next_read().payload.size, 16000);
}

static void test_an_ignored_message_replaces_the_pieces_that_have_come(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    send_piece(1, 2, 20000, 0);
    say(2, (struct br_topic_frame){.type = BR_TOPIC_PIECE, .piece = {.number = 2, .is_ignored = true}});
    expect_gap(BRUIT_GAP_IGNORED, 2, 1);
    send_piece(1, 3, 10, 0);
    assert_int_equal(next_read().number, 3);
}

/* ---- stopping ---- */

static void test_a_stop_waits_for_a_neighbour_that_stays_and_has_all(void **state)
{
    (void)state;
    begin(2);
    publish(2000);
    publish(2000);
    forget_heard();
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    world_settle(w, 0);
    assert_false(has_stopped());
    struct heard heard = hear(1);
    assert_true(heard.hello.is_stopping && !heard.hello.is_heir && heard.ask.is_last);
    assert_true(heard.ask.mode == BR_TOPIC_NEXT && heard.ask.from == AT(2) - 1);

    HELLO(2, .wants = true, .is_stopping = true);
    HAVE(2, .offer = AT(2), .kept = 2);
    assert_false(has_stopped());
    HAVE(1, .offer = AT(2), .kept = 2); /* it has not said that it stays */
    assert_false(has_stopped());
    HAVE(1, .offer = AT(2), .has_missed = true);
    HELLO(1, .wants = true, .is_heir = true);
    assert_false(has_stopped());
    forget_heard();
    HAVE(1, .offer = AT(2), .kept = 2);
    assert_true(has_stopped());
    assert_int_equal(world_last_event(w, 0, BRUIT_EVENT_STOP_DONE)->error, 0);
    heard = hear(2);
    assert_true(heard.haves > 0 && !heard.have.is_last);
}

static void test_a_stop_counts_the_messages_that_no_member_that_stays_has(void **state)
{
    (void)state;
    begin(2);
    for (int i = 0; i < 5; i++)
        publish(2000);
    HAVE(1, .offer = AT(1), .kept = 1);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    assert_int_equal(bruit_stop_remains(engine, (char[8]){0}, 8), 4);
    HAVE(2, .offer = AT(3), .kept = 3);
    assert_false(has_stopped());
    assert_int_equal(bruit_stop_remains(engine, (char[8]){0}, 8), 2);
    world_run(w, 7 * S);
    HAVE(2, .offer = AT(4), .kept = 4); /* progress */
    world_run(w, 7 * S);
    assert_false(has_stopped());
    world_run(w, S);
    assert_true(has_stopped() && bruit_stop_remains(engine, (char[8]){0}, 8) == 1);
}

static void test_a_stop_leaves_its_uplink_to_the_child_that_is_most_ahead(void **state)
{
    (void)state;
    begin(4);
    publish(10);
    for (uint32_t node = 1; node <= 3; node++) {
        ASK(node, BR_TOPIC_PUSH, AT(1));
        puppet_pause(w, node, true);
    }
    ASK(4, BR_TOPIC_QUIET, AT(1));
    for (int i = 0; i < 400; i++) {
        publish(16000);
        puppet_pause(w, 2, i >= 100);
    }
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    world_settle(w, 0);
    world_run(w, 240 * MS);
    assert_int_equal(first_feed().children, 3);
    world_run(w, 20 * MS);
    assert_int_equal(first_feed().children, 1);
    for (uint32_t node = 1; node <= 3; node++)
        puppet_pause(w, node, false);
    world_run(w, 100 * MS);
    assert_true(hear(1).have.declines && hear(2).piece.number == 401 && hear(3).piece.number < 401);
}

static void test_a_member_that_stops_takes_no_piece(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    send_piece(1, 2, 10, 0);
    assert_true(is_all_read());
    struct heard heard = hear(1);
    assert_true(heard.asks > 0 && heard.ask.mode != BR_TOPIC_PUSH && !heard.ask.is_last);
}

/* n1 stops, and has offered two more messages as their last holder. */
static void begin_with_a_last_holder(void)
{
    begin_with_a_parent(2);
    ASK(1, BR_TOPIC_PUSH, AT(1));
    HELLO(1, .wants = true, .is_stopping = true);
    assert_true(hear(1).hello.is_heir);
    assert_int_equal(first_feed().children, 0);
    HAVE(1, .offer = AT(3), .kept = 3, .is_last = true);
    world_run(w, 2 * S);
    assert_true(is_all_read());
}

static void test_what_has_ended_with_its_last_holder_is_a_gap_half_a_second_later(void **state)
{
    (void)state;
    begin_with_a_last_holder();
    HELLO(1, .is_first = true, .wants = true); /* its successor */
    world_run(w, 380 * MS);
    assert_true(is_all_read());
    world_run(w, 250 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
}

static void test_a_last_holder_may_take_that_back(void **state)
{
    (void)state;
    begin_with_a_last_holder();
    HAVE(1, .offer = AT(3), .kept = 3);
    HELLO(1, .is_first = true, .wants = true);
    world_run(w, 40 * S);
    assert_true(is_all_read());
}

static void test_no_gap_is_reported_while_another_neighbour_offers_the_messages(void **state)
{
    (void)state;
    begin_with_a_last_holder();
    HAVE(2, .offer = AT(2), .kept = 2);
    world_kill(w, 1);
    world_run(w, 40 * S);
    assert_true(is_all_read());
    send_piece(2, 2, 10, 0);
    assert_int_equal(next_read().gap, BRUIT_GAP_NONE);
    world_run(w, 700 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 3, 1);
}

/* ---- what an operator sees ---- */

static void test_the_list_of_topics_shows_how_far_and_how_long_we_lag(void **state)
{
    struct bruit_topic_info info;
    (void)state;
    begin_with_a_parent(1);
    HAVE(1, .offer = AT(4), .kept = 4);
    world_run(w, 200 * MS);
    feed++;
    HAVE(1, .offer = AT(2), .kept = 2);
    assert_true(bruit_topic_get(engine, 0, &info) && info.behind == 5 && info.feeds == 2);
    assert_in_range(info.lag, 200 * MS, 210 * MS);
}

static void test_lists_show_rates_counts_and_who_has_ended(void **state)
{
    struct bruit_topic_info info;
    (void)state;
    begin(2);
    assert_int_equal(stats().busiest.size + stats().busiest_feeds, 0);
    for (uint64_t number = 1; number <= 100; number++) {
        feed = THEIRS;
        send_piece(1, number, 50, 0);
        publish(30);
        world_run(w, 90 * MS);
    }
    feed = THEIRS;
    HAVE(2, .offer = AT(104), .kept = 104, .age = 200 * MS);
    assert_int_equal(bruit_tick(engine, w->now), 0);
    struct bruit_topic_feed theirs = first_feed();
    assert_true(theirs.id == THEIRS && theirs.head == 100 && theirs.kept == 100 && theirs.behind == 4);
    assert_false(theirs.is_own || theirs.is_ended || theirs.is_refused);
    assert_in_range(theirs.idle, 100 * MS, 110 * MS);
    assert_true(theirs.rate > 9.5 && theirs.rate < 10.5 && theirs.byte_rate > 475 && theirs.byte_rate < 525);
    assert_true(bruit_topic_get(engine, 0, &info));
    assert_true(info.feeds == 2 && info.publishers == 2 && info.messages == 200 && info.bytes == 8000);
    assert_true(info.kept == 200 && info.behind == 4 && info.lag == theirs.lag && info.lag > 0);
    assert_true(info.idle < theirs.idle && info.lost == 0 && !info.is_checked);
    assert_true(info.rate > 19 && info.rate < 21 && info.byte_rate > 760 && info.byte_rate < 840);
    assert_false(bruit_topic_get(engine, 1, &info) || bruit_topic_feed_get(engine, 2, &theirs));
    struct bruit_topic_stats s = stats();
    assert_true(s.published == 100 && s.published_bytes == 3000 && s.received == 100 && s.received_bytes == 5000);
    assert_true(s.kept == 200 && s.topics == 1 && s.feeds == 2 && s.feeds_in_use == 2 && s.feeds_max == 4096);
    assert_true(s.busiest_feeds == 1 && s.busiest.size == 2 && s.since_refusal == BRUIT_NEVER);

    world_kill(w, 1);
    HAVE(2, .offer = AT(104), .lost_age = 8 * S);
    world_run(w, 40 * S);
    assert_true(bruit_topic_get(engine, 0, &info));
    assert_true(first_feed().is_ended && info.publishers == 1 && info.lost == 4 && info.rate < 0.01);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_feeds_travel_only_in_a_session_that_one_side_wants),
        TEST(test_unknown_frames_are_skipped_and_malformed_ones_counted),
        TEST(test_a_neighbour_that_is_silent_or_full_is_greeted_every_five_seconds),
        TEST(test_a_member_takes_twelve_guests),
        TEST(test_a_guest_gives_way_once_it_has_caught_up_or_has_had_ten_seconds),
        TEST(test_names_are_sent_once_in_a_session_and_again_after_a_what),
        TEST(test_a_notice_is_passed_on_and_reported_once),
        TEST(test_a_feed_is_forgotten_after_an_hour_and_not_taken_again),
        TEST(test_a_feed_that_a_neighbour_has_forgotten_is_a_gap_unless_we_know_it),
        TEST(test_next_is_answered_at_once_and_only_once),
        TEST(test_a_quiet_neighbour_hears_within_250_ms_unless_it_is_as_far),
        TEST(test_push_sends_all_behind_the_position_or_says_what_is_lost),
        TEST(test_a_large_message_goes_to_two_children_and_one_more_every_700_ms),
        TEST(test_the_first_neighbour_that_is_ahead_becomes_the_parent),
        TEST(test_a_silent_parent_is_left_after_250_ms_and_the_next_after_twice_that),
        TEST(test_a_slow_parent_is_left_after_600_ms),
        TEST(test_without_another_candidate_all_are_asked_again_after_a_second),
        TEST(test_all_are_asked_when_the_parent_declines_forgets_or_goes),
        TEST(test_what_all_have_dropped_is_a_gap_up_to_the_oldest_that_one_keeps),
        TEST(test_a_gap_waits_five_seconds_for_a_neighbour_that_may_still_get_the_message),
        TEST(test_half_a_message_that_nobody_completes_is_a_gap_after_keep_time),
        TEST(test_messages_from_before_the_start_are_no_gap),
        TEST(test_a_rejected_message_is_fetched_elsewhere_and_ignored_if_it_is_the_same),
        TEST(test_the_only_source_of_a_rejected_message_gets_another_chance_after_five_seconds),
        TEST(test_a_skip_waits_for_one_more_copy_of_a_rejected_message),
        TEST(test_messages_wait_for_a_verdict_only_while_they_fit_and_for_keep_time),
        TEST(test_an_ignored_message_replaces_the_pieces_that_have_come),
        TEST(test_a_stop_waits_for_a_neighbour_that_stays_and_has_all),
        TEST(test_a_stop_counts_the_messages_that_no_member_that_stays_has),
        TEST(test_a_stop_leaves_its_uplink_to_the_child_that_is_most_ahead),
        TEST(test_a_member_that_stops_takes_no_piece),
        TEST(test_what_has_ended_with_its_last_holder_is_a_gap_half_a_second_later),
        TEST(test_a_last_holder_may_take_that_back),
        TEST(test_no_gap_is_reported_while_another_neighbour_offers_the_messages),
        TEST(test_the_list_of_topics_shows_how_far_and_how_long_we_lag),
        TEST(test_lists_show_rates_counts_and_who_has_ended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
