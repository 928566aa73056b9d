/* The rules of engine/tls/ at their exact times, during shortages, and what a member tells of its TLS. */
#include "codec/addr.h"
#include "codec/tls/report.h"
#include "engine/tls/state.h"
#include "engine/tls/view.h"
#include "engine/tls_cluster.h"

#define S BRUIT_SECOND
#define MS BRUIT_MILLISECOND

/* ---- reports ---- */

static struct br_tls_report report;

static void hear_report(struct world *world, uint32_t node, const struct bruit_event *event)
{
    static uint8_t bytes[BR_REPORT_SIZE_MAX];
    struct bruit_query_answer answer;
    (void)world, (void)node;
    if (bruit_query_answer_read(event, &answer) != 0)
        return;
    memcpy(bytes, answer.payload.data, answer.payload.size);
    assert_int_equal(br_tls_report_decode(&report, br_bytes(bytes, answer.payload.size)), 0);
}

/* n0 asks n1 about the last note, and about the member `name` unless that is empty. NULL: about nothing. */
static void ask(const char *name)
{
    uint8_t question[BRUIT_TLS_MARK_SIZE + 16];
    struct br_writer out;
    br_writer_init(&out, question, sizeof question);
    if (name != NULL) {
        br_write_bytes(&out, br_bytes(last_note, sizeof last_note));
        br_write_bytes(&out, bruit_text(name));
    }
    struct bruit_bytes asked = bruit_text("n1");
    struct bruit_query_params params = {.struct_size = sizeof params,
                                        .name = bruit_text(BR_TLS_QUERY),
                                        .payload = br_writer_bytes(&out),
                                        .nodes = &asked,
                                        .node_count = 1,
                                        .is_direct = true};
    report = (struct br_tls_report){.mode = UINT8_MAX};
    w->hears = hear_report;
    assert_int_equal(bruit_query_start(w->nodes[0].engine, &params, &(uint32_t){0}, w->now), 0);
    world_settle(w, 0);
    world_run(w, 10 * MS);
    assert_int_not_equal(report.mode, UINT8_MAX);
}

static const uint8_t *key_of(uint32_t node)
{
    struct bruit_tls_identity self;
    providers[node].self(providers[node].context, &self);
    return self.marks.data;
}

static void test_a_report_has_the_mode_the_certificate_and_the_authorities(void **state)
{
    uint8_t marks[2][BRUIT_TLS_MARK_SIZE];
    (void)state;
    bruit_config_standard_modules(&w->config);
    cluster(2, BRUIT_TLS_ACCEPT);
    provide(1, "both", "n1");
    configure(1, BRUIT_TLS_ACCEPT, PATTERN, true);
    memcpy(marks, providers[1].authorities(providers[1].context).data, sizeof marks);
    unsigned ours = memcmp(marks[0], providers[0].authorities(providers[0].context).data, sizeof marks[0]) != 0;
    ask("");
    assert_true(report.mode == BRUIT_TLS_ACCEPT && report.seen.size == 0);
    assert_true(br_bytes_equal(report.pattern, bruit_text(PATTERN)));
    assert_memory_equal(report.key, key_of(1), sizeof report.key);
    assert_true(report.authorities.size == (size_t)2 * BR_REPORT_AUTHORITY_SIZE && report.in_chain == 1u << ours);
    assert_in_range(report.seconds_left, 29 * 86400, 30 * 86400);
    assert_int_equal(report.expiries.size, 2 * BR_REPORT_EXPIRY_SIZE);
    for (size_t i = 0; i < 2; i++)
        assert_in_range(br_tls_report_expiry_of(&report, marks[i]), 29 * 86400, 30 * 86400);
    ask(NULL);
    assert_true(report.mode == BRUIT_TLS_ACCEPT && report.pattern.size == 0);
    configure(1, BRUIT_TLS_OFF, NULL, false);
    ask("");
    assert_true(report.mode == BRUIT_TLS_OFF && report.authorities.size == 0 && report.pattern.size == 0);
}

