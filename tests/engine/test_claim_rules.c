/* What the engine keeps, and tells its modules, of capabilities, lives and causes (docs/spec/wire/watch.md). */
#include "engine/recorder.h"

#define CRASHED br_cause_make(BRUIT_CAUSE_CRASHED, BRUIT_EVIDENCE_WITNESSED)

static uint8_t capabilities_of(unsigned number)
{
    return engine->core.view.capabilities[slot_of(number)];
}

static uint8_t cause_of(unsigned number)
{
    return engine->core.view.cause[slot_of(number)];
}

static int state_of(unsigned number)
{
    return world_state_of(w, 0, name_of(number));
}

static void accuse(enum br_message_type type, uint32_t incarnation, const char *from, uint8_t cause, uint32_t life)
{
    uint8_t bytes[128];
    struct br_writer out;
    br_writer_init(&out, bytes, sizeof bytes);
    if (type == BR_SUSPECT)
        br_suspect_encode(&out, &(struct br_suspect){incarnation, bruit_text("m1"), bruit_text(from), cause});
    else
        br_dead_encode(&out, &(struct br_dead){.incarnation = incarnation,
                                               .node = bruit_text("m1"),
                                               .from = bruit_text(from),
                                               .cause = cause,
                                               .life = life});
    peer_raw(peer, br_writer_bytes(&out));
    say();
}

/* A member that watches checks a verdict of silence against its own suspicion, and asks a last time. */
static void await_verdict(void)
{
    pass(engine->watch.window / 4 + engine->watch.step);
    assert_int_equal(engine->core.view.state[bruit_member_find(engine, bruit_text("m1"))], BRUIT_DEAD);
}

static void ping_as(unsigned number, unsigned at, uint32_t life, uint8_t capabilities)
{
    peer->from = address_of(at);
    peer_add_ping(peer, &(struct br_ping){.seq = 1,
                                          .node = bruit_text("n0"),
                                          .source_node = bruit_text(name_of(number)),
                                          .life = life,
                                          .capabilities = capabilities});
    say();
}

/* Waits for the next probe of m1. */
static uint32_t next_probe(void)
{
    struct br_ping ping;
    peer_hear_at(peer, NULL);
    for (int steps = 0; peer_hear_at(peer, NULL), !peer_heard_ping(peer, "m1", &ping); steps++) {
        assert_true(steps < 1000);
        world_run(w, 10 * MS);
    }
    world_run(w, MS);
    return ping.seq;
}

/* ---- capabilities ---- */

static void test_a_new_incarnation_replaces_the_capabilities_and_a_copy_adds_to_them(void **state)
{
    (void)state;
    begin();
    announce_as(1, 1, 0, 1);
    assert_int_equal(told().changes, BRUIT_CHANGE_JOINED | BRUIT_CHANGE_PEER);
    announce_as(1, 2, 0, 1);
    assert_int_equal(told().changes, 0);
    pass(3600 * S); /* without probes, the member itself never tells */
    announce_as(1, 2, 0, 2);
    assert_true(capabilities_of(1) == 3 && told().changes == BRUIT_CHANGE_PEER);
    announce_as(1, 1, 0, 4);
    assert_true(capabilities_of(1) == 3 && told().changes == 0);
    announce_as(1, 3, 0, 4);
    assert_true(capabilities_of(1) == 4 && told().changes == BRUIT_CHANGE_PEER);
    announce_as(1, 4, LIFE(1), 4);
    struct told news = told();
    assert_true(news.changes == BRUIT_CHANGE_PEER && news.processes == 1);
    announce(2, LIFE(1));
    assert_int_equal(told().changes, BRUIT_CHANGE_JOINED);
}

