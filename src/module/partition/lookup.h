/*
 * What other modules may ask about a partition and about former members, beside <bruit/status.h>. They include no
 * other header of this folder, and none of the status module: see DOORS in tools/tidy.
 */
#ifndef BR_MODULE_PARTITION_LOOKUP_H
#define BR_MODULE_PARTITION_LOOKUP_H

#include <bruit/module.h>
#include <bruit/status.h>

/* Has the process with this run ID sent a leave message? Only for members that the view has forgotten since. */
bool br_status_has_said_goodbye(const struct bruit_engine *engine, struct bruit_bytes name, uint32_t life);

/* Our reconnect_timeout for this member, which its tag rc_tm may shorten. 0 without the status module. */
bruit_time br_status_reconnect_timeout_of(const struct bruit_engine *engine, struct bruit_bytes name);

/*
 * The seconds of the tag rc_tm if the process with this run ID has crashed, and 0 if we list it in another way or
 * without the tag. If we do not list that process, the answer is `unlisted`.
 */
uint32_t br_status_crash_timeout_s(const struct bruit_engine *engine, struct bruit_bytes name, uint32_t life,
                                   uint32_t unlisted);

/* Do we list this member as left, although a peer has told of a later join? We have then missed how it ended. */
bool br_status_is_leave_outdated(const struct bruit_engine *engine, struct bruit_bytes name);

/* Has a force-leave removed this name from our list? That is remembered for tombstone_timeout. */
bool br_status_is_pruned(const struct bruit_engine *engine, struct bruit_bytes name);

/* Returns the next leaving member, or 0. Start with *position 0. The call is free while no member is leaving. */
bruit_node br_status_next_leaving(const struct bruit_engine *engine, uint32_t *position);

/* Is cut_off_timeout 0? A minority then answers as a majority would. */
bool br_status_is_never_cut_off(const struct bruit_engine *engine);

/* Has this member been out of reach for cut_off_timeout, counted across our restarts? We then answer as if it had
 * ended. */
bool br_status_is_written_off(const struct bruit_engine *engine, struct bruit_bytes name);

/*
 * After a restart, rejoin.c lists the remembered members that have not turned up as failed. Modules hear of that
 * as BRUIT_CHANGE_EVIDENCE of our own member. Only during that hook: was one of those members alive when we
 * stopped?
 */
bool br_remembered_has_just_missed(const struct bruit_engine *engine);

#endif
