/* What <bruit/topic.h> promises to readers and judges: events, names, ages, cursors and tickets. */
#include "module/topic/neighbours.h"

static void assert_text(struct bruit_bytes bytes, const char *text)
{
    assert_true(br_bytes_equal(bytes, bruit_text(text)));
}

static void subscribe(const char *name, uint32_t flags)
{
    assert_int_equal(bruit_topic_subscribe(engine, &reader, bruit_text(name), flags, w->now), 0);
}

static void check(const char *prefix, bool is_checked)
{
    assert_int_equal(bruit_topic_check(engine, bruit_text(prefix), is_checked, w->now), 0);
    world_settle(w, 0);
}

static void test_the_event_comes_again_only_after_a_call_that_subscribes_or_reads(void **state)
{
    (void)state;
    uint64_t number = 0;
    begin(1);
    for (size_t round = 1; round <= 4; round++) {
        send_piece(1, ++number, 10, 0);
        send_piece(1, ++number, 10, 0);
        assert_int_equal(events(BRUIT_EVENT_TOPIC), round);
        if (round == 1)
            (void)next_read();
        else if (round == 2)
            subscribe("", 0);
        else
            (void)bruit_topic_newest(engine);
    }
}

static void test_an_event_that_finds_no_memory_comes_100_ms_later(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    publish(0);
    bool was_late = false;
    for (int round = 0; !was_late; round++) {
        assert_true(round < 1000);
        /* Nobody fetches the events, so their queue must grow. */
        while (!is_all_read())
            continue;
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + 2; /* after the copy of the message */
        was_late = bruit_topic_publish(engine, bruit_text("news"), bruit_text(""), w->now) == 0 &&
                   w->nodes[0].memory.count >= w->nodes[0].memory.fail_at;
    }
    w->nodes[0].memory.fail_at = 0;
    size_t before = events(BRUIT_EVENT_TOPIC);
    assert_begins_at(w->now + 100 * MS, events(BRUIT_EVENT_TOPIC) == before + 1);
}

static void test_a_message_has_its_names_and_its_age_at_the_time_of_reading(void **state)
{
    (void)state;
    begin(2);
    PIECE(2, .number = 1, .age = 3 * S);
    world_run(w, 7 * MS);
    struct bruit_topic_message message = next_read();
    assert_text(message.topic, "news");
    assert_text(message.publisher, "n1");
    assert_int_equal(message.feed, THEIRS);
    assert_int_equal(message.age, 3 * S + w->now - said_at);
    assert_int_equal(bruit_tick(engine, w->now), 0);
    assert_int_equal(first_feed().idle, message.age);
}

static void test_a_reader_gets_what_was_born_at_its_subscription_or_later(void **state)
{
    (void)state;
    begin(1);
    send_piece(1, 1, 10, 0);
    subscribe("news", BRUIT_TOPIC_EXACT);
    PIECE(1, .number = 2, .age = 2 * MS);
    PIECE(1, .number = 3, .age = (int64_t)(w->now + w->latency - reader.since));
    assert_int_equal(next_read().number, 3);

    assert_int_equal(bruit_topic_publish(engine, bruit_text("own"), bruit_text("a"), w->now), 0);
    assert_int_equal(bruit_topic_publish(engine, bruit_text("own"), bruit_text("b"), w->now), 0);
    subscribe("own", BRUIT_TOPIC_NEWEST);
    assert_text(next_read().payload, "b");
    subscribe("own", 0);
    assert_int_equal(bruit_topic_publish(engine, bruit_text("own"), bruit_text("c"), w->now), 0);
    assert_text(next_read().payload, "c");
}

static void test_a_gap_is_for_the_readers_that_its_messages_were_for(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    world_run(w, 20 * S);
    subscribe("", 0);
    HAVE(1, .offer = AT(4), .kept = 1, .lost_age = 10 * S);
    assert_int_equal(stats().gaps, 1);
    assert_true(is_all_read());
    HAVE(1, .offer = AT(8), .kept = 1);
    expect_gap(BRUIT_GAP_EXPIRED, 4, 4);
}

static void test_the_newest_message_is_not_one_that_a_neighbour_is_ahead_of(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    subscribe("", BRUIT_TOPIC_NEWEST);
    assert_int_equal(next_read().number, 1);
    HAVE(1, .offer = AT(2), .kept = 2, .age = S);
    subscribe("", BRUIT_TOPIC_NEWEST);
    assert_true(is_all_read());
    PIECE(1, .number = 2, .age = S);
    assert_int_equal(next_read().number, 2);
}

