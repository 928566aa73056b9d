/*
 * The RPC commands for revocations. The client signs a note, so that no agent ever has the key of an authority.
 *
 *     tls-notes              -> {Authorities, Name, Pattern,
 *                                Notes: [{Authority, Digest, ID, Issued, Keys, Kind, LiftedBy, Name, Nonce, Pattern,
 *                                         Serials, Signer, State, ValidFrom}]}
 *     tls-note-bytes         -> {Notes: [the bytes of each that is in force], Pattern}
 *     tls-note {Note, Restored} -> {ID, State}
 *
 * `tls-note` is where a note enters the cluster, and the only place where its signer must be valid (judge.c).
 */
#include "agent/trust/state.h"

#include "agent/invitation/line.h"
#include "base/check.h"
#include "codec/tls/pattern.h"
#include "engine/tls/view.h"

struct note_args {
    struct bruit_bytes note;
    bool is_restored; /* it has been in force before, and comes from a backup */
};

static const struct br_mp_field note_fields[] = {
    BR_RPC_FIELD(note_args, note, "Note", BYTES, 0),
    BR_RPC_FIELD(note_args, is_restored, "Restored", FLAG, BR_MP_NO_PLACE),
};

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

/* 0 for an order, which has no date, and for a CRL that cannot be verified. */
static uint64_t date_of_crl(const struct bruit_tls_provider *provider, const struct br_tls_note_view *note)
{
    struct bruit_tls_crl crl = {0};
    return note->parts->proof.is_crl && provider->verify(provider->context, &note->parts->proof, &crl) == 0 ? crl.issued
                                                                                                            : 0;
}

static const char *execute_tls_notes(struct br_request *request)
{
    const struct bruit_tls_provider *provider = br_trust_provider(request->agent);
    struct br_blob *out = request->out;
    struct br_tls_note_view note;
    uint8_t digest[BRUIT_TLS_MARK_SIZE];
    if (provider == NULL)
        return BR_TLS_IS_OFF;
    br_pack_map(out, NULL, 4);
    br_rpc_write_bytes(out, "Authorities", provider->authorities(provider->context));
    br_pack_string(out, "Name", request->agent->options.name);
    size_t notes = br_rpc_begin(out, "Notes");
    for (size_t i = 0; br_tls_note_at(request->agent->engine, i, &note); i++) {
        br_pack_map(out, NULL, 14);
        br_rpc_write_bytes(out, "Authority", br_bytes(note.parts->proof.authority, BRUIT_TLS_MARK_SIZE));
        provider->sha256(provider->context, note.parts->proof.is_crl ? note.parts->crl : note.parts->text, digest);
        br_rpc_write_bytes(out, "Digest", br_bytes(digest, sizeof digest));
        br_rpc_write_bytes(out, "ID", br_bytes(note.id, BRUIT_TLS_MARK_SIZE));
        br_pack_uint(out, "Issued", date_of_crl(provider, &note));
        br_rpc_write_bytes(out, "Keys", note.parts->order.marks);
        bool is_undo = note.parts->order.lift == BR_LIFT_ALL;
        br_pack_string(out, "Kind", note.parts->proof.is_crl ? "crl" : is_undo ? "lift" : "ban");
        write_lifters(out, request->agent->engine, i, &note);
        br_pack_text(out, "Name", note.parts->order.name);
        br_rpc_write_bytes(out, "Nonce", note.is_given ? note.parts->order.nonce : br_bytes(NULL, 0));
        br_pack_text(out, "Pattern", note.parts->order.pattern);
        br_pack_uint(out, "Serials", note.serial_count);
        br_rpc_write_bytes(out, "Signer", note.parts->proof.chain);
        br_pack_string(out, "State", state_of_note(request->agent, &note));
        br_pack_uint(out, "ValidFrom", note.parts->order.valid_from);
    }
    br_rpc_end_array(out, notes);
    br_pack_string(out, "Pattern", br_trust_settings_of(request->agent)->pattern);
    return NULL;
}

