/*
 * What the files of the quorum check, the *roll call* in identifiers, do for each other. quorum_check.c has the
 * stages.
 */
#ifndef BR_DETECT_WATCH_QUORUM_H
#define BR_DETECT_WATCH_QUORUM_H

#include "detect/watch/parts.h"

enum mark {
    UNCALLED, /* not pinged; also a member that has joined or changed since */
    AWAITED,  /* another member pings everybody for our side, and has yet to tell us if this member answered */
    CALLED,
    PASSED_OVER, /* absent, and another member pings it or confirms its failure */
    DIALLING,
    HELD,    /* a connection has opened, and brought no answer */
    DIALLED, /* no connection opens */
    REFUSED,
    ENDED, /* the member refuses connections, and our links show that this is a crash */
    ANSWERS_BY_STREAM,
    BRIDGED, /* the member answers only through a relay, so it can be no relay or indirect prober */
    PRESENT,
};

/* ---- quorum_check.c ---- */

bool br_quorum_is_silent(const struct br_watch *w, uint32_t slot);
/* Is this another live member, for which the quorum check has a mark? */
bool br_quorum_includes(const struct br_watch *w, uint32_t slot);

/* ---- quorum_sample.c ---- */

enum br_sample { BR_SAMPLE_UNCLEAR, BR_SAMPLE_MAJORITY, BR_SAMPLE_MINORITY };

/* Marks the members of this pass as called. */
void br_quorum_sample_draw(struct br_watch *w);
enum br_sample br_quorum_sample_judge(const struct br_watch *w);
/* Leaves to us only the absent members between us and the next one on the ring that has answered. That member
 * confirms the failures behind it. */
void br_quorum_sample_keep_own(struct br_watch *w);

/* ---- quorum_count.c ---- */

/*
 * Tells the next members who has answered our quorum check, in about `batch` datagrams. Returns false if all have been
 * told already.
 */
bool br_quorum_count_send(struct br_watch *w, uint32_t batch);
/*
 * Takes one part of another member's list of who has answered its quorum check. Returns true if all parts have come;
 * some of the members that did not answer are then marked for our own pings.
 */
bool br_quorum_count_take(struct br_watch *w, const struct br_note *note);

#endif
