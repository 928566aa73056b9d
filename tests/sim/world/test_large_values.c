/*
 * Values of the greatest size on a slow link. An answer then takes longer than the usual wait for it, so
 * a member that repeats its questions fills the link with copies.
 */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MS BRUIT_MILLISECOND
#define S BRUIT_SECOND
#define WRITER 0u
#define MBIT 125000u /* in bytes a second */

static const uint8_t value[BRUIT_KV_LARGE_VALUE_MAX];

static struct trial {
    struct bruit_sim *sim;
    bool has_ended; /* the stop, or the request of a write */
    int error;
} trial;

static int configure(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_config *engine)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module};
    (void)context, (void)sim, (void)node;
    engine->modules = modules;
    engine->module_count = 2;
    return 0;
}

static void on_event(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event)
{
    (void)context, (void)sim, (void)node;
    if (event->type == BRUIT_EVENT_STOP_DONE || event->type == BRUIT_EVENT_KV_DONE) {
        trial.has_ended = true;
        trial.error = event->error;
    }
}

static void begin(uint32_t nodes, uint64_t bandwidth)
{
    struct bruit_sim_config config;
    struct bruit_kv_options options;
    trial = (struct trial){0};
    bruit_sim_config_default(&config);
    config.nodes = nodes;
    config.configure = configure;
    config.on_event = on_event;
    assert_int_equal(bruit_sim_new(&trial.sim, &config, NULL, 0), 0);
    assert_int_equal(bruit_sim_preload(trial.sim), 0);
    bruit_kv_options_default(&options);
    options.value_max = BRUIT_KV_LARGE_VALUE_MAX;
    for (uint32_t node = 0; node < nodes; node++)
        assert_int_equal(bruit_kv_configure(bruit_sim_engine(trial.sim, node), &options), 0);
    bruit_sim_run(trial.sim, 10 * S);
    bruit_sim_set_bandwidth(trial.sim, WRITER, bandwidth, 0);
}

static void put(uint8_t key, const struct bruit_kv_write *how, uint32_t *request)
{
    assert_int_equal(bruit_kv_put(bruit_sim_engine(trial.sim, WRITER), (struct bruit_bytes){&key, 1},
                                  (struct bruit_bytes){value, sizeof value}, how, request,
                                  bruit_sim_clock(trial.sim, WRITER)),
                     0);
    bruit_sim_kick(trial.sim, WRITER);
}

/* The request must end without an error. Returns the most keys that another member has then. */
static uint64_t finish(uint32_t nodes)
{
    struct bruit_kv_stat stat;
    uint64_t most = 0;
    while (!trial.has_ended)
        bruit_sim_run(trial.sim, 100 * MS);
    for (uint32_t node = WRITER + 1; node < nodes; node++) {
        assert_int_equal(bruit_kv_stat(bruit_sim_engine(trial.sim, node), &stat), 0);
        most = stat.keys > most ? stat.keys : most;
    }
    bruit_sim_free(trial.sim);
    assert_int_equal(trial.error, 0);
    return most;
}

/* The writer leaves right after `count` writes. With pauses between them, the others are fetching by then. */
static void hand_over(uint32_t nodes, uint64_t bandwidth, uint8_t count)
{
    for (bruit_time pause = 0; pause < S; pause = 6 * pause + 8 * MS) {
        begin(nodes, bandwidth);
        for (uint8_t key = 0; key < count; key++) {
            put(key, NULL, NULL);
            bruit_sim_run(trial.sim, pause);
        }
        assert_int_equal(bruit_sim_stop(trial.sim, WRITER, BRUIT_STOP_LEAVE), 0);
        assert_int_equal(finish(nodes), count);
    }
}

static void test_8_mib_are_handed_over_at_3_mbit(void **state)
{
    (void)state;
    hand_over(2, 3 * MBIT, 16);
    hand_over(3, 3 * MBIT, 16);
}

static void test_an_answer_may_take_longer_than_the_pause_before_a_repetition(void **state)
{
    (void)state;
    hand_over(2, MBIT, 5);
}

static void test_a_holder_is_not_sent_copy_after_copy(void **state)
{
    (void)state;
    struct bruit_kv_stat stat;
    uint32_t request;
    begin(2, 3 * MBIT);
    put(0, &(struct bruit_kv_write){.struct_size = sizeof(struct bruit_kv_write), .ack = 2}, &request);
    bruit_sim_run(trial.sim, 5 * S);
    assert_int_equal(bruit_kv_stat(bruit_sim_engine(trial.sim, WRITER), &stat), 0);
    assert_in_range(stat.bytes_out, sizeof value, 4 * sizeof value); /* it may also fetch the value */
    assert_int_equal(finish(2), 1);
}

static void test_a_value_arrives_that_takes_longer_than_a_stream_lasts(void **state)
{
    (void)state;
    begin(2, MBIT / 4);
    put(0, NULL, NULL);
    bruit_sim_run(trial.sim, 60 * S);
    trial.has_ended = true;
    assert_int_equal(finish(2), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_8_mib_are_handed_over_at_3_mbit),
        cmocka_unit_test(test_an_answer_may_take_longer_than_the_pause_before_a_repetition),
        cmocka_unit_test(test_a_holder_is_not_sent_copy_after_copy),
        cmocka_unit_test(test_a_value_arrives_that_takes_longer_than_a_stream_lasts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
