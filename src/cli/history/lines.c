/* The entries of `bruit history`; see lines.h. */
#include "cli/history/lines.h"

#include "agent/history/sentence.h"
#include "text/date.h"

#include <stdlib.h>

/* Each question sends a datagram to every member. The rate matters only for -follow. */
#define QUESTIONS_MAX 60
#define QUESTIONS_PER_SECOND 1

/* No further question begins after this time. A member that does not answer takes a second. */
#define ASKING_TIME (2500 * BRUIT_MILLISECOND)

/* More deletes than this in one folder by one member, each within the pause of the one before, are a burst. */
#define BURST_MIN 10
#define BURST_PAUSE_MS 2000

/* NULL behind the last line. */
static struct br_line *line_at(const struct br_lines *lines, size_t index)
{
    struct br_line *items = (void *)lines->items.data;
    return index < lines->items.size / sizeof *items ? &items[index] : NULL;
}

static struct br_reply reply_of(struct br_cli *cli, const struct br_blob *encoded)
{
    return (struct br_reply){.decoder = &cli->session.decoder, .encoded = br_blob_bytes(encoded)};
}

void br_lines_add(struct br_lines *lines, struct br_reply entry)
{
    struct br_line line = {.id = br_reply_uint(entry, "ID"), .first_id = br_reply_uint(entry, "Replaces")};
    line.first_id = line.first_id != 0 ? line.first_id : line.id;
    br_blob_add(&line.entry, entry.encoded);
    lines->items.failed |= line.entry.failed;
    br_blob_add(&lines->items, br_bytes(&line, sizeof line));
    if (lines->items.failed)
        br_blob_release(&line.entry);
}

void br_lines_remove(struct br_lines *lines, uint64_t first_id)
{
    struct br_line *line;
    for (size_t i = 0; first_id != 0 && (line = line_at(lines, i)) != NULL; i++) {
        if (line->first_id == first_id) {
            br_blob_release(&line->entry);
            *line = *line_at(lines, lines->items.size / sizeof *line - 1);
            lines->items.size -= sizeof *line;
            return;
        }
    }
}

