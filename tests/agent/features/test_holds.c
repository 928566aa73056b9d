/*
 * No request holds the loop: a long answer takes many turns, and a short one does no work for each instance.
 * The tests count turns and calls. While a test says so, each look at the clock takes 100 microseconds.
 */
#include "agent/rpc/lab.h"

#include "agent/catalog/external.h"
#include "agent/catalog/feature.h"
#include "agent/dns/message.h"
#include "agent/http/connection.h"
#include "agent/http/feature.h"
#include "text/reply.h"

#include <bruit/bruit.h>
#include <jansson.h>

#define COUNT 1000
#define WITH_INTERVAL "{\"Interval\":\"5s\"}"

static bool is_clock_slow;
static uint64_t lost_time;
static unsigned key_reads, address_reads, dumps;
static uint16_t http_port, dns_port;

__typeof__(uv_hrtime) __real_uv_hrtime, __wrap_uv_hrtime;
__typeof__(br_external_next) __real_br_external_next, __wrap_br_external_next;
__typeof__(br_addr_parse_ip) __real_br_addr_parse_ip, __wrap_br_addr_parse_ip;
__typeof__(json_dumpb) __real_json_dumpb, __wrap_json_dumpb;

uint64_t __wrap_uv_hrtime(void)
{
    if (is_clock_slow)
        lost_time += 100 * BRUIT_MICROSECOND;
    return __real_uv_hrtime() + lost_time;
}

bool __wrap_br_external_next(const struct bruit_engine *engine, const char *prefix, struct bruit_kv_entry *entry,
                             struct br_external_path *path)
{
    key_reads++;
    return __real_br_external_next(engine, prefix, entry, path);
}

int __wrap_br_addr_parse_ip(struct bruit_addr *out, const char *text)
{
    address_reads++;
    return __real_br_addr_parse_ip(out, text);
}

size_t __wrap_json_dumpb(const json_t *json, char *buffer, size_t size, size_t flags)
{
    dumps++;
    return __real_json_dumpb(json, buffer, size, flags);
}

/* ------------------------------------------------------------------ the agent and its data */

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

/* Writes `flag` with a port that is free. */
static uint16_t choose_port(char out[40], const char *flag)
{
    struct sockaddr_in name = loopback(0);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&name, sizeof name), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&name, &(socklen_t){sizeof name}), 0);
    close(fd);
    snprintf(out, 40, "%s=127.0.0.1:%u", flag, ntohs(name.sin_port));
    return ntohs(name.sin_port);
}

static void turn_once(uint64_t began)
{
    assert_true(__real_uv_hrtime() < began + PATIENCE);
    (void)uv_run(&f.agent.loop, UV_RUN_NOWAIT);
    (void)poll(&(struct pollfd){.fd = uv_backend_fd(&f.agent.loop), .events = POLLIN}, 1, 1);
}

static void start_serving(bool has_dns)
{
    static char http_flag[40], dns_flag[40];
    http_port = choose_port(http_flag, "-http-addr");
    do
        dns_port = choose_port(dns_flag, "-dns-addr");
    while (dns_port == http_port);
    f.flags[0] = http_flag;
    f.flags[1] = has_dns ? dns_flag : NULL;
    f.meanwhile = take_events;
    is_clock_slow = false;
    start("");
    take_events();
    for (unsigned i = 0; i < 10; i++) /* after a stall, even an empty catalogue is built in slices */
        turn_once(__real_uv_hrtime());
}

static void put_record(const char *node, const char *check, struct bruit_service record)
{
    struct br_blob value = BR_BLOB_EMPTY;
    const char *key = BR_EXTERNAL_KEY(node, record.id, check);
    br_external_encode(&value, &record);
    assert_int_equal(bruit_kv_put(f.engine, br_bytes_string(key), br_blob_bytes(&value), NULL, NULL, f.now), 0);
    br_blob_release(&value);
}

static void put_node(const char *name, const char *address)
{
    struct bruit_service_address spelling = {BR_TAG_NODE_NAME, name, 0};
    put_record(
        name, "",
        (struct bruit_service){.id = "", .name = "", .address = address, .addresses = &spelling, .address_count = 1});
}

static void put_instance(const char *node, const char *address, const char *second)
{
    struct bruit_service_address tagged = {"lan_ipv6", second, 0};
    put_record(
        node, "",
        (struct bruit_service){
            .id = "web", .name = "web", .address = address, .addresses = &tagged, .address_count = second != NULL});
}

