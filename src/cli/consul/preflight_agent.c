/*
 * The checks of `bruit consul preflight` that rehearse bruit's start in the place of this agent; see preflight.h.
 *
 * Nothing here judges a setting or a registration. The code of the start does, so that the two cannot differ.
 */
#include "cli/consul/preflight.h"

#include "agent/catalog/catalog.h"
#include "agent/definition/set.h"
#include "agent/disk/file.h"
#include "agent/dropin/settings.h"
#include "agent/dropin/takeover.h"
#include "cli/validation.h"

#include <bruit/kv.h>

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* How the start cites a setting that we have given it. */
#define OUR_PLACE " in line 1 of '-hcl'"

#define STAND_IN_KEY "encrypt = \"AQEBAQEBAQEBAQEBAQEBAQ==\" "

/*
 * Consul does not show its flags, but the settings that result from them, in "DebugConfig" of agent/self. The names are
 * those of Consul 1.7 and 1.16. A test demands a row for each key that consul_keys.def refuses.
 */
static const struct running_setting {
    const char *field, *key; /* in both, a dot leads into an object */
    bool affects_files;      /* whether other settings are accepted depends on it */
} running_settings[] = {
    {"Datacenter", "datacenter", true},
    {"EnableLocalScriptChecks", "enable_local_script_checks", true},
    {"EnableRemoteScriptChecks", "enable_script_checks", true},
    {"AdvertiseAddrLAN", "advertise_addr", false},
    {"AutoConfig.Enabled", "auto_config.enabled", false},
    {"AutoEncryptTLS", "auto_encrypt.tls", false},
    {"Cloud.ResourceID", "cloud.resource_id", false},
    {"ConfigEntryBootstrap", "config_entries.bootstrap", false},
    {"ConnectMeshGatewayWANFederationEnabled", "connect.enable_mesh_gateway_wan_federation", false},
    {"DNSAltDomain", "alt_domain", false},
    {"DNSDomain", "domain", false},
    {"DNSRecursors", "recursors", false},
    {"HTTPBlockEndpoints", "http_config.block_endpoints", false},
    {"LogLevel", "log_level", false},
    {"NodeName", "node_name", false},
    {"PrimaryDatacenter", "primary_datacenter", false},
    {"PrimaryGateways", "primary_gateways", false},
    {"RetryJoinLAN", "retry_join", false},
    {"RetryJoinWAN", "retry_join_wan", false},
    {"SegmentName", "segment", false},
    {"Segments", "segments", false},
    {"SerfAllowedCIDRsLAN", "serf_lan_allowed_cidrs", false},
    {"StartJoinAddrsLAN", "start_join", false},
    {"StartJoinAddrsWAN", "start_join_wan", false},
    {"TLS.InternalRPC.VerifyIncoming", "verify_incoming_rpc", false},
    {"TLS.InternalRPC.VerifyOutgoing", "verify_outgoing", false},
    {"TLS.InternalRPC.VerifyServerHostname", "verify_server_hostname", false},
    {"VerifyIncoming", "verify_incoming", false},
    {"VerifyIncomingRPC", "verify_incoming_rpc", false},
    {"VerifyOutgoing", "verify_outgoing", false},
    {"VerifyServerHostname", "verify_server_hostname", false},
};

/* ------------------------------------------------------------------ settings */

static const json_t *find_running_field(const json_t *config, const char *field)
{
    char name[BR_CONSUL_NAME_MAX];
    (void)snprintf(name, sizeof name, "%s", field); /* fits */
    for (char *rest = name; rest != NULL;)
        config = json_object_get(config, strsep(&rest, "."));
    return config;
}

/* JSON's texts, switches and lists of texts are HCL too. Its objects are not, and only their presence counts. */
static void print_running_setting(struct br_blob *out, const char *key, const json_t *value)
{
    const char *dot = strchr(key, '.');
    if (!json_is_true(value) && json_string_length(value) + json_array_size(value) == 0)
        return;
    if (dot != NULL)
        br_blob_printf(out, "%.*s { ", (int)(dot - key), key);
    br_blob_printf(out, "%s = ", dot != NULL ? dot + 1 : key);
    if (json_is_object(json_array_get(value, 0)))
        br_blob_text(out, "[{ kind = \"unknown\" }]");
    else
        br_definitions_print(out, value);
    br_blob_text(out, dot != NULL ? " } " : " ");
}

