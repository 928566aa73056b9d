/* Runs a command in the test's process and captures what it prints. */
#ifndef BR_TEST_CLI_CAPTURE_H
#define BR_TEST_CLI_CAPTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cli/command.h"

#include <stdlib.h>
#include <unistd.h>

#define WORDS(...) ((char *[]){__VA_ARGS__, NULL})

/* The stdout and stderr of the last command. */
static char output[65536], errors[16384];

struct capture {
    FILE *stream, *file;
    int saved;
};

static inline struct capture begin_capture(FILE *stream)
{
    struct capture capture = {stream, tmpfile(), dup(fileno(stream))};
    (void)fflush(stream);
    assert_true(capture.file != NULL && dup2(fileno(capture.file), fileno(stream)) >= 0);
    return capture;
}

static inline void end_capture(const struct capture *capture, char *text, size_t size)
{
    (void)fflush(capture->stream);
    assert_true(dup2(capture->saved, fileno(capture->stream)) >= 0);
    close(capture->saved);
    ssize_t got = pread(fileno(capture->file), text, size - 1, 0);
    text[got < 0 ? 0 : got] = 0;
    (void)fclose(capture->file);
}

/* Runs the command, or with NULL the whole program. Returns the exit code. */
static inline int run_captured(const struct br_command *command, char **words)
{
    int count = 0;
    while (words[count] != NULL)
        count++;
    struct capture out = begin_capture(stdout), err = begin_capture(stderr);
    int code = command == NULL ? br_cli_main(count, words) : br_command_run(command, count, words);
    end_capture(&out, output, sizeof output);
    end_capture(&err, errors, sizeof errors);
    return code;
}

static inline void assert_contains(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" is not in:\n%s", part, text);
}

#endif
