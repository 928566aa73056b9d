/*
 * The sockets of the DNS server; see server.h.
 *
 * A TCP connection handles one query at a time, so it holds one message at most. Further queries wait in the kernel.
 *
 *     from                  to          when
 *     READING               RECURSING   a complete query needs the recursors, or a synced catalogue
 *     READING, RECURSING    WRITING     the reply is ready
 *     WRITING               READING     the reply is sent
 */
#ifdef __APPLE__
#define __APPLE_USE_RFC_3542 /* for IPV6_RECVPKTINFO */
#endif

#include "agent/dns/server.h"

#include "agent/dns/stream.h"
#include "agent/files/shares.h"
#include "base/check.h"
#include "base/list.h"
#include "base/token_bucket.h"
#include "codec/addr.h"
#include "codec/network/ranges.h"
#include "driver/uv/listener.h"
#include "driver/uv/sock.h"

#include <stdalign.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* One more connection closes the one that has been idle for the longest time. */
#define CONNECTIONS_MAX 256

/* The time in which a client must take its reply and send its next query (RFC 7766, section 6.2.3). */
#define IDLE_MS 10000

/* Queries that wait for a recursor. This limit also ends a loop of servers that forward to each other. */
#define RECURSIONS_MAX 256

/* At that limit, the oldest query gives way if it has waited this long. Sooner, none would end under a flood. */
#define GIVES_WAY_AFTER_MS 250

/* Nobody gives way to a question that waits this often already. Or a loop of servers would keep it alive for ever. */
#define EQUAL_QUESTIONS_MAX 16

/* How long a query waits for a synced catalogue. Many resolvers ask again after a second. */
#define SYNC_PATIENCE_MS 750

/* Datagrams in one turn of the loop, so that a flood does not delay gossip. */
#define BATCH_MAX 32

#define ANSWER_COUNT_OFFSET 6

#define REFUSALS_A_SECOND 5
#define REFUSALS_AT_ONCE 20

#define RECEIVE_BUFFER_SIZE (1024 * 1024)

struct br_dns_server {
    struct br_dns_server_options options;
    struct br_rng rng;
    struct br_token_bucket refusals;
    int udp_fd;
    uv_poll_t udp;
    struct br_uv_listener listener;
    uv_timer_t idle_timer;
    unsigned handle_count;
    struct br_list connections; /* by their deadlines */
    struct br_list recursions;
    unsigned connection_count, recursion_count;
    uint8_t out[]; /* BR_DNS_MESSAGE_MAX bytes; only the pages in use cost memory */
};

enum connection_state { READING, RECURSING, WRITING };

struct connection {
    struct br_list link;
    struct br_dns_server *server;
    enum connection_state state;
    bool is_stranger;
    int fd;
    uv_poll_t poll;
    uint64_t deadline_ms;
    struct br_blob buffer;       /* the query or the reply */
    struct recursion *recursion; /* while RECURSING */
};

/* Where a reply goes. */
struct client {
    enum br_dns_transport transport;
    bool is_stranger;
    struct connection *connection; /* of TCP */
    union br_sockaddr addr;        /* of UDP, like the rest */
    socklen_t addr_size, control_size;
    alignas(struct cmsghdr) uint8_t control[64]; /* on a wildcard socket: the address that the client has asked */
};

/* A query that waits for the recursors, or for a synced catalogue. */
struct recursion {
    struct br_list link;
    struct br_dns_server *server;
    struct client client;
    struct br_rng rng;
    struct br_dns_attempts attempts;
    struct br_dns_question question; /* of `forwarded` */
    uint64_t started_ms;
    uint64_t postponed_until_ms; /* 0: it waits for the recursors */
    struct br_dns_exchange *exchange;
    struct br_blob denial;               /* the response, unless a recursor that was skipped knows better */
    struct bruit_bytes query, forwarded; /* in `bytes` */
    uint8_t bytes[];
};

static void send_reply(struct br_dns_server *server, struct client *client, struct bruit_bytes reply);
static void on_connection_ready(uv_poll_t *poll, int status, int events);

