/*
 * The campaign of replicated state finds the mistakes that it is there for.
 *
 * Somebody breaks the store in one place: a write is told to be on the disk and is not; what was deleted is taken for
 * news; stores that differ say that they are equal; a write leaves beside it what it had seen; a count of holders is
 * made up. Within some dozens of small runs the campaign must notice, by the check whose business it is, and say which
 * key and which write.
 *
 * The mistakes are put in by the linker (-Wl,--wrap, see cmake/tests.cmake): calls between the module's files come
 * here first. The module's sources know nothing of it, and no other program is linked so.
 */
#include "module/kv/core.h"
#include "module/kv/store/context.h"
#include "module/kv/store/map.h"
#include "sim/state/campaign.h"

#include <bruit/module.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define SEEDS 100

enum bug {
    NO_BUG,
    FORGETS_TO_STORE, /* one in twenty keys is not written to the disk, and said to be */
    RAISES_DELETED, /* one in ten times a write that was replaced or deleted is taken for one that was never seen */
    SAYS_EQUAL,  /* all stores have the same root, whatever is in them */
    LEAVES_SEEN, /* one in ten writes replaces nothing */
    MISCOUNTS,   /* acknowledgements of one are told as of three */
    ENDS_EARLY,  /* a value expires after half of its ttl */
    DISOWNS,     /* an owned value ends after a second, although its owner lives */
    NEVER_ENDS,  /* a value with a ttl is stored as a permanent one */
    STAYS_HIDDEN, /* a hidden value does not show when its owner is back */

    DOUBLES_ADDS,       /* one in twenty entries of counters is written under a second ID too */
    KEEPS_BATCHES,      /* one in twenty entries of a batch stays unwritten */
    RESETS_DO_NOT_LAST, /* the record of a reset expires after a second */
};

static enum bug bug;
static uint32_t calls; /* since the run began */

static bool happens(enum bug which, uint32_t every)
{
    return bug == which && ++calls % every == 0;
}

/* ------------------------------------------------------------------ the mistakes */

struct br_buf;
int __real_br_host_store_buf(struct bruit_host *host, struct bruit_bytes key, struct br_buf *value,
                             size_t size, uint64_t *token);
int __wrap_br_host_store_buf(struct bruit_host *host, struct bruit_bytes key, struct br_buf *value,
                             size_t size, uint64_t *token);
int __wrap_br_host_store_buf(struct bruit_host *host, struct bruit_bytes key, struct br_buf *value,
                             size_t size, uint64_t *token)
{
    static const struct bruit_bytes nobody = {(const uint8_t *)"no such key", 11};
    if (key.size > 4 && happens(FORGETS_TO_STORE, 20)) /* a key of the program's: "kkey-17" */
        return __real_br_host_store_buf(host, nobody, NULL, 0, token);
    return __real_br_host_store_buf(host, key, value, size, token);
}

bool __real_br_kv_context_covers(const struct br_kv_context *c, struct br_kv_dot dot);
bool __wrap_br_kv_context_covers(const struct br_kv_context *c, struct br_kv_dot dot);
bool __wrap_br_kv_context_covers(const struct br_kv_context *c, struct br_kv_dot dot)
{
    return __real_br_kv_context_covers(c, dot) && !happens(RAISES_DELETED, 10);
}

uint64_t __real_br_kv_store_root(const struct br_kv_store *s);
uint64_t __wrap_br_kv_store_root(const struct br_kv_store *s);
uint64_t __wrap_br_kv_store_root(const struct br_kv_store *s)
{
    return bug == SAYS_EQUAL ? 17 : __real_br_kv_store_root(s);
}

int __real_br_kv_store_put(struct br_kv_store *s, const struct br_kv_put *put, bruit_time now,
                           struct br_kv_write *write, struct br_kv_past *past, struct br_kv_merged *merged);
int __wrap_br_kv_store_put(struct br_kv_store *s, const struct br_kv_put *put, bruit_time now,
                           struct br_kv_write *write, struct br_kv_past *past, struct br_kv_merged *merged);
int __wrap_br_kv_store_put(struct br_kv_store *s, const struct br_kv_put *put, bruit_time now,
                           struct br_kv_write *write, struct br_kv_past *past, struct br_kv_merged *merged)
{
    struct br_kv_put blind = *put;
    if (!put->is_delete && happens(LEAVES_SEEN, 10)) {
        blind.replaces_all = false;
        blind.replaces_count = 0;
    }
    if (bug == ENDS_EARLY && put->life == BR_KV_EXPIRES)
        blind.ttl_ms = (put->ttl_ms + 1) / 2;
    if (bug == NEVER_ENDS && put->life == BR_KV_EXPIRES) {
        blind.life = BR_KV_FOREVER;
        blind.ttl_ms = 0;
    }
    if (bug == DISOWNS && put->owner.size > 0) {
        blind.life = BR_KV_EXPIRES;
        blind.ttl_ms = 1000;
        blind.owner = (struct bruit_bytes){0};
    }
    return __real_br_kv_store_put(s, &blind, now, write, past, merged);
}

int __real_br_kv_store_reveal(struct br_kv_store *s, uint32_t sibling);
int __wrap_br_kv_store_reveal(struct br_kv_store *s, uint32_t sibling);
int __wrap_br_kv_store_reveal(struct br_kv_store *s, uint32_t sibling)
{
    return bug == STAYS_HIDDEN ? BRUIT_ENOMEM : __real_br_kv_store_reveal(s, sibling);
}

int __real_br_native_kv_done_read(const struct bruit_event *event, struct bruit_kv_done *out);
int __wrap_br_native_kv_done_read(const struct bruit_event *event, struct bruit_kv_done *out);
int __wrap_br_native_kv_done_read(const struct bruit_event *event, struct bruit_kv_done *out)
{
    int status = __real_br_native_kv_done_read(event, out);
    if (status == 0 && bug == MISCOUNTS && out->held == 1)
        out->held = 3;
    return status;
}

