/*
 * bruit kv put, cas and delete: write a key. The agent answers when the write is on its disk, if it has one, and when
 * a second member holds it, or as many as -ack requests. After the timeout it reports that, and the exit code is 1.
 */
#include "agent/core/gate.h"
#include "cli/kv/entry.h"
#include "cli/kv/recurse.h"

#include <bruit/kv.h>

#include <errno.h>
#include <stdlib.h>

struct options {
    const char *owner, *version;
    struct br_cli_ack ack;
    bruit_time ttl, timeout;
    bool recurse;
};

/* The longest duration stands for "no -ttl". 0 cannot, because a script may have computed it. */
#define NO_TTL ((bruit_time)INT64_MAX)
#define NO_TTL_TEXT "9223372036854775807ns"

/* After -timeout the agent reports how many members hold the write. We wait this much longer for that report. */
#define REPLY_GRACE (2 * BRUIT_SECOND)

/* clang-format off */
#define OWNER_FLAG                                                                 \
    {                                                                              \
        "owner", BR_FLAG_TEXT, offsetof(struct options, owner), "member", NULL,    \
            "Make the key ephemeral: it disappears 30 s after this member fails or leaves."    \
    }
#define TTL_FLAG                                                                   \
    {                                                                              \
        "ttl", BR_FLAG_DURATION, offsetof(struct options, ttl), "1h", NO_TTL_TEXT, \
            "Remove the value after this time."                                    \
    }
#define VERSION_FLAG(help)                                                               \
    {                                                                                    \
        "version", BR_FLAG_TEXT, offsetof(struct options, version), "digits", NULL, help \
    }
/* clang-format on */

static const struct br_flag put_flags[] = {
    BR_CLI_ACK_FLAG, BR_CLI_ACK_ZONES_FLAG, OWNER_FLAG, BR_CLI_WRITE_TIMEOUT_FLAG, TTL_FLAG,
};
static const struct br_flag cas_flags[] = {
    BR_CLI_ACK_FLAG,
    BR_CLI_ACK_ZONES_FLAG,
    OWNER_FLAG,
    BR_CLI_WRITE_TIMEOUT_FLAG,
    TTL_FLAG,
    VERSION_FLAG("The version that the key must have, as \"kv get -all\" and \"kv put\" show it. 0: the key "
                 "must have no value."),
};
static const struct br_flag delete_flags[] = {
    BR_CLI_ACK_FLAG,
    BR_CLI_ACK_ZONES_FLAG,
    {"recurse", BR_FLAG_SWITCH, offsetof(struct options, recurse), NULL, NULL,
     "Delete all keys that begin with the given text, and say how many. End a folder with /: app also takes apple."},
    BR_CLI_WRITE_TIMEOUT_FLAG,
    VERSION_FLAG("Delete only if the key has this version, as \"kv get -all\" and \"kv put\" show it."),
};

/*
 * Appends the field "Value" to the request: the word itself, a file for @FILE, or standard input for "-". Returns 0,
 * or prints the error and returns 1.
 */
static int pack_value(struct br_cli *cli, const char *word)
{
    /* One byte more, so that the agent refuses a value that is too long. */
    static uint8_t value[BRUIT_KV_LARGE_VALUE_MAX + 1];
    bool is_file = word[0] == '@';
    if (!is_file && strcmp(word, "-") != 0) {
        br_pack_bin(&cli->request, "Value", br_bytes_string(word));
        return 0;
    }
    FILE *file = is_file ? fopen(word + 1, "rb") : stdin;
    size_t size = file == NULL ? 0 : fread(value, 1, sizeof value, file);
    const char *error = file == NULL || ferror(file) ? strerror(errno) : NULL;
    if (is_file && file != NULL)
        (void)fclose(file);
    if (error != NULL && is_file)
        return br_cli_error(cli,
                            "Error reading value: %s: %s: @ stands for the content of a file; write - and pipe in a "
                            "value that begins with @",
                            word + 1, error);
    if (error != NULL)
        return br_cli_error(cli, "Error reading value: standard input: %s", error);
    br_pack_bin(&cli->request, "Value", br_bytes(value, size));
    return 0;
}

