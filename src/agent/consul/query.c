/*
 * Blocking queries, and the cache of their answers.
 *
 * Requests for the same data share one *result*. It is rendered once for each change, however many clients wait for it.
 * It takes a new index from its source only if its bytes differ, so a change that a filter hides wakes nobody. The
 * source may ask for an exception (`is_signal`).
 *
 * A result is *watched* while suspended requests refer to it, and *idle* otherwise. Idle results are the cache.
 * Dropping one is safe: its successor starts with the source's index, which at worst repeats an answer.
 * A result with waiters sleeps in an index of interests, and a sweep visits only those that a change has made due.
 *
 * A result that needs more than one slice is *queued*, and the sweeps render it. Nobody gets its old answer meanwhile.
 * Each suspended request is in one of three lists:
 *
 *     waiters      have the last answer, and get the next one that differs
 *     readers      get the answer that is being rendered; if they turn out to have it, they become waiters
 *     latecomers   came after a change which that answer lacks, perhaps their own write; they read the next one
 */
#include "agent/consul/consul.h"

#include "agent/consul/draft.h"
#include "agent/consul/servers.h"
#include "agent/core/gate.h"
#include "agent/http/local.h"
#include "base/siphash.h"
#include "base/time.h"

#include <inttypes.h>
#include <stdlib.h>

#define BUCKET_COUNT 256
#define IDLE_COUNT_MAX 512

/* Bytes of keys and answers. The newest result stays even if it is larger, unless others would get 503 for it. */
#define IDLE_SIZE_MAX ((size_t)4 << 20)

/* One sweep ends after this time, and one slice of a result, so that the agent keeps answering DNS and probes. */
#define SWEEP_TIME_MAX (5 * BRUIT_MILLISECOND)
#define SLICE_TIME (2 * BRUIT_MILLISECOND)

/* So many results at the head of the queue take turns. Each holds an unfinished body, so the others must wait. */
#define DRAFTS_MAX 4

/* Distances and the duration of a cut have no index, so a request renders an older result that shows them again. */
#define DRIFT_LIFETIME BRUIT_SECOND

/* While any member is failed, counting the servers is a pass over all members. That is too much for each request. */
#define LEADER_LIFETIME_MS 100

struct result {
    struct result *next; /* in its bucket */
    struct br_list link; /* in `idle` */
    struct br_list queue_link;
    struct br_list waiters, readers, latecomers;
    struct br_draft draft;
    bool is_outdated;  /* `mark` and the facts for the headers are those of a draft, and not of `answer` */
    size_t user_count; /* requests whose `context` this is, and the one being handled */
    const struct br_source *source;
    struct br_source_mark mark;
    struct br_http_answer *answer; /* or NULL */
    uint64_t index;                /* 0 before the first answer and for an error */
    bruit_time rendered_at, contact_age;
    bool knew_leader;  /* what the headers of `answer` say */
    bool was_shut_out; /* so `answer` does not deny a key or service */
    uint64_t body_hash;
    size_t body_size;
    struct br_blob key, subject;
    struct br_interest interest; /* in `subject`; active while the result is queued */
};

struct br_results {
    uint8_t hash_key[16];
    struct br_list idle; /* the least recently used first */
    size_t idle_count, idle_size;
    struct br_list queue;
    size_t queued_count, turn_count;
    struct result *buckets[BUCKET_COUNT];
};

/* ------------------------------------------------------------------ the table of results */

static struct result **find_place(struct br_results *results, const struct br_blob *key)
{
    struct result **place = &results->buckets[br_siphash13(results->hash_key, br_blob_bytes(key)) % BUCKET_COUNT];
    while (*place != NULL && !br_bytes_equal(br_blob_bytes(&(*place)->key), br_blob_bytes(key)))
        place = &(*place)->next;
    return place;
}

static void unlink_idle_result(struct br_results *results, struct result *result)
{
    BR_ASSERT(result->user_count == 0);
    br_list_remove(&result->link);
    results->idle_count--;
    results->idle_size -= result->key.size + result->body_size;
}

static void drop_oldest_result(struct br_results *results)
{
    struct result *result = BR_LIST_OF(results->idle.next, struct result, link);
    unlink_idle_result(results, result);
    *find_place(results, &result->key) = result->next;
    br_http_answer_release(result->answer);
    br_blob_release(&result->key);
    free(result);
}

