/* The rules of docs/spec/wire/watch.md about restarts. n0 watches, and the test plays the other members. */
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

/* There is always news, so each probe could carry some. */
static void tell_news_for_two_probes(void)
{
    for (unsigned i = 0; i < actor_count; i++)
        actors[i].alives = 0;
    for (uint8_t round = 0; round < 40; round++) {
        assert_int_equal(bruit_set_meta(engine, br_bytes(&round, 1), w->now), 0);
        play(50 * MS);
    }
}

static void test_no_news_is_spent_on_members_that_restart_unless_all_do(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    w->config.gossip_interval = 200 * MS;
    begin(4);
    for (unsigned i = 1; i < 4; i++) {
        announce(&actors[i], 2, RESTARTING);
        silence(&actors[i], BRUIT_EREFUSED);
    }
    play(0);
    tell_news_for_two_probes();
    assert_true(actors[0].alives > 0);
    for (unsigned i = 1; i < 4; i++)
        assert_int_equal(actors[i].alives, 0);
    announce(&actors[0], 2, RESTARTING);
    play(0);
    tell_news_for_two_probes();
    assert_true(actors[1].alives > 0);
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

/* A state begins with its sender. */
static void hear_state(const struct actor *sender, const struct actor *about, uint32_t incarnation, uint32_t life)
{
    static struct peer_answer answer;
    uint8_t bytes[512], lives[8];
    struct br_writer out;
    struct br_entry own = peer_entry(peer, sender->name, sender->addr.ip[3], 1, BR_ENTRY_ALIVE);
    br_store_u32(lives, sender == about ? life : LIFE);
    br_store_u32(lives + 4, life);
    br_writer_init(&out, bytes, sizeof bytes);
    br_pushpull_header_encode(&out, &(struct br_pushpull_header){.nodes = 2, .lives = {lives, sizeof lives}});
    own.alive.incarnation = sender == about ? incarnation : 1;
    br_entry_encode(&out, &own);
    struct br_entry other = peer_entry(peer, about->name, about->addr.ip[3], incarnation, BR_ENTRY_ALIVE);
    br_entry_encode(&out, &other);
    peer_ask(peer, br_writer_bytes(&out), &answer, NULL);
    lines_seen = w->line_count;
    play(0);
}

static void test_another_life_in_a_sync_counts_only_with_a_higher_incarnation(void **state)
{
    (void)state;
    begin(4);
    uint32_t known = member(subject).life;
    hear_state(asker, subject, 5, LIFE);
    hear_state(asker, subject, 4, OTHER_LIFE);
    assert_int_equal(member(subject).life, known);
    hear_state(asker, subject, 6, OTHER_LIFE);
    assert_int_not_equal(member(subject).life, known);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_member_is_told_of_our_restart),
        TEST(test_no_news_is_spent_on_members_that_restart_unless_all_do),
        TEST(test_an_announcement_ends_the_examination_although_its_suspicion_came_first),
        TEST(test_another_life_in_a_sync_counts_only_with_a_higher_incarnation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
