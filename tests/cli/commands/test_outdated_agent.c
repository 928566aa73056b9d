/* An agent before the promised release ignores parts of a request and reports success. No command may believe it. */
#include "cli/mock_agent.h"

extern const struct br_command br_command_kv_put, br_command_topic_subscribe;

static void assert_refused(int code)
{
    assert_int_equal(code, 1);
    assert_non_null(strstr(errors, "the agent is too old for this command: upgrade it"));
}

static void test_a_write_is_not_confirmed_in_zones_that_the_agent_has_ignored(void **state)
{
    (void)state;
    reply("");
    br_pack_map(&server.replies, NULL, 3);
    number("Held", 1);
    number("Version", 1);
    number("Wanted", 1);
    assert_refused(run_with_agent(&br_command_kv_put, WORDS("-ack-zones=2", "key", "value")));
}

static void test_an_exact_subscriber_prints_no_other_topic(void **state)
{
    (void)state;
    reply("");
    record_header(2, "");
    br_pack_map(&server.replies, NULL, 2);
    pair("Payload", "hello");
    pair("Topic", "room10");
    assert_refused(run_with_agent(&br_command_topic_subscribe, WORDS("-exact", "-count=1", "room1")));
    assert_string_equal(output, "");
}

/* A backup and a restore hold several connections open. Each gets the same replies. */
static void *serve_each(void *context)
{
    int fds[8], count = 0;
    (void)context;
    for (; count < 8 && (fds[count] = accept(server.listener, NULL, NULL)) >= 0; count++)
        (void)send(fds[count], server.replies.data, server.replies.size, MSG_NOSIGNAL);
    while (count > 0)
        close(fds[--count]);
    return NULL;
}

/* Such an agent neither tells nor stores the flags of a value. */
static int run_without_caveat(const struct br_command *command, char **words)
{
    pthread_t thread;
    reply("");
    br_pack_map(&server.replies, NULL, 1);
    br_pack_bool(&server.replies, "Synced", true);
    assert_int_equal(pthread_create(&thread, NULL, serve_each, NULL), 0);
    int code = run_captured(command, words);
    (void)shutdown(server.listener, SHUT_RDWR);
    pthread_join(thread, NULL);
    return code;
}

static void test_no_backup_lacks_its_flags(void **state)
{
    (void)state;
    assert_refused(run_without_caveat(&br_command_backup, WORDS("-")));
    assert_string_equal(output, "");
}

static void test_no_restore_drops_its_flags(void **state)
{
    (void)state;
    assert_refused(
        run_without_caveat(&br_command_restore, WORDS(BRUIT_TEST_SOURCE "/tests/release/895d1e2/stored/backup")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_write_is_not_confirmed_in_zones_that_the_agent_has_ignored, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_an_exact_subscriber_prints_no_other_topic, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_backup_lacks_its_flags, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_restore_drops_its_flags, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
