/*
 * The names of writers. A write carries only a hash of its member's name (codec/kv.h), and the agent resolves it among
 * the names that it has seen: those of the member list, and those that it has noted, which outlast their members.
 */
#ifndef BR_AGENT_CORE_WRITERS_H
#define BR_AGENT_CORE_WRITERS_H

#include <bruit/bruit.h>

/* Start with all zero. */
struct br_writer_names {
    struct br_writer_name *items; /* owned; sorted by hash */
    size_t count, capacity;
};

void br_writer_names_release(struct br_writer_names *names);

/*
 * Keeps a copy of a name. When 1,024 or more are kept, those without a write in the store may be dropped, so the store
 * must have been loaded.
 */
void br_writer_names_note(struct br_writer_names *names, const struct bruit_engine *engine, struct bruit_bytes name);

/* Notes the names that the member list has gained without an event. */
void br_writer_names_note_listed(struct br_writer_names *names, const struct bruit_engine *engine);

/*
 * The name with this hash, until the next call. It is empty if there is none, or more than one. The observer of the
 * store may call this. Cost: a binary search, and a pass over the members for the first question about a hash.
 */
struct bruit_bytes br_writer_names_find(struct br_writer_names *names, const struct bruit_engine *engine,
                                        uint32_t writer);

#endif
