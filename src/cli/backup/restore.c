/*
 * bruit restore: writes the keys of a backup to a running cluster.
 *
 * A comparison is only as good as the agent's store (agent/core/caveat.h). An agent that cannot vouch for it gets all
 * keys written, also those that look equal, and takes -prune or -missing only with -stale.
 */
#include "cli/backup/walk.h"

#include "cli/backup/input.h"
#include "cli/backup/tokens.h"
#include "text/why.h"

#include <stdlib.h>

/* An agent hides the values of an owner for up to 30 s after its return, and then asks it every 5 s. */
#define RETURN_PATIENCE (45 * BRUIT_SECOND)
#define RETURN_PAUSE (250 * BRUIT_MILLISECOND)

#define RETURNING "%" PRIu64 " values are still hidden although their owner is back"
#define DIFFERING "writes of other members have arrived meanwhile, and %" PRIu64 " %s from the backup again"

static const struct br_flag flags[] = {
    {"ack", BR_FLAG_INT, offsetof(struct options, ack.members), "count", BR_CLI_NO_ACK_TEXT,
     "Wait until this many members have each key, 1 to 64, the asked agent included. Above 1, equal keys are written "
     "again too, except with -missing. 1 also writes while the agent is cut off. Default: any second member, if the "
     "cluster has one."},
    BR_CLI_ACK_ZONES_FLAG,
    {"dry-run", BR_FLAG_SWITCH, offsetof(struct options, dry_run), NULL, NULL,
     "Check the file and list every key that would change, but change nothing."},
    {"keys-only", BR_FLAG_SWITCH, offsetof(struct options, keys_only), NULL, NULL,
     "Leave out the revocations and signed tokens. A -prefix that is not empty does so too."},
    {"missing", BR_FLAG_SWITCH, offsetof(struct options, missing), NULL, NULL,
     "Restore only the keys that are gone. A key that exists keeps its value."},
    {"prefix", BR_FLAG_TEXT, offsetof(struct options, prefix), "text", NULL,
     "Restore only the keys that begin with this text."},
    {"prune", BR_FLAG_SWITCH, offsetof(struct options, prune), NULL, NULL,
     "Make the prefix equal to the backup: also delete the keys below it that the backup lacks. It needs -prefix; "
     "write -prefix= for all keys."},
    {"stale", BR_FLAG_SWITCH, offsetof(struct options, stale), NULL, NULL,
     "Let -prune or -missing go by the keys that the agent knows, even if it cannot know all, as after the loss of all "
     "disks."},
};

static int check_before_writing(struct restoring *r, bruit_time patience)
{
    int error = br_backup_source_check(&r->source, patience);
    r->is_blind = r->source.caveat != BR_CAVEAT_NONE;
    if (error != 0 || !r->is_blind || !(r->options->prune || r->options->missing) || r->options->stale)
        return error;
    if (r->options->missing)
        return br_why(r->source.why, BRUIT_EBUSY,
                      "the agent %s, so it cannot know which keys are gone: ask another agent, or write those that it "
                      "lacks with -stale",
                      br_caveat_clause(r->source.caveat));
    return br_why(r->source.why, BRUIT_EBUSY,
                  "the agent %s, so it cannot know what -prune must delete: ask another agent, or delete what it "
                  "knows with -stale",
                  br_caveat_clause(r->source.caveat));
}

/*
 * Lists the members, and waits for the hidden values of those that are alive with -prune or -missing. The count
 * comes second, so that it covers every owner that the list has as alive.
 */
static int await_owners(struct restoring *r)
{
    struct br_session *session = &r->writer.session;
    bool must_see_all = (r->options->prune || r->options->missing) && !r->options->stale;
    bruit_time until = br_clock_now() + RETURN_PATIENCE;
    for (bool is_first = true;; is_first = false) {
        session->deadline = br_clock_now() + BR_BACKUP_PATIENCE;
        int error = br_members_fetch(session, &r->members);
        if (error != 0)
            return br_backup_source_blame(&r->source, session, error);
        error = br_backup_source_count_returning(&r->source, r->prefix, &r->returning);
        if (error != 0 || r->returning == 0 || !must_see_all)
            return error;
        if (br_clock_now() >= until)
            return br_why(r->source.why, BRUIT_EBUSY,
                          RETURNING ": ask that owner's agent, or %s what shows with -stale", r->returning,
                          r->options->prune ? "delete" : "go by");
        if (is_first)
            br_cli_warn(r->cli, RETURNING ": waiting until they show or end", r->returning);
        br_clock_sleep(RETURN_PAUSE);
    }
}

