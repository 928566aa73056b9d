/*
 * Queries of others (docs/spec/wire/serf.md, sections 7.3 and 7.4).
 *
 * A query is handled once and passed on. If we pass its filters we acknowledge it and give it to the program. What is
 * needed to answer it is kept until too many later queries have come. An answer goes straight to the member that asked
 * and, if the query wants that, also through some relays.
 *
 * Relaying the answers of others is here, too. It needs no state.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/text.h"
#include "base/time.h"
#include "codec/addr.h"
#include "module/serf/query/filter.h"
#include "module/serf/parts.h"
#include "module/serf/query/core.h"

/* The most queries that can still be answered: 200 a second for 6.4 s, in a cluster of 10 to 99, would be 1,280. */
#define OPEN_QUERIES_MAX 2048

/*
 * What the filters of all queries together may cost in a second, in the unit of BR_FILTER_BUDGET: some 50 ms. One
 * datagram can bring 1,000 queries with 40 filters each, and would stop the engine for a long time.
 */
#define FILTERS_A_SECOND 10000000

/* For the numbers of recent queries: 512 times with an item or two take some 30 KB. */
#define RECALL_MEMORY_MAX (256 << 10)

/* More than the keys and numbers of a response take, and the header of a relay. */
#define RESPONSE_OVERHEAD 96
#define RELAY_OVERHEAD 128

/* memberlist's protocol from which a member may be asked to relay. */
#define RELAY_PROTOCOL_MIN 5

struct asked {
    uint64_t ltime;
    uint32_t id;
    uint8_t relay_factor;
    bool responded;
    struct bruit_addr addr;
    bruit_time deadline;
    struct br_buf *source; /* the name of whoever asks, or NULL */
};

/* ------------------------------------------------------------------ what may still be answered */

static void drop_first_asked(struct br_queries *q)
{
    struct asked *first = br_ring_front(&q->asked);
    br_buf_drop(br_host_alloc(q->host), first->source);
    br_ring_pop(&q->asked);
    q->asked_first++;
}

void br_query_answer_init(struct br_queries *q)
{
    struct br_alloc *alloc = br_host_alloc(q->host);
    q->asked_first = 1;
    br_token_bucket_init(&q->filter_budget, FILTERS_A_SECOND, FILTERS_A_SECOND, bruit_host_now(q->host));
    br_recall_init(&q->recall, alloc, RECALL_MEMORY_MAX);
    br_ring_init(&q->asked, alloc, sizeof(struct asked), OPEN_QUERIES_MAX);
}

void br_query_answer_fini(struct br_queries *q)
{
    while (br_ring_count(&q->asked) > 0)
        drop_first_asked(q);
    br_ring_fini(&q->asked);
    br_recall_fini(&q->recall);
}

/* Makes room for one more query: drops those that are past their deadline, and the oldest one if need be. */
static int reserve_asked(struct br_queries *q)
{
    const struct asked *first;
    while ((first = br_ring_front(&q->asked)) != NULL && first->deadline < bruit_host_now(q->host))
        drop_first_asked(q);
    if (br_ring_is_full(&q->asked))
        drop_first_asked(q);
    return br_ring_reserve(&q->asked, 1);
}

static bruit_time deadline_after(bruit_time now, int64_t timeout_ns)
{
    return timeout_ns <= 0 ? now : br_time_add(now, (uint64_t)timeout_ns);
}

/* Keeps what is needed to answer: the handle, or 0. */
static uint64_t keep_asked(struct br_queries *q, const struct br_serf_query *query)
{
    struct br_alloc *alloc = br_host_alloc(q->host);
    struct asked asked = {.ltime = query->ltime, .id = query->id, .relay_factor = query->relay_factor};
    if (br_addr_make(&asked.addr, query->addr, query->port) != 0 || query->port == 0 || reserve_asked(q) != 0)
        return 0;
    asked.deadline = deadline_after(bruit_host_now(q->host), query->timeout_ns);
    if (query->source_node.size > 0 && query->source_node.size <= BRUIT_NAME_MAX &&
        (asked.source = br_buf_new(alloc, query->source_node)) == NULL)
        return 0;
    *(struct asked *)br_ring_push(&q->asked) = asked;
    return q->asked_first + br_ring_count(&q->asked) - 1;
}

