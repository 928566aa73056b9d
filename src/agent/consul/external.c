/* catalog/register and catalog/deregister: decides whether this agent may make what registration.c has planned. */
#include "agent/consul/consul.h"

#include "agent/api/command.h"
#include "agent/catalog/feature.h"
#include "agent/consul/registration.h"
#include "agent/core/gate.h"
#include "agent/core/place.h"
#include "agent/http/feature.h"
#include "text/spelling.h"

#include <strings.h>

static void write_removal(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    (void)body;
    if (error != NULL)
        br_http_fail(request, 500, "%s", error);
    else
        br_json_bool(&request->json, NULL, true);
}

/* The catalogue lists each failed member, so only a force-leave takes one out of it. */
static void remove_failed_member(struct br_http_request *request, const char *name)
{
    static const struct br_api_command command = {.name = "force-leave", .write_answer = write_removal};
    struct br_blob body = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX];
    br_pack_map(&body, NULL, 2);
    br_pack_string(&body, "Node", name);
    br_pack_bool(&body, "Prune", false);
    if (!br_token_allows_part(br_http_token(request), "the removal of a member", why))
        br_http_deny(request, why);
    else if (body.failed)
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
    else
        br_api_call(request, &command, br_blob_bytes(&body));
    br_blob_release(&body);
}

static void remove_failed_service(struct br_http_request *request, struct bruit_bytes member, const char *id)
{
    struct br_agent *agent = request->agent;
    const struct bruit_instance *found = bruit_service_find(agent->engine, member, id);
    const struct br_token *token = br_http_token(request);
    char why[BR_WHY_MAX];
    if (found == NULL && br_gate_why_missing(agent) != NULL)
        br_http_fail(request, 503, "Nothing was written: %s", BR_SPELLED(br_gate_why_missing(agent)));
    else if (found != NULL && !br_token_allows(token, BR_WRITE_SERVICE, br_bytes_string(found->service->name), why))
        br_http_deny(request, why);
    else if (found != NULL && !br_service_remove_foreign(agent->engine, member, id, br_agent_now(agent)))
        br_http_fail(request, 503, "Nothing was written: the store is busy or full. Try again, or ask another agent");
    else
        br_json_bool(&request->json, NULL, true);
}

static bool is_listed_as_failed(const struct bruit_engine *engine, const char *name)
{
    struct bruit_status_member member;
    return bruit_status_find(engine, br_bytes_string(name), &member) == 0 && member.status == BRUIT_STATUS_FAILED;
}

/* `failed` is the name of the failed member that a removal is about, or NULL. */
static void carry_out_plan(struct br_http_request *request, const struct br_registration *plan, bool is_removal,
                           const char *failed)
{
    const struct br_token *token = br_http_token(request);
    const char *why_shut_out = br_gate_why_shut_out(request->agent);
    bool may_lack_records = bruit_gate(plan->engine, BRUIT_READ_KEYS, BR_GATE_NO_NAME, 0) != 0;
    char why[BR_WHY_MAX];
    if (plan->datacenter[0] != 0 && strcasecmp(plan->datacenter, request->agent->options.datacenter) != 0)
        br_http_fail(request, 500, "No path to datacenter");
    else if (why_shut_out != NULL)
        br_http_fail(request, 503, "Nothing was written: %s", why_shut_out);
    else if (failed != NULL && plan->check_id[0] != 0)
        br_http_fail(request, 400,
                     "Only its member can remove a check. Write the ServiceID of its service instead, or "
                     "only Node to remove the failed member");
    else if (failed != NULL && plan->service_id[0] != 0)
        remove_failed_service(request, br_bytes_string(failed), plan->service_id);
    else if (failed != NULL)
        remove_failed_member(request, failed);
    else if (!token->writes_all && may_lack_records) /* a missing service may need a scope that the token lacks */
        br_http_fail(request, 503, "Nothing was written: " BR_GATE_NO_ROOM);
    else if (!token->writes_all && !br_registration_is_allowed(plan, token, why))
        br_http_deny(request, why);
    else if (!is_removal && !br_agent_takes_lasting_keys(request->agent)) /* external services are such keys */
        br_http_fail(request, 500, "Nothing was registered, because %s", br_agent_why_no_place(request->agent));
    else
        br_consul_write_records(request, plan->changes, is_removal && may_lack_records);
}

void br_consul_change_external(struct br_http_request *request)
{
    bool is_removal = request->route->variant == BR_DEREGISTER_SERVICE;
    struct br_registration plan;
    char why[BR_WHY_MAX];
    if (!br_consul_check_scope(request) || !br_gate_http(request) ||
        (!br_agent_prepare_catalog(request->agent) && br_http_retry_soon(request)))
        return;
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    int error = br_registration_plan(&plan, request->agent->engine, catalog, br_http_token(request), request->body,
                                     is_removal, why);
    const struct br_catalog_node *node = br_catalog_find_node(catalog, plan.node);
    const struct br_catalog_node *holder = br_catalog_find_node_by_id(catalog, plan.node_id);
    if (!is_removal && (holder == NULL || holder == node) && strlen(plan.node) == 36) /* readers take it for an ID */
        holder = br_catalog_find_node_by_id(catalog, plan.node);
    /* Records that a member hides can be removed, or they would return when it leaves. */
    bool is_about_member = node != NULL && !node->is_external && (!is_removal || json_object_size(plan.changes) == 0);
    if (is_about_member && !(is_removal && is_listed_as_failed(request->agent->engine, node->name)))
        br_http_fail(request, 400, "The node \"%s\" is a member, and owns its services. Use %s",
                     BR_ESCAPED(br_bytes_string(node->name)),
                     is_removal ? "/v1/agent/service/deregister/ID at its agent. Once it has failed, repeat this, "
                                  "or use force-leave. PUT /v1/bruit/maintenance?node=NAME takes it out of rotation now"
                                : "/v1/agent/service/register at its agent, or another name");
    else if (error != 0)
        br_http_fail(request, error == BRUIT_ENOMEM ? 500 : 400, "%s", why);
    else if (holder != NULL && holder != node)
        br_http_fail(request, 400, "The node \"%s\" has this ID: choose another",
                     BR_ESCAPED(br_bytes_string(holder->name)));
    else
        carry_out_plan(request, &plan, is_removal, is_about_member ? node->name : NULL);
    br_registration_release(&plan);
}
