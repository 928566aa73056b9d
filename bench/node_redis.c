/*
 * A client of Redis in C, for the burst that matrix.py compares with two members: `node_redis NAME ADDRESS SEED`. It
 * takes the orders `subscribe`, `publish` and `read` of rows/lab.py.
 *
 * It counts the bytes of the answers, and neither parses nor copies them. So no client library would cost less.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define DEPTH 64 /* requests under way */
#define PAYLOAD_MAX 4096

static int server;
static char buffer[DEPTH * (PAYLOAD_MAX + 64)];

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    (void)fprintf(stderr, "node_redis: %s\n", what);
    exit(1);
}

static void exchange(size_t sent, size_t awaited)
{
    require(sent == 0 || send(server, buffer, sent, 0) == (ssize_t)sent, "cannot send");
    while (awaited > 0) {
        ssize_t size = recv(server, buffer, awaited < sizeof buffer ? awaited : sizeof buffer, 0);
        require(size > 0, "cannot receive");
        awaited -= (size_t)size;
    }
}

/* A published message and a delivered one have the same form. */
static size_t write_message(char *out, size_t size)
{
    size_t head = (size_t)snprintf(out, 64, "*3\r\n$7\r\nPUBLISH\r\n$1\r\nt\r\n$%zu\r\n", size);
    memset(out + head, 'a', size);
    out[head + size] = '\r';
    out[head + size + 1] = '\n';
    return head + size + 2;
}

static void publish(size_t count, size_t size)
{
    for (size_t first = 0; first < count; first += DEPTH) {
        size_t batch = count - first < DEPTH ? count - first : DEPTH, used = 0;
        for (size_t i = 0; i < batch; i++)
            used += write_message(buffer + used, size);
        exchange(used, batch * strlen(":1\r\n"));
    }
}

int main(int argc, char **argv)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(6379)};
    require(argc == 4 && inet_pton(AF_INET, argv[2], &address.sin_addr) == 1, "usage: node_redis NAME ADDRESS SEED");
    server = socket(AF_INET, SOCK_STREAM, 0);
    require(server >= 0 && connect(server, (struct sockaddr *)&address, sizeof address) == 0, "cannot connect");
    require(setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0, "cannot set TCP_NODELAY");
    char name[32], count[16] = "0", number[16];
    while (puts(count) >= 0 && fflush(stdout) == 0 && scanf("%31s %15s %15s %*s", name, count, number) == 3) {
        size_t times = strtoul(count, NULL, 10), size = strtoul(number, NULL, 10);
        require(size <= PAYLOAD_MAX, "the payload is too large");
        if (strcmp(name, "subscribe") == 0)
            exchange((size_t)snprintf(buffer, 64, "SUBSCRIBE t\r\n"),
                     strlen("*3\r\n$9\r\nsubscribe\r\n$1\r\nt\r\n:1\r\n"));
        else if (strcmp(name, "publish") == 0)
            publish(times, size);
        else
            exchange(0, times * write_message(buffer, size));
    }
    return 0;
}