static void put_check(const char *node, enum bruit_health health, const char *definition)
{
    struct bruit_check check = br_catalog_alive_check;
    struct bruit_service_address tagged = {BR_TAG_DEFINITION "up", definition, 0};
    check.id = "up";
    check.health = health;
    put_record(node, "up",
               (struct bruit_service){.id = "",
                                      .name = "",
                                      .address = "",
                                      .checks = &check,
                                      .check_count = 1,
                                      .addresses = &tagged,
                                      .address_count = 1});
}

static const char *node_name(unsigned number)
{
    static char name[16];
    snprintf(name, sizeof name, "host%04u", number);
    return name;
}

static void put_catalogue(void)
{
    for (unsigned i = 0; i < COUNT; i++) {
        put_node(node_name(i), "10.1.0.1");
        put_instance(node_name(i), "10.2.0.1", NULL);
        put_check(node_name(i), BRUIT_HEALTH_PASSING, i % 100 == 0 ? WITH_INTERVAL : "{\"Interval\":\"0s\"}");
    }
    take_events();
}

static void delete_record(const char *node, const char *service, const char *check)
{
    assert_int_equal(bruit_kv_delete(f.engine, bruit_text(BR_EXTERNAL_KEY(node, service, check)), NULL, NULL, f.now),
                     0);
    take_events();
}

/* ------------------------------------------------------------------ clients */

/* Returns the body, and whether the loop has turned while the answer was being written. */
static json_t *get(const char *path, bool *was_sliced)
{
    struct sockaddr_in to = loopback(http_port);
    struct br_blob got = BR_BLOB_EMPTY;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_true(dprintf(fd, "GET /v1/%s HTTP/1.0\r\nHost: localhost\r\n\r\n", path) > 0);
    *was_sliced = false;
    for (uint64_t began = __real_uv_hrtime();; turn_once(began)) {
        ssize_t size = recv(fd, br_blob_reserve(&got, 1 << 20), 1 << 20, MSG_DONTWAIT);
        if (size == 0)
            break;
        got.size += size > 0 ? (size_t)size : 0;
        *was_sliced |= !br_list_is_empty(&br_agent_http(&f.agent)->sliced);
    }
    close(fd);
    assert_memory_equal(br_blob_string(&got) + 9, "200", 3);
    json_t *body = json_loads(strstr(br_blob_string(&got), "\r\n\r\n"), JSON_DECODE_INT_AS_REAL, NULL);
    assert_non_null(body);
    br_blob_release(&got);
    return body;
}

/* The answer, or its `field`, is an array of `count` items, with and without ?pretty. `path` has a query. */
static void expect_slices(const char *path, const char *field, size_t count)
{
    char pretty[80];
    json_t *bodies[2];
    snprintf(pretty, sizeof pretty, "%s&pretty", path);
    is_clock_slow = true;
    for (size_t i = 0; i < 2; i++) {
        bool was_sliced;
        bodies[i] = get(i == 0 ? path : pretty, &was_sliced);
        assert_true(was_sliced);
        assert_int_equal(json_array_size(field == NULL ? bodies[i] : json_object_get(bodies[i], field)), count);
    }
    is_clock_slow = false;
    assert_true(json_equal(bodies[0], bodies[1]));
    json_decref(bodies[0]);
    json_decref(bodies[1]);
}

/* Sends a command, and turns the loop only until its answer has been begun. */
static struct client begin_long_command(const char *name, struct bruit_bytes body)
{
    struct br_blob out = BR_BLOB_EMPTY;
    struct client client = open_client(0);
    handshake(&client);
    write_header(&out, name, 1);
    br_blob_add(&out, body);
    assert_int_equal(send(client.fd, out.data, out.size, 0), out.size);
    br_blob_release(&out);
    is_clock_slow = true;
    for (uint64_t began = __real_uv_hrtime(); f.rpc->sliced.count == 0;)
        turn_once(began);
    is_clock_slow = false;
    return client;
}

/* The answer borrows from the client. */
static struct br_reply await_answer(struct client *client, struct br_decoder *decoder)
{
    expect_header(client, 1, "");
    assert_true(await_object(client));
    return (struct br_reply){.decoder = decoder, .encoded = br_blob_bytes(&client->got)};
}

