/* The rules of the roll call (src/detect/watch), with the scene of test_watch_rules.c. */
#include "codec/heartbeat.h"
#include "engine/actors.h"

static uint32_t slot_of(const struct actor *a)
{
    return bruit_member_find(engine, bruit_text(a->name));
}

static unsigned count_absent(void)
{
    unsigned count = 0;
    for (unsigned i = 0; i < actor_count; i++)
        count += br_watch_is_absent(&engine->watch, slot_of(&actors[i]));
    return count;
}

static unsigned pinged(void)
{
    unsigned count = 0;
    for (unsigned i = 0; i < actor_count; i++) {
        count += actors[i].pings > 0;
        actors[i].pings = 0;
    }
    return count;
}

/* No witness answers, so n0 calls the roll. Returns in the moment in which it begins. */
static void provoke_call(int dial_result, int link_error)
{
    lose_subject(dial_result, link_error);
    for (int steps = 0; engine->watch.roll.stage == BR_QUORUM_IDLE; steps++) {
        assert_true(steps < 100);
        (void)pinged();
        play(10 * MS);
    }
}

/* All but the asker, and `present` more. */
static void silence_most(unsigned present, int dial_result)
{
    for (struct actor *a = actors; a < actors + actor_count; a++)
        if (a != asker && (is_watched(a) || present == 0 || present-- == 0))
            silence(a, dial_result);
}

/* ---- the call ---- */

static void test_above_128_members_a_sample_that_answers_spares_the_call_of_all(void **state)
{
    (void)state;
    begin(128);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    play(WINDOW / 2);
    assert_in_range(pinged(), 20, 45);
    assert_int_equal(notes_of(BR_NOTE_CALL, NULL), 0);
    assert_int_equal(engine->watch.roll.stage, BR_QUORUM_MAJORITY);
}

static void test_up_to_128_members_all_are_called(void **state)
{
    (void)state;
    begin(127);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    assert_int_equal(pinged(), 127);
}

