/* JSON files; see json.h. */
#include "agent/syntax/json.h"

#include "agent/common/text.h"
#include "base/check.h"
#include "text/decode.h"
#include "text/json.h"

#include <stdio.h>

#define PARSE_FLAGS (JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL)
#define BLANKS " \t\r\n"
#define PLACE_MAX 128

/* The deepest key of a file is services[0].checks[0].header.NAME. */
#define LINES_DEPTH 6

/* A position in a text that ends with a zero byte. */
struct cursor {
    const char *at, *end;
    int line;
};

int br_json_file_read(struct br_json_file *file, const char *path, char why[BR_WHY_MAX])
{
    *file = (struct br_json_file){.root = NULL};
    return br_read_text_file(&file->text, path, why);
}

void br_json_file_release(struct br_json_file *file)
{
    br_secret_release(&file->text);
    json_decref(file->root);
    json_decref(file->lines);
}

static struct cursor start_of(struct br_blob *text)
{
    const char *start = br_blob_string(text);
    return (struct cursor){.at = start, .end = text->failed ? start : start + text->size, .line = 1};
}

static void advance(struct cursor *cursor, size_t size)
{
    BR_ASSERT(size <= (size_t)(cursor->end - cursor->at));
    for (; size > 0; size--)
        cursor->line += *cursor->at++ == '\n';
}

/* ------------------------------------------------------------------ characters that jansson refuses */

/* Whether the text begins with \uDXnn, where X is one of `digits`. */
static bool is_surrogate(const char *text, const char *digits)
{
    return text[0] == '\\' && text[1] == 'u' && (text[2] | 0x20) == 'd' &&
           strspn(text + 3, "0123456789abcdefABCDEF") >= 3 && strchr(digits, text[3] | 0x20) != NULL;
}

static void replace_invalid_characters(struct br_json_file *file)
{
    struct cursor in = start_of(&file->text);
    struct br_blob out = {.failed = file->text.failed};
    (void)br_blob_reserve(&out, file->text.size + 1); /* growing would leave copies of keys behind */
    while (in.at < in.end) {
        size_t size = br_rune_size(br_bytes(in.at, (size_t)(in.end - in.at)));
        bool is_valid = size > 0;
        if (is_surrogate(in.at, "89abcdef")) {
            is_valid = is_surrogate(in.at, "89ab") && is_surrogate(in.at + 6, "cdef");
            size = is_valid ? 12 : 6;
        } else if (in.at[0] == '\\' && in.at[1] == '\\') {
            size = 2;
        }
        br_blob_add(&out, is_valid ? br_bytes(in.at, size) : br_bytes_text("\xef\xbf\xbd"));
        if (!is_valid && file->replaced_line == 0)
            file->replaced_line = in.line;
        advance(&in, size == 0 ? 1 : size);
    }
    br_secret_release(&file->text);
    file->text = out;
}

/* ------------------------------------------------------------------ lines, which jansson does not keep */

static void name_place(char out[PLACE_MAX], const json_t *parent, const char *key, size_t index)
{
    (void)snprintf(out, PLACE_MAX, "%p %zu %.80s", (const void *)parent, key == NULL ? index : 0,
                   key == NULL ? "" : key);
}

int br_json_file_line(const struct br_json_file *file, const json_t *parent, const char *key, size_t index)
{
    char place[PLACE_MAX];
    BR_ASSERT(key == NULL ? json_is_array(parent) : json_is_object(parent));
    name_place(place, parent, key, index);
    return (int)json_integer_value(json_object_get(file->lines, place));
}

void br_json_file_set_line(struct br_json_file *file, const json_t *parent, const char *key, size_t index, int line)
{
    char place[PLACE_MAX];
    name_place(place, parent, key, index);
    (void)json_object_set_new_nocheck(file->lines, place, json_integer(line)); /* without memory it reads as 0 */
}

/* Parses the value at the cursor, and moves on to the next value or bracket. Without memory it moves to the end. */
static json_t *take_value(struct cursor *cursor)
{
    json_error_t result;
    size_t left = (size_t)(cursor->end - cursor->at);
    json_t *value = json_loadb(cursor->at, left, PARSE_FLAGS, &result);
    advance(cursor, value == NULL ? left : (size_t)result.position);
    advance(cursor, strspn(cursor->at, BLANKS ":,"));
    return value;
}

