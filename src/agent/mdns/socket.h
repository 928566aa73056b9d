/*
 * Discovery by multicast DNS: agents on one link with the same cluster name find each other, including Serf agents
 * (docs/spec/wire/serf-agent.md section 4.5).
 *
 * The responder listens on port 5353 of both multicast groups and answers by unicast with our address. The requester
 * asks both groups for our service at the start and every minute, and listens for a second. It returns each address
 * only once. When no new one has arrived for 100 ms, it returns all new ones together.
 *
 * Only requests to the group are answered, in IPv6 only on the link, and the number of answers is limited. So
 * strangers cannot use the agent as a reflector. When idle, one timer fires once a minute.
 */
#ifndef BR_AGENT_MDNS_SOCKET_H
#define BR_AGENT_MDNS_SOCKET_H

#include "agent/log/console.h"
#include "agent/mdns/message.h"

#include <uv.h>

#define BR_MDNS_PORT 5353

/* Serf's numbers. */
#define BR_MDNS_ASK_EVERY_MS 60000
#define BR_MDNS_LISTEN_MS 1000
#define BR_MDNS_QUIET_MS 100

/* Addresses that are remembered as handed out; what comes beyond is not joined. */
#define BR_MDNS_SEEN_MAX 4096

/* Answers in a second: as many as a large link full of agents may ask for when it is switched on. */
#define BR_MDNS_ANSWERS_MAX 1000

struct br_mdns;

struct br_mdns_options {
    uv_loop_t *loop;
    struct br_log *log;
    struct br_mdns_service service;
    unsigned interface;    /* its index; 0: the system's choice */
    bool no_ipv4, no_ipv6; /* do not ask there */
    /* Whether the agent answers and believes a host. */
    bool (*admits)(void *context, const struct bruit_addr *source);
    /* New addresses, never our own; borrowed for the call. */
    void (*found)(void *context, const struct bruit_addr *addrs, size_t count);
    void *context;
};

/* Returns 0, or an error with a sentence in `why`: no socket could be had for either family. */
int br_mdns_new(struct br_mdns **out, const struct br_mdns_options *options, char why[BR_WHY_MAX]);

/* Frees on a later turn of the loop. NULL is fine. */
void br_mdns_close(struct br_mdns *mdns);

#endif
