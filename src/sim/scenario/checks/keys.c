/*
 * The ledger of replicated values, and the checks of what each node shows of them.
 *
 * Keys: a value that a node has held stays there until it may end (lifetimes.c), also across a restart with its disk.
 * Its bytes are those of a write to its key.
 * Replication: it reaches all nodes that are in touch with one that holds it.
 * Synced: a new process that says it is synced has what all its possible sources had at its start.
 *
 * The ledger also serves lifetimes.c, handover.c and complete.c, so it runs while any of the six is on. It judges the
 * keys that a scenario writes once; `bruit sim state` judges overwrites and deletes.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "engine/engine.h"
#include "module/kv/core.h"
#include "module/kv/reserved.h"
#include "sim/scenario/checks/values.h"

#include <bruit/kv.h>
#include <bruit/service.h>

#include <bruit/status.h>

#include <stdlib.h>

/* The 30 s for which a new process waits for its seeds, less what a clock may gain. */
#define SYNC_WAIT_MIN (29 * BRUIT_SECOND)
/* With the default retransmit_mult, the gossip of a write is over by then. */
#define GOSSIP_ROUNDS 10

/* ------------------------------------------------------------------ the ledger */

static int begin(struct br_run *run, void **state)
{
    if (run->truth == NULL || !br_scenario_carries(run->scenario, &bruit_kv_module) || run->is_forgeable)
        return 0;
    size_t most = (size_t)run->scenario->statement_count + run->scenario->statement_capacity;
    struct ledger *ledger = *state = calloc(1, sizeof *ledger + most * sizeof(struct value *));
    if (ledger == NULL)
        return BRUIT_ENOMEM;
    return 0;
}

static void end(void *state)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    for (uint32_t i = 0; i < ledger->count; i++)
        free(ledger->values[i]);
}

/* The writer names the life that it knows (E6), and a first sync ends a value without one (E23). */
static bool may_miss_life(const struct br_run *run, uint32_t writer, uint32_t owner)
{
    if (!has_store(run, owner) || !bruit_kv_is_synced(bruit_sim_engine(run->sim, owner)))
        return true;
    return bruit_sim_starts(run->sim, owner) > 1 && !br_truth_pair(run, writer, owner)->is_witness;
}

/* A value for an owner that has left names the life that has left. Serf passes the leave on without it. */
static bool has_heard_leave(const struct br_run *run, uint32_t writer, uint32_t owner)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, writer);
    struct bruit_member member;
    return run->scenario->serf_count == 0 &&
           bruit_member_get(engine, bruit_member_find(engine, bruit_sim_name(run->sim, owner)), &member) == 0 &&
           member.state == BRUIT_LEFT && member.life != 0 && !br_run_is_member(run, owner);
}

static bool has_had_time_to_compare(const struct br_run *run, uint32_t node)
{
    if (!br_truth_has_lasted(run, br_truth_at_peace_since(run, node), REPAIR_MAX))
        return false;
    for (uint32_t other = 0; other < run->count; other++)
        if (other != node && has_store(run, other) &&
            br_truth_has_lasted(run, br_truth_met_since(run, node, other), REPAIR_MAX))
            return true;
    return false;
}

/*
 * The first sync is over when the process has compared its store with another, even if it was synced at once. The
 * history says when that must have happened, so an engine cannot prolong this excuse. It can only give it up earlier,
 * which most do within a second: without that, the check would spare the first minutes of each process.
 */
static bool may_be_in_first_sync(const struct br_run *run, const struct ledger *ledger, uint32_t node)
{
    if (!has_store(run, node))
        return true;
    return !ledger->must_have_compared[node] && !br_kv_of(bruit_sim_engine(run->sim, node))->owned.has_compared;
}

static void note_serving(struct ledger *ledger, uint32_t node, enum serving serving)
{
    ledger->serving[node] = serving > ledger->serving[node] ? serving : ledger->serving[node];
}

