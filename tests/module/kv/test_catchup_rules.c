/* How a store catches up (module/kv/initial_sync/catchup.c): its pings, what it tells, and how long it waits. */
#include "engine/engine.h"
#include "module/kv/initial_sync/state.h"
#include "module/kv/puppets.h"
#include "module/kv_hidden.h"

#define GIVE_UP (30 * S)

static void expect_join(void)
{
    assert_int_equal(bruit_kv_expect_join(engine, true, w->now), 0);
    world_settle(w, 0);
}

/* The peers have joined n0, which has asked them nothing yet. Its wait begins now. */
static void begin_waiting(uint32_t peers)
{
    start_alone();
    puppets_start(w, &bruit_kv_module, peers);
    br_kv_of(engine)->options.sync_interval = 1000 * S; /* only now, so that no comparison is under way */
    br_kv_sync_soon(br_kv_of(engine), 0, 1000 * S);
    forget_heard();
    expect_join();
    br_kv_of(engine)->catchup->has_any_answer = true; /* else live peers that are silent would hold it back */
    world_run(w, 5 * MS);
}

static void pong(uint32_t node, uint8_t flags, uint32_t members)
{
    begin_session(node, BR_KV_LEAVES, 0, ANSWER | flags);
    br_write_u32(&out, members);
    say(node);
}

/* What n0 says of itself in the answer to a ping. */
static uint8_t own_flags(void)
{
    (void)count_of(1, BR_KV_LEAVES);
    begin_session(1, BR_KV_BRANCHES, 0, 0);
    br_write_u64(&out, 0);
    say(1);
    return EXPECT_ONE(1, BR_KV_LEAVES)->session.flags & (BR_KV_UNSYNCED | BR_KV_HAS_SOURCE | BR_KV_HELD_BACK);
}

static bool is_synced(const struct world *world)
{
    return bruit_kv_is_synced(world->nodes[0].engine);
}

static void assert_gives_up_at(bruit_time time)
{
    assert_true(world_wait(w, is_synced, 200 * S) && stat_now().has_given_up);
    assert_in_range(w->now, time - 10 * MS, time + 10 * MS);
}

/* The peer is catching up too, and is as empty as n0. */
static void compare_with_newcomer(uint32_t node, uint32_t members)
{
    struct br_kv_digest digest;
    pong(node, BR_KV_UNSYNCED, members);
    assert_int_equal(await(BR_KV_DIGEST, 250 * MS), node);
    br_kv_read_digest(&heard[node][BR_KV_DIGEST].body, &digest);
    say_digest(node, heard[node][BR_KV_DIGEST].session.id, ANSWER | BR_KV_UNSYNCED, digest);
}

/* ---- the wait ---- */

static void test_silent_peers_are_pinged_five_times_a_second_and_rarely_after_the_wait(void **state)
{
    (void)state;
    begin_waiting(2);
    bruit_time start = w->now;
    assert_int_equal(br_reader_left(&EXPECT_ONE(1, PING)->body), 8);
    world_run(w, 2 * S);
    assert_true(count_of(1, PING) == 10 && count_of(2, PING) == 11);
    assert_gives_up_at(start + GIVE_UP);
    world_run(w, S);
    forget_heard();
    world_run(w, 20 * S);
    assert_int_equal(count_of(1, PING), 4);
    assert_int_equal(own_flags(), BR_KV_UNSYNCED);
}

static void test_another_join_brings_another_whole_wait(void **state)
{
    (void)state;
    begin_waiting(1);
    world_run(w, GIVE_UP + 2 * S);
    forget_heard();
    expect_join();
    bruit_time start = w->now;
    world_run(w, S + 5 * MS);
    assert_int_equal(count_of(1, PING), 6);
    expect_join(); /* during a wait it prolongs nothing */
    assert_gives_up_at(start + GIVE_UP);
}

static void test_a_peer_that_catches_up_too_is_progress_only_with_a_source(void **state)
{
    (void)state;
    begin_waiting(2);
    world_run(w, 10 * S);
    pong(1, BR_KV_UNSYNCED, 9);
    world_run(w, 15 * S);
    pong(1, BR_KV_UNSYNCED | BR_KV_HAS_SOURCE, 9);
    bruit_time progress = w->now;
    world_run(w, 10 * S);
    pong(1, BR_KV_UNSYNCED, 9);
    pong(2, BR_KV_UNSYNCED, 9);
    assert_gives_up_at(progress + GIVE_UP);
}