static const char *execute_tls_note_bytes(struct br_request *request)
{
    struct br_tls_note_view note;
    if (br_trust_provider(request->agent) == NULL)
        return BR_TLS_IS_OFF;
    br_pack_map(request->out, NULL, 2);
    size_t notes = br_rpc_begin(request->out, "Notes");
    for (size_t i = 0; br_tls_note_at(request->agent->engine, i, &note); i++) {
        struct bruit_bytes text = note.parts->text, chain = note.parts->proof.chain; /* its first and its last part */
        if (note.is_in_force)
            br_rpc_write_bytes(request->out, NULL, br_bytes(text.data, (size_t)(chain.data - text.data) + chain.size));
    }
    br_rpc_end_array(request->out, notes);
    br_pack_string(request->out, "Pattern", br_trust_settings_of(request->agent)->pattern);
    return NULL;
}

static const char *explain_note_error(int error)
{
    switch (error) {
    case BRUIT_EFORMAT: return "This is no note, or it is too large: a CRL may have 64 KiB with its signer";
    case BRUIT_EKEY: return br_rpc_error_text(BR_RPC_UNTRUSTED_SIGNER);
    case BRUIT_EFULL:
        return "This cluster holds as many revocations as it can: 1,024, or 4 MiB. Move it to a new authority";
    default: return br_agent_strerror(error);
    }
}

static const char *execute_tls_note(struct br_request *request)
{
    struct br_agent *agent = request->agent;
    const struct bruit_tls_provider *provider = br_trust_provider(agent);
    const struct note_args *args = request->args;
    struct br_tls_note parts;
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    if (provider == NULL)
        return BR_TLS_IS_OFF;
    int error = br_tls_note_decode(&parts, args->note);
    const char *wrong = error == 0 ? br_trust_judge_note(agent, &parts, args->is_restored) : NULL;
    if (wrong != NULL)
        return wrong;
    if (error == 0)
        error = bruit_tls_add_note(agent->engine, args->note, br_agent_now(agent));
    if (error != 0)
        return explain_note_error(error);
    provider->sha256(provider->context, parts.text, id);
    if (parts.order.name.size > 0)
        BR_LOG(agent, INFO, "A client has %s '%s': %s", parts.order.lift != 0 ? "readmitted" : "revoked",
               BR_ESCAPED(parts.order.name), BR_REQUEST_WHO(request));
    else
        BR_LOG(agent, INFO, "A client has %s: %s", parts.proof.is_crl ? "given a CRL" : "changed the revocations",
               BR_REQUEST_WHO(request));
    br_pack_map(request->out, NULL, 2);
    br_rpc_write_bytes(request->out, "ID", br_bytes(id, sizeof id));
    br_pack_string(request->out, "State", state_by_id(agent, id));
    return NULL;
}

/* The notes were in force when they came into the file, so their signers are not judged again. */
void br_trust_take_notes_of_file(struct br_agent *agent, const struct br_trust_files *files)
{
    const struct bruit_tls_provider *provider = &br_trust_of(agent)->provider;
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    struct br_tls_note parts;
    size_t untrusted_count = 0;
    for (struct bruit_bytes rest = br_blob_bytes(&files->notes), note; br_items_take(&rest, &note);) {
        int error = br_tls_note_decode(&parts, note);
        BR_ASSERT(error == 0);
        provider->sha256(provider->context, parts.text, id);
        error = br_tls_has_note(agent->engine, id) ? 0 : bruit_tls_add_note(agent->engine, note, br_agent_now(agent));
        untrusted_count += error == BRUIT_EKEY;
        if (error != 0 && error != BRUIT_EKEY) {
            BR_LOG(agent, ERROR, "Not all revocations of %s are in force: %s", files->settings.notes,
                   br_agent_strerror(error));
            break;
        }
    }
    if (untrusted_count > 0)
        BR_LOG(agent, WARN, "Revocations in %s that no trusted CA has signed, and that are not in force: %zu",
               files->settings.notes, untrusted_count);
}

const struct br_rpc_command br_trust_commands[] = {
    {"tls-note", execute_tls_note, BR_RPC_BODY(note_fields)},
    {"tls-note-bytes", execute_tls_note_bytes, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {"tls-notes", execute_tls_notes, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}},
    {0},
};
