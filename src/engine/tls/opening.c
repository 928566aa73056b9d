/*
 * The frames with which a tunnel begins, after the handshake of TLS:
 *
 *     dialler    hello ->                      update, data ->
 *     acceptor              <- hello, update                     <- data
 *
 * An update has notes and keys in one frame. The notes are taken first, and if they ban the peer, its keys are not.
 * Neither side sends data before the other has its notes.
 */
#include "engine/tls/state.h"

#include "base/phrases.h"

/* By enum br_tls_refusal: what we log when we refuse, and when we are refused. */
static const char *const refusal_texts[BR_REFUSAL_COUNT][2] = {
    {"it does not follow the protocol of members", "it has refused us without a reason that we know"},
    {"its certificate has the wrong name for our pattern", "it says that our certificate has the wrong name"},
    {BR_TLS_PEER_IS_REVOKED, "it says that " BR_PHRASE_REVOKED},
    {"it has the label of another cluster", "it has the label of another cluster"},
    {"another member answers at that address", "it wanted another member"},
    {"one of its revocations is forged, or finds no room", "it cannot take our revocations"},
    {"its certificate is from an authority that we no longer trust", "it no longer trusts our authority"},
    {BR_PHRASE_TLS_MODE " is two steps from ours", BR_PHRASE_TLS_MODE " is two steps from ours"},
    {"it is at accept, and its gossip key differs from ours", "it cannot read us at accept: its gossip key differs"},
};

void br_opening_refuse(struct br_tunnel *tunnel, enum br_tls_refusal refusal)
{
    const struct br_buf *ban = refusal == BR_REFUSAL_REVOKED ? br_bans_find_for_peer(tunnel) : NULL;
    bool has_proof = ban != NULL && ban->size <= BR_PROOF_SIZE_MAX;
    uint8_t body[2 + UINT8_MAX] = {(uint8_t)refusal, BR_CONTROL_PROOF};
    struct br_writer label;
    br_writer_init(&label, body + 2, sizeof body - 2);
    br_write_bytes(&label, tunnel->tls->core->config.label);
    BR_ASSERT(!label.failed);
    br_tunnel_write(tunnel, BR_CONTROL_REFUSAL, br_bytes(body, has_proof ? 2 + br_writer_size(&label) : 1));
    if (has_proof)
        br_tunnel_write(tunnel, BR_CONTROL_PROOF, br_buf_bytes(ban));
    br_tunnel_fail(tunnel, refusal == BR_REFUSAL_STRANGER ? BRUIT_ERESET : BRUIT_EKEY, refusal_texts[refusal][0]);
}

/* Without memory the sample stays empty, and is not judged. */
static struct br_frame write_plain_sample(const struct br_tls *tls)
{
    static const uint8_t empty_ping[] = {BR_PING, 0x80};
    struct br_frame sample = {0};
    struct br_wire wire = tls->engine->wire;
    wire.compression = false;
    if (tls->mode == BRUIT_TLS_ACCEPT)
        (void)br_frame_write(&wire, &tls->engine->scratch, br_bytes(empty_ping, sizeof empty_ping), false, &sample);
    return sample;
}

static bool refuses_plain_sample(const struct br_tls *tls, struct bruit_bytes sample)
{
    struct br_frame_reader reader;
    struct br_frame_message message;
    br_frame_reader_init(&reader, &tls->engine->wire, &tls->engine->scratch, false);
    bool is_refused = sample.size > 0 && br_frame_read(&reader, sample, &message) == BR_FRAME_REFUSED;
    br_frame_reader_fini(&reader);
    return is_refused;
}

static void send_tls_hello(struct br_tunnel *tunnel)
{
    const struct br_tls *tls = tunnel->tls;
    uint8_t buffer[BR_CONTROL_SIZE_MAX];
    struct br_frame sample = write_plain_sample(tls);
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_tls_hello_encode(&w, &(struct br_tls_hello){tls->core->config.name, tls->core->config.label, tls->ledger,
                                                   tls->pattern, (uint8_t)tls->mode, sample.bytes,
                                                   br_token_table_sums(tls)});
    br_frame_free(&sample, &tls->core->alloc);
    BR_ASSERT(!w.failed);
    br_tunnel_write(tunnel, BR_CONTROL_HELLO, br_writer_bytes(&w));
}

