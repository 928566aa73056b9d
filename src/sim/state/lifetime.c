/*
 * When an owned or expiring value may end, by docs/concepts/state.md. Until then it is checked like any other value.
 *
 * An expiring value may end when its time is over. An owned one may end when its owner has stopped. It may only be
 * hidden when the owner may have failed in the eyes of the majority: it was paused, or could not reach more than half
 * of those that run. A wrong clock changes when either ends after a restart.
 */
#include "sim/state/campaign.h"

#define LOOK_EVERY BRUIT_SECOND
/* Members round what is left of a ttl when they pass it on or store it. */
#define TTL_ROUNDING (100 * BRUIT_MILLISECOND)
/* An owner that is back still counts as failed until a reconnect finds it; Serf tries one every 30 s. */
#define RETURN_TIME (60 * BRUIT_SECOND)

static bool is_with_majority(const struct br_state *state, uint32_t node)
{
    uint32_t running = 0, reached = 0;
    if (bruit_sim_condition(state->sim, node) != BRUIT_SIM_RUNNING)
        return false;
    for (uint32_t i = 0; i < state->config->nodes; i++) {
        running += bruit_sim_condition(state->sim, i) != BRUIT_SIM_STOPPED;
        reached += bruit_sim_condition(state->sim, i) == BRUIT_SIM_RUNNING &&
                   bruit_sim_path(state->sim, node, i, BRUIT_SIM_ALL) == BRUIT_SIM_PATH_CLEAR &&
                   bruit_sim_path(state->sim, i, node, BRUIT_SIM_ALL) == BRUIT_SIM_PATH_CLEAR;
    }
    return 2 * reached > running;
}

void br_state_follow_owners(struct bruit_sim *sim, void *context)
{
    struct br_state *state = context;
    for (uint32_t i = 0; i < state->config->nodes; i++)
        if (!is_with_majority(state, i))
            state->nodes[i].may_fail_until = bruit_sim_now(sim) + RETURN_TIME;
    if (bruit_sim_at(sim, bruit_sim_now(sim) + LOOK_EVERY, br_state_follow_owners, state) != 0)
        br_state_fail(state, "memory", "the machine has no more memory");
}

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

bool br_state_may_hide(const struct br_state *state, const struct br_write *write)
{
    return write->is_owned && state->nodes[write->node].may_fail_until > write->time;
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
        br_state_may_have_ended(state, write) || br_state_may_hide(state, write))
        return;
    br_state_fail(state, "lost", "key-%u: n%u has dropped w%u (written at n%u after %.3f s), although %s",
                  (unsigned)write->key, (unsigned)node, (unsigned)number, (unsigned)write->node,
                  (double)write->time / 1e9,
                  write->is_owned ? "its owner has been with the majority since" : "its time is not over");
}
