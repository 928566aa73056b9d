/*
 * The rules of docs/spec/wire/links.md, one by one. The test plays the other end of n0's links, byte by byte.
 * Among whole engines a new dial repairs whatever a rule has missed, so only the time or the traffic would show it.
 */
#include "engine/engine.h"
#include "engine/link_end.h"
#include "member/process.h"

/* ---- hellos ---- */

static void expect_refusal(enum br_link_refusal refusal)
{
    struct end e = greeted();
    assert_int_equal(e.hello.refusal, refusal);
    assert_int_equal(is_open(&e), refusal == BR_LINK_WELCOME);
    assert_int_equal(e.hello.to.size > 0, refusal == BR_LINK_WELCOME);
    assert_int_equal(e.hello.channels.size, refusal == BR_LINK_WELCOME ? 6 + 2 + strlen("bruit.courier") : 0);
}

static void test_a_hello_is_refused_with_its_reason(void **state)
{
    (void)state;
    become("gone");
    peer_dead(peer, "gone", 1, "z");
    assert_int_equal(peer_send(peer), 0);
    static const char *const strangers[] = {"gone", "nobody", "n0"};
    for (size_t i = 0; i < 3; i++) {
        hello.from = bruit_text(strangers[i]);
        expect_refusal(BR_LINK_UNKNOWN);
    }
    hello.from = bruit_text("z");
    hello.addr = br_bytes(peer->addr.ip, 4);
    hello.port = peer->addr.port + 1;
    expect_refusal(BR_LINK_UNKNOWN);
    hello.port--;
    hello.addr = bruit_text("\1\2\3\4");
    expect_refusal(BR_LINK_UNKNOWN);
    hello.addr = br_bytes(peer->addr.ip, 4);
    hello.purpose = BR_LINK_WATCH;
    expect_refusal(BR_LINK_UNWANTED);
    hello.purpose = BR_LINK_DATA + 1;
    expect_refusal(BR_LINK_UNWANTED);
    hello.purpose = BR_LINK_DATA;
    expect_refusal(BR_LINK_WELCOME);
    assert_int_equal(world_drops(w, 0), 0);
    hello.to = bruit_text("n1");
    expect_refusal(BR_LINK_NOT_ME);
    assert_true(drops(BRUIT_DROP_LINK_REFUSED) == 1 && told.ups == 0 && told.downs == 0);
}

static bool is_good_hello(void)
{
    struct br_link_hello decoded;
    return br_link_hello_decode(&decoded, br_bytes(buffer + 1, encode_hello() - 1)) == 0;
}

static void test_the_limits_of_a_hello(void **state)
{
    (void)state;
    hello.from = hello.to = br_bytes(filler, BRUIT_NAME_MAX);
    hello.channels = br_bytes(filler, BR_LINK_CHANNELS_SIZE_MAX);
    assert_true(is_good_hello());
    size_t *sizes[] = {&hello.from.size, &hello.to.size, &hello.channels.size};
    for (size_t i = 0; i < 3; i++) {
        *sizes[i] += 1 + i / 2;
        assert_false(is_good_hello());
        *sizes[i] -= 1 + i / 2;
    }
    hello.channels = bruit_text("\17\1a");
    assert_true(is_good_hello());
    hello.channels = bruit_text("\20\1a");
    assert_false(is_good_hello());
    hello.channels = bruit_text("\1\2a");
    assert_false(is_good_hello());
    hello.channels.size = hello.from.size = 0;
    struct end e = connection();
    say_hello(&e);
    assert_true(!is_open(&e) && drops(BRUIT_DROP_MALFORMED) == 1);
}

static void test_a_data_link_without_receipts_is_refused_whoever_dials(void **state)
{
    (void)state;
    hello.receipts = 0;
    struct end e = connection();
    say_hello(&e);
    assert_false(is_open(&e));
    want_link();
    e = answered();
    expect_down(&e, BRUIT_EFORMAT);
    assert_int_equal(drops(BRUIT_DROP_MALFORMED), 2);
}

