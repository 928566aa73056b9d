/* bruit invite: the files of one new member, as a line or in a folder. */
#include "cli/invite/job.h"

#include "agent/disk/file.h"
#include "agent/invitation/issue.h"
#include "agent/invitation/pem.h"
#include "agent/syntax/json.h"
#include "cipher/sign.h"
#include "codec/tls/note.h"
#include "codec/tls/pattern.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The agent is only a second source, and the person at a laptop has none. */
#define AGENT_TIMEOUT (3 * BRUIT_SECOND)
#define LIBRARY_NOTES "revocations"

struct options {
    const char *ca_file, *ca_key_file, *domain, *group, *out;
    struct br_values seeds, ips, dns_names;
    uint64_t days; /* 0 if not given */
};

#define FLAG(name, kind, member, argument, initial, help) \
    {name, BR_FLAG_##kind, offsetof(struct options, member), argument, initial, help}

static const struct br_flag flags[] = {
    FLAG("ca-file", TEXT, ca_file, "path", "ca.pem", "The certificate of the CA. Default: here, or in ./bruit-ca."),
    FLAG("ca-key-file", TEXT, ca_key_file, "path", "ca-key.pem",
         "Its key. The seeds and the revocations are read from the same directory."),
    FLAG("days", POSITIVE, days, "days", NULL,
         "How long the certificate is valid, at most as long as the CA. Default: " BR_INVITE_DAYS
         ", and for a group as long as the CA."),
    FLAG("dns", LIST, dns_names, "name", NULL, BR_ISSUE_DNS_HELP),
    FLAG("domain", TEXT, domain, "domain", NULL,
         "The certificate has the DNS name NAME.DOMAIN. Default: that of \"bruit init\", or " BR_INVITE_DOMAIN "."),
    FLAG("group", TEXT, group, "name", NULL, "Invite any number of hosts, each of which becomes the member HOST.NAME."),
    FLAG("ip", LIST, ips, "address", NULL, BR_ISSUE_IP_HELP),
    FLAG("out", TEXT, out, "path", NULL,
         "Write the files into this directory, for a member in a program, and print no invitation."),
    FLAG("seed", LIST, seeds, "addr", NULL,
         "Join through this host, and not through the seeds of \"bruit init\"; may be repeated."),
};

/* ---- the cluster ---- */

/* `file` owns the domain afterwards. */
static int read_cluster(struct br_draft *draft, const struct options *options, struct br_json_file *file, char *why)
{
    char path[PATH_MAX];
    if (br_file_is_absent(draft->ca_key_file))
        return br_why(why, BRUIT_ENOENT,
                      "there is no %.300s. Run this where \"bruit init\" has left the directory " BR_AUTHORITY_FOLDER
                      ", or give -ca-file and -ca-key-file",
                      draft->ca_key_file);
    int error = br_authority_read_cluster(draft->ca_key_file, file, why);
    if (error != 0)
        return error;
    const json_t *seeds = json_object_get(file->root, "seeds");
    (void)br_authority_beside(draft->ca_key_file, BR_AUTHORITY_CLUSTER, path);
    draft->domain = br_authority_domain(file, options->domain);
    for (size_t i = 0; i < options->seeds.count && error == 0; i++)
        error = br_draft_add_seed(draft, options->seeds.items[i], why);
    for (size_t i = 0; i < json_array_size(seeds) && options->seeds.count == 0 && error == 0; i++) {
        const char *seed = json_string_value(json_array_get(seeds, i));
        if ((error = br_draft_add_seed(draft, seed != NULL ? seed : "", why)) != 0)
            (void)br_why(why, error, "%.300s: %s", path, why);
    }
    if (error == 0 && draft->seeds.size == 0)
        return br_why(why, BRUIT_EINVAL, "%.300s names no seeds: give the addresses of members with -seed", path);
    return error;
}

/* An agent whose own chain has expired gets all its files anew, as do the hosts that are invited meanwhile. */
static bool has_agent_expired(struct br_cli *cli)
{
    struct br_reply stats;
    return br_session_request(&cli->session, "stats", NULL, &stats) == 0 &&
           br_reply_is(br_reply_field(stats, "tls"), "expires_in_seconds", "0");
}

/* The members would refuse a host of a dropped CA, and that host would admit a thief of the CA's key. */
static int check_authorities(struct br_cli *cli, const struct br_draft *draft, char *why)
{
    struct br_reply reply;
    struct br_signer *signer = NULL;
    struct br_blob pem = BR_BLOB_EMPTY;
    if (br_session_request(&cli->session, "tls-notes", NULL, &reply) != 0)
        return br_why(why, BRUIT_EIO, "the agent does not say which CAs it trusts: %s", cli->session.why);
    br_pem_write_list(&pem, BR_PEM_CERTIFICATE, draft->invitation.authorities);
    const char *wrong = pem.failed ? "out of memory" : br_signer_open(&signer);
    bool is_untrusted =
        wrong == NULL && br_signer_has_untrusted_root(signer, br_blob_bytes(&pem), br_reply_text(reply, "Authorities"));
    br_signer_close(signer);
    br_blob_release(&pem);
    if (wrong != NULL)
        return br_why(why, BRUIT_EIO, "%s", wrong);
    if (!is_untrusted || has_agent_expired(cli))
        return 0;
    return br_why(
        why, BRUIT_EKEY,
        "%.300s has a CA that the agent at %.100s has dropped, or does not trust yet. Name the cluster's CA "
        "with -ca-file and -ca-key-file. If that agent is of another cluster, name one of this with -rpc-addr",
        draft->ca_file, cli->rpc_addr);
}

/* ---- the revocations ---- */

/* An administrator elsewhere, or a job with a CRL, signs notes that never reach this folder. The agent has them all. */
static int ask_agent(struct br_cli *cli, struct br_draft *draft, const char *path, char *why)
{
    int error = 0;
    struct br_reply reply;
    bruit_time deadline = br_clock_now() + AGENT_TIMEOUT;
    if (br_login_open(&cli->login, &cli->session, cli->rpc_addr, deadline) != 0 ||
        br_session_request(&cli->session, "tls-note-bytes", NULL, &reply) != 0) {
        br_cli_warn(cli,
                    "no agent was asked for revocations or for its CAs, so this has only the revocations of %s: %s",
                    path, cli->session.why);
    } else if (br_tls_patterns_meet(br_reply_text(reply, "Pattern"), draft->invitation.pattern)) {
        struct br_replies notes = br_reply_list(reply, "Notes");
        for (size_t i = 0; i < notes.count; i++)
            br_items_add(&draft->notes, br_reply_text(notes.items[i], NULL));
        error = check_authorities(cli, draft, why);
    }
    br_session_close(&cli->session);
    return error;
}

static bool has_note_or_repeat(struct bruit_bytes list, const struct br_tls_note *note, bool counts_same)
{
    struct br_tls_note other;
    for (struct bruit_bytes item; br_items_take(&list, &item);)
        if (br_tls_note_decode(&other, item) == 0 &&
            (br_tls_note_repeats(&other, note) || (counts_same && br_bytes_equal(other.text, note->text))))
            return true;
    return false;
}

/* Each once, and only those that the new member can verify. */
static void sift_notes(struct br_draft *draft, const struct bruit_tls_provider *provider)
{
    struct br_blob kept = BR_BLOB_EMPTY;
    struct br_tls_note note;
    for (struct bruit_bytes rest = br_blob_bytes(&draft->notes), item; br_items_take(&rest, &item);)
        if (br_tls_note_decode(&note, item) == 0 &&
            br_marks_have(provider->authorities(provider->context), note.proof.authority) &&
            !has_note_or_repeat(br_blob_bytes(&kept), &note, true) && !has_note_or_repeat(rest, &note, false))
            br_items_add(&kept, item);
    kept.failed |= draft->notes.failed;
    br_blob_release(&draft->notes);
    draft->notes = kept;
    draft->invitation.notes = br_blob_bytes(&draft->notes);
}

static bool is_lifted(struct bruit_bytes notes, const uint8_t *id)
{
    struct br_tls_note note;
    for (struct bruit_bytes item; br_items_take(&notes, &item);)
        if (br_tls_note_decode(&note, item) == 0 && br_marks_have(note.order.lifted, id))
            return true;
    return false;
}

static bool bans_invited(const struct br_tls_note *note, const struct br_invitation *invitation)
{
    if (invitation->group[0] != 0)
        return note->proof.is_crl && br_group_is_authority(invitation, note->proof.chain);
    return note->order.lift == 0 && br_tls_names_equal(note->order.name, invitation->name) &&
           br_tls_patterns_meet(note->order.pattern, invitation->pattern);
}

static bool is_name_banned(const struct br_invitation *invitation, const struct bruit_tls_provider *provider)
{
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    struct br_tls_note note;
    for (struct bruit_bytes rest = invitation->notes, item; br_items_take(&rest, &item);) {
        if (br_tls_note_decode(&note, item) != 0 || !bans_invited(&note, invitation))
            continue;
        provider->sha256(provider->context, note.text, id);
        if (!is_lifted(invitation->notes, id))
            return true;
    }
    return false;
}

/* A group's invitation is tried as its hosts will use it, so that a fault shows here and not at their boot. */
static int try_invitation(struct br_invitation invitation, struct bruit_tls_provider *provider, char *why)
{
    struct br_invitation own;
    if (invitation.group[0] == 0)
        return br_invitation_try(&invitation, provider, why);
    (void)br_group_name_host(&invitation, "host", false, why); /* it refuses only settings */
    int error = br_group_issue_host(&invitation, &own, why);
    if (error == 0 && (error = br_invitation_try(&own, provider, why)) != 0)
        (void)br_why(why, error, "%s. A group needs a CA that allows two intermediates below it (pathlen)", why);
    br_invitation_release(&own);
    return error;
}

static int gather_notes(struct br_cli *cli, struct br_draft *draft, bool *is_banned, char *why)
{
    char path[PATH_MAX];
    struct bruit_tls_provider provider;
    (void)br_authority_beside(draft->ca_key_file, BR_AUTHORITY_NOTES, path);
    int error = br_authority_read_notes(path, &draft->notes, why);
    if (error != 0 || (error = try_invitation(draft->invitation, &provider, why)) != 0)
        return error;
    error = ask_agent(cli, draft, path, why);
    sift_notes(draft, &provider);
    *is_banned = is_name_banned(&draft->invitation, &provider);
    bruit_tls_openssl_close(&provider);
    return draft->notes.failed ? br_why(why, BRUIT_ENOMEM, "out of memory") : error;
}

/* ---- the result ---- */

/* A program takes one note at a time, so each gets a file too. */
static int write_library_notes(const char *folder, struct bruit_bytes notes, char *why)
{
    char path[PATH_MAX];
    size_t number = 0;
    (void)snprintf(path, sizeof path, "%s/" LIBRARY_NOTES, folder);
    (void)mkdir(path, 0755); /* a write tells what is wrong */
    for (struct bruit_bytes note; br_items_take(&notes, &note);) {
        (void)snprintf(path, sizeof path, "%s/" LIBRARY_NOTES "/%04zu.note", folder, ++number);
        if (!br_invitation_create_file(path, note, 0644, (uid_t)-1, (gid_t)-1))
            return br_why_errno(why, "write", path);
    }
    return 0;
}

static int write_folder(struct br_cli *cli, const struct br_invitation *invitation, const char *folder, char *why)
{
    int result = br_invitation_unpack(invitation, &(struct br_unpacking){.folder = folder}, why);
    if (result > 0)
        return br_why(why, BRUIT_EINVAL,
                      "%.300s has the files of this member already, and no file is ever replaced: choose another "
                      "directory with -out",
                      folder);
    if (result < 0 || (result = write_library_notes(folder, invitation->notes, why)) != 0)
        return result;
    br_cli_line(
        cli,
        "Wrote the files of the member %.*s into %s: ca.pem, member.pem and member-key.pem.\n" BR_MEMBER_SETTINGS
        " has its seeds and tls_name. Before it joins, let it add each revocation of " LIBRARY_NOTES "/.",
        BR_PRINT_BYTES(invitation->name), folder);
    br_json_string(&cli->json, "out", folder);
    return 0;
}

static int print_line(struct br_cli *cli, const struct br_invitation *invitation, char *why)
{
    struct br_blob line = BR_BLOB_EMPTY;
    br_invitation_format(invitation, &line);
    br_cli_line(cli, "%s", br_blob_string(&line));
    br_json_string(&cli->json, "invitation", br_blob_string(&line));
    int error = line.failed ? br_why(why, BRUIT_ENOMEM, "out of memory") : 0;
    br_secret_release(&line);
    if (isatty(STDOUT_FILENO) && !cli->is_json && invitation->group[0] == 0)
        br_cli_warn(cli, "run \"sudo bruit accept\" on %.*s, and paste this line. It is as secret as a private key.",
                    BR_PRINT_BYTES(invitation->name));
    return error;
}

static int print_group(struct br_cli *cli, const struct br_draft *draft, bool is_banned, char *why)
{
    if (is_banned)
        return br_why(why, BRUIT_EINVAL, "the group %s is revoked, with all its invitations: choose a new name",
                      draft->name);
    br_cli_warn(cli,
                "keep this line secret: it admits any host as HOST.%s. Its hosts end with it: when it expires in "
                "%" PRId64 " days, or at \"bruit revoke -group=%s\".",
                draft->name, draft->days, draft->name);
    br_json_string(&cli->json, "group", draft->name);
    br_json_uint(&cli->json, "days", (uint64_t)draft->days);
    br_json_uint(&cli->json, "revocations", br_items_count(draft->invitation.notes));
    return print_line(cli, &draft->invitation, why);
}

static int invite(struct br_cli *cli, struct br_draft *draft, char *why)
{
    const struct options *options = cli->options;
    bool is_banned = false;
    int error = br_draft_issue(draft, why);
    if (error != 0 || (error = gather_notes(cli, draft, &is_banned, why)) != 0)
        return error;
    if (draft->is_group)
        return print_group(cli, draft, is_banned, why);
    if (br_draft_record(draft, why) != 0) /* a CA on a read-only mount can still invite */
        br_cli_warn(cli, "no copy of the certificate is kept for \"bruit revoke -cert\": %s", why);
    error = options->out != NULL ? write_folder(cli, &draft->invitation, options->out, why)
                                 : print_line(cli, &draft->invitation, why);
    if (error != 0) {
        (void)unlink(draft->record); /* nobody has its key */
        return error;
    }
    if (is_banned)
        br_cli_warn(cli, "the name %s is revoked. Before its new host starts, run: bruit revoke -readmit -cert=%s %s",
                    draft->name, draft->record[0] != 0 ? draft->record : "member.pem", draft->name);
    else if (strchr(draft->record, '~') != NULL && strrchr(draft->record, '~') > strrchr(draft->record, '/'))
        br_cli_warn(cli,
                    "%s was invited before, and the earlier certificate stays valid. If you have to revoke it, give "
                    "the new host another name: a revocation bans the name, and would expel the new host too.",
                    draft->name);
    br_json_string(&cli->json, "name", draft->name);
    br_json_string(&cli->json, "cert_file", draft->record);
    br_json_uint(&cli->json, "revocations", br_items_count(draft->invitation.notes));
    return 0;
}

static int run_invite(struct br_cli *cli)
{
    char why[BR_WHY_MAX];
    const struct options *options = cli->options;
    struct br_json_file cluster = {.root = NULL};
    bool is_group = options->group != NULL;
    if (!is_group && cli->word_count == 0)
        return br_cli_usage_error(cli, "The name of the new host must be specified, as in \"bruit invite web2\".");
    if (is_group && (cli->word_count > 0 || options->out != NULL || options->ips.count + options->dns_names.count > 0))
        return br_cli_usage_error(cli, "A name, -dns, -ip and -out are for one host, and do not go with -group.");
    int64_t default_days = is_group ? BR_ISSUE_DAYS_MAX : strtol(BR_INVITE_DAYS, NULL, 10);
    struct br_draft draft = {.name = is_group ? options->group : cli->words[0],
                             .is_group = is_group,
                             .ca_file = br_authority_find(options->ca_file),
                             .ca_key_file = br_authority_find(options->ca_key_file),
                             .ips = options->ips,
                             .dns_names = options->dns_names,
                             .days = options->days != 0 ? (int64_t)options->days : default_days};
    int error = read_cluster(&draft, options, &cluster, why);
    if (error == 0)
        error = invite(cli, &draft, why);
    br_draft_release(&draft);
    br_json_file_release(&cluster);
    return error == 0 ? 0 : br_cli_error(cli, "Error: %s", why);
}

const struct br_command br_command_invite = {
    .name = "invite",
    .synopsis = "Prints the invitation for one new host, or for a group",
    .usage = "Usage: bruit invite [options] name\n"
             "       bruit invite [options] -group=name\n\n"
             "  Prints one line for \"bruit accept\" on the host of that name. It has the\n"
             "  member's private key, so keep it secret. It also has the seeds, and the\n"
             "  revocations that the CA's directory and the agent know. Run it where\n"
             "  \"bruit init\" has left the CA; it works without an agent too.\n",
    .example = "bruit invite web-2 > invitation.txt",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    BR_COMMAND_FLAGS(flags),
    .arity = {.max = 1, .too_many = "Too many command line arguments. An invitation is for one host, or use -group."},
    .failure = "Error asking the agent",
    .run = run_invite,
};
