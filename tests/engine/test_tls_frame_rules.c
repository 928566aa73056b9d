/* The frames inside TLS and the datagram key (docs/spec/wire/tls.md), against a peer that the test plays. */
#include "codec/tls/envelope.h"
#include "engine/engine.h"
#include "engine/tls_stand_in.h"
#include "link/parts.h"

#define PEER certificate_of("p", PEER_KEY)

static const uint8_t zeros[65536];

/* ---- settings ---- */

static void test_wrong_settings_are_explained_and_leave_tls_off(void **state)
{
    static const struct {
        const char *pattern, *advice;
    } cases[] = {{"", "1 to 255 bytes"},
                 {PATTERN ",*.test", "neither * nor blanks"},
                 {PATTERN ",{name}", "more than {name}"},
                 {PATTERN ",{name}.{zone}", "no other braces"},
                 {"{name}.other", "our own certificate lacks the name"}};
    struct bruit_tls_options options = {BRUIT_TLS_REQUIRE, &stand_ins[0].provider, NULL, 0, false, 0};
    (void)state;
    add_member();
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        options.pattern = cases[i].pattern;
        const char *wrong = bruit_tls_check(&options, bruit_text("n0"));
        assert_true(wrong != NULL && strstr(wrong, cases[i].advice) != NULL);
        assert_int_equal(bruit_tls_configure(w->nodes[0].engine, &options, w->now), BRUIT_EINVAL);
    }
    assert_int_equal(status_of(0).mode, BRUIT_TLS_OFF);
    options.pattern = PATTERN;
    w->nodes[0].config.label = bruit_text("label");
    w->nodes[0].config.label_skip_inbound = true;
    restart(0);
    assert_int_equal(bruit_tls_configure(w->nodes[0].engine, &options, w->now), BRUIT_EINVAL);
}

/* ---- frames ---- */

enum moment { BEFORE_HELLO, BEFORE_UPDATE, AFTER_UPDATE, MOMENTS };

static int connect_until(enum moment moment)
{
    int line = moment == BEFORE_HELLO ? shake_hands(dial(), PEER) : greet("p", PEER);
    if (moment == AFTER_UPDATE)
        send_frame(line, BR_CONTROL_UPDATE, update_of(NULL, NULL, 0));
    assert_int_equal(refusal_on(line), NO_REFUSAL);
    return line;
}

static void expect_refusal(int line, int refusal)
{
    assert_int_equal(refusal_on(line), refusal);
    hang_up(line);
}

static void test_a_frame_out_of_turn_is_refused_and_an_unknown_one_is_skipped_after_the_hello(void **state)
{
    (void)state;
    cluster(1);
    for (enum moment moment = 0; moment < MOMENTS; moment++) {
        const struct {
            struct bruit_bytes body;
            uint8_t type;
            bool is_taken;
        } cases[] = {{{(const uint8_t[]){BR_PING}, 1}, BR_CONTROL_DATA, moment == AFTER_UPDATE},
                     {hello_of("p", ROOT), BR_CONTROL_HELLO, moment == BEFORE_HELLO},
                     {{zeros, 1}, BR_CONTROL_UPDATE, moment != BEFORE_HELLO},
                     {{zeros, BR_CONTROL_SIZE_MAX}, 99, moment != BEFORE_HELLO}};
        for (size_t i = 0; i < COUNT_OF(cases); i++) {
            int line = connect_until(moment);
            send_frame(line, cases[i].type, cases[i].body);
            expect_refusal(line, cases[i].is_taken ? NO_REFUSAL : BR_REFUSAL_OTHER);
        }
    }
}

/* Else a peer could make us keep 16 MiB for each connection. */
static void test_an_empty_or_oversized_frame_is_refused_at_its_head(void **state)
{
    uint8_t head[BR_CONTROL_HEAD];
    (void)state;
    cluster(1);
    for (enum moment moment = 0; moment < MOMENTS; moment++)
        for (uint32_t type = BR_CONTROL_HELLO; type <= BR_CONTROL_PROOF + 1; type++) {
            bool may_be_large = type == BR_CONTROL_UPDATE && moment != BEFORE_HELLO;
            size_t most = may_be_large ? BR_UPDATE_SIZE_MAX : BR_CONTROL_SIZE_MAX;
            most = type == BR_CONTROL_TOKEN && moment != BEFORE_HELLO ? BR_ORDER_NOTE_SIZE_MAX : most;
            most = type == BR_CONTROL_PROOF ? BR_PROOF_SIZE_MAX : most;
            const size_t sizes[] = {0, most, most + 1};
            for (size_t i = 0; i < COUNT_OF(sizes); i++) {
                int line = connect_until(moment);
                br_store_u32(head, type << 24 | (uint32_t)sizes[i]);
                send_bytes(line, head, sizeof head);
                expect_refusal(line, sizes[i] == most ? NO_REFUSAL : BR_REFUSAL_OTHER);
            }
        }
}