static void test_our_hello_says_who_we_are_and_what_we_know(void **state)
{
    (void)state;
    want_link();
    struct end e = accepted();
    assert_true(br_bytes_equal(e.hello.from, bruit_text("n0")) && br_bytes_equal(e.hello.to, hello.from));
    assert_true(br_bytes_equal(e.hello.addr, br_bytes(w->nodes[0].addr.ip, 4)) && e.hello.port == 7946);
    assert_true(e.hello.known_life == LIFE && e.hello.known_incarnation == 1 && e.hello.receipts == 1);
    size_t size = encode_hello();
    for (size_t i = 0; i < size; i++) {
        EXPECT(&e, BR_LINK_WANT, 0);
        write_bytes(&e, buffer + i, 1);
    }
    EXPECT_FLAG(&e, BR_LINK_WANT, 1);
    assert_int_equal(told.ups, 0);
    say_flag(&e, BR_LINK_WANT, 0);
    assert_true(told.ups == 1 && !bruit_host_must_dial(told.host));
}

static void test_a_bad_answer_ends_the_dial_with_its_reason(void **state)
{
    (void)state;
    want_link();
    hello.refusal = BR_LINK_FULL;
    struct end e = answered();
    expect_down(&e, BRUIT_EFULL);
    (void)time_until_dial(S);
    hello.refusal = BR_LINK_UNWANTED;
    e = answered();
    expect_down(&e, BRUIT_EREMOTE);
    (void)time_until_dial(S);
    hello.from = bruit_text("y");
    e = answered();
    expect_down(&e, BRUIT_EUNREACHABLE);
    (void)time_until_dial(S);
    hello.from.size = 0;
    e = answered();
    expect_down(&e, BRUIT_EFORMAT);
    (void)time_until_dial(2 * S);
    e = accepted();
    write_bytes(&e, (const uint8_t[]){BR_ERR, 0x80}, 2);
    expect_down(&e, BRUIT_EREMOTE);
    (void)time_until_dial(3 * S);
    e = accepted();
    memcpy(buffer, (const uint8_t[]){BR_LINK, 0x81, 0xda, 0x20, 0}, 5);
    write_bytes(&e, buffer, 4096);
    assert_true(is_open(&e));
    write_bytes(&e, buffer, 1);
    expect_down(&e, BRUIT_EFORMAT);
    assert_true(drops(BRUIT_DROP_MALFORMED) == 1 && drops(BRUIT_DROP_STREAM_TOO_BIG) == 1);
    struct bruit_link link;
    assert_true(bruit_link_get(engine, 0, &link) && !bruit_link_get(engine, 1, &link));
    assert_true(!link.is_up && !link.is_watch && link.failures == 6 && link.error == BRUIT_EFORMAT);
}

static void test_the_pause_between_dials_doubles_until_a_link_lasts(void **state)
{
    (void)state;
    want_link();
    hello.refusal = BR_LINK_CROSSED;
    for (unsigned i = 0; i < 12; i++) {
        bruit_time pause = 100 * MS << (i < 7 ? i : 7);
        (void)answered();
        assert_in_range(time_until_dial(30 * S), pause / 2, pause * 3 / 2 + 10 * MS);
    }
    hello.refusal = BR_LINK_WELCOME;
    for (bruit_time age = 30 * S - 1; age <= 30 * S; age++) {
        struct end e = answered();
        say_flag(&e, BR_LINK_WANT, 0);
        pass(age);
        world_line_close(w, &w->lines[e.line], 0);
        expect_down((told.downs = 1, &e), BRUIT_ERESET);
        assert_int_equal(time_until_dial(30 * S) < 200 * MS, age == 30 * S);
    }
}

static void test_of_two_dials_that_of_the_smaller_name_wins_unless_it_hangs(void **state)
{
    (void)state;
    want_link();
    struct end ours = accepted();
    pass(890 * MS);
    expect_refusal(BR_LINK_CROSSED);
    pass(20 * MS);
    (void)linked();
    assert_true(!is_open(&ours) && told.downs == 0);
    become("a");
    want_link();
    ours = accepted();
    (void)linked();
    assert_true(!is_open(&ours) && told.downs == 0);
}

