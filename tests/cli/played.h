/*
 * An agent that a thread plays, for tests of one command: it says all its replies at once, as if it knew the questions,
 * and keeps what it was asked. Included by the tests of commands that a real agent is too much for.
 */
#ifndef BR_TEST_CLI_PLAYED_H
#define BR_TEST_CLI_PLAYED_H

#include "agent/rpc/request.h"
#include "cli/command.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static struct {
    int listener;
    char address[48];
    struct br_blob replies;
    struct br_blob got; /* what the command sent */
    uint64_t seq;       /* of the last reply */
} server;

/* Answers everything at once, as if the agent knew the questions. */
static void *serve(void *context)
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

static void reply(const char *error)
{
    br_rpc_write_header(&server.replies, ++server.seq, error);
}

static int setup(void **state)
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
    snprintf(server.address, sizeof server.address, "-rpc-addr=127.0.0.1:%u", ntohs(at.sin_port));
    reply(""); /* to the handshake */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    close(server.listener);
    br_blob_release(&server.replies);
    br_blob_release(&server.got);
    return 0;
}

/* What the command wrote to stdout, and to stderr. */
static char output[65536], errors[4096];

/* Sends a stream into a file of its own until end_catch(). */
struct caught {
    FILE *stream;
    int file, saved;
};

static struct caught begin_catch(FILE *stream)
{
    struct caught caught = {stream, open("/tmp", O_TMPFILE | O_RDWR, 0600), dup(fileno(stream))};
    fflush(stream);
    assert_true(caught.file >= 0 && dup2(caught.file, fileno(stream)) >= 0);
    return caught;
}

static void end_catch(const struct caught *caught, char *text, size_t size)
{
    fflush(caught->stream);
    assert_true(dup2(caught->saved, fileno(caught->stream)) >= 0);
    close(caught->saved);
    ssize_t got = pread(caught->file, text, size - 1, 0);
    text[got < 0 ? 0 : got] = 0;
    close(caught->file);
}

/* Runs the command with both streams caught; `asks`: it is to connect. */
static int run(const struct br_command *command, bool asks, int count, char **words)
{
    char *argv[1032];
    pthread_t thread;
    int argc = 0;
    argv[argc++] = server.address;
    for (int i = 0; i < count; i++)
        argv[argc++] = words[i];
    argv[argc] = NULL;
    if (asks)
        assert_int_equal(pthread_create(&thread, NULL, serve, NULL), 0);
    struct caught out = begin_catch(stdout), err = begin_catch(stderr);
    int code = command->run(argc, argv);
    end_catch(&out, output, sizeof output);
    end_catch(&err, errors, sizeof errors);
    if (asks)
        pthread_join(thread, NULL);
    return code;
}

#endif
