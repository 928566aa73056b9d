/*
 * Machines that are rolled back while they run. Their actor gives dots a second time, and its writes have a weaker
 * guarantee: if two writes with one dot are both still held, both survive. Nothing else is demanded of that actor's
 * writes, and all other writes keep every guarantee.
 */
#include "module/kv/core.h"
#include "sim/state/campaign.h"

void br_state_roll_back(struct br_state *state, uint32_t node)
{
    struct br_kv *kv = br_kv_of(bruit_sim_engine(state->sim, node));
    uint64_t actor = state->nodes[node].backup_actor;
    br_state_log(state, "n%u goes on as the writer that it was at the backup", (unsigned)node);
    br_state_count(state, BR_STATE_ROLLBACKS, 1);
    br_kv_start(kv);
    br_kv_store_set_actor(&kv->store, actor, 0);
    kv->waits.durable = kv->store.counter;
    kv->actors.is_drawn = true;
    kv->actors.is_outdated = false;
    for (uint32_t i = 0; i < state->history.count; i++)
        state->history.writes[i].is_forked |= state->history.writes[i].actor == actor;
}

bool br_state_is_forked(const struct br_state *state, uint64_t actor)
{
    for (uint32_t i = 0; state->world.has_rollbacks && i < state->history.count; i++)
        if (state->history.writes[i].is_forked && state->history.writes[i].actor == actor)
            return true;
    return false;
}

/* Another write of the actor on the same key replaces all lower counters there, of both branches. */
static bool is_untouched(const struct br_state *state, uint32_t number, uint32_t twin)
{
    const struct br_write *write = &state->history.writes[number];
    const struct br_key_history *of_key = &state->history.keys[write->key];
    for (uint32_t i = 0; i < of_key->count; i++) {
        uint32_t other = of_key->writes[i];
        if (other != number && other != twin && state->history.writes[other].actor == write->actor)
            return false;
    }
    return !write->is_delete && !write->is_owned && write->ttl == 0 && br_state_is_held(state, write) &&
           !br_state_is_replaced(state, number);
}

static void expect_twin(struct br_state *state, uint32_t node, uint32_t number, uint32_t twin)
{
    uint32_t shown[BR_STATE_SHOWN_MAX], key = state->history.writes[number].key;
    for (uint32_t i = br_state_shown(state, node, key, shown); i-- > 0;)
        if (shown[i] == number)
            return;
    br_state_fail(state, "lost", "key-%u: w%u had the same dot as w%u, both were held, and it is gone",
                  (unsigned)key, (unsigned)number, (unsigned)twin);
}

void br_state_check_twins(struct br_state *state, uint32_t node)
{
    const struct br_write *writes = state->history.writes;
    for (uint32_t i = 0; i < state->history.count; i++)
        for (uint32_t j = 0; writes[i].is_forked && j < i; j++) {
            if (writes[i].actor != writes[j].actor || writes[i].counter != writes[j].counter ||
                !is_untouched(state, i, j) || !is_untouched(state, j, i))
                continue;
            br_state_count(state, BR_STATE_TWINS, 1);
            expect_twin(state, node, i, j);
            expect_twin(state, node, j, i);
        }
}
