/* bruit kv stat: prints the state of an agent's store, in the order of the agent's answer. */
#include "cli/command.h"

static int show_store_state(struct br_cli *cli)
{
    struct br_reply reply;
    if (!br_cli_call(cli, "kv-stat", &reply))
        return 1;
    struct br_replies fields = br_reply_pairs(reply, NULL);
    reply.decoder->is_invalid |= fields.count == 0;
    for (size_t i = 0; i < fields.count; i++) {
        struct br_reply field = fields.items[i];
        br_json_key(&cli->json, field.key);
        if (br_reply_type(field, NULL) == BR_MP_INTEGER) {
            br_columns_add(&cli->table, field.key, "|%" PRIu64 "\n", br_reply_uint(field, NULL));
            br_json_uint(&cli->json, NULL, br_reply_uint(field, NULL));
        } else {
            br_columns_add(&cli->table, field.key, "|");
            br_columns_add(&cli->table, br_reply_text(field, NULL), "\n");
            br_json_text(&cli->json, NULL, br_reply_text(field, NULL));
        }
    }
    return 0;
}

const struct br_command br_command_kv_stat = {
    .name = "kv stat",
    .synopsis = "Shows the state of an agent's store",
    .usage = "Usage: bruit kv stat [options]\n\n"
             "  Shows where an agent keeps its store, whether it is equal to the stores of\n"
             "  other members, how large it is, and what anti-entropy has cost. Agents with\n"
             "  the same root have the same keys and values.\n",
    .example = "bruit kv stat",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    .arity = {.too_many = "Too many command line arguments."},
    .failure = "Error reading state",
    .run = show_store_state,
};