static bool has_unrun_checks(const char *names)
{
    struct br_decoder decoder = {.lists = NULL};
    struct client client = open_client(0);
    handshake(&client);
    command(&client, "stats", 1, NULL, NULL);
    struct bruit_bytes text = br_reply_text(br_reply_field(await_answer(&client, &decoder), "unrun"), "checks");
    bool has_them = br_bytes_equal(text, br_bytes_string(names));
    close_client(&client);
    return has_them;
}

/* Returns the number of answers, or the negative rcode. */
static int resolve(const char *name, uint16_t type)
{
    struct sockaddr_in to = loopback(dns_port);
    struct br_dns_question question = {.type = type, .class = BR_DNS_CLASS_INTERNET};
    struct br_writer w;
    uint8_t bytes[512];
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    take_events();
    assert_int_equal(br_dns_name_parse(&question.name, name), 0);
    br_writer_init(&w, bytes, sizeof bytes);
    br_dns_write_header(&w, 1, 0, 1);
    br_dns_write_question(&w, &question);
    assert_true(sendto(fd, bytes, br_writer_size(&w), 0, (struct sockaddr *)&to, sizeof to) > 0);
    address_reads = 0;
    for (uint64_t began = __real_uv_hrtime(); recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) < 0;)
        turn_once(began);
    close(fd);
    int rcode = (int)(bytes[3] & BR_DNS_RCODE);
    return rcode != 0 ? -rcode : br_load_u16(bytes + 6);
}

/* ------------------------------------------------------------------ long answers */

static void test_long_answers_of_http_are_sliced(void **state)
{
    (void)state;
    start_serving(true);
    put_catalogue();
    f.member_count = COUNT;
    expect_slices("agent/members?wan=", NULL, COUNT);
    expect_slices("bruit/external?", NULL, COUNT);
    for (unsigned i = 0; i < COUNT; i++) {
        struct bruit_bytes name = bruit_text(node_name(i));
        assert_int_equal(bruit_kv_put(f.engine, name, name, NULL, NULL, f.now), 0);
        assert_int_equal(bruit_topic_publish(f.engine, name, name, f.now), 0);
    }
    expect_slices("bruit/keys?prefix=host&values", "Entries", COUNT);
    expect_slices("bruit/topics?feeds", "Topics", COUNT);
}

/* One client goes away in the middle, and the agent stops in the middle of another answer. */
static void test_members_are_sliced(void **state)
{
    struct br_decoder decoder = {.lists = NULL};
    (void)state;
    start_serving(false);
    f.member_count = 3 * COUNT;
    struct client gone = begin_long_command("members", br_bytes_text(""));
    close_client(&gone);
    struct client client = begin_long_command("members-filtered", br_bytes_text("\x81\xa4Tags\x81\xa4role\xa1x"));
    assert_int_equal(br_reply_list(await_answer(&client, &decoder), "Members").count, COUNT);
    br_decoder_release(&decoder);
    close_client(&client);
    client = begin_long_command("members", br_bytes_text(""));
    br_agent_stop(&f.agent, 0);
    close_client(&client);
}

static void test_only_a_few_long_answers_wait_with_a_copy_of_their_request(void **state)
{
    struct client clients[12];
    size_t count_max = 0;
    (void)state;
    start_serving(false);
    f.member_count = COUNT;
    for (size_t i = 0; i < 12; i++) {
        clients[i] = open_client(0);
        handshake(&clients[i]);
    }
    struct br_blob out = BR_BLOB_EMPTY;
    write_header(&out, "members", 1);
    for (size_t i = 0; i < 12; i++)
        assert_int_equal(send(clients[i].fd, out.data, out.size, 0), out.size);
    br_blob_release(&out);
    is_clock_slow = true;
    for (uint64_t began = __real_uv_hrtime(); count_max < 8 || f.rpc->sliced.count >= 8;) {
        turn_once(began);
        count_max = f.rpc->sliced.count > count_max ? f.rpc->sliced.count : count_max;
        is_clock_slow = count_max < 8;
    }
    assert_int_equal(count_max, 8);
    for (size_t i = 0; i < 12; i++) {
        struct br_decoder decoder = {.lists = NULL};
        assert_int_equal(br_reply_list(await_answer(&clients[i], &decoder), "Members").count, COUNT);
        br_decoder_release(&decoder);
        close_client(&clients[i]);
    }
}

