/* Requests about a service or check that exists: deregistration, reports and maintenance; see local.h. */
#include "agent/service/state.h"

#include "codec/addr.h"
#include "text/json.h"

#include <strings.h>

#define REASON_MAX 256

/* Checks have no index by their ID, so the search for one gives up before it delays the loop. */
#define SEARCHED_SERVICES_MAX 5000

/* The other members that have an ID. Behind a load balancer, a request often reaches the wrong agent. */
struct id_holders {
    size_t count;
    char first[BRUIT_NAME_MAX + 1], address[BRUIT_ADDR_TEXT_MAX];
};

static void add_id_holder(struct id_holders *holders, const struct br_local *local, const struct bruit_instance *found)
{
    if (found == NULL || found->is_external || br_bytes_equal(found->member, br_agent_self(local->agent).name) ||
        holders->count++ > 0)
        return;
    (void)snprintf(holders->first, sizeof holders->first, "%.*s", BR_PRINT_BYTES(found->member));
    br_addr_format_ip(&found->member_addr, holders->address);
}

static struct id_holders find_service_holders(const struct br_local *local, const char *id)
{
    struct id_holders holders = {.count = 0};
    struct bruit_status_member member;
    for (size_t at = 0; id[0] != 0 && bruit_status_next(local->agent->engine, &at, &member);)
        add_id_holder(&holders, local, bruit_service_find(local->agent->engine, member.name, id));
    return holders;
}

static struct id_holders find_check_holders(const struct br_local *local, const char *id)
{
    struct id_holders holders = {.count = 0};
    const struct bruit_instance *instance = NULL;
    for (size_t count = 0; count < SEARCHED_SERVICES_MAX; count++) {
        instance = bruit_service_next(local->agent->engine, br_bytes_text(""), instance);
        if (instance == NULL)
            break;
        for (size_t i = 0; i < instance->service->check_count; i++)
            if (strcmp(instance->service->checks[i].id, id) == 0)
                add_id_holder(&holders, local, instance);
    }
    return holders;
}

static int refuse_unknown(enum br_rpc_error error, const char *id, struct id_holders holders, char *why)
{
    const char *noun = error == BR_RPC_UNKNOWN_SERVICE ? "service" : "check";
    if (holders.count == 0)
        return br_why(why, BRUIT_ENOENT, "%s\"%s\". Ensure that the %s ID is passed, not the %s name.",
                      br_rpc_error_text(error), BR_ESCAPED(br_bytes_string(id)), noun, noun);
    return br_why(why, BRUIT_ENOENT, "%s\"%s\". " BR_RPC_REGISTERED_AT " agent \"%s\" (%s)%s: send the request there.",
                  br_rpc_error_text(error), BR_ESCAPED(br_bytes_string(id)), BR_ESCAPED(br_bytes_string(holders.first)),
                  holders.address, holders.count > 1 ? ", among others" : "");
}

int br_local_deregister_service(struct br_local *local, const char *id, char why[BR_WHY_MAX])
{
    struct br_local_service *service = br_local_service(local, id);
    if (service == NULL || id[0] == 0)
        return refuse_unknown(BR_RPC_UNKNOWN_SERVICE, id, find_service_holders(local, id), why);
    for (size_t i = 0; i < service->view.check_count; i++)
        br_local_dismiss_wrapper(br_local_check(local, service->checks[i].id));
    br_local_drop_service(local, service);
    br_local_publish(local);
    return 0;
}

int br_local_deregister_check(struct br_local *local, const char *id, char why[BR_WHY_MAX])
{
    struct br_local_check *check = br_local_check(local, id);
    if (check == NULL)
        return refuse_unknown(BR_RPC_UNKNOWN_CHECK, id, find_check_holders(local, id), why);
    if (br_local_is_wrapped(check))
        return br_local_refuse_untying(check, why);
    br_local_drop_check(check);
    br_local_publish(local);
    return 0;
}

int br_local_report(struct br_local *local, const char *id, enum bruit_health health, const char *output,
                    char why[BR_WHY_MAX])
{
    return br_local_report_bytes(local, id, health, br_bytes_string(output == NULL ? "" : output), why);
}

int br_local_report_bytes(struct br_local *local, const char *id, enum bruit_health health, struct bruit_bytes output,
                          char why[BR_WHY_MAX])
{
    struct br_local_check *check = br_local_check(local, id);
    if (check == NULL)
        return refuse_unknown(BR_RPC_UNKNOWN_CHECK, id, (struct id_holders){.count = 0}, why);
    if (!br_schema_has(check->definition, "ttl"))
        return br_why(why, BRUIT_ENOSYS, "CheckID \"%s\" does not have associated TTL",
                      BR_ESCAPED(br_bytes_string(id)));
    br_local_renew_check(check, health, output);
    br_local_publish(local);
    return 0;
}

