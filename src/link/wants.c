/* Which links we want, and when we dial for them; see link.h. */
#include "base/array.h"
#include "base/check.h"
#include "link/parts.h"

/* The pause before a want dials again doubles from the first value, with each link that did not last. */
#define REDIAL_FIRST (100 * BRUIT_MILLISECOND)
#define REDIAL_DOUBLINGS_MAX 7
/* Of so many redials of a member that we reach only through others we make one, because TCP alone may pass. */
#define INDIRECT_REDIALS 8

struct br_link_want *br_links_find_want(const struct br_links *links, uint32_t slot, unsigned purpose)
{
    for (uint32_t i = 0; i < links->want_count; i++)
        if (links->wants[i].slot == slot && links->wants[i].purpose == purpose)
            return &links->wants[i];
    return NULL;
}

/* ---- wanting and releasing ---- */

static void set_we_want(struct br_links *links, uint32_t slot, unsigned purpose, bool we_want)
{
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *link = links->items[i];
        if (link->slot != slot || link->purpose != purpose)
            continue;
        link->we_want = we_want;
        link->owes_want = links->may_owe = true;
        br_link_review(links, link);
        br_link_stagger(links, link);
    }
}

static uint32_t count_data_wants(const struct br_links *links)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < links->want_count; i++)
        count += links->wants[i].purpose == BR_LINK_DATA;
    return count;
}

int br_links_want(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, unsigned user)
{
    BR_ASSERT(user < BR_LINK_CHANNELS_MAX);
    BR_ASSERT(slot != links->core->self);
    BR_ASSERT(br_view_is_live(&links->core->view, slot));
    struct br_link_want *want = br_links_find_want(links, slot, purpose);
    if (want == NULL) {
        if (purpose == BR_LINK_DATA && count_data_wants(links) == BRUIT_LINKS_MAX)
            return BRUIT_EFULL;
        struct br_link_want *wants = br_array_reserve(&links->core->alloc, links->wants, &links->want_capacity,
                                                      links->want_count + 1, sizeof *wants);
        if (wants == NULL)
            return BRUIT_ENOMEM;
        links->wants = wants;
        want = &wants[links->want_count++];
        *want = (struct br_link_want){.slot = slot, .purpose = (uint8_t)purpose, .dial_at = BRUIT_NEVER};
        if (br_links_find(links, slot, purpose, BR_LINK_OPENING) == NULL)
            br_link_set_timer(links, &want->dial_at, 0);
        set_we_want(links, slot, purpose, true);
    }
    want->users |= (uint16_t)(1u << user);
    return 0;
}

static void remove_want(struct br_links *links, struct br_link_want *want)
{
    *want = links->wants[--links->want_count];
}

bool br_links_release(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, unsigned user)
{
    struct br_link_want *want = br_links_find_want(links, slot, purpose);
    if (want == NULL || !(want->users >> user & 1))
        return false;
    want->users &= (uint16_t)~(1u << user);
    if (want->users == 0) {
        remove_want(links, want);
        set_we_want(links, slot, purpose, false);
    }
    return true;
}

/* The listener hears of the end once, also for a want that has no link at the moment. */
static void end_pair(struct br_links *links, uint32_t slot, enum br_link_purpose purpose, bool says_restart)
{
    struct br_link_report report = {.slot = slot, .purpose = purpose, .error = BRUIT_ECLOSED};
    struct br_link_want *want = br_links_find_want(links, slot, purpose);
    if (want != NULL) {
        report.channels = want->users;
        remove_want(links, want);
    }
    for (struct br_link *link; (link = br_links_find(links, slot, purpose, BR_LINK_OPENING)) != NULL;) {
        report.channels |= link->stage == BR_LINK_UP ? link->common : link->resumed;
        link->slot = 0;
        link->farewell = says_restart ? BR_BYE_RESTART : BR_BYE_PLAIN;
        br_link_close(links, link, BR_LINK_END_ORDERLY, BRUIT_ECLOSED);
    }
    if (report.channels != 0)
        links->listener->down(links->context, &report);
}

void br_links_forget(struct br_links *links, uint32_t slot)
{
    end_pair(links, slot, BR_LINK_WATCH, false);
    end_pair(links, slot, BR_LINK_DATA, false);
}

static uint32_t first_peer(const struct br_links *links, unsigned purpose)
{
    for (uint32_t i = 0; i < links->want_count; i++)
        if (links->wants[i].purpose == purpose)
            return links->wants[i].slot;
    for (uint32_t i = 0; i < links->count; i++)
        if (links->items[i]->purpose == purpose && links->items[i]->slot != 0)
            return links->items[i]->slot;
    return 0;
}

void br_links_end_all(struct br_links *links, enum br_link_purpose purpose, bool says_restart)
{
    for (uint32_t slot; (slot = first_peer(links, purpose)) != 0;)
        end_pair(links, slot, purpose, says_restart);
}

/* ---- dialling ---- */

void br_links_plan_redial(struct br_links *links, struct br_link_want *want, int error)
{
    uint32_t doublings = want->failures < REDIAL_DOUBLINGS_MAX ? want->failures : REDIAL_DOUBLINGS_MAX;
    bruit_time pause = REDIAL_FIRST << doublings;
    want->failures += want->failures < UINT32_MAX;
    want->error = error;
    br_link_set_timer(links, &want->dial_at, pause / 2 + br_rng_time_below(&links->rng, pause));
}

uint32_t br_links_redial_all(struct br_links *links)
{
    uint32_t slot = 0;
    for (uint32_t i = 0; i < links->want_count; i++) {
        struct br_link_want *want = &links->wants[i];
        if (want->failures == 0 || br_links_find_up(links, want->slot, want->purpose) != NULL)
            continue;
        slot = want->slot;
        want->failures = 0;
        if (want->dial_at != BRUIT_NEVER)
            br_link_set_timer(links, &want->dial_at, 0);
    }
    return slot;
}

static void dial_link(struct br_links *links, struct br_link_want *want)
{
    BR_ASSERT_SLOW(br_links_find(links, want->slot, want->purpose, BR_LINK_OPENING) == NULL);
    const struct br_core *core = links->core;
    bool takes_links = br_has_trait(core, want->slot, BRUIT_TRAIT_LINKS);
    if (want->failures % INDIRECT_REDIALS != 0 && links->listener->is_indirect(links->context, want->slot))
        br_links_plan_redial(links, want, want->error);
    else if (!takes_links || br_link_dial(links, want->slot, want->purpose) == NULL)
        br_links_plan_redial(links, want, takes_links ? BRUIT_EFULL : BRUIT_ENOENT);
}

/*
 * Closes idle links for the dials that are due. Otherwise a module that talks to many members in turn would fill
 * the table with them.
 */
static void make_room_to_dial(struct br_links *links)
{
    uint32_t needed = 0;
    for (uint32_t i = 0; i < links->want_count; i++)
        needed += links->wants[i].purpose == BR_LINK_DATA && links->wants[i].dial_at <= links->core->now;
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_link *link = links->items[i];
        needed += link->purpose == BR_LINK_DATA && link->is_dialled && link->slot != 0;
    }
    while (needed > BRUIT_LINKS_MAX && br_links_close_idle(links, true))
        needed--;
}

void br_links_dial_wants(struct br_links *links)
{
    make_room_to_dial(links);
    for (uint32_t i = 0; i < links->want_count; i++)
        if (links->wants[i].dial_at <= links->core->now)
            dial_link(links, &links->wants[i]);
}
