/* Whom a restarted member presumes out of reach until its listing (src/module/partition/rejoin.c). */
#include "module/partition/others.h"

static const struct br_remembered alive = {0};

/* At the addresses that say_alive() gives them. No attempt to join them ends. */
static void remember(const char *names, struct br_remembered member)
{
    for (; *names != 0; names++) {
        member.name = br_bytes(names, 1);
        member.addr = (struct bruit_addr){.size = 4, .ip = {10, 8, 0, (uint8_t)(*names - 'a' + 1)}, .port = 7946};
        assert_int_equal(br_remembered_add(engine, &member), 0);
    }
}

static void begin_rejoin(void)
{
    assert_int_equal(bruit_tick(engine, w->now), 0);
    world_settle(w, 0);
}

static void test_a_remembered_member_is_presumed_lost_unless_it_has_ended_or_is_known(void **state)
{
    enum { UNKNOWN, AT_ITS_ADDRESS, AT_ANOTHER, PLACES };
    static const struct {
        struct br_remembered member;
        bool may_run;
    } cases[] = {
        {{.has_failed = false}, true},
        {{.fate = {.is_discounted = true}}, false},
        {{.has_failed = true, .fate = {.cause = BRUIT_CAUSE_SILENT}}, true},
        {{.has_failed = true, .fate = {.cause = BRUIT_CAUSE_SILENT, .is_discounted = true}}, false},
        {{.has_failed = true, .fate = {.cause = BRUIT_CAUSE_SILENT, .evidence = BRUIT_EVIDENCE_REFUSED}}, false},
        {{.has_failed = true, .fate = {.cause = BRUIT_CAUSE_CRASHED}}, false},
    };
    for (size_t run = 0; run < PLACES * (sizeof cases / sizeof cases[0]); run++) {
        if (run > 0)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        begin("");
        remember("a", cases[run / PLACES].member);
        begin_rejoin();
        if (run % PLACES != UNKNOWN)
            say_alive_at("a", run % PLACES == AT_ANOTHER ? ELSEWHERE : 1, 1);
        assert_int_equal(status_of("a"), run % PLACES == UNKNOWN ? BRUIT_STATUS_NONE : BRUIT_STATUS_ALIVE);
        struct strings list = sync_key(peer, "Unreached", NULL);
        assert_int_equal(list.count, cases[run / PLACES].may_run && run % PLACES == UNKNOWN ? 3 : 0);
        if (list.count == 0)
            continue;
        struct br_remembered told = record_at(&list, 1, "a");
        assert_true(told.has_failed && told.fate.cause == BRUIT_CAUSE_SILENT);
        assert_int_equal(told.addr.ip[3], 1);
    }
}

static void test_the_listing_after_ten_seconds_ends_the_presumption(void **state)
{
    (void)state;
    begin("");
    remember("a", alive);
    begin_rejoin();
    for (int is_listed = 0; is_listed <= 1; is_listed++) {
        world_run(w, is_listed ? 1 : 10 * S - 1);
        struct strings list = sync_key(peer, "Unreached", NULL);
        assert_int_equal(status_of("a"), is_listed ? BRUIT_STATUS_FAILED : BRUIT_STATUS_NONE);
        assert_int_equal(list.count, 3);
        assert_true(record_at(&list, 1, "a").has_failed);
    }
}

static void test_a_former_self_is_neither_awaited_nor_listed_but_may_still_run(void **state)
{
    (void)state;
    begin("");
    remember("a", (struct br_remembered){.fate = {.is_own = true}});
    begin_rejoin();
    for (int hours = 0; hours < 2; hours++) {
        assert_true(bruit_kv_is_synced(engine));
        assert_false(bruit_is_cut_off(engine));
        assert_int_equal(status_of("a"), BRUIT_STATUS_NONE);
        assert_true(bruit_status_is_in_doubt(engine, br_bytes_text("a"))); /* so its values are not deleted */
        assert_false(bruit_status_is_in_doubt(engine, br_bytes_text("b")));
        world_run(w, 3600 * S);
    }
    assert_int_equal(sync_key(peer, "Unreached", NULL).count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_remembered_member_is_presumed_lost_unless_it_has_ended_or_is_known),
        TEST(test_the_listing_after_ten_seconds_ends_the_presumption),
        TEST(test_a_former_self_is_neither_awaited_nor_listed_but_may_still_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
