/*
 * bruit history: prints the journal of an agent (docs/reference/history.md).
 *
 * Writes and deletes of keys are fetched apart from the other entries, or a flood of them would fill each answer.
 */
#include "cli/history/lines.h"

#include "agent/common/host.h"
#include "cli/history/times.h"
#include "text/date.h"

#define NEWEST 200    /* entries without -since */
#define NEWEST_FEW 10 /* writes of keys in an overview, and entries before those that -follow waits for */
#define PAGE 1000
#define LATE_PAGES_MAX 20 /* a flood that is faster than the command must not keep it reading */
#define WAIT (60 * BRUIT_SECOND)

/* A request that writes a key is left out, because the entry of the key has its token and client. */
#define KINDS_BUT_KEYS "member,service,other-request,security,agent"

struct options {
    const char *since, *until;
    struct br_values kinds;
    bool follows;
};

static const struct br_flag flags[] = {
    {"follow", BR_FLAG_SWITCH, offsetof(struct options, follows), NULL, NULL,
     "Go on printing new entries until interrupted."},
    {"kind", BR_FLAG_LIST, offsetof(struct options, kinds), "kind", NULL,
     "Only entries of this kind: member, service, key (or write, delete), request, security or agent. May be "
     "repeated, or have commas."},
    {"since", BR_FLAG_TEXT, offsetof(struct options, since), "time", NULL,
     "All entries from this time on, instead of the newest 200: 3h, 2d, 03:00, yesterday, 2027-01-31, "
     "\"2027-01-31 03:00\"."},
    {"until", BR_FLAG_TEXT, offsetof(struct options, until), "time", NULL,
     "No entries after this time. It includes the minute or day that it names."},
};

struct story {
    struct br_cli *cli;
    const char *name;
    struct br_period period;
    struct br_lines lines;
    bool has_subject;               /* an entry is about the name, and not only about the agent */
    bool has_more, has_more_writes; /* older entries were left out */

    /* From the agent's answers. */
    uint64_t last_id; /* later entries are left to follow() or fetch_late() */
    char self[BRUIT_NAME_MAX + 1];
    bool is_scoped, has_disk;
    char disk_error[BR_WHY_MAX];
    struct {
        char share[16];
        uint64_t since_ms;
    } complete[16];
    size_t complete_count;
};

/* ------------------------------------------------------------------ asking */

/* Begins the body of `history`. The caller adds two fields. */
static void begin_question(struct story *story, const char *kinds)
{
    struct br_blob *body = &story->cli->request;
    size_t count = 1;
    for (const char *at = kinds; (at = strchr(at, ',')) != NULL; at++)
        count++;
    br_pack_map(body, NULL, 6);
    br_pack_string(body, "Name", story->name);
    br_pack_uint(body, "Since", story->period.since_ms);
    br_pack_uint(body, "Until", story->period.until_ms);
    br_pack_array(body, "Kind", count);
    for (const char *at = kinds; count-- > 0; at += strcspn(at, ",") + 1)
        br_pack_text(body, NULL, br_bytes(at, strcspn(at, ",")));
}

static void note_completeness(struct story *story, struct br_reply share)
{
    size_t at = 0;
    while (at < story->complete_count && !br_bytes_equal(share.key, br_bytes_string(story->complete[at].share)))
        at++;
    if (at == sizeof story->complete / sizeof story->complete[0])
        return;
    story->complete_count += at == story->complete_count;
    (void)snprintf(story->complete[at].share, sizeof story->complete[at].share, "%.*s", BR_PRINT_BYTES(share.key));
    story->complete[at].since_ms = br_reply_uint(share, NULL);
}