static void test_a_truncated_hello_or_update_is_refused_and_nothing_of_it_is_taken(void **state)
{
    const struct br_tls_key key = {.generation = 7};
    const struct note ban = ban_of("gone");
    (void)state;
    cluster(1);
    for (size_t size = 1; size < hello_of("p", ROOT).size; size++) {
        int line = connect_until(BEFORE_HELLO);
        send_frame(line, BR_CONTROL_HELLO, br_bytes(hello_of("p", ROOT).data, size));
        assert_int_equal(last_frame(line, BR_CONTROL_UPDATE).size, 0);
        expect_refusal(line, BR_REFUSAL_OTHER);
    }
    size_t without_note = update_of(&key, NULL, 0).size;
    struct bruit_bytes whole = update_of(&key, &ban, 1);
    for (size_t size = 1; size < whole.size; size += size + 1 == without_note ? 2 : 1) {
        int line = connect_until(BEFORE_UPDATE);
        send_frame(line, BR_CONTROL_UPDATE, br_bytes(whole.data, size));
        expect_refusal(line, BR_REFUSAL_OTHER);
        assert_true(status_of(0).notes == 0 && !status_of(0).has_key);
    }
}

static void test_a_peer_whose_certificate_has_another_name_than_its_hello_is_told_nothing(void **state)
{
    (void)state;
    cluster(1);
    int line = greet("other", PEER);
    assert_true(last_frame(line, BR_CONTROL_HELLO).size == 0 && last_frame(line, BR_CONTROL_UPDATE).size == 0);
    expect_refusal(line, BR_REFUSAL_NAME);
}

/* n0 spreads a new key, and the test has taken over the address of n1. */
static int be_visited(void)
{
    struct bruit_addr listed = w->nodes[1].addr;
    w->nodes[1].addr = world_addr(8, 8, 888);
    give(0, ban_of("gone"));
    world_run(w, MS);
    struct world_line *line = world_line_to(w, &listed);
    assert_true(line != NULL && line->node[1] == WORLD_OUTSIDE);
    return (int)(line - w->lines);
}

static void test_a_dialler_refuses_another_member_than_it_wanted(void **state)
{
    (void)state;
    cluster(2);
    int line = be_visited();
    send_bytes(line, "early", 5); /* before the driver has reported the connection: not part of it */
    assert_int_equal(w->lines[line].size, 0);
    world_line_opened(w, &w->lines[line]);
    send_frame(shake_hands(line, PEER), BR_CONTROL_HELLO, hello_of("p", ROOT));
    assert_int_equal(refusal_on(line), BR_REFUSAL_STRANGER);
    assert_int_equal(last_frame(line, BR_CONTROL_UPDATE).size, 0);
}

static void test_each_refusal_has_words_and_one_of_a_later_release_counts_as_other(void **state)
{
    const char *texts[BR_REFUSAL_COUNT + 1];
    (void)state;
    cluster(1);
    for (unsigned code = 0; code <= BR_REFUSAL_COUNT; code++) {
        int line = connect_until(code % MOMENTS);
        send_frame(line, BR_CONTROL_REFUSAL, br_bytes(&(uint8_t){(uint8_t)code}, 1));
        assert_true(!is_open(line) && last_frame(line, BR_CONTROL_REFUSAL).size == 0);
        texts[code] = status_of(0).refusal;
        for (unsigned earlier = 0; earlier < code; earlier++)
            assert_int_equal(strcmp(texts[code], texts[earlier]) == 0, code == BR_REFUSAL_COUNT && earlier == 0);
    }
}

