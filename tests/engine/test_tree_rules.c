/* The rules of the uplink tree (M105 to M108), one by one. The test plays all members but n0. */
#include "detect/watch/parts.h"
#include "engine/actors.h"
#include "engine/progress.h"

#define LONG_LEFT 255
#define BEST_RANK UINT16_MAX

static void send_beacon(const struct actor *from, uint8_t flags, struct br_route route, uint32_t sum)
{
    say(from, (struct br_note){.kind = BR_NOTE_BEACON, .number = sum, .beacon = {route, flags, LONG_LEFT}});
    play(0);
}

static const struct br_beacon *last_beacon(const struct actor *to)
{
    return &to->notes[BR_NOTE_BEACON].beacon;
}

static uint32_t sum_at_n0(void)
{
    return actors[0].notes[BR_NOTE_BEACON].number;
}

static void begin_able(unsigned count)
{
    begin(count);
    for (const struct actor *a = actors; a < actors + count; a++) {
        struct br_alive alive = peer_other(peer, a->name, a->addr.ip[3], 2);
        alive.life = LIFE;
        alive.more = BR_MORE_BRUIT | BR_MORE_TREE;
        peer_add_alive(peer, &alive);
    }
    play(STEP);
}

static void be_behind_n0(const struct actor *a)
{
    send_beacon(a, BR_BEACON_UPWARD, (struct br_route){.hops = 1}, 0);
}

static void become_uplink(const struct actor *a, uint32_t stamp)
{
    send_beacon(a, BR_BEACON_ANSWER, (struct br_route){.root = 1, .rank = BEST_RANK, .stamp = stamp}, sum_at_n0());
}

static bool is_uplink(const struct actor *a)
{
    return br_tree_uplink(&engine->watch) == bruit_member_find(engine, bruit_text(a->name));
}

/* A relay of 0.7 may have dropped that trait, so n0 asks the sender for its members. */
static void test_a_beacon_begins_no_tree_beside_a_member_without_the_trait(void **state)
{
    (void)state;
    begin_able(4);
    announce(&actors[3], 3, LIFE + 256);
    play(S);
    unsigned dials = actors[0].dials;
    be_behind_n0(&actors[0]);
    assert_int_equal(actors[0].dials, dials + 1);
    play(S);
    assert_int_equal(notes_of(BR_NOTE_BEACON, NULL), 0);
}

static void test_a_beacon_of_a_tree_that_is_about_to_end_begins_none(void **state)
{
    (void)state;
    unsigned receivers;
    begin_able(4);
    say(&actors[0], (struct br_note){.kind = BR_NOTE_BEACON, .beacon = {.left = 39}});
    play(STEP);
    assert_int_equal(notes_of(BR_NOTE_BEACON, NULL), 0);
    say(&actors[0], (struct br_note){.kind = BR_NOTE_BEACON, .beacon = {.left = 40}});
    play(STEP);
    (void)notes_of(BR_NOTE_BEACON, &receivers);
    assert_int_equal(receivers, 4);
    play(5 * S);
    assert_false(engine->core.view.uplinks.is_tree);
}

static void test_the_root_suspects_after_3_2_seconds_and_fails_after_4_2(void **state)
{
    (void)state;
    begin_able(3);
    be_behind_n0(&actors[2]);
    for (unsigned tenths = 0; tenths <= 42; tenths++) {
        enum bruit_state expected = tenths < 32 ? BRUIT_ALIVE : tenths < 42 ? BRUIT_SUSPECT : BRUIT_DEAD;
        assert_int_equal(member(&actors[2]).state, expected);
        be_behind_n0(&actors[0]);
        be_behind_n0(&actors[1]);
        play(STEP);
    }
}

static void test_only_an_answer_makes_an_uplink_and_a_lost_route_is_not_taken_again(void **state)
{
    (void)state;
    begin_able(3);
    send_beacon(&actors[0], 0, (struct br_route){.root = 1, .rank = BEST_RANK, .stamp = 7}, 0);
    assert_false(is_uplink(&actors[0]));
    become_uplink(&actors[0], 7);
    play(WINDOW - STEP);
    assert_true(is_uplink(&actors[0]));
    assert_true(last_beacon(&actors[0])->flags & BR_BEACON_UPWARD);
    play(4 * STEP);
    assert_false(is_uplink(&actors[0]));
    become_uplink(&actors[1], 7);
    assert_false(is_uplink(&actors[1]));
    become_uplink(&actors[1], 8);
    assert_true(is_uplink(&actors[1]));
}

static void test_only_another_sum_opens_a_connection_to_the_uplink(void **state)
{
    (void)state;
    begin_able(3);
    be_behind_n0(&actors[0]);
    unsigned dials = 0;
    for (uint32_t second = 1; second <= 5; second++) {
        become_uplink(&actors[0], second);
        play(S);
        dials = second == 2 ? actors[0].dials : dials; /* a new uplink is dialled once */
    }
    assert_int_equal(actors[0].dials, dials);
    for (int answers = 0; answers < 3; answers++) { /* as many as a long list of vouches gets */
        send_beacon(&actors[0], BR_BEACON_ANSWER, (struct br_route){.root = 1, .rank = BEST_RANK}, sum_at_n0() + 1);
        assert_int_equal(actors[0].dials, dials + 1);
    }
}

