/* Decides whether a key or a registration would outlast a restart; see place.h. */
#include "agent/core/place.h"

#include "agent/core/gate.h"
#include "module/partition/remembered.h"

bool br_agent_takes_registrations(const struct br_agent *agent)
{
    return br_options_has_data(&agent->options) || agent->options.in_memory;
}

bool br_agent_takes_lasting_keys(struct br_agent *agent)
{
    return br_agent_takes_registrations(agent) || br_status_lists_disk(agent->engine, &agent->disk_member_hint);
}

const char *br_agent_why_no_place(const struct br_agent *agent)
{
    if (strcmp(agent->options.detector, "heartbeat") == 0)
        return "restarts may lose the data, and heartbeats do not tell which members have a disk. Start this agent "
               "with -data-dir=PATH. " BR_PLACE_OR_IN_MEMORY;
    return br_agent_is_synced(agent) ? BR_PLACE_NO_DISK
                                     : "this agent has not got the state of the cluster yet, and " BR_PLACE_NO_DISK;
}
