/* The listener of the RPC server; see server.h. */
#include "agent/rpc/client.h"

#include "agent/common/text.h"
#include "agent/files/shares.h"
#include "driver/uv/sock.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Counts a refused connection. To keep the log short, it reports the first, the second, the fourth, and so on. */
static void count_refusal(struct br_rpc *rpc, const char *reason)
{
    uint64_t refused = ++rpc->stats.refused;
    if ((refused & (refused - 1)) == 0)
        br_log(rpc->options.log, BRUIT_TRACE_WARN, "agent.ipc", "Refused a client, as %s: %" PRIu64 " so far", reason,
               refused);
}

/*
 * Serves or refuses a new connection. A few beyond the limit stay open, so that they can be told the limit. `fd` is -1
 * if the listener had no descriptor for the connection. Strangers share those few places, and so take none of a client.
 */
static void on_connection(void *owner, int fd)
{
    struct br_rpc *rpc = owner;
    char reason[48] = "no memory is left";
    struct bruit_addr peer = br_socket_peer(fd);
    bool is_stranger = fd >= 0 && !rpc->options.needs_token &&
                       !br_client_sources_admit(&rpc->options.access->sources, BR_LISTENER_RPC, &peer);
    bool is_reserved = br_files_is_reserved(fd);
    bool is_surplus = is_stranger || is_reserved || rpc->stats.clients >= rpc->clients_max;
    bool has_place = fd >= 0 && (!is_surplus || rpc->surplus_count <= (is_reserved ? 1 : rpc->clients_max / 16));
    struct br_client *client = has_place ? br_client_new(rpc, fd, &peer, is_surplus) : NULL;
    if (client != NULL)
        client->is_stranger = is_stranger;
    else if (fd >= 0)
        (void)close(fd);
    if (is_stranger)
        return;
    if (is_surplus) {
        rpc->clients_at_refusal = rpc->stats.clients;
        (void)snprintf(reason, sizeof reason, "%zu are connected", rpc->stats.clients);
    }
    if (is_surplus || client == NULL)
        count_refusal(rpc, fd < 0 || is_reserved ? "no more files may be open (ulimit -n)" : reason);
}

/* Go's words for a failed bind, with advice. */
static const char *bind_error_text(int error)
{
    switch (error) {
    case UV_EADDRINUSE: return "address already in use: end the other program, or give another -rpc-addr";
    case UV_EADDRNOTAVAIL: return "cannot assign requested address: give -rpc-addr one of this host's";
    default: return uv_strerror(error);
    }
}

/* Without an address, the commands serve only HTTP. */
static int start_listening(struct br_rpc *rpc, uv_loop_t *loop, const struct bruit_addr *bind)
{
    rpc->listener.fd = -1;
    if (bind->size == 0)
        return 0;
    int fd = br_uv_listen(bind);
    return fd < 0 ? fd : br_uv_listener_start(&rpc->listener, loop, fd, on_connection, rpc);
}

int br_rpc_new(struct br_rpc **out, uv_loop_t *loop, const struct br_rpc_options *options, char why[BR_WHY_MAX])
{
    BR_ASSERT(options->table.count < BR_RPC_GROUPS_MAX);
    struct br_rpc *rpc = calloc(1, sizeof *rpc);
    if (rpc != NULL && options->auth != NULL)
        br_blob_text(&rpc->auth, options->auth);
    int error = rpc == NULL || rpc->auth.failed ? UV_ENOMEM : start_listening(rpc, loop, &options->bind);
    if (error != 0) {
        (void)snprintf(why, BR_WHY_MAX, "listen tcp %s: bind: %s", BR_ADDR_TEXT(options->bind), bind_error_text(error));
        if (rpc != NULL)
            br_blob_release(&rpc->auth);
        free(rpc);
        return BRUIT_EIO;
    }
    rpc->options = *options;
    rpc->options.table.groups[rpc->options.table.count++].commands = br_rpc_session_commands;
    rpc->clients_max = br_files_share(BR_FILES_RPC, BR_RPC_CLIENTS_MAX);
    rpc->handle_count = options->bind.size == 0 ? 5 : 6;
    br_list_init(&rpc->clients);
    br_list_init(&rpc->turn_queue);
    br_list_init(&rpc->unflushed);
    (void)uv_timer_init(loop, &rpc->turn_timer);
    (void)uv_timer_init(loop, &rpc->spare_timer);
    (void)uv_timer_init(loop, &rpc->slice_timer);
    (void)uv_check_init(loop, &rpc->flusher);
    (void)uv_idle_init(loop, &rpc->early_flusher);
    rpc->turn_timer.data = rpc->spare_timer.data = rpc->flusher.data = rpc->early_flusher.data = rpc;
    rpc->slice_timer.data = rpc;
    *out = rpc;
    return 0;
}

/* Whether the server's counts agree with its clients, and exactly the queued clients are in the turn queue. */
__attribute__((unused)) static bool is_server_consistent(const struct br_rpc *rpc)
{
    size_t open = 0, held = 0;
    BR_LIST_EACH(link, &rpc->clients) {
        const struct br_client *client = BR_LIST_OF(link, struct br_client, link);
        if ((client->state == BR_CLIENT_QUEUED) == br_list_is_empty(&client->turn_link))
            return false;
        open += client->state != BR_CLIENT_CLOSED;
        held += client->held;
    }
    return open == rpc->stats.clients + rpc->surplus_count && held <= rpc->stats.held;
}

void br_rpc_release(struct br_rpc *rpc)
{
    BR_ASSERT(rpc->handle_count > 0);
    BR_ASSERT_SLOW(is_server_consistent(rpc));
    if (--rpc->handle_count > 0)
        return;
    BR_ASSERT(rpc->stats.held == 0);
    br_blob_release(&rpc->auth);
    free(rpc);
}

static void on_server_handle_closed(uv_handle_t *handle)
{
    br_rpc_release(handle->data);
}

void br_rpc_close(struct br_rpc *rpc)
{
    BR_LIST_EACH(link, &rpc->clients) {
        struct br_client *client = BR_LIST_OF(link, struct br_client, link);
        br_caller_cancel_calls(&client->caller, "agent is shutting down");
        br_client_close(client);
    }
    BR_ASSERT(rpc->stats.clients == 0);
    br_rpc_free_spare_batches(&rpc->spare_timer);
    uv_close((uv_handle_t *)&rpc->spare_timer, on_server_handle_closed);
    uv_close((uv_handle_t *)&rpc->slice_timer, on_server_handle_closed);
    uv_close((uv_handle_t *)&rpc->turn_timer, on_server_handle_closed);
    uv_close((uv_handle_t *)&rpc->flusher, on_server_handle_closed);
    uv_close((uv_handle_t *)&rpc->early_flusher, on_server_handle_closed);
    if (rpc->options.bind.size != 0)
        br_uv_listener_close(&rpc->listener, on_server_handle_closed);
}

struct bruit_addr br_rpc_bound(const struct br_rpc *rpc)
{
    union br_sockaddr name = {.any.sa_family = AF_UNSPEC};
    struct bruit_addr addr;
    (void)getsockname(rpc->listener.fd, &name.any, &(socklen_t){sizeof name});
    (void)br_sockaddr_read(&addr, &name); /* leaves the address empty after a failure */
    return addr;
}

void br_rpc_stats_get(const struct br_rpc *rpc, struct br_rpc_stats *out)
{
    *out = rpc->stats;
}
