/*
 * The token behind a change; see ask.h.
 *
 * The question is Serf's ping query with a payload. Every kind of member acknowledges that query without a complaint in
 * its log, no program or handler sees it, and no client may send it.
 *
 *     question   u8 MARK | u8 action | u64 the time of the write, by the writer's clock | u32 span | name
 *     answer     u8 finding | u8 size | client | token
 *
 * The answer must never name a token that did not make the change. So it names one only if the journal cannot have
 * dropped the change, and if all entries that may stand for the change agree.
 */
#include "agent/history/ask.h"

#include "agent/api/command.h"
#include "agent/history/sentence.h"
#include "base/token_bucket.h"

#define PING "_serf_ping"
#define MARK 'h'

/* A round trip around the world, and a search on a busy disk. */
#define ANSWER_TIME BRUIT_SECOND

/* The engine queues 1,024 direct datagrams. In a larger cluster the question goes by gossip, which takes longer. */
#define DIRECT_MEMBERS_MAX 1000
#define GOSSIP_TIME (3 * BRUIT_SECOND)

/* Each question reaches every member, and any token that reads all may ask. */
#define QUESTIONS_PER_SECOND 20
#define QUESTIONS_BURST 300

/* The time of a write runs ahead of its writer's clock if another member's clock does. */
#define SEARCH_BEFORE_MS 3600000
#define SEARCH_AFTER_MS 5000
#define SEARCH_LIMIT 256

/* How much later than its write a change may get into the journal: that of its writer, and that of the asker. */
#define OWN_DELAY_MS 10
#define GOSSIP_DELAY_MS 1000

/* A question has the index of one of these. The first two are those of keys. */
static const char *const actions[] = {"written",     "deleted",           "registered", "deregistered",
                                      "maintenance", "maintenance-ended", NULL};
#define ACTIONS (sizeof actions / sizeof actions[0] - 1)

enum cookie { HANDLE, ACTION, SPAN };

enum finding { FOUND, NO_REQUEST, FORGOTTEN, AMBIGUOUS };

struct asking {
    struct br_calls calls; /* `id` is the query, `filter` the member, and `value` whether it has acknowledged */
    struct br_token_bucket budget;
    uv_timer_t send_timer;
};

/* ------------------------------------------------------------------ being asked */

static bool is_same_requester(const struct br_history_entry *a, const struct br_history_entry *b)
{
    return br_bytes_equal(a->token, b->token) && br_bytes_equal(br_history_client_host(a), br_history_client_host(b));
}

static uint64_t less(uint64_t time_ms, uint64_t span_ms)
{
    return time_ms > span_ms ? time_ms - span_ms : 0;
}

/* Of a sum, the journal has only the time of the last write, and when it saw the first. */
static uint64_t first_written_ms(const struct br_history_entry *entry)
{
    if (entry->count <= 1)
        return entry->written_ms;
    return less(entry->earliest_ms, less(entry->time_ms, entry->written_ms) + OWN_DELAY_MS);
}

static size_t share_of_action(uint64_t action)
{
    return action == 0 ? BR_HISTORY_KEY : action == 1 ? BR_HISTORY_DELETES : BR_HISTORY_SERVICE;
}

static bool is_asked_about(const struct br_history_query *query, const struct br_history_entry *entry)
{
    struct bruit_bytes name = entry->key.size > 0        ? entry->key
                              : entry->instance.size > 0 ? entry->instance
                                                         : entry->member;
    return br_history_is(entry, actions[query->cookies[ACTION]]) &&
           br_bytes_equal(name, br_bytes(query->name, query->name_size));
}

/* Until this time, the search may lack entries. */
static uint64_t lost_until_ms(const struct br_history_search *search)
{
    struct br_history_loss loss = search->losses[share_of_action(search->query.cookies[ACTION])];
    uint64_t cut_ms = search->has_more ? br_history_search_entry(search, 0).time_ms : 0;
    return loss.count > 0 && loss.until_ms > cut_ms ? loss.until_ms : cut_ms;
}

