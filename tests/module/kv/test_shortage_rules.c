/*
 * Each allocation of a rare step fails in turn: alone, and with all that follow. The step may then be refused or come
 * later. But no value is lost or comes back, and no peer is blamed.
 */
#include "module/kv/records.h"

static uint64_t nth;
static bool is_lasting, has_failed;

/* Begins the scene anew for the next allocation. Returns false after a run in which none has failed. */
static bool next_shortage(void)
{
    if (nth > 0 && !has_failed && !is_lasting) {
        assert_true(nth > 1); /* the step allocates nothing, so the test shows nothing */
        nth = 0;
        return false;
    }
    is_lasting = nth > 0 && !is_lasting;
    nth += !is_lasting;
    (void)tear_down(NULL);
    (void)set_up(NULL);
    return true;
}

static void begin_shortage(void)
{
    w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
    w->nodes[0].memory.fail_after = is_lasting;
}

static void end_shortage(void)
{
    has_failed = w->nodes[0].memory.count >= w->nodes[0].memory.fail_at;
    w->nodes[0].memory.fail_at = 0;
    assert_int_equal(malformed(), 0);
}

static void hand_in_shortage(void)
{
    begin_shortage();
    hand(1);
    end_shortage();
}

#define SHORTAGE_TEST(function) cmocka_unit_test_setup_teardown(function, set_up_shortage, tear_down)

static int set_up_shortage(void **state)
{
    nth = 0;
    return set_up(state);
}

/* ---- forks ---- */

static struct br_kv_write their_value(const char *key, uint64_t counter, uint64_t hlc)
{
    return (struct br_kv_write){
        .key = bruit_text(key), .dot = their_dot(counter), .hlc = hlc, .value = bruit_text("old")};
}

/* Their actor gives a dot twice, at a key that no test looks at. */
static void fork_their_actor(void)
{
    tell(their_value("twins", 9, 9));
    tell(their_value("twins", 9, 10));
    assert_int_equal(stat_now().forks, 1);
}

static void test_a_write_under_a_used_dot_is_confirmed_only_if_it_is_held(void **state)
{
    struct br_kv_ack ack;
    (void)state;
    while (next_shortage()) {
        meet(1);
        tell(their_value("first", 1, 1));
        begin_write(their_value("second", 1, 2), 7);
        hand_in_shortage();
        world_run(w, 5 * MS);
        if (count_of(1, BR_KV_ACK) > 0) {
            br_kv_read_ack(&heard[1][BR_KV_ACK].body, &ack);
            assert_int_equal(ack.status == 0, kv_has(w, 0, "second", "old"));
        }
        hand(1);
        assert_true(kv_has(w, 0, "first", "old") && kv_has(w, 0, "second", "old"));
    }
}

static void test_values_of_a_forked_actor_outlive_a_push_that_calls_their_dots_gone(void **state)
{
    const struct br_kv_dot gone[] = {their_dot(1), their_dot(2)};
    (void)state;
    while (next_shortage()) {
        meet(1);
        tell(their_value("key", 1, 1));
        tell(their_value("key", 2, 2));
        fork_their_actor();
        begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
        br_kv_write_key_head(&out, &(struct br_kv_key_head){bruit_text("key"), gone, 2, 0});
        hand_in_shortage();
        assert_int_equal(kv_siblings(w, 0, "key"), 2);
    }
}

static void test_our_write_replaces_the_value_of_a_forked_actor_or_is_refused(void **state)
{
    (void)state;
    while (next_shortage()) {
        meet(1);
        tell(their_value("key", 1, 1));
        fork_their_actor();
        begin_shortage();
        int status = kv_put_how(w, 0, "key", "new", NULL, NULL);
        end_shortage();
        assert_true(status == 0 || status == BRUIT_ENOMEM);
        assert_true(kv_siblings(w, 0, "key") == 1 && kv_has(w, 0, "key", status == 0 ? "new" : "old"));
    }
}

