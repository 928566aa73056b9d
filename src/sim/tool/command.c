/* The command line of one command of bruit-sim: its help and its errors; see command.h. */
#include "sim/tool/command.h"

#include <stdarg.h>

int br_tool_fail(const char *command, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)fprintf(stderr, "%s: ", command);
    (void)vfprintf(stderr, format, arguments);
    (void)fputc('\n', stderr);
    va_end(arguments);
    return 1;
}

static void print_help(const struct br_tool_usage *usage, const struct br_flags_syntax *syntax)
{
    struct br_blob flags = BR_BLOB_EMPTY;
    br_flags_describe(syntax, &flags);
    (void)printf("Usage: %s %s\n\n%s\n", usage->command, usage->synopsis, usage->about);
    br_blob_flush(&flags, stdout);
    if (usage->examples != NULL)
        (void)printf("\nExamples\n%s", usage->examples);
}

int br_tool_parse(const struct br_tool_usage *usage, void *target, int argc, char **argv)
{
    struct br_flags_syntax syntax = {usage->flags, usage->flag_count, usage->command, BR_FLAGS_GNU};
    enum br_flags_result result = BR_FLAGS_OK;
    char why[BR_WHY_MAX];
    int rest = 0;
    /* A request for help counts even behind a mistake. */
    for (int i = 0; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (br_word_is_one_of(argv[i], "-h|-help|--help"))
            result = BR_FLAGS_HELP;
    if (result == BR_FLAGS_OK)
        result = br_flags_parse(&syntax, target, argc, argv, &rest, why);
    if (result == BR_FLAGS_OK)
        return rest;
    if (result == BR_FLAGS_HELP) {
        print_help(usage, &syntax);
        return -1;
    }
    (void)br_tool_fail(usage->command, "%s", why);
    return -2;
}
