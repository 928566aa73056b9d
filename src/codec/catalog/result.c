/* The results of external checks as bytes; see result.h. */
#include "codec/catalog/result.h"

#include "base/check.h"
#include "base/siphash.h"
#include "codec/catalog/public_url.h"

#define RESULT_VERSION 1

uint64_t br_result_hash(struct bruit_bytes bytes)
{
    static const uint8_t result_key[16] = "external checks"; /* the same on all members, and no secret */
    return br_siphash13(result_key, bytes);
}

/*
 * The engine has no parser of JSON, and needs none here: agents print definitions without blanks, a quote in a text has
 * a backslash, and the value of a header is a list. So `key` matches only the field.
 */
static struct bruit_bytes find_target(const char *definition, const char *key)
{
    const char *start = definition;
    size_t size = 0, key_size = strlen(key);
    while ((start = strchr(start, '"')) != NULL && strncmp(start, key, key_size) != 0)
        start++;
    start = start != NULL ? start + key_size : "";
    while (start[size] != 0 && start[size] != '"')
        size += start[size] == '\\' && start[size + 1] != 0 ? 2 : 1;
    return br_bytes(start, size);
}

uint64_t br_result_hash_target(const char *definition)
{
    static const char *const keys[] = {"\"HTTP\":\"", "\"TCP\":\"", "\"GRPC\":\""};
    uint8_t hashes[sizeof keys / sizeof keys[0] * 24];
    struct br_writer w;
    br_writer_init(&w, hashes, sizeof hashes);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        struct br_public_url parts = br_url_find_public(find_target(definition, keys[i]));
        br_write_u64(&w, br_result_hash(parts.scheme));
        br_write_u64(&w, br_result_hash(parts.host));
        br_write_u64(&w, br_result_hash(parts.rest));
    }
    return br_result_hash(br_writer_bytes(&w));
}

void br_result_encode(struct br_writer *w, const struct br_result *result)
{
    BR_ASSERT(strlen(result->output) <= BR_RESULT_OUTPUT_MAX);
    BR_ASSERT(result->report_count <= BR_RESULT_REPORTS_MAX);
    br_write_u8(w, RESULT_VERSION);
    br_write_u64(w, result->target);
    br_write_u8(w, (uint8_t)result->verdict);
    br_write_u8(w, result->is_unrun);
    br_write_bytes(w, br_bytes(result->output, strlen(result->output) + 1));
    br_write_u8(w, (uint8_t)result->report_count);
    for (size_t i = 0; i < result->report_count; i++) {
        br_write_u64(w, result->reports[i].agent);
        br_write_u8(w, (uint8_t)result->reports[i].outcome);
        br_write_u8(w, result->reports[i].has_seen_pass);
    }
}

static bool read_result(struct br_reader *r, struct br_result *out)
{
    bool is_valid = br_read_u8(r) == RESULT_VERSION && br_read_u64(r) == out->target;
    uint8_t verdict = br_read_u8(r);
    out->verdict = (enum br_result_verdict)verdict;
    out->is_unrun = br_read_u8(r) & 1;
    out->output = (const char *)br_reader_rest(r).data;
    for (size_t size = 0; is_valid && br_read_u8(r) != 0;)
        is_valid = ++size <= BR_RESULT_OUTPUT_MAX;
    out->report_count = br_read_u8(r);
    is_valid = is_valid && verdict <= BR_RESULT_NONE && out->report_count <= BR_RESULT_REPORTS_MAX;
    for (size_t i = 0; is_valid && i < out->report_count; i++) {
        out->reports[i].agent = br_read_u64(r);
        uint8_t outcome = br_read_u8(r);
        out->reports[i].outcome = (enum br_outcome)outcome;
        out->reports[i].has_seen_pass = br_read_u8(r) & 1;
        is_valid = outcome <= BR_OUTCOME_UNREACHED;
    }
    return is_valid && !r->failed;
}

bool br_result_decode(struct bruit_bytes value, const char *definition, struct br_result *out)
{
    struct br_reader r;
    br_reader_init(&r, value);
    out->target = br_result_hash_target(definition);
    if (read_result(&r, out))
        return true;
    *out = (struct br_result){.target = out->target, .verdict = BR_RESULT_NONE, .output = ""};
    return false;
}

void br_result_apply(struct bruit_bytes value, struct br_external_check *check)
{
    struct br_result result;
    if (!br_result_decode(value, check->definition.address, &result))
        return;
    if (result.verdict != BR_RESULT_NONE)
        check->check.health = (enum bruit_health)result.verdict;
    if (result.output[0] != 0)
        check->check.output = result.output;
}
