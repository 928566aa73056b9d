/* The marks of maintenance that are in force (codec/catalog/mark.h). A mark is valid until the next input. */
#ifndef BR_MODULE_SERVICE_MARKS_H
#define BR_MODULE_SERVICE_MARKS_H

#include "codec/catalog/mark.h"

struct br_services; /* the state of bruit_service_module */

/*
 * The mark that holds an instance of this ID and name. With an empty ID, that of the whole node: its own, or else that
 * of its first marked tag. `meta` has the tags of a member, and is empty for an external node.
 */
bool br_service_find_mark(struct br_services *services, struct bruit_bytes node, struct bruit_bytes meta,
                          const struct bruit_service *service, struct br_mark *out);

#endif
