/* The copies and comparisons that the static program has in place of musl's give what this system's give. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#ifdef __x86_64__
void *our_memmove(void *target, const void *source, size_t size);
void *our_memcpy(void *target, const void *source, size_t size);
int our_memcmp(const void *left, const void *right, size_t size);
#undef memmove
#undef memcpy
#define memmove our_memmove
#define memcpy our_memcpy
#define memcmp our_memcmp
#include "../../packaging/static/memory.inc"
#undef memmove
#undef memcpy
#undef memcmp

#define SPACE (3 * LONG_COPY_MIN + 200)

static void expect_move(size_t to, size_t from, size_t size)
{
    static uint8_t ours[SPACE], theirs[SPACE];
    size_t used = (to > from ? to : from) + size + 32;
    for (size_t i = 0; i < used; i++)
        ours[i] = theirs[i] = (uint8_t)(i % 251);
    assert_ptr_equal(our_memmove(ours + to, ours + from, size), ours + to);
    memmove(theirs + to, theirs + from, size);
    assert_int_equal(memcmp(ours, theirs, used), 0);
}

static void test_a_move_of_each_size_with_each_overlap(void **state)
{
    (void)state;
    for (size_t size = 0; size <= 100; size++)
        for (size_t to = 0; to <= 220; to++)
            expect_move(to, 111, size);
    for (size_t size = LONG_COPY_MIN - 1; size <= LONG_COPY_MIN + 1; size++)
        for (size_t to = 0; to <= 2 * LONG_COPY_MIN + 10; to += to < 10 || to > 2 * LONG_COPY_MIN - 10 ? 1 : 97)
            expect_move(to, LONG_COPY_MIN + 5, size);
}

static void test_the_first_difference_decides_without_a_sign(void **state)
{
    (void)state;
    for (size_t size = 0; size < 40; size++) {
        for (size_t at = 0; at < 40; at++) {
            uint8_t low[41] = {0}, high[41];
            our_memcpy(high, low, sizeof high);
            high[at] = 0x80;
            low[at + 1] = 0xff;
            assert_int_equal(our_memcmp(low, high, size) < 0, at < size);
            assert_int_equal(our_memcmp(high, low, size) > 0, at < size);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_move_of_each_size_with_each_overlap),
                                       cmocka_unit_test(test_the_first_difference_decides_without_a_sign)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
#else
int main(void)
{
    return 0; /* other processors keep musl's functions */
}
#endif
