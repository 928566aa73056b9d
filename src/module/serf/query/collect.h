/*
 * Collectors: our own queries that are running, and who has answered each (docs/spec/wire/serf.md, section 7.5).
 *
 * An answer names the Lamport time of its query. It may come several times, through relays or because packets are
 * repeated; of each member one acknowledgement and one response count. Names are remembered as keyed hashes of 64 bits.
 *
 * Unlike Serf's, a query may end as soon as everybody for whom it was meant has answered.
 */
#ifndef BR_MODULE_SERF_QUERY_COLLECT_H
#define BR_MODULE_SERF_QUERY_COLLECT_H

#include "base/alloc.h"
#include "base/buf.h"

#include <bruit/query.h>

/* A member that has answered, or is expected to. */
struct br_party {
    uint64_t name; /* its hash */
    uint32_t flags;
};

struct br_collector {
    uint64_t ltime;
    uint32_t id;
    uint32_t request;
    uint32_t asker; /* the module that asks, plus 1; 0: the program */
    bool wants_ack;
    bool is_early;
    uint8_t until; /* enum bruit_query_until */
    bruit_time deadline;
    struct br_party *parties; /* who has answered; and who is expected to, if `until` needs that */
    uint32_t party_count;
    uint32_t party_capacity;
    uint32_t party_max;
    uint32_t waiting; /* how many of the expected ones have not answered yet */
    uint32_t expected;
    uint32_t acks;
    uint32_t responses;
    struct br_buf *question; /* of a module, which our own modules are still to be asked; or NULL */
    uint64_t question_handle;
    bruit_time question_at;
};

struct br_collectors {
    struct br_alloc *alloc;
    struct br_collector **items;
    uint32_t count;
    uint32_t capacity;
    uint32_t request_last;
    uint8_t key[16];
};

void br_collectors_init(struct br_collectors *cs, struct br_alloc *alloc, const uint8_t key[16]);
void br_collectors_fini(struct br_collectors *cs);

/* A new collector, with a request number and no deadline yet; NULL without memory. */
struct br_collector *br_collectors_add(struct br_collectors *cs);
/* Takes one out of the list, so that its end can be told; then call br_collector_free(). */
void br_collectors_remove(struct br_collectors *cs, struct br_collector *c);
void br_collector_free(struct br_collectors *cs, struct br_collector *c);

struct br_collector *br_collectors_at(const struct br_collectors *cs, uint64_t ltime);
struct br_collector *br_collectors_find(const struct br_collectors *cs, uint32_t request);
/* The next one whose deadline has come, or that has a question for our own modules; or NULL. */
struct br_collector *br_collectors_due(const struct br_collectors *cs, bruit_time now);
bruit_time br_collectors_deadline(const struct br_collectors *cs);

/* This member is expected to answer: 0, or BRUIT_ENOMEM. */
int br_collector_expect(struct br_collectors *cs, struct br_collector *c, struct bruit_bytes name);

/*
 * A member has answered: 0; BRUIT_EEXIST when it had done so before; BRUIT_EFULL when more have answered than there are
 * members; or BRUIT_ENOMEM. If that was the last expected answer, the deadline becomes `now`.
 */
int br_collector_hear(struct br_collectors *cs, struct br_collector *c, struct bruit_bytes from, bool is_ack,
                      bruit_time now);

/* A member has failed or left: its answers are no longer expected. */
void br_collectors_forget(struct br_collectors *cs, struct bruit_bytes name, bruit_time now);

/* Sets the deadline to `now` if no more answers are expected. */
void br_collector_check(struct br_collector *c, bruit_time now);

#endif