static int compare_lines(const void *a, const void *b)
{
    const struct br_line *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Returns their number. */
static size_t sort_lines(struct br_lines *lines)
{
    size_t count = lines->items.size / sizeof(struct br_line);
    if (count > 0)
        qsort(lines->items.data, count, sizeof(struct br_line), compare_lines);
    return count;
}

/* ------------------------------------------------------------------ bursts of deletes */

/* The key up to its first slash, or nothing. */
static struct bruit_bytes top_folder(struct br_reply entry)
{
    struct bruit_bytes key = br_reply_text(entry, "Key");
    const uint8_t *slash = key.size > 0 ? memchr(key.data, '/', key.size) : NULL;
    return br_bytes(key.data, slash != NULL ? (size_t)(slash - key.data) + 1 : 0);
}

static bool is_same_burst(struct br_reply before, struct br_reply entry)
{
    return br_reply_uint(entry, "Time") - br_reply_uint(before, "Time") <= BURST_PAUSE_MS &&
           br_bytes_equal(br_reply_text(before, "By"), br_reply_text(entry, "By")) &&
           br_bytes_equal(top_folder(before), top_folder(entry));
}

bool br_lines_fold(struct br_lines *lines, struct br_cli *cli, size_t limit)
{
    struct br_line *items = (void *)lines->items.data;
    size_t count = sort_lines(lines), kept = 0;
    for (size_t first = 0, end = 1; first < count; end++) {
        if (end < count && is_same_burst(reply_of(cli, &items[end - 1].entry), reply_of(cli, &items[end].entry)))
            continue;
        for (bool is_burst = end - first > BURST_MIN; is_burst && first < end - 1; items[end - 1].folded++)
            br_blob_release(&items[first++].entry);
        while (first < end)
            items[kept++] = items[first++];
    }
    for (size_t i = 0; kept - i > limit; i++) {
        br_blob_release(&items[i].entry);
        items[i].id = UINT64_MAX; /* the sort moves it to the end */
    }
    lines->items.size = kept * sizeof *items;
    lines->items.size = (sort_lines(lines) < limit ? kept : limit) * sizeof *items;
    return kept > limit;
}

/* ------------------------------------------------------------------ tokens and clients */

/* No request changes a health. Most of the agent's own entries have their client already. */
static bool needs_question(struct br_reply entry)
{
    return br_reply_uint(entry, "Written") != 0 && !br_reply_is(entry, "By", "") && br_reply_is(entry, "Client", "") &&
           !br_reply_is(entry, "Action", "health");
}

static void ask_for_token(struct br_cli *cli, struct br_line *line)
{
    struct br_reply entry = reply_of(cli, &line->entry), answer;
    const char *name = br_reply_is(entry, "Kind", "key")    ? "Key"
                       : br_reply_is(entry, "Instance", "") ? "Member"
                                                            : "Instance";
    uint64_t span_ms = br_reply_uint(entry, "Time") - br_reply_uint(entry, "Earliest") + 1;
    br_pack_map(&cli->request, NULL, 5);
    br_pack_text(&cli->request, "By", br_reply_text(entry, "By"));
    br_pack_text(&cli->request, "Action", br_reply_text(entry, "Action"));
    br_pack_text(&cli->request, "Name", br_reply_text(entry, name));
    br_pack_uint(&cli->request, "Written", br_reply_uint(entry, "Written"));
    br_pack_uint(&cli->request, "Span", br_reply_uint(entry, "Count") > 1 ? span_ms : 0);
    if (br_session_request(&cli->session, "history-token", &cli->request, &answer) == 0)
        br_blob_add(&line->answer, answer.encoded);
}

/* A member that is gone or silent is asked only once. */
static void share_silence(struct br_lines *lines, struct br_cli *cli, const struct br_line *asked)
{
    struct bruit_bytes member = br_reply_text(reply_of(cli, &asked->entry), "By");
    struct br_line *line;
    for (size_t i = 0; (line = line_at(lines, i)) != NULL; i++) {
        struct br_reply entry = reply_of(cli, &line->entry);
        if (line->answer.size == 0 && br_bytes_equal(br_reply_text(entry, "By"), member) && needs_question(entry))
            br_blob_add(&line->answer, br_blob_bytes(&asked->answer));
    }
}

/* The newest changes are asked about first, but deletes before all others. */
void br_lines_complete(struct br_lines *lines, struct br_cli *cli, bool may_ask)
{
    struct br_line *items = (void *)lines->items.data;
    size_t count = sort_lines(lines);
    bruit_time start = br_clock_now();
    if (lines->budget.burst == 0)
        br_token_bucket_init(&lines->budget, QUESTIONS_PER_SECOND, QUESTIONS_MAX, start);
    br_token_bucket_fill(&lines->budget, start);
    lines->unasked = 0;
    for (size_t i = 0; may_ask && i < 2 * count; i++) {
        struct br_line *line = &items[count - 1 - i % count];
        struct br_reply entry = reply_of(cli, &line->entry);
        if (line->answer.size > 0 || br_reply_is(entry, "Action", "deleted") != (i < count) || !needs_question(entry))
            continue;
        if (lines->budget.level > 0 && br_clock_now() - start < ASKING_TIME) {
            br_token_bucket_take(&lines->budget, 1);
            ask_for_token(cli, line);
        }
        if (line->answer.size == 0)
            lines->unasked++;
        else if (br_reply_bool(reply_of(cli, &line->answer), "Silent"))
            share_silence(lines, cli, line);
    }
}

/* ------------------------------------------------------------------ output */

static void write_json_fields(struct br_json *json, struct br_reply reply)
{
    static const char *const names[][2] = {
        {"ID", "id"},           {"Time", "time_ms"},      {"Earliest", "earliest_ms"},
        {"Kind", "kind"},       {"Action", "action"},     {"Member", "member"},
        {"Service", "service"}, {"Instance", "instance"}, {"Key", "key"},
        {"Prefix", "prefix"},   {"Health", "health"},     {"Was", "was"},
        {"By", "by"},           {"Detail", "detail"},     {"InstanceCount", "instance_count"},
        {"Count", "count"},     {"Replaces", "replaces"}, {"Token", "token"},
        {"Client", "client"},   {"Remark", "remark"},
    };
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *field = names[i][0], *key = names[i][1];
        switch (br_reply_type(reply, field)) {
        case BR_MP_INVALID: break;
        case BR_MP_INTEGER: br_json_uint(json, key, br_reply_uint(reply, field)); break;
        case BR_MP_BOOL: br_json_bool(json, key, br_reply_bool(reply, field)); break;
        case BR_MP_BINARY: br_json_bytes(json, key, br_reply_text(reply, field)); break;
        default: br_json_text(json, key, br_reply_text(reply, field)); break;
        }
    }
}