static void test_only_the_first_peer_that_answers_gets_ten_seconds(void **state)
{
    (void)state;
    begin_waiting(2);
    world_run(w, 25 * S);
    br_kv_of(engine)->catchup->has_any_answer = false;
    pong(1, BR_KV_UNSYNCED, 9);
    bruit_time first = w->now;
    world_run(w, 5 * S);
    pong(2, BR_KV_UNSYNCED, 9);
    assert_gives_up_at(first + 10 * S);
}

static void test_an_empty_store_may_lack_all_until_it_has_met_those_that_came_later(void **state)
{
    (void)state;
    begin(1);
    assert_false(br_kv_may_lack_all(engine));
    br_kv_of(engine)->options.sync_interval = 10 * S;
    br_kv_sync_member(br_kv_of(engine), bruit_member_find(engine, bruit_text("n1")), BRUIT_CHANGE_JOINED);
    assert_true(bruit_kv_is_synced(engine) && br_kv_may_lack_all(engine));
    assert_int_equal(await(BR_KV_DIGEST, 2 * S), 1);
    assert_true(br_kv_may_lack_all(engine));
    answer_equal(1);
    assert_false(br_kv_may_lack_all(engine));
}

static void test_a_client_that_waits_for_an_empty_store_comes_before_a_busy_peer(void **state)
{
    (void)state;
    begin(3);
    struct br_kv *kv = br_kv_of(engine);
    kv->options.sync_interval = 1000 * S;
    br_kv_sync_member(kv, bruit_member_find(engine, bruit_text("n1")), BRUIT_CHANGE_JOINED);
    br_kv_sync_member(kv, bruit_member_find(engine, bruit_text("n2")), BRUIT_CHANGE_JOINED);
    br_kv_sync_turn(kv, bruit_member_find(engine, bruit_text("n3")));
    br_kv_compare_with_rest(engine, w->now);
    world_settle(w, 0);
    for (uint32_t node = 1; node <= 2; node++) {
        assert_int_equal(await(BR_KV_DIGEST, 50 * MS), node);
        assert_true(br_kv_may_lack_all(engine));
        answer_equal(node);
    }
    assert_false(br_kv_may_lack_all(engine));
    assert_int_equal(await(BR_KV_DIGEST, 2 * S), 3);
}

/* The engine names n1 as the uplink, which has what n0 has, and answers with these flags. */
static void compare_with_uplink(uint8_t flags)
{
    struct br_kv_digest digest;
    forget_heard();
    bruit_host_input(br_kv_of(engine)->host, w->now);
    br_kv_sync_on_uplink(br_kv_of(engine), member_of(1));
    world_settle(w, 0);
    assert_int_equal(await(BR_KV_DIGEST, 50 * MS), 1);
    br_kv_read_digest(&heard[1][BR_KV_DIGEST].body, &digest);
    say_digest(1, heard[1][BR_KV_DIGEST].session.id, ANSWER | flags, digest);
}

static void test_only_a_complete_uplink_that_fetches_nothing_stands_for_a_peer_out_of_reach(void **state)
{
    (void)state;
    begin(2);
    br_kv_of(engine)->options.sync_interval = 1000 * S;
    br_kv_sync_member(br_kv_of(engine), member_of(2), BRUIT_CHANGE_JOINED);
    for (int turn = 0; turn < 10; turn++)
        compare_with_uplink(turn % 2 == 0 ? BR_KV_UNSYNCED : BR_KV_HAS_SOURCE);
    for (int turn = 0; turn < 3; turn++) {
        assert_true(br_kv_may_lack_all(engine) && br_kv_is_catching_up(engine));
        compare_with_uplink(0);
    }
    assert_false(br_kv_may_lack_all(engine) || br_kv_is_catching_up(engine));
}

