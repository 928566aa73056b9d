/*
 * The caller of a command: the side that takes its replies (docs/internals/decisions/0050-one-way-in.md).
 *
 * An RPC connection is a caller (client.h), and so is an HTTP request (agent/api/reply.c). Commands use the functions
 * of call.h, and never see which one they have.
 */
#ifndef BR_AGENT_RPC_CALLER_H
#define BR_AGENT_RPC_CALLER_H

#include "agent/rpc/call.h"

/* None of these executes a command, closes a call or frees the caller. */
struct br_caller_ops {
    void (*opened)(struct br_call *call);
    void (*answer)(struct br_call *call, const char *error, struct br_blob *body); /* releases `body` */
    void (*send)(struct br_call *call, struct br_record *record);
    bool (*is_writable)(const struct br_call *call);
    void (*closed)(struct br_call *call); /* frees the call, now or after its queued records */
    void (*reject)(struct br_caller *caller, enum br_rejection rejection, const char *reason);
    int (*descriptor)(const struct br_caller *caller);                 /* of its connection, or -1 */
    void (*postpone)(struct br_request *request, bruit_time patience); /* optional */
    void (*watch_closely)(struct br_caller *caller);                   /* optional */
};

struct br_caller {
    const struct br_caller_ops *ops;
    struct br_agent *agent;
    /* NULL before a client has shown one. An HTTP request has it only while its command executes. */
    const struct br_token *token;
    struct br_sha256 login; /* the hash of the secret with which an RPC client got `token` */
    char peer[BRUIT_ADDR_TEXT_MAX];
    bool is_expelled;      /* a reload has taken its token or a scope; it may come back with another token */
    bool only_reads;       /* the caller acts for an HTTP client that may not write, despite `token` */
    uint64_t deleted_keys; /* for the log */
    struct br_list calls;
    void *feature_states[BR_RPC_GROUPS_MAX];
};

void br_caller_init(struct br_caller *caller, const struct br_caller_ops *ops, struct br_agent *agent);

/* Whether the caller may change everything, and so may see the secrets in settings. NULL may not. */
static inline bool br_caller_writes_all(const struct br_caller *caller)
{
    return caller != NULL && caller->token != NULL && caller->token->writes_all && !caller->only_reads;
}

/* Logs how many keys the caller has deleted so far. */
void br_caller_log_deletes(const struct br_caller *caller, struct br_log *log);

/* Cancels the open calls, and frees the states of the features. */
void br_caller_fini(struct br_caller *caller);

/* Closes all calls of a caller. Unanswered ones get `error`, unless that is NULL. */
void br_caller_cancel_calls(struct br_caller *caller, const char *error);

/* For a caller whose life means something: its calls are cancelled within seconds if its host falls silent. */
void br_caller_watch_closely(struct br_caller *caller);

/* The caller has taken all its output: calls the `resume` hooks of its streams. */
void br_caller_resume_calls(struct br_caller *caller);

#endif
