/* What the files of the HTTP server share: the server, and a connection with its current request. */
#ifndef BR_AGENT_HTTP_CONNECTION_H
#define BR_AGENT_HTTP_CONNECTION_H

#include "agent/http/library.h"
#include "agent/http/pretty.h"
#include "agent/http/server.h"
#include "base/check.h"
#include "driver/uv/listener.h"

/* Bytes in a request's line and headers, on a roomy connection and on another one; room.c chooses. */
#define BR_HTTP_HEAD_MAX 65536
#define BR_HTTP_SHORT_HEAD_MAX 12288

/* The library's memory for a connection also holds its lists of parameters and headers, and the head of the answer. */
#define BR_HTTP_CONNECTION_MEMORY(head_max) ((size_t)(head_max) + (head_max) / 3)

/* Connections beyond the limit that stay open for one request: a probe gets its answer, and others the limit. */
#define BR_HTTP_SURPLUS_MAX 32

/* Go's clients close idle connections after 90 s. If the server closed first, a request could cross the close. */
#define BR_HTTP_IDLE_SECONDS 120u

#define BR_HTTP_SHUTDOWN ((struct br_http_refusal){.status = 503, .reason = "The agent is shutting down"})

/* The number of reasons for which a TLS handshake fails; handshake.c has them. */
#define BR_HTTP_HANDSHAKE_FAULTS 12

/* A daemon of the library speaks either plain HTTP or TLS, and gives each connection the same memory. */
struct br_http_daemon {
    struct br_http *http;
    struct MHD_Daemon *handle; /* NULL without an address of its kind */
    uv_poll_t poll;
    size_t head_max;
    bool is_due;  /* it has got a connection or an event, which `count` may not show */
    size_t count; /* connections that the library holds, also those that it is about to close */
};

#define BR_HTTP_DAEMON_COUNT 4
#define BR_HTTP_DAEMON(http, is_tls, is_roomy) (&(http)->daemons[2 * (is_tls) + (is_roomy)])

struct br_http {
    struct br_http_options options;
    struct br_http_guard guard;
    struct br_http_stats stats;
    struct br_http_daemon daemons[BR_HTTP_DAEMON_COUNT];
    size_t listener_count;
    size_t library_count;  /* the sum of their `count` */
    size_t greeting_count; /* HTTPS connections before their first request */
    unsigned quiet_turns;  /* of the library, since a socket or a feature last woke it */
    uint64_t turn_count;   /* of the library, since the start */
    uv_timer_t library_timer;
    uv_idle_t library_turn;   /* active while the library has work left */
    bruit_time turn_spent;    /* in handlers, during this turn of the library */
    unsigned closing_handles; /* above 0 after br_http_close() */
    struct br_list connections;
    struct br_list postponed; /* requests */
    struct br_list sliced;    /* requests of br_http_write_in_slices() */
    struct br_list surplus;   /* connections beyond the limit, the oldest first */
    size_t connections_max, surplus_count, surplus_max;
    size_t held;
    struct br_http_body *spent_bodies; /* request.c: large ones that are being freed */
    /* Until then, a failed handshake of this kind is a repeat. */
    uint64_t quiet_until_ms[BR_HTTP_HANDSHAKE_FAULTS];
    struct br_uv_listener listeners[]; /* those of options.binds, then those of options.tls_binds */
};

/* connection.c has the table of transitions. */
enum br_http_state {
    BR_HTTP_IDLE,
    BR_HTTP_RECEIVING,
    BR_HTTP_REFUSING,
    BR_HTTP_HANDLING,
    BR_HTTP_WAITING,
    BR_HTTP_STREAMING,
    BR_HTTP_ANSWERING,
    BR_HTTP_ABORTED,
};

struct br_http_connection {
    struct br_http *http;
    struct br_list link;
    struct MHD_Connection *handle;
    int fd;
    struct bruit_addr peer;
    uint64_t first_turn; /* the server's `turn_count` when it came */
    struct br_tls *tls;  /* these two are NULL for plain HTTP */
    void *session;
    size_t head_max;
    bool is_greeting;   /* counted in `greeting_count` */
    bool is_surplus;    /* beyond the limit, so open for one request only */
    bool is_parked;     /* suspended in the library */
    bool has_departed;  /* the client sends no more */
    bool is_answered;   /* past the library, so the connection ends with the request */
    bool is_from_check; /* stays set, because the body of a check can hold further requests */
    uv_poll_t departure_poll;
    uv_timer_t timer; /* ends a wait, or a request that does not arrive */

