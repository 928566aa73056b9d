/*
 * The swarm finds only what it draws. This counts, without running them, how many seeds have each situation in which
 * users have met faults. A change of the draws that makes one of them rare fails here.
 */
#include "sim/scenario/swarm/swarm.h"

#include <bruit/kv.h>
#include <bruit/service.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define SEEDS 1000
#define S BRUIT_SECOND

typedef const struct br_scenario *scenario_t;
typedef const struct br_statement *statement_t;

static uint32_t size_of(scenario_t scenario, const struct br_node_set *set)
{
    uint32_t size = 0;
    for (uint32_t i = 0; i < scenario->config.nodes + scenario->clones; i++)
        size += br_scenario_has(scenario, set, scenario->config.seed, i);
    return size;
}

static bool have_same_node(statement_t a, statement_t b)
{
    return a->who.items[0].kind == BR_SET_RANGE && b->who.items[0].kind == BR_SET_RANGE &&
           a->who.items[0].first == b->who.items[0].first;
}

/* Has another statement with this verb come at most `gap` earlier, for the same node or for any? */
static bool follows(scenario_t scenario, statement_t s, enum br_verb verb, bruit_time gap, bool is_same_node)
{
    for (uint32_t i = 0; i < scenario->statement_count; i++) {
        statement_t other = &scenario->statements[i];
        if (other != s && other->verb == verb && other->at <= s->at && s->at - other->at <= gap &&
            (!is_same_node || have_same_node(other, s)))
            return true;
    }
    return false;
}

static bool is_like_agent(scenario_t scenario)
{
    const struct bruit_config *engine = &scenario->config.engine;
    struct bruit_config lan;
    bruit_config_lan(&lan);
    return engine->watch == BRUIT_WATCH_ON && engine->watch_window == 0 && engine->has_store &&
           engine->probe_interval == lan.probe_interval && engine->suspicion_mult == lan.suspicion_mult &&
           br_scenario_carries(scenario, &bruit_service_module);
}

static bool has_unwatched_node(scenario_t scenario)
{
    for (uint32_t i = 0; i < scenario->node_setting_count; i++)
        if (scenario->is_like_agent && scenario->node_settings[i].value.watch == BRUIT_WATCH_OFF)
            return true;
    return false;
}

static bool is_last_word(scenario_t scenario, statement_t s, enum br_verb verb)
{
    return s->verb == verb && follows(scenario, s, BR_ACT_BANDWIDTH, 5 * S, true) &&
           follows(scenario, s, BR_ACT_PUBLISH, S, true) && follows(scenario, s, BR_ACT_PUT, S, true);
}

static bool is_cut(statement_t s)
{
    return s->verb == BR_ACT_RULE && s->rule.block && s->rule.both_ways;
}

static bool is_partial(scenario_t scenario, statement_t s)
{
    return is_cut(s) && s->has_whom &&
           size_of(scenario, &s->who) + size_of(scenario, &s->whom) < scenario->config.nodes;
}

/*
 * What is counted among the seeds that run like agents; the least share of all seeds, in percent; and when statement
 * `s` of scenario `c` is such a case.
 */
