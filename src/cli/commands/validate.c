/* bruit validate: makes the checks of an agent's start on configuration files, without opening a port or a store. */
#include "cli/command.h"

#include "agent/config/listen.h"
#include "agent/disk/saved.h"
#include "agent/dns/zone.h"
#include "agent/service/state.h"

#include <sys/stat.h>

static void keep_warning(void *context, const char *sentence)
{
    struct br_cli *cli = context;
    br_json_string(&cli->json, NULL, sentence);
    if (!cli->is_json)
        br_cli_warn(cli, "%s", sentence);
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

/* A path that does not exist yet may exist where the agent runs, or be created by it. */
static int check_paths(const struct br_options *options, char *why)
{
    const char *paths[] = {options->data_dir,       options->log_file,     options->snapshot,
                           options->tags_file,      options->keyring_file, options->generation_file,
                           options->http_token_file};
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
    return error != 0 ? error : check_paths(options, why);
}

static int check_configuration(struct br_cli *cli, struct br_options *options, char *why)
{
    struct br_listen_addrs addrs;
    const struct br_local nothing = {.agent = NULL};
    int error = br_options_check(options, keep_warning, cli, NULL, why);
    if (error == 0)
        error = br_options_check_start(options, why);
    if (error == 0)
        error = br_options_check_rpc(options, why);
    if (error == 0 && options->http_addr != NULL)
        error = br_options_listen_addrs(options, options->http_addr, 8500, &addrs, why);
    if (error == 0 && options->dns_addr != NULL)
        error = check_dns_options(options, why);
    if (error == 0)
        error = check_late_mistakes(options, why);
    if (error != 0)
        return error;
    if (br_local_validate_options(&nothing, options, why) == 0)
        return 0;
    /* The agent may get the switch for scripts as a flag, so its lack alone is only a warning. */
    char warning[BR_WHY_MAX];
    (void)br_why(warning, BRUIT_EINVAL, "Warning: %s", why);
    options->enable_local_script_checks = true;
    error = br_local_validate_options(&nothing, options, why);
    if (error == 0)
        keep_warning(cli, warning);
    return error;
}

static int validate_files(struct br_cli *cli)
{
    struct br_options options = {.is_strict = true};
    char why[BR_WHY_MAX] = "out of memory";
    bool is_valid = true;
    BR_ASSERT(cli->word_count > 0);
    if (cli->late_flag != NULL)
        return br_cli_usage_error(cli, "");
    for (int i = 0; i < cli->word_count; i++)
        is_valid &= br_values_add(&options.config_paths, cli->words[i]);
    br_json_array(&cli->json, "warnings");
    is_valid = is_valid && check_configuration(cli, &options, why) == 0;
    br_json_close(&cli->json);
    size_t services = json_object_size(json_object_get(options.files.definitions, "services"));
    size_t checks = json_object_size(json_object_get(options.files.definitions, "checks"));
    br_options_release(&options);
    if (!is_valid)
        return br_cli_error(cli, "%s", why);
    br_cli_line(cli, "The configuration is valid: %zu service%s, %zu check%s", services,
                services == 1 ? "" : "s", checks, checks == 1 ? "" : "s");
    br_json_bool(&cli->json, "valid", true);
    br_json_uint(&cli->json, "services", services);
    br_json_uint(&cli->json, "checks", checks);
    return 0;
}

const struct br_command br_command_validate = {
    .name = "validate",
    .synopsis = "Checks configuration files without starting an agent",
    .usage = "Usage: bruit validate [options] path...\n\n"
             "  Reads files and directories as -config-file does, and reports the first file\n"
             "  with a mistake. It opens no port, runs no check, and does not read the files\n"
             "  that the settings name. Exits with 1 if the configuration is invalid.\n",
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA,
    .arity = {.min = 1, .too_few = "At least one file or directory must be specified."},
    .completes = "path",
    .run = validate_files,
};
