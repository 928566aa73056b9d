/*
 * The result of an external check from a hostile member. The input is the value without its version and its hash, so
 * that the decoder gets past them. Whatever it accepts goes through the rule, and must then survive the codec.
 * The input also serves as the target of a definition.
 */
#include "fuzz.h"

#include "agent/external/rule.h"

#include <stdio.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t value[2 * BR_RESULT_SIZE_MAX], bytes[BR_RESULT_SIZE_MAX];
    struct br_result result, again;
    struct br_writer w;
    (void)snprintf((char *)value, sizeof value, "{\"HTTP\":\"%.*s", (int)size, size > 0 ? (const char *)data : "");
    (void)br_result_hash_target((const char *)value);
    (void)br_result_decode(br_bytes(data, size), "", &result);
    br_writer_init(&w, value, sizeof value);
    br_write_u8(&w, 1);
    br_write_u64(&w, result.target);
    br_write_bytes(&w, br_bytes(data, size));
    if (w.failed || !br_result_decode(br_writer_bytes(&w), "", &result))
        return 0;
    struct br_candidates candidates = {.count = 1 + size % BRUIT_OWNERS_MAX};
    for (size_t i = 0; i < candidates.count; i++)
        candidates.items[i] = (struct br_candidate){.agent = i, .is_suspect = data[i % size] == 2};
    for (size_t i = 0; i < candidates.count; i++)
        (void)br_external_rule(&result, &candidates, i, (enum br_outcome)(data[i % size] % (BR_OUTCOME_UNREACHED + 1)));
    br_writer_init(&w, bytes, sizeof bytes);
    br_result_encode(&w, &result);
    BR_ASSERT(!w.failed && br_result_decode(br_writer_bytes(&w), "", &again));
    BR_ASSERT(again.verdict == result.verdict && again.report_count == result.report_count);
    return 0;
}
