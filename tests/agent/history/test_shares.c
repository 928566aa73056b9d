/* The journal in memory: what is summed up, what makes room, and who may see what. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/access/rights.h"
#include "agent/history/search.h"

#include <stdlib.h>

#define START_MS UINT64_C(1800000000000)
#define ALL_SHARES ((1u << BR_HISTORY_SHARES) - 1)
#define T(text) br_bytes_string(text)

static struct br_history_shares shares;
static struct br_history_search *search;
static uint64_t now_ms;

static int setup(void **state)
{
    (void)state;
    now_ms = START_MS;
    br_history_shares_init(&shares, 0, now_ms);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    br_history_search_free(search);
    search = NULL;
    br_history_shares_fini(&shares);
    return 0;
}

#define ADD(which, what, ...) add((struct br_history_entry){.kind = BR_HISTORY_##which, .action = T(what), __VA_ARGS__})

static void add(struct br_history_entry entry)
{
    entry.time_ms = ++now_ms;
    (void)br_history_shares_add(&shares, &entry); /* there is no disk to hurry */
}

static size_t ask_as(const struct br_token *token, const char *name, struct br_history_query query)
{
    query.shares = query.shares != 0 ? query.shares : ALL_SHARES;
    query.limit = query.limit != 0 ? query.limit : BR_HISTORY_LIMIT_MAX;
    br_history_query_name(&query, T(name));
    br_history_search_free(search);
    search = br_history_search_new(&query, token, &shares);
    assert_non_null(search);
    return search->count;
}

#define ASK(name, ...) ask_as(&br_token_unasked, name, (struct br_history_query){__VA_ARGS__})

static size_t ask_about(const char *name)
{
    return ASK(name, .after = 0);
}

static struct br_history_entry found(size_t index)
{
    return br_history_search_entry(search, index);
}

static void test_a_key_that_changes_all_the_time_is_summed_up(void **state)
{
    (void)state;
    for (int i = 0; i < 6; i++)
        ADD(KEY, "written", .key = T("hot"), .by = T("a"));
    assert_int_equal(ask_about("hot"), 6);
    struct br_history_entry first = found(5);
    for (int i = 0; i < 10000; i++)
        ADD(KEY, "written", .key = T("hot"), .by = T("a"));
    assert_int_equal(ask_about("hot"), 6);
    assert_int_equal(found(5).count, 10001);
    assert_int_equal(found(5).earliest_ms, first.time_ms);
    assert_int_equal(found(5).time_ms, now_ms);
    assert_int_equal(found(5).replaces, first.id);
    assert_int_equal(found(5).id, shares.last_id);

    /* Another writer is news, and so is the first write after a pause. */
    ADD(KEY, "written", .key = T("hot"), .by = T("b"));
    now_ms += 120000;
    ADD(KEY, "written", .key = T("hot"), .by = T("a"));
    assert_int_equal(ask_about("hot"), 8);
    assert_int_equal(found(7).count, 0);
}

static void test_a_sum_ends_after_an_hour(void **state)
{
    (void)state;
    for (int minute = 0; minute < 180; minute++, now_ms += 60000)
        ADD(KEY, "written", .key = T("hot"));
    assert_int_equal(ask_about("hot"), 5 + 3);
    assert_int_equal(found(5).count + found(6).count + found(7).count, 175);
}

static void test_a_flapping_check_keeps_the_output_of_its_failures_and_its_last_state(void **state)
{
    (void)state;
    for (int i = 0; i < 100; i++) {
        ADD(SERVICE, "health", .instance = T("web"), .health = T("critical"), .detail = T("pool exhausted"));
        ADD(SERVICE, "health", .instance = T("web"), .health = T("passing"), .detail = T("fine"));
    }
    assert_int_equal(ask_about("web"), 12);
    assert_true(br_bytes_equal(found(10).detail, T("pool exhausted")));
    assert_true(br_bytes_equal(found(11).health, T("passing")));
}

static void flap(int checks, int rounds, uint64_t pause_ms, size_t output_size)
{
    static const uint8_t output[BR_HISTORY_TEXT_MAX];
    char id[32];
    for (int round = 0; round < rounds; round++, now_ms += pause_ms) {
        for (int i = 0; i < checks; i++) {
            (void)snprintf(id, sizeof id, "web-%d", i);
            ADD(SERVICE, "health", .instance = T(id), .health = T(round % 2 ? "passing" : "critical"),
                .detail = {output, output_size});
        }
    }
}

