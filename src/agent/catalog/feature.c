/* Keeps the catalogue current from its first use on. */
#include "agent/catalog/feature.h"

#include "agent/catalog/changes.h"
#include "agent/catalog/distances.h"
#include "agent/core/gate.h"
#include "module/kv_hidden.h"
#include "module/search.h"

/* The first build reads so many services at a time, until the time of its slice is over. */
#define BUILD_STEP_COUNT 128
#define BUILD_SLICE_TIME (2 * BRUIT_MILLISECOND)

struct catalog {
    struct br_catalog model; /* its index is 0 until the first use */
    struct br_catalog_changes changes;
    struct br_catalog_watch *watches;
    struct br_vanished vanished;
    struct br_distances distances;
    uv_timer_t timer, ping_timer;
    uint64_t reported_index;
    bool is_outdated; /* memory ran out */

    /* The first build. Changes are applied meanwhile, so it only has to visit the members that it found at first. */
    struct br_blob members; /* their names, each behind a byte with its size; empty once it is built */
    size_t member_offset;
    char last_id[BRUIT_SERVICE_ID_MAX + 1];
    char last_key[BR_KV_KEY_MAX + 1]; /* of the external records, which follow the members */
    uv_timer_t build_timer;
};

static void report_catalog_changes(uv_timer_t *timer);

static void finish_update(struct br_agent *agent, struct catalog *catalog, bool is_complete)
{
    BR_ASSERT(catalog->model.index != 0);
    catalog->is_outdated |= !is_complete;
    if (catalog->is_outdated || catalog->model.index != catalog->reported_index)
        br_agent_ensure_timer(agent, &catalog->timer, report_catalog_changes, catalog->is_outdated ? BRUIT_SECOND : 0);
}

/* An empty name stands for all members. */
static void update_state(struct br_agent *agent, struct catalog *catalog, struct bruit_bytes member)
{
    catalog->vanished.now = br_agent_now(agent);
    finish_update(agent, catalog, br_catalog_update_state(&catalog->model, agent->engine, member));
}

static void report_catalog_changes(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    if (catalog->members.size > 0)
        return; /* a watch would read the catalogue; the end of the build reports */
    if (catalog->is_outdated) {
        catalog->is_outdated = false;
        catalog->vanished.now = br_agent_now(agent);
        finish_update(agent, catalog, br_catalog_update(&catalog->model, agent->engine, br_bytes(NULL, 0)));
    }
    catalog->reported_index = catalog->model.index;
    for (struct br_catalog_watch *watch = catalog->watches; watch != NULL; watch = watch->next)
        watch->changed(agent);
}

static void report_touched_name(struct br_catalog *model, const char *name)
{
    const struct catalog *catalog = BR_LIST_OF(model, struct catalog, model);
    for (struct br_catalog_watch *watch = catalog->watches; watch != NULL; watch = watch->next)
        if (watch->touched != NULL)
            watch->touched(watch, name);
}

static void begin_build(struct br_agent *agent, struct catalog *catalog)
{
    struct bruit_status_member member;
    _Static_assert(BRUIT_NAME_MAX <= UINT8_MAX, "one byte holds the size of a name");
    br_catalog_init(&catalog->model, agent->options.datacenter, 1);
    catalog->model.vanished = &catalog->vanished;
    catalog->model.touched = report_touched_name;
    catalog->model.distances = &catalog->distances;
    if (agent->engine == NULL)
        return;
    br_catalog_changes_init(&catalog->changes, &catalog->model, agent->engine);
    for (size_t position = 0; bruit_status_next(agent->engine, &position, &member);) {
        br_blob_add(&catalog->members, br_bytes(&(uint8_t){(uint8_t)member.name.size}, 1));
        br_blob_add(&catalog->members, member.name);
    }
    catalog->changes.have_all_changed = catalog->members.failed; /* without the list, we build it in one piece */
    if (catalog->members.failed)
        br_blob_release(&catalog->members);
    else
        br_catalog_skip_external(&catalog->model, agent->engine);
}

static void apply_changes(struct br_agent *agent, struct catalog *catalog)
{
    if (agent->engine == NULL)
        return;
    catalog->vanished.now = br_agent_now(agent);
    bool is_complete = br_catalog_apply_changes(&catalog->changes);
    finish_update(agent, catalog, br_catalog_update_external(&catalog->model, agent->engine) && is_complete);
}

/*
 * The build has counted by itself, and takes only one of the agent's indexes. With one for each instance, the counter
 * would run ahead of the number at which an agent without a disk begins its next run.
 */
static void end_build(struct br_agent *agent, struct catalog *catalog)
{
    br_blob_release(&catalog->members);
    agent->consul_index = (agent->consul_index > catalog->model.index ? agent->consul_index : catalog->model.index) + 1;
    catalog->model.counter = &agent->consul_index;
    br_catalog_raise(&catalog->model, agent->consul_index);
    br_agent_ensure_timer(agent, &catalog->timer, report_catalog_changes, 0);
}

static bool is_built(const struct br_agent *agent, const struct catalog *catalog)
{
    return catalog->model.counter == &agent->consul_index;
}

/* Returns whether all has been read. */
static bool build_step(struct br_agent *agent, struct catalog *catalog)
{
    if (catalog->member_offset == catalog->members.size) {
        catalog->is_outdated |=
            !br_catalog_add_external(&catalog->model, agent->engine, catalog->last_key, BUILD_STEP_COUNT);
        return catalog->last_key[0] == 0;
    }
    const uint8_t *entry = catalog->members.data + catalog->member_offset;
    catalog->is_outdated |= !br_catalog_update_part(&catalog->model, agent->engine, br_bytes(entry + 1, entry[0]),
                                                    catalog->last_id, BUILD_STEP_COUNT);
    if (catalog->last_id[0] == 0)
        catalog->member_offset += 1u + entry[0];
    return false;
}

