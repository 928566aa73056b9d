/* Members with TLS and without UDP: links carry what would each cost a handshake, and hide no failure. */
#include "engine/engine.h"
#include "engine/tls_cluster.h"

#include <bruit/event.h>

#define S BRUIT_SECOND
#define COUNT 5

static bool drops_all(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)world, (void)from, (void)to, (void)packet;
    return false;
}

/* Only syncs open connections after this. They would also repair what the links lose, so there are none. */
static void close_udp(void)
{
    bruit_config_standard_modules(&w->config);
    w->config.push_pull_interval = 0;
    cluster(COUNT, BRUIT_TLS_REQUIRE);
    w->passes = drops_all;
    world_run(w, 20 * S);
}

static void send_event(uint32_t node)
{
    assert_int_equal(bruit_user_event(w->nodes[node].engine, bruit_text("e"), bruit_text(""), false, w->now), 0);
    world_settle(w, node);
}

static void expect_events(size_t count)
{
    for (uint32_t node = 0; node < COUNT; node++)
        assert_int_equal(world_events(w, node, BRUIT_EVENT_USER, NULL, 0), count);
}

static uint32_t count_data_links(void)
{
    struct bruit_link link;
    uint32_t count = 0;
    for (uint32_t node = 0; node < COUNT; node++)
        for (size_t i = 0; bruit_link_get(w->nodes[node].engine, i, &link); i++)
            count += !link.is_watch;
    return count;
}

/* On streams, each member would dial for each probe, and several times for each event. */
static void test_messages_probes_and_greetings_open_no_connection(void **state)
{
    (void)state;
    close_udp();
    uint64_t before = w->connections;
    for (uint32_t i = 0; i < 30; i++) {
        send_event(i % COUNT);
        world_run(w, S);
        expect_events(i + 1);
    }
    assert_in_range(w->connections - before, 0, COUNT);
    expect_nobody(COUNT, BRUIT_CHANGE_SUSPECTED);
}

static void test_the_links_end_when_datagrams_pass_again(void **state)
{
    (void)state;
    close_udp();
    assert_int_equal(count_data_links(), COUNT * (COUNT - 1));
    w->passes = NULL;
    world_run(w, 40 * S);
    assert_int_equal(count_data_links(), 0);
}

static void test_a_firewall_that_forgets_the_links_costs_no_message_and_no_member(void **state)
{
    (void)state;
    close_udp();
    world_forget_lines(w, 1, true, true);
    send_event(1);
    world_run(w, 8 * S);
    expect_events(1);
    expect_nobody(COUNT, BRUIT_CHANGE_SUSPECTED);
}

/* Its links stay up, so only their silence can tell. */
static void test_a_member_that_hangs_is_suspected_at_the_next_probe(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_OFF;
    close_udp();
    world_pause(w, 2);
    assert_true(world_wait_state(w, 0, 2, BRUIT_SUSPECT, 2 * COUNT * S));
    assert_true(world_wait_state(w, 0, 2, BRUIT_DEAD, 60 * S));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_messages_probes_and_greetings_open_no_connection),
        TEST(test_the_links_end_when_datagrams_pass_again),
        TEST(test_a_firewall_that_forgets_the_links_costs_no_message_and_no_member),
        TEST(test_a_member_that_hangs_is_suspected_at_the_next_probe),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
