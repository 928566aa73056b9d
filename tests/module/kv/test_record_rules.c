/*
 * The records of docs/spec/wire/kv.md: when each is written, and what a start makes of it. In a cluster the peers
 * give back what a disk has lost, so these tests read the disk itself, or restart a member that stays alone.
 */
#include "module/kv/records.h"
#include "module/kv_observer.h"

/* ---- keys and dots ---- */

static void test_a_write_that_no_record_shows_is_still_known_after_each_restart(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    tell_write(1, 1, 0);
    tell_empty_delete(their_dot(2));
    assert_true(count_records('d') == 1 && count_records('k') == 1 && stat_now().tombstones == 0);
    restart();
    kv_put(w, 0, key_name(1), "replaced");
    assert_int_equal(count_records('d'), 2);
    struct br_kv_dot own = {stat_now().actor, 1};
    restart();
    kv_put(w, 0, key_name(1), "again");
    assert_int_equal(count_records('d'), 3);
    restart();
    assert_true(has_seen(their_dot(1)) && has_seen(their_dot(2)) && has_seen(own));
}

static void test_the_context_replaces_256_records_of_dots(void **state)
{
    (void)state;
    begin_with_a_disk(0);
    for (unsigned i = 0; i < BR_KV_DELTAS_MAX; i++)
        kv_put(w, 0, "key", "value");
    assert_true(count_records('d') == BR_KV_DELTAS_MAX - 1 && !is_recorded("c"));
    kv_put(w, 0, "key", "value");
    assert_true(count_records('d') == 0 && is_recorded("c"));
    kv_put(w, 0, "key", "value"); /* that context has the replaced write */
    assert_int_equal(count_records('d'), 0);
}

static void test_a_joined_context_is_saved(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    compare_until_leaves(BR_KV_IS_LEAF, 0);
    say(1);
    restart();
    assert_true(has_seen(their_dot(3)));
}

static void test_a_tombstone_leaves_the_disk_after_30_seconds_or_with_the_first_write_after_a_start(void **state)
{
    (void)state;
    begin_with_a_disk(0);
    kv_put(w, 0, "a", "value");
    kv_delete(w, 0, "a");
    world_run(w, 29 * S);
    assert_true(is_recorded("ka") && stat_now().tombstones == 1);
    world_run(w, S);
    assert_true(!is_recorded("ka") && stat_now().tombstones == 0);
    kv_put(w, 0, "b", "value");
    kv_delete(w, 0, "b");
    struct br_kv_dot delete = {stat_now().actor, 4};
    restart();
    kv_put(w, 0, "c", "value");
    assert_false(is_recorded("kb"));
    restart();
    assert_true(has_seen(delete) && stat_now().keys == 1);
}

static void test_a_full_store_collects_only_as_many_tombstones_as_it_needs(void **state)
{
    (void)state;
    options.keys_max = 3;
    begin_with_a_disk(0);
    kv_put_many(w, 0, 0, 3, 1);
    for (unsigned i = 0; i < 2; i++)
        kv_delete(w, 0, key_name(i));
    kv_put(w, 0, key_name(2), "no new key");
    assert_int_equal(stat_now().tombstones, 2);
    kv_put(w, 0, "new", "value");
    assert_true(stat_now().tombstones == 1 && count_records('k') == 3);
}

static void test_timestamps_continue_from_the_disk_and_from_peers_unless_those_are_far_ahead(void **state)
{
    struct bruit_kv_entry entry;
    (void)state;
    begin_with_a_disk(1);
    uint64_t wall = UINT64_C(1700000000) * S + w->now;
    for (uint64_t counter = 1; counter <= 2; counter++) {
        struct br_kv_write write = {
            .key = bruit_text(key_name(counter)), .dot = their_dot(counter), .hlc = wall + counter * 3000 * S};
        begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
        br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = write.key, .sibling_count = 1});
        br_kv_write_item(&out, &write, false);
        say(1);
    }
    assert_true(stat_now().clock_ahead == 1 && kv_drops(w, 0, BRUIT_DROP_KV_CLOCK) == 1);
    for (unsigned life = 0; life < 2; life++, restart()) {
        kv_put(w, 0, "own", "value");
        assert_int_equal(bruit_kv_get(engine, bruit_text("own"), 0, &entry), 0);
        assert_in_range(entry.stamp, wall + 3000 * S, wall + 3001 * S);
        assert_int_equal(stat_now().writes, 1);
    }
}

