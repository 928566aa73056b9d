/* Finds the faults of TLS between members in the agent's own `stats`; see diagnosis.h. */
#include "agent/doctor/diagnosis.h"

#include <inttypes.h>

#define DAY_SECONDS UINT64_C(86400)
/* A change of authority takes time, and repeats the notes that shall stay. */
#define NOTES_WARNING_PERCENT 75
/* With a new key each second, honest members get here after 68 years. */
#define GENERATION_TAMPERED (UINT32_MAX / 2)

void br_diagnose_expiry(struct br_diagnosis *diagnosis, struct bruit_bytes name, uint64_t seconds_left)
{
    bool is_days = seconds_left >= 2 * DAY_SECONDS;
    if (seconds_left == 0)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_EXPIRED, "%.*s", BR_PRINT_BYTES(name));
    else if (seconds_left < BR_EXPIRY_WARNING_SECONDS)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_EXPIRING, "%.*s (in %" PRIu64 " %s)", BR_PRINT_BYTES(name),
                         seconds_left / (is_days ? DAY_SECONDS : 60), is_days ? "days" : "min");
}

static uint64_t number_of_text(struct bruit_bytes digits)
{
    uint64_t number = 0;
    for (size_t i = 0; i < digits.size; i++)
        number = 10 * number + (uint64_t)(digits.data[i] - '0');
    return number;
}

void br_diagnose_refusal(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct br_reply tls = br_reply_field(stats, "tls");
    struct bruit_bytes refusal = br_reply_text(tls, "refusal");
    struct br_doctor_finding *finding = &diagnosis->findings[BR_FAULT_TLS_REFUSAL];
    br_blob_release(&finding->subjects);
    finding->count = 0;
    if (refusal.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_REFUSAL, "%.*s (%.*s)",
                         BR_PRINT_BYTES(br_reply_text(tls, "refusal_addr")), BR_PRINT_BYTES(refusal));
}

void br_diagnose_tls(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct br_reply tls = br_reply_field(stats, "tls");
    struct bruit_bytes files_error = br_reply_text(tls, "files_error");
    diagnosis->has_tls = br_reply_text(tls, "mode").size > 0;
    diagnosis->requires_tls = br_reply_is(tls, "mode", "require");
    if (!diagnosis->has_tls)
        return;
    br_diagnose_expiry(diagnosis, diagnosis->self->name, number_of_text(br_reply_text(tls, "expires_in_seconds")));
    br_diagnose_refusal(diagnosis, stats);
    if (files_error.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_FILES, "%.*s", BR_PRINT_BYTES(files_error));
    uint64_t percent = number_of_text(br_reply_text(tls, "notes_percent"));
    if (percent >= NOTES_WARNING_PERCENT)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_FULL, "%.*s (%" PRIu64 " %%)", BR_PRINT_BYTES(diagnosis->self->name),
                         percent);
    if (number_of_text(br_reply_text(tls, "key_generation")) > GENERATION_TAMPERED)
        br_diagnosis_add_peer(diagnosis, BR_FAULT_TLS_TAMPERED, diagnosis->self);
    if (!br_reply_is(tls, "notes", "0") && br_reply_is(tls, "notes_stored", "false"))
        br_diagnosis_add_peer(diagnosis, BR_FAULT_TLS_UNSTORED, diagnosis->self);
}
