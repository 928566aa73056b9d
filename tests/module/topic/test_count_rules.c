/* The counts and warnings of a member that stops, on both sides (docs/spec/wire/topics.md#graceful-shutdown). */
#include "module/topic/state.h"
#include "support/peer.h"

#include "module/topic/neighbours.h"

#include <stdio.h>

#define HEAD "\xb3\x02n0" /* of n0's counts */

/* ---- the member that stops ---- */

/* The datagrams with counts that one neighbour has got. */
static struct counts {
    unsigned datagrams, lasts, taken_back, warnings, warnings_taken_back;
    size_t size_max;
    bruit_time at[8];
} counts[4];

static bool note_counts(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    const uint8_t *head = memmem(packet.data, packet.size, HEAD, strlen(HEAD));
    struct counts *c = &counts[to];
    struct br_topic_frame frame;
    struct br_reader in;
    if (from != 0 || head == NULL)
        return true;
    size_t size = packet.size - (size_t)(head - packet.data);
    unsigned warnings = c->warnings + c->warnings_taken_back;
    br_reader_init(&in, br_bytes(head + strlen(HEAD), size - strlen(HEAD)));
    while (br_reader_left(&in) > 0 && br_topic_frame_decode(&frame, br_read_bytes(&in, br_read_u16(&in)))) {
        assert_int_equal(frame.has_names, frame.feed != 0 && frame.have.is_last);
        if (frame.feed == 0)
            ++*(frame.have.is_last ? &c->warnings : &c->warnings_taken_back);
        else
            ++*(frame.have.is_last ? &c->lasts : &c->taken_back);
    }
    if (c->warnings + c->warnings_taken_back > warnings)
        return true;
    if (c->datagrams < 8)
        c->at[c->datagrams] = world->now;
    c->datagrams++;
    c->size_max = size > c->size_max ? size : c->size_max;
    return true;
}

static void stop(void)
{
    memset(counts, 0, sizeof counts);
    w->passes = note_counts;
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    world_settle(w, 0);
}

/* With names of this size, five counts fill a datagram. */
static void publish_feeds(unsigned count)
{
    char name[221];
    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "%0220u", i);
        assert_int_equal(bruit_topic_publish(engine, bruit_text(name), br_bytes(payload, 2000), w->now), 0);
    }
}

static unsigned hear_warnings(uint32_t node, bool stand)
{
    struct br_topic_frame frame;
    unsigned count = 0;
    for (struct bruit_bytes message; puppet_hear(w, node, &message);)
        count += br_topic_frame_decode(&frame, message) && frame.type == BR_TOPIC_HAVE && frame.feed == 0 &&
                 frame.have.is_last == stand;
    return count;
}

static void test_counts_go_six_times_with_doubling_pauses_to_those_that_stay(void **state)
{
    (void)state;
    begin(3);
    HELLO(3, .wants = true, .is_stopping = true);
    publish(2000);
    stop();
    world_run(w, 2 * S);
    assert_true(counts[1].datagrams == 6 && counts[1].lasts == 6 && counts[1].warnings == 0);
    for (unsigned pass = 1; pass < 6; pass++)
        assert_in_range(counts[1].at[pass] - counts[1].at[pass - 1], 10 * MS << pass, (10 * MS << pass) + 10 * MS);
    assert_int_equal(counts[3].datagrams, 0);
}

static void test_a_count_is_taken_back_where_it_went_when_an_heir_has_the_feed(void **state)
{
    (void)state;
    begin(2);
    publish(2000);
    stop();
    world_run(w, 50 * MS);
    assert_true(counts[2].lasts > 0 && counts[2].taken_back == 0 && hear(2).have.is_last);
    HELLO(1, .wants = true, .is_heir = true);
    HAVE(1, .offer = AT(1), .kept = 1);
    unsigned lasts = counts[2].lasts;
    assert_true(has_stopped());
    struct heard heard = hear(2);
    assert_true(counts[2].taken_back > 0 && counts[2].lasts == lasts && heard.haves > 0 && !heard.have.is_last);
}

static void test_counts_go_in_16_datagrams_at_once_then_in_one_every_10_ms_and_in_128_in_all(void **state)
{
    (void)state;
    begin(1);
    publish_feeds(30 * 5);
    stop();
    world_run(w, 5 * MS);
    assert_true(counts[1].datagrams == 16 && counts[1].lasts == 16 * 5 && counts[1].size_max <= 1400);
    world_run(w, 100 * MS);
    assert_int_equal(counts[1].datagrams, 16 + 10);
    world_run(w, 2500 * MS);
    assert_int_equal(counts[1].datagrams, 128);
    assert_int_equal(hear_warnings(1, true), 1);
    assert_in_range(counts[1].warnings, 2, 10);
}

