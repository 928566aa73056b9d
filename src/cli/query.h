/* Sends a query through an agent and reads the answers one by one, for the commands that need this. */
#ifndef BR_CLI_QUERY_H
#define BR_CLI_QUERY_H

#include "cli/session.h"
#include "text/flags.h"

/* Every member acknowledges this query without running a handler. */
#define BR_QUERY_PING "_serf_ping"

struct br_cli_query {
    const char *name;
    const char *payload;          /* may be NULL */
    size_t payload_size;          /* 0: up to its zero byte */
    struct br_values nodes;       /* empty: all members */
    const struct br_values *tags; /* valid pairs key=expression, or NULL */
    bool wants_acks;
    uint8_t relay_factor;
    bruit_time timeout; /* 0: the agent's default */
    /* Serf agents ignore these two. */
    bool is_direct;    /* send one datagram to each member instead of gossiping */
    const char *until; /* end early when all have "acked" or "responded"; may be NULL */
};

/* An acknowledgement or a response, borrowed until the next read. */
struct br_cli_answer {
    struct bruit_bytes from, payload;
    bool is_ack;
};

/* Returns 0, or an error of the session. */
int br_cli_query_send(struct br_session *session, const struct br_cli_query *query);

/* Reads the next answer to the last query. Returns false at the end of the query, or when the session breaks. */
bool br_cli_query_next(struct br_session *session, struct br_cli_answer *out);

#endif
