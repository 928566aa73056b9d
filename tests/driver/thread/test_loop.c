/* Calls that borrow the engine: their callers do not sleep, and the program's callbacks stay on the member's thread. */
#include <bruit/module.h>
#include <bruit/thread.h>

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <uv.h>

#include <cmocka.h>

#define PATIENCE (60 * BRUIT_SECOND) /* ends only a test that hangs */
#define CALLS 400
#define PUBLISHERS 3
#define KEY bruit_text("key")

/* Of the member that a test has started last. */
static pthread_t members_thread;
static atomic_bool is_started;
static atomic_int callbacks, stray_callbacks, warnings, waits;

static void note_callback(void)
{
    if (!is_started)
        return;
    stray_callbacks += !pthread_equal(pthread_self(), members_thread);
    callbacks++;
}

static int note_thread(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context, (void)engine, (void)now;
    members_thread = pthread_self();
    is_started = true;
    return 0;
}

static struct bruit_thread *start(const char *name, struct bruit_thread_options options)
{
    struct bruit_thread *member;
    options.name = name;
    options.bind = "127.91.254.1:0";
    is_started = false;
    callbacks = stray_callbacks = warnings = 0;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_call(member, note_thread, NULL), 0);
    return member;
}

#ifndef BRUIT_STATIC /* a static link would find the function twice */
/* Replaces libuv's function, to count the calls that wait for the member's thread. */
void uv_sem_wait(uv_sem_t *sem)
{
    waits++;
    while (uv_sem_trywait(sem) != 0)
        uv_sleep(1);
}
#endif

/* Of all threads. A call that passes to the member's thread and back takes one or two. */
static long count_sleeps(void)
{
    struct rusage usage;
    assert_int_equal(getrusage(RUSAGE_SELF, &usage), 0);
    return usage.ru_nvcsw;
}

static void on_trace(void *count, const struct bruit_trace_record *record)
{
    char line[512];
    note_callback();
    bruit_trace_text(record, line, sizeof line);
    *(atomic_int *)count += record->level == BRUIT_TRACE_WARN && strstr(line, "feed") != NULL;
}

static const struct bruit_env traced = {.context = &warnings, .trace = on_trace, .trace_level = BRUIT_TRACE_DEBUG};

static int count_web_instances(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context, (void)now;
    return bruit_service_count(engine, "web", BRUIT_HEALTH_PASSING);
}

static void test_gets_publishes_and_reads_do_not_sleep(void **state)
{
    struct bruit_thread *member = start("a", (struct bruit_thread_options){.env = &traced});
    struct bruit_topic_reader reader;
    struct bruit_topic_message *message;
    uint64_t cursor = 0;
    (void)state;
    assert_int_equal(bruit_thread_put(member, KEY, KEY, 1, PATIENCE), 0);
    assert_int_equal(bruit_thread_topic_subscribe(member, &reader, "t", 0), 0);
    waits = 0;
    for (int i = 0; i < CALLS; i++)
        assert_int_equal(bruit_thread_publish(member, "t", KEY, PATIENCE), 0);
    assert_in_range(waits, 0, CALLS / 2); /* a publish waits for a thread that is late */
    long before = count_sleeps();
    for (int i = 0; i < CALLS; i++) {
        assert_int_equal(bruit_thread_get(member, KEY, NULL, 0), 3);
        assert_int_equal(bruit_thread_inspect(member, count_web_instances, NULL), 0);
        assert_int_equal(bruit_thread_members(member, NULL, NULL), 1);
        assert_int_equal(bruit_thread_topic_read(member, &reader, PATIENCE, &message), 0);
        free(message);
        assert_int_equal(bruit_thread_read(member, &cursor, "t", PATIENCE, &message), 0);
        free(message);
    }
    assert_in_range(count_sleeps() - before, 0, CALLS / 2);
    bruit_thread_free(member);
}

static void on_event(struct bruit_thread *member, void *context, const struct bruit_event *event)
{
    (void)member, (void)context, (void)event;
    note_callback();
}

