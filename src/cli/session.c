/* A connection to an agent; see session.h. */
#include "cli/session.h"

#include "base/check.h"
#include "cli/clock.h"
#include "cli/dial.h"
#include "text/pack.h"
#include "text/why.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_SIZE 65536

/* No real agent sends a larger object. */
#define OBJECT_SIZE_MAX ((size_t)256 << 20)

#define INVALID_REPLY "the agent sent an invalid answer"

int br_session_fail(struct br_session *session, int error, const char *why)
{
    BR_ASSERT(session->state != BR_SESSION_CLOSED);
    BR_ASSERT(error < 0);
    if (session->state == BR_SESSION_BROKEN)
        return error;
    session->state = BR_SESSION_BROKEN;
    session->refusal = BR_RPC_OK;
    return br_why(session->why, error, "%s", why);
}

/* The words are those of Serf's client. */
static int lose_connection(struct br_session *session)
{
    session->is_lost |= session->state == BR_SESSION_OPEN;
    return br_session_fail(session, BRUIT_ERESET, "client closed");
}

enum br_rpc_error br_session_refusal(const struct br_session *session, int error)
{
    return error == BRUIT_EREMOTE ? session->refusal : BR_RPC_OK;
}

int br_session_check_replies(struct br_session *session)
{
    return session->decoder.is_invalid ? br_session_fail(session, BRUIT_EFORMAT, INVALID_REPLY) : 0;
}

/* ------------------------------------------------------------------ opening and closing */

/* Even a busy agent answers the handshake at once, so it has a timeout although the session may have none. */
static int shake_hands(struct br_session *session)
{
    struct br_blob body = BR_BLOB_EMPTY;
    bruit_time deadline = session->deadline;
    if (deadline == BRUIT_NEVER)
        session->deadline = br_clock_now() + BR_DIAL_TIMEOUT;
    br_pack_map(&body, NULL, 1);
    br_pack_uint(&body, "Version", 1);
    int error = br_session_request(session, "handshake", &body, NULL);
    session->deadline = deadline;
    if (error == BRUIT_ETIMEOUT && deadline == BRUIT_NEVER)
        return br_why(session->why, error,
                      "the agent accepted the connection but does not answer: it is suspended or blocked");
    return error;
}

int br_session_open_until(struct br_session *session, const char *address, const char *auth, bruit_time deadline)
{
    *session = (struct br_session){.deadline = deadline};
    session->fd = br_dial(address, deadline, session->why);
    if (session->fd < 0)
        return session->fd;
    session->state = BR_SESSION_OPEN;
    int error = shake_hands(session);
    if (error == 0 && auth != NULL && auth[0] != 0)
        error = br_session_call_text(session, "auth", "AuthKey", auth);
    return error;
}

void br_session_close(struct br_session *session)
{
    if (session->state != BR_SESSION_CLOSED)
        (void)close(session->fd);
    session->state = BR_SESSION_CLOSED;
    session->decoder.is_invalid = false;
    br_decoder_release(&session->decoder);
    br_blob_release(&session->input);
}

/* ------------------------------------------------------------------ requests */

int br_session_send(struct br_session *session, struct bruit_bytes bytes)
{
    while (bytes.size > 0) {
        ssize_t size = send(session->fd, bytes.data, bytes.size, MSG_NOSIGNAL);
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0 && errno == EAGAIN)
            return br_session_fail(session, BRUIT_ERESET, "i/o timeout");
        if (size <= 0)
            return lose_connection(session);
        bytes = br_bytes(bytes.data + size, bytes.size - (size_t)size);
    }
    return 0;
}

/* Reads up to the header of the reply to the last request, and passes records before it to `on_record`. */
static int await_reply_header(struct br_session *session, struct bruit_bytes *refusal)
{
    for (;;) {
        struct br_reply record;
        uint64_t seq;
        int error = br_session_read_header(session, &seq, refusal);
        if (error != 0 || seq == session->seq)
            return error;
        if (session->on_record == NULL)
            return br_session_fail(session, BRUIT_EFORMAT, "the answer belongs to another command");
        if (br_session_read_reply(session, &record) == 0)
            session->on_record(session->context, record);
    }
}

int br_session_call(struct br_session *session, const char *command, struct bruit_bytes body)
{
    struct br_blob request = BR_BLOB_EMPTY;
    struct bruit_bytes refusal;
    BR_ASSERT(session->state != BR_SESSION_CLOSED);
    if (br_session_check_replies(session) != 0 || session->state == BR_SESSION_BROKEN)
        return BRUIT_ERESET;
    br_pack_map(&request, NULL, 2);
    br_pack_string(&request, "Command", command);
    br_pack_uint(&request, "Seq", ++session->seq);
    br_blob_add(&request, body);
    int error = request.failed ? br_session_fail(session, BRUIT_ENOMEM, "out of memory")
                               : br_session_send(session, br_blob_bytes(&request));
    br_blob_release(&request);
    if (error == 0)
        error = await_reply_header(session, &refusal);
    if (error != 0 || refusal.size == 0)
        return error;
    if (session->refusal == BR_RPC_UNSUPPORTED)
        return br_why(session->why, BRUIT_EREMOTE,
                      "this is a Serf agent or an older bruit, which has no \"%s\": ask another agent with -rpc-addr",
                      command);
    if (session->refusal == BR_RPC_NO_TOKEN && session->token_advice != NULL)
        return br_why(session->why, BRUIT_EREMOTE, "%.*s. %s", BR_PRINT_BYTES(refusal),
                      BR_SPELLED(session->token_advice));
    (void)br_why(session->why, BRUIT_EREMOTE, "%.*s", BR_PRINT_BYTES(refusal));
    /* The agent sends its fixed sentences unspelled, because clients compare them. These two quote the user's ID. */
    bool quotes_user = session->refusal == BR_RPC_UNKNOWN_SERVICE || session->refusal == BR_RPC_UNKNOWN_CHECK;
    return br_why(session->why, BRUIT_EREMOTE, "%s", quotes_user ? session->why : BR_SPELLED(session->why));
}

