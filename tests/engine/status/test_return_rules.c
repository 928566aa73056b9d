/* How a process that returns learns of the incarnation of its predecessor (docs/internals/wire/watch.md). */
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

static void test_the_same_process_is_asked_to_refute_and_not_to_skip(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ITSELF, LAST, OLD_LIFE), LAST);
}

static void test_old_news_of_the_same_process_ask_for_a_plain_refutation(void **state)
{
    (void)state;
    assert_int_equal(accusation_after(BY_ANOTHER, LAST, OLD_LIFE), LAST);
}

/* Only the answer to our own join is sure to bring the announcement of a restart that we may have to continue. */
static void test_a_suspicion_of_our_predecessor_waits_for_the_answer_to_our_join(void **state)
{
    uint8_t message[512];
    struct peer_answer answer;
    uint32_t request;
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    begin("");
    struct br_entry other = peer_entry(peer, "a", 1, 1, BR_ENTRY_ALIVE);
    assert_int_equal(bruit_join(engine, &(struct bruit_join_target){.addr = peer->addr}, 1, 0, &request, w->now), 0);
    world_settle(w, 0);
    peer_suspect(peer, "n0", LAST, "p");
    deliver();
    peer_sync(peer, true, &other, 1, &answer);
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 1);
    size_t size = peer_write_state(message, sizeof message, true, &other, 1, bruit_text(""));
    assert_true(peer_serve(peer, br_bytes(message, size), &answer));
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 101);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_new_process_is_listed_and_told_of_its_predecessor),
        TEST(test_one_that_a_third_member_tells_of_is_only_told),
        TEST(test_one_that_is_ahead_is_told_nothing),
        TEST(test_one_that_is_ahead_by_too_little_is_told),
        TEST(test_the_same_process_is_asked_to_refute_and_not_to_skip),
        TEST(test_old_news_of_the_same_process_ask_for_a_plain_refutation),
        TEST(test_a_suspicion_of_our_predecessor_waits_for_the_answer_to_our_join),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
