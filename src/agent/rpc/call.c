/* Requests that stay open; see call.h and caller.h. */
#include "agent/rpc/caller.h"

#include "agent/access/peer.h"
#include "base/check.h"

#include <inttypes.h>
#include <stdlib.h>

void br_caller_init(struct br_caller *caller, const struct br_caller_ops *ops, struct br_agent *agent)
{
    *caller = (struct br_caller){.ops = ops, .agent = agent};
    br_list_init(&caller->calls);
}

void br_caller_watch_closely(struct br_caller *caller)
{
    if (caller->ops->watch_closely != NULL)
        caller->ops->watch_closely(caller);
}

void br_caller_fini(struct br_caller *caller)
{
    br_caller_cancel_calls(caller, NULL);
    for (size_t i = 0; i < BR_RPC_GROUPS_MAX; i++)
        free(caller->feature_states[i]);
}

void br_caller_reject(struct br_caller *caller, enum br_rejection rejection, const char *reason)
{
    caller->ops->reject(caller, rejection, reason);
}

void br_caller_log_deletes(const struct br_caller *caller, struct br_log *log)
{
    br_log(log, BRUIT_TRACE_INFO, "agent", "Deleted %" PRIu64 " keys over one connection, by %s from %s",
           caller->deleted_keys, caller->token->label, caller->peer);
}

const struct br_token *br_request_token(const struct br_request *request)
{
    BR_ASSERT(request->client != NULL);
    BR_ASSERT(request->client->token != NULL);
    return request->client->token;
}

const char *br_request_who(const struct br_request *request, char out[BR_WHO_MAX])
{
    (void)snprintf(out, BR_WHO_MAX, "%s from %s", br_request_token(request)->label, request->client->peer);
    return out;
}

bool br_request_may_use_keyring(struct br_request *request)
{
    const struct br_token *token = br_request_token(request);
    if (token != &br_token_unasked)
        return br_token_allows(token, BR_WRITE_ALL, br_bytes(NULL, 0), request->why);
    enum br_peer_user user = br_peer_user_of(request->client->ops->descriptor(request->client));
    if (user != BR_PEER_OWNER)
        br_request_error(request, BR_KEYRING_DENIED "%s, or give the agent a token_file and send a token of it",
                         user == BR_PEER_OTHER ? "This client is another user: use sudo"
                                               : "The agent cannot tell the user of this client: run the command "
                                                 "on its Linux host or in its container");
    return user == BR_PEER_OWNER;
}

const char *br_request_execute(struct br_request *request, const struct br_access *access)
{
    if (access->audit == NULL || !br_right_writes(request->command->rule.right))
        return request->command->execute(request);
    access->audit->begin_command(request);
    const char *error = request->command->execute(request);
    access->audit->end(request->agent, error == NULL);
    return error;
}

const char *br_request_deny(struct br_request *request, struct br_access *access)
{
    br_access_log_refusal(access, request->command->name, request->client->peer, request->why);
    return request->why;
}

void br_request_postpone(struct br_request *request, bruit_time patience)
{
    if (request->client != NULL && request->client->ops->postpone != NULL)
        request->client->ops->postpone(request, patience);
}

static struct br_call *open_call(struct br_request *request, struct br_calls *list, enum br_call_kind kind, uint64_t id,
                                 struct bruit_bytes filter)
{
    struct br_caller *client = request->client;
    struct br_blob copy = BR_BLOB_EMPTY;
    BR_ASSERT(!request->has_call);
    if (filter.size > 0)
        br_blob_add(&copy, filter);
    struct br_call *call = copy.failed ? NULL : malloc(sizeof *call);
    if (call == NULL) {
        br_blob_release(&copy);
        br_caller_reject(client, BR_REJECT_NO_MEMORY, NULL);
        return NULL;
    }
    *call = (struct br_call){.previous = list->last, .list = list, .client = client, .kind = kind, .id = id};
    call->command = request->command;
    call->group = request->group;
    call->seq = request->seq;
    call->filter = copy;
    *(list->last == NULL ? &list->first : &list->last->next) = call;
    list->last = call;
    list->count++;
    br_list_push_back(&client->calls, &call->client_link);
    request->has_call = true;
    client->ops->opened(call);
    return call;
}