static void test_a_warning_is_taken_back_only_when_no_count_is_due(void **state)
{
    struct bruit_topic_feed next;
    (void)state;
    begin(2);
    publish_feeds(17 * 5);
    stop();
    HELLO(1, .wants = true, .is_heir = true);
    for (size_t i = 0; bruit_topic_feed_get(engine, i, &next); i++) {
        assert_int_equal(counts[2].warnings_taken_back, 0);
        say(1, (struct br_topic_frame){.type = BR_TOPIC_HAVE, .feed = next.id, .have = {.offer = AT(1), .kept = 1}});
    }
    assert_true(has_stopped());
    assert_true(counts[2].warnings_taken_back > 0 && hear_warnings(2, false) == 1);
}

/* ---- its neighbours ---- */

static void say_counts(const char *sender, struct br_topic_frame frame, size_t missing)
{
    uint8_t bytes[200], have[100];
    struct br_writer out, have_out;
    struct peer *peer = peer_new(w, 0, "p", 1);
    frame.type = BR_TOPIC_HAVE;
    frame.has_names = frame.feed != 0;
    frame.life = life;
    frame.publisher = bruit_text(publisher);
    frame.topic = bruit_text(topic);
    br_writer_init(&have_out, have, sizeof have);
    br_topic_frame_encode(&have_out, &frame);
    br_writer_init(&out, bytes, sizeof bytes);
    br_write_u8(&out, BR_USER);
    br_write_u8(&out, 0xb3);
    br_write_u8(&out, (uint8_t)strlen(sender));
    br_write_bytes(&out, bruit_text(sender));
    br_write_u16(&out, (uint16_t)(br_writer_size(&have_out) - missing));
    br_write_bytes(&out, br_bytes(have, br_writer_size(&have_out) - missing));
    peer_raw(peer, br_writer_bytes(&out));
    assert_int_equal(peer_send(peer), 0);
    peer_free(peer);
}

static void say_warning(const char *sender, bool stands)
{
    say_counts(sender, (struct br_topic_frame){.have = {.is_last = stands}}, 0);
}

static void let_leave(uint32_t node)
{
    world_leave(w, node, S);
    assert_true(world_wait_state(w, 0, node, BRUIT_LEFT, 5 * S));
    world_run(w, 2 * S);
}

static void test_a_count_outside_a_session_is_a_gap_when_its_sender_is_gone(void **state)
{
    (void)state;
    begin_without_sessions(2);
    say_counts("n1", (struct br_topic_frame){.feed = THEIRS, .have = {.offer = AT(3), .is_last = true}}, 0);
    say_counts("n2", (struct br_topic_frame){.feed = THEIRS, .have = {.offer = AT(2), .is_last = true}}, 0);
    let_leave(2);
    assert_true(is_all_read());
    let_leave(1);
    expect_gap(BRUIT_GAP_EXPIRED, 1, 3);
}

static void test_counts_that_are_damaged_or_from_no_other_member_are_ignored(void **state)
{
    const struct br_topic_frame count = {.feed = THEIRS, .have = {.offer = AT(3), .is_last = true}};
    (void)state;
    begin(1);
    uint64_t drops = world_drops(w, 0);
    say_counts("n0", count, 0);
    say_counts("nobody", count, 0);
    assert_int_equal(world_drops(w, 0), drops);
    say_counts("n1", count, 1);
    assert_true(world_drops(w, 0) == drops + 1 && stats().feeds == 0);
}

static void test_a_warning_is_one_notice_when_its_sender_is_gone_unless_it_was_taken_back(void **state)
{
    (void)state;
    begin(3);
    say_warning("n1", true);
    say_warning("n2", true);
    say_warning("n1", true);
    say_warning("n2", false);
    let_leave(2);
    assert_int_equal(stats().gaps, 0);
    let_leave(1);
    assert_int_equal(stats().gaps, 1);
    world_run(w, 10 * S);
    assert_true(stats().gaps == 1 && stats().feeds == 0);
}

static void test_a_warning_on_the_link_is_a_notice_when_a_successor_of_its_sender_greets(void **state)
{
    (void)state;
    begin(2);
    HELLO(1, .wants = true, .is_stopping = true);
    assert_true(hear(1).hello.is_heir);
    feed = 0;
    say(1, (struct br_topic_frame){.type = BR_TOPIC_HAVE, .have = {.is_last = true}});
    HELLO(1, .wants = true, .is_stopping = true);
    expect_silence(1);
    HELLO(1, .is_first = true, .wants = true, .is_stopping = true);
    HELLO(2, .is_first = true, .wants = true);
    world_run(w, 2 * S);
    assert_int_equal(stats().gaps, 0);
    HELLO(1, .is_first = true, .wants = true);
    world_run(w, 2 * S);
    assert_int_equal(stats().gaps, 1);
}

