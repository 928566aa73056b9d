/* Signed tokens among whole engines: a member that has learned of a removal never takes that token again. */
#include "engine/tls/tokens.h"
#include "engine/tls_stand_in.h"

#define REMOVAL ""

static const uint8_t *hash_of(uint32_t token)
{
    static uint8_t out[MARK];
    out[0] = token < 256 ? (uint8_t)(token * 37) : 255; /* large numbers are in order, which fills a table quickly */
    br_store_u32(out + 1, token);
    return out;
}

static struct note record_of(uint8_t authority, uint32_t token, const char *rights)
{
    const struct br_token_record record = {.hash = hash_of(token), .rights = bruit_text(rights)};
    struct note note;
    struct br_writer out;
    br_writer_init(&out, note.bytes, sizeof note.bytes);
    br_token_record_write(&out, mark_of(authority).data, &record);
    sign(&note, &out, authority);
    return note;
}

static int add_quietly(uint32_t node, struct note note)
{
    return br_tls_token_add(w->nodes[node].engine, br_bytes(note.bytes, note.size), false, w->now);
}

static void add(uint32_t node, struct note note)
{
    assert_int_equal(add_quietly(node, note), 0);
    world_settle(w, node);
}

static enum br_token_state state_of(uint32_t node, uint32_t token)
{
    return br_tls_token_find(w->nodes[node].engine, hash_of(token), NULL);
}

static void restart_from_disk(uint32_t node)
{
    const struct world_node *host = &w->nodes[node];
    restart(node);
    for (size_t i = 0; i < host->record_count; i++) {
        const struct world_record *record = &host->records[i];
        assert_int_equal(bruit_tls_load(host->engine, br_bytes(record->bytes, record->key_size),
                                        br_bytes(record->bytes + record->key_size, record->value_size)),
                         0);
    }
    configure(node, BRUIT_TLS_REQUIRE, PATTERN);
}

static void test_a_token_spreads_at_once_without_a_new_key_and_is_no_revocation(void **state)
{
    (void)state;
    cluster(8);
    uint32_t key = status_of(0).key_id;
    assert_int_equal(offer(0, record_of(ROOT, 1, "write")), BRUIT_EFORMAT);
    assert_int_equal(add_quietly(0, ban_of("gone")), BRUIT_EFORMAT);
    add(0, record_of(ROOT, 1, "write"));
    world_run(w, 200 * MS);
    for (uint32_t i = 0; i < 8; i++)
        assert_true(state_of(i, 1) == BR_TOKEN_LIVE && status_of(i).notes == 0 && status_of(i).key_id == key);
}

/* n0 does not know of the bans, and so it answers n1. */
static void test_a_revoked_member_takes_no_token_and_no_ban_from_a_revoked_peer(void **state)
{
    (void)state;
    cluster(2);
    give(1, ban_of("n0"));
    give(1, ban_of("n1"));
    add(0, record_of(ROOT, 1, "write"));
    give(0, ban_of("victim"));
    (void)world_join(w, 1, 0);
    world_run(w, S);
    assert_int_equal(state_of(1, 1), BR_TOKEN_UNKNOWN);
    assert_int_equal(status_of(1).notes, 2);
    give(0, crl_of(ROOT, ROOT, 2, 0, 99)); /* a newer CRL may end a ban, as an undo does */
    (void)world_join(w, 1, 0);
    world_run(w, S);
    assert_int_equal(status_of(1).notes, 3);
}

static void test_a_peer_forges_nothing_and_one_without_sums_is_sent_the_tokens(void **state)
{
    (void)state;
    cluster(1);
    add(0, record_of(ROOT, 1, "read"));
    const struct note sent[] = {forged(record_of(ROOT, 1, REMOVAL)), forged(record_of(ROOT, 2, "write")),
                                record_of(OTHER_ROOT, 2, "write"), record_of(ROOT, 3, "write")};
    int line = greet("p", certificate_of("p", PEER_KEY));
    for (size_t i = 0; i < COUNT_OF(sent); i++)
        send_frame(line, BR_CONTROL_TOKEN, br_bytes(sent[i].bytes, sent[i].size));
    assert_true(state_of(0, 1) == BR_TOKEN_LIVE && state_of(0, 2) == BR_TOKEN_UNKNOWN);
    assert_int_equal(state_of(0, 3), BR_TOKEN_LIVE);
    assert_true(last_frame(line, BR_CONTROL_UPDATE).size > 0 && last_frame(line, BR_CONTROL_TOKEN).size > 0);
}

