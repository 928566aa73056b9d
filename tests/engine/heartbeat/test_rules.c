/*
 * The rules of docs/spec/heartbeats.md, one by one: what n0 believes of an entry, and what it answers. Among whole
 * engines the next round repairs whatever a rule has missed.
 */
#include "engine/heartbeat/scene.h"

/* ---- known members ---- */

static void test_the_kind_of_a_message_decides_what_its_answer_may_hold(void **state)
{
    static const struct {
        enum br_heartbeat_kind kind;
        int correction, question, reply;
    } rows[] = {{SYN, ACK, ACK, ACK},
                {ACK, ACK2, ACK2, ACK2},
                {ACK2, NO_ANSWER, ACK2, DELTA},
                {DELTA, NO_ANSWER, NO_ANSWER, DELTA},
                {PULL, ACK2, NO_ANSWER, ACK2}};
    (void)state;
    for (size_t i = 0; i < 5; i++) {
        EXPECT_ANSWER(rows[i].kind, entry("m", 5, 99, 3), rows[i].correction == NO_ANSWER ? NOT_MENTIONED : 0);
        assert_int_equal(answer_kind, rows[i].correction);
        EXPECT_ANSWER(rows[i].kind, entry("x", 1, 1, 1), rows[i].question == NO_ANSWER ? NOT_MENTIONED : WANTED);
        assert_true(answer_kind == rows[i].question || rows[i].kind == PULL);
        EXPECT_ANSWER(rows[i].kind, flagged(entry("m", 5, 0, 0), WANTED), IDENTITY);
        assert_int_equal(answer_kind, rows[i].reply);
    }
    (void)say(ACK, entry("m", 5, 100, 3));
    assert_int_equal(answer_kind, NO_ANSWER);
    sender.heartbeat++;
    (void)say(PULL, entry("m", 5, 101, 3));
    assert_true(info("m").heartbeat == 100 && info("p").heartbeat == 1);
}

static void test_a_correction_holds_only_what_the_peer_lacks(void **state)
{
    (void)state;
    tell(with_item(entry("m", 5, 100, 4), "a"));
    tell(with_item(entry("m", 5, 100, 5), "b"));
    EXPECT_ANSWER(ACK, entry("m", 5, 100, 2), IDENTITY | ITEMS);
    assert_true(answer.item_count == 2 && answer.identity.incarnation == 3 && answer.version == 5);
    EXPECT_ANSWER(ACK, entry("m", 5, 100, 3), ITEMS);
    EXPECT_ANSWER(ACK, entry("m", 5, 101, 4), ITEMS);
    assert_true(answer.item_count == 1 && answer.heartbeat == 101);
    EXPECT_ANSWER(ACK, entry("m", 5, 100, 5), 0);
    EXPECT_ANSWER(ACK, entry("m", 4, 900, 9), IDENTITY | ITEMS);
    EXPECT_ANSWER(ACK, flagged(entry("m", 4, 0, 5), WANTED), IDENTITY | ITEMS);
    EXPECT_ANSWER(ACK, flagged(entry("x", 4, 0, 5), WANTED), NOT_MENTIONED);
    EXPECT_ANSWER(ACK, entry("m", 5, 101, 6), WANTED);
    assert_true(answer.version == 5 && answer.generation == 5);
    tell(with_item(whole("m", 5, 101, 7, 2), "c"));
    EXPECT_ANSWER(ACK, entry("m", 5, 101, 6), IDENTITY | ITEMS);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_MEMBER, "m", BRUIT_CHANGE_UPDATED), 0);
}

