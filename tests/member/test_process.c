/* Which process stands behind a name: each cell of the table, and what the view makes of it. */
#include "member/process.h"
#include "member/traits.h"
#include "support/core.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define WATCHES (BR_TRAIT_LINKS | BR_TRAIT_WATCH)
#define OLD (7u << 8)
#define NEW (9u << 8)

static struct test_core t;
static uint32_t peer;

static int begin(void **state)
{
    (void)state;
    test_core_init(&t, 3, 1);
    br_process_begin(&t.core, true);
    peer = test_core_member(&t, 1);
    return 0;
}

static int end(void **state)
{
    (void)state;
    test_core_fini(&t);
    return 0;
}

static void store(uint32_t word)
{
    br_process_store(&t.core, peer, BR_HEARD_ALIVE, (struct br_life){.word = word}, false);
}

static enum br_process_step step(enum br_heard heard, uint32_t word)
{
    return br_process_step(&t.core, peer, heard, (struct br_life){.word = word});
}

static void test_kinship_follows_from_numbers_and_announcements(void **state)
{
    (void)state;
    assert_int_equal(br_kinship_of(0, OLD | WATCHES), BR_KIN_UNKNOWN);
    assert_int_equal(br_kinship_of(OLD | WATCHES, BR_TRAIT_LINKS), BR_KIN_UNKNOWN);
    assert_int_equal(br_kinship_of(OLD, OLD | WATCHES), BR_KIN_SAME);
    assert_int_equal(br_kinship_of(OLD | BR_TRAIT_RESTARTING, OLD | BR_TRAIT_RESTARTING), BR_KIN_SAME);
    assert_int_equal(br_kinship_of(OLD | WATCHES, OLD | BR_TRAIT_RESTARTING), BR_KIN_ANNOUNCED);
    assert_int_equal(br_kinship_of(OLD | BR_TRAIT_RESTARTING, NEW | WATCHES), BR_KIN_CONTINUED);
    assert_int_equal(br_kinship_of(NEW | WATCHES, OLD | BR_TRAIT_RESTARTING), BR_KIN_CONTINUED);
    assert_int_equal(br_kinship_of(NEW | WATCHES, OLD | BR_TRAIT_CONTINUED), BR_KIN_CONTINUED);
    assert_int_equal(br_kinship_of(OLD | BR_TRAIT_CONTINUED, NEW | WATCHES), BR_KIN_REPLACED);
    assert_int_equal(br_kinship_of(OLD | WATCHES, NEW | WATCHES), BR_KIN_REPLACED);
}

/* The view has only the number, as after a relay by Serf, so that every way of hearing has something to add. */
static void test_each_cell_of_the_table(void **state)
{
    static const uint32_t heard[] = {
        [BR_KIN_UNKNOWN] = BR_TRAIT_LINKS,
        [BR_KIN_SAME] = OLD | WATCHES,
        [BR_KIN_ANNOUNCED] = OLD | BR_TRAIT_LINKS | BR_TRAIT_RESTARTING,
        [BR_KIN_CONTINUED] = NEW | WATCHES | BR_TRAIT_CONTINUED,
        [BR_KIN_REPLACED] = NEW | WATCHES,
    };
    (void)state;
    store(OLD | WATCHES);
    store(0);
    for (unsigned kin = BR_KIN_UNKNOWN; kin <= BR_KIN_REPLACED; kin++) {
        bool is_restart = kin == BR_KIN_REPLACED;
        enum br_process_step of_alive = is_restart ? BR_PROCESS_END : BR_PROCESS_STORE;
        assert_int_equal(br_kinship_of(OLD, heard[kin]), kin);
        assert_int_equal(step(BR_HEARD_ALIVE, heard[kin]), of_alive);
        assert_int_equal(step(BR_HEARD_COPY, heard[kin]), of_alive);
        assert_int_equal(step(BR_HEARD_LATE_COPY, heard[kin]), kin <= BR_KIN_SAME ? BR_PROCESS_KEEP : of_alive);
        assert_int_equal(step(BR_HEARD_MEMBER, heard[kin]), is_restart ? BR_PROCESS_KEEP : BR_PROCESS_STORE);
        assert_int_equal(step(BR_HEARD_VERDICT, heard[kin]),
                         kin >= BR_KIN_CONTINUED ? BR_PROCESS_DOUBT : BR_PROCESS_KEEP);
    }
}

