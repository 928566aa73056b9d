/*
 * Outputs: datagrams are written when the driver asks for them.
 *
 * Answers come first, since somebody is waiting for them; then our own probes; then direct messages of modules; then
 * gossip. Any packet is filled up with news (docs/spec/wire/memberlist.md, 8.4): rumours first, then broadcasts of
 * modules.
 */
#include "engine/engine.h"

#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "codec/heartbeat.h"

/* Identifies a datagram in bruit_send_failed(): kind, br_send.token, sequence number. */
static uint64_t token_of(const struct br_send *send)
{
    return (uint64_t)send->kind << 56 | (uint64_t)(send->token & 0xffffffu) << 32 | send->seq;
}

/* ---- messages ---- */

static struct bruit_bytes self_name(const struct br_core *core)
{
    return br_core_name(core, core->self);
}

static struct br_ping ping_of(const struct bruit_engine *engine, uint32_t seq, struct bruit_bytes node)
{
    const struct br_fragment *self = br_core_fragment(&engine->core, engine->core.self);
    return (struct br_ping){.seq = seq,
                            .node = node,
                            .source_addr = br_fragment_addr(self),
                            .source_port = self->port,
                            .capabilities = engine->core.capabilities,
                            .life = br_core_own_life(&engine->core).word,
                            .more = br_core_own_life(&engine->core).more,
                            .source_node = self_name(&engine->core)};
}

static void write_ping(struct bruit_engine *engine, const struct br_send *send, struct br_writer *w)
{
    BR_ASSERT_SLOW(br_view_is_known(&engine->core.view, send->slot));
    struct br_ping ping = ping_of(engine, send->seq, br_core_name(&engine->core, send->slot));
    br_ping_encode(w, &ping);
}

static void write_relayed(struct bruit_engine *engine, const struct br_send *send, struct br_writer *w)
{
    struct br_ping ping = ping_of(engine, send->seq, br_answer_relayed_name(&engine->answer, send->seq));
    br_ping_encode(w, &ping);
}

/*
 * We ask relays when a ping was not answered, so packets are getting lost. With one probe a second, a loss of 1 in 20
 * shows within 10 s.
 */
#define LOSSY_FOR (10 * BRUIT_SECOND)

void br_engine_lossy(struct bruit_engine *engine)
{
    engine->lossy_until = br_time_add(engine->core.now, LOSSY_FOR);
}

static void write_indirect(struct bruit_engine *engine, const struct br_send *send, struct br_writer *w)
{
    BR_ASSERT_SLOW(br_view_is_known(&engine->core.view, send->about));
    br_engine_lossy(engine);
    const struct br_core *core = &engine->core;
    const struct br_fragment *self = br_core_fragment(core, core->self);
    const struct br_fragment *about = br_core_fragment(core, send->about);
    br_indirect_ping_encode(w, &(struct br_indirect_ping){.seq = send->seq,
                                                          .target = br_fragment_addr(about),
                                                          .port = about->port,
                                                          .node = br_fragment_name(about),
                                                          .nack = send->nack,
                                                          .source_addr = br_fragment_addr(self),
                                                          .source_port = self->port,
                                                          .source_node = br_fragment_name(self)});
}

/* From the first module that has one, as memberlist has one ping delegate. */
static struct bruit_bytes ack_payload(struct bruit_engine *engine)
{
    for (size_t i = 0; i < engine->host_count && engine->wants_payload; i++)
        if (engine->hosts[i].module->ack_payload != NULL)
            return engine->hosts[i].module->ack_payload(engine->hosts[i].state,
                                                        engine->core.config.packet_size_max / 2);
    return br_bytes(NULL, 0);
}

static void write_ack(struct bruit_engine *engine, const struct br_send *send, struct br_writer *w)
{
    struct bruit_bytes payload = send->payload ? ack_payload(engine) : br_bytes(NULL, 0);
    br_ack_encode(w, &(struct br_ack){.seq = send->seq,
                                      .capabilities = engine->core.capabilities,
                                      .life = br_core_own_life(&engine->core).word,
                                      .more = br_core_own_life(&engine->core).more,
                                      .payload = payload});
}

static void write_own_alive(const struct br_core *core, struct br_writer *w)
{
    br_fragment_write_alive(w, br_core_fragment(core, core->self), core->view.incarnation[core->self],
                            core->capabilities, br_core_life(core, core->self));
}

