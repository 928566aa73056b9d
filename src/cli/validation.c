/* The checks of an agent's start; see validation.h. */
#include "cli/validation.h"

#include "agent/catalog/feature.h"
#include "agent/config/cautions.h"
#include "agent/config/listen.h"
#include "agent/config/open_to.h"
#include "agent/disk/file.h"
#include "agent/disk/saved.h"
#include "agent/disk/snapshot.h"
#include "agent/dns/zone.h"
#include "agent/dropin/feature.h"
#include "agent/dropin/settings.h"
#include "agent/http/library.h"
#include "agent/http/tls.h"
#include "agent/invitation/unpack.h"
#include "agent/service/state.h"
#include "agent/trust/feature.h"
#include "cli/readable.h"
#include "codec/addr.h"
#include "driver/disk/folder.h"
#include "driver/disk/key_record.h"
#include "driver/uv/advertise.h"
#include "text/libc.h"

#include <bruit/cipher.h>

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_here(const struct br_options *options)
{
    return options->rehearsal != NULL && options->rehearsal->is_here;
}

/* For a refusal that a flag or the agent's own host may cure. If only files are judged, it becomes a warning. */
static int refuse_here(const struct br_options *options, int error, const char *why)
{
    if (error != 0 && !is_here(options))
        BR_CONFIG_WARN(options->files, "Warning: with these settings alone, an agent will not start: %s", why);
    return is_here(options) ? error : 0;
}

static int check_rpc_options(struct br_options *options, char *why)
{
    int error = br_options_check_rpc(options, why);
    if (error == 0 && br_options_is_rpc_open(options))
        BR_CONFIG_WARN(options->files, "Warning: " BR_OPEN_RPC_WARNING, options->rpc_addr);
    return error;
}

/* Returns whether other hosts reach one of these addresses. `endpoints` is valid, or NULL. */
static bool find_exposed_endpoint(const struct br_options *options, const char *endpoints, uint16_t port,
                                  char out[BRUIT_ADDR_TEXT_MAX])
{
    char why[BR_WHY_MAX];
    struct br_listen_addrs addrs;
    if (endpoints == NULL || endpoints[0] == 0 || br_options_listen_addrs(options, endpoints, port, &addrs, why) != 0)
        return false;
    for (size_t i = 0; i < addrs.count; i++) {
        br_addr_format(&addrs.items[i], out);
        if (!br_addr_is_loopback(&addrs.items[i]))
            return true;
    }
    return false;
}

static void warn_of_exposed_http(const struct br_options *options)
{
    char addr[BRUIT_ADDR_TEXT_MAX], warning[BR_WHY_MAX];
    const char *https = options->https_client_ca_file == NULL ? options->https_addr : NULL;
    if (br_options_token_file(options) != NULL || !(find_exposed_endpoint(options, options->http_addr, 8500, addr) ||
                                                    find_exposed_endpoint(options, https, 8501, addr)))
        return;
    (void)snprintf(warning, sizeof warning, "Warning: " BR_OPEN_HTTP_WARNING, addr);
    options->files.warn(options->files.context, options->http_open ? warning : "Warning: " BR_CLOSED_HTTP_WARNING);
}

static int check_http_options(struct br_options *options, char *why)
{
    struct br_listen_addrs addrs;
    if (options->http_addr != NULL && br_options_listen_addrs(options, options->http_addr, 8500, &addrs, why) != 0)
        return BRUIT_EINVAL;
    if (options->consul != NULL && br_http_socket_validate(options, why) != 0)
        return BRUIT_EINVAL;
    return is_here(options) && (options->http_addr != NULL || options->http_socket != NULL) ? br_mhd_load(why) : 0;
}

static int check_dns_options(struct br_options *options, char *why)
{
    struct br_dns_zone zone;
    struct br_listen_addrs addrs;
    if (options->dns_addr == NULL || options->datacenter != options->lower_datacenter) /* it may have been refused */
        return 0;
    int error = br_dns_zone_init(&zone, options, why);
    if (error != 0)
        return error;
    br_dns_zone_fini(&zone);
    return br_options_listen_addrs(options, options->dns_addr, 8600, &addrs, why);
}

