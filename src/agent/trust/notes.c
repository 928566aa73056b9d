/*
 * The RPC commands for revocations. The client signs a note, so that no agent ever has the key of an authority.
 *
 *     tls-notes              -> {Authorities, Name, Pattern,
 *                                Notes: [{Authority, Digest, ID, Keys, Kind, LiftedBy, Name, Nonce, Pattern, Serials,
 *                                         State}]}
 *     tls-note {Note}        -> {ID, State}
 */
#include "agent/trust/state.h"

#include "codec/tls/pattern.h"
#include "engine/tls/view.h"

#include <time.h>

#define TLS_IS_OFF "TLS between members is off on this agent: see docs/operating/certificates.md"

/* Clocks and time zones of issuers are a little off. */
#define CRL_AHEAD_SECONDS_MAX 3600

struct note_args {
    struct bruit_bytes note;
};

static const struct br_mp_field note_fields[] = {BR_RPC_FIELD(note_args, note, "Note", BYTES, 0)};

static const char *state_of_note(const struct br_agent *agent, const struct br_tls_note_view *note)
{
    const struct br_order *order = &note->parts->order;
    if (!note->is_in_force)
        return "untrusted";
    if (note->is_replaced)
        return "replaced";
    if (note->lift != 0)
        return note->lift == BR_LIFT_ALL ? "undone" : "replaced";
    if (order->lift == BR_LIFT_NAME)
        return "readmitted";
    bool is_ours = br_tls_patterns_meet(br_bytes_string(br_trust_settings_of(agent)->pattern), order->pattern);
    return is_ours || order->name.size == 0 ? "revoked" : "lapsed";
}

/* A note that was accepted, and is not kept, has been replaced. */
static const char *state_by_id(const struct br_agent *agent, const uint8_t *id)
{
    struct br_tls_note_view note;
    for (size_t i = 0; br_tls_note_at(agent->engine, i, &note); i++)
        if (memcmp(note.id, id, BRUIT_TLS_MARK_SIZE) == 0)
            return state_of_note(agent, &note);
    return "absent";
}

/* The authorities without which a lifted note would ban again; none if its own lifts it too. */
static void write_lifters(struct br_blob *out, const struct bruit_engine *engine, size_t index,
                          const struct br_tls_note_view *note)
{
    uint8_t marks[BRUIT_TLS_AUTHORITIES_MAX * BRUIT_TLS_MARK_SIZE];
    struct br_tls_note_view other;
    struct br_writer w;
    br_writer_init(&w, marks, sizeof marks);
    for (size_t i = 0; note->is_in_force && note->lift != 0 && br_tls_note_at(engine, i, &other); i++)
        if (br_tls_note_is_lifted_by(engine, index, i) &&
            !br_marks_have(br_writer_bytes(&w), other.parts->proof.authority))
            br_write_bytes(&w, br_bytes(other.parts->proof.authority, BRUIT_TLS_MARK_SIZE));
    bool is_own = br_marks_have(br_writer_bytes(&w), note->parts->proof.authority);
    br_rpc_write_bytes(out, "LiftedBy", is_own ? br_bytes(NULL, 0) : br_writer_bytes(&w));
}

static const char *execute_tls_notes(struct br_request *request)
{
    const struct bruit_tls_provider *provider = br_trust_provider(request->agent);
    struct br_blob *out = request->out;
    struct br_tls_note_view note;
    uint8_t digest[BRUIT_TLS_MARK_SIZE];
    if (provider == NULL)
        return TLS_IS_OFF;
    br_pack_map(out, NULL, 4);
    br_rpc_write_bytes(out, "Authorities", provider->authorities(provider->context));
    br_pack_string(out, "Name", request->agent->options.name);
    size_t notes = br_rpc_begin(out, "Notes");
    for (size_t i = 0; br_tls_note_at(request->agent->engine, i, &note); i++) {
        br_pack_map(out, NULL, 12);
        br_rpc_write_bytes(out, "Authority", br_bytes(note.parts->proof.authority, BRUIT_TLS_MARK_SIZE));
        provider->sha256(provider->context, note.parts->proof.is_crl ? note.parts->crl : note.parts->text, digest);
        br_rpc_write_bytes(out, "Digest", br_bytes(digest, sizeof digest));
        br_rpc_write_bytes(out, "ID", br_bytes(note.id, BRUIT_TLS_MARK_SIZE));
        br_rpc_write_bytes(out, "Keys", note.parts->order.marks);
        bool is_undo = note.parts->order.lift == BR_LIFT_ALL;
        br_pack_string(out, "Kind", note.parts->proof.is_crl ? "crl" : is_undo ? "lift" : "ban");
        write_lifters(out, request->agent->engine, i, &note);
        br_pack_text(out, "Name", note.parts->order.name);
        br_rpc_write_bytes(out, "Nonce", note.is_given ? note.parts->order.nonce : br_bytes(NULL, 0));
        br_pack_text(out, "Pattern", note.parts->order.pattern);
        br_pack_uint(out, "Serials", note.serial_count);
        br_pack_string(out, "State", state_of_note(request->agent, &note));
        br_pack_uint(out, "ValidFrom", note.parts->order.valid_from);
    }
    br_rpc_end_array(out, notes);
    br_pack_string(out, "Pattern", br_trust_settings_of(request->agent)->pattern);
    return NULL;
}