/* Records the lines of the members of `parent`, whose valid text is at the cursor, down to `depth` levels. */
static void record_lines(struct br_json_file *file, struct cursor cursor, const json_t *parent, int depth)
{
    bool is_object = *cursor.at == '{';
    if (depth == 0 || parent == NULL || (!is_object && *cursor.at != '['))
        return;
    advance(&cursor, 1 + strspn(cursor.at + 1, BLANKS));
    for (size_t index = 0; cursor.at < cursor.end && *cursor.at != '}' && *cursor.at != ']'; index++) {
        char place[PLACE_MAX];
        int line = cursor.line;
        json_t *key = is_object ? take_value(&cursor) : NULL;
        name_place(place, parent, json_string_value(key), index);
        if (file->repeated_line == 0 && json_object_get(file->lines, place) != NULL)
            file->repeated_line = line;
        (void)json_object_set_new_nocheck(file->lines, place, json_integer(line));
        record_lines(file, cursor,
                     is_object ? json_object_get(parent, json_string_value(key)) : json_array_get(parent, index),
                     depth - 1);
        json_decref(key);
        json_decref(take_value(&cursor));
    }
}

/* ------------------------------------------------------------------ syntax */

/* Guesses the cause of a syntax error from the token at which jansson has stopped. */
static const char *syntax_advice(const char *text, const json_error_t *problem)
{
    const char *last = text + (problem->position > 0 ? problem->position - 1 : 0), *before = last;
    while (before > text && strchr(BLANKS, *--before) != NULL)
        continue;
    if (json_error_code(problem) == json_error_premature_end_of_input)
        return "close every quote and bracket";
    if (json_error_code(problem) != json_error_invalid_syntax)
        return "remove this value";
    if (strstr(problem->text, "escape") != NULL)
        return "write a backslash as \\\\";
    if (strstr(problem->text, "newline") != NULL || strstr(problem->text, "control") != NULL)
        return "close the quote, or write a line break as \\n and a tab as \\t";
    if (*last == '`')
        return "remove the backticks";
    if (*last == '/' || *last == '#')
        return "remove the comment; JSON has none";
    if ((*last == '}' || *last == ']') && *before == ',')
        return "remove the comma before this bracket";
    if (*last == '\'' || (uint8_t)*last >= 0x80)
        return "use only plain blanks and plain double quotes (\")";
    if (problem->text[0] == '\'' && problem->text[1] == ':')
        return "write a colon after the key";
    if (problem->text[0] == '\'' && *last == '"')
        return "a comma is missing before it";
    return "put keys and texts in double quotes, and write true and false in lower case";
}

int br_json_file_mend(struct br_json_file *file, char why[BR_WHY_MAX])
{
    const char *problem = br_text_decode(&file->text); /* for a text from a variable, a flag or the store */
    if (problem != NULL)
        return br_why(why, file->text.failed ? BRUIT_ENOMEM : BRUIT_EINVAL, "%s", problem);
    if (file->text.size >= 4 && memchr(file->text.data, 0, 4) != NULL)
        return br_why(why, BRUIT_EINVAL, "the file is binary, or UTF-16 without a byte order mark: save it as UTF-8");
    replace_invalid_characters(file);
    (void)br_blob_string(&file->text); /* the final zero may need memory too */
    return file->text.failed ? br_why(why, BRUIT_ENOMEM, "out of memory") : 0;
}

int br_json_file_parse(struct br_json_file *file, char why[BR_WHY_MAX])
{
    json_error_t problem;
    BR_ASSERT(file->root == NULL);
    int error = br_json_file_mend(file, why);
    if (error != 0)
        return error;
    struct cursor start = start_of(&file->text), rest = start;
    advance(&start, strspn(start.at, BLANKS));
    if (start.at == start.end)
        return 0;
    file->root = json_loadb(rest.at, file->text.size, PARSE_FLAGS, &problem);
    if (file->root == NULL)
        return br_why(why, BRUIT_EINVAL, "%s%s (line %d, column %d): %s",
                      json_error_code(&problem) == json_error_premature_end_of_input ? "unexpected EOF: " : "",
                      problem.text, problem.line, problem.column, syntax_advice(rest.at, &problem));
    advance(&rest, (size_t)problem.position);
    advance(&rest, strspn(rest.at, BLANKS));
    file->trailing_line = rest.at < rest.end ? rest.line : 0;
    file->trailing_size = (size_t)(rest.end - rest.at);
    file->lines = json_object();
    record_lines(file, start, file->root, file->skips_lines ? 0 : LINES_DEPTH);
    return 0;
}