int br_session_call_text(struct br_session *session, const char *command, const char *key, const char *value)
{
    struct br_blob body = BR_BLOB_EMPTY;
    br_pack_map(&body, NULL, 1);
    br_pack_string(&body, key, value);
    return br_session_request(session, command, &body, NULL);
}

int br_session_request(struct br_session *session, const char *command, struct br_blob *body, struct br_reply *reply)
{
    struct br_blob no_body = BR_BLOB_EMPTY;
    body = body == NULL ? &no_body : body;
    int error = body->failed ? br_session_fail(session, BRUIT_ENOMEM, "out of memory")
                             : br_session_call(session, command, br_blob_bytes(body));
    br_blob_release(body);
    return error != 0 || reply == NULL ? error : br_session_read_reply(session, reply);
}

/* ------------------------------------------------------------------ reading */

/* Waits until the socket is readable. It watches stdout too, because the next record may take days. */
static int await_input(struct br_session *session)
{
    struct pollfd ready[] = {
        {.fd = session->fd, .events = POLLIN},
        {.fd = session->watches_stdout ? STDOUT_FILENO : -1, .events = 0},
    };
    int count = poll(ready, 2, br_clock_poll_timeout(session->deadline));
    if ((ready[1].revents & POLLERR) != 0) {
        /* This write raises SIGPIPE. If that is ignored, stdout has an error now, which br_cli_main() reports. */
        (void)putchar('\n');
        (void)fflush(stdout);
        return br_session_fail(session, BRUIT_ECLOSED, "nobody reads the output");
    }
    return count != 0 ? 0 : br_session_fail(session, BRUIT_ETIMEOUT, "i/o timeout");
}

/* Drops the used input, and appends what the socket has. */
static int receive_input(struct br_session *session)
{
    br_blob_consume(&session->input, session->input_used);
    session->input_used = 0;
    uint8_t *place = br_blob_reserve(&session->input, READ_SIZE);
    if (place == NULL || session->input.size > OBJECT_SIZE_MAX)
        return br_session_fail(session, BRUIT_ETOOBIG, "the agent's answer is too large");
    int error = await_input(session);
    if (error != 0)
        return error;
    ssize_t size = recv(session->fd, place, READ_SIZE, 0);
    if (size <= 0)
        return size < 0 && errno == EINTR ? 0 : lose_connection(session);
    session->input.size += (size_t)size;
    return 0;
}

int br_session_read(struct br_session *session, struct bruit_bytes *object)
{
    struct br_mp_scanner scanner;
    BR_ASSERT(session->state != BR_SESSION_CLOSED);
    br_decoder_release(&session->decoder);
    br_mp_scanner_init(&scanner);
    int error = session->state == BR_SESSION_BROKEN ? BRUIT_ERESET : br_session_check_replies(session);
    for (; error == 0; error = receive_input(session)) {
        size_t size = session->input.size - session->input_used;
        if (size == 0)
            continue;
        const uint8_t *start = session->input.data + session->input_used;
        int result = br_mp_scanner_feed(&scanner, br_bytes(start, size), &size);
        if (result < 0)
            return br_session_fail(session, BRUIT_EFORMAT, INVALID_REPLY);
        if (result == 0) {
            *object = br_bytes(start, size);
            session->input_used += size;
            return 0;
        }
    }
    return error;
}

int br_session_read_reply(struct br_session *session, struct br_reply *reply)
{
    *reply = (struct br_reply){.decoder = &session->decoder};
    return br_session_read(session, &reply->encoded);
}

int br_session_read_header(struct br_session *session, uint64_t *seq, struct bruit_bytes *error)
{
    struct br_reply header;
    int result = br_session_read_reply(session, &header);
    *seq = br_reply_uint(header, "Seq");
    *error = br_reply_text(header, "Error");
    session->refusal = br_rpc_error_parse(*error);
    return result != 0 ? result : br_session_check_replies(session);
}

int br_session_read_record(struct br_session *session, uint64_t *seq, struct br_reply *record)
{
    struct bruit_bytes unused;
    int error = br_session_read_header(session, seq, &unused);
    return error != 0 ? error : br_session_read_reply(session, record);
}

void br_session_ignore_record(void *context, struct br_reply record)
{
    (void)context;
    (void)record;
}
