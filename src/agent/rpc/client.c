/*
 * The connection of one RPC client: its state, its input, and its share of the loop's time.
 *
 *     from       to         when
 *     READING    BLOCKED    a command opened a blocking call or is postponed, or the output is full
 *     READING    QUEUED     the commands of all clients have used up this turn of the loop
 *     READING    DRAINING   a request was refused for good
 *     BLOCKED    QUEUED     the obstacle is gone, and input is buffered
 *     BLOCKED    READING    the obstacle is gone, and no input is buffered
 *     QUEUED     READING    the client's turn has come
 *     any        CLOSED     the connection ended or failed, the client broke a limit, or the agent stops
 *
 * The socket is read only in READING and DRAINING, so TCP slows down a client that sends too fast.
 */
#include "agent/rpc/client.h"

#include "codec/addr.h"
#include "driver/uv/sock.h"

#include <stdlib.h>
#include <unistd.h>

#define TO(state) (1u << BR_CLIENT_##state)

static const unsigned transitions[BR_CLIENT_CLOSED + 1] = {
    [BR_CLIENT_READING] = TO(BLOCKED) | TO(QUEUED) | TO(DRAINING) | TO(CLOSED),
    [BR_CLIENT_BLOCKED] = TO(QUEUED) | TO(READING) | TO(CLOSED),
    [BR_CLIENT_QUEUED] = TO(READING) | TO(CLOSED),
    [BR_CLIENT_DRAINING] = TO(CLOSED),
};

/* Bytes of one read. A command has a few hundred. A client that sent more at once is likely to do so again. */
#define READ_SIZE 2048
#define LARGE_READ_SIZE 32768

/* The socket's send buffer, which the kernel doubles. By default it grows to megabytes that no limit here counts. */
#define KERNEL_BUFFER (128 << 10)

/* A payload that is too large is read up to this size, because most clients read the refusal only after sending. */
#define OVERSIZED_MAX ((size_t)1 << 30)

/* Time for the commands of all clients in one turn of the loop: far below the 500 ms in which a probe needs its ack. */
#define TURN_BUDGET (20 * BRUIT_MILLISECOND)

static void on_allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *out);
static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer);
static void on_turn_timer(uv_timer_t *timer);

/* Makes a transition, and keeps the socket and the turn queue in step with the state. */
static void set_client_state(struct br_client *client, enum br_client_state state)
{
    BR_ASSERT((transitions[client->state] & 1u << state) != 0);
    client->state = state;
    br_list_remove(&client->turn_link);
    if (state == BR_CLIENT_READING)
        (void)uv_read_start((uv_stream_t *)&client->tcp, on_allocate, on_read);
    else if (state != BR_CLIENT_DRAINING)
        (void)uv_read_stop((uv_stream_t *)&client->tcp);
    if (state != BR_CLIENT_QUEUED)
        return;
    br_list_push_back(&client->rpc->turn_queue, &client->turn_link);
    if (!uv_is_active((uv_handle_t *)&client->rpc->turn_timer))
        (void)uv_timer_start(&client->rpc->turn_timer, on_turn_timer, 1, 1);
}

struct br_client *br_client_new(struct br_rpc *rpc, int fd, const struct bruit_addr *peer, bool is_surplus)
{
    struct br_client *client = calloc(1, sizeof *client);
    if (client == NULL || uv_tcp_init(rpc->turn_timer.loop, &client->tcp) != 0) {
        free(client);
        return NULL;
    }
    client->tcp.data = client;
    client->rpc = rpc;
    br_rpc_decoder_init(&client->decoder, &rpc->options.table);
    br_list_init(&client->turn_link);
    br_list_init(&client->flush_link);
    br_caller_init(&client->caller, &br_client_ops, rpc->options.agent);
    client->caller.token = rpc->options.needs_token ? NULL : &br_token_unasked;
    br_list_push_back(&rpc->clients, &client->link);
    client->is_surplus = is_surplus;
    *(is_surplus ? &rpc->surplus_count : &rpc->stats.clients) += 1;
    rpc->handle_count++;
    if (uv_tcp_open(&client->tcp, fd) != 0) {
        br_client_close(client);
        return NULL;
    }
    (void)uv_tcp_nodelay(&client->tcp, 1);
    (void)uv_send_buffer_size((uv_handle_t *)&client->tcp, &(int){KERNEL_BUFFER});
    (void)uv_read_start((uv_stream_t *)&client->tcp, on_allocate, on_read);
    if (peer->size != 0)
        br_addr_format(peer, client->caller.peer);
    else
        (void)snprintf(client->caller.peer, sizeof client->caller.peer, "local");
    if (is_surplus)
        return client;
    rpc->stats.accepted++;
    br_log(rpc->options.log, BRUIT_TRACE_DEBUG, "agent.ipc", "Accepted client: %s", client->caller.peer);
    return client;
}

