/* Members with their own threads, over loopback, used as a program would use them. */
#include <bruit/cipher.h>
#include <bruit/conflict.h>
#include <bruit/keys.h>
#include <bruit/thread.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include <cmocka.h>

#define PATIENCE (60 * BRUIT_SECOND) /* ends only a test that hangs */
#define SHORT (20 * BRUIT_MILLISECOND)
#define ANY_PORT "127.91.254.1:0"
#define KEY bruit_text("key")

struct program {
    struct bruit_thread *member;
    atomic_int user_events;
    atomic_int leaves;
    atomic_int lost_names;
    atomic_int result; /* of a call on another thread */
    char seed[BRUIT_ADDR_TEXT_MAX];
};

static void on_event(struct bruit_thread *member, void *context, const struct bruit_event *event)
{
    struct program *program = context;
    struct bruit_user_event user;
    struct bruit_query query;
    if (bruit_query_read(event, &query) == 0 && query.payload.size > 0)
        bruit_thread_respond(member, query.handle, query.payload);
    if (bruit_event_read(event, &user) == 0) {
        bruit_thread_put(member, user.name, user.payload, 1, 0);
        program->result = bruit_thread_wait(member, 9, PATIENCE);
        program->user_events++;
    }
    program->lost_names += event->type == BRUIT_EVENT_NAME_LOST;
    program->leaves += event->type == BRUIT_EVENT_STATUS && event->changes == BRUIT_MEMBER_LEAVE;
}

static void start_program(struct program *program, const char *name, const char *bind)
{
    struct bruit_config config;
    struct bruit_thread_options options = {.name = name,
                                           .bind = bind,
                                           .tags = (const char *[]){"role=a=b", "zone=eu", NULL},
                                           .config = &config,
                                           .on_event = on_event,
                                           .context = program};
    bruit_config_lan(&config);
    config.gossip_interval = SHORT;
    config.suspicion_mult = 100; /* for a loaded machine */
    assert_int_equal(bruit_thread_start(&program->member, &options, NULL, 0), 0);
}

static void start_pair(struct program *a, struct program *b)
{
    start_program(a, "a", ANY_PORT);
    start_program(b, "b", ANY_PORT);
    assert_int_equal(bruit_thread_join(b->member, bruit_thread_address(a->member), PATIENCE, NULL, 0), 0);
    assert_int_equal(bruit_thread_wait(a->member, 2, PATIENCE), 0);
}

static void wait_for_one(atomic_int *counter)
{
    for (uint64_t start = uv_hrtime(); *counter == 0; uv_sleep(2))
        assert_true(uv_hrtime() - start < PATIENCE);
}

static void count_roles(void *count, const struct bruit_member *member)
{
    struct bruit_bytes key, value;
    *(int *)count += bruit_wire_tag(member->meta, 0, &key, &value) == 0 && key.size == 4 && value.size == 3;
}

static void count_bytes(void *count, const struct bruit_query_answer *answer)
{
    *(size_t *)count += answer->payload.size;
}

static void test_members_share_tags_events_and_queries_and_leave(void **state)
{
    struct program a = {0}, b = {0};
    int roles = 0;
    size_t bytes = 0;
    (void)state;
    start_pair(&a, &b);
    assert_int_equal(bruit_thread_members(a.member, count_roles, &roles), 2);
    assert_int_equal(roles, 2);
    assert_int_equal(bruit_thread_ask(a.member, "echo", KEY, BRUIT_NEVER, count_bytes, &bytes), 2);
    assert_int_equal(bytes, 6);
    assert_int_equal(bruit_thread_send(a.member, "key", bruit_text("v2")), 0);
    wait_for_one(&b.user_events);
    assert_int_equal(b.result, BRUIT_EBUSY); /* its callback could write, but not wait */
    assert_int_equal(bruit_thread_get(b.member, KEY, NULL, 0), 2);
    assert_int_equal(bruit_thread_leave(b.member, PATIENCE), 0);
    bruit_thread_free(b.member);
    wait_for_one(&a.leaves);
    assert_int_equal(bruit_thread_members(a.member, count_roles, &roles), 1);
    assert_int_equal(roles, 3);
    bruit_thread_free(a.member);
}

/* More than the engine holds for gossip, so the sender has to wait. */
static void test_every_event_of_a_burst_arrives(void **state)
{
    struct program a = {0}, b = {0};
    (void)state;
    start_pair(&a, &b);
    for (int i = 0; i < 2000; i++)
        assert_int_equal(bruit_thread_send(a.member, "", bruit_text("burst")), 0);
    for (uint64_t start = uv_hrtime(); b.user_events < 2000; uv_sleep(2))
        assert_true(uv_hrtime() - start < PATIENCE);
    bruit_thread_free(a.member);
    bruit_thread_free(b.member);
}

/* Counts in `result` the keys whose write and delete the other member holds when the call returns. */
static void write_keys(void *context)
{
    static atomic_int next;
    struct program *pair = context;
    for (int i = 0; i < 5; i++) {
        char text[16];
        (void)snprintf(text, sizeof text, "%d", next++);
        struct bruit_bytes key = bruit_text(text);
        pair->result += bruit_thread_put(pair[0].member, key, KEY, 2, PATIENCE) == 0 &&
                        bruit_thread_get(pair[1].member, key, NULL, 0) == 3 &&
                        bruit_thread_delete(pair[1].member, key, 2, PATIENCE) == 0 &&
                        bruit_thread_get(pair[0].member, key, NULL, 0) == BRUIT_ENOENT;
    }
}