static void on_put(struct br_run *run, void *state, uint32_t node, uint32_t owner, const struct br_statement *put)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    br_follow_clocks(run, ledger);
    if (put->number == BRUIT_KV_OWNED && owner == node)
        note_serving(ledger, node, SERVING_BEGUN);
    for (uint32_t i = 0; i < ledger->count; i++)
        if (br_bytes_equal(key_of(ledger->values[i]), br_bytes(put->text, (size_t)put->size))) {
            ledger->values[i]->is_overwritten = true;
            return;
        }
    struct value *value = malloc(sizeof *value);
    if (value == NULL) {
        br_run_stop_for_memory(run);
        return;
    }
    *value = (struct value){.put = put,
                            .writer = node,
                            .writer_starts = bruit_sim_starts(run->sim, node),
                            .owner = owner,
                            .written = br_run_now(run),
                            .owner_replaced = BRUIT_NEVER,
                            .writer_ended = BRUIT_NEVER};
    for (uint32_t i = 0; i < run->capacity; i++)
        value->copies[i].shown_since = BRUIT_NEVER;
    value->copies[node].is_owed = true;
    if (lifetime_of(value) == BRUIT_KV_OWNED && owner != node) {
        value->may_be_outlived = may_miss_life(run, node, owner);
        value->is_after_leave = value->may_be_outlived && has_heard_leave(run, node, owner);
        value->names_no_life = !value->is_after_leave && !run->truth->nodes[owner].watches;
        /* The life that it names may be one that has left, or that of a clone. */
        value->may_end = (value->may_be_outlived && ledger->has_ever_left[owner]) || run->nodes[owner].is_odd;
        value->may_be_outlived |= value->names_no_life && may_be_in_first_sync(run, ledger, owner);
    }
    ledger->values[ledger->count++] = value;
}

static void on_act(struct br_run *run, void *state)
{
    if (state != NULL)
        br_follow_clocks(run, state);
}

static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    const struct br_run_node *process = &run->nodes[node];
    for (uint32_t i = 0; i < ledger->count; i++)
        br_follow_end(run, ledger, ledger->values[i]);
    ledger->has_ever_left[node] |= process->has_left;
    /* A start that fails before it serves leaves the announcement to the next one (E4). */
    ledger->was_stopping[node] &= ledger->serving[node] != SERVING_STORED;
    ledger->keeps_its_values[node] &= ledger->serving[node] == SERVING_NOT && !process->has_left;
    ledger->was_stopping[node] |= process->has_announced;
    ledger->keeps_its_values[node] |= process->has_announced && process->has_ended_in_order;
    br_note_heirs(run, ledger, node);
}

/* Processes that wait for their sync cannot get a value from each other, so one that runs must hold it. */
static bool do_all_sources_owe(const struct br_run *run, const struct value *value, uint32_t node)
{
    bool has_source = false, has_holder = false;
    for (uint32_t other = 0; other < run->count; other++) {
        const struct copy *copy = &value->copies[other];
        has_holder |= copy->is_owed && br_truth_runs(run, other);
        if (!br_run_may_be_source(run, node, other) || !has_store(run, other))
            continue;
        if (!(copy->is_owed || copy->is_owed_when_synced) || br_truth_touch_since(run, node, other) == BRUIT_NEVER)
            return false;
        has_source = true;
    }
    return has_source && has_holder;
}

