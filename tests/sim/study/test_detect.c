/*
 * Detection beside the literature (SWIM: Das, Gupta, Motivala 2002) and beside real clusters.
 *
 * SWIM expects the first probe of a dead member e/(e-1) = 1.58 periods after its death when all probe in step, whatever
 * the size. Our members go through the others round by round (section 4.3 of the paper): with n of them the chance that
 * nobody has probed the dead one after k periods is (1 - k/(n-1))^(n-1), which makes it 1.57 at 50 nodes. Out of step
 * it is the least of n-1 spans that are uniform up to n-1 periods: (n-1)/n periods, 0.98 to 1.00. The targets,
 * 1.57 and 0.97, are those of few members; the bands are 3 % of them.
 */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "sim/study/detect.h"

#include <bruit/error.h>

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define SEED 4
#define IN_STEP 1.57
#define OUT_OF_STEP 0.97
#define BAND 0.03

static void assert_near(const char *what, double found, double expected)
{
    print_message("             %s: %.3f, expected %.2f (seed %d)\n", what, found, expected, SEED);
    if (!(fabs(found - expected) <= BAND * expected))
        fail_msg("%s: %.3f is not within 3 %% of %.2f (seed %d)", what, found, expected, SEED);
}

/* ---- among the living: whom the probes reach, as seen by each node at many times ---- */

struct census {
    double *first; /* by node: periods since the census began until it was pinged; 0: not yet */
    bruit_time start;
    bruit_time interval;
    uint32_t missing;
};

static bool count_ping(void *context, struct bruit_sim *sim, const struct bruit_sim_packet *packet)
{
    struct census *census = context;
    const uint8_t ping = 0;
    (void)sim;
    if (packet->bytes.data[0] == ping && census->first[packet->to] == 0) {
        census->first[packet->to] = (double)(packet->time - census->start) / (double)census->interval;
        census->missing--;
    }
    return true;
}

static bool is_complete(struct bruit_sim *sim, void *context)
{
    const struct census *census = context;
    (void)sim;
    return census->missing == 0;
}

