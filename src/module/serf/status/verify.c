/* The whole-structure check of the status module: the member table agrees with itself and with the engine. */
#include "base/check.h"
#include "module/serf/status/core.h"

#include <string.h>

static void verify_entry(const struct br_roll *roll, uint32_t entry)
{
    const struct br_roll_entry *e = &roll->entries[entry];
    struct bruit_member member = {.state = BRUIT_DEAD};
    BR_ASSERT(e->status != BRUIT_STATUS_NONE);
    BR_ASSERT((e->node == 0) == (e->copy != NULL));
    if (e->node != 0) {
        int status = bruit_member_get(roll->engine, e->node, &member);
        BR_ASSERT(status == 0);
        BR_ASSERT(roll->of_node[e->node] == entry + 1);
    }
    BR_ASSERT((member.state >= BRUIT_DEAD) == (e->status >= BRUIT_STATUS_LEFT));
}

size_t br_status_verify(const void *self)
{
    const struct br_status *s = self;
    uint32_t counts[BRUIT_STATUS_FAILED + 1] = {0};
    uint32_t holes = 0, copies = 0, prunes = 0;
    for (uint32_t i = 0; i < s->roll.used; i++) {
        const struct br_roll_entry *e = &s->roll.entries[i];
        holes += !e->used;
        if (!e->used)
            continue;
        verify_entry(&s->roll, i);
        BR_ASSERT(e->untold == 0 || s->has_untold);
        counts[e->status]++;
        copies += e->copy != NULL;
        prunes += e->prune_at != BRUIT_NEVER;
    }
    uint32_t removals = 0;
    for (size_t i = 0; i < BR_STATUS_REMOVALS_MAX; i++)
        removals += s->removals[i].request != 0;
    BR_ASSERT(removals == s->removal_count);
    BR_ASSERT(memcmp(counts, s->roll.count, sizeof counts) == 0);
    BR_ASSERT(holes == s->roll.free_count);
    BR_ASSERT(copies == br_roll_kept(&s->roll));
    BR_ASSERT(prunes == s->prune_count);
    BR_ASSERT(s->intents.count == br_table_count(&s->intents.by_name));
    return s->roll.used;
}