static void test_a_count_without_names_about_an_unknown_feed_is_ignored(void **state)
{
    uint8_t bytes[100];
    struct br_writer out;
    (void)state;
    begin(1);
    struct peer *peer = peer_new(w, 0, "p", 1);
    br_writer_init(&out, bytes, sizeof bytes);
    br_write_bytes(&out, br_bytes("\x08\xb3\x02n1\0\0", 7));
    br_topic_frame_encode(&out, &(struct br_topic_frame){.type = BR_TOPIC_HAVE, .feed = THEIRS});
    bytes[6] = (uint8_t)(br_writer_size(&out) - 7);
    uint64_t drops = world_drops(w, 0);
    peer_raw(peer, br_writer_bytes(&out));
    assert_int_equal(peer_send(peer), 0);
    peer_free(peer);
    assert_true(stats().feeds == 0 && world_drops(w, 0) == drops);
}

static void test_a_warning_that_we_cannot_follow_is_taken_to_stand(void **state)
{
    (void)state;
    begin_without_sessions(9);
    for (uint32_t node = 1; node <= 9; node++) {
        assert_int_equal(stats().gaps, 0);
        say_warning(w->nodes[node].name, true);
        world_run(w, 1100 * MS);
    }
    assert_int_equal(next_read().gap, BRUIT_GAP_UNKNOWN);
}

/* The gap would end what the child can fetch from us. */
static void test_the_gap_of_a_sender_that_is_gone_waits_ten_seconds_for_a_child_that_lags(void **state)
{
    (void)state;
    begin(2);
    puppet_pause(w, 2, true);
    ASK(2, BR_TOPIC_PUSH, 0);
    for (uint32_t index = 0; index < br_topic_piece_count(4000000); index++)
        send_piece(1, 1, 4000000, index);
    assert_int_equal(next_read().number, 1);
    say_counts("n1", (struct br_topic_frame){.feed = THEIRS, .have = {.offer = AT(3), .is_last = true}}, 0);
    let_leave(1);
    world_run(w, 7 * S);
    assert_true(is_all_read());
    world_run(w, 1200 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
}

/* The sizes of names vary, so that the counts once fill a datagram to its last byte. */
static void test_counts_fill_a_datagram_as_far_as_it_has_room(void **state)
{
    char name[BRUIT_TOPIC_NAME_MAX + 1];
    size_t size_max = 0, room = 0;
    for (int size = 228; size <= 236; size++) {
        if (size > 228)
            end(state);
        begin(1);
        room = bruit_host_message_room(((struct br_topic *)bruit_engine_module(engine, &bruit_topic_module))->host);
        publish_feeds(4);
        for (int i = 0; i < 2; i++) {
            (void)snprintf(name, sizeof name, "%0*d", i == 0 ? 100 : size, i);
            assert_int_equal(bruit_topic_publish(engine, bruit_text(name), br_bytes(payload, 2000), w->now), 0);
        }
        stop();
        world_run(w, 5 * MS);
        assert_int_equal(counts[1].lasts, 6);
        size_max = counts[1].size_max > size_max ? counts[1].size_max : size_max;
    }
    assert_int_equal(size_max, room);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_counts_go_six_times_with_doubling_pauses_to_those_that_stay),
        TEST(test_a_count_is_taken_back_where_it_went_when_an_heir_has_the_feed),
        TEST(test_counts_go_in_16_datagrams_at_once_then_in_one_every_10_ms_and_in_128_in_all),
        TEST(test_a_warning_is_taken_back_only_when_no_count_is_due),
        TEST(test_a_count_outside_a_session_is_a_gap_when_its_sender_is_gone),
        TEST(test_counts_that_are_damaged_or_from_no_other_member_are_ignored),
        TEST(test_a_warning_is_one_notice_when_its_sender_is_gone_unless_it_was_taken_back),
        TEST(test_a_warning_on_the_link_is_a_notice_when_a_successor_of_its_sender_greets),
        TEST(test_a_count_without_names_about_an_unknown_feed_is_ignored),
        TEST(test_a_warning_that_we_cannot_follow_is_taken_to_stand),
        TEST(test_the_gap_of_a_sender_that_is_gone_waits_ten_seconds_for_a_child_that_lags),
        TEST(test_counts_fill_a_datagram_as_far_as_it_has_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
