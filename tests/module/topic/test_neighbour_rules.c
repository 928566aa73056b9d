/* docs/spec/wire/topics.md: the rings, and the exact times and fields of sessions, rounds and parents. */
#include "engine/engine.h"
#include "link/parts.h"
#include "module/topic/parts.h"

#include "module/topic/neighbours.h"

/* ---- rings ---- */

#define MEMBERS 20
#define BIT(node) (UINT32_C(1) << (node))

static uint64_t key_on_ring(uint32_t node, uint64_t ring)
{
    if (ring == 0) {
        const struct bruit_addr *addr = &w->nodes[node].addr;
        return (uint64_t)br_load_u32(addr->ip) << 32 | (uint64_t)addr->port << 16 | key_on_ring(node, 1) % 65536;
    }
    uint64_t x = UINT64_C(0xcbf29ce484222325);
    for (const char *c = w->nodes[node].name; *c != '\0'; c++)
        x = (x ^ (uint8_t)*c) * UINT64_C(0x100000001b3);
    x += ring * UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

/* The running member that is nearest to n0 on one side of a ring, apart from the `passed` ones. */
static uint32_t nearest(unsigned side, uint32_t passed)
{
    uint32_t best = 0;
    uint64_t least = UINT64_MAX;
    for (uint32_t node = 1; node < w->count; node++) {
        uint64_t distance = key_on_ring(node, side / 2) - key_on_ring(0, side / 2);
        distance = side % 2 == 0 ? distance : 0 - distance;
        if (w->nodes[node].engine != NULL && !(passed & BIT(node)) && distance < least) {
            least = distance;
            best = node;
        }
    }
    return best;
}

static uint32_t all_nearest(uint32_t passed)
{
    uint32_t set = 0;
    for (unsigned side = 0; side < 8; side++)
        set |= BIT(nearest(side, passed));
    return set;
}

/* Those whom n0's last hello has wanted. */
static uint32_t wanted(uint32_t before)
{
    uint32_t set = 0;
    for (uint32_t node = 1; node < w->count; node++) {
        if (w->nodes[node].engine == NULL)
            continue;
        struct heard heard = hear(node);
        if (heard.hellos > 0 ? heard.hello.wants : (before & BIT(node)) != 0)
            set |= BIT(node);
    }
    return set;
}

static void test_a_member_wants_the_nearest_on_both_sides_of_four_rings_while_others_go(void **state)
{
    (void)state;
    begin_without_sessions(MEMBERS);
    assert_int_equal(wanted(0), 0);
    publish(10);
    uint32_t set = wanted(0);
    for (unsigned side = 0; side < 8; side++) {
        assert_int_equal(set, all_nearest(0));
        uint32_t goes = nearest(side, 0);
        world_leave(w, goes, S);
        assert_true(world_wait_state(w, 0, goes, BRUIT_LEFT, 5 * S));
        world_run(w, 15 * MS);
        world_kill(w, goes);
        set = wanted(set);
    }
    assert_int_equal(set, all_nearest(0));
}

static void test_a_newcomer_that_is_nearer_takes_the_place_of_a_neighbour(void **state)
{
    (void)state;
    begin_without_sessions(9);
    publish(10);
    uint32_t set = wanted(0);
    puppets_start(w, &bruit_topic_module, MEMBERS);
    assert_int_equal(wanted(set), all_nearest(0));
    assert_int_equal(stats().neighbours_due, __builtin_popcount(all_nearest(0)));
}

static void test_behind_a_neighbour_that_is_full_the_next_one_is_wanted_too(void **state)
{
    (void)state;
    begin_without_sessions(MEMBERS);
    publish(10);
    uint32_t set = wanted(0), full = nearest(0, 0), detour = nearest(0, BIT(full));
    HELLO(full, .is_full = true);
    set = wanted(set);
    assert_int_equal(set, BIT(full) | all_nearest(BIT(full)));
    HELLO(detour, .is_full = true);
    set = wanted(set);
    assert_int_equal(set, BIT(full) | BIT(detour) | all_nearest(BIT(full) | BIT(detour)));
    HELLO(full, .is_first = true);
    HELLO(detour, .is_first = true);
    assert_int_equal(wanted(set), all_nearest(0));
}

static void test_detours_end_at_twelve_wanted_members(void **state)
{
    (void)state;
    begin_without_sessions(MEMBERS);
    publish(10);
    for (int round = 0; round < 3; round++)
        for (uint32_t node = 1; node <= MEMBERS; node++)
            HELLO(node, .is_full = true);
    assert_int_equal(stats().neighbours_due, 12);
}

/* The nearest of all sides come first, then the second nearest behind those that are full, and so on. */
static uint32_t first_twelve(uint32_t full)
{
    uint32_t set = 0, passed[8] = {0};
    for (unsigned turn = 0; turn < 3 * 8 && __builtin_popcount(set) < 12; turn++) {
        unsigned side = turn % 8;
        if ((passed[side] & ~full) == 0)
            passed[side] |= BIT(nearest(side, passed[side]));
        set |= passed[side];
    }
    return set;
}

static void test_the_wanted_members_follow_each_change_of_who_is_full(void **state)
{
    struct br_rng rng;
    uint32_t full = 0;
    (void)state;
    br_rng_init(&rng, 1, "full");
    begin_without_sessions(MEMBERS);
    publish(10);
    uint32_t set = wanted(0);
    for (int step = 0; step < 600; step++) {
        uint32_t node = 1 + (uint32_t)br_rng_below(&rng, MEMBERS);
        if (!(set & BIT(node)) || ((full & BIT(node)) && step % 3 != 0)) /* so that most are full */
            continue;
        full ^= BIT(node);
        HELLO(node, .is_first = !(full & BIT(node)), .is_full = (full & BIT(node)) != 0);
        set = wanted(set);
        assert_int_equal(set, first_twelve(full));
        for (node = 1; node <= MEMBERS; node++) /* n0 may forget what a released member has said */
            if (full & ~set & BIT(node))
                HELLO(node, .is_first = true);
        full &= set;
    }
}

static void test_a_member_that_stops_steps_over_others_that_stop(void **state)
{
    (void)state;
    begin_without_sessions(MEMBERS);
    publish(10);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    uint32_t stopping = 0, set = 0;
    for (unsigned side = 0; side < 8; side++) {
        uint32_t node = nearest(side, stopping);
        stopping |= BIT(node);
        HELLO(node, .is_first = true, .is_stopping = true);
        world_run(w, 2 * S); /* in all longer than a stop waits without progress */
        set = wanted(set);
        assert_int_equal(set, all_nearest(stopping));
    }
    assert_false(has_stopped());
}

static bruit_node slot_of(uint32_t node)
{
    return bruit_member_find(engine, bruit_text(w->nodes[node].name));
}

static void replace_link(uint32_t node)
{
    br_link_retire(&engine->links, br_links_find_up(&engine->links, slot_of(node), BR_LINK_DATA));
    world_settle(w, 0);
    world_run(w, 2 * S);
    assert_non_null(br_links_find_up(&engine->links, slot_of(node), BR_LINK_DATA));
}

static void test_a_new_link_does_not_bring_back_a_member_that_a_stop_has_stepped_over(void **state)
{
    (void)state;
    begin_without_sessions(MEMBERS);
    publish(10);
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    uint32_t node = nearest(0, 0);
    HELLO(node, .is_first = true, .is_stopping = true);
    world_run(w, 100 * MS);
    uint32_t set = wanted(0);
    replace_link(node);
    assert_int_equal(wanted(set), all_nearest(BIT(node)));
}

static void test_a_new_link_brings_back_a_member_that_seemed_to_lack_the_module(void **state)
{
    (void)state;
    begin_without_sessions(MEMBERS);
    publish(10);
    uint32_t set = wanted(0), node = nearest(0, 0);
    br_topic_set_lacks(bruit_engine_module(engine, &bruit_topic_module), slot_of(node), true);
    world_run(w, S);
    set = wanted(set);
    assert_int_equal(set, all_nearest(BIT(node)));
    replace_link(node);
    assert_int_equal(wanted(set), all_nearest(0));
}

static void test_a_member_whose_link_is_up_without_the_channel_is_stepped_over_at_once(void **state)
{
    static const struct bruit_module *const other = &bruit_direct_module;
    uint32_t request;
    (void)state;
    begin_without_sessions(MEMBERS);
    w->config.modules = &other;
    uint32_t node = world_add(w);
    assert_true(world_start(w, node) == 0 && world_join(w, node, 0) == 0 && world_wait_all_alive(w, 10 * S));
    assert_true(all_nearest(0) & BIT(node));
    assert_true(bruit_direct_send(w->nodes[node].engine, bruit_text("n0"), bruit_text("x"), S, &request, w->now) == 0);
    world_settle(w, node);
    world_run(w, 50 * MS);
    publish(10);
    world_run(w, 15 * MS);
    world_kill(w, node);
    assert_int_equal(wanted(0), all_nearest(0));
}

/* ---- sessions ---- */

static void test_a_hello_is_repeated_exactly_five_seconds_after_the_last_or_a_refusal(void **state)
{
    (void)state;
    begin_without_sessions(1);
    bruit_time first = w->now;
    publish(10);
    expect_frame_at(first + 5 * S);
    HELLO(1, .is_first = true);
    HELLO(1, .is_full = true);
    assert_int_equal(stats().neighbours, 0);
    world_run(w, S);
    expect_frame_at(said_at + 5 * S);

    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 20 * S, S, w->now), 0);
    for (int refusals = 0; refusals < 60; refusals++) { /* each is a sign of life of an heir */
        HELLO(1, .is_full = true);
        expect_frame_at(said_at + 200 * MS);
    }
    assert_false(has_stopped());
}

