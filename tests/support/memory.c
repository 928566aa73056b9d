/*
 * Memory for tests; see memory.h.
 */
#include "support/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* In front of each block, as large as the strictest alignment, so that the block keeps malloc's. */
struct header {
    size_t size;
    size_t unused;
};

/* Behind each block. It shows a write beyond the end, and gives nonsense to a read. A sanitizer does both better. */
#define GUARD "behind the end of a block, where nobody may read and nobody may write"
#ifndef __has_feature
#define __has_feature(feature) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
static const size_t guard_size = 0;
#else
static const size_t guard_size = 64;
#endif

void test_memory_init(struct test_memory *memory)
{
    *memory = (struct test_memory){0};
}

struct bruit_env test_memory_env(struct test_memory *memory)
{
    return (struct bruit_env){
        .struct_size = sizeof(struct bruit_env), .context = memory, .resize = test_memory_resize};
}

static bool must_fail(struct test_memory *memory)
{
    memory->count++;
    memory->dice = memory->dice * UINT64_C(6364136223846793005) + 1;
    if (memory->fail_one_in != 0 && (memory->dice >> 33) % memory->fail_one_in == 0)
        return true;
    if (memory->fail_at == 0 || memory->count < memory->fail_at)
        return false;
    return memory->count == memory->fail_at || memory->fail_after;
}

void *test_memory_resize(void *context, void *old, size_t old_size, size_t new_size)
{
    struct test_memory *memory = context;
    struct header *before = old == NULL ? NULL : (struct header *)old - 1;
    if (before != NULL && before->size != old_size) {
        fprintf(stderr, "a block of %zu bytes was called one of %zu\n", before->size, old_size);
        abort();
    }
    if (before != NULL && memcmp((char *)old + old_size, GUARD, guard_size) != 0) {
        fprintf(stderr, "something was written behind a block of %zu bytes\n", old_size);
        abort();
    }
    struct header *after = NULL;
    if (new_size > 0) {
        if (must_fail(memory) || (memory->fail_above != 0 && new_size > memory->fail_above)) {
            memory->has_failed = true;
            return NULL;
        }
        after = malloc(sizeof *after + new_size + guard_size);
        if (after == NULL)
            abort();
        after->size = new_size;
        memset(after + 1, 0xa5, new_size);
        memcpy((char *)(after + 1) + new_size, GUARD, guard_size);
        memory->in_use += new_size;
    }
    if (before != NULL) {
        if (after != NULL)
            memcpy(after + 1, old, old_size < new_size ? old_size : new_size);
        memory->in_use -= old_size;
        memset(old, 0x5a, old_size);                  /* who still reads it gets nonsense */
        __asm__ volatile("" : : "r"(old) : "memory"); /* and the compiler does not know that nobody should */
        free(before);
    }
    return after == NULL ? NULL : after + 1;
}

uint64_t test_seed(void)
{
    const char *given = getenv("BRUIT_TEST_SEED");
    uint64_t seed = given != NULL ? strtoull(given, NULL, 10) : 1;
    printf("seed %llu (BRUIT_TEST_SEED is another)\n", (unsigned long long)seed);
    fflush(stdout);
    return seed;
}
