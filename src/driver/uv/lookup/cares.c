/*
 * Lookups by c-ares, in the static program; see resolver.h.
 *
 * c-ares gets only names that end with a dot, and search.c goes through the search domains. Debian 12's c-ares would
 * stop at a domain that fails, and at systemd-resolved's "search .". It also ignores the options timeout and attempts.
 */
#include "driver/uv/resolver.h"

#ifdef BRUIT_STATIC

#include "base/bytes.h"
#include "driver/uv/sock.h"

#define CARES_NO_DEPRECATED /* Debian 12's release lacks the successors of our calls */
#include <ares.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <poll.h>
#include <string.h>

#define FLAG_AUTHORITATIVE 0x0400
#define FLAG_RECURSION_AVAILABLE 0x0080
#define RCODE_MASK 0x000f

/* The sources of a channel, in the letters of c-ares. */
#define FROM_HOSTS_FILE "f"
#define FROM_DNS "b"

struct question {
    int family;
    br_name_found_fn *found;
    void *context;
    struct br_srv_answer *answer; /* NULL: only the status is wanted */
    int error;                    /* of c-ares */
};

/* ------------------------------------------------------------------ a channel for one question */

static bool open_channel(ares_channel *out, const char *source)
{
    struct br_resolver_config config;
    br_uv_resolver_config_read(&config);
    struct ares_options options = {.flags = ARES_FLAG_NOALIASES | ARES_FLAG_NOSEARCH,
                                   .timeout = 1000 * config.timeout_s,
                                   .tries = config.attempts,
                                   .lookups = (char *)source};
    return ares_init_options(out, &options, ARES_OPT_FLAGS | ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS) ==
           ARES_SUCCESS;
}

/* Waits until c-ares has called back, and closes the channel. select() would fail for descriptors above 1023. */
static void finish_channel(ares_channel channel)
{
    for (struct timeval wait; ares_timeout(channel, NULL, &wait) != NULL;) {
        ares_socket_t sockets[ARES_GETSOCK_MAXNUM];
        struct pollfd fds[ARES_GETSOCK_MAXNUM];
        unsigned bits = (unsigned)ares_getsock(channel, sockets, ARES_GETSOCK_MAXNUM);
        nfds_t count = 0;
        for (unsigned i = 0; i < ARES_GETSOCK_MAXNUM; i++) {
            int events = (bits >> i & 1 ? POLLIN : 0) | (bits >> (i + ARES_GETSOCK_MAXNUM) & 1 ? POLLOUT : 0);
            if (events != 0)
                fds[count++] = (struct pollfd){.fd = sockets[i], .events = (short)events};
        }
        if (poll(fds, count, (int)(1000 * wait.tv_sec + (wait.tv_usec + 999) / 1000)) <= 0)
            ares_process_fd(channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD); /* handles the timeouts */
        for (nfds_t i = 0; i < count; i++)
            if (fds[i].revents != 0)
                ares_process_fd(channel, fds[i].revents & ~POLLOUT ? fds[i].fd : ARES_SOCKET_BAD,
                                fds[i].revents & POLLOUT ? fds[i].fd : ARES_SOCKET_BAD);
    }
    ares_destroy(channel);
}

static enum br_name_status status_of(int error)
{
    switch (error) {
    case ARES_SUCCESS: return BR_NAME_FOUND;
    case ARES_ENOTFOUND:
    case ARES_ENODATA:
    case ARES_EBADNAME: return BR_NAME_ABSENT;
    case ARES_ETIMEOUT: return BR_NAME_SILENT;
    default: return BR_NAME_FAILED;
    }
}

/* ------------------------------------------------------------------ one query */

/*
 * c-ares takes two failures for an empty answer: an rcode that it does not know, and the reply of a server that
 * neither has the zone nor asks others.
 */
static bool is_hidden_failure(const uint8_t *message)
{
    uint16_t flags = br_load_u16(message + 2);
    bool has_answers = br_load_u16(message + 6) > 0;
    return (flags & RCODE_MASK) != 0 || (!has_answers && !(flags & (FLAG_AUTHORITATIVE | FLAG_RECURSION_AVAILABLE)));
}

