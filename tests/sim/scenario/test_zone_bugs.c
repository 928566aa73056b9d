/* The check "acknowledged" finds engines that miscount zones. docs/spec/promises.md lists these bugs. */
#include "module/kv/core.h"
#include "sim/scenario/swarm/swarm.h"
#include "support/planted.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

enum bug {
    NO_BUG,
    COUNTS_MEMBERS,  /* any two members pass for two zones */
    COUNTS_UNTAGGED, /* the members without the tag pass for a zone */
    COUNTS_MEMORY,   /* a copy in memory counts beside a live disk */
    ASKS_NOBODY,     /* `ack` has no effect */
};

PLANT(uint32_t, br_kv_request_new, struct br_kv *kv, uint32_t wanted, uint32_t zones, bruit_time timeout)
{
    if (planted_bug == COUNTS_MEMBERS)
        return __real_br_kv_request_new(kv, wanted > zones ? wanted : zones, 0, timeout);
    return __real_br_kv_request_new(kv, planted_bug == ASKS_NOBODY ? 1 : wanted, zones, timeout);
}

PLANT(struct bruit_bytes, bruit_member_zone, const struct bruit_engine *engine, bruit_node node)
{
    struct bruit_bytes zone = __real_bruit_member_zone(engine, node);
    return planted_bug == COUNTS_UNTAGGED && zone.size == 0 ? br_bytes_text("none") : zone;
}

PLANT(bool, br_kv_counts_for_zone, const struct br_kv *kv, bruit_node node)
{
    return planted_bug == COUNTS_MEMORY || __real_br_kv_counts_for_zone(kv, node);
}

static struct br_judgement judge(enum bug bug, const char *text)
{
    struct br_judgement verdict;
    planted_bug = (int)bug;
    br_swarm_judge(br_bytes_string(text), &verdict);
    return verdict;
}

static void expect_found(enum bug bug, const char *check, const char *words, const char *text)
{
    struct br_judgement usual = judge(NO_BUG, text), verdict = judge(bug, text);
    assert_string_equal(usual.text, "");
    assert_string_equal(verdict.check, check);
    assert_non_null(strstr(verdict.text, words));
}

#define TWO_ZONES "nodes 4\nlike agent\nzones 2\nacross latency 40ms\n"

static void test_each_miscount_is_found(void **state)
{
    (void)state;
    expect_found(COUNTS_MEMBERS, "acknowledged", "1 of 2 zones",
                 TWO_ZONES "tagged all\nat 9s partition zone0\nat 10s put n0 k v ack-zones 2\n");
    expect_found(COUNTS_UNTAGGED, "acknowledged", "1 of 2 zones",
                 TWO_ZONES "tagged zone0\nat 10s put n0 k v ack-zones 2\n");
    expect_found(COUNTS_MEMORY, "acknowledged", "0 of 1 zones",
                 TWO_ZONES "tagged all\nnode n0 has_store no\nat 10s put n0 k v ack-zones 1\n");
    expect_found(ASKS_NOBODY, "acknowledged", "1 of 3 nodes", TWO_ZONES "at 10s put n0 k v ack 3\n");
}

static void test_the_first_seeds_about_zones_find_a_miscount(void **state)
{
    char text[BR_SWARM_TEXT_MAX];
    (void)state;
    for (uint64_t seed = BR_SWARM_ZONE_SEEDS; seed < BR_SWARM_ZONE_SEEDS + 20; seed++) {
        br_swarm_text(seed, text);
        struct br_judgement verdict = judge(COUNTS_MEMBERS, text);
        if (strcmp(verdict.check, "acknowledged") == 0)
            return;
    }
    fail();
}

static void test_a_write_that_times_out_disappoints_the_expectation(void **state)
{
    (void)state;
    const char *text = TWO_ZONES "at 1s put n0 j v ack 2\nat 3s put n0 k v ack-zones 1\n"
                                 "at 4s expect acknowledged at n0 within 6s\n";
    assert_int_equal(judge(NO_BUG, text).outcome, BR_OUTCOME_STUCK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_miscount_is_found),
        cmocka_unit_test(test_the_first_seeds_about_zones_find_a_miscount),
        cmocka_unit_test(test_a_write_that_times_out_disappoints_the_expectation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
