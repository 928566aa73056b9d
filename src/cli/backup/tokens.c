/* The signed tokens of a backup; see tokens.h. */
#include "cli/backup/tokens.h"

#include "cli/token_records.h"
#include "text/why.h"

static struct br_session *session_of(struct br_backup_source *source)
{
    source->questions.deadline = br_clock_now() + BR_BACKUP_PATIENCE;
    return &source->questions;
}

int br_backup_fetch_tokens(struct br_backup_source *source, struct br_blob *notes, uint64_t *count)
{
    struct br_token_records records = {.count = 0};
    int error = br_token_records_fetch(&records, session_of(source));
    for (size_t i = 0; i < records.count; i++) {
        if (!br_marks_have(records.authorities, records.items[i].proof.authority))
            continue;
        br_backup_add_note(notes, (struct br_backup_note){.bytes = records.items[i].bytes});
        ++*count;
    }
    br_token_records_release(&records);
    if (error != 0)
        return br_backup_source_blame(source, &source->questions, error);
    return notes->failed ? br_why(source->why, BRUIT_ENOMEM, "out of memory") : 0;
}

/* The CAs whose tokens the agent takes: none without TLS. */
static int fetch_authorities(struct br_backup_source *source, struct br_blob *out)
{
    struct br_reply reply;
    int error = br_session_request(session_of(source), "stats", NULL, &reply);
    if (error == 0 && br_reply_text(br_reply_field(reply, "tls"), "signed_tokens").size > 0 &&
        (error = br_session_request(session_of(source), "tls-notes", NULL, &reply)) == 0)
        br_blob_add(out, br_reply_text(reply, "Authorities"));
    return error;
}

int br_backup_restore_tokens(struct br_backup_source *source, struct br_cli *cli, struct bruit_bytes notes,
                             bool is_dry_run)
{
    struct br_blob authorities = BR_BLOB_EMPTY, batch = BR_BLOB_EMPTY;
    struct br_token_record record;
    struct br_backup_note note;
    struct br_reader r;
    size_t count = 0, taken = 0;
    int error = notes.size > 0 ? fetch_authorities(source, &authorities) : 0;
    for (br_reader_init(&r, notes); error == 0 && br_backup_next_note(&r, &note);) {
        if (br_token_record_decode(&record, note.bytes) != 0)
            continue;
        bool is_trusted = br_marks_have(br_blob_bytes(&authorities), record.proof.authority);
        count++;
        taken += is_trusted;
        if (is_trusted && !is_dry_run && br_token_batch_add(&batch, note.bytes))
            error = br_token_batch_give(&batch, session_of(source), true);
    }
    if (batch.size > 0 || batch.failed)
        error = br_token_batch_give(&batch, session_of(source), true);
    br_blob_release(&authorities);
    if (error != 0 || count == 0)
        return error != 0 ? br_backup_source_blame(source, &source->questions, error) : 0;
    br_cli_line(cli, "Records of signed tokens %s: %zu of %zu.", is_dry_run ? "to restore" : "restored", taken, count);
    br_json_uint(&cli->json, "tokens", taken);
    if (taken < count)
        br_cli_warn(cli,
                    "signed tokens are left out: this agent has no TLS between members, or does not trust their CA");
    return 0;
}
