/* bruit revoke: shuts a member out of a cluster with TLS, lists who is out, and takes that back; see job.h. */
#include "cli/revoke/job.h"

#include "agent/invitation/issue.h"
#include "base/time.h"
#include "cli/authority.h"
#include "codec/tls/pattern.h"

#include <sys/stat.h>
#include <time.h>

/* A healthy member answers at once. The one that is to be revoked must not delay it for long by its silence. */
#define FIRST_SURVEY_TIME (400 * BRUIT_MILLISECOND)
/* Lost datagrams and another revocation silence a member for a moment. One that stays silent delays the ban so long. */
#define SURVEYS_TIME_MAX BRUIT_SECOND

static const struct br_flag flags[] = {
    {"cert", BR_FLAG_TEXT, offsetof(struct options, cert_file), "path", NULL,
     "The member's certificate, whose key is banned. Without it, the keys are banned that the members "
     "remember under this name. With -readmit, the new certificate."},
    {"crl", BR_FLAG_TEXT, offsetof(struct options, crl_file), "path", NULL,
     "Revoke all certificates of this CRL instead of a name. It needs no key. An issuer's newest CRL replaces "
     "its older ones."},
    {"group", BR_FLAG_TEXT, offsetof(struct options, group), "name", NULL,
     "Revoke all invitations of this group, and all their hosts. It needs the key of the CA that has invited them."},
    {"list", BR_FLAG_SWITCH, offsetof(struct options, list), NULL, NULL, "List the revocations."},
    {"out", BR_FLAG_FILE, offsetof(struct options, out_file), "path", NULL,
     "Also write the revocation record into this new file, from which a library member can take it."},
    {"readmit", BR_FLAG_SWITCH, offsetof(struct options, readmit), NULL, NULL,
     "Free the name for the new certificate of -cert, and for later ones. Older ones and the banned keys stay out."},
    {"shared", BR_FLAG_SWITCH, offsetof(struct options, shared), NULL, NULL,
     "Also ban a key that other members have. They are all out then. With -readmit, accept such a key."},
    {"signer", BR_FLAG_TEXT, offsetof(struct options, signer_file), "path", "ca.pem",
     "The certificate of the CA or of an administrator. With -crl, that of the CRL's issuer. Default: here, or "
     "in ./bruit-ca."},
    {"signer-key", BR_FLAG_TEXT, offsetof(struct options, signer_key_file), "path", NULL,
     "Its private key, which never leaves this command. Default: FILE-key.pem for the signer FILE.pem."},
    {"timeout", BR_FLAG_DURATION, offsetof(struct options, timeout), "10s", "10s",
     "How long to wait for the members to confirm."},
    {"undo", BR_FLAG_SWITCH, offsetof(struct options, undo), NULL, NULL,
     "Take back a mistaken revocation: free the name and its keys, and print those. With an ID of -list, end that "
     "record; for a readmission, that frees the old keys."},
};

const char *br_mark_shown(const uint8_t *mark, char out[BR_MARK_SHOWN + 1])
{
    for (size_t i = 0; i < BR_MARK_SHOWN / 2; i++)
        (void)snprintf(out + 2 * i, 3, "%02x", mark[i]);
    return out;
}