/* Of the addresses for clients, only Unix sockets can be refused. `switches` make the start look at them. */
static void print_running_sockets(struct br_blob *out, const json_t *addresses, const char *key, const char *switches)
{
    struct br_blob sockets = BR_BLOB_EMPTY;
    for (size_t i = 0; i < json_array_size(addresses); i++) {
        const char *address = json_string_value(json_array_get(addresses, i));
        if (address != NULL && strncmp(address, "unix://", 7) == 0)
            br_blob_printf(&sockets, "%s ", address);
    }
    json_t *text = sockets.size == 0 ? NULL : json_string(br_blob_string(&sockets));
    print_running_setting(out, key, text);
    if (text != NULL)
        br_blob_text(out, switches);
    json_decref(text);
    br_blob_release(&sockets);
}

static bool is_set_by_file(const json_t *settings, const char *key)
{
    return br_schema_has(json_object_get(settings, key), "line");
}

/*
 * Writes one line of HCL: all that the agent runs with, or only what its files may rely on. It overrides the files, so
 * it leaves out what a file has set in `spared`, which may be NULL.
 */
static void print_running_settings(struct br_blob *out, const json_t *self, bool is_for_files, const json_t *spared)
{
    const json_t *config = json_object_get(self, "DebugConfig"),
                 *gossip = json_object_get(json_object_get(self, "Stats"), "serf_lan");
    /* Consul hides its key. Some settings are refused without any, so another one stands in for it. */
    if (strcmp(br_schema_text(gossip, "encrypted"), "true") == 0 && !is_set_by_file(spared, "encrypt"))
        br_blob_text(out, STAND_IN_KEY);
    for (size_t i = 0; i < sizeof running_settings / sizeof running_settings[0]; i++) {
        const struct running_setting *setting = &running_settings[i];
        if ((setting->affects_files || !is_for_files) && !is_set_by_file(spared, setting->key))
            print_running_setting(out, setting->key, find_running_field(config, setting->field));
    }
    if (is_for_files)
        return;
    print_running_sockets(out, json_object_get(config, "HTTPAddrs"), "addresses.http", "");
    if (json_string_length(find_running_field(config, "CertFile")) > 0 || /* Consul hides the path of the key */
        json_string_length(find_running_field(config, "TLS.HTTPS.CertFile")) > 0)
        print_running_sockets(out, json_object_get(config, "HTTPSAddrs"), "addresses.https",
                              "ports { https = 1 } cert_file = \"-\" key_file = \"-\" ");
    else if (json_array_size(json_object_get(config, "HTTPSAddrs")) > 0) /* auto_encrypt may give the certificate */
        br_blob_text(out, "ports { https = 1 } ");
}

static void block_start(struct br_preflight *preflight, const char *sentence)
{
    const char *place = strstr(sentence, OUR_PLACE);
    if (place == NULL)
        br_preflight_block(preflight, "%s", sentence);
    else
        br_preflight_block(preflight, "%.*s%s", (int)(place - sentence), sentence, place + strlen(OUR_PLACE));
}

static void keep_start_error(void *preflight, const char *sentence)
{
    if (strncmp(sentence, "Error: ", 7) == 0)
        block_start(preflight, sentence + 7);
}

/* A warning about a value of ours, such as the key of zeros, says nothing about the files. */
static void keep_start_warning(void *preflight, const char *sentence)
{
    if (strncmp(sentence, "Warning: ", 9) == 0 && strstr(sentence, OUR_PLACE) == NULL)
        br_preflight_note(preflight, "%s", sentence + 9);
}

static void keep_checks(struct br_preflight *preflight, const json_t *definitions)
{
    if (preflight->checks == NULL)
        preflight->checks = json_object();
    (void)json_object_update(preflight->checks, json_object_get(definitions, "checks")); /* there may be none */
}

