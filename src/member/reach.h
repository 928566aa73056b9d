/*
 * Which members count when we decide whether we are in the minority of a partition. docs/spec/membership.md states
 * the rule.
 */
#ifndef BR_MEMBER_REACH_H
#define BR_MEMBER_REACH_H

#include "codec/life.h"

enum br_standing { BR_UNCOUNTED, BR_REACHED, BR_OUT_OF_REACH };

/*
 * `cause` is that of codec/life.h. `is_settled`: the member has announced a restart, or a majority has answered us
 * since it failed. A member that failed with refused connections does not count either. A firewall refuses too,
 * but such a failure is declared only by a majority, or after a crash has closed links.
 */
enum br_standing br_standing_of(enum bruit_state state, uint8_t cause, bool is_settled);

/* What link monitoring asks the status module, which keeps members for longer than the view does. `self` is the
 * module's state. */
struct br_count_keeper {
    bool (*is_dismissed)(const void *self, uint32_t slot); /* it is leaving, has left or was pruned */
    bool (*is_settled)(const void *self, uint32_t slot);   /* it has failed, and no longer counts */
    bool (*is_minority)(const void *self);
};

/* Exactly half is no majority: the other half may think the same. */
bool br_is_majority(uint32_t reached, uint32_t total);

#endif
