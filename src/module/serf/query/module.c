/*
 * Queries: a module (docs/spec/wire/serf.md, sections 4, 7.2 to 7.5 and 8).
 *
 * This file has the module's table, options and clock. ask.c sends our queries, and answer.c answers those
 * of others. The module also carries the questions of other modules: see br_host_carry(). Name conflicts and key
 * changes must travel as Serf's internal queries, and modules must not depend on each other.
 */
#include "module/serf/query/core.h"

#include "base/bytes.h"

struct br_queries *br_query_of(const struct bruit_engine *engine)
{
    return bruit_engine_module(engine, &bruit_query_module);
}

/* ------------------------------------------------------------------ messages, time and members */

static void query_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body,
                             const struct bruit_addr *from)
{
    switch (message.data[0]) {
    case BR_SERF_QUERY: br_query_hear(self, message, body, from); break;
    case BR_SERF_QUERY_RESPONSE: br_query_hear_response(self, body, from); break;
    default: br_query_hear_relay(self, body, from); break;
    }
}

static bruit_time query_deadline(const void *self)
{
    return br_collectors_deadline(&((const struct br_queries *)self)->running);
}

static void query_on_member(void *self, bruit_node node, uint32_t changes)
{
    struct br_queries *q = self;
    if (changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT))
        br_collectors_forget(&q->running, bruit_member_name(br_query_engine(q), node),
                             bruit_host_now(q->host));
}

/* ------------------------------------------------------------------ push/pull */

static int query_export_section(void *self, struct bruit_document *document, const char *key, bool join)
{
    const struct br_queries *q = self;
    (void)key; /* there is one */
    (void)join;
    return br_lamport_export(&q->clock, document);
}

static void query_merge_sections(void *self, const struct bruit_document *document, bool join, bool active)
{
    struct br_queries *q = self;
    (void)join;
    (void)active;
    (void)br_lamport_merge(&q->clock, document, "QueryLTime");
}

/* ------------------------------------------------------------------ life */

void bruit_query_options_default(struct bruit_query_options *options)
{
    *options = (struct bruit_query_options){.struct_size = sizeof *options,
                                            .query_size_limit = 1024,
                                            .response_size_limit = 1024,
                                            .timeout_mult = 16,
                                            .running_max = 256};
}

int bruit_query_configure(struct bruit_engine *engine, const struct bruit_query_options *options)
{
    struct br_queries *q = br_query_of(engine);
    if (q == NULL)
        return BRUIT_ENOENT;
    if (options->struct_size != sizeof *options || options->query_size_limit == 0 ||
        options->query_size_limit > UINT16_MAX || options->response_size_limit == 0 ||
        options->response_size_limit > UINT16_MAX || options->timeout_mult == 0 || options->running_max == 0)
        return BRUIT_EINVAL;
    q->options = *options;
    return 0;
}

static int query_init(void *self, struct bruit_host *host)
{
    struct br_queries *q = self;
    uint8_t key[16];
    br_store_u64(key, bruit_host_random(host));
    br_store_u64(key + 8, bruit_host_random(host));
    q->host = host;
    q->tracer = br_host_tracer(host);
    bruit_query_options_default(&q->options);
    br_lamport_init(&q->clock);
    br_collectors_init(&q->running, br_host_alloc(host), key);
    br_query_answer_init(q);
    br_host_carry(host, &(struct br_carrier){.self = q,
                                             .ask = br_query_ask,
                                             .answer = br_query_respond,
                                             .answer_room = br_query_answer_room});
    return 0;
}

static void query_fini(void *self)
{
    struct br_queries *q = self;
    br_query_answer_fini(q);
    br_collectors_fini(&q->running);
}

static const uint8_t query_message_types[] = {BR_SERF_QUERY, BR_SERF_QUERY_RESPONSE, BR_SERF_RELAY};
static const char *const query_section_keys[] = {"QueryLTime"};

const struct bruit_module bruit_query_module = {
    .struct_size = sizeof bruit_query_module,
    .name = "query",
    .state_size = sizeof(struct br_queries),
    .message_types = query_message_types,
    .message_type_count = sizeof query_message_types,
    .section_keys = query_section_keys,
    .section_key_count = sizeof query_section_keys / sizeof query_section_keys[0],
    .init = query_init,
    .fini = query_fini,
    .on_member = query_on_member,
    .on_message = query_on_message,
    .export_section = query_export_section,
    .merge_sections = query_merge_sections,
    .deadline = query_deadline,
    .on_time = br_query_on_time,
};

/* ------------------------------------------------------------------ the clock */

void bruit_query_ignore_before(struct bruit_engine *engine, uint64_t ltime)
{
    struct br_queries *q = br_query_of(engine);
    if (q != NULL && ltime > q->min_time)
        q->min_time = ltime;
}

uint64_t bruit_query_time(const struct bruit_engine *engine)
{
    const struct br_queries *q = br_query_of(engine);
    return q == NULL ? 0 : q->clock.time;
}

size_t bruit_query_queued(const struct bruit_engine *engine)
{
    const struct br_queries *q = br_query_of(engine);
    return q == NULL ? 0 : bruit_host_queued(q->host, BR_QUERY_ORDER);
}

void bruit_query_witness(struct bruit_engine *engine, uint64_t seen)
{
    struct br_queries *q = br_query_of(engine);
    if (q != NULL)
        br_lamport_witness(&q->clock, seen);
}