static struct br_dns_result answer_client(struct br_dns_server *server, const struct client *client,
                                          struct bruit_bytes query, struct br_rng *rng,
                                          const struct bruit_bytes *response)
{
    struct br_dns_request request = {
        .zone = server->options.zone,
        .catalog = server->options.catalog(server->options.context),
        .rng = rng,
        .now_s = (uint32_t)time(NULL),
        .transport = client->transport,
        .query = query,
        .refusal = client->is_stranger ? br_listener_refusal(BR_LISTENER_DNS) : NULL,
        .recursion = response,
    };
    if (response != NULL && response->size == 0)
        server->options.stats->failed_recursions++;
    struct br_dns_result result = br_dns_answer(&request, server->out);
    BR_ASSERT(response == NULL || result.action == BR_DNS_REPLY);
    return result;
}

/* ------------------------------------------------------------------ recursors */

static void on_recursor_response(void *context, struct bruit_bytes response);

static void free_recursion(struct recursion *recursion)
{
    if (recursion->exchange != NULL)
        br_dns_exchange_cancel(recursion->exchange);
    br_blob_release(&recursion->denial);
    recursion->server->recursion_count--;
    br_list_remove(&recursion->link);
    free(recursion);
}

/* Returns false if no recursor is left. */
static bool try_next_recursor(struct recursion *recursion)
{
    const struct br_dns_server_options *server = &recursion->server->options;
    const struct br_dns_exchange_options options = {
        .is_tcp = recursion->client.transport == BR_DNS_TCP,
        .timeout_ms = server->zone->recursor_timeout_ms,
        .query = recursion->forwarded,
        .done = on_recursor_response,
        .context = recursion,
    };
    BR_ASSERT(recursion->exchange == NULL);
    recursion->exchange = br_dns_recursors_ask(server->recursors, server->loop, &recursion->attempts, &options);
    return recursion->exchange != NULL;
}

/* `response` is empty if no recursor has given one. */
static void finish_recursion(struct recursion *recursion, struct bruit_bytes response)
{
    struct br_dns_server *server = recursion->server;
    if (response.size == 0 && recursion->denial.size > 0)
        response = br_blob_bytes(&recursion->denial);
    struct br_dns_result result =
        answer_client(server, &recursion->client, recursion->query, &recursion->rng, &response);
    send_reply(server, &recursion->client, result.message);
    free_recursion(recursion);
}

static void on_recursor_response(void *context, struct bruit_bytes response)
{
    struct recursion *recursion = context;
    unsigned rcode = response.size > 0 ? br_load_u16(response.data + 2) & BR_DNS_RCODE : BR_DNS_SERVFAIL;
    bool is_error = rcode != BR_DNS_NOERROR && rcode != BR_DNS_NXDOMAIN;
    bool is_denial = !is_error && (rcode == BR_DNS_NXDOMAIN || br_load_u16(response.data + ANSWER_COUNT_OFFSET) == 0);
    recursion->exchange = NULL;
    if (response.size > 0)
        br_dns_recursors_note_response(recursion->server->options.recursors, &recursion->attempts, is_denial);
    if ((is_error || is_denial) && try_next_recursor(recursion)) {
        if (is_denial) {
            br_blob_release(&recursion->denial);
            br_blob_add(&recursion->denial, response);
        }
        return;
    }
    if (rcode == BR_DNS_SERVFAIL || rcode == BR_DNS_REFUSED || (is_error && recursion->attempts.is_denied))
        response.size = 0;
    finish_recursion(recursion, response);
}