/* Returns the entries. */
static struct br_replies take_answer(struct story *story, struct br_reply answer)
{
    struct br_replies entries = br_reply_list(answer, "Entries"), shares = br_reply_pairs(answer, "Complete");
    struct bruit_bytes self = br_reply_text(answer, "Self"), error = br_reply_text(answer, "DiskError");
    for (size_t i = 0; i < entries.count; i++) {
        struct br_reply entry = entries.items[i];
        bool is_subject =
            story->name[0] == 0 || !br_reply_is(entry, "Kind", "agent") || br_reply_is(entry, "Member", story->name);
        story->has_subject |= is_subject;
        /* Beside another name, the agent's own entries only mark gaps. That of a start has the whole gap. */
        if (is_subject || !(br_reply_is(entry, "Action", "stopped") || br_reply_is(entry, "Action", "synced")))
            br_lines_add(&story->lines, entry);
    }
    for (size_t i = 0; i < shares.count; i++)
        note_completeness(story, shares.items[i]);
    if (error.size == 0 && br_reply_is(answer, "Disk", "failing"))
        error = br_bytes_text("its log says why");
    (void)snprintf(story->self, sizeof story->self, "%.*s", BR_PRINT_BYTES(self));
    (void)snprintf(story->disk_error, sizeof story->disk_error, "%.*s", BR_PRINT_BYTES(error));
    story->is_scoped = br_reply_bool(answer, "Scoped");
    story->has_disk = !br_reply_is(answer, "Disk", "none");
    return entries;
}

/* A sum that grows gets a new ID, and so may have slipped past the pages that went back from `after`. */
static bool fetch_late(struct story *story, const char *kinds, uint64_t after)
{
    struct br_reply answer;
    for (size_t pages = 0; after != 0 && pages < LATE_PAGES_MAX; pages++) {
        begin_question(story, kinds);
        br_pack_uint(&story->cli->request, "After", after);
        br_pack_uint(&story->cli->request, "Limit", PAGE);
        if (!br_cli_call(story->cli, "history", &answer))
            return false;
        struct br_replies entries = br_reply_list(answer, "Entries");
        for (size_t i = 0; i < entries.count; i++)
            br_lines_remove(&story->lines, br_reply_uint(entries.items[i], "Replaces"));
        (void)take_answer(story, answer); /* we have the entries */
        after = br_reply_bool(answer, "More") ? br_reply_uint(answer, "Last") : 0;
    }
    return true;
}

/* Fetches the newest `limit` entries, page by page. Returns false after it has printed an error. */
static bool fetch_newest(struct story *story, const char *kinds, size_t limit, bool *has_more)
{
    bool follows = ((const struct options *)story->cli->options)->follows;
    story->last_id = follows ? story->last_id : 0;
    uint64_t before = story->last_id == 0 ? 0 : story->last_id + 1;
    struct br_reply answer;
    size_t pages = 0;
    for (*has_more = true; *has_more && limit > 0; pages++) {
        begin_question(story, kinds);
        br_pack_uint(&story->cli->request, "Before", before);
        br_pack_uint(&story->cli->request, "Limit", limit < PAGE ? limit : PAGE);
        if (!br_cli_call(story->cli, "history", &answer))
            return false;
        struct br_replies entries = take_answer(story, answer);
        story->last_id = story->last_id != 0 ? story->last_id : br_reply_uint(answer, "Last");
        *has_more = br_reply_bool(answer, "More") && entries.count > 0;
        limit -= entries.count < limit ? entries.count : limit;
        before = entries.count > 0 ? br_reply_uint(entries.items[0], "ID") : 0;
    }
    return follows || pages == 1 || fetch_late(story, kinds, story->last_id);
}

/* ------------------------------------------------------------------ what the answer lacks */

static uint64_t journal_start_ms(const struct story *story)
{
    uint64_t start_ms = UINT64_MAX;
    for (size_t i = 0; i < story->complete_count; i++)
        start_ms = story->complete[i].since_ms < start_ms ? story->complete[i].since_ms : start_ms;
    return start_ms;
}

/* Names the shares that have dropped entries from after `since_ms`. */
static void warn_of_losses(const struct story *story, uint64_t since_ms)
{
    for (size_t i = 0; i < story->complete_count; i++)
        if (story->complete[i].since_ms > since_ms)
            br_cli_warn(story->cli, "entries of the kind %s from before %s had to make room for newer ones",
                        story->complete[i].share, BR_LINE_TIME(story->complete[i].since_ms));
}