struct br_call *br_call_open(struct br_request *request, struct br_calls *list, enum br_call_kind kind, uint64_t id)
{
    return open_call(request, list, kind, id, br_bytes(NULL, 0));
}

struct br_call *br_call_open_filtered(struct br_request *request, struct br_calls *list, struct bruit_bytes filter)
{
    return open_call(request, list, BR_CALL_STREAM, request->seq, filter);
}

void br_call_finish(struct br_call *call, const char *error, struct br_blob *body)
{
    struct br_blob empty = BR_BLOB_EMPTY;
    if (call != NULL)
        call->client->ops->answer(call, error, body != NULL ? body : &empty);
    else if (body != NULL)
        br_blob_release(body);
    br_call_close(call);
}

void br_call_close(struct br_call *call)
{
    if (call == NULL)
        return;
    BR_ASSERT(call->list != NULL);
    BR_ASSERT(call->list->count > 0);
    *(call->previous == NULL ? &call->list->first : &call->previous->next) = call->next;
    *(call->next == NULL ? &call->list->last : &call->next->previous) = call->previous;
    call->list->count--;
    call->list = NULL;
    br_list_remove(&call->client_link);
    call->client->ops->closed(call);
}

void br_call_cancel(struct br_call *call)
{
    call->command->cancel(call->client->agent, call);
    br_call_close(call);
}

void br_call_send_shared(struct br_call *call, struct br_record *record)
{
    BR_ASSERT(call->kind == BR_CALL_STREAM);
    BR_ASSERT(call->list != NULL);
    call->client->ops->send(call, record);
}

bool br_call_is_writable(const struct br_call *call)
{
    return call->client->ops->is_writable(call);
}

void br_caller_resume_calls(struct br_caller *caller)
{
    BR_LIST_EACH_SAFE(link, &caller->calls) {
        struct br_call *call = BR_LIST_OF(link, struct br_call, client_link);
        if (call->command->resume != NULL && br_call_is_writable(call))
            call->command->resume(caller->agent, call);
    }
}

void br_caller_cancel_calls(struct br_caller *caller, const char *error)
{
    BR_LIST_EACH_SAFE(link, &caller->calls) {
        struct br_call *call = BR_LIST_OF(link, struct br_call, client_link);
        if (call->command->cancel != NULL)
            call->command->cancel(caller->agent, call);
        if (error != NULL && call->kind != BR_CALL_STREAM)
            br_call_finish(call, error, NULL);
        else
            br_call_close(call);
    }
}

void *br_client_feature_state(struct br_caller *client, size_t group, size_t size)
{
    BR_ASSERT(group < BR_RPC_GROUPS_MAX);
    if (client->feature_states[group] == NULL)
        client->feature_states[group] = calloc(1, size);
    return client->feature_states[group];
}

struct br_call *br_calls_find(const struct br_calls *list, const struct br_caller *client, uint64_t id)
{
    struct br_call *call = list->first;
    while (call != NULL && (call->id != id || (client != NULL && call->client != client)))
        call = call->next;
    return call;
}

size_t br_calls_count(const struct br_calls *list, const struct br_caller *client)
{
    size_t count = 0;
    BR_LIST_EACH(link, &client->calls) {
        count += BR_LIST_OF(link, struct br_call, client_link)->list == list;
    }
    BR_ASSERT(count <= list->count);
    return count;
}

bool br_calls_have_room(const struct br_calls *list, const struct br_caller *client, size_t max)
{
    size_t all = list->count + 1;
    return 2 * all <= max || br_calls_count(list, client) + 1 + all <= max;
}