static void test_a_ping_tells_of_its_sender_only_from_the_address_of_that_member(void **state)
{
    (void)state;
    begin();
    announce_as(1, 1, 0, 3);
    (void)told();
    ping_as(1, 2, LIFE(1), CAPABILITY);
    assert_true(capabilities_of(1) == 3 && told().changes == 0);
    assert_int_equal(br_successors_find_peers(&engine->gossip.successors, CAPABILITY)[0], 0);
    ping_as(1, 1, 0, CAPABILITY);
    assert_true(capabilities_of(1) == CAPABILITY && told().changes == BRUIT_CHANGE_PEER);
    assert_int_equal(br_successors_find_peers(&engine->gossip.successors, CAPABILITY)[0], slot_of(1));
    ping_as(1, 1, LIFE(1), CAPABILITY);
    struct told news = told();
    assert_true(news.changes == BRUIT_CHANGE_PEER && news.processes == 1);
    assert_true(bruit_member_has_trait(engine, slot_of(1), BRUIT_TRAIT_LINKS));
    ping_as(1, 1, LIFE(1), CAPABILITY);
    news = told();
    assert_int_equal(news.changes + news.processes, 0);
}

static void test_the_ack_of_a_probe_tells_of_its_sender_and_the_first_shows_that_its_process_runs(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    begin();
    announce(1, 0);
    for (uint32_t incarnation = 2; incarnation <= 3; incarnation++) {
        (void)told();
        ack_as(1, (struct br_ack){.seq = next_probe(), .capabilities = 1});
        struct told news = told();
        assert_true(capabilities_of(1) == 1 && news.processes == 1 && news.non_peers == 1);
        assert_int_equal(engine->path.acked_at, w->now);
        ack_as(1, (struct br_ack){.seq = next_probe(), .capabilities = CAPABILITY});
        news = told();
        assert_true(news.processes == 0 && news.non_peers == 0);
        announce_as(1, incarnation, 0, 0);
    }
}

static void test_an_ack_tells_the_life_and_the_traits_only_from_the_address_of_that_member(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    begin();
    announce(1, 0);
    for (unsigned at = 2; at >= 1; at--) {
        ack_as(at, (struct br_ack){.seq = next_probe(), .life = LIFE(5), .more = BR_MORE_KEPT});
        assert_int_equal(br_host_life(host, slot_of(1)), at == 1 ? 5 : 0);
        assert_int_equal(bruit_member_has_trait(engine, slot_of(1), BRUIT_TRAIT_DISK), at == 1);
    }
}

/* ---- lives ---- */

static void test_a_late_copy_that_brings_another_life_is_a_failure_and_a_join(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    w->config.probe_interval = S;
    begin();
    announce(1, LIFE(1));
    announce_as(1, 2, 0, 0); /* through Serf, which drops the life */
    for (int probes = 0; probes < 4; probes++)
        ack_as(1, (struct br_ack){.seq = next_probe(), .life = LIFE(2)});
    (void)told();
    announce_as(1, 2, LIFE(2), 0);
    assert_int_equal(told().changes, BRUIT_CHANGE_FAILED | BRUIT_CHANGE_JOINED | BRUIT_CHANGE_PEER);
    assert_true(state_of(1) == BRUIT_ALIVE && cause_of(1) == 0 && br_host_life(host, slot_of(1)) == 2);
    assert_int_equal(bruit_member_succession(engine, 99, 2), BRUIT_PROCESS_UNKNOWN);
}

static void test_a_verdict_or_a_goodbye_of_another_life_is_only_a_suspicion(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce(1, LIFE(1));
    (void)told();
    accuse(BR_DEAD, 1, "m2", CRASHED, LIFE(2));
    assert_true(state_of(1) == BRUIT_SUSPECT && told().changes == BRUIT_CHANGE_SUSPECTED);
    accuse(BR_SUSPECT, 1, "m3", BRUIT_CAUSE_STALLED, 0);
    accuse(BR_DEAD, 1, "m1", 0, LIFE(2));
    assert_int_equal(state_of(1), BRUIT_SUSPECT);
    accuse(BR_DEAD, 1, "m1", CRASHED, LIFE(1));
    assert_true(state_of(1) == BRUIT_LEFT && cause_of(1) == 0 && br_host_goodbye_life(host, slot_of(1)) == 1);
}