/* The member has room for one topic, and the engine warns of the second from within the publish. */
static void test_the_caller_gets_its_error_and_the_members_thread_the_trace(void **state)
{
    struct bruit_thread *member =
        start("a", (struct bruit_thread_options){.env = &traced, .on_event = on_event, .topic_feeds = 1});
    (void)state;
    assert_int_equal(bruit_thread_publish(member, "first", KEY, PATIENCE), 0);
    assert_int_equal(bruit_thread_publish(member, "second", KEY, PATIENCE), BRUIT_EBUSY);
    assert_non_null(strstr(bruit_thread_strerror(BRUIT_EBUSY), "topic_feeds"));
    assert_int_equal(bruit_thread_publish(member, "", KEY, PATIENCE), BRUIT_EINVAL);
    assert_int_equal(bruit_thread_leave(member, PATIENCE), 0);
    assert_int_equal(bruit_thread_publish(member, "first", KEY, PATIENCE), BRUIT_ECLOSED);
    assert_int_equal(bruit_thread_get(member, KEY, NULL, 0), BRUIT_ECLOSED);
    bruit_thread_free(member);
    assert_int_equal(warnings, 1);
    assert_int_equal(stray_callbacks, 0);
}

static int use_both_members(void *other, struct bruit_engine *engine, bruit_time now)
{
    int error = bruit_thread_publish(other, "t", KEY, PATIENCE);
    if (error == 0)
        error = bruit_topic_publish(engine, bruit_text("first"), KEY, now);
    return error != 0 ? error : bruit_topic_publish(engine, bruit_text("second"), KEY, now);
}

static void test_a_callback_that_uses_another_member_keeps_its_own_trace(void **state)
{
    struct bruit_thread *other = start("a", (struct bruit_thread_options){0});
    struct bruit_thread *member = start("b", (struct bruit_thread_options){.env = &traced, .topic_feeds = 1});
    (void)state;
    assert_int_equal(bruit_thread_call(member, use_both_members, other), BRUIT_EBUSY);
    assert_int_equal(warnings, 1);
    bruit_thread_free(member);
    bruit_thread_free(other);
}

static void *resize(void *context, void *old, size_t old_size, size_t new_size)
{
    (void)context, (void)old_size;
    note_callback();
    if (new_size > 0)
        return realloc(old, new_size);
    free(old);
    return NULL;
}

static bruit_time find_deadline(const void *self)
{
    (void)self;
    note_callback();
    return BRUIT_NEVER;
}

static void on_time(void *self)
{
    (void)self;
}

static void test_the_programs_allocator_and_modules_stay_on_the_members_thread(void **state)
{
    static const struct bruit_module own = {
        .struct_size = sizeof own, .name = "own", .deadline = find_deadline, .on_time = on_time};
    struct bruit_config config;
    (void)state;
    bruit_config_lan(&config);
    config.modules = (const struct bruit_module *[]){&bruit_status_module, &bruit_topic_module, &own};
    config.module_count = 3;
    config.probe_timeout = 2 * BRUIT_MILLISECOND; /* after half as long a pause, an input asks for all deadlines */
    struct bruit_thread_options options[] = {{.env = &(struct bruit_env){.resize = resize}}, {.config = &config}};
    for (int i = 0; i < 2; i++) {
        struct bruit_thread *member = start("a", options[i]);
        for (int k = 0; k < 10; k++, uv_sleep(2))
            assert_int_equal(bruit_thread_publish(member, "t", KEY, PATIENCE), 0);
        (void)bruit_thread_inspect(member, count_web_instances, NULL); /* it allocates an index */
        bruit_thread_free(member);
        assert_true(callbacks > 0);
        assert_int_equal(stray_callbacks, 0);
    }
}

struct publisher {
    uv_thread_t id;
    struct bruit_thread *member;
    char topic[2];
    int error;
};

static void publish_numbers(void *context)
{
    struct publisher *publisher = context;
    for (int i = 0; i < CALLS && publisher->error == 0; i++) {
        struct bruit_bytes number = {(const uint8_t *)&i, sizeof i};
        publisher->error = bruit_thread_publish(publisher->member, publisher->topic, number, PATIENCE);
    }
}

static void test_the_bursts_of_several_threads_arrive_whole_and_in_order(void **state)
{
    struct bruit_thread *a = start("a", (struct bruit_thread_options){0});
    struct bruit_thread *b = start("b", (struct bruit_thread_options){.env = &traced, .on_event = on_event});
    struct publisher publishers[PUBLISHERS];
    struct bruit_topic_message *message;
    int next[PUBLISHERS] = {0};
    uint64_t cursor = 0;
    (void)state;
    assert_int_equal(bruit_thread_join(b, bruit_thread_address(a), PATIENCE, NULL, 0), 0);
    for (int i = 0; i < PUBLISHERS; i++) {
        publishers[i] = (struct publisher){.member = b, .topic = {(char)('0' + i)}};
        assert_int_equal(uv_thread_create(&publishers[i].id, publish_numbers, &publishers[i]), 0);
    }
    for (int i = 0; i < PUBLISHERS * CALLS; i++) {
        assert_int_equal(bruit_thread_read(a, &cursor, "", PATIENCE, &message), 0);
        assert_int_equal(message->payload.size, sizeof(int));
        int expected = next[message->topic.data[0] - '0']++;
        assert_memory_equal(message->payload.data, &expected, sizeof expected);
        free(message);
    }
    for (int i = 0; i < PUBLISHERS; i++) {
        assert_int_equal(uv_thread_join(&publishers[i].id), 0);
        assert_int_equal(publishers[i].error, 0);
    }
    bruit_thread_free(b);
    bruit_thread_free(a);
    assert_int_equal(stray_callbacks, 0);
}

