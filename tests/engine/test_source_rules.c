/* A member without a secret keeps to private addresses: <bruit/sources.h>. */
#include "codec/addr.h"
#include "engine/recorder.h"

static const struct bruit_addr stranger = {.size = 4, .ip = {198, 51, 100, 9}, .port = 7946};
static char why[200];

static int limit(struct bruit_sources sources)
{
    return bruit_sources_limit(engine, &sources, why, sizeof why);
}

static void begin_limited(struct bruit_sources sources)
{
    begin();
    assert_int_equal(limit(sources), 0);
}

static bool answers_ping(struct bruit_addr from, struct bruit_addr answer_to)
{
    peer->from = from;
    peer->addr = answer_to;
    peer_ping(peer, ++peer->seq, "n0");
    say();
    peer_hear(peer);
    return peer_heard_ack(peer, peer->seq);
}

static void test_a_datagram_from_a_public_address_is_dropped_and_logged_once_a_minute(void **state)
{
    (void)state;
    begin_limited((struct bruit_sources){0});
    assert_true(answers_ping(address_of(1), address_of(1)));
    assert_false(answers_ping(stranger, address_of(1)));
    pass(59 * S);
    assert_false(answers_ping(stranger, address_of(1)));
    assert_int_equal(world_traced(w, 0, "Refused the address 198.51.100.9: "), 1);
    pass(S);
    assert_false(answers_ping(stranger, address_of(1)));
    assert_int_equal(world_traced(w, 0, "Refused the address 198.51.100.9: "), 2);
    assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_PUBLIC_ADDRESS], 3);
}

/* A ping says where its ack shall go, and the ack could carry news of the cluster. */
static void test_no_datagram_goes_to_a_public_address(void **state)
{
    (void)state;
    begin_limited((struct bruit_sources){0});
    assert_false(answers_ping(address_of(1), stranger));
}

static void test_a_stream_from_a_public_address_gets_the_ways_out_and_no_state(void **state)
{
    (void)state;
    struct peer_answer answer;
    begin_limited((struct bruit_sources){0});
    struct br_entry entry = peer_entry(peer, "m1", 1, 1, BRUIT_ALIVE);
    peer->addr = peer->from = stranger;
    peer_sync(peer, true, &entry, 1, &answer);
    assert_int_equal(answer.type, BR_ERR);
    assert_string_equal(answer.text, bruit_drop_text(BRUIT_DROP_PUBLIC_ADDRESS));
    assert_true(answer.closed);
    assert_int_equal(slot_of(1), 0);
}

static void test_a_stranger_pushes_no_stream_of_a_member_out(void **state)
{
    (void)state;
    uint32_t number;
    struct bruit_addr member = address_of(1);
    w->config.streams_max = 1;
    begin_limited((struct bruit_sources){0});
    int slow = world_dial(w, 0, &member);
    pass(2 * S);
    assert_int_equal(bruit_stream_accepted(engine, &stranger, &number, w->now), BRUIT_EFULL);
    world_settle(w, 0);
    assert_true(w->lines[slow].is_open[0] || w->lines[slow].is_open[1]);
    assert_int_equal(engine->streams.theirs, 1);
}

static void test_a_stranger_keeps_no_stream_of_a_member_out(void **state)
{
    (void)state;
    uint32_t number;
    struct bruit_addr member = address_of(1);
    w->config.streams_max = 1;
    begin_limited((struct bruit_sources){0});
    (void)world_dial(w, 0, &stranger);
    world_settle(w, 0);
    assert_int_equal(engine->streams.theirs, 1);
    assert_int_equal(bruit_stream_accepted(engine, &member, &number, w->now), 0);
}

static void test_a_join_dials_no_public_address(void **state)
{
    (void)state;
    begin_limited((struct bruit_sources){0});
    assert_int_equal(bruit_join(engine, &(struct bruit_join_target){.addr = stranger}, 1, 0, &(uint32_t){0}, w->now),
                     0);
    world_settle(w, 0);
    assert_null(world_line_to(w, &stranger));
    assert_non_null(world_last_event(w, 0, BRUIT_EVENT_JOIN_DONE));
}

static void test_a_member_that_advertises_a_public_address_is_not_listed(void **state)
{
    (void)state;
    begin_limited((struct bruit_sources){0});
    struct br_alive alive = peer_other(peer, "m1", 1, 1);
    alive.addr = br_addr_ip(&stranger);
    peer_add_alive(peer, &alive);
    say();
    assert_int_equal(slot_of(1), 0);
    announce(1, 0);
    assert_int_not_equal(slot_of(1), 0);
}