static struct br_results *create_results(void)
{
    struct br_results *results = calloc(1, sizeof *results);
    if (results == NULL)
        return NULL;
    (void)bruit_entropy_os(NULL, results->hash_key, sizeof results->hash_key); /* any key works */
    br_list_init(&results->idle);
    br_list_init(&results->queue);
    return results;
}

/* Finds or creates the request's result, and counts the request as its user. Returns NULL without memory. */
static struct result *acquire_result(struct br_results *results, const struct br_http_request *request)
{
    struct br_blob key = BR_BLOB_EMPTY;
    struct bruit_bytes filter = br_http_key_filter(request);
    const size_t sizes[] = {filter.size, request->writable_services.size};
    br_blob_add(&key, br_bytes(sizes, sizeof sizes)); /* so no URL can pass for another's scopes */
    br_blob_add(&key, filter);
    br_blob_add(&key, br_blob_bytes(&request->writable_services));
    br_http_describe(request, "index|wait|token|consistent|dc", &key);
    struct result **place = key.failed ? NULL : find_place(results, &key);
    struct result *result = place == NULL ? NULL : *place;
    if (place != NULL && result == NULL && (result = *place = calloc(1, sizeof *result)) != NULL) {
        result->key = key;
        key = BR_BLOB_EMPTY;
        br_list_init(&result->waiters);
        br_list_init(&result->readers);
        br_list_init(&result->latecomers);
        br_list_init(&result->queue_link);
    } else if (result != NULL && result->user_count == 0) {
        unlink_idle_result(results, result);
    }
    br_blob_release(&key);
    if (result != NULL)
        result->user_count++;
    return result;
}

static bool is_queued(const struct result *result)
{
    return !br_list_is_empty(&result->queue_link);
}

static void enqueue_result(struct br_results *results, struct result *result)
{
    BR_ASSERT(!is_queued(result));
    br_list_push_back(&results->queue, &result->queue_link);
    if (++results->queued_count > DRAFTS_MAX)
        br_draft_discard(&result->draft);
}

static void dequeue_result(struct br_results *results, struct result *result)
{
    results->queued_count -= is_queued(result);
    br_list_remove(&result->queue_link);
    br_draft_discard(&result->draft);
}

static void release_result(struct br_http_request *request)
{
    struct br_results *results = ((struct br_consul *)request->state)->results;
    struct result *result = request->context;
    if (--result->user_count > 0)
        return;
    BR_ASSERT(br_list_is_empty(&result->waiters));
    dequeue_result(results, result);
    br_interest_remove(&result->interest);
    br_blob_release(&result->subject);
    br_list_push_back(&results->idle, &result->link);
    results->idle_count++;
    results->idle_size += result->key.size + result->body_size;
    while (results->idle_count > IDLE_COUNT_MAX || results->idle_size > BR_HTTP_HELD_MAX ||
           (results->idle_size > IDLE_SIZE_MAX && results->idle_count > 1))
        drop_oldest_result(results);
}

void br_consul_free_results(struct br_consul *consul)
{
    while (consul->results != NULL && consul->results->idle_count > 0)
        drop_oldest_result(consul->results);
    for (size_t i = 0; consul->results != NULL && i < BUCKET_COUNT; i++)
        BR_ASSERT(consul->results->buckets[i] == NULL); /* no request still uses a result */
    free(consul->results);
    consul->results = NULL;
}

/* ------------------------------------------------------------------ answers */

static void answer_from_result(struct br_http_request *request)
{
    const struct result *result = request->context;
    if (!br_consul_admit_consistent(request)) /* the leader may have gone during the wait */
        return;
    if (result->answer != NULL)
        br_http_reuse_answer(request, result->answer);
    else
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
}

/* Clients take this header and LastContact for "the answer is current", and for its age. */
static bool knows_leader(const struct br_http_request *request)
{
    struct br_consul *consul = request->state;
    struct br_agent *agent = request->agent;
    if (bruit_gate(agent->engine, BRUIT_READ_SERVICES, BR_GATE_NO_NAME, BRUIT_READ_EMPTY) != 0 ||
        bruit_service_cut_since(agent->engine) != BRUIT_NEVER)
        return false;
    if (!consul->has_leader || uv_now(&agent->loop) >= consul->leader_until_ms) {
        consul->has_leader = br_consul_has_leader(agent);
        consul->leader_until_ms = uv_now(&agent->loop) + LEADER_LIFETIME_MS;
    }
    return consul->has_leader;
}

