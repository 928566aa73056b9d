/*
 * Traits: what a member takes part in. Code asks by purpose (enum bruit_trait), and only traits.c knows which bit on
 * the wire answers. Several purposes share a bit when one release brought them all.
 *
 * To add a trait, add its name to <bruit/member.h> and a row to the table in traits.c. If every member of this release
 * has it, the row names the release's bit. If a member can turn it on and off, give it a bit of its own in
 * codec/life.h, and call br_host_set_trait().
 */
#ifndef BR_MEMBER_TRAITS_H
#define BR_MEMBER_TRAITS_H

#include "member/core.h"

/* False also while the traits of the member are unknown. `slot` may be our own. */
bool br_has_trait(const struct br_core *core, uint32_t slot, enum bruit_trait trait);
/* The same for ourselves, also before we have a slot; and for what a message says of a member. */
bool br_has_own_trait(const struct br_core *core, enum bruit_trait trait);
bool br_life_has_trait(struct br_life life, enum bruit_trait trait);
/* Do we have the trait, and all other live members but `lacking_max`? Cost: a pass over the view for newer traits. */
bool br_all_have_trait(const struct br_core *core, enum bruit_trait trait, uint32_t lacking_max);

/* `life` with the trait set or cleared, and with it all traits that share its bit. */
struct br_life br_life_with_trait(struct br_life life, enum bruit_trait trait, bool is_set);

/* How often the watchers of a member double their window. */
#define BR_PATIENCE_MAX 7u
unsigned br_patience_of(const struct br_core *core, uint32_t slot);
struct br_life br_life_with_patience(struct br_life life, unsigned doublings);

#endif
