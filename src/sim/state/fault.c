/*
 * The faults of the campaign, and their ends.
 *
 * At most a third of the nodes are down at the same time, and there are at most two partitions, so that the rest can
 * continue. A node that loses its disk returns as a new node with the old name.
 */
#include "sim/world/core.h"
#include "module/kv/core.h"
#include "base/time.h"
#include "sim/state/campaign.h"

#include <bruit/member.h>

#include <stdlib.h>

#define RULES_MAX 2
/* A burst has three such waves on average. Each is more than gossip takes at once. */
#define WAVE_WRITES 40
/* Of a thousand nodes a few dozens: whoever is cut off is suspected by all others, and half a thousand would be. */
#define CUT_MAX 25
/* Who crashed while cut off from all remembers nobody, and asks as an agent does that is told whom to join. */
#define JOIN_AFTER (5 * BRUIT_SECOND)
/* Writers that come and go on each side of a partition, in a world with churn. */
#define VISITORS 1200
/* Else most nodes would do little but come back with nothing. */
#define WIPE_EVERY (3 * BRUIT_SECOND)

enum fault {
    PARTITION,
    LOSS,
    CRASH,
    CRASH_AT_ONCE,
    LOSE_DISK,
    BACKUP,
    ABSENCE,
    PAUSE,
    FAIL_DISK,
    CLOCK,
    HANG_DISK,
    BURST,
    CLONE,
    FAULTS
};

/* Parts in a hundred. */
static const uint8_t shares[FAULTS] = {
    [PARTITION] = 16, [LOSS] = 6,    [CRASH] = 12, [CRASH_AT_ONCE] = 9, [LOSE_DISK] = 7,
    [BACKUP] = 6,     [ABSENCE] = 6, [PAUSE] = 11, [FAIL_DISK] = 6,     [CLOCK] = 7,
    [HANG_DISK] = 4,  [BURST] = 6,   [CLONE] = 4};

/* ------------------------------------------------------------------ ends */

void br_state_undo_later(struct br_state *state, bruit_time after, enum br_state_undo_kind kind,
                         uint32_t node)
{
    if (state->undo_count == state->undo_capacity) {
        state->undo_capacity = state->undo_capacity * 2 + 16;
        state->undos = br_state_room(state->undos, state->undo_capacity, sizeof *state->undos);
    }
    state->undos[state->undo_count++] =
        (struct br_state_undo){br_time_add(bruit_sim_now(state->sim), after), kind, node};
}

static uint32_t first_undo(const struct br_state *state)
{
    uint32_t first = 0;
    for (uint32_t i = 1; i < state->undo_count; i++)
        if (state->undos[i].time < state->undos[first].time)
            first = i;
    return first;
}

bruit_time br_state_undo_time(const struct br_state *state)
{
    return state->undo_count == 0 ? BRUIT_NEVER : state->undos[first_undo(state)].time;
}

/* ------------------------------------------------------------------ coming back */

/* Somebody who comes back with nothing may be told old things by whoever knows no better. */
static bool is_anybody_stale(const struct br_state *state)
{
    for (uint32_t i = 0; i < state->config->nodes; i++)
        if (state->nodes[i].is_stale)
            return true;
    return false;
}

static void come_back(struct br_state *state, uint32_t node, bool has_disk)
{
    struct br_state_node *of = &state->nodes[node];
    if (of->is_failing)
        (void)bruit_sim_fail_disk(state->sim, node, 0); /* it has a disk: there is nothing to allocate */
    of->is_stale = of->is_stale || of->is_failing || (!has_disk && is_anybody_stale(state));
    of->is_failing = of->is_absent = of->is_wiped = false;
    bruit_sim_kill(state->sim, node);
    br_state_reboot(state, node);
    br_state_log(state, "n%u starts, %s", (unsigned)node, has_disk ? "with its disk" : "with an empty disk");
    int status = bruit_sim_restart(state->sim, node, has_disk);
    if (status != 0) {
        br_state_fail(state, "load", "n%u cannot start with what is on its disk: %s", (unsigned)node,
                      bruit_strerror(status));
        return;
    }
    if (has_disk) {
        br_state_check_return(state, node);
        br_state_undo_later(state, JOIN_AFTER, BR_UNDO_JOIN, node);
    } else {
        br_state_join(state, node);
    }
}