static bruit_time contact_age(struct br_agent *agent)
{
    return br_time_since(bruit_service_cut_since(agent->engine), br_agent_now(agent));
}

static void add_contact_headers(struct br_http_request *request, bool has_leader, bruit_time age)
{
    br_http_add_header(request, "X-Consul-KnownLeader", "%s", has_leader ? "true" : "false");
    br_http_add_header(request, "X-Consul-LastContact", "%" PRIu64, (age + BRUIT_MILLISECOND - 1) / BRUIT_MILLISECOND);
}

static void add_index_headers(struct br_http_request *request, uint64_t index)
{
    BR_ASSERT(index > 0);
    br_http_add_header(request, "X-Consul-Index", "%" PRIu64, index);
    br_http_add_header(request, "X-Consul-Effective-Consistency", "stale");
    if (br_http_param(request, "cached") != NULL) {
        br_http_add_header(request, "X-Cache", "HIT");
        br_http_add_header(request, "Age", "0");
    }
}

void br_consul_add_read_headers(struct br_http_request *request, uint64_t index)
{
    add_index_headers(request, index);
    add_contact_headers(request, knows_leader(request), contact_age(request->agent));
}

/* Makes the body that the draft has left in the request the answer of the result. */
static void keep_answer(struct result *result, struct br_http_request *request)
{
    br_http_answer_release(result->answer); /* first, or it would count against its successor */
    br_http_limit_answer(request);
    uint64_t hash = result->draft.hash + request->status;
    if (request->status != 200 && request->status != 404)
        result->index = 0;
    else if (hash != result->body_hash || result->index == 0 || result->mark.is_signal)
        result->index = result->mark.index;
    br_indexes_reserve(&((struct br_consul *)request->state)->indexes, request->agent);
    if (result->index != 0)
        add_index_headers(request, result->index);
    if (result->index != 0 || !result->knew_leader)
        add_contact_headers(request, result->knew_leader, result->contact_age);
    result->is_outdated = false;
    result->body_hash = hash;
    result->body_size = request->json.out.size;
    result->answer = br_http_take_answer(request);
    if (result->answer == NULL)
        result->index = 0;
}

static bool is_current_index(const struct result *result, uint64_t index)
{
    return result->index != 0 && (index == result->index || index == result->mark.index);
}

static void finish_query(struct br_http_request *request)
{
    answer_from_result(request);
    br_http_finish(request);
}

static void deliver_answer(struct result *result, bool has_changed)
{
    BR_LIST_EACH_SAFE(link, &result->waiters) {
        struct br_http_request *waiter = BR_LIST_OF(link, struct br_http_request, link);
        if (has_changed || waiter->is_overdue)
            finish_query(waiter);
    }
    while (!br_list_is_empty(&result->readers)) {
        struct br_http_request *reader = BR_LIST_OF(result->readers.next, struct br_http_request, link);
        const char *text = br_http_param(reader, "index");
        uint64_t index = 0;
        if (!reader->is_overdue && text != NULL && br_number_parse(text, &index) && is_current_index(result, index))
            br_list_push_back(&result->waiters, br_list_pop_front(&result->readers));
        else
            finish_query(reader);
    }
}

/*
 * Files a result under its subject, which changes when a list of keys becomes empty. Without memory it returns false,
 * and the waiters get their old answer, because nothing would wake them.
 */
static bool file_result(const struct br_http_request *request)
{
    struct br_consul *consul = request->state;
    struct result *result = request->context;
    struct br_source_subject subject = result->mark.subject;
    if (result->interest.index != NULL && result->subject.size == subject.size)
        return true;
    br_interest_remove(&result->interest);
    br_blob_release(&result->subject);
    br_blob_add(&result->subject, br_bytes(request->rest, subject.size));
    result->interest = (struct br_interest){
        .name = br_blob_bytes(&result->subject), .cursor = &result->mark.cursor, .is_prefix = !subject.is_exact};
    if (!result->subject.failed &&
        br_interests_add(subject.is_key ? &consul->key_results : &consul->catalog_results, &result->interest))
        return true;
    deliver_answer(result, true);
    return false;
}