/* A store waits for a seed until that answers, "or you give -start-empty". */
static bool starts_empty(const struct br_run *run, uint32_t node)
{
    return bruit_sim_engine(run->sim, node)->core.config.start_empty;
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    ledger->has_stopped[node] = ledger->has_owned_up[node] = ledger->must_have_compared[node] = false;
    ledger->serving[node] = SERVING_UNSEEN;
    ledger->has_run_unwatched[node] |= !br_core_watches(&bruit_sim_engine(run->sim, node)->core);
    ledger->stop_began[node] = br_run_now(run);
    bool has_disk = bruit_sim_disk_count(run->sim, node) > 0, has_contact = br_run_has_contact(run, node);
    bool waits = run->nodes[node].join != BR_JOIN_ALONE && br_run_has_module(run, node, &bruit_kv_module) &&
                 !starts_empty(run, node);
    ledger->was_stopping[node] &= has_disk;
    ledger->keeps_its_values[node] &= has_disk;
    if (has_disk)
        br_follow_downtime(run, ledger, node);
    for (uint32_t i = 0; i < ledger->count; i++) {
        struct value *value = ledger->values[i];
        struct copy *copy = &value->copies[node];
        bool is_kept = has_disk && copy->is_owed && copy->is_durable;
        *copy = (struct copy){.shown_since = BRUIT_NEVER,
                              .is_owed = is_kept,
                              .is_durable = is_kept,
                              .has_shown = is_kept && copy->has_shown,
                              .met_owner_at = copy->met_owner_at,
                              .is_awaited = has_disk ? copy->is_awaited && !starts_empty(run, node) : waits,
                              .is_refused = has_disk && copy->is_refused};
        /*
         * A store without a sign of the value may sync another and get the value, all before the next look. A seed is
         * such a sign until it "is removed from the seeds".
         */
        if (br_run_has_module(run, node, &bruit_kv_module))
            value->did_all_know &= is_kept || (copy->is_awaited && waits) || copy->is_refused;
        copy->is_owed_when_synced = has_contact && do_all_sources_owe(run, value, node);
        /* A process that is "synced at once if it has nobody to join" may be the source of the others. */
        for (uint32_t other = 0; other < run->count && !copy->is_owed && !copy->is_owed_when_synced; other++)
            value->copies[other].is_owed_when_synced = false;
        if (lifetime_of(value) != BRUIT_KV_OWNED || value->owner != node || ledger->keeps_its_values[node])
            continue;
        /* A value without a life ends only if the disk or the first sync has it (E23), and gossip may come first. */
        bool is_gossiped = !br_truth_has_lasted(run, value->written, GOSSIP_ROUNDS * run->limits.gossip_interval);
        bool may_stay = value->names_no_life && !is_kept && (!copy->is_owed_when_synced || is_gossiped);
        if ((!value->may_be_outlived || value->is_after_leave) && !ledger->was_stopping[node] && !may_stay)
            value->owner_replaced = br_run_now(run);
        /* A predecessor may have found it, and have lost its disk before it could remove it. */
        if (may_stay && !has_disk)
            value->owner_replaced = BRUIT_NEVER;
        value->is_after_leave = false;
        value->may_be_outlived = true;
    }
}

/* ------------------------------------------------------------------ values arrive */

static bool is_shown_by_neighbour(const struct br_run *run, const struct value *value, uint32_t node)
{
    if (!br_truth_has_lasted(run, br_truth_at_peace_since(run, node), REPAIR_MAX))
        return false;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && has_store(run, i) && br_truth_pair(run, node, i)->lists &&
            br_truth_has_lasted(run, br_truth_known_since(run, i, node), REPAIR_MAX) &&
            br_truth_has_lasted(run, value->copies[i].shown_since, REPAIR_MAX))
            return true;
    return false;
}

/* ------------------------------------------------------------------ looking */

static bool waits_for_seed(const struct br_run *run, uint32_t node, uint32_t other)
{
    const struct br_run_node *process = &run->nodes[node];
    if (br_truth_has_lasted(run, process->started, SYNC_WAIT_MIN) || starts_empty(run, node))
        return false;
    return process->asked[0] == other || process->asked[1] == other ||
           (process->seeds != NULL && br_run_is_seed(run, process->seeds, other));
}

/*
 * An agent is synced "after 30 s, with a warning, if its seeds stay silent". It may then be the source of others.
 * It does not wait for a holder that is not its seed.
 */
