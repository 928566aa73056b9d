/*
 * Data links in place of streams, to members that no datagram reaches (docs/internals/decisions/0112-courier-links.md).
 *
 * With TLS each stream costs a handshake. So the courier's messages, its greetings and the pings of probes use a data
 * link if one is up and delivers. Otherwise they take a stream as before, so that a stream remains the only evidence
 * against a member.
 */
#include "base/time.h"
#include "engine/engine.h"

#include <bruit/tls.h>

/* Up to this many members we keep our links, and leave half of them to the modules. Beyond it, idle links end. */
#define KEEPING_MEMBERS_MAX (BRUIT_LINKS_MAX / 2)

unsigned br_reuse_channel(const struct bruit_engine *engine)
{
    return (unsigned)engine->core.config.module_count;
}

void br_reuse_add_channel(struct bruit_engine *engine)
{
    if (br_reuse_channel(engine) < BR_LINK_CHANNELS_MAX)
        br_links_add_channel(&engine->links, br_reuse_channel(engine), "bruit.courier", UINT16_MAX, true);
}

/* A stop waits for the courier's streams, and not for its channel. */
static bool is_link_worthwhile(const struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    struct bruit_tls_status tls;
    if (engine->links.channel_count <= br_reuse_channel(engine) || !br_view_is_listed(&core->view, slot) ||
        !br_view_is_live(&core->view, slot) || !br_has_trait(core, slot, BRUIT_TRAIT_LINKS))
        return false;
    struct bruit_addr addr = br_core_addr(core, slot);
    if (!br_path_is_silent(&engine->path, &addr) || core->leaving || bruit_is_stopping(engine))
        return false;
    bruit_tls_status_get(engine, &tls);
    return tls.mode >= BRUIT_TLS_SEND;
}

static bool is_link_kept(const struct bruit_engine *engine, uint32_t slot)
{
    return br_view_live_count(&engine->core.view) <= KEEPING_MEMBERS_MAX && is_link_worthwhile(engine, slot);
}

void br_reuse_review(struct bruit_engine *engine, uint32_t slot)
{
    if (!is_link_kept(engine, slot))
        (void)br_links_release(&engine->links, slot, BR_LINK_DATA, br_reuse_channel(engine));
}

bool br_reuse_send(struct bruit_engine *engine, uint32_t slot, const struct bruit_addr *to, struct bruit_bytes message)
{
    unsigned channel = br_reuse_channel(engine);
    if (slot == 0 && engine->tls != NULL && br_path_is_silent(&engine->path, to))
        slot = br_engine_member_at(engine, to);
    if (slot == 0 || !is_link_worthwhile(engine, slot))
        return false;
    struct br_link *link = br_links_find_up(&engine->links, slot, BR_LINK_DATA);
    if (link == NULL)
        (void)br_links_want(&engine->links, slot, BR_LINK_DATA, channel); /* for the next message */
    return link != NULL && link->common >> channel & 1 && link->stalled_since == BRUIT_NEVER &&
           br_link_send(&engine->links, link, channel, message, BR_LINK_SOON, BRUIT_LINK_QUEUE_MAX) == 0;
}

void br_reuse_receive(struct bruit_engine *engine, uint32_t slot, struct bruit_bytes message)
{
    struct bruit_addr from = br_core_addr(&engine->core, slot);
    if (message.size == 0)
        br_path_doubt(&engine->path, slot);
    else
        br_hosts_user_message(engine, message, &from);
}

/* A probe begins with a request for a receipt. If the link has spoken since, its stream succeeds without a dial. */
void br_reuse_serve_probe(struct bruit_engine *engine)
{
    struct br_probe *probe = &engine->probe;
    uint32_t seq, slot = probe->slot;
    bruit_time until;
    if (probe->stage == BR_PROBE_OWED)
        br_reuse_review(engine, slot);
    if (probe->stage == BR_PROBE_IDLE || !is_link_worthwhile(engine, slot))
        return;
    if (probe->stage == BR_PROBE_OWED && is_link_kept(engine, slot))
        (void)br_links_want(&engine->links, slot, BR_LINK_DATA, br_reuse_channel(engine)); /* else streams serve */
    if (probe->stage == BR_PROBE_OWED)
        br_links_check_member(&engine->links, slot);
    const struct br_link *link = br_links_find_up(&engine->links, slot, BR_LINK_DATA);
    bool has_spoken = link != NULL && br_time_add(link->heard_at, probe->scaled) >= probe->deadline;
    if (has_spoken && br_probe_next_stream(probe, &seq, &slot, &until) && br_stream_ping(engine, slot, seq, until) == 0)
        br_stream_end(engine, engine->streams.items[engine->streams.count - 1], 0);
}