/* Lets a result with waiters sleep. It must have been refreshed since the last change. */
static void await_change(const struct br_http_request *request)
{
    struct result *result = request->context;
    if (br_list_is_empty(&result->waiters) || is_queued(result) || result->interest.is_asleep || !file_result(request))
        return;
    br_interest_sleep(&result->interest);
    if (result->mark.expires_at != 0)
        ((const struct br_consul *)request->state)->sweep_at(request->agent, result->mark.expires_at);
}

/* The headers must describe the state that the body shows, although a partition may begin or end before it is sent. */
static void begin_draft(const struct br_results *results, struct result *result, struct br_http_request *request)
{
    struct br_agent *agent = request->agent;
    result->draft = (struct br_draft){.source = result->source, .hash_key = results->hash_key};
    result->is_outdated = true;
    result->knew_leader = knows_leader(request);
    result->contact_age = contact_age(agent);
    result->was_shut_out = br_gate_why_shut_out(agent) != NULL;
    result->rendered_at = uv_hrtime();
    while (!br_list_is_empty(&result->latecomers))
        br_list_push_back(&result->readers, br_list_pop_front(&result->latecomers));
}

/* Renders with the parameters of any request of the result. Returns true if it has delivered the answer. */
static bool render_slice(const struct br_results *results, struct br_http_request *request)
{
    struct result *result = request->context;
    uint64_t old_index = result->index;
    if (result->draft.work == NULL)
        begin_draft(results, result, request);
    if (!br_draft_advance(&result->draft, request, &result->mark, uv_hrtime() + SLICE_TIME))
        return false;
    keep_answer(result, request);
    deliver_answer(result, result->index != old_index);
    return true;
}

/* Brings the result of a request up to date, or leaves it queued. */
static void refresh_result(struct br_consul *consul, struct br_http_request *request, bool must_render)
{
    struct result *result = request->context;
    uint64_t old_mark = result->mark.index;
    if (is_queued(result))
        return;
    if (result->interest.index != NULL)
        br_interest_activate(&result->interest);
    result->source->update_mark(request, &result->mark);
    if ((must_render || result->is_outdated || result->mark.index != old_mark || result->index == 0) &&
        !render_slice(consul->results, request)) {
        enqueue_result(consul->results, result);
        consul->sweep_soon(request->agent);
    }
    await_change(request);
}

static bool has_drifted(const struct result *result, const struct br_http_request *request)
{
    bool drifts = !result->knew_leader || result->mark.drifts || br_http_param(request, "near") != NULL;
    return result->knew_leader != knows_leader(request) ||
           result->was_shut_out != (br_gate_why_shut_out(request->agent) != NULL) ||
           (drifts && uv_hrtime() - result->rendered_at > DRIFT_LIFETIME);
}

static void on_wait_over(struct br_http_request *request)
{
    if (has_drifted(request->context, request))
        refresh_result(request->state, request, true);
    /* With the old answer, a client whose wait is shorter than the rendering would never see a change. */
    request->is_overdue = is_queued(request->context);
    if (!request->is_overdue && !br_list_is_empty(&request->link)) /* else it has the changed answer */
        answer_from_result(request);
}

/* Where a new request must wait, or NULL if the result has its answer. */
static struct br_list *choose_list(struct result *result, const struct br_http_request *request, uint64_t index)
{
    struct br_source_mark mark = result->mark;
    if (!is_queued(result))
        return is_current_index(result, index) ? &result->waiters : NULL;
    if (index != 0 && index == result->index)
        return &result->waiters;
    result->source->update_mark(request, &mark);
    bool is_late = mark.index != result->mark.index || has_drifted(result, request);
    return is_late ? &result->latecomers : &result->readers;
}

static bool read_query_params(struct br_http_request *request, uint64_t *index, bruit_time *wait)
{
    const char *text = br_http_param(request, "index");
    if (!br_consul_check_consistency(request) || !br_consul_await_consistent(request))
        return false;
    if (text == NULL || *text == 0 || br_number_parse(text, index))
        return br_consul_check_scope(request) && br_consul_read_wait(request, wait);
    br_http_fail(request, 400, "Invalid index");
    return false;
}

