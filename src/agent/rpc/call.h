/*
 * Calls: requests that stay open after their command has returned, for a later answer or for a stream of records.
 *
 * A call is in two lists, its feature's and its client's (caller.h). When a client goes or the agent stops, its server
 * closes the calls, so features need no cleanup. Sending never closes a call and never executes a command, so a feature
 * may send while it walks its list.
 */
#ifndef BR_AGENT_RPC_CALL_H
#define BR_AGENT_RPC_CALL_H

#include "agent/rpc/error.h"
#include "agent/rpc/request.h"
#include "base/list.h"

/* Maximum number of event streams of one client, and of its watches. */
#define BR_RPC_STREAMS_MAX 64

enum br_call_kind {
    BR_CALL_BLOCKING,   /* answered later; the client's next commands wait, as in Serf */
    BR_CALL_CONCURRENT, /* answered later; the client's next commands execute meanwhile */
    BR_CALL_STREAM,     /* answered when it is opened; records follow */
};

/* A feature's open calls, oldest first. All zero is the empty list. */
struct br_calls {
    struct br_call *first, *last;
    size_t count;
};

struct br_call {
    struct br_call *next, *previous;
    struct br_calls *list; /* NULL: closed, and freed once its queued records are written */
    struct br_list client_link;
    struct br_caller *client;
    const struct br_rpc_command *command;
    size_t group;
    enum br_call_kind kind;
    uint32_t queued; /* records that the kernel has not taken yet */
    uint64_t seq;

    /* The rest belongs to the feature. */
    uint64_t id; /* usually the engine's number for the request */
    uint64_t value, second_value;
    struct br_blob filter; /* set by br_call_open_filtered(); read only */
};

/* Appends a call for `request` to `list`. Without memory it rejects the client and returns NULL. */
struct br_call *br_call_open(struct br_request *request, struct br_calls *list, enum br_call_kind kind, uint64_t id);

/* The same for a stream with a copy of `filter`. Its id is its sequence number. */
struct br_call *br_call_open_filtered(struct br_request *request, struct br_calls *list, struct bruit_bytes filter);

/* Sends the answer, or a stream's last record, and closes the call. Releases `body`. Each argument may be NULL. */
void br_call_finish(struct br_call *call, const char *error, struct br_blob *body);

/* Calls the `cancel` hook, which the command must have, and closes the call. Its queued records are still sent. */
void br_call_cancel(struct br_call *call);

/* Closes a call without a message to its client. NULL is allowed. */
void br_call_close(struct br_call *call);

/* Sends a record of a stream. If the client is too far behind, the record is dropped, counted and logged. */
void br_call_send(struct br_call *call, const struct br_blob *body);

/* A record for many streams. Those that must queue it share one copy. Start with all zero. */
struct br_record {
    struct br_blob body;
    bool is_essential; /* it may use a reserve of the queue, so that a flood of other records cannot displace it */
    struct br_shared_body *shared;
};

/* Like br_call_send(). The body must not change until br_record_release(), which leaves the record empty. */
void br_call_send_shared(struct br_call *call, struct br_record *record);
void br_record_release(struct br_record *record);

/* Whether a record would go straight to the kernel. If not, a feature that can defer should wait for `resume`. */
bool br_call_is_writable(const struct br_call *call);

/* The state of a command group for one client: `size` zeroed bytes, freed with the client. NULL without memory. */
void *br_client_feature_state(struct br_caller *client, size_t group, size_t size);

/* The oldest call with this id, of `client` or, if that is NULL, of any client. NULL if there is none. */
struct br_call *br_calls_find(const struct br_calls *list, const struct br_caller *client, uint64_t id);

/* The number of calls in `list` that belong to `client`. */
size_t br_calls_count(const struct br_calls *list, const struct br_caller *client);

/* Whether `client` may open another of at most `max` calls. It must leave as many places free as it uses itself. */
bool br_calls_have_room(const struct br_calls *list, const struct br_caller *client, size_t max);

/* The token of the request's client. */
const struct br_token *br_request_token(const struct br_request *request);

/* Names that token and the client's address for the log. The text lives until the end of the enclosing block. */
#define BR_WHO_MAX 160
#define BR_REQUEST_WHO(request) br_request_who(request, (char[BR_WHO_MAX]){0})
const char *br_request_who(const struct br_request *request, char out[BR_WHO_MAX]);

/*
 * Whether the client may see and change the gossip keys: it has a write token without scopes, or no token is asked of
 * it and it could read the agent's files. If not, request->why says what to do.
 */
bool br_request_may_use_keyring(struct br_request *request);

/* How that refusal begins. */
#define BR_KEYRING_DENIED \
    BR_DENIED "the keyring needs a write token without scopes, or a local client that is root or the agent's user. "

/* Executes a client's command that its rule allows, and tells access->audit. Returns what `execute` returns. */
const char *br_request_execute(struct br_request *request, const struct br_access *access);

/* Logs the refusal that is in request->why, and returns it. */
const char *br_request_deny(struct br_request *request, struct br_access *access);

enum br_rejection { BR_REJECT_NO_MEMORY, BR_REJECT_TOO_BIG, BR_REJECT_INVALID };

/* Ends the client's connection or request, and discards the answer. Its calls stay valid until the loop turns. */
void br_caller_reject(struct br_caller *caller, enum br_rejection rejection, const char *reason);

/*
 * In a command that has changed nothing: the RPC server discards its answer, and executes it again after each
 * br_rpc_resume_postponed(). The client's later commands wait. Does nothing once the command has waited `patience`,
 * and nothing over HTTP, where the route waits before it calls the command.
 */
void br_request_postpone(struct br_request *request, bruit_time patience);

#endif
