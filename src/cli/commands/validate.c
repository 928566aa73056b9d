/* bruit validate: makes the checks of an agent's start on configuration files, without opening a port or a store. */
#include "cli/command.h"

#include "agent/syntax/json.h"
#include "cli/validation.h"

struct options {
    const char *node;
};

static const struct br_flag flags[] = {
    {"node", BR_FLAG_TEXT, offsetof(struct options, node), "name", NULL,
     "The name that the agent will have, as with its own -node. A certificate for another member is then a mistake."},
};

static void keep_warning(void *context, const char *sentence)
{
    struct br_cli *cli = context;
    br_json_string(&cli->json, NULL, sentence);
    if (!cli->is_json)
        br_cli_warn(cli, "%s", sentence);
}

static int validate_files(struct br_cli *cli)
{
    struct br_options options = {.is_strict = true, .node = ((const struct options *)cli->options)->node};
    char why[BR_WHY_MAX] = "out of memory";
    bool is_valid = true;
    BR_ASSERT(cli->word_count > 0);
    for (int i = 0; i < cli->word_count; i++)
        is_valid &= br_values_add(&options.config_paths, cli->words[i]);
    br_json_array(&cli->json, "warnings");
    is_valid = is_valid && br_validate_options(&options, keep_warning, cli, why) == 0;
    br_json_close(&cli->json);
    size_t services = json_object_size(json_object_get(options.files.definitions, "services"));
    size_t checks = json_object_size(json_object_get(options.files.definitions, "checks"));
    br_options_release(&options);
    if (!is_valid)
        return br_cli_error(cli, "%s", why);
    br_cli_line(cli, "The configuration is valid: %zu service%s, %zu check%s", services, services == 1 ? "" : "s",
                checks, checks == 1 ? "" : "s");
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
             "  with a mistake. It opens no port and runs no check. It reads the keyring and\n"
             "  the certificates and tokens if they exist here. Exits with 1 for a mistake.\n",
    .example = "bruit validate agent.json",
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {.min = 1, .too_few = "At least one file or directory must be specified."},
    .completes = "path",
    .run = validate_files,
};