static void answer_local_query(struct br_http_request *request, const struct br_source *source)
{
    static const uint8_t hash_key[16] = {0};
    struct br_local_query *query = request->context;
    if (query->draft.work == NULL) {
        uint64_t index = query->mark.index;
        source->update_mark(request, &query->mark);
        if (query->mark.index == index) {
            request->status = 304;
            return;
        }
        query->draft = (struct br_draft){.source = source, .hash_key = hash_key};
    }
    if (!br_draft_advance(&query->draft, request, &query->mark, uv_hrtime() + SLICE_TIME))
        request->status = 202;
    br_indexes_reserve(&((struct br_consul *)request->state)->indexes, request->agent);
}

void br_consul_query(struct br_http_request *request, const struct br_source *source)
{
    struct br_consul *consul = request->state;
    uint64_t index = 0;
    bruit_time wait;
    br_indexes_settle(&consul->indexes, request->agent); /* the agent holds its services back a little longer */
    if (br_http_is_local(request)) {
        answer_local_query(request, source);
        return;
    }
    if (!read_query_params(request, &index, &wait))
        return;
    if (consul->results == NULL)
        consul->results = create_results();
    struct result *result = consul->results == NULL ? NULL : acquire_result(consul->results, request);
    if (result == NULL) {
        br_http_fail(request, 503, "%s", br_agent_strerror(BRUIT_ENOMEM));
        return;
    }
    result->source = source;
    request->context = result;
    refresh_result(consul, request, has_drifted(result, request));
    struct br_list *list = choose_list(result, request, index);
    if (list != NULL) {
        request->on_close = release_result;
        br_http_suspend(request, list, wait, on_wait_over);
        await_change(request);
    } else {
        answer_from_result(request);
        release_result(request);
    }
}

bool br_consul_must_sweep(const struct br_consul *consul)
{
    return br_interests_have_due(&consul->key_results) || br_interests_have_due(&consul->catalog_results);
}

/* NULL if all its clients have gone or have their answers. */
static struct br_http_request *any_request(struct result *result)
{
    struct br_list *lists[] = {&result->waiters, &result->readers, &result->latecomers};
    for (size_t i = 0; i < 3; i++)
        if (!br_list_is_empty(lists[i]))
            return BR_LIST_OF(lists[i]->next, struct br_http_request, link);
    return NULL;
}

/* Gives a slice to the queued result whose turn it is. */
static void serve_queue(struct br_results *results)
{
    struct br_list *link = results->queue.next;
    size_t count = results->queued_count < DRAFTS_MAX ? results->queued_count : DRAFTS_MAX;
    for (size_t place = results->turn_count++ % count; place > 0; place--)
        link = link->next;
    struct result *result = BR_LIST_OF(link, struct result, queue_link);
    struct br_http_request *request = any_request(result);
    if (request != NULL && result->draft.work == NULL)
        result->source->update_mark(request, &result->mark);
    if (request != NULL && !render_slice(results, request))
        return;
    dequeue_result(results, result);
    if (!br_list_is_empty(&result->latecomers))
        enqueue_result(results, result);
    else if (!br_list_is_empty(&result->waiters) && file_result(any_request(result)))
        br_interest_make_due(&result->interest); /* its data may have changed during the slices */
}

static void refresh_next_due(struct br_consul *consul, struct br_interests *index)
{
    struct br_interest *interest = br_interests_next(index);
    struct result *result = interest == NULL ? NULL : BR_LIST_OF(interest, struct result, interest);
    if (result != NULL && !br_list_is_empty(&result->waiters))
        refresh_result(consul, any_request(result), false);
}

bool br_consul_sweep(struct br_consul *consul)
{
    struct br_results *results = consul->results;
    uint64_t deadline = uv_hrtime() + SWEEP_TIME_MAX;
    BR_ASSERT(results != NULL);
    if (results->queued_count > 0)
        serve_queue(results);
    while (br_consul_must_sweep(consul)) {
        if (uv_hrtime() > deadline)
            return true;
        refresh_next_due(consul, &consul->key_results);
        refresh_next_due(consul, &consul->catalog_results);
    }
    return results->queued_count > 0;
}
