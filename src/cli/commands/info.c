/* bruit info: what an agent says about itself, as text or as JSON (docs/spec/wire/serf-agent.md section 7.1). */
#include "cli/command.h"

#include "cli/member.h"

/* Writes one map of the agent's statistics, such as "runtime", sorted by key. */
static void write_section(struct br_cli *cli, struct br_reply section)
{
    struct br_replies pairs = br_replies_sort(br_reply_pairs(section, NULL), NULL, NULL);
    br_cli_line(cli, "%.*s:", BR_PRINT_BYTES(section.key));
    br_json_key(&cli->json, section.key);
    br_pairs_write_json(&cli->json, NULL, pairs);
    for (size_t i = 0; i < pairs.count; i++) {
        struct bruit_bytes key = pairs.items[i].key, value = br_reply_text(pairs.items[i], NULL);
        br_blob_printf(&cli->text, "\t%.*s = ", BR_PRINT_BYTES(key));
        br_blob_add(&cli->text, value);
        br_blob_text(&cli->text, "\n");
    }
}

static int show_agent_info(struct br_cli *cli)
{
    struct br_reply stats;
    if (!br_cli_call(cli, "stats", &stats))
        return 1;
    if (!br_word_is_one_of(cli->format, "text|json"))
        return br_cli_error(cli, "Encoding error: Invalid output format \"%s\"", cli->format);
    struct br_replies sections = br_replies_sort(br_reply_pairs(stats, NULL), NULL, NULL);
    for (size_t i = 0; i < sections.count; i++)
        write_section(cli, sections.items[i]);
    return 0;
}

const struct br_command br_command_info = {
    .name = "info",
    .synopsis = "Shows the settings and counters of an agent",
    .usage = "Usage: bruit info [options]\n\n"
             "  Shows the settings, counters and tags of a running agent.\n",
    .example = "bruit info",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CHECKS_FORMAT,
    .failure = "Error querying agent",
    .run = show_agent_info,
};
