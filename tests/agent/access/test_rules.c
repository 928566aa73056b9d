/*
 * Walks all commands and all routes of a running agent with tokens that have scopes. Whatever the lists here do not
 * name must be refused, so a new command or route admits no team until somebody has thought about it.
 *
 * No request names a key or a topic of the tokens. tests/discovery/test_tokens.py does that, and has real services.
 */
#include "agent/rpc/lab.h"

#include "agent/http/feature.h"
#include "agent/http/server.h"

#define FILE_TEXT                                  \
    "write keys key:own/ topic:own.\n"             \
    "write team key:own/ topic:own. service:own\n" \
    "read viewer key:own/ topic:own. service:*\n"  \
    "write stars key:* topic:* service:*\n"        \
    "write scraper metrics\n"                      \
    "read reader\n"

/* Each entry of these lists stands between bars. */
#define COMMANDS_OF_ANYBODY "|history|kv-confirm|members|members-filtered|readiness|stop|"
#define COMMANDS_OF_CATALOGUE "|maintenance-list|service-list|service-local|service-show|"
#define COMMANDS_OF_SERVICES \
    "|service-register|service-wrap|service-process|check-update|maintenance-set|maintenance-end|"
#define COMMANDS_READING_DATA "|counter-get|counter-list|kv-get|kv-list|kv-watch|topic-list|topic-subscribe|"
#define COMMANDS_WRITING_DATA "|counter-add|counter-reset|kv-put|kv-delete|topic-publish|"
#define COMMANDS_READING_ALL                                                                                         \
    "|agg-ask|agg-checksum|agg-list|agg-size|agg-top|get-coordinate|heartbeat|heartbeat-state|kv-stat|monitor|owner" \
    "|owner-shares|stats|stream|tls-note-bytes|tls-notes|token-records|why|history-token|"

#define ROUTES_OF_ANYBODY                                                                            \
    "|GET /v1/agent/members|GET /v1/agent/self|GET /v1/agent/version|GET /v1/bruit/members"          \
    "|GET /v1/catalog/datacenters|GET /v1/status/leader|GET /v1/status/peers|GET /v1/bruit/releases" \
    "|GET /v1/bruit/token|GET /v1/bruit/history|"
#define ROUTES_OF_CATALOGUE                                                                                  \
    "|GET /v1/catalog/services|GET /v1/catalog/service/*|GET /v1/catalog/nodes|GET /v1/catalog/node/*"       \
    "|GET /v1/catalog/node-services/*|GET /v1/catalog/connect/*|GET /v1/health/service/*"                    \
    "|GET /v1/health/checks/*|GET /v1/health/node/*|GET /v1/health/state/*|GET /v1/health/connect/*"         \
    "|GET /v1/bruit/maintenance"                                                                             \
    "|GET /v1/agent/services|GET /v1/agent/checks|GET /v1/agent/service/*|GET /v1/agent/health/service/id/*" \
    "|GET /v1/agent/health/service/name/*|GET /v1/bruit/external|GET /v1/query/*"                            \
    "|GET /v1/bruit/instances|GET /v1/bruit/local|"
#define ROUTES_OF_SERVICES                                                                                   \
    "|PUT /v1/agent/service/register|PUT /v1/agent/service/deregister/*|PUT /v1/agent/service/maintenance/*" \
    "|PUT /v1/agent/check/register|PUT /v1/agent/check/deregister/*|PUT /v1/agent/check/pass/*"              \
    "|PUT /v1/catalog/register|PUT /v1/catalog/deregister"                                                   \
    "|PUT /v1/bruit/maintenance|DELETE /v1/bruit/maintenance"                                                \
    "|PUT /v1/agent/check/warn/*|PUT /v1/agent/check/fail/*|PUT /v1/agent/check/update/*|"
#define ROUTES_OF_DATA                                                                                       \
    "|GET /v1/kv/*|PUT /v1/kv/*|DELETE /v1/kv/*|GET /v1/bruit/keys|GET /v1/bruit/key/*|GET /v1/bruit/topics" \
    "|GET /v1/bruit/folder|PUT /v1/bruit/key/*|DELETE /v1/bruit/key/*"                                       \
    "|GET /v1/bruit/counter/*|POST /v1/bruit/counter/*|DELETE /v1/bruit/counter/*|GET /v1/bruit/counters"    \
    "|GET /v1/bruit/topic/*|PUT /v1/bruit/topic/*|POST /v1/bruit/topic/*|"

static int setup_agent(void **state)
{
    static char flag[] = "-token-file=/tmp/bruit-tokens-XXXXXX";
    char *path = strchr(flag, '/');
    int fd = mkstemp(path);
    assert_int_equal(write(fd, FILE_TEXT, strlen(FILE_TEXT)), strlen(FILE_TEXT));
    (void)close(fd);
    setup(state);
    f.flags[0] = flag;
    f.flags[1] = "-http-addr=127.0.0.1:0";
    f.flags[2] = "-start-empty";
    start("");
    return unlink(path);
}

static bool is_listed(const char *entry, const char *list)
{
    char barred[100];
    (void)snprintf(barred, sizeof barred, "|%s|", entry);
    return strstr(list, barred) != NULL;
}

static void expect_verdict(const char *token, const char *entry, bool is_refused, bool should_pass)
{
    if (is_refused == should_pass)
        fail_msg("the token '%s' is %s for %s", token, is_refused ? "refused" : "admitted", entry);
}