/* Its process is started anew, or goes on and has to find out by itself. */
static void mend_disk(struct br_state *state, uint32_t node)
{
    if (br_state_chance(state, 50)) {
        come_back(state, node, true);
        return;
    }
    (void)bruit_sim_fail_disk(state->sim, node, 0); /* it has a disk: there is nothing to allocate */
    state->nodes[node].is_failing = false;
    br_state_log(state, "the disk of n%u works again", (unsigned)node);
}

static bool is_down(const struct br_state *state, uint32_t node)
{
    return bruit_sim_condition(state->sim, node) == BRUIT_SIM_STOPPED;
}

/* What the node has written since is nowhere but at others, who know it by the names that its disk would give next. */
static void put_back(struct br_state *state, uint32_t node)
{
    if (bruit_sim_condition(state->sim, node) != BRUIT_SIM_RUNNING || state->nodes[node].is_crashing)
        return; /* something else befell it */
    const struct br_state_node *of = &state->nodes[node];
    bool is_rollback = of->backup_actor != 0 && of->backup_life == bruit_sim_starts(state->sim, node);
    br_state_log(state, "n%u crashes, and the backup is put back", (unsigned)node);
    br_state_count(state, BR_STATE_CRASHES, 1);
    br_state_count(state, BR_STATE_BACKUPS, 1);
    bruit_sim_kill(state->sim, node);
    if (bruit_sim_put_back(state->sim, node) != 0)
        br_state_fail(state, "load", "no memory for the backup of n%u", (unsigned)node);
    state->nodes[node].disk_lost = bruit_sim_now(state->sim);
    come_back(state, node, true);
    if (is_rollback && !br_state_is_over(state))
        br_state_roll_back(state, node);
    for (uint32_t i = is_rollback ? 3 : 1; i > 0 && !br_state_is_over(state); i--)
        br_state_write(state, node); /* before it has heard from anybody */
}

static void join_again(struct br_state *state, uint32_t node)
{
    if (bruit_sim_condition(state->sim, node) != BRUIT_SIM_RUNNING ||
        bruit_member_alive_count(bruit_sim_engine(state->sim, node)) > 1)
        return;
    br_state_log(state, "n%u asks others to join once more", (unsigned)node);
    br_state_join(state, node);
}

static void crash(struct br_state *state, uint32_t node)
{
    br_state_count(state, BR_STATE_CRASHES, 1);
    br_state_log(state, "n%u crashes", (unsigned)node);
    bruit_sim_kill(state->sim, node);
}

/* Away until the next epoch: what is deleted meanwhile must not come back with it. */
static void leave_for_long(struct br_state *state, uint32_t node)
{
    crash(state, node);
    state->nodes[node].is_absent = true;
}

/* For a while it writes, and crashes, and writes again under another name; then it is absent. */
static void go_on_alone(struct br_state *state, uint32_t node)
{
    struct br_state_node *of = &state->nodes[node];
    bool is_running = bruit_sim_condition(state->sim, node) == BRUIT_SIM_RUNNING && !of->is_crashing;
    if (is_running && !state->is_calm && br_state_chance(state, 75)) {
        br_state_write(state, node);
        if (br_state_chance(state, 50) && !br_state_is_over(state))
            come_back(state, node, true);
        br_state_undo_later(state, br_state_between(state, 0, 4 * BRUIT_SECOND), BR_UNDO_ISOLATION, node);
        return;
    }
    br_state_log(state, "n%u is not cut off any more", (unsigned)node);
    (void)bruit_sim_rule_remove(state->sim, of->isolation_rule); /* it is there */
    of->is_isolated = false;
    if (is_running)
        leave_for_long(state, node);
}

