/* Our folder in Consul's data_dir. Consul's own files there are only read, so that Consul can return to them. */
#include "agent/dropin/feature.h"

#include "agent/disk/file.h"
#include "agent/dropin/settings.h"
#include "agent/dropin/takeover.h"

#include <errno.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

/* It begins with Consul's words. */
#define NEEDS_DATA_DIR                                                                                           \
    "data_dir cannot be empty: a restart would lose keys and registrations. Set data_dir or -data-dir=PATH. To " \
    "accept the loss, start with -in-memory, BRUIT_IN_MEMORY=1 or -dev"

char *br_dropin_path(const struct br_agent *agent, const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/%s", br_setting_text(agent->options.consul, "data_dir"), name);
    return out;
}

/* Creates the folders of a path that the setting `name` gave, up to its last slash. */
static int create_folders(const struct br_options *options, const char *name, char *path, char *why)
{
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        bool is_missing = access(path, F_OK) != 0;
        if (is_missing && options->rehearsal != NULL && br_file_can_create(path))
            return 0;
        if (is_missing && mkdir(path, slash[1] == 0 ? 0700 : 0755) != 0 && errno != EEXIST)
            return br_setting_fail(options->consul, name, why,
                                   ": cannot create %.300s: %s: give this user a directory that it may write", path,
                                   strerror(errno));
        *slash = '/';
    }
    return 0;
}

/*
 * The first keyring is a copy of Consul's, whose keys may have changed since `encrypt` was written. Later Consul's
 * keyring is out of date, so `encrypt` replaces a lost one.
 */
static int create_keyring(struct br_agent *agent)
{
    char path[PATH_MAX];
    struct br_json_file file = {.root = NULL};
    const char *ours = agent->options.keyring_file, *key = br_setting_text(agent->options.consul, "encrypt");
    bool is_first = br_takeover_is_first(agent);
    int error = 0;
    if (!is_first && !br_file_is_absent(ours)) /* that of a failed first start does not count */
        return 0;
    if (!br_file_is_absent(br_dropin_path(agent, BR_DROPIN_THEIR_KEYRING, path)) && (is_first || key[0] == 0))
        error = br_json_file_read(&file, path, agent->why);
    else
        br_blob_printf(&file.text, "[\"%.*s\"]\n", (int)strcspn(key, "\r\n"), key);
    if (error != 0)
        error = br_why(agent->why, error, "Cannot take over Consul's gossip keys: %s: let this user read that file",
                       agent->why);
    else if (!is_first && key[0] == 0)
        br_log_note(&agent->log,
                    "Warning: %s is missing, so Consul's keyring replaces it, with any key that was removed since "
                    "the move. If the key has changed, write it into 'encrypt', remove that file, and restart",
                    ours);
    if (error == 0 && !br_file_commit(ours, br_blob_bytes(&file.text), 0600))
        error = br_why_errno(agent->why, "write", ours);
    br_json_file_release(&file);
    return error;
}

int br_dropin_create_folders(const struct br_options *options, char why[BR_WHY_MAX])
{
    char path[PATH_MAX];
    BR_ASSERT(options->consul != NULL);
    if (!br_options_has_data(options) && !options->in_memory)
        return br_why(why, BRUIT_EINVAL, NEEDS_DATA_DIR);
    if (options->log_file != NULL) {
        (void)snprintf(path, sizeof path, "%s", options->log_file);
        if (create_folders(options, "log_file", path, why) != 0)
            return BRUIT_EIO;
    }
    if (options->data_dir == NULL)
        return 0;
    (void)snprintf(path, sizeof path, "%s/", options->data_dir);
    return create_folders(options, "data_dir", path, why);
}

int br_dropin_prepare_folder(struct br_agent *agent)
{
    int error = br_dropin_create_folders(&agent->options, agent->why);
    if (error == 0 && agent->options.data_dir != NULL)
        error = br_takeover_plan(agent);
    return error != 0 || agent->options.keyring_file == NULL ? error : create_keyring(agent);
}