static void test_the_time_to_live_goes_on_while_the_member_is_down(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_EXPIRES, .ttl = 60 * S};
    struct bruit_kv_entry entry;
    (void)state;
    begin_with_a_disk(0);
    assert_int_equal(kv_put_how(w, 0, "key", "value", &how, NULL), 0);
    bruit_time end = w->now + 60 * S;
    world_run(w, 40 * S);
    restart();
    assert_int_equal(bruit_kv_get(engine, bruit_text("key"), 0, &entry), 0);
    assert_int_equal(w->now + entry.ttl, end);
    world_run(w, 59 * S); /* the clock may be wrong, so the value is only hidden for its whole saved time */
    assert_true(kv_get(w, 0, "key") == NULL && stat_now().counter == 0);
    world_run(w, 12 * S);
    assert_int_equal(stat_now().counter, 1);
}

static void test_records_with_other_names_are_refused(void **state)
{
    static const char *const names[] = {"x", "k", "xab", "wa", "dabc", "cc"};
    (void)state;
    start_alone();
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(bruit_kv_load(engine, bruit_text(names[i]), bruit_text("\1")), BRUIT_EFORMAT);
    assert_int_equal(bruit_kv_load(engine, br_bytes("x\0\1", 3), bruit_text("\1")), BRUIT_EFORMAT);
}

/* ---- durability ---- */

static void test_the_context_of_an_answer_ends_with_the_last_durable_write(void **state)
{
    struct br_kv_digest digest;
    struct br_kv_actor_item item;
    (void)state;
    begin_with_a_disk(1);
    kv_put(w, 0, "a", "value");
    world_run(w, 60 * MS);
    kv_put(w, 0, "b", "value");
    for (uint64_t durable = 1; durable <= 2; durable++) {
        world_run(w, 55 * MS);
        say_digest(1, 7, 0, (struct br_kv_digest){0});
        struct br_reader *r = &EXPECT_ONE(1, BR_KV_CONTEXT)->body;
        br_kv_read_digest(r, &digest);
        assert_int_equal(br_kv_read_archive_of_head(r), 0);
        assert_int_equal(br_read_u16(r), BR_KV_VERSION << 8 | 1);
        br_kv_read_actor(r, true, &item);
        assert_true(item.actor == stat_now().actor && item.base == durable);
    }
}

static void test_a_comparison_waits_while_a_megabyte_waits_for_the_disk(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    for (unsigned round = 0; round < 2; round++) {
        give_turn();
        kv_put_many(w, 0, 0, 20, 60000);
        answer_context(their_dot(3));
        assert_in_range(time_until(BR_KV_BRANCHES, S), 90 * MS, 105 * MS);
        begin_session(1, BR_KV_LEAVES, heard[1][BR_KV_BRANCHES].session.id, ANSWER);
        say(1);
    }
}

static void test_writes_are_refused_before_the_queue_of_the_disk_overflows(void **state)
{
    uint32_t count = 0;
    (void)state;
    begin_with_a_disk(0);
    struct bruit_bytes value = {filler, sizeof filler};
    while (count < 300 && bruit_kv_put(engine, bruit_text(key_name(count)), value, NULL, NULL, w->now) == 0)
        count++;
    assert_in_range(count * sizeof filler, BRUIT_STORE_QUEUE_MAX - (3u << 20), BRUIT_STORE_QUEUE_MAX - (2u << 20));
    world_settle(w, 0);
    world_run(w, 250 * MS);
    assert_false(stat_now().is_failed);
    kv_put_many(w, 0, 0, 100, sizeof filler);
}

