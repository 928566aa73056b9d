/* A recursive descent parser for HCL; see hcl.h. */
#include "agent/syntax/hcl.h"

#include "agent/common/text.h"
#include "agent/syntax/hcl_text.h"
#include "base/check.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

/* Definitions nest six levels deep. */
#define DEPTH_MAX 16

struct parser {
    struct br_json_file *file;
    const char *at, *end; /* there is a zero byte at `end`, and none before */
    int line;
    int error;
    char *why;
};

/* A gossip key or a token begins with so many letters of base64. Every client may read the error of a reload. */
#define SECRET_RUN_MIN 16
#define BASE64_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

/* Keeps the first error, and skips the rest of the text. Returns NULL. */
static json_t *fail_syntax(struct parser *p, const char *advice)
{
    int size = 0;
    while (size < 30 && isprint((unsigned char)p->at[size]) && strspn(p->at + size, BASE64_LETTERS) < SECRET_RUN_MIN)
        size++;
    if (p->error == 0 && p->at == p->end)
        p->error = br_why(p->why, BRUIT_EINVAL, "line %d: unexpected EOF: close every quote and bracket", p->line);
    else if (p->error == 0 && (uint8_t)*p->at >= 0x80)
        p->error = br_why(p->why, BRUIT_EINVAL,
                          "line %d: outside plain double quotes, use only ASCII letters and blanks", p->line);
    else if (p->error == 0 && size == 0)
        p->error = br_why(p->why, BRUIT_EINVAL, "line %d: %s", p->line, advice);
    else if (p->error == 0)
        p->error = br_why(p->why, BRUIT_EINVAL, "line %d: near '%.*s': %s", p->line, size, p->at, advice);
    p->at = p->end;
    return NULL;
}

static void skip_bytes(struct parser *p, size_t size)
{
    BR_ASSERT(size <= (size_t)(p->end - p->at));
    for (; size > 0; size--)
        p->line += *p->at++ == '\n';
}

/* Skips blanks and comments, and returns the next character. */
static char peek_token(struct parser *p)
{
    for (;;) {
        skip_bytes(p, strspn(p->at, " \t\r\n"));
        if (*p->at == '#' || (p->at[0] == '/' && p->at[1] == '/')) {
            skip_bytes(p, strcspn(p->at, "\n"));
        } else if (p->at[0] == '/' && p->at[1] == '*') {
            const char *close = strstr(p->at + 2, "*/");
            if (close == NULL)
                (void)fail_syntax(p, "close this comment");
            else
                skip_bytes(p, (size_t)(close + 2 - p->at));
        } else {
            return *p->at;
        }
    }
}

static bool take_token(struct parser *p, char token)
{
    bool is_there = peek_token(p) == token;
    skip_bytes(p, is_there);
    return is_there;
}

static size_t word_size(const char *text)
{
    size_t size = 0;
    while (isalnum((unsigned char)text[size]) || text[size] == '_' || text[size] == '-' || text[size] == '.')
        size++;
    return size;
}

static json_t *parse_text(struct parser *p)
{
    struct br_blob text = BR_BLOB_EMPTY;
    size_t size = br_hcl_text_read(p->at, &text);
    json_t *value = size == 0 || text.failed ? NULL : json_string(br_blob_string(&text));
    br_secret_release(&text); /* it may be a key */
    if (value == NULL)
        return fail_syntax(
            p, "close the quote on this line and each ${ in it, write a backslash as \\\\, and escape only UTF-8");
    skip_bytes(p, size);
    return value;
}

