/*
 * Our own queries (docs/spec/wire/serf.md, sections 7.2 and 7.5), which the program or a module asks. A query is
 * encoded and sent to everybody, ourselves included, and its answers are collected until its deadline (collect.h).
 *
 * Timers: the deadline of each query; and, at once, a module's question that our own modules have to be asked.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/num.h"
#include "base/text.h"
#include "base/time.h"
#include "codec/addr.h"
#include "module/serf/query/filter.h"
#include "module/serf/parts.h"
#include "module/serf/query/core.h"

/* More than the keys and numbers of a query message take. */
#define QUERY_OVERHEAD 256

/* Serf's queries exist from this version of its protocol on. */
#define PROTOCOL_MIN 4

/* The most steps for finding out which members pass the filters of a query of ours: about 0.1 s. */
#define EXPECT_BUDGET 20000000

/*
 * Gossip sends the newest queries first, and members refuse one that is 512 behind the newest. So only so many of ours
 * are accepted until the queue is short again, even if they end at once.
 */
#define BURST_MAX 384
#define BURST_QUEUED_MIN 16

/* When there was no memory for the event that ends a query. Nothing special about the number. */
#define TELL_AGAIN (100 * BRUIT_MILLISECOND)

/* ------------------------------------------------------------------ asking (section 7.2) */

bruit_time bruit_query_default_timeout(const struct bruit_engine *engine)
{
    const struct br_queries *q = br_query_of(engine);
    if (q == NULL)
        return 0;
    bruit_time interval = bruit_host_config(q->host)->gossip_interval;
    uint32_t alive = (uint32_t)bruit_member_alive_count(engine);
    if (interval == 0) /* there are no gossip rounds; wait for as long as with the LAN profile */
        interval = 200 * BRUIT_MILLISECOND;
    return br_time_mul(interval, br_num_retransmit_limit(q->options.timeout_mult, alive));
}

/* Enough for all texts of a query, however they are encoded. */
static size_t text_size(const struct bruit_query_params *p)
{
    size_t size = p->name.size + p->payload.size + BRUIT_NAME_MAX + QUERY_OVERHEAD;
    for (size_t i = 0; i < p->node_count; i++)
        size += p->nodes[i].size + 8;
    for (size_t i = 0; i < p->tag_count; i++)
        size += p->tags[i].tag.size + p->tags[i].expr.size + 32;
    return size;
}

static void write_filter(struct br_writer *list, const struct br_serf_filter *filter, uint8_t *space,
                         size_t size)
{
    struct br_writer w;
    br_writer_init(&w, space, size);
    br_serf_filter_encode(&w, filter);
    br_mp_write_str(list, br_writer_bytes(&w));
}

/* One node filter if there are names, then one filter for each tag. `space` has room for two texts. */
static struct br_mp_list write_filters(struct br_writer *list, const struct bruit_query_params *p,
                                       uint8_t *space, size_t size)
{
    struct br_mp_list filters = {0};
    struct br_writer names;
    br_writer_init(&names, space, size);
    for (size_t i = 0; i < p->node_count; i++)
        br_mp_write_str(&names, p->nodes[i]);
    struct br_serf_filter by_node = {.kind = BR_SERF_FILTER_NODE,
                                     .nodes = {br_writer_bytes(&names), (uint32_t)p->node_count}};
    if (p->node_count > 0)
        write_filter(list, &by_node, space + size, size);
    for (size_t i = 0; i < p->tag_count; i++) {
        struct br_serf_filter by_tag = {
            .kind = BR_SERF_FILTER_TAG, .tag = p->tags[i].tag, .expr = p->tags[i].expr};
        write_filter(list, &by_tag, space + size, size);
    }
    filters.count = (uint32_t)p->tag_count + (p->node_count > 0 ? 1 : 0);
    if (filters.count > 0)
        filters.items = br_writer_bytes(list);
    return filters;
}

/* Finds out for which members the query is meant, as far as we know their tags. */
static int expect(struct br_queries *q, struct br_collector *c, struct br_mp_list list)
{
    struct br_filters filters;
    int status = 0;
    br_filters_init(&filters, br_host_alloc(q->host), list, EXPECT_BUDGET);
    struct bruit_member member;
    for (bruit_node node = 0; status == 0 && (node = br_host_next_live(q->host, node, &member)) != 0;) {
        if (list.count > 0 && !br_filters_pass(&filters, member.name, member.meta))
            continue;
        c->expected++;
        if (c->until != BRUIT_QUERY_UNTIL_TIMEOUT)
            status = br_collector_expect(&q->running, c, member.name);
    }
    if (filters.budget == 0)
        c->until = BRUIT_QUERY_UNTIL_TIMEOUT; /* it cost too much to find out, so nobody is expected */
    br_filters_fini(&filters);
    /* Members that join meanwhile may answer, too. But a peer that makes up names must not fill our memory. */
    c->party_max = (uint32_t)(2 * bruit_member_alive_count(br_query_engine(q)) + 16);
    return status;
}

