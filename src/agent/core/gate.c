/* Postpones requests until the agent is synced; see gate.h. */
#include "agent/core/gate.h"

#include <bruit/service.h>

bool br_agent_is_synced(const struct br_agent *agent)
{
    return bruit_service_is_synced(agent->engine);
}

const char *br_gate_command(struct br_request *request, bruit_time patience)
{
    if (br_agent_is_synced(request->agent))
        return NULL;
    br_request_postpone(request, patience);
    return BR_GATE_UNSYNCED;
}

bool br_gate_has_answer_here(const struct br_agent *agent, struct bruit_bytes key, bool is_listing)
{
    struct bruit_kv_entry entry;
    if (!is_listing)
        return bruit_kv_get(agent->engine, key, 0, &entry) == 0;
    return agent->has_only_disk && bruit_kv_list(agent->engine, key, br_bytes_text(""), &entry);
}