/* The removal renames the value first, and may fail after that. */
static void test_an_expired_value_of_a_forked_actor_is_removed_in_the_end(void **state)
{
    struct br_kv_write write = their_value("key", 1, 1);
    (void)state;
    write.life = BR_KV_EXPIRES;
    write.ttl_ms = 100;
    while (next_shortage()) {
        options.ttl_grace = 0;
        meet(1);
        tell(write);
        fork_their_actor();
        world_run_until(w, br_kv_expiry_deadline(br_kv_of(engine)) - 1);
        begin_shortage();
        world_run(w, 1);
        end_shortage();
        world_run(w, 3 * S);
        assert_int_equal(stat_now().keys, 1);
    }
}

/* ---- comparisons ---- */

/* The peer has a weak value of "key", and says that the write `dot` is gone. n0 ignores what it has not asked for. */
static void answer_that_it_is_gone(struct br_kv_dot dot, void (*hand_keys)(void))
{
    begin_leaves(NULL, 0);
    hand(1);
    begin_answer(1, BR_KV_KEYS, 0);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){bruit_text("key"), &dot, 1, 1});
    br_kv_write_item(&out, &(struct br_kv_write){.dot = {7, 1}}, false);
    hand_keys();
}

static void hand_plainly(void)
{
    hand(1);
}

static void test_a_comparison_removes_no_value_of_an_actor_that_the_peer_knows_as_forked(void **state)
{
    (void)state;
    while (next_shortage()) {
        meet(1);
        tell(their_value("key", 1, 1));
        give_turn();
        begin_answer(1, BR_KV_CONTEXT, 0);
        br_kv_write_digest(&out, &(struct br_kv_digest){.root = 1, .context = 1, .actors = 1});
        write_archive_sum(0);
        br_write_u16(&out, BR_KV_VERSION << 8 | 1);
        br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = THEIR_ACTOR, .base = 1, .run_count = 1});
        br_kv_write_run(&out, 1, (struct br_kv_run){BR_KV_COUNTER_MAX, BR_KV_COUNTER_MAX});
        hand_in_shortage();
        world_run(w, MS);
        answer_that_it_is_gone(their_dot(1), hand_plainly);
        assert_true(kv_has(w, 0, "key", "old"));
        assert_true(stat_now().sync == BRUIT_KV_BEHIND || kv_siblings(w, 0, "key") == 2);
    }
}

/* n0 was rolled back, and has made as many writes since as the peer has seen. */
static void test_a_comparison_removes_no_write_of_ours_whose_dot_the_peer_has_heard_with_another_stamp(void **state)
{
    (void)state;
    while (next_shortage()) {
        meet(1);
        kv_put(w, 0, "key", "ours");
        struct br_kv_dot dot = {stat_now().actor, 1};
        give_turn();
        begin_answer(1, BR_KV_CONTEXT, 0);
        br_kv_write_digest(&out, &(struct br_kv_digest){.root = 1, .context = 1, .actors = 1});
        write_archive_sum(0);
        br_write_u8(&out, BR_KV_WITH_HEARD);
        br_kv_write_dot(&out, dot);
        br_write_u64(&out, 1);
        br_write_u16(&out, BR_KV_VERSION << 8 | 1);
        br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = dot.actor, .base = 1});
        hand(1);
        answer_that_it_is_gone(dot, hand_in_shortage);
        assert_true(kv_has(w, 0, "key", "ours"));
        assert_true(stat_now().sync == BRUIT_KV_BEHIND || kv_siblings(w, 0, "key") == 2);
    }
}

static void test_a_comparison_is_complete_only_with_the_keys_that_it_has_asked_for(void **state)
{
    (void)state;
    while (next_shortage()) {
        meet(1);
        compare_until_leaves(BR_KV_IS_LEAF, 3);
        say(1);
        begin_keys(ANSWER);
        write_their_key(3, 1);
        hand_in_shortage();
        assert_true(kv_get(w, 0, key_name(3)) != NULL ||
                    (stat_now().sync == BRUIT_KV_BEHIND && !has_seen(their_dot(3))));
    }
}

