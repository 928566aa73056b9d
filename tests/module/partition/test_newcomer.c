/* A newcomer copies the failed members of its first sync (docs/spec/wire/watch.md, "The key Unreached"). */
#include "module/partition/others.h"

static const struct br_remembered lost = {.has_failed = true, .age = S, .fate = {.cause = BRUIT_CAUSE_SILENT}};
static const struct br_remembered settled = {
    .has_failed = true, .age = S, .fate = {.cause = BRUIT_CAUSE_SILENT, .is_discounted = true}};

/* A sync of "a", whose list under `key` has one record of this kind for each of the names. */
static void tell(const char *key, const char *names, struct br_remembered kind)
{
    struct strings list = {0};
    add_string(&list, bruit_text("a"));
    for (; *names != 0; names++)
        add_record(&list, (char[]){*names, 0}, kind);
    (void)sync_key(peer, key, &list);
    world_run(w, MS);
}

static void test_a_newcomer_in_a_minority_knows_of_the_partition(void **state)
{
    (void)state;
    begin("a");
    tell("Unreached", "xyz", lost);
    assert_true(total() == 5 && status_of("z") == BRUIT_STATUS_FAILED && bruit_is_cut_off(engine));
}

static void test_a_failure_that_no_longer_counts_is_listed_and_not_counted(void **state)
{
    (void)state;
    begin("a");
    tell("Missing", "xyz", settled);
    assert_true(total() == 2 && status_of("z") == BRUIT_STATUS_FAILED && !bruit_is_cut_off(engine));
}

static void test_a_newcomer_in_a_majority_settles_a_copied_failure_by_itself(void **state)
{
    (void)state;
    begin("ab");
    tell("Missing", "x", lost);
    assert_int_equal(total(), 4);
    run_with("ab", 2 * S);
    assert_true(total() == 3 && status_of("x") == BRUIT_STATUS_FAILED);
}

/* A host that returns late names members that were removed long ago. */
static void test_the_lists_of_later_syncs_are_ignored(void **state)
{
    (void)state;
    begin("a");
    (void)sync_key(peer, "Unreached", NULL);
    tell("Unreached", "xyz", lost);
    tell("Missing", "xyz", lost);
    assert_true(total() == 2 && status_of("x") == BRUIT_STATUS_NONE && !is_in_doubt("x"));
}

static void test_a_sync_that_brings_no_other_member_is_not_the_first(void **state)
{
    (void)state;
    begin("");
    (void)sync_key(peer, "Unreached", NULL);
    say_alive("a", 1);
    tell("Unreached", "xyz", lost);
    assert_int_equal(total(), 5);
}

static void test_a_member_that_remembers_others_copies_nobody(void **state)
{
    struct br_remembered previous = {.name = bruit_text("b"), .addr = world_addr(8, 2, 7946)};
    for (int has_failed = 0; has_failed <= 1; has_failed++) {
        if (has_failed)
            assert_true(tear_down(state) == 0 && set_up(state) == 0);
        begin("a");
        int status = has_failed ? bruit_status_remember(engine, previous.name, &previous.addr, S, w->now)
                                : br_remembered_add(engine, &previous);
        assert_int_equal(status, 0);
        tell("Unreached", "xyz", lost);
        assert_int_equal(status_of("x"), BRUIT_STATUS_NONE);
    }
}

static void test_damaged_records_and_those_without_a_failure_are_skipped(void **state)
{
    struct strings list = {0};
    (void)state;
    begin("a");
    add_string(&list, bruit_text("a"));
    add_record(&list, "x", lost);
    add_record(&list, "v", lost);
    list.sizes[list.count - 1]--;
    add_record(&list, "u", (struct br_remembered){0});
    add_record(&list, "n0", lost);
    add_record(&list, "y", lost);
    add_string(&list, bruit_text("mz"));
    (void)sync_key(peer, "Unreached", &list);
    assert_true(total() == 4 && bruit_status_count(engine) == 4 && status_of("y") == BRUIT_STATUS_FAILED);
}

static void test_a_minority_passes_on_no_witnesses_of_the_failures_of_its_partition(void **state)
{
    struct br_remembered before = lost, during = lost;
    struct strings list = {0};
    (void)state;
    begin("a");
    before.fate.evidence = during.fate.evidence = BRUIT_EVIDENCE_WITNESSED;
    during.age = 0;
    add_string(&list, bruit_text("a"));
    add_record(&list, "x", before);
    add_record(&list, "y", during);
    (void)sync_key(peer, "Unreached", &list);
    world_run(w, MS);
    list = sync_key(peer, "Unreached", NULL);
    assert_int_equal(record_at(&list, 1, "x").fate.evidence, BRUIT_EVIDENCE_WITNESSED);
    assert_int_equal(record_at(&list, 3, "y").fate.evidence, 0);
}

/* Each newcomer on a fresh host would make it younger, so it would be listed for ever. */
static void test_a_settled_failure_from_before_our_clock_is_not_passed_on(void **state)
{
    struct br_remembered old = settled;
    struct strings list = {0};
    (void)state;
    begin("a");
    world_run(w, 10 * S);
    old.age = w->now + S;
    add_string(&list, bruit_text("a"));
    add_record(&list, "x", old);
    add_record(&list, "y", settled);
    (void)sync_key(peer, "Missing", &list);
    list = sync_key(peer, "Missing", NULL);
    assert_true(status_of("x") == BRUIT_STATUS_FAILED && list.count == 3);
    assert_true(record_at(&list, 1, "y").fate.is_discounted);
}

/* An agent writes its file after that event. Without it, the next process would not know of the partition. */
static void test_copied_members_are_announced_once(void **state)
{
    (void)state;
    begin("a");
    for (int sync = 0; sync < 2; sync++) {
        tell("Unreached", "xyz", lost);
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_STATUS_LISTED, NULL, 0), 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_newcomer_in_a_minority_knows_of_the_partition),
        TEST(test_a_failure_that_no_longer_counts_is_listed_and_not_counted),
        TEST(test_a_newcomer_in_a_majority_settles_a_copied_failure_by_itself),
        TEST(test_the_lists_of_later_syncs_are_ignored),
        TEST(test_a_sync_that_brings_no_other_member_is_not_the_first),
        TEST(test_a_member_that_remembers_others_copies_nobody),
        TEST(test_damaged_records_and_those_without_a_failure_are_skipped),
        TEST(test_a_minority_passes_on_no_witnesses_of_the_failures_of_its_partition),
        TEST(test_a_settled_failure_from_before_our_clock_is_not_passed_on),
        TEST(test_copied_members_are_announced_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