static int make_plan(struct restoring *r)
{
    struct br_session *session = &r->writer.session;
    r->backup.file = br_backup_input_open(r->cli->words[0]);
    if (r->backup.file == NULL)
        return br_why_errno(r->source.why, "open", r->cli->words[0]);
    int error = br_backup_source_open(&r->source, r->cli);
    if (error == 0)
        error = check_before_writing(r, BR_CAVEAT_PATIENCE);
    if (error == 0)
        error = br_backup_check_ack(&r->source, r->options->ack);
    if (error != 0)
        return error;
    error = br_login_open(&r->cli->login, session, r->cli->rpc_addr, BRUIT_NEVER);
    if (error != 0)
        return br_backup_source_blame(&r->source, session, error);
    if ((error = await_owners(r)) != 0)
        return error;
    r->told_at = br_clock_now();
    if (!r->options->dry_run)
        return br_restore_walk(r, WALK_PLAN);
    br_json_array(&r->cli->json, "changes");
    error = br_restore_walk(r, WALK_PLAN);
    br_json_close(&r->cli->json);
    return error != 0 ? error : check_before_writing(r, r->is_blind ? 0 : BR_CAVEAT_PATIENCE);
}

static int plan_revocations(struct restoring *r)
{
    struct bruit_bytes notes = br_blob_bytes(&r->backup.notes);
    if (!r->options->keys_only && r->prefix.size == 0)
        return br_backup_plan_revocations(&r->source, notes, &r->revocations);
    r->backup.notes.size = 0;
    if (notes.size > 0)
        br_cli_line(r->cli, "The backup's revocations are left out, because of %s.",
                    r->options->keys_only ? "-keys-only" : "-prefix");
    return 0;
}

static void tell_revocations(struct restoring *r)
{
    const struct br_backup_revocations *revocations = &r->revocations;
    if (revocations->count == 0)
        return;
    br_cli_line(r->cli, "Revocation records %s: %" PRIu64 " of %" PRIu64 ".",
                r->options->dry_run ? "to restore" : "restored", revocations->count - revocations->missed,
                revocations->count);
    br_json_uint(&r->cli->json, "revocations", revocations->count - revocations->missed);
    if (revocations->missed == 0)
        return;
    br_cli_warn(r->cli, "%" PRIu64 " of the backup's revocations %s left out: %s", revocations->missed,
                revocations->missed == 1 ? "is" : "are", revocations->why_missed);
    br_json_uint(&r->cli->json, "revocations_left_out", revocations->missed);
}

static void tell_plan(struct restoring *r)
{
    struct br_cli *cli = r->cli;
    char taken[BR_KV_STAMP_TEXT_MAX];
    for (size_t i = 0; i < CHANGE_NONE && !r->options->dry_run; i++)
        if (r->planned[i] > NAMES_MAX)
            br_cli_line(cli, "... and %" PRIu64 " more to %s; -dry-run lists all.", r->planned[i] - NAMES_MAX,
                        br_restore_change_names[i]);
    (void)br_kv_format_stamp(br_time_mul(BRUIT_MILLISECOND, r->backup.taken_ms), taken);
    bool rewrites = r->is_blind && !r->options->missing;
    const char *equal = rewrites ? "look equal here, and are written too" : "are equal";
    if (r->planned[CHANGE_NONE] == 1)
        equal = rewrites ? "looks equal here, and is written too" : "is equal";
    br_cli_line(cli,
                "The backup of %s has %" PRIu64 " key%s to add, %" PRIu64 " to replace and %" PRIu64
                " to delete; %" PRIu64 " %s.",
                taken, r->planned[CHANGE_ADD], r->planned[CHANGE_ADD] == 1 ? "" : "s", r->planned[CHANGE_REPLACE],
                r->planned[CHANGE_DELETE], r->planned[CHANGE_NONE], equal);
    if (r->kept > 0)
        br_cli_line(cli, "Kept because of -missing: %" PRIu64 " key%s with another value.", r->kept,
                    r->kept == 1 ? "" : "s");
    if (r->options->missing)
        br_json_uint(&cli->json, "kept", r->kept);
    if (r->expired + r->orphaned > 0)
        br_cli_line(cli, "Left out: %" PRIu64 " %s expired, and %" PRIu64 " whose owner is not alive.", r->expired,
                    r->expired == 1 ? "value that has" : "values that have", r->orphaned);
    if (r->prefix.size > 0 && !r->has_met_prefix)
        br_cli_warn(cli, "the backup has no key that begins with this -prefix");
    br_json_string(&cli->json, "taken", taken);
    for (size_t i = 0; i < CHANGE_COUNT; i++)
        br_json_uint(&cli->json, br_restore_change_names[i], r->planned[i]);
    br_json_uint(&cli->json, "expired", r->expired);
    br_json_uint(&cli->json, "without_owner", r->orphaned);
    br_cli_print_progress(cli);
}

