/* What a member says to a process that returns with an old incarnation (docs/internals/wire/watch.md). */
#include "codec/addr.h"
#include "engine/status/others.h"

#define OLD_LIFE (7u << 8 | BR_TRAIT_LINKS)
#define NEW_LIFE (9u << 8 | BR_TRAIT_LINKS)
#define LAST 5 /* the incarnation at which a has ended */

enum teller { BY_ITSELF, BY_ANOTHER };

static void say_life(enum teller teller, uint32_t incarnation, uint32_t life)
{
    struct br_alive alive = peer_other(peer, "a", 1, incarnation);
    alive.life = life;
    peer->from = peer->addr;
    if (teller == BY_ITSELF)
        assert_int_equal(br_addr_make(&peer->from, alive.addr, alive.port), 0);
    peer_add_alive(peer, &alive);
    deliver();
}

/* a ends, and the view forgets it. Then it is said to be alive: returns the incarnation that it is asked to refute. */
static uint32_t accusation_after(enum teller teller, uint32_t incarnation, uint32_t life)
{
    struct br_suspect suspect;
    w->config.probe_interval = S;
    w->config.watch = BRUIT_WATCH_ON;
    begin("b");
    say_life(BY_ANOTHER, LAST, OLD_LIFE);
    peer_dead(peer, "a", LAST, "a");
    deliver();
    run_with("b", 60 * S);
    assert_int_equal(bruit_member_find(engine, bruit_text("a")), 0);
    peer_hear_at(peer, NULL);
    say_life(teller, incarnation, life);
    peer_hear_at(peer, NULL);
    return peer_heard_suspect(peer, "a", &suspect) ? suspect.incarnation : 0;
}

static void test_a_new_process_is_listed_and_told_of_its_predecessor(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ITSELF, 1, NEW_LIFE), LAST + 1);
    assert_int_equal(status_of("a"), BRUIT_STATUS_ALIVE);
}

static void test_one_that_a_third_member_tells_of_is_only_told(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST, NEW_LIFE), LAST + 1);
    assert_int_equal(status_of("a"), BRUIT_STATUS_LEFT);
}

static void test_one_that_is_ahead_is_told_nothing(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST + 51, NEW_LIFE), 0);
    assert_int_equal(status_of("a"), BRUIT_STATUS_ALIVE);
}

static void test_one_that_is_ahead_by_too_little_is_told(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST + 50, NEW_LIFE), LAST + 51);
}

static void test_the_same_process_is_not_made_to_skip(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ITSELF, LAST, OLD_LIFE), 0);
}

static void test_old_news_of_the_same_process_ask_for_a_plain_refutation(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST, OLD_LIFE), LAST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_new_process_is_listed_and_told_of_its_predecessor),
        TEST(test_one_that_a_third_member_tells_of_is_only_told),
        TEST(test_one_that_is_ahead_is_told_nothing),
        TEST(test_one_that_is_ahead_by_too_little_is_told),
        TEST(test_the_same_process_is_not_made_to_skip),
        TEST(test_old_news_of_the_same_process_ask_for_a_plain_refutation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