/* If the asker has a sum, `found` is that of its last change, and the earlier ones must have the same requester. */
static enum finding find_change(const struct br_history_search *search, struct bruit_bytes self,
                                struct br_history_entry *found)
{
    const struct br_history_query *query = &search->query;
    uint64_t last_ms = query->until_ms - SEARCH_AFTER_MS, first_ms = less(last_ms, query->cookies[SPAN]);
    struct br_history_entry other = {.id = 0};
    for (size_t i = 0; i < search->count; i++) {
        struct br_history_entry entry = br_history_search_entry(search, i);
        if (!br_bytes_equal(entry.by, self) || !is_asked_about(query, &entry) || entry.written_ms < first_ms ||
            first_written_ms(&entry) > last_ms)
            continue;
        if (other.id != 0 && !is_same_requester(&other, &entry))
            return AMBIGUOUS;
        other = entry;
        if (entry.written_ms == last_ms || (entry.written_ms > last_ms && found->id == 0))
            *found = entry;
    }
    if (found->id == 0 || lost_until_ms(search) >= less(last_ms, less(found->written_ms, found->time_ms)))
        return FORGOTTEN;
    return found->client.size > 0 ? FOUND : NO_REQUEST;
}

void br_history_write_finding(const struct br_history_search *search, struct bruit_bytes self, struct br_blob *out)
{
    struct br_history_entry found = {.id = 0};
    enum finding finding = find_change(search, self, &found);
    if (finding != FOUND || found.client.size > UINT8_MAX)
        found.client = found.token = br_bytes(NULL, 0);
    br_blob_add(out, br_bytes(((uint8_t[]){(uint8_t)finding, (uint8_t)found.client.size}), 2));
    br_blob_add(out, found.client);
    br_blob_add(out, found.token);
}

bool br_history_read_question(struct bruit_bytes payload, struct br_history_query *query)
{
    struct br_reader r;
    br_reader_init(&r, payload);
    uint8_t mark = br_read_u8(&r), action = br_read_u8(&r);
    uint64_t written_ms = br_read_u64(&r), span_ms = br_read_u32(&r);
    if (r.failed || mark != MARK || action >= ACTIONS || written_ms >= BR_HISTORY_ID_END)
        return false;
    span_ms += span_ms > 0 ? GOSSIP_DELAY_MS : 0;
    *query = (struct br_history_query){.is_exact = true,
                                       .shares = 1u << share_of_action(action),
                                       .since_ms = less(written_ms, span_ms + SEARCH_BEFORE_MS),
                                       .until_ms = written_ms + SEARCH_AFTER_MS,
                                       .cookies = {[ACTION] = action, [SPAN] = span_ms},
                                       .limit = SEARCH_LIMIT};
    br_history_query_name(query, br_reader_rest(&r));
    return true;
}

/* A kick dispatches events, which must not add to the journal while it is answering. */
static void send_answers(uv_timer_t *timer)
{
    br_agent_kick(timer->data);
}

static void answer_member(struct br_agent *agent, const struct br_history_search *search, struct br_blob *out)
{
    uint64_t handle = search->query.cookies[HANDLE];
    br_history_write_finding(search, br_agent_self(agent).name, out);
    if (!out->failed) /* else, or after an error, the asker calls us silent */
        (void)bruit_query_respond(agent->engine, handle, br_blob_bytes(out), br_agent_now(agent));
    struct asking *asking = br_feature_state(agent, &br_feature_history_ask);
    br_agent_ensure_timer(agent, &asking->send_timer, send_answers, 0);
}

static void take_question(struct br_agent *agent, const struct bruit_query *asked)
{
    struct br_history_question question = {.write_answer = answer_member};
    if (!br_history_read_question(asked->payload, &question.query))
        return;
    question.query.cookies[HANDLE] = asked->handle;
    br_history_ask_as_agent(agent, &question);
}