static void test_many_threads_wait_for_their_own_writes(void **state)
{
    struct program pair[2] = {0};
    uv_thread_t writers[8];
    (void)state;
    start_pair(&pair[0], &pair[1]);
    for (int i = 0; i < 8; i++)
        assert_int_equal(uv_thread_create(&writers[i], write_keys, pair), 0);
    for (int i = 0; i < 8; i++)
        uv_thread_join(&writers[i]);
    assert_int_equal(pair->result, 40);
    bruit_thread_free(pair[0].member);
    bruit_thread_free(pair[1].member);
}

static void test_calls_end_at_their_timeout(void **state)
{
    struct program a = {0};
    char value[] = "....";
    (void)state;
    start_program(&a, NULL, ANY_PORT);
    uint64_t start = uv_hrtime();
    assert_int_equal(bruit_thread_wait(a.member, 2, SHORT), BRUIT_ETIMEOUT);
    assert_true(uv_hrtime() - start >= SHORT);
    assert_int_equal(bruit_thread_wait(a.member, 1, 0), 0);
    assert_int_equal(bruit_thread_ask(a.member, "unanswered", bruit_text(""), SHORT, NULL, NULL), 0);
    assert_int_equal(bruit_thread_put(a.member, KEY, KEY, 2, SHORT), BRUIT_ETIMEOUT);
    assert_int_equal(bruit_thread_get(a.member, KEY, value, 2), 3);
    assert_string_equal(value, "ke..");
    assert_int_equal(bruit_thread_put_zones(a.member, KEY, KEY, 1, 1, PATIENCE), 0);
    assert_int_equal(bruit_thread_put_zones(a.member, KEY, KEY, 1, 2, SHORT), BRUIT_ETIMEOUT);
    assert_int_equal(bruit_thread_delete_zones(a.member, KEY, 1, 2, SHORT), BRUIT_ETIMEOUT);
    bruit_thread_free(a.member);
}

static void join_seed(void *context)
{
    struct program *program = context;
    program->result = bruit_thread_join(program->member, program->seed, PATIENCE, NULL, 0);
}

/* A listener that never answers; its address becomes the seed. */
static int open_silent_seed(struct program *program)
{
    struct sockaddr_in addr;
    socklen_t size = sizeof addr;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    uv_ip4_addr("127.91.254.2", 0, &addr);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&addr, size), 0);
    assert_int_equal(listen(fd, 8), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&addr, &size), 0);
    (void)snprintf(program->seed, sizeof program->seed, "127.91.254.2:%d", ntohs(addr.sin_port));
    return fd;
}

static void test_join_tries_again_until_the_seed_is_up(void **state)
{
    struct program a = {0}, b = {0};
    uv_thread_t joiner;
    (void)state;
    start_program(&a, "a", ANY_PORT);
    int listener = open_silent_seed(&a);
    assert_int_equal(uv_thread_create(&joiner, join_seed, &a), 0);
    close(accept(listener, NULL, NULL));
    close(listener);
    start_program(&b, "b", a.seed);
    uv_thread_join(&joiner);
    assert_int_equal(a.result, 0);
    bruit_thread_free(a.member);
    bruit_thread_free(b.member);
}

static void test_timeout_and_leave_end_a_join_that_hangs(void **state)
{
    struct program a = {0};
    uv_thread_t joiner;
    char why[200];
    (void)state;
    start_program(&a, "a", ANY_PORT);
    int listener = open_silent_seed(&a);
    assert_int_equal(uv_thread_create(&joiner, join_seed, &a), 0);
    int connection = accept(listener, NULL, NULL);
    assert_int_equal(bruit_thread_join(a.member, a.seed, SHORT, why, sizeof why), BRUIT_ETIMEOUT);
    assert_non_null(strstr(why, a.seed));
    assert_int_equal(bruit_thread_join(a.member, "127.91.254.2:x", PATIENCE, why, sizeof why), BRUIT_EINVAL);
    assert_non_null(strstr(why, "port"));
    assert_int_equal(bruit_thread_leave(a.member, PATIENCE), 0);
    uv_thread_join(&joiner);
    assert_int_equal(a.result, BRUIT_ECLOSED);
    assert_int_equal(bruit_thread_send(a.member, "late", KEY), BRUIT_ECLOSED);
    bruit_thread_free(a.member);
    close(connection);
    close(listener);
}

static void expect_refused(const char *name, const char *bind, const char *tag, const char *text)
{
    struct bruit_thread_options options = {.name = name, .bind = bind, .tags = (const char *[]){tag, NULL}};
    struct bruit_thread *member;
    char why[200];
    assert_true(bruit_thread_start(&member, &options, why, sizeof why) < 0);
    assert_null(member);
    assert_non_null(strstr(why, text));
}

static void test_failed_start_says_why(void **state)
{
    struct program a = {0};
    char long_tag[600];
    (void)state;
    (void)snprintf(long_tag, sizeof long_tag, "k=%0550d", 0);
    start_program(&a, "a", ANY_PORT);
    expect_refused("b", bruit_thread_address(a.member), NULL, "in use");
    expect_refused("", ANY_PORT, NULL, "name must");
    expect_refused("b", ANY_PORT, "web", "key=value: web");
    expect_refused("b", ANY_PORT, "weight=0.0", "whole number");
    expect_refused("b", ANY_PORT, long_tag, "512 bytes");
    bruit_thread_free(a.member);
}

