/* The limits of the store and of its protocol at their exact sizes, and states that clusters in tests do not reach. */
#include "engine/engine.h"
#include "module/kv/records.h"
#include "module/kv/reserved.h"
#include "module/kv_hidden.h"

#include <bruit/status.h>

static const struct br_kv_path root;
static const uint8_t large[BRUIT_KV_VALUE_MAX + 1];

static struct br_kv_write value_of(const char *key, struct br_kv_dot dot, uint64_t hlc)
{
    return (struct br_kv_write){.key = bruit_text(key), .dot = dot, .hlc = hlc, .value = bruit_text("value")};
}

/* Only the status module remembers members that have failed. */
static void start_with_status(void)
{
    static const struct bruit_module *const modules[] = {&bruit_kv_module, &bruit_status_module};
    w->config.modules = modules;
    w->config.module_count = 2;
    start_alone();
}

/* ---- sizes ---- */

static void test_a_store_is_overfull_only_above_its_limits_and_takes_a_service_up_to_them(void **state)
{
    (void)state;
    start_alone();
    kv_put(w, 0, "a", "1234");
    kv_put(w, 0, "b", "1234");
    for (uint32_t keys = 1; keys <= 3; keys++)
        for (size_t bytes = 9; bytes <= 12; bytes++) {
            assert_int_equal(bruit_kv_set_limits(engine, keys, bytes), 0);
            assert_int_equal(br_kv_is_overfull(engine), keys < 2 || bytes < 10);
            assert_int_equal(br_kv_reserved_fits(br_kv_of(engine), 2), keys == 3 && bytes == 12);
        }
}

/* A newcomer may have a gap before each value. */
static void test_a_raised_keys_max_allows_more_gaps_in_the_context(void **state)
{
    (void)state;
    options.keys_max = 1;
    start_alone();
    uint32_t runs = br_kv_limits_default().runs_max + 200;
    br_writer_init(&out, buffer, sizeof buffer);
    br_write_u16(&out, BR_KV_VERSION << 8 | 1);
    br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = THEIR_ACTOR, .run_count = runs});
    for (uint64_t last = 0; last < 2 * runs; last += 2)
        br_kv_write_run(&out, last, (struct br_kv_run){last + 2, last + 2});
    for (uint32_t keys = 99; keys <= 100; keys++) {
        assert_int_equal(bruit_kv_set_limits(engine, keys, options.bytes_max), 0);
        assert_int_equal(bruit_kv_load(engine, bruit_text("c"), br_writer_bytes(&out)), keys < 100 ? BRUIT_EFULL : 0);
    }
}

static void test_a_member_that_only_holds_large_values_does_not_show_them_to_its_program(void **state)
{
    struct bruit_kv_entry entry;
    (void)state;
    options.holds_large_values = 1;
    begin(1);
    for (size_t counter = 1; counter <= 2; counter++) {
        struct br_kv_write write = value_of(key_name(counter), their_dot(counter), counter);
        write.value = br_bytes(large, sizeof large + 1 - counter);
        tell(write);
        assert_int_equal(bruit_kv_get(engine, write.key, 0, &entry), counter == 1 ? BRUIT_ETOOBIG : 0);
    }
    assert_true(stat_now().keys == 2 && bruit_kv_list(engine, bruit_text(""), bruit_text(""), &entry));
    assert_true(br_bytes_equal(entry.key, bruit_text(key_name(2))));
}

static void set_large_values(uint32_t node, bool holds_them)
{
    struct bruit_host *host = &w->nodes[node].engine->hosts[0];
    bruit_host_input(host, w->now);
    assert_int_equal(br_host_set_trait(host, BRUIT_TRAIT_LARGE_VALUES, holds_them), 0);
    world_settle(w, node);
    world_run(w, S);
}

/* The peer is replaced by one with a lower limit while the write waits for our disk. */
static void test_a_large_value_is_neither_offered_for_holding_nor_pulled_by_a_peer_that_cannot_read_it(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2};
    struct br_kv_position position;
    uint32_t request;
    (void)state;
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    begin_with_a_disk(1);
    set_large_values(1, true);
    w->disk_delay = 1500 * MS;
    assert_int_equal(bruit_kv_put(engine, bruit_text("large"), br_bytes(large, sizeof large), &how, &request, w->now),
                     0);
    kv_put(w, 0, "small", "value");
    set_large_values(1, false);
    world_run(w, S);
    EXPECT_NONE(1, ASKED_WRITE);
    begin_extension(1, PULL);
    br_kv_write_position(&out, &(struct br_kv_position){{stat_now().actor, 0}, BR_KV_BULK_MAX});
    say(1);
    struct br_reader *r = &EXPECT_ONE(1, BATCH)->body;
    br_kv_read_position(r, &position);
    assert_true(read_write(r, NULL).dot.counter == 2 && br_reader_left(r) == 0);
}