static void test_a_peer_with_a_bad_note_is_refused_once_and_its_earlier_notes_count(void **state)
{
    struct note cut = ban_of("cut");
    cut.size = 60;
    const struct {
        struct note notes[2];
        int refusal;
    } cases[] = {{{ban_of("a"), order_of(OTHER_ROOT, (struct br_order){.name = bruit_text("p")})}, NO_REFUSAL},
                 {{ban_of("b"), forged(ban_of("x"))}, BR_REFUSAL_NOTES},
                 {{ban_of("c"), cut}, BR_REFUSAL_NOTES},
                 {{ban_of("p"), forged(ban_of("x"))}, BR_REFUSAL_REVOKED}};
    (void)state;
    cluster(1);
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        int line = connect_until(BEFORE_UPDATE);
        send_frame(line, BR_CONTROL_UPDATE, update_of(NULL, cases[i].notes, 2));
        expect_refusal(line, cases[i].refusal);
        assert_int_equal(status_of(0).notes, i + 1);
        assert_int_equal(world_stats(w, 0).drops[BRUIT_DROP_TLS_REFUSED], i);
    }
    assert_string_equal(status_of(0).refusal, "it has been revoked");
}

/* ---- strangers ---- */

static void test_a_read_of_no_bytes_decides_nothing(void **state)
{
    (void)state;
    cluster(1);
    int line = dial();
    send_bytes(line, zeros, 0);
    send_frame(shake_hands(line, PEER), BR_CONTROL_HELLO, hello_of("p", ROOT));
    assert_true(is_open(line) && last_frame(line, BR_CONTROL_UPDATE).size > 0);
}

static void expect_end_after(int line, size_t size)
{
    static uint8_t handshake[sizeof zeros];
    memset(handshake, HANDSHAKE_BYTE, size);
    send_bytes(line, handshake, size);
    assert_true(is_open(line));
    send_bytes(line, handshake, 1);
    assert_false(is_open(line));
}

static void test_a_stranger_may_send_64_kib_and_16_while_it_waits_for_its_turn(void **state)
{
    (void)state;
    cluster(1);
    expect_end_after(dial(), 65536);
    assert_string_equal(status_of(0).refusal, "its handshake is too long");
    for (int burst = 1; burst < 32; burst++)
        send_bytes(dial(), &(uint8_t){HANDSHAKE_BYTE}, 1);
    expect_end_after(dial(), 16384);
}

/* ---- keys ---- */

static void tell_key(struct br_tls_key key)
{
    int line = connect_until(BEFORE_UPDATE);
    send_frame(line, BR_CONTROL_UPDATE, update_of(&key, NULL, 0));
    expect_refusal(line, NO_REFUSAL);
}

/* As n0 tells it to a visitor. */
static struct br_tls_key newest_key(void)
{
    struct br_tls_update update;
    int line = connect_until(BEFORE_UPDATE);
    assert_int_equal(br_tls_update_decode(&update, last_frame(line, BR_CONTROL_UPDATE)), 0);
    assert_true(update.key_count > 0);
    hang_up(line);
    return update.keys[update.key_count - 1];
}

static void test_the_greatest_key_wins_whichever_comes_first(void **state)
{
    const struct br_tls_key rising[] = {{.generation = 1, .id = 1, .secret = mark_of(8)},
                                        {.generation = 1, .id = 1, .secret = mark_of(9)},
                                        {.generation = 1, .id = UINT32_MAX, .secret = mark_of(7)},
                                        {.generation = 1, .is_urgent = true, .secret = mark_of(6)},
                                        {.generation = 2, .secret = mark_of(5)},
                                        {.generation = UINT32_MAX, .secret = mark_of(4)}};
    (void)state;
    add_member();
    for (size_t first = 0; first < COUNT_OF(rising); first++)
        for (size_t second = 0; second < COUNT_OF(rising); second++) {
            restart(0);
            configure(0, BRUIT_TLS_REQUIRE, PATTERN);
            tell_key(rising[first]);
            tell_key(rising[second]);
            assert_true(br_bytes_equal(newest_key().secret, rising[first > second ? first : second].secret));
        }
}

static void test_only_a_note_replaces_a_key_of_the_last_generation(void **state)
{
    (void)state;
    w->config.probe_interval = w->config.gossip_interval = w->config.push_pull_interval = 0;
    cluster(1);
    tell_key((struct br_tls_key){.generation = UINT32_MAX, .id = 77, .age_ms = 3599000});
    world_run(w, 5 * S);
    assert_true(status_of(0).key_id == 77 && status_of(0).key_generation == UINT32_MAX);
    give(0, ban_of("gone"));
    assert_true(status_of(0).key_id != 77 && status_of(0).key_generation == 1);
}

