/* The checks of an agent's start; see validation.h. */
#include "cli/validation.h"

#include "agent/config/cautions.h"
#include "agent/config/listen.h"
#include "agent/config/open_to.h"
#include "agent/disk/saved.h"
#include "agent/dns/zone.h"
#include "agent/http/tls.h"
#include "agent/service/state.h"
#include "agent/trust/files.h"
#include "cli/readable.h"
#include "codec/addr.h"
#include "text/libc.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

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

static int check_dns_options(const struct br_options *options, char *why)
{
    struct br_dns_zone zone;
    struct br_listen_addrs addrs;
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

static int check_token_file(const struct br_options *options, char *why)
{
    const char *path = br_options_token_file(options);
    struct br_tokens tokens = {.count = 0};
    int error = path == NULL || is_unreadable(path) ? 0 : br_agent_read_tokens(&tokens, options, why);
    br_tokens_release(&tokens);
    if (error != 0 && options->dialect != NULL)
        options->dialect->reword(why);
    return error;
}

/* Files that do not exist here may exist where the agent runs. */
static int check_https_options(struct br_options *options, char *why)
{
    const char *paths[] = {options->https_cert_file, options->https_key_file, options->https_client_ca_file};
    struct br_listen_addrs addrs;
    struct br_tls *tls = NULL;
    int error = br_options_listen_addrs(options, options->https_addr, 8501, &addrs, why);
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        if (error != 0 || is_unreadable(paths[i]))
            return error;
    error = br_tls_load(&tls, options, &options->files, why);
    if (error == 0)
        error = br_tls_check_dates(tls, why);
    if (error == 0 && (br_tls_check_crls(tls, why) != 0 || br_tls_try_handshake(tls, why) != 0))
        BR_CONFIG_WARN(options->files, "Warning: %s", why);
    br_tls_release(tls);
    return error == BRUIT_ENOSYS ? 0 : error; /* and so may the library */
}

/* Files that name no node may be meant for another host, or for -node, so another member's certificate only warns. */
static int check_trust_files(struct br_options *options, char *why)
{
    struct br_trust_files files = {.key.root = NULL};
    if (access(options->tls_ca_file, R_OK) != 0 || access(options->tls_cert_file, R_OK) != 0 ||
        access(options->tls_key_file, R_OK) != 0 || is_unreadable(options->tls_notes_file))
        return 0;
    br_trust_settings_copy(&files.settings, options);
    int error = br_trust_files_read(&files, options->node != NULL ? options->node : "", &options->files, why);
    if (error == 0 && options->node == NULL && br_trust_files_try(&files, options->name, why) != 0)
        BR_CONFIG_WARN(options->files, "Warning: without -node, an agent on this host will not start: %s", why);
    br_trust_files_release(&files);
    return error == BRUIT_ENOSYS ? 0 : error;
}

/* A path that does not exist yet may exist where the agent runs, or be created by it. */
static int check_paths(const struct br_options *options, char *why)
{
    const char *paths[] = {options->data_dir,        options->log_file,     options->snapshot,
                           options->tags_file,       options->keyring_file, options->generation_file,
                           options->http_token_file, options->token_file};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        struct stat status;
        if (paths[i] == NULL || stat(paths[i], &status) != 0 || S_ISDIR(status.st_mode) == (i == 0))
            continue;
        int error = br_why(why, BRUIT_EINVAL, "'%.300s' is %s", paths[i],
                           i == 0 ? "not a directory" : "a directory: name a file");
        return br_options_cite(options, paths[i], error, why);
    }
    return 0;
}

static int check_keyring(const struct br_options *options, char *why)
{
    struct br_keyring_file keyring;
    if (options->keyring_file != NULL && access(options->keyring_file, R_OK) != 0)
        return 0;
    int error = br_keyring_read(options->keyring_file, options, &keyring, why);
    explicit_bzero(&keyring, sizeof keyring);
    return error;
}

/* What the agent finds only when it opens its log, its files and its sinks. */
static int check_late_mistakes(const struct br_options *options, char *why)
{
    const char *sinks[] = {options->statsd_addr, options->statsite_addr};
    char host[256];
    uint16_t port = 0;
    for (size_t i = 0; i < 2; i++)
        if (sinks[i] != NULL && br_endpoint_parse(sinks[i], host, &port, why) != 0)
            return br_options_cite(options, sinks[i], BRUIT_EINVAL, why);
    if (options->syslog && br_syslog_facility(options->syslog_facility, why) < 0)
        return br_options_cite(options, options->syslog_facility, BRUIT_EINVAL, why);
    int error = br_options_check_rivals(options, why);
    if (error == 0)
        error = check_paths(options, why);
    if (error == 0)
        error = check_token_file(options, why);
    return error != 0 ? error : check_keyring(options, why);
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

int br_validate_options(struct br_options *options, br_options_note_fn note, void *context, char why[BR_WHY_MAX])
{
    struct br_listen_addrs addrs;
    const struct br_local nothing = {.agent = NULL};
    int error = br_options_check(options, note, context, NULL, why);
    if (error == 0)
        error = br_options_check_start(options, why);
    if (error == 0)
        error = check_rpc_options(options, why);
    if (error == 0 && options->http_addr != NULL)
        error = br_options_listen_addrs(options, options->http_addr, 8500, &addrs, why);
    if (error == 0 && options->https_addr != NULL && options->https_addr[0] != 0)
        error = check_https_options(options, why);
    if (error == 0 && options->tls_step != BRUIT_TLS_OFF)
        error = check_trust_files(options, why);
    if (error == 0 && options->dns_addr != NULL)
        error = check_dns_options(options, why);
    if (error == 0)
        error = check_late_mistakes(options, why);
    if (error != 0)
        return error;
    warn_of_exposed_http(options);
    if (br_options_check_advertised(options, why) != 0) /* the agent may get its key from another file, or as a flag */
        BR_CONFIG_WARN(options->files, "Warning: with these settings alone, an agent will not start: %s", why);
    br_note_unreadable_files(options, note, context);
    note_missing_file(options, note, context);
    if (br_local_validate_options(&nothing, options, why) == 0)
        return 0;
    /* The agent may get the switch for scripts as a flag, so its lack alone is only a warning. */
    char warning[BR_WHY_MAX];
    (void)br_why(warning, BRUIT_EINVAL, "Warning: %s", why);
    options->enable_local_script_checks = true;
    error = br_local_validate_options(&nothing, options, why);
    if (error == 0)
        note(context, warning);
    return error;
}
