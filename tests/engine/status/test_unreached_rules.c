/* Contested names, and members that only a minority tells us of (docs/internals/wire/watch.md, "The key Unreached"). */
#include "codec/serf.h"
#include "engine/status/others.h"
#include "module/hearsay.h"

static const struct br_remembered lost = {.has_failed = true, .age = S, .fate = {.cause = BRUIT_CAUSE_SILENT}};
static const struct br_remembered silent = {
    .has_failed = true, .age = S, .fate = {.cause = BRUIT_CAUSE_SILENT, .is_discounted = true}};
static const struct br_remembered contested = {0};

static bool is_contested(const char *name)
{
    return br_status_is_name_contested(engine, bruit_text(name));
}

static struct strings unreached(void)
{
    return sync_key(peer, "Unreached", NULL);
}

/* A sync of `sender`, whose list has one record of this kind for each of the names. */
static void tell(const char *sender, const char *names, struct br_remembered kind)
{
    struct strings list = {0};
    add_string(&list, bruit_text(sender));
    for (; *names != 0; names++)
        add_record(&list, (char[]){*names, 0}, kind);
    (void)sync_key(peer, "Unreached", &list);
}

/* ---- contested names ---- */

static void test_a_name_is_contested_until_there_is_a_majority_against_its_former_holder(void **state)
{
    (void)state;
    begin("abcd");
    say_failed("abcd", 1);
    say_alive("b", 2);
    say_replaced("a", 2);
    assert_false(bruit_is_cut_off(engine));
    world_run(w, 20 * S);
    assert_true(is_contested("a") && !is_contested("b") && !is_contested("c") && !is_contested("nobody"));
    struct strings list = unreached();
    assert_true(list.count == 7 && br_bytes_equal(string_at(&list, 0), bruit_text("n0")));
    assert_true(!record_at(&list, 1, "a").has_failed && record_at(&list, 1, "a").addr.ip[3] == ELSEWHERE);
    assert_true(record_at(&list, 3, "c").has_failed && record_at(&list, 5, "d").has_failed);
    say_alive("c", 2);
    assert_true(!is_contested("a") && unreached().count == 0);
}

static void test_a_contest_that_was_decided_does_not_return_with_the_next_one(void **state)
{
    (void)state;
    begin("abcd");
    say_failed("abcd", 1);
    say_replaced("a", 2);
    say_alive("bc", 2);
    world_run(w, 15 * S);
    say_failed("bc", 2);
    say_replaced("b", 3);
    assert_true(is_contested("b") && !is_contested("a"));
}

/* Five outnumber four strangers, but not four and a rival. Whether the list was kept shows when we lose one. */
static void test_a_rival_counts_beside_strangers_only_until_the_review_of_its_contest(void **state)
{
    for (int is_reviewed = 0; is_reviewed <= 1; is_reviewed++) {
        if (is_reviewed)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        begin("abcd");
        say_failed("abcd", 1);
        say_replaced("a", 2);
        say_alive("bcd", 2);
        world_run(w, is_reviewed ? options.reap_interval : 0);
        tell("b", "wxyz", lost);
        say_failed("d", 2);
        assert_int_equal(is_in_doubt("x"), !is_reviewed);
    }
}

static void test_a_decided_contest_leaves_nothing_in_the_syncs_of_a_later_narrow_majority(void **state)
{
    (void)state;
    begin("abcd");
    say_failed("abcd", 1);
    say_replaced("a", 2);
    say_alive("bcd", 2);
    world_run(w, options.reap_interval);
    say_failed("cd", 2);
    assert_true(total() == 5 && !bruit_is_cut_off(engine) && !is_contested("a"));
    assert_int_equal(unreached().count, 0);
}

static void test_a_name_that_the_view_has_forgotten_is_contested_only_at_another_address(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    begin("abcdef");
    say_crashed("f");
    say_failed("abcde", 1);
    world_run(w, 60 * S);
    assert_int_equal(bruit_member_count(engine), 1);
    say_alive("b", 2);
    say_replaced("a", 2);
    say_replaced("f", 2);
    assert_true(is_contested("a") && !is_contested("b") && !is_contested("f"));
}

static void test_a_silent_member_counts_for_a_rival_until_it_is_removed(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    begin("abc");
    say_crashed("c");
    say_failed("ab", 1);
    say_replaced("a", 2);
    run_with("a", 20 * S);
    assert_true(total() == 2 && is_contested("a"));
    struct strings list = unreached();
    assert_true(list.count == 5 && record_at(&list, 3, "b").fate.is_discounted);
    force_leave("b", false);
    assert_false(is_contested("a"));
}