/* As in C, a whole number that begins with 0x is hexadecimal, and one that begins with 0 is octal. */
static json_t *parse_number(struct parser *p)
{
    char *whole_end, *end;
    double whole = (double)strtoll(p->at, &whole_end, 0), number = strtod(p->at, &end);
    bool is_whole = p->at + strspn(p->at, "-0123456789abcdefABCDEFxX") == end && whole_end == end;
    bool is_decimal = p->at + strspn(p->at, "-+0123456789.eE") >= end;
    bool is_bad_octal = p->at[*p->at == '-'] == '0' && !is_whole && p->at + strspn(p->at, "-0123456789") == end;
    if (end == p->at || word_size(end) > 0 || !(is_whole || is_decimal) || is_bad_octal || !isfinite(number))
        return fail_syntax(p, "put texts and durations in double quotes");
    skip_bytes(p, (size_t)(end - p->at));
    return json_real(is_whole && fabs(number) < 0x1p62 ? whole : number);
}

/* A quoted text, a number, true, false or null. */
static json_t *parse_scalar(struct parser *p)
{
    if (*p->at == '"')
        return parse_text(p);
    if (!isalpha((unsigned char)*p->at))
        return parse_number(p);
    json_t *value = json_loadb(p->at, word_size(p->at), JSON_DECODE_ANY, NULL);
    if (value == NULL)
        return fail_syntax(p, "put texts and durations in double quotes");
    skip_bytes(p, word_size(p->at));
    return value;
}

/* Returns the line that holds only `marker`, or NULL. The search begins with the line after `line`. */
static const char *find_heredoc_end(const char *line, const char *marker, size_t size)
{
    while (size > 0 && (line = strchr(line, '\n')) != NULL) {
        line++;
        const char *word = line + strspn(line, " \t");
        if (strncmp(word, marker, size) == 0 && strcspn(word + size, "\n") == strspn(word + size, " \t\r"))
            return line;
    }
    return NULL;
}

/* With <<- each line loses as much indentation as the closing marker has. */
static json_t *parse_heredoc(struct parser *p)
{
    struct br_blob text = BR_BLOB_EMPTY;
    bool is_indented = p->at[2] == '-';
    const char *marker = p->at + 2 + is_indented, *last = find_heredoc_end(marker, marker, word_size(marker));
    if (last == NULL)
        return fail_syntax(p, "end the text with a line that has only this word");
    size_t indent = is_indented ? strspn(last, " \t") : 0;
    for (skip_bytes(p, strcspn(p->at, "\n") + 1); p->at < last;) {
        size_t blanks = strspn(p->at, " \t");
        skip_bytes(p, blanks < indent ? blanks : indent);
        size_t size = strcspn(p->at, "\n");
        br_blob_add(&text, br_bytes(p->at, size - (size > 0 && p->at[size - 1] == '\r')));
        br_blob_text(&text, "\n");
        skip_bytes(p, size + 1);
    }
    skip_bytes(p, strcspn(p->at, "\n"));
    json_t *value = text.failed ? NULL : json_string(br_blob_string(&text));
    br_blob_release(&text);
    return value;
}

static json_t *parse_value(struct parser *p, int depth);

/* Takes over `item`. */
static void append_item(struct parser *p, json_t *list, json_t *item, int line)
{
    br_json_file_set_line(p->file, list, NULL, json_array_size(list), line);
    if (json_array_append_new(list, item) != 0)
        (void)fail_syntax(p, "out of memory");
}

static json_t *parse_list(struct parser *p, int depth)
{
    json_t *list = json_array();
    while (p->error == 0 && !take_token(p, ']')) {
        int line = p->line;
        append_item(p, list, parse_value(p, depth), line);
        if (!take_token(p, ',') && *p->at != ']')
            (void)fail_syntax(p, "a comma or ] is missing before it");
    }
    return list;
}