static void test_half_of_the_places_of_those_who_wait_for_the_disk_are_kept_for_our_writes(void **state)
{
    uint32_t writes = 0;
    (void)state;
    begin_with_a_disk(1);
    w->has_disks = false; /* it hangs */
    begin_write(value_of("theirs", their_dot(1), 1), 7);
    hand(1);
    for (uint32_t i = 0; i < BR_KV_WAITS_MAX / 2 + 10; i++)
        br_kv_dispatch(br_kv_of(engine), member_of(1), br_writer_bytes(&out));
    while (writes <= BR_KV_WAITS_MAX && bruit_kv_put(engine, bruit_text("k"), bruit_text(""), NULL, NULL, w->now) == 0)
        writes++;
    assert_true(writes == BR_KV_WAITS_MAX / 2 && !br_kv_of(engine)->disk.has_dropped_op);
}

static void test_a_question_waits_for_the_disk_only_up_to_the_size_of_a_chunk(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    kv_put(w, 0, "key", "value");
    for (size_t more = 0; more <= 1; more++) {
        begin_session(1, BR_KV_DIGEST, 7 + more, 0);
        br_write_bytes(&out, br_bytes(filler, BR_KV_CHUNK + more - br_writer_size(&out)));
        hand(1);
        assert_int_equal(kv_drops(w, 0, BRUIT_DROP_KV_BUSY), more);
    }
}

static void test_at_most_256_bursts_are_followed_at_once(void **state)
{
    (void)state;
    begin(1);
    for (uint64_t actor = 1; actor <= 257; actor++) {
        begin_extension(1, OFFER);
        br_kv_write_dot(&out, (struct br_kv_dot){actor, 5});
        br_kv_dispatch(br_kv_of(engine), member_of(1), br_writer_bytes(&out));
        assert_int_equal(br_kv_is_following(br_kv_of(engine), actor), actor <= 256);
    }
}

static void test_an_idle_actor_is_archived_when_more_than_half_of_the_places_are_taken(void **state)
{
    (void)state;
    options.actors_max = 16;
    begin(1);
    tell_empty_delete((struct br_kv_dot){1, 1});
    for (uint64_t actor = 2; actor <= 9; actor++) {
        tell(value_of(key_name(actor), (struct br_kv_dot){actor, 1}, 1));
        give_turn();
        answer_equal(1);
        assert_int_equal(stat_now().archived, actor == 9);
    }
}

/* ---- numbers and times ---- */

/* 0 means "no request" to the program, and "no comparison" to a peer. */
static void test_numbers_of_requests_and_questions_skip_0_when_they_wrap(void **state)
{
    uint32_t requests[2];
    (void)state;
    begin_with_a_disk(1);
    for (size_t i = 0; i < 2; i++) { /* the first takes the last slot, so the second takes slot 0 */
        br_kv_of(engine)->requests.last = UINT32_MAX / BRUIT_KV_REQUESTS_MAX;
        assert_int_equal(kv_put_how(w, 0, "key", "value", NULL, &requests[i]), 0);
    }
    world_run(w, S);
    for (size_t i = 0; i < 2; i++)
        assert_true(requests[i] != 0 && kv_done(0, requests[i])->error == 0);
    br_kv_of(engine)->sync.id = UINT32_MAX;
    give_turn();
    assert_int_not_equal(heard[1][BR_KV_DIGEST].session.id, 0);
}

static void test_a_clock_is_reported_only_beyond_clock_ahead_max(void **state)
{
    (void)state;
    begin(1);
    struct br_kv *kv = br_kv_of(engine);
    int64_t most_ms = (int64_t)(options.clock_ahead_max / MS);
    for (int64_t sign = -1; sign <= 1; sign += 2)
        for (int64_t more = 0; more <= 1; more++) {
            br_kv_health_on_clock(kv, member_of(1), br_kv_wall_ms(kv) + (uint64_t)(sign * (most_ms + more)));
            assert_int_equal(kv_stat(w, 0).clock_seconds, more * sign * most_ms / 1000);
        }
}

/* ---- our actor ---- */