static void *publish_and_await(void *members)
{
    static const uint8_t zeros[20000];
    struct bruit_thread **pair = members;
    uint64_t cursor = 0;
    for (size_t size = 0; size <= sizeof zeros; size += 500) {
        struct bruit_topic_message *message;
        if (bruit_thread_publish(pair[0], "t", (struct bruit_bytes){zeros, size}, PATIENCE) != 0 ||
            bruit_thread_read(pair[1], &cursor, "", PATIENCE, &message) != 0)
            return NULL;
        free(message);
    }
    return members;
}

static void test_a_thread_with_the_smallest_stack_publishes_and_reads(void **state)
{
    struct bruit_thread *pair[] = {start("a", (struct bruit_thread_options){0}),
                                   start("b", (struct bruit_thread_options){0})};
    pthread_attr_t attributes;
    pthread_t thread;
    void *result;
    (void)state;
    assert_int_equal(bruit_thread_join(pair[1], bruit_thread_address(pair[0]), PATIENCE, NULL, 0), 0);
    assert_int_equal(pthread_attr_init(&attributes), 0);
    (void)pthread_attr_setstacksize(&attributes, 16384); /* some systems, and sanitizers, insist on more */
    assert_int_equal(pthread_create(&thread, &attributes, publish_and_await, (void *)pair), 0);
    assert_int_equal(pthread_join(thread, &result), 0);
    assert_non_null(result);
    assert_int_equal(pthread_attr_destroy(&attributes), 0);
    bruit_thread_free(pair[1]);
    bruit_thread_free(pair[0]);
}

static uint64_t own_cursor;
static atomic_int own_messages;

static void read_own(struct bruit_thread *member, void *context, const struct bruit_event *event)
{
    (void)context;
    if (event->type != BRUIT_EVENT_TOPIC)
        return;
    for (struct bruit_topic_message *m; bruit_thread_read(member, &own_cursor, "", 0, &m) == 0; free(m))
        own_messages += !m->gap;
}

static int keep_little(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct bruit_topic_options options;
    (void)context, (void)now;
    bruit_topic_options_default(&options);
    options.keep_bytes = 65536;
    return bruit_topic_configure(engine, &options);
}

static void publish_much_and_free(struct bruit_thread *member)
{
    static const uint8_t zeros[20000];
    assert_int_equal(bruit_thread_call(member, keep_little, NULL), 0);
    waits = 0;
    for (int i = 0; i < CALLS; i++)
        assert_int_equal(bruit_thread_publish(member, "t", (struct bruit_bytes){zeros, sizeof zeros}, PATIENCE), 0);
    assert_int_equal(bruit_thread_leave(member, PATIENCE), 0);
    bruit_thread_free(member);
}

static void test_a_burst_lets_the_members_own_readers_run(void **state)
{
    (void)state;
    publish_much_and_free(start("a", (struct bruit_thread_options){.on_event = read_own}));
    assert_int_equal(own_messages, CALLS);
#ifndef BRUIT_STATIC /* What a reading thread gets depends on the scheduler, so count its chances to run. */
    struct bruit_thread *member = start("a", (struct bruit_thread_options){0});
    assert_int_equal(bruit_thread_subscribe(member, &own_cursor), 0);
    publish_much_and_free(member);
    assert_true(waits >= CALLS);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_gets_publishes_and_reads_do_not_sleep),
        cmocka_unit_test(test_the_caller_gets_its_error_and_the_members_thread_the_trace),
        cmocka_unit_test(test_a_callback_that_uses_another_member_keeps_its_own_trace),
        cmocka_unit_test(test_the_programs_allocator_and_modules_stay_on_the_members_thread),
        cmocka_unit_test(test_the_bursts_of_several_threads_arrive_whole_and_in_order),
        cmocka_unit_test(test_a_thread_with_the_smallest_stack_publishes_and_reads),
        cmocka_unit_test(test_a_burst_lets_the_members_own_readers_run),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
