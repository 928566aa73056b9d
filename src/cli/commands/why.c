/*
 * bruit why: prints what an agent heard about a member: accusations, confirmations and refutations, with their
 * sources.
 *
 * Each agent reports only what it saw itself. Others may have seen something else.
 */
#include "cli/command.h"

#include "text/date.h"

/* Writes one recorded line. Its time is local, so that people can compare it with the agent's log. */
static void write_history_line(struct br_cli *cli, struct br_reply line)
{
    struct bruit_bytes text = br_reply_text(line, "Text");
    uint64_t time_ms = br_reply_uint(line, "Time");
    const char *date = BR_LOCAL_TEXT("%Y/%m/%d %H:%M:%S", time_ms / 1000);
    br_cli_line(cli, "%s.%03u  %.*s", date, (unsigned)(time_ms % 1000), BR_PRINT_BYTES(text));
    br_json_object(&cli->json, NULL);
    br_json_uint(&cli->json, "time_ms", time_ms);
    br_json_text(&cli->json, "about", br_reply_text(line, "About"));
    br_json_text(&cli->json, "text", text);
    br_json_close(&cli->json);
}

static void write_status(struct br_cli *cli, const char *name, struct br_reply reply)
{
    struct bruit_bytes status = br_reply_text(reply, "Status");
    struct br_replies failures = br_reply_optional_list(reply, "Failures");
    br_cli_line(cli, "%s is %.*s%s.", name, BR_PRINT_BYTES(status), status.size == 0 ? "not a member any more" : "");
    br_json_string(&cli->json, "name", name);
    br_json_text(&cli->json, "status", status);
    if (br_reply_bool(reply, "Revoked")) {
        br_cli_line(cli, "Cause: it has been revoked. `bruit revoke -list` shows the revocations.");
        br_json_bool(&cli->json, "revoked", true);
        return;
    }
    if (failures.count == 0 || br_reply_is(failures.items[0], "Cause", ""))
        return;
    struct bruit_bytes cause = br_reply_text(failures.items[0], "Cause");
    struct bruit_bytes evidence = br_reply_text(failures.items[0], "Evidence");
    br_cli_line(cli, "Cause: %.*s. Evidence: %.*s.", BR_PRINT_BYTES(cause), BR_PRINT_BYTES(evidence));
    br_json_text(&cli->json, "cause", cause);
    br_json_text(&cli->json, "evidence", evidence);
}

static int show_member_history(struct br_cli *cli)
{
    const char *name = cli->word_count == 1 ? cli->words[0] : "";
    struct br_reply reply;
    if (cli->word_count == 1 && name[0] == 0)
        return br_cli_usage_error(cli, "The node's name is empty. Leave it out to see all members.");
    br_pack_map(&cli->request, NULL, 2);
    br_pack_bool(&cli->request, "Earlier", true);
    br_pack_string(&cli->request, "Name", name);
    if (!br_cli_call(cli, "why", &reply))
        return 1;
    struct br_replies lines = br_reply_list(reply, "Lines");
    struct bruit_bytes status = br_reply_text(reply, "Status");
    uint64_t forgotten = br_reply_uint(reply, "Forgotten");
    if (name[0] != 0) {
        if (status.size == 0 && lines.count == 0 && !br_reply_bool(reply, "Revoked"))
            return br_cli_error(cli, "The agent knows of no member \"%s\": `bruit members` lists them", name);
        write_status(cli, name, reply);
    }
    br_json_array(&cli->json, "lines");
    for (size_t i = 0; i < lines.count; i++)
        write_history_line(cli, lines.items[i]);
    br_json_close(&cli->json);
    br_json_uint(&cli->json, "forgotten", forgotten);
    if (forgotten > 0)
        br_cli_line(cli, "There were older lines. `bruit history` reaches further back.");
    return 0;
}

const struct br_command br_command_why = {
    .name = "why",
    .synopsis = "Shows who reported a member as failed, and what it answered",
    .usage = "Usage: bruit why [options] [node]\n\n"
             "  Shows why a member is alive, suspect, failed or left: what the agent heard\n"
             "  about it, when, and from whom. Without a name it shows this for all members.\n"
             "  Other agents may have heard something else; ask them with -rpc-addr. Needs\n"
             "  a bruit agent.\n",
    .example = "bruit why web-2",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_ADVISES,
    .arity = {.max = 1, .too_many = "Too many command line arguments. Only one node may be named."},
    .completes = "member",
    .failure = "Error asking why",
    .run = show_member_history,
};