/* Of a, b and c, which fail one after the other, no more than one has counted at a time. */
static void fail_one_at_a_time(void)
{
    w->config.probe_interval = S;
    begin("xy");
    for (const char *name = "abc"; *name != 0; name++) {
        say_alive((char[]){*name, 0}, 1);
        say_failed((char[]){*name, 0}, 1);
        run_with("xy", 5 * S);
        assert_int_equal(total(), 3);
    }
}

static void test_silent_members_count_for_a_rival_only_as_far_as_they_have_counted_together(void **state)
{
    (void)state;
    fail_one_at_a_time();
    tell("x", "y", contested);
    assert_false(is_contested("y"));
    tell("x", "a", silent);
    assert_false(is_contested("y"));
    tell("x", "ab", silent);
    assert_true(is_contested("y"));
    assert_int_equal(unreached().count, 1 + 2 * 3);
}

static void test_a_sync_tells_of_a_rival_of_another_name_or_of_ours(void **state)
{
    (void)state;
    begin("ab");
    say_failed("b", 1);
    tell("a", "ab", lost);
    assert_false(is_contested("a") || is_contested("b"));
    tell("a", "a", contested);
    assert_true(is_contested("a"));
    say_alive("b", 2);
    assert_false(is_contested("a"));
}

/* We leave beside "a", and have lost b and c, which return at once. Returns whether a leave intent goes out. */
static bool leaves_with_an_intent(bool has_rival)
{
    struct strings list = {0};
    const struct peer_leaf *leaf;
    struct br_dead goodbye;
    bool has_intent = false;
    begin("abc");
    say_failed("bc", 1);
    add_string(&list, bruit_text("a"));
    if (has_rival)
        add_record(&list, "n0", lost);
    (void)sync_key(peer, "Unreached", &list);
    assert_int_equal(bruit_leave(engine, 5 * S, w->now), 0);
    bruit_stop_hurry(engine, w->now);
    world_settle(w, 0);
    say_alive("bc", 2);

    /* A join of the rival, which is later than our leave, makes a member repeat its intent. */
    uint8_t bytes[64];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_write_u8(&out, BR_USER);
    br_serf_join_encode(&out, &(struct br_serf_join){.ltime = 100, .node = bruit_text("n0")});
    peer_raw(peer, br_writer_bytes(&out));
    deliver();

    world_run(w, 6 * S);
    peer_hear_at(peer, NULL);
    assert_true(peer_heard_dead(peer, "n0", &goodbye));
    for (size_t from = 0; (leaf = peer_next(peer, BR_USER, &from)) != NULL;)
        has_intent |= leaf->body.data[0] == BR_SERF_LEAVE;
    return has_intent;
}

/* The others would take the intent for that of the holder beyond the cut. */
static void test_a_member_whose_name_is_contested_leaves_without_an_intent(void **state)
{
    (void)state;
    assert_false(leaves_with_an_intent(true));
}

static void test_a_minority_without_a_rival_leaves_with_an_intent(void **state)
{
    (void)state;
    assert_true(leaves_with_an_intent(false));
}

/* ---- members that we have never known ---- */

static void test_only_the_lists_of_members_that_we_have_come_through_count(void **state)
{
    (void)state;
    begin("a");
    world_run(w, 2 * S);
    say_alive("b", 1);
    tell("b", "xyz", lost);
    tell("unknown", "xyz", lost);
    tell("a", "xyz", lost);
    world_run(w, MS);
    assert_int_equal(total(), 3);
}

static void test_strangers_are_listed_once_most_others_have_named_enough_of_them(void **state)
{
    (void)state;
    begin("ab");
    world_run(w, 2 * S);
    tell("a", "xyz", lost);
    tell("b", "xy", lost);
    tell("b", "xyz", contested);
    assert_int_equal(total(), 3);
    tell("b", "xyz", lost);
    world_run(w, MS);
    assert_true(total() == 6 && status_of("z") == BRUIT_STATUS_FAILED && bruit_is_cut_off(engine));
}

static void test_strangers_that_may_outnumber_us_are_in_doubt_for_as_long_as_a_cut_lasts(void **state)
{
    (void)state;
    begin("a");
    world_run(w, 2 * S);
    say_alive("b", 1);
    tell("b", "xy", lost);
    assert_false(is_in_doubt("x"));
    tell("b", "xyz", lost);
    world_run(w, options.cut_off_timeout - 10 * MS);
    assert_true(is_in_doubt("x") && !is_in_doubt("") && !bruit_is_cut_off(engine));
    world_run(w, 10 * MS);
    say_alive("b", 1); /* the engine learns the time from its inputs */
    assert_false(is_in_doubt("x"));
}

