/*
 * An HTTP request as the caller of one command (agent/rpc/caller.h).
 *
 * The request waits while the command's call is open. A client that goes away cancels the call.
 */
#include "agent/api/command.h"

#include "agent/rpc/caller.h"
#include "codec/addr.h"
#include "text/spelling.h"

#include <stdlib.h>

/* A smaller answer becomes JSON within half a millisecond. */
#define SLICED_SIZE_MIN 32768

struct http_caller {
    struct br_caller caller;
    struct br_http_request *request;
    const struct br_api_command *command;
    struct br_list waiting; /* only `request` */
    struct br_blob answer;  /* while it is converted in slices */
    struct br_api_conversion conversion;
};

#define HTTP_CALLER_OF(pointer) BR_LIST_OF(pointer, struct http_caller, caller)

/* The command has run by now, and 503 would promise that it has changed nothing. */
static void fail_for_memory(struct br_http_request *request)
{
    if (request->method == BR_HTTP_GET || request->method == BR_HTTP_HEAD)
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
    else
        br_http_fail(request, 500, "The agent has no memory for the answer: the request may have taken effect");
}

/* Writes the answer of the command, unless the request has failed already. */
static void write_answer(struct http_caller *http, const char *error, const struct br_blob *body)
{
    const struct br_api_command *command = http->command;
    struct br_http_request *request = http->request;
    struct br_reader r;
    if (request->status != 200)
        return;
    error = error != NULL && error[0] == 0 ? NULL : error;
    if (body->failed) {
        fail_for_memory(request);
    } else if (error != NULL && command->error_status != 0) {
        enum br_rpc_error code = br_rpc_error_parse(br_bytes_string(error));
        br_http_fail(request, br_rpc_error_status(code, command->error_status), "%s", BR_SPELLED(error));
    } else if (command->write_answer != NULL) {
        command->write_answer(request, error, br_blob_bytes(body));
    } else if (command->records == BR_API_NO_RECORDS && body->size == 0) {
        br_json_object(&request->json, NULL);
    } else if (command->records == BR_API_NO_RECORDS) {
        br_reader_init(&r, br_blob_bytes(body));
        br_api_write_json(&request->json, NULL, &r);
    }
}

static void on_http_call_opened(struct br_call *call)
{
    struct http_caller *http = HTTP_CALLER_OF(call->client);
    const struct br_api_command *command = http->command;
    BR_ASSERT((call->kind == BR_CALL_STREAM) == (command->records != BR_API_NO_RECORDS));
    if (command->records == BR_API_LINES)
        br_http_stream_text(http->request, &http->waiting);
    else
        br_http_suspend(http->request, &http->waiting, command->timeout, command->on_timeout);
    if (command->records == BR_API_COLLECTED) {
        br_json_object(&http->request->json, NULL);
        br_json_array(&http->request->json, "Answers");
    }
}

static void answer_http_call(struct br_call *call, const char *error, struct br_blob *body)
{
    struct http_caller *http = HTTP_CALLER_OF(call->client);
    if (!br_list_is_empty(&http->waiting)) /* else the request has timed out */
        write_answer(http, error, body);
    br_blob_release(body);
}

static void send_http_record(struct br_call *call, struct br_record *record)
{
    struct http_caller *http = HTTP_CALLER_OF(call->client);
    struct br_reader r;
    if (br_list_is_empty(&http->waiting))
        return;
    br_reader_init(&r, br_blob_bytes(&record->body));
    if (record->body.failed) /* the client must not miss a record unawares */
        br_caller_reject(call->client, BR_REJECT_NO_MEMORY, NULL);
    else if (http->command->write_record != NULL)
        http->command->write_record(http->request, br_blob_bytes(&record->body));
    else
        br_api_write_json(&http->request->json, NULL, &r);
}

static bool is_http_call_writable(const struct br_call *call)
{
    const struct http_caller *http = HTTP_CALLER_OF(call->client);
    return !br_list_is_empty(&http->waiting) && br_http_is_writable(http->request);
}

static void on_http_call_closed(struct br_call *call)
{
    br_http_finish(HTTP_CALLER_OF(call->client)->request);
    br_blob_release(&call->filter);
    free(call);
}

static void reject_http_caller(struct br_caller *caller, enum br_rejection rejection, const char *reason)
{
    struct br_http_request *request = HTTP_CALLER_OF(caller)->request;
    if (rejection == BR_REJECT_NO_MEMORY)
        fail_for_memory(request);
    else
        br_http_fail(request, rejection == BR_REJECT_TOO_BIG ? 413 : 400, "%s", reason);
    br_http_finish(request);
}

static int descriptor_of_http_caller(const struct br_caller *caller)
{
    return br_http_descriptor(HTTP_CALLER_OF(caller)->request);
}

static const struct br_caller_ops http_caller_ops = {
    .opened = on_http_call_opened,
    .answer = answer_http_call,
    .send = send_http_record,
    .is_writable = is_http_call_writable,
    .closed = on_http_call_closed,
    .reject = reject_http_caller,
    .descriptor = descriptor_of_http_caller,
};

static void resume_http_caller(struct br_http_request *request)
{
    br_caller_resume_calls(request->context);
}

static void free_http_caller(struct br_http_request *request)
{
    request->on_drained = NULL;
    br_caller_fini(request->context);
    br_blob_release(&HTTP_CALLER_OF(request->context)->answer);
    free(HTTP_CALLER_OF(request->context));
}

static bool convert_next_part(struct br_http_request *request)
{
    return br_api_convert_next(&HTTP_CALLER_OF(request->context)->conversion, &request->json);
}

/* JSON takes several times as long as the command itself. */
static bool needs_slices(const struct http_caller *http, const char *error, const struct br_blob *answer)
{
    return http->request->method == BR_HTTP_GET && http->request->status == 200 && error == NULL && !answer->failed &&
           answer->size >= SLICED_SIZE_MIN && http->command->write_answer == NULL;
}

void br_api_call(struct br_http_request *request, const struct br_api_command *command, struct bruit_bytes body)
{
    struct br_blob answer = BR_BLOB_EMPTY;
    struct br_request call = {.agent = request->agent, .out = &answer};
    if (!br_api_decode(&call, command->name, body)) {
        br_http_fail(request, 400, "A number in the query is too large");
        return;
    }
    struct http_caller *http = malloc(sizeof *http);
    if (http == NULL) {
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    *http = (struct http_caller){.request = request, .command = command};
    br_caller_init(&http->caller, &http_caller_ops, request->agent);
    br_list_init(&http->waiting);
    call.client = &http->caller;
    struct bruit_addr peer = br_http_peer(request);
    br_addr_format(&peer, http->caller.peer);
    http->caller.token = br_http_token(request); /* the rule of the route has admitted it */
    http->caller.only_reads = !br_http_takes_writes(request);
    const char *error = br_request_execute(&call, &request->agent->access);
    http->caller.token = NULL; /* a reload may free it */
    bool is_sliced = !call.has_call && needs_slices(http, error, &answer);
    if (!call.has_call && !is_sliced)
        write_answer(http, error, &answer);
    if (is_sliced)
        http->answer = answer;
    else
        br_blob_release(&answer);
    /* Only now, because a command that stops the agent closes the request. */
    request->context = &http->caller;
    request->on_close = free_http_caller;
    request->on_drained = resume_http_caller;
    if (call.has_call) /* the server does this only after a write */
        br_agent_kick(request->agent);
    if (is_sliced) {
        br_api_begin_conversion(&http->conversion, &request->json, br_blob_bytes(&http->answer));
        br_http_write_in_slices(request, convert_next_part);
    }
}