static void test_numbers_leap_only_so_far(void **state)
{
    (void)state;
    tell(entry("m", 5, 101 + BR_HEARTBEAT_STEP, 3));
    tell(entry("m", 6 + BR_HEARTBEAT_GENERATION_STEP, 1, 3));
    tell(whole("x", 0, 1, 1, 3));
    tell(whole("x", BR_HEARTBEAT_GENERATION_MAX + 1, 1, 1, 3));
    tell(entry("n0", BR_HEARTBEAT_GENERATION_MAX + 1, 1, 1));
    assert_true(drops(BRUIT_DROP_HEARTBEAT_FORGED) == 5 && info("m").heartbeat == 100 && node_of("x") == 0);
    tell(entry("m", 5, 100 + BR_HEARTBEAT_STEP, 3));
    assert_int_equal(info("m").heartbeat, 100 + BR_HEARTBEAT_STEP);
    tell(entry("m", 5 + BR_HEARTBEAT_GENERATION_STEP, 1, 3));
    assert_int_equal(info("m").generation, 5 + BR_HEARTBEAT_GENERATION_STEP);
    tell(whole("x", BR_HEARTBEAT_GENERATION_MAX, 1, 1, 3));
    tell(entry("x", BR_HEARTBEAT_GENERATION_MAX, 2, 1));
    tell(entry("x", BR_HEARTBEAT_GENERATION_MAX + 1, 3, 1));
    assert_true(drops(BRUIT_DROP_HEARTBEAT_FORGED) == 6 && info("x").heartbeat == 2);
}

static void test_a_new_generation_begins_without_content_and_may_move(void **state)
{
    (void)state;
    tell(with_item(entry("m", 5, 100, 4), "a"));
    tell(whole("m", 5, 100, 5, 9));
    assert_true(member("m").addr.ip[3] == 2 && world_events(w, 0, BRUIT_EVENT_CONFLICT, NULL, 0) == 1);
    world_run(w, 3 * S);
    EXPECT_ANSWER(ACK, entry("m", 6, 1, 2), WANTED);
    assert_true(answer.version == 0 && !has_item("m", "a") && info("m").silence == 0 && info("m").heartbeat == 1);
    EXPECT_ANSWER(ACK, flagged(entry("m", 6, 0, 0), WANTED), 0);
    tell(with_item(entry("m", 6, 1, 2), "b"));
    assert_false(has_item("m", "b"));
    tell(whole("m", 6, 1, 1, 9));
    assert_true(member("m").addr.ip[3] == 9 && world_events(w, 0, BRUIT_EVENT_CONFLICT, NULL, 0) == 1);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_MEMBER, "m", BRUIT_CHANGE_UPDATED), 1);
}

static void test_a_leave_is_final_for_its_generation(void **state)
{
    (void)state;
    tell(flagged(entry("m", 5, 1, 3), LEFT));
    EXPECT_STATE("m", BRUIT_LEFT);
    EXPECT_ANSWER(ACK, entry("m", 5, 200, 3), LEFT);
    EXPECT_ANSWER(ACK, flagged(entry("m", 5, 200, 3), LEFT), NOT_MENTIONED);
    tell(whole("m", 5, 200, 4, 9));
    assert_true(member("m").addr.ip[3] == 9 && member("m").state == BRUIT_LEFT);
    tell(entry("m", 6, 1, 0));
    EXPECT_STATE("m", BRUIT_ALIVE);
    tell(flagged(entry("m", 7, 1, 0), LEFT));
    EXPECT_STATE("m", BRUIT_LEFT);
    EXPECT_ANSWER(ACK, flagged(whole("x", 1, 1, 1, 3), LEFT), NOT_MENTIONED);
    EXPECT_STATE("x", WORLD_UNKNOWN);
}

static void test_the_dead_return_with_a_quarter_of_the_heartbeats_that_are_due(void **state)
{
    (void)state;
    world_run(w, 40 * S);
    EXPECT_ANSWER(ACK, entry("m", 5, 99, 1), NOT_MENTIONED);
    EXPECT_ANSWER(ACK, flagged(entry("m", 5, 0, 0), WANTED), NOT_MENTIONED);
    EXPECT_ANSWER(ACK, entry("m", 5, 109, 3), NOT_MENTIONED);
    tell(flagged(entry("m", 5, 100, 3), LEFT));
    tell(whole("m", 5, 100, 4, 9));
    assert_true(member("m").addr.ip[3] == 9 && member("m").state == BRUIT_DEAD);
    sender = entry("m", 5, 109, 4);
    tell(sender);
    EXPECT_ANSWER(ACK, sender, 0); /* the member itself learns what would be believed */
    assert_true(answer.generation == 5 && answer.heartbeat == 140 && answer.version == 1);
    sender.heartbeat = 100;
    EXPECT_ANSWER(ACK, flagged(entry("m", 5, 0, 0), WANTED), IDENTITY);
    tell(entry("m", 5, 110, 4));
    EXPECT_STATE("m", BRUIT_ALIVE);
}