static void test_a_large_service_is_sliced_and_shows_one_state(void **state)
{
    struct br_decoder decoder = {.lists = NULL};
    (void)state;
    start_serving(true);
    put_catalogue();
    struct client client = begin_long_command("service-show", br_bytes_text("\x81\xa4Name\xa3web"));
    put_check(node_name(COUNT - 2), BRUIT_HEALTH_CRITICAL, "{}");
    delete_record(node_name(COUNT - 1), "", "");
    struct br_replies instances = br_reply_list(await_answer(&client, &decoder), "Instances");
    assert_int_equal(instances.count, COUNT);
    assert_true(br_reply_is(instances.items[COUNT - 2], "Status", "passing"));
    assert_true(br_reply_is(instances.items[COUNT - 1], "Node", node_name(COUNT - 1)));
    br_decoder_release(&decoder);
    close_client(&client);
    client = begin_long_command("service-show", br_bytes_text("\x81\xa4Name\xa3web"));
    br_agent_stop(&f.agent, 0); /* the snapshot must end before the engine */
    close_client(&client);
}

/* ------------------------------------------------------------------ the first read */

/* Records change before and behind the place that the build has reached. */
static void test_external_records_are_read_in_slices(void **state)
{
    (void)state;
    start_serving(false);
    put_catalogue();
    key_reads = 0;
    is_clock_slow = true;
    assert_false(br_agent_prepare_catalog(&f.agent));
    is_clock_slow = false;
    delete_record(node_name(0), "web", "");
    delete_record(node_name(COUNT - 1), "", "");
    put_check(node_name(COUNT - 2), BRUIT_HEALTH_WARNING, "{}");
    put_node("first", "10.1.0.2");
    put_instance("first", "", NULL);
    for (uint64_t began = __real_uv_hrtime(); !br_agent_prepare_catalog(&f.agent);)
        turn_once(began);
    const struct br_catalog *catalog = br_agent_catalog(&f.agent);
    assert_int_equal(catalog->node_count, COUNT + 1);
    assert_int_equal(catalog->services[0]->instance_count, COUNT - 1);
    assert_int_equal(catalog->services[0]->health_counts[BRUIT_HEALTH_WARNING], 1);
}

static uint64_t claimed_instances;
uint64_t __wrap_br_kv_count_reserved(const struct bruit_engine *engine);
uint64_t __wrap_br_kv_count_reserved(const struct bruit_engine *engine)
{
    (void)engine;
    return claimed_instances;
}

static void test_a_small_catalogue_takes_no_memory_until_the_first_query(void **state)
{
    (void)state;
    start_serving(true);
    put_node("host", "10.1.0.1");
    key_reads = 0; /* the journal has looked for the node's services */
    take_events();
    assert_int_equal(key_reads, 0);
    assert_int_equal(resolve("host.node.consul", BR_DNS_A), 1);
}

static void test_a_large_catalogue_is_built_after_the_sync(void **state)
{
    claimed_instances = 20000;
    (void)state;
    f.flags[2] = "-retry-join=127.0.0.9";
    start_serving(true);
    assert_false(bruit_kv_is_synced(f.engine));
    put_node("host", "10.1.0.1");
    key_reads = 0; /* the journal has looked for the node's services */
    take_events();
    assert_int_equal(key_reads, 0);
    assert_int_equal(bruit_kv_expect_join(f.engine, false, f.now), 0);
    for (uint64_t began = __real_uv_hrtime(); key_reads == 0; turn_once(began)) {
        bruit_tick(f.engine, f.now += BRUIT_SECOND);
        take_events();
    }
    claimed_instances = 0;
}

/* ------------------------------------------------------------------ counts */

static void test_stats_and_the_doctor_read_no_instance(void **state)
{
    const char *names = "up on host0001, up on host0200, up on host0300, up on host0400, up on host0500 and 4 more";
    bool was_sliced;
    (void)state;
    start_serving(true);
    (void)br_agent_catalog(&f.agent);
    put_catalogue();
    put_check(node_name(0), BRUIT_HEALTH_PASSING, "{\"HTTP\":\"\"}");
    put_check(node_name(1), BRUIT_HEALTH_PASSING, "{\"TCP\":\"no port\"}");
    delete_record(node_name(100), "", "up");
    for (uint64_t began = __real_uv_hrtime(); !has_unrun_checks(names); turn_once(began)) {
        f.now += BRUIT_SECOND; /* the agent waits for other candidates, and then finds that it can run none of them */
        take_events();
    }
    key_reads = address_reads = 0;
    assert_true(has_unrun_checks(names));
    json_decref(get("bruit/doctor", &was_sliced));
    assert_int_equal(key_reads, 0);
    assert_true(address_reads < 10);
}