static void write_wave(struct br_state *state, uint32_t node)
{
    if (state->is_calm || bruit_sim_condition(state->sim, node) != BRUIT_SIM_RUNNING)
        return;
    for (uint32_t i = 0; i < WAVE_WRITES && !state->nodes[node].is_crashing && !br_state_is_over(state); i++)
        br_state_write(state, node);
    if (br_state_chance(state, 67))
        br_state_undo_later(state, br_state_between(state, 0, 500 * BRUIT_MILLISECOND), BR_UNDO_BURST, node);
}

/* Lowers the memory limit of a running store to a little above its contents, or restores it. */
static void set_limit(struct br_state *state, uint32_t node, bool is_tight)
{
    if (is_down(state, node))
        return;
    struct br_kv *kv = br_kv_of(bruit_sim_engine(state->sim, node));
    kv->store.limits.bytes_max = is_tight ? (size_t)kv->store.bytes + 1000 : kv->options.bytes_max;
    br_state_log(state, "the store of n%u %s", (unsigned)node,
                 is_tight ? "is almost full" : "has room again");
    if (is_tight)
        br_state_undo_later(state, br_state_between(state, BRUIT_SECOND, 15 * BRUIT_SECOND), BR_UNDO_LIMIT,
                            node);
}

void br_state_undo_one(struct br_state *state)
{
    uint32_t first = first_undo(state);
    struct br_state_undo undo = state->undos[first];
    state->undos[first] = state->undos[--state->undo_count];
    switch (undo.kind) {
    case BR_UNDO_PARTITION:
        br_state_log(state, "rule %u ends", (unsigned)undo.node);
        state->rules -= bruit_sim_rule_remove(state->sim, undo.node) == 0;
        break;
    case BR_UNDO_CRASH:
        if (is_down(state, undo.node))
            come_back(state, undo.node, true);
        break;
    case BR_UNDO_LOST_DISK:
        if (is_down(state, undo.node))
            come_back(state, undo.node, false);
        break;
    case BR_UNDO_PAUSE:
        br_state_log(state, "n%u goes on", (unsigned)undo.node);
        bruit_sim_resume(state->sim, undo.node);
        break;
    case BR_UNDO_DISK:
        if (state->nodes[undo.node].is_failing)
            mend_disk(state, undo.node);
        break;
    case BR_UNDO_BACKUP: put_back(state, undo.node); break;
    case BR_UNDO_JOIN: join_again(state, undo.node); break;
    case BR_UNDO_BURST: write_wave(state, undo.node); break;
    case BR_UNDO_LIMIT: set_limit(state, undo.node, false); break;
    case BR_UNDO_ISOLATION: go_on_alone(state, undo.node); break;
    }
}

/* Every fault, in the order of their ends, which is drawn like everything else. */
void br_state_calm(struct br_state *state, bool all)
{
    state->is_calm = true;
    while (state->undo_count > 0 && !br_state_is_over(state))
        br_state_undo_one(state);
    for (uint32_t i = 0; i < state->config->nodes && !br_state_is_over(state); i++)
        if (is_down(state, i) && (all || !state->nodes[i].is_absent))
            come_back(state, i, true);
}

void br_state_recall(struct br_state *state)
{
    for (uint32_t i = 0; i < state->config->nodes; i++)
        if (state->nodes[i].is_absent)
            br_state_undo_later(state, br_state_between(state, BRUIT_SECOND, 30 * BRUIT_SECOND),
                                BR_UNDO_CRASH, i);
}

/* ------------------------------------------------------------------ beginnings */

static uint32_t count_down(const struct br_state *state)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < state->config->nodes; i++)
        count += bruit_sim_condition(state->sim, i) != BRUIT_SIM_RUNNING || state->nodes[i].is_crashing;
    return count;
}

/* Somebody who is well, while enough others are. */
static uint32_t draw_victim(struct br_state *state)
{
    if (count_down(state) >= state->config->nodes / 3)
        return BR_STATE_NONE;
    for (uint32_t tries = 0; tries < 100; tries++) {
        uint32_t node = br_state_below(state, state->config->nodes);
        const struct br_state_node *of = &state->nodes[node];
        if (bruit_sim_condition(state->sim, node) == BRUIT_SIM_RUNNING && !of->is_failing && !of->is_crashing)
            return node;
    }
    return BR_STATE_NONE;
}

