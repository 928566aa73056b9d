/* Saves the latest content of a small file with a job. Content that a newer one overtakes is never written. */
#ifndef BR_AGENT_DISK_SAVER_H
#define BR_AGENT_DISK_SAVER_H

#include "agent/disk/job.h"
#include "text/blob.h"
#include "text/value.h"

struct br_save {
    struct br_disk *disk;
    const char *path;
    struct br_blob content; /* the saver wipes and frees it */
    /* Runs on the job's thread. Returns 0, or an error with a sentence in `why`. */
    int (*write)(const char *path, struct bruit_bytes content, char why[BR_WHY_MAX]);
    /* Runs on the loop, unless there is a newer save. `failure` is NULL after success. */
    void (*done)(void *context, const char *failure);
    void *context;
};

/* All zero is an idle saver. */
struct br_saver {
    struct br_job job;
    struct br_save running, next; /* next.write is NULL when nothing waits */
    int error;
    char *failure;
};

/* Never calls `done` before it returns. */
void br_saver_save(struct br_saver *saver, struct br_save save);

#endif