static void test_who_lacks_dropped_deletions_gets_all_items_anew(void **state)
{
    (void)state;
    tell(with_item(entry("m", 5, 100, 4), "a"));
    struct br_heartbeat_entry e = flagged(with_item(entry("m", 5, 100, 8), "b"), RESET);
    e.floor = 9;
    EXPECT_ANSWER(ACK, e, WANTED); /* it cannot be complete */
    assert_true(answer.version == 0 && info("m").version == 0 && !has_item("m", "a"));
    tell(with_item(whole("m", 5, 100, 4, 2), "a"));
    e.floor = 8;
    tell(with_item(e, "b"));
    assert_true(!has_item("m", "a") && info("m").version == 8);
    tell(with_item(entry("m", 5, 100, 9), "c"));
    EXPECT_ANSWER(ACK, entry("m", 5, 100, 7), 0); /* its question will say which floor it knows */
    EXPECT_ANSWER(ACK, entry("m", 5, 100, 8), ITEMS);
    e = flagged(entry("m", 5, 0, 7), WANTED);
    e.floor = 7;
    EXPECT_ANSWER(ACK, e, ITEMS | RESET);
    assert_int_equal(answer.floor, 8);
    e.floor = 8;
    EXPECT_ANSWER(ACK, e, ITEMS);
    EXPECT_ANSWER(ACK, flagged(entry("m", 5, 0, 8), WANTED), ITEMS);
    EXPECT_ANSWER(ACK, flagged(entry("m", 5, 0, 0), WANTED), IDENTITY | ITEMS);
    EXPECT_ANSWER(ACK, entry("m", 5, 100, 10), WANTED);
    assert_int_equal(answer.floor, 8);
}

static void test_another_tag_at_the_same_version_is_looked_into(void **state)
{
    (void)state;
    EXPECT_ANSWER(ACK, entry("m", 5, 99, 3), 0);
    struct br_heartbeat_entry e = answer;
    EXPECT_ANSWER(ACK, e, NOT_MENTIONED);
    e.tag++;
    EXPECT_ANSWER(ACK, e, WANTED);
    assert_int_equal(answer.version, 0);
    e.heartbeat--;
    EXPECT_ANSWER(ACK2, e, NOT_MENTIONED);
    e = whole("m", 5, 100, 3, 2);
    e.identity.meta = bruit_text("new");
    e.tag = answer.tag + 77;
    tell(e);
    assert_true(member("m").meta.size == 3 && world_events(w, 0, BRUIT_EVENT_MEMBER, "m", BRUIT_CHANGE_UPDATED) == 1);
}

static void test_the_highest_version_stands_for_the_traits_of_bruit(void **state)
{
    (void)state;
    peer_free(peer);
    world_kill(w, 0);
    bruit_config_standard_modules(&w->nodes[0].config);
    assert_int_equal(world_start(w, 0), 0);
    engine = w->nodes[0].engine;
    peer = peer_new(w, 0, "p", 1);
    static const uint8_t versions[] = {7, 5, 7, 6, 7};
    for (uint32_t i = 0; i < sizeof versions; i++) {
        peer->vsn[BR_VSN_PMAX] = versions[i];
        tell(whole("m", 1 + i, 1, 1, 2));
        assert_int_equal(bruit_member_has_trait(engine, node_of("m"), BRUIT_TRAIT_LINKS), versions[i] >= 7);
        assert_int_equal(bruit_member_has_trait(engine, node_of("m"), BRUIT_TRAIT_MORE_TRAITS), versions[i] >= 7);
    }
}

/* ---- unknown members ---- */

static void test_a_new_member_needs_its_own_identity_and_room(void **state)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f"};
    (void)state;
    struct br_heartbeat_entry e = whole("x", 1, 1, 1, 3);
    e.id++;
    tell(e);
    assert_int_equal(drops(BRUIT_DROP_BAD_ALIVE), 1);
    e = whole("x", 1, 1, 1, 3);
    e.identity.vsn = bruit_text("\11\11\11\11\11\11");
    tell(e);
    EXPECT_STATE("x", WORLD_UNKNOWN);
    for (uint8_t i = 0; i < 6; i++)
        tell(with_item(whole(names[i], 1, 1, 2, 3 + i), "a"));
    assert_true(has_item("e", "a") && node_of("f") == 0 && drops(BRUIT_DROP_MEMBERS_FULL) == 1);
}