/*
 * Frees a client. Its calls are cancelled only here, because a line of the engine's trace can close a client that
 * monitors the log, and the engine takes no request in the middle of its work.
 */
static void on_client_closed(uv_handle_t *handle)
{
    struct br_client *client = handle->data;
    br_caller_fini(&client->caller);
    br_list_remove(&client->link);
    (void)br_client_account(client, client->input_held, 0);
    BR_ASSERT(client->held == 0);
    br_blob_release(&client->input);
    br_rpc_release(client->rpc);
    free(client);
}

void br_client_close(struct br_client *client)
{
    br_client_flush(client);
    if (client->state == BR_CLIENT_CLOSED)
        return;
    set_client_state(client, BR_CLIENT_CLOSED);
    br_client_flush(client); /* discards what the first flush has logged to a monitor */
    *(client->is_surplus ? &client->rpc->surplus_count : &client->rpc->stats.clients) -= 1;
    br_client_report_drops(client, "is gone");
    if (client->caller.deleted_keys > 1)
        br_caller_log_deletes(&client->caller, client->rpc->options.log);
    uv_close((uv_handle_t *)&client->tcp, on_client_closed);
}

void br_client_cut_off(struct br_client *client, uint64_t *counter, const char *reason)
{
    if (client->state == BR_CLIENT_CLOSED)
        return;
    (*counter)++;
    br_client_close(client); /* first, because the client may monitor the log */
    br_log(client->rpc->options.log, BRUIT_TRACE_ERROR, "agent.ipc", "Closed client %s: %s", client->caller.peer,
           reason);
}

void br_client_log_refusal(const struct br_client *client, const char *reason)
{
    br_log(client->rpc->options.log, BRUIT_TRACE_ERROR, "agent.ipc", "Failed to evaluate request: %s", reason);
}

void br_client_reject_oversized(struct br_client *client, const char *reason)
{
    br_client_cut_off(client, &client->rpc->stats.cut_too_big, reason);
}

/* Our half of a draining connection has ended. After a success, on_read() waits for the end of the client's half. */
static void on_shutdown(uv_shutdown_t *request, int status)
{
    if (status != 0)
        br_client_close(request->handle->data);
}

void br_client_drain(struct br_client *client)
{
    br_client_flush(client);
    if (client->state == BR_CLIENT_CLOSED)
        return;
    set_client_state(client, BR_CLIENT_DRAINING);
    br_caller_cancel_calls(&client->caller, NULL);
    if (uv_shutdown(&client->shutdown, (uv_stream_t *)&client->tcp, on_shutdown) != 0)
        br_client_close(client);
}

/* Whether the client's next command must wait for an answer, or for the client to read. */
static bool must_block(const struct br_client *client)
{
    return client->blocking_call != NULL || client->is_postponed || br_client_is_output_full(client);
}

void br_client_unblock(struct br_client *client)
{
    if (client->state == BR_CLIENT_BLOCKED && !must_block(client))
        set_client_state(client, client->input.size > 0 ? BR_CLIENT_QUEUED : BR_CLIENT_READING);
}

void br_rpc_resume_postponed(struct br_rpc *rpc)
{
    BR_LIST_EACH(link, &rpc->clients) {
        struct br_client *client = BR_LIST_OF(link, struct br_client, link);
        client->is_postponed = false;
        br_client_unblock(client);
    }
}

/* Whether this turn of the loop has time for another command. The loop's clock advances only between turns. */
static bool has_turn_budget(struct br_rpc *rpc)
{
    uint64_t now_ms = uv_now(rpc->turn_timer.loop);
    if (now_ms != rpc->turn_ms)
        rpc->turn_spent = 0;
    rpc->turn_ms = now_ms;
    return rpc->turn_spent < TURN_BUDGET;
}

static void refuse_payload(struct br_client *client, struct br_request *request)
{
    br_request_error(request, "The payload is too large: the limit is %zu bytes", client->decoder.command->body_max);
    client->rpc->stats.cut_too_big++;
    client->is_oversized = true;
    br_client_refuse(client, client->decoder.seq, request->why);
    br_client_log_refusal(client, request->why);
}

