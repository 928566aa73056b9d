/* Requests that stay open; see call.h. */
#include "agent/rpc/client.h"

#include <stdlib.h>

struct br_call *br_call_open(struct br_request *request, struct br_calls *list, enum br_call_kind kind,
                             uint64_t id)
{
    struct br_client *client = request->client;
    BR_ASSERT(!request->has_call);
    BR_ASSERT(client->blocking_call == NULL);
    struct br_call *call = malloc(sizeof *call);
    if (call == NULL) {
        br_client_close(client);
        return NULL;
    }
    *call = (struct br_call){.previous = list->last, .list = list, .client = client, .kind = kind, .id = id};
    call->command = request->command;
    call->group = request->group;
    call->seq = request->seq;
    *(list->last == NULL ? &list->first : &list->last->next) = call;
    list->last = call;
    list->count++;
    br_list_push_back(&client->calls, &call->client_link);
    request->has_call = true;
    if (kind == BR_CALL_BLOCKING)
        client->blocking_call = call;
    else if (kind == BR_CALL_STREAM)
        br_client_answer(client, NULL, call->seq, NULL, NULL);
    return call;
}

/* The bytes of a filter that count as held for its client. The number of streams bounds the short ones. */
static size_t filter_cost(const struct br_call *call)
{
    return call->filter.size > 256 ? call->filter.capacity : 0;
}

struct br_call *br_call_open_filtered(struct br_request *request, struct br_calls *list,
                                      struct bruit_bytes filter)
{
    struct br_call *call = br_call_open(request, list, BR_CALL_STREAM, request->seq);
    if (call == NULL)
        return NULL;
    br_blob_add(&call->filter, filter);
    if (!br_client_account(call->client, 0, filter_cost(call)) || call->filter.failed)
        br_client_reject_oversized(call->client, "the filters of all clients take too much memory");
    return call;
}

void br_call_finish(struct br_call *call, const char *error, struct br_blob *body)
{
    if (call != NULL)
        br_client_answer(call->client, call->command, call->seq, error, body);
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
    (void)br_client_account(call->client, filter_cost(call), 0);
    br_blob_release(&call->filter);
    if (call->client->blocking_call == call) {
        call->client->blocking_call = NULL;
        br_client_unblock(call->client);
    }
    if (call->queued == 0)
        free(call);
}

void br_client_cancel_calls(struct br_client *client, const char *error)
{
    BR_LIST_EACH_SAFE(link, &client->calls)
    {
        struct br_call *call = BR_LIST_OF(link, struct br_call, client_link);
        if (call->command->cancel != NULL)
            call->command->cancel(client->rpc->options.agent, call);
        if (error != NULL && call->kind != BR_CALL_STREAM)
            br_call_finish(call, error, NULL);
        else
            br_call_close(call);
    }
    BR_ASSERT(client->blocking_call == NULL);
}

void *br_client_feature_state(struct br_client *client, size_t group, size_t size)
{
    BR_ASSERT(group < client->rpc->options.table.count);
    if (client->feature_states[group] == NULL)
        client->feature_states[group] = calloc(1, size);
    return client->feature_states[group];
}

struct br_call *br_calls_find(const struct br_calls *list, const struct br_client *client, uint64_t id)
{
    struct br_call *call = list->first;
    while (call != NULL && (call->id != id || (client != NULL && call->client != client)))
        call = call->next;
    return call;
}

size_t br_calls_count(const struct br_calls *list, const struct br_client *client)
{
    size_t count = 0;
    for (const struct br_call *call = list->first; call != NULL; call = call->next)
        count += call->client == client;
    BR_ASSERT(count <= list->count);
    return count;
}

bool br_calls_have_room(const struct br_calls *list, const struct br_client *client, size_t max)
{
    size_t all = list->count + 1;
    return 2 * all <= max || br_calls_count(list, client) + 1 + all <= max;
}