static void test_a_store_does_not_keep_an_actor_that_its_disk_knows(void **state)
{
    (void)state;
    start_alone();
    uint64_t actor = stat_now().actor;
    br_writer_init(&out, buffer, sizeof buffer);
    br_write_u8(&out, BR_KV_VERSION);
    br_kv_write_dot(&out, (struct br_kv_dot){actor, 3});
    assert_int_equal(bruit_kv_load(engine, br_bytes("d\0\0", 3), br_writer_bytes(&out)), 0);
    assert_int_not_equal(stat_now().actor, actor);
}

static void test_no_service_is_sealed_while_the_writes_of_two_actors_wait_for_the_disk(void **state)
{
    uint64_t seal;
    (void)state;
    begin_with_a_disk(0);
    for (uint64_t jump = 1; jump <= 2; jump++) {
        kv_put(w, 0, "key", "value");
        kv_tell_time(w, 0, jump * 60 * S);
        assert_int_equal(br_kv_reserved_next_seal(br_kv_of(engine), bruit_text("key"), &seal), jump == 1);
    }
    world_run(w, S);
    assert_true(br_kv_reserved_next_seal(br_kv_of(engine), bruit_text("key"), &seal));
}

/* ---- forks ---- */

static void test_a_value_under_the_dot_of_a_tombstone_is_kept_with_all_of_its_past_that_fits(void **state)
{
    struct br_kv_past absent[BR_KV_PAST_MAX];
    struct br_kv_write twin = value_of("key", their_dot(1), 2);
    (void)state;
    for (uint64_t i = 0; i < BR_KV_PAST_MAX; i++)
        absent[i] = (struct br_kv_past){{99, 2 * i + 2}, false};
    begin(1);
    tell((struct br_kv_write){
        .key = twin.key, .dot = twin.dot, .hlc = 1, .is_delete = true, .past = absent, .past_count = 1});
    twin.past = absent;
    twin.past_count = BR_KV_PAST_MAX;
    tell(twin);
    assert_true(stat_now().forks == 1 && kv_has(w, 0, "key", "value"));
}

static void test_a_value_of_a_forked_actor_outlives_a_tombstone_under_its_dot(void **state)
{
    (void)state;
    meet(1);
    tell(value_of("key", their_dot(1), 1));
    tell(value_of("twins", their_dot(2), 2));
    tell(value_of("twins", their_dot(2), 3));
    tell((struct br_kv_write){.key = bruit_text("key"), .dot = their_dot(1), .hlc = 1, .is_delete = true});
    assert_true(kv_has(w, 0, "key", "value"));
}

static void test_a_write_replaces_a_forked_value_whose_new_name_is_already_deleted(void **state)
{
    struct bruit_kv_entry entry;
    (void)state;
    begin(1);
    tell(value_of("key", their_dot(1), 1));
    tell(value_of("twins", their_dot(2), 2));
    tell(value_of("twins", their_dot(2), 3));
    tell_empty_delete((struct br_kv_dot){br_kv_sibling_hash(br_kv_hash(bruit_text("key")), their_dot(1), 1) | 1, 1});
    assert_int_equal(bruit_kv_get(engine, bruit_text("key"), 0, &entry), 0);
    struct bruit_kv_write how = {.struct_size = sizeof how, .mode = BRUIT_KV_SEEN, .seen = entry.seen};
    assert_int_equal(kv_put_how(w, 0, "key", "ours", &how, NULL), 0);
    assert_int_equal(kv_siblings(w, 0, "key"), 1);
}

/* ---- what the agent asks ---- */

static void test_only_a_peer_that_is_ahead_or_not_compared_means_catching_up(void **state)
{
    (void)state;
    start_with_status();
    assert_true(!br_kv_is_catching_up(engine) && !br_kv_is_cut_off(engine));
    begin(2);
    tell_write(1, 1, 0);
    for (uint64_t seen = 1; seen <= 2; seen++) {
        give_turn();
        answer_context(their_dot(seen));
        assert_int_equal(br_kv_is_catching_up(engine), seen == 2);
        br_kv_sync_with(br_kv_of(engine), member_of(1));
        world_settle(w, 0);
        world_run(w, 5 * MS);
        (void)EXPECT(1, BR_KV_DIGEST);
        answer_equal(1);
    }
    for (uint32_t node = 1; node <= 2; node++) {
        set_reachable(node, false);
        assert_int_equal(br_kv_is_cut_off(engine), node == 2);
    }
    assert_false(br_kv_is_catching_up(engine));
}