/* Keys match in any case, as in Go. */
static const json_t *find_field(json_t *object, const char *wanted)
{
    const char *key;
    json_t *value, *found = NULL;
    json_object_foreach(object, key, value) {
        found = strcasecmp(key, wanted) == 0 ? value : found;
    }
    return found;
}

/* Only the status is judged. If a failure were refused for its text, the broken service would go on passing. */
int br_local_report_body(struct br_local *local, const char *id, struct bruit_bytes body, char why[BR_WHY_MAX])
{
    struct br_json_file file = {.skips_lines = true};
    br_blob_add(&file.text, body);
    int error = br_json_file_parse(&file, why);
    const char *status = json_string_value(find_field(file.root, "Status"));
    const json_t *output = find_field(file.root, "Output");
    enum bruit_health health = BRUIT_HEALTH_PASSING;
    while (status != NULL && health < BRUIT_HEALTH_CRITICAL && strcmp(status, bruit_health_text(health)) != 0)
        health++;
    if (error != 0 || file.root == NULL)
        error = br_why(why, error != 0 ? error : BRUIT_EINVAL, "Request decode failed: %s", error != 0 ? why : "EOF");
    else if (status == NULL || strcmp(status, bruit_health_text(health)) != 0)
        error = br_why(why, BRUIT_EINVAL, "Invalid check status: '%.40s': write passing, warning or critical",
                       status == NULL ? "" : status);
    else
        error = br_local_report_bytes(
            local, id, health,
            br_bytes(json_is_string(output) ? json_string_value(output) : "", json_string_length(output)), why);
    br_json_file_release(&file);
    return error;
}

/* ------------------------------------------------------------------ maintenance */

struct maintenance_id {
    char text[sizeof BR_CHECK_SERVICE_MAINTENANCE + BRUIT_SERVICE_ID_MAX];
};

static struct maintenance_id maintenance_id_of(const char *service)
{
    struct maintenance_id id = {BR_CHECK_NODE_MAINTENANCE};
    BR_ASSERT(strlen(service) <= BRUIT_SERVICE_ID_MAX);
    if (service[0] != 0)
        (void)snprintf(id.text, sizeof id.text, BR_CHECK_SERVICE_MAINTENANCE "%s", service);
    return id;
}

bool br_local_put_maintenance(struct br_local *local, const char *id, const char *reason)
{
    struct bruit_bytes given = br_bytes_string(reason == NULL || reason[0] == 0 ? "No reason was given" : reason);
    char notes[REASON_MAX + 1] = "";
    size_t size = br_cut_size(given, REASON_MAX);
    memcpy(notes, given.data, size);
    for (size_t i = 0; i < size; i += br_rune_size(br_bytes(notes + i, size - i)))
        if (br_rune_size(br_bytes(notes + i, size - i)) == 0 || (uint8_t)notes[i] < ' ')
            notes[i] = ' '; /* the saved file takes only UTF-8, and has no room for long escapes */
    json_t *check = json_pack("{ssssssss}", "id", maintenance_id_of(id).text, "service_id", id, "notes", notes, "name",
                              id[0] == 0 ? "Node Maintenance Mode" : "Service Maintenance Mode");
    bool is_done = check != NULL && br_local_put_check(local, check, BR_FROM_CLIENT);
    json_decref(check);
    return is_done;
}

int br_local_set_maintenance(struct br_local *local, const char *id, bool is_enabled, const char *reason,
                             char why[BR_WHY_MAX])
{
    if (br_local_service(local, id) == NULL)
        return refuse_unknown(BR_RPC_UNKNOWN_SERVICE, id, find_service_holders(local, id), why);
    struct br_local_check *check = br_local_check(local, maintenance_id_of(id).text);
    if (is_enabled && !br_local_put_maintenance(local, id, reason))
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    if (is_enabled == (check == NULL))
        BR_LOG(local->agent, INFO, "Maintenance of %s%s %s", id[0] == 0 ? "this node" : "service ",
               BR_ESCAPED(br_bytes_string(id)), is_enabled ? "begins" : "ends");
    if (!is_enabled && check != NULL)
        br_local_drop_check(check);
    br_local_publish(local);
    return 0;
}
