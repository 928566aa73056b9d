/* The decision about a request; see rights.h. */
#include "agent/access/rights.h"

#include "agent/access/writable.h"
#include "base/check.h"

#include <strings.h>
#include <uv.h>

/* A program with a wrong scope may retry without a pause, and must not fill the disk. */
#define REFUSALS_A_SECOND 2
#define REFUSALS_AT_ONCE 200
#define STRANGERS_A_SECOND 1
#define STRANGERS_AT_ONCE 10

const struct br_token br_token_unasked = {.reads_all = true, .writes_all = true, .label = "a client without a token"};
const struct br_token br_token_retired = {.label = "the former token of rpc_auth"};

static const struct need {
    enum br_scope_kind kind;
    bool writes;
    bool takes_any_scope; /* of its kind */
    const char *word;
} needs[] = {
    [BR_WRITE_ALL] = {BR_SCOPE_NONE, true, false, NULL},
    [BR_READ_ALL] = {BR_SCOPE_NONE, false, false, NULL},
    [BR_ANY_TOKEN] = {BR_SCOPE_NONE, false, true, NULL},
    [BR_READ_KEY] = {BR_SCOPE_KEY, false, false, "key"},
    [BR_WRITE_KEY] = {BR_SCOPE_KEY, true, false, "key"},
    [BR_READ_TOPIC] = {BR_SCOPE_TOPIC, false, false, "topic"},
    [BR_WRITE_TOPIC] = {BR_SCOPE_TOPIC, true, false, "topic"},
    [BR_READ_METRICS] = {BR_SCOPE_METRICS, false, true, NULL},
    [BR_BROWSE_KEYS] = {BR_SCOPE_KEY, false, false, "key"},
    [BR_READ_SERVICES] = {BR_SCOPE_SERVICE, false, true, "service"},
    [BR_WRITE_SOME_SERVICE] = {BR_SCOPE_SERVICE, true, true, "service"},
    [BR_WRITE_SERVICE] = {BR_SCOPE_SERVICE, true, false, "service"},
};

static bool covers(const struct br_grant *grant, const struct need *need, struct bruit_bytes name)
{
    if (grant->kind != need->kind || (need->writes && !grant->may_write))
        return false;
    if (need->takes_any_scope || grant->scope.size == 0)
        return true;
    if (need->kind != BR_SCOPE_SERVICE)
        return br_bytes_has_prefix(name, grant->scope) ||
               (need == &needs[BR_BROWSE_KEYS] && br_bytes_has_prefix(grant->scope, name));
    return br_service_scope_covers(grant->scope, name);
}

static void explain_refusal(const struct br_token *token, const struct need *need, struct bruit_bytes name, char *why)
{
    const char *verb = need->writes ? "write" : "read";
    bool may_write = false;
    for (size_t i = 0; i < token->grant_count; i++)
        may_write |= token->grants[i].may_write;
    if (token == &br_token_retired)
        (void)snprintf(why, BR_WHY_MAX, BR_DENIED "rpc_auth has changed: send the new token");
    else if (token->reads_all && !may_write)
        (void)snprintf(why, BR_WHY_MAX, BR_DENIED "this token may only read: send a write token");
    else if (need->kind == BR_SCOPE_METRICS)
        (void)snprintf(why, BR_WHY_MAX, BR_DENIED "%s lacks the scope 'metrics'", token->label);
    else if (need->kind == BR_SCOPE_NONE)
        (void)snprintf(why, BR_WHY_MAX, BR_DENIED "%s has scopes, and this needs a %s token without scopes",
                       token->label, verb);
    else
        (void)snprintf(why, BR_WHY_MAX, BR_DENIED "%s lacks the scope '%s %s:%s'", token->label, verb, need->word,
                       name.size > 0           ? BR_ESCAPED(name)
                       : need->takes_any_scope ? "NAME"
                                               : "*");
}