static void test_strangers_are_not_in_doubt_once_we_outnumber_them(void **state)
{
    (void)state;
    begin("a");
    world_run(w, 2 * S);
    say_alive("b", 1);
    tell("b", "wxyz", lost);
    for (const char *name = "cdef"; *name != 0; name++) {
        assert_int_equal(is_in_doubt("x"), *name == 'c');
        say_alive((char[]){*name, 0}, 1);
    }
}

static void test_members_that_a_restarted_sender_only_presumes_lost_are_in_doubt_and_not_listed(void **state)
{
    struct br_remembered presumed = lost;
    (void)state;
    presumed.is_presumed = true;
    begin("a");
    tell("a", "xyz", presumed);
    world_run(w, MS);
    assert_true(total() == 2 && !bruit_is_cut_off(engine));
    assert_true(is_in_doubt("x"));
    say_alive("xyz", 1);
    assert_false(is_in_doubt("x"));
}

/* An agent that is among its own seeds gets such a list from itself at each restart. */
static void test_a_doubt_does_not_return_when_the_strangers_have_come_and_gone(void **state)
{
    struct br_remembered presumed = lost;
    (void)state;
    presumed.is_presumed = true;
    begin("a");
    tell("a", "xyz", presumed);
    world_run(w, MS);
    say_alive("xyz", 1);
    world_run(w, MS);
    for (const char *name = "axyz"; *name != 0; name++)
        say_crashed((char[]){*name, 0});
    assert_false(is_in_doubt("x"));
}

static void test_damaged_records_of_a_list_are_skipped(void **state)
{
    struct strings list = {0};
    (void)state;
    begin("a");
    add_string(&list, bruit_text("a"));
    add_record(&list, "x", lost);
    add_record(&list, "n0", lost);
    list.sizes[list.count - 1]--;
    add_record(&list, "y", lost);
    add_string(&list, bruit_text("mz"));
    (void)sync_key(peer, "Unreached", &list);
    assert_true(total() == 4 && status_of("z") == BRUIT_STATUS_NONE);
}

static void test_a_minority_passes_on_no_witnesses_of_the_failures_of_its_cut(void **state)
{
    struct br_remembered witnessed = lost;
    (void)state;
    begin("a");
    witnessed.fate.evidence = BRUIT_EVIDENCE_WITNESSED;
    tell("a", "xy", witnessed);
    world_run(w, MS);
    witnessed.age = 0;
    tell("a", "z", witnessed);
    struct strings list = unreached();
    assert_int_equal(record_at(&list, 1, "x").fate.evidence, BRUIT_EVIDENCE_WITNESSED);
    assert_int_equal(record_at(&list, 5, "z").fate.evidence, 0);
}

static void test_strangers_that_found_no_memory_are_listed_by_the_next_sync(void **state)
{
    uint8_t document[600], message[1024];
    struct strings list = {0};
    struct br_writer out;
    add_string(&list, bruit_text("a"));
    for (const char *name = "xyz"; *name != 0; name++)
        add_record(&list, (char[]){*name, 0}, lost);
    br_writer_init(&out, document, sizeof document);
    write_document(&out, "Unreached", &list);
    size_t size = peer_write_state(message, sizeof message, false, NULL, 0, br_writer_bytes(&out));
    for (uint64_t nth = 1, has_failed = true; has_failed; nth++) {
        if (nth > 1)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        begin("a");
        int line = world_dial(w, 0, &peer->addr);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
        world_line_write(w, &w->lines[line], br_bytes(message, size));
        w->nodes[0].memory.fail_at = 0;
        has_failed = w->nodes[0].memory.has_failed;
        tell("a", "xyz", lost);
        world_run(w, MS);
        assert_true(total() == 5 && bruit_is_cut_off(engine));
    }
}

static void test_the_members_of_our_first_second_are_those_that_we_have_come_through(void **state)
{
    for (bruit_time late = 0; late <= 1; late++) {
        if (late > 0)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        begin("a");
        world_run(w, S - MS + late);
        say_alive("b", 1);
        tell("a", "xyz", lost);
        tell("b", "xyz", lost);
        assert_int_equal(total(), late ? 3 : 6);
    }
}

