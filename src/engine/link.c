/*
 * Connects the links (link/link.h) to streams, modules and the failure detector. A module's channel has its index.
 */
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "engine/progress.h"
#include "module/host.h"

/* ---- what the links report ---- */

static void on_link_up(void *context, const struct br_link *link)
{
    struct bruit_engine *engine = context;
    uint32_t slot = link->slot;
    if (link->purpose == BR_LINK_DATA)
        br_reuse_review(engine, slot);
    for (unsigned i = 0; i < engine->host_count && link->stage == BR_LINK_UP; i++)
        if ((link->common & ~link->resumed) >> i & 1 && engine->hosts[i].hooks.on_link_up != NULL)
            engine->hosts[i].hooks.on_link_up(engine->hosts[i].state, slot);
    for (unsigned i = 0; i < engine->host_count && link->purpose == BR_LINK_DATA; i++) {
        const struct bruit_host *host = &engine->hosts[i];
        if (link->common >> i & 1 || !br_links_release(&engine->links, slot, BR_LINK_DATA, i))
            continue;
        if (host->hooks.on_link_down != NULL)
            host->hooks.on_link_down(host->state, slot, BRUIT_ENOENT);
    }
}

static void on_link_down(void *context, const struct br_link_report *report)
{
    struct bruit_engine *engine = context;
    /* Kernels test watch links each second. What has broken one may have broken the data links unnoticed. */
    if (report->purpose == BR_LINK_WATCH && report->was_up && report->end == BR_LINK_END_ERROR)
        br_links_check_all(&engine->links);
    if (report->purpose == BR_LINK_WATCH)
        br_engine_watch_link_down(engine, report);
    else
        br_reuse_review(engine, report->slot);
    /* BRUIT_ENOENT says here that another member has answered. To a module it would say that the member lacks it. */
    int error = report->error == BRUIT_ENOENT ? BRUIT_EUNREACHABLE : report->error;
    for (unsigned i = 0; i < engine->host_count && report->purpose == BR_LINK_DATA; i++)
        if (report->channels >> i & 1 && engine->hosts[i].hooks.on_link_down != NULL)
            engine->hosts[i].hooks.on_link_down(engine->hosts[i].state, report->slot, error);
    if (report->was_up && report->end != BR_LINK_END_FIN && report->end != BR_LINK_END_RESTART)
        br_life_on_link_lost(engine, report->slot);
}

static void on_link_message(void *context, uint32_t slot, unsigned channel, struct bruit_bytes message)
{
    struct bruit_engine *engine = context;
    if (channel == br_reuse_channel(engine)) {
        br_reuse_receive(engine, slot, message);
        return;
    }
    engine->core.counters.user_in++;
    engine->core.counters.user_bytes_in += message.size;
    engine->hosts[channel].hooks.on_link_message(engine->hosts[channel].state, slot, message);
}

static void on_link_writable(void *context, uint32_t slot, unsigned channel)
{
    const struct bruit_engine *engine = context;
    if (channel != br_reuse_channel(engine) && engine->hosts[channel].hooks.on_link_writable != NULL)
        engine->hosts[channel].hooks.on_link_writable(engine->hosts[channel].state, slot);
}

static uint32_t give_link_number(void *context)
{
    return br_streams_next_number(context);
}

static void on_link_drop(void *context, const struct bruit_addr *from, enum bruit_drop reason)
{
    br_engine_drop(context, from, true, reason);
}

static bool is_link_peer_indirect(void *context, uint32_t slot)
{
    return br_engine_is_indirect(context, slot);
}

const struct br_link_listener br_engine_link_listener = {
    .up = on_link_up,
    .down = on_link_down,
    .message = on_link_message,
    .writable = on_link_writable,
    .number = give_link_number,
    .drop = on_link_drop,
    .is_indirect = is_link_peer_indirect,
};

/* ---- hellos ---- */

/*
 * A hello says which life of ours the dialler knows. A restart without a join, or a join through a Serf member, is
 * noticed only here.
 */