static void test_a_link_that_is_never_confirmed_ends_unseen(void **state)
{
    (void)state;
    struct end e = greeted();
    pass(w->config.stream_timeout - 1);
    assert_true(is_open(&e));
    pass(1);
    assert_true(!is_open(&e) && told.ups == 0 && told.downs == 0);
    EXPECT(&e, BR_LINK_BYE, 0);
    EXPECT(&e, BR_LINK_WANT, 0);
}

static void test_a_full_table_gives_up_its_oldest_idle_link(void **state)
{
    static char names[BRUIT_LINKS_MAX + 1][8];
    static struct end ends[BRUIT_LINKS_MAX];
    (void)state;
    for (unsigned i = 0; i <= BRUIT_LINKS_MAX; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%u", i);
        become(names[i]);
        if (i < BRUIT_LINKS_MAX)
            ends[i] = linked();
    }
    expect_refusal(BR_LINK_FULL);
    assert_int_equal(drops(BRUIT_DROP_LINK_REFUSED), 1);
    hello.from = bruit_text("m3"); /* it replaces its own */
    ends[3] = linked();
    for (unsigned i = 10; i <= 30; i += 10) {
        say_flag(&ends[i == 10 ? 20 : i == 20 ? 10 : 30], BR_LINK_WANT, 0);
        pass(MS);
    }
    hello.from = bruit_text(names[BRUIT_LINKS_MAX]);
    (void)linked();
    EXPECT_FLAG(&ends[20], BR_LINK_BYE, 2);
    assert_true(is_open(&ends[10]) && is_open(&ends[30]));
}

static void test_idle_links_make_room_for_dials(void **state)
{
    static char names[BRUIT_LINKS_MAX + 2][8];
    static struct end ends[BRUIT_LINKS_MAX];
    (void)state;
    for (unsigned i = 0; i < BRUIT_LINKS_MAX + 2; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%u", i);
        become(names[i]);
        if (i < BRUIT_LINKS_MAX)
            ends[i] = dialled();
    }
    assert_int_equal(bruit_host_link_open(host_now(), them()), BRUIT_EFULL);
    uint64_t connections = w->connections;
    invite("m64", "n0", 0);
    assert_int_equal(w->connections, connections);
    for (unsigned i = 0; i < 3; i++) {
        bruit_host_link_close(host_now(), bruit_member_find(engine, bruit_text(names[i])));
        pass(MS);
    }
    want_link();
    assert_true(!is_open(&ends[0]) && is_open(&ends[1]));
    invite("m64", "n0", 0);
    assert_true(!is_open(&ends[1]) && is_open(&ends[2]) && w->connections == connections + 2);
}

/* ---- wanting and ending ---- */

static void test_a_link_ends_ten_seconds_after_the_last_want(void **state)
{
    struct bruit_link link;
    (void)state;
    struct end e = linked();
    bruit_time since = w->now;
    pass(60 * S);
    want_link();
    EXPECT_FLAG(&e, BR_LINK_WANT, 1);
    say_flag(&e, BR_LINK_WANT, 0);
    pass(60 * S);
    assert_true(bruit_link_get(engine, 0, &link) && !bruit_link_get(engine, 1, &link));
    assert_true(link.is_up && !link.is_watch && link.node == them() && link.since == since);
    assert_true(link.bytes_in == 18 && link.bytes_out == w->lines[e.line].size && link.failures == 0);
    bruit_host_link_close(host_now(), them());
    pass(10 * S - 1);
    EXPECT_FLAG(&e, BR_LINK_WANT, 0);
    assert_true(is_open(&e));
    pass(1);
    EXPECT_FLAG(&e, BR_LINK_BYE, 2);
    expect_down(&e, BRUIT_ECLOSED);
    assert_true(time_until_dial(5 * S) == BRUIT_NEVER);
}

static void test_a_bye_is_not_answered_and_says_whether_all_was_unread(void **state)
{
    (void)state;
    for (uint8_t reason = 0; reason <= 2; reason++) {
        struct end e = linked();
        say_flag(&e, BR_LINK_BYE, reason);
        expect_down(&e, reason == 2 ? 0 : BRUIT_ECLOSED);
        EXPECT(&e, BR_LINK_BYE, 0);
    }
}