static struct asked *find_asked(const struct br_queries *q, uint64_t handle)
{
    uint64_t index = handle - q->asked_first;
    return handle < q->asked_first || index > UINT32_MAX ? NULL : br_ring_at(&q->asked, (uint32_t)index);
}

/*
 * May we send something to the address that a message gives for the member called `name`? With config.strict_relay it
 * has to be the address that we know; otherwise anybody could have us send anything anywhere.
 */
static bool may_send_to(const struct br_queries *q, struct bruit_bytes name, const struct bruit_addr *to)
{
    struct bruit_member member;
    if (!bruit_host_config(q->host)->strict_relay)
        return true;
    return bruit_member_get(br_query_engine(q), bruit_member_find(br_query_engine(q), name), &member) == 0 &&
           br_addr_same_host(&member.addr, to) && member.addr.port == to->port;
}

/* ------------------------------------------------------------------ through others */

/* Up to `most` members who may relay, each as likely as any other (Vitter's algorithm R). */
static uint32_t pick_relays(struct br_queries *q, bruit_node *picks, uint32_t most)
{
    struct bruit_member member;
    uint32_t seen = 0;
    for (bruit_node node = 0; (node = br_host_next_live(q->host, node, &member)) != 0;) {
        if (member.is_self || member.versions[1] < RELAY_PROTOCOL_MIN)
            continue;
        uint64_t place = seen < most ? seen : bruit_host_random_below(q->host, (uint64_t)seen + 1);
        seen++;
        if (place < most)
            picks[place] = node;
    }
    return seen < most ? seen : most;
}

static bool has_relays(const struct br_queries *q, const struct asked *asked)
{
    return asked->relay_factor > 0 && bruit_member_count(br_query_engine(q)) > asked->relay_factor;
}

static size_t relay_size_max(const struct asked *asked, struct bruit_bytes message)
{
    return message.size + br_buf_bytes(asked->source).size + RELAY_OVERHEAD;
}

static void write_relay(struct br_writer *w, const struct asked *asked, struct bruit_bytes message)
{
    br_serf_relay_encode(w, &(struct br_serf_relay){.ip = br_addr_ip(&asked->addr),
                                                    .port = asked->addr.port,
                                                    .node = br_buf_bytes(asked->source),
                                                    .message = message});
    BR_ASSERT(!w->failed);
}

static int send_relays(struct br_queries *q, const struct asked *asked, struct bruit_bytes relay)
{
    bruit_node picks[UINT8_MAX];
    uint32_t count = pick_relays(q, picks, asked->relay_factor);
    if (relay.size > q->options.response_size_limit)
        return BRUIT_ETOOBIG;
    for (uint32_t i = 0; i < count; i++) {
        struct bruit_member member;
        if (bruit_member_get(br_query_engine(q), picks[i], &member) == 0)
            (void)br_host_send_datagram(q->host, &member.addr, relay); /* the direct way counts */
    }
    return 0;
}

/* Passes an answer on through some others, if the query wants that: 0, BRUIT_ETOOBIG or BRUIT_ENOMEM. */
static int relay(struct br_queries *q, const struct asked *asked, struct bruit_bytes message)
{
    if (!has_relays(q, asked))
        return 0;
    size_t size = relay_size_max(asked, message);
    uint8_t *buffer = bruit_host_resize(q->host, NULL, 0, size);
    if (buffer == NULL)
        return BRUIT_ENOMEM;
    struct br_writer w;
    br_writer_init(&w, buffer, size);
    write_relay(&w, asked, message);
    int status = send_relays(q, asked, br_writer_bytes(&w));
    (void)bruit_host_resize(q->host, buffer, size, 0);
    return status;
}

/* ------------------------------------------------------------------ answering (section 7.4) */

static void write_response(const struct br_queries *q, struct br_writer *w, const struct asked *asked,
                           uint32_t flags, struct bruit_bytes payload)
{
    struct bruit_bytes name = bruit_member_name(br_query_engine(q), bruit_member_self(br_query_engine(q)));
    br_serf_response_encode(
        w, &(struct br_serf_response){
               .ltime = asked->ltime, .id = asked->id, .flags = flags, .from = name, .payload = payload});
}

