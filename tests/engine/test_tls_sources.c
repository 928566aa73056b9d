/* TLS where an address does not tell who is there: datagrams from other addresses, and certificates without a name. */
#include "codec/memberlist.h"
#include "codec/tls/envelope.h"
#include "engine/tls/state.h"
#include "engine/tls_cluster.h"
#include "link/wire.h"

#define S BRUIT_SECOND

static uint8_t caught[2048];
static size_t caught_size;

static bool catch_from_n1(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    (void)world;
    if (from != 1 || to != 0 || caught_size != 0)
        return true;
    memcpy(caught, packet.data, caught_size = packet.size);
    return false;
}

static void receive(uint32_t node, struct bruit_addr from, struct bruit_bytes packet)
{
    (void)bruit_recv_datagram(w->nodes[node].engine, &from, packet, w->now); /* the drops tell */
    world_settle(w, node);
}

/* The next datagram of n1 reaches n0 from a second address. Returns how many answers went there; n1 must open each. */
static size_t pass_from_second_address(void)
{
    size_t first = w->letter_count;
    uint64_t drops = world_stats(w, 1).drops[BRUIT_DROP_UNDECRYPTABLE];
    for (int i = 0; i < 500 && caught_size == 0; i++)
        world_run(w, 10 * BRUIT_MILLISECOND);
    receive(0, world_addr(9, 9, 7946), br_bytes(caught, caught_size));
    for (size_t i = first; i < w->letter_count; i++)
        receive(1, w->nodes[0].addr, br_bytes(w->letters[i]->bytes, w->letters[i]->size));
    assert_int_equal(world_stats(w, 1).drops[BRUIT_DROP_UNDECRYPTABLE], drops);
    caught_size = 0;
    return w->letter_count - first;
}

static void expect_an_answer_at_the_second_address(void)
{
    size_t answers = 0;
    cluster(3, BRUIT_TLS_REQUIRE);
    w->passes = catch_from_n1;
    for (int i = 0; i < 20 && answers == 0; i++)
        answers = pass_from_second_address();
    assert_int_not_equal(answers, 0);
    /* A recording of the answer is still of no use at another member, whose log does not blame the key. */
    const struct world_letter *last = w->letters[w->letter_count - 1];
    receive(2, w->nodes[0].addr, br_bytes(last->bytes, last->size));
    assert_int_equal(world_traced(w, 2, "sealed it for another member"), 1);
}

static void test_a_heartbeat_answer_to_a_second_address_is_read(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_OFF;
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    w->config.heartbeat.mode = BRUIT_HEARTBEAT_PULL;
    expect_an_answer_at_the_second_address();
}

/* n1 sends `message` to n0, which takes it as coming from a second address. */
static void expect_an_answer_to(struct bruit_bytes message)
{
    w->passes = catch_from_n1;
    br_engine_send_raw(w->nodes[1].engine, &w->nodes[0].addr, 0, br_bytes(NULL, 0), message);
    world_settle(w, 1);
    assert_int_equal(pass_from_second_address(), 1);
}

static void test_an_ack_and_a_goodbye_to_a_second_address_are_read(void **state)
{
    uint8_t buffer[128];
    struct br_writer out;
    (void)state;
    cluster(3, BRUIT_TLS_REQUIRE);
    br_writer_init(&out, buffer, sizeof buffer);
    br_ping_encode(&out, &(struct br_ping){.seq = 7,
                                           .node = bruit_text("n0"),
                                           .source_addr = br_bytes((uint8_t[]){10, 0, 9, 9}, 4),
                                           .source_port = 7946,
                                           .source_node = bruit_text("n1")});
    expect_an_answer_to(br_writer_bytes(&out));
    w->passes = NULL;
    world_leave(w, 2, 5 * S);
    assert_true(world_wait_state(w, 0, 2, BRUIT_LEFT, 5 * S));
    br_writer_init(&out, buffer, sizeof buffer);
    br_suspect_encode(&out,
                      &(struct br_suspect){world_incarnation_of(w, 0, "n2"), bruit_text("n2"), bruit_text("n1"), 0});
    expect_an_answer_to(br_writer_bytes(&out));
}

