/* The zone of a failed member outlives our restart, and reaches newcomers. */
#include "module/partition/others.h"

static void say_alive_in(const char *zone, uint32_t incarnation)
{
    uint8_t meta[BRUIT_META_MAX];
    struct br_writer out;
    struct br_serf_tag tags[] = {{bruit_text("rc_tm"), bruit_text("1h")}, {bruit_text("zone"), bruit_text(zone)}};
    struct br_alive alive = peer_other(peer, "a", 1, incarnation);
    br_writer_init(&out, meta, sizeof meta);
    assert_int_equal(br_serf_tags_encode(&out, tags, 2), 0);
    alive.meta = br_writer_bytes(&out);
    peer_add_alive(peer, &alive);
    deliver();
    world_run(w, S);
}

static void assert_failed_with(const char *name, const char *tag, const char *value)
{
    struct bruit_status_member member;
    struct bruit_bytes found = {NULL, 0};
    assert_int_equal(bruit_status_find(engine, bruit_text(name), &member), 0);
    assert_int_equal(member.status, BRUIT_STATUS_FAILED);
    (void)br_serf_tags_find(member.meta, bruit_text(tag), &found);
    assert_true(br_bytes_equal(found, bruit_text(value)));
}

static void restart_from_the_store(void)
{
    world_kill(w, 0);
    start();
    for (size_t i = 0; i < w->nodes[0].record_count; i++) {
        const struct world_record *r = &w->nodes[0].records[i];
        (void)bruit_status_load(engine, br_bytes(r->bytes, r->key_size), /* other modules' records are refused */
                                br_bytes(r->bytes + r->key_size, r->value_size));
    }
    world_settle(w, 0);
    world_run(w, 11 * S);
}

static void test_the_last_zone_outlives_two_restarts(void **state)
{
    (void)state;
    begin("");
    say_alive_in("west", 1);
    say_alive_in("east", 2);
    for (int restarts = 0; restarts < 2; restarts++) {
        restart_from_the_store();
        assert_failed_with("a", "zone", "east");
        assert_failed_with("a", "rc_tm", "3600s");
    }
}

static void test_only_a_zone_up_to_the_limit_is_remembered(void **state)
{
    char zone[BR_REMEMBERED_ZONE_MAX + 2] = {0};
    struct br_remembered member;
    (void)state;
    begin("");
    say_alive_in(memset(zone, 'z', BR_REMEMBERED_ZONE_MAX), 1);
    assert_true(br_remembered_find(engine, bruit_text("a"), &member) && member.zone.size == BR_REMEMBERED_ZONE_MAX);
    say_alive_in(memset(zone, 'z', BR_REMEMBERED_ZONE_MAX + 1), 2);
    restart_from_the_store();
    assert_failed_with("a", "zone", "");
}

static void test_a_newcomer_learns_the_zones_of_the_missing(void **state)
{
    struct strings list = {0};
    (void)state;
    begin("a");
    add_string(&list, bruit_text("a"));
    add_record(&list, "x", (struct br_remembered){.has_failed = true, .age = S, .zone = bruit_text("east")});
    (void)sync_key(peer, "Missing", &list);
    world_run(w, MS);
    assert_failed_with("x", "zone", "east");
    assert_failed_with("x", "rc_tm", "");
}

static void test_a_damaged_zone_does_not_cost_the_member(void **state)
{
    uint8_t bytes[BR_REMEMBERED_VALUE_MAX + 1] = {0}, zone[BR_REMEMBERED_ZONE_MAX] = {0};
    struct br_remembered member = {.addr = {.size = 16, .port = 1}, .zone = {zone, sizeof zone}}, read;
    struct br_writer out;
    (void)state;
    begin("");
    br_writer_init(&out, bytes, sizeof bytes);
    br_remembered_write_value(&out, &member, 1);
    size_t size = br_writer_size(&out);
    assert_true(!out.failed && size <= BR_REMEMBERED_VALUE_MAX);
    assert_true(br_remembered_read(&read, bruit_text("ma"), br_bytes(bytes, size), 1) && read.zone.size == sizeof zone);
    assert_true(br_remembered_read(&read, bruit_text("ma"), br_bytes(bytes, size - 1), 1) && read.zone.size == 0);
    bytes[size - sizeof zone - 1]++;
    assert_true(br_remembered_read(&read, bruit_text("ma"), br_bytes(bytes, size + 1), 1) && read.zone.size == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_the_last_zone_outlives_two_restarts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_only_a_zone_up_to_the_limit_is_remembered, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_newcomer_learns_the_zones_of_the_missing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_damaged_zone_does_not_cost_the_member, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