/* ------------------------------------------------------------------ asking */

static void write_remark(struct br_blob *out, struct bruit_bytes member, const char *words, bool is_silent)
{
    struct br_blob remark = BR_BLOB_EMPTY;
    br_history_write_name(&remark, member);
    br_blob_printf(&remark, " %s", words);
    br_pack_map(out, NULL, 2);
    br_pack_text(out, "Remark", br_blob_bytes(&remark));
    br_pack_bool(out, "Silent", is_silent);
    br_blob_release(&remark);
}

void br_history_read_finding(struct bruit_bytes payload, struct bruit_bytes member, struct br_blob *out)
{
    struct br_reader r;
    br_reader_init(&r, payload);
    uint8_t finding = br_read_u8(&r);
    struct bruit_bytes client = br_read_bytes(&r, br_read_u8(&r)), token = br_reader_rest(&r);
    if (r.failed || finding > AMBIGUOUS) {
        write_remark(out, member, "gives an answer that this release cannot read", true);
    } else if (finding == FORGOTTEN) {
        write_remark(out, member, "has no record of the request", false);
    } else if (finding == AMBIGUOUS) {
        write_remark(out, member, "took such requests from several clients then; its own history has each", false);
    } else {
        br_pack_map(out, NULL, (size_t)(client.size > 0) + (token.size > 0));
        if (client.size > 0)
            br_pack_text(out, "Client", client);
        if (token.size > 0)
            br_pack_text(out, "Token", token);
    }
}

static void cancel_question(struct br_agent *agent, struct br_call *call)
{
    if (agent->engine != NULL)
        (void)bruit_query_stop(agent->engine, (uint32_t)call->id, br_agent_now(agent)); /* it may have ended */
}

static void on_query_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_query query;
    struct bruit_query_answer answer;
    struct br_blob body = BR_BLOB_EMPTY;
    if (bruit_query_read(event, &query) == 0 && br_bytes_equal(query.name, br_bytes_text(PING)))
        take_question(agent, &query);
    bool is_answer = bruit_query_answer_read(event, &answer) == 0;
    if (!is_answer && event->type != BRUIT_EVENT_QUERY_DONE)
        return;
    struct asking *asking = br_feature_state(agent, &br_feature_history_ask);
    struct br_call *call = br_calls_find(&asking->calls, NULL, event->request);
    if (call == NULL || (is_answer && !br_bytes_equal(answer.from, br_blob_bytes(&call->filter))))
        return;
    if (is_answer && answer.is_ack) {
        call->value = true;
        return;
    }
    if (is_answer)
        br_history_read_finding(answer.payload, answer.from, &body);
    else
        write_remark(&body, br_blob_bytes(&call->filter),
                     call->value ? "does not say; library members and releases before 0.8 keep no journal"
                                 : "does not answer",
                     true);
    br_call_finish(call, NULL, &body);
}

struct token_args {
    struct bruit_bytes by, action, name;
    uint64_t written_ms, span_ms;
};

static const struct br_mp_field fields[] = {
    BR_RPC_FIELD(token_args, by, "By", TEXT, BR_MP_NO_PLACE),
    BR_RPC_FIELD(token_args, action, "Action", TEXT, BR_MP_NO_PLACE),
    BR_RPC_FIELD(token_args, name, "Name", TEXT, BR_MP_NO_PLACE),
    BR_RPC_FIELD(token_args, written_ms, "Written", U64, BR_MP_NO_PLACE),
    BR_RPC_FIELD(token_args, span_ms, "Span", U64, BR_MP_NO_PLACE),
};