static void test_a_part_of_the_archive_that_found_no_memory_is_asked_for_again(void **state)
{
    (void)state;
    while (next_shortage()) {
        options.sync_interval = 1000 * S;
        begin(1);
        give_turn();
        begin_context(0, 0, 77, their_dot(1));
        hand(1);
        begin_answer(1, BR_KV_ARCHIVE, 0);
        br_kv_write_path(&out, (struct br_kv_path){0});
        br_write_bytes(&out, br_bytes("\1\11\0\0\0\0\0\0\0\1\2", 11)); /* one range of nine bytes */
        hand_in_shortage();
        begin_leaves(NULL, 0);
        hand(1);
        assert_true(stat_now().archived == 1 || stat_now().sync == BRUIT_KV_BEHIND || await(BR_KV_DIGEST, S) == 1);
    }
}

/* ---- an old disk ---- */

static void answer_as_one_that_has_forgotten(void (*hand_context)(void))
{
    br_kv_sync_with(br_kv_of(engine), member_of(1));
    begin_context(BR_KV_FORGOT, 0, 0, their_dot(1));
    hand_context();
    begin_leaves(NULL, 0);
    hand(1);
}

static void test_the_check_of_an_old_disk_ends_only_when_the_forgotten_values_are_dropped(void **state)
{
    (void)state;
    while (next_shortage()) {
        plant_old_disk((int64_t)(2 * options.horizon));
        restart();
        meet(1);
        uint64_t syncs = stat_now().syncs;
        answer_as_one_that_has_forgotten(hand_in_shortage);
        assert_true(kv_get(w, 0, "old") == NULL || (stat_now().resets == 0 && stat_now().syncs == syncs));
        world_run(w, 11 * S);
        answer_as_one_that_has_forgotten(hand_plainly);
        assert_true(kv_get(w, 0, "old") == NULL && stat_now().resets == 1);
    }
}

/* Otherwise it would spread values that the cluster has deleted and forgotten. */
static void test_an_old_disk_that_loads_is_stale_and_stays_so_over_a_restart(void **state)
{
    (void)state;
    while (next_shortage()) {
        struct world_node *node = &w->nodes[0];
        plant_old_disk((int64_t)(2 * options.horizon));
        br_writer_init(&out, buffer, sizeof buffer);
        br_write_u8(&out, BR_KV_VERSION);
        plant_record(bruit_text("f"));
        world_run(w, S);
        world_kill(w, 0);
        kv_start(w, 0);
        engine = node->engine;
        int status = 0;
        begin_shortage();
        for (const struct world_record *r = node->records; r < node->records + node->record_count && status == 0; r++)
            status =
                bruit_kv_load(engine, br_bytes(r->bytes, r->key_size), br_bytes(r->bytes + r->key_size, r->value_size));
        if (status == 0)
            assert_int_equal(bruit_tick(engine, w->now), 0);
        end_shortage();
        if (status != 0) {
            assert_int_equal(status, BRUIT_ENOMEM);
            continue;
        }
        assert_true(br_kv_is_stale(br_kv_of(engine)));
        restart();
        world_run(w, MS);
        assert_int_equal(br_kv_upgrade_flags(br_kv_of(engine)), BR_KV_STALE | BR_KV_FORGOT);
    }
}

/* ---- the disk ---- */

static void test_a_delete_that_leaves_no_tombstone_reaches_the_disk_after_an_outage(void **state)
{
    (void)state;
    while (next_shortage()) {
        if (is_lasting) /* a disk that cannot note the key waits for a restart */
            continue;
        w->has_disks = w->config.has_store = true;
        meet(1);
        tell(their_value("key", 1, 1));
        world_run(w, S);
        w->nodes[0].disk_error = BRUIT_EIO;
        begin_gone("key", their_dot(1));
        hand_in_shortage();
        bool is_deleted = kv_get(w, 0, "key") == NULL;
        world_run(w, S);
        w->nodes[0].disk_error = 0;
        world_run(w, 11 * S);
        assert_int_equal(is_recorded("kkey"), !is_deleted);
    }
}