static void test_an_engine_without_the_module_or_a_disk_ignores_calls_about_them(void **state)
{
    (void)state;
    begin(1);
    struct bruit_engine *bare = w->nodes[1].engine;
    br_kv_compare_with_rest(bare, w->now);
    assert_false(br_kv_is_catching_up(bare) || br_kv_is_cut_off(bare) || br_kv_is_overfull(bare));
    assert_int_equal(br_kv_count_returning(bare, bruit_text("")), 0);
    bruit_kv_module.on_stored(br_kv_of(engine), 1, BRUIT_EIO); /* the result for another module */
    assert_false(stat_now().is_failed);
}

static void test_hidden_values_of_a_live_owner_count_as_returning_until_they_show(void **state)
{
    struct br_kv_write write = value_of("a/owned", their_dot(1), 1);
    (void)state;
    w->config.watch = BRUIT_WATCH_OFF;
    begin(2);
    write.life = BR_KV_OWNED;
    write.owner = bruit_text("n2");
    tell(write);
    write = value_of("a/shown", their_dot(2), 2);
    write.life = BR_KV_OWNED;
    write.owner = bruit_text("n1");
    tell(write);
    set_reachable(2, false);
    world_run(w, options.owner_grace + S);
    assert_true(br_kv_count_hidden(engine) == 1 && br_kv_count_returning(engine, bruit_text("")) == 0);
    for (uint32_t other = 0; other < w->count; other++)
        world_cut(w, 2, other, false);
    assert_int_equal(world_join(w, 2, 0), 0);
    while (world_state(w, 0, 2) != BRUIT_ALIVE)
        world_run(w, MS);
    assert_int_equal(br_kv_count_returning(engine, bruit_text("a/")), 1);
    assert_int_equal(br_kv_count_returning(engine, bruit_text("b/")), 0);
    world_run(w, 100 * MS);
    assert_int_equal(br_kv_count_returning(engine, bruit_text("a/")), 0);
}

/* ---- a store that was full ---- */

static void compare_with_incomplete(uint32_t node)
{
    struct br_kv *kv = br_kv_of(engine);
    bruit_host_input(kv->host, w->now);
    br_kv_sync_with(kv, member_of(node));
    begin_answer(node, BR_KV_DIGEST, BR_KV_UNSYNCED);
    write_digest_with_trailer(kv->sync.ours);
    hand(node);
}

/* n0 refuses one write of each of `count` actors. Then it gets room, and the first `taken` of them. */
static void refuse_and_take(uint64_t count, uint64_t taken)
{
    assert_int_equal(bruit_kv_set_limits(engine, 1, 1), 0);
    for (uint64_t actor = 1; actor <= count; actor++)
        tell(value_of(key_name(actor), (struct br_kv_dot){actor, 1}, 1));
    assert_int_equal(bruit_kv_set_limits(engine, options.keys_max, options.bytes_max), 0);
    for (uint64_t actor = 1; actor <= taken; actor++)
        tell(value_of(key_name(actor), (struct br_kv_dot){actor, 1}, 1));
}

static void test_a_refused_write_that_a_failed_member_may_hold_counts_however_many_were_refused(void **state)
{
    (void)state;
    for (uint64_t count = BR_KV_REFUSED_MAX; count <= BR_KV_REFUSED_MAX + 1; count++) {
        (void)tear_down(NULL);
        (void)set_up(NULL);
        start_with_status();
        begin(2);
        refuse_and_take(count, BR_KV_REFUSED_MAX);
        set_reachable(2, false);
        compare_with_incomplete(1);
        assert_int_equal(stat_now().is_incomplete, count > BR_KV_REFUSED_MAX);
    }
}

static void test_a_peer_that_has_been_away_is_compared_again_before_the_store_is_complete(void **state)
{
    (void)state;
    begin(2);
    refuse_and_take(1, 1);
    uint32_t first = member_of(1) < member_of(2) ? 1 : 2, second = 3 - first;
    compare_with_incomplete(first);
    set_reachable(first, false);
    set_reachable(first, true);
    compare_with_incomplete(second);
    assert_true(stat_now().is_incomplete);
    compare_with_incomplete(first);
    compare_with_incomplete(second);
    assert_false(stat_now().is_incomplete);
}

/* ---- comparisons ---- */

static void test_equal_keys_with_another_context_are_not_equal(void **state)
{
    (void)state;
    begin(1);
    uint64_t syncs = stat_now().syncs;
    give_turn();
    say_digest(1, heard[1][BR_KV_DIGEST].session.id, ANSWER,
               (struct br_kv_digest){.root = stat_now().root, .context = 1});
    expect_failure("outdated", syncs);
}

