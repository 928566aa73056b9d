/*
 * Judges a note that a client gives to this agent (docs/spec/tls.md).
 *
 * Between members only the signature counts, because members that disagree about a note refuse each other. So all that
 * depends on the date, or on other notes, is judged once: here, before the note is in force anywhere.
 */
#include "agent/trust/state.h"

#include "cipher/inspect.h"
#include "engine/tls/view.h"

#include <bruit/member.h>

#include <time.h>

/* Clocks and time zones of issuers are a little off. */
#define AHEAD_SECONDS_MAX 3600

#define OUT_OF_MEMORY "The agent is out of memory"

/* A note whose signature is good. */
struct candidate {
    const struct bruit_engine *engine;
    const struct bruit_tls_provider *provider;
    const struct br_tls_note *note;
    struct br_note_facts facts;
    struct bruit_tls_crl crl; /* its marks point into `serials` */
    struct br_blob serials;
};

static bool marks_meet(struct bruit_bytes some, struct bruit_bytes others)
{
    for (size_t at = 0; at < some.size; at += BRUIT_TLS_MARK_SIZE)
        if (br_marks_have(others, some.data + at))
            return true;
    return false;
}

static bool is_active(const struct br_tls_note_view *known)
{
    return known->is_in_force && known->lift == 0;
}

/* ---- the signer ---- */

/* As for members, an order bans only the first key of a chain. A CRL that cannot be read now counts as a ban. */
static bool bans_signer(const struct candidate *candidate, const struct br_tls_note *known)
{
    const struct bruit_tls_provider *provider = candidate->provider;
    struct bruit_tls_crl crl = {0};
    if (!known->proof.is_crl)
        return br_marks_have(known->order.marks, candidate->facts.marks) &&
               !br_marks_have(provider->authorities(provider->context), candidate->facts.marks);
    return provider->verify(provider->context, &known->proof, &crl) != 0 ||
           marks_meet(br_bytes(candidate->facts.marks, candidate->facts.marks_size), crl.marks);
}

/* A restored note may be older than the revocation of its signer. But it cannot be older than one that it ends. */
static bool is_signer_revoked(const struct candidate *candidate, bool is_restored)
{
    struct br_tls_note_view known;
    for (size_t i = 0; br_tls_note_at(candidate->engine, i, &known); i++)
        if (is_active(&known) && (!is_restored || br_marks_have(candidate->note->order.lifted, known.id)) &&
            bans_signer(candidate, known.parts))
            return true;
    return false;
}

static const char *judge_signer(const struct candidate *candidate, bool is_restored)
{
    int64_t now = (int64_t)time(NULL);
    if (is_signer_revoked(candidate, is_restored))
        return "The signer's certificate, or that of its issuer, has been revoked. Use another signer";
    if (is_restored)
        return NULL;
    if (candidate->facts.expires < now)
        return "The signer's certificate, or that of its issuer, has expired. Use another signer, or a renewed one";
    return candidate->facts.valid_from > now + AHEAD_SECONDS_MAX
               ? "The signer's certificate is not valid yet. Check the clocks of its issuer and of this agent"
               : NULL;
}

/* ---- CRLs ---- */

static bool lists_us(const struct candidate *candidate)
{
    struct bruit_tls_identity self;
    candidate->provider->self(candidate->provider->context, &self);
    return marks_meet(self.marks, candidate->crl.marks);
}

/* An issuer has one CRL in force. If it splits its list, one part would replace another, and free what that lists. */
static bool frees_another_part(const struct candidate *candidate, const struct br_tls_note *known)
{
    const struct bruit_tls_provider *provider = candidate->provider;
    struct br_note_facts facts;
    struct bruit_tls_crl crl = {0};
    if (!known->proof.is_crl || memcmp(known->crl.data, candidate->crl.issuer, BRUIT_TLS_MARK_SIZE) != 0)
        return false;
    if (!br_ssl_inspect_note(provider, &known->proof, &facts) ||
        provider->verify(provider->context, &known->proof, &crl) != 0)
        return true;
    if (memcmp(facts.scope, candidate->facts.scope, sizeof facts.scope) == 0)
        return false;
    for (size_t at = 0; at < crl.marks.size; at += BRUIT_TLS_MARK_SIZE)
        if (!br_marks_have(candidate->crl.marks, crl.marks.data + at))
            return true;
    return false;
}

static const char *judge_crl(const struct candidate *candidate, bool is_restored)
{
    struct br_tls_note_view known;
    /* The others would stop listening to this agent before all had heard. The client cannot see its serial numbers. */
    if (lists_us(candidate))
        return "This CRL would revoke the asked agent itself. Ask a member that stays";
    if ((int64_t)candidate->crl.issued > (int64_t)time(NULL) + AHEAD_SECONDS_MAX)
        return "This CRL is dated more than an hour ahead, and would block all of its issuer's until that date. "
               "Check the clocks of the issuer and of this agent";
    if (!candidate->facts.has_scope)
        return NULL;
    for (size_t i = 0; !is_restored && br_tls_note_at(candidate->engine, i, &known); i++)
        if (is_active(&known) && frees_another_part(candidate, known.parts))
            return "This CRL may be only a part: its distribution point differs from that of its issuer's CRL in "
                   "force, and it would free certificates. Give a complete one, or first -undo the CRL in force";
    return NULL;
}

/* ---- the whole ---- */

static const char *judge_candidate(const struct candidate *candidate, bool is_restored)
{
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    candidate->provider->sha256(candidate->provider->context, candidate->note->text, id);
    const char *wrong = br_tls_has_note(candidate->engine, id) ? NULL : judge_signer(candidate, is_restored);
    return wrong == NULL && candidate->note->proof.is_crl ? judge_crl(candidate, is_restored) : wrong;
}

const char *br_trust_judge_note(const struct br_agent *agent, const struct br_tls_note *note, bool is_restored)
{
    const struct bruit_tls_provider *provider = br_trust_provider(agent);
    struct candidate candidate = {
        .engine = agent->engine, .provider = provider, .note = note, .serials = BR_BLOB_EMPTY};
    int error = provider->verify(provider->context, &note->proof, &candidate.crl);
    if (error != 0)
        return error == BRUIT_EKEY ? br_rpc_error_text(BR_RPC_UNTRUSTED_SIGNER) : OUT_OF_MEMORY;
    br_blob_add(&candidate.serials, candidate.crl.marks); /* the next call of the provider overwrites them */
    bool has_memory = candidate.serials.size == candidate.crl.marks.size &&
                      br_ssl_inspect_note(provider, &note->proof, &candidate.facts);
    candidate.crl.marks = br_blob_bytes(&candidate.serials);
    const char *wrong = has_memory ? judge_candidate(&candidate, is_restored) : OUT_OF_MEMORY;
    br_blob_release(&candidate.serials);
    return wrong;
}
