/* The kept seeds: looks them up in each round of the engine, which decides all else (<bruit/seeds.h>). */
#ifndef BR_UV_SEEDS_H
#define BR_UV_SEEDS_H

#include "driver/uv/lookup.h"

struct br_uv_seed {
    char *text;
    bool is_trusted;
    bool is_failing; /* its last lookup failed, and the trace has the reason */

    /* Of a command, which does not run in each round: */
    struct bruit_addr *remembered; /* owned; its last answer */
    size_t remembered_count;
    uint64_t run_count;
    bruit_time ran_at;
};

struct br_uv_seeds {
    struct br_uv_seed *items; /* the oldest first */
    size_t count;
    uint32_t flags;
    bool is_on;                    /* config.retry_interval is not 0 */
    struct br_uv_lookups *lookups; /* under way, of all `items`; or NULL */
};

/* Begins the lookups of a round, unless those of the last one still run. False: no seeds are kept. */
bool br_uv_seeds_look_up(struct bruit_uv *uv);
void br_uv_seeds_close(struct bruit_uv *uv);

/* Tells the engine which ranges of ports these finished lookups have. */
void br_uv_seeds_note_ranges(struct bruit_uv *uv, const struct br_uv_lookups *lookups);

/* Tells the engine that these lookups have begun, or how they have ended. */
void br_uv_seeds_note_lookups(struct bruit_uv *uv, const struct br_uv_lookups *lookups, bool have_ended);

#endif
