/*
 * The rules of module/search.h and module/host.h, as a module sees them: obstacles, seeds without an answer, the
 * census, storms of joins, and our name at another address.
 */
#include "engine/recorder.h"
#include "module/search.h"

#define RETRY (30 * S)

static unsigned answered_rounds;

static void note_news(void *self, enum br_search_news news)
{
    (void)self;
    answered_rounds += news == BR_SEARCH_ANSWERED;
}

static bool is_never_given_up(const struct bruit_engine *asker, const struct bruit_addr *addr)
{
    (void)asker;
    (void)addr;
    return false;
}

/* Begins to join 10.8.0.NUMBER. */
static struct world_line *dial_seed(uint8_t number)
{
    struct bruit_join_target target = {.addr = address_of(number)};
    assert_int_equal(bruit_join(engine, &target, 1, 0, &(uint32_t){0}, w->now), 0);
    world_settle(w, 0);
    return world_line_to(w, &target.addr);
}

static void fail_seed(uint8_t number, bool opens, int error)
{
    struct world_line *line = dial_seed(number);
    if (opens)
        world_line_opened(w, line);
    world_line_close(w, line, error);
}

/* Answers the newest open connection with these entries. */
static void answer_with(const struct br_entry *entries, size_t count)
{
    static uint8_t buffer[30000];
    static struct peer_answer request;
    (void)newest_line();
    size_t size = peer_write_state(buffer, sizeof buffer, false, entries, count, br_bytes(NULL, 0));
    assert_true(peer_serve(peer, br_bytes(buffer, size), &request));
}

/* ---- obstacles ---- */

static void expect_obstacle(bruit_time lasts, bool is_certain, const char *why)
{
    struct br_obstacle obstacle = br_host_obstacle(host);
    assert_int_equal(obstacle.until, w->now + lasts);
    assert_int_equal(obstacle.is_certain, is_certain);
    assert_int_equal(obstacle.why.size, strlen(why));
    assert_memory_equal(obstacle.why.data, why, obstacle.why.size);
}

#define CLOSES "the seed 10.8.0.1:7946 refuses it (it closes the connection: check the label and the key)"

static void test_a_seed_that_refuses_us_is_an_obstacle_for_two_rounds_and_a_silent_one_is_none(void **state)
{
    (void)state;
    begin();
    fail_seed(1, false, BRUIT_EREFUSED);
    fail_seed(1, true, BRUIT_ETIMEOUT);
    assert_int_equal(br_host_obstacle(host).until, 0);
    fail_seed(1, true, BRUIT_ERESET);
    expect_obstacle(w->config.stream_timeout + 30 * S + 2 * RETRY, true, CLOSES);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_SILENT);

    fail_seed(2, false, BRUIT_EREFUSED);
    assert_true(br_host_obstacle(host).is_certain);
    pass(RETRY);
    fail_seed(1, false, BRUIT_EREFUSED); /* its silence does not take the refusal back */
    expect_obstacle(w->config.stream_timeout + 30 * S + 2 * RETRY, true, CLOSES);
    (void)dial_seed(1);
    answer_with(NULL, 0);
    expect_obstacle(0, false, "");
}

static void test_the_holder_of_our_name_is_no_seed_that_could_refuse_us(void **state)
{
    (void)state;
    begin();
    struct bruit_addr holder = address_of(1);
    br_name_claimed(engine, &holder);
    world_settle(w, 0);
    struct world_line *line = world_line_to(w, &holder);
    world_line_opened(w, line);
    world_line_close(w, line, BRUIT_ERESET);
    assert_int_equal(br_host_obstacle(host).until, 0);
}

static void test_an_obstacle_repeats_what_the_seed_has_said(void **state)
{
    (void)state;
    begin();
    static const uint8_t refusal[] = {BR_ERR, 0x81, 0xa5, 'E', 'r', 'r', 'o', 'r', 0xa2, 'n', 'o'};
    static struct peer_answer request;
    peer->addr = dial_seed(1)->to;
    assert_true(peer_serve(peer, br_bytes(refusal, sizeof refusal), &request));
    expect_obstacle(100 * S, true, "the seed 10.8.0.1:7946 refuses it (no)");
}