static void test_a_sample_with_many_absent_leads_to_a_call_of_all_in_batches_of_16(void **state)
{
    (void)state;
    begin(ACTORS_MAX);
    silence_most(0, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    play(4 * STEP - 10 * MS);
    (void)pinged();
    play(10 * MS);
    assert_in_range(pinged(), 16, 17); /* the subject gets its own */
    play(10 * MS);
    assert_int_equal(pinged(), 16);
    play(3 * STEP);
    assert_in_range(engine->watch.dials - BR_WATCH_DIALS_MAX / 2, 0, 1); /* the others are for examinations */
    play(WINDOW);
    assert_int_equal(asker->notes[BR_NOTE_CALL].flag, 1);
    assert_int_equal(asker->counts[BR_NOTE_COUNT], 1);
    assert_int_equal(count_absent(), ACTORS_MAX - 1);
}

/* The asker calls for a minority of two. */
static void hear_call_of_minority(uint32_t number)
{
    begin(ACTORS_MAX);
    silence_most(0, HANGS);
    (void)pinged();
    say(asker, (struct br_note){.kind = BR_NOTE_CALL, .flag = 1, .number = number});
    play(STEP / 2);
}

static void hear_half_of_count(uint32_t part)
{
    uint8_t bytes[4];
    struct br_writer out;
    uint32_t hash = (uint32_t)br_heartbeat_id(bruit_text(asker->name));
    br_writer_init(&out, bytes, sizeof bytes);
    if (hash % 2 == part)
        br_write_u32(&out, hash);
    say(asker, (struct br_note){.kind = BR_NOTE_COUNT, .flag = 2, .number = part, .hashes = br_writer_bytes(&out)});
}

static void test_a_follower_checks_a_shared_count_with_16_of_the_absent(void **state)
{
    (void)state;
    hear_call_of_minority(BR_CALL_SHARES);
    hear_half_of_count(1);
    hear_half_of_count(0);
    play(3 * STEP);
    assert_int_equal(count_absent(), ACTORS_MAX - 1);
    assert_in_range(pinged(), 16, 16 + 3); /* a minority pings three of the absent each second */
}

static void test_a_follower_calls_all_if_one_of_the_absent_answers(void **state)
{
    (void)state;
    hear_call_of_minority(BR_CALL_SHARES);
    for (unsigned i = 0; i < actor_count; i++)
        actors[i].acks = true;
    hear_half_of_count(0);
    hear_half_of_count(1);
    play(3 * STEP);
    assert_int_equal(count_absent(), 0);
    assert_int_equal(pinged(), ACTORS_MAX);
}

static void test_a_follower_calls_all_if_a_part_of_the_count_is_lost(void **state)
{
    (void)state;
    hear_call_of_minority(BR_CALL_SHARES);
    hear_half_of_count(0);
    play(WINDOW - STEP);
    assert_int_equal(pinged(), 0);
    play(STEP);
    assert_int_equal(pinged(), ACTORS_MAX);
}

static void test_a_follower_that_is_promised_no_count_calls_all_at_once(void **state)
{
    (void)state;
    hear_call_of_minority(0);
    assert_int_equal(pinged(), ACTORS_MAX);
}

static int decode_count(uint8_t part, uint8_t parts, size_t size)
{
    uint8_t body[8 + 4 * BR_COUNT_HASHES_MAX + 4] = {BR_NOTE_COUNT, 0, 0, 0, part, 1, 'a', parts};
    struct br_note note;
    return br_note_decode(&note, br_bytes(body, 8 + size));
}

static void test_a_count_with_impossible_parts_or_sizes_is_malformed(void **state)
{
    (void)state;
    const size_t most = sizeof(uint32_t) * BR_COUNT_HASHES_MAX;
    begin(MEMBERS);
    assert_int_equal(decode_count(1, 2, most), 0);
    assert_int_equal(decode_count(1, 2, most + 4), BRUIT_EFORMAT);
    assert_int_equal(decode_count(1, 2, 3), BRUIT_EFORMAT);
    assert_int_equal(decode_count(2, 2, 4), BRUIT_EFORMAT);
    assert_int_equal(decode_count(0, 0, 4), BRUIT_EFORMAT);
}

static void test_a_member_that_only_accepts_a_connection_is_absent(void **state)
{
    (void)state;
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    silence_most(0, 0);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    for (int step = 0; step < 4; step++) {
        play(STEP);
        for (size_t i = 0; i < w->line_count; i++)
            if (w->lines[i].is_open[1] && !is_watched(actor_at(&w->lines[i].to)))
                world_line_close(w, &w->lines[i], BRUIT_ETIMEOUT);
    }
    play(WINDOW);
    assert_int_equal(count_absent(), MEMBERS - 1);
}

static void close_links(int error)
{
    for (struct actor *a = actors; a < actors + actor_count; a++)
        if (a != subject && is_watched(a))
            world_line_close(w, &w->lines[a->link - 1], error);
}

static void test_refusals_after_closed_links_are_a_mass_crash_and_no_cut(void **state)
{
    (void)state;
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    asker->finding = BR_FOUND_REFUSED;
    silence_most(0, BRUIT_EREFUSED);
    close_links(0);
    provoke_call(BRUIT_EREFUSED, 0);
    play(2 * WINDOW);
    assert_int_equal(count_absent(), 0);
    assert_int_equal(count_members(BRUIT_DEAD, 0), MEMBERS - 1);
}

/* Of the others, `hanging` are silent, the asker answers, and the rest have crashed. */
static unsigned count_absent_beside_crashes(unsigned hanging)
{
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    asker->finding = BR_FOUND_REFUSED;
    silence_most(0, BRUIT_EREFUSED);
    for (struct actor *a = actors; hanging > 0; a++)
        if (a != asker && !is_watched(a)) {
            silence(a, HANGS);
            hanging--;
        }
    close_links(0);
    provoke_call(BRUIT_EREFUSED, 0);
    play(2 * WINDOW);
    return count_absent();
}

static void test_the_crashed_do_not_count_against_a_majority(void **state)
{
    (void)state;
    assert_int_equal(count_absent_beside_crashes(1), 0);
}

static void test_the_crashed_do_not_count_for_a_majority(void **state)
{
    (void)state;
    assert_true(count_absent_beside_crashes(2) >= 2);
}

static void test_refusals_are_a_firewall_if_a_link_has_broken_since_the_last_close(void **state)
{
    (void)state;
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    silence_most(0, BRUIT_EREFUSED);
    lose_subject(BRUIT_EREFUSED, 0);
    close_links(BRUIT_ETIMEOUT);
    play(2 * WINDOW);
    assert_int_equal(count_absent(), MEMBERS - 2);
    assert_int_equal(count_members(BRUIT_DEAD, 0), 1); /* the subject, whose link was closed */
}

static void test_our_own_stall_does_not_count_as_the_time_of_a_call(void **state)
{
    (void)state;
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    silence_most(0, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    world_pause(w, 0);
    world_run(w, 5 * S + STEP);
    world_resume(w, 0);
    play(WINDOW - 2 * STEP);
    assert_int_equal(count_absent(), 0);
    play(2 * STEP);
    assert_int_equal(count_absent(), MEMBERS - 1);
}

static void test_a_member_that_knows_of_the_partition_follows_no_call(void **state)
{
    (void)state;

    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    silence_most(0, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    play(2 * (WINDOW + STEP));
    say(asker, (struct br_note){.kind = BR_NOTE_CALL, .flag = 1});
    play(STEP);
    assert_int_equal(engine->watch.roll.stage, BR_QUORUM_IDLE);
}

static void test_refutations_alone_end_a_cut(void **state)
{
    (void)state;
    w->config.probe_interval = RARELY;
    begin(MEMBERS);
    silence_most(0, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    play(WINDOW + STEP);
    for (unsigned back = 1, i = 0; back < 4; i++) {
        if (&actors[i] == asker)
            continue;
        assert_int_equal(engine->watch.roll.stage, BR_QUORUM_IDLE);
        actors[i].acks = ++back == 4;
        announce(&actors[i], 5, LIFE);
        play(0);
    }
    assert_int_equal(engine->watch.roll.stage, BR_QUORUM_ALL);
    for (unsigned i = 0; i < 4; i++)
        actors[i].acks = true;
    play(5 * STEP);
    assert_int_equal(count_absent(), 0);
    assert_int_equal(count_members(BRUIT_DEAD, 0), 0);
}

/* Of eight members two have failed `age` ago, and two more fall silent. The other four are a majority only of six. */
static bool is_cut_off_after_failures(bruit_time age)
{
    w->config.probe_interval = RARELY;
    begin(7);
    struct actor *failed[2];
    unsigned count = 0;
    for (struct actor *a = actors; count < 2; a++)
        if (!is_watched(a) && a != asker)
            failed[count++] = a;
    while (count-- > 0) {
        fail_by_verdict(failed[count], BRUIT_CAUSE_UNREACHABLE);
        silence(failed[count], HANGS);
    }
    play(age);
    for (struct actor *a = actors; a < actors + actor_count; a++)
        if (is_watched(a))
            silence(a, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    play(WINDOW);
    return count_absent() > 0;
}

static void test_members_that_have_failed_within_three_windows_count_in_a_call(void **state)
{
    (void)state;
    assert_true(is_cut_off_after_failures(WINDOW));
}

static void test_members_that_have_failed_three_windows_ago_do_not_count_in_a_call(void **state)
{
    (void)state;
    assert_false(is_cut_off_after_failures(3 * WINDOW));
}

static void test_the_absent_fail_when_probes_alone_would_have_failed_the_last_of_them(void **state)
{
    (void)state;
    w->config.probe_interval = RARELY;
    w->config.suspicion_mult = 2;
    begin(MEMBERS);
    silence_most(0, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    play(WINDOW);
    assert_int_equal(count_absent(), MEMBERS - 1);
    assert_int_equal(engine->watch.roll.fail_at, w->now + (2 + 6) * RARELY);
}

/* Returns whether n0 goes on with its own call. */
static bool outlasts_call_of(const char *name, bool is_minority)
{
    begin(MEMBERS);
    actors[MEMBERS] = actors[asker - actors];
    struct actor *rival = &actors[actor_count++];
    rival->name[0] = name[0];
    rival->addr.ip[3] = MEMBERS + 1;
    announce(rival, 1, LIFE & ~(uint32_t)BR_TRAIT_PATIENCE);
    play(S);
    for (struct actor *a = actors; a <= rival; a++)
        subject = is_watched(a) ? a : subject;
    silence_most(0, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    say(rival, (struct br_note){.kind = BR_NOTE_CALL, .flag = is_minority});
    play(0);
    (void)notes_of(BR_NOTE_CALL, NULL);
    play(2 * STEP);
    return notes_of(BR_NOTE_CALL, NULL) > 0;
}

static void test_of_two_callers_the_smaller_name_goes_on(void **state)
{
    (void)state;
    assert_true(outlasts_call_of("z", false));
}

static void test_of_two_callers_the_larger_name_gives_way(void **state)
{
    (void)state;
    assert_false(outlasts_call_of("m", false));
}

static void test_nobody_gives_way_to_a_caller_in_a_minority(void **state)
{
    (void)state;
    assert_true(outlasts_call_of("m", true));
}

static void test_a_majority_asks_only_the_present_and_keeps_its_marks_for_one_and_a_half_windows(void **state)
{
    (void)state;
    begin(MEMBERS);
    cut_off(3);
    while (engine->watch.roll.stage != BR_QUORUM_MAJORITY)
        play(10 * MS);
    bruit_time started = engine->watch.roll.started;
    play(STEP);
    (void)notes_of(BR_NOTE_ASK, NULL);
    play(2 * STEP);
    for (struct actor *a = actors; a < actors + MEMBERS; a++)
        assert_int_equal(a->counts[BR_NOTE_ASK] > 0, a->acks);
    play(started + WINDOW + WINDOW / 2 - w->now);
    assert_int_equal(engine->watch.roll.stage, BR_QUORUM_MAJORITY);
    play(STEP);
    assert_int_equal(engine->watch.roll.stage, BR_QUORUM_IDLE);
}

static void test_witnesses_that_have_reported_stay_when_a_majority_replaces_the_others(void **state)
{
    (void)state;
    struct actor *witness = actors;
    begin(40);
    lose_subject(HANGS, BRUIT_ETIMEOUT);
    play(STEP);
    while (witness->counts[BR_NOTE_ASK] == 0)
        witness++;
    witness->finding = BR_FOUND_NOTHING_YET;
    play(WINDOW / 2 + 2 * STEP);
    assert_int_equal(engine->watch.roll.stage, BR_QUORUM_MAJORITY);
    unsigned asked;
    (void)notes_of(BR_NOTE_ASK, NULL);
    play(3 * STEP);
    assert_int_equal(witness->counts[BR_NOTE_ASK], 3);
    assert_true(notes_of(BR_NOTE_ASK, &asked) == 3 * BR_PROBERS && asked == BR_PROBERS);
}

/* ---- relays and connections ---- */

/* Returns after the four passes without relays. `present` members answer beside the asker. */
static void call_in_minority(unsigned count, unsigned present)
{
    w->config.probe_interval = RARELY;
    begin(count);
    silence_most(present, HANGS);
    provoke_call(HANGS, BRUIT_ETIMEOUT);
    play(3 * STEP);
    for (struct actor *a = actors; a < actors + count; a++)
        assert_true(a == subject || a->relayed_to == 0); /* the examination has relays of its own */
}

static void test_the_present_relay_in_turn_and_each_pass_begins_one_relay_further(void **state)
{
    struct actor *relays[3];
    unsigned count = 0;
    (void)state;
    call_in_minority(20, 2);
    for (struct actor *a = actors; a < actors + actor_count; a++)
        if (a->acks && count < 3)
            relays[count++] = a;
    assert_int_equal(count, 3);
    for (unsigned pass = 1, first = 3; pass <= 7; pass++, first++) {
        play(STEP);
        unsigned turn = 0;
        for (struct actor *a = actors; a < actors + actor_count; turn += !a++->acks) {
            if (a == subject)
                continue;
            assert_int_equal(a->relayed_to, a->acks ? 0 : pass);
            while (pass == 1 && !a->acks && first < 6 && a->relay != relays[(first + turn) % 3])
                first++;
            assert_true(a->acks || a->relay == relays[(first + turn) % 3]);
        }
    }
}

static void test_above_32_members_the_silent_take_turns_so_that_a_pass_has_32_relayed_calls_at_most(void **state)
{
    static const struct {
        unsigned members, passes;
    } cases[] = {{32, 1}, {33, 2}, {64, 2}, {65, 3}, {128, 4}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (i > 0)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        struct actor *earlier_relays[128] = {0};
        call_in_minority(cases[i].members - 1, 2);
        for (unsigned pass = 1, before = 0; pass <= 2 * cases[i].passes; pass++) {
            unsigned calls = 0;
            play(STEP);
            for (struct actor *a = actors; a < actors + actor_count; a++) {
                if (a != subject && pass % cases[i].passes == 0)
                    assert_int_equal(a->relayed_to, a->acks ? 0 : pass / cases[i].passes);
                calls += a != subject ? a->relayed_to : 0;
                if (a != subject && !a->acks && pass % cases[i].passes == 0) {
                    assert_ptr_not_equal(a->relay, earlier_relays[a - actors]);
                    earlier_relays[a - actors] = a->relay;
                }
            }
            assert_in_range(calls - before, 1, 32);
            before = calls;
        }
    }
}

static void test_a_member_that_answers_through_a_relay_is_present(void **state)
{
    (void)state;
    call_in_minority(MEMBERS, 0);
    struct actor *behind = actors;
    while (behind->acks || is_watched(behind) || behind == subject)
        behind++;
    behind->acks_relays = true;
    play(WINDOW);
    assert_true(behind->relayed_to == 1 && count_absent() == MEMBERS - 2);
    assert_false(br_watch_is_absent(&engine->watch, slot_of(behind)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_above_128_members_a_sample_that_answers_spares_the_call_of_all),
        TEST(test_up_to_128_members_all_are_called),
        TEST(test_a_sample_with_many_absent_leads_to_a_call_of_all_in_batches_of_16),
        TEST(test_a_follower_checks_a_shared_count_with_16_of_the_absent),
        TEST(test_a_follower_calls_all_if_one_of_the_absent_answers),
        TEST(test_a_follower_calls_all_if_a_part_of_the_count_is_lost),
        TEST(test_a_follower_that_is_promised_no_count_calls_all_at_once),
        TEST(test_a_count_with_impossible_parts_or_sizes_is_malformed),
        TEST(test_a_member_that_only_accepts_a_connection_is_absent),
        TEST(test_refusals_after_closed_links_are_a_mass_crash_and_no_cut),
        TEST(test_the_crashed_do_not_count_against_a_majority),
        TEST(test_the_crashed_do_not_count_for_a_majority),
        TEST(test_refusals_are_a_firewall_if_a_link_has_broken_since_the_last_close),
        TEST(test_our_own_stall_does_not_count_as_the_time_of_a_call),
        TEST(test_a_member_that_knows_of_the_partition_follows_no_call),
        TEST(test_refutations_alone_end_a_cut),
        TEST(test_members_that_have_failed_within_three_windows_count_in_a_call),
        TEST(test_members_that_have_failed_three_windows_ago_do_not_count_in_a_call),
        TEST(test_the_absent_fail_when_probes_alone_would_have_failed_the_last_of_them),
        TEST(test_of_two_callers_the_smaller_name_goes_on),
        TEST(test_of_two_callers_the_larger_name_gives_way),
        TEST(test_nobody_gives_way_to_a_caller_in_a_minority),
        TEST(test_a_majority_asks_only_the_present_and_keeps_its_marks_for_one_and_a_half_windows),
        TEST(test_witnesses_that_have_reported_stay_when_a_majority_replaces_the_others),
        TEST(test_the_present_relay_in_turn_and_each_pass_begins_one_relay_further),
        TEST(test_above_32_members_the_silent_take_turns_so_that_a_pass_has_32_relayed_calls_at_most),
        TEST(test_a_member_that_answers_through_a_relay_is_present),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