static void test_a_grave_keeps_old_news_out_for_a_day(void **state)
{
    (void)state;
    tell(whole("far", 6 + BR_HEARTBEAT_GENERATION_STEP, 100, 1, 3));
    tell(whole("late", 5, 100, 1, 4));
    tell(whole("new", 5, 100, 1, 5));
    while (node_of("m") != 0)
        world_run(w, S);
    world_run(w, 40 * S);
    sender = entry("q", 1, 1, 0);
    tell(whole("m", 4, 900, 1, 2));
    tell(whole("m", 5, 100, 1, 2));
    tell(whole("m", 5, 109, 1, 2));
    tell(whole("far", 5, 1, 1, 3));
    assert_true(drops(BRUIT_DROP_HEARTBEAT_BURIED) == 4 && node_of("m") == 0 && node_of("far") == 0);
    sender = entry("m", 4, 1, 1);
    EXPECT_ANSWER(ACK, sender, 0);
    assert_true(answer.generation == 5 && answer.heartbeat == 140);
    sender = entry("far", 6, 1, 1);
    tell(whole("far", 6, 1, 1, 3));
    EXPECT_STATE("far", WORLD_UNKNOWN);
    sender.generation = 5; /* it would need more than one step, so the grave was forged */
    tell(whole("far", 5, 1, 1, 3));
    tell(whole("m", 5, 110, 1, 2));
    tell(whole("new", 6, 1, 1, 5));
    assert_true(node_of("far") != 0 && node_of("m") != 0 && node_of("new") != 0);
    world_pause(w, 0);
    world_run(w, BR_GRAVE_TIME - 50 * S);
    world_resume(w, 0);
    tell(whole("late", 4, 1, 1, 4));
    EXPECT_STATE("late", WORLD_UNKNOWN);
    world_run(w, 20 * S);
    tell(whole("late", 4, 1, 1, 4));
    EXPECT_STATE("late", BRUIT_ALIVE);
}

static void test_the_oldest_graves_make_room(void **state)
{
    static char names[BR_GRAVES_MAX + 3][8];
    (void)state;
    peer_free(peer);
    world_kill(w, 0);
    w->nodes[0].config.members_max = 200;
    w->nodes[0].config.gossip_to_the_dead = S;
    w->nodes[0].config.heartbeat.rounds = 2;
    w->nodes[0].config.heartbeat.rate = 500;
    assert_int_equal(world_start(w, 0), 0);
    engine = w->nodes[0].engine;
    peer = peer_new(w, 0, "p", 1);
    for (unsigned i = 0; i < BR_GRAVES_MAX + 3; i++) {
        (void)snprintf(names[i], sizeof names[i], "%u", i);
        tell(whole(names[i], 2, 1, 1, 2));
        while ((i < 4 || i % 64 == 2) && node_of(names[i]) != 0)
            world_run(w, S);
    }
    for (unsigned i = 0; i < BR_GRAVES_MAX + 3; i++) {
        tell(whole(names[i], 1, 1, 1, 2));
        assert_int_equal(node_of(names[i]) != 0, i < 3);
    }
}

/* ---- ourselves ---- */

static void test_we_outbid_whoever_knows_more_of_us_once_an_interval(void **state)
{
    (void)state;
    world_run(w, 70 * S);
    for (uint32_t generation = 5; generation < 9; generation++) {
        struct bruit_heartbeat_info own = info("n0");
        struct br_heartbeat_entry e = entry("n0", generation, (uint32_t)own.heartbeat, own.version);
        tell(e);
        assert_int_equal(bruit_heartbeat_generation(engine), generation);
        e.heartbeat += generation == 5;
        e.version += generation == 6;
        e.flags = generation == 7 ? LEFT : 0;
        e.tag = generation == 8 ? (uint16_t)(br_pulse_tag(&engine->core.view, engine->core.self) ^ 1) : 0;
        tell(e);
        assert_true(member("n0").incarnation == generation + 1);
        world_run(w, S - 1);
        tell(entry("n0", 50, 1, 1));
        assert_int_equal(bruit_heartbeat_generation(engine), generation + 1);
        world_run(w, 1);
    }
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_GENERATION, NULL, 0), 4);
    EXPECT_ANSWER(ACK, entry("n0", 8, 900, 9), IDENTITY);
    tell(entry("n0", BR_HEARTBEAT_GENERATION_MAX, 1, 1));
    assert_int_equal(bruit_heartbeat_generation(engine), 9);
    tell(entry("n0", 9 + BR_HEARTBEAT_GENERATION_STEP, 1, 1));
    assert_int_equal(bruit_heartbeat_generation(engine), 9 + BR_HEARTBEAT_GENERATION_STEP);
}

