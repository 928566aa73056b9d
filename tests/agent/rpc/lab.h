/*
 * The fixture for tests of the RPC server and of features: a real agent with a stand-in for its driver (lab_driver.h),
 * and clients on real connections. Everything runs on one thread, and waits for conditions, not for time.
 */
#ifndef BRUIT_TEST_AGENT_RPC_LAB_H
#define BRUIT_TEST_AGENT_RPC_LAB_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/rpc/lab_driver.h"
#include "codec/addr.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#ifndef SIOCOUTQNSD
#define SIOCOUTQNSD 0x894B /* of <linux/sockios.h>, which musl-gcc does not see */
#endif

/* qemu knows only the second request, which also counts bytes that await their ack. */
static inline bool count_unsent(int fd, int *unsent)
{
    return ioctl(fd, SIOCOUTQNSD, unsent) == 0 || ioctl(fd, TIOCOUTQ, unsent) == 0;
}

/* Delivers an event to the streams, without coalescing and without a log line. */
static inline void deliver(const struct br_event *event)
{
    br_feature_streams.deliver(&f.agent, event);
}

static inline struct bruit_status_member member(const char *name, uint8_t last, const char *meta, size_t meta_size)
{
    return (struct bruit_status_member){
        .name = br_bytes_string(name),
        .meta = br_bytes(meta, meta_size),
        .addr = {.ip = {127, 0, 3, last}, .port = 7946, .size = 4},
        .versions = {1, 5, 2, 2, 5, 5},
        .status = BRUIT_STATUS_ALIVE,
    };
}