static int raise_sigpipe(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context, (void)engine, (void)now;
    return raise(SIGPIPE) + 7;
}

static void test_sigpipe_on_its_thread_does_not_end_the_program(void **state)
{
    struct program a = {0};
    (void)state;
    start_program(&a, "a", ANY_PORT);
    assert_int_equal(bruit_thread_call(a.member, raise_sigpipe, NULL), 7);
    bruit_thread_free(a.member);
}

static void test_a_join_returns_with_the_state(void **state)
{
    struct program a = {0}, b = {0};
    (void)state;
    start_program(&a, "a", ANY_PORT);
    start_program(&b, "b", ANY_PORT);
    assert_int_equal(bruit_thread_put(a.member, KEY, bruit_text("500"), 1, 0), 0);
    assert_int_equal(bruit_thread_join(b.member, bruit_thread_address(a.member), PATIENCE, NULL, 0), 0);
    assert_int_equal(bruit_thread_get(b.member, KEY, NULL, 0), 3);
    bruit_thread_free(a.member);
    bruit_thread_free(b.member);
}

static int count_owners(void *context, struct bruit_engine *engine, bruit_time now)
{
    bruit_node owners[2];
    (void)context, (void)now;
    return bruit_owner_find(engine, KEY, owners, 2);
}

static int offer_web(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context;
    struct bruit_service web = {.struct_size = sizeof web, .id = "web-1", .name = "web", .port = 80};
    return bruit_service_put(engine, &web, now);
}

static int count_web(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context, (void)now;
    return bruit_service_count(engine, "web", BRUIT_HEALTH_PASSING);
}

/* The worker starts as a program in another language would: with size 0 for the structs that it leaves out. */
static void test_defaults_are_those_of_the_agent(void **state)
{
    struct program seed = {0};
    struct bruit_thread *worker;
    struct bruit_thread_options options = {
        .name = "worker", .bind = ANY_PORT, .tags = (const char *[]){"weight=0", NULL}};
    (void)state;
    start_program(&seed, "seed", "127.91.254.3");
    assert_int_equal(bruit_thread_call(seed.member, offer_web, NULL), 0);
    assert_int_equal(bruit_thread_start_sized(&worker, &options, NULL, 0, sizeof options, 0, 0), 0);
    assert_int_equal(bruit_thread_join(worker, "127.91.254.3", PATIENCE, NULL, 0), 0);
    assert_int_equal(bruit_thread_call(worker, count_owners, NULL), 1);
    assert_int_equal(bruit_thread_call(worker, count_web, NULL), 1);
    bruit_thread_free(worker);
    bruit_thread_free(seed.member);
}

/* A program may add the service module itself. */
static void test_a_standard_module_may_be_added_again(void **state)
{
    const struct bruit_module *modules[16];
    struct bruit_config config;
    struct bruit_thread *member;
    (void)state;
    bruit_config_lan(&config);
    bruit_config_standard_modules(&config);
    for (size_t i = 0; i < config.module_count; i++)
        modules[i] = config.modules[i];
    modules[config.module_count++] = &bruit_service_module;
    config.modules = modules;
    struct bruit_thread_options options = {.bind = ANY_PORT, .config = &config};
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_call(member, offer_web, NULL), 0);
    assert_int_equal(bruit_thread_call(member, count_web, NULL), 1);
    bruit_thread_free(member);
}

static void remove_disk(const char *folder)
{
    char file[64];
    (void)snprintf(file, sizeof file, "%s/state.db", folder);
    assert_int_equal(unlink(file), 0);
    assert_int_equal(rmdir(folder), 0);
}

static void test_state_on_a_disk_outlives_its_member(void **state)
{
    char folder[] = "/tmp/bruit-test-thread-XXXXXX", why[300];
    struct bruit_thread_options options = {.bind = ANY_PORT, .data_dir = mkdtemp(folder)};
    struct bruit_thread *member, *second;
    (void)state;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_put(member, KEY, bruit_text("500"), 1, PATIENCE), 0);
    assert_int_equal(bruit_thread_start(&second, &options, why, sizeof why), BRUIT_EBUSY);
    assert_non_null(strstr(why, "in use by another member"));
    bruit_thread_free(member);
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_get(member, KEY, NULL, 0), 3);
    bruit_thread_free(member);
    remove_disk(folder);
}

#define OLD_GOSSIP_KEY "0123456789abcdef"
#define NEW_GOSSIP_KEY "fedcba9876543210"

static int change_gossip_key(void *command, struct bruit_engine *engine, bruit_time now)
{
    enum bruit_keys_command step = *(enum bruit_keys_command *)command;
    return bruit_keys_ask(engine, step, bruit_text(step == BRUIT_KEYS_REMOVE ? OLD_GOSSIP_KEY : NEW_GOSSIP_KEY),
                          &(uint32_t){0}, now);
}

static int has_only_the_new_gossip_key(void *unused, struct bruit_engine *engine, bruit_time now)
{
    (void)unused;
    (void)now;
    return memcmp(bruit_key_get(engine, 0).data, NEW_GOSSIP_KEY, 16) == 0 && bruit_key_get(engine, 1).size == 0;
}