/* ---- outages ---- */

static void fail_disk(void)
{
    world_run(w, 250 * MS);
    w->nodes[0].disk_error = BRUIT_EFULL;
}

static void test_a_failed_disk_is_tried_after_ten_seconds_and_then_gets_all_changes(void **state)
{
    uint32_t request;
    (void)state;
    begin_with_a_disk(0);
    kv_put(w, 0, "kept", "old");
    for (unsigned outage = 0; outage < 2; outage++) {
        fail_disk();
        assert_int_equal(kv_put_how(w, 0, "kept", key_name(outage), NULL, &request), 0);
        world_run(w, 100 * MS);
        assert_true(kv_done(0, request)->error == BRUIT_EFULL && kv_done(0, request)->held == 0);
        assert_int_equal(world_traced(w, 0, "make room"), outage + 1);
        w->nodes[0].disk_error = 0;
        world_run(w, 10 * S);
        assert_true(stat_now().is_failed);
        world_run(w, 300 * MS);
        assert_int_equal(kv_put_how(w, 0, "other", "value", NULL, &request), 0);
        world_run(w, 100 * MS);
        assert_true(kv_done(0, request)->error == 0 && kv_done(0, request)->held == 1);
    }
    restart();
    assert_true(kv_has(w, 0, "kept", key_name(1)));
}

static void test_a_delete_during_an_outage_brings_the_next_try_and_reaches_the_disk(void **state)
{
    (void)state;
    begin_with_a_disk(0);
    kv_put(w, 0, "a", "value");
    kv_put(w, 0, "b", "value");
    restart();
    fail_disk();
    kv_put(w, 0, "c", "value");
    world_run(w, 100 * MS);
    kv_delete(w, 0, "a");
    world_run(w, 45 * S); /* its tombstone is gone by now */
    kv_delete(w, 0, "b");
    w->nodes[0].disk_error = 0;
    world_run(w, 1300 * MS);
    assert_true(!stat_now().is_failed && !is_recorded("ka"));
    restart();
    assert_true(stat_now().keys == 1 && kv_has(w, 0, "c", "value"));
}

static void test_a_deletion_that_the_disk_has_lost_is_repeated(void **state)
{
    struct br_kv_dot gone = their_dot(1);
    (void)state;
    begin_with_a_disk(1);
    tell_write(1, 1, 0);
    fail_disk();
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){bruit_text(key_name(1)), &gone, 1, 0});
    say(1);
    assert_int_equal(count_records('k'), 1);
    w->nodes[0].disk_error = 0;
    world_run(w, 11 * S);
    assert_int_equal(count_records('k'), 0);
}

/* ---- actors ---- */

static void test_idle_actors_above_the_limit_move_to_the_archive_and_its_records(void **state)
{
    (void)state;
    options.actors_kept = 4;
    begin_with_a_disk(1);
    tell_write(1, 1, 0);
    for (uint64_t actor = 1; actor <= 5; actor++) {
        tell_empty_delete((struct br_kv_dot){actor, 1});
        give_turn();
        answer_equal(1);
        assert_int_equal(stat_now().archived, actor < 5 ? 0 : 5);
    }
    assert_true(stat_now().actors == 1 && count_records('w') == 5 && count_records('d') == 0);
    restart();
    assert_true(stat_now().actors == 1 && stat_now().archived == 5 && has_seen((struct br_kv_dot){3, 1}));
}