/*
 * Keeps a module's question for our own modules until on_time(). They must not be asked now, while the module that asks
 * is still in its call.
 */
static void keep_question(struct br_queries *q, struct br_collector *c, struct bruit_bytes message,
                          uint64_t handle)
{
    c->question = br_buf_new(br_host_alloc(q->host), message); /* without memory only the others are asked */
    c->question_handle = handle;
    c->question_at = bruit_host_now(q->host);
}

/* Sends the query directly to all live members. Those that its filters exclude ignore it. */
static void send_to_each(struct br_queries *q, struct bruit_bytes message)
{
    struct bruit_member member;
    for (bruit_node node = 0; (node = br_host_next_live(q->host, node, &member)) != 0;)
        if (!member.is_self)
            (void)br_host_send_datagram(q->host, &member.addr, message);
}

static int launch(struct br_queries *q, struct br_collector *c, const struct bruit_query_params *p,
                  const struct br_serf_query *query, struct bruit_bytes message)
{
    bruit_time now = bruit_host_now(q->host);
    bool has_others =
        bruit_member_alive_count(br_query_engine(q)) > 1; /* otherwise it would be queued for ever */
    uint64_t handle = 0;
    c->ltime = query->ltime;
    c->id = query->id;
    c->wants_ack = p->ack;
    c->until = (uint8_t)p->until;
    c->deadline = br_time_add(now, (uint64_t)query->timeout_ns);
    int status = expect(q, c, query->filters);
    if (status == 0)
        status = br_query_take(q, query, message, has_others && !p->is_direct, &handle);
    if (status != 0)
        return status == BRUIT_EEXIST ? BRUIT_EFULL : status; /* a clock at its end: see module/serf/lamport.h */
    if (p->is_direct)
        send_to_each(q, message);
    if (handle != 0 && br_query_is_internal(query->name))
        keep_question(q, c, message, handle);
    br_collector_check(c, now);
    return 0;
}

static int start_with(struct br_queries *q, const struct bruit_query_params *p, uint32_t asker,
                      uint8_t *space, size_t size, uint32_t *request)
{
    struct bruit_member self = br_host_self(q->host);
    bruit_time timeout = p->timeout != 0 ? p->timeout : bruit_query_default_timeout(br_query_engine(q));
    struct br_writer list;
    struct br_writer w;
    br_writer_init(&list, space, size);
    br_writer_init(&w, space + size, size);
    struct br_serf_query query = {
        .ltime = q->clock.time,
        .id = (uint32_t)(bruit_host_random(q->host) & INT32_MAX),
        .flags = (p->ack ? BR_SERF_QUERY_ACK : 0) | (p->is_direct ? BR_SERF_QUERY_NO_BROADCAST : 0),
        .timeout_ns = timeout > INT64_MAX ? INT64_MAX : (int64_t)timeout,
        .name = p->name,
        .payload = p->payload,
        .addr = br_addr_ip(&self.addr),
        .port = self.addr.port,
        .relay_factor = p->relay_factor,
        .source_node = self.name,
        .filters = write_filters(&list, p, space + 2 * size, size),
    };
    br_serf_query_encode(&w, &query);
    BR_ASSERT(!list.failed && !w.failed);
    if (br_writer_size(&w) > q->options.query_size_limit)
        return BRUIT_ETOOBIG;
    struct br_collector *c = br_collectors_add(&q->running);
    if (c == NULL)
        return BRUIT_ENOMEM;
    c->asker = asker;
    int status = launch(q, c, p, &query, br_writer_bytes(&w));
    *request = c->request;
    if (status != 0) {
        br_collectors_remove(&q->running, c);
        br_collector_free(&q->running, c);
    }
    return status;
}

