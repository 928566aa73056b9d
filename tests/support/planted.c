/* Runs a test with a planted bug. cmocka cannot expect a failure, so a child process runs it. */
#include "support/planted.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

int planted_bug;
void *planted_state;

static _Noreturn void run_with_bug(int bug, void (*test)(void **state), int output)
{
    void *state = planted_state;
    (void)dup2(output, STDOUT_FILENO);
    (void)dup2(output, STDERR_FILENO);
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    (void)setenv("CMOCKA_TEST_ABORT", "1", 1); /* or cmocka would go on with the next test, in this process too */
    (void)setvbuf(stdout, NULL, _IONBF, 0);
    planted_bug = bug;
    test(&state);
    _exit(0);
}

void expect_test_finds(int bug, void (*test)(void **state), const char *words)
{
    char said[4096] = "";
    int status = 0;
    FILE *output = tmpfile();
    assert_non_null(output);
    (void)fflush(NULL);
    pid_t child = fork();
    if (child == 0)
        run_with_bug(bug, test, fileno(output));
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(pread(fileno(output), said, sizeof said - 1, 0) >= 0);
    (void)fclose(output);
    if (status == 0 || strstr(said, words) == NULL)
        fail_msg("with the bug, the test must fail with \"%s\"; it said: %s", words, said);
}
