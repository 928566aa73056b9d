/*
 * The members that were started as Consul's servers, as scripts and monitors expect to see them. The first live one
 * by name is the leader. That is no election: each side of a partition has its own.
 *
 * All agents must name the same port, so a server gossips another one than 8300 in the tag `server_at`. With the tag
 * `port`, Consul would take it for one of its own servers. Servers also gossip `expect`, because monitors ask their
 * local client whether autopilot is healthy, and a client has no bootstrap_expect.
 */
#ifndef BR_AGENT_CONSUL_SERVERS_H
#define BR_AGENT_CONSUL_SERVERS_H

#include "agent/consul/consul.h"

/* Clients choose features by this version, so it names the API that the agent follows. */
#define BR_CONSUL_API_VERSION "1.14.0+bruit"

/* A server gossips another ports.server in this tag. With Consul's tag "port", Consul would take it for its own. */
#define BR_SERVER_PORT_TAG "server_at"

/* A server's bootstrap_expect, if that is above 1. Clients answer for the servers, and lack the setting. */
#define BR_SERVER_EXPECT_TAG "expect"
#define BR_SERVER_PORT_DEFAULT 8300

/* The member's ports.server, or 0 if it is no server. */
uint16_t br_consul_server_port(const struct bruit_status_member *member);

/* Writes the group "consul" of agent/self's Stats, and for a server also "raft". */
void br_consul_write_server_stats(struct br_json *json, const struct br_agent *agent);

/* Reads who must hold a write of keys: 1 with ?ack=1 or kv_ack, else 0. Returns false after a refusal. */
bool br_consul_read_ack(struct br_http_request *request, uint32_t *ack);

/* False before the sync, at an agent that is shut out, and in a minority of the servers (K45). */
bool br_consul_has_leader(const struct br_agent *agent);

/* A read with ?consistent needs a leader. Returns false after it has refused. */
bool br_consul_admit_consistent(struct br_http_request *request);
/* The same at the start of a handler. After a pause or a minority, the request comes again until we have caught up. */
bool br_consul_await_consistent(struct br_http_request *request);

/* Consul's clients see no siblings, so their plain writes need a majority (K45). Returns false after it has refused. */
bool br_consul_require_majority(struct br_http_request *request);

br_http_fn br_consul_get_raft_configuration, br_consul_get_autopilot_health;

#endif