static void test_the_places_of_ended_sessions_are_used_again(void **state)
{
    (void)state;
    begin_without_sessions(1);
    for (int round = 0; round < 2 * BR_TOPIC_PEERS_MAX; round++) {
        HELLO(1, .is_first = true, .wants = true);
        assert_int_equal(stats().neighbours, 1);
        HELLO(1, .is_first = round % 2 == 0);
        assert_int_equal(stats().neighbours, 0);
    }
}

static void test_each_notice_is_reported_1010_ms_after_its_time_and_told_to_guests(void **state)
{
    (void)state;
    begin(12);
    HELLO(1, .wants = true, .has_notice = true, .notice_age = 500 * MS);
    for (uint32_t node = 1; node <= 12; node++)
        assert_int_equal(hear(node).hello.notice_age, 500 * MS);
    world_run(w, 500 * MS);
    HELLO(1, .wants = true, .has_notice = true); /* more than a second later, and the first is not reported yet */
    assert_int_equal(stats().gaps, 1);
    assert_begins_at(said_at + 1010 * MS, stats().gaps == 2);
}

static void test_frames_beyond_the_limits_of_their_fields_are_malformed(void **state)
{
    (void)state;
#define ID "\0\0\0\0\0\0\0\1"
#define FRAME(text) {(const uint8_t *)(text), sizeof(text) - 1}
    static const struct bruit_bytes malformed[] = {
        FRAME("\x03" ID "\x00\x00\x01"),         /* the number 0 */
        FRAME("\x03" ID "\x01\x00\x02xy"),       /* a byte behind a piece */
        FRAME("\x03" ID "\x01\x00\xc2\x7f\x02"), /* the third of two pieces */
        FRAME("\x03" ID "\x01\x00\x82\x80\x80\x04\x82\x04"
              "0123456789012345678901234567890123456789"),
        FRAME("\x02" ID "\x00\x80\x08\x02\x00\x00"),                                 /* keeps more than it offers */
        FRAME("\x82" ID ID "\x00\x01t\x00\x00\x00\x00\x00"),                         /* no publisher */
        FRAME("\x82" ID ID "\x01p\x00\x00\x00\x00\x00\x00"),                         /* no topic */
        FRAME("\x02" ID "\x00\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02\x00\x00\x00"), /* 2^64 */
    };
    const struct bruit_bytes last = FRAME("\x02" ID "\x00\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01\x00\x00\x00");
    struct br_topic_frame frame;
    begin(1);
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++) {
        puppet_say(w, 1, malformed[i]);
        assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_MALFORMED], i + 1);
    }
    assert_true(br_topic_frame_decode(&frame, last));
    assert_int_equal(frame.have.offer, AT(BR_TOPIC_NUMBER_MAX));
}

