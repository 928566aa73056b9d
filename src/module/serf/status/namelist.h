/*
 * A set of names, for finding the names of one list in another. The bytes are borrowed.
 */
#ifndef BR_MODULE_SERF_STATUS_NAMELIST_H
#define BR_MODULE_SERF_STATUS_NAMELIST_H

#include "base/alloc.h"
#include "base/table.h"

struct br_namelist {
    struct br_alloc *alloc;
    struct br_table table;
    struct bruit_bytes *names; /* borrowed bytes */
    uint32_t count;            /* of `names`, including those that were taken out */
    uint32_t taken;            /* how many of them br_namelist_take_any() has looked at */
    uint32_t capacity;
    uint8_t key[16];
};

void br_namelist_init(struct br_namelist *list, struct br_alloc *alloc, const uint8_t key[16]);
void br_namelist_fini(struct br_namelist *list);

/*
 * Begins a set of at most `count` names; the last one must be empty. 0, or BRUIT_ENOMEM.
 */
int br_namelist_reset(struct br_namelist *list, uint32_t count);

/* Ends a set, which must be empty. Its memory is kept for the next one, unless it is very much. */
void br_namelist_end(struct br_namelist *list);

/* Adds a name, unless it is in the set already. There must be room. */
void br_namelist_put(struct br_namelist *list, struct bruit_bytes name);

/* Takes a name out; false when it was not in the set. */
bool br_namelist_take(struct br_namelist *list, struct bruit_bytes name);

/* Takes out the name that was added first; false when the set is empty. */
bool br_namelist_take_any(struct br_namelist *list, struct bruit_bytes *name);

#endif