static int start(struct br_queries *q, const struct bruit_query_params *p, uint32_t asker, uint32_t *request)
{
    if (p->struct_size != sizeof *p || (unsigned)p->until > BRUIT_QUERY_UNTIL_RESPONDED ||
        (p->until == BRUIT_QUERY_UNTIL_ACKED && !p->ack))
        return BRUIT_EINVAL;
    if (bruit_host_config(q->host)->delegate_current < PROTOCOL_MIN)
        return BRUIT_ENOSYS;
    if (p->name.size > UINT16_MAX || p->payload.size > UINT16_MAX || p->node_count > UINT16_MAX ||
        p->tag_count > UINT16_MAX)
        return BRUIT_ETOOBIG;
    if (bruit_host_queued(q->host, BR_QUERY_ORDER) < BURST_QUEUED_MIN)
        q->burst = 0;
    if (q->running.count >= q->options.running_max || q->burst >= BURST_MAX)
        return BRUIT_EBUSY;
    if (q->clock.time == UINT64_MAX)
        return BRUIT_EFULL;
    size_t size = text_size(p);
    if (size > q->options.query_size_limit + 65536u) /* before anything is reserved for it */
        return BRUIT_ETOOBIG;
    uint8_t *space = bruit_host_resize(q->host, NULL, 0, 4 * size);
    if (space == NULL)
        return BRUIT_ENOMEM;
    int status = start_with(q, p, asker, space, size, request);
    (void)bruit_host_resize(q->host, space, 4 * size, 0);
    q->burst += status == 0;
    return status;
}

int bruit_query_start(struct bruit_engine *engine, const struct bruit_query_params *params, uint32_t *request,
                      bruit_time now)
{
    struct br_queries *q = br_query_of(engine);
    if (q == NULL)
        return br_module_missing(engine, &bruit_query_module);
    bruit_host_input(q->host, now);
    return bruit_is_stopping(engine) ? BRUIT_ECLOSED : start(q, params, 0, request);
}

/* A module's question is a query whose name has the prefix BR_QUERY_INTERNAL. */
int br_query_ask(void *self, uint32_t asker, const char *name, struct bruit_bytes payload, bool until_all,
                 uint32_t *request)
{
    uint8_t full[64];
    struct br_writer w;
    br_writer_init(&w, full, sizeof full);
    br_write_bytes(&w, br_bytes_text(BR_QUERY_INTERNAL));
    br_write_bytes(&w, br_bytes_string(name));
    if (w.failed)
        return BRUIT_EINVAL;
    struct bruit_query_params params = {
        .struct_size = sizeof params,
        .name = br_writer_bytes(&w),
        .payload = payload,
        .until = until_all ? BRUIT_QUERY_UNTIL_RESPONDED : BRUIT_QUERY_UNTIL_TIMEOUT,
    };
    return start(self, &params, asker + 1, request);
}

int bruit_query_stop(struct bruit_engine *engine, uint32_t request, bruit_time now)
{
    struct br_queries *q = br_query_of(engine);
    if (q == NULL)
        return BRUIT_ENOENT;
    bruit_host_input(q->host, now);
    struct br_collector *c = br_collectors_find(&q->running, request);
    if (c == NULL || c->asker != 0)
        return BRUIT_ENOENT;
    c->is_early |= c->deadline > now;
    c->deadline = br_time_min(c->deadline, now);
    return 0;
}

void bruit_query_start_text(const struct bruit_engine *engine, int error, char *text, size_t size)
{
    const struct br_queries *q = br_query_of(engine);
    struct br_text t;
    br_text_init(&t, text, size);
    if (error == BRUIT_ETOOBIG && q != NULL) {
        br_text_string(&t, "query exceeds limit of ");
        br_text_u64(&t, q->options.query_size_limit);
        br_text_string(&t, " bytes");
    } else {
        br_text_string(&t, error == BRUIT_ENOSYS ? "Feature not supported" : bruit_strerror(error));
    }
    (void)br_text_end(&t); /* cut is fine: it is for people */
}

/* ------------------------------------------------------------------ collecting (section 7.5) */

/* Gives an answer to the program or the module that asked. */
static void deliver(struct br_queries *q, const struct br_collector *c,
                    const struct br_serf_response *response)
{
    bool is_ack = response->flags & BR_SERF_RESPONSE_ACK;
    if (c->asker != 0) {
        if (!is_ack)
            br_host_answered(q->host, c->asker - 1,
                             &(struct bruit_answer){
                                 .ask = c->request, .from = response->from, .payload = response->payload});
        return;
    }
    struct bruit_query_answer told = {.from = response->from, .payload = response->payload, .is_ack = is_ack};
    const struct bruit_bytes parts[] = {br_bytes(&told, sizeof told), told.from, told.payload};
    struct bruit_event event = {.type = is_ack ? BRUIT_EVENT_QUERY_ACK : BRUIT_EVENT_QUERY_RESPONSE,
                                .request = c->request};
    br_parts_emit(q->host, event, br_bytes_text("a query"), parts, 3);
}

