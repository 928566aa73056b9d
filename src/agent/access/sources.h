/*
 * Whom a listener for clients serves while it has no secret: the private sources of <bruit/sources.h>, and the ranges
 * of -open-to. The engine applies the same rule to gossip.
 */
#ifndef BR_AGENT_ACCESS_SOURCES_H
#define BR_AGENT_ACCESS_SOURCES_H

#include "agent/log/console.h"
#include "driver/uv/own.h"
#include "text/blob.h"
#include "text/value.h"

enum br_listener { BR_LISTENER_RPC, BR_LISTENER_HTTP, BR_LISTENER_DNS, BR_LISTENER_COUNT };

/* All zero is valid: no range is opened, and nothing is logged. */
struct br_client_sources {
    struct br_log *log;
    struct bruit_cidr *opened; /* owned */
    size_t opened_count;
    struct br_own_addrs own;
    struct br_refused_client {
        struct bruit_addr addr; /* the latest one; its size is 0 if there has been none */
        uint64_t at_ms, logged_ms;
    } refused[BR_LISTENER_COUNT];
};

/* Takes the ranges of `open_to` and of the environment. Returns 0, or an error with a sentence in `why`. */
int br_client_sources_init(struct br_client_sources *sources, struct br_log *log, const char *open_to,
                           char why[BR_WHY_MAX]);
void br_client_sources_fini(struct br_client_sources *sources);

/* Whether the listener may serve the address without a secret. It logs one refusal a minute for each listener. */
bool br_client_sources_admit(struct br_client_sources *sources, enum br_listener listener,
                             const struct bruit_addr *addr);

/* What a refused client and the log are told: the reason, and the ways out with the safe one first. */
const char *br_listener_refusal(enum br_listener listener);

/* Writes the map "refused_sources" of `stats`, if a listener has refused an address in the last two minutes. */
void br_client_sources_write_stats(const struct br_client_sources *sources, struct br_blob *out);

#endif