static int send_question(struct br_agent *agent, const struct token_args *args, uint8_t action, uint32_t *id)
{
    uint8_t payload[2 + 8 + 4 + BR_HISTORY_NAME_MAX];
    struct br_writer w;
    br_writer_init(&w, payload, sizeof payload);
    br_write_u8(&w, MARK);
    br_write_u8(&w, action);
    br_write_u64(&w, args->written_ms);
    br_write_u32(&w, args->span_ms < UINT32_MAX ? (uint32_t)args->span_ms : UINT32_MAX);
    br_write_bytes(&w, args->name);
    bool is_direct = bruit_member_alive_count(agent->engine) <= DIRECT_MEMBERS_MAX;
    struct bruit_query_params params = {.struct_size = sizeof params,
                                        .name = br_bytes_text(PING),
                                        .payload = br_writer_bytes(&w),
                                        .nodes = &args->by,
                                        .node_count = 1,
                                        .ack = true,
                                        .timeout = ANSWER_TIME + (is_direct ? 0 : GOSSIP_TIME),
                                        .until = BRUIT_QUERY_UNTIL_RESPONDED,
                                        .is_direct = is_direct};
    return w.failed ? BRUIT_ETOOBIG : bruit_query_start(agent->engine, &params, id, br_agent_now(agent));
}

/* `history-token`: {By, Action, Name, Written, Span} of an entry -> {Token, Client}, or {Remark, Silent}. */
static const char *execute_token(struct br_request *request)
{
    const struct token_args *args = request->args;
    struct br_agent *agent = request->agent;
    struct asking *asking = request->state;
    struct bruit_status_member member;
    uint32_t id;
    int action = br_rpc_find_word(actions, args->action);
    if (action < 0 || args->by.size == 0 || args->written_ms == 0)
        return "give By, Action and Written of an entry of the kind key or service, but not of a change of health";
    bool is_known = bruit_status_find(agent->engine, args->by, &member) == 0;
    if (!is_known || member.status == BRUIT_STATUS_FAILED || member.status == BRUIT_STATUS_LEFT) {
        const char *fate = !is_known ? "is gone" : member.status == BRUIT_STATUS_LEFT ? "has left" : "has failed";
        write_remark(request->out, args->by, fate, true);
        return NULL;
    }
    if (asking->budget.burst == 0)
        br_token_bucket_init(&asking->budget, QUESTIONS_PER_SECOND, QUESTIONS_BURST, br_agent_now(agent));
    br_token_bucket_fill(&asking->budget, br_agent_now(agent));
    if (asking->budget.level <= 0)
        return "too many questions for tokens have come lately: try again";
    br_token_bucket_take(&asking->budget, 1);
    int error = send_question(agent, args, (uint8_t)action, &id);
    if (error == BRUIT_ETOOBIG)
        write_remark(request->out, args->by, "cannot be asked about so long a name: run the command there", false);
    if (error != 0)
        return error == BRUIT_ETOOBIG ? NULL : br_agent_strerror(error);
    struct br_call *call = br_call_open(request, &asking->calls, BR_CALL_CONCURRENT, id);
    if (call != NULL)
        br_blob_add(&call->filter, args->by);
    return NULL;
}

static void serve_token(struct br_http_request *request)
{
    static const struct br_api_field params[] = {
        {"by", "By", BR_API_TEXT, NULL},     {"action", "Action", BR_API_TEXT, NULL},
        {"name", "Name", BR_API_TEXT, ""},   {"written", "Written", BR_API_COUNT, NULL},
        {"span", "Span", BR_API_COUNT, "0"}, {0}};
    static const struct br_api_command command = {.name = "history-token", .error_status = 400, .fields = params};
    br_api_serve_command(request, &command);
}

static const struct br_rpc_command commands[] = {
    {"history-token", execute_token, BR_RPC_BODY(fields), .rule = {.right = BR_READ_ALL}, .cancel = cancel_question},
    {0}};

static const struct br_http_route routes[] = {{"/v1/bruit/history/token", serve_token, BR_HTTP_GET,
                                               .rule.right = BR_READ_ALL, .params = "by|action|name|written|span"},
                                              {0}};

const struct br_feature br_feature_history_ask = {
    .state_size = sizeof(struct asking),
    .commands = commands,
    .routes = routes,
    .engine_event = on_query_event,
};
