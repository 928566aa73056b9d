/*
 * HTTP as a feature sees it: routes, requests and answers.
 *
 * The server calls a route's handler when the request is complete and the client is allowed to make it. The handler
 * writes the answer into the request and returns. To answer later, it calls br_http_suspend() or br_http_stream().
 *
 * No function here calls a handler or frees a request. So a feature may answer while it walks its list of requests
 * with BR_LIST_EACH_SAFE. The server kicks the engine after each request that may write.
 */
#ifndef BR_AGENT_HTTP_REQUEST_H
#define BR_AGENT_HTTP_REQUEST_H

#include "agent/access/rights.h"
#include "base/list.h"
#include "text/json.h"

#define BR_HTTP_BODY_MAX ((size_t)512 * 1024) /* of a request; Consul's limit */
#define BR_HTTP_BACKLOG_MAX ((size_t)1 << 20) /* unsent bytes of a stream, before its next event */
#define BR_HTTP_HELD_MAX ((size_t)128 << 20)  /* the bodies of all requests, and of all unsent or shared answers */

#define BR_HTTP_JSON "application/json"
#define BR_HTTP_EVENTS "text/event-stream"
#define BR_HTTP_TEXT "text/plain; charset=utf-8"

struct br_agent;
struct br_http_answer;
struct br_http_request;

typedef void br_http_fn(struct br_http_request *request);

enum br_http_method {
    BR_HTTP_GET = 1,
    BR_HTTP_PUT = 2,
    BR_HTTP_POST = 4,
    BR_HTTP_DELETE = 8,
    BR_HTTP_HEAD = 16,
};

/* A table of routes ends with {0}. The longest matching path wins; rows with one path may differ in their methods. */
struct br_http_route {
    const char *path; /* a final '*' matches any rest, also an empty one */
    br_http_fn *handle;
    uint8_t methods;
    /*
     * It needs no token, other sites may link to it, and it is served beyond the limit of connections. Only for
     * answers that come at once and have no data of the cluster.
     */
    bool is_public;
    uint8_t variant;     /* for a handler that serves several routes */
    bool takes_any_type; /* a program may POST without a Content-Type, as Consul's client does */
    bool is_long_poll;   /* a write whose wait ends when its client goes, as that of a read does */
    uint32_t body_max;   /* 0: BR_HTTP_BODY_MAX */
    /* Optional: does request->rest name something that exists? Then a path with "//", "." or ".." is not cleaned. */
    bool (*names_stored)(const struct br_http_request *request);
    struct br_rule rule; /* without one, GET and HEAD need BR_READ_ALL, and the other methods BR_WRITE_ALL */
    /* Optional: gets a large body piece by piece, in the place of request->body. Returns false after br_http_fail(). */
    bool (*take_body)(struct br_http_request *request, struct bruit_bytes piece);
    /*
     * Under /v1/bruit, the server refuses all other input (input.h). `params` is written as "count|key...", where the
     * dots allow several values; NULL: none.
     */
    const char *params;
    bool takes_body;
};

struct br_http_request {
    struct br_agent *agent;
    void *state; /* of the feature that brought the route */
    const struct br_http_route *route;
    enum br_http_method method;
    const char *rest;        /* what '*' matched, percent-decoded; else "" */
    struct bruit_bytes body; /* valid until the handler returns */
    /*
     * With BR_READ_SERVICES: the services that the client could write at admission (agent/access/writable.h).
     * The handler may narrow the list. A reload that takes one of them away ends the request.
     */
    struct br_blob writable_services;

    unsigned status;          /* 200 at first */
    const char *content_type; /* a constant; application/json at first */
    struct br_json json;      /* the server closes open levels and applies ?pretty; other text goes to json.out */
    bool is_indented;         /* the feature has applied ?pretty itself */

    /* For suspended requests and streams. */
    struct br_list link; /* in the feature's list, until the request is finished or its client has gone */
    void *context;       /* the feature's */
    size_t position;     /* likewise, and 0 at first: a step of br_http_write_in_slices() may keep its place here */
    bool is_overdue;     /* `on_timeout` sets this if it has no answer yet; the feature then finishes the request */
    /* Optional. Called once before the request is freed, at the latest in the agent's stop. */
    br_http_fn *on_close;
    br_http_fn *on_drained; /* optional: the library has taken all that a stream has sent */
};

/* ------------------------------------------------------------------ reading the request */

/* The first value of a query parameter, decoded: "" for `?x` and `?x=`, NULL if it is absent. */
const char *br_http_param(const struct br_http_request *request, const char *name);

/* The value after `previous` of a repeated parameter. NULL gives the first. */
const char *br_http_next_param(const struct br_http_request *request, const char *name, const char *previous);

/* Appends path and parameters as a key for caches, without the `ignored` parameters, which are written as "a|b". */
void br_http_describe(const struct br_http_request *request, const char *ignored, struct br_blob *out);

/* A header of the request, or NULL. */
const char *br_http_header(const struct br_http_request *request, const char *name);