static void test_a_removal_outlasts_its_ca_and_a_failing_disk(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    cluster(1);
    trust(0, ROOT, OTHER_ROOT);
    w->nodes[0].disk_error = BRUIT_EIO;
    add(0, record_of(OTHER_ROOT, 1, REMOVAL));
    world_run(w, S);
    w->nodes[0].disk_error = 0;
    add(0, record_of(OTHER_ROOT, 2, "write"));
    world_run(w, 11 * S);
    trust(0, ROOT, 0);
    restart_from_disk(0);
    add(0, record_of(ROOT, 1, "write"));
    assert_true(state_of(0, 1) == BR_TOKEN_REMOVED && state_of(0, 2) == BR_TOKEN_UNTRUSTED);
}

static void test_a_new_host_gets_no_token_that_a_dropped_ca_has_removed(void **state)
{
    (void)state;
    cluster(1);
    trust(0, ROOT, OTHER_ROOT);
    add(0, record_of(ROOT, 1, "write"));
    add(0, record_of(OTHER_ROOT, 1, REMOVAL));
    add(0, record_of(OTHER_ROOT, 2, REMOVAL));
    add(0, record_of(ROOT, 2, "write"));
    add(0, record_of(ROOT, 3, "write"));
    trust(0, ROOT, 0);
    configure(add_member(), BRUIT_TLS_REQUIRE, PATTERN);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, S);
    assert_true(state_of(1, 1) == BR_TOKEN_UNKNOWN && state_of(1, 2) == BR_TOKEN_UNKNOWN);
    assert_int_equal(state_of(1, 3), BR_TOKEN_LIVE);
}

static uint64_t remains_after_removal(uint32_t node, char text[64])
{
    add(node, record_of(ROOT, node, REMOVAL));
    struct bruit_engine *engine = w->nodes[node].engine;
    assert_int_equal(bruit_stop(engine, BRUIT_STOP_RESTART, 30 * BRUIT_SECOND, BRUIT_SECOND, w->now), 0);
    world_run(w, 12 * BRUIT_SECOND);
    return bruit_stop_remains(engine, text, 64);
}

static void test_a_stop_hands_a_removal_over_or_reports_it(void **state)
{
    char text[64];
    (void)state;
    w->config.watch = BRUIT_WATCH_OFF;
    cluster(4);
    assert_int_equal(remains_after_removal(3, text), 0);
    assert_int_equal(state_of(1, 3), BR_TOKEN_REMOVED);
    world_partition(w, 1, true);
    assert_int_equal(remains_after_removal(0, text), 1);
    assert_string_equal(text, "changes of tokens or revocations: 1");
}

static void test_a_full_table_refuses_tokens_but_neither_removals_nor_revocations(void **state)
{
    enum { FIRST = 256, BEYOND = FIRST + BR_TOKENS_MAX, END = FIRST + BR_TOKEN_RECORDS_MAX };
    (void)state;
    cluster(1);
    trust(0, ROOT, OTHER_ROOT);
    for (uint32_t token = FIRST; token < BEYOND; token++)
        assert_int_equal(add_quietly(0, record_of(OTHER_ROOT, token, "read")), 0);
    assert_int_equal(add_quietly(0, record_of(OTHER_ROOT, BEYOND, "read")), BRUIT_EFULL);
    struct note restored = record_of(OTHER_ROOT, BEYOND, "read");
    assert_int_equal(br_tls_token_add(w->nodes[0].engine, br_bytes(restored.bytes, restored.size), true, w->now), 0);
    for (uint32_t token = BEYOND; token < END; token++)
        assert_int_equal(add_quietly(0, record_of(OTHER_ROOT, token, REMOVAL)), 0);
    add(0, record_of(OTHER_ROOT, FIRST, REMOVAL));
    give(0, ban_of("gone"));
    trust(0, ROOT, 0);
    add(0, record_of(ROOT, END, "read")); /* in the place of a token of the dropped CA */
    assert_true(state_of(0, BEYOND - 1) == BR_TOKEN_UNKNOWN && state_of(0, END - 1) == BR_TOKEN_REMOVED);
}

static void test_a_handshake_carries_only_the_part_that_differs(void **state)
{
    (void)state;
    cluster(1);
    for (uint32_t token = 0; token < 255; token++)
        add(0, record_of(ROOT, token, "read"));
    configure(add_member(), BRUIT_TLS_REQUIRE, PATTERN);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, S);
    uint64_t whole = w->stream_bytes;
    add(0, record_of(ROOT, 255, "read"));
    world_run(w, S);
    assert_true(state_of(1, 0) == BR_TOKEN_LIVE && state_of(1, 255) == BR_TOKEN_LIVE);
    assert_true(w->stream_bytes - whole < whole / 4);
}

/* ---- random faults ---- */

enum { MEMBERS = 5, TOKENS = 12, STEPS = 60 };