/* Starts the agent "ra", with `auth` as its token and with f.flags. */
static inline void start(const char *auth)
{
    char why[BR_WHY_MAX];
    char *argv[10] = {"-node=ra", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", "-rpc-auth", (char *)auth};
    int argc = auth[0] != 0 ? 5 : 3; /* the agent refuses an empty -rpc-auth */
    for (size_t i = 0; i < 4 && f.flags[i] != NULL; i++)
        argv[argc++] = f.flags[i];
    assert_int_equal(setenv("BRUIT_IN_MEMORY", "1", 1), 0);
    assert_int_equal(br_options_parse(&f.agent.options, argc, argv, why), 0);
    assert_int_equal(br_options_check(&f.agent.options, br_agent_print_note, &f.agent, NULL, why), 0);
    br_agent_start(&f.agent, br_features);
    f.rpc = f.agent.rpc;
    assert_non_null(f.rpc);
}

static inline int setup(void **state)
{
    (void)state;
    memset(&f, 0, sizeof f);
    assert_int_equal(uv_loop_init(&f.agent.loop), 0);
    (void)signal(SIGPIPE, SIG_IGN);
    br_log_init(&f.agent.log, -1, BRUIT_TRACE_OFF);
    f.agent.syslog.fd = -1;
    f.now = BRUIT_SECOND;
    f.members[0] = member("ra", 1, "\xff\x81\xa4role\xa1x", 9);
    f.members[1] = member("rb", 2, "\xff\x80", 2);
    f.members[2] = member("rc", 3, "bare", 4);
    f.member_count = 1;
    return 0;
}

static inline int teardown(void **state)
{
    (void)state;
    br_agent_stop(&f.agent, 0);
    while (uv_run(&f.agent.loop, UV_RUN_DEFAULT) != 0)
        continue;
    assert_int_equal(uv_loop_close(&f.agent.loop), 0);
    br_agent_fini(&f.agent);
    return 0;
}

/* ------------------------------------------------------------------ the client */

/* What one client got; `is_closed` when the server has ended the connection. */
struct client {
    int fd;
    struct br_blob got;
    bool is_closed;
};

static inline struct client open_client(int receive_buffer)
{
    struct bruit_addr bound = br_rpc_bound(f.rpc);
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(bound.port)};
    struct client client = {.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (receive_buffer > 0)
        assert_int_equal(setsockopt(client.fd, SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer), 0);
    /* Pieces are to arrive as pieces, and at once. */
    assert_int_equal(setsockopt(client.fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(connect(client.fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(fcntl(client.fd, F_SETFL, O_NONBLOCK), 0);
    return client;
}

static inline void close_client(struct client *client)
{
    close(client->fd);
    br_blob_release(&client->got);
}

/* Turns the loop until the server has nothing left to do. The clients read nothing. */
static inline void turn(void)
{
    for (unsigned idle = 0; idle < 3; idle++) {
        (void)uv_run(&f.agent.loop, UV_RUN_NOWAIT);
        bool is_queued = f.agent.rpc != NULL && (!br_list_is_empty(&f.rpc->turn_queue) || f.rpc->sliced.count > 0);
        if (poll(&(struct pollfd){.fd = uv_backend_fd(&f.agent.loop), .events = POLLIN}, 1, is_queued) > 0 || is_queued)
            idle = 0;
    }
}

/* Whether the server or its socket still holds bytes for this client. */
static inline bool has_unsent_output(const struct client *client)
{
    struct sockaddr_in name = {0};
    struct br_client *each;
    char peer[32];
    int fd, unsent = 0;
    if (f.agent.rpc == NULL || getsockname(client->fd, (struct sockaddr *)&name, &(socklen_t){sizeof name}) != 0)
        return false;
    (void)snprintf(peer, sizeof peer, "127.0.0.1:%u", ntohs(name.sin_port));
    EACH_CLIENT(each) {
        if (strcmp(each->caller.peer, peer) == 0 && uv_fileno((uv_handle_t *)&each->tcp, &fd) == 0)
            return each->tcp.write_queue_size > 0 || (count_unsent(fd, &unsent) && unsent > 0);
    }
    return false;
}

/* Reads all that the server has to say to this client for now. */
static inline void receive(struct client *client)
{
    for (bool has_more = true; has_more && !client->is_closed;) {
        uint8_t bytes[65536];
        ssize_t size;
        turn();
        has_more = has_unsent_output(client);
        (void)poll(&(struct pollfd){.fd = client->fd, .events = POLLIN}, 1, has_more);
        while ((size = recv(client->fd, bytes, sizeof bytes, 0)) > 0) {
            br_blob_add(&client->got, br_bytes(bytes, (size_t)size));
            has_more = true;
        }
        client->is_closed = size == 0 || errno == ECONNRESET;
    }
}

/* How long the machine may stand still while something must come. */
#define PATIENCE (20 * BRUIT_SECOND)

static inline bool has_object(const struct client *client)
{
    size_t size;
    return client->got.size > 0 && br_mp_scan(br_blob_bytes(&client->got), &size) == 0;
}

/* Waits for a whole object, unless the connection ends. */
static inline bool await_object(struct client *client)
{
    for (uint64_t end = uv_hrtime() + PATIENCE; !has_object(client);) {
        if (client->is_closed || uv_hrtime() > end)
            return false;
        if (f.meanwhile != NULL)
            f.meanwhile();
        receive(client);
    }
    return true;
}

static inline void await_bytes(struct client *client, size_t size)
{
    for (uint64_t end = uv_hrtime() + PATIENCE; client->got.size < size && !client->is_closed && uv_hrtime() < end;)
        receive(client);
}

/* The server must end the connection. */
static inline void expect_end(struct client *client)
{
    for (uint64_t end = uv_hrtime() + PATIENCE; !client->is_closed && uv_hrtime() < end;)
        receive(client);
    assert_true(client->is_closed);
}

/* Sends all bytes, unless the connection ends. */
static inline void say(struct client *client, struct bruit_bytes bytes)
{
    int unsent = 0;
    for (uint64_t end = uv_hrtime() + PATIENCE; bytes.size > 0 || unsent > 0; turn()) {
        ssize_t size = send(client->fd, bytes.data, bytes.size, MSG_NOSIGNAL);
        if (size < 0 && errno != EAGAIN)
            return;
        if (size > 0)
            bytes = br_bytes(bytes.data + size, bytes.size - (size_t)size);
        assert_true(count_unsent(client->fd, &unsent));
        assert_true(uv_hrtime() < end);
    }
}

static inline void write_header(struct br_blob *out, const char *command, uint64_t seq)
{
    br_pack_map(out, NULL, 2);
    br_pack_string(out, "Command", command);
    br_pack_uint(out, "Seq", seq);
}

/* A command with a body of one text, or without one. */
static inline void command(struct client *client, const char *name, uint64_t seq, const char *key, const char *value)
{
    struct br_blob out = BR_BLOB_EMPTY;
    write_header(&out, name, seq);
    if (key != NULL) {
        br_pack_map(&out, NULL, 1);
        br_pack_text(&out, NULL, br_bytes_string(key));
        br_pack_text(&out, NULL, br_bytes_string(value));
    }
    say(client, br_blob_bytes(&out));
    br_blob_release(&out);
}

static inline void handshake(struct client *client)
{
    static const char bytes[] = "\x82\xa7"
                                "Command\xa9handshake\xa3Seq\x00\x81\xa7Version\x01";
    say(client, br_bytes(bytes, sizeof bytes - 1));
    receive(client);
    await_bytes(client, 13);
    assert_int_equal(client->got.size, 13); /* {Error: "", Seq: 0} */
    br_blob_consume(&client->got, 13);
}

/* Takes the next header off what the client got. */
static inline bool take_header(struct client *client, uint64_t *seq, char error[160])
{
    struct br_reader r;
    size_t size;
    if (!await_object(client))
        return false;
    assert_int_equal(br_mp_scan(br_blob_bytes(&client->got), &size), 0);
    br_reader_init(&r, br_bytes(client->got.data, size));
    assert_int_equal(br_mp_read_map(&r), 2);
    assert_true(br_bytes_equal(br_mp_read_bytes(&r), br_bytes_text("Error")));
    struct bruit_bytes text = br_mp_read_bytes(&r);
    snprintf(error, 160, "%.*s", (int)text.size, text.size == 0 ? "" : (const char *)text.data);
    assert_true(br_bytes_equal(br_mp_read_bytes(&r), br_bytes_text("Seq")));
    *seq = br_mp_read_uint(&r, UINT64_MAX);
    br_blob_consume(&client->got, size);
    return true;
}

static inline void expect_header(struct client *client, uint64_t seq, const char *error)
{
    uint64_t got_seq = 0;
    char got[160] = "nothing came";
    (void)take_header(client, &got_seq, got);
    assert_string_equal(got, error);
    assert_int_equal(got_seq, seq);
}

/* Takes one object, a body, off what the client got; returns its size. */
static inline size_t skip_body(struct client *client)
{
    size_t size;
    assert_true(await_object(client));
    assert_int_equal(br_mp_scan(br_blob_bytes(&client->got), &size), 0);
    br_blob_consume(&client->got, size);
    return size;
}

/* How many lines of the log contain the text. */
static inline unsigned lines_with(const char *text)
{
    const struct br_log_line *line;
    unsigned count = 0;
    for (size_t i = 0; (line = br_log_kept(&f.agent.log, i)) != NULL; i++)
        count += memmem(line->text, line->size, text, strlen(text)) != NULL;
    return count;
}

#endif