static bool is_unreadable(const char *path)
{
    return path != NULL && path[0] != 0 && access(path, R_OK) != 0;
}

const char *br_validate_unread_file(const struct br_options *options)
{
    const char *paths[] = {br_options_token_file(options), options->https_cert_file, options->https_key_file,
                           options->https_client_ca_file,  options->tls_ca_file,     options->tls_cert_file,
                           options->tls_key_file,          options->tls_notes_file};
    bool has_https = options->https_addr != NULL && options->https_addr[0] != 0;
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if ((i == 0 || (i <= 3 ? has_https : options->tls_step != BRUIT_TLS_OFF)) && is_unreadable(paths[i]))
            return paths[i];
    return NULL;
}

/* A file that cannot be read here may exist where the agent runs. */
static bool is_passed_over(const struct br_options *options, const char *path)
{
    return !is_here(options) && is_unreadable(path);
}

static int check_token_file(struct br_options *options, char *why)
{
    const char *path = br_options_token_file(options);
    struct br_tokens tokens = {.count = 0};
    int error = path == NULL || is_passed_over(options, path) ? 0 : br_agent_read_tokens(&tokens, options, why);
    br_tokens_release(&tokens);
    return error;
}

static int check_https_options(struct br_options *options, char *why)
{
    const char *paths[] = {options->https_cert_file, options->https_key_file, options->https_client_ca_file};
    struct br_listen_addrs addrs;
    struct br_tls *tls = NULL;
    if (options->https_addr == NULL || options->https_addr[0] == 0)
        return 0;
    int error = br_options_listen_addrs(options, options->https_addr, 8501, &addrs, why);
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (error != 0 || is_passed_over(options, paths[i]))
            return error;
    error = br_tls_load(&tls, options, &options->files, why);
    if (error == 0 && !is_here(options)) /* an agent starts with an expired certificate, and warns */
        error = br_tls_check_dates(tls, why);
    if (error == 0 &&
        (br_tls_check_dates(tls, why) != 0 || br_tls_check_crls(tls, why) != 0 || br_tls_try_handshake(tls, why) != 0))
        BR_CONFIG_WARN(options->files, "Warning: %s", why);
    br_tls_release(tls);
    return error == BRUIT_ENOSYS && !is_here(options) ? 0 : error; /* the agent's host may have the library */
}

/* Files that name no node may be meant for another host, or for -node, so another member's certificate only warns. */
static int check_trust_files(struct br_options *options, char *why)
{
    struct br_trust_files files = {.key.root = NULL};
    if (br_trust_check_last_run(options, why) != 0)
        return refuse_here(options, br_why(why, BRUIT_EINVAL, "%s%s", br_feature_trust.error_prefix, why), why);
    if (options->tls_step == BRUIT_TLS_OFF || options->tls_name == NULL ||
        is_passed_over(options, options->tls_ca_file) || is_passed_over(options, options->tls_cert_file) ||
        is_passed_over(options, options->tls_key_file) || is_passed_over(options, options->tls_notes_file))
        return 0;
    br_trust_settings_copy(&files.settings, options);
    const char *name = options->node != NULL ? options->node : is_here(options) ? options->name : "";
    int error = br_trust_files_read(&files, name, &options->files, why);
    if (error == 0 && name[0] == 0 && br_trust_files_try(&files, options->name, why) != 0)
        BR_CONFIG_WARN(options->files, "Warning: without -node, an agent on this host will not start: %s", why);
    br_trust_files_release(&files);
    return error == BRUIT_ENOSYS && !is_here(options) ? 0 : error;
}

