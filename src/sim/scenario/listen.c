/* Passes what happens in the world of a run to its truth, its checks, its observer and its recorder. */
#include "codec/serf.h"
#include "sim/scenario/hosts.h"
#include "sim/scenario/record.h"
#include "sim/scenario/run.h"
#include "sim/scenario/serf.h"
#include "sim/scenario/truth.h"

#include <bruit/status.h>

#include <inttypes.h>

static struct bruit_bytes encode_zone_tag(struct br_run *run, uint32_t zone)
{
    char name[16];
    (void)snprintf(name, sizeof name, "zone%u", (unsigned)zone);
    struct br_serf_tag tag = {br_bytes_text("zone"), br_bytes_string(name)};
    struct br_writer w;
    br_writer_init(&w, run->tags, sizeof run->tags);
    (void)br_serf_tags_encode(&w, &tag, 1); /* "zone63" fits */
    return br_writer_bytes(&w);
}

static int on_configure(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_config *engine)
{
    struct br_run *run = context;
    const struct br_scenario *scenario = run->scenario;
    for (uint32_t i = 0; i < scenario->node_setting_count; i++)
        if (!scenario->node_settings[i].is_of_restart &&
            br_scenario_has(scenario, &scenario->node_settings[i].who, scenario->config.seed, node))
            br_scenario_key_copy(engine, &scenario->node_settings[i].value, scenario->node_settings[i].key);
    for (uint32_t key = 0; key < BR_SCENARIO_KEYS_MAX; key++) {
        uint16_t number = run->nodes[node].restart_settings[key];
        if (number != 0)
            br_scenario_key_copy(engine, &scenario->node_settings[number - 1].value, key);
    }
    if (run->nodes[node].keyring != NULL) {
        engine->keys = run->nodes[node].keyring->keys;
        engine->key_count = run->nodes[node].keyring->count;
    }
    if (br_scenario_has(scenario, &scenario->tagged, scenario->config.seed, node))
        engine->meta = encode_zone_tag(run, bruit_sim_zone(sim, node));
    if (scenario->is_unwatched)
        engine->watch = BRUIT_WATCH_OFF;
    br_run_configure_serf(run, node, engine);
    struct bruit_config usual;
    bruit_config_lan(&usual);
    run->nodes[node].has_low_memory_max |= engine->memory_max != 0 && engine->memory_max < usual.memory_max;
    if (run->recorder != NULL)
        br_recorder_configured(run->recorder, sim, node, engine);
    return 0;
}

static void on_start(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine)
{
    struct br_run *run = context;
    if (run->scenario->in_rounds)
        br_run_align_rounds(sim, node, engine);
    if (run->observer.on_life != NULL)
        run->observer.on_life(run->observer.context, node, true);
    if (run->recorder != NULL) {
        br_recorder_started(run->recorder, node, bruit_sim_clock(sim, node));
        br_recorder_timeouts(run->recorder, node, &run->scenario->timeouts, bruit_sim_clock(sim, node));
    }
    br_timeouts_apply(&run->scenario->timeouts, engine);
    br_run_tls_started(run, node);
    br_run_tell_wall_time(run, node);
    br_truth_started(run, node);
    br_run_note_start(run, node);
    br_run_note_faults_felt(run, node);
    br_run_judge_process(run);
    br_truth_update(run);
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_start != NULL)
            br_checks[i]->on_start(run, run->check_state[i], node);
}

static void keep_drops(struct br_run_node *node, const struct bruit_engine *engine)
{
    struct bruit_stats stats;
    bruit_stats_get(engine, &stats);
    for (size_t reason = 0; reason < BRUIT_DROP_COUNT; reason++)
        node->ended_drops[reason] += stats.drops[reason];
}

static void on_stop(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine)
{
    struct br_run *run = context;
    (void)sim;
    if (run->recorder != NULL)
        br_recorder_stopped(run->recorder, node, engine);
    (void)br_run_incarnation(run, node);
    br_run_judge_process(run);
    br_run_note_stop(run, node);
    keep_drops(&run->nodes[node], engine);
    br_run_tls_stopped(run, node);
    br_truth_update(run);
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_stop != NULL)
            br_checks[i]->on_stop(run, run->check_state[i], node);
    if (run->observer.on_life != NULL)
        run->observer.on_life(run->observer.context, node, false);
}

