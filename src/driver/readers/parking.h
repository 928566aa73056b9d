/*
 * The readers of Python and Go that wait for a topic, a key or a service, in the indexes of interest.h.
 *
 * A binding parks a reader, passes each event of the engine to br_parking_follow(), and then wakes the readers that
 * br_parking_next() names. It holds the engine's lock for each call. The parking owns all its memory, because C may
 * keep no pointer into Go's.
 */
#ifndef BR_DRIVER_READERS_PARKING_H
#define BR_DRIVER_READERS_PARKING_H

#include "driver/readers/interest.h"

#include <bruit/engine.h>

enum br_park_subject { BR_PARK_TOPIC, BR_PARK_KEY, BR_PARK_SERVICE, BR_PARK_SUBJECT_COUNT };

/* All zero is an empty parking. It must then stay at its address. */
struct br_parking {
    struct br_interests readers[BR_PARK_SUBJECT_COUNT];
    uint64_t gate_answers; /* when we last looked; a watcher may wait for the gate, and not for a change */
};

struct br_parked;

/* Frees the readers that are still parked. */
void br_parking_fini(struct br_parking *parking);

/*
 * Parks a reader until news about `name` come from now on; `ticket` is the binding's number for it, and not 0. A reader
 * of topics gives its `cursor`, and must have read all messages. NULL without memory. It may make others due.
 */
struct br_parked *br_park(struct br_parking *parking, struct bruit_engine *engine, enum br_park_subject subject,
                          struct bruit_bytes name, bool is_prefix, uint64_t cursor, uint64_t ticket);

/*
 * Frees a reader, woken or not. Returns the cursor up to which no message or change of a key concerns it. A reader
 * that had read everything when it began to wait goes on from there, or from its own cursor if that is greater.
 */
uint64_t br_unpark(struct br_parked *parked);

void br_parking_follow(struct br_parking *parking, struct bruit_engine *engine, const struct bruit_event *event);

/* The ticket of a reader that should look again, or 0. Each is named once. */
uint64_t br_parking_next(struct br_parking *parking);

#endif