static void test_a_report_says_whether_a_change_has_settled_and_the_notes_are_stored(void **state)
{
    (void)state;
    bruit_config_standard_modules(&w->config);
    w->has_disks = w->config.has_store = true;
    w->disk_delay = S;
    cluster(2, BRUIT_TLS_ACCEPT);
    memset(last_note, 0, sizeof last_note);
    for (int is_renewal = 0; is_renewal <= 1; is_renewal++) {
        world_run(w, 20 * S);
        ask("");
        assert_int_equal(report.flags, BR_REPORT_STORES);
        w->nodes[0].dial_error = w->nodes[1].dial_error = BRUIT_ETIMEOUT;
        configure(1, BRUIT_TLS_SEND, PATTERN, is_renewal);
        ask("");
        assert_int_equal(report.flags, BR_REPORT_STORES | BR_REPORT_SETTLING);
        w->nodes[0].dial_error = w->nodes[1].dial_error = 0;
    }
    world_run(w, 20 * S);
    assert_int_equal(revoke_member(1, "ca", "gone"), 0);
    ask("");
    assert_int_equal(report.flags & ~BR_REPORT_SETTLING, BR_REPORT_UNSAVED | BR_REPORT_HAS_NOTE);
    world_run(w, 2 * S);
    ask("");
    assert_int_equal(report.flags & ~BR_REPORT_SETTLING, BR_REPORT_STORES | BR_REPORT_HAS_NOTE);
}

/* n1 passes the key of the note on to the thief n2, until it trusts the note's authority. */
static void test_a_member_that_verifies_a_note_late_confirms_it_once_the_thief_has_no_key(void **state)
{
    (void)state;
    bruit_config_standard_modules(&w->config);
    cluster(3, BRUIT_TLS_REQUIRE);
    shell("cat ca2.pem ca.pem >newer.pem");
    provide(0, "newer", "n0");
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, true);
    assert_int_equal(revoke_member(0, "ca2", "n2"), 0);
    world_run(w, 12 * S);
    uint32_t stolen = status_of(2).key_id;
    assert_int_equal(status_of(0).key_id, stolen);
    provide(1, "newer", "n1");
    configure(1, BRUIT_TLS_REQUIRE, PATTERN, true);
    world_run(w, 700 * MS);
    assert_int_equal(status_of(1).notes, 1);
    ask("");
    assert_false(report.flags & BR_REPORT_HAS_NOTE);
    world_run(w, S);
    ask("");
    assert_true(report.flags & BR_REPORT_HAS_NOTE);
    for (uint32_t i = 0; i < 2; i++)
        for (const struct br_datagram_key *key = w->nodes[i].engine->tls->keys;
             key < w->nodes[i].engine->tls->keys + BR_TLS_KEYS_MAX; key++)
            assert_true(key->id != stolen || key->read_until <= w->now);
}

static void assert_seen(size_t place, const uint8_t *key, bool is_shared)
{
    assert_true(report.seen.size > place * BR_REPORT_SEEN_SIZE);
    assert_memory_equal(report.seen.data + place * BR_REPORT_SEEN_SIZE, key, BRUIT_TLS_MARK_SIZE);
    assert_int_equal(report.seen.data[place * BR_REPORT_SEEN_SIZE + BRUIT_TLS_MARK_SIZE], is_shared);
}

static void test_a_report_has_the_keys_that_a_member_has_shown_the_newest_first_and_banned_ones_last(void **state)
{
    uint8_t first[BRUIT_TLS_MARK_SIZE];
    (void)state;
    bruit_config_standard_modules(&w->config);
    cluster(4, BRUIT_TLS_REQUIRE);
    memcpy(first, key_of(2), sizeof first);
    for (uint32_t i = 0; i < 4; i++)
        configure(i, BRUIT_TLS_REQUIRE, PATTERN ",any.test", false);
    for (uint32_t i = 2; i < 4; i++) {
        provide(i, "ca", "shared");
        configure(i, BRUIT_TLS_REQUIRE, PATTERN ",any.test", true);
    }
    world_run(w, 20 * S);
    ask("n2");
    assert_true(report.seen.size == (size_t)2 * BR_REPORT_SEEN_SIZE && report.pattern.size == 0);
    assert_false(report.flags & BR_REPORT_SAW_BANNED);
    assert_seen(0, key_of(2), true);
    assert_seen(1, first, false);
    assert_int_equal(give_order(1, "ca", (struct br_order){.marks = {key_of(2), BRUIT_TLS_MARK_SIZE}}), 0);
    world_run(w, 2 * S);
    ask("n2");
    assert_true(report.flags & BR_REPORT_SAW_BANNED);
    assert_seen(0, first, false);
    assert_seen(1, key_of(2), true);
    ask("nobody");
    assert_true(report.seen.size == 0 && !(report.flags & BR_REPORT_SAW_BANNED));
}

