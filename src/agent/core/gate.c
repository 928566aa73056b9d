/* Postpones requests until the agent is synced; see gate.h. */
#include "agent/core/gate.h"

#include <bruit/service.h>

#include <stdio.h>

bool br_agent_is_synced(const struct br_agent *agent)
{
    return bruit_service_is_synced(agent->engine);
}

const char *br_gate_why_unsynced(const struct br_agent *agent, char why[BR_WHY_MAX])
{
    char obstacle[BRUIT_KV_WHY_MAX];
    if (!bruit_kv_is_held_back(agent->engine, obstacle, sizeof obstacle))
        return BR_GATE_UNSYNCED;
    (void)snprintf(why, BR_WHY_MAX, "this agent has not got the state of the cluster yet: %s", obstacle); /* fits */
    return why;
}

const char *br_gate_command(struct br_request *request, bruit_time patience)
{
    if (br_agent_is_synced(request->agent))
        return NULL;
    br_request_postpone(request, patience);
    return br_gate_why_unsynced(request->agent, request->why);
}