static void test_a_disk_keeps_a_changed_gossip_key_and_demands_one(void **state)
{
    char folder[] = "/tmp/bruit-test-thread-XXXXXX", why[600], record[64];
    struct bruit_thread_options options = {
        .bind = ANY_PORT, .data_dir = mkdtemp(folder), .gossip_key = "MDEyMzQ1Njc4OWFiY2RlZg=="};
    struct bruit_thread *member;
    uint64_t start = uv_hrtime();
    (void)state;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    for (enum bruit_keys_command step = BRUIT_KEYS_INSTALL; step <= BRUIT_KEYS_LIST; step++)
        for (; bruit_thread_call(member, change_gossip_key, &step) != 0; uv_sleep(2)) /* until the last has ended */
            assert_true(uv_hrtime() - start < PATIENCE);
    bruit_thread_free(member);
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_call(member, has_only_the_new_gossip_key, NULL), 1);
    bruit_thread_free(member);

    options.gossip_key = NULL;
    assert_int_equal(bruit_thread_start(&member, &options, why, sizeof why), BRUIT_EKEY);
    (void)snprintf(record, sizeof record, "%s/key-in-use", folder);
    assert_non_null(strstr(why, record));
    assert_int_equal(unlink(record), 0);
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    bruit_thread_free(member);
    remove_disk(folder);
}

static void count_lost_keys(void *context, const struct bruit_trace_record *record)
{
    char text[500];
    (void)bruit_trace_text(record, text, sizeof text);
    *(unsigned *)context += strstr(text, "keys, which may end with it") != NULL;
}

static void test_stop_logs_a_removed_database(void **state)
{
    char folder[] = "/tmp/bruit-test-thread-XXXXXX", path[100];
    unsigned warnings = 0;
    struct bruit_env env = {.trace = count_lost_keys, .context = &warnings, .trace_level = BRUIT_TRACE_WARN};
    struct bruit_thread_options options = {.bind = ANY_PORT, .data_dir = mkdtemp(folder), .env = &env};
    struct bruit_thread *member;
    (void)state;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_put(member, KEY, bruit_text("500"), 1, PATIENCE), 0);
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(bruit_thread_stop(member, BRUIT_STOP_RESTART, PATIENCE, NULL, 0), 0);
    bruit_thread_free(member);
    assert_int_equal(warnings, 1);
    (void)snprintf(path, sizeof path, "%s/state.db-wal", folder);
    (void)unlink(path);
    assert_int_equal(rmdir(folder), 0);
}

static void test_a_member_that_has_lost_its_name_answers_for_no_key(void **state)
{
    struct program a = {0}, b = {0}, twin = {0};
    (void)state;
    start_pair(&a, &b);
    start_program(&twin, "a", ANY_PORT);
    assert_int_equal(bruit_thread_put(twin.member, KEY, KEY, 1, PATIENCE), 0);
    (void)bruit_thread_join(twin.member, bruit_thread_address(b.member), SHORT, NULL, 0);
    wait_for_one(&twin.lost_names);
    assert_int_equal(bruit_thread_get(twin.member, KEY, NULL, 0), BRUIT_EBUSY);
    bruit_thread_free(twin.member);
    bruit_thread_free(a.member);
    bruit_thread_free(b.member);
}

static void test_large_values_on_a_disk_show_with_their_option(void **state)
{
    static const uint8_t value[BRUIT_KV_LARGE_VALUE_MAX];
    char folder[] = "/tmp/bruit-test-thread-XXXXXX", why[300];
    struct bruit_thread_options options = {.bind = ANY_PORT, .data_dir = mkdtemp(folder), .takes_large_values = true};
    struct bruit_thread *member;
    (void)state;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_put(member, KEY, (struct bruit_bytes){value, sizeof value}, 1, PATIENCE), 0);
    bruit_thread_free(member);
    options.takes_large_values = false;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_get(member, KEY, NULL, 0), BRUIT_ETOOBIG);
    bruit_thread_free(member);
    options.kv_memory = sizeof value / 2;
    assert_int_equal(bruit_thread_start(&member, &options, why, sizeof why), BRUIT_EFULL);
    assert_non_null(strstr(why, "raise kv_memory"));
    options.kv_memory = 0;
    options.takes_large_values = true;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    assert_int_equal(bruit_thread_get(member, KEY, NULL, 0), sizeof value);
    bruit_thread_free(member);
    remove_disk(folder);
}

static uint8_t large[BRUIT_TOPIC_MESSAGE_MAX];

static void test_a_publisher_waits_for_room_and_a_reader_gets_copies(void **state)
{
    struct program a = {0}, b = {0};
    struct bruit_topic_message *message;
    uint64_t cursor;
    (void)state;
    start_pair(&a, &b);
    assert_int_equal(bruit_thread_subscribe(b.member, &cursor), 0);
    assert_int_equal(bruit_thread_read(b.member, &cursor, "", 0, &message), BRUIT_ETIMEOUT);
    assert_int_equal(bruit_thread_publish(a.member, "", KEY, 0), BRUIT_EINVAL);
    assert_int_equal(bruit_thread_publish(a.member, "other", KEY, 0), 0);
    for (large[0] = 0; large[0] < 3; large[0]++)
        assert_int_equal(bruit_thread_publish(a.member, "big", (struct bruit_bytes){large, 5 << 20}, PATIENCE), 0);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(bruit_thread_read(b.member, &cursor, "b", PATIENCE, &message), 0);
        assert_string_equal(message->topic.data, "big");
        assert_string_equal(message->publisher.data, "a");
        assert_int_equal(message->payload.size, 5 << 20);
        assert_int_equal(message->payload.data[0], i);
        free(message);
    }
    bruit_thread_free(a.member);
    bruit_thread_free(b.member);
}

