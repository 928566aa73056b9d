/*
 * bruit doctor -new-ca: where each member stands in a change of the CA, and the commands of the next step.
 *
 * The step follows from the members' reports and the agent's tokens alone, so the operator may pause anywhere. Nothing
 * there tells the new CA from the old one, so the sentences must stay true if the operator has named the wrong file.
 */
#include "cli/doctor/checks.h"

#include "agent/disk/file.h"
#include "cipher/sign.h"
#include "cli/authority.h"
#include "text/date.h"
#include "text/quote.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/"
#define INSTALL "sudo install -o bruit -m "

/* A member stands at the step that it needs next. The cluster stands at the first of these. */
enum step { EXPIRED, TRUST, SIGN, RENEW, DROP, FINISHED };
static const struct {
    const char *id, *stand, *task;
} steps[] = {
    {"expired", "its CA has expired",
     "the old CA has expired, and clients of HTTPS need the new one: go on, and "
     "replace all three files of each member"},
    {"trust", "does not trust this CA", "go on with step 1 of 4: let all members trust both CAs"},
    {"sign", NULL, "go on with step 2 of 4: sign the tokens. After a theft, first remove those that you do not know"},
    {"renew", "trusts this CA, and has a certificate of another",
     "first let clients of HTTPS, such as Prometheus, trust both.pem. Then go on with step 3 of 4: replace the "
     "certificates"},
    {"drop", "has a certificate of this CA, and trusts another too",
     "first give new certificates to clients of HTTPS that show one. Then go on with step 4 of 4: drop all other CAs"},
    {"finished", "trusts only this CA",
     "all members use this CA alone. If it is the old one, nothing has changed: name the new one with -new-ca. If it "
     "is the new one, give it alone to clients of HTTPS, replace old invitations, and take a backup"},
};

bool br_doctor_read_new_ca(struct br_doctor *doctor)
{
    struct br_new_ca *ca = &doctor->new_ca;
    struct br_json_file file = {.root = NULL};
    struct br_signer *signer = NULL;
    char why[BR_WHY_MAX];
    const char *wrong = br_json_file_read(&file, ca->path, why) != 0 ? why : br_signer_open(&signer);
    if (wrong == NULL)
        wrong = br_signer_mark_authorities(signer, br_blob_bytes(&file.text), ca->marks, &ca->count);
    if (wrong == NULL) {
        ca->valid_from = br_signer_describe(signer).valid_from;
        ca->lasts = br_signer_describe(signer).lasts;
    }
    br_signer_close(signer);
    br_json_file_release(&file);
    return wrong == NULL || !br_cli_error(doctor->cli, "Error: -new-ca: %s", wrong);
}

static enum step step_of(const struct br_new_ca *ca, const struct br_tls_report *report)
{
    size_t trusted = 0;
    bool is_renewed = false, is_expired = false;
    for (size_t i = 0; i < ca->count; i++) {
        trusted += br_report_trusts(report, ca->marks[i]);
        is_renewed |= br_tls_report_has_in_chain(report, ca->marks[i]);
    }
    for (size_t at = 0; at < report->authorities.size; at += BR_REPORT_AUTHORITY_SIZE)
        is_expired |= br_tls_report_has_in_chain(report, report->authorities.data + at) &&
                      br_tls_report_expiry_of(report, report->authorities.data + at) == 0;
    return is_expired                                                      ? EXPIRED
           : trusted < ca->count                                           ? TRUST
           : !is_renewed                                                   ? RENEW
           : report->authorities.size > trusted * BR_REPORT_AUTHORITY_SIZE ? DROP
                                                                           : FINISHED;
}

/* A successor usually outlasts the CA that it replaces. With the old one named, the steps would lead back to it. */
static bool is_outlasted(const struct br_doctor *doctor)
{
    const struct br_tls_report *own = br_reports_find(&doctor->reports, doctor->diagnosis->self->name);
    for (size_t at = 0; own != NULL && at < own->authorities.size; at += BR_REPORT_AUTHORITY_SIZE) {
        uint32_t seconds = br_tls_report_expiry_of(own, own->authorities.data + at);
        if (!br_doctor_is_new_ca(doctor, own->authorities.data + at) && seconds != UINT32_MAX &&
            seconds > doctor->new_ca.lasts / BRUIT_SECOND + 1)
            return true;
    }
    return false;
}

