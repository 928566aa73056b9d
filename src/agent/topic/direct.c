/*
 * Direct messages for the agent's clients: `direct-send`, `direct-receive`, `direct-respond`, and their routes.
 *
 * A message leaves the inbox only for a client that waits for it, so the sender's receipt is true. The inbox is open
 * while a client waits, and for some seconds after that, in which the client asks for the next message.
 */
#include "agent/api/command.h"
#include "agent/topic/feature.h"
#include "text/quote.h"

#include <stdlib.h>

#define DEFAULT_TIMEOUT (10 * BRUIT_SECOND)
#define INBOX_LINGER (10 * BRUIT_SECOND)
#define CALLS_MAX 4096

struct direct {
    struct br_calls senders; /* `id` is the request */
    struct br_calls receivers;
    uv_timer_t close_timer, resume_timer;
};

static const char *explain_failure(int error)
{
    switch (error) {
    case 0: return NULL;
    case BRUIT_EUNREACHABLE: return br_rpc_error_text(BR_RPC_DIRECT_UNREACHABLE);
    case BRUIT_EREFUSED: return br_rpc_error_text(BR_RPC_DIRECT_REFUSED);
    case BRUIT_ENOSYS: return br_rpc_error_text(BR_RPC_DIRECT_UNSUPPORTED);
    case BRUIT_EFULL: return br_rpc_error_text(BR_RPC_DIRECT_FULL);
    case BRUIT_ETOOBIG: return br_rpc_error_text(BR_RPC_DIRECT_TOO_BIG);
    case BRUIT_ECLOSED: return br_rpc_error_text(BR_RPC_DIRECT_STOPPING);
    case BRUIT_ETIMEOUT: return br_rpc_error_text(BR_RPC_DIRECT_TIMEOUT);
    case BRUIT_ERESET: return br_rpc_error_text(BR_RPC_DIRECT_RESET);
    default: return br_agent_strerror(error);
    }
}

static void write_empty_answer(struct br_blob *out)
{
    br_pack_map(out, NULL, 0);
}

/* ---- sending ---- */

struct send_args {
    struct bruit_bytes to, payload;
    uint64_t timeout;
    bool is_request;
};

static const struct br_mp_field send_fields[] = {
    BR_RPC_FIELD(send_args, to, "To", TEXT, 0),
    BR_RPC_FIELD(send_args, payload, "Payload", BYTES, 1),
    BR_RPC_FIELD(send_args, is_request, "Request", FLAG, 2),
    BR_RPC_FIELD(send_args, timeout, "Timeout", U64, 3),
};

static void cancel_send(struct br_agent *agent, struct br_call *call)
{
    if (agent->engine != NULL)
        (void)bruit_direct_cancel(agent->engine, (uint32_t)call->id, br_agent_now(agent)); /* it may have ended */
}

/* `direct-send`: {To, Payload, Request, Timeout} -> {Payload}, when the member has taken or answered it. */
static const char *execute_send(struct br_request *request)
{
    struct direct *direct = request->state;
    const struct send_args *args = request->args;
    uint32_t id;
    if (!br_calls_have_room(&direct->senders, request->client, CALLS_MAX))
        return explain_failure(BRUIT_EFULL);
    int error = (args->is_request ? bruit_direct_request : bruit_direct_send)(
        request->agent->engine, args->to, args->payload, args->timeout == 0 ? DEFAULT_TIMEOUT : args->timeout, &id,
        br_agent_now(request->agent));
    if (error == 0)
        (void)br_call_open(request, &direct->senders, BR_CALL_CONCURRENT, id); /* or the client is rejected */
    return explain_failure(error);
}

static void finish_send(struct direct *direct, const struct bruit_event *event)
{
    struct br_blob body = BR_BLOB_EMPTY, error = BR_BLOB_EMPTY;
    if (event->error == BRUIT_EREMOTE) {
        br_blob_text(&error, "That member answers with an error: ");
        br_quote(&error, br_bytes(event->data.data, event->data.size < 1024 ? event->data.size : 1024));
    }
    br_pack_map(&body, NULL, 1);
    br_rpc_write_bytes(&body, "Payload", event->data);
    br_call_finish(
        br_calls_find(&direct->senders, NULL, event->request),
        event->error == BRUIT_EREMOTE && !error.failed ? br_blob_string(&error) : explain_failure(event->error), &body);
    br_blob_release(&error);
}

/* ---- receiving ---- */

static void close_inbox(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    const struct direct *direct = br_feature_state(agent, &br_feature_direct);
    (void)bruit_direct_listen(agent->engine, direct->receivers.count > 0, br_agent_now(agent));
    br_agent_kick(agent);
}

static void linger(struct br_agent *agent, struct br_call *call)
{
    struct direct *direct = br_feature_state(agent, &br_feature_direct);
    (void)call;
    br_agent_start_timer(agent, &direct->close_timer, close_inbox, INBOX_LINGER);
}

static void serve_receivers(struct br_agent *agent, struct direct *direct)
{
    struct bruit_direct_message message;
    for (struct br_call *call = direct->receivers.first, *next; call != NULL; call = next) {
        struct br_blob body = BR_BLOB_EMPTY;
        next = call->next;
        if (!br_call_is_writable(call))
            continue;
        if (!bruit_direct_next(agent->engine, &message, br_agent_now(agent)))
            return;
        br_pack_map(&body, NULL, message.handle == 0 ? 2 : 3);
        br_pack_text(&body, "From", message.from);
        if (message.handle != 0)
            br_rpc_write_hex(&body, "Handle", message.handle);
        br_rpc_write_bytes(&body, "Payload", message.payload);
        linger(agent, call);
        br_call_finish(call, NULL, &body);
    }
}

