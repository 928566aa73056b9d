/* Takes entries, and brings them to the disk outside the loop; see journal.h. */
#include "agent/history/state.h"

#include "agent/common/host.h"

/* Leaves a quarter of a second for the write, so that a crash costs at most the last second. */
#define WRITE_DELAY (750 * BRUIT_MILLISECOND)
#define RETRY_DELAY (10 * BRUIT_SECOND)

static struct br_history *history_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_history);
}

uint64_t br_history_last_ms(const struct br_agent *agent)
{
    return history_of(agent)->last_run_ms;
}

const char *br_history_disk_error(const struct br_agent *agent)
{
    const struct br_history *history = history_of(agent);
    return history->job.state == BR_JOB_OVERDUE ? "its disk does not respond" : history->disk_error;
}

/* Logs only the beginning and the end of a failure. `error` is "" for a success. */
static void note_disk(struct br_history *history, const char *error)
{
    if (error[0] != 0 && history->disk_error[0] == 0)
        BR_LOG(history->agent, WARN, "The history stays in memory for now: %s", error);
    else if (error[0] == 0 && history->disk_error[0] != 0)
        BR_LOG(history->agent, INFO, "The history is written to its disk again");
    (void)snprintf(history->disk_error, sizeof history->disk_error, "%s", error);
    history->shares.awaits_disk = error[0] == 0;
}

static void on_write_timer(uv_timer_t *timer)
{
    struct br_history *history = history_of(timer->data);
    history->is_write_due = true;
    br_history_run_job(history);
}

static void plan_write(struct br_history *history)
{
    br_agent_ensure_timer(history->agent, &history->write_timer, on_write_timer,
                          history->disk_error[0] == 0 ? WRITE_DELAY : RETRY_DELAY);
}

void br_history_add(struct br_agent *agent, const struct br_history_entry *entry)
{
    struct br_history *history = history_of(agent);
    struct br_history_entry timed = *entry;
    if (history->agent == NULL) /* the start has failed early */
        return;
    timed.time_ms = entry->time_ms != 0 ? entry->time_ms : br_wall_ms();
    if (br_history_shares_add(&history->shares, &timed) && !history->is_write_due) {
        history->is_write_due = true;
        br_history_run_job(history);
    }
    if (history->folder != NULL)
        plan_write(history);
    if (history->questions.count > 0 && !history->has_news) {
        history->has_news = true;
        br_history_plan_questions(history);
    }
}

/* Copies what the disk lacks into the batch. Returns false if that is nothing. */
static bool take_batch(struct br_history *history)
{
    bool has_work = history->disk_error[0] != 0;
    history->batch.since_ms = history->saved_at_ms;
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++) {
        struct br_history_share *share = &history->shares.each[i];
        has_work |= share->changed_id != BR_HISTORY_NO_ID;
        history->batch.shares[i].from_id = share->writing_id = share->changed_id;
        history->batch.shares[i].loss = share->unsaved;
        share->changed_id = BR_HISTORY_NO_ID;
        for (const struct br_list *link = br_history_share_from(share, share->writing_id); link != &share->items;
             link = link->next)
            br_blob_add(&history->batch.shares[i].records, br_history_record_at(link));
    }
    return has_work;
}

static void end_batch(struct br_history *history, bool is_written)
{
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++) {
        struct br_history_share *share = &history->shares.each[i];
        if (is_written)
            share->unsaved.count -= history->batch.shares[i].loss.count;
        if (share->unsaved.count == 0)
            share->unsaved.until_ms = 0;
        if (!is_written && share->writing_id < share->changed_id)
            share->changed_id = share->writing_id;
        share->writing_id = BR_HISTORY_NO_ID;
        br_blob_release(&history->batch.shares[i].records);
    }
    if (is_written)
        history->saved_at_ms = br_wall_ms();
}

