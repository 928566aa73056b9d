/* Tokens, protection from foreign web pages, and rates; see guard.h. */
#include "agent/http/guard.h"

#include "agent/config/network.h"
#include "base/check.h"
#include "codec/addr.h"

#include <strings.h>

#define WRITES (BR_HTTP_PUT | BR_HTTP_POST | BR_HTTP_DELETE)

/* ------------------------------------------------------------------ tokens */

static bool has_tokens(const struct br_http_guard *guard)
{
    return guard->access != NULL && guard->access->tokens.count > 0;
}

static const struct br_token *find_token(struct br_access *access, const char *offered, bool *is_early)
{
    if (offered == NULL || offered[0] == 0 || strlen(offered) > BR_TOKEN_SIZE_MAX)
        return NULL;
    struct br_sha256 hash = br_sha256_of(br_bytes_string(offered));
    *is_early |= br_access_may_learn(access, &hash);
    return br_access_use(access, &hash);
}

/* Finds a bearer token, or the password of basic authorization. */
static const struct br_token *find_authorization(struct br_access *access, const char *header, bool *is_early)
{
    char pair[2 * BR_TOKEN_SIZE_MAX], why[BR_WHY_MAX];
    size_t size = sizeof pair - 1;
    if (header == NULL)
        return NULL;
    const char *value = header + strcspn(header, " ");
    value += strspn(value, " ");
    if (strncasecmp(header, "Bearer ", 7) == 0)
        return find_token(access, value, is_early);
    if (strncasecmp(header, "Basic ", 6) != 0 || br_base64_decode(value, (uint8_t *)pair, &size, why) != 0)
        return NULL;
    pair[size] = 0;
    const char *colon = strchr(pair, ':');
    return colon == NULL ? NULL : find_token(access, colon + 1, is_early);
}

/* A proxy may add its own token to the client's. Then one for everything counts, and else the first valid one. */
static const struct br_token *choose_token(const struct br_http_guard *guard, const struct br_http_attempt *attempt,
                                           bool *is_early)
{
    if (!has_tokens(guard))
        return &br_token_unasked;
    const struct br_token *chosen = NULL;
    const struct br_token *sent[] = {find_token(guard->access, attempt->token_header, is_early),
                                     find_token(guard->access, attempt->token_param, is_early),
                                     find_authorization(guard->access, attempt->authorization, is_early)};
    for (size_t i = 0; i < sizeof sent / sizeof sent[0]; i++)
        if (chosen == NULL || (sent[i] != NULL && sent[i]->writes_all && !chosen->writes_all))
            chosen = sent[i];
    return chosen;
}

const struct br_token *br_http_guard_token(const struct br_http_guard *guard, const struct br_http_attempt *attempt)
{
    return choose_token(guard, attempt, &(bool){false});
}

/* A request that no handler will get learns only that there is no such path or method. */
static enum br_right right_of(const struct br_http_attempt *attempt)
{
    if (attempt->method == 0)
        return BR_ANY_TOKEN;
    return attempt->right == BR_WRITE_ALL && (attempt->method & WRITES) == 0 ? BR_READ_ALL : attempt->right;
}

/* ------------------------------------------------------------------ browsers */

/* Whether `text`, up to one of `stops`, is `word` in any case. */
static bool begins_with_word(const char *text, const char *stops, const char *word)
{
    size_t size = strcspn(text, stops);
    return size == strlen(word) && strncasecmp(text, word, size) == 0;
}

/* A foreign site can point a DNS name of its own to loopback. It controls neither addresses nor these names. */
static bool is_trusted_host(const struct br_http_guard *guard, const char *host)
{
    struct bruit_addr addr;
    if (host == NULL || br_addr_parse(&addr, host, 0) == 0 || begins_with_word(host, ":", "localhost"))
        return true;
    for (size_t i = 0; i < guard->host_count; i++)
        if (begins_with_word(host, ":", guard->hosts[i]) || strcasecmp(host, guard->hosts[i]) == 0)
            return true;
    return false;
}

/* Browsers send no Origin for images and scripts, but Sec-Fetch-Site. A page can set neither. */
static bool is_from_foreign_page(const struct br_http_attempt *attempt)
{
    if (attempt->fetch_site != NULL && !br_word_is_one_of(attempt->fetch_site, "same-origin|none"))
        return true;
    if (attempt->origin == NULL)
        return false;
    const char *separator = strstr(attempt->origin, "://");
    return separator == NULL || attempt->host == NULL || strcasecmp(separator + 3, attempt->host) != 0;
}

/*
 * Under a plain name a browser sends no Sec-Fetch-Site, and to its page's own origin no Origin with a GET. But a page
 * cannot remove Accept-Language, nor add Sec-Fetch-Mode, which Node.js sends beside it.
 */
static bool is_from_browser(const struct br_http_attempt *attempt)
{
    const char *agent = attempt->user_agent != NULL ? attempt->user_agent : "";
    return attempt->origin != NULL || attempt->fetch_site != NULL ||
           (attempt->language != NULL && attempt->fetch_mode == NULL) ||
           (strncmp(agent, "Mozilla/", 8) == 0 && strstr(agent, "PowerShell/") == NULL);
}

/* Over TLS a browser takes only a name of our certificate, which no foreign site has. */
static const char *check_host(const struct br_http_guard *guard, const struct br_http_attempt *attempt)
{
    if (attempt->is_tls || is_trusted_host(guard, attempt->host) || (guard->is_open && !is_from_browser(attempt)))
        return NULL;
    return guard->is_open
               ? "Permission denied: a browser must use an IP address of this agent, localhost, "
                 "or a name of -http-allow-host"
               : "Permission denied: unknown name in the Host header: use localhost or an IP address, or start "
                 "the agent with -http-allow-host or -http-token-file";
}