/* Takes three messages, answers a request, and fails one. */
static void serve_inbox(void *member)
{
    struct bruit_direct_message *message;
    for (int i = 0; i < 5 && bruit_thread_receive(member, PATIENCE, &message) == 0; i++) {
        if (i == 3)
            bruit_thread_answer(member, message->handle, message->from);
        if (i == 4)
            bruit_thread_fail(member, message->handle, "no");
        free(message);
    }
}

static void tell_large(void *context)
{
    struct program *a = context;
    a->result += bruit_thread_tell(a->member, "b", (struct bruit_bytes){large, sizeof large}, PATIENCE);
}

static void test_senders_wait_for_room_and_for_their_answers(void **state)
{
    struct program a = {0}, b = {0};
    struct bruit_bytes *answer;
    uv_thread_t server, senders[3];
    (void)state;
    start_pair(&a, &b);
    assert_int_equal(bruit_thread_tell(a.member, "b", KEY, PATIENCE), BRUIT_EREFUSED);
    assert_int_equal(bruit_thread_tell(a.member, "nobody", KEY, PATIENCE), BRUIT_EUNREACHABLE);
    assert_int_equal(bruit_thread_listen(b.member, true), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(uv_thread_create(&senders[i], tell_large, &a), 0);
    assert_int_equal(uv_thread_create(&server, serve_inbox, b.member), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(uv_thread_join(&senders[i]), 0);
    assert_int_equal(a.result, 0);
    assert_int_equal(bruit_thread_request(a.member, "b", KEY, PATIENCE, &answer), 0);
    assert_string_equal(answer->data, "a");
    free(answer);
    assert_int_equal(bruit_thread_request(a.member, "b", KEY, PATIENCE, &answer), BRUIT_EREMOTE);
    assert_string_equal(answer->data, "no");
    free(answer);
    assert_int_equal(uv_thread_join(&server), 0);
    assert_int_equal(bruit_thread_request(a.member, "b", KEY, SHORT, &answer), BRUIT_ETIMEOUT);
    assert_null(answer);
    bruit_thread_free(a.member);
    bruit_thread_free(b.member);
}

static int check_synced(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context, (void)now;
    return bruit_kv_is_synced(engine);
}

/* The seed is like a Serf agent. The join once waited for its state, which the engine gives up after 30 s. */
static void test_a_join_expects_no_state_of_members_without_it(void **state)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    struct program a = {0};
    struct bruit_config config;
    struct bruit_thread *seed;
    (void)state;
    bruit_config_lan(&config);
    config.modules = modules;
    config.module_count = 1;
    struct bruit_thread_options options = {.name = "seed", .bind = ANY_PORT, .config = &config};
    assert_int_equal(bruit_thread_start(&seed, &options, NULL, 0), 0);
    start_program(&a, "a", ANY_PORT);
    assert_int_equal(bruit_thread_join(a.member, bruit_thread_address(seed), 25 * BRUIT_SECOND, NULL, 0), 0);
    assert_true(bruit_thread_call(a.member, check_synced, NULL));
    bruit_thread_free(a.member);
    bruit_thread_free(seed);
}

struct reports {
    atomic_int failures;
    atomic_int successes;
    char why[200];
};

static void count_report(void *context, int error, const char *why)
{
    struct reports *reports = context;
    if (error != 0 && reports->failures == 0)
        (void)snprintf(reports->why, sizeof reports->why, "%s", why);
    (*(error == 0 ? &reports->successes : &reports->failures))++;
}

/* The server starts before its seed. Until that is up, it must not take a missing key for one that does not exist. */
static void test_a_join_in_the_background_waits_for_its_seed(void **state)
{
    const char *seeds[] = {"127.91.254.4:9", "127.91.254.4:17946", NULL};
    struct program seed = {0}, server = {0};
    struct reports reports = {0};
    (void)state;
    start_program(&server, "server", ANY_PORT);
    assert_int_equal(bruit_thread_join_in_background(server.member, seeds, count_report, &reports, NULL, 0), 0);
    wait_for_one(&reports.failures);
    assert_non_null(strstr(reports.why, "127.91.254.4:9"));
    assert_int_equal(bruit_thread_get(server.member, KEY, NULL, 0), BRUIT_EBUSY);
    assert_int_equal(bruit_thread_wait_synced(server.member, SHORT), BRUIT_ETIMEOUT);
    assert_int_equal(bruit_thread_join_in_background(server.member, seeds, NULL, NULL, NULL, 0), BRUIT_EBUSY);
    start_program(&seed, "seed", seeds[1]);
    assert_int_equal(bruit_thread_put(seed.member, KEY, bruit_text("500"), 1, 0), 0);
    wait_for_one(&reports.successes);
    assert_int_equal(bruit_thread_wait_synced(server.member, PATIENCE), 0);
    assert_int_equal(bruit_thread_members(server.member, NULL, NULL), 2);
    assert_int_equal(reports.failures, 1);
    bruit_thread_free(server.member);
    bruit_thread_free(seed.member);
}

static void test_a_join_in_the_background_refuses_mistakes_and_ends_with_its_member(void **state)
{
    const char *wrong[][2] = {{NULL},
                              {"host:port"},
                              {"http://host"},
                              {"exec://echo secret"},
                              {"a:b:c"},
                              {"srv://"},
                              {"127.91.254.4,127.91.254.5"}};
    struct program a = {0};
    char why[200];
    (void)state;
    for (int leaves = 0; leaves < 2; leaves++) {
        start_program(&a, "a", ANY_PORT);
        for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
            assert_int_equal(bruit_thread_join_in_background(a.member, wrong[i], NULL, NULL, why, sizeof why),
                             BRUIT_EINVAL);
            assert_non_null(strstr(why, "seed"));
            assert_null(strstr(why, "secret"));
        }
        assert_int_equal(
            bruit_thread_join_in_background(a.member, (const char *[]){"127.91.254.4:9", NULL}, NULL, NULL, NULL, 0),
            0);
        assert_int_equal(leaves ? bruit_thread_leave(a.member, PATIENCE) : 0, 0);
        bruit_thread_free(a.member);
    }
}

