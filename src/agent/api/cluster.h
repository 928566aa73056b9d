/* The answers of /v1/bruit that no RPC command gives: members with suspicion and services, and the diagnosis. */
#ifndef BR_AGENT_API_CLUSTER_H
#define BR_AGENT_API_CLUSTER_H

#include "agent/api/command.h"
#include "agent/catalog/catalog.h"

/* Writes a member, without services if `catalog` is NULL. An unknown one has only its Name and the Status "none". */
void br_api_write_member(struct br_json *json, const struct br_agent *agent, const struct br_catalog *catalog,
                         struct bruit_bytes name);

/* Answers with the estimated round-trip time to each member whose coordinate is known. */
void br_api_serve_distances(struct br_http_request *request);

/* Answers with the release of each member. The agent may learn it later than the member, and without an event. */
void br_api_serve_releases(struct br_http_request *request);

/* Answers with the findings that need no packet, in the format of `bruit doctor`. */
void br_api_serve_doctor(struct br_http_request *request);

/* Answers with the external nodes. The catalogue must be built. */
void br_api_write_external_nodes(struct br_http_request *request);

/* Answers with the first instances that have each parameter `word`, in any case. The catalogue must be built. */
void br_api_write_found_instances(struct br_http_request *request);

#endif