/* n1 has published twice, and n2 after that. Their announcements are quick, but the pieces of n1 take seconds. */
static void test_a_slow_link_does_not_make_a_replaced_message_the_newest(void **state)
{
    (void)state;
    begin(2);
    subscribe("news", BRUIT_TOPIC_NEWEST);
    HAVE(1, .offer = AT(2), .kept = 2, .age = 2 * S);
    feed = 2;
    publisher = "n2";
    PIECE(2, .number = 1, .age = S);
    assert_text(next_read().publisher, "n2");
    world_run(w, 3 * S);
    feed = THEIRS;
    publisher = "n1";
    PIECE(1, .number = 1, .age = 2 * S);
    PIECE(1, .number = 2, .age = 2 * S);
    assert_int_equal(stats().received, 3);
    assert_int_equal(next_read().number, 1); /* both were on their way when this reader began */
    assert_int_equal(next_read().number, 2);
    subscribe("news", BRUIT_TOPIC_NEWEST);
    assert_text(next_read().publisher, "n2");
    assert_true(is_all_read());
}

/* n1 was paused, and its message has expired. Were its age passed on without the pause, it would hide that of n2. */
static void test_the_pause_of_a_neighbour_does_not_make_its_old_message_the_newest_further_on(void **state)
{
    (void)state;
    begin(2);
    world_run(w, 20 * S);
    HAVE(1, .offer = AT(1), .age = 10 * S, .stalled = 9 * S, .lost_age = S);
    bruit_time born = said_at - 10 * S;
    world_run(w, 6 * S);
    forget_heard();
    ASK(2, BR_TOPIC_NEXT, 0);
    world_run(w, 2 * MS);
    struct br_topic_have have = hear(2).have;
    assert_int_equal(have.age, said_at - born);
    assert_int_equal(have.stalled, 9 * S);
}

/* The clock of n1 has jumped, so it announces a new message as an old one. n2 brings it with its true age. */
static void test_a_wrong_age_in_an_announcement_withholds_no_message(void **state)
{
    (void)state;
    begin(2);
    subscribe("news", 0);
    world_run(w, S);
    HAVE(1, .offer = AT(2), .kept = 2, .age = 60 * S);
    PIECE(2, .number = 1, .age = 0);
    PIECE(2, .number = 2, .age = 0);
    assert_int_equal(next_read().number, 1);
    assert_int_equal(next_read().number, 2);
}

static void test_only_a_reader_that_has_had_the_newest_message_gets_all_behind_it(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    world_run(w, 6 * S);
    subscribe("news", 0);
    struct bruit_topic_reader from_now_on = reader;
    subscribe("news", BRUIT_TOPIC_NEWEST);
    assert_int_equal(next_read().number, 1);
    struct bruit_topic_reader follower = reader;
    HAVE(1, .offer = AT(3), .kept = 3);
    subscribe("news", BRUIT_TOPIC_NEWEST);
    PIECE(1, .number = 2, .age = 6 * S);
    PIECE(1, .number = 3, .age = 0);
    assert_int_equal(next_read().number, 3);
    reader = from_now_on;
    assert_int_equal(next_read().number, 3);
    reader = follower;
    assert_int_equal(next_read().number, 2);
    assert_int_equal(next_read().number, 3);
}

/* Both are older than the reader, but the first was so long on the wire that it seems new. */
static void test_a_reader_that_has_had_a_slow_message_gets_the_quick_one_behind_it(void **state)
{
    (void)state;
    begin(1);
    subscribe("news", 0);
    PIECE(1, .number = 1, .age = 0);
    PIECE(1, .number = 2, .age = S);
    assert_int_equal(next_read().number, 1);
    assert_int_equal(next_read().number, 2);
}

static void test_a_bare_cursor_gets_what_was_born_up_to_250_ms_before_it(void **state)
{
    (void)state;
    struct bruit_topic_message message;
    begin(1);
    assert_int_equal(bruit_tick(engine, w->now), 0);
    uint64_t cursor = bruit_topic_newest(engine);
    PIECE(1, .number = 1, .age = 252 * MS);
    PIECE(1, .number = 2, .age = 256 * MS); /* 5 ms later */
    assert_true(bruit_topic_next(engine, &cursor, bruit_text(""), &message));
    assert_int_equal(message.number, 2);

    cursor++; /* of another engine, so its reader may have missed anything */
    assert_true(bruit_topic_next(engine, &cursor, bruit_text(""), &message));
    assert_int_equal(message.gap, BRUIT_GAP_OVERRUN);
    assert_true(bruit_topic_next(engine, &cursor, bruit_text(""), &message));
    assert_int_equal(message.number, 1);
    assert_int_equal(stats().overruns, 1);
}

