/* bruit init: a new CA, and the files of its first member. */
#include "cli/invite/job.h"

#include "agent/invitation/issue.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct options {
    const char *ca_dir, *config_dir, *domain, *node;
    int64_t days;
};

#define FLAG(name, kind, member, argument, initial, help) \
    {name, BR_FLAG_##kind, offsetof(struct options, member), argument, initial, help}

static const struct br_flag flags[] = {
    FLAG("ca-dir", TEXT, ca_dir, "path", BR_AUTHORITY_FOLDER, "The new directory for the CA and its key."),
    FLAG("config-dir", TEXT, config_dir, "path", BR_HOST_FOLDER, BR_HOST_FOLDER_HELP),
    FLAG("days", INT, days, "days", BR_INVITE_DAYS, "How long the CA and the certificate are valid."),
    FLAG("domain", TEXT, domain, "domain", BR_INVITE_DOMAIN, "Each certificate has the DNS name NAME.DOMAIN."),
    FLAG("node", TEXT, node, "name", NULL, "The name of this member. Default: that of the settings, or the host name."),
};

struct founding {
    const struct options *options;
    struct br_host host;
    struct br_issue authority;
    struct br_draft draft;
    bool has_made_folder;
};

static int choose_seeds(struct founding *job, const struct br_cli *cli, char *why)
{
    const struct br_values *configured = &job->host.options.retry_join;
    char address[BRUIT_ADDR_TEXT_MAX];
    int error = 0;
    for (int i = 0; i < cli->word_count && error == 0; i++)
        error = br_draft_add_seed(&job->draft, cli->words[i], why);
    for (size_t i = 0; i < configured->count && cli->word_count == 0; i++)
        (void)br_draft_add_seed(&job->draft, configured->items[i], why); /* a file or a command does not travel */
    if (error != 0 || job->draft.seeds.size > 0)
        return error;
    error = br_host_find_address(&job->host, address, why);
    return error != 0 ? error : br_draft_add_seed(&job->draft, address, why);
}

static bool is_inside(const char *path, const char *folder)
{
    char inner[PATH_MAX], outer[PATH_MAX];
    if (realpath(path, inner) == NULL || realpath(folder, outer) == NULL)
        return false;
    size_t size = strlen(outer);
    return strncmp(inner, outer, size) == 0 && (inner[size] == 0 || inner[size] == '/');
}

/* Under sudo the CA belongs to the person, who can then move it, and invite without root. */
static int make_ca_folder(struct founding *job, char *why)
{
    const char *folder = job->options->ca_dir, *user = getenv("SUDO_UID"), *group = getenv("SUDO_GID");
    job->has_made_folder = mkdir(folder, 0700) == 0;
    if (!job->has_made_folder && errno == EEXIST)
        return br_why(why, BRUIT_EINVAL,
                      "%.300s exists already, and no file is ever replaced. \"bruit invite NAME\" adds a host to its "
                      "cluster. For another cluster, name a new directory with -ca-dir",
                      folder);
    if (!job->has_made_folder)
        return br_why_errno(why, "mkdir", folder);
    if (is_inside(folder, job->host.data_dir) || is_inside(folder, job->host.folder))
        return br_why(why, BRUIT_EINVAL,
                      "the CA's key must not lie among the agent's files, where each backup of them would have it: "
                      "run this in your home directory, or give -ca-dir");
    if (geteuid() == 0 && user != NULL && group != NULL &&
        lchown(folder, (uid_t)strtoul(user, NULL, 10), (gid_t)strtoul(group, NULL, 10)) != 0)
        return br_why_errno(why, "chown", folder);
    return 0;
}

static int write_cluster_file(const struct founding *job, char *why)
{
    char path[PATH_MAX];
    struct br_json json = {.out = BR_BLOB_EMPTY};
    br_json_object(&json, NULL);
    br_json_string(&json, "domain", job->draft.domain);
    br_json_array(&json, "seeds");
    for (struct bruit_bytes seeds = job->draft.invitation.seeds, seed; br_items_take(&seeds, &seed);)
        br_json_text(&json, NULL, seed);
    br_json_close_all(&json);
    br_blob_text(&json.out, "\n");
    (void)br_authority_beside(job->authority.key_file, BR_AUTHORITY_CLUSTER, path);
    bool is_written =
        !json.out.failed && br_invitation_create_file(path, br_blob_bytes(&json.out), 0644, (uid_t)-1, (gid_t)-1);
    int error = is_written ? 0 : br_why_errno(why, "write", path);
    br_authority_give_to_owner(path);
    br_blob_release(&json.out);
    return error;
}

static int found_cluster(struct founding *job, const struct br_cli *cli, char *why)
{
    const struct options *options = job->options;
    if (job->host.is_member)
        return br_why(why, BRUIT_EINVAL,
                      "%.300s has the files of a member already, and no file is ever replaced. \"bruit invite NAME\" "
                      "adds a host to its cluster",
                      job->host.folder);
    int error = choose_seeds(job, cli, why);
    if (error == 0)
        error = make_ca_folder(job, why);
    if (error != 0)
        return error;
    job->authority = (struct br_issue){.subject = BR_ISSUE_AUTHORITY, .days = options->days};
    if (!br_issue_place(&job->authority, "%s/ca", options->ca_dir) || !br_issue_write(&job->authority))
        return br_why(why, BRUIT_EKEY, "%s", job->authority.why);
    br_authority_give_to_owner(job->authority.file);
    br_authority_give_to_owner(job->authority.key_file);
    job->draft.name = job->host.name;
    job->draft.domain = options->domain;
    job->draft.ca_file = job->authority.file;
    job->draft.ca_key_file = job->authority.key_file;
    job->draft.days = options->days;
    error = br_draft_issue(&job->draft, why);
    if (error == 0)
        error = write_cluster_file(job, why);
    if (error == 0)
        error = br_draft_record(&job->draft, why);
    br_host_choose_interface(&job->host, job->draft.invitation.seeds);
    struct br_invitation own = job->draft.invitation;
    if (cli->word_count == 0) /* the settings have the seeds already, or this host is the only one */
        own.seeds = br_bytes(NULL, 0);
    return error != 0 ? error : br_host_settle(&job->host, &own, why);
}

/* The folder is new, so all in it is ours. Then the command can simply be repeated. */
static void remove_ca_folder(const struct founding *job)
{
    char path[PATH_MAX];
    if (job->authority.key_file[0] != 0) {
        (void)unlink(job->draft.record);
        (void)rmdir(br_authority_beside(job->authority.key_file, BR_AUTHORITY_MEMBERS, path));
        (void)unlink(br_authority_beside(job->authority.key_file, BR_AUTHORITY_CLUSTER, path));
        (void)unlink(job->authority.file);
        (void)unlink(job->authority.key_file);
    }
    (void)rmdir(job->options->ca_dir);
}

static void tell_next_steps(const struct founding *job, struct br_cli *cli)
{
    const char *folder = job->options->ca_dir;
    struct br_blob seeds = BR_BLOB_EMPTY;
    br_host_tell(&job->host, &job->draft.invitation, cli);
    br_json_string(&cli->json, "ca_dir", folder);
    br_host_list_seeds(&job->draft.invitation, cli, &seeds);
    br_cli_line(cli, "\nThen invite each further host. It will join through %s.\n", br_blob_string(&seeds));
    if (strcmp(folder, BR_AUTHORITY_FOLDER) == 0)
        br_cli_line(cli, "  bruit invite NAME");
    else
        br_cli_line(cli, "  bruit invite -ca-file=%s -ca-key-file=%s NAME", job->authority.file,
                    job->authority.key_file);
    br_cli_line(cli,
                "\nThe directory %s has the CA's key, which admits and revokes members.\n"
                "Keep it safe, and move it off this host when you are done.",
                folder);
    br_blob_release(&seeds);
}

static int run_init(struct br_cli *cli)
{
    char why[BR_WHY_MAX];
    struct founding job = {.options = cli->options};
    int error = br_host_open(&job.host, job.options->config_dir, job.options->node, false, why);
    if (error == 0)
        error = found_cluster(&job, cli, why);
    if (error == 0)
        tell_next_steps(&job, cli);
    else if (job.has_made_folder)
        remove_ca_folder(&job);
    br_draft_release(&job.draft);
    br_host_close(&job.host);
    return error == 0 ? 0 : br_cli_error(cli, "Error: %s", why);
}

const struct br_command br_command_init = {
    .name = "init",
    .synopsis = "Begins a cluster with TLS and tokens on this host",
    .usage = "Usage: bruit init [options] [seed...]\n\n"
             "  Makes a CA in ./bruit-ca, and the certificate, token and settings of this\n"
             "  host. New members join through the seeds: give the addresses of two or three\n"
             "  hosts that will stay. Default: this host. It never replaces a file.\n",
    .example = "bruit init -node=web-1 -config-dir=web-1 10.0.0.1 10.0.0.2",
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    .arity = BR_ANY_WORDS,
    BR_COMMAND_FLAGS(flags),
    .run = run_init,
};