/* The counts are for has_unread_definitions(). */
static void inspect_start(void *context, const struct br_options *options)
{
    struct br_preflight *preflight = context;
    const char *unread = br_validate_unread_file(options);
    if (unread != NULL)
        br_preflight_doubt(preflight,
                           "cannot read '%.300s': %s. The start needs it: run this as the agent's user, "
                           "in its working directory",
                           unread, strerror(errno));
    const json_t *set = options->files.definitions;
    const size_t counts[] = {json_object_size(json_object_get(set, "services")),
                             json_object_size(json_object_get(set, "checks")),
                             json_array_size(br_setting(options->consul, "watches"))};
    memcpy(preflight->definition_counts, counts, sizeof counts);
    preflight->is_protected =
        options->encrypt != NULL || strcmp(br_setting_text(options->consul, "tls_mode"), "require") == 0;
    keep_checks(preflight, set);
    if (preflight->watches == NULL) /* the files are tried first */
        preflight->watches = json_incref(br_setting(options->consul, "watches"));
}

/* Without paths, it judges all that the agent runs with. */
static void try_start(struct br_preflight *preflight, const json_t *self, struct br_values paths)
{
    struct br_blob hcl = BR_BLOB_EMPTY;
    print_running_settings(&hcl, self, paths.count > 0, NULL);
    if (paths.count == 0 && preflight->is_protected && strstr(br_blob_string(&hcl), STAND_IN_KEY) == NULL)
        br_blob_text(&hcl, STAND_IN_KEY); /* or verify_incoming would be refused for what only the files have */
    if (paths.count == 0 && preflight->has_tls_mode) /* the files' own mode would need their certificates */
        br_blob_text(&hcl, "tls_mode = \"off\" ");
    struct br_trial_start start = {.paths = paths,
                                   .hcl = br_blob_string(&hcl),
                                   .note = keep_start_error,
                                   .inspect = inspect_start,
                                   .context = preflight};
    bool is_valid = br_invocation_validate(preflight->call, start);
    for (char *rest = preflight->call->why; !is_valid && rest != NULL;) {
        const char *line = strsep(&rest, "\n");
        block_start(preflight, line + strspn(line, " "));
    }
    br_blob_release(&hcl);
}

/*
 * A running value that differs from that of a file comes from a flag, or the file has changed since Consul's start.
 * Consul does not tell which. So this tries the files with their own values, and keeps their warnings.
 */
static void try_values_of_files(struct br_preflight *preflight, const json_t *self, struct br_values paths)
{
    json_t *settings = NULL;
    struct br_blob hcl = BR_BLOB_EMPTY;
    struct br_trial_start start = {.paths = paths, .note = br_ignore_warning, .settings = &settings};
    (void)br_invocation_validate(preflight->call, start); /* only to learn what they set */
    preflight->has_tls_mode = br_setting_text(settings, "tls_mode")[0] != 0;
    print_running_settings(&hcl, self, true, settings);
    start = (struct br_trial_start){
        .paths = paths, .hcl = br_blob_string(&hcl), .note = keep_start_warning, .context = preflight};
    bool is_valid = br_invocation_validate(preflight->call, start);
    for (char *rest = preflight->call->why; !is_valid && !preflight->is_blocked && rest != NULL;) {
        const char *line = strsep(&rest, "\n");
        br_preflight_doubt(preflight, "unless a flag overrides the files, bruit does not start: %s",
                           line + strspn(line, " "));
    }
    json_decref(settings);
    br_blob_release(&hcl);
}

static bool has_unread_definitions(const struct br_preflight *preflight, const json_t *self)
{
    static const char kinds[][9] = {"Services", "Checks", "Watches"};
    const json_t *config = json_object_get(self, "DebugConfig");
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (json_array_size(json_object_get(config, kinds[i])) > preflight->definition_counts[i])
            return true;
    return false;
}

/* Returns whether it has found no fault. */
static bool check_files(struct br_preflight *preflight, const json_t *self, struct br_values paths)
{
    char content[400];
    for (size_t i = 0; i < paths.count; i++)
        if (access(paths.items[i], R_OK) != 0)
            br_preflight_doubt(preflight, "cannot read '%.300s': %s", paths.items[i], strerror(errno));
    if (paths.count == 0)
        br_preflight_doubt(preflight, "none were read: name the agent's files or folders, or /dev/null if it has none");
    if (!preflight->is_unknown) {
        try_start(preflight, self, paths);
        try_values_of_files(preflight, self, paths);
    }
    if (!preflight->is_unknown && !preflight->is_blocked && has_unread_definitions(preflight, self))
        br_preflight_doubt(preflight, "the agent has services, checks or watches from files that were not read");
    bool is_good = !preflight->is_unknown && !preflight->is_blocked;
    (void)snprintf(content, sizeof content, "bruit starts with %.300s%s", paths.count > 0 ? paths.items[0] : "",
                   paths.count > 1 ? " and the others" : "");
    br_preflight_report(preflight, "files", content,
                        "Change these settings. \"bruit consul validate\" checks the files alone.");
    return is_good;
}