/* A page may POST the types of forms anywhere. For other types and methods, the browser asks the server first. */
static bool could_be_form(const struct br_http_attempt *attempt)
{
    const char *type = attempt->content_type;
    return attempt->method == BR_HTTP_POST &&
           (type == NULL || !(begins_with_word(type, "; ", "application/json") ||
                              begins_with_word(type, "; ", "application/octet-stream")));
}

/* ------------------------------------------------------------------ decisions */

bool br_http_guard_takes_writes(const struct br_http_guard *guard, const struct bruit_addr *peer)
{
    struct bruit_addr addr = br_addr_unmapped(peer);
    for (size_t i = 0; i < guard->writer_count; i++)
        if (br_network_has(br_bytes_string(guard->writers[i]), &addr) == 1)
            return true;
    return guard->writer_count == 0;
}

/* Is the client on another host, and without a certificate? */
static bool is_anonymous_host(const struct br_http_attempt *attempt)
{
    return !br_addr_is_loopback(&attempt->peer) && !attempt->is_certified;
}

struct br_http_refusal br_http_guard_check(const struct br_http_guard *guard, const struct br_http_attempt *attempt)
{
    struct br_http_refusal refusal = {.status = 403};
    bool is_early = false;
    const struct br_token *token = choose_token(guard, attempt, &is_early);
    const char *reason = NULL;
    BR_ASSERT(!attempt->is_public || (attempt->method & WRITES) == 0);
    if (!attempt->is_public && is_from_foreign_page(attempt))
        reason = "Permission denied: the request comes from a page of another origin";
    else if ((attempt->method & WRITES) != 0 && !br_http_guard_takes_writes(guard, &attempt->peer))
        reason = "Access is restricted: this agent takes no writes from your address";
    else if (token == NULL && !attempt->is_public && is_early)
        return (struct br_http_refusal){.status = 503, .reason = BR_TOKEN_TOO_EARLY};
    else if (token == NULL && !attempt->is_public)
        reason = BR_HTTP_SEND_TOKEN "-token-file or -http-token-file, as X-Consul-Token or as a bearer token";
    else if (has_tokens(guard))
        refusal.lacks_right =
            !attempt->is_public &&
            !br_token_allows(token, right_of(attempt), br_bytes_string(attempt->name == NULL ? "" : attempt->name),
                             refusal.reason);
    else if (is_anonymous_host(attempt) && !guard->is_open)
        reason = "Permission denied: without -http-token-file, this agent serves only clients on loopback";
    else if (is_anonymous_host(attempt) &&
             !br_client_sources_admit(&guard->access->sources, BR_LISTENER_HTTP, &attempt->peer))
        reason = br_listener_refusal(BR_LISTENER_HTTP);
    else
        reason = check_host(guard, attempt);
    if (reason != NULL)
        (void)snprintf(refusal.reason, sizeof refusal.reason, "%s", reason);
    if (reason != NULL || refusal.lacks_right)
        return refusal;
    if (could_be_form(attempt) && (!attempt->takes_any_type || is_from_browser(attempt)))
        return (struct br_http_refusal){
            .status = 415, .reason = "POST needs the Content-Type application/json or application/octet-stream"};
    refusal.status = 0;
    refusal.token = token;
    return refusal;
}

/* A health check comes from loopback, but any admitted host can define its request and read its output. */
bool br_http_guard_trusts(const struct br_http_guard *guard, const struct br_http_attempt *attempt)
{
    const struct br_token *token = br_http_guard_token(guard, attempt);
    return has_tokens(guard) ? token != NULL && token->writes_all
                             : br_addr_is_loopback(&attempt->peer) && !attempt->is_from_check;
}

/* Finds the budget of an address. A new address replaces the one that has used least. */
static struct br_token_bucket *find_budget(struct br_http_guard *guard, const struct bruit_addr *addr, bruit_time now)
{
    struct br_http_peer *idlest = guard->peers;
    for (struct br_http_peer *peer = guard->peers; peer < guard->peers + BR_HTTP_PEERS_MAX; peer++) {
        if (peer->addr.size == 0) {
            idlest = peer;
            break;
        }
        br_token_bucket_fill(&peer->budget, now);
        if (br_addr_same_host(&peer->addr, addr))
            return &peer->budget;
        if (peer->budget.level > idlest->budget.level)
            idlest = peer;
    }
    idlest->addr = *addr;
    br_token_bucket_init(&idlest->budget, BR_HTTP_RATE, BR_HTTP_BURST, now);
    return &idlest->budget;
}

bool br_http_guard_charge(struct br_http_guard *guard, const struct br_http_attempt *attempt, bruit_time now)
{
    bool is_write = (attempt->method & WRITES) != 0;
    /* A supervisor may share its address with a busy client, and restarts an agent that refuses its probe. */
    bool is_probe = attempt->is_public && attempt->method != 0;
    if (!is_write && (is_probe || br_addr_is_loopback(&attempt->peer)))
        return true;
    struct br_token_bucket *budget = find_budget(guard, &attempt->peer, now);
    if (budget->level <= 0)
        return false;
    br_token_bucket_take(budget, is_write ? BR_HTTP_WRITE_COST : 1);
    return true;
}
