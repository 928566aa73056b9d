/* The owners that are away, and their phases. Only absent.c and owners.c include this. */
#ifndef BR_MODULE_KV_ABSENT_H
#define BR_MODULE_KV_ABSENT_H

#include "module/kv/owners.h"

/* No hook tells us when a failure is no longer in doubt, so we ask this often during a grace. */
#define REVIEW_EVERY BRUIT_SECOND
/* Afterwards nothing is urgent. A walk this often also drops the owners whose values are gone. */
#define TIDY_EVERY (30 * BRUIT_SECOND)
/* Without room on the disk or in memory, a walk is repeated after this time. */
#define WALK_AGAIN (200 * BRUIT_MILLISECOND)
/* All members ask an owner that has returned whether it is synced, so they do it rarely. */
#define ASK_EVERY (5 * BRUIT_SECOND)

enum owner_phase { OWNER_GRACE, OWNER_ENDED, OWNER_GIVEN_UP, OWNER_RETURNED, OWNER_BACK };

struct br_kv_absent_owner {
    struct br_buf *name; /* held */
    bruit_time since;    /* we count the time of the phase from here */
    bruit_time left_at;  /* when we saw it leave, or 0; the view and a prune may forget that within the grace */
    uint32_t carried;    /* seconds of the phase before that */
    uint32_t noted;      /* the seconds that the values are to carry */
    enum owner_phase phase;
    uint32_t life;   /* the last that has failed while no value was hidden, or 0; a value that names none is its own */
    bool has_failed; /* or left, before our eyes */
    bool was_listed; /* it has had a status during this absence */
    bool has_ended;  /* its last status was a crash or a leave, which even a minority believes */
    bool had_left;   /* the disk says of all its values that their life has said goodbye */
    bool was_held;   /* the last review has held its count back, because we were in doubt */
    bool is_forced;  /* our program has forced it to leave during this absence */
    bool is_synced;  /* it has told us so since its return */
    bool is_awaited; /* a value is in question until then, or until it answers without a store */
    bool has_values; /* the present walk has met one */
    bool is_bare;    /* we hold none of its values, and only count its grace */
    bool has_waiting_value; /* one that the end of RETURNED would show, since we last asked */
    bool is_asked_again;    /* in this phase, because of such a value */
};

/* Sets `index` to the place that the name has or would have. */
struct br_kv_absent_owner *br_kv_absent_find(const struct br_kv *kv, struct bruit_bytes name, uint32_t *index);
/* NULL without room. A later walk then tries again. */
struct br_kv_absent_owner *br_kv_absent_add(struct br_kv *kv, struct bruit_bytes name, uint32_t index,
                                            enum owner_phase phase);
void br_kv_owners_walk_by(struct br_kv *kv, bruit_time delay);
void br_kv_absent_enter_phase(struct br_kv *kv, struct br_kv_absent_owner *owner, enum owner_phase phase);
bool br_kv_is_owner_alive(const struct br_kv *kv, struct bruit_bytes name);
bruit_time br_kv_absent_time(const struct br_kv *kv, const struct br_kv_absent_owner *owner);
uint32_t br_kv_absent_seconds(const struct br_kv *kv, const struct br_kv_absent_owner *owner);
/* Counts on from `seconds` after a break, but from no more than 7/8 of the long phase. The values then carry that. */
void br_kv_absent_count_from(struct br_kv *kv, struct br_kv_absent_owner *owner, uint32_t seconds);
/* A new entry goes on from the count that a value has brought, from the disk or from a peer. */
void br_kv_absent_carry(const struct br_kv *kv, struct br_kv_absent_owner *owner, uint32_t seconds);
/* The leave of a replacement says nothing of the member that it has displaced. */
bool br_kv_absent_may_delete(const struct br_kv *kv, const struct br_kv_absent_owner *owner);
void br_kv_absent_review(struct br_kv *kv, struct br_kv_absent_owner *owner);
void br_kv_absent_review_all(struct br_kv *kv);

#endif