/* Serf's copy comes first, and then one of an earlier life. */
static void test_a_goodbye_ends_only_the_life_that_it_names(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce(1, LIFE(2));
    accuse(BR_DEAD, 1, "m1", 0, 0);
    accuse(BR_DEAD, 1, "m1", 0, LIFE(1));
    assert_true(state_of(1) == BRUIT_LEFT && br_host_goodbye_life(host, slot_of(1)) == 0);
    accuse(BR_DEAD, 1, "m1", 0, LIFE(2));
    assert_int_equal(br_host_goodbye_life(host, slot_of(1)), 2);
}

static uint32_t life_in_our_goodbye(void)
{
    struct br_dead dead;
    peer_hear_at(peer, NULL);
    assert_true(peer_heard_dead(peer, "m1", &dead));
    return dead.life;
}

/* We learn of a leave in a sync. Members that know the next process must be able to tell that it is not meant. */
static void test_a_goodbye_without_proof_is_passed_on_with_the_bare_number_of_the_life(void **state)
{
    (void)state;
    struct peer_answer answer;
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce(1, LIFE(2));
    announce(2, 0);
    struct br_entry left = peer_entry(peer, "m1", 1, 1, BR_ENTRY_LEFT);
    peer_sync(peer, false, &left, 1, &answer);
    pass(S);
    assert_int_equal(life_in_our_goodbye(), 2u << 8);
    accuse(BR_SUSPECT, 1, "m2", 0, 0);
    assert_int_equal(life_in_our_goodbye(), 2u << 8);

    accuse(BR_DEAD, 1, "m1", 0, 2u << 8);
    assert_int_equal(br_host_goodbye_life(host, slot_of(1)), 0);
    accuse(BR_DEAD, 1, "m1", 0, LIFE(2));
    accuse(BR_SUSPECT, 1, "m2", 0, 0);
    assert_int_equal(life_in_our_goodbye(), LIFE(2));

    announce_as(1, 2, LIFE(3), 0);
    accuse(BR_DEAD, 2, "m1", 0, 2u << 8);
    assert_int_equal(state_of(1), BRUIT_SUSPECT);
}

/* The others have failed us by now. A new incarnation would bring us back to life at an address that is gone. */
static void test_a_member_that_has_lost_its_address_announces_no_restart_until_it_is_reached_again(void **state)
{
    (void)state;
    struct bruit_addr replacement = address_of(9);
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce(1, 0);
    bruit_address_lost(engine, &replacement, w->now);
    assert_int_equal(bruit_announce_restart(engine, w->now), 0);
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 1);
    ping_as(1, 1, 0, 0);
    assert_int_equal(bruit_announce_restart(engine, w->now), 0);
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 2);
}

static void test_an_announced_restart_names_version_8_for_serf_to_pass_on(void **state)
{
    (void)state;
    struct br_alive alive;
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce(1, 0);
    pass(10 * S);
    peer_hear_at(peer, NULL);
    assert_int_equal(bruit_announce_restart(engine, w->now), 0);
    pass(S);
    peer_hear_at(peer, NULL);
    assert_true(peer_heard_alive(peer, "n0", &alive) && alive.life & BR_TRAIT_RESTARTING);
    assert_int_equal(alive.vsn.data[BR_VSN_PMAX], BR_VERSION_RESTARTING);
}

static void test_version_7_goes_to_other_members_and_not_to_the_program(void **state)
{
    (void)state;
    struct br_alive alive;
    struct bruit_member self;
    begin();
    announce(1, 0);
    pass(S);
    peer_hear_at(peer, NULL);
    assert_true(peer_heard_alive(peer, "n0", &alive));
    assert_int_equal(alive.vsn.data[BR_VSN_PMAX], BR_VERSION_BRUIT);
    assert_int_equal(bruit_member_get(engine, bruit_member_self(engine), &self), 0);
    assert_int_equal(self.versions[BR_VSN_PMAX], 5);
}

