/* A change of the local registry, as local.c validates and applies it, and as limits.c measures it. */
#ifndef BR_AGENT_SERVICE_CHANGE_H
#define BR_AGENT_SERVICE_CHANGE_H

#include "agent/service/state.h"

/* A set of definitions on its way into the registry. */
struct br_change {
    json_t *services, *checks, *places;
    enum br_origin origin;
    bool replaces_checks;
};

/* local.c: whether the change removes a check or a service that it does not name. */
bool br_change_drops_check(const struct br_change *change, const struct br_local_check *check);
bool br_change_drops_service(const struct br_change *change, const struct br_local_service *service);

/* limits.c: these return 0, or an error with a sentence in `why` if the agent or the store cannot hold the change. */
int br_change_validate_limits(const struct br_local *local, const struct br_change *change, char *why);
int br_change_validate_room(const struct br_local *local, const struct br_change *change, char *why);

#endif
