/*
 * Questions to the journal. One that memory can answer is answered at once. The others are calls that take turns at the
 * disk, or wait for a new entry.
 */
#include "agent/history/state.h"

#include <stdlib.h>

/* Those that wait for entries may take only half, so that followers leave room for other questions. */
#define QUESTIONS_MAX 256

/* A waiting question looks at new entries this often, so that a flood does not wake it for each. */
#define LOOK_PERIOD_MS 50

/* Then the answer has only what is in memory, and says so. */
#define DISK_PATIENCE_MS (BR_JOB_PATIENCE_MS + 500)

struct question {
    struct br_history_question asked;
    struct br_sha256 token;              /* a reload may free or change the token while the question waits */
    bool has_token;                      /* of the file, or signed */
    bool reads_all;                      /* without one */
    bool needs_disk;                     /* else it waits for an entry */
    uint64_t looked_at_ms, wait_ends_ms; /* by the loop's clock */
};

static struct question *question_of(const struct br_call *call)
{
    return (struct question *)(uintptr_t)call->value; /* NOLINT(performance-no-int-to-ptr) */
}

void br_history_cancel(struct br_agent *agent, struct br_call *call)
{
    struct br_history *history = br_feature_state(agent, &br_feature_history);
    if (history->reader == call)
        history->reader = NULL;
    free(question_of(call));
}

static void end_call(struct br_history *history, struct br_call *call, const char *error, struct br_blob *answer)
{
    br_history_cancel(history->agent, call);
    br_call_finish(call, error, answer);
}

/* Begins a search with the present rights of the call's token. Returns NULL after it has ended the call. */
static struct br_history_search *search_again(struct br_history *history, struct br_call *call)
{
    const struct br_access *access = &history->agent->access;
    struct question *question = question_of(call);
    const struct br_token *token = question->reads_all ? &br_token_unasked : &br_token_retired;
    if (question->has_token)
        token = br_access_find(access, &question->token);
    if (token == NULL || (question->has_token && br_access_is_removed(access, &question->token))) {
        end_call(history, call, BR_DENIED "the token has been removed", NULL);
        return NULL;
    }
    struct br_history_search *search = br_history_search_new(&question->asked.query, token, &history->shares);
    if (search == NULL)
        end_call(history, call, br_agent_strerror(BRUIT_ENOMEM), NULL);
    return search;
}

static bool needs_disk(const struct br_history *history, const struct br_history_search *search)
{
    if (history->folder == NULL || history->job.state == BR_JOB_OVERDUE)
        return false;
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++)
        if (br_history_search_needs_disk(search, i))
            return true;
    return false;
}

/* Corrects the losses of a search that has seen all that the file could add. Until now they are those of memory. */
static void count_disk_in(const struct br_history *history, struct br_history_search *search)
{
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++) {
        struct br_history_loss loss = history->summary.losses[i];
        if (loss.until_ms == 0) /* there is no file */
            continue;
        br_history_add_loss(&loss, history->shares.each[i].unsaved);
        if (loss.until_ms <= search->losses[i].until_ms)
            search->losses[i] = loss;
    }
}

/* Answers the call, unless it shall wait for an entry. Frees the search. */
static void conclude(struct br_history *history, struct br_call *call, struct br_history_search *search)
{
    struct question *question = question_of(call);
    struct br_blob answer = BR_BLOB_EMPTY;
    question->needs_disk = false;
    question->looked_at_ms = uv_now(&history->agent->loop);
    if (search->failed) {
        end_call(history, call, br_agent_strerror(BRUIT_ENOMEM), NULL);
    } else if (search->count == 0 && question->looked_at_ms < question->wait_ends_ms) {
        question->asked.query.after = search->last_id;
    } else {
        question->asked.write_answer(history->agent, search, &answer);
        end_call(history, call, NULL, &answer);
    }
    br_history_search_free(search);
}

static uint64_t due_at_ms(const struct br_history *history, const struct question *question)
{
    uint64_t next_look_ms = question->looked_at_ms + LOOK_PERIOD_MS;
    if (question->needs_disk)
        return question->looked_at_ms + DISK_PATIENCE_MS;
    bool has_news = question->looked_at_ms == 0 || question->asked.query.after < history->shares.last_id;
    return has_news && next_look_ms < question->wait_ends_ms ? next_look_ms : question->wait_ends_ms;
}

static struct br_call *first_due(const struct br_history *history)
{
    struct br_call *first = history->questions.first;
    for (struct br_call *call = first; call != NULL; call = call->next)
        if (due_at_ms(history, question_of(call)) < due_at_ms(history, question_of(first)))
            first = call;
    return first;
}

/* Serves one question, so that many of them do not hold the loop. */
static void on_question_timer(uv_timer_t *timer)
{
    struct br_history *history = br_feature_state(timer->data, &br_feature_history);
    struct br_call *call = first_due(history);
    bool is_due = call != NULL && due_at_ms(history, question_of(call)) <= uv_now(timer->loop);
    struct br_history_search *search = is_due ? search_again(history, call) : NULL;
    history->has_news = false;
    if (search != NULL && !question_of(call)->needs_disk && needs_disk(history, search)) {
        br_history_search_free(search);
        question_of(call)->needs_disk = true;
        question_of(call)->looked_at_ms = uv_now(timer->loop);
        br_history_run_job(history);
    } else if (search != NULL) {
        if (history->reader == call)
            history->reader = NULL;
        if (!question_of(call)->needs_disk && history->job.state != BR_JOB_OVERDUE)
            count_disk_in(history, search);
        conclude(history, call, search);
    }
    br_history_plan_questions(history);
}