static bool has_any_given_up(const struct br_run *run, const struct value *value)
{
    for (uint32_t node = 0; node < run->count; node++) {
        bruit_time started = run->nodes[node].started;
        bool has_given_up =
            value->copies[node].is_owed_when_synced && !value->copies[node].is_owed && has_store(run, node);
        for (uint32_t other = 0; other < run->count && has_given_up; other++)
            has_given_up =
                other == node || !value->copies[other].is_owed || !has_store(run, other) ||
                (!waits_for_seed(run, node, other) && br_truth_touch_since(run, node, other) > started + BRUIT_SECOND);
        if (has_given_up)
            return true;
    }
    return false;
}

static bool has_asked(const struct br_run *run, uint32_t node, uint32_t other)
{
    const struct br_run_node *process = &run->nodes[node];
    return process->asked[0] == other || process->asked[1] == other ||
           (process->seeds != NULL &&
            br_scenario_has(run->scenario, &process->seeds->whom, run->scenario->config.seed, other));
}

/*
 * A member without a disk "takes itself for a new cluster" until another finds it. "So do all seeds if they restart
 * together without disks." Has the node, by way of those that it has asked, asked only such members, and met no holder?
 */
static bool has_asked_only_successors(const struct br_run *run, const struct value *value, uint32_t node)
{
    bool is_reached[BR_TRUTH_NODES_MAX] = {false};
    uint32_t reached[BR_TRUTH_NODES_MAX], count = 1;
    reached[0] = node;
    is_reached[node] = true;
    for (uint32_t i = 0; i < count; i++) {
        if (!has_store(run, reached[i]) || value->copies[reached[i]].is_owed)
            return false;
        for (uint32_t other = 0; other < run->count; other++)
            if (!is_reached[other] && has_asked(run, reached[i], other)) {
                is_reached[other] = true;
                reached[count++] = other;
            }
    }
    for (uint32_t other = 0; other < run->count; other++)
        if (value->copies[other].is_owed && br_truth_pair(run, node, other)->lists && other != node)
            return false;
    return count > 1;
}

static void judge_missing(struct br_run *run, struct value *value, uint32_t node)
{
    struct copy *copy = &value->copies[node];
    bool is_synced = bruit_kv_is_synced(bruit_sim_engine(run->sim, node));
    copy->shown_since = BRUIT_NEVER;
    if (value->may_end)
        return;
    if (copy->is_owed_when_synced && is_synced &&
        (has_any_given_up(run, value) || has_asked_only_successors(run, value, node)))
        for (uint32_t other = 0; other < run->count; other++)
            value->copies[other].is_owed_when_synced = false;
    if (copy->is_owed) {
        bool is_owned = lifetime_of(value) == BRUIT_KV_OWNED;
        tell(br_run_find_as, run, is_owned ? &br_check_lifetimes : &br_check_keys, BR_OUTCOME_WRONG, value, node,
             "has lost a value");
        value->may_end = true; /* one finding for one value */
    } else if (is_shown_by_neighbour(run, value, node)) {
        find(run, &br_check_replication, value, node, "still lacks a value that a member in reach has");
        value->may_end = true;
    } else if (copy->is_owed_when_synced && is_synced) {
        find_hint(run, &br_check_synced, value, node, "says that it is synced, and lacks a value that all others had");
    }
}

static bool is_on_disk(const struct br_run *run, const struct value *value, uint32_t node)
{
    uint8_t name[1 + BRUIT_KV_KEY_MAX] = {'k'};
    struct bruit_bytes key = key_of(value), record;
    BR_ASSERT(key.size <= BRUIT_KV_KEY_MAX);
    memcpy(name + 1, key.data, key.size);
    return bruit_sim_disk_read(run->sim, node, br_bytes_text("kv"), br_bytes(name, 1 + key.size), &record);
}

/* is_durable speaks only for own writes. That of a peer shows at once, and is then on its way to the disk. */
static bool must_survive_crash(const struct br_run *run, const struct value *value, uint32_t node)
{
    bool is_own = node == value->writer && value->writer_starts == bruit_sim_starts(run->sim, node);
    return is_own || br_truth_has_lasted(run, value->copies[node].shown_since, IN_FLIGHT) ||
           is_on_disk(run, value, node);
}