static void write_send(struct bruit_engine *engine, const struct br_send *send, struct br_writer *w)
{
    switch (send->kind) {
    case BR_SEND_PING:
    case BR_SEND_CENSUS:
    case BR_SEND_WATCH_PING: write_ping(engine, send, w); break;
    case BR_SEND_WATCH_NOTE:
        br_watch_write(&engine->watch, send, w, br_packet_budget(&engine->wire, engine->path.size));
        break;
    case BR_SEND_OWN_ALIVE: write_own_alive(&engine->core, w); break;
    case BR_SEND_INVITATION: br_links_write_invitation(&engine->links, send, w); break;
    case BR_SEND_INDIRECT: write_indirect(engine, send, w); break;
    case BR_SEND_RELAYED: write_relayed(engine, send, w); break;
    case BR_SEND_ACK: write_ack(engine, send, w); break;
    case BR_SEND_NACK: br_nack_encode(w, &(struct br_nack){send->seq}); break;
    default: br_writer_fail(w); break;
    }
}

/* ---- packets ---- */

/* With its type byte. It is not part of the budget (codec/packet.h). */
#define CHECKSUM_SIZE 5

/* The bytes that a packet has for messages. */
static size_t budget_of(const struct bruit_engine *engine)
{
    return br_packet_budget(&engine->wire, engine->path.size);
}

/*
 * May this packet carry broadcasts of modules? They are sent a few times only, and must not be wasted on the dead. So
 * they do not travel with pings, which may find nobody, nor with gossip to dead members, who only get it to be able to
 * refute.
 */
static bool takes_broadcasts(const struct bruit_engine *engine, const struct br_send *send)
{
    if (send->kind == BR_SEND_GOSSIP || send->kind == BR_SEND_HEARTBEAT)
        return engine->core.view.state[send->slot] != BRUIT_DEAD;
    return send->kind != BR_SEND_PING && send->kind != BR_SEND_RELAYED;
}

/* Fills `room` bytes of a packet with news. */
static void fill(struct bruit_engine *engine, const struct br_send *send, struct br_packet_builder *builder,
                 size_t room)
{
    if (send->slot != 0 && br_gossip_passes_over(&engine->gossip, send->slot))
        return;
    bool peers_only = send->kind == BR_SEND_GOSSIP && br_gossip_is_for_peers(&engine->gossip);
    size_t used = peers_only ? 0 : br_gossip_fill(&engine->gossip, builder, room);
    BR_ASSERT_SLOW(used <= room);
    if (takes_broadcasts(engine, send) && room - used > BR_BROADCAST_OVERHEAD + 1)
        (void)br_broadcast_fill(&engine->broadcast, builder, room - used,
                                engine->core.view.capabilities[send->slot], peers_only);
    br_hosts_wake(engine, false);
}

/*
 * Has this member been dead, or gone, for long enough to be told? Somebody whom only answers reach, through a firewall,
 * refutes, is suspected and declared dead again, and so on. The wait slows that down.
 */
static bool is_long_dead(const struct br_core *core, uint32_t slot)
{
    bruit_time wait = br_time_mul(core->config.probe_interval, 2);
    return core->view.state[slot] >= BRUIT_DEAD && br_time_since(core->view.since[slot], core->now) > wait;
}

/*
 * Is this message sent to somebody who has to refute? A ping to a suspect tells it so (section 7.5). An ack to a member
 * that is dead or gone, in our view, does as well, which memberlist lacks: who comes back and joins through a member
 * that did not know it before learns from nobody that all others still believe in its death.
 */
static bool is_buddy(const struct bruit_engine *engine, const struct br_send *send)
{
    const struct br_core *core = &engine->core;
    if (send->slot == 0 || !core->config.buddy_pings)
        return false;
    uint8_t state = core->view.state[send->slot];
    if (send->kind == BR_SEND_WATCH_PING)
        return state == BRUIT_DEAD || (state == BRUIT_SUSPECT && br_process_is_restarting(core, send->slot));
    /* A hub gossips to few of its sites, so a suspected site may hear of the suspicion in no other way. */
    if (send->kind == BR_SEND_RELAYED)
        return state == BRUIT_SUSPECT && br_watch_is_on(&engine->watch);
    return (send->kind == BR_SEND_PING && state == BRUIT_SUSPECT) ||
           (send->kind == BR_SEND_ACK && is_long_dead(core, send->slot));
}