static void expect_one_key(void)
{
    assert_true(status_of(0).has_key && status_of(0).key_id != 0);
    for (uint32_t i = 1; i < w->count; i++)
        assert_int_equal(status_of(i).key_id, status_of(0).key_id);
}

static void test_a_new_key_goes_round_the_links_of_64_members_and_causes_three_visits_among_more(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    cluster(64);
    for (uint32_t count = 64; count <= 65; count++) {
        uint64_t before = w->connections;
        give(0, ban_of(count == 64 ? "gone" : "lost"));
        world_run(w, 0);
        assert_int_equal(w->connections - before, count == 64 ? 0 : 3);
        world_run(w, 40 * MS);
        expect_one_key();
        if (count == 64) {
            configure(add_member(), BRUIT_TLS_REQUIRE, PATTERN);
            assert_int_equal(world_join(w, 64, 0), 0);
            world_run(w, 2 * S);
        }
    }
}

/* From the age of 10 s on a key is in use, so the others have it. */
static void test_a_member_without_a_key_passes_on_only_one_that_is_still_new(void **state)
{
    (void)state;
    cluster(2);
    for (uint64_t age_ms = 9999; age_ms <= 10000; age_ms++) {
        configure(0, BRUIT_TLS_OFF, NULL);
        configure(0, BRUIT_TLS_REQUIRE, PATTERN);
        int line = connect_until(BEFORE_UPDATE);
        uint64_t before = w->connections;
        assert_false(status_of(0).has_key);
        send_frame(line, BR_CONTROL_UPDATE, update_of(&(struct br_tls_key){.age_ms = age_ms}, NULL, 0));
        assert_int_equal(w->connections - before, age_ms < 10000);
        world_run(w, 50 * MS);
    }
}

/* The peer does not trust our authority, and its key names the notes of as many others as a ledger can have. */
static void test_a_key_that_outbids_another_names_our_notes_even_if_the_ledger_is_full(void **state)
{
    uint8_t ledger[BR_LEDGER_SIZE_MAX];
    (void)state;
    for (size_t at = 0; at < sizeof ledger; at++)
        ledger[at] = (uint8_t)(1 + at / BR_LEDGER_ENTRY);
    cluster(1);
    give(0, ban_of("gone"));
    int line = shake_hands(dial(), PEER);
    send_frame(line, BR_CONTROL_HELLO, hello_of("p", OTHER_ROOT));
    send_frame(line, BR_CONTROL_UPDATE,
               update_of(&(struct br_tls_key){.generation = 5, .ledger = {ledger, sizeof ledger}}, NULL, 0));
    struct br_tls_key key = newest_key();
    assert_true(key.generation == 6 && key.ledger.size == sizeof ledger);
    assert_non_null(br_ledger_find(key.ledger, mark_of(ROOT).data));
}

/* A key of the same millisecond may have reached the dropped authority. An ordinary key then hides it. */
static void test_only_an_urgent_key_from_after_the_change_spares_a_member_its_own(void **state)
{
    (void)state;
    add_member();
    for (uint64_t age_ms = 0; age_ms <= 1; age_ms++) {
        restart(0);
        trust(0, ROOT, OTHER_ROOT);
        tell_key((struct br_tls_key){.generation = 1});
        int line = connect_until(AFTER_UPDATE);
        trust(0, ROOT, 0);
        w->now += MS;
        send_frame(line, BR_CONTROL_UPDATE,
                   update_of(&(struct br_tls_key){.generation = 2, .age_ms = age_ms, .is_urgent = true}, NULL, 0));
        tell_key((struct br_tls_key){.generation = 3});
        world_run(w, 1500 * MS);
        assert_int_equal(newest_key().generation, age_ms == 0 ? 3 : 4);
    }
}

static void test_a_connection_whose_certificate_has_expired_brings_notes_but_no_key(void **state)
{
    struct certificate peer = PEER;
    const struct note ban = ban_of("gone");
    (void)state;
    cluster(1);
    peer.until = w->now + 2 * S;
    int line = greet("p", peer);
    for (uint32_t late = 0; late <= 1; late++) {
        world_run_until(w, peer.until - 1 + late);
        send_frame(line, BR_CONTROL_UPDATE, update_of(&(struct br_tls_key){.generation = 5 + late}, NULL, 0));
        assert_int_equal(status_of(0).key_generation, 5);
    }
    send_frame(line, BR_CONTROL_UPDATE, update_of(NULL, &ban, 1));
    assert_int_equal(status_of(0).notes, 1);
}

