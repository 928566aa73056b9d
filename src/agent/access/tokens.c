/* Reads the token file; see tokens.h. A mistake refuses the whole file, because a guess could grant too much. */
#include "agent/access/tokens.h"

#include "agent/common/text.h"
#include "base/check.h"
#include "text/decode.h"
#include "text/file.h"
#include "text/word.h"

#include <ctype.h>
#include <stdlib.h>

#define NAME_WORD "name="

static const char *const scope_words[] = {
    [BR_SCOPE_KEY] = "key:", [BR_SCOPE_TOPIC] = "topic:", [BR_SCOPE_SERVICE] = "service:"};

static bool starts_with(struct bruit_bytes text, const char *start)
{
    return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

static struct bruit_bytes without_start(struct bruit_bytes text, const char *start)
{
    BR_ASSERT(starts_with(text, start));
    return br_bytes(text.data + strlen(start), text.size - strlen(start));
}

static bool is_one_of(uint8_t c, const char *set)
{
    return c != 0 && strchr(set, c) != NULL;
}

/* ------------------------------------------------------------------ lines */

/*
 * The size of the blank at the start of `text`, or 0. A line that is copied from a web page brings no-break and
 * zero-width spaces, and files that are joined bring their byte order marks and the Ctrl-Z of DOS.
 */
static size_t blank_size(struct bruit_bytes text)
{
    static const char *const blanks[] = {" ", "\t", "\r", "\f", "\x1a", "\xc2\xa0", "\xe2\x80\x8b", "\xef\xbb\xbf"};
    for (size_t i = 0; i < sizeof blanks / sizeof blanks[0]; i++)
        if (starts_with(text, blanks[i]))
            return strlen(blanks[i]);
    return 0;
}

static struct bruit_bytes read_line(struct br_reader *text)
{
    struct bruit_bytes rest = br_reader_rest(text);
    const uint8_t *end = memchr(rest.data, '\n', rest.size);
    size_t size = end == NULL ? rest.size : (size_t)(end - rest.data);
    return br_bytes(br_read_bytes(text, size + (end != NULL)).data, size);
}

/* Takes a word from the reader. It is empty at the end of the line, and where a comment begins. */
static struct bruit_bytes read_word(struct br_reader *line)
{
    for (size_t size; (size = blank_size(br_reader_rest(line))) > 0;)
        (void)br_read_bytes(line, size);
    struct bruit_bytes rest = br_reader_rest(line);
    size_t size = 0;
    while (size < rest.size && rest.data[0] != '#' && blank_size(br_bytes(rest.data + size, rest.size - size)) == 0)
        size++;
    return br_read_bytes(line, size);
}

static enum br_scope_kind scope_kind_of(struct bruit_bytes word)
{
    for (enum br_scope_kind kind = BR_SCOPE_KEY; kind <= BR_SCOPE_SERVICE; kind++)
        if (starts_with(word, scope_words[kind]))
            return kind;
    return BR_SCOPE_NONE;
}

bool br_word_is_scope(struct bruit_bytes word)
{
    return scope_kind_of(word) != BR_SCOPE_NONE || br_bytes_equal(word, br_bytes_text("metrics"));
}

static bool is_valid_secret(struct bruit_bytes secret)
{
    for (size_t i = 0; i < secret.size; i++)
        if (secret.data[i] < ' ' || secret.data[i] > '~')
            return false;
    return secret.size > 0 && secret.size <= BR_TOKEN_SIZE_MAX;
}

bool br_token_parse_hash(struct br_sha256 *hash, struct bruit_bytes hex)
{
    if (hex.size != 2 * sizeof hash->bytes)
        return false;
    for (size_t i = 0; i < hex.size; i += 2) {
        if (!isxdigit(hex.data[i]) || !isxdigit(hex.data[i + 1]))
            return false;
        hash->bytes[i / 2] = (uint8_t)strtoul((char[]){(char)hex.data[i], (char)hex.data[i + 1], 0}, NULL, 16);
    }
    return true;
}

/* The functions that judge a part of a line return NULL, or what is wrong as a clause that follows "line 3". */
static const char *judge_name(struct bruit_bytes name, const struct br_sha256 *hash)
{
    struct br_sha256 of_name = br_sha256_of(name);
    size_t size = 0;
    while (size < name.size && (isalnum(name.data[size]) || is_one_of(name.data[size], "._-")))
        size++;
    if (size == 0 || size != name.size || size > BR_TOKEN_NAME_MAX)
        return "has an invalid name: write up to 64 letters, digits, '.', '_' and '-' behind name=";
    if (br_sha256_compare(&of_name, hash) == 0)
        return "has its token as its name, which the log shows: choose another name";
    return NULL;
}

/* Spring's folders have commas, as in config/shop,prod/. But "key:a/,key:b/" was meant as two scopes. */
static bool is_list(enum br_scope_kind kind, struct bruit_bytes rest)
{
    return starts_with(rest, ",") && (kind != BR_SCOPE_KEY || scope_kind_of(without_start(rest, ",")) != BR_SCOPE_NONE);
}

static const char *judge_scope(enum br_scope_kind kind, struct bruit_bytes scope)
{
    struct bruit_bytes reserved = br_bytes_text(BR_RESERVED_KEY_PREFIX);
    if (scope.size == 0) /* an unset variable of a script must not grant all keys */
        return "has an empty scope: write a prefix or a name directly behind the colon, or * for all";
    for (size_t i = 0; i < scope.size; i++) {
        struct bruit_bytes rest = br_bytes(scope.data + i, scope.size - i);
        if (scope.data[i] < ' ' || scope.data[i] == 0x7f)
            return "has a control character in a scope: remove it";
        if (is_one_of(scope.data[i], "\"';") || is_list(kind, rest) || starts_with(rest, "\xe2\x80"))
            return "has a quote, a comma or other punctuation in a scope: write each scope as a plain word, such as "
                   "service:web service:api";
        if (scope.data[i] == '*' && scope.size > 1 && (kind != BR_SCOPE_SERVICE || rest.size > 1))
            return "has a * inside a scope: key: and topic: take a prefix such as key:app/, service: takes a name "
                   "that may end in *, and * alone means all";
    }
    if (kind == BR_SCOPE_KEY &&
        memcmp(scope.data, reserved.data, scope.size < reserved.size ? scope.size : reserved.size) == 0)
        return "has a prefix that covers the reserved keys under " BR_RESERVED_KEY_PREFIX ": choose another";
    return NULL;
}

/* Appends a grant for each scope that is left in `line`, or `grant` itself if there is none. */
static const char *parse_scopes(struct br_blob *grants, struct br_grant grant, struct br_reader *line)
{
    struct br_reader again = *line;
    for (struct bruit_bytes word; (word = read_word(&again)).size > 0;) {
        if (!starts_with(word, NAME_WORD))
            continue;
        if (grant.name.size > 0)
            return "has two names: keep one";
        grant.name = without_start(word, NAME_WORD);
        const char *wrong = judge_name(grant.name, &grant.hash);
        if (wrong != NULL)
            return wrong;
    }
    for (struct bruit_bytes word; (word = read_word(line)).size > 0;) {
        if (starts_with(word, NAME_WORD))
            continue;
        if (br_bytes_equal(word, br_bytes_text("metrics"))) {
            grant.kind = BR_SCOPE_METRICS;
            grant.scope = br_bytes_text("");
            br_blob_add(grants, br_bytes(&grant, sizeof grant));
            continue;
        }
        grant.kind = scope_kind_of(word);
        if (grant.kind == BR_SCOPE_NONE)
            return "must be 'read TOKEN' or 'write TOKEN', with no blank in TOKEN, and then only name=NAME, "
                   "key:PREFIX, topic:PREFIX, service:NAME and metrics";
        grant.scope = without_start(word, scope_words[grant.kind]);
        const char *wrong = judge_scope(grant.kind, grant.scope);
        if (wrong != NULL)
            return wrong;
        if (br_bytes_equal(grant.scope, br_bytes_text("*")))
            grant.scope.size = 0;
        br_blob_add(grants, br_bytes(&grant, sizeof grant));
    }
    if (grant.kind == BR_SCOPE_NONE)
        br_blob_add(grants, br_bytes(&grant, sizeof grant));
    return NULL;
}

static const char *parse_line(struct br_blob *grants, struct bruit_bytes text, uint32_t number)
{
    struct br_reader line;
    br_reader_init(&line, text);
    struct bruit_bytes first = read_word(&line), second = read_word(&line);
    if (first.size == 0)
        return NULL;
    /* Releases without hashes refuse such a line, so a rollback cannot make the hash a token. */
    bool is_write_hash = br_bytes_equal(first, br_bytes_text("write-hash"));
    if (second.size > 0 && (is_write_hash || br_bytes_equal(first, br_bytes_text("read-hash")))) {
        struct br_grant hashed = {.line = number, .may_write = is_write_hash};
        if (!br_token_parse_hash(&hashed.hash, second))
            return "needs a SHA-256 of 64 hexadecimal digits: `bruit token hash` prints such a line";
        return parse_scopes(grants, hashed, &line);
    }
    bool is_read = br_bytes_equal(first, br_bytes_text("read"));
    bool is_bare = !is_read && !br_bytes_equal(first, br_bytes_text("write"));
    struct br_grant grant = {
        .secret = is_bare ? first : second, .line = number, .may_write = !is_read, .is_bare = is_bare};
    /* A mistyped read token must not become a write token. */
    bool is_mistyped = is_bare && ((first.size > 5 && (starts_with(first, "read=") || starts_with(first, "read:"))) ||
                                   second.size > 0);
    if (is_mistyped || !is_valid_secret(grant.secret))
        return "must be 'read TOKEN' or 'write TOKEN', with up to 255 ASCII characters and no blank in TOKEN";
    grant.hash = br_sha256_of(grant.secret);
    return parse_scopes(grants, grant, &line);
}

/* ------------------------------------------------------------------ tokens */

static int compare_grants(const void *left, const void *right)
{
    const struct br_grant *a = left, *b = right;
    int order = br_sha256_compare(&a->hash, &b->hash);
    return order != 0 ? order : (a->line > b->line) - (a->line < b->line);
}

static int compare_first_lines(const void *left, const void *right)
{
    uint32_t a = ((const struct br_token *)left)->grants->line, b = ((const struct br_token *)right)->grants->line;
    return (a > b) - (a < b);
}

/* Makes a token of the first of `count` sorted grants, and of the others that have its hash. */
static int gather_token(struct br_token *token, const struct br_grant *grants, size_t count, char *why)
{
    struct bruit_bytes name = br_bytes(NULL, 0);
    *token = (struct br_token){.hash = grants->hash, .grants = grants};
    for (const struct br_grant *grant = grants;
         grant < grants + count && br_sha256_compare(&grant->hash, &token->hash) == 0; grant++, token->grant_count++) {
        if (name.size > 0 && grant->name.size > 0 && !br_bytes_equal(name, grant->name))
            return br_why(why, BRUIT_EINVAL, "line %u gives the token of line %u a second name: make a token for each",
                          grant->line, grants->line);
        name = grant->name.size > 0 ? grant->name : name;
        token->secret = grant->secret.size > 0 ? grant->secret : token->secret;
        token->reads_all |= grant->kind == BR_SCOPE_NONE;
        token->writes_all |= grant->kind == BR_SCOPE_NONE && grant->may_write;
    }
    if (name.size > 0)
        (void)snprintf(token->name, sizeof token->name, "%.*s", BR_PRINT_BYTES(name));
    else
        (void)snprintf(token->name, sizeof token->name, "line %u", grants->line);
    (void)snprintf(token->label, sizeof token->label, name.size > 0 ? "the token '%s'" : "the token of %s",
                   token->name);
    return 0;
}

static int gather_tokens(struct br_tokens *tokens, bool is_strict, char *why)
{
    struct br_grant *grants = (struct br_grant *)(void *)tokens->grants.data;
    size_t count = tokens->grants.size / sizeof *grants;
    for (size_t i = 0; i < count; i++) {
        tokens->has_scopes |= grants[i].kind != BR_SCOPE_NONE;
        is_strict |= tokens->has_scopes || grants[i].name.size > 0 || grants[i].secret.size == 0;
    }
    for (size_t i = 0; is_strict && i < count; i++) {
        if (scope_kind_of(grants[i].secret) != BR_SCOPE_NONE || starts_with(grants[i].secret, NAME_WORD))
            return br_why(why, BRUIT_EINVAL,
                          "line %u has a scope or a name in the place of its token: begin it with 'read TOKEN' or "
                          "'write TOKEN'",
                          grants[i].line);
        if (grants[i].is_bare)
            return br_why(why, BRUIT_EINVAL,
                          "line %u has a single word, which would be a token for everything: write 'read TOKEN' or "
                          "'write TOKEN', or begin a comment with #",
                          grants[i].line);
    }
    if (count == 0)
        return br_why(why, BRUIT_EINVAL, "it has no token: add a line 'write TOKEN'; `bruit keygen` makes a good one");
    tokens->items = calloc(count, sizeof *tokens->items);
    if (tokens->items == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    qsort(grants, count, sizeof *grants, compare_grants);
    for (size_t i = 0; i < count; i += tokens->items[tokens->count++].grant_count) {
        int error = gather_token(&tokens->items[tokens->count], grants + i, count - i, why);
        if (error != 0)
            return error;
    }
    qsort(tokens->items, tokens->count, sizeof *tokens->items, compare_first_lines);
    for (const struct br_token *token = tokens->items; token < tokens->items + tokens->count; token++)
        for (size_t i = 0; i < token->grant_count; i++)
            grants[(size_t)(token->grants - grants) + i].token = token;
    return 0;
}

static int parse_text(struct br_tokens *tokens, struct bruit_bytes text, bool is_strict, char *why)
{
    struct br_reader lines;
    br_blob_add(&tokens->text, text);
    const char *problem = br_text_decode(&tokens->text);
    if (problem != NULL)
        return br_why(why, tokens->text.failed ? BRUIT_ENOMEM : BRUIT_EINVAL, "%s", problem);
    br_reader_init(&lines, br_blob_bytes(&tokens->text));
    for (uint32_t number = 1; br_reader_left(&lines) > 0; number++) {
        struct bruit_bytes line = read_line(&lines);
        const char *wrong = parse_line(&tokens->grants, line, number);
        if (wrong != NULL && memchr(line.data, 0, line.size) != NULL)
            wrong = "has a zero byte: save the file as UTF-8";
        if (wrong != NULL)
            return br_why(why, BRUIT_EINVAL, "line %u %s", number, BR_SPELLED(wrong));
    }
    if (tokens->grants.failed)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    return gather_tokens(tokens, is_strict, why);
}

int br_tokens_parse(struct br_tokens *tokens, struct bruit_bytes text, bool is_strict, char why[BR_WHY_MAX])
{
    BR_ASSERT(tokens->count == 0);
    int error = parse_text(tokens, text, is_strict, why);
    if (error != 0)
        br_tokens_release(tokens);
    return error;
}

int br_tokens_read(struct br_tokens *tokens, const char *path, bool is_strict, const char *flag, char why[BR_WHY_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY;
    int error = br_read_raw_file(&text, path, why);
    if (error == 0)
        error = br_tokens_parse(tokens, br_blob_bytes(&text), is_strict, why);
    br_secret_release(&text);
    return error == 0 ? 0 : br_why(why, error, "%s %s: %s", flag, path, why);
}

void br_tokens_release(struct br_tokens *tokens)
{
    br_secret_release(&tokens->text);
    br_blob_release(&tokens->grants);
    free(tokens->items);
    *tokens = (struct br_tokens){.count = 0};
}

struct bruit_bytes br_token_describe(const struct br_token *token, struct br_blob *rights)
{
    struct bruit_bytes name = br_bytes_text("");
    for (const struct br_grant *grant = token->grants; grant < token->grants + token->grant_count; grant++) {
        name = grant->name.size > 0 ? grant->name : name;
        if (grant == token->grants || grant->line != grant[-1].line)
            br_blob_printf(rights, "%s%s", grant == token->grants ? "" : " ", grant->may_write ? "write" : "read");
        if (grant->kind == BR_SCOPE_METRICS)
            br_blob_text(rights, " metrics");
        else if (grant->kind != BR_SCOPE_NONE)
            br_blob_printf(rights, " %s%.*s%s", scope_words[grant->kind], BR_PRINT_BYTES(grant->scope),
                           grant->scope.size == 0 ? "*" : "");
    }
    return name;
}

bool br_secret_is_placeholder(struct bruit_bytes secret)
{
    char word[BR_TOKEN_SIZE_MAX + 1] = "";
    size_t size = 0;
    BR_ASSERT(secret.size < sizeof word);
    for (size_t i = 0; i < secret.size; i++)
        if (!is_one_of(secret.data[i], "\"'-_"))
            word[size++] = (char)tolower(secret.data[i]);
    if (size == 0)
        return secret.size > 0;
    bool is_bracketed = strchr("<{[(%@", word[0]) != NULL && strchr(">}])%@", word[size - 1]) != NULL;
    /* "read $UNSET metrics" makes the scope a token. */
    return is_bracketed || word[0] == '$' || strstr(word, "${") != NULL || strstr(word, "{{") != NULL ||
           br_word_is_one_of(word, "changeme|replaceme|placeholder|todo|token|admintoken|yourtoken|yourtokenhere|"
                                   "null|none|undefined|metrics");
}

const struct br_token *br_tokens_find_hash(const struct br_tokens *tokens, const struct br_sha256 *hash)
{
    _Static_assert(offsetof(struct br_grant, hash) == 0, "br_sha256_compare() takes a grant for its hash");
    if (tokens->count == 0)
        return NULL;
    const struct br_grant *grant =
        bsearch(hash, tokens->grants.data, tokens->grants.size / sizeof *grant, sizeof *grant, br_sha256_compare);
    return grant != NULL ? grant->token : NULL;
}
