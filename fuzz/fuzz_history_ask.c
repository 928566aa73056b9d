/* The question for a token and its answer, as other members send them. The input serves as both. */
#include "fuzz.h"

#include "agent/access/rights.h"
#include "agent/history/ask.h"
#include "base/check.h"

#define NOW_MS UINT64_C(1800000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bruit_bytes self = br_bytes_text("a");
    struct br_blob finding = BR_BLOB_EMPTY, answer = BR_BLOB_EMPTY;
    struct br_history_shares shares;
    struct br_history_query query;
    br_history_shares_init(&shares, 0, 1);
    struct br_history_entry entry = {.kind = BR_HISTORY_KEY, .action = br_bytes_text("written")};
    entry.key = entry.by = entry.token = entry.client = self;
    for (uint64_t i = 0; i < 8; i++) {
        entry.time_ms = entry.written_ms = NOW_MS + i;
        (void)br_history_shares_add(&shares, &entry); /* there is no disk to hurry */
    }
    if (br_history_read_question(br_bytes(data, size), &query)) {
        struct br_history_search *search = br_history_search_new(&query, &br_token_unasked, &shares);
        BR_ASSERT(search != NULL && query.since_ms <= query.until_ms);
        br_history_write_finding(search, self, &finding);
        br_history_read_finding(br_blob_bytes(&finding), self, &answer);
        br_history_search_free(search);
    }
    br_history_read_finding(br_bytes(data, size), self, &answer);
    BR_ASSERT(answer.size > 0);
    br_blob_release(&finding);
    br_blob_release(&answer);
    br_history_shares_fini(&shares);
    return 0;
}