static void test_strangers_with_an_unknown_key_leave_the_visits_to_members(void **state)
{
    uint8_t packet[64] = {BR_ENVELOPE_NAMED, 0xaa, 0xbb};
    (void)state;
    cluster(2, BRUIT_TLS_REQUIRE);
    uint64_t before = w->connections;
    for (int i = 0; i < 20; i++)
        receive(0, world_addr(9, 9, 7946), br_bytes(packet, sizeof packet));
    assert_int_equal(w->connections, before);
    for (int i = 0; i < 20; i++)
        receive(0, w->nodes[1].addr, br_bytes(packet, sizeof packet));
    assert_in_range(w->connections - before, 1, 2);
}

/* What is queued just before datagrams are wrapped would never leave if it filled the old room. */
static void test_the_room_for_messages_shrinks_at_the_step_to_sending(void **state)
{
    (void)state;
    cluster(2, BRUIT_TLS_ACCEPT);
    const struct bruit_engine *engine = w->nodes[0].engine;
    size_t wide = br_carry_room(engine);
    configure(0, BRUIT_TLS_SEND, PATTERN, false);
    size_t narrow = br_carry_room(engine);
    world_run(w, 3 * S);
    assert_true(narrow < wide && br_carry_room(engine) == narrow);
    configure(0, BRUIT_TLS_ACCEPT, PATTERN, false);
    assert_int_equal(br_carry_room(engine), wide);
}

/* A banned certificate that fits every name answers at the address of n1. That does not show that it is n1's. */
static void test_a_banned_certificate_without_a_name_makes_nobody_leave(void **state)
{
    struct bruit_tls_identity thief;
    (void)state;
    cluster(2, BRUIT_TLS_REQUIRE);
    configure(0, BRUIT_TLS_REQUIRE, PATTERN ",any.test", false);
    provide(2, "ca", "shared");
    providers[2].self(providers[2].context, &thief);
    assert_int_equal(give_order(0, "ca", (struct br_order){.marks = {thief.marks.data, BRUIT_TLS_MARK_SIZE}}), 0);
    world_run(w, S);
    provide(1, "ca", "shared");
    configure(1, BRUIT_TLS_REQUIRE, PATTERN ",any.test", false);
    struct bruit_engine *engine = w->nodes[0].engine;
    br_tunnel_visit(engine->tls, br_view_find_text(&engine->core.view, bruit_text("n1")));
    world_settle(w, 0);
    world_run(w, S);
    assert_string_equal(status_of(0).refusal, "it has been revoked");
    assert_int_not_equal(world_state(w, 0, 1), BRUIT_LEFT);
}

/* n1 has a valid certificate, and says in the hello of a link that it is n2. */
static void test_a_hello_under_another_name_than_that_of_the_certificate_is_refused(void **state)
{
    uint8_t bytes[256], nonce[BR_LINK_NONCE_SIZE] = {0};
    struct br_writer out;
    (void)state;
    cluster(3, BRUIT_TLS_REQUIRE);
    struct bruit_engine *liar = w->nodes[1].engine;
    br_writer_init(&out, bytes, sizeof bytes);
    br_link_hello_encode(&out, &(struct br_link_hello){.from = bruit_text("n2"),
                                                       .to = bruit_text("n0"),
                                                       .nonce = {nonce, sizeof nonce},
                                                       .purpose = BR_LINK_DATA,
                                                       .receipts = 1});
    assert_int_equal(br_stream_user(liar, &w->nodes[0].addr, bruit_text("")), 0);
    struct br_stream *stream = liar->streams.items[liar->streams.count - 1];
    br_stream_enter(liar, stream, BR_STREAM_ASKING);
    world_settle(w, 1);
    assert_true(br_connection_hear(&stream->connection, BR_DRIVER_OPENED));
    assert_int_equal(br_frame_write(stream->reader.wire, &liar->scratch, br_writer_bytes(&out), true, &stream->out), 0);
    world_run(w, S);
    assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_LINK_REFUSED], 1);
}