static void take_message(void *context, int error, int timeouts, unsigned char *message, int size)
{
    struct question *question = context;
    (void)timeouts;
    if (message != NULL && (error == ARES_SUCCESS || error == ARES_ENODATA) && is_hidden_failure(message))
        error = ARES_ESERVFAIL;
    question->error = error;
    if (error == ARES_SUCCESS && message != NULL && question->answer != NULL) {
        question->answer->size = (size_t)size; /* its length had 16 bits */
        memcpy(question->answer->message, message, (size_t)size);
    }
}

static enum br_name_status ask_for_type(const char *absolute, int type, struct br_srv_answer *answer)
{
    struct question question = {.answer = answer, .error = ARES_EDESTRUCTION};
    ares_channel channel;
    if (!open_channel(&channel, FROM_DNS))
        return BR_NAME_FAILED;
    ares_query(channel, absolute, ns_c_in, type, take_message, &question);
    finish_channel(channel);
    return status_of(question.error);
}

enum br_name_status br_uv_name_ask_srv(const char *absolute, struct br_srv_answer *answer)
{
    return ask_for_type(absolute, ns_t_srv, answer);
}

/* ------------------------------------------------------------------ addresses */

static void report_address(const struct question *question, const struct sockaddr *found, size_t size)
{
    union br_sockaddr address = {0};
    struct bruit_addr addr;
    memcpy(&address, found, size < sizeof address ? size : sizeof address);
    if (question->found != NULL && br_sockaddr_read(&addr, &address))
        question->found(question->context, addr);
}

static void take_addresses(void *context, int error, int timeouts, struct ares_addrinfo *list)
{
    struct question *question = context;
    (void)timeouts;
    question->error = error == ARES_SUCCESS && list->nodes == NULL ? ARES_ENODATA : error;
    if (error != ARES_SUCCESS)
        return;
    for (const struct ares_addrinfo_node *at = list->nodes; at != NULL; at = at->ai_next)
        report_address(question, at->ai_addr, at->ai_addrlen);
    ares_freeaddrinfo(list);
}

static enum br_name_status ask_for_addresses(struct question *question, const char *source, const char *name)
{
    const struct ares_addrinfo_hints hints = {.ai_family = question->family, .ai_socktype = SOCK_STREAM};
    ares_channel channel;
    question->error = ARES_EDESTRUCTION;
    if (!open_channel(&channel, source))
        return BR_NAME_FAILED;
    ares_getaddrinfo(channel, name, NULL, &hints, take_addresses, question);
    finish_channel(channel);
    return status_of(question->error);
}

/* Only who confirms an absence asks for one family, and must not be misled by is_hidden_failure()'s replies. */
static enum br_name_status ask_name_servers(void *context, const char *absolute)
{
    struct question *question = context;
    enum br_name_status status = ask_for_addresses(question, FROM_DNS, absolute);
    if (question->error != ARES_ENODATA || question->family == AF_UNSPEC)
        return status;
    status = ask_for_type(absolute, question->family == AF_INET ? ns_t_a : ns_t_aaaa, NULL);
    return status == BR_NAME_FOUND ? BR_NAME_ABSENT : status; /* the answer is a CNAME without addresses */
}

/* c-ares knows no zone, as in fe80::1%eth0, and no short form such as 127.1. */
static bool read_literal(const struct question *question, const char *host)
{
    const struct addrinfo hints = {
        .ai_flags = AI_NUMERICHOST, .ai_family = question->family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list;
    if (getaddrinfo(host, NULL, &hints, &list) != 0)
        return false;
    report_address(question, list->ai_addr, list->ai_addrlen);
    freeaddrinfo(list);
    return true;
}

enum br_name_status br_uv_name_look_up(const char *host, int family, br_name_found_fn *found, void *context)
{
    struct question question = {.family = family, .found = found, .context = context};
    if (read_literal(&question, host) || ask_for_addresses(&question, FROM_HOSTS_FILE, host) == BR_NAME_FOUND)
        return BR_NAME_FOUND;
    return br_uv_name_search(host, ask_name_servers, &question);
}

#endif