static void learn_from_hello(struct bruit_engine *engine, const struct br_link_hello *hello)
{
    struct br_core *core = &engine->core;
    uint32_t slot = br_link_dialler(core, hello);
    struct br_alive known = br_fragment_alive(br_core_fragment(core, core->self), hello->known_incarnation);
    if (!br_bytes_equal(hello->to, known.node))
        return;
    if (slot != 0 && slot != core->self)
        br_life_heard(engine, slot, BR_HEARD_MEMBER, (struct br_life){hello->life, hello->more});
    known.life = hello->known_life;
    if (br_process_is_mistaken(core, known.life))
        (void)br_claim_alive_of(engine, core->self, &known); /* without memory, the next hello repeats it */
}

void br_engine_take_hello(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes body)
{
    struct br_link_hello hello;
    if (!br_core_keeps_lives(&engine->core)) {
        br_stream_drop(engine, stream, BRUIT_DROP_UNKNOWN_TYPE, BRUIT_EFORMAT);
        return;
    }
    if (br_link_hello_decode(&hello, body) != 0) {
        br_stream_drop(engine, stream, BRUIT_DROP_MALFORMED, BRUIT_EFORMAT);
        return;
    }
    if (engine->tls != NULL && !br_tunnel_may_speak_for(engine->tls, stream->number, hello.from)) {
        br_stream_drop(engine, stream, BRUIT_DROP_LINK_REFUSED, BRUIT_EKEY);
        return;
    }
    learn_from_hello(engine, &hello);
    int status = br_links_accept(&engine->links, stream->number, &stream->peer, &hello, stream->reader.wire);
    if (status == BRUIT_EFULL) {
        br_stream_drop(engine, stream, BRUIT_DROP_LINK_REFUSED, status);
        return;
    }
    if (status == 0) { /* the link has the connection now, so the end of the stream must not close it */
        stream->number = 0;
        (void)br_connection_hear(&stream->connection, BR_DRIVER_CLOSED);
    }
    br_stream_end(engine, stream, status);
}

/* ---- services of <bruit/module.h> ---- */

static unsigned channel_of(const struct bruit_host *host)
{
    return (unsigned)(host - host->engine->hosts);
}

static struct br_link *link_of(const struct bruit_host *host, bruit_node node)
{
    struct br_link *link = br_links_find_up(&host->engine->links, node, BR_LINK_DATA);
    return link != NULL && link->common >> channel_of(host) & 1 ? link : NULL;
}

bool bruit_host_can_link(const struct bruit_host *host, bruit_node node)
{
    const struct br_core *core = &host->engine->core;
    return host->hooks.on_link_message != NULL && !core->leaving && br_view_is_listed(&core->view, node) &&
           br_view_is_live(&core->view, node) && node != core->self && br_has_trait(core, node, BRUIT_TRAIT_LINKS);
}

bruit_node bruit_host_uplink(const struct bruit_host *host)
{
    return br_uplink_of(&host->engine->core.view);
}

bool bruit_host_must_dial(const struct bruit_host *host)
{
    (void)host;
    return false;
}

int bruit_host_link_open(struct bruit_host *host, bruit_node node)
{
    struct br_links *links = &host->engine->links;
    if (!bruit_host_can_link(host, node) ||
        (br_links_find_up(links, node, BR_LINK_DATA) != NULL && link_of(host, node) == NULL))
        return BRUIT_ENOENT;
    return br_links_want(links, node, BR_LINK_DATA, channel_of(host));
}

void bruit_host_link_close(struct bruit_host *host, bruit_node node)
{
    (void)br_links_release(&host->engine->links, node, BR_LINK_DATA, channel_of(host));
}

bool bruit_host_link_is_up(const struct bruit_host *host, bruit_node node)
{
    return link_of(host, node) != NULL;
}

bruit_time bruit_host_link_round_trip(const struct bruit_host *host, bruit_node node)
{
    const struct br_link *link = link_of(host, node);
    return link == NULL ? 0 : link->round_trip;
}

/* On a fast line no message takes this long. */
#define ARRIVAL_SLOW (100 * BRUIT_MILLISECOND)
/* A message that has made no progress for this long may have lost its sender. */
#define ARRIVAL_STUCK (2 * BRUIT_SECOND)