/* A path that does not exist yet may exist where the agent runs, or be created by it. */
static int check_paths(struct br_options *options, char *why)
{
    const char *paths[] = {options->data_dir,        options->log_file,     options->snapshot,
                           options->tags_file,       options->keyring_file, options->generation_file,
                           options->http_token_file, options->token_file};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0] && !is_here(options); i++) {
        struct stat status;
        if (paths[i] == NULL || stat(paths[i], &status) != 0 || S_ISDIR(status.st_mode) == (i == 0))
            continue;
        int error = br_why(why, BRUIT_EINVAL, "'%.300s' is %s", paths[i],
                           i == 0 ? "not a directory" : "a directory: name a file");
        return br_options_cite(options, paths[i], error, why);
    }
    return 0;
}

/* Tries the keys against the data directory's record of them, in an engine that gets no input. */
static int check_key_record(const struct br_options *options, char *why)
{
    struct bruit_cipher cipher;
    struct bruit_config config;
    struct bruit_engine *engine = NULL;
    struct bruit_bytes keys[BR_KEYRING_KEYS_MAX];
    struct br_key_record record = {.engine = NULL};
    if (options->key_size == 0)
        return options->data_dir == NULL || options->tls_step == BRUIT_TLS_REQUIRE
                   ? 0
                   : br_key_record_allow_keyless(options->data_dir, why);
    if (!is_here(options) || !br_is_key_size(options->key_size))
        return 0;
    if (bruit_cipher_openssl(&cipher) != 0)
        return br_why(why, BRUIT_ENOSYS, "%s", bruit_cipher_openssl_hint());
    bruit_config_lan(&config);
    config.name = br_bytes_text("any");
    config.advertise = (struct bruit_addr){.size = 4, .ip = {127, 0, 0, 1}, .port = 1};
    br_options_config_keys(options, &config, keys);
    const struct bruit_env env = {.struct_size = sizeof env, .cipher = &cipher, .entropy = bruit_entropy_os};
    int error = bruit_engine_new(&engine, &config, &env, 0);
    if (error != 0) {
        (void)br_why(why, error, "%s", bruit_strerror(error));
    } else {
        error = br_key_record_open(&record, options->data_dir, engine, false, why);
        bruit_engine_free(engine);
    }
    bruit_cipher_openssl_close(&cipher);
    return error;
}

static int check_keys(struct br_options *options, char *why)
{
    struct br_options_restored restored;
    const char *path = options->keyring_file;
    if (is_passed_over(options, options->tags_file) && br_options_check_rivals(options, why) == 0)
        options->tags_file = NULL;
    /* The first start of Consul's agent creates its keyring file. */
    if (is_passed_over(options, path) || (options->consul != NULL && path != NULL && br_file_is_absent(path)))
        return br_options_check_rivals(options, why);
    int error = br_options_load(options, &restored, why);
    return error != 0 ? error : refuse_here(options, br_why_spell(why, check_key_record(options, why)), why);
}

/* Without a secret, the agent dials no public seed. It does not start if all seeds of -join are such. */
static int check_seeds(const struct br_options *options, char *why)
{
    struct bruit_addr seeds[BR_JOIN_ADDRESSES_MAX];
    size_t count = br_options_literal_seeds(options, seeds), refused = 0;
    for (size_t i = 0; i < count; i++)
        refused += br_options_check_advertised(options, &seeds[i], why) != 0;
    if (refused == 0)
        return 0;
    const char *cause = bruit_drop_text(BRUIT_DROP_PUBLIC_ADDRESS);
    if (options->join.count > 0 && refused == options->join.count + options->retry_join.count)
        return refuse_here(options, br_why(why, BRUIT_EINVAL, "%s", cause), why);
    BR_CONFIG_WARN(options->files, "Warning: a seed has a public address, but %s", cause);
    return 0;
}