/* ---- announcements ---- */

static void test_a_member_joins_a_round_within_120_ms_of_its_own_turn(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    send_piece(1, 2, 10, 0);
    bruit_time changed_at = said_at; /* the turn is 220 to 250 ms later */
    world_run_until(w, changed_at + 95 * MS);
    HAVE(1, .offer = AT(2), .kept = 2);
    world_run_until(w, changed_at + 130 * MS);
    expect_silence(2);
    HAVE(1, .offer = AT(2), .kept = 2);
    world_run(w, 2 * MS);
    assert_int_equal(hear(2).have.offer, AT(2));
}

static void test_ages_leave_as_they_came_plus_the_time_that_we_had_them(void **state)
{
    (void)state;
    begin(2);
    configure(S, 65536);
    PIECE(1, .number = 1, .age = 300 * MS);
    bruit_time first = said_at - 300 * MS;
    world_run(w, 2 * S);
    PIECE(1, .number = 2, .age = 70 * MS);
    bruit_time second = said_at - 70 * MS;
    ASK(2, BR_TOPIC_PUSH, 0);
    struct heard heard = hear(2);
    assert_int_equal(heard.have.lost_age, said_at - first);
    assert_int_equal(heard.have.age, said_at - second);
    assert_int_equal(heard.piece.age, said_at - second);
}