static void test_an_empty_store_tells_its_peers_while_it_fetches_from_one_that_came_later(void **state)
{
    (void)state;
    begin(1);
    br_kv_of(engine)->options.sync_interval = 1000 * S;
    br_kv_sync_member(br_kv_of(engine), member_of(1), BRUIT_CHANGE_JOINED);
    assert_int_equal(await(BR_KV_DIGEST, 2 * S), 1);
    assert_int_equal(own_flags(), 0);
    answer_context(their_dot(3));
    assert_int_equal(own_flags(), BR_KV_HAS_SOURCE);
}

static void test_a_store_that_has_given_up_compares_with_its_uplink_until_that_completes_it(void **state)
{
    (void)state;
    begin_waiting(2);
    assert_true(world_wait(w, is_synced, 200 * S));
    br_kv_sync_member(br_kv_of(engine), member_of(2), BRUIT_CHANGE_JOINED);
    for (int turn = 0; turn < 3; turn++)
        compare_with_uplink(BR_KV_UNSYNCED);
    assert_true(stat_now().has_given_up && stat_now().sync == BRUIT_KV_EQUAL);
    compare_with_uplink(0);
    assert_true(bruit_kv_is_complete(engine));
}

/* n1 is a newcomer, and vouches for n2, which is silent. */
static void vouch_for_n2(uint8_t doubt)
{
    begin_session(1, BR_KV_LEAVES, 0, ANSWER | BR_KV_UNSYNCED);
    br_write_u32(&out, 3);
    write_name(2);
    br_write_u8(&out, doubt);
    say(1);
}

static void test_a_peer_that_is_vouched_for_counts_after_a_further_comparison_and_without_a_doubt(void **state)
{
    (void)state;
    begin_waiting(2);
    compare_with_newcomer(1, 3);
    world_run(w, 3 * S);
    vouch_for_n2(BR_KV_IN_DOUBT);
    compare_with_newcomer(1, 3);
    world_run(w, 3 * S);
    assert_false(is_synced(w));
    vouch_for_n2(0);
    vouch_for_n2(BR_KV_IN_DOUBT); /* from before its end */
    world_run(w, 250 * MS);
    assert_true(bruit_kv_is_complete(engine));
}

static void test_two_stores_with_a_source_do_not_prolong_each_others_wait(void **state)
{
    (void)state;
    begin_waiting(2);
    pong(1, BR_KV_UNSYNCED | BR_KV_HAS_SOURCE, 3);
    world_run(w, S);
    pong(2, 0, 3);
    for (int seconds = 0; seconds < 65 && !is_synced(w); seconds++) { /* the first failure of a source is progress */
        pong(1, BR_KV_UNSYNCED | BR_KV_HAS_SOURCE, 3);
        world_run(w, S);
    }
    assert_true(is_synced(w) && stat_now().has_given_up);
}

static void test_a_peer_that_has_given_up_prolongs_no_wait_by_its_source(void **state)
{
    (void)state;
    begin_waiting(1);
    pong(1, BR_KV_UNSYNCED | BR_KV_HAS_SOURCE, 3);
    bruit_time progress = w->now;
    world_run(w, 10 * S);
    pong(1, BR_KV_UNSYNCED | BR_KV_HAS_SOURCE | BR_KV_ACCEPTS, 3);
    assert_gives_up_at(progress + GIVE_UP);
}

/* A newcomer that pings us before gossip has told of it looks like a member that knew our predecessor. */
static void test_a_store_that_serves_in_company_goes_on_when_a_stranger_pings_it(void **state)
{
    (void)state;
    begin_waiting(1);
    pong(1, BR_KV_UNSYNCED, 3);
    assert_true(world_wait(w, is_synced, 200 * S) && stat_now().has_given_up);
    br_search_tell(engine, BR_SEARCH_BEGUN);
    assert_true(is_synced(w));
}

static void test_the_time_of_a_stall_does_not_count(void **state)
{
    (void)state;
    begin_waiting(1);
    bruit_time start = w->now;
    world_pause(w, 0);
    world_run(w, 3 * S);
    world_resume(w, 0);
    assert_true(world_wait(w, is_synced, 200 * S));
    assert_in_range(w->now, start + GIVE_UP + 2700 * MS, start + GIVE_UP + 3 * S);
}