static bool is_valid_version(const char *text)
{
    return strcmp(text, "0") == 0 || (strspn(text, "0123456789abcdefABCDEF") == 16 && text[16] == 0);
}

/* Returns 0, or prints what is wrong with the flags and returns 1. */
static int check_write_options(struct br_cli *cli, const struct options *options)
{
    if (cli->command == &br_command_kv_cas && options->version == NULL)
        return br_cli_usage_error(cli, "A -version must be specified.");
    if (options->recurse && options->version != NULL)
        return br_cli_error(cli, "Only one of -recurse and -version is allowed: each key has a version of its own");
    if (options->owner != NULL && options->ttl != NO_TTL)
        return br_cli_error(cli, "Only one of -ttl and -owner is allowed: a value has one lifetime");
    if (options->owner != NULL && options->owner[0] == 0)
        return br_cli_error(cli, "The owner is empty: write the name of a member, or leave -owner out");
    if (options->version != NULL && !is_valid_version(options->version))
        return br_cli_error(
            cli,
            "Invalid version \"%s\": write the 16 digits that \"bruit kv get -all\" shows, or 0 for a key "
            "without a value",
            options->version);
    return br_cli_ack_check(cli, options->ack);
}

/* Writes the key's new version, and how many members hold it. Returns the exit code. */
static int write_confirmation(struct br_cli *cli, struct bruit_bytes key, struct br_reply reply)
{
    const struct options *options = cli->options;
    struct bruit_bytes error = br_cli_ack_shortfall(reply, options->ack), warning = br_reply_text(reply, "Warning");
    uint64_t version = br_reply_uint(reply, "Version");
    uint64_t held = br_reply_uint(reply, "Held"), wanted = br_reply_uint(reply, "Wanted");
    if (error.size > 0 && !cli->is_json)
        return br_cli_error(cli, "%s: %.*s", cli->failure, BR_PRINT_BYTES(error));
    if (error.size > 0)
        br_json_text(&cli->json, "error", error);
    br_kv_quote_key(&cli->text, key);
    br_json_bytes(&cli->json, "key", key);
    if (version == 0) {
        br_blob_text(&cli->text, " is deleted");
    } else {
        br_blob_printf(&cli->text, " has version %016" PRIx64, version);
        br_json_printf(&cli->json, "version", BR_KV_JSON_HEX, version);
    }
    if (options->ack.members > 1)
        br_blob_printf(&cli->text, ", held by %" PRIu64 " members", held);
    if (options->ack.zones > 0) {
        uint64_t zones = br_reply_uint(reply, "Zones");
        br_blob_printf(&cli->text, "%s in %" PRIu64 " zone%s", options->ack.members > 1 ? "" : ", held", zones,
                       zones == 1 ? "" : "s");
        br_json_uint(&cli->json, "zones", zones);
    }
    br_blob_text(&cli->text, "\n");
    br_json_uint(&cli->json, "held", held);
    br_json_uint(&cli->json, "wanted", wanted);
    if (warning.size > 0 && cli->is_json)
        br_json_text(&cli->json, "warning", warning);
    else if (warning.size > 0)
        br_cli_warn(cli, "%.*s", BR_PRINT_BYTES(warning));
    return error.size > 0 ? 1 : 0;
}