int bruit_query_answer_read(const struct bruit_event *event, struct bruit_query_answer *out)
{
    struct bruit_bytes *const texts[] = {&out->from, &out->payload};
    uint32_t type = event->type == BRUIT_EVENT_QUERY_ACK ? event->type : BRUIT_EVENT_QUERY_RESPONSE;
    return br_parts_read(event, type, out, sizeof *out, texts, 2);
}

static struct br_collector *collector_for(struct br_queries *q, const struct br_serf_response *response)
{
    struct br_collector *c = br_collectors_at(&q->running, response->ltime);
    if (c != NULL && c->id == response->id)
        return c;
    if (c == NULL)
        BR_TRACE(q->tracer, reply_unknown, .ltime = response->ltime, .id = response->id,
                 .from = response->from);
    else
        BR_TRACE(q->tracer, reply_mismatch, .ours = c->id, .theirs = response->id);
    bruit_host_drop(q->host, BRUIT_DROP_ANSWER_UNKNOWN);
    return NULL;
}

void br_query_hear_response(struct br_queries *q, struct bruit_bytes body, const struct bruit_addr *from)
{
    struct br_serf_response response;
    bruit_time now = bruit_host_now(q->host);
    if (br_serf_response_decode(&response, body) != 0) {
        BR_TRACE(q->tracer, bad_message, .what = "an answer", .from = *from);
        bruit_host_drop(q->host, BRUIT_DROP_MALFORMED);
        return;
    }
    BR_TRACE(q->tracer, query_response, .from = response.from);
    struct br_collector *c = collector_for(q, &response);
    bool is_ack = response.flags & BR_SERF_RESPONSE_ACK;
    if (c == NULL || c->deadline <= now || (is_ack && !c->wants_ack))
        return;
    int status = br_collector_hear(&q->running, c, response.from, is_ack, now);
    if (status == 0) {
        deliver(q, c, &response);
    } else if (status != BRUIT_EEXIST) {
        BR_TRACE(q->tracer, reply_lost, .from = response.from, .why = bruit_strerror(status));
        bruit_host_drop(q->host, BRUIT_DROP_ANSWER_UNKNOWN);
    }
}

/* ------------------------------------------------------------------ time */

static int tell_done(struct br_queries *q, const struct br_collector *c)
{
    struct bruit_query_done done = {
        .expected = c->expected, .acks = c->acks, .responses = c->responses, .is_early = c->is_early};
    struct bruit_event event = {
        .type = BRUIT_EVENT_QUERY_DONE, .request = c->request, .data = br_bytes(&done, sizeof done)};
    return br_host_conclude(q->host, &event);
}

/* The program waits for the end: where there is no memory to tell it, the query stays a little longer. */
static void end(struct br_queries *q, struct br_collector *c)
{
    struct bruit_answer last = {
        .ask = c->request, .is_last = true, .is_early = c->is_early, .expected = c->expected};
    uint32_t asker = c->asker;
    if (asker == 0 && tell_done(q, c) != 0) {
        c->deadline = br_time_add(bruit_host_now(q->host), TELL_AGAIN);
        return;
    }
    br_collectors_remove(&q->running, c);
    br_collector_free(&q->running, c);
    if (asker != 0)
        br_host_answered(q->host, asker - 1, &last);
}

int bruit_query_done_read(const struct bruit_event *event, struct bruit_query_done *out)
{
    return br_parts_read(event, BRUIT_EVENT_QUERY_DONE, out, sizeof *out, NULL, 0);
}

/* Asks our own modules what keep_question() has kept. */
static void ask_ourselves(struct br_queries *q, struct br_collector *c)
{
    struct br_buf *message = c->question;
    struct br_serf_query query;
    struct bruit_bytes bytes = br_buf_bytes(message);
    uint64_t handle = c->question_handle;
    c->question = NULL;
    int status = br_serf_query_decode(&query, br_bytes(bytes.data + 1, bytes.size - 1));
    BR_ASSERT(status == 0);
    br_query_put(q, &query, handle);
    br_buf_drop(br_host_alloc(q->host), message);
}

void br_query_on_time(void *self)
{
    struct br_queries *q = self;
    struct br_collector *c;
    while ((c = br_collectors_due(&q->running, bruit_host_now(q->host))) != NULL) {
        if (c->question != NULL)
            ask_ourselves(q, c);
        else
            end(q, c);
    }
}
