/*
 * bruit doctor: finds each note whose effect would end if an authority were dropped.
 *
 * An authority *stays* if it is above a live member's certificate. Any other may go, with its notes.
 */
#include "cli/doctor/checks.h"

#include "cli/token_records.h"
#include "codec/tls/pattern.h"
#include "codec/tls/report.h"

#include <inttypes.h>

struct outlook {
    struct br_replies notes;
    const struct br_tls_report *in_use;
};

static bool has_staying(const struct outlook *outlook, struct bruit_bytes authorities)
{
    for (size_t at = 0; at + BRUIT_TLS_MARK_SIZE <= authorities.size; at += BRUIT_TLS_MARK_SIZE)
        if (br_tls_report_has_in_chain(outlook->in_use, authorities.data + at))
            return true;
    return false;
}

/* Does `note` ban this key, or without one the name or the certificates that `like` bans? */
static bool bans(struct br_reply note, struct br_reply like, const uint8_t *key)
{
    struct bruit_bytes name = br_reply_text(like, "Name");
    if (key != NULL)
        return !br_reply_is(note, "State", "undone") && !br_reply_is(note, "State", "untrusted") &&
               !br_reply_is(note, "State", "replaced") && br_marks_have(br_reply_text(note, "Keys"), key);
    if (!br_reply_is(note, "State", "revoked"))
        return false;
    return br_reply_is(like, "Kind", "crl")
               ? br_bytes_equal(br_reply_text(note, "Digest"), br_reply_text(like, "Digest"))
               : name.size > 0 && br_tls_names_equal(br_reply_text(note, "Name"), name);
}

/* Is the note lifted only by authorities that may go? */
static bool would_return(const struct outlook *outlook, struct br_reply note)
{
    struct bruit_bytes lifters = br_reply_text(note, "LiftedBy");
    return lifters.size > 0 && !has_staying(outlook, lifters);
}

static bool would_free(const struct outlook *outlook, struct br_reply note, const uint8_t *key)
{
    if (!bans(note, note, key))
        return false;
    for (size_t i = 0; i < outlook->notes.count; i++) {
        struct br_reply other = outlook->notes.items[i];
        bool bans_again =
            key != NULL && would_return(outlook, other) && br_marks_have(br_reply_text(other, "Keys"), key);
        if (has_staying(outlook, br_reply_text(other, "Authority")) && (bans(other, note, key) || bans_again))
            return false;
    }
    return true;
}

/* A readmission also shuts out the certificates of its name from before its date. */
static bool would_admit_older(const struct outlook *outlook, struct br_reply note)
{
    if (!br_reply_is(note, "State", "readmitted"))
        return false;
    for (size_t i = 0; i < outlook->notes.count; i++) {
        struct br_reply other = outlook->notes.items[i];
        if (!has_staying(outlook, br_reply_text(other, "Authority")) ||
            !br_tls_names_equal(br_reply_text(other, "Name"), br_reply_text(note, "Name")))
            continue;
        bool is_as_late = br_reply_is(other, "State", "readmitted") &&
                          br_reply_uint(other, "ValidFrom") >= br_reply_uint(note, "ValidFrom");
        if (is_as_late || br_reply_is(other, "State", "revoked") || would_return(outlook, other))
            return false;
    }
    return true;
}

static bool would_ban_end(const struct outlook *outlook, struct br_reply note)
{
    struct bruit_bytes keys = br_reply_text(note, "Keys");
    bool would_end = would_free(outlook, note, NULL) || would_admit_older(outlook, note);
    for (size_t at = 0; at + BRUIT_TLS_MARK_SIZE <= keys.size; at += BRUIT_TLS_MARK_SIZE)
        would_end = would_end || would_free(outlook, note, keys.data + at);
    return would_end;
}

static void add_note(struct br_doctor *doctor, enum br_fault fault, struct br_reply note)
{
    struct bruit_bytes name = br_reply_text(note, "Name"), id = br_reply_text(note, "ID");
    if (name.size > 0)
        br_diagnosis_add(doctor->diagnosis, fault, "%.*s", BR_PRINT_BYTES(name));
    else if (id.size == BRUIT_TLS_MARK_SIZE)
        br_diagnosis_add(doctor->diagnosis, fault, "%s %016" PRIx64, br_reply_is(note, "Kind", "crl") ? "CRL" : "note",
                         br_load_u64(id.data));
}