static void test_a_jump_of_the_wall_clock_brings_one_new_actor_at_once(void **state)
{
    (void)state;
    begin_with_a_disk(0);
    kv_put(w, 0, "a", "value");
    uint64_t actor = stat_now().actor;
    kv_tell_time(w, 0, 3 * S);
    kv_put(w, 0, "b", "value");
    struct bruit_kv_entry entry;
    assert_true(stat_now().actor != actor && stat_now().counter == 1);
    assert_true(bruit_kv_get(engine, bruit_text("a"), 0, &entry) == 0 && !entry.is_durable);
    for (uint64_t counter = 2; counter <= 3; counter++) {
        world_run(w, 250 * MS);
        kv_put(w, 0, "c", "value");
        assert_true(stat_now().actor != actor && stat_now().counter == counter);
        assert_true(bruit_kv_get(engine, bruit_text("c"), 0, &entry) == 0 && !entry.is_durable);
    }
}

/* ---- disks of 0.1 and 0.2 ---- */

static void load_old_value(uint64_t number, struct br_kv_dot dot)
{
    char key[40];
    (void)snprintf(key, sizeof key, "k%s", key_name(number));
    br_writer_init(&out, buffer, sizeof buffer);
    br_kv_write_key_record(&out, &(struct br_kv_key_record){.sibling_count = 1});
    br_kv_write_item(&out, &(struct br_kv_write){.dot = dot, .hlc = 1}, false);
    assert_int_equal(bruit_kv_load(engine, bruit_text(key), br_writer_bytes(&out)), 0);
}

/* Its own actor 5 has written two values, of which others have seen `seen`. It last compared `age` ago. */
static void load_old_disk(uint64_t seen, bruit_time age)
{
    w->nodes[0].loads_other_records = true;
    load_old_value(1, (struct br_kv_dot){5, 1});
    load_old_value(2, (struct br_kv_dot){5, 2});
    br_writer_init(&out, buffer, sizeof buffer);
    br_kv_write_actor_record(&out,
                             &(struct br_kv_actor_record){5, seen, (UINT64_C(1700000000) * S + w->now - age) / MS});
    assert_int_equal(bruit_kv_load(engine, bruit_text("a"), br_writer_bytes(&out)), 0);
    world_settle(w, 0);
}

static void test_an_old_disk_is_stale_only_beyond_the_horizon_and_with_values_that_others_have_seen(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    start_alone();
    for (unsigned round = 0; round < 3; round++) {
        load_old_disk(round != 1, options.horizon + (round == 0 ? 0 : MS));
        assert_int_equal(is_recorded("o"), round == 2);
        world_kill(w, 0);
        kv_start(w, 0);
        engine = w->nodes[0].engine;
    }
}

static void test_the_check_of_a_stale_disk_drops_only_shared_values_of_forgotten_actors(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    start_alone();
    load_old_value(3, their_dot(1));
    load_old_value(4, (struct br_kv_dot){6, 1});
    load_old_disk(1, 2 * options.horizon);
    w->config.has_store = false;
    puppets_start(w, &bruit_kv_module, 1);
    give_turn();
    begin_session(1, BR_KV_CONTEXT, heard[1][BR_KV_DIGEST].session.id, ANSWER | BR_KV_FORGOT);
    br_kv_write_digest(&out, &(struct br_kv_digest){.root = 1, .context = 1, .actors = 1});
    write_archive_sum(0);
    br_write_u16(&out, BR_KV_VERSION << 8 | 1);
    br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = THEIR_ACTOR, .base = 1});
    say(1);
    (void)EXPECT_ONE(1, BR_KV_BRANCHES);
    assert_true(kv_get(w, 0, key_name(2)) != NULL && kv_get(w, 0, key_name(3)) != NULL);
    assert_true(stat_now().keys == 2 && stat_now().resets == 1 && is_recorded("f") && !is_recorded("o"));
    restart();
    assert_false(has_seen((struct br_kv_dot){6, 1})); /* another member may bring its value back */
}

/* ---- forks ---- */

static struct br_kv_dot new_name(uint64_t number, uint64_t counter, uint64_t hlc)
{
    uint64_t hash = br_kv_hash(bruit_text(key_name(number)));
    return (struct br_kv_dot){br_kv_sibling_hash(hash, their_dot(counter), hlc) | 1, 1};
}

