/*
 * Shortcuts that are there for speed alone must not change what comes out: a sync's entries are looked for where the
 * last one's neighbour stands, those that agree with the view are stepped over, and successors on the ring are kept
 * instead of searched.
 */
#include "engine/engine.h"
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <stdio.h>

#define S BRUIT_SECOND
#define OTHERS 60

/* Members who do nothing by themselves: no probes, no gossip, no syncs that were not asked for. */
static struct world *quiet_world(uint64_t seed, uint32_t count)
{
    struct world *w = world_new(seed);
    w->config.probe_interval = 0;
    w->config.gossip_interval = 0;
    w->config.push_pull_interval = 0;
    w->config.early_sync_budget = 0;
    for (uint32_t i = 0; i < count; i++) {
        (void)world_add(w);
        assert_int_equal(world_start(w, i), 0);
    }
    return w;
}

static void tell(struct peer *p, uint32_t other, uint32_t incarnation)
{
    char name[8];
    snprintf(name, sizeof name, "x%02u", other);
    struct br_alive alive = peer_other(p, name, (uint8_t)other, incarnation);
    peer_add_alive(p, &alive);
    assert_int_equal(peer_send(p), 0);
}

static void shuffle(uint32_t *order, uint32_t count, struct br_rng *rng)
{
    for (uint32_t i = count; i > 1; i--) {
        uint32_t j = br_rng_below(rng, i);
        uint32_t swapped = order[i - 1];
        order[i - 1] = order[j];
        order[j] = swapped;
    }
}

/* n0 knows everybody in order; n1 some of them, in an order of its own, of some of them something newer. */
static void sync_two(uint64_t seed, uint32_t known, bool is_shuffled)
{
    uint32_t order[OTHERS];
    struct world *w = quiet_world(seed, 2);
    struct peer *p0 = peer_new(w, 0, "p", 1);
    struct peer *p1 = peer_new(w, 1, "p", 1);
    for (uint32_t i = 0; i < OTHERS; i++) {
        order[i] = i;
        tell(p0, i, 1 + i % 3);
    }
    if (is_shuffled)
        shuffle(order, OTHERS, &w->rng);
    for (uint32_t i = 0; i < known; i++)
        tell(p1, order[i], 1 + order[i] * 7 % 5);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 2 * S);
    assert_int_equal(bruit_member_count(w->nodes[1].engine), OTHERS + 2);
    assert_int_equal(bruit_view_checksum(w->nodes[0].engine), bruit_view_checksum(w->nodes[1].engine));
    for (uint32_t i = 0; i < OTHERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "x%02u", i);
        assert_int_equal(world_incarnation_of(w, 1, name), world_incarnation_of(w, 0, name));
    }
    peer_free(p0);
    peer_free(p1);
    world_free(w);
}

/* Two members who came to know the others in the same order, in another one, or not all of them, sync: then both
 * believe the same of everybody. */
static void test_a_sync_merges_the_same_in_any_order(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        sync_two(seed, OTHERS, false);
        sync_two(seed, OTHERS, true);
        sync_two(seed, OTHERS / 2, false);
        sync_two(seed, OTHERS / 2, true);
        sync_two(seed, 0, false);
    }
}

#define AGREED 8

enum news { NEWS_INCARNATION, NEWS_STATE, NEWS_CAPABILITY, NEWS_LIFE, NEWS_COUNT };

