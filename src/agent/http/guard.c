/* Tokens, protection from foreign web pages, and rates; see guard.h. */
#include "agent/http/guard.h"

#include "agent/config/network.h"
#include "agent/config/why.h"
#include "base/check.h"
#include "codec/addr.h"

#include <strings.h>

#define TOKEN_SIZE_MAX 255
#define WRITES (BR_HTTP_PUT | BR_HTTP_POST | BR_HTTP_DELETE)

enum { MAY_READ = 1, MAY_WRITE = 2 };

/* ------------------------------------------------------------------ tokens */

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

static struct bruit_bytes read_word(struct br_reader *line)
{
    while (br_reader_left(line) > 0 && is_blank(br_peek_u8(line)))
        (void)br_read_u8(line);
    struct bruit_bytes rest = br_reader_rest(line);
    size_t size = 0;
    while (size < rest.size && !is_blank(rest.data[size]))
        size++;
    return br_read_bytes(line, size);
}

/* Appends the line's token as: rights, size, bytes. Returns false if the line is invalid. */
static bool parse_token_line(struct br_blob *tokens, struct bruit_bytes text)
{
    struct br_reader line;
    br_reader_init(&line, text);
    struct bruit_bytes token = read_word(&line);
    if (token.size == 0 || token.data[0] == '#')
        return true;
    bool is_read = br_bytes_equal(token, br_bytes_string("read"));
    if (is_read || br_bytes_equal(token, br_bytes_string("write")))
        token = read_word(&line);
    else if (token.size > 5 && (memcmp(token.data, "read=", 5) == 0 || memcmp(token.data, "read:", 5) == 0))
        return false; /* a mistyped read token must not become a write token */
    struct bruit_bytes more = read_word(&line);
    if (token.size == 0 || token.size > TOKEN_SIZE_MAX || token.data[0] == '#' ||
        (more.size > 0 && more.data[0] != '#'))
        return false;
    for (size_t i = 0; i < token.size; i++)
        if (token.data[i] < ' ' || token.data[i] > '~')
            return false;
    uint8_t head[] = {is_read ? MAY_READ : MAY_READ | MAY_WRITE, (uint8_t)token.size};
    br_blob_add(tokens, br_bytes(head, sizeof head));
    br_blob_add(tokens, token);
    return true;
}

/* Takes a line from the reader. It may end with LF, CR LF or CR. */
static struct bruit_bytes read_token_line(struct br_reader *text)
{
    struct bruit_bytes rest = br_reader_rest(text);
    size_t size = 0;
    while (size < rest.size && rest.data[size] != '\r' && rest.data[size] != '\n')
        size++;
    struct bruit_bytes line = br_read_bytes(text, size);
    if (br_reader_left(text) > 0 && br_read_u8(text) == '\r' && br_reader_left(text) > 0 &&
        br_peek_u8(text) == '\n')
        (void)br_read_u8(text);
    return line;
}

