/* Finds the faults of TLS between members and of HTTPS in the agent's own `stats`; see diagnosis.h. */
#include "agent/doctor/diagnosis.h"

#include "codec/tls/note.h"

#include <inttypes.h>
#include <string.h>

#define HOUR_SECONDS UINT64_C(3600)
#define DAY_SECONDS (24 * HOUR_SECONDS)
/* With a new key each second, honest members get here after 68 years. */
#define GENERATION_TAMPERED (UINT32_MAX / 2)

static void add_coming_end(struct br_diagnosis *diagnosis, enum br_fault fault, struct bruit_bytes name,
                           uint64_t seconds_left)
{
    uint64_t unit = seconds_left >= 2 * DAY_SECONDS    ? DAY_SECONDS
                    : seconds_left >= 2 * HOUR_SECONDS ? HOUR_SECONDS
                                                       : 60;
    br_diagnosis_add(diagnosis, fault, "%.*s (in %" PRIu64 " %s)", BR_PRINT_BYTES(name), seconds_left / unit,
                     unit == DAY_SECONDS    ? "days"
                     : unit == HOUR_SECONDS ? "h"
                                            : "min");
}

void br_diagnose_expiry(struct br_diagnosis *diagnosis, struct bruit_bytes name, uint64_t seconds_left,
                        uint64_t notice_seconds)
{
    if (seconds_left == 0)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_EXPIRED, "%.*s", BR_PRINT_BYTES(name));
    else if (seconds_left <= (notice_seconds != 0 ? notice_seconds : BR_EXPIRY_NOTICE_SECONDS_MAX))
        add_coming_end(diagnosis, BR_FAULT_TLS_EXPIRING, name, seconds_left);
}

static uint64_t number_of_text(struct bruit_bytes digits)
{
    uint64_t number = 0;
    for (size_t i = 0; i < digits.size; i++)
        number = 10 * number + (uint64_t)(digits.data[i] - '0');
    return number;
}

/* A peer that has dialled comes from any port, and has no verified name, so only its host says who it may be. */
static void name_address(const struct br_diagnosis *diagnosis, struct bruit_bytes address, struct br_blob *out)
{
    const struct br_doctor_peer *first = NULL;
    size_t count = 0, host_size = address.size;
    while (host_size > 0 && address.data[host_size - 1] != ':')
        host_size--;
    for (size_t i = 0; i < diagnosis->peer_count && host_size > 0; i++) {
        const struct br_doctor_peer *peer = &diagnosis->peers[i];
        if (peer == diagnosis->self || strncmp(peer->address, (const char *)address.data, host_size) != 0)
            continue;
        if (br_bytes_equal(br_bytes_string(peer->address), address)) {
            br_blob_printf(out, "%.*s at %s", BR_PRINT_BYTES(peer->name), peer->address);
            return;
        }
        first = count++ == 0 ? peer : first;
    }
    br_blob_add(out, address);
    if (first != NULL)
        br_blob_printf(out, " on the host of %.*s%s", BR_PRINT_BYTES(first->name), count > 1 ? " and others" : "");
}

void br_diagnose_refusal(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct br_reply tls = br_reply_field(stats, "tls");
    struct bruit_bytes refusal = br_reply_text(tls, "refusal");
    struct br_doctor_finding *finding = &diagnosis->findings[BR_FAULT_TLS_REFUSAL];
    struct br_blob who = BR_BLOB_EMPTY;
    br_blob_release(&finding->subjects);
    finding->count = 0;
    if (refusal.size == 0)
        return;
    name_address(diagnosis, br_reply_text(tls, "refusal_addr"), &who);
    br_diagnosis_add(diagnosis, BR_FAULT_TLS_REFUSAL, "%s (%.*s)", br_blob_string(&who), BR_PRINT_BYTES(refusal));
    br_blob_release(&who);
}

/* `dates` is a map of `stats` that br_rpc_write_expiry() has written to. */
static void diagnose_own_dates(struct br_diagnosis *diagnosis, struct br_reply dates, enum br_fault expired,
                               enum br_fault expiring)
{
    struct bruit_bytes due = br_reply_text(dates, "due_ends_in_seconds");
    if (br_reply_is(dates, "expires_in_seconds", "0"))
        br_diagnosis_add(diagnosis, expired, "%.*s", BR_PRINT_BYTES(diagnosis->self->name));
    else if (due.size > 0)
        add_coming_end(diagnosis, expiring, diagnosis->self->name, number_of_text(due));
}

static void diagnose_https(struct br_diagnosis *diagnosis, struct br_reply https)
{
    struct bruit_bytes files_error = br_reply_text(https, "files_error");
    diagnose_own_dates(diagnosis, https, BR_FAULT_HTTPS_EXPIRED, BR_FAULT_HTTPS_EXPIRING);
    if (br_reply_is(https, "crl", "damaged"))
        br_diagnosis_add(diagnosis, BR_FAULT_HTTPS_CRL, "%.*s", BR_PRINT_BYTES(diagnosis->self->name));
    if (files_error.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_FILES, "%.*s", BR_PRINT_BYTES(files_error));
}

void br_diagnose_tls(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct br_reply tls = br_reply_field(stats, "tls");
    struct bruit_bytes files_error = br_reply_text(tls, "files_error");
    diagnosis->has_tls = br_reply_text(tls, "mode").size > 0;
    diagnosis->requires_tls = br_reply_is(tls, "mode", "require");
    diagnosis->is_revoked = br_reply_is(tls, "shut_out", "revoked");
    diagnose_https(diagnosis, br_reply_field(stats, "https"));
    if (!diagnosis->has_tls)
        return;
    diagnose_own_dates(diagnosis, tls, BR_FAULT_TLS_EXPIRED, BR_FAULT_TLS_EXPIRING);
    br_diagnose_refusal(diagnosis, stats);
    if (files_error.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_FILES, "%.*s", BR_PRINT_BYTES(files_error));
    uint64_t percent = number_of_text(br_reply_text(tls, "notes_percent"));
    if (percent >= BR_NOTES_WARNING_PERCENT)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_FULL, "%.*s (%" PRIu64 " %%)", BR_PRINT_BYTES(diagnosis->self->name),
                         percent);
    if (number_of_text(br_reply_text(tls, "key_generation")) > GENERATION_TAMPERED)
        br_diagnosis_add_peer(diagnosis, BR_FAULT_TLS_TAMPERED, diagnosis->self);
    if (!br_reply_is(tls, "notes", "0") && br_reply_is(tls, "notes_stored", "false"))
        br_diagnosis_add_peer(diagnosis, BR_FAULT_TLS_UNSTORED, diagnosis->self);
}
