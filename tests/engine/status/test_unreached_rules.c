/* Contested names (docs/internals/wire/watch.md, "The key Unreached"). */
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_name_is_contested_until_there_is_a_majority_against_its_former_holder),
        TEST(test_a_contest_that_was_decided_does_not_return_with_the_next_one),
        TEST(test_a_decided_contest_leaves_nothing_in_the_syncs_of_a_later_narrow_majority),
        TEST(test_a_name_that_the_view_has_forgotten_is_contested_only_at_another_address),
        TEST(test_a_silent_member_counts_for_a_rival_until_it_is_removed),
        TEST(test_silent_members_count_for_a_rival_only_as_far_as_they_have_counted_together),
        TEST(test_a_sync_tells_of_a_rival_of_another_name_or_of_ours),
        TEST(test_a_member_whose_name_is_contested_leaves_without_an_intent),
        TEST(test_a_minority_without_a_rival_leaves_with_an_intent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