static void send_ack(struct br_queries *q, const struct asked *asked, struct bruit_bytes name)
{
    uint8_t buffer[BRUIT_NAME_MAX + RESPONSE_OVERHEAD];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    write_response(q, &w, asked, BR_SERF_RESPONSE_ACK, br_bytes(NULL, 0));
    BR_ASSERT(!w.failed);
    /* `reachability` and `doctor` use this query to find out whether datagrams arrive. */
    int status = br_bytes_equal(name, br_bytes_text(BR_QUERY_INTERNAL "ping"))
                     ? br_host_send_datagram(q->host, &asked->addr, br_writer_bytes(&w))
                     : bruit_host_send(q->host, &asked->addr, br_writer_bytes(&w));
    if (status == 0)
        status = relay(q, asked, br_writer_bytes(&w));
    if (status != 0)
        BR_TRACE(q->tracer, answer_failed, .name = name, .why = bruit_strerror(status));
}

static int check_response(const struct br_queries *q, const struct asked *asked, struct bruit_bytes message,
                          bruit_time now)
{
    if (message.size > q->options.response_size_limit)
        return BRUIT_ETOOBIG;
    if (asked == NULL)
        return BRUIT_ETIMEOUT;
    if (asked->responded)
        return BRUIT_EEXIST;
    return asked->deadline < now ? BRUIT_ETIMEOUT : 0;
}

/*
 * Stands in for a query that is not kept any more: the length of the response is checked first, and for that it has to
 * be written.
 */
static const struct asked no_query = {.ltime = 0};

static int respond_with(struct br_queries *q, struct asked *asked, struct bruit_bytes payload,
                        uint8_t *buffer, size_t size)
{
    struct br_writer w;
    br_writer_init(&w, buffer, size);
    write_response(q, &w, asked != NULL ? asked : &no_query, 0, payload);
    BR_ASSERT(!w.failed);
    int status = check_response(q, asked, br_writer_bytes(&w), bruit_host_now(q->host));
    if (status == 0)
        status = bruit_host_send(q->host, &asked->addr, br_writer_bytes(&w));
    if (status == 0)
        status = relay(q, asked, br_writer_bytes(&w));
    if (status == 0)
        asked->responded = true;
    return status;
}

int br_query_respond(void *self, uint64_t handle, struct bruit_bytes payload)
{
    struct br_queries *q = self;
    if (payload.size > q->options.response_size_limit)
        return BRUIT_ETOOBIG;
    size_t size = payload.size + BRUIT_NAME_MAX + RESPONSE_OVERHEAD;
    uint8_t *buffer = bruit_host_resize(q->host, NULL, 0, size);
    if (buffer == NULL)
        return BRUIT_ENOMEM;
    int status = respond_with(q, find_asked(q, handle), payload, buffer, size);
    (void)bruit_host_resize(q->host, buffer, size, 0);
    return status;
}

int bruit_query_respond(struct bruit_engine *engine, uint64_t handle, struct bruit_bytes payload,
                        bruit_time now)
{
    struct br_queries *q = br_query_of(engine);
    if (q == NULL)
        return BRUIT_ENOENT;
    bruit_host_input(q->host, now);
    return br_query_respond(q, handle, payload);
}

/* An empty payload is nil, one byte; a long one has a header of three. */
size_t br_query_answer_room(void *self, uint64_t handle)
{
    struct br_queries *q = self;
    const struct asked *asked = find_asked(q, handle);
    uint8_t buffer[BRUIT_NAME_MAX + RESPONSE_OVERHEAD];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    write_response(q, &w, asked != NULL ? asked : &no_query, 0, br_bytes(NULL, 0));
    size_t used = br_writer_size(&w) + 2;
    return used < q->options.response_size_limit ? q->options.response_size_limit - used : 0;
}

void bruit_query_respond_text(const struct bruit_engine *engine, uint64_t handle, struct bruit_bytes payload,
                              int error, char *text, size_t size)
{
    struct br_queries *q = br_query_of(engine);
    struct br_text t;
    br_text_init(&t, text, size);
    if (error == BRUIT_ETOOBIG && q != NULL) {
        bool is_relayed = payload.size <= br_query_answer_room(q, handle);
        br_text_string(&t, is_relayed ? "relayed response exceeds limit of " : "response exceeds limit of ");
        br_text_u64(&t, q->options.response_size_limit);
        br_text_string(&t, " bytes");
    } else if (error == BRUIT_EEXIST) {
        br_text_string(&t, "response already sent");
    } else if (error == BRUIT_ETIMEOUT) {
        br_text_string(&t, "response is past the deadline");
    } else {
        br_text_string(&t, bruit_strerror(error));
    }
    (void)br_text_end(&t); /* cut is fine: it is for people */
}

