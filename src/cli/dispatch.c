/* The list of all commands, and the choice of one by the command line (docs/spec/wire/serf-agent.md section 1). */
#include "cli/command.h"

#include "agent/agent.h"

#define EXIT_NO_SUCH_COMMAND 127

const struct br_command *const br_commands[] = {
#define COMMAND(name) &br_command_##name,
#include "cli/commands.def"
#undef COMMAND
};
const size_t br_command_count = sizeof br_commands / sizeof br_commands[0];

bool br_command_is_group(const struct br_command *command)
{
    return command->run == NULL && command->run_unparsed == NULL;
}

const char *br_command_name_in(const struct br_command *command, const struct br_command *group)
{
    if (group == NULL)
        return strchr(command->name, ' ') == NULL ? command->name : NULL;
    size_t size = strlen(group->name);
    bool is_inside = strncmp(command->name, group->name, size) == 0 && command->name[size] == ' ';
    return is_inside ? command->name + size + 1 : NULL;
}

void br_command_list(const struct br_command *group, struct br_blob *out)
{
    int width = group == &br_command_service || group == &br_command_topic ? 19 : 15;
    BR_ASSERT(group == NULL || br_command_is_group(group));
    for (size_t i = 0; i < br_command_count; i++)
        if (br_commands[i]->synopsis != NULL && br_command_name_in(br_commands[i], group) != NULL)
            br_blob_printf(out, "    %-*s %s\n", width, br_commands[i]->name, br_commands[i]->synopsis);
}

/* Prints the help of a command, or with NULL that of the program. */
static void print_help(const struct br_command *command, FILE *file)
{
    struct br_blob help = BR_BLOB_EMPTY;
    if (command != NULL) {
        br_command_print_help(command, file);
        return;
    }
    br_blob_text(&help, "Usage: bruit [--version] [--help] <command> [<args>]\n\nAvailable commands are:\n");
    br_command_list(NULL, &help);
    br_blob_text(&help, "\n\"bruit <command> -help\" explains a command.\n");
    br_spell(&help);
    br_blob_flush(&help, file);
}

/* Returns the command of the group with this name, or with `is_exact` false the nearest one; NULL if there is none. */
static const struct br_command *find_command(const struct br_command *group, const char *word, bool is_exact)
{
    const struct br_command *found = NULL;
    unsigned best = is_exact ? 1 : br_word_reach(word);
    for (size_t i = 0; i < br_command_count; i++) {
        const char *name = br_command_name_in(br_commands[i], group);
        if (name != NULL && br_word_is_nearer(word, name, &best))
            found = br_commands[i];
    }
    return found;
}

/* Returns the command that other programs call `word`, or NULL. */
static const struct br_command *find_synonym(const struct br_command *group, const char *word)
{
    static const struct {
        const char *words;
        const struct br_command *command;
    } synonyms[] = {
        {"start|run|serve|server|daemon", &br_command_agent},
        {"quit|exit|stop|shutdown", &br_command_leave},
        {"ls|list|nodes|peers", &br_command_members},
        {"status|stats", &br_command_info},
        {"log|logs|tail", &br_command_monitor},
        {"check|health", &br_command_doctor},
        {"ping", &br_command_reachability},
        {"rm|remove|kick", &br_command_force_leave},
        {"keyring", &br_command_keys},
        {"ls|keys", &br_command_kv_list},
        {"del|delete|rm|remove|unset", &br_command_kv_delete},
        {"set|put|write|add", &br_command_kv_put},
        {"get|read|cat|show", &br_command_kv_get},
        {"info|status", &br_command_kv_stat},
        {"watch|tail|monitor", &br_command_kv_watch},
    };
    for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++)
        if (br_word_is_one_of(word, synonyms[i].words) &&
            (group == NULL || br_command_name_in(synonyms[i].command, group) != NULL))
            return synonyms[i].command;
    return NULL;
}

/* Says that the group has no command `word`, and suggests one. */
static void print_unknown_command(const struct br_command *group, const char *word)
{
    const struct br_command *meant = find_synonym(group, word);
    bool is_backup = group == &br_command_kv && br_word_is_one_of(word, "export|import");
    if (meant == NULL)
        meant = find_command(group, word, false);
    (void)fprintf(stderr, "bruit: there is no command '%s%s%s'", group == NULL ? "" : group->name,
                  group == NULL ? "" : " ", word);
    if (is_backup)
        (void)fprintf(stderr, ": did you mean 'consul kv %s'?\n\n", word);
    else if (meant != NULL)
        (void)fprintf(stderr, ": did you mean '%s'?\n\n", meant->name);
    else
        (void)fputs(".\n\n", stderr);
}

