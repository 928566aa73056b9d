/* Reads and writes the lines of a snapshot. snapshot.h describes the format. */
#ifndef BR_AGENT_DISK_LINES_H
#define BR_AGENT_DISK_LINES_H

#include "agent/disk/journal.h"
#include "agent/disk/known.h"
#include "agent/disk/snapshot.h"
#include "text/blob.h"

/* What the lines of a file add up to. */
struct br_snapshot_content {
    struct br_known known;
    struct br_snapshot_clocks clocks;
    bool rejoins;  /* a leave forgets nothing */
    bool has_left; /* since the file was read */
};

/* Adds the lines of `file` to `content`, logs those that it cannot use, and notes a cut last line. 0 or an errno. */
int br_lines_read(struct br_snapshot_content *content, struct br_journal *file, struct br_log *log);

/* These append to `out`. `failed_at_s` is 0 for a member that is alive. */
void br_lines_add_member(struct br_blob *out, struct bruit_bytes name, const char *addr, uint64_t failed_at_s);
void br_lines_add_not_alive(struct br_blob *out, struct bruit_bytes name);
void br_lines_add_fate(struct br_blob *out, const struct br_known_member *member);
void br_lines_add_zone(struct br_blob *out, const struct br_known_member *member);
/* The line "#WORD: NUMBER NAME". */
void br_lines_add_detail(struct br_blob *out, const struct br_known_member *member, const char *word, uint64_t number);
void br_lines_add_everything(struct br_blob *out, const struct br_snapshot_content *content);

static inline bool br_fate_equal(struct br_fate a, struct br_fate b)
{
    return a.cause == b.cause && a.evidence == b.evidence && a.is_discounted == b.is_discounted && a.is_own == b.is_own;
}

#endif