void br_history_plan_questions(struct br_history *history)
{
    const struct br_call *call = first_due(history);
    if (call == NULL)
        return;
    uv_update_time(&history->agent->loop); /* the loop's clock has stood still during an answer */
    uint64_t due_ms = due_at_ms(history, question_of(call)), now_ms = uv_now(&history->agent->loop);
    br_agent_start_timer(history->agent, &history->question_timer, on_question_timer,
                         (due_ms > now_ms ? due_ms - now_ms : 1) * BRUIT_MILLISECOND);
}

struct br_history_search *br_history_next_search(struct br_history *history)
{
    for (struct br_call *call = history->questions.first, *next; call != NULL; call = next) {
        next = call->next;
        struct br_history_search *search = question_of(call)->needs_disk ? search_again(history, call) : NULL;
        if (search != NULL) {
            history->reader = call;
            return search;
        }
    }
    return NULL;
}

void br_history_searched(struct br_history *history, struct br_history_search *search)
{
    struct br_call *call = history->reader;
    history->reader = NULL;
    if (call == NULL) {
        br_history_search_free(search);
        return;
    }
    if (search != NULL) {
        br_history_search_end(search);
        count_disk_in(history, search);
    } else {
        search = search_again(history, call);
    }
    if (search != NULL)
        conclude(history, call, search);
    br_history_plan_questions(history);
}

static const char *open_question(struct br_history *history, struct br_request *request, struct question question)
{
    if (!br_calls_have_room(&history->questions, request->client,
                            question.asked.wait > 0 ? QUESTIONS_MAX / 2 : QUESTIONS_MAX))
        return br_rpc_error_text(BR_RPC_HISTORY_BUSY);
    struct question *copy = malloc(sizeof *copy);
    struct br_call *call = copy == NULL ? NULL : br_call_open(request, &history->questions, BR_CALL_CONCURRENT, 0);
    if (call == NULL) {
        free(copy);
        return br_agent_strerror(BRUIT_ENOMEM);
    }
    *copy = question;
    call->value = (uintptr_t)copy;
    br_history_plan_questions(history);
    return NULL;
}

const char *br_history_ask(struct br_request *request, const struct br_history_question *asked)
{
    struct br_agent *agent = request->agent;
    struct br_history *history = br_feature_state(agent, &br_feature_history);
    const struct br_token *token = request->client != NULL ? br_request_token(request) : &br_token_unasked;
    BR_ASSERT(request->client != NULL || asked->is_only_memory);
    struct br_history_search *search = br_history_search_new(&asked->query, token, &history->shares);
    if (search == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
    bool waits = search->count == 0 && asked->wait > 0;
    if (asked->is_only_memory || (!waits && !needs_disk(history, search))) {
        if (!asked->is_only_memory && history->job.state != BR_JOB_OVERDUE)
            count_disk_in(history, search);
        asked->write_answer(agent, search, request->out);
        br_history_search_free(search);
        return NULL;
    }
    br_history_search_free(search);
    /* The timer begins the work, because a call must not end while its command executes. */
    struct question question = {.asked = *asked, .token = token->hash};
    question.has_token = br_access_find(&agent->access, &token->hash) == token;
    question.reads_all = token->reads_all;
    question.wait_ends_ms = uv_now(&agent->loop) + asked->wait / BRUIT_MILLISECOND;
    return open_question(history, request, question);
}

static void on_own_call_opened(struct br_call *call)
{
    (void)call;
}

static void answer_own_call(struct br_call *call, const char *error, struct br_blob *body)
{
    (void)call, (void)error;
    br_blob_release(body);
}

static void on_own_call_closed(struct br_call *call)
{
    free(call);
}

static void reject_own_caller(struct br_caller *caller, enum br_rejection rejection, const char *reason)
{
    (void)caller, (void)rejection, (void)reason;
}

void br_history_ask_as_agent(struct br_agent *agent, const struct br_history_question *question)
{
    static const struct br_caller_ops ops = {.opened = on_own_call_opened,
                                             .answer = answer_own_call,
                                             .closed = on_own_call_closed,
                                             .reject = reject_own_caller};
    static const struct br_rpc_command command = {.name = "history", .cancel = br_history_cancel};
    struct br_history *history = br_feature_state(agent, &br_feature_history);
    struct br_blob out = BR_BLOB_EMPTY;
    struct br_request request = {.command = &command, .agent = agent, .client = &history->self, .out = &out};
    if (history->self.ops == NULL)
        br_caller_init(&history->self, &ops, agent);
    history->self.token = &br_token_unasked;
    (void)br_history_ask(&request, question); /* the asker hears of no error */
    br_blob_release(&out);
}
