/* What an examination sends, and the lists of verdicts (src/detect/watch), with the scene of test_watch_rules.c. */
#include "engine/actors.h"

/* ---- examinations ---- */

static void test_a_witness_begins_only_so_many_examinations_a_second(void **state)
{
    (void)state;
    begin(4);
    for (int second = 0; second < 2; second++, play(10 * S)) {
        uint64_t drops = world_stats(w, 0).drops[BRUIT_DROP_WATCH_FULL];
        subject->pings = 0;
        for (uint64_t asks = 0; asks < engine->watch.asks.burst + 3; asks++)
            ask(false);
        assert_int_equal(subject->pings, engine->watch.asks.burst);
        assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_WATCH_FULL], drops + 3);
    }
}

static void test_three_members_a_step_relay_the_ping_of_an_examination(void **state)
{
    (void)state;
    unsigned relayed = 0;
    begin(20);
    let_witnesses_find(BR_FOUND_NOTHING_YET);
    lose_subject(HANGS, BRUIT_ETIMEOUT);
    play(3 * STEP);
    for (unsigned i = 0; i < actor_count; i++)
        relayed += actors[i].relayed;
    assert_int_equal(relayed, 2 * 3);
}

static void test_a_closed_link_asks_for_icmp_at_once_and_at_the_next_two_steps(void **state)
{
    (void)state;
    begin(MEMBERS);
    let_witnesses_find(BR_FOUND_NOTHING_YET);
    lose_subject(HANGS, 0);
    assert_int_equal(subject->pings, 2);
    play(4 * STEP);
    assert_int_equal(subject->pings, 2 + 4 + 2);
    assert_int_equal(world_traced(w, 0, "link closed by its kernel"), 1);
}

static void test_icmp_that_comes_last_gives_the_verdict_at_once(void **state)
{
    (void)state;
    begin(MEMBERS);
    let_witnesses_find(BR_FOUND_REFUSED);
    lose_subject(BRUIT_EREFUSED, 0);
    assert_int_equal(subject->pings, 3);
    assert_int_equal(member(subject).state, BRUIT_ALIVE);
    report_no_port();
    assert_int_equal(member(subject).state, BRUIT_DEAD);
}

/* ---- another's verdict of silence ---- */

static void tell_suspicion(const struct actor *about, uint32_t incarnation, const char *accuser)
{
    uint8_t bytes[64];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_suspect_encode(&out, &(struct br_suspect){incarnation, bruit_text(about->name), bruit_text(accuser), 0});
    peer_raw(peer, br_writer_bytes(&out));
    play(0);
}

/* Neither the copy that Serf has passed on nor further accusers change the time or the cause. */
static void test_a_verdict_of_silence_fails_a_member_after_a_quarter_window_and_a_last_question(void **state)
{
    uint8_t bytes[64];
    struct br_writer out;
    (void)state;
    begin(MEMBERS);
    tell_verdict(asker, BRUIT_CAUSE_UNREACHABLE);
    assert_int_equal(member(asker).state, BRUIT_SUSPECT);
    tell_suspicion(asker, 1, "another");
    br_writer_init(&out, bytes, sizeof bytes);
    br_dead_encode(&out, &(struct br_dead){.incarnation = 1, .node = bruit_text(asker->name), .from = bruit_text("x")});
    peer_raw(peer, br_writer_bytes(&out));
    assert_int_equal(time_until(asker, BRUIT_DEAD, WINDOW), WINDOW / 4 + STEP);
    assert_int_equal(member(asker).cause, BRUIT_CAUSE_UNREACHABLE);
    assert_int_equal(subject->verdicts, 1);
}

static void test_a_verdict_of_silence_is_taken_at_once_after_a_quarter_window_of_suspicion(void **state)
{
    (void)state;
    begin(MEMBERS);
    tell_suspicion(asker, 1, "accuser");
    play(WINDOW / 4 - 10 * MS);
    tell_verdict(asker, BRUIT_CAUSE_UNREACHABLE);
    assert_int_equal(member(asker).state, BRUIT_SUSPECT);
    play(10 * MS);
    tell_verdict(asker, BRUIT_CAUSE_UNREACHABLE);
    assert_int_equal(member(asker).state, BRUIT_DEAD);
}

static void test_a_verdict_of_silence_that_is_refuted_in_time_fails_nobody(void **state)
{
    (void)state;
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    tell_verdict(asker, BRUIT_CAUSE_UNREACHABLE);
    assert_int_equal(time_until(asker, BRUIT_DEAD, WINDOW / 4 + STEP / 2), BRUIT_NEVER);
    announce(asker, 2, LIFE);
    tell_suspicion(asker, 2, "accuser");
    assert_int_equal(time_until(asker, BRUIT_DEAD, 2 * WINDOW), BRUIT_NEVER);
    assert_int_equal(notes_of(BR_NOTE_VERDICTS, NULL), 0);
}

/* ---- verdicts ---- */