static void test_a_want_ends_with_the_member_or_without_its_module(void **state)
{
    struct bruit_link link;
    (void)state;
    struct end e = dialled();
    peer_dead(peer, "z", 1, "z");
    assert_int_equal(peer_send(peer), 0);
    pass(0);
    EXPECT_FLAG(&e, BR_LINK_BYE, 0);
    expect_down(&e, BRUIT_ECLOSED);
    assert_false(bruit_host_can_link(told.host, them()) || bruit_link_get(engine, 0, &link));
    become("y");
    hello.channels = bruit_text("\5\5other");
    e = dialled();
    assert_true(told.downs == 1 && told.error == BRUIT_ENOENT && told.ups == 1);
    EXPECT_FLAG(&e, BR_LINK_WANT, 0);
    assert_int_equal(bruit_host_link_open(host_now(), them()), BRUIT_ENOENT);
    assert_int_equal(send_message(1), BRUIT_ENOENT);
}

/* ---- records ---- */

static void test_bad_records_end_the_link(void **state)
{
    static const struct {
        size_t size;
        uint8_t bytes[16];
    } records[] = {
        {4, {0, 0, 0, 0}},
        {4, {0, 0, 0xff, 0xfd}},
        {4, {2, 0, 0, 1}},
        {7, {0, 0, 0, 3, BR_LINK_LAST, THEIR_CHANNEL, 0}},
        {8, {0, 0, 0, 4, BR_LINK_LAST, THEIR_CHANNEL + 1, 0, 0}},
        {8, {0, 0, 0, 4, BR_LINK_LAST, BR_LINK_CHANNELS_MAX, 0, 0}},
        {11, {0, 0, 0, 7, BR_LINK_CREDIT, THEIR_CHANNEL, 0, 3}},
        {12, {0, 0, 0, 8, BR_LINK_CREDIT, THEIR_CHANNEL, 0, 4, 0, 0, 0, 1}},
        {12, {0, 0, 0, 8, BR_LINK_RECEIPT, 0, 0, 4}},
        {13, {0, 0, 0, 9, BR_LINK_RECEIPT, 0, 0, 5, 0, 0, 0, 2}},
    };
    (void)state;
    for (size_t i = 0; i < sizeof records / sizeof records[0]; i++) {
        struct end e = linked();
        write_bytes(&e, records[i].bytes, records[i].size);
        expect_down(&e, BRUIT_EFORMAT);
        assert_int_equal(drops(BRUIT_DROP_MALFORMED), i + 1);
    }
    struct end e = linked();
    write_bytes(&e, (const uint8_t[]){1, 0, 0, 4, BR_LINK_LAST, THEIR_CHANNEL, 0, 0}, 8);
    expect_down(&e, BRUIT_EFORMAT);
    assert_int_equal(drops(BRUIT_DROP_SEALED_WITHOUT_KEYS), 1);
    e = greeted();
    say_message(&e, 1);
    assert_false(is_open(&e));
    e = greeted();
    say(&e, BR_LINK_RESUME, 0, filler, 10);
    assert_true(!is_open(&e) && drops(BRUIT_DROP_MALFORMED) == 12 && told.messages == 0);
}

static void test_frames_that_do_not_apply_are_skipped(void **state)
{
    (void)state;
    struct end e = greeted();
    say_number(&e, BR_LINK_RECEIPT, 9, 1);
    say_flag(&e, BR_LINK_WANT, 1);
    say(&e, FRAME_TYPES, 99, filler, BR_LINK_RECORD_MAX - 2 * BR_LINK_HEAD_SIZE);
    say_resume(&e, e.id, 0, 1 << THEIR_CHANNEL);
    pass(5 * S);
    EXPECT(&e, BR_LINK_RECEIPT, 0);
    assert_true(told.ups == 1 && told.downs == 0 && world_drops(w, 0) == 0);
}

static void test_nothing_behind_a_bye_is_read(void **state)
{
    (void)state;
    struct end e = linked();
    write_bytes(&e, (const uint8_t[]){0, 0, 0, 8, BR_LINK_BYE, 0, 0, 0, BR_LINK_LAST, THEIR_CHANNEL, 0, 0, 0, 0, 0, 0},
                16);
    expect_down(&e, BRUIT_ECLOSED);
    assert_true(told.messages == 0 && world_drops(w, 0) == 0);
}