#define SITUATIONS(X)                                                                                             \
    X("the agent's defaults, modules and disk", 50, true)                                                         \
    X("a key for encryption", 7, c->key_count > 0)                                                                \
    X("mixed settings", 5, c->node_setting_count > 0)                                                             \
    X("members that act as Serf", 2, br_scenario_is_serf(c, c->config.nodes - 1))                                 \
    X("agents that do not watch", 2, has_unwatched_node(c))                                                       \
    X("an owned key", 35, s->verb == BR_ACT_PUT && s->number == BRUIT_KV_OWNED)                                   \
    X("a key that is owned by another", 12, s->verb == BR_ACT_PUT && s->has_whom)                                 \
    X("an expiring key", 25, s->verb == BR_ACT_PUT && s->number == BRUIT_KV_EXPIRES)                              \
    X("messages", 35, s->verb == BR_ACT_PUBLISH)                                                                  \
    X("a cut", 20, is_cut(s))                                                                                     \
    X("an announced restart", 20, s->verb == BR_ACT_RESTART && follows(c, s, BR_ACT_STOP, 60 * S, true))          \
    X("a crash and a quick restart", 6, s->verb == BR_ACT_RESTART && follows(c, s, BR_ACT_KILL, S, true))         \
    X("two restarts in 2 s", 4, s->verb == BR_ACT_RESTART && follows(c, s, BR_ACT_RESTART, 2 * S, true))          \
    X("a restart at a new address", 8, s->verb == BR_ACT_RESTART && s->new_addresses)                             \
    X("REJECT within 7 s of a crash", 3, is_cut(s) && s->rule.refuse && follows(c, s, BR_ACT_KILL, 7 * S, false)) \
    X("a partial partition", 3, is_partial(c, s))                                                                 \
    X("exact halves", 2, is_cut(s) && !s->has_whom && 2 * size_of(c, &s->who) == c->config.nodes)                 \
    X("isolation for a minute", 5, is_cut(s) && (s->unplugs || !s->has_whom) && s->length >= 60 * S)              \
    X("a stop on a slow link", 3, is_last_word(c, s, BR_ACT_STOP))                                                \
    X("a leave on a slow link", 3, is_last_word(c, s, BR_ACT_LEAVE))                                              \
    X("force-leave", 1, s->verb == BR_ACT_FORGET && !s->prunes)                                                   \
    X("force-leave with prune", 1, s->verb == BR_ACT_FORGET && s->prunes)                                         \
    X("a wrong wall clock", 9, s->verb == BR_ACT_WALL)                                                            \
    X("ever new names", 3, s->verb == BR_ACT_RENEW && c->clones > 1)                                              \
    X("a firewall that forgets", 3, s->verb == BR_ACT_FLUSH)                                                      \
    X("a member that only dials out", 3, s->verb == BR_ACT_FIREWALL)                                              \
    X("a suspended host", 1, s->verb == BR_ACT_SUSPEND)

#define ROW(name, least, is_case) {name, least},
static const struct {
    const char *name;
    uint32_t least;
} situations[] = {SITUATIONS(ROW)};
#define COUNT (sizeof situations / sizeof situations[0])

static void count_situations(scenario_t c, uint32_t counts[COUNT])
{
    bool has[COUNT] = {false};
    for (statement_t s = c->statements; s < c->statements + c->statement_count; s++) {
#define CASE(name, least, is_case) is_case,
        const bool cases[COUNT] = {SITUATIONS(CASE)};
        for (size_t i = 0; i < COUNT; i++)
            has[i] |= cases[i];
    }
    for (size_t i = 0; i < COUNT; i++)
        counts[i] += has[i];
}

static void test_each_situation_is_drawn_often_enough(void **state)
{
    uint32_t counts[COUNT] = {0}, rare = 0;
    char text[BR_SWARM_TEXT_MAX];
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct br_scenario *scenario;
        struct br_scenario_error error;
        size_t size = br_swarm_text(seed, text);
        if (br_scenario_parse(&scenario, (struct bruit_bytes){(const uint8_t *)text, size}, &error) != 0)
            fail_msg("seed %u, line %u: %s", (unsigned)seed, (unsigned)error.line, error.text);
        if (is_like_agent(scenario))
            count_situations(scenario, counts);
        br_scenario_free(scenario);
    }
    for (size_t i = 0; i < COUNT; i++) {
        bool is_rare = counts[i] * 100 < situations[i].least * SEEDS;
        printf("%5.1f %%  %s%s\n", 100.0 * counts[i] / SEEDS, situations[i].name, is_rare ? ": too rare" : "");
        rare += is_rare;
    }
    assert_int_equal(rare, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_situation_is_drawn_often_enough)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
