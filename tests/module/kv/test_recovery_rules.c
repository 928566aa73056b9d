/* The disk gets every accepted change after an outage, and whichever allocation fails. */
#include "engine/engine.h"
#include "module/kv/records.h"

static void test_a_key_that_is_written_during_a_recovery_reaches_the_disk(void **state)
{
    (void)state;
    begin_with_a_disk(0);
    kv_put_many(w, 0, 0, 60, 60000);
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put_many(w, 0, 60, 60, 60000);
    world_run(w, S);
    kv_put_many(w, 0, 120, 120, 60000);
    w->nodes[0].disk_error = 0;
    for (bruit_time end = w->now + 20 * S; br_kv_of(engine)->disk.state != BR_KV_DISK_RECOVERING; world_run(w, 10 * MS))
        assert_true(w->now < end);
    kv_put(w, 0, key_name(0), "new"); /* the recovery has passed both keys */
    kv_delete(w, 0, key_name(1));
    world_run(w, 2 * S);
    restart();
    assert_true(kv_has(w, 0, key_name(0), "new") && stat_now().keys == 239);
}

static void test_a_recovery_writes_the_archive_and_the_announcement_of_a_restart(void **state)
{
    (void)state;
    options.actors_kept = 0;
    begin_with_a_disk(1);
    w->nodes[0].disk_error = BRUIT_EIO;
    tell_empty_delete(their_dot(1));
    kv_put(w, 0, "key", "value");
    world_run(w, S);
    br_kv_actors_archive(br_kv_of(engine));
    assert_int_equal(bruit_announce_restart(engine, w->now), 0);
    assert_int_equal(w->nodes[0].record_count, 0);
    w->nodes[0].disk_error = 0;
    world_run(w, 11 * S);
    assert_true(is_recorded("r") && count_records('w') > 0);
    restart();
    assert_true(has_seen(their_dot(1)));
}

/* Each allocation of one change fails in turn. A write that was accepted is on the disk in the end. */
static void test_no_single_failed_allocation_keeps_a_change_from_the_disk(void **state)
{
    (void)state;
    for (uint64_t nth = 1; nth <= 14; nth++) {
        (void)tear_down(NULL);
        (void)set_up(NULL);
        begin_with_a_disk(0);
        kv_put(w, 0, "gone", "value");
        world_run(w, S);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
        bool is_deleted = bruit_kv_delete(engine, bruit_text("gone"), NULL, NULL, w->now) == 0;
        bool is_put = bruit_kv_put(engine, bruit_text("new"), bruit_text("value"), NULL, NULL, w->now) == 0;
        world_settle(w, 0);
        world_run(w, 45 * S);
        w->nodes[0].memory.fail_at = 0;
        assert_int_equal(br_kv_of(engine)->disk.state, BR_KV_DISK_WORKING);
        restart();
        assert_true(kv_has(w, 0, "gone", "value") == !is_deleted && kv_has(w, 0, "new", "value") == is_put);
    }
}

static void test_each_failed_allocation_of_a_load_is_reported_as_such(void **state)
{
    (void)state;
    options.actors_kept = 0;
    begin_with_a_disk(1);
    tell_empty_delete((struct br_kv_dot){5, 1});
    br_kv_actors_archive(br_kv_of(engine));
    tell_empty_delete(their_dot(7));
    kv_put(w, 0, "kept", "value");
    kv_put(w, 0, "gone", "value");
    kv_delete(w, 0, "gone");
    assert_true(count_records('w') && count_records('c') && count_records('d') && count_records('k') == 2);
    struct world_node *node = &w->nodes[0];
    int status = BRUIT_ENOMEM;
    for (uint64_t nth = 1; status != 0; nth++) {
        assert_int_equal(status, BRUIT_ENOMEM);
        world_kill(w, 0);
        assert_int_equal(world_start(w, 0), 0);
        engine = node->engine;
        node->memory.fail_at = node->memory.count + nth;
        status = 0;
        for (const struct world_record *r = node->records; r < node->records + node->record_count && status == 0; r++)
            status =
                bruit_kv_load(engine, br_bytes(r->bytes, r->key_size), br_bytes(r->bytes + r->key_size, r->value_size));
        node->memory.fail_at = 0;
    }
    assert_true(has_seen((struct br_kv_dot){5, 1}) && has_seen(their_dot(7)) && kv_has(w, 0, "kept", "value"));
}

