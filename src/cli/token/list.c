/* bruit token list: the signed tokens, and those of the agent's file. */
#include "cli/revoke/job.h"

static void write_token_row(struct br_cli *cli, struct br_reply token)
{
    struct bruit_bytes hash = br_reply_text(token, "Hash"), name = br_reply_text(token, "Name");
    const char *id = hash.size == BRUIT_TLS_MARK_SIZE ? BR_MARK_TEXT(hash.data) : "?";
    char date[BR_DATE_SIZE] = "-";
    br_json_object(&cli->json, NULL);
    br_json_string(&cli->json, "id", id);
    br_json_text(&cli->json, "name", name);
    br_json_text(&cli->json, "state", br_reply_text(token, "State"));
    br_json_text(&cli->json, "rights", br_reply_text(token, "Rights"));
    if (br_reply_uint(token, "Used") != 0)
        br_json_string(&cli->json, "last_used", br_revoke_date(br_reply_uint(token, "Used"), date));
    br_json_close(&cli->json);
    br_columns_add(&cli->table, name.size > 0 ? name : br_bytes_text("-"), "|%s|", id);
    br_columns_add(&cli->table, br_reply_text(token, "State"), "|%s|", date);
    br_columns_add(&cli->table, br_reply_text(token, "Rights"), "\n");
}

static int run_token_list(struct br_cli *cli)
{
    struct br_reply reply;
    if (!br_cli_call(cli, "token-list", &reply))
        return 1;
    struct br_replies tokens = br_replies_sort(br_reply_list(reply, "Tokens"), "Name", "Hash");
    br_blob_text(&cli->table.rows, "Name|ID|State|Last used|Rights\n");
    br_json_array(&cli->json, "tokens");
    for (size_t i = 0; i < tokens.count; i++)
        write_token_row(cli, tokens.items[i]);
    return 0;
}

const struct br_command br_command_token_list = {
    .name = "token list",
    .synopsis = "Lists the tokens, and when each was last used",
    .usage = "Usage: bruit token list [options]\n\n"
             "  Lists the tokens that an agent knows, with their last use at this agent\n"
             "  since its start. An open stream counts as a use. The state is signed,\n"
             "  file, removed, or untrusted if the signer's CA has been dropped.\n",
    .example = "bruit token list",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    .arity = {0, 0, NULL, "This command takes no arguments."},
    .failure = "Error asking the agent",
    .run = run_token_list,
};