/* n1 pays no heed to the end of its certificate. Its link lasts some seconds more. */
static void test_a_link_whose_certificate_has_expired_gets_notes_but_no_key(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    cluster(1);
    add_member();
    stand_ins[1].own.until = w->now + 10 * S;
    stand_ins[1].has_no_clock = true;
    configure(1, BRUIT_TLS_REQUIRE, PATTERN);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run_until(w, stand_ins[1].own.until);
    assert_int_equal(status_of(1).key_id, status_of(0).key_id);
    give(0, ban_of("gone"));
    uint32_t secret_id = status_of(0).key_id;
    world_run(w, MS);
    assert_true(status_of(1).notes == 1 && status_of(1).key_id != secret_id);
}

/* ---- shortages ---- */

static bool has_a_nonce(const struct world *world, uint32_t from, uint32_t to, struct bruit_bytes packet)
{
    struct br_envelope envelope;
    (void)world, (void)from, (void)to;
    assert_int_equal(br_envelope_decode(&envelope, packet), 0);
    assert_memory_not_equal(envelope.nonce, zeros, sizeof envelope.nonce);
    assert_int_not_equal(envelope.key_id, 0);
    return true;
}

/* The world's entropy leaves zeros when it fails. */
static void test_no_key_and_no_nonce_comes_from_entropy_that_has_failed(void **state)
{
    char name[16];
    (void)state;
    w->passes = has_a_nonce;
    cluster(2);
    for (unsigned nth = 1; nth <= 4; nth++) {
        (void)snprintf(name, sizeof name, "gone%u", nth);
        w->nodes[0].entropy_fails_in = nth;
        give(0, ban_of(name));
        assert_true(!status_of(0).has_key || status_of(0).key_id != 0);
        world_run(w, 5 * S);
        assert_int_equal(w->nodes[0].entropy_fails_in, 0);
        expect_one_key();
    }
    assert_true(world_all_alive(w));
}

static void test_a_join_without_memory_for_a_session_fails_at_once_and_the_next_succeeds(void **state)
{
    (void)state;
    cluster(1);
    configure(add_member(), BRUIT_TLS_REQUIRE, PATTERN);
    for (uint32_t poor = 0; poor <= 2; poor++) {
        for (uint32_t i = 0; i < 2; i++)
            stand_ins[i].has_no_memory = i == poor;
        assert_int_equal(world_join(w, 1, 0), 0);
        world_run(w, 50 * MS);
        assert_int_equal(world_events(w, 1, BRUIT_EVENT_JOIN_DONE, NULL, 0), poor + 1);
        assert_int_equal(world_last_event(w, 1, BRUIT_EVENT_JOIN_DONE)->contacted, poor == 2);
        assert_true(status_of(0).connections == 0 && status_of(1).connections == 0);
    }
    expect_one_key();
}

/* n0 drops an authority, or its key's hour is over. Then one allocation fails, or the entropy. */
static void test_a_key_that_is_due_comes_soon_after_a_shortage(void **state)
{
    struct test_memory *memory = &w->nodes[add_member()].memory;
    (void)state;
    for (int is_urgent = 0; is_urgent <= 1; is_urgent++)
        for (int is_entropy = 0; is_entropy <= 1; is_entropy++) {
            restart(0);
            trust(0, ROOT, OTHER_ROOT);
            tell_key((struct br_tls_key){.generation = 1, .age_ms = is_urgent ? 0 : 3599500});
            if (is_urgent)
                trust(0, ROOT, 0);
            memory->fail_at = is_entropy ? 0 : memory->count + 1;
            w->nodes[0].entropy_fails_in = (uint64_t)is_entropy;
            world_run(w, 3 * S);
            assert_true(memory->count >= memory->fail_at && w->nodes[0].entropy_fails_in == 0);
            assert_int_equal(status_of(0).key_generation, 2);
            assert_int_equal(newest_key().is_urgent, is_urgent);
        }
}

/* ---- who is told what ---- */

static unsigned count_updates(int line)
{
    unsigned count = 0;
    struct br_reader in;
    br_reader_init(&in, br_bytes(w->lines[line].bytes, w->lines[line].size));
    (void)br_read_bytes(&in, 1 + sizeof(struct certificate));
    while (br_reader_left(&in) > 0) {
        uint32_t head = br_read_u32(&in);
        (void)br_read_bytes(&in, head & 0xffffffu);
        count += head >> 24 == BR_CONTROL_UPDATE;
    }
    return count;
}