/* Fails the oldest query for the sake of a new one, so that the queries for one silent zone keep no others out. */
static void make_place(struct br_dns_server *server, const struct br_dns_question *question)
{
    struct recursion *oldest = NULL;
    unsigned equal_count = 0;
    BR_LIST_EACH_SAFE(link, &server->recursions) {
        struct recursion *waiting = BR_LIST_OF(link, struct recursion, link);
        if (waiting->postponed_until_ms != 0)
            continue;
        oldest = oldest != NULL ? oldest : waiting;
        if (uv_now(server->options.loop) - oldest->started_ms < GIVES_WAY_AFTER_MS)
            return;
        equal_count +=
            waiting->question.type == question->type && br_dns_name_equal(&waiting->question.name, &question->name);
    }
    if (oldest != NULL && equal_count < EQUAL_QUESTIONS_MAX)
        finish_recursion(oldest, (struct bruit_bytes){0});
}

/* Copies `pending` with its two messages. Returns false if no recursor can be asked. */
static bool start_recursion(struct br_dns_server *server, const struct recursion *pending)
{
    size_t size = sizeof *pending + pending->query.size + pending->forwarded.size;
    size_t count_max = br_files_share(BR_FILES_DNS, RECURSIONS_MAX);
    struct br_dns_reader reader;
    struct recursion *recursion = malloc(size);
    if (recursion == NULL)
        return false;
    *recursion = *pending;
    recursion->server = server;
    recursion->started_ms = uv_now(server->options.loop);
    recursion->query.data = memcpy(recursion->bytes, pending->query.data, pending->query.size);
    recursion->forwarded.data =
        memcpy(recursion->bytes + pending->query.size, pending->forwarded.data, pending->forwarded.size);
    bool has_question =
        br_dns_open(&reader, recursion->forwarded) == 0 && br_dns_next_question(&reader, &recursion->question);
    if (has_question && server->recursion_count >= count_max)
        make_place(server, &recursion->question); /* overwrites server->out, where pending->forwarded is */
    br_list_push_back(&server->recursions, &recursion->link);
    if (server->recursion_count++ >= count_max ||
        (recursion->postponed_until_ms == 0 && !try_next_recursor(recursion))) {
        free_recursion(recursion);
        return false;
    }
    struct connection *connection = recursion->client.connection;
    if (connection != NULL) {
        connection->state = RECURSING;
        connection->recursion = recursion;
        (void)uv_poll_stop(&connection->poll);
    }
    return true;
}

/* ------------------------------------------------------------------ queries and replies */

static bool is_unsynced(const struct br_dns_server *server)
{
    return server->options.catalog(server->options.context)->is_unsynced;
}

static bool postpone_query(struct br_dns_server *server, const struct client *client, struct bruit_bytes query,
                           struct bruit_bytes reply)
{
    if ((br_load_u16(reply.data + 2) & BR_DNS_RCODE) != BR_DNS_SERVFAIL || !is_unsynced(server))
        return false;
    struct recursion pending = {.client = *client,
                                .postponed_until_ms = uv_now(server->options.loop) + SYNC_PATIENCE_MS,
                                .query = query,
                                .forwarded = br_bytes_text("")};
    return start_recursion(server, &pending);
}

/* Returns false if the message gets no reply. */
static bool serve_query(struct br_dns_server *server, struct client *client, struct bruit_bytes query, bool is_new)
{
    struct br_rng rng = server->rng;
    struct br_dns_result result = answer_client(server, client, query, &server->rng, NULL);
    server->options.stats->queries += is_new;
    if (result.action == BR_DNS_IGNORE) {
        server->options.stats->malformed++;
        return false;
    }
    if (result.action == BR_DNS_RECURSE) {
        struct recursion pending = {.client = *client, .rng = rng, .query = query, .forwarded = result.message};
        if (start_recursion(server, &pending))
            return true;
        result = answer_client(server, client, query, &rng, &(struct bruit_bytes){0});
    } else if (is_new && postpone_query(server, client, query, result.message)) {
        return true;
    }
    send_reply(server, client, result.message);
    return true;
}

