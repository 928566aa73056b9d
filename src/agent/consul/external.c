/* catalog/register and catalog/deregister: decides whether this agent may make what registration.c has planned. */
#include "agent/consul/consul.h"

#include "agent/catalog/feature.h"
#include "agent/consul/registration.h"
#include "agent/core/gate.h"
#include "agent/http/feature.h"

#include <strings.h>

static void carry_out_plan(struct br_http_request *request, const struct br_registration *plan, bool is_removal)
{
    const struct br_token *token = br_http_token(request);
    const char *why_shut_out = br_gate_why_shut_out(request->agent);
    bool may_lack_records = br_doubt_of_read(plan->engine, BR_ANSWER_WHOLE, NULL) != BR_DOUBT_NONE;
    char why[BR_WHY_MAX];
    if (plan->datacenter[0] != 0 && strcasecmp(plan->datacenter, request->agent->options.datacenter) != 0)
        br_http_fail(request, 500, "No path to datacenter");
    else if (why_shut_out != NULL)
        br_http_fail(request, 503, "Nothing was written: %s", why_shut_out);
    else if (!token->writes_all && may_lack_records) /* a missing service may need a scope that the token lacks */
        br_http_fail(request, 503, "Nothing was written: " BR_GATE_NO_ROOM);
    else if (!token->writes_all && !br_registration_is_allowed(plan, token, why))
        br_http_deny(request, why);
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
    int error = br_registration_plan(&plan, request->agent->engine, request->body, is_removal, why);
    const struct br_catalog_node *node = br_catalog_find_node(br_agent_catalog(request->agent), plan.node);
    const struct br_catalog_node *holder =
        plan.node_id[0] == 0 ? NULL : br_catalog_find_node_by_id(br_agent_catalog(request->agent), plan.node_id);
    if (!is_removal && (holder == NULL || holder == node) && strlen(plan.node) == 36) /* readers take it for an ID */
        holder = br_catalog_find_node_by_id(br_agent_catalog(request->agent), plan.node);
    /* Records that a member hides can be removed, or they would return when it leaves. */
    if (node != NULL && !node->is_external && (!is_removal || json_object_size(plan.changes) == 0))
        br_http_fail(request, 400, "The node \"%s\" is a member, and owns its services. Use %s",
                     BR_ESCAPED(br_bytes_string(node->name)),
                     is_removal ? "/v1/agent/service/deregister/ID at its agent, or /v1/agent/force-leave/NAME if it "
                                  "has failed"
                                : "/v1/agent/service/register at its agent, or another name");
    else if (error != 0)
        br_http_fail(request, error == BRUIT_ENOMEM ? 500 : 400, "%s", why);
    else if (holder != NULL && holder != node)
        br_http_fail(request, 400, "The node \"%s\" has this ID: choose another",
                     BR_ESCAPED(br_bytes_string(holder->name)));
    else
        carry_out_plan(request, &plan, is_removal);
    br_registration_release(&plan);
}