static void check_flags(struct br_preflight *preflight, const json_t *self)
{
    try_start(preflight, self, (struct br_values){.items = NULL});
    br_preflight_report(preflight, "flags", "bruit starts with the settings that the agent runs with",
                        "The running agent has these settings, from its flags or its files. Change them "
                        "there, and restart Consul.");
}

/* ------------------------------------------------------------------ data_dir */

struct rehearsal {
    struct br_preflight *preflight;
    const char *data_dir;
    json_t *known; /* the services and checks with which bruit would start */
};

static void block_takeover(void *preflight, const char *sentence)
{
    br_preflight_block(preflight, "%s", sentence);
}

static void note_takeover(void *preflight, const char *sentence)
{
    br_preflight_note(preflight, "%s", sentence);
}

/* What the agent runs must come from the files or from data_dir. Otherwise the move would lose it. */
static void find_unexplained(struct br_preflight *preflight, const char *path, const json_t *known)
{
    const char *kind = strchr(path, '/') + 1, *id;
    json_t *running = br_preflight_ask(preflight, path, "", JSON_OBJECT), *entry;
    json_object_foreach(running, id, entry) {
        if (br_schema_has(json_object_get(known, kind), id) || strcmp(id, BR_CHECK_NODE_MAINTENANCE) == 0 ||
            strncmp(id, BR_CHECK_SERVICE_MAINTENANCE, strlen(BR_CHECK_SERVICE_MAINTENANCE)) == 0)
            continue;
        br_preflight_doubt(
            preflight, "\"%.100s\" of the agent's %s is neither there nor in the files: name all its files", id, kind);
    }
    json_decref(running);
}

static void rehearse_takeover(void *context, const struct br_options *options)
{
    struct rehearsal *rehearsal = context;
    struct br_preflight *preflight = rehearsal->preflight;
    if (!br_takeover_rehearse(options, rehearsal->data_dir, block_takeover, note_takeover, preflight,
                              &rehearsal->known)) {
        br_preflight_doubt(preflight, "not all files could be read: run this as Consul's user");
        preflight->is_blocked = false;
    }
}

static bool is_closed_to_us(const char *data_dir, const char *name, char *why)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s", data_dir, name);
    if (br_file_is_absent(path) || access(path, R_OK) == 0)
        return false;
    (void)br_why(why, BRUIT_EIO, "reading %s in it: %s", name, strerror(errno));
    return true;
}

/* On another host, or from another working directory, the same path may lead to another agent's folder. */
static bool is_folder_of_agent(const char *data_dir, const json_t *config, char *why)
{
    char path[PATH_MAX], id[40] = "";
    (void)snprintf(path, sizeof path, "%s/serf", data_dir); /* each agent has one */
    if (access(path, F_OK) != 0) {
        (void)br_why(why, BRUIT_EIO, "looking for serf/ in it: %s", strerror(errno));
        return false;
    }
    if (is_closed_to_us(data_dir, BR_DROPIN_THEIR_KEYRING, why) || is_closed_to_us(data_dir, "node-id", why))
        return false;
    (void)snprintf(path, sizeof path, "%s/node-id", data_dir); /* it is absent if a setting gives the ID */
    FILE *file = fopen(path, "re");
    bool is_other =
        file != NULL && fscanf(file, "%39s", id) == 1 && strcasecmp(id, br_schema_text(config, "NodeID")) != 0;
    if (file != NULL)
        (void)fclose(file);
    (void)br_why(why, BRUIT_EINVAL, "its file node-id has the ID of another agent");
    return !is_other;
}

