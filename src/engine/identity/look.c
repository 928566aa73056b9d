/* Looks, and syncs that were meant for another member; see identity.h. */
#include "base/check.h"
#include "base/siphash.h"
#include "codec/addr.h"
#include "engine/engine.h"

#define ANOTHER_MEMBER "another member answers at this address now"

struct br_identity br_identity_of(struct bruit_bytes name, const struct bruit_addr *addr)
{
    return (struct br_identity){br_siphash13_salted(0, name), br_addr_unmapped(addr)};
}

/* ---- the members of a state ---- */

struct listing {
    struct br_pushpull_reader pushpull;
    struct br_reader rest;
    uint32_t entries; /* of a push/pull, read so far, live or not */
    bool has_heartbeats;
};

static void listing_begin(struct listing *listing, const struct br_their_state *state)
{
    listing->has_heartbeats = state->heartbeats != NULL;
    listing->entries = 0;
    br_pushpull_reader_init(&listing->pushpull);
    br_reader_init(&listing->rest,
                   listing->has_heartbeats ? br_bytes(state->body.data, state->heartbeats->blocks_size) : state->body);
}

static bool next_of_heartbeats(struct listing *listing, struct br_alive *out)
{
    struct br_heartbeat_block block;
    int type;
    while ((type = br_heartbeat_block_decode(&block, &listing->rest)) > 0)
        if (type == BR_HEARTBEAT_BLOCK_ENTRY &&
            (block.entry.flags & (BR_HEARTBEAT_IDENTITY | BR_HEARTBEAT_LEFT)) == BR_HEARTBEAT_IDENTITY) {
            *out = block.entry.identity;
            return true;
        }
    return false;
}

static bool next_of_pushpull(struct listing *listing, struct br_alive *out)
{
    for (;;) {
        struct br_entry entry;
        struct bruit_bytes document;
        size_t consumed;
        int step = br_pushpull_read(&listing->pushpull, br_reader_rest(&listing->rest), &consumed, &entry, &document);
        if (step != BR_PUSHPULL_HEADER && step != BR_PUSHPULL_ENTRY)
            return false;
        (void)br_read_bytes(&listing->rest, consumed);
        listing->entries += step == BR_PUSHPULL_ENTRY;
        if (step == BR_PUSHPULL_ENTRY && entry.state <= BR_ENTRY_SUSPECT) {
            *out = entry.alive;
            return true;
        }
    }
}

/* The next live member that has a valid address. */
static bool listing_next(struct listing *listing, struct bruit_bytes *name, struct br_identity *identity)
{
    struct br_alive alive;
    struct bruit_addr addr;
    while (listing->has_heartbeats ? next_of_heartbeats(listing, &alive) : next_of_pushpull(listing, &alive))
        if (br_addr_make(&addr, alive.addr, alive.port) == 0) {
            *name = alive.node;
            *identity = br_identity_of(alive.node, &addr);
            return true;
        }
    return false;
}

/* Only bruit writes these keys. Serf's members come in any order. */
static bool begins_with_sender(const struct listing *listing)
{
    return listing->pushpull.header.capabilities.size > 0 || listing->pushpull.header.lives.size > 0;
}

/* Only the sender is known to run. Any other member that is listed at our address may be our predecessor. */
void br_look_note_sender(struct bruit_engine *engine, const struct br_stream *stream,
                         const struct br_their_state *state)
{
    struct bruit_addr home = br_core_addr(&engine->core, engine->core.self);
    struct listing listing;
    struct br_identity first;
    struct bruit_bytes name;
    bool is_local = br_addr_same_host(&stream->peer, &home) || (stream->peer.size == 4 && stream->peer.ip[0] == 127);
    if (is_local || (!state->join && stream->purpose != BR_STREAM_JOIN))
        return;
    listing_begin(&listing, state);
    if (!listing_next(&listing, &name, &first))
        return;
    bool is_whole = state->heartbeats == NULL && br_exchange_sums(state->body).size == 0;
    bool is_sender = is_whole && (begins_with_sender(&listing) || listing.pushpull.header.nodes == 1);
    if (is_sender && br_bytes_equal(name, engine->core.config.name))
        return;
    engine->address_evidence.peer = stream->peer;
    if (is_sender && !br_addr_same_host(&first.addr, &stream->peer))
        engine->address_evidence.claimed = first.addr;
}

/* ---- looks ---- */

void br_look_write(const struct bruit_engine *engine, struct br_writer *w)
{
    uint8_t buffer[BR_DATACENTER_MARK_MAX];
    struct bruit_bytes mark = br_datacenter_mark(engine, buffer);
    if (engine->core.config.detector == BRUIT_DETECTOR_HEARTBEAT) {
        /* With heartbeats, only the answer to a join lists the members. */
        struct br_heartbeat_header header = {.join = true, .document_size = br_heartbeat_mark_size(mark)};
        br_heartbeat_state_encode(w, &header);
        br_heartbeat_mark_encode(w, mark);
    } else {
        br_pushpull_header_encode(w, &(struct br_pushpull_header){.datacenter = mark});
    }
    BR_ASSERT(!w->failed);
}