/* m1 is a Serf agent, and m2 a member of bruit whose alive it has passed on. */
static void meet_a_member_that_serf_tells_of(enum bruit_watch watch)
{
    struct br_ping ping;
    w->config.watch = watch;
    begin();
    announce(1, 0);
    struct br_alive alive = peer_other(peer, "m2", 2, 1);
    alive.vsn = (struct bruit_bytes){(const uint8_t[]){1, BR_VERSION_BRUIT, 2, 2, 5, 5}, BR_VSN_SIZE};
    peer_add_alive(peer, &alive);
    say();
    peer_hear_at(peer, NULL);
    assert_false(peer_heard_ping(peer, "m1", &ping));
    assert_true(peer_heard_ping(peer, "m2", &ping));
    assert_true(br_host_meet(host, slot_of(1)));
    assert_false(br_host_meet(host, slot_of(2)));
    ack_as(2, (struct br_ack){.seq = ping.seq, .life = LIFE(7), .capabilities = CAPABILITY});
    assert_true(br_host_meet(host, slot_of(2)));
    assert_true(bruit_host_is_peer(host, slot_of(2)));
    assert_int_equal(br_host_life(host, slot_of(2)), 7);
}

static void test_a_member_that_only_serf_has_told_of_is_pinged_at_once(void **state)
{
    (void)state;
    meet_a_member_that_serf_tells_of(BRUIT_WATCH_ON);
}

static void test_such_a_member_is_pinged_without_watching_too(void **state)
{
    (void)state;
    meet_a_member_that_serf_tells_of(BRUIT_WATCH_OFF);
}

static void test_a_member_that_is_alone_or_does_not_watch_spends_no_incarnation(void **state)
{
    (void)state;
    begin();
    assert_int_equal(br_host_set_trait(host, BRUIT_TRAIT_DISK, true), 0);
    announce(1, 0);
    assert_int_equal(bruit_announce_restart(engine, w->now), 0);
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 1);
    assert_int_equal(br_host_set_trait(host, BRUIT_TRAIT_DISK, false), 0);
    assert_int_equal(world_incarnation_of(w, 0, "n0"), 2);
}

/* ---- causes ---- */

static void test_a_stall_is_noted_from_any_accuser_and_forgotten_at_the_refutation(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce(1, LIFE(1));
    accuse(BR_SUSPECT, 1, "m2", BRUIT_CAUSE_STALLED, 0);
    assert_int_equal(cause_of(1), BRUIT_CAUSE_STALLED);
    announce_as(1, 2, LIFE(1), 0);
    accuse(BR_SUSPECT, 2, "m2", 0, 0);
    assert_int_equal(cause_of(1), 0);
    accuse(BR_SUSPECT, 2, "m3", BRUIT_CAUSE_STALLED, 0);
    assert_int_equal(cause_of(1), BRUIT_CAUSE_STALLED);
    accuse(BR_DEAD, 2, "m3", BRUIT_CAUSE_RESTARTED, 0); /* which is never sent */
    await_verdict();
    assert_true(cause_of(1) == BRUIT_CAUSE_STALLED && world_traced(w, 0, "connections open, but no ack comes") == 1);
}

static void test_the_cause_of_a_verdict_may_come_after_the_copy_that_serf_has_passed_on(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce_as(1, 2, LIFE(1), 0);
    accuse(BR_DEAD, 2, "m2", 0, 0);
    await_verdict();
    accuse(BR_DEAD, 1, "m2", CRASHED, LIFE(1));
    assert_true(cause_of(1) == 0 && !(told().changes & BRUIT_CHANGE_EVIDENCE));
    accuse(BR_DEAD, 2, "m2", CRASHED, LIFE(1));
    assert_true(cause_of(1) == CRASHED && told().changes == BRUIT_CHANGE_EVIDENCE);
    assert_int_equal(br_ring_count(&engine->watch.log.entries), 1);

    struct br_alive moved = peer_other(peer, "m1", 2, 3); /* after a crash, its name is free at once */
    peer_add_alive(peer, &moved);
    say();
    assert_int_equal(state_of(1), BRUIT_ALIVE);
}

