/*
 * bruit man: prints the manual page, made from the usage texts and flag tables of all commands. It is not in the list
 * of commands; the build runs it, and packages install its output.
 *
 * From a usage text it takes the part before "Options:": the first line, the synopsis, and paragraphs indented by two
 * blanks. Lines with more indentation are examples and remain unchanged.
 */
#include "cli/command.h"

static const char page_head[] =
    ".\\\" Made by \"bruit man\" from the tables of the commands; do not edit.\n"
    ".nr HY 0\n" /* no hyphenation: people copy names of events and flags */
    ".TH BRUIT 1 \"\" \"bruit " BRUIT_VERSION "\" \"User Commands\"\n"
    ".nh\n"
    ".SH NAME\n"
    "bruit \\- cluster membership, failure detection, events, queries and shared state by gossip\n"
    ".SH SYNOPSIS\n"
    ".B bruit\n"
    ".RB [ \\-\\-version ]\n"
    ".RB [ \\-\\-help ]\n"
    ".I command\n"
    ".RI [ arguments ]\n"
    ".SH DESCRIPTION\n"
    "\\fBbruit agent\\fR runs one member of a cluster. The members know each other, detect failures, send events and\n"
    "queries, and share keys and values, without a central server. The other commands talk to a running agent. They\n"
    "also work with agents of Serf, and commands of Serf with agents of bruit: flags, configuration files, output and\n"
    "exit codes are the same.\n"
    ".PP\n"
    "Flags have one dash or two, and their value follows \\(lq=\\(rq or is the next word. Write them before all other\n"
    "words of a command.\n"
    ".PP\n"
    "With \\fB\\-format=json\\fR a command prints one JSON object (\\fBmonitor\\fR one a line). If it fails, the\n"
    "object has a text \\(lqerror\\(rq, and the exit code is 1.\n"
    ".SH COMMANDS\n";

static const char page_tail[] =
    ".SH ENVIRONMENT\n"
    ".TP\n"
    ".BR SERF_RPC_ADDR \", \" BRUIT_RPC_ADDR\n"
    "The agent's address, if \\fB\\-rpc\\-addr\\fR is not given.\n"
    ".TP\n"
    ".B SERF_RPC_AUTH\n"
    "The agent's token, if \\fB\\-rpc\\-auth\\fR is not given.\n"
    ".TP\n"
    ".B BRUIT_TOKEN_FILE\n"
    "A file with the token, if no flag gives one. Without any token, commands try those of\n"
    BR_LOCAL_TOKEN_FILE " on an agent on loopback.\n"
    ".SH EXIT STATUS\n"
    ".TP\n"
    ".B 0\n"
    "Success.\n"
    ".TP\n"
    ".B 1\n"
    "Failure. A sentence on standard output says why; with \\fBkv\\fR, \\fBagg\\fR, \\fBowner\\fR, \\fBwhy\\fR\n"
    "and \\fBheartbeat\\fR, and after a wrong flag, on standard error.\n"
    ".TP\n"
    ".B 2\n"
    "\\fBdoctor\\fR found a fault.\n"
    ".TP\n"
    ".B 127\n"
    "There is no such command.\n"
    ".SH EXAMPLES\n"
    "Three members on one machine, and an event when they have found each other. The first \\fBwait\\fR is needed\n"
    "because an agent exits if nobody answers at its \\fB\\-join\\fR address:\n"
    ".PP\n"
    ".nf\n"
    "bruit agent \\-node=a \\-bind=127.0.0.1:7946 &\n"
    "bruit wait \\-members=1\n"
    "bruit agent \\-node=b \\-bind=127.0.0.1:7947 \\-rpc\\-addr=127.0.0.1:7374 \\-join=127.0.0.1:7946 &\n"
    "bruit agent \\-node=c \\-bind=127.0.0.1:7948 \\-rpc\\-addr=127.0.0.1:7375 \\-join=127.0.0.1:7946 &\n"
    "bruit wait \\-members=3 \\-converged && bruit event deploy v2\n"
    ".fi\n";

/* Writes `markup` and then one line of `text`, escaped so that dashes can be searched for and no dot is a request. */
static void write_roff(struct br_blob *out, const char *markup, const char *text)
{
    br_blob_printf(out, "%s%s", markup, *text == '.' || *text == '\'' ? "\\&" : "");
    for (; *text != 0 && *text != '\n'; text++) {
        if (*text == '-' || *text == '\\')
            br_blob_text(out, *text == '-' ? "\\-" : "\\e");
        else
            br_blob_add(out, br_bytes(text, 1));
    }
}

static bool begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* Converts the help text between the first line and the flags. */
static void write_paragraphs(struct br_blob *out, const char *text)
{
    bool is_example = false, is_first = true, was_empty = true;
    while (*text != 0 && !begins_with(text, "Options:")) {
        size_t size = strcspn(text, "\n"), indent = strspn(text, " ");
        bool is_deep = indent > 2 && indent < size;
        if (size == 0) {
            was_empty = true;
        } else {
            if (is_deep != is_example)
                br_blob_text(out, is_deep ? ".PP\n.nf\n" : ".fi\n");
            if (was_empty && !is_first && !is_deep)
                br_blob_text(out, ".PP\n");
            write_roff(out, "", text + (is_deep ? 2 : indent));
            br_blob_text(out, "\n");
            is_example = is_deep;
            is_first = was_empty = false;
        }
        text += size + (text[size] == '\n');
    }
    if (is_example)
        br_blob_text(out, ".fi\n");
}

static void write_command_section(struct br_blob *out, const struct br_command *command)
{
    struct br_flag flags[BR_COMMAND_FLAGS_MAX];
    struct br_blob help = BR_BLOB_EMPTY;
    br_command_help(command, &help);
    const char *text = br_blob_string(&help);
    BR_ASSERT(help.failed || begins_with(text, "Usage: "));
    write_roff(out, ".SS \"", help.failed ? "" : text + strlen("Usage: "));
    br_blob_text(out, "\"\n");
    write_paragraphs(out, text + strcspn(text, "\n"));
    br_blob_release(&help);
    for (size_t i = 0, count = br_command_flags(command, flags); i < count; i++) {
        write_roff(out, ".TP\n\\fB\\-", flags[i].name);
        if (flags[i].argument != NULL)
            write_roff(out, "\\fR=\\fI", flags[i].argument);
        write_roff(out, "\\fR\n", flags[i].help);
        br_blob_text(out, "\n");
    }
}

static int write_manual_page(struct br_cli *cli)
{
    br_blob_text(&cli->text, page_head);
    for (size_t i = 0; i < br_command_count; i++)
        if (br_commands[i]->synopsis != NULL)
            write_command_section(&cli->text, br_commands[i]);
    br_blob_text(&cli->text, page_tail);
    return 0;
}

const struct br_command br_command_man = {
    .name = "man",
    .usage = "Usage: bruit man\n\n"
             "  Prints the manual page of bruit, for man(1).\n",
    .run = write_manual_page,
};
