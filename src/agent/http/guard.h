/* Decides who may make a request, and how often. It does no I/O. docs/reference/http.md explains the rules. */
#ifndef BR_AGENT_HTTP_GUARD_H
#define BR_AGENT_HTTP_GUARD_H

#include "agent/http/request.h"
#include "base/token_bucket.h"
#include "text/value.h"

#define BR_HTTP_RATE 10000  /* reads a second from one address; loopback reads are not counted */
#define BR_HTTP_BURST 50000 /* reads at once */
#define BR_HTTP_WRITE_COST 5
#define BR_HTTP_PEERS_MAX 32 /* addresses whose rate is tracked: the busiest ones */

/* A zeroed guard has no tokens, and so admits only loopback. */
struct br_http_guard {
    struct br_access *access; /* borrowed; may be NULL without a token file and `is_open` */
    const char *const *hosts; /* of -http-allow-host; borrowed */
    size_t host_count;
    const char *const *writers; /* networks of -http-writer; borrowed */
    size_t writer_count;
    bool is_open; /* -http-open: without tokens it admits private sources too */
    struct br_http_peer {
        struct bruit_addr addr;
        struct br_token_bucket budget;
    } peers[BR_HTTP_PEERS_MAX];
};

/* What the guard needs of a request. An absent header or parameter is NULL. */
struct br_http_attempt {
    struct bruit_addr peer;
    unsigned method;                /* enum br_http_method, or 0 for one that no handler will get */
    bool is_public, takes_any_type; /* of the route */
    enum br_right right;            /* of its rule */
    const char *name;               /* for that right */
    bool is_tls, is_certified;      /* the second: the handshake has verified a certificate of the client */
    bool is_from_check;             /* a health check of some agent has opened the connection */
    const char *host, *origin, *fetch_site, *fetch_mode, *user_agent, *language, *content_type;
    const char *token_header, *token_param, *authorization;
};

struct br_http_refusal {
    unsigned status; /* 0 if the request is admitted */
    char reason[BR_WHY_MAX];
    bool lacks_right;             /* the token is valid, but not for this */
    const struct br_token *token; /* of an admitted request to a route that is not public */
};

/* The client's token: br_token_unasked without a token file, and NULL if it sent no valid one. */
const struct br_token *br_http_guard_token(const struct br_http_guard *guard, const struct br_http_attempt *attempt);

/* The start of the refusal of such a client. "bruit consul" looks for it. */
#define BR_HTTP_SEND_TOKEN BR_DENIED "send a token that is in "

/* Checks the rights of the client. */
struct br_http_refusal br_http_guard_check(const struct br_http_guard *guard, const struct br_http_attempt *attempt);

/* Whether `writers` lets this address write. */
bool br_http_guard_takes_writes(const struct br_http_guard *guard, const struct bruit_addr *peer);

/* br_http_is_trusted() for an admitted request. */
bool br_http_guard_trusts(const struct br_http_guard *guard, const struct br_http_attempt *attempt);

/* Counts the request against the rate of its address. Returns false if that is used up. */
bool br_http_guard_charge(struct br_http_guard *guard, const struct br_http_attempt *attempt, bruit_time now);

#endif
