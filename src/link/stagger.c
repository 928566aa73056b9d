/*
 * Keeps the keepalives of the two watch links that we want half a second apart
 * (docs/internals/decisions/0123-staggered-keepalives.md).
 *
 * A kernel probes a link once a second, counted from its last data. If all our links were probed at the same moment,
 * the others would notice the death of our host up to half a second later than the contract allows. A watch link
 * carries only wants. So half a second after a want on one link we repeat ours on the other, which shifts its probes.
 */
#include "base/check.h"
#include "base/time.h"
#include "link/parts.h"

/* Links that are staggered to within this time need no further want. */
#define STAGGER_TOLERANCE (100 * BRUIT_MILLISECOND)

static bool is_wanted_watch_link(const struct br_link *link)
{
    return link->purpose == BR_LINK_WATCH && link->stage == BR_LINK_UP && link->we_want;
}

void br_link_stagger(struct br_links *links, struct br_link *link)
{
    if (!is_wanted_watch_link(link))
        return;
    link->idle_since = links->core->now;
    link->stagger_at = BRUIT_NEVER;
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *other = links->items[i];
        /*
         * Among three members both ends want each link. We leave such links alone, or each repeated want would
         * cause the next one, for ever.
         */
        if (other == link || !is_wanted_watch_link(other) || (link->they_want && other->they_want))
            continue;
        bruit_time apart = br_time_since(other->idle_since, link->idle_since);
        other->stagger_at = BRUIT_NEVER;
        if (apart < BR_LINK_STAGGER - STAGGER_TOLERANCE || apart > BR_LINK_STAGGER + STAGGER_TOLERANCE)
            br_link_set_timer(links, &other->stagger_at, BR_LINK_STAGGER);
    }
}

void br_link_tick_stagger(struct br_links *links, struct br_link *link)
{
    if (link->stagger_at > links->core->now)
        return;
    BR_ASSERT(link->purpose == BR_LINK_WATCH);
    BR_ASSERT(link->stage == BR_LINK_UP);
    link->stagger_at = BRUIT_NEVER;
    link->idle_since = links->core->now;
    link->owes_want = links->may_owe = true;
}
