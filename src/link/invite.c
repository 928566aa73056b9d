/*
 * Invitations: a member whose dial for a data link does not get through asks the other one, in a datagram, to dial
 * instead; see link.h. So a member behind a firewall that admits no connections still gets its links.
 *
 * An invitation is no proof of anything. It makes us dial a live member at the address that we know, once at a time.
 */
#include "base/check.h"
#include "link/parts.h"

/*
 * We invite after this time, and double each further pause. A dial takes two round trips, so we invite only distant
 * members without need.
 */
#define INVITE_DELAY (300 * BRUIT_MILLISECOND)
#define INVITE_DOUBLINGS_MAX 4
/*
 * After the kernel has ended our dial, we wait this long for the invited member. So the modules hear of a crash
 * this much later.
 */
#define INVITE_WAIT (600 * BRUIT_MILLISECOND)
/*
 * After so many invitations our dial gives way to the other side's, whichever name is smaller. Otherwise a dial
 * that hangs would keep out one that works.
 */
#define INVITE_COUNT_OVERDUE 2

/* ---- we invite ---- */

void br_link_plan_invitation(struct br_links *links, struct br_link *link)
{
    BR_ASSERT(link->is_dialled);
    br_link_set_timer(links, &link->invite_at, INVITE_DELAY << link->invitations);
}

void br_link_tick_invitation(struct br_links *links, struct br_link *link)
{
    if (link->invite_at > links->core->now)
        return;
    link->owes_invitation = links->may_invite = true;
    if (link->invitations < INVITE_DOUBLINGS_MAX)
        link->invitations++;
    br_link_plan_invitation(links, link);
}

bool br_link_wait_for_guest(struct br_links *links, struct br_link *link, int error)
{
    if (link->invite_at == BRUIT_NEVER)
        return false;
    link->dial_error = error;
    link->dial_incarnation = links->core->view.incarnation[link->slot];
    link->owes_invitation = links->may_invite = true;
    br_link_set_timer(links, &link->invite_at, INVITE_WAIT / 3);
    br_link_set_timer(links, &link->deadline, INVITE_WAIT);
    return true;
}

bool br_link_is_hopeless(const struct br_link *link)
{
    BR_ASSERT(link->is_dialled);
    return link->purpose == BR_LINK_DATA && link->stage < BR_LINK_CONFIRMING &&
           (link->stage < BR_LINK_GREETING || link->number == 0 || link->invitations >= INVITE_COUNT_OVERDUE);
}

bool br_links_next_invitation(struct br_links *links, struct br_send *out)
{
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *link = links->items[i];
        if (!link->owes_invitation)
            continue;
        link->owes_invitation = false;
        const struct br_link *older = br_links_find_up(links, link->slot, BR_LINK_DATA);
        *out = (struct br_send){.kind = BR_SEND_INVITATION,
                                .to = link->peer,
                                .slot = link->slot,
                                .seq = older == NULL ? 0 : br_link_id(older)};
        return true;
    }
    links->may_invite = false;
    return false;
}

void br_links_write_invitation(const struct br_links *links, const struct br_send *send, struct br_writer *w)
{
    const struct br_core *core = links->core;
    BR_ASSERT(send->kind == BR_SEND_INVITATION);
    br_link_invitation_encode(w, &(struct br_link_invitation){.from = br_core_name(core, core->self),
                                                              .to = br_core_name(core, send->slot),
                                                              .stalled = send->seq});
}

/* ---- they invite ---- */

static bool has_room_to_dial(struct br_links *links)
{
    uint32_t dialled = 0;
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_link *link = links->items[i];
        dialled += link->purpose == BR_LINK_DATA && link->is_dialled && link->slot != 0;
    }
    return dialled < BRUIT_LINKS_MAX || br_links_close_idle(links, true);
}

void br_links_take_invitation(struct br_links *links, struct bruit_bytes body)
{
    struct br_core *core = links->core;
    struct br_link_invitation invitation;
    if (br_link_invitation_decode(&invitation, body) != 0) {
        br_core_drop(core, BRUIT_DROP_MALFORMED);
        return;
    }
    uint32_t slot = br_view_find_text(&core->view, invitation.from);
    if (!br_bytes_equal(invitation.to, br_core_name(core, core->self)) || slot == 0 || slot == core->self ||
        !br_view_is_live(&core->view, slot) || links->channel_count == 0 || core->leaving ||
        br_links_find_unfinished(links, slot, BR_LINK_DATA) != NULL)
        return;
    struct br_link *link = br_links_find_up(links, slot, BR_LINK_DATA);
    if (link != NULL && invitation.stalled == br_link_id(link)) {
        br_link_stall(links, link);
    } else if (link != NULL) { /* The member has lost this link, or invited us before it came up. */
        br_link_check(links, link);
    } else if (has_room_to_dial(links) && (link = br_link_dial(links, slot, BR_LINK_DATA)) != NULL) {
        link->is_invited = true;
        link->invite_at = BRUIT_NEVER;
    }
}
