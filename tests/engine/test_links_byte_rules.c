/* Links (docs/spec/wire/links.md) when bytes come in any pieces, frames are short, or memory is. */
#include "engine/link_end.h"
#include "module/host.h"
#include "support/puppet.h"

/* Writes a record with one whole message at `at`, and returns its size. */
static size_t put_record(uint8_t *at, size_t size)
{
    struct br_writer out;
    br_writer_init(&out, at, 2 * (size_t)BR_LINK_HEAD_SIZE + size);
    br_write_u32(&out, (uint32_t)(BR_LINK_HEAD_SIZE + size));
    br_link_frame_write(&out, &(struct br_link_frame){BR_LINK_LAST, THEIR_CHANNEL, br_bytes(filler, size)});
    return br_writer_size(&out);
}

static void test_records_are_read_wherever_the_stream_is_cut(void **state)
{
    (void)state;
    uint8_t bytes[64];
    struct end e = linked();
    size_t first = put_record(bytes, 3), size = first + put_record(bytes + first, 5);
    for (size_t cut = 1; cut < size; cut++)
        for (size_t second = cut; second < size; second++) {
            told.messages = 0;
            write_bytes(&e, bytes, cut);
            write_bytes(&e, bytes + cut, second - cut);
            assert_int_equal(told.messages, second >= first);
            write_bytes(&e, bytes + second, size - second);
            assert_true(told.messages == 2 && told.size == 5);
        }
}

static void test_the_answer_to_our_hello_may_come_byte_by_byte(void **state)
{
    (void)state;
    want_link();
    struct end e = accepted();
    size_t size = encode_hello();
    for (size_t i = 0; i < size; i++)
        write_bytes(&e, buffer + i, 1);
    EXPECT_FLAG(&e, BR_LINK_WANT, 1);
    assert_int_equal(world_stats(w, 0).streams_out, 1);
}

static void expect_malformed(const struct end *e)
{
    assert_false(is_open(e));
    assert_int_equal(drops(BRUIT_DROP_MALFORMED), 1);
    engine->core.stats.drops[BRUIT_DROP_MALFORMED] = 0;
}

static void test_a_frame_that_is_short_or_beyond_what_we_have_sent_ends_the_link(void **state)
{
    (void)state;
    struct end e = linked();
    say(&e, BR_LINK_CREDIT, THEIR_CHANNEL, filler, 3);
    expect_malformed(&e);

    e = linked();
    assert_int_equal(send_message(100), 0);
    say_number(&e, BR_LINK_CREDIT, BR_LINK_HEAD_SIZE + 100, 0);
    assert_true(is_open(&e));
    say_number(&e, BR_LINK_CREDIT, 1, 0);
    expect_malformed(&e);

    e = linked();
    say_number(&e, BR_LINK_RECEIPT, e.records_read + 1, 0);
    expect_malformed(&e);
    e = linked();
    say(&e, BR_LINK_LAST, THEIR_CHANNEL + 1, filler, 1);
    expect_malformed(&e);
    e = linked();
    write_bytes(&e, (const uint8_t[]){0, 0, 0, 5, BR_LINK_LAST, THEIR_CHANNEL, 0, 2, 'x'}, 9);
    expect_malformed(&e);
    e = greeted();
    say(&e, BR_LINK_RESUME, 0, filler, 10);
    expect_malformed(&e);
}

static void test_a_want_without_its_byte_is_no_want(void **state)
{
    (void)state;
    struct end e = linked();
    write_bytes(&e, (const uint8_t[]){0, 0, 0, 8, BR_LINK_WANT, 0, 0, 0, 1, THEIR_CHANNEL, 0, 0}, 12);
    pass(11 * S);
    assert_false(is_open(&e));
}

static void test_a_message_arrives_whole_or_its_link_ends_whichever_allocation_fails(void **state)
{
    (void)state;
    uint8_t bytes[64];
    size_t size = put_record(bytes, 5);
    for (uint64_t failing = 1; failing <= 4; failing++) {
        struct end e = linked();
        told.messages = 0;
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + failing;
        say(&e, BR_LINK_PIECE, THEIR_CHANNEL, filler, 10);
        write_bytes(&e, bytes, 6);
        write_bytes(&e, bytes + 6, size - 6);
        w->nodes[0].memory.fail_at = 0;
        assert_true(told.messages == 1 ? told.size == 15 : !is_open(&e) && told.error == BRUIT_ENOMEM);
        world_line_close(w, &w->lines[e.line], BRUIT_ERESET);
    }
}

