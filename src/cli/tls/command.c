/* bruit tls ca and bruit tls cert: an authority and certificates, for those who have none. */
#include "agent/disk/file.h"
#include "agent/invitation/issue.h"
#include "cli/authority.h"
#include "cli/command.h"

#include <bruit/tls.h>

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct options {
    const char *out, *ca_file, *ca_key_file, *domain;
    struct br_values dns_names, ips;
    int64_t days;
    bool is_admin;
    bool is_like_invitation; /* no flag: the certificate is a member's, and `bruit init` has made the CA */
};

/* The default of -days depends on the CA. This stands for it, because 0 is a mistake that gets its own error. */
#define DAYS_OF_AUTHORITY "-2147483648"

#define FLAG(name, kind, member, argument, initial, help) \
    {name, BR_FLAG_##kind, offsetof(struct options, member), argument, initial, help}
#define OUT_FLAG FLAG("out", TEXT, out, "path", "", "Write into this directory, and not into the current one.")

static const struct br_flag authority_flags[] = {
    FLAG("days", INT, days, "days", BR_ISSUE_AUTHORITY_DAYS, "How long the CA is valid."),
    OUT_FLAG,
};

static const struct br_flag certificate_flags[] = {
    FLAG("admin", SWITCH, is_admin, NULL, NULL,
         "Make an administrator's certificate: it signs for \"bruit revoke\", and admits no member."),
    FLAG("ca-file", TEXT, ca_file, "path", "ca.pem", "The certificate of the CA. Default: here, or in ./bruit-ca."),
    FLAG("ca-key-file", TEXT, ca_key_file, "path", "ca-key.pem", "Its key."),
    FLAG("days", INT, days, "days", DAYS_OF_AUTHORITY, "How long the certificate is valid."),
    FLAG("dns", LIST, dns_names, "name", NULL, BR_ISSUE_DNS_HELP),
    FLAG("domain", TEXT, domain, "domain", NULL,
         "The certificate has the DNS name NAME.DOMAIN. Give each cluster of one CA its own, and none below "
         "another."),
    FLAG("ip", LIST, ips, "address", NULL, BR_ISSUE_IP_HELP),
    OUT_FLAG,
};

/* Returns 0, or the exit code of an error. */
static int place_files(struct br_cli *cli, struct br_issue *issue, const char *stem)
{
    const char *out = ((const struct options *)cli->options)->out;
    if (br_issue_place(issue, "%s%s%s", out, out[0] == 0 || out[strlen(out) - 1] == '/' ? "" : "/", stem))
        return 0;
    return br_cli_error(cli, "Error: %s, and no key is ever replaced: choose another directory with -out", issue->why);
}

static int write_files(struct br_cli *cli, struct br_issue *issue)
{
    const struct options *options = cli->options;
    issue->days = options->days;
    if (options->out[0] != 0)
        (void)mkdir(options->out, 0700); /* the write tells what is wrong */
    if (!br_issue_write(issue)) {
        bool lacks_authority = issue->authority_file != NULL && br_file_is_absent(issue->authority_key_file);
        return br_cli_error(
            cli, "Error: %s%s", issue->why,
            lacks_authority ? BR_SPELLED(": run \"bruit tls ca\" first, or give -ca-file and -ca-key-file") : "");
    }
    br_cli_line(cli, "Wrote %s and %s, valid for %" PRId64 " days%s.", issue->file, issue->key_file, issue->days,
                issue->is_shortened ? " at most, because an authority of its chain expires then" : "");
    br_cli_print_progress(cli);
    br_json_string(&cli->json, "cert_file", issue->file);
    br_json_string(&cli->json, "key_file", issue->key_file);
    br_json_uint(&cli->json, "days", (uint64_t)issue->days);
    return 0;
}

static int make_authority(struct br_cli *cli)
{
    struct br_issue issue = {.subject = BR_ISSUE_AUTHORITY};
    if (place_files(cli, &issue, "ca") != 0 || write_files(cli, &issue) != 0)
        return 1;
    br_cli_line(cli, "Whoever has the key can admit and revoke members: keep it off their hosts.\n\n"
                     "Next, make a certificate for each member:");
    if (((const struct options *)cli->options)->out[0] == 0)
        br_cli_line(cli, "  bruit tls cert NAME...");
    else
        br_cli_line(cli, "  bruit tls cert -ca-file=%s -ca-key-file=%s NAME...", issue.file, issue.key_file);
    return 0;
}

/* Returns 0, or the exit code of an error. The caller releases `names`. */
static int prepare_certificate(struct br_cli *cli, struct br_issue *issue, const char *name)
{
    const struct options *options = cli->options;
    char full[BR_WHY_MAX];
    *issue = (struct br_issue){.authority_file = br_authority_find(options->ca_file),
                               .authority_key_file = br_authority_find(options->ca_key_file),
                               .subject = name,
                               .is_client_only = options->is_admin};
    (void)snprintf(full, sizeof full, "%s.%s", name, options->domain); /* a cut one is too long */
    if (name[0] == '*')
        return br_cli_error(cli, "Error: a certificate is for one member: give each name instead of *");
    if (options->is_admin && options->dns_names.count + options->ips.count > 0)
        return br_cli_error(cli, "Error: an administrator's certificate serves nothing: leave -dns and -ip out");
    if (!br_issue_add_name(issue, "DNS", full) ||
        (options->is_like_invitation && !br_issue_add_plain_name(issue, options->domain)) ||
        !br_issue_add_further_names(issue, options->domain, options->dns_names, options->ips))
        return br_cli_error(cli, "Error: %s", issue->why);
    if (options->is_admin) {
        br_blob_release(&issue->names);
        br_blob_text(&issue->names, "URI:" BRUIT_TLS_ADMIN_URI);
    }
    return place_files(cli, issue, name);
}

static void tell_next_command(struct br_cli *cli, const struct br_issue *last)
{
    const struct options *options = cli->options;
    if (options->is_admin) {
        br_cli_line(cli, "Whoever has such a key can revoke any member that lists its issuer as an authority: "
                         "keep it off their hosts.\n\n"
                         "\"bruit revoke -help\" says how to use it.");
        return;
    }
    if (options->is_like_invitation) {
        br_cli_line(cli, "\nNext, install each member's two files on its host as member.pem and member-key.pem.\n"
                         "A new host is easier with \"bruit invite NAME\".");
        return;
    }
    br_cli_line(cli,
                "\nNext, copy %s and its own two files to each member, and start it like this,\n"
                "with -join=ADDRESS on all but the first:\n"
                "  bruit agent -node=%s -data-dir=data -tls-name='{name}.%s' \\\n"
                "    -tls-ca-file=%s -tls-cert-file=%s -tls-key-file=%s",
                last->authority_file, last->subject, options->domain, last->authority_file, last->file, last->key_file);
}

/* Is a file of `name` also one of `other`? */
static bool shares_file(const char *name, const char *other)
{
    size_t size = strlen(name);
    return strncmp(name, other, size) == 0 && (other[size] == 0 || strcmp(other + size, "-key") == 0);
}

/* Without the copy, `bruit revoke -cert` could ban only the member's earlier keys. */
static void record_certificate(struct br_cli *cli, const struct br_issue *issue)
{
    char why[BR_WHY_MAX], record[PATH_MAX];
    struct br_json_file file;
    if (br_json_file_read(&file, issue->file, why) == 0 &&
        br_authority_record(issue->authority_key_file, issue->subject, br_blob_bytes(&file.text), record, why) == 0)
        br_cli_line(cli, "Kept a copy for \"bruit revoke -cert\" in %s.", record);
    else /* a CA on a read-only mount can still renew */
        br_cli_warn(cli, "no copy of the certificate is kept for \"bruit revoke -cert\": %s", why);
    br_json_file_release(&file);
}

static int make_certificates(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_issue issue;
    int code = 0;
    BR_ASSERT(cli->word_count > 0);
    for (int i = 0; i < cli->word_count && code == 0; i++) { /* a mistake in the last name writes nothing */
        code = prepare_certificate(cli, &issue, cli->words[i]);
        br_blob_release(&issue.names);
        for (int k = 0; k < cli->word_count && code == 0; k++)
            if (k != i && shares_file(cli->words[i], cli->words[k]))
                code = br_cli_error(cli, "Error: two of the names need the file %s.pem", cli->words[k]);
    }
    br_json_array(&cli->json, "certificates");
    for (int i = 0; i < cli->word_count && code == 0; i++) {
        br_json_object(&cli->json, NULL);
        br_json_string(&cli->json, "name", cli->words[i]);
        code = prepare_certificate(cli, &issue, cli->words[i]) != 0 || write_files(cli, &issue) != 0;
        br_blob_release(&issue.names);
        if (code == 0 && options->is_like_invitation)
            record_certificate(cli, &issue);
        if (code == 0) /* an error has replaced the result */
            br_json_close(&cli->json);
    }
    if (code == 0)
        tell_next_command(cli, &issue);
    return code;
}

/* A renewal must keep what the member's invitation had, so a CA of `bruit init` brings the defaults of `invite`. */
static int run_cert(struct br_cli *cli)
{
    char why[BR_WHY_MAX];
    const struct options *given = cli->options;
    struct options options = *given;
    struct br_json_file cluster = {.root = NULL};
    const char *key_file = br_authority_find(options.ca_key_file);
    bool has_key = access(key_file, R_OK) == 0; /* otherwise the error must be about the key */
    int error = options.is_admin || !has_key ? 0 : br_authority_read_cluster(key_file, &cluster, why);
    options.is_like_invitation = cluster.root != NULL;
    options.domain = br_authority_domain(&cluster, options.domain);
    if (options.days == strtoll(DAYS_OF_AUTHORITY, NULL, 10))
        options.days = strtoll(options.is_like_invitation ? BR_INVITE_DAYS : BR_ISSUE_DAYS, NULL, 10);
    cli->options = &options;
    int code = error != 0 ? br_cli_error(cli, "Error: %s", why) : make_certificates(cli);
    cli->options = given;
    br_json_file_release(&cluster);
    return code;
}

const struct br_command br_command_tls = {
    .name = "tls",
    .synopsis = "Makes a CA, and certificates for members",
    .usage = "Usage: bruit tls <command> [options] [arguments]\n\n"
             "  Makes the files for TLS between members, without a network or an agent.\n",
    .completes = "ca|cert",
};

const struct br_command br_command_tls_ca = {
    .name = "tls ca",
    .synopsis = "Makes a certificate authority (CA)",
    .usage = "Usage: bruit tls ca [options]\n\n"
             "  Writes ca.pem, which all members trust, and its P-256 key ca-key.pem.\n"
             "  It never replaces a file.\n",
    .example = "bruit tls ca",
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA | BR_COMMAND_ADVISES,
    BR_COMMAND_FLAGS(authority_flags),
    .arity = {.max = 0, .too_many = "Too many command line arguments. The authority takes no name."},
    .run = make_authority,
};

const struct br_command br_command_tls_cert = {
    .name = "tls cert",
    .synopsis = "Makes a key and a certificate for each member",
    .usage = "Usage: bruit tls cert [options] name...\n\n"
             "  Writes NAME.pem and its P-256 key NAME-key.pem for each member's name.\n"
             "  It never replaces a file. To renew, write into another directory with -out,\n"
             "  and move the new files over the old: the member takes them as it runs.\n"
             "  With the CA of \"bruit init\", a member's certificate has the names and the\n"
             "  days of an invitation, and a copy is kept in the CA's directory.\n",
    .example = "bruit tls cert web-1 web-2 web-3",
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    BR_COMMAND_FLAGS(certificate_flags),
    .arity = {.min = 1, .too_few = "The name of a member must be specified, as in \"bruit tls cert web-1\"."},
    .run = run_cert,
};