static void test_the_agent_sees_each_note_and_how_full_the_table_is(void **state)
{
    struct br_tls_note_view note;
    char name[16];
    (void)state;
    cluster(2, BRUIT_TLS_REQUIRE);
    for (unsigned i = 0; i < 11; i++) {
        assert_int_equal(br_tls_notes_percent(w->nodes[0].engine), 0);
        (void)snprintf(name, sizeof name, "gone%u", i);
        assert_int_equal(revoke_member(0, "ca", name), 0);
    }
    assert_int_equal(br_tls_notes_percent(w->nodes[0].engine), 1);
    world_run(w, 2 * S);
    for (uint32_t node = 0; node < 2; node++) {
        assert_true(br_tls_note_at(w->nodes[node].engine, 10, &note));
        assert_true(note.is_in_force && note.is_given == (node == 0) && note.lift == 0 && note.serial_count == 0);
        assert_false(br_tls_note_at(w->nodes[node].engine, 11, &note));
    }
    provide(0, "ca2", "new0");
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, true);
    assert_true(br_tls_notes_percent(w->nodes[0].engine) == 0 && !br_tls_has_note(w->nodes[0].engine, last_note));
}

/* ---- modes ---- */

static struct br_tls *tls_of(uint32_t node)
{
    return w->nodes[node].engine->tls;
}

static uint64_t drops_of(uint32_t node, enum bruit_drop reason)
{
    return world_stats(w, node).drops[reason];
}

static void test_datagrams_change_to_the_own_key_two_seconds_after_the_step_to_sending(void **state)
{
    (void)state;
    cluster(3, BRUIT_TLS_ACCEPT);
    configure(0, BRUIT_TLS_SEND, PATTERN, false);
    assert_true(status_of(0).has_key);
    world_run(w, 2 * S - 1);
    assert_true(w->nodes[0].engine->wire.wrapping == 0 && status_of(1).has_key && status_of(2).has_key);
    world_run(w, 1);
    assert_int_not_equal(w->nodes[0].engine->wire.wrapping, 0);
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, false);
    world_run(w, 3 * S);
    assert_true(drops_of(0, BRUIT_DROP_NOT_SEALED) > 0 && drops_of(1, BRUIT_DROP_NOT_SEALED) == 0);
}

static void test_requiring_tls_ends_plain_connections_but_not_those_that_are_undecided(void **state)
{
    struct bruit_addr stranger = world_addr(9, 9, 999);
    (void)state;
    cluster(2, BRUIT_TLS_ACCEPT);
    int plain = world_dial(w, 0, &stranger), silent = world_dial(w, 0, &stranger);
    world_line_write(w, &w->lines[plain], br_bytes(&(uint8_t){BR_PUSHPULL}, 1));
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, false);
    assert_true(!w->lines[plain].is_open[1] && w->lines[silent].is_open[1]);
    const struct br_links *links = &w->nodes[0].engine->links;
    for (uint32_t i = 0; i < links->count; i++)
        assert_int_not_equal(links->items[i]->stage, BR_LINK_UP);
}

static void test_a_member_with_another_label_is_refused_and_the_agent_learns_where(void **state)
{
    (void)state;
    cluster(1, BRUIT_TLS_REQUIRE);
    w->nodes[world_add(w)].config.label = bruit_text("other");
    provide(1, "ca", "n1");
    start(1, BRUIT_TLS_REQUIRE);
    for (int round = 0; round < 3; round++) {
        assert_int_equal(world_join(w, 1, 0), 0);
        world_run(w, 600 * MS);
    }
    assert_string_equal(status_of(0).refusal, "it has the label of another cluster");
    struct br_tls_refusal_seen seen = br_tls_latest_refusal(w->nodes[0].engine);
    assert_true(br_addr_equal(&seen.addr, &w->nodes[1].addr) && seen.at > w->now - 600 * MS);
    assert_int_equal(world_traced(w, 0, "no connection with 10.0.0.2:7946: it has the label of another cluster"), 2);
    assert_true(status_of(0).handshakes == 3 && status_of(0).connections == 0);
}

