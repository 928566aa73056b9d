/* The index of readers against a sweep over all of them: it must visit exactly those that a name concerns. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "driver/readers/interest.h"
#include "base/rng.h"

#include <strings.h>

#define READERS 100
#define NAME_SIZE_MAX 5

struct reader {
    struct br_interest interest;
    char name[NAME_SIZE_MAX];
    uint64_t cursor;
    bool sleeps, is_visited;
};

static struct bruit_bytes draw_name(struct br_rng *rng, char *space)
{
    size_t size = br_rng_below(rng, NAME_SIZE_MAX + 1);
    for (size_t i = 0; i < size; i++)
        space[i] = "aA_\xff"[br_rng_below(rng, 4)];
    return br_bytes(space, size);
}

static bool is_concerned(const struct reader *reader, struct bruit_bytes name, bool ignores_case)
{
    size_t size = reader->interest.name.size;
    return (reader->interest.is_prefix ? size <= name.size : size == name.size) &&
           (ignores_case ? strncasecmp : strncmp)(reader->name, (const char *)name.data, size) == 0;
}

static void replace_reader(struct br_interests *index, struct reader *reader, struct br_rng *rng)
{
    br_interest_remove(&reader->interest);
    *reader = (struct reader){.interest.cursor = &reader->cursor, .cursor = index->cursor};
    reader->interest.name = draw_name(rng, reader->name);
    reader->interest.is_prefix = br_rng_below(rng, 2) == 0;
    assert_true(br_interests_add(index, &reader->interest));
    reader->sleeps = br_rng_below(rng, 8) != 0;
    if (reader->sleeps)
        br_interest_sleep(&reader->interest);
}

static void compare_with_sweep(uint64_t seed)
{
    struct br_interests index = {.ignores_case = seed % 2 == 0};
    struct reader readers[READERS] = {0};
    struct br_rng rng;
    br_rng_init(&rng, seed, "interest");
    for (uint64_t change = 1; change <= 1000; change++) {
        char space[NAME_SIZE_MAX];
        struct bruit_bytes name = draw_name(&rng, space);
        replace_reader(&index, &readers[br_rng_below(&rng, READERS)], &rng);
        br_interests_wake(&index, name);
        index.cursor = change;
        for (struct br_interest *interest; (interest = br_interests_next(&index)) != NULL;) {
            struct reader *reader = BR_LIST_OF(interest, struct reader, interest);
            assert_int_equal(reader->cursor, change - 1);
            reader->is_visited = true;
            reader->cursor = change;
            br_interest_sleep(interest);
        }
        for (struct reader *reader = readers; reader < readers + READERS; reader++) {
            if (reader->is_visited != (reader->sleeps && is_concerned(reader, name, index.ignores_case)))
                fail_msg("seed %u, change %u", (unsigned)seed, (unsigned)change);
            reader->is_visited = false;
        }
    }
    for (size_t i = 0; i < READERS; i++)
        br_interest_remove(&readers[i].interest);
    assert_int_equal(index.asleep_count, 0);
    assert_null(index.sorted.data);
}

static void test_visits_the_same_readers_as_a_sweep(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++)
        compare_with_sweep(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_visits_the_same_readers_as_a_sweep)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
