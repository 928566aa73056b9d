/* See files.h. */
#include "support/files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <unistd.h>

void test_files_take(struct test_files *files, rlim_t most)
{
    struct rlimit limit;
    assert_true(most <= TEST_FILES_MAX);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files->before), 0);
    limit = files->before;
    limit.rlim_cur = most;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    files->count = 0;
    while ((files->held[files->count] = dup(0)) >= 0)
        files->count++;
}

void test_files_give(struct test_files *files, int count)
{
    while (count-- > 0)
        (void)close(files->held[--files->count]);
}

void test_files_end(struct test_files *files)
{
    test_files_give(files, files->count);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files->before), 0);
}
