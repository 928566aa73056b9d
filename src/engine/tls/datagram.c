/* Seals and opens datagrams with the members' own key, and repairs the key when that fails. */
#include "codec/heartbeat.h"
#include "codec/tls/envelope.h"
#include "engine/tls/state.h"

/* An answer goes to a source address, which its addressee may not know as its own. So the address comes last. */
static uint8_t envelope_kind_of(const struct br_send *send)
{
    return send->slot != 0 ? BR_ENVELOPE_NAMED : send->name_id != 0 ? BR_ENVELOPE_NAME_ID : BR_ENVELOPE_ADDRESSED;
}

static struct bruit_bytes addressee_of(const struct br_core *core, uint8_t kind, const struct br_send *send,
                                       uint8_t out[BR_ENVELOPE_ADDRESS_MAX])
{
    struct br_writer w;
    if (kind == BR_ENVELOPE_NAMED)
        return br_core_name(core, send->slot);
    if (kind == BR_ENVELOPE_ADDRESSED)
        return br_envelope_address(&send->to, out);
    br_writer_init(&w, out, BR_ENVELOPE_ADDRESS_MAX);
    br_write_u64(&w, send->name_id);
    return br_writer_bytes(&w);
}

int br_tls_wrap(struct br_tls *tls, const struct br_send *send, uint8_t *buffer, size_t *size)
{
    const struct bruit_env *env = &tls->engine->env;
    uint8_t address[BR_ENVELOPE_ADDRESS_MAX];
    BR_ASSERT(tls->provider != NULL);
    br_keys_ensure(tls, 0);
    const struct br_datagram_key *key = br_keys_in_use(tls);
    struct br_envelope envelope = {.kind = envelope_kind_of(send)};
    if (key == NULL || env->entropy(env->context, envelope.nonce, sizeof envelope.nonce) != 0)
        return BRUIT_EIO;
    envelope.key_id = key->id;
    envelope.age_ms = (uint32_t)(br_tls_now_ms(tls) - key->born_ms);
    memmove(buffer + BR_ENVELOPE_LEAD, buffer, *size);
    int status = br_envelope_seal(&envelope, tls->provider->cipher, key->prepared,
                                  addressee_of(tls->core, envelope.kind, send, address), buffer, *size);
    *size += BR_ENVELOPE_OVERHEAD;
    return status;
}

/*
 * Anybody can forge the source of a datagram, so we visit only known members, and few of them. The search has a price
 * too, but a small one: a revoked agent that goes on sending must not use up the visits.
 */
static void repair_key_with(struct br_tls *tls, const struct bruit_addr *from)
{
    br_token_bucket_fill(&tls->repairs, tls->core->now);
    if (tls->repairs.level < BR_REPAIR_TOKENS)
        return;
    uint32_t slot = br_engine_member_at(tls->engine, from);
    br_token_bucket_take(&tls->repairs, slot != 0 ? BR_REPAIR_TOKENS : 1);
    if (slot != 0)
        br_tunnel_visit(tls, slot);
}

static const struct br_wire *drop_envelope(struct br_tls *tls, const struct bruit_addr *from, enum bruit_drop reason)
{
    br_core_drop(tls->core, reason);
    BR_TRACE(&tls->core->tracer, packet_dropped, .from = *from, .reason = bruit_drop_text(reason));
    return NULL;
}

/*
 * Whether an authentic datagram is new. What was sealed before we got its key is not, since the process before ours may
 * have accepted it. That holds as far as members agree on the key's age, so each datagram brings ours up to date.
 */
static bool admit_envelope(struct br_tls *tls, struct br_datagram_key *key, const struct br_envelope *envelope,
                           const struct bruit_addr *from)
{
    int64_t now_ms = br_tls_now_ms(tls), age_ms = now_ms - key->born_ms;
    int64_t ahead_ms = (int32_t)(envelope->age_ms - (uint32_t)age_ms);
    if (ahead_ms > BR_REPLAY_WINDOW_MS / 2 || ahead_ms < -BR_REPLAY_WINDOW_MS / 2)
        repair_key_with(tls, from);
    if (age_ms + ahead_ms < key->first_age_ms ||
        !br_replay_admit(&tls->replay, envelope->nonce, now_ms + ahead_ms, now_ms))
        return false;
    if (ahead_ms > 1) /* One millisecond may be rounding, by which two members would drive each other on. */
        key->born_ms -= ahead_ms - 1;
    return true;
}

const struct br_wire *br_tls_unwrap(struct br_tls *tls, const struct bruit_addr *from, struct bruit_bytes *packet)
{
    struct br_core *core = tls->core;
    struct br_buffer *opened = &tls->engine->scratch.opened;
    struct br_envelope envelope;
    uint8_t address[BR_ENVELOPE_ADDRESS_MAX];
    if (tls->mode == BRUIT_TLS_OFF || br_envelope_decode(&envelope, *packet) != 0)
        return tls->mode == BRUIT_TLS_REQUIRE ? drop_envelope(tls, from, BRUIT_DROP_NOT_SEALED) : &tls->engine->wire;
    if (br_buffer_reserve(opened, &core->alloc, packet->size) != 0)
        return NULL;
    struct br_send to_us = {.to = br_core_addr(core, core->self),
                            .name_id = envelope.kind == BR_ENVELOPE_NAME_ID ? br_heartbeat_id(core->config.name) : 0,
                            .slot = core->self};
    struct bruit_bytes us = addressee_of(core, envelope.kind, &to_us, address);
    bool is_known = false;
    (void)br_keys_in_use(tls); /* an urgent key may have ended the others */
    for (struct br_datagram_key *key = tls->keys; key < tls->keys + BR_TLS_KEYS_MAX; key++) {
        if (key->read_until <= core->now || key->id != envelope.key_id)
            continue;
        is_known = true;
        if (br_envelope_open(&envelope, tls->provider->cipher, key->prepared, us, opened->data, packet) == 0)
            return admit_envelope(tls, key, &envelope, from) ? &tls->wire
                                                             : drop_envelope(tls, from, BRUIT_DROP_REPLAYED);
    }
    if (!is_known)
        repair_key_with(tls, from);
    /* Each revocation does this to the datagrams on their way, so the text must not be that of a wrong gossip key. */
    br_core_drop(core, BRUIT_DROP_UNDECRYPTABLE);
    BR_TRACE(&core->tracer, packet_dropped, .from = *from,
             .reason = is_known ? "TLS has sealed it for another member or address, or it is damaged"
                                : "no datagram key of TLS opens it");
    return NULL;
}