static bool is_stranger_ours(void *context, const struct bruit_addr *addr)
{
    (void)context;
    return br_addr_same_host(addr, &stranger);
}

static void test_the_hosts_own_address_and_an_opened_range_are_served(void **state)
{
    (void)state;
    struct bruit_addr opened = {.size = 4, .ip = {203, 0, 113, 5}, .port = 7946}, other = stranger;
    other.ip[3]++;
    begin_limited((struct bruit_sources){.open_to = "203.0.113.0/24", .is_own = is_stranger_ours});
    assert_true(answers_ping(stranger, stranger));
    assert_true(answers_ping(opened, opened));
    assert_false(answers_ping(other, other));
}

static void test_cidrs_replace_the_private_ranges(void **state)
{
    (void)state;
    struct peer_answer answer;
    static const struct bruit_cidr cidrs[] = {{{10, 0}, 4, 16}, {{198, 51, 100}, 4, 24}};
    w->config.cidrs = cidrs;
    w->config.cidr_count = 2;
    begin_limited((struct bruit_sources){0});
    peer_sync(peer, true, NULL, 0, &answer);
    assert_string_equal(answer.text, bruit_drop_text(BRUIT_DROP_NOT_ALLOWED));
    assert_false(answers_ping(address_of(1), address_of(1)));
    assert_true(answers_ping(stranger, stranger));
}

static void test_a_key_lifts_the_rule_from_the_moment_that_it_is_installed(void **state)
{
    (void)state;
    begin_limited((struct bruit_sources){0});
    assert_false(bruit_sources_admit(engine, &stranger));
    assert_int_equal(bruit_key_add(engine, bruit_text("0123456789abcdef")), 0);
    assert_true(bruit_sources_admit(engine, &stranger));
}

static void test_a_key_that_is_not_demanded_is_no_secret(void **state)
{
    (void)state;
    w->config.verify_incoming = false;
    begin_limited((struct bruit_sources){0});
    assert_int_equal(bruit_key_add(engine, bruit_text("0123456789abcdef")), 0);
    assert_false(bruit_sources_admit(engine, &stranger));
}

static int start_at_public_address(struct bruit_sources sources, size_t key_count)
{
    const struct bruit_bytes key = bruit_text("0123456789abcdef");
    uint32_t node = world_add(w);
    w->nodes[node].config.advertise = stranger;
    w->nodes[node].config.keys = &key;
    w->nodes[node].config.key_count = key_count;
    assert_int_equal(world_start(w, node), 0);
    engine = w->nodes[node].engine;
    return limit(sources);
}

static void test_a_public_address_is_advertised_only_with_a_secret_or_in_an_opened_range(void **state)
{
    (void)state;
    begin();
    assert_int_equal(start_at_public_address((struct bruit_sources){.is_own = is_stranger_ours}, 0), BRUIT_EINVAL);
    assert_true(strstr(why, "gossip key") < strstr(why, "BRUIT_OPEN_TO"));
    assert_int_equal(start_at_public_address((struct bruit_sources){.open_to = "203.0.113.0/24"}, 0), BRUIT_EINVAL);
    assert_int_equal(start_at_public_address((struct bruit_sources){.variable = "198.51.100.0/24"}, 0), 0);
    assert_int_equal(start_at_public_address((struct bruit_sources){0}, 1), 0);
    assert_int_equal(start_at_public_address((struct bruit_sources){.expects_tls = true}, 0), 0);
    assert_false(bruit_sources_admit(engine, &stranger)); /* until TLS is really required */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_datagram_from_a_public_address_is_dropped_and_logged_once_a_minute),
        TEST(test_no_datagram_goes_to_a_public_address),
        TEST(test_a_stream_from_a_public_address_gets_the_ways_out_and_no_state),
        TEST(test_a_stranger_pushes_no_stream_of_a_member_out),
        TEST(test_a_stranger_keeps_no_stream_of_a_member_out),
        TEST(test_a_join_dials_no_public_address),
        TEST(test_a_member_that_advertises_a_public_address_is_not_listed),
        TEST(test_the_hosts_own_address_and_an_opened_range_are_served),
        TEST(test_cidrs_replace_the_private_ranges),
        TEST(test_a_key_lifts_the_rule_from_the_moment_that_it_is_installed),
        TEST(test_a_key_that_is_not_demanded_is_no_secret),
        TEST(test_a_public_address_is_advertised_only_with_a_secret_or_in_an_opened_range),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