static void test_the_ninth_obstacle_replaces_the_one_that_ends_first(void **state)
{
    (void)state;
    begin();
    for (uint8_t seed = 1; seed <= 9; seed++, pass(S))
        fail_seed(seed, true, BRUIT_ERESET);
    for (uint8_t seed = 9; seed >= 2; seed--) {
        assert_true(br_host_obstacle(host).is_certain);
        (void)dial_seed(seed);
        answer_with(NULL, 0);
    }
    assert_false(br_host_obstacle(host).is_certain);
}

static void note_lookup(const char *seed, enum bruit_lookup outcome)
{
    world_run(w, S);
    bruit_seeds_note_lookup(engine, bruit_text(seed), outcome, w->now);
}

static void test_a_lookup_is_an_obstacle_until_250_ms_after_its_answer_and_only_the_first_from_its_beginning(
    void **state)
{
    (void)state;
    begin();
    note_lookup("a", BRUIT_LOOKUP_BEGUN);
    expect_obstacle(300 * S + 2 * RETRY, false, "the lookup of the seed a gets no answer");
    note_lookup("a", BRUIT_LOOKUP_ANSWERED);
    expect_obstacle(250 * MS, false, "the lookup of the seed a gets no answer");
    note_lookup("a", BRUIT_LOOKUP_BEGUN);
    assert_true(br_host_obstacle(host).until < w->now);

    note_lookup("b", BRUIT_LOOKUP_UNANSWERED);
    note_lookup("c", BRUIT_LOOKUP_UNANSWERED);
    note_lookup("c", BRUIT_LOOKUP_ANSWERED);
    expect_obstacle(298 * S + 2 * RETRY, true, "the lookup of the seed b gets no answer");
}

/* ---- seeds without an answer ---- */

static void test_a_seed_counts_by_its_last_result_until_it_answers_or_becomes_a_member(void **state)
{
    (void)state;
    begin();
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_NONE);
    fail_seed(1, false, BRUIT_ETIMEOUT);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_SILENT);
    fail_seed(1, false, BRUIT_EREFUSED);
    pass(3600 * S); /* without rounds, the last result stands */
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_DOWN);
    fail_seed(2, true, BRUIT_ETIMEOUT);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_SILENT);
    (void)dial_seed(2);
    answer_with(NULL, 0);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_DOWN);
    announce_as(1, 1, 0, CAPABILITY);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_NONE);
    fail_seed(1, false, BRUIT_ETIMEOUT);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_NONE);
}

static void test_seeds_that_are_down_do_not_crowd_out_a_silent_one(void **state)
{
    (void)state;
    begin();
    fail_seed(1, false, BRUIT_ETIMEOUT);
    for (uint8_t seed = 2; seed < 20; seed++)
        fail_seed(seed, false, BRUIT_EREFUSED);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_SILENT);
}

static void test_a_seed_that_we_no_longer_keep_counts_for_two_rounds(void **state)
{
    (void)state;
    begin();
    struct bruit_seed seed = {.addr = address_of(1)};
    assert_int_equal(bruit_seeds_set(engine, &seed, 1, 0, w->now), 0);
    while (world_line_to(w, &seed.addr) == NULL)
        pass(100 * MS);
    world_line_close(w, world_line_to(w, &seed.addr), BRUIT_EREFUSED);
    announce(2, 0);
    seed.addr.ip[3] = 2;
    assert_int_equal(bruit_seeds_set(engine, &seed, 1, 0, w->now), 0);
    pass(100 * S - 1);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_DOWN);
    pass(1);
    assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_NONE);
}

/* ---- the census ---- */

static uint32_t seqs[256]; /* by the number of the member */

static unsigned census_round(void)
{
    struct br_ping ping;
    unsigned count = 0;
    peer_hear_at(peer, NULL);
    br_host_census_round(host);
    world_settle(w, 0);
    peer_hear_at(peer, NULL);
    const struct peer_leaf *leaf;
    for (size_t at = 0; (leaf = peer_next(peer, BR_PING, &at)) != NULL; count++) {
        assert_int_equal(br_ping_decode(&ping, leaf->body), 0);
        seqs[leaf->to.ip[3]] = ping.seq;
    }
    return count;
}

static void ack_census(uint8_t number, uint8_t capabilities)
{
    ack_as(number, (struct br_ack){.seq = seqs[number], .capabilities = capabilities});
}