/* The accusation goes with the message, and nothing else does. */
static void add_accusation(struct bruit_engine *engine, const struct br_send *send,
                           struct br_packet_builder *builder)
{
    const struct br_core *core = &engine->core;
    struct br_writer leaf = br_packet_leaf(builder);
    br_suspect_encode(&leaf, &(struct br_suspect){.incarnation = core->view.incarnation[send->slot],
                                                  .node = br_core_name(core, send->slot),
                                                  .from = self_name(core),
                                                  .cause = br_core_cause(core, send->slot)});
    (void)br_packet_leaf_end(builder, &leaf); /* no room: then the ping goes alone */
}

static bool wants_checksum(const struct bruit_engine *engine, uint32_t slot)
{
    return slot != 0 && br_core_version(&engine->core, slot, BR_VSN_PMAX) >= 5;
}

/*
 * Would a member of another cluster, which has taken the address over, learn from this packet or act on it? A ping
 * names its target itself, and a lone answer tells nothing. A relay would bring its own news to our members.
 */
static bool needs_addressee(const struct br_packet_builder *builder, const struct br_send *send)
{
    return builder->count > 1 || send->kind == BR_SEND_GOSSIP || send->kind == BR_SEND_HEARTBEAT ||
           send->kind == BR_SEND_INDIRECT || send->kind == BR_SEND_OWN_ALIVE;
}

/* Empty if we do not know. A relay pings for others, so it may list the target elsewhere, or not at all. */
static struct bruit_bytes recipient_name(const struct bruit_engine *engine, const struct br_send *send)
{
    if (send->slot != 0)
        return br_core_name(&engine->core, send->slot);
    return send->kind == BR_SEND_RELAYED ? br_answer_relayed_name(&engine->answer, send->seq) : br_bytes(NULL, 0);
}

static size_t finish_packet(struct bruit_engine *engine, struct br_packet_builder *builder,
                            const struct br_send *send, struct bruit_datagram *out)
{
    size_t size;
    struct bruit_bytes name = recipient_name(engine, send);
    if (needs_addressee(builder, send))
        br_packet_address(builder, name);
    if (builder->count == 0 || !BR_SOURCES_ADMIT(engine, &send->to) || br_packet_finish(builder, &size) != 0)
        return 0;
    if (engine->wire.wrapping != 0 && br_tls_wrap(engine->tls, send, builder->buffer, &size) != 0)
        return 0;
    BR_ASSERT_SLOW(size > 0);
    *out = (struct bruit_datagram){
        .size = size, .to = send->to, .token = token_of(send), .wants_refusal = send->wants_refusal, .name = name};
    engine->core.stats.datagrams_out++;
    engine->core.stats.bytes_out += size;
    if (engine->meter.on_sent != NULL)
        engine->meter.on_sent(engine->meter.traffic, &send->to, size);
    if (send->kind != BR_SEND_PATH)
        br_path_sent(&engine->path, send->slot, size);
    return size;
}

/*
 * News is sent a few times only. A burst of late pings from a member that we have forgotten would use all of those up,
 * and with them our refutation of the suspicions that came with the pings. So an answer to a stranger carries none.
 */
static bool carries_news(const struct br_send *send)
{
    switch (send->kind) {
    case BR_SEND_ACK:
    case BR_SEND_NACK: return send->slot != 0;
    case BR_SEND_WATCH_PING:
    case BR_SEND_WATCH_NOTE:
    case BR_SEND_INVITATION:
    case BR_SEND_OWN_ALIVE: return false;
    default: return true;
    }
}

/* Pings, acks, nacks: the message first, then news. */
static size_t encode_message(struct bruit_engine *engine, const struct br_send *send, uint8_t *buffer,
                             size_t capacity, struct bruit_datagram *out)
{
    struct br_packet_builder builder;
    bool is_accused = is_buddy(engine, send);
    br_packet_begin(&builder, &engine->wire, &engine->scratch, buffer, capacity,
                    is_accused && wants_checksum(engine, send->slot));
    struct br_writer leaf = br_packet_leaf(&builder);
    write_send(engine, send, &leaf);
    if (br_packet_leaf_end(&builder, &leaf) != 0)
        return 0;
    size_t budget = budget_of(engine);
    if (is_accused)
        add_accusation(engine, send, &builder);
    else if (budget > builder.used && carries_news(send))
        fill(engine, send, &builder, budget - builder.used);
    return finish_packet(engine, &builder, send, out);
}

