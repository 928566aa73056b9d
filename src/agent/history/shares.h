/*
 * The newest entries of the journal, in memory.
 *
 * Each share drops only its own oldest entries, so neither a flood of writes nor flapping checks can push out a failure
 * or a delete. The changes of one subject in quick succession become one entry, a sum. Each further change replaces the
 * sum by an entry with a new ID, so readers and the disk always have the latest state, and no timer must close a sum.
 */
#ifndef BR_AGENT_HISTORY_SHARES_H
#define BR_AGENT_HISTORY_SHARES_H

#include "agent/history/record.h"
#include "base/list.h"

/* The numbers are on disk. The first shares are those of the kinds; these take some entries of a kind. */
enum { BR_HISTORY_DELETES = BR_HISTORY_KINDS, BR_HISTORY_WRITE_REQUESTS, BR_HISTORY_FLAPS, BR_HISTORY_SHARES };

struct br_history_share_rule {
    const char *name;
    enum br_history_kind kind;
    uint32_t memory_kib, disk_kib;
};

extern const struct br_history_share_rule br_history_share_rules[BR_HISTORY_SHARES];

/* What a share has dropped. It has every entry after `until_ms`. */
struct br_history_loss {
    uint64_t until_ms, count;
};

static inline void br_history_add_loss(struct br_history_loss *sum, struct br_history_loss loss)
{
    sum->until_ms = loss.until_ms > sum->until_ms ? loss.until_ms : sum->until_ms;
    sum->count += loss.count;
}

struct br_history_item {
    struct br_list link;
    struct br_history_item *next_in_bucket;
    uint64_t subject; /* a hash */
    uint16_t size;
    uint8_t rank; /* 1 to 5: the subject's first to fifth single entry; 6: its sum; 0: the item is in no bucket */
    uint8_t record[];
};

#define BR_HISTORY_ITEM_OF(pointer) BR_LIST_OF(pointer, struct br_history_item, link)
#define BR_HISTORY_NO_ID UINT64_MAX

/* When a subject last changed. Both numbers are cut: a wrong match only begins a sum early. */
struct br_history_trace {
    uint32_t subject, seconds;
};

struct br_history_share {
    struct br_list items; /* by rising IDs */
    size_t size;          /* of their allocations */
    uint64_t first_id;    /* each entry from this ID on is here; the disk has the earlier ones */
    uint64_t changed_id;  /* from this ID on, the disk differs and no job is writing it; or BR_HISTORY_NO_ID */
    uint64_t writing_id;  /* from this ID on, a job is writing; or BR_HISTORY_NO_ID */
    struct br_history_loss dropped; /* from memory */
    struct br_history_loss unsaved; /* those of them that the disk never got, until the disk has noted that */
};

struct br_history_shares {
    struct br_history_share each[BR_HISTORY_SHARES];
    struct br_history_item **buckets; /* the latest item of each subject; NULL until there is one */
    struct br_history_trace *traces;  /* of subjects whose latest item was dropped; NULL until there is one */
    uint64_t last_id, last_ms, salt;
    bool awaits_disk; /* a share may exceed its size while the disk lacks its entries, and for its sums */
};

/* IDs continue after `last_id`, or after `now_ms` in microseconds, so they rise over a restart without a disk too. */
void br_history_shares_init(struct br_history_shares *shares, uint64_t last_id, uint64_t now_ms);
void br_history_shares_fini(struct br_history_shares *shares);

/* The entry must have its time. Returns whether its share has grown so much that the disk should not wait. */
bool br_history_shares_add(struct br_history_shares *shares, const struct br_history_entry *entry);

/* Drops what exceeds the shares, after a change of `awaits_disk` or of a `writing_id`. */
void br_history_shares_trim(struct br_history_shares *shares);

/* The link of the first item with at least this ID, or the head of the list. It searches from the end. */
const struct br_list *br_history_share_from(const struct br_history_share *share, uint64_t id);

static inline struct bruit_bytes br_history_record_at(const struct br_list *link)
{
    const struct br_history_item *item = BR_HISTORY_ITEM_OF(link);
    return br_bytes(item->record, item->size);
}

#endif
