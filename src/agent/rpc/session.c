/* Handshake, authentication and dispatch, checked in Serf's order (docs/spec/wire/serf-rpc.md section 2). */
#include "agent/rpc/client.h"

#include "agent/rpc/child.h"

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

static const struct br_token token_of_rpc_auth = {
    .reads_all = true, .writes_all = true, .name = "rpc_auth", .label = "the token of rpc_auth"};

/*
 * An agent that needs no token takes any, so that its clients can get theirs before it begins to ask. A token without
 * scopes beside http_token_file would get around http_writers and client certificates here, and read the gossip keys.
 */
static const struct br_token *find_hash(const struct br_rpc *rpc, struct br_sha256 hash)
{
    struct br_access *access = rpc->options.access;
    bool is_of_file = br_tokens_find_hash(&access->tokens, &hash) != NULL;
    const struct br_token *token = is_of_file || rpc->options.needs_token ? br_access_use(access, &hash) : NULL;
    struct br_sha256 auth = br_sha256_of(br_blob_bytes(&rpc->auth));
    if (rpc->auth.size > 0 && memcmp(&auth, &hash, sizeof hash) == 0)
        return br_access_is_removed(access, &hash) ? NULL : &token_of_rpc_auth;
    if (token != NULL && token->reads_all && rpc->options.are_tokens_for_http && access->tokens.count > 0)
        token = NULL;
    return token != NULL || rpc->options.needs_token ? token : &br_token_unasked;
}

static const struct br_token *find_token(const struct br_rpc *rpc, struct bruit_bytes secret)
{
    if (secret.size > 0 && (secret.size <= BR_TOKEN_SIZE_MAX || secret.size == rpc->auth.size))
        return find_hash(rpc, br_sha256_of(secret));
    return rpc->options.needs_token ? NULL : &br_token_unasked;
}

static bool allows_streams(const struct br_client *client, const struct br_token *token, char why[BR_WHY_MAX])
{
    BR_LIST_EACH(link, &client->caller.calls) {
        const struct br_call *call = BR_LIST_OF(link, struct br_call, client_link);
        /* The handler has found out which service it is, and has made that name the filter. */
        enum br_right right =
            call->command->rule.right == BR_WRITE_SOME_SERVICE ? BR_WRITE_SERVICE : call->command->rule.right;
        if (call->kind == BR_CALL_STREAM && !br_token_allows(token, right, br_blob_bytes(&call->filter), why))
            return false;
    }
    return true;
}

/* `auth`: gives the connection the rights of a token. A reload judges its streams by that token alone. */
static const char *execute_auth(struct br_request *request)
{
    const struct session_args *args = request->args;
    const struct br_client *client = BR_CLIENT_OF(request->client);
    const struct br_token *token = find_token(client->rpc, args->token);
    struct br_sha256 hash = br_sha256_of(args->token);
    bool is_unknown = token == NULL && args->token.size > 0; /* with an empty one, a command asks if it needs any */
    if (is_unknown && br_access_may_learn(client->rpc->options.access, &hash))
        return br_rpc_error_text(BR_RPC_TOKEN_TOO_EARLY);
    if (is_unknown)
        br_access_log_stranger(client->rpc->options.access, "RPC", client->caller.peer);
    if (token == NULL)
        return br_rpc_error_text(BR_RPC_WRONG_TOKEN);
    if (!allows_streams(client, token, request->why))
        return br_request_deny(request, client->rpc->options.access);
    request->client->token = token;
    request->client->login = hash;
    return NULL;
}

const struct br_rpc_command br_rpc_session_commands[] = {
    {"handshake", execute_handshake, BR_RPC_BODY(handshake_fields)},
    {"auth", execute_auth, BR_RPC_BODY(auth_fields)},
    {0},
};

static bool is_only_wrapper(const struct br_client *client)
{
    BR_LIST_EACH(link, &client->caller.calls) {
        if (!BR_LIST_OF(link, struct br_call, client_link)->command->is_for_wrapper)
            return false;
    }
    return !br_list_is_empty(&client->caller.calls);
}