/* Takes over `value`. Objects and lists under a repeated key are joined in one list; another value replaces the old. */
static void set_member(struct parser *p, json_t *object, const char *key, json_t *value, int line)
{
    json_t *old = json_object_get(object, key);
    if ((json_is_object(old) || json_is_array(old)) && (json_is_object(value) || json_is_array(value))) {
        json_t *list = json_is_array(old) ? json_incref(old) : json_array();
        if (json_is_object(old))
            append_item(p, list, json_incref(old), br_json_file_line(p->file, object, key, 0));
        if (json_is_object(value))
            append_item(p, list, json_incref(value), line);
        for (size_t i = 0; i < json_array_size(value); i++)
            append_item(p, list, json_incref(json_array_get(value, i)), br_json_file_line(p->file, value, NULL, i));
        json_decref(value);
        value = list;
    } else if (old != NULL && p->file->repeated_line == 0) {
        p->file->repeated_line = line;
    }
    br_json_file_set_line(p->file, object, key, 0, line);
    if (json_object_set_new(object, key, value) != 0)
        (void)fail_syntax(p, "out of memory");
}

/* A label may lack quotes. Without the { that must follow, such a word is rather a value that lacks its =. */
static bool is_at_label(const struct parser *p)
{
    const char *after = p->at + word_size(p->at);
    for (int count = 0; count < DEPTH_MAX && after > p->at; count++)
        after += strspn(after, " \t") + word_size(after + strspn(after, " \t"));
    return *p->at == '"' || (after > p->at && (*after == '"' || after[strspn(after, "\r\n \t")] == '{'));
}

static void parse_member(struct parser *p, json_t *object, int depth)
{
    int line = p->line;
    size_t size = word_size(p->at);
    json_t *name = size > 0 ? json_stringn(p->at, size) : *p->at == '"' ? parse_scalar(p) : NULL;
    const char *key = json_string_value(name);
    if (key == NULL) {
        (void)fail_syntax(p, "expected a key, as in name = \"web\"");
        return;
    }
    skip_bytes(p, size);
    if (take_token(p, '=') || *p->at == '{') {
        set_member(p, object, key, parse_value(p, depth), line);
    } else if (p->line == line && depth < DEPTH_MAX && is_at_label(p)) {
        if (json_object_get(object, key) == NULL)
            set_member(p, object, key, json_object(), line);
        if (!json_is_object(json_object_get(object, key)))
            (void)fail_syntax(p, "this key has a value already");
        parse_member(p, json_object_get(object, key), depth + 1);
    } else {
        p->line = line;
        (void)fail_syntax(p, "write = between a key and its value");
    }
    json_decref(name);
}

/* Reads members up to `closer`, which is 0 for the whole file. */
static json_t *parse_members(struct parser *p, char closer, int depth)
{
    json_t *object = json_object();
    while (p->error == 0 && peek_token(p) != closer) {
        parse_member(p, object, depth);
        (void)take_token(p, ',');
    }
    (void)take_token(p, '}');
    return object;
}

static json_t *parse_value(struct parser *p, int depth)
{
    BR_ASSERT(depth <= DEPTH_MAX);
    if (depth == DEPTH_MAX)
        return fail_syntax(p, "too many brackets are open");
    if (take_token(p, '{'))
        return parse_members(p, '}', depth + 1);
    if (take_token(p, '['))
        return parse_list(p, depth + 1);
    return p->at[0] == '<' && p->at[1] == '<' ? parse_heredoc(p) : parse_scalar(p);
}

int br_hcl_file_parse(struct br_json_file *file, char why[BR_WHY_MAX])
{
    BR_ASSERT(file->root == NULL);
    int error = br_json_file_mend(file, why);
    if (error != 0)
        return error;
    const char *text = br_blob_string(&file->text);
    if (text[strspn(text, " \t\r\n")] == '{')
        return br_json_file_parse(file, why);
    if (strlen(text) != file->text.size)
        return br_why(why, BRUIT_EINVAL, "the file has a zero byte: save it as UTF-8 text");
    /* A lone CR ends a line too. Otherwise the first comment would swallow such a file. */
    for (size_t i = 0; i < file->text.size; i++)
        if (text[i] == '\r' && text[i + 1] != '\n')
            file->text.data[i] = '\n';
    struct parser p = {.file = file, .at = text, .end = text + file->text.size, .line = 1, .why = why};
    file->lines = json_object();
    file->root = parse_members(&p, 0, 0);
    return p.error;
}