/* It names the period, because a time of day that has not come yet is yesterday's. */
static void warn_of_no_entry(const struct story *story)
{
    const struct options *options = story->cli->options;
    struct br_blob rest = BR_BLOB_EMPTY;
    br_blob_text(&rest, options->kinds.count > 0 ? " of that kind" : "");
    if (story->name[0] != 0)
        br_blob_printf(&rest, " about %s", story->name);
    if (options->since != NULL)
        br_blob_printf(&rest, " from %s", BR_LINE_TIME(story->period.since_ms));
    if (options->until != NULL)
        br_blob_printf(&rest, " until %s", BR_LINE_TIME(story->period.until_ms));
    br_cli_warn(story->cli, "%s has no entry%s%s%s", story->self, br_blob_string(&rest),
                story->is_scoped ? " that this token's scopes may read" : "",
                options->kinds.count > 0 ? "; -kind=agent shows when it was down or cut off" : "");
    br_blob_release(&rest);
}

static void warn_of_omissions(const struct story *story)
{
    const struct br_cli *cli = story->cli;
    const struct options *options = cli->options;
    uint64_t start_ms = journal_start_ms(story), since_ms = story->period.since_ms;
    if (!story->has_subject && !options->follows)
        warn_of_no_entry(story);
    if (story->complete_count > 0 && start_ms > since_ms && (since_ms != 0 || !story->has_subject))
        br_cli_warn(cli, "the journal of %s reaches back only to %s%s", story->self, BR_LINE_TIME(start_ms),
                    story->has_disk ? "" : ": it has no data directory, and forgets at each restart");
    warn_of_losses(story, since_ms > start_ms ? since_ms : start_ms);
    if ((story->has_more || (story->has_more_writes && story->name[0] != 0)) && !options->follows)
        br_cli_warn(cli, "older entries are left out: -since prints all from a time on");
    if (story->has_more_writes && story->name[0] == 0)
        br_cli_warn(cli, "older writes of keys are left out: name a key or prefix, or add -kind=write");
    if (story->lines.unasked > 0)
        br_cli_warn(cli, "the tokens of %zu older changes were not asked for: name one, or choose a shorter time",
                    story->lines.unasked);
    if (story->disk_error[0] != 0)
        br_cli_warn(cli, "the journal of %s cannot use its disk: %s", story->self, story->disk_error);
}

static void write_summary(const struct story *story, struct br_json *json)
{
    br_json_string(json, "agent", story->self);
    br_json_bool(json, "more", story->has_more || story->has_more_writes);
    br_json_string(json, "disk", !story->has_disk ? "none" : story->disk_error[0] != 0 ? "failing" : "ok");
    br_json_object(json, "complete_since_ms");
    for (size_t i = 0; i < story->complete_count; i++)
        br_json_uint(json, story->complete[i].share, story->complete[i].since_ms);
    br_json_close(json);
}

/* ------------------------------------------------------------------ the command */

static bool write_lines(struct story *story, bool is_stream)
{
    br_lines_complete(&story->lines, story->cli, !story->is_scoped);
    return br_lines_write(&story->lines, story->cli, is_stream);
}

/* An overview reads all deletes, so that a single one still shows after the delete of a large folder. */
static bool fetch_all_kinds(struct story *story, size_t limit)
{
    const struct options *options = story->cli->options;
    bool has_name = story->name[0] != 0, folds = !has_name && !options->follows, has_more_deletes;
    if (folds && !fetch_newest(story, "delete", SIZE_MAX, &has_more_deletes))
        return false;
    has_more_deletes = folds && br_lines_fold(&story->lines, story->cli, limit);
    if (!fetch_newest(story, folds ? KINDS_BUT_KEYS : KINDS_BUT_KEYS ",delete", limit, &story->has_more))
        return false;
    story->has_more |= has_more_deletes;
    return fetch_newest(story, "write", has_name ? limit : NEWEST_FEW, &story->has_more_writes);
}