/* ------------------------------------------------------------------ being asked (section 7.3) */

static void tell_query(struct br_queries *q, const struct br_serf_query *query, uint64_t handle)
{
    const struct asked *asked = find_asked(q, handle);
    struct bruit_query told = {.handle = handle,
                               .ltime = query->ltime,
                               .id = query->id,
                               .wants_ack = query->flags & BR_SERF_QUERY_ACK,
                               .is_internal = br_query_is_internal(query->name),
                               .relay_factor = query->relay_factor,
                               .deadline = asked->deadline,
                               .addr = asked->addr,
                               .source = query->source_node,
                               .name = query->name,
                               .payload = query->payload};
    const struct bruit_bytes parts[] = {br_bytes(&told, sizeof told), told.source, told.name, told.payload};
    struct bruit_event event = {.type = BRUIT_EVENT_QUERY};
    br_parts_emit(q->host, event, br_bytes_text("a query"), parts, 4);
}

int bruit_query_read(const struct bruit_event *event, struct bruit_query *out)
{
    struct bruit_bytes *const texts[] = {&out->source, &out->name, &out->payload};
    return br_parts_read(event, BRUIT_EVENT_QUERY, out, sizeof *out, texts, 3);
}

/* `_serf_ping` only wants its acknowledgement. */
void br_query_put(struct br_queries *q, const struct br_serf_query *query, uint64_t handle)
{
    if (!br_query_is_internal(query->name))
        return;
    const struct asked *asked = find_asked(q, handle);
    size_t prefix = sizeof BR_QUERY_INTERNAL - 1;
    struct bruit_bytes name = br_bytes(query->name.data + prefix, query->name.size - prefix);
    struct bruit_question question = {.id = handle,
                                      .name = name,
                                      .payload = query->payload,
                                      .source = query->source_node,
                                      .deadline = asked == NULL ? 0 : asked->deadline};
    if (!br_bytes_equal(name, br_bytes_text("ping")) && !br_host_question(q->host, &question))
        BR_TRACE(q->tracer, query_unhandled, .name = name);
}

static void broadcast_query(struct br_queries *q, const struct br_serf_query *query,
                            struct bruit_bytes message)
{
    bruit_handle handle = bruit_host_broadcast(q->host, message, BR_QUERY_ORDER);
    br_told_add(&q->told, query->ltime, query->id, handle);
}

/* Steps 1 to 4: 0 when the query is new, BRUIT_EEXIST when it is old or came before, BRUIT_ENOMEM or BRUIT_EFULL. */
static int screen(struct br_queries *q, const struct br_serf_query *query)
{
    br_lamport_witness(&q->clock, query->ltime);
    if (query->ltime < q->min_time)
        return BRUIT_EEXIST;
    if (br_recall_is_old(&q->recall, q->clock.time, query->ltime)) {
        BR_TRACE(q->tracer, query_old, .name = query->name, .ltime = query->ltime, .clock = q->clock.time);
        bruit_host_drop(q->host, BRUIT_DROP_EVENT_OLD);
        return BRUIT_EEXIST;
    }
    uint8_t id[4];
    br_store_u32(id, query->id);
    const struct br_recall_time *time = br_recall_find(&q->recall, query->ltime);
    for (uint32_t i = 0; time != NULL && i < time->count; i++)
        if (memcmp(time->bytes + 4 * (size_t)i, id, 4) == 0) {
            (void)br_told_hear(&q->told, q->host, query->ltime, query->id); /* or it was too long ago */
            return BRUIT_EEXIST;
        }
    int status = br_recall_add(&q->recall, query->ltime, br_bytes(id, sizeof id));
    if (status != 0) {
        BR_TRACE(q->tracer, query_refused, .name = query->name, .ltime = query->ltime,
                 .why = bruit_strerror(status));
        bruit_host_drop(q->host, BRUIT_DROP_EVENT_FULL);
    }
    return status;
}

