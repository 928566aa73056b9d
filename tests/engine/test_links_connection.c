/* The table of a connection's states, held against the talk with the driver that <bruit/engine.h> describes. */
#include "link/connection.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static bool tell(enum br_connection *connection, enum bruit_stream_op_type type)
{
    struct bruit_stream_op op = {.type = type == BRUIT_STREAM_OPEN ? BRUIT_STREAM_CLOSE : BRUIT_STREAM_OPEN};
    bool is_told = br_connection_tell(connection, type, &op);
    assert_int_equal(op.type, type);
    return is_told;
}

static void test_a_dial_opens_and_then_sends_one_chunk_after_another(void **state)
{
    (void)state;
    enum br_connection connection = BR_CONNECTION_OWED;
    assert_true(tell(&connection, BRUIT_STREAM_OPEN));
    assert_false(br_connection_has_opened(connection));
    assert_true(br_connection_hear(&connection, BR_DRIVER_OPENED));
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(connection, BR_CONNECTION_IDLE);
        assert_true(tell(&connection, BRUIT_STREAM_SEND));
        assert_int_equal(connection, BR_CONNECTION_SENDING);
        assert_true(br_connection_hear(&connection, BR_DRIVER_SENT));
    }
}

/* A second "opened" would send the request again, and a second "sent" would free a chunk that the driver still has. */
static void test_a_report_that_answers_no_operation_changes_nothing(void **state)
{
    (void)state;
    for (enum br_connection before = BR_CONNECTION_OWED; before <= BR_CONNECTION_CLOSED; before++) {
        enum br_connection opened = before, sent = before;
        assert_int_equal(br_connection_hear(&opened, BR_DRIVER_OPENED), before == BR_CONNECTION_DIALLING);
        assert_int_equal(opened, before == BR_CONNECTION_DIALLING ? BR_CONNECTION_IDLE : before);
        assert_int_equal(br_connection_hear(&sent, BR_DRIVER_SENT), before == BR_CONNECTION_SENDING);
        assert_int_equal(sent, before == BR_CONNECTION_SENDING ? BR_CONNECTION_IDLE : before);
    }
}

/* A CLOSE of a number that the driver does not have could end a later connection with that number. */
static void test_either_side_ends_only_what_the_driver_has_and_the_end_shows_whether_it_had_opened(void **state)
{
    static const struct {
        enum br_connection before;
        bool driver_has_it, has_opened;
    } cases[] = {
        {BR_CONNECTION_OWED, false, false}, {BR_CONNECTION_DIALLING, true, false}, {BR_CONNECTION_FAILED, false, false},
        {BR_CONNECTION_IDLE, true, true},   {BR_CONNECTION_SENDING, true, true},   {BR_CONNECTION_CLOSED, false, true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        enum br_connection ours = cases[i].before, theirs = cases[i].before;
        assert_int_equal(tell(&ours, BRUIT_STREAM_CLOSE), cases[i].driver_has_it);
        assert_int_equal(br_connection_hear(&theirs, BR_DRIVER_CLOSED), cases[i].driver_has_it);
        assert_int_equal(ours, theirs);
        assert_int_equal(br_connection_has_opened(ours), cases[i].has_opened);
        assert_false(tell(&ours, BRUIT_STREAM_CLOSE));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_dial_opens_and_then_sends_one_chunk_after_another),
        cmocka_unit_test(test_a_report_that_answers_no_operation_changes_nothing),
        cmocka_unit_test(test_either_side_ends_only_what_the_driver_has_and_the_end_shows_whether_it_had_opened),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