/* The answers go to our former address meanwhile, so the peers get their whole time afterwards. */
static void test_the_wait_begins_anew_when_our_name_is_no_longer_held_elsewhere(void **state)
{
    (void)state;
    w->config.push_pull_interval = 0;
    begin_waiting(1);
    for (bruit_time held = S; held <= 2 * GIVE_UP; held += 2 * GIVE_UP - S) {
        world_run(w, 20 * S);
        hold_name(true);
        forget_heard();
        assert_false(world_wait(w, is_synced, held));
        assert_int_equal(count_of(1, PING), 5 * held / S);
        hold_name(false);
        bruit_time freed = w->now;
        assert_true(world_wait(w, is_synced, 200 * S) && stat_now().has_given_up);
        assert_in_range(w->now, freed + GIVE_UP - 200 * MS, freed + GIVE_UP); /* the last round has noted it */
        expect_join();
    }
}

static void test_a_peer_that_is_held_back_holds_us_back_until_it_says_otherwise(void **state)
{
    char why[BRUIT_KV_WHY_MAX];
    (void)state;
    begin_waiting(2);
    for (int round = 0; round < 4; round++) {
        pong(1, BR_KV_UNSYNCED | BR_KV_HELD_BACK, 9);
        pong(2, BR_KV_UNSYNCED, 9);
        world_run(w, 20 * S);
    }
    memset(why, 'x', sizeof why);
    assert_true(bruit_kv_is_held_back(engine, why, sizeof why));
    assert_non_null(memchr(why, 0, sizeof why));
    assert_true(strstr(why, "incomplete store, and a member that it has joined cannot ask its own seeds") != NULL);
    assert_int_equal(own_flags(), BR_KV_UNSYNCED); /* or each would wait for the other */
    pong(1, BR_KV_UNSYNCED, 9);
    world_run(w, 2 * S);
    assert_false(bruit_kv_is_held_back(engine, NULL, 0));
}

/* ---- sources ---- */

static void test_a_synced_peer_is_our_source_until_it_has_restarted_or_we_give_up(void **state)
{
    (void)state;
    begin_waiting(2);
    pong(1, 0, 3);
    assert_int_equal(count_of(1, BR_KV_DIGEST), 1);
    pong(1, 0, 3);
    pong(2, BR_KV_UNSYNCED, 3);
    EXPECT_NONE(1, BR_KV_DIGEST);
    assert_int_equal(own_flags(), BR_KV_UNSYNCED | BR_KV_HAS_SOURCE);
    pong(1, BR_KV_UNSYNCED, 3);
    assert_int_equal(own_flags(), BR_KV_UNSYNCED);
    pong(2, 0, 3);
    assert_int_equal(own_flags(), BR_KV_UNSYNCED | BR_KV_HAS_SOURCE);
    assert_true(world_wait(w, is_synced, 200 * S));
    assert_int_equal(own_flags(), BR_KV_UNSYNCED);
}

static void test_a_source_that_is_silent_for_a_round_makes_way(void **state)
{
    (void)state;
    begin_waiting(2);
    pong(1, 0, 3);
    world_run(w, 180 * MS);
    pong(2, 0, 3);
    EXPECT_NONE(2, BR_KV_DIGEST);
    world_run(w, 15 * MS);
    pong(2, 0, 3);
    (void)EXPECT_ONE(2, BR_KV_DIGEST);
    answer_equal(2);
    assert_true(is_synced(w) && !stat_now().has_given_up && own_flags() == 0);
    forget_heard();
    assert_int_equal(await(PING, 10 * S), 0);
}

/* As after a move to another address: the peer's answers have gone astray, and the next repetition is far away. */
static void test_the_first_answer_of_a_peer_begins_the_repetitions_of_a_question_anew(void **state)
{
    (void)state;
    begin_waiting(1);
    br_kv_sync_soon(br_kv_of(engine), 0, 0);
    world_run(w, 15 * S);
    assert_int_equal(count_of(1, BR_KV_DIGEST), 4);
    uint64_t id = heard[1][BR_KV_DIGEST].session.id;
    pong(1, 0, 2);
    assert_int_equal(EXPECT_ONE(1, BR_KV_DIGEST)->session.id, id); /* an answer that is only slow still counts */
    world_run(w, 2 * S + 5 * MS);
    pong(1, 0, 2); /* no later answer hurries it */
    (void)EXPECT_ONE(1, BR_KV_DIGEST);
    answer_equal(1);
    assert_true(is_synced(w) && !stat_now().has_given_up);
}