/* What the filters of the next query may cost. */
static size_t filter_budget(struct br_queries *q)
{
    br_token_bucket_fill(&q->filter_budget, bruit_host_now(q->host));
    size_t level = (size_t)q->filter_budget.level;
    return level < BR_FILTER_BUDGET ? level : BR_FILTER_BUDGET;
}

static bool is_for_us(struct br_queries *q, const struct br_serf_query *query)
{
    if (query->filters.count == 0)
        return true;
    struct br_filters filters;
    struct bruit_member self = br_host_self(q->host);
    size_t budget = filter_budget(q);
    br_filters_init(&filters, br_host_alloc(q->host), query->filters, budget);
    bool passes = br_filters_pass(&filters, self.name, self.meta);
    br_token_bucket_take(&q->filter_budget, budget - filters.budget);
    if (filters.trouble != NULL) {
        BR_TRACE(q->tracer, query_filter, .name = query->name, .why = filters.trouble);
        bruit_host_drop(q->host, BRUIT_DROP_QUERY_FILTER);
    }
    br_filters_fini(&filters);
    return passes;
}

/* May we answer to the address that the query gives? */
static bool may_answer_query(struct br_queries *q, const struct br_serf_query *query)
{
    struct bruit_addr addr;
    if (br_addr_make(&addr, query->addr, query->port) != 0 || may_send_to(q, query->source_node, &addr))
        return true; /* keep_asked() refuses an address that is invalid */
    bruit_host_drop(q->host, BRUIT_DROP_RELAY_REFUSED);
    return false;
}

/* Steps 6 to 8. */
static uint64_t accept(struct br_queries *q, const struct br_serf_query *query)
{
    if (!is_for_us(q, query) || !may_answer_query(q, query))
        return 0;
    uint64_t handle = keep_asked(q, query);
    if (handle == 0) {
        BR_TRACE(q->tracer, query_refused, .name = query->name, .ltime = query->ltime,
                 .why = "its address is none, or there is no memory");
        return 0;
    }
    if (query->flags & BR_SERF_QUERY_ACK)
        send_ack(q, find_asked(q, handle), query->name);
    tell_query(q, query, handle);
    return handle;
}

int br_query_take(struct br_queries *q, const struct br_serf_query *query, struct bruit_bytes message,
                  bool pass_on, uint64_t *handle)
{
    int status = screen(q, query);
    if (status != 0)
        return status;
    if (pass_on)
        broadcast_query(q, query, message); /* the bytes as they came; best effort */
    *handle = accept(q, query);
    return 0;
}

void br_query_hear(struct br_queries *q, struct bruit_bytes message, struct bruit_bytes body,
                   const struct bruit_addr *from)
{
    struct br_serf_query query;
    if (br_serf_query_decode(&query, body) != 0) {
        BR_TRACE(q->tracer, bad_message, .what = "a query", .from = *from);
        bruit_host_drop(q->host, BRUIT_DROP_MALFORMED);
        return;
    }
    BR_TRACE(q->tracer, query, .name = query.name, .ltime = query.ltime);
    bool pass_on = !(query.flags & BR_SERF_QUERY_NO_BROADCAST);
    uint64_t handle;
    if (br_query_take(q, &query, message, pass_on, &handle) == 0 && handle != 0)
        br_query_put(q, &query, handle);
}

/* ------------------------------------------------------------------ relaying for others (section 3.10) */

void br_query_hear_relay(struct br_queries *q, struct bruit_bytes body, const struct bruit_addr *from)
{
    struct br_serf_relay header;
    struct bruit_addr to;
    if (br_serf_relay_decode(&header, body) != 0 || header.message.size == 0 ||
        br_addr_make(&to, header.ip, header.port) != 0 || to.port == 0) {
        BR_TRACE(q->tracer, bad_message, .what = "a relay", .from = *from);
        bruit_host_drop(q->host, BRUIT_DROP_MALFORMED);
        return;
    }
    if (!may_send_to(q, header.node, &to)) {
        bruit_host_drop(q->host, BRUIT_DROP_RELAY_REFUSED);
        return;
    }
    BR_TRACE(q->tracer, relaying, .addr = to);
    (void)bruit_host_send(q->host, &to, header.message); /* one of several ways */
}