void br_dns_server_resume(struct br_dns_server *server)
{
    struct br_list due; /* apart, because serving one of them may end any query of server->recursions */
    br_list_init(&due);
    BR_LIST_EACH_SAFE(link, &server->recursions) {
        struct recursion *waiting = BR_LIST_OF(link, struct recursion, link);
        if (waiting->postponed_until_ms == 0 ||
            (uv_now(server->options.loop) < waiting->postponed_until_ms && is_unsynced(server)))
            continue;
        br_list_remove(link);
        br_list_push_back(&due, link);
    }
    BR_LIST_EACH_SAFE(link, &due) {
        struct recursion *waiting = BR_LIST_OF(link, struct recursion, link);
        (void)serve_query(server, &waiting->client, waiting->query, false); /* it had a reply before */
        free_recursion(waiting);
    }
}

static struct msghdr describe_datagram(struct client *client, struct iovec *data)
{
    return (struct msghdr){
        .msg_name = &client->addr,
        .msg_namelen = client->addr_size,
        .msg_iov = data,
        .msg_iovlen = 1,
        .msg_control = client->control_size > 0 ? client->control : NULL,
        .msg_controllen = client->control_size,
    };
}

/* The reply keeps the query's local address, but the routing table chooses its interface. */
static void clear_interface(struct cmsghdr *control)
{
    if (control->cmsg_level == IPPROTO_IPV6)
        memset(CMSG_DATA(control) + offsetof(struct in6_pktinfo, ipi6_ifindex), 0, sizeof(int));
#ifdef IP_PKTINFO
    else
        memset(CMSG_DATA(control) + offsetof(struct in_pktinfo, ipi_ifindex), 0, sizeof(int));
#endif
}

static void send_reply(struct br_dns_server *server, struct client *client, struct bruit_bytes reply)
{
    struct connection *connection = client->connection;
    BR_ASSERT(reply.data == server->out);
    unsigned flags = br_load_u16(reply.data + 2);
    server->options.stats->malformed += (flags & BR_DNS_RCODE) == BR_DNS_FORMERR;
    server->options.stats->truncated += (flags & BR_DNS_TRUNCATED) != 0;
    if (connection != NULL) {
        BR_ASSERT(connection->state != WRITING);
        connection->state = WRITING;
        connection->buffer.size = 0;
        br_dns_stream_frame(&connection->buffer, reply);
        (void)uv_poll_start(&connection->poll, UV_WRITABLE, on_connection_ready);
        return;
    }
    struct iovec data = {server->out, reply.size};
    struct msghdr datagram = describe_datagram(client, &data);
    struct cmsghdr *control = CMSG_FIRSTHDR(&datagram);
    if (control != NULL)
        clear_interface(control);
    (void)sendmsg(server->udp_fd, &datagram, 0); /* the client repeats a query whose reply is lost */
}

static bool admit_source(struct br_dns_server *server, const struct bruit_addr *addr)
{
    return br_client_sources_admit(server->options.sources, BR_LISTENER_DNS, addr);
}

/* A refusal is longer than its query, and the source may be forged. So only a few strangers a second get one. */
static bool may_tell_stranger(struct br_dns_server *server)
{
    br_token_bucket_fill(&server->refusals, uv_hrtime());
    if (server->refusals.level <= 0)
        return false;
    br_token_bucket_take(&server->refusals, 1);
    return true;
}

static void on_udp_readable(uv_poll_t *poll, int status, int events)
{
    struct br_dns_server *server = poll->data;
    uint8_t query[BR_DNS_QUERY_MAX + 1]; /* one more, to notice a longer datagram */
    (void)events;
    if (status < 0) /* libuv has stopped the handle; the next read clears the error */
        (void)uv_poll_start(poll, UV_READABLE, on_udp_readable);
    if (!server->options.is_ready(server->options.context))
        return;
    for (unsigned i = 0; i < BATCH_MAX; i++) {
        struct client client = {.addr_size = sizeof client.addr, .control_size = sizeof client.control};
        struct iovec data = {query, sizeof query};
        struct msghdr datagram = describe_datagram(&client, &data);
        ssize_t size = recvmsg(server->udp_fd, &datagram, 0);
        if (size < 0)
            return;
        client.addr_size = datagram.msg_namelen;
        client.control_size = (socklen_t)datagram.msg_controllen;
        struct bruit_addr source;
        if (!br_sockaddr_read(&source, &client.addr))
            continue;
        client.transport = br_ranges_is_private(&source) ? BR_DNS_UDP : BR_DNS_UDP_PUBLIC;
        client.is_stranger = client.transport == BR_DNS_UDP_PUBLIC && !admit_source(server, &source);
        if (!client.is_stranger || may_tell_stranger(server))
            (void)serve_query(server, &client, br_bytes(query, (size_t)size), true);
    }
}