/*
 * The provider has verified the chain with the authorities that we had when the handshake began. As in a handshake,
 * a listed intermediate admits nobody without its root, but a chain that lacks it needs our copy.
 */
bool br_opening_refuse_stranger(struct br_tunnel *tunnel)
{
    const struct br_tls *tls = tunnel->tls;
    const struct bruit_tls_provider *provider = tls->provider;
    bool is_verified = provider->verify_again == NULL ||
                       (provider->verify_again(tunnel->session) && provider->peer(tunnel->session, &tunnel->peer));
    struct bruit_bytes authorities = provider->authorities(provider->context);
    struct bruit_bytes name = br_buf_bytes(tunnel->stage > BR_TUNNEL_HELLO ? tunnel->name : NULL);
    struct bruit_bytes marks = tunnel->peer.marks;
    BR_ASSERT(marks.size >= BRUIT_TLS_MARK_SIZE);
    bool is_trusted = is_verified && br_marks_have(authorities, marks.data + marks.size - BRUIT_TLS_MARK_SIZE);
    if (is_trusted && br_tls_pattern_admits(tls->pattern, tunnel->peer.names, name))
        return false;
    br_opening_refuse(tunnel, is_trusted ? BR_REFUSAL_NAME : BR_REFUSAL_AUTHORITY);
    return true;
}

/* Only a peer that was revoked with us may be there to tell us the undo. So we look for one before we refuse it. */
static bool seeks_undo(const struct br_tunnel *tunnel)
{
    return tunnel->tls->is_banned && tunnel->is_dialled;
}

/* Whoever merely has a certificate of the same authority does not even learn our name. */
void br_opening_begin(struct br_tunnel *tunnel)
{
    struct br_tls *tls = tunnel->tls;
    struct bruit_tls_identity self;
    tls->provider->self(tls->provider->context, &self);
    tls->handshakes++;
    tunnel->stage = BR_TUNNEL_HELLO;
    tunnel->expires_at = br_time_add(tls->core->now, br_time_min(self.lasts, tunnel->peer.lasts));
    if (br_opening_refuse_stranger(tunnel))
        return;
    if (br_bans_cover_peer(tunnel) && !seeks_undo(tunnel))
        br_bans_refuse_peer(tunnel);
    else if (tunnel->is_dialled)
        send_tls_hello(tunnel);
}

/* Its link lasts some seconds more, while it is replaced. A new key on it would keep an expired member in. */
static bool has_outlived_certificates(const struct br_tunnel *tunnel)
{
    return tunnel->stage == BR_TUNNEL_OPEN && tunnel->expires_at <= tunnel->tls->core->now;
}

void br_opening_send_update(struct br_tunnel *tunnel)
{
    struct br_tls *tls = tunnel->tls;
    struct br_tls_update update;
    struct br_writer w;
    BR_ASSERT(tunnel->stage == BR_TUNNEL_UPDATE || tunnel->stage == BR_TUNNEL_OPEN);
    BR_ASSERT_SLOW(!br_bans_cover_peer(tunnel));
    if (tunnel->stage == BR_TUNNEL_UPDATE && tunnel->told_version == 0 &&
        br_notes_match(tls, br_buf_bytes(tunnel->ledger), br_buf_bytes(tunnel->ledger)))
        tunnel->told_arrivals = tls->arrivals;
    size_t size = 1 + BR_UPDATE_KEYS_MAX * BR_KEY_SIZE_MAX;
    for (uint32_t i = 0; i < tls->note_count; i++)
        size += tls->notes[i].arrival > tunnel->told_arrivals ? 4 + tls->notes[i].bytes->size : 0;
    uint8_t *buffer = br_alloc_new(&tls->core->alloc, size);
    if (buffer == NULL) { /* The peer must not get data before our notes. */
        tunnel->is_broken = true;
        return;
    }
    if (tunnel->admits_more)
        br_keys_expose(tls);
    br_keys_describe(tls, &update);
    if (has_outlived_certificates(tunnel))
        update.key_count = 0;
    br_writer_init(&w, buffer, size);
    br_tls_update_encode(&w, &update);
    for (uint32_t i = 0; i < tls->note_count; i++)
        if (tls->notes[i].arrival > tunnel->told_arrivals)
            br_tls_update_write_note(&w, br_buf_bytes(tls->notes[i].bytes));
    BR_ASSERT(!w.failed);
    tunnel->told_arrivals = tls->arrivals;
    tunnel->told_version = tls->version;
    br_token_table_tell(tunnel);
    br_tunnel_write(tunnel, BR_CONTROL_UPDATE, br_writer_bytes(&w));
    br_wipe(buffer, size);
    br_alloc_free(&tls->core->alloc, buffer, size);
}