/* The mean over all nodes and `times` moments; in step a probe within the first period counts as one whole. */
static double mean_of_first(uint32_t nodes, unsigned times, bool in_step)
{
    struct bruit_sim_config config;
    struct bruit_sim *sim = NULL;
    struct census census = {.first = calloc(nodes, sizeof(double))};
    double sum = 0;
    assert_non_null(census.first);
    bruit_sim_config_default(&config);
    config.nodes = nodes;
    config.seed = SEED;
    config.in_step = in_step;
    config.engine.push_pull_interval = 0;
    config.on_packet = count_ping;
    config.context = &census;
    census.interval = config.engine.probe_interval;
    assert_int_equal(bruit_sim_new(&sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload(sim), 0);
    for (unsigned i = 0; i < times; i++) {
        bruit_sim_run(sim, census.interval + bruit_sim_random(sim, census.interval));
        for (uint32_t node = 0; node < nodes; node++)
            census.first[node] = 0;
        census.start = bruit_sim_now(sim);
        census.missing = nodes;
        assert_true(bruit_sim_wait(sim, is_complete, &census, 60 * census.interval, census.interval / 10));
        for (uint32_t node = 0; node < nodes; node++)
            sum += in_step ? ceil(census.first[node]) : census.first[node];
    }
    bruit_sim_free(sim);
    free(census.first);
    return sum / nodes / times;
}

/* Whoever died now, at any size: in step somebody would probe it after 1.57 whole periods. */
static void test_in_step_the_first_probe_takes_1_57_periods(void **state)
{
    (void)state;
    assert_near("50 nodes", mean_of_first(50, 200, true), IN_STEP);
    assert_near("500 nodes", mean_of_first(500, 12, true), IN_STEP);
    assert_near("5,000 nodes", mean_of_first(5000, 1, true), IN_STEP);
}

/* Real clusters are not in step: 0.97 periods, at any size. */
static void test_out_of_step_the_first_probe_takes_0_97_periods(void **state)
{
    (void)state;
    assert_near("50 nodes", mean_of_first(50, 200, false), OUT_OF_STEP);
    assert_near("500 nodes", mean_of_first(500, 12, false), OUT_OF_STEP);
    assert_near("5,000 nodes", mean_of_first(5000, 1, false), OUT_OF_STEP);
}

/* ---- crashes ---- */

static struct br_detect_result detect(const struct br_detect_config *config)
{
    struct br_detect_result result;
    char why[200] = "";
    assert_null(br_detect_check(config));
    if (br_detect_run(config, NULL, NULL, &result, why, sizeof why) != 0)
        fail_msg("%s", why);
    assert_int_equal(result.trials, config->trials);
    return result;
}

static struct br_detect_config crashes(uint32_t nodes, uint32_t trials, enum br_detect_variant variant)
{
    struct br_detect_config config;
    br_detect_config_default(&config);
    config.nodes = nodes;
    config.trials = trials;
    config.threads = 2;
    config.seed = SEED;
    br_detect_become(&config, variant);
    return config;
}

/* The same of 1,000 members that really crash. The crash is anywhere in its period, half of one before its end. */
static void test_a_crash_in_step_is_probed_after_1_57_periods(void **state)
{
    struct br_detect_config config = crashes(50, 1000, BR_DETECT_SWIM);
    (void)state;
    config.in_step = true;
    config.watch = 0;
    config.engine.suspicion_mult = 1;
    struct br_detect_result result = detect(&config);
    assert_near("50 nodes, real crashes", result.probed.mean + 0.5, IN_STEP);
    /* Nobody is suspected before its probe is over, one period after the ping; but some pings were on their way. */
    assert_true(result.suspected.mean - result.probed.mean > 0.99);
    br_detect_result_free(&result);
}

/* ---- beside real clusters ---- */

struct real {
    const char *what;
    uint32_t nodes;
    double first_least, first_most; /* s from the crash to the first report, of few runs */
    double spread;                  /* s from the first report to the last, at most */
    double first_median;            /* where there were enough runs; else 0 */
    double all_median;
};

static const struct real reals[] = {
    /* memberlist 0.2.2, one process on loopback, 4 runs: all within 0.2 to 0.5 s of the first */
    {"memberlist 0.2.2", 100, 9.6, 11.7, 0.5, 0, 0},
    /* 50 agents of Serf 0.9.4, 6 crashes: 8.31 (7.87 to 8.70) and 8.54 (8.16 to 8.95): docs/reference/performance.md.
     * Earlier ones had medians of 8.4 and 8.6. */
    {"Serf 0.9.4", 50, 7.87, 8.70, 0.5, 8.4, 8.6},
};

#define MEDIAN_BAND 0.25 /* s: of six runs that are spread over a second each */

/*
 * Two hundred crashes with memberlist's parameters. The real ones would have been among them, everybody knows as soon
 * after the first, and the middle is where the real ones have it: the mean within the four runs, the median within a
 * quarter of a second of that of Serf's.
 */
static void test_crashes_are_known_when_real_clusters_know_them(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof reals / sizeof reals[0]; i++) {
        const struct real *real = &reals[i];
        struct br_detect_config config = crashes(real->nodes, 200, BR_DETECT_MEMBERLIST);
        config.watch = 5 * BRUIT_SECOND;
        struct br_detect_result result = detect(&config);
        const struct br_detect_times *first = &result.first, *all = &result.all;
        print_message(
            "             %u nodes, first report: simulated %.2f s, mean %.2f (%.2f to %.2f); %s %.2f to "
            "%.2f s\n",
            real->nodes, first->p50, first->mean, first->least, first->most, real->what, real->first_least,
            real->first_most);
        print_message("             everybody %.2f s after the first, at most %.2f in %s (seed %d)\n",
                      all->p50 - first->p50, real->spread, real->what, SEED);
        assert_int_equal(all->missed, 0);
        assert_int_equal(result.false_deaths, 0);
        assert_true(first->least <= real->first_least && real->first_most <= first->most);
        assert_true(all->p50 - first->p50 <= real->spread);
        if (real->first_median > 0) {
            assert_true(fabs(first->p50 - real->first_median) <= MEDIAN_BAND);
            assert_true(fabs(all->p50 - real->all_median) <= MEDIAN_BAND);
        } else {
            assert_true(first->mean >= real->first_least && first->mean <= real->first_most);
        }
        br_detect_result_free(&result);
    }
}