void br_doctor_check_new_ca(struct br_doctor *doctor, const char *obstacle, const char *distrust)
{
    struct br_new_ca *ca = &doctor->new_ca;
    const struct br_reports *reports = &doctor->reports;
    int unsigned_count = br_doctor_count_unsigned_tokens(doctor);
    enum step step = unsigned_count > 0 ? SIGN : FINISHED;
    for (size_t i = 0; i < reports->members.count; i++) {
        const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
        if (report != NULL && step_of(ca, report) < step)
            step = step_of(ca, report);
    }
    /* The tokens of a CA that was dropped long ago must not hold the change up, so they come last. */
    if (step == FINISHED && doctor->diagnosis->findings[BR_FAULT_TOKENS_UNTRUSTED].count > 0)
        step = SIGN;
    /* Only RENEW and later steps can shut a member out, so only they wait. During DROP, differing CAs are expected. */
    const char *cause = step < RENEW         ? ""
                        : obstacle[0] != 0   ? obstacle
                        : unsigned_count < 0 ? BR_DOCTOR_TOKENS_UNKNOWN
                        : step == RENEW      ? distrust
                                             : "";
    if (step == DROP) {
        struct br_tls_report staying = *br_reports_find(reports, doctor->diagnosis->self->name);
        staying.in_chain = 0;
        for (size_t at = 0; at < staying.authorities.size; at += BR_REPORT_AUTHORITY_SIZE)
            staying.in_chain |= (uint16_t)((unsigned)br_doctor_is_new_ca(doctor, staying.authorities.data + at)
                                           << at / BR_REPORT_AUTHORITY_SIZE);
        if (!br_doctor_diagnose_outgoing(doctor, &staying) && cause[0] == 0)
            cause = BR_DOCTOR_NOTES_UNKNOWN;
    }
    ca->step = (int)step;
    ca->is_checked = true;
    ca->is_held = cause[0] != 0;
    (void)br_doctor_report_check(doctor, "trust", ca->is_held ? BR_CHECK_WAIT : BR_CHECK_OK, "%s%s%s",
                                 is_outlasted(doctor)
                                     ? "check that -new-ca names the new CA: it expires before another "
                                       "that this agent trusts. If so, "
                                     : "",
                                 ca->is_held ? cause : steps[step].task, br_doctor_outgoing_hint(doctor));
}

bool br_doctor_is_new_ca(const struct br_doctor *doctor, const uint8_t *authority)
{
    for (size_t i = 0; i < doctor->new_ca.count; i++)
        if (memcmp(doctor->new_ca.marks[i], authority, BR_REPORT_AUTHORITY_SIZE) == 0)
            return true;
    return false;
}

/* ---- the commands ---- */

/* Each @ in `pattern` stands for the next of `words`. A member chooses its own name, so the shell gets it quoted. */
static void add_command(struct br_cli *cli, const char *host, const char *pattern, const char *const *words)
{
    struct br_blob line = BR_BLOB_EMPTY;
    for (; *pattern != 0; pattern++) {
        const char *word = *pattern == '@' ? *words++ : NULL;
        bool is_quoted = word != NULL && word[strspn(word, PLAIN_CHARACTERS)] != 0;
        br_blob_add(&line, word == NULL ? br_bytes(pattern, 1) : br_bytes("'", is_quoted));
        for (; word != NULL && *word != 0; word++)
            br_blob_add(&line, *word == '\'' ? br_bytes_string("'\\''") : br_bytes(word, 1));
        br_blob_add(&line, br_bytes("'", is_quoted));
    }
    br_blob_text(&cli->text, host != NULL ? "  on " : "  ");
    br_quote_plain(&cli->text, br_bytes_string(host != NULL ? host : "here"));
    br_blob_text(&cli->text, ": ");
    br_quote_plain(&cli->text, br_blob_bytes(&line));
    br_blob_text(&cli->text, "\n");
    br_json_object(&cli->json, NULL);
    if (host != NULL)
        br_json_string(&cli->json, "on", host);
    br_json_text(&cli->json, "run", br_blob_bytes(&line));
    br_json_close(&cli->json);
    br_blob_release(&line);
}
#define COMMAND(host, pattern, ...) add_command(cli, host, pattern, (const char *const[]){__VA_ARGS__})

struct plan {
    const char *ca;
    char folder[PATH_MAX], key[PATH_MAX];
    char issued[PATH_MAX + 8]; /* the members' files. Beside the CA's, a member named "ca" would get its key */
    bool is_of_init;
    bool lacks_copy;       /* of an old certificate, whose further names we therefore do not know */
    struct br_blob groups; /* that are invited already, each between blanks */
};