static void test_a_message_has_at_most_the_size_of_its_channel(void **state)
{
    (void)state;
    struct end e = linked();
    assert_int_equal(send_message(MESSAGE_MAX + 1), BRUIT_ETOOBIG);
    assert_int_equal(send_message(MESSAGE_MAX), 0);
    EXPECT(&e, BR_LINK_PIECE, MESSAGE_MAX / 16384);
    for (size_t more = 0; more <= 1; more++) {
        say(&e, BR_LINK_PIECE, THEIR_CHANNEL, filler, 0);
        say(&e, BR_LINK_PIECE, THEIR_CHANNEL, filler, MESSAGE_MAX / 2);
        say_message(&e, MESSAGE_MAX / 2 + more);
        assert_true(told.messages == 1 && told.size == MESSAGE_MAX);
    }
    expect_down(&e, BRUIT_EFORMAT);
    assert_int_equal(drops(BRUIT_DROP_LINK_OVERRUN), 1);
    assert_true(engine->core.counters.user_in == 1 && engine->core.counters.user_bytes_in == MESSAGE_MAX);
}

/* ---- credit ---- */

static void test_credit_is_renewed_by_quarters_unless_the_module_pauses(void **state)
{
    (void)state;
    struct end e = linked();
    for (unsigned i = 0; i < 16; i++) {
        EXPECT(&e, BR_LINK_CREDIT, 0);
        say_message(&e, PIECE);
    }
    EXPECT_NUMBER(&e, BR_LINK_CREDIT, CREDIT / 4);
    EXPECT_NUMBER(&e, BR_LINK_RECEIPT, e.records_sent);
    for (unsigned round = 0; round < 2; round++) {
        bruit_host_link_pause(host_now(), them(), true);
        for (unsigned i = 0; i < 64; i++)
            say_message(&e, PIECE);
        EXPECT(&e, BR_LINK_CREDIT, 0);
        if (round > 0)
            break;
        bruit_host_link_pause(host_now(), them(), false);
        pass(0);
        EXPECT_NUMBER(&e, BR_LINK_CREDIT, CREDIT);
    }
    assert_true(is_open(&e));
    say_message(&e, 0);
    expect_down(&e, BRUIT_EFORMAT);
    assert_int_equal(drops(BRUIT_DROP_LINK_OVERRUN), 1);
}

static void test_a_sender_needs_credit_and_receipts(void **state)
{
    (void)state;
    struct end e = linked();
    unsigned sent = 0;
    while (send_message(PIECE) == 0)
        sent++;
    assert_int_equal(sent, (CREDIT + BRUIT_LINK_QUEUE_MAX) / 16384);
    EXPECT(&e, BR_LINK_LAST, 64);
    say_number(&e, BR_LINK_CREDIT, 7 * 16384, 0);
    EXPECT(&e, BR_LINK_LAST, 0);
    say_number(&e, BR_LINK_RECEIPT, 2, 0);
    EXPECT(&e, BR_LINK_LAST, 1);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    EXPECT(&e, BR_LINK_LAST, 6);
    say_number(&e, BR_LINK_CREDIT, 16383, 0);
    EXPECT(&e, BR_LINK_LAST, 0);
    assert_int_equal(told.writables, 0);
    say_number(&e, BR_LINK_CREDIT, 1, 0);
    EXPECT(&e, BR_LINK_LAST, 1);
    assert_int_equal(told.writables, 1);
    say_number(&e, BR_LINK_CREDIT, CREDIT, 0);
    EXPECT(&e, BR_LINK_LAST, 8);
    assert_true(told.writables == 1 && is_open(&e));
}

/* ---- receipts and stalls ---- */

