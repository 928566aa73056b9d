/*
 * The tag "weight" of sharding (<bruit/owner.h>), as it may be set.
 *
 * All members of all releases must read a weight alike, so "0.0" counts as 1 wherever it is read. Whoever sets tags
 * therefore refuses such a weight.
 */
#ifndef BR_TEXT_WEIGHT_H
#define BR_TEXT_WEIGHT_H

#include "base/bytes.h"
#include "codec/serf.h"

#include <bruit/owner.h>

#define BR_WEIGHT_TAG "weight"
#define BR_WEIGHT_INVALID "the tag weight must be a whole number from 0 to 65535, as in weight=0 or weight=2"

static inline bool br_weight_is_valid(struct bruit_bytes text)
{
    uint32_t weight = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || weight > BRUIT_OWNER_WEIGHT_MAX)
            return false;
        weight = weight * 10 + (uint32_t)(text.data[i] - '0');
    }
    return text.size > 0 && weight <= BRUIT_OWNER_WEIGHT_MAX;
}

/* Whether a member's metadata has a valid weight, or none. */
static inline bool br_weight_is_valid_in(struct bruit_bytes meta)
{
    struct bruit_bytes text;
    return !br_serf_tags_find(meta, br_bytes_text(BR_WEIGHT_TAG), &text) || br_weight_is_valid(text);
}

#endif
