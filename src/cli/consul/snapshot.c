/* consul snapshot save, restore and inspect. A snapshot is a file of `bruit backup`, and travels by /v1/snapshot. */
#include "cli/consul/invocation.h"

#include "agent/core/caveat.h"
#include "cli/backup/output.h"
#include "cli/kv/entry.h"
#include "cli/print.h"
#include "codec/kv.h"

#include <errno.h>

#define NO_SNAPSHOT_FILE "Missing FILE argument"

/* With so many keys, a restore takes long enough for a word beforehand. */
#define SNAPSHOT_MANY_KEYS 10000

/* Reads backup->file to its end. Returns the number of its keys, or -1 after it has printed an error. */
static int64_t verify_snapshot(struct br_backup_file *backup, const char *failure)
{
    char why[BR_WHY_MAX];
    struct br_backup_record record;
    int64_t keys = 0;
    int error = br_backup_read_head(backup, why);
    while (error == 0 && (error = br_backup_read_record(backup, &record, why)) == 0)
        keys += backup->last_count == 1;
    br_blob_release(&backup->part);
    br_blob_release(&backup->notes);
    if (error == BRUIT_ENOENT)
        return keys;
    (void)br_invocation_fail("%s: %s", failure, why);
    return -1;
}

/* The same for the file that the command names, which may be a pipe. It stops at the first wrong part. */
static int64_t load_snapshot(struct br_invocation *call, struct br_backup_file *backup, const char *failure)
{
    backup->file = strcmp(call->words[0], "-") == 0 ? stdin : fopen(call->words[0], "re");
    if (backup->file == NULL) {
        (void)br_invocation_fail("Error opening snapshot file: %s: %s", call->words[0], strerror(errno));
        return -1;
    }
    int64_t keys = verify_snapshot(backup, failure);
    (void)fclose(backup->file);
    return keys;
}

static bruit_time time_of_snapshot(const struct br_backup_file *backup)
{
    return br_time_mul(BRUIT_MILLISECOND, backup->taken_ms);
}

/* ------------------------------------------------------------------ save */

static int fail_to_write_snapshot(const struct br_invocation *call, const char *cause)
{
    return br_invocation_fail("Error writing snapshot file: %s: %s", call->words[0], cause);
}

/*
 * Where `bruit backup` refuses to replace a file, this moves it aside. After a move, the nightly file is Consul's last
 * snapshot, and a refusal in a script check would take the node's services out of rotation.
 */
static int put_snapshot_in_place(const struct br_invocation *call, const struct br_backup_file *backup)
{
    bool is_other = br_backup_output_is_other_file(call->words[0]);
    if (is_other || br_backup_output_would_empty(backup)) {
        const char *kept = br_backup_output_move_earlier();
        if (kept == NULL)
            return fail_to_write_snapshot(call, strerror(errno));
        (void)br_invocation_fail("Warning: the earlier file %s, so it is kept as %s",
                                 is_other ? "is no backup of bruit" : "has keys and the agent has none", kept);
    }
    if (!br_backup_output_finish(backup->file))
        return fail_to_write_snapshot(call, strerror(errno));
    (void)printf("Saved and verified snapshot to index %" PRIu64 "\n", br_index_of_time(time_of_snapshot(backup)));
    return 0;
}

static int download_snapshot(struct br_invocation *call, struct br_backup_file *backup)
{
    br_invocation_begin(call, "snapshot", "");
    call->prints_reply = call->waits_at_429 = true;
    call->reply_file = backup->file;
    if (!br_invocation_try(call, "GET"))
        return ferror(backup->file) ? fail_to_write_snapshot(call, "is the disk full?")
                                    : br_invocation_fail("Error saving snapshot: %s%s", call->why,
                                                         call->index[0] != 0 ? ": see the agent's log" : "");
    if (call->caveat[0] != 0)
        (void)br_invocation_fail("Warning: the agent %s, so the snapshot may lack writes",
                                 br_caveat_clause(br_caveat_parse(br_bytes_string(call->caveat))));
    if (call->hidden > 0)
        (void)br_invocation_fail(
            "Warning: the snapshot lacks values that are hidden while their owner is away: %" PRIu64, call->hidden);
    if (br_backup_output_is_direct())
        return 0;
    rewind(backup->file);
    return verify_snapshot(backup, "Error verifying snapshot file") < 0 ? 1 : put_snapshot_in_place(call, backup);
}

int br_invoke_snapshot_save(struct br_invocation *call)
{
    if (call->word_count == 0)
        return br_invocation_fail(NO_SNAPSHOT_FILE);
    struct br_backup_file backup = {
        .file = br_backup_output_open(br_backup_output_is_stdout(call->words[0]) ? "-" : call->words[0])};
    int code = backup.file == NULL ? fail_to_write_snapshot(call, strerror(errno)) : download_snapshot(call, &backup);
    br_backup_output_close(backup.file);
    return code;
}

/* ------------------------------------------------------------------ restore and inspect */

int br_invoke_snapshot_restore(struct br_invocation *call)
{
    struct br_backup_file backup = {.copy = &call->body};
    if (call->word_count == 0)
        return br_invocation_fail(NO_SNAPSHOT_FILE);
    int64_t keys = load_snapshot(call, &backup, "Error restoring snapshot");
    if (keys < 0)
        return 1;
    if (keys >= SNAPSHOT_MANY_KEYS)
        (void)br_invocation_fail("Restoring %" PRId64 " keys...", keys);
    br_invocation_begin(call, "snapshot", "");
    if (!br_invocation_send(call, "PUT", "Error restoring snapshot"))
        return 1;
    br_print_blob(&call->text, stderr); /* what has changed, and the warnings; scripts read Consul's line on stdout */
    (void)puts("Restored snapshot");
    return 0;
}

/* There is no Raft, so Term and Version are constants for the scripts that read them. */
int br_invoke_snapshot_inspect(struct br_invocation *call)
{
    struct br_backup_file backup = {.file = NULL};
    char id[48], taken[BR_KV_STAMP_TEXT_MAX];
    if (call->word_count == 0)
        return br_invocation_fail(NO_SNAPSHOT_FILE);
    if (!br_word_is_one_of(call->format, "pretty|json"))
        return br_invocation_fail("Unknown format: write -format=pretty or -format=json");
    int64_t keys = load_snapshot(call, &backup, "Error verifying snapshot");
    if (keys < 0)
        return 1;
    uint64_t index = br_index_of_time(time_of_snapshot(&backup));
    (void)snprintf(id, sizeof id, "1-%" PRIu64 "-%" PRIu64, index, backup.taken_ms);
    (void)br_kv_format_stamp(time_of_snapshot(&backup), taken);
    (void)printf(strcmp(call->format, "json") == 0
                     ? "{\"Meta\": {\"ID\": \"%s\", \"Size\": %" PRIu64 ", \"Index\": %" PRIu64
                       ", \"Term\": 1, \"Version\": 1}, \"Taken\": \"%s\", \"Keys\": %" PRId64 "}\n"
                     : "ID           %s\nSize         %" PRIu64 "\nIndex        %" PRIu64
                       "\nTerm         1\nVersion      1\nTaken        %s\nKeys         %" PRId64 "\n",
                 id, backup.size, index, taken, keys);
    return 0;
}