struct story {
    enum br_token_state given[TOKENS], learned[MEMBERS][TOKENS];
    struct note backup[2 * TOKENS];
    size_t backup_count;
};

static uint32_t draw(uint32_t count)
{
    return (uint32_t)br_rng_below(&w->rng, count);
}

static void judge(struct story *story, bool is_calm)
{
    for (uint32_t node = 0; node < MEMBERS; node++)
        for (uint32_t token = 0; token < TOKENS && w->nodes[node].engine != NULL; token++) {
            enum br_token_state now = state_of(node, token);
            if (now < (is_calm ? story->given[token] : story->learned[node][token]) || now > story->given[token])
                fail_msg("seed %llu: n%u has token %u in state %d", (unsigned long long)w->seed, node, token, now);
            if (w->nodes[node].write_count == 0) /* only then does a member confirm */
                story->learned[node][token] = now;
        }
}

static void take_backup(struct story *story, uint32_t node)
{
    struct br_token_record record;
    for (story->backup_count = 0; br_tls_token_at(w->nodes[node].engine, story->backup_count, &record);) {
        struct note *copy = &story->backup[story->backup_count++];
        memcpy(copy->bytes, record.bytes.data, copy->size = record.bytes.size);
    }
}

static void act(struct story *story, uint32_t node)
{
    uint32_t token = draw(TOKENS), choice = draw(12);
    if (w->nodes[node].engine == NULL) {
        restart_from_disk(node);
        (void)world_join(w, node, (node + 1 + draw(MEMBERS - 1)) % MEMBERS); /* which may be down */
    } else if (choice < 5) {
        bool removes = choice < 2;
        add(node, record_of(draw(2) ? ROOT : OTHER_ROOT, token, removes ? REMOVAL : draw(2) ? "read" : "write"));
        if (story->given[token] != BR_TOKEN_REMOVED)
            story->given[token] = removes ? BR_TOKEN_REMOVED : BR_TOKEN_LIVE;
    } else if (choice < 7) {
        world_partition(w, 1 + draw(MEMBERS - 1), draw(2));
    } else if (choice < 9) {
        world_kill(w, node);
    } else if (choice == 9) {
        take_backup(story, node);
    } else {
        for (size_t i = 0; i < story->backup_count; i++)
            add(node, story->backup[i]);
    }
}

static void run_story(uint64_t seed)
{
    struct story story = {.backup_count = 0};
    world_free(w);
    w = world_new(seed);
    w->trace_level = BRUIT_TRACE_WARN;
    w->has_disks = w->config.has_store = true;
    w->disk_delay = MS;
    w->config.watch = seed % 2 == 0 ? BRUIT_WATCH_ON : BRUIT_WATCH_OFF;
    cluster(MEMBERS);
    for (uint32_t node = 0; node < MEMBERS; node++)
        trust(node, ROOT, OTHER_ROOT);
    for (int step = 0; step < STEPS; step++) {
        act(&story, draw(MEMBERS));
        judge(&story, false);
        world_run(w, (2 + draw(draw(4) == 0 ? 4000 : 20)) * MS);
        judge(&story, false);
    }
    for (uint32_t node = 0; node < MEMBERS; node++) {
        world_partition(w, node, false);
        if (w->nodes[node].engine == NULL)
            restart_from_disk(node);
    }
    for (uint32_t node = 1; node < MEMBERS; node++)
        assert_int_equal(world_join(w, node, node - 1), 0);
    assert_true(world_wait_all_alive(w, 120 * S));
    world_run(w, 90 * S);
    judge(&story, true);
}

static void test_no_partition_restart_or_restore_brings_a_removed_token_back(void **state)
{
    const char *seed = getenv("BRUIT_TEST_SEED"), *runs = getenv("BRUIT_TEST_RUNS");
    (void)state;
    for (uint64_t i = 0; i < (runs != NULL ? strtoull(runs, NULL, 10) : 10); i++)
        run_story(i + (seed != NULL ? strtoull(seed, NULL, 10) : 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_token_spreads_at_once_without_a_new_key_and_is_no_revocation),
        TEST(test_a_revoked_member_takes_no_token_and_no_ban_from_a_revoked_peer),
        TEST(test_a_peer_forges_nothing_and_one_without_sums_is_sent_the_tokens),
        TEST(test_a_removal_outlasts_its_ca_and_a_failing_disk),
        TEST(test_a_new_host_gets_no_token_that_a_dropped_ca_has_removed),
        TEST(test_a_stop_hands_a_removal_over_or_reports_it),
        TEST(test_a_full_table_refuses_tokens_but_neither_removals_nor_revocations),
        TEST(test_a_handshake_carries_only_the_part_that_differs),
        TEST(test_no_partition_restart_or_restore_brings_a_removed_token_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
