/* The catalogue and the services of this agent for RPC clients: docs/reference/rpc.md has the commands. */
#include "agent/service/feature.h"

#include "agent/catalog/feature.h"
#include "agent/catalog/outage.h"
#include "agent/catalog/snapshot.h"
#include "agent/core/gate.h"
#include "agent/rpc/slices.h"
#include "agent/service/state.h"
#include "codec/service.h"
#include "module/kv_hidden.h"

#include <stdlib.h>

struct show_args {
    struct bruit_bytes name;
    struct br_mp_list tags;
    bool only_passing, allows_stale;
};

/* The instances of an answer that is being written. */
struct shown_service {
    struct br_slices slices;
    struct br_catalog_snapshot snapshot;
    bool is_last_known, may_be_short;
    size_t count, written_count;
    const struct br_catalog_instance *instances[];
};

static const struct br_mp_field show_fields[] = {
    BR_RPC_FIELD(show_args, name, "Name", BYTES, 0),
    BR_RPC_FIELD(show_args, only_passing, "Passing", FLAG, BR_MP_NO_PLACE),
    BR_RPC_FIELD(show_args, allows_stale, "Stale", FLAG, BR_MP_NO_PLACE),
    BR_RPC_FIELD(show_args, tags, "Tags", LIST, BR_MP_NO_PLACE),
};

static void pack_warning(struct br_blob *out, bool may_be_short)
{
    if (may_be_short)
        br_pack_string(out, "Warning", "this list may be short, because " BR_GATE_NO_ROOM);
}

static const char *execute_service_list(struct br_request *request)
{
    if (!br_catalog_gate_command(request))
        return BR_GATE_UNSYNCED;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    uint32_t flags = catalog->service_count == 0 ? BRUIT_READ_EMPTY : 0;
    const char *doubt = br_gate_read(request, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, flags);
    bool is_cut_off = bruit_service_cut_since(request->agent->engine) != BRUIT_NEVER;
    if (doubt != NULL)
        return doubt;
    bool may_be_short = br_kv_is_too_small(request->agent->engine);
    br_pack_map(request->out, NULL, 1u + is_cut_off + may_be_short);
    if (is_cut_off)
        br_pack_bool(request->out, "CutOff", true);
    br_pack_array(request->out, "Services", catalog->service_count);
    for (size_t i = 0; i < catalog->service_count; i++) {
        const struct br_catalog_service *service = catalog->services[i];
        const uint32_t *counts = service->health_counts;
        size_t maintenance = br_count_in_maintenance(service);
        br_pack_map(request->out, NULL, 4u + (maintenance > 0));
        br_pack_uint(request->out, "Critical", counts[BRUIT_HEALTH_CRITICAL]);
        if (maintenance > 0)
            br_pack_uint(request->out, "Maintenance", maintenance);
        br_pack_string(request->out, "Name", service->name);
        br_pack_uint(request->out, "Passing", counts[BRUIT_HEALTH_PASSING]);
        br_pack_uint(request->out, "Warning", counts[BRUIT_HEALTH_WARNING]);
    }
    pack_warning(request->out, may_be_short);
    return NULL;
}

/* `local` is NULL for checks of the catalogue, which has no times. */
static void pack_checks(struct br_blob *out, const struct bruit_check *checks, size_t count,
                        const struct br_local *local)
{
    for (size_t i = 0; i < count; i++) {
        bruit_time result_at = local == NULL ? 0 : br_local_check(local, checks[i].id)->result_at;
        br_pack_map(out, NULL, 5u + (result_at != 0));
        if (result_at != 0)
            br_pack_uint(out, "Age", uv_hrtime() - result_at);
        br_pack_string(out, "ID", checks[i].id);
        br_pack_string(out, "Notes", checks[i].notes);
        br_pack_string(out, "Output", checks[i].output);
        br_pack_string(out, "Status", bruit_health_text(checks[i].health));
        br_pack_string(out, "Type", checks[i].type);
    }
}

static void pack_instance(struct br_blob *out, const struct br_catalog_snapshot *snapshot,
                          const struct br_catalog_instance *instance, bool is_last_known)
{
    struct br_decoded_service space;
    const struct bruit_service *service = br_instance_decode(instance, &space);
    const struct br_catalog_node *node = br_catalog_node_in(snapshot, instance);
    size_t replaced = is_last_known && node->is_out_of_reach;
    br_pack_map(out, NULL, 8);
    br_pack_string(out, "Address", service->address[0] != 0 ? service->address : node->address);
    br_pack_array(out, "Checks", node->check_count + service->check_count);
    pack_checks(out, &br_catalog_alive_check, replaced, NULL);
    pack_checks(out, node->checks + replaced, node->check_count - replaced, NULL);
    pack_checks(out, service->checks, service->check_count, NULL);
    br_pack_string(out, "ID", service->id);
    br_pack_map(out, "Meta", service->meta_count);
    for (size_t i = 0; i < service->meta_count; i++)
        br_pack_string(out, service->meta[i].key, service->meta[i].value);
    br_pack_string(out, "Node", node->name);
    br_pack_uint(out, "Port", service->port);
    br_pack_string(out, "Status", bruit_health_text(br_catalog_health_in(snapshot, instance, is_last_known)));
    br_pack_strings(out, "Tags", service->tags, service->tag_count);
}

