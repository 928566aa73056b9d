/*
 * The kinds of health checks. Keys, flags, help, runners and the lists in messages all come from this table.
 *
 * A new kind that checks an address needs a TARGET row, and a file in agent/check that defines its methods as
 * br_runner_TYPE. agent/check/tcp.c is a short example.
 *
 *     TARGET(ID, type, argument, help)   runs at an interval against the text of the key `type`, or of the flag -type
 *     RUNNER(ID, type, key)              runs at an interval, and has no flag
 *     PASSIVE(type, key, is_listed)      gets its state from elsewhere; messages suggest the key if `is_listed`
 *
 * The keys of the last two need not hold a text, so schema.c has a row for each.
 */
#ifndef BR_AGENT_DEFINITION_CHECK_KINDS_H
#define BR_AGENT_DEFINITION_CHECK_KINDS_H

#include <stdbool.h>

#define BR_CHECK_KINDS(TARGET, RUNNER, PASSIVE)                                   \
    TARGET(HTTP, http, "url", "Check that this URL answers with 2xx.")            \
    TARGET(TCP, tcp, "addr:port", "Check that this address accepts connections.") \
    TARGET(GRPC, grpc, "addr:port", "Check with gRPC's health protocol.")         \
    RUNNER(SCRIPT, script, "args")                                                \
    PASSIVE(ttl, "ttl", true)                                                     \
    PASSIVE(alias, "alias_service", true)                                         \
    PASSIVE(alias, "alias_node", false)                                           \
    PASSIVE(process, "pid", true)                                                 \
    PASSIVE(process, "pid_file", true)                                            \
    PASSIVE(process, "wrapper", false)

/* The kinds that only Consul has: their keys in a definition, and their types in its catalogue. */
#define BR_CHECK_LACKING_KEYS "udp h2ping os_service docker_container_id"
#define BR_CHECK_LACKING_TYPES "udp|h2ping|os_service|docker"

#define BR_CHECK_SKIP(...)
#define BR_CHECK_TARGETS(X) BR_CHECK_KINDS(X, BR_CHECK_SKIP, BR_CHECK_SKIP)
#define BR_CHECK_RUNNERS(X) BR_CHECK_KINDS(X, X, BR_CHECK_SKIP)

#define BR_RUNNER_ENUMERATOR(id, ...) BR_RUNNER_##id,
enum br_runner_kind { BR_CHECK_RUNNERS(BR_RUNNER_ENUMERATOR) BR_RUNNER_KIND_COUNT };

struct br_check_kind {
    const char *type, *key;
    bool is_listed, has_flag, has_runner;
    enum br_runner_kind runner; /* if `has_runner` */
};

/* The rows of the table. A NULL `type` ends them. */
extern const struct br_check_kind br_check_kinds[];

/* These write a list for a message, and return `out`: "http, tcp, ... and pid_file", or "-http, -tcp or -grpc". */
#define BR_CHECK_LIST_MAX 160
const char *br_check_list_keys(char out[BR_CHECK_LIST_MAX]);
const char *br_check_list_flags(char out[BR_CHECK_LIST_MAX]);

#endif