static const char *explain_note_error(int error)
{
    switch (error) {
    case BRUIT_EFORMAT: return "This is no note, or it is too large: a CRL may have 64 KiB with its signer";
    case BRUIT_EKEY: return BR_NOTE_UNTRUSTED;
    case BRUIT_EFULL:
        return "This cluster holds as many revocations as it can: 1,024, or 4 MiB. Move it to a new authority";
    default: return br_agent_strerror(error);
    }
}

/* Returns NULL, or why this agent does not bring the CRL into the cluster. Between members, no date counts. */
static const char *judge_crl(const struct bruit_tls_provider *provider, const struct bruit_tls_proof *proof)
{
    struct bruit_tls_identity self;
    struct bruit_tls_crl crl = {0};
    struct br_blob own = BR_BLOB_EMPTY;
    bool is_listed = false;
    provider->self(provider->context, &self);
    br_blob_add(&own, self.marks); /* the next call of the provider may overwrite them */
    if (provider->verify(provider->context, proof, &crl) == 0)
        for (size_t at = 0; at < own.size; at += BRUIT_TLS_MARK_SIZE)
            is_listed |= br_marks_have(crl.marks, own.data + at);
    br_blob_release(&own);
    /* The others would stop listening to this agent before all had heard. The client cannot see its serial numbers. */
    if (is_listed)
        return "This CRL would revoke the asked agent itself. Ask a member that stays";
    return (int64_t)crl.issued > (int64_t)time(NULL) + CRL_AHEAD_SECONDS_MAX
               ? "This CRL is dated more than an hour ahead, and would block all of its issuer's until that date. "
                 "Check the clocks of the issuer and of this agent"
               : NULL;
}

static const char *execute_tls_note(struct br_request *request)
{
    struct br_agent *agent = request->agent;
    const struct bruit_tls_provider *provider = br_trust_provider(agent);
    const struct note_args *args = request->args;
    struct br_tls_note parts;
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    if (provider == NULL)
        return TLS_IS_OFF;
    int error = br_tls_note_decode(&parts, args->note);
    const char *wrong = error == 0 && parts.proof.is_crl ? judge_crl(provider, &parts.proof) : NULL;
    if (wrong != NULL)
        return wrong;
    if (error == 0)
        error = bruit_tls_add_note(agent->engine, args->note, br_agent_now(agent));
    if (error != 0)
        return explain_note_error(error);
    provider->sha256(provider->context, parts.text, id);
    if (parts.order.name.size > 0)
        BR_LOG(agent, INFO, "A client has %s '%s'", parts.order.lift != 0 ? "readmitted" : "revoked",
               BR_ESCAPED(parts.order.name));
    else
        BR_LOG(agent, INFO, "A client has %s", parts.proof.is_crl ? "given a CRL" : "changed the revocations");
    br_pack_map(request->out, NULL, 2);
    br_rpc_write_bytes(request->out, "ID", br_bytes(id, sizeof id));
    br_pack_string(request->out, "State", state_by_id(agent, id));
    return NULL;
}

const struct br_rpc_command br_trust_commands[] = {
    {"tls-note", execute_tls_note, BR_RPC_BODY(note_fields)},
    {"tls-notes", execute_tls_notes, BR_RPC_NO_BODY},
    {0},
};
