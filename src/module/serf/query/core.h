/*
 * The state of the query module, shared by its files:
 *
 *     module.c  the module's table, hooks, options and clock
 *     ask.c     our own queries, and the answers to them until their end
 *     answer.c  queries that come: passed on, given to the program, answered; and answers that we relay
 *
 * Our own queries are put to ourselves as well, and our answers to them travel as datagrams like all others. So no hook
 * of a module is ever called while another module calls a function of the host.
 */
#ifndef BR_MODULE_SERF_QUERY_CORE_H
#define BR_MODULE_SERF_QUERY_CORE_H

#include "base/ring.h"
#include "base/token_bucket.h"
#include "codec/serf.h"
#include "module/serf/query/collect.h"
#include "module/host.h"
#include "module/serf/lamport.h"
#include "module/serf/recent.h"
#include "module/broadcast_log.h"

#include <bruit/query.h>

/* Broadcasts go out in the order intents, queries, events (section 13). */
#define BR_QUERY_ORDER 1

/* The names of queries from modules to modules begin with this. */
#define BR_QUERY_INTERNAL "_serf_"

struct br_queries {
    struct bruit_host *host;
    const struct br_tracer *tracer;
    struct bruit_query_options options;
    struct br_lamport clock;
    struct br_collectors running; /* queries of ours */
    struct br_recall recall;      /* the numbers of the queries that came lately */
    struct br_told told;
    uint32_t burst;                       /* our queries since the queue of gossip was last short */
    uint64_t min_time;                    /* queries before this time are refused */
    struct br_ring asked;                 /* struct asked: the queries that may still be answered */
    uint64_t asked_first;                 /* handle of its first item */
    struct br_token_bucket filter_budget; /* what the filters of others' queries may cost */
};

/* ---- module.c ---- */

/* The state of an engine's query module; NULL: it has none. */
struct br_queries *br_query_of(const struct bruit_engine *engine);

static inline const struct bruit_engine *br_query_engine(const struct br_queries *q)
{
    return bruit_host_engine(q->host);
}

static inline bool br_query_is_internal(struct bruit_bytes name)
{
    size_t size = sizeof BR_QUERY_INTERNAL - 1;
    return name.size >= size && memcmp(name.data, BR_QUERY_INTERNAL, size) == 0;
}

/* ---- ask.c ---- */

/* Sends a module's question: see struct br_carrier. */
int br_query_ask(void *self, uint32_t asker, const char *name, struct bruit_bytes payload, bool until_all,
                 uint32_t *request);
/* An answer came. */
void br_query_hear_response(struct br_queries *q, struct bruit_bytes body, const struct bruit_addr *from);
/* Ends queries whose time is up, and puts our modules' questions to our own modules. */
void br_query_on_time(void *self);

/* ---- answer.c ---- */

void br_query_answer_init(struct br_queries *q);
void br_query_answer_fini(struct br_queries *q);
/* A query came. */
void br_query_hear(struct br_queries *q, struct bruit_bytes message, struct bruit_bytes body,
                   const struct bruit_addr *from);
/* An answer came that we are to pass on to whoever asked. */
void br_query_hear_relay(struct br_queries *q, struct bruit_bytes body, const struct bruit_addr *from);
/*
 * Handles a query: remembers it, passes it on if `pass_on`, and gives it to the program if it is for us. `*handle` is
 * then the handle to answer it with, else 0. Returns 0, BRUIT_EEXIST when it came before, BRUIT_ENOMEM or BRUIT_EFULL.
 */
int br_query_take(struct br_queries *q, const struct br_serf_query *query, struct bruit_bytes message,
                  bool pass_on, uint64_t *handle);
/* Gives an internal query that br_query_take() has accepted to the module that it is for. */
void br_query_put(struct br_queries *q, const struct br_serf_query *query, uint64_t handle);
/* A module's answer, and how long it may be: see struct br_carrier. */
int br_query_respond(void *self, uint64_t handle, struct bruit_bytes payload);
size_t br_query_answer_room(void *self, uint64_t handle);

#endif