static void test_a_message_leaves_whole_or_fails_or_its_link_ends_whichever_allocation_fails(void **state)
{
    (void)state;
    for (uint64_t failing = 1; failing <= 12; failing++) {
        struct end e = linked();
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + failing;
        int status = send_message(MESSAGE_MAX);
        w->nodes[0].memory.fail_at = 0;
        pass(MS);
        if (is_open(&e))
            EXPECT(&e, BR_LINK_LAST, status == 0);
        else
            assert_int_equal(told.error, BRUIT_ENOMEM);
        world_line_close(w, &w->lines[e.line], BRUIT_ERESET);
    }
}

/* Memory runs out when we read, and when we write. The other side would take an end without a bye for a crash. */
static void test_a_link_that_ends_for_lack_of_memory_ends_with_a_bye(void **state)
{
    (void)state;
    for (int is_writing = 0; is_writing <= 1; is_writing++) {
        struct end e = linked();
        if (is_writing)
            assert_int_equal(bruit_host_link_send(host_now(), them(), br_bytes(filler, 1)), 0);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + 1;
        w->nodes[0].memory.fail_after = true;
        if (!is_writing)
            say(&e, BR_LINK_PIECE, THEIR_CHANNEL, filler, 10);
        pass(MS);
        w->nodes[0].memory.fail_at = 0;
        EXPECT_FLAG(&e, BR_LINK_BYE, 0);
        assert_true(!is_open(&e) && told.error == BRUIT_ENOMEM);
        world_line_close(w, &w->lines[e.line], BRUIT_ERESET);
    }
}

static void test_a_dial_is_repeated_whichever_allocation_fails(void **state)
{
    (void)state;
    for (uint64_t failing = 1; failing <= 8; failing++) {
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + failing;
        int status = bruit_host_link_open(host_now(), them());
        pass(0);
        struct world_line *line = world_line_to(w, &peer->addr);
        if (line != NULL)
            world_line_opened(w, line);
        w->nodes[0].memory.fail_at = 0;
        line = world_line_to(w, &peer->addr);
        assert_true(status == BRUIT_ENOMEM || (line != NULL ? line->size > 0 : time_until_dial(5 * S) < 5 * S));
        bruit_host_link_close(host_now(), them());
        while ((line = world_line_to(w, &peer->addr)) != NULL)
            world_line_close(w, line, BRUIT_ERESET);
        pass(60 * S);
    }
}

/* A driver may bring the answer before the tick that is due. The older link has then had its time all the same. */
static void test_a_replacement_that_is_answered_after_ten_seconds_of_stall_resumes_nothing(void **state)
{
    (void)state;
    struct end e = linked();
    assert_int_equal(send_message(1), 0);
    assert_true(time_until_dial(5 * S) != BRUIT_NEVER);
    struct end replacement = accepted();
    w->now += 10 * S;
    say_hello(&replacement);
    expect_down(&e, BRUIT_ETIMEOUT);
    EXPECT(&replacement, BR_LINK_RESUME, 0);
    say_flag(&replacement, BR_LINK_WANT, 1);
    assert_true(told.ups == 2 && count_of(&replacement, BR_LINK_LAST) == 0);
}

static void test_each_hello_has_a_nonce_of_its_own(void **state)
{
    (void)state;
    uint8_t first[BR_LINK_NONCE_SIZE];
    struct end e = greeted();
    memcpy(first, e.hello.nonce.data, sizeof first);
    e = greeted();
    assert_memory_not_equal(first, e.hello.nonce.data, 8);
    assert_memory_not_equal(first + 8, e.hello.nonce.data + 8, 8);
}

