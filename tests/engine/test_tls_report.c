/* What a member tells of its TLS, to another member and to its agent (engine/tls/report.c). */
#include "engine/tls_cluster.h"

#include "codec/tls/report.h"
#include "engine/tls/view.h"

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
    world_run(w, 10 * BRUIT_MILLISECOND);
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
    w->disk_delay = BRUIT_SECOND;
    cluster(2, BRUIT_TLS_ACCEPT);
    memset(last_note, 0, sizeof last_note);
    for (int is_renewal = 0; is_renewal <= 1; is_renewal++) {
        world_run(w, 20 * BRUIT_SECOND);
        ask("");
        assert_int_equal(report.flags, BR_REPORT_STORES);
        w->nodes[0].dial_error = w->nodes[1].dial_error = BRUIT_ETIMEOUT;
        configure(1, BRUIT_TLS_SEND, PATTERN, is_renewal);
        ask("");
        assert_int_equal(report.flags, BR_REPORT_STORES | BR_REPORT_SETTLING);
        w->nodes[0].dial_error = w->nodes[1].dial_error = 0;
    }
    world_run(w, 20 * BRUIT_SECOND);
    assert_int_equal(revoke_member(1, "ca", "gone"), 0);
    ask("");
    assert_int_equal(report.flags & ~BR_REPORT_SETTLING, BR_REPORT_UNSAVED | BR_REPORT_HAS_NOTE);
    world_run(w, 2 * BRUIT_SECOND);
    ask("");
    assert_int_equal(report.flags & ~BR_REPORT_SETTLING, BR_REPORT_STORES | BR_REPORT_HAS_NOTE);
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
    world_run(w, 20 * BRUIT_SECOND);
    ask("n2");
    assert_true(report.seen.size == (size_t)2 * BR_REPORT_SEEN_SIZE && report.pattern.size == 0);
    assert_false(report.flags & BR_REPORT_SAW_BANNED);
    assert_seen(0, key_of(2), true);
    assert_seen(1, first, false);
    assert_int_equal(give_order(1, "ca", (struct br_order){.marks = {key_of(2), BRUIT_TLS_MARK_SIZE}}), 0);
    world_run(w, 2 * BRUIT_SECOND);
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
    world_run(w, 2 * BRUIT_SECOND);
    for (uint32_t node = 0; node < 2; node++) {
        assert_true(br_tls_note_at(w->nodes[node].engine, 10, &note));
        assert_true(note.is_in_force && note.is_given == (node == 0) && note.lift == 0 && note.serial_count == 0);
        assert_false(br_tls_note_at(w->nodes[node].engine, 11, &note));
    }
    provide(0, "ca2", "new0");
    configure(0, BRUIT_TLS_REQUIRE, PATTERN, true);
    assert_true(br_tls_notes_percent(w->nodes[0].engine) == 0 && !br_tls_has_note(w->nodes[0].engine, last_note));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_report_has_the_mode_the_certificate_and_the_authorities),
        TEST(test_a_report_says_whether_a_change_has_settled_and_the_notes_are_stored),
        TEST(test_a_report_has_the_keys_that_a_member_has_shown_the_newest_first_and_banned_ones_last),
        TEST(test_the_agent_sees_each_note_and_how_full_the_table_is),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
