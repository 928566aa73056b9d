/* A block of history.db. Its checksum keeps no program from forging it. A search writes sentences of what it finds. */
#include "fuzz.h"

#include "agent/access/rights.h"
#include "agent/history/search.h"
#include "agent/history/sentence.h"
#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct br_history_shares shares;
    struct br_history_query query = {.shares = 1, .limit = 3, .after = size % 2, .name = "web", .name_size = size % 4};
    struct br_blob sentence = BR_BLOB_EMPTY;
    br_history_shares_init(&shares, BR_HISTORY_ID_END, 1);
    struct br_history_search *search = br_history_search_new(&query, &br_token_unasked, &shares);
    BR_ASSERT(search != NULL);
    (void)br_history_search_block(search, BR_HISTORY_MEMBER, br_bytes(data, size)); /* the only block */
    br_history_search_end(search);
    BR_ASSERT(search->count <= query.limit);
    for (size_t i = 0; i < search->count; i++) {
        struct br_history_entry entry = br_history_search_entry(search, i);
        br_history_sentence(&entry, &sentence);
    }
    br_blob_release(&sentence);
    br_history_search_free(search);
    br_history_shares_fini(&shares);
    return 0;
}