static bool admits_more_than_we(const struct br_tls *tls, const struct br_tls_hello *hello)
{
    for (size_t at = 0; at < hello->ledger.size; at += BR_LEDGER_ENTRY)
        if (br_ledger_find(tls->ledger, hello->ledger.data + at) == NULL)
            return true;
    return !br_tls_pattern_covers(tls->pattern, hello->pattern);
}

/* Returns BR_REFUSAL_COUNT for a hello that is welcome. */
static enum br_tls_refusal judge_tls_hello(struct br_tunnel *tunnel, struct bruit_bytes body)
{
    struct br_tls *tls = tunnel->tls;
    struct br_tls_hello hello;
    if (br_tls_hello_decode(&hello, body) != 0)
        return BR_REFUSAL_OTHER;
    if (!br_tls_pattern_admits(tls->pattern, tunnel->peer.names, hello.name))
        return BR_REFUSAL_NAME;
    if (!br_bytes_equal(hello.label, tls->core->config.label))
        return BR_REFUSAL_LABEL;
    if (tunnel->name != NULL && !br_bytes_equal(hello.name, br_buf_bytes(tunnel->name)))
        return BR_REFUSAL_STRANGER;
    if (tunnel->name == NULL)
        tunnel->name = br_buf_new(&tls->core->alloc, hello.name);
    tunnel->ledger = br_buf_new(&tls->core->alloc, hello.ledger);
    tunnel->token_sums = br_buf_new(&tls->core->alloc, hello.token_sums);
    if (tunnel->name == NULL || tunnel->ledger == NULL || tunnel->token_sums == NULL)
        return BR_REFUSAL_OTHER;
    tunnel->stage = BR_TUNNEL_UPDATE;
    tunnel->admits_more = admits_more_than_we(tls, &hello);
    if (br_bans_cover_peer(tunnel) && !seeks_undo(tunnel))
        return BR_REFUSAL_REVOKED;
    /* Only one side could dial the other, which would pass for a member although nothing that it begins arrives. */
    if (hello.mode + 1u < tls->mode || tls->mode + 1u < hello.mode)
        return BR_REFUSAL_MODE;
    return refuses_plain_sample(tls, hello.sample) ? BR_REFUSAL_GOSSIP_KEY : BR_REFUSAL_COUNT;
}

static void take_tls_hello(struct br_tunnel *tunnel, struct bruit_bytes body)
{
    enum br_tls_refusal refusal = judge_tls_hello(tunnel, body);
    if (refusal != BR_REFUSAL_COUNT) {
        br_opening_refuse(tunnel, refusal);
        return;
    }
    if (br_bans_cover_peer(tunnel)) /* see seeks_undo(): what a revoked peer holds is not delivered */
        return;
    br_notes_confirm(tunnel->tls, br_buf_bytes(tunnel->ledger));
    br_token_table_confirm(tunnel->tls, br_buf_bytes(tunnel->token_sums));
    if (!tunnel->is_dialled) {
        send_tls_hello(tunnel);
        br_opening_send_update(tunnel);
    }
}

static bool may_end_a_ban(struct bruit_bytes bytes)
{
    struct br_tls_note note;
    return br_tls_note_decode(&note, bytes) == 0 && (note.order.lift != 0 || note.proof.is_crl);
}

static int take_notes_of(struct br_tls *tls, const struct br_tls_update *update, bool is_peer_banned)
{
    uint32_t arrivals = tls->arrivals;
    struct bruit_bytes note;
    struct br_reader r;
    int status = 0;
    for (br_reader_init(&r, update->notes);
         (status == 0 || status == BRUIT_ENOENT) && br_tls_update_next_note(&r, &note);)
        status = is_peer_banned && !may_end_a_ban(note) ? 0 : br_notes_take(tls, note);
    if (tls->arrivals != arrivals)
        br_notes_settle(tls, arrivals);
    return status == BRUIT_ENOENT ? 0 : status;
}

