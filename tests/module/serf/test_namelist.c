/* The set of names in which the status module looks up a peer's left members. One set serves all syncs in turn. */
#include "base/bytes.h"
#include "module/serf/status/namelist.h"
#include "support/memory.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NAMES_MAX 5000 /* more than a set keeps room for */

static uint32_t numbers[NAMES_MAX];

static struct bruit_bytes name_of(uint32_t number)
{
    numbers[number] = number;
    return br_bytes((const uint8_t *)&numbers[number], sizeof numbers[number]);
}

/* The even names are asked for, and the odd ones remain. */
static void use_once(struct br_namelist *list, uint32_t count)
{
    struct bruit_bytes name;
    assert_int_equal(br_namelist_reset(list, count), 0);
    for (uint32_t i = 0; i < 2 * count; i++)
        br_namelist_put(list, name_of(i % count));
    for (uint32_t i = 0; i < count; i += 2)
        assert_true(br_namelist_take(list, name_of(i)) && !br_namelist_take(list, name_of(i)));
    for (uint32_t i = 1; i < count; i += 2)
        assert_true(br_namelist_take_any(list, &name) && br_bytes_equal(name, name_of(i)));
    assert_false(br_namelist_take_any(list, &name));
    br_namelist_end(list);
}

static void test_a_list_of_any_size_may_follow_any_other_and_a_long_one_leaves_no_memory(void **state)
{
    static const uint32_t counts[] = {0, 1, 100, NAMES_MAX};
    static const uint8_t key[16];
    struct test_memory memory;
    struct br_alloc alloc;
    struct br_namelist list;
    (void)state;
    test_memory_init(&memory);
    struct bruit_env env = test_memory_env(&memory);
    br_alloc_init(&alloc, &env, 0);
    for (size_t pair = 0; pair < 16; pair++) {
        br_namelist_init(&list, &alloc, key);
        use_once(&list, counts[pair / 4]);
        use_once(&list, counts[pair % 4]);
        assert_true(counts[pair % 4] < NAMES_MAX || memory.in_use == 0);
        br_namelist_fini(&list);
        assert_int_equal(memory.in_use, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_list_of_any_size_may_follow_any_other_and_a_long_one_leaves_no_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