static void note_held(struct br_run *run, struct value *value, uint32_t node, bool is_durable)
{
    struct copy *copy = &value->copies[node];
    copy->shown_since = br_time_min(copy->shown_since, br_run_now(run));
    copy->is_owed = copy->has_shown = true;
    copy->is_durable = is_durable && must_survive_crash(run, value, node);
    if (!value->may_end)
        br_run_applies(run, lifetime_of(value) == BRUIT_KV_OWNED ? &br_check_lifetimes : &br_check_keys);
}

static void judge_shown(struct br_run *run, const struct ledger *ledger, struct value *value, uint32_t node,
                        bool is_durable)
{
    struct copy *copy = &value->copies[node];
    note_held(run, value, node, is_durable);
    copy->last_shown_since = copy->shown_since;
    if (lifetime_of(value) == BRUIT_KV_PERMANENT)
        return;
    const char *overstay = br_find_overstay(run, ledger, value, node, copy->shown_since);
    if (overstay != NULL && lifetime_of(value) == BRUIT_KV_OWNED)
        find_hint(run, &br_check_lifetimes, value, node, overstay);
    else if (overstay != NULL)
        find(run, &br_check_lifetimes, value, node, overstay);
}

static void judge_hidden(struct br_run *run, struct value *value, uint32_t node)
{
    note_held(run, value, node, value->copies[node].is_durable || is_on_disk(run, value, node));
    if (br_must_show(run, value, node))
        tell(br_run_find_hint, run, &br_check_lifetimes, BR_OUTCOME_WRONG, value, node,
             "hides a value that it must show");
}

static bool was_written(const struct br_run *run, struct bruit_bytes key, struct bruit_bytes bytes)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        const struct br_statement *s = &run->scenario->statements[i];
        if (s->verb == BR_ACT_PUT && s->at <= br_run_now(run) &&
            br_bytes_equal(br_bytes(s->text, (size_t)s->size), key) &&
            br_bytes_equal(br_bytes(s->text + s->size, s->text_size - (size_t)s->size), bytes))
            return true;
    }
    return false;
}

/* This holds for keys that are written again too, and for each of their siblings. */
static void judge_bytes(struct br_run *run, struct value *value, uint32_t node)
{
    struct bruit_kv_entry entry;
    if (!has_store(run, node) || value->is_garbled)
        return;
    for (uint32_t i = 0; bruit_kv_get(bruit_sim_engine(run->sim, node), key_of(value), i, &entry) == 0; i++)
        value->is_garbled |= !was_written(run, key_of(value), entry.value);
    if (value->is_garbled)
        find(run, &br_check_keys, value, node, "shows bytes that nobody has written");
}

/* A copy has one deadline to arrive and one to go. Only at these could a finding have come. */
static void count_deadlines(struct br_run *run, const struct ledger *ledger, struct value *value, uint32_t node)
{
    struct copy *copy = &value->copies[node];
    if (!copy->was_due && node != value->writer && !value->may_end && is_shown_by_neighbour(run, value, node)) {
        copy->was_due = true;
        br_run_applies(run, &br_check_replication);
    }
    if (copy->last_shown_since != 0 && lifetime_of(value) != BRUIT_KV_PERMANENT &&
        br_find_overstay(run, ledger, value, node, copy->last_shown_since) != NULL) {
        copy->last_shown_since = 0;
        br_run_applies(run, &br_check_lifetimes);
    }
}