static void write_sentence(struct br_blob *out, struct br_cli *cli, const struct br_line *line)
{
    struct br_reply entry = reply_of(cli, &line->entry), answer = reply_of(cli, &line->answer);
    uint64_t time_ms = br_reply_uint(entry, "Time"), earliest_ms = br_reply_uint(entry, "Earliest");
    br_blob_add(out, br_reply_text(entry, "Text"));
    if (earliest_ms != 0 && earliest_ms / 1000 != time_ms / 1000) {
        bool is_same_day = strcmp(BR_LOCAL_TEXT("%F", earliest_ms / 1000), BR_LOCAL_TEXT("%F", time_ms / 1000)) == 0;
        br_blob_printf(out, " (between %s and %s)",
                       is_same_day ? BR_LOCAL_TEXT("%T", earliest_ms / 1000) : BR_LINE_TIME(earliest_ms),
                       BR_LOCAL_TEXT("%T", time_ms / 1000));
    }
    if (line->answer.size == 0)
        return;
    struct bruit_bytes remark = br_reply_text(answer, "Remark"), client = br_reply_text(answer, "Client");
    br_blob_text(out, client.size > 0 && br_reply_uint(entry, "Count") > 1 ? ", the last time" : "");
    br_history_write_requester(out, br_reply_text(answer, "Token"), client);
    if (remark.size > 0)
        br_blob_printf(out, " (token unknown: %.*s)", BR_PRINT_BYTES(remark));
}

/* It follows the token, which is only that of the last delete. */
static void write_folded(struct br_blob *out, struct br_cli *cli, const struct br_line *line)
{
    struct bruit_bytes folder = top_folder(reply_of(cli, &line->entry));
    br_blob_printf(out, "; %zu more keys%s", line->folded, folder.size > 0 ? " below " : "");
    if (folder.size > 0)
        br_history_write_name(out, folder);
    br_blob_text(out, " were deleted just before, which -kind=delete lists");
}

static void write_json(struct br_cli *cli, const struct br_line *line)
{
    struct br_reply entry = reply_of(cli, &line->entry);
    struct br_replies instances = br_reply_optional_list(entry, "Instances");
    write_json_fields(&cli->json, entry);
    if (line->answer.size > 0)
        write_json_fields(&cli->json, reply_of(cli, &line->answer));
    br_json_text(&cli->json, "text", br_reply_text(entry, "Text"));
    if (line->folded > 0)
        br_json_uint(&cli->json, "folded", line->folded);
    if (instances.count == 0)
        return;
    br_json_array(&cli->json, "instances");
    for (size_t i = 0; i < instances.count; i++) {
        br_json_object(&cli->json, NULL);
        write_json_fields(&cli->json, instances.items[i]);
        br_json_close(&cli->json);
    }
    br_json_close(&cli->json);
}

static bool write_line(struct br_cli *cli, const struct br_line *line, bool is_stream)
{
    if (!cli->is_json) {
        br_blob_printf(&cli->text, "%s  ", BR_LINE_TIME(br_reply_uint(reply_of(cli, &line->entry), "Time")));
        write_sentence(&cli->text, cli, line);
        if (line->folded > 0)
            write_folded(&cli->text, cli, line);
        br_blob_text(&cli->text, "\n");
    } else if (is_stream) {
        write_json(cli, line);
    } else {
        br_json_object(&cli->json, NULL);
        write_json(cli, line);
        br_json_close(&cli->json);
    }
    return !is_stream || br_cli_print_result(cli);
}

bool br_lines_write(struct br_lines *lines, struct br_cli *cli, bool is_stream)
{
    bool is_written = true;
    cli->text.failed |= lines->items.failed;
    for (size_t i = 0; is_written && line_at(lines, i) != NULL; i++)
        is_written = write_line(cli, line_at(lines, i), is_stream);
    br_lines_release(lines);
    return is_written;
}

void br_lines_release(struct br_lines *lines)
{
    struct br_line *line;
    for (size_t i = 0; (line = line_at(lines, i)) != NULL; i++) {
        br_blob_release(&line->entry);
        br_blob_release(&line->answer);
    }
    br_blob_release(&lines->items);
}
