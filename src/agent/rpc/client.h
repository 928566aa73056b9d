/* The structures of the RPC server and of its clients. Only this folder includes them. */
#ifndef BR_AGENT_RPC_CLIENT_H
#define BR_AGENT_RPC_CLIENT_H

#include "agent/rpc/caller.h"
#include "agent/rpc/server.h"
#include "base/check.h"
#include "driver/uv/listener.h"

/*
 * Maximum bytes of input and output that the server holds for all clients together. From half of it on, slow clients
 * lose records. One client may hold as much as stays free. Beyond that, those that have left records unread for longer
 * are disconnected, and then the client itself.
 */
#define BR_RPC_HELD_MAX ((size_t)192 << 20)

/* Each has at most 64 KiB. */
#define BR_RPC_SPARE_BATCHES_MAX 128

struct br_rpc {
    struct br_uv_listener listener;
    struct br_rpc_options options;
    struct br_blob auth; /* in the place of options.auth */
    struct br_rpc_stats stats;
    struct br_list clients; /* including closed ones that are not freed yet */
    size_t clients_max;
    size_t clients_at_refusal; /* fewer than clients_max if the open files ran short */
    size_t surplus_count;      /* connections beyond clients_max, which stats.clients does not count */
    size_t handle_count;       /* listener, timers, flushers and clients; closing the last one frees the server */
    uv_timer_t turn_timer;
    uv_check_t flusher;       /* writes the batches when the loop has read its sockets */
    uv_idle_t early_flusher;  /* writes those that began at another time, and keeps the loop from sleeping */
    struct br_list unflushed; /* the clients whose batches wait for a flusher */
    size_t unflushed_count, spare_count;
    struct br_blob spare_batches[BR_RPC_SPARE_BATCHES_MAX]; /* the buffers of recent bursts */
    uv_timer_t spare_timer, slice_timer;
    struct br_calls sliced;      /* of br_request_write_in_slices() */
    unsigned batched;            /* commands since the last after_command() */
    struct br_client *executing; /* the client whose input is being processed, or NULL */
    struct br_list turn_queue;   /* the clients in BR_CLIENT_QUEUED */
    uint64_t reader_cut_ms;      /* the loop's time when a slow reader last had to make room; 0: never */
    uint64_t turn_ms;            /* the loop's time in the current turn */
    bruit_time turn_spent;       /* on commands */
};

/* client.c has the table of transitions. */
enum br_client_state {
    BR_CLIENT_READING,  /* commands execute as they arrive */
    BR_CLIENT_BLOCKED,  /* commands wait for a blocking call, or until the client reads its output */
    BR_CLIENT_QUEUED,   /* commands wait for the next turn of the loop */
    BR_CLIENT_DRAINING, /* the last answer is on its way; input is discarded */
    BR_CLIENT_CLOSED,   /* freed when the loop turns */
};

struct br_client {
    uv_tcp_t tcp;
    uv_shutdown_t shutdown;
    struct br_caller caller;
    struct br_rpc *rpc;
    struct br_list link, turn_link, flush_link;
    enum br_client_state state;
    bool is_surplus;         /* its first request is answered with the limit of clients */
    bool is_stranger;        /* surplus because of its public address, and told that instead */
    bool is_postponed;       /* its next command waits for br_rpc_resume_postponed() */
    bruit_time postponed_at; /* when that command began to wait, or 0 */
    struct br_rpc_decoder decoder;
    struct br_blob input;
    struct br_blob batch; /* answers and records, collected for one write */
    bool has_batched_records;
    size_t held, input_held; /* this client's part of stats.held, and the input's part of that */
    size_t last_read;        /* bytes */
    size_t discarded;        /* bytes of input while draining */
    bool is_oversized;       /* it drains because its payload is too large */
    size_t records_queued;   /* writes of records that the kernel has not taken */
    uint64_t behind_ms;      /* the loop's time when the first of them was queued, or the last one was written */
    struct br_call *blocking_call;
    uint64_t dropped;        /* records, since the log last reported their number */
    uint64_t stalled_ms;     /* the loop's time of the first dropped record, or of a later read */
    uint64_t next_report_ms; /* the log does not report that number earlier */
};

#define BR_CLIENT_OF(pointer) BR_LIST_OF(pointer, struct br_client, caller)

/* reply.c */
extern const struct br_caller_ops br_client_ops;

/* server.c: a handle has closed. The last one frees the server. */
void br_rpc_release(struct br_rpc *rpc);

/* session.c: `handshake` and `auth`. */
extern const struct br_rpc_command br_rpc_session_commands[];

/* session.c: checks the client's permission, executes the command and answers. */
void br_client_execute(struct br_client *client, struct br_request *request);

/* session.c: answers with an error, and ends the connection once the client can have read it. */
void br_client_refuse(struct br_client *client, uint64_t seq, const char *error);

/* session.c: runs after_command() if batched commands wait for it. */
void br_rpc_end_batch(struct br_rpc *rpc);

/* client.c: serves a new connection and takes over `fd`. Returns NULL without memory; the caller then keeps `fd`. */
struct br_client *br_client_new(struct br_rpc *rpc, int fd, const struct bruit_addr *peer, bool is_surplus);

/* client.c: closes the connection of a client at fault, increments `counter` and logs `reason`. */
void br_client_cut_off(struct br_client *client, uint64_t *counter, const char *reason);

/* client.c: ends the connection after its queued output. Closing at once would lose that output. */
void br_client_drain(struct br_client *client);

/* client.c: lets a blocked client continue if nothing blocks it any more. No command executes within this function. */
void br_client_unblock(struct br_client *client);

/* client.c: closes a connection without an answer. The client and its calls stay valid until the loop turns. */
void br_client_close(struct br_client *client);

/* client.c: the same for a request that exceeds a limit: counts the disconnection, and logs `reason`. */
void br_client_reject_oversized(struct br_client *client, const char *reason);

/* client.c: logs, in Serf's words, why a request ends its connection. */
void br_client_log_refusal(const struct br_client *client, const char *reason);

/* output.c: br_call_send_shared() and br_call_is_writable() for an RPC client. */
void br_client_send_record(struct br_call *call, struct br_record *record);
bool br_client_is_writable(const struct br_call *call);

/* output.c: sends an answer and releases `body`. `command`, `error` and `body` may be NULL. */
void br_client_answer(struct br_client *client, const struct br_rpc_command *command, uint64_t seq, const char *error,
                      struct br_blob *body);

/* output.c: writes the batch now; or before the loop sleeps, after the batches that wait already. */
void br_client_flush(struct br_client *client);
void br_client_flush_later(struct br_client *client);

/* output.c: the callback of `spare_timer`. */
void br_rpc_free_spare_batches(uv_timer_t *timer);

/* output.c: accounts for a buffer whose size changes. Returns whether the client is within BR_RPC_HELD_MAX. */
bool br_client_account(struct br_client *client, size_t old_size, size_t new_size);

/* output.c: whether so much output is queued that commands must wait. */
bool br_client_is_output_full(const struct br_client *client);

/* output.c: logs how many records the client has lost, if any, and resets that number. */
void br_client_report_drops(struct br_client *client, const char *occasion);

#endif