/* The address of the client. That of a Unix socket is 127.0.0.1. */
struct bruit_addr br_http_peer(const struct br_http_request *request);

/* The token of an admitted request to a route that is not public. It is valid until the handler returns. */
const struct br_token *br_http_token(const struct br_http_request *request);

/* Whether -http-writer lets the client's address write. Its token may still forbid that. */
bool br_http_takes_writes(const struct br_http_request *request);

/* On a route with BR_BROWSE_KEYS: whether the request asks for a list, and not for one key. */
bool br_http_lists_keys(const struct br_http_request *request);

/*
 * The prefixes to which that list must be limited, one C string after the other; empty if the token may read all of it.
 * They stay as they were at admission, since other requests share the answer. A reload that takes one ends the request.
 */
struct bruit_bytes br_http_key_filter(const struct br_http_request *request);

/* Answers with 403 and a refusal of br_token_allows(), and logs it. */
void br_http_deny(struct br_http_request *request, const char *why);

/* The socket of the request's connection, only to ask the system about the client. -1 for the agent's own request. */
int br_http_descriptor(const struct br_http_request *request);

/* Whether the client may register scripts: it may write all, or is on loopback where no tokens exist. */
bool br_http_is_trusted(const struct br_http_request *request);

/* Each HTTP check sends this header. Loopback does not make such a client trusted. */
#define BR_HTTP_CHECK_HEADER "Bruit-Check"

#define BR_HTTP_UNTRUSTED \
    "Permission denied: %s needs a write token without scopes, or without a token file a client on loopback"

/* ------------------------------------------------------------------ answering */

/* Replaces the body with one line of plain text. */
void br_http_fail(struct br_http_request *request, unsigned status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Adds a header to the answer. Control characters become blanks. */
void br_http_add_header(struct br_http_request *request, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Replaces the body with bytes that live as long as the program, without a copy. */
void br_http_static(struct br_http_request *request, const char *content_type, struct bruit_bytes body);

/*
 * Replaces a large answer with an error if the server holds too much. The server does this for each answer that it
 * takes itself; a feature does it before br_http_take_answer().
 */
void br_http_limit_answer(struct br_http_request *request);

/*
 * Many requests can share one answer. br_http_take_answer() moves status, headers and body out of the request, and
 * returns NULL without memory. br_http_reuse_answer() gives the answer to a request, without a copy.
 */
struct br_http_answer *br_http_take_answer(struct br_http_request *request);
void br_http_reuse_answer(struct br_http_request *request, struct br_http_answer *answer);
void br_http_answer_release(struct br_http_answer *answer); /* NULL is fine; at the latest in `stop` */

/* ------------------------------------------------------------------ answering later */

/*
 * In a handler: keeps the request open and appends it to `list`. After `timeout`, the server calls `on_timeout` to
 * write the answer, and finishes the request. Without `on_timeout` there is no timeout.
 */
void br_http_suspend(struct br_http_request *request, struct br_list *list, bruit_time timeout, br_http_fn *on_timeout);

/*
 * In a handler that has changed nothing: the server calls the handler again after `timeout`, or
 * after br_http_resume_postponed(). Returns false, without an effect, in that second call.
 */
bool br_http_postpone(struct br_http_request *request, bruit_time timeout);

/* The same for a wait of a few milliseconds, which the handler may repeat. Returns false for a request of local.h. */
bool br_http_retry_soon(struct br_http_request *request);

/* Also returns false once `patience` has passed since the request's first call. */
bool br_http_retry_within(struct br_http_request *request, bruit_time patience);

/*
 * At the end of a handler of GET: calls `step`, which appends a small part of the answer, until that returns true. The
 * loop runs every few milliseconds, so `step` must keep its place by a name or number, and not by a pointer. It
 * must not call br_http_fail().
 */
void br_http_write_in_slices(struct br_http_request *request, bool (*step)(struct br_http_request *request));

/* In a handler: answers with a stream of server-sent events, and appends the request to `list`. */
void br_http_stream(struct br_http_request *request, struct br_list *list);

/*
 * Sends one event; `data` is one line. A stream with more than BR_HTTP_BACKLOG_MAX unsent bytes is cut off instead and
 * leaves its list; a browser then connects again. Events for a finished stream are ignored.
 */
void br_http_send_event(struct br_http_request *request, const char *name, struct bruit_bytes data);

/* The same two for a stream of plain text, which a suspended request may also become. */
void br_http_stream_text(struct br_http_request *request, struct br_list *list);
void br_http_send_text(struct br_http_request *request, struct bruit_bytes text);

/* Whether a stream has so little unsent that a sender that can wait for `on_drained` should go on. */
bool br_http_is_writable(const struct br_http_request *request);

/* Closes the connection of a stream without its end, so that the client does not take it for complete. */
void br_http_break_stream(struct br_http_request *request);

/* Sends the answer of a suspended request, or ends a stream after its last event. The request leaves its list. */
void br_http_finish(struct br_http_request *request);

#endif
