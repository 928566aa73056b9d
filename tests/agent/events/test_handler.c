/* Event handlers with the real shell: input, output, order and limits (docs/spec/wire/serf-agent.md section 5). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "text/blob.h"
#include "agent/events/handler.h"
#include "agent/config/tags.h"
#include "codec/addr.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Nothing here takes longer, even under a sanitizer on a busy machine. */
#define PATIENCE_MS 20000

/* A script that hangs as long as this test program lives. */
#define HANG "while kill -0 $PPID; do sleep 1; done"

static uv_loop_t loop;
static struct br_log log_;
static struct br_handlers handlers;
static struct br_scripts scripts;
static struct br_blob logged, response;
static uint64_t responses;
static char folder[64], out_path[128], why[BR_WHY_MAX];
static uint8_t meta[BRUIT_META_MAX];
static struct bruit_member self;

/*
 * Timers of a second or more never fire by themselves: the test fires them. So a slow machine kills no script, and the
 * test waits for no timeout.
 */
#define FROZEN_MS 100000000

int __real_uv_timer_start(uv_timer_t *timer, uv_timer_cb callback, uint64_t ms, uint64_t repeat);
int __wrap_uv_timer_start(uv_timer_t *timer, uv_timer_cb callback, uint64_t ms, uint64_t repeat);

static uint64_t last_frozen_ms;

int __wrap_uv_timer_start(uv_timer_t *timer, uv_timer_cb callback, uint64_t ms, uint64_t repeat)
{
    last_frozen_ms = ms >= 1000 ? ms : last_frozen_ms;
    return __real_uv_timer_start(timer, callback, ms >= 1000 ? FROZEN_MS : ms, repeat);
}

static void thaw_timer(uv_handle_t *handle, void *context)
{
    uv_timer_t *timer = (uv_timer_t *)handle;
    (void)context;
    if (handle->type == UV_TIMER && uv_is_active(handle) && uv_timer_get_due_in(timer) > FROZEN_MS / 2)
        (void)uv_timer_start(timer, timer->timer_cb, 0, 0);
}

/* Fires the frozen timers, the latest of which must have been set to `ms`. */
static void pass_ms(uint64_t ms)
{
    assert_int_equal(last_frozen_ms, ms);
    uv_walk(&loop, thaw_timer, NULL);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
}

static void on_line(void *context, const struct br_log_line *line)
{
    (void)context;
    br_blob_add(&logged, br_bytes(line->text, line->size));
    br_blob_text(&logged, "\n");
}

static void on_respond(void *context, uint64_t query, struct bruit_bytes name, struct bruit_bytes output)
{
    (void)context;
    (void)name;
    assert_int_equal(query, 77);
    responses++;
    br_blob_release(&response);
    br_blob_add(&response, output);
}

static int setup_test(void **state)
{
    struct br_tag_set tags = {.count = 0};
    size_t size;
    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    br_log_init(&log_, -1, BRUIT_TRACE_OFF);
    log_.listener = on_line;
    (void)snprintf(folder, sizeof folder, "/tmp/bruit-handler-XXXXXX");
    assert_non_null(mkdtemp(folder));
    (void)snprintf(out_path, sizeof out_path, "%s/out", folder);
    assert_int_equal(setenv("OUT", out_path, 1), 0);
    assert_int_equal(br_tag_set_put(&tags, br_bytes_text("role"), br_bytes_text("web")), 0);
    assert_int_equal(br_tag_set_put(&tags, br_bytes_text("a-b.c"), br_bytes_text("x,y z")), 0);
    assert_int_equal(br_tag_set_encode(&tags, 5, meta, &size), 0);
    self = (struct bruit_member){.name = br_bytes_text("me"), .meta = br_bytes(meta, size)};
    responses = 0;
    return 0;
}

static void begin_with(bruit_time timeout)
{
    handlers = (struct br_handlers){.loop = &loop, .log = &log_, .timeout = timeout, .respond = on_respond};
    assert_int_equal(br_handlers_set(&handlers, &scripts), 0);
}

static void add(const char *text)
{
    assert_int_equal(br_scripts_add(&scripts, text, why), 0);
}

