/*
 * RPC commands, and the decoder of their requests (docs/spec/wire/serf-rpc.md sections 1 and 3).
 *
 * A client writes a header and, for some commands, a body, without lengths. So the decoder must find the end of each
 * MessagePack object in bytes that arrive in pieces of any size. It looks the command up in a table, whose row
 * describes the body. Serf's commands and bruit's own are rows of the same kind.
 */
#ifndef BR_AGENT_RPC_REQUEST_H
#define BR_AGENT_RPC_REQUEST_H

#include "agent/access/rights.h"
#include "agent/rpc/write.h"
#include "codec/msgpack.h"
#include "text/value.h"

/* The largest object that a client may send. A join of 1,024 long names fits, and so does a text of 1 MiB. */
#define BR_RPC_OBJECT_MAX ((1u << 20) + 4096)

/* Maximum number of command groups: one for each feature, and one for the server's own commands. */
#define BR_RPC_GROUPS_MAX 36

struct br_agent; /* opaque in this folder: the server only passes it to commands */
struct br_call;
struct br_request;

struct br_rpc_command {
    const char *name; /* NULL ends a group */
    /*
     * Returns NULL, or an error message. The server then answers with that and with request->out, unless the command
     * has opened a call (call.h).
     */
    const char *(*execute)(struct br_request *request);
    const struct br_mp_field *fields; /* of the request's body; lists and maps must hold texts */
    size_t field_count;

    /* The rest is optional. */
    struct br_rule rule; /* a stream with a name keeps it as its filter, so that a reload can judge it again */
    void (*write_error_body)(struct br_blob *out); /* for commands whose clients read a body even after an error */
    void (*cancel)(struct br_agent *agent, struct br_call *call); /* the client of an open call has gone */
    void (*resume)(struct br_agent *agent, struct br_call *call); /* its client has read all queued output */
    bool is_batched;     /* pipelined calls of it may share one after_command() */
    bool is_for_wrapper; /* it stays open to br_token_retired, so it must touch only the connection's own service */
    size_t body_max;     /* bytes of a payload that its body may have besides BR_RPC_OBJECT_MAX */
};

/* A row of `fields`. `position` is the place of the field when a client sends the body as an array. */
#define BR_RPC_FIELD(type, member, key, kind, position) BR_MP_FIELD(struct type, member, key, BR_MP_##kind, position, 0)
#define BR_RPC_BODY(table) .fields = (table), .field_count = sizeof(table) / sizeof((table)[0])
#define BR_RPC_NO_BODY .fields = NULL

/* All commands. The commands of one group share a state. */
struct br_rpc_table {
    struct br_rpc_group {
        const struct br_rpc_command *commands;
        void *state;
    } groups[BR_RPC_GROUPS_MAX];
    size_t count;
};

/* One request, while its command executes. */
struct br_request {
    const struct br_rpc_command *command; /* NULL: unknown */
    uint64_t seq;
    size_t group;
    void *state; /* of the group */
    void *args;  /* the struct that command->fields describes, otherwise zero; it borrows from the input */
    struct br_agent *agent;
    struct br_caller *client; /* NULL: the agent itself, which calls only commands that answer at once */
    struct br_blob *out;      /* the body of the answer */
    bool has_call;            /* a call answers instead of the server */
    bool is_postponed;        /* br_request_postpone() */
    char why[BR_WHY_MAX];     /* room for an error message */
    uint64_t args_storage[32];
    struct br_blob converted; /* the body, if it came in an unusual form; the caller of br_rpc_decode() releases it */
};

struct br_rpc_decoder {
    const struct br_rpc_table *table;
    struct br_mp_scanner scanner;
    /* These come from the last header. As in Serf, a header inherits the fields that it omits. */
    const struct br_rpc_command *command;
    size_t group;
    uint64_t seq;
    char unknown_name[32]; /* the start of the name, if `command` is NULL */
    bool expects_body;
    bool is_trusted;    /* set by the caller; before, no body may exceed BR_RPC_OBJECT_MAX */
    bool has_handshake; /* set by the caller; before, only the body of a handshake is awaited */
};

void br_rpc_decoder_init(struct br_rpc_decoder *decoder, const struct br_rpc_table *table);

/*
 * Decodes the next request from `unread`, the bytes that earlier calls did not consume. It may consume bytes even when
 * it needs more. Returns 0 with `command` to `args` filled in, BR_MP_MORE, BRUIT_EFORMAT, or BRUIT_ETOOBIG for an
 * object beyond BR_RPC_OBJECT_MAX.
 */
int br_rpc_decode(struct br_rpc_decoder *decoder, struct bruit_bytes unread, size_t *consumed, struct br_request *out);

/* The field of the decoded body with this key, or NULL if the command has none. */
const void *br_request_field(const struct br_request *request, const char *key);

/* The field of the decoded body that the command's rule names; empty if it names none. */
struct bruit_bytes br_request_name(const struct br_request *request);

/* Removes the first text of a decoded list, or the first pair of a map. Returns false at the end. */
bool br_rpc_next_text(struct br_mp_list *list, struct bruit_bytes *text);
bool br_rpc_next_pair(struct br_mp_list *pairs, struct bruit_bytes *key, struct bruit_bytes *value);

/* The index of `word` in `words`, which ends with NULL; or -1. */
int br_rpc_find_word(const char *const *words, struct bruit_bytes word);

/* Formats an error message into request->why and returns it. */
const char *br_request_error(struct br_request *request, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
