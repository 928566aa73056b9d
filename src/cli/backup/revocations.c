/* The revocations of a backup; see revocations.h. */
#include "cli/backup/revocations.h"

#include "codec/tls/note.h"
#include "codec/tls/pattern.h"
#include "text/why.h"

/* `state` NULL is any. */
static bool lists_name(struct br_replies listed, struct bruit_bytes name, const char *state)
{
    for (size_t i = 0; i < listed.count && name.size > 0; i++)
        if (br_tls_names_equal(br_reply_text(listed.items[i], "Name"), name) &&
            (state == NULL || br_reply_is(listed.items[i], "State", state)))
            return true;
    return false;
}

static uint64_t count_notes(struct bruit_bytes notes)
{
    struct br_backup_note note;
    struct br_reader r;
    uint64_t count = 0;
    for (br_reader_init(&r, notes); br_backup_next_note(&r, &note);)
        count += br_tls_note_decode(&(struct br_tls_note){0}, note.bytes) == 0;
    return count;
}

/* ------------------------------------------------------------------ saving */

/* Undos come first, and then readmissions. A ban that came before its undo would shut a healthy member out. */
static void add_in_order(struct br_blob *notes, struct br_replies signed_notes, struct br_replies listed)
{
    struct br_tls_note parts;
    for (int lift = BR_LIFT_ALL; lift >= 0; lift--)
        for (size_t i = 0; i < signed_notes.count; i++) {
            struct bruit_bytes bytes = br_reply_text(signed_notes.items[i], NULL);
            if (br_tls_note_decode(&parts, bytes) == 0 && parts.order.lift == lift)
                br_backup_add_note(notes, (struct br_backup_note){
                                              bytes, lift == 0 && lists_name(listed, parts.order.name, "revoked")});
        }
}

int br_backup_fetch_revocations(struct br_backup_source *source, struct br_blob *notes,
                                struct br_backup_revocations *out)
{
    struct br_reply stats, listed, signed_notes;
    int error = br_backup_source_ask(source, &source->questions, "stats", NULL, &stats);
    if (error != 0)
        return error;
    struct bruit_bytes in_force = br_reply_text(br_reply_field(stats, "tls"), "notes");
    if (in_force.size == 0 || br_bytes_equal(in_force, br_bytes_text("0")))
        return 0;
    if ((error = br_backup_source_ask(source, &source->questions, "tls-notes", NULL, &listed)) != 0)
        return error;
    if ((error = br_backup_source_ask(source, &source->siblings, "tls-note-bytes", NULL, &signed_notes)) != 0)
        return error;
    add_in_order(notes, br_reply_list(signed_notes, "Notes"), br_reply_list(listed, "Notes"));
    out->count = count_notes(br_blob_bytes(notes));
    return notes->failed ? br_why(source->why, BRUIT_ENOMEM, "out of memory") : 0;
}

/* ------------------------------------------------------------------ restoring */

int br_backup_plan_revocations(struct br_backup_source *source, struct bruit_bytes notes,
                               struct br_backup_revocations *out)
{
    struct br_backup_note note;
    struct br_tls_note parts;
    struct br_reader r;
    struct br_reply reply;
    out->count = count_notes(notes);
    int error = out->count == 0 ? 0 : br_backup_source_ask(source, &source->questions, "stats", NULL, &reply);
    if (error != 0 || out->count == 0)
        return error;
    if (br_reply_text(br_reply_field(reply, "tls"), "mode").size == 0) {
        out->missed = out->count;
        (void)br_why(out->why_missed, BRUIT_ENOSYS, "TLS between members is off here: restore again once it is on");
        return 0;
    }
    if ((error = br_backup_source_ask(source, &source->questions, "tls-notes", NULL, &reply)) != 0)
        return error;
    for (br_reader_init(&r, notes); br_backup_next_note(&r, &note);)
        out->missed += br_tls_note_decode(&parts, note.bytes) == 0 &&
                       !br_marks_have(br_reply_text(reply, "Authorities"), parts.proof.authority);
    if (out->missed > 0)
        (void)br_why(out->why_missed, BRUIT_EKEY, "this agent does not trust the CA of the signer");
    /* A name that the agent's own list has, and that is still admitted, has been undone or readmitted since. */
    struct bruit_bytes self = br_reply_text(reply, "Name");
    if (lists_name(br_reply_list(reply, "Notes"), self, NULL))
        return 0;
    for (br_reader_init(&r, notes); br_backup_next_note(&r, &note);)
        if (note.bans_name && br_tls_note_decode(&parts, note.bytes) == 0 &&
            br_tls_names_equal(parts.order.name, self) &&
            br_marks_have(br_reply_text(reply, "Authorities"), parts.proof.authority))
            return br_why(source->why, BRUIT_EREVOKED,
                          "the backup revokes the asked agent itself: ask another member, or leave the revocations out "
                          "with -keys-only");
    return 0;
}

int br_backup_restore_revocations(struct br_backup_source *source, struct bruit_bytes notes,
                                  struct br_backup_revocations *plan)
{
    struct br_backup_note note;
    struct br_reader r;
    struct br_reply reply;
    if (plan->missed == plan->count)
        return 0;
    plan->missed = 0; /* from here on, the agent's answers count */
    for (br_reader_init(&r, notes); br_backup_next_note(&r, &note);) {
        struct br_blob body = BR_BLOB_EMPTY;
        if (br_tls_note_decode(&(struct br_tls_note){0}, note.bytes) != 0) /* a token */
            continue;
        br_pack_map(&body, NULL, 2);
        br_pack_bin(&body, "Note", note.bytes);
        br_pack_bool(&body, "Restored", true);
        int error = br_backup_source_ask(source, &source->questions, "tls-note", &body, &reply);
        if (error != 0 && error != BRUIT_EREMOTE)
            return error;
        if (error != 0) {
            plan->missed++;
            memcpy(plan->why_missed, source->why, BR_WHY_MAX);
        }
    }
    return 0;
}