static void test_one_receipt_covers_a_second(void **state)
{
    (void)state;
    struct end e = linked();
    say_message(&e, 1);
    pass(100 * MS - 1);
    say_message(&e, 1);
    assert_int_equal(send_message(1), 0);
    pass(900 * MS);
    EXPECT(&e, BR_LINK_RECEIPT, 0);
    pass(1);
    EXPECT_NUMBER(&e, BR_LINK_RECEIPT, 3);
    assert_int_equal(e.payloads[BR_LINK_RECEIPT][4], 0);
    say_message(&e, 1);
    pass(100 * MS);
    assert_int_equal(send_message(1), 0); /* a receipt that has waited goes along */
    EXPECT_NUMBER(&e, BR_LINK_RECEIPT, 4);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    assert_true(time_until_dial(10 * S) == BRUIT_NEVER);
    EXPECT(&e, BR_LINK_RECEIPT, 0);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 1);
    EXPECT_NUMBER(&e, BR_LINK_RECEIPT, 6);
    write_bytes(&e, (const uint8_t[]){0, 0, 1, 0, 0}, 5); /* a record on a slow path */
    pass(S);
    EXPECT_NUMBER(&e, BR_LINK_RECEIPT, 6);
}

static void test_the_receipt_of_an_unhurried_message_may_take_three_seconds(void **state)
{
    (void)state;
    struct end e = linked();
    say(&e, BR_LINK_NOTE, THEIR_CHANNEL, filler, 1);
    pass(3 * S - 1);
    EXPECT(&e, BR_LINK_RECEIPT, 0);
    pass(1);
    EXPECT(&e, BR_LINK_RECEIPT, 1);
    for (size_t size = 16384; size <= 16385; size++) { /* only a message of one piece */
        assert_int_equal(bruit_host_link_send_unhurried(host_now(), them(), br_bytes(filler, size)), 0);
        pass(S);
        EXPECT(&e, BR_LINK_NOTE, size == 16384);
        say_flag(&e, BR_LINK_WANT, 1);
        assert_int_equal(time_until_dial(20 * S), size == 16384 ? 4500 * MS : 2500 * MS);
        say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    }
}

static void test_a_link_that_nobody_wants_ends_after_its_last_message(void **state)
{
    (void)state;
    struct end e = linked();
    say_flag(&e, BR_LINK_WANT, 0);
    pass(5 * S);
    assert_int_equal(bruit_host_link_send_unhurried(host_now(), them(), br_bytes(filler, 1)), 0);
    pass(0);
    EXPECT(&e, BR_LINK_NOTE, 1);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    pass(10 * S - 1);
    assert_true(is_open(&e));
    pass(1);
    expect_down(&e, BRUIT_ECLOSED);
}

static void test_a_link_stalls_in_silence_and_recovers_with_any_byte(void **state)
{
    (void)state;
    struct end e = linked();
    assert_int_equal(send_message(1), 0);
    pass(S);
    assert_int_equal(send_message(1), 0);
    assert_int_equal(time_until_dial(5 * S), 1500 * MS);
    struct end replacement = accepted();
    assert_true(time_until_dial(3 * S) == BRUIT_NEVER);
    say_number(&e, BR_LINK_RECEIPT, 2, 0);
    assert_false(is_open(&replacement));
    assert_int_equal(time_until_dial(5 * S), 2500 * MS);
    pass(10 * S - 1);
    assert_int_equal(told.downs, 0);
    pass(1);
    expect_down(&e, BRUIT_ETIMEOUT);
}

static void test_a_new_hello_makes_us_show_that_the_old_link_works(void **state)
{
    (void)state;
    struct end e = linked();
    struct end newer = greeted();
    EXPECT(&e, BR_LINK_RECEIPT, 1);
    assert_true(is_open(&e));
    say_flag(&newer, BR_LINK_WANT, 1);
    expect_down(&e, BRUIT_ERESET);
    assert_int_equal(told.ups, 2);
}

/* n0 has sent three messages, and has read half of one. */
static struct end interrupted(void)
{
    struct end e = linked();
    say(&e, BR_LINK_PIECE, THEIR_CHANNEL, filler, 40);
    for (size_t size = 100; size <= 300; size += 100)
        assert_int_equal(send_message(size), 0);
    return e;
}

static void expect_resumed(struct end *e, const struct end *older)
{
    EXPECT(e, BR_LINK_RESUME, 1);
    const uint8_t *resume = e->payloads[BR_LINK_RESUME];
    assert_true(br_load_u32(resume + 1) == older->id && br_load_u32(resume + 5) == 2);
    assert_int_equal(br_load_u16(resume + 9), 1u | 1u << w->config.module_count); /* ours, and the courier's */
    assert_int_equal(e->cost, 204 + 304);
    say_message(e, 2);
    assert_true(told.size == 42 && told.ups == 1 && told.downs == 0 && !is_open(older));
}