static void test_a_copy_never_corrects_a_known_life(void **state)
{
    (void)state;
    store(OLD | WATCHES);
    assert_int_equal(step(BR_HEARD_COPY, NEW | WATCHES), BR_PROCESS_KEEP);
    assert_int_equal(step(BR_HEARD_MEMBER, OLD | WATCHES), BR_PROCESS_KEEP);
    assert_int_equal(step(BR_HEARD_MEMBER, OLD | WATCHES | BR_TRAIT_LARGE_VALUES), BR_PROCESS_STORE);
}

static void test_a_failed_member_does_not_fail_again(void **state)
{
    (void)state;
    store(OLD | WATCHES);
    test_core_believe(&t, peer, BRUIT_DEAD, 1);
    assert_int_equal(step(BR_HEARD_ALIVE, NEW | WATCHES), BR_PROCESS_STORE);
    assert_int_equal(step(BR_HEARD_MEMBER, OLD | WATCHES | BR_TRAIT_LARGE_VALUES), BR_PROCESS_KEEP);
}

static void test_a_link_keeps_the_traits_that_a_relay_dropped(void **state)
{
    (void)state;
    store(OLD | WATCHES);
    br_process_store(&t.core, peer, BR_HEARD_ALIVE, (struct br_life){0}, true);
    assert_true(br_has_trait(&t.core, peer, BRUIT_TRAIT_WATCHING));
    store(0);
    assert_false(br_has_trait(&t.core, peer, BRUIT_TRAIT_WATCHING));
    assert_false(br_has_trait(&t.core, peer, BRUIT_TRAIT_PARTIAL_SYNCS));
}

/* A member returns through Serf. Until it speaks, nobody may take it for the old process or for a new one. */
static void test_an_unknown_process_becomes_known(void **state)
{
    (void)state;
    store(OLD | WATCHES);
    assert_int_equal(br_process_succession(&t.core, peer, 7), BRUIT_PROCESS_SAME);
    assert_int_equal(br_process_succession(&t.core, peer, 0), BRUIT_PROCESS_UNNUMBERED);
    br_process_forget(&t.core, peer);
    assert_int_equal(br_process_succession(&t.core, peer, 7), BRUIT_PROCESS_UNKNOWN);
    t.core.view.has_answered[peer] = true;
    assert_int_equal(br_process_succession(&t.core, peer, 7), BRUIT_PROCESS_UNNUMBERED);
    store(NEW | WATCHES);
    assert_int_equal(br_process_succession(&t.core, peer, 7), BRUIT_PROCESS_REPLACED);
}

/* Serf relays the announcement of a restart, and later the return of the member that has failed meanwhile. */
static void test_a_return_ends_a_restart_without_a_number(void **state)
{
    (void)state;
    store(BR_TRAIT_RESTARTING);
    assert_true(br_process_is_restarting(&t.core, peer));
    br_process_forget(&t.core, peer);
    store(0);
    assert_false(br_process_is_restarting(&t.core, peer));
}

static void hear_member(uint32_t word)
{
    if (step(BR_HEARD_MEMBER, word) == BR_PROCESS_STORE)
        br_process_store(&t.core, peer, BR_HEARD_MEMBER, (struct br_life){.word = word}, false);
}

/* A member announces a restart, and comes back as a Serf agent. While it seems to restart, no majority counts it. */
static void test_a_successor_without_a_life_ends_the_restart(void **state)
{
    (void)state;
    store(OLD | BR_TRAIT_LINKS | BR_TRAIT_RESTARTING);
    store(0);
    assert_true(br_process_is_restarting(&t.core, peer));
    hear_member(0);
    assert_false(br_process_is_restarting(&t.core, peer));
    assert_int_equal(step(BR_HEARD_MEMBER, 0), BR_PROCESS_KEEP);
    assert_int_equal(step(BR_HEARD_ALIVE, NEW | WATCHES), BR_PROCESS_STORE);
}

/* A Serf agent was upgraded, and its last ack comes late. A crash of the successor must still show. */
static void test_a_late_ack_without_a_life_keeps_the_number(void **state)
{
    (void)state;
    store(OLD | WATCHES);
    hear_member(0);
    assert_int_equal(step(BR_HEARD_ALIVE, NEW | WATCHES), BR_PROCESS_END);
    hear_member(OLD | WATCHES);
    assert_int_equal(br_process_succession(&t.core, peer, 7), BRUIT_PROCESS_SAME);
}

static void test_we_continue_only_the_life_that_a_disk_names(void **state)
{
    (void)state;
    uint32_t drawn = t.core.life;
    assert_false(br_process_meet_announcement(&t.core, 0));
    assert_false(br_process_meet_announcement(&t.core, OLD | WATCHES));
    assert_int_equal(t.core.life, drawn);
    assert_true(br_process_meet_announcement(&t.core, OLD | BR_TRAIT_LINKS | BR_TRAIT_RESTARTING));
    assert_int_equal(t.core.life, drawn | BR_TRAIT_CONTINUED);
    assert_false(br_process_meet_announcement(&t.core, OLD | BR_TRAIT_LINKS | BR_TRAIT_RESTARTING));
    br_process_follow_restart(&t.core, br_life_number(OLD));
    assert_int_equal(t.core.life, OLD | WATCHES | BR_TRAIT_CONTINUED);
}

