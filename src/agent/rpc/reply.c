/* An RPC connection as the caller of commands; see caller.h. */
#include "agent/rpc/client.h"

#include "driver/uv/sock.h"

#include <stdlib.h>

/* The bytes of a filter that count as held for its client. The number of streams bounds the short ones. */
static size_t filter_cost(const struct br_call *call)
{
    return call->filter.size > 256 ? call->filter.capacity : 0;
}

static void on_call_opened(struct br_call *call)
{
    struct br_client *client = BR_CLIENT_OF(call->client);
    BR_ASSERT(client->blocking_call == NULL);
    if (call->kind == BR_CALL_BLOCKING)
        client->blocking_call = call;
    else if (call->kind == BR_CALL_STREAM)
        br_client_answer(client, NULL, call->seq, NULL, NULL);
    if (!br_client_account(client, 0, filter_cost(call)))
        br_client_reject_oversized(client, "the filters of all clients take too much memory");
}

static void answer_call(struct br_call *call, const char *error, struct br_blob *body)
{
    br_client_answer(BR_CLIENT_OF(call->client), call->command, call->seq, error, body);
}

static void on_call_closed(struct br_call *call)
{
    struct br_client *client = BR_CLIENT_OF(call->client);
    (void)br_client_account(client, filter_cost(call), 0);
    br_blob_release(&call->filter);
    if (client->blocking_call == call) {
        client->blocking_call = NULL;
        br_client_unblock(client);
    }
    if (call->queued == 0)
        free(call);
}

/* As in Serf, the connection ends without an answer. */
static void reject_client(struct br_caller *caller, enum br_rejection rejection, const char *reason)
{
    struct br_client *client = BR_CLIENT_OF(caller);
    if (rejection == BR_REJECT_TOO_BIG)
        br_client_reject_oversized(client, reason);
    else
        br_client_close(client);
    if (rejection == BR_REJECT_INVALID)
        br_client_log_refusal(client, reason);
}

static void postpone_command(struct br_request *request, bruit_time patience)
{
    struct br_client *client = BR_CLIENT_OF(request->client);
    bruit_time now = uv_hrtime();
    if (client->postponed_at == 0)
        client->postponed_at = now;
    client->is_postponed = request->is_postponed = now - client->postponed_at < patience;
}

static int descriptor_of_client(const struct br_caller *caller)
{
    uv_os_fd_t fd;
    return uv_fileno((uv_handle_t *)&BR_CLIENT_OF(caller)->tcp, &fd) == 0 ? fd : -1;
}

static void watch_client_closely(struct br_caller *caller)
{
    int fd = descriptor_of_client(caller);
    if (fd >= 0)
        br_socket_watch_closely(fd);
}

const struct br_caller_ops br_client_ops = {
    .opened = on_call_opened,
    .answer = answer_call,
    .send = br_client_send_record,
    .is_writable = br_client_is_writable,
    .closed = on_call_closed,
    .reject = reject_client,
    .descriptor = descriptor_of_client,
    .postpone = postpone_command,
    .watch_closely = watch_client_closely,
};
