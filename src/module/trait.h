/* What members announce beside their capabilities (codec/life.h). engine/life.c has the functions. */
#ifndef BR_MODULE_TRAIT_H
#define BR_MODULE_TRAIT_H

#include "codec/life.h"

#include <bruit/module.h>

/* Announces a trait of ours, or its end. Returns 0, or BRUIT_ENOMEM. Members with heartbeats have no traits. */
int br_host_set_trait(struct bruit_host *host, enum br_trait trait, bool is_set);
/* False also while the traits of the member are unknown. */
bool br_host_has_trait(const struct bruit_host *host, bruit_node node, enum br_trait trait);

#endif
