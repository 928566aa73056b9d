/* Decides whether a read may answer, and postpones requests until the agent is synced; see gate.h. */
#include "agent/core/gate.h"

#include "module/kv_hidden.h"
#include "module/search.h"

#include <bruit/service.h>
#include <bruit/status.h>

#include <stdio.h>

enum br_read_doubt br_doubt_of_read(const struct bruit_engine *engine, enum br_read_answer answer,
                                    const struct bruit_bytes *key)
{
    BR_ASSERT((key != NULL) == (answer == BR_ANSWER_VALUE || answer == BR_ANSWER_KEYS));
    if (key != NULL)
        return bruit_kv_can_answer(engine, *key, answer == BR_ANSWER_KEYS) ? BR_DOUBT_NONE : BR_DOUBT_UNSYNCED;
    if ((answer == BR_ANSWER_MEMBERS || answer == BR_ANSWER_CURRENT) && !bruit_service_is_synced(engine))
        return BR_DOUBT_UNSYNCED;
    if (answer != BR_ANSWER_MEMBERS && br_kv_is_too_small(engine)) /* members take no room in the store */
        return BR_DOUBT_NO_ROOM;
    return answer != BR_ANSWER_WHOLE && bruit_tls_standing(engine) != 0 ? BR_DOUBT_SHUT_OUT : BR_DOUBT_NONE;
}

const char *br_gate_why_missing(const struct br_agent *agent, const char *no_room)
{
    enum br_read_doubt doubt = br_doubt_of_read(agent->engine, BR_ANSWER_ABSENT, NULL);
    return doubt == BR_DOUBT_NONE ? NULL : doubt == BR_DOUBT_NO_ROOM ? no_room : br_gate_why_shut_out(agent);
}

bool br_agent_is_synced(const struct br_agent *agent)
{
    return bruit_service_is_synced(agent->engine);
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