static void tell_change(struct br_run *run, uint32_t node, const struct bruit_event *event)
{
    struct br_told_change told = {.changes = event->changes};
    if (bruit_member_get(bruit_sim_engine(run->sim, node), event->node, &told.member) != 0)
        return;
    told.about = bruit_sim_named(run->sim, told.member.name);
    br_truth_told(run, node, told.about, told.changes);
    br_run_judge_told(run, node, &told);
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_told != NULL)
            br_checks[i]->on_told(run, run->check_state[i], node, &told);
}

static void tell_status(struct br_run *run, uint32_t node, const struct bruit_event *event)
{
    struct bruit_status_member member;
    if (bruit_status_event(event, &member) != 0)
        return;
    uint32_t about = bruit_sim_named(run->sim, member.name);
    if (about == BRUIT_SIM_NOBODY)
        return;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_status != NULL)
            br_checks[i]->on_status(run, run->check_state[i], node, about, event->changes);
}

static void on_event(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event)
{
    struct br_run *run = context;
    if (run->observer.on_event != NULL)
        run->observer.on_event(run->observer.context, sim, node, event);
    run->has_news |= event->type == BRUIT_EVENT_MEMBER;
    if (event->type == BRUIT_EVENT_KV_SYNCED)
        run->nodes[node].synced_at = br_run_now(run);
    if (event->type == BRUIT_EVENT_KV_DONE)
        br_run_put_done(run, node, event);
    if (event->type == BRUIT_EVENT_MEMBER)
        tell_change(run, node, event);
    if (event->type == BRUIT_EVENT_STATUS)
        tell_status(run, node, event);
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_event != NULL)
            br_checks[i]->on_event(run, run->check_state[i], node, event);
    br_run_heard(run, node, event);
}

void br_run_note_acted(struct br_run *run)
{
    br_run_judge_process(run);
    br_truth_update(run);
    br_run_note_observers_after_moment(run);
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_act != NULL)
            br_checks[i]->on_act(run, run->check_state[i]);
}

void br_run_note_put(struct br_run *run, uint32_t node, uint32_t owner, const struct br_statement *put)
{
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_put != NULL)
            br_checks[i]->on_put(run, run->check_state[i], node, owner, put);
}

static int on_load(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine,
                   struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    (void)context;
    (void)sim;
    (void)node;
    return br_scenario_load(engine, space, key, value);
}

static bool on_packet(void *context, struct bruit_sim *sim, const struct bruit_sim_packet *packet)
{
    struct br_run *run = context;
    (void)sim;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_packet != NULL)
            br_checks[i]->on_packet(run, run->check_state[i], packet);
    if (run->observer.on_packet != NULL)
        run->observer.on_packet(run->observer.context, packet);
    return !br_run_drops(run, packet);
}

static void on_input(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_sim_input *input)
{
    struct br_run *run = context;
    br_recorder_input(run->recorder, sim, node, input);
}

static void print_record(struct br_run *run, uint32_t node, const struct bruit_trace_record *record)
{
    char text[600];
    struct bruit_bytes name = bruit_sim_name(run->sim, node);
    (void)bruit_trace_text(record, text, sizeof text);
    bruit_time now = br_run_now(run);
    (void)fprintf(run->trace, "%6" PRIu64 ".%06u s  %-5.*s %-5s %s: %s\n", now / BRUIT_SECOND,
                  (unsigned)(now % BRUIT_SECOND / 1000), (int)name.size, (const char *)name.data,
                  bruit_trace_level_name(record->level), bruit_trace_component(record), text);
}

static void on_trace(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_trace_record *record)
{
    struct br_run *run = context;
    (void)sim;
    if (run->observer.on_trace != NULL)
        run->observer.on_trace(run->observer.context, node, record);
    if (run->trace != NULL)
        print_record(run, node, record);
    if (run->recorder != NULL)
        br_recorder_trace(run->recorder, node, record);
    br_run_judge_trace(run, node, record);
    for (size_t i = 0; i < BR_CHECK_COUNT; i++)
        if (br_run_is_checking(run, i) && br_checks[i]->on_trace != NULL)
            br_checks[i]->on_trace(run, run->check_state[i], node, record);
}

void br_run_listen(struct br_run *run, struct bruit_sim_config *config)
{
    config->context = run;
    config->configure = on_configure;
    config->on_start = on_start;
    config->on_stop = on_stop;
    config->on_load = on_load;
    config->on_event = on_event;
    config->on_trace = on_trace;
    config->on_packet = on_packet;
    config->on_input = run->recorder != NULL ? on_input : NULL;
}