bool br_doctor_diagnose_outgoing(struct br_doctor *doctor, const struct br_tls_report *in_use)
{
    struct br_reply state;
    if (br_session_request(doctor->session, "tls-notes", NULL, &state) != 0)
        return false;
    const struct outlook outlook = {br_reply_list(state, "Notes"), in_use};
    for (size_t i = 0; i < outlook.notes.count; i++) {
        struct br_reply note = outlook.notes.items[i];
        if (would_ban_end(&outlook, note))
            add_note(doctor, BR_FAULT_TLS_OUTGOING, note);
        if (would_return(&outlook, note))
            add_note(doctor, BR_FAULT_TLS_RETURNING, note);
    }
    return true;
}

const char *br_doctor_outgoing_hint(const struct br_doctor *doctor)
{
    const struct br_doctor_finding *findings = doctor->diagnosis->findings;
    return findings[BR_FAULT_TLS_OUTGOING].count + findings[BR_FAULT_TLS_RETURNING].count > 0
               ? "; first see the warnings of revocations below"
           : findings[BR_FAULT_TOKENS_OUTGOING].count > 0 ? "; first see the warning of tokens below"
                                                          : "";
}

/* ---- signed tokens ---- */

static void add_token(struct br_doctor *doctor, enum br_fault fault, const struct br_token_record *record)
{
    br_diagnosis_add(doctor->diagnosis, fault, "%.*s (%s%016" PRIx64 ")", BR_PRINT_BYTES(record->name),
                     br_token_record_removes(record) ? "the removal of " : "", br_load_u64(record->hash));
}

/*
 * A token that only an unused CA has signed looks the same before the new certificates, when nothing is to do, and
 * after them. So it is a warning. The step is due if no side has all tokens, or the CA that was added last has none.
 */
int br_doctor_diagnose_outgoing_tokens(struct br_doctor *doctor, const struct br_tls_report *in_use)
{
    struct br_token_records records = {.count = 0};
    const uint8_t *last = in_use->authorities.data + in_use->authorities.size - BR_REPORT_AUTHORITY_SIZE;
    bool is_known = br_token_records_fetch(&records, doctor->session) == 0;
    bool has_only_used = false, has_only_unused = false, has_last = false;
    for (size_t i = 0; i < records.count;) {
        bool is_used = false, is_unused = false;
        for (size_t end = br_token_records_end(&records, i); i < end; i++) {
            const uint8_t *signer = records.items[i].proof.authority;
            is_used |= br_tls_report_has_in_chain(in_use, signer);
            is_unused |= br_marks_have(records.authorities, signer) && !br_tls_report_has_in_chain(in_use, signer);
            has_last |= memcmp(signer, last, BR_REPORT_AUTHORITY_SIZE) == 0;
        }
        has_only_used |= is_used && !is_unused;
        has_only_unused |= is_unused && !is_used;
        if (is_unused && !is_used)
            add_token(doctor, BR_FAULT_TOKENS_OUTGOING, &records.items[i - 1]);
    }
    br_token_records_release(&records);
    bool is_last_behind = !has_last && (br_tls_report_has_in_chain(in_use, last) ? has_only_unused : has_only_used);
    return !is_known ? -1 : is_last_behind || (has_only_used && has_only_unused);
}

int br_doctor_count_unsigned_tokens(struct br_doctor *doctor)
{
    struct br_token_records records = {.count = 0};
    int count = br_token_records_fetch(&records, doctor->session) == 0 ? 0 : -1;
    for (size_t i = 0; i < records.count && count >= 0;) {
        bool is_signed = false, is_trusted = false;
        for (size_t end = br_token_records_end(&records, i); i < end; i++) {
            is_signed |= br_doctor_is_new_ca(doctor, records.items[i].proof.authority);
            is_trusted |= br_marks_have(records.authorities, records.items[i].proof.authority);
        }
        count += is_trusted && !is_signed;
    }
    br_token_records_release(&records);
    return count;
}

bool br_doctor_diagnose_dropped_tokens(struct br_doctor *doctor)
{
    struct br_token_records records = {.count = 0};
    bool has_removal = false;
    (void)br_token_records_fetch(&records, doctor->session); /* a token with scopes gets no records */
    for (size_t i = 0; i < records.count;) {
        bool is_trusted = false;
        for (size_t end = br_token_records_end(&records, i); i < end; i++)
            is_trusted |= br_marks_have(records.authorities, records.items[i].proof.authority);
        if (!is_trusted)
            add_token(doctor, BR_FAULT_TOKENS_UNTRUSTED, &records.items[i - 1]);
        has_removal |= !is_trusted && br_token_record_removes(&records.items[i - 1]);
    }
    br_token_records_release(&records);
    return has_removal;
}
