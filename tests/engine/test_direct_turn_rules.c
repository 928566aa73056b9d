/* Direct messages when links end, members fail, memory is short, and many members want their turn. */
#include "engine/caller.h"
#include "module/direct/state.h"

static struct br_direct *direct(void)
{
    return bruit_engine_module(engine, &bruit_direct_module);
}

static struct frame hear_head(void)
{
    struct frame frame;
    do
        frame = hear();
    while (frame.type == ECHO || frame.type == MORE);
    return frame;
}

static void break_links(void)
{
    for (size_t i = 0; i < w->line_count; i++)
        for (int side = 0; side < 2; side++)
            if (w->lines[i].is_open[side]) {
                w->lines[i].is_open[side] = false;
                uint32_t node = w->lines[i].node[side];
                (void)bruit_stream_closed(w->nodes[node].engine, w->lines[i].stream[side], BRUIT_ERESET,
                                          w->now);
                world_settle(w, node);
            }
}

static void test_a_turn_outlasts_its_last_call_by_100_ms(void **state)
{
    (void)state;
    uint32_t number = request(1, 10 * S);
    world_run(w, S);
    bruit_time ends = w->now + w->latency + 100 * MS;
    say_head(REPLY, number, TAKEN, 0, "");
    world_run_until(w, ends - 1);
    assert_int_equal(direct()->running, 1);
    world_run_until(w, ends);
    assert_int_equal(direct()->running, 0);

    assert_int_equal(bruit_direct_cancel(engine, request(1, 10 * S), w->now), 0);
    world_run(w, 100 * MS);
    assert_int_equal(direct()->running, 0);
}

static void test_only_an_incomplete_call_is_repeated_on_the_next_link(void **state)
{
    (void)state;
    puppet_pause(w, 1, true);
    uint32_t whole = request(1, 60 * S), cut = request(4 << 20, 60 * S);
    world_settle(w, 0);
    world_run(w, 100 * MS);
    while (hear().type != NOTHING)
        continue;
    break_links();
    assert_int_equal(result_of(whole), BRUIT_ERESET);
    world_run(w, 5 * S);
    puppet_pause(w, 1, false);
    world_run(w, S);
    assert_int_equal(hear().type, ECHO); /* the new link knows nothing of the old one */
    struct frame head = hear();
    assert_true(head.type == REQUEST && head.id == cut && head.size == 4 << 20);
}

static void test_a_handle_is_valid_only_on_its_own_link(void **state)
{
    (void)state;
    struct bruit_direct_message first, second;
    say_head(REQUEST, 9, 60000, 0, "");
    assert_true(takes("", &first));
    break_links();
    world_run(w, 5 * S);
    say_head(REQUEST, 9, 60000, 0, "");
    assert_true(takes("", &second));
    assert_int_equal(bruit_direct_respond(engine, first.handle, bruit_text(""), w->now), BRUIT_ERESET);
    assert_int_equal(bruit_direct_respond(engine, second.handle, bruit_text(""), w->now), 0);
}

static void test_calls_that_wait_for_a_link_fail_at_once_when_the_kernel_refuses(void **state)
{
    (void)state;
    world_kill(w, 1);
    world_run(w, 10 * MS);
    uint32_t number = request(1, 60 * S);
    world_settle(w, 0);
    world_run(w, 700 * MS);
    assert_int_equal(result_of(number), BRUIT_EUNREACHABLE);
    assert_true(direct()->running == 0 && br_list_is_empty(&direct()->peers));
}

static void test_a_call_that_waits_behind_another_on_a_link_times_out(void **state)
{
    (void)state;
    puppet_pause(w, 1, true);
    (void)request(4 << 20, 60 * S);
    uint32_t number = request(1, S);
    world_settle(w, 0);
    world_run(w, S);
    assert_int_equal(result_of(number), BRUIT_ETIMEOUT);
}

static void test_calls_to_a_member_that_leaves_end_with_it(void **state)
{
    (void)state;
    puppet_pause(w, 1, true);
    (void)request(4 << 20, 60 * S);
    uint32_t number = request(1, 60 * S);
    world_leave(w, 1, S);
    assert_true(world_wait_state(w, 0, 1, BRUIT_LEFT, 5 * S));
    assert_int_equal(result_of(number), BRUIT_EUNREACHABLE);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_DIRECT_DONE, NULL, 0), 2);
    assert_true(direct()->running == 0 && br_list_is_empty(&direct()->peers));
}

