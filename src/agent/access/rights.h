/*
 * What a token may do. br_token_allows() decides for HTTP and RPC alike (docs/reference/tokens.md).
 *
 * Each route and each command has a rule. A request is admitted or refused whole, so caches, indexes and streams need
 * not know who reads them. Only Consul's lists of keys are filtered (br_http_key_filter()), and the credentials of
 * external checks (writable.h).
 */
#ifndef BR_AGENT_ACCESS_RIGHTS_H
#define BR_AGENT_ACCESS_RIGHTS_H

#include "agent/access/sources.h"
#include "agent/access/tokens.h"
#include "agent/log/console.h"
#include "base/token_bucket.h"

/* The start of each refusal. Consul's clients look for it. */
#define BR_DENIED "Permission denied: "

/* The answer to a token for which br_access_may_learn() holds. Commands look for it. */
#define BR_TOKEN_TOO_EARLY "This agent has not got the tokens of its cluster yet: try again"

enum br_right {
    BR_WRITE_ALL, /* zero, so that a row without a rule admits no scoped token */
    BR_READ_ALL,
    BR_ANY_TOKEN,
    BR_READ_KEY, /* these four are for a name or a prefix, which must lie within one scope */
    BR_WRITE_KEY,
    BR_READ_TOPIC,
    BR_WRITE_TOPIC,
    BR_READ_METRICS,
    BR_BROWSE_KEYS,        /* for a prefix that lies within a scope or contains one; the handler must filter */
    BR_READ_SERVICES,      /* the whole catalogue: DNS shows it anyway */
    BR_WRITE_SOME_SERVICE, /* only the registry knows which one, so the handler asks it (agent/service/scopes.h) */
    BR_WRITE_SERVICE,      /* for a name */
};

static inline bool br_right_writes(enum br_right right)
{
    return right == BR_WRITE_ALL || right == BR_WRITE_KEY || right == BR_WRITE_TOPIC ||
           right == BR_WRITE_SOME_SERVICE || right == BR_WRITE_SERVICE;
}

struct br_rule {
    enum br_right right;
    /*
     * Where the request has the key or topic. For a command this is a field of its body. For a route it is the rest of
     * the path or, if that is empty, this parameter; NULL: there is no such parameter.
     */
    const char *name;
};

struct br_agent;
struct br_http_request;
struct br_request;

/* The servers call these around each admitted request that may write. A route may execute a command meanwhile. */
struct br_audit {
    void (*begin_command)(const struct br_request *request);
    void (*begin_route)(const struct br_http_request *request);
    void (*end)(struct br_agent *agent, bool is_taken); /* false: it was refused or postponed */
};

/* The tokens of an agent, and whom it serves without any. Its servers borrow them. */
struct br_access {
    struct br_client_sources sources;
    struct br_tokens tokens;      /* of the file */
    struct br_blob signed_tokens; /* a struct br_tokens for each, in the order of their hashes */
    struct br_blob removed;       /* the hashes of signed removals, in order. If `failed`, no token counts */
    bool awaits_signed;           /* the agent has started empty, and has not heard from its cluster */
    struct br_log *log;
    const struct br_audit *audit;     /* or NULL */
    struct br_token_bucket refusals;  /* lines for the log */
    struct br_token_bucket strangers; /* those about unknown tokens, which must not crowd the others out */
};

/* The token of the file with this hash, or else the signed one, or NULL. It may have been removed. */
struct br_token *br_access_find(const struct br_access *access, const struct br_sha256 *hash);
bool br_access_is_removed(const struct br_access *access, const struct br_sha256 *hash);

/* Whether this token is unknown, and may be among the signed ones that the agent awaits. It only chooses a refusal. */
bool br_access_may_learn(const struct br_access *access, const struct br_sha256 *hash);

/* Finds the token of a client unless it has been removed, and notes the time. */
const struct br_token *br_access_use(struct br_access *access, const struct br_sha256 *hash);

/* That time for the token whose hash begins with `id`, or 0. */
uint64_t br_access_last_use(const struct br_access *access, struct bruit_bytes id);

/* Copies those times to tokens that are about to replace the present ones. */
void br_access_inherit_uses(const struct br_access *access, struct br_tokens *fresh);

/* Stands for a client of whom the agent asks no token. It may do everything. */
extern const struct br_token br_token_unasked;

/* What a new rpc_auth leaves to a connected "bruit service run". It has no right at all. */
extern const struct br_token br_token_retired;

/* Whether the token has the right for `name`, which only some rights use. If not, `why` names what it lacks. */
bool br_token_allows(const struct br_token *token, enum br_right right, struct bruit_bytes name, char why[BR_WHY_MAX]);

/* The same for BR_WRITE_ALL, where a part of a request needs that. `part` is a noun, such as "a script". */
bool br_token_allows_part(const struct br_token *token, const char *part, char why[BR_WHY_MAX]);

/* Appends the token's scopes of keys that begin with `prefix`, each with a zero byte at its end. */
void br_token_keys_within(const struct br_token *token, struct bruit_bytes prefix, struct br_blob *out);

/* Logs a refusal of the command or route `request`, unless too many have come lately. */
void br_access_log_refusal(struct br_access *access, const char *request, const char *peer, const char *why);

/* The same for a client of "HTTP" or "RPC" whose token the agent does not know. */
void br_access_log_stranger(struct br_access *access, const char *protocol, const char *peer);

/* Warns of a secret or scope that is valid, but hardly what the operator meant. */
void br_access_log_mistakes(const struct br_access *access, const struct br_token *token);

/* Logs the mistakes of the file's tokens, and each of `old` that has gone. `old` is NULL at the start. */
void br_access_log_tokens(const struct br_access *access, const struct br_tokens *old);

#endif