bool br_token_allows(const struct br_token *token, enum br_right right, struct bruit_bytes name, char why[BR_WHY_MAX])
{
    BR_ASSERT(token != NULL);
    BR_ASSERT(right <= BR_WRITE_SERVICE);
    const struct need *need = &needs[right];
    if ((right == BR_ANY_TOKEN && token != &br_token_retired) || (need->writes ? token->writes_all : token->reads_all))
        return true;
    if (need->kind == BR_SCOPE_KEY && br_bytes_has_prefix(name, br_bytes_text(BR_RESERVED_KEY_PREFIX)))
        need = &needs[need->writes ? BR_WRITE_ALL : BR_READ_ALL];
    for (size_t i = 0; i < token->grant_count; i++)
        if (covers(&token->grants[i], need, name))
            return true;
    explain_refusal(token, need, need->takes_any_scope ? br_bytes(NULL, 0) : name, why);
    return false;
}

bool br_token_allows_part(const struct br_token *token, const char *part, char why[BR_WHY_MAX])
{
    if (br_token_allows(token, BR_WRITE_ALL, br_bytes(NULL, 0), why))
        return true;
    (void)snprintf(why, BR_WHY_MAX, BR_DENIED "%s has scopes, and %s needs a write token without scopes", token->label,
                   part);
    return false;
}

void br_token_keys_within(const struct br_token *token, struct bruit_bytes prefix, struct br_blob *out)
{
    for (size_t i = 0; i < token->grant_count; i++) {
        if (token->grants[i].kind == BR_SCOPE_KEY && br_bytes_has_prefix(token->grants[i].scope, prefix)) {
            br_blob_add(out, token->grants[i].scope);
            br_blob_add(out, br_bytes("", 1));
        }
    }
}

static bool take_log_line(struct br_token_bucket *lines, uint64_t rate, uint64_t burst)
{
    if (lines->rate == 0)
        br_token_bucket_init(lines, rate, burst, uv_hrtime());
    br_token_bucket_fill(lines, uv_hrtime());
    if (lines->level <= 0)
        return false;
    br_token_bucket_take(lines, 1);
    return true;
}

void br_access_log_refusal(struct br_access *access, const char *request, const char *peer, const char *why)
{
    if (take_log_line(&access->refusals, REFUSALS_A_SECOND, REFUSALS_AT_ONCE))
        br_log(access->log, BRUIT_TRACE_WARN, "agent", "Refused %s from %s: %s", request, peer, why);
}

void br_access_log_stranger(struct br_access *access, const char *protocol, const char *peer)
{
    if (take_log_line(&access->strangers, STRANGERS_A_SECOND, STRANGERS_AT_ONCE))
        br_log(access->log, BRUIT_TRACE_WARN, "agent", "Refused an unknown token over %s from %s", protocol, peer);
}

void br_access_log_mistakes(const struct br_access *access, const struct br_token *token)
{
    if (br_secret_is_placeholder(token->secret))
        br_log(access->log, BRUIT_TRACE_WARN, "agent",
               "Others may guess %s, which looks like a placeholder: replace it with one of \"bruit keygen\"",
               token->label);
    if (token->secret.size >= strlen("sha256:") &&
        strncasecmp((const char *)token->secret.data, "sha256:", strlen("sha256:")) == 0)
        br_log(access->log, BRUIT_TRACE_WARN, "agent",
               "The secret of %s begins with sha256:, but counts as it stands, and anyone who reads the file can use "
               "it. For a hash, write 'read-hash HEX' or 'write-hash HEX'",
               token->label);
    for (size_t i = 0; i < token->grant_count; i++) {
        struct bruit_bytes scope = token->grants[i].scope;
        if (scope.size >= 2 && memcmp(scope.data + scope.size - 2, "/,", 2) == 0)
            br_log(access->log, BRUIT_TRACE_WARN, "agent",
                   "The scope 'key:%s' of %s ends in a comma, which is part of the prefix: separate scopes only by "
                   "blanks",
                   BR_ESCAPED(scope), token->label);
    }
}

void br_access_log_tokens(const struct br_access *access, const struct br_tokens *old)
{
    for (size_t i = 0; old != NULL && i < old->count; i++)
        if (br_tokens_find_hash(&access->tokens, &old->items[i].hash) == NULL)
            br_log(access->log, BRUIT_TRACE_INFO, "agent", "The reload has removed %s", old->items[i].label);
    for (size_t i = 0; i < access->tokens.count; i++)
        br_access_log_mistakes(access, &access->tokens.items[i]);
}