/* The driver chooses an address of this host, unless the options name one. */
static int check_advertised(struct br_options *options, char *why)
{
    struct bruit_addr seeds[BR_JOIN_ADDRESSES_MAX], bound = br_addr_unmapped(&options->bind_addr);
    struct bruit_addr addr = options->advertise_addr.size != 0 ? options->advertise_addr : bound;
    bool has_key = (options->key_size != 0 || options->keyring_file != NULL) &&
                   (options->consul == NULL || br_setting_is_on(options->consul, "encrypt_verify_incoming"));
    bool is_sealed = has_key || options->tls_step == BRUIT_TLS_REQUIRE;
    int error = !is_here(options) ? 0
                                  : br_advertise_find(&bound, &options->advertise_addr, is_sealed, seeds,
                                                      br_options_literal_seeds(options, seeds), &addr, why, BR_WHY_MAX);
    if (error != 0 || is_sealed)
        return error;
    error = refuse_here(options, br_options_check_advertised(options, &addr, why), why);
    return error != 0 ? error : check_seeds(options, why);
}

/* The engine judges the settings together, which needs each of them to be valid. */
static int check_engine(struct br_options *options, char *why)
{
    struct bruit_config config;
    struct bruit_bytes keys[BR_KEYRING_KEYS_MAX];
    if (!is_here(options) || options->rehearsal->refusals.size > 0)
        return 0;
    br_options_config(options, &config, keys);
    if (options->consul != NULL)
        br_dropin_read_gossip(options, &config);
    config.advertise = (struct bruit_addr){.size = 4, .ip = {127, 0, 0, 1}, .port = 1};
    const char *mistake = bruit_config_check(&config);
    return mistake == NULL ? 0 : br_why(why, BRUIT_EINVAL, "%s", mistake);
}

/* br_folder_prepare() creates nothing if the folder exists, or if it cannot be created. */
static int check_data_dir(struct br_options *options, char *why)
{
    const char *path = options->data_dir;
    int error = is_here(options) && options->consul != NULL ? br_dropin_create_folders(options, why) : 0;
    if (error != 0 || !is_here(options) || path == NULL ||
        (lstat(path, &(struct stat){0}) != 0 && (options->consul != NULL || br_file_can_create(path))))
        return error;
    return br_folder_prepare(path, "-data-dir", why);
}

/* Returns false, with errno set, if the start could neither open nor create the file. */
static bool can_write(const char *path, int mode)
{
    if (br_is_folder(path)) {
        errno = EISDIR;
        return false;
    }
    return access(path, mode) == 0 || (errno == ENOENT && br_file_can_create(path));
}

/* An agent that root has once started by hand leaves files that its own user cannot write. */
static int check_state_file(struct br_options *options, char *why)
{
    char path[PATH_MAX];
    if (!is_here(options) || options->data_dir == NULL)
        return 0;
    (void)snprintf(path, sizeof path, "%s/state.db", options->data_dir); /* a cut path does not exist */
    return access(path, F_OK) != 0 || can_write(path, R_OK | W_OK)
               ? 0
               : br_why(why, BRUIT_EIO, BR_STATE_UNWRITABLE, path, "-data-dir");
}

/* Consul's agent creates the folder of its log, and adds the time to the file's name. */
static int check_log_file(struct br_options *options, char *why)
{
    const char *path = options->log_file;
    if (!is_here(options) || path == NULL ||
        (options->consul != NULL ? br_file_can_create(path) || errno == ENOENT : can_write(path, W_OK)))
        return 0;
    return br_why(why, BRUIT_EIO, BR_LOG_FILE_REFUSED, path, strerror(errno));
}

/* The start opens the snapshot when it has created the data directory. An open that must fail changes nothing. */
static int check_snapshot(struct br_options *options, char *why)
{
    struct br_snapshot *snapshot;
    const char *path = options->snapshot, *folder = options->data_dir;
    if (!is_here(options) || path == NULL || can_write(path, R_OK | W_OK) ||
        (folder != NULL && access(folder, W_OK) != 0 && strncmp(path, folder, strlen(folder)) == 0))
        return 0;
    int error = br_snapshot_open(&snapshot, path, false, NULL, why);
    if (error == 0)
        br_snapshot_close(snapshot);
    return error;
}

