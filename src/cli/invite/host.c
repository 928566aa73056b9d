/* Gives this host the files of an invitation, beside the settings that it has; see job.h. */
#include "cli/invite/job.h"

#include "driver/uv/lookup.h"
#include "agent/disk/file.h"
#include "agent/syntax/json.h"
#include "codec/addr.h"
#include "codec/tls/pattern.h"

#include <bruit/uv.h>

#include <errno.h>
#include <pwd.h>
#include <unistd.h>

#define PACKAGE_USER "bruit"
#define PACKAGE_DATA_DIR "/var/lib/bruit"
#define HTTP_ADDR "127.0.0.1:8500"

static bool is_package_folder(const struct br_host *host)
{
    return br_word_is_one_of(host->folder, BR_HOST_FOLDER "|" BR_HOST_FOLDER "/");
}

static bool has_file(const char *folder, const char *name)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    return access(path, F_OK) == 0;
}

/* People write web2 for the host web2.example.com, and the reverse. */
static bool is_short_for(struct bruit_bytes label, struct bruit_bytes name)
{
    return label.size <= name.size && br_tls_names_equal(label, br_bytes(name.data, label.size)) &&
           (label.size == name.size || name.data[label.size] == '.');
}

/* A name that the operator has set in another file is not the invitation's to change. */
static bool has_name_of_invitation(const struct br_host *host)
{
    return br_options_is_from_invitation(&host->options, host->options.node);
}

static int choose_name(struct br_host *host, const char *node, char *why)
{
    const char *configured = host->options.node, *given = configured != NULL ? configured : node;
    /* An earlier accept with the same -node may have appended the group. */
    if (node != NULL && configured != NULL && strcmp(node, configured) != 0 &&
        !(host->replaces && has_name_of_invitation(host)) &&
        !(host->is_member && is_short_for(br_bytes_string(node), br_bytes_string(configured))))
        return br_options_cite(
            &host->options, configured,
            br_why(why, BRUIT_EINVAL, "the settings name this member %.128s%s", configured,
                   has_name_of_invitation(host) ? BR_SPELLED(", which \"bruit accept -replace\" changes") : ""),
            why);
    host->is_named = given != NULL;
    if ((given != NULL && strlen(given) > BRUIT_NAME_MAX) || (node != NULL && strlen(node) > BRUIT_NAME_MAX))
        return br_why(why, BRUIT_EINVAL, "a member's name has at most %d characters", BRUIT_NAME_MAX);
    if (node != NULL)
        memcpy(host->own_name, node, strlen(node) + 1);
    else if ((gethostname(host->own_name, BRUIT_NAME_MAX) != 0 || host->own_name[0] == 0) && given == NULL)
        return br_why(why, BRUIT_ENOENT, "this host has no name: give one with -node");
    (void)snprintf(host->name, sizeof host->name, "%s", given != NULL ? given : host->own_name);
    return 0;
}

/* This line in member.pem tells a name that was chosen with -node from one that an image has brought along. */
static const char *format_remark(struct bruit_bytes member, char out[BR_WHY_MAX])
{
    char host[BRUIT_NAME_MAX + 1] = "";
    (void)gethostname(host, BRUIT_NAME_MAX); /* an empty name serves too */
    (void)snprintf(out, BR_WHY_MAX, "# %.*s on the host %s\n", BR_PRINT_BYTES(member), host);
    return out;
}

static bool was_named_here(const struct br_host *host)
{
    char text[BR_WHY_MAX], path[PATH_MAX];
    struct br_json_file file;
    (void)snprintf(path, sizeof path, "%s/member.pem", host->folder);
    bool is_here = br_json_file_read(&file, path, text) == 0 &&
                   strstr(br_blob_string(&file.text), format_remark(br_bytes_string(host->name), text)) != NULL;
    br_json_file_release(&file);
    return is_here;
}

