/*
 * Joins that are under way: the targets of each, and what became of them. The engine's streams do the work. A join has
 * succeeded when one of its targets was reached (docs/spec/wire/memberlist.md 6.9).
 */
#ifndef BR_SPREAD_JOIN_H
#define BR_SPREAD_JOIN_H

#include "base/alloc.h"

#include <bruit/engine.h>

#define BR_JOIN_TARGETS_MAX 64

/* Joins that may be under way at once. Programs join once, or retry one after the other. */
#define BR_JOINS_MAX 16
/* And as many that have ended and whose results the program is still reading, while it may already start new ones. */
#define BR_JOIN_PLACES (2 * BR_JOINS_MAX)

struct br_join_request {
    struct bruit_join_result *results; /* the names and texts in them are copies */
    uint32_t number;                   /* 0: free */
    uint32_t flags;
    uint32_t count;
    uint32_t pending;
    uint32_t contacted;
    uint32_t attempt; /* with is_attempt: its number */
    bool is_attempt;  /* the engine has made it for itself (engine/search.h) */
    bool is_untold; /* decided, but the event that says so found no memory */
};

struct br_join {
    struct br_alloc *alloc;
    struct br_join_request requests[BR_JOIN_PLACES];
    uint32_t last; /* the last number that was given out */
    bool has_answer; /* another member has answered a join or a sync, with all members that it knows */
    bool has_list; /* we have merged the whole state of another member, whichever side dialled */
    bool awaits_state; /* br_host_set_awaits_state() */
    bool requires_list; /* br_host_require_list() */
    bruit_time list_ask_at; /* until then no module gets another sync for that */
};

void br_join_init(struct br_join *join, struct br_alloc *alloc);
void br_join_fini(struct br_join *join);

/*
 * A new request for `count` targets (1 to BR_JOIN_TARGETS_MAX), all pending: its number, or 0 with the reason in
 * *error.
 */
uint32_t br_join_begin(struct br_join *join, const struct bruit_join_target *targets, size_t count,
                       uint32_t flags, int *error);

/*
 * Notes what became of one target. Returns the request if that was the last pending one, else NULL. The caller delivers
 * the results, and then calls br_join_end().
 */
struct br_join_request *br_join_result(struct br_join *join, uint32_t number, uint32_t index, int error,
                                       struct bruit_bytes text);
/* The flags of all requests that have targets pending, or'ed. */
uint32_t br_join_flags(const struct br_join *join);
struct br_join_request *br_join_find(struct br_join *join, uint32_t number);
/* One that is_untold, or NULL. */
struct br_join_request *br_join_untold(struct br_join *join);
/* The BRUIT_EVENT_JOIN_DONE of a request that is decided; it lends the results. */
struct bruit_event br_join_event(const struct br_join_request *request);
void br_join_end(struct br_join *join, struct br_join_request *request);

#endif