static uint32_t count_waiting(void)
{
    const struct br_tls *tls = w->nodes[0].engine->tls;
    uint32_t count = 0;
    for (uint32_t i = 0; i < tls->tunnel_count; i++)
        count += tls->tunnels[i]->stage == BR_TUNNEL_WAITING;
    return count;
}

static void begin_handshakes(struct bruit_addr from, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        from.port = (uint16_t)(2000 + i);
        int line = world_dial(w, 0, &from);
        assert_true(line >= 0);
        world_line_write(w, &w->lines[line], br_bytes(&(uint8_t){0x16}, 1));
    }
}

static void test_strangers_do_not_use_up_the_handshakes_of_members(void **state)
{
    (void)state;
    cluster(2, BRUIT_TLS_REQUIRE);
    begin_handshakes(world_addr(9, 9, 0), 32);
    assert_int_equal(count_waiting(), 0);
    begin_handshakes(world_addr(9, 8, 0), 1);
    assert_int_equal(count_waiting(), 1);
    begin_handshakes(w->nodes[1].addr, 32);
    assert_int_equal(count_waiting(), 1);
    begin_handshakes(w->nodes[1].addr, 1);
    assert_int_equal(count_waiting(), 2);
}

static uint32_t count_links_up(void)
{
    const struct br_links *links = &w->nodes[0].engine->links;
    uint32_t count = 0;
    for (uint32_t i = 0; i < links->count; i++)
        count += links->items[i]->stage == BR_LINK_UP;
    return count;
}

static void test_a_link_of_the_old_certificate_ends_after_five_seconds_without_a_replacement(void **state)
{
    (void)state;
    cluster(2, BRUIT_TLS_REQUIRE);
    w->nodes[0].dial_error = w->nodes[1].dial_error = BRUIT_ETIMEOUT;
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, true);
    world_run(w, 4900 * MS);
    assert_true(count_links_up() > 0);
    world_run(w, 200 * MS);
    assert_int_equal(count_links_up(), 0);
}

/* ---- keys ---- */

static void test_only_the_first_name_replaces_the_key_and_the_old_one_is_read_for_a_minute(void **state)
{
    (void)state;
    cluster(3, BRUIT_TLS_REQUIRE);
    assert_int_equal(bruit_tick(w->nodes[0].engine, w->now), 0);
    struct bruit_tls_status before = status_of(0);
    const struct br_datagram_key *old = tls_of(1)->newest;
    world_run(w, 60 * S - before.key_age - 10 * MS);
    assert_int_equal(status_of(0).key_generation, before.key_generation);
    world_run(w, 100 * MS);
    expect_one_key(3);
    assert_true(status_of(1).key_generation == before.key_generation + 1 && status_of(1).key_age <= 100 * MS);
    assert_int_equal(status_of(1).key_id & 0xff, 0); /* see start() */
    world_run(w, 9800 * MS);
    assert_ptr_equal(tls_of(1)->in_use, old);
    world_run(w, 2 * S);
    assert_ptr_equal(tls_of(1)->in_use, tls_of(1)->newest);
    assert_in_range(old->read_until, w->now + 58 * S, w->now + 60 * S);
}

static void test_a_datagram_corrects_the_age_of_the_key(void **state)
{
    (void)state;
    w->config.watch = BRUIT_WATCH_OFF;
    cluster(2, BRUIT_TLS_REQUIRE);
    tls_of(1)->newest->born_ms += 500; /* as after a suspension of its host */
    world_run(w, 3 * S);
    assert_in_range(tls_of(1)->newest->born_ms - tls_of(0)->newest->born_ms, 0, 5);
}

/* ---- shortages ---- */

static void test_a_note_that_the_disk_has_refused_is_written_again(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    cluster(1, BRUIT_TLS_REQUIRE);
    w->nodes[0].disk_error = BRUIT_EIO;
    assert_int_equal(revoke_member(0, "ca", "gone"), 0);
    world_run(w, S);
    assert_true(w->nodes[0].record_count == 0 && br_notes_are_unsaved(tls_of(0)));
    w->nodes[0].disk_error = 0;
    world_run(w, 60 * S);
    assert_true(w->nodes[0].record_count == 1 && !br_notes_are_unsaved(tls_of(0)));
}

