/* The input is a token file. Whatever it grants must stand in it, and a token with scopes is no administrator. */
#include "fuzz.h"

#include "agent/access/rights.h"
#include "base/check.h"

/* Each decision looks at all grants of its token. */
#define SEARCHES_MAX 32

static void check_grant(const struct br_token *token, const struct br_grant *grant)
{
    static const enum br_right rights[][2] = {[BR_SCOPE_NONE] = {BR_READ_ALL, BR_WRITE_ALL},
                                              [BR_SCOPE_KEY] = {BR_READ_KEY, BR_WRITE_KEY},
                                              [BR_SCOPE_TOPIC] = {BR_READ_TOPIC, BR_WRITE_TOPIC},
                                              [BR_SCOPE_SERVICE] = {BR_READ_SERVICES, BR_WRITE_SERVICE},
                                              [BR_SCOPE_METRICS] = {BR_READ_METRICS, BR_READ_METRICS}};
    char why[BR_WHY_MAX];
    BR_ASSERT(grant->secret.size == 0 || br_bytes_equal(grant->secret, token->secret));
    BR_ASSERT(br_token_allows(token, rights[grant->kind][0], grant->scope, why));
    BR_ASSERT(!grant->may_write || br_token_allows(token, rights[grant->kind][1], grant->scope, why));
}

static void check_token(const struct br_token *token)
{
    char why[BR_WHY_MAX];
    bool is_admin = false;
    BR_ASSERT(token->secret.size <= BR_TOKEN_SIZE_MAX);
    for (size_t i = 0; i < token->grant_count; i++) {
        is_admin |= token->grants[i].kind == BR_SCOPE_NONE && token->grants[i].may_write;
        if (i < SEARCHES_MAX)
            check_grant(token, &token->grants[i]);
    }
    BR_ASSERT(br_token_allows(token, BR_WRITE_ALL, br_bytes(NULL, 0), why) == is_admin);
    BR_ASSERT(br_token_allows(token, BR_WRITE_KEY, br_bytes_text(BR_RESERVED_KEY_PREFIX "a"), why) == is_admin);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct br_tokens tokens = {.count = 0}, strict = {.count = 0};
    char why[BR_WHY_MAX];
    int error = br_tokens_parse(&tokens, br_bytes(data, size), false, why);
    BR_ASSERT((error == 0) == (tokens.count > 0));
    if (br_tokens_parse(&strict, br_bytes(data, size), true, why) == 0)
        BR_ASSERT(strict.count == tokens.count);
    for (size_t i = 0; i < tokens.count; i++) {
        check_token(&tokens.items[i]);
        BR_ASSERT(br_tokens_find_hash(&tokens, &tokens.items[i].hash) == &tokens.items[i]);
        struct br_sha256 hash = br_sha256_of(tokens.items[i].secret);
        if (tokens.items[i].secret.size > 0)
            BR_ASSERT(br_tokens_find_hash(&tokens, &hash) == &tokens.items[i]);
    }
    br_tokens_release(&tokens);
    br_tokens_release(&strict);
    return 0;
}
