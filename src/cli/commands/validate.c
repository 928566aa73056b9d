/* bruit validate: makes the checks of an agent's start on its files or flags, without opening a port or a store. */
#include "cli/command.h"

#include "agent/syntax/json.h"
#include "cli/validation.h"

#include <stdlib.h>

struct options {
    const char *node;
    bool start;
};

static const struct br_flag flags[] = {
    {"node", BR_FLAG_TEXT, offsetof(struct options, node), "name", NULL,
     "The name that the agent will have, as with its own -node. A certificate for another member is then a mistake."},
    {"start", BR_FLAG_SWITCH, offsetof(struct options, start), NULL, NULL,
     "Rehearse the start also if it has no flag of the agent, or only -node."},
};

static void keep_warning(void *context, const char *sentence)
{
    struct br_cli *cli = context;
    br_json_string(&cli->json, NULL, sentence);
    if (!cli->is_json)
        br_cli_warn(cli, "%s", sentence);
}

/* Appends the agent's command line. In a rehearsal the words are no paths, because the agent would refuse them. */
static bool spell_start(const struct br_cli *cli, bool are_paths, struct br_values *out)
{
    const struct options *given = cli->options;
    bool is_good = given->node == NULL || (br_values_add(out, "-node") && br_values_add(out, given->node));
    for (size_t i = 0; i < cli->agent_flags.count; i++)
        is_good &= br_values_add(out, cli->agent_flags.items[i]);
    for (int i = 0; i < cli->word_count; i++)
        is_good &= (!are_paths || br_values_add(out, "-config-file")) && br_values_add(out, cli->words[i]);
    return is_good;
}

static int validate_files(struct br_cli *cli)
{
    const struct options *given = cli->options;
    struct br_rehearsal rehearsal = {.is_here = given->start || cli->agent_flags.count > 0};
    struct br_flag agent_flags[BR_OPTIONS_MAX];
    struct br_flags_syntax syntax = {agent_flags, br_options_flags(agent_flags, BR_OPTIONS_MAX), "", BR_FLAGS_GO};
    struct br_options options = {.node = NULL};
    struct br_values words = {.items = NULL};
    char why[BR_WHY_MAX] = "out of memory";
    if (!rehearsal.is_here && cli->word_count == 0)
        return br_cli_usage_error(cli, "At least one file or directory must be specified.");
    /* The value of such a flag may be a secret, so no error may quote it. */
    if (!rehearsal.is_here && br_flags_find_late(&syntax, cli->word_count, cli->words, why))
        return br_cli_error(cli, "%.*s follows a path: give only flags, and name each path with -config-file",
                            (int)strcspn(why, "= "), why);
    bool is_valid = spell_start(cli, !rehearsal.is_here, &words) &&
                    br_options_parse(&options, (int)words.count, (char **)words.items, why) == BR_FLAGS_OK;
    options.is_strict = !rehearsal.is_here;
    options.rehearsal = &rehearsal;
    br_json_array(&cli->json, "warnings");
    is_valid = is_valid && br_validate_options(&options, keep_warning, cli, why) == 0;
    br_json_close(&cli->json);
    size_t services = json_object_size(json_object_get(options.files.definitions, "services"));
    size_t checks = json_object_size(json_object_get(options.files.definitions, "checks"));
    br_options_release(&options);
    free(words.items);
    if (!is_valid)
        (void)br_cli_error(cli, "%s", rehearsal.refusals.size > 0 ? br_blob_string(&rehearsal.refusals) : why);
    br_blob_release(&rehearsal.refusals);
    if (!is_valid)
        return 1;
    br_cli_line(cli, "The configuration is valid: %zu service%s, %zu check%s", services, services == 1 ? "" : "s",
                checks, checks == 1 ? "" : "s");
    br_json_bool(&cli->json, "valid", true);
    br_json_uint(&cli->json, "services", services);
    br_json_uint(&cli->json, "checks", checks);
    return 0;
}

const struct br_command br_command_validate = {
    .name = "validate",
    .synopsis = "Checks files or flags without starting an agent",
    .usage = "Usage: bruit validate [options] path...\n"
             "       bruit validate [options] AGENT-FLAGS\n\n"
             "  Reads files and directories as -config-file does, and names the mistakes.\n"
             "  They may be meant for another host, so it reads the keyring and the\n"
             "  certificates and tokens only if they exist here. Exits with 1 for a mistake.\n\n"
             "  With flags of \"bruit agent\", it rehearses that start on this host, as this\n"
             "  user and with these variables: a missing file, a public address or the data\n"
             "  directory may then be a mistake too. An agent may run meanwhile. It opens no\n"
             "  port, runs no check, changes nothing, and does not read the stored state.\n",
    .example = "bruit validate agent.json",
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA | BR_COMMAND_AGENT_FLAGS,
    BR_COMMAND_FLAGS(flags),
    .arity = BR_ANY_WORDS,
    .completes = "path",
    .run = validate_files,
};
