/*
 * Chooses which connections get room for long heads.
 *
 * libmicrohttpd fixes the memory of a connection before its first byte, and zeroes all of it after each answer. With
 * room for 64 KiB everywhere, a thousand blocking queries would hold 85 MiB, and each request would be slower. Nor can
 * a connection move to another daemon later: the library shuts its socket down when it lets go of it.
 */
#include "agent/http/connection.h"

#include "text/libc.h"

/* A client whose first head is longer may soon send one that does not fit, such as a browser that collects cookies. */
#define USUAL_HEAD_MAX 4096

/* So many connections are roomy although they have sent no long head. They hold 4.3 MiB more than others would. */
#define ROOMY_GUESSES_MAX 64
/* Fewer of them begin with a plain read: with 32, the zeroing outgrows the CPU's cache and slows reads by a quarter. */
#define ROOMY_READERS_MAX 4

/* Takes a whole head. */
static bool is_blocking_query(const char *head, size_t size)
{
    size_t line = (size_t)((const char *)memchr(head, '\n', size) - head);
    return memmem(head, line, "?index=", 7) != NULL || memmem(head, line, "&index=", 7) != NULL;
}

struct br_http_daemon *br_http_choose_daemon(struct br_http *http, int fd, bool is_tls)
{
    char head[USUAL_HEAD_MAX];
    ssize_t size = is_tls ? 0 : recv(fd, head, sizeof head, MSG_PEEK | MSG_DONTWAIT);
    struct br_http_daemon *roomy = BR_HTTP_DAEMON(http, is_tls, true);
    if (size > 0 && memmem(head, (size_t)size, "\r\n\r\n", 4) == NULL)
        return roomy;
    /* Any client may later send a report with a stack trace as its ?note, and most likely one that registers. */
    bool may_report = size <= 0 || memmem(head, (size_t)size, " /v1/agent/", 11) != NULL;
    size_t most = may_report ? ROOMY_GUESSES_MAX : is_blocking_query(head, (size_t)size) ? 0 : ROOMY_READERS_MAX;
    return roomy->count < most ? roomy : BR_HTTP_DAEMON(http, is_tls, false);
}