int br_host_name_member(struct br_host *host, struct br_invitation *invitation, char why[BR_WHY_MAX])
{
    (void)br_group_name_host(invitation, host->own_name, false, why); /* only a setting is refused */
    bool differs = has_name_of_invitation(host) && !br_bytes_equal(br_bytes_string(host->name), invitation->name);
    bool is_in_group = invitation->group[0] != 0 && br_issue_is_in_domain(host->name, invitation->group);
    host->is_foreign = differs && is_in_group && !was_named_here(host);
    if (!host->replaces || !differs || (is_in_group && !host->has_node && !host->is_foreign))
        return br_group_name_host(invitation, host->name, host->options.node != NULL, why);
    memcpy(host->name, host->own_name, sizeof host->name);
    host->is_named = host->has_node;
    return 0;
}

/* The agent may run in another directory, so the path is absolute. */
static int choose_data_dir(struct br_host *host, char *why)
{
    char here[PATH_MAX] = "";
    const char *given = host->options.data_dir != NULL ? host->options.data_dir
                        : is_package_folder(host)      ? PACKAGE_DATA_DIR
                                                       : NULL;
    if (given == NULL && host->folder[0] != '/' && getcwd(here, sizeof here) == NULL)
        return br_why_errno(why, "open", ".");
    int size = given != NULL
                   ? snprintf(host->data_dir, PATH_MAX, "%s", given)
                   : snprintf(host->data_dir, PATH_MAX, "%s%s%s/data", here, here[0] != 0 ? "/" : "", host->folder);
    return size < PATH_MAX ? 0 : br_why(why, BRUIT_EINVAL, "the path of the data directory is too long");
}

int br_host_open(struct br_host *host, const char *folder, const char *node, bool replaces, char why[BR_WHY_MAX])
{
    *host = (struct br_host){
        .folder = folder, .has_node = node != NULL, .replaces = replaces, .options.files.warn = br_ignore_warning};
    if (folder[0] == 0)
        return br_why(why, BRUIT_EINVAL, "-config-dir is empty: name a directory, or leave the flag out");
    bool is_new = br_file_is_absent(folder);
    if (is_package_folder(host) && access(is_new ? "/etc" : folder, W_OK) != 0)
        return br_why(why, BRUIT_EIO, "cannot write into %s: %s. Use sudo, or name another directory with -config-dir",
                      folder, strerror(errno));
    if (!is_new && !br_values_add(&host->options.config_paths, folder))
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    host->is_member = has_file(folder, BR_MEMBER_SETTINGS);
    int error = br_options_merge(&host->options, why);
    if (error == 0 && !host->is_member)
        error = br_invitation_check_options(&host->options, why);
    if (error == 0)
        error = choose_name(host, node, why);
    return error != 0 ? error : choose_data_dir(host, why);
}

int br_host_find_address(const struct br_host *host, char out[BRUIT_ADDR_TEXT_MAX], char why[BR_WHY_MAX])
{
    const struct br_options *options = &host->options;
    struct bruit_addr bind, advertise = {.size = 0}, found;
    char first[BR_JOIN_NAME_SIZE_MAX + 1];
    bool is_valid = br_uv_range_split(options->bind, first, &(uint16_t){0}) == NULL;
    int error = br_options_resolve(is_valid ? first : options->bind, BR_GOSSIP_PORT, &bind, why);
    if (error == 0 && options->advertise != NULL)
        error = br_options_resolve(options->advertise, BR_GOSSIP_PORT, &advertise, why);
    if (error == 0 && options->iface != NULL && options->advertise == NULL)
        error = br_why(why, BRUIT_ENOENT, "the agent chooses its address on %.60s", options->iface);
    if (error == 0)
        error = bruit_uv_advertise(&bind, &advertise, &found, why, BR_WHY_MAX);
    if (error != 0)
        return br_why(why, error, "%s. Give the seeds, as in \"bruit init 10.0.0.1 10.0.0.2 10.0.0.3\"", why);
    br_addr_format(&found, out);
    return 0;
}