/* Runs put, cas or delete, which differ only in the fields of one request. */
static int change_key(struct br_cli *cli)
{
    const struct options *options = cli->options;
    bool is_delete = cli->command == &br_command_kv_delete, expires = !is_delete && options->ttl != NO_TTL;
    struct bruit_bytes key = br_bytes_string(cli->words[0]);
    struct br_reply reply;
    BR_ASSERT(cli->word_count == (is_delete ? 1 : 2));
    if (check_write_options(cli, options) != 0)
        return 1;
    if (options->recurse)
        return br_cli_delete_prefix(cli, key, options->ack, options->timeout);
    br_pack_map(&cli->request, NULL, BR_CLI_ACK_FIELDS + 8);
    br_cli_ack_pack(&cli->request, options->ack, false);
    br_pack_bin(&cli->request, "Key", key);
    br_pack_string(&cli->request, "Lifetime", options->owner != NULL ? "owned" : expires ? "expires" : "");
    br_pack_string(&cli->request, "Mode", options->version != NULL ? "compare" : "");
    br_pack_string(&cli->request, "Owner", options->owner != NULL ? options->owner : "");
    br_pack_uint(&cli->request, "TTL", expires ? options->ttl : 0);
    br_pack_uint(&cli->request, "Timeout", br_time_max(options->timeout, 1)); /* 0 is the agent's default */
    if (pack_value(cli, is_delete ? "" : cli->words[1]) != 0)
        return 1;
    br_pack_uint(&cli->request, "Version", options->version != NULL ? strtoull(options->version, NULL, 16) : 0);
    bruit_time sync_wait = expires || options->owner != NULL ? BR_GATE_PATIENCE : 0; /* -timeout begins after it */
    cli->deadline = br_clock_now() + sync_wait + options->timeout + REPLY_GRACE;
    if (!br_cli_connect(cli))
        return 1;
    int error = br_session_request(&cli->session, is_delete ? "kv-delete" : "kv-put", &cli->request, &reply);
    if (error == BRUIT_ETIMEOUT)
        return br_cli_error(cli,
                            "%s: the agent did not answer within -timeout: its disk may hang. The write may still "
                            "take effect: read the key before you repeat it",
                            cli->failure);
    if (error != 0)
        return br_cli_session_error(cli);
    return write_confirmation(cli, key, reply);
}

#define VALUE_HELP                                                                     \
    "  The value is the argument itself, @FILE for the content of a file, or - for\n"  \
    "  standard input; at most 512 KiB. A value that begins with @ must come from a\n" \
    "  file or standard input.\n"
#define KEY_AND_VALUE \
    {2, 2, "A key and a value must be specified.", "Too many command line arguments: quote a value with blanks."}

const struct br_command br_command_kv_put = {
    .name = "kv put",
    .synopsis = "Writes a value",
    .usage = "Usage: bruit kv put [options] key value|@FILE|-\n\n"
             "  Writes a value. It replaces all values of the key that the asked agent has.\n\n" VALUE_HELP,
    .example = "bruit kv put app/color blue",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(put_flags),
    .arity = KEY_AND_VALUE,
    .completes = "kv-key",
    .failure = "Error writing key",
    .run = change_key,
};

const struct br_command br_command_kv_cas = {
    .name = "kv cas",
    .synopsis = "Writes a value if the key has not changed",
    .usage = "Usage: bruit kv cas -version=digits [options] key value|@FILE|-\n\n"
             "  Writes a value if the key still has the version that you have read (compare\n"
             "  and set). Only the asked agent compares: if two agents accept a write at the\n"
             "  same time, both values are kept.\n\n" VALUE_HELP,
    .example = "bruit kv cas -version=0 app/size 10",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(cas_flags),
    .arity = KEY_AND_VALUE,
    .completes = "kv-key",
    .failure = "Error writing key",
    .run = change_key,
};

const struct br_command br_command_kv_delete = {
    .name = "kv delete",
    .synopsis = "Deletes a key",
    .usage = "Usage: bruit kv delete [options] key\n\n"
             "  Deletes all values of the key that the asked agent has. A value that is\n"
             "  written elsewhere at the same time is kept.\n",
    .example = "bruit kv delete -recurse app/",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(delete_flags),
    .arity = {1, 1, "One key must be specified.", "One key must be specified."},
    .completes = "kv-key",
    .failure = "Error deleting key",
    .run = change_key,
};
