/* Questions about one revocation record, as the agent lists it in its answer to `tls-notes`. */
#ifndef BR_CLI_REVOKE_LISTED_H
#define BR_CLI_REVOKE_LISTED_H

#include "cli/revoke/job.h"
#include "codec/tls/pattern.h"

static inline bool is_ban_in_force(struct br_reply note)
{
    return br_reply_is(note, "State", "revoked") || br_reply_is(note, "State", "lapsed");
}

static inline bool has_keys_in_force(struct br_reply note)
{
    return is_ban_in_force(note) || br_reply_is(note, "State", "readmitted");
}

static inline bool bans_key(struct br_reply note, const uint8_t *key)
{
    return has_keys_in_force(note) && br_marks_have(br_reply_text(note, "Keys"), key);
}

static inline bool is_ban_of_name(const struct br_revoke *job, struct br_reply note)
{
    return br_tls_names_equal(br_reply_text(note, "Name"), br_bytes_string(job->name));
}

#endif
