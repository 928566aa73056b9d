/*
 * The client side of an RPC connection to a bruit or Serf agent (docs/spec/wire/serf-rpc.md). All calls block.
 *
 *     from     event                                                     to
 *     CLOSED   br_session_open_until() connects                          OPEN
 *     OPEN     the agent answers, also with an error (BRUIT_EREMOTE)     OPEN
 *     OPEN     the connection ends or times out, or a reply is invalid   BROKEN: all calls fail, and `why` remains
 *     any      br_session_close()                                        CLOSED
 *
 * Functions return 0, or an error that `why` explains. Replies are borrowed until the next call.
 */
#ifndef BR_CLI_SESSION_H
#define BR_CLI_SESSION_H

#include "agent/access/sha256.h"
#include "agent/rpc/error.h"
#include "text/reply.h"
#include "text/value.h"

/* For a reply that lacks a field of today's: that agent has ignored a part of the request, and reports success. */
#define BR_SESSION_TOO_OLD "the agent is too old for this command: upgrade it, or ask another with -rpc-addr"

enum br_session_state { BR_SESSION_CLOSED, BR_SESSION_OPEN, BR_SESSION_BROKEN };

struct br_session {
    enum br_session_state state;
    int fd;
    bruit_time deadline; /* no read waits beyond this time of br_clock_now(); may be BRUIT_NEVER */
    uint64_t seq;        /* the sequence number of the last request */
    bool watches_stdout; /* a read fails when stdout loses its reader, as in "bruit monitor | head -1" */
    /* Receives records of earlier requests that arrive before a reply. With NULL they are an error. */
    void (*on_record)(void *context, struct br_reply record);
    void *context;
    struct br_blob input;
    size_t input_used; /* bytes of `input` that were returned already */
    struct br_decoder decoder;
    enum br_rpc_error refusal; /* the error in the last header that was read; BR_RPC_OK once the session is broken */
    const char *token_advice;  /* ends `why` if the agent misses a token; or NULL */
    struct br_sha256 login;    /* of the last token of a file that was offered; or all zero */
    bool is_lost;              /* it broke because the connection has ended */
    char why[BR_WHY_MAX];      /* for people: no code decides by it */
};

/* Connects to "host:port", shakes hands and, unless `auth` is NULL or empty, authenticates. */
int br_session_open_until(struct br_session *session, const char *address, const char *auth, bruit_time deadline);

/* Needed after a failed open too. */
void br_session_close(struct br_session *session);

/* Breaks the session with this reason, unless it is broken already. Returns `error`. */
int br_session_fail(struct br_session *session, int error, const char *why);

/* Which refusal of the agent made the last call return `error`. BR_RPC_OK if `error` is no refusal. */
enum br_rpc_error br_session_refusal(const struct br_session *session, int error);

/* Fails if a value of a reply was read with the wrong type. */
int br_session_check_replies(struct br_session *session);

/* Sends encoded requests, and reads nothing. */
int br_session_send(struct br_session *session, struct bruit_bytes bytes);

/* Sends a command with its encoded body, which may be empty, and reads the header of the reply. */
int br_session_call(struct br_session *session, const char *command, struct bruit_bytes body);

/* The same with the body {key: value}. */
int br_session_call_text(struct br_session *session, const char *command, const char *key, const char *value);

/* The same with a `body` that it releases, or NULL. Unless `reply` is NULL, it also reads the body of the reply. */
int br_session_request(struct br_session *session, const char *command, struct br_blob *body, struct br_reply *reply);

/* Read the next object: encoded, as a reply, or as the header of a reply or record. */
int br_session_read(struct br_session *session, struct bruit_bytes *object);
int br_session_read_reply(struct br_session *session, struct br_reply *reply);
int br_session_read_header(struct br_session *session, uint64_t *seq, struct bruit_bytes *error);

/* Reads the next record of a stream, with the sequence number of the request that started the stream. */
int br_session_read_record(struct br_session *session, uint64_t *seq, struct br_reply *record);

/* For `on_record`. */
void br_session_ignore_record(void *context, struct br_reply record);

#endif
