/* bruit token hash: prints a line for an agent's token file that does not reveal its token. */
#include "cli/command.h"

#include <unistd.h>

#define EXAMPLE "bruit token hash write name=shop key:shop/ < shop.token"

/* The agent's own parser judges the line, so that a mistake shows now and not at the next reload. */
static int print_hashed_line(struct br_cli *cli, const struct br_sha256 *hash)
{
    char why[BR_WHY_MAX];
    struct br_blob line = BR_BLOB_EMPTY;
    struct br_tokens parsed = {.count = 0};
    int code = 0;
    br_blob_printf(&line, "%s-hash %s", cli->words[0], BR_SHA256_TEXT(hash->bytes));
    for (int i = 1; i < cli->word_count; i++)
        br_blob_printf(&line, " %s", cli->words[i]);
    if (line.failed || br_tokens_parse(&parsed, br_blob_bytes(&line), true, why) != 0) {
        code = br_cli_error(cli, "Error: an agent would refuse this: %s", line.failed ? "out of memory" : why);
    } else {
        br_cli_line(cli, "%s", br_blob_string(&line));
        br_json_string(&cli->json, "line", br_blob_string(&line));
    }
    br_tokens_release(&parsed);
    br_blob_release(&line);
    return code;
}

static int run_token_hash(struct br_cli *cli)
{
    char why[BR_WHY_MAX], input[4096];
    struct br_tokens given = {.count = 0};
    if (cli->word_count == 0 || !br_word_is_one_of(cli->words[0], "read|write"))
        return br_cli_error(cli, "Error: begin with read or write, and give the token on stdin: " EXAMPLE);
    for (int i = 1; i < cli->word_count; i++) /* an unset variable of a script must not grant everything */
        if (cli->words[i][0] == 0 || cli->words[i][0] == '#' || strpbrk(cli->words[i], " \t\r\n") != NULL)
            return br_cli_error(cli, "Error: argument %d must be one scope or name, as in: " EXAMPLE, i + 1);
    if (isatty(STDIN_FILENO))
        (void)fputs("Paste the token, then press Enter and Ctrl-D.\n", stderr);
    size_t size = fread(input, 1, sizeof input, stdin);
    bool is_token = size < sizeof input && br_tokens_parse(&given, br_bytes(input, size), false, why) == 0 &&
                    given.count == 1 && given.items->grants->is_bare;
    if (is_token && br_secret_is_placeholder(given.items->secret)) /* an agent cannot tell that from the hash */
        br_cli_warn(cli, "this token looks like a placeholder: \"bruit keygen\" makes a good one");
    int code = is_token ? print_hashed_line(cli, &given.items->hash)
                        : br_cli_error(cli, "Error: stdin must hold one token alone, as \"bruit keygen\" prints it");
    br_tokens_release(&given);
    return code;
}

const struct br_command br_command_token = {
    .name = "token",
    .synopsis = "Manages the tokens of clients",
    .usage = "Usage: bruit token <command> [options] [arguments]\n\n"
             "  Manages the tokens that an agent asks of its clients.\n",
    .completes = "add|hash|list|remove|sign",
};

const struct br_command br_command_token_hash = {
    .name = "token hash",
    .synopsis = "Prints a line for a token file, with the token's hash",
    .usage = "Usage: bruit token hash [options] read|write [name=NAME] [scope...]\n\n"
             "  Reads a token from stdin, and prints a line for an agent's token file.\n"
             "  The line has only the token's SHA-256, which admits nobody. Use a random\n"
             "  token, as from \"bruit keygen\": a password can be guessed from its hash.\n",
    .example = EXAMPLE,
    .traits = BR_COMMAND_FORMAT | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS,
    .arity = BR_ANY_WORDS,
    .completes = "read|write",
    .run = run_token_hash,
};
