/* A mock agent in a thread. It sends all prepared replies at once, and keeps the requests that it receives. */
#ifndef BR_TEST_CLI_MOCK_AGENT_H
#define BR_TEST_CLI_MOCK_AGENT_H

#include "cli/capture.h"

#include <jansson.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/socket.h>

static struct {
    int listener;
    struct br_blob replies;
    struct br_blob got, expected; /* the requests of the command, and those of a recording */
    uint64_t seq;                 /* of the last reply */
} server;

static inline void *serve(void *context)
{
    uint8_t bytes[4096];
    int fd = accept(server.listener, NULL, NULL);
    (void)context;
    (void)send(fd, server.replies.data, server.replies.size, MSG_NOSIGNAL);
    (void)shutdown(fd, SHUT_WR);
    for (ssize_t size; (size = recv(fd, bytes, sizeof bytes, 0)) > 0;)
        br_blob_add(&server.got, br_bytes(bytes, (size_t)size));
    close(fd);
    return NULL;
}

static inline void record_header(uint64_t seq, const char *error)
{
    br_pack_map(&server.replies, NULL, 2);
    br_pack_string(&server.replies, "Error", error);
    br_pack_uint(&server.replies, "Seq", seq);
}

/* Begins the reply to the next request behind the handshake. */
static inline void reply(const char *error)
{
    if (server.seq == 0)
        record_header(++server.seq, "");
    record_header(++server.seq, error);
}

static inline void pair(const char *key, const char *value)
{
    br_pack_string(&server.replies, key, value);
}

static inline void number(const char *key, uint64_t value)
{
    br_pack_uint(&server.replies, key, value);
}

static inline void add_hex(struct br_blob *out, const char *text)
{
    for (; text[0] != 0; text += 2) {
        char digits[3] = {text[0], text[1], 0};
        uint8_t byte = (uint8_t)strtoul(digits, NULL, 16);
        br_blob_add(out, br_bytes(&byte, 1));
    }
}

/* Loads a conversation between the command line and the agent of Serf. */
static inline void load_recording(const char *name)
{
    char path[512];
    (void)snprintf(path, sizeof path, "%s/serf/%s.json", BRUIT_TEST_VECTORS, name);
    json_t *vector = json_load_file(path, 0, NULL);
    assert_non_null(vector);
    add_hex(&server.expected, json_string_value(json_object_get(vector, "hex")));
    add_hex(&server.replies, json_string_value(json_object_get(vector, "hex_reply")));
    json_decref(vector);
}

static inline int setup(void **state)
{
    struct sockaddr_in at = {.sin_family = AF_INET};
    socklen_t size = sizeof at;
    (void)state;
    memset(&server, 0, sizeof server);
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    server.listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(server.listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(server.listener, 4), 0);
    assert_int_equal(getsockname(server.listener, (struct sockaddr *)&at, &size), 0);
    char address[32];
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(at.sin_port));
    return setenv("SERF_RPC_ADDR", address, 1) | unsetenv("SERF_RPC_AUTH");
}

static inline int teardown(void **state)
{
    (void)state;
    close(server.listener);
    br_blob_release(&server.replies);
    br_blob_release(&server.got);
    br_blob_release(&server.expected);
    return 0;
}

/* Runs a command that connects to the mock agent. Returns the exit code. */
static inline int run_with_agent(const struct br_command *command, char **words)
{
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, serve, NULL), 0);
    int code = run_captured(command, words);
    pthread_join(thread, NULL);
    return code;
}

#endif
