/* The marks of maintenance that are in force (codec/catalog/mark.h). A mark is valid until the next input. */
#ifndef BR_MODULE_SERVICE_MARKS_H
#define BR_MODULE_SERVICE_MARKS_H

#include "codec/catalog/mark.h"

/*
 * The marks that hold a whole node, which `n` counts from 0: its own, and then those of its tags. `meta` has the tags
 * of a member, and is empty for an external node. Returns false after the last.
 */
bool br_marks_of_node(const struct bruit_engine *engine, struct bruit_bytes node, struct bruit_bytes meta, size_t n,
                      struct br_mark *out);

/* The mark of one instance. One that was set for a service of another name does not count. */
bool br_mark_of_instance(const struct bruit_engine *engine, struct bruit_bytes node, const char *id, const char *name,
                         struct br_mark *out);

#endif
