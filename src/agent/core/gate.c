/* The sentences of the gate, and requests that wait at it; see gate.h. */
#include "agent/core/gate.h"

#include "module/search.h"

#include <bruit/status.h>

#include <stdio.h>

#define BECAUSE_NO_ROOM                                                                                  \
    ", because it has no room for the state of the cluster: ask another agent, or raise the limit that " \
    "\"bruit kv stat\" names"

static const char *explain_lack_of_room(enum bruit_read read, uint32_t flags)
{
    if (read != BRUIT_READ_SERVICES)
        return read == BRUIT_READ_KEY && !(flags & BRUIT_READ_EMPTY) ? BR_GATE_OUTDATED : BR_GATE_MAY_LACK_KEYS;
    return flags & BRUIT_READ_EMPTY ? "this agent may lack that service" BECAUSE_NO_ROOM
                                    : "this agent lacks instances" BECAUSE_NO_ROOM;
}

const char *br_gate_why(const struct br_agent *agent, enum bruit_read read, struct bruit_bytes name, uint32_t flags)
{
    switch (bruit_gate(agent->engine, read, name, flags)) {
    case 0: return NULL;
    case BRUIT_EBUSY: return BR_GATE_UNSYNCED;
    case BRUIT_EFULL: return explain_lack_of_room(read, flags);
    case BRUIT_EUNREACHABLE:
        return read == BRUIT_READ_SERVICES
                   ? "this agent is cut off from all healthy instances: -stale shows their last known state"
                   : br_rpc_error_text(BR_RPC_MINORITY);
    default: return br_gate_why_shut_out(agent);
    }
}

const char *br_gate_read(struct br_request *request, enum bruit_read read, struct bruit_bytes name, uint32_t flags)
{
    int error = bruit_gate(request->agent->engine, read, name, flags);
    if (error != BRUIT_EBUSY)
        return error == 0 ? NULL : br_gate_why(request->agent, read, name, flags);
    br_request_postpone(request, BR_GATE_PATIENCE);
    return br_gate_why_unsynced(request->agent, request->why);
}

const char *br_gate_why_missing(const struct br_agent *agent)
{
    return br_gate_why(agent, BRUIT_READ_KEY, BR_GATE_NO_NAME, BRUIT_READ_EMPTY);
}

bool br_agent_is_synced(const struct br_agent *agent)
{
    return bruit_gate(agent->engine, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, BRUIT_READ_STALE) != BRUIT_EBUSY;
}

const char *br_gate_why_shut_out(const struct br_agent *agent)
{
    switch (bruit_tls_standing(agent->engine)) {
    case BRUIT_EEXPIRED: return BR_GATE_SHUT_OUT "its certificate has expired: renew it, or ask another agent";
    case BRUIT_EREVOKED: return BR_GATE_SHUT_OUT "it has been revoked: ask another agent";
    default: return NULL;
    }
}

const char *br_gate_why_unsynced(const struct br_agent *agent, char why[BR_WHY_MAX])
{
    char obstacle[BRUIT_KV_WHY_MAX];
    struct bruit_reach reach;
    if (br_gate_why_shut_out(agent) != NULL)
        return br_gate_why_shut_out(agent);
    if (br_reception_of(agent->engine) == BR_RECEPTION_NAME_LOST)
        return "another agent has got this agent's name, so this one stops: ask another";
    if (!bruit_kv_is_held_back(agent->engine, obstacle, sizeof obstacle)) {
        if (!bruit_is_cut_off(agent->engine))
            return BR_GATE_UNSYNCED;
        bruit_reach_get(agent->engine, &reach);
        (void)snprintf(obstacle, sizeof obstacle,
                       "it is cut off, and reaches %u of %u members: check the others, and the network",
                       (unsigned)reach.reached, (unsigned)reach.total); /* fits */
    }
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
