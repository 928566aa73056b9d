/*
 * The local registry: the services and checks of this agent. It runs the checks and publishes their results.
 *
 * Functions that change something return 0, or an error with a sentence in `why`, in Consul's words where clients
 * know them. After an error nothing has changed, except that a service is deregistered if memory runs out.
 *
 *     BRUIT_EINVAL    the definition is wrong, too large, or has a script that is not allowed       HTTP 400
 *     BRUIT_ENOENT    the service or check is unknown                                               HTTP 404
 *     others          no TTL; no data directory; a limit is reached; the agent leaves; no memory    HTTP 500
 */
#ifndef BR_AGENT_SERVICE_LOCAL_H
#define BR_AGENT_SERVICE_LOCAL_H

#include "text/value.h"

#include <bruit/service.h>

#include <jansson.h>

struct br_local;

/* `body` is the JSON of agent/service/register. Without `replaces_checks`, checks that it does not name remain. */
int br_local_register_service(struct br_local *local, struct bruit_bytes body, bool replaces_checks,
                              char why[BR_WHY_MAX]);
int br_local_deregister_service(struct br_local *local, const char *id, char why[BR_WHY_MAX]);

/* `body` is the JSON of agent/check/register. */
int br_local_register_check(struct br_local *local, struct bruit_bytes body, char why[BR_WHY_MAX]);
int br_local_deregister_check(struct br_local *local, const char *id, char why[BR_WHY_MAX]);

/* Whether such a body has a check that runs a program. `key` is "service" or "check". */
bool br_local_defines_script(const char *key, struct bruit_bytes body);

/* Reports the state of a TTL check: directly (`output` may be NULL), or as the JSON of agent/check/update. */
int br_local_report(struct br_local *local, const char *id, enum bruit_health health, const char *output,
                    char why[BR_WHY_MAX]);
int br_local_report_bytes(struct br_local *local, const char *id, enum bruit_health health, struct bruit_bytes output,
                          char why[BR_WHY_MAX]);
int br_local_report_body(struct br_local *local, const char *id, struct bruit_bytes body, char why[BR_WHY_MAX]);

/* Begins or ends the maintenance of a service, or of the node if `id` is "". `reason` may be NULL. */
int br_local_set_maintenance(struct br_local *local, const char *id, bool is_enabled, const char *reason,
                             char why[BR_WHY_MAX]);

/*
 * The services with their checks, whose output is current and whole here, unlike in the catalogue. They are sorted by
 * ID. Index 0 always exists and is the node: its ID is "", and it has the node's meta and checks, without serfHealth.
 * NULL means no such service. Results are valid until the next change or return to the loop.
 */
const struct bruit_service *br_local_service_at(const struct br_local *local, size_t index);
const struct bruit_service *br_local_find_service(const struct br_local *local, const char *id);

/* The ID of the first service that belongs in the store and is not there, or NULL. */
const char *br_local_first_unpublished(const struct br_local *local);

/* A client whose confirmation waits for -data-dir. */
struct br_local_waiter {
    /* `error` is NULL, or says that the change is in effect but not saved. */
    void (*saved)(struct br_local_waiter *waiter, const char *error);
    bool is_patient;              /* it waits through failures, a slow disk and a stop, and gets no error */
    struct br_local_waiter *next; /* private */
    uint64_t version;             /* private */
};

/*
 * Call this after a registration, deregistration or maintenance. Returns false if there is nothing to wait for. Else
 * `saved` is called later from the loop, unless the wait is cancelled or the agent stops. Cancelling is always safe.
 */
bool br_local_await_save(struct br_local *local, struct br_local_waiter *waiter);
void br_local_cancel_wait(struct br_local *local, struct br_local_waiter *waiter);

/* Fills all of `view` but its checks from a canonical definition. Returns the memory of its lists, or NULL. */
void *br_local_describe_service(json_t *definition, struct bruit_service *view);

#endif
