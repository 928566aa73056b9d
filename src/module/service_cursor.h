/* For the agent, which reads a large catalogue over many turns of its loop, and shares its records with the store. */
#ifndef BR_MODULE_SERVICE_CURSOR_H
#define BR_MODULE_SERVICE_CURSOR_H

#include "base/buf.h"

#include <bruit/service.h>

/* Bytes of a record in front of the encoded service. */
#define BR_SERVICE_HEAD_SIZE 9

/* Begins an iteration of bruit_service_next() over one member, behind the ID `after`, which need not exist. */
const struct bruit_instance *br_service_first_after(struct bruit_engine *engine, struct bruit_bytes member,
                                                    const char *after);

/* The record of the instance that was just read, or NULL if the reader has added a check. The caller may hold it. */
struct br_buf *br_service_last_record(const struct bruit_engine *engine);
struct br_alloc *br_service_alloc(const struct bruit_engine *engine); /* for br_buf_drop() */

/* Whether that instance may change with its member's process although the store stays the same. */
bool br_service_last_follows_process(const struct bruit_engine *engine);

/* Deletes a record of another member, which restores it if it returns. False: the store cannot write now. */
bool br_service_remove_foreign(struct bruit_engine *engine, struct bruit_bytes member, const char *id, bruit_time now);

/* Call it at each BRUIT_EVENT_STATUS, so that bruit_service_next_changed_name() also reports a removed member. */
void br_service_note_status(struct bruit_engine *engine, struct bruit_bytes member);

struct br_service_listener {
    /* A record comes or goes. With an empty `id` the member has changed, and with an empty `member` any may have.
     * The store is in mid-change, so the listener must not use the engine. */
    void (*on_record)(void *context, struct bruit_bytes member, struct bruit_bytes id);
    void (*on_end)(void *context); /* the engine is being freed: drop all records */
    void *context;
};

/* Sets the one listener; all zero removes it. */
void br_service_listen(struct bruit_engine *engine, struct br_service_listener listener);

#endif
