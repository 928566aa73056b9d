/*
 * The flight recorder: what this agent heard about each member, and from whom.
 *
 * When a member was declared dead, people ask who reported it and why. The log answers this only if it was stored at
 * level DEBUG on the right machine. So the agent keeps trace records about the states of members in memory, the last
 * BR_RECORDER_LINES of them: one for each change, none for periodic events. It also records senders that were refused
 * because of their keys or label, once a minute for each reason, because some try every second.
 */
#ifndef BR_AGENT_LOG_RECORDER_H
#define BR_AGENT_LOG_RECORDER_H

#include "base/bytes.h"

#include <bruit/stats.h>
#include <bruit/trace.h>

/* Some 130 bytes each. A member that fails and returns makes five to ten. */
#define BR_RECORDER_LINES 2048

struct br_recorder_line {
    uint64_t wall_ms; /* since 1970 */
    const char *kind; /* the record's name in trace.def, a static string */
    uint32_t size;    /* of the sentence */
    uint16_t about;   /* bytes of the member's name, which follow the sentence, escaped; 0: ourselves */
    char text[];
};

struct br_recorder {
    struct br_recorder_line **lines; /* a ring that grows to BR_RECORDER_LINES places */
    size_t first;                    /* the place of the oldest */
    size_t count;
    uint64_t forgotten;                    /* older ones that made room */
    uint64_t refused_ms[BRUIT_DROP_COUNT]; /* when one refused for this reason was kept last */
    uint64_t port_changed_ms;              /* likewise for a changed port, which each ping reports */
};

void br_recorder_fini(struct br_recorder *recorder);

/* Keeps the record, whose sentence is `text`, if it belongs here. */
void br_recorder_hear(struct br_recorder *recorder, const struct bruit_trace_record *record,
                      struct bruit_bytes text);

/*
 * The member with this escaped name has been revoked. The engine spreads that as the member's own leave, so this line
 * takes the place of the one that says so.
 */
void br_recorder_note_revocation(struct br_recorder *recorder, const char *name);

/* The kept lines, oldest first: index 0, 1, ... until NULL. */
const struct br_recorder_line *br_recorder_kept(const struct br_recorder *recorder, size_t index);

#endif