static void test_a_neighbour_that_sends_a_piece_has_a_parent_and_gets_none_unasked(void **state)
{
    (void)state;
    begin(2);
    send_piece(1, 1, 10, 0);
    ASK(2, BR_TOPIC_NEXT, AT(1));
    send_piece(2, 1, 10, 0);
    forget_heard();
    send_piece(1, 2, 10, 0);
    expect_silence(2);
}

static void test_a_child_is_not_sent_what_it_has_announced(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    ASK(2, BR_TOPIC_PUSH, AT(1));
    HAVE(2, .offer = AT(2), .kept = 2);
    send_piece(1, 2, 10, 0);
    send_piece(1, 3, 10, 0);
    assert_int_equal(hear(2).first_piece.number, 3);
}

static void test_a_new_session_learns_of_a_feed_with_one_large_message_or_none(void **state)
{
    (void)state;
    begin(1);
    publish(2000);
    world_run(w, S);
    HELLO(1, .is_first = true, .wants = true);
    assert_int_equal(hear(1).have.offer, AT(1));
    feed = THEIRS;
    HAVE(1, .offer = 0);
    HELLO(1, .is_first = true, .wants = true);
    struct heard heard = hear(1);
    assert_false(heard.have.has_missed);
}

/* ---- large messages ---- */

static void test_our_own_large_message_goes_to_two_children_unless_the_last_was_within_two_seconds(void **state)
{
    (void)state;
    begin(3);
    publish(10);
    for (uint64_t number = 1; number <= 3; number++) {
        for (uint32_t node = 1; node <= 3; node++)
            ASK(node, BR_TOPIC_PUSH, AT(number));
        bruit_time began = w->now;
        publish(262144);
        assert_int_equal(first_feed().children, number == 2 ? 3 : 2);
        world_run_until(w, began + 2 * S - 15 * MS - (number == 1));
    }
}

static void test_a_child_that_was_declined_hears_when_there_is_room_again(void **state)
{
    (void)state;
    begin_with_a_parent(4);
    for (uint32_t node = 2; node <= 3; node++)
        ASK(node, BR_TOPIC_PUSH, AT(1));
    send_piece(1, 2, 262144, 0);
    bruit_time began = said_at;
    world_run(w, 400 * MS);
    expect_silence(4); /* an announcement would only invite it */
    world_run_until(w, began + 700 * MS - w->latency - 1);
    ASK(4, BR_TOPIC_PUSH, AT(1));
    assert_true(hear(4).have.declines);
    world_run(w, 250 * MS);
    struct heard heard = hear(4);
    assert_true(heard.haves == 1 && !heard.have.declines && heard.have.offer == AT(1) + 1);
}

/* ---- parents ---- */