static const char *keys_differ(const struct restoring *r)
{
    return r->differing == 1 ? "key differs" : "keys differ";
}

/* A restore that has relied on a comparison fails if that has turned out to be unsound. */
static int check_after_writing(struct restoring *r)
{
    uint64_t merged_count = r->source.merged_count;
    bool must_be_equal = r->options->prune && !r->options->stale;
    bool has_skipped_keys =
        r->planned[CHANGE_NONE] + r->kept > 0 && !r->is_blind && !br_restore_needs_write(r, CHANGE_NONE);
    int error = br_backup_source_check(&r->source, r->is_blind ? 0 : BR_CAVEAT_PATIENCE);
    if (error == 0 && r->source.caveat != BR_CAVEAT_NONE && (must_be_equal || has_skipped_keys))
        return br_why(r->source.why, BRUIT_EBUSY, "the agent now %s, so it cannot know whether the keys are equal",
                      br_caveat_clause(r->source.caveat));
    if (error == 0 && r->source.merged_count != merged_count)
        error = br_restore_walk(r, WALK_VERIFY);
    if (error == 0 && r->differing > 0 && must_be_equal)
        return br_why(r->source.why, BRUIT_ECHANGED, DIFFERING, r->differing, keys_differ(r));
    return error;
}

static void tell_caveat(struct restoring *r)
{
    if (r->returning > 0) {
        br_cli_warn(r->cli, RETURNING ", and may show beside the restored ones", r->returning);
        br_json_uint(&r->cli->json, "returning", r->returning);
    }
    if (r->source.caveat == BR_CAVEAT_NONE)
        return;
    br_cli_warn(r->cli, "the agent %s, so it cannot know what the others hold, and these writes may reach them late",
                br_caveat_clause(r->source.caveat));
    br_json_string(&r->cli->json, "caveat", br_caveat_word(r->source.caveat));
}

/* The backup of a new or wrong cluster has no keys, and nobody means to delete all keys by restoring it. */
static int refuse_empty_backup(struct restoring *r)
{
    if (r->has_met_key || r->planned[CHANGE_DELETE] == 0)
        return 0;
    return br_why(r->source.why, BRUIT_EINVAL,
                  "the backup has no keys, so its restore would only delete keys (%" PRIu64
                  "): restore another file, or delete them with \"bruit consul kv delete -recurse /\"",
                  r->planned[CHANGE_DELETE]);
}