static void test_a_channel_resumes_when_they_dial(void **state)
{
    (void)state;
    struct end older = interrupted();
    struct end e = greeted();
    say_resume(&e, older.id, 2, 1 << THEIR_CHANNEL);
    expect_resumed(&e, &older);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    pass(20 * S);
    assert_true(is_open(&e));
}

static void test_a_channel_resumes_when_we_dial(void **state)
{
    (void)state;
    struct end older = interrupted();
    (void)time_until_dial(5 * S);
    struct end e = answered();
    say_message(&older, 7); /* too late: n0 has said what it has read */
    world_line_close(w, &w->lines[older.line], BRUIT_ERESET);
    say_resume(&e, older.id, 2, 1 << THEIR_CHANNEL);
    expect_resumed(&e, &older);
    assert_int_equal(told.messages, 1);
}

static void test_a_channel_begins_anew_unless_both_continue_the_same_link(void **state)
{
    (void)state;
    struct end older = interrupted();
    for (unsigned i = 0; i < 2; i++) {
        struct end e = greeted();
        say_resume(&e, older.id + 2 * i, 2, i == 0 ? 1 : 1 << THEIR_CHANNEL);
        expect_down(&older, BRUIT_ERESET);
        EXPECT(&e, BR_LINK_LAST, 0);
        assert_int_equal(told.ups, 2 + i);
        older = e;
    }
    assert_int_equal(send_message(1), 0);
    (void)time_until_dial(5 * S);
    struct end e = answered();
    say_resume(&e, older.id + 2, 0, 1 << THEIR_CHANNEL);
    assert_true(!is_open(&e) && told.ups == 3);
}

/* ---- invitations ---- */

static void test_a_dial_that_hangs_invites_with_doubling_pauses(void **state)
{
    (void)state;
    want_link();
    for (bruit_time pause = 300 * MS; pause <= 4800 * MS; pause *= 2) {
        assert_int_equal(invitations_in(pause - 1), 0);
        assert_int_equal(invitations_in(1), 1);
    }
    pass(700 * MS);
    assert_true(told.downs == 1 && told.error == BRUIT_ETIMEOUT);
}

static void test_a_refused_dial_waits_for_the_guest(void **state)
{
    (void)state;
    for (unsigned restarts = 0; restarts < 2; restarts++) {
        want_link();
        world_line_close(w, world_line_to(w, &peer->addr), BRUIT_EREFUSED);
        assert_int_equal(invitations_in(0), 1);
        assert_int_equal(invitations_in(200 * MS), 1);
        peer_alive(peer, 1 + restarts);
        assert_int_equal(restarts == 0 ? 0 : peer_send(peer), 0);
        pass(400 * MS - 1);
        assert_int_equal(told.downs, restarts);
        pass(1);
        assert_int_equal(told.error, restarts == 0 ? BRUIT_EREFUSED : BRUIT_ETIMEOUT);
        bruit_host_link_close(host_now(), them());
        (void)invitations_in(0);
    }
}

/* The member refuses our dial, and dials us instead. Returns whether the engine reports this to the operator. */
static bool is_guest_reported(void)
{
    want_link();
    world_line_close(w, world_line_to(w, &peer->addr), BRUIT_EREFUSED);
    expect_refusal(BR_LINK_WELCOME);
    return world_traced(w, 0, "could not be dialled") > 0;
}

static void test_an_inviter_whose_dial_was_only_slow_is_not_reported(void **state)
{
    (void)state;
    for (unsigned is_blocked = 0; is_blocked < 2; is_blocked++) {
        become(is_blocked ? "x" : "y");
        invite(is_blocked ? "x" : "y", "n0", 0);
        struct end ours = accepted();
        if (!is_blocked)
            expect_refusal(BR_LINK_CROSSED);
        say_hello(&ours);
        say_flag(&ours, BR_LINK_WANT, 1);
        assert_int_equal(world_traced(w, 0, "could not dial this member"), is_blocked);
    }
}