/* A Serf agent lists members without their capabilities, before or after our join there has failed. */
static void test_a_seed_that_is_a_member_only_by_hearsay_counts_until_it_answers(void **state)
{
    (void)state;
    begin();
    for (uint8_t seed = 1; seed <= 2; seed++) {
        if (seed == 1)
            fail_seed(seed, false, BRUIT_EREFUSED);
        announce(seed, 0);
        if (seed == 2)
            fail_seed(seed, false, BRUIT_EREFUSED);
        assert_int_equal(census_round(), 1);
        assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_DOWN);
        ack_census(seed, 0);
        assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_NONE);
        fail_seed(seed, false, BRUIT_ETIMEOUT);
        assert_int_equal(br_host_unheard(host, is_never_given_up), BR_UNHEARD_NONE);
    }
}

static void test_a_round_of_the_census_pings_64_members_and_the_next_goes_on_from_there(void **state)
{
    (void)state;
    begin();
    memset(seqs, 0, sizeof seqs);
    for (unsigned number = 1; number <= 100; number++)
        announce(number, 0);
    assert_int_equal(census_round(), 64);
    assert_int_equal(census_round(), 64);
    for (uint8_t number = 1; number <= 100; number++) {
        assert_false(br_host_census_is_complete(host));
        ack_census(number, 0);
    }
    assert_true(br_host_census_is_complete(host));
    assert_int_equal(census_round(), 0);
    br_host_census_end(host);
    assert_false(br_host_census_is_complete(host));
}

static void test_the_census_tells_when_a_round_is_answered_and_syncs_with_the_first_peer(void **state)
{
    (void)state;
    begin();
    br_host_follow_search(host, note_news);
    for (unsigned number = 1; number <= 4; number++)
        announce(number, 0);
    peer_dead(peer, "m4", 1, "p");
    assert_int_equal(peer_send(peer), 0);
    assert_int_equal(census_round(), 3);
    assert_int_equal(census_round(), 3);
    uint64_t connections = w->connections;
    ack_census(1, 0);
    ack_census(1, 0);
    assert_int_equal(w->connections, connections);
    ack_census(2, 128);
    assert_true(answered_rounds == 0 && w->connections == connections + 1);
    ack_census(3, 128);
    assert_true(answered_rounds == 1 && w->connections == connections + 1);
}

/* ---- joins ---- */

/* By a module without a capability, as status is. */
static void broadcast_join(void)
{
    br_host_broadcast_join(plain_host, bruit_text("joined"));
}

static enum br_join_kind kind_of_join(uint32_t life)
{
    struct br_alive alive = peer_other(peer, "new", 250, 1);
    alive.life = life;
    return br_joins_classify(engine, &alive);
}

static void test_from_32_members_on_partial_syncs_follow_joins_and_a_storm_fills_at_most_128_places(void **state)
{
    (void)state;
    begin();
    unsigned number = 1;
    for (; number < 31; number++, pass(S))
        announce(number, number <= BR_PARTIAL_SERF_MAX ? 0 : BR_TRAIT_LINKS);
    assert_int_equal(kind_of_join(BR_TRAIT_LINKS), BR_JOIN_PLAIN);
    announce(number++, BR_TRAIT_LINKS);
    assert_int_not_equal(br_sync_deadline(&engine->sync), BRUIT_NEVER);
    assert_int_equal(kind_of_join(BR_TRAIT_LINKS), BR_JOIN_CALM);
    assert_int_equal(kind_of_join(0), BR_JOIN_PLAIN);
    announce(number++, BR_TRAIT_LINKS);
    assert_int_equal(br_sync_deadline(&engine->sync), BRUIT_NEVER);
    br_host_member_returned(host); /* it may have missed events, which only a full sync brings */
    announce(number++, BR_TRAIT_LINKS);
    assert_int_not_equal(br_sync_deadline(&engine->sync), BRUIT_NEVER);

    while (engine->gossip.join_count < 127)
        announce(number++, BR_TRAIT_LINKS);
    assert_int_equal(kind_of_join(BR_TRAIT_LINKS), BR_JOIN_STORM);
    announce(number++, BR_TRAIT_LINKS);
    assert_int_equal(kind_of_join(BR_TRAIT_LINKS), BR_JOIN_DROPPED);
    while (number < 200)
        announce(number++, BR_TRAIT_LINKS);
    assert_true(engine->gossip.join_count == 128 && br_host_slowness(host) == 2);

    for (int i = 0; i < 200; i++)
        broadcast_join();
    assert_true(br_broadcast_count(&engine->broadcast, 0) == 128 && engine->gossip.modules_wait);
    assert_false(br_broadcast_has_untold(&engine->broadcast)); /* they have one round left */

    announce(number, 0); /* one older member too many */
    assert_int_equal(kind_of_join(BR_TRAIT_LINKS), BR_JOIN_PLAIN);
    broadcast_join();
    assert_true(br_broadcast_has_untold(&engine->broadcast));
}