static void push_twin(uint64_t number, uint64_t counter, uint64_t hlc)
{
    struct br_kv_write write = {.key = bruit_text(key_name(number)), .dot = their_dot(counter), .hlc = hlc};
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = write.key, .sibling_count = 1});
    br_kv_write_item(&out, &write, false);
    say(1);
}

static void test_two_values_of_one_dot_are_both_kept_under_new_names(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    begin_with_a_disk(1);
    tell_write(1, 1, 0);
    push_twin(1, 1, 1);
    assert_int_equal(stat_now().forks, 0);
    push_twin(1, 1, 50);
    assert_true(stat_now().forks == 1 && kv_siblings(w, 0, key_name(1)) == 2);
    assert_true(has_seen(new_name(1, 1, 1)) && has_seen(new_name(1, 1, 50)));
    assert_in_range(time_until(BR_KV_DIGEST, 3 * S), 990 * MS, 2010 * MS);
    (void)EXPECT(1, BR_KV_ANNOUNCE);
    push_twin(1, 1, 50);
    assert_true(stat_now().forks == 1 && kv_siblings(w, 0, key_name(1)) == 2);
    restart();
    assert_true(has_seen(their_dot(BR_KV_COUNTER_MAX)));
}

static void test_a_dot_at_another_key_shows_a_fork_but_a_replaced_one_does_not(void **state)
{
    (void)state;
    options.changes_max = 16;
    begin(1);
    tell_write(1, 1, 0);
    tell_write(1, 2, 0);
    tell_empty_delete(their_dot(3));
    kv_put(w, 0, key_name(1), "replaced");
    push_twin(1, 1, 1);
    push_twin(9, 3, 3);
    tell_write(1, 4, 0);
    kv_put_many(w, 0, 100, 20, 1); /* no recent change has the dot any more */
    assert_true(stat_now().forks == 0 && kv_get(w, 0, key_name(9)) == NULL);
    push_twin(9, 4, 4);
    assert_true(stat_now().forks == 1 && kv_get(w, 0, key_name(9)) != NULL);
}

static void test_only_a_value_in_a_state_is_looked_for_at_other_keys(void **state)
{
    struct br_kv_write write = {.key = bruit_text("other"), .dot = their_dot(1), .hlc = 1};
    (void)state;
    begin(1);
    tell_write(1, 1, 0);
    tell(write);
    assert_int_equal(stat_now().forks, 0);
    for (unsigned is_value = 0; is_value <= 1; is_value++) {
        write.is_delete = !is_value;
        begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
        br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = write.key, .sibling_count = 1});
        br_kv_write_item(&out, &write, false);
        say(1);
        assert_true(stat_now().forks == is_value && malformed() == 0);
    }
}

static void test_a_value_of_a_forked_actor_keeps_its_writer_under_its_new_name(void **state)
{
    struct br_kv_write write = {.key = bruit_text(key_name(1)), .dot = their_dot(1), .hlc = 99};
    struct br_kv_past writer = br_kv_writer_attribute(7, &write);
    struct bruit_kv_entry entry;
    (void)state;
    begin(1);
    write.past = &writer;
    write.past_count = 1;
    tell(write);
    push_twin(1, 1, 50);
    assert_int_equal(bruit_kv_get(engine, bruit_text(key_name(1)), 0, &entry), 0);
    assert_true(entry.actor != write.dot.actor && br_kv_writer_of(engine, &entry) == 7);
}