/* Executes the request at `*offset` of the input and moves the offset. Returns false without a complete request. */
static bool execute_next_request(struct br_client *client, size_t *offset)
{
    struct br_request request;
    size_t consumed;
    struct bruit_bytes unread = br_bytes(client->input.data + *offset, client->input.size - *offset);
    client->decoder.is_trusted = client->caller.token != NULL;
    struct br_rpc_decoder before = client->decoder;
    int result = br_rpc_decode(&client->decoder, unread, &consumed, &request);
    request.is_postponed = false;
    if (result != 0 || request.command == NULL || !request.command->is_batched)
        br_rpc_end_batch(client->rpc);
    if (client->state != BR_CLIENT_READING) /* an answer of that batch has closed it */
        result = BR_MP_MORE;
    if (result == 0)
        br_client_execute(client, &request);
    else if (result == BRUIT_ETOOBIG && client->decoder.expects_body && client->decoder.is_trusted &&
             client->decoder.command->body_max > 0)
        refuse_payload(client, &request);
    else if (result == BRUIT_ETOOBIG)
        br_client_reject_oversized(client, "a request larger than 1 MiB");
    else if (result != BR_MP_MORE)
        br_client_cut_off(client, &client->rpc->stats.cut_malformed,
                          client->decoder.expects_body
                              ? br_request_error(&request, "failed to decode a request: the body of '%s' is invalid",
                                                 client->decoder.command->name)
                              : "failed to decode a request");
    br_blob_release(&request.converted);
    if (request.is_postponed) { /* it stays in the input */
        client->decoder = before;
    } else {
        *offset += consumed;
        client->postponed_at = 0;
    }
    return result == 0;
}

/* Adds the time since `*start` to this turn. */
static void charge_turn(struct br_rpc *rpc, uint64_t *start)
{
    uint64_t now = uv_hrtime();
    rpc->turn_spent += now - *start;
    *start = now;
}

/* Executes buffered requests until none is complete or the client must wait, and keeps the rest of the input. */
static void process_input(struct br_client *client)
{
    size_t offset = 0;
    uint64_t start = uv_hrtime();
    BR_ASSERT(client->rpc->executing == NULL);
    client->rpc->executing = client;
    while (client->state == BR_CLIENT_READING) {
        if (must_block(client))
            set_client_state(client, BR_CLIENT_BLOCKED);
        else if (offset < client->input.size && !has_turn_budget(client->rpc))
            set_client_state(client, BR_CLIENT_QUEUED);
        else if (offset == client->input.size || !execute_next_request(client, &offset))
            break;
        if (client->rpc->batched == 0)
            charge_turn(client->rpc, &start);
    }
    br_rpc_end_batch(client->rpc);
    charge_turn(client->rpc, &start);
    client->rpc->executing = NULL;
    if (client->rpc->unflushed_count > 0 && client->state != BR_CLIENT_CLOSED)
        br_client_flush_later(client); /* readers get a message before its publisher gets the answer */
    else
        br_client_flush(client);
    BR_ASSERT(offset <= client->input.size);
    if (offset == client->input.size || client->state >= BR_CLIENT_DRAINING)
        br_blob_release(&client->input);
    else if (offset > 0)
        br_blob_consume(&client->input, offset);
    if (!br_client_account(client, client->input_held, client->input.capacity))
        br_client_reject_oversized(client, "the requests of all clients take too much memory");
    client->input_held = client->input.capacity;
}

/* Serves queued clients in order. A client that uses up the turn again goes to the back of the queue. */
static void on_turn_timer(uv_timer_t *timer)
{
    struct br_rpc *rpc = timer->data;
    while (!br_list_is_empty(&rpc->turn_queue) && has_turn_budget(rpc)) {
        struct br_client *client = BR_LIST_OF(rpc->turn_queue.next, struct br_client, turn_link);
        set_client_state(client, BR_CLIENT_READING);
        process_input(client);
    }
    if (br_list_is_empty(&rpc->turn_queue))
        (void)uv_timer_stop(timer);
}

/* Lets libuv read directly behind the buffered input. */
static void on_allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct br_client *client = handle->data;
    (void)suggested;
    unsigned size = client->last_read >= READ_SIZE ? LARGE_READ_SIZE : READ_SIZE;
    uint8_t *place = br_blob_reserve(&client->input, size);
    *out = uv_buf_init((char *)place, place == NULL ? 0 : size);
}

/* Takes new input. A draining client may finish the request that it is sending, but may not send for ever. */
static void on_read(uv_stream_t *stream, ssize_t size, const uv_buf_t *buffer)
{
    struct br_client *client = stream->data;
    (void)buffer;
    client->last_read = size > 0 ? (size_t)size : 0;
    *(client->state == BR_CLIENT_DRAINING ? &client->discarded : &client->input.size) += client->last_read;
    if (size < 0 || client->discarded > (client->is_oversized ? OVERSIZED_MAX : 2 * (size_t)BR_RPC_OBJECT_MAX))
        br_client_close(client);
    else
        process_input(client);
}
