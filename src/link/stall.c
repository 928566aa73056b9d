/*
 * Finds the data links whose connection no longer delivers, and replaces it; see link.h.
 *
 * A firewall that forgets a connection tells neither end, and a kernel tries for a quarter of an hour. So each side
 * sends a *receipt* soon after it has read data, and a sender that waits for one in complete silence calls the link
 * *stalled*. A link at rest waits for nothing and sends nothing.
 *
 * A stalled link stays up while we dial its replacement, because the member may only be paused. Any byte on the old
 * connection ends the stall and the dial.
 *
 * The receipt for an *unhurried* message may wait much longer, and the sender allows for that.
 */
#include "base/check.h"
#include "base/time.h"
#include "link/parts.h"

/* One receipt covers all that comes in this time, so a busy link has about one a second. */
#define RECEIPT_DELAY BRUIT_SECOND
/*
 * We delay an unhurried receipt so long, because we mostly send an announcement of topics meanwhile, which takes it
 * along. With STALL_PATIENCE, the sender still replaces a dead link within 5 s.
 */
#define RECEIPT_DELAY_UNHURRIED (3 * BRUIT_SECOND)
/*
 * A receipt on its own wakes both sides. So once it has waited this long, it goes with any other record. And receipts
 * that are due within this time of each other share one tick.
 */
#define RECEIPT_SLACK (100 * BRUIT_MILLISECOND)
/*
 * How long we wait beyond the delay of a receipt, before we call the link stalled: a round trip, and two
 * retransmissions. With the dial, a replacement takes under 5 s.
 */
#define STALL_PATIENCE (1500 * BRUIT_MILLISECOND)
#define STALL_REDIAL BRUIT_SECOND
/* A link that is stalled for this long, or for stream_timeout, ends without a replacement. */
#define STALL_TIME_MAX (10 * BRUIT_SECOND)

/* ---- what we owe ---- */

static bruit_time receipt_delay(enum br_link_haste haste)
{
    BR_ASSERT(haste != BR_LINK_NO_RECEIPT);
    return haste == BR_LINK_AT_ONCE ? 0 : haste == BR_LINK_SOON ? RECEIPT_DELAY : RECEIPT_DELAY_UNHURRIED;
}

void br_link_owe_receipt(struct br_links *links, struct br_link *link, enum br_link_haste haste)
{
    BR_ASSERT(link->purpose == BR_LINK_DATA);
    if (haste == BR_LINK_AT_ONCE) {
        link->receipt = link->receipt == BR_RECEIPT_ASKING ? BR_RECEIPT_ASKING : BR_RECEIPT_DUE;
        links->may_owe = true;
        return;
    }
    if (link->receipt_at == BRUIT_NEVER)
        link->owed_since = links->core->now;
    if (br_time_add(links->core->now, receipt_delay(haste)) < link->receipt_at)
        br_link_set_timer(links, &link->receipt_at, receipt_delay(haste));
}

bool br_link_receipt_has_waited(const struct br_links *links, const struct br_link *link)
{
    return link->receipt_at != BRUIT_NEVER && br_time_since(link->owed_since, links->core->now) >= RECEIPT_SLACK;
}

/* ---- what we wait for ---- */

static void wait_at_most(struct br_links *links, struct br_link *link, bruit_time patience)
{
    if (link->stalled_since == BRUIT_NEVER && br_time_add(links->core->now, patience) < link->stall_at)
        br_link_set_timer(links, &link->stall_at, patience);
}

static bruit_time patience_for(enum br_link_haste haste)
{
    return receipt_delay(haste) + STALL_PATIENCE;
}

void br_link_await(struct br_links *links, struct br_link *link, enum br_link_haste haste)
{
    link->awaited = (uint32_t)link->sending.count;
    if (haste != BR_LINK_UNHURRIED)
        link->awaited_soon = link->awaited;
    wait_at_most(links, link, patience_for(haste));
}

