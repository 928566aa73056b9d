/* Handshake, authentication and dispatch, checked in Serf's order (docs/internals/wire/serf-rpc.md section 2). */
#include "agent/rpc/client.h"

/* Far below the limits of open writes and of queued events. */
#define BATCHED_MAX 64

struct session_args {
    int64_t version;
    struct bruit_bytes token;
};

static const struct br_mp_field handshake_fields[] = {BR_RPC_FIELD(session_args, version, "Version", I64, 0)};
static const struct br_mp_field auth_fields[] = {BR_RPC_FIELD(session_args, token, "AuthKey", TEXT, 0)};

/* `handshake`: agrees on the protocol version. It must be the first command of a connection. */
static const char *execute_handshake(struct br_request *request)
{
    const struct session_args *args = request->args;
    if (args->version != 1)
        return "Unsupported IPC version";
    if (BR_CLIENT_OF(request->client)->decoder.has_handshake)
        return "Handshake already performed";
    BR_CLIENT_OF(request->client)->decoder.has_handshake = true;
    return NULL;
}

/* `auth`: checks the token of -rpc-auth, in a time that does not reveal how much of it was right. */
static const char *execute_auth(struct br_request *request)
{
    const struct session_args *args = request->args;
    const char *auth = BR_CLIENT_OF(request->client)->rpc->options.auth;
    struct bruit_bytes wanted = br_bytes_string(auth == NULL ? "" : auth);
    unsigned difference = args->token.size != wanted.size;
    for (size_t i = 0; i < args->token.size && wanted.size > 0; i++)
        difference |= (unsigned)(args->token.data[i] ^ wanted.data[i % wanted.size]);
    if (difference != 0)
        return "Invalid authentication token";
    BR_CLIENT_OF(request->client)->is_authenticated = true;
    return NULL;
}

const struct br_rpc_command br_rpc_session_commands[] = {
    {"handshake", execute_handshake, BR_RPC_BODY(handshake_fields)},
    {"auth", execute_auth, BR_RPC_BODY(auth_fields)},
    {0},
};

void br_client_refuse(struct br_client *client, uint64_t seq, const char *error)
{
    br_client_answer(client, NULL, seq, error, NULL);
    br_client_drain(client);
}

void br_rpc_end_batch(struct br_rpc *rpc)
{
    if (rpc->batched == 0)
        return;
    rpc->batched = 0;
    rpc->options.after_command(rpc->options.agent);
}

/* Executes a permitted command. The answer precedes the engine's output, which may cause records for this client. */
static void dispatch_request(struct br_client *client, struct br_request *request)
{
    struct br_blob body = BR_BLOB_EMPTY;
    request->agent = client->rpc->options.agent;
    request->client = &client->caller;
    request->out = &body;
    request->has_call = false;
    const char *error = request->command->execute(request);
    BR_ASSERT(!request->has_call || error == NULL);
    BR_ASSERT(!request->is_postponed || error != NULL);
    if (error != NULL || request->has_call)
        br_blob_release(&body);
    if (!request->has_call && !request->is_postponed)
        br_client_answer(client, request->command, request->seq, error, &body);
    if (++client->rpc->batched == BATCHED_MAX || !request->command->is_batched)
        br_rpc_end_batch(client->rpc);
    request->out = NULL;
}

void br_client_execute(struct br_client *client, struct br_request *request)
{
    bool is_handshake = request->command != NULL && request->command->execute == execute_handshake;
    bool is_auth = request->command != NULL && request->command->execute == execute_auth;
    BR_ASSERT(client->state == BR_CLIENT_READING);
    client->rpc->stats.commands++;
    if (client->is_surplus) {
        size_t max = client->rpc->clients_at_refusal;
        br_request_error(request, "Too many clients: this agent serves %zu at once; close some%s", max,
                         max < BR_RPC_CLIENTS_MAX ? ", or raise its limit of open files (ulimit -Hn)" : "");
        br_client_refuse(client, request->seq, request->why);
    } else if (!client->decoder.has_handshake && !is_handshake) {
        br_client_refuse(client, request->seq, "Handshake required");
        br_client_log_refusal(client, "Handshake required");
    } else if (!client->is_authenticated && !is_handshake && !is_auth) {
        br_client_answer(client, NULL, request->seq, "Authentication required", NULL);
        br_log(client->rpc->options.log, BRUIT_TRACE_WARN, "agent.ipc",
               "Client sending commands before auth");
    } else if (request->command == NULL) {
        char name[BR_LOG_SHOWN_MAX];
        (void)br_log_shown(br_bytes_string(client->decoder.unknown_name), name);
        br_client_refuse(client, request->seq, "Unsupported command");
        br_client_log_refusal(client, br_request_error(request, "command '%s' not recognized", name));
    } else {
        dispatch_request(client, request);
    }
}