static int check_name(const struct br_host *host, struct bruit_bytes invited, char *why)
{
    struct bruit_bytes own = br_bytes_string(host->name);
    if (host->is_named ? br_bytes_equal(own, invited) : is_short_for(own, invited) || is_short_for(invited, own))
        return 0;
    (void)br_why(why, BRUIT_EINVAL, "the invitation is for %.*s, but this %s is %s: get one with \"bruit invite %s\"",
                 BR_PRINT_BYTES(invited), host->is_named ? "member" : "host", host->name, host->name);
    return host->is_named ? BRUIT_EINVAL
                          : br_why(why, BRUIT_EINVAL, "%s, or give -node=%.*s if that shall be its member's name", why,
                                   BR_PRINT_BYTES(invited));
}

int br_host_settle(const struct br_host *host, const struct br_invitation *invitation, char why[BR_WHY_MAX])
{
    const struct br_options *options = &host->options;
    const struct passwd *user = geteuid() == 0 && is_package_folder(host) ? getpwnam(PACKAGE_USER) : NULL;
    const struct br_unpacking how = {.folder = host->folder,
                                     .data_dir = options->data_dir == NULL ? host->data_dir : NULL,
                                     .http_addr = options->http_addr == NULL ? HTTP_ADDR : NULL,
                                     .interface = host->interface[0] != 0 ? host->interface : NULL,
                                     .makes_token = options->token_file == NULL,
                                     .replaces = host->replaces,
                                     .renews_token = host->is_foreign,
                                     .remark = format_remark(invitation->name, (char[BR_WHY_MAX]){0}),
                                     .has_owner = user != NULL,
                                     .user = user != NULL ? user->pw_uid : 0,
                                     .group = user != NULL ? user->pw_gid : 0};
    bool keeps_name = host->is_member && !host->replaces;
    int error = keeps_name || invitation->group[0] != 0 ? 0 : check_name(host, invitation->name, why);
    return error != 0 ? error : br_invitation_unpack(invitation, &how, why);
}

void br_host_tell(const struct br_host *host, const struct br_invitation *invitation, struct br_cli *cli)
{
    if (host->interface[0] != 0)
        br_cli_line(cli, "The seeds are reached through %s, so the agent will use that interface.", host->interface);
    br_cli_line(cli, "%s has the files of the member %.*s. Start its agent:\n", host->folder,
                BR_PRINT_BYTES(invitation->name));
    if (is_package_folder(host) && getpwnam(PACKAGE_USER) != NULL)
        br_cli_line(cli, "  sudo systemctl enable --now bruit\n\nIf it runs already, restart it.");
    else
        br_cli_line(cli, "  bruit agent -config-dir=%s", host->folder);
    if (!is_package_folder(host) && host->options.token_file == NULL)
        br_cli_line(cli, "\nThe other commands need its token:\n\n  export BRUIT_TOKEN_FILE=%s/" BR_MEMBER_TOKENS,
                    host->folder);
    if (!host->is_member && has_file(host->data_dir, "state.db"))
        br_cli_warn(cli,
                    "an agent has run here before, and will bring the keys in %s into this cluster. If it still "
                    "runs, restart it.",
                    host->data_dir);
    br_json_text(&cli->json, "name", invitation->name);
    br_json_string(&cli->json, "config_dir", host->folder);
}

void br_host_list_seeds(const struct br_invitation *invitation, struct br_cli *cli, struct br_blob *text)
{
    const char *comma = "";
    br_json_array(&cli->json, "seeds");
    for (struct bruit_bytes rest = invitation->seeds, seed; br_items_take(&rest, &seed); comma = ", ") {
        br_blob_printf(text, "%s%.*s", comma, BR_PRINT_BYTES(seed));
        br_json_text(&cli->json, NULL, seed);
    }
    br_json_close(&cli->json);
}

void br_host_close(struct br_host *host)
{
    br_options_release(&host->options);
}