static void test_with_keys_both_ends_seal_with_both_nonces(void **state)
{
    (void)state;
    static const struct bruit_bytes key = {(const uint8_t *)"0123456789abcdef", 16};
    struct world *sealed = world_new(1);
    struct bruit_bytes message;
    sealed->config.keys = &key;
    sealed->config.key_count = 1;
    puppets_start(sealed, w->config.modules[0], 1);
    puppet_say(sealed, 1, bruit_text("there"));
    bruit_host_input(told.host, sealed->now);
    bruit_node other = bruit_member_find(sealed->nodes[0].engine, bruit_text("n1"));
    assert_int_equal(bruit_host_link_send(told.host, other, bruit_text("back")), 0);
    world_settle(sealed, 0);
    world_run(sealed, 5 * MS);
    assert_true(told.messages == 1 && puppet_hear(sealed, 1, &message) && message.size == 4);
    world_free(sealed);
}

static void test_a_member_that_leaves_takes_no_link(void **state)
{
    (void)state;
    world_leave(w, 0, 10 * S);
    while (!engine->core.leaving)
        pass(10 * MS);
    assert_int_equal(greeted().hello.refusal, BR_LINK_UNWANTED);
}

static void test_the_driver_is_told_that_a_stream_is_a_link(void **state)
{
    (void)state;
    struct bruit_stream_op op;
    (void)linked();
    assert_int_equal(bruit_host_link_send(host_now(), them(), br_bytes(filler, 1)), 0);
    assert_true(bruit_next_stream_op(engine, &op));
    assert_true(op.type == BRUIT_STREAM_SEND && op.is_link && !op.is_watched);
}

static void test_a_hello_tells_the_traits_of_its_sender(void **state)
{
    (void)state;
    hello.more = BR_MORE_BRUIT | BR_MORE_DISK;
    (void)greeted();
    assert_true(bruit_member_has_trait(engine, them(), BRUIT_TRAIT_DISK));
}

static void test_a_hello_that_knows_us_with_another_life_is_refuted(void **state)
{
    (void)state;
    world_kill(w, 0);
    w->nodes[0].config.watch = BRUIT_WATCH_ON;
    assert_int_equal(world_start(w, 0), 0);
    engine = w->nodes[0].engine;
    become("z");
    hello.known_incarnation = 4;
    for (uint32_t is_another = 0; is_another <= 1; is_another++) {
        hello.known_life = engine->core.life ^ is_another << 8;
        (void)greeted();
        assert_int_equal(world_incarnation_of(w, 0, "n0"), is_another ? 5 : 1);
    }
}

static void test_an_answer_that_cannot_be_opened_is_counted_and_ends_the_dial(void **state)
{
    (void)state;
    want_link();
    struct end e = accepted();
    write_bytes(&e, (const uint8_t[45]){BR_ENCRYPT, 0, 0, 0, 40, 1}, 45);
    expect_down(&e, BRUIT_EFORMAT);
    assert_int_equal(world_drops(w, 0), 1);
    assert_true(time_until_dial(S) != BRUIT_NEVER);
}

static void test_a_report_of_sent_bytes_that_were_never_fetched_loses_none(void **state)
{
    struct bruit_stream_op op;
    (void)state;
    assert_int_equal(bruit_host_link_open(host_now(), them()), 0);
    (void)bruit_tick(engine, w->now);
    assert_true(bruit_next_stream_op(engine, &op) && op.type == BRUIT_STREAM_OPEN);
    assert_int_equal(bruit_stream_opened(engine, op.stream, w->now), 0);
    assert_int_equal(bruit_stream_sent(engine, op.stream, w->now), 0);
    assert_true(bruit_next_stream_op(engine, &op) && op.type == BRUIT_STREAM_SEND && op.bytes.data[0] == BR_LINK);
}

enum { SECOND, RESULT, FIRST, ASK }; /* the steps of a trial */

static void say_trial(struct end *e, uint8_t step, uint32_t microseconds)
{
    uint8_t payload[5] = {step};
    br_store_u32(payload + 1, microseconds);
    say(e, BR_LINK_TRIAL, 0, payload, sizeof payload);
}

static bruit_time try_line(enum br_line_way way)
{
    bruit_time took = br_host_try_line(host_now(), them(), way);
    pass(0);
    return took;
}