static bool print_past(struct story *story, const char *kinds)
{
    struct br_cli *cli = story->cli;
    const struct options *options = cli->options;
    size_t limit = options->since != NULL ? SIZE_MAX : options->follows ? NEWEST_FEW : NEWEST;
    if (options->kinds.count > 0 ? !fetch_newest(story, kinds, limit, &story->has_more)
                                 : !fetch_all_kinds(story, limit))
        return false;
    if (!options->follows) {
        write_summary(story, &cli->json);
        br_json_array(&cli->json, "entries");
    }
    if (!write_lines(story, options->follows) || !br_cli_print_result(cli))
        return false;
    if (!cli->is_json)
        warn_of_omissions(story);
    return true;
}

/* Returns after an error, which it has printed. */
static void follow(struct story *story, const char *kinds)
{
    struct br_cli *cli = story->cli;
    const char *ended = "The agent has ended the connection: it has probably stopped.";
    struct br_reply answer;
    for (uint64_t seen_until_ms = 0;;) {
        begin_question(story, kinds);
        br_pack_uint(&cli->request, "After", story->last_id);
        br_pack_uint(&cli->request, "Wait", seen_until_ms == 0 ? 0 : WAIT);
        int error = br_session_request(&cli->session, "history", &cli->request, &answer);
        if (error == BRUIT_EREMOTE) {
            (void)br_cli_session_error(cli);
            return;
        }
        if (error != 0 && br_cli_resume_stream(cli, ended))
            continue;
        if (error != 0)
            return;
        struct br_replies entries = take_answer(story, answer);
        if (seen_until_ms != 0 && entries.count > 0)
            warn_of_losses(story, seen_until_ms);
        bool is_behind = br_reply_bool(answer, "More") && entries.count > 0;
        seen_until_ms =
            is_behind ? br_reply_uint(entries.items[entries.count - 1], "Time") : br_reply_uint(answer, "Now");
        story->last_id = br_reply_uint(answer, "Last");
        if (!write_lines(story, true))
            return;
    }
}

static int print_history(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct story story = {.cli = cli, .name = cli->word_count == 1 ? cli->words[0] : ""};
    struct br_blob kinds = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX];
    if (cli->word_count == 1 && story.name[0] == 0)
        return br_cli_usage_error(cli, "The name is empty. Leave it out to see everything.");
    if (options->follows && options->until != NULL)
        return br_cli_usage_error(cli, "-follow has no end, so it cannot be used with -until.");
    if (!br_period_parse(&story.period, options->since, options->until, br_wall_ms(), why))
        return br_cli_error(cli, "%s", why);
    if (options->follows && !br_cli_begin_stream(cli))
        return 1;
    br_blob_text(&kinds, options->kinds.count == 0 ? KINDS_BUT_KEYS ",delete,write" : "");
    for (size_t i = 0; i < options->kinds.count; i++)
        br_blob_printf(&kinds, "%s%s", i > 0 ? "," : "", options->kinds.items[i]);
    bool is_printed = print_past(&story, br_blob_string(&kinds));
    if (is_printed && options->follows)
        follow(&story, br_blob_string(&kinds));
    br_lines_release(&story.lines);
    br_blob_release(&kinds);
    return !is_printed || options->follows;
}

const struct br_command br_command_history = {
    .name = "history",
    .synopsis = "Shows what happened in the cluster, when, and who did it",
    .usage = "Usage: bruit history [options] [name]\n\n"
             "  Prints what the agent saw: members that joined or failed, instances and their\n"
             "  health, keys that were written or deleted, changes of tokens, and its own\n"
             "  gaps. The name is a member, a service, an instance, a key or a prefix of keys.\n"
             "  For a change that another agent took, it asks that agent for the token's name\n"
             "  and the client. Times are local. Needs a bruit agent.\n",
    .example = "bruit history -since=3h web-2",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS,
    BR_COMMAND_FLAGS(flags),
    .arity = {.max = 1, .too_many = "Too many command line arguments. Put a time with a blank in quotes."},
    .completes = "member",
    .failure = "Error reading the history",
    .run = print_history,
};