static void expect_cheap_empty_answer(void)
{
    assert_int_equal(resolve("web.service.consul", BR_DNS_AAAA), 0);
    assert_int_equal(address_reads, 0);
}

/* One instance gets an IPv6 address in each of the ways that there are, and loses it again. */
static void test_an_empty_answer_reads_no_address(void **state)
{
    (void)state;
    start_serving(true);
    (void)br_agent_catalog(&f.agent);
    put_catalogue();
    expect_cheap_empty_answer();
    assert_int_equal(resolve("tag.web.service.consul", BR_DNS_AAAA), -BR_DNS_NXDOMAIN);
    put_instance("host0007", "fd00::7", NULL);
    assert_int_equal(resolve("web.service.consul", BR_DNS_AAAA), 1);
    put_instance("host0007", "", "fd00::7");
    assert_int_equal(resolve("web.service.consul", BR_DNS_AAAA), 1);
    put_instance("host0007", "", NULL);
    expect_cheap_empty_answer();
    put_node("host0007", "fd00::7");
    assert_int_equal(resolve("web.service.consul", BR_DNS_AAAA), 1);
    put_node("host0007", "10.1.0.7");
    expect_cheap_empty_answer();
    put_node("host0007", "fd00::7");
    delete_record("host0007", "", "");
    expect_cheap_empty_answer();
    for (unsigned i = 0; i < COUNT; i++)
        put_check(node_name(i), BRUIT_HEALTH_CRITICAL, "{}");
    assert_int_equal(resolve("web.service.consul", BR_DNS_AAAA), -BR_DNS_NXDOMAIN);
}

/* ------------------------------------------------------------------ reloads */

static void write_services(const char *path, unsigned first_port)
{
    FILE *file = fopen(path, "we");
    fprintf(file, "{\"services\": [{\"name\": \"first\", \"port\": %u}", first_port);
    for (unsigned i = 0; i < 100; i++)
        fprintf(file, ", {\"name\": \"s%u\", \"check\": {\"ttl\": \"1h\"}}", i);
    assert_true(fputs("]}", file) >= 0 && fclose(file) == 0);
}

static void test_a_reload_measures_only_the_definitions_that_have_changed(void **state)
{
    char flag[] = "-config-file=/tmp/bruit-holds-XXXXXX.json", *path = strchr(flag, '/');
    char *arguments[] = {"-node=ra", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", flag};
    (void)state;
    assert_int_equal(close(mkstemps(path, 5)), 0);
    write_services(path, 1);
    f.flags[0] = flag;
    start("");
    f.agent.argc = 4;
    f.agent.argv = arguments;
    f.agent.parse_options = br_options_parse;
    struct client client = open_client(0);
    handshake(&client);
    for (unsigned port = 2; port < 4; port++) {
        write_services(path, port);
        dumps = 0;
        command(&client, "reload", port, NULL, NULL);
        expect_header(&client, port, "");
        skip_body(&client);
        assert_true(dumps < 10);
        assert_int_equal(bruit_service_find(f.engine, bruit_text("ra"), "first")->service->port, port);
        assert_int_equal(bruit_service_find(f.engine, bruit_text("ra"), "s99")->service->check_count, 1);
    }
    close_client(&client);
    assert_int_equal(unlink(path), 0);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_long_answers_of_http_are_sliced),
        TEST(test_members_are_sliced),
        TEST(test_only_a_few_long_answers_wait_with_a_copy_of_their_request),
        TEST(test_a_large_service_is_sliced_and_shows_one_state),
        TEST(test_external_records_are_read_in_slices),
        TEST(test_a_small_catalogue_takes_no_memory_until_the_first_query),
        TEST(test_a_large_catalogue_is_built_after_the_sync),
        TEST(test_stats_and_the_doctor_read_no_instance),
        TEST(test_an_empty_answer_reads_no_address),
        TEST(test_a_reload_measures_only_the_definitions_that_have_changed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