static struct bruit_thread *start_with(struct bruit_thread_options options, const struct bruit_thread *seed)
{
    struct bruit_thread *member;
    options.bind = ANY_PORT;
    assert_int_equal(bruit_thread_start(&member, &options, NULL, 0), 0);
    if (seed != NULL)
        assert_int_equal(bruit_thread_join(member, bruit_thread_address(seed), PATIENCE, NULL, 0), 0);
    return member;
}

/* A newcomer comes before the member has begun its own join. The seed that is down may have the state. */
static void test_a_member_that_expects_a_join_does_not_sync_a_newcomer(void **state)
{
    struct bruit_thread *a = start_with((struct bruit_thread_options){.name = "a", .expects_join = 1}, NULL);
    struct bruit_thread *b = start_with((struct bruit_thread_options){.name = "b", .expects_join = 1}, NULL);
    const char *seeds[] = {bruit_thread_address(a), "127.91.254.4:9", NULL};
    (void)state;
    assert_int_equal(bruit_thread_get(a, KEY, NULL, 0), BRUIT_EBUSY);
    assert_int_equal(bruit_thread_join_in_background(b, seeds, NULL, NULL, NULL, 0), 0);
    assert_int_equal(bruit_thread_wait(a, 2, PATIENCE), 0);
    assert_int_equal(bruit_thread_wait_synced(b, BRUIT_SECOND / 2), BRUIT_ETIMEOUT);
    bruit_thread_free(b);
    bruit_thread_free(a);
    a = start_with((struct bruit_thread_options){.name = "a", .expects_join = 1}, NULL);
    assert_int_equal(bruit_thread_join(a, bruit_thread_address(a), PATIENCE, NULL, 0), 0);
    assert_int_equal(bruit_thread_get(a, KEY, NULL, 0), BRUIT_ENOENT);
    bruit_thread_free(a);
}

/* Neither side has TLS. */
static void test_a_missing_key_is_not_blamed_on_tls(void **state)
{
    struct bruit_config config;
    struct bruit_cipher cipher;
    struct bruit_bytes key = bruit_text("sixteen bytes ok");
    struct reports reports = {0};
    (void)state;
    if (bruit_cipher_openssl(&cipher) != 0)
        skip();
    bruit_config_lan(&config);
    config.keys = &key;
    config.key_count = 1;
    struct bruit_env env = {.cipher = &cipher};
    struct bruit_thread *a =
        start_with((struct bruit_thread_options){.name = "a", .config = &config, .env = &env}, NULL);
    struct bruit_thread *b = start_with((struct bruit_thread_options){.name = "b"}, NULL);
    const char *seeds[] = {bruit_thread_address(a), NULL};
    assert_int_equal(bruit_thread_join_in_background(b, seeds, count_report, &reports, NULL, 0), 0);
    wait_for_one(&reports.failures);
    bruit_thread_free(b);
    bruit_thread_free(a);
    bruit_cipher_openssl_close(&cipher);
    assert_non_null(strstr(reports.why, bruit_strerror(BRUIT_EKEY)));
}

static void expect_advice(int result, int error, const char *option)
{
    assert_int_equal(result, error);
    assert_non_null(strstr(bruit_thread_strerror(result), option));
}

static int list_first_key(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct bruit_kv_entry entry;
    (void)context, (void)now;
    return bruit_kv_list(engine, bruit_text(""), bruit_text(""), &entry);
}

