/* A simulation that queues its events for Python, and the module that carries the messages of a Python protocol. */
#include "bridge.h"
#include "records.h"

#include "base/check.h"

#define EVENT_MESSAGE (BRUIT_EVENT_MODULE + 1000)

/* ---- the carrier ---- */

static int carrier_init(void *self, struct bruit_host *host)
{
    *(struct bruit_host **)self = host;
    return 0;
}

static void carrier_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body,
                               const struct bruit_addr *from)
{
    struct bruit_event event = {.type = EVENT_MESSAGE, .data = body};
    (void)message, (void)from;
    (void)bruit_host_emit(*(struct bruit_host **)self, &event); /* without memory, the datagram is lost */
}

static const uint8_t carrier_types[] = {BR_PY_MESSAGE_TYPE};
static const struct bruit_module carrier = {.struct_size = sizeof carrier,
                                            .name = "carrier",
                                            .state_size = sizeof(struct bruit_host *),
                                            .message_types = carrier_types,
                                            .message_type_count = 1,
                                            .init = carrier_init,
                                            .on_message = carrier_on_message};

void br_py_config_carrier(struct bruit_config *config)
{
    static const struct bruit_module *const modules[] = {&carrier};
    config->modules = modules;
    config->module_count = 1;
}

int br_py_sim_send(struct bruit_sim *sim, uint32_t from, uint32_t to, const char *message, size_t size)
{
    struct bruit_engine *engine = bruit_sim_engine(sim, from);
    if (engine == NULL)
        return BRUIT_ECLOSED;
    struct bruit_host **host = bruit_engine_module(engine, &carrier);
    BR_ASSERT(host != NULL);
    struct bruit_addr addr = bruit_sim_addr(sim, to);
    int error = bruit_host_send(*host, &addr, br_bytes(message, size));
    bruit_sim_kick(sim, from);
    return error;
}

/* ---- news ---- */

static void begin_news(struct br_blob *news, const struct bruit_sim *sim, uint32_t node)
{
    br_pack_array(news, NULL, 3);
    br_pack_uint(news, NULL, bruit_sim_time(sim, node));
    br_pack_uint(news, NULL, node);
}

static void on_event(void *context, struct bruit_sim *sim, uint32_t node, const struct bruit_event *event)
{
    struct br_blob *news = context;
    if (event->type == BRUIT_EVENT_STATUS || event->type == BRUIT_EVENT_USER) {
        begin_news(news, sim, node);
        br_py_pack_event(news, bruit_sim_engine(sim, node), event);
    } else if (event->type == EVENT_MESSAGE) {
        begin_news(news, sim, node);
        br_py_pack_head(news, "message", 1);
        br_py_pack_bytes(news, event->data);
    } else if (event->type == BRUIT_EVENT_MEMBER && (event->changes & BRUIT_CHANGE_SUSPECTED) != 0) {
        begin_news(news, sim, node);
        br_py_pack_head(news, "suspected", 1);
        br_pack_text(news, NULL, bruit_member_name(bruit_sim_engine(sim, node), event->node));
    } else if (event->type == BRUIT_EVENT_LEAVE_DONE) {
        bruit_sim_kill(sim, node); /* a program ends after its leave */
    }
}

static void on_alarm(void *news, struct bruit_sim *sim, uint32_t node)
{
    begin_news(news, sim, node);
    br_py_pack_head(news, "round", 0);
}

static void on_start(void *news, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine)
{
    (void)news, (void)sim, (void)node;
    (void)bruit_owner_configure(engine, bruit_owner_site_of_tags, NULL); /* a carrier has no such module */
}

static int on_load(void *news, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine,
                   struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    (void)news, (void)sim, (void)node;
    return br_bytes_equal(space, bruit_text(bruit_kv_module.name)) ? bruit_kv_load(engine, key, value) : 0;
}

void br_py_sim_report_to(struct bruit_sim_config *config, struct br_blob *news)
{
    BR_ASSERT(config->shards == 1); /* the queue has no lock */
    config->context = news;
    config->on_event = on_event;
    config->on_alarm = on_alarm;
    config->on_start = on_start;
    config->on_load = on_load;
    config->engine.has_store = true;
}