static void confirm_verdicts(struct actor *a)
{
    say(a, (struct br_note){.kind = BR_NOTE_RECEIPT, .number = a->notes[BR_NOTE_VERDICTS].number});
    play(0);
}

static struct actor *unwatched_after(struct actor *a)
{
    do
        a++;
    while (is_watched(a));
    return a;
}

static void test_a_target_gets_each_new_verdict_at_once_and_none_that_it_has_confirmed(void **state)
{
    (void)state;
    begin(20);
    struct actor *about = is_watched(actors) ? unwatched_after(actors) : actors;
    for (uint32_t number = 1; number <= 4; number++, about = unwatched_after(about)) {
        tell_verdict(about, BRUIT_CAUSE_CRASHED);
        for (struct actor *a = actors; a < actors + actor_count; a++) {
            if (!is_watched(a))
                continue;
            assert_true(a->counts[BR_NOTE_VERDICTS] == 1 && a->verdicts == 1);
            assert_int_equal(a->notes[BR_NOTE_VERDICTS].number, number);
            confirm_verdicts(a);
        }
        assert_in_range(notes_of(BR_NOTE_VERDICTS, NULL), 2, 3);
        play(number == 2 ? 4 * WINDOW : STEP); /* the numbers go on after the list has expired */
        assert_int_equal(subject->counts[BR_NOTE_VERDICTS], 0);
        (void)notes_of(BR_NOTE_VERDICTS, NULL);
    }
}

/* Only a member that has run for years gets so far, so the test sets the first number. */
static void test_the_numbers_of_verdicts_have_32_bits_and_wrap(void **state)
{
    static const uint32_t firsts[] = {UINT16_MAX - 1, 0x01020304, UINT32_MAX - 1};
    (void)state;
    begin(20);
    struct actor *about = is_watched(actors) ? unwatched_after(actors) : actors;
    for (size_t i = 0; i < sizeof firsts / sizeof firsts[0]; i++, play(4 * WINDOW)) {
        engine->watch.log.first = firsts[i];
        for (uint32_t count = 1; count <= 3; count++, about = unwatched_after(about)) {
            (void)notes_of(BR_NOTE_VERDICTS, NULL);
            tell_verdict(about, BRUIT_CAUSE_CRASHED);
            assert_int_equal(subject->notes[BR_NOTE_VERDICTS].number, (uint32_t)(firsts[i] + count));
            confirm_verdicts(subject);
            play(2 * STEP);
            assert_true(subject->counts[BR_NOTE_VERDICTS] == 1 && subject->verdicts == 1);
        }
    }
}

static void test_a_random_target_that_does_not_answer_twice_is_replaced(void **state)
{
    (void)state;
    unsigned receivers;
    begin(100);
    tell_verdict(asker, BRUIT_CAUSE_CRASHED);
    play(STEP);
    assert_true(notes_of(BR_NOTE_VERDICTS, &receivers) == 6 && receivers == 3);
    play(4 * STEP);
    assert_int_equal(notes_of(BR_NOTE_VERDICTS, &receivers), 12);
    assert_in_range(receivers, 4, 5); /* a tick between two steps replaces a target at once */
}

static void test_a_list_of_verdicts_that_fills_a_datagram_goes_on_after_its_receipt(void **state)
{
    (void)state;
    unsigned told = 0, heard = 0;
    begin(ACTORS_MAX);
    for (struct actor *a = actors; a < actors + ACTORS_MAX && told < 100; a++)
        if (!is_watched(a) && ++told > 0)
            tell_verdict(a, BRUIT_CAUSE_CRASHED);
    play(STEP);
    assert_in_range(subject->verdicts, 60, 80);
    for (int notes = 0; notes < 2; notes++) {
        heard += subject->verdicts;
        assert_int_equal(subject->notes[BR_NOTE_VERDICTS].number, heard);
        confirm_verdicts(subject);
    }
    assert_int_equal(heard, 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_witness_begins_only_so_many_examinations_a_second),
        TEST(test_three_members_a_step_relay_the_ping_of_an_examination),
        TEST(test_a_closed_link_asks_for_icmp_at_once_and_at_the_next_two_steps),
        TEST(test_icmp_that_comes_last_gives_the_verdict_at_once),
        TEST(test_a_verdict_of_silence_fails_a_member_after_a_quarter_window_and_a_last_question),
        TEST(test_a_verdict_of_silence_is_taken_at_once_after_a_quarter_window_of_suspicion),
        TEST(test_a_verdict_of_silence_that_is_refuted_in_time_fails_nobody),
        TEST(test_a_target_gets_each_new_verdict_at_once_and_none_that_it_has_confirmed),
        TEST(test_the_numbers_of_verdicts_have_32_bits_and_wrap),
        TEST(test_a_random_target_that_does_not_answer_twice_is_replaced),
        TEST(test_a_list_of_verdicts_that_fills_a_datagram_goes_on_after_its_receipt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