static void test_outside_a_storm_what_goes_with_a_join_is_a_plain_broadcast(void **state)
{
    (void)state;
    begin();
    for (unsigned number = 1; number < 40; number++, pass(S))
        announce(number, BR_TRAIT_LINKS);
    broadcast_join();
    assert_true(br_broadcast_has_untold(&engine->broadcast));
}

/* ---- our name elsewhere ---- */

/* The next sync begins exactly after `pause`. Its answer lists our name at another address, unless `state` is -1. */
static void answer_sync_after(bruit_time pause, int state)
{
    uint64_t connections = w->connections;
    world_run(w, pause - 1);
    assert_int_equal(w->connections, connections);
    world_run(w, 1);
    assert_int_equal(w->connections, connections + 1);
    struct br_entry listed[] = {peer_entry(peer, "m1", 1, 1, BR_ENTRY_ALIVE),
                                peer_entry(peer, "n0", 99, 0, (uint8_t)state)};
    answer_with(listed, state >= 0 ? 2 : 1);
}

static void test_a_member_whose_name_is_held_syncs_again_until_three_answers_in_a_row_show_it_free(void **state)
{
    (void)state;
    begin();
    struct br_entry listed[] = {peer_entry(peer, "m1", 1, 1, BR_ENTRY_ALIVE),
                                peer_entry(peer, "n0", 99, 0, BR_ENTRY_DEAD)};
    engine->core.config.early_sync_budget = 0;
    (void)dial_seed(1);
    answer_with(listed, 2);
    assert_true(br_host_is_name_held(host));
    size_t lines = world_traced(w, 0, "10.8.0.99");
    answer_sync_after(S, BR_ENTRY_DEAD);
    assert_int_equal(world_traced(w, 0, "10.8.0.99"), lines + 1); /* the first may have just lost it to us */
    answer_sync_after(S, BR_ENTRY_DEAD);
    assert_int_equal(world_traced(w, 0, "10.8.0.99"), lines + 1);
    answer_sync_after(S, -1);
    answer_sync_after(S, BR_ENTRY_LEFT);
    answer_sync_after(S, BR_ENTRY_DEAD);
    assert_int_equal(world_traced(w, 0, "10.8.0.99"), lines + 2);
    bruit_time waited = 5 * S;
    for (int answers = 0; answers < 3; answers++, waited += waited / 4) {
        assert_true(br_host_is_name_held(host));
        answer_sync_after(waited / 4, -1);
    }
    assert_false(br_host_is_name_held(host));
}

static void test_a_new_address_is_advertised_with_its_port_and_told_to_the_program(void **state)
{
    (void)state;
    begin();
    struct bruit_addr addr = {.size = 16, .ip = {0xfd, [15] = 1}, .port = 7000};
    struct bruit_member self;
    announce(1, 0);
    world_run(w, 7 * MS);
    assert_int_equal(bruit_set_address(engine, &addr, w->now), 0);
    assert_int_equal(bruit_deadline(engine), w->now);
    assert_int_equal(bruit_member_get(engine, bruit_member_self(engine), &self), 0);
    assert_true(self.addr.size == 16 && self.addr.port == 7000 && bruit_host_config(host)->advertise.port == 7000);
    world_settle(w, 0);
    assert_int_equal(world_events(w, 0, BRUIT_EVENT_MEMBER, "n0", BRUIT_CHANGE_UPDATED), 1);
}

static void test_each_seed_that_refuses_us_counts_once_and_only_while_it_is_an_obstacle(void **state)
{
    (void)state;
    begin();
    assert_int_equal(br_search_refusal_count(engine), 0);
    note_lookup("a", BRUIT_LOOKUP_UNANSWERED);
    fail_seed(1, true, BRUIT_ERESET);
    fail_seed(1, true, BRUIT_ERESET);
    fail_seed(2, false, BRUIT_EREFUSED);
    pass(S);
    fail_seed(3, true, BRUIT_ERESET);
    assert_int_equal(br_search_refusal_count(engine), 2);
    pass(99 * S);
    assert_int_equal(br_search_refusal_count(engine), 1);
}

