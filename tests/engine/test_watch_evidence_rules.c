/* Watching with evidence that is weak, late or malformed, and without memory. The scene is that of actors.h. */
#include "detect/watch/parts.h"
#include "engine/actors.h"

static uint32_t slot_of(const struct actor *a)
{
    return bruit_member_find(engine, bruit_text(a->name));
}

static void silence_all_but_the_asker(int dial_result)
{
    for (struct actor *a = actors; a < actors + actor_count; a++)
        if (a != asker)
            silence(a, dial_result);
}

/* ---- crashes ---- */

static void test_a_crash_without_icmp_needs_witnesses_that_have_been_refused_for_50_ms(void **state)
{
    (void)state;
    begin(MEMBERS);
    let_witnesses_find(BR_FOUND_REFUSED);
    for (unsigned i = 0; i < MEMBERS; i++)
        actors[i].silence = 49;
    lose_subject(BRUIT_EREFUSED, 0);
    assert_int_equal(time_until(subject, BRUIT_DEAD, 300 * MS), BRUIT_NEVER); /* later it needs no witness */
    for (unsigned i = 0; i < MEMBERS; i++)
        actors[i].silence = 50;
    assert_int_equal(time_until(subject, BRUIT_DEAD, S), STEP);
}

/* The process hangs, so its kernel accepts our connection. Then it is killed. */
static void test_a_connection_from_before_the_close_of_the_link_does_not_delay_the_verdict(void **state)
{
    (void)state;
    begin(MEMBERS);
    let_witnesses_find(BR_FOUND_NOTHING_YET);
    silence(subject, 0);
    br_watch_hint(&engine->watch, slot_of(subject), 0, "a test");
    play(3 * STEP);
    assert_int_equal(subject->dials, 1);
    let_witnesses_find(BR_FOUND_REFUSED);
    lose_subject(BRUIT_EREFUSED, 0);
    assert_in_range(time_until(subject, BRUIT_DEAD, S), 0, 300 * MS);
    assert_int_equal(member(subject).cause, BRUIT_CAUSE_CRASHED);
}

/* A list of verdicts has room for names of 1 to 255 bytes. Gossip can bring others. */
static void test_a_verdict_goes_into_the_lists_only_if_its_accuser_can_be_named_there(void **state)
{
    static const size_t sizes[] = {0, BRUIT_NAME_MAX + 1, BRUIT_NAME_MAX};
    uint8_t accuser[BRUIT_NAME_MAX + 1], bytes[512];
    struct br_writer out;
    struct actor *about = actors;
    (void)state;
    begin(MEMBERS);
    memset(accuser, 'x', sizeof accuser);
    for (size_t i = 0; i < 3; i++, about++) {
        while (is_watched(about))
            about++;
        br_writer_init(&out, bytes, sizeof bytes);
        br_dead_encode(&out, &(struct br_dead){.incarnation = 1,
                                               .life = LIFE,
                                               .node = bruit_text(about->name),
                                               .from = br_bytes(accuser, sizes[i]),
                                               .cause = br_cause_make(BRUIT_CAUSE_CRASHED, BRUIT_EVIDENCE_WITNESSED)});
        peer_raw(peer, br_writer_bytes(&out));
        play(STEP);
        assert_int_equal(notes_of(BR_NOTE_VERDICTS, NULL) > 0, sizes[i] == BRUIT_NAME_MAX);
    }
}

/* ---- BRUIT_WATCH_CRASHES ---- */

static void begin_for_crashes(enum br_prober_finding finding)
{
    w->config.watch = BRUIT_WATCH_CRASHES;
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    let_witnesses_find(finding);
}

static void test_a_watcher_of_crashes_waits_for_icmp_beyond_the_window(void **state)
{
    (void)state;
    begin_for_crashes(BR_FOUND_REFUSED);
    lose_subject(BRUIT_EREFUSED, 0);
    play(2 * WINDOW);
    assert_int_equal(member(subject).state, BRUIT_ALIVE);
    report_no_port();
    assert_in_range(time_until(subject, BRUIT_DEAD, S), 0, STEP);
    assert_int_equal(member(subject).cause, BRUIT_CAUSE_CRASHED);
}

static void test_a_watcher_of_crashes_leaves_a_broken_link_to_the_probes(void **state)
{
    (void)state;
    begin_for_crashes(BR_FOUND_SILENT);
    lose_subject(HANGS, BRUIT_ETIMEOUT);
    play(4 * WINDOW);
    assert_int_equal(notes_of(BR_NOTE_ASK, NULL), 0);
    assert_int_equal(member(subject).state, BRUIT_ALIVE);
}

static void test_a_watcher_of_crashes_makes_no_quorum_check(void **state)
{
    (void)state;
    begin_for_crashes(BR_FOUND_SILENT);
    silence_all_but_the_asker(HANGS);
    lose_subject(HANGS, 0);
    play(4 * WINDOW);
    assert_int_equal(engine->watch.roll.number, 0);
}

static void test_a_watcher_of_crashes_keeps_to_short_timers(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_CRASHES;
    w->config.watch_window = 0;
    w->config.probe_interval = 50 * MS;
    w->config.probe_timeout = 25 * MS;
    w->config.suspicion_mult = 2;
    begin(1);
    silence(subject, HANGS);
    assert_in_range(time_until(subject, BRUIT_SUSPECT, S), 0, 200 * MS);
    assert_in_range(time_until(subject, BRUIT_DEAD, S), 90 * MS, 150 * MS);
}

/* ---- reports ---- */

/* ---- the roll call ---- */

/* The queue of acts loses its memory before the shortage, so that each act fails. */
static void test_a_minority_finds_the_absent_and_fails_them_whenever_memory_is_short(void **state)
{
    for (bruit_time from = 0; from < 2 * WINDOW; from += STEP) {
        w->config.probe_interval = RARELY;
        begin(3);
        silence_all_but_the_asker(HANGS);
        lose_subject(HANGS, BRUIT_ETIMEOUT);
        play(from);
        br_ring_trim(&engine->watch.acts, 0);
        w->nodes[0].memory.fail_one_in = 1;
        play(3 * STEP);
        w->nodes[0].memory.fail_one_in = 0;
        play(3 * WINDOW);
        assert_int_equal(count_members(BRUIT_DEAD, BRUIT_EVIDENCE_ABSENT), 2);
        (void)tear_down(state);
        (void)set_up(state);
    }
    begin(1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_crash_without_icmp_needs_witnesses_that_have_been_refused_for_50_ms),
        TEST(test_a_connection_from_before_the_close_of_the_link_does_not_delay_the_verdict),
        TEST(test_a_verdict_goes_into_the_lists_only_if_its_accuser_can_be_named_there),
        TEST(test_a_watcher_of_crashes_waits_for_icmp_beyond_the_window),
        TEST(test_a_watcher_of_crashes_leaves_a_broken_link_to_the_probes),
        TEST(test_a_watcher_of_crashes_makes_no_quorum_check),
        TEST(test_a_watcher_of_crashes_keeps_to_short_timers),
        TEST(test_a_minority_finds_the_absent_and_fails_them_whenever_memory_is_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
