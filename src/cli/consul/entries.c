/* Splits a list of JSON into its entries; see entries.h. jansson parses each, but cannot parse a list in parts. */
#include "cli/consul/entries.h"

#include <ctype.h>
#include <errno.h>

/* The largest value of a store takes 683 KiB in base64. Parsed, an entry can take 40 times its size. */
#define ENTRY_SIZE_MAX ((size_t)4 << 20)
#define ENTRY_TOO_LARGE "it is too large: an entry has at most 4 MiB, and a value 512 KiB"

/* With the room for one more entry, the buffer stays within 64 MiB, which is what a store holds by default. */
#define BATCH_SIZE ((size_t)60 << 20)

#define NO_LIST "it is no list in JSON: write a list, as \"export\" prints it"

static void fail_entries(struct br_entries *entries, const char *problem)
{
    const char *word = entries->call->words[0];
    entries->failed = true;
    if (entries->input.file == NULL || ferror(entries->input.file))
        (void)br_invocation_fail("Error! Failed to read file: %s: %s", word + (word[0] == '@'), strerror(errno));
    else
        (void)br_invocation_fail("Cannot unmarshal data: %s%s",
                                 entries->input.problem != NULL ? entries->input.problem : problem,
                                 strchr("@-[", word[0]) != NULL ? "" : ": write @FILE for a file");
}

static int next_byte(struct br_entries *entries)
{
    int byte = br_text_stream_next(&entries->input);
    entries->line += byte == '\n';
    return byte;
}

/* Returns `byte` or the first one behind it that is not blank; or a blank one, if the blanks have no end. */
static int skip_blanks(struct br_entries *entries, int byte)
{
    for (size_t size = 0; isspace(byte) && size < ENTRY_SIZE_MAX; size++)
        byte = next_byte(entries);
    return byte;
}

void br_entries_open(struct br_entries *entries, struct br_invocation *call, br_entry_check_fn *check)
{
    *entries = (struct br_entries){.call = call, .check = check, .line = 1};
    if (call->word_count == 0 || call->words[0][0] == 0) {
        entries->failed = br_invocation_fail("Error! Missing DATA argument");
        return;
    }
    entries->input.file = br_invocation_open_data(call->words[0]);
    if (entries->input.file == NULL || skip_blanks(entries, next_byte(entries)) != '[')
        fail_entries(entries, NO_LIST);
}

/* Appends the text from `byte` up to the comma or bracket that ends the entry. Returns NULL, or what is wrong. */
static const char *split_entry(struct br_entries *entries, int byte, bool *is_last)
{
    uint8_t *text = br_blob_reserve(&entries->batch, ENTRY_SIZE_MAX + 1);
    size_t size = 0, depth = 0;
    bool is_in_text = false, is_escaped = false;
    if (text == NULL)
        return "out of memory";
    for (; is_in_text || depth > 0 || (byte != ',' && byte != ']'); byte = next_byte(entries)) {
        if (byte == EOF || byte == 0)
            return byte == 0 ? "it has a zero byte" : "the input ends before the list does";
        if (size == ENTRY_SIZE_MAX)
            return ENTRY_TOO_LARGE;
        text[size++] = (uint8_t)byte;
        is_in_text ^= byte == '"' && !is_escaped;
        is_escaped = is_in_text && byte == '\\' && !is_escaped;
        depth += !is_in_text && (byte == '[' || byte == '{');
        depth -= !is_in_text && (byte == ']' || byte == '}') && depth > 0;
    }
    text[size] = 0;
    entries->batch.size += size + 1;
    *is_last = byte == ']';
    return NULL;
}

static json_t *parse_entry_at(struct br_entries *entries, size_t at)
{
    return br_invocation_parse(br_bytes_string((const char *)entries->batch.data + at), entries->call->why);
}

/* Adds an entry to the batch, or sets `failed`. */
static void read_entry(struct br_entries *entries)
{
    char why[BR_WHY_MAX];
    int first = skip_blanks(entries, next_byte(entries));
    size_t at = entries->batch.size, line = entries->line;
    bool is_last = first == ']' && entries->count == 0; /* of an empty list */
    if (!is_last) {
        const char *problem =
            first == ']' ? "remove the comma before the closing bracket" : split_entry(entries, first, &is_last);
        json_t *entry = problem == NULL ? parse_entry_at(entries, at) : NULL;
        bool is_valid = entry != NULL && entries->check(entries->call, entry);
        json_decref(entry);
        if (!is_valid) {
            (void)br_why(why, BRUIT_EINVAL, "entry %zu, at line %zu: %.800s", entries->count + 1, line,
                         problem != NULL ? problem : entries->call->why);
            fail_entries(entries, why);
            return;
        }
        entries->count++;
    }
    if (is_last && (skip_blanks(entries, next_byte(entries)) != EOF || ferror(entries->input.file) ||
                    entries->input.problem != NULL))
        fail_entries(entries, "something follows the list: import one export at a time");
    entries->has_ended = is_last;
}

json_t *br_entries_next(struct br_entries *entries)
{
    json_decref(entries->entry);
    entries->entry = NULL;
    if (entries->number == entries->count) {
        entries->batch.size = entries->batch_at = 0;
        while (!entries->failed && !entries->has_ended && entries->batch.size < BATCH_SIZE)
            read_entry(entries);
    }
    if (entries->failed || entries->number == entries->count)
        return NULL;
    entries->entry = parse_entry_at(entries, entries->batch_at);
    if (entries->entry == NULL)
        fail_entries(entries, entries->call->why);
    entries->batch_at += strlen((const char *)entries->batch.data + entries->batch_at) + 1;
    entries->number += entries->entry != NULL;
    return entries->entry;
}

bool br_entries_close(struct br_entries *entries)
{
    bool is_whole = entries->has_ended && !entries->failed;
    if (!is_whole && entries->number > 0)
        (void)br_invocation_fail("The import has stopped after entry %zu, before the end of its input: run it again",
                                 entries->number);
    if (entries->input.file != NULL && entries->input.file != stdin)
        (void)fclose(entries->input.file);
    json_decref(entries->entry);
    br_blob_release(&entries->batch);
    br_blob_release(&entries->input.raw);
    br_blob_release(&entries->input.text);
    return is_whole;
}
