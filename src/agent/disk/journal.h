/* A text file to which lines are appended, and which is sometimes rewritten shorter. All functions block. */
#ifndef BR_AGENT_DISK_JOURNAL_H
#define BR_AGENT_DISK_JOURNAL_H

#include "base/bytes.h"

struct br_journal {
    const char *path;
    int fd;         /* open for appending; -1: closed */
    bool is_cut;    /* the file may end within a line */
    uint64_t whole; /* bytes of the file before that line */
};

/* Both return 0 or an errno. */
int br_journal_append(struct br_journal *journal, struct bruit_bytes lines);
int br_journal_rewrite(struct br_journal *journal, struct bruit_bytes lines);

#endif
