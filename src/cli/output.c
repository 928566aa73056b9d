/* Prints the result or the error of a command, as text or as JSON; see command.h. */
#include "cli/command.h"

#include "cli/print.h"

static void clear_result(struct br_cli *cli)
{
    br_blob_release(&cli->text);
    br_blob_release(&cli->table.rows);
    br_blob_release(&cli->json.out);
    cli->json = (struct br_json){.layout = cli->json.layout};
    br_json_object(&cli->json, NULL);
}

static void print_json(struct br_json *json)
{
    br_json_close_all(json);
    br_blob_text(&json->out, "\n");
    br_print_blob(&json->out, stdout);
}

void br_cli_line(struct br_cli *cli, const char *format, ...)
{
    BR_BLOB_FORMAT(&cli->text, format);
    br_blob_text(&cli->text, "\n");
}

void br_cli_print_progress(struct br_cli *cli)
{
    if (cli->command->traits & BR_COMMAND_ADVISES)
        br_spell(&cli->text);
    if (!cli->is_json && !cli->session.decoder.is_invalid && !cli->text.failed)
        br_print_blob(&cli->text, stdout);
    (void)fflush(stdout);
}

bool br_cli_print_result(struct br_cli *cli)
{
    BR_ASSERT(cli->json.depth > 0);
    bool has_json = cli->json.depth > 1 || cli->json.position != BR_JSON_AT_START;
    br_columns_format(&cli->table, &cli->text);
    if (cli->command->traits & BR_COMMAND_ADVISES)
        br_spell(&cli->json.out);
    if (br_session_check_replies(&cli->session) != 0 || cli->text.failed || cli->json.out.failed) {
        (void)br_cli_error(cli, "out of memory"); /* or the invalid reply, which takes precedence */
        return false;
    }
    if (cli->is_json && has_json)
        print_json(&cli->json);
    br_cli_print_progress(cli);
    clear_result(cli);
    return ferror(stdout) == 0;
}

void br_cli_warn(const struct br_cli *cli, const char *format, ...)
{
    struct br_blob message = BR_BLOB_EMPTY, plain = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&message, format);
    br_quote_plain(&plain, br_blob_bytes(&message));
    br_spell_print(stderr, "bruit %s: %s\n", cli->command->name, br_blob_string(&plain));
    br_blob_release(&message);
    br_blob_release(&plain);
}

/* After an invalid reply, that is the error: the caller's conclusion rests on values that were read as zero. */
int br_cli_error(struct br_cli *cli, const char *format, ...)
{
    struct br_blob message = BR_BLOB_EMPTY;
    if (br_session_check_replies(&cli->session) != 0)
        br_blob_printf(&message, "%s: %s", cli->failure, cli->session.why);
    else
        BR_SPELL_FORMAT(&message, format);
    br_session_close(&cli->session);
    clear_result(cli);
    if (cli->is_json) {
        struct br_json json = {.layout = BR_JSON_COMPACT};
        while (message.size > 0 && message.data[message.size - 1] == '\n') /* some errors of Serf end in empty lines */
            message.size--;
        br_json_object(&json, NULL);
        br_json_text(&json, "error", br_blob_bytes(&message));
        print_json(&json);
    } else {
        FILE *file = cli->command->traits & BR_COMMAND_DATA ? stderr : stdout;
        br_print_bytes(file, br_bytes_string(br_blob_string(&message)));
        (void)fputc('\n', file);
    }
    br_blob_release(&message);
    return 1;
}

int br_cli_session_error(struct br_cli *cli)
{
    BR_ASSERT(cli->failure != NULL);
    /* The agent answers in Consul's words, which omit the usual cause. */
    bool is_elsewhere = cli->session.refusal == BR_RPC_UNKNOWN_SERVICE || cli->session.refusal == BR_RPC_UNKNOWN_CHECK;
    return br_cli_error(cli, "%s: %s%s", cli->failure, cli->session.why,
                        is_elsewhere ? " Run this on the host where it is registered." : "");
}

/* Serf's commands add their whole help to the message, data commands only its first paragraph, and JSON nothing. */
int br_cli_usage_error(struct br_cli *cli, const char *message)
{
    const char *usage = cli->command->usage, *paragraph_end = strstr(usage, "\n\n");
    bool is_data = cli->command->traits & BR_COMMAND_DATA;
    struct br_blob text = BR_BLOB_EMPTY;
    BR_ASSERT(paragraph_end != NULL);
    br_blob_text(&text, message);
    if (cli->is_json) {
        br_blob_add(&text, br_bytes(usage, text.size > 0 ? 0 : strcspn(usage, "\n")));
    } else if (is_data) {
        br_blob_printf(&text, "\n\n%.*s\n\n\"bruit %s -help\" tells more.", (int)(paragraph_end - usage), usage,
                       cli->command->name);
    } else {
        br_blob_text(&text, text.size > 0 ? "\n\n" : "");
        br_command_help(cli->command, &text);
        text.size -= text.size > 0; /* br_cli_error() adds the last newline */
    }
    br_spell(&text);
    (void)br_cli_error(cli, "%s", br_blob_string(&text));
    br_blob_release(&text);
    return 1;
}