static void test_the_patience_with_parents_doubles_five_times_and_begins_anew_when_we_have_caught_up(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(1, .offer = AT(2), .kept = 2);
    bruit_time since = said_at;
    for (unsigned change = 0; change < 7; change++) {
        HAVE(3 - parent(), .offer = AT(2), .kept = 2);
        world_run_until(w, since + (250 * MS << (change < 5 ? change : 5)) - 10 * MS);
        assert_int_equal(stats().parent_changes, change);
        while (stats().parent_changes == change)
            world_run(w, MS);
        assert_true(w->now <= since + (250 * MS << (change < 5 ? change : 5)) + 10 * MS);
        since = w->now;
    }
}

static void test_another_parent_is_taken_at_once_when_the_session_of_ours_ends(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(2, .offer = AT(2), .kept = 2);
    HELLO(1, .is_full = true);
    assert_asked(2, BR_TOPIC_PUSH, AT(1));
}

static void test_a_neighbour_that_has_forgotten_a_feed_offers_nothing(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(2, .offer = AT(5), .kept = 5);
    say(2, (struct br_topic_frame){.type = BR_TOPIC_WHAT});
    assert_int_equal(first_feed().behind, 0);
}

static void test_a_piece_shows_that_its_sender_keeps_that_message_and_perhaps_no_earlier_one(void **state)
{
    (void)state;
    begin(1);
    PIECE(1, .number = 8, .age = 600 * S);
    assert_asked(1, BR_TOPIC_PUSH, AT(7));
    assert_true(is_all_read());
}

static void test_a_gap_waits_five_seconds_for_a_busy_neighbour_that_keeps_the_message(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    world_run(w, 10 * S);
    HAVE(2, .offer = AT(4), .kept = 3, .declines = true);
    HAVE(1, .offer = AT(4), .kept = 1, .lost_age = 8 * S);
    world_run(w, 4900 * MS);
    assert_true(is_all_read());
    world_run(w, 200 * MS);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
}

static void test_a_gap_waits_five_seconds_after_the_last_progress_of_a_neighbour_that_is_behind(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    for (uint64_t number = 2; number <= 3; number++)
        send_piece(1, number, 10, 0);
    HAVE(1, .offer = AT(6), .kept = 1);
    world_run(w, 3 * S);
    HAVE(2, .offer = AT(3), .kept = 3);
    world_run(w, 3 * S);
    HAVE(2, .offer = AT(3), .kept = 3); /* no progress */
    world_run(w, 1900 * MS);
    assert_int_equal(stats().gaps, 0);
    world_run(w, 200 * MS);
    assert_int_equal(stats().lost, 2);
}

static void test_a_gap_does_not_wait_for_a_child_or_a_member_that_is_full(void **state)
{
    (void)state;
    begin_with_a_parent(3);
    ASK(2, BR_TOPIC_PUSH, AT(1));
    HELLO(3, .is_full = true);
    HAVE(1, .offer = AT(4), .kept = 1);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
}

static void test_a_member_that_has_caught_up_after_a_gap_waits_again_before_the_next(void **state)
{
    (void)state;
    begin_with_a_parent(2);
    HAVE(1, .offer = AT(4), .kept = 1, .lost_age = 8 * S);
    expect_gap(BRUIT_GAP_EXPIRED, 2, 2);
    send_piece(1, 4, 10, 0);
    HAVE(1, .offer = AT(8), .kept = 1);
    world_run(w, 4900 * MS);
    assert_int_equal(stats().gaps, 1);
}

static void test_old_messages_are_skipped_250_ms_later_if_another_neighbour_may_have_them(void **state)
{
    (void)state;
    begin(2);
    HAVE(1, .offer = AT(9), .kept = 2, .lost_age = 600 * S);
    world_run(w, 240 * MS);
    assert_int_equal(parent(), 0);
    world_run(w, 20 * MS);
    assert_asked(1, BR_TOPIC_PUSH, AT(7));
    HAVE(1, .offer = AT(20), .kept = 2); /* these are no history */
    world_run(w, 4900 * MS);
    assert_true(is_all_read());
}

#define GUESTS_MAX (BR_TOPIC_PEERS_MAX - BR_TOPIC_SIDES - 4)