/* Returns the exit code. */
static int plan_and_restore(struct restoring *r)
{
    if (make_plan(r) != 0 || refuse_empty_backup(r) != 0 || br_backup_growth_check(&r->growth, &r->source) != 0 ||
        plan_revocations(r) != 0)
        return br_cli_error(r->cli, "Nothing was changed: %s", r->source.why);
    tell_plan(r);
    if (r->options->dry_run) {
        tell_revocations(r);
        if (br_backup_restore_tokens(&r->source, r->cli, br_blob_bytes(&r->backup.notes), true) != 0)
            return br_cli_error(r->cli, "Nothing was changed: %s", r->source.why);
        br_cli_line(r->cli, "Nothing was changed, because of -dry-run.");
        tell_caveat(r);
        return 0;
    }
    /* The revocations come first, or a stolen host that has joined would get the keys. */
    int error = br_backup_restore_revocations(&r->source, br_blob_bytes(&r->backup.notes), &r->revocations);
    if (error == 0)
        tell_revocations(r);
    if (error == 0)
        error = br_backup_restore_tokens(&r->source, r->cli, br_blob_bytes(&r->backup.notes), false);
    if (error == 0 && r->can_make_room)
        error = br_restore_walk(r, WALK_MAKE_ROOM);
    if (br_restore_needs_write(r, CHANGE_NONE)) /* the last walk writes those keys again */
        r->written = 0;
    if (error == 0 && br_restore_count_writes(r) > 0)
        error = br_restore_walk(r, WALK_WRITE);
    if (error == 0)
        error = check_after_writing(r);
    if (error == 0 && (error = br_backup_confirm(&r->writer)) != 0)
        (void)br_backup_source_blame(&r->source, &r->writer.session, error);
    if (error != 0)
        return br_cli_error(r->cli, "The restore is unfinished: %s. Mend that, and run it again", r->source.why);
    r->written -= r->writer.overtaken;
    br_cli_line(r->cli, "%s: %" PRIu64 " key%s written, %" PRIu64 " deleted.",
                r->source.caveat == BR_CAVEAT_NONE ? "Restored" : "Restored as far as this agent can know", r->written,
                r->written == 1 ? "" : "s", r->deleted);
    tell_caveat(r);
    if (r->writer.warning[0] != 0) {
        br_cli_warn(r->cli, "of one write or more, the agent says: %s", r->writer.warning);
        br_json_string(&r->cli->json, "warning", r->writer.warning);
    }
    if (r->differing > 0) {
        br_cli_warn(r->cli, DIFFERING, r->differing, keys_differ(r));
        br_json_uint(&r->cli->json, "differing", r->differing);
    }
    br_json_uint(&r->cli->json, "written", r->written);
    br_json_uint(&r->cli->json, "deleted", r->deleted);
    return 0;
}

static int restore_backup(struct br_cli *cli)
{
    const struct options *options = cli->options;
    if (options->prune && options->missing)
        return br_cli_error(cli, "-missing changes no key that exists, and -prune deletes some: give only one of them");
    if (options->prune && options->prefix == NULL)
        return br_cli_error(cli, "-prune deletes keys, so it needs -prefix: write -prefix= if you mean all keys");
    if (!br_cli_ack_is_valid(options->ack))
        return br_cli_error(cli, "Invalid number for -ack: write 1 to %d", BRUIT_KV_ACK_MAX);
    if (br_cli_ack_check_zones(cli, options->ack) != 0)
        return 1;
    struct restoring *r = calloc(1, sizeof *r);
    if (r == NULL)
        return br_cli_error(cli, "out of memory");
    r->cli = cli;
    r->options = options;
    r->prefix = br_bytes_string(options->prefix == NULL ? "" : options->prefix);
    r->writer.ack = options->ack;
    r->writer.only_adds = options->missing;
    r->source.allows_full = true;
    int code = plan_and_restore(r);
    if (r->backup.file != NULL)
        (void)fclose(r->backup.file); /* it was only read */
    for (size_t i = 0; i < SIBLINGS_MAX; i++)
        br_blob_release(&r->copies[i]);
    br_blob_release(&r->orphan_key);
    br_blob_release(&r->backup.part);
    br_blob_release(&r->backup.notes);
    br_blob_release(&r->writer.requests);
    br_members_release(&r->members);
    br_session_close(&r->writer.session);
    br_backup_source_close(&r->source);
    free(r);
    return code;
}

const struct br_command br_command_restore = {
    .name = "restore",
    .synopsis = "Writes the keys of a backup to the cluster",
    .usage = "Usage: bruit restore [options] file\n\n"
             "  Checks a file of \"bruit backup\", says what will change, and then writes each\n"
             "  key that is missing or different; - is the standard input. Other keys stay,\n"
             "  unless -prune is given. Values that have expired since, or whose owner is not\n"
             "  alive, are left out. A damaged file changes nothing. The revocations of\n"
             "  the backup are put in force before any key is written.\n",
    .example = "bruit restore -dry-run keys.backup",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS,
    BR_COMMAND_FLAGS(flags),
    .arity = {1, 1, "A file must be specified.", "Too many command line arguments. Only a file may be specified."},
    .completes = "path",
    .failure = "Nothing was changed",
    .run = restore_backup,
};