static size_t encode_gossip(struct bruit_engine *engine, const struct br_send *send, uint8_t *buffer,
                            size_t capacity, struct bruit_datagram *out)
{
    struct br_packet_builder builder;
    br_packet_begin(&builder, &engine->wire, &engine->scratch, buffer, capacity,
                    wants_checksum(engine, send->slot));
    fill(engine, send, &builder, budget_of(engine));
    /* News that is longer than the path allows uses up its transmissions all the same, and syncs bring it. */
    if (builder.count == 0 && engine->path.size < engine->core.config.packet_size_max)
        fill(engine, send, &builder, engine->broadcast.room_whole);
    size_t size = finish_packet(engine, &builder, send, out);
    if (size > 0)
        br_gossip_sent(&engine->gossip, size, engine->core.now);
    return size;
}

/* A ping followed by zeros, which decoders ignore. It is as long as the longest packet of that size, checksum
 * included. */
static size_t encode_path_ping(struct bruit_engine *engine, const struct br_send *send, uint8_t *buffer,
                               size_t capacity, struct bruit_datagram *out)
{
    struct br_packet_builder builder;
    struct br_wire wire = engine->wire;
    wire.compression = wire.names_addressee = false;
    br_packet_begin(&builder, &wire, &engine->scratch, buffer, capacity, false);
    struct br_writer leaf = br_packet_leaf(&builder);
    write_ping(engine, send, &leaf);
    size_t size = send->token == 0 ? 0 : br_packet_budget(&wire, send->token) + BR_COMPOUND_HEAD(0) + CHECKSUM_SIZE;
    while (!leaf.failed && br_writer_size(&leaf) < size)
        br_write_u8(&leaf, 0);
    return br_packet_leaf_end(&builder, &leaf) != 0 ? 0 : finish_packet(engine, &builder, send, out);
}

static bool add_user_message(struct br_packet_builder *builder, struct bruit_bytes message)
{
    struct br_writer leaf = br_packet_leaf(builder);
    br_write_u8(&leaf, BR_USER);
    br_write_bytes(&leaf, message);
    return br_packet_leaf_end(builder, &leaf) == 0;
}

static size_t room_inside_tls(const struct bruit_engine *engine, size_t capacity)
{
    return capacity > engine->wire.wrapping ? capacity - engine->wire.wrapping : 0;
}

int bruit_host_pack(struct bruit_host *host, const struct bruit_addr *to, const struct bruit_bytes *messages,
                    size_t count, uint8_t *buffer, size_t capacity, size_t *size)
{
    struct bruit_engine *engine = host->engine;
    struct br_packet_builder builder;
    struct bruit_datagram unused;
    size_t taken = 0;
    size_t room = room_inside_tls(engine, capacity);
    br_packet_begin(&builder, &engine->wire, &engine->scratch, buffer, room, wants_checksum(engine, host->recipient));
    if (count > 0 && br_packet_room(&builder) <= messages[0].size) /* it may still fit without a checksum */
        br_packet_begin(&builder, &engine->wire, &engine->scratch, buffer, room, false);
    while (taken < count && add_user_message(&builder, messages[taken]))
        taken++;
    if (taken == 0)
        return count == 0 ? BRUIT_EINVAL : BRUIT_ETOOBIG;
    struct br_send send = {.kind = BR_SEND_USER, .to = br_addr_unmapped(to)};
    *size = finish_packet(engine, &builder, &send, &unused);
    return *size == 0 ? BRUIT_EIO : (int)taken;
}

