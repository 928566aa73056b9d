/* Checks the key-value store, which also compares the wall clocks of the members. */
#include "agent/doctor/diagnosis.h"

#define HOUR_SECONDS UINT64_C(3600)
#define DAY_SECONDS (24 * HOUR_SECONDS)
/* As in the log of the store, and in the shipped alert. */
#define FILLING_PERCENT 80

/* Nobody can list hidden keys, so the finding's advice to delete keys would not be enough. */
static void describe_hidden_keys(struct br_blob *out, struct br_reply stat)
{
    struct bruit_bytes owner = br_reply_text(stat, "failed_owner");
    if (owner.size > 0)
        br_blob_printf(out,
                       "; hidden keys of failed members take %llu bytes in %llu keys: free them with "
                       "`bruit force-leave` for each member, such as %.*s",
                       (unsigned long long)br_reply_uint(stat, "failed_bytes"),
                       (unsigned long long)br_reply_uint(stat, "failed_keys"), BR_PRINT_BYTES(owner));
}

/* Adds findings for stores that refuse writes: the agent's own, and that of another member. */
static void find_full_stores(struct br_diagnosis *diagnosis, struct br_reply stat)
{
    struct bruit_bytes own_limit = br_reply_text(stat, "limit");
    struct bruit_bytes member = br_reply_text(stat, "full_member"), limit = br_reply_text(stat, "full_limit");
    struct br_blob text = BR_BLOB_EMPTY;
    describe_hidden_keys(&text, stat);
    const char *hidden = br_blob_string(&text);
    if (own_limit.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_STORE_FULL, "%.*s (%.*s%s)", BR_PRINT_BYTES(diagnosis->self->name),
                         BR_PRINT_BYTES(own_limit), hidden);
    else if (br_reply_uint(stat, "percent_used") >= FILLING_PERCENT)
        br_diagnosis_add(diagnosis, BR_FAULT_STORE_FILLING, "%.*s (%u %%%s)", BR_PRINT_BYTES(diagnosis->self->name),
                         (unsigned)br_reply_uint(stat, "percent_used"), hidden);
    if (member.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_STORE_FULL, "%.*s (%.*s%s)", BR_PRINT_BYTES(member), BR_PRINT_BYTES(limit),
                         own_limit.size > 0 ? "" : hidden);
    br_blob_release(&text);
}

/* Adds a finding for a member whose clock is far from the agent's. Nobody knows which of the two is right. */
static void find_wrong_clock(struct br_diagnosis *diagnosis, struct br_reply stat)
{
    struct bruit_bytes member = br_reply_text(stat, "clock_member");
    uint64_t seconds = br_reply_uint(stat, "clock_seconds");
    bool in_days = seconds >= 2 * DAY_SECONDS;
    if (member.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_CLOCK, "%.*s (%.0f %s %s this agent)", BR_PRINT_BYTES(member),
                         (double)seconds / (double)(in_days ? DAY_SECONDS : HOUR_SECONDS), in_days ? "days" : "h",
                         br_reply_is(stat, "clock_direction", "ahead") ? "ahead of" : "behind");
}

bool br_store_is_fetching(struct br_reply stat)
{
    return br_reply_is(stat, "sync", "behind") && br_reply_is(stat, "complete", "yes") &&
           br_reply_text(stat, "full_member").size == 0;
}

void br_diagnose_store(struct br_diagnosis *diagnosis, struct br_reply stat)
{
    BR_ASSERT(diagnosis->self != NULL);
    if (br_reply_is(stat, "store", "failed"))
        br_diagnosis_add_peer(diagnosis, BR_FAULT_DISK, diagnosis->self);
    if (br_reply_uint(stat, "forks") > 0)
        br_diagnosis_add_peer(diagnosis, BR_FAULT_FORK, diagnosis->self);
    if (br_reply_is(stat, "seeds", "silent") && br_store_is_fetching(stat))
        br_diagnosis_add_peer(diagnosis, BR_FAULT_STORE_BEHIND, diagnosis->self);
    else if (br_reply_is(stat, "seeds", "silent") && diagnosis->findings[BR_FAULT_ALONE].count == 0)
        br_diagnosis_add_peer(diagnosis, BR_FAULT_UNSYNCED, diagnosis->self);
    struct bruit_bytes obstacle = br_reply_text(stat, "held_back");
    if (obstacle.size > 0 && diagnosis->findings[BR_FAULT_ALONE].count == 0) /* that has named the cause */
        br_diagnosis_add(diagnosis, BR_FAULT_HELD_BACK, "%.*s", BR_PRINT_BYTES(obstacle));
    find_full_stores(diagnosis, stat);
    struct bruit_bytes unpublished = br_reply_text(stat, "unpublished");
    if (unpublished.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_UNPUBLISHED, "%.*s", BR_PRINT_BYTES(unpublished));
    find_wrong_clock(diagnosis, stat);
}
