/* The rules of docs/internals/wire/watch.md about restarts. n0 watches, and the test plays the other members. */
#include "engine/actors.h"

#define RESTARTING ((LIFE ^ BR_TRAIT_WATCH) | BR_TRAIT_RESTARTING)
#define OTHER_LIFE (LIFE + (1u << 8))

static bool is_restarting(const struct actor *a)
{
    return br_process_is_restarting(&engine->core, member(a).node);
}

static void test_each_member_is_told_of_our_restart(void **state)
{
    (void)state;
    begin(MEMBERS);
    for (unsigned i = 0; i < MEMBERS; i++)
        actors[i].alives = 0;
    assert_int_equal(bruit_announce_restart(engine, w->now), 0);
    world_settle(w, 0);
    play(0);
    for (unsigned i = 0; i < MEMBERS; i++)
        assert_true(actors[i].alives > 0);
}

static void test_a_witness_answers_with_the_announcement_that_the_asker_has_missed(void **state)
{
    (void)state;
    begin(4);
    asker->alives = 0;
    ask(false);
    assert_int_equal(asker->alives, 0);
    announce(subject, 2, RESTARTING);
    play(0);
    asker->alives = 0;
    ask(false);
    assert_int_equal(asker->alives, 1);
    peer_dead(peer, subject->name, 2, "somebody");
    ask(false);
    assert_int_equal(asker->alives, 1);
}

static void test_an_announcement_ends_the_examination_although_its_suspicion_came_first(void **state)
{
    (void)state;
    begin(4);
    let_witnesses_find(BR_FOUND_SILENT);
    lose_subject(HANGS, BRUIT_ETIMEOUT);
    peer_suspect(peer, subject->name, 2, "somebody");
    announce(subject, 2, OTHER_LIFE | BR_TRAIT_RESTARTING);
    announce(subject, 1, RESTARTING);
    play(0);
    assert_false(is_restarting(subject));
    announce(subject, 2, RESTARTING);
    play(0);
    assert_true(is_restarting(subject));
    assert_int_equal(member(subject).state, BRUIT_SUSPECT);
    assert_int_equal(time_until(subject, BRUIT_DEAD, 2 * WINDOW), BRUIT_NEVER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_member_is_told_of_our_restart),
        TEST(test_a_witness_answers_with_the_announcement_that_the_asker_has_missed),
        TEST(test_an_announcement_ends_the_examination_although_its_suspicion_came_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