static void test_each_source_gets_twice_the_time_of_the_last_up_to_a_limit(void **state)
{
    (void)state;
    static const uint32_t waits_ms[] = {200, 400, 800, 1600, 3200, 6400, 6400};
    begin_waiting(2);
    pong(1, 0, 3);
    for (uint32_t i = 0, other = 2; i < sizeof waits_ms / sizeof waits_ms[0]; i++, other = 3 - other) {
        world_run(w, (waits_ms[i] - 20) * MS);
        forget_heard();
        pong(other, 0, 3);
        EXPECT_NONE(other, BR_KV_DIGEST);
        world_run(w, 20 * MS);
        pong(other, 0, 3);
        (void)EXPECT_ONE(other, BR_KV_DIGEST);
    }
}

static void test_a_source_interrupts_a_comparison_with_a_newcomer_but_none_with_a_source(void **state)
{
    (void)state;
    begin_waiting(2);
    for (uint8_t flags = BR_KV_UNSYNCED, round = 0; round < 2; round++, flags = 0) {
        forget_heard();
        pong(1, flags, 3);
        assert_int_equal(await(BR_KV_DIGEST, 250 * MS), 1);
        begin_session(1, BR_KV_CONTEXT, heard[1][BR_KV_DIGEST].session.id, ANSWER | flags);
        br_kv_write_digest(&out, &(struct br_kv_digest){.root = 1, .context = 1, .actors = 1, .key_count = 1});
        write_archive_sum(0);
        br_write_u8(&out, BR_KV_VERSION);
        br_write_u8(&out, 1);
        br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = THEIR_ACTOR, .base = 3});
        say(1);
        (void)EXPECT_ONE(1, BR_KV_BRANCHES);
        pong(2, 0, 3);
        assert_int_equal(count_of(2, BR_KV_DIGEST), flags != 0);
        world_run(w, 200 * MS);
    }
}

/* ---- founding ---- */

static void test_newcomers_found_a_cluster_as_soon_as_each_is_compared(void **state)
{
    (void)state;
    begin_waiting(2);
    compare_with_newcomer(1, 3);
    assert_false(is_synced(w));
    compare_with_newcomer(2, 3);
    assert_true(is_synced(w) && !stat_now().has_given_up);
}

static void test_an_empty_store_founds_no_cluster_beside_a_silent_peer(void **state)
{
    (void)state;
    begin_waiting(2);
    compare_with_newcomer(1, 3);
    assert_false(world_wait(w, is_synced, 2 * S));
}

static void test_a_silent_peer_gets_six_pings_before_the_others_found_a_cluster(void **state)
{
    (void)state;
    w->config.start_empty = true;
    begin_waiting(2);
    compare_with_newcomer(1, 3);
    assert_true(world_wait(w, is_synced, 2 * S) && !stat_now().has_given_up);
    assert_int_equal(count_of(2, PING), 6);
}

static void test_nobody_founds_a_cluster_beside_a_peer_with_a_source_or_more_members(void **state)
{
    (void)state;
    begin_waiting(1);
    compare_with_newcomer(1, 3);
    assert_false(world_wait(w, is_synced, S));
    pong(1, BR_KV_UNSYNCED | BR_KV_HAS_SOURCE, 2);
    assert_false(world_wait(w, is_synced, S));
    pong(1, BR_KV_UNSYNCED, 2);
    assert_true(world_wait(w, is_synced, 200 * MS) && !stat_now().has_given_up);
}

