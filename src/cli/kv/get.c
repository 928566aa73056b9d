/* bruit kv get: prints the value of a key from the store of the asked agent. */
#include "cli/kv/entry.h"

#include <unistd.h>

struct options {
    bool all, allows_stale;
};

static const struct br_flag flags[] = {
    {"all", BR_FLAG_SWITCH, offsetof(struct options, all), NULL, NULL,
     "Show all values of the key, the latest first, with their version, times and writers."},
    {"stale", BR_FLAG_SWITCH, offsetof(struct options, allows_stale), NULL, NULL,
     "Print the value even if the agent has had no room for a newer one."},
};

/* Writes the value byte for byte, so that it can go into a file. Only a terminal gets a line break, and escapes. */
static void write_raw_value(struct br_cli *cli, const struct br_kv_entry *entry)
{
    struct bruit_bytes value = entry->value;
    if (entry->count > 1)
        (void)fprintf(stderr, "This is one of %u values that were written at the same time: -all shows them.\n",
                      entry->count);
    br_blob_add(&cli->text, value);
    if (isatty(STDOUT_FILENO) && (value.size == 0 || value.data[value.size - 1] != '\n'))
        br_blob_text(&cli->text, "\n");
}

/* Writes all concurrent values of the key, each with its time and writer. */
static void write_siblings(struct br_cli *cli, struct br_replies entries)
{
    char stamp[BR_KV_STAMP_TEXT_MAX];
    BR_ASSERT(entries.count > 0);
    br_json_array(&cli->json, "entries");
    for (size_t i = 0; i < entries.count; i++) {
        struct br_kv_entry entry = br_kv_entry_decode(entries.items[i]);
        if (i == 0)
            br_cli_line(cli, "version %016" PRIx64 ", %u %s", entry.version, entry.count,
                        entry.count == 1 ? "value" : "values, written at the same time; the first wins");
        br_blob_printf(&cli->text, "%s  %016" PRIx64 ":%" PRIu64 "  ", br_kv_format_stamp(entry.stamp, stamp),
                       entry.actor, entry.counter);
        br_quote(&cli->text, entry.value);
        br_kv_entry_write_lifetime(&cli->text, &entry);
        if (entry.writer.size > 0) {
            br_blob_text(&cli->text, "  written by ");
            br_kv_quote_key(&cli->text, entry.writer);
        }
        br_blob_text(&cli->text, "\n");
        br_json_object(&cli->json, NULL);
        br_kv_entry_write_json(&cli->json, &entry, true);
        br_json_close(&cli->json);
    }
}

static int get_key(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    br_pack_map(&cli->request, NULL, 3);
    br_pack_bool(&cli->request, "All", options->all);
    br_pack_bin(&cli->request, "Key", br_bytes_string(cli->words[0]));
    br_pack_bool(&cli->request, "Stale", options->allows_stale);
    if (!br_cli_call(cli, "kv-get", &reply))
        return cli->session.refusal == BR_RPC_NO_SUCH_KEY ? BR_EXIT_MISSING : 1;
    struct br_replies entries = br_reply_list(reply, "Entries");
    if (entries.count == 0) { /* a missing key is an error of the call */
        reply.decoder->is_invalid = true;
        return br_cli_session_error(cli);
    }
    struct br_kv_entry winner = br_kv_entry_decode(entries.items[0]);
    if (options->all)
        write_siblings(cli, entries);
    else if (cli->is_json)
        br_kv_entry_write_json(&cli->json, &winner, true);
    else
        write_raw_value(cli, &winner);
    return 0;
}

const struct br_command br_command_kv_get = {
    .name = "kv get",
    .synopsis = "Prints the value of a key",
    .usage = "Usage: bruit kv get [options] key\n\n"
             "  Prints the value of a key, byte for byte. If several values were written at\n"
             "  the same time, it prints the latest one, and a note on standard error.\n\n"
             "  It exits with 1 if there is no such key, and with 2 if it cannot tell.\n",
    .example = "bruit kv get app/color",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_MAY_MISS,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 1, "One key must be specified.", "One key must be specified."},
    .completes = "kv-key",
    .failure = "Error reading key",
    .run = get_key,
};
