/* Whether a change fits into the limits of one agent, and into replicated state; see change.h. */
#include "agent/service/change.h"

#include "agent/core/gate.h"
#include "codec/kv.h"

#include <stdlib.h>

/* Limits of one agent. The size is that of all definitions as text, and keeps the saved file readable. */
#define SERVICES_MAX 2048
#define CHECKS_MAX 4096
#define DEFINITIONS_SIZE_MAX (2 << 20)

/* A record keeps room for the check of a maintenance, which is never refused. */
#define RECORD_SIZE_MAX (BRUIT_SERVICE_SIZE_MAX - 1024)

/* The fixed bytes of a record and its key. */
#define RECORD_OVERHEAD 32

/* What the registry would hold after a change. */
struct totals {
    size_t services, checks, size;
    json_t *records;       /* for each service that the change affects, the most bytes that its record can have */
    const char *too_large; /* the ID of a service, or NULL */
};

static void add_to_record(struct totals *totals, const char *id, size_t size)
{
    size += (size_t)json_integer_value(json_object_get(totals->records, id));
    if (json_object_set_new(totals->records, id, json_integer((json_int_t)size)) != 0 || size > RECORD_SIZE_MAX)
        totals->too_large = id;
}

/* The reserve for the output also keeps the number of checks below BRUIT_SERVICE_ITEMS_MAX. */
static size_t check_record_size(const json_t *check)
{
    size_t size = BR_LOCAL_GOSSIPED_OUTPUT_MAX + 16;
    for (const char *const *key = (const char *const[]){"id", "name", "notes", "interval", "timeout", NULL};
         *key != NULL; key++)
        size += strlen(br_schema_text(check, *key));
    return size;
}

static void add_check_to_record(struct totals *totals, const json_t *check)
{
    add_to_record(totals, br_schema_text(check, "service_id"), check_record_size(check));
}

/* An entry that the change replaces or drops leaves the totals. Others count for their record, if that changes. */
static void review_service(const struct br_change *change, const struct br_local_service *service,
                           struct totals *totals)
{
    const char *id = service->view.id;
    if (br_schema_has(change->services, id) || br_change_drops_service(change, service)) {
        totals->services--;
        totals->size -= service->size;
    } else if (br_schema_has(totals->records, id)) {
        add_to_record(totals, id, service->size);
    }
}

static void review_check(const struct br_change *change, const struct br_local_check *check, struct totals *totals)
{
    if (br_schema_has(change->checks, check->id) || br_change_drops_check(change, check)) {
        totals->checks--;
        totals->size -= check->size;
    } else if (br_schema_has(totals->records, check->service->view.id)) {
        add_check_to_record(totals, check->definition);
    }
}

/* A client's change concerns only the services that it names, so its cost does not grow with the others. */
static void count_remaining_entries(const struct br_local *local, const struct br_change *change, struct totals *totals)
{
    bool is_reload = change->origin == BR_FROM_FILE;
    totals->services += local->service_count - (local->service_count > 0); /* without the node */
    totals->checks += local->check_count;
    totals->size += local->definitions_size;
    for (size_t i = 0; is_reload && i < local->service_count; i++)
        review_service(change, local->services[i], totals);
    for (size_t i = 0; is_reload && i < local->check_count; i++)
        review_check(change, local->checks[i], totals);
    for (void *at = is_reload ? NULL : json_object_iter(totals->records); at != NULL;
         at = json_object_iter_next(totals->records, at)) {
        const struct br_local_service *service = br_local_service(local, json_object_iter_key(at));
        if (service != NULL)
            review_service(change, service, totals);
        for (size_t i = 0; service != NULL && i < service->view.check_count; i++)
            review_check(change, br_local_check(local, service->checks[i].id), totals);
    }
}

int br_change_validate_limits(const struct br_local *local, const struct br_change *change, char *why)
{
    struct totals totals = {json_object_size(change->services), json_object_size(change->checks), 0, json_object(),
                            NULL};
    const char *id;
    json_t *value;
    json_object_foreach(change->services, id, value) {
        const struct br_local_service *old = br_local_service(local, id);
        size_t size = old != NULL && old->definition == value ? old->size : json_dumpb(value, NULL, 0, JSON_COMPACT);
        totals.size += size;
        add_to_record(&totals, id, size);
    }
    json_object_foreach(change->checks, id, value) {
        const struct br_local_check *old = br_local_check(local, id);
        totals.size += old != NULL && old->definition == value ? old->size : json_dumpb(value, NULL, 0, JSON_COMPACT);
        add_check_to_record(&totals, value);
    }
    count_remaining_entries(local, change, &totals);
    json_decref(totals.records);
    if (totals.too_large != NULL)
        return br_why(why, BRUIT_EINVAL,
                      "The %s%s is too large: its texts and about 300 bytes for each check must fit into 63 KiB",
                      totals.too_large[0] == 0 ? "node" : "service ", BR_ESCAPED(br_bytes_string(totals.too_large)));
    if (totals.services > SERVICES_MAX || totals.checks > CHECKS_MAX || totals.size > DEFINITIONS_SIZE_MAX)
        return br_why(why, BRUIT_EFULL,
                      "An agent has at most %d services, %d checks and 2 MiB of definitions: deregister some",
                      SERVICES_MAX, CHECKS_MAX);
    return 0;
}

/* The most bytes that the new services of a change take in replicated state, with their keys. */
static size_t new_records_size(const struct br_local *local, const struct br_change *change)
{
    const char *id;
    json_t *value;
    size_t size = 0, name_size = br_agent_self(local->agent).name.size;
    json_object_foreach(change->services, id, value) {
        if (br_local_service(local, id) == NULL)
            size += RECORD_OVERHEAD + name_size + strlen(id) + json_dumpb(value, NULL, 0, JSON_COMPACT);
    }
    json_object_foreach(change->checks, id, value) {
        if (br_local_service(local, br_schema_text(value, "service_id")) == NULL)
            size += check_record_size(value);
    }
    return size;
}

/* A client must hear that nobody would find its service. So this asks whether a new key of that size would fit. */
int br_change_validate_room(const struct br_local *local, const struct br_change *change, char *why)
{
    if (local->agent->state >= BR_AGENT_LEAVING)
        return br_why(why, BRUIT_ECLOSED, "%s", br_rpc_error_text(BR_RPC_AGENT_STOPS));
    size_t size = new_records_size(local, change);
    if (size == 0)
        return 0;
    if (bruit_tls_is_revoked(local->agent->engine))
        return br_why(why, BRUIT_EREVOKED, "%s", br_gate_why_shut_out(local->agent));
    size = size < BRUIT_KV_VALUE_MAX ? size : BRUIT_KV_VALUE_MAX;
    void *value = calloc(1, size);
    if (value == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    /* The bare prefix is no record, but the store counts it as a service. */
    int error = br_agent_check_write(local->agent, br_bytes_text(BR_KV_EXTERNAL), br_bytes(value, size), why);
    free(value);
    return error == 0 ? 0 : br_why(why, BRUIT_EFULL, "Services are kept in replicated state, but %s", why);
}
