/*
 * The driver of docs/library/extending.md, examples/poll_driver.c, where its own run does not come: people copy
 * it, so it has to keep the rules that the page gives. Its engine plays along, and its clock is the test's.
 */
#include "driver/uv/fake_engine.h"

static bruit_time skipped;

static int clock_of_test(clockid_t clock, struct timespec *out)
{
    int status = clock_gettime(clock, out);
    out->tv_sec += (time_t)(skipped / BRUIT_SECOND);
    return status;
}

/* What its main() needs beside the fake engine. */
int example_main(void);

void bruit_config_local(struct bruit_config *config)
{
    *config = (struct bruit_config){.struct_size = sizeof *config};
}

bool bruit_link_get(const struct bruit_engine *engine, size_t index, struct bruit_link *out)
{
    (void)engine, (void)index;
    *out = (struct bruit_link){0};
    return false;
}

bruit_node bruit_member_find(const struct bruit_engine *engine, struct bruit_bytes name)
{
    (void)engine, (void)name;
    return 0;
}

const char *bruit_cause_text(enum bruit_cause cause)
{
    (void)cause;
    return "";
}

#define main example_main
#define clock_gettime clock_of_test
#include "../../../examples/poll_driver.c"
#undef main

static int entropy(void *context, uint8_t *out, size_t size)
{
    (void)context;
    memset(out, 4, size);
    return 0;
}

static struct bruit_addr begin(struct host *host)
{
    struct bruit_config config = {.stream_timeout = BRUIT_SECOND};
    struct bruit_env env = {.entropy = entropy};
    struct bruit_addr at = addr4(127, 83, 7, 1, 0);
    *host = (struct host){.stream_timeout = config.stream_timeout};
    open_both(host, &at);
    assert_int_equal(bruit_engine_new(&host->engine, &config, &env, now()), 0);
    return at;
}

static void turn_once(struct host *host)
{
    struct pollfd sockets[SOCKETS];
    assert_true(poll(sockets, list_sockets(host, sockets), 1) >= 0);
    serve(host, sockets);
}

/* A member with an IPv6 address, to which this driver cannot send: its first four bytes are somebody else's IPv4. */
static void test_sends_nothing_to_strangers(void **state)
{
    static struct host host;
    struct bruit_addr member = addr_of("[7f53:701::1]:7946"); /* 127.83.7.1 */
    (void)state;
    member.port = begin(&host).port;
    fake_send(fake, &member, 7, "gossip");
    fake_op(fake, BRUIT_STREAM_OPEN, 5, &member, (struct bruit_bytes){0});
    for (int i = 0; i < 5; i++)
        turn_once(&host);
    assert_int_equal(fake_lines("send_failed 7 "), 1);
    assert_int_equal(fake_lines("closed 5 "), 1);
    assert_int_equal(fake_lines("datagram"), 0);
    assert_int_equal(fake_lines("accepted"), 0);
    stop(&host);
}

static void write_more(struct bruit_engine *engine, const char *input, uint32_t stream)
{
    static const uint8_t page[65536];
    if (strcmp(input, "opened") == 0 || strcmp(input, "sent") == 0)
        fake_op(engine, BRUIT_STREAM_SEND, stream, NULL, br_bytes(page, sizeof page));
}

/* A peer that accepts and never reads: what was written before the close is offered to it for a while, not for ever. */
static void test_gives_up_a_peer_that_does_not_read(void **state)
{
    static struct host host;
    struct bruit_addr peer = addr4(127, 83, 7, 2, 0);
    int listener = open_socket(SOCK_STREAM, &peer);
    (void)state;
    (void)begin(&host);
    fake->hook = write_more;
    fake_op(fake, BRUIT_STREAM_OPEN, 5, &peer, (struct bruit_bytes){0});
    for (size_t lines = 0, still = 0; still < 5; still = lines == fake->log_count ? still + 1 : 0) {
        lines = fake->log_count;
        turn_once(&host);
    }
    fake_op(fake, BRUIT_STREAM_CLOSE, 5, NULL, (struct bruit_bytes){0});
    turn_once(&host);
    assert_true(host.streams[0].fd >= 0);
    skipped += 2 * BRUIT_SECOND;
    turn_once(&host);
    assert_int_equal(host.streams[0].fd, -1);
    stop(&host);
    close(listener);
}

static void send_another(struct bruit_engine *engine, const char *input, uint32_t stream)
{
    struct host *host = engine->hook_context;
    struct sockaddr_in self;
    socklen_t size = sizeof self;
    (void)stream;
    if (input[0] != 'd' || engine->datagram_count == 100000)
        return;
    assert_int_equal(getsockname(host->udp, (struct sockaddr *)&self, &size), 0);
    assert_int_equal(sendto(host->udp, "more", 4, 0, (const struct sockaddr *)&self, size), 4);
}

/* Datagrams that come as fast as they are taken must leave time for everything else. */
static void test_a_flood_does_not_take_the_loop(void **state)
{
    static struct host host;
    (void)state;
    struct bruit_addr self = begin(&host);
    fake->hook = send_another;
    fake->hook_context = &host;
    fake_send(fake, &self, 1, "first");
    turn_once(&host);
    turn_once(&host);
    assert_in_range(fake->datagram_count, 1, 10000);
    stop(&host);
}

static int option_of(int fd, int level, int name)
{
    int value = -1;
    assert_int_equal(getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}), 0);
    return value;
}

/* Without keepalives, only a probe would show that the host at the other end is dead. */
static void test_a_watched_link_has_keepalives(void **state)
{
    static struct host host;
    struct bruit_addr peer = addr4(127, 83, 7, 3, 0);
    int listener = open_socket(SOCK_STREAM, &peer);
    (void)state;
    (void)begin(&host);
    fake_op(fake, BRUIT_STREAM_OPEN, 5, &peer, (struct bruit_bytes){0});
    while (fake_lines("opened 5") == 0)
        turn_once(&host);
    fake->ops[fake->op_end++ % FAKE_QUEUE] = (struct bruit_stream_op){
        .type = BRUIT_STREAM_SEND, .stream = 5, .bytes = bruit_text("hello"), .is_link = true, .is_watched = true};
    turn_once(&host);
    assert_int_not_equal(option_of(host.streams[0].fd, SOL_SOCKET, SO_KEEPALIVE), 0);
    assert_int_equal(option_of(host.streams[0].fd, IPPROTO_TCP, TCP_KEEPINTVL), 1);
    assert_int_equal(option_of(host.streams[0].fd, IPPROTO_TCP, TCP_KEEPCNT), 1);
    stop(&host);
    close(listener);
}

static void test_a_closed_port_refuses_a_datagram_that_wants_it(void **state)
{
    static struct host host;
    (void)state;
    (void)begin(&host);
    host.held_info = (struct bruit_datagram){.size = 4, .to = addr4(127, 83, 7, 4, 9), .token = 7};
    assert_true(send_for_refusal(&host));
    while (host.refusals[0].fd >= 0)
        turn_once(&host);
    assert_int_equal(fake_lines("send_failed 7 BRUIT_EREFUSED"), 1);
    stop(&host);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sends_nothing_to_strangers),
        cmocka_unit_test(test_gives_up_a_peer_that_does_not_read),
        cmocka_unit_test(test_a_flood_does_not_take_the_loop),
        cmocka_unit_test(test_a_watched_link_has_keepalives),
        cmocka_unit_test(test_a_closed_port_refuses_a_datagram_that_wants_it),
    };
    return cmocka_run_group_tests_name("poll_driver", tests, NULL, NULL);
}