/* A context that followed a lost record would say that its key was deleted. */
static void test_writes_that_the_driver_has_not_fetched_become_void_when_the_disk_fails(void **state)
{
    struct bruit_store_op op;
    (void)state;
    begin_with_a_disk(0);
    w->has_disks = false;
    kv_put(w, 0, "lost", "value");
    assert_true(bruit_next_store_op(engine, &op));
    kv_put(w, 0, "queued", "value");
    assert_int_equal(bruit_stored(engine, op.token, BRUIT_EIO, w->now), 0);
    assert_true(bruit_next_store_op(engine, &op) && op.is_delete && op.value.size == 0 && op.key.data[0] == '?');
    assert_true(!bruit_next_store_op(engine, &op) && engine->store_size == 0);
}

static void test_a_key_that_goes_during_a_recovery_leaves_the_disk_although_that_fails_again(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    tell_write(1, 1, 0);
    world_run(w, S);
    w->nodes[0].disk_error = BRUIT_EIO;
    kv_put_many(w, 0, 2, 80, 60000);
    world_run(w, S);
    w->nodes[0].disk_error = 0;
    for (bruit_time end = w->now + 20 * S; br_kv_of(engine)->disk.state != BR_KV_DISK_RECOVERING; world_run(w, 10 * MS))
        assert_true(w->nodes[0].record_count > 0 && w->now < end);
    w->nodes[0].disk_error = BRUIT_EIO;
    begin_gone(key_name(1), their_dot(1));
    hand(1);
    world_run(w, S);
    w->nodes[0].disk_error = 0;
    world_run(w, 12 * S);
    assert_true(!stat_now().is_failed && count_records('k') == 80);
}

/* Lets the disk take the next test operation and refuse the keys, as a full one does. Returns the wait for the test. */
static bruit_time fail_next_recovery(void)
{
    bruit_time start = w->now;
    w->nodes[0].disk_error = 0;
    while (br_kv_of(engine)->disk.state == BR_KV_DISK_FAILED && w->now < start + 100 * S)
        world_run(w, 10 * MS);
    w->nodes[0].disk_error = BRUIT_EFULL;
    while (br_kv_of(engine)->disk.state != BR_KV_DISK_FAILED && w->now < start + 100 * S)
        world_run(w, 10 * MS);
    return (w->now - start + S / 2) / S;
}

static void test_recoveries_that_keep_failing_become_rarer(void **state)
{
    static const bruit_time seconds[] = {10, 10, 20, 40, 80, 80};
    (void)state;
    begin_with_a_disk(0);
    kv_put_many(w, 0, 0, 60, 60000);
    world_run(w, S);
    kv_put_many(w, 0, 60, 120, 60000);
    for (int outage = 0; outage < 2; outage++) { /* a recovery that succeeds ends the backing off */
        world_run(w, 81 * S);
        w->nodes[0].disk_error = BRUIT_EFULL;
        kv_put(w, 0, "key", "value");
        world_run(w, 100 * MS);
        for (size_t i = 0; i < 6; i++)
            assert_int_equal(fail_next_recovery(), seconds[i]);
        w->nodes[0].disk_error = 0;
    }
}

/* An actor stays listed until its bucket is on the disk. No comparison follows that would look again. */
static void test_an_archived_actor_is_unlisted_when_a_busy_or_failed_disk_has_caught_up(void **state)
{
    (void)state;
    options.actors_kept = 0;
    begin_with_a_disk(1);
    for (uint64_t round = 1; round <= 2; round++) {
        tell_empty_delete((struct br_kv_dot){round, 1});
        w->nodes[0].disk_error = round == 2 ? BRUIT_EIO : 0;
        kv_put_many(w, 0, 0, 20, 60000);
        br_kv_actors_archive(br_kv_of(engine));
        assert_true(kv_stat(w, 0).archived == round && kv_stat(w, 0).actors == 2);
        world_run(w, S);
        w->nodes[0].disk_error = 0;
        world_run(w, round == 2 ? 11 * S : 0);
        assert_true(stat_now().actors == 1 && count_records('w') == round);
    }
}

static struct bruit_bytes name_of_dots(uint16_t number)
{
    static uint8_t name[3] = {'d'};
    br_store_u16(name + 1, number);
    return br_bytes(name, sizeof name);
}