static void test_a_branch_of_the_archive_below_a_whole_place_is_malformed(void **state)
{
    struct br_kv_path path = root;
    (void)state;
    begin(1);
    give_turn();
    begin_context(0, 0, 77, their_dot(1));
    hand(1);
    for (unsigned depth = 0; depth <= 16; depth++) {
        path = answer_archive_branch(path);
        assert_int_equal(malformed(), depth == 16);
    }
}

static void test_a_truncated_question_about_the_archive_gets_no_item(void **state)
{
    (void)state;
    begin(1);
    begin_session(1, BR_KV_ARCHIVE, 7, 0);
    br_kv_write_path(&out, root);
    say(1);
    assert_true(malformed() == 1 && br_reader_left(&EXPECT_ONE(1, BR_KV_ARCHIVE)->body) == 0);
}

static int by_hash(const void *a, const void *b)
{
    uint64_t left = ((const struct br_kv_leaf *)a)->hash, right = ((const struct br_kv_leaf *)b)->hash;
    return (left > right) - (left < right);
}

/* The state of a leaf does not tell a value from the tombstone that it has become at the mirror. */
static void test_a_tombstone_of_a_mirror_does_not_pass_for_the_value_of_the_peer(void **state)
{
    struct br_kv_leaf leaves[BR_KV_LEAVES_MAX];
    uint64_t highest = 1;
    (void)state;
    begin(2);
    give_turn();
    begin_context(0, BR_KV_LEAVES_MAX, 0, their_dot(BR_KV_LEAVES_MAX));
    hand(1);
    world_run(w, 50 * MS); /* the line from the mirror proves wide */
    for (uint64_t number = 1; number <= BR_KV_LEAVES_MAX; number++) {
        uint64_t hash = br_kv_hash(bruit_text(key_name(number))), sum = br_kv_sibling_hash(hash, their_dot(number), 1);
        leaves[number - 1] = (struct br_kv_leaf){hash, br_kv_short(sum, br_kv_of(engine)->sync.salt)};
        highest = hash > leaves[highest - 1].hash ? number : highest;
    }
    qsort(leaves, BR_KV_LEAVES_MAX, sizeof *leaves, by_hash);
    begin_leaves(leaves, BR_KV_LEAVES_MAX);
    say(1);
    begin_session(2, BR_KV_KEYS, EXPECT_ONE(2, BR_KV_WANT)->session.id, ANSWER);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = bruit_text(key_name(highest)), .sibling_count = 1});
    br_kv_write_item(&out, &(struct br_kv_write){.dot = their_dot(highest), .hlc = 1, .is_delete = true}, false);
    say(2);
    assert_true(!has_seen(their_dot(highest)) && br_kv_of(engine)->sync.wanted_count == BR_KV_LEAVES_MAX / 2);
}

/* Two keys with one hash, found by a search over 2^32 keys. The first sorts before the second. */
static const char *const namesakes[] = {"\x2c\xb2\x84\xf4\x8b\x6a\xd6\xc3", "\x8e\x8b\xea\x05\x32\x17\x6b\xac"};

static void test_keys_with_one_hash_are_both_fetched(void **state)
{
    (void)state;
    assert_int_equal(br_kv_hash(bruit_text(namesakes[0])), br_kv_hash(bruit_text(namesakes[1])));
    for (size_t held = 0; held <= 2; held++) { /* the newcomer has a value of the first, the second or none */
        world_free(w);
        w = kv_cluster_with(1, 1, NULL, false);
        kv_put(w, 0, namesakes[0], "first");
        kv_put(w, 0, namesakes[1], "second");
        world_run(w, 10 * S);
        assert_true(world_add(w) == 1 && world_start(w, 1) == 0);
        if (held < 2)
            kv_put(w, 1, namesakes[held], "concurrent");
        assert_int_equal(world_join(w, 1, 0), 0);
        assert_true(world_wait(w, kv_all_equal, 5 * S));
        assert_true(kv_stat(w, 1).keys == 2 && kv_stat(w, 1).values == 2 + (held < 2));
        kv_delete(w, 1, namesakes[0]);
        assert_true(world_wait(w, kv_all_equal, 5 * S) && kv_get(w, 0, namesakes[1]) != NULL);
        assert_int_equal(malformed() + kv_drops(w, 1, BRUIT_DROP_MALFORMED), 0);
    }
}