/* Otherwise its first sync would go on while it serves, and could delete values that others write for it (E23). */
static void test_the_only_store_gives_up_early_beside_a_silent_seed(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    start_alone();
    w->config.module_count = 0;
    assert_int_equal(world_start(w, world_add(w)), 0);
    struct bruit_join_target seeds[] = {{.addr = w->nodes[1].addr}, {.addr = world_addr(9, 9, 7946)}};
    uint32_t request;
    expect_join();
    assert_int_equal(bruit_join(engine, seeds, 2, 0, &request, w->now), 0);
    world_settle(w, 0);
    assert_true(world_wait(w, is_synced, GIVE_UP / 2));
    assert_true(stat_now().has_given_up);
}

/* ---- the program ---- */

static void test_a_join_that_has_ended_makes_only_a_member_with_company_wait(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    start_alone();
    bruit_kv_join_ended(engine, w->now);
    world_settle(w, 0);
    assert_true(is_synced(w) && !br_kv_catchup_is_active(br_kv_of(engine)));
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_KV_SYNCED, NULL, 0), 0);
    puppets_start(w, &bruit_kv_module, 1);
    w->now += 7;
    bruit_kv_join_ended(engine, w->now);
    assert_true(!is_synced(w) && br_kv_now(br_kv_of(engine)) == w->now);
}

static void test_an_unsynced_store_answers_only_for_a_key_that_it_has(void **state)
{
    (void)state;
    begin_waiting(1);
    kv_put(w, 0, "here", "x");
    assert_true(bruit_kv_can_answer(engine, bruit_text("here"), false));
    assert_false(bruit_kv_can_answer(engine, bruit_text("her"), false));
    assert_false(bruit_kv_can_answer(engine, bruit_text("her"), true));
}

static void test_the_disk_of_a_newcomer_is_marked_from_its_first_peer_until_it_is_complete(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    options.sync_interval = 1000 * S;
    start_alone();
    expect_join();
    world_run(w, GIVE_UP + S);
    assert_int_equal(w->nodes[0].record_count, 0);
    w->config.has_store = false;
    puppets_start(w, &bruit_kv_module, 1);
    assert_true(w->nodes[0].record_count == 1 && w->nodes[0].records[0].bytes[0] == 'd');
    pong(1, 0, 2);
    assert_int_equal(await(BR_KV_DIGEST, 10 * S), 1);
    answer_equal(1);
    world_run(w, S);
    assert_true(w->nodes[0].record_count == 1 && w->nodes[0].records[0].bytes[0] == 'c');
}

static void test_a_store_that_has_given_up_stays_incomplete_when_its_join_ends_without_anybody(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    start_alone();
    expect_join();
    assert_gives_up_at(w->now + GIVE_UP);
    expect_join();
    assert_int_equal(bruit_kv_expect_join(engine, false, w->now), 0);
    assert_true(is_synced(w) && stat_now().has_given_up);
}

static void test_a_disk_that_nobody_answers_vouches_only_for_a_prefix_with_keys(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    begin_with_a_disk(0);
    kv_put(w, 0, "a/key", "value");
    world_run(w, S);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    engine = w->nodes[0].engine;
    br_search_tell(engine, BR_SEARCH_BEGUN);
    br_search_tell(engine, BR_SEARCH_SILENT);
    assert_true(bruit_kv_can_answer(engine, bruit_text("a/"), true));
    assert_false(bruit_kv_can_answer(engine, bruit_text("b/"), true));
}

static void test_only_a_ping_without_paths_is_answered_with_the_number_of_members(void **state)
{
    struct br_kv_leaf_head head;
    (void)state;
    begin_waiting(1);
    begin_session(1, BR_KV_BRANCHES, 0, 0);
    br_write_u64(&out, 0);
    br_kv_write_path(&out, (struct br_kv_path){0});
    say(1);
    struct br_reader *r = &EXPECT_ONE(1, BR_KV_LEAVES)->body;
    assert_int_equal(br_read_u8(r), BR_KV_IS_LEAF);
    br_kv_read_leaf_head(r, &head);
    assert_true(!r->failed && br_reader_left(r) == 0);
}

/* These two flags of an answer share their bits with those of a stale push, which such a store ignores. */
static void test_a_store_that_has_forgotten_actors_hears_a_peer_that_is_held_back_and_in_doubt(void **state)
{
    (void)state;
    begin_waiting(1);
    br_kv_of(engine)->upgrade.has_forgotten = true;
    pong(1, BR_KV_UNSYNCED | BR_KV_HELD_BACK | BR_KV_IN_DOUBT, 2);
    assert_true(br_kv_of(engine)->catchup->held_peer == member_of(1));
}