/* The records "d" have reached `number`, because the context finds no memory. That goes on after a restart. */
static void begin_with_dots_up_to(uint16_t number)
{
    w->has_disks = w->config.has_store = true;
    start_alone();
    w->nodes[0].loads_other_records = true;
    br_writer_init(&out, buffer, sizeof buffer);
    br_write_u8(&out, BR_KV_VERSION);
    for (uint64_t actor = 1; actor <= BR_KV_SIBLINGS_MAX; actor++)
        br_kv_write_dot(&out, (struct br_kv_dot){actor, 1});
    plant_record(name_of_dots(number));
    restart();
    meet(1);
    w->nodes[0].memory.fail_above = br_kv_context_size_max(&br_kv_of(engine)->store.context) - 1;
}

static void hand_empty_delete(uint64_t counter)
{
    begin_write((struct br_kv_write){.key = bruit_text("none"), .dot = {1, counter}, .hlc = 1, .is_delete = true}, 0);
    hand(1);
    world_run(w, MS);
}

static void test_records_of_dots_leave_out_the_number_of_the_lives(void **state)
{
    (void)state;
    begin_with_dots_up_to(BR_KV_LIVES_RECORD - 1);
    hand_empty_delete(2);
    w->nodes[0].memory.fail_above = 0;
    world_run(w, S);
    assert_null(find_record(name_of_dots(BR_KV_LIVES_RECORD)));
    restart();
    assert_true(has_seen((struct br_kv_dot){1, 2}));
}

static void test_the_next_context_deletes_the_earlier_lives_of_release_0_4(void **state)
{
    (void)state;
    begin_with_dots_up_to(BR_KV_LIVES_RECORD + 1);
    br_writer_init(&out, buffer, sizeof buffer);
    br_write_u8(&out, BR_KV_VERSION);
    br_kv_write_dot(&out, (struct br_kv_dot){BR_KV_ATTRIBUTE_ACTOR, LIFE});
    plant_record(name_of_dots(BR_KV_LIVES_RECORD));
    w->nodes[0].memory.fail_above = 0;
    restart();
    kv_put(w, 0, "key", "value");
    assert_true(is_recorded("c") && count_records('d') == 0);
}

static void test_a_disk_whose_numbers_of_dots_are_used_up_recovers(void **state)
{
    (void)state;
    for (uint32_t number = UINT16_MAX - 1; number <= UINT16_MAX; number++) {
        (void)tear_down(NULL);
        (void)set_up(NULL);
        begin_with_dots_up_to((uint16_t)number);
        hand_empty_delete(2);
        hand_empty_delete(3);
        assert_true(stat_now().is_failed);
        w->nodes[0].memory.fail_above = 0;
        world_run(w, 11 * S);
        assert_false(stat_now().is_failed);
        assert_int_equal(count_records('d'), 0);
        restart();
        assert_true(has_seen((struct br_kv_dot){1, 2}) && has_seen((struct br_kv_dot){1, 3}));
    }
}

static void test_a_bucket_of_the_archive_is_loaded_up_to_its_last_byte(void **state)
{
    (void)state;
    start_alone();
    br_writer_init(&out, buffer, 1 + BR_KV_BUCKET_MAX);
    br_write_u8(&out, BR_KV_VERSION);
    for (uint64_t place = 2; br_writer_room(&out) > 0; place++) {
        br_write_u64(&out, place);
        br_kv_write_number(&out, 2);
    }
    for (int round = 0; round < 2; round++)
        assert_int_equal(bruit_kv_load(engine, br_bytes("w\0\0", 3), br_writer_bytes(&out)), 0);
    br_store_u64(buffer + 1, 1);
    assert_int_equal(bruit_kv_load(engine, br_bytes("w\0\0", 3), br_bytes(buffer, 10)), BRUIT_EFORMAT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_key_that_is_written_during_a_recovery_reaches_the_disk),
        TEST(test_a_recovery_writes_the_archive_and_the_announcement_of_a_restart),
        TEST(test_no_single_failed_allocation_keeps_a_change_from_the_disk),
        TEST(test_each_failed_allocation_of_a_load_is_reported_as_such),
        TEST(test_writes_that_the_driver_has_not_fetched_become_void_when_the_disk_fails),
        TEST(test_a_key_that_goes_during_a_recovery_leaves_the_disk_although_that_fails_again),
        TEST(test_recoveries_that_keep_failing_become_rarer),
        TEST(test_an_archived_actor_is_unlisted_when_a_busy_or_failed_disk_has_caught_up),
        TEST(test_records_of_dots_leave_out_the_number_of_the_lives),
        TEST(test_the_next_context_deletes_the_earlier_lives_of_release_0_4),
        TEST(test_a_disk_whose_numbers_of_dots_are_used_up_recovers),
        TEST(test_a_bucket_of_the_archive_is_loaded_up_to_its_last_byte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