static void test_a_value_of_a_forked_actor_outlives_a_delete_by_its_old_dot(void **state)
{
    struct br_kv_past replaced = {their_dot(2), false};
    struct bruit_kv_entry entry;
    (void)state;
    begin(1);
    for (uint64_t counter = 1; counter <= 3; counter++)
        tell_write(1, counter, 0);
    push_twin(1, 1, 50);
    tell((struct br_kv_write){.key = bruit_text(key_name(2)),
                              .dot = {1, 1},
                              .hlc = 60,
                              .is_delete = true,
                              .past = &replaced,
                              .past_count = 1});
    assert_int_equal(bruit_kv_get(engine, bruit_text(key_name(2)), 0, &entry), 0);
    assert_int_equal(entry.actor, new_name(2, 2, 2).actor);

    assert_int_equal(bruit_kv_get(engine, bruit_text(key_name(3)), 0, &entry), 0); /* our own write has seen it */
    struct bruit_kv_write how = {.struct_size = sizeof how, .mode = BRUIT_KV_SEEN, .seen = entry.seen};
    assert_int_equal(kv_put_how(w, 0, key_name(3), "ours", &how, NULL), 0);
    assert_true(kv_siblings(w, 0, key_name(3)) == 1 && has_seen(new_name(3, 3, 3)));
}

static void test_a_write_of_our_actor_that_we_never_made_brings_a_new_actor(void **state)
{
    (void)state;
    begin(1);
    kv_put(w, 0, "key", "value");
    uint64_t actor = stat_now().actor;
    tell((struct br_kv_write){.key = bruit_text("other"), .dot = {actor, 2}, .hlc = 1});
    assert_true(stat_now().forks == 1 && stat_now().actor != actor && stat_now().counter == 0);
    assert_true(!stat_now().is_incomplete && kv_drops(w, 0, BRUIT_DROP_KV_IMPERSONATED) == 1);
    kv_put(w, 0, "key", "again");
}

static void test_an_old_disk_from_the_future_is_stale_only_beyond_the_horizon(void **state)
{
    (void)state;
    for (bruit_time more = 0; more <= MS; more += MS) {
        (void)tear_down(NULL);
        (void)set_up(NULL);
        plant_old_disk(-(int64_t)(options.horizon + more));
        restart();
        assert_int_equal(is_recorded("o"), more > 0);
    }
}

static void begin_stale(bool has_forgotten)
{
    plant_old_disk((int64_t)(2 * options.horizon));
    br_writer_init(&out, buffer, sizeof buffer);
    br_write_u8(&out, BR_KV_VERSION);
    if (has_forgotten)
        plant_record(bruit_text("f"));
    restart();
    meet(1);
}

/* Its check needs the whole archive, or it would take archived actors for forgotten. */
static void test_a_stale_store_gives_the_archive_as_long_as_it_takes(void **state)
{
    (void)state;
    begin_stale(false);
    give_turn();
    begin_context(BR_KV_FORGOT, 0, 77, their_dot(1));
    hand(1);
    world_run(w, 3 * S);
    (void)answer_archive_branch((struct br_kv_path){0});
    assert_true(stat_now().resets == 0 && kv_get(w, 0, "old") != NULL);
}

static void test_two_stale_stores_take_each_others_pushes(void **state)
{
    (void)state;
    begin_stale(true);
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH | BR_KV_STALE);
    write_their_key(1, 3);
    say(1);
    assert_non_null(kv_get(w, 0, key_name(1)));
}

static void test_a_fetch_from_a_stale_store_brings_only_what_it_has_announced(void **state)
{
    struct bruit_kv_write beside = {.struct_size = sizeof beside, .mode = BRUIT_KV_SEEN};
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    struct br_kv_key_head head;
    (void)state;
    begin_stale(false);
    assert_int_equal(bruit_kv_put(engine, bruit_text("old"), br_bytes(filler, 5000), &beside, NULL, w->now), 0);
    world_settle(w, 0);
    assert_int_equal(await(BR_KV_ANNOUNCE, S), 1);
    begin_session(1, BR_KV_WANT, 0, 0);
    br_kv_write_want(&out, &(struct br_kv_want){.key = bruit_text("old")});
    say(1);
    struct br_reader *r = &EXPECT_ONE(1, BR_KV_KEYS)->body;
    br_kv_read_key_head(r, &head, gone);
    assert_true(kv_siblings(w, 0, "old") == 2 && head.sibling_count == 1 && read_write(r, "old").value.size == 5000);
}