static void test_a_reader_that_has_missed_a_gap_of_any_topic_is_overrun(void **state)
{
    (void)state;
    begin(1);
    configure(S, 65536);
    subscribe("quiet", 0);
    struct bruit_topic_reader slow = reader;
    HELLO(1, .wants = true, .has_notice = true);
    world_run(w, 1100 * MS);
    assert_int_equal(next_read().gap, BRUIT_GAP_UNKNOWN);
    send_piece(1, 1, 10, 0);
    world_run(w, 2 * S);
    assert_true(is_all_read());
    reader = slow;
    assert_int_equal(next_read().gap, BRUIT_GAP_OVERRUN);
    assert_true(is_all_read());
}

static void test_a_late_first_read_is_overrun_only_by_what_came_after_the_subscription(void **state)
{
    (void)state;
    static const uint32_t kinds[] = {BRUIT_TOPIC_REPLAY, BRUIT_TOPIC_NEWEST};
    begin(1);
    configure(S, 65536);
    for (size_t i = 0; i < 2; i++) {
        subscribe("news", kinds[i]);
        struct bruit_topic_reader early = reader;
        send_piece(1, i + 1, 10, 0);
        subscribe("news", kinds[i]);
        assert_int_equal(bruit_topic_publish(engine, bruit_text("other"), bruit_text("a"), w->now), 0);
        world_run(w, 3 * S);
        assert_true(is_all_read());
        reader = early;
        assert_int_equal(next_read().gap, BRUIT_GAP_OVERRUN);
        assert_true(is_all_read());
    }
}

static void test_a_reader_may_have_the_longest_name(void **state)
{
    (void)state;
    struct bruit_bytes name = {payload, BRUIT_TOPIC_NAME_MAX};
    begin(1);
    assert_int_equal(bruit_topic_subscribe(engine, &reader, name, BRUIT_TOPIC_EXACT, w->now), 0);
    assert_int_equal(bruit_topic_publish(engine, name, bruit_text("a"), w->now), 0);
    assert_int_equal(next_read().topic.size, BRUIT_TOPIC_NAME_MAX);
    name.size++;
    assert_int_equal(bruit_topic_subscribe(engine, &reader, name, 0, w->now), BRUIT_EINVAL);
}

/* ---- verdicts ---- */

static void test_the_judge_is_called_once_until_it_has_asked_again(void **state)
{
    (void)state;
    struct bruit_topic_message message;
    begin(1);
    check("news", true);
    send_piece(1, 1, 10, 0);
    send_piece(1, 2, 10, 0);
    assert_int_equal(events(BRUIT_EVENT_TOPIC_UNCHECKED), 1);
    assert_true(bruit_topic_next_unchecked(engine, &message));
    assert_int_not_equal(message.cursor, 0);
    send_piece(1, 3, 10, 0);
    assert_int_equal(events(BRUIT_EVENT_TOPIC_UNCHECKED), 2);
    assert_true(is_all_read());
}

static void test_each_message_without_a_verdict_is_ignored_keep_time_after_its_last_piece(void **state)
{
    (void)state;
    begin(1);
    configure(10 * S, 65536);
    check("", true);
    send_piece(1, 1, 20000, 0);
    world_run(w, S);
    send_piece(1, 1, 20000, 1);
    bruit_time first = said_at;
    send_piece(1, 2, 10, 0);
    assert_begins_at(first + 10 * S, stats().ignored == 1);
    assert_begins_at(said_at + 10 * S, stats().ignored == 2);
    expect_gap(BRUIT_GAP_IGNORED, 1, 1);
}

static void test_the_end_of_a_check_accepts_its_messages_and_no_others(void **state)
{
    (void)state;
    begin(2);
    check("news", true);
    check("other", true);
    send_piece(1, 1, 10, 0);
    send_piece(1, 2, 20000, 0);
    ASK(2, BR_TOPIC_PUSH, 0);
    topic = "other";
    feed = 2;
    send_piece(1, 1, 10, 0);
    forget_heard();
    check("news", false);
    world_run(w, 2 * MS);
    assert_int_equal(hear(2).pieces, 1);
    feed = THEIRS;
    send_piece(1, 2, 20000, 1);
    assert_true(stats().unchecked == 1 && stats().received == 2);
}