/* The test opens a link in the name of n1. Any other answer could go back and forth for ever. */
static void test_an_update_on_a_link_is_answered_only_if_it_has_a_key_that_has_lost(void **state)
{
    uint8_t bytes[256];
    struct br_writer out;
    (void)state;
    w->config.watch = BRUIT_WATCH_ON;
    cluster(2);
    tell_key((struct br_tls_key){.generation = 5});
    world_run(w, S);
    int line = greet("n1", stand_ins[1].own);
    send_frame(line, BR_CONTROL_UPDATE, update_of(NULL, NULL, 0));
    br_writer_init(&out, bytes, sizeof bytes);
    br_link_hello_encode(&out, &(struct br_link_hello){.from = bruit_text("n1"),
                                                       .to = bruit_text("n0"),
                                                       .nonce = {zeros, BR_LINK_NONCE_SIZE}});
    send_frame(line, BR_CONTROL_DATA, br_writer_bytes(&out));
    assert_int_equal(count_updates(line), 1);
    send_frame(line, BR_CONTROL_UPDATE, update_of(NULL, NULL, 0));
    send_frame(line, BR_CONTROL_UPDATE, update_of(&(struct br_tls_key){.generation = 5}, NULL, 0));
    assert_int_equal(count_updates(line), 1);
    send_frame(line, BR_CONTROL_UPDATE, update_of(&(struct br_tls_key){.generation = 4}, NULL, 0));
    assert_int_equal(count_updates(line), 2);
}

static void test_a_join_at_accept_is_followed_by_a_visit_if_either_side_has_notes(void **state)
{
    for (unsigned with_notes = 0; with_notes < 4; with_notes++) { /* a bit for each member */
        for (uint32_t node = 0; node < 2; node++) {
            configure(add_member(), BRUIT_TLS_ACCEPT, PATTERN);
            if (with_notes >> node & 1)
                give(node, ban_of(node == 0 ? "gone" : "lost"));
        }
        world_run(w, 5 * S);
        assert_int_equal(world_join(w, 1, 0), 0);
        world_run(w, 50 * MS);
        assert_int_equal(status_of(1).handshakes > 0, with_notes != 0);
        for (uint32_t node = 0; node < 2; node++)
            assert_int_equal(status_of(node).notes, (with_notes & 1) + (with_notes >> 1));
        end(state);
        begin(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_wrong_settings_are_explained_and_leave_tls_off),
        TEST(test_a_frame_out_of_turn_is_refused_and_an_unknown_one_is_skipped_after_the_hello),
        TEST(test_an_empty_or_oversized_frame_is_refused_at_its_head),
        TEST(test_a_truncated_hello_or_update_is_refused_and_nothing_of_it_is_taken),
        TEST(test_a_peer_whose_certificate_has_another_name_than_its_hello_is_told_nothing),
        TEST(test_a_dialler_refuses_another_member_than_it_wanted),
        TEST(test_each_refusal_has_words_and_one_of_a_later_release_counts_as_other),
        TEST(test_a_peer_with_a_bad_note_is_refused_once_and_its_earlier_notes_count),
        TEST(test_a_read_of_no_bytes_decides_nothing),
        TEST(test_a_stranger_may_send_64_kib_and_16_while_it_waits_for_its_turn),
        TEST(test_the_greatest_key_wins_whichever_comes_first),
        TEST(test_only_a_note_replaces_a_key_of_the_last_generation),
        TEST(test_a_new_key_goes_round_the_links_of_64_members_and_causes_three_visits_among_more),
        TEST(test_a_member_without_a_key_passes_on_only_one_that_is_still_new),
        TEST(test_a_key_that_outbids_another_names_our_notes_even_if_the_ledger_is_full),
        TEST(test_only_an_urgent_key_from_after_the_change_spares_a_member_its_own),
        TEST(test_a_connection_whose_certificate_has_expired_brings_notes_but_no_key),
        TEST(test_a_link_whose_certificate_has_expired_gets_notes_but_no_key),
        TEST(test_no_key_and_no_nonce_comes_from_entropy_that_has_failed),
        TEST(test_a_join_without_memory_for_a_session_fails_at_once_and_the_next_succeeds),
        TEST(test_a_key_that_is_due_comes_soon_after_a_shortage),
        TEST(test_an_update_on_a_link_is_answered_only_if_it_has_a_key_that_has_lost),
        TEST(test_a_join_at_accept_is_followed_by_a_visit_if_either_side_has_notes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