/* A wrapper has the token of rpc_auth from a flag or a variable, so it could never come back with the new one. */
static void retire_client(struct br_client *client)
{
    if (client->caller.token != &br_token_retired)
        br_log(client->rpc->options.log, BRUIT_TRACE_WARN, "agent.ipc",
               "The \"bruit service run\" at %s has the former rpc_auth. It keeps its service, but cannot connect "
               "again: restart it with the new token",
               client->caller.peer);
    client->caller.token = &br_token_retired;
}

static void review_client(struct br_client *client)
{
    const struct br_token *old = client->caller.token;
    char why[BR_WHY_MAX];
    const struct br_token *token = old == &br_token_unasked ? find_token(client->rpc, br_bytes(NULL, 0))
                                                            : find_hash(client->rpc, client->caller.login);
    bool may_retire = (old == &token_of_rpc_auth || old == &br_token_retired) &&
                      !br_access_is_removed(client->rpc->options.access, &client->caller.login);
    if (token == NULL && may_retire && client->rpc->auth.size > 0 && is_only_wrapper(client)) {
        retire_client(client);
        return;
    }
    if (token == NULL)
        (void)snprintf(why, sizeof why, "%s was removed", old->label);
    if (client->state != BR_CLIENT_CLOSED && (token == NULL || !allows_streams(client, token, why))) {
        client->caller.is_expelled = true;
        br_client_close(client); /* first, because the client may monitor the log */
        br_log(client->rpc->options.log, BRUIT_TRACE_INFO, "agent.ipc", "Closed client %s: %s", client->caller.peer,
               why);
    }
    client->caller.token = token;
}

void br_rpc_review_clients(struct br_rpc *rpc, struct br_blob *auth)
{
    BR_ASSERT(auth == NULL || !auth->failed);
    if (auth != NULL) {
        br_blob_release(&rpc->auth);
        rpc->auth = *auth;
    }
    BR_LIST_EACH(link, &rpc->clients) {
        struct br_client *client = BR_LIST_OF(link, struct br_client, link);
        if (client->caller.token != NULL && client->caller.token != &br_token_of_child)
            review_client(client);
    }
}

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

/* Executes a command if allowed. The answer precedes the engine's output, which may cause records for this client. */
static void dispatch_request(struct br_client *client, struct br_request *request, bool needs_right)
{
    struct br_blob body = BR_BLOB_EMPTY;
    request->agent = client->rpc->options.agent;
    request->client = &client->caller;
    request->out = &body;
    request->has_call = false;
    if (needs_right && client->caller.token->grant_count > 0)
        (void)br_access_use(client->rpc->options.access, &client->caller.token->hash); /* for the time alone */
    bool is_allowed = !needs_right || br_token_allows(client->caller.token, request->command->rule.right,
                                                      br_request_name(request), request->why);
    struct br_access *access = client->rpc->options.access;
    const char *error = is_allowed ? br_request_execute(request, access) : br_request_deny(request, access);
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
    if (client->is_stranger) {
        br_client_refuse(client, request->seq, br_listener_refusal(BR_LISTENER_RPC));
    } else if (client->is_surplus) {
        size_t max = client->rpc->clients_at_refusal;
        br_request_error(request, "Too many clients: this agent serves %zu at once; close some%s", max,
                         max < BR_RPC_CLIENTS_MAX ? ", or raise its limit of open files (ulimit -Hn)" : "");
        br_client_refuse(client, request->seq, request->why);
    } else if (!client->decoder.has_handshake && !is_handshake) {
        br_client_refuse(client, request->seq, "Handshake required");
        br_client_log_refusal(client, "Handshake required");
    } else if (client->caller.token == NULL && !is_handshake && !is_auth) {
        br_client_answer(client, NULL, request->seq, br_rpc_error_text(BR_RPC_NO_TOKEN), NULL);
        br_log(client->rpc->options.log, BRUIT_TRACE_WARN, "agent.ipc", "Client sending commands before auth");
    } else if (request->command == NULL) {
        br_client_refuse(client, request->seq, br_rpc_error_text(BR_RPC_UNSUPPORTED));
        br_client_log_refusal(client, br_request_error(request, "command '%s' not recognized",
                                                       BR_ESCAPED(br_bytes_string(client->decoder.unknown_name))));
    } else {
        bool is_left_open = client->caller.token == &br_token_retired && request->command->is_for_wrapper;
        dispatch_request(client, request, !is_handshake && !is_auth && !is_left_open);
    }
}
