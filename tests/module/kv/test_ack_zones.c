/* Writes that wait for holders in several zones: who counts, and whom the writer asks. */
#include "base/bytes.h"
#include "module/kv/core.h"
#include "support/kv.h"
#include "support/planted.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

static uint32_t ask_count;

PLANT(int, br_kv_send_write, struct br_kv *kv, bruit_node to, struct br_buf *item, uint64_t ack)
{
    ask_count++;
    return __real_br_kv_send_write(kv, to, item, ack);
}

static void set_zone(struct world *w, uint32_t node, char zone)
{
    const uint8_t tags[] = {0xff, 0x81, 0xa4, 'z', 'o', 'n', 'e', 0xa1, (uint8_t)tolower(zone)};
    assert_int_equal(bruit_set_meta(w->nodes[node].engine, br_bytes(tags, sizeof tags), w->now), 0);
    world_settle(w, node);
}

/* Each letter is a member in that zone. A capital has a disk, and "-" has no tag. */
static struct world *cluster_of(const char *members)
{
    struct world *w = kv_world(1);
    w->has_disks = true;
    for (uint32_t i = 0; members[i] != 0; i++) {
        w->config.has_store = isupper(members[i]);
        kv_start(w, world_add(w));
        if (members[i] != '-')
            set_zone(w, i, members[i]);
    }
    assert_true(world_wait_all_alive(w, 60 * S));
    world_run(w, 5 * S);
    return w;
}

static uint32_t begin_write(struct world *w, uint32_t ack, uint32_t zones, bruit_time timeout)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = ack, .ack_zones = zones, .ack_timeout = timeout};
    uint32_t request;
    ask_count = 0;
    assert_int_equal(kv_put_how(w, 0, "k", "v", &how, &request), 0);
    return request;
}

static struct bruit_kv_done await_write(struct world *w, uint32_t request)
{
    while (kv_done(0, request) == NULL)
        world_run(w, 10 * MS);
    return *kv_done(0, request);
}

static void test_who_counts(void **state)
{
    static const struct {
        const char *members;
        uint32_t paused; /* 0: nobody */
        uint32_t ack, zones, zones_held;
        int error;
    } cases[] = {
        {"a", 0, 1, 1, 1, 0},
        {"aab", 0, 1, 2, 2, 0},
        {"aab", 2, 1, 2, 1, BRUIT_ETIMEOUT},
        {"abb", 0, 3, 3, 2, BRUIT_ETIMEOUT}, /* two holders in one zone */
        {"a-", 0, 2, 2, 1, BRUIT_ETIMEOUT},  /* a holder without the tag */
        {"-", 0, 1, 1, 0, BRUIT_ETIMEOUT},
        {"-ab", 0, 1, 2, 2, 0},
        {"AbB", 2, 2, 2, 1, BRUIT_ETIMEOUT}, /* the disk of the other zone is silent */
        {"AbB", 2, 3, 2, 1, BRUIT_ETIMEOUT},
        {"aAB", 1, 1, 2, 1, BRUIT_ETIMEOUT}, /* the disk of the writer's zone is silent */
        {"aAB", 0, 1, 2, 2, 0},
        {"abC", 2, 1, 2, 2, 0},             /* the only disk is in a zone that is not needed */
        {"ab", 0, 3, 2, 2, BRUIT_ETIMEOUT}, /* both numbers must be reached */
        {"AAb", 0, 2, 2, 2, 0},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct world *w = cluster_of(cases[i].members);
        if (cases[i].paused != 0)
            world_pause(w, cases[i].paused);
        struct bruit_kv_done done = await_write(w, begin_write(w, cases[i].ack, cases[i].zones, S));
        if (done.error != cases[i].error || done.zones_held != cases[i].zones_held)
            fail_msg("case %zu: error %d with %u zones", i, done.error, done.zones_held);
        assert_int_equal(done.zones_wanted, cases[i].zones);
        world_free(w);
    }
}

static void test_a_failed_disk_is_not_waited_for_but_a_failed_zone_is(void **state)
{
    (void)state;
    struct world *w = cluster_of("AAAbB");
    world_kill(w, 4);
    assert_int_equal(await_write(w, begin_write(w, 1, 2, 60 * S)).error, 0);
    world_kill(w, 3);
    assert_int_equal(await_write(w, begin_write(w, 1, 2, 60 * S)).error, BRUIT_ETIMEOUT);
    world_free(w);
}

static void test_a_full_disk_counts_for_no_zone(void **state)
{
    (void)state;
    struct world *w = cluster_of("AB");
    w->nodes[1].disk_error = BRUIT_EFULL;
    assert_int_equal(await_write(w, begin_write(w, 1, 2, S)).error, BRUIT_ETIMEOUT);
    world_free(w);
}

static void test_a_waiting_write_follows_the_tags(void **state)
{
    (void)state;
    struct world *w = cluster_of("aa");
    uint32_t request = begin_write(w, 2, 2, 5 * S);
    world_run(w, S);
    assert_null(kv_done(0, request));
    set_zone(w, 1, 'b');
    assert_int_equal(await_write(w, request).error, 0);
    world_free(w);
}

static void test_one_member_is_asked_for_each_missing_zone(void **state)
{
    (void)state;
    struct world *w = cluster_of("AAAbbBCCc-");
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(await_write(w, begin_write(w, 1 + i % 3, 3, S)).error, 0);
        assert_int_equal(ask_count, 2);
    }
    world_free(w);
}

static void test_a_large_silent_zone_does_not_hide_a_small_one(void **state)
{
    (void)state;
    struct world *w = cluster_of("AbCCCCCCCCCC");
    world_partition(w, 2, true);
    assert_int_equal(await_write(w, begin_write(w, 1, 2, 80 * MS)).error, 0);
    world_free(w);
}

/* The quick answers to plain writes must not make the other zone look late, or the writer would ask all of it. */
static void test_plain_writes_do_not_widen_the_rounds_for_zones(void **state)
{
    (void)state;
    struct world *w = cluster_of("aabbb");
    for (int i = 0; i < 5; i++) {
        w->latency = MS;
        for (int j = 0; j < 10; j++)
            assert_int_equal(await_write(w, begin_write(w, 2, 0, S)).error, 0);
        w->latency = 100 * MS;
        assert_int_equal(await_write(w, begin_write(w, 1, 2, S)).error, 0);
    }
    assert_int_equal(ask_count, 1);
    world_free(w);
}

static void test_too_many_zones_are_refused(void **state)
{
    (void)state;
    struct world *w = cluster_of("a");
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack_zones = BRUIT_KV_ACK_MAX + 1};
    uint32_t request;
    assert_int_equal(kv_put_how(w, 0, "k", "v", &how, &request), BRUIT_EINVAL);
    assert_null(kv_get(w, 0, "k"));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_who_counts),
        cmocka_unit_test(test_a_failed_disk_is_not_waited_for_but_a_failed_zone_is),
        cmocka_unit_test(test_a_full_disk_counts_for_no_zone),
        cmocka_unit_test(test_a_waiting_write_follows_the_tags),
        cmocka_unit_test(test_one_member_is_asked_for_each_missing_zone),
        cmocka_unit_test(test_a_large_silent_zone_does_not_hide_a_small_one),
        cmocka_unit_test(test_plain_writes_do_not_widen_the_rounds_for_zones),
        cmocka_unit_test(test_too_many_zones_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