/* What the agent finds only when it opens its log and its sinks, or configures its catalogue. */
static int check_late_mistakes(struct br_options *options, char *why)
{
    const char *sinks[] = {options->statsd_addr, options->statsite_addr};
    char host[256];
    uint16_t port = 0;
    for (size_t i = 0; i < 2; i++)
        if (sinks[i] != NULL && br_endpoint_parse(sinks[i], host, &port, why) != 0)
            return br_options_cite(options, sinks[i], BRUIT_EINVAL, why);
    if (options->syslog && !is_here(options) && br_syslog_facility(options->syslog_facility, why) < 0)
        return br_options_cite(options, options->syslog_facility, BRUIT_EINVAL, why);
    if (options->service_grace != NULL && br_duration_parse(&(bruit_time){0}, options->service_grace, why) != 0)
        return br_why(why, BRUIT_EINVAL, "%s%s", br_feature_catalog.error_prefix, why);
    return options->consul == NULL ? 0 : br_watches_validate(options, why);
}

static int check_definitions(struct br_options *options, char *why)
{
    const struct br_local nothing = {.agent = NULL};
    char warning[BR_WHY_MAX];
    int error = br_local_validate_options(&nothing, options, why);
    if (error == 0 || is_here(options))
        return error;
    /* The agent may get the switch for scripts as a flag, so its lack alone is only a warning. */
    (void)br_why(warning, BRUIT_EINVAL, "Warning: %s", why);
    options->enable_local_script_checks = true;
    error = br_local_validate_options(&nothing, options, why);
    if (error == 0)
        options->files.warn(options->files.context, warning);
    return error;
}

/* It may exist where the agent runs, so that is no mistake. br_note_unreadable_files() tells of wrong permissions. */
static void note_missing_file(const struct br_options *options, br_options_note_fn note, void *context)
{
    const char *path = br_validate_unread_file(options);
    if (path == NULL || errno == EACCES)
        return;
    br_tell(note, context,
            "Warning: '%.300s' does not exist here, so it and the files that go with it are not checked. An agent "
            "does not start without it",
            path);
}

/* What the start does before it opens its log. An error ends a rehearsal too. */
static int read_like_start(struct br_options *options, br_options_note_fn note, void *context, char *why)
{
    struct br_syslog syslog = {.fd = -1};
    int invitation = is_here(options) && options->dialect == NULL ? br_invitation_take_join_token(options, why) : 0;
    if (invitation < 0)
        return invitation;
    int error = br_options_check(options, note, context, is_here(options) ? &syslog : NULL, why);
    br_syslog_close(&syslog);
    if (invitation == BR_INVITATION_IS_NEW) {
        br_options_assume_trust(options);
        note(context, "Warning: only a start unpacks the invitation, so its certificates are not checked");
    }
    return error;
}

int br_validate_options(struct br_options *options, br_options_note_fn note, void *context, char why[BR_WHY_MAX])
{
    static int (*const checks[])(struct br_options *, char *) = {
        br_options_check_start, check_rpc_options,   check_http_options, check_https_options, check_trust_files,
        check_dns_options,      check_late_mistakes, check_paths,        check_token_file,    check_keys,
        check_advertised,       check_data_dir,      check_state_file,   check_log_file,      check_snapshot,
        check_definitions,      check_engine};
    BR_ASSERT(options->rehearsal == NULL || options->rehearsal->refusals.size == 0);
    int error = read_like_start(options, note, context, why);
    (void)br_options_go_on(options, error, why); /* only to keep the sentence */
    for (size_t i = 0; i < sizeof checks / sizeof checks[0] && error == 0; i++) {
        error = checks[i](options, why);
        if (error != 0 && options->dialect != NULL)
            options->dialect->reword(why);
        error = br_options_go_on(options, error, why);
    }
    if (error != 0)
        return error;
    if (options->rehearsal != NULL && (options->rehearsal->refusals.size > 0 || options->rehearsal->refusals.failed))
        return BRUIT_EINVAL;
    warn_of_exposed_http(options);
    br_note_unreadable_files(options, note, context);
    note_missing_file(options, note, context);
    return 0;
}