static void test_a_young_member_gives_way_to_a_namesake_and_an_old_one_does_not(void **state)
{
    (void)state;
    struct br_heartbeat_entry e = entry("n0", 6, 1, 0);
    EXPECT_ANSWER(ACK, e, NOT_MENTIONED);
    e.version = 1;
    e.tag = (uint16_t)(br_pulse_tag(&engine->core.view, engine->core.self) ^ 1);
    EXPECT_ANSWER(ACK, e, WANTED);
    world_run(w, 60 * S - 1);
    tell(whole("n0", 6, 1, 1, 9));
    assert_true(bruit_heartbeat_generation(engine) == 5 && world_events(w, 0, BRUIT_EVENT_CONFLICT, NULL, 0) == 1);
    world_run(w, 1);
    tell(whole("n0", 6, 1, 1, 9));
    assert_int_equal(bruit_heartbeat_generation(engine), 7);
    world_run(w, 3 * S - 1);
    e.generation = 8;
    EXPECT_ANSWER(ACK, e, WANTED);
    world_run(w, 1);
    EXPECT_ANSWER(ACK, e, NOT_MENTIONED);
    assert_int_equal(bruit_heartbeat_generation(engine), 9);
}

static void test_our_items_expire_and_their_deletions_are_kept_for_an_hour(void **state)
{
    struct bruit_heartbeat_item item;
    (void)state;
    uint32_t version = info("n0").version;
    assert_int_equal(bruit_heartbeat_set(engine, bruit_text("a"), bruit_text("1"), 5, w->now), 0);
    world_run(w, 2 * S);
    assert_int_equal(bruit_tick(engine, w->now), 0);
    assert_int_equal(bruit_heartbeat_value(engine, node_of("n0"), bruit_text("a"), &item), 0);
    assert_true(item.ttl == 3 * S && item.version == version + 1);
    world_run(w, 3590 * S);
    assert_true(!has_item("n0", "a") && info("n0").version == version + 2);
    EXPECT_ANSWER(ACK, flagged(entry("n0", 5, 0, version), WANTED), ITEMS);
    assert_true(answer.item_count == 1 && answer.floor == 0);
    world_run(w, 20 * S);
    EXPECT_ANSWER(ACK, flagged(entry("n0", 5, 0, version), WANTED), ITEMS | RESET);
    assert_true(answer.item_count == 0 && answer.floor == version + 2);
}

static void test_our_own_stall_is_no_silence_of_others(void **state)
{
    (void)state;
    world_run(w, 4 * S);
    uint64_t heartbeat = info("n0").heartbeat;
    world_pause(w, 0);
    world_run(w, 100 * S);
    world_resume(w, 0);
    world_run(w, 0);
    assert_in_range(info("n0").heartbeat - heartbeat, 99, 101);
    assert_in_range(info("m").silence, 4 * S, 5 * S);
    assert_true(info("m").limit == 10 * S && info("n0").silence == 0 && info("n0").phi_milli == 0);
    EXPECT_STATE("m", BRUIT_ALIVE);
    world_run(w, 7 * S);
    EXPECT_STATE("m", BRUIT_DEAD);
}

static int try_to_tell(struct br_heartbeat_entry e)
{
    uint8_t bytes[256];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    br_heartbeat_header_encode(&out, DELTA, &sender);
    br_heartbeat_entry_encode(&out, &e);
    peer_raw(peer, br_writer_bytes(&out));
    return peer_send(peer);
}