static size_t encode_user(struct bruit_engine *engine, const struct br_user_send *user, uint8_t *buffer,
                          size_t capacity, struct bruit_datagram *out)
{
    struct br_packet_builder builder;
    struct br_send send = {.kind = BR_SEND_USER, .to = br_addr_unmapped(&user->to)};
    br_packet_begin(&builder, &engine->wire, &engine->scratch, buffer, capacity, false);
    if (!add_user_message(&builder, br_buf_bytes(user->message))) {
        br_core_drop(&engine->core, BRUIT_DROP_TOO_LONG_TO_SEND);
        return 0;
    }
    return finish_packet(engine, &builder, &send, out);
}

/* ---- heartbeats ---- */

/* The message of a round, and broadcasts of modules in the room that it leaves. */
static size_t encode_heartbeat(struct bruit_engine *engine, const struct br_send *send, uint8_t *buffer,
                               size_t capacity, struct bruit_datagram *out)
{
    struct br_packet_builder builder;
    size_t budget = budget_of(engine);
    br_packet_begin(&builder, &engine->wire, &engine->scratch, buffer, capacity,
                    wants_checksum(engine, send->slot));
    struct br_writer leaf = br_packet_leaf(&builder);
    br_digest_write(&engine->digest, &leaf, send->slot, budget);
    if (br_packet_leaf_end(&builder, &leaf) != 0)
        return 0;
    if (budget > builder.used)
        fill(engine, send, &builder, budget - builder.used);
    return finish_packet(engine, &builder, send, out);
}

/* ---- raw messages ---- */

uint32_t br_engine_member_at(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    const struct br_core *core = &engine->core;
    struct bruit_addr plain = br_addr_unmapped(addr);
    for (uint32_t place = 0; place < core->view.count; place++) {
        uint32_t slot = core->view.order[place];
        struct bruit_addr home = br_core_addr(core, slot);
        if (slot != core->self && core->view.state[slot] != BRUIT_LEFT && br_addr_equal(&home, &plain))
            return slot;
    }
    return 0;
}

void br_engine_send_raw(struct bruit_engine *engine, const struct bruit_addr *to, uint64_t name_id,
                        struct bruit_bytes addressee, struct bruit_bytes message)
{
    struct br_buf *copy = br_buf_space(&engine->core.alloc, addressee.size + message.size);
    struct br_user_send *send = copy == NULL ? NULL : br_ring_push(&engine->raw_sends);
    if (send == NULL) {
        br_core_drop(&engine->core, BRUIT_DROP_ANSWERS_FULL);
        br_buf_drop(&engine->core.alloc, copy);
        return;
    }
    if (addressee.size > 0)
        memcpy(copy->data, addressee.data, addressee.size);
    memcpy(copy->data + addressee.size, message.data, message.size);
    *send = (struct br_user_send){br_addr_unmapped(to), copy, name_id, addressee.size};
}

int bruit_host_ping(struct bruit_host *host, const struct bruit_addr *to, struct bruit_bytes name, uint16_t number)
{
    struct bruit_engine *engine = host->engine;
    uint8_t space[2 * BRUIT_NAME_MAX + 192];
    struct br_writer w;
    if (engine->core.config.detector != BRUIT_DETECTOR_SWIM)
        return BRUIT_ENOSYS;
    if (name.size > BRUIT_NAME_MAX)
        return BRUIT_ETOOBIG;
    uint32_t module = (uint32_t)(host - engine->hosts);
    struct br_ping ping = ping_of(engine, BR_SEQ_MODULE_FIRST + (module << 16) + number, name);
    br_writer_init(&w, space, sizeof space);
    br_ping_encode(&w, &ping);
    BR_ASSERT(!w.failed);
    br_engine_send_raw(engine, to, name.size == 0 ? 0 : br_heartbeat_id(name), br_bytes(NULL, 0), br_writer_bytes(&w));
    return 0;
}

static size_t next_raw(struct bruit_engine *engine, uint8_t *buffer, size_t capacity, struct bruit_datagram *out)
{
    size_t size = 0;
    struct br_user_send *answer;
    while (size == 0 && (answer = br_ring_front(&engine->raw_sends)) != NULL) {
        struct br_packet_builder builder;
        struct br_send send = {.kind = BR_SEND_USER, .to = answer->to, .name_id = answer->name_id};
        br_packet_begin(&builder, &engine->wire, &engine->scratch, buffer, capacity, false);
        struct bruit_bytes name = br_bytes(answer->message->data, answer->addressee_size);
        if (br_packet_add(&builder, br_bytes(name.data + name.size, answer->message->size - name.size)) == 0)
            br_packet_address(&builder, name);
        size = finish_packet(engine, &builder, &send, out);
        br_digest_spend(&engine->digest, size);
        br_buf_drop(&engine->core.alloc, answer->message);
        br_ring_pop(&engine->raw_sends);
    }
    return size;
}

