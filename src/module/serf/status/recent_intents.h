/*
 * Recent intents: join and leave intents of members that we do not know yet.
 *
 * An intent can arrive before the alive message of its member. It is kept for a while and applied when the member is
 * known (docs/spec/wire/serf.md, 5.2). Of each name only the intent with the greatest Lamport time is kept. Their
 * number is bounded, since anybody can make up names.
 */
#ifndef BR_MODULE_SERF_STATUS_RECENT_INTENTS_H
#define BR_MODULE_SERF_STATUS_RECENT_INTENTS_H

#include "base/alloc.h"
#include "base/table.h"

/* Serf has no bound. 8,192 names are far more than ever wait, and cost at most some 2.5 MB. */
#define BR_INTENTS_MAX 8192

struct br_intent {
    uint8_t *name; /* NULL: free */
    uint8_t name_size;
    bool is_leave;
    uint64_t time;
    bruit_time stored;
};

struct br_intents {
    struct br_alloc *alloc;
    struct br_table by_name;
    struct br_intent *items;
    uint32_t used; /* items ever used */
    uint32_t count;
    uint32_t capacity;
    uint8_t key[16];
};

void br_intents_init(struct br_intents *intents, struct br_alloc *alloc, const uint8_t key[16]);
void br_intents_fini(struct br_intents *intents);

/* Keeps an intent if it is the newest of its name. True: it was kept, and should be passed on. */
bool br_intents_put(struct br_intents *intents, struct bruit_bytes name, bool is_leave, uint64_t time,
                    bruit_time now);

/* The intent that is kept for `name`, or NULL. */
const struct br_intent *br_intents_find(const struct br_intents *intents, struct bruit_bytes name);

/* Drops the intents that were stored before `horizon`. */
void br_intents_expire(struct br_intents *intents, bruit_time horizon);

#endif