static bool has_certificate(const char *folder, const char *name)
{
    char path[3 * PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s.pem", folder, name);
    return !br_file_is_absent(path);
}

/* Only a CA of `bruit init` has groups. It keeps a copy of each single host's certificate, but none of a group's. */
static const char *group_of(const struct plan *plan, const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && plan->is_of_init && br_invitation_is_group_name(br_bytes_string(dot + 1)) &&
                   !has_certificate(plan->issued, name) &&
                   !has_certificate(BR_AUTHORITY_FOLDER "/" BR_AUTHORITY_MEMBERS, name)
               ? dot + 1
               : NULL;
}

struct renewal {
    const char *name;
    struct br_blob pattern; /* for add_command() */
};

static void add_name_flag(void *context, bool is_address, struct bruit_bytes name)
{
    struct renewal *renewal = context;
    char text[BRUIT_NAME_MAX + 256] = "";
    if (!is_address)
        (void)snprintf(text, sizeof text, "%.*s", BR_PRINT_BYTES(name));
    else if (name.size == 4 || name.size == 16)
        (void)inet_ntop(name.size == 4 ? AF_INET : AF_INET6, name.data, text, sizeof text);
    if (text[0] != 0 && text[strspn(text, PLAIN_CHARACTERS ":*")] == 0 && strcmp(text, renewal->name) != 0)
        br_blob_printf(&renewal->pattern, " -%s='%s'", is_address ? "ip" : "dns", text);
}

/* Clients of HTTPS know a member by the further names of its old certificate, so the new one repeats them. */
static void add_renewal(struct br_cli *cli, struct plan *plan, const char *name)
{
    static const char *const folders[] = {BR_AUTHORITY_MEMBERS, "issued", "."};
    struct renewal renewal = {name, BR_BLOB_EMPTY};
    struct br_signer *signer = NULL;
    char path[PATH_MAX], why[BR_WHY_MAX];
    bool has_copy = false, has_signer = br_signer_open(&signer) == NULL;
    br_blob_text(&renewal.pattern, "bruit tls cert -out=@ -ca-file=@ -ca-key-file=@");
    for (size_t i = 0; i < sizeof folders / sizeof folders[0] && has_signer && !has_copy; i++) {
        struct br_json_file file = {.root = NULL};
        (void)snprintf(path, sizeof path, BR_AUTHORITY_FOLDER "/%s/%s.pem", folders[i], name);
        has_copy = br_json_file_read(&file, path, why) == 0;
        if (has_copy)
            br_signer_visit_further_names(signer, br_blob_bytes(&file.text), add_name_flag, &renewal);
        br_json_file_release(&file);
    }
    br_signer_close(signer);
    plan->lacks_copy |= !has_copy;
    br_blob_text(&renewal.pattern, " @");
    COMMAND(NULL, br_blob_string(&renewal.pattern), plan->issued, plan->ca, plan->key, name);
    br_blob_release(&renewal.pattern);
}

/* The commands that make a member's files, or else those that install them. */
static void add_commands_of(struct br_cli *cli, struct plan *plan, enum step step, const char *name, bool is_here)
{
    const char *group = group_of(plan, name), *trusted = step == TRUST || step == RENEW ? "both.pem" : plan->ca;
    bool is_renewal = step == RENEW || step == EXPIRED;
    char word[BRUIT_NAME_MAX + 3];
    (void)snprintf(word, sizeof word, " %s ", group != NULL ? group : "");
    if (is_here && group != NULL && step != TRUST && strstr(br_blob_string(&plan->groups), word) == NULL) {
        br_blob_text(&plan->groups, word);
        COMMAND(NULL, "(umask 077; sudo bruit invite -group=@ -ca-file=@ -ca-key-file=@ >@.invitation)", group, trusted,
                plan->key, group);
    } else if (is_here && group == NULL && is_renewal && !has_certificate(plan->issued, name)) {
        add_renewal(cli, plan, name);
    } else if (!is_here && group != NULL && is_renewal) {
        /* Without -node, a host whose member.pem does not say that its name was chosen would lose that name. */
        (void)snprintf(word, sizeof word, "%.*s", (int)(group - 1 - name), name);
        COMMAND(name, "sudo bruit accept -replace -node=@ @.invitation", word, group);
    } else if (!is_here) {
        if (step != RENEW)
            COMMAND(name, INSTALL "644 @ /etc/bruit/ca.pem", trusted);
        if (is_renewal) {
            COMMAND(name, INSTALL "644 @/@.pem /etc/bruit/member.pem", plan->issued, name);
            COMMAND(name, INSTALL "600 @/@-key.pem /etc/bruit/member-key.pem", plan->issued, name);
        }
    }
}

static void add_commands(struct br_doctor *doctor)
{
    const struct br_new_ca *ca = &doctor->new_ca;
    const struct br_reports *reports = &doctor->reports;
    struct br_cli *cli = doctor->cli;
    struct plan plan = {.ca = ca->path, .folder = "."};
    char path[PATH_MAX], name[BRUIT_NAME_MAX + 1];
    const char *slash = strrchr(ca->path, '/'), *dot = strrchr(slash != NULL ? slash : ca->path, '.');
    if (slash != NULL)
        (void)snprintf(plan.folder, PATH_MAX, "%.*s", (int)(slash - ca->path), ca->path);
    (void)snprintf(plan.issued, sizeof plan.issued, "%s/issued", plan.folder);
    (void)snprintf(plan.key, PATH_MAX, "%.*s-key.pem", dot != NULL ? (int)(dot - ca->path) : INT_MAX, ca->path);
    bool has_cluster = !br_file_is_absent(br_authority_beside(ca->path, BR_AUTHORITY_CLUSTER, path));
    plan.is_of_init = has_cluster || !br_file_is_absent(BR_AUTHORITY_FOLDER "/" BR_AUTHORITY_CLUSTER);
    if (plan.is_of_init && !has_cluster)
        COMMAND(NULL, "sudo install -m 644 " BR_AUTHORITY_FOLDER "/" BR_AUTHORITY_CLUSTER " @", plan.folder);
    if (ca->step == SIGN)
        COMMAND(NULL, "sudo bruit token sign -signer=@ both.pem", ca->path);
    for (int is_here = 1; is_here >= 0; is_here--)
        for (size_t i = 0; i < reports->members.count; i++) {
            const struct br_tls_report *report = br_doctor_report_with_tls(reports, i);
            (void)snprintf(name, sizeof name, "%.*s", BR_PRINT_BYTES(reports->members.items[i].name));
            bool is_due = report != NULL ? (int)step_of(ca, report) == ca->step /* an expired CA hides the others */
                                         : ca->step == EXPIRED && (doctor->is_away[i] ||
                                                                   br_member_is(&reports->members.items[i], "alive"));
            /* A revocation ends with the old CA, and we would then ask the operator to start the stolen host. */
            bool is_to_forget = doctor->is_away[i] ? ca->is_held && group_of(&plan, name) != NULL : ca->step == DROP;
            if (is_due && !ca->is_held)
                add_commands_of(cli, &plan, (enum step)ca->step, name, is_here);
            else if (is_here && is_to_forget && br_member_is(&reports->members.items[i], "left"))
                COMMAND(NULL, "sudo bruit force-leave -prune @", name);
        }
    if (plan.lacks_copy)
        br_cli_line(cli, "Where an old certificate has further names for HTTPS, add them with -dns and -ip.");
    if (plan.groups.size > 0)
        br_cli_line(cli, "Put each group's new invitation into the template of its hosts.");
    br_blob_release(&plan.groups);
}

void br_doctor_report_new_ca(struct br_doctor *doctor)
{
    const struct br_new_ca *ca = &doctor->new_ca;
    const struct br_members *members = &doctor->reports.members;
    struct br_cli *cli = doctor->cli;
    const char *date = BR_UTC_TEXT("%Y-%m-%d %H:%M UTC", ca->valid_from);
    br_cli_line(cli, "\nThe change to %s, a CA that is valid since %s:", ca->path, date);
    br_json_object(&cli->json, "change");
    br_json_string(&cli->json, "step", steps[ca->step].id);
    br_json_bool(&cli->json, "wait", ca->is_held);
    br_json_array(&cli->json, "members");
    for (size_t i = 0; i < members->count; i++) {
        const struct br_tls_report *report = br_doctor_report_with_tls(&doctor->reports, i);
        bool is_alive = br_member_is(&members->items[i], "alive");
        br_blob_text(&cli->text, "  ");
        br_quote_plain(&cli->text, members->items[i].name);
        br_cli_line(cli, ": %s",
                    report != NULL       ? steps[step_of(ca, report)].stand
                    : is_alive           ? "does not answer, or has no TLS"
                    : doctor->is_away[i] ? "has left or failed. If its CA has expired, replace all three of its files"
                                         : "is revoked: give it no new certificate");
        br_json_object(&cli->json, NULL);
        br_json_text(&cli->json, "name", members->items[i].name);
        br_json_string(&cli->json, "step",
                       report != NULL ? steps[step_of(ca, report)].id
                       : is_alive     ? "unknown"
                                      : (doctor->is_away[i] ? "away" : "revoked"));
        br_json_close(&cli->json);
    }
    br_json_close(&cli->json);
    br_json_array(&cli->json, "commands");
    if (ca->step != FINISHED || ca->is_held) {
        br_cli_line(cli, ca->is_held ? "\nMend what the check `trust` says, and ask again."
                                     : "\nRun these, each with the files that it names, and ask again. An agent takes "
                                       "new files within 10 s, or at a reload:");
        add_commands(doctor);
    }
    br_json_close(&cli->json);
    br_json_close(&cli->json);
}