static int teardown_test(void **state)
{
    char command[128];
    (void)state;
    br_handlers_close(&handlers);
    uv_walk(&loop, thaw_timer, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    br_scripts_release(&scripts);
    br_blob_release(&logged);
    br_blob_release(&response);
    br_log_fini(&log_);
    (void)snprintf(command, sizeof command, "rm -rf %s", folder);
    return system(command);
}

static void on_wake(uv_timer_t *timer)
{
    (void)timer;
}

static void run_until(bool (*is_done)(void))
{
    uv_timer_t wake;
    (void)uv_timer_init(&loop, &wake);
    (void)uv_timer_start(&wake, on_wake, 5, 5);
    uv_update_time(&loop);
    uint64_t end = uv_now(&loop) + PATIENCE_MS;
    while (!is_done()) {
        assert_true(uv_now(&loop) < end);
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    uv_close((uv_handle_t *)&wake, NULL);
    (void)uv_run(&loop, UV_RUN_NOWAIT);
}

static bool is_idle(void)
{
    struct br_handlers_stats stats = handlers.stats;
    return stats.running == 0 && stats.waiting == 0;
}

static void settle(void)
{
    run_until(is_idle);
}

static const char *output(void)
{
    static char text[65536];
    FILE *file = fopen(out_path, "r");
    text[0] = 0;
    if (file == NULL)
        return text;
    text[fread(text, 1, sizeof text - 1, file)] = 0;
    (void)fclose(file);
    return text;
}

static void user(const char *name, const char *payload)
{
    struct bruit_user_event event = {
        .ltime = 12, .name = br_bytes_string(name), .payload = br_bytes_string(payload)};
    br_handlers_deliver(&handlers, &self, BR_USER_EVENT(&event));
}

static void query(const char *name, const char *payload)
{
    struct bruit_query event = {
        .handle = 77, .ltime = 34, .name = br_bytes_string(name), .payload = br_bytes_string(payload)};
    br_handlers_deliver(&handlers, &self, BR_QUERY_EVENT(&event));
}

static bool has_logged(const char *text)
{
    return strstr(br_blob_string(&logged), text) != NULL;
}

static void join(const char *name)
{
    struct bruit_status_member member = {.name = br_bytes_string(name), .meta = self.meta};
    assert_int_equal(br_addr_parse_ip(&member.addr, "::ffff:10.1.2.3"), 0);
    br_handlers_deliver(&handlers, &self, BR_MEMBER_EVENT("member-join", &member, 1));
}

/* ------------------------------------------------------------------ input */

/* A member with a tab in its name fails: fields, escapes, address without a port. No metadata is an empty role. */
/* conformance: agent 8 */
static void test_member_events_are_lines_of_four_fields(void **state)
{
    struct bruit_status_member members[2] = {{.name = br_bytes_text("a\tb\nc"), .meta = self.meta},
                                             {.name = br_bytes_text("plain")}};
    (void)state;
    assert_int_equal(br_addr_parse_ip(&members[0].addr, "10.0.0.1"), 0);
    assert_int_equal(br_addr_parse_ip(&members[1].addr, "::1"), 0);
    add("member-failed=cat > $OUT");
    begin_with(0);
    br_handlers_deliver(&handlers, &self,
                        BR_MEMBER_EVENT("member-join", members, 2)); /* nobody wants this one */
    br_handlers_deliver(&handlers, &self, BR_MEMBER_EVENT("member-failed", members, 2));
    settle();
    assert_string_equal(output(), "a\\tb\\nc\t10.0.0.1\tweb\ta-b.c=x,y z,role=web\nplain\t::1\t\trole=\n");
    assert_int_equal(handlers.stats.started, 1);
}

/* conformance: agent 8 */
static void test_serf_variables_override_inherited_ones(void **state)
{
    (void)state;
    assert_int_equal(setenv("SERF_EVENT", "stale", 1), 0);
    assert_int_equal(setenv("SERF_KEPT", "kept", 1), 0);
    add("user:deploy=echo \"$SERF_EVENT|$SERF_SELF_NAME|$SERF_SELF_ROLE|$SERF_TAG_A_B_C|$SERF_USER_EVENT|"
        "$SERF_USER_LTIME|$SERF_KEPT|$(env | grep -c ^SERF_EVENT=)\" > $OUT; cat >> $OUT");
    begin_with(0);
    user("other", "x");
    user("deploy", "v2");
    settle();
    assert_string_equal(output(), "user|me|web|x,y z|deploy|12|kept|1\nv2\n");
    assert_int_equal(unsetenv("SERF_EVENT"), 0);
}

/* An agent without a role, a payload with a line end, and an empty one. */
/* conformance: agent 8 */
static void test_payloads_end_with_a_line_end_if_they_are_not_empty(void **state)
{
    (void)state;
    self.meta = br_bytes("", 0);
    add("user=printf '[%s]' \"${SERF_SELF_ROLE-unset}\" >> $OUT; cat >> $OUT; printf . >> $OUT");
    begin_with(0);
    user("e", "one");
    user("e", "two\n");
    user("e", "");
    settle();
    assert_string_equal(output(), "[]one\n.[]two\n.[].");
}

/* ------------------------------------------------------------------ output */

/* A query is answered with what was printed to either stream, if the script ended well and printed anything. */
/* conformance: agent 9 */
static void test_output_of_a_query_is_its_response(void **state)
{
    (void)state;
    add("query:up=echo \"$SERF_QUERY_NAME $SERF_QUERY_LTIME\"; cat; echo err >&2");
    add("query:silent=true");
    add("query:fails=echo no; exit 3");
    begin_with(0);
    query("silent", "");
    query("fails", "");
    settle();
    assert_int_equal(responses, 0);
    assert_true(has_logged("[ERR] agent: Error invoking script 'echo': exit status 3"));
    assert_true(has_logged("[DEBUG] agent: Event 'query' script output: no"));
    query("up", "q");
    settle();
    assert_int_equal(responses, 1);
    assert_string_equal(br_blob_string(&response), "up 34\nq\nerr\n");
}

/* 100,000 bytes: the last 8,192 are kept. A script that does not read 200,000 bytes it is given is no failure. */
/* conformance: agent 9 */
static void test_the_last_8192_bytes_count(void **state)
{
    char *big = malloc(200001);
    (void)state;
    memset(big, 'p', 200000);
    big[200000] = 0;
    add("query=i=0; while [ $i -lt 1000 ]; do printf '%0100d' $i; i=$((i+1)); done; printf END");
    begin_with(0);
    query("q", big);
    settle();
    assert_int_equal(response.size, BR_HANDLER_OUTPUT_MAX);
    assert_memory_equal(response.data + response.size - 6, "999END", 6);
    assert_true(has_logged("generated 100003 bytes of output, truncated to 8192"));
    assert_int_equal(handlers.stats.failed, 0);
    free(big);
}

static void test_missing_script_is_logged(void **state)
{
    (void)state;
    add("/nowhere/script.sh");
    begin_with(0);
    user("e", "");
    settle();
    assert_true(has_logged("Error invoking script '/nowhere/script.sh': exit status 127"));
}

/* ------------------------------------------------------------------ scripts that misbehave */

static bool only_the_slow_one_runs(void)
{
    struct br_handlers_stats stats = handlers.stats;
    return stats.running == 1 && stats.waiting == 16;
}

static bool the_next_one_runs(void)
{
    return handlers.stats.waiting == 15;
}

/* A script hangs. Other handlers go on, its backlog is logged, and it is killed after the timeout. */
/* conformance: agent 11 */
static void test_a_script_that_hangs_blocks_nobody_and_is_killed(void **state)
{
    (void)state;
    add("user:a=" HANG);
    add("user=echo x >> $OUT");
    begin_with(5 * BRUIT_SECOND);
    for (int i = 0; i < 17; i++)
        user("a", "");
    run_until(only_the_slow_one_runs);
    pass_ms(1000);
    assert_true(has_logged("[WARN] agent: Script 'while' slow, execution exceeding 1s"));
    assert_int_equal(handlers.stats.killed, 0);
    assert_int_equal(strlen(output()), 17 * 2);
    assert_true(has_logged("[WARN] agent: 16 events wait for script 'while'"));
    pass_ms(4000);
    run_until(the_next_one_runs);
    assert_true(has_logged("[ERR] agent: Error invoking script 'while': it did not end within 5s"));
    assert_int_equal(handlers.stats.killed, 1);
}

static bool has_output(void)
{
    return output()[0] != 0;
}

/* It ends at once but leaves a child behind that keeps the output open: killed with it when the time is over. */
/* conformance: agent 11 */
static void test_a_script_that_forks_is_killed_with_its_children(void **state)
{
    (void)state;
    add("user=sleep 1000 & echo $! > $OUT");
    begin_with(2 * BRUIT_SECOND);
    user("e", "");
    run_until(has_output);
    pass_ms(1000);
    pass_ms(1000);
    settle();
    int pid = atoi(output());
    assert_true(pid > 0);
    for (int i = 0; i < 2000 && kill(pid, 0) == 0; i++) {
        char path[64], text[64] = "";
        (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
        FILE *file = fopen(path, "r");
        if (file == NULL || fgets(text, sizeof text, file) == NULL || strstr(text, ") Z") != NULL) {
            if (file != NULL)
                (void)fclose(file);
            break; /* gone, or waiting for somebody to look */
        }
        (void)fclose(file);
        assert_true(i < 1999);
        (void)usleep(10000);
    }
    assert_int_equal(handlers.stats.killed, 1);
}

static bool one_runs_at_most(void)
{
    struct br_handlers_stats stats = handlers.stats;
    return stats.running <= 1 && stats.waiting == 0;
}

/* It prints without end: the loop turns on, memory stays, and the pace is bounded. */
/* conformance: agent 11 */
static void test_a_script_that_prints_without_end_is_read_at_a_bounded_pace(void **state)
{
    (void)state;
    uint64_t started = uv_hrtime();
    add("query=dd if=/dev/zero bs=64k count=10; echo x >> $OUT; yes");
    add("user=echo x >> $OUT");
    begin_with(3 * BRUIT_SECOND);
    query("q", "");
    run_until(has_output);
    for (int i = 0; i < 5; i++) {
        user("e", "");
        run_until(one_runs_at_most);
    }
    assert_int_equal(handlers.stats.killed, 0);
    assert_int_equal(strlen(output()), 6 * 2);
    pass_ms(1000);
    pass_ms(2000);
    settle();
    assert_int_equal(handlers.stats.killed, 1);
    assert_int_equal(responses, 0);
    const char *told = strstr(br_blob_string(&logged), "generated ");
    assert_non_null(told);
    assert_true(strtoull(told + strlen("generated "), NULL, 10) <
                300000 + (uv_hrtime() - started) / 150); /* 6.7 MB/s */
}

/* More than may wait: the oldest wait, later ones are dropped and counted. */
static void test_queue_is_bounded(void **state)
{
    (void)state;
    add(HANG);
    begin_with(0);
    for (int i = 0; i < BR_HANDLER_WAITING_MAX + 10; i++)
        user("e", "");
    assert_int_equal(handlers.stats.waiting, BR_HANDLER_WAITING_MAX);
    assert_int_equal(handlers.stats.dropped, 9);
    assert_true(has_logged("too many events wait for script 'while': 8 events were dropped so far"));
}

/* One handler's events keep their order, whatever they take. */
static void test_events_of_one_handler_keep_their_order(void **state)
{
    (void)state;
    add("user=sleep 0.0$SERF_USER_EVENT; echo $SERF_USER_EVENT >> $OUT");
    begin_with(0);
    user("5", "");
    user("1", "");
    user("3", "");
    settle();
    assert_string_equal(output(), "5\n1\n3\n");
}

/*
 * A reload while a script runs: it may end, what it has waiting is done, and then only the new ones count. The old one
 * runs until the new one has written something.
 */
static void test_new_handlers_do_not_disturb_the_old_ones(void **state)
{
    (void)state;
    add("user=until [ -s $OUT ]; do sleep 0.02; done; echo old >> $OUT");
    begin_with(0);
    user("e", "");
    user("e", "");
    br_scripts_release(&scripts);
    add("user=echo new >> $OUT");
    assert_int_equal(br_handlers_set(&handlers, &scripts), 0);
    user("e", "");
    settle();
    assert_string_equal(output(), "new\nold\nold\n");
    user("e", "");
    settle();
    assert_string_equal(output(), "new\nold\nold\nnew\n");
}

/*
 * A reload that says the same of a handler, among others: it is the same one, and its events keep their order. A script
 * that writes who is there would else end with what was true first.
 */
static void test_a_handler_that_stays_keeps_its_order(void **state)
{
    (void)state;
    add("user=sleep 0.0$SERF_USER_EVENT; echo $SERF_USER_EVENT >> $OUT");
    add("query=true");
    begin_with(0);
    user("3", "");
    user("2", "");
    br_scripts_release(&scripts);
    add("member-join=true");
    add("user=sleep 0.0$SERF_USER_EVENT; echo $SERF_USER_EVENT >> $OUT");
    assert_int_equal(br_handlers_set(&handlers, &scripts), 0);
    user("1", "");
    settle();
    assert_string_equal(output(), "3\n2\n1\n");
}

/* The agent stops. A running script gets its input and a second; queued events are dropped and logged. */
static void test_closing_lets_running_scripts_end(void **state)
{
    (void)state;
    add("member-join=sleep 0.1; cat > $OUT");
    begin_with(0);
    join("first");
    join("second");
    br_handlers_close(&handlers);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_string_equal(output(), "first\t10.1.2.3\tweb\ta-b.c=x,y z,role=web\n");
    assert_true(has_logged("1 events that waited for handlers were dropped"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_test, teardown_test)

/* One script has two filters, and a member leaves while its join is being handled: the leave waits. */
static void test_member_events_of_one_script_keep_their_order(void **state)
{
    struct bruit_status_member member = {.name = br_bytes_text("m"), .addr.size = 4};
    (void)state;
    add("member-leave,member-join=echo $SERF_EVENT >> $OUT");
    begin_with(0);
    join("m");
    br_handlers_deliver(&handlers, &self, BR_MEMBER_EVENT("member-leave", &member, 1));
    assert_int_equal(handlers.stats.running, 1);
    settle();
    assert_string_equal(output(), "member-join\nmember-leave\n");
}

static bool only_member_events_are_left(void)
{
    return handlers.stats.running == 1 && handlers.stats.waiting == 3;
}

/* A member leaves and returns while a script drains it. The join waits, but no query or user event does. */
static void test_member_events_take_turns_across_scripts(void **state)
{
    struct bruit_status_member member = {.name = br_bytes_text("m"), .addr.size = 4};
    (void)state;
    add("member-join=echo add >> $OUT");
    add("member-leave=until [ -e $OUT.go ]; do sleep 0.02; done; echo remove >> $OUT");
    add("*=echo any $SERF_EVENT >> $OUT");
    add("query:up=echo yes");
    begin_with(0);
    br_handlers_deliver(&handlers, &self, BR_MEMBER_EVENT("member-leave", &member, 1));
    join("m");
    query("up", "");
    user("e", "");
    run_until(only_member_events_are_left);
    assert_int_equal(responses, 1);
    assert_string_equal(output(), "any query\nany user\n");
    assert_int_equal(system("touch $OUT.go"), 0);
    settle();
    assert_string_equal(output(), "any query\nany user\nremove\nany member-leave\nadd\nany member-join\n");
}

/* While no other handler delays it, a handler for all events gets them one at a time and in order. */
static void test_one_handler_gets_all_kinds_of_events_in_order(void **state)
{
    (void)state;
    add("echo $SERF_EVENT >> $OUT");
    begin_with(0);
    join("m");
    user("e", "");
    join("n");
    query("q", "");
    assert_int_equal(handlers.stats.running, 1);
    settle();
    assert_string_equal(output(), "member-join\nuser\nmember-join\nquery\n");
}

/* A reload puts a new handler before an old one. */
static void test_handlers_of_a_member_event_run_in_the_order_of_the_configuration(void **state)
{
    (void)state;
    add("member-join=echo second >> $OUT");
    begin_with(0);
    br_scripts_release(&scripts);
    add("member-join=echo first >> $OUT");
    add("member-join=echo second >> $OUT");
    assert_int_equal(br_handlers_set(&handlers, &scripts), 0);
    join("m");
    settle();
    assert_string_equal(output(), "first\nsecond\n");
}

static void test_flood_of_user_events_does_not_displace_a_member_event(void **state)
{
    (void)state;
    add(HANG);
    begin_with(0);
    while (handlers.stats.dropped == 0)
        user("e", "");
    join("m");
    assert_int_equal(handlers.stats.dropped, 1);
}

static void test_failure_is_logged_with_its_cause(void **state)
{
    (void)state;
    add("echo first; touch $OUT; $OUT");
    begin_with(0);
    user("e", "");
    settle();
    const char *line =
        strstr(br_blob_string(&logged), "exit status 126 (not executable: try chmod +x); last output: ");
    assert_non_null(line);
    assert_non_null(strstr(line, "Permission denied"));
    assert_null(strstr(line, "first"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_member_events_are_lines_of_four_fields),
        TEST(test_serf_variables_override_inherited_ones),
        TEST(test_payloads_end_with_a_line_end_if_they_are_not_empty),
        TEST(test_output_of_a_query_is_its_response),
        TEST(test_the_last_8192_bytes_count),
        TEST(test_missing_script_is_logged),
        TEST(test_a_script_that_hangs_blocks_nobody_and_is_killed),
        TEST(test_a_script_that_forks_is_killed_with_its_children),
        TEST(test_a_script_that_prints_without_end_is_read_at_a_bounded_pace),
        TEST(test_queue_is_bounded),
        TEST(test_events_of_one_handler_keep_their_order),
        TEST(test_new_handlers_do_not_disturb_the_old_ones),
        TEST(test_a_handler_that_stays_keeps_its_order),
        TEST(test_closing_lets_running_scripts_end),
        TEST(test_member_events_of_one_script_keep_their_order),
        TEST(test_member_events_take_turns_across_scripts),
        TEST(test_one_handler_gets_all_kinds_of_events_in_order),
        TEST(test_handlers_of_a_member_event_run_in_the_order_of_the_configuration),
        TEST(test_flood_of_user_events_does_not_displace_a_member_event),
        TEST(test_failure_is_logged_with_its_cause),
    };
    (void)signal(SIGPIPE, SIG_IGN); /* as the agent does */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