static void test_a_member_that_cannot_be_dialled_is_reported(void **state)
{
    (void)state;
    assert_true(is_guest_reported());
}

static void test_a_member_that_restarts_is_not_reported(void **state)
{
    (void)state;
    br_process_expect_restart(&engine->core, them());
    assert_false(is_guest_reported());
}

static void test_an_invitation_makes_us_dial_a_live_member_once(void **state)
{
    (void)state;
    become("gone");
    peer_dead(peer, "gone", 1, "z");
    hello.from = bruit_text("z");
    invite("gone", "n0", 0);
    invite("nobody", "n0", 0);
    invite("n0", "n0", 0);
    invite("z", "n1", 0);
    invite("", "n0", 0);
    assert_true(w->connections == 0 && drops(BRUIT_DROP_MALFORMED) == 1);
    invite("z", "n0", 0);
    invite("z", "n0", 0);
    assert_true(invitations_in(2 * S) == 0 && w->connections == 1);
    struct end e = answered();
    say_flag(&e, BR_LINK_WANT, 1);
    invite("z", "n0", e.id + 2); /* perhaps it has lost this link */
    EXPECT(&e, BR_LINK_RECEIPT, 1);
    assert_int_equal(e.payloads[BR_LINK_RECEIPT][4], 1);
    assert_int_equal(time_until_dial(5 * S), 1500 * MS);
    say_number(&e, BR_LINK_RECEIPT, e.records_read, 0);
    invite("z", "n0", e.id);
    assert_int_equal(w->connections, 3);
    struct br_link_invitation invitation;
    size_t at = 0;
    assert_int_equal(invitations_in(300 * MS), 1);
    assert_int_equal(br_link_invitation_decode(&invitation, peer_next(peer, BR_LINK, &at)->body), 0);
    assert_int_equal(invitation.stalled, e.id);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_hello_is_refused_with_its_reason),
        TEST(test_the_limits_of_a_hello),
        TEST(test_a_data_link_without_receipts_is_refused_whoever_dials),
        TEST(test_our_hello_says_who_we_are_and_what_we_know),
        TEST(test_a_bad_answer_ends_the_dial_with_its_reason),
        TEST(test_the_pause_between_dials_doubles_until_a_link_lasts),
        TEST(test_of_two_dials_that_of_the_smaller_name_wins_unless_it_hangs),
        TEST(test_a_link_that_is_never_confirmed_ends_unseen),
        TEST(test_a_full_table_gives_up_its_oldest_idle_link),
        TEST(test_idle_links_make_room_for_dials),
        TEST(test_a_link_ends_ten_seconds_after_the_last_want),
        TEST(test_a_bye_is_not_answered_and_says_whether_all_was_unread),
        TEST(test_a_want_ends_with_the_member_or_without_its_module),
        TEST(test_bad_records_end_the_link),
        TEST(test_frames_that_do_not_apply_are_skipped),
        TEST(test_nothing_behind_a_bye_is_read),
        TEST(test_a_message_has_at_most_the_size_of_its_channel),
        TEST(test_credit_is_renewed_by_quarters_unless_the_module_pauses),
        TEST(test_a_sender_needs_credit_and_receipts),
        TEST(test_one_receipt_covers_a_second),
        TEST(test_the_receipt_of_an_unhurried_message_may_take_three_seconds),
        TEST(test_a_link_that_nobody_wants_ends_after_its_last_message),
        TEST(test_a_link_stalls_in_silence_and_recovers_with_any_byte),
        TEST(test_a_new_hello_makes_us_show_that_the_old_link_works),
        TEST(test_a_channel_resumes_when_they_dial),
        TEST(test_a_channel_resumes_when_we_dial),
        TEST(test_a_channel_begins_anew_unless_both_continue_the_same_link),
        TEST(test_a_dial_that_hangs_invites_with_doubling_pauses),
        TEST(test_a_refused_dial_waits_for_the_guest),
        TEST(test_an_inviter_whose_dial_was_only_slow_is_not_reported),
        TEST(test_a_member_that_cannot_be_dialled_is_reported),
        TEST(test_a_member_that_restarts_is_not_reported),
        TEST(test_an_invitation_makes_us_dial_a_live_member_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