/* A cut, or 30 to 80 % loss, between some nodes and the others. */
static void disturb(struct br_state *state, bool is_cut)
{
    uint32_t nodes = state->config->nodes, most = nodes / 2 < CUT_MAX ? nodes / 2 : CUT_MAX, id;
    uint32_t count = 1 + br_state_below(state, most);
    uint32_t *order = br_state_room(NULL, nodes, sizeof *order);
    for (uint32_t i = 0; i < nodes; i++)
        order[i] = i;
    br_rng_shuffle(&state->rng, order, nodes);
    struct bruit_sim_rule rule;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){order, count, false};
    rule.to = (struct bruit_sim_set){order, count, true};
    rule.both_ways = br_state_chance(state, 85);
    rule.block = is_cut;
    rule.loss = is_cut ? 0 : 300000 + br_state_below(state, 500000);
    if (state->rules < RULES_MAX && bruit_sim_rule_add(state->sim, &rule, &id) == 0) {
        state->rules++;
        br_state_count(state, is_cut ? BR_STATE_PARTITIONS : BR_STATE_OTHER_FAULTS, 1);
        br_state_log(state, "rule %u: %u nodes (n%u, ...) are cut off %s%s", (unsigned)id, (unsigned)count,
                     (unsigned)order[0], is_cut ? "" : "in part, ", rule.both_ways ? "both ways" : "one way");
        br_state_undo_later(state, br_state_between(state, 2 * BRUIT_SECOND, 25 * BRUIT_SECOND),
                            BR_UNDO_PARTITION, id);
        if (is_cut && state->world.has_churn && state->visitors < 4 * VISITORS) {
            br_state_add_writers(state, order[0], VISITORS);
            br_state_add_writers(state, order[nodes - 1], VISITORS);
        }
    }
    free(order);
}

/* For good: what was on it is nowhere but at others. */
static void lose_disk(struct br_state *state, uint32_t node, bruit_time away)
{
    br_state_log(state, "n%u loses its disk", (unsigned)node);
    br_state_count(state, BR_STATE_LOST_DISKS, 1);
    bruit_sim_lose_disk(state->sim, node);
    state->nodes[node].disk_lost = bruit_sim_now(state->sim);
    state->nodes[node].is_wiped = true;
    br_state_undo_later(state, away, BR_UNDO_LOST_DISK, node);
}

static void back_up(struct br_state *state, uint32_t node)
{
    if (bruit_sim_back_up(state->sim, node) != 0)
        return;
    br_state_log(state, "a backup of n%u is made", (unsigned)node);
    struct br_state_node *of = &state->nodes[node];
    const struct br_kv *kv = br_kv_of(bruit_sim_engine(state->sim, node));
    bool has_memory = state->world.has_rollbacks && kv->store.counter > 0 && !br_kv_disk_is_failed(&kv->disk);
    of->backup_actor = has_memory ? kv->store.actor : 0;
    of->backup_life = bruit_sim_starts(state->sim, node);
    for (uint32_t i = 0; has_memory && i < 3 && !br_state_is_over(state); i++)
        br_state_write(state, node);
    br_state_undo_later(state, br_state_between(state, BRUIT_SECOND, 30 * BRUIT_SECOND), BR_UNDO_BACKUP,
                        node);
}

/* Another node loses its disk and starts with a copy of this one's. Both restart and write, unheard by each other. */
static void clone_disk(struct br_state *state, uint32_t node)
{
    uint32_t other = draw_victim(state);
    if (other == BR_STATE_NONE || other == node)
        return;
    br_state_log(state, "the disk of n%u is copied to n%u", (unsigned)node, (unsigned)other);
    br_state_count(state, BR_STATE_CLONES, 1);
    crash(state, node);
    crash(state, other);
    if (br_sim_copy_disk(state->sim, node, other) != 0)
        br_state_fail(state, "load", "no memory for a copy of the disk of n%u", (unsigned)node);
    state->nodes[other].disk_lost = bruit_sim_now(state->sim);
    state->nodes[other].is_stale = state->nodes[other].is_stale || state->nodes[node].is_stale;
    for (uint32_t i = 0; i < 2 && !br_state_is_over(state); i++) {
        come_back(state, i == 0 ? node : other, true);
        if (!br_state_is_over(state))
            br_state_write(state, i == 0 ? node : other);
    }
}

