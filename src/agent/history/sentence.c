/* Entries as sentences; see sentence.h. */
#include "agent/history/sentence.h"

void br_history_sentence(const struct br_history_entry *entry, struct br_blob *out)
{
    struct bruit_bytes name = entry->key.size > 0 ? entry->key : entry->member;
    br_blob_printf(out, "%.*s %.*s%s%.*s", BR_PRINT_BYTES(name), BR_PRINT_BYTES(entry->action),
                   entry->detail.size > 0 ? ": " : "", BR_PRINT_BYTES(entry->detail));
}
