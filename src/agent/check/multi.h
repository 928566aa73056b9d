/* libcurl's multi interface on the agent's loop, and what else the transfers of one loop share. */
#ifndef BR_AGENT_CHECK_MULTI_H
#define BR_AGENT_CHECK_MULTI_H

#include "agent/check/authorities.h"

#ifdef BR_HAS_CURL

/* Gets the CURLOPT_PRIVATE of a handle that has ended, and must remove that handle. */
typedef void br_transfers_done_fn(void *context, CURLcode result);

struct br_transfers {
    CURLM *multi;
    uv_timer_t timer;
    br_transfers_done_fn *on_done;
    struct br_authorities authorities;
};

/* Returns NULL without memory. br_transfers_close (kind.h) frees the result. */
struct br_transfers *br_transfers_open(uv_loop_t *loop, br_transfers_done_fn *on_done);

#endif
#endif