static void test_an_empty_store_that_no_answer_has_ever_reached_is_held_back(void **state)
{
    char why[BRUIT_KV_WHY_MAX];
    (void)state;
    begin_waiting(2);
    br_kv_of(engine)->catchup->has_any_answer = false;
    world_run(w, GIVE_UP - S);
    assert_false(bruit_kv_is_held_back(engine, why, sizeof why));
    assert_false(world_wait(w, is_synced, 100 * S));
    assert_true(bruit_kv_is_held_back(engine, why, sizeof why));
    assert_non_null(strstr(why, "do not reach it"));
    pong(1, BR_KV_UNSYNCED, 3);
    assert_false(bruit_kv_is_held_back(engine, why, sizeof why));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_silent_peers_are_pinged_five_times_a_second_and_rarely_after_the_wait),
        TEST(test_another_join_brings_another_whole_wait),
        TEST(test_an_empty_store_that_no_answer_has_ever_reached_is_held_back),
        TEST(test_a_peer_that_catches_up_too_is_progress_only_with_a_source),
        TEST(test_only_the_first_peer_that_answers_gets_ten_seconds),
        TEST(test_an_empty_store_may_lack_all_until_it_has_met_those_that_came_later),
        TEST(test_a_client_that_waits_for_an_empty_store_comes_before_a_busy_peer),
        TEST(test_only_a_complete_uplink_that_fetches_nothing_stands_for_a_peer_out_of_reach),
        TEST(test_an_empty_store_tells_its_peers_while_it_fetches_from_one_that_came_later),
        TEST(test_a_store_that_has_given_up_compares_with_its_uplink_until_that_completes_it),
        TEST(test_a_peer_that_is_vouched_for_counts_after_a_further_comparison_and_without_a_doubt),
        TEST(test_two_stores_with_a_source_do_not_prolong_each_others_wait),
        TEST(test_a_peer_that_has_given_up_prolongs_no_wait_by_its_source),
        TEST(test_a_store_that_serves_in_company_goes_on_when_a_stranger_pings_it),
        TEST(test_the_time_of_a_stall_does_not_count),
        TEST(test_the_wait_begins_anew_when_our_name_is_no_longer_held_elsewhere),
        TEST(test_a_peer_that_is_held_back_holds_us_back_until_it_says_otherwise),
        TEST(test_a_synced_peer_is_our_source_until_it_has_restarted_or_we_give_up),
        TEST(test_a_source_that_is_silent_for_a_round_makes_way),
        TEST(test_the_first_answer_of_a_peer_begins_the_repetitions_of_a_question_anew),
        TEST(test_each_source_gets_twice_the_time_of_the_last_up_to_a_limit),
        TEST(test_a_source_interrupts_a_comparison_with_a_newcomer_but_none_with_a_source),
        TEST(test_newcomers_found_a_cluster_as_soon_as_each_is_compared),
        TEST(test_an_empty_store_founds_no_cluster_beside_a_silent_peer),
        TEST(test_a_silent_peer_gets_six_pings_before_the_others_found_a_cluster),
        TEST(test_nobody_founds_a_cluster_beside_a_peer_with_a_source_or_more_members),
        TEST(test_a_join_that_has_ended_makes_only_a_member_with_company_wait),
        TEST(test_an_unsynced_store_answers_only_for_a_key_that_it_has),
        TEST(test_the_disk_of_a_newcomer_is_marked_from_its_first_peer_until_it_is_complete),
        TEST(test_a_store_that_has_given_up_stays_incomplete_when_its_join_ends_without_anybody),
        TEST(test_a_disk_that_nobody_answers_vouches_only_for_a_prefix_with_keys),
        TEST(test_only_a_ping_without_paths_is_answered_with_the_number_of_members),
        TEST(test_a_store_that_has_forgotten_actors_hears_a_peer_that_is_held_back_and_in_doubt),
        TEST(test_the_only_store_gives_up_early_beside_a_silent_seed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