static void test_another_address_that_claims_a_name_is_told_to_the_modules_and_examined(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    begin();
    announce(1, LIFE(1) | BR_TRAIT_WATCH);
    (void)told();
    struct br_alive rival = peer_other(peer, "m1", 2, 3);
    peer_add_alive(peer, &rival);
    say();
    assert_int_equal(told().changes, BRUIT_CHANGE_CONFLICT);
    assert_true(world_expect_trace(w, 0, "another address claims its name"));
}

static void test_a_probe_that_needs_relays_marks_the_network_as_lossy_for_ten_seconds(void **state)
{
    (void)state;
    w->config.probe_interval = S;
    w->config.stream_pings = false;
    begin();
    announce(1, 0);
    announce(2, 0);
    (void)next_probe();
    pass(S);

    assert_in_range(engine->lossy_until, w->now + 8 * S, w->now + 10 * S);
}

static void test_a_verdict_that_finds_no_memory_changes_nothing(void **state)
{
    (void)state;
    begin();
    announce(1, 0);
    for (uint64_t failing = 1; state_of(1) == BRUIT_ALIVE; failing++) {
        assert_true(failing < 10);
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + failing;
        peer_dead(peer, "m1", 1, "an accuser with a new name");
        int status = peer_send(peer);
        assert_int_equal(status == 0, state_of(1) == BRUIT_DEAD);
    }
    w->nodes[0].memory.fail_at = 0;
}

static void test_a_range_of_one_family_admits_no_address_of_the_other(void **state)
{
    (void)state;
    static const struct bruit_cidr all_of_ipv6 = {.size = 16};
    w->config.cidrs = &all_of_ipv6;
    w->config.cidr_count = 1;
    w->config.advertise = (struct bruit_addr){.size = 16, .ip = {0xfd, [15] = 1}, .port = 7946};
    (void)world_add(w);
    w->nodes[0].config.advertise = w->config.advertise;
    assert_int_equal(world_start(w, 0), 0);
    peer = peer_new(w, 0, "p", 1);
    announce(1, 0);
    assert_int_equal(state_of(1), WORLD_UNKNOWN);
}

/* ---- what travels with a packet ---- */

static void test_an_ack_tells_a_dead_member_of_its_death_after_two_probe_intervals(void **state)
{
    (void)state;
    struct br_suspect suspect;
    w->config.probe_interval = S;
    begin();
    announce_as(1, 3, 0, 0);
    accuse(BR_DEAD, 3, "m2", 0, 0);
    world_run(w, 2 * S);
    for (int late = 0; late <= 1; late++, world_run(w, 1)) {
        peer_hear_at(peer, NULL);
        ping_as(1, 1, 0, 0);
        peer_hear_at(peer, NULL);
        assert_int_equal(peer_heard_suspect(peer, "m1", &suspect), late);
    }
}

static void test_broadcasts_are_not_wasted_on_the_dead_and_fill_a_datagram_to_the_byte(void **state)
{
    (void)state;
    static const uint8_t message[1400] = {200};
    begin();
    announce(1, 0);
    announce(2, 0);
    pass(10 * S);
    size_t room = br_carry_room(engine);
    uint64_t connections = w->connections;
    assert_int_not_equal(bruit_host_broadcast(plain_host, br_bytes(message, room), 0), 0);
    assert_int_equal(bruit_host_send(plain_host, &peer->addr, br_bytes(message, room)), 0);
    accuse(BR_DEAD, 1, "m2", 0, 0);
    peer_hear_at(peer, NULL);
    pass(10 * S);
    peer_hear_at(peer, NULL);
    assert_true(w->connections == connections && peer_heard(peer, BR_USER) == 4);
    const struct peer_leaf *leaf;
    for (size_t at = 0; (leaf = peer_next(peer, BR_USER, &at)) != NULL;)
        assert_int_equal(leaf->to.ip[3], 2);

    assert_int_not_equal(bruit_host_broadcast(plain_host, br_bytes(message, room + 1), 0), 0);
    world_settle(w, 0);
    assert_int_equal(w->connections, connections + 1);
}

