/* Links that are renewed, checked or dialled again on purpose, and what a resumed channel keeps (wire/links.md). */
#include "engine/link_end.h"

static struct br_link *link_up(void)
{
    (void)host_now();
    return br_links_find_up(&engine->links, them(), BR_LINK_DATA);
}

static void test_a_renewal_dials_once_and_logs_no_stall(void **state)
{
    (void)state;
    struct end older = dialled();
    uint64_t connections = w->connections;
    for (int i = 0; i < 2; i++, pass(0))
        br_link_renew(&engine->links, link_up());
    assert_int_equal(w->connections, connections + 1);
    struct end e = answered();
    say_resume(&e, older.id, older.records_read, 1 << THEIR_CHANNEL);
    assert_true(is_open(&e) && !is_open(&older) && told.downs == 0);
    assert_int_equal(world_traced(w, 0, "stall") + world_traced(w, 0, "replaced"), 0);
}

static void test_a_retired_link_ends_with_a_bye_and_is_dialled_again(void **state)
{
    (void)state;
    struct end e = dialled();
    br_link_retire(&engine->links, link_up());
    pass(0);
    EXPECT(&e, BR_LINK_BYE, 1);
    assert_true(time_until_dial(2 * S) != BRUIT_NEVER);
}

static void refuse_dial(void)
{
    hello.refusal = BR_LINK_CROSSED;
    (void)answered();
    hello.refusal = BR_LINK_WELCOME;
}

static void test_a_change_of_settings_ends_the_pauses_of_dials_and_their_doubling(void **state)
{
    (void)state;
    want_link();
    assert_int_equal(br_links_redial_all(&engine->links), 0);
    for (int i = 0; i < 6; i++) {
        refuse_dial();
        assert_true(time_until_dial(60 * S) != BRUIT_NEVER);
    }
    refuse_dial();
    uint64_t connections = w->connections;
    (void)host_now();
    assert_int_equal(br_links_redial_all(&engine->links), them());
    pass(MS);
    assert_int_equal(w->connections, connections + 1);
    refuse_dial();
    assert_true(time_until_dial(S) != BRUIT_NEVER);
    struct end e = answered();
    say_flag(&e, BR_LINK_WANT, 0);
    assert_int_equal(br_links_redial_all(&engine->links), 0);
}

static void test_a_check_asks_for_a_receipt_on_each_link(void **state)
{
    (void)state;
    struct end e = linked();
    become("y");
    struct end other = linked();
    for (unsigned i = 0; i < 2; i++) {
        (void)host_now();
        br_links_check_all(&engine->links);
        pass(MS);
        EXPECT(&e, BR_LINK_RECEIPT, 1);
        EXPECT(&other, BR_LINK_RECEIPT, 1);
        assert_true(e.payloads[BR_LINK_RECEIPT][4] == 1 && other.payloads[BR_LINK_RECEIPT][4] == 1);
    }
}

static void test_a_resumed_channel_sends_the_unread_and_then_the_queued_with_a_new_credit(void **state)
{
    const unsigned per_credit = CREDIT / (PIECE + BR_LINK_HEAD_SIZE);
    (void)state;
    struct end older = linked();
    for (unsigned i = 0; i < per_credit + 3; i++)
        assert_int_equal(send_message(PIECE), 0);
    EXPECT(&older, BR_LINK_LAST, per_credit);
    struct end e = greeted();
    say_resume(&e, older.id, 1, 1 << THEIR_CHANNEL);
    EXPECT(&e, BR_LINK_LAST, per_credit);
    assert_int_equal(send_message(PIECE), 0);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    say_number(&e, BR_LINK_CREDIT, CREDIT, 0);
    EXPECT(&e, BR_LINK_LAST, 3 + 1);
}

/* Copies of what the topics send would double their memory, and make them wait for receipts. */
static void test_a_channel_that_does_not_resume_keeps_no_copy_and_needs_only_credit(void **state)
{
    const unsigned per_credit = CREDIT / (PIECE + BR_LINK_HEAD_SIZE);
    (void)state;
    engine->links.resuming = 0;
    struct end e = linked();
    for (unsigned i = 0; i < per_credit + 3; i++)
        assert_int_equal(send_message(PIECE), 0);
    EXPECT(&e, BR_LINK_LAST, per_credit);
    assert_int_equal(link_up()->channels[0].unreceipted, 0);
    say_number(&e, BR_LINK_CREDIT, CREDIT, 0);
    EXPECT(&e, BR_LINK_LAST, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_renewal_dials_once_and_logs_no_stall),
        TEST(test_a_retired_link_ends_with_a_bye_and_is_dialled_again),
        TEST(test_a_change_of_settings_ends_the_pauses_of_dials_and_their_doubling),
        TEST(test_a_check_asks_for_a_receipt_on_each_link),
        TEST(test_a_resumed_channel_sends_the_unread_and_then_the_queued_with_a_new_credit),
        TEST(test_a_channel_that_does_not_resume_keeps_no_copy_and_needs_only_credit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
