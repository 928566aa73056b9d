/* Counters of members with their own threads, over loopback. */
#include <bruit/thread.h>

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <uv.h>

#include <cmocka.h>

#define PATIENCE (60 * BRUIT_SECOND) /* ends only a test that hangs */
#define HOUR (3600 * BRUIT_SECOND)
#define NAME bruit_text("views")

static struct bruit_thread *start(const char *name, struct bruit_thread *seed)
{
    struct bruit_thread *member;
    struct bruit_thread_options options = {.name = name, .bind = "127.91.254.1:0"};
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    if (seed != NULL)
        assert_int_equal(bruit_thread_join(member, bruit_thread_address(seed), PATIENCE, NULL, 0), 0);
    return member;
}

static int64_t count_at(struct bruit_thread *member)
{
    struct bruit_counter counter;
    assert_int_equal(bruit_thread_counter_get(member, NAME, &counter), 0);
    return counter.count;
}

static void add_many(void *member)
{
    for (int i = 0; i < 20000; i++)
        (void)bruit_thread_counter_add(member, NAME, 1, HOUR, NULL); /* the count shows a failure */
}

static void test_adds_of_many_threads_arrive_by_themselves_and_with_a_stop(void **state)
{
    struct bruit_thread *a = start("a", NULL), *b = start("b", a);
    uv_thread_t threads[4];
    (void)state;
    for (int i = 0; i < 4; i++)
        assert_int_equal(uv_thread_create(&threads[i], add_many, i % 2 ? a : b), 0);
    for (int i = 0; i < 4; i++)
        assert_int_equal(uv_thread_join(&threads[i]), 0);
    for (uint64_t began = uv_hrtime(); count_at(a) != 80000 || count_at(b) != 80000; uv_sleep(2))
        assert_true(uv_hrtime() - began < PATIENCE);
    assert_int_equal(bruit_thread_counter_reset(a, NAME, 0, PATIENCE), 0);
    assert_int_equal(count_at(b), 0);
    add_many(b);
    assert_int_equal(bruit_thread_stop(b, BRUIT_STOP_LEAVE, BRUIT_STOP_LIMIT, NULL, 0), 0);
    assert_int_equal(count_at(a), 20000);
    assert_int_equal(bruit_thread_counter_add(b, NAME, 1, HOUR, NULL), BRUIT_ECLOSED);
    bruit_thread_free(a);
    bruit_thread_free(b);
}

static void test_before_the_sync_an_add_counts_and_a_read_waits(void **state)
{
    struct bruit_thread *member;
    struct bruit_thread_options options = {.name = "a", .bind = "127.91.254.1:0", .expects_join = 1};
    struct bruit_counter counter;
    (void)state;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_counter_add(member, NAME, 2, HOUR, &counter), 0);
    assert_int_equal(counter.count, 2);
    assert_int_equal(counter.ttl, HOUR);
    assert_int_equal(bruit_thread_counter_get(member, NAME, &counter), BRUIT_EBUSY);
    assert_int_equal(bruit_thread_counter_reset(member, NAME, 0, 20 * BRUIT_MILLISECOND), BRUIT_EBUSY);
    assert_int_equal(bruit_thread_counter_add(member, NAME, 1, 0, NULL), BRUIT_EINVAL);
    assert_non_null(strstr(bruit_thread_strerror(BRUIT_EINVAL), "TTL"));
    bruit_thread_free(member);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_adds_of_many_threads_arrive_by_themselves_and_with_a_stop),
        cmocka_unit_test(test_before_the_sync_an_add_counts_and_a_read_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