static void test_the_first_incarnation_counts_quarter_seconds_since_2026(void **state)
{
    (void)state;
    const uint64_t epoch = UINT64_C(1767225600) * BRUIT_SECOND, step = BRUIT_SECOND / 4;
    const uint32_t highest = UINT32_MAX - (UINT32_C(1) << 28);
    assert_int_equal(br_process_first_incarnation(0), 1);
    assert_int_equal(br_process_first_incarnation(epoch - 1), 1);
    assert_int_equal(br_process_first_incarnation(epoch + step - 1), 1);
    assert_int_equal(br_process_first_incarnation(epoch + step), 2);
    assert_int_equal(br_process_first_incarnation(epoch + 3600 * BRUIT_SECOND), 14401);
    assert_int_equal(br_process_first_incarnation(epoch + (highest - 1) * step), highest);
    assert_int_equal(br_process_first_incarnation(epoch + highest * step), 1);
    assert_int_equal(br_process_first_incarnation(UINT64_MAX), 1);
}

static void test_traits_are_counted_among_the_living(void **state)
{
    (void)state;
    store(OLD | WATCHES);
    for (enum bruit_trait trait = BRUIT_TRAIT_LINKS; trait <= BRUIT_TRAIT_WATCHING; trait++) {
        assert_false(br_all_have_trait(&t.core, trait, 0));
        assert_true(br_all_have_trait(&t.core, trait, 1));
    }
    test_core_believe(&t, test_core_member(&t, 2), BRUIT_DEAD, 1);
    assert_true(br_all_have_trait(&t.core, BRUIT_TRAIT_LINKS, 0));
    assert_true(br_all_have_trait(&t.core, BRUIT_TRAIT_WATCHING, 0));
    assert_false(br_all_have_trait(&t.core, BRUIT_TRAIT_LARGE_VALUES, 5));
    assert_false(br_has_trait(&t.core, peer, (enum bruit_trait)200));
}

/* Only the member itself can say that it has lost such a trait. */
static void test_newer_traits_survive_a_relay_by_release_0_7(void **state)
{
    const struct br_life cut = {OLD | WATCHES, BR_MORE_OF_0_7}, whole = {cut.word, BR_MORE_KEPT};
    (void)state;
    br_process_store(&t.core, peer, BR_HEARD_COPY, cut, false);
    assert_int_equal(br_process_step(&t.core, peer, BR_HEARD_COPY, whole), BR_PROCESS_STORE);
    assert_int_equal(br_process_step(&t.core, peer, BR_HEARD_LATE_COPY, whole), BR_PROCESS_STORE);
    br_process_store(&t.core, peer, BR_HEARD_COPY, whole, false);
    br_process_store(&t.core, peer, BR_HEARD_COPY, cut, false);
    assert_int_equal(br_core_life(&t.core, peer).more, whole.more);
    assert_int_equal(br_process_step(&t.core, peer, BR_HEARD_MEMBER, (struct br_life){cut.word, UINT32_MAX}),
                     BR_PROCESS_KEEP);
    assert_int_equal(br_process_step(&t.core, peer, BR_HEARD_MEMBER, cut), BR_PROCESS_STORE);
    br_process_store(&t.core, peer, BR_HEARD_MEMBER, cut, false);
    assert_false(br_has_trait(&t.core, peer, BRUIT_TRAIT_COPIES));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_kinship_follows_from_numbers_and_announcements),
        TEST(test_each_cell_of_the_table),
        TEST(test_a_copy_never_corrects_a_known_life),
        TEST(test_a_failed_member_does_not_fail_again),
        TEST(test_a_link_keeps_the_traits_that_a_relay_dropped),
        TEST(test_an_unknown_process_becomes_known),
        TEST(test_a_return_ends_a_restart_without_a_number),
        TEST(test_a_successor_without_a_life_ends_the_restart),
        TEST(test_a_late_ack_without_a_life_keeps_the_number),
        TEST(test_we_continue_only_the_life_that_a_disk_names),
        TEST(test_the_first_incarnation_counts_quarter_seconds_since_2026),
        TEST(test_traits_are_counted_among_the_living),
        TEST(test_newer_traits_survive_a_relay_by_release_0_7),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