int br_http_tokens_parse(struct br_blob *tokens, struct bruit_bytes text, char why[BR_WHY_MAX])
{
    BR_ASSERT(tokens->size == 0);
    struct br_reader lines;
    br_reader_init(&lines, text);
    if (text.size >= 2 && (memcmp(text.data, "\xff\xfe", 2) == 0 || memcmp(text.data, "\xfe\xff", 2) == 0))
        return br_why(why, BRUIT_EINVAL, "it is UTF-16: save it as UTF-8");
    if (text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
        (void)br_read_bytes(&lines, 3);
    for (size_t number = 1; br_reader_left(&lines) > 0; number++) {
        if (!parse_token_line(tokens, read_token_line(&lines)))
            return br_why(
                why, BRUIT_EINVAL,
                "line %zu must be 'read TOKEN' or 'write TOKEN', with up to %d ASCII characters and no "
                "blank in TOKEN",
                number, TOKEN_SIZE_MAX);
    }
    if (tokens->failed)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    if (tokens->size == 0)
        return br_why(why, BRUIT_EINVAL,
                      "it has no token: add a line 'write TOKEN'; `bruit keygen` makes a good one");
    return 0;
}

/* The rights of a token, found in a time that does not reveal how much of it was right. */
static unsigned rights_of_token(const struct br_blob *tokens, const char *offered)
{
    size_t offered_size = offered == NULL ? 0 : strlen(offered);
    unsigned rights = 0;
    struct br_reader known;
    br_reader_init(&known, br_blob_bytes(tokens));
    while (offered_size > 0 && br_reader_left(&known) > 0) {
        uint8_t granted = br_read_u8(&known);
        struct bruit_bytes token = br_read_bytes(&known, br_read_u8(&known));
        size_t difference = token.size ^ offered_size;
        for (size_t i = 0; i < token.size; i++)
            difference |= (size_t)(token.data[i] ^ (uint8_t)offered[i % offered_size]);
        rights |= difference == 0 ? granted : 0;
    }
    BR_ASSERT(!known.failed);
    return rights;
}

/* The rights of a bearer token, or of the password in basic authorization. */
static unsigned rights_of_authorization(const struct br_blob *tokens, const char *header)
{
    char pair[2 * TOKEN_SIZE_MAX], why[BR_WHY_MAX];
    size_t size = sizeof pair - 1;
    if (header == NULL)
        return 0;
    const char *value = header + strcspn(header, " ");
    value += strspn(value, " ");
    if (strncasecmp(header, "Bearer ", 7) == 0)
        return rights_of_token(tokens, value);
    if (strncasecmp(header, "Basic ", 6) != 0 || br_base64_decode(value, (uint8_t *)pair, &size, why) != 0)
        return 0;
    pair[size] = 0;
    const char *colon = strchr(pair, ':');
    return colon == NULL ? 0 : rights_of_token(tokens, colon + 1);
}

static unsigned rights_of_attempt(const struct br_blob *tokens, const struct br_http_attempt *attempt)
{
    return rights_of_token(tokens, attempt->token_header) | rights_of_token(tokens, attempt->token_param) |
           rights_of_authorization(tokens, attempt->authorization);
}

static const char *check_token(const struct br_blob *tokens, const struct br_http_attempt *attempt)
{
    unsigned rights = rights_of_attempt(tokens, attempt);
    if (rights == 0)
        return "Permission denied: send a token that is in -http-token-file, as X-Consul-Token or as a bearer token";
    if ((attempt->method & WRITES) != 0 && (rights & MAY_WRITE) == 0)
        return "Permission denied: this token may only read: send a write token";
    return NULL;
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
    if (attempt->is_tls || is_trusted_host(guard, attempt->host) ||
        (guard->is_open && !is_from_browser(attempt)))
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

static bool may_write_from(const struct br_http_guard *guard, const struct bruit_addr *peer)
{
    struct bruit_addr addr = br_addr_unmapped(peer);
    for (size_t i = 0; i < guard->writer_count; i++)
        if (br_network_has(br_bytes_string(guard->writers[i]), &addr) == 1)
            return true;
    return guard->writer_count == 0;
}

struct br_http_refusal br_http_guard_check(const struct br_http_guard *guard,
                                           const struct br_http_attempt *attempt)
{
    const char *reason = NULL;
    BR_ASSERT(!attempt->is_public || (attempt->method & WRITES) == 0);
    if (!attempt->is_public && is_from_foreign_page(attempt))
        reason = "Permission denied: the request comes from a page of another origin";
    else if ((attempt->method & WRITES) != 0 && !may_write_from(guard, &attempt->peer))
        reason = "Access is restricted: this agent takes no writes from your address";
    else if (guard->tokens.size > 0)
        reason = attempt->is_public ? NULL : check_token(&guard->tokens, attempt);
    else if (!br_network_is_loopback(&attempt->peer) && !guard->is_open && !attempt->is_certified)
        reason = "Permission denied: without -http-token-file, this agent serves only clients on loopback";
    else
        reason = check_host(guard, attempt);
    if (reason == NULL && could_be_form(attempt) && (!attempt->takes_any_type || is_from_browser(attempt)))
        return (struct br_http_refusal){
            415, "POST needs the Content-Type application/json or application/octet-stream"};
    return (struct br_http_refusal){reason == NULL ? 0 : 403, reason};
}

/* A health check comes from loopback, but any admitted host can define its request and read its output. */
bool br_http_guard_trusts(const struct br_http_guard *guard, const struct br_http_attempt *attempt)
{
    return guard->tokens.size > 0 ? (rights_of_attempt(&guard->tokens, attempt) & MAY_WRITE) != 0
                                  : br_network_is_loopback(&attempt->peer) && !attempt->is_from_check;
}

/* Finds the budget of an address. A new address replaces the one that has used least. */
static struct br_token_bucket *find_budget(struct br_http_guard *guard, const struct bruit_addr *addr,
                                           bruit_time now)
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
    if (!is_write && (is_probe || br_network_is_loopback(&attempt->peer)))
        return true;
    struct br_token_bucket *budget = find_budget(guard, &attempt->peer, now);
    if (budget->level <= 0)
        return false;
    br_token_bucket_take(budget, is_write ? BR_HTTP_WRITE_COST : 1);
    return true;
}
