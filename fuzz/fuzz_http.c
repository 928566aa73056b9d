/*
 * What the agent parses itself of an HTTP request. The lines of the input are: the target, Host, Origin,
 * Sec-Fetch-Site, Content-Type, X-Consul-Token and Authorization. The rest is a token file.
 */
#include "fuzz.h"

#include "agent/common/text.h"
#include "agent/http/guard.h"
#include "agent/http/target.h"
#include "text/value.h"
#include "base/check.h"
#include "codec/addr.h"
#include "text/flags.h"

#include <stdlib.h>

enum { TARGET, HOST, ORIGIN, FETCH_SITE, CONTENT_TYPE, TOKEN, AUTHORIZATION, LINE_COUNT };

static void read_params(struct br_blob *target)
{
    struct br_blob copy = BR_BLOB_EMPTY;
    uint64_t number;
    bruit_time wait;
    bool flag;
    br_blob_trim(target); /* so that the sanitizer sees its end */
    for (const char *value = NULL; (value = br_http_target_param(target, "x", value)) != NULL;) {
        (void)br_number_parse(value, &number);
        (void)br_switch_parse(value, &flag);
        (void)br_duration_parse_signed(&wait, value, (char[BR_WHY_MAX]){0});
    }
    br_http_target_copy(target, "x|token", &copy);
    BR_ASSERT(br_http_target_param(&copy, "token", NULL) == NULL);
    BR_ASSERT((br_http_target_param(&copy, "tag", NULL) == NULL) ==
              (br_http_target_param(target, "tag", NULL) == NULL));
    br_blob_release(&copy);
}

static void check_rights(struct br_http_attempt attempt, struct bruit_bytes token_file)
{
    struct br_access access = {.log = NULL};
    struct br_http_guard guard = {.access = &access, .hosts = (const char *[]){"proxy.example"}, .host_count = 1};
    char why[BR_WHY_MAX];
    (void)br_addr_parse_ip(&attempt.peer, "127.0.0.1");
    (void)br_http_guard_check(&guard, &attempt);
    (void)br_addr_parse_ip(&attempt.peer, "192.0.2.1");
    BR_ASSERT(br_http_guard_check(&guard, &attempt).status == 403);
    if (br_tokens_parse(&access.tokens, token_file, false, why) == 0) {
        (void)br_http_guard_check(&guard, &attempt);
        attempt.token_header = attempt.token_param = attempt.authorization = "";
        BR_ASSERT(br_http_guard_check(&guard, &attempt).status == 403);
    }
    br_tokens_release(&access.tokens);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *lines[LINE_COUNT] = {NULL};
    struct br_blob target = BR_BLOB_EMPTY;
    const uint8_t *end;
    for (size_t i = 0; i < LINE_COUNT && size > 0 && (end = memchr(data, '\n', size)) != NULL; i++) {
        lines[i] = end == data ? NULL : strndup((const char *)data, (size_t)(end - data));
        size -= (size_t)(end - data) + 1;
        data = end + 1;
    }
    if (lines[TARGET] != NULL && br_http_target_parse(&target, lines[TARGET]))
        read_params(&target);
    struct br_http_attempt attempt = {.method = BR_HTTP_POST,
                                      .host = lines[HOST],
                                      .origin = lines[ORIGIN],
                                      .fetch_site = lines[FETCH_SITE],
                                      .content_type = lines[CONTENT_TYPE],
                                      .token_header = lines[TOKEN],
                                      .token_param = br_http_target_param(&target, "token", NULL),
                                      .authorization = lines[AUTHORIZATION]};
    check_rights(attempt, br_bytes(data, size));
    br_blob_release(&target);
    for (size_t i = 0; i < LINE_COUNT; i++)
        free(lines[i]);
    return 0;
}
