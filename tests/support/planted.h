/*
 * Planted bugs, which prove that a check can fail (docs/spec/promises.md).
 *
 * The linker plants them: calls between the engine's files come to a function of the test first (cmake/tests.cmake).
 */
#ifndef BR_TESTS_SUPPORT_PLANTED_H
#define BR_TESTS_SUPPORT_PLANTED_H

/*
 * Declares the real function and its stand-in, whose body follows. It must stand at the beginning of a line, after the
 * function's header. The compiler compares the two, because the linker would let a stand-in drop an argument.
 */
#define PLANT(result, name, ...)                   \
    __typeof__(name) __real_##name, __wrap_##name; \
    result __wrap_##name(__VA_ARGS__)

/* The bug that is planted now, from an enum of the test program; 0 for none. */
extern int planted_bug;

/* What the test gets as *state: that of the setup of the calling test, if it has one. */
extern void *planted_state;

/* Runs a test of cmocka with the bug, in a child process. It must fail, with a message that contains `words`. */
void expect_test_finds(int bug, void (*test)(void **state), const char *words);

#endif
