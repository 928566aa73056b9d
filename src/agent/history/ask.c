/*
 * The token behind a change; see ask.h.
 *
 * The question is Serf's ping query with a payload. Every kind of member acknowledges that query without a complaint in
 * its log, no program or handler sees it, and no client may send it.
 *
 *     question   u8 MARK | u8 kind | u64 the time of the write, by the writer's clock | name
 *     answer     u8 finding | u8 size | client | token
 */
#include "agent/history/ask.h"

#include "agent/api/command.h"
#include "agent/history/journal.h"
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

/* A request is not taken for the cause of a change that comes later than this. */
#define DELAY_MAX_MS 60000

enum finding { FOUND, NO_REQUEST, FORGOTTEN, AMBIGUOUS };

struct asking {
    struct br_calls calls; /* `id` is the query, `filter` the member, and `value` whether it has acknowledged */
    struct br_token_bucket budget;
    uv_timer_t send_timer;
};

/* ------------------------------------------------------------------ being asked */

static bool is_same_requester(const struct br_history_entry *a, const struct br_history_entry *b)
{
    size_t host = a->client.size;
    while (host > 0 && a->client.data[host - 1] != ':') /* each connection has another port */
        host--;
    return br_bytes_equal(a->token, b->token) && (host == 0) == (b->client.size == 0) &&
           br_bytes_has_prefix(b->client, br_bytes(a->client.data, host));
}

/* Looks among our own changes for those with exactly that time, or with `in_sums` for sums that span it. */
static enum finding find_change(const struct br_history_search *search, struct bruit_bytes self, bool in_sums,
                                struct br_history_entry *found)
{
    uint64_t written_ms = search->query.until_ms - SEARCH_AFTER_MS;
    enum finding finding = FORGOTTEN;
    for (size_t i = 0; i < search->count; i++) {
        struct br_history_entry entry = br_history_search_entry(search, i);
        bool spans = entry.count > 1 && written_ms < entry.written_ms &&
                     entry.written_ms - written_ms <= entry.time_ms - entry.earliest_ms + 1;
        if (!br_bytes_equal(entry.by, self) || br_history_is(&entry, "health") ||
            !(in_sums ? spans : entry.written_ms == written_ms))
            continue;
        if (finding != FORGOTTEN && !is_same_requester(found, &entry))
            return AMBIGUOUS;
        *found = entry;
        finding = entry.client.size > 0 ? FOUND : NO_REQUEST;
    }
    return finding;
}

/*
 * A change has its token only if it happens while the request executes. But a recursive delete goes on in parts, and
 * the registration of `service run` is published later. The request is then the name's last entry before the change.
 */
static bool find_earlier_request(const struct br_history_search *search, struct br_history_entry *found)
{
    for (size_t i = search->count; i-- > 0;) {
        struct br_history_entry last = br_history_search_entry(search, i);
        if (last.id >= found->id || !br_bytes_equal(last.instance, found->instance))
            continue;
        bool is_cause = br_history_is(found, "deleted") ? last.is_prefix : br_history_is(found, "registered");
        if (last.kind != BR_HISTORY_REQUEST || !is_cause || last.time_ms + DELAY_MAX_MS < found->time_ms)
            return false;
        *found = last;
        return true;
    }
    return false;
}

/* A kick dispatches events, which must not add to the journal while it is answering. */
static void send_answers(uv_timer_t *timer)
{
    br_agent_kick(timer->data);
}

static void answer_member(struct br_agent *agent, const struct br_history_search *search, struct br_blob *out)
{
    struct bruit_bytes self = br_agent_self(agent).name;
    struct br_history_entry found = {.id = 0};
    enum finding finding = find_change(search, self, false, &found);
    if (finding == FORGOTTEN)
        finding = find_change(search, self, true, &found);
    if (finding == NO_REQUEST && find_earlier_request(search, &found))
        finding = FOUND;
    if (finding != FOUND || found.client.size > UINT8_MAX)
        found.client = found.token = br_bytes(NULL, 0);
    br_blob_add(out, br_bytes(((uint8_t[]){(uint8_t)finding, (uint8_t)found.client.size}), 2));
    br_blob_add(out, found.client);
    br_blob_add(out, found.token);
    if (!out->failed) /* else, or after an error, the asker calls us silent */
        (void)bruit_query_respond(agent->engine, search->query.cookie, br_blob_bytes(out), br_agent_now(agent));
    struct asking *asking = br_feature_state(agent, &br_feature_history_ask);
    br_agent_ensure_timer(agent, &asking->send_timer, send_answers, 0);
}