static void test_a_new_member_that_finds_no_memory_leaves_nothing_behind(void **state)
{
    struct test_memory *memory = &w->nodes[0].memory;
    char name[8];
    (void)state;
    engine->core.config.members_max = 100;
    for (uint8_t place = 10; place < 40; place++) { /* so that each table has to grow */
        (void)snprintf(name, sizeof name, "m%u", place);
        for (uint64_t nth = 2; node_of(name) == 0; nth++) {
            assert_int_equal(br_roster_find(engine->core.roster, bruit_text(name)), 0);
            memory->fail_at = memory->count + nth / 2;
            int status = try_to_tell(whole(name, 1, 1, 1, place));
            assert_int_equal(status, node_of(name) == 0 ? BRUIT_ENOMEM : 0);
        }
    }
}

static void test_without_memory_for_its_grave_a_member_is_forgotten_all_the_same(void **state)
{
    (void)state;
    w->nodes[0].memory.fail_one_in = 1;
    world_run(w, 120 * S);
    w->nodes[0].memory.fail_one_in = 0;
    EXPECT_STATE("m", WORLD_UNKNOWN);
    tell(whole("m", 6, 1, 1, 2));
    EXPECT_STATE("m", BRUIT_ALIVE);
}

static void test_items_that_come_again_beside_a_new_one_change_nothing(void **state)
{
    uint8_t bytes[64];
    struct br_writer out;
    struct bruit_heartbeat_item item;
    (void)state;
    tell(with_item(entry("m", 5, 100, 4), "a"));
    tell(with_item(entry("m", 5, 100, 5), "b"));
    br_writer_init(&out, bytes, sizeof bytes);
    for (uint32_t i = 0; i < 3; i++)
        br_heartbeat_item_encode(&out, &(struct br_heartbeat_item){
                                           .version = 4 + i, .key = br_bytes(&"abc"[i], 1), .value = bruit_text("x")});
    struct br_heartbeat_entry e = flagged(entry("m", 5, 100, 6), ITEMS);
    e.items = br_writer_bytes(&out);
    e.item_count = 3;
    tell(e);
    assert_true(has_item("m", "a") && has_item("m", "c") && info("m").version == 6);
    assert_int_equal(bruit_heartbeat_value(engine, node_of("m"), bruit_text("b"), &item), 0);
    assert_int_equal(item.value.size, 0);
}

/* The first part of a reset has raised our floor, and the rest follows as ordinary items. */
static void test_a_late_reset_to_the_floor_that_we_have_takes_nothing_away(void **state)
{
    (void)state;
    struct br_heartbeat_entry part = with_item(whole("new", 5, 100, 4, 3), "a");
    part.floor = 9;
    tell(part);
    tell(flagged(part, RESET));
    assert_true(has_item("new", "a") && info("new").version == 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_the_kind_of_a_message_decides_what_its_answer_may_hold),
        TEST(test_a_correction_holds_only_what_the_peer_lacks),
        TEST(test_numbers_leap_only_so_far),
        TEST(test_a_new_generation_begins_without_content_and_may_move),
        TEST(test_a_leave_is_final_for_its_generation),
        TEST(test_the_dead_return_with_a_quarter_of_the_heartbeats_that_are_due),
        TEST(test_who_lacks_dropped_deletions_gets_all_items_anew),
        TEST(test_another_tag_at_the_same_version_is_looked_into),
        TEST(test_the_highest_version_stands_for_the_traits_of_bruit),
        TEST(test_a_new_member_needs_its_own_identity_and_room),
        TEST(test_a_grave_keeps_old_news_out_for_a_day),
        TEST(test_the_oldest_graves_make_room),
        TEST(test_we_outbid_whoever_knows_more_of_us_once_an_interval),
        TEST(test_a_young_member_gives_way_to_a_namesake_and_an_old_one_does_not),
        TEST(test_our_items_expire_and_their_deletions_are_kept_for_an_hour),
        TEST(test_our_own_stall_is_no_silence_of_others),
        TEST(test_a_new_member_that_finds_no_memory_leaves_nothing_behind),
        TEST(test_without_memory_for_its_grave_a_member_is_forgotten_all_the_same),
        TEST(test_items_that_come_again_beside_a_new_one_change_nothing),
        TEST(test_a_late_reset_to_the_floor_that_we_have_takes_nothing_away),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