/* Its buffers may assume 64 KiB, so it must not see a larger value. It must not keep others from writing one either. */
static void test_a_program_with_the_defaults_limits_nobody(void **state)
{
    struct bruit_bytes value = {large, 100000};
    struct bruit_thread *writer =
        start_with((struct bruit_thread_options){.name = "a", .takes_large_values = true}, NULL);
    struct bruit_thread *plain = start_with((struct bruit_thread_options){.name = "b"}, writer);
    (void)state;
    assert_int_equal(bruit_thread_wait(writer, 2, PATIENCE), 0);
    assert_int_equal(bruit_thread_put(writer, KEY, value, 2, PATIENCE), 0);
    expect_advice(bruit_thread_get(plain, KEY, NULL, 0), BRUIT_ETOOBIG, "takes_large_values");
    expect_advice(bruit_thread_put(plain, KEY, value, 1, 0), BRUIT_ETOOBIG, "takes_large_values");
    assert_false(bruit_thread_call(plain, list_first_key, NULL));
    bruit_thread_free(writer);
    struct bruit_thread *reader =
        start_with((struct bruit_thread_options){.name = "c", .takes_large_values = true}, plain);
    assert_int_equal(bruit_thread_get(reader, KEY, NULL, 0), value.size);
    bruit_thread_free(reader);
    bruit_thread_free(plain);
}

static void test_each_limit_that_an_error_names_can_be_raised(void **state)
{
    struct bruit_bytes value = {large, 40000}, payload = {large, 1100};
    struct bruit_thread *low =
        start_with((struct bruit_thread_options){.name = "low", .kv_memory = 65536, .topic_feeds = 1}, NULL);
    struct bruit_thread *high = start_with(
        (struct bruit_thread_options){.name = "high", .user_event_size_limit = 1200, .query_size_limit = 1300}, NULL);
    (void)state;
    assert_int_equal(bruit_thread_put(low, bruit_text("a"), value, 1, 0), 0);
    expect_advice(bruit_thread_put(low, bruit_text("b"), value, 1, 0), BRUIT_EFULL, "raise kv_memory");
    assert_int_equal(bruit_thread_publish(low, "a", KEY, 0), 0);
    expect_advice(bruit_thread_publish(low, "b", KEY, 0), BRUIT_EBUSY, "raise topic_feeds");
    expect_advice(bruit_thread_send(low, "e", payload), BRUIT_ETOOBIG, "raise user_event_size_limit");
    expect_advice(bruit_thread_ask(low, "q", payload, 1, NULL, NULL), BRUIT_ETOOBIG, "raise query_size_limit");
    assert_int_equal(bruit_thread_send(high, "e", payload), 0);
    assert_string_equal(bruit_thread_strerror(BRUIT_ETOOBIG), bruit_strerror(BRUIT_ETOOBIG));
    assert_int_equal(bruit_thread_ask(high, "q", payload, 1, NULL, NULL), 0);
    bruit_thread_free(low);
    bruit_thread_free(high);
}

static int put_owned(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context;
    struct bruit_kv_write how = {.struct_size = sizeof how, .lifetime = BRUIT_KV_OWNED};
    return bruit_kv_put(engine, KEY, KEY, &how, NULL, now);
}

static int get_reconnect_seconds(void *context, struct bruit_engine *engine, bruit_time now)
{
    (void)context, (void)now;
    return (int)(bruit_status_reconnect_timeout(engine) / BRUIT_SECOND);
}

static void test_the_waits_for_a_member_that_is_gone_can_be_set(void **state)
{
    struct bruit_thread *a = start_with(
        (struct bruit_thread_options){.name = "a", .owner_grace = 1, .reconnect_timeout = 60 * BRUIT_SECOND}, NULL);
    struct bruit_thread *b = start_with((struct bruit_thread_options){.name = "b"}, a);
    (void)state;
    assert_int_equal(bruit_thread_call(a, get_reconnect_seconds, NULL), 60);
    assert_int_equal(bruit_thread_call(b, get_reconnect_seconds, NULL), 24 * 3600);
    assert_int_equal(bruit_thread_call(b, put_owned, NULL), 0);
    for (uint64_t start = uv_hrtime(); bruit_thread_get(a, KEY, NULL, 0) < 0; uv_sleep(2))
        assert_true(uv_hrtime() - start < PATIENCE);
    assert_int_equal(bruit_thread_leave(b, PATIENCE), 0);
    bruit_thread_free(b);
    for (uint64_t start = uv_hrtime(); bruit_thread_get(a, KEY, NULL, 0) != BRUIT_ENOENT; uv_sleep(2))
        assert_true(uv_hrtime() - start < 20 * BRUIT_SECOND); /* the default is 30 s */
    bruit_thread_free(a);
}

static void test_a_member_that_cannot_hold_the_store_says_so(void **state)
{
    struct bruit_thread *seed = start_with((struct bruit_thread_options){.name = "seed"}, NULL);
    (void)state;
    for (char key[] = "a"; key[0] < 'd'; key[0]++)
        assert_int_equal(bruit_thread_put(seed, bruit_text(key), (struct bruit_bytes){large, 60000}, 1, 0), 0);
    struct bruit_thread *small = start_with((struct bruit_thread_options){.name = "small", .kv_memory = 65536}, seed);
    expect_advice(bruit_thread_wait_synced(small, PATIENCE), BRUIT_EFULL, "raise kv_memory");
    expect_advice(bruit_thread_get(small, KEY, NULL, 0), BRUIT_EFULL, "raise kv_memory");
    expect_advice(bruit_thread_get(small, KEY, NULL, 0), BRUIT_EFULL, "memory_max if the program sets it, or delete");
    bruit_thread_free(small);
    bruit_thread_free(seed);
}