static void test_nothing_arrives_while_our_host_lacks_the_address(void **state)
{
    (void)state;
    begin();
    bruit_address_present(engine, false, w->now);
    assert_int_equal(br_reception_of(engine), BR_RECEPTION_ADDRESS_GONE);
    bruit_address_present(engine, true, w->now);
    assert_int_equal(br_reception_of(engine), BR_RECEPTION_NORMAL);
}

/* A new incarnation would outbid our goodbye. */
static void test_our_address_in_its_other_form_is_taken_over_unless_we_leave(void **state)
{
    uint8_t mapped[16] = {[10] = 0xff, 0xff};
    (void)state;
    w->config.gossip_interval = 0; /* so the leave lasts */
    begin();
    announce(1, 0);
    memcpy(mapped + 12, w->nodes[0].addr.ip, 4);
    struct br_entry listed[] = {peer_entry(peer, "m1", 1, 1, BR_ENTRY_ALIVE),
                                peer_entry(peer, "n0", 0, 0, BR_ENTRY_ALIVE)};
    listed[1].alive.addr = br_bytes(mapped, sizeof mapped);
    (void)dial_seed(1);
    answer_with(listed, 2);
    assert_int_equal(bruit_host_config(host)->advertise.size, 16);
    listed[1].alive.addr = br_bytes(mapped + 12, 4);
    (void)dial_seed(1);
    world_leave(w, 0, 5 * S);
    answer_with(listed, 2);
    assert_int_equal(bruit_host_config(host)->advertise.size, 16);
    assert_int_equal(world_state(w, 0, 0), BRUIT_LEFT);
}

static void test_in_a_storm_a_message_that_fills_a_datagram_has_one_round_like_any_other(void **state)
{
    static const uint8_t message[2000] = {0xf0};
    (void)state;
    begin();
    for (unsigned number = 1; number < 200; number++)
        announce(number, BR_TRAIT_LINKS);
    br_host_broadcast_join(plain_host, br_bytes(message, br_carry_room(engine)));
    assert_true(br_broadcast_count(&engine->broadcast, 0) == 1 && !br_broadcast_has_untold(&engine->broadcast));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_seed_that_refuses_us_is_an_obstacle_for_two_rounds_and_a_silent_one_is_none),
        TEST(test_the_holder_of_our_name_is_no_seed_that_could_refuse_us),
        TEST(test_an_obstacle_repeats_what_the_seed_has_said),
        TEST(test_the_ninth_obstacle_replaces_the_one_that_ends_first),
        TEST(test_a_lookup_is_an_obstacle_until_250_ms_after_its_answer_and_only_the_first_from_its_beginning),
        TEST(test_a_seed_counts_by_its_last_result_until_it_answers_or_becomes_a_member),
        TEST(test_seeds_that_are_down_do_not_crowd_out_a_silent_one),
        TEST(test_a_seed_that_we_no_longer_keep_counts_for_two_rounds),
        TEST(test_a_seed_that_is_a_member_only_by_hearsay_counts_until_it_answers),
        TEST(test_a_round_of_the_census_pings_64_members_and_the_next_goes_on_from_there),
        TEST(test_the_census_tells_when_a_round_is_answered_and_syncs_with_the_first_peer),
        TEST(test_from_32_members_on_partial_syncs_follow_joins_and_a_storm_fills_at_most_128_places),
        TEST(test_outside_a_storm_what_goes_with_a_join_is_a_plain_broadcast),
        TEST(test_a_member_whose_name_is_held_syncs_again_until_three_answers_in_a_row_show_it_free),
        TEST(test_a_new_address_is_advertised_with_its_port_and_told_to_the_program),
        TEST(test_each_seed_that_refuses_us_counts_once_and_only_while_it_is_an_obstacle),
        TEST(test_nothing_arrives_while_our_host_lacks_the_address),
        TEST(test_our_address_in_its_other_form_is_taken_over_unless_we_leave),
        TEST(test_in_a_storm_a_message_that_fills_a_datagram_has_one_round_like_any_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
