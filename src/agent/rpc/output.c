/*
 * Output to RPC clients, and the limits for clients that do not read it.
 *
 * Bytes go straight to the kernel; only the rest is queued. Answers are never dropped: the client's next commands
 * wait instead. Records of streams are dropped when too many are queued, and the log reports when that begins and
 * ends. A client that has lost records and then reads nothing for 30 s is disconnected.
 */
#include "agent/rpc/client.h"

#include <inttypes.h>
#include <stdlib.h>

/* Maximum number of queued records of one stream, as in Serf. */
#define RECORDS_MAX 512

/* With more queued bytes, a client's commands wait and its records are dropped. */
#define OUTPUT_FULL ((size_t)4 << 20)

/* The largest answer. A list of 65,536 members has about 20 MB. */
#define BODY_MAX ((size_t)64 << 20)

/* How long a client that has lost records may read nothing. Serf keeps such a client for ever. */
#define STALL_TIMEOUT_MS 30000

/* A client that falls behind again and again is logged once in this time. */
#define REPORT_INTERVAL_MS 10000

/* A message, or the part of one, that the kernel did not take at once. */
struct queued_write {
    uv_write_t request;
    struct br_call *stream; /* of a record; NULL for an answer */
    struct br_blob bytes;
};

static size_t queued_bytes(const struct br_client *client)
{
    return uv_stream_get_write_queue_size((const uv_stream_t *)&client->tcp);
}

bool br_client_is_output_full(const struct br_client *client)
{
    return queued_bytes(client) > OUTPUT_FULL;
}

bool br_call_is_writable(const struct br_call *call)
{
    return call->client->state < BR_CLIENT_DRAINING && call->queued == 0 && queued_bytes(call->client) == 0;
}

bool br_client_account(struct br_client *client, size_t old_size, size_t new_size)
{
    BR_ASSERT(old_size <= client->held);
    client->held = client->held - old_size + new_size;
    client->rpc->stats.held = client->rpc->stats.held - old_size + new_size;
    return new_size <= old_size || client->held + client->rpc->stats.held <= BR_RPC_HELD_MAX;
}

void br_client_report_drops(struct br_client *client, const char *occasion)
{
    uint64_t dropped = client->dropped;
    client->dropped = 0;
    if (dropped > 0)
        br_log(client->rpc->options.log, BRUIT_TRACE_WARN, "agent.ipc",
               "Client %s %s: %" PRIu64 " records were dropped", client->peer, occasion, dropped);
}

/* The client has read some output: it is not stalled, and its commands and deferred records may continue. */
static void resume_after_write(struct br_client *client)
{
    client->stalled_ms = uv_now(client->tcp.loop);
    br_client_unblock(client);
    if (queued_bytes(client) > 0)
        return;
    if (client->dropped > 0 && client->stalled_ms >= client->next_report_ms) {
        client->next_report_ms = client->stalled_ms + REPORT_INTERVAL_MS;
        br_client_report_drops(client, "reads again");
    }
    BR_LIST_EACH(link, &client->calls)
    {
        struct br_call *call = BR_LIST_OF(link, struct br_call, client_link);
        if (call->command->resume != NULL && br_call_is_writable(call))
            call->command->resume(client->rpc->options.agent, call);
    }
}

/* Frees a queued write that has completed or failed. */
static void on_written(uv_write_t *request, int status)
{
    struct queued_write *write = (struct queued_write *)request;
    struct br_client *client = request->data;
    if (write->stream != NULL && --write->stream->queued == 0 && write->stream->list == NULL)
        free(write->stream);
    (void)br_client_account(client, sizeof *write + write->bytes.capacity, 0);
    br_blob_release(&write->bytes);
    free(write);
    if (status != 0)
        br_client_close(client);
    else if (client->state != BR_CLIENT_CLOSED)
        resume_after_write(client);
}

/* Queues `bytes` and takes them over. Returns false if that takes too much memory. */
static bool queue_write(struct br_client *client, struct br_blob *bytes, struct br_call *stream)
{
    struct queued_write *write = malloc(sizeof *write);
    if (write == NULL)
        return false;
    br_blob_trim(bytes);
    *write = (struct queued_write){.request.data = client, .stream = stream, .bytes = *bytes};
    *bytes = BR_BLOB_EMPTY;
    if (stream != NULL)
        stream->queued++;
    bool fits = br_client_account(client, 0, sizeof *write + write->bytes.capacity);
    uv_buf_t buffer = uv_buf_init((char *)write->bytes.data, (unsigned)write->bytes.size);
    if (uv_write(&write->request, (uv_stream_t *)&client->tcp, &buffer, 1, on_written) != 0)
        on_written(&write->request, UV_EPIPE);
    return fits;
}

/* Sends a header and its body. `stream` is NULL for an answer. */
static void send_message(struct br_client *client, uint64_t seq, const char *error,
                         const struct br_blob *body, struct br_call *stream)
{
    struct br_blob bytes = BR_BLOB_EMPTY;
    uint64_t *cuts = &client->rpc->stats.cut_output;
    br_rpc_write_header(&bytes, seq, error);
    br_blob_add(&bytes, br_blob_bytes(body));
    if (bytes.failed || body->failed || body->size > BODY_MAX)
        br_client_cut_off(client, cuts, "an answer that is too large to hold");
    if (client->state < BR_CLIENT_DRAINING) {
        uv_buf_t buffer = uv_buf_init((char *)bytes.data, (unsigned)bytes.size);
        int written = uv_try_write((uv_stream_t *)&client->tcp, &buffer, 1);
        br_blob_consume(&bytes, written > 0 ? (size_t)written : 0);
        if (bytes.size > 0 && !queue_write(client, &bytes, stream))
            br_client_cut_off(client, cuts, "its unread output takes too much memory");
    }
    br_blob_release(&bytes);
}

void br_client_answer(struct br_client *client, const struct br_rpc_command *command, uint64_t seq,
                      const char *error, struct br_blob *body)
{
    struct br_blob empty = BR_BLOB_EMPTY;
    body = body == NULL ? &empty : body;
    if (body->size == 0 && command != NULL && command->write_error_body != NULL)
        command->write_error_body(body);
    send_message(client, seq, error == NULL ? "" : error, body, NULL);
    br_blob_release(body);
}

/* Counts a dropped record. Only the first is logged, because the log line is itself a record for a monitor. */
static void drop_record(struct br_client *client)
{
    struct br_rpc *rpc = client->rpc;
    rpc->stats.records_dropped++;
    if (client->dropped++ == 0) {
        client->stalled_ms = uv_now(client->tcp.loop);
        br_log(rpc->options.log, BRUIT_TRACE_WARN, "agent.ipc",
               "Dropping records for client %s: it does not read, and too many wait", client->peer);
    } else if (uv_now(client->tcp.loop) - client->stalled_ms > STALL_TIMEOUT_MS) {
        br_client_cut_off(client, &rpc->stats.cut_slow, "it lost records, and reads nothing");
    }
}

void br_call_send(struct br_call *call, const struct br_blob *body)
{
    struct br_client *client = call->client;
    BR_ASSERT(call->kind == BR_CALL_STREAM);
    BR_ASSERT(call->list != NULL);
    if (client->state >= BR_CLIENT_DRAINING)
        return;
    /* A client that keeps up loses nothing, however much the others hold. */
    bool is_memory_short = queued_bytes(client) > 0 && client->rpc->stats.held > BR_RPC_HELD_MAX / 2;
    if (call->queued >= RECORDS_MAX || br_client_is_output_full(client) || is_memory_short)
        drop_record(client);
    else
        send_message(client, call->seq, "", body, call);
}
