/* What the files of the roll call do for each other; roll_call.c has the stages. */
#ifndef BR_DETECT_WATCH_ROLL_H
#define BR_DETECT_WATCH_ROLL_H

#include "detect/watch/parts.h"

enum mark {
    UNCALLED, /* also a member that has joined or refuted since */
    AWAITED,  /* the caller has yet to tell us about it */
    CALLED,
    PASSED_OVER, /* absent, and another member calls or examines it */
    DIALLING,
    HELD,    /* a connection has opened, and brought no answer */
    DIALLED, /* none opens */
    REFUSED,
    ENDED, /* it refuses, and our links show that this is a crash */
    ANSWERS_BY_STREAM,
    BRIDGED, /* it answers through a relay, so it cannot be one, nor a witness */
    PRESENT,
};

/* ---- roll_call.c ---- */

bool br_roll_call_is_silent(const struct br_watch *w, uint32_t slot);
/* Is this another live member, for which the call has a mark? */
bool br_roll_call_includes(const struct br_watch *w, uint32_t slot);

/* ---- roll_sample.c ---- */

enum br_sample { BR_SAMPLE_UNCLEAR, BR_SAMPLE_MAJORITY, BR_SAMPLE_MINORITY };

/* Marks the members of this pass as called. */
void br_roll_sample_draw(struct br_watch *w);
enum br_sample br_roll_sample_judge(const struct br_watch *w);
/* Passes over the absent that another member precedes on the ring, because that one examines them. */
void br_roll_sample_keep_own(struct br_watch *w);

/* ---- roll_count.c ---- */

/* Sends the count to the next members, in about `batch` datagrams. Returns false if all had it already. */
bool br_roll_count_send(struct br_watch *w, uint32_t batch);
/* Takes one part. Returns true if the count is complete, and has then marked some of its absent as called. */
bool br_roll_count_take(struct br_watch *w, const struct br_note *note);

#endif
