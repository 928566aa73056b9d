/*
 * The program of n0 takes no events for a while, and their queue is full. Whatever happens meanwhile, it is told when
 * it takes events again, although nothing else happens then. Nobody polls, so an event that is lost hangs a program.
 */
#include "engine/engine.h"
#include "support/world.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define S BRUIT_SECOND

static struct world *w;
static struct bruit_engine *engine, *other;
static uint32_t request;

static int set_up(void **state)
{
    (void)state;
    w = world_new(1);
    bruit_config_standard_modules(&w->config);
    w->config.watch = BRUIT_WATCH_ON;
    world_cluster(w, 3);
    world_run(w, 5 * S);
    engine = w->nodes[0].engine;
    other = w->nodes[1].engine;
    w->nodes[0].event_count = 0;
    w->nodes[0].takes_no_events = true;
    /* Events of members have some more places. */
    while (br_event_push(engine, &(struct bruit_event){.type = BRUIT_EVENT_CONFLICT}) == 0 ||
           br_event_push(engine, &(struct bruit_event){.type = BRUIT_EVENT_STATUS}) == 0)
        continue;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static void catch_up_after(bruit_time pause, bruit_time patience)
{
    for (uint32_t node = 0; node < w->count; node++)
        world_settle(w, node);
    world_run(w, pause);
    w->nodes[0].takes_no_events = false;
    world_settle(w, 0);
    world_run(w, patience);
}

static void expect_once(uint32_t type, int error)
{
    assert_int_equal(world_events(w, 0, type, NULL, 0), 1);
    assert_int_equal(world_last_event(w, 0, type)->error, error);
}

static void test_a_direct_message(void **state)
{
    struct bruit_direct_message message;
    (void)state;
    assert_int_equal(bruit_direct_listen(engine, true, w->now), 0);
    assert_int_equal(bruit_direct_send(other, bruit_text("n0"), bruit_text("hello"), 60 * S, &request, w->now), 0);
    catch_up_after(2 * S, S);
    expect_once(BRUIT_EVENT_DIRECT, 0);
    assert_true(bruit_direct_next(engine, &message, w->now));
}

static void test_the_end_of_a_direct_call(void **state)
{
    (void)state;
    assert_int_equal(bruit_direct_send(engine, bruit_text("n1"), bruit_text("hello"), 60 * S, &request, w->now), 0);
    catch_up_after(2 * S, S);
    expect_once(BRUIT_EVENT_DIRECT_DONE, BRUIT_EREFUSED);
}

static void test_messages_of_topics(void **state)
{
    struct bruit_topic_reader reader;
    (void)state;
    assert_int_equal(bruit_topic_subscribe(engine, &reader, bruit_text(""), 0, w->now), 0);
    assert_int_equal(bruit_topic_check(engine, bruit_text("checked"), true, w->now), 0);
    assert_int_equal(bruit_topic_publish(other, bruit_text("plain"), bruit_text("a"), w->now), 0);
    assert_int_equal(bruit_topic_publish(other, bruit_text("checked"), bruit_text("b"), w->now), 0);
    catch_up_after(2 * S, S);
    expect_once(BRUIT_EVENT_TOPIC, 0);
    expect_once(BRUIT_EVENT_TOPIC_UNCHECKED, 0);
}

static void test_a_write_and_its_result(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2};
    struct bruit_kv_change change;
    (void)state;
    assert_true(bruit_kv_next_change(engine, 0, bruit_text(""), &change));
    assert_int_equal(bruit_kv_put(engine, bruit_text("key"), bruit_text("value"), &how, &request, w->now), 0);
    catch_up_after(8 * S, S); /* beyond the timeout of the request, which has succeeded before */
    expect_once(BRUIT_EVENT_KV_CHANGED, 0);
    expect_once(BRUIT_EVENT_KV_DONE, 0);
}

static void test_a_change_of_services(void **state)
{
    struct bruit_service service = {.struct_size = sizeof service, .id = "web", .name = "web", .port = 80};
    struct bruit_bytes member;
    (void)state;
    while (bruit_service_next_change(engine, &member))
        continue;
    assert_int_equal(bruit_service_put(other, &service, w->now), 0);
    catch_up_after(2 * S, S);
    expect_once(BRUIT_EVENT_SERVICE_CHANGED, 0);
}

static void test_members_that_come_and_go(void **state)
{
    (void)state;
    assert_int_equal(world_start(w, world_add(w)), 0);
    assert_int_equal(world_join(w, 3, 1), 0);
    assert_int_equal(bruit_set_meta(other, bruit_text("new"), w->now), 0);
    world_leave(w, 2, 5 * S);
    catch_up_after(20 * S, 16 * S);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_STATUS, "n1", BRUIT_MEMBER_UPDATE), 1);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_STATUS, "n2", BRUIT_MEMBER_LEAVE), 1);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_STATUS, "n3", BRUIT_MEMBER_JOIN), 1);
}

static void test_a_cut_and_the_results_of_requests(void **state)
{
    (void)state;
    assert_int_equal(bruit_set_meta(engine, bruit_text("new"), w->now), 0);
    assert_int_equal(bruit_force_leave(engine, bruit_text("nobody"), false, &request, w->now), 0);
    assert_int_equal(world_join(w, 0, 1), 0);
    world_run(w, 3 * S);
    world_partition(w, 1, true);
    catch_up_after(20 * S, 0);
    expect_once(BRUIT_EVENT_META_DONE, 0);
    expect_once(BRUIT_EVENT_FORCE_LEAVE, 0);
    expect_once(BRUIT_EVENT_JOIN_DONE, 0);
    expect_once(BRUIT_EVENT_CUT_OFF, 0);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_direct_message),
        TEST(test_the_end_of_a_direct_call),
        TEST(test_messages_of_topics),
        TEST(test_a_write_and_its_result),
        TEST(test_a_change_of_services),
        TEST(test_members_that_come_and_go),
        TEST(test_a_cut_and_the_results_of_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
