/* bruit token list: the signed tokens, and those of the agent's file. */
#include "cli/revoke/job.h"
#include "cli/token/uses.h"

#include <stdlib.h>

static const struct br_flag flags[] = {
    {"detailed", BR_FLAG_SWITCH, offsetof(struct options, is_detailed), NULL, NULL,
     "Also show where a token was last used, its CA and its signer. A signer with the ID of the CA is the CA itself."},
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

static void write_token_row(struct br_cli *cli, struct br_reply token, const struct br_token_use *use)
{
    struct bruit_bytes hash = br_reply_text(token, "Hash"), name = br_reply_text(token, "Name");
    const char *id = hash.size == BRUIT_TLS_MARK_SIZE ? BR_MARK_TEXT(hash.data) : "?";
    char date[BR_DATE_SIZE] = "-";
    br_json_object(&cli->json, NULL);
    br_json_string(&cli->json, "id", id);
    br_json_text(&cli->json, "name", name);
    br_json_text(&cli->json, "state", br_reply_text(token, "State"));
    br_json_text(&cli->json, "rights", br_reply_text(token, "Rights"));
    if (use->at != 0)
        br_json_string(&cli->json, "last_used", br_revoke_date(use->at, date));
    if (use->member[0] != 0)
        br_json_string(&cli->json, "last_member", use->member);
    br_columns_add(&cli->table, name.size > 0 ? name : br_bytes_text("-"), "|%s|", id);
    br_columns_add(&cli->table, br_reply_text(token, "State"), "|%s|", date);
    if (((const struct options *)cli->options)->is_detailed)
        br_columns_add(&cli->table, br_bytes_string(use->member[0] != 0 ? use->member : "-"), "|");
    write_signer(cli, token);
    br_json_close(&cli->json);
    br_columns_add(&cli->table, br_reply_text(token, "Rights"), "\n");
}

/* Members get no ID of a file's token without scopes: they could guess a weak one from it, and control this agent. */
static struct br_token_use use_at_agent(struct br_reply token)
{
    struct bruit_bytes hash = br_reply_text(token, "Hash");
    bool may_ask = br_reply_is(token, "State", "signed") || br_reply_bool(token, "Scoped");
    return (struct br_token_use){.hash = may_ask && hash.size == BRUIT_TLS_MARK_SIZE ? hash.data : NULL,
                                 .at = br_reply_uint(token, "Used")};
}

static int write_tokens(struct br_cli *cli, struct br_reply reply)
{
    struct br_replies tokens = br_replies_sort(br_reply_list(reply, "Tokens"), "Name", "Hash");
    struct br_token_use *uses = calloc(tokens.count + 1, sizeof *uses);
    if (uses == NULL)
        return br_cli_error(cli, "out of memory");
    for (size_t i = 0; i < tokens.count; i++)
        uses[i] = use_at_agent(tokens.items[i]);
    bool is_gathered = br_token_uses_gather(cli, uses, tokens.count);
    br_blob_printf(&cli->table.rows, "Name|ID|State|Last used|%sRights\n",
                   ((const struct options *)cli->options)->is_detailed ? "Used at|CA|Signer ID|Signer|" : "");
    br_json_array(&cli->json, "tokens");
    for (size_t i = 0; i < tokens.count && is_gathered; i++)
        write_token_row(cli, tokens.items[i], &uses[i]);
    free(uses);
    return !is_gathered;
}

/* The reply is copied, because the questions to the members follow on the same session. */
static int run_token_list(struct br_cli *cli)
{
    struct br_blob copy = BR_BLOB_EMPTY;
    struct br_decoder decoder = {.lists = NULL};
    struct br_reply reply;
    if (!br_cli_call(cli, "token-list", &reply))
        return 1;
    br_blob_add(&copy, reply.encoded);
    int code = copy.failed ? br_cli_error(cli, "out of memory")
                           : write_tokens(cli, (struct br_reply){.decoder = &decoder, .encoded = br_blob_bytes(&copy)});
    cli->session.decoder.is_invalid |= decoder.is_invalid;
    br_decoder_release(&decoder);
    br_blob_release(&copy);
    return code;
}

const struct br_command br_command_token_list = {
    .name = "token list",
    .synopsis = "Lists the tokens, and when each was last used",
    .usage = "Usage: bruit token list [options]\n\n"
             "  Lists the tokens that an agent knows, with their last use at any live member\n"
             "  since its start; for a file's token without scopes, at this agent. An open\n"
             "  stream counts as a use. The state is signed, file, removed, or untrusted if\n"
             "  the signer's CA has been dropped.\n",
    .example = "bruit token list",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {0, 0, NULL, "This command takes no arguments."},
    .failure = "Error asking the agent",
    .run = run_token_list,
};