static void judge_copy(struct br_run *run, const struct ledger *ledger, struct value *value, uint32_t node)
{
    struct copy *copy = &value->copies[node];
    struct bruit_kv_entry entry;
    judge_bytes(run, value, node);
    if (!has_store(run, node) || run->nodes[node].is_odd || value->is_overwritten)
        return;
    copy->is_owed_when_synced = copy->is_owed_when_synced && !br_run_has_given_up(run, node);
    if (copy->is_owed_when_synced && !copy->is_owed && !value->may_end)
        br_run_applies(run, &br_check_synced);
    count_deadlines(run, ledger, value, node);
    if (bruit_kv_get(bruit_sim_engine(run->sim, node), key_of(value), 0, &entry) == 0)
        judge_shown(run, ledger, value, node, entry.is_durable);
    else if (br_hides_value(run, value, node))
        judge_hidden(run, value, node);
    else
        judge_missing(run, value, node);
}

static void on_trace(struct br_run *run, void *state, uint32_t node, const struct bruit_trace_record *record)
{
    (void)run;
    if (state != NULL && record->id == br_trace_id_stops_holding)
        br_note_held(state, node, record);
}

static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    struct ledger *ledger = state;
    if (ledger != NULL && event->type == BRUIT_EVENT_LEAVE_DONE) {
        br_follow_clocks(run, ledger); /* a value may have ended since the last look */
        for (uint32_t i = 0; i < ledger->count; i++)
            br_follow_end(run, ledger, ledger->values[i]);
        br_judge_stop(run, ledger, node);
    }
    if (ledger != NULL && event->type == BRUIT_EVENT_KV_SYNCED)
        note_serving(ledger, node, SERVING_BEGUN);
    for (uint32_t i = 0; ledger != NULL && event->type == BRUIT_EVENT_KV_SYNCED && i < ledger->count; i++) {
        br_follow_end(run, ledger, ledger->values[i]);
        judge_copy(run, ledger, ledger->values[i], node);
    }
}

/* Has the running process of the owner written the value, and its disk taken it? */
static bool is_stored_by_its_owner(const struct br_run *run, const struct value *value)
{
    return lifetime_of(value) == BRUIT_KV_OWNED && value->writer == value->owner &&
           value->writer_starts == bruit_sim_starts(run->sim, value->owner) && value->copies[value->owner].is_durable;
}

static void look(struct br_run *run, void *state)
{
    struct ledger *ledger = state;
    if (ledger == NULL)
        return;
    br_follow_clocks(run, ledger);
    for (uint32_t node = 0; node < run->count; node++)
        if (has_store(run, node)) {
            bool is_synced = bruit_kv_is_synced(bruit_sim_engine(run->sim, node));
            note_serving(ledger, node, is_synced ? SERVING_STORED : SERVING_NOT);
            if (!is_synced)
                ledger->unsynced_at[node] = br_run_now(run);
            if (!ledger->must_have_compared[node])
                ledger->must_have_compared[node] = has_had_time_to_compare(run, node);
        }
    for (uint32_t node = 0; node < run->count; node++)
        if (bruit_sim_engine(run->sim, node) != NULL && !bruit_is_stopping(bruit_sim_engine(run->sim, node)))
            ledger->stop_began[node] = br_run_now(run);
    for (uint32_t i = 0; i < ledger->count; i++) {
        struct value *value = ledger->values[i];
        br_follow_end(run, ledger, value);
        for (uint32_t node = 0; node < run->count; node++)
            judge_copy(run, ledger, value, node);
        if (is_stored_by_its_owner(run, value))
            note_serving(ledger, value->owner, SERVING_STORED);
        if (value->is_overwritten)
            continue;
        br_judge_handover(run, ledger, value);
        br_judge_completeness(run, value);
    }
}

const struct br_check br_check_keys = {
    .name = "keys",
    .sentence = "a value stays until it expires, and has the bytes that were written",
    .begin = begin,
    .end = end,
    .on_start = on_start,
    .on_stop = on_stop,
    .on_put = on_put,
    .on_act = on_act,
    .on_trace = on_trace,
    .on_event = on_event,
    .look = look,
};

const struct br_check br_check_replication = {
    .name = "replication",
    .sentence = "a value reaches all members",
    .is_liveness = true,
};