static void test_a_list_counts_as_a_voice_only_for_as_long_as_a_cut_lasts(void **state)
{
    (void)state;
    begin("ab");
    world_run(w, 2 * S);
    tell("a", "xyz", lost);
    world_run(w, options.cut_off_timeout);
    tell("b", "xyz", lost);
    assert_int_equal(total(), 3);
    world_run(w, options.cut_off_timeout - 1);
    tell("a", "xyz", lost);
    assert_int_equal(total(), 6);
}

static void test_lists_add_up_without_a_cut_off_timeout_too(void **state)
{
    struct bruit_status_options never = options;
    (void)state;
    begin("ab");
    never.cut_off_timeout = 0;
    assert_int_equal(bruit_status_configure(engine, &never), 0);
    world_run(w, 2 * S);
    tell("a", "xyz", lost);
    world_run(w, 40 * S);
    assert_int_equal(status_of("x"), BRUIT_STATUS_NONE);
    tell("b", "xyz", lost);
    assert_int_equal(status_of("x"), BRUIT_STATUS_FAILED);
}

static void test_a_list_of_pruned_members_removes_only_those_that_we_have_not_seen(void **state)
{
    struct strings list = {0};
    (void)state;
    begin("a");
    tell("a", "xyz", lost);
    say_alive("b", 1);
    say_failed("b", 1);
    assert_int_equal(total(), 6);
    for (const char *name = "abqxy"; *name != 0; name++)
        add_string(&list, br_bytes(name, 1));
    (void)sync_key(peer, "Pruned", &list);
    assert_true(status_of("a") == BRUIT_STATUS_ALIVE && status_of("b") == BRUIT_STATUS_FAILED);
    assert_true(status_of("x") == BRUIT_STATUS_NONE && status_of("z") == BRUIT_STATUS_FAILED);
    tell("a", "qrxy", lost);
    assert_true(status_of("x") == BRUIT_STATUS_NONE && status_of("q") == BRUIT_STATUS_NONE);
    assert_true(status_of("r") == BRUIT_STATUS_FAILED && !br_status_is_pruned(engine, bruit_text("q")));
}

/* An agent writes its file after that event. Without it, the next process would not know of the cut. */
static void test_strangers_that_are_listed_are_announced_once(void **state)
{
    (void)state;
    begin("a");
    tell("a", "xyz", lost);
    world_run(w, MS);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_STATUS_LISTED, NULL, 0), 1);
    tell("a", "xyz", lost);
    world_run(w, MS);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_STATUS_LISTED, NULL, 0), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_name_is_contested_until_there_is_a_majority_against_its_former_holder),
        TEST(test_a_contest_that_was_decided_does_not_return_with_the_next_one),
        TEST(test_a_rival_counts_beside_strangers_only_until_the_review_of_its_contest),
        TEST(test_a_decided_contest_leaves_nothing_in_the_syncs_of_a_later_narrow_majority),
        TEST(test_a_name_that_the_view_has_forgotten_is_contested_only_at_another_address),
        TEST(test_a_silent_member_counts_for_a_rival_until_it_is_removed),
        TEST(test_silent_members_count_for_a_rival_only_as_far_as_they_have_counted_together),
        TEST(test_a_sync_tells_of_a_rival_of_another_name_or_of_ours),
        TEST(test_a_member_whose_name_is_contested_leaves_without_an_intent),
        TEST(test_a_minority_without_a_rival_leaves_with_an_intent),
        TEST(test_only_the_lists_of_members_that_we_have_come_through_count),
        TEST(test_strangers_are_listed_once_most_others_have_named_enough_of_them),
        TEST(test_strangers_that_may_outnumber_us_are_in_doubt_for_as_long_as_a_cut_lasts),
        TEST(test_strangers_are_not_in_doubt_once_we_outnumber_them),
        TEST(test_members_that_a_restarted_sender_only_presumes_lost_are_in_doubt_and_not_listed),
        TEST(test_a_doubt_does_not_return_when_the_strangers_have_come_and_gone),
        TEST(test_damaged_records_of_a_list_are_skipped),
        TEST(test_a_minority_passes_on_no_witnesses_of_the_failures_of_its_cut),
        TEST(test_strangers_that_found_no_memory_are_listed_by_the_next_sync),
        TEST(test_the_members_of_our_first_second_are_those_that_we_have_come_through),
        TEST(test_a_list_counts_as_a_voice_only_for_as_long_as_a_cut_lasts),
        TEST(test_lists_add_up_without_a_cut_off_timeout_too),
        TEST(test_a_list_of_pruned_members_removes_only_those_that_we_have_not_seen),
        TEST(test_strangers_that_are_listed_are_announced_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