/* The first rounds do not fit into memory, so each subject's entry is gone before its next change. */
static void test_checks_that_flap_by_turns_are_summed_up_without_a_disk(void **state)
{
    (void)state;
    flap(100, 40, 0, BR_HISTORY_TEXT_MAX);
    assert_int_equal(ASK("web-7", .shares = 1u << BR_HISTORY_FLAPS), 2);
    assert_true(found(1).count >= 10);
}

/* All night: so quickly that they are summed up, and then too slowly for that. */
static void test_flapping_checks_do_not_push_out_an_earlier_failure(void **state)
{
    (void)state;
    ADD(SERVICE, "health", .instance = T("victim"), .health = T("critical"));
    flap(150, 400, 30000, 256);
    flap(150, 60, 300000, 256);
    assert_int_equal(ask_about("victim"), 1);
    assert_int_equal(search->losses[BR_HISTORY_SERVICE].count, 0);
    assert_true(search->losses[BR_HISTORY_FLAPS].count > 0);
}

static void test_requests_of_one_host_are_summed_up_across_connections(void **state)
{
    (void)state;
    char client[32];
    for (int port = 0; port < 100; port++) {
        (void)snprintf(client, sizeof client, "10.0.0.%d:%d", 1 + port % 2, 40000 + port);
        ADD(REQUEST, "kv-put", .key = T("k"), .client = T(client), .writes_keys = true);
    }
    assert_int_equal(ask_about("k"), 12);
}

static void test_a_flood_of_writes_pushes_out_only_writes(void **state)
{
    (void)state;
    char key[32];
    ADD(MEMBER, "failed", .member = T("victim"));
    ADD(KEY, "deleted", .key = T("victim"));
    ADD(REQUEST, "kv-delete", .key = T("victim"));
    ADD(KEY, "written", .key = T("victim"));
    for (int i = 0; i < 20000; i++) {
        (void)snprintf(key, sizeof key, "flood/%d", i);
        ADD(KEY, "written", .key = T(key));
        ADD(REQUEST, "kv-put", .key = T(key), .writes_keys = true);
    }
    assert_int_equal(ask_about("victim"), 3);
    assert_int_equal(search->losses[BR_HISTORY_DELETES].until_ms, START_MS);
    struct br_history_loss loss = search->losses[BR_HISTORY_KEY];
    size_t kept = ASK("flood/", .shares = 1u << BR_HISTORY_KEY);
    assert_int_equal(kept + loss.count, 20001);
    assert_int_equal(found(0).time_ms, loss.until_ms + 2);
}

static void test_the_shares_keep_the_promised_sizes(void **state)
{
    (void)state;
    size_t memory_kib = 32 /* buckets and traces */, disk_kib = 0;
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++) {
        memory_kib += br_history_share_rules[i].memory_kib;
        disk_kib += br_history_share_rules[i].disk_kib;
    }
    assert_in_range(memory_kib, 1, 1024);
    assert_in_range(disk_kib, 1, 32 * 1024 - 256 /* inner pages */);
}

static void test_a_disk_that_hangs_does_not_fill_the_memory(void **state)
{
    (void)state;
    char key[32];
    shares.awaits_disk = true;
    for (int i = 0; i < 40000; i++) {
        (void)snprintf(key, sizeof key, "flood/%d", i);
        ADD(KEY, "written", .key = T(key));
    }
    assert_in_range(shares.each[BR_HISTORY_KEY].size, 1 << 20, 2 << 20);
    assert_true(shares.each[BR_HISTORY_KEY].unsaved.count > 0);
}

static void test_a_name_finds_members_instances_and_prefixes(void **state)
{
    (void)state;
    struct br_blob list = BR_BLOB_EMPTY;
    br_history_list_instance(&list, T("db"), T("db-1"));
    br_history_list_instance(&list, T("web"), T("web-1"));
    ADD(MEMBER, "failed", .member = T("host"), .instances = br_blob_bytes(&list));
    ADD(SERVICE, "health", .member = T("other"), .service = T("web"), .instance = T("web-2"));
    ADD(KEY, "written", .key = T("web/colour"), .by = T("host"));
    ADD(REQUEST, "kv-delete", .key = T("app/"), .is_prefix = true);
    br_blob_release(&list);
    assert_int_equal(ask_about("host"), 1);
    assert_int_equal(ask_about("web-1"), 1);
    assert_int_equal(ask_about("web"), 3);
    assert_int_equal(ASK("web", .is_exact = true), 2);
    assert_int_equal(ask_about("app/x"), 1);
    assert_int_equal(ask_about("hos"), 0);
    ADD(AGENT, "started", .earliest_ms = START_MS - 5000);
    assert_int_equal(ask_about("hos"), 1);
    assert_int_equal(ASK("", .since_ms = START_MS - 2000, .until_ms = START_MS - 1000), 1);
    assert_int_equal(ASK("", .since_ms = START_MS + 2, .until_ms = START_MS + 3), 3);
}

