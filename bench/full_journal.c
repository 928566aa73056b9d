/*
 * Fills each share of a history.db, for journal.py: `full_journal FOLDER`. Requests cannot fill those of members or of
 * the agent's starts. The entries are short, because a question takes longest among many.
 */
#include "agent/common/host.h"
#include "agent/history/file.h"

#include <stdio.h>

#define T(text) br_bytes_string(text)

static struct br_history_entry make_entry(size_t share, const char *name)
{
    struct br_history_entry entry = {.kind = br_history_share_rules[share].kind, .by = T("a")};
    bool is_delete = share == BR_HISTORY_DELETES || share == BR_HISTORY_REQUEST;
    switch (entry.kind) {
    case BR_HISTORY_KEY: entry.action = T(is_delete ? "deleted" : "written"), entry.key = T(name); break;
    case BR_HISTORY_REQUEST: entry.action = T(is_delete ? "kv-delete" : "kv-put"), entry.key = T(name); break;
    case BR_HISTORY_SERVICE: entry.action = T("registered"), entry.service = T("web"), entry.instance = T(name); break;
    case BR_HISTORY_AGENT: entry.action = T("started"); break;
    default: entry.action = T("changed"), entry.member = T("b"), entry.detail = T(name); break;
    }
    return entry;
}

int main(int argc, char **argv)
{
    struct br_history_batch batch = {.since_ms = br_wall_ms() - 86400000};
    struct br_history_summary summary;
    uint8_t buffer[BR_HISTORY_BLOCK_MAX];
    char name[32], why[BR_WHY_MAX] = "usage: full_journal FOLDER";
    for (unsigned i = 0; i < 256000; i++) {
        for (size_t share = 0; share < BR_HISTORY_SHARES; share++) {
            /* Shares differ in size. These steps let all of them span about the same time. */
            uint64_t kib = br_history_share_rules[share].disk_kib;
            if ((i + 1) * kib / 8192 == i * kib / 8192)
                continue;
            (void)snprintf(name, sizeof name, "flood/%u", i);
            struct br_history_entry entry = make_entry(share, name);
            /* The agent's entries match every name. They are the oldest, or a question could stop at them. */
            entry.time_ms = batch.since_ms + i + (share == BR_HISTORY_AGENT ? 0 : 3600000);
            entry.id = entry.time_ms * 1000 + share;
            br_blob_add(&batch.shares[share].records, br_history_encode(&entry, buffer));
        }
    }
    bool is_written = argc == 2 && br_history_file_write(argv[1], &batch, &summary, why);
    for (size_t share = 0; share < BR_HISTORY_SHARES; share++)
        br_blob_release(&batch.shares[share].records);
    if (!is_written)
        (void)fprintf(stderr, "%s\n", why);
    return !is_written;
}
