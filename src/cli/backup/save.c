/* bruit backup: writes all keys of a running agent to a file. A file that exists is replaced only by a whole one. */
#include "cli/backup/revocations.h"

#include "agent/common/host.h"
#include "cli/backup/output.h"
#include "cli/backup/tokens.h"
#include "text/why.h"

#include <errno.h>
#include <unistd.h>

struct options {
    bool stale, keys_only;
};

static const struct br_flag flags[] = {
    {"keys-only", BR_FLAG_SWITCH, offsetof(struct options, keys_only), NULL, NULL,
     "Leave out the revocations and signed tokens."},
    {"stale", BR_FLAG_SWITCH, offsetof(struct options, stale), NULL, NULL,
     "Accept an agent that has waited in vain for the state of its cluster, such as the last one."},
};

struct saving {
    struct br_cli *cli;
    struct br_backup_source source;
    struct br_backup_file backup;
    struct br_backup_revocations revocations;
    uint64_t keys, bytes, tokens;
};

static int explain_file_error(struct saving *saving)
{
    return br_why(saving->source.why, BRUIT_EIO, "%.300s cannot be written: %s", saving->cli->words[0],
                  strerror(errno));
}

static int save_key(struct saving *saving)
{
    struct br_backup_record record;
    for (size_t i = 0; i < saving->source.values.count; i++) {
        int error = br_backup_source_value(&saving->source, i, &record);
        if (error != 0)
            return error;
        if (!br_backup_write_record(&saving->backup, &record))
            return explain_file_error(saving);
        saving->bytes += record.key.size + record.value.size;
    }
    saving->keys++;
    return br_backup_source_next(&saving->source);
}

static int spare_former_backup(struct saving *saving)
{
    if (!br_backup_output_would_empty(&saving->backup))
        return 0;
    return br_why(saving->source.why, BRUIT_ECHANGED,
                  "the agent has no keys, and %.300s has some: if that is right, remove the file first",
                  saving->cli->words[0]);
}

static int check_agent(struct saving *saving, bruit_time patience)
{
    const struct options *options = saving->cli->options;
    int error = br_backup_source_check(&saving->source, patience);
    const char *remedy = br_caveat_refuse_copy(saving->source.caveat, options->stale);
    if (error != 0 || remedy == NULL)
        return error;
    return br_why(saving->source.why, BRUIT_EBUSY, "the agent %s: %s", br_caveat_clause(saving->source.caveat),
                  BR_SPELLED(remedy));
}

static int spare_other_file(struct saving *saving)
{
    const char *name = saving->cli->words[0];
    if (!br_backup_output_is_other_file(name))
        return 0;
    return br_why(saving->source.why, BRUIT_EFORMAT,
                  "%.300s exists, and is no backup that you may read: choose another name, or remove the file first",
                  name);
}

/* The agent is checked afterwards too, without patience: what it catches up on then is not in the file. */
static int save_keys(struct saving *saving)
{
    struct br_backup_source *source = &saving->source;
    int error = spare_other_file(saving);
    if (error == 0)
        error = br_backup_source_open(source, saving->cli);
    if (error == 0)
        error = check_agent(saving, BR_CAVEAT_PATIENCE);
    if (error == 0 && !((const struct options *)saving->cli->options)->keys_only)
        error = br_backup_fetch_revocations(source, &saving->backup.notes, &saving->revocations);
    if (error == 0 && !((const struct options *)saving->cli->options)->keys_only)
        error = br_backup_fetch_tokens(source, &saving->backup.notes, &saving->tokens);
    if (error != 0)
        return error;
    saving->backup.file = br_backup_output_open(saving->cli->words[0]);
    if (saving->backup.file == NULL || !br_backup_write_head(&saving->backup, br_wall_ms()))
        return explain_file_error(saving);
    bruit_time told_at = br_clock_now();
    error = br_backup_source_first(source, br_bytes_text(""));
    while (error == 0 && source->key.size > 0) {
        error = save_key(saving);
        uint64_t all = source->key_count > source->skipped_count ? source->key_count - source->skipped_count : 0;
        br_backup_tell_progress(saving->cli, &told_at, saving->keys, all);
    }
    if (error == 0)
        error = check_agent(saving, 0);
    if (error != 0)
        return error;
    if (!br_backup_write_end(&saving->backup))
        return explain_file_error(saving);
    error = spare_former_backup(saving);
    return error != 0 || br_backup_output_finish(saving->backup.file) ? error : explain_file_error(saving);
}

static int save_backup(struct br_cli *cli)
{
    struct saving saving = {.cli = cli};
    bool takes_stdout = br_backup_output_is_stdout(cli->words[0]);
    if (takes_stdout && isatty(STDOUT_FILENO))
        return br_cli_error(cli, "A backup is binary: name a file, or redirect the output");
    cli->is_json &= !takes_stdout;
    int error = save_keys(&saving);
    br_backup_output_close(saving.backup.file);
    br_blob_release(&saving.backup.part);
    br_blob_release(&saving.backup.notes);
    br_backup_source_close(&saving.source);
    if (error != 0)
        return br_cli_error(cli, "No backup was made: %s", saving.source.why);
    if (saving.source.caveat != BR_CAVEAT_NONE)
        br_cli_warn(cli, "the agent %s, so the backup may lack writes", br_caveat_clause(saving.source.caveat));
    if (saving.source.hidden_count > 0)
        br_cli_warn(cli,
                    "the backup lacks values that are hidden while their owner is away: %" PRIu64
                    ". Take another when the owner is back, or \"restore -prune\" deletes them",
                    saving.source.hidden_count);
    if (takes_stdout)
        return 0;
    br_cli_line(cli, "Saved %" PRIu64 " key%s with %" PRIu64 " bytes in %s", saving.keys, saving.keys == 1 ? "" : "s",
                saving.bytes, cli->words[0]);
    br_json_uint(&cli->json, "keys", saving.keys);
    br_json_uint(&cli->json, "bytes", saving.bytes);
    if (saving.revocations.count > 0) {
        br_cli_line(cli, "It also has %" PRIu64 " revocation record%s.", saving.revocations.count,
                    saving.revocations.count == 1 ? "" : "s");
        br_json_uint(&cli->json, "revocations", saving.revocations.count);
    }
    if (saving.tokens > 0) {
        br_cli_line(cli, "Records of signed tokens and their removals: %" PRIu64 ".", saving.tokens);
        br_json_uint(&cli->json, "tokens", saving.tokens);
    }
    if (saving.source.caveat != BR_CAVEAT_NONE)
        br_json_string(&cli->json, "caveat", br_caveat_word(saving.source.caveat));
    if (saving.source.hidden_count > 0)
        br_json_uint(&cli->json, "hidden", saving.source.hidden_count);
    return 0;
}

const struct br_command br_command_backup = {
    .name = "backup",
    .synopsis = "Saves all keys in a file",
    .usage = "Usage: bruit backup [options] file\n\n"
             "  Saves all keys of a running agent, with their values, flags, lifetimes and\n"
             "  owners, in a file that \"bruit restore\" reads; - is the standard output. It\n"
             "  refuses an agent that is not synced, that has given up on its seeds, or whose\n"
             "  store is incomplete. After an error, a file that existed is as it was.\n"
             "  With TLS between members, it also has the revocations and signed tokens.\n",
    .example = "bruit backup keys.backup",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 1, "A file must be specified.", "Too many command line arguments. Only a file may be specified."},
    .completes = "path",
    .failure = "No backup was made",
    .run = save_backup,
};