static void test_a_token_sees_what_its_scopes_may_read(void **state)
{
    (void)state;
    struct br_tokens tokens = {.count = 0};
    struct br_blob list = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX];
    assert_int_equal(br_tokens_parse(&tokens,
                                     T("read secret-of-keys key:app/\nread secret-of-services service:web\n"
                                       "read secret-of-all-keys key:*\n"),
                                     true, why),
                     0);
    const struct br_token *keys = &tokens.items[0], *services = &tokens.items[1], *all_keys = &tokens.items[2];
    br_history_list_instance(&list, T("web"), T("web-1"));
    ADD(MEMBER, "failed", .member = T("host"), .instances = br_blob_bytes(&list), .instance_count = 1);
    ADD(REQUEST, "kv-put", .key = T("app/a"), .token = T("deploy"), .client = T("10.0.0.1:1"));
    ADD(KEY, "written", .key = T("app/a"));
    ADD(KEY, "written", .key = T("other/a"));
    ADD(KEY, "written", .key = T(BR_RESERVED_KEY_PREFIX "a"));
    ADD(SERVICE, "health", .service = T("web"));
    ADD(REQUEST, "force-leave", .member = T("host"));
    ADD(SECURITY, "revoked", .member = T("host"));
    ADD(EVIDENCE, "suspected", .member = T("host"));
    struct br_history_query all = {.limit = 100};
    assert_int_equal(ask_as(keys, "", all), 3);
    assert_int_equal(found(0).instances.size + found(0).instance_count, 0);
    assert_int_equal(found(1).token.size + found(1).client.size, 0);
    assert_int_equal(ask_as(keys, "web", all), 0);
    assert_int_equal(ask_as(all_keys, "", all), 4);
    assert_int_equal(ask_as(services, "", all), 2);
    assert_int_equal(found(0).instance_count, 1);
    assert_int_equal(ask_about(""), 9);
    assert_true(br_bytes_equal(found(1).token, T("deploy")));
    br_blob_release(&list);
    br_tokens_release(&tokens);
}

static void test_the_longest_entry_fits_and_is_cut_between_characters(void **state)
{
    (void)state;
    struct br_blob text = BR_BLOB_EMPTY, list = BR_BLOB_EMPTY;
    for (int i = 0; i < 2000; i++) {
        br_blob_text(&text, "€");
        br_history_list_instance(&list, T("ab"), T("cd"));
    }
    struct bruit_bytes t = br_blob_bytes(&text);
    add((struct br_history_entry){BR_HISTORY_MEMBER,    1, 1,   1,    1,    1, 1, t, t, t, t, t, t, t, t, t, t, t,
                                  br_blob_bytes(&list), 1, {0}, true, false});
    assert_int_equal(ask_about(""), 1);
    assert_int_equal(found(0).detail.size, 1023);
    assert_int_equal(found(0).instances.size, BR_HISTORY_INSTANCES_SIZE_MAX);
    br_blob_release(&text);
    br_blob_release(&list);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_key_that_changes_all_the_time_is_summed_up),
        TEST(test_a_sum_ends_after_an_hour),
        TEST(test_a_flapping_check_keeps_the_output_of_its_failures_and_its_last_state),
        TEST(test_checks_that_flap_by_turns_are_summed_up_without_a_disk),
        TEST(test_flapping_checks_do_not_push_out_an_earlier_failure),
        TEST(test_requests_of_one_host_are_summed_up_across_connections),
        TEST(test_a_flood_of_writes_pushes_out_only_writes),
        TEST(test_the_shares_keep_the_promised_sizes),
        TEST(test_a_disk_that_hangs_does_not_fill_the_memory),
        TEST(test_a_name_finds_members_instances_and_prefixes),
        TEST(test_a_token_sees_what_its_scopes_may_read),
        TEST(test_the_longest_entry_fits_and_is_cut_between_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