const char *br_revoke_date(uint64_t seconds, char out[BR_DATE_SIZE])
{
    struct tm parts;
    if (gmtime_r(&(time_t){(time_t)seconds}, &parts) == NULL ||
        strftime(out, BR_DATE_SIZE, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0)
        (void)snprintf(out, BR_DATE_SIZE, "?");
    return out;
}

/* Later replies would overwrite this one, so it is copied. */
bool br_revoke_fetch_notes(struct br_cli *cli, struct br_blob *bytes, struct br_reply *out)
{
    if (!br_cli_call(cli, "tls-notes", out))
        return false;
    br_blob_add(bytes, out->encoded);
    out->encoded = br_blob_bytes(bytes);
    struct br_replies notes = br_reply_list(*out, "Notes");
    for (size_t i = 0; i < notes.count; i++)
        out->decoder->is_invalid |= br_reply_text(notes.items[i], "ID").size != BRUIT_TLS_MARK_SIZE ||
                                    br_reply_text(notes.items[i], "Keys").size % BRUIT_TLS_MARK_SIZE != 0;
    return (!bytes->failed && !out->decoder->is_invalid) || !br_cli_error(cli, "out of memory");
}

/* An order has no date. A CRL has that of its issue, and a readmission that of the new certificate. */
static void write_origin(struct br_cli *cli, struct br_reply note)
{
    char signer[BR_WHY_MAX], date[BR_DATE_SIZE];
    uint64_t issued = br_reply_uint(note, "Issued"), valid_from = br_reply_uint(note, "ValidFrom");
    bool is_named = br_issue_name_subject(br_reply_text(note, "Signer"), signer);
    (void)br_revoke_date(issued != 0 ? issued : valid_from, date);
    if (is_named)
        br_json_string(&cli->json, "signer", signer);
    if (issued != 0 || valid_from != 0)
        br_json_string(&cli->json, issued != 0 ? "issued" : "valid_from", date);
    br_blob_printf(&cli->table.rows, "|%s|", issued != 0 || valid_from != 0 ? date : "-");
    br_columns_add(&cli->table, br_bytes_string(is_named ? signer : "-"), "\n");
}

static void write_note_row(const struct br_revoke *job, struct br_reply note)
{
    struct br_cli *cli = job->cli;
    struct bruit_bytes keys = br_reply_text(note, "Keys"), state = br_reply_text(note, "State");
    const char *id = BR_MARK_TEXT(br_reply_text(note, "ID").data);
    bool is_crl = br_reply_is(note, "Kind", "crl");
    if (br_revoke_is_lapsed_readmission(job, note))
        state = br_bytes_string("lapsed-readmission");
    if (is_crl && br_reply_is(note, "State", "revoked") && br_reply_uint(note, "Serials") == 0)
        state = br_bytes_string("empty");
    br_json_object(&cli->json, NULL);
    br_json_string(&cli->json, "id", id);
    br_json_text(&cli->json, "name", br_reply_text(note, "Name"));
    br_json_text(&cli->json, "state", state);
    if (is_crl)
        br_json_uint(&cli->json, "crl_serials", br_reply_uint(note, "Serials"));
    br_columns_add(&cli->table, is_crl ? br_bytes_string("(CRL)") : br_reply_text(note, "Name"), "|");
    br_columns_add(&cli->table, state, "|%s|", id);
    if (is_crl)
        br_blob_printf(&cli->table.rows, "certificates: %" PRIu64, br_reply_uint(note, "Serials"));
    br_json_array(&cli->json, "keys");
    for (size_t at = 0; at < keys.size; at += BRUIT_TLS_MARK_SIZE) {
        br_json_string(&cli->json, NULL, BR_MARK_TEXT(keys.data + at));
        br_blob_printf(&cli->table.rows, "%s%s", at == 0 ? "" : ", ", BR_MARK_TEXT(keys.data + at));
    }
    br_blob_text(&cli->table.rows, is_crl || keys.size > 0 ? "" : "-");
    br_json_close(&cli->json);
    write_origin(cli, note);
    br_json_close(&cli->json);
}

static int list_notes(struct br_revoke *job)
{
    struct br_cli *cli = job->cli;
    struct br_replies notes = br_replies_sort(br_reply_list(job->state, "Notes"), "Name", "ID");
    br_json_array(&cli->json, "revocations");
    for (size_t i = 0; i < notes.count; i++) {
        if (br_reply_is(notes.items[i], "Kind", "lift")) /* it shows in the state of others */
            continue;
        if (cli->table.rows.size == 0)
            br_blob_text(&cli->table.rows, "Name|State|ID|Keys|Date|Signer\n");
        write_note_row(job, notes.items[i]);
    }
    if (cli->table.rows.size == 0)
        br_cli_line(cli, "Nothing is revoked, as far as this agent knows.");
    return 0;
}

bool br_revoke_was_silent(const struct br_revoke *job, const struct br_reports *reports, struct bruit_bytes name)
{
    const struct br_member *member = reports->items == NULL ? NULL : br_members_find(&reports->members, name, NULL);
    return member != NULL && br_member_is(member, "alive") && br_reports_find(reports, name) == NULL &&
           !br_tls_names_equal(name, br_bytes_string(job->name));
}

static int survey_until_answered(struct br_revoke *job)
{
    struct br_reports *reports = &job->before;
    bruit_time deadline = br_clock_now() + br_time_min(job->options->timeout, SURVEYS_TIME_MAX);
    for (;;) {
        int error =
            br_reports_gather(reports, &job->cli->session, job->member.marks.data, job->name, FIRST_SURVEY_TIME);
        bool is_any_silent = false;
        for (size_t i = 0; error == 0 && !is_any_silent && i < reports->members.count; i++)
            is_any_silent = br_revoke_was_silent(job, reports, reports->members.items[i].name);
        if (!is_any_silent || br_clock_now() >= deadline)
            return error;
        br_clock_sleep(10 * BRUIT_MILLISECOND); /* a query may end at once */
    }
}

/* A revocation goes ahead even if the agent cannot ask now. */
static bool survey_before(struct br_revoke *job)
{
    return survey_until_answered(job) == 0 || job->cli->session.state == BR_SESSION_OPEN;
}

/* A ban ignores capitals, but the list of members and the URIs in certificates do not. */
static void correct_spelling(struct br_revoke *job)
{
    const struct br_members *members = &job->before.members;
    if (br_members_find(members, br_bytes_string(job->name), NULL) != NULL)
        return;
    for (size_t i = 0; i < members->count; i++)
        if (br_tls_names_equal(members->items[i].name, br_bytes_string(job->name))) {
            (void)snprintf(job->spelling, sizeof job->spelling, "%.*s", BR_PRINT_BYTES(members->items[i].name));
            job->name = job->spelling;
            return;
        }
}

static int change_notes(struct br_revoke *job)
{
    struct br_cli *cli = job->cli;
    if (!br_revoke_open_signer(job) || (job->options->cert_file != NULL && !br_revoke_read_certificate(job)))
        return 1;
    if (br_revoke_is_lift(job)) {
        if (!br_revoke_find_lifted(job) || (job->options->readmit && !br_revoke_find_valid_from(job)))
            return 1;
        return br_revoke_submit(job) ? br_revoke_confirm(job) : 1;
    }
    if (!survey_before(job))
        return br_cli_session_error(cli);
    correct_spelling(job);
    if (job->crl.size == 0 && !br_revoke_find_keys(job))
        return 1;
    br_revoke_add_banned_keys(job);
    if (job->crl.size == 0 && job->options->out_file == NULL)
        br_revoke_find_series(job);
    return br_revoke_submit(job) ? br_revoke_confirm(job) : 1;
}

/* Returns NULL, or what is wrong with the command line. */
static const char *judge_words(const struct br_cli *cli, const struct options *options)
{
    bool takes_name = !options->list && options->crl_file == NULL && options->group == NULL;
    if (options->group != NULL &&
        (cli->word_count > 0 || options->list || options->undo || options->readmit || options->crl_file != NULL))
        return "-group takes no name, -list, -undo, -readmit or -crl. To free a group, -undo its ID of -list.";
    if (options->list + options->undo + options->readmit + (options->crl_file != NULL) > 1)
        return "Give only one of -list, -undo, -readmit and -crl.";
    if (options->shared && (!takes_name || options->undo))
        return "-shared is for the revocation of a name, and for -readmit.";
    if (options->cert_file != NULL && (!takes_name || options->undo))
        return "-cert is for the revocation of a name, and for -readmit.";
    if (options->readmit && options->cert_file == NULL)
        return "-readmit needs the new certificate with -cert, so that all older ones stay out.";
    if (options->list && options->out_file != NULL)
        return "-list signs nothing that -out could write.";
    if (cli->word_count != takes_name)
        return takes_name ? "The name of one member must be specified." : "-list and -crl take no name.";
    if (takes_name && (cli->words[0][0] == 0 || strlen(cli->words[0]) > BRUIT_NAME_MAX))
        return "No member can have this name: it is empty, or too long.";
    return NULL;
}

static int run_revoke(struct br_cli *cli)
{
    struct options options = *(const struct options *)cli->options;
    options.signer_file = br_authority_find(options.signer_file);
    struct br_revoke job = {.cli = cli, .options = &options, .name = cli->word_count > 0 ? cli->words[0] : ""};
    const char *wrong = judge_words(cli, job.options);
    if (wrong != NULL)
        return br_cli_usage_error(cli, wrong);
    if (job.options->out_file != NULL && lstat(job.options->out_file, &(struct stat){0}) == 0)
        return br_cli_error(cli,
                            "Error: %s already exists, and -out replaces no file. Nothing has changed: repeat "
                            "this with the name of a new file",
                            job.options->out_file);
    bool has_notes = br_revoke_fetch_notes(cli, &job.state_bytes, &job.state);
    int code = !has_notes ? 1 : job.options->list ? list_notes(&job) : change_notes(&job);
    br_signer_close(job.signer);
    br_reports_release(&job.before);
    br_blob_release(&job.state_bytes);
    br_blob_release(&job.final_bytes);
    br_blob_release(&job.keys);
    br_blob_release(&job.spared);
    br_blob_release(&job.reported);
    br_blob_release(&job.lifted);
    return code;
}

const struct br_command br_command_revoke = {
    .name = "revoke",
    .synopsis = "Shuts a member out of a cluster with certificates",
    .usage = "Usage: bruit revoke [options] name\n"
             "       bruit revoke -group=name | -crl=path | -list\n\n"
             "  Bans the name and the public key of a member on all others. The CA or\n"
             "  an administrator signs that. It lists the members that have not confirmed,\n"
             "  and may be repeated. Exit code 0: all live members have confirmed; 2: this\n"
             "  agent has taken it, but something is left to do; 1: an error.\n"
             "  The revocation record is added to revocations.pem beside the signer's key.\n",
    .example = "bruit revoke -cert=web-3.pem web-3",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    .arity = BR_ANY_WORDS,
    BR_COMMAND_FLAGS(flags),
    .completes = "member",
    .failure = "Error asking the agent",
    .run = run_revoke,
};
