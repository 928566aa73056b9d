/* How well an end is known, for modules that delete because of it. module/serf/status/ has the functions. */
#ifndef BR_MODULE_HEARSAY_H
#define BR_MODULE_HEARSAY_H

#include <bruit/status.h>

/*
 * Is the member listed as left only because a sync said so after it had failed? Serf and releases up to 0.3 raise the
 * time of a leave at each sync, so that of an earlier life can overtake the join of the present one. Only the message
 * of a leave surely has its true time.
 */
bool br_status_is_left_by_hearsay(const struct bruit_engine *engine, struct bruit_bytes name);

/*
 * When we heard this life of the member say goodbye, or BRUIT_NEVER. Such a life cannot go on, while one that a
 * force-leave has ended may still run.
 */
bruit_time br_status_goodbye_time(const struct bruit_engine *engine, struct bruit_bytes name, uint32_t life);

/* Could a process of our name run beyond a cut, among enough members to keep the name? Costs a pass over the roll. */
bool br_status_may_lose_name(const struct bruit_engine *engine);
/* The same for another member's name, which a replacement has taken over on our side of the cut. */
bool br_status_is_name_contested(const struct bruit_engine *engine, struct bruit_bytes name);

#endif
