/*
 * Joins by name: resolves every name, contacts every address, and reports all results together.
 *
 * A join has two phases. *Resolving*: all names are looked up (lookup.h).
 * *Contacting*: bruit_join() with up to 64 addresses at a time, so that a name with a thousand addresses does not
 * open a thousand connections.
 *
 * The rules are in docs/spec/wire/memberlist.md section 6.9. memberlist's additional query over TCP is omitted,
 * because the system's resolver uses TCP when needed.
 */
#ifndef BR_UV_RESOLVE_H
#define BR_UV_RESOLVE_H

#include "driver/uv/last_join.h"

/*
 * The targets of one bruit_join(). Also the addresses of one name that are contacted in any case: further ones only
 * until another member has answered, or a thousand members that start together would each sync with all.
 */
#define BR_JOIN_ADDRESSES_MAX 64

struct br_uv_join;

struct br_uv_joins {
    struct br_uv_join *first;
    struct br_uv_last_seed *last_seeds; /* owned; a list */
    bool has_begun_last;                /* each of them has a join */
};

/* Starts what is ready to start: on the loop's turn after bruit_uv_join_names(). */
void br_uv_joins_run(struct bruit_uv *uv);
/* True when this end of a join was one of ours; it is taken note of. */
bool br_uv_joins_take(struct bruit_uv *uv, const struct bruit_event *event);
/* Does a join wait for the lookup of this seed? */
bool br_uv_joins_are_resolving(const struct bruit_uv *uv, const char *text);
/* Ends all joins with BRUIT_ECLOSED. */
void br_uv_joins_close(struct bruit_uv *uv);

#endif