static void test_an_incomplete_call_and_one_in_the_inbox_end_exactly_at_their_timeouts(void **state)
{
    (void)state;
    bruit_time first = w->now + w->latency;
    say_head(MESSAGE, 8, 1000, 0, "");
    bruit_time second = w->now + w->latency;
    say_head(MESSAGE, 9, 3000, 5, "he");
    for (unsigned left = 2; left > 0; left--) {
        world_run_until(w, (left == 2 ? first + S : second + 3 * S) - 1);
        assert_int_equal(direct()->inbox_load.count, left);
        world_run(w, 1);
        assert_int_equal(direct()->inbox_load.count, left - 1);
    }
}

static void test_the_numbers_of_calls_skip_zero(void **state)
{
    (void)state;
    direct()->last_id = UINT32_MAX - 1;
    assert_int_equal(request(0, S), UINT32_MAX);
    assert_int_equal(request(0, S), 1);
    assert_int_equal(request(0, S), 2);
}

static void test_a_reply_that_finds_no_memory_ends_its_call(void **state)
{
    (void)state;
    for (uint64_t failing = 1, ended = 0; ended == 0; failing++) {
        assert_true(failing < 10);
        uint32_t number = request(1, 60 * S);
        assert_int_equal(hear_head().id, number);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + failing;
        say_head(REPLY, number, TAKEN, 2, "ok");
        w->nodes[0].memory.fail_at = 0;
        ended = result_of(number) == BRUIT_ENOMEM;
    }
}

static void test_each_call_ends_once_and_leaves_nothing_behind_whichever_allocation_fails(void **state)
{
    (void)state;
    for (uint64_t failing = 1; failing < 12; failing++) {
        uint32_t number;
        size_t ended = world_events(w, 0, BRUIT_EVENT_DIRECT_DONE, NULL, 0);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + failing;
        int status = try_request("n1", 1, 2 * S, &number);
        world_settle(w, 0);
        world_run(w, S);
        w->nodes[0].memory.fail_at = 0;
        assert_true(status == BRUIT_ENOMEM || hear_head().id == number);
        world_run(w, 2 * S);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_DIRECT_DONE, NULL, 0), ended + (status == 0));
        assert_int_equal(direct()->call_load.count, 0);
    }
}

static unsigned heads_at(uint32_t node)
{
    unsigned count = 0;
    for (struct bruit_bytes message; puppet_hear(w, node, &message);)
        count += message.data[0] == REQUEST;
    return count;
}

static uint32_t request_of(uint32_t node, bruit_time timeout)
{
    uint32_t number;
    assert_int_equal(try_request(w->nodes[node].name, 1, timeout, &number), 0);
    world_settle(w, 0);
    world_run(w, 2 * MS);
    return number;
}

static void test_forty_eight_members_have_a_turn_and_each_yields_after_a_second_if_another_waits(void **state)
{
    (void)state;
    puppets_start(w, &bruit_direct_module, 50);
    uint32_t first = request_of(1, 60 * S);
    for (uint32_t node = 2; node <= 48; node++)
        (void)request_of(node, 60 * S);
    (void)request_of(50, 100 * MS); /* it gives up its place in the line */
    (void)request_of(49, 60 * S);
    uint32_t second = request_of(1, 60 * S);
    assert_true(heads_at(1) == 2 && heads_at(48) == 1);
    world_run(w, S);
    (void)request_of(1, 60 * S);
    say_head(REPLY, first, TAKEN, 0, "");
    assert_int_equal(heads_at(1) + heads_at(49) + heads_at(50), 0);
    say_head(REPLY, second, TAKEN, 0, "");
    assert_true(heads_at(49) == 1 && heads_at(1) + heads_at(50) == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_turn_outlasts_its_last_call_by_100_ms),
        TEST(test_only_an_incomplete_call_is_repeated_on_the_next_link),
        TEST(test_a_handle_is_valid_only_on_its_own_link),
        TEST(test_calls_that_wait_for_a_link_fail_at_once_when_the_kernel_refuses),
        TEST(test_a_call_that_waits_behind_another_on_a_link_times_out),
        TEST(test_calls_to_a_member_that_leaves_end_with_it),
        TEST(test_an_incomplete_call_and_one_in_the_inbox_end_exactly_at_their_timeouts),
        TEST(test_the_numbers_of_calls_skip_zero),
        TEST(test_a_reply_that_finds_no_memory_ends_its_call),
        TEST(test_each_call_ends_once_and_leaves_nothing_behind_whichever_allocation_fails),
        TEST(test_forty_eight_members_have_a_turn_and_each_yields_after_a_second_if_another_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