/* A state that lists the members as n0 knows them, but for one piece of news about the member at `place`. */
static void sync_news(struct peer *p, enum news news, size_t place)
{
    static const char *const names[AGREED] = {"x00", "x01", "x02", "x03", "x04", "x05", "x06", "x07"};
    uint8_t buffer[1024], capabilities[AGREED] = {0}, lives[4 * AGREED] = {0};
    struct br_writer w;
    struct peer_answer answer;
    capabilities[place] = news == NEWS_CAPABILITY ? 4 : 0;
    br_store_u32(lives + 4 * place, news == NEWS_LIFE ? 0x100 | BR_TRAIT_LINKS : 0);
    br_writer_init(&w, buffer, sizeof buffer);
    br_pushpull_header_encode(&w, &(struct br_pushpull_header){.nodes = AGREED,
                                                               .capabilities = br_bytes(capabilities, AGREED),
                                                               .lives = br_bytes(lives, sizeof lives)});
    for (size_t i = 0; i < AGREED; i++) {
        uint32_t incarnation = i == place && news == NEWS_INCARNATION ? 2 : 1;
        uint8_t state = i == place && news == NEWS_STATE ? BR_ENTRY_LEFT : BR_ENTRY_ALIVE;
        struct br_entry entry = peer_entry(p, names[i], (uint8_t)i, incarnation, state);
        br_entry_encode(&w, &entry);
    }
    assert_false(w.failed);
    peer_ask(p, br_writer_bytes(&w), &answer, NULL);
}

static void hide_news(enum news news, size_t place)
{
    struct world *w = quiet_world(1, 1);
    struct peer *p = peer_new(w, 0, "p", 1);
    struct br_core *core = &w->nodes[0].engine->core;
    core->capabilities = 4; /* an engine without these two ignores those of others */
    core->life = BR_TRAIT_LINKS;
    for (uint32_t i = 0; i < AGREED; i++)
        tell(p, i, 1);
    sync_news(p, news, place);
    for (size_t i = 0; i < AGREED; i++) {
        size_t slot = core->self + 1 + i;
        assert_int_equal(core->view.incarnation[slot] == 2, i == place && news == NEWS_INCARNATION);
        assert_int_equal(core->view.state[slot] == BRUIT_LEFT, i == place && news == NEWS_STATE);
        assert_int_equal(core->view.capabilities[slot] != 0, i == place && news == NEWS_CAPABILITY);
        assert_int_equal(core->view.life[slot] != 0, i == place && news == NEWS_LIFE);
    }
    peer_free(p);
    world_free(w);
}

static void test_news_among_agreed_entries_is_merged(void **state)
{
    (void)state;
    for (enum news news = 0; news < NEWS_COUNT; news++)
        for (size_t place = 0; place < AGREED; place++)
            hide_news(news, place);
}

/* The successors found anew, by looking at everybody. */
static void assert_successors(struct br_successors *s, uint64_t seed, uint32_t step)
{
    uint32_t kept[BR_SUCCESSORS_MAX];
    memcpy(kept, br_successors_find(s), sizeof kept);
    s->checksum = ~s->core->view.checksum;
    const uint32_t *found = br_successors_find(s);
    if (memcmp(kept, found, sizeof kept) != 0)
        fail_msg("seed %llu, step %u: kept %u %u, found %u %u", (unsigned long long)seed, step, kept[0],
                 kept[1], found[0], found[1]);
}

/* Members come, move to a new incarnation, are suspected, die, leave and come back in an order by lot: who is next
 * on the ring is known at any moment, however many changes passed since it was last asked for. */
static void test_successors_follow_every_change(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *w = quiet_world(seed, 1);
        struct peer *p = peer_new(w, 0, "p", 1);
        for (uint32_t step = 1; step <= 400; step++) {
            char name[8];
            uint32_t other = br_rng_below(&w->rng, 12);
            snprintf(name, sizeof name, "x%02u", other);
            switch (br_rng_below(&w->rng, 5)) {
            case 0: peer_suspect(p, name, step, "p"); break;
            case 1: peer_dead(p, name, step, "p"); break;
            case 2: peer_dead(p, name, step, name); break;
            default: {
                struct br_alive alive = peer_other(p, name, (uint8_t)other, step);
                peer_add_alive(p, &alive);
            }
            }
            assert_int_equal(peer_send(p), 0);
            if (br_rng_below(&w->rng, 3) == 0)
                assert_successors(&w->nodes[0].engine->gossip.successors, seed, step);
        }
        peer_free(p);
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_sync_merges_the_same_in_any_order),
        cmocka_unit_test(test_news_among_agreed_entries_is_merged),
        cmocka_unit_test(test_successors_follow_every_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
