/* What a publish has accepted leaves the process, also if that ends at once without a stop. */
#include "jobs.h"

#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define MESSAGES 100

static const char *program;
static struct bruit_thread *job;
static size_t result_size = sizeof "result";
static char result[2048] = "result"; /* a neighbour gets a message above 1 KiB only when it has asked */

static void publish_last_lines(void)
{
    for (int i = 0; i < MESSAGES; i++)
        if (bruit_thread_publish(job, "log", (struct bruit_bytes){(const uint8_t *)result, result_size}, PATIENCE) != 0)
            _exit(3);
}

/* The child has a copy of the unsent messages, and no thread that would send them. */
static void fork_and_exit(void)
{
    int status;
    pid_t child = fork();
    if (child == 0)
        exit(0);
    if (waitpid(child, &status, 0) != child || status != 0)
        _exit(4);
}

/* The job's first message goes to the topic `first`, or with "none" is the first of its burst. */
static int run_job(const char *ending, const char *first, const char *seed)
{
    struct bruit_thread_options options = {.name = ending, .bind = "127.91.253.1:0", .expects_join = true};
    if (strcmp(ending, "handler") == 0 && atexit(publish_last_lines) != 0)
        return 2;
    if (bruit_thread_start(&job, &options, NULL, 0) != 0 || bruit_thread_join(job, seed, PATIENCE, NULL, 0) != 0)
        return 2;
    if (strcmp(first, "none") != 0 && (bruit_thread_publish(job, first, bruit_text("started"), PATIENCE) != 0 ||
                                       bruit_thread_flush(job, PATIENCE, NULL, 0) != 0))
        return 2;
    if (strcmp(first, "large") == 0)
        result_size = sizeof result;
    publish_last_lines();
    if (strcmp(ending, "fork") == 0)
        fork_and_exit();
    if (strcmp(ending, "free") == 0)
        bruit_thread_free(job);
    if (strcmp(ending, "flush") == 0)
        _exit(bruit_thread_flush(job, PATIENCE, NULL, 0) != 0);
    return 0;
}

static void expect_messages(const char *ending, const char *first, int count)
{
    struct bruit_thread *seed = start_member("seed", NULL);
    struct bruit_topic_message *message;
    uint64_t cursor;
    int status;
    assert_int_equal(bruit_thread_subscribe(seed, &cursor), 0);
    pid_t child = fork();
    if (child == 0)
        _exit(execl(program, program, ending, first, bruit_thread_address(seed), (char *)NULL));
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    for (int i = strcmp(first, "log") == 0 ? 0 : 1; i <= count; i++) {
        assert_int_equal(bruit_thread_read(seed, &cursor, "log", PATIENCE, &message), 0);
        assert_string_equal(message->payload.data, i == 0 ? "started" : "result");
        free(message);
    }
    bruit_thread_free(seed);
}

static void test_messages_arrive_after_each_ending(void **state)
{
    (void)state;
    if (getenv("BRUIT_TEST_EMULATED") != NULL)
        skip(); /* the kernel cannot start this program again without qemu */
    expect_messages("return", "log", MESSAGES);
    expect_messages("free", "log", MESSAGES);
    expect_messages("flush", "log", MESSAGES);
    expect_messages("fork", "log", MESSAGES);
    expect_messages("handler", "log", 2 * MESSAGES);
}

/* No neighbour has asked for a new topic yet, and before the first message there is not even a session. */
static void test_messages_on_a_new_topic_arrive(void **state)
{
    static const char *const firsts[] = {"status", "none", "large"};
    (void)state;
    if (getenv("BRUIT_TEST_EMULATED") != NULL)
        skip();
    for (size_t i = 0; i < sizeof firsts / sizeof firsts[0]; i++) {
        expect_messages("free", firsts[i], MESSAGES);
        expect_messages("return", firsts[i], MESSAGES);
    }
}

static void test_flush_names_what_no_member_has_confirmed(void **state)
{
    char why[300];
    (void)state;
    job = start_member("job", "127.91.253.2:9");
    assert_int_equal(bruit_thread_flush(job, 0, why, sizeof why), 0);
    assert_int_equal(bruit_thread_put(job, bruit_text("report"), bruit_text("done"), 1, PATIENCE), 0);
    assert_int_equal(bruit_thread_flush(job, 50 * BRUIT_MILLISECOND, why, sizeof why), BRUIT_EUNSENT);
    assert_non_null(strstr(why, "writes: 1; this member could not join"));
    assert_string_equal(bruit_thread_strerror(BRUIT_EUNSENT), why);
    bruit_thread_free(job);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages_arrive_after_each_ending),
        cmocka_unit_test(test_messages_on_a_new_topic_arrive),
        cmocka_unit_test(test_flush_names_what_no_member_has_confirmed),
    };
    program = argv[0];
    return argc == 4 ? run_job(argv[1], argv[2], argv[3]) : cmocka_run_group_tests(tests, NULL, NULL);
}