static void on_resume_timer(uv_timer_t *timer)
{
    serve_receivers(timer->data, br_feature_state(timer->data, &br_feature_direct));
    br_agent_kick(timer->data);
}

static void resume_receivers(struct br_agent *agent, struct br_call *call)
{
    struct direct *direct = br_feature_state(agent, &br_feature_direct);
    (void)call;
    br_agent_ensure_timer(agent, &direct->resume_timer, on_resume_timer, 0);
}

/* `direct-receive`: -> {From, Handle, Payload}, when one has come. Only a request has a Handle. */
static const char *execute_receive(struct br_request *request)
{
    struct direct *direct = request->state;
    if (!br_calls_have_room(&direct->receivers, request->client, CALLS_MAX))
        return "Too many clients wait for a direct message";
    (void)bruit_direct_listen(request->agent->engine, true, br_agent_now(request->agent));
    resume_receivers(request->agent, br_call_open(request, &direct->receivers, BR_CALL_CONCURRENT, 0));
    return NULL;
}

struct respond_args {
    struct bruit_bytes handle, payload;
    bool is_error;
};

static const struct br_mp_field respond_fields[] = {
    BR_RPC_FIELD(respond_args, handle, "Handle", TEXT, 0),
    BR_RPC_FIELD(respond_args, payload, "Payload", BYTES, 1),
    BR_RPC_FIELD(respond_args, is_error, "Error", FLAG, 2),
};

/* `direct-respond`: {Handle, Payload, Error} -> nothing. */
static const char *execute_respond(struct br_request *request)
{
    const struct respond_args *args = request->args;
    char digits[18];
    (void)snprintf(digits, sizeof digits, "%.*s", BR_PRINT_BYTES(args->handle));
    if (args->handle.size != 16 || strspn(digits, "0123456789abcdef") != 16)
        return "Invalid handle: give the Handle of a request that this agent has received";
    int error = (args->is_error ? bruit_direct_fail : bruit_direct_respond)(
        request->agent->engine, strtoull(digits, NULL, 16), args->payload, br_agent_now(request->agent));
    return error == BRUIT_ERESET ? "Not delivered: the sender no longer waits" : explain_failure(error);
}

static void on_direct_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_DIRECT)
        serve_receivers(agent, br_feature_state(agent, &br_feature_direct));
    else if (event->type == BRUIT_EVENT_DIRECT_DONE)
        finish_send(br_feature_state(agent, &br_feature_direct), event);
}

/* ---- HTTP ---- */

static void write_nothing_came(struct br_http_request *request)
{
    br_json_printf(&request->json, NULL, "null");
}

enum variant { SEND, RECEIVE, RESPOND };

static void serve_direct(struct br_http_request *request)
{
    static const struct br_api_field send[] = {{"name", "To", BR_API_NAME, NULL},
                                               {NULL, "Payload", BR_API_BODY, NULL},
                                               {"request", "Request", BR_API_FLAG, "false"},
                                               {"timeout", "Timeout", BR_API_DURATION, "0"},
                                               {0}};
    static const struct br_api_field respond[] = {{"handle", "Handle", BR_API_NAME, NULL},
                                                  {NULL, "Payload", BR_API_BODY, NULL},
                                                  {"error", "Error", BR_API_FLAG, "false"},
                                                  {0}};
    static const struct br_api_field none[] = {{0}};
    static const struct br_api_command served[] = {
        [SEND] = {"direct-send", 502, send, .timeout = 0},
        [RECEIVE] = {"direct-receive", 503, none, .timeout = 50 * BRUIT_SECOND, .on_timeout = write_nothing_came},
        [RESPOND] = {"direct-respond", 400, respond, .timeout = 0},
    };
    br_api_serve_command(request, &served[request->route->variant]);
}

#define ROUTE(name, which, names)           \
    {.path = "/v1/bruit/direct/" name,      \
     .handle = serve_direct,                \
     .methods = BR_HTTP_PUT | BR_HTTP_POST, \
     .variant = (which),                    \
     .is_long_poll = (which) == RECEIVE,    \
     .body_max = BRUIT_DIRECT_SIZE_MAX,     \
     .params = (names),                     \
     .takes_body = (which) != RECEIVE}

static const struct br_http_route routes[] = {
    ROUTE("send/*", SEND, "name|request|timeout"),
    ROUTE("receive", RECEIVE, NULL),
    ROUTE("respond/*", RESPOND, "handle|error"),
    {0},
};

static const struct br_rpc_command commands[] = {
    {"direct-send", execute_send, BR_RPC_BODY(send_fields), .write_error_body = write_empty_answer,
     .cancel = cancel_send, .body_max = BRUIT_DIRECT_SIZE_MAX},
    {"direct-receive", execute_receive, BR_RPC_NO_BODY, .write_error_body = write_empty_answer, .cancel = linger,
     .resume = resume_receivers},
    {"direct-respond", execute_respond, BR_RPC_BODY(respond_fields), .body_max = BRUIT_DIRECT_SIZE_MAX},
    {0},
};

const struct br_feature br_feature_direct = {
    .state_size = sizeof(struct direct),
    .module = &bruit_direct_module,
    .commands = commands,
    .routes = routes,
    .engine_event = on_direct_event,
};