static void cancel_replacement(struct br_links *links, const struct br_link *link)
{
    struct br_link *newer = br_links_find_unfinished(links, link->slot, BR_LINK_DATA);
    if (newer != NULL && newer->is_dialled && newer->stage < BR_LINK_CONFIRMING)
        br_link_close(links, newer, BR_LINK_END_ORDERLY, BRUIT_ECLOSED);
}

void br_link_heard(struct br_links *links, struct br_link *link)
{
    BR_ASSERT(link->stage == BR_LINK_UP);
    link->heard_at = links->core->now;
    if (link->stall_at == BRUIT_NEVER)
        return;
    if (link->stalled_since != BRUIT_NEVER)
        cancel_replacement(links, link);
    br_link_cancel_timer(links, &link->stall_at);
    link->stalled_since = BRUIT_NEVER;
    if (br_link_is_later(link->awaited_soon, link->receipted))
        wait_at_most(links, link, patience_for(BR_LINK_SOON));
    else if (br_link_is_later(link->awaited, link->receipted))
        wait_at_most(links, link, patience_for(BR_LINK_UNHURRIED));
}

void br_link_check(struct br_links *links, struct br_link *link)
{
    BR_ASSERT(link->stage == BR_LINK_UP);
    link->receipt = BR_RECEIPT_ASKING;
    links->may_owe = true;
}

void br_links_check_all(struct br_links *links)
{
    for (uint32_t i = 0; i < links->count; i++)
        if (links->items[i]->stage == BR_LINK_UP && links->items[i]->purpose == BR_LINK_DATA)
            br_link_check(links, links->items[i]);
}

void br_links_check_member(struct br_links *links, uint32_t slot)
{
    struct br_link *link = br_links_find_up(links, slot, BR_LINK_DATA);
    if (link != NULL)
        br_link_check(links, link);
}

/* ---- replacing ---- */

void br_link_stall(struct br_links *links, struct br_link *link)
{
    const struct br_core *core = links->core;
    BR_ASSERT(link->stage == BR_LINK_UP);
    if (link->stalled_since == BRUIT_NEVER) {
        link->stalled_since = core->now;
        if (!link->is_retiring)
            BR_TRACE(&core->tracer, link_stalled, .node = br_core_name(core, link->slot));
    }
    if (br_time_since(link->stalled_since, core->now) >= br_time_max(STALL_TIME_MAX, core->config.stream_timeout)) {
        br_link_close(links, link, BR_LINK_END_ERROR, BRUIT_ETIMEOUT);
        return;
    }
    br_link_set_timer(links, &link->stall_at, STALL_REDIAL);
    if (br_links_find_unfinished(links, link->slot, BR_LINK_DATA) == NULL)
        (void)br_link_dial(links, link->slot, BR_LINK_DATA); /* without room, we try again after STALL_REDIAL */
}

void br_link_renew(struct br_links *links, struct br_link *link)
{
    BR_ASSERT(link->stage == BR_LINK_UP);
    link->is_retiring = true;
    if (br_links_find_unfinished(links, link->slot, (enum br_link_purpose)link->purpose) == NULL)
        (void)br_link_dial(links, link->slot, (enum br_link_purpose)link->purpose); /* if full, the caller retries */
}

void br_link_retire(struct br_links *links, struct br_link *link)
{
    br_link_close(links, link, BR_LINK_END_ORDERLY, BRUIT_ECLOSED);
}

void br_link_supersede(struct br_links *links, struct br_link *link, struct br_link *older)
{
    BR_ASSERT(link->is_dialled);
    BR_ASSERT(older->stage == BR_LINK_UP);
    br_link_stall(links, older); /* or `older` would stay for ever if `link` never came up */
    if (older->stage != BR_LINK_UP)
        return;
    older->is_superseded = true;
    br_link_offer_resume(link, older);
}

void br_link_tick_stall(struct br_links *links, struct br_link *link)
{
    bruit_time now = links->core->now;
    if (link->receipt_at <= br_time_add(now, RECEIPT_SLACK)) {
        link->receipt_at = BRUIT_NEVER;
        br_link_owe_receipt(links, link, BR_LINK_AT_ONCE);
    }
    if (link->stall_at <= now)
        br_link_stall(links, link);
}
