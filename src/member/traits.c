/* Which bit on the wire answers which question about a member; see traits.h. */
#include "member/traits.h"

#include "base/check.h"

/* Each row has one bit: of the key "Life", or of the key "More". */
static const struct br_life trait_bits[] = {
    [BRUIT_TRAIT_LINKS] = {.word = BR_TRAIT_LINKS},
    [BRUIT_TRAIT_WATCHING] = {.word = BR_TRAIT_WATCH},
    [BRUIT_TRAIT_LARGE_VALUES] = {.word = BR_TRAIT_LARGE_VALUES},
    [BRUIT_TRAIT_PARTIAL_SYNCS] = {.word = BR_TRAIT_LINKS},
    [BRUIT_TRAIT_COURIER] = {.word = BR_TRAIT_LINKS},
    [BRUIT_TRAIT_GREETINGS] = {.word = BR_TRAIT_LINKS},
    [BRUIT_TRAIT_MORE_TRAITS] = {.more = BR_MORE_BRUIT},
    [BRUIT_TRAIT_DISK] = {.more = BR_MORE_DISK},
    [BRUIT_TRAIT_FILTERING] = {.more = BR_MORE_FILTERING},
    [BRUIT_TRAIT_FLOODS] = {.more = BR_MORE_FLOODS},
    [BRUIT_TRAIT_ZONES] = {.more = BR_MORE_ZONES},
    [BRUIT_TRAIT_TOPIC_DIGESTS] = {.more = BR_MORE_DIGESTS},
    [BRUIT_TRAIT_COPIES] = {.more = BR_MORE_COPIES},
    [BRUIT_TRAIT_MARKS] = {.more = BR_MORE_COPIES},
    [BRUIT_TRAIT_UPLINK_TREE] = {.more = BR_MORE_TREE},
};

#define TRAIT_COUNT (sizeof trait_bits / sizeof trait_bits[0])

/* A program may have been compiled with a header that names more traits than this library knows. */
bool br_life_has_trait(struct br_life life, enum bruit_trait trait)
{
    return (unsigned)trait < TRAIT_COUNT &&
           ((life.word & trait_bits[trait].word) != 0 || (life.more & trait_bits[trait].more) != 0);
}

bool br_has_trait(const struct br_core *core, uint32_t slot, enum bruit_trait trait)
{
    BR_ASSERT_SLOW(br_view_is_known(&core->view, slot));
    return br_life_has_trait(br_core_life(core, slot), trait);
}

bool br_has_own_trait(const struct br_core *core, enum bruit_trait trait)
{
    return br_life_has_trait(br_core_own_life(core), trait);
}

bool br_all_have_trait(const struct br_core *core, enum bruit_trait trait, uint32_t lacking_max)
{
    const struct br_view *view = &core->view;
    uint32_t lacking = 0;
    if (!br_has_own_trait(core, trait))
        return false;
    if (trait_bits[trait].word == BR_TRAIT_LINKS) /* Each join asks for this bit, so the view counts it. */
        return (uint64_t)view->life_count + 1 + lacking_max >= br_view_live_count(view);
    for (uint32_t place = 0; place < view->count && lacking <= lacking_max; place++)
        lacking += br_view_is_live(view, view->order[place]) && !br_has_trait(core, view->order[place], trait);
    return lacking <= lacking_max;
}

struct br_life br_life_with_trait(struct br_life life, enum bruit_trait trait, bool is_set)
{
    BR_ASSERT((unsigned)trait < TRAIT_COUNT);
    struct br_life bit = trait_bits[trait];
    if (is_set)
        return (struct br_life){life.word | bit.word, life.more | bit.more};
    return (struct br_life){life.word & ~bit.word, life.more & ~bit.more};
}

unsigned br_patience_of(const struct br_core *core, uint32_t slot)
{
    BR_ASSERT_SLOW(br_view_is_known(&core->view, slot));
    return (br_core_life(core, slot).word & BR_TRAIT_PATIENCE) >> BR_PATIENCE_SHIFT;
}

struct br_life br_life_with_patience(struct br_life life, unsigned doublings)
{
    BR_ASSERT(doublings <= BR_PATIENCE_MAX);
    life.word = (life.word & ~(uint32_t)BR_TRAIT_PATIENCE) | doublings << BR_PATIENCE_SHIFT;
    return life;
}