static bool show_next_instance(struct br_slices *slices)
{
    struct shown_service *shown = BR_LIST_OF(slices, struct shown_service, slices);
    slices->out.failed |= shown->snapshot.is_lost;
    if (slices->out.failed || shown->written_count == shown->count) {
        pack_warning(&slices->out, shown->may_be_short);
        return true;
    }
    pack_instance(&slices->out, &shown->snapshot, shown->instances[shown->written_count++], shown->is_last_known);
    return false;
}

static void release_shown_service(struct br_slices *slices)
{
    br_catalog_close_snapshot(&BR_LIST_OF(slices, struct shown_service, slices)->snapshot);
}

static const char *show_instances(struct br_request *request, const struct br_catalog *catalog,
                                  const struct br_catalog_service *service, bool is_last_known)
{
    size_t size = service->instance_count * sizeof(void *);
    if (!br_slices_admit(request))
        return BR_SLICES_BUSY;
    struct shown_service *shown = malloc(sizeof *shown + size);
    if (shown == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
    *shown = (struct shown_service){.slices = {.step = show_next_instance, .release = release_shown_service},
                                    .is_last_known = is_last_known,
                                    .may_be_short = br_kv_is_too_small(request->agent->engine),
                                    .count = service->instance_count};
    br_catalog_open_snapshot(catalog, &shown->snapshot);
    memcpy(shown->instances, service->instances, size);
    br_pack_map(request->out, NULL, 1u + shown->may_be_short);
    br_pack_array(request->out, "Instances", shown->count);
    br_request_write_in_slices(request, &shown->slices);
    return NULL;
}

static bool has_all_tags(const struct br_catalog_instance *instance, struct br_mp_list tags)
{
    char text[BR_WHY_MAX];
    for (struct bruit_bytes tag; br_rpc_next_text(&tags, &tag);) {
        (void)snprintf(text, sizeof text, "%.*s", BR_PRINT_BYTES(tag));
        if (!br_instance_has_tag(instance, text))
            return false;
    }
    return true;
}

static bool is_hidden_by_cut(const struct br_catalog_service *service, const struct show_args *args)
{
    enum bruit_health worst = args->only_passing ? BRUIT_HEALTH_PASSING : BRUIT_HEALTH_WARNING;
    bool was_healthy = false;
    for (size_t i = 0; i < service->instance_count; i++) {
        const struct br_catalog_instance *instance = service->instances[i];
        if (instance->last_health > worst || !has_all_tags(instance, args->tags))
            continue;
        if (instance->health <= worst)
            return false;
        was_healthy = true;
    }
    return was_healthy;
}

static const char *execute_service_show(struct br_request *request)
{
    if (!br_catalog_gate_command(request))
        return BR_GATE_UNSYNCED;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    const struct show_args *args = request->args;
    char name[BRUIT_SERVICE_ID_MAX + 2];
    (void)snprintf(name, sizeof name, "%.*s", BR_PRINT_BYTES(args->name));
    const struct br_catalog_service *service = br_catalog_find_service(catalog, name);
    bool is_hidden = service != NULL && is_hidden_by_cut(service, args);
    uint32_t flags = (service == NULL ? BRUIT_READ_EMPTY : 0) | (is_hidden ? BRUIT_READ_OUT_OF_REACH : 0) |
                     (args->allows_stale ? BRUIT_READ_STALE : 0);
    const char *doubt = br_gate_read(request, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, flags);
    if (doubt != NULL)
        return doubt;
    if (service == NULL) {
        const char *nearest = NULL;
        unsigned best = br_word_reach(name);
        for (size_t i = 0; i < catalog->service_count; i++)
            if (br_word_is_nearer(name, catalog->services[i]->name, &best))
                nearest = catalog->services[i]->name;
        return nearest == NULL
                   ? br_request_error(request, "there is no service '%s': \"bruit service list\" shows all", name)
                   : br_request_error(request, "there is no service '%s': did you mean '%s'?", name,
                                      BR_ESCAPED(br_bytes_string(nearest)));
    }
    return show_instances(request, catalog, service, is_hidden);
}

static const char *execute_service_local(struct br_request *request)
{
    const struct br_local *local = br_agent_local(request->agent);
    const struct bruit_service *service, *node = br_local_service_at(local, 0);
    BR_ASSERT(node != NULL);
    enum bruit_health node_health = br_checks_health(node->checks, node->check_count, BRUIT_HEALTH_PASSING);
    br_pack_map(request->out, NULL, 1);
    size_t start = br_rpc_begin(request->out, "Services");
    for (size_t i = 0; (service = br_local_service_at(local, i)) != NULL; i++) {
        br_pack_map(request->out, NULL, 4);
        br_pack_array(request->out, "Checks", service->check_count);
        pack_checks(request->out, service->checks, service->check_count, local);
        br_pack_string(request->out, "ID", service->id);
        br_pack_string(request->out, "Name", service->name);
        br_pack_string(request->out, "Status",
                       bruit_health_text(br_checks_health(service->checks, service->check_count, node_health)));
    }
    br_rpc_end_array(request->out, start);
    return NULL;
}

static const struct br_rpc_command commands[] = {
    {"service-local", execute_service_local, BR_RPC_NO_BODY, .rule = {.right = BR_READ_SERVICES}},
    {"service-list", execute_service_list, BR_RPC_NO_BODY, .rule = {.right = BR_READ_SERVICES}},
    {"service-show", execute_service_show, BR_RPC_BODY(show_fields), .rule = {.right = BR_READ_SERVICES},
     .cancel = br_slices_cancel},
    {0},
};

const struct br_feature br_feature_service_lists = {.commands = commands};