/* ------------------------------------------------------------------ connections */

static void on_connection_closed(uv_handle_t *handle)
{
    free(handle->data);
}

static void close_connection(struct connection *connection)
{
    if (connection->state == RECURSING)
        free_recursion(connection->recursion);
    connection->server->connection_count--;
    br_list_remove(&connection->link);
    br_blob_release(&connection->buffer);
    uv_close((uv_handle_t *)&connection->poll, on_connection_closed);
    (void)close(connection->fd);
}

static struct connection *oldest_connection(struct br_dns_server *server)
{
    BR_ASSERT(server->connection_count > 0);
    return BR_LIST_OF(server->connections.next, struct connection, link);
}

static void renew_deadline(struct connection *connection)
{
    connection->deadline_ms = uv_now(connection->poll.loop) + IDLE_MS;
    br_list_remove(&connection->link);
    br_list_push_back(&connection->server->connections, &connection->link);
}

static void close_idle_connections(uv_timer_t *timer)
{
    struct br_dns_server *server = timer->data;
    uint64_t now_ms = uv_now(timer->loop);
    while (server->connection_count > 0) {
        struct connection *oldest = oldest_connection(server);
        if (oldest->deadline_ms > now_ms) {
            (void)uv_timer_start(timer, close_idle_connections, oldest->deadline_ms - now_ms, 0);
            return;
        }
        if (oldest->state == RECURSING)
            renew_deadline(oldest);
        else
            close_connection(oldest);
    }
}

static enum br_dns_progress read_connection(struct connection *connection)
{
    struct client client = {.transport = BR_DNS_TCP, .is_stranger = connection->is_stranger, .connection = connection};
    enum br_dns_progress progress = br_dns_stream_read(connection->fd, &connection->buffer, BR_DNS_QUERY_MAX);
    if (progress != BR_DNS_COMPLETE)
        return progress;
    if (!connection->is_stranger) /* or strangers could fill the table, one after the other */
        renew_deadline(connection);
    return serve_query(connection->server, &client, br_blob_bytes(&connection->buffer), true) ? progress
                                                                                              : BR_DNS_BROKEN;
}

static enum br_dns_progress write_connection(struct connection *connection)
{
    enum br_dns_progress progress = br_dns_stream_write(connection->fd, &connection->buffer);
    if (progress == BR_DNS_COMPLETE) {
        connection->state = READING;
        (void)uv_poll_start(&connection->poll, UV_READABLE, on_connection_ready);
    }
    return progress;
}

static void on_connection_ready(uv_poll_t *poll, int status, int events)
{
    struct connection *connection = poll->data;
    (void)events;
    BR_ASSERT(connection->state != RECURSING);
    if (status >= 0 && !connection->server->options.is_ready(connection->server->options.context))
        return;
    if (status < 0 || (connection->state == READING ? read_connection : write_connection)(connection) == BR_DNS_BROKEN)
        close_connection(connection);
}

