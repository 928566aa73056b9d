/*
 * A quorum check (quorum_check.c) that lacks a majority also pings the silent members through those that have
 * answered. In a partial partition, only our own paths to them may be broken.
 *
 * Such a ping costs three datagrams. So in a large cluster the silent take turns, and a round of turns lasts
 * several passes. The relays take turns too, because few of them may reach both sides.
 */
#include "base/check.h"
#include "detect/watch/parts.h"

#define RELAYED_CALLS_A_PASS 32

static uint32_t passes_a_round(const struct br_watch *w)
{
    return 1 + (br_view_live_count(&w->core->view) - 1) / RELAYED_CALLS_A_PASS;
}

/* Returns 0 if there is none. */
static uint32_t next_relay(struct br_watch *w)
{
    struct br_quorum_check *roll = &w->roll;
    for (uint32_t i = 0; i < roll->mark_capacity; i++) {
        roll->relay = (roll->relay + 1) % roll->mark_capacity;
        if (br_quorum_has_direct_answer(w, roll->relay))
            return roll->relay;
    }
    return 0;
}

/* Keeps the check open for relayed acks. We know only our own round trips, so we wait for two of them, and at
 * least as long as for a connection. */
static void await_relays(struct br_watch *w, bruit_time lead)
{
    bruit_time wait = br_time_add(lead, br_time_max(2 * br_watch_round_trip(w), br_watch_dial_time(w)));
    w->roll.open_until = br_time_max(w->roll.open_until, br_time_add(w->core->now, br_time_min(wait, w->window)));
}

/* Each round begins one relay further, so that a silent member is not always pinged through the same relay. */
void br_quorum_relays_begin_pass(struct br_watch *w, uint32_t number)
{
    struct br_quorum_check *roll = &w->roll;
    BR_ASSERT(roll->marks != NULL);
    if (number % passes_a_round(w) != 0)
        return;
    roll->relay = roll->first_relay;
    roll->first_relay = next_relay(w);
    if (number == 0 && roll->first_relay != 0)
        await_relays(w, 0);
}

void br_quorum_relays_call(struct br_watch *w, uint32_t slot)
{
    BR_ASSERT(slot != w->core->self);
    uint32_t relay = (slot + w->roll.passes) % passes_a_round(w) == 0 ? next_relay(w) : 0;
    if (relay != 0)
        br_watch_ping_through(w, slot, relay, br_watch_seq(w, slot, false));
}

void br_quorum_relays_found(struct br_watch *w)
{
    await_relays(w, br_time_mul(w->step, passes_a_round(w)));
}