static void test_the_courier_takes_three_quarters_of_the_streams_of_modules_and_the_rest_waits(void **state)
{
    (void)state;
    static const uint8_t message[2000] = {200};
    const unsigned most = BRUIT_MODULE_STREAMS_MAX * 3 / 4;
    w->config.early_sync_budget = 0;
    begin();
    for (unsigned number = 1; number <= most + 1; number++) {
        struct bruit_addr to = {.size = 4, .ip = {10, 7, (uint8_t)(number >> 8), (uint8_t)number}, .port = 7946};
        assert_int_equal(bruit_host_send(plain_host, &to, br_bytes(message, sizeof message)), 0);
    }
    world_settle(w, 0);
    assert_int_equal(w->connections, most);
    world_line_close(w, newest_line(), BRUIT_EREFUSED);
    assert_int_equal(w->connections, most + 1);
}

static void test_without_dead_reclaim_the_name_of_a_failed_member_never_moves(void **state)
{
    (void)state;
    w->config.dead_reclaim = 0;
    begin();
    announce(1, 0);
    accuse(BR_DEAD, 1, "p", 0, 0);
    pass(20 * S);
    struct br_alive elsewhere = peer_other(peer, "m1", 2, 2);
    peer_add_alive(peer, &elsewhere);
    say();
    assert_int_equal(state_of(1), BRUIT_DEAD);
}

static void test_a_suspicion_without_an_accuser_is_no_error(void **state)
{
    (void)state;
    begin();
    for (unsigned number = 1; number <= 4; number++)
        announce(number, 0);
    accuse(BR_SUSPECT, 1, "m2", 0, 0);
    accuse(BR_SUSPECT, 1, "", 0, 0);
    assert_int_equal(state_of(1), BRUIT_SUSPECT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_new_incarnation_replaces_the_capabilities_and_a_copy_adds_to_them),
        TEST(test_a_ping_tells_of_its_sender_only_from_the_address_of_that_member),
        TEST(test_the_ack_of_a_probe_tells_of_its_sender_and_the_first_shows_that_its_process_runs),
        TEST(test_an_ack_tells_the_life_and_the_traits_only_from_the_address_of_that_member),
        TEST(test_a_late_copy_that_brings_another_life_is_a_failure_and_a_join),
        TEST(test_a_verdict_or_a_goodbye_of_another_life_is_only_a_suspicion),
        TEST(test_a_goodbye_ends_only_the_life_that_it_names),
        TEST(test_a_goodbye_without_proof_is_passed_on_with_the_bare_number_of_the_life),
        TEST(test_a_member_that_has_lost_its_address_announces_no_restart_until_it_is_reached_again),
        TEST(test_an_announced_restart_names_version_8_for_serf_to_pass_on),
        TEST(test_version_7_goes_to_other_members_and_not_to_the_program),
        TEST(test_a_member_that_only_serf_has_told_of_is_pinged_at_once),
        TEST(test_such_a_member_is_pinged_without_watching_too),
        TEST(test_a_member_that_is_alone_or_does_not_watch_spends_no_incarnation),
        TEST(test_a_stall_is_noted_from_any_accuser_and_forgotten_at_the_refutation),
        TEST(test_the_cause_of_a_verdict_may_come_after_the_copy_that_serf_has_passed_on),
        TEST(test_another_address_that_claims_a_name_is_told_to_the_modules_and_examined),
        TEST(test_a_probe_that_needs_relays_marks_the_network_as_lossy_for_ten_seconds),
        TEST(test_a_verdict_that_finds_no_memory_changes_nothing),
        TEST(test_a_range_of_one_family_admits_no_address_of_the_other),
        TEST(test_an_ack_tells_a_dead_member_of_its_death_after_two_probe_intervals),
        TEST(test_broadcasts_are_not_wasted_on_the_dead_and_fill_a_datagram_to_the_byte),
        TEST(test_the_courier_takes_three_quarters_of_the_streams_of_modules_and_the_rest_waits),
        TEST(test_without_dead_reclaim_the_name_of_a_failed_member_never_moves),
        TEST(test_a_suspicion_without_an_accuser_is_no_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