    enum br_http_state state;
    struct br_http_request request;
    struct br_blob target;     /* empty if it is invalid */
    struct br_blob key_filter; /* of br_http_key_filter() */
    struct br_blob body;
    size_t discarded; /* bytes of a refused body */
    bool has_rights;  /* the request was admitted, even if its body was refused later */
    size_t held;      /* the body's part of the server's `held` */
    br_http_fn *on_timeout;
    bool (*step)(struct br_http_request *request);
    struct br_pretty pretty; /* what the steps have written, with ?pretty */
    bool was_postponed;
    bruit_time retries_since; /* of br_http_retry_within(); 0: none yet */
    struct br_blob headers;   /* of the answer: names and values as C strings */
    struct bruit_bytes static_body;
    bool is_stream;
    struct br_blob backlog; /* of a stream */
    size_t backlog_sent;
    struct br_http_answer *answer;
};

#define BR_HTTP_CONNECTION_OF(pointer) BR_LIST_OF(pointer, struct br_http_connection, request)

/* server.c: lets the library work in the next turn of the loop. */
void br_http_schedule(struct br_http *http);

/* room.c: the daemon for a new connection. */
struct br_http_daemon *br_http_choose_daemon(struct br_http *http, int fd, bool is_tls);

/* connection.c: the library's callbacks. */
void br_http_on_connection(void *daemon, struct MHD_Connection *handle, void **context, int event);
void *br_http_on_target(void *server, const char *target, struct MHD_Connection *handle);
br_mhd_request_fn br_http_on_request;
void br_http_on_completed(void *server, struct MHD_Connection *handle, void **context, int reason);

/* stream.c: the library's callback for the next bytes of a stream. */
br_mhd_reader_fn br_http_on_stream_writable;

/* wait.c: whether the request waits for another call of its handler. */
bool br_http_is_postponed(const struct br_http_connection *connection);

/* wait.c: the callback of `timer` while the request waits. */
void br_http_on_timeout(uv_timer_t *timer);

/* connection.c: a request that stops waiting or streaming also leaves its feature's list, and its timer stops. */
void br_http_set_state(struct br_http_connection *connection, enum br_http_state state);

/* connection.c: suspend and resume the connection in the library. Only the library's callbacks may suspend it. */
void br_http_park(struct br_http_connection *connection);
void br_http_unpark(struct br_http_connection *connection);

/* connection.c: closes the connection without an answer. */
void br_http_abort(struct br_http_connection *connection);

/* connection.c: closes the oldest connections beyond the limit. Returns true if some must wait for a later turn. */
bool br_http_shed_surplus(struct br_http *http);

/* connection.c: takes the request away from its feature. A request that waits gets the refusal. */
void br_http_cancel(struct br_http_connection *connection, struct br_http_refusal refusal);
/* The same when the agent ends. Only a request that has had no effect gets 503, on which clients send it again. */
void br_http_cancel_at_end(struct br_http_connection *connection);

/* connection.c: ends a connection whose client may no longer be admitted. A write that has begun gets its answer. */
void br_http_expel(struct br_http_connection *connection);

/* handshake.c: the first prepares a new HTTPS connection for the second, which is the library's callback. */
void br_http_observe_handshake(const struct br_http_connection *connection);
void br_http_on_library_error(void *server, const char *format, va_list arguments);

/* admit.c: checks the size of a target. If it returns false, the answer is sent, and the connection must end. */
bool br_http_admit_target(const struct br_http_connection *connection, const char *target);

/* admit.c: finds the route, and checks rights and limits. If it returns false, the answer is written. */
bool br_http_admit(struct br_http_connection *connection, const char *method, const char *version);

/* admit.c: answers past the library, where that would wait or stay silent. Nothing may be sent afterwards. */
void br_http_refuse_directly(const struct br_http_connection *connection, unsigned status, const char *text);

/* admit.c: the same with the limit of connections, for a socket of plain HTTP. */
void br_http_refuse_surplus(const struct br_http *http, int fd);

/* admit.c: checks the limits for `size` more bytes of body. If it returns false, the answer is written. */
bool br_http_admit_body(struct br_http_connection *connection, uint64_t size);

/* admit.c: checks the rights for an admitted request again. */
struct br_http_refusal br_http_readmit(struct br_http_connection *connection);

/* request.c: frees a part of the large bodies that nobody needs any more. Returns true if some remain. */
bool br_http_free_spent_bodies(struct br_http *http);

/* request.c: hands the answer to the library. Returns BR_MHD_YES or BR_MHD_NO. */
int br_http_queue_answer(struct br_http_connection *connection);

#endif
