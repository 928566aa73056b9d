/* The table of errors that have a code; see error.h. */
#include "agent/rpc/error.h"

#include "agent/access/rights.h"
#include "base/check.h"

static const struct {
    unsigned status; /* 0: the route chooses it */
    const char *text;
} rpc_errors[BR_RPC_ERROR_COUNT] = {
    [BR_RPC_UNSUPPORTED] = {0, "Unsupported command"},
    [BR_RPC_NO_TOKEN] = {0, "Authentication required"},
    [BR_RPC_WRONG_TOKEN] = {0, "Invalid authentication token"},
    [BR_RPC_TOKEN_TOO_EARLY] = {503, BR_TOKEN_TOO_EARLY},
    [BR_RPC_DENIED] = {403, BR_DENIED},

    [BR_RPC_SHUT_OUT] = {500, BR_GATE_SHUT_OUT},
    [BR_RPC_MINORITY] = {500, "this agent is cut off from most members, which may have such values: ask another"},
    [BR_RPC_REVOKED] = {500, "this member has been revoked, "}, /* as bruit_strerror() begins */
    [BR_RPC_UNTRUSTED_SIGNER] = {0, "Neither an authority of this agent has signed this, nor an administrator of one"},

    [BR_RPC_NO_SUCH_KEY] = {0, "there is no such key"},
    [BR_RPC_MAY_LACK_KEYS] = {500, BR_GATE_MAY_LACK_KEYS},
    [BR_RPC_OUTDATED] = {500, BR_GATE_OUTDATED},
    [BR_RPC_KEY_CHANGED] = {0, "the key has version "},
    [BR_RPC_INVALID_COUNTER] = {400, "invalid request for a counter: "},

    [BR_RPC_UNKNOWN_SERVICE] = {0, "Unknown service ID "},
    [BR_RPC_UNKNOWN_CHECK] = {0, "Unknown check ID "},
    [BR_RPC_AGENT_STOPS] = {0, "This agent is stopping"},
    [BR_RPC_SERVICE_RESERVED] = {0, "This agent has restarted, and still waits for the last owner of this ID"},
    [BR_RPC_SERVICE_DISMISSED] = {0, "The service was deregistered or replaced meanwhile"},

    [BR_RPC_INVALID_MARK] = {400, "invalid mark: "},
    [BR_RPC_NOBODY_HAS] = {404, "nobody has "},
    [BR_RPC_LAST_INSTANCE] = {409, "this would take out the last healthy instance of "},

    [BR_RPC_HISTORY_BUSY] = {503, "too many questions to the history are under way: try again"},

    [BR_RPC_INVALID_TOPIC] = {400, "the name of a topic must have 1 to 255 bytes"},
    [BR_RPC_DIRECT_UNREACHABLE] = {404, "Not delivered: no live member has this name, or it cannot be reached"},
    [BR_RPC_DIRECT_REFUSED] = {503, "Not delivered: that member does not listen for direct messages"},
    [BR_RPC_DIRECT_UNSUPPORTED] =
        {501, "Not delivered: that member takes no direct messages: it runs Serf, or uses heartbeats"},
    [BR_RPC_DIRECT_FULL] = {503, "Not delivered: too many messages wait, here or at that member. Try again"},
    [BR_RPC_DIRECT_TOO_BIG] = {413, "Not delivered: the limit is 8 MiB"},
    [BR_RPC_DIRECT_STOPPING] = {503, "Not delivered: this agent is stopping"},
    [BR_RPC_DIRECT_TIMEOUT] = {504, "Maybe delivered: the timeout has passed"},
    [BR_RPC_DIRECT_RESET] = {502, "Maybe delivered: the connection to that member has ended"},
};

const char *br_rpc_error_text(enum br_rpc_error error)
{
    BR_ASSERT(error < BR_RPC_ERROR_COUNT);
    BR_ASSERT(rpc_errors[error].text != NULL);
    return rpc_errors[error].text;
}

/* No text is searched for in the middle of a sentence, where a user's key or name may stand. */
enum br_rpc_error br_rpc_error_parse(struct bruit_bytes sentence)
{
    if (sentence.size == 0)
        return BR_RPC_OK;
    for (enum br_rpc_error error = BR_RPC_OTHER_ERROR + 1; error < BR_RPC_ERROR_COUNT; error++) {
        const char *text = br_rpc_error_text(error);
        size_t size = strlen(text);
        bool size_fits = text[size - 1] == ' ' ? sentence.size >= size : sentence.size == size;
        if (size_fits && memcmp(sentence.data, text, size) == 0)
            return error;
    }
    return BR_RPC_OTHER_ERROR;
}

unsigned br_rpc_error_status(enum br_rpc_error error, unsigned fallback)
{
    BR_ASSERT(error < BR_RPC_ERROR_COUNT);
    return rpc_errors[error].status != 0 ? rpc_errors[error].status : fallback;
}