/* Cut off from everybody, it goes on by itself before it is absent. */
static void isolate_node(struct br_state *state, uint32_t node)
{
    struct bruit_sim_rule rule;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){&node, 1, false};
    rule.to = (struct bruit_sim_set){&node, 1, true};
    rule.both_ways = rule.block = true;
    struct br_state_node *of = &state->nodes[node];
    if (of->is_isolated || bruit_sim_rule_add(state->sim, &rule, &of->isolation_rule) != 0)
        return;
    of->is_isolated = true;
    br_state_log(state, "n%u is cut off from all", (unsigned)node);
    br_state_count(state, BR_STATE_ISOLATED, 1);
    br_state_undo_later(state, br_state_between(state, 0, 4 * BRUIT_SECOND), BR_UNDO_ISOLATION, node);
}

static void fail_disk(struct br_state *state, uint32_t node)
{
    if (bruit_sim_fail_disk(state->sim, node, BRUIT_EIO) != 0)
        return;
    br_state_log(state, "the disk of n%u fails", (unsigned)node);
    br_state_count(state, BR_STATE_OTHER_FAULTS, 1);
    state->nodes[node].is_failing = true;
    br_state_undo_later(state, br_state_between(state, BRUIT_SECOND, 10 * BRUIT_SECOND), BR_UNDO_DISK, node);
}

static void set_clock(struct br_state *state, uint32_t node)
{
    state->nodes[node].wall_offset = br_state_draw_offset(state);
    br_state_log(state, "the clock of n%u is %lld s off", (unsigned)node,
                 (long long)state->nodes[node].wall_offset);
    br_state_count(state, BR_STATE_OTHER_FAULTS, 1);
    br_state_tell_wall(state, node);
    bruit_sim_kick(state->sim, node);
}

static void pause_for_a_while(struct br_state *state, uint32_t node)
{
    br_state_log(state, "n%u is stopped", (unsigned)node);
    br_state_count(state, BR_STATE_OTHER_FAULTS, 1);
    bruit_sim_pause(state->sim, node);
    br_state_undo_later(state, br_state_between(state, BRUIT_SECOND, 15 * BRUIT_SECOND), BR_UNDO_PAUSE, node);
}

static void hang_disk(struct br_state *state, uint32_t node)
{
    bruit_time duration = br_state_between(state, BRUIT_SECOND, 12 * BRUIT_SECOND);
    if (br_sim_hang_disk(state->sim, node, bruit_sim_now(state->sim) + duration) != 0)
        return;
    br_state_log(state, "the disk of n%u hangs for %u s", (unsigned)node,
                 (unsigned)(duration / BRUIT_SECOND));
    br_state_count(state, BR_STATE_OTHER_FAULTS, 1);
}

static void slow_down(struct br_state *state, uint32_t node)
{
    struct bruit_sim_rule rule;
    uint32_t id;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){&node, 1, true};
    rule.to = (struct bruit_sim_set){&node, 1, false};
    rule.delay = rule.jitter = br_state_between(state, 0, BRUIT_SECOND);
    if (state->rules >= RULES_MAX || bruit_sim_rule_add(state->sim, &rule, &id) != 0)
        return;
    state->rules++;
    br_state_log(state, "rule %u: n%u receives slowly", (unsigned)id, (unsigned)node);
    br_state_undo_later(state, br_state_between(state, BRUIT_SECOND, 10 * BRUIT_SECOND), BR_UNDO_PARTITION,
                        id);
}