/* A start leaves tombstones on the disk, and one change rewrites only some. A lost dot could bring its write back. */
static void test_a_new_value_keeps_the_dot_of_a_tombstone_whose_record_it_replaces(void **state)
{
    enum { TOMBSTONES = 200 };
    char key[16];
    (void)state;
    begin_with_a_disk(1);
    for (uint64_t counter = 1; counter <= TOMBSTONES; counter++) {
        br_writer_init(&out, buffer, sizeof buffer);
        br_kv_write_key_record(&out, &(struct br_kv_key_record){.sibling_count = 1});
        br_kv_write_item(&out, &(struct br_kv_write){.dot = {5, counter}, .hlc = 1, .is_delete = true}, false);
        (void)snprintf(key, sizeof key, "kgone%u", (unsigned)counter);
        plant_record(bruit_text(key));
    }
    restart();
    const struct br_kv_disk *disk = &br_kv_of(engine)->disk;
    assert_int_equal(disk->dirty_count, TOMBSTONES);
    (void)snprintf(key, sizeof key, "gone%u", (unsigned)disk->dirty[0].dot.counter); /* the last to be rewritten */
    kv_put(w, 0, key, "new");
    assert_true(disk->dirty_count > 0);
    restart();
    for (uint64_t counter = 1; counter <= TOMBSTONES; counter++)
        assert_true(has_seen((struct br_kv_dot){5, counter}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_write_that_no_record_shows_is_still_known_after_each_restart),
        TEST(test_the_context_replaces_256_records_of_dots),
        TEST(test_a_joined_context_is_saved),
        TEST(test_a_tombstone_leaves_the_disk_after_30_seconds_or_with_the_first_write_after_a_start),
        TEST(test_a_full_store_collects_only_as_many_tombstones_as_it_needs),
        TEST(test_timestamps_continue_from_the_disk_and_from_peers_unless_those_are_far_ahead),
        TEST(test_the_time_to_live_goes_on_while_the_member_is_down),
        TEST(test_records_with_other_names_are_refused),
        TEST(test_the_context_of_an_answer_ends_with_the_last_durable_write),
        TEST(test_a_comparison_waits_while_a_megabyte_waits_for_the_disk),
        TEST(test_writes_are_refused_before_the_queue_of_the_disk_overflows),
        TEST(test_a_failed_disk_is_tried_after_ten_seconds_and_then_gets_all_changes),
        TEST(test_a_delete_during_an_outage_brings_the_next_try_and_reaches_the_disk),
        TEST(test_a_deletion_that_the_disk_has_lost_is_repeated),
        TEST(test_idle_actors_above_the_limit_move_to_the_archive_and_its_records),
        TEST(test_a_jump_of_the_wall_clock_brings_one_new_actor_at_once),
        TEST(test_an_old_disk_is_stale_only_beyond_the_horizon_and_with_values_that_others_have_seen),
        TEST(test_the_check_of_a_stale_disk_drops_only_shared_values_of_forgotten_actors),
        TEST(test_two_values_of_one_dot_are_both_kept_under_new_names),
        TEST(test_a_dot_at_another_key_shows_a_fork_but_a_replaced_one_does_not),
        TEST(test_only_a_value_in_a_state_is_looked_for_at_other_keys),
        TEST(test_a_value_of_a_forked_actor_keeps_its_writer_under_its_new_name),
        TEST(test_a_value_of_a_forked_actor_outlives_a_delete_by_its_old_dot),
        TEST(test_a_write_of_our_actor_that_we_never_made_brings_a_new_actor),
        TEST(test_an_old_disk_from_the_future_is_stale_only_beyond_the_horizon),
        TEST(test_a_stale_store_gives_the_archive_as_long_as_it_takes),
        TEST(test_two_stale_stores_take_each_others_pushes),
        TEST(test_a_fetch_from_a_stale_store_brings_only_what_it_has_announced),
        TEST(test_a_new_value_keeps_the_dot_of_a_tombstone_whose_record_it_replaces),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