static void test_each_failed_allocation_of_the_first_call_leaves_tls_off(void **state)
{
    struct bruit_tls_options options = {BRUIT_TLS_REQUIRE, &providers[0], PATTERN, 0, false, 0};
    (void)state;
    cluster(1, BRUIT_TLS_OFF);
    for (uint64_t nth = 1; nth <= 2; nth++) {
        w->nodes[0].memory.fail_at = w->nodes[0].memory.count + nth;
        assert_int_equal(bruit_tls_configure(w->nodes[0].engine, &options, ++w->now), BRUIT_ENOMEM);
        assert_true(status_of(0).mode == BRUIT_TLS_OFF && w->nodes[0].engine->core.now == w->now);
    }
}

/* Large values cross records and chunks, while links are renewed, notes spread and allocations fail at random. */
static void test_all_have_one_key_the_notes_and_the_values_when_memory_returns(void **state)
{
    static uint8_t value[BRUIT_KV_VALUE_MAX];
    struct bruit_kv_entry entry;
    char name[16];
    unsigned notes = 0;
    (void)state;
    bruit_config_standard_modules(&w->config);
    w->shreds = true;
    cluster(3, BRUIT_TLS_REQUIRE);
    for (uint32_t round = 0; round < 24; round++) {
        uint32_t poor = round % 3, rich = (round + 1) % 3;
        (void)snprintf(name, sizeof name, "x%u", round);
        memset(value, (int)round, sizeof value);
        w->nodes[poor].memory.fail_one_in = 3 + 2 * round;
        struct bruit_bytes bytes = {value, sizeof value};
        assert_int_equal(bruit_kv_put(w->nodes[rich].engine, bruit_text(name), bytes, NULL, NULL, w->now), 0);
        if (round % 4 == 0)
            notes += revoke_member(rich, "ca", name) == 0;
        configure(rich, BRUIT_TLS_REQUIRE, PATTERN, true);
        world_run(w, 1200 * MS);
        w->nodes[poor].memory.fail_one_in = 0;
    }
    world_run(w, 50 * S);
    assert_true(world_all_alive(w) && notes == 6);
    expect_one_key(3);
    for (uint32_t i = 0; i < 3 * 24; i++) {
        (void)snprintf(name, sizeof name, "x%u", i / 3);
        assert_int_equal(bruit_kv_get(w->nodes[i % 3].engine, bruit_text(name), 0, &entry), 0);
        assert_true(entry.value.size == sizeof value && entry.value.data[sizeof value - 1] == i / 3);
        assert_int_equal(status_of(i % 3).notes, notes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_report_has_the_mode_the_certificate_and_the_authorities),
        TEST(test_a_report_says_whether_a_change_has_settled_and_the_notes_are_stored),
        TEST(test_a_report_has_the_keys_that_a_member_has_shown_the_newest_first_and_banned_ones_last),
        TEST(test_a_member_that_verifies_a_note_late_confirms_it_once_the_thief_has_no_key),
        TEST(test_the_agent_sees_each_note_and_how_full_the_table_is),
        TEST(test_datagrams_change_to_the_own_key_two_seconds_after_the_step_to_sending),
        TEST(test_requiring_tls_ends_plain_connections_but_not_those_that_are_undecided),
        TEST(test_a_member_with_another_label_is_refused_and_the_agent_learns_where),
        TEST(test_only_the_first_name_replaces_the_key_and_the_old_one_is_read_for_a_minute),
        TEST(test_a_datagram_corrects_the_age_of_the_key),
        TEST(test_a_note_that_the_disk_has_refused_is_written_again),
        TEST(test_each_failed_allocation_of_the_first_call_leaves_tls_off),
        TEST(test_all_have_one_key_the_notes_and_the_values_when_memory_returns),
        TEST(test_strangers_do_not_use_up_the_handshakes_of_members),
        TEST(test_a_link_of_the_old_certificate_ends_after_five_seconds_without_a_replacement),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