/* A mirror answers for one key of a hash, so it could hide the other. */
static void test_a_hash_with_two_leaves_is_asked_of_the_peer_and_of_no_mirror(void **state)
{
    struct br_kv_leaf leaves[4];
    (void)state;
    begin(2);
    give_turn();
    begin_context(0, 1000, 0, their_dot(4));
    hand(1);
    for (uint64_t i = 0; i < 4; i++)
        leaves[i] = (struct br_kv_leaf){.hash = 1 + i / 2, .state = 1};
    begin_leaves(leaves, 4);
    say(1);
    (void)EXPECT_ONE(1, BR_KV_WANT);
    EXPECT_NONE(2, BR_KV_WANT);
}

static void test_a_comparison_remembers_16384_keys_that_differ(void **state)
{
    (void)state;
    begin(1);
    const struct br_kv_sync *sync = &br_kv_of(engine)->sync;
    give_turn();
    answer_context(their_dot(1));
    for (unsigned depth = 0; depth <= 2; depth++) {
        begin_answer(1, BR_KV_LEAVES, 0);
        for (uint32_t i = 0; i < sync->questions->count; i++) {
            struct br_kv_path path = sync->questions->items[i].path;
            br_write_u8(&out, depth < 2 ? BR_KV_IS_BRANCH : BR_KV_IS_LEAF);
            if (depth < 2)
                br_kv_write_branch(&out, &(struct br_kv_branch){path, 20000, 0xff, {0}});
            else
                br_kv_write_leaf_head(&out, &(struct br_kv_leaf_head){path, BR_KV_LEAVES_MAX});
            for (uint64_t leaf = 0; depth == 2 && leaf < BR_KV_LEAVES_MAX; leaf++)
                br_kv_write_leaf(&out, path, &(struct br_kv_leaf){.hash = path.prefix + leaf});
        }
        hand(1);
    }
    assert_true(sync->wanted_count + sync->questions->count == 16384 && !sync->is_incomplete);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_store_is_overfull_only_above_its_limits_and_takes_a_service_up_to_them),
        TEST(test_a_raised_keys_max_allows_more_gaps_in_the_context),
        TEST(test_a_member_that_only_holds_large_values_does_not_show_them_to_its_program),
        TEST(test_a_large_value_is_neither_offered_for_holding_nor_pulled_by_a_peer_that_cannot_read_it),
        TEST(test_half_of_the_places_of_those_who_wait_for_the_disk_are_kept_for_our_writes),
        TEST(test_a_question_waits_for_the_disk_only_up_to_the_size_of_a_chunk),
        TEST(test_at_most_256_bursts_are_followed_at_once),
        TEST(test_an_idle_actor_is_archived_when_more_than_half_of_the_places_are_taken),
        TEST(test_numbers_of_requests_and_questions_skip_0_when_they_wrap),
        TEST(test_a_clock_is_reported_only_beyond_clock_ahead_max),
        TEST(test_a_store_does_not_keep_an_actor_that_its_disk_knows),
        TEST(test_no_service_is_sealed_while_the_writes_of_two_actors_wait_for_the_disk),
        TEST(test_a_value_under_the_dot_of_a_tombstone_is_kept_with_all_of_its_past_that_fits),
        TEST(test_a_value_of_a_forked_actor_outlives_a_tombstone_under_its_dot),
        TEST(test_a_write_replaces_a_forked_value_whose_new_name_is_already_deleted),
        TEST(test_only_a_peer_that_is_ahead_or_not_compared_means_catching_up),
        TEST(test_an_engine_without_the_module_or_a_disk_ignores_calls_about_them),
        TEST(test_hidden_values_of_a_live_owner_count_as_returning_until_they_show),
        TEST(test_a_refused_write_that_a_failed_member_may_hold_counts_however_many_were_refused),
        TEST(test_a_peer_that_has_been_away_is_compared_again_before_the_store_is_complete),
        TEST(test_equal_keys_with_another_context_are_not_equal),
        TEST(test_a_branch_of_the_archive_below_a_whole_place_is_malformed),
        TEST(test_a_truncated_question_about_the_archive_gets_no_item),
        TEST(test_a_tombstone_of_a_mirror_does_not_pass_for_the_value_of_the_peer),
        TEST(test_keys_with_one_hash_are_both_fetched),
        TEST(test_a_hash_with_two_leaves_is_asked_of_the_peer_and_of_no_mirror),
        TEST(test_a_comparison_remembers_16384_keys_that_differ),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