static bool is_arriving_slowly(const struct br_core *core, bruit_time since, bruit_time heard_at)
{
    return br_time_since(since, core->now) >= ARRIVAL_SLOW && br_time_since(heard_at, core->now) < ARRIVAL_STUCK;
}

/* A record tells its channel only at the end. */
static bool is_link_receiving_slowly(const struct bruit_host *host, const struct br_link *link)
{
    if (link->stage != BR_LINK_UP || !(link->common >> channel_of(host) & 1))
        return false;
    const struct br_channel *channel = &link->channels[channel_of(host)];
    bruit_time since = channel->in_size > 0 ? channel->in_since : link->in_size > 0 ? link->in_since : BRUIT_NEVER;
    return is_arriving_slowly(&host->engine->core, since, link->heard_at);
}

bool br_host_is_receiving_slowly(const struct bruit_host *host, bruit_node node)
{
    const struct bruit_engine *engine = host->engine;
    const struct br_core *core = &engine->core;
    if (node != 0 && !br_view_is_listed(&core->view, node))
        return false;
    for (uint32_t i = 0; i < engine->links.count; i++)
        if ((node == 0 || engine->links.items[i]->slot == node) &&
            is_link_receiving_slowly(host, engine->links.items[i]))
            return true;
    struct bruit_addr addr = node == 0 ? (struct bruit_addr){0} : br_core_addr(core, node);
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        const struct br_stream *stream = engine->streams.items[i];
        /* Without bytes it may be in a handshake of TLS, which is slow over any far line, however wide. */
        if (stream->purpose == BR_STREAM_THEIRS && stream->stage == BR_STREAM_READING && stream->in_size > 0 &&
            (node == 0 || br_addr_same_host(&stream->peer, &addr)) &&
            is_arriving_slowly(core, stream->began_at, stream->heard_at))
            return true;
    }
    return false;
}

bruit_time br_host_line_time(const struct bruit_host *host, bruit_node node, enum br_line_way way)
{
    const struct br_link *link = link_of(host, node);
    if (link != NULL)
        return link->trials.took[way];
    bool lacks_channel = br_links_find_up(&host->engine->links, node, BR_LINK_DATA) != NULL;
    return bruit_host_can_link(host, node) && !lacks_channel ? BRUIT_NEVER : 0;
}

bruit_time br_host_try_line(struct bruit_host *host, bruit_node node, enum br_line_way way)
{
    struct br_link *link = link_of(host, node);
    if (link != NULL)
        br_link_try(&host->engine->links, link, channel_of(host), way);
    return br_host_line_time(host, node, way);
}

static int send_on_link(struct bruit_host *host, bruit_node node, struct bruit_bytes message, enum br_link_haste haste,
                        size_t queue_max)
{
    struct br_link *link = link_of(host, node);
    return link == NULL ? BRUIT_ENOENT
                        : br_link_send(&host->engine->links, link, channel_of(host), message, haste, queue_max);
}

int br_host_link_send_within(struct bruit_host *host, bruit_node node, struct bruit_bytes message, size_t queue_max)
{
    return send_on_link(host, node, message, BR_LINK_SOON, queue_max);
}

int bruit_host_link_send(struct bruit_host *host, bruit_node node, struct bruit_bytes message)
{
    return send_on_link(host, node, message, BR_LINK_SOON, BRUIT_LINK_QUEUE_MAX);
}

int bruit_host_link_send_unhurried(struct bruit_host *host, bruit_node node, struct bruit_bytes message)
{
    return send_on_link(host, node, message, BR_LINK_UNHURRIED, BRUIT_LINK_QUEUE_MAX);
}

void bruit_host_link_pause(struct bruit_host *host, bruit_node node, bool is_paused)
{
    struct br_link *link = link_of(host, node);
    if (link != NULL)
        br_link_pause(&host->engine->links, link, channel_of(host), is_paused);
}

bool bruit_link_get(const struct bruit_engine *engine, size_t index, struct bruit_link *out)
{
    return br_links_describe(&engine->links, index, out);
}