static void on_connection_accepted(void *context, int fd)
{
    struct br_dns_server *server = context;
    const int on = 1;
    if (fd < 0)
        return;
    bool is_reserved = br_files_is_reserved(fd);
    bool is_full = server->connection_count >= (is_reserved ? 1 : br_files_share(BR_FILES_DNS, CONNECTIONS_MAX));
    struct bruit_addr peer = br_socket_peer(fd);
    bool is_stranger = !admit_source(server, &peer);
    if (is_stranger && (is_full || !may_tell_stranger(server))) {
        (void)close(fd);
        return;
    }
    if (is_full) {
        server->options.stats->evicted_connections++;
        close_connection(oldest_connection(server));
    }
    if (is_reserved && (fd = br_files_leave_reserve(fd)) < 0)
        return;
    struct connection *connection = calloc(1, sizeof *connection);
    if (connection == NULL || uv_poll_init(server->options.loop, &connection->poll, fd) != 0) {
        free(connection);
        (void)close(fd);
        return;
    }
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* or a second reply waits for an ACK */
    connection->server = server;
    connection->fd = fd;
    connection->is_stranger = is_stranger;
    connection->poll.data = connection;
    br_list_init(&connection->link);
    renew_deadline(connection);
    if (server->connection_count++ == 0)
        (void)uv_timer_start(&server->idle_timer, close_idle_connections, IDLE_MS, 0);
    (void)uv_poll_start(&connection->poll, UV_READABLE, on_connection_ready);
}

/* ------------------------------------------------------------------ the server */

/* Clients ignore a reply from another address than they have asked, so a wildcard socket must learn that address. */
static void request_local_addresses(int fd)
{
    const int on = 1;
    if (setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on) == 0)
        return;
#ifdef IP_PKTINFO
    (void)setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof on);
#endif
}

static int open_udp(struct br_dns_server *server)
{
    const int size = RECEIVE_BUFFER_SIZE;
    int fd = br_socket_open(&server->options.bind, SOCK_DGRAM);
    if (fd < 0)
        return fd;
    int error = uv_poll_init(server->options.loop, &server->udp, fd);
    if (error != 0) {
        (void)close(fd);
        return error;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size); /* the system's size will do, too */
    if (br_addr_is_unspecified(&server->options.bind))
        request_local_addresses(fd);
    server->udp_fd = fd;
    server->udp.data = server;
    server->handle_count++;
    return uv_poll_start(&server->udp, UV_READABLE, on_udp_readable);
}

static int open_tcp(struct br_dns_server *server)
{
    int fd = br_uv_listen(&server->options.bind);
    int error =
        fd < 0 ? fd : br_uv_listener_start(&server->listener, server->options.loop, fd, on_connection_accepted, server);
    server->handle_count += error == 0;
    return error;
}

int br_dns_server_open(struct br_dns_server **out, const struct br_dns_server_options *options)
{
    BR_ASSERT(options->bind.port != 0);
    struct br_dns_server *server = malloc(sizeof *server + BR_DNS_MESSAGE_MAX);
    if (server == NULL)
        return UV_ENOMEM;
    *server = (struct br_dns_server){.options = *options, .handle_count = 1};
    br_rng_init(&server->rng, uv_hrtime(), "dns");
    br_token_bucket_init(&server->refusals, REFUSALS_A_SECOND, REFUSALS_AT_ONCE, uv_hrtime());
    br_list_init(&server->connections);
    br_list_init(&server->recursions);
    (void)uv_timer_init(options->loop, &server->idle_timer);
    server->idle_timer.data = server;
    int error = open_udp(server);
    if (error == 0)
        error = open_tcp(server);
    if (error == 0)
        *out = server;
    else
        br_dns_server_close(server);
    return error;
}

static void on_server_handle_closed(uv_handle_t *handle)
{
    struct br_dns_server *server = handle->data;
    if (--server->handle_count == 0)
        free(server);
}

void br_dns_server_close(struct br_dns_server *server)
{
    if (server == NULL)
        return;
    while (server->connection_count > 0)
        close_connection(oldest_connection(server));
    BR_LIST_EACH_SAFE(link, &server->recursions)
        free_recursion(BR_LIST_OF(link, struct recursion, link));
    uv_close((uv_handle_t *)&server->idle_timer, on_server_handle_closed);
    if (server->udp.data != NULL) {
        uv_close((uv_handle_t *)&server->udp, on_server_handle_closed);
        (void)close(server->udp_fd);
    }
    if (server->listener.poll.data != NULL)
        br_uv_listener_close(&server->listener, on_server_handle_closed);
}