/*
 * A state does not say who sent it. The sender is the member at the address that we dialled. Behind a proxy or a second
 * address there is none; then the first member stands for the cluster, and in bruit's states that is the sender.
 *
 * The expected member has answered if it is the only live one at its address. The member that took an address over may
 * not know yet that its predecessor is dead. Nor may it know yet that its own address has changed. A rival costs us our
 * name, so for that the state must not be known to come from another member.
 */
void br_look_read(struct bruit_engine *engine, struct br_stream *stream, const struct br_their_state *state)
{
    BR_ASSERT(stream->purpose == BR_STREAM_LOOK);
    const struct br_core *core = &engine->core;
    struct br_look *look = &stream->look;
    struct listing listing;
    struct br_identity member;
    struct bruit_bytes name;
    bool has_expected = false, has_other = false, follows_left_sender = false;
    uint32_t live_count = 0;
    listing_begin(&listing, state);
    while (listing_next(&listing, &name, &member)) {
        uint32_t slot = br_view_find_text(&core->view, name);
        if (live_count == 0 && slot == core->self)
            follows_left_sender = listing.entries > 1 && begins_with_sender(&listing);
        if (live_count++ == 0 && look->reason == BR_LOOK_RIVAL && begins_with_sender(&listing))
            has_other = member.name != look->expected.name;
        look->lists_us |= slot == core->self;
        look->has_news |= slot == 0 || !br_view_is_live(&core->view, slot);
        if (look->answerer.addr.size == 0 || br_addr_equal(&member.addr, &stream->peer))
            look->answerer = member;
        if (br_addr_equal(&member.addr, &look->expected.addr))
            *(member.name == look->expected.name ? &has_expected : &has_other) = true;
    }
    look->has_news |= !look->lists_us;
    /* A member that knows nobody belongs to no other cluster, and only those whose seed it is can find it. */
    bool is_seed = look->reason == BR_LOOK_SEED || (look->reason == BR_LOOK_STOP && look->flags != 0);
    bool is_lone_seed = is_seed && live_count == 1 && (state->heartbeats != NULL || stream->pushpull.header.nodes == 1);
    if (look->reason == BR_LOOK_DRIVER && has_expected && !has_other)
        look->on_answer(stream, state);
    /* The first live member in the answer of a seed that has left may be us. As our own seed, we would write alone. */
    bool will_any_do = look->expected.addr.size == 0 && !(is_seed && follows_left_sender);
    if (will_any_do || (has_expected && !has_other) || is_lone_seed)
        br_stream_end(engine, stream, 0);
    else
        br_stream_end_with(engine, stream, BRUIT_EREFUSED, br_bytes_string(ANOTHER_MEMBER));
}

void br_look_ended(struct bruit_engine *engine, const struct br_stream *stream, int error, struct bruit_bytes text)
{
    const struct br_look *look = &stream->look;
    switch ((enum br_look_reason)look->reason) {
    case BR_LOOK_RECONNECT:
        if (error == 0)
            (void)br_stream_sync(engine, &stream->peer); /* without memory: there is a next time */
        else if (look->answerer.addr.size != 0)
            BR_TRACE(&engine->core.tracer, reconnect_refused, .addr = stream->peer);
        else
            BR_TRACE(&engine->core.tracer, sync_failed, .addr = stream->peer, .why = bruit_strerror(error));
        break;
    case BR_LOOK_JOIN:
        if (error == 0)
            error = br_stream_join(engine, &stream->peer, look->request, look->index);
        if (error != 0)
            br_requests_joined(engine, look->request, look->index, error, text);
        break;
    case BR_LOOK_SEED: br_seeds_looked(engine, &stream->peer, look, error, text); break;
    case BR_LOOK_ATTEMPT: br_attempts_looked(engine, stream, error); break;
    case BR_LOOK_RIVAL: br_name_rival_seen(engine, &stream->peer, error == 0); break;
    case BR_LOOK_STOP: br_dials_looked(engine, look, error); break;
    case BR_LOOK_PORT: br_ports_looked(engine, look, error); break;
    case BR_LOOK_DRIVER: break;
    }
}

/* ---- syncs of others ---- */

/* A member syncs only with members that it lists. Its list then has another name at our address, and lacks ours. */
bool br_look_is_misaddressed(const struct bruit_engine *engine, const struct br_stream *stream,
                             const struct br_their_state *state)
{
    BR_ASSERT(stream->purpose == BR_STREAM_THEIRS);
    if (state->join || stream->own.is_listed)
        return false;
    struct bruit_addr home = br_core_addr(&engine->core, engine->core.self);
    struct listing listing;
    struct br_identity member;
    struct bruit_bytes name;
    listing_begin(&listing, state);
    while (listing_next(&listing, &name, &member))
        if (br_addr_equal(&member.addr, &home) && !br_bytes_equal(name, engine->core.config.name))
            return true;
    return false;
}