/* Otherwise its store would wait for members out of its reach, and `bruit wait -synced` with it. */
static void test_the_root_lets_its_modules_compare_with_a_neighbour(void **state)
{
    (void)state;
    begin_able(3);
    send_beacon(&actors[1], BR_BEACON_ANSWER, (struct br_route){.hops = 1}, 0);
    assert_int_equal(br_tree_uplink(&engine->watch), 0);
    assert_int_equal(br_engine_uplink_info(engine).uplink, 0); /* or `bruit info` would show uplinks in a cycle */
    engine->core.view.uplinks.compare_at = 1;
    assert_int_equal(br_uplink_tick(&engine->core), bruit_member_find(engine, bruit_text("b")));
}

/* Otherwise two sides with as many suspects would not exchange them, and each would fail the other's in the end. */
static void test_the_sums_of_a_sync_tell_who_is_suspected_and_who_has_refuted(void **state)
{
    (void)state;
    enum { CASES = 3 * 3 * 3 }; /* each of three members is as before, a suspect, or has refuted */
    uint8_t sums[CASES][BR_SUM_SIZE];
    begin_able(3);
    be_behind_n0(&actors[0]);
    struct br_view view = engine->core.view;
    uint8_t states[MEMBERS + 2];
    uint32_t incarnations[MEMBERS + 2];
    for (unsigned n = 0; n < CASES; n++) {
        view.state = memcpy(states, engine->core.view.state, view.used);
        view.incarnation = memcpy(incarnations, engine->core.view.incarnation, view.used * sizeof *incarnations);
        for (unsigned i = 0, digits = n; i < 3; i++, digits /= 3) {
            uint32_t slot = bruit_member_find(engine, bruit_text(actors[i].name));
            states[slot] = digits % 3 == 1 ? BRUIT_SUSPECT : BRUIT_ALIVE;
            incarnations[slot] += digits % 3 == 2;
        }
        br_sums_write(&view, sums[n], 1);
        for (unsigned earlier = 0; earlier < n; earlier++)
            assert_memory_not_equal(sums[n], sums[earlier], BR_SUM_SIZE);
    }
}

/* The leader may be a hub, and n0 one of its sites, which would then seem as good a root. */
static void test_a_member_that_has_answered_only_the_leader_is_no_neighbour(void **state)
{
    (void)state;
    uint8_t hash[4];
    begin_able(4);
    uint32_t slot = bruit_member_find(engine, bruit_text(actors[1].name));
    for (unsigned i = 1; i < 4; i++)
        actors[i].acks = false;
    br_store_u32(hash, (uint32_t)br_watch_ring_place(&engine->core, slot));
    say(&actors[0], (struct br_note){.kind = BR_NOTE_COUNT, .flag = 1, .hashes = br_bytes(hash, sizeof hash)});
    play(0);
    assert_true(br_quorum_has_direct_answer(&engine->watch, slot));
    be_behind_n0(&actors[0]);
    assert_true(engine->core.view.uplinks.is_tree);
    assert_false(engine->watch.tree.peers[slot].is_neighbour);
}

/* With room for three names in a beacon, the seven members behind n0 take three. */
static void test_a_long_list_of_members_takes_several_beacons(void **state)
{
    (void)state;
    begin_able(MEMBERS);
    for (unsigned i = 1; i < MEMBERS; i++)
        be_behind_n0(&actors[i]);
    become_uplink(&actors[0], 1);
    struct br_send send = {.kind = BR_SEND_WATCH_NOTE, .slot = br_tree_uplink(&engine->watch), .token = BR_NOTE_BEACON};
    unsigned beacons = 0, named = 0;
    do {
        uint8_t bytes[64];
        struct br_writer out;
        struct br_note note;
        struct br_vouch vouch;
        struct br_reader r;
        br_writer_init(&out, bytes, sizeof bytes);
        br_watch_write(&engine->watch, &send, &out, 27 + 3 * (BR_VOUCH_OVERHEAD + 1));
        assert_int_equal(br_note_decode(&note, br_bytes(bytes + 1, br_writer_size(&out) - 1)), 0);
        for (br_reader_init(&r, note.vouches); br_vouch_read(&r, &vouch);)
            named += 1u << (vouch.name.data[0] - 'a');
        beacons++;
    } while (br_watch_next_send(&engine->watch, &send));
    assert_int_equal(beacons, 3);
    assert_int_equal(named, 0xfe);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_beacon_begins_no_tree_beside_a_member_without_the_trait),
        TEST(test_a_beacon_of_a_tree_that_is_about_to_end_begins_none),
        TEST(test_the_root_suspects_after_3_2_seconds_and_fails_after_4_2),
        TEST(test_only_an_answer_makes_an_uplink_and_a_lost_route_is_not_taken_again),
        TEST(test_only_another_sum_opens_a_connection_to_the_uplink),
        TEST(test_the_root_lets_its_modules_compare_with_a_neighbour),
        TEST(test_the_sums_of_a_sync_tell_who_is_suspected_and_who_has_refuted),
        TEST(test_a_member_that_has_answered_only_the_leader_is_no_neighbour),
        TEST(test_a_long_list_of_members_takes_several_beacons),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
