/* Who counts when a member asks whether it is cut off. docs/concepts/membership.md states the rule. */
#ifndef BR_MEMBER_REACH_H
#define BR_MEMBER_REACH_H

#include "member/core.h"

enum br_standing { BR_UNCOUNTED, BR_REACHED, BR_OUT_OF_REACH };

/* `cause` is that of codec/life.h. A failure counts while its `age` is below `memory`. */
enum br_standing br_standing_of(enum bruit_state state, uint8_t cause, bruit_time age, bruit_time memory);
/* The same for a member of the view. */
enum br_standing br_standing_in_view(const struct br_core *core, uint32_t slot, bruit_time memory);

bool br_is_minority(uint32_t reached, uint32_t total);
/* Do we reach too few of the members in the view? Cost: a pass over it. */
bool br_view_is_minority(const struct br_core *core);

#endif