/* Whether one of the spellings of a flag stands before any "--". */
static bool has_flag(int argc, char **argv, const char *spellings)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (br_word_is_one_of(argv[i], spellings))
            return true;
    return false;
}

/* Handles -version and -help, which may also follow a command, or runs the named command. Returns the exit code. */
static int dispatch_command(int argc, char **argv)
{
    const struct br_command *command = NULL;
    int at = 1;
    while (at < argc && argv[at][0] == '-')
        at++;
    bool has_early_flags = at > 1, wants_help = false;
    for (; at < argc && (command == NULL || br_command_is_group(command)); at++) {
        const struct br_command *next = find_command(command, argv[at], true);
        if (next != NULL)
            command = next;
        else if (strcmp(argv[at], "help") == 0)
            wants_help = true;
        else
            break;
    }
    /* For a data command, "-v" may be a value. bruit-sim has its own help and version. */
    bool owns_words = command != NULL && (command->traits & BR_COMMAND_DATA || command == &br_command_sim);
    /* Beside other words, -v would print the version in place of the command's work, and succeed. */
    if (has_flag(owns_words || (command != NULL && argc > at + 1) ? at : argc, argv, "-v|-version|--version"))
        return br_command_run(&br_command_version, 0, argv + argc);
    wants_help |= has_flag(owns_words ? at : argc, argv, "-h|-help|--help");
    if (wants_help && (command != NULL || at == argc)) {
        print_help(command, stdout);
        return 0;
    }
    if (command != NULL && has_early_flags) {
        br_spell_print(stderr, "Invalid flags before the subcommand: write them behind \"bruit %s\".\n", command->name);
        return 1;
    }
    if (command != NULL && !br_command_is_group(command))
        return br_command_run(command, argc - at, argv + at);
    if (at < argc)
        print_unknown_command(command, argv[at]);
    print_help(command, stderr);
    return EXIT_NO_SUCH_COMMAND;
}

static bool names_consul(const char *path)
{
    const char *slash = strrchr(path, '/');
    return strcmp(slash == NULL ? path : slash + 1, "consul") == 0;
}

bool br_command_exists(const char *word)
{
    return strcmp(word, "help") == 0 || find_command(NULL, word, true) != NULL;
}

bool br_subcommand_exists(const char *group, const char *word)
{
    const struct br_command *found = find_command(NULL, group, true);
    return found != NULL && find_command(found, word, true) != NULL;
}

/*
 * Runs the words after the program's name `consul`. As the entrypoint of a container, it gets what Compose files give
 * Consul's images: a command that names the program again, or only the flags of an agent.
 */
static int dispatch_as_consul(int argc, char **argv)
{
    br_spell_as_consul(br_command_exists);
    if (argc > 0 && strcmp(argv[0], "bruit") == 0)
        return dispatch_command(argc, argv);
    if (argc > 0 && argv[0][0] != '-' && names_consul(argv[0]))
        return br_command_run(&br_command_consul, argc - 1, argv + 1);
    if (argc > 0 && argv[0][0] == '-' && strstr(argv[0], "-autocomplete-") == NULL &&
        !br_word_is_one_of(argv[0], "-h|-help|--help|-v|-version|--version"))
        return br_agent_consul_main(argc, argv);
    return br_command_run(&br_command_consul, argc, argv);
}

int br_cli_main(int argc, char **argv)
{
    br_end_at_signals_as_pid_1();
    int code =
        argc > 0 && names_consul(argv[0]) ? dispatch_as_consul(argc - 1, argv + 1) : dispatch_command(argc, argv);
    BR_ASSERT(code >= 0);
    /* Unlike Serf, we do not report success when a full disk has cut the output. */
    if (fflush(stdout) == 0 && ferror(stdout) == 0)
        return code;
    (void)fprintf(stderr, "bruit: not all of the output could be written: is the disk full?\n");
    return code == 0 ? 1 : code;
}
