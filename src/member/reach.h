/* Who counts when a member asks whether it is cut off. docs/concepts/membership.md states the rule. */
#ifndef BR_MEMBER_REACH_H
#define BR_MEMBER_REACH_H

#include "member/core.h"

enum br_standing { BR_UNCOUNTED, BR_REACHED, BR_OUT_OF_REACH };

/* `cause` is that of codec/life.h. `is_settled`: the member announced its end, or a majority has answered us since. */
enum br_standing br_standing_of(enum bruit_state state, uint8_t cause, bool is_settled);
/* The same for a member of the view, which does not know who has answered. It settles a failure after `memory`. */
enum br_standing br_standing_in_view(const struct br_core *core, uint32_t slot, bruit_time memory);

/* Exactly half is no majority: the other half may think the same. */
bool br_is_majority(uint32_t reached, uint32_t total);
/* Do we reach less than half of the members in the view? Cost: a pass over it. */
bool br_view_is_outnumbered(const struct br_core *core);

#endif