/* ---- the pull ---- */

static size_t next_user(struct bruit_engine *engine, uint8_t *buffer, size_t capacity,
                        struct bruit_datagram *out)
{
    size_t size = 0;
    struct br_user_send *user;
    while (size == 0 && (user = br_ring_front(&engine->user_sends)) != NULL) {
        size = encode_user(engine, user, buffer, capacity, out);
        br_buf_drop(&engine->core.alloc, user->message);
        br_ring_pop(&engine->user_sends);
    }
    return size;
}

static size_t next_owed(struct bruit_engine *engine, uint8_t *buffer, size_t capacity,
                        struct bruit_datagram *out)
{
    struct br_send send;
    size_t size = 0;
    while (size == 0 && br_answer_next(&engine->answer, &send))
        size = encode_message(engine, &send, buffer, capacity, out);
    while (size == 0 && br_probe_next(&engine->probe, &send)) {
        size = encode_message(engine, &send, buffer, capacity, out);
        if (size > 0 && send.kind == BR_SEND_PING)
            br_probe_sent(&engine->probe, send.seq, engine->core.now);
    }
    while (size == 0 && br_watch_next_send(&engine->watch, &send))
        size = encode_message(engine, &send, buffer, capacity, out);
    while (size == 0 && engine->links.may_invite && br_links_next_invitation(&engine->links, &send))
        size = encode_message(engine, &send, buffer, capacity, out);
    while (size == 0 && br_census_next(engine, &send))
        size = encode_message(engine, &send, buffer, capacity, out);
    while (size == 0 && br_path_next(&engine->path, &send))
        size = encode_path_ping(engine, &send, buffer, capacity, out);
    if (size == 0)
        size = next_raw(engine, buffer, capacity, out);
    while (size == 0 && br_digest_next(&engine->digest, &send))
        size = encode_heartbeat(engine, &send, buffer, capacity, out);
    if (size == 0)
        size = next_user(engine, buffer, capacity, out);
    while (size == 0 && br_gossip_next(&engine->gossip, &send))
        size = encode_gossip(engine, &send, buffer, capacity, out);
    /* Without a receiver, an early round would send nothing and ask for the next. A leaving member is not live. */
    if (size > 0 || (br_view_live_count(&engine->core.view) <= 1 && !engine->core.leaving))
        return size;
    if (br_broadcast_is_burst(&engine->broadcast))
        br_gossip_hurry(&engine->gossip, engine->core.now);
    /* The round is over and some broadcasts were never sent, since there were too many: begin the next one soon. */
    if (br_broadcast_has_untold(&engine->broadcast) || br_broadcast_untold_peers(&engine->broadcast))
        br_hosts_wake(engine, true);
    return 0;
}

bool bruit_next_datagram(struct bruit_engine *engine, uint8_t *buffer, size_t capacity,
                         struct bruit_datagram *out, bruit_time now)
{
    engine->misuse.duties |= BR_DUTY_DATAGRAMS;
    br_engine_pass_time(engine, now);
    size_t size = next_owed(engine, buffer, room_inside_tls(engine, capacity), out);
    br_hosts_broadcast_done(engine);
    br_requests_progress(engine);
    return size > 0;
}

int bruit_send_failed(struct bruit_engine *engine, uint64_t token, int error, bruit_time now)
{
    enum br_send_kind kind = (enum br_send_kind)(token >> 56);
    br_engine_input(engine, now);
    if (kind == BR_SEND_WATCH_PING && error == BRUIT_EREFUSED) {
        br_watch_no_port(&engine->watch, (uint32_t)token);
        br_engine_watch_settle(engine);
        return 0;
    }
    engine->core.stats.send_failures++;
    if (kind == BR_SEND_PING || kind == BR_SEND_INDIRECT)
        br_probe_send_failed(&engine->probe, kind, (uint32_t)token, (uint32_t)(token >> 32) & 0xffffffu,
                             error, engine->core.now);
    return 0;
}
