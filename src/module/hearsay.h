/* How well an end is known, for modules that delete because of it. module/serf/status/ has the functions. */
#ifndef BR_MODULE_HEARSAY_H
#define BR_MODULE_HEARSAY_H

#include <bruit/module.h>
#include <bruit/status.h>

/* Has a goodbye named this life of a member that the view has forgotten since? */
bool br_status_has_said_goodbye(const struct bruit_engine *engine, struct bruit_bytes name, uint32_t life);

/* Do we list this member as left, although a peer has told of a later join? We have then missed how it ended. */
bool br_status_is_leave_outdated(const struct bruit_engine *engine, struct bruit_bytes name);

/* Has a force-leave removed this name from our list? That is remembered for tombstone_timeout. */
bool br_status_is_pruned(const struct bruit_engine *engine, struct bruit_bytes name);

/* Is cut_off_timeout 0? A minority then answers as a majority would. */
bool br_status_is_never_cut_off(const struct bruit_engine *engine);

#endif
