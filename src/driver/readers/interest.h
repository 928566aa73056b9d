/*
 * An index of readers by the name or prefix that they wait for, so that a change visits only the readers that it
 * concerns (docs/internals/decisions/0139-wake-by-name.md). A reader is in one of three states:
 *
 *     active   its feature serves it, or will when the client has read its output; the index ignores it
 *     asleep   it has read all changes; the index reads later ones for it
 *     due      a change may concern it, and br_interests_next() will return it
 *
 * When a reader stops sleeping, the index moves its cursor past the changes that did not concern it. Otherwise the
 * cursor of a quiet name would fall out of the engine's log, and the reader would get a gap.
 */
#ifndef BR_DRIVER_READERS_INTEREST_H
#define BR_DRIVER_READERS_INTEREST_H

#include "base/list.h"
#include "text/blob.h"

struct bruit_engine;

/* All zero is an empty index, which holds no memory. */
struct br_interests {
    bool ignores_case;     /* set before the first reader */
    struct br_blob sorted; /* pointers to the interests, by name, and a prefix before the same exact name */
    struct br_list due;
    size_t asleep_count;
    uint64_t cursor; /* no change up to here concerns a reader that is asleep */
};

/* A part of the reader's own struct. The reader sets the first three fields, and zeroes the others. */
struct br_interest {
    struct bruit_bytes name; /* borrowed */
    uint64_t *cursor;        /* the reader's place in the log of changes */
    bool is_prefix;
    bool is_asleep;
    struct br_interests *index; /* or NULL */
    struct br_list due_link;
};

/* Adds an active reader. Returns false without memory. */
bool br_interests_add(struct br_interests *index, struct br_interest *interest);

/* Does nothing if the reader is in no index. */
void br_interest_remove(struct br_interest *interest);

/* These two take a reader in any state. */
void br_interest_activate(struct br_interest *interest);
void br_interest_make_due(struct br_interest *interest);

/* The reader must be active, and its cursor must be behind the newest change. */
void br_interest_sleep(struct br_interest *interest);

/* Makes the sleeping readers of `name` and of its prefixes due. Cost: a few binary searches, and those readers. */
void br_interests_wake(struct br_interests *index, struct bruit_bytes name);
void br_interests_wake_all(struct br_interests *index);

/* Wakes the readers of all new messages. */
void br_interests_follow_topics(struct br_interests *index, struct bruit_engine *engine);

/* Wakes the readers of all changed keys. Unless `alias` is empty, the key `alias` + KEY also wakes those of KEY. */
void br_interests_follow_keys(struct br_interests *index, struct bruit_engine *engine, struct bruit_bytes alias);

/* The reader whose removal costs least, or NULL if the index is empty. */
struct br_interest *br_interests_last(const struct br_interests *index);

bool br_interests_have_due(const struct br_interests *index);

/* Activates and returns the reader that has been due for longest, or returns NULL. */
struct br_interest *br_interests_next(struct br_interests *index);

#endif