static void do_job(void *context)
{
    struct br_history *history = context;
    history->job_error[0] = 0;
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++)
        if (history->batch.shares[i].records.failed)
            (void)snprintf(history->job_error, BR_WHY_MAX, "%s", br_agent_strerror(BRUIT_ENOMEM));
    /* `job_error` has the results. */
    if (history->search != NULL)
        (void)br_history_file_search(history->folder, history->search, &history->job_summary, history->job_error);
    else if (history->job_error[0] == 0)
        (void)br_history_file_write(history->folder, &history->batch, &history->job_summary, history->job_error);
}

static void on_job_done(void *context)
{
    struct br_history *history = context;
    struct br_history_search *search = history->search;
    bool has_failed = history->job_error[0] != 0;
    history->search = NULL;
    history->summary = has_failed ? (struct br_history_summary){.last_id = 0} : history->job_summary;
    if (history->summary.has_damage && !history->has_told_damage)
        BR_LOG(history->agent, WARN, "The history lacks some entries, because a part of %s/history.db is damaged",
               history->folder);
    history->has_told_damage |= history->summary.has_damage;
    if (has_failed || search == NULL) /* a full disk can still be read */
        note_disk(history, history->job_error);
    if (search == NULL)
        end_batch(history, !has_failed);
    br_history_shares_trim(&history->shares);
    if (has_failed)
        plan_write(history);
    if (search != NULL && has_failed)
        br_history_search_free(search);
    if (search != NULL)
        br_history_searched(history, has_failed ? NULL : search);
    br_history_run_job(history);
}

/* Writes and searches take turns, so that neither a flood nor many questions hold the other up. */
void br_history_run_job(struct br_history *history)
{
    if (history->job.state != BR_JOB_IDLE)
        return;
    if (history->has_written || !history->is_write_due)
        history->search = br_history_next_search(history);
    history->has_written = history->search == NULL && history->is_write_due && take_batch(history);
    if (history->search == NULL)
        history->is_write_due = false;
    if (history->search == NULL && !history->has_written)
        history->search = br_history_next_search(history);
    if (history->search != NULL || history->has_written)
        br_job_start(&history->job);
}

void br_history_recall_members(struct br_agent *agent, br_history_entry_fn *fn, void *context)
{
    struct br_history *history = history_of(agent);
    char why[BR_WHY_MAX];
    if (history->last_run_ms != 0 && !br_history_file_walk(history->folder, BR_HISTORY_MEMBER, fn, context, why))
        note_disk(history, why);
}

/* The feature `store` has made and locked the data directory. */
static int prepare_history(struct br_agent *agent, struct br_engine_setup *setup)
{
    struct br_history *history = history_of(agent);
    char why[BR_WHY_MAX] = "";
    (void)setup;
    if (br_options_has_data(&agent->options) && (history->folder = strdup(agent->options.data_dir)) == NULL)
        return BRUIT_ENOMEM;
    if (history->folder != NULL && !br_history_file_search(history->folder, NULL, &history->summary, why))
        history->summary = (struct br_history_summary){.last_id = 0};
    history->agent = agent;
    history->last_run_ms = history->summary.last_ms;
    history->saved_at_ms = br_wall_ms();
    history->job = (struct br_job){.disk = &agent->disk,
                                   .name = "the history",
                                   .work = do_job,
                                   .done = on_job_done,
                                   .context = history,
                                   .is_expendable = true};
    br_history_shares_init(&history->shares, history->summary.last_id, history->saved_at_ms);
    if (history->folder != NULL)
        note_disk(history, why);
    return 0;
}

static void end_own_questions(struct br_agent *agent)
{
    struct br_history *history = history_of(agent);
    if (history->self.ops != NULL)
        br_caller_cancel_calls(&history->self, NULL);
}

static void write_last_entries(struct br_agent *agent)
{
    struct br_history *history = history_of(agent);
    history->is_write_due = history->folder != NULL;
    br_history_run_job(history);
}

static void fini_history(struct br_agent *agent)
{
    struct br_history *history = history_of(agent);
    br_history_shares_fini(&history->shares);
    free(history->folder);
}

const struct br_feature br_feature_history = {
    .state_size = sizeof(struct br_history),
    .prepare = prepare_history,
    .stop = end_own_questions,
    .driver_closed = write_last_entries,
    .fini = fini_history,
};
