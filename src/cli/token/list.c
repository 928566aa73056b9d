/* bruit token list: the signed tokens, and those of the agent's file. */
#include "cli/revoke/job.h"

static const struct br_flag flags[] = {
    {"detailed", BR_FLAG_SWITCH, offsetof(struct options, is_detailed), NULL, NULL,
     "Also show each token's CA and signer. A signer with the ID of the CA is the CA itself."},
};

static const char *shown_mark(struct br_reply token, const char *key, char out[BR_MARK_SHOWN + 1])
{
    struct bruit_bytes mark = br_reply_text(token, key);
    return mark.size == BRUIT_TLS_MARK_SIZE ? br_mark_shown(mark.data, out) : "-";
}

static void write_signer(struct br_cli *cli, struct br_reply token)
{
    char buffers[2][BR_MARK_SHOWN + 1];
    const char *authority = shown_mark(token, "Authority", buffers[0]), *key = shown_mark(token, "Signer", buffers[1]);
    struct bruit_bytes name = br_reply_text(token, "SignerName");
    if (key[0] != '-') {
        br_json_string(&cli->json, "authority", authority);
        br_json_string(&cli->json, "signer_id", key);
        br_json_text(&cli->json, "signer", name);
    }
    if (!((const struct options *)cli->options)->is_detailed)
        return;
    br_blob_printf(&cli->table.rows, "%s|%s|", authority, key);
    br_columns_add(&cli->table, name.size > 0 ? name : br_bytes_text("-"), "|");
}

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
    br_columns_add(&cli->table, name.size > 0 ? name : br_bytes_text("-"), "|%s|", id);
    br_columns_add(&cli->table, br_reply_text(token, "State"), "|%s|", date);
    write_signer(cli, token);
    br_json_close(&cli->json);
    br_columns_add(&cli->table, br_reply_text(token, "Rights"), "\n");
}

static int run_token_list(struct br_cli *cli)
{
    struct br_reply reply;
    if (!br_cli_call(cli, "token-list", &reply))
        return 1;
    struct br_replies tokens = br_replies_sort(br_reply_list(reply, "Tokens"), "Name", "Hash");
    br_blob_printf(&cli->table.rows, "Name|ID|State|Last used|%sRights\n",
                   ((const struct options *)cli->options)->is_detailed ? "CA|Signer ID|Signer|" : "");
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
    BR_COMMAND_FLAGS(flags),
    .arity = {0, 0, NULL, "This command takes no arguments."},
    .failure = "Error asking the agent",
    .run = run_token_list,
};
