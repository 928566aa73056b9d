/* What journal.c and question.c share. */
#ifndef BR_AGENT_HISTORY_STATE_H
#define BR_AGENT_HISTORY_STATE_H

#include "agent/history/journal.h"
#include "agent/rpc/caller.h"

struct br_history {
    struct br_agent *agent;
    struct br_history_shares shares;
    char *folder; /* NULL without a disk */
    struct br_history_summary summary;
    uint64_t last_run_ms, saved_at_ms;
    char disk_error[BR_WHY_MAX]; /* "" after a job that succeeded */
    uv_timer_t write_timer;
    bool is_write_due;
    bool has_told_damage;
    bool has_written; /* the latest job was a write */

    /* One job at a time writes or searches. Its thread owns these until it is done. */
    struct br_job job;
    struct br_history_batch batch;
    struct br_history_search *search; /* NULL: the job writes */
    struct br_history_summary job_summary;
    char job_error[BR_WHY_MAX];

    struct br_caller self; /* for the agent's own questions */
    struct br_calls questions;
    struct br_call *reader; /* the question of `search`; NULL if it has ended meanwhile */
    uv_timer_t question_timer;
    bool has_news; /* question_timer is set for the entries that have come since it last fired */
};

/* journal.c: starts the job if it is idle and has work. */
void br_history_run_job(struct br_history *history);

/* question.c: sets `reader` to the next question that needs the disk, and returns its search. Or returns NULL. */
struct br_history_search *br_history_next_search(struct br_history *history);

/* question.c: the job has ended this search, which is NULL if it has failed. Frees it. */
void br_history_searched(struct br_history *history, struct br_history_search *search);

/* question.c: sets the timer for the question that is due first. */
void br_history_plan_questions(struct br_history *history);

#endif