int __real_br_kv_write_key(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, bool is_delete,
                           const struct bruit_kv_write *how, uint32_t *request);
int __wrap_br_kv_write_key(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, bool is_delete,
                           const struct bruit_kv_write *how, uint32_t *request);
int __wrap_br_kv_write_key(struct br_kv *kv, struct bruit_bytes key, struct bruit_bytes value, bool is_delete,
                           const struct bruit_kv_write *how, uint32_t *request)
{
    uint8_t other[BR_KV_KEY_MAX];
    struct bruit_kv_write brief = *how;
    bool is_reset = key.data[key.size - 1] == 0;
    if (!is_reset && request == NULL && happens(KEEPS_BATCHES, 20))
        return 0;
    if (!is_reset && happens(DOUBLES_ADDS, 20)) {
        memcpy(other, key.data, key.size);
        other[key.size - 1] ^= 1;
        (void)__real_br_kv_write_key(kv, br_bytes(other, key.size), value, is_delete, how, NULL);
    }
    brief.ttl = BRUIT_SECOND;
    how = is_reset && bug == RESETS_DO_NOT_LAST ? &brief : how;
    return __real_br_kv_write_key(kv, key, value, is_delete, how, request);
}

/* ------------------------------------------------------------------ finding */

static struct br_judgement judge(enum bug which, uint64_t seed)
{
    struct br_state_config config = {.seed = seed, .nodes = 10, .keys = 20, .writes = 60, .loss = 10000};
    config.counters = which >= DOUBLES_ADDS ? 4 : 0;
    struct br_judgement verdict;
    bug = which;
    calls = 0;
    br_state_judge(&config, &verdict);
    bug = NO_BUG;
    return verdict;
}

static void expect_found_among(enum bug which, const char *check, int first, int last)
{
    for (int seed = first; seed <= last; seed++) {
        struct br_judgement verdict = judge(which, (uint64_t)seed);
        if (verdict.outcome == BR_OUTCOME_WRONG && strcmp(verdict.check, check) == 0) {
            assert_non_null(strstr(verdict.text, which >= DOUBLES_ADDS ? "counter-" : "key-")); /* which one */
            print_message("%s: %s\n", check, verdict.text);
            return;
        }
    }
    fail_msg("no seed from %d to %d was found to be \"%s\"", first, last, check);
}

static void expect_found(enum bug which, const char *check)
{
    expect_found_among(which, check, 1, SEEDS);
}

static void test_nothing_is_found_where_nothing_is_wrong(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct br_judgement verdict = judge(NO_BUG, seed);
        if (verdict.outcome != BR_OUTCOME_GOOD)
            fail_msg("seed %u: %s: %s", (unsigned)seed, verdict.check, verdict.text);
        assert_true(verdict.figures[BR_STATE_ACKED] > 20);
    }
}

static void test_a_lost_acknowledged_write_is_found(void **state)
{
    (void)state;
    expect_found(FORGETS_TO_STORE, "lost");
}

static void test_values_that_end_too_early_are_found(void **state)
{
    (void)state;
    expect_found(ENDS_EARLY, "lost");
    expect_found(DISOWNS, "lost");
}

static void test_values_that_do_not_end_are_found(void **state)
{
    (void)state;
    expect_found(NEVER_ENDS, "expired");
}

static void test_a_value_that_stays_hidden_is_found(void **state)
{
    (void)state;
    /* Only a few seeds in a hundred show this, so a hundred can all miss it. The first one here saves time. */
    expect_found_among(STAYS_HIDDEN, "unequal", 161, 161 + 3 * SEEDS);
}

static void test_a_resurrection_is_found(void **state)
{
    (void)state;
    expect_found(RAISES_DELETED, "resurrected");
}

static void test_unequal_stores_are_found(void **state)
{
    (void)state;
    expect_found(SAYS_EQUAL, "unequal");
}

static void test_a_wrong_sibling_is_found(void **state)
{
    (void)state;
    expect_found(LEAVES_SEEN, "siblings");
}

static void test_an_untrue_acknowledgement_is_found(void **state)
{
    (void)state;
    expect_found(MISCOUNTS, "acknowledged");
}

static void test_wrong_counts_are_found(void **state)
{
    (void)state;
    expect_found(DOUBLES_ADDS, "miscounted");
    expect_found(KEEPS_BATCHES, "miscounted");
    expect_found(RESETS_DO_NOT_LAST, "miscounted");
}

/* Same seed, same run: what is told about a failure can be told again. */
static void test_a_run_can_be_repeated(void **state)
{
    (void)state;
    struct br_judgement first = judge(NO_BUG, 7), again = judge(NO_BUG, 7), other = judge(NO_BUG, 8);
    assert_true(first.hash == again.hash);
    assert_true(first.hash != other.hash);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_found_where_nothing_is_wrong),
        cmocka_unit_test(test_a_lost_acknowledged_write_is_found),
        cmocka_unit_test(test_values_that_end_too_early_are_found),
        cmocka_unit_test(test_values_that_do_not_end_are_found),
        cmocka_unit_test(test_a_value_that_stays_hidden_is_found),
        cmocka_unit_test(test_a_resurrection_is_found),
        cmocka_unit_test(test_unequal_stores_are_found),
        cmocka_unit_test(test_a_wrong_sibling_is_found),
        cmocka_unit_test(test_an_untrue_acknowledgement_is_found),
        cmocka_unit_test(test_wrong_counts_are_found),
        cmocka_unit_test(test_a_run_can_be_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