static void take_update(struct br_tunnel *tunnel, struct bruit_bytes body)
{
    struct br_tls *tls = tunnel->tls;
    struct br_tls_update update;
    if (br_tls_update_decode(&update, body) != 0) {
        br_opening_refuse(tunnel, BR_REFUSAL_OTHER);
        return;
    }
    if (has_outlived_certificates(tunnel))
        update.key_count = 0;
    if (br_bans_cover_peer(tunnel)) /* see seeks_undo(). After an error the ban stands, and ends the tunnel below */
        (void)take_notes_of(tls, &update, true);
    if (!br_bans_cover_peer(tunnel) && take_notes_of(tls, &update, false) != 0)
        br_opening_refuse(tunnel, BR_REFUSAL_NOTES);
    if (tunnel->stage == BR_TUNNEL_UPDATE && br_bans_cover_peer(tunnel))
        br_opening_refuse(tunnel, BR_REFUSAL_REVOKED);
    if (tunnel->stage != BR_TUNNEL_ENDING && update.key_count > 0)
        br_notes_confirm(tls, update.keys[0].ledger);
    if (tunnel->stage != BR_TUNNEL_ENDING && br_keys_take(tls, &update, br_buf_bytes(tunnel->ledger)))
        tunnel->told_version = 0;
    br_keys_ensure(tls, 1);
    if (tunnel->stage != BR_TUNNEL_ENDING && tunnel->admits_more)
        br_keys_expose(tls);
    if (tunnel->stage != BR_TUNNEL_UPDATE)
        return;
    if (tunnel->is_dialled)
        br_opening_send_update(tunnel);
    br_tunnel_open(tunnel);
}

static void take_tls_refusal(struct br_tunnel *tunnel, uint8_t code, bool may_believe)
{
    bool may_have_renewed = code == BR_REFUSAL_REVOKED && tunnel->epoch != tunnel->tls->epoch;
    tunnel->tls->is_told_revoked |= code == BR_REFUSAL_REVOKED && may_believe && !may_have_renewed;
    br_tunnel_fail(tunnel, BRUIT_EKEY,
                   may_have_renewed ? "it refuses the certificate that we had when this connection began"
                                    : refusal_texts[code][1]);
}

/*
 * Stores the note; our notes alone decide whether we are banned. One that we cannot judge counts as a refusal without
 * proof. A banned peer's proof is dropped, because its thief may also hold a signer's key.
 */
static void take_proof(struct br_tunnel *tunnel, struct bruit_bytes note)
{
    struct br_tls *tls = tunnel->tls;
    uint32_t arrivals = tls->arrivals;
    int status = br_bans_may_cover_peer(tunnel) ? BRUIT_EKEY : br_notes_take(tls, note);
    if (tls->arrivals != arrivals)
        br_notes_settle(tls, arrivals);
    take_tls_refusal(tunnel, BR_REFUSAL_REVOKED,
                     status == BRUIT_ENOENT || status == BRUIT_ENOMEM || status == BRUIT_EFULL);
}

/* A refusal comes before any hello. Another cluster may share our authority, and its notes must not enter ours. */
static bool announces_proof(const struct br_tls *tls, struct bruit_bytes refusal)
{
    return refusal.size >= 2 && refusal.data[0] == BR_REFUSAL_REVOKED && refusal.data[1] == BR_CONTROL_PROOF &&
           br_bytes_equal(br_bytes(refusal.data + 2, refusal.size - 2), tls->core->config.label);
}

void br_opening_take(struct br_tunnel *tunnel, uint8_t type, struct bruit_bytes body)
{
    if (type == BR_CONTROL_REFUSAL) {
        uint8_t code = body.size > 0 && body.data[0] < BR_REFUSAL_COUNT ? body.data[0] : BR_REFUSAL_OTHER;
        if (!announces_proof(tunnel->tls, body))
            take_tls_refusal(tunnel, code, true);
    } else if (type == BR_CONTROL_PROOF) {
        take_proof(tunnel, body);
    } else if ((type == BR_CONTROL_HELLO) != (tunnel->stage == BR_TUNNEL_HELLO)) {
        br_opening_refuse(tunnel, BR_REFUSAL_OTHER);
    } else if (type == BR_CONTROL_HELLO) {
        take_tls_hello(tunnel, body);
    } else if (type == BR_CONTROL_UPDATE) {
        take_update(tunnel, body);
    } else if (type == BR_CONTROL_TOKEN && !br_bans_cover_peer(tunnel)) {
        (void)br_token_table_take(tunnel->tls, body); /* after a failure the sums differ, so the record comes again */
    }
}
