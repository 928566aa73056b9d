/*
 * An answer that is rendered in slices. It belongs to no request, because any client may leave meanwhile: each slice
 * borrows one of the requests that ask for this answer, to read its parameters.
 */
#ifndef BR_AGENT_CONSUL_DRAFT_H
#define BR_AGENT_CONSUL_DRAFT_H

#include "agent/consul/consul.h"
#include "agent/http/pretty.h"

/* The owner sets the first two fields, and zeroes the others. */
struct br_draft {
    const struct br_source *source;
    const uint8_t *hash_key; /* borrowed; 16 bytes */
    void *work;              /* of the source; NULL unless the draft is between two slices */
    struct br_json json;
    struct br_pretty pretty;
    uint64_t hash; /* of the body, wherever its slices have ended */
    size_t hashed_size;
};

/*
 * The context of a query by br_http_get_local(). The status is 304 while the result of `mark` cannot have changed, and
 * 202 after a slice that was not the last: the caller then repeats the request, or discards the draft.
 */
struct br_local_query {
    struct br_source_mark mark;
    struct br_draft draft; /* zero at first */
};

/*
 * Renders at least one step, and goes on until uv_hrtime() passes the deadline. Returns true when `request` holds the
 * whole answer or an error; otherwise the request is as it was.
 */
bool br_draft_advance(struct br_draft *draft, struct br_http_request *request, struct br_source_mark *mark,
                      bruit_time deadline);

/* Frees what an unfinished draft holds, if anything. */
void br_draft_discard(struct br_draft *draft);

#endif
