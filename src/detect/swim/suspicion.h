/*
 * Suspicions: how long each suspect has to refute before it is declared dead.
 *
 * This is Lifeguard's dynamic timeout (docs/spec/wire/memberlist.md 7.7). A suspicion begins with the longest
 * timeout. Each further member that accuses the same suspect shortens it, down to the shortest timeout when k of them
 * have. This file only keeps the time: the engine declares the suspect dead. view.suspicion[slot] is an index into this
 * table.
 *
 * Timer: one deadline for each suspicion.
 */
#ifndef BR_DETECT_SWIM_SUSPICION_H
#define BR_DETECT_SWIM_SUSPICION_H

#include "base/heap.h"
#include "member/core.h"

struct br_suspicion_entry {
    bruit_time start;
    bruit_time min;
    bruit_time max;
    uint32_t slot; /* of a free entry: 0 */
    uint32_t k;    /* how many further accusers shorten the timeout to `min`; 0: it begins there */
    uint32_t confirmations;
    uint32_t next_free;
    bool is_adjourned;
    bool has_verdict; /* another member has declared the suspect failed */
    uint8_t cause;    /* of that verdict, or 0 */
};

struct br_suspicion {
    struct br_core *core;
    struct br_suspicion_entry *entries; /* index 0 unused */
    uint64_t *accusers;       /* `stride` for each entry: hashes of the names, the first accuser first */
    struct br_heap deadlines; /* by index of entries */
    uint32_t stride;
    uint32_t capacity;
    uint32_t used; /* entries ever used, 0 included */
    uint32_t free;
    uint32_t count; /* suspicions that run */
    uint32_t members_min; /* the size of a state that is being merged, which the view does not show yet; or 0 */
    uint8_t key[16];
};

void br_suspicion_init(struct br_suspicion *s, struct br_core *core);
void br_suspicion_fini(struct br_suspicion *s);

/* The next start will not fail: 0, or BRUIT_ENOMEM. */
int br_suspicion_reserve(struct br_suspicion *s);

/*
 * Starts the suspicion of `slot`, whose first accuser is called `accuser`. One that runs already is replaced. Room must
 * have been reserved.
 */
void br_suspicion_start(struct br_suspicion *s, uint32_t slot, struct bruit_bytes accuser, bruit_time now);

/*
 * One more accuser. True when it counts, that is, when a suspicion runs, the accuser is new, and there were fewer than
 * k before it. Then the deadline has come nearer, possibly to `now`, and the accusation should be passed on.
 */
bool br_suspicion_confirm(struct br_suspicion *s, uint32_t slot, struct bruit_bytes accuser, bruit_time now);

/* Lets the suspicion of `slot`, if there is one, end within the shortest timeout from `now`, confirmed or not. */
void br_suspicion_hasten(struct br_suspicion *s, uint32_t slot, bruit_time now);

/*
 * Another member has declared the suspect failed, for `cause`. True if our suspicion has lasted `least`, so that the
 * caller shall take the verdict. Otherwise the suspicion now ends when it has lasted that long.
 */
bool br_suspicion_take_verdict(struct br_suspicion *s, uint32_t slot, uint8_t cause, bruit_time least);

/* Forgets the suspicion of `slot`, if there is one. Call it before the slot is released. */
void br_suspicion_cancel(struct br_suspicion *s, uint32_t slot);

/* The earliest deadline, or BRUIT_NEVER. */
bruit_time br_suspicion_deadline(const struct br_suspicion *s);

/* The member whose suspicion is the first to have ended by `now`, or 0. */
uint32_t br_suspicion_first_due(const struct br_suspicion *s, bruit_time now);

/* Lets the suspicion of `slot` run until `until`; false the second time. No confirmation shortens that time. */
bool br_suspicion_adjourn(struct br_suspicion *s, uint32_t slot, bruit_time until);

/* The same as often as needed. Confirmations may shorten that time again. */
void br_suspicion_postpone(struct br_suspicion *s, uint32_t slot, bruit_time until);

/* We were stalled for `gap`: every suspect has that much more time. */
void br_suspicion_delay(struct br_suspicion *s, bruit_time gap);

/* Asserts that each running suspicion has a deadline and belongs to a suspect. */
void br_suspicion_verify(const struct br_suspicion *s);

#endif
