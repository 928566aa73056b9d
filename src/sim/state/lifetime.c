/*
 * When an owned or expiring value may end, by docs/concepts/keys.md. Until then it is checked like any other value.
 *
 * An expiring value may end when its time is over, and an owned one when its owner has stopped. A store may hide an
 * owned value at any time, but must keep it, and show it again after the faults. A wrong clock changes when a value
 * ends after a restart.
 */
#include "module/kv/core.h"
#include "sim/state/campaign.h"

/*
 * Each member that passes a value on or stores it takes up to 1 ms off its ttl. Values travel further here than in a
 * scenario, so scenario/checks/lifetimes.c allows less.
 */
#define TTL_ROUNDING (100 * BRUIT_MILLISECOND)

bool br_state_may_have_ended(const struct br_state *state, const struct br_write *write)
{
    if (!br_write_is_mortal(write))
        return false;
    if (state->misled_start != 0 && state->misled_start >= write->time) /* also in the instant of the write */
        return true;
    if (!write->is_owned)
        return bruit_sim_now(state->sim) + TTL_ROUNDING >= write->time + write->ttl;
    return bruit_sim_engine(state->sim, write->node) == NULL ||
           bruit_sim_starts(state->sim, write->node) != write->life;
}

bool br_state_hides(const struct br_state *state, uint32_t node, const struct br_write *write)
{
    const struct br_kv_store *store = &br_kv_of(bruit_sim_engine(state->sim, node))->store;
    struct bruit_bytes owner = bruit_sim_name(state->sim, write->node);
    uint32_t cursor = 0;
    for (uint32_t at; write->is_owned && (at = br_kv_store_walk_owned(store, &cursor, owner)) != BR_KV_NONE;) {
        struct br_kv_dot dot = br_kv_store_dot(store, at);
        if (dot.actor == write->renamed || (dot.actor == write->actor && dot.counter == write->counter))
            return br_kv_store_sibling(store, at)->is_expired;
    }
    return false;
}

static bool is_live_for_all(const struct br_state *state, uint32_t owner)
{
    for (uint32_t i = 0; i < state->config->nodes; i++) {
        int belief = bruit_sim_belief(state->sim, i, owner);
        if (bruit_sim_engine(state->sim, i) != NULL && belief != BRUIT_ALIVE && belief != BRUIT_SUSPECT)
            return false;
    }
    return true;
}

uint32_t br_state_find_missed_owner(const struct br_state *state)
{
    for (uint32_t i = 0; i < state->history.count; i++) {
        const struct br_write *write = &state->history.writes[i];
        if (write->is_owned && !br_state_may_have_ended(state, write) && !is_live_for_all(state, write->node))
            return write->node;
    }
    return BR_STATE_NONE;
}

uint32_t br_state_find_owner(const struct br_state *state)
{
    for (uint32_t i = 0; i < state->history.count; i++) {
        const struct br_write *write = &state->history.writes[i];
        if (write->is_owned && !br_state_may_have_ended(state, write) && !br_state_is_replaced(state, i))
            return write->node;
    }
    return BR_STATE_NONE;
}

void br_state_check_end(struct br_state *state, uint32_t node, uint32_t number)
{
    const struct br_write *write = &state->history.writes[number];
    if (!br_write_is_mortal(write) || write->is_forked || br_state_is_replaced(state, number) ||
        br_state_may_have_ended(state, write) || br_state_hides(state, node, write))
        return;
    br_state_fail(state, "lost", "key-%u: n%u has dropped w%u (written at n%u after %.3f s), although %s",
                  (unsigned)write->key, (unsigned)node, (unsigned)number, (unsigned)write->node,
                  (double)write->time / 1e9, write->is_owned ? "its owner still runs" : "its time is not over");
}