static void test_a_line_is_thin_if_a_pair_arrives_apart_and_is_tried_again_later(void **state)
{
    (void)state;
    struct end e = linked();
    assert_int_equal(try_line(BR_LINE_IN), BRUIT_NEVER);
    EXPECT_FLAG(&e, BR_LINK_TRIAL, ASK);
    say_trial(&e, FIRST, 0);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    pass(100 * MS);
    say_trial(&e, SECOND, 0);
    assert_int_equal(try_line(BR_LINE_IN), 100 * MS);
    assert_int_equal(told.writables, 1);
    EXPECT_FLAG(&e, BR_LINK_TRIAL, RESULT);
    assert_int_equal(br_load_u32(e.payloads[BR_LINK_TRIAL] + 1), 100000);

    pass(800 * MS);
    assert_int_equal(try_line(BR_LINE_IN), 100 * MS);
    EXPECT_FLAG(&e, BR_LINK_TRIAL, ASK);
    pass(S); /* a queue delays both records */
    say_trial(&e, FIRST, 0);
    say_trial(&e, SECOND, 0);
    pass(600 * S);
    assert_int_equal(try_line(BR_LINE_IN), 0);
    EXPECT_FLAG(&e, BR_LINK_TRIAL, RESULT);
}

static void test_a_pair_is_sent_for_each_ask_and_any_result_is_bounded(void **state)
{
    (void)state;
    struct end e = linked();
    say_flag(&e, BR_LINK_TRIAL, ASK); /* too short */
    say_trial(&e, ASK + 1, 0);
    EXPECT(&e, BR_LINK_TRIAL, 0);
    say_trial(&e, ASK, 0);
    EXPECT(&e, BR_LINK_TRIAL, 2);
    assert_int_equal(e.payloads[BR_LINK_TRIAL][0], SECOND);
    say_trial(&e, RESULT, UINT32_MAX);
    assert_int_equal(try_line(BR_LINE_OUT), 2 * S);
    assert_int_equal(br_host_line_time(told.host, them(), BR_LINE_IN), BRUIT_NEVER);
}

static void test_the_line_to_a_peer_that_only_confirms_a_trial_is_wide(void **state)
{
    (void)state;
    struct end e = linked();
    assert_int_equal(try_line(BR_LINE_OUT), BRUIT_NEVER);
    EXPECT(&e, BR_LINK_TRIAL, 2);
    assert_int_equal(e.payloads[BR_LINK_RECEIPT][4], 1);
    say_number(&e, BR_LINK_RECEIPT, e.records_read - 1, 0);
    assert_int_equal(try_line(BR_LINE_OUT), BRUIT_NEVER);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    assert_int_equal(try_line(BR_LINE_OUT), 0);
    assert_int_equal(try_line(BR_LINE_IN), 0);
    EXPECT(&e, BR_LINK_TRIAL, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_records_are_read_wherever_the_stream_is_cut),
        TEST(test_the_answer_to_our_hello_may_come_byte_by_byte),
        TEST(test_a_frame_that_is_short_or_beyond_what_we_have_sent_ends_the_link),
        TEST(test_a_line_is_thin_if_a_pair_arrives_apart_and_is_tried_again_later),
        TEST(test_a_pair_is_sent_for_each_ask_and_any_result_is_bounded),
        TEST(test_the_line_to_a_peer_that_only_confirms_a_trial_is_wide),
        TEST(test_a_want_without_its_byte_is_no_want),
        TEST(test_a_message_arrives_whole_or_its_link_ends_whichever_allocation_fails),
        TEST(test_a_message_leaves_whole_or_fails_or_its_link_ends_whichever_allocation_fails),
        TEST(test_a_link_that_ends_for_lack_of_memory_ends_with_a_bye),
        TEST(test_a_dial_is_repeated_whichever_allocation_fails),
        TEST(test_a_replacement_that_is_answered_after_ten_seconds_of_stall_resumes_nothing),
        TEST(test_each_hello_has_a_nonce_of_its_own),
        TEST(test_with_keys_both_ends_seal_with_both_nonces),
        TEST(test_a_member_that_leaves_takes_no_link),
        TEST(test_the_driver_is_told_that_a_stream_is_a_link),
        TEST(test_a_hello_tells_the_traits_of_its_sender),
        TEST(test_a_hello_that_knows_us_with_another_life_is_refuted),
        TEST(test_an_answer_that_cannot_be_opened_is_counted_and_ends_the_dial),
        TEST(test_a_report_of_sent_bytes_that_were_never_fetched_loses_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