/* Returns false if uv_hrtime() has passed the deadline before the catalogue was complete. */
static bool build_catalog(struct br_agent *agent, struct catalog *catalog, bruit_time deadline)
{
    if (catalog->model.index == 0)
        begin_build(agent, catalog);
    apply_changes(agent, catalog);
    if (is_built(agent, catalog))
        return true;
    while (agent->engine != NULL && catalog->members.size > 0 && !build_step(agent, catalog))
        if (uv_hrtime() > deadline)
            return false;
    end_build(agent, catalog);
    return true;
}

/* Without a delay, libuv would run the timer again before it has polled the sockets. */
static void on_build_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    if (build_catalog(agent, br_feature_state(agent, &br_feature_catalog), uv_hrtime() + BUILD_SLICE_TIME))
        br_rpc_resume_postponed(agent->rpc);
    else
        br_agent_start_timer(agent, timer, on_build_timer, BRUIT_MILLISECOND);
}

bool br_agent_prepare_catalog(struct br_agent *agent)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    if (catalog->model.index == 0 && !build_catalog(agent, catalog, uv_hrtime() + BUILD_SLICE_TIME))
        br_agent_start_timer(agent, &catalog->build_timer, on_build_timer, BRUIT_MILLISECOND);
    return catalog->members.size == 0;
}

bool br_catalog_gate_command(struct br_request *request)
{
    if (!br_agent_prepare_catalog(request->agent))
        br_request_postpone(request, BRUIT_NEVER);
    return !request->is_postponed;
}

const struct br_catalog *br_agent_catalog(struct br_agent *agent)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    (void)build_catalog(agent, catalog, BRUIT_NEVER); /* without a deadline it finishes */
    catalog->model.is_unsynced = agent->engine != NULL && !br_agent_is_synced(agent);
    catalog->model.is_name_lost = agent->engine != NULL && br_reception_of(agent->engine) == BR_RECEPTION_NAME_LOST;
    catalog->model.engine = agent->engine;
    return &catalog->model;
}

const struct br_vanished *br_agent_vanished_services(struct br_agent *agent)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    catalog->vanished.now = br_agent_now(agent);
    br_vanished_expire(&catalog->vanished);
    return &catalog->vanished;
}

void br_agent_refresh_catalog(struct br_agent *agent)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    if (catalog->model.index != 0)
        update_state(agent, catalog, br_bytes(NULL, 0));
}

void br_agent_raise_catalog(struct br_agent *agent, uint64_t floor)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    if (is_built(agent, catalog))
        br_catalog_raise(&catalog->model, floor);
}

void br_agent_watch_catalog(struct br_agent *agent, struct br_catalog_watch *watch)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    BR_ASSERT(watch->changed != NULL);
    watch->next = catalog->watches;
    catalog->watches = watch;
}

static void on_ping_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    if (br_distances_ping(&catalog->distances, br_agent_now(agent)))
        br_agent_start_timer(agent, timer, on_ping_timer, BRUIT_SECOND);
    br_agent_kick(agent);
}

static void on_catalog_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    if (event->type == BRUIT_EVENT_SERVICE_CHANGED) {
        if (br_agent_prepare_catalog(agent)) /* else the next slice applies the change */
            (void)br_agent_catalog(agent);
    } else if (event->type == BRUIT_EVENT_KV_CHANGED) {
        struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
        if (catalog->model.index != 0)
            apply_changes(agent, catalog);
    } else if (bruit_status_event(event, &member) == 0) {
        struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
        if (catalog->model.index != 0)
            update_state(agent, catalog, member.name);
        if (member.status == BRUIT_STATUS_ALIVE && catalog->distances.engine != NULL &&
            br_distances_meet(&catalog->distances, bruit_member_find(agent->engine, member.name)))
            br_agent_ensure_timer(agent, &catalog->ping_timer, on_ping_timer, 0);
    }
}

bruit_time br_agent_zone_round_trip(struct br_agent *agent, struct bruit_bytes name)
{
    const struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    struct bruit_status_member member;
    uint64_t zone = bruit_status_find(agent->engine, name, &member) == 0 ? br_zone_id(member.meta) : 0;
    return zone != 0 && zone == br_zone_id(br_agent_self(agent).meta) ? 0 : br_distance_to(&catalog->distances, zone);
}

static int open_catalog(struct br_agent *agent)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    bruit_time grace;
    br_kv_list_catalog_keys(agent->engine);
    br_distances_open(&catalog->distances, agent->engine);
    if (agent->options.service_grace == NULL)
        return 0;
    if (br_duration_parse(&grace, agent->options.service_grace, agent->why) != 0)
        return BRUIT_EINVAL;
    return bruit_service_set_grace(agent->engine, grace);
}

static void free_catalog(struct br_agent *agent)
{
    struct catalog *catalog = br_feature_state(agent, &br_feature_catalog);
    br_catalog_changes_fini(&catalog->changes);
    br_catalog_fini(&catalog->model);
    br_blob_release(&catalog->members);
    br_vanished_fini(&catalog->vanished);
    br_distances_clear(&catalog->distances);
}

const struct br_feature br_feature_catalog = {
    .state_size = sizeof(struct catalog),
    .module = &bruit_service_module,
    .open = open_catalog,
    .error_prefix = "Invalid -service-grace: ",
    .engine_event = on_catalog_event,
    .fini = free_catalog,
};