/* If the files are refused, the take-over is rehearsed without them. */
static void try_takeover(struct rehearsal *rehearsal, const json_t *self, struct br_values paths)
{
    struct br_invocation *call = rehearsal->preflight->call;
    struct br_blob hcl = BR_BLOB_EMPTY;
    print_running_settings(&hcl, self, true, NULL);
    struct br_trial_start start = {.paths = paths,
                                   .hcl = br_blob_string(&hcl),
                                   .note = br_ignore_warning,
                                   .inspect = rehearse_takeover,
                                   .context = rehearsal};
    bool is_done = br_invocation_validate(call, start);
    start.paths.count = 0;
    if (!is_done && !br_invocation_validate(call, start))
        br_preflight_doubt(rehearsal->preflight, "not read, because bruit would not start");
    br_blob_release(&hcl);
}

static void check_data_dir(struct br_preflight *preflight, const json_t *self, struct br_values paths,
                           bool has_all_files)
{
    char why[BR_WHY_MAX];
    const json_t *config = json_object_get(self, "DebugConfig");
    const char *given = getenv("CONSUL_DATA_DIR"), *own = br_schema_text(config, "DataDir");
    struct rehearsal rehearsal = {preflight, given != NULL && given[0] != 0 ? given : own, NULL};
    if (own[0] == 0 || json_is_true(json_object_get(config, "DevMode"))) {
        br_preflight_note(preflight, "the agent stores nothing, so clients must register again after the move");
    } else if (is_folder_of_agent(rehearsal.data_dir, config, why)) {
        try_takeover(&rehearsal, self, paths);
        if (!preflight->is_blocked && !preflight->is_unknown && has_all_files) {
            find_unexplained(preflight, "agent/services", rehearsal.known);
            find_unexplained(preflight, "agent/checks", rehearsal.known);
        }
        keep_checks(preflight, rehearsal.known);
        json_decref(rehearsal.known);
    } else {
        br_preflight_note(preflight, "cannot use the agent's folder '%s': %s", rehearsal.data_dir, why);
        br_preflight_doubt(preflight, "run this on its host and as its user; CONSUL_DATA_DIR names another path");
    }
    br_preflight_report(preflight, "data_dir", "bruit takes over all that clients have registered",
                        "If the line names a service or check, let its client register that in a form that bruit "
                        "accepts, or deregister it. Otherwise the line says what to do.");
}

/* ------------------------------------------------------------------ all checks */

/* The folders of Consul's packages and of its image. Returns NULL if there is none. */
static const char *find_config_folder(void)
{
    const char *folders[] = {getenv("CONSUL_CONFIG_DIR"), "/etc/consul.d", "/consul/config", "/etc/consul"};
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++)
        if (folders[i] != NULL && !br_file_is_absent(folders[i]))
            return folders[i];
    return NULL;
}

/* The result may point to `folder`. */
static struct br_values find_config_paths(const struct br_invocation *call, const char **folder)
{
    *folder = find_config_folder();
    return (struct br_values){call->word_count > 0 ? (const char **)call->words : folder,
                              call->word_count > 0 ? (size_t)call->word_count : *folder != NULL};
}

static void keep_limits(void *preflight, const struct br_options *options)
{
    if (options->kv_memory_bytes != 0)
        ((struct br_preflight *)preflight)->kv_memory = options->kv_memory_bytes;
}

void br_preflight_read_limits(struct br_preflight *preflight, const json_t *self)
{
    const char *folder;
    struct bruit_kv_options defaults;
    struct br_blob hcl = BR_BLOB_EMPTY;
    bruit_kv_options_default(&defaults);
    preflight->kv_memory = defaults.bytes_max;
    print_running_settings(&hcl, self, true, NULL);
    struct br_trial_start start = {.paths = find_config_paths(preflight->call, &folder),
                                   .hcl = br_blob_string(&hcl),
                                   .note = br_ignore_warning,
                                   .inspect = keep_limits,
                                   .context = preflight};
    (void)br_invocation_validate(preflight->call, start); /* check_files() reports a refusal */
    br_blob_release(&hcl);
}

void br_preflight_check_start(struct br_preflight *preflight, const json_t *self)
{
    const char *folder;
    struct br_values paths = find_config_paths(preflight->call, &folder);
    bool has_all_files = check_files(preflight, self, paths);
    if (self == NULL) /* the ACLs block the move already */
        return;
    check_flags(preflight, self);
    check_data_dir(preflight, self, paths, has_all_files);
}
