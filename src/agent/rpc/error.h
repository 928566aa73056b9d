/*
 * The errors of commands that a client or an HTTP route must tell apart.
 *
 * Serf's RPC carries an error only as a sentence. A command takes that sentence from the table in error.c, and the
 * receiver turns it back into a code: cli/session.c for the command line, and api/reply.c for HTTP. Released clients
 * and agents know these sentences, so rewording one breaks a cluster of mixed releases.
 */
#ifndef BR_AGENT_RPC_ERROR_H
#define BR_AGENT_RPC_ERROR_H

#include "base/bytes.h"

enum br_rpc_error {
    BR_RPC_OK,
    BR_RPC_OTHER_ERROR, /* its sentence is only for people, and may change */

    BR_RPC_UNSUPPORTED,
    BR_RPC_NO_TOKEN,
    BR_RPC_WRONG_TOKEN,
    BR_RPC_TOKEN_TOO_EARLY, /* the agent may still learn it from its cluster: try again */
    BR_RPC_DENIED,

    BR_RPC_SHUT_OUT,
    BR_RPC_MINORITY,
    BR_RPC_REVOKED,
    BR_RPC_UNTRUSTED_SIGNER,

    BR_RPC_NO_SUCH_KEY,
    BR_RPC_MAY_LACK_KEYS,
    BR_RPC_OUTDATED,
    BR_RPC_KEY_CHANGED,
    BR_RPC_INVALID_COUNTER,

    BR_RPC_UNKNOWN_SERVICE,
    BR_RPC_UNKNOWN_CHECK,
    BR_RPC_AGENT_STOPS,
    BR_RPC_SERVICE_RESERVED, /* the `service run` from before the agent's restart may still return: try again */
    BR_RPC_SERVICE_DISMISSED,

    BR_RPC_INVALID_MARK,
    BR_RPC_NOBODY_HAS,
    BR_RPC_LAST_INSTANCE,

    BR_RPC_HISTORY_BUSY,

    BR_RPC_INVALID_TOPIC,
    BR_RPC_DIRECT_UNREACHABLE,
    BR_RPC_DIRECT_REFUSED,
    BR_RPC_DIRECT_UNSUPPORTED,
    BR_RPC_DIRECT_FULL,
    BR_RPC_DIRECT_TOO_BIG,
    BR_RPC_DIRECT_STOPPING,
    BR_RPC_DIRECT_TIMEOUT,
    BR_RPC_DIRECT_RESET,

    BR_RPC_ERROR_COUNT
};

/* Two sentences of the table that core/gate.c and Consul's routes join with other literals. */
#define BR_GATE_SHUT_OUT "this agent is shut out of its cluster, because "
#define BR_GATE_OUTDATED                                                                                               \
    "this agent has had no room for a newer value of this key: ask another agent, or raise the limit that \"bruit kv " \
    "stat\" names"
#define BR_GATE_MAY_LACK_KEYS                                                                                         \
    "this agent may lack keys, because it has no room for the state of the cluster: ask another agent, or raise the " \
    "limit that \"bruit kv stat\" names"

/* The sentence of an error. One that ends with a blank is only the start, and the command appends the details. */
const char *br_rpc_error_text(enum br_rpc_error error);

/* The code of a sentence. The empty sentence is BR_RPC_OK. */
enum br_rpc_error br_rpc_error_parse(struct bruit_bytes sentence);

/* The HTTP status of an error, or `fallback` if the table leaves the status to the route. */
unsigned br_rpc_error_status(enum br_rpc_error error, unsigned fallback);

/* Part of the error for an unknown service or check that another member has. Commands look for it. */
#define BR_RPC_REGISTERED_AT "It is registered at the"

#endif