/* A refusal comes at once, while an admitted request may wait for long. So only a refusal is waited for. */
static void try_command(const char *token, const struct br_rpc_command *row, const char *admitted)
{
    bool should_pass = is_listed(row->name, admitted);
    struct client client = open_client(0);
    struct br_blob request = BR_BLOB_EMPTY;
    char error[160] = "";
    uint64_t seq;
    handshake(&client);
    command(&client, "auth", 1, "AuthKey", token);
    expect_header(&client, 1, "");
    write_header(&request, row->name, 2);
    if (row->fields != NULL)
        br_pack_map(&request, NULL, 0);
    say(&client, br_blob_bytes(&request));
    receive(&client);
    if (!should_pass || has_object(&client))
        (void)take_header(&client, &seq, error);
    br_blob_release(&request);
    close_client(&client);
    expect_verdict(token, row->name, strncmp(error, BR_DENIED, strlen(BR_DENIED)) == 0, should_pass);
}

static void test_commands_admit_only_the_listed_scopes(void **state)
{
    /* Without an ID, `maintenance`, `service-deregister` and `service-unwrap` are about the node, and so refused. */
    static const char *const rows[][2] = {
        {"scraper", COMMANDS_OF_ANYBODY},
        {"keys", COMMANDS_OF_ANYBODY},
        {"viewer", COMMANDS_OF_ANYBODY COMMANDS_OF_CATALOGUE},
        {"team", COMMANDS_OF_ANYBODY COMMANDS_OF_CATALOGUE COMMANDS_OF_SERVICES},
        {"stars",
         COMMANDS_OF_ANYBODY COMMANDS_OF_CATALOGUE COMMANDS_OF_SERVICES COMMANDS_READING_DATA COMMANDS_WRITING_DATA},
        {"reader", COMMANDS_OF_ANYBODY COMMANDS_OF_CATALOGUE COMMANDS_READING_DATA COMMANDS_READING_ALL},
    };
    size_t count = 0;
    (void)state;
    for (const struct br_feature *const *feature = br_features; *feature != NULL; feature++)
        for (const struct br_rpc_command *row = (*feature)->commands; row != NULL && row->name != NULL; row++, count++)
            for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
                try_command(rows[i][0], row, rows[i][1]);
    assert_true(count > 50);
}

static void try_route(const char *token, const char *method, const char *pattern, const char *admitted)
{
    char entry[80];
    struct bruit_addr bound;
    struct br_blob request = BR_BLOB_EMPTY;
    struct client client = {.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    bool is_tls;
    assert_true(br_http_bound(br_agent_http(&f.agent), 0, &bound, &is_tls));
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(bound.port)};
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(client.fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(fcntl(client.fd, F_SETFL, O_NONBLOCK), 0);
    br_blob_printf(&request, "%s %.*s%s HTTP/1.0\r\nX-Consul-Token: %s\r\nContent-Type: application/json\r\n\r\n",
                   method, (int)strcspn(pattern, "*"), pattern, strchr(pattern, '*') != NULL ? "other" : "", token);
    say(&client, br_blob_bytes(&request));
    (void)snprintf(entry, sizeof entry, "%s %s", method, pattern);
    receive(&client);
    if (!is_listed(entry, admitted))
        await_bytes(&client, strlen("HTTP/1.1 403"));
    expect_verdict(token, entry, strstr(br_blob_string(&client.got), " 403 Forbidden\r\n") != NULL,
                   is_listed(entry, admitted));
    br_blob_release(&request);
    close_client(&client);
}

static void walk_route(const struct br_http_route *route, size_t *count)
{
    static const char *const methods[] = {"GET", "PUT", "POST", "DELETE", "HEAD"};
    static const char *const rows[][2] = {
        {"unknown", ""},
        {"scraper", ROUTES_OF_ANYBODY "|GET /metrics|HEAD /metrics|GET /v1/agent/metrics|"},
        {"keys", ROUTES_OF_ANYBODY},
        {"viewer", ROUTES_OF_ANYBODY ROUTES_OF_CATALOGUE},
        {"team", ROUTES_OF_ANYBODY ROUTES_OF_CATALOGUE ROUTES_OF_SERVICES},
        {"stars", ROUTES_OF_ANYBODY ROUTES_OF_CATALOGUE ROUTES_OF_SERVICES ROUTES_OF_DATA},
    };
    for (size_t m = 0; m < sizeof methods / sizeof methods[0]; m++) {
        if ((route->methods & 1u << m) == 0)
            continue;
        (*count)++;
        for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
            try_route(rows[i][0], methods[m], route->path, rows[i][1]);
        if (1u << m != BR_HTTP_GET && 1u << m != BR_HTTP_HEAD)
            try_route("reader", methods[m], route->path, "");
    }
}

static void test_routes_admit_only_the_listed_scopes(void **state)
{
    size_t count = 0;
    (void)state;
    for (const struct br_feature *const *feature = br_features; *feature != NULL; feature++) {
        for (const struct br_http_route *route = (*feature)->routes; route != NULL && route->path != NULL; route++) {
            if (route->is_public)
                assert_true(br_word_is_one_of(route->path, "/|/ui|/ui/*|/page/*|/v1/bruit/ready"));
            else
                walk_route(route, &count);
        }
    }
    assert_true(count > 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_commands_admit_only_the_listed_scopes),
                                       cmocka_unit_test(test_routes_admit_only_the_listed_scopes)};
    return cmocka_run_group_tests(tests, setup_agent, teardown);
}