/* At rest: 2.00 packets a second and node, as agents of Serf and of bruit (docs/reference/performance.md, agents at
 * rest). */
static void test_two_packets_a_second_as_real_agents(void **state)
{
    (void)state;
    for (int variant = BR_DETECT_MEMBERLIST; variant <= BR_DETECT_BRUIT; variant++) {
        struct br_detect_config config = crashes(50, 4, (enum br_detect_variant)variant);
        struct br_detect_result result = detect(&config);
        print_message("             %s: %.3f packets a second, Serf 0.9.4 2.00 (seed %d)\n",
                      br_detect_text((enum br_detect_variant)variant), result.packets, SEED);
        assert_true(result.packets >= 1.95 && result.packets <= 2.05);
        br_detect_result_free(&result);
    }
}

/* ---- what is counted ---- */

/* One node in ten stands still for 20 s each minute, longer than any suspicion lasts: it is given up, which is no false
 * death of a healthy node; and the healthy are not accused. With a part of Lifeguard or without: the same fate. */
static void test_who_is_paused_is_counted_apart(void **state)
{
    struct br_detect_config config = crashes(30, 6, BR_DETECT_MEMBERLIST);
    (void)state;
    config.pause.part = 0.1;
    config.pause.length = 20 * BRUIT_SECOND;
    struct br_detect_result result = detect(&config);
    /* 3 nodes, 6 trials, 71 s and more of each: once a minute each. */
    assert_in_range(result.impaired_deaths, 12, 40);
    assert_int_equal(result.false_deaths, 0);
    assert_int_equal(result.all.missed, 0);
    br_detect_result_free(&result);
}

/* A fifth is cut off for 20 s each minute: given up, by those on the other side. Whose CPU is stolen for a second at a
 * time still answers within any suspicion. In both cases the crash of a healthy node is known to all the healthy. */
static void test_who_is_cut_off_or_starved_is_counted_apart(void **state)
{
    struct br_detect_config config = crashes(30, 6, BR_DETECT_BRUIT);
    (void)state;
    config.partition.part = 0.2;
    config.partition.length = 20 * BRUIT_SECOND;
    struct br_detect_result result = detect(&config);
    assert_in_range(result.impaired_deaths, 24, 90); /* six nodes, six trials, once or twice each */
    assert_int_equal(result.all.missed, 0);
    br_detect_result_free(&result);
    config.partition.part = 0;
    config.starve.part = 0.2;
    config.starve.length = BRUIT_SECOND;
    result = detect(&config);
    assert_int_equal(result.false_deaths, 0);
    assert_int_equal(result.impaired_deaths, 0);
    assert_int_equal(result.all.missed, 0);
    br_detect_result_free(&result);
}

/* Half of all datagrams are lost: SWIM alone declares healthy nodes dead, and each verdict is counted once, however
 * many believe it; all of Lifeguard together accuses less. */
static void test_lifeguard_accuses_less(void **state)
{
    struct br_detect_config config = crashes(30, 10, BR_DETECT_SWIM);
    (void)state;
    config.loss = 0.5;
    config.engine.stream_pings = false;
    config.watch = 120 * BRUIT_SECOND;
    struct br_detect_result swim = detect(&config);
    struct br_detect_config better = crashes(30, 10, BR_DETECT_MEMBERLIST);
    better.loss = config.loss;
    better.watch = config.watch;
    better.engine.stream_pings = false;
    struct br_detect_result lifeguard = detect(&better);
    print_message(
        "             SWIM alone: %u false deaths, %u reports, %u suspicions; Lifeguard: %u, %u, %u\n",
        (unsigned)swim.false_deaths, (unsigned)swim.false_reports, (unsigned)swim.false_suspicions,
        (unsigned)lifeguard.false_deaths, (unsigned)lifeguard.false_reports,
        (unsigned)lifeguard.false_suspicions);
    assert_true(swim.false_deaths > 0);
    assert_true(swim.false_reports > swim.false_deaths);
    assert_true(lifeguard.false_deaths * 2 < swim.false_deaths);
    br_detect_result_free(&swim);
    br_detect_result_free(&lifeguard);
}

