/* What a member does with news of a name that has ended (docs/spec/wire/watch.md). */
#include "codec/addr.h"
#include "module/partition/others.h"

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

static void test_its_own_word_lists_a_process_with_any_incarnation(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ITSELF, 1, NEW_LIFE), 0);
    assert_int_equal(status_of("a"), BRUIT_STATUS_ALIVE);
}

static void test_one_that_a_third_member_tells_of_is_only_told(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST, NEW_LIFE), LAST);
    assert_int_equal(status_of("a"), BRUIT_STATUS_LEFT);
}

static void test_one_that_is_ahead_is_told_nothing(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST + 1, NEW_LIFE), 0);
    assert_int_equal(status_of("a"), BRUIT_STATUS_ALIVE);
}

static void test_old_news_of_the_same_process_ask_for_a_plain_refutation(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST, OLD_LIFE), LAST);
}

static void test_a_suspicion_of_our_predecessor_is_answered_without_a_new_incarnation(void **state)
{
    struct br_alive alive;
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.wall_clock = (UINT64_C(1767225600) + 100) * S;
    begin("");
    peer_hear_at(peer, NULL);
    peer_suspect(peer, "n0", LAST, "p");
    deliver();
    peer_hear_at(peer, NULL);
    assert_true(peer_heard_alive(peer, "n0", &alive));
    assert_int_equal(alive.incarnation, 401);
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 401);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_its_own_word_lists_a_process_with_any_incarnation),
        TEST(test_one_that_a_third_member_tells_of_is_only_told),
        TEST(test_one_that_is_ahead_is_told_nothing),
        TEST(test_old_news_of_the_same_process_ask_for_a_plain_refutation),
        TEST(test_a_suspicion_of_our_predecessor_is_answered_without_a_new_incarnation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