/* All places for guests are taken, the first by one that stops. Another comes, and only guests[refused] must go. */
static void crowd_guests(uint32_t refused)
{
    enum { ALL = 31 };
    uint32_t guests[ALL], count = 0;
    begin_without_sessions(ALL);
    publish(10);
    uint32_t chosen = wanted(0);
    for (uint32_t node = 1; node <= ALL; node++)
        if (chosen & BIT(node))
            HELLO(node, .is_first = true, .wants = true);
        else
            guests[count++] = node;
    assert_true(count > GUESTS_MAX);
    for (uint32_t i = 0; i < GUESTS_MAX; i++)
        HELLO(guests[i], .is_first = true, .wants = true, .is_stopping = i == 0);
    world_run(w, 11 * S);
    forget_heard();
    HELLO(guests[GUESTS_MAX], .is_first = true, .wants = true);
    for (uint32_t node = 1; node <= ALL; node++)
        assert_int_equal(hear(node).hello.is_full, node == guests[refused]);
}

/* Our rings need the neighbours that we have chosen, and a guest that stops needs us as its heir. */
static void test_the_oldest_guest_gives_way_but_no_neighbour_and_none_that_stops(void **state)
{
    (void)state;
    crowd_guests(1);
}

/* A guest that was sent away would have no digests to find what it misses. */
static void test_with_heartbeats_no_guest_gives_way(void **state)
{
    (void)state;
    detector = BRUIT_DETECTOR_HEARTBEAT;
    crowd_guests(GUESTS_MAX);
    detector = BRUIT_DETECTOR_SWIM;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_member_wants_the_nearest_on_both_sides_of_four_rings_while_others_go),
        TEST(test_a_newcomer_that_is_nearer_takes_the_place_of_a_neighbour),
        TEST(test_behind_a_neighbour_that_is_full_the_next_one_is_wanted_too),
        TEST(test_detours_end_at_twelve_wanted_members),
        TEST(test_the_wanted_members_follow_each_change_of_who_is_full),
        TEST(test_a_member_that_stops_steps_over_others_that_stop),
        TEST(test_a_new_link_does_not_bring_back_a_member_that_a_stop_has_stepped_over),
        TEST(test_a_new_link_brings_back_a_member_that_seemed_to_lack_the_module),
        TEST(test_a_member_whose_link_is_up_without_the_channel_is_stepped_over_at_once),
        TEST(test_a_hello_is_repeated_exactly_five_seconds_after_the_last_or_a_refusal),
        TEST(test_the_places_of_ended_sessions_are_used_again),
        TEST(test_each_notice_is_reported_1010_ms_after_its_time_and_told_to_guests),
        TEST(test_frames_beyond_the_limits_of_their_fields_are_malformed),
        TEST(test_a_member_joins_a_round_within_120_ms_of_its_own_turn),
        TEST(test_ages_leave_as_they_came_plus_the_time_that_we_had_them),
        TEST(test_a_neighbour_that_sends_a_piece_has_a_parent_and_gets_none_unasked),
        TEST(test_a_child_is_not_sent_what_it_has_announced),
        TEST(test_a_new_session_learns_of_a_feed_with_one_large_message_or_none),
        TEST(test_our_own_large_message_goes_to_two_children_unless_the_last_was_within_two_seconds),
        TEST(test_a_child_that_was_declined_hears_when_there_is_room_again),
        TEST(test_the_patience_with_parents_doubles_five_times_and_begins_anew_when_we_have_caught_up),
        TEST(test_another_parent_is_taken_at_once_when_the_session_of_ours_ends),
        TEST(test_a_neighbour_that_has_forgotten_a_feed_offers_nothing),
        TEST(test_a_piece_shows_that_its_sender_keeps_that_message_and_perhaps_no_earlier_one),
        TEST(test_a_gap_waits_five_seconds_for_a_busy_neighbour_that_keeps_the_message),
        TEST(test_a_gap_waits_five_seconds_after_the_last_progress_of_a_neighbour_that_is_behind),
        TEST(test_a_gap_does_not_wait_for_a_child_or_a_member_that_is_full),
        TEST(test_a_member_that_has_caught_up_after_a_gap_waits_again_before_the_next),
        TEST(test_old_messages_are_skipped_250_ms_later_if_another_neighbour_may_have_them),
        TEST(test_the_oldest_guest_gives_way_but_no_neighbour_and_none_that_stops),
        TEST(test_with_heartbeats_no_guest_gives_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