/* A burst comes alone, with a newcomer, with a slow receiver, or from two nodes whose stores are almost full. */
static void start_burst(struct br_state *state, uint32_t node)
{
    enum { ALONE, NEWCOMER, SLOW_RECEIVER, TWO_SIDES, KINDS };
    uint32_t other = draw_victim(state);
    br_state_log(state, "n%u writes a burst", (unsigned)node);
    br_state_count(state, BR_STATE_BURSTS, 1);
    switch (other == node || other == BR_STATE_NONE ? ALONE : br_state_below(state, KINDS)) {
    case NEWCOMER:
        crash(state, other);
        lose_disk(state, other, br_state_between(state, 0, 300 * BRUIT_MILLISECOND));
        break;
    case SLOW_RECEIVER: slow_down(state, other); break;
    case TWO_SIDES:
        set_limit(state, node, true);
        set_limit(state, other, true);
        write_wave(state, other);
        break;
    default: break;
    }
    write_wave(state, node);
}

static enum fault draw_fault(struct br_state *state)
{
    uint32_t luck = br_state_below(state, 100), fault = 0;
    for (; fault + 1 < FAULTS && luck >= shares[fault]; fault++)
        luck -= shares[fault];
    return (enum fault)fault;
}

void br_state_fault(struct br_state *state)
{
    enum fault fault = draw_fault(state);
    if (state->world.has_bad_disks && br_state_chance(state, 30))
        fault = FAIL_DISK;
    if (state->world.has_churn && br_state_chance(state, 15))
        fault = ABSENCE;
    if (state->world.has_rollbacks && br_state_chance(state, 15))
        fault = BACKUP;
    if (state->spares_nodes && fault != LOSS && fault != PAUSE && fault != CLOCK && fault != HANG_DISK)
        fault = PARTITION;
    uint32_t node = draw_victim(state);
    if (fault == PARTITION || fault == LOSS) {
        disturb(state, fault == PARTITION);
        return;
    }
    if (node == BR_STATE_NONE)
        return;
    switch (fault) {
    case CRASH:
        crash(state, node);
        br_state_undo_later(state, br_state_between(state, 0, 20 * BRUIT_SECOND), BR_UNDO_CRASH, node);
        break;
    case CRASH_AT_ONCE:
        crash(state, node);
        br_state_undo_later(state, 0, BR_UNDO_CRASH, node);
        break;
    case LOSE_DISK:
        crash(state, node);
        lose_disk(state, node, br_state_between(state, BRUIT_SECOND, 20 * BRUIT_SECOND));
        break;
    case CLONE: clone_disk(state, node); break;
    case BACKUP: back_up(state, node); break;
    case ABSENCE:
        if (state->world.has_isolation)
            isolate_node(state, node);
        else
            leave_for_long(state, node);
        break;
    case PAUSE: pause_for_a_while(state, node); break;
    case FAIL_DISK: fail_disk(state, node); break;
    case HANG_DISK: hang_disk(state, node); break;
    case BURST: start_burst(state, node); break;
    case CLOCK: set_clock(state, node); break;
    default: break;
    }
}

/* ------------------------------------------------------------------ holders that lose their disks */

/* From within the callback in which the writer is told: nothing else has happened since. */
static void wipe_holder(struct br_state *state, uint32_t node)
{
    state->nodes[node].is_crashing = true;
    crash(state, node);
    lose_disk(state, node, br_state_between(state, BRUIT_SECOND, 20 * BRUIT_SECOND));
}

void br_state_wipe_holders(struct br_state *state, uint32_t number)
{
    const struct br_write *write = &state->history.writes[number];
    uint32_t deaths = write->held - 1u;
    bruit_time now = bruit_sim_now(state->sim);
    if (state->is_calm || now < state->wipe_at || count_down(state) + deaths >= state->config->nodes / 3)
        return;
    state->wipe_at = now + br_state_between(state, 0, 2 * WIPE_EVERY);
    br_state_log(state, "%u of those who hold w%u are to lose their disks", (unsigned)deaths,
                 (unsigned)number);
    for (uint32_t i = 0; i < write->holder_count && deaths > 0; i++)
        if (!state->nodes[write->holders[i]].is_crashing && !is_down(state, write->holders[i])) {
            wipe_holder(state, write->holders[i]);
            deaths--;
        }
}
