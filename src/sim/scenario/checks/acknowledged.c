/*
 * The check "acknowledged" (I3): when a writer is told that a put with `ack` or `ack-zones` has succeeded, enough nodes
 * and zones have had the value. The check reads their stores and disks, and takes the zones from the scenario.
 *
 * It judges permanent values of keys that are written once, because any other value may be gone from a holder.
 */
#include "sim/scenario/checks/values.h"

#include <stdlib.h>
#include <string.h>

struct awaited {
    const struct br_statement *put;
    uint32_t writer;
    uint32_t request; /* 0: there is nothing to judge */
    bruit_time written;
    uint64_t in_store, on_disk; /* bits by node: it has had the value there */
};

struct awaited_list {
    uint32_t count;
    struct awaited writes[]; /* one for each key, so one at most for each statement */
};

static int begin(struct br_run *run, void **state)
{
    *state = calloc(1, sizeof(struct awaited_list) + run->scenario->statement_capacity * sizeof(struct awaited));
    return *state == NULL ? BRUIT_ENOMEM : 0;
}

static struct bruit_bytes key_of_put(const struct br_statement *put)
{
    return br_bytes(put->text, (size_t)put->size);
}

static void on_put(struct br_run *run, void *state, uint32_t node, uint32_t owner, const struct br_statement *put)
{
    struct awaited_list *list = state;
    (void)owner;
    if (run->truth == NULL)
        return;
    for (uint32_t i = 0; i < list->count; i++)
        if (br_bytes_equal(key_of_put(list->writes[i].put), key_of_put(put))) {
            list->writes[i].request = 0;
            return;
        }
    bool is_judged = put->ack > 0 && put->number == BRUIT_KV_PERMANENT;
    list->writes[list->count++] = (struct awaited){
        .put = put, .writer = node, .request = is_judged ? run->nodes[node].write : 0, .written = br_run_now(run)};
}

static void note_copy(const struct br_run *run, struct awaited *write, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_bytes key = key_of_put(write->put), record;
    struct bruit_kv_entry entry;
    uint8_t name[1 + BRUIT_KV_KEY_MAX] = {'k'};
    if (engine == NULL || bruit_kv_get(engine, key, 0, &entry) != 0)
        return;
    write->in_store |= UINT64_C(1) << node;
    memcpy(name + 1, key.data, key.size);
    if (run->nodes[node].is_wiped || /* a lost disk cannot tell what it had */
        bruit_sim_disk_read(run->sim, node, br_bytes_text("kv"), br_bytes(name, 1 + key.size), &record))
        write->on_disk |= UINT64_C(1) << node;
}

/* A holder may end while its confirmation is on the way. */
static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    struct awaited_list *list = state;
    for (struct awaited *write = list->writes; write < list->writes + list->count; write++) {
        if (write->writer == node)
            write->request = 0;
        if (write->request != 0)
            note_copy(run, write, node);
    }
}

static bool has_disk(const struct br_run *run, uint32_t node)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    return has_store(run, node) && bruit_member_has_trait(engine, bruit_member_self(engine), BRUIT_TRAIT_DISK);
}

/* A disk that the writer cannot have missed. Serf agents and heartbeats do not pass on who has one (K12). */
static bool is_live_disk(const struct br_run *run, const struct awaited *write, uint32_t node)
{
    if (!has_disk(run, node) || run->scenario->serf_count > 0 || run->limits.detector == BRUIT_DETECTOR_HEARTBEAT)
        return false;
    bruit_time met = br_truth_met_since(run, write->writer, node);
    return node == write->writer || (met != BRUIT_NEVER && met + BR_TRUTH_STEADY <= write->written);
}

/* The action `meta` replaces the tags, and the scenario then no longer says who is in which zone. */
static bool have_tags_changed(const struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        if (run->scenario->statements[i].verb == BR_ACT_META && run->scenario->statements[i].at <= br_run_now(run))
            return true;
    return false;
}

static uint32_t count_zones(const struct br_run *run, const struct awaited *write)
{
    uint64_t in_store = 0, on_disk = 0, with_disk = 0; /* bits by zone */
    for (uint32_t node = 0; node < run->count; node++) {
        if (!br_scenario_has(run->scenario, &run->scenario->tagged, run->scenario->config.seed, node))
            continue;
        uint32_t zone = bruit_sim_zone(run->sim, node);
        in_store |= (write->in_store >> node & 1) << zone;
        on_disk |= (write->on_disk >> node & 1) << zone;
        with_disk |= (uint64_t)is_live_disk(run, write, node) << zone;
    }
    return (uint32_t)__builtin_popcountll(on_disk | (in_store & ~with_disk));
}

static void demand(struct br_run *run, const struct awaited *write, uint32_t found, uint32_t wanted, const char *what)
{
    if (found < wanted)
        br_run_find(run, &br_check_acknowledged, "n%u has acknowledged the key \"%.*s\", which only %u of %u %s hold",
                    (unsigned)write->writer, (int)write->put->size, (const char *)write->put->text, (unsigned)found,
                    (unsigned)wanted, what);
}

static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    struct awaited_list *list = state;
    if (event->type != BRUIT_EVENT_KV_DONE || event->error != 0)
        return;
    for (struct awaited *write = list->writes; write < list->writes + list->count; write++) {
        if (write->writer != node || write->request != event->request)
            continue;
        write->request = 0;
        for (uint32_t holder = 0; holder < run->count; holder++)
            note_copy(run, write, holder);
        br_run_applies(run, &br_check_acknowledged);
        demand(run, write, (uint32_t)__builtin_popcountll(write->in_store), write->put->ack, "nodes");
        if (!have_tags_changed(run))
            demand(run, write, count_zones(run, write), write->put->ack_zones, "zones");
    }
}

const struct br_check br_check_acknowledged = {
    .name = "acknowledged",
    .sentence = "an acknowledged write was on as many nodes, and in as many zones, as it asked for",
    .begin = begin,
    .on_put = on_put,
    .on_stop = on_stop,
    .on_event = on_event,
};
