/* An agent that is asked for the token behind a change never names one that did not make it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/access/rights.h"
#include "agent/history/ask.h"

#define T(text) br_bytes_string(text)

enum { WRITTEN, DELETED };

static struct br_history_shares shares;
static uint64_t now_ms, lead_ms; /* the times of writes are ahead by `lead_ms` */

static int setup(void **state)
{
    now_ms = UINT64_C(1800000000000);
    lead_ms = *state != NULL ? *(uint64_t *)*state : 0;
    br_history_shares_init(&shares, 0, now_ms);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    br_history_shares_fini(&shares);
    return 0;
}

/* Makes a change so many times, 20 ms apart. Returns the time of the last write. */
static uint64_t change(uint8_t action, const char *key, const char *token, size_t count)
{
    struct br_history_entry entry = {.kind = BR_HISTORY_KEY, .action = T(action == WRITTEN ? "written" : "deleted")};
    entry.key = T(key);
    entry.token = T(token);
    entry.by = entry.client = T("a");
    while (count-- > 0) {
        entry.time_ms = now_ms += 20;
        entry.written_ms = now_ms + lead_ms;
        (void)br_history_shares_add(&shares, &entry); /* there is no disk to hurry */
    }
    return entry.written_ms;
}

static const char *who(uint8_t action, uint64_t written_ms, uint32_t span_ms)
{
    static char token[16];
    uint8_t payload[16];
    struct br_writer w;
    struct br_history_query query;
    struct br_blob out = BR_BLOB_EMPTY;
    br_writer_init(&w, payload, sizeof payload);
    br_write_bytes(&w, br_bytes(((uint8_t[]){'h', action}), 2));
    br_write_u64(&w, written_ms);
    br_write_u32(&w, span_ms);
    br_write_u8(&w, 'k');
    assert_true(br_history_read_question(br_writer_bytes(&w), &query));
    struct br_history_search *search = br_history_search_new(&query, &br_token_unasked, &shares);
    br_history_write_finding(search, T("a"), &out);
    const char *findings[] = {br_blob_string(&out) + 2 + out.data[1], "no request", "no record", "several"};
    (void)snprintf(token, sizeof token, "%s", findings[out.data[0]]);
    br_history_search_free(search);
    br_blob_release(&out);
    return token;
}

static void test_a_sum_does_not_stand_in_for_a_dropped_change(void **state)
{
    char key[16];
    (void)state;
    change(WRITTEN, "k", "cron", 7);
    change(DELETED, "k", "cron", 7);
    uint64_t deleted_ms = change(DELETED, "k", "alice", 1), last_ms = 0;
    change(WRITTEN, "k", "cron", 1);
    assert_string_equal(who(DELETED, deleted_ms, 0), "alice");
    for (int i = 0; i < 2000; i++) {
        (void)snprintf(key, sizeof key, "%d", i);
        change(DELETED, key, "flood", 1);
        last_ms = change(DELETED, "k", "cron", 1);
    }
    assert_string_equal(who(DELETED, deleted_ms, 0), "no record");
    assert_string_equal(who(DELETED, last_ms, 0), "cron");
}

static void test_a_sum_does_not_hide_another_token(void **state)
{
    (void)state;
    uint64_t within_ms = change(WRITTEN, "k", "cron", 7);
    change(WRITTEN, "k", "cron", 1);
    change(WRITTEN, "k", "alice", 1);
    uint64_t last_ms = change(WRITTEN, "k", "cron", 100);
    assert_string_equal(who(WRITTEN, within_ms, 0), "cron");
    assert_string_equal(who(WRITTEN, last_ms, 100), "cron");
    assert_string_equal(who(WRITTEN, last_ms, 2100), "several");
    assert_string_equal(who(WRITTEN, last_ms + 1, 100), "no record");
}

static void test_a_change_within_a_sum_shares_its_millisecond(void **state)
{
    (void)state;
    uint64_t shared_ms = change(WRITTEN, "k", "cron", 7);
    now_ms -= 20;
    change(WRITTEN, "k", "alice", 1);
    change(WRITTEN, "k", "cron", 1);
    assert_string_equal(who(WRITTEN, shared_ms, 0), "several");
}

int main(void)
{
    static uint64_t ten_minutes = 600000;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_sum_does_not_stand_in_for_a_dropped_change, setup, teardown),
        cmocka_unit_test_prestate_setup_teardown(test_a_sum_does_not_stand_in_for_a_dropped_change, setup, teardown,
                                                 &ten_minutes),
        cmocka_unit_test_setup_teardown(test_a_sum_does_not_hide_another_token, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_change_within_a_sum_shares_its_millisecond, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
