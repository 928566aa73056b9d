/*
 * Runs work that may wait for a disk outside the loop. If the loop waited, the other members would declare a
 * healthy host failed, and O_NONBLOCK has no effect on regular files.
 *
 * Each run has a thread of its own. So a hung disk delays only its own file, and an idle agent has no such thread.
 * In libuv's pool, a hung disk would take the threads that resolve names and write replicated state.
 *
 * A job works on a copy of the data, and each file has at most one job at a time. Its owner merges the changes that
 * arrive meanwhile into the next job, so memory is bounded however long the disk hangs.
 */
#ifndef BR_AGENT_DISK_JOB_H
#define BR_AGENT_DISK_JOB_H

#include "agent/log/console.h"

#include <uv.h>

/* A job that takes longer is reported in the log. A stopped agent waits this long for its files. */
#define BR_JOB_PATIENCE_MS 5000

/* What the jobs of an agent share. */
struct br_disk {
    uv_loop_t *loop;
    struct br_log *log;
    void (*on_overdue)(struct br_disk *disk); /* called each second for each job that takes too long */
    size_t vital_count;                       /* of the jobs that are neither idle nor expendable */
};

/* job.c has the table of transitions. */
enum br_job_state { BR_JOB_IDLE, BR_JOB_WORKING, BR_JOB_OVERDUE, BR_JOB_CLOSING };

struct br_job {
    /* Set by the owner. */
    struct br_disk *disk;        /* NULL: there is no loop, and br_job_start does all at once */
    const char *name;            /* for the log; usually a path */
    void (*work)(void *context); /* on the thread; the loop must not touch its data meanwhile */
    void (*done)(void *context); /* on the loop, even after the agent has stopped; may start the job again */
    void *context;
    bool is_expendable; /* a stop that abandons it is still a success */

    enum br_job_state state;
    bool has_thread;
    uv_thread_t thread;
    uv_async_t finished;
    uv_timer_t timer;
};

/* Starts an idle job. The job keeps the loop alive until `done` is called. */
void br_job_start(struct br_job *job);

#endif