/* Threads and their haste do not change the answer. */
static void test_threads_do_not_change_the_answer(void **state)
{
    struct br_detect_result results[2];
    (void)state;
    for (uint32_t i = 0; i < 2; i++) {
        struct br_detect_config config = crashes(20, 7, BR_DETECT_BRUIT);
        config.loss = 0.1;
        config.threads = i == 0 ? 1 : 3;
        results[i] = detect(&config);
    }
    assert_memory_equal(results[0].first_samples, results[1].first_samples, 7 * sizeof(double));
    assert_memory_equal(results[0].all_samples, results[1].all_samples, 7 * sizeof(double));
    assert_true(results[0].bytes == results[1].bytes);
    assert_int_equal(results[0].false_suspicions, results[1].false_suspicions);
    br_detect_result_free(&results[0]);
    br_detect_result_free(&results[1]);
}

static bool enough(void *context, uint32_t done, uint32_t trials)
{
    (void)context;
    (void)trials;
    return done < 2;
}

/* Ctrl-C: what was found so far is there, and only that. */
static void test_what_was_found_so_far_is_told(void **state)
{
    struct br_detect_config config = crashes(10, 50, BR_DETECT_BRUIT);
    struct br_detect_result result;
    (void)state;
    config.threads = 1;
    assert_int_equal(br_detect_run(&config, enough, NULL, &result, NULL, 0), 0);
    assert_int_equal(result.trials, 2);
    assert_true(isfinite(result.all.p99));
    assert_true(result.hours > 0);
    br_detect_result_free(&result);
}

/* No false death in 10 hours says: fewer than 3 in 10 hours, with 95 % confidence; 5 say: fewer than 10.5. */
static void test_few_false_deaths_are_no_promise(void **state)
{
    (void)state;
    assert_true(br_detect_monthly(0, 10) == 0);
    assert_true(fabs(br_detect_monthly_most(0, 10) / BR_DETECT_MONTH * 10 - 2.996) < 0.05);
    assert_true(fabs(br_detect_monthly_most(5, 10) / BR_DETECT_MONTH * 10 - 10.513) < 0.05);
    assert_true(isnan(br_detect_monthly(1, 0)));
}

/* What cannot be is refused with a reason. */
static void test_impossible_questions_are_refused(void **state)
{
    struct br_detect_config config;
    struct br_detect_result result;
    char why[200] = "";
    (void)state;
    br_detect_config_default(&config);
    assert_null(br_detect_check(&config));
    config.nodes = 2;
    assert_non_null(br_detect_check(&config));
    config.nodes = 10;
    config.pause.part = 0.8;
    assert_non_null(br_detect_check(&config)); /* eight suffer, one crashes, one is left */
    config.pause.part = 0.7;
    assert_null(br_detect_check(&config));
    config.pause.length = config.pause.every;
    assert_non_null(br_detect_check(&config));
    br_detect_config_default(&config);
    config.engine.probe_interval = 0;
    assert_non_null(br_detect_check(&config));
    br_detect_config_default(&config);
    config.memory_max = 1000;
    assert_int_equal(br_detect_run(&config, NULL, NULL, &result, why, sizeof why), BRUIT_ETOOBIG);
    assert_true(why[0] != 0);
    br_detect_result_free(&result);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_in_step_the_first_probe_takes_1_57_periods),
        cmocka_unit_test(test_out_of_step_the_first_probe_takes_0_97_periods),
        cmocka_unit_test(test_a_crash_in_step_is_probed_after_1_57_periods),
        cmocka_unit_test(test_crashes_are_known_when_real_clusters_know_them),
        cmocka_unit_test(test_two_packets_a_second_as_real_agents),
        cmocka_unit_test(test_who_is_paused_is_counted_apart),
        cmocka_unit_test(test_who_is_cut_off_or_starved_is_counted_apart),
        cmocka_unit_test(test_lifeguard_accuses_less),
        cmocka_unit_test(test_threads_do_not_change_the_answer),
        cmocka_unit_test(test_what_was_found_so_far_is_told),
        cmocka_unit_test(test_few_false_deaths_are_no_promise),
        cmocka_unit_test(test_impossible_questions_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