static void test_an_exact_check_holds_no_longer_name_and_ends_apart_from_the_prefix(void **state)
{
    (void)state;
    begin(1);
    assert_int_equal(bruit_topic_check_exact(engine, bruit_text(""), true, w->now), BRUIT_EINVAL);
    assert_int_equal(bruit_topic_check_exact(engine, bruit_text("new"), true, w->now), 0);
    send_piece(1, 1, 10, 0);
    assert_true(stats().unchecked == 0 && stats().received == 1);
    check("news", true);
    assert_int_equal(bruit_topic_check_exact(engine, bruit_text("news"), false, w->now), 0);
    send_piece(1, 2, 10, 0);
    assert_int_equal(bruit_topic_check_exact(engine, bruit_text("news"), true, w->now), 0);
    check("news", false);
    assert_true(stats().unchecked == 1 && stats().received == 1);
    assert_int_equal(bruit_topic_check_exact(engine, bruit_text("news"), false, w->now), 0);
    assert_true(stats().unchecked == 0 && stats().received == 2);
}

static void test_a_message_that_a_verdict_has_removed_needs_no_other(void **state)
{
    (void)state;
    begin(1);
    check("", true);
    send_piece(1, 1, 20000, 0);
    PIECE(1, .number = 1, .is_ignored = true);
    expect_gap(BRUIT_GAP_IGNORED, 1, 1);
    assert_int_equal(stats().unchecked, 0);
}

static void test_a_verdict_is_an_input_with_its_own_time(void **state)
{
    (void)state;
    begin(2);
    check("", true);
    ASK(2, BR_TOPIC_PUSH, 0);
    send_piece(1, 1, 10, 0);
    bruit_time born = said_at;
    send_piece(1, 2, 10, 0);
    world_run(w, 7 * MS);
    bruit_time now = w->now;
    judge(1, BRUIT_TOPIC_ACCEPT);
    assert_int_equal(hear(2).piece.age, now - born);
    now = w->now;
    check("", false);
    world_run(w, 2 * MS);
    assert_int_equal(hear(2).piece.age, now - said_at);
}

static void test_no_gap_overtakes_a_message_that_waits_for_its_verdict(void **state)
{
    (void)state;
    begin_with_a_parent(1);
    check("", true);
    send_piece(1, 2, 10, 0);
    HAVE(1, .offer = AT(9), .kept = 1, .lost_age = 8 * S);
    world_run(w, 3 * S);
    assert_true(is_all_read());
    judge(2, BRUIT_TOPIC_ACCEPT);
    assert_int_equal(next_read().number, 2);
    expect_gap(BRUIT_GAP_EXPIRED, 3, 6);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_event_comes_again_only_after_a_call_that_subscribes_or_reads),
        TEST(test_an_event_that_finds_no_memory_comes_100_ms_later),
        TEST(test_a_message_has_its_names_and_its_age_at_the_time_of_reading),
        TEST(test_a_reader_gets_what_was_born_at_its_subscription_or_later),
        TEST(test_a_gap_is_for_the_readers_that_its_messages_were_for),
        TEST(test_the_newest_message_is_not_one_that_a_neighbour_is_ahead_of),
        TEST(test_a_slow_link_does_not_make_a_replaced_message_the_newest),
        TEST(test_the_pause_of_a_neighbour_does_not_make_its_old_message_the_newest_further_on),
        TEST(test_a_wrong_age_in_an_announcement_withholds_no_message),
        TEST(test_only_a_reader_that_has_had_the_newest_message_gets_all_behind_it),
        TEST(test_a_reader_that_has_had_a_slow_message_gets_the_quick_one_behind_it),
        TEST(test_a_bare_cursor_gets_what_was_born_up_to_250_ms_before_it),
        TEST(test_a_reader_that_has_missed_a_gap_of_any_topic_is_overrun),
        TEST(test_a_late_first_read_is_overrun_only_by_what_came_after_the_subscription),
        TEST(test_a_reader_may_have_the_longest_name),
        TEST(test_the_judge_is_called_once_until_it_has_asked_again),
        TEST(test_each_message_without_a_verdict_is_ignored_keep_time_after_its_last_piece),
        TEST(test_the_end_of_a_check_accepts_its_messages_and_no_others),
        TEST(test_an_exact_check_holds_no_longer_name_and_ends_apart_from_the_prefix),
        TEST(test_a_message_that_a_verdict_has_removed_needs_no_other),
        TEST(test_a_verdict_is_an_input_with_its_own_time),
        TEST(test_no_gap_overtakes_a_message_that_waits_for_its_verdict),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
