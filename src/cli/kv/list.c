/* bruit kv list: prints the keys in the store of the asked agent, which sends them in pages. */
#include "cli/kv/entry.h"
#include "codec/kv.h"

struct options {
    bool values;
};

static const struct br_flag flags[] = {
    {"values", BR_FLAG_SWITCH, offsetof(struct options, values), NULL, NULL, "Also show the values."},
};

static void write_listed_entry(struct br_cli *cli, const struct br_kv_entry *entry, bool has_value)
{
    if (cli->is_json) {
        br_json_object(&cli->json, NULL);
        br_kv_entry_write_json(&cli->json, entry, has_value);
        br_json_close(&cli->json);
        return;
    }
    br_kv_quote_key(&cli->text, entry->key);
    if (has_value) {
        br_kv_entry_write_value(&cli->text, entry);
        br_kv_entry_write_lifetime(&cli->text, entry);
    }
    br_blob_text(&cli->text, "\n");
}

static int list_keys(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_kv_entry last = {.count = 0}; /* borrowed from the previous page until the next call */
    struct bruit_bytes prefix = br_bytes_string(cli->word_count > 0 ? cli->words[0] : "");
    br_json_array(&cli->json, "entries");
    for (;;) {
        struct br_reply page;
        br_pack_map(&cli->request, NULL, 3);
        br_pack_bin(&cli->request, "After", last.key);
        br_pack_bin(&cli->request, "Prefix", prefix);
        br_pack_bool(&cli->request, "Values", options->values);
        if (!br_cli_call(cli, "kv-list", &page))
            return 1;
        struct br_replies entries = br_reply_list(page, "Entries");
        for (size_t i = 0; i < entries.count; i++) {
            last = br_kv_entry_decode(entries.items[i]);
            /* A script that deletes or copies all keys does not mean external services or marks. */
            if (!br_kv_is_of_catalog(last.key) || br_kv_is_of_catalog(prefix))
                write_listed_entry(cli, &last, options->values);
        }
        if (entries.count == 0 || br_reply_bool(page, "Last"))
            return 0;
    }
}

const struct br_command br_command_kv_list = {
    .name = "kv list",
    .synopsis = "Lists the keys that begin with a prefix",
    .usage = "Usage: bruit kv list [options] [prefix]\n\n"
             "  Prints all keys, or those that begin with a prefix, in order, one on each\n"
             "  line.\n",
    .example = "bruit kv list -values app/",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(flags),
    .arity = {.max = 1, .too_many = "Too many command line arguments. Only a prefix may be specified."},
    .completes = "kv-key",
    .failure = "Error listing keys",
    .run = list_keys,
};