static int count_network_sockets(void)
{
    int count = 0;
    for (int fd = 3; fd < 1024; fd++) {
        struct sockaddr_storage address;
        socklen_t size = sizeof address;
        count += getsockname(fd, (struct sockaddr *)&address, &size) == 0 && address.ss_family != AF_UNIX;
    }
    return count;
}

/* A socket that is being opened or closed during the fork may stay, so there are several tries. */
static void test_the_child_of_a_fork_has_no_sockets_and_the_parent_keeps_its_own(void **state)
{
    struct program a = {0}, b = {0};
    int before = count_network_sockets(), status = 1;
    (void)state;
    start_pair(&a, &b);
    for (int tries = 0; tries < 20 && status != 0; tries++) {
        assert_int_equal(bruit_thread_put(a.member, KEY, KEY, 2, PATIENCE), 0);
        pid_t child = fork();
        if (child == 0)
            _exit(count_network_sockets() != before);
        assert_int_equal(waitpid(child, &status, 0), child);
    }
    assert_int_equal(status, 0);
    assert_int_equal(bruit_thread_put(b.member, KEY, KEY, 2, PATIENCE), 0);
    bruit_thread_free(a.member);
    bruit_thread_free(b.member);
}

static int is_monitored(void *name, struct bruit_engine *engine, bruit_time now)
{
    struct bruit_member other;
    (void)now;
    return bruit_member_get(engine, bruit_member_find(engine, bruit_text(name)), &other) == 0 && other.life != 0;
}

static void test_a_gossip_key_keeps_strangers_out_and_link_monitoring_on(void **state)
{
    const char *key = "MDEyMzQ1Njc4OWFiY2RlZg==", *names[] = {"a", "b", "stranger"};
    const char *mistakes[] = {"", "0123456789abcdef", "no key!"};
    struct bruit_thread *members[3];
    char why[200];
    (void)state;
    for (int i = 0; i < 3; i++) {
        struct bruit_thread_options options = {.name = names[i], .bind = ANY_PORT, .gossip_key = mistakes[i]};
        assert_int_equal(bruit_thread_start(&members[i], &options, why, sizeof why), BRUIT_EINVAL);
        assert_non_null(strstr(why, "bruit keygen"));
        options.gossip_key = i < 2 ? key : NULL;
        assert_int_equal(bruit_thread_start(&members[i], &options, NULL, 0), 0);
    }
    const char *seed = bruit_thread_address(members[0]);
    assert_int_equal(bruit_thread_join(members[1], seed, PATIENCE, NULL, 0), 0);
    assert_int_equal(bruit_thread_join(members[2], seed, 10 * SHORT, NULL, 0), BRUIT_ETIMEOUT);
    for (uint64_t start = uv_hrtime(); bruit_thread_call(members[0], is_monitored, (char[]){"b"}) != 1; uv_sleep(2))
        assert_true(uv_hrtime() - start < PATIENCE);
    for (int i = 0; i < 3; i++)
        bruit_thread_free(members[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_share_tags_events_and_queries_and_leave),
        cmocka_unit_test(test_every_event_of_a_burst_arrives),
        cmocka_unit_test(test_many_threads_wait_for_their_own_writes),
        cmocka_unit_test(test_a_join_returns_with_the_state),
        cmocka_unit_test(test_defaults_are_those_of_the_agent),
        cmocka_unit_test(test_a_standard_module_may_be_added_again),
        cmocka_unit_test(test_state_on_a_disk_outlives_its_member),
        cmocka_unit_test(test_a_disk_keeps_a_changed_gossip_key_and_demands_one),
        cmocka_unit_test(test_stop_logs_a_removed_database),
        cmocka_unit_test(test_a_member_that_has_lost_its_name_answers_for_no_key),
        cmocka_unit_test(test_large_values_on_a_disk_show_with_their_option),
        cmocka_unit_test(test_a_publisher_waits_for_room_and_a_reader_gets_copies),
        cmocka_unit_test(test_senders_wait_for_room_and_for_their_answers),
        cmocka_unit_test(test_a_join_expects_no_state_of_members_without_it),
        cmocka_unit_test(test_calls_end_at_their_timeout),
        cmocka_unit_test(test_join_tries_again_until_the_seed_is_up),
        cmocka_unit_test(test_timeout_and_leave_end_a_join_that_hangs),
        cmocka_unit_test(test_a_gossip_key_keeps_strangers_out_and_link_monitoring_on),
        cmocka_unit_test(test_failed_start_says_why),
        cmocka_unit_test(test_the_child_of_a_fork_has_no_sockets_and_the_parent_keeps_its_own),
        cmocka_unit_test(test_sigpipe_on_its_thread_does_not_end_the_program),
        cmocka_unit_test(test_a_join_in_the_background_waits_for_its_seed),
        cmocka_unit_test(test_a_member_that_expects_a_join_does_not_sync_a_newcomer),
        cmocka_unit_test(test_a_missing_key_is_not_blamed_on_tls),
        cmocka_unit_test(test_a_join_in_the_background_refuses_mistakes_and_ends_with_its_member),
        cmocka_unit_test(test_a_program_with_the_defaults_limits_nobody),
        cmocka_unit_test(test_each_limit_that_an_error_names_can_be_raised),
        cmocka_unit_test(test_the_waits_for_a_member_that_is_gone_can_be_set),
        cmocka_unit_test(test_a_member_that_cannot_hold_the_store_says_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