static void test_a_disk_is_back_only_with_the_context(void **state)
{
    (void)state;
    while (next_shortage()) {
        w->has_disks = w->config.has_store = true;
        meet(1);
        w->nodes[0].disk_error = BRUIT_EIO;
        tell_empty_delete(their_dot(1));
        world_run(w, S);
        w->nodes[0].disk_error = 0;
        world_run_until(w, br_kv_of(engine)->disk.try_at + w->disk_delay - 1);
        begin_shortage();
        world_run(w, 1);
        end_shortage();
        world_run(w, 21 * S);
        assert_false(stat_now().is_failed);
        restart();
        assert_true(has_seen(their_dot(1)));
    }
}

/* ---- others ---- */

static void test_values_that_expire_are_removed_after_the_shortage(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_EXPIRES, .ttl = S};
    (void)state;
    start_alone();
    for (uint64_t number = 0; number < 64; number++) /* the next change needs a larger ring */
        assert_int_equal(kv_put_how(w, 0, key_name(number), "value", &how, NULL), 0);
    nth = 1;
    is_lasting = true;
    begin_shortage();
    world_run(w, 2 * S);
    end_shortage();
    world_run(w, S);
    assert_true(has_failed && stat_now().keys == 0);
}

static void test_a_store_that_begins_to_wait_still_catches_up(void **state)
{
    (void)state;
    while (next_shortage()) {
        meet(1);
        br_kv_of(engine)->options.sync_interval = 1000 * S; /* only now, so that no comparison is under way */
        br_kv_sync_soon(br_kv_of(engine), 0, 1000 * S);
        begin_shortage();
        assert_int_equal(bruit_kv_expect_join(engine, true, w->now), 0);
        assert_int_equal(bruit_tick(engine, w->now), 0);
        end_shortage();
        assert_false(bruit_kv_is_synced(engine));
        begin_session(1, BR_KV_LEAVES, 0, ANSWER);
        br_write_u32(&out, 1); /* the members that it lists */
        hand(1);
        assert_int_equal(await(BR_KV_DIGEST, 10 * S), 1);
        answer_equal(1);
        assert_true(bruit_kv_is_synced(engine) && !stat_now().has_given_up);
    }
}

static void test_the_program_hears_of_a_change_even_if_no_other_follows(void **state)
{
    (void)state;
    while (next_shortage()) {
        start_alone();
        begin_shortage();
        int status = kv_put_how(w, 0, "key", "value", NULL, NULL);
        end_shortage();
        world_run(w, S);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_KV_CHANGED, NULL, 0), status == 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SHORTAGE_TEST(test_a_write_under_a_used_dot_is_confirmed_only_if_it_is_held),
        SHORTAGE_TEST(test_values_of_a_forked_actor_outlive_a_push_that_calls_their_dots_gone),
        SHORTAGE_TEST(test_our_write_replaces_the_value_of_a_forked_actor_or_is_refused),
        SHORTAGE_TEST(test_an_expired_value_of_a_forked_actor_is_removed_in_the_end),
        SHORTAGE_TEST(test_a_comparison_removes_no_value_of_an_actor_that_the_peer_knows_as_forked),
        SHORTAGE_TEST(test_a_comparison_removes_no_write_of_ours_whose_dot_the_peer_has_heard_with_another_stamp),
        SHORTAGE_TEST(test_a_comparison_is_complete_only_with_the_keys_that_it_has_asked_for),
        SHORTAGE_TEST(test_a_part_of_the_archive_that_found_no_memory_is_asked_for_again),
        SHORTAGE_TEST(test_the_check_of_an_old_disk_ends_only_when_the_forgotten_values_are_dropped),
        SHORTAGE_TEST(test_an_old_disk_that_loads_is_stale_and_stays_so_over_a_restart),
        SHORTAGE_TEST(test_a_delete_that_leaves_no_tombstone_reaches_the_disk_after_an_outage),
        SHORTAGE_TEST(test_a_disk_is_back_only_with_the_context),
        SHORTAGE_TEST(test_values_that_expire_are_removed_after_the_shortage),
        SHORTAGE_TEST(test_a_store_that_begins_to_wait_still_catches_up),
        SHORTAGE_TEST(test_the_program_hears_of_a_change_even_if_no_other_follows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
