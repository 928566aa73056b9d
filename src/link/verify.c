/*
 * The whole-structure check of links: links and wants agree, each stage has its timer, and the driver will be told of
 * all that is owed. It holds between any two calls of the engine.
 */
#include "base/check.h"
#include "link/parts.h"

static void verify_link_timers(const struct br_links *links, const struct br_link *link)
{
    const bruit_time timers[] = {link->deadline, link->invite_at, link->receipt_at, link->stall_at, link->stagger_at};
    bool is_up = link->stage == BR_LINK_UP, is_data_dial = link->is_dialled && link->purpose == BR_LINK_DATA;
    for (size_t i = 0; i < sizeof timers / sizeof timers[0]; i++)
        BR_ASSERT(links->deadline <= timers[i]);
    BR_ASSERT(link->deadline != BRUIT_NEVER || is_up || link->stage == BR_LINK_CLOSED);
    BR_ASSERT(link->receipt_at == BRUIT_NEVER || (is_up && link->purpose == BR_LINK_DATA));
    BR_ASSERT(link->stagger_at == BRUIT_NEVER || (is_up && link->purpose == BR_LINK_WATCH));
    BR_ASSERT(link->stall_at == BRUIT_NEVER || is_up);
    BR_ASSERT(link->stall_at != BRUIT_NEVER || !is_up || link->stalled_since == BRUIT_NEVER);
    BR_ASSERT((link->invite_at != BRUIT_NEVER) ==
              (is_data_dial && !link->is_invited && link->stage < BR_LINK_CONFIRMING));
    if (!is_up || link->has_failed || link->is_superseded || link->connection == BR_CONNECTION_SENDING)
        return;
    bool is_needed = link->we_want || link->they_want || br_link_has_queued(links, link);
    BR_ASSERT(is_needed == (link->deadline == BRUIT_NEVER));
}

static void verify_link(const struct br_links *links, const struct br_link *link)
{
    BR_ASSERT((link->slot == 0) == (link->stage > BR_LINK_UP));
    BR_ASSERT(link->slot == 0 || br_view_is_live(&links->core->view, link->slot));
    BR_ASSERT(link->slot == 0 || link->we_want == (br_links_find_want(links, link->slot, link->purpose) != NULL));
    BR_ASSERT(link->stage != BR_LINK_UP || br_links_find(links, link->slot, link->purpose, BR_LINK_UP) == link);
    BR_ASSERT(link->number == 0 || br_links_find_stream(links, link->number) == link);
    BR_ASSERT(link->answer == NULL || link->stage == BR_LINK_GREETING || link->stage == BR_LINK_CLOSED);
    BR_ASSERT(link->in_size <= link->in.capacity);
    BR_ASSERT(link->in_size > 0 || link->in.capacity == 0 || link->stage != BR_LINK_UP);
    BR_ASSERT(links->may_invite || !link->owes_invitation);
    BR_ASSERT(links->may_owe || (link->connection != BR_CONNECTION_OWED && link->stage != BR_LINK_CLOSED));
    BR_ASSERT(links->may_owe || (link->connection == BR_CONNECTION_SENDING) == (link->out.bytes.size > 0));
    BR_ASSERT(!link->owes_invitation || (link->is_dialled && !link->is_invited));
    BR_ASSERT(link->resume.older == 0 || link->owes_want);
    BR_ASSERT(link->purpose == BR_LINK_DATA || (link->receipt == BR_RECEIPT_NOT_DUE && !link->is_superseded));
    BR_ASSERT(link->stage > BR_LINK_UP || link->farewell == BR_BYE_PLAIN);
    verify_link_timers(links, link);
    br_link_verify_channels(links, link);
}

void br_links_verify(const struct br_links *links)
{
    for (uint32_t i = 0; i < links->count; i++)
        verify_link(links, links->items[i]);
    for (uint32_t i = 0; i < links->want_count; i++) {
        const struct br_link_want *want = &links->wants[i];
        BR_ASSERT(want->users != 0);
        BR_ASSERT(br_view_is_live(&links->core->view, want->slot));
        BR_ASSERT(br_links_find_want(links, want->slot, want->purpose) == want);
        BR_ASSERT(links->deadline <= want->dial_at);
        BR_ASSERT((want->dial_at == BRUIT_NEVER) ==
                  (br_links_find(links, want->slot, want->purpose, BR_LINK_OPENING) != NULL));
    }
}