/* Below `require`, its datagrams still arrive. */
static void test_no_heartbeat_and_no_new_generation_brings_a_revoked_member_back(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_OFF;
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    w->config.gossip_to_the_dead = 600 * S;
    cluster(2, BRUIT_TLS_ACCEPT);
    struct bruit_engine *judge = w->nodes[0].engine;
    world_kill(w, 1);
    assert_true(world_wait_state(w, 0, 1, BRUIT_DEAD, 120 * S));
    assert_int_equal(revoke_member(0, "ca", "n1"), 0);
    int ended = world_state(w, 0, 1);
    for (uint32_t is_reborn = 0; is_reborn <= 1; is_reborn++) {
        uint8_t bytes[64];
        struct br_writer out;
        struct br_heartbeat_entry entry = br_digest_entry(&judge->core, bruit_member_find(judge, bruit_text("n1")));
        uint64_t drops = world_stats(w, 0).drops[BRUIT_DROP_REVOKED];
        entry.flags = 0;
        entry.generation += is_reborn;
        entry.heartbeat += 200;
        br_writer_init(&out, bytes, sizeof bytes);
        br_heartbeat_header_encode(&out, BR_HEARTBEAT_DELTA, &entry);
        receive(0, w->nodes[1].addr, br_writer_bytes(&out));
        assert_int_equal(world_state(w, 0, 1), ended);
        assert_true(!is_reborn || world_stats(w, 0).drops[BRUIT_DROP_REVOKED] > drops);
    }
}

static void test_a_message_that_no_longer_fits_when_tls_begins_is_counted(void **state)
{
    static const uint8_t message[2000] = {0xf0};
    (void)state;
    cluster(2, BRUIT_TLS_ACCEPT);
    struct bruit_engine *sender = w->nodes[0].engine;
    assert_int_equal(br_carry_send(sender, &w->nodes[1].addr, br_bytes(message, br_carry_room(sender))), 0);
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, false);
    assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_TOO_LONG_TO_SEND], 1);
}

static void test_a_stream_without_tls_gets_its_refusal_or_a_close_at_once_whichever_allocation_fails(void **state)
{
    uint8_t bytes[128];
    struct br_writer out;
    (void)state;
    cluster(1, BRUIT_TLS_SEND);
    struct test_memory *memory = &w->nodes[0].memory;
    struct bruit_addr from = world_addr(9, 9, 7946);
    br_writer_init(&out, bytes, sizeof bytes);
    br_ping_encode(&out, &(struct br_ping){.seq = 1});
    size_t answer_size = 0;
    for (uint64_t nth = 1; nth == 1 || memory->has_failed; nth++) {
        int line = world_dial(w, 0, &from);
        memory->has_failed = false;
        memory->fail_at = memory->count + nth;
        world_line_write(w, &w->lines[line], br_writer_bytes(&out));
        memory->fail_at = 0;
        assert_false(w->lines[line].is_open[1]);
        answer_size = w->lines[line].size;
    }
    assert_true(answer_size > 0 && world_stats(w, 0).drops[BRUIT_DROP_NOT_SEALED] > 0);
}

static void test_a_partial_sync_also_leads_to_the_notes_of_its_partner(void **state)
{
    (void)state;
    w->config.push_pull_interval = w->config.early_sync_budget = 0;
    cluster(2, BRUIT_TLS_ACCEPT);
    struct bruit_engine *asker = w->nodes[0].engine;
    w->nodes[0].dial_error = BRUIT_EREFUSED;
    assert_int_equal(revoke_member(1, "ca", "gone"), 0);
    world_run(w, S);
    assert_int_equal(asker->tls->note_count, 0);
    assert_int_equal(br_stream_partial(asker, bruit_member_find(asker, bruit_text("n1")), 1, br_bytes(NULL, 0)), 0);
    world_settle(w, 0);
    world_run(w, S);
    assert_int_equal(asker->tls->note_count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_heartbeat_answer_to_a_second_address_is_read),
        TEST(test_an_ack_and_a_goodbye_to_a_second_address_are_read),
        TEST(test_strangers_with_an_unknown_key_leave_the_visits_to_members),
        TEST(test_the_room_for_messages_shrinks_at_the_step_to_sending),
        TEST(test_a_banned_certificate_without_a_name_makes_nobody_leave),
        TEST(test_a_hello_under_another_name_than_that_of_the_certificate_is_refused),
        TEST(test_no_heartbeat_and_no_new_generation_brings_a_revoked_member_back),
        TEST(test_a_message_that_no_longer_fits_when_tls_begins_is_counted),
        TEST(test_a_stream_without_tls_gets_its_refusal_or_a_close_at_once_whichever_allocation_fails),
        TEST(test_a_partial_sync_also_leads_to_the_notes_of_its_partner),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