static void take_question(struct br_agent *agent, const struct bruit_query *asked)
{
    struct br_history_question question = {.write_answer = answer_member};
    struct br_history_query *query = &question.query;
    struct br_reader r;
    br_reader_init(&r, asked->payload);
    uint8_t mark = br_read_u8(&r), kind = br_read_u8(&r);
    uint64_t written_ms = br_read_u64(&r);
    struct bruit_bytes name = br_reader_rest(&r);
    if (r.failed || mark != MARK || written_ms >= BR_HISTORY_ID_END || name.size > sizeof query->name)
        return;
    *query = (struct br_history_query){
        .name_size = name.size,
        .is_exact = true,
        .shares = 1u << BR_HISTORY_REQUEST |
                  (kind == BR_HISTORY_KEY ? 1u << BR_HISTORY_KEY | 1u << BR_HISTORY_DELETES : 1u << BR_HISTORY_SERVICE),
        .since_ms = written_ms > SEARCH_BEFORE_MS ? written_ms - SEARCH_BEFORE_MS : 0,
        .until_ms = written_ms + SEARCH_AFTER_MS,
        .cookie = asked->handle,
        .limit = SEARCH_LIMIT};
    if (name.size > 0)
        memcpy(query->name, name.data, name.size);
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

static void write_finding(struct br_blob *out, struct bruit_bytes member, struct bruit_bytes payload)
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
        write_remark(out, member, "took such requests from several clients then", false);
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
        write_finding(&body, answer.from, answer.payload);
    else
        write_remark(&body, br_blob_bytes(&call->filter),
                     call->value ? "does not say; library members and releases before 0.8 keep no journal"
                                 : "does not answer",
                     true);
    br_call_finish(call, NULL, &body);
}

struct token_args {
    struct bruit_bytes by, kind, name;
    uint64_t written_ms;
};

static const struct br_mp_field fields[] = {
    BR_RPC_FIELD(token_args, by, "By", TEXT, BR_MP_NO_PLACE),
    BR_RPC_FIELD(token_args, kind, "Kind", TEXT, BR_MP_NO_PLACE),
    BR_RPC_FIELD(token_args, name, "Name", TEXT, BR_MP_NO_PLACE),
    BR_RPC_FIELD(token_args, written_ms, "Written", U64, BR_MP_NO_PLACE),
};

static int send_question(struct br_agent *agent, const struct token_args *args, uint8_t kind, uint32_t *id)
{
    uint8_t payload[2 + 8 + BR_HISTORY_NAME_MAX];
    struct br_writer w;
    br_writer_init(&w, payload, sizeof payload);
    br_write_u8(&w, MARK);
    br_write_u8(&w, kind);
    br_write_u64(&w, args->written_ms);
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

/* `history-token`: {By, Kind, Name, Written} of an entry -> {Token, Client}, or {Remark, Silent}. */
static const char *execute_token(struct br_request *request)
{
    const struct token_args *args = request->args;
    struct br_agent *agent = request->agent;
    struct asking *asking = request->state;
    struct bruit_status_member member;
    uint32_t id;
    int kind = br_rpc_find_word(br_history_kinds, args->kind);
    if ((kind != BR_HISTORY_KEY && kind != BR_HISTORY_SERVICE) || args->by.size == 0 || args->written_ms == 0)
        return "give By, Kind and Written of an entry of the kind key or service";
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
    int error = send_question(agent, args, (uint8_t)kind, &id);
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
    static const struct br_api_field params[] = {{"by", "By", BR_API_TEXT, NULL},
                                                 {"kind", "Kind", BR_API_TEXT, NULL},
                                                 {"name", "Name", BR_API_TEXT, ""},
                                                 {"written", "Written", BR_API_COUNT, NULL},
                                                 {0}};
    static const struct br_api_command command = {.name = "history-token", .error_status = 400, .fields = params};
    br_api_serve_command(request, &command);
}

static const struct br_rpc_command commands[] = {
    {"history-token", execute_token, BR_RPC_BODY(fields), .rule = {.right = BR_READ_ALL}, .cancel = cancel_question},
    {0}};

static const struct br_http_route routes[] = {
    {"/v1/bruit/history/token", serve_token, BR_HTTP_GET, .rule.right = BR_READ_ALL, .params = "by|kind|name|written"},
    {0}};

const struct br_feature br_feature_history_ask = {
    .state_size = sizeof(struct asking),
    .commands = commands,
    .routes = routes,
    .engine_event = on_query_event,
};
